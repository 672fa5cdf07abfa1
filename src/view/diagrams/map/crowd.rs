//! The ordinary nodes of a map. There may be a million, so they are counted first and listed only where they fit.

use std::ops::RangeInclusive;

use ratatui::text::Span;

use super::Dot;
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        widgets::{frame::Legend, peer_status::StatusLabel},
    },
};
use kadscope_engine::{
    dht::{PeerId, Position},
    state::{
        DemoNetwork, Peer, PeerStatus,
        crawl::{Crawl, Reachability},
        demo::{DemoNode, LifecycleState, NodeRole},
    },
};

pub(super) enum Crowd<'a> {
    None,
    /// All nodes of the demo network.
    Demo {
        demo: &'a DemoNetwork,
        center: Position,
    },
    /// The peers that a crawl found, and their common prefix lengths with the center.
    Crawled {
        crawl: &'a Crawl,
        cpls: CplIndex,
    },
    /// The peers that this node knows, and their common prefix lengths with the center.
    Known {
        peers: Vec<&'a Peer>,
        cpls: CplIndex,
    },
}

/// The indices of a list of peers, grouped by their common prefix length with the center of the map.
pub(super) struct CplIndex(Vec<Vec<usize>>);

impl CplIndex {
    fn groups(&self, range: &RangeInclusive<u16>) -> impl Iterator<Item = &Vec<usize>> {
        self.0.iter().take(usize::from(*range.end()) + 1).skip(usize::from(*range.start()))
    }
}

impl FromIterator<u16> for CplIndex {
    fn from_iter<I: IntoIterator<Item = u16>>(cpls: I) -> Self {
        let mut groups: Vec<Vec<usize>> = Vec::new();
        for (index, cpl) in cpls.into_iter().map(usize::from).enumerate() {
            if groups.len() <= cpl {
                groups.resize_with(cpl + 1, Vec::new);
            }
            groups[cpl].push(index);
        }
        Self(groups)
    }
}

impl<'a> Crowd<'a> {
    pub(super) fn crawled(crawl: &'a Crawl, center: &Position) -> Self {
        Self::Crawled { crawl, cpls: crawl.peers.iter().map(|peer| peer.position.common_prefix(center)).collect() }
    }

    /// Returns the peers at the top of this node's list. Walking all of a long list would slow every frame down.
    pub(super) fn known(scene: &Scene<'a>, center: &Position) -> Self {
        let peers: Vec<&Peer> = scene.state.peers.filter_candidates().collect();
        let cpls = peers.iter().map(|peer| peer.position.common_prefix(center)).collect();
        Self::Known { peers, cpls }
    }

    /// Returns the number of nodes with a common prefix length in a range, including those that have stopped.
    pub(super) fn len(&self, range: &RangeInclusive<u16>) -> usize {
        match self {
            Self::None => 0,
            Self::Demo { demo, center } => demo.count_in_subtrees(center, range),
            Self::Crawled { cpls, .. } | Self::Known { cpls, .. } => cpls.groups(range).map(Vec::len).sum(),
        }
    }

    /// Returns the same without demo nodes that are not running.
    pub(super) fn running(&self, range: &RangeInclusive<u16>) -> usize {
        match self {
            Self::Demo { demo, center } => demo.count_running_in_subtrees(center, range),
            _ => self.len(range),
        }
    }

    pub(super) fn dots(&self, scene: &Scene, range: &RangeInclusive<u16>) -> Vec<Dot> {
        let theme = scene.theme;
        match self {
            Self::None => Vec::new(),
            Self::Demo { demo, center } => {
                let nodes = demo.nodes_in_subtrees(center, range).map(|index| &demo.nodes[index]);
                nodes.map(|node| dot(node.peer, node.position, demo_glyph(scene, node), Pane::Nodes)).collect()
            }
            Self::Crawled { crawl, cpls } => {
                let to_dot = |index: usize| {
                    let peer = &crawl.peers[index];
                    let glyph = match peer.reachability {
                        Reachability::Responded | Reachability::Unresponsive => Span::styled("○", theme.quiet),
                        Reachability::Unreachable => Span::styled("×", theme.bad),
                        Reachability::Pending => Span::styled("·", theme.quiet),
                    };
                    dot(peer.peer, peer.position, glyph, Pane::Nodes)
                };
                cpls.groups(range).flatten().copied().map(to_dot).collect()
            }
            Self::Known { peers, cpls } => {
                let to_dot = |index: usize| {
                    let peer = peers[index];
                    let label = StatusLabel::for_peer(scene, &peer.id);
                    let glyph = if peer.status == PeerStatus::Unreachable { label.glyph } else { "·" };
                    let style = if peer.status == PeerStatus::Unreachable { label.style } else { theme.quiet };
                    dot(peer.id, peer.position, Span::styled(glyph, style), Pane::Peers)
                };
                cpls.groups(range).flatten().copied().map(to_dot).collect()
            }
        }
    }
}

/// Returns a dot without a label. A click selects the node in `pane`.
pub(super) fn dot(peer: PeerId, position: Position, glyph: Span<'static>, pane: Pane) -> Dot {
    Dot { peer, position, glyph, label: None, on_click: Some(ClickTarget::Row(pane, Row::Peer(peer), None)) }
}

pub(super) fn demo_glyph(scene: &Scene, node: &DemoNode) -> Span<'static> {
    let theme = scene.theme;
    match (node.state, node.role) {
        (LifecycleState::Stopped, _) => Span::styled("×", theme.bad),
        (LifecycleState::Silent, _) => Span::styled("∅", theme.bad),
        (LifecycleState::Running, NodeRole::Sybil) => Span::styled("▲", theme.bad),
        (LifecycleState::Running, NodeRole::Liar) => Span::styled("△", theme.bad),
        (LifecycleState::Running, _) if is_cut_off(scene, node) => Span::styled("◌", theme.active),
        (LifecycleState::Running | LifecycleState::Waiting, _) => Span::styled("·", theme.quiet),
    }
}

/// Returns whether a partition separates a node from this one.
fn is_cut_off(scene: &Scene, node: &DemoNode) -> bool {
    let demo = scene.demo;
    demo.conditions.partition_count > 0
        && demo.index_at(&scene.state.position).is_some_and(|own| demo.nodes[own].partition != node.partition)
}

/// Explains those glyphs of [`demo_glyph`] that stand for a fault of the network.
pub(crate) fn fault_legend(scene: &Scene) -> Legend {
    let Scene { demo, theme, .. } = *scene;
    let mut legend = Legend::default();
    if demo.conditions.partition_count > 0 {
        legend.push("◌", theme.active, "cut off");
    }
    if demo.sybils().next().is_some() {
        legend.push("▲", theme.bad, "sybil");
    }
    if !demo.roles().liars.is_empty() {
        legend.push("△", theme.bad, "liar");
    }
    if demo.count(LifecycleState::Silent) > 0 {
        legend.push("∅", theme.bad, "silent");
    }
    if demo.count(LifecycleState::Stopped) > 0 {
        legend.push("×", theme.bad, "stopped");
    }
    legend
}
