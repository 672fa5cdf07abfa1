//! Draws a lookup's requests below the tree, one line per hop. Every line starts at "you", because no request is
//! forwarded.
//!
//! ```text
//! @ you                             n76  n13  ◆ key
//!   │                              ╰ 2 closest ╯
//!   ├ 1 ───●─●───● you ask 3 that you know
//!   ╰ 2 ─ then 2 that they named ────●────●
//! ```

use std::ops::Range;

use ratatui::text::Span;

use super::{
    columns::Shape,
    drawing::{Drawing, Piece},
    grid::Grid,
};
use crate::view::diagrams::map::{mark::Mark, tree::MarkedRequest};

/// The width of the start of a line, such as `├ 1 `.
const HEAD_WIDTH: usize = 4;

pub(super) fn draw(drawing: &mut Drawing, grid: &Grid) {
    let (Some(requests), Some(own_column)) = (&grid.tree.requests, grid.own_column) else { return };
    let rows = grid.hop_rows();
    let hop_count = requests.iter().map(|request| request.hop).max().unwrap_or(0);
    let line_count = hop_count.min(rows.len());
    if line_count == 0 {
        return;
    }

    let x = grid.stem_x(own_column);
    for y in grid.ground..rows.start {
        if drawing.is_free(&(x..x + 1), y) {
            drawing.put(x, y, Span::styled("│", grid.theme.accent));
        }
    }
    for (hop, y) in (1..=line_count).zip(rows) {
        // If the rows run out, the last line also takes all later hops.
        let is_on_line = |request: &&MarkedRequest| request.hop.min(line_count) == hop;
        let corner = if hop == line_count { "╰" } else { "├" };
        let suffix = if hop == line_count && hop < hop_count { '+' } else { ' ' };
        drawing.put(x, y, vec![Span::styled(corner, grid.theme.accent), Span::raw(format!(" {hop}{suffix}"))]);

        let mut line = HopLine { grid, y, start: x + HEAD_WIDTH, pieces: Vec::new() };
        for index in 0..grid.columns.len() {
            let marks: Vec<Mark> = grid.requests_below(index).filter(is_on_line).map(|request| request.mark).collect();
            line.add_marks(index, &marks);
            drawing.marks.extend(marks);
        }
        line.add_label(hop, requests.iter().filter(is_on_line).count());
        line.draw(drawing);
    }
}

/// What follows the number of a hop.
struct HopLine<'a> {
    grid: &'a Grid<'a>,
    y: usize,
    start: usize,
    /// The marks and the label, from left to right.
    pieces: Vec<Piece>,
}

impl HopLine<'_> {
    fn add(&mut self, x: usize, span: Span<'static>) {
        let index = self.pieces.partition_point(|piece| piece.x < x);
        self.pieces.insert(index, Piece { x, y: self.y, line: span.into() });
    }

    /// Centers marks below a column. Those that do not fit are counted, as in `●●●+7`.
    fn add_marks(&mut self, index: usize, marks: &[Mark]) {
        if marks.is_empty() {
            return;
        }
        let span = &self.grid.spans[index];
        let cells = span.start.max(self.start)..span.end;
        let stride = if 2 * marks.len() <= cells.len() { 2 } else { 1 };
        let left = match self.grid.columns[index].shape {
            Shape::Leaf => self.grid.stem_x(index),
            _ => cells.start + cells.len().saturating_sub((marks.len() - 1) * stride + 1) / 2,
        };

        let mut shown = marks.len();
        if shown > cells.len() {
            shown = cells.len().saturating_sub(format!("+{}", marks.len()).len());
            self.add(left + shown, Span::raw(format!("+{}", marks.len() - shown)));
        }
        for (x, mark) in (left..).step_by(stride).zip(&marks[..shown]) {
            self.add(x, mark.to_span(self.grid.theme));
        }
    }

    /// Writes the longest label that fits before or after the marks, or failing that, between them.
    fn add_label(&mut self, hop: usize, count: usize) {
        let wordings = match hop {
            1 => [format!("you ask {count} that you know"), format!("you ask {count}")],
            2 => [format!("then {count} that they named"), format!("then {count}")],
            _ => [format!("then {count} more"), format!("then {count}")],
        };
        let gaps = self.gaps();
        let end = self.pieces.last().map_or(self.start, Piece::end);
        for label in wordings {
            // Inside the line, a label has a blank and a dash on each side.
            let gap = gaps.iter().find(|gap| label.len() + 4 <= gap.len());
            let fits_after = end + label.len() < self.grid.width;
            match gap {
                Some(gap) if gap.start == self.start || !fits_after => {
                    return self.add(gap.start + 1, Span::raw(format!(" {label} ")));
                }
                _ if fits_after => return self.add(end, Span::raw(format!(" {label}"))),
                _ => {}
            }
        }
    }

    /// Returns the free cells before each piece.
    fn gaps(&self) -> Vec<Range<usize>> {
        let starts = [self.start].into_iter().chain(self.pieces.iter().map(Piece::end));
        starts.zip(&self.pieces).map(|(start, piece)| start..piece.x).collect()
    }

    fn draw(self, drawing: &mut Drawing) {
        for gap in self.gaps() {
            drawing.put(gap.start, self.y, Span::styled("─".repeat(gap.len()), self.grid.theme.accent));
        }
        drawing.pieces.extend(self.pieces);
    }
}
