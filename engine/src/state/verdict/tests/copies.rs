//! Verdicts on which of the peers closest to a key hold it.

use super::*;
use crate::dht::{Copies, CopyKind, HeldCopy};

fn has(number: u8) -> HeldCopy {
    HeldCopy { has: true, value: Some(b"v".to_vec()), ..HeldCopy::none(id(number)) }
}

fn has_not(number: u8) -> HeldCopy {
    HeldCopy::none(id(number))
}

fn silent(number: u8) -> HeldCopy {
    HeldCopy::unknown(id(number), Failure::TimedOut)
}

/// Returns the result with these closest peers.
fn said(
    what: CopyKind,
    closest: Vec<HeldCopy>,
    providers: Vec<(PeerId, Option<Failure>)>,
    here: bool,
) -> (bool, Code, String) {
    let case = Case::nothing().table(1..=20).start(what.kind(), "k", 1..=20).answered(RpcKind::FindNode, 1..=20);
    let copies = Box::new(Copies { what, closest, here, providers });
    let case = case.end_with(false, vec![]).hear(Event::Copies { query: ID, key: Key::new("k"), copies });
    let query = case.state.queries.get(ID).expect("it is kept");
    (case.verdict().is_ok(), case.verdict().code, query.said().expect("it has ended"))
}

fn value(closest: Vec<HeldCopy>) -> (bool, Code, String) {
    said(CopyKind::Value, closest, vec![], false)
}

#[test]
fn one_holder_makes_copies_succeed() {
    for (closest, here, ok, code, words) in [
        (vec![has(1), has(2)], false, true, Code::Ok, "held by 2 of the 2 closest"),
        (vec![has(1), has_not(2), silent(3)], false, true, Code::Ok, "held by 1 of the 2 closest that responded"),
        (vec![has_not(1), has_not(2)], false, false, Code::NotFound, "held by none of the 2 closest"),
        (vec![has_not(1), silent(2)], false, false, Code::NotFound, "held by none of the 1 closest that responded"),
        (vec![silent(1), silent(2)], false, false, Code::NoAnswer, "none of the 2 closest responded"),
        (vec![has_not(1)], true, false, Code::KeptHere, "held by none of the 1 closest; this node has it"),
    ] {
        let result = said(CopyKind::Value, closest, vec![], here);
        assert_eq!((result.0, result.1), (ok, code), "{words}");
        assert!(result.2.starts_with(&format!("copies k: {words}")), "{}", result.2);
    }
}

#[test]
fn peers_with_minority_value_are_listed() {
    let other = HeldCopy { value: Some(b"w".to_vec()), ..has(3) };
    let (ok, _, words) = value(vec![has(1), has(2), other]);
    assert!(ok && words.ends_with("has a different value than most"), "{words}");
}

#[test]
fn providers_are_counted_with_unreachable_ones() {
    let knows =
        |number, providers: Vec<u8>| HeldCopy { has: true, providers: ids(providers), ..HeldCopy::none(id(number)) };
    let refused = Some(Failure::Refused);
    for (closest, providers, words) in [
        (vec![knows(1, vec![5]), has_not(2)], vec![(id(5), None)], "1 of the 2 closest knows 1 provider; "),
        (
            vec![knows(1, vec![5])],
            vec![(id(5), refused.clone())],
            "1 of the 1 closest knows 1 provider, which is unreachable",
        ),
        (
            vec![knows(1, vec![5, 6]), knows(2, vec![6])],
            vec![(id(5), refused.clone()), (id(6), None)],
            "2 of the 2 closest know at least one of 2 providers, 1 knows all (1 unreachable)",
        ),
        (
            vec![HeldCopy { more_providers: 40, ..knows(1, vec![5, 6]) }],
            vec![(id(5), refused)],
            "1 of the 1 closest knows 42 providers (1 of them dialed, 1 unreachable)",
        ),
    ] {
        let (_, _, text) = said(CopyKind::Provider, closest, providers, false);
        assert!(text.starts_with(&format!("copies --providers k: {words}")), "{text}");
    }
}
