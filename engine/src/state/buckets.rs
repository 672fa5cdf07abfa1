//! The routing table as last reported.

use crate::dht::{Bucket, KEY_BITS, PeerId};

#[derive(Clone, Debug, Default)]
pub struct Buckets {
    known: Vec<Bucket>,
}

impl Buckets {
    /// Replaces the whole table. Returns whether it has changed.
    pub fn replace(&mut self, mut buckets: Vec<Bucket>) -> bool {
        buckets.sort_by_key(|bucket| bucket.cpl);
        super::replace(&mut self.known, buckets)
    }

    /// Returns the bucket with this common prefix length, unless it is empty.
    pub fn get(&self, cpl: u16) -> Option<&Bucket> {
        self.known.binary_search_by_key(&cpl, |bucket| bucket.cpl).ok().map(|at| &self.known[at])
    }

    pub fn bucket_of(&self, peer: &PeerId) -> Option<&Bucket> {
        self.known.iter().find(|bucket| bucket.entries.iter().any(|entry| entry.peer == *peer))
    }

    /// Returns the non-empty buckets, farthest (common prefix length 0) first.
    pub fn iter(&self) -> impl Iterator<Item = &Bucket> {
        self.known.iter()
    }

    /// Returns how many common prefix lengths matter, from 1 to 256: up to the deepest non-empty bucket. Deeper buckets
    /// are closer to this node than any known peer.
    pub fn depth(&self) -> u16 {
        self.known.last().map_or(1, |deepest| (deepest.cpl + 1).min(KEY_BITS))
    }

    /// Returns the number of peers in the table.
    pub fn entries(&self) -> usize {
        self.known.iter().map(|bucket| bucket.entries.len()).sum()
    }

    /// Returns the number of connected peers in the table.
    pub fn connected(&self) -> usize {
        self.known.iter().flat_map(|bucket| &bucket.entries).filter(|entry| entry.connected).count()
    }
}
