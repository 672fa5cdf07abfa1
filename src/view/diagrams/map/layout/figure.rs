//! The result of a layout: pieces of text that never overlap, relative to the corner of the map.

use std::{collections::BTreeSet, ops::Range};

use ratatui::{layout::Rect, text::Line};

use crate::{
    ui::ClickTarget,
    view::{
        diagrams::map::mark::Mark,
        widgets::{canvas::to_u16, frame::Legend},
    },
};

#[derive(Debug)]
pub(in crate::view::diagrams::map) struct Piece {
    pub(crate) x: usize,
    pub(crate) y: usize,
    pub(crate) line: Line<'static>,
}

#[derive(Debug, Default)]
pub(in crate::view::diagrams::map) struct Figure {
    pub(crate) pieces: Vec<Piece>,
    /// Later targets are on top.
    pub(crate) click_targets: Vec<(Rect, ClickTarget)>,
    pub(crate) legend: Legend,
    /// The marks that the legend has to explain.
    pub(super) marks: BTreeSet<Mark>,
    pub(super) has_arrows: bool,
    /// The columns from the first to the last of the k closest nodes.
    pub(super) closest_columns: Option<Range<usize>>,
}

impl Figure {
    pub(super) fn put(&mut self, x: usize, y: usize, line: impl Into<Line<'static>>) {
        self.pieces.push(Piece { x, y, line: line.into() });
    }

    pub(super) fn is_free(&self, columns: &Range<usize>, y: usize) -> bool {
        let mut row = self.pieces.iter().filter(|piece| piece.y == y);
        row.all(|piece| columns.end <= piece.x || piece.x + piece.line.width() <= columns.start)
    }

    pub(super) fn on_click(&mut self, columns: Range<usize>, y: usize, height: usize, target: Option<ClickTarget>) {
        let area = Rect::new(to_u16(columns.start), to_u16(y), to_u16(columns.len()), to_u16(height));
        if let Some(target) = target
            && !area.is_empty()
        {
            self.click_targets.push((area, target));
        }
    }

    pub(super) fn extend_bracket(&mut self, columns: Range<usize>) {
        let spanned = self.closest_columns.get_or_insert(columns.clone());
        spanned.start = spanned.start.min(columns.start);
        spanned.end = spanned.end.max(columns.end);
    }
}
