//! Draws the lines of the tree, with the bits that lead to each column.

use std::ops::Range;

use ratatui::{style::Style, text::Span};

use super::{
    columns::{Fork, Prefix, Shape, cut_depth},
    drawing::Drawing,
    grid::Grid,
};
use crate::view::widgets::{bits, text};

/// Draws every fork. `tops` has the first row of each column, where its stem ends.
pub(super) fn draw(drawing: &mut Drawing, grid: &Grid, tops: &[usize], has_bits: bool) {
    for fork in &grid.forks {
        let y = grid.fork_y(fork.depth);
        let x = fork_x(grid, fork);
        if fork.is_comb {
            draw_comb(drawing, grid, fork, tops);
            continue;
        }
        drawing.put(x, y, Span::styled("┴", line_style(grid, &fork.columns)));

        for (side, corner) in [(fork.columns.start..fork.split, "╭"), (fork.split..fork.columns.end, "╮")] {
            let style = line_style(grid, &side);
            let (end_x, end_y) = match grid.forks.iter().find(|other| other.columns == side) {
                Some(next) => (fork_x(grid, next), grid.fork_y(next.depth)),
                None => (grid.stem_x(side.start), tops[side.start]),
            };
            let cells = x.min(end_x) + 1..x.max(end_x);
            let label = if has_bits { edge_label(grid, fork, &side) } else { String::new() };
            draw_edge(drawing, grid, fork, &side, &label, cells, y);
            drawing.put(end_x, y, Span::styled(corner, style));
            draw_stem(drawing, grid, &side, end_x, y + 1..end_y);
        }
    }
}

/// Draws one line from which all columns of a fork hang. It has no bits, because it stands for several forks.
fn draw_comb(drawing: &mut Drawing, grid: &Grid, fork: &Fork, tops: &[usize]) {
    let y = grid.fork_y(fork.depth);
    let stems: Vec<usize> = fork.columns.clone().map(|index| grid.stem_x(index)).collect();
    let (first, last) = (stems[0], stems[stems.len() - 1]);
    let glyph = |x: usize| match x {
        _ if x == first => '╭',
        _ if x == last => '╮',
        _ if x == fork_x(grid, fork) => '┴',
        _ if stems.contains(&x) => '┬',
        _ => '─',
    };
    let line: String = (first..=last).map(glyph).collect();
    drawing.put(first, y, Span::styled(line, line_style(grid, &fork.columns)));
    for (index, x) in fork.columns.clone().zip(&stems) {
        draw_stem(drawing, grid, &(index..index + 1), *x, y + 1..tops[index]);
    }
}

fn draw_stem(drawing: &mut Drawing, grid: &Grid, side: &Range<usize>, x: usize, rows: Range<usize>) {
    // The key and empty levels are places in the keyspace rather than nodes, so their stems are dashed.
    let is_key = grid.columns[side.start].shape == Shape::Center && grid.tree.is_around_key();
    let is_empty_level = side.len() == 1 && grid.columns[side.start].shape == Shape::Empty;
    let glyph = if is_key || is_empty_level { "╎" } else { "│" };
    for y in rows {
        drawing.put(x, y, Span::styled(glyph, line_style(grid, side)));
    }
}

/// Extends the line that leads to a column, and hangs a second stem from it at `x`.
pub(super) fn draw_side_stem(drawing: &mut Drawing, grid: &Grid, index: usize, x: usize) {
    let style = line_style(grid, &(index..index + 1));
    let stem_x = grid.stem_x(index);
    let y = grid.fork_y_of(index);
    let has_stem_inside =
        |fork: &&Fork| (grid.stem_x(fork.columns.start)..grid.stem_x(fork.columns.end - 1)).contains(&x);
    if let Some(comb) = grid.forks.iter().filter(|fork| fork.is_comb).find(has_stem_inside) {
        drawing.put(x, y, Span::styled("┬", line_style(grid, &comb.columns)));
    } else {
        let line = "─".repeat(x.abs_diff(stem_x) - 1);
        let line = if x < stem_x { format!("╭{line}┬") } else { format!("┬{line}╮") };
        drawing.put(x.min(stem_x), y, Span::styled(line, style));
    }
    for stem_y in y + 1..grid.ground - 1 {
        drawing.put(x, stem_y, Span::styled("│", style));
    }
}

/// Returns the x position of a fork. It is in the gap between the fork's two sides, so that no lines cross.
pub(super) fn fork_x(grid: &Grid, fork: &Fork) -> usize {
    grid.spans[fork.split].start - 1
}

fn line_style(grid: &Grid, columns: &Range<usize>) -> Style {
    let is_selected =
        |index: usize| grid.tree.selected_level.is_some_and(|cpl| grid.columns[index].cpls.contains(&cpl));
    if columns.end == grid.columns.len() {
        grid.trunk_style()
    } else if columns.clone().all(is_selected) {
        grid.theme.strong
    } else {
        grid.bucket_style(columns.clone()).unwrap_or(grid.theme.frame)
    }
}

/// Draws the horizontal line from a fork to one of its sides.
fn draw_edge(
    drawing: &mut Drawing,
    grid: &Grid,
    fork: &Fork,
    side: &Range<usize>,
    label: &str,
    cells: Range<usize>,
    y: usize,
) {
    let label = text::truncate(label, cells.len());
    let line_style = line_style(grid, side);
    // The first bit on the right side is bold, because it matches the center and makes that side the closer one. Later
    // bits are bold only on the trunk, where they are sure to match too.
    let mut is_bold = side.start == fork.split;
    let is_trunk = side.end == grid.columns.len();

    let text = format!("{label:─^width$}", width = cells.len());
    let to_span = |glyph: char| {
        if glyph == '─' {
            return Span::styled("─", line_style);
        }
        let style = if is_bold { grid.theme.strong } else { grid.theme.quiet };
        is_bold &= is_trunk;
        Span::styled(glyph.to_string(), style)
    };
    drawing.put(cells.start, y, text.chars().map(to_span).collect::<Vec<_>>());
}

/// Returns the label of the line from a fork to one of its sides: the bits that all nodes on that side share after the
/// fork's own prefix. An ellipsis stands for forks that are not drawn.
pub(super) fn edge_label(grid: &Grid, fork: &Fork, side: &Range<usize>) -> String {
    let id_bits = grid.tree.id_bits;
    let start = common_prefix(grid, &fork.columns).len;
    let prefix = common_prefix(grid, side);
    if start >= id_bits {
        return "=".to_owned();
    }

    let cuts = [side.start, side.end].into_iter().filter(|cut| (1..grid.columns.len()).contains(cut));
    let last_fork = cuts.map(|cut| cut_depth(&grid.columns, cut)).max().unwrap_or(0);
    let wanted = if side.len() == 1 { last_fork + 1 } else { prefix.len.max(start + 1) }.min(id_bits);
    let end = wanted.min(prefix.len);
    let bits = bits::format_range(&prefix.sample, usize::from(start)..usize::from(end));
    if end < wanted { bits + "…" } else { bits }
}

fn common_prefix(grid: &Grid, columns: &Range<usize>) -> Prefix {
    grid.columns[columns.start].far.shared_with(grid.columns[columns.end - 1].near)
}
