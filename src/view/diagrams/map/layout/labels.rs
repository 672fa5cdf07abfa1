//! Draws the words around the tree: the heading, the brackets below the columns, and the route.

use std::ops::{Range, RangeInclusive};

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{columns::Shape, drawing::Drawing, grid::Grid};
use crate::view::{
    diagrams::map::tree::Center,
    widgets::{bits, line, text},
};

/// The minimum number of bits of the center's hash to show beside the first fork. A deep tree shows up to twice as
/// many.
const MIN_TRUNK_BITS: u16 = 8;
/// The width that a bracket needs in addition to its label: two corners, and a blank on each side of the label.
const BRACKET_MARGIN: usize = 4;

/// The bracket of the k closest nodes, with its text and x position. Its row is chosen after the columns are drawn.
pub(super) struct PlannedBracket {
    pub(super) x: usize,
    pub(super) line: Line<'static>,
}

impl PlannedBracket {
    pub(super) fn cells(&self) -> Range<usize> {
        self.x..self.x + self.line.width()
    }
}

pub(super) fn plan_bracket(grid: &Grid) -> Option<PlannedBracket> {
    let Grid { tree, theme, .. } = *grid;
    let bracket = tree.bracket.as_ref()?;
    let first = grid.columns.iter().position(|column| column.has_any_closest(tree))?;
    let last = grid.columns.iter().rposition(|column| column.has_any_closest(tree))?;
    let cells = grid.spans[first].start..grid.spans[last].end;
    let style = if bracket.is_warning { theme.active } else { theme.mark };

    let mut wordings = bracket.labels.iter().chain([&bracket.subject]);
    if let Some(label) = wordings.find(|label| text::width(label) + BRACKET_MARGIN <= cells.len()) {
        return Some(PlannedBracket { x: cells.start, line: Line::styled(format_bracket(label, cells.len()), style) });
    }

    if text::width(&bracket.subject) + 2 <= cells.len() {
        let tight = format!("╰{:─^1$}╯", bracket.subject, cells.len() - 2);
        return Some(PlannedBracket { x: cells.start, line: Line::styled(tight, style) });
    }

    // No label fits inside the bracket. Shortening the label would lose a qualifier such as "running" in
    // "4 closest running", so put it beside the bracket, on the side that has more room.
    let bare = format_bracket("", cells.len());
    let (x, text) = if cells.start >= grid.width - cells.end {
        let label = text::truncate(&bracket.subject, cells.start.saturating_sub(1));
        (cells.start.saturating_sub(text::width(&label) + 1), format!("{label} {bare}").trim_start().to_owned())
    } else {
        (cells.start, format!("{bare} {}", text::truncate(&bracket.subject, grid.width - cells.end - 1)))
    };
    Some(PlannedBracket { x, line: Line::styled(text, style) })
}

fn format_bracket(label: &str, width: usize) -> String {
    let label = if label.is_empty() { String::new() } else { format!(" {label} ") };
    format!("╰{label:─^inside$}╯", inside = width - 2)
}

/// Returns how many rows a pile may use below the ground. In a map around a key, this includes the row reserved for the
/// bracket, unless the bracket or its label is in the way. In a preview, this node's pile may use all remaining rows,
/// for the many peers of the routing table that it contains.
pub(super) fn rows_below_ground(grid: &Grid, index: usize, bracket: Option<&PlannedBracket>) -> usize {
    let span = &grid.spans[index];
    let is_beside = |bracket: &PlannedBracket| span.end < bracket.x || bracket.cells().end < span.start;
    if !grid.tree.is_around_key() || !bracket.is_none_or(is_beside) {
        grid.label_rows
    } else if grid.tree.is_preview && grid.own_column == Some(index) {
        grid.height - grid.ground
    } else {
        grid.label_rows + 1
    }
}

pub(super) fn draw(drawing: &mut Drawing, grid: &Grid, bracket: Option<PlannedBracket>) {
    if grid.top > 0 {
        draw_heading(drawing, grid);
    }
    if !grid.tree.is_below_lookup {
        draw_trunk_label(drawing, grid);
    }

    let first_free_row = |drawing: &Drawing, cells: Range<usize>| {
        let last = grid.ground + grid.label_rows;
        (grid.ground + 1..=last).rev().take_while(|y| drawing.is_free(&cells, *y)).last().unwrap_or(last)
    };
    if let Some(bracket) = bracket {
        drawing.put(bracket.x, first_free_row(drawing, bracket.cells()), bracket.line);
    } else if !grid.tree.is_around_key() {
        draw_buckets(drawing, grid, first_free_row(drawing, 0..grid.width));
    }
    if grid.has_route {
        drawing.put(0, grid.ground + grid.label_rows + 1, format_route(grid));
    }
}

pub(super) fn draw_heading(drawing: &mut Drawing, grid: &Grid) {
    let Grid { tree, theme, width, .. } = *grid;
    let (left, right) = tree.heading(width);
    drawing.put(0, 0, Span::styled(left, theme.quiet));
    drawing.put(width - text::width(right), 0, Span::styled(right, theme.quiet));
}

/// Writes the hash of the center beside the first fork, if there is room.
pub(super) fn draw_trunk_label(drawing: &mut Drawing, grid: &Grid) {
    let Grid { tree, theme, .. } = *grid;
    let depth = u16::try_from(tree.levels.len()).unwrap_or(u16::MAX).next_multiple_of(4);
    let count = depth.clamp(MIN_TRUNK_BITS, 2 * MIN_TRUNK_BITS);
    let hash = bits::format_start(&tree.position, count, tree.id_bits);
    let wordings = match &tree.center {
        Center::Key(_) if tree.short_ids().is_some() => ["◂ the key: ".to_owned(), "◂ key: ".to_owned()],
        Center::ThisNode if tree.short_ids().is_some() => ["◂ your ID: ".to_owned(), "◂ you: ".to_owned()],
        Center::Key(name) | Center::Peer(name) => [format!("◂ hash of {name}: "), format!("◂ {name}: ")],
        Center::ThisNode => ["◂ your hash: ".to_owned(), "◂ you: ".to_owned()],
    };

    let x = drawing.end_of_row(grid.top) + 1;
    if let Some(label) = wordings.into_iter().find(|label| x + text::width(label) + text::width(&hash) <= grid.width) {
        drawing.put(x, grid.top, vec![Span::styled(label, grid.trunk_style()), Span::styled(hash, theme.strong)]);
    }
}

/// Labels the buckets in row `y`. Adjacent columns that belong to the same bucket share a label.
pub(super) fn draw_buckets(drawing: &mut Drawing, grid: &Grid, y: usize) {
    let Grid { tree, theme, .. } = *grid;
    let mut first = 0;
    for run in grid.columns.chunk_by(|column, next| column.cpls.end() == next.cpls.start()) {
        let last = first + run.len() - 1;
        let cells = grid.spans[first].start..grid.spans[last].end;
        let cpls = *run[0].cpls.start()..=*run[run.len() - 1].cpls.end();
        let top = (first..=last).map(|index| grid.fork_y_of(index)).min().unwrap_or(0);
        let style = grid.bucket_style(first..last + 1).unwrap_or(theme.accent);
        first = last + 1;
        if run[0].shape == Shape::Center {
            continue;
        }

        let label = format_bucket_label(grid, &cpls, cells.len());
        let is_selected = tree.selected_level.is_some_and(|cpl| cpls.contains(&cpl));
        let x = cells.start + (cells.len() - text::width(&label)) / 2;
        drawing.put(x, y, Span::styled(label, if is_selected { theme.selected } else { style }));
        drawing.on_click_behind(cells, top..y + 1, tree.levels[usize::from(*cpls.start())].on_branch_click);
    }
}

/// Returns the longest label for the buckets `cpls` that fits into `width` cells.
fn format_bucket_label(grid: &Grid, cpls: &RangeInclusive<u16>, width: usize) -> String {
    let (noun, number) = if cpls.start() == cpls.end() {
        ("bucket", format!("#{}", cpls.start()))
    } else {
        ("buckets", format!("#{}–{}", cpls.start(), cpls.end()))
    };
    let long = match grid.tree.short_ids() {
        Some(ids) if cpls.start() == cpls.end() => {
            format!("{number}: {}", bits::format_bucket_distances(ids, *cpls.start()))
        }
        _ => format!("{noun} {number}"),
    };
    let wordings = [long, number.clone()];
    match wordings.iter().find(|label| text::width(label) + BRACKET_MARGIN <= width) {
        Some(label) => format_bracket(label, width),
        None => text::truncate(&number, width).into_owned(),
    }
}

/// Says who referred this node to whom, in the longest wording that fits.
fn format_route(grid: &Grid) -> Line<'static> {
    let Grid { tree, theme, width, .. } = *grid;
    let hops: Vec<_> = tree.route.iter().flatten().filter_map(|hop| tree.nodes.get(hop)).collect();
    let join = |start: &'static str, separator: &'static str, end: &'static str| {
        let mut line = Line::default();
        for (index, node) in hops.iter().enumerate() {
            line.push_span(Span::styled(if index == 0 { start } else { separator }, Style::new()));
            line.push_span(Span::styled(node.name.to_string(), node.mark.style(theme)));
        }
        line.push_span(end);
        line
    };

    let (wordings, label) = match hops.len() {
        0 => return Line::default(),
        1 => (vec![join("The lookup reached ", "", " straight from your routing table.")], "You already knew "),
        _ => (
            vec![join("You knew ", ", which referred you to ", "."), join("You knew ", ", which led to ", ".")],
            "Referrals: ",
        ),
    };
    let fitting = wordings.into_iter().find(|line| line.width() <= width);
    fitting.unwrap_or_else(|| line::truncate(join(label, " → ", ""), width))
}
