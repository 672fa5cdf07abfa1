//! Makes sure that each value has another holder before this node exits, and counts those that may not.

use std::{
    collections::{BTreeSet, HashSet},
    time::{Duration, Instant},
};

use super::{
    LocalNode, PeerKind, Upkeep, can_be_sent,
    entry::{Entry, PeerTail, tail},
    peers::Neighborhood,
    queue::Detail,
    turns::Turns,
};
use crate::{
    dht::{Key, PeerId},
    event::RecordName,
    node::round_trips::Wait,
};

/// After this time without a response, the next closest peer takes a peer's place. A late response still counts.
const SILENCE_LIMIT: Wait = Wait { at_least: Duration::from_millis(700), round_trips: 4 };
/// A handover takes four round trips, after as many for a dial or for a silent peer.
pub(in crate::node) const HANDOVER_TIMEOUT: Wait = Wait { at_least: Duration::from_secs(2), round_trips: 10 };

pub(super) struct Exit {
    /// The peers that have been neither silent nor unwilling.
    neighborhood: Neighborhood,
    /// The values that no peer is known to hold.
    unconfirmed: BTreeSet<Key>,
    has_started_lookups: bool,
}

/// The values that no peer has confirmed by the end of the handover.
#[derive(Default)]
pub(in crate::node) struct RemainingValues {
    /// Those that a peer has acknowledged on an earlier connection, unless that peer is lost.
    pub(in crate::node) acknowledged: usize,
    pub(in crate::node) at_risk: usize,
    pub(in crate::node) is_own_at_risk: bool,
}

impl Upkeep {
    /// Ends all periodic work, and offers each value to its closest peers.
    pub(in crate::node) fn stop(&mut self, node: &mut impl LocalNode, now: Instant) {
        let neighborhood = self.neighborhood(node);
        self.exit = Some(Exit { neighborhood, unconfirmed: BTreeSet::new(), has_started_lookups: false });
        self.schedule.clear_queue();
        self.turns = Turns::default();
        for record in self.schedule.select(|_, _| true) {
            if self.settings.hands_over && self.settings.is_versioned(&record) {
                self.hand_over_if_leaving(&record.key, node, now);
            } else {
                self.schedule.remove(&record);
            }
        }
    }

    pub(super) fn hand_over_if_leaving(&mut self, key: &Key, node: &mut impl LocalNode, now: Instant) {
        if !self.settings.hands_over {
            return;
        }
        let Some(exit) = self.exit.as_mut() else { return };
        let Some((entry, held)) = self.schedule.get_mut(&RecordName::value(key.clone())).zip(node.held(key)) else {
            return;
        };

        let closest = exit.neighborhood.closest(&entry.position);
        let is_witnessed = closest.iter().any(|peer| entry.is_witnessed_by(peer, &self.peers));
        let is_expiring = !can_be_sent(&held, now) && entry.unsent.is_none() && !entry.is_renewal_due(now);
        if !is_witnessed && !is_expiring {
            exit.unconfirmed.insert(key.clone());
        }

        for peer in closest {
            if self.peers.kind(&peer) == PeerKind::Versioned {
                self.queue(peer).push(key.clone(), Detail::Summary);
            }
        }
    }

    pub(super) fn confirm(&mut self, key: &Key) {
        if let Some(exit) = &mut self.exit {
            exit.unconfirmed.remove(key);
        }
    }

    /// Offers the unconfirmed values for which a peer was responsible to the next closest one.
    pub(super) fn pass_over(&mut self, peer: &PeerId) {
        let Some(Exit { neighborhood, unconfirmed, .. }) = &mut self.exit else { return };
        if !neighborhood.contains(peer) {
            return;
        }
        neighborhood.remove(peer);
        let was_close = neighborhood.responsibility_of(peer);
        for key in unconfirmed.iter().filter(|key| was_close(&key.position())) {
            if let Some(next) = neighborhood.closest(&key.position()).get(self.settings.k - 1)
                && self.peers.kind(next) == PeerKind::Versioned
            {
                self.queues.entry(*next).or_default().push(key.clone(), Detail::Summary);
            }
        }
    }

    /// A distant peer is worth a longer wait only while a value could be lost.
    fn exit_wait(&self, wait: Wait, round_trip: Option<Duration>) -> Duration {
        if self.unconfirmed_count() > 0 { wait.given(round_trip) } else { wait.at_least }
    }

    /// Returns how long the node waits after [`Self::stop`], and after each value that a peer confirms.
    pub(in crate::node) fn handover_timeout(&self, node: &mut impl LocalNode) -> Duration {
        let longest = self.neighborhood(node).peers().filter_map(|peer| node.round_trip(peer)).max();
        self.exit_wait(HANDOVER_TIMEOUT, longest)
    }

    /// Returns the peers that the exit waits for, each with the time at which it will count as silent.
    fn awaited_peers(&self) -> impl Iterator<Item = (Instant, PeerId)> {
        self.queues.iter().filter_map(|(peer, queue)| {
            self.exit.as_ref().filter(|exit| exit.neighborhood.contains(peer))?;
            let request = queue.in_flight.as_ref()?;
            Some((request.sent_at + self.exit_wait(SILENCE_LIMIT, request.round_trip), *peer))
        })
    }

    pub(super) fn next_silent_peer(&self) -> Option<Instant> {
        self.awaited_peers().map(|(time, _)| time).min()
    }

    /// Replaces silent peers, and finally looks up the values that no offer has placed.
    pub(super) fn poll_exit(&mut self, node: &mut impl LocalNode, now: Instant) {
        while let Some((_, peer)) = self.awaited_peers().min().filter(|(time, _)| *time <= now) {
            self.pass_over(&peer);
            self.send_offers(node, now);
        }
        if self.next_silent_peer().is_none()
            && let Some(exit) = self.exit.as_mut().filter(|exit| !exit.has_started_lookups)
        {
            exit.has_started_lookups = true;
            for record in exit.unconfirmed.iter().cloned().map(RecordName::value) {
                // The time may not suffice for all values, so those that nobody has ever confirmed go first.
                let is_urgent = self.schedule.get_mut(&record).is_some_and(|entry| entry.witnesses.is_empty());
                let head_start = if is_urgent { Duration::from_millis(1) } else { Duration::ZERO };
                self.schedule.advance(&record, now.checked_sub(head_start).unwrap_or(now));
            }
        }
    }

    /// Returns whether it is worth waiting before the exit.
    pub(in crate::node) fn is_handing_over(&self) -> bool {
        let is_busy = self.running_jobs > 0 || self.queues.keys().any(|peer| !self.peers.is_lost(peer));
        self.next_silent_peer().is_some() || (is_busy && self.unconfirmed_count() > 0)
    }

    /// Sums up the unconfirmed values. If no peer is connected, those that acknowledged one earlier may be gone.
    pub(in crate::node) fn remaining_values(&mut self, is_connected: bool) -> RemainingValues {
        let present: HashSet<PeerTail> = self.peers.not_lost().filter(|_| is_connected).map(tail).collect();
        let mut remaining = RemainingValues::default();
        for key in self.exit.iter().flat_map(|exit| &exit.unconfirmed) {
            let entry = self.schedule.get_mut(&RecordName::value(key.clone())).map(|entry| &*entry);
            if entry.is_some_and(|entry| entry.has_witness_among(&present)) {
                remaining.acknowledged += 1;
            } else {
                remaining.at_risk += 1;
                remaining.is_own_at_risk |= entry.is_some_and(Entry::is_own);
            }
        }
        remaining
    }

    pub(in crate::node) fn unconfirmed_count(&self) -> usize {
        self.exit.as_ref().map_or(0, |exit| exit.unconfirmed.len())
    }
}
