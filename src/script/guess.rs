//! Lets the user guess which peers the next step of a lookup will query.

use std::collections::BTreeMap;

use kadscope_engine::{
    dht::{PeerId, Position, QueryId, Timestamp},
    format::{list_names, pluralize},
    state::{
        DemoNetwork, Lookup, Query, State,
        queries::lookup::{LookupPeer, PeerStage, StepReason},
    },
};

/// The maximum number of peers that a result lists by name.
const MAX_LISTED_PEERS: usize = 6;
/// The maximum number of peers to choose from.
const MAX_CHOICES: usize = 6;
/// The maximum number of peers that the user has to mark. With a large k, a step can query twenty.
const MAX_REQUIRED_MARKS: usize = 4;

pub const GUESS_QUESTION: &str = "Which peers does the next step query?";
const INSTRUCTIONS: &str = "Choose with ↑ and ↓, and press Enter to mark one";

/// The user's guess about the next step of a paused lookup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Guess {
    pub query: QueryId,
    /// The number of peers that the user has to mark.
    pub required_marks: usize,
    /// The peers that the user has marked.
    pub marked: Vec<PeerId>,
    /// The peers to choose from, in an order that gives nothing away.
    pub choices: Vec<PeerId>,
    /// The peers that the next step will query, closest first.
    solution: Vec<PeerId>,
    rule: StepReason,
    /// The hash of the key.
    target: Position,
}

/// The bit that separates the right answers to a guess from the wrong ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Decision {
    /// The farthest of the choices that the step queries.
    pub winner: PeerId,
    /// The closest of the wrongly marked peers, or else of the choices that the step does not query.
    pub loser: PeerId,
    /// The index of the first bit in which their hashes differ.
    pub bit: u16,
}

/// The reason why a guess is not possible.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GuessError {
    #[error("nothing to guess: run `pause`, then a query such as `closest greeting`")]
    NoQuery,
    #[error("waiting for {}; guess once all responses are in", pluralize(*.0, "peer"))]
    ResponsesPending(usize),
    #[error("nothing to guess: the next step sends no requests")]
    NoNextRequest,
    #[error("the next step cannot include this peer, which has already been queried")]
    AlreadyQueried,
    #[error("--disjoint-paths: kadscope cannot predict the next step")]
    DisjointPaths,
}

impl Guess {
    /// Marks the right choices.
    pub fn solve(&mut self) {
        self.marked = self.choices.iter().copied().filter(|peer| self.solution.contains(peer)).collect();
    }
    /// Starts a guess for a paused query.
    ///
    /// # Errors
    /// Fails if there is no paused lookup, if responses are pending, or if the next step is empty or unpredictable.
    pub fn new(state: &State, query: Option<&Query>, now: Timestamp) -> Result<Self, GuessError> {
        let query = query.ok_or(GuessError::NoQuery)?;
        if state.paused.is_none() || query.finished.is_some() {
            return Err(GuessError::NoQuery);
        }
        let lookup = query.lookup().ok_or(GuessError::NoQuery)?;
        if state.session.disjoint_paths {
            return Err(GuessError::DisjointPaths);
        }

        let pending = lookup.awaited_responses(now);
        if pending > 0 {
            return Err(GuessError::ResponsesPending(pending));
        }
        let solution = query.next_recipients(now);
        if solution.is_empty() {
            return Err(GuessError::NoNextRequest);
        }

        let required = solution.len().min(MAX_REQUIRED_MARKS);
        let rule = lookup.step_reason(now);
        let choices = pick_choices(lookup, &solution, required, rule);
        Ok(Self {
            query: query.id,
            required_marks: required,
            marked: Vec::new(),
            choices,
            solution,
            rule,
            target: lookup.target,
        })
    }

    /// Completes the guess with the given peers, ignoring duplicates.
    #[must_use]
    pub fn with_peers(mut self, peers: &[PeerId]) -> Self {
        for (index, peer) in peers.iter().enumerate() {
            if !peers[..index].contains(peer) {
                self.marked.push(*peer);
            }
        }
        self.required_marks = self.marked.len();
        self
    }

    /// Returns whether the user still has to mark more peers.
    pub fn is_incomplete(&self) -> bool {
        self.marked.len() < self.required_marks
    }

    /// Returns whether the next step queries `peer`.
    pub fn is_correct(&self, peer: &PeerId) -> bool {
        self.solution.contains(peer)
    }

    /// Returns whether the guess is complete and should have included `peer`.
    ///
    /// If the step queries more peers than the user had to mark, any subset is correct and no peer counts as missed.
    pub fn has_missed(&self, peer: &PeerId) -> bool {
        !self.is_incomplete()
            && self.solution.len() <= self.required_marks
            && self.is_correct(peer)
            && !self.marked.contains(peer)
    }

    /// Returns the choices in the order in which they are offered.
    pub fn choices_by_name(&self, demo: &DemoNetwork) -> Vec<PeerId> {
        let mut choices = self.choices.clone();
        choices.sort_by_cached_key(|peer| {
            let name = demo.short_name(peer);
            (name.len(), name)
        });
        choices
    }

    /// Returns what decided a complete guess, unless all choices are right.
    pub fn decision(&self) -> Option<Decision> {
        let distance = |peer: &&PeerId| Position::from_peer(peer).distance(&self.target);
        let closest_wrong =
            |peers: &[PeerId]| peers.iter().filter(|peer| !self.is_correct(peer)).min_by_key(distance).copied();
        let farthest_missed = self.choices.iter().filter(|peer| self.has_missed(peer)).max_by_key(distance);
        let farthest_correct = self.choices.iter().filter(|peer| self.is_correct(peer)).max_by_key(distance);
        let winner = *farthest_missed.or(farthest_correct)?;
        let loser = closest_wrong(&self.marked).or_else(|| closest_wrong(&self.choices))?;
        let bit = Position::from_peer(&winner).common_prefix(&Position::from_peer(&loser));
        // A guess that is typed can name any peer, such as a closer one that has already been queried.
        let is_decided = !self.is_incomplete() && distance(&&winner) < distance(&&loser);
        is_decided.then_some(Decision { winner, loser, bit })
    }

    /// Returns whether all marked peers are correct.
    pub fn is_all_correct(&self) -> bool {
        self.marked.iter().all(|peer| self.is_correct(peer))
    }

    /// Returns instructions while the guess is incomplete, and the result afterwards.
    pub fn status_text(&self, demo: &DemoNetwork) -> String {
        if !self.is_incomplete() {
            return self.format_result(|peer| demo.shown_name(peer));
        }
        format!("{GUESS_QUESTION} {} of {} marked. {INSTRUCTIONS}", self.marked.len(), self.required_marks)
    }

    /// Describes the step without a score, for `kadscope run`. Scripts match the opening clause.
    pub fn describe_step(&self, demo: &DemoNetwork) -> String {
        let names: Vec<String> = self.solution.iter().map(|peer| demo.short_name(peer)).collect();
        format!("The step asked {}: {}", names.join(" "), self.describe_rule())
    }

    /// Returns the result as complete sentences.
    pub fn feedback(&self, demo: &DemoNetwork) -> String {
        format!("{}.", self.format_result(|peer| demo.shown_name(peer)))
    }

    /// Returns the score and the queried peers. It omits the other choices, which the next diagram may hide.
    pub fn summary(&self, name: impl Fn(&PeerId) -> String) -> String {
        let correct = self.marked.iter().filter(|peer| self.is_correct(peer)).count();
        let score = match self.marked.len() {
            0 => String::new(),
            total => format!("{correct} of {total} right. "),
        };
        let subject = if self.rule == StepReason::Stalled { "The stalled lookup" } else { "The lookup" };
        format!("{score}{subject} queried {} ({})", self.describe_rule(), list_peers(&name, &self.solution))
    }

    /// Returns the summary, followed by the deciding bit or the wrong guesses.
    pub fn format_result(&self, name: impl Fn(&PeerId) -> String) -> String {
        let wrong: Vec<PeerId> = self.marked.iter().copied().filter(|peer| !self.is_correct(peer)).collect();
        let correction = match self.decision() {
            Some(Decision { winner, loser, bit }) if !self.marked.is_empty() => {
                let [winner, loser] = [winner, loser].map(|peer| name(&peer));
                format!(". At bit {}, {winner} matches the key and {loser} does not", bit + 1)
            }
            _ if wrong.is_empty() => String::new(),
            _ => format!(", but not {}", list_peers(&name, &wrong)),
        };
        self.summary(name) + &correction
    }

    fn describe_rule(&self) -> String {
        match (self.rule, self.solution.len()) {
            (StepReason::Finished(_), _) => "the closest responders again, to store the record".to_owned(),
            (_, 1) => "the closest new peer".to_owned(),
            (_, count) => format!("the {count} closest new peers"),
        }
    }
}

fn list_peers(name: impl Fn(&PeerId) -> String, peers: &[PeerId]) -> String {
    list_names(peers.iter().map(name), MAX_LISTED_PEERS, 0)
}

/// Picks `required` peers from the solution, and adds plausible decoys.
///
/// The first decoy is the peer that most narrowly misses the step, so a guess may take more than counting shared bits.
fn pick_choices(lookup: &Lookup, solution: &[PeerId], required: usize, rule: StepReason) -> Vec<PeerId> {
    let eligible_stage =
        if matches!(rule, StepReason::Finished(_)) { PeerStage::Responded } else { PeerStage::Discovered };
    let (correct, mut decoys): (Vec<&LookupPeer>, Vec<&LookupPeer>) =
        lookup.peers.values().filter(|peer| peer.stage == eligible_stage).partition(|peer| solution.contains(&peer.id));

    // Spread the decoys over the prefix lengths: the closest peer with each comes before the second with any.
    let mut decoys_per_cpl: BTreeMap<u16, usize> = BTreeMap::new();
    decoys.sort_by_cached_key(|decoy| {
        let place = decoys_per_cpl.entry(decoy.cpl).or_default();
        *place += 1;
        *place
    });

    let mut choices: Vec<&LookupPeer> = correct.into_iter().take(required).chain(decoys).take(MAX_CHOICES).collect();
    choices.sort_by_key(|peer| peer.id);
    choices.into_iter().map(|peer| peer.id).collect()
}
