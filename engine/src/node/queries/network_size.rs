//! Reports the size of the network as estimated from this node's lookups.

use libp2p::kad;

use super::Queries;
use crate::{
    dht::{MAX_K, Position, QueryId, SizeEstimate, SizeEstimator, estimate_network_size},
    event::Event,
    node::context::Context,
};

impl Queries {
    /// Estimates the size from lookups of keys other than `target`. Returns `None` if this node started with a complete
    /// routing table, which gives an estimate without any lookups.
    pub(super) fn estimate_size(&self, ctx: &mut Context, target: &Position) -> Option<SizeEstimate> {
        let estimator = self.size_estimator.as_ref()?;
        Some(estimator.estimate(target, estimate_size_from_table(ctx)))
    }

    /// Reports the size that the density around the key of `query` is compared with. It is only assessed if k is 20.
    pub(super) fn report_size_estimate(&self, ctx: &mut Context, query: QueryId, target: &Position) {
        if ctx.config.k == MAX_K
            && let Some(estimate) = self.estimate_size(ctx, target)
        {
            ctx.emit(Event::SizeEstimated { query, estimate });
        }
    }

    /// Removes the samples, so that they can be saved while the node sleeps.
    pub(in crate::node) fn take_size_estimator(&mut self) -> Option<Box<SizeEstimator<kad::QueryId>>> {
        self.size_estimator.take()
    }
}

pub(super) fn estimate_size_from_table(ctx: &mut Context) -> f64 {
    let me = ctx.local_peer_id;
    let buckets = kadscope_tap::table::routing_table(ctx.kad(), &me);
    estimate_network_size(buckets.iter(), ctx.config.k)
}
