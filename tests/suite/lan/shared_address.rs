//! Tests with hosts that share an address and a port. For example, every machine with Docker has 172.17.0.1.

use super::{
    create_lan,
    net::{Lan, LineProcess},
};

/// Adds Docker's default bridge, without any containers, so that the host has the same address as the others.
fn install_docker(lan: &Lan, host: usize) {
    lan.run_ip(host, &["link", "add", "docker0", "type", "bridge"]);
    lan.run_ip(host, &["addr", "add", "172.17.0.1/16", "dev", "docker0"]);
    lan.run_ip(host, &["link", "set", "docker0", "up"]);
}

/// Starts a server on port 4001 of every interface. Returns the process and its LAN address.
fn start_server(lan: &Lan, host: usize, peers: &[&str]) -> (LineProcess, String) {
    let mut command = lan.kadscope_command(host);
    command.args(["run", "--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001"]);
    command.args(peers.iter().flat_map(|peer| ["--peer", peer])).arg("-");
    let server = LineProcess::start(command);
    let id = server.wait_for("peer ").split(' ').nth(1).expect("the line contains the peer ID").to_owned();
    server.wait_for("listening ");
    (server, format!("/ip4/10.99.0.{host}/tcp/4001/p2p/{id}"))
}

#[test]
fn peers_with_an_address_of_this_machine_are_reached() {
    let Some(lan) = create_lan(3) else { return };
    for host in 1..=3 {
        install_docker(&lan, host);
    }
    let (_first, first_address) = start_server(&lan, 1, &[]);
    let (_second, second_address) = start_server(&lan, 2, &[&first_address]);
    let (_third, _) = start_server(&lan, 3, &[&second_address]);

    // The client runs on the same host as the first server, which therefore receives every dial to 172.17.0.1.
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--mode", "client", "--listen", "/ip4/0.0.0.0/tcp/0", "--peer", &second_address]);
    command.args(["-c", "crawl", "-c", "put greeting hello", "-c", "copies greeting", "-c", "get greeting"]);
    let client = LineProcess::start(command);
    client.wait_for("3 peers found, 3 reached. ");
    client.wait_for("acknowledged by 3 of 3 peers");
    client.wait_for("held by 3 of the 3 closest");
    client.wait_for("hello (found here and at 3 peers)");
}

#[test]
fn peer_found_by_mdns_is_named_when_it_takes_part() {
    let Some(lan) = create_lan(2) else { return };
    let mut command = lan.kadscope_command(2);
    command.args(["run", "-"]);
    let mut other = LineProcess::start(command);
    let id = other.wait_for("peer ").replace("peer ", "");
    other.wait_for("listening ");

    let mut command = lan.kadscope_command(1);
    command.args(["run", "-c", "put greeting hello", "-c", "get greeting", "-c", "get greeting"]);
    let output = command.output().expect("failed to run kadscope");
    let stdout = String::from_utf8(output.stdout).expect("stdout is UTF-8");
    let stderr = String::from_utf8(output.stderr).expect("stderr is UTF-8");
    assert!(stdout.contains("hello (found here and at 1 peer)"), "{stdout}");
    assert_eq!(stderr.matches("is responding to queries").count(), 1, "{stderr}");
    let short_id = &id[id.len() - 6..];
    for expected in [short_id, "10.99.0.2", "--no-mdns"] {
        assert!(stderr.contains(expected), "{expected:?} is missing from: {stderr}");
    }

    other.send_line("get greeting");
    other.wait_for("hello (found here, stored by ");
}
