//! Republishes this node's own records of earlier runs when they are due. kad counts its intervals from the start of
//! the process, so a node that restarts every day would never republish. What was published in this run is left to kad,
//! except records of IPNS names, which are compared with those of other peers each time (`newer.rs`).
//!
//! Values are looked up first: if the data folder was restored from a backup, other peers can have newer ones of this node.

use std::time::{Duration, SystemTime};

use libp2p::kad::{
    self, AddProviderOk, GetRecordOk, NodeStatus, PutRecordError, PutRecordOk, QueryResult, Quorum, Record, RecordKey,
};
use tokio::time::{Instant, Interval};

use super::{Config, Node, perform::record_key, queries::FollowUp, store::Store, timing::every};
use crate::{
    dht::{CopyKind, DataWarning, Key, Kind, Warning},
    time_of_day,
};

/// How often due records are looked for.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most queries at a time, so that a full store does not flood the network.
const PARALLEL: usize = 10;
/// The time until a record is sent again that no peer took.
const RETRY: Duration = Duration::from_secs(5 * 60);
/// How much earlier a value may seem to be published than it was: peers send the rest of its life in whole seconds, and
/// round down each time.
const ROUNDING: Duration = Duration::from_secs(3);

/// The own records that kad does not republish.
#[derive(Default)]
pub(super) struct Overdue {
    records: Vec<Waiting>,
    /// Those that are being checked or published, by their query: few, whatever the folder has.
    running: Vec<(kad::QueryId, Waiting)>,
    /// When to look for due records, and at the data folder; none if there are neither.
    pub(super) look: Option<Interval>,
}

struct Waiting {
    kind: CopyKind,
    key: Key,
    due: SystemTime,
    /// Set until other peers have been asked whether they have a newer value of this node.
    check: Option<Check>,
    /// Set after an attempt.
    rests_until: Option<Instant>,
}

/// What other peers returned that names this node as its publisher.
#[derive(Default)]
struct Check {
    /// The value that was published last, with the time when it expires.
    latest: Option<(Vec<u8>, Option<std::time::Instant>)>,
    /// How many peers returned it.
    peers: usize,
}

impl Check {
    fn note(&mut self, record: &Record) {
        match &mut self.latest {
            Some((value, expires)) if *value == record.value => {
                *expires = record.expires.max(*expires);
                self.peers += 1;
            }
            Some((_, expires)) if *expires >= record.expires => {}
            latest => {
                *latest = Some((record.value.clone(), record.expires));
                self.peers = 1;
            }
        }
    }
}

impl Overdue {
    pub(super) fn of(config: &Config) -> Self {
        let Some(data) = &config.data else { return Self::default() };
        let me = config.identity.public().to_peer_id();
        let data = data.lock();
        let waiting = |(kind, key, _): (CopyKind, &Key, &[u8])| {
            let interval = if kind == CopyKind::Value { config.republish } else { config.reprovide() };
            let due = data.last_sent(kind, key, &me).and_then(|sent| sent.checked_add(interval));
            let due = due.unwrap_or(SystemTime::UNIX_EPOCH);
            let is_checked =
                kind == CopyKind::Value && data.was_sent(kind, key, &me) && !config.records.compares(key.bytes());
            let check = is_checked.then(Check::default);
            Waiting { kind, key: key.clone(), due, check, rests_until: None }
        };
        let records = data.records().map(waiting).collect();
        Self { records, running: Vec::new(), look: Some(every(CHECK_INTERVAL)) }
    }

    /// Notes that this node publishes the value of a key again after some time.
    pub(super) fn republish_after(&mut self, interval: Duration, key: Key) {
        self.records.retain(|waiting| (waiting.kind, &waiting.key) != (CopyKind::Value, &key));
        let due = time_of_day::now() + interval;
        self.records.push(Waiting { kind: CopyKind::Value, key, due, check: None, rests_until: None });
        self.look.get_or_insert_with(|| every(CHECK_INTERVAL));
    }

    /// Returns the kind of a query that republishes a record.
    pub(super) fn kind(&self, id: kad::QueryId) -> Option<Kind> {
        let (_, waiting) = self.running.iter().find(|(query, waiting)| *query == id && waiting.check.is_none())?;
        Some(if waiting.kind == CopyKind::Value { Kind::Republish } else { Kind::Reprovide })
    }

    /// Returns the records that can be checked or published now, as far as there may be more queries.
    fn take_due(&mut self, comparisons: usize) -> Vec<Waiting> {
        let (now, instant) = (time_of_day::now(), Instant::now());
        let is_due = |waiting: &mut Waiting| {
            let is_due = waiting.check.is_some() || waiting.due <= now;
            is_due && waiting.rests_until.is_none_or(|until| until <= instant)
        };
        self.records.extract_if(.., is_due).take(PARALLEL.saturating_sub(self.running.len() + comparisons)).collect()
    }
}

impl Node {
    /// Checks the data folder. Publishes what is due, if a peer of the routing table is connected.
    pub(super) fn send_overdue(&mut self) {
        if let Some(data) = &self.config.data {
            let mut data = data.lock();
            data.check();
            let warnings = data.take_warnings();
            drop(data);
            for warning in warnings {
                self.warn(warning);
            }
        }
        let is_reached = |kad: &mut kad::Behaviour<_>| {
            kad.kbuckets().any(|bucket| bucket.iter().any(|entry| entry.status == NodeStatus::Connected))
        };
        if self.swarm.behaviour().kad.is_paused() || !is_reached(self.kad()) {
            return;
        }
        let comparisons = self.follow_ups.values().filter(|it| matches!(it, FollowUp::Comparison(_))).count();
        for waiting in self.overdue.take_due(comparisons) {
            let key = record_key(&waiting.key);
            if waiting.kind == CopyKind::Value && self.config.records.compares(waiting.key.bytes()) {
                if let Some(value) = self.kad().store_mut().own_value(&key) {
                    self.compare(waiting.key, value, None);
                }
                continue;
            }
            let query = self.start_own(|kad| match waiting.kind {
                CopyKind::Value if waiting.check.is_some() => {
                    kad.store_mut().own_value(&key).map(|_| kad.get_record(key))
                }
                CopyKind::Value => republish(kad, key),
                CopyKind::Provider if kad.store_mut().is_provided(&key) => kad.start_providing(key).ok(),
                CopyKind::Provider => None,
            });
            // Without a query, it was removed, or another peer's value replaced it.
            self.overdue.running.extend(query.map(|query| (query, waiting)));
        }
    }

    /// Republishes the record of a name, after no peer had a newer one.
    pub(super) fn republish_compared(&mut self, key: Key) {
        if let Some(query) = self.start_own(|kad| republish(kad, record_key(&key))) {
            self.kad().store_mut().hold_back(&record_key(&key));
            let due = time_of_day::now();
            let waiting = Waiting { kind: CopyKind::Value, key, due, check: None, rests_until: None };
            self.overdue.running.push((query, waiting));
        }
    }

    /// Notes a value that a peer returned, if it is about a record that is being checked.
    pub(super) fn note_own_value(&mut self, id: kad::QueryId, result: &QueryResult) {
        let QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) = result else { return };
        if found.peer.is_some() && found.record.publisher == Some(self.me) {
            let running = self.overdue.running.iter_mut().find(|(query, _)| *query == id);
            if let Some(check) = running.and_then(|(_, waiting)| waiting.check.as_mut()) {
                check.note(&found.record);
            }
        }
    }

    /// Handles the end of a query that looked for a newer value of this node.
    fn end_check(&mut self, waiting: Waiting, Check { latest, peers }: Check) {
        let Some(data) = &self.config.data else { return };
        let (key, record) = (waiting.key.clone(), record_key(&waiting.key));
        let data = data.lock();
        let is_earlier = data.was_sent(CopyKind::Value, &key, &self.me); // not if it was stored again meanwhile
        let ours = data.value(&key).filter(|_| is_earlier).map(<[u8]>::to_vec);
        let sent = data.last_sent(CopyKind::Value, &key, &self.me);
        drop(data);
        // A peer that was away when ours was stored still has an older one, which expires earlier.
        let age = sent.and_then(|sent| time_of_day::now().duration_since(sent).ok());
        let is_newer = |expires: Option<std::time::Instant>| {
            let left = expires.map(|expires| expires.saturating_duration_since(std::time::Instant::now()));
            left.zip(age).is_none_or(|(left, age)| left + age + ROUNDING > self.config.record_ttl)
        };
        match (ours, latest) {
            (Some(ours), Some((theirs, expires))) if ours != theirs && is_newer(expires) => {
                self.kad().store_mut().note_outdated(&record);
                self.warn(Warning::Data(DataWarning::Outdated { key, ours, theirs, peers }));
            }
            _ => {
                self.kad().store_mut().confirm(&record);
                self.overdue.records.push(waiting);
            }
        }
    }

    /// Notes when a finished query has published an own record, or has checked one.
    pub(super) fn note_sent(&mut self, id: kad::QueryId, result: Option<&QueryResult>, answered: u32) {
        let sent = result.and_then(|result| sent(result, answered));
        if let Some((kind, key)) = sent {
            let key = Key::new(key.to_vec());
            if let Some(data) = &self.config.data {
                let _ = data.lock().sent(kind, &key, self.me); // if this fails, the next start sends it again
            }
            let is_other = |waiting: &Waiting| (waiting.kind, &waiting.key) != (kind, &key);
            self.overdue.records.retain(is_other);
            self.overdue.running.retain(|(_, waiting)| is_other(waiting));
            if kind == CopyKind::Value && self.config.records.compares(key.bytes()) {
                self.overdue.republish_after(self.config.republish, key);
            } else if kind == CopyKind::Value {
                self.kad().store_mut().confirm(&record_key(&key)); // stored again, whatever a check has found
            }
        }
        let Some(nth) = self.overdue.running.iter().position(|(query, _)| *query == id) else { return };
        let (_, mut waiting) = self.overdue.running.swap_remove(nth);
        if let Some(check) = waiting.check.take_if(|_| answered > 0) {
            return self.end_check(waiting, check);
        }
        waiting.rests_until = Some(Instant::now() + RETRY);
        self.overdue.records.push(waiting);
    }
}

fn republish(kad: &mut kad::Behaviour<Store>, key: RecordKey) -> Option<kad::QueryId> {
    let value = kad.store_mut().own_value(&key)?;
    kad.put_record(Record::new(key, value), Quorum::All).ok()
}

/// Returns what a finished query has published, if it reached any peer.
fn sent(result: &QueryResult, answered: u32) -> Option<(CopyKind, &RecordKey)> {
    match result {
        QueryResult::PutRecord(result) | QueryResult::RepublishRecord(result) => match result {
            Ok(PutRecordOk { key }) => Some((CopyKind::Value, key)),
            Err(PutRecordError::QuorumFailed { key, success, .. } | PutRecordError::Timeout { key, success, .. }) => {
                (!success.is_empty()).then_some((CopyKind::Value, key))
            }
        },
        QueryResult::StartProviding(Ok(AddProviderOk { key }))
        | QueryResult::RepublishProvider(Ok(AddProviderOk { key })) => {
            (answered > 0).then_some((CopyKind::Provider, key))
        }
        _ => None,
    }
}
