//! Tests which queries end without a slow peer, and which wait for it.

use std::time::Duration;

use kadscope_engine::{
    dht::{Key, Multiaddr, NodeEvent, PeerId, Position, hex, short_id},
    event::Event,
    node::{self, Policy, RecordRules, SlowAfter, link::Paths},
    state::queries::lookup::LookupEnd,
};

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    static_network::random_identity,
};

use crate::node::queries::ipns::{IPNS_NAME, SEQUENCE_7, SEQUENCE_8};

const SLOW_AFTER: Duration = Duration::from_millis(50);
/// The latency of a peer that responds in time for kad, but only after it has become slow.
const SLOW: Duration = Duration::from_millis(200);
/// The latency of a peer that does not respond while a test runs.
const SILENT: Duration = Duration::from_secs(600);

/// Starts a node that knows `peers` and never bootstraps, so that it learns of others only through its own lookups.
async fn start_node(peers: &[&NodeHarness], configure: impl FnOnce(&mut node::Config)) -> NodeHarness {
    let table: Vec<(PeerId, Multiaddr)> = peers.iter().map(|peer| (peer.state.session.peer, peer.address())).collect();
    NodeHarness::start_isolated(|config| {
        let (_, _, address) = random_identity();
        config.listen = vec![address];
        config.initial_table = Some(table);
        config.policy = Policy::DEMO;
        config.record_rules = RecordRules::Any;
        config.slow_after = SlowAfter::Fixed(SLOW_AFTER);
        configure(config);
    })
    .await
}

/// Starts a peer that delays whatever it sends by `latency`. The records that `commands` publish reach no other node.
async fn start_peer(latency: Duration, commands: &[&str]) -> NodeHarness {
    let mut peer = start_node(&[], |config| add_latency(config, latency)).await;
    for command in commands {
        peer.assert_fails(command, "here only").await;
    }
    peer
}

fn add_latency(config: &mut node::Config, latency: Duration) {
    let paths = Paths::new(1);
    paths.set_latency(latency);
    config.link = Some(paths.register_node(&config.listen[0]));
}

fn add_command(peer: &NodeHarness) -> String {
    format!("add {} {}", peer.state.session.peer, peer.state.listen_addresses[0])
}

/// Runs a command that must succeed, and asserts that it waited for `slow_peer`, although that peer was slow.
async fn assert_waits(node: &mut NodeHarness, slow_peer: &NodeHarness, line: &str, expected: &str) {
    node.events.clear();
    let result = node.run_ok(line).await;

    assert_contains(&result, expected);
    assert_not_contains(&result, "Did not wait");
    assert_was_slow(node, slow_peer, line);
}

fn assert_was_slow(node: &NodeHarness, slow_peer: &NodeHarness, line: &str) {
    let slow_id = slow_peer.state.session.peer;
    let was_slow = node.events.iter().any(|event| matches!(event, Event::RequestSlow { peer, .. } if *peer == slow_id));
    assert!(was_slow, "no request of `{line}` was slow");
}

#[tokio::test]
async fn good_result_leaves_a_silent_peer_behind() {
    let holder = start_peer(Duration::ZERO, &["put a hello", "provide a"]).await;
    let silent = start_peer(SILENT, &[]).await;
    let mut node = start_node(&[&holder, &silent], |_| {}).await;
    let left_behind = "Did not wait for 1 of the 2 closest peers";

    node.assert_succeeds("get a", &format!("hello (found at 1 peer…{left_behind}")).await;
    node.assert_succeeds("providers a", left_behind).await;
    node.assert_succeeds("closest a", &format!("{left_behind}: {}", short_id(&silent.state.session.peer))).await;

    for query in node.state.queries.iter() {
        assert_eq!(query.violations, []);
        assert_eq!(query.failures, 0);
        assert_eq!(query.lookups[0].end_reason, Some(LookupEnd::NoPeersLeft));
    }
    assert_eq!(node.routing_table().len(), 2);
}

#[tokio::test]
async fn automatic_threshold_is_learned_from_earlier_requests() {
    let holder = start_peer(Duration::ZERO, &["put a hello"]).await;
    let paths = Paths::new(1);
    let sleeper = start_node(&[], |config| config.link = Some(paths.register_node(&config.listen[0]))).await;
    let mut node = start_node(&[&holder, &sleeper], |config| config.slow_after = SlowAfter::Auto).await;
    for _ in 0..4 {
        node.run_ok("closest a").await;
    }

    paths.set_latency(SILENT);

    node.assert_succeeds("get a", "Did not wait for 1 of the").await;
}

#[tokio::test]
async fn record_is_found_at_or_through_a_slow_peer() {
    let hidden = start_peer(Duration::ZERO, &["put hidden hello"]).await;
    let mut slow = start_peer(SLOW, &["put a hello", "provide a"]).await;
    slow.run_ok(&add_command(&hidden)).await;
    let prompt = start_peer(Duration::ZERO, &[]).await;

    for (alpha, line, expected) in
        [(3, "get a", "hello"), (1, "get a", "hello"), (3, "providers a", "1 peer"), (3, "get hidden", "hello")]
    {
        let mut node = start_node(&[&prompt, &slow], |config| config.alpha = alpha).await;
        node.assert_succeeds(line, expected).await;
        assert_was_slow(&node, &slow, line);
    }
}

#[tokio::test]
async fn get_returns_the_newer_ipns_record_of_a_slow_peer() {
    let put = |record| format!("put {IPNS_NAME} {}", hex(record));
    let prompt = start_peer(Duration::ZERO, &[&put(SEQUENCE_7)]).await;
    let slow = start_peer(SLOW, &[&put(SEQUENCE_8)]).await;
    let mut node = start_node(&[&prompt, &slow], |_| {}).await;

    assert_waits(&mut node, &slow, &format!("get {IPNS_NAME}"), "sequence 8").await;
}

#[tokio::test]
async fn get_waits_despite_an_own_copy_a_dispute_or_a_missed_quorum() {
    let prompt = start_peer(Duration::ZERO, &["put disputed new", "put rare hello"]).await;
    let slow = start_peer(SLOW, &["put own hello", "put disputed new", "put rare hello"]).await;
    let mut node = start_peer(Duration::ZERO, &["put own hello", "put disputed old"]).await;
    node.run_ok(&add_command(&prompt)).await;
    node.run_ok(&add_command(&slow)).await;

    assert_waits(&mut node, &slow, "get own", "found here and at 1 peer").await;
    assert_waits(&mut node, &slow, "get disputed", "new (found at 2 peers").await;
    node.run_ok("quorum 2").await;
    assert_waits(&mut node, &slow, "get rare", "found at 2 peers").await;
}

#[tokio::test]
async fn other_queries_wait_for_a_slow_peer() {
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let slow = start_peer(SLOW, &[]).await;
    let mut node = start_node(&[&prompt, &slow], |_| {}).await;

    assert_waits(&mut node, &slow, "put a hello", "acknowledged by 2 of 2").await;
    assert_waits(&mut node, &slow, "provide a", "told 2 peers").await;
    assert_waits(&mut node, &slow, "copies a", "held by 2").await;
    assert_waits(&mut node, &slow, &format!("closest {}", slow.state.session.peer), "Target peer found").await;
}

/// Starts a regular node, whose `put` and `provide` may skip slow peers.
async fn start_publisher(peers: &[&NodeHarness]) -> NodeHarness {
    start_node(peers, |config| config.policy.runs_upkeep = true).await
}

#[tokio::test]
async fn put_and_provide_name_the_silent_peer_that_they_skip() {
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let silent = start_peer(SILENT, &[]).await;
    let mut node = start_publisher(&[&prompt, &silent]).await;
    let skipped = format!("Did not wait for 1 of the 2 closest peers: {}", short_id(&silent.state.session.peer));

    node.assert_succeeds("put a hello", &format!("acknowledged by 1 of 1 peer…{skipped}")).await;
    node.assert_succeeds("provide a", &skipped).await;
    assert!(node.state.queries.iter().all(|query| query.violations.is_empty()));
}

#[tokio::test]
async fn skipped_peer_gets_the_records_once_it_responds() {
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let mut slow = start_peer(SLOW * 3, &[]).await;
    let mut node = start_publisher(&[&prompt, &slow]).await;
    node.run_ok("put a hello").await;
    node.run_ok("provide a").await;

    slow.wait_for_state(|state| state.records.len() == 2).await;
}

#[tokio::test]
async fn put_waits_if_the_prompt_peers_refuse_or_miss_the_quorum() {
    let full = start_node(&[], |config| config.max_records = 0).await;
    let slow = start_peer(SLOW, &[]).await;
    let mut node = start_publisher(&[&full, &slow]).await;
    assert_waits(&mut node, &slow, "put a hello", "acknowledged by 1 of 2").await;

    let prompt = start_peer(Duration::ZERO, &[]).await;
    let slow = start_peer(SLOW, &[]).await;
    let mut node = start_publisher(&[&prompt, &slow]).await;
    assert_waits(&mut node, &slow, &format!("put {IPNS_NAME} {}", hex(SEQUENCE_7)), "acknowledged by 2 of 2").await;
    assert_waits(&mut node, &slow, "put --region b hello", "acknowledged by 2 of 2").await;
    node.run_ok("quorum 2").await;
    assert_waits(&mut node, &slow, "put c hello", "acknowledged by 2 of 2").await;
}

#[tokio::test]
async fn lookup_with_disjoint_paths_waits_for_a_slow_peer() {
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let slow = start_peer(SLOW, &[]).await;

    let mut node = start_node(&[&prompt, &slow], |config| config.disjoint_paths = true).await;
    assert_waits(&mut node, &slow, "closest a", "2 found").await;
}

#[tokio::test]
async fn lookup_that_was_paused_waits_for_a_slow_peer() {
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let slow = start_peer(SLOW, &[]).await;

    let mut node = start_node(&[&prompt, &slow], |_| {}).await;
    for line in ["pause", "closest a"] {
        node.submit(line).await;
    }
    node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. }))).await;
    node.submit("resume").await;
    node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
    let query = node.state.queries.iter().next().expect("the query should be known");
    assert_eq!(query.outcome.closest.len(), 2);
}

/// Starts a node with a single slot, and returns it with a key to which the first of `peers` is the closest.
async fn start_blocked(peers: &[&NodeHarness], extends_kad: bool) -> (NodeHarness, String) {
    let is_blocked = |key: &String| {
        let target = Key::new(key.as_str()).position();
        let distance = |peer: &NodeHarness| Position::from_peer(&peer.state.session.peer).distance(&target);
        peers.iter().all(|peer| distance(peers[0]) <= distance(peer))
    };
    let key = (0..1_000).map(|number| format!("key{number}")).find(is_blocked).expect("such a key");
    let configure = |config: &mut node::Config| {
        config.alpha = 1;
        config.policy.runs_upkeep = true;
        config.policy.extends_kad = extends_kad;
    };
    (start_node(peers, configure).await, key)
}

fn has_widened(node: &NodeHarness) -> bool {
    node.events.iter().any(|event| matches!(event, Event::LookupWidened { .. }))
}

#[tokio::test]
async fn silent_peer_does_not_block_the_only_slot() {
    let silent = start_peer(SILENT, &[]).await;
    let prompt = start_peer(Duration::ZERO, &[]).await;
    let (mut node, key) = start_blocked(&[&silent, &prompt], true).await;

    node.assert_succeeds(&format!("put {key} hello"), "acknowledged by 1 of 1 peer…Did not wait").await;
    node.assert_succeeds(&format!("provide {key}"), "told 1 peer").await;
    node.assert_succeeds(&format!("get {key}"), "Did not wait").await;
    node.assert_succeeds(&format!("closest {key}"), "1 found").await;
    assert!(has_widened(&node));
    assert!(node.state.queries.iter().all(|query| query.violations.is_empty() && query.failures == 0));
}

#[tokio::test]
async fn widened_lookup_follows_a_late_referral() {
    for extends_kad in [true, false] {
        let mut hidden = start_peer(Duration::ZERO, &[]).await;
        let mut slow = start_peer(SLOW, &[]).await;
        let prompt = start_peer(Duration::ZERO, &[]).await;
        let (mut node, key) = start_blocked(&[&slow, &prompt], extends_kad).await;
        hidden.assert_fails(&format!("put {key} hello"), "here only").await;
        slow.run_ok(&add_command(&hidden)).await;

        node.assert_succeeds(&format!("get {key}"), "hello").await;
        assert_eq!(has_widened(&node), extends_kad);
    }
}

#[tokio::test]
async fn widened_lookup_can_be_paused() {
    let slow = start_peer(SLOW, &[]).await;
    let other = start_peer(SLOW, &[]).await;
    let (mut node, key) = start_blocked(&[&slow, &other], true).await;

    node.submit(&format!("closest {key}")).await;
    node.wait_for_event(|event| matches!(event, Event::LookupWidened { .. })).await;
    for line in ["pause", "step 5"] {
        node.submit(line).await;
    }
    let is_end =
        |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { asked: 2, answered: 2, failed: 0, .. }));
    node.wait_for_event(is_end).await;
}
