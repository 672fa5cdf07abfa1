//! Keyspace regions for `put --region` and `provide --region`.
//!
//! Sybils can occupy the k closest positions, but they cannot push honest nodes out of the region. A response lists at
//! most 20 peers, so three more lookups are needed to find the rest. They target the other half of the region, the next
//! quarter, and the next eighth.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::{Bucket, PeerId, Phase, Position, Rpc, RpcKind};
use crate::format::count_to_f64;

/// The longest prefix that defines a region, which is enough for ten million nodes. The length is limited because keys
/// within a region are found by brute force.
const MAX_PREFIX_BITS: u16 = 18;
const EXTRA_LOOKUPS: usize = 3;

/// The additional work that `--region` did, compared with a normal `put` or `provide`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RegionPutSummary {
    /// The length of the prefix that the region shares with the key.
    pub bits: u16,
    /// The number of additional peers found in the region.
    pub found: u32,
    /// The number of additional peers that acknowledged the value, or that were sent the provider record.
    pub acknowledged: u32,
}

/// Finds the peers in the region around a key that a normal `put` or `provide` does not reach.
#[derive(Debug)]
pub struct RegionSearch {
    target: Position,
    /// The length of the prefix that defines the region, or `None` until the lookups have been planned.
    bits: Option<u16>,
    /// The peers that have responded to a lookup, each with the length of the prefix that it shares with the key.
    responders: HashMap<PeerId, u16>,
    /// The peers that the normal query has sent the record to.
    initial_recipients: HashSet<PeerId>,
    extra_recipients: HashSet<PeerId>,
    acknowledged: u32,
}

impl RegionSearch {
    pub fn new(target: Position) -> Self {
        Self {
            target,
            bits: None,
            responders: HashMap::new(),
            initial_recipients: HashSet::new(),
            extra_recipients: HashSet::new(),
            acknowledged: 0,
        }
    }

    /// Records a request of the normal query or of one of the queries that follow it.
    pub fn on_rpc(&mut self, rpc: &Rpc) {
        let has_responded = matches!(rpc.phase, Phase::Answered { .. });
        if !matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider) {
            if has_responded {
                self.responders.insert(rpc.peer, Position::from_peer(&rpc.peer).common_prefix(&self.target));
            }
        } else if !self.extra_recipients.contains(&rpc.peer) {
            self.initial_recipients.insert(rpc.peer);
        } else if has_responded {
            self.acknowledged += 1;
        }
    }

    /// Returns the number of peers that have responded, inside or outside the region.
    pub fn responder_count(&self) -> usize {
        self.responders.len()
    }

    /// Chooses the region for a network of the given size, and returns the keys whose lookups cover it.
    pub fn plan_lookups(&mut self, network_size: f64, k: usize) -> Vec<Vec<u8>> {
        let bits = region_bits(network_size, k);
        self.bits = Some(bits);
        (bits..).take(EXTRA_LOOKUPS).map(|cpl| find_key_with_cpl(&self.target, cpl).to_vec()).collect()
    }

    /// Returns the peers found in the region that have not been sent the record.
    pub fn remaining_peers(&self) -> Vec<PeerId> {
        let Some(bits) = self.bits else { return Vec::new() };
        self.responders
            .iter()
            .filter(|(_, cpl)| **cpl >= bits)
            .map(|(peer, _)| *peer)
            .filter(|peer| !self.initial_recipients.contains(peer) && !self.extra_recipients.contains(peer))
            .collect()
    }

    /// Returns the remaining peers, and counts their acknowledgments from now on.
    pub fn take_remaining_peers(&mut self) -> Vec<PeerId> {
        let peers = self.remaining_peers();
        self.extra_recipients.extend(&peers);
        peers
    }

    /// Records that `peer` was sent the provider record, which the protocol does not acknowledge.
    pub fn on_announced(&mut self, peer: PeerId) {
        self.extra_recipients.insert(peer);
        self.acknowledged += 1;
    }

    pub fn summary(&self) -> RegionPutSummary {
        let found = self.extra_recipients.len() + self.remaining_peers().len();
        RegionPutSummary {
            bits: self.bits.unwrap_or(0),
            found: u32::try_from(found).unwrap_or(u32::MAX),
            acknowledged: self.acknowledged,
        }
    }
}

/// Searches by brute force for a key whose position has a common prefix of exactly `cpl` bits with `target`.
fn find_key_with_cpl(target: &Position, cpl: u16) -> [u8; 8] {
    (0..=u64::MAX)
        .map(u64::to_be_bytes)
        .find(|key| Position::from_preimage(key).common_prefix(target) == cpl)
        .unwrap_or_default()
}

/// Estimates the size of the network from a complete routing table. The result is too low if buckets have gaps.
///
/// A node knows every peer that is closer than its last full bucket. Those peers and the node itself populate a known
/// fraction of the keyspace, from which the total is extrapolated.
pub fn estimate_network_size<'a>(buckets: impl Iterator<Item = &'a Bucket>, k: usize) -> f64 {
    let buckets: Vec<_> = buckets.collect();
    let last_full_cpl = buckets.iter().filter(|bucket| bucket.entries.len() >= k).map(|bucket| bucket.cpl).max();
    let prefix_bits = last_full_cpl.map_or(0, |cpl| cpl.saturating_add(1));
    let nearby_peers: usize =
        buckets.iter().filter(|bucket| bucket.cpl >= prefix_bits).map(|bucket| bucket.entries.len()).sum();
    count_to_f64(nearby_peers + 1) * f64::from(prefix_bits).exp2()
}

/// Returns the length of the longest prefix that at least `k` of `node_count` nodes are expected to share with a key.
pub fn region_bits(node_count: f64, k: usize) -> u16 {
    (0..=MAX_PREFIX_BITS).rfind(|bits| node_count / f64::from(*bits).exp2() >= count_to_f64(k)).unwrap_or(0)
}
