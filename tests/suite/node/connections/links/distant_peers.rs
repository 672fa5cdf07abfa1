//! Tests of regular nodes, one of which is much farther away than the others.

use std::time::Duration;

use kadscope_engine::{
    dht::NodeEvent,
    event::Event,
    node::{ExitControl, ExitWait, link::Paths},
    state::Peer,
};

use crate::{
    common::{NodeHarness, assertions::assert_not_contains, static_network::random_identity, wait::within_deadline},
    node::storage::upkeep::holds,
};

/// A request takes two of these, which is longer than a near peer may take.
const ROUND_TRIP: Duration = Duration::from_millis(700);

/// Starts a distant peer that dials `node`, and waits until `node` has measured it.
async fn join_distant_peer(node: &mut NodeHarness) -> NodeHarness {
    join_peer(node, ROUND_TRIP).await
}

async fn join_peer(node: &mut NodeHarness, round_trip: Duration) -> NodeHarness {
    let (_, _, address) = random_identity();
    let paths = Paths::new(1);
    paths.set_latency(round_trip);
    let mut distant = NodeHarness::start_isolated(|config| {
        config.link = Some(paths.register_node(&address));
        config.listen = vec![address];
    })
    .await;
    distant.connect(node).await;

    let id = distant.state.session.peer;
    let is_measurement = |event: &Event| matches!(event, Event::Node(NodeEvent::Rtt { peer, .. }) if *peer == id);
    node.wait_until(|node| node.events.iter().any(is_measurement)).await;
    distant
}

fn find_handover_warning(events: &[Event]) -> Option<&Event> {
    events.iter().find(|event| matches!(event, Event::Notice { warning } if warning.code() == "not_handed_over"))
}

#[tokio::test]
async fn lookups_include_a_distant_minority() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut near_peers = Vec::new();
    for _ in 0..3 {
        let mut near = NodeHarness::start_in_memory(|_| {}).await;
        near.connect(&mut node).await;
        near_peers.push(near);
    }
    node.assert_succeeds("closest a", "3 found").await;
    let mut distant = join_distant_peer(&mut node).await;

    assert_not_contains(&node.run_ok("closest a").await, "Did not wait");
    node.assert_succeeds("put a hello", "acknowledged by 4 of 4").await;
    distant.wait_for_state(|state| holds(state, "a", "hello")).await;
}

#[tokio::test]
async fn direct_request_waits_for_the_dial_to_a_distant_peer() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let distant = join_distant_peer(&mut node).await;

    let result = node.run_ok(&format!("ask {} a", distant.state.session.peer)).await;
    assert_not_contains(&result, "the open one was used");
}

#[tokio::test]
async fn exit_hands_a_value_to_a_distant_newcomer() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut publisher = NodeHarness::start_in_memory(|_| {}).await;
    publisher.connect(&mut node).await;
    publisher.run_ok("put a hello").await;
    publisher.stop().await;
    let mut distant = join_distant_peer(&mut node).await;

    let events = node.stop().await;
    assert_eq!(find_handover_warning(&events), None);
    distant.wait_for_state(|state| holds(state, "a", "hello")).await;
}

#[tokio::test]
async fn announcement_reaches_a_distant_peer_before_the_exit() {
    let mut node = NodeHarness::start_in_memory(|config| config.listen = vec![random_identity().2]).await;
    let mut distant = join_distant_peer(&mut node).await;

    node.run_ok("provide film").await;
    node.stop().await;
    distant.wait_for_state(|state| state.records.counts().providers == 1).await;
}

#[tokio::test]
async fn exit_goes_on_while_values_are_being_confirmed() {
    // Each request carries five values and takes two round trips, which adds up to more than the first timeout.
    const VALUE_COUNT: usize = 50;

    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut publisher = NodeHarness::start_in_memory(|_| {}).await;
    publisher.connect(&mut node).await;
    for number in 0..VALUE_COUNT {
        publisher.run_ok(&format!("put key{number} {}", "x".repeat(15_000))).await;
    }
    publisher.stop().await;
    let mut heir = join_peer(&mut node, Duration::from_millis(150)).await;

    assert_eq!(find_handover_warning(&node.stop().await), None);
    heir.wait_for_state(|state| state.records.counts().values == VALUE_COUNT).await;
}

#[tokio::test]
async fn exit_says_what_it_waits_for_and_can_be_cut_short() {
    let control = ExitControl::default();
    let mut node = NodeHarness::start_in_memory(|config| config.exit_control = control.clone()).await;
    let _distant = join_distant_peer(&mut node).await;
    node.run_ok("put a hello").await;

    // The peer would confirm the value after two round trips.
    let hurry = async {
        assert_eq!(within_deadline("the handover", control.waiting()).await, ExitWait::Handover(1));
        control.hurry();
    };
    let (events, ()) = tokio::join!(node.stop(), hurry);
    assert!(find_handover_warning(&events).is_some(), "{events:#?}");
}

#[tokio::test]
async fn goodbye_reaches_a_distant_peer() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let id = node.state.session.peer;
    let mut distant = join_distant_peer(&mut node).await;
    distant.wait_for_state(|state| state.peers.server_count() == 1).await;

    node.stop().await;
    distant.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
    assert!(distant.state.peers.get(&id).is_some_and(Peer::has_left), "{}", distant.last_events());
}

#[tokio::test]
async fn announcements_and_puts_share_the_streams_of_a_connection() {
    const KEY_COUNT: usize = 80;
    let mut node = NodeHarness::start_in_memory(|config| config.listen = vec![random_identity().2]).await;
    let mut distant = join_peer(&mut node, Duration::from_millis(50)).await;
    for number in 0..KEY_COUNT {
        node.submit(&format!("provide film{number}")).await;
        node.submit(&format!("put key{number} x")).await;
    }
    distant.wait_for_state(|state| state.records.len() == 2 * KEY_COUNT).await;
}
