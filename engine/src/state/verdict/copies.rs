//! Verdicts on which of the peers closest to a key hold it.

use std::{collections::BTreeSet, fmt::Write as _};

use super::{failed, failures::no_response, ok};
use crate::{
    dht::{
        Copies, CopyKind, Failure, HeldCopy, PeerId, SignedValue, Verdict, Way, tails, times, value_in_words,
        verdict::Code,
    },
    state::{Query, State},
};

/// Peers listed per reason.
const MAX_NAMED: usize = 3;

/// Returns the verdict on a query whose closest peers are being asked, or were.
pub(super) fn found(query: &Query, state: &State) -> Verdict {
    let Some(copies) = &query.copies else {
        if query.is_being_checked() {
            return ok(format!("querying each of the {} closest peers", query.outcome.unconfirmed.len()));
        }
        return failed("no answer", no_response(query, state));
    };
    let best = copies.best_value(&query.key, query.started_at).and_then(|value| SignedValue::of(&query.key, value));
    let flaw = best.and_then(|signed| signed.flaw(query.started_at));
    let code = match (copies.held(), copies.here) {
        (1.., _) if flaw.is_some() => Code::Invalid,
        (1.., _) => Code::Ok,
        (0, true) => Code::KeptHere,
        (0, false) if copies.answering() == 0 => Code::NoAnswer,
        (0, false) => Code::NotFound,
    };
    Verdict { code, text: count(copies) + &exceptions(query, copies, state) + &expired(query, state) }
}

/// Returns how many copies had expired when the last peer responded; empty if none had.
fn expired(query: &Query, state: &State) -> String {
    let rounds = state.copies.of(&query.key, CopyKind::Value).filter(|rounds| rounds.last.query == query.id);
    let text = rounds.and_then(|rounds| state.known_copies(&query.key).expired(rounds.last.at));
    text.map_or_else(String::new, |text| format!("; {text}"))
}

/// Returns how many hold it.
fn count(copies: &Copies) -> String {
    let (of, known) = (copies.answering(), copies.named_providers());
    let is_silent = copies.closest.iter().any(|copy| copy.failure.is_some());
    let those = format!("of the {of} closest{}", if is_silent { " that responded" } else { "" });
    let providers = times(known, "provider");
    let mut text = match (copies.what, copies.held()) {
        _ if of == 0 => format!("none of the {} closest responded", copies.closest.len()),
        (CopyKind::Value, 0) => format!("held by none {those}"),
        (CopyKind::Value, n) => format!("held by {n} {those}"),
        (CopyKind::Provider, 0) => format!("none {those} knows a provider"),
        (CopyKind::Provider, 1) => format!("1 {those} knows {providers}"),
        (CopyKind::Provider, n) if copies.knowing_all() < n => {
            let all = copies.knowing_all();
            format!(
                "{n} {those} know at least one of {providers}, {all} {} all",
                if all == 1 { "knows" } else { "know" }
            )
        }
        (CopyKind::Provider, n) => format!("{n} {those} know {providers}"),
    };
    let dialed = copies.providers.len();
    let reach: Vec<&str> = copies.providers.iter().filter_map(|(_, failure)| failure.as_ref()).map(reach).collect();
    let counts = REACH.iter().map(|one| (reach.iter().filter(|other| *other == one).count(), one));
    let counts: Vec<String> = counts.filter(|(n, _)| *n > 0).map(|(n, one)| format!("{n} {one}")).collect();
    match reach[..] {
        [] => {}
        [one] if known == 1 && dialed == 1 => _ = write!(text, ", which is {one}"),
        _ if dialed == known => _ = write!(text, " ({})", counts.join(", ")),
        _ => _ = write!(text, " ({dialed} of them dialed, {})", counts.join(", ")),
    }
    text
}

/// How a provider that this node did not reach may still be reached by others.
const REACH: [&str; 4] = [
    "unreachable",
    "reachable only through a relay",
    "reachable only over transports that kadscope lacks",
    "without a known address",
];

fn reach(failure: &Failure) -> &'static str {
    match failure {
        Failure::NoTransport(ways) if ways.contains(&Way::Relay) => REACH[1],
        Failure::NoTransport(ways) if !ways.contains(&Way::Spoken) => REACH[2],
        Failure::NoAddress => REACH[3],
        _ => REACH[0],
    }
}

/// Lists the peers that hold something else, or nothing.
fn exceptions(query: &Query, copies: &Copies, state: &State) -> String {
    let mut text = String::new();
    let best = copies.best_value(&query.key, query.started_at);
    if copies.here {
        let own = state.records.value_of(&query.key).and_then(|record| record.value.as_deref());
        match (copies.what, own.filter(|own| best.is_some_and(|best| best != *own))) {
            (CopyKind::Value, None) => text.push_str("; this node has it"),
            (CopyKind::Value, Some(own)) => {
                let own = value_in_words(&query.key, own, query.started_at);
                let _ = write!(text, "; this node has another value: {own}");
                if let Some(theirs) = best.and_then(|best| SignedValue::of(&query.key, best)) {
                    let _ = write!(text, "; the peers' value: {}", theirs.in_words(query.started_at));
                }
            }
            (CopyKind::Provider, _) => text.push_str("; this node knows a provider"),
        }
    }
    let is_new = |peer: &PeerId| query.truth.as_ref().is_some_and(|truth| truth.later.contains(peer));
    let has_none = |copy: &HeldCopy| !copy.has && copy.failure.is_none();
    let (no_copy_one, no_copy) = match copies.what {
        CopyKind::Value => ("does not have it", "do not have it"),
        CopyKind::Provider => ("does not know any", "do not know any"),
    };
    let mut say = |is: &dyn Fn(&HeldCopy) -> bool, one: &str, more: &str| {
        let peers: Vec<PeerId> = copies.closest.iter().filter(|copy| is(copy)).map(|copy| copy.peer).collect();
        if !peers.is_empty() {
            let verb = if peers.len() == 1 { one } else { more };
            let _ = write!(text, "; {} {verb}", tails(&peers, MAX_NAMED, 0));
        }
    };
    let other = |copy: &HeldCopy| copy.value.clone().filter(|value| Some(value.as_slice()) != best);
    let in_short = |copy: &HeldCopy| Some(SignedValue::of(&query.key, &other(copy)?)?.in_short(query.started_at));
    for signed in copies.closest.iter().filter_map(in_short).collect::<BTreeSet<_>>() {
        let is_same = |copy: &HeldCopy| in_short(copy).is_some_and(|other| other == signed);
        say(&is_same, &format!("has {signed}"), &format!("have {signed}"));
    }
    say(
        &|copy| other(copy).is_some() && in_short(copy).is_none(),
        "has a different value than most",
        "have different values than most",
    );
    if copies.held() > 0 {
        say(&|copy| has_none(copy) && !is_new(&copy.peer), no_copy_one, no_copy);
    }
    let new = "started after it was stored";
    say(&|copy| has_none(copy) && is_new(&copy.peer), new, new);
    if copies.answering() > 0 {
        say(&|copy| copy.failure.is_some(), "did not respond", "did not respond");
    }
    text
}
