//! Places the columns of a map, divides its rows, and chooses the scale of the piles.
//!
//! ```text
//! all 16 nodes          closer →    the heading
//!   ╭1─┴───0──╮                     `top`, the row of the first fork
//!  11    ╭─1─┴─0─╮                  each further fork is `step` rows lower
//! •••••  ■       ╎
//! @ you  n13   ◆ key                `ground`, the first of the label rows
//!       ╰───╯                       the bracket
//! You knew n13.                     the route
//! ```

use std::ops::Range;

use ratatui::style::Style;

use super::{
    MIN_SIZE, Room,
    columns::{self, Column, Fork, Shape},
    scale::Scale,
};
use crate::view::{
    Charset, Theme,
    diagrams::map::{
        mark::Mark,
        tree::{Center, Node, Tree},
    },
};
use kadscope_engine::dht::IdSpace;

/// The rows below the ground that every map has: the names and the bracket.
const MIN_FOOT_HEIGHT: usize = 2;
const MAX_STEP: usize = 3;
/// The tree of a lone node has no piles to fill its area, so its branches grow instead.
const MAX_LONE_STEP: usize = 4;
const MAX_LONE_WIDTH: usize = 22;
const MAX_LEAF_WIDTH: usize = 12;
const MAX_PILE_WIDTH: usize = 17;
/// Slim piles are tried first, because their heights are easier to compare.
const SLIM_GLYPHS_PER_ROW: usize = 5;
const MIN_BRAILLE_WIDTH: usize = 3;
/// With a pile larger than this, labels get only a part of the spare rows.
const MAX_LOW_PILE: usize = 24;
const SPARE_ROWS_PER_LABEL: usize = 4;
/// Fewer bits would not look like the start of a hash.
const MIN_SHOWN_BITS: usize = 4;

/// A row of text below the leaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LeafRow {
    /// The name that a peer has given itself. Any peer can claim any name, so its ID always follows.
    Claim,
    Id,
    /// This many leading bits of the hash.
    Bits(usize),
    /// A short ID in the form that the name does not have: in bits, or else as `n7`.
    ShortId(IdSpace),
    /// The distance from a short ID to the center. It is in decimal, and also in bits if there is room.
    Distance(IdSpace),
}

pub(super) struct Grid<'a> {
    pub(super) tree: &'a Tree,
    pub(super) theme: &'a Theme,
    pub(super) width: usize,
    pub(super) columns: Vec<Column>,
    pub(super) forks: Vec<Fork>,
    /// The cells that each column takes from left to right.
    pub(super) spans: Vec<Range<usize>>,
    pub(super) scale: Scale,
    pub(super) top: usize,
    pub(super) ground: usize,
    /// What stands below a leaf, from top to bottom.
    pub(super) leaf_rows: Vec<LeafRow>,
    /// The rows from the ground to the bracket, at most.
    pub(super) label_rows: usize,
    pub(super) has_route: bool,
    /// The column that has this node, unless that is the center.
    own_column: Option<usize>,
    depths: Vec<usize>,
    step: usize,
}

impl<'a> Grid<'a> {
    pub(super) fn new(tree: &'a Tree, room: Room, theme: &'a Theme) -> Self {
        let width = usize::from(room.size.width);
        let height = usize::from(room.size.height);
        let least_height = usize::from(room.least_height.clamp(MIN_SIZE.height, room.size.height));
        let columns = columns::choose(tree, width, least_height - MIN_FOOT_HEIGHT);
        let forks = columns::find_forks(&columns);

        let mut spare = (height - MIN_FOOT_HEIGHT).saturating_sub(columns::min_height(tree, &columns));
        let top = usize::from(spare > 0);
        spare -= top;
        let has_route = tree.route.is_some() && !tree.hides_route && spare > 0;
        spare -= usize::from(has_route);
        let has_tall_pile = columns.iter().any(|column| column.count > MAX_LOW_PILE);
        let max_label_rows = 1 + if has_tall_pile { spare.div_ceil(SPARE_ROWS_PER_LABEL) } else { spare };

        let has_this_node = |column: &Column| column.nodes(tree).iter().any(|(_, node)| node.mark == Mark::ThisNode);
        let mut grid = Self {
            own_column: columns.iter().position(has_this_node),
            tree,
            theme,
            width,
            spans: place(tree, &columns, width),
            depths: columns::fork_depths(&forks),
            columns,
            forks,
            scale: Scale::Bars { per_row: 1 },
            top,
            ground: 0,
            leaf_rows: Vec::new(),
            label_rows: 0,
            has_route,
            step: 1,
        };
        grid.leaf_rows = grid.choose_leaf_rows(max_label_rows);
        let rows = height - top - usize::from(has_route) - 1;
        grid.divide_rows(rows, grid.leaf_rows.len());
        if !grid.scale.has_glyphs() {
            // Without a glyph per node, piles need rows that say which of their nodes are marked.
            let has_faults = tree.levels.iter().flat_map(|level| level.tallies.values()).any(|count| *count > 0);
            let rows_below_ground = 1 + usize::from(tree.route.is_some()) + usize::from(has_faults);
            grid.divide_rows(rows, grid.leaf_rows.len().max(max_label_rows.min(rows_below_ground)));
        }
        grid
    }

    /// Returns at most `limit` rows, from top to bottom.
    fn choose_leaf_rows(&self, limit: usize) -> Vec<LeafRow> {
        let tree = self.tree;
        let leaves = || (0..self.columns.len()).filter(|index| self.columns[*index].shape == Shape::Leaf);
        let has_claim = |index: usize| self.node_of(index).is_some_and(|node| node.name.claim.is_some());
        let mut rows =
            if limit > 1 && leaves().any(has_claim) { vec![LeafRow::Claim, LeafRow::Id] } else { vec![LeafRow::Id] };

        let width = leaves().map(|index| self.spans[index].len()).min().unwrap_or(0);
        let deepest_fork = (1..self.columns.len()).map(|cut| usize::from(columns::cut_depth(&self.columns, cut))).max();
        let needed = (deepest_fork.unwrap_or(0) + 1).max(MIN_SHOWN_BITS).min(tree.id_bits.into());
        // One column is for the ellipsis. Bits that end before the last branch would only say that all are alike.
        let shown = needed.min(width.saturating_sub(1));
        if !tree.hides_names
            && let Some(ids) = tree.short_ids()
        {
            // The distance explains the order, so it is the last row to go.
            if limit > rows.len() + 1 {
                rows.push(LeafRow::ShortId(ids));
            }
            rows.push(LeafRow::Distance(ids));
        } else if shown >= tree.levels.len().max(MIN_SHOWN_BITS).min(needed) && !tree.hides_names {
            rows.push(LeafRow::Bits(shown));
        }
        rows.truncate(limit);
        rows
    }

    /// Divides the rows between the first fork and the bracket. A small tree does not stretch to fill them.
    fn divide_rows(&mut self, rows: usize, label_rows: usize) {
        self.label_rows = label_rows;
        (self.scale, self.step) = self.choose_scale(rows - label_rows);
        let with_stems = self.needed_rows(self.scale, self.step) + self.step - 1;
        self.ground = self.top + with_stems.min(rows - label_rows);
    }

    /// Returns the most detailed scale at which all piles fit, and the steepest trunk that leaves room for them.
    fn choose_scale(&self, rows: usize) -> (Scale, usize) {
        let width = self.piles().map(|index| self.spans[index].len()).min().unwrap_or(MAX_PILE_WIDTH);
        let glyph_scales = |stride: usize| {
            // Each glyph takes a whole stride, so that the gap between two piles is wider than those inside them.
            let most = width / stride;
            (SLIM_GLYPHS_PER_ROW.min(most)..=most).map(move |per_row| Scale::Glyphs { per_row, stride })
        };
        let mut kinds: Vec<Vec<Scale>> = vec![glyph_scales(2).chain(glyph_scales(1)).collect()];
        if self.theme.charset == Charset::Unicode {
            kinds.push((MIN_BRAILLE_WIDTH..=width).map(|width| Scale::Braille { width }).collect());
        }

        let max_step = if self.tree.is_lone() { MAX_LONE_STEP } else { MAX_STEP };
        for scales in kinds {
            for step in (1..=max_step).rev() {
                if let Some(scale) = scales.iter().find(|scale| self.needed_rows(**scale, step) <= rows) {
                    return (*scale, step);
                }
            }
        }

        let flat = Scale::Bars { per_row: usize::MAX };
        let step = if self.needed_rows(flat, 2) <= rows { 2 } else { 1 };
        let per_row = |index: usize| self.columns[index].count.div_ceil(rows - self.depths[index] * step - 2);
        (Scale::Bars { per_row: self.piles().map(per_row).max().unwrap_or(1) }, step)
    }

    fn needed_rows(&self, scale: Scale, step: usize) -> usize {
        let below_fork = |index: usize| match self.columns[index].shape {
            // No mark may stand directly above "you", which can cost a row.
            Shape::Pile if scale.has_glyphs() && self.own_column == Some(index) => {
                2 + scale.rows(self.columns[index].count - 1)
            }
            Shape::Pile => {
                let column = &self.columns[index];
                match column.rows_of_marks(self.tree, self.spans[index].len()) {
                    Some(rows) if !scale.has_glyphs() => 1 + rows,
                    _ => 1 + scale.rows(column.count),
                }
            }
            _ => 1,
        };
        (0..self.columns.len()).map(|index| self.depths[index] * step + 1 + below_fork(index)).max().unwrap_or(0)
    }

    /// Returns the nearest node of a column that is known by name.
    pub(super) fn node_of(&self, index: usize) -> Option<&'a Node> {
        self.tree.nodes.get(self.columns[index].nearest_listed()?)
    }

    pub(super) fn piles(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(|index| self.columns[*index].shape == Shape::Pile)
    }

    pub(super) fn stem_x(&self, index: usize) -> usize {
        self.spans[index].start + (self.spans[index].len() - 1) / 2
    }

    /// Returns where something of this width starts if it is centered on a column.
    pub(super) fn centered(&self, index: usize, width: usize) -> usize {
        self.spans[index].start + self.spans[index].len().saturating_sub(width) / 2
    }

    pub(super) fn fork_y(&self, depth: usize) -> usize {
        self.top + depth * self.step
    }

    /// Returns the row of the lowest fork above a column.
    pub(super) fn fork_y_of(&self, index: usize) -> usize {
        self.fork_y(self.depths[index])
    }

    pub(super) fn trunk_style(&self) -> Style {
        if self.tree.center == Center::ThisNode { self.theme.accent } else { self.theme.mark }
    }
}

/// Returns the cells of each column. Spare width goes to the piles twice as fast as to the others.
fn place(tree: &Tree, columns: &[Column], width: usize) -> Vec<Range<usize>> {
    let mut widths: Vec<usize> = columns.iter().map(|column| column.min_width(tree)).collect();
    let mut spare = (width + 1).saturating_sub(widths.iter().map(|width| width + 1).sum());
    let turns = [
        (Shape::Pile, MAX_PILE_WIDTH),
        (Shape::Leaf, MAX_LEAF_WIDTH),
        (Shape::Pile, MAX_PILE_WIDTH),
        (Shape::Empty, if tree.is_lone() { MAX_LONE_WIDTH } else { 0 }),
        (Shape::Center, MAX_LEAF_WIDTH),
    ];
    for (shape, limit) in turns.repeat(MAX_PILE_WIDTH) {
        let growing: Vec<usize> =
            (0..columns.len()).filter(|index| columns[*index].shape == shape && widths[*index] < limit).collect();
        if growing.len() <= spare {
            spare -= growing.len();
            for index in growing {
                widths[index] += 1;
            }
        }
    }

    let mut spans = Vec::new();
    let mut x = spare / 2;
    for width in widths {
        spans.push(x..x + width);
        x += width + 1;
    }
    spans
}
