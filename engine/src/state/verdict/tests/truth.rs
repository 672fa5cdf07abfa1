//! Verdicts with the truth from a demo network, and on queries that ended unobserved.

use super::*;
use crate::dht::LyingPeers;
use crate::state::score::{Why, score};

const ASK: RpcKind = RpcKind::FindNode;

/// Returns `count` peers that are farther from the key than this node, or closer, closest first.
fn around(farther: bool, count: usize) -> Vec<u8> {
    let place = |number: u8| crate::dht::Position::of_peer(&id(number)).distance(&Key::new("k").position());
    let mut all: Vec<u8> = (1..120).filter(|number| (place(*number) > place(0)) == farther).collect();
    all.sort_by_key(|number| place(*number));
    all.truncate(count);
    all
}

#[test]
fn verdict_counts_true_closest_nodes() {
    let near = around(false, 20);
    assert_eq!(near.len(), 20);
    let most = near[..18].to_vec();
    let closest = || Case::nothing().start(Kind::Closest, "k", near.clone()).answered(ASK, most.clone());
    let found = ids(most.clone());
    closest().truth(near.clone(), []).end_with(false, found.clone()).has_said(
        true,
        "closest k: 18 found, 18 of 18 queried peers responded. Found 18 of the true 20 closest \
                         nodes",
    );
    closest()
        .truth(near[..3].to_vec(), [])
        .end_with(false, found.clone())
        .has_said(true, "closest k: 18 found, 18 of 18 queried peers responded. Found 3 of the true 3 closest nodes");
    closest().truth([], []).end_with(false, found).has_said(
        true,
        "closest k: 18 found, 18 of 18 queried peers \
                                                                   responded",
    );
    let stored = put().answered(ASK, 1..=20).answered(RpcKind::PutValue, most.clone());
    stored
        .truth(near.clone(), most.clone())
        .says(true, "put k: acknowledged by 18 of 18 peers. Stored at 18 of the true 20 closest nodes");
    put()
        .truth(near.clone(), [0])
        .says(false, "put k: kept here only. No peer was queried: the query ended before the first request");
    let provided = Case::nothing().start(Kind::Provide, "k", 1..=20).answered(ASK, 1..=20);
    provided.asked(RpcKind::AddProvider, near.clone()).truth(near.clone(), near).says(
        true,
        "provide k: told 20 peers that this node has it (the protocol has no acknowledgment). Announced to 20 of \
         the true 20 closest nodes",
    );
}

#[test]
fn found_guest_is_not_counted_as_miss() {
    let all = around(false, 21); // the first is a guest
    let (guest, nodes) = (all[0], all[1..].to_vec());
    let closest = |found: &[u8]| {
        let case = Case::nothing().start(Kind::Closest, "k", all.clone()).answered(ASK, found.to_vec());
        case.truth_with_guests(nodes.clone(), [], [guest]).end_with(false, ids(found.to_vec()))
    };
    closest(&all[..20]).has_said(
        true,
        "closest k: 20 found, 20 of 20 queried peers responded. Found 19 of the true 19 closest \
                         demo nodes",
    );
    closest(&all[1..]).has_said(
        true,
        "closest k: 20 found, 20 of 20 queried peers responded. Found 20 of the true 20 closest \
                         demo nodes",
    );
    let far = around(true, 1)[0];
    let case = Case::nothing().start(Kind::Closest, "k", all.clone()).answered(ASK, nodes.iter().copied().chain([far]));
    case.truth_with_guests(nodes.clone(), [], [far]).end_with(false, ids(nodes.clone())).has_said(
        true,
        "closest k: 20 found, 21 of 21 queried peers responded. Found 20 of the true 20 closest \
                         demo nodes",
    );
    let got = Case::nothing().start(Kind::Get, "k", all.clone()).answered(RpcKind::GetValue, all.clone());
    let got = got.value([guest], "v").truth_with_guests(nodes.clone(), nodes[..2].to_vec(), [guest]);
    got.says(true, "get k: v (found at 1 peer). Running nodes with it: 2 other demo nodes (k = 20)");
}

#[test]
fn closer_querying_node_is_mentioned() {
    let far = around(true, 11);
    let case = Case::nothing().start(Kind::Closest, "k", far.clone()).answered(ASK, far.clone());
    let case = case.truth(far.clone(), []).end_with(false, ids(far));
    case.has_said(
        true,
        "closest k: 11 found, 11 of 11 queried peers responded. Found 11 of the true 11 closest nodes (this node is as \
         close, but not counted)",
    );
}

#[test]
fn copies_on_running_nodes_are_counted() {
    let ask = RpcKind::GetValue;
    get()
        .value([1, 2], "v")
        .truth(1..=20, 1..=12)
        .says(true, "get k: v (found at 2 peers). Running nodes with it: 12 others (k = 20)");
    get()
        .value([1, 2], "v")
        .truth(1..=20, 0..=12)
        .says(true, "get k: v (found at 2 peers). Running nodes with it: 12 others (k = 20), and this node");
    get()
        .value([0], "v")
        .truth(1..=20, [0])
        .says(true, "get k: v (found here). Running nodes with it: 0 others (k = 20), and this node");
    get()
        .value([1], "v")
        .truth(1..=20, 1..=22)
        .says(true, "get k: v (found at 1 peer). Running nodes with it: 22 others (k = 20)");
    get()
        .answered(ask, 1..=20)
        .truth(1..=20, [])
        .says(false, "get k: not found. 20 peers responded, none has it. No other running node holds it");
    get().answered(ask, 1..=18).truth(3..=22, [30, 31]).says(
        false,
        "get k: not found. 18 peers responded, none has it. But 2 running nodes hold it. Found 16 of the true 20 \
         closest nodes",
    );
    let ask = RpcKind::GetProviders;
    let asked = || Case::nothing().start(Kind::Providers, "k", 1..=20).answered(ask, 1..=20).truth(1..=20, [4]);
    asked().says(
        false,
        "providers k: none known. 20 peers responded, none returned a provider. But 1 running node knows a provider. \
         Found 20 of the true 20 closest nodes",
    );
    asked()
        .each([3], |n| Event::Node(NodeEvent::ProviderFound { query: ID, peer: id(n) }))
        .says(true, "providers k: 1 peer (bg4WzE). Running nodes that know providers: 1 other (k = 20)");
}

#[test]
fn each_missed_node_has_its_reason() {
    let case = Case::nothing().start(Kind::Closest, "k", 1..=7).answered(ASK, [1, 2]).failed(ASK, [3], TIMEOUT);
    let case = case.asked(ASK, [4, 5]).truth([1, 2, 3, 4, 5, 6, 30], []).end_with(false, ids([1, 2]));
    let answer = Phase::Answered { closer: vec![], unroutable: 0 };
    let case = case.message(ASK, [5], &answer, true);
    let query = case.state.queries.get(ID).expect("it has ended");
    let score = score(query, &case.state).expect("its truth is known");
    assert_eq!((score.found, score.of), (2, 7));
    let missed: Vec<_> = score.missed.iter().map(|(_, why)| *why).collect();
    assert_eq!(missed, [Why::Failed(&TIMEOUT), Why::Silent, Why::Late, Why::NotAsked, Why::Unheard]);
}

#[test]
fn unobserved_query_has_only_counts() {
    let end = |mut case: Case, [asked, answered, failed]: [u32; 3]| {
        case.state.session.nodes = 200; // only in a demo network can another node be selected
        let outcome = Outcome { unseen: true, ..Outcome::default() };
        case.hear(Event::Node(NodeEvent::QueryFinished { query: ID, asked, answered, failed, outcome }))
    };
    end(put().truth(1..=20, []), [23, 20, 0])
        .has_said(false, "put k: finished while another node was selected: 23 requests, 20 answered");
    end(get(), [23, 20, 2])
        .has_said(false, "get k: finished while another node was selected: 23 requests, 20 answered, 2 failed");
    end(get(), [3, 0, 3])
        .has_said(false, "get k: finished while another node was selected: 3 requests, 0 answered, 3 failed");
    end(get().value([0], "v"), [0, 0, 0])
        .has_said(true, "get k: finished while another node was selected: 0 requests, 0 answered");
    end(Case::nothing().start(Kind::Bootstrap, "me", [1]), [5, 4, 1])
        .has_said(true, "bootstrap: finished while another node was selected: 5 requests, 4 answered, 1 failed");
}

#[test]
fn verdict_says_who_lied() {
    let truth = |sybils: Vec<u8>, liars: Vec<u8>, holders| {
        let lying = Some(LyingPeers { sybils: ids(sybils), liars: ids(liars) }.into());
        Truth { holders, lying, ..Truth::default() }
    };
    let put = |truth: Truth| {
        let stored = put().answered(ASK, 1..=4).answered(RpcKind::PutValue, 1..=4);
        stored.hear(Event::Truth { query: ID, truth })
    };
    let only_here = || ids([0]);
    for (truth, said) in [
        (truth(vec![1, 2, 3, 4], vec![], only_here()), ", but all 4 are sybils: no other node has it"),
        (truth(vec![1, 2, 3], vec![4], only_here()), ", but all 4 are sybils or liars: no other node has it"),
        (truth(vec![], vec![1, 2, 3, 4], ids([0, 9])), ", but all 4 are liars, and kept nothing"),
        (truth(vec![2], vec![], ids([1, 3, 4])), ", but 1 of them is a sybil, and kept nothing"),
    ] {
        put(truth).says(true, &format!("put k: acknowledged by 4 of 4 peers{said}"));
    }
    let lookup = |kind| Case::nothing().start(kind, "k", 1..=4).answered(ASK, 1..=4);
    let closest = lookup(Kind::Closest).hear(Event::Truth { query: ID, truth: truth(vec![1, 2], vec![], vec![]) });
    closest.says(true, "closest k: 4 found, 4 of 4 queried peers responded. 2 of the 4 closest nodes found are sybils");
}
