//! Cancels the automatic bootstraps that cannot improve the routing table, if possible before they send a request.

use libp2p::kad::{QueryId, QueryInfo, QueryRef};

use super::table;
use crate::{
    dht::{MAX_K, PeerId},
    node::context::Context,
};

/// Cancels the redundant second bootstrap of a joining node. kad scheduled it when the first peers were inserted,
/// because the node knew fewer than 20 peers at that time.
pub(in crate::node) fn on_finished(ctx: &mut Context) {
    let refills_table = ctx.config.policy.refills_table;
    ctx.kademlia_mut().may_bootstrap = refills_table;
    let knows_enough_peers = ctx.config.policy.skips_second_bootstrap && table::len(ctx) >= MAX_K;
    if !refills_table || knows_enough_peers {
        ctx.kademlia_mut().suppress_bootstrap();
    }
}

/// Ends the lookups with which kad's bootstraps refresh full buckets.
///
/// These lookups cannot add peers, and in a large network each of them waits for silent ones.
pub(in crate::node) fn skip_full_buckets(ctx: &mut Context) {
    if ctx.config.policy.refreshes_full_buckets {
        return;
    }

    let lookups: Vec<_> = ctx.kad().iter_queries().filter_map(|query| bootstrap_target(&query)).collect();
    for (query, target) in lookups {
        if table::is_bucket_full(ctx, target) {
            ctx.kademlia_mut().finish_lookup(query);
        }
    }
}

/// If `query` is a bootstrap, returns its ID and the target of its current lookup.
fn bootstrap_target(query: &QueryRef<'_>) -> Option<(QueryId, PeerId)> {
    match query.info() {
        QueryInfo::Bootstrap { peer, .. } => Some((query.id(), *peer)),
        _ => None,
    }
}
