//! The negative claims that must be true right after a command: that it has failed, or a node has no copy or is gone.

use kadscope_engine::{
    command::{Command, NodeCommand},
    event::verdict::OutcomeCode,
    state::{Query, parse_command},
};

use super::{
    super::screens::*,
    checks::{draw, marked_leaves, marked_rows, table, typed_queries, with_query},
    network::{Network, Outcome, SHORT_TTL, Truth},
};

fn holds(truth: &Truth, peer: &PeerId, kind: RecordKind, key: &Key) -> bool {
    let mut records = truth.get(peer).into_iter().flat_map(|state| state.records.iter());
    records.any(|(_, record)| {
        record.identity.key == *key && record.identity.provider().is_none() == (kind == RecordKind::Value)
    })
}

pub(super) async fn check_command(network: &mut Network, outcome: &Outcome, before: &Truth) {
    let Outcome { member, line, code } = outcome;
    let world = Box::new(network.members[member].live());
    let after = network.truth().await;
    // Upkeep and expiry go on, so only what was so both before and after the command counts.
    let has_held = |peer: &PeerId, kind, key: &Key| holds(before, peer, kind, key) && holds(&after, peer, kind, key);
    let own = world.state.session.peer;
    let neighbors: Vec<PeerId> =
        before.get(&own).into_iter().flat_map(table).filter(|peer| after.contains_key(peer)).collect();

    let may_fail = match line.split(' ').next().expect("a command has a name") {
        "put" | "provide" | "get" | "providers" | "copies" => {
            let query = typed_queries(&world).max_by_key(|query| query.id).expect("the command has a query");
            let kind = RecordKind::for_query(query.kind);
            let is_holder = |peer: &PeerId| has_held(peer, kind, &query.key);
            assert_absences(&world, query, &after, is_holder);
            // A demo's lookup starts with only the k = 2 closest peers, and ends without the others.
            let is_asked = |peer: &&PeerId| {
                !world.demo.exists()
                    || query.lookup().is_some_and(|lookup| lookup.closest_responders().any(|close| close.id == **peer))
            };
            // A peer leaves out the provider that is asking.
            let can_return = |peer: &PeerId| {
                let mut providers =
                    after[peer].records.with_key(&query.key).filter_map(|record| record.identity.provider());
                is_holder(peer) && (query.kind != Kind::Providers || providers.any(|provider| provider != own))
            };
            !neighbors.iter().filter(is_asked).any(|peer| query.kind.stores() || can_return(peer))
        }
        "restart" => world.demo.nodes.iter().all(|node| before.contains_key(&node.peer)),
        _ => match parse_command(line, &world.state, &world.demo).expect("a valid command") {
            Command::Node(NodeCommand::Remove { key }) => !has_held(&own, RecordKind::Value, &key),
            Command::Node(NodeCommand::Unprovide { key }) => {
                before[&own].records.with_key(&key).all(|record| record.identity.provider() != Some(own))
                    || world.state.session.record_ttl == SHORT_TTL
            }
            Command::Node(NodeCommand::Forget { peer }) => !neighbors.contains(&peer),
            _ => false,
        },
    };
    assert!(*code == OutcomeCode::Ok || may_fail, "`{line}` failed with {code:?}:\n{}", draw(&world).text());
}

fn assert_absences(world: &World, query: &Query, running: &Truth, is_holder: impl Fn(&PeerId) -> bool) {
    let f6 = draw(&with_query(world, query).with_pane(Pane::Nodes));
    let mut screens = f6.text();
    // Before any copy is expected, the same glyph only marks the closest nodes.
    let mut empty = if screens.contains("no copy") { marked_leaves(world, &f6, "□") } else { BTreeSet::new() };
    let mut gone = marked_leaves(world, &f6, "×");

    let is_value = RecordKind::for_query(query.kind) == RecordKind::Value;
    for (id, record) in world.state.records.iter().filter(|(_, record)| record.identity.key == query.key) {
        if record.identity.provider().is_none() != is_value {
            continue;
        }
        let f7 = draw(&world.clone().with_selection(Pane::Records, Row::Record(id))).text();
        let has_this_record =
            |peer: &PeerId| running.get(peer).is_some_and(|state| state.records.find(&record.identity).is_some());
        empty.extend(marked_rows(world, &f7, "□").into_iter().filter(has_this_record));
        gone.extend(marked_rows(world, &f7, "×"));
        screens += &f7;
    }
    assert_eq!(empty.into_iter().find(is_holder), None, "a holder is said to have no copy:\n{screens}");
    assert_eq!(gone.iter().find(|peer| running.contains_key(peer)), None, "a running node is gone:\n{screens}");
}
