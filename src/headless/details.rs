//! The indented lines below the headline of a result.

use std::collections::HashSet;

use crate::report::{SessionView, peer_name};
use kadscope_engine::{
    dht::{Key, Kind, Multiaddr, PeerId, QueryId, SignedValue, format_if_shortened},
    event::{CopyReport, CopyStatus, ProviderStatus},
    format::{escape, format_value, preview_value},
    session::CommandOutcome,
    state::{DemoNetwork, PeerStatus, Query, State, notices::NoticeKind},
};

/// Lists the peers of a result.
pub(super) fn format_peers(outcome: &CommandOutcome, SessionView { state, demo, .. }: SessionView) -> Vec<String> {
    match &outcome.notice {
        NoticeKind::QueryFinished { query, kind, .. } if kind.asks_each() => format_copies(state, demo, *query),
        NoticeKind::QueryFinished { .. } | NoticeKind::CommandResult(_) if demo.ids.is_some() => {
            outcome.peers.iter().map(|(peer, _)| format!("  {}", demo.short_name(peer))).collect()
        }
        NoticeKind::QueryFinished { query, .. } => {
            let mut lines: Vec<String> =
                outcome.peers.iter().flat_map(|(peer, addresses)| format_found_peer(state, peer, addresses)).collect();
            let target = state
                .queries
                .get(*query)
                .filter(|query| query.kind == Kind::Closest)
                .and_then(|query| query.target_peer);
            if let Some(target) = target
                && outcome.peers.iter().all(|(peer, _)| *peer != target)
                && !state.address_log.get(&target).is_empty()
            {
                lines.push(format!("  target {target}"));
                lines.extend(format_dial_results(state, &target));
            }
            lines
        }
        NoticeKind::Stepped { .. } => {
            outcome.peers.iter().map(|(peer, _)| format!("  to {}", demo.short_name(peer))).collect()
        }
        _ => outcome.peers.iter().map(|(peer, addresses)| format_peer(peer, addresses)).collect(),
    }
}

/// Spells out the values that the headline of a `get` has shortened, starting with the best one.
pub(super) fn format_whole_values(query: &Query) -> Vec<String> {
    if query.kind != Kind::Get {
        return Vec::new();
    }
    let Some((best, _)) = query.best_value() else { return Vec::new() };
    let mut lines = Vec::from_iter(format_if_shortened(&query.key, best).map(|whole| format!("  {whole}")));

    lines.extend(query.abbreviated_values().map(|value| format!("  also found: {}", format_value(value))));
    lines
}

/// Spells out the value that the headline of an `ask` has shortened.
pub(super) fn format_asked_value(state: &State, key: &Key) -> Option<String> {
    let value = state.peer_reports.latest_key_report(key)?.value.as_ref()?;
    format_if_shortened(key, value).map(|whole| format!("  {whole}"))
}

/// Spells out the key of a query if its headline has shortened it, or if it was typed as a CID.
pub(super) fn format_whole_key(query: &Query, state: &State) -> Option<String> {
    let label = if query.target_peer.is_some() { query.format_target() } else { state.whole_key(&query.key).into() };
    (label.as_str() != query.format_short_target().as_str()).then(|| format!("  key: {label}"))
}

/// Formats a peer that a query has found. Unless it is connected, each of its addresses gets a line with its result.
fn format_found_peer(state: &State, peer: &PeerId, addresses: &[Multiaddr]) -> Vec<String> {
    let is_connected = state.peers.get(peer).is_some_and(|peer| peer.status == PeerStatus::Connected);
    if is_connected || state.address_log.get(peer).is_empty() {
        return vec![format_peer(peer, addresses)];
    }
    std::iter::once(format_peer(peer, &[])).chain(format_dial_results(state, peer)).collect()
}

fn format_dial_results(state: &State, peer: &PeerId) -> impl Iterator<Item = String> {
    state.format_addresses(peer).into_iter().map(|line| format!("    {}", escape(&line)))
}

/// Lists the result for each provider. One that was not reached also gets a line for each of its addresses.
fn format_provider_checks(state: &State, demo: &DemoNetwork, copies: &CopyReport) -> Vec<String> {
    let mut lines = Vec::new();
    for check in copies.provider_checks(&state.session.peer) {
        lines.push(format!("  provider {} {}", peer_name(demo, &check.peer), check.describe()));
        if check.status != ProviderStatus::Reached {
            lines.extend(check.addresses.iter().map(|report| format!("    {}", escape(&report.to_string()))));
        }
    }
    lines.extend(copies.describe_excess_providers().map(|excess| format!("  {excess}")));
    lines
}

/// Formats a peer and all of its addresses as one indented line.
fn format_peer(peer: &PeerId, addresses: &[Multiaddr]) -> String {
    let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    format!("  {peer} {}", escape(&addresses.join(" "))).trim_end().to_owned()
}

/// Lists what each of the closest peers holds, according to `query`.
fn format_copies(state: &State, demo: &DemoNetwork, query: QueryId) -> Vec<String> {
    let Some(rounds) = state.copy_history.iter().find(|rounds| rounds.latest.query == query) else { return Vec::new() };
    let copies = &rounds.latest.copies;
    let time_of_day = state.wall_clock_at(rounds.latest.at);
    let best_value = copies.best_value(&rounds.key, time_of_day);

    let mut distinct_values: HashSet<_> = copies.closest.iter().filter_map(|copy| copy.value.as_deref()).collect();
    if copies.is_stored_locally {
        distinct_values.extend(state.records.find_value(&rounds.key).and_then(|record| record.value.as_deref()));
    }
    let values_differ = distinct_values.len() > 1;

    let mut lines = Vec::new();
    for (copy, rank) in copies.closest.iter().zip(1_usize..) {
        let mark = CopyStatus::classify(copy, best_value);

        // A value is only shown if it helps to tell the copies apart.
        let value = copy.value.as_ref().and_then(|value| match SignedValue::decode(&rounds.key, value) {
            Some(signed) if mark == CopyStatus::HasOther => Some(signed.describe_briefly(time_of_day)),
            None if values_differ => Some(preview_value(value)),
            _ => None,
        });
        let value = value.map_or_default(|value| format!(": {value}"));
        let failure = copy.failure.as_ref().map_or_default(|failure| format!(": {failure}"));
        lines.push(format!("  #{rank:<3} {} {}{value}{failure}", peer_name(demo, &copy.peer), mark.label(rounds.kind)));
    }
    lines.extend(format_provider_checks(state, demo, copies));
    lines
}
