//! A static network of nodes with random IDs and full k-buckets.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::Scenario;

const NODE_COUNT: usize = 100;
/// In a network with dead peers, one node in this many is dead.
const NODES_PER_DEAD_PEER: usize = 4;

/// An ID of up to 160 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id {
    high: u32,
    low: u128,
}

impl Id {
    pub(super) fn random(bits: usize, rng: &mut Rng) -> Self {
        match bits {
            160 => Self { high: rng.u32(..), low: rng.u128(..) },
            _ => Self { high: 0, low: rng.u128(..1 << bits) },
        }
    }

    pub(super) fn xor(self, other: Self) -> Self {
        Self { high: self.high ^ other.high, low: self.low ^ other.low }
    }

    pub(super) fn abs_diff(self, other: Self) -> Self {
        let larger = self.max(other);
        let smaller = self.min(other);
        let (low, borrow) = larger.low.overflowing_sub(smaller.low);
        Self { high: larger.high - smaller.high - u32::from(borrow), low }
    }

    /// Returns the number of the bucket for `other`, which is the bit length of the distance.
    pub(super) fn bucket_of(self, other: Self) -> usize {
        let Self { high, low } = self.xor(other);
        let bit_length = if high > 0 { 160 - high.leading_zeros() } else { 128 - low.leading_zeros() };
        bit_length as usize
    }

    /// Formats the ID in hex, padded with zeros to at least `width` digits.
    pub(super) fn to_hex(self, width: usize) -> String {
        let digits = format!("{:x}{:032x}", self.high, self.low);
        format!("{:0>width$}", digits.trim_start_matches('0'))
    }
}

/// The nodes of a network, which are identified by their index. Node 0 is always alive.
pub(super) struct Network {
    pub(super) scenario: Scenario,
    pub(super) ids: Vec<Id>,
    /// The contacts of each node. They include dead peers, which nobody has noticed yet.
    pub(super) tables: Vec<Vec<usize>>,
}

impl Network {
    pub(super) fn new(scenario: Scenario, rng: &mut Rng) -> Self {
        let mut unique_ids = BTreeSet::new();
        while unique_ids.len() < NODE_COUNT {
            unique_ids.insert(Id::random(scenario.bits, rng));
        }
        let mut ids: Vec<Id> = unique_ids.into_iter().collect();
        rng.shuffle(&mut ids);

        let tables = (0..NODE_COUNT).map(|node| fill_buckets(node, &ids, scenario.k, rng)).collect();
        Self { scenario, ids, tables }
    }

    pub(super) fn is_dead(&self, node: usize) -> bool {
        self.scenario.has_dead_peers && node % NODES_PER_DEAD_PEER == 1
    }
}

/// Offers all other nodes to `node` in random order, and returns those that fit into its buckets.
fn fill_buckets(node: usize, ids: &[Id], k: usize, rng: &mut Rng) -> Vec<usize> {
    let mut others: Vec<usize> = (0..ids.len()).filter(|other| *other != node).collect();
    rng.shuffle(&mut others);

    let mut bucket_sizes = [0; 161];
    let mut contacts = Vec::new();
    for other in others {
        let size = &mut bucket_sizes[ids[node].bucket_of(ids[other])];
        if *size < k {
            *size += 1;
            contacts.push(other);
        }
    }
    contacts
}
