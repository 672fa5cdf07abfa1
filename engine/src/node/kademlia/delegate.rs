//! kad as a `NetworkBehaviour`: every method passes its event on to the tap, and adds its part.

use std::task::{Context, Poll};

use kadscope_tap::reason;
use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    swarm::{
        ConnectionDenied, ConnectionId, DialError, DialFailure, FromSwarm, NetworkBehaviour, NotifyHandler, THandler,
        THandlerInEvent, THandlerOutEvent, ToSwarm,
    },
};

use super::{Event, Handler, Kademlia};

/// Events in a row after which `poll` returns `Pending` once. The swarm polls its connections only then; otherwise
/// responses would wait, and time out, while kad gives up thousands of peers without an address one by one.
const MAX_TAKEN: usize = 32;

impl NetworkBehaviour for Kademlia {
    type ConnectionHandler = Handler;
    type ToSwarm = Event;

    fn handle_pending_inbound_connection(
        &mut self,
        id: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.tap.handle_pending_inbound_connection(id, local, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let mut handler = Handler::new(self.tap.handle_established_inbound_connection(id, peer, local, remote)?);
        self.elsewhere.connected(peer, remote);
        self.connected(peer, id, &mut handler);
        Ok(handler)
    }

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        let mut known = self.tap.handle_pending_outbound_connection(id, peer, addresses, role)?;
        known.extend(peer.iter().flat_map(|peer| self.learned(peer)));
        known.extend(peer.iter().flat_map(|peer| self.moved.returned(peer)));
        Ok(known)
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let mut handler = Handler::new(self.tap.handle_established_outbound_connection(id, peer, address, role, port)?);
        self.elsewhere.connected(peer, address);
        self.connected(peer, id, &mut handler);
        Ok(handler)
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, mut event: THandlerOutEvent<Self>) {
        if self.is_superseded(peer, id, &event) {
            return;
        }
        if let Some(lie) = self.lies.as_ref().and_then(|lies| lies.response(&peer, &event)) {
            self.report(Event::Rpc { id: None, rpc: lie.rpc(peer) });
            let handler = NotifyHandler::One(id);
            self.out.extend(lie.message.map(|event| ToSwarm::NotifyHandler { peer_id: peer, handler, event }));
            return;
        }
        self.elsewhere.leave_out_misleading(&peer, &mut event);
        self.heard(&event);
        self.tap.store_mut().sender = Some(peer);
        self.tap.on_connection_handler_event(peer, id, event);
        self.tap.store_mut().sender = None;
        self.read();
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.note_connection(&event);
        self.external.on_swarm_event(&event);
        self.elsewhere.on_swarm_event(&event);
        match event {
            FromSwarm::ConnectionClosed(closed) if self.redials(&closed) => {}
            FromSwarm::ConnectionEstablished(established) => {
                self.moved.on_connected(&established.peer_id);
                self.tap.on_swarm_event(event);
                self.admit_closing(established.peer_id, established.other_established + 1);
            }
            // The peer is connected all the same. kad would count its pending requests as failed.
            FromSwarm::DialFailure(DialFailure { peer_id: Some(peer), .. })
                if self.connections.newest(&peer).is_some() => {}
            FromSwarm::DialFailure(DialFailure { peer_id: Some(peer), error, .. })
                if !matches!(error, DialError::DialPeerConditionFalse(_)) =>
            {
                self.moved.on_failure(peer, error);
                self.not_connected(peer, &reason::of_dial(error)); // first, because the tap does not know of this dial
                self.admit_closing(peer, 0);
                self.tap.on_swarm_event(event);
            }
            event => self.tap.on_swarm_event(event),
        }
        self.read();
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        if self.taken == MAX_TAKEN {
            self.taken = 0;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        loop {
            if let Some(event) = self.out.pop_front() {
                self.taken += 1;
                return Poll::Ready(self.choose_connection(event));
            }
            self.enforce_limit(cx);
            let goes_on = if self.can_poll() { self.advance(cx) } else { self.step(cx) };
            // Leave no request in kad's queue: if a dial fails, kad also counts those for that peer that are still there.
            while self.tap.has_unsent() && self.advance(cx) {}
            if !goes_on && self.out.is_empty() {
                self.taken = 0;
                return Poll::Pending;
            }
        }
    }
}
