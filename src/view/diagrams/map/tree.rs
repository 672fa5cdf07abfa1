//! Everything that a map shows, independent of its size.

use std::collections::BTreeMap;

use super::mark::Mark;
use crate::ui::ClickTarget;
use crate::view::widgets::names::Label;
use kadscope_engine::dht::{Distance, Position};

/// In a network up to this size, every node has its name on the map.
pub(super) const MAX_NAMED_NODES: usize = 13;

#[derive(Clone, Debug)]
pub(super) struct Tree {
    pub(super) center: Center,
    pub(super) position: Position,
    /// Says which nodes are counted, as in "all 200 nodes".
    pub(super) scope: String,
    /// The nodes by the length of the prefix that they share with the center. A central node is in no level.
    pub(super) levels: Vec<Level>,
    /// The nodes that stand out, by their distance to the center. The levels count them too.
    pub(super) nodes: BTreeMap<Distance, Node>,
    /// The bucket size.
    pub(super) k: usize,
    /// The width of the longest name, or 0 if the map has no names.
    pub(super) name_width: usize,
    /// This node, and then the peer of each hop. This is `None` if the map is not about a lookup.
    pub(super) path: Option<Vec<Distance>>,
    pub(super) bracket: Option<Bracket>,
    pub(super) own_copy: Option<Mark>,
    pub(super) selected_level: Option<usize>,
    /// Whether a quiz forbids showing how many nodes there are.
    pub(super) hides_counts: bool,
}

/// What the trunk leads to. Names are already escaped.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Center {
    Key(String),
    ThisNode,
    Peer(String),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Level {
    /// The number of nodes, including marked and stopped ones.
    pub(super) count: usize,
    /// How many of the nodes in the pile have each mark, such as a fault, in place of their dot.
    pub(super) tallies: BTreeMap<Mark, usize>,
    /// How many of the nodes are in the routing table of a central node.
    pub(super) entry_count: usize,
    pub(super) on_pile_click: Option<ClickTarget>,
    pub(super) on_branch_click: Option<ClickTarget>,
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) mark: Mark,
    pub(super) name: Label,
    pub(super) prominence: Prominence,
    pub(super) is_selected: bool,
    pub(super) on_click: Option<ClickTarget>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Prominence {
    /// The mark comes and goes with a lookup or the selection, so it must not affect the shape of the tree.
    Transient,
    Marked,
    /// The name is listed below the branch.
    Named,
    /// The node is named, and the bracket spans it.
    Closest,
}

/// The label of the k closest nodes.
#[derive(Clone, Debug)]
pub(super) struct Bracket {
    /// The long and the short wording.
    pub(super) subjects: [String; 2],
    /// How many of them have the record, if any should.
    pub(super) outcome: Option<String>,
    pub(super) is_warning: bool,
}

impl Tree {
    pub(super) fn new(center: Center, position: Position, k: usize) -> Self {
        Self {
            center,
            position,
            scope: String::new(),
            levels: Vec::new(),
            nodes: BTreeMap::new(),
            k,
            name_width: 0,
            path: None,
            bracket: None,
            own_copy: None,
            selected_level: None,
            hides_counts: false,
        }
    }

    pub(super) fn is_around_key(&self) -> bool {
        matches!(self.center, Center::Key(_))
    }

    pub(super) fn node_count(&self) -> usize {
        self.levels.iter().map(|level| level.count).sum()
    }

    /// Returns a level, after extending the trunk to it if necessary.
    pub(super) fn level_mut(&mut self, cpl: u16) -> &mut Level {
        let index = usize::from(cpl);
        if self.levels.len() <= index {
            self.levels.resize_with(index + 1, Level::default);
        }
        &mut self.levels[index]
    }
}
