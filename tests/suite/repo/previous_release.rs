//! This build beside the earlier one that `.ci/check-release` has built.

#![cfg(unix)]

use std::{env, path::Path, process::Command};

use crate::common::{
    assertions::{assert_contains, assert_starts_with, opening_clause},
    child::Process,
    process::{KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _, clean_command, command_args, stderr_text, stdout_text},
    report_skipped, temp_dir,
    terminal::{Terminal, pty_size},
    wait::wait_until,
};

/// Returns `None` if the test must be skipped.
fn previous_binary() -> Option<String> {
    let path = env::var("KADSCOPE_PREVIOUS").ok();
    if path.is_none() {
        report_skipped("there is no earlier build; run .ci/check-release");
    }
    path
}

fn node_command(binary: &str, subcommand: &str, dir: &Path) -> Command {
    let mut command = clean_command(binary);
    command.current_dir(dir).arg(subcommand).args(LOOPBACK_ARGS);
    command
}

struct Node {
    process: Process,
    address: String,
}

impl Node {
    fn start(binary: &str, dir: &Path, options: &[&str]) -> Self {
        let process = Process::start(node_command(binary, "run", dir).args(options).arg("-"));
        let address = process.wait_for("listening /").replace("listening ", "");
        Self { process, address }
    }

    fn start_beside(other: &mut Self, binary: &str, dir: &Path, options: &[&str]) -> Self {
        let node = Self::start(binary, dir, &[options, &["--ready", "2m", "--peer", &other.address]].concat());
        wait_until(|| other.run("buckets") == "ok: 1 peer", || "the nodes have not met".to_owned());
        node
    }

    fn id(&self) -> &str {
        self.address.rsplit('/').next().expect("the address ends in an ID")
    }

    /// Returns the opening clause of a command's result, which is all that an earlier release has promised.
    fn run(&mut self, line: &str) -> String {
        self.process.send_line(line);
        let result = self.process.read_until(|line| line.starts_with("ok: ") || line.starts_with("not ok: "));
        opening_clause(&result).to_owned()
    }
}

#[test]
#[ignore = "needs an earlier build: .ci/check-release REVISION"]
fn classic_commands_and_an_overwrite_work_both_ways() {
    let Some(old) = previous_binary() else { return };
    let dir = temp_dir();
    for (first, second) in [(&*old, KADSCOPE_BIN), (KADSCOPE_BIN, &*old)] {
        let mut alice = Node::start(first, dir.path(), &[]);
        let mut bob = Node::start_beside(&mut alice, second, dir.path(), &[]);
        assert_eq!(alice.run("PUT color red"), "ok: put color: acknowledged by 1 of 1 peer");
        assert_eq!(bob.run("GET color"), "ok: get color: red");
        assert_contains(&bob.run(&format!("ask {} color", alice.id())), "red");
        assert_starts_with(&alice.run("PUT_PROVIDER film"), "ok: provide film: told 1 peer");
        assert_starts_with(&bob.run("GET_PROVIDERS film"), "ok: providers film: 1 peer");
        assert_contains(&bob.process.read_line(), alice.id());

        assert_starts_with(&bob.run("PUT color blue"), "ok: put color: acknowledged by 1 of 1 peer");
        assert_eq!(alice.run("GET color"), "ok: get color: blue");
    }
}

#[test]
#[ignore = "needs an earlier build: .ci/check-release REVISION"]
fn values_are_handed_over_by_the_versions_protocol_both_ways() {
    let Some(old) = previous_binary() else { return };
    let dir = temp_dir();
    for (first, second) in [(&*old, KADSCOPE_BIN), (KADSCOPE_BIN, &*old)] {
        let mut holder = Node::start(first, dir.path(), &[]);
        let mut publisher = Node::start_beside(&mut holder, first, dir.path(), &[]);
        assert_starts_with(&publisher.run("put color red"), "ok: ");

        let mut command = node_command(second, "run", dir.path());
        let newcomer = Process::start(command.args(["--json", "--peer", &holder.address, "-"]));
        newcomer.wait_for_all(&[r#""event":"values_exchanged""#, r#""value":{"text":"red"}"#]);
    }
}

#[test]
#[ignore = "needs an earlier build: .ci/check-release REVISION"]
fn data_folder_and_recording_open_whole() {
    let Some(old) = previous_binary() else { return };
    let dir = temp_dir();
    let mut node = Node::start(&old, dir.path(), &["--data", "data", "--record", "old.jsonl"]);
    let mut peer = Node::start_beside(&mut node, &old, dir.path(), &[]);
    for result in [node.run("put own apple"), node.run("provide film"), peer.run("put held pear"), node.run("get held")]
    {
        assert_starts_with(&result, "ok: ");
    }
    let id = node.id().to_owned();
    assert_eq!(node.process.finish(), Some(0));
    drop(peer);

    let mut command = node_command(KADSCOPE_BIN, "run", dir.path());
    command.args(["--data", "data", "--ready", "0"]).args(command_args(&["id", "records"]));
    let output = command.run_to_end().expect("failed to run kadscope");
    assert_eq!(stderr_text(&output), "");
    for text in [&id, "apple", "film", "pear"] {
        assert_contains(&stdout_text(&output), text);
    }

    let recording = dir.path().join("old.jsonl").display().to_string();
    let mut replay = Terminal::start_with_size(pty_size(48, 160), KADSCOPE_BIN, &["replay", &recording], &[]);
    replay.wait_for("F2 Peers");
    replay.run("jump 100%", "get held → “pear”");
    replay.run("log", "Notices, newest first");
    for text in ["put own: acknowledged by 1 of 1 peer", "provide film: told 1 peer", "get held: pear"] {
        replay.assert_shows(text);
    }
    // A line that cannot be read leaves a warning.
    replay.assert_hides("✗");
    replay.terminate();
}

#[test]
#[ignore = "needs an earlier build: .ci/check-release REVISION"]
fn attach_works_both_ways() {
    let Some(old) = previous_binary() else { return };
    for (server, viewer) in [(&*old, KADSCOPE_BIN), (KADSCOPE_BIN, &*old)] {
        let dir = temp_dir();
        let socket = dir.path().join("socket").display().to_string();
        let peer = Node::start(server, dir.path(), &[]);
        let _server = Process::spawn(node_command(server, "serve", dir.path()).args([
            "--socket",
            &socket,
            "--peer",
            &peer.address,
        ]));
        wait_until(|| Path::new(&socket).exists(), || "the socket does not appear".to_owned());

        let mut screen = Terminal::start_with_size(pty_size(36, 120), viewer, &["attach", &socket], &[]);
        screen.wait_for("Routing table · 1 peer");
        screen.run("put color red", "put color: acknowledged by 1 of 1 peer");
        screen.terminate();
        let output = clean_command(viewer).args(["attach", &socket, "-c", "get color"]).run_to_end();
        assert_eq!(opening_clause(&stdout_text(&output.expect("failed to run kadscope"))), "get color: red");
    }
}
