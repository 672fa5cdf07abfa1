//! Tests for the verdicts on fetching, storing and republishing values.

use super::*;
use crate::state::diagnosis::verdict::final_verdict;

#[test]
fn get_lists_holders_and_other_values() {
    start_get().find_value([0], "v").finish().assert_success("get k: v (found here)");
    start_get().find_value([0, 1], "v").finish().assert_success("get k: v (found here and at 1 peer)");
    start_get().find_value([1, 2], "v").finish().assert_success("get k: v (found at 2 peers)");
    start_get()
        .respond(RpcKind::GetValue, 1..=20)
        .finish()
        .assert_failure("get k: not found. 20 peers responded but returned no value");
    start_get()
        .respond(RpcKind::GetValue, [1])
        .finish()
        .assert_failure("get k: not found. 1 peer responded but returned no value");
    start_get()
        .respond(RpcKind::GetValue, 1..=18)
        .fail(RpcKind::GetValue, [19, 20], STREAM_CLOSED)
        .time_out()
        .assert_failure(
            "get k: not found. 18 peers responded but returned no value; 2 failed. Failure reason: closed the stream \
             without a response. The query timed out after 60 s",
        );
    start_get().find_value(1..=5, "new").find_value([6, 7], "old").finish().assert_success(
        "get k: new (found at 5 peers: WyXkF7, ZoC3xp, bg4WzE and 2 more). Peers disagree; also found: old (at 2 \
         peers: c6LSK4, to4Az7)",
    );
    start_get()
        .find_value([0], "mine")
        .find_value([1], "a")
        .find_value([2], "b")
        .find_value([3], &"c".repeat(30))
        .finish()
        .assert_success(
            "get k: mine (found here). Peers disagree; also found: a (at 1 peer: WyXkF7), b (at 1 peer: ZoC3xp), 1 \
             more value",
        );
    Scenario::new()
        .with_quorum(Quorum::Majority)
        .start(Kind::Get, "k", [1])
        .find_value([1, 2], "v")
        .finish()
        .assert_failure(
            "get k: v (found at 2 peers), but the quorum requires 11 matching values (got 2). Use `quorum one` to \
             accept this result",
        );
    Scenario::new()
        .with_quorum(Quorum::All)
        .start(Kind::Get, "k", [1])
        .find_value(1..=5, "new")
        .find_value([6], "old")
        .finish()
        .assert_failure(
            "get k: new (found at 5 peers: WyXkF7, ZoC3xp, bg4WzE and 2 more), but the quorum requires 20 matching \
             values (got 5). Peers disagree; also found: old (at 1 peer: c6LSK4)",
        );
    start_get().find_value([1], &"x".repeat(100)).finish().assert_success(
        "get k: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx… (100 bytes) (found at 1 peer)",
    );
}

#[test]
fn put_counts_acknowledgments_and_failures() {
    let after_lookup = || start_put().respond(RpcKind::FindNode, 1..=20);
    after_lookup().respond(RpcKind::PutValue, 1..=20).finish().assert_success("put k: acknowledged by 20 of 20 peers");
    Scenario::new()
        .start(Kind::Put, "a", [1])
        .respond(RpcKind::FindNode, [1])
        .respond(RpcKind::PutValue, [1])
        .finish()
        .assert_success("put a: acknowledged by 1 of 1 peer");
    after_lookup()
        .respond(RpcKind::PutValue, 1..=17)
        .fail(RpcKind::PutValue, 18..=20, STREAM_CLOSED)
        .finish()
        .assert_success("put k: acknowledged by 17 of 20 peers, 3 closed the stream without responding");
    after_lookup()
        .respond(RpcKind::PutValue, 1..=17)
        .fail(RpcKind::PutValue, 18..=19, STREAM_CLOSED)
        .fail(RpcKind::PutValue, [20], TIMEOUT)
        .finish()
        .assert_success(
            "put k: acknowledged by 17 of 20 peers, 2 closed the stream without responding, 1 failed (timed out)",
        );
    after_lookup().respond(RpcKind::PutValue, 1..=17).request(RpcKind::PutValue, 18..=20).time_out().assert_success(
        "put k: acknowledged by 17 of 20 peers, 3 did not respond. The query timed out (60 s per phase, 80 s \
         in total)",
    );
    after_lookup().fail(RpcKind::PutValue, 1..=20, STREAM_CLOSED).finish().assert_failure(
        "put k: acknowledged by 0 of 20 peers, 20 closed the stream without responding; kept here only. Peers refuse a \
         value if their store is full or they cannot validate the key (most accept only /pk/… and /ipns/…)",
    );
    after_lookup()
        .fail(RpcKind::PutValue, 1..=12, TIMEOUT)
        .fail(RpcKind::PutValue, 13..=20, Failure::Unreachable)
        .finish()
        .assert_failure(
            "put k: acknowledged by 0 of 20 peers, 20 failed; kept here only. Most common failure (12 requests): timed \
             out",
        );

    let four_streams_closed =
        || after_lookup().respond(RpcKind::PutValue, 1..=16).fail(RpcKind::PutValue, 17..=20, STREAM_CLOSED);
    four_streams_closed()
        .finish_and_check([(17, StoreCheck::Same), (18, StoreCheck::Different), (19, StoreCheck::Missing)])
        .assert_success(
            "put k: acknowledged by 16 of 20 peers, 1 stored it without acknowledging, 1 holds a different value, 1 \
             did not store it, 1 closed the stream without responding",
        );
    after_lookup()
        .fail(RpcKind::PutValue, 1..=20, STREAM_CLOSED)
        .finish_and_check((1..=20).map(|number| (number, StoreCheck::Different)))
        .assert_failure(
            "put k: acknowledged by 0 of 20 peers, 20 hold a different value; kept here only. Some implementations \
             keep an existing value: py-libp2p always, and js-libp2p if its selector ranks the new one lower",
        );

    let acknowledged_by_all = after_lookup().respond(RpcKind::PutValue, 1..=20).finish_and_check([
        (1, StoreCheck::Missing),
        (2, StoreCheck::Different),
        (3, StoreCheck::Same),
    ]);
    acknowledged_by_all.assert_success("put k: acknowledged by 20 of 20 peers, 2 of which did not actually store it");
    start_put().fail(RpcKind::FindNode, 1..=3, TIMEOUT).finish().assert_failure(
        "put k: kept here only. No response from 3 peers (timed out). Use `dial` to check whether they are reachable",
    );
    start_put()
        .respond(RpcKind::FindNode, 1..=3)
        .time_out()
        .assert_failure("put k: kept here only. 3 peers responded, but nothing was sent within 60 s. Try again");

    let with_four_servers = |quorum| {
        let scenario = Scenario::new().with_quorum(quorum).with_table(1..=4).identify(1..=3, &[PROTOCOL]);
        scenario.start(Kind::Put, "k", 1..=4).respond(RpcKind::FindNode, 1..=4).respond(RpcKind::PutValue, 1..=4)
    };
    with_four_servers(Quorum::Majority).finish().assert_failure(
        "put k: acknowledged by 4 of 4 peers, but the quorum requires 11 (got 4). This node knows only 4 servers (the \
         quorum is based on k = 20); use `quorum one` to accept this result",
    );
    with_four_servers(Quorum::All).with_quorum(Quorum::One).finish().assert_failure(
        "put k: acknowledged by 4 of 4 peers, but the quorum requires 20 (got 4). This node knows only 4 servers (the \
         quorum is based on k = 20); use `quorum one` to accept this result",
    );

    let majority = || {
        Scenario::new()
            .with_quorum(Quorum::Majority)
            .with_table(1..=20)
            .start(Kind::Put, "k", 1..=20)
            .respond(RpcKind::FindNode, 1..=20)
    };
    majority()
        .respond(RpcKind::PutValue, 1..=9)
        .fail(RpcKind::PutValue, 10..=20, STREAM_CLOSED)
        .finish()
        .assert_failure(
            "put k: acknowledged by 9 of 20 peers, 11 closed the stream without responding, but the quorum requires 11 \
             (got 9). This node knows 20 servers; use `quorum one` to accept this result",
        );
    majority().respond(RpcKind::PutValue, 1..=9).fail(RpcKind::PutValue, 10..=20, TIMEOUT).finish().assert_failure(
        "put k: acknowledged by 9 of 20 peers, 11 failed (timed out), but the quorum requires 11 (got 9). This node \
         knows 20 servers; run `put` again",
    );
}

#[test]
fn value_too_large_to_fetch_is_reported() {
    let scenario = start_put().respond(RpcKind::PutValue, 1..=20).finish();
    let mut query = scenario.query().clone();
    query.read_back_count = Some(20);
    assert_eq!(final_verdict(&query, &scenario.state), *scenario.verdict());
    query.read_back_count = Some(0);
    assert_eq!(
        final_verdict(&query, &scenario.state).text,
        "acknowledged by 20, but the value is too large to fetch with rust-libp2p's default settings. Responses are \
         limited to 16 KiB, including the list of closer peers; keep values under about 8 KiB"
    );
}

#[test]
fn early_verdict_counts_only_pending_stores() {
    let scenario = start_put().request(RpcKind::PutValue, 1..=20);
    let scenario = scenario.rpcs(RpcKind::PutValue, 1..=3, &Phase::Failed { failure: STREAM_CLOSED });
    let scenario = scenario.rpcs(RpcKind::PutValue, [4], &Phase::Answered { closer: vec![], unroutable: 0 });
    scenario.assert_success("put k: acknowledged by 1, waiting for 16 more");
    start_get().find_value([1], "v").assert_success("get k: v (still searching for other copies)");
}

#[test]
fn automatic_queries_have_their_own_wording() {
    let start = |kind| Scenario::new().start(kind, "k", 1..=20).respond(RpcKind::FindNode, 1..=5);
    start(Kind::Republish)
        .respond(RpcKind::PutValue, 1..=5)
        .finish()
        .assert_success("republish k: acknowledged by 5 of 5 peers");
    start(Kind::Replicate)
        .respond(RpcKind::PutValue, 1..=4)
        .fail(RpcKind::PutValue, [5], STREAM_CLOSED)
        .finish()
        .assert_success("replicate k: acknowledged by 4 of 5 peers, 1 closed the stream without responding");
    start(Kind::Replicate)
        .fail(RpcKind::PutValue, 1..=5, STREAM_CLOSED)
        .finish()
        .assert_failure("replicate k: acknowledged by 0 of 5 peers, 5 closed the stream without responding");
    start(Kind::Reprovide).request(RpcKind::AddProvider, 1..=5).finish().assert_success("reprovide k: sent to 5 peers");
    start(Kind::Reprovide).rpcs(RpcKind::AddProvider, 1..=5, &Phase::NotSent).finish().assert_failure(
        "reprovide k: sent to none. 5 peers responded, but their connections closed before the announcement was sent. \
         Run `provide` again",
    );
    Scenario::new().start(Kind::Republish, "k", []).finish().assert_failure(
        "republish k: acknowledged by none. No peers to query. Connect to one with `dial`, or start with --peer",
    );
}

#[test]
fn replication_keeps_counts_missing_from_kad() {
    let scenario = Scenario::new().start(Kind::Replicate, "k", 1..=20).respond(RpcKind::PutValue, 1..=4);
    let scenario = scenario.fail(RpcKind::PutValue, [5], STREAM_CLOSED);
    let scenario = scenario.apply(Event::Node(NodeEvent::QueryFinished {
        query: QUERY_ID,
        asked: 5,
        answered: 0,
        failed: 0,
        outcome: Outcome::default(),
    }));
    let query = scenario.query();
    assert_eq!(query.requests, 5);
    assert_eq!(query.responses, 4);
    assert_eq!(query.failures, 1);
}

#[test]
fn put_that_loses_a_race_blames_no_store() {
    start_put()
        .respond(RpcKind::FindNode, 1..=2)
        .respond(RpcKind::PutValue, 1..=2)
        .finish_and_check([(1, StoreCheck::Different), (2, StoreCheck::Different)])
        .assert_failure(
            "put k: acknowledged by 2 of 2 peers, 2 of which did not actually store it; kept here only. The peers kept \
             a different value, which another node may have put at the same time; run `get` to see it",
        );
}

#[test]
fn unchecked_holder_counts_for_a_put_only_after_a_read_back() {
    let put = || {
        let unchecked = Event::VersionsUnchecked { query: QUERY_ID, peers: peer_ids([1]) };
        start_put().respond(RpcKind::FindNode, [1]).respond(RpcKind::PutValue, [1]).apply(unchecked)
    };
    put().finish_and_check([(1, StoreCheck::Same)]).assert_success("put k: acknowledged by 1 of 1 peer");

    for check in [None, Some(StoreCheck::Unknown), Some(StoreCheck::Different), Some(StoreCheck::Missing)] {
        let scenario = put().finish_and_check(check.map(|check| (1, check)));
        scenario.assert_failure(
            "put k: acknowledged by 1 of 1 peer, 1 of which did not confirm the new version; no peer is known to hold \
             the value. Run `put` again, or check with `copies`",
        );
        assert_eq!(scenario.verdict().code, OutcomeCode::StoredLocallyOnly);
    }
}

#[test]
fn get_names_an_unchecked_holder() {
    let unchecked = Event::VersionsUnchecked { query: QUERY_ID, peers: peer_ids([3]) };
    start_get().find_value([1, 2], "old").find_value([3], "new").apply(unchecked).finish().assert_success(
        "get k: old (found at 2 peers: WyXkF7, ZoC3xp). Peers disagree; also found: new (at 1 peer: bg4WzE). \
         Unchecked: bg4WzE did not report its version",
    );
}
