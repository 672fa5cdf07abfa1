//! The routing tables of a settled network: for each node and bucket, at most k peers that belong there.
//!
//! The positions are sorted once. The peers of one bucket share a prefix with the node and differ in the next bit, so
//! they are adjacent. Binary search finds each bucket, without comparing pairs of nodes.
//!
//! ```text
//!   sorted:   0001  0010 │ 0110  0111 ║ 1000  1011  1101      node 0110
//!             └── cpl 1 ─┘             └────── cpl 0 ──────┘
//! ```

use std::{collections::HashSet, ops::Range};

use crate::{
    dht::{KEY_BITS, Position},
    state::demo::ByPosition,
};

pub struct Tables {
    positions: Vec<Position>,
    all: ByPosition,
    /// Those that are in tables.
    sorted: ByPosition,
    seed: u64,
}

impl Tables {
    /// Sorts the positions of nodes 0, 1, ….
    pub fn new(positions: Vec<Position>, seed: u64) -> Self {
        let mut sorted = ByPosition::default();
        sorted.extend(positions.iter().copied().zip(0..));
        Self { positions, all: sorted.clone(), sorted, seed }
    }

    /// Leaves these nodes out of all tables from now on, and no others. They still have tables of their own.
    pub(super) fn leave_out(&mut self, nodes: &HashSet<usize>) {
        self.sorted = ByPosition::default();
        let others = self.positions.iter().copied().zip(0..).filter(|(_, number)| !nodes.contains(number));
        self.sorted.extend(others);
    }

    /// Returns the number of nodes.
    #[expect(clippy::len_without_is_empty, reason = "a network has nodes")]
    pub fn len(&self) -> usize {
        self.positions.len()
    }

    /// Returns the size of each node's routing table.
    pub fn sizes(&self, k: usize) -> Vec<usize> {
        let mut sizes = vec![0; self.len()];
        // nodes that share the first bits, those of them that are in tables, and their entries so far
        let mut open = vec![(self.all.all(), self.sorted.all(), 0, 0)];
        while let Some((near, listed, bit, size)) = open.pop() {
            if near.len() <= 1 || listed.is_empty() || bit == KEY_BITS {
                near.for_each(|place| sizes[self.all.number(place)] = size);
                continue;
            }
            let ([near_zeros, near_ones], [zeros, ones]) =
                (self.all.halves(near, bit), self.sorted.halves(listed, bit));
            open.push((near_zeros, zeros.clone(), bit + 1, size + ones.len().min(k)));
            open.push((near_ones, ones, bit + 1, size + zeros.len().min(k)));
        }
        sizes
    }

    /// Returns the numbers of the nodes in a node's routing table, farthest bucket first. The seed determines which k
    /// nodes of a larger bucket are chosen.
    pub fn of(&self, number: usize, k: usize) -> impl Iterator<Item = usize> {
        let me = self.positions[number];
        let mut chance = fastrand::Rng::with_seed(self.seed ^ (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mut chosen = Vec::new();
        let mut near = self.sorted.all(); // nodes that share all bits checked so far
        for bit in 0..KEY_BITS {
            if near.clone().all(|place| self.sorted.number(place) == number) {
                break; // only this node is left, or none
            }
            let [mine, bucket] = self.sorted.nearer_half(near, bit, &me);
            chosen.extend(some_of(bucket, k, &mut chance).map(|place| self.sorted.number(place)));
            near = mine;
        }
        chosen.into_iter()
    }
}

/// Returns at most `k` different values of a range at random. The cost depends on `k`, not on the length of the range,
/// which `choose_multiple` walks to its end: two seconds more for ten thousand nodes.
fn some_of(range: Range<usize>, k: usize, chance: &mut fastrand::Rng) -> impl Iterator<Item = usize> {
    let mut chosen: Vec<usize> = Vec::with_capacity(k);
    if range.len() <= k {
        chosen.extend(range);
    } else {
        while chosen.len() < k {
            let at = chance.usize(range.clone());
            if !chosen.contains(&at) {
                chosen.push(at);
            }
        }
    }
    chosen.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn positions(n: usize) -> Vec<Position> {
        (0..n).map(|number| Position::of(&number.to_be_bytes())).collect()
    }

    #[test]
    fn buckets_hold_matching_peers_up_to_k() {
        let all = positions(500);
        let tables = Tables::new(all.clone(), 7);
        let sizes = tables.sizes(20);
        assert!((0..500).all(|number| tables.of(number, 20).count() == sizes[number]));
        for number in [0, 1, 250, 499] {
            let table: Vec<usize> = tables.of(number, 20).collect();
            for cpl in 0..KEY_BITS {
                let belongs = |other: &usize| *other != number && all[number].common_prefix(&all[*other]) == cpl;
                let there = (0..500).filter(belongs).count();
                assert_eq!(table.iter().filter(|other| belongs(other)).count(), there.min(20), "n{number}, cpl {cpl}");
            }
            assert!(!table.contains(&number));
        }
    }

    #[test]
    fn sizes_leave_out_absent_nodes() {
        let mut tables = Tables::new(positions(300), 7);
        tables.leave_out(&(0..270).collect());
        assert_eq!(tables.sizes(4), (0..300).map(|number| tables.of(number, 4).count()).collect::<Vec<_>>());
    }

    #[test]
    fn same_seed_gives_same_tables() {
        let of = |seed| Tables::new(positions(300), seed).of(17, 4).collect::<Vec<_>>();
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
    }

    #[test]
    fn lonely_node_has_empty_table() {
        assert_eq!(Tables::new(positions(1), 1).of(0, 20).count(), 0);
    }
}
