//! Fits the rows of a lookup into a number of lines, by folding the least informative ones into counts.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{
    rows::{Importance, PeerRow},
    status::{Mark, Status},
};

/// Folded peers are counted by result only if the counts then take at most one line in this many.
const LINES_PER_FOLD: usize = 4;

/// One line of the diagram.
#[derive(Debug)]
pub(super) enum Entry<'a> {
    ThisNode,
    Peer(PeerRow<'a>),
    Folded(Fold),
    Divider,
    Key,
}

/// Peers that share one line.
#[derive(Debug)]
pub(super) struct Fold {
    pub(super) count: usize,
    pub(super) count_by_hop: BTreeMap<usize, usize>,
    pub(super) status: Status,
}

impl Fold {
    fn new(rows: &[PeerRow]) -> Self {
        let mut count_by_hop = BTreeMap::new();
        for hop in rows.iter().filter_map(PeerRow::hop) {
            *count_by_hop.entry(hop).or_default() += 1;
        }
        let first = rows.first().map(|row| row.status.clone());
        let status = first.filter(|first| rows.iter().all(|row| row.status == *first));
        Self { count: rows.len(), count_by_hop, status: status.unwrap_or_else(|| Status::new(Mark::Unused, "various")) }
    }
}

/// Identifies the line that a peer is folded into: its side of the divider, and its result unless results are mixed.
/// Nodes without a hop are never mixed with the others, whose counts per hop would then not add up.
type FoldKey = (bool, String);

/// Returns the lines of a diagram. There are more than `height` only if nothing is left to fold.
pub(super) fn fold(rows: Vec<PeerRow<'_>>, has_divider: bool, height: usize) -> Vec<Entry<'_>> {
    let room = height.saturating_sub(2 + usize::from(has_divider));
    let mut keys = choose(&rows, room, |row| (row.is_below_divider, row.status.words.to_string()));
    if keys.iter().flatten().collect::<BTreeSet<_>>().len() * LINES_PER_FOLD > room {
        keys = choose(&rows, room, |row| {
            (row.is_below_divider, if row.peer.is_some() { String::new() } else { row.status.words.to_string() })
        });
    }

    // A line for one folded peer would save nothing.
    let mut counts: BTreeMap<FoldKey, usize> = BTreeMap::new();
    for key in keys.iter().flatten() {
        *counts.entry(key.clone()).or_default() += 1;
    }
    let mut folds: BTreeMap<FoldKey, Vec<PeerRow>> = BTreeMap::new();
    let mut sides = [Vec::new(), Vec::new()];
    for (row, key) in rows.into_iter().zip(keys) {
        match key.filter(|key| counts[key] > 1 || row.importance == Importance::Concealed) {
            Some(key) => folds.entry(key).or_default().push(row),
            None => sides[usize::from(row.is_below_divider)].push(Entry::Peer(row)),
        }
    }
    for ((is_below_divider, _), rows) in folds.into_iter().rev() {
        sides[usize::from(is_below_divider)].insert(0, Entry::Folded(Fold::new(&rows)));
    }

    let [above, below] = sides;
    let mut entries = vec![Entry::ThisNode];
    entries.extend(above);
    if has_divider {
        entries.push(Entry::Divider);
    }
    entries.extend(below);
    entries.push(Entry::Key);

    // A guess needs nothing but its choices and the key.
    let is_choice = |entry: &Entry| matches!(entry, Entry::Peer(row) if row.importance == Importance::Choice);
    if entries.len() > height && entries.iter().any(is_choice) {
        entries.retain(|entry| is_choice(entry) || matches!(entry, Entry::Key));
    }
    entries
}

/// Folds rows until the rest and the folds fit into `room` lines. Returns the fold of each row, if it has one.
fn choose(rows: &[PeerRow], room: usize, key_of: impl Fn(&PeerRow) -> FoldKey) -> Vec<Option<FoldKey>> {
    let mut order: Vec<usize> = (0..rows.len()).collect();
    order.sort_by_key(|index| (rows[*index].importance, Reverse(rows[*index].distance)));

    let mut keys = vec![None; rows.len()];
    let mut folds = BTreeSet::new();
    for (folded, index) in order.into_iter().enumerate() {
        let fits = rows.len() - folded + folds.len() <= room;
        let importance = rows[index].importance;
        if fits && importance != Importance::Concealed || importance == Importance::Choice {
            break;
        }
        let key = key_of(&rows[index]);
        folds.insert(key.clone());
        keys[index] = Some(key);
    }
    keys
}
