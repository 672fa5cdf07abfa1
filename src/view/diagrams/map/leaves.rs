//! The top of the chart: a tree in which each leaf says in words what its node holds.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
};

use ratatui::{layout::Rect, style::Style, text::Span};

use super::{
    KeyMap,
    builder::{Source, is_left_out},
    draw_pieces,
    key::name_counted_nodes,
    layout::{
        lanes::{Extras, Lane, Lanes, LeafDetails, LeafLabel, Stature, leaf_count},
        widths::{MAX_NAMED_LEAVES, Widths},
    },
    mark::{self, Mark},
    table,
    tree::Tree,
};
use crate::{
    ui::{Pane, lists::node_list::SortTarget},
    view::{
        Scene,
        widgets::{
            canvas::Canvas,
            frame::Legend,
            names::{self, Label, NameFirst},
            page_writer::Answer,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Distance, Key, PeerId, Position, Timestamp},
    event::RecordKind,
    format::pluralize,
    state::{
        Peer, PeerStatus, Query,
        demo::{DistanceOrder, LifecycleState},
        previews::Preview,
        records::holders::{Holders, Holding, Providers, Subject},
    },
};

const BADGE: &str = " @ you ";
/// From this width on, a value reads `has “bar”`.
const MIN_WIDTH_FOR_VERB: usize = 13;
const LONGEST_WORD: usize = "no copy".len();
/// A narrower leaf has no room for the quotes around a value.
const MIN_WIDTH_FOR_QUOTES: usize = 6;
/// The rows call a node by a name of this length, even if its leaf has no room for it.
const MIN_NAME_WIDTH_IN_ROWS: usize = 7;

pub(crate) struct Leaves<'a> {
    scene: &'a Scene<'a>,
    tree: Tree,
    /// The sentence about the tree.
    pub(crate) answer: Answer,
    lanes: Lanes,
    record: Option<RecordFacts>,
}

/// What is known about the record of the tree's key.
struct RecordFacts {
    kind: RecordKind,
    holders: Holders,
    providers: Providers,
    values: BTreeMap<PeerId, Preview>,
    has_earlier_value: bool,
    /// When each node's copy expires, or `None` for a publisher. This is empty unless the leaves count down.
    expiries: BTreeMap<PeerId, Option<Timestamp>>,
}

pub(crate) fn fit_name(scene: &Scene, node: &PeerId, width: usize) -> String {
    NameFirst::new(scene, node, Label::short_or_you(scene, node)).fit(width)
}

fn shown_peers<'a>(scene: &Scene<'a>) -> impl Iterator<Item = &'a Peer> {
    scene.state.peers.filter_candidates().filter(|peer| !peer.is_temporary() && !is_left_out(peer))
}

/// Returns whether a peer gets a leaf only if there is room, because it is gone or a client.
fn is_expendable(peer: &Peer) -> bool {
    Mark::has_left_or_is_unreachable(peer) || peer.is_server == Some(false)
}

/// Returns how many nodes the tree must have room for, or `None` if that is more than `limit` or this node is alone.
pub(crate) fn count_nodes(scene: &Scene, limit: usize) -> Option<usize> {
    let count = if scene.knows_all_nodes() {
        let total = scene.demo.nodes.len();
        (total - scene.demo.count(LifecycleState::Stopped)).max(total.min(2))
    } else {
        shown_peers(scene).next()?;
        // The search ends with the last server, because thousands of clients may follow.
        let peers = &scene.state.peers;
        let most = limit.min(peers.len() - peers.client_count() - peers.foreign_server_count());
        1 + shown_peers(scene).filter(|peer| !is_expendable(peer)).take(most).count().max(1)
    };
    (2..=limit).contains(&count).then_some(count)
}

/// Returns the other nodes of a small network that get a leaf within `width` columns. Of the expendable peers, those
/// gone longest give way first. A demo's stopped nodes that are `kept` stay even if that takes a pile, because arrows lead
/// to them.
fn choose_others(scene: &Scene, center: Position, width: usize, kept: &HashSet<PeerId>) -> Vec<Position> {
    if scene.knows_all_nodes() {
        let by_distance = scene.demo.by_distance(center, DistanceOrder::ClosestFirst, None);
        let others =
            by_distance.map(|index| &scene.demo.nodes[index]).filter(|node| node.peer != scene.state.session.peer);
        let (mut stopped, running): (Vec<_>, Vec<_>) = others.partition(|node| node.state == LifecycleState::Stopped);
        stopped.retain(|node| running.is_empty() || kept.contains(&node.peer));
        return running.iter().chain(&stopped).map(|node| node.position).collect();
    }
    let (mut expendable, servers): (Vec<&Peer>, Vec<&Peer>) = shown_peers(scene).partition(|peer| is_expendable(peer));
    expendable.sort_by_key(|peer| (Mark::has_left_or_is_unreachable(peer), Reverse(peer.gone_at)));
    expendable.truncate(leaf_count(Widths::ROOMY_LEAVES, width, MAX_NAMED_LEAVES).saturating_sub(1 + servers.len()));
    servers.iter().chain(&expendable).map(|peer| peer.position).collect()
}

/// Removes the stopped demo nodes that are not `kept`, and the nodes of a small network for which `width` has no room.
fn remove_surplus(scene: &Scene, tree: &mut Tree, width: usize, kept: &HashSet<PeerId>) {
    if count_nodes(scene, MAX_NAMED_LEAVES).is_none() {
        // Farther branches are piles, in which a stopped node takes no column.
        let first_level = tree.closest.last().map_or(0, Distance::leading_zeros);
        let near = tree.nodes.iter().take_while(|(distance, _)| distance.leading_zeros() >= first_level);
        let surplus = near.filter(|(_, node)| scene.is_stopped(&node.peer) && !kept.contains(&node.peer));
        for distance in surplus.map(|(distance, _)| *distance).collect::<Vec<Distance>>() {
            tree.remove(&distance);
        }
        return;
    }
    let others = choose_others(scene, tree.position, width, kept);
    let mut distances: Vec<Distance> = others.iter().map(|position| position.distance(&tree.position)).collect();
    if distances.iter().all(|distance| tree.nodes.contains_key(distance)) {
        distances.push(scene.state.position.distance(&tree.position));
        tree.keep_only(&distances);
    }
}

/// Asks for a leaf for each of the viewer's own nodes, first for those that have run a query, and counts them apart.
fn favor_own_nodes(scene: &Scene, tree: &mut Tree) {
    let own = &scene.demo.own;
    if !own.exist() {
        return;
    }
    let mut indices: Vec<usize> = (0..own.nodes.len()).collect();
    indices.sort_by_key(|index| own.queries.iter().position(|listed| listed.node == *index).unwrap_or(usize::MAX));
    let distance = |index: usize| scene.state.peers.position(&own.nodes[index].peer).distance(&tree.position);
    tree.favored = indices.into_iter().map(distance).collect();

    let others =
        shown_peers(scene).filter(|peer| own.get(&peer.id).is_none() && !Mark::has_left_or_is_unreachable(peer));
    let up_count = own.nodes.iter().filter(|node| node.is_up).count();
    tree.scope = match others.count() {
        0 => format!("your {}", pluralize(up_count, "node")),
        count => format!("your {} and {}", pluralize(up_count, "node"), pluralize(count, "known peer")),
    };
}

impl<'a> Leaves<'a> {
    /// Returns the tree around `target`, or else around this node. Its lanes fit into `width`. Of a demo's stopped
    /// nodes, only those in `kept` can get a leaf.
    pub(crate) fn new(
        scene: &'a Scene<'a>,
        target: Option<SortTarget>,
        query: Option<&'a Query>,
        width: usize,
        kept: &HashSet<PeerId>,
    ) -> Self {
        let record_target = target.as_ref().filter(|target| target.peer.is_none());
        let record = record_target.map(|target| RecordFacts::new(scene, target, query));
        let publishers = record_target.map_or_default(|target| list_publishers(scene, target, query));
        let (mut tree, answer) = if let Some(target) = target {
            KeyMap::above_chart(scene, target, query).build()
        } else {
            (table::own_tree(scene, Source::KnownPeers, Pane::Peers), None)
        };
        let answer = answer.unwrap_or_else(|| table::answer(scene, &tree));
        remove_surplus(scene, &mut tree, width, kept);
        let has_copy = |node: &PeerId| match tree.nodes.values().find(|other| other.peer == *node) {
            Some(node) => tree.drawn_mark(node).is_copy(),
            None => false,
        };
        tree.publishers = publishers.into_iter().filter(has_copy).collect();

        if !scene.knows_all_nodes() {
            name_counted_nodes(&mut tree);
        }
        favor_own_nodes(scene, &mut tree);
        let details = LeafDetails {
            has_ids: scene.demo.has_decimal_ids && scene.chart_size.is_some(),
            prefers_words: scene.chart_size.is_some(),
            has_times: record.is_some() && scene.counts_down(),
        };
        let lanes = Lanes::new(&mut tree, scene.state.session.peer, width, details);
        Self { scene, tree, answer, lanes, record }
    }

    pub(crate) fn width(&self) -> usize {
        self.lanes.width
    }

    pub(crate) fn height(&self, stature: impl Into<Stature>) -> usize {
        self.lanes.height(&self.tree, stature.into(), self.scene.theme)
    }

    pub(crate) fn rows_beside_forks(&self, extras: Extras) -> usize {
        self.lanes.rows_beside_forks(&self.tree, extras, self.scene.theme)
    }

    /// Returns the leaves and piles, from left to right.
    pub(crate) fn lanes(&self) -> &[Lane] {
        &self.lanes.list
    }

    pub(crate) fn has_piles(&self) -> bool {
        self.lanes.has_piles()
    }

    pub(crate) fn leaf_of(&self, node: &PeerId) -> Option<&Lane> {
        self.lanes().iter().find(|lane| lane.node == Some(*node))
    }

    /// Returns a node's leaf, or else its pile.
    pub(crate) fn lane_of(&self, node: &PeerId) -> Option<&Lane> {
        self.leaf_of(node).or_else(|| self.lanes.find_pile(&self.tree, &self.distance_to(node)))
    }

    /// Returns the column of a node's lifeline. A peer that is not in the tree is at the left edge.
    pub(crate) fn x_of(&self, node: &PeerId) -> usize {
        self.lane_of(node).map_or(0, Lane::x)
    }

    pub(crate) fn distance_to(&self, node: &PeerId) -> Distance {
        self.scene.state.peers.position(node).distance(&self.tree.position)
    }

    /// Returns whether the tree has a bracket that counts other nodes than these.
    pub(crate) fn brackets_other_than(&self, nodes: impl Iterator<Item = PeerId>) -> bool {
        self.tree.bracket.is_some() && self.tree.closest != nodes.map(|node| self.distance_to(&node)).collect()
    }

    /// Returns the holders of the tree's record, if it has one.
    pub(crate) fn holders(&self) -> Option<&Holders> {
        self.record.as_ref().map(|record| &record.holders)
    }

    /// Returns the columns that the rows have for a name.
    pub(crate) fn name_width(&self) -> usize {
        self.lanes.name_width().max(MIN_NAME_WIDTH_IN_ROWS)
    }

    /// Returns what the rows call a node.
    pub(crate) fn name(&self, node: &PeerId) -> String {
        fit_name(self.scene, node, self.name_width())
    }

    /// Draws the tree, and returns its legend. It leaves to `?` the glyphs that the words below the leaves explain.
    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect, stature: Stature, chain: &[PeerId]) -> Legend {
        let theme = self.scene.theme;
        let nodes = self.lanes().iter().filter_map(|lane| lane.node);
        let mut marks: Vec<Mark> = nodes.clone().map(|node| self.mark(&node)).collect();
        let labels = nodes.zip(&marks).map(|(node, mark)| self.label(&node, *mark)).collect();

        marks.sort_unstable();
        mark::legend(&marks, theme).register(canvas, area);
        let chain: Vec<usize> = chain.iter().map(|node| self.x_of(node)).collect();
        draw_pieces(canvas, area, self.lanes.arrange(&self.tree, stature, labels, &chain, theme))
    }

    fn mark(&self, id: &PeerId) -> Mark {
        let state = self.scene.state;
        if *id == state.session.peer {
            return self.tree.own_copy.unwrap_or(Mark::ThisNode);
        }
        let mark = self.tree.nodes.get(&self.distance_to(id)).map_or(Mark::Plain, |node| node.mark);
        if self.scene.knows_all_nodes() {
            return mark;
        }
        let Some(peer) = state.peers.get(id) else { return mark };
        let is_connected = mark == Mark::Plain && peer.status == PeerStatus::Connected;
        Mark::for_peer_fault(peer).unwrap_or(if is_connected { Mark::Connected } else { mark })
    }

    fn label(&self, node: &PeerId, mark: Mark) -> LeafLabel {
        let Scene { state, theme, .. } = *self.scene;
        let most = self.lanes.leaf_width();
        let own = &self.scene.demo.own;
        let name = if let Some(index) = own.index_of(node) {
            let is_marked = index == own.current && !self.scene.ui.is_presenting();
            let style = if is_marked { theme.accent.patch(theme.badge) } else { theme.strong_accent };
            Span::styled(fit_name(self.scene, node, self.lanes.name_width()), style)
        } else if *node == state.session.peer {
            let badges = [BADGE, BADGE.trim()];
            let room = most + self.lanes.room_beside_own();
            let badge = badges.into_iter().find(|badge| badge.len() <= room).unwrap_or("@you");
            Span::styled(badge, theme.accent.patch(theme.badge))
        } else {
            Span::styled(fit_name(self.scene, node, self.lanes.name_width()), mark.style(theme))
        };
        let glyph = if mark == Mark::ThisNode { Span::styled("●", theme.accent) } else { mark.to_span(theme) };

        // Words of neighbors are two blanks apart, unless that would shorten "no copy" to "none".
        let width = (most - 1).max(LONGEST_WORD).min(most);
        let (wordings, style) =
            self.condition(node, mark).or_else(|| self.describe_holding(node, width)).unwrap_or_default();
        let words = wordings.into_iter().find(|words| text::width(words) <= width).unwrap_or_default();

        let is_plain = matches!(mark, Mark::ThisNode | Mark::Connected | Mark::InTable | Mark::Plain);
        let is_explained = is_plain || (!words.is_empty() && mark != Mark::CutOffHolder && !self.has_piles());
        let words = Span::styled(words, style);
        LeafLabel { glyph, name, words, time: self.time_left(node), unexplained: (!is_explained).then_some(mark) }
    }

    fn time_left(&self, node: &PeerId) -> Span<'static> {
        let Scene { theme, now, .. } = *self.scene;
        match self.record.as_ref().and_then(|record| record.expiries.get(node)) {
            Some(Some(expiry)) => Span::styled(text::format_remaining(expiry.since(now)), theme.active),
            Some(None) => Span::styled("never", theme.quiet),
            None => Span::default(),
        }
    }

    /// Returns the wordings for a node that is not a responsive server, longest first.
    fn condition(&self, node: &PeerId, mark: Mark) -> Option<(Vec<String>, Style)> {
        let Scene { state, theme, now, .. } = *self.scene;
        let (words, short, style) = if self.scene.knows_all_nodes() {
            let faults = [Mark::Stopped, Mark::Silent, Mark::Sybil, Mark::Liar, Mark::CutOff, Mark::Unreachable];
            faults.contains(&mark).then(|| (mark.meanings()[0], mark.tally_word(), mark.style(theme)))?
        } else {
            let peer = state.peers.get(node)?;
            match Mark::for_peer_fault(peer) {
                Some(fault @ Mark::Refused) => (fault.meanings()[0], fault.meanings()[1], fault.style(theme)),
                Some(fault) if fault.is_gone() => (fault.meanings()[0], "gone", fault.style(theme)),
                Some(fault) => (fault.meanings()[0], "foreign", fault.style(theme)),
                None if self.record.as_ref().is_some_and(|record| record.providers.is_active(node)) => return None,
                None => (peer.other_role(now)?, "foreign", theme.quiet),
            }
        };
        Some((vec![words.to_owned(), short.to_owned()], style))
    }

    /// Returns the wordings for what a node holds, longest first, unless that is unknown.
    fn describe_holding(&self, node: &PeerId, width: usize) -> Option<(Vec<String>, Style)> {
        let Scene { state, theme, .. } = *self.scene;
        let RecordFacts { kind, holders, providers, values, has_earlier_value, .. } = self.record.as_ref()?;
        let holding = if *node == state.session.peer {
            holders.own.or((!state.program.is_store_unreadable).then_some(Holding::Nothing))?
        } else {
            holders.get(node)
        };
        let style = match holding {
            _ if providers.is_active(node) => theme.mark,
            _ if !holders.is_current(node) => theme.quiet,
            Holding::Copy | Holding::Sent => theme.mark,
            Holding::OtherValue => theme.bad,
            _ => theme.quiet,
        };
        if let Some(value) = values.get(node) {
            if width < MIN_WIDTH_FOR_QUOTES {
                return Some((vec![text::escape_truncated(value, width)], style));
            }
            let verb = if width >= MIN_WIDTH_FOR_VERB { "has " } else { "" };
            let value = text::escape_truncated(value, width - verb.len() - text::width("“”"));
            return Some((vec![format!("{verb}“{value}”")], style));
        }

        let provider = names::pointee(self.scene, providers.only());
        let pointer = format!("points to {provider}");
        let short_pointer = format!("→ {provider}");
        let wordings: &[&str] = match (holding, kind) {
            _ if providers.is_active(node) => &["provides it", "has it"],
            (Holding::Copy, RecordKind::Provider) => &[&pointer, &short_pointer, "pointer"],
            (Holding::Copy, _) if holders.is_unread && *has_earlier_value => &["newer value", "newer"],
            (Holding::Copy, _) => &["has it"],
            (Holding::OtherValue, _) => &["other value", "other"],
            (Holding::Sent, _) => &["was told", "told"],
            (Holding::Nothing, RecordKind::Provider) => &["no record", "none"],
            (Holding::Nothing, _) => &["no copy", "none"],
            (Holding::Expired(_), _) => &["expired", "none"],
            (Holding::Gone | Holding::Unchecked, _) => return None,
        };
        Some((wordings.iter().map(|words| (*words).to_owned()).collect(), style))
    }
}

impl RecordFacts {
    fn new(scene: &Scene, SortTarget { kind, key, .. }: &SortTarget, query: Option<&Query>) -> Self {
        let holders = scene.holders(Subject::new(*kind, key));
        let values = match kind {
            RecordKind::Value => scene.state.held_values(key, &holders, scene.now),
            RecordKind::Provider => BTreeMap::new(),
        };
        let has_earlier_value = holders.has_earlier_value(query);
        let expiries = if scene.counts_down() { list_expiries(scene, *kind, key) } else { BTreeMap::new() };
        Self { kind: *kind, providers: scene.providers(*kind, key), holders, values, has_earlier_value, expiries }
    }
}

/// Returns the nodes that are known to have published a value.
fn list_publishers(scene: &Scene, target: &SortTarget, query: Option<&Query>) -> Vec<PeerId> {
    if target.kind != RecordKind::Value {
        return Vec::new();
    }
    if scene.knows_all_nodes() {
        return scene.demo.publishers(&target.key).iter().map(|index| scene.demo.nodes[*index].peer).collect();
    }
    let found = query.into_iter().flat_map(|query| query.origins.values()).map(|origin| origin.publisher);
    let held = scene.state.records.find_value(&target.key).map(|record| record.publisher);
    held.into_iter().chain(found).flatten().collect()
}

/// Of a node with the records of several providers, the last to expire counts.
fn list_expiries(scene: &Scene, kind: RecordKind, key: &Key) -> BTreeMap<PeerId, Option<Timestamp>> {
    let mut copies = Vec::from_iter(scene.demo.copies(kind, key));
    copies.retain(|(_, copy)| copy.is_publisher || copy.expires_at.is_some());
    copies.sort_by_key(|(_, copy)| (copy.is_publisher, copy.expires_at));
    copies.iter().map(|(id, copy)| (scene.demo.nodes[id.node].peer, copy.expires_at)).collect()
}
