//! The parts of the screen that have no selection, but can be scrolled.

use std::ops::{Index, IndexMut};

use kadscope_engine::dht::Timestamp;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScrollArea {
    /// The explanation of the selected peer, bucket or record.
    Detail,
    /// The notices in the Command pane, which scroll from the newest to the oldest.
    Notices,
}

/// What the last frame has reported about the chart.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ChartStatus {
    #[default]
    Absent,
    Shown {
        scroll_limit: usize,
        /// The number of rows below the tree.
        height: usize,
    },
}

/// The rows of the chart that the user has scrolled back to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChartScroll {
    /// When the user left the present. Later entries are not counted, so that they do not move the rows.
    pub since: Timestamp,
    /// The number of rows below the last one that is shown.
    pub(super) rows: usize,
    /// The height that `rows` refers to, once a frame has reported it.
    pub(super) height: Option<usize>,
}

impl ChartScroll {
    /// Returns the number of rows below the last one of `height`. The first row is the same at any height.
    pub fn rows_below(self, height: usize) -> usize {
        (self.rows + self.height.unwrap_or(height)).saturating_sub(height).max(1)
    }
}

/// Where a frame has shown a page, in terms that hold at another size.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PagePlace {
    /// The width and the height.
    pub size: (u16, u16),
    /// The index of the top entry, such as a paragraph or a field.
    pub entry: usize,
    /// The offset at which that entry is at the top.
    pub scroll: u16,
}

/// A number of rows for each [`ScrollArea`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ScrollOffsets([usize; 2]);

impl ScrollOffsets {
    pub(super) fn scroll_by(&mut self, area: ScrollArea, rows: i32) {
        self[area] = self[area].saturating_add_signed(rows as isize);
    }

    pub(super) fn clamp_to(&mut self, limits: Self) {
        for (offset, limit) in self.0.iter_mut().zip(limits.0) {
            *offset = limit.min(*offset);
        }
    }
}

impl Index<ScrollArea> for ScrollOffsets {
    type Output = usize;

    fn index(&self, area: ScrollArea) -> &usize {
        &self.0[area as usize]
    }
}

impl IndexMut<ScrollArea> for ScrollOffsets {
    fn index_mut(&mut self, area: ScrollArea) -> &mut usize {
        &mut self.0[area as usize]
    }
}
