//! The history of the `copies` command: which peers held a key in each round.

use std::{collections::VecDeque, time::SystemTime};

use crate::{
    dht::{Key, PeerId, QueryId, Timestamp},
    event::{CopyReport, CopyStatus, RecordKind},
    state::push_bounded,
};

/// The number of keys to retain. The key that was checked longest ago is evicted first.
const MAX_KEYS: usize = 16;
/// The number of rounds to retain per key. This covers half an hour at one round every 30 seconds.
const MAX_ROUNDS: usize = 60;

/// The rounds of the most recently checked keys.
#[derive(Clone, Debug, Default)]
pub struct CopyHistory {
    /// The least recently checked key comes first.
    entries: VecDeque<CopyRounds>,
    /// The records for which no peer responded in the latest round.
    unanswered: VecDeque<(Key, RecordKind)>,
}

/// The rounds for one key and kind of record.
#[derive(Clone, Debug)]
pub struct CopyRounds {
    pub key: Key,
    pub kind: RecordKind,
    /// The full result of the latest round.
    pub latest: RoundResult,
    /// The summaries of all rounds including the latest, oldest first.
    pub summaries: VecDeque<RoundSummary>,
}

/// The full result of checking the closest peers once.
#[derive(Clone, Debug)]
pub struct RoundResult {
    /// The query that found the closest peers.
    pub query: QueryId,
    /// When the last result arrived.
    pub at: Timestamp,
    pub copies: CopyReport,
}

/// The summary of a round, which omits the values and providers.
#[derive(Clone, Debug)]
pub struct RoundSummary {
    pub at: Timestamp,
    /// How many of the closest peers held the key.
    pub holder_count: usize,
    /// How many of the closest peers responded.
    pub responder_count: usize,
    marks: Vec<(PeerId, CopyStatus)>,
}

impl RoundSummary {
    fn new(key: &Key, copies: &CopyReport, at: Timestamp, wall_clock: Option<SystemTime>) -> Self {
        let best_value = copies.best_value(key, wall_clock);
        let marks = copies.closest.iter().map(|copy| (copy.peer, CopyStatus::classify(copy, best_value))).collect();
        Self { at, holder_count: copies.holder_count(), responder_count: copies.response_count(), marks }
    }

    fn is_canceled(&self) -> bool {
        self.marks.iter().any(|(_, mark)| *mark == CopyStatus::GivenUp)
    }

    /// Returns what a peer held, or `None` if it was not queried in this round.
    pub fn get(&self, peer: &PeerId) -> Option<CopyStatus> {
        self.marks.iter().find(|(queried, _)| queried == peer).map(|(_, mark)| *mark)
    }

    /// Returns the queried peers and what each of them held, closest first.
    pub fn iter(&self) -> impl Iterator<Item = &(PeerId, CopyStatus)> {
        self.marks.iter()
    }
}

impl CopyHistory {
    pub fn get(&self, key: &Key, kind: RecordKind) -> Option<&CopyRounds> {
        self.entries.iter().find(|rounds| rounds.key == *key && rounds.kind == kind)
    }

    /// Returns the rounds of all keys, starting with the most recently checked key.
    pub fn iter(&self) -> impl Iterator<Item = &CopyRounds> {
        self.entries.iter().rev()
    }

    /// Returns whether no peer has responded in the latest attempt, which may have ended before it became a round.
    pub fn is_unanswered(&self, key: &Key, kind: RecordKind) -> bool {
        self.unanswered.iter().any(|(other_key, other_kind)| other_key == key && *other_kind == kind)
    }

    /// Notes whether any peer responded in a round. Returns whether that is a change.
    pub(in crate::state) fn set_answered(&mut self, key: &Key, kind: RecordKind, is_answered: bool) -> bool {
        let record = (key.clone(), kind);
        let was_answered = !self.is_unanswered(key, kind);
        self.unanswered.retain(|other| *other != record);
        if !is_answered {
            push_bounded(&mut self.unanswered, record, MAX_KEYS);
        }
        is_answered != was_answered
    }

    /// Adds a round. Returns whether its marks differ from those of the previous one. Canceled rounds do not count.
    ///
    /// `wall_clock` is the time of day that corresponds to `at`, if it is known.
    pub(in crate::state) fn add_round(
        &mut self,
        query: QueryId,
        key: &Key,
        copies: &CopyReport,
        at: Timestamp,
        wall_clock: Option<SystemTime>,
    ) -> bool {
        // An existing entry is removed and appended again, which makes it the most recent one.
        let index = self.entries.iter().position(|rounds| rounds.key == *key && rounds.kind == copies.kind);
        let existing = index.and_then(|index| self.entries.remove(index));
        let mut summaries = existing.map_or_default(|rounds| rounds.summaries);

        let summary = RoundSummary::new(key, copies, at, wall_clock);
        let previous = summaries.iter().rfind(|previous| !previous.is_canceled());
        let has_other_marks = previous.is_some_and(|previous| previous.marks != summary.marks);
        let has_changed = !summary.is_canceled()
            && (self.set_answered(key, copies.kind, summary.responder_count > 0) || has_other_marks);
        push_bounded(&mut summaries, summary, MAX_ROUNDS);

        let round = RoundResult { query, at, copies: copies.clone() };
        let rounds = CopyRounds { key: key.clone(), kind: copies.kind, latest: round, summaries };
        push_bounded(&mut self.entries, rounds, MAX_KEYS);
        has_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{dht::Failure, event::PeerCopy};

    #[test]
    fn any_change_of_the_marks_counts_unless_the_round_was_canceled() {
        let [first, second] = [PeerId::random(), PeerId::random()];
        let holding =
            |peer, value: &str| PeerCopy { has_record: true, value: Some(value.into()), ..PeerCopy::empty(peer) };
        let mut history = CopyHistory::default();
        let mut has_changed = |closest: [PeerCopy; 2]| {
            let report = CopyReport::new(RecordKind::Value, closest.into(), false);
            history.add_round(QueryId(1), &Key::new("color"), &report, Timestamp::default(), None)
        };

        assert!(!has_changed([holding(first, "red"), holding(second, "red")]));
        assert!(has_changed([holding(first, "red"), holding(second, "blue")]));
        assert!(!has_changed([first, second].map(|peer| PeerCopy::failed(peer, Failure::GivenUp))));
        assert!(!has_changed([holding(first, "red"), holding(second, "blue")]));
    }
}
