//! Estimates the size of the network from the lookups of a node.
//!
//! Peer IDs are spread evenly, so the k peers closest to any key cover about k / N of the keyspace. Each lookup that
//! has converged is therefore one sample of N. A routing table cannot replace these samples on a node that has joined,
//! because kad's bootstrap leaves the middle buckets partly empty.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    hash::Hash,
};

use serde::{Deserialize, Serialize};

use super::{Distance, PeerId, Phase, Position, Rpc, RpcKind};
use crate::format::count_to_f64;

/// Limit on the samples kept. A bootstrap in a large network yields about 15, and older ones may be outdated.
const MAX_SAMPLES: usize = 16;
/// The number of samples whose median is not misled by one attacked key, and is usually within 15% of the true size.
const ROBUST_SAMPLE_COUNT: usize = 3;
/// A network with fewer than this many times k nodes rarely has room for that many samples without overlap.
const SMALL_NETWORK_FACTOR: usize = 5;
/// A sample is attributed to sybils and ignored if it exceeds what was known before by this factor. Chance does not
/// reach it, and k sybils that are closer than all honest nodes usually exceed it by far.
const OUTLIER_FACTOR: f64 = 4.0;
/// The estimate is at least this fraction of the size that the routing table suggests. This corrects samples that were
/// taken before the network grew, and is low enough not to be reached by chance.
const MIN_FRACTION_OF_TABLE_ESTIMATE: f64 = 0.5;

/// The size of the network according to the lookups of other keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SizeEstimate {
    /// The number of running nodes, or `None` if no other lookup has converged yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<u32>,
    /// The number of lookups that the estimate is based on.
    pub lookups: usize,
}

impl SizeEstimate {
    /// Returns whether lookups of random keys are needed before the size of a region is derived from this estimate.
    ///
    /// The alarm for attacked keys needs none: even with a single sample, it fires for about 1 in 7,000 ordinary keys.
    pub fn needs_more_lookups(&self, k: usize) -> bool {
        let is_small = self.nodes.is_some_and(|nodes| f64::from(nodes) < count_to_f64(SMALL_NETWORK_FACTOR * k));
        self.lookups < ROBUST_SAMPLE_COUNT && !is_small
    }
}

/// Follows the requests of a node's queries, and derives a sample from each lookup. `Id` identifies a query.
#[derive(Clone, Debug)]
pub struct SizeEstimator<Id> {
    local_peer: PeerId,
    k: usize,
    running: HashMap<Id, RunningLookup>,
    /// The samples, newest first. Each has a different target.
    samples: VecDeque<Sample>,
}

impl<Id: Hash + Eq> SizeEstimator<Id> {
    pub fn new(local_peer: PeerId, k: usize) -> Self {
        Self { local_peer, k, running: HashMap::new(), samples: VecDeque::new() }
    }

    /// Handles an outbound request of a query, or its result.
    pub fn on_rpc(&mut self, query: Id, rpc: &Rpc) {
        if rpc.late || matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider) {
            return;
        }

        match &rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => self.on_request(query, rpc),
            Phase::Answered { closer, .. } => {
                let Some(lookup) = self.running.get_mut(&query) else { return };
                lookup.advance(&rpc.peer, Progress::Responded, self.k);
                for peer in closer.iter().filter(|peer| **peer != self.local_peer) {
                    lookup.advance(peer, Progress::Discovered, self.k);
                }
            }
            Phase::Failed { .. } => {
                if let Some(lookup) = self.running.get_mut(&query) {
                    lookup.advance(&rpc.peer, Progress::Failed, self.k);
                }
            }
            Phase::Asked { after_dial: true } | Phase::NotSent => {}
        }
    }

    fn on_request(&mut self, query: Id, rpc: &Rpc) {
        let Some(key) = &rpc.key else { return };
        let target = key.position();

        // A bootstrap runs several lookups in a row, and only the key of a request shows that the next one has begun.
        if self.running.get(&query).is_some_and(|lookup| lookup.target != target) {
            self.on_query_finished(&query);
        }
        let lookup = self.running.entry(query).or_insert_with(|| RunningLookup { target, closest: BTreeMap::new() });
        lookup.advance(&rpc.peer, Progress::Queried, self.k);
    }

    /// Takes a sample from the last lookup of a query. Returns the target of that lookup if it discovered k peers.
    pub fn on_query_finished(&mut self, query: &Id) -> Option<Position> {
        let lookup = self.running.remove(query).filter(|lookup| lookup.closest.len() == self.k)?;
        if let Some(mut sample) = lookup.to_sample() {
            sample.earlier_estimate = self.estimate(&sample.target, 0.0).nodes.map(f64::from);
            self.samples.retain(|older| older.target != sample.target);
            self.samples.truncate(MAX_SAMPLES - 1);
            self.samples.push_front(sample);
        }
        Some(lookup.target)
    }

    /// Estimates the size of the network without the lookups of `target`, which may be surrounded by sybils.
    ///
    /// `table_estimate` is the size that the routing table suggests.
    pub fn estimate(&self, target: &Position, table_estimate: f64) -> SizeEstimate {
        // Overlapping samples count the same peers, so only the newest of them is used.
        let mut independent: Vec<&Sample> = Vec::new();
        for sample in self.samples.iter().filter(|sample| sample.target != *target) {
            if !sample.is_outlier(table_estimate) && !independent.iter().any(|newer| newer.overlaps(sample)) {
                independent.push(sample);
            }
        }

        let lookups = independent.len();
        if lookups == 0 {
            return SizeEstimate { nodes: None, lookups };
        }

        let mut sizes: Vec<f64> = independent.iter().map(|sample| sample.network_size).collect();
        sizes.sort_by(f64::total_cmp);
        // Sybils can inflate a sample without limit, so the lower of two middle values is used.
        let median = sizes[(lookups - 1) / 2];
        let size = median.max(table_estimate * MIN_FRACTION_OF_TABLE_ESTIMATE);

        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is positive, and saturates")]
        let nodes = size.round() as u32;
        SizeEstimate { nodes: Some(nodes), lookups }
    }
}

/// How far a lookup has come with a peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Progress {
    Discovered,
    Queried,
    Failed,
    Responded,
}

#[derive(Clone, Debug)]
struct RunningLookup {
    target: Position,
    /// The k closest peers discovered so far, including those that failed.
    closest: BTreeMap<Distance, Progress>,
}

impl RunningLookup {
    fn advance(&mut self, peer: &PeerId, progress: Progress, k: usize) {
        let distance = Position::from_peer(peer).distance(&self.target);
        let known = self.closest.entry(distance).or_insert(progress);
        *known = progress.max(*known);
        if self.closest.len() > k {
            self.closest.pop_last();
        }
    }

    /// Returns `None` if the lookup ended before it had converged, or if none of the closest peers responded.
    ///
    /// The radius is that of the k closest peers *discovered*. Stale entries take up room in responses, so a lookup can
    /// miss running nodes beyond it, and the k closest *responders* would suggest too small a network.
    ///
    /// Peers whose response is outstanding count as running, because a bootstrap may end a lookup without waiting for
    /// them. If they are in fact gone, the size is too high, which cannot cause a false alarm.
    fn to_sample(&self) -> Option<Sample> {
        let count = |progress| self.closest.values().filter(|other| **other == progress).count();
        let radius = self.closest.keys().next_back()?.as_fraction();
        if count(Progress::Discovered) > 0 || count(Progress::Responded) == 0 || radius <= 0.0 {
            return None;
        }

        let running_peers = self.closest.len() - count(Progress::Failed);
        Some(Sample {
            target: self.target,
            radius,
            network_size: count_to_f64(running_peers) / radius,
            earlier_estimate: None,
        })
    }
}

/// The size of the network as extrapolated from one lookup.
#[derive(Clone, Copy, Debug)]
struct Sample {
    target: Position,
    /// The fraction of the keyspace that contains the k closest peers.
    radius: f64,
    network_size: f64,
    /// The estimate from other keys at the time of the lookup.
    earlier_estimate: Option<f64>,
}

impl Sample {
    /// Returns whether the sample is implausibly high. If the network has really grown, the routing table shows it too.
    fn is_outlier(&self, table_estimate: f64) -> bool {
        self.earlier_estimate.is_some_and(|earlier| self.network_size > OUTLIER_FACTOR * earlier.max(table_estimate))
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.target.distance(&other.target).as_fraction() < self.radius.max(other.radius)
    }
}

#[cfg(test)]
mod tests {
    use libp2p::multihash::Multihash;

    use super::*;
    use crate::{
        dht::{Failure, Key, MAX_K},
        testing::outbound_rpc,
    };

    const QUERY_ID: u8 = 1;

    fn peer(number: u32) -> PeerId {
        let multihash = Multihash::wrap(0, &number.to_be_bytes()).expect("four bytes fit into a multihash");
        PeerId::from_multihash(multihash).expect("a short identity hash is a peer ID")
    }

    fn new_estimator() -> SizeEstimator<u8> {
        SizeEstimator::new(peer(0), MAX_K)
    }

    /// Returns the k peers closest to `key` in a network of `size` nodes.
    fn closest_peers(key: &str, size: u32) -> Vec<PeerId> {
        let target = Key::new(key).position();
        let mut peers: Vec<_> = (1..=size).map(peer).collect();
        peers.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&target));
        peers.truncate(MAX_K);
        peers
    }

    fn send(estimator: &mut SizeEstimator<u8>, key: &str, peer: PeerId, phase: Phase) {
        let rpc = Rpc { key: Some(Key::new(key)), ..outbound_rpc(None, RpcKind::FindNode, peer, phase) };
        estimator.on_rpc(QUERY_ID, &rpc);
    }

    /// Queries all of `closest`, of which the first `responder_count` respond and the others fail.
    fn query_peers(estimator: &mut SizeEstimator<u8>, key: &str, closest: &[PeerId], responder_count: usize) {
        for (index, peer) in closest.iter().enumerate() {
            send(estimator, key, *peer, Phase::Dialing);
            if index < responder_count {
                send(estimator, key, *peer, Phase::Answered { closer: closest.to_vec(), unroutable: 0 });
            } else {
                send(estimator, key, *peer, Phase::Failed { failure: Failure::Refused });
            }
        }
    }

    fn look_up(estimator: &mut SizeEstimator<u8>, key: &str, size: u32) {
        query_peers(estimator, key, &closest_peers(key, size), MAX_K);
        estimator.on_query_finished(&QUERY_ID);
    }

    fn estimate(estimator: &SizeEstimator<u8>, key: &str) -> SizeEstimate {
        estimator.estimate(&Key::new(key).position(), 0.0)
    }

    #[track_caller]
    fn assert_roughly(estimate: SizeEstimate, size: u32) {
        let range = size * 2 / 3..size * 3 / 2;
        assert!(estimate.nodes.is_some_and(|nodes| range.contains(&nodes)), "{estimate:?} is not in {range:?}");
    }

    #[test]
    fn estimate_uses_only_other_keys() {
        let mut estimator = new_estimator();
        look_up(&mut estimator, "a", 2_000);
        assert_eq!(estimate(&estimator, "a"), SizeEstimate { nodes: None, lookups: 0 });

        for key in ["b", "b", "c"] {
            look_up(&mut estimator, key, 2_000);
        }
        assert_eq!(estimate(&estimator, "a").lookups, 2);
        assert_roughly(estimate(&estimator, "d"), 2_000);
    }

    #[test]
    fn region_needs_three_lookups_unless_network_is_small() {
        let needs_more = |nodes, lookups| SizeEstimate { nodes, lookups }.needs_more_lookups(MAX_K);

        assert!(needs_more(None, 0));
        assert!(needs_more(Some(2_000), 2));
        assert!(!needs_more(Some(2_000), 3));
        assert!(!needs_more(Some(30), 1));
    }

    #[test]
    fn overlapping_lookups_count_once() {
        let mut estimator = new_estimator();
        for key in ["a", "b", "c"] {
            look_up(&mut estimator, key, 20);
        }

        assert_eq!(estimate(&estimator, "d").lookups, 1);
    }

    #[test]
    fn crowded_keys_do_not_inflate_estimate() {
        let mut estimator = new_estimator();
        for key in ["a", "b"] {
            look_up(&mut estimator, key, 1_000);
        }
        for key in ["c", "e", "f"] {
            look_up(&mut estimator, key, 10_000);
        }

        assert_eq!(estimate(&estimator, "d").lookups, 2);
        assert_roughly(estimate(&estimator, "d"), 1_000);
    }

    #[test]
    fn each_lookup_of_bootstrap_is_a_sample_of_responding_nodes() {
        let mut estimator = new_estimator();
        for key in ["a", "b", "c"] {
            query_peers(&mut estimator, key, &closest_peers(key, 2_000), MAX_K / 2);
        }
        estimator.on_query_finished(&QUERY_ID);

        assert_roughly(estimate(&estimator, "d"), 1_000);
    }

    #[test]
    fn peers_with_outstanding_responses_count_as_running() {
        let mut estimator = new_estimator();
        for key in ["a", "b", "c"] {
            let closer = closest_peers(key, 2_000);
            for peer in &closer {
                send(&mut estimator, key, *peer, Phase::Dialing);
            }
            send(&mut estimator, key, closer[0], Phase::Answered { closer, unroutable: 0 });
        }
        estimator.on_query_finished(&QUERY_ID);

        assert_roughly(estimate(&estimator, "d"), 2_000);
    }

    #[test]
    fn lookup_that_ends_early_is_no_sample() {
        let mut estimator = new_estimator();
        let closer = closest_peers("a", 2_000);
        send(&mut estimator, "a", closer[0], Phase::Dialing);
        send(&mut estimator, "a", closer[0], Phase::Answered { closer, unroutable: 0 });

        assert_eq!(estimator.on_query_finished(&QUERY_ID), Some(Key::new("a").position()));
        assert_eq!(estimate(&estimator, "b").lookups, 0);
    }

    #[test]
    fn routing_table_corrects_outdated_samples() {
        let mut estimator = new_estimator();
        look_up(&mut estimator, "a", 30);

        assert_eq!(estimator.estimate(&Key::new("b").position(), 1_000.0).nodes, Some(500));
    }
}
