//! Tests of regular nodes, one of which is much farther away than the others.

use std::time::Duration;

use kadscope_engine::{dht::NodeEvent, event::Event, node::link::Paths};

use crate::{
    common::{NodeHarness, assertions::assert_not_contains, static_network::random_identity},
    node::upkeep::{connect, holds},
};

/// A request takes two of these, which is longer than a near peer may take.
const ROUND_TRIP: Duration = Duration::from_millis(700);

/// Starts a distant peer that dials `node`, and waits until `node` has measured it.
async fn join_distant_peer(node: &mut NodeHarness) -> NodeHarness {
    let (_, _, address) = random_identity();
    let paths = Paths::new(1);
    paths.set_latency(ROUND_TRIP);
    let mut distant = NodeHarness::start_isolated(|config| {
        config.link = Some(paths.register_node(&address));
        config.listen = vec![address];
    })
    .await;
    connect(&mut distant, node).await;

    let id = distant.state.session.peer;
    let is_measurement = |event: &Event| matches!(event, Event::Node(NodeEvent::Rtt { peer, .. }) if *peer == id);
    node.wait_until(|node| node.events.iter().any(is_measurement)).await;
    distant
}

#[tokio::test]
async fn lookups_include_a_distant_minority() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut near_peers = Vec::new();
    for _ in 0..3 {
        let mut near = NodeHarness::start_in_memory(|_| {}).await;
        connect(&mut near, &mut node).await;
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
    connect(&mut publisher, &mut node).await;
    publisher.run_ok("put a hello").await;
    publisher.stop().await;
    let mut distant = join_distant_peer(&mut node).await;

    let events = node.stop().await;
    let is_warning = |event: &&Event| matches!(event, Event::Notice { warning } if warning.code() == "not_handed_over");
    assert_eq!(events.iter().find(is_warning), None);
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
