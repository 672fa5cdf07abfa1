//! The `put --region` command, which follows a normal `put` by storing the value on all other peers near its key.
//!
//! Sybils can occupy the k closest positions, but they cannot push honest nodes out of the region. A response lists at
//! most 20 peers, so three more lookups are needed to find the rest. They target the other half of the region, the next
//! quarter, and the next eighth.

use std::collections::HashSet;

use libp2p::kad::{Quorum, Record};
use tracing::info;

use super::{FollowUp, Queries};
use crate::{
    dht::{
        Event, Key, PeerId, Phase, Position, QueryId, RegionPutSummary, Rpc, RpcKind, estimate_network_size,
        region_bits,
    },
    node::{context::Context, log_target, store::record_key},
};

const EXTRA_LOOKUPS: u16 = 3;

/// The progress of a `put --region` command.
pub(super) struct RegionPut {
    record: Record,
    position: Position,
    result: RegionPutSummary,
    /// The peers in the region that have responded to a lookup.
    found: HashSet<PeerId>,
    /// The peers that the value has been sent to.
    sent_to: HashSet<PeerId>,
    running_queries: u16,
}

impl RegionPut {
    /// Prepares a `put --region`. The size of the region is derived from the estimated size of the network.
    pub(super) fn new(ctx: &mut Context, key: &Key, value: Vec<u8>) -> Self {
        let me = ctx.local_peer_id;
        let k = ctx.config.k;
        let buckets = kadscope_tap::table::routing_table(ctx.kad(), &me);
        let bits = region_bits(estimate_network_size(buckets.iter(), k), k);

        Self {
            record: Record { key: record_key(key), value, publisher: Some(me), expires: None },
            position: key.position(),
            result: RegionPutSummary { bits, found: 0, acknowledged: 0 },
            found: HashSet::new(),
            sent_to: HashSet::new(),
            running_queries: EXTRA_LOOKUPS,
        }
    }

    /// Records a request of the initial `put` or of one of the queries that follow it.
    pub(super) fn on_rpc(&mut self, rpc: &Rpc) {
        let has_responded = matches!(rpc.phase, Phase::Answered { .. });
        if rpc.kind == RpcKind::PutValue {
            self.sent_to.insert(rpc.peer);
            // `found` is zero during the initial `put`, whose acknowledgments are not counted here.
            if has_responded && self.result.found > 0 {
                self.result.acknowledged += 1;
            }
        } else if has_responded && Position::from_peer(&rpc.peer).common_prefix(&self.position) >= self.result.bits {
            self.found.insert(rpc.peer);
        }
    }
}

impl Queries {
    /// Starts the additional lookups after the initial `put` has finished.
    pub(super) fn start_region_lookups(&mut self, ctx: &mut Context, put: QueryId, region: RegionPut) {
        info!(
            target: log_target::QUERY,
            node = %ctx.local_peer_id,
            query = put.0,
            bits = region.result.bits,
            "looking up the region around a key"
        );
        let k = ctx.k();
        for cpl in (region.result.bits..).take(EXTRA_LOOKUPS.into()) {
            let key = find_key_with_cpl(&region.position, cpl);
            self.start_internal_query(ctx, FollowUp::Region(put), |kad| kad.get_n_closest_peers(key.to_vec(), k));
        }
        self.regions.insert(put, region);
        self.commands.expect_result(put);
    }

    /// Advances a `put --region` when one of its queries has finished.
    ///
    /// After the last lookup, the value is sent to the newly found peers. When nothing is left to do, the event with
    /// the final result is returned.
    pub(super) fn on_region_query_finished(&mut self, ctx: &mut Context, put: QueryId) -> Option<Event> {
        let region = self.regions.get_mut(&put)?;
        region.running_queries -= 1;
        if region.running_queries > 0 {
            return None;
        }

        let peers: Vec<PeerId> = region.found.drain().filter(|peer| !region.sent_to.contains(peer)).collect();
        if peers.is_empty() {
            let region = self.regions.remove(&put)?;
            return Some(Event::RegionStored { query: put, region: region.result });
        }

        info!(
            target: log_target::QUERY,
            node = %ctx.local_peer_id,
            query = put.0,
            peers = peers.len(),
            "storing a value in its region"
        );
        region.running_queries = 1;
        region.result.found = u32::try_from(peers.len()).unwrap_or(u32::MAX);
        let record = region.record.clone();
        self.start_internal_query(ctx, FollowUp::Region(put), |kad| {
            kad.put_record_to(record, peers.into_iter(), Quorum::All)
        });
        None
    }

    /// Reports the partial results of all running `put --region` commands. Called when the observer detaches.
    pub(in crate::node) fn abort_region_puts(&mut self, ctx: &mut Context) {
        for (query, region) in std::mem::take(&mut self.regions) {
            self.commands.emit_result(ctx, query, Event::RegionStored { query, region: region.result });
        }
    }
}

/// Searches by brute force for a key whose position has a common prefix of exactly `cpl` bits with `target`.
fn find_key_with_cpl(target: &Position, cpl: u16) -> [u8; 8] {
    (0..=u64::MAX)
        .map(u64::to_be_bytes)
        .find(|key| Position::from_preimage(key).common_prefix(target) == cpl)
        .unwrap_or_default()
}
