//! Several terminals on a machine without a network, or with a firewall that drops mDNS.

use super::firewall::run_nft;
use crate::{
    common::{
        assertions::assert_contains,
        process::RunToEnd as _,
        report_lan_skipped,
        terminal::{Terminal, key},
    },
    lan::{create_lan, laptop::Laptop, net::Lan, start_tui},
};

const OFFLINE_HINT: &str = "No IPv4 network is connected, so only terminals";
const BLOCKED_HINT: &str = "Something on this machine seems to block";
const DROP_INBOUND: &str = "table inet fw { chain in { type filter hook input priority 0; policy drop; \
    iif lo accept; ct state established,related accept; }; }";
const DROP_OUTBOUND: &str = "table inet fw { chain out { type filter hook output priority 0; \
    oif lan udp dport 5353 drop; }; }";
const COUNT_LOOPBACK: &str = "table inet fw { chain out { type filter hook output priority 0; \
    oif lo udp dport 5353 counter; }; }";
const ONLY_QUIC: [&str; 2] = ["--listen", "/ip4/0.0.0.0/udp/0/quic-v1"];

/// Creates one machine that has only loopback.
fn machine_with_only_loopback() -> Option<Lan> {
    let lan = create_lan(1)?;
    lan.run_ip(1, &["link", "del", "lan"]);
    Some(lan)
}

/// Creates two machines, with these rules on the first.
fn lan_with_rules(rules: &str) -> Option<Lan> {
    let lan = create_lan(2)?;
    run_nft(&lan, 1, rules)
        .inspect_err(|reason| report_lan_skipped(&format!("nftables cannot be used: {reason}")))
        .ok()?;
    Some(lan)
}

fn wait_for_peers(terminals: &[Terminal]) {
    let peer_count = terminals.len() - 1;
    for terminal in terminals {
        terminal.wait_for(&format!("{peer_count} by mDNS"));
        terminal.wait_for(&format!("Routing table · {peer_count} peer"));
    }
}

/// Follows "Connect two nodes" of the README, with a third node that has these options.
fn assert_three_nodes_share_values(lan: &Lan, options: &[&str]) {
    let first = start_tui(lan, 1, &[]);
    first.wait_for(OFFLINE_HINT);
    let mut terminals = [first, start_tui(lan, 1, &[]), start_tui(lan, 1, options)];
    wait_for_peers(&terminals);

    let [first, others @ ..] = &mut terminals;
    first.run("PUT foo bar", "acknowledged by 2 of 2 peers");
    first.run("PUT_PROVIDER film", "told 2 peers");
    for other in others {
        other.run("GET foo", "get foo: bar (found here and at 2 peers");
        other.run("GET_PROVIDERS film", "providers film: 1 peer");
    }
}

#[test]
fn terminals_meet_with_only_loopback() {
    let Some(lan) = machine_with_only_loopback() else { return };
    assert_three_nodes_share_values(&lan, &[]);
}

#[test]
fn terminals_meet_if_one_has_only_quic() {
    let Some(lan) = machine_with_only_loopback() else { return };
    assert_three_nodes_share_values(&lan, &ONLY_QUIC);
}

#[test]
fn terminals_meet_if_the_interface_is_down() {
    let Some(lan) = create_lan(1) else { return };
    lan.unplug(1);
    assert_three_nodes_share_values(&lan, &[]);
}

#[test]
fn terminals_meet_if_an_address_has_no_carrier() {
    let Some(lan) = create_lan(1) else { return };
    lan.set_carrier(1, false);
    assert_three_nodes_share_values(&lan, &ONLY_QUIC);
}

#[test]
fn nodes_that_listen_on_an_address_without_carrier_meet() {
    let Some(lan) = create_lan(1) else { return };
    lan.set_carrier(1, false);
    wait_for_peers(&[(); 2].map(|()| start_tui(&lan, 1, &["--listen", "/ip4/10.99.0.1/tcp/0"])));
}

#[test]
fn nodes_on_127_0_0_1_or_without_mdns_stay_apart() {
    let Some(lan) = machine_with_only_loopback() else { return };
    // With a shorter `--ready`, an early result would blame that option instead.
    let mut by_hand = Laptop::start(&lan, 1, &["--mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--ready", "1s"]);
    let mut isolated = Laptop::start(&lan, 1, &["--no-mdns"]);
    by_hand.wait_for("listening");
    isolated.wait_for("listening");

    let mut terminals = [(); 2].map(|()| start_tui(&lan, 1, &[]));
    wait_for_peers(&terminals);
    terminals[0].run("put foo bar", "acknowledged by 1 of 1 peer");
    by_hand.expect("get foo", "No peers to query. Start another node");
    isolated.expect("get foo", "No peers to query. Connect to one");
}

#[test]
fn node_on_127_0_0_1_stays_apart_beside_an_address_without_carrier() {
    let Some(lan) = create_lan(1) else { return };
    lan.set_carrier(1, false);
    let by_hand = start_tui(&lan, 1, &["--mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]);
    by_hand.wait_for("listening on");

    let mut terminals = [(); 2].map(|()| start_tui(&lan, 1, &[]));
    wait_for_peers(&terminals);
    terminals[0].run("put foo bar", "acknowledged by 1 of 1 peer");
    by_hand.wait_for("Peers · 2 by mDNS");
    by_hand.wait_for("All buckets are empty");
    by_hand.wait_for("Queries need a peer in the routing table.");
}

#[test]
fn crawl_reaches_the_other_terminals() {
    let Some(lan) = machine_with_only_loopback() else { return };
    let mut terminals = [(); 3].map(|()| start_tui(&lan, 1, &[]));
    wait_for_peers(&terminals);
    terminals[0].run("put foo bar", "acknowledged by 2 of 2 peers");
    terminals[0].run("crawl --tables", "2 peers found, 2 reached");
}

#[test]
fn loopback_is_used_only_while_the_network_is_gone() {
    let Some(lan) = create_lan(2) else { return };
    let first = start_tui(&lan, 1, &[]);
    first.wait_for("mDNS is searching");
    lan.set_carrier(1, false);
    first.wait_for(OFFLINE_HINT);
    lan.set_carrier(1, true);
    first.wait_for("mDNS is searching");

    let mut terminals = [first, start_tui(&lan, 1, &[]), start_tui(&lan, 2, &[]), start_tui(&lan, 2, &[])];
    wait_for_peers(&terminals);
    terminals[0].run("mdns", "10.99.0.1/24");
    terminals[0].assert_hides("127.0.0.1/8");
    lan.set_carrier(1, false);
    terminals[0].wait_for("127.0.0.1/8");
}

#[test]
fn peers_elsewhere_keep_their_slots_while_the_machine_is_offline() {
    let Some(lan) = create_lan(2) else { return };
    let mut terminals = [start_tui(&lan, 1, &[]), start_tui(&lan, 2, &[])];
    wait_for_peers(&terminals);

    lan.unplug(1);
    terminals[0].wait_for("lan is down");
    terminals[0].run("closest a", "✗ closest a");
    let _neighbor = start_tui(&lan, 1, &[]);
    terminals[0].wait_for("Routing table · 2 peers");
}

#[test]
fn terminals_meet_behind_a_firewall_and_notice_its_removal() {
    let Some(lan) = lan_with_rules(DROP_INBOUND) else { return };
    let mut terminals = [(); 2].map(|()| start_tui(&lan, 1, &[]));
    wait_for_peers(&terminals);
    terminals[0].run("PUT foo bar", "acknowledged by 1 of 1 peer");
    terminals[0].run("PUT_PROVIDER film", "told 1 peer");
    terminals[1].run("GET foo", "get foo: bar (found here and at 1 peer");
    terminals[1].run("GET_PROVIDERS film", "providers film: 1 peer");
    terminals[1].run("mdns", "127.0.0.1/8");
    for terminal in &terminals {
        terminal.wait_for(BLOCKED_HINT);
        terminal.assert_hides(OFFLINE_HINT);
    }

    run_nft(&lan, 1, "delete table inet fw").expect("failed to remove the firewall");
    for terminal in &terminals {
        terminal.wait_for_screen("the end of the hint", |screen| !screen.contains(BLOCKED_HINT));
    }
    terminals[1].assert_hides("127.0.0.1/8");
    start_tui(&lan, 2, &[]).wait_for("Routing table · 2 peers");
}

#[test]
fn printer_does_not_hide_a_firewall() {
    let Some(lan) = lan_with_rules(DROP_OUTBOUND) else { return };
    let mut printer = lan.start_helper(2, "announcer");
    printer.send_line("_ipp._tcp.local. printer\n");
    printer.wait_for("announces");
    start_tui(&lan, 1, &[]).wait_for(BLOCKED_HINT);
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "starts 13 terminals: cargo test -- --ignored slow::"]
    fn healthy_lan_neither_warns_nor_uses_loopback() {
        let Some(lan) = lan_with_rules(COUNT_LOOPBACK) else { return };
        let Some(blocked_lan) = lan_with_rules(DROP_INBOUND) else { return };
        let mut terminals: Vec<Terminal> = (0..12).map(|index| start_tui(&lan, 1 + index % 2, &[])).collect();
        wait_for_peers(&terminals);

        // A node that started later has come to its verdict, so the others have had the time too.
        start_tui(&blocked_lan, 1, &[]).wait_for(BLOCKED_HINT);
        for terminal in &mut terminals {
            terminal.type_keys(key::F5);
            terminal.wait_for("listening on");
            terminal.assert_hides("seems to block");
        }
        let rules = lan.command(1, "nft").arg("list ruleset").run_to_end().expect("failed to run nft");
        assert_contains(&String::from_utf8_lossy(&rules.stdout), "counter packets 0 ");
    }
}

#[test]
fn lone_node_advises_only_a_peer_that_can_join() {
    let Some(lan) = machine_with_only_loopback() else { return };
    let terminal = start_tui(&lan, 1, &["--protocol", "/a/kad/1"]);
    terminal.wait_for("  kadscope --protocol /a/kad/1  to start a second node");
    terminal.wait_for("In another terminal, run");
}
