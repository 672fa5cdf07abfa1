//! Tells the providers that are there from those whose records have outlived them.

use std::collections::BTreeSet;

use super::lookup::{LookupPeer, PeerStage};
use crate::{
    dht::{Failure, PeerId},
    state::{Peer, PeerStatus, Query, State, records::holders::Oracle},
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

/// A query's providers as they were at its end.
#[derive(Clone, Debug, Default)]
pub struct FinalProviders {
    /// See [`Query::ranked_providers`].
    pub ranked: Vec<(Presence, PeerId)>,
    /// Those that were not known to have gone or withdrawn.
    live: Vec<PeerId>,
}

impl Query {
    /// Returns the providers that the query has found or announced.
    pub(in crate::state) fn reported_providers(&self, local_peer: PeerId) -> BTreeSet<PeerId> {
        let checked = self.copies.iter().flat_map(|copies| &copies.closest).flat_map(|copy| &copy.providers);
        let announced = self.kind.is_provide().then_some(local_peer);
        self.providers.iter().chain(checked).copied().chain(announced).collect()
    }

    pub(in crate::state) fn judge_providers(&self, state: &State) -> FinalProviders {
        let reported = self.reported_providers(state.session.peer);
        let Some(end) = self.finished.filter(|_| !reported.is_empty()) else { return FinalProviders::default() };
        let known = state.providers(&self.key, Oracle::None, end);
        let live =
            reported.into_iter().filter(|peer| known.is_active(peer) && self.presence(peer, state).mark().is_none());
        FinalProviders { ranked: self.ranked_providers(state), live: live.collect() }
    }

    /// Returns the providers that were there at the query's end. In a demo, such a node holds its own record.
    pub(in crate::state) fn live_providers(&self) -> impl Iterator<Item = PeerId> {
        let is_confirmed = |peer: &PeerId| {
            self.truth.as_ref().is_none_or(|truth| truth.holders.contains(peer) || truth.guests.contains(peer))
        };
        self.final_providers.live.iter().copied().filter(is_confirmed)
    }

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
