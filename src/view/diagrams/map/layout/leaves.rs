//! Arranges a tree whose nodes are all leaves, at the positions that the lifelines below them need.

use std::ops::Range;

use ratatui::text::Span;

use super::{
    columns::{self, Shape},
    drawing::Drawing,
    forks,
    grid::Grid,
    labels, leaf,
};
use crate::view::{Theme, diagrams::map::tree::Tree};

/// The rows of a leaf: its glyph, its name, and what it holds.
const LEAF_HEIGHT: usize = 3;
const EMPTY_WIDTH: usize = "empty".len();
const MAX_KEY_WIDTH: usize = 19;

/// Where the leaves stand.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Spacing {
    pub(crate) width: usize,
    pub(crate) first_x: usize,
    /// The distance from one leaf to the next.
    pub(crate) pitch: usize,
    /// Whether there is room for a heading, and for a row between two forks.
    pub(crate) is_tall: bool,
}

impl Spacing {
    pub(crate) fn x(self, index: usize) -> usize {
        self.first_x + index * self.pitch
    }

    fn span(self, index: usize) -> Range<usize> {
        let start = self.x(index) - (self.pitch - 2) / 2;
        start..start + self.pitch - 1
    }
}

/// The rows of a leaf, from top to bottom.
pub(in crate::view::diagrams::map) type LeafLabel = [Span<'static>; LEAF_HEIGHT];

pub(in crate::view::diagrams::map) fn height(tree: &Tree, spacing: Spacing, theme: &Theme) -> usize {
    let has_last_row = tree.bracket.is_some() || !tree.is_around_key();
    grid(tree, spacing, theme).ground + LEAF_HEIGHT - 1 + usize::from(has_last_row)
}

fn grid<'a>(tree: &'a Tree, spacing: Spacing, theme: &'a Theme) -> Grid<'a> {
    let columns = columns::all_leaves(tree);
    let mut spans = Vec::new();
    let mut index = 0;
    for column in &columns {
        let span = spacing.span(index);
        spans.push(match column.shape {
            Shape::Empty => span.start - 1 - EMPTY_WIDTH..span.start - 1,
            Shape::Center if tree.is_around_key() => span.start..span.end.min(span.start + MAX_KEY_WIDTH),
            _ => span,
        });
        index += usize::from(column.shape != Shape::Empty);
    }
    Grid::for_leaves(tree, theme, spacing.width, (columns, spans), spacing.is_tall)
}

/// Lays out a tree. `labels` has one entry for each node, from left to right.
pub(in crate::view::diagrams::map) fn arrange(
    tree: &Tree,
    spacing: Spacing,
    labels: Vec<LeafLabel>,
    theme: &Theme,
) -> Drawing {
    let grid = grid(tree, spacing, theme);
    let mut drawing = Drawing::default();
    let mut labels = labels.into_iter();
    let mut tops = Vec::new();
    for (index, column) in grid.columns.iter().enumerate() {
        if column.shape == Shape::Empty {
            tops.push(grid.fork_y_of(index) + 1);
            drawing.put_centered(&grid, index, tops[index], Span::styled("empty", theme.quiet));
        } else if let Some(label) = labels.next() {
            tops.push(grid.ground - 1);
            for (y, span) in (tops[index]..).zip(label) {
                drawing.put_centered(&grid, index, y, span);
            }
            let target = grid.node_of(index).and_then(|node| node.on_click);
            drawing.on_click(grid.spans[index].clone(), tops[index]..tops[index] + LEAF_HEIGHT, target);
        } else {
            tops.push(leaf::draw(&mut drawing, &grid, index));
        }
    }
    forks::draw(&mut drawing, &grid, &tops);

    let last_row = grid.ground + LEAF_HEIGHT - 1;
    if let Some(bracket) = labels::plan_bracket(&grid) {
        drawing.put(bracket.x, last_row, bracket.line);
    } else if !tree.is_around_key() {
        labels::draw_buckets(&mut drawing, &grid, last_row);
    }
    if spacing.is_tall {
        labels::draw_heading(&mut drawing, &grid);
    }
    drawing
}
