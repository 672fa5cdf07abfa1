//! Arranges a tree in an area. The result depends only on the tree, the room and the theme.
//!
//! `columns` groups the nodes into columns, `grid` positions the columns, and `forks`, `leaf`, `pile`, `labels` and
//! `hops` each draw one part into a [`Drawing`].
//!
//! A *column* is a leaf, a pile, a run of empty levels or the center, and is several terminal *cells* wide. Its *stem*
//! is the vertical line that leads down to it. Leaves and piles stand on the *ground*, with their labels below it.

pub(super) mod buckets;
mod columns;
mod drawing;
mod forks;
mod grid;
mod hops;
mod labels;
pub(super) mod lanes;
mod leaf;
mod pile;
mod ruler;
mod scale;
pub(super) mod widths;

use ratatui::layout::Size;

use super::{
    mark::{self, Mark},
    tree::Tree,
};
use crate::view::{Theme, widgets::frame::Legend};
use columns::Shape;
pub(super) use drawing::Drawing;
use grid::Grid;
use scale::Scale;

/// The smallest area in which a map is drawn. It has room for two piles and the center.
pub(super) const MIN_SIZE: Size = Size::new(24, 6);

#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    pub(super) size: Size,
    /// The height that remains when captions and results are long. The columns are chosen for this height, so that they
    /// do not move as those texts change.
    pub(super) least_height: u16,
}

/// Lays out a tree as positioned pieces of text. The result is empty if the room is smaller than [`MIN_SIZE`].
pub(super) fn arrange(tree: &Tree, room: Room, theme: &Theme) -> Drawing {
    let mut drawing = Drawing::default();
    if room.size.width < MIN_SIZE.width || room.size.height < MIN_SIZE.height {
        return drawing;
    }

    let grid = Grid::new(tree, room, theme);
    let bracket = labels::plan_bracket(&grid);
    let mut tops = Vec::new();
    for (index, column) in grid.columns.iter().enumerate() {
        tops.push(match column.shape {
            Shape::Pile => {
                let rows = labels::rows_below_ground(&grid, index, bracket.as_ref());
                pile::draw(&mut drawing, &grid, index, grid.ground..grid.ground + rows)
            }
            Shape::Leaf | Shape::Empty | Shape::Center => leaf::draw(&mut drawing, &grid, index),
        });
    }
    forks::draw(&mut drawing, &grid, &tops, true);
    labels::draw(&mut drawing, &grid, bracket);
    hops::draw(&mut drawing, &grid);
    drawing.legend = legend(&drawing, &grid);
    drawing
}

fn legend(drawing: &Drawing, grid: &Grid) -> Legend {
    let theme = grid.theme;
    let mass = match grid.scale {
        Scale::Glyphs { .. } => None,
        Scale::Braille { per_dot: 1, .. } => Some(("⣿", theme.quiet, "one dot per node")),
        Scale::Braille { .. } => Some(("⣿", theme.quiet, "nodes")),
        Scale::Bars { .. } => Some((scale::bar_glyph(theme), theme.frame, "nodes")),
    };
    let mut marks: Vec<Mark> = drawing.marks.iter().copied().collect();
    // If piles are drawn as Braille dots or bars, their legend entry also covers the glyph of a single plain node.
    let plain = marks.pop_if(|mark| *mark == Mark::Plain && mass.is_some());
    let mut legend = mark::legend(&marks, theme);
    if let Some((glyph, style, meaning)) = mass {
        let style = plain.map_or(style, |plain| plain.style(theme));
        let glyphs = plain.map_or_else(|| glyph.to_owned(), |plain| format!("{glyph} {}", plain.glyph()));
        legend.push_either(glyphs, style, [meaning, "nodes"]);
    }
    if grid.tree.is_around_key() {
        legend.push_either("◆", theme.mark, ["the key's place, not a node", "key, not a node"]);
    }
    legend
}

#[cfg(test)]
mod tests;
