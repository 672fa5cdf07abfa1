//! Cancels the automatic bootstrap that a join has scheduled, if it cannot improve the routing table.

use super::table;
use crate::{dht::MAX_K, node::context::Context};

/// kad scheduled it when the first peers were inserted, because the node knew fewer than 20 peers at that time. A node
/// that still does needs it to meet those that have joined at the same time.
pub(in crate::node) fn on_finished(ctx: &mut Context) {
    let refills_table = ctx.config.policy.refills_table;
    ctx.kademlia_mut().may_bootstrap = refills_table;
    let knows_enough_peers = ctx.config.policy.joins_as_in_paper && table::len(ctx) >= MAX_K;
    if !refills_table || knows_enough_peers {
        ctx.kademlia_mut().suppress_bootstrap();
    }
}
