//! Fits the rows of a lookup into the available height, by replacing the least important rows with a count such as
//! "12 more".

use std::{cmp::Reverse, collections::BTreeSet};

use super::{
    rows::{Importance, PeerRow},
    status::Status,
};
use kadscope_engine::dht::Distance;

/// One line of the diagram.
#[derive(Debug)]
pub(super) enum Entry<'a> {
    ThisNode,
    Peer(PeerRow<'a>),
    Folded(Fold),
    Divider,
    Key,
}

impl<'a> Entry<'a> {
    pub(super) fn row(&self) -> Option<&PeerRow<'a>> {
        if let Self::Peer(row) = self { Some(row) } else { None }
    }
}

/// The folded peers on one side of the divider.
#[derive(Debug)]
pub(super) struct Fold {
    pub(super) count: usize,
    /// The distance of the first folded peer. The fold is drawn where that peer's row would be.
    distance: Distance,
    /// Whether some folded peer is closer to the key than a peer whose row is shown below the fold.
    pub(super) has_closer: bool,
    /// The status of the folded peers, if they all have the same status.
    pub(super) status: Option<Status>,
}

/// Returns the lines of a diagram. There are more than `height` only if nothing is left to fold.
///
/// With an `own_distance`, this node is sorted among the peers. Otherwise, it comes first.
pub(super) fn fold(
    rows: Vec<PeerRow<'_>>,
    own_distance: Option<Distance>,
    has_divider: bool,
    height: usize,
) -> Vec<Entry<'_>> {
    let is_folded = choose(&rows, height.saturating_sub(2 + usize::from(has_divider)));
    let (below, above) = rows.into_iter().zip(is_folded).partition(|(row, _)| row.is_below_divider);
    let mut entries = fold_side(above);
    if has_divider {
        entries.push(Entry::Divider);
    }
    entries.extend(fold_side(below));

    entries.insert(own_distance.map_or(0, |own| own_line(&entries, own)), Entry::ThisNode);
    entries.push(Entry::Key);

    // If a guess still does not fit, keep only its choices and the key.
    let is_choice = |entry: &Entry| matches!(entry, Entry::Peer(row) if row.importance == Importance::Choice);
    if entries.len() > height && entries.iter().any(is_choice) {
        entries.retain(|entry| is_choice(entry) || matches!(entry, Entry::Key));
    }
    entries
}

/// Returns the index in `entries` at which to insert this node, whose distance to the key is `own`.
///
/// This node goes below the divider only if it is closer than a peer there. It never goes among the choices of an
/// incomplete guess, because those are not sorted by distance.
fn own_line(entries: &[Entry], own: Distance) -> usize {
    let is_closer = |entry: &Entry| match entry {
        Entry::Peer(row) => {
            let is_unsorted_choice = row.is_below_divider && row.importance == Importance::Choice;
            row.distance < own || is_unsorted_choice
        }
        Entry::Folded(fold) => fold.distance < own,
        _ => false,
    };
    let line = entries.iter().position(is_closer).unwrap_or(entries.len());
    // The peers in a fold can be at any distance, so a fold alone is no reason to move this node from the top.
    match entries[..line] {
        [Entry::Folded(_)] | [Entry::Folded(_), Entry::Divider] => 0,
        [.., Entry::Divider] => line - 1,
        _ => line,
    }
}

/// Returns for each row whether it is folded, so that the rest and the folds fit into `room` lines.
fn choose(rows: &[PeerRow], room: usize) -> Vec<bool> {
    let mut order: Vec<usize> = (0..rows.len()).collect();
    order.sort_by_key(|index| (rows[*index].importance, Reverse(rows[*index].distance)));

    let mut is_folded = vec![false; rows.len()];
    let mut folded_sides: BTreeSet<bool> = BTreeSet::new();
    for (folded_count, index) in order.into_iter().enumerate() {
        let row = &rows[index];
        let fits = rows.len() - folded_count + folded_sides.len() <= room;
        let has_folded_enough = fits && row.importance > Importance::Idle;
        if has_folded_enough || row.importance == Importance::Choice {
            break;
        }
        folded_sides.insert(row.is_below_divider);
        is_folded[index] = true;
    }
    is_folded
}

/// Returns the lines on one side of the divider. Each row comes with whether it is to be folded.
fn fold_side(rows: Vec<(PeerRow<'_>, bool)>) -> Vec<Entry<'_>> {
    let Some((line, fold)) = summarize_folded(&rows) else {
        return rows.into_iter().map(|(row, _)| Entry::Peer(row)).collect();
    };
    let shown = rows.into_iter().filter(|(_, is_folded)| !is_folded);
    let mut entries: Vec<Entry> = shown.map(|(row, _)| Entry::Peer(row)).collect();
    entries.insert(line, Entry::Folded(fold));
    entries
}

/// Returns the index of the first folded row, and the fold that takes its place, if one is needed.
fn summarize_folded(rows: &[(PeerRow, bool)]) -> Option<(usize, Fold)> {
    let line = rows.iter().position(|(_, is_folded)| *is_folded)?;
    let (first, _) = &rows[line];
    let (folded, below): (Vec<_>, Vec<_>) = rows[line..].iter().partition(|(_, is_folded)| *is_folded);
    // Folding a single peer would save no line, so show its row unless it must be concealed.
    if folded.len() == 1 && first.importance != Importance::Concealed {
        return None;
    }

    let is_uniform = folded.iter().all(|(row, _)| row.status == first.status);
    let nearest = folded.iter().map(|(row, _)| row.distance).min()?;
    let fold = Fold {
        has_closer: below.iter().any(|(row, _)| nearest < row.distance),
        count: folded.len(),
        distance: first.distance,
        status: is_uniform.then(|| first.status.clone()),
    };
    Some((line, fold))
}

#[cfg(test)]
mod tests {
    use super::{super::status::Mark, Importance::*, *};
    use kadscope_engine::dht::{Key, PeerId};

    fn random_distance(rng: &mut fastrand::Rng) -> Distance {
        Key::new(rng.u64(..).to_string().as_str()).position().distance(&Key::new("key").position())
    }

    fn random_rows(rng: &mut fastrand::Rng, importances: &[Importance]) -> Vec<PeerRow<'static>> {
        let boundary = random_distance(rng);
        let mut rows = Vec::new();
        for _ in 0..rng.usize(..30) {
            let distance = random_distance(rng);
            rows.push(PeerRow {
                importance: importances[rng.usize(..importances.len())],
                is_below_divider: distance < boundary,
                ..PeerRow::unknown(PeerId::random(), distance, Status::new(Mark::Unused, "candidate"))
            });
        }
        rows.sort_by_key(|row| Reverse(row.distance));
        rows
    }

    #[test]
    fn folded_diagram_fits_stays_sorted_and_counts_every_peer() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..500 {
            let rows = random_rows(&mut rng, &[Idle, Queried, Closest, Path]);
            let height = rng.usize(5..30);
            let own_distance = random_distance(&mut rng);
            let entries = fold(rows.clone(), Some(own_distance), true, height);

            let mut distances = Vec::new();
            let mut folded_count = 0;
            for entry in &entries {
                match entry {
                    Entry::ThisNode => distances.push(own_distance),
                    Entry::Peer(row) => distances.push(row.distance),
                    Entry::Folded(fold) => folded_count += fold.count,
                    Entry::Divider | Entry::Key => {}
                }
            }
            assert!(entries.len() <= height, "{entries:?}");
            assert!(distances.iter().rev().is_sorted(), "{entries:?}");
            assert_eq!(distances.len() + folded_count, rows.len() + 1);
        }
    }

    #[test]
    fn fold_knows_whether_it_has_a_peer_that_is_closer_than_a_row_below_it() {
        let mut rng = fastrand::Rng::with_seed(3);
        let mut distances = [(); 3].map(|()| Reverse(random_distance(&mut rng)));
        distances.sort();

        for (importances, expected) in [([Idle, Idle, Path], false), ([Idle, Path, Idle], true)] {
            let rows = distances.into_iter().zip(importances).map(|(Reverse(distance), importance)| PeerRow {
                importance,
                ..PeerRow::unknown(PeerId::random(), distance, Status::new(Mark::Unused, "candidate"))
            });
            let entries = fold(rows.collect(), None, false, 10);
            assert!(matches!(&entries[1], Entry::Folded(fold) if fold.has_closer == expected), "{entries:?}");
        }
    }

    #[test]
    fn folding_shows_every_choice_and_no_concealed_peer() {
        let mut rng = fastrand::Rng::with_seed(2);
        for _ in 0..500 {
            let rows = random_rows(&mut rng, &[Concealed, Queried, Path, Choice]);
            let entries = fold(rows.clone(), None, true, rng.usize(..30));
            for row in rows.iter().filter(|row| matches!(row.importance, Concealed | Choice)) {
                let is_shown = entries.iter().any(|entry| matches!(entry, Entry::Peer(shown) if shown.id == row.id));
                assert_eq!(is_shown, row.importance == Choice, "{entries:?}");
            }
        }
    }
}
