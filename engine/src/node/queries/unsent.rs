//! Sends the records of `put` and `provide` that reached no peer, as soon as a server is connected. kad would send
//! them only when it next republishes, 12 to 22 hours later.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use libp2p::kad::{self, Quorum, Record};
use tokio::time::Instant;
use tracing::info;

use super::{FollowUp, Queries, StoredValue};
use crate::{
    dht::{Failure, Key, Kind, NodeEvent, Phase, Rpc, RpcKind, name::display_key},
    event::{CopyKind, Event, OwnRecord},
    node::{context::Context, log_target, routing::table, store::record_key},
};

/// The limit on concurrent retries, so that a full store does not flood the first server.
const MAX_PARALLEL_RETRIES: usize = 10;
/// The delay after a retry that failed although a server was connected. It doubles with each further failure.
const MIN_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_secs(5 * 60);

/// The records that have reached no peer yet. The store's limit on records also bounds their number.
#[derive(Default)]
pub(super) struct UnsentQueue {
    records: BTreeMap<OwnRecord, Stage>,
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
    has_reached_peer: bool,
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

    /// Records whether a request has delivered its record. A peer that rejects a value also counts as reached, because
    /// sending the value again would not change its decision.
    pub(super) fn on_rpc(&mut self, id: kad::QueryId, rpc: &Rpc) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        let is_delivered = match (rpc.kind, &rpc.phase) {
            // `ADD_PROVIDER` has no response, so sending it is all that can be observed.
            (RpcKind::AddProvider, Phase::Asked { .. }) | (RpcKind::PutValue, Phase::Answered { .. }) => true,
            (RpcKind::PutValue, Phase::Failed { failure }) => matches!(failure, Failure::Reset | Failure::WrongMessage),
            _ => false,
        };
        attempt.has_reached_peer |= is_delivered;
    }

    fn start_backoff(&mut self) {
        // Retries that fail together count as one failure.
        if self.backoff_until.is_none() {
            self.backoff = (self.backoff * 2).clamp(MIN_BACKOFF, MAX_BACKOFF);
            self.backoff_until = Some(Instant::now() + self.backoff);
        }
    }

    /// Returns the waiting records for which there is room among the running retries.
    fn next_batch(&self) -> Vec<OwnRecord> {
        let running = self.attempts.values().filter(|attempt| attempt.origin == Origin::Retry).count();
        let capacity = MAX_PARALLEL_RETRIES.saturating_sub(running);
        self.records
            .iter()
            .filter(|(_, stage)| **stage == Stage::Waiting)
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
        self.unsent.attempts.entry(id).or_insert(Attempt { record, origin, has_reached_peer: false });
    }

    /// Queues the record of a finished query if it reached no peer, or confirms that a queued record was sent. The
    /// query's result mentions both, so this must run before the end of the query is reported.
    pub(super) fn finish_publication(&mut self, ctx: &mut Context, id: kad::QueryId) {
        let Some(Attempt { record, origin, has_reached_peer }) = self.unsent.attempts.remove(&id) else { return };
        let query = self.ids.get(id);
        if has_reached_peer {
            if self.unsent.records.remove(&record).is_some() {
                ctx.emit(Event::RecordSent { key: record.key, kind: record.kind, query });
            }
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
        if self.unsent.records.remove(&record).is_none() {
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
        if is_blocked || self.unsent.records.is_empty() {
            return;
        }

        let batch = self.unsent.next_batch();
        if batch.is_empty() || !is_connected_to_server(ctx) {
            return;
        }
        for record in batch {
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
        let attempt = Attempt { record: record.clone(), origin: Origin::Retry, has_reached_peer: false };
        self.unsent.attempts.insert(id, attempt);
        Some(Stage::Sending)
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

fn is_connected_to_server(ctx: &mut Context) -> bool {
    let connected: Vec<_> = ctx.swarm.connected_peers().copied().collect();
    connected.iter().any(|peer| table::contains(ctx, peer))
}

fn is_publisher_of(ctx: &mut Context, record: &OwnRecord) -> bool {
    let key = record_key(&record.key);
    let store = ctx.kad().store_mut();
    match record.kind {
        CopyKind::Value => store.own_value(&key).is_some(),
        CopyKind::Provider => store.is_provided(&key),
    }
}
