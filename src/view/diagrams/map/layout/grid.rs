//! Places the columns of a map, divides its rows, and chooses the scale of the piles.
//!
//! ```text
//! all 16 nodes          closer →    the heading
//!   ╭1─┴───0──╮                     `top`, the row of the first fork
//!  11    ╭─1─┴─0─╮                  each further fork is `step` rows lower
//! •••••  ■       ╎
//! @ you  n13   ◆ key                `ground`, the first of the label rows
//!       ╰───╯                       the bracket
//! You knew n13.                     the route, or the lines of the hops
//! ```

use std::ops::{Range, RangeInclusive};

use ratatui::{style::Style, text::Span};

use super::{
    MIN_SIZE, Room,
    columns::{self, Column, Fork, Shape},
    scale::{STEPS_PER_CELL, Scale},
};
use crate::view::{
    Charset, Theme,
    diagrams::map::{
        mark::Mark,
        tree::{Center, MarkedRequest, Node, Tree},
    },
};
use kadscope_engine::dht::{Distance, IdSpace};

/// The maximum number of providers that a pile names below the ground. Further providers are only marked or counted.
pub(super) const MAX_NAMED_PROVIDERS: usize = 2;
const MAX_STEP: usize = 3;
/// The maximum number of rows from one fork to the next if this node has no peers. Such a tree has no piles to fill its
/// area, so its branches are longer instead.
const MAX_LONE_STEP: usize = 4;
const MAX_LONE_WIDTH: usize = 22;
const MAX_LEAF_WIDTH: usize = 12;
const MAX_PILE_WIDTH: usize = 17;
/// The number of glyphs per row of a pile to try first. The heights of slim piles are easier to compare.
const SLIM_GLYPHS_PER_ROW: usize = 5;
const MIN_BRAILLE_WIDTH: usize = 3;
/// If any pile has more nodes than this, the labels get only one in `SPARE_ROWS_PER_LABEL` of the spare rows, which
/// leaves the rest for the piles.
const MAX_SHORT_PILE: usize = 24;
const SPARE_ROWS_PER_LABEL: usize = 4;
/// The minimum number of hash bits to show below a leaf. Fewer would not look like the start of a hash.
const MIN_SHOWN_BITS: usize = 4;
/// The rows to reserve for the lines of a lookup's hops, whose number is not known in advance. Three suffice among a
/// few hundred nodes, and a tall map gives them one in `ROWS_PER_HOP` of its rows.
const MIN_HOP_ROWS: usize = 3;
const ROWS_PER_HOP: usize = 5;
/// The number of a hop must be a single digit.
const MAX_HOP_ROWS: usize = 9;

/// The scale at which every pile is one row high.
const FLAT: Scale = Scale::Bars { per_row: usize::MAX };

/// A row of text below the leaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LeafRow {
    /// The name that a peer has given itself. Any peer can claim any name, so its ID always follows.
    Claim,
    Id,
    /// This many leading bits of the hash.
    Bits(usize),
    /// The node's ID in its other notation: `0111` below `n7`, or `n7` below `0111`.
    ShortId(IdSpace),
    /// The distance from a short ID to the center. It is in decimal, and also in bits if there is room.
    Distance(IdSpace),
    /// How long the node's copy will last. Only the chart has this row.
    TimeLeft,
}

pub(super) struct Grid<'a> {
    pub(super) tree: &'a Tree,
    pub(super) theme: &'a Theme,
    pub(super) width: usize,
    pub(super) height: usize,
    pub(super) columns: Vec<Column>,
    pub(super) forks: Vec<Fork>,
    /// The cells that each column takes from left to right.
    pub(super) spans: Vec<Range<usize>>,
    pub(super) scale: Scale,
    pub(super) top: usize,
    pub(super) ground: usize,
    /// What stands below a leaf, from top to bottom.
    pub(super) leaf_rows: Vec<LeafRow>,
    /// The number of rows reserved for labels between the ground and the bracket.
    pub(super) label_rows: usize,
    pub(super) has_route: bool,
    has_hops: bool,
    /// Whether this is the tree of the chart, whose piles are too narrow for IDs.
    pub(super) has_lifelines: bool,
    /// The index of the column that contains this node, or `None` if this node is the center or is not on the map.
    pub(super) own_column: Option<usize>,
    depths: Vec<usize>,
    step: usize,
}

/// How a map's height is divided. After the forks, the nodes and their names have the rows they need, spare rows go to
/// the hops first, then to the heading, to the route, and to further labels below the leaves.
#[derive(Default)]
struct RowBudget {
    height: usize,
    has_hops: bool,
    has_heading: bool,
    has_route: bool,
    /// The rows from the first fork down to the last label.
    body: usize,
    max_label_rows: usize,
}

impl RowBudget {
    fn new(tree: &Tree, columns: &[Column], height: usize) -> Self {
        let mut spare = rows_above_names(height).saturating_sub(columns::min_height(tree, columns));
        let has_hops = tree.requests.is_some() && spare >= MIN_HOP_ROWS && starts_far_from_key(tree, columns);
        let hop_rows = if has_hops { (height / ROWS_PER_HOP).min(spare - 1).max(MIN_HOP_ROWS) } else { 0 };
        spare -= hop_rows;
        let has_heading = spare > 0 && !tree.has_divider;
        spare -= usize::from(has_heading);
        let has_route = spare > 0 && tree.route.is_some() && !tree.hides_route;
        spare -= usize::from(has_route);

        let has_tall_pile = columns.iter().any(|column| column.count > MAX_SHORT_PILE);
        let further_labels = if has_tall_pile { spare.div_ceil(SPARE_ROWS_PER_LABEL) } else { spare };
        let body = rows_above_names(height) + 1 - hop_rows - usize::from(has_heading) - usize::from(has_route);
        Self { height, has_hops, has_heading, has_route, body, max_label_rows: 1 + further_labels }
    }
}

/// Returns whether this node stands to the left of the k closest nodes. Otherwise, its requests would not close in.
fn starts_far_from_key(tree: &Tree, columns: &[Column]) -> bool {
    columns.iter().take_while(|column| !column.has_any_closest(tree)).any(|column| column.has_this_node(tree))
}

/// Returns what remains of `height` after the row for the names and the bracket's row.
fn rows_above_names(height: usize) -> usize {
    height - 2
}

impl<'a> Grid<'a> {
    pub(super) fn new(tree: &'a Tree, room: Room, theme: &'a Theme) -> Self {
        let width = usize::from(room.size.width);
        let least_height = usize::from(room.least_height.clamp(MIN_SIZE.height, room.size.height));
        let columns = columns::choose(tree, width, rows_above_names(least_height));
        let budget = RowBudget::new(tree, &columns, room.size.height.into());

        let mut grid = Self::with_columns(tree, theme, width, columns, &budget);
        grid.leaf_rows = grid.choose_leaf_rows(budget.max_label_rows);
        grid.divide_rows(budget.body, grid.leaf_rows.len());
        // The label rows that the piles need depend on the scale, which `divide_rows` has just chosen. Divide the rows
        // again if the piles need more than the leaves.
        let pile_rows = grid.pile_label_rows().min(budget.max_label_rows);
        if pile_rows > grid.label_rows {
            grid.divide_rows(budget.body, pile_rows);
        }
        grid
    }

    /// Creates the grid for the columns of the chart, which have been placed already.
    pub(super) fn for_lanes(
        tree: &'a Tree,
        theme: &'a Theme,
        width: usize,
        columns: Vec<Column>,
        spans: Vec<Range<usize>>,
    ) -> Self {
        Self { spans, has_lifelines: true, ..Self::with_columns(tree, theme, width, columns, &RowBudget::default()) }
    }

    /// Makes the tree as low as its forks allow, and scales the piles to that height. The deepest forks share a row as
    /// far as `max_rows` requires.
    pub(super) fn stand_on_ground(&mut self, top: usize, step: usize, max_rows: usize) {
        let deepest = self.depths.iter().copied().max().unwrap_or(0);
        for depth in (1..deepest).rev() {
            if self.needed_rows(FLAT, step) <= max_rows {
                break;
            }
            self.forks.retain(|fork| fork.depth <= depth);
            for fork in &mut self.forks {
                fork.is_comb = fork.depth == depth && fork.columns.len() > 2;
            }
            self.depths = columns::fork_depths(&self.forks);
        }
        let rows = self.needed_rows(FLAT, step) + step - 1;
        self.top = top;
        self.ground = top + rows;
        (self.scale, self.step) = self.choose_scale(rows, step..=step);
    }

    /// Places the columns from left to right. The heights are placeholders until [`Self::divide_rows`] sets them.
    fn with_columns(tree: &'a Tree, theme: &'a Theme, width: usize, columns: Vec<Column>, budget: &RowBudget) -> Self {
        let forks = columns::find_forks(&columns);
        Self {
            own_column: columns.iter().position(|column| column.has_this_node(tree)),
            tree,
            theme,
            width,
            height: budget.height,
            spans: place(tree, &columns, width),
            depths: columns::fork_depths(&forks),
            columns,
            forks,
            scale: Scale::Bars { per_row: 1 },
            top: budget.has_heading.into(),
            ground: 0,
            leaf_rows: Vec::new(),
            label_rows: 0,
            has_route: budget.has_route,
            has_hops: budget.has_hops,
            has_lifelines: false,
            step: 1,
        }
    }

    /// Returns how many label rows the piles need below the ground.
    ///
    /// They need one row, plus one for each named provider. Braille dots and bars cannot show marks, so at those
    /// scales, a route adds a row to name one of its nodes, and faulty nodes add a row for their count.
    fn pile_label_rows(&self) -> usize {
        let tree = self.tree;
        let providers = tree.nodes.iter().filter(|(_, node)| node.mark == Mark::Provider);
        let is_leaf =
            |distance: &Distance| self.leaves().any(|index| self.columns[index].nearest_listed() == Some(distance));
        let provider_rows = providers.filter(|(distance, _)| !is_leaf(distance)).take(MAX_NAMED_PROVIDERS).count();
        if self.scale.has_glyphs() {
            return 1 + provider_rows;
        }
        let has_faults = tree.levels.iter().flat_map(|level| level.tallies.values()).any(|count| *count > 0);
        1 + usize::from(tree.route.is_some()) + usize::from(has_faults) + provider_rows
    }

    /// Chooses what stands below each leaf. Returns at most `limit` rows, from top to bottom.
    fn choose_leaf_rows(&self, limit: usize) -> Vec<LeafRow> {
        let mut rows =
            if limit > 1 && self.has_claimed_name() { vec![LeafRow::Claim, LeafRow::Id] } else { vec![LeafRow::Id] };
        if !self.tree.hides_names {
            rows.extend(self.position_rows(limit - rows.len()));
        }
        rows
    }

    fn has_claimed_name(&self) -> bool {
        self.leaves().filter_map(|index| self.node_of(index)).any(|node| node.name.claim.is_some())
    }

    /// Returns at most `limit` rows that explain where a leaf stands: the start of its hash, or its distance.
    pub(super) fn position_rows(&self, limit: usize) -> Vec<LeafRow> {
        match (self.tree.short_ids(), limit) {
            (_, 0) => Vec::new(),
            (Some(ids), 1) => vec![LeafRow::Distance(ids)],
            (Some(ids), _) => vec![LeafRow::ShortId(ids), LeafRow::Distance(ids)],
            (None, _) => Vec::from_iter(self.hash_bit_count().map(LeafRow::Bits)),
        }
    }

    /// Returns how many bits of its hash each leaf shows: enough to reach the deepest fork, or as many as fit.
    ///
    /// Returns `None` if too few bits fit to reach the last branch off the trunk, because the closest leaves would then
    /// all show the same bits.
    fn hash_bit_count(&self) -> Option<usize> {
        let width = self.leaves().map(|index| self.spans[index].len()).min().unwrap_or(0);
        let deepest_fork = (1..self.columns.len()).map(|cut| usize::from(columns::cut_depth(&self.columns, cut))).max();
        let needed = (deepest_fork.unwrap_or(0) + 1).max(MIN_SHOWN_BITS).min(self.tree.id_bits.into());
        // One cell is for the ellipsis.
        let shown = needed.min(width.saturating_sub(1));
        (shown >= self.tree.levels.len().max(MIN_SHOWN_BITS).min(needed)).then_some(shown)
    }

    fn leaves(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(|index| self.columns[*index].shape == Shape::Leaf)
    }

    /// Reserves `label_rows` of `rows` for labels, and fits the tree into the rest by setting `scale`, `step` and
    /// `ground`. A small tree is not stretched to fill its rows.
    fn divide_rows(&mut self, rows: usize, label_rows: usize) {
        self.label_rows = label_rows;
        let max_step = if self.tree.is_lone() { MAX_LONE_STEP } else { MAX_STEP };
        (self.scale, self.step) = self.choose_scale(rows - label_rows, 1..=max_step);
        let with_stems = self.needed_rows(self.scale, self.step) + self.step - 1;
        self.ground = self.top + with_stems.min(rows - label_rows);
    }

    /// Returns the most detailed scale at which all piles fit into `rows`, and the largest step (the rows from one fork
    /// to the next) that leaves room for the piles.
    fn choose_scale(&self, rows: usize, steps: RangeInclusive<usize>) -> (Scale, usize) {
        let width = self.piles().map(|index| self.spans[index].len()).min().unwrap_or(MAX_PILE_WIDTH);
        let glyph_scales = |stride: usize| {
            // Count a full stride for the last glyph of a row too, so that the gap between two piles is wider than the
            // gaps between their glyphs.
            let most = width / stride;
            (SLIM_GLYPHS_PER_ROW.min(most)..=most).map(move |per_row| Scale::Glyphs { per_row, stride })
        };
        let mut kinds: Vec<Vec<Scale>> = vec![glyph_scales(2).chain(glyph_scales(1)).collect()];
        if self.theme.charset == Charset::Unicode {
            let widths = MIN_BRAILLE_WIDTH.min(width)..=width;
            kinds.push(widths.map(|width| Scale::Braille { width, per_dot: 1 }).collect());
        }

        for scales in kinds {
            for step in steps.clone().rev() {
                if let Some(scale) = scales.iter().find(|scale| self.needed_rows(**scale, step) <= rows) {
                    return (*scale, step);
                }
            }
        }

        let step = if steps.contains(&2) && self.needed_rows(FLAT, 2) <= rows { 2 } else { 1 };
        let per_row = |index: usize| self.columns[index].count.div_ceil(rows - self.depths[index] * step - 2);
        let per_row = self.piles().map(per_row).max().unwrap_or(1);
        if self.has_lifelines && self.theme.charset == Charset::Unicode {
            return (Scale::Braille { width, per_dot: per_row.div_ceil(width * STEPS_PER_CELL) }, step);
        }
        (Scale::Bars { per_row }, step)
    }

    fn needed_rows(&self, scale: Scale, step: usize) -> usize {
        let below_fork = |index: usize| match self.columns[index].shape {
            // Reserve an extra row in this node's pile, because marked nodes are kept out of the row just above "you".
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

    /// Returns the column's listed node that is nearest to the center. For a leaf, this is its only node.
    pub(super) fn node_of(&self, index: usize) -> Option<&'a Node> {
        self.tree.nodes.get(self.columns[index].nearest_listed()?)
    }

    /// Returns the rows for the lines of the hops. The range is empty if the map has no such lines.
    pub(super) fn hop_rows(&self) -> Range<usize> {
        let first = self.ground + self.label_rows + 1;
        if self.has_hops { first..self.height.min(first + MAX_HOP_ROWS) } else { 0..0 }
    }

    /// Returns the requests that are drawn on the lines below a column. The lines run to the right from this node.
    pub(super) fn requests_below(&self, index: usize) -> impl Iterator<Item = &'a MarkedRequest> {
        let is_crossed = self.has_hops && self.own_column < Some(index);
        let requests = self.tree.requests.iter().flatten();
        requests.filter(move |request| is_crossed && self.columns[index].contains(self.tree, &request.distance))
    }

    pub(super) fn piles(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(|index| self.columns[*index].shape == Shape::Pile)
    }

    pub(super) fn stem_x(&self, index: usize) -> usize {
        self.spans[index].start + (self.spans[index].len() - 1) / 2
    }

    /// Returns where something of this width starts if it is centered on a column.
    pub(super) fn centered(&self, index: usize, width: usize) -> usize {
        (self.spans[index].start + self.spans[index].end).saturating_sub(width) / 2
    }

    pub(super) fn fork_y(&self, depth: usize) -> usize {
        self.top + depth * self.step
    }

    /// Returns the row of the lowest fork above a column.
    pub(super) fn fork_y_of(&self, index: usize) -> usize {
        self.fork_y(self.depths[index])
    }

    /// Returns the color of the bucket that these columns belong to. The branches around a key are not buckets.
    pub(super) fn bucket_style(&self, columns: Range<usize>) -> Option<Style> {
        let cpl = *self.columns[columns.start].cpls.start();
        let is_one_bucket = !self.tree.is_around_key() && *self.columns[columns.end - 1].cpls.end() == cpl;
        if is_one_bucket { self.theme.bucket(cpl) } else { None }
    }

    /// Returns the glyph of a node in a column. A plain node has the color of its bucket.
    pub(super) fn glyph(&self, index: usize, mark: Mark) -> Span<'static> {
        let bucket_style = if mark == Mark::Plain { self.bucket_style(index..index + 1) } else { None };
        Span::styled(mark.glyph(), bucket_style.unwrap_or(mark.style(self.theme)))
    }

    pub(super) fn trunk_style(&self) -> Style {
        if self.tree.center == Center::ThisNode { self.theme.accent } else { self.theme.mark }
    }
}

/// Returns the range of cells that each column occupies. Spare width is handed out in rounds, in which a pile grows by
/// two cells and other columns by at most one.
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
