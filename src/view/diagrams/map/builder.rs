//! Builds a [`Tree`]: counts the nodes of each level, and keeps the counts correct as individual nodes are marked.

use std::collections::{BTreeMap, HashSet};

use super::{
    mark::Mark,
    tree::{Center, Node, Tree},
};
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        widgets::{
            frame,
            names::{self, Label},
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Distance, KEY_BITS, PeerId, Position, TAIL},
    format::pluralize,
    state::{
        Peer,
        crawl::{Crawl, CrawledPeer, Reachability},
        demo::{DistanceOrder, LifecycleState, NodeRole},
        peers::MAX_FILTERED_PEERS,
    },
};

/// The minimum number of closest nodes to list individually, so that they can be drawn as leaves. A window rarely has
/// room for more.
const MIN_LISTED_NODES: usize = 48;
/// The maximum number of nodes to list. The list grows past `MIN_LISTED_NODES` until it includes the k closest, which
/// may come after many faulty nodes, so this limit bounds the cost of a frame.
const MAX_LISTED_NODES: usize = 512;

/// Where the nodes that a map counts come from. A marked node is shown even if the source does not include it, except
/// that `KnownPeers` never shows a peer that [`is_left_out`].
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Demo,
    Crawl(&'a Crawl),
    KnownPeers,
    None,
}

impl<'a> Source<'a> {
    /// Returns the most complete view of the network.
    pub(super) fn widest(scene: &Scene<'a>) -> Self {
        match scene.state.crawls.latest.as_deref() {
            _ if scene.knows_all_nodes() => Self::Demo,
            Some(crawl) => Self::Crawl(crawl),
            None => Self::KnownPeers,
        }
    }

    /// Returns the pane that lists these nodes.
    pub(super) fn pane(self) -> Pane {
        match self {
            Self::Demo | Self::Crawl(_) => Pane::Nodes,
            Self::KnownPeers | Self::None => Pane::Peers,
        }
    }
}

/// A peer outside a demo network.
struct Member<'a> {
    peer: &'a PeerId,
    position: &'a Position,
    fault: Option<Mark>,
    /// Whether the peer is a server that is not gone.
    can_store: bool,
}

impl<'a> From<&'a Peer> for Member<'a> {
    fn from(peer: &'a Peer) -> Self {
        Self {
            peer: &peer.id,
            position: &peer.position,
            fault: Mark::for_peer_fault(peer),
            can_store: peer.can_store(),
        }
    }
}

impl<'a> Member<'a> {
    fn crawled(crawled: &'a CrawledPeer, (position, reachability): &'a (Position, Reachability)) -> Self {
        let fault = crawl_fault(*reachability);
        Self { peer: &crawled.peer, position, fault, can_store: fault.is_none() }
    }
}

/// A tree under construction.
pub(super) struct TreeBuilder<'a> {
    scene: &'a Scene<'a>,
    source: Source<'a>,
    /// The pane in which a click selects a marked node.
    pane: Pane,
    tree: Tree,
    /// This node's side, if the demo network is partitioned.
    own_side: Option<u32>,
    /// The positions of the peers that were counted for [`Source::KnownPeers`]. Only the start of a long peer list is
    /// counted, because visiting every peer would slow down each frame.
    counted_peers: HashSet<Position>,
    /// The crawled peers whose fault has changed, according to what this node has learned since the crawl.
    changed_since_crawl: BTreeMap<PeerId, &'a Peer>,
    closest_servers: Shortlist,
    closest_members: Shortlist,
    /// The number of marked peers that the source does not have.
    added_count: usize,
}

impl<'a> TreeBuilder<'a> {
    pub(super) fn new(
        scene: &'a Scene<'a>,
        source: Source<'a>,
        center: Center,
        position: Position,
        pane: Pane,
    ) -> Self {
        let Scene { state, demo, .. } = *scene;
        let own_index = if demo.conditions.partition_count > 0 { demo.index_at(&state.position) } else { None };
        let hides_counts = scene.hides.peer_counts;
        // If the demo's IDs were chosen explicitly, the nodes stay visible: the quiz then tests reading the tree rather
        // than estimating a count.
        let hides_nodes = hides_counts && demo.ids.is_none();
        let mut builder = Self {
            scene,
            source,
            pane,
            tree: Tree { id_bits: state.id_bits, hides_counts, hides_nodes, ..Tree::new(center, position) },
            own_side: own_index.map(|index| demo.nodes[index].partition),
            counted_peers: HashSet::new(),
            changed_since_crawl: BTreeMap::new(),
            closest_servers: Shortlist::default(),
            closest_members: Shortlist::default(),
            added_count: 0,
        };
        match source {
            Source::Demo => {
                builder.count_demo_nodes();
                builder.count_running_faults();
            }
            Source::Crawl(crawl) => builder.count_crawled_peers(crawl),
            Source::KnownPeers => {
                let peers: Vec<_> =
                    state.peers.filter_candidates().filter(|peer| !peer.is_temporary() && !is_left_out(peer)).collect();
                builder.counted_peers = peers.iter().map(|peer| peer.position).collect();
                builder.tree.gone_count = peers.iter().filter(|peer| Mark::has_left_or_is_unreachable(peer)).count();
                builder.tree.refused_count =
                    peers.iter().filter(|peer| Mark::for_peer_fault(peer) == Some(Mark::Refused)).count();
                builder.count_members(peers.into_iter().map(Member::from));
            }
            Source::None => {}
        }
        builder
    }

    /// Returns the level that a position belongs to, or `None` for the node at the center.
    fn level_of(&self, position: &Position) -> Option<u16> {
        Some(position.common_prefix(&self.tree.position)).filter(|cpl| *cpl < KEY_BITS || self.tree.is_around_key())
    }

    /// Reads the counts from the demo network's index, without visiting its nodes.
    fn count_demo_nodes(&mut self) {
        let demo = self.scene.demo;
        let center = self.tree.position;
        let by_distance = |target| demo.by_distance(target, DistanceOrder::ClosestFirst, None);
        let Some(depth) = by_distance(center).find_map(|index| self.level_of(&demo.nodes[index].position)) else {
            return;
        };

        for cpl in 0..=depth {
            let level = self.tree.level_mut(cpl);
            level.count = demo.count_in_subtrees(&center, &(cpl..=cpl));
            if level.count == 0 {
                continue;
            }
            let closest = by_distance(center.flipped(cpl)).next();
            level.on_pile_click = closest.map(|index| select(Pane::Nodes, demo.nodes[index].peer));
            for (state, mark) in [(LifecycleState::Stopped, Mark::Stopped), (LifecycleState::Silent, Mark::Silent)] {
                if demo.count(state) > 0 {
                    level.tallies.insert(mark, demo.count_with_cpl(state, &center, cpl));
                }
            }
        }
    }

    /// Counts the running demo nodes of each level that are liars, sybils, unreachable or cut off. This visits every
    /// node only if the network is partitioned.
    fn count_running_faults(&mut self) {
        let demo = self.scene.demo;
        let center = self.tree.position;
        let roles =
            [(Mark::Liar, NodeRole::Liar), (Mark::Sybil, NodeRole::Sybil), (Mark::Unreachable, NodeRole::Unreachable)];
        let with_role = roles.map(|(mark, role)| (mark, demo.count_with_role(role, &center)));
        let cut_off = self.own_side.map(|side| (Mark::CutOff, demo.count_cut_off(side, &center)));
        for (mark, counts) in with_role.into_iter().chain(cut_off) {
            for (level, count) in self.tree.levels.iter_mut().zip(counts) {
                level.tallies.insert(mark, count);
            }
        }
    }

    /// Counts the peers of a crawl. Anything that this node has since learned about a peer overrides the crawl.
    fn count_crawled_peers(&mut self, crawl: &'a Crawl) {
        let has_changed = |peer: &&Peer| {
            crawl.finished.as_ref().is_some_and(|(end, _)| peer.has_news_since(*end))
                && crawl
                    .get(&peer.id)
                    .is_some_and(|crawled| crawl_fault(crawled.reachability) != Mark::for_peer_fault(peer))
        };
        let known = self.scene.state.peers.including_hidden().take(MAX_FILTERED_PEERS);
        let changed: BTreeMap<PeerId, &Peer> = known.filter(has_changed).map(|peer| (peer.id, peer)).collect();
        let members = crawl.peers.iter().zip(&crawl.places).map(|(crawled, place)| Member::crawled(crawled, place));
        let unchanged = members.filter(|member| !changed.contains_key(member.peer));
        self.count_members(unchanged.chain(changed.values().copied().map(Member::from)));
        self.changed_since_crawl = changed;
    }

    /// Finds the counts and the closest peers in a single pass, because a crawl can have 100,000 peers.
    fn count_members(&mut self, members: impl Iterator<Item = Member<'a>>) {
        let mut closest_by_level: Vec<Option<Distance>> = vec![None; usize::from(KEY_BITS) + 1];
        let k = self.scene.state.session.k;
        for member in members.filter(|member| *member.position != self.scene.state.position) {
            let distance = member.position.distance(&self.tree.position);
            let cpl = distance.leading_zeros();
            let level = self.tree.level_mut(cpl);
            level.count += 1;

            let closest = &mut closest_by_level[usize::from(cpl)];
            if closest.is_none_or(|closest| distance < closest) {
                *closest = Some(distance);
                level.on_pile_click = Some(select(self.source.pane(), *member.peer));
            }
            if let Some(fault) = member.fault {
                *level.tallies.entry(fault).or_default() += 1;
            }
            if member.can_store {
                self.closest_servers.offer(distance, member.peer, k);
            }
            self.closest_members.offer(distance, member.peer, MAX_LISTED_NODES + 1);
        }
    }

    /// Returns the k closest peers that could store a record. Returns nothing if the source is a demo network.
    pub(super) fn closest_servers(&self) -> impl Iterator<Item = PeerId> {
        self.closest_servers.peers.values().copied()
    }

    fn is_counted(&self, peer: &PeerId, position: &Position) -> bool {
        match self.source {
            Source::Demo => self.scene.demo.index_at(position).is_some(),
            _ if *position == self.scene.state.position => false,
            Source::Crawl(crawl) => crawl.get(peer).is_some(),
            Source::KnownPeers => self.counted_peers.contains(position),
            Source::None => false,
        }
    }

    /// Returns a peer's fault according to the source, which determines the tally that the peer was counted in.
    fn counted_fault(&self, peer: &PeerId, position: &Position) -> Option<Mark> {
        let Scene { state, demo, .. } = *self.scene;
        match self.source {
            Source::Demo => Mark::for_demo_fault(&demo.nodes[demo.index_at(position)?], self.own_side),
            Source::Crawl(crawl) if !self.changed_since_crawl.contains_key(peer) => {
                crawl_fault(crawl.get(peer)?.reachability)
            }
            Source::Crawl(_) | Source::KnownPeers | Source::None => Mark::for_peer_fault(state.peers.get(peer)?),
        }
    }

    /// Returns what is wrong with a peer now. A crawl is not consulted, because it may be old.
    pub(super) fn fault(&self, peer: &PeerId) -> Option<Mark> {
        let Scene { state, demo, .. } = *self.scene;
        match demo.index_at(&state.peers.position(peer)) {
            Some(index) => Mark::for_demo_fault(&demo.nodes[index], self.own_side),
            None => Mark::for_peer_fault(state.peers.get(peer)?),
        }
    }

    /// Adds a node to [`Tree::nodes`] with the given mark, and adjusts the counts of its level. A node that was already
    /// added keeps its first mark.
    ///
    /// If the source knows of a fault, the fault replaces [`Mark::Plain`] or [`Mark::InTable`]. The exception is
    /// [`Mark::NotCrawled`], which replaces only `Plain`.
    pub(super) fn mark(&mut self, peer: PeerId, mark: Mark) {
        let scene = self.scene;
        let position = scene.state.peers.position(&peer);
        let Some(cpl) = self.level_of(&position) else { return };
        let distance = position.distance(&self.tree.position);
        let is_hidden =
            matches!(self.source, Source::KnownPeers) && scene.state.peers.get(&peer).is_some_and(is_left_out);
        if self.tree.nodes.contains_key(&distance) || is_hidden {
            return;
        }

        let is_this_node = peer == scene.state.session.peer;
        let fault = self.counted_fault(&peer, &position);
        if !self.is_counted(&peer, &position) {
            self.tree.level_mut(cpl).count += 1;
            self.added_count += usize::from(!is_this_node);
        } else if let Some(count) = fault.and_then(|fault| self.tree.level_mut(cpl).tallies.get_mut(&fault)) {
            *count = count.saturating_sub(1);
        }
        let mark = match (mark, fault) {
            _ if is_this_node => Mark::ThisNode,
            _ if self.tree.hides_nodes => Mark::Plain,
            (Mark::Plain, Some(fault)) => fault,
            (Mark::InTable, Some(fault)) if fault != Mark::NotCrawled => fault,
            _ => mark,
        };
        let node = Node {
            peer,
            mark,
            name: Label::short_or_you(scene, &peer),
            is_selected: self.selected_peer() == Some(peer),
            on_click: (!is_this_node).then(|| select(self.pane, peer)),
        };
        self.tree.nodes.insert(distance, node);
    }

    /// Adds nodes to the tree in order of distance, without skipping any, and sets [`Tree::listed_until`]. Stops once
    /// it has listed `MIN_LISTED_NODES` and gone one node past the k closest, or at `MAX_LISTED_NODES`.
    fn list_closest(&mut self) {
        let demo = self.scene.demo;
        let center = self.tree.position;
        let members = std::mem::take(&mut self.closest_members.peers);
        let in_demo =
            matches!(self.source, Source::Demo).then(|| demo.by_distance(center, DistanceOrder::ClosestFirst, None));
        let demo_nodes = in_demo.into_iter().flatten().map(|index| &demo.nodes[index]);
        let candidates = demo_nodes.map(|node| (node.position.distance(&center), node.peer)).chain(members);

        let mut last = None;
        for (count, (distance, peer)) in candidates.enumerate() {
            let is_past_closest = last > self.tree.closest.last().copied();
            let has_listed_enough = count >= MIN_LISTED_NODES && is_past_closest;
            if count == MAX_LISTED_NODES || has_listed_enough {
                self.tree.listed_until = last;
                return;
            }
            self.mark(peer, Mark::Plain);
            last = Some(distance);
        }
        self.tree.listed_until = self.tree.nodes.keys().next_back().copied();
    }

    fn selected_peer(&self) -> Option<PeerId> {
        match self.scene.ui.selected_row(self.pane) {
            Some(Row::Peer(peer)) if frame::has_focus(self.scene, self.pane) => Some(peer),
            _ => None,
        }
    }

    /// Returns the tree. `closest` are the k closest nodes to a key.
    pub(super) fn finish(mut self, closest: &[PeerId]) -> Tree {
        let scene = self.scene;
        if let Some(peer) = self.selected_peer() {
            self.mark(peer, Mark::Plain);
        }
        if !self.tree.hides_counts {
            let center = self.tree.position;
            self.tree.closest = closest.iter().map(|peer| scene.state.peers.position(peer).distance(&center)).collect();
        }
        if !self.tree.hides_nodes {
            self.list_closest();
        }

        self.tree.scope = self.format_scope();
        self.tree.unit = match self.source {
            Source::Demo => "nodes",
            Source::Crawl(_) | Source::KnownPeers | Source::None => "known",
        };
        let mut tree = self.tree;
        let has_demo_names = scene.knows_all_nodes() && self.added_count == 0;
        tree.id_width = names::demo_name_width(scene).max(if has_demo_names { 0 } else { TAIL });
        tree.id_width = tree.nodes.values().map(|node| text::width(&node.name.id)).fold(tree.id_width, usize::max);
        // Make sure that level 0 exists, so that even a tree without peers has a fork to draw.
        tree.level_mut(0);
        tree
    }

    fn format_scope(&self) -> String {
        let known_count = self.scene.state.peers.len();
        let has_key = self.tree.is_around_key();
        let has_gone_peers = self.tree.gone_count > 0;
        let peer_count = self.tree.node_count().saturating_sub(usize::from(has_key) + self.tree.gone_count);
        let peers = match self.source {
            Source::Demo if self.tree.hides_counts || peer_count == 0 => return "all nodes".to_owned(),
            Source::Demo => return format!("all {} nodes", peer_count + 1),
            _ if self.tree.hides_counts => "known peers".to_owned(),
            _ if peer_count == 0 => {
                return if has_key || has_gone_peers { "only you" } else { "no peers yet" }.to_owned();
            }
            Source::Crawl(_) if self.added_count > 0 => pluralize(peer_count, "crawled or known peer"),
            Source::Crawl(_) => pluralize(peer_count, "crawled peer"),
            Source::KnownPeers if known_count > MAX_FILTERED_PEERS => {
                format!("{peer_count} of {known_count} known peers")
            }
            Source::KnownPeers if has_key && has_gone_peers && self.scene.small_network_size().is_some() => {
                pluralize(peer_count, "peer")
            }
            Source::KnownPeers => pluralize(peer_count, "known peer"),
            Source::None => pluralize(peer_count, "returned peer"),
        };
        if has_key { format!("you and {peers}") } else { peers }
    }
}

pub(super) fn is_left_out(peer: &Peer) -> bool {
    let is_outsider = peer.is_in_other_dht() && !peer.is_in_table;
    peer.is_hidden() || is_outsider
}

/// Keeps a limited number of the closest peers among those passed to [`Self::offer`].
#[derive(Default)]
struct Shortlist {
    peers: BTreeMap<Distance, PeerId>,
    /// The distance of the last peer that was evicted. Peers at least this far away are rejected without a search in
    /// `peers`.
    cutoff: Option<Distance>,
}

impl Shortlist {
    fn offer(&mut self, distance: Distance, peer: &PeerId, limit: usize) {
        if self.cutoff.is_some_and(|cutoff| distance >= cutoff) {
            return;
        }
        self.peers.insert(distance, *peer);
        if self.peers.len() > limit {
            self.cutoff = self.peers.pop_last().map(|(distance, _)| distance);
        }
    }
}

fn crawl_fault(reachability: Reachability) -> Option<Mark> {
    match reachability {
        Reachability::Responded => None,
        Reachability::Unresponsive => Some(Mark::Unresponsive),
        Reachability::Unreachable => Some(Mark::Unreachable),
        Reachability::Pending => Some(Mark::NotCrawled),
    }
}

fn select(pane: Pane, peer: PeerId) -> ClickTarget {
    ClickTarget::Row(pane, Row::Peer(peer), None)
}
