//! Tests of a peer that has connected again, while its earlier connection still seems open.

use kadscope_engine::{dht::NodeEvent, event::Event, node::link::Paths};
use libp2p::identity::Keypair;

use crate::{
    common::{NodeHarness, static_network::random_identity},
    node::storage::upkeep::holds,
};

/// Starts a node at a new address.
async fn start_peer(identity: &Keypair, paths: &Paths) -> NodeHarness {
    let (_, _, address) = random_identity();
    NodeHarness::start_isolated(|config| {
        config.identity = identity.clone();
        config.link = Some(paths.register_node(&address));
        config.listen = vec![address];
    })
    .await
}

#[tokio::test]
async fn updates_reach_a_peer_beside_its_dead_connection() {
    let (identity, ..) = random_identity();
    let paths = Paths::new(1);
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut peer = start_peer(&identity, &paths).await;
    peer.connect(&mut node).await;
    paths.mute(&peer.state.listen_addresses[0]);
    peer.crash();
    let mut peer = start_peer(&identity, &paths).await;
    peer.connect(&mut node).await;

    for value in ["red", "green", "blue", "black"] {
        node.assert_succeeds(&format!("put color {value}"), "acknowledged by 1 of 1 peer").await;
        peer.wait_for_state(|state| holds(state, "color", value)).await;
    }
    let is_trouble =
        |event: &&Event| matches!(event, Event::StoreChecked { .. } | Event::Node(NodeEvent::Disconnected { .. }));
    assert_eq!(node.events.iter().find(is_trouble), None);
}

#[tokio::test]
async fn holder_that_restarts_unnoticed_gets_the_provider_record_back() {
    let (identity, ..) = random_identity();
    let paths = Paths::new(1);
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let mut first = NodeHarness::start_in_memory(|_| {}).await;
    first.connect(&mut node).await;
    node.run_ok("provide film").await;

    for _ in 0..2 {
        let mut holder = start_peer(&identity, &paths).await;
        holder.connect(&mut node).await;
        holder.wait_for_state(|state| state.records.counts().providers == 1).await;
        paths.mute(&holder.state.listen_addresses[0]);
        holder.crash();
    }
}
