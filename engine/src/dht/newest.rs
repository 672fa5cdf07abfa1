//! Chooses the newest of several values for a key.
//!
//! Versions decide where they are known. All copies are compared at once, because comparing two at a time is not
//! transitive.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::{Key, PeerId, SignedValue, Stamp, Version, field};

/// The value that one node holds.
#[derive(Clone, Copy, Debug)]
pub struct ValueCopy<'a> {
    pub holder: Option<PeerId>,
    pub value: &'a [u8],
    pub publisher: Option<PeerId>,
    pub version: Version,
    /// Whether the holder has been offline since it last confirmed the value.
    pub was_away: bool,
}

impl<'a> ValueCopy<'a> {
    /// Describes a copy of which only the value is known.
    pub fn new(value: &'a [u8]) -> Self {
        Self { holder: None, value, publisher: None, version: Version::UNKNOWN, was_away: false }
    }
}

/// What decided between different values.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Criterion {
    /// The value is the best signed record.
    Signature,
    /// No other value has enough copies.
    Quorum,
    /// The other values have older versions.
    Version,
    /// The publishers of the other values no longer hold them.
    Publisher,
    /// The value has the most copies.
    Majority,
    /// Nothing is known that tells the values apart.
    #[serde(other)]
    Tie,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Choice<'a> {
    pub value: &'a [u8],
    /// This is `None` if all copies have the same value.
    pub criterion: Option<Criterion>,
}

/// The value that a node has preferred to others, after asking their holders for versions.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChosenValue {
    #[serde(with = "field")]
    pub value: Vec<u8>,
    #[serde(rename = "by")]
    pub criterion: Criterion,
}

/// All copies of one value.
struct Candidate<'a> {
    value: &'a [u8],
    copy_count: usize,
    stamp: Stamp,
    /// Whether all of its holders have been offline.
    was_away: bool,
    is_contradicted: bool,
}

/// Returns the newest value among those with at least `quorum` copies, or among all if none has that many.
///
/// `now` decides whether a signed record has expired.
pub fn choose<'a>(key: &Key, copies: &[ValueCopy<'a>], quorum: usize, now: Option<SystemTime>) -> Option<Choice<'a>> {
    let mut field = Field { candidates: group_by_value(copies), criterion: None };
    field.keep_best(Criterion::Signature, |candidate| {
        SignedValue::decode(key, candidate.value).map(|signed| signed.rank(now))
    });
    field.keep_best(Criterion::Quorum, |candidate| candidate.copy_count >= quorum);

    let newest = field.candidates.iter().map(|candidate| candidate.stamp).max()?;
    field.keep_best(Criterion::Version, |candidate| !newest.is_newer_than(candidate.stamp));
    field.keep_best(Criterion::Publisher, |candidate| !candidate.is_contradicted);
    field.keep_best(Criterion::Majority, |candidate| candidate.copy_count);

    // A holder with versions takes every update that reaches it, which some other implementations do not.
    field.keep_best(Criterion::Tie, |candidate| (!candidate.was_away, candidate.stamp.version.is_known()));
    let criterion = if field.candidates.len() > 1 { Some(Criterion::Tie) } else { field.criterion };
    Some(Choice { value: field.candidates.first()?.value, criterion })
}

/// The values that can still win.
struct Field<'a> {
    candidates: Vec<Candidate<'a>>,
    /// The last criterion that ruled out a value.
    criterion: Option<Criterion>,
}

impl<'a> Field<'a> {
    fn keep_best<T: Ord>(&mut self, criterion: Criterion, score: impl Fn(&Candidate<'a>) -> T) {
        let count = self.candidates.len();
        if count < 2 {
            return;
        }

        let best = self.candidates.iter().map(&score).max();
        self.candidates.retain(|candidate| Some(score(candidate)) == best);
        if self.candidates.len() < count {
            self.criterion = Some(criterion);
        }
    }
}

fn group_by_value<'a>(copies: &[ValueCopy<'a>]) -> Vec<Candidate<'a>> {
    let mut candidates: Vec<Candidate<'a>> = Vec::new();
    for &ValueCopy { value, .. } in copies {
        if candidates.iter().any(|candidate| candidate.value == value) {
            continue;
        }
        let same = || copies.iter().filter(|copy| copy.value == value);
        let publisher = same().filter(|copy| copy.publisher.is_some()).max_by_key(|copy| copy.version);
        let publishers_copy = publisher.and_then(|named| copies.iter().find(|copy| copy.holder == named.publisher));
        candidates.push(Candidate {
            value,
            copy_count: same().count(),
            stamp: Stamp::new(same().map(|copy| copy.version).max().unwrap_or_default(), value),
            was_away: same().all(|copy| copy.was_away),
            is_contradicted: publishers_copy.is_some_and(|copy| copy.value != value),
        });
    }
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The holder, the value, the publisher and the version. Node 0 and version 0 stand for unknown.
    type Row = (u8, &'static str, u8, u64);

    fn node(number: u8) -> Option<PeerId> {
        (number > 0).then(|| PeerId::from_bytes(&[0, 1, number]).expect("an identity multihash"))
    }

    fn choose_among(rows: &[Row], quorum: usize) -> (&'static str, Option<Criterion>) {
        let to_copy = |&(holder, value, publisher, version): &Row| ValueCopy {
            holder: node(holder),
            value: value.as_bytes(),
            publisher: node(publisher),
            version: Version(version),
            was_away: false,
        };
        let copies: Vec<ValueCopy> = rows.iter().map(to_copy).collect();
        let choice = choose(&Key::new("k"), &copies, quorum, None).expect("there is a copy");
        (str::from_utf8(choice.value).expect("the values are text"), choice.criterion)
    }

    #[test]
    fn higher_version_beats_the_majority_unless_it_misses_the_quorum() {
        let rows = [(1, "old", 9, 100), (2, "old", 9, 100), (3, "new", 9, 104)];
        assert_eq!(choose_among(&rows, 1), ("new", Some(Criterion::Version)));
        assert_eq!(choose_among(&rows, 2), ("old", Some(Criterion::Quorum)));
        assert_eq!(choose_among(&rows, 3), ("new", Some(Criterion::Version)));
    }

    #[test]
    fn publisher_decides_if_a_version_is_unknown() {
        let rows = [(1, "old", 9, 0), (2, "old", 9, 0), (9, "new", 9, 100)];
        assert_eq!(choose_among(&rows, 1), ("new", Some(Criterion::Publisher)));
        assert_eq!(choose_among(&[(1, "old", 9, 100), (9, "new", 9, 0)], 1), ("new", Some(Criterion::Publisher)));
    }

    #[test]
    fn older_version_is_dropped_before_the_majority_decides() {
        let rows = [
            (1, "old", 0, 1),
            (2, "old", 0, 0),
            (3, "old", 0, 0),
            (4, "new", 0, 2),
            (5, "new", 0, 0),
            (6, "other", 0, 0),
        ];
        assert_eq!(choose_among(&rows, 1), ("new", Some(Criterion::Majority)));
    }

    #[test]
    fn majority_decides_if_versions_are_unknown() {
        let rows = [(1, "a", 9, 100), (2, "b", 0, 0), (3, "b", 0, 0)];
        assert_eq!(choose_among(&rows, 1), ("b", Some(Criterion::Majority)));
        assert_eq!(choose_among(&[(1, "a", 0, 0), (2, "b", 0, 0)], 1), ("a", Some(Criterion::Tie)));
        assert_eq!(choose_among(&[(1, "a", 0, 0), (2, "a", 9, 100)], 1), ("a", None));
    }
}
