//! Measures the quality of the routing tables in a crawled network.

use super::{Crawl, Reachability};
use crate::dht::Position;

/// A peer that responded to the crawl.
#[derive(Clone, Copy)]
struct Responder {
    position: Position,
    /// The index in [`Crawl::peers`].
    index: u32,
}

impl Crawl {
    /// Describes how many nodes know their `k` closest peers, and how many routing table entries are unreachable.
    ///
    /// Returns `None` unless the crawl ran to completion and read routing tables.
    pub fn describe_health(&self, k: usize) -> Option<String> {
        let mut responders: Vec<Responder> = (0..)
            .zip(&self.peers)
            .filter(|(_, entry)| entry.reachability == Reachability::Responded && entry.peer != self.local_peer)
            .map(|(index, entry)| Responder { position: entry.position, index })
            .collect();
        responders.sort_unstable_by_key(|responder| *responder.position.bytes());
        let k = k.min(responders.len().checked_sub(1)?);

        let mut table_count = 0;
        let mut complete_tables = 0;
        let mut total_entries = 0;
        let mut dead_entries = 0;
        for (slot, responder) in responders.iter().enumerate() {
            let Some(table) = &self.peers[responder.index as usize].table else { continue };
            table_count += 1;
            if closest_neighbors(&responders, slot, k).all(|neighbor| table.contains(&neighbor)) {
                complete_tables += 1;
            }
            total_entries += table.len();
            dead_entries += table
                .iter()
                .filter(|&&index| self.peers[index as usize].reachability == Reachability::Unreachable)
                .count();
        }
        if !self.is_complete() || total_entries == 0 || k == 0 {
            return None;
        }

        let complete_percent: usize = 100 * complete_tables / table_count;
        let dead_percent = (100 * dead_entries).div_ceil(total_entries);
        Some(format!(
            "{complete_percent}% of nodes know their {k} closest peers; {dead_percent}% of table entries are \
             unreachable"
        ))
    }
}

/// Returns the indices of the `k` peers closest to `sorted[slot]`, closest first.
///
/// `sorted` must be ordered by position. Peers with a common prefix are then adjacent, so only the surroundings of
/// `slot` need to be searched.
fn closest_neighbors(sorted: &[Responder], slot: usize, k: usize) -> impl Iterator<Item = u32> {
    let center = sorted[slot].position;

    // The k longest common prefixes occur within k slots on either side. The window also contains the center itself.
    let window = &sorted[slot.saturating_sub(k)..sorted.len().min(slot + k + 1)];
    let mut cpls: Vec<u16> = window.iter().map(|other| other.position.common_prefix(&center)).collect();
    cpls.sort_unstable();
    let min_cpl = cpls[cpls.len() - 1 - k];

    let is_candidate = |other: &&Responder| other.position.common_prefix(&center) >= min_cpl;
    let left = sorted[..slot].iter().rev().take_while(is_candidate);
    let right = sorted[slot + 1..].iter().take_while(is_candidate);
    let mut candidates: Vec<_> =
        left.chain(right).map(|other| (other.position.distance(&center), other.index)).collect();
    candidates.sort_unstable();
    candidates.into_iter().take(k).map(|(_, index)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_neighbors_agree_with_exhaustive_search() {
        let mut responders: Vec<_> = (0..90_u32)
            .map(|index| Responder { position: Position::from_preimage(&index.to_be_bytes()), index })
            .collect();
        responders.sort_unstable_by_key(|responder| *responder.position.bytes());

        for (slot, center) in responders.iter().enumerate() {
            let mut by_distance = responders.clone();
            by_distance.sort_by_key(|other| other.position.distance(&center.position));
            for k in [0, 1, 4, 20, 89] {
                let expected: Vec<u32> = by_distance[1..=k].iter().map(|other| other.index).collect();
                let actual: Vec<u32> = closest_neighbors(&responders, slot, k).collect();
                assert_eq!(actual, expected, "slot {slot}, k = {k}");
            }
        }
    }
}
