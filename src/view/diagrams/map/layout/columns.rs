//! Divides the nodes into as many columns as there is room for. A column is a run of nodes in XOR order.
//!
//! Every place where two columns could meet is a *cut*. The cuts are made in the order of their importance, as long as
//! the tree still fits.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Range, RangeInclusive},
};

use super::widths::{LaneCount, MAX_NAMED_LEAVES, Widths};
use crate::view::{
    diagrams::map::{
        mark::Mark,
        tree::{Center, Node, Tree},
    },
    widgets::text,
};
use kadscope_engine::dht::{Distance, KEY_BITS, Position};

/// How many of the farthest levels have priority for a column of their own. They show that each level has about half as
/// many nodes as the one before.
const OUTER_LEVELS: usize = 5;
/// The minimum width of a column. A narrower column would have no room for the bit on the line above it.
const MIN_WIDTH: usize = 3;
const LONG_NAME_WIDTH: usize = 6;
const EMPTY_WIDTH: usize = "empty".len();
/// The width that each pile must keep when nodes beyond the k closest are split off as leaves, so that the nodes in the
/// piles can still be told apart.
const COMFORTABLE_PILE_WIDTH: usize = 8;
/// A pile of the closest nodes is drawn with one glyph per node at any scale, as long as that takes at most this many
/// rows.
const MAX_ROWS_OF_MARKS: usize = 4;

/// The leading bits that some nodes have in common.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prefix {
    /// Any position that starts with the prefix. Only its first `len` bits matter.
    pub(super) sample: Position,
    pub(super) len: u16,
}

impl Prefix {
    pub(super) fn shared_with(self, other: Self) -> Self {
        Self { len: self.sample.common_prefix(&other.sample).min(self.len).min(other.len), ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Shape {
    Leaf,
    Pile,
    /// Levels without a node.
    Empty,
    /// The end of the trunk.
    Center,
}

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) shape: Shape,
    pub(super) count: usize,
    /// The range of common prefix lengths that the column's nodes have with the center.
    pub(super) cpls: RangeInclusive<u16>,
    /// The known leading bits of the column's farthest node: all bits of a listed node, or else the prefix of its
    /// level. `near` is the same for the nearest node.
    pub(super) far: Prefix,
    pub(super) near: Prefix,
    /// The distances of the column's listed nodes (see [`Tree::listed_until`]), nearest first.
    listed: Vec<Distance>,
    /// The levels whose unlisted nodes belong to this column.
    unlisted: Vec<u16>,
}

/// A fork of the tree. The columns before `split` are to its left.
#[derive(Debug)]
pub(super) struct Fork {
    pub(super) columns: Range<usize>,
    pub(super) split: usize,
    /// The number of forks above it.
    pub(super) depth: usize,
    /// Whether the forks below it share its row, so that each of its columns hangs from it.
    pub(super) is_comb: bool,
}

impl Column {
    fn new(shape: Shape, count: usize, cpls: RangeInclusive<u16>, prefix: Prefix) -> Self {
        Self { shape, count, cpls, far: prefix, near: prefix, listed: Vec::new(), unlisted: Vec::new() }
    }

    fn leaf(tree: &Tree, distance: Distance) -> Self {
        let cpl = distance.leading_zeros();
        let prefix = Prefix { sample: tree.position.at_distance(&distance), len: KEY_BITS };
        Self { listed: vec![distance], ..Self::new(Shape::Leaf, 1, cpl..=cpl, prefix) }
    }

    fn unlisted_part(tree: &Tree, cpl: u16, count: usize) -> Self {
        Self { unlisted: vec![cpl], ..Self::new(Shape::Pile, count, cpl..=cpl, branch_prefix(tree, cpl)) }
    }

    fn empty(tree: &Tree, cpls: RangeInclusive<u16>) -> Self {
        let near = branch_prefix(tree, *cpls.end());
        Self { near, ..Self::new(Shape::Empty, 0, cpls.clone(), branch_prefix(tree, *cpls.start())) }
    }

    fn center(tree: &Tree) -> Self {
        Self::new(Shape::Center, 0, KEY_BITS..=KEY_BITS, Prefix { sample: tree.position, len: KEY_BITS })
    }

    /// Merges adjacent columns, ordered from the farthest to the nearest, into a pile. A single column stays as it is.
    fn join(parts: &[Self]) -> Self {
        let [first, .., last] = parts else { return parts[0].clone() };
        Self {
            shape: Shape::Pile,
            count: parts.iter().map(|part| part.count).sum(),
            cpls: *first.cpls.start()..=*last.cpls.end(),
            far: first.far,
            near: last.near,
            listed: parts.iter().rev().flat_map(|part| part.listed.iter().copied()).collect(),
            unlisted: parts.iter().flat_map(|part| part.unlisted.iter().copied()).collect(),
        }
    }

    /// Returns the entries of [`Tree::nodes`] that belong to this column, nearest first.
    pub(super) fn nodes<'a>(&self, tree: &'a Tree) -> Vec<(&'a Distance, &'a Node)> {
        tree.nodes.iter().filter(|(distance, _)| self.contains(tree, distance)).collect()
    }

    pub(super) fn contains(&self, tree: &Tree, distance: &Distance) -> bool {
        if Some(*distance) <= tree.listed_until {
            self.listed.binary_search(distance).is_ok()
        } else {
            self.unlisted.contains(&distance.leading_zeros())
        }
    }

    pub(super) fn has_this_node(&self, tree: &Tree) -> bool {
        tree.nodes.iter().any(|(distance, node)| node.mark == Mark::ThisNode && self.contains(tree, distance))
    }

    /// Takes this node out of the pile and the tree.
    pub(super) fn remove_this_node(&mut self, tree: &mut Tree) {
        tree.nodes.retain(|_, node| node.mark != Mark::ThisNode);
        self.listed.retain(|distance| tree.nodes.contains_key(distance));
        self.count -= 1;
    }

    /// Counts the faults of the column's nodes that are not in [`Tree::nodes`].
    pub(super) fn tallies(&self, tree: &Tree) -> BTreeMap<Mark, usize> {
        let mut tallies = BTreeMap::new();
        let counts = self.unlisted.iter().flat_map(|cpl| &tree.levels[usize::from(*cpl)].tallies);
        for (mark, count) in counts.filter(|(_, count)| **count > 0) {
            *tallies.entry(*mark).or_default() += count;
        }
        tallies
    }

    pub(super) fn nearest_listed(&self) -> Option<&Distance> {
        self.listed.first()
    }

    pub(super) fn has_any_closest(&self, tree: &Tree) -> bool {
        self.listed.iter().any(|distance| tree.closest.contains(distance))
            || tree.closest.iter().any(|distance| {
                Some(*distance) > tree.listed_until && self.unlisted.contains(&distance.leading_zeros())
            })
    }

    pub(super) fn min_width(&self, tree: &Tree) -> usize {
        let leaf_width = tree.id_width.max(MIN_WIDTH);
        match (self.shape, &tree.center) {
            (Shape::Leaf, _) => leaf_width,
            // A pile needs room for a glyph followed by a name. Long names occur in large demos and on real networks,
            // where counts can be long too, so the pile then gets one more cell.
            (Shape::Pile, _) if leaf_width >= LONG_NAME_WIDTH => leaf_width + 2,
            (Shape::Pile, _) => (leaf_width + 1).max(EMPTY_WIDTH),
            (Shape::Center, Center::Peer(name)) => text::width("◆ ") + text::width(name),
            (Shape::Empty | Shape::Center, _) => EMPTY_WIDTH,
        }
    }

    /// Returns the rows that the column needs to give each node a glyph, at `width` glyphs per row. Returns `None` if
    /// any of its nodes is unlisted or lies beyond the k closest, or if that takes more than `MAX_ROWS_OF_MARKS` rows.
    pub(super) fn rows_of_marks(&self, tree: &Tree, width: usize) -> Option<usize> {
        let is_close = self.unlisted.is_empty() && self.listed.last() <= tree.closest.last();
        Some(self.count.div_ceil(width)).filter(|rows| is_close && *rows <= MAX_ROWS_OF_MARKS)
    }

    /// Returns the minimum number of rows between the column's fork and the ground, including a row for a pile's count.
    fn min_height(&self, tree: &Tree) -> usize {
        match self.shape {
            Shape::Pile => 1 + self.rows_of_marks(tree, self.min_width(tree)).unwrap_or(1),
            Shape::Leaf | Shape::Empty | Shape::Center => 1,
        }
    }
}

/// Returns the prefix of the branch that leaves the trunk after `cpl` bits.
fn branch_prefix(tree: &Tree, cpl: u16) -> Prefix {
    Prefix { sample: tree.position.flipped(cpl), len: KEY_BITS.min(cpl + 1) }
}

/// Returns the common prefix length of the two nodes that meet at the cut between columns `index - 1` and `index`.
pub(super) fn cut_depth(columns: &[Column], index: usize) -> u16 {
    columns[index - 1].near.shared_with(columns[index].far).len
}

/// Returns the forks that lead to the columns. A parent fork always comes before its children.
pub(super) fn find_forks(columns: &[Column]) -> Vec<Fork> {
    let depths: Vec<u16> = (1..columns.len()).map(|index| cut_depth(columns, index)).collect();
    let mut forks = Vec::new();
    let mut pending = vec![(0..columns.len(), 0)];
    while let Some((range, depth)) = pending.pop() {
        if let Some(split) = (range.start + 1..range.end).min_by_key(|index| depths[index - 1]) {
            pending.extend([(range.start..split, depth + 1), (split..range.end, depth + 1)]);
            forks.push(Fork { columns: range, split, depth, is_comb: false });
        }
    }
    forks
}

/// Returns the depth of the lowest fork above each column.
pub(super) fn fork_depths(forks: &[Fork]) -> Vec<usize> {
    let mut depths = vec![0; forks.first().map_or(1, |first| first.columns.end)];
    for fork in forks {
        depths[fork.columns.clone()].fill(fork.depth);
    }
    depths
}

/// Returns the rows from the first fork to the ground, if each fork is one row below the last.
pub(super) fn min_height(tree: &Tree, columns: &[Column]) -> usize {
    let depths = fork_depths(&find_forks(columns));
    columns.iter().zip(depths).map(|(column, depth)| depth + 1 + column.min_height(tree)).max().unwrap_or(0)
}

/// Divides the tree into columns that fit into `width` cells and `height` rows above the ground. The farthest column
/// comes first, and the center last.
pub(super) fn choose(tree: &Tree, width: usize, height: usize) -> Vec<Column> {
    if tree.node_count() == 0 {
        return empty_columns(tree, width, height);
    }
    let mut plan = Plan { tree, parts: smallest_parts(tree), cuts: BTreeSet::new(), shows_gaps: false, width, height };
    let parts = plan.parts.clone();
    let branch_cuts: Vec<usize> = (1..parts.len()).filter(|cut| parts[cut - 1].cpls != parts[*cut].cpls).collect();
    let closest: Vec<usize> = (0..parts.len()).filter(|index| parts[*index].has_any_closest(tree)).collect();
    let first_near = closest.first().copied().unwrap_or(parts.len().saturating_sub(1));

    let (far_cuts, near_cuts): (Vec<usize>, Vec<usize>) = branch_cuts.iter().partition(|cut| **cut < first_near);
    let (outer_cuts, middle_cuts) = far_cuts.split_at(far_cuts.len().min(OUTER_LEVELS - 1));
    let bracket_cuts = closest.first().copied().into_iter().chain(closest.last().map(|last| last + 1));
    for cut in bracket_cuts.chain(outer_cuts.iter().copied()) {
        plan.try_cuts([cut], 0);
    }
    // Cut between the levels of the k closest nodes first, so that the middle levels just beyond them are the first to
    // share a column when room runs out.
    let end_of_farthest = near_cuts.iter().filter(|cut| **cut > first_near).take(1);
    for cut in end_of_farthest.chain(near_cuts.iter().rev()) {
        plan.try_cuts([*cut], 0);
    }
    for cut in middle_cuts {
        plan.try_cuts([*cut], 0);
    }

    plan.shows_gaps = !tree.is_around_key();
    plan.shows_gaps &= plan.fits(0);
    let has_closest_leaves = closest.iter().rev().all(|index| plan.try_cuts([*index, index + 1], 0));

    // Split the remaining nodes into leaves a whole level at a time, starting with the nearest. A pile with only part
    // of a level could be mistaken for the whole level.
    let mut end = parts.len();
    for start in branch_cuts.into_iter().rev().chain([0]) {
        let is_listed = parts[start..end].iter().all(|part| part.shape == Shape::Leaf);
        if !(has_closest_leaves && is_listed && plan.try_cuts(start..=end, COMFORTABLE_PILE_WIDTH)) {
            break;
        }
        end = start;
    }
    plan.columns()
}

/// Divides the tree of the chart into lanes that fit into `width` cells.
pub(super) fn choose_lanes(tree: &Tree, width: usize) -> Vec<Column> {
    let parts = smallest_parts(tree);
    let fits = |widths: Widths| move |plan: &Plan| widths.total(count_lanes(tree, &plan.columns())) <= width;
    let mut plan =
        Plan { tree, parts: parts.clone(), cuts: BTreeSet::new(), shows_gaps: false, width, height: usize::MAX };
    let are_leaves = |range: Range<usize>| parts[range].iter().all(|part| part.shape == Shape::Leaf);
    let is_small = parts.len() <= MAX_NAMED_LEAVES.max(tree.favored.len()) && are_leaves(0..parts.len());
    if is_small && plan.try_cuts_if(1..parts.len(), fits(Widths::LEAST)) {
        return plan.columns();
    }

    let fits_at_all = fits(Widths::beside_piles(tree.id_width));
    let closest: Vec<usize> = (0..parts.len()).filter(|index| parts[*index].has_any_closest(tree)).collect();
    for index in closest.iter().rev() {
        plan.try_cuts_if([*index, index + 1], fits_at_all);
    }
    let branch_cuts: Vec<usize> = (1..parts.len()).filter(|cut| parts[cut - 1].cpls != parts[*cut].cpls).collect();
    for cut in &branch_cuts {
        plan.try_cuts_if([*cut], fits_at_all);
    }
    for index in tree.favored.iter().filter_map(|node| parts.iter().position(|part| part.listed == [*node])) {
        plan.try_cuts_if([index, index + 1], fits_at_all);
    }
    // The nodes that are skipped among the k closest, such as stopped ones.
    plan.try_cuts_if(closest.first().map_or_default(|first| *first..parts.len()), fits_at_all);

    // A pile of two takes as many lanes as two leaves if this node is one of them.
    if let Some(own) = parts.iter().position(|part| part.has_this_node(tree)) {
        let piles = count_lanes(tree, &plan.columns()).piles;
        let has_fewer_piles = |plan: &Plan| count_lanes(tree, &plan.columns()).piles < piles;
        plan.try_cuts_if([own, own + 1], |plan| has_fewer_piles(plan) && fits_at_all(plan));
    }
    let mut end = parts.len();
    for start in branch_cuts.into_iter().rev().chain([0]) {
        if !(are_leaves(start..end) && plan.try_cuts_if(start..=end, fits(Widths::COMFORTABLE))) {
            break;
        }
        end = start;
    }
    plan.columns()
}

/// Returns a pile for each bucket, a column for each run of empty ones, and the center. If there would be more than
/// `limit` before the center, empty buckets are merged first, and then the closest.
pub(super) fn choose_buckets(tree: &Tree, limit: usize) -> Vec<Column> {
    let mut columns = Vec::new();
    let mut next_cpl = 0;
    for parts in smallest_parts(tree).chunk_by(|part, next| part.cpls == next.cpls) {
        let cpl = *parts[0].cpls.start();
        if cpl > next_cpl {
            columns.push(Column::empty(tree, next_cpl..=cpl - 1));
        }
        columns.push(Column { shape: Shape::Pile, ..Column::join(parts) });
        next_cpl = cpl + 1;
    }
    if columns.is_empty() {
        columns.push(Column::empty(tree, 0..=0));
    }
    while columns.len() > limit.max(1) {
        let index = columns.iter().rposition(|column| column.shape == Shape::Empty).unwrap_or(columns.len() - 2);
        columns[index] = Column::join(&columns[index..index + 2]);
        columns.remove(index + 1);
    }
    columns.push(Column::center(tree));
    columns
}

/// Counts the lanes of the chart. This node has a leaf even if it is the center, or belongs to a pile.
pub(super) fn count_lanes(tree: &Tree, columns: &[Column]) -> LaneCount {
    let count = |shape: Shape| columns.iter().filter(|column| column.shape == shape).count();
    let has_own_leaf = columns.iter().any(|column| column.shape == Shape::Leaf && column.has_this_node(tree));
    LaneCount { leaves: count(Shape::Leaf) + usize::from(!has_own_leaf), piles: count(Shape::Pile) }
}

/// Returns a column for each level that fits, and the center.
fn empty_columns(tree: &Tree, width: usize, height: usize) -> Vec<Column> {
    let room = ((width + 1) / (EMPTY_WIDTH + 1)).min(height) - 1;
    let levels = (0..).take(tree.levels.len().clamp(1, room));
    levels.map(|cpl| Column::empty(tree, cpl..=cpl)).chain([Column::center(tree)]).collect()
}

/// Returns a leaf for each listed node, and a pile for the other nodes of each level. The farthest comes first.
fn smallest_parts(tree: &Tree) -> Vec<Column> {
    let listed = tree.nodes.keys().rev().filter(|distance| Some(**distance) <= tree.listed_until);
    let mut leaves = listed.map(|distance| Column::leaf(tree, *distance)).peekable();
    let mut parts = Vec::new();
    for (cpl, level) in (0..).zip(&tree.levels) {
        let start = parts.len();
        parts.extend(std::iter::from_fn(|| leaves.next_if(|leaf| *leaf.cpls.start() == cpl)));
        let unlisted_count = level.count.saturating_sub(parts.len() - start);
        if unlisted_count > 0 {
            parts.insert(start, Column::unlisted_part(tree, cpl, unlisted_count));
        }
    }
    parts
}

struct Plan<'a> {
    tree: &'a Tree,
    parts: Vec<Column>,
    /// The indexes in `parts` at which a new column starts. Index 0 is implied.
    cuts: BTreeSet<usize>,
    /// Whether empty levels between the columns have a column too.
    shows_gaps: bool,
    width: usize,
    height: usize,
}

impl Plan<'_> {
    /// Adds all of `cuts` if the tree then still fits with piles at least `pile_width` wide, and otherwise adds none.
    /// Returns whether the cuts are in place.
    fn try_cuts(&mut self, cuts: impl IntoIterator<Item = usize>, pile_width: usize) -> bool {
        self.try_cuts_if(cuts, |plan| plan.fits(pile_width))
    }

    fn try_cuts_if(&mut self, cuts: impl IntoIterator<Item = usize>, fits: impl Fn(&Self) -> bool) -> bool {
        let before = self.cuts.clone();
        self.cuts.extend(cuts.into_iter().filter(|cut| (1..self.parts.len()).contains(cut)));
        let fits = self.cuts == before || fits(self);
        if !fits {
            self.cuts = before;
        }
        fits
    }

    fn fits(&self, pile_width: usize) -> bool {
        let columns = self.columns();
        let width = |column: &Column| {
            let least = if column.shape == Shape::Pile { pile_width } else { 0 };
            column.min_width(self.tree).max(least)
        };
        let gaps = columns.len() - 1;
        columns.iter().map(width).sum::<usize>() + gaps <= self.width && min_height(self.tree, &columns) <= self.height
    }

    fn columns(&self) -> Vec<Column> {
        let mut columns = Vec::new();
        let mut start = 0;
        let mut next_cpl = 0;
        for end in self.cuts.iter().copied().chain([self.parts.len()]) {
            let column = Column::join(&self.parts[start..end]);
            // Empty levels before the first node always get a column, so that the top fork stands for the first bit
            // even if all nodes are on one side of it.
            if *column.cpls.start() > next_cpl && (self.shows_gaps || start == 0) {
                columns.push(Column::empty(self.tree, next_cpl..=column.cpls.start() - 1));
            }
            start = end;
            next_cpl = column.cpls.end() + 1;
            columns.push(column);
        }
        columns.push(Column::center(self.tree));
        columns
    }
}
