//! Reads the current routing table from kad.

use libp2p::{
    Multiaddr, PeerId,
    kad::{self, KBucketRef, NodeStatus, store::RecordStore},
};

use crate::{Bucket, Entry, Position};

/// Returns the non-empty buckets of the routing table.
pub fn routing_table<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, local_peer: &PeerId) -> Vec<Bucket> {
    let local_position = Position::from_peer(local_peer);
    kad.kbuckets().filter_map(|bucket| convert_bucket(&bucket, &local_position)).collect()
}

/// Returns all peers in the routing table with their addresses, bucket by bucket. Within a bucket, the least recently
/// connected peer comes first.
pub fn entries<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let mut entries = Vec::new();
    for bucket in kad.kbuckets() {
        for entry in bucket.iter() {
            let peer = *entry.node.key.preimage();
            let addresses = entry.node.value.iter().cloned().collect();
            entries.push((peer, addresses));
        }
    }
    entries
}

/// Returns `None` if the bucket is empty.
fn convert_bucket(
    bucket: &KBucketRef<'_, kad::KBucketKey<PeerId>, kad::Addresses>,
    local_position: &Position,
) -> Option<Bucket> {
    let entries: Vec<Entry> = bucket
        .iter()
        .map(|entry| Entry { peer: *entry.node.key.preimage(), connected: entry.status == NodeStatus::Connected })
        .collect();

    // All entries of a bucket have the same common prefix length, so the first one is enough.
    let first_position = Position::from_peer(&entries.first()?.peer);
    let cpl = local_position.common_prefix(&first_position);
    Some(Bucket { cpl, entries, pending: bucket.has_pending() })
}
