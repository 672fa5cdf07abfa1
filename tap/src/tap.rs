//! A `NetworkBehaviour` that wraps `kad::Behaviour` and observes every event that it forwards.

mod calls;

use std::{
    any::TypeId,
    env, io,
    ops::{Deref, DerefMut},
    panic::Location,
    path::{Path, PathBuf},
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, PeerId,
    core::{Endpoint, transport::PortUse},
    kad::{
        self, QueryId, Quorum,
        store::{MemoryStore, RecordStore},
    },
    swarm::{
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent, THandlerOutEvent,
        ToSwarm,
    },
};

use crate::{
    KadHandler, Key, RpcKind,
    handler::{InnerHandler, ProtocolTracker},
    reader::{Reader, Report, translate::IncomingRequest},
    reporter::Reporter,
};

/// The environment variable that overrides the path passed to [`Tap::serve`].
const SOCKET_ENV_VAR: &str = "KADSCOPE_SOCKET";

/// A drop-in replacement for `kad::Behaviour` that makes its activity visible to kadscope.
///
/// The tap dereferences to the wrapped behaviour and forwards all events unchanged.
pub struct Tap<S> {
    pub(crate) kad: kad::Behaviour<S>,
    /// The local peer ID, if the program has provided it.
    local_peer: Option<PeerId>,
    /// Whether the tap may read the store. There are store methods that kad itself may never call, so a custom store
    /// might leave them unimplemented.
    can_read_store: bool,
    uses_disjoint_paths: bool,
    /// This is `None` while nothing consumes the reports, which keeps an unobserved tap cheap.
    reader: Option<Reader>,
    /// This is `None` unless the tap records to a file or serves a socket.
    pub(crate) reporter: Option<Box<Reporter>>,
}

impl<S: RecordStore + Send + 'static> Tap<S> {
    /// Wraps `kad`. The tap has no output until [`record`](Self::record) or [`serve`](Self::serve) is called.
    #[must_use]
    pub fn new(kad: kad::Behaviour<S>) -> Self {
        let can_read_store = TypeId::of::<S>() == TypeId::of::<MemoryStore>();
        Self { kad, local_peer: None, can_read_store, uses_disjoint_paths: false, reader: None, reporter: None }
    }

    /// Sets the local peer ID, so that the output can start immediately.
    ///
    /// Without this call, the output starts only when a query reveals the ID, which happens when the node first
    /// bootstraps or publishes a record.
    #[must_use]
    pub fn peer_id(mut self, local_peer: PeerId) -> Self {
        self.local_peer = Some(local_peer);
        self
    }

    /// Allows the tap to show the contents of a custom store. A `MemoryStore` is always shown.
    ///
    /// The tap will call the store's `records` and `provided` methods, and look up individual records.
    #[must_use]
    pub fn read_store(mut self) -> Self {
        self.can_read_store = true;
        self
    }

    /// Declares that kad was configured with `disjoint_query_paths(true)`, which the tap cannot detect.
    ///
    /// This does not change kad's behavior. It lets `kadscope check` apply the rules for disjoint paths.
    #[must_use]
    pub fn disjoint_paths(mut self) -> Self {
        self.uses_disjoint_paths = true;
        if let Some(reporter) = &mut self.reporter {
            reporter.uses_disjoint_paths = true;
        }
        self.publish_session();
        self
    }

    /// Appends all events to a file. A new file is readable only by the current user.
    ///
    /// If another instance of the program is already recording to `path`, this one records to `PATH.PID`.
    ///
    /// # Errors
    /// Returns an error if the file cannot be opened for writing.
    pub fn record(self, path: impl AsRef<Path>) -> io::Result<Self> {
        self.record_max(path, u64::MAX)
    }

    /// Like [`record`](Self::record), but keeps only roughly the last `max_bytes` bytes.
    ///
    /// When the file reaches half of that size, it is renamed to `PATH.1` and a new file is started.
    ///
    /// # Errors
    /// Returns an error if the file cannot be opened for writing.
    pub fn record_max(mut self, path: impl AsRef<Path>, max_bytes: u64) -> io::Result<Self> {
        self.get_or_init_reporter()?.sinks.record(path.as_ref(), max_bytes)?;
        self.publish_session();
        Ok(self)
    }

    /// Listens on a Unix socket, through which `kadscope attach` shows this node live. Only the current user can
    /// connect to it.
    ///
    /// If another instance of the program is already listening on `path`, this one listens on `PATH.PID`.
    ///
    /// The environment variable `KADSCOPE_SOCKET` overrides `path`. If it is `off` or empty, no socket is created.
    ///
    /// # Errors
    /// Returns an error if the socket cannot be created.
    pub fn serve(mut self, path: impl AsRef<Path>) -> io::Result<Self> {
        let path = match env::var_os(SOCKET_ENV_VAR) {
            Some(value) if value.is_empty() || value == "off" => return Ok(self),
            Some(value) => PathBuf::from(value),
            None => path.as_ref().to_owned(),
        };
        self.get_or_init_reporter()?.sinks.serve(&path)?;
        self.publish_session();
        Ok(self)
    }

    /// Makes the session available to the sinks even if the program never polls its swarm.
    fn publish_session(&self) {
        if let Some(local_peer) = self.local_peer
            && let Some(reporter) = &self.reporter
        {
            reporter.publish_session(&self.kad, local_peer);
        }
    }

    /// Records the place in the program's source code that started a query.
    #[track_caller]
    pub(crate) fn record_call_site(&mut self, id: QueryId, quorum: Option<Quorum>) {
        if let Some(reporter) = &mut self.reporter {
            reporter.on_query_called(&self.kad, id, quorum, Location::caller());
        }
    }

    fn get_or_init_reporter(&mut self) -> io::Result<&mut Reporter> {
        let mut reporter = match self.reporter.take() {
            Some(reporter) => reporter,
            None => Box::new(Reporter::new()?),
        };
        reporter.uses_disjoint_paths = self.uses_disjoint_paths;
        Ok(self.reporter.insert(reporter))
    }

    fn on_connection_established(&mut self, peer: PeerId) {
        if let Some(reader) = &mut self.reader {
            reader.on_connection_established(&self.kad, peer);
        }
    }

    fn wrap_handler(&self, peer: PeerId, handler: InnerHandler) -> KadHandler {
        let tracker = self.reporter.as_ref().map(|reporter| ProtocolTracker::new(peer, reporter.protocol_updates()));
        KadHandler::new(handler, tracker)
    }

    /// Passes the reader's reports on to the reporter.
    fn flush_reports(&mut self) {
        if let Some(reporter) = &mut self.reporter
            && let Some(reader) = &mut self.reader
        {
            reporter.process_reports(&mut self.kad, reader);
        }
    }
}

/// Methods for behaviours that wrap the tap and consume its reports directly.
#[doc(hidden)]
impl<S: RecordStore + Send + 'static> Tap<S> {
    /// Makes the tap collect [`Report`]s until they are taken with [`take_reports`](Self::take_reports).
    #[must_use]
    pub fn reporting(mut self) -> Self {
        self.reader = Some(Reader::with_store_access(self.local_peer));
        self
    }

    /// Returns the reports that were collected since the last call.
    pub fn take_reports(&mut self) -> Vec<Report> {
        self.reader.as_mut().map_or_default(Reader::take_reports)
    }

    /// Reports the queries that have just been started, including those that will end without contacting a peer.
    pub fn detect_new_queries(&mut self) {
        if let Some(reader) = &mut self.reader {
            reader.detect_new_queries(&mut self.kad);
        }
    }

    /// Finishes the current lookup of a query with the results it has so far. Further responses are reported as late.
    pub fn finish(&mut self, id: QueryId) {
        if let Some(mut query) = self.kad.query_mut(&id) {
            query.finish();
        }
        if let Some(reader) = &mut self.reader {
            reader.mark_phase_finished(id);
        }
    }

    /// Returns whether kad has made requests that it has not yet passed to the swarm.
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        self.reader.as_ref().is_some_and(Reader::has_unsent)
    }

    /// Returns the requests to `peer` whose responses a query is still waiting for.
    #[must_use]
    pub fn awaited_requests(&self, peer: PeerId) -> Vec<(QueryId, RpcKind)> {
        self.reader.as_ref().map_or_default(|reader| reader.awaited_requests(peer))
    }

    /// Returns the key that a running query is currently looking up.
    #[must_use]
    pub fn key(&self, id: QueryId) -> Option<&Key> {
        self.reader.as_ref()?.current_key(id)
    }

    /// Returns the kind of a query's pending request to `peer`. If there are several, a request from the query's
    /// current phase is preferred.
    #[must_use]
    pub fn pending_request_kind(&self, id: QueryId, peer: PeerId) -> Option<RpcKind> {
        self.reader.as_ref()?.pending_request_kind(id, peer)
    }
}

impl<S> Deref for Tap<S> {
    type Target = kad::Behaviour<S>;

    fn deref(&self) -> &Self::Target {
        &self.kad
    }
}

impl<S> DerefMut for Tap<S> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.kad
    }
}

impl<S: RecordStore + Send + 'static> NetworkBehaviour for Tap<S> {
    type ConnectionHandler = KadHandler;
    type ToSwarm = kad::Event;

    fn handle_pending_inbound_connection(
        &mut self,
        connection_id: ConnectionId,
        local_addr: &Multiaddr,
        remote_addr: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.kad.handle_pending_inbound_connection(connection_id, local_addr, remote_addr)
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection_id: ConnectionId,
        peer: PeerId,
        local_addr: &Multiaddr,
        remote_addr: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.kad.handle_established_inbound_connection(connection_id, peer, local_addr, remote_addr)?;
        self.on_connection_established(peer);
        Ok(self.wrap_handler(peer, handler))
    }

    fn handle_pending_outbound_connection(
        &mut self,
        connection_id: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        let kad_addresses = self.kad.handle_pending_outbound_connection(connection_id, peer, addresses, role)?;
        if let Some(reporter) = &mut self.reporter
            && let Some(peer) = peer
        {
            reporter.on_dial(peer, addresses.iter().chain(&kad_addresses));
        }
        Ok(kad_addresses)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection_id: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port_use: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.kad.handle_established_outbound_connection(connection_id, peer, address, role, port_use)?;
        self.on_connection_established(peer);
        Ok(self.wrap_handler(peer, handler))
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection_id: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        if let Some(reporter) = &mut self.reporter {
            reporter.on_handler_event(&mut self.kad, peer, &event);
        }
        let Some(reader) = &mut self.reader else {
            self.kad.on_connection_handler_event(peer, connection_id, event);
            return;
        };

        // kad consumes the event, so a request has to be copied out of it first.
        reader.on_handler_event(peer, &event);
        let request = IncomingRequest::from_handler_event(peer, &event);
        self.kad.on_connection_handler_event(peer, connection_id, event);

        if let Some(request) = request {
            reader.on_incoming_request(self.kad.store_mut(), request);
        }
        self.flush_reports();
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.kad.on_swarm_event(event);
        if let Some(reader) = &mut self.reader {
            reader.on_swarm_event(&event);
        }
        if let Some(reporter) = &mut self.reporter {
            reporter.on_swarm_event(&event);
        }
        self.flush_reports();
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        if let Some(reporter) = &mut self.reporter {
            reporter.poll(self.local_peer, self.can_read_store, &mut self.kad, &mut self.reader, cx);
        }
        self.detect_new_queries();

        let poll = self.kad.poll(cx);

        if let Some(reader) = &mut self.reader {
            match &poll {
                Poll::Ready(event) => reader.on_poll_ready(&mut self.kad, event),
                Poll::Pending => reader.on_poll_pending(&self.kad),
            }
            self.flush_reports();
        }
        if let Some(reporter) = &mut self.reporter
            && let Poll::Ready(ToSwarm::GenerateEvent(event)) = &poll
        {
            reporter.on_kad_event(&mut self.kad, event);
        }
        poll
    }
}
