//! Sends the requests of a request-response protocol on the newest connection to their peer.
//!
//! libp2p-request-response takes turns among a peer's connections, including those that the peer has lost, and insists
//! that a response arrives on the one it chose. Each connection therefore gets a behaviour of its own, which has no
//! choice. That behaviour also fails the requests beyond its limit on streams, so they wait here instead.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    mem,
    task::{Context, Poll, Waker},
    time::Duration,
};

use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    request_response::{self, Codec, Message, OutboundFailure, OutboundRequestId, ProtocolSupport, ResponseChannel},
    swarm::{
        ConnectionDenied, ConnectionId, DialError, DialFailure, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm, dial_opts::DialOpts,
    },
};
use tokio::time::Instant;

use super::round_trips::MAX_PEER_WAIT;

/// The limit on open requests per connection, which bounds the memory for unfinished ones.
const MAX_STREAMS: usize = 64;
/// Both sides count the streams of both directions, and a few may still be closing.
const MAX_OUTBOUND_STREAMS: usize = MAX_STREAMS / 2 - 2;
/// A peer that keeps reconnecting must not keep a request open forever.
const MAX_ATTEMPTS: usize = 4;

type Inner<C> = request_response::Behaviour<C>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct ExchangeId(u64);

#[derive(Debug)]
pub(super) enum Event<Request, Response> {
    Request {
        peer: PeerId,
        request: Request,
        channel: ResponseChannel<Response>,
    },
    /// Each request of this node ends with exactly one of these.
    Finished {
        peer: PeerId,
        id: ExchangeId,
        result: Result<Response, OutboundFailure>,
    },
}

type Output<C> = ToSwarm<Event<<C as Codec>::Request, <C as Codec>::Response>, THandlerInEvent<Inner<C>>>;

pub(super) struct Exchanges<C: Codec + Clone + Send + 'static> {
    protocol: (C::Protocol, ProtocolSupport),
    config: request_response::Config,
    /// The peers that are connected or being dialed.
    peers: HashMap<PeerId, Peer<C>>,
    last_id: ExchangeId,
    pending_events: VecDeque<Output<C>>,
}

struct Peer<C: Codec + Clone + Send + 'static> {
    /// The open connections, oldest first.
    connections: Vec<Connection<C>>,
    requests: BTreeMap<ExchangeId, OpenRequest<C::Request>>,
    /// The requests that wait for a stream on the newest connection, each with its deadline for getting one.
    waiting: BTreeMap<ExchangeId, Instant>,
}

struct Connection<C: Codec + Clone + Send + 'static> {
    id: ConnectionId,
    inner: Inner<C>,
    streams: HashMap<OutboundRequestId, ExchangeId>,
}

struct OpenRequest<Request> {
    message: Request,
    attempts: usize,
}

impl<C: Codec + Clone + Send + 'static> Connection<C> {
    fn carries(&self, id: ExchangeId) -> bool {
        self.streams.values().any(|other| *other == id)
    }
}

impl<C: Codec + Clone + Send + 'static> Peer<C> {
    fn new() -> Self {
        Self { connections: Vec::new(), requests: BTreeMap::new(), waiting: BTreeMap::new() }
    }

    /// Queues an open request for the newest connection, unless it is there already.
    fn enqueue(&mut self, id: ExchangeId) {
        let has_attempts_left = self.requests.get(&id).is_some_and(|request| request.attempts < MAX_ATTEMPTS);
        if has_attempts_left && !self.connections.last().is_some_and(|newest| newest.carries(id)) {
            self.waiting.insert(id, Instant::now() + MAX_PEER_WAIT);
        }
    }

    fn may_get_response(&self, id: ExchangeId) -> bool {
        self.waiting.contains_key(&id) || self.connections.iter().any(|connection| connection.carries(id))
    }
}

impl<C: Codec<Request: Clone> + Clone + Default + Send + 'static> Exchanges<C> {
    /// `timeout` starts once a request has its stream.
    pub(super) fn new(protocol: C::Protocol, support: ProtocolSupport, timeout: Duration) -> Self {
        Self {
            protocol: (protocol, support),
            config: request_response::Config::default()
                .with_request_timeout(timeout)
                .with_max_concurrent_streams(MAX_STREAMS),
            peers: HashMap::new(),
            last_id: ExchangeId(0),
            pending_events: VecDeque::new(),
        }
    }

    pub(super) fn has_open_request(&self, peer: &PeerId) -> bool {
        self.peers.get(peer).is_some_and(|peer| !peer.requests.is_empty())
    }

    /// Sends a request, and dials the peer first if necessary.
    pub(super) fn send_request(&mut self, peer_id: PeerId, message: C::Request) -> ExchangeId {
        self.last_id.0 += 1;
        let peer = self.peers.entry(peer_id).or_insert_with(Peer::new);
        peer.requests.insert(self.last_id, OpenRequest { message, attempts: 0 });
        peer.enqueue(self.last_id);
        if peer.connections.is_empty() {
            self.pending_events.push_back(ToSwarm::Dial { opts: DialOpts::peer_id(peer_id).build() });
        }
        self.send_waiting(peer_id);
        self.last_id
    }

    /// Does nothing if the requester has gone.
    pub(super) fn send_response(&mut self, peer: PeerId, channel: ResponseChannel<C::Response>, response: C::Response) {
        // The channel leads to the stream of the request, whichever behaviour is asked.
        if let Some(connection) = self.peers.get_mut(&peer).and_then(|peer| peer.connections.last_mut()) {
            let _ = connection.inner.send_response(channel, response);
        }
    }

    /// Resends the open requests to a peer that may have lost its older connections. The first response counts.
    pub(super) fn resend_on_newest_connection(&mut self, peer_id: PeerId) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        for id in peer.requests.keys().copied().collect::<Vec<_>>() {
            peer.enqueue(id);
        }
        self.send_waiting(peer_id);
    }

    /// Deadlines need no timer, because every stream that a request can wait for has a timeout.
    fn send_waiting(&mut self, peer_id: PeerId) {
        while let Some(peer) = self.peers.get_mut(&peer_id)
            && let Some(newest) = peer.connections.last_mut()
            && newest.streams.len() < MAX_OUTBOUND_STREAMS
            && let Some((id, deadline)) = peer.waiting.pop_first()
        {
            if Instant::now() >= deadline {
                self.on_attempt_ended(peer_id, id, Err(OutboundFailure::Timeout));
            } else if let Some(request) = peer.requests.get_mut(&id) {
                request.attempts += 1;
                newest.streams.insert(newest.inner.send_request(&peer_id, request.message.clone()), id);
                let connection = newest.id;
                self.take_events(peer_id, connection);
            }
        }
    }

    /// A connection's behaviour only queues events when it is called, so it needs no waker.
    fn take_events(&mut self, peer: PeerId, connection: ConnectionId) {
        while let Some(Connection { inner, .. }) = self.connection_mut(peer, connection)
            && let Poll::Ready(event) = inner.poll(&mut Context::from_waker(Waker::noop()))
        {
            match event {
                ToSwarm::NotifyHandler { peer_id, handler, event } => {
                    self.pending_events.push_back(ToSwarm::NotifyHandler { peer_id, handler, event });
                }
                ToSwarm::GenerateEvent(request_response::Event::Message { message, .. }) => match message {
                    Message::Request { request, channel, .. } => self.emit(Event::Request { peer, request, channel }),
                    Message::Response { request_id, response } => {
                        self.on_stream_ended(peer, connection, request_id, Ok(response));
                    }
                },
                ToSwarm::GenerateEvent(request_response::Event::OutboundFailure { request_id, error, .. }) => {
                    self.on_stream_ended(peer, connection, request_id, Err(error));
                }
                _ => {}
            }
        }
    }

    fn on_stream_ended(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        stream: OutboundRequestId,
        result: Result<C::Response, OutboundFailure>,
    ) {
        if let Some(id) = self.connection_mut(peer, connection).and_then(|open| open.streams.remove(&stream)) {
            self.on_attempt_ended(peer, id, result);
        }
    }

    fn on_attempt_ended(&mut self, peer_id: PeerId, id: ExchangeId, result: Result<C::Response, OutboundFailure>) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        let is_final = result.is_ok() || !peer.may_get_response(id);
        if is_final && peer.requests.remove(&id).is_some() {
            self.emit(Event::Finished { peer: peer_id, id, result });
        }
    }

    fn on_connection_closed(&mut self, peer_id: PeerId, closed: ConnectionId) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        let Some(index) = peer.connections.iter().position(|connection| connection.id == closed) else { return };
        let lost: Vec<ExchangeId> = peer.connections.remove(index).streams.into_values().collect();
        for &id in &lost {
            peer.enqueue(id);
        }
        for id in lost {
            self.on_attempt_ended(peer_id, id, Err(OutboundFailure::ConnectionClosed));
        }
        self.fail_unless_connected(peer_id, || OutboundFailure::ConnectionClosed);
        self.send_waiting(peer_id);
    }

    fn fail_unless_connected(&mut self, peer_id: PeerId, failure: fn() -> OutboundFailure) {
        let Some(peer) = self.peers.get_mut(&peer_id).filter(|peer| peer.connections.is_empty()) else { return };
        for id in mem::take(&mut peer.requests).into_keys() {
            self.emit(Event::Finished { peer: peer_id, id, result: Err(failure()) });
        }
        self.peers.remove(&peer_id);
    }

    /// No behaviour that comes after this one may deny the connection.
    fn add_connection(&mut self, peer: PeerId, id: ConnectionId) -> &mut Inner<C> {
        let inner = Inner::new([self.protocol.clone()], self.config.clone());
        let connections = &mut self.peers.entry(peer).or_insert_with(Peer::new).connections;
        connections.push(Connection { id, inner, streams: HashMap::new() });
        &mut connections.last_mut().expect("one was just added").inner
    }

    fn connection_mut(&mut self, peer: PeerId, id: ConnectionId) -> Option<&mut Connection<C>> {
        self.peers.get_mut(&peer)?.connections.iter_mut().find(|connection| connection.id == id)
    }

    fn emit(&mut self, event: Event<C::Request, C::Response>) {
        self.pending_events.push_back(ToSwarm::GenerateEvent(event));
    }
}

impl<C: Codec<Request: Clone> + Clone + Default + Send + 'static> NetworkBehaviour for Exchanges<C> {
    type ConnectionHandler = THandler<Inner<C>>;
    type ToSwarm = Event<C::Request, C::Response>;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.add_connection(peer, id).handle_established_inbound_connection(id, peer, local, remote)
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.add_connection(peer, id).handle_established_outbound_connection(id, peer, address, role, port)
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: THandlerOutEvent<Self>) {
        let Some(connection) = self.connection_mut(peer, id) else { return };
        connection.inner.on_connection_handler_event(peer, id, event);
        self.take_events(peer, id);
        self.send_waiting(peer);
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            // The dial does not count against the deadlines.
            FromSwarm::ConnectionEstablished(established) if established.other_established == 0 => {
                self.resend_on_newest_connection(established.peer_id);
            }
            FromSwarm::ConnectionEstablished(established) => self.send_waiting(established.peer_id),
            FromSwarm::ConnectionClosed(closed) => self.on_connection_closed(closed.peer_id, closed.connection_id),
            FromSwarm::DialFailure(DialFailure { peer_id: Some(peer), error, .. })
                if !matches!(error, DialError::DialPeerConditionFalse(_)) =>
            {
                self.fail_unless_connected(peer, || OutboundFailure::DialFailure);
            }
            _ => {}
        }
    }

    // No waker is needed: the node polls the swarm again after each request.
    fn poll(&mut self, _: &mut Context<'_>) -> Poll<Output<C>> {
        self.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}
