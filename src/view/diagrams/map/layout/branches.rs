//! Merges the levels of a tree into as many branches as there is room for.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use crate::view::diagrams::map::{
    mark::Mark,
    tree::{Level, Node, Prominence, Tree},
};

/// Branches with this few nodes between them say little on their own, so they merge to make room for names.
const MAX_TWIG_SIZE: usize = 4;

/// One column of the map.
#[derive(Debug)]
pub(super) struct Branch<'a> {
    /// The lengths of the prefixes that its nodes share with the center.
    pub(super) cpls: Range<usize>,
    pub(super) levels: &'a [Level],
    pub(super) count: usize,
    /// The marked nodes, closest first.
    pub(super) nodes: Vec<&'a Node>,
    /// How many of the other nodes have each mark.
    pub(super) tallies: BTreeMap<Mark, usize>,
}

/// What is lost by merging two neighbors. The cheapest pair merges first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cost {
    /// The result has this many nodes, which are few enough to mark each of them.
    Nodes(usize),
    /// The result covers this many levels. This shortens the trunk evenly.
    Levels(usize),
    /// The first levels are the ones that show the halving.
    OuterLevel,
}

/// Returns at most `limit` branches, and only `preferred` ones if merging twigs achieves that.
pub(super) fn merge(tree: &Tree, preferred: usize, limit: usize) -> Vec<Branch<'_>> {
    let count = |cpls: Range<usize>| tree.levels[cpls].iter().map(|level| level.count).sum::<usize>();
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for run in tree.levels.chunk_by(|level, next| level.count == 0 && next.count == 0) {
        let start = ranges.last().map_or(0, |last| last.end);
        ranges.push(start..start + run.len());
    }

    while ranges.len() > preferred.min(limit) {
        let costs = ranges.windows(2).map(|pair| match count(pair[0].start..pair[1].end) {
            nodes if nodes <= (tree.k / 2).max(MAX_TWIG_SIZE) => Cost::Nodes(nodes),
            _ if pair[0].start < limit / 2 => Cost::OuterLevel,
            _ => Cost::Levels(pair[1].end - pair[0].start),
        });
        let Some((index, cost)) = costs.enumerate().min_by_key(|(index, cost)| (*cost, Reverse(*index))) else { break };
        if ranges.len() <= limit && cost > Cost::Nodes(MAX_TWIG_SIZE) {
            break;
        }
        ranges[index].end = ranges.remove(index + 1).end;
    }
    ranges.into_iter().map(|cpls| Branch::new(tree, cpls)).collect()
}

impl<'a> Branch<'a> {
    fn new(tree: &'a Tree, cpls: Range<usize>) -> Self {
        let levels = &tree.levels[cpls.clone()];
        let inside = tree.nodes.iter().filter(|(distance, _)| cpls.contains(&distance.leading_zeros().into()));
        let nodes = inside.map(|(_, node)| node).collect();
        let mut tallies = BTreeMap::new();
        for (mark, count) in levels.iter().flat_map(|level| &level.tallies).filter(|(_, count)| **count > 0) {
            *tallies.entry(*mark).or_default() += count;
        }
        Self { cpls, levels, count: levels.iter().map(|level| level.count).sum(), nodes, tallies }
    }

    /// Returns whether some nodes have no lasting mark.
    pub(super) fn has_pile(&self) -> bool {
        self.nodes.iter().filter(|node| node.prominence > Prominence::Transient).count() < self.count
    }

    pub(super) fn named_count(&self) -> usize {
        self.nodes.iter().filter(|node| node.prominence >= Prominence::Named && node.mark != Mark::ThisNode).count()
    }

    pub(super) fn is_selected(&self, tree: &Tree) -> bool {
        tree.selected_level.is_some_and(|cpl| self.cpls.contains(&cpl))
    }
}
