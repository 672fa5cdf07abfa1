//! Sends the records of `put` and `provide` that reached no peer, as soon as a server is connected. kad would send
//! them only when it next republishes, 12 to 22 hours later.
//!
//! The first server may reject a value, as Kubo does with most. The value then waits for a few other servers.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use libp2p::kad::{self, Quorum, Record};
use tokio::time::Instant;
use tracing::info;

use super::{FollowUp, Queries, StoredValue};
use crate::{
    dht::{Failure, Key, Kind, NodeEvent, PeerId, Phase, QueryId, Rpc, RpcKind, name::display_key},
    event::{CopyKind, Event, OwnRecord},
    node::{context::Context, log_target, routing::table, store::record_key},
};

/// The limit on concurrent retries, so that a full store does not flood the first server.
const MAX_PARALLEL_RETRIES: usize = 10;
/// A value is given up once this many servers have rejected it, because the rest of the network probably would too.
const MAX_REJECTIONS: usize = 5;
/// The delay after a retry that failed although a server was connected. It doubles with each further failure.
const MIN_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_secs(5 * 60);

/// The records that have reached no peer yet. The store's limit on records also bounds their number.
#[derive(Default)]
pub(super) struct UnsentQueue {
    records: BTreeMap<OwnRecord, Stage>,
    /// The servers that have rejected each of the queued values. They are not sent that value again.
    rejections: HashMap<Key, HashSet<PeerId>>,
    /// All running queries that publish a record of this node.
    attempts: HashMap<kad::QueryId, Attempt>,
    backoff: Duration,
    backoff_until: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The record is sent as soon as a server is connected.
    Waiting,
    /// A query is sending the record.
    Sending,
    /// The republish queue is responsible for sending the record, and this queue only reports the result. This applies
    /// to records from the data directory, and to IPNS records, which need a check for newer versions.
    Delegated,
}

struct Attempt {
    record: OwnRecord,
    origin: Origin,
    is_delivered: bool,
    rejected_by: Vec<PeerId>,
}

impl Attempt {
    fn new(record: OwnRecord, origin: Origin) -> Self {
        Self { record, origin, is_delivered: false, rejected_by: Vec::new() }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Origin {
    Command,
    Retry,
    Republication,
}

impl UnsentQueue {
    /// Returns when retries may start again after a failed one.
    pub(super) fn backoff_until(&self) -> Option<Instant> {
        self.backoff_until
    }

    pub(super) fn end_backoff(&mut self) {
        self.backoff_until = None;
    }

    /// Allows retries at once, because earlier failures say nothing about a new peer in the routing table.
    pub(super) fn on_new_server(&mut self) {
        self.backoff = Duration::ZERO;
        self.backoff_until = None;
    }

    /// Records whether a request has delivered its record, or was rejected.
    pub(super) fn on_rpc(&mut self, id: kad::QueryId, rpc: &Rpc) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        match (rpc.kind, &rpc.phase) {
            // `ADD_PROVIDER` has no response, so sending it is all that can be observed.
            (RpcKind::AddProvider, Phase::Asked { .. }) | (RpcKind::PutValue, Phase::Answered { .. }) => {
                attempt.is_delivered = true;
            }
            (RpcKind::PutValue, Phase::Failed { failure: Failure::Reset | Failure::WrongMessage }) => {
                attempt.rejected_by.push(rpc.peer);
            }
            _ => {}
        }
    }

    /// Returns whether the value for `key` is queued, and a server has rejected it.
    pub(super) fn was_rejected(&self, key: &Key) -> bool {
        self.rejections.contains_key(key)
    }

    fn was_rejected_by(&self, record: &OwnRecord, peer: &PeerId) -> bool {
        record.kind == CopyKind::Value && self.rejections.get(&record.key).is_some_and(|peers| peers.contains(peer))
    }

    /// Removes a record from the queue. Returns whether it was queued.
    fn remove(&mut self, record: &OwnRecord) -> bool {
        if record.kind == CopyKind::Value {
            self.rejections.remove(&record.key);
        }
        self.records.remove(record).is_some()
    }

    fn start_backoff(&mut self) {
        // Retries that fail together count as one failure.
        if self.backoff_until.is_none() {
            self.backoff = (self.backoff * 2).clamp(MIN_BACKOFF, MAX_BACKOFF);
            self.backoff_until = Some(Instant::now() + self.backoff);
        }
    }

    /// Returns the waiting records that one of `servers` may accept, as far as there is room among the running retries
    /// and the `running_lookups` that precede some of them.
    fn next_batch(&self, servers: &[PeerId], running_lookups: usize) -> Vec<OwnRecord> {
        let running = self.attempts.values().filter(|attempt| attempt.origin == Origin::Retry).count();
        let capacity = MAX_PARALLEL_RETRIES.saturating_sub(running + running_lookups);
        self.records
            .iter()
            .filter(|(_, stage)| **stage == Stage::Waiting)
            .filter(|(record, _)| servers.iter().any(|server| !self.was_rejected_by(record, server)))
            .map(|(record, _)| record.clone())
            .take(capacity)
            .collect()
    }

    /// Stops tracking the retries of a record, and returns their queries.
    fn take_retries(&mut self, record: &OwnRecord) -> Vec<kad::QueryId> {
        self.attempts
            .extract_if(|_, attempt| attempt.origin == Origin::Retry && attempt.record == *record)
            .map(|(id, _)| id)
            .collect()
    }
}

impl Queries {
    /// Reports the records in the data directory that no earlier run has sent.
    pub(in crate::node) fn restore_unsent(&mut self, ctx: &mut Context) {
        if !retries_unsent(ctx) {
            return;
        }

        let Some(data) = &ctx.config.data else { return };
        let data = data.lock();
        let never_sent: Vec<OwnRecord> = data
            .records()
            .filter(|(kind, key, _)| !data.was_sent(*kind, key, &ctx.local_peer_id))
            .map(|(kind, key, _)| OwnRecord { kind, key: key.clone() })
            .collect();
        drop(data);

        for record in never_sent {
            ctx.emit(Event::RecordUnsent { key: record.key.clone(), kind: record.kind, query: None });
            self.unsent.records.insert(record, Stage::Delegated);
        }
    }

    /// Starts to track a new query if it publishes a record of this node.
    pub(super) fn track_publication(&mut self, ctx: &Context, id: kad::QueryId, kind: Kind, key: &Key) {
        let kind = match kind {
            Kind::Put | Kind::Republish => CopyKind::Value,
            Kind::Provide | Kind::Reprovide => CopyKind::Provider,
            _ => return,
        };
        if !retries_unsent(ctx) {
            return;
        }

        let origin = if self.commands.has_created(id) { Origin::Command } else { Origin::Republication };
        let record = OwnRecord { kind, key: key.clone() };
        self.unsent.attempts.entry(id).or_insert(Attempt::new(record, origin));
    }

    /// Queues the record of a finished query if it reached no peer, or confirms that a queued record was sent. The
    /// query's result mentions both, so this must run before the end of the query is reported.
    pub(super) fn finish_publication(&mut self, ctx: &mut Context, id: kad::QueryId) {
        let Some(Attempt { record, origin, is_delivered, rejected_by }) = self.unsent.attempts.remove(&id) else {
            return;
        };
        let query = self.ids.get(id);
        if is_delivered {
            if self.unsent.remove(&record) {
                ctx.emit(Event::RecordSent { key: record.key, kind: record.kind, query });
            }
            return;
        }
        if !rejected_by.is_empty() {
            self.on_value_rejected(ctx, record, rejected_by, query);
            return;
        }

        if origin == Origin::Command {
            // The record may have been removed or replaced while the query was running.
            if is_publisher_of(ctx, &record) {
                ctx.emit(Event::RecordUnsent { key: record.key.clone(), kind: record.kind, query });
                let stage = self.unsent.records.entry(record).or_insert(Stage::Waiting);
                if *stage == Stage::Delegated {
                    *stage = Stage::Waiting;
                }
            }
        } else if let Some(stage) = self.unsent.records.get_mut(&record) {
            *stage = Stage::Waiting;
            self.unsent.start_backoff();
        }
    }

    /// Keeps a queued value for other servers after all that received it have rejected it, or gives it up.
    fn on_value_rejected(&mut self, ctx: &mut Context, record: OwnRecord, peers: Vec<PeerId>, query: Option<QueryId>) {
        if self.unsent.records.contains_key(&record) || self.republish_queue.has_value(&record.key) {
            // The republish queue would send the value to the same peers again within minutes.
            self.republish_queue.republish_after(ctx.config.republish_interval, record.key.clone());
        }
        let Some(stage) = self.unsent.records.get_mut(&record) else { return };
        *stage = Stage::Waiting;
        // kad's own job cannot leave out any peers.
        ctx.kad().store_mut().suspend_republish(&record_key(&record.key));

        let rejections = self.unsent.rejections.entry(record.key.clone()).or_default();
        rejections.extend(peers);
        if rejections.len() < MAX_REJECTIONS {
            ctx.emit(Event::RecordUnsent { key: record.key, kind: record.kind, query });
        } else {
            self.unsent.remove(&record);
            ctx.emit(Event::RecordSent { key: record.key, kind: record.kind, query });
        }
    }

    /// Stops trying to send a record that has been removed from the store or replaced.
    pub(in crate::node) fn cancel_unsent_if_removed(&mut self, ctx: &mut Context, event: &NodeEvent) {
        match event {
            NodeEvent::RecordExpired { key, .. } => self.cancel_unsent(ctx, CopyKind::Value, key),
            NodeEvent::ProviderExpired { key, peer, .. } if *peer == ctx.local_peer_id => {
                self.cancel_unsent(ctx, CopyKind::Provider, key);
            }
            _ => {}
        }
    }

    /// Removes a record from the queue, and ends any retries that are sending it.
    pub(super) fn cancel_unsent(&mut self, ctx: &mut Context, kind: CopyKind, key: &Key) {
        let record = OwnRecord { kind, key: key.clone() };
        if !self.unsent.remove(&record) {
            return;
        }

        ctx.emit(Event::SendCanceled { key: key.clone(), kind });
        for retry in self.unsent.take_retries(&record) {
            // kad cannot abort a query. Ending the lookup limits the record to the peers that have already responded,
            // and keeps an old value from arriving after the one that replaces it.
            ctx.kademlia_mut().finish_lookup(retry);
        }
    }

    /// Sends waiting records if a peer of the routing table is connected.
    pub(in crate::node) fn send_unsent(&mut self, ctx: &mut Context) {
        let is_blocked = self.unsent.backoff_until.is_some() || ctx.kademlia().is_paused();
        if is_blocked || !self.unsent.records.values().any(|stage| *stage == Stage::Waiting) {
            return;
        }

        let servers = connected_servers(ctx);
        if servers.is_empty() {
            return;
        }
        let running_lookups =
            self.follow_ups.values().filter(|follow_up| matches!(follow_up, FollowUp::Resend(_))).count();
        for record in self.unsent.next_batch(&servers, running_lookups) {
            match self.start_retry(ctx, &record) {
                Some(stage) => {
                    self.unsent.records.insert(record, stage);
                }
                None => self.cancel_unsent(ctx, record.kind, &record.key),
            }
        }
    }

    /// Starts to send a record. Returns its new stage, or `None` if this node no longer publishes it.
    fn start_retry(&mut self, ctx: &mut Context, record: &OwnRecord) -> Option<Stage> {
        let key = record_key(&record.key);
        let started = match record.kind {
            CopyKind::Value => {
                let value = ctx.kad().store_mut().own_value(&key)?;
                if ctx.config.record_rules.requires_ipns_check(record.key.bytes()) {
                    self.republish_queue.republish_after(Duration::ZERO, record.key.clone());
                    return Some(Stage::Delegated);
                }
                if self.unsent.was_rejected(&record.key) {
                    self.look_up_other_servers(ctx, record.key.clone());
                    return Some(Stage::Sending);
                }
                self.start_put(ctx, record.key.clone(), value)
            }
            CopyKind::Provider => ctx.try_start_query(|kad| kad.start_providing(key).ok()),
        };

        let Some(id) = started else {
            // The store has refused the record, because the data directory cannot be written.
            self.unsent.start_backoff();
            return Some(Stage::Waiting);
        };
        info!(
            target: log_target::REPUBLISH,
            node = %ctx.local_peer_id,
            key = display_key(&record.key),
            kind = ?record.kind,
            "resending a record that reached no peer"
        );
        let attempt = Attempt::new(record.clone(), Origin::Retry);
        self.unsent.attempts.insert(id, attempt);
        Some(Stage::Sending)
    }

    /// Starts to send a rejected value by looking up its key. kad's own `put` cannot leave out any of the closest peers.
    pub(super) fn look_up_other_servers(&mut self, ctx: &mut Context, key: Key) {
        let target = key.bytes().to_vec();
        let k = ctx.k();
        self.start_internal_query(ctx, FollowUp::Resend(key), |kad| kad.get_n_closest_peers(target, k));
    }

    /// Sends a queued value to those of the `closest` peers that have not rejected it.
    pub(super) fn resend_rejected(&mut self, ctx: &mut Context, key: Key, mut closest: Vec<PeerId>) {
        let own = OwnRecord { kind: CopyKind::Value, key: key.clone() };
        // The value may have been delivered, removed or replaced during the lookup.
        if !self.unsent.was_rejected(&key) {
            return;
        }
        let Some(value) = ctx.kad().store_mut().own_value(&record_key(&key)) else { return };

        closest.retain(|peer| !self.unsent.was_rejected_by(&own, peer));
        if closest.is_empty() {
            self.unsent.records.insert(own, Stage::Waiting);
            self.unsent.start_backoff();
            return;
        }

        let record = Record { publisher: Some(ctx.local_peer_id), ..Record::new(record_key(&key), value.clone()) };
        if let Some(id) = ctx.try_start_query(|kad| Some(kad.put_record_to(record, closest.into_iter(), Quorum::All))) {
            self.follow_ups.insert(id, FollowUp::Store(StoredValue { key, value, unconfirmed: Vec::new() }));
            self.unsent.attempts.insert(id, Attempt::new(own, Origin::Retry));
        }
    }

    /// Sends a value with the same checks of the acknowledgments as the `put` command.
    fn start_put(&mut self, ctx: &mut Context, key: Key, value: Vec<u8>) -> Option<kad::QueryId> {
        let record = Record::new(record_key(&key), value.clone());
        let id = ctx.try_start_query(|kad| kad.put_record(record, Quorum::All).ok())?;
        let stored = StoredValue { key, value, unconfirmed: Vec::new() };
        self.follow_ups.insert(id, FollowUp::Store(stored));
        Some(id)
    }
}

fn retries_unsent(ctx: &Context) -> bool {
    ctx.config.policy.retries_unsent && !ctx.config.is_demo()
}

fn connected_servers(ctx: &mut Context) -> Vec<PeerId> {
    let mut connected: Vec<_> = ctx.swarm.connected_peers().copied().collect();
    connected.retain(|peer| table::contains(ctx, peer));
    connected
}

fn is_publisher_of(ctx: &mut Context, record: &OwnRecord) -> bool {
    let key = record_key(&record.key);
    let store = ctx.kad().store_mut();
    match record.kind {
        CopyKind::Value => store.own_value(&key).is_some(),
        CopyKind::Provider => store.is_provided(&key),
    }
}
