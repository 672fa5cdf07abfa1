//! Computes the routing tables of a settled network, in which each bucket holds up to k of the peers that belong there.
//!
//! The positions are sorted once. The peers of one bucket share a prefix with the node and differ from it in the next
//! bit, so they are adjacent. A binary search finds each bucket without comparing pairs of nodes.
//!
//! ```text
//!   sorted:   0001  0010 │ 0110  0111 ║ 1000  1011  1101      node 0110
//!             └── cpl 1 ─┘             └────── cpl 0 ──────┘
//! ```

use std::{collections::HashSet, ops::Range};

use crate::{
    dht::{KEY_BITS, Position},
    event::NodeIndex,
    state::demo::{Halves, PositionIndex},
};

/// Spreads consecutive node indices over all 64 bits of a seed. This is 2^64 divided by the golden ratio.
const SEED_MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// The routing tables of all nodes, which are computed on demand.
pub struct SettledTables {
    /// The position of each node, by index.
    positions: Vec<Position>,
    all_nodes: PositionIndex,
    /// The nodes that may appear in routing tables.
    routable: PositionIndex,
    seed: u64,
}

/// The nodes whose positions share a prefix.
struct Subtree {
    /// The range of the nodes in [`SettledTables::all_nodes`].
    nodes: Range<usize>,
    /// The range of the nodes in [`SettledTables::routable`].
    routable: Range<usize>,
    prefix_len: u16,
    /// The number of entries that each of the nodes has for peers outside the subtree.
    outside_entries: usize,
}

impl SettledTables {
    /// Creates the tables from the positions of all nodes, in the order of their indices.
    pub fn new(positions: Vec<Position>, seed: u64) -> Self {
        let mut all_nodes = PositionIndex::default();
        all_nodes.extend(positions.iter().copied().zip((0..).map(NodeIndex)));
        Self { positions, routable: all_nodes.clone(), all_nodes, seed }
    }

    /// Sets the nodes that appear in no routing table. They still have tables of their own.
    pub(super) fn set_excluded(&mut self, excluded: &HashSet<NodeIndex>) {
        let included = self
            .positions
            .iter()
            .copied()
            .zip((0..).map(NodeIndex))
            .filter(|(_, node_index)| !excluded.contains(node_index));
        self.routable = PositionIndex::default();
        self.routable.extend(included);
    }

    pub(super) fn node_count(&self) -> usize {
        self.positions.len()
    }

    /// Returns the size of each node's routing table.
    pub(super) fn sizes(&self, k: usize) -> Vec<usize> {
        let mut sizes = vec![0; self.node_count()];
        let root = Subtree {
            nodes: self.all_nodes.all_slots(),
            routable: self.routable.all_slots(),
            prefix_len: 0,
            outside_entries: 0,
        };
        let mut stack = vec![root];

        while let Some(Subtree { nodes, routable, prefix_len, outside_entries }) = stack.pop() {
            if nodes.len() <= 1 || routable.is_empty() || prefix_len == KEY_BITS {
                for rank in nodes {
                    sizes[self.all_nodes.node_index(rank).0] = outside_entries;
                }
                continue;
            }

            // Each half of the subtree is one bucket for the nodes in the other half.
            let [left_nodes, right_nodes] = self.all_nodes.split(nodes, prefix_len);
            let [left_routable, right_routable] = self.routable.split(routable, prefix_len);
            let left_entries = outside_entries + right_routable.len().min(k);
            let right_entries = outside_entries + left_routable.len().min(k);
            let prefix_len = prefix_len + 1;
            stack.push(Subtree {
                nodes: left_nodes,
                routable: left_routable,
                prefix_len,
                outside_entries: left_entries,
            });
            stack.push(Subtree {
                nodes: right_nodes,
                routable: right_routable,
                prefix_len,
                outside_entries: right_entries,
            });
        }
        sizes
    }

    /// Returns the indices of the nodes in a node's routing table, farthest bucket first.
    ///
    /// If more than `k` nodes belong in a bucket, the seed determines which of them are chosen.
    pub fn entries(&self, node_index: NodeIndex, k: usize) -> impl Iterator<Item = NodeIndex> {
        let position = self.positions[node_index.0];
        let mut rng = fastrand::Rng::with_seed(self.seed ^ (node_index.0 as u64).wrapping_mul(SEED_MULTIPLIER));
        let mut entries = Vec::new();

        // These are the nodes that share all bits before `bit` with this node.
        let mut same_prefix = self.routable.all_slots();
        for bit in 0..KEY_BITS {
            let has_other_nodes = same_prefix.clone().any(|rank| self.routable.node_index(rank) != node_index);
            if !has_other_nodes {
                break;
            }
            let Halves { nearer: own_half, farther: bucket } = self.routable.split_toward(same_prefix, bit, &position);
            entries.extend(sample_range(bucket, k, &mut rng).into_iter().map(|rank| self.routable.node_index(rank)));
            same_prefix = own_half;
        }
        entries.into_iter()
    }
}

/// Returns up to `count` distinct random values from a range.
///
/// The cost depends only on `count`. `Rng::choose_multiple` would walk the whole range, which adds two seconds for ten
/// thousand nodes.
fn sample_range(range: Range<usize>, count: usize, rng: &mut fastrand::Rng) -> Vec<usize> {
    if range.len() <= count {
        return range.collect();
    }

    let mut chosen = Vec::with_capacity(count);
    while chosen.len() < count {
        let value = rng.usize(range.clone());
        if !chosen.contains(&value) {
            chosen.push(value);
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_positions(count: usize) -> Vec<Position> {
        (0..count).map(|node_index| Position::from_preimage(&node_index.to_be_bytes())).collect()
    }

    /// Returns the size of each routing table by computing its entries.
    fn count_entries(tables: &SettledTables, k: usize) -> Vec<usize> {
        NodeIndex::range(0..tables.node_count()).map(|node_index| tables.entries(node_index, k).count()).collect()
    }

    #[test]
    fn buckets_hold_matching_peers_up_to_k() {
        let positions = test_positions(500);
        let tables = SettledTables::new(positions.clone(), 7);
        assert_eq!(tables.sizes(20), count_entries(&tables, 20));

        for node_index in [0, 1, 250, 499].map(NodeIndex) {
            let table: Vec<NodeIndex> = tables.entries(node_index, 20).collect();
            assert!(!table.contains(&node_index), "{node_index} is in its own table");

            for cpl in 0..KEY_BITS {
                let is_in_bucket = |other: &NodeIndex| {
                    *other != node_index && positions[node_index.0].common_prefix(&positions[other.0]) == cpl
                };
                let candidate_count = NodeIndex::range(0..500).filter(is_in_bucket).count();
                let entry_count = table.iter().copied().filter(is_in_bucket).count();
                assert_eq!(entry_count, candidate_count.min(20), "{node_index}, cpl {cpl}");
            }
        }
    }

    #[test]
    fn sizes_omit_excluded_nodes() {
        let mut tables = SettledTables::new(test_positions(300), 7);
        tables.set_excluded(&NodeIndex::range(0..270).collect());
        assert_eq!(tables.sizes(4), count_entries(&tables, 4));
    }

    #[test]
    fn same_seed_gives_same_tables() {
        let table_for_seed =
            |seed| SettledTables::new(test_positions(300), seed).entries(NodeIndex(17), 4).collect::<Vec<_>>();
        assert_eq!(table_for_seed(1), table_for_seed(1));
        assert_ne!(table_for_seed(1), table_for_seed(2));
    }

    #[test]
    fn single_node_has_empty_table() {
        assert_eq!(SettledTables::new(test_positions(1), 1).entries(NodeIndex::FIRST, 20).count(), 0);
    }
}
