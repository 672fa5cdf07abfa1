//! The result of a layout: pieces of text, positioned relative to the map's top left corner.

use std::{collections::BTreeSet, ops::Range};

use ratatui::{layout::Rect, text::Line};

use super::grid::Grid;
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

impl Piece {
    pub(super) fn end(&self) -> usize {
        self.x + self.line.width()
    }
}

#[derive(Debug, Default)]
pub(in crate::view::diagrams::map) struct Drawing {
    pub(crate) pieces: Vec<Piece>,
    /// The clickable areas. Where two overlap, the later one gets the click.
    pub(crate) click_targets: Vec<(Rect, ClickTarget)>,
    pub(crate) legend: Legend,
    /// The marks that the legend has to explain.
    pub(super) marks: BTreeSet<Mark>,
}

impl Drawing {
    pub(super) fn put(&mut self, x: usize, y: usize, line: impl Into<Line<'static>>) {
        self.pieces.push(Piece { x, y, line: line.into() });
    }

    /// Centers a line of text on the column at `index`, and returns the cells that the text occupies.
    pub(super) fn put_centered(
        &mut self,
        grid: &Grid,
        index: usize,
        y: usize,
        line: impl Into<Line<'static>>,
    ) -> Range<usize> {
        let line = line.into();
        let x = grid.centered(index, line.width());
        let cells = x..x + line.width();
        self.put(x, y, line);
        cells
    }

    /// Removes the piece that starts in these cells, and returns it.
    pub(super) fn take(&mut self, cells: Range<usize>, y: usize) -> Option<Piece> {
        let index = self.pieces.iter().position(|piece| piece.y == y && cells.contains(&piece.x))?;
        Some(self.pieces.remove(index))
    }

    pub(super) fn is_free(&self, cells: &Range<usize>, y: usize) -> bool {
        let mut row = self.pieces.iter().filter(|piece| piece.y == y);
        row.all(|piece| cells.end <= piece.x || piece.end() <= cells.start)
    }

    /// Returns the first cell after everything in a row.
    pub(super) fn end_of_row(&self, y: usize) -> usize {
        let row = self.pieces.iter().filter(|piece| piece.y == y);
        row.map(Piece::end).max().unwrap_or(0)
    }

    pub(super) fn on_click(&mut self, cells: Range<usize>, rows: Range<usize>, target: Option<ClickTarget>) {
        self.click_targets.extend(target.map(|target| (to_rect(cells, rows), target)));
    }

    pub(super) fn on_click_behind(&mut self, cells: Range<usize>, rows: Range<usize>, target: Option<ClickTarget>) {
        if let Some(target) = target {
            self.click_targets.insert(0, (to_rect(cells, rows), target));
        }
    }
}

fn to_rect(cells: Range<usize>, rows: Range<usize>) -> Rect {
    Rect::new(to_u16(cells.start), to_u16(rows.start), to_u16(cells.len()), to_u16(rows.len()))
}
