//! Tells the providers that are there from those whose records have outlived them.

use super::lookup::{LookupPeer, PeerStage};
use crate::{
    dht::Failure,
    state::{Peer, PeerStatus},
};

/// What is known about a provider, from the most to the least promising.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Presence {
    Present,
    Unknown,
    Silent,
    Unreachable,
    Left,
}

impl Presence {
    /// Returns the mark of a provider that seems to be gone.
    pub fn mark(self) -> Option<&'static str> {
        match self {
            Self::Present | Self::Unknown => None,
            Self::Silent => Some("no response"),
            Self::Unreachable => Some("unreachable"),
            Self::Left => Some("left"),
        }
    }

    pub(super) fn from_request(peer: &LookupPeer) -> Option<Self> {
        if peer.stage == PeerStage::Responded || peer.is_client() {
            Some(Self::Present)
        } else if peer.failure.as_ref().is_some_and(Failure::was_tried) {
            Some(Self::Unreachable)
        } else {
            peer.slow_at.map(|_| Self::Silent)
        }
    }

    pub(super) fn from_connection(peer: &Peer) -> Self {
        match peer.status {
            PeerStatus::Connected if peer.misses_pings() => Self::Silent,
            PeerStatus::Connected => Self::Present,
            PeerStatus::Unreachable if peer.last_failure.as_ref().is_some_and(Failure::was_tried) => Self::Unreachable,
            PeerStatus::Unreachable | PeerStatus::Known => Self::Unknown,
        }
    }
}
