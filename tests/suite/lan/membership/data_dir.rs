//! A data directory stays in the network that it has joined, unless the user moves it.

use std::{collections::BTreeMap, ffi::OsString, fs, process::Output};

use tempfile::TempDir;

use super::one_network::start_stranger;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::{RunToEnd as _, combined_output, command_args},
        temp_dir,
        tools::has_tool,
    },
    lan::{Laptop, create_lan, net::Lan},
};

/// The hashes in the names of the default network's files: with mDNS, without it, and in release 0.1.0.
const MDNS_HASH: &str = "29cb24713fc5";
const NAMED_HASH: &str = "44dc41bd0251";
const OLD_HASH: &str = "0132857e2d09";

/// A data directory on the first host.
struct Directory<'a> {
    lan: &'a Lan,
    dir: TempDir,
}

impl<'a> Directory<'a> {
    fn new(lan: &'a Lan) -> Self {
        Self { lan, dir: temp_dir() }
    }

    fn output(&self, options: &str, lines: &[&str]) -> Output {
        let mut command = self.lan.kadscope_command(1);
        command.arg("run").arg("--data").arg(self.dir.path()).args(options.split_whitespace());
        command.args(command_args(lines)).run_to_end().expect("failed to run kadscope")
    }

    fn run(&self, options: &str, lines: &[&str]) -> String {
        combined_output(&self.output(options, lines))
    }

    fn files(&self) -> BTreeMap<OsString, Vec<u8>> {
        let entries = fs::read_dir(&self.dir).expect("the directory exists").flatten();
        let entries = entries.filter(|entry| entry.file_name() != "lock");
        entries.map(|entry| (entry.file_name(), fs::read(entry.path()).expect("the file is readable"))).collect()
    }

    #[track_caller]
    fn assert_refuses(&self, options: &str, reason: &str) {
        let before = self.files();
        let output = self.output(options, &["put refused 1"]);
        let text = combined_output(&output);
        assert_eq!(output.status.code(), Some(2), "{text}");
        assert_contains(&text, reason);
        assert!(text.trim_end().ends_with("--move-data, which gives these values to the new peers"), "{text}");
        assert!(self.files() == before, "the directory has changed");
    }

    /// Joins the local network, and saves a value of its own and one of `neighbor`.
    fn join_lan(&self, neighbor: &mut Laptop) {
        neighbor.run("put held pear");
        let mut node = Laptop::start(self.lan, 1, &["--data", &self.dir.path().to_string_lossy()]);
        node.wait_for("record_stored");
        node.expect("put own apple", "1 of 1 peer");
        assert_eq!(node.process.finish(), Some(0));
    }
}

/// Starts a server without mDNS on the third host.
fn start_server(lan: &Lan, port: u16) -> Laptop {
    let server = Laptop::start(lan, 3, &["--no-mdns", "--listen", &format!("/ip4/0.0.0.0/tcp/{port}")]);
    server.wait_for("listening");
    server
}

#[test]
fn directory_leaves_the_local_network_only_by_a_move() {
    let Some(lan) = create_lan(3) else { return };
    let mut neighbor = start_stranger(&lan, 2);
    let mut server = start_server(&lan, 4001);
    let directory = Directory::new(&lan);
    directory.join_lan(&mut neighbor);

    assert_contains(&directory.run("--no-mdns --ready 0", &["records"]), "pear");
    directory.assert_refuses("--peer 10.99.0.3:4001", "holds 2 values, and has joined the local network");
    assert_not_contains(&server.run("records"), "apple");

    assert_contains(&directory.run("--peer 10.99.0.3:4001 --move-data", &["put secret 1"]), "1 of 1 peer");
    let output = directory.run("", &["put secret 2", "records"]);
    for text in ["mDNS is off because the data directory", "1 of 1 peer", "apple", "pear"] {
        assert_contains(&output, text);
    }
    assert_not_contains(&neighbor.run("records"), "secret");

    directory.assert_refuses("--mdns", "has joined its network without mDNS");
    assert_contains(&output, "add --mdns --move-data");
    assert_contains(&directory.run("--mdns --move-data", &["put back 1"]), "1 of 1 peer");
    assert_contains(&neighbor.run("records"), "back");
}

#[test]
fn directory_refuses_a_peer_of_another_network() {
    let Some(lan) = create_lan(3) else { return };
    let [mut production, _test] = [4001, 4002].map(|port| start_server(&lan, port));
    let directory = Directory::new(&lan);

    // A peer that has never responded keeps no other out, but the value is not for the local network either.
    directory.run("--peer 10.99.0.3:4010 --ready 0", &["put price 100"]);
    assert_contains(&directory.run("--ready 0", &["id"]), "mDNS is off");
    assert_contains(&directory.run("--peer 10.99.0.3:4001", &["put price 100"]), "1 of 1 peer");

    directory
        .assert_refuses("--peer 10.99.0.3:4002", "holds 1 value, and has joined its network through 10.99.0.3:4001");
    let used = directory.dir.path().join(format!("used-{NAMED_HASH}.jsonl"));
    let contents = fs::read(&used).expect("the file is readable");
    fs::write(&used, [&contents[..contents.len() / 2], &[0; 100]].concat()).expect("the file is writable");
    directory.assert_refuses("--peer 10.99.0.3:4002", "through 10.99.0.3:4001");

    for _ in 0..2 {
        assert_contains(&directory.run("--peer 10.99.0.3:4002 --move-data", &["put price 7"]), "1 of 1 peer");
    }
    production.expect("get price", "price: 100");
    directory.assert_refuses("--peer 10.99.0.3:4001", "through 10.99.0.3:4002");
    assert_contains(&directory.run("--peer 10.99.0.3:4001,10.99.0.3:4002", &["id"]), "ok: ");
}

#[test]
fn directory_that_was_only_called_refuses_other_peers_but_not_its_last_ones() {
    let Some(lan) = create_lan(3) else { return };
    let _test = start_server(&lan, 4002);
    let directory = Directory::new(&lan);
    let seed = "--listen /ip4/0.0.0.0/tcp/4001 --peer 10.99.0.3:4010 --ready 0";
    let path = directory.dir.path().to_string_lossy();
    let node = Laptop::start(&lan, 1, &[seed.split(' ').collect(), vec!["--data", &path]].concat());
    node.wait_for("listening");
    let _member = Laptop::start(&lan, 2, &["--peer", "10.99.0.1:4001"]);
    node.wait_for_line(r#""change":"inserted""#);
    assert_eq!(node.process.finish(), Some(0));

    directory.assert_refuses("--peer 10.99.0.3:4002", "has joined its network through");
    assert_contains(&directory.run("--ready 0", &["id"]), "ok: ");
    assert_contains(&directory.run(seed, &["id"]), "ok: ");

    assert_contains(&directory.run("--listen /ip4/0.0.0.0/tcp/4001 --peer 10.99.0.1:4001 --ready 0", &["id"]), "ok: ");

    // An earlier release has not recorded its last start.
    fs::remove_file(directory.dir.path().join(format!("named-{NAMED_HASH}.jsonl"))).expect("the file exists");
    assert_contains(&directory.run(seed, &["id"]), "ok: ");
    directory.assert_refuses("--peer 10.99.0.3:4002", "has joined its network through");
}

#[test]
fn directory_refuses_the_bootstrap_peers_of_another_network() {
    let Some(lan) = create_lan(3) else { return };
    let _servers = [4001, 4002].map(|port| {
        let listen = format!("/ip4/0.0.0.0/tcp/{port}");
        let server = Laptop::start(&lan, 3, &["--network", "ipfs-lan", "--no-mdns", "--listen", &listen]);
        server.wait_for("listening");
        server
    });
    let directory = Directory::new(&lan);
    assert_contains(&directory.run("--network ipfs-lan --bootstrap 10.99.0.3:4001", &["closest a"]), "1 found");
    directory.assert_refuses("--network ipfs-lan --bootstrap 10.99.0.3:4002", "through 10.99.0.3:4001");
}

#[test]
fn move_can_be_repeated_after_a_kill_at_any_step() {
    let Some(lan) = create_lan(3).filter(|_| has_tool("strace")) else { return };
    let mut neighbor = start_stranger(&lan, 2);
    let _server = start_server(&lan, 4001);
    let original = Directory::new(&lan);
    original.join_lan(&mut neighbor);

    let options = "--peer 10.99.0.3:4001 --move-data";
    for step in 1..=7 {
        let directory = Directory::new(&lan);
        for (name, contents) in original.files() {
            fs::write(directory.dir.path().join(name), contents).expect("the directory is writable");
        }
        let mut command = lan.command(1, "strace");
        command.args(["-o", "/dev/null", "-e", &format!("inject=/^rename:signal=KILL:when={step}"), "kadscope", "run"]);
        command.arg("--data").arg(directory.dir.path()).args(options.split(' ')).args(["-c", "id"]);
        let killed = command.run_to_end().expect("failed to run strace");
        assert!(step > 6 || !killed.status.success(), "step {step}: {}", combined_output(&killed));

        let output = directory.run(options, &["closest a", "records"]);
        for text in ["1 found", "apple", "pear"] {
            assert!(output.contains(text), "step {step}: {output}");
        }
    }
}

#[test]
fn values_that_an_earlier_release_has_left_aside_are_counted() {
    let Some(lan) = create_lan(2) else { return };
    let directory = Directory::new(&lan);
    directory.join_lan(&mut start_stranger(&lan, 2));
    let held = |hash| directory.dir.path().join(format!("held-{hash}.jsonl"));
    for hash in [NAMED_HASH, OLD_HASH] {
        fs::copy(held(MDNS_HASH), held(hash)).expect("the directory is writable");
    }

    for (options, remedy) in [("--mdns", "start with --no-mdns"), ("--peer 10.99.0.1:9", "start with --mdns")] {
        let output = directory.run(&format!("{options} --ready 0"), &["records"]);
        assert_contains(&output, "pear");
        assert_contains(&output, &format!("also has 1 value that this start does not use. To reach it, {remedy}"));
        assert_contains(&output, &format!("move the files *-{OLD_HASH}.jsonl"));
    }
    assert_not_contains(&directory.run("--network ipfs --bootstrap 10.99.0.1:9 --ready 0", &["id"]), "rename");

    // Neither kind is refused once the values of the other have expired.
    fs::remove_file(held(NAMED_HASH)).expect("the directory is writable");
    let _ = fs::remove_file(directory.dir.path().join(format!("peers-{NAMED_HASH}.jsonl")));
    assert_contains(&directory.run("--peer 10.99.0.1:9 --ready 0", &["id"]), "ok: ");
}
