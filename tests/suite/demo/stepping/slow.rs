//! Tests of stepping and of silent peers that wait for kad's real timeouts.

use super::*;
use crate::common::{SESSION_TIMEOUT, wait::Deadline};

/// Steps through a `put` or `provide`, waiting `delay` after each step, and asserts that the reported stores arrived.
///
/// `delay` should be longer than kad's timeout for a single peer.
async fn assert_survives_slow_stepping(
    command: NodeCommand,
    kind: RpcKind,
    fate: fn(usize) -> NodeCondition,
    delay: Duration,
) {
    let mut network = StaticNetwork::start(100, fate, |_| {}).await;
    network.node.run_ok("pause").await;
    let query = start_query(&mut network.node, command).await;

    let deadline = Deadline::after(SESSION_TIMEOUT);
    while !is_finished(&network.node, query) {
        deadline.check(|| network.node.last_events());
        let StepPeers { announced, queried } = step(&mut network.node, query).await;
        assert_eq!(announced, queried);
        assert!(queried.len() <= 20, "{} peers queried at once", queried.len());
        network.node.process_events_for(delay).await;
    }

    // Provider records are not acknowledged, so they may still be in flight.
    let query = network.node.state.queries.get(query).expect("the query has just ended").clone();
    network.wait_for_requests(kind, &query.key, query.acknowledgment_count()).await;
    assert_eq!(query.acknowledgment_count(), network.recipient_count(kind, &query.key), "{:?}", query.verdict);
    assert!(query.acknowledgment_count() > 0, "{:?}", query.verdict);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn put_survives_twelve_seconds_between_steps() {
    let command = NodeCommand::Put { key: key("slow"), value: b"value".to_vec(), in_region: false };
    assert_survives_slow_stepping(command, RpcKind::PutValue, one_tenth_dead, Duration::from_secs(12)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn provide_survives_twelve_seconds_between_steps() {
    let command = NodeCommand::Provide { key: key("slow"), in_region: false };
    assert_survives_slow_stepping(command, RpcKind::AddProvider, one_tenth_dead, Duration::from_secs(12)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn slowly_stepped_stores_survive_many_silent_peers() {
    let put = NodeCommand::Put { key: key("slow"), value: b"value".to_vec(), in_region: false };
    let provide = NodeCommand::Provide { key: key("slow"), in_region: false };
    // The records are sent just as the idle connections close.
    let delay = Duration::from_secs(15);
    tokio::join!(
        assert_survives_slow_stepping(put, RpcKind::PutValue, two_fifths_silent, delay),
        assert_survives_slow_stepping(provide, RpcKind::AddProvider, two_fifths_silent, delay),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn query_of_silent_peers_ends_within_ninety_seconds() {
    let mut network = StaticNetwork::start(30, |_| NodeCondition::Silent, |_| {}).await;
    let output = network.node.run_err("put lost value").await;
    assert!(output.contains("No response "), "{output}");

    let query = network.node.state.queries.iter().next().expect("the query has just ended");
    assert!(query.elapsed(network.node.now()) < Duration::from_secs(90), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
#[expect(clippy::print_stdout, reason = "prints the duration with --nocapture")]
async fn query_with_several_phases_ends_within_ninety_seconds() {
    let mut silent_peers = Vec::new();
    for _ in 0..9 {
        silent_peers.push(ScriptedPeer::start(|_, _| ScriptedResponse::Unfinished(Vec::new())).await);
    }

    let responder = ScriptedPeer::start(|kind, _| ScriptedResponse::Bytes(encode_message(kind, &[]))).await;

    // A bootstrap runs one lookup for the node's own ID, and one for each bucket from that of its farthest neighbor on.
    // An identity that shares four bits with the only one therefore causes at least six lookups.
    let has_close_peer =
        |local_id: &PeerId| Position::from_peer(&responder.peer).common_prefix(&Position::from_peer(local_id)) >= 4;
    let (identity, _, address) = iter::repeat_with(random_identity)
        .find(|(_, local_id, _)| has_close_peer(local_id))
        .expect("the iterator is endless");
    let mut config = node::Config::new(identity);
    config.listen = vec![address];
    config.slow_after = node::SlowAfter::Off;
    let peers = silent_peers.into_iter().chain([responder]);
    config.initial_table = Some(peers.map(|scripted| (scripted.peer, scripted.address)).collect());
    let mut node = NodeHarness::start_node(config).await;

    // Each lookup takes 30 s, because kad queries three peers at a time and waits 10 s for them.
    node.send_command(NodeCommand::Bootstrap).await;
    node.process_events_for(Duration::from_secs(55)).await;
    node.wait_for_event(is_query_finished).await;

    let query = node.state.queries.iter().next().expect("the query has just ended").clone();
    let elapsed = query.elapsed(node.now());
    let lookups = query.lookups.len();
    let output = query.format_result().expect("the query has ended");
    println!("{lookups} lookups in {elapsed:?}: {output}");

    assert!(lookups > 2, "the test needs several phases, but there were {lookups} lookups");
    assert!(elapsed > Duration::from_secs(61), "the test needs several phases, but took only {elapsed:?}");
    assert!(elapsed < Duration::from_secs(90), "{elapsed:?}");
    assert!(query.outcome.timed_out, "{output}");
    assert!(output.contains("80 s in total"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn step_does_not_wait_for_silent_peers() {
    let mut network = StaticNetwork::start(60, two_fifths_silent, |config| config.alpha = 10).await;
    let node = &mut network.node;
    node.run_ok("pause").await;
    let query = start_query(node, NodeCommand::Closest { key: key("slow") }).await;

    let first = step(node, query).await.queried;
    let second = step(node, query).await.queried;

    let lookup = current_lookup(node, query).expect("a query has a lookup");
    let is_pending = |peer: &PeerId| lookup.peer(peer).is_some_and(|peer| is_in_flight(peer.stage));
    assert!(first.iter().any(is_pending), "no silent peer was queried: {first:?}");
    assert!(!first.iter().all(is_pending), "the second step did not wait for any response: {first:?}");
    assert!(!second.is_empty(), "the second step queried no peers");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: cargo test -- --ignored slow::"]
async fn each_step_queries_the_announced_peers_with_many_settings() {
    super::assert_steps_query_announced_peers(&[(20, 3), (4, 10), (20, 1), (20, 10), (4, 1), (4, 3)], 17).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn announcement_survives_the_close_of_an_idle_connection() {
    let (_, _, address) = random_identity();
    let paths = node::link::Paths::new(1);
    let mut peer = NodeHarness::start_isolated(|config| {
        config.policy = node::Policy::DEMO;
        config.initial_table = Some(Vec::new());
        config.link = Some(paths.register_node(&address));
        config.listen = vec![address];
    })
    .await;
    let mut provider = NodeHarness::start_in_memory(|config| {
        config.policy = node::Policy { idle_timeout: SESSION_TIMEOUT, ..node::Policy::DEMO };
        config.initial_table = Some(vec![(peer.state.session.peer, peer.address())]);
    })
    .await;
    provider.run_ok("pause").await;
    let query = start_query(&mut provider, NodeCommand::Provide { key: key("film"), in_region: false }).await;
    step(&mut provider, query).await;
    provider.wait_for_state(|state| state.queries.get(query).is_some_and(|query| query.responses == 1)).await;

    // The news of the close is still on its way when the provider sends its announcement.
    paths.set_latency(Duration::from_secs(2));
    provider.process_events_for(node::Policy::DEMO.idle_timeout + Duration::from_secs(1)).await;
    paths.set_latency(Duration::ZERO);
    provider.submit("resume").await;
    peer.wait_for_state(|state| state.records.counts().providers == 1).await;
}
