//! The routing table as last reported.

use crate::dht::{Bucket, KEY_BITS, PeerId};

#[derive(Clone, Debug, Default)]
pub struct Buckets {
    /// The non-empty buckets, sorted by common prefix length.
    buckets: Vec<Bucket>,
}

impl Buckets {
    /// Replaces the whole table. Returns whether it has changed.
    pub fn replace(&mut self, mut buckets: Vec<Bucket>) -> bool {
        buckets.sort_by_key(|bucket| bucket.cpl);
        crate::state::set_if_changed(&mut self.buckets, buckets)
    }

    /// Returns the bucket with this common prefix length, unless it is empty.
    pub fn get(&self, cpl: u16) -> Option<&Bucket> {
        let index = self.buckets.binary_search_by_key(&cpl, |bucket| bucket.cpl).ok()?;
        Some(&self.buckets[index])
    }

    /// Returns the bucket that contains a peer.
    pub fn bucket_containing(&self, peer: &PeerId) -> Option<&Bucket> {
        self.buckets.iter().find(|bucket| bucket.entries.iter().any(|entry| entry.peer == *peer))
    }

    /// Returns the non-empty buckets, farthest (common prefix length 0) first.
    pub fn iter(&self) -> impl Iterator<Item = &Bucket> {
        self.buckets.iter()
    }

    /// Returns the number of buckets up to and including the deepest non-empty one, between 1 and 256.
    ///
    /// Any deeper bucket covers positions that are closer to the local node than every known peer.
    pub fn depth(&self) -> u16 {
        self.buckets.last().map_or(1, |deepest| (deepest.cpl + 1).min(KEY_BITS))
    }

    /// Returns the number of peers in the table.
    pub fn entry_count(&self) -> usize {
        self.buckets.iter().map(|bucket| bucket.entries.len()).sum()
    }

    /// Returns the number of connected peers in the table.
    pub fn connected_count(&self) -> usize {
        self.buckets.iter().flat_map(|bucket| &bucket.entries).filter(|entry| entry.connected).count()
    }
}
