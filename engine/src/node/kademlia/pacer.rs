//! Decides how long lookups wait for their peers: when a request is slow, and when a lookup widens or ends early.
//!
//! [`Pacer`] does no I/O and reads no clock. It is given the events of queries and the time, and returns [`Action`]s.

mod early_end;
#[cfg(test)]
mod tests;
mod thresholds;

pub(in crate::node) use early_end::{EarlyEnd, Goal};

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, SystemTime},
};

use libp2p::{PeerId, kad::QueryId};
use tokio::time::Instant;

use crate::{
    dht::{Key, PEER_TIMEOUT, Phase, Rpc, RpcKind},
    node::{SlowAfter, round_trips::RoundTrips},
};
use thresholds::Thresholds;

/// Something that must be done for a query.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Action {
    ReportSlow(PeerId),
    /// Dial a peer that the lookup is almost sure to query once it has a free slot.
    DialEarly(PeerId),
    /// Query a peer although all α slots are taken.
    SendAhead {
        peer: PeerId,
        kind: RpcKind,
    },
    /// Find out whether the record can be stored on `responders` alone, and if so, call [`Pacer::on_stored`].
    TryStoring {
        key: Key,
        responders: Vec<PeerId>,
    },
    /// End the lookup without these slow peers, which are among the k closest.
    End {
        left_behind: Vec<PeerId>,
    },
}

/// The result of [`Pacer::poll`].
#[derive(Default)]
pub(super) struct Decisions {
    pub(super) actions: Vec<(QueryId, Action)>,
    /// When to poll again if nothing else happens.
    pub(super) next_poll: Option<Instant>,
}

impl Decisions {
    /// Returns whether a request has reached `threshold`. If not, makes sure that the next poll is due by then.
    fn poll_threshold(&mut self, request: &AwaitedRequest, threshold: Option<Duration>, now: Instant) -> bool {
        let Some(deadline) = threshold.and_then(|threshold| request.started_at.checked_add(threshold)) else {
            return false;
        };
        if deadline > now {
            self.next_poll = Some(self.next_poll.map_or(deadline, |next| next.min(deadline)));
        }
        deadline <= now
    }
}

pub(super) struct Pacer {
    thresholds: Thresholds,
    /// The number of overdue requests at which a lookup widens. This is `None` for a demo node.
    widen_at: Option<usize>,
    queries: HashMap<QueryId, QueryPhase>,
}

/// The current lookup or store phase of a query.
#[derive(Default)]
struct QueryPhase {
    awaited: HashMap<PeerId, AwaitedRequest>,
    /// This is `None` for a phase that waits for its slow peers.
    early_end: Option<Box<EarlyEnd>>,
    is_widened: bool,
    dialed_early: HashSet<PeerId>,
}

struct AwaitedRequest {
    kind: RpcKind,
    /// When the request began, before any dial.
    started_at: Instant,
    needs_dial: bool,
    is_slow: bool,
}

impl Pacer {
    pub(super) fn new(slow_after: SlowAfter, alpha: usize, extends_kad: bool) -> Self {
        Self {
            thresholds: Thresholds::new(slow_after, extends_kad),
            widen_at: extends_kad.then_some(alpha),
            queries: HashMap::new(),
        }
    }

    pub(super) fn on_phase_started(&mut self, id: QueryId) {
        self.queries.insert(id, QueryPhase::default());
    }

    pub(super) fn on_query_ended(&mut self, id: QueryId) {
        self.queries.remove(&id);
    }

    /// Allows the current lookup of a query to end without its slow peers. Storing is never cut short.
    pub(super) fn allow_early_end(&mut self, id: QueryId, early_end: EarlyEnd) {
        if let Some(query) = self.queries.get_mut(&id) {
            query.early_end = Some(Box::new(early_end));
        }
    }

    /// Makes all running lookups wait for their slow peers.
    pub(super) fn forbid_early_ends(&mut self) {
        for query in self.queries.values_mut() {
            query.early_end = None;
        }
    }

    /// Handles any sign of life from a peer.
    pub(super) fn on_heard(&mut self, peer: &PeerId) {
        self.thresholds.on_heard(peer);
    }

    pub(super) fn on_rpc(&mut self, id: QueryId, rpc: &Rpc, now: Instant) {
        let Some(query) = self.queries.get_mut(&id) else { return };
        if let Some(early_end) = &mut query.early_end {
            early_end.on_rpc(rpc);
        }
        // An announcement has no response to wait for.
        if rpc.late || rpc.kind == RpcKind::AddProvider {
            return;
        }

        match rpc.phase {
            Phase::Dialing | Phase::Asked { .. } => {
                let new = AwaitedRequest { kind: rpc.kind, started_at: now, needs_dial: false, is_slow: false };
                let request = query.awaited.entry(rpc.peer).or_insert(new);
                request.needs_dial = rpc.phase != Phase::Asked { after_dial: false };
            }
            Phase::Answered { .. } => {
                // A request that has joined an early dial has waited for only a part of it.
                let is_typical =
                    |request: &AwaitedRequest| !request.needs_dial || !query.dialed_early.contains(&rpc.peer);
                if let Some(request) = query.awaited.remove(&rpc.peer).filter(is_typical) {
                    self.thresholds.on_response(now - request.started_at, request.needs_dial);
                }
            }
            Phase::Failed { .. } | Phase::NotSent => {
                query.awaited.remove(&rpc.peer);
            }
        }
    }

    pub(super) fn on_value(&mut self, id: QueryId, peer: PeerId, value: &[u8], wall_clock: SystemTime) {
        if let Some(early_end) = self.early_end_mut(id) {
            early_end.on_value(peer, value, wall_clock);
        }
    }

    pub(super) fn on_providers(&mut self, id: QueryId, peer: PeerId, providers: impl Iterator<Item = PeerId>) {
        if let Some(early_end) = self.early_end_mut(id) {
            early_end.on_providers(peer, providers);
        }
    }

    pub(super) fn on_stored(&mut self, id: QueryId) {
        if let Some(early_end) = self.early_end_mut(id) {
            early_end.on_stored();
        }
    }

    fn early_end_mut(&mut self, id: QueryId) -> Option<&mut EarlyEnd> {
        self.queries.get_mut(&id)?.early_end.as_deref_mut()
    }

    /// Every response that has arrived must have been passed in, or a lookup could end without the peers in it.
    pub(super) fn poll(&mut self, round_trips: &RoundTrips, now: Instant) -> Decisions {
        let mut decisions = Decisions::default();
        for (&id, query) in &mut self.queries {
            let mut overdue: Vec<RpcKind> = Vec::new();
            for (&peer, request) in query.awaited.iter_mut().filter(|(_, request)| request.kind != RpcKind::PutValue) {
                let slow_after = self.thresholds.slow_after(&peer, round_trips.get(&peer), request.needs_dial);
                if !request.is_slow && decisions.poll_threshold(request, slow_after, now) {
                    request.is_slow = true;
                    self.thresholds.on_slow(peer);
                    decisions.actions.push((id, Action::ReportSlow(peer)));
                }
                if request.is_slow || decisions.poll_threshold(request, self.thresholds.overdue_after(), now) {
                    overdue.push(request.kind);
                }

                let Some(early_end) = &mut query.early_end else { continue };
                // kad's own timer starts only when it gets to the peer.
                if query.is_widened && decisions.poll_threshold(request, Some(PEER_TIMEOUT), now) {
                    early_end.on_timeout(peer);
                } else if request.is_slow {
                    early_end.on_slow(peer);
                }
            }

            if self.widen_at.is_some_and(|alpha| overdue.len() >= alpha)
                && let Some(&kind) = overdue.first()
            {
                decisions.actions.extend(query.widen().into_iter().map(|peer| (id, Action::SendAhead { peer, kind })));
            }
            if self.widen_at.is_some() {
                decisions
                    .actions
                    .extend(query.take_early_dials().into_iter().map(|peer| (id, Action::DialEarly(peer))));
            }
            decisions.actions.extend(query.poll_end().map(|action| (id, action)));
        }
        decisions
    }
}

impl QueryPhase {
    /// Returns the peers that overdue requests are holding up.
    fn widen(&mut self) -> Vec<PeerId> {
        let Some(early_end) = &self.early_end else { return Vec::new() };
        let peers = early_end.next_peers(|peer| self.awaited.contains_key(&peer));
        self.is_widened |= !peers.is_empty();
        peers
    }

    /// Returns, once each, the last candidates of a lookup whose k closest peers have stopped changing.
    fn take_early_dials(&mut self) -> Vec<PeerId> {
        // A lookup that has widened queries its candidates at once.
        let Some(early_end) = self.early_end.as_ref().filter(|early_end| early_end.is_settled() && !self.is_widened)
        else {
            return Vec::new();
        };
        let mut peers = early_end.next_peers(|peer| self.awaited.contains_key(&peer));
        peers.retain(|peer| !self.dialed_early.contains(peer));
        self.dialed_early.extend(&peers);
        peers
    }

    fn poll_end(&mut self) -> Option<Action> {
        let action = self.early_end.as_mut()?.poll_end(self.is_widened)?;
        if matches!(action, Action::End { .. }) {
            self.early_end = None;
        }
        Some(action)
    }
}
