//! The nodes in the order of their positions. Those that share leading bits are adjacent, so nodes close to a position are
//! found without a look at the others.
//!
//! ```text
//!   0001  0010 │ 0110  0111 ║ 1000  1011  1101      seen from 0110: first 0111, then 0010, 0001, 1101, …
//! ```

use std::{
    iter,
    ops::{Range, RangeInclusive},
    sync::Arc,
};

use crate::dht::{KEY_BITS, Position};

/// The numbers of nodes, sorted by position. Copies are shared until nodes are added.
#[derive(Clone, Debug, Default)]
pub struct ByPosition(Arc<Vec<(Position, u32)>>);

impl ByPosition {
    /// Adds nodes.
    pub fn extend(&mut self, nodes: impl IntoIterator<Item = (Position, usize)>) {
        let sorted = Arc::make_mut(&mut self.0);
        let before = sorted.len();
        sorted
            .extend(nodes.into_iter().map(|(position, number)| (position, u32::try_from(number).unwrap_or(u32::MAX))));
        match sorted[before..] {
            [] => {}
            [one] => {
                let at = sorted[..before].partition_point(|other| *other < one);
                sorted[at..].rotate_right(1);
            }
            _ => sorted.sort(), // which is quick if the first part is in order
        }
    }

    pub fn remove(&mut self, position: &Position) {
        if let Ok(at) = self.find(position) {
            Arc::make_mut(&mut self.0).remove(at);
        }
    }

    fn find(&self, position: &Position) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| other.cmp(position))
    }

    /// Returns the number of the node at this position.
    pub fn number_at(&self, position: &Position) -> Option<usize> {
        self.find(position).ok().map(|at| self.number(at))
    }

    /// Returns the places of all nodes.
    pub fn all(&self) -> Range<usize> {
        0..self.0.len()
    }

    /// Returns the number of the node at a place.
    pub fn number(&self, place: usize) -> usize {
        self.0[place].1 as usize
    }

    /// Returns the first place in a range at which `is_after` holds. It must hold for all later ones, too.
    fn first_after(&self, range: &Range<usize>, is_after: impl Fn(&Position) -> bool) -> usize {
        range.start + self.0[range.clone()].partition_point(|(position, _)| !is_after(position))
    }

    /// Divides places whose nodes share all bits before this one: into those without the bit, and those with it.
    pub fn halves(&self, range: Range<usize>, bit: u16) -> [Range<usize>; 2] {
        let ones = self.first_after(&range, |position| has_bit(position, bit));
        [range.start..ones, ones..range.end]
    }

    /// Does the same, with those first that share the bit with a position.
    pub fn nearer_half(&self, range: Range<usize>, bit: u16, to: &Position) -> [Range<usize>; 2] {
        let [zeros, ones] = self.halves(range, bit);
        if has_bit(to, bit) { [ones, zeros] } else { [zeros, ones] }
    }

    /// Returns the places of the nodes that share exactly this many bits with a position.
    pub fn beside(&self, position: &Position, cpl: u16) -> Range<usize> {
        let near = self.with_prefix(position, cpl);
        if cpl < KEY_BITS { self.nearer_half(near, cpl, position)[1].clone() } else { near }
    }

    /// Returns the places of the nodes that share at least `bits` bits with a position.
    fn with_prefix(&self, position: &Position, bits: u16) -> Range<usize> {
        let mut near = self.all();
        for bit in 0..bits {
            if near.is_empty() {
                break;
            }
            [near, _] = self.nearer_half(near, bit, position);
        }
        near
    }

    /// Returns the places of the nodes whose common prefix length with `center` is in a range. They lie on both sides of
    /// the nodes that share more bits.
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

    /// Returns the numbers of all nodes by their distance to a position: the closest first, or the farthest. With `after`,
    /// begins after the node there.
    pub fn by_distance(&self, to: Position, is_away: bool, after: Option<Position>) -> impl Iterator<Item = usize> {
        let mut open = Vec::new(); // the places still to visit, the next ones last
        let mut near = self.all();
        if let Some(after) = after {
            for bit in 0..KEY_BITS {
                let [nearer, farther] = self.nearer_half(near, bit, &to);
                let is_nearer = has_bit(&after, bit) == has_bit(&to, bit);
                let (mine, other) = if is_nearer { (nearer, farther) } else { (farther, nearer) };
                if is_nearer == is_away {
                    open.push((other, bit + 1));
                }
                near = mine;
                if near.len() <= 1 {
                    break;
                }
            }
        } else {
            open.push((near, 0));
        }
        iter::from_fn(move || {
            loop {
                let (near, bit) = open.pop()?;
                if near.len() > 1 && bit < KEY_BITS {
                    let [nearer, farther] = self.nearer_half(near, bit, &to);
                    let (next, later) = if is_away { (nearer, farther) } else { (farther, nearer) };
                    open.extend([(later, bit + 1), (next, bit + 1)]);
                } else if !near.is_empty() {
                    return Some(self.number(near.start));
                }
            }
        })
    }
}

fn has_bit(position: &Position, bit: u16) -> bool {
    let (byte, bit) = (usize::from(bit / 8), bit % 8);
    position.bytes()[byte] & (0x80 >> bit) != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_found_by_distance_from_any_place() {
        let positions: Vec<Position> = (0..300_u32).map(|number| Position::of(&number.to_be_bytes())).collect();
        let mut sorted = ByPosition::default();
        sorted.extend(positions[..200].iter().copied().zip(0..));
        for (number, position) in positions.iter().enumerate().skip(200) {
            sorted.extend([(*position, number)]);
        }
        let to = Position::of(b"key");
        let mut whole: Vec<usize> = (0..300).collect();
        whole.sort_by_key(|number| positions[*number].distance(&to));
        assert!(sorted.by_distance(to, true, None).eq(whole.iter().copied()));
        assert!(sorted.by_distance(to, false, None).eq(whole.iter().rev().copied()));
        for (at, number) in whole.iter().enumerate() {
            let around = |is_away| sorted.by_distance(to, is_away, Some(positions[*number]));
            assert!(around(true).eq(whole[at + 1..].iter().copied()), "{at}");
            assert!(around(false).eq(whole[..at].iter().rev().copied()), "{at}");
        }
        assert_eq!(sorted.beside(&positions[3], KEY_BITS).map(|place| sorted.number(place)).collect::<Vec<_>>(), [3]);
        for cpl in 0..12 {
            let there = positions.iter().filter(|position| position.common_prefix(&to) == cpl).count();
            assert_eq!(sorted.beside(&to, cpl).len(), there);
        }
        sorted.remove(&positions[7]);
        assert_eq!([6, 7].map(|number| sorted.number_at(&positions[number])), [Some(6), None]);
    }
}
