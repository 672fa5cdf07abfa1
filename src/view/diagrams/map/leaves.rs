//! The top of the chart: the tree of a small network, in which each leaf says in words what its node holds.

use std::collections::BTreeMap;

use ratatui::{layout::Rect, style::Style, text::Span};

use super::{
    KeyMap,
    builder::{Source, is_left_out},
    draw_pieces,
    key::name_counted_nodes,
    layout::leaves::{self as layout, LeafLabel, Spacing},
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
    dht::{PeerId, Position},
    event::RecordKind,
    state::{
        Peer, PeerStatus, Query,
        previews::Preview,
        records::holders::{Holders, Holding, Providers, Subject},
    },
};

const MAX_LEAVES: usize = 8;
const MAX_NAME_WIDTH: usize = 16;
/// From this width on, a value reads `has “bar”`.
const MIN_WIDTH_FOR_VERB: usize = 13;

pub(crate) struct Leaves<'a> {
    scene: &'a Scene<'a>,
    tree: Tree,
    /// The sentence about the tree.
    pub(crate) answer: Answer,
    /// The peers that are gone or clients, in reverse order of giving up their leaves.
    expendable: Vec<&'a Peer>,
    /// The nodes from left to right.
    nodes: Vec<PeerId>,
    record: Option<RecordFacts>,
}

/// What is known about the record of the tree's key.
struct RecordFacts {
    kind: RecordKind,
    holders: Holders,
    providers: Providers,
    values: BTreeMap<PeerId, Preview>,
    has_earlier_value: bool,
}

/// Returns what the chart calls a node.
pub(crate) fn leaf_name(scene: &Scene, node: &PeerId, spacing: Spacing) -> String {
    NameFirst::new(scene, node, Label::short_or_you(scene, node)).fit((spacing.pitch - 1).min(MAX_NAME_WIDTH))
}

impl<'a> Leaves<'a> {
    /// Returns the tree around `target`, or else around this node. Returns `None` unless it has two to eight leaves.
    pub(crate) fn new(scene: &'a Scene<'a>, target: Option<SortTarget>, query: Option<&'a Query>) -> Option<Self> {
        let state = scene.state;
        let is_expendable = |peer: &&Peer| Mark::has_left_or_is_unreachable(peer) || peer.is_server == Some(false);
        let peers = || state.peers.filter_candidates().filter(|peer| !peer.is_temporary() && !is_left_out(peer));
        if peers().filter(|peer| !is_expendable(peer)).nth(MAX_LEAVES - 1).is_some() {
            return None;
        }
        let (mut expendable, servers): (Vec<&Peer>, Vec<&Peer>) = peers().partition(is_expendable);
        expendable.sort_by_key(|peer| (Mark::has_left_or_is_unreachable(peer), std::cmp::Reverse(peer.gone_at)));
        expendable.truncate(MAX_LEAVES - 1 - servers.len());

        let record =
            target.as_ref().filter(|target| target.peer.is_none()).map(|target| RecordFacts::new(scene, target, query));
        let (tree, answer) = if let Some(target) = target {
            KeyMap::above_chart(scene, target, query).build()
        } else {
            let tree = table::own_tree(scene, Source::KnownPeers, Pane::Peers);
            let answer = table::answer(scene, &tree);
            (tree, Some(answer))
        };
        let nodes = servers.iter().chain(&expendable).map(|peer| peer.id).chain([state.session.peer]).collect();
        let mut leaves = Self { scene, tree, answer: answer?, expendable, nodes, record };
        leaves.keep_only_nodes()?;
        Some(leaves)
    }

    /// Sorts the nodes, and removes all others from the tree. Returns `None` if it does not have them as leaves.
    fn keep_only_nodes(&mut self) -> Option<()> {
        let center: Position = self.tree.position;
        let distance = |node: &PeerId| self.scene.state.peers.position(node).distance(&center);
        self.nodes.sort_by_cached_key(|node| std::cmp::Reverse(distance(node)));
        let distances: Vec<_> = self.nodes.iter().map(distance).collect();
        self.tree.keep_only(&distances);
        let has_all = self.tree.nodes.len() + usize::from(!self.tree.is_around_key()) == self.nodes.len();
        (has_all && self.nodes.len() >= 2).then_some(())
    }

    /// Takes the leaf of a peer that is gone, or else of a client. Returns `None` if none can be spared.
    pub(crate) fn give_up_leaf(&mut self) -> Option<()> {
        let peer = self.expendable.pop()?;
        self.nodes.retain(|node| *node != peer.id);
        self.keep_only_nodes()
    }

    pub(crate) fn nodes(&self) -> &[PeerId] {
        &self.nodes
    }

    pub(crate) fn height(&self, spacing: Spacing) -> usize {
        layout::height(&self.tree, spacing, self.scene.theme)
    }

    /// Draws the tree, and returns its legend. The words below the leaves explain their glyphs, so only `?` lists those.
    pub(crate) fn draw(mut self, canvas: &mut Canvas, area: Rect, spacing: Spacing) -> Legend {
        let theme = self.scene.theme;
        let mut marks: Vec<Mark> = self.nodes.iter().map(|node| self.mark(node)).collect();
        let labels = self.nodes.iter().zip(&marks).map(|(node, mark)| self.label(node, *mark, spacing)).collect();
        // The words already say who has the record.
        if let Some(bracket) = &mut self.tree.bracket {
            bracket.labels = vec![bracket.subject.replace(" known", "")];
        }
        name_counted_nodes(&mut self.tree);
        draw_pieces(canvas, area, layout::arrange(&self.tree, spacing, labels, theme));

        marks.sort_unstable();
        mark::legend(&marks, theme).register(canvas, area);
        let key =
            self.tree.is_around_key().then(|| Legend::default().with("◆", theme.mark, "the key's place, not a node"));
        key.unwrap_or_default()
    }

    /// Returns a node's mark. The arrows tell how the lookup went, so its marks give way to the peer's state.
    fn mark(&self, id: &PeerId) -> Mark {
        let peers = &self.scene.state.peers;
        let peer = peers.get(id);
        let node = self.tree.nodes.get(&peers.position(id).distance(&self.tree.position));
        let is_connected = peer.is_some_and(|peer| peer.status == PeerStatus::Connected);
        let mark = match node.map_or(Mark::ThisNode, |node| self.tree.drawn_mark(node)) {
            Mark::Plain | Mark::Responded | Mark::Waiting | Mark::TooSlow | Mark::Failed | Mark::Unresponsive => {
                if is_connected {
                    Mark::Connected
                } else {
                    Mark::Plain
                }
            }
            mark => mark,
        };
        peer.and_then(Mark::for_peer_fault).unwrap_or(mark)
    }

    fn label(&self, node: &PeerId, mark: Mark, spacing: Spacing) -> LeafLabel {
        let Scene { state, theme, .. } = *self.scene;
        let name = if *node == state.session.peer {
            Span::styled(" @ you ", theme.accent.patch(theme.badge))
        } else {
            Span::styled(leaf_name(self.scene, node, spacing), mark.style(theme))
        };
        let glyph = if mark == Mark::ThisNode { Span::styled("●", theme.accent) } else { mark.to_span(theme) };

        // Words of neighbors are two blanks apart, unless no wording is that short.
        let roomy = spacing.pitch - 2;
        let width = roomy.max("expired".len());
        let (wordings, style) = self.condition(node).or_else(|| self.describe_holding(node, width)).unwrap_or_default();
        let fitting = |width| wordings.iter().find(|words| text::width(words) <= width);
        let words = fitting(roomy).or_else(|| fitting(width)).cloned().unwrap_or_default();
        [glyph, name, Span::styled(words, style)]
    }

    /// Returns the wordings for a peer that is not a responsive server, longest first.
    fn condition(&self, node: &PeerId) -> Option<(Vec<String>, Style)> {
        let Scene { state, theme, now, .. } = *self.scene;
        let peer = state.peers.get(node)?;
        let (words, short, style) = match Mark::for_peer_fault(peer) {
            Some(fault) if fault.is_gone() => (fault.meanings()[0], "gone", fault.style(theme)),
            Some(fault) => (fault.meanings()[0], "foreign", fault.style(theme)),
            None if self.record.as_ref().is_some_and(|record| record.providers.is_active(node)) => return None,
            None => (peer.other_role(now)?, "foreign", theme.quiet),
        };
        Some((vec![words.to_owned(), short.to_owned()], style))
    }

    /// Returns the wordings for what a node holds, longest first, unless that is unknown.
    fn describe_holding(&self, node: &PeerId, width: usize) -> Option<(Vec<String>, Style)> {
        let Scene { state, theme, .. } = *self.scene;
        let RecordFacts { kind, holders, providers, values, has_earlier_value } = self.record.as_ref()?;
        let holding = if *node == state.session.peer {
            holders.own.or((!state.program.is_store_unreadable).then_some(Holding::Nothing))?
        } else {
            holders.get(node)
        };
        let style = match holding {
            Holding::Copy | Holding::Sent => theme.mark,
            _ if providers.is_active(node) => theme.mark,
            Holding::OtherValue => theme.bad,
            _ => theme.quiet,
        };
        if let Some(value) = values.get(node) {
            let verb = if width >= MIN_WIDTH_FOR_VERB { "has " } else { "" };
            let value = text::escape_truncated(value, width - verb.len() - text::width("“”"));
            return Some((vec![format!("{verb}“{value}”")], style));
        }

        let pointer = format!("points to {}", names::pointee(self.scene, providers.only()));
        let wordings: &[&str] = match (holding, kind) {
            _ if providers.is_active(node) => &["provides it", "has it"],
            (Holding::Copy, RecordKind::Provider) => &[&pointer, "pointer"],
            (Holding::Copy, _) if holders.is_unread && *has_earlier_value => &["newer value", "newer"],
            (Holding::Copy, _) => &["has it"],
            (Holding::OtherValue, _) => &["other value", "other"],
            (Holding::Sent, _) => &["sent"],
            (Holding::Nothing, RecordKind::Provider) => &["no record", "none"],
            (Holding::Nothing, _) => &["no copy", "none"],
            (Holding::Expired(_), _) => &["expired"],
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
        Self { kind: *kind, providers: scene.providers(*kind, key), holders, values, has_earlier_value }
    }
}
