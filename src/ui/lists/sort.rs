//! Sort orders for the lists that the user can sort.

use strum::VariantArray;

use kadscope_engine::dht::Distance;

/// A column that a list can be sorted by. Variants must be declared in the order of the columns on the screen.
pub trait SortColumn: VariantArray + PartialEq + Copy {
    /// Returns whether the column's displayed values ascend unless the user reverses the order. For example, names
    /// ascend, while counts descend.
    fn ascends_by_default(self) -> bool;
}

/// The column and direction by which a list is sorted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Sort<C> {
    pub column: C,
    pub is_reversed: bool,
}

/// A change to a sort order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::ui) enum SortChange {
    /// Sort by the next column, in its default direction.
    NextColumn,
    Reverse,
}

impl<C: SortColumn> Sort<C> {
    /// Returns the order that results from `change`.
    pub(in crate::ui) fn changed(self, change: SortChange) -> Self {
        match change {
            SortChange::NextColumn => Self { column: next_variant(self.column), is_reversed: false },
            SortChange::Reverse => Self { column: self.column, is_reversed: !self.is_reversed },
        }
    }

    /// Returns whether the values in `column` ascend, or `None` if the list is sorted by another column.
    pub fn is_ascending(self, column: C) -> Option<bool> {
        (self.column == column).then(|| column.ascends_by_default() != self.is_reversed)
    }

    /// Reverses `items` if the user has reversed the sort order. They must be passed in the column's default order.
    pub(super) fn reverse_if_needed<T>(self, items: &mut [T]) {
        if self.is_reversed {
            items.reverse();
        }
    }

    /// Inverts a row's rank if the user has reversed the sort order. Lower ranks come first.
    pub(super) fn apply_direction(self, rank: u128) -> u128 {
        if self.is_reversed { u128::MAX - rank } else { rank }
    }
}

/// Returns the variant after `value`, wrapping around at the end.
pub(in crate::ui) fn next_variant<T: VariantArray + PartialEq + Copy>(value: T) -> T {
    T::VARIANTS.iter().copied().cycle().skip_while(|variant| *variant != value).nth(1).unwrap_or(value)
}

/// Returns the upper 128 bits of a distance. They are enough to sort by, since no two peers share them by chance.
pub(super) fn distance_rank(distance: &Distance) -> u128 {
    distance.bytes().first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes))
}

/// Returns a rank that sorts larger counts first.
pub(super) fn descending_rank(count: usize) -> u128 {
    u128::MAX - count as u128
}
