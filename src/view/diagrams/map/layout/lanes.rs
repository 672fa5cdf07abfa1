//! Arranges the tree of the chart. A *lane* is a leaf or a pile, with room for a lifeline below it.
//!
//! This node always has a lane of its own. If it belongs to a pile, it hangs from the same branch:
//!
//! ```text
//!   ╭─────┬─1─┴─0─╮
//!   │    105      ╎
//!   ●    ⣿⣿⣿      ╎
//! @ you         ◆ key
//! ```

use std::ops::{Range, RangeInclusive};

use ratatui::text::{Line, Span};

use super::{
    columns::{self, Column, Shape},
    drawing::Drawing,
    forks,
    grid::{Grid, LeafRow},
    labels, leaf, pile,
    ruler::{self, Tick},
    widths::{LaneCount, Widths},
};
use crate::view::{
    Theme,
    diagrams::map::{mark::Mark, tree::Tree},
    widgets::text,
};
use kadscope_engine::dht::{Distance, PeerId};

const EMPTY_WIDTH: usize = "empty".len();
const MAX_KEY_WIDTH: usize = 19;
const MIN_KEY_WIDTH: usize = 9;
/// Names get this many columns however narrow their leaves are, unless the tree has piles.
const MIN_NAME_WIDTH: usize = 7;
const MAX_NAME_WIDTH: usize = 16;
const DIRECTION: &str = "closer →";
/// A tree of more lanes needs a heading to show the bits of its forks.
const MAX_SIMPLE_LANES: usize = 4;
const PUBLISHER: &str = "publisher";

#[derive(Clone, Debug)]
pub(crate) struct Lane {
    /// The node of a leaf, or `None` for a pile.
    pub(crate) node: Option<PeerId>,
    span: Range<usize>,
    column: usize,
    /// The bits that its nodes have in common with the center.
    cpls: RangeInclusive<u16>,
}

impl Lane {
    pub(crate) fn x(&self) -> usize {
        self.span.start + (self.span.len() - 1) / 2
    }
}

/// What the tree shows if there are rows to spare.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Extras {
    None,
    Heading,
    /// In a tree without piles, each leaf also has the start of its hash.
    Bits,
    /// There is also a row between two forks.
    Tall,
}

/// How high the tree is drawn.
#[derive(Clone, Copy)]
pub(crate) struct Stature {
    pub(crate) extras: Extras,
    /// The most rows from the first fork to the ground.
    pub(crate) fork_rows: usize,
}

impl From<Extras> for Stature {
    fn from(extras: Extras) -> Self {
        Self { extras, fork_rows: usize::MAX }
    }
}

pub(in crate::view::diagrams::map) struct LeafLabel {
    pub(crate) glyph: Span<'static>,
    pub(crate) name: Span<'static>,
    /// What the node holds, or what is wrong with it.
    pub(crate) words: Span<'static>,
    /// How long its copy will last.
    pub(crate) time: Span<'static>,
    /// The node's mark, if the words do not explain it.
    pub(crate) unexplained: Option<Mark>,
}

/// What the leaves have however small the chart is.
#[derive(Clone, Copy)]
pub(in crate::view::diagrams::map) struct LeafDetails {
    /// Whether chosen IDs are also shown in binary.
    pub(crate) has_ids: bool,
    /// Whether "no copy" gets its columns before the responses, which have no times below a caption.
    pub(crate) prefers_words: bool,
    pub(crate) has_times: bool,
}

pub(in crate::view::diagrams::map) struct Lanes {
    /// The lanes from left to right.
    pub(crate) list: Vec<Lane>,
    pub(crate) width: usize,
    own: PeerId,
    columns: Vec<Column>,
    widths: Widths,
    details: LeafDetails,
    /// Whether the names take turns on two rows, because some are wider than their leaves.
    is_staggered: bool,
}

impl Lanes {
    /// Divides a tree into lanes that fit into `width`. If this node is in a pile, it is taken out of `tree`.
    pub(crate) fn new(tree: &mut Tree, own: PeerId, width: usize, details: LeafDetails) -> Self {
        let mut columns = columns::choose_lanes(tree, width);
        let count = columns::count_lanes(tree, &columns);
        let names = columns.iter().filter(|column| column.shape == Shape::Leaf).flat_map(|column| column.nodes(tree));
        let name_width = names.map(|(_, node)| node.name.width()).max().unwrap_or(0).min(MIN_NAME_WIDTH);
        let least = if count.piles > 0 { Widths::beside_piles(tree.id_width) } else { Widths::LEAST };
        let wanted = if details.prefers_words && count.piles == 0 { MIN_NAME_WIDTH } else { name_width };
        let widths = least.grow(count, wanted, width);
        let own_cpl =
            tree.nodes.iter().find(|(_, node)| node.peer == own).map(|(distance, _)| distance.leading_zeros());
        let margin = if columns[0].shape == Shape::Empty { EMPTY_WIDTH + 1 } else { 0 };

        let mut lanes = Vec::new();
        let mut start = None;
        for (column, node) in order_lanes(tree, &mut columns, own) {
            let pitch = if node.is_some() { widths.leaf } else { widths.pile };
            let first = start.unwrap_or(widths.left.saturating_sub((pitch - 2) / 2).max(margin));
            let cpls = own_cpl.filter(|_| node == Some(own)).map_or(columns[column].cpls.clone(), |cpl| cpl..=cpl);
            lanes.push(Lane { node, span: first..first + pitch - 1, column, cpls });
            start = Some(first + pitch);
        }
        let width = if count.piles > 0 { width } else { width.min(widths.total(count)) };
        let is_staggered = count.piles == 0 && name_width >= widths.leaf;
        Self { list: lanes, width, own, columns, widths, details, is_staggered }
    }

    pub(crate) fn has_piles(&self) -> bool {
        self.list.iter().any(|lane| lane.node.is_none())
    }

    /// Returns the columns that a leaf has for words.
    pub(crate) fn leaf_width(&self) -> usize {
        self.widths.leaf - 1
    }

    pub(crate) fn name_width(&self) -> usize {
        if self.is_staggered { MIN_NAME_WIDTH } else { self.leaf_width().min(MAX_NAME_WIDTH) }
    }

    /// Returns the columns by which the name of this node may exceed its lane. A pile has no name that it could touch.
    pub(crate) fn room_beside_own(&self) -> usize {
        if self.beside_own().all(|lane| lane.node.is_none()) { self.widths.pile } else { 0 }
    }

    fn beside_own(&self) -> impl Iterator<Item = &Lane> {
        self.list.array_windows().filter_map(|[left, right]| match Some(self.own) {
            own if left.node == own => Some(right),
            own if right.node == own => Some(left),
            _ => None,
        })
    }

    /// Returns the pile that has the node at this distance from the center.
    pub(crate) fn find_pile(&self, tree: &Tree, distance: &Distance) -> Option<&Lane> {
        self.list.iter().find(|lane| lane.node.is_none() && self.columns[lane.column].contains(tree, distance))
    }

    pub(crate) fn height(&self, tree: &Tree, stature: Stature, theme: &Theme) -> usize {
        let grid = self.grid(tree, stature, theme);
        grid.ground + self.rows_below_ground(&grid)
    }

    /// Returns the rows of the heading, and those below the ground.
    pub(crate) fn rows_beside_forks(&self, tree: &Tree, extras: Extras, theme: &Theme) -> usize {
        let grid = self.grid(tree, extras.into(), theme);
        grid.top + self.rows_below_ground(&grid)
    }

    /// Returns the rows of the labels, the bracket and the ruler.
    fn rows_below_ground(&self, grid: &Grid) -> usize {
        let has_bracket = grid.tree.bracket.is_some() || !grid.tree.is_around_key() || self.has_piles();
        grid.label_rows + usize::from(has_bracket) + usize::from(self.has_ruler(grid.tree))
    }

    /// Around this node, the numbers of the buckets say the same.
    fn has_ruler(&self, tree: &Tree) -> bool {
        self.has_piles() && tree.is_around_key()
    }

    fn grid<'a>(&self, tree: &'a Tree, Stature { extras, fork_rows }: Stature, theme: &'a Theme) -> Grid<'a> {
        let spans = (0..self.columns.len()).map(|index| self.span_of(index)).collect();
        let step = 1 + usize::from(extras == Extras::Tall);
        let mut grid = Grid::for_lanes(tree, theme, self.width, self.columns.clone(), spans);
        grid.stand_on_ground(usize::from(extras >= Extras::Heading), step, fork_rows);

        grid.leaf_rows = vec![LeafRow::Claim; 1 + usize::from(self.is_staggered)];
        if !self.has_piles() {
            grid.leaf_rows.push(LeafRow::Id);
        }
        if (extras >= Extras::Bits && !self.has_piles()) || tree.short_ids().is_some() {
            grid.leaf_rows.extend(grid.position_rows(1 + usize::from(self.details.has_ids)));
        }
        if self.details.has_times {
            grid.leaf_rows.push(LeafRow::TimeLeft);
        }
        grid.label_rows = grid.leaf_rows.len();
        grid
    }

    /// Returns the rows for the marks below a pile. A mark beside `@ you` would be taken for this node's.
    fn note_rows(&self, grid: &Grid, column: usize) -> Range<usize> {
        let is_beside_own = self.beside_own().any(|lane| lane.column == column);
        grid.ground + usize::from(is_beside_own)..grid.ground + grid.label_rows
    }

    fn span_of(&self, column: usize) -> Range<usize> {
        let lanes = self.list.iter().filter(|lane| lane.column == column);
        // The stem of a column with two lanes leads to the pile.
        if let Some(lane) = lanes.min_by_key(|lane| lane.node.is_some()) {
            return lane.span.clone();
        }
        if self.columns[column].shape == Shape::Empty {
            let end = self.list[0].span.start - 1;
            return end - EMPTY_WIDTH..end;
        }
        let start = self.list[self.list.len() - 1].span.end + 1;
        start..self.width.min(start + self.leaf_width().clamp(MIN_KEY_WIDTH, MAX_KEY_WIDTH))
    }

    /// Lays out the tree. `labels` has one entry for each leaf, from left to right. The ruler stresses the lanes whose
    /// lifelines are at the columns in `chain`.
    pub(crate) fn arrange(
        &self,
        tree: &Tree,
        stature: Stature,
        labels: Vec<LeafLabel>,
        chain: &[usize],
        theme: &Theme,
    ) -> Drawing {
        let grid = self.grid(tree, stature, theme);
        let mut drawing = Drawing::default();
        let leaves = self.list.iter().enumerate().filter(|(_, lane)| lane.node.is_some());
        for ((index, lane), label) in leaves.zip(labels) {
            // The last name is on the lower row, where it cannot touch the key.
            let is_lowered = self.is_staggered && !(self.list.len() - index).is_multiple_of(2);
            draw_leaf(&mut drawing, &grid, lane, label, is_lowered);
        }
        draw_bracket(&mut drawing, &grid);
        if self.has_ruler(tree) {
            let to_tick =
                |lane: &Lane| Tick { x: lane.x(), cpls: lane.cpls.clone(), is_on_chain: chain.contains(&lane.x()) };
            let ticks: Vec<Tick> = self.list.iter().map(to_tick).collect();
            ruler::draw(&mut drawing, grid.ground + grid.label_rows + 1, self.width, &ticks, theme);
            self.label_publishers(&mut drawing, &grid);
        }

        let tops: Vec<usize> = (0..grid.columns.len())
            .map(|index| draw_column(&mut drawing, &grid, index, self.note_rows(&grid, index)))
            .collect();
        forks::draw(&mut drawing, &grid, &tops, self.has_bits(tree, stature.extras));
        for lane in self.list.iter().filter(|lane| lane.span != grid.spans[lane.column]) {
            forks::draw_side_stem(&mut drawing, &grid, lane.column, lane.x());
        }
        self.label_piles(&mut drawing, &grid);
        self.draw_heading(&mut drawing, &grid);
        label_leaf_rows(&mut drawing, &grid);
        drawing.legend = super::legend(&drawing, &grid);
        drawing
    }

    /// Returns whether the forks are labeled with bits. Around a key, a large tree of hashes has them only below the
    /// heading that explains them.
    fn has_bits(&self, tree: &Tree, extras: Extras) -> bool {
        let is_simple = self.list.len() <= MAX_SIMPLE_LANES || tree.short_ids().is_some();
        extras >= Extras::Heading || !tree.is_around_key() || (is_simple && !self.has_piles())
    }

    /// Says what the piles are, below the longest run of them.
    fn label_piles(&self, drawing: &mut Drawing, grid: &Grid) {
        let runs = self.list.split(|lane| lane.node.is_some());
        let Some([first, .., last] | [first @ last]) = runs.max_by_key(|run| run.len()) else { return };
        let longest = if grid.tree.unit == "nodes" { "other nodes" } else { "other peers" };
        for label in [longest, "others"] {
            let centered = (first.span.start + last.span.end).saturating_sub(label.len()) / 2;
            let is_free = |x: &usize| drawing.is_free(&(x.saturating_sub(1)..x + label.len() + 1), grid.ground);
            if let Some(x) = [centered, centered + 1, centered.saturating_sub(1)].into_iter().find(is_free) {
                drawing.put(x, grid.ground, Span::styled(label, grid.theme.quiet));
                return;
            }
        }
    }

    /// Says why a leaf outside the bracket has a copy.
    fn label_publishers(&self, drawing: &mut Drawing, grid: &Grid) {
        let y = grid.ground + grid.label_rows;
        for lane in self.list.iter().filter(|lane| lane.node.is_some_and(|node| grid.tree.publishers.contains(&node))) {
            let x = lane.x().saturating_sub(PUBLISHER.len() / 2);
            if drawing.is_free(&(x.saturating_sub(1)..x + PUBLISHER.len() + 1), y) {
                drawing.put(x, y, Span::styled(PUBLISHER, grid.theme.quiet));
            }
        }
    }

    /// Without a row of its own, the heading stands where the stairs of the trunk leave room.
    fn draw_heading(&self, drawing: &mut Drawing, grid: &Grid) {
        labels::draw_trunk_label(drawing, grid);
        if grid.top > 0 {
            labels::draw_heading(drawing, grid);
            return;
        }
        let mut put = |wordings: &[&str], first_row: usize| {
            let fitting = |y: usize| {
                let words =
                    wordings.iter().find(|words| drawing.end_of_row(y) + 2 + text::width(words) <= grid.width)?;
                Some((y, (*words).to_owned()))
            };
            if let Some((y, words)) = (first_row..grid.ground).find_map(fitting) {
                drawing.put(grid.width - text::width(&words), y, Span::styled(words, grid.theme.quiet));
            }
        };
        if self.has_ruler(grid.tree) {
            let scope = grid.tree.full_scope();
            let shortest = if grid.tree.unit == "known" { "known peers" } else { &scope };
            put(&[&format!("{scope}, by hash"), &scope, shortest], 1);
            put(&["closer to the key →", DIRECTION], 1);
        } else if grid.tree.is_around_key() {
            put(&["closer to the key →", DIRECTION], 0);
        } else {
            put(&[DIRECTION], 0);
        }
    }
}

/// Returns the column and the node of each lane, from left to right.
fn order_lanes(tree: &mut Tree, columns: &mut [Column], own: PeerId) -> Vec<(usize, Option<PeerId>)> {
    let forks = columns::find_forks(columns);
    let mut lanes = Vec::new();
    for (index, column) in columns.iter_mut().enumerate() {
        match column.shape {
            Shape::Pile if column.has_this_node(tree) && column.count == 1 => {
                column.shape = Shape::Leaf;
                lanes.push((index, Some(own)));
            }
            Shape::Pile if column.has_this_node(tree) => {
                column.remove_this_node(tree);
                // This node stands on the side that faces away from the fork.
                let is_right_of_fork = forks.iter().any(|fork| fork.split == index && fork.columns.end == index + 1);
                let nodes = if is_right_of_fork { [None, Some(own)] } else { [Some(own), None] };
                lanes.extend(nodes.map(|node| (index, node)));
            }
            Shape::Pile => lanes.push((index, None)),
            Shape::Leaf => lanes.push((index, column.nearest_listed().map(|distance| tree.nodes[distance].peer))),
            Shape::Center if !tree.is_around_key() => lanes.push((index, Some(own))),
            Shape::Center | Shape::Empty => {}
        }
    }
    lanes
}

/// Draws a column unless it has a node's label, and returns the row at which its stem ends.
fn draw_column(drawing: &mut Drawing, grid: &Grid, index: usize, note_rows: Range<usize>) -> usize {
    match grid.columns[index].shape {
        Shape::Pile => pile::draw(drawing, grid, index, note_rows),
        Shape::Empty => {
            let top = grid.fork_y_of(index) + 1;
            drawing.put_centered(grid, index, top, Span::styled("empty", grid.theme.quiet));
            top
        }
        Shape::Center if grid.tree.is_around_key() => leaf::draw(drawing, grid, index),
        Shape::Center | Shape::Leaf => grid.ground - 1,
    }
}

fn draw_leaf(drawing: &mut Drawing, grid: &Grid, lane: &Lane, label: LeafLabel, is_lowered: bool) {
    let mut put = |y: usize, line: Line<'static>| {
        drawing.put((lane.span.start + lane.span.end).saturating_sub(line.width()) / 2, y, line);
    };
    put(grid.ground - 1, label.glyph.into());
    put(grid.ground + usize::from(is_lowered), label.name.into());

    let column = &grid.columns[lane.column];
    let is_listed = column.shape == Shape::Leaf && column.nearest_listed().is_some();
    for (y, row) in (grid.ground..).zip(&grid.leaf_rows) {
        match row {
            LeafRow::Id => put(y, label.words.clone().into()),
            LeafRow::TimeLeft => put(y, label.time.clone().into()),
            LeafRow::Claim => {}
            LeafRow::ShortId(ids) if is_listed && usize::from(ids.bits()) <= lane.span.len() => {
                put(y, Line::styled(ids.format(ids.id_of(&column.near.sample)), grid.theme.quiet));
            }
            _ if is_listed => put(y, leaf::format_position(grid, lane.column, *row)),
            _ => {}
        }
    }
    drawing.marks.extend(label.unexplained);
    let target = if is_listed { grid.node_of(lane.column).and_then(|node| node.on_click) } else { None };
    drawing.on_click(lane.span.clone(), grid.ground - 1..grid.ground + grid.label_rows, target);
}

/// Says on the left what the rows of numbers are. Without room there, the distances keep their label below the key.
fn label_leaf_rows(drawing: &mut Drawing, grid: &Grid) {
    for (y, row) in (grid.ground..).zip(&grid.leaf_rows) {
        let wordings: &[&str] = match row {
            LeafRow::ShortId(_) => &["  ID", "ID"],
            LeafRow::Distance(_) => &["  distance", "distance"],
            LeafRow::TimeLeft => &["  expires in", "expires in", "expires"],
            LeafRow::Claim | LeafRow::Id | LeafRow::Bits(_) => continue,
        };
        let Some(words) = wordings.iter().find(|words| drawing.is_free(&(0..words.len() + 1), y)) else { continue };
        drawing.put(0, y, Span::styled(*words, grid.theme.quiet));
        if let (LeafRow::Distance(_), Some(key), true) = (row, grid.spans.last(), grid.tree.is_around_key()) {
            drawing.take(key.clone(), y);
        }
    }
}

fn draw_bracket(drawing: &mut Drawing, grid: &Grid) {
    let y = grid.ground + grid.label_rows;
    if let Some(bracket) = labels::plan_bracket(grid) {
        drawing.put(bracket.x, y, bracket.line);
    } else if !grid.tree.is_around_key() {
        labels::draw_buckets(drawing, grid, y);
    }
}

/// Returns how many leaves fit into `width` columns.
pub(in crate::view::diagrams::map) fn leaf_count(widths: Widths, width: usize, most: usize) -> usize {
    (2..=most).rfind(|leaves| widths.total(LaneCount { leaves: *leaves, piles: 0 }) <= width).unwrap_or(2)
}
