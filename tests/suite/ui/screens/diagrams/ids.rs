//! Networks with short IDs.

use kadscope_engine::{
    dht::{IdSpace, Position},
    event::NodeIndex,
    testing::query_started,
};

use super::*;

/// Node 1 has looked up the key 8 among seven nodes.
fn after_lookup(has_decimal_ids: bool) -> World {
    let ids = IdSpace::new(4).expect("a supported width");
    let node = |number: usize| {
        (0..320).map(id).find(|peer| ids.id_of(&Position::from_peer(peer)) == number).expect("a peer has this ID")
    };

    let mut world = World::new(SessionInfo { k: 2, alpha: 2, nodes: 7, ..SessionInfo::new(node(1)) });
    world.state.id_bits = ids.bits();
    world.demo = DemoNetwork::new(7);
    world.demo.ids = Some(ids);
    world.demo.has_decimal_ids = has_decimal_ids;
    world.demo.started_count = 7;
    for (index, number) in [1, 4, 7, 10, 11, 13, 14].into_iter().enumerate() {
        world.demo.push(node(number));
        world.demo.set_state(NodeIndex(index), LifecycleState::Running);
    }
    let known = [4, 7, 10, 13].map(node);
    world.fill_routing_table(1.0, known.map(|peer| Entry { peer, connected: false }));

    let started = query_started(QueryId(1), Kind::Closest, ids.key(8), known.into());
    world.apply(80.0, started);
    for (seconds, number, referred) in [(80.0, 10, 11), (80.1, 13, 14), (80.2, 11, 10)] {
        world.send(seconds, 1, RpcKind::FindNode, node(number), ASKED);
        world.send(seconds + 0.1, 1, RpcKind::FindNode, node(number), answered(vec![node(referred)]));
    }
    let outcome = Outcome { closest: vec![node(10), node(11)], ..Outcome::default() };
    world.apply(80.3, NodeEvent::QueryFinished { query: QueryId(1), asked: 3, answered: 3, failed: 0, outcome });
    world
}

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("ids-binary", after_lookup(false)),
        ("ids-decimal", after_lookup(true)),
        ("ids-network", after_lookup(true).with_pane(Pane::Nodes)),
    ]
}

#[test]
fn filter_finds_a_node_by_its_decimal_name() {
    let world = after_lookup(true).with_pane(Pane::Buckets).with_filter("n13");
    let buckets = world.draw(120, 36, &Theme::color()).pane_text(Pane::Buckets);
    assert_shows(&buckets, "#0: 8–15");
    assert_hides(&buckets, "#1: 4–7");
}
