//! Summarizes the failed requests of a query, and explains why no peer responded.

use std::{collections::HashMap, fmt::Write as _, iter};

use super::{
    Explanation,
    no_peers::{self, timeout_suffix},
};
use crate::{
    dht::{Failure, PeerId},
    event::verdict::OutcomeCode,
    format::{Message, format_peer_count, inflect, pluralize, to_clause},
    state::{
        PeerStatus, Query, State,
        queries::lookup::{LookupPeer, PeerStage, StoreStatus},
        rank_by_count,
    },
};

/// Counts the requests that were neither slow nor had failed when the lookup had its result.
pub(super) fn unneeded_suffix(query: &Query) -> String {
    if query.outcome.timed_out {
        return String::new();
    }
    let Some(end) = query.finished else { return String::new() };
    let slow =
        query.lookups.iter().flat_map(|lookup| lookup.peers.values().filter(move |peer| !lookup.is_silent(peer, end)));
    let slow_count =
        slow.filter(|peer| peer.slow_at.is_some() && (peer.completed_at.is_none() || peer.is_late)).count();
    match (query.counts(end).pending as usize).saturating_sub(slow_count) {
        0 => String::new(),
        1 => ", 1 was not needed".to_owned(),
        count => format!(", {count} were not needed"),
    }
}

/// A summary of failed requests.
pub(super) struct FailureSummary {
    /// The number of failed requests, excluding those counted in `client_count`.
    pub(super) count: u32,
    /// The number of requests to clients or to servers of another DHT, which cannot respond.
    client_count: u32,
    /// The most frequent failure, if any is known.
    main_failure: Option<Failure>,
    /// How many requests failed with `main_failure`, or `None` if all of them did.
    main_failure_count: Option<usize>,
}

impl FailureSummary {
    /// Summarizes `total` failed requests. `known_failures` may cover only some of them.
    pub(super) fn new<'a>(total: u32, known_failures: impl Iterator<Item = &'a Failure>) -> Self {
        let (clients, others): (Vec<_>, Vec<_>) = known_failures.partition(|failure| **failure == Failure::NoProtocol);
        let client_count = u32::try_from(clients.len()).unwrap_or(u32::MAX).min(total);
        let count = total - client_count;
        let mut summary = Self { count, client_count, main_failure: None, main_failure_count: None };

        let ranking = rank_by_count(others.iter().map(|failure| (*failure, 1)));
        if let Some(&(failure, occurrences)) = ranking.first() {
            summary.main_failure = Some(failure.clone());
            let is_only_failure = occurrences == others.len() && occurrences == count as usize;
            if !is_only_failure {
                summary.main_failure_count = Some(occurrences);
            }
        }
        summary
    }

    /// Summarizes the requests that failed before the query finished.
    pub(super) fn from_query(query: &Query) -> Self {
        let failures = query
            .lookup_peers()
            .filter(|peer| {
                (peer.stage == PeerStage::Failed && !peer.is_late) || peer.store_status == Some(StoreStatus::Failed)
            })
            .filter_map(|peer| peer.failure.as_ref());
        let counts = query.counts(query.finished.unwrap_or(query.started));
        let total = counts.failures.saturating_add(counts.clients).saturating_add(query.failed_stores);
        // libp2p reports no failure for a peer that the lookup has given up on.
        let given_up = iter::repeat_n(&Failure::TimedOut, total.saturating_sub(query.failures) as usize);
        Self::new(total, failures.chain(given_up))
    }

    /// Returns whether the main cause is this process's limit on open files.
    pub(super) fn is_open_file_limit(&self) -> bool {
        matches!(self.main_failure, Some(Failure::OpenFiles(_)))
    }

    /// Formats the summary, such as `3 failed (timed out), 1 does not serve this DHT`, if anything failed.
    pub(super) fn format(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.count > 0 {
            parts.push(format!("{} failed{}", self.count, self.format_reason()));
        }
        match self.client_count {
            0 => {}
            1 => parts.push("1 does not serve this DHT".to_owned()),
            count => parts.push(format!("{count} do not serve this DHT")),
        }
        if parts.is_empty() { None } else { Some(parts.join(", ")) }
    }

    /// Formats the summary as the continuation of a comma-separated list. The text is empty if nothing failed.
    pub(super) fn format_suffix(&self) -> String {
        self.format().map_or_default(|summary| format!(", {summary}"))
    }

    /// Formats the failure in parentheses if it is the only one and is brief. See [`Self::cause_suffix`] for the rest.
    pub(super) fn format_reason(&self) -> String {
        match &self.main_failure {
            Some(failure) if self.has_brief_cause() => format!(" ({})", to_clause(&failure.to_string())),
            _ => String::new(),
        }
    }

    /// Returns a sentence to append that names the most frequent failure. The text is empty if no failure is known, or
    /// if [`Self::format_reason`] or [`describe_local_fault`] covers it.
    pub(super) fn cause_suffix(&self) -> String {
        let Some(failure) = &self.main_failure else { return String::new() };
        if self.has_brief_cause() || is_local_fault(failure) {
            return String::new();
        }
        let message = failure.to_string();
        match self.main_failure_count {
            Some(count) => format!(". Most common failure ({}): {}", pluralize(count, "request"), to_clause(&message)),
            None => format!(". Failure reason: {}", to_clause(&message)),
        }
    }

    /// Returns whether all failed requests failed with `failure`.
    pub(super) fn is_only_cause(&self, failure: &Failure) -> bool {
        self.main_failure_count.is_none() && self.main_failure.as_ref() == Some(failure)
    }

    /// Returns whether all requests failed for the same reason, and that reason takes only a few words.
    fn has_brief_cause(&self) -> bool {
        self.main_failure_count.is_none()
            && matches!(
                self.main_failure,
                Some(
                    Failure::TimedOut | Failure::Refused | Failure::Unreachable | Failure::Closed | Failure::NoAddress
                )
            )
    }
}

/// Returns whether a failure says nothing about the peer, because this node ran into one of its own limits.
fn is_local_fault(failure: &Failure) -> bool {
    matches!(failure, Failure::OpenFiles(_) | Failure::Denied)
}

/// Says how many peers a limit of this node has cost the query.
pub(super) fn describe_local_fault(query: &Query) -> Option<String> {
    let faults: HashMap<PeerId, &Failure> = query
        .lookup_peers()
        .filter_map(|peer| Some((peer.id, peer.failure.as_ref().filter(|failure| is_local_fault(failure))?)))
        .collect();
    let (fault, count) = rank_by_count(faults.values().map(|fault| (*fault, 1))).into_iter().next()?;
    Some(format!("This node could not dial {}: {fault}", format_peer_count(count)))
}

/// Explains why no peer responded, and what to do about it.
pub(super) fn explain_no_response(query: &Query, state: &State) -> Explanation {
    if query.requests == 0 {
        return Explanation::new(OutcomeCode::NoneQueried, no_peers::explain_no_requests(query, state));
    }

    let failures = FailureSummary::from_query(query);
    if let Some(failure @ Failure::OpenFiles(_)) = &failures.main_failure {
        return Explanation::new(OutcomeCode::OpenFiles, format!("Nothing was sent: {failure}"));
    }

    let code = if query.outcome.timed_out { OutcomeCode::TimedOut } else { OutcomeCode::NoResponse };
    let mut text = if query.lookups.len() == 1 {
        format!("No response from {}", format_peer_count(query.requests as usize))
    } else {
        // A bootstrap queries the same peers repeatedly, so its requests cannot be counted as peers.
        format!("No response to {}", pluralize(query.requests as usize, "request"))
    };

    if query.requests == 1
        && let Some(reason) = describe_undialable_peer(query, state)
    {
        return Explanation::new(code, Message::from(text) + ". " + reason);
    }

    if failures.count == query.requests {
        text.push_str(&failures.format_reason());
    } else if failures.client_count == query.requests && query.lookups.len() == 1 {
        let _ = write!(text, ", which {} not serve this DHT", inflect(query.requests as usize, "does", "do"));
    } else if let Some(summary) = failures.format() {
        let _ = write!(text, "; {summary}");
    }
    let mut details = failures.cause_suffix();
    if query.outcome.timed_out {
        details.push_str(&timeout_suffix(query));
    } else if let Some(advice) = no_response_advice(query, state, &failures) {
        let _ = write!(details, ". {advice}");
    }
    Explanation::new(code, text).with_details(details)
}

fn no_response_advice(query: &Query, state: &State, failures: &FailureSummary) -> Option<String> {
    let is_program = state.session.program.is_some();
    if failures.client_count == query.requests {
        let protocol = if is_program { "protocol name" } else { "--protocol" };
        return Some(format!("Peers must be in server mode and use the same {protocol}"));
    }
    // An external program does not accept commands from kadscope.
    if is_program {
        return None;
    }

    if failures.main_failure == Some(Failure::Unreachable)
        && let Some(hint) = state.explain_ipv6_only()
    {
        return Some(hint.to_owned());
    }

    let request_count = query.requests as usize;
    match failures.main_failure {
        Some(Failure::WrongIdentity(_)) => Some("Use the new peer ID, or remove the old one with `forget`".to_owned()),
        Some(Failure::NameServers | Failure::NoSuchName | Failure::NoTransport(_) | Failure::LinkLocal) => None,
        Some(ref failure) if failure.is_confinement() => None,
        _ if are_queried_peers_connected(query, state) => {
            let advice = inflect(
                request_count,
                "The peer is still connected; use `ping` to check whether it responds",
                "The peers are still connected; use `ping` to check whether they respond",
            );
            Some(advice.to_owned())
        }
        _ => Some(format!("Use `dial` to check whether {} reachable", inflect(request_count, "it is", "they are"))),
    }
}

/// Names a peer that could not be dialed because it is behind a router.
///
/// A refused connection does not count. It shows that the host was reached, and that the peer has stopped.
pub(super) fn describe_undialable_peer(query: &Query, state: &State) -> Option<Message> {
    if state.session.program.is_some() {
        return None;
    }

    let is_unanswered_dial = |peer: &LookupPeer| {
        let is_unreachable = matches!(peer.failure, None | Some(Failure::TimedOut | Failure::Unreachable));

        // If no peer responded, kad has given up on all of them. A peer can still appear to be pending, because kad's
        // timeout starts slightly before the request is reported.
        let has_given_up = query.finished.is_some_and(|end| query.responses == 0 || !peer.is_pending(end));
        is_unreachable && peer.was_only_dialed() && has_given_up
    };
    let peer = query
        .lookup_peers()
        .filter(|peer| is_unanswered_dial(peer))
        .filter_map(|peer| state.peers.get(&peer.id))
        .find(|peer| peer.is_behind_nat())?;
    let advice = "`dial` this node from that peer instead";
    Some(Message::from(peer.id) + " does not accept incoming connections (it may be behind NAT or in WSL); " + advice)
}

fn are_queried_peers_connected(query: &Query, state: &State) -> bool {
    query
        .lookup_peers()
        .filter(|queried| queried.stage != PeerStage::Discovered)
        .all(|queried| state.peers.get(&queried.id).is_some_and(|peer| peer.status == PeerStatus::Connected))
}
