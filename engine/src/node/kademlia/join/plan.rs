//! The course of a join, as in the Kademlia paper. It does no I/O.
//!
//! The node looks up its own ID. It then refreshes each bucket that is not full, from that of its k-th closest neighbor
//! out to #0, by looking up a key in it.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use fastrand::Rng;

use crate::dht::{PEER_TIMEOUT, PeerId, Phase, Position};

/// Finding a key in bucket n takes about 2ⁿ hashes.
const DEEPEST_REFRESH: u16 = 15;

/// As in the paper, a bucket is refreshed at least this often.
const MAX_REFRESH_INTERVAL: Duration = Duration::from_hours(1);

/// The end of the last join that has refreshed its buckets. Those that it has not filled have too few nodes.
#[derive(Clone, Copy)]
pub(super) struct LastRefresh {
    pub(super) table_size: usize,
    pub(super) at: Instant,
}

impl LastRefresh {
    /// Returns whether a periodic join may end after the lookup of the own ID, because nothing has changed.
    pub(super) fn still_holds(self, table_size: usize, now: Instant) -> bool {
        table_size == self.table_size && now.duration_since(self.at) < MAX_REFRESH_INTERVAL
    }
}

pub(super) struct JoinPlan {
    own: Position,
    k: usize,
    /// A key in each bucket that is yet to come, starting with #0.
    keys: Vec<PeerId>,
    /// When each open request of the running lookup began.
    open: HashMap<PeerId, Instant>,
    answered: u32,
    /// The requests that have failed or timed out. kad does not count the latter.
    lost: u32,
}

impl JoinPlan {
    pub(super) fn new(own: Position, k: usize) -> Self {
        Self { own, k, keys: Vec::new(), open: HashMap::new(), answered: 0, lost: 0 }
    }

    /// Handles a request of the running lookup.
    pub(super) fn on_request(&mut self, peer: PeerId, phase: &Phase, now: Instant) {
        if matches!(phase, Phase::Dialing | Phase::Asked { .. }) {
            self.open.entry(peer).or_insert(now);
        } else if self.open.remove(&peer).is_some() {
            self.answered += u32::from(matches!(phase, Phase::Answered { .. }));
            self.lost += u32::from(matches!(phase, Phase::Failed { .. }));
        }
    }

    /// The requests that are open but not overdue were not needed.
    pub(super) fn on_lookup_ended(&mut self, now: Instant) {
        // kad's clock for a request starts a moment before this one.
        let overdue = PEER_TIMEOUT.saturating_sub(Duration::from_secs(1));
        for (_, started_at) in self.open.drain() {
            self.lost += u32::from(now.duration_since(started_at) >= overdue);
        }
    }

    /// Returns the first bucket to refresh, given the neighbors that the lookup of the own ID has found.
    pub(super) fn first_bucket(&self, neighbors: impl Iterator<Item = Position>) -> Option<u16> {
        let mut buckets: Vec<u16> = neighbors.map(|neighbor| neighbor.common_prefix(&self.own)).collect();
        buckets.sort_unstable_by(|first, second| second.cmp(first));
        buckets.truncate(self.k);
        let has_met_everyone = buckets.len() < self.k && self.lost == 0;
        buckets.last().filter(|_| !has_met_everyone).map(|bucket| DEEPEST_REFRESH.min(*bucket))
    }

    /// Takes the result of [`find_keys`].
    pub(super) fn set_keys(&mut self, keys: Vec<PeerId>) {
        self.keys = keys;
    }

    /// Returns the next bucket, and a key in it.
    pub(super) fn next_bucket(&mut self) -> Option<(u16, PeerId)> {
        let key = self.keys.pop()?;
        Some((u16::try_from(self.keys.len()).ok()?, key))
    }

    /// Returns whether fewer than a third of the needed requests were answered.
    pub(super) fn has_failed(&self) -> bool {
        2 * self.answered < self.lost
    }
}

/// Returns a key in each bucket from #0 to `deepest`. This takes up to 100 ms.
///
/// The keys are valid peer IDs, because some implementations accept no others in `FIND_NODE`.
pub(super) fn find_keys(own: Position, deepest: u16, rng: &mut Rng) -> Vec<PeerId> {
    let mut keys: Vec<Option<PeerId>> = vec![None; usize::from(deepest) + 1];
    // An identity multihash of 32 bytes.
    let mut bytes = [0; 34];
    bytes[1] = 32;
    while keys.iter().any(Option::is_none) {
        rng.fill(&mut bytes[2..]);
        let bucket = Position::from_preimage(&bytes).common_prefix(&own);
        if let Some(key @ None) = keys.get_mut(usize::from(bucket)) {
            *key = PeerId::from_bytes(&bytes).ok();
        }
    }
    keys.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::iter;

    use super::*;
    use crate::{dht::Failure, testing::peer};

    fn own() -> Position {
        Position::from_peer(&peer(0))
    }

    /// Plays a lookup. A request is answered (`a`), fails (`f`), stays silent (`s`), or is not needed (`n`).
    fn after_lookup(requests: &str) -> JoinPlan {
        let mut plan = JoinPlan::new(own(), 3);
        let start = Instant::now();
        let end = start + PEER_TIMEOUT;
        for (peer, fate) in (1..).map(peer).zip(requests.chars()) {
            plan.on_request(peer, &Phase::Dialing, if fate == 'n' { end } else { start });
            match fate {
                'a' => plan.on_request(peer, &Phase::Answered { closer: Vec::new(), unroutable: 0 }, start),
                'f' => plan.on_request(peer, &Phase::Failed { failure: Failure::Refused }, start),
                _ => {}
            }
        }
        plan.on_lookup_ended(end);
        plan
    }

    #[test]
    fn refreshes_begin_at_the_bucket_of_the_kth_closest_neighbor() {
        for (case, requests, buckets, expected) in [
            ("more than k", "aaaa", &[2, 9, 5, 7][..], Some(5)),
            ("a huge network", "aaa", &[20, 19, 18], Some(DEEPEST_REFRESH)),
            ("everyone has been met", "aa", &[1, 4], None),
            ("some have not", "aas", &[1, 4], Some(1)),
            ("nobody has responded", "ff", &[], None),
        ] {
            let neighbors = buckets.iter().map(|bucket| own().flipped(*bucket));
            assert_eq!(after_lookup(requests).first_bucket(neighbors), expected, "{case}");
        }
    }

    #[test]
    fn join_fails_below_a_third_of_the_needed_requests() {
        for (requests, has_failed) in [("aff", false), ("afff", true), ("asss", true), ("annnnn", false), ("s", true)] {
            assert_eq!(after_lookup(requests).has_failed(), has_failed, "{requests}");
        }
    }

    #[test]
    fn buckets_are_refreshed_again_once_the_table_has_changed_or_an_hour_has_passed() {
        let last = LastRefresh { table_size: 30, at: Instant::now() };
        for (table_size, minutes, holds) in [(30, 5, true), (29, 5, false), (31, 5, false), (30, 60, false)] {
            assert_eq!(last.still_holds(table_size, last.at + Duration::from_mins(minutes)), holds);
        }
    }

    #[test]
    fn each_bucket_gets_a_key_that_lies_in_it() {
        let mut plan = JoinPlan::new(own(), 3);
        plan.set_keys(find_keys(own(), 10, &mut Rng::with_seed(1)));
        let refreshes: Vec<(u16, PeerId)> = iter::from_fn(|| plan.next_bucket()).collect();

        assert!(refreshes.iter().map(|(bucket, _)| *bucket).eq((0..=10).rev()));
        for (bucket, key) in refreshes {
            assert_eq!(Position::from_peer(&key).common_prefix(&own()), bucket);
        }
    }
}
