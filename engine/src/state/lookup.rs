//! Tracks one iterative lookup: the peers it discovered and their referrers, its requests and their results, and the
//! reason why it ended.
//!
//! The model mirrors libp2p-kad's iterator (`query/peers/closest.rs`), so it can also predict the next step:
//!
//! ```text
//!   closest first:  responded  responded  pending  discovered  failed  discovered …
//!                                                  └ queried next, if fewer than α requests are pending
//! ```
//!
//! After α consecutive responses without a closer peer, the lookup is stalled, and up to max(k, α) requests may be
//! pending. It ends when the k closest peers that did not fail have responded, or when no peer is left to query.
//!
//! External programs may follow a different [`RuleSet`], and their lookups are checked for violations of it.

mod broken;
mod hop;
mod hops;
mod rule;
#[cfg(test)]
mod tests;
pub mod time;

pub use broken::{BrokenRule, RuleSet};
pub use hop::{Hop, HopEnd, Oddity, Stage, Storing};
pub use hops::Hops;
pub use rule::Rule;

use std::collections::BTreeMap;

use super::Peers;
use crate::dht::{Distance, Key, MAX_K, PeerId, Phase, Position, Reply, Rpc, RpcKind, STEP_TIMEOUT, Timestamp};
use broken::RuleChecker;
use hop::find_anomalies;

/// Limit on the peers tracked while a lookup runs. This allows a hundred responses of twenty peers each.
const MAX_TRACKED_PEERS: usize = 2_000;
/// Limit on the unqueried peers kept after a lookup has ended. This is enough to fill a tall screen.
const MAX_UNQUERIED_AFTER_END: usize = 40;

/// A lookup's requests, counted by result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LookupCounts {
    pub asked: u32,
    pub answered: u32,
    pub failed: u32,
    /// Requests to DHT clients, which never respond.
    pub clients: u32,
    /// Requests that had no result for ten seconds, after which the lookup continued without them.
    pub silent: u32,
    /// Requests that have no result yet, or had none when the lookup ended.
    pub open: u32,
    /// The pending requests whose response arrived after the lookup had ended.
    pub late: u32,
}

/// Assigns step numbers to a lookup's requests, starting at 1. Each step is a column in the lookup diagram.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StepCounter {
    /// The highest step number assigned so far.
    pub last: u16,
    /// The last step that was made while the node was paused. After it, each hop counts as a step.
    last_paused: u16,
    /// The node's own number for the step of the latest request, counted from the start of the pause.
    node_step: Option<u64>,
}

impl StepCounter {
    /// Returns whether any request was sent while the node was paused.
    pub fn was_paused(&self) -> bool {
        self.last_paused > 0
    }

    /// Assigns a step to a request to a peer at the given referral depth. If the node is paused, the request belongs
    /// to `node_step` instead.
    fn assign_by_depth(&mut self, depth: u16, node_step: Option<u64>) -> u16 {
        if node_step.is_some() && node_step != self.node_step {
            self.last_paused = self.last + 1;
        }
        self.node_step = node_step;

        let step = if node_step.is_some() { self.last_paused } else { (depth + 1).max(self.last_paused + 1) };
        self.last = self.last.max(step);
        step
    }

    /// Assigns a step to a request by order of events: the first request after a response starts a new step.
    fn assign_in_order(&mut self, follows_response: bool) -> u16 {
        if follows_response || self.last == 0 {
            self.last = self.last.saturating_add(1);
        }
        self.last
    }
}

/// The iterative search for the peers closest to a key.
#[derive(Clone, PartialEq, Debug)]
pub struct Lookup {
    pub key: Key,
    /// The key's position in the keyspace.
    pub target: Position,
    /// The peers discovered so far, closest to the key first.
    pub hops: Hops,
    /// The number of closest peers to find.
    pub wanted: usize,
    /// The maximum number of pending requests while the lookup is making progress.
    pub alpha: usize,
    pub started: Timestamp,
    pub ended: Option<Timestamp>,
    pub end: Option<HopEnd>,
    /// The times at which the lookup stalled. A stall raises the parallelism to max(k, α).
    pub stalls: Vec<Timestamp>,
    pub steps: StepCounter,
    /// The number of peers that were discovered but not kept.
    pub dropped: usize,
    /// The number of peers dropped when the lookup ended, by their common prefix length with the key.
    pub dropped_at: BTreeMap<u16, usize>,
    /// The number of consecutive responses without a closer peer, capped at α.
    responses_without_progress: usize,
    checker: RuleChecker,
}

impl Lookup {
    /// Creates a lookup that starts with `initial_peers` from the routing table.
    pub fn new(
        key: Key,
        peers: &Peers,
        initial_peers: &[PeerId],
        num_results: usize,
        alpha: usize,
        now: Timestamp,
    ) -> Self {
        let target = key.position();
        let mut lookup = Self {
            key,
            target,
            hops: Hops::default(),
            wanted: num_results,
            alpha,
            started: now,
            ended: None,
            end: None,
            stalls: Vec::new(),
            steps: StepCounter::default(),
            dropped: 0,
            dropped_at: BTreeMap::new(),
            responses_without_progress: 0,
            checker: RuleChecker::new(initial_peers),
        };
        for peer in initial_peers.iter().take(MAX_K) {
            let distance = lookup.distance_to(peer, peers);
            lookup.add_peer(*peer, distance, None, 0, now);
        }
        lookup
    }

    /// Returns the entry for a peer, if the lookup has discovered it.
    pub fn hop(&self, peer: &PeerId) -> Option<&Hop> {
        self.hops.get(&Position::of_peer(peer).distance(&self.target))
    }

    /// Returns whether a peer responded before the lookup ended.
    pub(super) fn has_response_from(&self, peer: &PeerId) -> bool {
        self.hop(peer).is_some_and(|peer| peer.stage == Stage::Answered)
    }

    /// Returns whether a peer was sent a store request, or a lookup request in the given step of the paused node.
    pub fn has_queried_in_step(&self, node_step: u64, peer: &PeerId) -> bool {
        let Some(peer) = self.hop(peer) else { return false };
        let is_latest_step = self.steps.node_step == Some(node_step);
        peer.store.is_some() || (is_latest_step && peer.step == self.steps.last)
    }

    /// Returns whether the lookup has stopped making progress, which allows more than α pending requests.
    pub fn is_stalled(&self) -> bool {
        self.responses_without_progress >= self.alpha.max(1)
    }

    /// Returns the number of pending requests. Like kad, this stops counting a request after ten seconds.
    pub fn waiting_at(&self, now: Timestamp) -> usize {
        self.hops.values().filter(|peer| self.is_waiting_for(peer, now)).count()
    }

    /// Returns the number of responses that hold up the next step. A step waits only a few seconds for each.
    pub fn awaited_at(&self, now: Timestamp) -> usize {
        self.hops
            .values()
            .filter(|peer| peer.is_waiting(now))
            .filter(|peer| peer.asked.is_some_and(|requested_at| now.since(requested_at) < STEP_TIMEOUT))
            .count()
    }

    /// Returns the number of responses that arrived after the lookup had ended.
    pub fn late(&self) -> usize {
        self.hops.values().filter(|peer| peer.late && peer.failure.is_none()).count()
    }

    /// Returns the number of requests that failed after the lookup had ended.
    pub fn failed_late(&self) -> usize {
        self.hops.values().filter(|peer| peer.late && peer.stage == Stage::Failed).count()
    }

    /// Returns the number of requests that have no result and that kad has stopped waiting for.
    pub fn silent_at(&self, now: Timestamp) -> usize {
        let until = self.ended.unwrap_or(now);
        self.hops
            .values()
            .filter(|peer| matches!(peer.stage, Stage::Dialing | Stage::Asked) && !peer.late)
            .filter(|peer| !self.is_waiting_for(peer, until))
            .count()
    }

    /// Returns the number of rounds, which is the greatest referral depth of a queried peer plus one.
    pub fn rounds(&self) -> u16 {
        self.hops.values().filter(|peer| peer.asked.is_some()).map(|peer| peer.hop + 1).max().unwrap_or(0)
    }

    /// Returns the peers that came from the routing table, closest first.
    pub fn known(&self) -> impl Iterator<Item = PeerId> {
        self.hops.values().filter(|peer| peer.source.is_none()).map(|peer| peer.peer)
    }

    /// Returns the lookup's result: the closest peers that responded. A put or provide sends its record to these.
    pub fn closest(&self) -> impl Iterator<Item = &Hop> {
        self.hops.values().filter(|peer| peer.stage == Stage::Answered).take(self.wanted)
    }

    /// Predicts which peers kad will query next, closest first. The list is empty if kad has to wait for a response, or
    /// if no peer is left.
    pub fn next(&self, now: Timestamp) -> Vec<PeerId> {
        let max_pending = self.max_pending();
        let mut pending = self.waiting_at(now);
        let mut next_peers = Vec::new();
        // Responses count toward the result only until the first peer that may still respond.
        let mut result_count = 0;
        let mut is_counting_results = true;

        for peer in self.hops.values() {
            match peer.stage {
                Stage::Answered => {
                    if is_counting_results {
                        result_count += 1;
                    }
                    if result_count == self.wanted {
                        break;
                    }
                }
                Stage::Heard if pending >= max_pending => break,
                Stage::Heard => {
                    next_peers.push(peer.peer);
                    pending += 1;
                    is_counting_results = false;
                }
                Stage::Dialing | Stage::Asked if self.is_waiting_for(peer, now) => {
                    if pending >= max_pending {
                        break;
                    }
                    is_counting_results = false;
                }
                Stage::Dialing | Stage::Asked | Stage::Failed => {}
            }
        }
        next_peers
    }

    /// Returns the termination condition that holds at `now`, if any.
    pub fn ends(&self, now: Timestamp) -> Option<HopEnd> {
        if self.outstanding_peers(now).next().is_some() {
            None
        } else if self.closest().count() == self.wanted {
            Some(HopEnd::ClosestAnswered)
        } else {
            Some(HopEnd::NoPeersLeft)
        }
    }

    /// Returns the peers that keep the lookup from ending, closest first. These are the unqueried or pending peers that
    /// could still become part of the result.
    fn outstanding_peers(&self, now: Timestamp) -> impl Iterator<Item = &Hop> {
        let mut closer_responses = 0;
        let could_be_result = move |peer: &&Hop| {
            let has_room = closer_responses < self.wanted;
            if peer.stage == Stage::Answered {
                closer_responses += 1;
            }
            has_room
        };
        self.hops.values().take_while(could_be_result).filter(move |peer| match peer.stage {
            Stage::Heard => self.is_known_to_all_paths(peer),
            Stage::Dialing | Stage::Asked => self.is_waiting_for(peer, now),
            Stage::Answered | Stage::Failed => false,
        })
    }

    /// Returns whether the key is the ID of a peer that the lookup has discovered.
    pub(super) fn has_found_target(&self) -> bool {
        self.hops.keys().next().is_some_and(|distance| distance.leading_zeros() == 256)
    }

    pub(super) fn has_queried(&self, peer: &PeerId, peers: &Peers) -> bool {
        self.hops.get(&self.distance_to(peer, peers)).is_some_and(|peer| peer.asked.is_some())
    }

    /// Handles a message of the lookup, or of the store phase that follows it.
    ///
    /// `node_step` is the current step if the node is paused.
    pub(super) fn on_rpc(&mut self, rpc: &Rpc, peers: &Peers, node_step: Option<u64>, now: Timestamp) {
        let distance = self.distance_to(&rpc.peer, peers);
        self.check_rpc(rpc, &distance, &peers.me(), now);

        if matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider) {
            self.on_store_rpc(&distance, rpc);
            return;
        }

        match &rpc.phase {
            Phase::Dialing => self.on_request(rpc.peer, distance, Stage::Dialing, node_step, now),
            Phase::Asked { .. } => self.on_request(rpc.peer, distance, Stage::Asked, node_step, now),
            Phase::Answered { closer, unroutable } => {
                let Some(peer) = self.hops.get_mut(&distance) else { return };
                peer.named = u16::try_from(closer.len()).unwrap_or(u16::MAX);
                peer.odd = find_anomalies(&peers.me(), rpc, closer, *unroutable);
                peer.ended = Some(now);
                peer.late = rpc.late;
                peer.has_it = matches!(rpc.reply, Some(Reply::Value | Reply::Providers(_)));
                if !rpc.late {
                    peer.stage = Stage::Answered;
                    self.add_closer_peers(&distance, closer, peers, now);
                }
            }
            Phase::Failed { failure } => {
                let Some(peer) = self.hops.get_mut(&distance) else { return };
                peer.ended = Some(now);
                peer.failure = Some(failure.clone());
                peer.late = rpc.late;
                peer.stage = Stage::Failed;
            }
            Phase::NotSent => {}
        }
    }

    /// Removes a peer unless a response returned it. Returns `false` if the peer was kept.
    pub(super) fn remove_unless_referred(&mut self, peer: &PeerId, peers: &Peers) -> bool {
        let distance = self.distance_to(peer, peers);
        if self.hops.get(&distance).is_some_and(|peer| peer.source.is_some()) {
            return false;
        }
        self.hops.remove(&distance);
        true
    }

    /// Ends the lookup. If no termination condition holds, it counts as timed out.
    pub(super) fn finish(&mut self, now: Timestamp) {
        let reason = self.ends(now).unwrap_or(HopEnd::OutOfTime);
        self.end_with_reason(reason, now);
    }

    /// Ends the lookup because its query has timed out.
    pub(super) fn time_out(&mut self, now: Timestamp) {
        self.end_with_reason(HopEnd::OutOfTime, now);
    }

    fn end_with_reason(&mut self, reason: HopEnd, now: Timestamp) {
        if self.ended.is_some() {
            return;
        }
        self.end = Some(reason);
        self.ended = Some(now);
        self.drop_distant_unqueried_peers();
    }

    /// Keeps only the closest of the peers that were never queried. No referrer is dropped, since each has responded.
    fn drop_distant_unqueried_peers(&mut self) {
        let mut unqueried = 0;
        self.hops.retain(|peer| {
            if peer.stage != Stage::Heard {
                return true;
            }
            unqueried += 1;
            if unqueried <= MAX_UNQUERIED_AFTER_END {
                return true;
            }
            *self.dropped_at.entry(peer.cpl).or_default() += 1;
            self.dropped += 1;
            false
        });
    }

    fn on_request(
        &mut self,
        peer_id: PeerId,
        distance: Distance,
        stage: Stage,
        node_step: Option<u64>,
        now: Timestamp,
    ) {
        // A peer that no response has returned must have come from the routing table.
        if self.hops.len() < MAX_TRACKED_PEERS {
            self.add_peer(peer_id, distance, None, 0, now);
        }

        let Some(peer) = self.hops.get_mut(&distance) else { return };
        peer.stage = stage;
        peer.sent = (stage == Stage::Asked).then_some(now);
        if peer.asked.is_none() {
            peer.asked = Some(now);
            peer.step = if self.checker.rules == RuleSet::Simple {
                let follows_response = std::mem::take(&mut self.checker.has_new_result);
                self.steps.assign_in_order(follows_response)
            } else {
                self.steps.assign_by_depth(peer.hop, node_step)
            };
        }
    }

    /// Adds the peers from a response, and records whether they brought the lookup closer to the key.
    fn add_closer_peers(&mut self, referrer_distance: &Distance, closer: &[PeerId], peers: &Peers, now: Timestamp) {
        let Some(referrer) = self.hops.get(referrer_distance) else { return };
        let referrer_id = referrer.peer;
        let depth = referrer.hop.saturating_add(1);
        let previous_len = self.hops.len();
        let result_boundary = self.hops.keys().take(self.wanted).last().copied();

        // As in kad, every response counts as progress while the lookup knows fewer peers than it needs.
        let mut made_progress = previous_len < self.wanted;
        for peer in closer.iter().filter(|peer| **peer != peers.me()) {
            let distance = self.distance_to(peer, peers);
            let is_new = self.add_peer(*peer, distance, Some(referrer_id), depth, now);
            if is_new && result_boundary.is_some_and(|boundary| distance < boundary) {
                made_progress = true;
            }
        }

        let new_peer_count = self.hops.len() - previous_len;
        if let Some(referrer) = self.hops.get_mut(referrer_distance) {
            referrer.added = u16::try_from(new_peer_count).unwrap_or(u16::MAX);
            referrer.found_closer = made_progress;
        }

        if made_progress {
            self.responses_without_progress = 0;
        } else if !self.is_stalled() {
            self.responses_without_progress += 1;
            if self.is_stalled() {
                self.stalls.push(now);
            }
        }
    }

    fn on_store_rpc(&mut self, distance: &Distance, rpc: &Rpc) {
        let Some(peer) = self.hops.get_mut(distance) else { return };
        let status = match &rpc.phase {
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => Storing::Done,
            Phase::Dialing | Phase::Asked { .. } => Storing::Asked,
            Phase::Answered { .. } => Storing::Done,
            Phase::Failed { failure } => {
                peer.failure = Some(failure.clone());
                Storing::Failed
            }
            Phase::NotSent => Storing::NotSent,
        };
        peer.store = Some(status);
    }

    /// Adds a peer unless it is already known or the limit is reached. Returns whether the peer was added.
    fn add_peer(
        &mut self,
        id: PeerId,
        distance: Distance,
        referrer: Option<PeerId>,
        depth: u16,
        now: Timestamp,
    ) -> bool {
        if self.hops.len() >= MAX_TRACKED_PEERS {
            if self.hops.get(&distance).is_none() {
                self.dropped += 1;
            }
            return false;
        }
        self.hops.insert_with(distance, || Hop::new(id, distance.leading_zeros(), referrer, depth, now))
    }

    /// Returns the distance between a peer and the key, using the position cached in `peers`.
    fn distance_to(&self, peer: &PeerId, peers: &Peers) -> Distance {
        peers.position(peer).distance(&self.target)
    }
}
