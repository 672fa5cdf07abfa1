//! Tests that need a whole node.

use libp2p::identity::Keypair;

use super::*;
use crate::dht::Position;

/// Returns a node that knows no peers but those of its two farthest buckets, which are full.
async fn node_with_full_buckets(policy: Policy) -> Node {
    let mut config = Config::new(Keypair::generate_ed25519());
    config.policy = policy;
    config.k = 4;
    config.listen = vec!["/memory/0".parse().expect("an address")];
    let mut node = Node::new(config, None).expect("a node");
    node.listeners.listen(&mut node.ctx).expect("failed to listen");
    node.load_initial_table(Vec::new()).await; // waits for the listener

    for port in 1..=u64::MAX {
        if table::len(&mut node.ctx) == 8 {
            break;
        }
        let peer = Keypair::generate_ed25519().public().to_peer_id();
        if Position::from_peer(&node.ctx.local_peer_id).common_prefix(&Position::from_peer(&peer)) < 2 {
            node.ctx.kad().add_address(&peer, format!("/memory/{port}").parse().expect("an address"));
        }
    }
    node
}

#[tokio::test]
async fn new_observer_gets_peers_and_quorum_before_the_counters_and_settings_after() {
    let mut node = node_with_full_buckets(Policy::REGULAR).await;
    node.ctx.config.name = Some("alice".to_owned());
    node.queries.quorum = Quorum::All;

    let (event_tx, events) = std::sync::mpsc::channel();
    node.attach_observer(Box::new(move |event: Event| event_tx.send(event).expect("the receiver is alive")));
    let expected =
        ["session", "quorum_changed", "listening", "peer_discovered", "routing_table", "requests", "named", "resumed"];
    assert_eq!(crate::event::event_names(events.try_iter()), expected);
}
