//! Keyspace regions for `put --region`, and the estimate of the network size that they depend on.

use serde::{Deserialize, Serialize};

use super::{Bucket, count_to_f64};

/// The longest prefix that defines a region, which is enough for ten million nodes. The length is limited because keys
/// within a region are found by brute force.
const MAX_PREFIX_BITS: u16 = 18;

/// The additional work that `put --region` did, compared with a normal `put`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RegionPutSummary {
    /// The length of the prefix that the region shares with the key.
    pub bits: u16,
    /// The number of additional peers found in the region.
    pub found: u32,
    /// The number of additional peers that acknowledged the value.
    pub acknowledged: u32,
}

/// Estimates the size of the network from a routing table.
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
