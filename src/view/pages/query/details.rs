//! The facts about a query that its page lists below the diagram: result, counts, values, failures, and what only a demo
//! network knows.

use std::collections::BTreeMap;

use ratatui::text::Line;

use crate::view::{
    Scene,
    diagrams::lookup::{format_oddities, narration},
    widgets::{names, page_writer::PageWriter, query_status, text},
};
use kadscope_engine::{
    dht::{Cause, Kind, PeerId, SignedValue, hex, strip_peer_id},
    format::{format_peer_count, pluralize, preview_value_with_limit},
    state::{
        FoundValue, Lookup, Query,
        queries::{
            lookup::{LookupEnd, LookupPeer},
            score::{MissReason, QueryScore, score_query},
        },
    },
};

/// A value is cut off after this many characters, which is a few screens.
const MAX_VALUE_LENGTH: usize = 4_000;
/// The maximum number of providers whose addresses are listed. The addresses of the others are on their peer pages.
const MAX_PEERS_WITH_ADDRESSES: usize = 20;
const MAX_LISTED_FAILURES: usize = 60;
/// The number of missed peers that are listed by name for each reason.
const MAX_NAMED_MISSES: usize = 6;

pub(crate) fn lines(scene: &Scene, query: &Query, lookup: &Lookup, width: u16) -> Vec<Line<'static>> {
    let mut page = PageWriter::new(scene, width);
    page.heading("Details");
    if !scene.hides.holders {
        page.field("result", &query_status::outcome(scene, query));
        write_records(&mut page, scene, query);
    }
    page.field("lookup", &narration::progress(scene, query, lookup).content);
    write_counts(&mut page, scene, query);
    page.field("hops", &format_hops(scene, lookup));
    page.optional_field("wider round", format_stalls(lookup));
    if !scene.hides.holders
        && let Some(score) = score_query(query, scene.state)
    {
        write_truth(&mut page, scene, query, &score);
    }
    write_failures(&mut page, scene, lookup);
    write_other_lookups(&mut page, scene, query);
    if lookup.dropped > 0 {
        page.field("not listed", &format!("{} that the lookup did not query", format_peer_count(lookup.dropped)));
    }
    write_origin(&mut page, scene, query);
    page.field("quorum", &format!("{} needed", query.quorum_size));
    page.field("key hash", &hex(lookup.target.bytes()));
    page.lines
}

fn write_origin(page: &mut PageWriter, scene: &Scene, query: &Query) {
    let origin = match query.cause {
        Cause::Command(_) if scene.state.session.program.is_some() => "by the program".to_owned(),
        Cause::Command(command_id) => format!("by command {command_id}"),
        Cause::Automatic if query.kind.asks_each() => "by `copies --every`".to_owned(),
        Cause::Automatic => "automatically".to_owned(),
    };
    page.field("started", &format!("{} into the session, {origin}", text::format_session_time(query.started)));
    if let Some(call) = &query.call {
        page.optional_field("called from", call.source.as_ref());
        page.field("kad's query ID", &call.kad);
    }
}

fn write_counts(page: &mut PageWriter, scene: &Scene, query: &Query) {
    let counts = query.counts(scene.now);
    let unfinished = match query.lookup().and_then(|lookup| lookup.end_reason) {
        Some(_) if query.lookup().is_some_and(|lookup| !lookup.left_behind.is_empty()) => "not awaited",
        Some(LookupEnd::ClosestResponded) => "not needed",
        Some(LookupEnd::NoPeersLeft | LookupEnd::TimedOut | LookupEnd::EndedEarly) => "abandoned",
        None if query.store_requests > 0 => "not needed",
        None => "waiting",
    };

    let results = [
        (counts.responses, "responded"),
        (counts.failures, "failed"),
        (counts.clients, "not serving this DHT"),
        (counts.pending, unfinished),
    ];
    page.field("requests", &format_attempts(counts.requests, &results));
    if counts.sent < counts.requests {
        let unsent = counts.requests - counts.sent;
        page.field("sent", &format!("{} of them; no connection was ready for the other {unsent}", counts.sent));
    }
    if counts.late_responses + counts.late_failures > 0 {
        let late = [(counts.late_responses, "responded"), (counts.late_failures, "failed")];
        page.field("after the lookup", &format_breakdown(&late));
    }

    if query.store_requests > 0 {
        let stored = u32::try_from(query.acknowledgment_count()).unwrap_or(u32::MAX);
        let results = [
            (stored, if query.kind.is_provide() { "sent" } else { "acknowledged" }),
            (query.failed_stores, "failed"),
            (query.unsent_stores, "not sent"),
            (u32::try_from(query.pending_stores()).unwrap_or(u32::MAX), "without a result"),
        ];
        page.field("store requests", &format_attempts(query.store_requests, &results));
    }
}

/// Lists the counts that are not zero, each with its label.
fn format_breakdown(counts: &[(u32, &str)]) -> String {
    let parts: Vec<String> =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, label)| format!("{count} {label}")).collect();
    parts.join(", ")
}

fn format_attempts(total: u32, results: &[(u32, &str)]) -> String {
    let breakdown = format_breakdown(results);
    if breakdown.is_empty() { format!("{total} attempted") } else { format!("{total} attempted: {breakdown}") }
}

/// Formats the number of hops. If k > 1 and a finished lookup took fewer than the textbook's log2(n) hops for n nodes,
/// the text also explains why.
fn format_hops(scene: &Scene, lookup: &Lookup) -> String {
    let hops = lookup.hop_count();
    let nodes = scene.state.session.nodes.max(scene.demo.nodes.len());
    let log2 = u32::try_from(nodes).map_or(0.0, f64::from).log2();
    if lookup.ended.is_some() && (1.0..log2).contains(&hops.into()) && scene.state.session.k > 1 {
        format!(
            "{hops}, fewer than log2({nodes}) = {log2:.1}: with several peers per bucket, a hop can gain several \
             bits"
        )
    } else {
        hops.to_string()
    }
}

fn format_stalls(lookup: &Lookup) -> Option<String> {
    let first = text::format_short_duration(lookup.stalls.first()?.since(lookup.started));
    let later = match lookup.stalls.len() - 1 {
        0 => String::new(),
        1 => " and once more later".to_owned(),
        count => format!(" and {count} more times"),
    };
    let responses = pluralize(lookup.alpha, "response");
    let limit = lookup.num_results.max(lookup.alpha);
    Some(format!(
        "after {first}{later}: {responses} in a row added no peer to the {} closest, so up to {limit} requests ran at once",
        lookup.num_results
    ))
}

fn write_records(page: &mut PageWriter, scene: &Scene, query: &Query) {
    if query.values.len() > 1 {
        page.field("conflict", &format!("the holders returned {} different values", query.values.len()));
    }
    for FoundValue { value, holders } in &query.values {
        let signed = SignedValue::decode(&query.key, value).map(|signed| signed.describe(query.wall_clock_start));
        page.field("value", &signed.unwrap_or_else(|| preview_value_with_limit(value, MAX_VALUE_LENGTH)));
        let name = |holder: &Option<PeerId>| holder.map_or("this node".to_owned(), |peer| names::full(scene, &peer));
        page.field("held by", &holders.iter().map(name).collect::<Vec<_>>().join(", "));
    }

    let providers: Vec<PeerId> = query.ranked_providers(scene.state).into_iter().map(|(_, peer)| peer).collect();
    if !providers.is_empty() {
        page.field("providers", &format_peers(scene, providers.iter(), query.dropped_providers));
    }
    let has_addresses = |peer: &&PeerId| !scene.state.address_log.get(peer).is_empty();
    for peer in providers.iter().chain(&query.target_peer).filter(has_addresses).take(MAX_PEERS_WITH_ADDRESSES) {
        page.list(&format!("addresses of {}", names::short(scene, peer)), &scene.state.format_addresses(peer));
    }
    if query.providers_without_address > 0 {
        let providers = pluralize(query.providers_without_address as usize, "provider");
        page.field("not counted", &format!("{providers} that kad could not query (no address)"));
    }

    if query.store_requests > 0 {
        page.field("stored on", &format_peers(scene, query.stored_on().collect::<Vec<_>>().iter(), 0));
    }
    if !query.outcome.closest.is_empty() {
        page.field("closest", &format_peers(scene, query.outcome.closest.iter(), 0));
    }
}

/// Formats the count and the names of `peers`, separated by a colon. `unlisted` is the number of further peers whose
/// IDs were not kept, which turns the count into a text such as `200 of 250 shown`.
fn format_peers<'a>(scene: &Scene, peers: impl Iterator<Item = &'a PeerId>, unlisted: usize) -> String {
    let names: Vec<String> = peers.map(|peer| names::full(scene, peer)).collect();
    match (names.len(), unlisted) {
        (0, _) => "none".to_owned(),
        (count, 0) => format!("{count}: {}", names.join(", ")),
        (count, _) => format!("{count} of {} shown: {}", count + unlisted, names.join(", ")),
    }
}

/// Compares the lookup with the actual state of the demo network, or with a crawl.
fn write_truth(page: &mut PageWriter, scene: &Scene, query: &Query, score: &QueryScore) {
    let mut closest = format!("{} of {} {} found", score.found, score.closest_count, score.format_population());
    if score.is_local_among_closest {
        closest.push_str(". This node is among the closest too, but peers never return the requesting node");
    }
    page.field("true closest", &closest);
    match query.kind {
        Kind::Get | Kind::Put | Kind::Republish | Kind::Replicate => page.field("live copies", &score.format_copies()),
        Kind::Provide | Kind::Providers | Kind::Reprovide => page.field("provider records", &score.format_copies()),
        Kind::Closest | Kind::Copies | Kind::ProviderCopies | Kind::Bootstrap => {}
    }

    let mut by_reason: BTreeMap<(MissReason, bool), Vec<PeerId>> = BTreeMap::new();
    for (peer, reason) in &score.missed {
        by_reason
            .entry((*reason, query.truth.as_ref().is_some_and(|truth| truth.cut_off.contains(peer))))
            .or_default()
            .push(*peer);
    }
    for ((reason, is_cut_off), peers) in by_reason {
        let reason = match reason {
            MissReason::NotDiscovered => "not returned by any peer".to_owned(),
            MissReason::NotQueried => "known, but not queried".to_owned(),
            MissReason::NoResponse => "no response".to_owned(),
            MissReason::LateResponse => "responded too late".to_owned(),
            MissReason::Failed(failure) => format!("failed: {failure}"),
        };
        let partition = if is_cut_off { "; behind a partition" } else { "" };
        page.field("missed", &format!("{} ({reason}{partition})", names::format_list(scene, &peers, MAX_NAMED_MISSES)));
    }
}

fn write_failures(page: &mut PageWriter, scene: &Scene, lookup: &Lookup) {
    let notable = lookup.peers.values().filter(|peer| peer.failure.is_some() || !peer.anomalies.is_empty());
    for queried in notable.take(MAX_LISTED_FAILURES) {
        let name = names::full(scene, &queried.id);
        if let Some(failure) = &queried.failure {
            let label = if queried.is_late { "failed later" } else { "failed" };
            page.field(label, &format!("{name}: {failure}{}", format_whereabouts(scene, queried).unwrap_or_default()));
        }
        if !queried.anomalies.is_empty() {
            page.field("odd response", &format!("{name}: {}", format_oddities(&queried.anomalies)));
        }
    }
}

/// Returns the text to append to a peer's failure: either that the peer serves another DHT, or its addresses and any
/// known problem with them. Returns `None` in a demo, or if no address is known.
fn format_whereabouts(scene: &Scene, queried: &LookupPeer) -> Option<String> {
    let state = scene.state;
    if state.session.is_demo() {
        return None;
    }
    let peer = state.peers.get(&queried.id)?;
    if peer.is_foreign_server
        && let Some(protocol) = peer.kademlia_protocol()
    {
        return Some(format!(". It serves another DHT: {protocol}"));
    }
    if peer.addresses.is_empty() {
        return None;
    }

    let addresses: Vec<String> =
        peer.addresses.iter().map(|address| strip_peer_id(address.clone()).to_string()).collect();
    let problem = match state.loopback_only_advice(&queried.id) {
        Some(problem) if !queried.is_client() => format!(". It {problem}"),
        _ => String::new(),
    };
    Some(format!(", at {}{problem}", addresses.join(", ")))
}

/// Summarizes the lookups besides the one that is shown. Only a bootstrap has any.
fn write_other_lookups(page: &mut PageWriter, scene: &Scene, query: &Query) {
    let shown = query.lookup().map(|lookup| &lookup.key);
    for lookup in query.lookups.iter().filter(|lookup| Some(&lookup.key) != shown) {
        let queried = lookup.peers.values().filter(|peer| peer.requested_at.is_some()).count();
        let known = lookup.peers.len() + lookup.dropped;
        let hops = pluralize(lookup.hop_count().into(), "hop");
        let duration =
            lookup.ended.map(|end| format!(" in {}", text::format_short_duration(end.since(lookup.started))));
        let shared = pluralize(lookup.closest_responders().next().map_or(0, |peer| peer.cpl).into(), "bit");
        let summary = format!(
            "queried {queried} of {known} peers, {hops}{}; the closest shares {shared}",
            duration.unwrap_or_default()
        );
        page.field(&query_status::bootstrap_phase(scene, lookup), &summary);
    }
}
