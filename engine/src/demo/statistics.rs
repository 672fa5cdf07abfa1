//! Collects the statistics of demo nodes.
//!
//! Each statistic is applied to `DemoNetwork` immediately, so that it is always current. Its receivers are notified
//! only a few times per second.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, mpsc, watch},
    time::{Instant, sleep_until},
};

use super::{
    expiry::{ExpiryQueue, RecordAtNode},
    follower::{Follower, Target},
};
use crate::{
    dht::{Failure, Key, Mode, NodeEvent, RemovalReason, Timestamp, strip_peer_id},
    event::{CopyCause, CopyChanges, Event, NodeIndex, RecordKind},
    node::{Statistic, StatisticsSink, link::Paths},
    state::{DemoNetwork, demo::LifecycleState},
};

/// The minimum time between two screen updates that new statistics cause.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub(super) struct StatisticsCollector {
    demo: watch::Sender<DemoNetwork>,
    /// Carries events about started nodes, changed copies, and guests that join or leave.
    events_tx: mpsc::UnboundedSender<Event>,
    joined_tx: mpsc::UnboundedSender<NodeIndex>,
    /// Notified whenever a statistic arrives.
    changed: Arc<Notify>,
    pub(super) expiry: Arc<Mutex<ExpiryQueue>>,
    /// Whoever needs both must lock `demo` first.
    pub(super) follower: Arc<Mutex<Follower>>,
    k: usize,
    paths: Paths,
    clock: ClockReading,
}

/// One moment on both the system's clock and the session's.
#[derive(Clone, Copy)]
pub(super) struct ClockReading {
    pub(super) instant: Instant,
    pub(super) timestamp: Timestamp,
}

impl ClockReading {
    fn now(self) -> Timestamp {
        self.timestamp.after(self.instant.elapsed())
    }
}

/// Identifies one run of a node. Once the token is revoked, the statistics of that run are ignored.
#[derive(Clone, Default)]
pub(super) struct RunToken(Arc<AtomicBool>);

impl RunToken {
    pub(super) fn revoke(&self) {
        self.0.store(true, Ordering::Release);
    }

    fn is_revoked(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

impl StatisticsCollector {
    pub(super) fn new(
        demo: watch::Sender<DemoNetwork>,
        events_tx: mpsc::UnboundedSender<Event>,
        joined_tx: mpsc::UnboundedSender<NodeIndex>,
        k: usize,
        paths: Paths,
        clock: ClockReading,
    ) -> Self {
        Self {
            demo,
            events_tx,
            joined_tx,
            changed: Arc::default(),
            expiry: Arc::default(),
            follower: Arc::default(),
            k,
            paths,
            clock,
        }
    }

    /// Tells the follower of a change, and emits what it reports. `demo` must be locked, which keeps reports in order.
    pub(super) fn report_copies(&self, tell: impl FnOnce(&mut Follower, Timestamp) -> Option<CopyChanges>) {
        if let Some(changes) = tell(&mut self.follower.lock(), self.clock.now()) {
            let _ = self.events_tx.send(Event::CopiesChanged(Box::new(changes)));
        }
    }

    /// Creates the sink for a node's statistics. The sink sends a message on `ready_tx` when the node is ready.
    pub(super) fn new_sink(
        &self,
        node_index: NodeIndex,
        token: RunToken,
        ready_tx: mpsc::UnboundedSender<()>,
    ) -> StatisticsSink {
        let collector = self.clone();
        StatisticsSink::new(move |statistic| {
            let is_ready = statistic == Statistic::Ready;
            collector.on_statistic(node_index, &token, statistic);
            if is_ready {
                collector.paths.admit_dials(node_index);
                let _ = ready_tx.send(());
            }
        })
    }

    fn on_statistic(&self, node_index: NodeIndex, token: &RunToken, statistic: Statistic) {
        self.demo.send_if_modified(|demo| {
            if !token.is_revoked()
                && let Some(event) = apply_statistic(demo, self, node_index, statistic)
            {
                // The receiver is gone while the network shuts down.
                let _ = self.events_tx.send(event);
            }
            // `RefreshTimer` notifies the receivers later.
            false
        });
        self.changed.notify_one();
    }
}

/// Schedules screen updates after statistics arrive or records expire.
pub(super) struct RefreshTimer {
    statistics: StatisticsCollector,
    /// The time of the next update. Storing it here makes [`Self::wait`] cancel safe.
    deadline: Option<Instant>,
}

impl RefreshTimer {
    pub(super) fn new(statistics: StatisticsCollector) -> Self {
        Self { statistics, deadline: None }
    }

    /// Waits until an update is due.
    pub(super) async fn wait(&mut self) {
        while self.deadline.is_none() {
            let next_expiry = self.statistics.expiry.lock().next_expiry();
            tokio::select! {
                () = self.statistics.changed.notified() => self.deadline = Some(Instant::now() + REFRESH_INTERVAL),
                () = sleep_until(next_expiry.unwrap_or_else(Instant::now)), if next_expiry.is_some() => {
                    self.deadline = next_expiry;
                }
            }
        }
        if let Some(deadline) = self.deadline {
            sleep_until(deadline).await;
        }
    }

    /// Removes expired records from `DemoNetwork`, and notifies its receivers.
    pub(super) fn publish(&mut self) {
        self.deadline = None;
        let expired = self.statistics.expiry.lock().take_expired(Instant::now());
        self.statistics.demo.send_modify(|demo| {
            if expired.is_empty() {
                return;
            }
            for RecordAtNode { node_index, provider, key } in expired {
                match provider {
                    Some(provider) => demo.set_provider_holder(node_index, &key, provider, false),
                    None => demo.set_holder(node_index, RecordKind::Value, &key, false),
                }
            }
            self.statistics.report_copies(|follower, now| follower.explain(demo, CopyCause::Expiry, now));
        });
    }
}

/// Applies a statistic to `demo`. Returns an event if a node has started, or a guest has joined or left.
fn apply_statistic(
    demo: &mut DemoNetwork,
    collector: &StatisticsCollector,
    node_index: NodeIndex,
    statistic: Statistic,
) -> Option<Event> {
    match statistic {
        // A node that wakes up already counted as running.
        Statistic::Ready if demo.nodes[node_index].state == LifecycleState::Running => {}
        Statistic::Ready => {
            demo.set_state(node_index, LifecycleState::Running);
            collector.report_copies(|follower, _| follower.on_started(demo, node_index, collector.k));
            return Some(Event::NodeStarted {
                name: node_index.to_string(),
                peer: demo.nodes[node_index].peer,
                decimal: demo.has_decimal_ids,
            });
        }
        Statistic::Joined => {
            collector.report_copies(|follower, _| follower.on_joined(demo, node_index, collector.k));
            if demo.ids.is_some() {
                let _ = collector.joined_tx.send(node_index);
            }
        }
        Statistic::Mode(mode) => demo.nodes[node_index].is_client = mode == Mode::Client,
        Statistic::Connections(count) => demo.nodes[node_index].connection_count = count,
        Statistic::Table(entries) => demo.nodes[node_index].table_size = entries,
        Statistic::RequestReceived => demo.nodes[node_index].requests_served += 1,
        Statistic::Sending { query, is_typed, kind, key, to } => {
            let target = Target { holding: kind, key };
            collector.follower.lock().on_sending((demo.nodes[node_index].peer, to), query, &target, is_typed);
        }
        Statistic::Store(event) => {
            apply_store_event(demo, collector, node_index, &event);
            collector.report_copies(|follower, now| follower.on_store_event(demo, node_index, &event, now));
        }
        Statistic::PeerConnected { peer, address } => {
            let address = strip_peer_id(address);
            let is_guest = demo.index_of(&peer).is_none();
            if is_guest && demo.guests.on_connected(node_index, peer, address.clone()) {
                return Some(Event::GuestJoined { peer, address });
            }
        }
        Statistic::Identified { peer, agent, address, is_server } => {
            demo.guests.on_identified(&peer, agent, address.map(strip_peer_id), is_server);
        }
        Statistic::DirectClientId(asker) => demo.guests.add_probe_client(asker),
        Statistic::PeerDisconnected(peer) => {
            if demo.guests.on_disconnected(node_index, &peer) {
                return Some(Event::GuestLeft { peer, failure: Failure::Closed });
            }
        }
        Statistic::DialFailed { peer, failure } => {
            if demo.guests.on_dial_failed(&peer) {
                return Some(Event::GuestLeft { peer, failure });
            }
        }
    }
    None
}

/// Updates which records a node holds, and when they expire, after a change in its store.
fn apply_store_event(
    demo: &mut DemoNetwork,
    collector: &StatisticsCollector,
    node_index: NodeIndex,
    event: &NodeEvent,
) {
    let mut expiry = collector.expiry.lock();
    let mut update_expiry = |key: &Key, provider, expires_in: Option<Duration>| {
        let record = RecordAtNode { node_index, provider, key: key.clone() };
        match expires_in {
            Some(remaining) => expiry.insert(record, Instant::now() + remaining),
            None => expiry.remove(&record),
        }
    };

    match event {
        NodeEvent::RecordStored(record) => {
            let is_publisher = record.publisher == Some(demo.nodes[node_index].peer);
            demo.on_value_stored(node_index, record, collector.clock.now());
            if !is_publisher && demo.publishers(&record.key).contains(&node_index) {
                demo.on_value_overwritten(node_index, &record.key);
            }
            demo.set_publisher(node_index, &record.key, is_publisher);
            update_expiry(&record.key, None, record.expires_in);
        }
        NodeEvent::RecordExpired { key, why } if *why != Some(RemovalReason::Replaced) => {
            demo.set_holder(node_index, RecordKind::Value, key, false);
            demo.set_publisher(node_index, key, false);
            update_expiry(key, None, None);
        }
        NodeEvent::ProviderAdded(record) => {
            demo.on_provider_record(node_index, &record.key, record.peer, true, collector.clock.now());
            let expires_at = record.expires_in.map(|remaining| collector.clock.now().after(remaining));
            demo.set_provider_expiry(node_index, &record.key, record.peer, expires_at);
            update_expiry(&record.key, Some(record.peer), record.expires_in);
        }
        NodeEvent::ProviderExpired { key, peer, .. } => {
            demo.on_provider_record(node_index, key, *peer, false, collector.clock.now());
            update_expiry(key, Some(*peer), None);
        }
        // The node refused a record, or is about to store a replacement.
        _ => {}
    }
}
