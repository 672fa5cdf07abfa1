//! kad's connection handler, with two corrections.
//!
//! Requests have a size limit of their own. kad has one limit for all that it reads; but responses may be large, while a
//! stranger could leave many large requests unfinished.
//!
//! And records expire. kad sends the time that a record has left in whole seconds, where 0 means "never expires": a copy that
//! is replicated in its last second would be kept for the full time again.

use std::{
    task::{Context, Poll},
    time::{Duration, Instant},
};

use kadscope_tap::{KadHandler, ToHandler};
use libp2p::swarm::{
    ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, derive_prelude::Either, handler::ConnectionEvent,
};

use crate::node::message_size::MAX_REQUEST;

/// The time left below which a record is sent as expired, which kad writes as one second. Longer than one second, because
/// some time may pass until the message leaves.
const LAST_MOMENT: Duration = Duration::from_secs(2);

pub(in crate::node) struct Handler(pub(super) KadHandler);

/// Keeps a record that is about to expire from being sent as one that never does.
fn let_expire(message: &mut ToHandler) {
    if let ToHandler::PutRecord { record, .. } | ToHandler::GetRecordRes { record: Some(record), .. } = message {
        let now = Instant::now();
        record.expires = record.expires.map(|end| if end < now + LAST_MOMENT { now } else { end });
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = <KadHandler as ConnectionHandler>::FromBehaviour;
    type ToBehaviour = <KadHandler as ConnectionHandler>::ToBehaviour;
    type InboundProtocol = <KadHandler as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = <KadHandler as ConnectionHandler>::OutboundProtocol;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol, ()> {
        self.0.listen_protocol().map_upgrade(|mut upgrade| {
            if let Either::Left(protocol) = &mut upgrade {
                protocol.set_max_packet_size(MAX_REQUEST);
            }
            upgrade
        })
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

    fn on_behaviour_event(&mut self, mut event: Self::FromBehaviour) {
        let_expire(&mut event);
        self.0.on_behaviour_event(event);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        self.0.on_connection_event(event);
    }
}
