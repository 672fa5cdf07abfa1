//! Tests for the verdicts on providers and peers, for the truncation of long texts, and for the remembered keys.

use super::*;
use crate::{
    dht::StoredRecord,
    event::{CommandId, CopyReport, PeerCopy, ProviderCheck, RecordKind},
};

#[test]
fn provide_counts_peers_that_were_told() {
    let start =
        || Scenario::new().with_table(1..=20).start(Kind::Provide, "k", 1..=20).respond(RpcKind::FindNode, 1..=20);
    start()
        .request(RpcKind::AddProvider, 1..=20)
        .finish()
        .assert_success("provide k: told 20 peers that this node has it (no reply is expected)");
    start()
        .request(RpcKind::AddProvider, 1..=18)
        .rpcs(RpcKind::AddProvider, [19, 20], &Phase::NotSent)
        .finish()
        .assert_success(
            "provide k: told 18 peers that this node has it (no reply is expected), 2 skipped \
             (connection closed)",
        );
    start()
        .request(RpcKind::AddProvider, 1..=18)
        .fail_dial(RpcKind::AddProvider, [19, 20], Failure::Refused)
        .finish()
        .assert_success(
            "provide k: told 18 peers that this node has it (no reply is expected), failed to reach 2 \
             more (connection refused)",
        );
    start().fail_dial(RpcKind::AddProvider, 1..=20, Failure::Refused).finish().assert_failure(
        "provide k: noted here only. 20 peers responded, but the announcement could not be delivered (connection \
         refused). Run `provide` again",
    );
    start().rpcs(RpcKind::AddProvider, 1..=20, &Phase::NotSent).finish().assert_failure(
        "provide k: noted here only. 20 peers responded, but their connections closed before the announcement was \
         sent. Run `provide` again",
    );
    start().rpcs(RpcKind::AddProvider, [1], &Phase::NotSent).finish().assert_failure(
        "provide k: noted here only. 1 peer responded, but its connection closed before the announcement was sent. Run \
         `provide` again",
    );
    start()
        .time_out()
        .assert_failure("provide k: noted here only. 20 peers responded, but nothing was sent within 60 s. Try again");
    Scenario::new().start(Kind::Provide, "k", []).finish().assert_failure(
        "provide k: noted here only. No peers to query. Connect to one with `dial`, or start with --peer",
    );
}

#[test]
fn providers_are_counted_and_listed() {
    let found = |numbers: Vec<u8>| {
        let scenario = Scenario::new().start(Kind::Providers, "k", 1..=20).respond(RpcKind::GetProviders, 1..=20);
        scenario.apply_each(numbers, |number| {
            Event::Node(NodeEvent::ProviderFound { query: QUERY_ID, peer: peer_id(number) })
        })
    };
    found(vec![]).finish().assert_failure("providers k: none known. 20 peers responded but returned no providers");
    found(vec![0]).finish().assert_success("providers k: this peer (1xG4Cw)");
    found(vec![0, 3]).finish().assert_success("providers k: this peer and 1 peer (bg4WzE)");
    found((1..=8).collect())
        .finish()
        .assert_success("providers k: 8 peers (c6LSK4, ZoC3xp, WyXkF7, emRaJE, bg4WzE and 3 more)");
}

#[test]
fn providers_that_are_gone_come_last_and_are_marked() {
    Scenario::new()
        .start(Kind::Providers, "k", 1..=8)
        .respond(RpcKind::GetProviders, [3])
        .fail_dial(RpcKind::GetProviders, [1, 2, 4, 5, 6, 7, 8], Failure::Refused)
        .apply_each(1..=8, |number| Event::Node(NodeEvent::ProviderFound { query: QUERY_ID, peer: peer_id(number) }))
        .finish()
        .assert_success(
            "providers k: 8 peers (bg4WzE, c6LSK4 [unreachable], ZoC3xp [unreachable], WyXkF7 [unreachable], emRaJE \
             [unreachable] and 3 more). 7 of them left or did not respond",
        );
}

#[test]
fn closest_and_bootstrap_count_responses() {
    let closest = || Scenario::new().start(Kind::Closest, peer_id(9).to_bytes(), 1..=20);
    closest()
        .respond(RpcKind::FindNode, 1..=20)
        .finish_with_closest(peer_ids(1..=20))
        .assert_success("closest peer BzuCka: 20 found, 20 of 20 queried peers responded. Target peer found");
    closest()
        .respond(RpcKind::FindNode, 1..=4)
        .fail(RpcKind::FindNode, 5..=6, TIMEOUT)
        .finish_with_outcome(Outcome { timed_out: true, closest: peer_ids(1..=4), ..Outcome::default() })
        .assert_success(
            "closest peer BzuCka: 4 found, 4 of 6 queried peers responded, 2 failed (timed out). The query timed \
             out after 60 s. The target peer is known but did not respond",
        );
    closest().fail(RpcKind::FindNode, 1..=2, TIMEOUT).finish().assert_failure(
        "closest peer BzuCka: no answer. No response from 2 peers (timed out). Use `dial` to check whether they are \
         reachable",
    );

    let bootstrap = || Scenario::new().with_table(1..=20).start(Kind::Bootstrap, peer_id(0).to_bytes(), 1..=20);
    bootstrap()
        .respond(RpcKind::FindNode, 1..=20)
        .finish()
        .assert_success("bootstrap: 20 of 20 requests answered, 20 peers in the routing table");
    bootstrap()
        .respond(RpcKind::FindNode, 1..=19)
        .fail(RpcKind::FindNode, [20], TIMEOUT)
        .finish()
        .assert_success("bootstrap: 19 of 20 requests answered, 1 failed (timed out), 20 peers in the routing table");
    bootstrap().fail(RpcKind::FindNode, 1..=3, TIMEOUT).finish().assert_failure(
        "bootstrap: no answer. No response from 3 peers (timed out). Use `dial` to check whether they are reachable",
    );
}

#[test]
fn long_texts_are_truncated_and_bytes_are_hex() {
    Scenario::new()
        .start(Kind::Get, "x".repeat(60_000), [])
        .find_value([0], "v")
        .finish()
        .assert_success("get xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx…: v (found here)");
    Scenario::new()
        .start(Kind::Get, vec![0xff; 60_000], [])
        .find_value([0], "v")
        .finish()
        .assert_success("get 0xffffffffffffffffffffffffffffffffffffffffffffffffffffffffff…: v (found here)");

    let scenario = Scenario::new().apply(Event::Command { command_id: CommandId(1), line: "x".repeat(60_000) });
    let text = scenario.state.notices.last().expect("there should be a notice").kind.text();
    assert_eq!(text.chars().count(), 201, "{text}");

    let scenario = scenario.apply(Event::Notice { warning: Warning::ListenerClosed("broken".to_owned()) });
    assert!(
        scenario.state.notices.last().is_some_and(|notice| notice.kind.tone() == crate::state::notices::Tone::Problem),
        "the notice has a bad tone"
    );
}

#[test]
fn oldest_key_is_dropped_and_own_id_is_never_kept() {
    let scenario = Scenario::new().start(Kind::Bootstrap, peer_id(0).to_bytes(), []);
    assert!(scenario.state.known_keys.is_empty());

    let scenario = scenario.apply_each((0..501u32).rev(), |number| {
        Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord::new(Key::new(format!("{number:03}")), 1))))
    });
    assert_eq!(scenario.state.known_keys.len(), 500);
    assert!(!scenario.state.known_keys.contains(&Key::new("500")));
    assert!(scenario.state.known_keys.iter().is_sorted());
    assert!(scenario.state.known_keys.contains(&Key::new("000")));
}

#[test]
fn long_key_with_special_characters_is_truncated() {
    let long = |text: &str| text.chars().cycle().take(400).collect::<String>();
    for (key, shown) in [
        (
            long("say \"漢字\", it's \\ new "),
            "say \"漢字\", it's \\ new say \"漢字\", it's \\ new say \"漢字\", it's \\ n…",
        ),
        (long("say \"漢字\", it's\nnew "), "0x7361792022e6bca2e5ad97222c20697427730a6e6577207361792022e6…"),
    ] {
        Scenario::new()
            .with_table(1..=20)
            .start(Kind::Get, key, 1..=20)
            .respond(RpcKind::GetValue, 1..=20)
            .finish()
            .assert_failure(&format!("get {shown}: not found. 20 peers responded but returned no value"));
    }
}

#[test]
fn every_outcome_code_occurs() {
    let unseen = Event::Node(NodeEvent::QueryFinished {
        query: QUERY_ID,
        asked: 3,
        answered: 3,
        failed: 0,
        outcome: Outcome { unseen: true, ..Outcome::default() },
    });
    let strict = || Scenario::new().with_table(1..=20).with_quorum(Quorum::All).start(Kind::Get, "k", 1..=20);
    let closest = || start_put().respond(RpcKind::FindNode, 1..=20);
    let finish = |scenario: Scenario| scenario.finish_with_closest(peer_ids(1..=20));
    // This key contains a peer ID whose bytes are valid text.
    let ipns = format!("/ipns/\0$\u{8}\u{1}\u{12} {}", "a".repeat(32));
    let holder = PeerCopy { has_record: true, providers: peer_ids([5]), ..PeerCopy::empty(peer_id(1)) };
    let copies = CopyReport { needs_reachable: true, ..CopyReport::new(RecordKind::Provider, vec![holder], false) };
    let copies = Box::new(copies.with_checks(vec![ProviderCheck::from_failure(peer_id(5), Failure::Refused)]));
    let health_check = Scenario::new().with_table(1..=20).start(Kind::ProviderCopies, "k", 1..=20).finish();
    let cases = vec![
        (health_check.apply(Event::Copies { query: QUERY_ID, key: Key::new("k"), copies }), OutcomeCode::NotReachable),
        (finish(start_get().find_value([1], "v")), OutcomeCode::Ok),
        (
            finish(Scenario::new().with_table(1..=20).start(Kind::Get, ipns.as_str(), 1..=20).find_value([1], "v")),
            OutcomeCode::Invalid,
        ),
        (finish(start_get().respond(RpcKind::GetValue, 1..=20)), OutcomeCode::NotFound),
        (finish(Scenario::new().start(Kind::Get, "k", [])), OutcomeCode::NoneQueried),
        (finish(start_get().fail(RpcKind::GetValue, 1..=3, TIMEOUT)), OutcomeCode::NoResponse),
        (start_get().request(RpcKind::GetValue, 1..=3).time_out(), OutcomeCode::TimedOut),
        (start_put().respond(RpcKind::FindNode, 1..=3).finish(), OutcomeCode::StoredLocallyOnly),
        (
            closest()
                .fail(RpcKind::PutValue, 1..=20, STREAM_CLOSED)
                .finish_and_check((1..=20).map(|number| (number, StoreCheck::Missing))),
            OutcomeCode::Refused,
        ),
        (finish(closest().fail(RpcKind::PutValue, 1..=20, STREAM_CLOSED)), OutcomeCode::StoredLocallyOnly),
        (
            closest().fail(RpcKind::PutValue, 1..=20, STREAM_CLOSED).finish_and_check([(1, StoreCheck::Same)]),
            OutcomeCode::Ok,
        ),
        (
            finish(closest().fail(RpcKind::PutValue, 1..=19, STREAM_CLOSED).fail(RpcKind::PutValue, [20], TIMEOUT)),
            OutcomeCode::StoredLocallyOnly,
        ),
        (finish(strict().find_value([1], "v").respond(RpcKind::GetValue, 1..=20)), OutcomeCode::QuorumMissed),
        (start_get().apply(unseen), OutcomeCode::Unseen),
        (finish(start_get().fail_dial(RpcKind::GetValue, 1..=3, Failure::OpenFiles(64))), OutcomeCode::OpenFiles),
    ];
    for (scenario, code) in &cases {
        assert_eq!(scenario.verdict().code, *code, "{:?}", scenario.verdict());
    }
    let covered: Vec<_> = cases.iter().map(|(_, code)| *code).collect();
    let missing: Vec<_> = OutcomeCode::ALL.into_iter().filter(|code| !covered.contains(code)).collect();
    assert_eq!(missing, [OutcomeCode::NotChecked, OutcomeCode::Failed], "only these are never the code of a query");
}
