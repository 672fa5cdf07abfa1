//! Reads the words of each lookup: its rows must be true now, and its headline must say if it no longer is.

use kadscope_engine::state::Query;

use super::{
    super::screens::*,
    checks::{Comparison, Peers, diagram_name, draw, other_nodes, typed_queries, with_query},
    network::Truth,
};

const HOLDING: [&str; 7] = ["has “", "stored it", "own copy", "has a copy", "has it now", "points to ", "provides it"];
const GONE: [&str; 3] = [" left", "unreachable", "now stopped"];
const LOST: [&str; 5] = ["had it", "expired", " left", "unreachable", "now stopped"];

/// Returns the Queries pane down to the row of the key, and thus without the tree.
pub(super) fn lookup_text(world: &World, query: &Query) -> String {
    let pane = draw(&with_query(world, query)).pane_text(Pane::Queries);
    pane.split("◆ key").next().unwrap_or_default().to_owned()
}

pub(super) fn row_of<'a>(world: &World, lookup: &'a str, node: &PeerId) -> &'a str {
    let name = if *node == world.state.session.peer { "you".to_owned() } else { diagram_name(world, node) };
    let labels: Vec<String> = "@■●×★▣≠".chars().map(|glyph| format!("{glyph} {name} ")).collect();
    lookup.lines().rfind(|line| labels.iter().any(|label| line.contains(label))).unwrap_or_default()
}

pub(super) fn compare(world: &World, truth: &Truth, silent_losers: &Peers) -> Comparison {
    let own = world.state.session.peer;
    for query in typed_queries(world).filter(|query| query.finished.is_some()) {
        let lookup = lookup_text(world, query);
        let admits_change = ["Earlier: ", " stopped."].iter().any(|words| lookup.contains(words));
        for node in other_nodes(world).into_iter().chain([own]) {
            let row = row_of(world, &lookup, &node);
            let says = |phrases: &[&str]| phrases.iter().any(|phrase| row.contains(phrase));
            let can_know = node == own || world.demo.exists() || !silent_losers.contains(&node);
            if says(&HOLDING) && can_know && !truth.get(&node).is_some_and(|state| holds(state, query, row)) {
                return Err(format!("the node does not hold that:\n{row}\n{lookup}"));
            }
            if says(&GONE) && truth.contains_key(&node) {
                return Err(format!("the node is running:\n{row}\n{lookup}"));
            }
            if says(&LOST) && !admits_change {
                return Err(format!("the headline contradicts a row:\n{row}\n{lookup}"));
            }
        }
    }
    Ok(())
}

/// Returns whether a node has the query's record, and the value that its row quotes, if any.
fn holds(node: &State, query: &Query, row: &str) -> bool {
    if RecordKind::for_query(query.kind) == RecordKind::Provider {
        return node.records.with_key(&query.key).any(|record| record.identity.provider().is_some());
    }
    let Some(record) = node.records.find_value(&query.key) else { return false };
    let quoted = row.split(['“', '”']).nth(1);
    quoted.is_none_or(|value| record.value.as_deref() == Some(value.as_bytes()))
}
