//! Verdicts on finding the peers closest to a key, or a single peer.

use super::{
    failures::{FailureSummary, explain_no_response, unneeded_suffix},
    no_peers::timeout_suffix,
    opening, success,
};
use crate::{
    dht::Way,
    event::{RELAY_HINT, Verdict},
    format::to_clause,
    state::{Query, State, peers::Peer, queries::target::TargetStatus},
};

pub(super) fn closest_verdict(query: &Query, state: &State) -> Verdict {
    if query.responses == 0 {
        return explain_no_response(query, state).into_verdict("no answer");
    }

    // Some programs do not report the closest peers in the outcome.
    let found_count = if query.outcome.closest.is_empty() {
        query.lookup().map_or(0, |lookup| lookup.closest_responders().count())
    } else {
        query.outcome.closest.len()
    };
    let failures = FailureSummary::from_query(query);
    let details = format!(
        ", {} of {} queried peers responded{}{}{}{}{}",
        query.responses,
        query.requests,
        failures.format_suffix(),
        unneeded_suffix(query),
        failures.cause_suffix(),
        timeout_suffix(query),
        target_peer_suffix(query, state, &failures)
    );
    success(opening(format!("{found_count} found")) + details)
}

/// Describes whether the target peer itself was found. The text is empty if the target is a key or this node.
fn target_peer_suffix(query: &Query, state: &State, failures: &FailureSummary) -> String {
    let Some((peer_id, status)) = query.target_peer.zip(query.judge_target(&state.peers)) else { return String::new() };
    let location = state.peers.get(&peer_id).map_or_default(address_suffix);
    match status {
        TargetStatus::Found => format!(". Target peer found{location}"),
        TargetStatus::Client => {
            format!(". Target peer found{location}; it is a DHT client and does not respond to requests")
        }
        TargetStatus::Unresponsive => {
            let failure = query.lookup().and_then(|lookup| lookup.peer(&peer_id)?.failure.as_ref());
            let new_failure = failure.filter(|failure| !failures.is_only_cause(failure));
            let reason = new_failure.map(|failure| format!(": {}", to_clause(&failure.to_string())));
            let has_relay =
                state.all_addresses(&peer_id).iter().any(|address| Way::from_address(address) == Way::Relay);
            let hint = if has_relay { RELAY_HINT } else { "" };
            format!(". The target peer is known but did not respond{}{hint}", reason.unwrap_or_default())
        }
        TargetStatus::NotFound => ". The target peer was not found in any response".to_owned(),
    }
}

fn address_suffix(peer: &Peer) -> String {
    match &peer.addresses[..] {
        [] => String::new(),
        [only] => format!(" at {only}"),
        [first, _] => format!(" at {first} and 1 more address"),
        [first, others @ ..] => format!(" at {first} and {} more addresses", others.len()),
    }
}
