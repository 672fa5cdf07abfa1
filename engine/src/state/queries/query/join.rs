//! What a join has done to the routing table.

use super::Query;
use crate::dht::{PeerId, Timestamp};

/// A node refreshes far fewer buckets, but a recording may claim more.
const MAX_BUCKETS: usize = 32;

/// The record of a bootstrap that follows the Kademlia paper.
#[derive(Clone, Debug, Default)]
pub struct JoinRecord {
    /// The buckets that it has come to, in that order.
    pub buckets: Vec<ReachedBucket>,
    /// The peers that have entered the routing table after one of its requests.
    pub added: Vec<PeerId>,
    /// The peers in the routing table when it ended.
    pub final_table: Option<Vec<PeerId>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReachedBucket {
    pub cpl: u16,
    pub is_skipped: bool,
}

impl Query {
    /// Returns the bucket that a join refreshes, once it has looked up its own ID.
    pub fn refreshed_bucket(&self) -> Option<u16> {
        Some(self.join.as_ref()?.buckets.last()?.cpl)
    }

    pub(in crate::state) fn on_bucket_reached(&mut self, bucket: ReachedBucket, now: Timestamp) {
        self.abandon_lookup_requests(now);
        if let Some(join) = self.join.as_mut().filter(|join| join.buckets.len() < MAX_BUCKETS) {
            join.buckets.push(bucket);
        }
    }

    pub(in crate::state) fn on_table_entry(&mut self, peer: PeerId) {
        let was_asked =
            self.lookups.iter().filter_map(|lookup| lookup.peer(&peer)).any(|peer| peer.requested_at.is_some());
        if let Some(join) = self.join.as_mut().filter(|join| was_asked && !join.added.contains(&peer)) {
            join.added.push(peer);
        }
    }
}
