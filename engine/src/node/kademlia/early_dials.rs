//! Dials the last candidates of a lookup before their turn, so that their handshakes overlap with earlier requests.
//!
//! kad knows nothing of these dials. It finds the peer connected or being dialed, or is told that its own dial has failed.

use std::io;

use libp2p::{
    Multiaddr, PeerId, TransportError,
    kad::QueryId,
    swarm::{DialError, DialFailure, FromSwarm, NetworkBehaviour as _, ToSwarm, dial_opts::DialOpts},
};

use super::Kademlia;
use crate::dht::Failure;

impl Kademlia {
    pub(super) fn dial_early(&mut self, id: QueryId, peer: PeerId) {
        let is_needed = self.connections.newest(&peer).is_none() && !self.is_busy(&peer);
        if is_needed && let Some(query) = self.queries.get_mut(&id) {
            query.early_dials.insert(peer, None);
            self.pending_events.push_back(ToSwarm::Dial { opts: DialOpts::peer_id(peer).build() });
        }
    }

    /// Keeps the failure of an early dial until its lookup gets to the peer. With `None`, the peer has connected.
    pub(super) fn on_dial_ended(&mut self, peer: PeerId, failure: Option<&Failure>) {
        if let Some(guesses) = &self.guesses {
            guesses.on_dial_ended(&peer);
        }
        for (id, query) in &mut self.queries {
            let is_awaited = || self.requests.keys().any(|request| request.query == *id && request.peer == peer);
            if query.early_dials.remove(&peer).is_some() && failure.is_some() && !is_awaited() {
                query.early_dials.insert(peer, failure.cloned());
            }
        }
    }

    /// Prepares a dial that is about to go to the swarm. Returns `false` if an early one has made it unnecessary.
    pub(super) fn begin_dial(&mut self, opts: &DialOpts) -> bool {
        let Some(peer) = opts.get_peer_id().filter(|peer| self.connections.newest(peer).is_none()) else { return true };
        if let Some(failure) = self.take_early_failure(peer) {
            let attempt = (Multiaddr::empty(), TransportError::Other(io::Error::other(failure)));
            let error = DialError::Transport(vec![attempt]);
            let connection_id = opts.connection_id();
            self.on_swarm_event(FromSwarm::DialFailure(DialFailure {
                peer_id: Some(peer),
                error: &error,
                connection_id,
            }));
            return false;
        }

        let is_for_query =
            self.is_busy(&peer) || self.queries.values().any(|query| query.early_dials.contains_key(&peer));
        if is_for_query && let Some(guesses) = &self.guesses {
            guesses.on_dial_started(peer);
        }
        true
    }

    /// Returns why an early dial failed, if only its own lookup waits for the peer. For a later lookup, that failure may
    /// be out of date.
    fn take_early_failure(&mut self, peer: PeerId) -> Option<Failure> {
        let mut requests = self.requests.keys().filter(|request| request.peer == peer);
        let (Some(request), None) = (requests.next(), requests.next()) else { return None };
        self.queries.get_mut(&request.query)?.early_dials.get_mut(&peer)?.take()
    }
}
