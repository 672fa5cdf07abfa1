//! Keeps the newest value of each key on the closest nodes, and this node's records published.
//!
//! kad's periodic jobs send each value blindly, so any holder overwrites any other, and a new node gets nothing for an
//! hour. Upkeep replaces them with one round of work per record: look up the key, adopt the newest value, and send it
//! with its remaining TTL to those of the k closest peers that lack it. Only the publisher renews the TTL.
//!
//! | A record is due | Why |
//! |---|---|
//! | at its interval | copies expire, and holders crash |
//! | at startup, and after a suspend | it may have changed in the meantime |
//! | soon after a peer sends another value for this node's own key | overlapping puts would leave the key without a publisher |
//! | soon after a `put` from outside the k closest nodes | no peer would send it the value of an overlapping `put` |
//! | when a server connects, if it has reached no peer | the user wants it published |
//! | when a peer that missed its command responds | that peer has an old value, or none |
//! | soon after this node gets a new address, if it is a provider record | peers hand out the addresses in the record |
//! | at exit | this node may have the last copy |
//!
//! A server that joins is handed its values without a lookup, which is safe because its store ignores older copies.
//!
//! [`Upkeep`] only decides. It is given the time and the results of requests, and returns [`Action`]s.

mod entry;
mod handover;
mod job;
mod repair;
mod schedule;
mod servers;
#[cfg(test)]
mod tests;

pub(super) use job::{Action, Job, JobResult, LocalNode, Report};
pub(super) use repair::FoundCopy;

use std::{
    mem,
    ops::Range,
    time::{Duration, Instant},
};

use libp2p::kad::Record;

use super::{
    Config, RecordRules,
    store::{MIN_SENT_TTL, StoreChange},
};
use crate::{
    data::{ReplacedValues, ValueDigest},
    dht::{Direction, Failure, Key, PeerId, Position},
    event::{DataWarning, RecordKind, RecordName, Warning},
};
use entry::{Entry, Unsent};
use handover::Neighborhood;
use job::Purpose;
use repair::{Authorship, Comparison, Repair};
use schedule::Schedule;
use servers::Servers;

/// The limit on concurrent jobs. kad drops requests beyond 32 per connection.
const MAX_RUNNING_JOBS: usize = 8;
/// How many milliseconds a publisher waits after a peer has sent another value. An overlapping `put` has ended by then,
/// and two publishers are unlikely to look at the same moment.
const RECOVERY_DELAY_MILLIS: Range<u64> = 1_000..3_000;
/// How long a provider waits after it has got a new address. The listeners of its other transports follow by then.
const ADDRESS_CHANGE_DELAY: Duration = Duration::from_secs(1);
/// An unsent value is given up once this many servers have refused it, because the others probably would too.
const MAX_REFUSALS: usize = 5;
/// The number of failed renewals in a row after which the user is warned.
const FAILURES_UNTIL_WARNING: u32 = 3;
/// Records tend to fail together, so one warning in this time stands for all of them.
const WARNING_INTERVAL: Duration = Duration::from_secs(10 * 60);

#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    local_peer: PeerId,
    k: usize,
    record_rules: RecordRules,
    record_ttl: Duration,
    republish_interval: Duration,
    replication_interval: Duration,
    reprovide_interval: Duration,
    hands_over: bool,
}

impl From<&Config> for Settings {
    fn from(config: &Config) -> Self {
        Self {
            local_peer: config.identity.public().to_peer_id(),
            k: config.k.max(1),
            record_rules: config.record_rules,
            record_ttl: config.record_ttl,
            republish_interval: config.republish_interval,
            replication_interval: config.replication_interval(),
            reprovide_interval: config.reprovide_interval(),
            hands_over: config.policy.hands_over,
        }
    }
}

impl Settings {
    /// Returns whether a record is compared with other copies by its age. Provider records and IPNS records are only
    /// ever renewed, and only by their publisher.
    fn compares_ages(&self, record: &RecordName) -> bool {
        record.kind == RecordKind::Value && !self.record_rules.requires_ipns_check(record.key.bytes())
    }

    fn renewal_interval(&self, record: &RecordName) -> Duration {
        match record.kind {
            RecordKind::Value => self.republish_interval,
            RecordKind::Provider => self.reprovide_interval,
        }
    }
}

/// What a data directory says about one of this node's records that an earlier run has sent.
#[derive(Clone, Debug)]
pub(super) struct EarlierPublication {
    /// How long ago it was sent, unless the clock was wrong.
    pub(super) age: Option<Duration>,
    pub(super) replaced: ReplacedValues,
}

/// The values that a newcomer has yet to be sent.
struct Handover {
    peer: PeerId,
    records: Vec<RecordName>,
}

pub(super) struct Upkeep {
    settings: Settings,
    schedule: Schedule<Entry>,
    servers: Servers,
    handover: Option<Handover>,
    running_jobs: usize,
    /// Whether some record may be waiting for a server, which saves looking at all of them whenever one connects.
    has_stalled_records: bool,
    is_stopping: bool,
    warned_at: Option<Instant>,
    rng: fastrand::Rng,
    actions: Vec<Action>,
}

impl Upkeep {
    pub(super) fn new(settings: Settings, rng: fastrand::Rng) -> Self {
        Self {
            settings,
            schedule: Schedule::new(),
            servers: Servers::default(),
            handover: None,
            running_jobs: 0,
            has_stalled_records: false,
            is_stopping: false,
            warned_at: None,
            rng,
            actions: Vec::new(),
        }
    }

    /// Returns the actions that have been decided since the last call, in the order in which they must be taken.
    pub(super) fn take_actions(&mut self) -> Vec<Action> {
        mem::take(&mut self.actions)
    }

    /// Adds one of this node's records from the data directory. `publication` is `None` if it has never been sent.
    pub(super) fn restore_own(
        &mut self,
        record: RecordName,
        value: &[u8],
        publication: Option<EarlierPublication>,
        now: Instant,
    ) {
        let digest = ValueDigest::new(value);
        let entry = if let Some(EarlierPublication { age, replaced }) = publication {
            let remaining = age.map(|age| self.settings.republish_interval.saturating_sub(age)).unwrap_or_default();
            Entry::new(&record.key, Authorship::Restored(digest, replaced), Some(now + remaining))
        } else {
            self.report(Report::Unsent(record.clone()));
            let unsent = Some(Unsent { is_restored: true, ..Unsent::default() });
            Entry { unsent, ..Entry::new(&record.key, Authorship::Current(digest), Some(now)) }
        };
        self.schedule.insert(record, entry, now);
    }

    /// Adds another node's value from the data directory.
    pub(super) fn restore_held(&mut self, key: Key, now: Instant) {
        let record = RecordName::value(key);
        if self.settings.compares_ages(&record) && self.schedule.generation(&record).is_none() {
            let entry = Entry::new(&record.key, Authorship::None, None);
            self.schedule.insert(record, entry, now);
        }
    }

    /// Returns the job that stands for the query of a `put` or `provide`. Any earlier work on the record is canceled.
    pub(super) fn on_command(&mut self, record: &RecordName, value: &[u8], now: Instant) -> Option<Job> {
        self.remove(record);
        let renew_at = now + self.settings.renewal_interval(record);
        let entry = Entry::new(&record.key, Authorship::Current(ValueDigest::new(value)), Some(renew_at));
        self.schedule.insert(record.clone(), entry, now);
        self.start_job(record, Purpose::Command)
    }

    pub(super) fn on_store_change(&mut self, change: StoreChange, now: Instant) {
        match change {
            StoreChange::Received { key, sender } => self.on_value_received(RecordName::value(key), &sender, now),
            StoreChange::Ignored { key, .. } => {
                let record = RecordName::value(key);
                if self.schedule.get_mut(&record).is_some_and(|entry| entry.renew_at.is_some()) {
                    let due = now + self.recovery_delay();
                    self.schedule.advance(&record, due);
                }
            }
            StoreChange::Removed(record) => {
                self.remove(&record);
            }
            StoreChange::Suspended(missed) => self.on_suspended(missed, now),
        }
    }

    fn on_value_received(&mut self, record: RecordName, sender: &PeerId, now: Instant) {
        let (authorship, delay) = match self.remove(&record).map(|entry| entry.authorship) {
            None | Some(Authorship::None) => (Authorship::None, self.settings.replication_interval),
            Some(Authorship::Current(own) | Authorship::Restored(own, _) | Authorship::Displaced(own)) => {
                (Authorship::Displaced(own), self.recovery_delay())
            }
        };
        if self.settings.compares_ages(&record) && (self.settings.hands_over || !self.is_stopping) {
            let mut entry = Entry::new(&record.key, authorship, None);
            entry.inform(self.servers.id(sender));
            // The sender may be leaving too.
            let due = if self.is_stopping { now } else { now + delay };
            self.schedule.insert(record, entry, due);
        }
    }

    fn on_suspended(&mut self, missed: Duration, now: Instant) {
        let mut due = Vec::new();
        for (record, entry) in self.schedule.iter_mut() {
            entry.renew_at = entry.renew_at.map(|time| time.checked_sub(missed).unwrap_or(now));
            let time = if self.settings.compares_ages(record) { now } else { entry.renew_at.unwrap_or(now) };
            due.push((record.clone(), time));
        }
        for (record, time) in due {
            self.schedule.advance(&record, time);
        }
    }

    pub(super) fn on_new_address(&mut self, now: Instant) {
        for record in self.schedule.select(|record, _| record.kind == RecordKind::Provider) {
            self.schedule.advance(&record, now + ADDRESS_CHANGE_DELAY);
        }
    }

    /// Handles a connected peer that has turned out to be a server. `direction` is that of its connection.
    pub(super) fn on_server(&mut self, peer: PeerId, direction: Direction, now: Instant) {
        if !self.servers.is_connected(&peer) {
            self.servers.on_connected(peer, direction, now);
            if self.has_stalled_records {
                self.retry_stalled_records(&peer, now);
            }
        }
        self.on_peer_responded(&peer, now);
    }

    pub(super) fn on_identified(&mut self, peer: PeerId, is_kadscope: bool) {
        self.servers.on_identified(peer, is_kadscope);
    }

    /// Makes the records due that have reached no peer, unless `server` has refused them already.
    fn retry_stalled_records(&mut self, server: &PeerId, now: Instant) {
        let stalled = self.schedule.select(|_, entry| entry.unsent.is_some() || entry.failures > 0);
        self.has_stalled_records = !stalled.is_empty();
        for record in stalled {
            let unsent = self.schedule.get_mut(&record).and_then(|entry| entry.unsent.as_ref());
            if unsent.is_none_or(|unsent| !unsent.refused_by.contains(server)) {
                self.schedule.advance(&record, now);
            }
        }
    }

    /// Handles any sign of life from a connected peer.
    pub(super) fn on_peer_responded(&mut self, peer: &PeerId, now: Instant) {
        if !self.servers.is_connected(peer) {
            return;
        }
        for record in self.servers.take_missed(peer) {
            if let Some(entry) = self.schedule.get_mut(&record) {
                entry.has_waiting_peer = true;
                self.schedule.advance(&record, now);
            }
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId, failure: &Failure, now: Instant) {
        self.servers.on_disconnected(peer, failure, now);
        self.handover.take_if(|handover| handover.peer == *peer);
    }

    /// Handles a peer that cannot be dialed, or is no longer a server.
    pub(super) fn on_unreachable(&mut self, peer: &PeerId) {
        self.servers.on_unreachable(peer);
        self.handover.take_if(|handover| handover.peer == *peer);
    }

    /// Returns when [`Self::poll`] has something to start, unless a job has to end first.
    pub(super) fn next_due(&self, now: Instant) -> Option<Instant> {
        if self.running_jobs >= MAX_RUNNING_JOBS {
            return None;
        }
        let handover = if self.handover.is_some() { Some(now) } else { self.servers.next_handover() };
        let handover = handover.filter(|_| self.settings.hands_over && !self.is_stopping);
        self.schedule.first().map(|(due, _)| *due).into_iter().chain(handover).min()
    }

    /// Starts the jobs that are due, as far as there is room.
    pub(super) fn poll(&mut self, node: &mut impl LocalNode, now: Instant) {
        while self.next_due(now).is_some_and(|due| due <= now) {
            match self.schedule.first().filter(|(due, _)| *due <= now).cloned() {
                Some((_, record)) => self.start_round(&record, now),
                None => self.continue_handover(node, now),
            }
        }
    }

    fn start_round(&mut self, record: &RecordName, now: Instant) {
        let Some(entry) = self.schedule.get_mut(record) else { return };
        let is_renewal_due = entry.is_renewal_due(now);
        // A slow peer may hold a newer value.
        let is_decisive = record.kind == RecordKind::Value && entry.may_be_renewed(now);
        let is_patient = mem::take(&mut entry.has_waiting_peer) || is_decisive;
        let purpose = match &mut entry.unsent {
            Some(unsent) => {
                if is_renewal_due {
                    unsent.refused_by.clear();
                }
                if unsent.is_restored { Purpose::Renewal } else { Purpose::Retry }
            }
            None if is_renewal_due || !self.settings.compares_ages(record) => Purpose::Renewal,
            None => Purpose::Repair,
        };

        let Some(job) = self.start_job(record, purpose) else { return };
        let job = Job { is_patient, ..job };
        self.actions.push(match record.kind {
            RecordKind::Value => Action::LookUp(job),
            RecordKind::Provider => Action::Announce(job),
        });
    }

    fn start_job(&mut self, record: &RecordName, purpose: Purpose) -> Option<Job> {
        // A handover leaves the record's own schedule alone.
        let generation = match purpose {
            Purpose::Handover(_) => self.schedule.generation(record)?,
            _ => self.schedule.start(record)?,
        };
        self.running_jobs += 1;
        Some(Job { record: record.clone(), generation, purpose, is_patient: false, has_found_holder: false })
    }

    /// Takes the next step of the current handover, or starts one.
    fn continue_handover(&mut self, node: &mut impl LocalNode, now: Instant) {
        let Some(handover) = &mut self.handover else {
            let Some(newcomer) = self.servers.start_handover(now) else { return };
            let neighborhood = self.neighborhood(node);
            let is_owed = |record: &RecordName, entry: &Entry| {
                self.settings.compares_ages(record) && entry.unsent.is_none() && neighborhood.owes(&newcomer, entry)
            };
            self.handover = Some(Handover { peer: newcomer.peer, records: self.schedule.select(is_owed) });
            return;
        };

        let peer = handover.peer;
        let Some(record) = handover.records.pop().filter(|_| !self.servers.is_refusing(&peer, now)) else {
            self.servers.finish_handover(&peer, now);
            self.handover = None;
            return;
        };
        let Some(value) = node.value(&record.key).filter(|value| can_be_sent(value, now)) else { return };

        // These replace whatever the newcomer holds, so they must not be sent without looking.
        if value.publisher.is_none_or(|publisher| publisher == self.settings.local_peer) {
            self.schedule.advance(&record, now);
        } else if self.servers.is_kadscope(&peer)
            && let Some(job) = self.start_job(&record, Purpose::Handover(peer))
        {
            self.actions.push(Action::Send { job, record: value, peers: vec![peer] });
        }
    }

    /// Continues a job whose lookup has ended.
    pub(super) fn on_looked_up(&mut self, mut job: Job, result: &JobResult, node: &mut impl LocalNode, now: Instant) {
        let held = node.value(&job.record.key).filter(|_| !result.responders.is_empty());
        let (Some(entry), Some(held)) = (self.schedule.get_current(&job.record, job.generation), held) else {
            return self.end_job(&job, Outcome::Failed, now);
        };

        let local_peer = self.settings.local_peer;
        let mut peers = result.responders.clone();
        peers.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&entry.position));
        peers.truncate(self.settings.k);

        let comparison =
            Comparison { local_peer, held: &held, found: &result.copies, now, wall_clock: node.wall_clock() };
        let repair = match &entry.unsent {
            Some(unsent) => {
                peers.retain(|peer| !unsent.refused_by.contains(peer));
                Repair::Renew(&held.value)
            }
            None if !self.settings.compares_ages(&job.record) => Repair::Renew(&held.value),
            None => comparison.decide(&entry.authorship, entry.is_renewal_due(now)),
        };
        if matches!(entry.authorship, Authorship::Displaced(_)) {
            entry.authorship = Authorship::None;
        }

        let record = match repair {
            Repair::Nothing => return self.end_job(&job, Outcome::Done, now),
            Repair::Outdated(newer) => {
                let peers = result.copies.iter().filter(|copy| copy.record.value == newer.record.value).count();
                let key = job.record.key.clone();
                let warning =
                    DataWarning::Outdated { key, ours: held.value.clone(), theirs: newer.record.value.clone(), peers };
                return self.on_outdated(&job, Warning::Data(warning));
            }
            Repair::Renew(_) if peers.is_empty() => return self.end_job(&job, Outcome::Failed, now),
            Repair::Renew(value) => {
                entry.authorship = Authorship::Current(ValueDigest::new(value));
                entry.renew_at.get_or_insert(now);
                entry.set_holders(Vec::new());
                if job.purpose != Purpose::Retry {
                    job.purpose = Purpose::Renewal;
                }
                let expires = Some(now + self.settings.record_ttl);
                let record =
                    Record { key: held.key.clone(), value: value.to_vec(), publisher: Some(local_peer), expires };
                self.actions.push(Action::Renew(record.clone()));
                return self.actions.push(Action::Send { job, record, peers });
            }
            Repair::Adopt(FoundCopy { holder, record }) => {
                entry.authorship = Authorship::None;
                entry.renew_at = None;
                self.actions.push(Action::Adopt { record: record.clone(), holder: *holder });
                record.clone()
            }
            Repair::Spread => held.clone(),
        };
        self.spread(job, record, peers, &result.copies, now);
    }

    /// Sends a value to those of the `closest` peers that lack it.
    fn spread(&mut self, mut job: Job, record: Record, mut closest: Vec<PeerId>, found: &[FoundCopy], now: Instant) {
        let is_own = |record: &Record| record.publisher == Some(self.settings.local_peer);
        // Another program gets only this node's own value, and never in place of somebody else's.
        closest.retain(|peer| match found.iter().find(|copy| copy.holder == *peer) {
            _ if !self.servers.is_kadscope(peer) && !is_own(&record) => false,
            Some(copy) => copy.record.value != record.value && (self.servers.is_kadscope(peer) || is_own(&copy.record)),
            None => !self.servers.is_refusing(peer, now),
        });
        let copies = || found.iter().filter(|copy| copy.record.value == record.value);
        job.has_found_holder = copies().next().is_some();
        if let Some(entry) = self.schedule.get_mut(&job.record) {
            entry.set_holders(copies().filter_map(|copy| self.servers.id(&copy.holder)).collect());
        }

        if !can_be_sent(&record, now) || (closest.is_empty() && job.has_found_holder) {
            return self.end_job(&job, Outcome::Done, now);
        }
        if closest.is_empty() {
            return self.end_job(&job, Outcome::Unwanted, now);
        }
        job.purpose =
            if record.publisher == Some(self.settings.local_peer) { Purpose::OwnRepair } else { Purpose::Repair };
        self.actions.push(Action::Send { job, record, peers: closest });
    }

    /// Ends a job whose record must not be published any more, until the next `put`.
    pub(super) fn on_outdated(&mut self, job: &Job, warning: Warning) {
        self.running_jobs -= 1;
        if self.schedule.get_current(&job.record, job.generation).is_some() {
            self.remove(&job.record);
            self.actions.push(Action::MarkOutdated(job.record.key.clone()));
            self.report(Report::Warning(warning));
        }
    }

    /// Ends a job whose record has been sent.
    pub(super) fn on_sent(&mut self, job: &Job, result: &JobResult, now: Instant) {
        if job.record.kind == RecordKind::Value {
            for peer in &result.accepted {
                self.servers.on_accepted(peer);
            }
        }
        for peer in &result.refused {
            self.servers.on_refused(peer, self.settings.replication_interval, now);
        }
        let skipped = if job.purpose == Purpose::Command { self.find_skipped(job, result) } else { Vec::new() };
        for peer in &skipped {
            self.servers.on_missed(*peer, job.record.clone());
        }
        if let Some(entry) = self.schedule.get_current(&job.record, job.generation) {
            let peers = result.accepted.iter().chain(&result.refused).chain(&skipped);
            entry.inform(peers.filter_map(|peer| self.servers.id(peer)));
            entry.refusers.extend(result.refused.iter().filter_map(|peer| self.servers.id(peer)));
        }
        if job.purpose == Purpose::Command && self.may_miss_other_puts(job, &result.accepted) {
            let due = now + self.recovery_delay();
            self.schedule.advance(&job.record, due);
        }

        let is_repair = matches!(job.purpose, Purpose::OwnRepair | Purpose::Repair | Purpose::Handover(_));
        if is_repair {
            for &peer in &result.accepted {
                self.report(Report::HandedOver { key: job.record.key.clone(), peer });
            }
        }
        let outcome = match (is_repair, &result.accepted[..], &result.refused[..]) {
            (_, [], []) => Outcome::Failed,
            (true, [], _) if !job.has_found_holder => Outcome::Unwanted,
            (true, ..) => Outcome::Done,
            (false, [], refused) => Outcome::Refused(refused),
            (false, ..) => Outcome::Published,
        };
        self.end_job(job, outcome, now);
    }

    /// Returns whether the k closest nodes are all others, so that an overlapping `put` would not be sent to this one.
    fn may_miss_other_puts(&self, job: &Job, holders: &[PeerId]) -> bool {
        let key = job.record.key.position();
        let distance = |peer: &PeerId| Position::from_peer(peer).distance(&key);
        let local_distance = distance(&self.settings.local_peer);
        let closer_count = holders.iter().filter(|peer| distance(peer) < local_distance).count();
        closer_count >= self.settings.k && self.settings.compares_ages(&job.record)
    }

    /// Returns the peers among the k closest that a command has queried, but has not sent its record to.
    fn find_skipped(&self, job: &Job, result: &JobResult) -> Vec<PeerId> {
        if result.accepted.is_empty() {
            return Vec::new();
        }
        let key = job.record.key.position();
        let mut peers = result.queried.clone();
        peers.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&key));
        peers.truncate(self.settings.k);
        peers.retain(|peer| !result.accepted.contains(peer) && !result.refused.contains(peer));
        peers
    }

    /// Schedules the next round for the record of a job, unless the job has been canceled.
    fn end_job(&mut self, job: &Job, outcome: Outcome<'_>, now: Instant) {
        self.running_jobs -= 1;
        let record = &job.record;
        if let Purpose::Handover(peer) = job.purpose {
            // Each further value would occupy a job until it times out. The peer stays a newcomer.
            self.handover.take_if(|handover| handover.peer == peer && matches!(outcome, Outcome::Failed));
            return;
        }
        if self.schedule.get_current(record, job.generation).is_none() {
            return;
        }

        let retry_at = match outcome {
            Outcome::Done | Outcome::Unwanted => None,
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

        let is_checked = self.settings.compares_ages(record) && entry.unsent.is_none();
        let check_at = is_checked.then(|| now + self.settings.replication_interval);
        let next = retry_at.or_else(|| entry.renew_at.into_iter().chain(check_at).min()).unwrap_or(now);
        if !self.is_stopping {
            self.schedule.finish(record, next);
        } else if matches!(outcome, Outcome::Done | Outcome::Published) {
            self.schedule.remove(record);
        } else {
            // There is no time for another attempt, and the record still counts as not handed over.
            self.schedule.finish(record, now + self.settings.record_ttl.max(WARNING_INTERVAL));
        }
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
        let has_other_server = self.servers.connected().any(|peer| !unsent.refused_by.contains(peer));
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
            return self.servers.connected().next().map(|_| now);
        }

        let retry_at = now + entry.fail();
        if let Some(unsent) = &entry.unsent {
            let has_server = self.servers.connected().any(|peer| !unsent.refused_by.contains(peer));
            return (has_server || entry.is_renewal_due(now)).then_some(retry_at);
        }
        if job.purpose == Purpose::Renewal {
            entry.failed_renewals = entry.failed_renewals.saturating_add(1);
            if entry.failed_renewals == FAILURES_UNTIL_WARNING {
                self.warn(record, "no peer has responded to several attempts. This node keeps trying", now);
            }
        }
        Some(retry_at)
    }

    /// Prepares for the exit: only the values that a peer may lack are kept, and they are due at once.
    pub(super) fn stop(&mut self, node: &mut impl LocalNode, now: Instant) {
        self.is_stopping = true;
        let neighborhood = self.neighborhood(node);
        let is_finished = |record: &RecordName, entry: &Entry| {
            let is_displaced = matches!(entry.authorship, Authorship::Displaced(_));
            let is_covered = !is_displaced && neighborhood.is_covered(entry);
            !self.settings.hands_over || !self.settings.compares_ages(record) || is_covered
        };
        for record in self.schedule.select(is_finished) {
            self.schedule.remove(&record);
        }
        for record in self.schedule.select(|record, _| !self.schedule.is_running(record)) {
            self.schedule.advance(&record, now);
        }
    }

    /// Returns whether a job is running or due.
    pub(super) fn has_work(&self, now: Instant) -> bool {
        self.schedule.has_work(now)
    }

    /// Returns the number of records under upkeep. After [`Self::stop`], these have not been handed over.
    pub(super) fn record_count(&self) -> usize {
        self.schedule.len()
    }

    fn remove(&mut self, record: &RecordName) -> Option<Entry> {
        let entry = self.schedule.remove(record)?;
        if entry.unsent.is_some() {
            self.report(Report::SendCanceled(record.clone()));
        }
        Some(entry)
    }

    fn neighborhood(&self, node: &mut impl LocalNode) -> Neighborhood {
        Neighborhood {
            local_position: Position::from_peer(&self.settings.local_peer),
            neighbors: self.servers.neighbors(node.routing_table()),
            k: self.settings.k,
        }
    }

    fn recovery_delay(&mut self) -> Duration {
        Duration::from_millis(self.rng.u64(RECOVERY_DELAY_MILLIS))
    }

    fn warn(&mut self, record: &RecordName, why: &str, now: Instant) {
        if self.warned_at.is_none_or(|time| now >= time + WARNING_INTERVAL) {
            self.warned_at = Some(now);
            self.report(Report::Warning(Warning::NotRepublished { key: record.key.clone(), why: why.to_owned() }));
        }
    }

    fn report(&mut self, report: Report) {
        self.actions.push(Action::Report(report));
    }
}

/// How a job has ended.
#[derive(Clone, Copy)]
enum Outcome<'a> {
    /// The closest peers hold the value, as far as this node can see to it.
    Done,
    /// No peer holds the value, and none accepts it.
    Unwanted,
    /// A peer has accepted this node's record with a full TTL.
    Published,
    /// No peer has accepted this node's record, and these have refused it.
    Refused(&'a [PeerId]),
    /// No peer was reached.
    Failed,
}

fn can_be_sent(record: &Record, now: Instant) -> bool {
    record.expires.is_some_and(|expiry| expiry > now + MIN_SENT_TTL)
}
