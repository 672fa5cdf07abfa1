//! Which peers held a key, round by round.

use std::{collections::VecDeque, time::SystemTime};

use super::push_latest;
use crate::dht::{Copies, CopyKind, CopyMark, Key, PeerId, QueryId, Timestamp};

/// Keys whose rounds are kept; the one requested longest ago is dropped first.
const MAX_KEYS: usize = 16;
/// Rounds kept per key: half an hour at one round per 30 seconds.
const MAX_ROUNDS: usize = 60;

#[derive(Clone, Debug, Default)]
pub struct CopyHistory {
    keys: VecDeque<CopyRounds>,
}

#[derive(Clone, Debug)]
pub struct CopyRounds {
    pub key: Key,
    pub what: CopyKind,
    /// The latest round in full.
    pub last: Round,
    /// Summaries of all rounds, oldest first, including the latest.
    pub marks: VecDeque<RoundMarks>,
}

#[derive(Clone, Debug)]
pub struct Round {
    /// The query that found the closest peers.
    pub query: QueryId,
    /// When all results were in.
    pub at: Timestamp,
    pub copies: Copies,
}

/// Summary of a round, without values and providers.
#[derive(Clone, Debug)]
pub struct RoundMarks {
    pub at: Timestamp,
    /// How many of the closest peers held the key.
    pub held: usize,
    /// How many of them responded.
    pub answering: usize,
    marks: Vec<(PeerId, CopyMark)>,
}

impl RoundMarks {
    fn of(key: &Key, copies: &Copies, at: Timestamp, clock: Option<SystemTime>) -> Self {
        let best = copies.best_value(key, clock);
        let marks = copies.closest.iter().map(|copy| (copy.peer, CopyMark::of(copy, best))).collect();
        Self { at, held: copies.held(), answering: copies.answering(), marks }
    }

    /// Returns what a peer held, if it was queried.
    pub fn get(&self, peer: &PeerId) -> Option<CopyMark> {
        self.marks.iter().find(|(asked, _)| asked == peer).map(|(_, mark)| *mark)
    }

    /// Returns the closest peers, closest first, and what each held.
    pub fn iter(&self) -> impl Iterator<Item = &(PeerId, CopyMark)> {
        self.marks.iter()
    }
}

impl CopyHistory {
    pub fn of(&self, key: &Key, what: CopyKind) -> Option<&CopyRounds> {
        self.keys.iter().find(|rounds| rounds.key == *key && rounds.what == what)
    }

    /// Returns the rounds of all keys, the most recently requested key first.
    pub fn iter(&self) -> impl Iterator<Item = &CopyRounds> {
        self.keys.iter().rev()
    }

    /// Adds a round, which ended at `clock` by the wall clock. Returns whether the number of holders has changed since the
    /// previous one.
    pub(super) fn note(
        &mut self,
        query: QueryId,
        key: &Key,
        copies: &Copies,
        at: Timestamp,
        clock: Option<SystemTime>,
    ) -> bool {
        let known = self.keys.iter().position(|rounds| rounds.key == *key && rounds.what == copies.what);
        let last = Round { query, at, copies: copies.clone() };
        let mut rounds = match known.and_then(|place| self.keys.remove(place)) {
            Some(rounds) => CopyRounds { last, ..rounds },
            None => CopyRounds { key: key.clone(), what: copies.what, last, marks: VecDeque::new() },
        };
        let (before, marks) = (rounds.marks.back().map(|before| before.held), RoundMarks::of(key, copies, at, clock));
        let has_changed = before.is_some_and(|before| before != marks.held);
        push_latest(&mut rounds.marks, marks, MAX_ROUNDS);
        push_latest(&mut self.keys, rounds, MAX_KEYS);
        has_changed
    }
}
