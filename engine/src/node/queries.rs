//! Tracks kad queries from start to finish, and runs the [`FollowUp`] that a query may have.

use kadscope_tap::{QueryEnd, closest_peers, progress_events};
use libp2p::kad::{self, GetRecordOk, QueryResult};

use super::{
    MAX_MESSAGE_SIZE, Node, commands::record_key, copies::CopyRound, ipns::IpnsCheck, observe::UnreportedQuery,
    region::RegionPut, store::Store, transport,
};
use crate::dht::{Cause, Event, Key, Kind, NodeEvent, Outcome, PeerId, Phase, QueryId, Rpc, RpcKind};

/// Values larger than this many bytes are read back after a `put`. A response that lists 20 closer peers with about
/// six addresses each has room for a value of roughly 9 KB.
pub const LARGE_VALUE_THRESHOLD: usize = 8 * 1024;

/// State that is collected while a query runs and acted on when it finishes.
pub(super) enum FollowUp {
    /// The query stores a value. Afterwards, peers with an inconclusive result are queried for the value.
    ///
    /// js-libp2p acknowledges values that its validator rejects, py-libp2p closes the stream if it keeps an earlier
    /// value, and any acknowledgment can be lost.
    Store(StoredValue),
    /// The query reads back the large value that `query` has stored.
    ///
    /// A response contains the value *and* up to 20 peers, so it can exceed libp2p-kad's default message limit even
    /// though every peer has acknowledged the value.
    ReadBack { query: QueryId, holders: usize },
    /// The query announces this node as a provider, which peers do not acknowledge.
    ///
    /// `is_effective` is set if at least one peer is expected to store the announcement. The Go, JavaScript and Python
    /// implementations silently drop announcements without an address, and the first two only accept certain keys.
    Announcement { is_effective: bool },
    /// The query looks for a newer IPNS record before this node publishes its own.
    IpnsCheck(IpnsCheck),
    /// The query finds the peers that a `copies` round then sends its requests to.
    Copies(CopyRound),
    /// The query finds further peers for the given `put --region`, or stores the value on them.
    Region(QueryId),
}

/// The value that a `put` query is storing.
pub(super) struct StoredValue {
    pub(super) key: Key,
    pub(super) value: Vec<u8>,
    /// The peers for which it is unclear whether they have stored the value.
    pub(super) unconfirmed: Vec<PeerId>,
    pub(super) region: Option<Box<RegionPut>>,
}

impl Node {
    /// Starts a query that does not belong to a command. `start` may return `None` to start nothing.
    pub(super) fn try_start_internal_query(
        &mut self,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Option<kad::QueryId>,
    ) -> Option<kad::QueryId> {
        self.swarm.behaviour_mut().kad.start_query(|kad| start(kad).ok_or(())).ok()
    }

    /// Starts a query that does not belong to a command, and registers its follow-up.
    pub(super) fn start_internal_query(
        &mut self,
        follow_up: FollowUp,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> kad::QueryId,
    ) {
        if let Some(id) = self.try_start_internal_query(|kad| Some(start(kad))) {
            self.follow_ups.insert(id, follow_up);
        }
    }

    pub(super) fn on_query_started(&mut self, id: kad::QueryId, kind: Kind, key: Key, known: Vec<PeerId>) {
        self.track_publication(id, kind, &key);
        if self.observer.is_none() {
            // A query that starts without an observer is never reported, so it needs no ID.
            return;
        }

        let kind = match self.follow_ups.get(&id) {
            Some(FollowUp::Copies(round)) => round.query_kind(),
            _ => self.republish_queue.query_kind(id).unwrap_or(kind),
        };
        let query = self.query_ids.assign(id);
        let cause = self.command_ids.remove(&id).map_or(Cause::Automatic, Cause::Command);
        self.emit(NodeEvent::QueryStarted { query, kind, key, cause, known });
    }

    /// Updates a query's follow-up when one of its requests is sent, succeeds or fails.
    pub(super) fn on_query_rpc(&mut self, id: kad::QueryId, rpc: &Rpc) {
        self.unsent.on_rpc(id, rpc);
        let program = self.connected_peers.get(&rpc.peer).map(|reached| reached.program).unwrap_or_default();

        match (self.follow_ups.get_mut(&id), rpc.kind, &rpc.phase) {
            (Some(FollowUp::Copies(round)), ..) => round.on_rpc(rpc),
            (Some(FollowUp::Region(put)), ..) => {
                if let Some(region) = self.regions.get_mut(put) {
                    region.on_rpc(rpc);
                }
            }
            (Some(FollowUp::Store(stored)), kind, phase) => {
                let is_unconfirmed = match phase {
                    Phase::Answered { .. } => program.acknowledges_invalid_values,
                    Phase::Failed { failure } => failure.is_inconclusive(),
                    _ => false,
                };
                if kind == RpcKind::PutValue && is_unconfirmed {
                    stored.unconfirmed.push(rpc.peer);
                }
                if let Some(region) = &mut stored.region {
                    region.on_rpc(rpc);
                }
            }
            (
                None | Some(FollowUp::Announcement { is_effective: false }),
                RpcKind::AddProvider,
                Phase::Asked { .. },
            ) => {
                let accepts_key = rpc.key.as_ref().is_some_and(|key| program.stores_providers_for(key.bytes()));
                let is_remote = self.swarm.behaviour().kad.is_remote_peer(&rpc.peer);
                let has_address =
                    self.swarm.external_addresses().any(|address| !is_remote || !transport::is_loopback(address));
                self.follow_ups.insert(id, FollowUp::Announcement { is_effective: accepts_key && has_address });
            }
            _ => {}
        }
    }

    /// Counts a peer as a holder of a value that is being read back, if its response is within the default limit.
    pub(super) fn on_value_returned(&mut self, id: kad::QueryId, response_size: usize) {
        if response_size <= MAX_MESSAGE_SIZE
            && let Some(FollowUp::ReadBack { holders, .. }) = self.follow_ups.get_mut(&id)
        {
            *holders += 1;
        }
    }

    /// Handles an intermediate result of a query.
    pub(super) fn on_query_progressed(&mut self, id: kad::QueryId, result: &QueryResult) {
        self.skip_full_bucket_refreshes();
        self.on_own_value_found(id, result);
        if let QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) = result
            && let Some(FollowUp::IpnsCheck(check)) = self.follow_ups.get_mut(&id)
        {
            check.on_record_found(found.record.value.clone());
        }

        if let Some(query) = self.query_ids.get(id) {
            for event in progress_events(query, result) {
                self.emit(event);
            }
        }
    }

    /// Runs a query's follow-up and reports that the query has finished. Any further queries that the follow-up starts
    /// report their results separately.
    pub(super) fn on_query_finished(&mut self, end: QueryEnd, timed_out: bool) {
        let QueryEnd { id, counts: [asked, answered, failed], result } = end;
        let is_bootstrap = matches!(result, Some(QueryResult::Bootstrap(_)));
        if is_bootstrap && !timed_out {
            self.on_bootstrapped();
        }
        self.update_republish_queue(id, result.as_ref(), answered);
        self.finish_publication(id);

        let query = self.query_ids.get(id);
        let observed_query = if self.observer.is_some() { query } else { None };
        let found = result.as_ref().map(closest_peers).unwrap_or_default();
        let closest = found.iter().map(|info| info.peer_id).collect();
        let mut outcome = Outcome { timed_out, closest, ..Outcome::default() };
        let mut follow_up_event = None;

        match (self.follow_ups.remove(&id), observed_query) {
            (Some(FollowUp::IpnsCheck(check)), _) => self.finish_ipns_check(check),
            (Some(FollowUp::Announcement { is_effective }), _) => outcome.is_unused = !is_effective,
            (Some(FollowUp::ReadBack { query, holders }), _) => {
                follow_up_event = Some(Event::ReadBack { query, holders });
            }
            (Some(FollowUp::Copies(round)), Some(query)) => {
                outcome.unconfirmed = self.request_copies(query, round, found);
            }
            (Some(FollowUp::Region(put)), _) => follow_up_event = self.on_region_query_finished(put),
            (Some(FollowUp::Store(stored)), Some(query)) => {
                outcome.unconfirmed = self.follow_up_on_put(query, stored);
            }
            // There is no follow-up, or no observer would see its result.
            (None, _) | (_, None) => {}
        }

        let Some(query) = query else { return };
        if asked == 0 || is_bootstrap {
            // The summary of these queries depends on the current size of the routing table.
            self.report_routing_table();
        }
        if self.observer.is_none() {
            self.unreported_queries.push(UnreportedQuery { query, asked, answered, failed });
        }
        self.emit(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        if let Some(event) = follow_up_event {
            self.emit(event);
        }
        self.schedule_table_report();
    }

    /// Starts the queries that follow a `put`. Returns the peers that are being checked for the value.
    fn follow_up_on_put(&mut self, query: QueryId, mut stored: StoredValue) -> Vec<PeerId> {
        if let Some(region) = stored.region.take() {
            self.start_region_lookups(query, *region);
        }
        if stored.value.len() > LARGE_VALUE_THRESHOLD {
            let key = record_key(&stored.key);
            self.start_internal_query(FollowUp::ReadBack { query, holders: 0 }, |kad| kad.get_record(key));
        }
        self.start_store_check(query, stored)
    }
}

#[cfg(test)]
mod tests {
    use libp2p::{identity::Keypair, swarm::SwarmEvent};

    use super::*;
    use crate::{
        dht::Direction,
        node::{Config, behaviour::BehaviourEvent, kademlia},
    };

    #[tokio::test]
    async fn unobserved_announcement_drops_its_follow_up_when_finished() {
        let mut node = Node::new(Config::new(Keypair::generate_ed25519()), None).expect("a node");
        let peer = PeerId::random();
        let id = node.kad().get_closest_peers(peer);
        let rpc = Rpc {
            direction: Direction::Out,
            kind: RpcKind::AddProvider,
            phase: Phase::Asked { after_dial: false },
            peer,
            key: Some(Key::new("a")),
            query: None,
            late: false,
            reply: None,
        };
        let end = QueryEnd { id, counts: [1, 0, 0], result: None };

        let mut deliver = |event| node.on_swarm_event(SwarmEvent::Behaviour(BehaviourEvent::Kad(event)));
        deliver(kademlia::Event::Rpc { id: Some(id), rpc });
        deliver(kademlia::Event::QueryFinished { end, timed_out: false });

        assert!(node.follow_ups.is_empty());
    }
}
