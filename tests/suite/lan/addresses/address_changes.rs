//! Tests that nodes reconnect automatically after an address or interface changes.

use crate::{
    common::{assertions::assert_contains, child::Process},
    lan::{Laptop, create_lan, net::Lan},
};

/// Two nodes that found each other by mDNS.
struct NodePair {
    lan: Lan,
    first: Process,
    second: Process,
}

impl NodePair {
    fn connect() -> Option<Self> {
        let lan = create_lan(2)?;
        let start_node = |host| lan.start(host, &["run", "--json", "-"]);
        let mut first = start_node(1);
        let second = start_node(2);
        for node in [&first, &second] {
            node.wait_for(r#""event":"identified""#);
        }

        // Without this pause, a new connection would count as part of the original dial.
        first.send_line("wait 1s");
        first.wait_for(r#""event":"command_finished""#);
        Some(Self { lan, first, second })
    }

    /// Waits until the first node has lost the second, applies `change`, and checks that both can put and get again.
    fn assert_recovers(&mut self, change: impl FnOnce(&Lan)) {
        self.first.wait_for_all(&[r#""event":"interface_down""#, r#""event":"disconnected""#]);
        change(&self.lan);
        self.first.wait_for_all(&[r#""event":"interface_up""#, r#""event":"identified""#]);

        for (node, key) in [(&mut self.first, "one"), (&mut self.second, "two")] {
            node.send_line(&format!("put {key} value"));
            let result = node.wait_for(r#""event":"command_finished""#);
            assert!(result.contains("acknowledged by 1 of 1 peer"), "{result}");
        }

        for (node, key) in [(&mut self.first, "two"), (&mut self.second, "one")] {
            node.send_line(&format!("get {key}"));
            let result = node.wait_for(r#""event":"command_finished""#);
            assert!(result.contains("at 1 peer"), "{result}");
        }
    }
}

#[test]
fn nodes_reconnect_after_address_change() {
    let Some(mut pair) = NodePair::connect() else { return };
    pair.lan.run_ip(1, &["addr", "del", "10.99.0.1/24", "dev", "lan"]);
    pair.assert_recovers(|lan| lan.run_ip(1, &["addr", "add", "10.99.0.77/24", "dev", "lan"]));
}

#[test]
fn provider_announces_again_after_address_change() {
    let Some(mut pair) = NodePair::connect() else { return };
    pair.first.send_line("provide film");
    pair.second.wait_for(r#""event":"provider_added""#);

    pair.lan.run_ip(1, &["addr", "del", "10.99.0.1/24", "dev", "lan"]);
    pair.lan.run_ip(1, &["addr", "add", "10.99.0.77/24", "dev", "lan"]);

    assert_contains(&pair.second.wait_for(r#""event":"provider_added""#), "film");
}

#[test]
fn nodes_reconnect_after_interface_was_down() {
    let Some(mut pair) = NodePair::connect() else { return };
    pair.lan.run_ip(1, &["link", "set", "lan", "down"]);
    pair.assert_recovers(|lan| lan.run_ip(1, &["link", "set", "lan", "up"]));
}

#[test]
fn nodes_listen_over_ipv6() {
    let Some(lan) = Lan::new(&["fd99::1/64".to_owned(), "fd99::2/64".to_owned()]) else { return };
    let start = |host, arguments: &[&str]| {
        let mut command = lan.kadscope_command(host);
        command.args(["run", "--json"]).args(arguments);
        Process::start(&mut command)
    };
    let first = start(1, &["-"]);
    let line = first.wait_for(r#""address":"/ip6/fd99::1/tcp/"#);
    let listening: serde_json::Value = serde_json::from_str(&line).expect("each line is JSON");
    let address = listening["address"].as_str().expect("the address is a string");

    let second = start(2, &["--no-mdns", "--peer", address, "-c", "put a b"]);
    let result = second.wait_for(r#""event":"command_finished""#);
    assert!(result.contains("acknowledged by 1 of 1 peer"), "{result}");
}

/// If each change counted as a quick disconnect, the last redials would be minutes late.
#[test]
fn node_redials_after_every_address_change() {
    let Some(lan) = create_lan(2) else { return };
    let server = Laptop::start(&lan, 1, &["--no-mdns", "--listen", "/ip4/10.99.0.1/tcp/4001"]);
    server.wait_for("listening");
    let roamer = Laptop::start(&lan, 2, &["--no-mdns", "--peer", "10.99.0.1:4001"]);
    roamer.wait_for("connected");

    for host in 2..8 {
        lan.run_ip(2, &["addr", "del", &format!("10.99.0.{host}/24"), "dev", "lan"]);
        lan.run_ip(2, &["addr", "add", &format!("10.99.0.{}/24", host + 1), "dev", "lan"]);
        roamer.wait_for("disconnected");
        roamer.wait_for("identified");
    }
}

/// In a large network, no other dial would tell the neighbors of the new address.
#[test]
fn node_that_loses_a_listen_address_bootstraps() {
    let Some(lan) = create_lan(2) else { return };
    let server = Laptop::start(&lan, 1, &["--no-mdns", "--listen", "/ip4/10.99.0.1/tcp/4001"]);
    server.wait_for("listening");
    lan.run_ip(2, &["addr", "add", "10.98.0.2/24", "dev", "lan"]);
    let mut roamer = Laptop::start(&lan, 2, &["--no-mdns", "--peer", "10.99.0.1:4001"]);
    roamer.wait_for("query_finished");
    // The bootstraps of joining follow each other within half a second.
    roamer.run("wait 2s");

    lan.run_ip(2, &["addr", "del", "10.98.0.2/24", "dev", "lan"]);
    roamer.wait_for("interface_down");
    assert_eq!(roamer.wait_for("query_started")["kind"], "bootstrap");
}

/// The second interface keeps the machine online, so that the first bootstrap starts, and fails for lack of a route.
#[test]
fn node_bootstraps_again_when_its_lost_address_is_replaced() {
    let Some(lan) = create_lan(2) else { return };
    let server = Laptop::start(&lan, 1, &["--no-mdns", "--listen", "/ip4/10.99.0.1/tcp/4001"]);
    server.wait_for("listening");
    lan.run_ip(2, &["addr", "add", "10.98.0.2/24", "dev", "lan"]);
    let mut roamer =
        Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001", "--peer", "10.99.0.1:4001"]);
    roamer.wait_for("query_finished");
    // Without any connection, kad would bootstrap by itself when it gains an address.
    let neighbor = Laptop::start(&lan, 2, &["--no-mdns", "--mode", "client", "--peer", "127.0.0.1:4001"]);
    neighbor.wait_for("identified");
    roamer.run("wait 2s");

    lan.run_ip(2, &["addr", "del", "10.99.0.2/24", "dev", "lan"]);
    assert_eq!(roamer.wait_for("query_finished")["answered"], 0);
    lan.run_ip(2, &["addr", "add", "10.99.0.77/24", "dev", "lan"]);
    let address_gained = roamer.wait_for("interface_up");
    let bootstrap = roamer.wait_for("query_started");
    assert_eq!(bootstrap["kind"], "bootstrap");
    let delay = bootstrap["t"].as_f64().zip(address_gained["t"].as_f64()).map(|(started, gained)| started - gained);
    assert!(delay.is_some_and(|seconds| seconds < 30.0), "the failed bootstrap has put this one off: {delay:?}");
}
