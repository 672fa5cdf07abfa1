//! The tap: a `NetworkBehaviour` around `kad::Behaviour` that passes everything on unchanged, and reads it on the way.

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
        ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, SupportedProtocols, THandler, THandlerInEvent,
        THandlerOutEvent, ToSwarm,
    },
};

use crate::{
    KadHandler, Key, RpcKind, handler,
    reader::{Reader, Report, translate::inbound},
    reporter::Reporter,
};

/// Sets the path of the socket instead of the program, or turns it off: `off`, or nothing.
const SOCKET: &str = "KADSCOPE_SOCKET";

/// `kad::Behaviour` with the tap around it. Use it as you use kad.
pub struct Tap<S> {
    pub(crate) kad: kad::Behaviour<S>,
    /// This node's peer ID, if the program gave it.
    me: Option<PeerId>,
    /// Whether windows may read the store. kad itself never calls some methods of a store, so a program's own store may
    /// lack them.
    may_read_store: bool,
    /// `None` while there is no listener.
    reader: Option<Reader>,
    /// The lines that go to a file and to windows.
    pub(crate) reporter: Option<Box<Reporter>>,
}

impl<S: RecordStore + Send + 'static> Tap<S> {
    #[must_use]
    pub fn new(kad: kad::Behaviour<S>) -> Self {
        let may_read_store = TypeId::of::<S>() == TypeId::of::<MemoryStore>();
        Self { kad, me: None, may_read_store, reader: None, reporter: None }
    }

    /// Says which peer this node is, so that its lines begin at once. Without it, they begin when kad shows it: with the
    /// node's first bootstrap or its first own record.
    #[must_use]
    pub fn peer_id(mut self, me: PeerId) -> Self {
        self.me = Some(me);
        self
    }

    /// Lets windows show what is in a store of your own. They call its `records` and `provided`, and look up single
    /// records. A `MemoryStore` is always shown.
    #[must_use]
    pub fn read_store(mut self) -> Self {
        self.may_read_store = true;
        self
    }

    /// Records all lines to a file, after its content. If another copy of the program records to it, this one adds a dot
    /// and its process ID to the path. Only this user can read a new file.
    ///
    /// # Errors
    /// Returns why the file cannot be written.
    pub fn record(self, path: impl AsRef<Path>) -> io::Result<Self> {
        self.record_max(path, u64::MAX)
    }

    /// Records like [`record`](Self::record), but keeps only about the last `bytes`: when the file has half of them, it is
    /// renamed to `PATH.1`, and a new one begins.
    ///
    /// # Errors
    /// Returns why the file cannot be written.
    pub fn record_max(mut self, path: impl AsRef<Path>, bytes: u64) -> io::Result<Self> {
        self.reporter()?.outlets.record(path.as_ref(), bytes)?;
        self.describe();
        Ok(self)
    }

    /// Creates a socket, at which `kadscope attach` shows this node live. Only this user can connect to it. If another
    /// copy of the program listens there, this one adds a dot and its process ID to the path.
    ///
    /// The environment variable `KADSCOPE_SOCKET` replaces the path. If it is `off` or empty, there is no socket.
    ///
    /// # Errors
    /// Returns why there can be no socket.
    pub fn serve(mut self, socket: impl AsRef<Path>) -> io::Result<Self> {
        let socket = match env::var_os(SOCKET) {
            Some(off) if off.is_empty() || off == "off" => return Ok(self),
            Some(path) => PathBuf::from(path),
            None => socket.as_ref().to_owned(),
        };
        self.reporter()?.outlets.serve(&socket)?;
        self.describe();
        Ok(self)
    }

    /// Sets the first line for listeners that begin while the program does not poll its swarm.
    fn describe(&self) {
        if let (Some(me), Some(reporter)) = (self.me, &self.reporter) {
            reporter.describe(&self.kad, me);
        }
    }

    /// Notes which line of the program started a query.
    pub(crate) fn called(&mut self, id: QueryId, quorum: Option<Quorum>, at: &'static Location<'static>) -> QueryId {
        if let Some(reporter) = &mut self.reporter {
            reporter.called(&self.kad, id, quorum, at);
        }
        id
    }

    fn reporter(&mut self) -> io::Result<&mut Reporter> {
        Ok(match &mut self.reporter {
            Some(reporter) => reporter,
            none => none.insert(Box::new(Reporter::new()?)),
        })
    }
}

/// For behaviours around the tap.
impl<S: RecordStore + Send + 'static> Tap<S> {
    /// Keeps what the tap reads until [`reports`](Self::reports) takes it.
    #[must_use]
    pub fn reporting(mut self) -> Self {
        self.reader = Some(Reader::of_own_node(self.me));
        self
    }

    /// Takes what the tap has read since the last call.
    pub fn reports(&mut self) -> Vec<Report> {
        self.reader.as_mut().map(Reader::reports).unwrap_or_default()
    }

    /// Reports queries that were just started, even if they end before they contact a peer.
    pub fn note_started(&mut self) {
        if let Some(reader) = &mut self.reader {
            reader.note_new(&mut self.kad);
        }
    }

    /// Ends the current lookup of a query with the results so far. Later responses are reported as late.
    pub fn finish(&mut self, id: QueryId) {
        if let Some(mut query) = self.kad.query_mut(&id) {
            query.finish();
        }
        if let Some(reader) = &mut self.reader {
            reader.finished(id);
        }
    }

    /// Returns whether kad has made requests that have not left.
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        self.reader.as_ref().is_some_and(Reader::has_unsent)
    }

    /// Returns the requests to a peer for whose responses a query waits.
    #[must_use]
    pub fn wanted_from(&self, peer: PeerId) -> Vec<(QueryId, RpcKind)> {
        self.reader.as_ref().map(|reader| reader.wanted_from(peer)).unwrap_or_default()
    }

    /// Returns the key that a running query looks for at present.
    #[must_use]
    pub fn key(&self, id: QueryId) -> Option<&Key> {
        self.reader.as_ref()?.key(id)
    }

    /// Returns the kind of a peer's open request for a query; if there are several, one of the query's current phase.
    #[must_use]
    pub fn presently_open(&self, id: QueryId, peer: PeerId) -> Option<RpcKind> {
        self.reader.as_ref()?.presently_open(id, peer)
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
        id: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.kad.handle_pending_inbound_connection(id, local, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.kad.handle_established_inbound_connection(id, peer, local, remote)?;
        Ok(self.connected(peer, handler))
    }

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        let known = self.kad.handle_pending_outbound_connection(id, peer, addresses, role)?;
        if let (Some(reporter), Some(peer)) = (&mut self.reporter, peer) {
            reporter.on_dial(peer, addresses.iter().chain(&known));
        }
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
        let handler = self.kad.handle_established_outbound_connection(id, peer, address, role, port)?;
        Ok(self.connected(peer, handler))
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, id: ConnectionId, event: THandlerOutEvent<Self>) {
        if let Some(reporter) = &mut self.reporter {
            reporter.on_handler_event(&mut self.kad, peer, &event);
        }
        let Some(reader) = &mut self.reader else {
            return self.kad.on_connection_handler_event(peer, id, event);
        };
        reader.on_handler_event(peer, &event);
        let request = inbound(&event);
        self.kad.on_connection_handler_event(peer, id, event);
        if let Some(request) = request {
            reader.on_request(self.kad.store_mut(), peer, request);
        }
        self.report();
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        self.kad.on_swarm_event(event);
        if let Some(reader) = &mut self.reader {
            reader.on_swarm_event(&event);
        }
        if let Some(reporter) = &mut self.reporter {
            reporter.on_swarm_event(&event);
        }
        self.report();
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        if let Some(reporter) = &mut self.reporter {
            reporter.poll(self.me, self.may_read_store, &mut self.kad, &mut self.reader, cx);
        }
        self.note_started();
        let polled = self.kad.poll(cx);
        if let Some(reader) = &mut self.reader {
            match &polled {
                Poll::Ready(event) => reader.on_polled(&mut self.kad, event),
                Poll::Pending => reader.on_idle(&self.kad),
            }
            self.report();
        }
        if let (Poll::Ready(ToSwarm::GenerateEvent(event)), Some(reporter)) = (&polled, &mut self.reporter) {
            reporter.on_kad_event(&mut self.kad, event);
        }
        polled
    }
}

impl<S: RecordStore + Send + 'static> Tap<S> {
    fn connected(&mut self, peer: PeerId, inner: handler::Inner) -> KadHandler {
        if let Some(reader) = &mut self.reader {
            reader.connected(&self.kad, peer);
        }
        let new_protocols = self.reporter.as_ref().map(|reporter| reporter.new_protocols.clone());
        let watched = new_protocols.map(|new| (peer, SupportedProtocols::default(), new));
        KadHandler { inner, watched }
    }

    /// Writes what was read as lines.
    fn report(&mut self) {
        if let (Some(reporter), Some(reader)) = (&mut self.reporter, &mut self.reader) {
            reporter.report(&mut self.kad, reader);
        }
    }
}
