//! Wraps kad's connection handler to correct six problems.
//!
//! - kad has a single size limit for everything that it reads. Responses may be large, but with the same limit a
//!   stranger could leave many large requests unfinished, so requests get a limit of their own.
//! - When the store refuses a value, kad marks the stream as closing but does not wake it. The sender then waits for
//!   its timeout, which is 20 s for Kubo. A stream that has not been polled since its request needs no wakeup, so the
//!   inner handler is not polled until the store has decided.
//! - kad sends a record's remaining TTL in whole seconds, and 0 means that it never expires. A record replicated in its
//!   last second would therefore be stored for the full TTL again.
//! - kad reports nothing about an announcement, so `announcer` sends those instead, within kad's limit on streams.
//! - kad inserts every peer that it has dialed, and queries every peer that it is referred to. `admission` makes both
//!   wait for the node's verdict.
//! - kad spends a round trip on opening each stream. A request to a known server is pipelined instead.

mod admission;
mod announcer;

pub(in crate::node) use admission::Screening;
pub(super) use announcer::AnnouncerConfig;

use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use futures::future;
use kadscope_tap::{Failure, FromHandler, KadHandler, ToHandler};
use libp2p::{
    StreamProtocol,
    core::upgrade::ReadyUpgrade,
    kad::QueryId,
    swarm::{
        ConnectionHandler, ConnectionHandlerEvent, StreamUpgradeError, SubstreamProtocol,
        derive_prelude::Either,
        handler::{ConnectionEvent, DialUpgradeError, FullyNegotiatedOutbound, ProtocolsChange},
    },
};
use tokio::time::{Sleep, sleep};

use crate::node::{
    message_size::{MAX_REQUEST_SIZE, MAX_RESPONSE_SIZE},
    transport, wire,
};
use admission::Admission;
use announcer::{Announcement, Announcer};

/// rust-libp2p ends any further stream unread, which would look as if it had read an announcement.
const MAX_STREAMS: usize = 32;

/// A record with less time left than this is sent as already expired, which kad encodes as one second. The margin is
/// longer than one second because the message may not be sent right away.
const EXPIRY_MARGIN: Duration = Duration::from_secs(2);

/// How long to wait for the store's decision. kad responds to each value immediately unless the node is overloaded.
const STORE_DECISION_TIMEOUT: Duration = Duration::from_secs(1);

type KadProtocol = <KadHandler as ConnectionHandler>::OutboundProtocol;
type OutboundProtocol = Either<KadProtocol, ReadyUpgrade<StreamProtocol>>;

#[derive(Debug)]
pub(in crate::node) enum HandlerInput {
    Kad(ToHandler),
    Screening(Screening),
    StopPipelining,
}

#[derive(Debug)]
pub(in crate::node) enum HandlerEvent {
    Kad(FromHandler),
    /// A success does not mean that the peer has stored the record.
    AnnouncementEnded(QueryId, io::Result<()>),
}

pub(in crate::node) struct Handler {
    inner: KadHandler,
    /// Set while the store decides whether to accept a value. The inner handler is not polled during that time.
    decision_timeout: Option<Pin<Box<Sleep>>>,
    /// The number of kad's requests that have not ended, including those in `unopened`.
    request_count: usize,
    /// The streams that kad has asked for, while there is no room for them.
    unopened: VecDeque<SubstreamProtocol<KadProtocol>>,
    announcer: Announcer,
    admission: Admission,
    /// The event on which kad inserts the peer, until the peer is admitted.
    confirmation: Option<Box<FromHandler>>,
    may_pipeline: bool,
    /// Whether the peer has listed the protocol or responded, and no request has failed since.
    is_known_server: bool,
}

impl Handler {
    pub(super) fn new(inner: KadHandler, config: AnnouncerConfig, awaits_verdict: bool, may_pipeline: bool) -> Self {
        Self {
            inner,
            decision_timeout: None,
            request_count: 0,
            unopened: VecDeque::new(),
            announcer: Announcer::new(config),
            admission: if awaits_verdict { Admission::pending() } else { Admission::Decided(Screening::Admitted) },
            confirmation: None,
            may_pipeline,
            is_known_server: false,
        }
    }

    fn open_next(&mut self) -> Option<SubstreamProtocol<OutboundProtocol, Option<Announcement>>> {
        if self.request_count.saturating_sub(self.unopened.len()) + self.announcer.stream_count() >= MAX_STREAMS {
            return None;
        }
        if let Some((upgrade, announcement)) = self.announcer.open_next() {
            return Some(SubstreamProtocol::new(Either::Right(upgrade), Some(announcement)));
        }
        let request = self.unopened.pop_front()?.map_info(|()| None);
        Some(request.map_upgrade(|protocol| Either::Left(self.try_pipelining(protocol))))
    }

    /// Never pipelines a request to an unknown peer, although that would be faster still. A peer that refuses the
    /// protocol reads the request as the next proposal: py-libp2p then crashes, and js-libp2p drops lookups.
    fn try_pipelining(&self, protocol: KadProtocol) -> KadProtocol {
        if !self.may_pipeline || !self.is_known_server {
            return protocol;
        }
        let mut pipelined = KadProtocol::new(transport::pipelined_name(self.announcer.protocol()));
        pipelined.set_max_packet_size(MAX_RESPONSE_SIZE);
        pipelined
    }

    fn on_remote_protocols_change(&mut self, change: ProtocolsChange<'_>) {
        let is_dht = |protocol: &StreamProtocol| protocol == self.announcer.protocol();
        self.is_known_server = match change {
            ProtocolsChange::Added(mut added) => self.is_known_server || added.any(is_dht),
            ProtocolsChange::Removed(mut removed) => self.is_known_server && !removed.any(is_dht),
        };
    }

    fn refuse_unopened(&mut self) {
        while self.unopened.pop_front().is_some() {
            let error = DialUpgradeError { info: (), error: StreamUpgradeError::NegotiationFailed };
            self.inner.on_connection_event(ConnectionEvent::DialUpgradeError(error));
        }
    }

    fn on_kad_event(&mut self, event: &FromHandler) {
        if matches!(event, FromHandler::PutRecord { .. }) {
            self.decision_timeout = Some(Box::pin(sleep(STORE_DECISION_TIMEOUT)));
        } else if matches!(event, FromHandler::ProtocolNotSupported { .. }) {
            self.confirmation = None;
        } else if kadscope_tap::inbound_response(event).is_some() {
            self.is_known_server = !matches!(event, FromHandler::QueryError { .. });
            self.request_count = self.request_count.saturating_sub(1);
        }
    }
}

fn to_io_error(error: StreamUpgradeError<io::Error>) -> io::Error {
    match error {
        StreamUpgradeError::Timeout => io::ErrorKind::TimedOut.into(),
        StreamUpgradeError::NegotiationFailed => io::Error::other(Failure::NoProtocol),
        StreamUpgradeError::Apply(error) | StreamUpgradeError::Io(error) => error,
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
    type FromBehaviour = HandlerInput;
    type ToBehaviour = HandlerEvent;
    type InboundProtocol = <KadHandler as ConnectionHandler>::InboundProtocol;
    type OutboundProtocol = OutboundProtocol;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Option<Announcement>;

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
    ) -> Poll<ConnectionHandlerEvent<OutboundProtocol, Self::OutboundOpenInfo, HandlerEvent>> {
        if let Poll::Ready((query, result)) = self.announcer.poll(cx) {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(HandlerEvent::AnnouncementEnded(
                query, result,
            )));
        }
        loop {
            match self.admission.poll(cx) {
                Poll::Ready(Screening::Admitted) => {
                    if let Some(event) = self.confirmation.take() {
                        return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(HandlerEvent::Kad(*event)));
                    }
                    if let Some(protocol) = self.open_next() {
                        return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
                    }
                }
                Poll::Ready(Screening::Excluded) => self.refuse_unopened(),
                Poll::Pending => {}
            }
            if let Some(timeout) = &mut self.decision_timeout {
                ready!(timeout.as_mut().poll(cx));
                self.decision_timeout = None;
            }
            match ready!(self.inner.poll(cx)) {
                ConnectionHandlerEvent::OutboundSubstreamRequest { protocol } => {
                    self.request_count += 1;
                    self.unopened.push_back(protocol);
                }
                ConnectionHandlerEvent::NotifyBehaviour(event @ FromHandler::ProtocolConfirmed { .. }) => {
                    self.confirmation = Some(Box::new(event));
                }
                ConnectionHandlerEvent::NotifyBehaviour(event) => {
                    self.on_kad_event(&event);
                    return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(HandlerEvent::Kad(event)));
                }
                // kad reports no protocols.
                _ => {}
            }
        }
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Option<Self::ToBehaviour>> {
        self.inner.poll_close(cx).map(|event| event.map(HandlerEvent::Kad))
    }

    fn on_behaviour_event(&mut self, input: HandlerInput) {
        let mut event = match input {
            HandlerInput::Kad(event) => event,
            HandlerInput::Screening(verdict) => {
                self.admission = Admission::Decided(verdict);
                return;
            }
            HandlerInput::StopPipelining => {
                self.may_pipeline = false;
                return;
            }
        };
        if matches!(event, ToHandler::PutRecordRes { .. } | ToHandler::Reset(_)) {
            self.decision_timeout = None;
        }
        if let ToHandler::AddProvider { key, provider, query_id } = &event {
            let message = wire::encode_announcement(key.as_ref(), provider.node_id, &provider.multiaddrs);
            return self.announcer.push(Announcement { query: *query_id, message });
        }
        clamp_expiry(&mut event);
        self.inner.on_behaviour_event(event);
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<'_, Self::InboundProtocol, OutboundProtocol, (), Self::OutboundOpenInfo>,
    ) {
        let for_kad = match event {
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound { protocol, info }) => match protocol {
                future::Either::Left(protocol) => {
                    ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound { protocol, info: () })
                }
                future::Either::Right(stream) => {
                    return self
                        .announcer
                        .on_stream(info.expect("only an announcement asks for a bare stream"), Ok(stream));
                }
            },
            ConnectionEvent::DialUpgradeError(DialUpgradeError { info, error }) => {
                let error = error.map_upgrade_err(|Either::Left(error)| error);
                match info {
                    Some(announcement) => return self.announcer.on_stream(announcement, Err(to_io_error(error))),
                    None => ConnectionEvent::DialUpgradeError(DialUpgradeError { info: (), error }),
                }
            }
            ConnectionEvent::FullyNegotiatedInbound(inbound) => ConnectionEvent::FullyNegotiatedInbound(inbound),
            ConnectionEvent::RemoteProtocolsChange(change) => {
                self.on_remote_protocols_change(change.clone());
                ConnectionEvent::RemoteProtocolsChange(change)
            }
            // kad ignores all others.
            _ => return,
        };
        self.inner.on_connection_event(for_kad);
    }
}
