//! `put --region`: after a normal `put`, stores the value at all other peers near its key. Sybils can take the k closest
//! places, but cannot push the honest nodes out of the region.
//!
//! No response has more than 20 peers, so three more lookups find them: in the other half of the region, in the next quarter,
//! and in the next eighth.

use std::collections::HashSet;

use libp2p::kad::{Quorum, Record};

use super::{Node, perform::record_key, queries::FollowUp};
use crate::dht::{
    Event, Key, PeerId, Phase, Position, QueryId, RegionStored, Rpc, RpcKind, estimate_nodes, region_bits,
};

const LOOKUPS: u16 = 3;

pub(super) struct Region {
    record: Record,
    position: Position,
    result: RegionStored,
    /// Peers in it that have responded, and those that were sent the value.
    found: HashSet<PeerId>,
    served: HashSet<PeerId>,
    /// Its queries that have not ended.
    running: u16,
}

impl Region {
    /// Notes a message of the `put`, or of a further query.
    pub(super) fn note(&mut self, rpc: &Rpc) {
        let has_responded = matches!(rpc.phase, Phase::Answered { .. });
        if rpc.kind == RpcKind::PutValue {
            self.served.insert(rpc.peer);
            self.result.acknowledged += u32::from(has_responded && self.result.found > 0);
        } else if has_responded && Position::of_peer(&rpc.peer).common_prefix(&self.position) >= self.result.bits {
            self.found.insert(rpc.peer);
        }
    }
}

impl Node {
    pub(super) fn region_of(&mut self, key: &Key, value: Vec<u8>) -> Region {
        let (me, k, (found, served)) = (self.me, self.config.k, Default::default());
        let bits = region_bits(estimate_nodes(kadscope_tap::table::routing_table(self.kad(), &me).iter(), k), k);
        let record = Record { key: record_key(key), value, publisher: Some(me), expires: None };
        let result = RegionStored { bits, found: 0, acknowledged: 0 };
        Region { record, position: key.position(), result, found, served, running: LOOKUPS }
    }

    /// Starts the lookups that follow this `put`.
    pub(super) fn search_region(&mut self, put: QueryId, region: Region) {
        for bit in (region.result.bits..).take(LOOKUPS.into()) {
            let mut keys = (0..=u64::MAX).map(u64::to_be_bytes);
            let key = keys.find(|key| Position::of(key).common_prefix(&region.position) == bit).unwrap_or_default();
            let k = self.k();
            self.start_for(FollowUp::Region(put), |kad| kad.get_n_closest_peers(key.to_vec(), k));
        }
        self.regions.insert(put, region);
    }

    /// Handles the end of a query that follows this `put`. After the last lookup, stores; after that, returns the result.
    pub(super) fn continue_region(&mut self, put: QueryId) -> Option<Event> {
        let region = self.regions.get_mut(&put)?;
        region.running -= 1;
        if region.running > 0 {
            return None;
        }
        let peers: Vec<PeerId> = region.found.drain().filter(|peer| !region.served.contains(peer)).collect();
        if peers.is_empty() {
            return Some(Event::RegionStored { query: put, region: self.regions.remove(&put)?.result });
        }
        (region.running, region.result.found) = (1, u32::try_from(peers.len()).unwrap_or(u32::MAX));
        let record = region.record.clone();
        self.start_for(FollowUp::Region(put), |kad| kad.put_record_to(record, peers.into_iter(), Quorum::All));
        None
    }

    /// Reports how far they have come, because no observer is left.
    pub(super) fn leave_regions(&mut self) {
        for (query, region) in std::mem::take(&mut self.regions) {
            self.say(Event::RegionStored { query, region: region.result });
        }
    }
}
