//! Arranges a tree in an area. The result depends only on the tree, the size and the theme.

mod branches;
mod figure;
mod foot;
mod grid;
mod labels;
mod names;
mod pile;
mod scale;
mod trunk;

use ratatui::layout::Size;

use super::{
    mark::{self, Mark},
    tree::Tree,
};
use crate::view::{Charset, Theme, widgets::frame::Legend};
use figure::Figure;
use grid::Grid;
use scale::Scale;

/// The room for two branches with one line of labels.
pub(super) const MIN_SIZE: Size = Size::new(24, 6);

/// Returns the figure of a tree, which is empty below [`MIN_SIZE`].
pub(super) fn arrange(tree: &Tree, size: Size, theme: &Theme) -> Figure {
    let mut figure = Figure::default();
    if size.width < MIN_SIZE.width || size.height < MIN_SIZE.height {
        return figure;
    }

    let grid = Grid::new(tree, size, theme);
    for (index, top) in pile::draw_all(&mut figure, &grid).into_iter().enumerate() {
        trunk::draw_fork(&mut figure, &grid, index, top);
    }
    trunk::draw_center(&mut figure, &grid);
    labels::draw(&mut figure, &grid);
    if !tree.hides_counts {
        names::draw(&mut figure, &grid);
    }
    figure.legend = legend(&figure, &grid);
    figure
}

fn legend(figure: &Figure, grid: &Grid) -> Legend {
    let theme = grid.theme;
    let marks: Vec<Mark> = figure.marks.iter().copied().filter(|mark| *mark != Mark::Plain).collect();
    let mut legend = mark::legend(&marks, theme);
    let bar = if theme.charset == Charset::Unicode { "▆" } else { pile::PLAIN_BAR };
    match grid.scale {
        _ if !figure.marks.contains(&Mark::Plain) => {}
        Scale::Dots { .. } => legend.push_either("•", theme.quiet, Mark::Plain.meanings()),
        Scale::Braille { .. } => legend.push_either("⣿", theme.quiet, ["one dot per node", "nodes"]),
        Scale::Bars { is_logarithmic: false, .. } => legend.push(bar, theme.frame, "nodes"),
        Scale::Bars { is_logarithmic: true, .. } => {
            legend.push_either(bar, theme.frame, ["nodes, on a log scale", "log scale"]);
        }
    }
    if figure.has_arrows {
        legend.push_either("─▶", theme.accent, ["led to (you queried each)", "you queried each"]);
    }
    legend
}

#[cfg(test)]
mod tests;
