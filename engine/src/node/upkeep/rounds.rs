//! One round of work on a record: look up its key, adopt a newer value, and renew or repair the copies.

use std::{
    mem,
    ops::ControlFlow,
    time::{Duration, Instant},
};

use libp2p::kad::Record;

use super::{
    Action, FoundCopy, Job, JobResult, LocalNode, PeerKind, Report, Upkeep, can_be_sent,
    entry::Unsent,
    job::Purpose,
    repair::{Comparison, Repair},
};
use crate::{
    dht::{Key, PeerId, Position, Stamp},
    event::{RecordKind, RecordName, Warning},
    node::store::{HeldValue, Role, record_key},
};

/// An unsent value is given up once this many servers have refused it, because the others probably would too.
const MAX_REFUSALS: usize = 5;
/// The number of failed renewals in a row after which the user is warned.
const FAILURES_UNTIL_WARNING: u32 = 3;
/// Records tend to fail together, so one warning in this time stands for all of them.
const WARNING_INTERVAL: Duration = Duration::from_mins(10);

/// How a job has ended.
#[derive(Clone, Copy)]
enum Outcome<'a> {
    /// The closest peers hold the value, as far as this node can see to it.
    Done,
    /// A peer has accepted this node's record with a full TTL.
    Published,
    /// No peer has accepted this node's record, and these have refused it.
    Refused(&'a [PeerId]),
    /// No peer was reached, or not the ones that matter.
    Failed,
}

impl Upkeep {
    pub(super) fn start_round(&mut self, record: &RecordName, now: Instant) {
        let Some(entry) = self.schedule.get_mut(record) else { return };
        let is_renewal_due = entry.is_renewal_due(now);
        // A slow peer may hold a newer value.
        let is_decisive = record.kind == RecordKind::Value && entry.is_own() && (is_renewal_due || entry.was_away);
        let waiting_peers = mem::take(&mut entry.waiting_peers);
        let is_patient = !waiting_peers.is_empty() || is_decisive;
        let purpose = match &mut entry.unsent {
            Some(unsent) => {
                if is_renewal_due {
                    unsent.refused_by.clear();
                }
                if unsent.is_restored { Purpose::Renewal } else { Purpose::Retry }
            }
            None if is_renewal_due || !self.settings.is_versioned(record) => Purpose::Renewal,
            None => Purpose::Repair,
        };

        let Some(job) = self.start_job(record, purpose) else { return };
        let job = Job { is_patient, waiting_peers, ..job };
        self.actions.push(match record.kind {
            RecordKind::Value => Action::LookUp(job),
            RecordKind::Provider => Action::Announce(job),
        });
    }

    pub(super) fn start_job(&mut self, record: &RecordName, purpose: Purpose) -> Option<Job> {
        let generation = self.schedule.start(record)?;
        self.running_jobs += 1;
        Some(Job { record: record.clone(), generation, purpose, is_patient: false, waiting_peers: Vec::new() })
    }

    /// Continues a job whose lookup has ended. If the values differ, their holders must have been asked for versions.
    pub(in crate::node) fn on_looked_up(
        &mut self,
        mut job: Job,
        result: &JobResult,
        node: &mut impl LocalNode,
        now: Instant,
    ) {
        if result.responders.is_empty() {
            return self.end_job(&job, Outcome::Failed, now);
        }
        if self.settings.is_versioned(&job.record) && self.compare_copies(&mut job, result, node, now).is_break() {
            return self.end_job(&job, Outcome::Failed, now);
        }
        let key = &job.record.key;
        let (Some(entry), Some(held)) = (self.schedule.get_current(&job.record, job.generation), node.held(key)) else {
            return self.end_job(&job, Outcome::Done, now);
        };

        let mut peers = closest(&result.responders, key, self.settings.k);
        if job.purpose == Purpose::Repair {
            return self.repair(job, held, peers, &result.copies, node, now);
        }
        peers.retain(|peer| entry.unsent.as_ref().is_none_or(|unsent| !unsent.refused_by.contains(peer)));
        if peers.is_empty() {
            return self.end_job(&job, Outcome::Failed, now);
        }
        entry.publication = Some(Box::default());
        let expires = now + self.settings.record_ttl;
        node.renew(key, expires);
        self.send(job, HeldValue { expires, ..held }, peers, node);
    }

    /// Replaces this node's copy if it yields to another, which cancels the job. Breaks if that cannot be told yet.
    ///
    /// If the copy stays, the peers that have missed its `put` are added to those that wait for the job.
    fn compare_copies(
        &mut self,
        job: &mut Job,
        result: &JobResult,
        node: &mut impl LocalNode,
        now: Instant,
    ) -> ControlFlow<()> {
        let key = &job.record.key;
        let (Some(entry), Some(held)) = (self.schedule.get_current(&job.record, job.generation), node.held(key)) else {
            return ControlFlow::Continue(());
        };

        let comparison = Comparison { held, entry, found: &result.copies };

        match comparison.decide() {
            Repair::Keep => job.waiting_peers.extend(comparison.stale_holders()),
            Repair::Undecided => return ControlFlow::Break(()),
            Repair::Outdated(copy) => {
                let peers = comparison.count(copy.stamp.digest);
                self.on_backup_detected(key, copy.value.clone(), peers, node);
            }
            Repair::Adopt(copy, version) => {
                let adopted = HeldValue {
                    stamp: Stamp { version, ..copy.stamp },
                    publisher: copy.publisher,
                    expires: copy.expires.unwrap_or(held.expires).min(now + self.settings.record_ttl),
                    role: Role::Replica { sender: copy.holder },
                };
                self.adopt(key, copy.value.clone(), adopted, node, now);
                self.spread(std::slice::from_ref(key), copy.holder, node, now);
            }
        }
        self.update_witnesses(job, result, node, now);
        ControlFlow::Continue(())
    }

    fn update_witnesses(&mut self, job: &Job, result: &JobResult, node: &mut impl LocalNode, now: Instant) {
        let key = &job.record.key;
        let (Some(entry), Some(held)) = (self.value_entry(key), node.held(key)) else { return };
        let (same, different): (Vec<&FoundCopy>, Vec<_>) =
            result.copies.iter().partition(|copy| copy.stamp.digest == held.stamp.digest);
        entry.was_away &= !entry.is_own() && same.is_empty() && !different.is_empty();
        for peer in result.responders.iter().filter(|peer| result.copies.iter().all(|copy| copy.holder != **peer)) {
            entry.remove_witness(peer);
        }
        for copy in same {
            self.on_witnessed(&job.record, &copy.holder, now);
        }
    }

    fn on_witnessed(&mut self, record: &RecordName, peer: &PeerId, now: Instant) {
        let can_be_asked = self.settings.is_versioned(record) && self.peers.kind(peer) == PeerKind::Versioned;
        if !can_be_asked && let Some(entry) = self.schedule.get_mut(record) {
            entry.add_witness(peer, now);
            self.confirm(&record.key);
        }
    }

    /// Gives a value to those of the `closest` peers that need it.
    fn repair(
        &mut self,
        job: Job,
        held: HeldValue,
        closest: Vec<PeerId>,
        found: &[FoundCopy],
        node: &mut impl LocalNode,
        now: Instant,
    ) {
        let is_own = held.role == Role::Own;
        let is_same = |copy: &FoundCopy| copy.stamp.digest == held.stamp.digest;
        let has_missed_put =
            |copy: &FoundCopy| is_own && (copy.publisher == held.publisher || job.waiting_peers.contains(&copy.holder));
        let is_undisputed =
            found.iter().all(|copy| is_same(copy) || has_missed_put(copy) || held.stamp.is_newer_than(copy.stamp));

        let mut recipients = Vec::new();
        for peer in closest {
            if self.may_have_versions(&peer) {
                self.offer_soon(peer, &job.record.key, now);
                continue;
            }
            let needs_value = match found.iter().find(|copy| copy.holder == peer) {
                Some(copy) => !is_same(copy) && has_missed_put(copy),
                // Another program may have removed its value on purpose.
                None => is_undisputed && is_own,
            };
            if needs_value && !self.peers.is_refusing(&peer, now) {
                recipients.push(peer);
            }
        }

        if recipients.is_empty() || !can_be_sent(&held, now) {
            return self.end_job(&job, Outcome::Done, now);
        }
        let purpose = if is_own { Purpose::OwnRepair } else { Purpose::Repair };
        self.send(Job { purpose, ..job }, held, recipients, node);
    }

    fn send(&mut self, job: Job, held: HeldValue, peers: Vec<PeerId>, node: &mut impl LocalNode) {
        let key = &job.record.key;
        let value = node.bytes(key).unwrap_or_default();
        let record = Record { key: record_key(key), value, publisher: held.publisher, expires: Some(held.expires) };
        self.actions.push(Action::Send { job, record, peers });
    }

    /// Ends a job whose record must not be published any more, until the next `put`.
    pub(in crate::node) fn on_outdated(&mut self, job: &Job, warning: Warning, node: &mut impl LocalNode) {
        self.running_jobs -= 1;
        if self.schedule.get_current(&job.record, job.generation).is_some() {
            self.retire(&job.record.key, node);
            self.report(Report::Warning(warning));
        }
    }

    /// Ends a job whose record has been sent.
    pub(in crate::node) fn on_sent(&mut self, job: &Job, result: &JobResult, now: Instant) {
        let record = &job.record;
        let is_repair = matches!(job.purpose, Purpose::OwnRepair | Purpose::Repair);
        for &peer in &result.accepted {
            if record.kind == RecordKind::Value {
                self.peers.on_accepted(&peer);
            }
            if self.schedule.generation(record) == Some(job.generation) {
                self.on_witnessed(record, &peer, now);
            }
            if is_repair {
                self.report(Report::HandedOver { key: record.key.clone(), peer });
            }
        }
        for peer in &result.refused {
            self.peers.on_refused(peer, self.settings.replication_interval, now);
        }
        if job.purpose == Purpose::Command && !result.accepted.is_empty() {
            self.remember_skipped_peers(record, result, now);
        }

        let outcome = match (is_repair, &result.accepted[..], &result.refused[..]) {
            (_, [], []) => Outcome::Failed,
            (true, ..) => Outcome::Done,
            (false, [], refused) => Outcome::Refused(refused),
            (false, ..) => Outcome::Published,
        };
        self.end_job(job, outcome, now);
    }

    /// Handles the peers among the k closest that a command has queried, but has not sent its record to.
    fn remember_skipped_peers(&mut self, record: &RecordName, result: &JobResult, now: Instant) {
        let mut skipped = closest(&result.queried, &record.key, self.settings.k);
        skipped.retain(|peer| !result.accepted.contains(peer) && !result.refused.contains(peer));
        for peer in skipped {
            if !self.settings.is_versioned(record) || self.peers.kind(&peer) != PeerKind::Versioned {
                self.peers.on_missed(peer, record.clone());
            } else if self.peers.is_serving(&peer) {
                self.offer_soon(peer, &record.key, now);
            }
        }
    }

    /// Schedules the next round for the record of a job, unless the job has been canceled.
    fn end_job(&mut self, job: &Job, outcome: Outcome<'_>, now: Instant) {
        self.running_jobs -= 1;
        let record = &job.record;
        let Some(entry) = self.schedule.get_current(record, job.generation) else { return };
        entry.publication = None;

        let retry_at = match outcome {
            Outcome::Done => None,
            Outcome::Published => self.on_published(record, now),
            Outcome::Refused(peers) => self.on_refused(job, peers, now),
            Outcome::Failed => self.on_failed(job, now),
        };
        let Some(entry) = self.schedule.get_mut(record) else { return };
        if !matches!(outcome, Outcome::Failed) {
            entry.failures = 0;
            entry.failed_renewals = 0;
        }
        self.has_stalled_records |= entry.unsent.is_some() || entry.failures > 0;

        let is_checked = self.settings.is_versioned(record) && entry.unsent.is_none();
        let check_at = is_checked.then(|| now + self.settings.replication_interval);
        let next = retry_at.or_else(|| entry.renew_at.into_iter().chain(check_at).min()).unwrap_or(now);
        // A node that is leaving has no time for another attempt.
        self.schedule.finish(record, if self.exit.is_none() { Some(next) } else { None });
    }

    fn on_published(&mut self, record: &RecordName, now: Instant) -> Option<Instant> {
        let entry = self.schedule.get_mut(record)?;
        entry.renew_at = Some(now + self.settings.renewal_interval(record));
        if entry.unsent.take().is_some() {
            self.report(Report::Sent(record.clone()));
        }
        self.actions.push(Action::MarkSent(record.clone()));
        None
    }

    /// Handles a record that all of its recipients have refused. Returns when to try other servers, if any.
    fn on_refused(&mut self, job: &Job, peers: &[PeerId], now: Instant) -> Option<Instant> {
        let record = &job.record;
        let entry = self.schedule.get_mut(record)?;
        entry.renew_at = Some(now + self.settings.renewal_interval(record));
        let Some(unsent) = &mut entry.unsent else {
            // A command reports its own result.
            if job.purpose != Purpose::Command {
                self.warn(record, "all of the closest peers have refused it", now);
            }
            return None;
        };

        unsent.refused_by.extend(peers);
        if unsent.refused_by.len() >= MAX_REFUSALS {
            entry.unsent = None;
            self.report(Report::Sent(record.clone()));
            return None;
        }
        let has_other_server = self.peers.serving().any(|peer| !unsent.refused_by.contains(peer));
        self.report(Report::Unsent(record.clone()));
        has_other_server.then_some(now)
    }

    /// Handles a round that has reached no peer. Returns when to try again, if that is before the usual time.
    fn on_failed(&mut self, job: &Job, now: Instant) -> Option<Instant> {
        let record = &job.record;
        let entry = self.schedule.get_mut(record)?;
        if job.purpose == Purpose::Command {
            entry.unsent = Some(Unsent::default());
            self.report(Report::Unsent(record.clone()));
            return self.peers.serving().next().map(|_| now);
        }

        let retry_at = now + entry.fail();
        if let Some(unsent) = &entry.unsent {
            let has_server = self.peers.serving().any(|peer| !unsent.refused_by.contains(peer));
            return (has_server || entry.is_renewal_due(now)).then_some(retry_at);
        }
        if job.purpose == Purpose::Renewal {
            entry.failed_renewals = entry.failed_renewals.saturating_add(1);
            if entry.failed_renewals == FAILURES_UNTIL_WARNING {
                self.warn(record, "several attempts have gone unanswered. This node keeps trying", now);
            }
        }
        Some(retry_at)
    }

    fn warn(&mut self, record: &RecordName, why: &str, now: Instant) {
        if self.warned_at.is_none_or(|time| now >= time + WARNING_INTERVAL) {
            self.warned_at = Some(now);
            self.report(Report::Warning(Warning::NotRepublished { key: record.key.clone(), why: why.to_owned() }));
        }
    }
}

fn closest(peers: &[PeerId], key: &Key, k: usize) -> Vec<PeerId> {
    let key = key.position();
    let mut peers = peers.to_vec();
    peers.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&key));
    peers.truncate(k);
    peers
}
