//! The region around a key, and the size of a network as one node can estimate it.

use serde::{Deserialize, Serialize};

use super::{Bucket, approximately};

/// The most leading bits of a region: enough for ten million nodes. Keys within it are found by trial.
const MAX_BITS: u16 = 18;

/// What `put --region` did beside a normal `put`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RegionStored {
    /// The leading bits that the region shares with the key.
    pub bits: u16,
    /// Further peers found in it, and how many of them acknowledged the value.
    pub found: u32,
    pub acknowledged: u32,
}

/// Estimates the number of nodes from a routing table. Beyond its last full bucket, a node knows all others: they and the
/// node itself are a known part of the network.
pub fn estimate_nodes<'a>(buckets: impl Iterator<Item = &'a Bucket>, k: usize) -> f64 {
    let sizes: Vec<_> = buckets.map(|bucket| (bucket.cpl, bucket.entries.len())).collect();
    let first = sizes.iter().filter(|(_, size)| *size >= k).map(|(cpl, _)| cpl.saturating_add(1)).max().unwrap_or(0);
    let known: usize = sizes.iter().filter(|(cpl, _)| *cpl >= first).map(|(_, size)| size).sum();
    approximately(known + 1) * f64::from(first).exp2()
}

/// Returns the most leading bits that one expects at least `k` of so many nodes to share with a key.
pub fn region_bits(nodes: f64, k: usize) -> u16 {
    (0..=MAX_BITS).rfind(|bits| nodes / f64::from(*bits).exp2() >= approximately(k)).unwrap_or(0)
}
