//! Tests of simulated attacks on a demo network: what sybils and liars hide, how kadscope reports it, and that they are
//! confined to the process.

use std::{collections::HashSet, fs};

use cid::multibase::Base;
use kadscope_engine::{
    demo,
    dht::{Kind, PeerId, SizeEstimator},
    event::NodeIndex,
    node,
    state::{Query, demo::NodeRole},
};
use libp2p::identity::Keypair;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_ends_with, assert_not_contains, assert_starts_with},
    bind_refusing_port, default_node_config, key,
    process::{RunToEnd as _, command_args, kadscope},
    static_network::{NodeCondition, StaticNetwork},
};

/// With this seed, no node is unusually close to the key `coffee`.
const NETWORK_SEED: u64 = 8;
const NODE_COUNT: usize = 120;

/// Returns the configuration of a demo network with k = 4.
fn demo_config(node_count: usize, node_config: node::Config) -> demo::Config {
    demo::Config::new(node_count, NETWORK_SEED, node::Config { k: 4, ..node_config })
}

async fn start_network(node_count: usize) -> NodeHarness {
    NodeHarness::start_demo_with_config(demo_config(node_count, default_node_config())).await
}

fn sybil_peer_ids(network: &NodeHarness) -> Vec<PeerId> {
    let demo = network.demo.borrow();
    demo.roles().sybils.iter().map(|node_index| demo.nodes[*node_index].peer).collect()
}

fn count_role(network: &NodeHarness, role: NodeRole) -> usize {
    network.demo.borrow().nodes.iter().filter(|node| node.role == role).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn sybils_hide_values_stored_after_they_join() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_succeeds("sybils coffee", "started n120-n123, closer to coffee than all other nodes").await;

    network.assert_succeeds("put coffee black", "4 of 4 peers…all 4 are sybils…no other node holds").await;
    network.assert_succeeds("be far:1:coffee", ", the farthest node from “coffee”").await;
    network.assert_fails("get coffee", "The 4 closest peers that responded are sybils").await;

    network.assert_succeeds("sybils off", "stopped n120-n123").await;
    network.assert_fails("get coffee", "not found").await;

    network.assert_succeeds("put coffee black", "4 of 4 peers…Stored on the 4 closest").await;
    network.run_ok("be far:1:coffee").await;
    network.assert_succeeds("get coffee", "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn value_is_found_if_one_honest_node_holds_it() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_succeeds("sybils coffee 3", "started n120-n122").await;

    network
        .assert_succeeds("put coffee black", "but 3 of them are sybils and discarded the record. Stored on 1 of the")
        .await;

    network.run_ok("be far:1:coffee").await;
    network.assert_succeeds("get coffee", "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_selectors_never_pick_sybils() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_succeeds("sybils coffee", "started n120-n123").await;

    let matches_sybil_filter =
        |index: NodeIndex| network.demo.borrow().nodes[index].matches_filter(&index.to_string(), "sybil");
    assert!(matches_sybil_filter(NodeIndex(121)));
    assert!(!matches_sybil_filter(NodeIndex(7)));

    network.assert_fails("be n121", "n121 is a sybil").await;
    network.assert_fails("kill random:120", "only 119 other nodes are running").await;
    network.assert_succeeds("put coffee black", "all 4 are sybils").await;
    network.assert_fails("kill holders:1", "hold").await;
    network.assert_succeeds("kill closest:118:coffee", "stopped").await;
    network.assert_succeeds("kill far:1:coffee", "stopped").await;
    network.assert_fails("kill far:1:coffee", "no other running node lacks coffee").await;
    assert_eq!(network.demo.borrow().sybils().count(), 4);

    network.assert_succeeds("sybils off", "stopped n120-n123").await;
    network.assert_fails("restart n120", "n120 was a sybil").await;
    network.assert_fails("restart random:120", "only 119 nodes are stopped").await;
    network.assert_succeeds("sybils off", "no sybil is running").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn churn_does_not_stop_sybils() {
    let mut network = start_network(4).await;
    network.assert_succeeds("sybils coffee 30", "started n4-n33").await;

    network.run_ok("churn 600").await;
    network.wait_for_demo(|demo| demo.nodes.len() >= 40).await;

    assert_eq!(network.demo.borrow().sybils().count(), 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn sybils_off_removes_killed_sybils_from_routing_tables() {
    let mut network = start_network(2).await;
    network.assert_succeeds("sybils coffee 2", "started n2-n3").await;
    network.wait_for_table_size(3).await;

    network.assert_succeeds("kill n2-n3", "stopped").await;
    network.assert_succeeds("sybils off", "no sybil is running").await;

    network.wait_for_state(|state| state.buckets.entry_count() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn liars_are_chosen_among_other_nodes() {
    let mut network = start_network(NODE_COUNT).await;

    network.assert_succeeds("liars 30", "36 of 120 nodes lie about all keys").await;
    assert_eq!(count_role(&network, NodeRole::Liar), 36);

    network.assert_succeeds("liars 100", "119 of 120 nodes lie").await;
    network.assert_succeeds("put coffee black", "but all 4 are liars, so no other node holds the record").await;

    network.run_ok("liars off").await;
    assert_eq!(count_role(&network, NodeRole::Liar), 0);
    network.assert_succeeds("put coffee black", "Stored on the 4 closest").await;
}

/// If the private keys of sybils were reproducible, they could be used to attack real networks.
#[tokio::test(flavor = "multi_thread")]
async fn sybil_keys_cannot_be_derived_from_seed() {
    let mut seen = HashSet::new();
    for _ in 0..2 {
        let mut network = start_network(NODE_COUNT).await;
        network.assert_succeeds("sybils coffee", "started").await;

        let config = demo_config(NODE_COUNT, default_node_config());
        seen.extend((0..200).map(|number| config.identity(number).public().to_peer_id()));
        for sybil in sybil_peer_ids(&network) {
            assert!(seen.insert(sybil), "{sybil} is derived from the seed, or appeared in an earlier run");
        }
    }
}

/// Decodes everything in `text` that could be hex, base58 or base64.
fn decode_all_tokens(text: &str) -> Vec<Vec<u8>> {
    // A slash may be either a separator or a base64 digit, so the text is split both ways.
    let mut tokens: HashSet<&str> = split_tokens(text, "+").collect();
    tokens.extend(split_tokens(text, "+/"));

    let mut decoded = Vec::new();
    for token in tokens {
        let token = token.trim_start_matches("0x");
        for base in [Base::Base16Lower, Base::Base58Btc, Base::Base64] {
            if let Ok(bytes) = base.decode(token) {
                decoded.push(bytes);
            }
        }
    }
    decoded
}

/// Splits text into runs of ASCII letters, digits and the given symbols.
fn split_tokens<'a>(text: &'a str, symbols: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !symbols.contains(c))
}

/// Any 32 bytes are a valid private key, so this test tries every 32-byte sequence that kadscope prints or saves.
#[test]
fn sybil_keys_are_never_printed_or_saved() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let output = kadscope()
        .args("run --demo 3 --seed 8 --json --record all.jsonl --log all.log".split(' '))
        .args(command_args(&["sybils coffee 1", "put coffee black", "table n3", "export all.json"]))
        .current_dir(&dir)
        .env("KADSCOPE_LOG", "debug")
        .run_to_end()
        .expect("failed to run kadscope");
    assert!(output.status.success(), "{output:?}");

    let mut written = Vec::new();
    for entry in fs::read_dir(&dir).expect("failed to list the temp dir") {
        let path = entry.expect("failed to read a directory entry").path();
        written.extend(fs::read(path).expect("failed to read an output file"));
    }
    written.extend(output.stdout);
    written.extend(output.stderr);
    let written = String::from_utf8(written).expect("all output should be UTF-8");

    let peers: HashSet<PeerId> = split_tokens(&written, "+").filter_map(|token| token.parse().ok()).collect();
    assert_contains(&written, r#""sybils":[3]"#);
    assert!(peers.len() >= 4, "{peers:?}");

    for bytes in decode_all_tokens(&written) {
        for secret in bytes.windows(32) {
            let keypair = Keypair::ed25519_from_bytes(secret.to_vec()).expect("any 32 bytes are a valid key");
            let peer = keypair.public().to_peer_id();
            assert!(!peers.contains(&peer), "the private key of {peer} was leaked");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn attacks_are_refused_in_network_with_outside_connections() {
    let base = default_node_config();
    let (_socket, port) = bind_refusing_port();
    let listen_address = "/ip4/127.0.0.1/tcp/0".parse().expect("valid multiaddr");
    let peer_address = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr");

    let listening = demo_config(5, node::Config { listen: vec![listen_address], ..base.clone() });
    let dialing = demo_config(5, node::Config { peers: vec![peer_address], ..base.clone() });
    let over_tcp = demo::Config { tcp_ip: Some([127, 0, 0, 1].into()), ..demo_config(5, base) };

    for config in [listening, dialing, over_tcp] {
        let mut network = NodeHarness::start_demo_with_config(config).await;
        for line in ["sybils coffee", "liars 50"] {
            network.assert_fails(line, "refused: nodes may be made malicious only in an isolated network").await;
        }

        assert_eq!(network.demo.borrow().nodes.len(), 5);
        assert_eq!(count_role(&network, NodeRole::Honest), 5);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sybil_attack_is_detected_and_region_put_defeats_it() {
    let mut network =
        NodeHarness::start_demo_with_config(demo::Config::new(200, NETWORK_SEED, default_node_config())).await;

    // Before the attack, the density around the key is normal.
    let (_, result) = network.run("closest coffee").await;
    assert_not_contains(&result, "possibly");
    let census = network.state.format_key_census(&key("coffee")).expect("`coffee` was looked up");
    assert_starts_with(&census[0], "census coffee: normal density (");
    let hint = network.state.format_key_census(&key("tea")).expect_err("`tea` was not looked up");
    assert_contains(&hint, "`closest tea`");

    // During the attack, every query for the key warns about it.
    network.assert_succeeds("sybils coffee 25", "closer to coffee than all").await;
    network.assert_succeeds("put coffee black", "no other node holds the record").await;
    for line in ["closest coffee", "put coffee black", "get coffee"] {
        let result = network.run_ok(line).await;
        assert_starts_with(&result, &line[..10]);
        assert_ends_with(&result, "in a region expected to hold 2): possibly a Sybil attack");
    }

    // Storing the value in the whole region reaches honest nodes too.
    let result = run_in_region(&mut network, "put --region coffee black").await;
    assert_contains(&result, "Also acknowledged by");
    assert_not_contains(&result, "no other node holds the record");

    network.assert_succeeds("be far:1", "switched").await;
    network.assert_succeeds("kill n0", "stopped").await;
    network.assert_succeeds("get coffee", "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn region_provide_reaches_honest_nodes() {
    let mut network =
        NodeHarness::start_demo_with_config(demo::Config::new(200, NETWORK_SEED, default_node_config())).await;
    network.assert_succeeds("sybils coffee 25", "closer to coffee than all").await;
    network.assert_succeeds("provide coffee", "no other node holds the record").await;

    let result = run_in_region(&mut network, "provide --region coffee").await;
    assert_contains(&result, "all 20 are sybils and discarded the record. Also announced to");
    assert_not_contains(&result, "no other node holds the record");

    // The protocol has no acknowledgment, so only the nodes themselves can tell when the announcements have arrived.
    let region = network.state.queries.iter().find_map(|query| query.region).expect("the region should be reported");
    assert!(region.acknowledged >= 15, "{region:?}");
    // The five sybils that are not among the 20 closest may be among the recipients.
    let honest_recipients = region.acknowledged as usize - 5;
    network
        .wait_for_demo(|demo| {
            demo.nodes.iter().skip(1).filter(|node| node.record_count > 0).count() >= honest_recipients
        })
        .await;

    network.assert_succeeds("be far:1", "switched").await;
    network.assert_succeeds("kill n0", "stopped").await;
    network.assert_succeeds("providers coffee", "1 peer").await;
}

/// Runs a command with `--region`, and returns its final result.
async fn run_in_region(network: &mut NodeHarness, line: &str) -> String {
    network.submit(line).await;
    let is_done = |query: &Query| query.region.is_some() && query.finished.is_some();
    network.wait_for_state(|state| state.queries.iter().any(is_done)).await;
    let query = network.state.queries.iter().find(|query| is_done(query));
    query.and_then(Query::format_result).expect("the query should have finished").into()
}

/// Starts a network with k = 20, and selects one more node that joins it.
async fn start_joined_node(node_count: usize) -> NodeHarness {
    let config = demo::Config::new(node_count, NETWORK_SEED, default_node_config());
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.run_ok("spawn 1").await;
    network.run_ok(&format!("be n{node_count}")).await;
    // The state is still that of n0 when `be` reports its result.
    let joined = network.demo.borrow().nodes[NodeIndex(node_count)].peer;
    network.wait_for_state(|state| state.session.peer == joined && state.buckets.entry_count() > 0).await;
    network
}

#[tokio::test(flavor = "multi_thread")]
async fn joined_node_keeps_sampling_after_a_restart_with_disjoint_paths() {
    let mut network = start_joined_node(60).await;
    network.run_ok("be n0").await;
    network.run_ok("be n60 --disjoint-paths").await;
    network.wait_for_routing_table().await;
    network.run_ok("closest a").await;

    let query = network.state.queries.iter().find(|query| query.is_from_command()).expect("`closest` has run");
    assert!(query.size_estimate.is_some(), "the size should come from lookups, not from the routing table");
}

#[tokio::test(flavor = "multi_thread")]
async fn region_put_looks_up_random_keys_if_network_size_is_unknown() {
    // The nodes wake up like demo nodes that have joined the network, but have no samples.
    let without_samples = |config: &mut node::Config| {
        let estimator = SizeEstimator::new(config.identity.public().to_peer_id(), config.k);
        let size_estimator = Some(Box::new(estimator));
        config.saved_state = Some(node::SavedState { size_estimator, ..node::SavedState::default() });
    };
    let mut network = StaticNetwork::start(60, |_| NodeCondition::Alive, without_samples).await;
    let node = &mut network.node;

    node.run_ok("closest coffee").await;
    let hint = node.state.format_key_census(&key("coffee")).expect_err("no other key was looked up");
    assert_contains(&hint, "the size of the network is not known yet");

    let result = run_in_region(node, "put --region coffee black").await;
    assert_contains(&result, " in the region");

    let extra_lookups =
        node.state.queries.iter().filter(|query| query.kind == Kind::Closest && !query.is_from_command());
    assert_eq!(extra_lookups.count(), 5 + 3, "five random keys and three in the region should be looked up");
    let estimate = node.state.queries.iter().find_map(|query| query.region.and(query.size_estimate));
    assert!(estimate.is_some_and(|estimate| estimate.lookups > 0), "{estimate:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_nodes_can_publish_but_are_in_no_routing_table() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_succeeds("unreachable 50", "60 of 120 nodes cannot be dialed").await;
    network.assert_succeeds("crawl --tables", "59 peers found, 59 reached").await;

    let node_index = network.demo.borrow().roles().unreachable[0];
    network.assert_fails(&format!("ping {node_index}"), "could not connect").await;

    network.assert_succeeds(&format!("be {node_index}"), "switched").await;
    network.assert_succeeds("put tea green", "Stored on the 4 closest").await;
    network.assert_succeeds("kill closest:2", "stopped").await;
    network.assert_succeeds("get tea", "did not respond, because ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sybil_attack_is_detected_when_most_nodes_are_unreachable() {
    let mut network =
        NodeHarness::start_demo_with_config(demo::Config::new(1_000, NETWORK_SEED, default_node_config())).await;
    network.assert_succeeds("unreachable 70", "700 of 1000").await;
    network.assert_succeeds("sybils coffee 25", "started").await;

    network.assert_succeeds("closest coffee", "possibly a Sybil attack").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_do_not_count_as_true_closest_nodes() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_succeeds("be closest:1:tea", "switched").await;
    network.assert_succeeds("mode client", "client").await;
    let client = network.state.session.peer;

    network.assert_succeeds("be n0", "switched").await;
    network.assert_succeeds("closest tea", "the 4 closest nodes").await;

    let truth = network.state.queries.iter().find_map(|query| query.truth.as_ref()).expect("the truth should be known");
    assert_eq!(truth.closest.len(), 4);
    assert!(!truth.closest.contains(&client), "{client} is in {:?}", truth.closest);
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_disjoint_paths_on_one_node_keeps_its_routing_table() {
    let mut network = start_network(NODE_COUNT).await;
    network.assert_fails("be n0 --disjoint-paths", "switch to another node with `be` first").await;
    let table_size = network.demo.borrow().nodes[NodeIndex(7)].table_size;

    network.assert_succeeds("be n7 --disjoint-paths", "switched to n7, with disjoint paths").await;

    network.wait_for_state(|state| state.session.disjoint_paths && state.buckets.entry_count() == table_size).await;
    network.assert_succeeds("closest tea", "found the 4 closest").await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn joined_node_estimates_network_size_from_other_lookups() {
        let mut network = start_joined_node(200).await;
        for key in ["a", "b", "c", "d", "e"] {
            let result = network.run_ok(&format!("closest {key}")).await;
            assert_not_contains(&result, "Sybil");
        }

        network.assert_succeeds("sybils coffee", "started").await;
        network.assert_succeeds("closest coffee", "possibly a Sybil attack").await;

        let query = network.state.queries.iter().find(|query| query.is_from_command()).expect("`closest` has run");
        let nodes = query.size_estimate.and_then(|estimate| estimate.nodes).expect("there should be an estimate");
        assert!((120..330).contains(&nodes), "{nodes}");
        let census = network.state.format_key_census(&key("coffee")).expect("`coffee` was looked up");
        assert_starts_with(&census[1], &format!("Network size: {nodes} peers, estimated from "));
        assert_ends_with(&census[1], " other lookups");
    }
}
