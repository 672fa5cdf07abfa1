//! Tells the providers that are there from those whose records have outlived them.

use super::lookup::{LookupPeer, PeerStage};
use crate::{
    dht::{Failure, PeerId},
    state::{Peer, PeerStatus, Query, State},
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

    fn from_request(peer: &LookupPeer) -> Option<Self> {
        if peer.stage == PeerStage::Responded || peer.is_client() {
            Some(Self::Present)
        } else if peer.failure.as_ref().is_some_and(Failure::was_tried) {
            Some(Self::Unreachable)
        } else {
            peer.slow_at.map(|_| Self::Silent)
        }
    }

    fn from_connection(peer: &Peer) -> Self {
        match peer.status {
            PeerStatus::Connected if peer.misses_pings() => Self::Silent,
            PeerStatus::Connected => Self::Present,
            PeerStatus::Unreachable if peer.last_failure.as_ref().is_some_and(Failure::was_tried) => Self::Unreachable,
            PeerStatus::Unreachable | PeerStatus::Known => Self::Unknown,
        }
    }
}

impl Query {
    /// Returns the providers that were found, starting with those that are there.
    pub fn ranked_providers(&self, state: &State) -> Vec<(Presence, PeerId)> {
        let mut ranked: Vec<(Presence, PeerId)> =
            self.providers.iter().map(|peer| (self.presence(peer, state), *peer)).collect();
        ranked.sort_unstable();
        ranked
    }

    /// The query's own request counts for more than a connection, which outlasts an unplugged peer.
    pub fn presence(&self, provider: &PeerId, state: &State) -> Presence {
        if *provider == state.session.peer {
            return Presence::Present;
        }
        let peer = state.peers.get(provider);
        if peer.is_some_and(Peer::has_left) {
            return Presence::Left;
        }
        let requested = self.lookup().and_then(|lookup| lookup.peer(provider)).and_then(Presence::from_request);
        requested.or(peer.map(Presence::from_connection)).unwrap_or(Presence::Unknown)
    }
}
