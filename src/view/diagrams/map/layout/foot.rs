//! The marked nodes at the foot of a pile. Those that do not fit are counted by kind.

use std::collections::BTreeSet;

use ratatui::text::{Line, Span};

use super::{
    branches::Branch,
    grid::Grid,
    scale::{Scale, format_compact},
};
use crate::{
    ui::ClickTarget,
    view::{
        diagrams::map::{
            mark::Mark,
            tree::{Node, Prominence},
        },
        widgets::text,
    },
};

/// One node, or the number of nodes of one kind.
#[derive(Clone)]
pub(super) struct Item {
    pub(super) line: Line<'static>,
    pub(super) mark: Mark,
    pub(super) count: usize,
    pub(super) is_closest: bool,
    pub(super) on_click: Option<ClickTarget>,
}

/// Returns the rows of a foot from the ground up, each from right to left.
///
/// Kinds are counted until the foot and its dots are no higher than `preferred`, and left out until they fit into `room`.
pub(super) fn arrange(grid: &Grid, branch: &Branch, preferred: usize, room: usize) -> Vec<Vec<Item>> {
    let height = |items: &[Item]| {
        let shown: usize = items.iter().map(|item| item.count).sum();
        wrap(items, grid.foot_width()).len() + grid.scale.dot_rows(branch.count.saturating_sub(shown))
    };
    let kinds: BTreeSet<Mark> =
        branch.nodes.iter().map(|node| node.mark).chain(branch.tallies.keys().copied()).collect();
    let mut counted = BTreeSet::new();
    let mut items = list_items(grid, branch, &counted);
    for kind in kinds.into_iter().rev() {
        let current = height(&items);
        if current <= if kind == Mark::ThisNode { room } else { preferred.min(room) } {
            break;
        }
        counted.insert(kind);
        let shorter = list_items(grid, branch, &counted);
        if height(&shorter) < current || current > room {
            items = shorter;
        }
    }
    while height(&items) > room
        && let Some(least_important) = items.iter().map(|item| item.mark).max()
    {
        // These nodes go back into the pile.
        items.retain(|item| item.mark != least_important);
    }

    // In a bucket, two rows of two look tidier than three and one.
    let rows = wrap(&items, grid.foot_width());
    let narrower = wrap(&items, grid.foot_width() - 2);
    let rows = if narrower.len() == rows.len() && !grid.tree.is_around_key() { narrower } else { rows };
    rows.into_iter().map(<[Item]>::to_vec).collect()
}

/// Returns the items of a branch, closest first. A count takes the place of the closest node of its kind.
fn list_items(grid: &Grid, branch: &Branch, counted: &BTreeSet<Mark>) -> Vec<Item> {
    let mut tallies = branch.tallies.clone();
    if matches!(grid.scale, Scale::Dots { .. }) {
        // The pile can show them itself.
        tallies.clear();
    }

    let mut items = Vec::new();
    let mut finished = BTreeSet::new();
    for node in &branch.nodes {
        if node.is_selected || node.mark == Mark::ThisNode || !counted.contains(&node.mark) {
            items.push(single(grid, node, counted.contains(&node.mark)));
        } else if finished.insert(node.mark) {
            let alike = branch.nodes.iter().filter(|other| other.mark == node.mark && !other.is_selected);
            let count = alike.count() + tallies.remove(&node.mark).unwrap_or(0);
            items.push(Item { line: tally(grid, node.mark, count), count, ..single(grid, node, true) });
        }
    }
    for (mark, count) in tallies {
        // The number of known peers would be taken for the size of the pile, so they are drawn if possible.
        if mark == Mark::InTable && !counted.contains(&mark) {
            items.extend(runs(grid, mark, count));
            continue;
        }
        items.push(Item { line: tally(grid, mark, count), mark, count, is_closest: false, on_click: None });
    }
    items
}

fn single(grid: &Grid, node: &Node, is_cramped: bool) -> Item {
    let theme = grid.theme;
    let style = node.mark.style(theme);
    let mut line = Line::from(Span::styled(node.mark.glyph(), style));
    if node.is_selected && node.mark != Mark::ThisNode {
        line.spans.insert(0, Span::styled("›", theme.strong_accent));
    }
    if node.mark == Mark::ThisNode && !is_cramped {
        line.push_span(Span::styled(" you", style));
        // Without the parentheses, the copy would look like another node.
        let copy = Span::styled(" (■)", theme.mark);
        if grid.tree.has_own_copy && line.width() + copy.width() <= grid.pile_width() {
            line.push_span(copy);
        }
    }
    Item {
        line,
        mark: node.mark,
        count: 1,
        is_closest: node.prominence == Prominence::Closest,
        on_click: node.on_click,
    }
}

/// Returns one glyph per node, without blanks, in items that each fill a row.
fn runs(grid: &Grid, mark: Mark, total: usize) -> impl Iterator<Item = Item> {
    (0..total).step_by(grid.foot_width()).map(move |before| {
        let count = (total - before).min(grid.foot_width());
        let line = Span::styled(mark.glyph().repeat(count), mark.style(grid.theme)).into();
        Item { line, mark, count, is_closest: false, on_click: None }
    })
}

fn tally(grid: &Grid, mark: Mark, count: usize) -> Line<'static> {
    if count == 1 {
        return mark.to_span(grid.theme).into();
    }
    let glyph = mark.glyph();
    let compact = format_compact(count);
    let wordings = [format!("{glyph} {count}"), format!("{glyph} {compact}")];
    let fitting = wordings.into_iter().find(|wording| text::width(wording) <= grid.pile_width());
    Span::styled(fitting.unwrap_or_else(|| format!("{glyph}{compact}")), mark.style(grid.theme)).into()
}

fn wrap(mut items: &[Item], width: usize) -> Vec<&[Item]> {
    let mut rows = Vec::new();
    while !items.is_empty() {
        let ends = items.iter().scan(0, |end, item| {
            *end += item.line.width() + 1;
            Some(*end - 1)
        });
        let (row, rest) = items.split_at(ends.take_while(|end| *end <= width).count().max(1));
        rows.push(row);
        items = rest;
    }
    rows
}
