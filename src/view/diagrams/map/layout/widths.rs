//! Divides the width of the chart among its lanes and the text on both sides of them.

/// A network of up to this many nodes is *small*: the chart gives each of them a leaf if it can.
pub(crate) const MAX_NAMED_LEAVES: usize = 8;

/// The widths of the parts of the chart. That of a lane includes the blank before the next one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Widths {
    /// The part before the first lifeline, which has the titles and the names of messages.
    pub(super) left: usize,
    pub(super) leaf: usize,
    pub(super) pile: usize,
    /// The part from the last lifeline on, which has the responses and times.
    pub(super) right: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LaneCount {
    pub(crate) leaves: usize,
    pub(crate) piles: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Left,
    Leaf,
    Pile,
    Right,
}

/// The order in which spare columns are spent, with the width up to which each part grows in its turn.
const GROWTH: [(Part, usize); 17] = [
    (Part::Right, 24),
    (Part::Left, 14),
    (Part::Leaf, 7),
    (Part::Pile, 6),
    (Part::Right, 34),
    (Part::Leaf, 8),
    (Part::Left, 18),
    (Part::Pile, 8),
    (Part::Leaf, 9),
    (Part::Leaf, 11),
    (Part::Left, 21),
    (Part::Leaf, 15),
    (Part::Right, 41),
    (Part::Pile, 11),
    (Part::Leaf, 30),
    (Part::Right, 46),
    (Part::Left, 42),
];
/// Beside piles, the responses make better use of further columns.
const MAX_LEAF_BESIDE_PILES: usize = 9;

impl Widths {
    /// The least widths if every node is a leaf. Long names then take turns on two rows.
    pub(crate) const LEAST: Self = Self { left: 12, leaf: 6, pile: 5, right: 22 };
    /// The widths that must remain if nodes get leaves that they can do without.
    pub(crate) const COMFORTABLE: Self = Self { left: 14, leaf: 8, pile: 7, right: 28 };
    pub(crate) const ROOMY_LEAVES: Self = Self { leaf: Self::COMFORTABLE.leaf, ..Self::LEAST };

    /// Returns the least widths for a tree with piles, whose leaves need room for an ID.
    pub(crate) fn beside_piles(id_width: usize) -> Self {
        Self { leaf: Self::LEAST.leaf.max(id_width + 1), ..Self::LEAST }
    }

    /// Returns the width of a chart. Half of each outer lane lies in the part beside it.
    pub(crate) fn total(self, count: LaneCount) -> usize {
        let narrowest = if count.piles > 0 { self.pile } else { self.leaf };
        self.left + count.leaves * self.leaf + count.piles * self.pile + self.right - narrowest
    }

    /// Widens the parts as far as `width` allows. Leaves come first, until their names fit.
    pub(super) fn grow(mut self, count: LaneCount, name_width: usize, width: usize) -> Self {
        for (part, limit) in [(Part::Leaf, name_width + 1)].into_iter().chain(GROWTH) {
            let limit = if part == Part::Leaf && count.piles > 0 { limit.min(MAX_LEAF_BESIDE_PILES) } else { limit };
            while *self.part_mut(part) < limit {
                let mut wider = self;
                *wider.part_mut(part) += 1;
                if wider.total(count) > width {
                    break;
                }
                self = wider;
            }
        }
        self
    }

    fn part_mut(&mut self, part: Part) -> &mut usize {
        match part {
            Part::Left => &mut self.left,
            Part::Leaf => &mut self.leaf,
            Part::Pile => &mut self.pile,
            Part::Right => &mut self.right,
        }
    }
}
