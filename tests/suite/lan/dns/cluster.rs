//! Tests of nodes that all start with the same `--peer`, a DNS name that stands for all of them.

use std::collections::HashSet;

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        process::{RunToEnd as _, combined_output},
        temp_dir,
        wait::Deadline,
    },
    lan::{create_lan, net::Lan},
};

const NODE_ARGS: [&str; 4] = ["run", "--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001"];
const NAME: &str = "/dns4/dht/tcp/4001";

/// Makes the name resolve to `members` on a host.
fn set_members(lan: &Lan, host: usize, members: &[usize]) {
    let lines: Vec<String> = members.iter().map(|member| format!("10.99.0.{member} dht\n")).collect();
    lan.write_etc_file(host, "hosts", &lines.concat());
}

fn start_node(lan: &Lan, host: usize, args: &[&str]) -> Process {
    lan.start(host, &[&NODE_ARGS[..], &["--json", "--ready", "0", "-"], args].concat())
}

/// Waits until a node has added `count` more peers to its routing table.
fn wait_for_peers(node: &Process, count: usize) {
    let mut peers = HashSet::new();
    let deadline = Deadline::start();
    while peers.len() < count {
        deadline.check(|| format!("{peers:?}"));
        let line = node.wait_for("\"event\"");
        assert_not_contains(&line, "--identity");
        let event: serde_json::Value = serde_json::from_str(&line).expect("the line should be JSON");
        if event["event"] == "routing_changed" && event["change"] == "inserted" {
            peers.insert(event["peer"].to_string());
        }
    }
}

#[test]
fn nodes_that_reach_themselves_first_form_one_network() {
    let Some(lan) = create_lan(4) else { return };
    for host in 1..=4 {
        let members: Vec<usize> = (0..4).map(|offset| (host - 1 + offset) % 4 + 1).collect();
        set_members(&lan, host, &members);
    }

    let nodes: Vec<_> = (1..=4).map(|host| start_node(&lan, host, &["--peer", NAME])).collect();
    for node in &nodes {
        wait_for_peers(node, 3);
    }
}

#[test]
fn separate_pairs_merge_once_the_name_lists_both() {
    let Some(lan) = create_lan(4) else { return };
    for (host, partner) in [(1, 2), (2, 1), (3, 4), (4, 3)] {
        set_members(&lan, host, &[partner]);
    }
    let nodes: Vec<_> = (1..=4).map(|host| start_node(&lan, host, &["--peer", NAME])).collect();
    for node in &nodes {
        wait_for_peers(node, 1);
    }

    for host in 1..=4 {
        set_members(&lan, host, &[1, 2, 3, 4]);
    }
    for node in &nodes {
        wait_for_peers(node, 2);
    }
}

#[test]
fn shared_identity_at_another_address_of_the_name_is_reported() {
    let Some(lan) = create_lan(2) else { return };
    let dir = temp_dir();
    let identity = dir.path().join("key").display().to_string();
    set_members(&lan, 1, &[1, 2]);
    let twin = start_node(&lan, 2, &["--identity", &identity]);
    twin.wait_for("/ip4/10.99.0.2/tcp/4001");

    let node = start_node(&lan, 1, &["--identity", &identity, "--peer", NAME]);
    assert_contains(&node.wait_for("--identity file"), "10.99.0.2");
}

#[test]
fn name_without_another_running_node_is_reported() {
    let Some(lan) = create_lan(2) else { return };
    for (members, expected) in [(&[1][..], "No peers to query. Connect"), (&[1, 2], "/4001: connection refused")] {
        set_members(&lan, 1, members);
        let output = lan.kadscope_command(1).args(NODE_ARGS).args(["--peer", NAME, "-c", "peers"]).run_to_end();
        let output = combined_output(&output.expect("failed to run kadscope"));
        assert_contains(&output, expected);
        assert_eq!(output.contains("bootstrap peer"), members.len() > 1, "{output}");
    }
}
