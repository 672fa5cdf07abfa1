//! Wraps kad's connection handler in order to observe which protocols the remote peer supports.
//!
//! kad only reports whether its own protocol is among them. The full list is needed to tell a client from a server of
//! another DHT.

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
        handler::{ConnectionEvent, ProtocolsChange},
    },
};

use crate::lock;

/// kad's own handler. Its type is the same for every store.
pub(crate) type InnerHandler = THandler<kad::Behaviour<MemoryStore>>;

/// The protocols of each peer whose protocols have changed since the tap was last polled.
pub(crate) type ProtocolUpdates = Arc<Mutex<HashMap<PeerId, Vec<String>>>>;

/// Follows the protocols of the peer on one connection, and passes changes on to the tap.
pub(crate) struct ProtocolTracker {
    peer: PeerId,
    protocols: SupportedProtocols,
    updates: ProtocolUpdates,
}

impl ProtocolTracker {
    pub(crate) fn new(peer: PeerId, updates: ProtocolUpdates) -> Self {
        Self { peer, protocols: SupportedProtocols::default(), updates }
    }

    fn on_protocols_change(&mut self, change: ProtocolsChange<'_>) {
        let has_changed = self.protocols.on_protocols_change(change);
        if has_changed {
            let names = self.protocols.iter().map(ToString::to_string).collect();
            lock(&self.updates).insert(self.peer, names);
        }
    }
}

/// The connection handler of [`Tap`](crate::Tap). It delegates everything to kad's handler.
pub struct KadHandler {
    inner: InnerHandler,
    /// This is `None` unless the tap records to a file or serves a socket.
    protocol_tracker: Option<ProtocolTracker>,
}

impl KadHandler {
    pub(crate) fn new(inner: InnerHandler, protocol_tracker: Option<ProtocolTracker>) -> Self {
        Self { inner, protocol_tracker }
    }
}

impl ConnectionHandler for KadHandler {
    type FromBehaviour = <InnerHandler as ConnectionHandler>::FromBehaviour;
    type ToBehaviour = <InnerHandler as ConnectionHandler>::ToBehaviour;
    type InboundProtocol = <InnerHandler as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = <InnerHandler as ConnectionHandler>::OutboundProtocol;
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
        if let Some(tracker) = &mut self.protocol_tracker
            && let ConnectionEvent::RemoteProtocolsChange(change) = &event
        {
            tracker.on_protocols_change(change.clone());
        }
        self.inner.on_connection_event(event);
    }
}
