//! Laptops with a firewall that drops inbound connections, but lets mDNS through.

mod slow;

use crate::{
    common::{assertions::assert_contains, process::RunToEnd as _, report_lan_skipped},
    lan::{create_lan, laptop::Laptop, net::Lan, start_tui},
};

const FIREWALL_RULES: &str = "table inet fw { chain in { type filter hook input priority 0; policy drop; \
    iif lo accept; ct state established,related accept; ip protocol icmp accept; \
    ip daddr 224.0.0.251 udp dport 5353 accept; }; }";

/// Returns a network of three hosts with a firewall on the given ones. Returns `None` if the test must be skipped.
fn lan_with_firewalls(hosts: &[usize]) -> Option<Lan> {
    let lan = create_lan(3)?;
    for &host in hosts {
        if let Err(reason) = run_nft(&lan, host, FIREWALL_RULES) {
            report_lan_skipped(&format!("nftables cannot be used: {reason}"));
            return None;
        }
    }
    Some(lan)
}

pub(super) fn run_nft(lan: &Lan, host: usize, rules: &str) -> Result<(), String> {
    let output = lan.command(host, "nft").arg(rules).run_to_end().map_err(|error| error.to_string())?;
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()) }
}

#[test]
fn two_firewalls_are_diagnosed_and_the_advice_works() {
    let Some(lan) = lan_with_firewalls(&[1, 2]) else { return };
    let mut first = Laptop::start(&lan, 1, &["--listen", "/ip4/0.0.0.0/tcp/4001"]);
    let _second = Laptop::start(&lan, 2, &["--listen", "/ip4/0.0.0.0/tcp/4002"]);
    first.wait_for("dial_failed");

    let diagnosis = "It is visible via mDNS, but connections time out (probably a firewall). Open TCP port 4001 on \
        this machine, or TCP port 4002 on 10.99.0.2. To choose a fixed port, start with --listen";
    first.expect("log", diagnosis);
    first.expect("put foo bar", diagnosis);

    run_nft(&lan, 1, "add rule inet fw in tcp dport 4001 accept").expect("the table exists");
    first.wait_for_line("put foo: acknowledged by 1 of 1 peer");
}

#[test]
fn peer_behind_a_firewall_is_usable_and_reported_when_it_stops() {
    let Some(lan) = lan_with_firewalls(&[1]) else { return };
    let firewalled = Laptop::start(&lan, 1, &[]);
    let mut open = Laptop::start(&lan, 2, &[]);
    open.wait_for("identified");
    open.expect("put foo bar", "acknowledged by 1 of 1 peer");

    drop(firewalled);
    open.wait_for("disconnected");
    open.wait_for("dial_failed");
    open.expect("log", " lost ");
    let result = open.run("get other");
    assert!(!result.contains("firewall"), "a peer that has stopped no longer announces itself: {result}");
}

#[test]
fn direct_requests_use_the_connection_of_a_peer_that_cannot_be_dialed() {
    let Some(lan) = lan_with_firewalls(&[1, 2]) else { return };
    let mut open = Laptop::start(&lan, 3, &["--no-mdns", "--listen", "/ip4/10.99.0.3/tcp/4001"]);
    open.wait_for("listening");
    let firewalled = [1, 2].map(|host| Laptop::start(&lan, host, &["--no-mdns", "--peer", "10.99.0.3:4001"]));
    let session = firewalled[0].wait_for("session");
    let peer = session["peer"].as_str().expect("the session has a peer ID");
    // A peer can be identified several times, but is inserted into the routing table only once.
    for _ in &firewalled {
        open.wait_for_line(r#""change":"inserted""#);
    }
    open.expect("put foo bar", "acknowledged by 2 of 2 peers");

    let copies = open.run("copies foo");
    assert_contains(&copies, "held by 2 of the 2 closest");
    assert_contains(&copies, "responded only on the open connection");
    open.expect(&format!("ask {peer} foo"), "value bar");
    open.expect(&format!("table {peer}"), "the open one was used");
    let listening = firewalled[0].wait_for_line(r#""listening","address":"/ip4/10.99.0.1/tcp/"#);
    let announced = listening["address"].as_str().expect("the address is a string");
    open.expect(&format!("ask {announced}/p2p/{peer} foo"), "value bar");
    open.expect(&format!("ping {peer}"), "could not connect");
}

#[test]
fn empty_provider_list_of_a_firewalled_holder_proves_nothing() {
    let Some(lan) = lan_with_firewalls(&[1]) else { return };
    let mut provider = start_tui(&lan, 3, &["--no-mdns", "--listen", "/ip4/10.99.0.3/tcp/4001"]);
    provider.wait_for("listening on");
    let _holder = Laptop::start(&lan, 1, &["--no-mdns", "--peer", "10.99.0.3:4001"]);
    provider.wait_for("Routing table · 1 peer");
    provider.run("provide film", "told 1 peer");
    provider.run("copies --providers film", "✗ copies");

    provider.type_line("records");
    provider.wait_for("sent; returned none");
    provider.wait_for("▣ was told");
}
