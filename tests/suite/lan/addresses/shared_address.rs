//! Tests with hosts that share an address and a port. For example, every machine with Docker has 172.17.0.1.

use std::fs;

use libp2p::PeerId;

use crate::{
    common::{
        assertions::assert_not_contains,
        child::Process,
        process::{RunToEnd as _, kadscope, stderr_text},
        temp_dir, test_timeout,
        wait::poll_for,
    },
    lan::{create_lan, laptop::Laptop, net::Lan},
};

/// Adds Docker's default bridge, without any containers, so that the host has the same address as the others.
fn install_docker(lan: &Lan, host: usize) {
    lan.run_ip(host, &["link", "add", "docker0", "type", "bridge"]);
    lan.run_ip(host, &["addr", "add", "172.17.0.1/16", "dev", "docker0"]);
    lan.run_ip(host, &["link", "set", "docker0", "up"]);
}

/// A server on port 4001 of every interface.
struct Server {
    process: Laptop,
    id: String,
    /// The LAN address, including the peer ID.
    address: String,
}

impl Server {
    /// Starts a server, and waits until it is listening and has identified `peer`.
    fn start(lan: &Lan, host: usize, peer: Option<&Self>) -> Self {
        let mut options = vec!["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001"];
        let mut awaited = vec![r#""event":"listening""#];
        if let Some(peer) = peer {
            options.extend(["--peer", peer.address.as_str()]);
            awaited.push(r#""event":"identified""#);
        }

        let process = Laptop::start(lan, host, &options);
        let session = process.wait_for("session");
        let id = session["peer"].as_str().expect("the peer ID is a string").to_owned();
        process.wait_for_all(&awaited);
        let address = format!("/ip4/10.99.0.{host}/tcp/4001/p2p/{id}");
        Self { process, id, address }
    }
}

#[test]
fn peers_with_an_address_of_this_machine_are_reached() {
    let Some(lan) = create_lan(3) else { return };
    for host in 1..=3 {
        install_docker(&lan, host);
    }
    let first = Server::start(&lan, 1, None);
    let second = Server::start(&lan, 2, Some(&first));
    let third = Server::start(&lan, 3, Some(&second));
    // The client learns of the third server from the second, which adds it only after identifying it.
    second.process.wait_for_line(&format!(r#""event":"identified","peer":"{}""#, third.id));

    // The client runs on the same host as the first server, which therefore receives every dial to 172.17.0.1.
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--mode", "client", "--listen", "/ip4/0.0.0.0/tcp/0", "--peer", &second.address]);
    command.args(["-c", "crawl", "-c", "put greeting hello", "-c", "copies greeting", "-c", "get greeting"]);
    let client = Process::start(&mut command);
    client.wait_for("3 peers found, 3 reached. ");
    client.wait_for("acknowledged by 3 of 3 peers");
    client.wait_for("held by 3 of the 3 closest");
    client.wait_for("hello (found here and at 3 peers");
}

#[test]
fn refusal_by_this_machine_counts_only_for_a_peer_on_it() {
    let Some(lan) = create_lan(1) else { return };
    install_docker(&lan, 1);
    let mut node = Laptop::start(&lan, 1, &["--no-mdns", "--listen", "/ip4/10.99.0.1/tcp/4001"]);
    node.wait_for("listening");

    // Nobody has the address 10.99.0.9.
    let options =
        "--no-mdns --listen /ip4/172.17.0.1/tcp/4002 --external /ip4/10.99.0.9/tcp/4002 --peer 10.99.0.1:4001";
    let local = Laptop::start(&lan, 1, &options.split(' ').collect::<Vec<_>>());
    node.wait_for_line(r#""change":"inserted""#);
    drop(local);
    node.wait_for("disconnected");
    node.process.send_line("get greeting");
    assert_eq!(node.wait_for("dial_failed")["failure"], "refused");

    let remote = PeerId::random();
    for host in ["172.17.0.1", "10.99.0.9"] {
        node.process.send_line(&format!("add {remote} /ip4/{host}/tcp/4002"));
    }
    node.process.send_line("get other");
    assert_eq!(node.wait_for_line(&format!(r#""event":"dial_failed","peer":"{remote}""#))["failure"], "unreachable");
}

#[test]
fn peer_found_by_mdns_is_named_when_it_takes_part() {
    let Some(lan) = create_lan(2) else { return };
    let mut other = lan.start(2, &["run", "-"]);
    let id = other.wait_for("peer ").replace("peer ", "");
    other.wait_for("listening ");

    let mut command = lan.kadscope_command(1);
    command.args(["run", "-c", "put greeting hello", "-c", "get greeting", "-c", "get greeting"]);
    let output = command.run_to_end().expect("failed to run kadscope");
    let stdout = String::from_utf8(output.stdout).expect("stdout is UTF-8");
    let stderr = String::from_utf8(output.stderr).expect("stderr is UTF-8");
    assert!(stdout.contains("hello (found here and at 1 peer"), "{stdout}");
    assert_eq!(stderr.matches("is responding to queries").count(), 1, "{stderr}");
    let short_id = &id[id.len() - 6..];
    for expected in [short_id, "10.99.0.2", "--no-mdns"] {
        assert!(stderr.contains(expected), "{expected:?} is missing from: {stderr}");
    }

    other.send_line("get greeting");
    other.wait_for("hello (found here, stored by ");

    let folder = temp_dir();
    let socket = folder.path().join("socket").display().to_string();
    let _service = lan.start(1, &["serve", "--socket", &socket]);
    let attach = || kadscope().args(["attach", &socket, "-c", "get greeting"]).run_to_end().expect("failed to attach");
    let output = poll_for(test_timeout(), || Some(attach()).filter(|output| output.status.success()));
    assert_eq!(stderr_text(&output.expect("the service should find the value")), "");
}

#[test]
fn node_that_reaches_itself_at_the_former_address_of_a_peer_is_no_twin() {
    let Some(lan) = create_lan(2) else { return };
    let dirs = [temp_dir(), temp_dir()];
    let start = |host: usize, dir: usize, options: &[&str]| {
        let dir = dirs[dir].path().display().to_string();
        Laptop::start(
            &lan,
            host,
            &[&["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001", "--data", &dir], options].concat(),
        )
    };
    let server = start(2, 1, &[]);
    server.wait_for("listening");
    let mut node = start(1, 0, &["--peer", "10.99.0.2:4001"]);
    node.wait_for("identified");
    node.expect("put a b", "acknowledged by 1 of 1");
    node.process.send_line("quit");
    node.process.finish();
    drop(server);

    // Either end of the connection may notice first.
    for _ in 0..8 {
        let mut node = start(2, 0, &[]);
        node.wait_for("dial_failed");
        node.run("wait 100ms");
        assert_not_contains(&node.run("log"), "another program");
    }
}

#[test]
fn twin_from_a_copied_folder_is_told_which_file_to_delete() {
    let Some(lan) = create_lan(2) else { return };
    let dirs = [temp_dir(), temp_dir()];
    let [original, copy] = dirs.each_ref().map(|dir| dir.path().display().to_string());
    let first = Laptop::start(&lan, 1, &["--data", &original]);
    first.wait_for("listening");
    fs::copy(dirs[0].path().join("identity"), dirs[1].path().join("identity")).expect("the node has saved its key");

    let twin = Laptop::start(&lan, 2, &["--data", &copy]);
    twin.wait_for_line(&format!("stop the node and delete {copy}/identity"));
}
