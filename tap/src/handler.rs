//! kad's connection handler, which also notes the protocols of its peer. They tell a client from a server of another DHT;
//! kad only says whether its own is among them.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use libp2p::{
    PeerId,
    kad::{self, store::MemoryStore},
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, SupportedProtocols, THandler,
        handler::ConnectionEvent,
    },
};

use crate::watch::locked;

pub(crate) type Inner = THandler<kad::Behaviour<MemoryStore>>;
/// The peers whose protocols have changed since the tap was last polled.
pub(crate) type NewProtocols = Arc<Mutex<HashMap<PeerId, Vec<String>>>>;

/// The connection handler of the tap.
pub struct KadHandler {
    pub(crate) inner: Inner,
    /// None if the tap has neither a file nor a socket.
    pub(crate) watched: Option<(PeerId, SupportedProtocols, NewProtocols)>,
}

impl ConnectionHandler for KadHandler {
    type FromBehaviour = <Inner as ConnectionHandler>::FromBehaviour;
    type ToBehaviour = <Inner as ConnectionHandler>::ToBehaviour;
    type InboundProtocol = <Inner as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = <Inner as ConnectionHandler>::OutboundProtocol;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol, ()> {
        self.inner.listen_protocol()
    }

    fn connection_keep_alive(&self) -> bool {
        self.inner.connection_keep_alive()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), Self::ToBehaviour>> {
        self.inner.poll(cx)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.inner.poll_close(cx)
    }

    fn on_behaviour_event(&mut self, event: Self::FromBehaviour) {
        self.inner.on_behaviour_event(event);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        if let (ConnectionEvent::RemoteProtocolsChange(change), Some((peer, protocols, new))) =
            (&event, &mut self.watched)
            && protocols.on_protocols_change(change.clone())
        {
            locked(new).insert(*peer, protocols.iter().map(ToString::to_string).collect());
        }
        self.inner.on_connection_event(event);
    }
}
