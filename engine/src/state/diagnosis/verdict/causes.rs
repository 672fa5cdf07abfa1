//! Adds the circumstances to a verdict: why the query was slow or failed, and whether its key seems to be under attack.

use super::{
    append_sentence,
    failures::{describe_local_fault, describe_undialable_peer},
    into_warning,
    no_peers::advise_on_joining,
};
use crate::{
    dht::{Kind, MAX_K, RegionPutSummary},
    event::{Verdict, verdict::OutcomeCode},
    format::{Message, format_short_duration, inflect, pluralize},
    state::{
        Query, State,
        diagnosis::query::{Delay, DelayKind},
        queries::query::ProgramFault,
    },
};

/// Limit on the unresponsive peers listed.
const MAX_LISTED_PEERS: usize = 3;

/// Appends a sentence to `verdict` for each circumstance that applies.
pub(super) fn append_causes(verdict: &mut Verdict, query: &Query, state: &State) {
    let main_cause = match query.program_fault {
        Some(fault) if !verdict.is_ok() => Some(fault.describe(query).into()),
        _ => describe_delay(query, state, verdict),
    };
    let sybil_warning = state.density_from_query(query).and_then(|density| density.sybil_warning());
    let names_local_fault = query.responses == 0 && verdict.code == OutcomeCode::OpenFiles;

    let text = &mut verdict.text;
    if !names_local_fault {
        append_sentence(text, describe_local_fault(query));
    }
    append_sentence(text, describe_region_store(query));
    append_sentence(text, describe_stale_entries(query, state));
    append_sentence(text, main_cause);
    append_sentence(text, describe_unreachable_peer(query, state));
    append_sentence(text, advise_on_joining(query, state));
    append_sentence(text, sybil_warning.map(into_warning));
}

/// Says how many of the closest peers the lookup did not wait for. They are listed if the result consists of peers,
/// or if they have missed a record.
pub(super) fn describe_slow_peers(query: &Query, state: &State) -> Option<Message> {
    let lookup = query.lookup()?;
    let slow_peers = &state.slow_peers(lookup);
    if slow_peers.is_empty() {
        return None;
    }

    let closest_count = lookup.num_results.min(lookup.closest_responders().count() + slow_peers.len());
    let text = Message::from(match closest_count {
        1 => "Did not wait for the closest peer".to_owned(),
        _ => format!("Did not wait for {} of the {closest_count} closest peers", slow_peers.len()),
    });
    Some(if query.kind == Kind::Closest || query.kind.stores() {
        text + ": " + Message::list(slow_peers, MAX_K, 0)
    } else {
        text
    })
}

fn describe_region_store(query: &Query) -> Option<String> {
    let RegionPutSummary { bits, found, acknowledged } = query.region?;
    let region = format!("the region ({bits}-bit shared prefix)");
    if found == 0 {
        return Some(format!("No other peers found in {region}"));
    }

    let has_liars = query.truth.as_ref().is_some_and(|truth| truth.lying.is_some());
    let caveat = if has_liars { ", including any dishonest ones" } else { "" };
    let action = if query.kind.is_provide() { "announced to" } else { "acknowledged by" };
    let noun = inflect(found as usize, "peer", "peers");
    Some(format!("Also {action} {acknowledged} of {found} other {noun} in {region}{caveat}"))
}

/// Counts the peers that failed a successful `get` in a demo network. Other verdicts already list their failures.
fn describe_stale_entries(query: &Query, state: &State) -> Option<String> {
    if query.kind != Kind::Get || query.values.is_empty() || !state.session.is_demo() {
        return None;
    }

    let failures = query.counts(query.finished?).failures as usize;
    let cause = inflect(failures, "it had stopped or was unreachable", "they had stopped or were unreachable");
    (failures > 0).then(|| format!("{} did not respond, because {cause}", pluralize(failures, "peer")))
}

/// Names a peer that could not be reached because it announces only loopback addresses, or is behind a router.
fn describe_unreachable_peer(query: &Query, state: &State) -> Option<Message> {
    for peer in query.lookup_peers().filter(|peer| peer.failure.is_some() && !peer.is_client()) {
        if let Some(advice) = state.loopback_only_advice(&peer.id) {
            return Some(Message::from(peer.id) + format!(" {advice}"));
        }
    }

    // If there was only one request, the result itself already mentions the router.
    if query.requests > 1 { describe_undialable_peer(query, state) } else { None }
}

fn describe_delay(query: &Query, state: &State, verdict: &Verdict) -> Option<Message> {
    if state.paused.is_some() {
        return None;
    }
    let finished_at = query.finished?;
    let Delay { peers, kind } = state.diagnose_total_delay(query, finished_at)?;

    let names = Message::list(&peers, MAX_LISTED_PEERS, 0);
    // The direct requests that follow the lookup are not part of this time.
    let took = if query.kind.asks_each() { "The lookup took" } else { "Took" };
    let took = Message::from(format!("{took} {}", format_short_duration(finished_at.since(query.started))));
    // An earlier sentence of the result may already have said that these peers did not respond.
    let is_said = query.target_peer.is_some_and(|target| peers.contains(&target))
        || query.copies.as_ref().is_some_and(|copies| copies.response_count() < copies.closest.len())
        || describe_stale_entries(query, state).is_some();
    match kind {
        // The result of a failed query already covers the peers that did not respond.
        DelayKind::Unresponsive(_) if !verdict.is_ok() => None,
        DelayKind::Unresponsive(_) if is_said => Some(took + " waiting for " + names),
        DelayKind::Unresponsive(_) => Some(took + " because " + names + " did not respond"),
        DelayKind::Bottleneck => Some(took + ", nearly all of it waiting for " + names),
        // The query has finished, and `describe_slow_peers` covers those that it did not wait for.
        DelayKind::Awaited(_) | DelayKind::LeftBehind { .. } => None,
    }
}

impl ProgramFault {
    /// Returns a sentence, without its period, about the query that this fault has made fail.
    pub fn describe(self, query: &Query) -> String {
        match self {
            Self::ExpiredCopy { age } => {
                let adverb = if query.finished_before_attach() { "earlier" } else { "ago" };
                format!("This node's copy expired {} {adverb}", format_short_duration(age))
            }
            Self::OversizedValue => "libp2p-kad limits a message to 16 KiB; store a smaller value, or call \
                                     `kad::Config::set_max_packet_size` on all nodes"
                .to_owned(),
        }
    }
}
