//! The geometry of the map: how its area is divided into boxes, and where a node goes inside a box.

use ratatui::layout::Rect;

use crate::view::widgets::canvas::{split_left, split_top, to_u16};
use kadscope_engine::dht::Position;

/// The parameters of the polynomial hash that scatters nodes over a box. Both are prime.
const HASH_MULTIPLIER: usize = 131;
const HASH_MODULUS: usize = 1_000_003;

/// The smallest box, including its frame.
const MIN_WIDTH: u16 = 16;
const MIN_HEIGHT: u16 = 3;
/// The innermost box holds the nodes that matter most, so it gets more room.
const MIN_INNER_WIDTH: u16 = 20;
const MIN_INNER_HEIGHT: u16 = 4;

/// Splits boxes off an area, from the left or the top, until there are `max_count` or the rest is too small.
///
/// A box takes two fifths of what is left instead of half, so that more of them fit.
pub(super) fn split(area: Rect, max_count: usize) -> Vec<Rect> {
    let mut boxes = Vec::new();
    let mut rest = area;
    while boxes.len() + 1 < max_count {
        let can_split_left = rest.width >= MIN_WIDTH + MIN_INNER_WIDTH && rest.height >= MIN_INNER_HEIGHT;
        let can_split_top = rest.height >= MIN_HEIGHT + MIN_INNER_HEIGHT && rest.width >= MIN_INNER_WIDTH;
        // A character cell is about twice as high as it is wide, so a box with 2.5 columns per line looks wide.
        let is_wide = u32::from(rest.width) * 2 >= u32::from(rest.height) * 5;
        let (outer, inner) = if can_split_left && (is_wide || !can_split_top) {
            split_left(rest, (rest.width / 5 * 2).max(MIN_WIDTH))
        } else if can_split_top {
            split_top(rest, (rest.height * 2 / 5).max(MIN_HEIGHT))
        } else {
            break;
        };
        boxes.push(outer);
        rest = inner;
    }
    boxes.push(rest);
    boxes
}

/// Returns how many nodes can be drawn in an area while leaving some cells free for labels.
pub(super) fn capacity(area: Rect) -> usize {
    area.area() as usize * 3 / 4
}

/// The cells inside a box, and which of them are taken.
pub(super) struct Slots {
    area: Rect,
    /// The number of columns from one slot to the next.
    spacing: u16,
    is_taken: Vec<bool>,
}

impl Slots {
    /// Returns empty slots for `count` nodes. They have a blank between them if there is room.
    pub(super) fn new(area: Rect, count: usize) -> Self {
        let spaced_slots = usize::from(area.width.div_ceil(2)) * usize::from(area.height);
        let spacing = if count + 2 <= spaced_slots { 2 } else { 1 };
        Self { area, spacing, is_taken: vec![false; area.area() as usize] }
    }

    /// Takes `width` cells for a node: at the slot that its hash picks, or at the next free one.
    pub(super) fn take(&mut self, position: &Position, width: u16) -> Option<Rect> {
        let per_line = usize::from(self.area.width.div_ceil(self.spacing));
        let count = per_line * usize::from(self.area.height);
        // The leading bits are alike within a box, and nodes with their own names may have zeros at the end.
        let hash = position
            .bytes()
            .iter()
            .fold(0_usize, |hash, byte| hash.wrapping_mul(HASH_MULTIPLIER).wrapping_add((*byte).into()) % HASH_MODULUS);
        for probe in 0..count {
            let slot = (hash + probe) % count;
            let x = self.area.x + to_u16(slot % per_line) * self.spacing;
            let y = self.area.y + to_u16(slot / per_line);
            // A label needs a blank after it.
            let padded_width = if width > 1 { (width + 1).min(self.area.right() - x).max(width) } else { 1 };
            if self.take_cells(x, y, padded_width) {
                return Some(Rect::new(x, y, width, 1));
            }
        }
        None
    }

    /// Takes `width` cells from a position to the right if all of them are free. Returns whether it did.
    fn take_cells(&mut self, x: u16, y: u16, width: u16) -> bool {
        if x < self.area.x || x.saturating_add(width) > self.area.right() {
            return false;
        }
        let start = usize::from(y - self.area.y) * usize::from(self.area.width) + usize::from(x - self.area.x);
        let cells = &mut self.is_taken[start..start + usize::from(width)];
        if cells.contains(&true) {
            return false;
        }
        cells.fill(true);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn boxes_cover_their_area_without_overlapping() {
        for (width, height) in [(20, 4), (45, 12), (70, 23), (248, 60)] {
            let area = Rect::new(3, 2, width, height);
            let boxes = split(area, 20);
            assert_eq!(boxes.iter().map(|area| area.area()).sum::<u32>(), area.area(), "{area}");
            for (index, one) in boxes.iter().enumerate() {
                assert!(boxes[..index].iter().all(|other| !other.intersects(*one)), "{area}");
            }
        }
    }

    #[test]
    fn every_node_gets_its_own_cell_up_to_capacity() {
        let area = Rect::new(5, 5, 13, 4);
        let count = capacity(area);
        let mut slots = Slots::new(area, count);
        let places: HashSet<Rect> =
            (0..count).filter_map(|index| slots.take(&Position::from_preimage(&index.to_be_bytes()), 1)).collect();
        assert_eq!(places.len(), count);
    }
}
