//! Tests for the verdicts on `copies`.

use super::*;
use crate::dht::{Copies, CopyKind, HeldCopy};

fn holder(number: u8) -> HeldCopy {
    HeldCopy { has: true, value: Some(b"v".to_vec()), ..HeldCopy::none(peer_id(number)) }
}

fn non_holder(number: u8) -> HeldCopy {
    HeldCopy::none(peer_id(number))
}

fn unresponsive(number: u8) -> HeldCopy {
    HeldCopy::unknown(peer_id(number), Failure::TimedOut)
}

/// Runs a `copies` query that ends with the given findings.
fn run_copies(copies: Copies) -> Scenario {
    Scenario::new()
        .with_table(1..=20)
        .start(copies.what.kind(), "k", 1..=20)
        .respond(RpcKind::FindNode, 1..=20)
        .finish()
        .apply(Event::Copies { query: QUERY_ID, key: Key::new("k"), copies: Box::new(copies) })
}

#[test]
fn one_holder_makes_copies_succeed() {
    for (closest, here, is_ok, code, expected) in [
        (vec![holder(1), holder(2)], false, true, Code::Ok, "held by 2 of the 2 closest"),
        (
            vec![holder(1), non_holder(2), unresponsive(3)],
            false,
            true,
            Code::Ok,
            "held by 1 of the 2 closest that responded",
        ),
        (vec![non_holder(1), non_holder(2)], false, false, Code::NotFound, "held by none of the 2 closest"),
        (
            vec![non_holder(1), unresponsive(2)],
            false,
            false,
            Code::NotFound,
            "held by none of the 1 closest that responded",
        ),
        (vec![unresponsive(1), unresponsive(2)], false, false, Code::NoAnswer, "none of the 2 closest responded"),
        (vec![non_holder(1)], true, false, Code::KeptHere, "held by none of the 1 closest; this node has it"),
    ] {
        let scenario = run_copies(Copies { what: CopyKind::Value, closest, here, providers: vec![] });
        let text = scenario.result_text();
        assert_eq!(scenario.verdict().is_ok(), is_ok, "{text}");
        assert_eq!(scenario.verdict().code, code, "{text}");
        assert!(text.starts_with(&format!("copies k: {expected}")), "{text}");
    }
}

#[test]
fn peers_with_minority_value_are_listed() {
    let other = HeldCopy { value: Some(b"w".to_vec()), ..holder(3) };
    let closest = vec![holder(1), holder(2), other];
    let scenario = run_copies(Copies { what: CopyKind::Value, closest, here: false, providers: vec![] });

    let text = scenario.result_text();
    assert!(scenario.verdict().is_ok(), "{text}");
    assert!(text.ends_with("has a different value than most"), "{text}");
}

#[test]
fn providers_are_counted_with_unreachable_ones() {
    let knows = |number, providers: Vec<u8>| HeldCopy {
        has: true,
        providers: peer_ids(providers),
        ..HeldCopy::none(peer_id(number))
    };
    let refused = Some(Failure::Refused);
    for (closest, providers, expected) in [
        (vec![knows(1, vec![5]), non_holder(2)], vec![(peer_id(5), None)], "1 of the 2 closest knows 1 provider; "),
        (
            vec![knows(1, vec![5])],
            vec![(peer_id(5), refused.clone())],
            "1 of the 1 closest knows 1 provider, which is unreachable",
        ),
        (
            vec![knows(1, vec![5, 6]), knows(2, vec![6])],
            vec![(peer_id(5), refused.clone()), (peer_id(6), None)],
            "2 of the 2 closest know at least one of 2 providers, 1 knows all (1 unreachable)",
        ),
        (
            vec![HeldCopy { more_providers: 40, ..knows(1, vec![5, 6]) }],
            vec![(peer_id(5), refused)],
            "1 of the 1 closest knows 42 providers (1 of them dialed, 1 unreachable)",
        ),
    ] {
        let text = run_copies(Copies { what: CopyKind::Provider, closest, here: false, providers }).result_text();
        assert!(text.starts_with(&format!("copies --providers k: {expected}")), "{text}");
    }
}
