//! Wraps kad's connection handler to correct four problems.
//!
//! - kad has a single size limit for everything that it reads. Responses may be large, but with the same limit a
//!   stranger could leave many large requests unfinished, so requests get a limit of their own.
//! - When the store refuses a value, kad marks the stream as closing but does not wake it. The sender then waits for
//!   its timeout, which is 20 s for Kubo. A stream that has not been polled since its request needs no wakeup, so the
//!   inner handler is not polled until the store has decided.
//! - kad sends a record's remaining TTL in whole seconds, and 0 means that it never expires. A record replicated in its
//!   last second would therefore be stored for the full TTL again.
//! - kad reports nothing about an announcement, so one that is lost with its connection goes unnoticed.

use std::{
    collections::VecDeque,
    pin::Pin,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use kadscope_tap::{FromHandler, KadHandler, ToHandler};
use libp2p::{
    kad::QueryId,
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, SubstreamProtocol, derive_prelude::Either, handler::ConnectionEvent,
    },
};
use tokio::time::{Sleep, sleep};

use crate::{dht::RpcKind, node::message_size::MAX_REQUEST_SIZE};

/// A record with less time left than this is sent as already expired, which kad encodes as one second. The margin is
/// longer than one second because the message may not be sent right away.
const EXPIRY_MARGIN: Duration = Duration::from_secs(2);

/// How long to wait for the store's decision. kad responds to each value immediately unless the node is overloaded.
const STORE_DECISION_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(in crate::node) enum HandlerEvent {
    Kad(FromHandler),
    /// The peer has accepted the stream for the announcement of this query.
    AnnouncementAccepted(QueryId),
}

pub(in crate::node) struct Handler {
    inner: KadHandler,
    /// Set while the store decides whether to accept a value. The inner handler is not polled during that time.
    decision_timeout: Option<Pin<Box<Sleep>>>,
    /// The requests that have no stream yet. kad gives them their streams in this order.
    unopened: VecDeque<(QueryId, RpcKind)>,
    accepted_announcements: Vec<QueryId>,
}

impl Handler {
    pub(super) fn new(inner: KadHandler) -> Self {
        Self { inner, decision_timeout: None, unopened: VecDeque::new(), accepted_announcements: Vec::new() }
    }
}

/// Prevents a record that is about to expire from being sent as one that never expires.
fn clamp_expiry(message: &mut ToHandler) {
    if let ToHandler::PutRecord { record, .. } | ToHandler::GetRecordRes { record: Some(record), .. } = message {
        let now = Instant::now();
        if record.expires.is_some_and(|expires| expires < now + EXPIRY_MARGIN) {
            record.expires = Some(now);
        }
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = <KadHandler as ConnectionHandler>::FromBehaviour;
    type ToBehaviour = HandlerEvent;
    type InboundProtocol = <KadHandler as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = <KadHandler as ConnectionHandler>::OutboundProtocol;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol, ()> {
        self.inner.listen_protocol().map_upgrade(|mut upgrade| {
            if let Either::Left(protocol) = &mut upgrade {
                protocol.set_max_packet_size(MAX_REQUEST_SIZE);
            }
            upgrade
        })
    }

    fn connection_keep_alive(&self) -> bool {
        self.inner.connection_keep_alive()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), Self::ToBehaviour>> {
        if let Some(query) = self.accepted_announcements.pop() {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(HandlerEvent::AnnouncementAccepted(query)));
        }
        if let Some(timeout) = &mut self.decision_timeout {
            ready!(timeout.as_mut().poll(cx));
        }

        let event = self.inner.poll(cx);
        let is_put_request =
            matches!(event, Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(FromHandler::PutRecord { .. })));
        self.decision_timeout = is_put_request.then(|| Box::pin(sleep(STORE_DECISION_TIMEOUT)));
        event.map(|event| event.map_custom(HandlerEvent::Kad))
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.inner.poll_close(cx).map(|event| event.map(HandlerEvent::Kad))
    }

    fn on_behaviour_event(&mut self, mut event: Self::FromBehaviour) {
        if matches!(event, ToHandler::PutRecordRes { .. } | ToHandler::Reset(_)) {
            self.decision_timeout = None;
        }
        self.unopened.extend(kadscope_tap::outbound_request(&event).map(|(query, kind, _)| (query, kind)));
        clamp_expiry(&mut event);
        self.inner.on_behaviour_event(event);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        if event.is_outbound()
            && let Some((query, RpcKind::AddProvider)) = self.unopened.pop_front()
            && matches!(event, ConnectionEvent::FullyNegotiatedOutbound(_))
        {
            self.accepted_announcements.push(query);
        }
        self.inner.on_connection_event(event);
    }
}
