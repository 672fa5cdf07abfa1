//! Turns the reader's reports, and the events of kad and the swarm, into [`NodeEvent`]s for the sinks.

mod filtered;
mod history;
pub(crate) mod query_ids;
pub(crate) mod rejections;
mod removals;
mod snapshot;

use std::{
    collections::HashMap,
    future::Future as _,
    io,
    num::NonZeroUsize,
    panic::Location,
    pin::Pin,
    sync::Arc,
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
    Cause, Change, Counter, Direction, Failure, Key, Kind, NodeEvent, Obstacle, Outcome, Phase, Position, QueryCall,
    QueryEnd, QueryId, QueryIds, QueryReturn, Reply, Requests, RoutingChange, Rpc, RpcKind, Timestamp, Via,
    handler::ProtocolUpdates,
    lock,
    model::{query::QueryCounts, stored},
    output::sinks::Sinks,
    reader::{FromHandler, Reader, Report, queries::infer_local_peer, reason, table::routing_table, translate},
};
use filtered::FilteredRecords;
use history::{FinishedQuery, History};
use rejections::{Rejection, Rejections};
use removals::RemovalDetector;

/// How long to wait after a change before reporting the whole routing table. Changes tend to come in bursts.
const TABLE_REPORT_DELAY: Duration = Duration::from_millis(200);

/// Emits the events of a node, and keeps enough of its state to give a new sink a snapshot.
pub(crate) struct Reporter {
    pub(crate) sinks: Sinks,
    /// Whether the program has declared that its lookups use disjoint paths.
    pub(crate) uses_disjoint_paths: bool,
    start: Instant,
    /// The wall-clock time at `start`.
    start_time: SystemTime,
    local_peer: Option<PeerId>,
    can_read_store: bool,
    listen_addresses: ListenAddresses,
    external_addresses: ExternalAddresses,
    /// The first connection to each connected peer.
    connections: HashMap<PeerId, Connection>,
    /// The connected peers that serve this node's DHT, each with the reason why it is not in the routing table.
    servers: HashMap<PeerId, Option<Obstacle>>,
    /// The protocols that connected peers have announced through identify.
    protocols: HashMap<PeerId, Vec<String>>,
    protocol_updates: ProtocolUpdates,
    /// A server that kad has just discovered. The next poll checks whether kad added it to the routing table.
    insertion_candidate: Option<PeerId>,
    /// Whether kad has been seen adding a peer by itself, which rules out `BucketInserts::Manual`.
    inserts_automatically: bool,
    removal_detector: RemovalDetector,
    filtered_records: FilteredRecords,
    query_ids: QueryIds,
    running_queries: HashMap<kad::QueryId, RunningQuery>,
    history: History,
    rejections: Rejections,
    /// Requests are counted only while there is a sink.
    requests: Requests<Instant>,
    /// This timer runs while the routing table has unreported changes.
    table_timer: Option<Pin<Box<Delay>>>,
}

struct Connection {
    direction: Direction,
    address: Multiaddr,
}

impl Connection {
    fn to_event(&self, peer: PeerId) -> NodeEvent {
        NodeEvent::Connected { peer, direction: self.direction, address: self.address.clone() }
    }
}

impl From<&ConnectedPoint> for Connection {
    fn from(endpoint: &ConnectedPoint) -> Self {
        let direction = match endpoint {
            ConnectedPoint::Dialer { .. } => Direction::Out,
            ConnectedPoint::Listener { .. } => Direction::In,
        };
        Self { direction, address: endpoint.get_remote_address().clone() }
    }
}

/// What the program's calls and kad's public events reveal about a query. This is available even without a reader.
struct RunningQuery {
    kind: Kind,
    key: Key,
    /// The totals of a bootstrap's finished lookups. kad restarts its counts at zero for each lookup.
    earlier_counts: QueryCounts,
    call: Option<QueryCall>,
}

impl Reporter {
    pub(crate) fn new() -> io::Result<Self> {
        // Both clocks are read together, because any delay between them would shift every time of day.
        let start_time = SystemTime::now();
        let start = Instant::now();
        Ok(Self {
            sinks: Sinks::new(start)?,
            uses_disjoint_paths: false,
            start,
            start_time,
            local_peer: None,
            can_read_store: false,
            listen_addresses: ListenAddresses::default(),
            external_addresses: ExternalAddresses::default(),
            connections: HashMap::new(),
            servers: HashMap::new(),
            protocols: HashMap::new(),
            protocol_updates: ProtocolUpdates::default(),
            insertion_candidate: None,
            inserts_automatically: false,
            removal_detector: RemovalDetector::default(),
            filtered_records: FilteredRecords::default(),
            query_ids: QueryIds::new(Counter::default()),
            running_queries: HashMap::new(),
            history: History::default(),
            rejections: Rejections::default(),
            requests: Requests::default(),
            table_timer: None,
        })
    }

    /// Returns the map through which connection handlers report the protocols of their peers.
    pub(crate) fn protocol_updates(&self) -> ProtocolUpdates {
        Arc::clone(&self.protocol_updates)
    }

    /// Does the work that no event triggers. This also creates the reader when the first sink opens, and drops it when
    /// the last sink closes.
    pub(crate) fn poll<S: RecordStore + Send + 'static>(
        &mut self,
        local_peer: Option<PeerId>,
        can_read_store: bool,
        kad: &mut kad::Behaviour<S>,
        reader: &mut Option<Reader>,
        cx: &mut Context<'_>,
    ) {
        self.local_peer = self.local_peer.or(local_peer).or_else(|| infer_local_peer(kad));
        self.can_read_store = can_read_store;
        self.sinks.on_poll(cx);

        if let Some(peer) = self.insertion_candidate.take()
            && is_in_routing_table(kad, peer)
        {
            self.inserts_automatically = true;
        }
        self.report_protocol_updates();
        self.report_store_changes(kad.store_mut());
        self.report_rejected_call();

        if self.sinks.needs_snapshot() {
            let reader = reader.get_or_insert_with(|| Reader::attach(self.local_peer, kad));
            self.process_reports(kad, reader);
        } else if reader.is_some() && self.sinks.is_empty() {
            *reader = None;
            self.requests = Requests::default();
            self.removal_detector = RemovalDetector::default();
        }

        if let Some(timer) = &mut self.table_timer
            && timer.as_mut().poll(cx) == Poll::Ready(())
        {
            self.table_timer = None;
            if let Some(local_peer) = self.local_peer {
                self.emit(NodeEvent::RoutingTable { buckets: routing_table(kad, &local_peer) });
            }
        }
    }

    fn report_protocol_updates(&mut self) {
        let updates: Vec<_> = lock(&self.protocol_updates).drain().collect();
        for (peer, protocols) in updates {
            if self.connections.contains_key(&peer) {
                self.emit(identified_event(peer, protocols.clone()));
                self.protocols.insert(peer, protocols);
            }
        }
    }

    /// Reports the changes to the store for which kad emits no event.
    fn report_store_changes(&mut self, store: &impl RecordStore) {
        let additions = self.filtered_records.take_stored(store);
        let removals = self.removal_detector.take_removed(store);
        for event in additions.into_iter().chain(removals) {
            self.emit(event);
        }
    }

    pub(crate) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        self.listen_addresses.on_swarm_event(event);
        let external_addresses_changed = self.external_addresses.on_swarm_event(event);
        if external_addresses_changed {
            self.emit(self.external_addresses_event());
        }

        match event {
            FromSwarm::NewListenAddr(new) => self.emit(NodeEvent::Listening { address: new.addr.clone() }),
            FromSwarm::ExpiredListenAddr(old) => self.emit(NodeEvent::NotListening { address: old.addr.clone() }),
            FromSwarm::ConnectionEstablished(established) if established.other_established == 0 => {
                self.on_peer_connected(established.peer_id, established.endpoint.into());
            }
            FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
                self.on_peer_disconnected(closed.peer_id, reason::from_close_cause(closed.cause, None));
            }
            FromSwarm::DialFailure(_) => {
                if let Some((peer, failure)) = translate::lost_peer(event)
                    && !self.connections.contains_key(&peer)
                {
                    self.emit(NodeEvent::DialFailed { peer, failure });
                }
            }
            _ => {}
        }
    }

    fn on_peer_connected(&mut self, peer: PeerId, connection: Connection) {
        self.emit(connection.to_event(peer));
        self.connections.insert(peer, connection);
        self.schedule_table_report();
    }

    fn on_peer_disconnected(&mut self, peer: PeerId, failure: Failure) {
        let disconnected = NodeEvent::Disconnected { peer, failure };

        let mut events = Vec::new();
        if let Some(connection) = self.connections.remove(&peer) {
            events.push(connection.to_event(peer));
        }
        if let Some(protocols) = self.protocols.remove(&peer) {
            events.push(identified_event(peer, protocols));
        }
        if let Some(obstacle) = self.servers.remove(&peer) {
            events.push(NodeEvent::Serving { peer, obstacle });
        }
        events.push(disconnected.clone());
        self.history.add_closed_connection(events);

        self.emit(disconnected);
        self.schedule_table_report();
    }

    /// Reports the addresses at which a peer is being dialed.
    pub(crate) fn on_dial<'a>(&mut self, peer: PeerId, addresses: impl Iterator<Item = &'a Multiaddr>) {
        if !self.sinks.is_empty() {
            self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses: addresses.cloned().collect() });
        }
    }

    /// Reports the local copy of a record if it has expired. This must be called before kad looks up the key, because
    /// kad then drops the record without an event.
    pub(crate) fn report_if_expired(&mut self, store: &impl RecordStore, key: &RecordKey) {
        if self.can_read_store
            && let Some(record) = store.get(key)
            && let Some(expires) = record.expires
            && expires <= Instant::now()
        {
            let key = Key::new(key.to_vec());
            self.history.add_expired_record(key.clone(), expires);
            self.emit(NodeEvent::CopyExpired { key, ago: expires.elapsed() });
        }
    }

    /// Handles an event from a connection handler. This must be called before kad sees the event.
    pub(crate) fn on_handler_event<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        peer: PeerId,
        event: &FromHandler,
    ) {
        match event {
            FromHandler::ProtocolConfirmed { .. } => {
                let is_candidate = !self.inserts_automatically && !is_in_routing_table(kad, peer);
                self.insertion_candidate = is_candidate.then_some(peer);
                self.update_server(peer, None);
            }
            FromHandler::ProtocolNotSupported { .. } => {
                self.servers.remove(&peer);
            }
            FromHandler::GetRecord { key, .. } => self.report_if_expired(kad.store_mut(), key),
            FromHandler::AddProvider { key, provider } if provider.node_id == peer => {
                self.history.add_announcement(key.clone(), peer);
            }
            _ => {}
        }
    }

    /// Records that `peer` serves this node's DHT. An event is emitted only if that is new or the obstacle has changed.
    fn update_server(&mut self, peer: PeerId, obstacle: Option<Obstacle>) {
        let previous = self.servers.insert(peer, obstacle);
        if previous != Some(obstacle) {
            self.emit(NodeEvent::Serving { peer, obstacle });
        }
    }

    /// Records that the program started a query at `location` in its source code.
    pub(crate) fn on_query_called<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        id: kad::QueryId,
        quorum: Option<kad::Quorum>,
        location: &Location<'_>,
    ) {
        let Some(query) = kad.query(&id) else { return };
        let (kind, key) = translate::kind_and_key(query.info());
        let call = self.query_call(kad, id).map(|call| QueryCall {
            source: Some(format!("{}:{}", location.file(), location.line())),
            quorum: quorum.map(|quorum| format!("{quorum:?}")),
            ..call
        });
        self.running_queries.insert(id, RunningQuery { kind, key, earlier_counts: QueryCounts::default(), call });
    }

    pub(crate) fn on_call_rejected(&mut self, rejection: Rejection) {
        self.rejections.add(rejection);
        // The program may exit with the error, and never poll again.
        self.report_rejected_call();
    }

    fn report_rejected_call(&mut self) {
        if let Some(call) = self.local_peer.and_then(|local_peer| self.rejections.take_unreported(local_peer)) {
            self.sinks.send_event(self.now(), call);
        }
    }

    /// Describes how a query was started. The call site is missing if the program bypassed the tap's methods.
    fn query_call<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        id: kad::QueryId,
    ) -> Option<QueryCall> {
        if let Some(RunningQuery { call: Some(call), .. }) = self.running_queries.get(&id) {
            return Some(call.clone());
        }

        let needed = translate::required_acks(kad.query(&id)?.info());
        let query = self.query_ids.get_or_assign(id);
        Some(QueryCall { query, kad: id.to_string(), source: None, quorum: None, needed, ran: None })
    }

    /// Handles an event that kad is about to deliver to the program.
    pub(crate) fn on_kad_event<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        event: &kad::Event,
    ) {
        match event {
            kad::Event::RoutingUpdated { peer, is_new_peer, addresses, old_peer, .. } => {
                if *is_new_peer {
                    self.on_new_table_entry(*peer, addresses);
                }
                let change = match old_peer {
                    Some(evicted) => Change::Evicted(*evicted),
                    None if *is_new_peer => Change::Inserted,
                    None => Change::Updated,
                };
                self.on_routing_change(*peer, change);
            }
            kad::Event::PendingRoutablePeer { peer, .. } => self.on_routing_change(*peer, Change::Pending),
            kad::Event::RoutablePeer { peer, .. } => {
                // kad emits this event both when the bucket is full and when the program inserts peers manually.
                if !self.inserts_automatically && bucket_has_free_slot(kad, *peer) {
                    self.update_server(*peer, Some(Obstacle::Manual));
                } else {
                    self.on_routing_change(*peer, Change::Full);
                }
            }
            kad::Event::UnroutablePeer { peer } => self.update_server(*peer, Some(Obstacle::NoAddress)),
            kad::Event::ModeChanged { new_mode } => {
                self.emit(NodeEvent::ModeChanged { mode: translate::convert_mode(*new_mode) });
            }
            kad::Event::OutboundQueryProgressed { id, result, stats, step } => {
                if !self.sinks.is_empty()
                    && let Some(query) = self.query_ids.get(*id)
                {
                    for event in translate::progress_events(query, result) {
                        self.emit(event);
                    }
                }
                self.update_query_history(*id, result, stats, step);
            }
            kad::Event::InboundRequest { request } => {
                if self.can_read_store && !self.sinks.is_empty() {
                    self.filtered_records.on_request(request);
                }
            }
        }
    }

    fn on_new_table_entry(&mut self, peer: PeerId, addresses: &kad::Addresses) {
        if self.servers.contains_key(&peer) {
            self.update_server(peer, None);
        }
        self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses: addresses.iter().cloned().collect() });
    }

    fn on_routing_change(&mut self, peer: PeerId, change: Change) {
        if let Some(local_peer) = self.local_peer {
            let cpl = Position::from_peer(&local_peer).common_prefix(&Position::from_peer(&peer));
            let change = RoutingChange { peer, cpl, change, cause: None };
            self.history.add_routing_change(&change);
            self.emit(NodeEvent::RoutingChanged(Box::new(change)));
        }
        self.schedule_table_report();
    }

    fn schedule_table_report(&mut self) {
        if !self.sinks.is_empty() && self.table_timer.is_none() {
            self.table_timer = Some(Box::pin(Delay::new(TABLE_REPORT_DELAY)));
        }
    }

    /// Remembers kad's account of a query for viewers that attach later.
    fn update_query_history(
        &mut self,
        id: kad::QueryId,
        result: &QueryResult,
        stats: &kad::QueryStats,
        step: &kad::ProgressStep,
    ) {
        let mut running = self.running_queries.remove(&id).unwrap_or_else(|| {
            let (kind, key) = translate::kind_and_key_from_result(result);
            RunningQuery { kind, key, earlier_counts: QueryCounts::default(), call: None }
        });

        if !step.last {
            if running.kind == Kind::Bootstrap {
                running.earlier_counts += stats.into();
            }
            self.running_queries.insert(id, running);
            return;
        }

        let mut counts = running.earlier_counts;
        counts += stats.into();
        self.history.add_finished_query(FinishedQuery {
            finished_at: Instant::now(),
            id: self.query_ids.get_or_assign(id),
            kind: running.kind,
            key: running.key,
            counts,
            duration: stats.duration().unwrap_or_default(),
            error: translate::error_name(result),
            call: running.call,
        });
    }

    /// Emits the events for the reader's reports, preceded by a snapshot if a sink needs one.
    pub(crate) fn process_reports<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        reader: &mut Reader,
    ) {
        let reports = reader.take_reports();

        if self.sinks.needs_snapshot() {
            // A snapshot starts with the local peer ID, so nothing can be written until that is known.
            self.local_peer = self.local_peer.or_else(|| infer_local_peer(kad));
            let Some(local_peer) = self.local_peer else { return };

            let mut snapshot = self.snapshot(kad, local_peer, reader, &reports);
            for event in &snapshot {
                self.removal_detector.on_event(event);
            }
            snapshot.extend(self.rejections.latest(local_peer));
            self.sinks.send_snapshot(self.now(), snapshot);
        }

        for report in reports {
            match report {
                Report::Started { id, kind, key, known } => self.on_query_started(kad, id, kind, key, known),
                Report::NextPhase(_) => {}
                Report::Rpc { id, rpc } => self.on_rpc(kad.store_mut(), id, rpc),
                Report::Ended(end) => self.on_query_ended(&end),
            }
        }
    }

    fn on_query_started<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        id: kad::QueryId,
        kind: Kind,
        key: Key,
        initial_peers: Vec<PeerId>,
    ) {
        let query = self.query_ids.get_or_assign(id);
        let record_key = RecordKey::new(&key.bytes());
        let wanted = kad.query(&id).and_then(|kad_query| translate::wanted_peers(kad_query.info()));
        self.emit(query_started_event(query, kind, key, initial_peers, wanted));
        if let Some(call) = self.query_call(kad, id) {
            self.emit(NodeEvent::QueryCalled(Box::new(call)));
        }

        // kad stores a record locally before it publishes it.
        if kind == Kind::Put {
            self.report_stored_record(kad.store_mut(), &record_key, None);
        } else if kind == Kind::Provide
            && let Some(local_peer) = self.local_peer
        {
            self.report_stored_provider(kad.store_mut(), &record_key, local_peer, None);
        }
    }

    fn on_query_ended(&mut self, end: &QueryEnd) {
        let Some(query) = self.query_ids.get(end.id) else { return };

        let mut outcome = Outcome::default();
        if let Some(result) = &end.result {
            let error = translate::error_name(result).map(str::to_owned);
            let returned = QueryReturn { query, error, ago: Duration::ZERO, took: None };
            self.emit(NodeEvent::QueryReturned(Box::new(returned)));

            outcome.timed_out = translate::is_timeout(result);
            outcome.closest = translate::closest_peers(result).iter().map(|peer| peer.peer_id).collect();
        }

        let [asked, answered, failed] = end.counts;
        self.emit(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
    }

    fn on_rpc(&mut self, store: &impl RecordStore, kad_id: Option<kad::QueryId>, mut rpc: Rpc) {
        rpc.query = kad_id.and_then(|id| self.query_ids.get(id));
        if kad_id.is_some() && rpc.query.is_none() {
            // The query started before the first sink opened.
            return;
        }
        self.requests.record(&rpc, Instant::now());

        let was_stored = matches!(rpc.phase, Phase::Asked { .. }) && rpc.reply == Some(Reply::Stored);
        let stored_key = match &rpc.key {
            Some(key) if was_stored => Some(RecordKey::new(&key.bytes())),
            _ => None,
        };
        let Rpc { peer, kind, .. } = rpc;
        self.emit(NodeEvent::Rpc(rpc));

        let Some(key) = stored_key else { return };
        if kind == RpcKind::PutValue {
            self.report_stored_record(store, &key, Some(peer));
        } else {
            self.report_stored_provider(store, &key, peer, Some(peer));
        }
    }

    fn report_stored_record(&mut self, store: &impl RecordStore, key: &RecordKey, sender: Option<PeerId>) {
        if self.can_read_store
            && let Some(record) = store.get(key)
        {
            self.emit(NodeEvent::RecordStored(Box::new(stored::from_record(&record, sender))));
        }
    }

    fn report_stored_provider(
        &mut self,
        store: &impl RecordStore,
        key: &RecordKey,
        provider: PeerId,
        sender: Option<PeerId>,
    ) {
        if self.can_read_store
            && let Some(event) = provider_added_event(store, key, provider, sender)
        {
            self.emit(event);
        }
    }

    fn emit(&mut self, event: NodeEvent) {
        self.removal_detector.on_event(&event);
        self.sinks.send_event(self.now(), event);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from(self.start.elapsed())
    }
}

/// Builds the event for the start of a query. The query is attributed to the program, unless it is of a kind that kad
/// starts by itself.
fn query_started_event(
    query: QueryId,
    kind: Kind,
    key: Key,
    initial_peers: Vec<PeerId>,
    wanted: Option<NonZeroUsize>,
) -> NodeEvent {
    let cause = if kind.is_automatic() { Cause::Automatic } else { Cause::Command(query.0) };
    NodeEvent::QueryStarted { query, kind, key, cause, known: Some(initial_peers), wanted }
}

/// Builds the event for a peer's protocols. The agent and the addresses are empty, because identify passes them only to
/// the program.
fn identified_event(peer: PeerId, protocols: Vec<String>) -> NodeEvent {
    NodeEvent::Identified { peer, agent: String::new(), protocols, addresses: Vec::new() }
}

/// Builds the event for a provider record, or returns `None` if the record is not in the store.
fn provider_added_event(
    store: &impl RecordStore,
    key: &RecordKey,
    provider: PeerId,
    sender: Option<PeerId>,
) -> Option<NodeEvent> {
    let record = store.providers(key).into_iter().find(|record| record.provider == provider)?;
    Some(NodeEvent::ProviderAdded(Box::new(stored::from_provider_record(&record, sender))))
}

fn is_in_routing_table<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, peer: PeerId) -> bool {
    kad.kbucket(peer).is_some_and(|bucket| bucket.iter().any(|entry| *entry.node.key.preimage() == peer))
}

/// Guesses whether the bucket for `peer` has a free slot. kad does not expose its bucket size, so this assumes the
/// default.
fn bucket_has_free_slot<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, peer: PeerId) -> bool {
    kad.kbucket(peer).is_none_or(|bucket| bucket.num_entries() < kad::K_VALUE.get() && !bucket.has_pending())
}
