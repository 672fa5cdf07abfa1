//! Tests for the verdicts on `copies`.

use super::*;
use crate::event::{CopyReport, PeerCopy, RecordKind};

fn holder(number: u8) -> PeerCopy {
    PeerCopy { has_record: true, value: Some(b"v".to_vec()), ..PeerCopy::empty(peer_id(number)) }
}

fn non_holder(number: u8) -> PeerCopy {
    PeerCopy::empty(peer_id(number))
}

fn unresponsive(number: u8) -> PeerCopy {
    PeerCopy::failed(peer_id(number), Failure::TimedOut)
}

/// Runs a `copies` query that ends with the given findings.
fn run_copies(copies: CopyReport) -> Scenario {
    Scenario::new()
        .with_table(1..=20)
        .start(copies.kind.query_kind(), "k", 1..=20)
        .respond(RpcKind::FindNode, 1..=20)
        .finish()
        .apply(Event::Copies { query: QUERY_ID, key: Key::new("k"), copies: Box::new(copies) })
}

#[test]
fn one_holder_makes_copies_succeed() {
    for (closest, here, is_ok, code, expected) in [
        (vec![holder(1), holder(2)], false, true, OutcomeCode::Ok, "held by 2 of the 2 closest"),
        (
            vec![holder(1), non_holder(2), unresponsive(3)],
            false,
            true,
            OutcomeCode::Ok,
            "held by 1 of the 2 closest that responded",
        ),
        (vec![non_holder(1), non_holder(2)], false, false, OutcomeCode::NotFound, "held by none of the 2 closest"),
        (
            vec![non_holder(1), unresponsive(2)],
            false,
            false,
            OutcomeCode::NotFound,
            "held by none of the 1 closest that responded",
        ),
        (
            vec![unresponsive(1), unresponsive(2)],
            false,
            false,
            OutcomeCode::NoResponse,
            "none of the 2 closest responded",
        ),
        (
            vec![non_holder(1)],
            true,
            false,
            OutcomeCode::StoredLocallyOnly,
            "held by none of the 1 closest; this node holds a copy",
        ),
    ] {
        let scenario = run_copies(CopyReport::new(RecordKind::Value, closest, here));
        let text = scenario.result_text();
        assert_eq!(scenario.verdict().is_ok(), is_ok, "{text}");
        assert_eq!(scenario.verdict().code, code, "{text}");
        assert!(text.starts_with(&format!("copies k: {expected}")), "{text}");
    }
}

#[test]
fn peers_with_minority_value_are_listed() {
    let other = PeerCopy { value: Some(b"w".to_vec()), ..holder(3) };
    let closest = vec![holder(1), holder(2), other];
    let scenario = run_copies(CopyReport::new(RecordKind::Value, closest, false));

    let text = scenario.result_text();
    assert!(scenario.verdict().is_ok(), "{text}");
    assert!(text.ends_with("disagrees with the majority"), "{text}");
}

#[test]
fn providers_are_counted_with_unreachable_ones() {
    let knows = |number, providers: Vec<u8>| PeerCopy {
        has_record: true,
        providers: peer_ids(providers),
        ..PeerCopy::empty(peer_id(number))
    };
    let refused = Some(Failure::Refused);
    for (closest, providers, expected) in [
        (
            vec![knows(1, vec![5]), non_holder(2)],
            vec![(peer_id(5), None)],
            "1 of the 2 closest knows 1 provider; 1 of 1 reachable; ",
        ),
        (
            vec![knows(1, vec![5])],
            vec![(peer_id(5), refused.clone())],
            "1 of the 1 closest knows 1 provider; 0 of 1 reachable; keJovT is unreachable: connection refused",
        ),
        (
            vec![knows(1, vec![5, 6]), knows(2, vec![6])],
            vec![(peer_id(5), refused.clone()), (peer_id(6), None)],
            "2 of the 2 closest know at least one of 2 providers, and 1 knows all of them; 1 of 2 reachable; keJovT is unreachable",
        ),
        (
            vec![PeerCopy { more_providers: 40, ..knows(1, vec![5, 6]) }],
            vec![(peer_id(5), refused)],
            "1 of the 1 closest knows 42 providers; 0 of 1 reachable; keJovT is unreachable: connection refused; 41 more were not dialed",
        ),
    ] {
        let text =
            run_copies(CopyReport { providers, ..CopyReport::new(RecordKind::Provider, closest, false) }).result_text();
        assert!(text.starts_with(&format!("copies --providers k: {expected}")), "{text}");
    }
}
