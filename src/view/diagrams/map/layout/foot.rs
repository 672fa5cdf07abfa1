//! The marked nodes at the foot of a pile. Those that do not fit stay in the pile, and are counted by kind
//! unless the pile can show their marks.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
};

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
    /// How many nodes the item takes out of the pile.
    count: usize,
    is_selected: bool,
    pub(super) is_closest: bool,
    pub(super) on_click: Option<ClickTarget>,
}

impl Item {
    /// Returns whether this is "@ you", which explains itself.
    pub(super) fn is_labeled(&self) -> bool {
        self.mark == Mark::ThisNode && self.line.width() > 1
    }
}

/// A node in a pile.
#[derive(Clone, Copy)]
pub(super) struct Dot<'a> {
    pub(super) mark: Mark,
    pub(super) node: Option<&'a Node>,
}

/// Returns the nodes that a foot leaves in the pile, from the bottom up.
pub(super) fn remaining_dots<'a>(branch: &Branch<'a>, foot: &[Vec<Item>]) -> Vec<Dot<'a>> {
    let marked = branch.nodes.iter().map(|node| Dot { mark: node.mark, node: Some(*node) });
    let tallied = branch.tallies.iter().flat_map(|(mark, count)| iter::repeat_n(*mark, *count));
    let others = tallied.chain(iter::repeat(Mark::Plain)).map(|mark| Dot { mark, node: None });
    let mut dots: Vec<Dot> = marked.chain(others).take(branch.count).collect();
    for item in foot.iter().flatten() {
        let is_shown =
            |dot: &mut Dot| dot.mark == item.mark && dot.node.is_some_and(|node| node.is_selected) == item.is_selected;
        dots.extract_if(.., is_shown).take(item.count).for_each(drop);
    }
    // Marked nodes come first, then table entries and plain nodes. Faults go on top, away from the closest nodes.
    dots.sort_by_key(|dot| dot.node.is_none().then_some((dot.mark != Mark::InTable, dot.mark != Mark::Plain)));
    dots
}

/// Returns the rows of a foot from the ground up, each from right to left.
///
/// The least important marks move into the pile until the branch is no higher than `preferred`. If it is still higher
/// than `room`, their counts are dropped too.
pub(super) fn arrange(grid: &Grid, branch: &Branch, preferred: usize, room: usize) -> Vec<Vec<Item>> {
    let width = grid.marks_width(grid.scale);
    let height = |items: &[Item]| {
        let shown: usize = items.iter().map(|item| item.count).sum();
        wrap(items, width).len().max(1) + grid.scale.dot_rows(branch.count.saturating_sub(shown))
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
        items.retain(|item| item.mark != least_important);
    }

    // In a bucket, two rows of two look tidier than three and one.
    let rows = wrap(&items, width);
    let narrower = wrap(&items, width - 2);
    let rows = if narrower.len() == rows.len() && !grid.tree.is_around_key() { narrower } else { rows };
    rows.into_iter().map(<[Item]>::to_vec).collect()
}

/// Returns the items of a branch, closest first. A count takes the place of the closest node of its kind.
fn list_items(grid: &Grid, branch: &Branch, counted: &BTreeSet<Mark>) -> Vec<Item> {
    let has_numbers = !matches!(grid.scale, Scale::Dots { .. });
    let mut tallies = if has_numbers { branch.tallies.clone() } else { BTreeMap::new() };
    let mut items = Vec::new();
    let mut finished = BTreeSet::new();
    for node in &branch.nodes {
        if node.is_selected || node.mark == Mark::ThisNode || !counted.contains(&node.mark) {
            items.push(single(grid, node, counted.contains(&node.mark)));
        } else if has_numbers && finished.insert(node.mark) {
            let alike = branch.nodes.iter().filter(|other| other.mark == node.mark && !other.is_selected);
            let count = alike.count() + tallies.remove(&node.mark).unwrap_or(0);
            items.push(tally(grid, node.mark, count, Some(node)));
        }
    }
    for (mark, count) in tallies {
        // The number of known peers would be taken for the size of the pile, so they are drawn if possible.
        if mark == Mark::InTable && !counted.contains(&mark) {
            items.extend(runs(grid, mark, count));
            continue;
        }
        items.push(tally(grid, mark, count, None));
    }

    // "@ you" has a row of its own. It stands on the ground, unless the bracket is there.
    let has_closest = items.iter().any(|item| item.is_closest);
    items.sort_by_key(|item| item.is_labeled() == has_closest);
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
        let copy = grid.tree.own_copy.map(|mark| Span::styled(format!(" ({})", mark.glyph()), mark.style(theme)));
        if let Some(copy) = copy
            && line.width() + copy.width() <= grid.pile_width()
        {
            line.push_span(copy);
        }
    }
    Item {
        line,
        mark: node.mark,
        count: 1,
        is_selected: node.is_selected,
        is_closest: node.prominence == Prominence::Closest,
        on_click: node.on_click,
    }
}

/// Returns one glyph per node, without blanks, in items that each fill a row.
fn runs(grid: &Grid, mark: Mark, total: usize) -> impl Iterator<Item = Item> {
    (0..total).step_by(grid.foot_width()).map(move |before| {
        let count = (total - before).min(grid.foot_width());
        let line = Span::styled(mark.glyph().repeat(count), mark.style(grid.theme)).into();
        Item { line, mark, count, is_selected: false, is_closest: false, on_click: None }
    })
}

/// Returns a count such as `■ 12`. The counted nodes keep their dots, so that the branch does not shrink.
fn tally(grid: &Grid, mark: Mark, count: usize, first: Option<&Node>) -> Item {
    let is_closest = first.is_some_and(|node| node.prominence == Prominence::Closest);
    Item {
        line: format_tally(grid, mark, count),
        mark,
        count: usize::from(count == 1),
        is_selected: false,
        is_closest,
        on_click: first.and_then(|node| node.on_click),
    }
}

fn format_tally(grid: &Grid, mark: Mark, count: usize) -> Line<'static> {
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
            // A mark beside "@ you" would be taken for this node's own.
            *end += if item.is_labeled() { width } else { item.line.width() } + 1;
            Some(*end - 1)
        });
        let (row, rest) = items.split_at(ends.take_while(|end| *end <= width).count().max(1));
        rows.push(row);
        items = rest;
    }
    rows
}
