//! Chooses the newest of several values for a key.
//!
//! A record has no version. Its publisher gives it a TTL, which every holder passes on, so the value that expires last
//! was published last. All copies are compared at once, because comparing two at a time is not transitive.

use std::time::{Duration, SystemTime};

use super::{Key, PeerId, SignedValue, Timestamp};

/// Expiry times that differ by at most this much count as equal. Each holder rounds the TTL down to whole seconds.
pub const EXPIRY_TOLERANCE: Duration = Duration::from_secs(3);
/// A peer can claim any TTL, so longer ones are cut to this. The node's own `--record-ttl` would be too tight a bound,
/// because it would make all values with a longer TTL look equally new.
pub const MAX_COMPARED_TTL: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// The value that one node holds.
#[derive(Clone, Copy, Debug)]
pub struct ValueCopy<'a> {
    pub holder: Option<PeerId>,
    pub value: &'a [u8],
    pub publisher: Option<PeerId>,
    /// This is `None` if the age of the copy is unknown. Go and JavaScript peers send no TTL.
    pub expires: Option<Timestamp>,
}

/// What decided between different values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Criterion {
    /// The value is the best signed record.
    Signature,
    /// No other value has enough copies.
    Quorum,
    /// The other values were published earlier.
    Age,
    /// The publishers of the other values no longer hold them.
    Publisher,
    /// The value has the most copies.
    Majority,
    /// Nothing tells the values apart.
    Tie,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Choice<'a> {
    pub value: &'a [u8],
    /// This is `None` if all copies have the same value.
    pub criterion: Option<Criterion>,
}

/// All copies of one value.
struct Candidate<'a> {
    value: &'a [u8],
    copy_count: usize,
    latest_expiry: Option<Timestamp>,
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

    let latest_expiry = field.candidates.iter().filter_map(|candidate| candidate.latest_expiry).max();
    field.keep_best(Criterion::Age, |candidate| !is_older(candidate.latest_expiry, latest_expiry));
    field.keep_best(Criterion::Publisher, |candidate| !candidate.is_contradicted);
    field.keep_best(Criterion::Majority, |candidate| candidate.copy_count);

    // Nodes that repair a value must all make the same choice. Without any date, the first value found stays in front.
    if latest_expiry.is_some() {
        field.keep_best(Criterion::Tie, |candidate| candidate.value);
    }
    let criterion = if field.candidates.len() > 1 { Some(Criterion::Tie) } else { field.criterion };
    Some(Choice { value: field.candidates.first()?.value, criterion })
}

/// Returns whether a copy that expires at `expiry` is known to be older than one that expires at `other`.
pub fn is_older(expiry: Option<Timestamp>, other: Option<Timestamp>) -> bool {
    expiry.zip(other).is_some_and(|(expiry, other)| other.since(expiry) > EXPIRY_TOLERANCE)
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
        let publisher = same().filter(|copy| copy.publisher.is_some()).max_by_key(|copy| copy.expires);
        let publishers_copy = publisher.and_then(|named| copies.iter().find(|copy| copy.holder == named.publisher));
        candidates.push(Candidate {
            value,
            copy_count: same().count(),
            latest_expiry: same().filter_map(|copy| copy.expires).max(),
            is_contradicted: publishers_copy.is_some_and(|copy| copy.value != value),
        });
    }
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The holder, the value, the publisher and the expiry in seconds. Node 0 and second 0 stand for unknown.
    type Row = (u8, &'static str, u8, u64);

    fn node(number: u8) -> Option<PeerId> {
        (number > 0).then(|| PeerId::from_bytes(&[0, 1, number]).expect("an identity multihash"))
    }

    fn choose_among(rows: &[Row], quorum: usize) -> (&'static str, Option<Criterion>) {
        let to_copy = |&(holder, value, publisher, seconds): &Row| ValueCopy {
            holder: node(holder),
            value: value.as_bytes(),
            publisher: node(publisher),
            expires: (seconds > 0).then(|| Duration::from_secs(seconds).into()),
        };
        let copies: Vec<ValueCopy> = rows.iter().map(to_copy).collect();
        let choice = choose(&Key::new("k"), &copies, quorum, None).expect("there is a copy");
        (str::from_utf8(choice.value).expect("the values are text"), choice.criterion)
    }

    #[test]
    fn later_expiry_beats_the_majority_unless_it_misses_the_quorum() {
        let rows = [(1, "old", 9, 100), (2, "old", 9, 100), (3, "new", 9, 104)];
        assert_eq!(choose_among(&rows, 1), ("new", Some(Criterion::Age)));
        assert_eq!(choose_among(&rows, 2), ("old", Some(Criterion::Quorum)));
        assert_eq!(choose_among(&rows, 3), ("new", Some(Criterion::Age)));
    }

    #[test]
    fn publisher_decides_between_values_of_about_the_same_age() {
        let rows = [(1, "old", 9, 103), (2, "old", 9, 103), (9, "new", 9, 100)];
        assert_eq!(choose_among(&rows, 1), ("new", Some(Criterion::Publisher)));
        assert_eq!(choose_among(&[(1, "old", 9, 100), (9, "new", 9, 0)], 1), ("new", Some(Criterion::Publisher)));
    }

    #[test]
    fn choice_does_not_depend_on_the_order_of_dated_copies() {
        // Each value is about as old as the next one, but the first is clearly older than the last.
        let mut rows = [(1, "c", 7, 100), (2, "b", 8, 102), (3, "a", 9, 104)];
        for _ in 0..rows.len() {
            rows.rotate_left(1);
            assert_eq!(choose_among(&rows, 1), ("b", Some(Criterion::Tie)));
        }
    }

    #[test]
    fn majority_decides_if_ages_are_unknown() {
        let rows = [(1, "a", 9, 100), (2, "b", 0, 0), (3, "b", 0, 0)];
        assert_eq!(choose_among(&rows, 1), ("b", Some(Criterion::Majority)));
        assert_eq!(choose_among(&[(1, "a", 0, 0), (2, "b", 0, 0)], 1), ("a", Some(Criterion::Tie)));
        assert_eq!(choose_among(&[(1, "a", 0, 0), (2, "a", 9, 100)], 1), ("a", None));
    }
}
