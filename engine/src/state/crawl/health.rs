//! How good the routing tables of a crawled network are.

use super::{Crawl, PeerReach};
use crate::dht::Position;

impl Crawl {
    /// Returns how many nodes know their `k` closest, and how many entries lead nowhere; `None` unless all tables were read.
    pub fn health(&self, k: usize) -> Option<String> {
        let peers =
            || (0_u32..).zip(&self.peers).filter(|(_, peer)| peer.reach == PeerReach::Answered && peer.peer != self.me);
        let mut all: Vec<(Position, u32)> = peers().map(|(number, peer)| (peer.position, number)).collect();
        all.sort_unstable_by_key(|(position, _)| *position.bytes());
        let (k, mut tables, mut knowing, mut entries, mut dead) = (k.min(all.len().checked_sub(1)?), 0, 0, 0, 0);
        for (at, (_, number)) in all.iter().enumerate() {
            let Some(table) = &self.peers[*number as usize].table else { continue };
            tables += 1;
            knowing += usize::from(closest(&all, at, k).all(|other| table.contains(&other)));
            entries += table.len();
            dead += table.iter().filter(|entry| self.peers[**entry as usize].reach == PeerReach::Unreached).count();
        }
        (self.is_whole() && entries > 0 && k > 0).then(|| {
            let (knowing, dead) = (100 * knowing / tables, (100 * dead).div_ceil(entries));
            format!("{knowing} % of the nodes know their {k} closest. {dead} % of all entries are unreachable")
        })
    }
}

/// Returns the `k` closest to one of these sorted positions. Those with at least some equal bits stand together around it.
fn closest(all: &[(Position, u32)], at: usize, k: usize) -> impl Iterator<Item = u32> {
    let me = all[at].0;
    let mut bits: Vec<u16> =
        all[at.saturating_sub(k)..all.len().min(at + k + 1)].iter().map(|other| other.0.common_prefix(&me)).collect();
    bits.sort_unstable();
    let is_near = |other: &&(Position, u32)| other.0.common_prefix(&me) >= bits[bits.len() - 1 - k];
    let near = all[..at].iter().rev().take_while(is_near).chain(all[at + 1..].iter().take_while(is_near));
    let mut near: Vec<_> = near.map(|(position, number)| (position.distance(&me), *number)).collect();
    near.sort_unstable();
    near.into_iter().take(k).map(|(_, number)| number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_are_those_of_a_full_search() {
        let mut all: Vec<_> = (0..90_u32).map(|number| (Position::of(&number.to_be_bytes()), number)).collect();
        all.sort_unstable_by_key(|(position, _)| *position.bytes());
        for (at, k) in (0..all.len()).flat_map(|at| [0, 1, 4, 20, 89].map(|k| (at, k))) {
            let mut sorted = all.clone();
            sorted.sort_by_key(|(position, _)| position.distance(&all[at].0));
            assert!(closest(&all, at, k).eq(sorted[1..=k].iter().map(|(_, number)| *number)), "{at}, {k}");
        }
    }
}
