//! A `NetworkBehaviour` that exempts the connections to a limited number of peers from the idle timeout.

use std::{
    collections::{HashMap, VecDeque},
    convert::Infallible,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse, upgrade::DeniedUpgrade},
    swarm::{
        ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm, NetworkBehaviour,
        NotifyHandler, SubstreamProtocol, ToSwarm, handler::ConnectionEvent,
    },
};

/// Why the connections to a peer are kept open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum KeepReason {
    /// The peer announces itself by mDNS. Anyone on the local network can do that, so it gives way to a named peer.
    Announced,
    /// The user named the peer with `--peer` or `dial`.
    Named,
}

pub(in crate::node) struct KeepAlive {
    max_peers: usize,
    kept: HashMap<PeerId, KeepReason>,
    connections: HashMap<ConnectionId, PeerId>,
    pending_events: VecDeque<ToSwarm<Infallible, bool>>,
}

impl KeepAlive {
    pub(in crate::node) fn new(max_peers: usize) -> Self {
        Self { max_peers, kept: HashMap::new(), connections: HashMap::new(), pending_events: VecDeque::new() }
    }

    /// Keeps the current and future connections to a peer open, if the limit allows it.
    pub(in crate::node) fn keep(&mut self, peer: PeerId, reason: KeepReason) {
        if let Some(existing) = self.kept.get_mut(&peer) {
            *existing = reason.max(*existing);
            return;
        }

        if self.kept.len() >= self.max_peers {
            let Some((&displaced, _)) = self.kept.iter().find(|(_, other)| **other < reason) else { return };
            self.release(displaced);
        }
        self.kept.insert(peer, reason);
        self.notify_handlers(peer, true);
    }

    /// Lets the connections to a peer close when they are idle. Returns whether they were being kept open.
    pub(in crate::node) fn release(&mut self, peer: PeerId) -> bool {
        let was_kept = self.kept.remove(&peer).is_some();
        if was_kept {
            self.notify_handlers(peer, false);
        }
        was_kept
    }

    pub(in crate::node) fn keeps_connection(&self, id: ConnectionId) -> bool {
        self.connections.get(&id).is_some_and(|peer| self.kept.contains_key(peer))
    }

    fn notify_handlers(&mut self, peer: PeerId, keep_alive: bool) {
        for (&id, _) in self.connections.iter().filter(|(_, other)| **other == peer) {
            let handler = NotifyHandler::One(id);
            self.pending_events.push_back(ToSwarm::NotifyHandler { peer_id: peer, handler, event: keep_alive });
        }
    }

    fn new_handler(&self, peer: &PeerId) -> Handler {
        Handler { keep_alive: self.kept.contains_key(peer) }
    }
}

impl NetworkBehaviour for KeepAlive {
    type ConnectionHandler = Handler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.new_handler(&peer))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.new_handler(&peer))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(opened) => {
                self.connections.insert(opened.connection_id, opened.peer_id);
            }
            FromSwarm::ConnectionClosed(closed) => {
                self.connections.remove(&closed.connection_id);
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: Infallible) {
        match event {}
    }

    // No waker is needed: the node polls the swarm again after each call of `keep` or `release`.
    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, bool>> {
        self.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

/// A connection handler that supports no protocols and only keeps its connection open when told to.
pub(in crate::node) struct Handler {
    keep_alive: bool,
}

impl ConnectionHandler for Handler {
    type FromBehaviour = bool;
    type ToBehaviour = Infallible;
    type InboundProtocol = DeniedUpgrade;
    type OutboundProtocol = DeniedUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<DeniedUpgrade, ()> {
        SubstreamProtocol::new(DeniedUpgrade, ())
    }

    fn connection_keep_alive(&self) -> bool {
        self.keep_alive
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<DeniedUpgrade, (), Infallible>> {
        Poll::Pending
    }

    fn on_behaviour_event(&mut self, keep_alive: bool) {
        self.keep_alive = keep_alive;
    }

    fn on_connection_event(&mut self, _: ConnectionEvent<'_, DeniedUpgrade, DeniedUpgrade>) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_peer_displaces_announced_peer_at_the_limit() {
        let [announced, late, named, second_named] = std::array::from_fn(|_| PeerId::random());
        let mut behaviour = KeepAlive::new(1);
        behaviour.keep(announced, KeepReason::Announced);
        behaviour.keep(late, KeepReason::Announced);
        assert_eq!(behaviour.kept.keys().collect::<Vec<_>>(), [&announced]);

        behaviour.keep(named, KeepReason::Named);
        behaviour.keep(named, KeepReason::Announced);
        behaviour.keep(second_named, KeepReason::Named);
        assert_eq!(behaviour.kept.keys().collect::<Vec<_>>(), [&named]);
    }
}
