//! Republishes the records that this node published in earlier runs.
//!
//! kad measures its intervals from the start of the process, so a node that restarts daily would never republish.
//! Records published in the current run are left to kad. The exception is IPNS records, which need a check for newer
//! versions every time.
//!
//! Values are looked up before they are republished. If the data directory was restored from a backup, other peers may
//! hold a newer value from this node.
//!
//! Other peers may have restarted too, and lost their copies. So after a start, a value is republished early if its
//! lookup finds copies missing, and provider records and IPNS records are always sent again.

use std::{
    mem,
    time::{Duration, SystemTime},
};

use libp2p::kad::{
    self, AddProviderOk, GetRecordOk, NodeStatus, PeerRecord, PutRecordError, PutRecordOk, QueryResult, Quorum, Record,
    RecordKey,
};
use tokio::time::{Instant, Interval};
use tracing::info;

use super::{FollowUp, Queries, ipns::CheckTrigger};
use crate::{
    dht::{Key, Kind, name::display_key},
    event::{CopyKind, DataWarning, Warning},
    node::{
        Config,
        context::Context,
        log_target,
        store::{Store, record_key},
        timing::{await_if_some, delaying_interval},
    },
    time_of_day,
};

/// How often the queue is scanned for due records.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The limit on concurrent queries, so that a full store does not flood the network.
const MAX_PARALLEL_QUERIES: usize = 10;
/// The delay before retrying a record that no peer accepted.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);
/// How much older than its true age a value may appear. Peers round the remaining TTL down to whole seconds each time
/// they send it.
const TTL_ROUNDING_TOLERANCE: Duration = Duration::from_secs(3);

/// The records of this node that kad does not republish by itself.
#[derive(Default)]
pub(super) struct RepublishQueue {
    records: Vec<QueuedRecord>,
    /// The records that are currently being checked or published. This list stays short even if the store is large.
    running: Vec<(kad::QueryId, QueuedRecord)>,
    /// Triggers the scan for due records and the check of the data directory. `None` if neither is needed.
    timer: Option<Interval>,
}

struct QueuedRecord {
    kind: CopyKind,
    key: Key,
    due: SystemTime,
    /// Present until peers have been queried for a newer value from this node.
    check: Option<FreshnessCheck>,
    /// The earliest time for the next attempt, if the last one failed.
    retry_at: Option<Instant>,
    /// Whether the check has found copies missing, so that the value is sent before it is due.
    has_missing_copies: bool,
}

impl QueuedRecord {
    /// Creates an entry for a value that needs no freshness check.
    fn value(key: Key, due: SystemTime) -> Self {
        Self { kind: CopyKind::Value, key, due, check: None, retry_at: None, has_missing_copies: false }
    }

    fn is_for(&self, kind: CopyKind, key: &Key) -> bool {
        self.kind == kind && self.key == *key
    }
}

/// What peers hold under the key of one of this node's values.
#[derive(Default)]
struct FreshnessCheck {
    /// The latest value that has this node as its publisher.
    latest: Option<RemoteValue>,
    /// The number of peers that hold the same value as this node, from any publisher.
    copies: usize,
    /// Whether a peer holds a different value, from any publisher.
    has_other_value: bool,
}

struct RemoteValue {
    value: Vec<u8>,
    expires: Option<std::time::Instant>,
    /// The number of peers that returned this value.
    holders: usize,
}

impl FreshnessCheck {
    /// Returns whether fewer than `expected` peers hold the value, and sending it again would overwrite nothing.
    fn has_missing_copies(&self, expected: usize) -> bool {
        self.copies < expected && !self.has_other_value
    }

    fn on_own_record_found(&mut self, record: &Record) {
        match &mut self.latest {
            Some(latest) if latest.value == record.value => {
                latest.expires = latest.expires.max(record.expires);
                latest.holders += 1;
            }
            // All values have the same TTL, so the one that expires last was published last.
            Some(latest) if latest.expires >= record.expires => {}
            _ => self.latest = Some(RemoteValue { value: record.value.clone(), expires: record.expires, holders: 1 }),
        }
    }
}

impl RemoteValue {
    /// Returns whether this value was published less than `age` ago. If that cannot be determined, it is assumed.
    fn is_younger_than(&self, age: Option<Duration>, ttl: Duration) -> bool {
        let Some(age) = age else { return true };
        let Some(expires) = self.expires else { return true };
        let remaining = expires.saturating_duration_since(std::time::Instant::now());
        remaining + age + TTL_ROUNDING_TOLERANCE > ttl
    }
}

impl RepublishQueue {
    /// Creates a queue with all records from the data directory.
    pub(super) fn new(config: &Config) -> Self {
        let Some(data) = &config.data else { return Self::default() };
        let me = config.identity.public().to_peer_id();
        let data = data.lock();

        let mut records = Vec::new();
        for (kind, key, _) in data.records() {
            let needs_check = kind == CopyKind::Value
                && data.was_sent(kind, key, &me)
                && !config.record_rules.requires_ipns_check(key.bytes());
            let due = data
                .last_sent(kind, key, &me)
                .filter(|_| needs_check)
                .and_then(|sent_at| sent_at.checked_add(config.republish_interval))
                .unwrap_or(SystemTime::UNIX_EPOCH);
            let check = needs_check.then(FreshnessCheck::default);
            records.push(QueuedRecord {
                kind,
                key: key.clone(),
                due,
                check,
                retry_at: None,
                has_missing_copies: false,
            });
        }
        Self { records, running: Vec::new(), timer: Some(delaying_interval(CHECK_INTERVAL)) }
    }

    /// Waits until the next scan for due records. Never completes if the queue is not needed.
    pub(super) async fn tick(&mut self) {
        await_if_some(self.timer.as_mut().map(Interval::tick)).await;
    }

    /// Schedules the value for `key` to be republished after `delay`, replacing any earlier schedule.
    pub(super) fn republish_after(&mut self, delay: Duration, key: Key) {
        self.records.retain(|queued| !queued.is_for(CopyKind::Value, &key));
        self.records.push(QueuedRecord::value(key, time_of_day::now() + delay));
        self.timer.get_or_insert_with(|| delaying_interval(CHECK_INTERVAL));
    }

    pub(super) fn has_value(&self, key: &Key) -> bool {
        self.records.iter().any(|queued| queued.is_for(CopyKind::Value, key))
    }

    /// Returns the kind to report for a query, if this queue started it to republish a record.
    pub(super) fn query_kind(&self, id: kad::QueryId) -> Option<Kind> {
        let (_, queued) = self.running.iter().find(|(query, queued)| *query == id && queued.check.is_none())?;
        Some(match queued.kind {
            CopyKind::Value => Kind::Republish,
            CopyKind::Provider => Kind::Reprovide,
        })
    }

    /// Removes and returns the records that are ready to be checked or published, up to the concurrency limit. Running
    /// IPNS checks count against that limit.
    fn take_due(&mut self, running_ipns_checks: usize) -> Vec<QueuedRecord> {
        let wall_clock = time_of_day::now();
        let now = Instant::now();
        let is_ready = |queued: &mut QueuedRecord| {
            let is_due = queued.check.is_some() || queued.has_missing_copies || queued.due <= wall_clock;
            is_due && queued.retry_at.is_none_or(|retry_at| retry_at <= now)
        };

        let capacity = MAX_PARALLEL_QUERIES.saturating_sub(self.running.len() + running_ipns_checks);
        self.records.extract_if(.., is_ready).take(capacity).collect()
    }
}

impl Queries {
    /// Checks the data directory, then republishes the due records if a peer in the routing table is connected.
    pub(super) fn republish_due_records(&mut self, ctx: &mut Context) {
        check_data_dir(ctx);
        if ctx.kademlia().is_paused() || !has_connected_table_entry(ctx) {
            return;
        }

        let running_ipns_checks =
            self.follow_ups.values().filter(|follow_up| matches!(follow_up, FollowUp::IpnsCheck(_))).count();
        for queued in self.republish_queue.take_due(running_ipns_checks) {
            self.start_republishing(ctx, queued);
        }
    }

    /// Starts the query that checks or publishes a record.
    fn start_republishing(&mut self, ctx: &mut Context, queued: QueuedRecord) {
        let key = record_key(&queued.key);
        if queued.kind == CopyKind::Value && ctx.config.record_rules.requires_ipns_check(queued.key.bytes()) {
            if let Some(value) = ctx.kad().store_mut().own_value(&key) {
                self.start_ipns_check(ctx, queued.key, value, CheckTrigger::Republish);
            }
            return;
        }
        if queued.kind == CopyKind::Value && self.unsent.was_rejected(&queued.key) {
            self.look_up_other_servers(ctx, queued.key);
            return;
        }

        let query = ctx.try_start_query(|kad| match queued.kind {
            CopyKind::Value if queued.check.is_some() => {
                kad.store_mut().own_value(&key)?;
                Some(kad.get_record(key))
            }
            CopyKind::Value => put_own_value(kad, key),
            CopyKind::Provider if kad.store_mut().is_provided(&key) => kad.start_providing(key).ok(),
            CopyKind::Provider => None,
        });
        // No query is started if the record has been removed, or replaced by another peer's value.
        if let Some(query) = query {
            let action = if queued.check.is_some() { "looking for a newer value" } else { "republishing a record" };
            info!(
                target: log_target::REPUBLISH,
                node = %ctx.local_peer_id,
                key = display_key(&queued.key),
                kind = ?queued.kind,
                "{action}"
            );
            self.republish_queue.running.push((query, queued));
        }
    }

    /// Republishes an IPNS record after the check has found no newer version.
    pub(super) fn republish_ipns_record(&mut self, ctx: &mut Context, key: Key) {
        if self.unsent.was_rejected(&key) {
            self.look_up_other_servers(ctx, key);
        } else if let Some(query) = ctx.try_start_query(|kad| put_own_value(kad, record_key(&key))) {
            info!(
                target: log_target::REPUBLISH,
                node = %ctx.local_peer_id,
                key = display_key(&key),
                "republishing an IPNS record"
            );
            ctx.kad().store_mut().suspend_republish(&record_key(&key));
            self.republish_queue.running.push((query, QueuedRecord::value(key, time_of_day::now())));
        }
    }

    /// Passes a value that a peer has returned to the query's freshness check, if it has one.
    pub(super) fn on_own_value_found(&mut self, ctx: &mut Context, id: kad::QueryId, result: &QueryResult) {
        let QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(PeerRecord { peer: Some(_), record }))) = result else {
            return;
        };
        let Some((_, queued)) = self.republish_queue.running.iter_mut().find(|(query, _)| *query == id) else { return };
        let Some(check) = &mut queued.check else { return };

        if ctx.kad().store_mut().own_value(&record.key).is_some_and(|ours| ours == record.value) {
            check.copies += 1;
        } else {
            check.has_other_value = true;
        }
        if record.publisher == Some(ctx.local_peer_id) {
            check.on_own_record_found(record);
        }
    }

    /// Requeues a checked value, or marks it as outdated if peers hold a newer one. `responses` is the number of peers
    /// that were checked.
    fn finish_freshness_check(
        &mut self,
        ctx: &mut Context,
        queued: QueuedRecord,
        check: FreshnessCheck,
        responses: u32,
    ) {
        let has_missing_copies = check.has_missing_copies(ctx.config.k.min(responses as usize));
        let Some(data) = &ctx.config.data else { return };
        let key = queued.key.clone();
        let kad_key = record_key(&key);

        let data = data.lock();
        // A value that the user has stored again during the check counts as unsent, and cannot be outdated.
        let ours = if data.was_sent(CopyKind::Value, &key, &ctx.local_peer_id) {
            data.value(&key).map(<[u8]>::to_vec)
        } else {
            None
        };
        let sent_at = data.last_sent(CopyKind::Value, &key, &ctx.local_peer_id);
        drop(data);

        // A different value is not necessarily newer: a peer that was offline during the last `put` has an older one.
        let age = sent_at.and_then(|sent_at| time_of_day::now().duration_since(sent_at).ok());
        if let Some(ours) = ours
            && let Some(latest) = check.latest
            && latest.value != ours
            && latest.is_younger_than(age, ctx.config.record_ttl)
        {
            info!(
                target: log_target::REPUBLISH,
                node = %ctx.local_peer_id,
                key = display_key(&key),
                "not republishing an outdated value"
            );
            ctx.kad().store_mut().mark_outdated(&kad_key);
            ctx.warn(Warning::Data(DataWarning::Outdated { key, ours, theirs: latest.value, peers: latest.holders }));
        } else {
            ctx.kad().store_mut().allow_republish(&kad_key);
            if has_missing_copies {
                // This goes to the front, because the remaining checks may take a long time.
                self.republish_queue.records.insert(0, QueuedRecord { has_missing_copies, ..queued });
            } else {
                self.republish_queue.records.push(queued);
            }
        }
    }

    /// Updates the queue after any query has finished. `responses` is the number of successful requests.
    pub(super) fn update_republish_queue(
        &mut self,
        ctx: &mut Context,
        id: kad::QueryId,
        result: Option<&QueryResult>,
        responses: u32,
    ) {
        if let Some((kind, key)) = result.and_then(|result| published_record(result, responses)) {
            self.on_record_published(ctx, kind, Key::new(key.to_vec()));
        }

        let Some(index) = self.republish_queue.running.iter().position(|(query, _)| *query == id) else { return };
        let (_, mut queued) = self.republish_queue.running.swap_remove(index);
        if responses > 0
            && let Some(check) = queued.check.take()
        {
            self.finish_freshness_check(ctx, queued, check, responses);
        } else {
            if mem::take(&mut queued.has_missing_copies) {
                // By the next attempt, another peer may have published a different value.
                queued.check = Some(FreshnessCheck::default());
            }
            queued.retry_at = Some(Instant::now() + RETRY_DELAY);
            self.republish_queue.records.push(queued);
        }
    }

    fn on_record_published(&mut self, ctx: &mut Context, kind: CopyKind, key: Key) {
        if let Some(data) = &ctx.config.data {
            // If this write fails, the record is merely published again after the next start.
            let _ = data.lock().mark_sent(kind, &key, ctx.local_peer_id);
        }
        self.republish_queue.records.retain(|queued| !queued.is_for(kind, &key));
        self.republish_queue.running.retain(|(_, queued)| !queued.is_for(kind, &key));

        if kind != CopyKind::Value {
            return;
        }
        if ctx.config.record_rules.requires_ipns_check(key.bytes()) {
            self.republish_queue.republish_after(ctx.config.republish_interval, key);
        } else {
            // The value has just been published, so the result of any earlier check is obsolete.
            ctx.kad().store_mut().allow_republish(&record_key(&key));
        }
    }
}

fn check_data_dir(ctx: &mut Context) {
    let Some(data) = &ctx.config.data else { return };
    let warnings = {
        let mut data = data.lock();
        data.check_journal();
        data.take_warnings()
    };
    for warning in warnings {
        ctx.warn(warning);
    }
}

fn has_connected_table_entry(ctx: &mut Context) -> bool {
    ctx.kad().kbuckets().any(|bucket| bucket.iter().any(|entry| entry.status == NodeStatus::Connected))
}

fn put_own_value(kad: &mut kad::Behaviour<Store>, key: RecordKey) -> Option<kad::QueryId> {
    let value = kad.store_mut().own_value(&key)?;
    kad.put_record(Record::new(key, value), Quorum::All).ok()
}

/// Returns the record that a finished query has published, if it reached at least one peer.
fn published_record(result: &QueryResult, responses: u32) -> Option<(CopyKind, &RecordKey)> {
    match result {
        QueryResult::PutRecord(result) | QueryResult::RepublishRecord(result) => match result {
            Ok(PutRecordOk { key }) => Some((CopyKind::Value, key)),
            Err(PutRecordError::QuorumFailed { key, success, .. } | PutRecordError::Timeout { key, success, .. }) => {
                (!success.is_empty()).then_some((CopyKind::Value, key))
            }
        },
        QueryResult::StartProviding(Ok(AddProviderOk { key }))
        | QueryResult::RepublishProvider(Ok(AddProviderOk { key }))
            if responses > 0 =>
        {
            Some((CopyKind::Provider, key))
        }
        _ => None,
    }
}
