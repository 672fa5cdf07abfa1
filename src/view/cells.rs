//! Maps positions in the keyspace to a row of cells: for the whole space, or for the window around a key. Only numbers;
//! the view draws them.
//!
//! ```text
//!   whole    0 ├──────────────════───────────────┤ 1      ═ is the window
//!   window       ├───────────────────────────────┤        all that share the key's first bits
//! ```

use std::ops::RangeInclusive;

use kadscope_engine::dht::Position;

/// A part of the keyspace: all positions that share the leading bits of `around`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Window {
    around: Position,
    bits: u16,
}

impl Window {
    /// Returns the positions that share `bits` leading bits with `around`; with 0, the whole keyspace.
    pub(super) fn new(around: Position, bits: u16) -> Self {
        Self { around, bits: bits.min(224) }
    }

    /// Returns the positions that share exactly `cpl` leading bits with `position`: a bucket's range.
    pub(super) fn beside(position: Position, cpl: u16) -> Self {
        Self::new(position.flipped(cpl), cpl + 1)
    }

    /// Returns the number of leading bits that all positions in it share.
    pub(super) fn bits(&self) -> u16 {
        self.bits
    }

    /// Returns which of `cells` cells a position is in, or `None` if it is outside the window.
    pub(super) fn cell(&self, position: &Position, cells: usize) -> Option<usize> {
        let inside = position.common_prefix(&self.around) >= self.bits && cells > 0;
        inside.then(|| cell_of(bits_from(position, self.bits), cells))
    }

    /// Returns which of `cells` cells of the window `other` this one covers, or `None` if it is not inside.
    pub(super) fn covers_of(&self, other: &Self, cells: usize) -> Option<RangeInclusive<usize>> {
        let is_inside = self.bits >= other.bits && self.around.common_prefix(&other.around) >= other.bits;
        let free = u32::MAX.checked_shr((self.bits - other.bits.min(self.bits)).into()).unwrap_or(0);
        let first = bits_from(&self.around, other.bits) & !free;
        is_inside.then(|| cell_of(first, cells)..=cell_of(first | free, cells))
    }
}

fn cell_of(part: u32, cells: usize) -> usize {
    let cell = (u64::from(part) * u64::try_from(cells).unwrap_or(0)) >> 32;
    usize::try_from(cell).unwrap_or(0)
}

/// Returns the 32 bits from bit `from` on, with zeros beyond the end.
fn bits_from(position: &Position, from: u16) -> u32 {
    let byte = |at: usize| u64::from(position.bytes().get(at).copied().unwrap_or(0));
    let first = usize::from(from / 8);
    let five = (0..5).fold(0, |bits, nth| (bits << 8) | byte(first + nth));
    u32::try_from((five >> (8 - from % 8)) & u64::from(u32::MAX)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_keyspace_is_linear() {
        for nth in 0..200_u32 {
            let position = Position::of(&nth.to_be_bytes());
            let whole = Window::new(position, 0);
            assert_eq!(whole.cell(&position, 256), Some(usize::from(position.bytes()[0])));
        }
    }

    #[test]
    fn window_contains_positions_sharing_its_bits() {
        let around = Position::of(b"key");
        for bits in 0..40 {
            let window = Window::new(around, bits);
            assert!(window.cell(&around, 60).is_some_and(|cell| cell < 60));
            for nth in 0..50_u32 {
                let other = Position::of(&nth.to_be_bytes());
                let shares = other.common_prefix(&around) >= bits;
                assert_eq!(window.cell(&other, 60).is_some(), shares);
            }
        }
        assert_eq!(Window::new(around, 0).cell(&around, 0), None);
    }
}
