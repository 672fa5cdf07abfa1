//! Draws the nodes of one branch: its marks, and above them the dots or the bar.

use std::{cmp::Reverse, iter};

use ratatui::text::{Line, Span};

use super::{
    branches::Branch,
    figure::Figure,
    foot::{self, Item},
    grid::Grid,
    scale::{STEPS_PER_CELL, Scale},
};
use crate::view::{
    Charset,
    diagrams::map::{mark::Mark, tree::Prominence},
};

/// Replaces the blocks if they would become the same ASCII character as a holder.
pub(super) const PLAIN_BAR: &str = "▒";
const BLOCKS: [&str; STEPS_PER_CELL] = ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];
/// Braille characters with no dot up to eight, filled from the bottom.
const BRAILLE: [&str; STEPS_PER_CELL + 1] = [" ", "⡀", "⣀", "⣄", "⣤", "⣦", "⣶", "⣷", "⣿"];

/// Draws the nodes of all branches, and returns the highest row of each pile.
pub(super) fn draw_all(figure: &mut Figure, grid: &Grid) -> Vec<usize> {
    let mut largest_first: Vec<usize> = (0..grid.branches.len()).collect();
    largest_first.sort_by_key(|index| Reverse(grid.branches[*index].count));

    let mut tops = vec![0; largest_first.len()];
    // A mark is larger than a dot, so marks could make a branch tower over a larger one.
    let mut max_height = usize::MAX;
    for index in largest_first {
        tops[index] = draw(figure, grid, index, max_height);
        max_height = grid.ground - tops[index];
    }
    tops
}

fn draw(figure: &mut Figure, grid: &Grid, index: usize, max_height: usize) -> usize {
    let branch = &grid.branches[index];
    let fork_y = grid.fork_y(index);
    figure.on_click(grid.columns(index), fork_y, grid.name_rows().start - fork_y, branch.levels[0].on_branch_click);
    if grid.tree.hides_counts {
        figure.put(grid.stem_x(index), grid.ground - 1, Span::styled("?", grid.theme.strong));
        return grid.ground - 1;
    }

    let room = grid.ground - fork_y - 1;
    let has_bar = matches!(grid.scale, Scale::Bars { .. }) && branch.has_pile();
    let has_closest = branch.nodes.iter().any(|node| node.prominence == Prominence::Closest);
    // Bars are easiest to compare above a single row of marks, but the closest nodes may cover all but the top of one.
    let preferred = match (has_bar, has_closest) {
        (true, false) => 1,
        (true, true) => grid.scale.bar_steps(branch.count).div_ceil(STEPS_PER_CELL),
        (false, _) => max_height,
    };
    let foot = foot::arrange(grid, branch, preferred, room);
    let rest = branch.count.saturating_sub(foot.iter().flatten().map(|item| item.count).sum());
    // The first row is kept for marks, so that a pile does not jump when a lookup reaches it.
    let foot_height = foot.len().max(1);
    let rows = match grid.scale {
        Scale::Dots { per_row, stride } => {
            figure.marks.extend(branch.tallies.keys());
            dot_rows(grid, branch, rest, per_row, stride)
        }
        Scale::Braille { width } => braille_rows(grid, rest, width),
        // Above a branch whose nodes are all marked, a bar would suggest more of them.
        Scale::Bars { .. } if !has_bar || branch.nodes.len() == branch.count => Vec::new(),
        Scale::Bars { .. } => bar_rows(grid, branch.count).skip(foot_height - 1).collect(),
    };
    if !rows.is_empty() {
        figure.marks.insert(Mark::Plain);
    }

    let base = grid.ground - foot_height;
    let top = base - rows.len();
    let closest = branch.levels.iter().rev().find_map(|level| level.on_pile_click);
    figure.on_click(grid.columns(index), top, rows.len(), closest);
    for (y, row) in (top..base).rev().zip(rows) {
        figure.put(grid.centered(index, row.width()), y, row);
    }
    for (y, row) in (base..grid.ground).rev().zip(foot) {
        draw_marks(figure, grid, index, y, row);
    }
    top
}

fn draw_marks(figure: &mut Figure, grid: &Grid, index: usize, y: usize, items: Vec<Item>) {
    let width = items.iter().map(|item| item.line.width() + 1).sum::<usize>() - 1;
    let mut x = grid.centered(index, width);
    for item in items.into_iter().rev() {
        let end = x + item.line.width();
        if item.is_closest {
            figure.extend_bracket(x..end);
        }
        // "@ you" explains itself.
        if item.mark != Mark::ThisNode || end == x + 1 {
            figure.marks.insert(item.mark);
        }
        figure.on_click(x..end, y, 1, item.on_click);
        figure.put(x, y, item.line);
        x = end + 1;
    }
}

/// Returns the rows of a pile from the bottom up. A fault replaces the dot of its node.
fn dot_rows(grid: &Grid, branch: &Branch, count: usize, per_row: usize, stride: usize) -> Vec<Line<'static>> {
    let tallied = branch.tallies.iter().flat_map(|(mark, count)| iter::repeat_n(*mark, *count));
    let mut dots: Vec<Mark> = tallied.chain(iter::repeat(Mark::Plain)).take(count).collect();
    // On top, faults cannot be mistaken for those of the closest nodes.
    dots.sort_by_key(|dot| (*dot != Mark::InTable, *dot != Mark::Plain));
    let to_line = |row: &[Mark]| {
        let cells = row.iter().flat_map(|dot| [Span::raw(" ".repeat(stride - 1)), dot.to_span(grid.theme)]);
        cells.skip(1).collect()
    };
    dots.chunks(per_row).map(to_line).collect()
}

fn braille_rows(grid: &Grid, count: usize, width: usize) -> Vec<Line<'static>> {
    let per_row = width * STEPS_PER_CELL;
    let per_layer = 2 * width;
    let to_line = |below: usize| {
        let dots = (count - below).min(per_row);
        let in_cell = |cell: usize| 2 * (dots / per_layer) + (dots % per_layer).saturating_sub(2 * cell).min(2);
        let cells: String = (0..width).map(|cell| BRAILLE[in_cell(cell)]).collect();
        Line::from(Span::styled(cells.trim_end().to_owned(), grid.theme.quiet))
    };
    (0..count).step_by(per_row).map(to_line).collect()
}

fn bar_rows(grid: &Grid, count: usize) -> impl Iterator<Item = Line<'static>> {
    let steps = grid.scale.bar_steps(count);
    let width = (grid.pile_width() / 2) | 1;
    (0..steps).step_by(STEPS_PER_CELL).map(move |below| {
        let block = BLOCKS[(steps - below).min(STEPS_PER_CELL) - 1];
        let glyph = if grid.theme.charset == Charset::Unicode { block } else { PLAIN_BAR };
        Span::styled(glyph.repeat(width), grid.theme.frame).into()
    })
}
