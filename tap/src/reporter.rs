//! Converts the reports of the reader to events, for listeners: a file, and windows.

mod held;
mod passed;
mod past;
mod snapshot;

use std::{
    collections::HashMap,
    future::Future as _,
    io,
    panic::Location,
    pin::Pin,
    task::{Context, Poll},
    time::{Duration, Instant, SystemTime},
};

use futures_timer::Delay;
use libp2p::{
    Multiaddr, PeerId,
    core::ConnectedPoint,
    kad::{self, QueryResult, RecordKey, store::RecordStore},
    swarm::{ExternalAddresses, FromSwarm, ListenAddresses},
};

use crate::{
    Cause, Change, Counter, Direction, Key, Kind, Mode, NodeEvent, Obstacle, Outcome, Phase, Position, QueryCall,
    QueryId, QueryIds, QueryReturn, Reply, Requests, RoutingChange, Rpc, RpcKind, Timestamp, Via,
    handler::NewProtocols,
    outlets::Outlets,
    reader::{FromHandler, Reader, Report, queries::own_id, translate},
    reason, stored,
    table::routing_table,
    watch::locked,
};
use held::Held;
use passed::Passed;
use past::{Past, PastQuery};

/// How soon a changed routing table is reported. Changes often come in groups.
const TABLE_DELAY: Duration = Duration::from_millis(200);

pub(crate) struct Reporter {
    pub(crate) outlets: Outlets,
    start: Instant,
    started: SystemTime,
    /// This node's peer ID, if it is known.
    me: Option<PeerId>,
    may_read_store: bool,
    listening: ListenAddresses,
    external: ExternalAddresses,
    connected: HashMap<PeerId, (Direction, Multiaddr)>,
    /// The connected servers of this node's DHT.
    servers: HashMap<PeerId, Option<Obstacle>>,
    /// What connected peers have reported by identify.
    protocols: HashMap<PeerId, Vec<String>>,
    pub(crate) new_protocols: NewProtocols,
    /// The server that kad has just heard of and did not know, and whether kad ever added such a one by itself.
    newcomer: Option<PeerId>,
    has_inserted: bool,
    held: Held,
    numbers: QueryIds,
    /// The running queries of which kad's events or the program's calls tell something.
    running: HashMap<kad::QueryId, Running>,
    past: Past,
    passed: Passed,
    /// Counted while there is a listener.
    requests: Requests<Instant>,
    /// Runs while a change of the routing table has not been reported.
    table_due: Option<Pin<Box<Delay>>>,
}

/// A running query, as far as it is known without its requests.
struct Running {
    kind: Kind,
    key: Key,
    /// kad's counts of the finished lookups of a bootstrap.
    before: [u32; 3],
    call: Option<QueryCall>,
}

impl Reporter {
    pub(crate) fn new() -> io::Result<Self> {
        let start = Instant::now();
        Ok(Self {
            outlets: Outlets::new(start)?,
            start,
            started: SystemTime::now(),
            me: None,
            may_read_store: false,
            listening: ListenAddresses::default(),
            external: ExternalAddresses::default(),
            connected: HashMap::new(),
            servers: HashMap::new(),
            protocols: HashMap::new(),
            new_protocols: NewProtocols::default(),
            newcomer: None,
            has_inserted: false,
            held: Held::default(),
            numbers: QueryIds::new(Counter::default()),
            running: HashMap::new(),
            past: Past::default(),
            passed: Passed::default(),
            requests: Requests::default(),
            table_due: None,
        })
    }

    /// Starts a reader for the first listener, and drops it after the last one. Reports the routing table some time after
    /// a change.
    pub(crate) fn poll<S: RecordStore + Send + 'static>(
        &mut self,
        me: Option<PeerId>,
        may_read_store: bool,
        kad: &mut kad::Behaviour<S>,
        reader: &mut Option<Reader>,
        cx: &mut Context<'_>,
    ) {
        self.me = self.me.or(me).or_else(|| own_id(kad));
        self.may_read_store = may_read_store;
        self.outlets.polled(cx);
        self.has_inserted |= self.newcomer.take().is_some_and(|peer| is_entry(kad, peer));
        let new: Vec<_> =
            locked(&self.new_protocols).drain().filter(|(peer, _)| self.connected.contains_key(peer)).collect();
        for (peer, protocols) in new {
            self.write(identified((&peer, &protocols)));
            self.protocols.insert(peer, protocols);
        }
        for event in self.passed.stored(kad.store_mut()).into_iter().chain(self.held.gone(kad.store_mut())) {
            self.write(event);
        }
        if self.outlets.needs_snapshot() {
            let reader = reader.get_or_insert_with(|| Reader::of_running(self.me, kad));
            self.report(kad, reader);
        } else if reader.is_some() && self.outlets.is_empty() {
            *reader = None;
            (self.requests, self.held) = Default::default();
        }
        if let Some(due) = &mut self.table_due
            && due.as_mut().poll(cx) == Poll::Ready(())
        {
            self.table_due = None;
            if let Some(me) = self.me {
                self.write(NodeEvent::RoutingTable { buckets: routing_table(kad, &me) });
            }
        }
    }

    pub(crate) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        self.listening.on_swarm_event(event);
        if self.external.on_swarm_event(event) {
            self.write(self.external_addresses());
        }
        match event {
            FromSwarm::NewListenAddr(new) => self.write(NodeEvent::Listening { address: new.addr.clone() }),
            FromSwarm::ExpiredListenAddr(old) => self.write(NodeEvent::NotListening { address: old.addr.clone() }),
            FromSwarm::ConnectionEstablished(opened) if opened.other_established == 0 => {
                let (peer, address) = (opened.peer_id, opened.endpoint.get_remote_address().clone());
                let direction = match opened.endpoint {
                    ConnectedPoint::Dialer { .. } => Direction::Out,
                    ConnectedPoint::Listener { .. } => Direction::In,
                };
                self.connected.insert(peer, (direction, address.clone()));
                self.write(NodeEvent::Connected { peer, direction, address });
                self.table_changed();
            }
            FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
                let (peer, failure) = (closed.peer_id, reason::of_closing(closed.cause, None));
                let gone = NodeEvent::Disconnected { peer, failure };
                self.past.on_closed([
                    self.connected.remove(&peer).map(|(direction, address)| NodeEvent::Connected {
                        peer,
                        direction,
                        address,
                    }),
                    self.protocols.remove(&peer).map(|protocols| identified((&peer, &protocols))),
                    self.servers.remove(&peer).map(|obstacle| NodeEvent::Serving { peer, obstacle }),
                    Some(gone.clone()),
                ]);
                self.write(gone);
                self.table_changed();
            }
            FromSwarm::DialFailure(_) => {
                if let Some((peer, failure)) = translate::lost(event)
                    && !self.connected.contains_key(&peer)
                {
                    self.write(NodeEvent::DialFailed { peer, failure });
                }
            }
            _ => {}
        }
    }

    /// Reports at which addresses a peer is dialed.
    pub(crate) fn on_dial<'a>(&mut self, peer: PeerId, addresses: impl Iterator<Item = &'a Multiaddr>) {
        if !self.outlets.is_empty() {
            self.write(NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses: addresses.cloned().collect() });
        }
    }

    /// Notes if the own copy of a value has expired. kad drops it without a word when it is asked for.
    pub(crate) fn before_get(&mut self, store: &impl RecordStore, key: &RecordKey) {
        let expires = self.may_read_store.then(|| store.get(key)?.expires).flatten();
        if let Some(at) = expires.filter(|at| *at <= Instant::now()) {
            let key = Key::new(key.to_vec());
            self.past.expired(key.clone(), at);
            self.write(NodeEvent::CopyExpired { key, ago: at.elapsed() });
        }
    }

    /// Handles an event from a peer's handler before kad does.
    pub(crate) fn on_handler_event<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        peer: PeerId,
        event: &FromHandler,
    ) {
        match event {
            FromHandler::ProtocolConfirmed { .. } => {
                self.newcomer = (!self.has_inserted && !is_entry(kad, peer)).then_some(peer);
                self.serves(peer, None);
            }
            FromHandler::GetRecord { key, .. } => self.before_get(kad.store_mut(), key),
            FromHandler::ProtocolNotSupported { .. } => _ = self.servers.remove(&peer),
            FromHandler::AddProvider { key, provider } if provider.node_id == peer => {
                self.past.announced(key.clone(), peer);
            }
            _ => {}
        }
    }

    fn serves(&mut self, peer: PeerId, obstacle: Option<Obstacle>) {
        if self.servers.insert(peer, obstacle) != Some(obstacle) {
            self.write(NodeEvent::Serving { peer, obstacle });
        }
    }

    /// Notes which line of the program started a query.
    pub(crate) fn called<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        id: kad::QueryId,
        quorum: Option<kad::Quorum>,
        at: &'static Location<'static>,
    ) {
        let Some(query) = kad.query(&id) else { return };
        let (kind, key) = translate::purpose(query.info());
        let (source, quorum) = (format!("{}:{}", at.file(), at.line()), quorum.map(|quorum| format!("{quorum:?}")));
        let call = self.call(kad, id).map(|call| QueryCall { source: Some(source), quorum, ..call });
        self.running.insert(id, Running { kind, key, before: [0; 3], call });
    }

    /// Handles an event that the program is about to receive.
    pub(crate) fn on_kad_event<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        event: &kad::Event,
    ) {
        match event {
            kad::Event::RoutingUpdated { peer, is_new_peer, addresses, old_peer, .. } => {
                if *is_new_peer {
                    if self.servers.contains_key(peer) {
                        self.serves(*peer, None);
                    }
                    let addresses = addresses.iter().cloned().collect();
                    self.write(NodeEvent::PeerDiscovered { peer: *peer, via: Via::Kad, addresses });
                }
                let change = match (old_peer, is_new_peer) {
                    (Some(old), _) => Change::Evicted(*old),
                    (None, true) => Change::Inserted,
                    (None, false) => Change::Updated,
                };
                self.routing(*peer, change);
            }
            kad::Event::PendingRoutablePeer { peer, .. } => self.routing(*peer, Change::Pending),
            // kad has one event for a full bucket, and for a program that adds the peers itself
            kad::Event::RoutablePeer { peer, .. } if !self.has_inserted && has_room(kad, *peer) => {
                self.serves(*peer, Some(Obstacle::Manual));
            }
            kad::Event::RoutablePeer { peer, .. } => self.routing(*peer, Change::Full),
            kad::Event::UnroutablePeer { peer } => self.serves(*peer, Some(Obstacle::NoAddress)),
            kad::Event::ModeChanged { new_mode } => self.write(NodeEvent::ModeChanged { mode: mode(*new_mode) }),
            kad::Event::OutboundQueryProgressed { id, result, stats, step } => {
                if !self.outlets.is_empty() {
                    let found = self.numbers.of(*id).map(|query| translate::found(query, result));
                    found.into_iter().flatten().for_each(|event| self.write(event));
                }
                self.progressed(*id, result, stats, step.last);
            }
            kad::Event::InboundRequest { request } if self.may_read_store && !self.outlets.is_empty() => {
                self.passed.note(request);
            }
            kad::Event::InboundRequest { .. } => {}
        }
    }

    /// Keeps what kad says about a query, for windows that open later.
    fn progressed(&mut self, id: kad::QueryId, result: &QueryResult, stats: &kad::QueryStats, is_last: bool) {
        let counts = translate::counts(stats);
        let running = self.running.entry(id).or_insert_with(|| {
            let (kind, key) = translate::purpose_of_result(result);
            Running { kind, key, before: [0; 3], call: None }
        });
        if !is_last {
            if running.kind == Kind::Bootstrap {
                running.before = translate::sum(running.before, counts); // kad counts each of its lookups anew
            }
            return;
        }
        if let Some(Running { kind, key, before, call }) = self.running.remove(&id) {
            let (at, query, counts) = (Instant::now(), self.number(id), translate::sum(before, counts));
            let (took, error) = (stats.duration().unwrap_or_default(), translate::error(result));
            self.past.ended(PastQuery { at, query, kind, key, counts, took, error, call });
        }
    }

    /// Returns how the program started a query.
    fn call<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        id: kad::QueryId,
    ) -> Option<QueryCall> {
        if let Some(Running { call: Some(call), .. }) = self.running.get(&id) {
            return Some(call.clone());
        }
        let needed = translate::quorum(kad.query(&id)?.info());
        Some(QueryCall { query: self.number(id), kad: id.to_string(), source: None, quorum: None, needed, ran: None })
    }

    /// Reports what was read.
    pub(crate) fn report<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>, reader: &mut Reader) {
        let reports = reader.reports();
        if self.outlets.needs_snapshot() {
            self.me = self.me.or_else(|| own_id(kad));
            let Some(me) = self.me else { return }; // the first line names this node, so it has to wait
            let snapshot = self.snapshot(kad, me, reader, &reports);
            for event in &snapshot {
                self.held.note(event);
            }
            self.outlets.begin(self.now(), snapshot);
        }
        for report in reports {
            match report {
                Report::Started { id, kind, key, known } => {
                    let query = self.number(id);
                    let record_key = RecordKey::from(key.bytes().to_vec());
                    self.write(NodeEvent::QueryStarted { query, kind, key, cause: cause(kind, query), known });
                    if let Some(call) = self.call(kad, id) {
                        self.write(NodeEvent::QueryCalled(Box::new(call)));
                    }
                    match kind {
                        Kind::Put => self.stored(kad.store_mut(), &record_key, None),
                        Kind::Provide => self.provided(kad.store_mut(), &record_key, self.me, None),
                        _ => {}
                    }
                }
                Report::NextPhase(_) => {}
                Report::Rpc { id, rpc } => self.message(kad.store_mut(), id, rpc),
                Report::Ended(end) => {
                    let Some(query) = self.numbers.of(end.id) else { continue };
                    let [asked, answered, failed] = end.counts;
                    if let Some(result) = &end.result {
                        let error = translate::error(result).map(str::to_owned);
                        let returned = QueryReturn { query, error, ago: Duration::ZERO, took: None };
                        self.write(NodeEvent::QueryReturned(Box::new(returned)));
                    }
                    let outcome = Outcome {
                        timed_out: end.result.as_ref().is_some_and(translate::is_timeout),
                        closest: end.result.iter().flat_map(translate::closest).map(|peer| peer.peer_id).collect(),
                        ..Outcome::default()
                    };
                    self.write(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
                }
            }
        }
    }

    fn message(&mut self, store: &impl RecordStore, id: Option<kad::QueryId>, mut rpc: Rpc) {
        rpc.query = id.and_then(|id| self.numbers.of(id));
        if id.is_some() && rpc.query.is_none() {
            return; // of a query that began before the first listener
        }
        self.requests.note(&rpc, Instant::now());
        let stored = match (&rpc.phase, rpc.reply, &rpc.key) {
            (Phase::Asked { .. }, Some(Reply::Stored), Some(key)) => Some(RecordKey::from(key.bytes().to_vec())),
            _ => None,
        };
        let (peer, kind) = (rpc.peer, rpc.kind);
        self.write(NodeEvent::Rpc(rpc));
        match stored {
            Some(key) if kind == RpcKind::PutValue => self.stored(store, &key, Some(peer)),
            Some(key) => self.provided(store, &key, Some(peer), Some(peer)),
            None => {}
        }
    }

    /// Reports a value that the store has now.
    fn stored(&mut self, store: &impl RecordStore, key: &RecordKey, from: Option<PeerId>) {
        if self.may_read_store
            && let Some(record) = store.get(key)
        {
            self.write(NodeEvent::RecordStored(Box::new(stored::record(&record, from))));
        }
    }

    /// Reports a provider that the store has now.
    fn provided(&mut self, store: &impl RecordStore, key: &RecordKey, peer: Option<PeerId>, from: Option<PeerId>) {
        if self.may_read_store
            && let Some(event) = peer.and_then(|peer| provider_added(store, key, peer, from))
        {
            self.write(event);
        }
    }

    fn routing(&mut self, peer: PeerId, change: Change) {
        if let Some(me) = self.me {
            let cpl = Position::of_peer(&me).common_prefix(&Position::of_peer(&peer));
            let change = RoutingChange { peer, cpl, change, cause: None };
            self.past.changed(&change);
            self.write(NodeEvent::RoutingChanged(Box::new(change)));
        }
        self.table_changed();
    }

    fn table_changed(&mut self) {
        if !self.outlets.is_empty() {
            self.table_due.get_or_insert_with(|| Box::pin(Delay::new(TABLE_DELAY)));
        }
    }

    /// Returns the number of a query, and gives it one if it has none.
    fn number(&mut self, id: kad::QueryId) -> QueryId {
        self.numbers.of(id).unwrap_or_else(|| self.numbers.give(id))
    }

    fn write(&mut self, event: NodeEvent) {
        self.held.note(&event);
        self.outlets.write(self.now(), event);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from(self.start.elapsed())
    }
}

/// Returns what started a query: the program, unless only kad starts queries of this kind.
fn cause(kind: Kind, query: QueryId) -> Cause {
    if kind.is_automatic() { Cause::Automatic } else { Cause::Command(query.0) }
}

/// Returns the event for a peer's protocols. Only the program hears its agent and addresses.
fn identified((peer, protocols): (&PeerId, &Vec<String>)) -> NodeEvent {
    NodeEvent::Identified { peer: *peer, agent: String::new(), protocols: protocols.clone(), addresses: Vec::new() }
}

/// Returns the event for a provider of a key, if the store has its record.
fn provider_added(store: &impl RecordStore, key: &RecordKey, peer: PeerId, from: Option<PeerId>) -> Option<NodeEvent> {
    let record = store.providers(key).into_iter().find(|record| record.provider == peer)?;
    Some(NodeEvent::ProviderAdded(Box::new(stored::provider(&record, from))))
}

fn is_entry<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, peer: PeerId) -> bool {
    kad.kbucket(peer).is_some_and(|bucket| bucket.iter().any(|entry| *entry.node.key.preimage() == peer))
}

/// Returns whether the bucket of a peer seems to have room. kad does not tell the size of its buckets.
fn has_room<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, peer: PeerId) -> bool {
    kad.kbucket(peer).is_none_or(|bucket| bucket.num_entries() < kad::K_VALUE.get() && !bucket.has_pending())
}

/// Converts kad's mode.
#[must_use]
pub fn mode(mode: kad::Mode) -> Mode {
    match mode {
        kad::Mode::Client => Mode::Client,
        kad::Mode::Server => Mode::Server,
    }
}
