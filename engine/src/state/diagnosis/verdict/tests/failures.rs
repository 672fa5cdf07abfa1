//! Tests for the verdicts on queries that have no peer to query, or get no response.

use super::*;

#[test]
fn query_without_peers_explains_why() {
    Scenario::new()
        .start(Kind::Get, "k", [])
        .finish()
        .assert_failure("get k: not found. No peers to query. Connect to one with `dial`, or start with --peer");

    let assert_reason = |scenario: Scenario, reason: &str| {
        scenario
            .start(Kind::Get, "k", [])
            .finish()
            .assert_failure(&format!("get k: not found. No peers to query: {reason}"));
    };
    let lan = "/ipfs/lan/kad/1.0.0";
    assert_reason(
        Scenario::new().discover(1..=3).identify(1..=3, &["/ipfs/ping/1.0.0", lan]),
        "all 3 known peers use another DHT (/ipfs/lan/kad/1.0.0), not /ipfs/kad/1.0.0. To join it, start \
         kadscope with --network ipfs-lan",
    );
    assert_reason(
        Scenario::new().discover([1]).identify([1], &[lan]),
        "the only known peer uses another DHT (/ipfs/lan/kad/1.0.0), not /ipfs/kad/1.0.0. To join it, start \
         kadscope with --network ipfs-lan",
    );
    assert_reason(
        Scenario::new().discover(1..=3).identify(1..=2, &["/team-1/kad/1.0.0"]).identify([3], &["/team-3/kad/1.0.0"]),
        "all 3 known peers use other DHTs, not /ipfs/kad/1.0.0. To join one, start kadscope with its --protocol",
    );
    let kubo_behind_nat = Event::Node(NodeEvent::Identified {
        peer: peer_id(1),
        agent: "kubo/0.40.0/desktop".to_owned(),
        protocols: vec![lan.to_owned()],
        addresses: Vec::new(),
    });
    assert_reason(
        Scenario::new().discover([1]).apply(kubo_behind_nat),
        "the only known peer is not in the routing table (1 client). Wait for a server that supports \
         /ipfs/kad/1.0.0, or start kadscope with --network ipfs-lan to join /ipfs/lan/kad/1.0.0",
    );
    assert_reason(
        Scenario::new().discover(1..=3).identify(1..=3, &["/ipfs/ping/1.0.0"]),
        "all 3 known peers are clients or do not support /ipfs/kad/1.0.0. Start a server, \
         or run `mode server` on a client",
    );
    assert_reason(
        Scenario::new().discover([1]).identify([1], &[]),
        "the only known peer is a client or does not support /ipfs/kad/1.0.0. Start a \
         server, or run `mode server` on a client",
    );
    assert_reason(
        Scenario::new().discover(1..=3),
        "all 3 known peers have not been identified yet. Connect to one with `dial`",
    );
    assert_reason(
        Scenario::new().discover([1]),
        "the only known peer has not been identified yet. Connect to it with `dial`",
    );

    let dial_failed = |number| Event::Node(NodeEvent::DialFailed { peer: peer_id(number), failure: Failure::Refused });
    assert_reason(
        Scenario::new().discover(1..=3).apply_each(1..=3, dial_failed),
        "all 3 known peers are unreachable. Check that they are running, then `dial` one",
    );
    assert_reason(
        Scenario::new().discover([1]).apply_each([1], dial_failed),
        "the only known peer is unreachable. Check that it is running, \
         then `dial` it",
    );
    assert_reason(
        Scenario::new().discover(1..=6).identify([1], &[lan]).identify(2..=4, &[]),
        "none of the 6 known peers is in the routing table (3 clients, 1 in another DHT, 2 not identified). Wait \
         for a server that supports /ipfs/kad/1.0.0, or start kadscope with --network ipfs-lan to join \
         /ipfs/lan/kad/1.0.0",
    );
    assert_reason(
        Scenario::new().discover(1..=3).identify(1..=2, &[PROTOCOL]),
        "none of the 3 known peers is in the routing table (2 servers, 1 not identified). Use `add` to add a server \
         and its address",
    );
    Scenario::new().discover([1]).start(Kind::Closest, "k", []).with_table([1]).finish().assert_failure(
        "closest k: no answer. No peers to query: the routing table was empty. It now has 1 peer; try again",
    );
    Scenario::new().with_table([1]).start(Kind::Bootstrap, peer_id(0).to_bytes(), [1]).time_out().assert_failure(
        "bootstrap: no answer. The query ended before any request was sent. The query timed \
         out after 60 s",
    );
}

#[test]
fn failed_bootstrap_counts_requests_not_peers() {
    let next_lookup_request = |number| {
        let request = rpc(RpcKind::FindNode, number, Phase::Asked { after_dial: false });
        Event::Node(NodeEvent::Rpc(Rpc { key: Some(Key::new("a place in a bucket")), ..request }))
    };
    let bootstrap = Scenario::new().with_table(1..=3).start(Kind::Bootstrap, peer_id(0).to_bytes(), 1..=3);
    bootstrap.fail(RpcKind::FindNode, 1..=3, TIMEOUT).apply_each(1..=3, next_lookup_request).time_out().assert_failure(
        "bootstrap: no answer. No response to 6 requests; 3 failed (timed out). The query timed out (60 s per \
         phase, 80 s in total)",
    );
}

#[test]
fn query_without_response_explains_why() {
    start_get().fail(RpcKind::GetValue, 1..=5, TIMEOUT).finish().assert_failure(
        "get k: not found. No response from 5 peers (timed out). Use `dial` to check whether they are reachable",
    );
    start_get()
        .fail(RpcKind::GetValue, 1..=3, Failure::Refused)
        .fail(RpcKind::GetValue, 4..=5, TIMEOUT)
        .finish()
        .assert_failure(
            "get k: not found. No response from 5 peers. Most common failure (3 requests): connection refused. Use \
             `dial` to check whether they are reachable",
        );
    start_get().fail(RpcKind::GetValue, 1..=5, Failure::NoListener).finish().assert_failure(
        "get k: not found. No response from 5 peers. Failure reason: peer not running. Use `dial` \
         to check whether they are reachable",
    );
    start_get().fail(RpcKind::GetValue, [1], Failure::Other("I/O is odd...".to_owned())).finish().assert_failure(
        "get k: not found. No response from 1 peer. Failure reason: I/O is odd. Use `dial` to check whether it is \
         reachable",
    );
    start_get()
        .fail(RpcKind::GetValue, [1], Failure::Other(String::new()))
        .request(RpcKind::GetValue, [2, 3])
        .finish()
        .assert_failure(
            "get k: not found. No response from 3 peers; 1 failed. Failure reason: no reason given. Use `dial` to \
             check whether they are reachable",
        );
    start_get()
        .request(RpcKind::GetValue, [1])
        .finish()
        .assert_failure("get k: not found. No response from 1 peer. Use `dial` to check whether it is reachable");
    start_get()
        .request(RpcKind::GetValue, 1..=3)
        .time_out()
        .assert_failure("get k: not found. No response from 3 peers. The query timed out after 60 s");
    start_get()
        .fail(RpcKind::GetValue, [1], Failure::Other("\u{1b}[31m odd\u{202e}".to_owned()))
        .finish()
        .assert_failure(
            "get k: not found. No response from 1 peer. Failure reason: [31m odd. Use `dial` to check whether it is \
             reachable",
        );
    start_get()
        .fail(
            RpcKind::GetValue,
            [1],
            Failure::Other(format!("x{}", "I/O error during a Kademlia RPC query: x".repeat(49))),
        )
        .finish()
        .assert_failure(
            "get k: not found. No response from 1 peer. Failure reason: xI/O error during a Kademlia RPC query: xI/O \
             error during a Kademlia RPC query: …. Use `dial` to check whether it is reachable",
        );
}

#[test]
fn client_is_not_counted_as_failed() {
    start_get().fail(RpcKind::GetValue, 1..=2, Failure::NoProtocol).finish().assert_failure(
        "get k: not found. No response from 2 peers, which do not serve this DHT. Peers must be in server mode and use \
         the same --protocol",
    );
    start_get()
        .respond(RpcKind::GetValue, 1..=3)
        .fail(RpcKind::GetValue, [4], Failure::NoProtocol)
        .fail(RpcKind::GetValue, [5], TIMEOUT)
        .finish()
        .assert_failure(
            "get k: not found. 3 peers responded but returned no value; 1 failed (timed out), 1 does not serve this \
             DHT",
        );
}

#[test]
fn late_response_is_mentioned_but_does_not_count() {
    let response = Phase::Answered { closer: vec![], unroutable: 0 };
    let scenario = start_get().request(RpcKind::GetValue, 1..=3).time_out();
    let scenario = scenario.late_rpcs(RpcKind::GetValue, [1], &response);
    scenario.assert_failure(
        "get k: not found. No response from 3 peers. The query timed out after 60 s. 1 response arrived too late and \
         was ignored",
    );

    let scenario = scenario.late_rpcs(RpcKind::GetValue, [2], &response);
    let scenario = scenario.late_rpcs(RpcKind::GetValue, [3], &Phase::Failed { failure: TIMEOUT });
    scenario.assert_failure(
        "get k: not found. No response from 3 peers. The query timed out after 60 s. 2 responses arrived too late and \
         were ignored",
    );

    let scenario = start_get().find_value([1], "v").request(RpcKind::GetValue, [2]).finish();
    scenario.late_rpcs(RpcKind::GetValue, [2], &response).assert_success("get k: v (found at 1 peer)");
}

#[test]
fn successful_query_names_the_local_fault_that_cost_it_peers() {
    Scenario::new()
        .start(Kind::Put, "k", 1..=5)
        .fail_dial(RpcKind::FindNode, 3..=5, Failure::OpenFiles(64))
        .respond(RpcKind::FindNode, 1..=2)
        .respond(RpcKind::PutValue, 1..=2)
        .finish()
        .assert_success(
            "put k: acknowledged by 2 of 2 peers. This node could not dial 3 peers: open file limit of 64 reached \
             (`ulimit -n`); each connection uses one file",
        );
}

#[test]
fn peer_that_took_nearly_all_of_the_time_is_named() {
    let answered = Phase::Answered { closer: vec![], unroutable: 0 };
    let result = |peer_count: u8, slow_count: u8| {
        let all = 1..=peer_count;
        let started = Scenario::new().with_table(all.clone()).start(Kind::Closest, "k", all.clone());
        let requested = started.request(RpcKind::FindNode, all);
        let mut waiting = requested.rpcs(RpcKind::FindNode, slow_count + 1..=peer_count, &answered);
        waiting.now += 5_000_000;
        waiting
            .rpcs(RpcKind::FindNode, 1..=slow_count, &answered)
            .finish_with_closest(peer_ids(1..=peer_count))
            .result_text()
    };

    let text = result(3, 1);
    assert!(text.ends_with(&format!("nearly all of it waiting for {}", crate::dht::short_id(&peer_id(1)))), "{text}");

    let started = Scenario::new().with_table(1..=3).start(Kind::Get, "k", 1..=3);
    let mut waiting = started.request(RpcKind::GetValue, 1..=3).rpcs(RpcKind::GetValue, 2..=3, &answered);
    waiting.now += 5_000_000;
    let miss = waiting.rpcs(RpcKind::GetValue, 1..=1, &answered).finish().result_text();
    assert!(miss.contains("returned no value. Took 5.0 s, nearly all of it waiting for"), "{miss}");

    // Neither of two slow peers is to blame, and beside a single peer, the delay could be this node's own.
    for text in [result(3, 2), result(1, 1)] {
        assert!(!text.contains("waiting for"), "{text}");
    }
}
