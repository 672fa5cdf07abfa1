//! Judges which peers a lookup chooses under the generic rules.
//!
//! A choice has to be judged by what the lookup knew when its round began, but the events do not mark rounds. A `for`
//! loop over α peers looks just like α rounds of one request each:
//!
//! ```text
//!   request a, response a, request b, response b, request c, response c
//!   └ round 1 ────────────────────────────────────────────────────────┘   b and c were chosen before a responded
//!   └ round 1 ──────────┘  └ round 2 ──────────┘  └ round 3 ──────────┘   each was chosen after a response
//! ```
//!
//! So every request that is sent while no other is pending counts as a possible start of a round, and a choice is
//! accepted if any such start justifies it. Time is measured in requests: the first has index 0, and retries do not
//! count.

use std::collections::{BTreeMap, VecDeque};

use super::{MAX_TRACKED_PEERS, RuleSet, RuleViolation, violations::MAX_PEERS_PER_VIOLATION};
use crate::dht::{Distance, PeerId};

/// Limit on the choices that await judgment, each of which is examined at every request. Further choices are accepted.
/// A round has fewer open choices than α, so only an unusually large α reaches the limit.
const MAX_OPEN_CHOICES: usize = 20;

/// The history of a lookup's requests, as far as it is needed to judge them.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct ChoiceChecker {
    rules: RuleSet,
    k: usize,
    alpha: usize,
    candidates: BTreeMap<Distance, Candidate>,
    /// The number of initial peers, which is 0 if the program does not report them.
    initial_count: usize,
    farthest_initial: Option<Distance>,
    /// The smallest distance seen so far. It includes this node, because some implementations count themselves.
    closest_seen: Distance,
    request_count: usize,
    /// The possible starts of the current round, oldest first.
    starts: VecDeque<RoundStart>,
    /// The number of requests since the last response or failure.
    batch_len: usize,
    /// Whether a response has lowered `closest_seen` since the last request.
    has_progressed: bool,
    /// Whether any round has failed to find a closer peer.
    has_stalled: bool,
    /// Whether a request after the first round went to a peer that no response had returned.
    uses_routing_table: bool,
    /// The requests that skipped closer peers, which the rest of their round may still query.
    open_choices: Vec<Choice>,
}

#[derive(Clone, PartialEq, Debug)]
struct Candidate {
    id: PeerId,
    is_initial: bool,
    /// The index of the first request after a response had returned this peer.
    returned_at: Option<usize>,
    /// The index of the request to this peer.
    queried_at: Option<usize>,
    has_failed: bool,
}

impl Candidate {
    fn new(id: PeerId) -> Self {
        Self { id, is_initial: false, returned_at: None, queried_at: None, has_failed: false }
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct RoundStart {
    index: usize,
    had_converged: bool,
}

#[derive(Clone, PartialEq, Debug)]
struct Choice {
    peer: PeerId,
    distance: Distance,
    /// The indices at which the request's round may have begun, in ascending order.
    starts: Vec<usize>,
    /// The closer peers that were known and unqueried at the time of the request.
    skipped: Vec<PeerId>,
}

/// The first request of a lookup to a peer, and the circumstances in which it is sent.
#[derive(Clone, Copy)]
pub(super) struct ChosenRequest {
    pub(super) peer: PeerId,
    pub(super) distance: Distance,
    /// The number of other requests that have no result yet.
    pub(super) pending: usize,
    /// Whether the k closest peers have responded, and this peer is farther away than all of them.
    pub(super) has_converged: bool,
}

impl ChoiceChecker {
    pub(super) fn new(rules: RuleSet, k: usize, alpha: usize, local_distance: Distance) -> Self {
        Self {
            rules,
            k,
            alpha,
            candidates: BTreeMap::new(),
            initial_count: 0,
            farthest_initial: None,
            closest_seen: local_distance,
            request_count: 0,
            starts: VecDeque::new(),
            batch_len: 0,
            has_progressed: false,
            has_stalled: false,
            uses_routing_table: false,
            open_choices: Vec::new(),
        }
    }

    pub(super) fn add_initial_peer(&mut self, peer: PeerId, distance: Distance) {
        self.candidates.insert(distance, Candidate { is_initial: true, ..Candidate::new(peer) });
        self.initial_count += 1;
        self.farthest_initial = self.farthest_initial.max(Some(distance));
        self.closest_seen = self.closest_seen.min(distance);
    }

    /// Records that a response has returned a peer.
    pub(super) fn on_peer_returned(&mut self, peer: PeerId, distance: Distance) {
        let index = self.request_count;
        if let Some(candidate) = self.candidate_mut(peer, distance) {
            candidate.returned_at.get_or_insert(index);
        }
        if distance < self.closest_seen {
            self.closest_seen = distance;
            self.has_progressed = true;
        }
    }

    pub(super) fn on_response(&mut self) {
        self.batch_len = 0;
    }

    pub(super) fn on_failure(&mut self, distance: &Distance) {
        self.batch_len = 0;
        if let Some(candidate) = self.candidates.get_mut(distance) {
            candidate.has_failed = true;
        }
    }

    /// Records a request. Returns the violations that are now certain, which may concern earlier requests.
    pub(super) fn on_request(&mut self, request: ChosenRequest) -> Vec<RuleViolation> {
        let ChosenRequest { peer, distance, .. } = request;
        let index = self.request_count;
        self.record_round_start(request);

        let returned_at = self.candidates.get(&distance).and_then(|candidate| candidate.returned_at);
        if index >= self.alpha && returned_at.is_none() {
            self.uses_routing_table = true;
        }
        let known_since = if self.may_be_in_routing_table(&distance) { 0 } else { returned_at.unwrap_or(index) };

        let mut is_late = false;
        if !self.is_free_choice(&distance, known_since) {
            let starts: Vec<RoundStart> = self.possible_starts(self.alpha, known_since).collect();
            is_late = request.has_converged && starts.iter().all(|start| start.had_converged);
            self.open_choice(request, &starts);
        }
        let violation =
            if is_late { Some(RuleViolation::EndedLate { peer, wanted: self.k }) } else { self.check_limit(request) };

        if let Some(candidate) = self.candidate_mut(peer, distance) {
            candidate.queried_at = Some(index);
        }
        self.closest_seen = self.closest_seen.min(distance);
        self.request_count += 1;
        self.batch_len += 1;
        self.has_progressed = false;

        let mut violations = self.settle_choices();
        violations.extend(violation);
        violations
    }

    /// Ends the last round. Returns a violation for each request whose closer peers have still not been queried.
    pub(super) fn finish(&mut self) -> Vec<RuleViolation> {
        self.open_choices.drain(..).map(Choice::into_violation).collect()
    }

    /// Returns whether the node may have taken a peer from its routing table.
    ///
    /// If k initial peers are listed, the table can hold more, but only farther ones.
    pub(super) fn may_be_in_routing_table(&self, distance: &Distance) -> bool {
        let is_listed = self.candidates.get(distance).is_some_and(|candidate| candidate.is_initial);
        let is_beyond_list = self.initial_count >= self.k && Some(*distance) > self.farthest_initial;
        is_listed || is_beyond_list || self.initial_count == 0
    }

    /// Returns whether the lookup may disregard the peer at `distance`.
    pub(super) fn is_optional(&self, distance: &Distance) -> bool {
        self.candidates.get(distance).is_some_and(|candidate| self.known_since(candidate).is_none())
    }

    fn record_round_start(&mut self, request: ChosenRequest) {
        let index = self.request_count;
        // Without the initial peers, it is unknown whether a response was closer than all of them.
        let may_have_stalled = !self.has_progressed || self.initial_count == 0;
        if index > 0 && self.batch_len == 0 && may_have_stalled {
            self.has_stalled = true;
        }

        if request.pending == 0 {
            self.starts.push_back(RoundStart { index, had_converged: request.has_converged });
            if self.starts.len() > self.k.max(self.alpha).min(MAX_TRACKED_PEERS) {
                self.starts.pop_front();
            }
        }
    }

    /// Returns the largest number of requests that the current round may have.
    fn max_round_len(&self) -> usize {
        if self.rules == RuleSet::Paper && self.has_stalled { self.k.max(self.alpha) } else { self.alpha }
    }

    /// Returns where a round of up to `len` requests can have begun, if it includes the next request and that goes to
    /// a peer known since the given index.
    fn possible_starts(&self, len: usize, known_since: usize) -> impl Iterator<Item = RoundStart> {
        let earliest = (self.request_count + 1).saturating_sub(len).max(known_since);
        self.starts.iter().copied().filter(move |start| start.index >= earliest)
    }

    /// Returns the index of the first request whose choice had to take `candidate` into account.
    ///
    /// In the paper, a lookup takes only α peers from the routing table. The other initial peers therefore count only
    /// once a response returns them, unless the lookup shows that it does use them.
    fn known_since(&self, candidate: &Candidate) -> Option<usize> {
        let may_ignore_table =
            self.rules == RuleSet::Paper && self.request_count >= self.alpha && !self.uses_routing_table;
        if candidate.is_initial && !may_ignore_table { Some(0) } else { candidate.returned_at }
    }

    /// Returns the peers closer than `distance` that were known when the request with the given index was chosen.
    fn closer_candidates(&self, distance: &Distance, index: usize) -> impl Iterator<Item = &Candidate> {
        self.candidates
            .range(..*distance)
            .map(|(_, candidate)| candidate)
            .filter(move |candidate| self.known_since(candidate).is_some_and(|since| since <= index))
    }

    /// Returns whether the paper allows the next request regardless of closer unqueried peers.
    fn is_free_choice(&self, distance: &Distance, known_since: usize) -> bool {
        if self.rules != RuleSet::Paper {
            return false;
        }
        // The first α peers come from "the closest non-empty bucket". Implementations disagree on which one that is.
        if self.request_count < self.alpha && self.may_be_in_routing_table(distance) {
            return true;
        }

        // Later requests may go to any of the k closest peers.
        let earliest_start = self.possible_starts(self.max_round_len(), known_since).next();
        let index = earliest_start.map_or(self.request_count, |start| start.index);
        self.closer_candidates(distance, index).filter(|candidate| !candidate.has_failed).count() < self.k
    }

    fn check_limit(&self, request: ChosenRequest) -> Option<RuleViolation> {
        // The paper lets a round begin before the previous one has ended, so it limits only the size of a round.
        let used = if self.rules == RuleSet::Paper { self.batch_len } else { request.pending };
        let limit = self.max_round_len();
        (used >= limit).then_some(RuleViolation::TooMany { peer: request.peer, pending: request.pending, limit })
    }

    /// Remembers the next request if it skips closer peers.
    fn open_choice(&mut self, request: ChosenRequest, starts: &[RoundStart]) {
        let index = self.request_count;
        let skipped: Vec<PeerId> = self
            .closer_candidates(&request.distance, index)
            .filter(|candidate| candidate.queried_at.is_none())
            .map(|candidate| candidate.id)
            .take(MAX_PEERS_PER_VIOLATION)
            .collect();
        if !skipped.is_empty() {
            let starts = starts.iter().map(|start| start.index).chain([index]).collect();
            self.open_choices.push(Choice { peer: request.peer, distance: request.distance, starts, skipped });
        }
    }

    /// Closes the choices that are now justified, and returns a violation for each one that no longer can be.
    fn settle_choices(&mut self) -> Vec<RuleViolation> {
        let mut violations = Vec::new();
        for choice in std::mem::take(&mut self.open_choices) {
            match self.requests_owed(&choice) {
                Some(0) => {}
                Some(_) => self.open_choices.push(choice),
                None => violations.push(choice.into_violation()),
            }
        }
        self.open_choices.truncate(MAX_OPEN_CHOICES);
        violations
    }

    /// Returns the smallest number of closer peers that the round of `choice` has yet to query, or `None` if they do
    /// not all fit into the round, wherever it began.
    fn requests_owed(&self, choice: &Choice) -> Option<usize> {
        let mut closer: Vec<&Candidate> = self.closer_candidates(&choice.distance, self.request_count).collect();
        closer.sort_unstable_by_key(|candidate| self.known_since(candidate));
        let mut closer = closer.into_iter().peekable();

        // A later start only adds peers, so one pass covers all starts, and the first that fits owes the fewest.
        let mut owed = 0;
        let mut last_request = 0;
        for &start in &choice.starts {
            while let Some(candidate) = closer.next_if(|candidate| self.known_since(candidate) <= Some(start)) {
                match candidate.queried_at {
                    Some(index) => last_request = last_request.max(index),
                    None => owed += 1,
                }
            }
            let end = start.saturating_add(self.alpha);
            if last_request < end && owed <= end.saturating_sub(self.request_count) {
                return Some(owed);
            }
        }
        None
    }

    /// Returns the entry for a peer, which is added if necessary. Returns `None` if too many peers are tracked.
    fn candidate_mut(&mut self, peer: PeerId, distance: Distance) -> Option<&mut Candidate> {
        if self.candidates.len() >= MAX_TRACKED_PEERS {
            return self.candidates.get_mut(&distance);
        }
        Some(self.candidates.entry(distance).or_insert_with(|| Candidate::new(peer)))
    }
}

impl Choice {
    fn into_violation(self) -> RuleViolation {
        RuleViolation::CloserKnown { peer: self.peer, closer: self.skipped }
    }
}
