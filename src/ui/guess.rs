//! A guess which peers the next step of a lookup asks. The picture offers a few to choose from, and does not say how many
//! are right: that is a part of the question. On the page of the query, Enter marks a peer, and the last mark makes the
//! step.

use std::collections::BTreeMap;

use super::{Page, Script, Ui, action::Effect, run};
use kadscope_engine::{
    command::NodeCommand,
    dht::{PeerId, QueryId, Timestamp, some_names, tail, times},
    state::{
        DemoNetwork, Lookup, Query, State,
        lookup::{Hop, Rule, Stage},
    },
};

/// Peers that a result lists by name.
const LISTED: usize = 6;
/// Peers to choose from, and those of them to mark at most: with a large k, a step can ask twenty.
const CHOICES: usize = 6;
const MAX_WANTED: usize = 4;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Guess {
    pub query: QueryId,
    /// The number of peers to guess.
    pub wanted: usize,
    pub peers: Vec<PeerId>,
    /// The peers to choose from, in the order of the picture: the closest row is the last.
    pub choices: Vec<PeerId>,
    /// The peers that the next step asks, closest first.
    next: Vec<PeerId>,
    rule: Rule,
}

pub const QUESTION: &str = "Which peers does the next step ask?";

/// Why the next step cannot be guessed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NoGuess {
    #[error("nothing to guess: run `pause`, then a query such as `closest greeting`")]
    NoQuery,
    #[error("waiting for {}: guess when all have responded", times(*.0, "peer"))]
    Waits(usize),
    #[error("nothing to guess: the next step sends no request")]
    Ends,
    #[error("the next step cannot ask this peer: it was asked already")]
    CannotBeNext,
    #[error("--disjoint-paths: kadscope cannot know which peers the next step asks")]
    DisjointPaths,
}

impl Guess {
    /// Starts a guess for a paused query.
    ///
    /// # Errors
    /// Returns why there is nothing to guess.
    pub fn new(state: &State, query: Option<&Query>, now: Timestamp) -> Result<Self, NoGuess> {
        let query = query.filter(|query| state.paused.is_some() && query.finished.is_none());
        let (query, lookup) = query.and_then(|query| Some((query, query.lookup()?))).ok_or(NoGuess::NoQuery)?;
        if state.session.disjoint_paths {
            return Err(NoGuess::DisjointPaths);
        }
        if let open @ 1.. = lookup.awaited_at(now) {
            return Err(NoGuess::Waits(open));
        }
        let next = query.next_asks(now);
        if next.is_empty() {
            return Err(NoGuess::Ends);
        }
        let (wanted, rule) = (next.len().min(MAX_WANTED), lookup.rule(now));
        let choices = choices(lookup, &next, wanted, rule);
        Ok(Self { query: query.id, wanted, peers: Vec::new(), choices, next, rule })
    }

    /// Returns the complete guess with these peers.
    #[must_use]
    pub fn with(mut self, peers: &[PeerId]) -> Self {
        for (nth, peer) in peers.iter().enumerate() {
            if !peers[..nth].contains(peer) {
                self.peers.push(*peer);
            }
        }
        self.wanted = self.peers.len();
        self
    }

    /// Returns whether peers are missing.
    pub fn is_open(&self) -> bool {
        self.peers.len() < self.wanted
    }

    /// Returns whether the next step asks a peer.
    pub fn is_right(&self, peer: &PeerId) -> bool {
        self.next.contains(peer)
    }

    /// Returns whether the step asked a peer that a complete guess lacks. Of more peers than wanted, any are right.
    pub fn has_missed(&self, peer: &PeerId) -> bool {
        !self.is_open() && self.next.len() <= self.wanted && self.is_right(peer) && !self.peers.contains(peer)
    }

    /// Returns whether all guessed peers are right.
    pub fn is_all_right(&self) -> bool {
        self.peers.iter().all(|peer| self.is_right(peer))
    }

    /// Returns the result and the rule, or while peers are missing, what to do.
    pub fn said(&self, demo: &DemoNetwork) -> String {
        const HOW: &str = "Choose with ↑ and ↓, and press Enter to mark one";
        match self.peers.len() {
            0 if self.is_open() => format!("{QUESTION} {HOW}"),
            marked if self.is_open() => format!("{marked} marked. Which other peers? {HOW}"),
            _ => self.answer(demo),
        }
    }

    /// Returns which peers the step asks and why, and how many of the marked ones are right.
    pub(super) fn answer(&self, demo: &DemoNetwork) -> String {
        let name = |peer: &PeerId| demo.name(peer).unwrap_or_else(|| tail(peer));
        let names = |peers: &mut dyn Iterator<Item = &PeerId>| some_names(peers.map(name), LISTED, 0);
        let rule = match (self.rule, self.next.len()) {
            (Rule::Over(_), _) => "the closest peers that responded, which receive the record".to_owned(),
            (Rule::Stalled, n) => {
                format!("the {n} closest peers not yet asked. Without progress, a lookup asks up to k at once")
            }
            (_, 1) => "the closest peer not yet asked".to_owned(),
            (_, n) => format!("the {n} closest peers not yet asked"),
        };
        let wrong: Vec<&PeerId> = self.peers.iter().filter(|peer| !self.is_right(peer)).collect();
        let result = match self.peers.len() {
            0 => String::new(),
            all => format!("{} of {all} right. ", all - wrong.len()),
        };
        let why = match wrong.len() {
            0 => String::new(),
            1 => format!(". {} is farther from the key", name(wrong[0])),
            _ => format!(". {} are farther from the key", names(&mut wrong.into_iter())),
        };
        format!("{result}The step asked {}: {rule}{why}", names(&mut self.next.iter()))
    }
}

/// Returns some of the next peers, and others that seem possible: as far as there are any, from other rows of the picture,
/// since nobody sees which of two in one row is closer.
fn choices(lookup: &Lookup, next: &[PeerId], wanted: usize, rule: Rule) -> Vec<PeerId> {
    let possible = if matches!(rule, Rule::Over(_)) { Stage::Answered } else { Stage::Heard };
    let (right, mut others): (Vec<&Hop>, Vec<&Hop>) =
        lookup.hops.values().filter(|hop| hop.stage == possible).partition(|hop| next.contains(&hop.peer));
    let mut in_row: BTreeMap<u16, usize> = BTreeMap::new();
    others.sort_by_cached_key(|hop| {
        let before = in_row.entry(hop.cpl).or_default();
        *before += 1;
        (right.iter().any(|right| right.cpl == hop.cpl), *before)
    });
    let mut all: Vec<&Hop> = right.into_iter().take(wanted).chain(others).take(CHOICES).collect();
    all.sort_by_key(|hop| hop.cpl);
    all.into_iter().map(|hop| hop.peer).collect()
}

impl Ui {
    /// Returns the guess whose page is open.
    pub fn guess(&self) -> Option<&Guess> {
        let is_open = |guess: &&Guess| self.pages.iter().any(|open| open.page == Page::Query(guess.query));
        self.guess.as_ref().filter(is_open)
    }

    /// Returns whether the screen must not show which peers the next step asks, since they are to be guessed. Another
    /// guess may follow, until a step is made without one.
    pub fn hides_next_step(&self) -> bool {
        self.guess.is_some() || self.script.as_ref().is_some_and(Script::wants_guess)
    }

    /// Returns whether the result of a guess of the script is shown, after which Enter continues the script.
    pub fn has_guessed_in_script(&self) -> bool {
        let is_asked = self.script.as_ref().is_some_and(Script::is_guessing);
        is_asked && self.guess().is_some_and(|guess| !guess.is_open())
    }

    /// Returns whether the page on top is the one of a guess: then Enter marks the selected peer.
    pub fn is_guessing(&self) -> bool {
        self.guess.as_ref().is_some_and(|guess| self.page() == Some(&Page::Query(guess.query)))
    }

    /// Closes the page of a guess. If peers are missing, makes the step; a script does this by itself.
    pub(super) fn leave_guess(&mut self, state: &State) -> Option<Effect> {
        let is_open = self.guess().is_some_and(Guess::is_open);
        self.close_page();
        let is_of_script = self.script.as_ref().is_some_and(Script::is_guessing);
        if is_open && !is_of_script { self.step_on(state) } else { None }
    }

    /// Starts a guess for the followed query, with the typed peers if there are any.
    pub(super) fn start_guess(&mut self, peers: &[PeerId], state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let guess = self.new_guess(self.followed(state).map(|query| query.id), state)?;
        self.show(Page::Query(guess.query), state, demo);
        if peers.is_empty() {
            self.guess = Some(guess);
            return None;
        }
        self.guess = Some(guess.with(peers));
        Some(run(NodeCommand::Step { steps: 1 }))
    }

    /// Marks a peer, or removes its mark. After a complete guess, starts the next one instead.
    pub(super) fn mark(&mut self, peer: PeerId, state: &State) -> Option<Effect> {
        let guess = self.guess.as_mut()?;
        if !guess.is_open() {
            let query = guess.query;
            self.guess = Some(self.new_guess(Some(query), state)?);
            self.pages.last_mut()?.row = None;
            return None;
        }
        if !guess.choices.contains(&peer) {
            return self.refuse(NoGuess::CannotBeNext.to_string());
        }
        if guess.peers.contains(&peer) {
            guess.peers.retain(|marked| *marked != peer);
            return self.refuse("unmarked: choose another peer with ↑ and ↓");
        }
        guess.peers.push(peer);
        (!guess.is_open()).then(|| run(NodeCommand::Step { steps: 1 }))
    }

    pub(super) fn new_guess(&mut self, query: Option<QueryId>, state: &State) -> Option<Guess> {
        let query: Option<&Query> = query.and_then(|id| state.queries.get(id));
        Guess::new(state, query, self.now).map_err(|why| self.refuse(why.to_string())).ok()
    }
}
