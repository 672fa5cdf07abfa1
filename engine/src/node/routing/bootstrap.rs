//! Cuts kad's automatic bootstraps short where they cannot improve a demo node's routing table, or must not change it.
//!
//! They are canceled, if possible before they send a request.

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

/// Ends the lookups of automatic bootstraps that refresh full buckets. Bootstraps started by a command are exempt.
///
/// These lookups cannot add peers. At most, kad would replace disconnected entries with the peers that it dials.
pub(in crate::node) fn skip_full_bucket_refreshes(ctx: &mut Context) {
    if ctx.config.policy.refreshes_full_buckets {
        return;
    }

    let refreshes: Vec<_> = ctx.kad().iter_queries().filter_map(|query| bootstrap_target(&query)).collect();
    for (query, target) in refreshes {
        if table::is_bucket_full(ctx, target) && !ctx.kademlia().is_commanded(query) {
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
