//! Tests for the verdicts that use a demo network's ground truth, and for those on queries that ended unobserved.

use std::cmp::Ordering;

use super::*;
use crate::{
    dht::Position,
    event::LyingPeers,
    state::queries::score::{MissReason, score_query},
};

/// Returns the numbers of `count` peers that are closer to the key than this node (`Less`) or farther (`Greater`),
/// closest first.
fn peers_by_distance(ordering: Ordering, count: usize) -> Vec<u8> {
    let distance = |number: u8| Position::from_peer(&peer_id(number)).distance(&Key::new("k").position());
    let mut numbers: Vec<u8> = (1..120).filter(|number| distance(*number).cmp(&distance(0)) == ordering).collect();
    numbers.sort_by_key(|number| distance(*number));
    numbers.truncate(count);
    numbers
}

#[test]
fn verdict_counts_true_closest_nodes() {
    let near = peers_by_distance(Ordering::Less, 20);
    assert_eq!(near.len(), 20);

    let responders = near[..18].to_vec();
    let closest =
        || Scenario::new().start(Kind::Closest, "k", near.clone()).respond(RpcKind::FindNode, responders.clone());
    let found = peer_ids(responders.clone());
    closest().with_truth(near.clone(), []).finish_with_closest(found.clone()).assert_success(
        "closest k: 18 found, 18 of 18 queried peers responded. Ground truth: found 18 of the 20 closest nodes",
    );
    closest().with_truth(near[..3].to_vec(), []).finish_with_closest(found.clone()).assert_success(
        "closest k: 18 found, 18 of 18 queried peers responded. Ground truth: found the 3 closest nodes",
    );
    closest()
        .with_truth([], [])
        .finish_with_closest(found)
        .assert_success("closest k: 18 found, 18 of 18 queried peers responded");

    let stored = start_put().respond(RpcKind::FindNode, 1..=20).respond(RpcKind::PutValue, responders.clone());
    stored
        .with_truth(near.clone(), responders.clone())
        .finish()
        .assert_success("put k: acknowledged by 18 of 18 peers. Stored on 18 of the 20 closest nodes");
    start_put()
        .with_truth(near.clone(), [0])
        .finish()
        .assert_failure("put k: kept here only. The query ended before any request was sent");

    let provided = Scenario::new().start(Kind::Provide, "k", 1..=20).respond(RpcKind::FindNode, 1..=20);
    provided.request(RpcKind::AddProvider, near.clone()).with_truth(near.clone(), near).finish().assert_success(
        "provide k: told 20 peers that this node has it (no reply is expected). Announced to the 20 \
         closest nodes",
    );
}

#[test]
fn found_guest_is_not_counted_as_miss() {
    let all = peers_by_distance(Ordering::Less, 21);
    let guest = all[0];
    let nodes = all[1..].to_vec();
    let closest = |found: &[u8]| {
        let scenario =
            Scenario::new().start(Kind::Closest, "k", all.clone()).respond(RpcKind::FindNode, found.to_vec());
        scenario.with_truth_and_guests(nodes.clone(), [], [guest]).finish_with_closest(peer_ids(found.to_vec()))
    };
    closest(&all[..20]).assert_success(
        "closest k: 20 found, 20 of 20 queried peers responded. Ground truth: found the 19 closest demo nodes",
    );
    closest(&all[1..]).assert_success(
        "closest k: 20 found, 20 of 20 queried peers responded. Ground truth: found the 20 closest demo nodes",
    );

    let far = peers_by_distance(Ordering::Greater, 1)[0];
    let scenario = Scenario::new()
        .start(Kind::Closest, "k", all.clone())
        .respond(RpcKind::FindNode, nodes.iter().copied().chain([far]));
    scenario
        .with_truth_and_guests(nodes.clone(), [], [far])
        .finish_with_closest(peer_ids(nodes.clone()))
        .assert_success(
            "closest k: 20 found, 21 of 21 queried peers responded. Ground truth: found the 20 closest demo nodes",
        );

    let got = Scenario::new().start(Kind::Get, "k", all.clone()).respond(RpcKind::GetValue, all.clone());
    let got = got.find_value([guest], "v").with_truth_and_guests(nodes.clone(), nodes[..2].to_vec(), [guest]);
    got.finish().assert_success("get k: v (found at 1 peer). Live copies: 2 other demo nodes");
}

#[test]
fn closer_querying_node_is_mentioned() {
    let far = peers_by_distance(Ordering::Greater, 11);
    let scenario = Scenario::new().start(Kind::Closest, "k", far.clone()).respond(RpcKind::FindNode, far.clone());
    let scenario = scenario.with_truth(far.clone(), []).finish_with_closest(peer_ids(far));
    scenario.assert_success(
        "closest k: 11 found, 11 of 11 queried peers responded. Ground truth: found the 11 closest nodes (excluding \
         this node)",
    );
}

#[test]
fn copies_on_running_nodes_are_counted() {
    start_get()
        .find_value([1, 2], "v")
        .with_truth(1..=20, 1..=12)
        .finish()
        .assert_success("get k: v (found at 2 peers). Live copies: 12 other nodes");
    start_get()
        .find_value([1, 2], "v")
        .with_truth(1..=20, 0..=12)
        .finish()
        .assert_success("get k: v (found at 2 peers). Live copies: this node and 12 other nodes");
    start_get()
        .find_value([0], "v")
        .with_truth(1..=20, [0])
        .finish()
        .assert_success("get k: v (found here). Live copies: this node only");
    start_get()
        .find_value([1], "v")
        .with_truth(1..=20, 1..=22)
        .finish()
        .assert_success("get k: v (found at 1 peer). Live copies: 22 other nodes");
    start_get()
        .respond(RpcKind::GetValue, 1..=20)
        .with_truth(1..=20, [])
        .finish()
        .assert_failure("get k: not found. 20 peers responded but returned no value. No other running node holds it");
    start_get().respond(RpcKind::GetValue, 1..=18).with_truth(3..=22, [30, 31]).finish().assert_failure(
        "get k: not found. 18 peers responded but returned no value. However, 2 running nodes hold it; the lookup \
         found 16 of the 20 closest nodes",
    );

    let providers_query = || {
        Scenario::new()
            .start(Kind::Providers, "k", 1..=20)
            .respond(RpcKind::GetProviders, 1..=20)
            .with_truth(1..=20, [4])
    };
    providers_query().finish().assert_failure(
        "providers k: none known. 20 peers responded but returned no providers. However, 1 running node knows a \
         provider; the lookup found the 20 closest nodes",
    );
    providers_query()
        .apply_each([3], |number| Event::Node(NodeEvent::ProviderFound { query: QUERY_ID, peer: peer_id(number) }))
        .finish()
        .assert_success("providers k: 1 peer (bg4WzE). Live provider records: 1 other node");
}

#[test]
fn each_missed_node_has_its_reason() {
    let scenario = Scenario::new().start(Kind::Closest, "k", 1..=7).respond(RpcKind::FindNode, [1, 2]).fail(
        RpcKind::FindNode,
        [3],
        TIMEOUT,
    );
    let scenario = scenario
        .request(RpcKind::FindNode, [4, 5])
        .with_truth([1, 2, 3, 4, 5, 6, 30], [])
        .finish_with_closest(peer_ids([1, 2]));
    let response = Phase::Answered { closer: vec![], unroutable: 0 };
    let scenario = scenario.late_rpcs(RpcKind::FindNode, [5], &response);
    let query = scenario.query();
    let score = score_query(query, &scenario.state).expect("the ground truth should be known");
    assert_eq!(score.found, 2);
    assert_eq!(score.closest_count, 7);

    let missed: Vec<_> = score.missed.iter().map(|(_, reason)| *reason).collect();
    assert_eq!(
        missed,
        [
            MissReason::Failed(&TIMEOUT),
            MissReason::NoResponse,
            MissReason::LateResponse,
            MissReason::NotQueried,
            MissReason::NotDiscovered
        ]
    );
}

#[test]
fn unobserved_query_has_only_counts() {
    let finish_unobserved = |mut scenario: Scenario, asked, answered, failed| {
        // Another node can be selected only in a demo network.
        scenario.state.session.nodes = 200;
        let outcome = Outcome { unseen: true, ..Outcome::default() };
        scenario.apply(Event::Node(NodeEvent::QueryFinished { query: QUERY_ID, asked, answered, failed, outcome }))
    };
    finish_unobserved(start_put().with_truth(1..=20, []), 23, 20, 0).assert_failure(
        "put k: finished while another node was selected: 23 requests, 20 responses. Its result is unknown",
    );
    finish_unobserved(start_get(), 23, 20, 2).assert_failure(
        "get k: finished while another node was selected: 23 requests, 20 responses, 2 failures. Its result is unknown",
    );
    finish_unobserved(start_get(), 3, 0, 3).assert_failure(
        "get k: finished while another node was selected: 3 requests, 0 responses, 3 failures. Its result is unknown",
    );
    finish_unobserved(start_get().find_value([0], "v"), 0, 0, 0)
        .assert_success("get k: finished while another node was selected: 0 requests, 0 responses");
    finish_unobserved(Scenario::new().start(Kind::Bootstrap, "me", [1]), 5, 4, 1)
        .assert_success("bootstrap: finished while another node was selected: 5 requests, 4 responses, 1 failure");
}

#[test]
fn verdict_counts_liars_and_sybils() {
    let truth = |sybils: Vec<u8>, liars: Vec<u8>, holders| {
        let lying = Some(LyingPeers { sybils: peer_ids(sybils), liars: peer_ids(liars) }.into());
        GroundTruth { holders, lying, ..GroundTruth::default() }
    };
    let put = |truth: GroundTruth| {
        let stored = start_put().respond(RpcKind::FindNode, 1..=4).respond(RpcKind::PutValue, 1..=4);
        stored.apply(Event::Truth { query: QUERY_ID, truth })
    };
    let only_here = || peer_ids([0]);
    for (truth, suffix) in [
        (truth(vec![1, 2, 3, 4], vec![], only_here()), ", but all 4 are sybils, so no other node holds the record"),
        (
            truth(vec![1, 2, 3], vec![4], only_here()),
            ", but all 4 are sybils or liars, so no other node holds the record",
        ),
        (truth(vec![], vec![1, 2, 3, 4], peer_ids([0, 9])), ", but all 4 are liars and discarded the record"),
        (truth(vec![2], vec![], peer_ids([1, 3, 4])), ", but 1 of them is a sybil and discarded the record"),
    ] {
        put(truth).finish().assert_success(&format!("put k: acknowledged by 4 of 4 peers{suffix}"));
    }
    let lookup = |kind| Scenario::new().start(kind, "k", 1..=4).respond(RpcKind::FindNode, 1..=4);
    let closest =
        lookup(Kind::Closest).apply(Event::Truth { query: QUERY_ID, truth: truth(vec![1, 2], vec![], vec![]) });
    closest.finish().assert_success(
        "closest k: 4 found, 4 of 4 queried peers responded. Of the 4 closest peers that responded, 2 are sybils",
    );
}

/// With disjoint paths, libp2p-kad sends the value to the closest peers of each path, but ends the query after the
/// first k acknowledgments.
#[test]
fn value_in_transit_to_honest_nodes_is_not_reported_as_lost() {
    let lying = LyingPeers { sybils: peer_ids(1..=4), liars: Vec::new() };
    let truth = GroundTruth { holders: peer_ids([0]), lying: Some(lying.into()), ..GroundTruth::default() };
    start_put()
        .respond(RpcKind::FindNode, 1..=6)
        .request(RpcKind::PutValue, 5..=6)
        .respond(RpcKind::PutValue, 1..=4)
        .apply(Event::Truth { query: QUERY_ID, truth })
        .finish()
        .assert_success(
            "put k: acknowledged by 4 of 6 peers, 2 had not responded yet, but all 4 are sybils and discarded the record",
        );
}

#[test]
fn peer_that_has_declined_a_value_is_not_counted_among_its_holders() {
    let put = start_put().respond(RpcKind::FindNode, 1..=20).respond(RpcKind::PutValue, 1..=20);
    let text = put.with_truth(1..=20, 1..=19).finish_and_check([(20, StoreCheck::Missing)]).result_text();
    assert!(text.contains("1 of which did not actually store it. Stored on 19 of the 20"), "{text}");
}
