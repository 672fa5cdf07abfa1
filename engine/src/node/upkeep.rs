//! Keeps the newest value of each key on the closest nodes, and this node's records published.
//!
//! kad's periodic jobs send each value blindly, so any holder overwrites any other, and a new node gets nothing for an
//! hour. Upkeep replaces them. `docs/internals/versions.md` has its rules.
//!
//! | Module | Job |
//! |---|---|
//! | `receive` | decides which of the values that peers send replace those in the store |
//! | `offers` | offers values to the peers that have versions |
//! | `rounds` | looks a key up, and renews or repairs its record. Peers without versions are reached only this way |
//! | `turns` | spreads the values of a publisher that has disconnected |
//! | `exit` | makes sure that each value has another holder |
//!
//! [`Upkeep`] does no I/O. It is given the time, the store and the results of requests, and returns [`Action`]s.

mod entry;
mod exit;
mod job;
mod offers;
mod peers;
mod queue;
mod receive;
mod repair;
mod rounds;
mod schedule;
#[cfg(test)]
mod tests;
mod turns;

pub(super) use exit::HANDOVER_TIMEOUT;
pub(super) use job::{Action, Doubt, FoundCopy, Job, JobResult, LocalNode, Report};
pub(super) use peers::PeerKind;

use std::{
    collections::{BTreeMap, HashMap},
    mem,
    time::{Duration, Instant},
};

use super::{
    Config, RecordRules,
    store::{HeldValue, MIN_SENT_TTL, StoreChange},
};
use crate::{
    data::ReplacedValues,
    dht::{Digest, Failure, Key, PeerId, Stamp, Version},
    event::{RecordKind, RecordName},
};
use entry::{Entry, Publication, Unsent};
use exit::Exit;
use job::Purpose;
use peers::{Neighborhood, Peers};
use queue::{Detail, OfferQueue};
use schedule::Schedule;
use turns::Turns;

/// The limit on concurrent jobs. kad drops requests beyond 32 per connection.
const MAX_RUNNING_JOBS: usize = 8;
/// How long a provider waits after it has got a new address. The listeners of its other transports follow by then.
const ADDRESS_CHANGE_DELAY: Duration = Duration::from_secs(1);
/// Peers can join as often as they like, so they cause at most one round per record in this time.
const NEWCOMER_ROUND_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    k: usize,
    max_records: usize,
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
            k: config.k.max(1),
            max_records: config.max_records,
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
    /// Provider records and IPNS records have no versions. They are only ever renewed, and only by their publisher.
    fn is_versioned(&self, record: &RecordName) -> bool {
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

pub(super) struct Upkeep {
    settings: Settings,
    schedule: Schedule<Entry>,
    peers: Peers,
    queues: BTreeMap<PeerId, OfferQueue>,
    turns: Turns,
    /// The values that this node has asked for, by the digest of their key, and since when it has collected them.
    requested: HashMap<Digest, Stamp>,
    requested_since: Option<Instant>,
    running_jobs: usize,
    /// Whether some record may be waiting for a server, which saves looking at all of them whenever one connects.
    has_stalled_records: bool,
    exit: Option<Exit>,
    warned_at: Option<Instant>,
    has_warned_of_clock: bool,
    actions: Vec<Action>,
}

impl Upkeep {
    pub(super) fn new(settings: Settings) -> Self {
        Self {
            settings,
            schedule: Schedule::new(),
            peers: Peers::default(),
            queues: BTreeMap::new(),
            turns: Turns::default(),
            requested: HashMap::new(),
            requested_since: None,
            running_jobs: 0,
            has_stalled_records: false,
            exit: None,
            warned_at: None,
            has_warned_of_clock: false,
            actions: Vec::new(),
        }
    }

    /// Returns the actions that have been decided since the last call, in the order in which they must be taken.
    pub(super) fn take_actions(&mut self) -> Vec<Action> {
        mem::take(&mut self.actions)
    }

    /// Adds one of this node's records from the data directory. `publication` is `None` if it has never been sent.
    pub(super) fn restore_own(&mut self, record: RecordName, publication: Option<EarlierPublication>, now: Instant) {
        let entry = if let Some(EarlierPublication { age, replaced }) = publication {
            let remaining = age.map_or_default(|age| self.settings.republish_interval.saturating_sub(age));
            Entry { restored: Some(replaced), was_away: true, ..Entry::new(&record.key, Some(now + remaining)) }
        } else {
            self.report(Report::Unsent(record.clone()));
            let unsent = Some(Unsent { is_restored: true, ..Unsent::default() });
            Entry { unsent, ..Entry::new(&record.key, Some(now)) }
        };
        self.schedule.insert(record, entry, now);
    }

    /// Adds another node's value from the data directory.
    pub(super) fn restore_held(&mut self, key: Key, saved_at: Option<Version>, now: Instant) {
        let record = RecordName::value(key);
        if self.settings.is_versioned(&record) && self.schedule.generation(&record).is_none() {
            let entry = Entry { was_away: true, held_at: saved_at, ..Entry::new(&record.key, None) };
            self.schedule.insert(record, entry, now + self.settings.replication_interval);
        }
    }

    /// Returns the job that stands for the query of a `put` or `provide`. Any earlier work on the record is canceled.
    pub(super) fn on_command(&mut self, record: &RecordName, now: Instant) -> Option<Job> {
        self.remove(record);
        let mut entry = Entry::new(&record.key, Some(now + self.settings.renewal_interval(record)));
        entry.publication = Some(Box::new(Publication { may_raise: true, ..Publication::default() }));
        self.schedule.insert(record.clone(), entry, now);
        self.start_job(record, Purpose::Command)
    }

    pub(super) fn on_store_change(&mut self, change: StoreChange, node: &mut impl LocalNode, now: Instant) {
        match change {
            StoreChange::Received { record, sender } => self.on_put_value(record, sender, node, now),
            StoreChange::Stored(arrival) => self.report(Report::Received(arrival)),
            // A peer's value may have taken the place of an expired one already.
            StoreChange::Removed(record) if self.settings.is_versioned(&record) && node.held(&record.key).is_some() => {
            }
            StoreChange::Removed(record) => self.remove(&record),
            StoreChange::Suspended(missed) => self.on_suspended(missed, now),
        }
    }

    fn on_suspended(&mut self, missed: Duration, now: Instant) {
        let mut due = Vec::new();
        for (record, entry) in self.schedule.iter_mut() {
            let Some(renew_at) = &mut entry.renew_at else { continue };
            *renew_at = renew_at.checked_sub(missed).unwrap_or(now);
            due.push((record.clone(), *renew_at));
        }
        for (record, time) in due {
            self.schedule.advance(&record, time);
        }
        self.mark_replicas_as_away();
        self.peers.greet_all(now);
    }

    fn mark_replicas_as_away(&mut self) {
        for (_, entry) in self.schedule.iter_mut().filter(|(_, entry)| !entry.is_own()) {
            entry.was_away = true;
        }
    }

    pub(super) fn on_new_address(&mut self, now: Instant) {
        for record in self.schedule.select(|record, _| record.kind == RecordKind::Provider) {
            self.schedule.advance(&record, now + ADDRESS_CHANGE_DELAY);
        }
    }

    /// Handles every new connection, because the peer may have restarted even if an earlier one still seems open.
    pub(super) fn on_connected(&mut self, peer: PeerId, now: Instant) {
        self.peers.on_connected(peer, now);
    }

    pub(super) fn on_identified(&mut self, peer: PeerId, kind: PeerKind) {
        self.peers.set_kind(peer, kind);
    }

    pub(super) fn on_run_reported(&mut self, peer: PeerId, run: Option<u32>) {
        self.peers.set_run(peer, run);
    }

    pub(super) fn may_have_versions(&self, peer: &PeerId) -> bool {
        matches!(self.peers.kind(peer), PeerKind::Versioned | PeerKind::Unknown)
    }

    pub(super) fn servers_with_versions(&self) -> impl Iterator<Item = &PeerId> {
        self.peers.connected_servers().filter(|peer| self.peers.kind(peer) == PeerKind::Versioned)
    }

    /// Handles a connected peer that has turned out to be a server.
    pub(super) fn on_server(&mut self, peer: PeerId, now: Instant) {
        if !self.peers.is_serving(&peer) {
            self.peers.on_server(peer, now);
            if self.has_stalled_records && self.exit.is_none() {
                self.retry_stalled_records(&peer, now);
            }
        }
        self.on_peer_responded(&peer, now);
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
        if !self.peers.is_serving(peer) {
            return;
        }
        for record in self.peers.take_missed(peer) {
            if let Some(entry) = self.schedule.get_mut(&record).filter(|entry| entry.is_own()) {
                entry.waiting_peers.push(*peer);
                self.schedule.advance(&record, now);
            }
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId, failure: &Failure) {
        let was_serving = self.peers.is_serving(peer);
        let is_lost = !matches!(failure, Failure::Idle(_) | Failure::ClosedHere | Failure::ClosedThere);
        self.peers.on_disconnected(peer);
        self.turns.on_disconnected(peer);
        if is_lost {
            self.peers.on_lost(peer);
        }
        if is_lost && was_serving && self.peers.serving().next().is_none() {
            self.mark_replicas_as_away();
        }
    }

    /// Handles a peer that cannot be dialed, or is no longer a server.
    pub(super) fn on_unreachable(&mut self, peer: &PeerId) {
        self.peers.on_lost(peer);
    }

    /// Returns when to call [`Self::poll`] again. What is already due waits for `resume` or for a peer.
    pub(super) fn next_due(&self, now: Instant) -> Option<Instant> {
        let offers = self.queues.values().filter_map(OfferQueue::delayed_until);
        [self.next_round(), self.next_greeting(), self.turns.next_due(), self.next_silent_peer()]
            .into_iter()
            .flatten()
            .chain(offers)
            .filter(|due| *due > now)
            .min()
    }

    fn next_round(&self) -> Option<Instant> {
        if self.running_jobs >= MAX_RUNNING_JOBS {
            return None;
        }
        self.schedule.first().map(|(due, _)| *due)
    }

    fn next_greeting(&self) -> Option<Instant> {
        if !self.settings.hands_over || self.exit.is_some() {
            return None;
        }
        self.peers.next_greeting()
    }

    /// Starts the work that is due, as far as there is room.
    pub(super) fn poll(&mut self, node: &mut impl LocalNode, now: Instant) {
        while self.next_greeting().is_some_and(|due| due <= now) {
            self.greet_newcomer(node, now);
        }
        self.take_turns(node, now);
        self.send_offers(node, now);
        self.poll_exit(node, now);
        while self.next_round().is_some_and(|due| due <= now)
            && !node.is_paused()
            && node.has_routes()
            && let Some((_, record)) = self.schedule.first().cloned()
        {
            self.start_round(&record, now);
        }
    }

    /// Brings the next newcomer up to date on the keys for which it is among the k closest peers.
    fn greet_newcomer(&mut self, node: &mut impl LocalNode, now: Instant) {
        let Some((peer, is_new)) = self.peers.start_greeting(now) else { return };
        let has_versions = self.may_have_versions(&peer);
        let neighborhood = self.neighborhood(node);
        let is_close = neighborhood.responsibility_of(&peer);

        for record in self.schedule.select(|_, entry| entry.unsent.is_none() && is_close(&entry.position)) {
            let is_versioned = self.settings.is_versioned(&record);
            if is_versioned && has_versions {
                self.queue(peer).push(record.key, Detail::Summary);
            } else if is_new
                && (is_versioned || record.kind == RecordKind::Provider)
                && let Some(entry) = self.schedule.get_mut(&record)
                && (entry.is_own() || entry.was_away)
                && !entry.is_witnessed_by(&peer, &self.peers)
            {
                let due = match entry.newcomer_round_at {
                    Some(planned) if planned >= now => planned,
                    last => last.map_or(now, |last| now.max(last + NEWCOMER_ROUND_INTERVAL)),
                };
                entry.newcomer_round_at = Some(due);
                self.schedule.advance(&record, due);
            }
        }
    }

    fn value_entry(&mut self, key: &Key) -> Option<&mut Entry> {
        self.schedule.get_mut(&RecordName::value(key.clone()))
    }

    fn remove(&mut self, record: &RecordName) {
        self.confirm(&record.key);
        if record.kind == RecordKind::Value {
            self.turns.remove(&record.key);
        }
        if self.schedule.remove(record).is_some_and(|entry| entry.unsent.is_some()) {
            self.report(Report::SendCanceled(record.clone()));
        }
    }

    fn neighborhood(&self, node: &mut impl LocalNode) -> Neighborhood {
        self.peers.neighborhood(node.routing_table(), self.settings.k)
    }

    fn report(&mut self, report: Report) {
        self.actions.push(Action::Report(report));
    }
}

fn can_be_sent(held: &HeldValue, now: Instant) -> bool {
    held.expires > now + MIN_SENT_TTL
}
