//! What the page of a query says first: where the time went, what failed, and who holds the record.

use std::{collections::BTreeMap, time::Duration};

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::view::{
    Scene,
    widgets::{names, page_writer::PageWriter, text},
};
use kadscope_engine::{
    dht::{Failure, Kind, PeerId, Timestamp},
    state::{Lookup, Query},
};

/// The limit on listed peers. No terminal is wide enough for more.
const MAX_NAMED: usize = 60;

/// Returns one line each for the query's time, failures and holders. Whatever does not fit on these lines can be found
/// in the details at the end of the page.
pub(super) fn lines(scene: &Scene, query: &Query, lookup: &Lookup, width: u16) -> Vec<Line<'static>> {
    // The duration, failures and holders of a query that ended unobserved are unknown.
    if query.outcome.unseen {
        return Vec::new();
    }

    let mut page = PageWriter::compact(scene, width);
    page.field_line("time", time(scene, query, lookup));
    page.field_line("failed", failures(scene, query));
    if let Some((label, peers)) = holders(scene, query) {
        page.field_line(label, peer_list(scene, &peers));
    }
    page.lines
}

fn fact(value: &str, style: Style, explanation: &str) -> Line<'static> {
    Line::from(vec![Span::styled(format!("{value:<7} "), style), Span::raw(text::escape(explanation).into_owned())])
}

fn time(scene: &Scene, query: &Query, lookup: &Lookup) -> Line<'static> {
    let mut phases = Vec::new();
    // A breakdown of the time covers only one lookup, so omit it for a query with several, such as a bootstrap.
    if query.lookups.len() == 1
        && let Some(breakdown) = lookup.time_breakdown()
    {
        phases.push((breakdown.connecting, "connecting"));
        phases.push((breakdown.responses, "for responses"));
        phases.push((breakdown.wasted, "on peers that did not respond"));
    }
    if let Some(time) = store_time(lookup, query.finished.unwrap_or(scene.now)) {
        phases.push((time, "storing"));
    }

    let elapsed = query.elapsed(scene.now);
    let idle = elapsed.saturating_sub(phases.iter().map(|(time, _)| *time).sum());
    if !phases.is_empty() && idle > elapsed / 50 {
        phases.push((idle, if lookup.steps.was_paused() { "paused" } else { "between requests" }));
    }

    let phases = phases.into_iter().filter(|(time, _)| time.as_micros() >= 50);
    let phases: Vec<String> =
        phases.map(|(time, name)| format!("{} {name}", text::format_short_duration(time))).collect();
    let explanation =
        if query.finished.is_none() && phases.is_empty() { "so far".to_owned() } else { phases.join(", ") };
    fact(&text::format_short_duration(elapsed), scene.theme.strong, &explanation)
}

/// Returns the time from the start of the first store request to the end of the last, or `None` if there were none.
///
/// The last request can end long before `query_end`, because a paused query needs one more step to finish.
fn store_time(lookup: &Lookup, query_end: Timestamp) -> Option<Duration> {
    let stores = || lookup.peers.values().filter(|peer| peer.store_started_at.is_some());
    let start = stores().filter_map(|peer| peer.store_started_at).min()?;
    let end = stores().map(|peer| peer.store_completed_at.unwrap_or(query_end)).max()?;
    Some(end.min(query_end).since(start))
}

fn failures(scene: &Scene, query: &Query) -> Line<'static> {
    let in_lookup = query.counts(scene.now).failures;
    let total = in_lookup.saturating_add(query.failed_stores);
    if total == 0 {
        return Line::raw("none");
    }

    let mut by_cause: BTreeMap<String, Vec<PeerId>> = BTreeMap::new();
    for peer in query.lookup_peers().filter(|peer| !peer.is_client() && !peer.is_late) {
        if let Some(failure) = &peer.failure {
            by_cause.entry(failure.to_string()).or_default().push(peer.id);
        }
    }
    for peer in query.lookups.iter().flat_map(|lookup| lookup.silent_peers(scene.now)) {
        by_cause.entry(Failure::TimedOut.to_string()).or_default().push(peer.id);
    }

    let mut parts: Vec<String> = by_cause
        .iter()
        .map(|(cause, peers)| format!("{cause}: {}", names::format_list(scene, peers, MAX_NAMED)))
        .collect();
    if query.store_requests > 0 {
        parts.insert(0, format!("{in_lookup} in lookup, {} while storing", query.failed_stores));
    }
    fact(&total.to_string(), scene.theme.bad.patch(scene.theme.strong), &parts.join("; "))
}

/// Returns the peers that hold what the query stored or looked for, with a label for them.
fn holders(scene: &Scene, query: &Query) -> Option<(&'static str, Vec<PeerId>)> {
    let local_peer = scene.state.session.peer;
    Some(match query.kind {
        Kind::Get => {
            let holders = query.best_holders().iter();
            ("found on", holders.map(|holder| holder.unwrap_or(local_peer)).collect())
        }
        Kind::Put | Kind::Republish | Kind::Replicate => ("stored on", query.stored_on().collect()),
        Kind::Provide | Kind::Reprovide => ("sent to", query.stored_on().collect()),
        Kind::Providers => {
            ("providers", query.ranked_providers(scene.state).into_iter().map(|(_, peer)| peer).collect())
        }
        Kind::Copies | Kind::ProviderCopies => {
            let holders = query.copies.as_ref()?.closest.iter().filter(|copy| copy.has_record);
            ("held by", holders.map(|copy| copy.peer).collect())
        }
        Kind::Closest | Kind::Bootstrap => return None,
    })
}

fn peer_list(scene: &Scene, peers: &[PeerId]) -> Line<'static> {
    if peers.is_empty() {
        return Line::raw("none");
    }
    let names: Vec<String> = peers.iter().take(MAX_NAMED).map(|peer| names::short_or_you(scene, peer)).collect();
    fact(&peers.len().to_string(), scene.theme.mark.patch(scene.theme.strong), &names.join(", "))
}
