//! One lookup, hop by hop: the peers it found and their sources, its requests and their results, how it approaches the
//! key, and which rule ended it.
//!
//! It follows the rules of libp2p-kad's iterator (`query/peers/closest.rs`), so that it can also predict which peers
//! the next step queries:
//!
//! ```text
//!   closest first:  answered  answered  waiting  heard  failed  heard  heard …
//!                                                └ queried next, while fewer than α are waiting
//!   α answers in a row without a closer peer: stalled, up to max(k, α) may be waiting
//!   the k closest that did not fail have answered, or no peer is left: the end
//! ```
//!
//! Other programs may have other rules ([`RuleSet`]), and may break them ([`BrokenRule`]).

mod broken;
mod hop;
mod hops;
mod rule;
pub mod time;

/// Numbers of a lookup's requests, by result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LookupCounts {
    pub asked: u32,
    pub answered: u32,
    pub failed: u32,
    /// DHT clients, which do not respond.
    pub clients: u32,
    /// No result for ten seconds: the lookup continues without them.
    pub silent: u32,
    /// No result yet, or none before the end.
    pub open: u32,
    /// Those of `open` that were answered after the end.
    pub late: u32,
}

#[cfg(test)]
mod tests;

pub use broken::{BrokenRule, RuleSet};
pub use hop::{Hop, HopEnd, Oddity, Stage, Storing};
pub use hops::Hops;
pub use rule::Rule;

use std::collections::BTreeMap;

use super::Peers;
use crate::dht::{Distance, Key, MAX_K, PeerId, Phase, Position, Reply, Rpc, RpcKind, STEP_TIMEOUT, Timestamp};
use broken::Judge;
use hop::oddities;

/// Peers kept while a lookup runs: a hundred responses of twenty each.
const MAX_HEARD: usize = 2_000;
/// Peers kept after the end that were never queried: what a tall screen shows.
const MAX_HEARD_AFTER: usize = 40;

/// Numbers the steps of a lookup, from 1: the columns of its picture.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Steps {
    /// The number of the latest step.
    pub last: u16,
    /// The latest that was made while paused; after it, each hop is a step.
    paused: u16,
    /// The number that the node gave it, counted since the pause.
    of_node: Option<u64>,
}

impl Steps {
    /// Returns whether any request was sent while the queries were paused.
    pub fn was_paused(&self) -> bool {
        self.paused > 0
    }

    /// Returns the step to which a request to a peer of this hop belongs. `step` is the node's, while paused.
    fn number_for(&mut self, hop: u16, step: Option<u64>) -> u16 {
        if step.is_some() && step != self.of_node {
            self.paused = self.last + 1;
        }
        self.of_node = step;
        let number = if step.is_some() { self.paused } else { (hop + 1).max(self.paused + 1) };
        self.last = self.last.max(number);
        number
    }

    /// Returns the step of a request if steps follow the order of the requests: each response begins a new one.
    fn number_after(&mut self, has_response: bool) -> u16 {
        self.last = self.last.saturating_add(u16::from(has_response || self.last == 0));
        self.last
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct Lookup {
    pub key: Key,
    /// The key's position.
    pub target: Position,
    /// All peers found so far, closest to the key first.
    pub hops: Hops,
    /// Number of closest peers to find.
    pub wanted: usize,
    /// Maximum number of pending requests while it makes progress.
    pub alpha: usize,
    pub started: Timestamp,
    pub ended: Option<Timestamp>,
    pub end: Option<HopEnd>,
    /// When it stalled, which raises the parallelism to max(k, α).
    pub stalls: Vec<Timestamp>,
    /// Its steps while the queries are paused; otherwise its hops count as steps.
    pub steps: Steps,
    /// Number of peers found but not kept.
    pub dropped: usize,
    /// Those dropped at the end, by the number of bits that they share with the key.
    pub dropped_at: BTreeMap<u16, usize>,
    /// Responses in a row without a closer peer, up to α.
    no_progress: usize,
    /// Finds the rules that it breaks.
    judge: Judge,
}

impl Lookup {
    /// Returns a lookup that starts from these peers of the routing table.
    pub fn new(key: Key, peers: &Peers, known: &[PeerId], wanted: usize, alpha: usize, now: Timestamp) -> Self {
        let target = key.position();
        let mut lookup = Self {
            key,
            target,
            hops: Hops::default(),
            wanted,
            alpha,
            started: now,
            ended: None,
            end: None,
            stalls: Vec::new(),
            steps: Steps::default(),
            dropped: 0,
            dropped_at: BTreeMap::new(),
            no_progress: 0,
            judge: Judge::new(RuleSet::default(), known.is_empty()),
        };
        for peer in known.iter().take(MAX_K) {
            lookup.hear(*peer, lookup.place(peer, peers), None, 0, now);
        }
        lookup
    }

    /// Returns a peer's part in the lookup.
    pub fn hop(&self, peer: &PeerId) -> Option<&Hop> {
        self.hops.get(&Position::of_peer(peer).distance(&self.target))
    }

    /// Returns whether it sent a peer a request in this step of the node.
    pub fn has_asked_in(&self, step: u64, peer: &PeerId) -> bool {
        let is_now = self.steps.of_node == Some(step);
        self.hop(peer).is_some_and(|hop| hop.store.is_some() || is_now && hop.step == self.steps.last)
    }

    /// Returns whether it makes no progress, so that more than α requests may be pending.
    pub fn is_stalled(&self) -> bool {
        self.no_progress >= self.alpha.max(1)
    }

    /// Returns the number of pending requests. Like kad, it stops waiting for a peer after ten seconds.
    pub fn waiting_at(&self, now: Timestamp) -> usize {
        self.hops.values().filter(|hop| self.waits_for(hop, now)).count()
    }

    /// Returns how many responses the next step waits for, which it does for a few seconds only.
    pub fn awaited_at(&self, now: Timestamp) -> usize {
        let is_recent = |hop: &&Hop| hop.asked.is_some_and(|asked| now.since(asked) < STEP_TIMEOUT);
        self.hops.values().filter(|hop| hop.is_waiting(now)).filter(is_recent).count()
    }

    /// Returns the number of responses after its end.
    pub fn late(&self) -> usize {
        self.hops.values().filter(|hop| hop.late && hop.failure.is_none()).count()
    }

    /// Returns the number of requests that failed after its end.
    pub fn failed_late(&self) -> usize {
        self.hops.values().filter(|hop| hop.late && hop.stage == Stage::Failed).count()
    }

    /// Returns the number of requests without any result, for which kad no longer waits.
    pub fn silent_at(&self, now: Timestamp) -> usize {
        let until = self.ended.unwrap_or(now);
        let is_open = |hop: &&Hop| matches!(hop.stage, Stage::Dialing | Stage::Asked) && !hop.late;
        self.hops.values().filter(is_open).filter(|hop| !self.waits_for(hop, until)).count()
    }

    /// Returns the number of rounds: the highest hop that was queried, plus one.
    pub fn rounds(&self) -> u16 {
        self.hops.values().filter(|hop| hop.asked.is_some()).map(|hop| hop.hop + 1).max().unwrap_or(0)
    }

    /// Returns the peers of the routing table that it started from, closest first.
    pub fn known(&self) -> impl Iterator<Item = PeerId> {
        self.hops.values().filter(|hop| hop.source.is_none()).map(|hop| hop.peer)
    }

    /// Returns the closest peers that responded, at most `wanted`: a value is stored there next.
    pub fn closest(&self) -> impl Iterator<Item = &Hop> {
        self.hops.values().filter(|hop| hop.stage == Stage::Answered).take(self.wanted)
    }

    /// Returns the peers that kad queries next, closest first; empty while it waits, or if no peer is left.
    pub fn next(&self, now: Timestamp) -> Vec<PeerId> {
        let mut next: Vec<PeerId> = Vec::new();
        let mut waiting = self.waiting_at(now);
        let most = self.most_pending();
        let mut answered = 0; // in a row from the closest on, not counting those that failed
        let mut unbroken = true;
        for hop in self.hops.values() {
            match hop.stage {
                Stage::Answered => {
                    answered += usize::from(unbroken);
                    if answered == self.wanted {
                        break;
                    }
                }
                Stage::Heard if waiting >= most => break,
                Stage::Heard => {
                    next.push(hop.peer);
                    waiting += 1;
                    unbroken = false;
                }
                Stage::Dialing | Stage::Asked if self.waits_for(hop, now) => {
                    if waiting >= most {
                        break;
                    }
                    unbroken = false;
                }
                Stage::Dialing | Stage::Asked | Stage::Failed => {}
            }
        }
        next
    }

    /// Returns which rule ends it now, if any.
    pub fn ends(&self, now: Timestamp) -> Option<HopEnd> {
        if self.missing(now).next().is_some() {
            return None;
        }
        let is_complete = self.closest().count() == self.wanted;
        Some(if is_complete { HopEnd::ClosestAnswered } else { HopEnd::NoPeersLeft })
    }

    /// Returns the peers without which it cannot end, closest first: fewer than `wanted` closer ones have responded.
    fn missing(&self, now: Timestamp) -> impl Iterator<Item = &Hop> {
        let mut answered = 0;
        let is_in_range = move |hop: &&Hop| {
            let is_in_range = answered < self.wanted;
            answered += usize::from(hop.stage == Stage::Answered);
            is_in_range
        };
        self.hops.values().take_while(is_in_range).filter(move |hop| match hop.stage {
            Stage::Heard => self.is_known_to_all_paths(hop),
            Stage::Dialing | Stage::Asked => self.waits_for(hop, now),
            Stage::Answered | Stage::Failed => false,
        })
    }

    /// Returns whether it looks for a peer, and has found it.
    pub(super) fn has_found_target(&self) -> bool {
        self.hops.keys().next().is_some_and(|closest| closest.leading_zeros() == 256)
    }

    pub(super) fn has_asked(&self, peer: &PeerId, peers: &Peers) -> bool {
        self.hops.get(&self.place(peer, peers)).is_some_and(|hop| hop.asked.is_some())
    }

    /// Handles a message of the lookup, or of the store phase after it. `step` is the current one, while paused.
    pub(super) fn message(&mut self, rpc: &Rpc, peers: &Peers, step: Option<u64>, now: Timestamp) {
        let place = self.place(&rpc.peer, peers);
        self.judge_message(rpc, &place, &peers.me(), now);
        if matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider) {
            return self.store(&place, rpc);
        }
        match &rpc.phase {
            Phase::Dialing => self.ask(rpc.peer, place, Stage::Dialing, step, now),
            Phase::Asked { .. } => self.ask(rpc.peer, place, Stage::Asked, step, now),
            Phase::Answered { closer, unroutable } => {
                let Some(hop) = self.hops.get_mut(&place) else { return };
                hop.named = u16::try_from(closer.len()).unwrap_or(u16::MAX);
                hop.odd = oddities(&peers.me(), rpc, closer, *unroutable);
                hop.ended = Some(now);
                hop.late = rpc.late;
                hop.has_it = matches!(rpc.reply, Some(Reply::Value | Reply::Providers(_)));
                if !rpc.late {
                    hop.stage = Stage::Answered;
                    self.add_closer(&place, closer, peers, now);
                }
            }
            Phase::Failed { failure } => {
                let Some(hop) = self.hops.get_mut(&place) else { return };
                hop.ended = Some(now);
                hop.failure = Some(failure.clone());
                hop.late = rpc.late;
                hop.stage = Stage::Failed;
            }
            Phase::NotSent => {}
        }
    }

    /// Removes a peer that was to be queried, unless a response contained it. Returns whether it did.
    pub(super) fn leave_out(&mut self, peer: &PeerId, peers: &Peers) -> bool {
        let place = self.place(peer, peers);
        let is_named = self.hops.get(&place).is_some_and(|hop| hop.source.is_some());
        if !is_named {
            self.hops.remove(&place);
        }
        !is_named
    }

    /// Ends the lookup, and drops most of the peers that were never queried.
    pub(super) fn finished(&mut self, timed_out: bool, now: Timestamp) {
        if self.ended.is_some() {
            return;
        }
        self.end = Some(if timed_out { HopEnd::OutOfTime } else { self.ends(now).unwrap_or(HopEnd::OutOfTime) });
        self.ended = Some(now);
        let mut heard = 0;
        self.hops.retain(|hop| {
            heard += usize::from(hop.stage == Stage::Heard);
            let stays = hop.stage != Stage::Heard || heard <= MAX_HEARD_AFTER; // sources of others have answered
            if !stays {
                *self.dropped_at.entry(hop.cpl).or_default() += 1;
            }
            stays
        });
        self.dropped += heard.saturating_sub(MAX_HEARD_AFTER);
    }

    fn ask(&mut self, peer: PeerId, place: Distance, stage: Stage, step: Option<u64>, now: Timestamp) {
        if self.hops.len() < MAX_HEARD {
            self.hear(peer, place, None, 0, now); // from the routing table, unless a response contained it
        }
        let Some(hop) = self.hops.get_mut(&place) else { return };
        hop.stage = stage;
        hop.sent = (stage == Stage::Asked).then_some(now);
        if hop.asked.is_none() {
            hop.asked = Some(now);
            hop.step = match self.judge.rules {
                RuleSet::Simple => self.steps.number_after(std::mem::take(&mut self.judge.has_response)),
                _ => self.steps.number_for(hop.hop, step),
            };
        }
    }

    /// Adds the peers that a response contained.
    fn add_closer(&mut self, from: &Distance, closer: &[PeerId], peers: &Peers, now: Timestamp) {
        let Some(hop) = self.hops.get(from) else { return };
        let (source, next, before) = (hop.peer, hop.hop.saturating_add(1), self.hops.len());
        let range = self.hops.keys().take(self.wanted).last().copied();
        let mut progress = before < self.wanted;
        for named in closer.iter().filter(|named| **named != peers.me()) {
            let place = self.place(named, peers);
            let is_new = self.hear(*named, place, Some(source), next, now);
            progress |= is_new && range.is_some_and(|range| place < range);
        }
        let added = self.hops.len() - before;
        if let Some(hop) = self.hops.get_mut(from) {
            hop.added = u16::try_from(added).unwrap_or(u16::MAX);
            hop.found_closer = progress;
        }
        if progress {
            self.no_progress = 0;
        } else if !self.is_stalled() {
            self.no_progress += 1;
            if self.is_stalled() {
                self.stalls.push(now);
            }
        }
    }

    fn store(&mut self, place: &Distance, rpc: &Rpc) {
        let is_provide = rpc.kind == RpcKind::AddProvider;
        let Some(hop) = self.hops.get_mut(place) else { return };
        hop.store = Some(match &rpc.phase {
            Phase::Asked { .. } if is_provide => Storing::Done,
            Phase::Dialing | Phase::Asked { .. } => Storing::Asked,
            Phase::Answered { .. } => Storing::Done,
            Phase::Failed { failure } => {
                hop.failure = Some(failure.clone());
                Storing::Failed
            }
            Phase::NotSent => Storing::NotSent,
        });
    }

    /// Adds a peer. Returns whether it is new.
    fn hear(&mut self, peer: PeerId, place: Distance, source: Option<PeerId>, hop: u16, now: Timestamp) -> bool {
        if self.hops.len() >= MAX_HEARD {
            self.dropped += usize::from(self.hops.get(&place).is_none());
            return false;
        }
        self.hops.insert(place, || Hop::new(peer, place.leading_zeros(), source, hop, now))
    }

    fn place(&self, peer: &PeerId, peers: &Peers) -> Distance {
        peers.position(peer).distance(&self.target)
    }
}
