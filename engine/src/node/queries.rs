//! A query of kad from its start to its end, and what follows it: each query has at most one [`FollowUp`].

use kadscope_tap::{QueryEnd, closest, found};
use libp2p::kad::{self, GetRecordOk, QueryResult};

use super::{
    MAX_MESSAGE, Node, copies::CopyRound, newer::Comparison, perform::record_key, region::Region, store::Store,
    transport,
};
use crate::dht::{Cause, Event, Key, Kind, NodeEvent, Outcome, PeerId, Phase, QueryId, Rpc, RpcKind};

/// The size in bytes above which a value is fetched again. With 20 closer peers of some six addresses each, a response
/// has room for about nine kilobytes of value.
pub const LARGE: usize = 8 * 1024;

/// What is gathered while a query runs, and used at its end.
pub(super) enum FollowUp {
    /// A command stores a value. js-libp2p acknowledges values that its validator refuses, py-libp2p closes the stream if
    /// it keeps an earlier one, and an acknowledgment can be lost. Such peers are asked for the value.
    Store(StoredValue),
    /// It fetches the large value that this query stored. A response has the value *and* up to 20 peers, so it can be too
    /// large for programs with libp2p-kad's default limit, although every peer acknowledged the value.
    ReadBack { query: QueryId, holders: usize },
    /// It announces this node as a provider, which has no acknowledgment. Go, JavaScript and Python programs silently drop
    /// an announcement without an address, and the first two keep providers of some keys only.
    Announcement { is_of_use: bool },
    /// It looks for a newer record, before this node sends its own.
    Comparison(Comparison),
    /// It finds the peers that are then asked for their copies.
    Copies(CopyRound),
    /// It finds more peers for the value of this `put --region`, or stores it there.
    Region(QueryId),
}

pub(super) struct StoredValue {
    pub(super) key: Key,
    pub(super) value: Vec<u8>,
    /// Peers that may or may not hold it.
    pub(super) unconfirmed: Vec<PeerId>,
    pub(super) region: Option<Box<Region>>,
}

impl Node {
    /// Starts a query that is no command's own, if there is one to start.
    pub(super) fn start_own(
        &mut self,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> Option<kad::QueryId>,
    ) -> Option<kad::QueryId> {
        self.swarm.behaviour_mut().kad.start(|kad| start(kad).ok_or(())).ok()
    }

    /// Starts such a query, for what follows it.
    pub(super) fn start_for(
        &mut self,
        follow_up: FollowUp,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> kad::QueryId,
    ) {
        let id = self.start_own(|kad| Some(start(kad)));
        self.follow_ups.extend(id.map(|id| (id, follow_up)));
    }

    pub(super) fn on_query_started(&mut self, id: kad::QueryId, kind: Kind, key: Key, known: Vec<PeerId>) {
        self.track_publication(id, kind, &key);
        if self.observer.is_none() {
            return; // no observer will ever see it
        }
        let kind = match self.follow_ups.get(&id) {
            Some(FollowUp::Copies(round)) => round.kind(),
            _ => self.overdue.kind(id).unwrap_or(kind),
        };
        let query = self.numbers.give(id);
        let cause = self.causes.remove(&id).map_or(Cause::Automatic, Cause::Command);
        self.say(NodeEvent::QueryStarted { query, kind, key, cause, known });
    }

    /// Handles a request of a query, or its outcome.
    pub(super) fn on_query_message(&mut self, id: kad::QueryId, rpc: &Rpc) {
        self.unsent.on_rpc(id, rpc);
        let program = self.reached.get(&rpc.peer).map(|reached| reached.program).unwrap_or_default();
        match (self.follow_ups.get_mut(&id), rpc.kind, &rpc.phase) {
            (Some(FollowUp::Copies(round)), ..) => round.note(rpc),
            (Some(FollowUp::Region(put)), ..) => {
                self.regions.get_mut(put).into_iter().for_each(|region| region.note(rpc));
            }
            (Some(FollowUp::Store(stored)), kind, phase) => {
                let is_unconfirmed = match phase {
                    Phase::Answered { .. } => program.acknowledges_unread,
                    Phase::Failed { failure } => failure.is_inconclusive(),
                    _ => false,
                };
                stored.unconfirmed.extend((kind == RpcKind::PutValue && is_unconfirmed).then_some(rpc.peer));
                stored.region.iter_mut().for_each(|region| region.note(rpc));
            }
            (None | Some(FollowUp::Announcement { is_of_use: false }), RpcKind::AddProvider, Phase::Asked { .. }) => {
                let is_kept = rpc.key.as_ref().is_some_and(|key| program.keeps_providers_of(key.bytes()));
                let is_far = self.swarm.behaviour().kad.is_elsewhere(&rpc.peer);
                let has_address = self.swarm.external_addresses().any(|at| !is_far || !transport::is_loopback(at));
                self.follow_ups.insert(id, FollowUp::Announcement { is_of_use: is_kept && has_address });
            }
            _ => {}
        }
    }

    /// Handles a response of this many bytes that has a value.
    pub(super) fn on_value_returned(&mut self, id: kad::QueryId, bytes: usize) {
        if let Some(FollowUp::ReadBack { holders, .. }) = self.follow_ups.get_mut(&id) {
            *holders += usize::from(bytes <= MAX_MESSAGE);
        }
    }

    /// Handles what a query has found before its end.
    pub(super) fn on_query_progressed(&mut self, id: kad::QueryId, result: &QueryResult) {
        self.leave_out_full_buckets();
        self.note_own_value(id, result);
        if let QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) = result
            && let Some(FollowUp::Comparison(comparison)) = self.follow_ups.get_mut(&id)
        {
            comparison.note(found.record.value.clone());
        }
        for event in self.numbers.of(id).into_iter().flat_map(|query| found(query, result)) {
            self.say(event);
        }
    }

    /// Starts what follows a query, and reports its end. What follows reports its own result later.
    pub(super) fn on_query_finished(&mut self, end: QueryEnd, timed_out: bool) {
        let QueryEnd { id, counts: [asked, answered, failed], result } = end;
        let is_bootstrap = matches!(result, Some(QueryResult::Bootstrap(_)));
        if is_bootstrap && !timed_out {
            self.on_bootstrapped();
        }
        self.note_sent(id, result.as_ref(), answered);
        self.finish_publication(id);
        let (query, found) = (self.numbers.of(id), result.as_ref().map(closest).unwrap_or_default());
        let closest = found.iter().map(|found| found.peer_id).collect();
        let (mut outcome, mut then) = (Outcome { timed_out, closest, ..Outcome::default() }, None);
        match (self.follow_ups.remove(&id), query.filter(|_| self.observer.is_some())) {
            (Some(FollowUp::Comparison(comparison)), _) => self.end_comparison(comparison),
            (Some(FollowUp::Announcement { is_of_use }), _) => outcome.is_unused = !is_of_use,
            (Some(FollowUp::ReadBack { query, holders }), _) => then = Some(Event::ReadBack { query, holders }),
            (Some(FollowUp::Copies(round)), Some(query)) => {
                outcome.unconfirmed = self.ask_for_copies(query, round, found);
            }
            (Some(FollowUp::Region(put)), _) => then = self.continue_region(put),
            (Some(FollowUp::Store(mut stored)), Some(query)) => {
                if let Some(region) = stored.region.take() {
                    self.search_region(query, *region);
                }
                if stored.value.len() > LARGE {
                    self.start_for(FollowUp::ReadBack { query, holders: 0 }, |kad| {
                        kad.get_record(record_key(&stored.key))
                    });
                }
                outcome.unconfirmed = self.check(query, stored);
            }
            (None, _) | (_, None) => {} // nothing follows, or no observer would see it
        }
        let Some(query) = query else { return };
        if asked == 0 || is_bootstrap {
            self.look_at_table(); // the verdict depends on the number of peers
        }
        if self.observer.is_none() {
            self.ended_unseen.push((query, [asked, answered, failed]));
        }
        self.say(NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        if let Some(event) = then {
            self.say(event);
        }
        self.table_changed();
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
    async fn unseen_announcement_is_forgotten_at_its_end() {
        let mut node = Node::new(Config::new(Keypair::generate_ed25519()), None).expect("a node");
        let (peer, key) = (PeerId::random(), Some(Key::new("a")));
        let id = node.kad().get_closest_peers(peer);
        let (direction, kind, phase) = (Direction::Out, RpcKind::AddProvider, Phase::Asked { after_dial: false });
        let rpc = Rpc { direction, kind, phase, peer, key, query: None, late: false, reply: None };
        let end = QueryEnd { id, counts: [1, 0, 0], result: None };
        let mut hear = |event| node.on_swarm_event(SwarmEvent::Behaviour(BehaviourEvent::Kad(event)));
        hear(kademlia::Event::Rpc { id: Some(id), rpc });
        hear(kademlia::Event::Finished { end, timed_out: false });
        assert!(node.follow_ups.is_empty());
    }
}
