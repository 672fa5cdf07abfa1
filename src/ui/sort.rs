//! The order of lists that the user sorts.

use strum::VariantArray;

use kadscope_engine::dht::Distance;

/// A column that a list can be sorted by. Its variants are in the order of the screen.
pub trait SortColumn: VariantArray + PartialEq + Copy {
    /// Returns whether its values ascend from row to row by default: names and states do, numbers descend.
    fn rises(self) -> bool;
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Sort<C> {
    pub by: C,
    pub is_reversed: bool,
}

impl<C: SortColumn> Sort<C> {
    /// Returns the reverse order, or else the next column in its default order.
    pub(super) fn changed(self, reverse: bool) -> Self {
        let by = if reverse { self.by } else { next_variant(self.by) };
        Self { by, is_reversed: reverse && !self.is_reversed }
    }

    /// Returns whether the values of a column ascend from row to row; `None` if the list is not sorted by it.
    pub fn rises(self, column: C) -> Option<bool> {
        (self.by == column).then(|| column.rises() != self.is_reversed)
    }

    /// Returns the sort value of a row from that in the default order.
    pub(super) fn rank(self, rank: u128) -> u128 {
        if self.is_reversed { u128::MAX - rank } else { rank }
    }
}

/// Returns the variant after this one, and the first after the last.
pub(super) fn next_variant<T: VariantArray + PartialEq + Copy>(value: T) -> T {
    let mut from_here = T::VARIANTS.iter().cycle().skip_while(|other| **other != value);
    *from_here.nth(1).unwrap_or(&value)
}

/// Returns the first half of a distance: enough to sort by, since no two peers share it by chance.
pub(super) fn leading(distance: &Distance) -> u128 {
    distance.bytes().first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes))
}
