//! Tests of what kadscope reports on real networks: sleeping machines, NAT, missing name servers, private networks and
//! old implementations.

use libp2p::PeerId;

use crate::{
    common::{child::Process, process::RunToEnd as _, wait::Deadline},
    lan::{create_lan, net::Lan},
};

/// Starts a node that listens on port 4001 and reads commands from stdin. Returns the process and its peer ID.
fn start_node(lan: &Lan, host: usize, arguments: &[&str]) -> (Process, String) {
    let process = lan.start(host, &[&["run", "--listen", "/ip4/0.0.0.0/tcp/4001", "-"], arguments].concat());
    let peer = process.wait_for("peer ").replace("peer ", "");
    (process, peer)
}

#[test]
fn ping_of_sleeping_peer_times_out() {
    let Some(lan) = create_lan(2) else { return };
    let (mut node, _) = start_node(&lan, 1, &["--no-mdns"]);
    let (_remote, peer) = start_node(&lan, 2, &["--no-mdns"]);
    node.send_line(&format!("dial /ip4/10.99.0.2/tcp/4001/p2p/{peer}"));
    node.wait_for("ok: connected to");
    node.send_line(&format!("ping {peer}"));
    node.wait_for("round trips");

    lan.unplug(2);
    node.send_line(&format!("ping {peer}"));
    let line = node.wait_for("not ok: ");
    assert!(line.contains("timed out"), "with or without an open TCP connection: {line}");
    assert!(!line.contains("refused"), "its loopback address is this machine's own: {line}");
}

#[test]
fn server_behind_router_is_warned() {
    let Some(lan) = create_lan(3) else { return };
    let (_remote, peer) = start_node(&lan, 2, &["--no-mdns"]);
    let router = lan.start_helper(3, "router");
    router.wait_for("forwards");
    let mut node = lan.start(1, &["run", "--no-mdns", "--json", "-"]);
    node.send_line(&format!("dial /ip4/10.99.0.3/tcp/4001/p2p/{peer}"));
    let line = node.wait_for(r#""code":"seen_elsewhere""#);
    assert!(line.contains("sees it at 10.99.0.3"), "{line}");
}

#[test]
fn server_on_loopback_gets_no_router_warning() {
    let Some(lan) = create_lan(2) else { return };
    let (_remote, peer) = start_node(&lan, 2, &["--no-mdns"]);
    let mut node = lan.start(1, &["run", "--no-mdns", "--json", "--listen", "/ip4/127.0.0.1/tcp/0", "-"]);
    node.send_line(&format!("dial /ip4/10.99.0.2/tcp/4001/p2p/{peer}"));
    let mut line = String::new();
    let deadline = Deadline::start();
    while !line.contains(r#""event":"identified""#) {
        deadline.check(|| &line);
        line = node.wait_for("event");
        assert!(!line.contains("seen_elsewhere"), "{line}");
    }
}

#[test]
fn dns_address_without_name_server_fails_with_reason() {
    let Some(lan) = create_lan(1) else { return };
    lan.set_name_server(1, "");
    let (mut node, _) = start_node(&lan, 1, &["--no-mdns"]);
    node.send_line("dial /dns4/host.example/tcp/4001");
    let line = node.wait_for("not ok: ");
    assert!(line.contains("no DNS server responded"), "{line}");
}

#[test]
fn peer_of_private_network_is_not_discovered() {
    let Some(lan) = create_lan(2) else { return };
    let (_remote, peer) = start_node(&lan, 2, &["--no-mdns"]);
    let mut node = lan.start(1, &["run", "--json", "-"]);
    node.wait_for(r#""event":"listening""#);

    let private_peer = PeerId::random().to_string();
    let mut announcer = lan.start_helper(2, "announcer");
    announcer.send_line(&format!("_p2p-f2a1._udp.local. /ip4/10.99.0.2/tcp/4002/p2p/{private_peer}"));
    // py-libp2p announces the unspecified address like this.
    announcer.send_line(&format!("_p2p._udp.local. /ip4/0.0.0.0/tcp/4001/p2p/{peer}"));
    announcer.send_line("");
    let mut line = String::new();
    let deadline = Deadline::start();
    while !line.contains(&format!(r#""event":"identified","peer":"{peer}""#)) {
        deadline.check(|| &line);
        line = node.wait_for("event");
        assert!(!line.contains(&private_peer), "{line}");
    }

    node.send_line("closest place");
    let line = node.wait_for(r#""event":"command_finished""#);
    assert!(line.contains("1 found, 1 of 1 queried peer"), "{line}");
}

#[test]
fn provide_without_reachable_address_fails() {
    let Some(lan) = create_lan(2) else { return };
    let (_remote, peer) = start_node(&lan, 2, &["--no-mdns"]);
    for (arguments, should_succeed) in [
        (&["--listen", "/ip4/127.0.0.1/tcp/0", "--peer"][..], false),
        (&["--listen", "/ip4/0.0.0.0/tcp/0", "--peer"], true),
        (&["--network", "ipfs", "--bootstrap"], false),
        (&["--network", "ipfs", "--external", "/ip4/10.99.0.1/tcp/4001", "--bootstrap"], true),
    ] {
        let mut command = lan.kadscope_command(1);
        command.args(["run", "--no-mdns"]).args(arguments).arg(format!("/ip4/10.99.0.2/tcp/4001/p2p/{peer}"));
        let output = command.args(["-c", "provide hash:film"]).run_to_end().expect("failed to run kadscope");
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.success(), should_succeed, "{arguments:?}: {stdout}");
        assert!(stdout.contains("told 1 peer"), "{arguments:?}: {stdout}");
        assert_eq!(stdout.contains("--external ADDR"), !should_succeed, "{arguments:?}: {stdout}");
    }
}

#[test]
fn libp2p_mdns_from_2021_discovers_node() {
    let Some(lan) = create_lan(2) else { return };
    let (_node, peer) = start_node(&lan, 1, &["--ready", "0"]);
    let legacy_peer = lan.start_helper(2, "old");
    legacy_peer.wait_for(&format!("found {peer} at /ip4/10.99.0.1/tcp/4001"));
}
