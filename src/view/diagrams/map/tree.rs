//! Everything that a map shows, independent of its size.

use std::collections::{BTreeMap, BTreeSet};

use super::mark::Mark;
use crate::{
    ui::ClickTarget,
    view::widgets::{names::Label, text},
};
use kadscope_engine::dht::{Distance, IdSpace, KEY_BITS, PeerId, Position};

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each part is hidden independently")]
pub(super) struct Tree {
    pub(super) center: Center,
    pub(super) position: Position,
    /// The number of bits in an ID.
    pub(super) id_bits: u16,
    /// Says which nodes are counted, as in "all 200 nodes".
    pub(super) scope: String,
    /// The number of known peers that are gone, which `scope` does not count.
    pub(super) gone_count: usize,
    /// Those of them that are only refused.
    pub(super) refused_count: usize,
    /// The word that follows the size of a pile: "nodes", or "known" as in "72 known".
    pub(super) unit: &'static str,
    /// The levels, indexed by common prefix length with the center. A node that is itself the center is in no level.
    pub(super) levels: Vec<Level>,
    /// The nodes that are stored individually, with a name and a mark, keyed by their distance to the center. All other
    /// nodes are only counted. The counts in `levels` include both kinds.
    pub(super) nodes: BTreeMap<Distance, Node>,
    /// The distance up to which `nodes` is complete. The nodes within this distance are called *listed*, and only they
    /// can be drawn as leaves.
    pub(super) listed_until: Option<Distance>,
    /// The k closest nodes, if the center is a key.
    pub(super) closest: BTreeSet<Distance>,
    pub(super) bracket: Option<Bracket>,
    /// The nodes that get a leaf in the chart if there is room, most important first.
    pub(super) favored: Vec<Distance>,
    /// The width of the longest ID.
    pub(super) id_width: usize,
    /// The distance of the route's peer at each hop, or `None` if the map is not about a lookup.
    pub(super) route: Option<Vec<Distance>>,
    pub(super) own_copy: Option<Mark>,
    /// The nodes that are known to have published the key's value. Only the chart labels them.
    pub(super) publishers: Vec<PeerId>,
    /// Whether the map is below a lookup diagram. That diagram shows the key's name and hash, so the map omits them.
    pub(super) is_below_lookup: bool,
    /// Whether the heading is on a divider above the map.
    pub(super) has_divider: bool,
    /// Whether to omit the sentence below the tree that describes the route.
    pub(super) hides_route: bool,
    /// The requests to draw below the tree in place of the route, one line per hop. Rows are reserved even for an empty
    /// list, so that the tree stands still when the lookup starts.
    pub(super) requests: Option<Vec<MarkedRequest>>,
    /// Whether the map shows where a lookup would start. It then has no route and no request.
    pub(super) is_preview: bool,
    pub(super) selected_level: Option<u16>,
    /// Whether a quiz forbids saying how many nodes there are.
    pub(super) hides_counts: bool,
    /// Whether a quiz also forbids drawing the nodes, because the user could count them.
    pub(super) hides_nodes: bool,
    /// Whether a guess forbids naming the nodes that have no mark.
    pub(super) hides_names: bool,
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
    /// The number of nodes, including stopped ones.
    pub(super) count: usize,
    /// For each fault, the number of nodes that have it. Nodes in [`Tree::nodes`] are not included.
    pub(super) tallies: BTreeMap<Mark, usize>,
    /// The target of a click on the level's pile, which selects the level's closest node.
    pub(super) on_pile_click: Option<ClickTarget>,
    pub(super) on_branch_click: Option<ClickTarget>,
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) peer: PeerId,
    pub(super) mark: Mark,
    pub(super) name: Label,
    pub(super) is_selected: bool,
    pub(super) on_click: Option<ClickTarget>,
}

/// A request that a lookup has sent, or sends next.
#[derive(Clone, Copy, Debug)]
pub(super) struct MarkedRequest {
    /// The recipient's distance to the key.
    pub(super) distance: Distance,
    /// The recipient's referral depth, from 1.
    pub(super) hop: usize,
    pub(super) mark: Mark,
}

/// The label of the k closest nodes.
#[derive(Clone, Debug)]
pub(super) struct Bracket {
    pub(super) subject: String,
    /// Labels that also say how many of the closest nodes have the record, such as "4 closest: all have it", longest
    /// first. If there is none or none fits, `subject` is shown instead.
    pub(super) labels: Vec<String>,
    pub(super) is_warning: bool,
}

impl Tree {
    pub(super) fn new(center: Center, position: Position) -> Self {
        Self {
            center,
            position,
            id_bits: KEY_BITS,
            scope: String::new(),
            gone_count: 0,
            refused_count: 0,
            unit: "nodes",
            levels: Vec::new(),
            nodes: BTreeMap::new(),
            listed_until: None,
            closest: BTreeSet::new(),
            bracket: None,
            favored: Vec::new(),
            id_width: 0,
            route: None,
            own_copy: None,
            publishers: Vec::new(),
            is_below_lookup: false,
            has_divider: false,
            hides_route: false,
            requests: None,
            is_preview: false,
            selected_level: None,
            hides_counts: false,
            hides_nodes: false,
            hides_names: false,
        }
    }

    pub(super) fn short_ids(&self) -> Option<IdSpace> {
        IdSpace::new(self.id_bits)
    }

    /// Says which nodes are counted, and how many others are gone.
    pub(super) fn full_scope(&self) -> String {
        let note = |count: usize, word: &str| if count > 0 { format!(", {count} {word}") } else { String::new() };
        let gone = note(self.gone_count - self.refused_count, "gone");
        format!("{}{gone}{}", self.scope, note(self.refused_count, "refused"))
    }

    /// Returns the left and right parts of the heading, worded to fit into `width` columns together.
    pub(super) fn heading(&self, width: usize) -> (String, &'static str) {
        let scope = &self.full_scope();
        let sorted = format!("{scope}, by hash");
        let rule = "matching bit goes right: closer →";
        let wordings = [(&sorted, rule), (scope, rule), (&sorted, "closer →"), (scope, "closer →")];
        let fits = |(left, right): &(&String, &str)| text::width(left) + text::width(right) + 3 <= width;
        let (left, right) = wordings.into_iter().find(fits).unwrap_or((scope, ""));
        (text::truncate(left, width).into_owned(), right)
    }

    pub(super) fn is_around_key(&self) -> bool {
        matches!(self.center, Center::Key(_))
    }

    /// Returns whether this node is the center and the tree has no other nodes.
    pub(super) fn is_lone(&self) -> bool {
        self.center == Center::ThisNode && self.node_count() == 0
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

    pub(super) fn remove(&mut self, distance: &Distance) {
        if self.nodes.remove(distance).is_some() {
            self.level_mut(distance.leading_zeros()).count -= 1;
        }
    }

    /// Removes all nodes but those at these distances, including the nodes that are only counted.
    pub(super) fn keep_only(&mut self, distances: &[Distance]) {
        self.nodes.retain(|distance, _| distances.contains(distance));
        self.listed_until = self.nodes.keys().next_back().copied();
        for (cpl, level) in (0..).zip(&mut self.levels) {
            level.count = self.nodes.keys().filter(|distance| distance.leading_zeros() == cpl).count();
        }
    }

    /// Returns the mark to draw for a node. If this node holds or provides the record, the mark for that replaces `@`,
    /// because the name "you" already identifies the node.
    pub(super) fn drawn_mark(&self, node: &Node) -> Mark {
        match self.own_copy {
            Some(copy) if node.mark == Mark::ThisNode => copy,
            _ => node.mark,
        }
    }
}
