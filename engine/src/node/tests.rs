//! Tests that need a whole node.

use libp2p::{identity::Keypair, kad};

use super::{routing::bootstrap::skip_full_bucket_refreshes, *};
use crate::dht::Position;

#[derive(Clone, Copy)]
enum Trigger {
    Automatic,
    Command,
}

/// Returns a demo node that knows no peers but those of its two farthest buckets, which are full.
async fn node_with_full_buckets() -> Node {
    let mut config = Config::new(Keypair::generate_ed25519());
    config.policy = Policy::DEMO;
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

/// Returns whether a bootstrap refreshes the farthest bucket after looking up the node's own ID.
fn refreshes_farthest_bucket(node: &mut Node, trigger: Trigger) -> bool {
    let bootstrap = |kad: &mut kad::Behaviour<_>| kad.bootstrap();
    let behaviour = node.ctx.kademlia_mut();
    let started = match trigger {
        Trigger::Automatic => bootstrap(behaviour.kad_mut()),
        Trigger::Command => behaviour.start_query(bootstrap),
    };
    let id = started.expect("peers are known");

    skip_full_bucket_refreshes(&mut node.ctx);
    assert_eq!(node.ctx.kad().iter_queries().count(), 1, "the lookup of this node's own ID always runs");
    node.ctx.kademlia_mut().finish_lookup(id);
    node.drain_swarm_events();
    node.ctx.kad().query(&id).is_some()
}

#[tokio::test]
async fn automatic_bootstrap_skips_full_buckets() {
    let mut node = node_with_full_buckets().await;
    assert!(!refreshes_farthest_bucket(&mut node, Trigger::Automatic));

    let mut observed = node_with_full_buckets().await;
    observed.attach_observer(Box::new(|_| {}));
    assert!(!refreshes_farthest_bucket(&mut observed, Trigger::Automatic));

    let mut commanded = node_with_full_buckets().await;
    assert!(refreshes_farthest_bucket(&mut commanded, Trigger::Command));

    let mut with_free_slots = node_with_full_buckets().await;
    with_free_slots.ctx.config.k += 1;
    assert!(refreshes_farthest_bucket(&mut with_free_slots, Trigger::Automatic));

    let mut regular = node_with_full_buckets().await;
    regular.ctx.config.policy = Policy::REGULAR;
    assert!(refreshes_farthest_bucket(&mut regular, Trigger::Automatic));
}
