//! Draws the nodes of one branch: its marks, and above them the dots or the bar.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use super::{
    branches::Branch,
    figure::Figure,
    foot::{self, Dot, Item},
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
    let has_bar = matches!(grid.scale, Scale::Bars { .. }) && grid.needs_bar(branch);
    let has_closest = branch.nodes.iter().any(|node| node.prominence == Prominence::Closest);
    // Bars are easiest to compare above a single row of marks, but the closest nodes may cover all but the top of one.
    let preferred = match (has_bar, has_closest) {
        (true, false) => 1,
        (true, true) => grid.scale.bar_steps(branch.count).div_ceil(STEPS_PER_CELL),
        (false, _) => max_height,
    };
    let foot = foot::arrange(grid, branch, preferred, room);
    // The first row is kept for marks, so that a pile does not jump when a lookup reaches it.
    let foot_height = foot.len().max(1);
    let dots = if matches!(grid.scale, Scale::Bars { .. }) { Vec::new() } else { foot::remaining_dots(branch, &foot) };
    let rows = match grid.scale {
        Scale::Dots { per_row, stride } => dots.chunks(per_row).map(|row| dot_row(grid, row, stride)).collect(),
        Scale::Braille { width } => {
            dots.chunks(width * STEPS_PER_CELL).map(|row| braille_row(grid, row, width)).collect()
        }
        Scale::Bars { .. } if has_bar => bar_rows(grid, branch).skip(foot_height - 1).collect(),
        Scale::Bars { .. } => Vec::new(),
    };
    if matches!(grid.scale, Scale::Dots { .. }) {
        figure.marks.extend(dots.iter().map(|dot| dot.mark));
    } else if !rows.is_empty() {
        figure.marks.insert(Mark::Plain);
    }

    let base = grid.ground - foot_height;
    let top = base - rows.len();
    let closest = branch.levels.iter().rev().find_map(|level| level.on_pile_click);
    figure.on_click(grid.columns(index), top, rows.len(), closest);
    for (row_index, row) in rows.into_iter().enumerate() {
        let x = grid.centered(index, row.width());
        let y = base - 1 - row_index;
        if let Scale::Dots { per_row, stride } = grid.scale {
            let columns = (x..x + row.width()).step_by(stride).rev();
            for (x, dot) in columns.zip(&dots[row_index * per_row..]) {
                register_dot(figure, x, y, *dot);
            }
        }
        figure.put(x, y, row);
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
        if !item.is_labeled() {
            figure.marks.insert(item.mark);
        }
        figure.on_click(x..end, y, 1, item.on_click);
        figure.put(x, y, item.line);
        x = end + 1;
    }
}

/// Makes a marked node in a pile clickable, and spans the bracket over it if it is among the closest.
fn register_dot(figure: &mut Figure, x: usize, y: usize, dot: Dot) {
    let Some(node) = dot.node else { return };
    let end = x + 1;
    figure.on_click(x..end, y, 1, node.on_click);
    if node.prominence == Prominence::Closest {
        figure.extend_bracket(x..end);
    }
}

/// Returns one glyph per node, from right to left.
fn dot_row(grid: &Grid, dots: &[Dot], stride: usize) -> Line<'static> {
    let cells = dots.iter().rev().flat_map(|dot| [Span::raw(" ".repeat(stride - 1)), dot.mark.to_span(grid.theme)]);
    cells.skip(1).collect()
}

/// Returns one Braille dot per node. A cell has only one color, which is that of its middle node.
fn braille_row(grid: &Grid, mut dots: &[Dot], width: usize) -> Line<'static> {
    let full_layers = dots.len() / (2 * width);
    let rest = dots.len() % (2 * width);
    let cells = (0..width).map_while(|cell| {
        let count = 2 * full_layers + rest.saturating_sub(2 * cell).min(2);
        let middle = dots.split_off(..count)?.get(count / 2)?;
        Some(Span::styled(BRAILLE[count], middle.mark.style(grid.theme)))
    });
    cells.collect()
}

fn bar_rows(grid: &Grid, branch: &Branch) -> impl Iterator<Item = Line<'static>> {
    let steps = grid.scale.bar_steps(branch.count);
    let width = (grid.pile_width() / 2) | 1;
    (0..steps).step_by(STEPS_PER_CELL).map(move |below| {
        let block = BLOCKS[(steps - below).min(STEPS_PER_CELL) - 1];
        let glyph = if grid.theme.charset == Charset::Unicode { block } else { PLAIN_BAR };
        Span::styled(glyph.repeat(width), grid.theme.frame).into()
    })
}
