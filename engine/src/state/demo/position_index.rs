//! An index of the demo nodes, sorted by their position in the keyspace.
//!
//! Nodes with a common prefix are adjacent, so every subtree is a contiguous range of *slots* in the index. The nodes
//! closest to a target can therefore be found without visiting the others.
//!
//! ```text
//!   0001  0010 │ 0110  0111 ║ 1000  1011  1101      seen from 0110: first 0111, then 0010, 0001, 1101, …
//! ```

use std::{
    iter,
    ops::{Range, RangeInclusive},
    sync::Arc,
};

use crate::{
    dht::{KEY_BITS, Position},
    event::NodeIndex,
    format::is_bit_set,
};

/// Node indices sorted by position. Clones share their data until one of them is modified.
#[derive(Clone, Debug, Default)]
pub struct PositionIndex {
    entries: Arc<Vec<IndexEntry>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct IndexEntry {
    position: Position,
    node_index: u32,
}

/// The slots of the nodes that have the same first `depth` bits.
struct Subtree {
    slots: Range<usize>,
    depth: u16,
}

/// The order in which nodes are listed by their distance to a target.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DistanceOrder {
    ClosestFirst,
    FarthestFirst,
}

/// The two halves of a subtree, as seen from some position.
pub struct Halves {
    pub nearer: Range<usize>,
    pub farther: Range<usize>,
}

impl PositionIndex {
    /// Adds nodes, given as pairs of position and node index.
    pub fn extend(&mut self, nodes: impl IntoIterator<Item = (Position, NodeIndex)>) {
        let entries = Arc::make_mut(&mut self.entries);
        let old_len = entries.len();
        entries.extend(nodes.into_iter().map(|(position, node_index)| IndexEntry {
            position,
            node_index: u32::try_from(node_index.0).unwrap_or(u32::MAX),
        }));

        match entries[old_len..] {
            [] => {}
            [added] => {
                let slot = entries[..old_len].partition_point(|entry| *entry < added);
                entries[slot..].rotate_right(1);
            }
            // The stable sort is fast here, because the old entries are already in order.
            _ => entries.sort(),
        }
    }

    pub fn remove(&mut self, position: &Position) {
        if let Some(slot) = self.find_slot(position) {
            Arc::make_mut(&mut self.entries).remove(slot);
        }
    }

    fn find_slot(&self, position: &Position) -> Option<usize> {
        self.entries.binary_search_by(|entry| entry.position.cmp(position)).ok()
    }

    /// Returns the index of the node at exactly this position.
    pub fn node_at(&self, position: &Position) -> Option<NodeIndex> {
        self.find_slot(position).map(|slot| self.node_index(slot))
    }

    /// Returns the slots of all nodes.
    pub fn all_slots(&self) -> Range<usize> {
        0..self.entries.len()
    }

    /// Returns the index of the node in a slot.
    pub fn node_index(&self, slot: usize) -> NodeIndex {
        NodeIndex(self.entries[slot].node_index as usize)
    }

    /// Splits a subtree into the nodes in which `bit` is 0 and those in which it is 1.
    ///
    /// All nodes in `slots` must agree on the bits before `bit`.
    pub fn split(&self, slots: Range<usize>, bit: u16) -> [Range<usize>; 2] {
        let zero_count = self.entries[slots.clone()].partition_point(|entry| !is_bit_set(entry.position.bytes(), bit));
        let middle = slots.start + zero_count;
        [slots.start..middle, middle..slots.end]
    }

    /// Splits a subtree at `bit` into the half that is nearer to `target` and the one that is farther.
    pub fn split_toward(&self, slots: Range<usize>, bit: u16, target: &Position) -> Halves {
        let [zeros, ones] = self.split(slots, bit);
        if is_bit_set(target.bytes(), bit) {
            Halves { nearer: ones, farther: zeros }
        } else {
            Halves { nearer: zeros, farther: ones }
        }
    }

    /// Returns the slots of the nodes whose common prefix length with `position` is exactly `cpl`.
    pub fn with_cpl(&self, position: &Position, cpl: u16) -> Range<usize> {
        let slots = self.with_prefix(position, cpl);
        if cpl >= KEY_BITS {
            return slots;
        }
        self.split_toward(slots, cpl, position).farther
    }

    /// Returns the slots of the nodes that share at least `prefix_len` leading bits with `position`.
    fn with_prefix(&self, position: &Position, prefix_len: u16) -> Range<usize> {
        let mut slots = self.all_slots();
        for bit in 0..prefix_len {
            if slots.is_empty() {
                break;
            }
            slots = self.split_toward(slots, bit, position).nearer;
        }
        slots
    }

    /// Returns the slots of the nodes whose common prefix length with `center` is in `cpls`.
    ///
    /// The result has two ranges, one on each side of the nodes with a longer common prefix.
    pub(super) fn in_subtrees(&self, center: &Position, cpls: &RangeInclusive<u16>) -> [Range<usize>; 2] {
        if cpls.is_empty() {
            return [0..0, 0..0];
        }
        let outer = self.with_prefix(center, *cpls.start());
        if *cpls.end() >= KEY_BITS {
            return [outer, 0..0];
        }
        let inner = self.with_prefix(center, cpls.end() + 1);
        [outer.start..inner.start, inner.end..outer.end]
    }

    /// Returns the indices of all nodes, ordered by their distance to `target`.
    ///
    /// If `after` is given, the iteration resumes after the node at that position.
    pub fn by_distance(
        &self,
        target: Position,
        order: DistanceOrder,
        after: Option<Position>,
    ) -> impl Iterator<Item = NodeIndex> {
        // This is a depth-first traversal. The subtree to visit next is on top of the stack.
        let mut stack = match after {
            Some(start) => self.subtrees_after(&start, &target, order),
            None => vec![Subtree { slots: self.all_slots(), depth: 0 }],
        };
        iter::from_fn(move || {
            loop {
                let Subtree { slots, depth } = stack.pop()?;
                if slots.len() > 1 && depth < KEY_BITS {
                    let Halves { nearer, farther } = self.split_toward(slots, depth, &target);
                    let mut halves = [nearer, farther];
                    if order == DistanceOrder::ClosestFirst {
                        halves.reverse();
                    }
                    stack.extend(halves.map(|slots| Subtree { slots, depth: depth + 1 }));
                } else if !slots.is_empty() {
                    return Some(self.node_index(slots.start));
                }
            }
        })
    }

    /// Returns the subtrees that a traversal still has to visit once it has reached `start`, with the next one last.
    fn subtrees_after(&self, start: &Position, target: &Position, order: DistanceOrder) -> Vec<Subtree> {
        let mut remaining = Vec::new();
        let mut slots = self.all_slots();
        for bit in 0..KEY_BITS {
            let Halves { nearer: own_half, farther: sibling } = self.split_toward(slots, bit, start);
            let is_sibling_farther = is_bit_set(start.bytes(), bit) == is_bit_set(target.bytes(), bit);
            if is_sibling_farther == (order == DistanceOrder::ClosestFirst) {
                remaining.push(Subtree { slots: sibling, depth: bit + 1 });
            }
            slots = own_half;
            if slots.len() <= 1 {
                break;
            }
        }
        remaining
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_agrees_with_exhaustive_search() {
        let positions: Vec<Position> = (0..300_u32).map(|seed| Position::from_preimage(&seed.to_be_bytes())).collect();
        let mut index = PositionIndex::default();
        index.extend(positions[..200].iter().copied().zip(NodeIndex::range(0..200)));
        for (node, position) in positions.iter().enumerate().skip(200) {
            index.extend([(*position, NodeIndex(node))]);
        }

        let target = Position::from_preimage(b"key");
        let traverse = |order, after| index.by_distance(target, order, after).collect::<Vec<_>>();
        let reversed = |nodes: &[NodeIndex]| nodes.iter().rev().copied().collect::<Vec<_>>();
        let mut expected: Vec<NodeIndex> = NodeIndex::range(0..300).collect();
        expected.sort_by_key(|&node| positions[node.0].distance(&target));
        assert_eq!(traverse(DistanceOrder::ClosestFirst, None), expected);
        assert_eq!(traverse(DistanceOrder::FarthestFirst, None), reversed(&expected));
        for (rank, &node) in expected.iter().enumerate() {
            let after = Some(positions[node.0]);
            assert_eq!(traverse(DistanceOrder::ClosestFirst, after), expected[rank + 1..], "outward from rank {rank}");
            assert_eq!(
                traverse(DistanceOrder::FarthestFirst, after),
                reversed(&expected[..rank]),
                "inward from rank {rank}"
            );
        }

        let exact_matches: Vec<_> =
            index.with_cpl(&positions[3], KEY_BITS).map(|slot| index.node_index(slot)).collect();
        assert_eq!(exact_matches, [NodeIndex(3)]);
        for cpl in 0..12 {
            let count = positions.iter().filter(|position| position.common_prefix(&target) == cpl).count();
            assert_eq!(index.with_cpl(&target, cpl).len(), count, "CPL {cpl}");
        }

        index.remove(&positions[7]);
        assert_eq!(index.node_at(&positions[6]), Some(NodeIndex(6)));
        assert_eq!(index.node_at(&positions[7]), None);
    }
}
