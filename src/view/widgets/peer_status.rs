//! The connection status of a peer, as every list and map shows it.

use super::text;
use crate::view::Scene;
use kadscope_engine::{
    dht::{Entry, Multiaddr, PeerId, Way},
    state::{Peer, PeerStatus, peers::mdns::ReceivedAnnouncement},
};
use ratatui::{
    style::Style,
    text::{Line, Span},
};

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
            PeerStatus::Connected => Self { glyph: "●", word: "connected", style: theme.good },
            PeerStatus::Known => Self { glyph: "○", word: "known", style: theme.quiet },
            PeerStatus::Unreachable => Self { glyph: "×", word: "failed", style: theme.bad },
        }
    }

    pub(crate) fn for_peer(scene: &Scene, peer: &Peer, status: PeerStatus) -> Self {
        if peer.is_foreign_server && status == PeerStatus::Connected {
            Self { glyph: "≠", word: "other DHT", style: scene.theme.active }
        } else if peer.has_left() {
            Self { glyph: "×", word: "left", style: scene.theme.quiet }
        } else if peer.is_silent() {
            Self { glyph: "∅", word: "silent", style: scene.theme.active }
        } else if peer.is_only_mentioned() {
            Self { glyph: "·", word: "mentioned", style: scene.theme.quiet }
        } else {
            Self::new(scene, status)
        }
    }

    /// Returns the label of an entry in another peer's routing table. The peer may be unknown to this node.
    pub(crate) fn for_remote_entry(scene: &Scene, peer: &PeerId) -> Self {
        match known_status(scene, peer) {
            _ if *peer == scene.state.session.peer => {
                Self { glyph: "@", word: "this node", style: scene.theme.strong_accent }
            }
            Some(PeerStatus::Known) => Self { style: Style::new(), ..Self::new(scene, PeerStatus::Known) },
            Some(status) => Self::new(scene, status),
            None => Self { glyph: "?", word: "unknown", style: scene.theme.quiet },
        }
    }

    pub(crate) fn to_glyph(self) -> Span<'static> {
        Span::styled(self.glyph, self.style)
    }

    pub(crate) fn to_line(self) -> Line<'static> {
        Line::from(Span::styled(format!("{} {}", self.glyph, self.word), self.style))
    }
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

/// Returns the time until an announcement expires, in at most six columns.
pub(crate) fn format_time_left(scene: &Scene, announcement: &ReceivedAnnouncement) -> String {
    match text::format_age(scene.now, announcement.expires_at) {
        Some(remaining) => remaining,
        None if announcement.expires_at > scene.now => "now".to_owned(),
        None => "stale".to_owned(),
    }
}

/// Returns the status of a bucket's entry. The table knows better than the peer whether it is connected.
pub(crate) fn entry_status(scene: &Scene, entry: &Entry) -> PeerStatus {
    match scene.state.peers.get(&entry.peer) {
        _ if entry.connected => PeerStatus::Connected,
        Some(peer) if peer.status == PeerStatus::Unreachable => PeerStatus::Unreachable,
        _ => PeerStatus::Known,
    }
}
