//! `kadscope attach -c` gives the same answers as `kadscope run`, and the files of a command stay with the viewer.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    os::unix::net::UnixStream,
    process::Output,
};

use serde_json::Value;
use tempfile::TempDir;

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_ends_with, assert_not_contains, assert_starts_with},
        is_linux,
        memory::process_resident_memory_kb,
        process::{LOOPBACK_ARGS, RunToEnd as _, command_args, kadscope, stderr_text, stdout_text},
        temp_dir,
        terminal::Terminal,
        wait::wait_until,
    },
    ui::pty::{path_in, write_file},
};
use kadscope_engine::command::{COMMANDS, Command, Context, parse};

/// Runs `kadscope attach` with these options and commands. Its working directory is not the node's.
fn attach_in(folder: &TempDir, server: &Server, options: &[&str], commands: &[&str]) -> Output {
    let mut command = kadscope();
    command.args(["attach", &server.socket()]).args(options).args(command_args(commands));
    command.current_dir(folder.path()).run_to_end().expect("failed to start")
}

fn attach(server: &Server, commands: &[&str]) -> Output {
    attach_in(&temp_dir(), server, &[], commands)
}

pub(crate) fn attach_text(server: &Server, commands: &[&str]) -> String {
    stdout_text(&attach(server, commands))
}

/// Starts two nodes that have each other in their routing tables. The second gets the extra arguments.
pub(crate) fn start_pair(arguments: &[&str]) -> (Server, Server) {
    let first = Server::start(&[]);
    let second = Server::start(&[&["--peer", &first.address()], arguments].concat());
    for server in [&first, &second] {
        wait_until(|| attach_text(server, &["buckets"]).starts_with("1 peer"), || server.notices());
    }
    (first, second)
}

fn peer_id(server: &Server) -> String {
    let notices = server.notices();
    let line = notices.lines().find_map(|line| line.split_once("peer ID "));
    line.expect("the node should log its peer ID").1.to_owned()
}

/// Returns the command line, the success and the text of each result in the output of `--json`.
fn json_results(output: &Output) -> Vec<(String, bool, String)> {
    let events: Vec<Value> = stdout_text(output).lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    let of_type = |name: &'static str| events.iter().filter(move |event| event["event"] == name);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    of_type("command")
        .map(|command| {
            let result = of_type("command_finished").find(|result| result["n"] == command["n"]);
            let result = result.unwrap_or_else(|| panic!("no result for {command}"));
            (text(&command["line"]), result["ok"] == true, text(&result["verdict"]))
        })
        .collect()
}

#[test]
fn every_command_gets_the_same_kind_of_result_in_run_and_attach() {
    let is_demo_command = |line: &&str| matches!(parse(line, Context::syntax_only()), Ok(Command::Demo(_)));
    let examples = COMMANDS.iter().map(|spec| spec.example).filter(|line| !matches!(*line, "quit" | "wait 2s"));
    let (demo_commands, mut commands): (Vec<&str>, Vec<&str>) = examples.chain(["wait 1ms"]).partition(is_demo_command);
    // Without a query of its own, `step` would succeed only while the node happens to run one in the background.
    let step = commands.iter().position(|line| line.starts_with("step")).expect("`step` should have an example");
    commands.insert(step, "closest greeting");

    // Each of the two nodes has a peer of its own, so that neither sees the other's records.
    let (attach_peer, server) = start_pair(&[]);
    let run_peer = Server::start(&[]);
    let lines_for = |peer: &Server| -> Vec<String> {
        commands.iter().map(|line| line.replace("/ip4/127.0.0.1/tcp/4001", &peer.address())).collect()
    };

    let viewer_folder = temp_dir();
    let attach_lines = lines_for(&attach_peer);
    let attach_lines: Vec<&str> = attach_lines.iter().map(String::as_str).collect();
    let attached = json_results(&attach_in(&viewer_folder, &server, &["--json"], &attach_lines));
    let run_folder = temp_dir();
    let mut run = kadscope();
    run.args(["run", "--json", "--peer", &run_peer.address()]).args(LOOPBACK_ARGS).current_dir(run_folder.path());
    let ran = json_results(&run.args(command_args(&lines_for(&run_peer))).run_to_end().expect("failed to start"));

    assert_eq!((attached.len(), ran.len()), (commands.len(), commands.len()));
    for ((line, is_ok, text), (_, expected_ok, expected_text)) in attached.iter().zip(&ran) {
        assert_eq!(is_ok, expected_ok, "{line}: {text}\nrun says: {expected_text}");
        // Results that start with a peer ID, a number or a time differ from node to node.
        let first_word = |text: &str| text.split([' ', ':']).next().unwrap_or_default().to_owned();
        if !["ping", "ask", "table", "add", "changes", "log", "peers", "queries", "buckets"]
            .contains(&&*first_word(line))
        {
            assert_eq!(first_word(text), first_word(expected_text), "{line}: {text}\nrun says: {expected_text}");
        }
        if text.contains("not available here") {
            assert_ends_with(text, "needs the explorer's screen");
        }
    }

    for name in ["lecture.jsonl", "now.json", "lookup.svg"] {
        assert!(viewer_folder.path().join(name).exists(), "the viewer should have written {name}");
        assert!(!server.folder.path().join(name).exists(), "the node should not have written {name}");
    }
    let refusals = attach_text(&server, &demo_commands);
    assert_eq!(refusals.matches("needs a demo network").count(), demo_commands.len(), "{refusals}");
}

#[test]
fn lists_work_on_a_read_only_node_and_say_when_their_history_starts() {
    let (first, read_only) = start_pair(&["--read-only"]);

    let own_id = peer_id(&read_only);
    let full_address = format!("{}/p2p/{own_id}", read_only.address());
    assert_eq!(attach_text(&read_only, &["id"]), format!("peer {own_id}\nlistening {full_address}\n"));
    read_only.wait_for_notice(&format!("full address {full_address}"));
    assert_contains(&attach_text(&read_only, &["peers"]), &format!("{}: connected", peer_id(&first)));

    for command in ["queries", "log", "changes", "census"] {
        let output = attach(&read_only, &[command]);
        assert!(output.status.success(), "{output:?}");
        assert_starts_with(stdout_text(&output).lines().last().unwrap_or_default(), "history starts at ");
    }
    assert_contains(&attach_text(&read_only, &["get a"]), "--read-only");
}

#[test]
fn census_shows_the_crawl_of_an_earlier_call() {
    let (_first, second) = start_pair(&[]);
    attach(&second, &["crawl"]);
    assert_contains(&attach_text(&second, &["census"]), "1 reached · 0 not reached");
}

#[test]
fn results_list_their_peers() {
    let (first, second) = start_pair(&[]);
    attach(&first, &["put a b", "provide a"]);

    let peer_line = format!("\n  {} {}", peer_id(&first), first.address());
    for command in ["providers a", "closest a"] {
        assert_contains(&attach_text(&second, &[command]), &peer_line);
    }
    assert_contains(&attach_text(&second, &["copies a"]), &format!("\n  #1   {}", peer_id(&first)));
    assert_contains(
        &attach_text(&first, &[&format!("table {}", second.address())]),
        &format!("\n  {}", peer_id(&first)),
    );
}

#[test]
fn script_can_pause_and_resume() {
    let (_first, second) = start_pair(&[]);
    let output = attach(&second, &["put a b", "pause", "get a", "resume", "expect b (found"]);
    assert!(output.status.success(), "{output:?}");
    assert_contains(&stdout_text(&output), "\nget a: started, and paused");
    assert_not_contains(&stdout_text(&output), "ok: ");

    // A pause outlasts the call. A later script that does not step waits for its result.
    attach(&second, &["pause"]);
    let waiting = attach_in(&temp_dir(), &second, &["--timeout", "100ms"], &["get a"]);
    assert_eq!(stdout_text(&waiting), "get a: not finished within 100ms; queries are paused until `resume`\n");
    assert_starts_with(&attach_text(&second, &["resume"]), "resumed");
}

#[test]
fn invalid_command_fails_after_the_earlier_ones_have_run() {
    let server = Server::start(&[]);
    let output = attach(&server, &["quorum 2", "nonsense", "", "quorum one"]);
    assert_eq!(output.status.code(), Some(1));
    let expected = "quorum is now 2\nunknown command nonsense; type `help` for a list\n\
                    a command must be a single, non-empty line\nquorum is now one\n";
    assert_eq!(stdout_text(&output), expected);
}

#[test]
fn file_goes_in_through_one_node_and_comes_out_through_another() {
    let (first, second) = start_pair(&[]);
    let value: Vec<u8> = (0..=255).cycle().take(300).collect();
    let folder = temp_dir();
    write_file(&folder, "in", &value);

    assert!(attach_in(&folder, &first, &[], &["put --file in blob"]).status.success());
    assert!(attach_in(&folder, &second, &[], &["get --output out blob"]).status.success());
    assert_eq!(fs::read(path_in(&folder, "out")).expect("the file should exist"), value);

    let piped = attach(&second, &["get --output - blob"]);
    assert_eq!(piped.stdout, value);
    assert_contains(&stderr_text(&piped), "saved 300 bytes to standard output");
}

#[test]
fn node_refuses_file_options_from_its_socket() {
    let server = Server::start(&[]);
    server.send("put --file key secret\nput a b\nget --output stolen a");
    wait_until(|| server.notices().matches("never reads or writes files").count() == 2, || server.notices());
    assert!(!server.folder.path().join("stolen").exists(), "the node has written a file");
    assert_not_contains(&attach_text(&server, &["records"]), "secret");
}

#[test]
fn explorer_and_viewer_move_values_through_files() {
    let server = Server::start(&[]);
    let value: Vec<u8> = (0..=255).cycle().take(300).collect();
    for mut terminal in [Terminal::start_small_demo(), server.attach()] {
        let folder = temp_dir();
        terminal.run(&format!("put --file {} blob", write_file(&folder, "in", &value)), "put blob:");
        terminal.run(&format!("get --output {} blob", path_in(&folder, "out")), "saved 300 bytes");
        assert_eq!(fs::read(path_in(&folder, "out")).expect("the file should exist"), value);

        terminal.type_line("get blob");
        terminal.wait_for_wrapped("For the whole value");
        terminal.run("get --output - blob", "name a file instead");
        terminal.run("id", "Press = to copy");
        terminal.wait_for("12D3KooW");
    }
}

#[test]
fn panes_show_a_key_as_the_cid_that_was_typed() {
    let mut terminal = Terminal::start_small_demo();
    terminal.run("provide bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq", "told ");
    terminal.wait_for("◆ key  “bafkrei");
    terminal.run("records", "Records");
    terminal.wait_for_screen("the record's row", |screen| {
        screen.lines().any(|line| line.contains("bafkrei") && line.contains("provid") && !line.contains("provide "))
    });
}

#[test]
fn viewers_cost_little_memory_and_leave_no_thread_behind() {
    const VIEWER_COUNT: usize = 30;
    if !is_linux("/proc") {
        return;
    }
    let server = Server::start(&[]);
    let pid = server.pid().to_string();
    let count_threads = || fs::read_dir(format!("/proc/{pid}/task")).expect("the node is running").count();
    attach(&server, &["id"]);
    let threads_before = count_threads();
    let memory_before = process_resident_memory_kb(&pid);

    let viewers = [(); VIEWER_COUNT].map(|()| UnixStream::connect(server.socket()).expect("failed to connect"));
    for viewer in &viewers {
        BufReader::new(viewer).read_line(&mut String::new()).expect("failed to read the first event");
    }
    let growth = process_resident_memory_kb(&pid).saturating_sub(memory_before);
    assert!(growth < VIEWER_COUNT * 2_000, "{growth} kB for {VIEWER_COUNT} viewers");

    drop(viewers);
    wait_until(
        || count_threads() <= threads_before,
        || format!("{} threads, {threads_before} before", count_threads()),
    );
}
