//! Verdicts on `copies`, which checks what the peers closest to a key hold.

use std::{collections::BTreeMap, fmt::Write as _};

use super::{failures::explain_no_response, is_invalid_record, opening, providers::hint_at_more_providers, success};
use crate::{
    dht::{PeerId, SignedValue, describe_record_value, newest::Criterion},
    event::{CopyReport, ProviderCheck, ProviderStatus, RecordKind, Verdict, verdict::OutcomeCode},
    format::{Message, inflect, pluralize},
    state::{
        Query, State,
        records::holders::{Oracle, Subject},
    },
};

/// Limit on the peers listed in each group of exceptions.
const MAX_LISTED_PEERS: usize = 3;
/// Limit on the distinct results of providers in a verdict. The lines below it have all of them.
const MAX_PROVIDER_GROUPS: usize = 4;

/// Returns the verdict on a `copies` query, which is preliminary while the closest peers are still being checked.
pub(super) fn copies_verdict(query: &Query, state: &State) -> Verdict {
    let Some(copies) = &query.copies else {
        if query.has_pending_checks() {
            return success(format!("querying each of the {} closest peers", query.outcome.unconfirmed.len()));
        }
        return explain_no_response(query, state).into_verdict("no answer");
    };

    let best_value = copies.best_value(&query.key, query.wall_clock_start);
    let checks = copies.provider_checks(&state.session.peer);
    let code = if copies.holder_count() > 0 {
        if best_value.is_some_and(|value| is_invalid_record(query, value)) {
            OutcomeCode::Invalid
        } else if copies.needs_reachable && !checks.iter().any(|check| check.status == ProviderStatus::Reached) {
            OutcomeCode::NotReachable
        } else {
            OutcomeCode::Ok
        }
    } else if copies.is_stored_locally {
        OutcomeCode::StoredLocallyOnly
    } else if copies.response_count() == 0 {
        OutcomeCode::NoResponse
    } else {
        OutcomeCode::NotFound
    };

    let mut text = opening(format_holder_count(copies));
    append_provider_checks(&mut text, copies, &checks);
    let expected = state.closest_with_this_holder(query);
    if expected.is_some() {
        text.push_str("; this node is one of the closest, and has it");
    } else {
        append_local_copy(&mut text, query, copies, best_value, state);
    }
    append_differing_values(&mut text, query, copies, best_value);
    append_group(&mut text, query.unchecked(), "did not report its version", "did not report their versions");
    append_peers_without_copy(&mut text, query, copies, expected.as_deref());
    append_undialable_peers(&mut text, copies);
    if let Some(expired) = describe_expired_copies(query, state) {
        let _ = write!(text, "; {expired}");
    }
    if code == OutcomeCode::NotReachable {
        text.push_str(&hint_at_more_providers(copies.distinct_provider_count(), state));
    }
    Verdict { code, text }
}

/// Describes the copies that had expired by the time the last peer responded, if any.
fn describe_expired_copies(query: &Query, state: &State) -> Option<String> {
    let rounds =
        state.copy_history.get(&query.key, RecordKind::Value).filter(|rounds| rounds.latest.query == query.id)?;
    let at = rounds.latest.at;
    state.holders(Subject::new(RecordKind::Value, &query.key), Oracle::None, at).describe_expired(at)
}

/// Describes how many of the closest peers hold the value, or know a provider.
fn format_holder_count(copies: &CopyReport) -> String {
    let responder_count = copies.response_count();
    if responder_count == 0 {
        return format!("none of the {} closest responded", copies.closest.len());
    }

    let has_failures = copies.closest.iter().any(|copy| copy.failure.is_some());
    let qualifier = if has_failures { " that responded" } else { "" };
    let of_closest = format!("of the {responder_count} closest{qualifier}");
    let providers = pluralize(copies.distinct_provider_count(), "provider");

    match (copies.kind, copies.holder_count()) {
        (RecordKind::Value, 0) => format!("held by none {of_closest}"),
        (RecordKind::Value, count) => format!("held by {count} {of_closest}"),
        (RecordKind::Provider, 0) => format!("none {of_closest} knows a provider"),
        (RecordKind::Provider, 1) => format!("1 {of_closest} knows {providers}"),
        (RecordKind::Provider, count) if copies.peers_with_all_providers() < count => {
            let complete_count = copies.peers_with_all_providers();
            let verb = inflect(complete_count, "knows", "know");
            format!("{count} {of_closest} know at least one of {providers}, and {complete_count} {verb} all of them")
        }
        (RecordKind::Provider, count) => format!("{count} {of_closest} know {providers}"),
    }
}

/// Appends how many providers were reached, and names them unless all were reached directly.
fn append_provider_checks(text: &mut Message, copies: &CopyReport, checks: &[ProviderCheck]) {
    let count = |status| checks.iter().filter(|check| check.status == status).count();
    let reached = count(ProviderStatus::Reached);
    let total = reached + count(ProviderStatus::Unreachable) + count(ProviderStatus::NotDialed);
    if total > 0 {
        let _ = write!(text, "; {reached} of {total} reachable");
    }

    let mut groups: BTreeMap<(ProviderStatus, String), Vec<PeerId>> = BTreeMap::new();
    let is_notable =
        |check: &&ProviderCheck| reached < total || check.status != ProviderStatus::Reached || check.relay().is_some();
    for check in checks.iter().filter(is_notable) {
        groups.entry((check.status, check.describe_status())).or_default().push(check.peer);
    }
    for ((status, description), peers) in groups.iter().rev().take(MAX_PROVIDER_GROUPS) {
        let was_dialed = matches!(status, ProviderStatus::Reached | ProviderStatus::Unreachable);
        let (singular, plural) = if was_dialed { ("is", "are") } else { ("was", "were") };
        append_group(text, peers, &format!("{singular} {description}"), &format!("{plural} {description}"));
    }
    if let Some(excess) = copies.describe_excess_providers() {
        let _ = write!(text, "; {excess}");
    }
}

/// Appends what this node holds, if anything.
fn append_local_copy(text: &mut Message, query: &Query, copies: &CopyReport, best_value: Option<&[u8]>, state: &State) {
    if !copies.is_stored_locally {
        return;
    }

    let local_value = state.records.find_value(&query.key).and_then(|record| record.value.as_deref());
    match (copies.kind, local_value, best_value) {
        (RecordKind::Value, Some(local_value), Some(best_value)) if local_value != best_value => {
            let local_value = describe_record_value(&query.key, local_value, query.wall_clock_start);
            *text += "; this node holds a different value: ";
            *text += Message::from(local_value).into_value();
            if let Some(signed) = SignedValue::decode(&query.key, best_value) {
                let _ = write!(text, "; the peers hold {}", signed.describe(query.wall_clock_start));
            }
        }
        (RecordKind::Value, ..) => text.push_str("; this node holds a copy"),
        (RecordKind::Provider, ..) => text.push_str("; this node knows a provider"),
    }
}

/// Appends the peers that hold a value other than the best one. Holders of signed records are grouped by record.
fn append_differing_values(text: &mut Message, query: &Query, copies: &CopyReport, best_value: Option<&[u8]>) {
    let mut signed_holders: BTreeMap<String, Vec<PeerId>> = BTreeMap::new();
    let mut unsigned_holders = Vec::new();
    for copy in &copies.closest {
        let Some(value) = copy.value.as_deref().filter(|value| Some(*value) != best_value) else { continue };
        match SignedValue::decode(&query.key, value) {
            Some(signed) => {
                signed_holders.entry(signed.describe_briefly(query.wall_clock_start)).or_default().push(copy.peer);
            }
            None => unsigned_holders.push(copy.peer),
        }
    }

    for (record, holders) in &signed_holders {
        append_group(text, holders, &format!("has {record}"), &format!("have {record}"));
    }
    let (singular, plural) = match copies.chosen.as_ref().map(|chosen| chosen.criterion) {
        Some(Criterion::Version) => ("has an older version", "have an older version"),
        None | Some(Criterion::Majority) => ("disagrees with the majority", "disagree with the majority"),
        Some(_) => ("has a different value", "have a different value"),
    };
    append_group(text, &unsigned_holders, singular, plural);
}

impl State {
    /// Returns the k closest nodes of a `copies` query if this node is one of them, and holds the value. The query
    /// itself counts only peers.
    pub fn closest_with_this_holder(&self, query: &Query) -> Option<Vec<PeerId>> {
        let copies =
            query.copies.as_ref().filter(|copies| copies.kind == RecordKind::Value && copies.is_stored_locally)?;
        let own = self.records.find_value(&query.key).filter(|_| !self.session.is_demo())?;
        let best = copies.best_value(&query.key, query.wall_clock_start)?;
        let has_it = own.value.as_deref() == Some(best);

        let responders = copies.closest.iter().filter(|copy| copy.failure.is_none()).map(|copy| copy.peer);
        let expected = self.expected_holders(Subject::new(RecordKind::Value, &query.key), responders.collect());
        (has_it && expected.contains(&self.session.peer)).then_some(expected)
    }
}

/// Appends the peers that hold nothing, and those that did not respond. A peer that is not among the `expected` holders
/// needs no copy, because this node has taken its place.
fn append_peers_without_copy(text: &mut Message, query: &Query, copies: &CopyReport, expected: Option<&[PeerId]>) {
    let mut empty = copies.closest.iter().filter(|copy| !copy.has_record && copy.failure.is_none());
    let displaced =
        expected.and_then(|expected| empty.find(|copy| !expected.contains(&copy.peer))).map(|copy| copy.peer);
    let started_later = |peer: &PeerId| query.truth.as_ref().is_some_and(|truth| truth.late_joiners.contains(peer));
    let (newcomers, others): (Vec<PeerId>, Vec<PeerId>) = copies
        .closest
        .iter()
        .filter(|copy| !copy.has_record && copy.failure.is_none() && Some(copy.peer) != displaced)
        .filter(|copy| copies.kind == RecordKind::Value || !copy.used_open_connection)
        .map(|copy| copy.peer)
        .partition(started_later);

    if copies.holder_count() > 0 {
        match copies.kind {
            RecordKind::Value => append_group(text, &others, "has no copy", "have no copy"),
            RecordKind::Provider => append_group(text, &others, "returned none", "returned none"),
        }
    }
    if let Some(peer) = displaced {
        *text += Message::from("; ") + peer + " is farther, and needs no copy";
    }
    append_group(text, &newcomers, "joined after the record was stored", "joined after the record was stored");

    if copies.response_count() > 0 {
        let unresponsive: Vec<PeerId> =
            copies.closest.iter().filter(|copy| copy.failure.is_some()).map(|copy| copy.peer).collect();
        append_group(text, &unresponsive, "did not respond", "did not respond");
    }
}

fn append_undialable_peers(text: &mut Message, copies: &CopyReport) {
    let peers: Vec<PeerId> =
        copies.closest.iter().filter(|copy| copy.used_open_connection).map(|copy| copy.peer).collect();
    let predicate = match copies.kind {
        RecordKind::Value => "responded only on the open connection",
        RecordKind::Provider => "responded only on the open connection, where responses omit this node",
    };
    append_group(text, &peers, predicate, predicate);
}

/// Appends a list of peers and the predicate that describes them, unless the list is empty.
fn append_group(text: &mut Message, peers: &[PeerId], singular: &str, plural: &str) {
    if !peers.is_empty() {
        *text += Message::from("; ")
            + Message::list(peers, MAX_LISTED_PEERS, 0)
            + " "
            + inflect(peers.len(), singular, plural);
    }
}
