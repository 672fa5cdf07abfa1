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
const GROWTH: &[(Part, usize)] = &[
    (Part::Left, 12),
    (Part::Right, 24),
    (Part::Left, 14),
    (Part::Leaf, 7),
    (Part::Right, 34),
    (Part::Leaf, 8),
    (Part::Left, 18),
    (Part::Leaf, 11),
    (Part::Left, 21),
    (Part::Leaf, 15),
    (Part::Right, 41),
    (Part::Leaf, 30),
    (Part::Right, 46),
    (Part::Left, 42),
];
const GROWTH_WITH_PILES: &[(Part, usize)] = &[
    (Part::Left, 7),
    (Part::Pile, 4),
    (Part::Right, 17),
    (Part::Leaf, 6),
    (Part::Left, 14),
    (Part::Pile, 5),
    (Part::Right, 19),
    (Part::Pile, 6),
    (Part::Leaf, 7),
    (Part::Left, 16),
    (Part::Right, 24),
    (Part::Pile, 8),
    (Part::Leaf, 9),
    (Part::Right, 34),
    (Part::Pile, 11),
    (Part::Right, 44),
];
const LABEL_WIDTH: usize = "bits matched  ".len();
/// The columns of a response besides its name: the lifeline, two blanks, and words such as "had it".
const LEAST_RESPONSE: usize = 9;

impl Widths {
    /// The least widths if every node is a leaf. Long names then take turns on two rows.
    pub(crate) const LEAST: Self = Self { left: 3, leaf: 6, pile: 3, right: 21 };
    /// The widths that must remain if nodes get leaves that they can do without.
    pub(crate) const COMFORTABLE: Self = Self { left: 14, leaf: 8, pile: 7, right: 28 };
    pub(crate) const ROOMY_LEAVES: Self = Self { left: 12, leaf: Self::COMFORTABLE.leaf, ..Self::LEAST };

    /// Returns the least widths for a tree with piles, which has room for an ID below a leaf and at each head.
    pub(crate) fn beside_piles(id_width: usize) -> Self {
        let leaf = (id_width + 1).max("@ you".len());
        Self { left: leaf.max("hop 1 ".len()), leaf, pile: Self::LEAST.pile, right: id_width + LEAST_RESPONSE }
    }

    /// Returns the width of a chart. Half of each outer lane lies in the part beside it.
    pub(crate) fn total(self, count: LaneCount) -> usize {
        let halves = if count.piles > 0 { self.leaf.midpoint(self.pile).min(self.leaf) } else { self.leaf };
        self.left + count.leaves * self.leaf + count.piles * self.pile + self.right - halves
    }

    /// Widens the parts as far as `width` allows. Leaves come first, until their names fit.
    pub(super) fn grow(mut self, count: LaneCount, name_width: usize, width: usize) -> Self {
        let growth = if count.piles > 0 { GROWTH_WITH_PILES } else { GROWTH };
        for &(part, limit) in [(Part::Leaf, name_width + 1)].iter().chain(growth) {
            while *self.part_mut(part) < limit {
                let mut wider = self;
                // The left part is of use only if a label fits into it.
                *wider.part_mut(part) =
                    if part == Part::Left && limit <= LABEL_WIDTH { limit } else { *self.part_mut(part) + 1 };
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
