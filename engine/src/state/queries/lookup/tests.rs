//! Tests that the model follows each rule of libp2p-kad's iterator (`query/peers/closest.rs`).

use super::*;
use crate::{
    dht::{Cause, Failure, Kind, Outcome, QueryId},
    state::{Queries, Query, queries::query::RequestTotals},
    testing::{at_secs, outbound_rpc},
};

/// Returns random peers, closest to the key first.
fn sorted_peers(key: &Key, count: usize) -> Vec<PeerId> {
    let mut peers: Vec<PeerId> = (0..count).map(|_| PeerId::random()).collect();
    peers.sort_by_key(|peer| Position::from_peer(peer).distance(&key.position()));
    peers
}

fn key() -> Key {
    Key::new("greeting")
}

/// A lookup that is driven by hand.
struct Fixture {
    lookup: Lookup,
    peers: Peers,
}

impl Fixture {
    fn new(initial_peers: &[PeerId], num_results: usize, alpha: usize) -> Self {
        let peers = Peers::new(PeerId::random());
        Self { lookup: Lookup::new(key(), &peers, initial_peers, num_results, alpha, at_secs(0)), peers }
    }

    #[track_caller]
    fn entry(&self, peer: PeerId) -> &LookupPeer {
        self.lookup.peer(&peer).expect("the lookup should know the peer")
    }

    fn apply(&mut self, rpc: &Rpc, now: Timestamp) {
        self.lookup.on_rpc(rpc, &self.peers, None, now);
    }

    /// Queries the next peers, and returns them.
    fn query_next(&mut self, now: Timestamp) -> Vec<PeerId> {
        let next = self.lookup.next_peers(now);
        for peer in &next {
            self.send_request(*peer, now);
        }
        next
    }

    fn send_request(&mut self, peer: PeerId, now: Timestamp) {
        self.apply(&rpc(RpcKind::FindNode, peer, Phase::Asked { after_dial: false }), now);
    }

    fn respond(&mut self, peer: PeerId, closer: &[PeerId], now: Timestamp) {
        let phase = Phase::Answered { closer: closer.to_vec(), unroutable: 0 };
        self.apply(&rpc(RpcKind::FindNode, peer, phase), now);
    }

    fn fail(&mut self, peer: PeerId, now: Timestamp) {
        self.apply(&rpc(RpcKind::FindNode, peer, Phase::Failed { failure: Failure::TimedOut }), now);
    }
}

fn rpc(kind: RpcKind, peer: PeerId, phase: Phase) -> Rpc {
    let query = Some(QueryId(1));
    Rpc { key: Some(key()), ..outbound_rpc(query, kind, peer, phase) }
}

/// Creates a message that arrives after its query has finished.
fn late_rpc(kind: RpcKind, peer: PeerId, phase: Phase) -> Rpc {
    Rpc { late: true, ..rpc(kind, peer, phase) }
}

#[test]
fn closest_peers_are_queried_alpha_at_a_time() {
    let peers = sorted_peers(&key(), 10);
    let mut fixture = Fixture::new(&peers, 20, 3);
    assert_eq!(fixture.query_next(at_secs(1)), peers[..3]);
    assert!(fixture.lookup.next_peers(at_secs(1)).is_empty());

    fixture.fail(peers[1], at_secs(1));
    assert_eq!(fixture.query_next(at_secs(1)), peers[3..4]);

    fixture.respond(peers[0], &[], at_secs(1));
    assert_eq!(fixture.lookup.next_peers(at_secs(1)), peers[4..5]);
    assert_eq!(fixture.lookup.end_condition(at_secs(1)), None);
}

#[test]
fn closer_peer_is_queried_first_and_keeps_referrer() {
    let peers = sorted_peers(&key(), 6);
    let mut fixture = Fixture::new(&peers[2..], 20, 1);
    fixture.query_next(at_secs(1));
    let local_id = fixture.peers.local_peer();
    fixture.respond(peers[2], &[peers[1], peers[3], peers[0], local_id], at_secs(2));
    assert_eq!(fixture.query_next(at_secs(2)), peers[..1]);

    fixture.respond(peers[0], &[peers[1]], at_secs(3));

    assert_eq!(fixture.entry(peers[0]).referrer, Some(peers[2]));
    assert_eq!(fixture.entry(peers[0]).depth, 1);
    assert_eq!(fixture.entry(peers[0]).new_peer_count, 0);
    assert_eq!(fixture.entry(peers[1]).referrer, Some(peers[2]), "the first referrer should be kept");
    assert_eq!(fixture.entry(peers[2]).returned_peer_count, 4);
    assert_eq!(fixture.entry(peers[2]).new_peer_count, 2);
    assert_eq!(fixture.entry(peers[3]).referrer, None, "a peer from the routing table should get no referrer");
    assert_eq!(fixture.entry(peers[3]).depth, 0);
    assert!(fixture.lookup.peer(&local_id).is_none(), "this node does not query itself");
    assert_eq!(fixture.lookup.hop_count(), 2);
    assert_eq!(fixture.lookup.initial_peers().collect::<Vec<_>>(), peers[2..]);
}

#[test]
fn lookup_ends_when_closest_working_peers_have_responded() {
    let peers = sorted_peers(&key(), 8);
    let mut fixture = Fixture::new(&peers, 3, 8);
    assert_eq!(fixture.query_next(at_secs(1)), peers);

    fixture.fail(peers[0], at_secs(1));
    for index in [1, 2, 4, 5] {
        fixture.respond(peers[index], &[], at_secs(1));
        assert_eq!(fixture.lookup.end_condition(at_secs(1)), None, "a closer peer has not responded");
    }
    fixture.respond(peers[3], &[], at_secs(2));
    assert_eq!(fixture.lookup.end_condition(at_secs(2)), Some(LookupEnd::ClosestResponded));
    assert!(fixture.lookup.next_peers(at_secs(2)).is_empty());
    assert_eq!(fixture.lookup.closest_responders().map(|entry| entry.id).collect::<Vec<_>>(), peers[1..4]);

    fixture.lookup.finish(at_secs(2));
    assert_eq!(fixture.lookup.end_reason, Some(LookupEnd::ClosestResponded));
    assert_eq!(fixture.lookup.ended, Some(at_secs(2)));

    fixture.lookup.time_out(at_secs(9));
    assert_eq!(fixture.lookup.ended, Some(at_secs(2)), "the end is recorded once");
}

#[test]
fn unresponsive_peer_is_skipped_after_ten_seconds() {
    assert_eq!(Fixture::new(&[], 20, 3).lookup.end_condition(at_secs(0)), Some(LookupEnd::NoPeersLeft));

    let peers = sorted_peers(&key(), 5);
    let mut fixture = Fixture::new(&peers, 20, 3);
    fixture.query_next(at_secs(1));
    assert_eq!(fixture.lookup.pending_requests(at_secs(10)), 3);
    assert!(fixture.lookup.next_peers(at_secs(10)).is_empty());
    assert_eq!(fixture.lookup.pending_requests(at_secs(11)), 0);
    assert_eq!(fixture.query_next(at_secs(11)), peers[3..]);

    fixture.respond(peers[3], &[], at_secs(12));
    assert_eq!(fixture.lookup.end_condition(at_secs(12)), None);

    fixture.fail(peers[4], at_secs(12));
    assert_eq!(fixture.lookup.end_condition(at_secs(12)), Some(LookupEnd::NoPeersLeft));

    fixture.respond(peers[0], &[], at_secs(13));
    assert_eq!(
        fixture.lookup.peer(&peers[0]).map(|entry| entry.stage),
        Some(PeerStage::Responded),
        "a late response is still counted"
    );
}

#[test]
fn unfinished_lookup_times_out_or_ends_early() {
    let peers = sorted_peers(&key(), 5);
    let mut fixture = Fixture::new(&peers, 20, 3);
    fixture.query_next(at_secs(1));
    fixture.lookup.time_out(at_secs(61));
    assert_eq!(fixture.lookup.end_reason, Some(LookupEnd::TimedOut));

    let mut stopped = Fixture::new(&peers, 20, 3);
    stopped.lookup.finish(at_secs(1));
    assert_eq!(stopped.lookup.end_reason, Some(LookupEnd::EndedEarly), "a peer was left to query");
}

#[test]
fn lookup_stalls_after_alpha_responses_without_progress() {
    let peers = sorted_peers(&key(), 40);
    let mut fixture = Fixture::new(&peers[10..], 10, 3);
    for peer in &peers[10..13] {
        assert!(!fixture.lookup.is_stalled());
        fixture.query_next(at_secs(1));
        // The lookup knows at least ten peers, so an empty response is not progress.
        fixture.respond(*peer, &[], at_secs(1));
    }
    assert!(fixture.lookup.is_stalled());
    assert_eq!(fixture.lookup.stalls, [at_secs(1)]);
    assert_eq!(fixture.lookup.pending_requests(at_secs(1)), 2);

    let queried = fixture.query_next(at_secs(2));
    assert_eq!(queried.len(), 8, "up to max(k, α) may be waiting: {}", fixture.lookup.pending_requests(at_secs(2)));

    fixture.respond(queried[0], &[peers[0]], at_secs(3));
    assert!(!fixture.lookup.is_stalled());
    assert!(fixture.lookup.next_peers(at_secs(3)).is_empty(), "the limit is α again, and more requests are open");
    assert_eq!(fixture.lookup.stalls.len(), 1);
}

#[test]
fn lookup_with_few_known_peers_never_stalls() {
    let peers = sorted_peers(&key(), 6);
    let mut fixture = Fixture::new(&peers, 20, 1);
    for peer in &peers {
        fixture.query_next(at_secs(1));
        fixture.respond(*peer, &[], at_secs(1));
        assert!(!fixture.lookup.is_stalled());
    }
}

#[test]
fn found_peers_are_bounded_and_trimmed_at_end() {
    let initial_peers = sorted_peers(&key(), 1);
    let mut fixture = Fixture::new(&initial_peers, 20, 3);
    fixture.query_next(at_secs(1));
    let flood: Vec<PeerId> = (0..3_000).map(|_| PeerId::random()).collect();
    fixture.respond(initial_peers[0], &flood, at_secs(1));
    assert_eq!(fixture.lookup.peers.len(), MAX_TRACKED_PEERS);
    assert_eq!(fixture.lookup.dropped, 3_001 - MAX_TRACKED_PEERS);
    assert_eq!(fixture.entry(initial_peers[0]).anomalies, [ResponseAnomaly::TooManyPeers(3_000)]);

    let nearest: Vec<PeerId> = fixture.lookup.peers.values().take(10).map(|entry| entry.id).collect();
    fixture.lookup.finish(at_secs(2));
    assert_eq!(fixture.lookup.peers.len(), MAX_UNQUERIED_AFTER_END + 1, "queried peers are kept");
    assert_eq!(fixture.lookup.dropped, 3_001 - MAX_UNQUERIED_AFTER_END - 1);
    assert!(nearest.iter().all(|peer| fixture.lookup.peer(peer).is_some()), "the closest peers are kept");
    assert!(flood.iter().filter(|peer| fixture.lookup.peer(peer).is_some()).count() <= MAX_UNQUERIED_AFTER_END + 1);
}

#[test]
fn requests_are_numbered_by_step_or_hop() {
    let peers = sorted_peers(&key(), 8);
    let mut fixture = Fixture::new(&peers[5..], 20, 1);
    let steps = |fixture: &Fixture, indices: &[usize]| -> Vec<u16> {
        indices.iter().map(|&index| fixture.entry(peers[index]).step).collect()
    };
    let send_request = |fixture: &mut Fixture, index: usize, node_step| {
        let request = rpc(RpcKind::FindNode, peers[index], Phase::Asked { after_dial: false });
        fixture.lookup.on_rpc(&request, &fixture.peers, node_step, at_secs(1));
    };

    // While the node is running, each hop is a step.
    send_request(&mut fixture, 7, None);
    fixture.respond(peers[7], &peers[3..5], at_secs(1));
    send_request(&mut fixture, 4, None);
    assert_eq!(steps(&fixture, &[7, 4, 6]), [1, 2, 0]);

    // While the node is paused, its own steps are used.
    send_request(&mut fixture, 6, Some(1));
    send_request(&mut fixture, 5, Some(1));
    send_request(&mut fixture, 3, Some(2));
    assert_eq!(steps(&fixture, &[6, 5, 3]), [3, 3, 4]);
    assert!(fixture.lookup.has_queried_in_step(2, &peers[3]));
    assert!(!fixture.lookup.has_queried_in_step(2, &peers[6]));
    assert!(!fixture.lookup.has_queried_in_step(2, &peers[2]));

    // After `resume` and `pause`, the node counts from 1 again, but the lookup keeps counting.
    fixture.respond(peers[3], &peers[..3], at_secs(1));
    send_request(&mut fixture, 2, None);
    send_request(&mut fixture, 1, Some(1));
    assert_eq!(steps(&fixture, &[2, 1]), [5, 6]);
    assert_eq!(fixture.lookup.steps.last, 6);
    assert_eq!(fixture.lookup.steps.last_paused, 6);
}

#[test]
fn each_step_has_a_reason() {
    let peers = sorted_peers(&key(), 12);
    let mut fixture = Fixture::new(&peers[6..], 4, 2);
    assert_eq!(fixture.lookup.step_reason(at_secs(1)), StepReason::Start);

    fixture.query_next(at_secs(1));
    fixture.respond(peers[6], &peers[3..6], at_secs(1));
    fixture.respond(peers[7], &[], at_secs(1));
    assert_eq!(fixture.lookup.step_reason(at_secs(1)), StepReason::CloserFound);
    assert_eq!(fixture.query_next(at_secs(1)), peers[3..5]);

    fixture.fail(peers[3], at_secs(1));
    fixture.fail(peers[4], at_secs(1));
    assert_eq!(fixture.lookup.step_reason(at_secs(1)), StepReason::NoneResponded(2));
    assert_eq!(fixture.query_next(at_secs(1)), [peers[5], peers[8]]);

    fixture.respond(peers[5], &[], at_secs(1));
    fixture.respond(peers[8], &[], at_secs(1));
    assert_eq!(fixture.lookup.step_reason(at_secs(1)), StepReason::Finished(LookupEnd::ClosestResponded));
}

#[test]
fn exact_match_may_follow_the_closest_peers() {
    let peers = sorted_peers(&key(), 23);
    let response = rpc(RpcKind::FindNode, peers[1], Phase::NotSent);
    let anomalies = |target: Position| find_anomalies(&peers[0], &target, &response, &peers[2..], 0);
    assert_eq!(anomalies(Position::from_peer(&peers[22])), []);
    assert_eq!(anomalies(key().position()), [ResponseAnomaly::TooManyPeers(21)]);
}

#[test]
fn anomalous_response_is_flagged_but_harmless() {
    let peers = sorted_peers(&key(), 3);
    let mut fixture = Fixture::new(&peers, 20, 3);
    fixture.query_next(at_secs(1));
    let local_id = fixture.peers.local_peer();
    let phase = Phase::Answered { closer: vec![peers[0], local_id, peers[0]], unroutable: 2 };
    fixture.apply(&rpc(RpcKind::FindNode, peers[0], phase), at_secs(1));
    let entry = fixture.entry(peers[0]);
    assert_eq!(entry.anomalies, [ResponseAnomaly::UnroutablePeers(2)]);
    assert_eq!(entry.new_peer_count, 0);

    // Results from peers that were never queried are ignored.
    fixture.respond(PeerId::random(), &[peers[0]], at_secs(1));
    fixture.fail(PeerId::random(), at_secs(1));
    assert_eq!(fixture.lookup.peers.len(), 3);
}

#[test]
fn response_with_many_providers_is_not_anomalous() {
    let initial_peers = sorted_peers(&key(), 2);
    let mut fixture = Fixture::new(&initial_peers[..1], 20, 3);
    fixture.apply(&rpc(RpcKind::GetProviders, initial_peers[0], Phase::Asked { after_dial: false }), at_secs(0));
    let mut returned: Vec<PeerId> = (0..20).map(|_| PeerId::random()).collect();
    // This node and the sender are both providers.
    returned.extend([fixture.peers.local_peer(), initial_peers[0]]);
    let phase = Phase::Answered { closer: returned, unroutable: 0 };
    fixture.apply(&rpc(RpcKind::GetProviders, initial_peers[0], phase), at_secs(1));
    assert_eq!(fixture.lookup.peer(&initial_peers[0]).map(|entry| &entry.anomalies[..]), Some(&[][..]));
}

#[test]
fn peer_that_kad_gave_up_on_a_moment_early_is_silent() {
    let initial_peers = sorted_peers(&key(), 1);
    let mut fixture = Fixture::new(&initial_peers, 1, 3);
    fixture.send_request(initial_peers[0], at_secs(0));
    fixture.lookup.finish(at_secs(10).before(std::time::Duration::from_millis(5)));
    assert_eq!(fixture.lookup.end_reason, Some(LookupEnd::NoPeersLeft));
    assert_eq!(fixture.lookup.silent_peers(at_secs(20)).count(), 1);
}

#[test]
fn failure_after_end_is_not_a_late_response() {
    let initial_peers = sorted_peers(&key(), 1);
    let mut fixture = Fixture::new(&initial_peers, 1, 3);
    fixture.send_request(initial_peers[0], at_secs(0));
    fixture.lookup.time_out(at_secs(1));
    fixture.apply(
        &late_rpc(RpcKind::FindNode, initial_peers[0], Phase::Failed { failure: Failure::TimedOut }),
        at_secs(10),
    );
    let entry = fixture.entry(initial_peers[0]);
    assert_eq!(entry.stage, PeerStage::Failed);
    assert_eq!(entry.failure, Some(Failure::TimedOut));
    assert!(entry.is_late);
    assert_eq!(fixture.lookup.silent_peers(at_secs(20)).count(), 0, "the lookup waited for only a second");
}

#[test]
fn late_response_is_marked_and_changes_nothing() {
    let peers = sorted_peers(&key(), 3);
    let mut fixture = Fixture::new(&peers, 20, 3);
    fixture.query_next(at_secs(1));
    fixture.lookup.time_out(at_secs(2));
    let phase = Phase::Answered { closer: vec![PeerId::random()], unroutable: 0 };
    fixture.apply(&late_rpc(RpcKind::FindNode, peers[0], phase), at_secs(3));
    let entry = fixture.entry(peers[0]);
    assert!(entry.is_late);
    assert_eq!(entry.stage, PeerStage::Requested);
    assert_eq!(entry.completed_at, Some(at_secs(3)));
    assert_eq!(fixture.lookup.peers.len(), 3);
}

#[test]
fn unneeded_request_does_not_become_silent_while_storing() {
    let peers = sorted_peers(&key(), 2);
    let mut fixture = Fixture::new(&peers, 1, 2);
    fixture.send_request(peers[0], at_secs(0));
    fixture.send_request(peers[1], at_secs(0));
    fixture.respond(peers[0], &[], at_secs(1));
    fixture.apply(&rpc(RpcKind::PutValue, peers[0], Phase::Asked { after_dial: false }), at_secs(1));
    fixture.lookup.finish(at_secs(30));

    assert_eq!(fixture.lookup.silent_peers(at_secs(30)).count(), 0);
    let breakdown = fixture.lookup.time_breakdown().expect("the lookup has ended");
    assert_eq!(breakdown.unresponsive_peers, []);
}

#[test]
fn only_the_peer_that_held_up_the_result_is_blamed() {
    let peers = sorted_peers(&key(), 3);
    let mut fixture = Fixture::new(&peers, 1, 3);
    fixture.send_request(peers[0], at_secs(0));
    fixture.send_request(peers[1], at_secs(0));
    fixture.respond(peers[1], &[], at_secs(1));
    fixture.send_request(peers[2], at_secs(2));
    fixture.lookup.finish(at_secs(10));

    let breakdown = fixture.lookup.time_breakdown().expect("the lookup has ended");
    assert_eq!(breakdown.unresponsive_peers, [peers[0]]);
}

#[test]
fn dial_counts_as_connecting_even_while_another_peer_responds() {
    let peers = sorted_peers(&key(), 2);
    let mut fixture = Fixture::new(&peers, 2, 2);
    fixture.apply(&rpc(RpcKind::FindNode, peers[0], Phase::Dialing), at_secs(0));
    fixture.send_request(peers[1], at_secs(0));
    fixture.send_request(peers[0], at_secs(2));
    fixture.respond(peers[1], &[], at_secs(2));
    fixture.respond(peers[0], &[], at_secs(3));
    fixture.lookup.finish(at_secs(3));

    let breakdown = fixture.lookup.time_breakdown().expect("the lookup has ended");
    assert_eq!((breakdown.connecting.as_secs(), breakdown.responses.as_secs()), (2, 1));
}

#[test]
fn store_results_are_kept_apart_from_responses() {
    let peers = sorted_peers(&key(), 3);
    let mut fixture = Fixture::new(&peers, 20, 3);
    fixture.query_next(at_secs(1));
    for peer in &peers {
        fixture.respond(*peer, &[], at_secs(1));
    }

    fixture.apply(&rpc(RpcKind::PutValue, peers[0], Phase::Dialing), at_secs(2));
    assert_eq!(fixture.entry(peers[0]).store_status, Some(StoreStatus::Pending));

    fixture.apply(&rpc(RpcKind::PutValue, peers[0], Phase::Answered { closer: vec![], unroutable: 0 }), at_secs(2));
    fixture.apply(&rpc(RpcKind::PutValue, peers[1], Phase::Failed { failure: Failure::Reset }), at_secs(2));
    fixture.apply(&rpc(RpcKind::AddProvider, peers[2], Phase::Asked { after_dial: false }), at_secs(2));
    let results: Vec<_> = fixture.lookup.peers.values().map(|entry| (entry.stage, entry.store_status)).collect();
    let stored = (PeerStage::Responded, Some(StoreStatus::Done));
    let failed = (PeerStage::Responded, Some(StoreStatus::Failed));
    assert_eq!(results, [stored, failed, stored]);

    fixture.apply(&rpc(RpcKind::AddProvider, peers[2], Phase::NotSent), at_secs(2));
    assert_eq!(fixture.entry(peers[2]).store_status, Some(StoreStatus::NotSent));
}

#[test]
fn bootstrap_keeps_its_last_lookups() {
    let local_id = PeerId::random();
    let mut queries = Queries::default();
    let id = QueryId(1);
    let first_key = Key::new(local_id.to_bytes());
    let peers = Peers::new(local_id);
    let lookup = Lookup::new(first_key.clone(), &peers, &[], 20, 3, at_secs(0));
    queries.on_started(Query::new(id, Kind::Bootstrap, first_key, Cause::Automatic, lookup, 1, at_secs(0)));
    let peer = PeerId::random();
    for index in 0..46u64 {
        for phase in [Phase::Asked { after_dial: false }, Phase::Answered { closer: vec![], unroutable: 0 }] {
            let message = Rpc { key: Some(Key::new(index.to_string())), ..rpc(RpcKind::FindNode, peer, phase) };
            assert!(queries.update(id, |query| query.on_rpc(&message, &peers, None, at_secs(index))));
        }
    }
    let query = queries.get(id).expect("the query should exist");
    let keys: Vec<String> = query.lookups.iter().map(|lookup| lookup.key.to_string()).collect();
    let expected: Vec<String> = (6..46).map(|index| index.to_string()).collect();
    assert_eq!(keys, expected);
    assert!(
        query.lookups.iter().all(|lookup| lookup.peer(&peer).is_some_and(|entry| entry.stage == PeerStage::Responded))
    );
    assert!(query.lookups.iter().rev().skip(1).all(|lookup| lookup.end_reason == Some(LookupEnd::NoPeersLeft)));
    assert_eq!(query.lookup().and_then(|lookup| lookup.end_reason), None, "the last lookup is still running");

    let totals = RequestTotals { requests: 30, responses: 30, failures: 0 };
    queries.on_finished(id, totals, Outcome::default(), &crate::dht::SessionInfo::new(PeerId::random()), at_secs(31));
    assert_eq!(queries.get(id).and_then(Query::lookup).and_then(|lookup| lookup.ended), Some(at_secs(31)));
}

#[test]
fn lookup_requests_are_counted_apart_from_stores() {
    let mut queries = Queries::default();
    let peers = sorted_peers(&key(), 8);
    let known_peers = Peers::new(PeerId::random());
    let lookup = Lookup::new(key(), &known_peers, &peers, 3, 3, at_secs(0));
    queries.on_started(Query::new(QueryId(1), Kind::Put, key(), Cause::Command(1), lookup, 1, at_secs(0)));
    let mut apply_and_count = |rpc: Rpc, now| {
        assert!(queries.update(QueryId(1), |query| query.on_rpc(&rpc, &known_peers, None, now)));
        queries.get(QueryId(1)).expect("the query should exist").counts(now)
    };
    let request = || Phase::Asked { after_dial: false };
    let response = || Phase::Answered { closer: Vec::new(), unroutable: 0 };

    for &peer in &peers[..6] {
        apply_and_count(rpc(RpcKind::FindNode, peer, request()), at_secs(0));
    }
    for &peer in &peers[..3] {
        apply_and_count(rpc(RpcKind::FindNode, peer, response()), at_secs(1));
    }
    let counts =
        apply_and_count(rpc(RpcKind::FindNode, peers[3], Phase::Failed { failure: Failure::Closed }), at_secs(1));
    let expected =
        LookupCounts { requests: 6, sent: 6, responses: 3, failures: 1, pending: 2, ..LookupCounts::default() };
    assert_eq!(counts, expected);

    for &peer in &peers[..3] {
        apply_and_count(rpc(RpcKind::PutValue, peer, request()), at_secs(2));
    }
    apply_and_count(rpc(RpcKind::PutValue, peers[0], response()), at_secs(2));
    let counts =
        apply_and_count(rpc(RpcKind::PutValue, peers[1], Phase::Failed { failure: Failure::Reset }), at_secs(2));
    assert_eq!(counts, expected);

    let counts = apply_and_count(late_rpc(RpcKind::PutValue, peers[2], response()), at_secs(3));
    assert_eq!(counts, expected, "a late acknowledgment should not count as a lookup response");

    let counts = apply_and_count(late_rpc(RpcKind::FindNode, peers[4], response()), at_secs(11));
    let expected = LookupCounts { late_responses: 1, ..expected };
    assert_eq!(counts, expected, "a request that is no longer needed should not time out");

    let failure = Phase::Failed { failure: Failure::TimedOut };
    let counts = apply_and_count(late_rpc(RpcKind::FindNode, peers[5], failure), at_secs(12));
    assert_eq!(
        counts,
        LookupCounts { late_failures: 1, ..expected },
        "the result does not count a late failure either"
    );
}
