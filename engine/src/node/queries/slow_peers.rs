//! Chooses the queries that may end without their slow peers.

use libp2p::kad::{self, store::RecordStore as _};

use super::Queries;
use crate::{
    dht::{Key, Kind, PeerId, name},
    node::{
        SlowAfter,
        context::Context,
        kademlia::{EarlyEnd, Goal},
        store::record_key,
    },
};

impl Queries {
    /// Lets the query of a `get`, `providers` or `closest` command, or a lookup of upkeep, end as soon as it has a good
    /// result.
    ///
    /// Disjoint paths defend against peers that lie, and those can respond faster than the honest ones.
    pub(super) fn allow_early_end(&self, ctx: &mut Context, id: kad::QueryId, kind: Kind, key: &Key, known: &[PeerId]) {
        if ctx.config.slow_after == SlowAfter::Off || ctx.config.disjoint_paths {
            return;
        }

        let is_ipns = ctx.config.record_rules.requires_ipns_check(key.bytes());
        let goal = match kind {
            _ if !is_ipns && self.upkeep.as_ref().is_some_and(|upkeep| upkeep.may_end_early(id)) => Goal::AnyPeer,
            _ if !self.commands.has_created(id) => return,
            Kind::Get => Goal::Value {
                quorum: self.quorum.required_count(ctx.k()).get(),
                value: ctx.kad().store_mut().get(&record_key(key)).map(|record| record.value.clone()),
            },
            Kind::Providers => Goal::Provider,
            // A sha2-256 hash may be a peer ID as well as a CID, and missing the peer would be worse than waiting.
            Kind::Closest => match name::possible_peer_id(key) {
                Some(peer) if peer != ctx.local_peer_id => Goal::TargetPeer,
                _ => Goal::AnyPeer,
            },
            _ => return,
        };
        let early_end = EarlyEnd::new(ctx.local_peer_id, key, ctx.config.k, goal, known);
        ctx.kademlia_mut().allow_early_end(id, early_end);
    }
}
