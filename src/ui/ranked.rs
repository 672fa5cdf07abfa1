//! Long lists that the user sorts. Only the rows that are read get sorted: showing a screenful of ten thousand takes one
//! pass, not a full sort.

use std::{cmp::Reverse, collections::BinaryHeap, iter};

use strum::VariantArray;

use super::{
    Row,
    rows::{Place, Rows},
};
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
    /// Returns the next column in its default order.
    #[must_use]
    pub fn next(self) -> Self {
        Self { by: next_variant(self.by), is_reversed: false }
    }

    #[must_use]
    pub fn reversed(self) -> Self {
        Self { is_reversed: !self.is_reversed, ..self }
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

/// Rows as sort value and number: the lowest value comes first, and among equals the lowest number.
#[derive(Clone, Debug, Default)]
pub(super) struct Ranked(pub(super) Vec<(u128, usize)>);

impl Ranked {
    /// Returns the rows around a place. `find` returns a row's sort value and number, and `row` the row with a number.
    pub(super) fn rows<'a, T: 'a>(
        &self,
        place: Place,
        find: impl Fn(Row) -> Option<(u128, usize)>,
        row: impl Fn(usize) -> (Row, T) + Copy + 'a,
    ) -> Rows<'a, T> {
        let from = match place {
            Place::Top => None, // less than any row
            Place::Row(row) => find(row).filter(|row| self.0.contains(row)),
            Place::Bottom => Some((u128::MAX, usize::MAX)),
        };
        // With room for all: a vector that grows would copy its megabytes several times per frame.
        let (mut above, mut below) = (Vec::with_capacity(self.0.len()), Vec::with_capacity(self.0.len()));
        above.extend(self.0.iter().copied().filter(|row| Some(*row) < from));
        below.extend(self.0.iter().copied().filter(|row| Some(*row) > from).map(Reverse));
        let (mut above, mut below) = (BinaryHeap::from(above), BinaryHeap::from(below));
        Rows::new(
            iter::from_fn(move || above.pop()).map(move |(_, number)| row(number)),
            from.filter(|_| place != Place::Bottom).map(|(_, number)| row(number)),
            iter::from_fn(move || below.pop()).map(move |Reverse((_, number))| row(number)),
        )
    }
}

/// Returns the first half of a distance: enough to sort by, since no two peers share it by chance.
pub(super) fn leading(distance: &Distance) -> u128 {
    distance.bytes().first_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes))
}
