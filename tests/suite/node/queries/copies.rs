//! Tests of `copies`, which queries the peers closest to a key one by one. The results are compared with the true
//! holders.

use std::{collections::BTreeSet, time::Duration};

use kadscope_engine::{
    demo,
    dht::{Failure, NodeEvent, PeerId, Position},
    event::{CopyReport, Event, GroundTruth, NodeIndex, PeerCopy, RecordKind},
    state::DemoNetwork,
};

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_starts_with},
    default_node_config, key,
    scripted::{GET_VALUE, RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_record},
};

/// What a `copies` command reported.
struct CopiesResult {
    text: String,
    copies: CopyReport,
    /// The true holders and closest nodes. This is empty outside a demo network.
    truth: GroundTruth,
}

async fn run_copies(network: &mut NodeHarness, line: &str) -> CopiesResult {
    network.events.clear();
    let (_, text) = network.run(line).await;

    let copies = network.events.iter().rev().find_map(|event| match event {
        Event::Copies { copies, .. } => Some((**copies).clone()),
        _ => None,
    });
    let truth = network.events.iter().rev().find_map(|event| match event {
        Event::Truth { truth, .. } => Some(truth.clone()),
        _ => None,
    });
    CopiesResult { text, copies: copies.expect("copies should have been reported"), truth: truth.unwrap_or_default() }
}

/// Waits for the next round of a repeating `copies` command.
async fn next_round(network: &mut NodeHarness) -> CopyReport {
    match network.wait_for_event(|event| matches!(event, Event::Copies { .. })).await {
        Event::Copies { copies, .. } => (*copies).clone(),
        event => unreachable!("{event:?} does not match the predicate"),
    }
}

fn peers_where(copies: &CopyReport, predicate: impl Fn(&PeerCopy) -> bool) -> BTreeSet<PeerId> {
    copies.closest.iter().filter(|copy| predicate(copy)).map(|copy| copy.peer).collect()
}

/// Returns the true holders among the closest nodes.
fn closest_holders(truth: &GroundTruth) -> BTreeSet<PeerId> {
    truth.holders.iter().filter(|holder| truth.closest.contains(holder)).copied().collect()
}

/// Provides a key and waits until every recipient has stored the record, because announcements are not acknowledged.
async fn provide_and_wait(network: &mut NodeHarness, name: &str) {
    network.run_ok(&format!("provide {name}")).await;

    let recipients = network
        .state
        .queries
        .iter()
        .next()
        .expect("the query has just finished")
        .stored_on()
        .collect::<std::collections::BTreeSet<_>>();
    let provider = network.state.session.peer;
    let holders = |demo: &DemoNetwork| {
        demo.provider_holders(&key(name), &provider).map(|node_index| demo.nodes[node_index].peer).collect()
    };
    network.wait_for_demo(|demo| recipients.is_subset(&holders(demo))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_match_true_holders_after_some_holders_stop() {
    // The stopped nodes hold `key99`. Most of them also hold `key45`, and none holds `key0`.
    const KEY_NUMBERS: [u32; 3] = [0, 45, 99];

    let mut network = NodeHarness::demo(200, |_| {}).await;
    for i in KEY_NUMBERS {
        network.run_ok(&format!("put key{i} v{i}")).await;
    }
    network.run_ok("kill holders:10").await;

    let mut unresponsive_count = 0;
    for i in KEY_NUMBERS {
        let CopiesResult { text, copies, truth } = run_copies(&mut network, &format!("copies key{i}")).await;

        // Slow nodes may time out, so only the peers that responded are compared.
        let responders = peers_where(&copies, |copy| copy.failure.is_none());
        let holders = &closest_holders(&truth) & &responders;
        assert_eq!(peers_where(&copies, |copy| copy.has_record), holders, "{text}");
        assert!(!holders.is_empty(), "{text}");

        let value = format!("v{i}").into_bytes();
        assert_eq!(peers_where(&copies, |copy| copy.value.as_ref() == Some(&value)), holders, "{text}");
        assert!(responders.iter().all(|peer| truth.closest.contains(peer)), "{text}");

        let summary = format!("copies key{i}: held by {} of the {} closest", holders.len(), responders.len());
        assert_starts_with(&text, &summary);

        let target = key(&format!("key{i}")).position();
        let distance = |copy: &PeerCopy| Position::from_peer(&copy.peer).distance(&target);
        assert!(copies.closest.iter().is_sorted_by_key(distance), "{copies:?}");

        unresponsive_count += copies.closest.len() - responders.len();
    }
    assert!(unresponsive_count > 0, "some stopped nodes close to a key should still be in routing tables");
}

#[tokio::test(flavor = "multi_thread")]
async fn partitioned_holders_time_out() {
    let mut network = NodeHarness::demo(60, |_| {}).await;
    network.run_ok("put a v").await;
    let before = run_copies(&mut network, "copies a").await;
    assert_eq!(before.copies.holder_count(), 20);

    network.run_ok("partition n30-n59").await;
    let CopiesResult { text, copies, truth } = run_copies(&mut network, "copies a").await;

    let partitioned: BTreeSet<_> = network.demo.borrow().nodes.iter().skip(30).map(|node| node.peer).collect();
    let mut reachable_holders: BTreeSet<_> = truth.holders.iter().copied().collect();
    reachable_holders.retain(|peer| *peer != network.state.session.peer && !partitioned.contains(peer));
    assert_eq!(peers_where(&copies, |copy| copy.has_record), reachable_holders, "{text}");

    let timed_out = peers_where(&copies, |copy| copy.failure == Some(Failure::TimedOut));
    assert_eq!(peers_where(&copies, |copy| copy.failure.is_some()), timed_out, "{text}");
    assert!(!timed_out.is_empty(), "{text}");
    assert!(timed_out.is_subset(&partitioned), "only partitioned peers should time out: {text}");
    assert_contains(&text, "did not respond");
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_mentions_peers_that_joined_after_the_put() {
    let mut network = NodeHarness::demo(20, |_| {}).await;
    network.run_ok("put a v").await;
    network.run_ok("spawn 2").await;
    // The network is so small that a joining node contacts all others, and no bucket is full.
    network.wait_for_table_size(21).await;

    let CopiesResult { text, copies, truth } = run_copies(&mut network, "copies a").await;

    assert!(!truth.late_joiners.is_empty(), "at least one of the two new nodes is among the closest: {text}");
    let newcomers = peers_where(&copies, |copy| truth.late_joiners.contains(&copy.peer));
    let without_copy = peers_where(&copies, |copy| !copy.has_record);
    assert!(newcomers.is_subset(&without_copy), "new nodes should not hold the value: {text}");
    assert_contains(&text, "joined after the record was stored");
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_repeats_until_turned_off() {
    let mut network = NodeHarness::demo(30, |_| {}).await;
    network.run_ok("put a v").await;

    let first_round = run_copies(&mut network, "copies a --every 1s").await;
    assert_contains(&first_round.text, "held by 20 of the 20 closest");
    for _ in 0..2 {
        next_round(&mut network).await;
    }
    let history = network.state.copy_history.get(&key("a"), RecordKind::Value).expect("the rounds should be recorded");
    assert_eq!(history.summaries.len(), 3);

    network.run_ok("copies off").await;
    network.events.clear();
    network.process_events_for(Duration::from_millis(2_500)).await;

    // One round may have been about to start.
    let started =
        network.events.iter().filter(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. }))).count();
    assert!(started < 2, "{started} queries started after `copies off`");
    network.run_err("copies off").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_dials_every_reported_provider() {
    let mut network = NodeHarness::demo(60, |_| {}).await;
    provide_and_wait(&mut network, "a").await;
    network.run_ok("be n5").await;
    provide_and_wait(&mut network, "a").await;
    network.run_ok("be n9").await;
    network.wait_for_routing_table().await;
    let n0 = network.demo.borrow().nodes[NodeIndex::FIRST].peer;
    let n5 = network.demo.borrow().nodes[NodeIndex(5)].peer;
    let providers = BTreeSet::from([n0, n5]);

    let CopiesResult { text, copies, truth } = run_copies(&mut network, "copies --providers a").await;

    let mut holders = closest_holders(&truth);
    holders.remove(&network.state.session.peer);
    assert_eq!(peers_where(&copies, |copy| copy.has_record), holders, "{text}");
    assert!(peers_where(&copies, |copy| !copy.providers.is_empty()).len() >= 15, "{text}");
    for copy in &copies.closest {
        assert!(copy.providers.iter().all(|peer| providers.contains(peer)), "{copy:?}");
    }
    assert_eq!(copies.providers.iter().map(|(peer, _)| *peer).collect::<BTreeSet<_>>(), providers);
    assert!(copies.providers.iter().all(|(_, failure)| failure.is_none()), "{text}");

    network.run_ok("kill n5").await;
    let CopiesResult { text, copies, .. } = run_copies(&mut network, "copies --providers a").await;
    let unreachable: Vec<_> = copies.providers.iter().filter(|(_, failure)| failure.is_some()).collect();
    assert_eq!(unreachable, [&(n5, Some(Failure::NoListener))], "{text}");
    assert_contains(&text, "know 2 providers; 1 of 2 reachable");
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_reports_different_values_and_missing_responses() {
    let respond_with_value = |value: &'static [u8]| {
        move |message_type, _| match message_type {
            GET_VALUE => ScriptedResponse::Bytes(encode_message(
                GET_VALUE,
                &[encode_field(RECORD_FIELD, encode_record(b"a", value))],
            )),
            _ => ScriptedResponse::Bytes(encode_message(message_type, &[])),
        }
    };
    let respond_with_garbage = |message_type, _| match message_type {
        GET_VALUE => ScriptedResponse::Bytes(vec![3, 0xff, 0xff, 0xff]),
        _ => ScriptedResponse::Bytes(encode_message(message_type, &[])),
    };
    let respond_without_value = |message_type, _| ScriptedResponse::Bytes(encode_message(message_type, &[]));
    let respond_with_other_key = |message_type, _| {
        ScriptedResponse::Bytes(encode_message(
            message_type,
            &[encode_field(RECORD_FIELD, encode_record(b"b", b"hello"))],
        ))
    };
    let peers = [
        ScriptedPeer::start(respond_with_value(b"hello")).await,
        ScriptedPeer::start(respond_with_value(b"hello")).await,
        ScriptedPeer::start(respond_with_value(b"goodbye")).await,
        ScriptedPeer::start(respond_with_garbage).await,
        ScriptedPeer::start(respond_without_value).await,
        ScriptedPeer::start(respond_with_other_key).await,
    ];
    let mut node = NodeHarness::start_with_peers(&peers).await;

    let CopiesResult { text, copies, .. } = run_copies(&mut node, "copies a").await;

    let [_, _, minority, garbage, without_value, other_key] = peers.each_ref().map(|peer| {
        copies.closest.iter().find(|copy| copy.peer == peer.peer).expect("every peer should have been queried")
    });
    assert_eq!(copies.best_value(&key("a"), None), Some(&b"hello"[..]));
    assert_eq!(minority.value.as_deref(), Some(&b"goodbye"[..]));
    assert!(garbage.failure.is_some(), "{garbage:?}");
    assert!(!garbage.has_record, "{garbage:?}");
    for copy in [without_value, other_key] {
        assert!(!copy.has_record, "{copy:?}");
        assert_eq!(copy.failure, None, "{text}");
    }

    assert_contains(&text, "held by 3 of the 5 closest that responded");
    assert_contains(&text, "disagrees with the majority");
    assert_contains(&text, "have no copy");
    assert_contains(&text, "did not respond");
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_fails_without_holders_or_peers() {
    let mut network = NodeHarness::demo(30, |_| {}).await;
    network.assert_fails("copies nothing", "held by none of the 20 closest").await;

    let mut isolated_node = NodeHarness::start().await;
    isolated_node.assert_fails("copies a", "No peers to query").await;
}

/// The test shares one thread with the nodes, so that they cannot finish the round while the test is stalled.
#[tokio::test]
async fn repeated_copies_pauses_while_another_node_is_selected() {
    let config =
        demo::Config { latency: Duration::from_millis(100), ..demo::Config::new(40, 7, default_node_config()) };
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.run_ok("put a v").await;
    network.submit("copies a --every 1s").await;
    network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;

    // Switching nodes abandons the current round.
    network.submit("be n9").await;
    let abandoned = next_round(&mut network).await;
    assert!(abandoned.closest.iter().all(|copy| copy.failure == Some(Failure::GivenUp)), "{abandoned:?}");

    network.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
    network.events.clear();
    network.process_events_for(Duration::from_millis(2_500)).await;
    let rounds = network.events.iter().filter(|event| matches!(event, Event::Copies { .. })).count();
    assert_eq!(rounds, 0, "no round should run while another node is selected");

    network.submit("be n0").await;
    let resumed = next_round(&mut network).await;
    assert_eq!(resumed.holder_count(), 20, "rounds should resume when the node is selected again");
}
