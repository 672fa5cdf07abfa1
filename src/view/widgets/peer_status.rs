//! The connection status of a peer, as every list and map shows it.

use super::{frame::Legend, text};
use crate::view::Scene;
use kadscope_engine::{
    dht::{Multiaddr, PeerId, Way},
    state::{
        Peer, PeerStatus,
        peers::{PeerCondition, mdns::ReceivedAnnouncement},
    },
};
use ratatui::{
    style::Style,
    text::{Line, Span},
};

const CONNECTED: &str = "connected";

/// The glyph and the word for a peer's connection status.
#[derive(Clone, Copy)]
pub(crate) struct StatusLabel {
    pub(crate) glyph: &'static str,
    pub(crate) word: &'static str,
    pub(crate) style: Style,
}

impl StatusLabel {
    pub(crate) fn new(scene: &Scene, status: PeerStatus) -> Self {
        let theme = scene.theme;
        match status {
            PeerStatus::Connected => Self { glyph: "●", word: CONNECTED, style: theme.good },
            PeerStatus::Known => Self { glyph: "○", word: "known", style: theme.quiet },
            PeerStatus::Unreachable => Self { glyph: "×", word: "unreachable", style: theme.bad },
        }
    }

    /// Returns the label that every pane gives a peer.
    pub(crate) fn for_peer(scene: &Scene, id: &PeerId) -> Self {
        let theme = scene.theme;
        let Some(condition) = scene.state.peers.get(id).and_then(Peer::condition) else {
            return Self::new(scene, status(scene, id));
        };
        let (glyph, style) = match condition {
            PeerCondition::OtherDht => ("≠", theme.active),
            PeerCondition::Left => ("×", theme.quiet),
            PeerCondition::Refused => ("×", theme.bad),
            PeerCondition::Silent => ("∅", theme.active),
            PeerCondition::Mentioned => ("·", theme.quiet),
        };
        Self { glyph, word: condition.word(), style }
    }

    /// Returns the label of an entry in another peer's routing table. The peer may be unknown to this node.
    pub(crate) fn for_remote_entry(scene: &Scene, peer: &PeerId) -> Self {
        match known_status(scene, peer) {
            _ if *peer == scene.state.session.peer => {
                Self { glyph: "@", word: "this node", style: scene.theme.strong_accent }
            }
            _ if scene.is_stopped(peer) => Self::new(scene, PeerStatus::Unreachable),
            // A connection of this node would be taken for one of the table's owner.
            Some(PeerStatus::Connected) => Self { style: Style::new(), ..Self::new(scene, PeerStatus::Known) },
            Some(PeerStatus::Known) => Self { style: Style::new(), ..Self::for_peer(scene, peer) },
            Some(PeerStatus::Unreachable) => Self::for_peer(scene, peer),
            None => Self { glyph: "?", word: "unknown", style: scene.theme.quiet },
        }
    }

    pub(crate) fn is_connected(self) -> bool {
        self.word == CONNECTED
    }

    pub(crate) fn to_glyph(self) -> Span<'static> {
        Span::styled(self.glyph, self.style)
    }

    pub(crate) fn to_line(self) -> Line<'static> {
        Line::from(Span::styled(format!("{} {}", self.glyph, self.word), self.style))
    }
}

/// Returns the legend that explains these labels.
pub(crate) fn legend(labels: impl Iterator<Item = StatusLabel>) -> Legend {
    let mut labels: Vec<StatusLabel> = labels.collect();
    labels.sort_by_key(|label| label.word);

    let mut legend = Legend::default();
    for label in labels {
        legend.push(label.glyph, label.style, label.word);
    }
    legend
}

/// Returns the status of a peer according to this node or the demo network, or `None` if neither knows it.
pub(crate) fn known_status(scene: &Scene, peer: &PeerId) -> Option<PeerStatus> {
    if scene.is_stopped(peer) {
        Some(PeerStatus::Unreachable)
    } else {
        scene.state.peers.get(peer).map(|known| known.status)
    }
}

pub(crate) fn dialable_address(peer: &Peer) -> Option<&Multiaddr> {
    peer.addresses.iter().find(|address| Way::from_address(address) == Way::Spoken)
}

/// Formats the time until an mDNS announcement expires, in at most six columns.
pub(crate) fn format_time_left(scene: &Scene, announcement: &ReceivedAnnouncement) -> String {
    match text::format_age(scene.now, announcement.expires_at) {
        Some(remaining) => remaining,
        None if announcement.expires_at > scene.now => "now".to_owned(),
        None => "stale".to_owned(),
    }
}

/// Returns the connection status of a peer.
///
/// The status is based on this node's actual connections. The routing table's own "connected" flag is not used, because
/// libp2p-kad can leave it set after a connection has closed.
pub(crate) fn status(scene: &Scene, peer: &PeerId) -> PeerStatus {
    scene.state.peers.get(peer).map_or(PeerStatus::Known, |peer| peer.status)
}
