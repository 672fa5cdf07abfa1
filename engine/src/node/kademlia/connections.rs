//! Chooses among several connections to a peer. kad takes any of them, even one that the peer has lost; this behaviour takes
//! the newest. If a connection closes while others are open, it repeats the requests that were sent over it:
//! otherwise kad would wait for them until they time out.

use std::collections::HashMap;

use kadscope_tap::{FromHandler, ToHandler, reason};
use libp2p::{
    PeerId,
    kad::QueryId,
    swarm::{ConnectionId, FromSwarm, NotifyHandler, ToSwarm},
};

use super::{Event, Kademlia, RequestId, in_flight::InFlight};
use crate::dht::RpcKind;

#[derive(Default)]
pub(super) struct Connections {
    /// The open connections, oldest first.
    by_peer: HashMap<PeerId, Vec<ConnectionId>>,
    /// Connections over which a second response may arrive, to a request of this kind that was sent over several.
    second: HashMap<(QueryId, PeerId, ConnectionId), RpcKind>,
}

impl Connections {
    pub(super) fn newest(&self, peer: &PeerId) -> Option<ConnectionId> {
        self.by_peer.get(peer)?.last().copied()
    }
}

impl Kademlia {
    /// Notes which connections are open.
    pub(super) fn note_connection(&mut self, event: &FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(opened) => {
                self.connections.by_peer.entry(opened.peer_id).or_default().push(opened.connection_id);
            }
            FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
                self.connections.by_peer.remove(&closed.peer_id);
                self.connections.second.retain(|(_, peer, _), _| *peer != closed.peer_id);
            }
            FromSwarm::ConnectionClosed(closed) => {
                let (peer, id) = (closed.peer_id, closed.connection_id);
                if let Some(open) = self.connections.by_peer.get_mut(&peer) {
                    open.retain(|open| *open != id);
                }
                self.connections.second.retain(|(.., over), _| *over != id);
                self.repeat(peer, |open| open.sent_over.contains(&id));
                for open in self.open.values_mut() {
                    open.sent_over.retain(|over| *over != id);
                }
            }
            _ => {}
        }
    }

    /// Returns the oldest connections to peers that owe no response, at most so many.
    pub(in crate::node) fn idle_connections(&self, most: usize) -> Vec<ConnectionId> {
        let is_busy = |peer: &PeerId| {
            self.open.keys().any(|(_, to, _)| to == peer) || self.announcements.iter().any(|one| one.peer == *peer)
        };
        let idle = self.connections.by_peer.iter().filter(|(peer, _)| !is_busy(peer));
        let mut idle: Vec<ConnectionId> = idle.flat_map(|(_, connections)| connections).copied().collect();
        idle.sort_unstable();
        idle.truncate(most);
        idle
    }

    /// Repeats a peer's unanswered requests over its newest connection, because it has lost the older ones.
    pub(in crate::node) fn replace_older(&mut self, peer: PeerId) {
        self.repeat(peer, |open| !open.sent_over.is_empty());
    }

    /// Repeats a peer's unanswered requests if they are `lost`, unless they were sent over its newest connection.
    fn repeat(&mut self, peer: PeerId, lost: impl Fn(&InFlight) -> bool) {
        let Some(newest) = self.connections.newest(&peer) else { return };
        let wanted = self.tap.wanted_from(peer);
        let is_lost = |((id, to, kind), open): &(&RequestId, &InFlight)| {
            *to == peer && wanted.contains(&(*id, *kind)) && lost(open) && !open.sent_over.contains(&newest)
        };
        let lost: Vec<(QueryId, RpcKind)> =
            self.open.iter().filter(is_lost).map(|((id, _, kind), _)| (*id, *kind)).collect();
        for (id, kind) in lost {
            if let Some(event) = self.request_again(id, kind) {
                self.out.push_back(ToSwarm::NotifyHandler { peer_id: peer, handler: NotifyHandler::Any, event });
            }
        }
    }

    /// Chooses the connection for a message that leaves now.
    pub(super) fn choose_connection(&mut self, event: ToSwarm<Event, ToHandler>) -> ToSwarm<Event, ToHandler> {
        let ToSwarm::NotifyHandler { peer_id, handler: NotifyHandler::Any, event } = event else { return event };
        let Some(newest) = self.connections.newest(&peer_id) else {
            return ToSwarm::NotifyHandler { peer_id, handler: NotifyHandler::Any, event };
        };
        if let Some((id, kind, _)) = kadscope_tap::outbound(&event).filter(|(_, kind, _)| *kind != RpcKind::AddProvider)
        {
            match self.open.get_mut(&(id, peer_id, kind)) {
                Some(open) => open.sent_over.push(newest),
                None => _ = self.connections.second.insert((id, peer_id, newest), kind), // answered before it was repeated
            }
        }
        ToSwarm::NotifyHandler { peer_id, handler: NotifyHandler::One(newest), event }
    }

    /// Returns whether kad should not receive a response or an error: another connection has answered the request or may
    /// still do so, or the error announces that the connection is about to close.
    pub(super) fn is_superseded(&mut self, peer: PeerId, connection: ConnectionId, event: &FromHandler) -> bool {
        let Some((id, kind)) = kadscope_tap::response_in(event) else { return false };
        let second = self.connections.second.get(&(id, peer, connection));
        if second.is_some_and(|second| kind.is_none_or(|kind| kind == *second)) {
            self.connections.second.remove(&(id, peer, connection));
            return true;
        }
        let Some(kind) = kind.or_else(|| self.tap.presently_open(id, peer)) else { return false };
        let Some(open) = self.open.get_mut(&(id, peer, kind)) else { return false };
        if let FromHandler::QueryError { error, .. } = event {
            if reason::is_closing(error) {
                return true;
            }
            open.sent_over.retain(|over| *over != connection);
            return !open.sent_over.is_empty();
        }
        let others = open.sent_over.iter().filter(|over| **over != connection);
        self.connections.second.extend(others.map(|over| ((id, peer, *over), kind)));
        false
    }
}
