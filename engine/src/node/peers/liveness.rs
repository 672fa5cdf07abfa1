//! Keeps dead peers out of the routing table, and this node in the tables of its neighbors.
//!
//! kad keeps a dead entry until another peer is pending for its slot, and hands it out meanwhile. So a large table is
//! *checked*: now and then, its stalest entry is dialed. Each dead entry leads to more checks, so that one check finds a
//! mass departure.
//!
//! A failed dial may also mean that this machine is offline, so an eviction needs evidence from another peer:
//!
//! - If the port is closed or a different program responds, the peer is evicted if another peer has responded within
//!   the last minute.
//! - If the dial gets no response at all, the peer is evicted when another peer responds within the next minute. That
//!   response may be the end of an outage, so a large table first dials the peer once more.
//!
//! [`Liveness`] does no I/O. It is given events, the time and the [`Table`], and returns [`Action`]s.

mod rejoin;
#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    mem,
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use crate::{
    dht::{Failure, MAX_K, Multiaddr, PeerId},
    node::message_size::MAX_REPORTED_ADDRESSES,
};
use rejoin::Rejoin;

/// The maximum time between a failed dial and the response from another peer that proves this machine to be online.
const EVIDENCE_WINDOW: Duration = Duration::from_secs(60);
/// The time between two routine checks. It varies, so that nodes that have started together do not dial together.
const CHECK_INTERVAL_MILLIS: RangeInclusive<u64> = 15_000..=25_000;
/// An entry is not checked this soon after it has responded or was dialed.
const MIN_ENTRY_AGE: Duration = Duration::from_secs(30);
/// The checks that follow a sign of trouble. They multiply for as long as over a third of them find a dead entry.
const EXTRA_CHECKS: usize = 3;

/// The routing table, as far as [`Liveness`] needs to know it.
pub(super) trait Table {
    fn peers(&mut self) -> Vec<PeerId>;

    /// Returns whether `peer` is an entry without a connection, which a dial could reach from this machine.
    fn is_worth_dialing(&mut self, peer: &PeerId) -> bool;

    /// Returns whether this machine is offline, and no entry is on it.
    fn is_cut_off(&mut self) -> bool;

    fn is_paused(&self) -> bool;

    /// Returns whether there are more entries than a bootstrap sends requests to anyway.
    fn is_large(&mut self) -> bool;
}

/// Returns whether a table of this size is [large](Table::is_large).
pub(super) fn is_large(entry_count: usize) -> bool {
    entry_count > MAX_K
}

/// Something to do about an entry, or about this node. The addresses are those that failed dials have tried, of which
/// kad keeps only the last.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Action {
    Check(PeerId, Vec<Multiaddr>),
    DialAgain(PeerId, Vec<Multiaddr>),
    Evict(PeerId, Vec<Multiaddr>),
    Rejoin,
}

/// A failed dial to an entry.
pub(super) struct FailedDial {
    pub(super) peer: PeerId,
    /// The reason, or `None` if it must not be held against the peer.
    pub(super) failure: Option<Failure>,
    pub(super) addresses: Vec<Multiaddr>,
    /// Whether this was the dial of an [`Action::DialAgain`]. Any other may have started during the outage.
    pub(super) is_second: bool,
}

/// The last contact with a peer, whether or not it succeeded.
struct Contact {
    at: Instant,
    /// The addresses that have failed since the peer last responded.
    failed_addresses: Vec<Multiaddr>,
}

#[derive(Clone, Copy)]
struct Response {
    peer: PeerId,
    at: Instant,
}

/// An entry whose dial got no response.
#[derive(Clone, Copy)]
struct Suspect {
    failed_at: Instant,
    has_failed_twice: bool,
}

pub(super) struct Liveness {
    rng: fastrand::Rng,
    /// The latest responses from two different peers, newest first. Two are needed because one of them may come from
    /// the peer that has just died.
    recent_responses: [Option<Response>; 2],
    /// Whether a peer has responded since the last poll.
    has_new_response: bool,
    contacts: HashMap<PeerId, Contact>,
    suspects: HashMap<PeerId, Suspect>,
    /// The entries that the next poll evicts.
    dead: Vec<PeerId>,
    next_check_at: Instant,
    /// The checks that evictions have earned. They wait for a response, because a firewall that resets connections
    /// would otherwise empty the table in seconds.
    earned_checks: usize,
    pub(super) rejoin: Rejoin,
}

impl Liveness {
    pub(super) fn new(mut rng: fastrand::Rng, now: Instant) -> Self {
        Self {
            next_check_at: now + draw_check_interval(&mut rng),
            rng,
            recent_responses: [None; 2],
            has_new_response: false,
            contacts: HashMap::new(),
            suspects: HashMap::new(),
            dead: Vec::new(),
            earned_checks: 0,
            rejoin: Rejoin::default(),
        }
    }

    /// Handles a new connection or a ping response, either of which proves that this machine is online.
    pub(super) fn on_response(&mut self, peer: PeerId, now: Instant) {
        let [latest, previous] = &mut self.recent_responses;
        if latest.is_some_and(|response| response.peer != peer) {
            *previous = *latest;
        }
        *latest = Some(Response { peer, at: now });

        self.has_new_response = true;
        self.suspects.remove(&peer);
        self.contacts.insert(peer, Contact { at: now, failed_addresses: Vec::new() });
    }

    pub(super) fn on_dial_failed(&mut self, dial: FailedDial, now: Instant) {
        let FailedDial { peer, failure, addresses, is_second } = dial;
        let failed_addresses = self.record_dial(peer, now);
        failed_addresses.retain(|address| !addresses.contains(address));
        failed_addresses.splice(..0, addresses);
        failed_addresses.truncate(MAX_REPORTED_ADDRESSES);

        match failure {
            Some(Failure::TimedOut | Failure::Unreachable) => {
                let is_convicted = |suspect: &Suspect| suspect.has_failed_twice && is_recent(suspect.failed_at, now);
                if !self.suspects.get(&peer).is_some_and(is_convicted) {
                    self.suspects.insert(peer, Suspect { failed_at: now, has_failed_twice: is_second });
                }
            }
            Some(Failure::Refused | Failure::WrongIdentity(_) | Failure::NotLibp2p | Failure::NoNoise) => {
                let mut responses = self.recent_responses.iter().flatten();
                if responses.any(|response| response.peer != peer && is_recent(response.at, now)) {
                    self.dead.push(peer);
                }
            }
            // Other failures prove nothing. For example, js-libp2p and busy nodes close connections.
            _ => {}
        }
    }

    /// Clears the suspects, because this machine may have been offline.
    pub(super) fn on_interfaces_changed(&mut self) {
        self.suspects.clear();
    }

    /// Returns what is due. This must be called after every event, and at least once a second.
    pub(super) fn poll(&mut self, table: &mut impl Table, now: Instant) -> Vec<Action> {
        let mut actions = Vec::new();
        let mut check_count = 0;

        for peer in mem::take(&mut self.dead) {
            actions.push(self.evict(peer));
        }
        if mem::take(&mut self.has_new_response) {
            check_count += self.judge_suspects(table, &mut actions, now);
            check_count += mem::take(&mut self.earned_checks);
        }

        if now >= self.next_check_at {
            self.next_check_at = now + draw_check_interval(&mut self.rng);
            let entries = table.peers();
            self.contacts.retain(|peer, _| entries.contains(peer));
            self.suspects.retain(|_, suspect| is_recent(suspect.failed_at, now));
            check_count += usize::from(table.is_large());
        }

        if table.is_paused() {
            return actions;
        }
        if self.rejoin.take_request() && table.is_large() {
            check_count += EXTRA_CHECKS;
        }
        if check_count > 0 {
            actions.extend(self.start_checks(table, check_count, now));
        }
        if self.rejoin.try_start(table, now) {
            actions.push(Action::Rejoin);
        }
        actions
    }

    /// Decides about the suspects, now that another peer has responded. Returns the number of checks to start.
    fn judge_suspects(&mut self, table: &mut impl Table, actions: &mut Vec<Action>, now: Instant) -> usize {
        let mut check_count = 0;
        for (peer, suspect) in mem::take(&mut self.suspects) {
            if !is_recent(suspect.failed_at, now) || !table.is_worth_dialing(&peer) {
                continue;
            }
            if suspect.has_failed_twice || !table.is_large() {
                actions.push(self.evict(peer));
            } else {
                actions.push(Action::DialAgain(peer, self.record_dial(peer, now).clone()));
                check_count += EXTRA_CHECKS;
            }
        }
        check_count
    }

    fn evict(&mut self, peer: PeerId) -> Action {
        self.earned_checks += EXTRA_CHECKS;
        let addresses = self.contacts.get(&peer).map(|contact| contact.failed_addresses.clone());
        Action::Evict(peer, addresses.unwrap_or_default())
    }

    /// Returns checks of the `count` stalest entries, or of as many as are stale.
    fn start_checks(&mut self, table: &mut impl Table, count: usize, now: Instant) -> Vec<Action> {
        let contact_time = |peer: &PeerId| self.contacts.get(peer).map(|contact| contact.at);
        let mut peers = table.peers();
        peers.retain(|peer| contact_time(peer).is_none_or(|at| now >= at + MIN_ENTRY_AGE));
        peers.sort_by_key(contact_time);

        let mut checks = Vec::new();
        for peer in peers.into_iter().filter(|peer| table.is_worth_dialing(peer)).take(count) {
            checks.push(Action::Check(peer, self.record_dial(peer, now).clone()));
        }
        checks
    }

    /// Records a dial to `peer`, and returns the addresses that have failed.
    fn record_dial(&mut self, peer: PeerId, now: Instant) -> &mut Vec<Multiaddr> {
        let contact = self.contacts.entry(peer).or_insert(Contact { at: now, failed_addresses: Vec::new() });
        contact.at = now;
        &mut contact.failed_addresses
    }
}

fn is_recent(time: Instant, now: Instant) -> bool {
    now < time + EVIDENCE_WINDOW
}

fn draw_check_interval(rng: &mut fastrand::Rng) -> Duration {
    Duration::from_millis(rng.u64(CHECK_INTERVAL_MILLIS))
}
