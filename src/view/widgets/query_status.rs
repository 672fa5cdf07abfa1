//! The state of a query as a glyph, a few words or a whole result.

use super::{canvas::Canvas, names, text};
use crate::view::Scene;
use kadscope_engine::{
    dht::{KEY_BITS, Kind, PeerId, SignedValue, describe_record_value},
    event::verdict::OutcomeCode,
    format::{format_peer_count, pluralize},
    state::{Lookup, Query},
};
use ratatui::text::Span;
use std::time::Duration;

const MAX_VALUE_WIDTH: usize = 24;
const SPINNER: [&str; 8] = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧"];

const SPINNER_INTERVAL: Duration = Duration::from_millis(100);

/// The summary of a paused query names at most this many of the peers that its next step will contact.
const MAX_NAMED_NEXT: usize = 4;

/// Returns a spinner for a running query, and otherwise a glyph for its state.
pub(crate) fn glyph(scene: &Scene, query: &Query) -> Span<'static> {
    let theme = scene.theme;
    match (&query.finished, &query.verdict) {
        (None, _) if scene.state.paused.is_some() => Span::styled("‖", theme.active),
        (None, _) => {
            let frame = query.elapsed(scene.now).as_millis() / SPINNER_INTERVAL.as_millis() % SPINNER.len() as u128;
            Span::styled(SPINNER[usize::try_from(frame).unwrap_or(0)], theme.active)
        }
        (Some(_), _) if query.is_queued_locally() => Span::styled("!", theme.active),
        (Some(_), None) if query.outcome.unseen => Span::styled("?", theme.quiet),
        (Some(_), Some(verdict)) if verdict.code == OutcomeCode::Unseen => Span::styled("?", theme.quiet),
        (Some(_), Some(verdict)) if !verdict.is_ok() => Span::styled("✗", theme.bad),
        (Some(_), _) if !scene.state.visible_violations(query).is_empty() => Span::styled("✗", theme.bad),
        (Some(_), _) if query.is_partial_success() => Span::styled("!", theme.active),
        (Some(_), _) => Span::styled("✓", theme.good),
    }
}

/// Returns the complete result of a query, or its progress while it runs.
pub(crate) fn outcome(scene: &Scene, query: &Query) -> String {
    match &query.verdict {
        Some(verdict) => {
            text::escape(&(names::render(scene, &verdict.text) + &query.late_responses_suffix())).into_owned()
        }
        None if query.requests == 0 && query.finished.is_none() => "starting…".to_owned(),
        None => summary(scene, query),
    }
}

/// Returns a query's progress or result in a few words.
pub(crate) fn summary(scene: &Scene, query: &Query) -> String {
    if scene.hides.query_summaries {
        return String::new();
    }
    let counts = query.counts(scene.now);
    let mut parts = Vec::new();
    if !scene.state.visible_violations(query).is_empty() {
        parts.push("breaks a rule".to_owned());
    }

    if query.finished.is_some() {
        parts.push(short_result(scene, query));
    } else if query.store_requests > 0 {
        let action = if query.kind.is_provide() { "announced to" } else { "stored on" };
        parts.push(format!("{action} {} of {}", query.stored_on().count(), query.store_requests));
    } else if counts.requests > 0 {
        let refresh = if query.kind == Kind::Bootstrap { query.lookup() } else { None };
        parts.extend(refresh.map(|lookup| bootstrap_phase(scene, lookup)));
        parts.push(format!("{} responded", counts.responses));
        // For a bootstrap, count only the pending requests of the current lookup. Its earlier lookups have ended, and
        // no longer wait for their outstanding responses.
        let waiting = refresh.map_or(counts.pending as usize, |lookup| lookup.pending_count(scene.now));
        if waiting > 0 {
            parts.push(format!("{waiting} waiting"));
        }
    }
    if query.failed_stores > 0 {
        parts.push(format!("{} failed", pluralize(query.failed_stores as usize, "store")));
    }
    // Say that these failures belong to the lookup. After "stored on 3 of 4", a bare "2 failed" would seem to count
    // failed stores.
    let phase = if query.store_requests > 0 { " in lookup" } else { "" };
    if counts.failures > 0 {
        parts.push(format!("{} failed{phase}", counts.failures));
    }
    // If several queries are running, list the next peers here, because the diagram shows them for only one query.
    if scene.state.queries.running_count() > 1 {
        let next = next_peers(scene, query);
        if !next.is_empty() {
            parts.push(format!("next: {}", names::format_list(scene, &next, MAX_NAMED_NEXT)));
        }
    }
    text::escape(&parts.join(", ")).into_owned()
}

/// Names one lookup of a bootstrap after its target: `own ID`, or the bucket that it refreshes, such as `bucket #3`.
///
/// This is the bucket in which the target key actually falls. libp2p-kad picks that key at random, and can miss the
/// bucket that it meant to refresh.
pub(crate) fn bootstrap_phase(scene: &Scene, lookup: &Lookup) -> String {
    match lookup.target.common_prefix(&scene.state.position) {
        KEY_BITS => "own ID".to_owned(),
        cpl => format!("bucket #{cpl}"),
    }
}

fn short_result(scene: &Scene, query: &Query) -> String {
    let Some(verdict) = &query.verdict else { return "ended".to_owned() };
    let first_statement = || names::render(scene, &verdict.text.opening_clause());
    let lacks_quorum = query.kind == Kind::Get && verdict.code == OutcomeCode::QuorumMissed && !query.values.is_empty();
    if verdict.code == OutcomeCode::StoredLocallyOnly && query.acknowledgment_count() > 0 {
        // Do not use the verdict's opening clause here: it counts acknowledgments, and would read like a success.
        return "no copy is confirmed".to_owned();
    }
    let has_result = verdict.is_ok() || lacks_quorum;
    if !has_result || query.outcome.is_withdrawn || query.finished_before_attach() || query.is_partly_observed() {
        return first_statement();
    }
    match (query.kind, query.best_value()) {
        _ if query.is_automatic_check() => {
            let holders = query.values.iter().flat_map(|found| &found.holders).flatten().count();
            format!("automatic: {holders} of {} had a copy", format_peer_count(query.responses as usize))
        }
        (Kind::Get, Some((value, copy_count))) => {
            let source = match query.best_holders().iter().flatten().count() {
                _ if lacks_quorum => format!("{copy_count} of {} required nodes", query.quorum_size),
                0 if query.is_found_only_locally() => "this node only".to_owned(),
                0 => "this node".to_owned(),
                count => format_peer_count(count),
            };
            if SignedValue::decode(&query.key, value).is_some() {
                return format!("IPNS record from {source}");
            }
            format!("{} from {source}", quote_value(query, value, MAX_VALUE_WIDTH))
        }
        (Kind::Put | Kind::Republish | Kind::Replicate, _) => {
            let was_discarded = query.stored_on().any(|peer| query.is_attacker(&peer));
            let action = if was_discarded { "acknowledged by" } else { "stored on" };
            format!("{action} {}", format_peer_count(query.stored_on().count()))
        }
        (Kind::Provide | Kind::Reprovide, _) => {
            format!("announced to {}", format_peer_count(query.stored_on().count()))
        }
        // In a demo, a query that found no providers still succeeds if this node is the only provider, because peers
        // omit the requester from their responses.
        (Kind::Providers, _) if query.providers.is_empty() && query.truth.is_some() => "only this node".to_owned(),
        (Kind::Providers, _) => pluralize(query.providers.len() + query.dropped_providers, "provider"),
        (Kind::Closest, _) => {
            format!("{} responded", format_peer_count(query.counts(scene.now).responses as usize))
        }
        (Kind::Bootstrap, _) if query.join_gap().is_some() => "incomplete".to_owned(),
        // A bootstrap runs several lookups, so the same peer may respond more than once.
        (Kind::Bootstrap, _) => pluralize(query.counts(scene.now).responses as usize, "response"),
        (Kind::Get | Kind::Copies | Kind::ProviderCopies, _) => first_statement(),
    }
}

pub(crate) fn quote_value(query: &Query, value: &[u8], max_width: usize) -> String {
    if value.is_empty() {
        return "an empty value".to_owned();
    }
    let value = describe_record_value(&query.key, value, query.wall_clock_start);
    format!("“{}”", text::escape_truncated(&value, max_width))
}

/// Requests further frames if a query's spinner is turning.
pub(crate) fn animate_if_running(canvas: &mut Canvas, scene: &Scene, query: &Query) {
    let is_time_passing = scene.ui.playback().is_none_or(|replay| replay.is_playing);
    canvas.drawn.is_animated |= query.finished.is_none() && scene.state.paused.is_none() && is_time_passing;
}

/// Returns the peers that the next step of a paused query will contact, closest first.
///
/// The list is empty while the user is meant to guess these peers, and when they cannot be predicted: with disjoint
/// paths, or while responses from the previous step are outstanding.
pub(crate) fn next_peers(scene: &Scene, query: &Query) -> Vec<PeerId> {
    let is_predictable = !scene.state.session.disjoint_paths && !scene.hides.next_step;
    let is_paused = scene.state.paused.is_some() && query.finished.is_none();
    let has_all_responses = query.lookup().is_some_and(|lookup| lookup.awaited_responses(scene.now) == 0);
    if is_predictable && is_paused && has_all_responses { query.next_recipients(scene.now) } else { Vec::new() }
}
