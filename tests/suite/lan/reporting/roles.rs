//! Results say what a peer is, and what a command has misread.

use crate::{
    common::assertions::{assert_contains, assert_not_contains},
    lan::{Laptop, create_lan, start_tui},
};

#[test]
fn ping_and_peers_tell_a_server_from_a_client_and_another_dht() {
    let Some(lan) = create_lan(1) else { return };
    let mut node = Laptop::start(&lan, 1, &["--no-mdns"]);
    for (port, options, in_ping, in_list) in [
        (4001, &[][..], "", ""),
        (4002, &["--mode", "client"], "It is a client", ", client"),
        (4003, &["--protocol", "/chat/kad/1.0.0"], "It serves another DHT, /chat/kad/1.0.0", ", other DHT"),
    ] {
        let address = format!("/ip4/127.0.0.1/tcp/{port}");
        let peer = Laptop::start(&lan, 1, &[&["--listen", &address], options].concat());
        peer.wait_for("listening");
        let result = node.run(&format!("ping {address}"));
        assert_contains(&result, in_ping);
        assert_eq!(result.contains(". It "), !in_ping.is_empty(), "{result}");

        node.run(&format!("dial {address}"));
        let list = node.run("peers");
        assert_contains(&list, in_list);
        assert_eq!(list.contains("client"), port > 4001, "{list}");
    }
}

#[test]
fn results_point_out_what_was_misread() {
    let Some(lan) = create_lan(1) else { return };
    let alice = Laptop::start(&lan, 1, &["--name", "alice", "--listen", "/ip4/127.0.0.1/tcp/4001"]);
    let id = alice.wait_for("session")["peer"].as_str().expect("a peer ID").to_owned();
    alice.wait_for("listening");
    let mut node = Laptop::start(&lan, 1, &["--no-mdns"]);
    node.expect("dial 127.0.0.1", "the port is missing after 127.0.0.1; run `id`");
    node.run("dial 127.0.0.1:4001");

    node.expect(
        "closest alice",
        &format!("treated as a key; to find a peer that claims this name, use `closest {id}`"),
    );
    assert_not_contains(&node.run("closest \"alice\""), "treated as a key");
    node.run("provide film");
    node.expect("get film", "does not transfer their content");
}

#[test]
fn killed_peer_on_this_machine_is_not_left_to_time_out() {
    let Some(lan) = create_lan(1) else { return };
    let address = "/ip4/127.0.0.1/udp/4001/quic-v1";
    let peer = Laptop::start(&lan, 1, &["--listen", address]);
    peer.wait_for("listening");
    let mut node = Laptop::start(&lan, 1, &["--no-mdns"]);
    node.run(&format!("dial {address}"));

    peer.process.send_signal("STOP");
    node.run("wait 3s");
    assert_contains(&node.run("peers"), ": connected");
    peer.process.send_signal("KILL");
    assert_eq!(node.wait_for("disconnected")["failure"], "closed_there");
}

#[test]
fn peer_that_dialed_is_shown_at_the_host_that_it_came_from() {
    let Some(lan) = create_lan(2) else { return };
    // identify lists addresses in random order.
    for host in 1..10 {
        lan.run_ip(2, &["addr", "add", &format!("10.8.0.{host}/32"), "dev", "lo"]);
    }
    let explorer = start_tui(&lan, 1, &["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001"]);
    explorer.resize(40, 200);
    explorer.wait_for("10.99.0.1:4001");
    let mut peer = Laptop::start(&lan, 2, &["--no-mdns"]);
    peer.wait_for_all(&["/10.8.0.9/tcp/", "/10.99.0.2/tcp/"]);
    peer.run("dial 10.99.0.1:4001");
    explorer.wait_for("identify  10.99.0.2");
    explorer.assert_hides("10.8.0.");
}
