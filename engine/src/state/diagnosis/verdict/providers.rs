//! Verdicts on announcing that this node provides a key, and on finding the peers that do.

use std::fmt::Write as _;

use super::{
    Explanation, append_sentence,
    failures::{FailureSummary, explain_no_response},
    no_peers::timeout_suffix,
    opening, success,
    values::{explain_not_found, explain_nothing_sent, unsent_suffix},
};
use crate::{
    dht::{AgentQuirks, Kind, name::is_binary_cid},
    event::{Verdict, verdict::OutcomeCode},
    format::{Message, format_peer_count, inflect, pluralize},
    state::{Query, State, queries::lookup::StoreStatus},
};

/// Limit on the providers listed in a verdict.
const MAX_LISTED_PROVIDERS: usize = 5;

pub(super) fn provide_verdict(query: &Query, state: &State) -> Verdict {
    let failed_peers = query.lookup_peers().filter(|peer| peer.store_status == Some(StoreStatus::Failed));
    let failures = FailureSummary::new(query.failed_stores, failed_peers.filter_map(|peer| peer.failure.as_ref()));
    let is_reprovide = query.kind == Kind::Reprovide;

    let sent_count = query.acknowledgment_count();
    if sent_count == 0 {
        let explanation = if query.store_requests == 0 {
            explain_nothing_sent(query, state)
        } else {
            explain_failed_announcement(query.store_requests as usize, &failures)
        };
        let is_noted_here = !is_reprovide && state.holds_own_copy(query);
        return explanation.into_verdict(if is_noted_here { "noted here only" } else { "sent to none" });
    }

    let recipients = format_peer_count(sent_count);
    let mut text = if is_reprovide {
        opening(format!("sent to {recipients}"))
    } else {
        opening(format!("told {recipients} that this node has it")) + " (no reply is expected)"
    };
    if failures.count > 0 {
        let _ = write!(text, ", failed to reach {} more{}", failures.count, failures.format_reason());
    }
    text.push_str(&unsent_suffix(query.unsent_stores));

    let full_count = count_full_peers(query);
    if full_count > 0 {
        let subject = match (full_count, sent_count) {
            (1, 1) => "that peer".to_owned(),
            _ if full_count == sent_count => "all of them".to_owned(),
            _ => format!("{full_count} of them"),
        };
        let limit = pluralize(state.session.k, "provider");
        text += ", but ";
        text +=
            Message::from(format!("{subject} discarded the record (limit of {limit} per key reached)")).into_cause();
    }
    match advise_on_external_address(query, state) {
        Some(advice) => text += Message::from(". ") + advice,
        None => text.push_str(&ignored_announcement_suffix(query, state)),
    }
    append_sentence(&mut text, describe_version_dependence(query, state));
    text.push_str(&failures.cause_suffix());
    text.push_str(&timeout_suffix(query));

    let code = if query.outcome.is_unused {
        OutcomeCode::StoredLocallyOnly
    } else if full_count == sent_count {
        OutcomeCode::Refused
    } else {
        OutcomeCode::Ok
    };
    Verdict::new(code, text)
}

/// Counts the peers that dropped the announcement because they keep only the first k providers of a key.
///
/// The protocol has no acknowledgment, so this is known only in a demo network.
pub(super) fn count_full_peers(query: &Query) -> usize {
    let Some(truth) = &query.truth else { return 0 };
    let Some(informed_nodes) = &truth.provider_holders else { return 0 };
    query.acknowledgers().filter(|peer| truth.holders.contains(peer) && !informed_nodes.contains(peer)).count()
}

/// Counts the nodes that know this node as the only provider of a key.
///
/// They omit the requester from their responses, so this is known only in a demo network.
pub(super) fn count_nodes_knowing_only_local_provider(query: &Query) -> usize {
    let Some(truth) = &query.truth else { return 0 };
    if !query.providers.is_empty() {
        return 0;
    }
    let informed_nodes = truth.provider_holders.as_deref().unwrap_or_default();
    if truth.holders.iter().all(|holder| informed_nodes.contains(holder)) { informed_nodes.len() } else { 0 }
}

/// Explains why an announcement reached none of the peers that had responded to the lookup.
fn explain_failed_announcement(responder_count: usize, failures: &FailureSummary) -> Explanation {
    let problem = if failures.count > 0 {
        format!("the announcement could not be delivered{}", failures.format_reason())
    } else {
        format!(
            "{} closed before the announcement was sent",
            inflect(responder_count, "its connection", "their connections")
        )
    };
    let responders = format_peer_count(responder_count);
    Explanation::new(OutcomeCode::StoredLocallyOnly, format!("{responders} responded, but {problem}"))
        .with_details(failures.cause_suffix() + ". Run `provide` again")
}

/// Advises a program whose announcement had no address. After the first, this only confirms what is known.
fn advise_on_external_address(query: &Query, state: &State) -> Option<Message> {
    let has_no_address = state.program.external_addresses.as_ref().is_some_and(Vec::is_empty);
    if state.session.program.is_none() || !(has_no_address || query.outcome.is_unused) {
        return None;
    }
    let advice = Message::from(
        "The announcement included no address, so only recipients that have this node in their routing table can tell \
         others how to reach it. Call `Swarm::add_external_address` with a reachable address",
    );
    let was_advised = |earlier: &Query| {
        earlier.kind == Kind::Provide
            && earlier.id != query.id
            && earlier.verdict.is_some()
            && earlier.acknowledgment_count() > 0
    };
    Some(if state.queries.iter().any(was_advised) { advice.into_confirmation() } else { advice })
}

/// Describes the peers that are known to ignore the announcement, which they do without reporting an error. The text is
/// empty if there are none.
fn ignored_announcement_suffix(query: &Query, state: &State) -> String {
    let js_count = count_recipients(query, state, AgentQuirks::cannot_decode_key);
    let go_count = count_recipients(query, state, AgentQuirks::rejects_long_key);
    let total = js_count + go_count;

    if query.outcome.is_unused && total < query.acknowledgment_count() {
        return ". The announcement included no externally reachable address. Go, JavaScript and Python peers will \
                ignore the announcement. Other peers will return it only if this node is in their routing table. Set \
                an address with --external ADDR"
            .to_owned();
    }

    let (implementations, problem) = match (js_count, go_count) {
        (0, 0) => return String::new(),
        (0, _) => ("go-libp2p", "longer than 80 bytes"),
        (_, 0) => ("js-libp2p", "not a multihash of up to 80 bytes"),
        _ => ("js-libp2p and go-libp2p", "longer than 80 bytes"),
    };
    format!(
        ". {} ({implementations}) will ignore the announcement because the key is {problem}; use hash:TEXT instead",
        format_peer_count(total)
    )
}

/// Describes the peers that may or may not store the announcement, which their agent version does not show.
fn describe_version_dependence(query: &Query, state: &State) -> Option<String> {
    let count = count_recipients(query, state, AgentQuirks::decodes_key_in_some_versions);
    if count == 0 || query.outcome.is_unused {
        return None;
    }
    let peers = format_peer_count(count);
    let versions = if is_binary_cid(query.key.bytes()) { "before" } else { "since" };
    Some(format!(
        "Whether {peers} (js-libp2p) will store the announcement depends on the version: kad-dht accepts such a key \
         only {versions} 16.4.16"
    ))
}

/// Counts the recipients of an announcement whose implementation has a quirk for its key.
fn count_recipients(query: &Query, state: &State, has_quirk: fn(AgentQuirks, &[u8]) -> bool) -> usize {
    query.acknowledgers().filter(|peer| has_quirk(state.peers.quirks(peer), query.key.bytes())).count()
}

pub(super) fn providers_verdict(query: &Query, state: &State) -> Verdict {
    let local_id = state.session.peer;
    let this_peer = || Message::from("this peer (") + local_id + ")";

    let informed_count = count_nodes_knowing_only_local_provider(query);
    if informed_count > 0 {
        let holders = format!("{} {}", pluralize(informed_count, "node"), inflect(informed_count, "holds", "hold"));
        let explanation = format!("{holders} the record, but responses never list the requester");
        return success(opening(this_peer()) + " is the only provider. " + explanation);
    }
    if query.providers.is_empty() {
        return explain_not_found(query, state, "returned no providers").into_verdict("none known");
    }

    let is_local_provider = query.providers.contains(&local_id);
    let mut remote_providers = query.ranked_providers(state);
    remote_providers.retain(|(_, peer)| *peer != local_id);
    let remote_count = remote_providers.len() + query.dropped_providers;
    // Scripts have always found the first provider under its ID, so the opening clause extends to it.
    let items = remote_providers.iter().map(|(presence, peer)| match presence.mark() {
        Some(mark) => opening(*peer) + format!(" [{mark}]"),
        None => opening(*peer),
    });
    let list = Message::join(items, MAX_LISTED_PROVIDERS, query.dropped_providers);
    let mut text = match (is_local_provider, remote_count) {
        (true, 0) => opening(this_peer()),
        (true, _) => Message::from(format!("this peer and {} (", format_peer_count(remote_count))) + list + ")",
        (false, _) => Message::from(format_peer_count(remote_count)) + " (" + list + ")",
    };
    if query.responses == 0 && remote_count == 0 && state.session.program.is_some() {
        return explain_no_response(query, state).into_verdict(text);
    }

    let gone_count = remote_providers.iter().filter(|(presence, _)| presence.mark().is_some()).count();
    if gone_count > 0 && remote_count > MAX_LISTED_PROVIDERS {
        let _ = write!(text, ". {gone_count} of them left or did not respond");
    }
    text.push_str(&hint_at_more_providers(remote_count + usize::from(is_local_provider), state));
    success(text)
}

/// Returns the sentence to append if `count` has reached the limit that peers store, or an empty string.
pub(super) fn hint_at_more_providers(count: usize, state: &State) -> String {
    let k = state.session.k;
    if count < k {
        return String::new();
    }
    format!(". There may be more providers, since many peers store only {k} per key")
}
