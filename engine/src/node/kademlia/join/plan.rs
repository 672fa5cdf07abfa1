//! The course of a join, as in the Kademlia paper. It does no I/O.
//!
//! The node looks up its own ID. It then refreshes each bucket that is not full, from that of its k-th closest neighbor
//! out to #0, by looking up a key in it.
//!
//! The first of these buckets is the *neighboring branch*. All of its nodes have room for this one, because its own side
//! has fewer than k others. So it meets each of them, as section 2.4 of the paper demands for unbalanced trees.

use std::{
    collections::{BTreeMap, HashMap, hash_map::Entry},
    mem,
    time::{Duration, Instant},
};

use fastrand::Rng;

use crate::dht::{Distance, MAX_K, PEER_TIMEOUT, PeerId, Phase, Position};

/// Finding a key in bucket n takes about 2ⁿ hashes.
const DEEPEST_REFRESH: u16 = 15;

/// A join meets at most this many nodes of the neighboring branch, as many as libp2p-kad's bootstrap asks.
const MAX_MET_IN_BRANCH: usize = MAX_K;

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

/// How far a join has come with a peer that it has heard of.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Acquaintance {
    Stranger,
    /// A lookup has had it as its key, and no other will.
    Sought,
    /// It was dialed or sent a request.
    Tried,
}

pub(super) struct JoinPlan {
    local_peer: PeerId,
    own: Position,
    k: usize,
    /// A key in each bucket that is yet to come, starting with #0.
    keys: Vec<PeerId>,
    /// The bucket of the k-th closest neighbor, until the join has left it.
    branch: Option<u16>,
    /// The peers that it has heard of until then, closest first.
    peers: BTreeMap<Distance, (PeerId, Acquaintance)>,
    /// The key of the running lookup, if that seeks a stranger.
    sought: Option<Distance>,
    /// How many lookups have asked each peer.
    request_counts: HashMap<PeerId, u32>,
    /// When each open request of the running lookup began.
    open: HashMap<PeerId, Instant>,
    answered: u32,
    /// The requests that have failed or timed out. kad does not count the latter.
    lost: u32,
}

impl JoinPlan {
    pub(super) fn new(local_peer: PeerId, k: usize) -> Self {
        Self {
            local_peer,
            own: Position::from_peer(&local_peer),
            k,
            keys: Vec::new(),
            branch: None,
            peers: BTreeMap::new(),
            sought: None,
            request_counts: HashMap::new(),
            open: HashMap::new(),
            answered: 0,
            lost: 0,
        }
    }

    /// Takes the peers from the routing table that a lookup starts with.
    pub(super) fn on_lookup_started(&mut self, known: &[PeerId]) {
        self.discover(known);
    }

    /// Handles a request of the running lookup.
    pub(super) fn on_request(&mut self, peer: PeerId, phase: &Phase, now: Instant) {
        if matches!(phase, Phase::Dialing | Phase::Asked { .. }) {
            if let Entry::Vacant(entry) = self.open.entry(peer) {
                entry.insert(now);
                *self.request_counts.entry(peer).or_default() += 1;
            }
        } else if self.open.remove(&peer).is_some() {
            match phase {
                Phase::Answered { closer, .. } => {
                    self.answered += 1;
                    self.set_acquaintance(peer, Acquaintance::Tried);
                    self.discover(closer);
                }
                Phase::Failed { .. } => self.on_lost(peer),
                _ => {}
            }
        }
    }

    fn on_lost(&mut self, peer: PeerId) {
        self.lost += 1;
        self.set_acquaintance(peer, Acquaintance::Tried);
    }

    fn distance_to(&self, peer: &PeerId) -> Distance {
        Position::from_peer(peer).distance(&self.own)
    }

    fn set_acquaintance(&mut self, peer: PeerId, acquaintance: Acquaintance) {
        self.peers.insert(self.distance_to(&peer), (peer, acquaintance));
    }

    fn discover(&mut self, peers: &[PeerId]) {
        for peer in peers.iter().filter(|peer| **peer != self.local_peer) {
            let distance = self.distance_to(peer);
            self.peers.entry(distance).or_insert((*peer, Acquaintance::Stranger));
        }
    }

    pub(super) fn has_asked(&self, peer: &PeerId) -> bool {
        self.request_counts.contains_key(peer)
    }

    pub(super) fn has_asked_again(&self, peer: &PeerId) -> bool {
        self.request_counts.get(peer) > Some(&1)
    }

    /// The requests that are open but not overdue were not needed. Their peers meet this node all the same, unless
    /// they are `unsent`.
    pub(super) fn on_lookup_ended(&mut self, unsent: &[PeerId], now: Instant) {
        // kad's clock for a request starts a moment before this one.
        let overdue = PEER_TIMEOUT.saturating_sub(Duration::from_secs(1));
        for (peer, started_at) in mem::take(&mut self.open) {
            if now.duration_since(started_at) >= overdue {
                self.on_lost(peer);
            } else if !unsent.contains(&peer) {
                self.set_acquaintance(peer, Acquaintance::Tried);
            }
        }
        self.sought = None;
    }

    /// Returns the first bucket to refresh, given the neighbors that the lookup of the own ID has found.
    pub(super) fn first_bucket(&mut self, neighbors: impl Iterator<Item = Position>) -> Option<u16> {
        let mut buckets: Vec<u16> = neighbors.map(|neighbor| neighbor.common_prefix(&self.own)).collect();
        buckets.sort_unstable_by(|first, second| second.cmp(first));
        buckets.truncate(self.k);
        let has_met_everyone = buckets.len() < self.k && self.lost == 0;
        self.branch = buckets.last().copied().filter(|_| !has_met_everyone);
        self.branch.map(|bucket| DEEPEST_REFRESH.min(bucket))
    }

    /// Takes the result of [`find_keys`].
    pub(super) fn set_keys(&mut self, keys: Vec<PeerId>) {
        self.keys = keys;
    }

    /// Returns the next bucket, and a key in it.
    pub(super) fn next_bucket(&mut self) -> Option<(u16, PeerId)> {
        let key = self.keys.pop()?;
        let bucket = u16::try_from(self.keys.len()).ok()?;
        self.branch = self.branch.filter(|branch| DEEPEST_REFRESH.min(*branch) == bucket);
        Some((bucket, key))
    }

    /// Returns whether the present bucket, which has `size` entries, needs no further request.
    pub(super) fn is_bucket_done(&self, size: usize) -> bool {
        let is_seeking = self.sought.is_some_and(|distance| self.peers[&distance].1 == Acquaintance::Sought);
        size >= self.k && !is_seeking && self.find_stranger().is_none()
    }

    /// Returns a node of the neighboring branch that has yet to meet this one. The next lookup must be for its ID.
    pub(super) fn take_stranger(&mut self) -> Option<PeerId> {
        let stranger = self.find_stranger()?;
        self.sought = Some(self.distance_to(&stranger));
        self.set_acquaintance(stranger, Acquaintance::Sought);
        Some(stranger)
    }

    fn find_stranger(&self) -> Option<PeerId> {
        // The refresh of a bucket with this many slots meets enough nodes by itself.
        let branch = self.branch.filter(|_| self.k < MAX_MET_IN_BRANCH)?;
        let members = self.peers.iter().filter(|(distance, _)| distance.leading_zeros() == branch);
        let mut strangers = members.clone().filter(|(_, (_, acquaintance))| *acquaintance == Acquaintance::Stranger);
        let tried_count = members.count() - strangers.clone().count();
        strangers.next().filter(|_| tried_count < MAX_MET_IN_BRANCH).map(|(_, (peer, _))| *peer)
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
        let mut plan = JoinPlan::new(peer(0), 3);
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
        plan.on_lookup_ended(&[], end);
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
    fn nodes_of_the_neighboring_branch_are_sought_up_to_a_limit() {
        let in_branch = |peer: &PeerId| Position::from_peer(peer).common_prefix(&own()) == 0;
        let branch: Vec<PeerId> = (1..=100).map(peer).filter(in_branch).collect();
        for (size, expected) in [(3, 3), (8, 8), (30, MAX_MET_IN_BRANCH)] {
            let mut plan = JoinPlan::new(peer(0), 3);
            plan.on_lookup_started(&branch[..size]);
            assert_eq!(plan.first_bucket(branch[..3].iter().map(Position::from_peer)), Some(0));
            assert!(!plan.is_bucket_done(3), "a full bucket is not enough");

            assert_eq!(iter::from_fn(|| plan.take_stranger()).count(), expected);
            plan.on_lookup_ended(&[], Instant::now());
            assert!(plan.is_bucket_done(3));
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
        let mut plan = JoinPlan::new(peer(0), 3);
        plan.set_keys(find_keys(own(), 10, &mut Rng::with_seed(1)));
        let refreshes: Vec<(u16, PeerId)> = iter::from_fn(|| plan.next_bucket()).collect();

        assert!(refreshes.iter().map(|(bucket, _)| *bucket).eq((0..=10).rev()));
        for (bucket, key) in refreshes {
            assert_eq!(Position::from_peer(&key).common_prefix(&own()), bucket);
        }
    }
}
