//! A wrapper around the identify behaviour that boxes its connection handlers to save memory.
//!
//! The swarm's task for each connection is as large as several copies of the handler. Identify's handler stores
//! everything that a peer may report, so unboxed it accounts for a fifth of a connection's memory, and a demo network
//! has thousands of connections. In `cargo bench --bench demo`, 200 joining nodes use up to 960 MB with boxing and
//! 1,190 MB without.

use std::task::{Context, Poll};

use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    identify,
    identity::Keypair,
    swarm::{
        ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm, NetworkBehaviour,
        SubstreamProtocol, THandler, THandlerInEvent, THandlerOutEvent, ToSwarm, handler::ConnectionEvent,
    },
};

use super::identify_config;

type IdentifyHandler = THandler<identify::Behaviour>;

/// Delegates to [`identify::Behaviour`] and boxes its handlers.
///
/// The hooks for pending connections are not forwarded, because identify only needs them for its address cache.
pub(in crate::node) struct BoxedIdentify(identify::Behaviour);

pub(in crate::node) struct BoxedHandler(Box<IdentifyHandler>);

impl BoxedIdentify {
    pub(in crate::node) fn new(identity: &Keypair) -> Self {
        // The cache is disabled because it would store loopback addresses of remote peers, which would then be dialed.
        let config = identify_config(identity).with_push_listen_addr_updates(true).with_cache_size(0);
        Self(identify::Behaviour::new(config))
    }
}

impl NetworkBehaviour for BoxedIdentify {
    type ConnectionHandler = BoxedHandler;
    type ToSwarm = identify::Event;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.0.handle_established_inbound_connection(id, peer, local, remote)?;
        Ok(BoxedHandler(Box::new(handler)))
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.0.handle_established_outbound_connection(id, peer, address, role, port)?;
        Ok(BoxedHandler(Box::new(handler)))
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: THandlerOutEvent<Self>) {
        self.0.on_connection_handler_event(peer, id, event);
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.0.on_swarm_event(event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.0.poll(cx)
    }
}

impl ConnectionHandler for BoxedHandler {
    type FromBehaviour = <IdentifyHandler as ConnectionHandler>::FromBehaviour;
    type ToBehaviour = <IdentifyHandler as ConnectionHandler>::ToBehaviour;
    type InboundProtocol = <IdentifyHandler as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = <IdentifyHandler as ConnectionHandler>::OutboundProtocol;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol, ()> {
        self.0.listen_protocol()
    }

    fn connection_keep_alive(&self) -> bool {
        self.0.connection_keep_alive()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), Self::ToBehaviour>> {
        self.0.poll(cx)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.0.poll_close(cx)
    }

    fn on_behaviour_event(&mut self, event: Self::FromBehaviour) {
        self.0.on_behaviour_event(event);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        self.0.on_connection_event(event);
    }
}
