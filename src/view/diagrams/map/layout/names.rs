//! Draws the path of a lookup and the names of the marked nodes, each below its branch.
//!
//! ```text
//! @ you ── hop 1 ─▶ ● n142 ── hop 2 ─▶ ● n119     ■ n13
//!                                    3 ■ n76
//! ```

use std::{iter, ptr};

use ratatui::text::{Line, Span};

use super::{figure::Figure, grid::Grid, trunk};
use crate::view::{
    diagrams::map::{
        mark::Mark,
        tree::{Node, Prominence},
    },
    widgets::text,
};
use kadscope_engine::format::pluralize;

/// A node of the path, with its place.
struct Stop<'a> {
    node: &'a Node,
    hop: usize,
    branch: usize,
    y: usize,
}

pub(super) fn draw(figure: &mut Figure, grid: &Grid) {
    let mut named = draw_path(figure, grid, &stops(grid));
    let is_among = |nodes: &[&Node], node: &Node| nodes.iter().any(|other| ptr::eq(*other, node));
    if grid.has_names() {
        for (index, branch) in grid.branches.iter().enumerate() {
            let mut nodes = branch.nodes.clone();
            nodes.retain(|node| node.is_selected || node.prominence >= Prominence::Named);
            nodes.retain(|node| node.mark != Mark::ThisNode && !is_among(&named, node));
            named.extend(draw_list(figure, grid, index, nodes));
        }
    }
    if let Some(selected) = grid.tree.nodes.values().find(|node| node.is_selected && !is_among(&named, node)) {
        draw_selection(figure, grid, selected);
    }
}

/// Returns the room for a label. A name that a peer claims may fill its branch.
fn max_name_width(grid: &Grid) -> usize {
    grid.pitch.saturating_sub(text::width("■ ") + 1).max(grid.tree.name_width)
}

fn label_x(grid: &Grid, index: usize) -> usize {
    let nodes = grid.branches.get(index).into_iter().flat_map(|branch| &branch.nodes);
    let widths = nodes.map(|node| text::width(&node.name.fit(max_name_width(grid))));
    grid.centered(index, text::width("■ ") + widths.fold(grid.tree.name_width, usize::max))
}

fn label(grid: &Grid, node: &Node) -> Line<'static> {
    let style = if node.is_selected { grid.theme.selected } else { node.mark.style(grid.theme) };
    Line::from(vec![
        node.mark.to_span(grid.theme),
        Span::raw(" "),
        Span::styled(node.name.fit(max_name_width(grid)), style),
    ])
}

fn put_label(figure: &mut Figure, x: usize, y: usize, label: Line<'static>, node: &Node) {
    figure.on_click(x..x + label.width(), y, 1, node.on_click);
    figure.put(x, y, label);
}

/// Names the selected node in the empty corner.
fn draw_selection(figure: &mut Figure, grid: &Grid, node: &Node) {
    let mut line = label(grid, node);
    line.spans.insert(0, Span::styled("›", grid.theme.strong_accent));
    let x = grid.width.saturating_sub(line.width());
    if let Some(y) = (grid.top + 1..grid.ground).find(|y| figure.is_free(&(x.saturating_sub(1)..grid.width), *y)) {
        figure.put(x, y, line);
    }
}

/// Lists names in the rows that the path has left free, and counts those that do not fit. Returns the named nodes.
fn draw_list<'a>(figure: &mut Figure, grid: &Grid, index: usize, mut nodes: Vec<&'a Node>) -> Vec<&'a Node> {
    let x = label_x(grid, index);
    let columns = x..(index + 1) * grid.pitch - 1;
    let rows: Vec<usize> = grid.name_rows().filter(|y| figure.is_free(&columns, *y)).collect();
    let Some(last_row) = rows.last() else { return Vec::new() };
    if nodes.len() > rows.len() {
        // "More" needs a name above it.
        if rows.len() == 1 && nodes.len() >= grid.branches[index].named_count() {
            return Vec::new();
        }
        nodes.sort_by_key(|node| node.mark);
        let hidden = nodes.split_off(rows.len() - 1).len();
        let wordings = [format!("+{hidden} more"), format!("+{hidden}")];
        let note = wordings.into_iter().find(|wording| wording.len() <= columns.len()).unwrap_or_default();
        figure.put(x, *last_row, Span::styled(note, grid.theme.quiet));
    }
    for (y, node) in iter::zip(rows, &nodes) {
        put_label(figure, x, y, label(grid, node), node);
    }
    nodes
}

/// Places the nodes of the path. A hop that does not lead to the right starts a new row, if one is left.
///
/// As in the lookup diagram, a path without a referral is not drawn.
fn stops<'a>(grid: &Grid<'a>) -> Vec<Stop<'a>> {
    let rows = grid.name_rows();
    let mut stops: Vec<Stop> = Vec::new();
    for (hop, distance) in grid.tree.path.iter().filter(|path| path.len() > 2).flatten().enumerate() {
        let Some(node) = grid.tree.nodes.get(distance) else { continue };
        let branch = grid.branches.partition_point(|branch| branch.cpls.end <= distance.leading_zeros().into());
        let y = stops.last().map_or(rows.start, |last| last.y + usize::from(branch <= last.branch));
        if rows.contains(&y) {
            stops.push(Stop { node, hop, branch, y });
        }
    }
    stops
}

/// Draws the path, and returns the nodes whose names it had room for.
fn draw_path<'a>(figure: &mut Figure, grid: &Grid, stops: &[Stop<'a>]) -> Vec<&'a Node> {
    let mut named = Vec::new();
    for (index, stop) in stops.iter().enumerate() {
        let mut x = label_x(grid, stop.branch);
        let starts_row = index > 0 && stops[index - 1].y != stop.y;
        // Below the center, there is room for words.
        let note = Some(format_note(grid, stops, index, starts_row)).filter(|note| {
            stop.branch + 1 == grid.branches.len() && x + label(grid, stop.node).width() + note.len() <= grid.width
        });
        if starts_row && note.is_none() {
            let number = Span::styled(format!("{} ", stop.hop), grid.theme.accent);
            let start = x.saturating_sub(number.width()).max(grid.columns(stop.branch).start);
            x = start + number.width();
            figure.put(start, stop.y, number);
        }

        let next = stops.get(index + 1).filter(|next| next.y == stop.y);
        let end = next.map_or(grid.width, |next| label_x(grid, next.branch));
        let arrow_width = next.map_or(0, |_| text::width(" 1▶"));
        let mut label = label(grid, stop.node);
        if x + label.width() + arrow_width <= end {
            named.push(stop.node);
        } else {
            label.spans.truncate(1);
        }
        label.extend(note.map(|note| Span::styled(note, grid.theme.accent)));
        let arrow_x = x + label.width() + 1;
        put_label(figure, x, stop.y, label, stop.node);
        if let Some(arrow) = next.and_then(|next| arrow(grid, stop.hop + 1, next.hop, end.saturating_sub(arrow_x))) {
            figure.put(arrow_x, stop.y, arrow);
            figure.has_arrows = true;
        }
    }
    named
}

/// Returns the number of a hop that has no arrow, and how many hops after it found no row.
fn format_note(grid: &Grid, stops: &[Stop], index: usize, starts_row: bool) -> String {
    let hop = stops[index].hop;
    let is_last = index + 1 == stops.len();
    let omitted = match &grid.tree.path {
        Some(path) if is_last => path.len() - 1 - hop,
        _ => 0,
    };
    match (starts_row, omitted) {
        (true, 0) => format!(" hop {hop}"),
        (true, _) => format!(" hop {hop} of {}", hop + omitted),
        (false, 0) => String::new(),
        (false, _) => format!(" +{}", pluralize(omitted, "hop")),
    }
}

/// Returns an arrow for the hops from `first` to `last`, with the longest label that fits.
fn arrow(grid: &Grid, first: usize, last: usize, width: usize) -> Option<Line<'static>> {
    let style = grid.theme.accent;
    let number = if first == last { last.to_string() } else { format!("{first}–{last}") };
    let head = Span::styled(if width > text::width(&number) + 3 { "▶ " } else { "▶" }, style);
    let shaft_width = width.checked_sub(head.width())?;
    let wordings = [format!(" hop {number} "), format!("hop {number}"), number, last.to_string()];
    let label = wordings.into_iter().find(|wording| text::width(wording) <= shaft_width)?;
    Some(trunk::edge(Span::styled(label, style), shaft_width, style).into_iter().chain([head]).collect())
}
