//! The routing table: its last full report, and the changes since.

use std::collections::BTreeMap;

use crate::dht::{Bucket, Change, Entry, KEY_BITS, PeerId, RoutingChange, Timestamp};

/// A peer that is waiting for a slot in a full bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PendingPeer {
    pub peer: PeerId,
    /// When the peer was first reported as pending.
    pub since: Timestamp,
    /// When the least recently connected entry is evicted. Older recordings and other programs do not report this.
    pub deadline: Option<Timestamp>,
}

#[derive(Clone, Debug, Default)]
pub struct Buckets {
    /// The non-empty buckets, sorted by common prefix length.
    buckets: Vec<Bucket>,
    /// The pending peers by common prefix length. The table itself only says whether a bucket has one.
    pending: BTreeMap<u16, PendingPeer>,
}

impl Buckets {
    /// Replaces the whole table, without any buckets that cannot exist. Returns whether it has changed.
    pub fn replace(&mut self, mut buckets: Vec<Bucket>) -> bool {
        buckets.retain(|bucket| bucket.cpl < KEY_BITS);
        buckets.sort_by_key(|bucket| bucket.cpl);
        crate::state::set_if_changed(&mut self.buckets, buckets)
    }

    /// Returns the bucket with this common prefix length, unless it is empty.
    pub fn get(&self, cpl: u16) -> Option<&Bucket> {
        let index = self.buckets.binary_search_by_key(&cpl, |bucket| bucket.cpl).ok()?;
        Some(&self.buckets[index])
    }

    /// Returns the peer that is waiting for a slot in a bucket, if there is one and its ID is known.
    pub fn pending(&self, cpl: u16) -> Option<&PendingPeer> {
        self.pending.get(&cpl).filter(|_| self.get(cpl).is_some_and(|bucket| bucket.pending))
    }

    /// Adds an entry unless it exists, or its bucket has `k` entries.
    pub(in crate::state) fn insert(&mut self, cpl: u16, entry: Entry, k: usize) {
        match self.buckets.binary_search_by_key(&cpl, |bucket| bucket.cpl) {
            Ok(index) => {
                let entries = &mut self.buckets[index].entries;
                if entries.len() < k && entries.iter().all(|other| other.peer != entry.peer) {
                    entries.push(entry);
                }
            }
            Err(index) if cpl < KEY_BITS => {
                self.buckets.insert(index, Bucket { cpl, entries: vec![entry], pending: false });
            }
            Err(_) => {}
        }
    }

    pub(in crate::state) fn remove(&mut self, peer: &PeerId) {
        self.buckets.retain_mut(|bucket| {
            bucket.entries.retain(|entry| entry.peer != *peer);
            !bucket.entries.is_empty()
        });
    }

    pub(in crate::state) fn on_change(&mut self, change: &RoutingChange, now: Timestamp) {
        let RoutingChange { peer, cpl, change, .. } = *change;
        let is_pending_peer = self.pending.get(&cpl).is_some_and(|pending| pending.peer == peer);
        if change == Change::Pending {
            self.pending.insert(cpl, PendingPeer { peer, since: now, deadline: None });
        } else if is_pending_peer && change != Change::Updated {
            self.pending.remove(&cpl);
        }
    }

    pub(in crate::state) fn on_eviction_scheduled(
        &mut self,
        cpl: u16,
        peer: PeerId,
        deadline: Timestamp,
        now: Timestamp,
    ) {
        self.pending.insert(cpl, PendingPeer { peer, since: now, deadline: Some(deadline) });
    }

    /// Forgets the pending peers. The snapshot that follows lists those that are still waiting.
    pub(in crate::state) fn forget_pending(&mut self) {
        self.pending.clear();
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
        self.buckets.last().map_or(1, |deepest| deepest.cpl + 1)
    }

    /// Returns the number of peers in the table.
    pub fn entry_count(&self) -> usize {
        self.buckets.iter().map(|bucket| bucket.entries.len()).sum()
    }
}
