//! Reads kad's routing table. Most functions need a mutable context, because kad applies pending entries on each read.

use crate::{
    dht::{Multiaddr, NodeEvent, PeerId, Position},
    node::context::Context,
};

/// Returns the common prefix length of this node and `peer`, which identifies the peer's bucket.
pub(in crate::node) fn cpl(ctx: &Context, peer: &PeerId) -> u16 {
    Position::from_peer(&ctx.local_peer_id).common_prefix(&Position::from_peer(peer))
}

/// Returns whether `peer` is an entry of the table. A pending peer is not.
pub(in crate::node) fn contains(ctx: &mut Context, peer: &PeerId) -> bool {
    ctx.kad().kbucket(*peer).is_some_and(|bucket| bucket.iter().any(|entry| entry.node.key.preimage() == peer))
}

/// Returns whether the bucket that `peer` belongs in is full.
pub(in crate::node) fn is_bucket_full(ctx: &mut Context, peer: PeerId) -> bool {
    let k = ctx.config.k;
    ctx.kad().kbucket(peer).is_some_and(|bucket| bucket.num_entries() >= k)
}

/// Returns the addresses of a peer in the routing table, or `None` if the peer is not in it.
pub(in crate::node) fn addresses(ctx: &mut Context, peer: &PeerId) -> Option<Vec<Multiaddr>> {
    let bucket = ctx.kad().kbucket(*peer)?;
    let entry = bucket.iter().find(|entry| entry.node.key.preimage() == peer)?;
    Some(entry.node.value.iter().cloned().collect())
}

/// Returns the peers in the table.
pub(in crate::node) fn peers(ctx: &mut Context) -> Vec<PeerId> {
    kadscope_tap::table::entries(ctx.kad()).into_iter().map(|(peer, _)| peer).collect()
}

/// Returns the number of entries.
pub(in crate::node) fn len(ctx: &mut Context) -> usize {
    ctx.kad().kbuckets().map(|bucket| bucket.num_entries()).sum()
}

/// Returns the event that describes the whole table.
pub(in crate::node) fn to_event(ctx: &mut Context) -> NodeEvent {
    let local_peer_id = ctx.local_peer_id;
    NodeEvent::RoutingTable { buckets: kadscope_tap::table::routing_table(ctx.kad(), &local_peer_id) }
}
