//! Finds out why a query failed, or what it spent its time waiting for.
//!
//! The lookup diagram shows the whole diagnosis. A query's result uses the delay, the reason for a refusal and the
//! program's fault.

use std::time::Duration;

use super::program::ExpiryReport;
use crate::{
    dht::{Failure, Kind, MAX_REPORTED_VALUE, PEER_TIMEOUT, PeerId, Timestamp},
    event::verdict::OutcomeCode,
    state::{
        Lookup, Peer, Query, State,
        queries::{
            lookup::{LookupEnd, LookupPeer, PeerStage},
            query::{ProgramFault, StoreResult},
        },
        rank_by_count,
    },
};

/// The shortest wait that counts as a delay.
const NOTICEABLE_WAIT: Duration = Duration::from_secs(2);
/// The share of a query's time from which a wait for a single peer explains its duration.
const DOMINANT_SHARE: f64 = 0.8;
/// About how many bytes of a `PUT_VALUE` request its publisher, TTL and framing take.
const PUT_VALUE_OVERHEAD: usize = 60;

/// Why no peer returned or took a query's record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FailureCause {
    Program(ProgramFault),
    /// The record was sent, but no copy is confirmed. `departed` has the recipients, if all of them have left.
    Unconfirmed {
        departed: Vec<PeerId>,
    },
    /// Every store has failed, and `count` of them with the most common failure.
    StoresFailed {
        failure: Failure,
        count: usize,
    },
    NoResponse(Silence),
    /// All `count` of the closest peers that responded are attackers.
    Captured {
        count: usize,
        has_sybils: bool,
    },
    TimedOut,
    /// At least k peers that are closer than the result did not respond.
    ClosestUnresponsive,
    /// These close peers did not respond, and the others do not have the record.
    SomeUnresponsive(Vec<PeerId>),
    /// All `count` of the closest peers responded without the record.
    NotHeld {
        count: usize,
    },
}

/// The likely reason why peers that were sent a value do not hold it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// They hold a value that may have been put at the same time.
    Race,
    /// Another implementation never replaces a value, or ranks the old one higher.
    KeepsExisting,
    /// A kadscope peer has no room.
    Full,
    FullOrInvalid,
}

/// The fault of a demo network that has kept all peers from responding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Silence {
    Partition,
    PacketLoss { percent: u8 },
    Unexplained,
}

/// The peers that hold a query up, or did.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delay {
    /// At least one peer, starting with the longest wait.
    pub peers: Vec<PeerId>,
    pub kind: DelayKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DelayKind {
    /// The lookup is still running, and the first peer has kept it waiting for this long.
    Awaited(Duration),
    /// The peers never responded, and the lookup waited this long for the first.
    Unresponsive(Duration),
    /// The lookup ended without the peers. `have_responded` says that all of them did so later.
    LeftBehind { have_responded: bool },
    /// The query spent nearly all of its time waiting for this peer alone.
    Bottleneck,
}

impl State {
    /// Finds the cause for a finished query that has failed, or that has found its record only locally.
    pub fn diagnose_failure(&self, query: &Query) -> Option<FailureCause> {
        if let Some(fault) = query.program_fault {
            return Some(FailureCause::Program(fault));
        }
        // What was not seen is no cause.
        let lookup = query.lookup().filter(|_| !query.outcome.unseen)?;
        let recipients: Vec<PeerId> = query.store_results().map(|(peer, _)| peer).collect();
        if !recipients.is_empty() {
            return self.find_unconfirmed_stores(query, recipients).or_else(|| find_failed_stores(query));
        }
        if lookup.closest_responders().next().is_none() {
            return Some(FailureCause::NoResponse(explain_silence(query, lookup)));
        }
        let is_search = matches!(query.kind, Kind::Get | Kind::Providers);
        if is_search && lookup.peers.values().all(|peer| !peer.has_record) { explain_miss(query, lookup) } else { None }
    }

    /// Finds out why the recipients of a value do not hold it, if some are known not to.
    pub fn diagnose_refusal(&self, query: &Query) -> Option<Refusal> {
        let reasons = query.store_results().filter_map(|(peer, result)| {
            let is_kadscope = query.has_receipt(&peer) || self.peers.get(&peer).is_some_and(Peer::is_kadscope);
            match (result, query.has_acknowledged(&peer)) {
                (StoreResult::KeptOther, true) => Some(Refusal::Race),
                // A kadscope peer acknowledges whatever it has room for.
                (StoreResult::KeptOther | StoreResult::Declined, _) if is_kadscope => Some(Refusal::Full),
                (StoreResult::KeptOther, false) => Some(Refusal::KeepsExisting),
                (StoreResult::Declined | StoreResult::Failed(Failure::Reset), _) => Some(Refusal::FullOrInvalid),
                _ => None,
            }
        });
        reasons.reduce(|first, second| if first == second { first } else { Refusal::FullOrInvalid })
    }

    /// Finds the peers that delay a whole query. A bootstrap may have waited for other peers in each of its lookups.
    pub fn diagnose_total_delay(&self, query: &Query, now: Timestamp) -> Option<Delay> {
        let delays = query.lookups.iter().filter_map(|lookup| self.diagnose_delay(query, lookup, now));
        let mut unresponsive = delays.filter(|delay| matches!(delay.kind, DelayKind::Unresponsive(_)));
        let Some(mut total) = unresponsive.next().filter(|_| query.finished.is_some()) else {
            return self.diagnose_delay(query, query.lookup()?, now);
        };
        for peer in unresponsive.flat_map(|delay| delay.peers) {
            if !total.peers.contains(&peer) {
                total.peers.push(peer);
            }
        }
        Some(total)
    }

    /// Finds the peers that delay one lookup of a query at the time `now`, or that have delayed it.
    pub fn diagnose_delay(&self, query: &Query, lookup: &Lookup, now: Timestamp) -> Option<Delay> {
        if query.outcome.unseen {
            return None;
        }
        let Some(breakdown) = lookup.time_breakdown() else { return find_overdue_peers(lookup, now) };
        if !lookup.left_behind.is_empty() {
            let peers = self.slow_peers(lookup);
            let have_responded = peers.iter().filter_map(|peer| lookup.peer(peer)).all(LookupPeer::has_responded_late);
            return (!peers.is_empty()).then_some(Delay { peers, kind: DelayKind::LeftBehind { have_responded } });
        }
        if breakdown.wasted >= NOTICEABLE_WAIT {
            let longest = lookup.peer(breakdown.unresponsive_peers.first()?)?.request_period(lookup.ended, now)?;
            let kind = DelayKind::Unresponsive(longest.end.since(longest.start).min(PEER_TIMEOUT));
            return Some(Delay { peers: breakdown.unresponsive_peers, kind });
        }

        let finished_at = query.finished?;
        let (peer, wait) = lookup.longest_sole_wait(finished_at)?;
        let is_dominant = wait >= NOTICEABLE_WAIT && wait >= finished_at.since(query.started).mul_f64(DOMINANT_SHARE);
        is_dominant.then(|| Delay { peers: vec![peer], kind: DelayKind::Bottleneck })
    }

    /// Looks for a mistake of a tapped program. This depends on its store, so it must be called when the query ends.
    pub(in crate::state) fn find_program_fault(&self, query: &Query) -> Option<ProgramFault> {
        if !self.is_tapped() {
            return None;
        }
        self.find_expired_copy(query).or_else(|| self.is_value_oversized(query).then_some(ProgramFault::OversizedValue))
    }

    fn find_expired_copy(&self, query: &Query) -> Option<ProgramFault> {
        if query.kind != Kind::Get || !query.values.is_empty() {
            return None;
        }

        let finished_at = query.finished?;
        let ExpiryReport { reported_at, ago } = match self.program.expired_copies.get(&query.key) {
            Some(report) => *report,
            None => ExpiryReport { reported_at: self.records.value_expiry(&query.key)?, ago: Duration::ZERO },
        };
        // The report can come before or after the end of the query. `since` saturates, so one of the terms is zero.
        let age = (ago + finished_at.since(reported_at)).checked_sub(reported_at.since(finished_at))?;
        Some(ProgramFault::ExpiredCopy { age })
    }

    /// Returns whether a value beyond libp2p-kad's limit was sent, and no peer has acknowledged it.
    fn is_value_oversized(&self, query: &Query) -> bool {
        let was_sent = query.store_requests > 0 || (query.finished_before_attach() && query.failures > 0);
        if query.kind.is_provide() || !query.kind.stores() || !was_sent || query.acknowledgment_count() > 0 {
            return false;
        }
        // The message contains the key twice.
        let overhead = 2 * query.key.bytes().len() + PUT_VALUE_OVERHEAD;
        let record = self.records.find_value(&query.key);
        record.is_some_and(|record| record.size.saturating_add(overhead) > MAX_REPORTED_VALUE)
    }

    /// Explains why a record counts as stored only locally although it was sent to `recipients`, if some peers
    /// acknowledged it or all have left. A peer that was started to run a single command can quit in the middle of a
    /// store.
    fn find_unconfirmed_stores(&self, query: &Query, recipients: Vec<PeerId>) -> Option<FailureCause> {
        if query.verdict.as_ref()?.code != OutcomeCode::StoredLocallyOnly {
            return None;
        }
        if recipients.iter().all(|peer| self.peers.get(peer).is_some_and(Peer::has_left)) {
            return Some(FailureCause::Unconfirmed { departed: recipients });
        }
        (query.acknowledgment_count() > 0).then(|| FailureCause::Unconfirmed { departed: Vec::new() })
    }
}

/// Finds the most common failure if every store has failed, unless a check has since shown what the peers did.
fn find_failed_stores(query: &Query) -> Option<FailureCause> {
    let mut failures = Vec::new();
    for (_, result) in query.store_results() {
        match result {
            StoreResult::Failed(failure) => failures.push(failure),
            StoreResult::Pending | StoreResult::NotSent | StoreResult::AcknowledgedLate => {}
            _ => return None,
        }
    }
    let ranking = rank_by_count(failures.iter().map(|failure| (failure, 1)));
    let (failure, count) = ranking.into_iter().next()?;
    Some(FailureCause::StoresFailed { failure: failure.clone(), count })
}

fn explain_silence(query: &Query, lookup: &Lookup) -> Silence {
    let Some(truth) = &query.truth else { return Silence::Unexplained };
    let mut queried = lookup.peers.values().filter(|peer| peer.requested_at.is_some()).peekable();
    if queried.peek().is_some() && queried.all(|peer| truth.cut_off.contains(&peer.id)) {
        Silence::Partition
    } else if truth.loss_percent > 0 {
        Silence::PacketLoss { percent: truth.loss_percent }
    } else {
        Silence::Unexplained
    }
}

/// Explains why none of the peers that responded had the record.
fn explain_miss(query: &Query, lookup: &Lookup) -> Option<FailureCause> {
    let count = lookup.closest_responders().count();
    if lookup.closest_responders().all(|peer| query.is_attacker(&peer.id)) {
        let sybils = &query.truth.as_ref()?.lying.as_ref()?.sybils;
        let has_sybils = lookup.closest_responders().any(|peer| sybils.contains(&peer.id));
        return Some(FailureCause::Captured { count, has_sybils });
    }

    let unresponsive = lookup.unresponsive_closest();
    match lookup.end_reason {
        Some(LookupEnd::TimedOut) => Some(FailureCause::TimedOut),
        Some(LookupEnd::EndedEarly) => None,
        _ if unresponsive.len() >= lookup.num_results => Some(FailureCause::ClosestUnresponsive),
        _ if !unresponsive.is_empty() => Some(FailureCause::SomeUnresponsive(unresponsive)),
        _ => Some(FailureCause::NotHeld { count }),
    }
}

fn find_overdue_peers(lookup: &Lookup, now: Timestamp) -> Option<Delay> {
    let awaited_since = |peer: &LookupPeer| peer.store_started_at.or(peer.requested_at).unwrap_or(now);
    let is_overdue = |peer: &&LookupPeer| peer.slow_at.is_some() || now.since(awaited_since(peer)) >= NOTICEABLE_WAIT;
    let mut overdue: Vec<&LookupPeer> = lookup.awaited_peers(now).filter(is_overdue).collect();
    overdue.sort_by_key(|peer| awaited_since(peer));

    let kind = DelayKind::Awaited(now.since(awaited_since(overdue.first()?)));
    Some(Delay { peers: overdue.iter().map(|peer| peer.id).collect(), kind })
}

impl Lookup {
    /// Returns the servers that were queried but did not respond, and that are closer to the key than the kth closest
    /// responder. If fewer than k peers responded, their distance does not matter.
    pub fn unresponsive_closest(&self) -> Vec<PeerId> {
        let last = self.closest_responders().nth(self.num_results.saturating_sub(1)).map(|peer| peer.id);
        let closer = self.peers.values().take_while(|peer| Some(peer.id) != last);
        let is_unresponsive = |peer: &&LookupPeer| peer.requested_at.is_some() && peer.stage != PeerStage::Responded;
        closer.filter(is_unresponsive).filter(|peer| !peer.is_client()).map(|peer| peer.id).collect()
    }
}
