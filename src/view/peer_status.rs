//! The connection status of a peer, as every list and map shows it.

use super::{Scene, text};
use kadscope_engine::{
    dht::{Multiaddr, PeerId, Way},
    state::{Peer, PeerStatus, mdns::ReceivedAnnouncement},
};
use libp2p::multiaddr::Protocol;
use ratatui::{
    style::Style,
    text::{Line, Span},
};

/// The glyph and the word for a peer's connection status.
#[derive(Clone, Copy)]
pub(super) struct StatusLabel {
    pub(super) glyph: &'static str,
    pub(super) word: &'static str,
    pub(super) style: Style,
}

impl StatusLabel {
    pub(super) fn new(scene: &Scene, status: PeerStatus) -> Self {
        let theme = scene.theme;
        match status {
            PeerStatus::Connected => Self { glyph: "●", word: "connected", style: theme.good },
            PeerStatus::Known => Self { glyph: "○", word: "known", style: theme.quiet },
            PeerStatus::Unreachable => Self { glyph: "×", word: "failed", style: theme.bad },
        }
    }

    pub(super) fn for_peer(scene: &Scene, peer: &Peer, status: PeerStatus) -> Self {
        if peer.is_foreign_server && status == PeerStatus::Connected {
            Self { glyph: "≠", word: "other DHT", style: scene.theme.active }
        } else if peer.is_silent() {
            Self { glyph: "◌", word: "silent", style: scene.theme.active }
        } else {
            Self::new(scene, status)
        }
    }

    pub(super) fn to_line(self) -> Line<'static> {
        Line::from(Span::styled(format!("{} {}", self.glyph, self.word), self.style))
    }
}

/// Returns the status of a peer according to this node or the demo network, or `None` if neither knows it.
pub(super) fn known_status(scene: &Scene, peer: &PeerId) -> Option<PeerStatus> {
    if scene.is_stopped(peer) {
        Some(PeerStatus::Unreachable)
    } else {
        scene.state.peers.get(peer).map(|known| known.status)
    }
}

pub(super) fn dialable_address(peer: &Peer) -> Option<&Multiaddr> {
    peer.addresses.iter().find(|address| Way::from_address(address) == Way::Spoken)
}

/// Returns whether another machine might be able to dial an address.
pub(super) fn is_reachable_from_outside(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Memory(_)) | None => false,
        Some(Protocol::Ip4(ip)) => !ip.is_loopback(),
        Some(Protocol::Ip6(ip)) => !ip.is_loopback(),
        Some(_) => true,
    }
}

/// Returns the time until an announcement expires, in at most six columns.
pub(super) fn format_time_left(scene: &Scene, heard: &ReceivedAnnouncement) -> String {
    match text::format_age(scene.now, heard.expires_at) {
        Some(remaining) => remaining,
        None if heard.expires_at > scene.now => "now".to_owned(),
        None => "stale".to_owned(),
    }
}
