//! Adds the ground truth to the results of queries.
//!
//! All nodes run in this process, so the network knows which of them are closest to a key and which hold a record. For
//! guests, it knows only their peer IDs.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinSet, time::sleep};

use super::{Network, follower::Target, statistics::StatisticsCollector};
use crate::{
    dht::{Cause, Key, Kind, NodeEvent, PeerId, Phase, QueryId, Rpc, RpcKind},
    event::{Event, GroundTruth, LyingPeers, NodeIndex, RecordKind},
    node::{CommandSignal, Observer},
    state::{
        DemoNetwork,
        demo::{LifecycleState, NodeRole},
    },
};

/// How long to wait for the next `ADD_PROVIDER` to arrive, in addition to the round-trip latency. A node that is
/// partitioned, or whose provider store is full, never records it.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How often to check whether an `ADD_PROVIDER` has arrived.
const ARRIVAL_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// A handle to the observed node's observer, which the node and the network share.
#[derive(Clone)]
pub(super) struct ObservedNode {
    pub(super) node_index: NodeIndex,
    observer: Arc<Mutex<Box<dyn Observer>>>,
    /// The tasks that each hold back the result of a query until its `ADD_PROVIDER` messages have arrived.
    delayed_results: Arc<Mutex<JoinSet<()>>>,
    /// Whether those tasks must stop waiting, because the user is switching to another node.
    is_flushing: Arc<AtomicBool>,
}

impl ObservedNode {
    pub(super) fn new(node_index: NodeIndex, observer: Box<dyn Observer>) -> Self {
        Self {
            node_index,
            observer: Arc::new(Mutex::new(observer)),
            delayed_results: Arc::default(),
            is_flushing: Arc::default(),
        }
    }

    pub(super) fn emit(&self, event: Event) {
        self.observer.lock().observe(event);
    }

    /// Emits all delayed results now, so that they cannot mix with the next node's events.
    pub(super) async fn flush_delayed_results(&self) {
        self.is_flushing.store(true, Ordering::Release);
        let tasks = std::mem::take(&mut *self.delayed_results.lock());
        tasks.join_all().await;
    }
}

impl Network {
    /// Connects the observed node to its observer, through a wrapper that adds the ground truth.
    pub(super) async fn attach_observer(&mut self) {
        let node_index = self.observed.node_index;
        let observer = GroundTruthObserver {
            observed: self.observed.clone(),
            demo: self.demo.clone(),
            statistics: self.statistics.clone(),
            local_peer: self.plan.peer(node_index),
            k: self.plan.config.node.k,
            queries: HashMap::new(),
            held_signal: None,
        };
        self.supervisor.set_observer(node_index, Box::new(observer)).await;
    }
}

/// Forwards a node's events, and inserts the ground truth before the end of each query.
struct GroundTruthObserver {
    observed: ObservedNode,
    demo: watch::Sender<DemoNetwork>,
    statistics: StatisticsCollector,
    local_peer: PeerId,
    k: usize,
    queries: HashMap<QueryId, TrackedQuery>,
    /// A signal that the next event ends a command. The two are forwarded together, so that no delayed result can come
    /// between them and end the command too early.
    held_signal: Option<CommandSignal>,
}

impl GroundTruthObserver {
    /// Emits the ground truth of a query, followed by the event that finishes it.
    ///
    /// Peers do not acknowledge `ADD_PROVIDER`, so both events are delayed until the running recipients have stored it.
    fn on_query_finished(&self, query_id: QueryId, query: TrackedQuery, finished: Event) {
        let local_peer = self.local_peer;
        let k = self.k;
        let emit_result = {
            let observer = Arc::clone(&self.observed.observer);
            let demo = self.demo.clone();
            move |query: &TrackedQuery| {
                let truth = query.ground_truth(&demo.borrow(), local_peer, k);
                observer.lock().observe(Event::Truth { query: query_id, truth });
                observer.lock().observe(finished);
            }
        };

        let mut missing = query.missing_announcements(&self.demo.borrow(), &local_peer);
        if missing == 0 {
            emit_result(&query);
            return;
        }

        // The timeout is counted in checks, because nothing can arrive while this process is suspended.
        let timeout = ARRIVAL_TIMEOUT + 2 * self.demo.borrow().conditions.latency;
        let max_checks = timeout.as_millis() / ARRIVAL_CHECK_INTERVAL.as_millis();
        let demo = self.demo.clone();
        let is_flushing = Arc::clone(&self.observed.is_flushing);

        let mut tasks = self.observed.delayed_results.lock();
        // Reap the tasks that have finished.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(async move {
            let mut idle_checks = 0;
            while missing > 0 && idle_checks < max_checks && !is_flushing.load(Ordering::Acquire) {
                sleep(ARRIVAL_CHECK_INTERVAL).await;
                let still_missing = query.missing_announcements(&demo.borrow(), &local_peer);
                idle_checks = if still_missing < missing { 0 } else { idle_checks + 1 };
                missing = still_missing;
            }
            emit_result(&query);
        });
    }
}

impl Observer for GroundTruthObserver {
    fn observe(&mut self, event: Event) {
        match &event {
            Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, .. }) if *kind != Kind::Bootstrap => {
                if matches!(cause, Cause::Command(_)) {
                    let target = Target { holding: RecordKind::for_query(*kind), key: key.clone() };
                    let demo = self.demo.borrow();
                    self.statistics.report_copies(|follower, now| follower.follow(&demo, target, now));
                }
                self.queries.insert(*query, TrackedQuery::new(*kind, key.clone()));
            }
            Event::Node(NodeEvent::Rpc(rpc @ Rpc { query: Some(query_id), .. })) => {
                if let Some(query) = self.queries.get_mut(query_id) {
                    query.on_rpc(rpc);
                }
            }
            &Event::Node(NodeEvent::QueryFinished { query: query_id, .. }) => {
                if let Some(query) = self.queries.remove(&query_id) {
                    if let Some(signal) = self.held_signal.take() {
                        self.observed.observer.lock().on_signal(signal);
                    }
                    self.on_query_finished(query_id, query, event);
                    return;
                }
            }
            _ => {}
        }

        let mut observer = self.observed.observer.lock();
        if let Some(signal) = self.held_signal.take() {
            observer.on_signal(signal);
        }
        observer.observe(event);
    }

    fn on_signal(&mut self, signal: CommandSignal) {
        if matches!(signal, CommandSignal::EndsWithResult { .. }) {
            self.held_signal = Some(signal);
        } else {
            self.observed.observer.lock().on_signal(signal);
        }
    }
}

/// A running query of the observed node.
struct TrackedQuery {
    kind: Kind,
    key: Key,
    /// The peers that were sent an `ADD_PROVIDER`.
    announced_to: Vec<PeerId>,
    contacted: BTreeSet<PeerId>,
    responders: Vec<PeerId>,
}

impl TrackedQuery {
    fn new(kind: Kind, key: Key) -> Self {
        Self { kind, key, announced_to: Vec::new(), contacted: BTreeSet::new(), responders: Vec::new() }
    }

    fn on_rpc(&mut self, rpc: &Rpc) {
        self.contacted.insert(rpc.peer);
        match rpc.phase {
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => self.announced_to.push(rpc.peer),
            Phase::Answered { .. } => self.responders.push(rpc.peer),
            _ => {}
        }
    }

    /// Returns how many running nodes were sent an `ADD_PROVIDER` but have not stored it. Guests are not waited for,
    /// and neither are attackers, which store nothing.
    fn missing_announcements(&self, demo: &DemoNetwork, provider: &PeerId) -> usize {
        // Other queries need no waiting, because their requests are acknowledged.
        if self.announced_to.is_empty() {
            return 0;
        }

        let holders: HashSet<NodeIndex> = demo.provider_holders(&self.key, provider).collect();
        self.announced_to
            .iter()
            .filter_map(|peer| demo.index_of(peer))
            .filter(|node_index| demo.nodes[*node_index].state == LifecycleState::Running)
            .filter(|node_index| !matches!(demo.nodes[*node_index].role, NodeRole::Liar | NodeRole::Sybil))
            .filter(|node_index| !holders.contains(node_index))
            .count()
    }

    /// Returns the actual state of the query's key, as `local_peer` could find it, and which responders lied.
    fn ground_truth(&self, demo: &DemoNetwork, local_peer: PeerId, k: usize) -> GroundTruth {
        let key = &self.key;
        let holding = RecordKind::for_query(self.kind);
        let peer_of = |node_index: NodeIndex| demo.nodes[node_index].peer;

        let mut truth = GroundTruth {
            closest: demo.closest(&key.position(), k, Some(&local_peer)).into_iter().map(peer_of).collect(),
            holders: holders_by_distance(demo, holding, key),
            guests: demo.guests.servers().copied().collect(),
            is_lost: demo.is_lost(holding, key),
            unreachable: u32::try_from(demo.roles().unreachable.len()).unwrap_or(u32::MAX),
            ..GroundTruth::default()
        };
        demo.add_faults(&mut truth, &local_peer, self.contacted.iter().copied());

        if self.kind.asks_each() {
            let joined_later = |peer: &PeerId| {
                demo.index_of(peer).is_some_and(|node_index| demo.started_after_record(node_index, holding, key))
            };
            truth.late_joiners = truth.closest.iter().copied().filter(joined_later).collect();
        }

        match holding {
            RecordKind::Provider => {
                truth.provider_holders = Some(demo.provider_holders(key, &local_peer).map(peer_of).collect());
            }
            RecordKind::Value => {
                // Publishers are only worth listing if they compete for the key.
                let publishers = demo.publishers(key);
                if publishers.len() > 1 {
                    truth.publishers = publishers.iter().map(ToString::to_string).collect();
                }
                let replaced = demo.displaced_publisher(key);
                truth.replaced = replaced.map(|(current, previous)| (current.to_string(), previous.to_string()));
                if demo.ids.is_some() && (publishers.len() > 1 || replaced.is_some()) {
                    let named = publishers.iter().copied().chain(replaced.map(|(_, previous)| previous));
                    truth.publisher_ids = named.map(|index| demo.node_name(index)).collect();
                }
            }
        }

        if self.kind == Kind::Providers {
            truth.stopped = demo.stopped_providers(key).collect();
            truth.stopped.sort_unstable();
        }

        let lying = LyingPeers {
            sybils: self.responders_with_role(demo, NodeRole::Sybil),
            liars: self.responders_with_role(demo, NodeRole::Liar),
        };
        if lying != LyingPeers::default() {
            truth.lying = Some(lying.into());
        }
        truth
    }

    /// Returns the responders that have this role, sorted and without duplicates.
    fn responders_with_role(&self, demo: &DemoNetwork, role: NodeRole) -> Vec<PeerId> {
        let has_role =
            |peer: &PeerId| demo.index_of(peer).is_some_and(|node_index| demo.nodes[node_index].role == role);
        let peers: BTreeSet<PeerId> = self.responders.iter().copied().filter(has_role).collect();
        peers.into_iter().collect()
    }
}

/// Returns the nodes that hold a record for `key`, closest first.
fn holders_by_distance(demo: &DemoNetwork, holding: RecordKind, key: &Key) -> Vec<PeerId> {
    let target = key.position();
    let mut holders: Vec<_> = demo.holders(holding, key).map(|node_index| &demo.nodes[node_index]).collect();
    holders.sort_by_cached_key(|node| node.position.distance(&target));
    holders.into_iter().map(|node| node.peer).collect()
}
