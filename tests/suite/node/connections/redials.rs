//! Tests which peers a node dials again, and which it leaves alone.

use std::time::Duration;

use kadscope_engine::{
    dht::{Direction, Multiaddr, NodeEvent, PeerId, Position},
    event::Event,
    node::Policy,
};

use crate::common::{
    NodeHarness, default_node_config, identity::new_identity, reserve_port, static_network::random_identity,
};

/// The largest routing table whose peers are all redialed.
const SMALL_TABLE: usize = 64;

/// Starts a server that closes its connections soon, and never dials by itself.
async fn start_impatient_server() -> NodeHarness {
    NodeHarness::start_in_memory(|config| {
        config.policy = Policy { idle_timeout: Duration::from_secs(2), refills_table: false, ..Policy::DEMO };
    })
    .await
}

/// Starts a node that has `count` peers in its table, and a free slot or two in every bucket.
async fn start_with_table(count: usize) -> NodeHarness {
    let mut config = default_node_config();
    let own_position = Position::from_peer(&config.identity.public().to_peer_id());
    let mut bucket_sizes = [0; 256];
    let mut table = Vec::new();
    while table.len() < count {
        let (_, peer, address) = random_identity();
        let size = &mut bucket_sizes[usize::from(own_position.common_prefix(&Position::from_peer(&peer)))];
        if *size < config.k - 2 {
            *size += 1;
            table.push((peer, address));
        }
    }
    config.listen = vec!["/memory/0".parse().expect("a multiaddr")];
    config.initial_table = Some(table);
    NodeHarness::start_node(config).await
}

fn is_dial_to(event: &Event, target: PeerId) -> bool {
    matches!(event, Event::Node(NodeEvent::Connected { peer, direction: Direction::Out, .. }) if *peer == target)
}

async fn wait_for_close(node: &mut NodeHarness, target: PeerId) {
    node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { peer, .. }) if *peer == target))
        .await;
}

/// Returns whether a node with `table_size` peers redials one of them that has closed an idle connection.
async fn redials_stranger(table_size: usize) -> bool {
    let mut node = start_with_table(table_size - 1).await;
    let mut stranger = start_impatient_server().await;
    let stranger_id = stranger.state.session.peer;
    stranger.dial(&node).await;
    wait_for_close(&mut node, stranger_id).await;
    assert_eq!(node.state.buckets.entry_count(), table_size);

    // A named peer is always redialed. It closes seconds after the stranger, so it is dialed later.
    let named = start_impatient_server().await;
    let named_id = named.state.session.peer;
    node.dial(&named).await;
    wait_for_close(&mut node, named_id).await;
    node.wait_for_event(|event| is_dial_to(event, named_id)).await;

    node.events.iter().any(|event| is_dial_to(event, stranger_id))
}

#[tokio::test]
async fn peer_that_closes_its_connection_is_redialed_in_a_small_table() {
    assert!(Box::pin(redials_stranger(SMALL_TABLE)).await);
}

#[tokio::test]
async fn peer_that_closes_its_connection_is_left_alone_in_a_large_table() {
    assert!(!Box::pin(redials_stranger(SMALL_TABLE + 1)).await);
}

#[tokio::test]
async fn peer_that_is_evicted_from_a_small_table_is_redialed() {
    let (_reservation, port) = reserve_port();
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("a multiaddr");
    let identity = new_identity();
    let absent = identity.public().to_peer_id();
    let mut node =
        NodeHarness::start_isolated(|config| config.initial_table = Some(vec![(absent, address.clone())])).await;
    node.wait_for_table_size(1).await;

    // Without a peer that responds, the node would think that it is offline.
    let witness = NodeHarness::start_isolated(|config| "/other/kad/1.0.0".clone_into(&mut config.protocol)).await;
    node.dial(&witness).await;
    node.run_err("closest a").await;
    node.wait_for_state(|state| state.buckets.entry_count() == 0).await;

    let _returned = NodeHarness::start_isolated(|config| {
        config.identity = identity;
        config.listen = vec![address];
    })
    .await;
    node.wait_for_table_size(1).await;
}

#[tokio::test]
async fn lone_node_keeps_dialing_a_named_neighbor() {
    let (_reservation, port) = reserve_port();
    let absent = new_identity().public().to_peer_id();
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}/p2p/{absent}").parse().expect("a multiaddr");
    let mut node = NodeHarness::start_isolated(|config| config.peers = vec![address]).await;

    tokio::time::pause();
    let mut last_failure = tokio::time::Instant::now();
    for _ in 0..100 {
        node.events.clear();
        node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::DialFailed { .. }))).await;
        assert!(last_failure.elapsed() <= Duration::from_secs(10), "{:?}", last_failure.elapsed());
        last_failure = tokio::time::Instant::now();
    }
}
