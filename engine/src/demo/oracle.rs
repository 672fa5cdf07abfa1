//! The ground truth. All nodes run in this process, so it is known which are closest to a key, and which really hold a
//! record. Of guests only their ids are known.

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

use super::Network;
use crate::{
    dht::{Cause, Event, Key, Kind, LyingPeers, NodeEvent, PeerId, Phase, QueryId, Rpc, RpcKind, Truth},
    node::Observer,
    state::{
        DemoNetwork,
        demo::{Holding, Life, Role},
    },
};

/// How long to wait for an `ADD_PROVIDER` to arrive, in addition to the latency both ways. A node that stores no more
/// providers, or is cut off, never notes it.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How often its arrival is checked.
const ARRIVAL_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// The target of the last lookup by command, from any node.
pub(super) type Sought = Arc<Mutex<Option<(Holding, Key)>>>;

/// The observed node. The node and the network around it share its observer.
#[derive(Clone)]
pub(super) struct ObservedNode {
    pub(super) number: usize,
    observer: Arc<Mutex<Box<dyn Observer>>>,
    /// Finished queries that are reported once their `ADD_PROVIDER`s have arrived.
    ends: Arc<Mutex<JoinSet<()>>>,
    /// Whether they are reported at once, because the user is switching to another node.
    are_ends_due: Arc<AtomicBool>,
}

impl ObservedNode {
    pub(super) fn new(number: usize, observer: Box<dyn Observer>) -> Self {
        Self { number, observer: Arc::new(Mutex::new(observer)), ends: Arc::default(), are_ends_due: Arc::default() }
    }

    pub(super) fn say(&self, event: Event) {
        self.observer.lock().observe(event);
    }

    /// Reports the waiting queries now, and returns when that is done: later reports would mix with the next node's
    /// events.
    pub(super) async fn report_ends(&self) {
        self.are_ends_due.store(true, Ordering::Release);
        let tasks = std::mem::take(&mut *self.ends.lock());
        tasks.join_all().await;
    }
}

impl Network {
    /// Sets the observer of the observed node, and adds the ground truth to its events.
    pub(super) async fn observe(&mut self) {
        let (observed, demo, sought) = (self.observed.clone(), self.demo.clone(), Arc::clone(&self.sought));
        let (me, k) = (self.plan.peer(observed.number), self.plan.config.node.k);
        let scored = Scored { observed, demo, sought, me, k, running: HashMap::new() };
        self.supervisor.observe(self.observed.number, Box::new(scored)).await;
    }
}

/// Passes on a node's events, and adds the ground truth before the end of each query. `sought` is set by commands, not
/// by kad's automatic queries.
struct Scored {
    observed: ObservedNode,
    demo: watch::Sender<DemoNetwork>,
    sought: Sought,
    me: PeerId,
    k: usize,
    running: HashMap<QueryId, Running>,
}

struct Running {
    kind: Kind,
    key: Key,
    /// Peers that were sent its `ADD_PROVIDER`.
    announced_to: Vec<PeerId>,
    /// Peers that responded.
    responded: Vec<PeerId>,
}

impl Scored {
    /// Reports the end of a query, after its ground truth. An `ADD_PROVIDER` has no acknowledgement, so the end is
    /// reported when the running nodes have stored it.
    fn ends(&self, query: QueryId, running: Running, end: Event) {
        let (observer, demo, me, k) = (Arc::clone(&self.observed.observer), self.demo.clone(), self.me, self.k);
        let now = demo.clone();
        let tell = move |running: &Running, end: Event| {
            let truth = running.truth(&now.borrow(), me, k);
            observer.lock().observe(Event::Truth { query, truth });
            observer.lock().observe(end);
        };
        if running.has_arrived(&demo.borrow(), &me) {
            return tell(&running, end);
        }
        let time_limit = ARRIVAL_TIMEOUT + 2 * demo.borrow().conditions.latency;
        let are_due = Arc::clone(&self.observed.are_ends_due);
        let mut tasks = self.observed.ends.lock();
        while tasks.try_join_next().is_some() {} // removes finished tasks
        tasks.spawn(async move {
            // counts checks instead of time: while this program does not run, nothing arrives
            for _ in 0..time_limit.as_millis() / ARRIVAL_CHECK_INTERVAL.as_millis() {
                if are_due.load(Ordering::Acquire) || running.has_arrived(&demo.borrow(), &me) {
                    break;
                }
                sleep(ARRIVAL_CHECK_INTERVAL).await;
            }
            tell(&running, end);
        });
    }
}

impl Running {
    /// Returns the actual state of its key, and which peers lied to it.
    fn truth(&self, demo: &DemoNetwork, me: PeerId, k: usize) -> Truth {
        let with = |role: Role| {
            let is_one = |peer: &&PeerId| demo.number(peer).is_some_and(|number| demo.nodes[number].role == role);
            let peers: BTreeSet<PeerId> = self.responded.iter().filter(is_one).copied().collect();
            peers.into_iter().collect()
        };
        let lying = LyingPeers { sybils: with(Role::Sybil), liars: with(Role::Liar) };
        let lying = (lying != LyingPeers::default()).then(|| lying.into());
        Truth { lying, ..truth(demo, me, self.kind, &self.key, k) }
    }

    /// Returns whether all running nodes that were sent the announcement know this provider. Guests are not waited for.
    fn has_arrived(&self, demo: &DemoNetwork, me: &PeerId) -> bool {
        if self.announced_to.is_empty() {
            return true; // acknowledged messages have arrived
        }
        let holders: HashSet<usize> = demo.knowing(&self.key, me).collect();
        let numbers = self.announced_to.iter().filter_map(|peer| demo.number(peer));
        numbers.filter(|number| demo.nodes[*number].life == Life::Alive).all(|number| holders.contains(&number))
    }
}

impl Observer for Scored {
    fn observe(&mut self, event: Event) {
        match &event {
            Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, .. }) if *kind != Kind::Bootstrap => {
                if matches!(cause, Cause::Command(_)) {
                    *self.sought.lock() = Some((Holding::of(*kind), key.clone()));
                }
                let running =
                    Running { kind: *kind, key: key.clone(), announced_to: Vec::new(), responded: Vec::new() };
                self.running.insert(*query, running);
            }
            Event::Node(NodeEvent::Rpc(Rpc { kind, phase, peer, query: Some(query), .. })) => {
                match (self.running.get_mut(query), kind, phase) {
                    (Some(running), RpcKind::AddProvider, Phase::Asked { .. }) => running.announced_to.push(*peer),
                    (Some(running), _, Phase::Answered { .. }) => running.responded.push(*peer),
                    _ => {}
                }
            }
            Event::Node(NodeEvent::QueryFinished { query, .. }) => {
                if let Some(running) = self.running.remove(query) {
                    let query = *query;
                    return self.ends(query, running, event);
                }
            }
            _ => {} // no other event starts or ends a query
        }
        self.observed.say(event);
    }
}

/// Returns the peers closest to a key and its current holders, as `asker` could find them.
fn truth(demo: &DemoNetwork, asker: PeerId, kind: Kind, key: &Key, k: usize) -> Truth {
    let (position, what) = (key.position(), Holding::of(kind));
    let peer = |number: usize| demo.nodes[number].peer;
    let closest: Vec<PeerId> = demo.closest(&position, k, Some(&asker)).into_iter().map(peer).collect();
    let mut holders: Vec<_> =
        demo.holders(what, key).map(|number| (demo.nodes[number].position.distance(&position), peer(number))).collect();
    holders.sort_unstable_by_key(|(distance, _)| *distance);
    let guests = demo.guests.servers().copied().collect();
    let is_later = |peer: &&PeerId| demo.number(peer).is_some_and(|number| demo.began_later(number, what, key));
    let later = if kind.asks_each() { closest.iter().filter(is_later).copied().collect() } else { Vec::new() };
    let knowing = (what == Holding::Provider).then(|| demo.knowing(key, &asker).map(peer).collect());
    let publishers = if what == Holding::Value { demo.publishers(key) } else { &[] };
    let publishers = if publishers.len() > 1 { publishers } else { &[] };
    let replaced = if what == Holding::Value { demo.replaced(key) } else { None };
    let mut stopped: Vec<_> = if kind == Kind::Providers { demo.stopped_providers(key).collect() } else { Vec::new() };
    stopped.sort_unstable();
    Truth {
        closest,
        holders: holders.into_iter().map(|(_, peer)| peer).collect(),
        guests,
        later,
        knowing,
        publishers: publishers.iter().map(|number| format!("n{number}")).collect(),
        replaced: replaced.map(|(publisher, former)| (format!("n{publisher}"), format!("n{former}"))),
        stopped,
        is_lost: demo.is_lost(what, key),
        unreachable: u32::try_from(demo.roles().unreachable.len()).unwrap_or(u32::MAX),
        ..Truth::default()
    }
}
