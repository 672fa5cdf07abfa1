//! kad's connection handler, with three corrections.
//!
//! Requests have a size limit of their own. kad has one limit for all that it reads; but responses may be large, while a
//! stranger could leave many large requests unfinished.
//!
//! A refused value closes its stream at once. kad marks the stream as closing, but does not wake it, so the sender would wait
//! for its time limit: Kubo for 20 s. A stream that was not polled since its request is still awake, so kad's handler rests
//! until the store has decided.
//!
//! And records expire. kad sends the time that a record has left in whole seconds, where 0 means "never expires": a copy that
//! is replicated in its last second would be kept for the full time again.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use kadscope_tap::{FromHandler, KadHandler, ToHandler};
use libp2p::swarm::{
    ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, derive_prelude::Either, handler::ConnectionEvent,
};
use tokio::time::{Sleep, sleep};

use crate::node::message_size::MAX_REQUEST;

/// The time left below which a record is sent as expired, which kad writes as one second. Longer than one second, because
/// some time may pass until the message leaves.
const LAST_MOMENT: Duration = Duration::from_secs(2);

/// The longest rest. kad answers each value at once, unless the node is overloaded.
const DECISION_TIMEOUT: Duration = Duration::from_secs(1);

pub(in crate::node) struct Handler {
    kad: KadHandler,
    /// Runs while the store decides on a value.
    rest: Option<Pin<Box<Sleep>>>,
}

impl Handler {
    pub(super) fn new(kad: KadHandler) -> Self {
        Self { kad, rest: None }
    }
}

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
        self.kad.listen_protocol().map_upgrade(|mut upgrade| {
            if let Either::Left(protocol) = &mut upgrade {
                protocol.set_max_packet_size(MAX_REQUEST);
            }
            upgrade
        })
    }

    fn connection_keep_alive(&self) -> bool {
        self.kad.connection_keep_alive()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), Self::ToBehaviour>> {
        if let Some(rest) = &mut self.rest {
            ready!(rest.as_mut().poll(cx));
        }
        let event = self.kad.poll(cx);
        let is_value =
            matches!(event, Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(FromHandler::PutRecord { .. })));
        self.rest = is_value.then(|| Box::pin(sleep(DECISION_TIMEOUT)));
        event
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.kad.poll_close(cx)
    }

    fn on_behaviour_event(&mut self, mut event: Self::FromBehaviour) {
        self.rest.take_if(|_| matches!(event, ToHandler::PutRecordRes { .. } | ToHandler::Reset(_)));
        let_expire(&mut event);
        self.kad.on_behaviour_event(event);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        self.kad.on_connection_event(event);
    }
}
