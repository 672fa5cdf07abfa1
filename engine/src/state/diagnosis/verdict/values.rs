//! Verdicts on fetching and storing values.

use std::{collections::HashSet, fmt::Write as _};

use super::{
    Explanation,
    failures::{FailureSummary, explain_no_response},
    is_invalid_record,
    no_peers::timeout_suffix,
    opening,
};
use crate::{
    dht::{Failure, PHASE_TIMEOUT, PeerId, SignedValue, describe_record_value, newest::Criterion},
    event::{Verdict, verdict::OutcomeCode},
    format::{Message, format_peer_count, format_value, inflect, pluralize, preview_value_with_limit},
    state::{
        FoundValue, Query, State,
        diagnosis::query::Refusal,
        queries::{lookup::PeerStage, query::StoreResult},
    },
};

/// Limit on the holders listed for each value.
const MAX_LISTED_HOLDERS: usize = 3;
/// Limit on the values listed in addition to the best one.
const MAX_OTHER_VALUES: usize = 2;
/// Limit on the characters shown of each of those other values.
const MAX_OTHER_VALUE_CHARS: usize = 24;

/// The peers that returned a value. `None` stands for the local store.
type Holders = [Option<PeerId>];

pub(super) fn get_verdict(query: &Query, state: &State) -> Verdict {
    let Some((value, holder_count)) = query.best_value() else {
        return explain_not_found(query, state, "returned no value").into_verdict("not found");
    };
    let holders = query.best_holders();
    let has_other_values = query.values.len() > 1;
    let has_quorum = holder_count >= query.quorum_size;

    let formatted_value = describe_record_value(&query.key, value, query.wall_clock_start);
    let empty_note = if value.is_empty() { "empty value, " } else { "" };
    let location = if has_other_values { format_location_with_ids(holders) } else { format_location(holders).into() };
    let sender = sender_suffix(query, state, holders);
    let mut text = opening(Message::from(formatted_value).into_value())
        + format!(" ({empty_note}found ")
        + location
        + sender
        + ")";

    if query.is_cut_off {
        let explanation = explain_no_response(query, state);
        text.push_str(", but it may be outdated, because no peer has responded since the start. ");
        return Verdict::new(explanation.code, text + explanation.text);
    }
    if !has_quorum {
        let cause = format!("the quorum requires {} matching values (got {holder_count})", query.quorum_size);
        text += Message::from(", but ") + Message::from(cause).into_cause();
    }
    let criterion = query.choose_value().and_then(|choice| choice.criterion);
    if query.differs_only_here() && criterion == Some(Criterion::Version) && query.unchecked().is_empty() {
        text += Message::from(". This node's copy was older: ") + format_other_values(query, value);
    } else if has_other_values {
        let is_signed = SignedValue::decode(&query.key, value).is_some();
        let label = if is_signed { "Also found" } else { "Peers disagree; also found" };
        text += format!(". {label}: ");
        text += format_other_values(query, value);
        if let Some(reason) = criterion.and_then(|criterion| explain_choice(query, criterion)) {
            let _ = write!(text, ". {reason}");
        }
        if !query.unchecked().is_empty() {
            text += Message::from(". Unchecked: ") + Message::list(query.unchecked(), MAX_LISTED_HOLDERS, 0);
            text.push_str(inflect(
                query.unchecked().len(),
                " did not report its version",
                " did not report their versions",
            ));
        }
    } else if !has_quorum {
        text.push_str(". Use `quorum one` to accept this result");
    }
    text.push_str(&timeout_suffix(query));

    let code = if is_invalid_record(query, value) {
        OutcomeCode::Invalid
    } else if has_quorum {
        OutcomeCode::Ok
    } else {
        OutcomeCode::QuorumMissed
    };
    Verdict::new(code, text)
}

/// Says why the first value of a result was preferred to the others.
fn explain_choice(query: &Query, criterion: Criterion) -> Option<&'static str> {
    match criterion {
        // The descriptions of signed records show their sequence numbers and flaws.
        Criterion::Signature => None,
        // `origins` has each copy's publisher and TTL, which demo nodes, other programs and old recordings do not
        // report. The criterion then only picks the value to show first, so do not present it as the node's reason.
        _ if query.origins.is_empty() => None,
        Criterion::Quorum => Some("Only the first value meets the quorum"),
        Criterion::Version => Some("The first value has the newest version"),
        Criterion::Publisher => Some("The value shown wins, because the others' publishers no longer hold theirs"),
        Criterion::Majority => Some("Versions cannot tell which is newer, so the majority chose the first"),
        Criterion::Tie => Some("Neither versions nor a majority can tell which is newer"),
    }
}

/// Names the peer that stored a value here, if the value was found only in the local store.
fn sender_suffix(query: &Query, state: &State, holders: &Holders) -> Message {
    if matches!(holders, [None])
        && let Some(record) = state.records.find_value(&query.key)
        && let Some(sender) = record.sender()
    {
        Message::from(", stored by ") + sender
    } else {
        Message::default()
    }
}

/// Describes where a value was found, such as `here and at 2 peers`.
fn format_location(holders: &Holders) -> String {
    let remote_count = holders.iter().flatten().count();
    match (holders.contains(&None), remote_count) {
        (true, 0) => "here".to_owned(),
        (true, _) => format!("here and at {}", format_peer_count(remote_count)),
        (false, _) => format!("at {}", format_peer_count(remote_count)),
    }
}

/// Like [`format_location`], but also lists the first few peers.
fn format_location_with_ids(holders: &Holders) -> Message {
    let location = Message::from(format_location(holders));
    let remote_holders: Vec<PeerId> = holders.iter().flatten().copied().collect();
    if remote_holders.is_empty() {
        location
    } else {
        location + ": " + Message::list(&remote_holders, MAX_LISTED_HOLDERS, 0)
    }
}

/// Lists the values that differ from `best_value`, each with its holders.
fn format_other_values(query: &Query, best_value: &[u8]) -> Message {
    let others: Vec<_> = query.values.iter().filter(|found| found.value != best_value).collect();

    let mut items = Vec::new();
    for FoundValue { value, holders } in others.iter().take(MAX_OTHER_VALUES) {
        let value = match SignedValue::decode(&query.key, value) {
            Some(signed) => signed.describe_briefly(query.wall_clock_start),
            None => preview_value_with_limit(value, MAX_OTHER_VALUE_CHARS),
        };
        items.push(Message::from(value).into_value() + " (" + format_location_with_ids(holders) + ")");
    }

    let omitted = others.len() - items.len();
    if omitted > 0 {
        items.push(pluralize(omitted, "more value").into());
    }
    Message::join(items.into_iter(), usize::MAX, 0)
}

impl Query {
    /// Returns the plain values other than the best that the verdict leaves out or shortens.
    pub fn abbreviated_values(&self) -> impl Iterator<Item = &[u8]> {
        let best = self.best_value().map(|(value, _)| value);
        let others = self.values.iter().map(|found| found.value.as_slice()).filter(move |value| Some(*value) != best);
        let is_whole = |index: usize, value: &[u8]| {
            index < MAX_OTHER_VALUES && preview_value_with_limit(value, MAX_OTHER_VALUE_CHARS) == format_value(value)
        };
        others
            .enumerate()
            .filter(move |(index, value)| SignedValue::decode(&self.key, value).is_none() && !is_whole(*index, value))
            .map(|(_, value)| value)
    }
}

/// Explains why a query found nothing. `finding` says what the peers that responded were lacking.
pub(super) fn explain_not_found(query: &Query, state: &State, finding: &str) -> Explanation {
    if query.responses == 0 {
        return explain_no_response(query, state);
    }

    let failures = FailureSummary::from_query(query);
    let code = if failures.is_open_file_limit() { OutcomeCode::OpenFiles } else { OutcomeCode::NotFound };
    let responders = format_peer_count(query.responses as usize);
    let failed = failures.format().map_or_default(|summary| format!("; {summary}"));
    Explanation::new(code, format!("{responders} responded but {finding}{failed}"))
        .with_details(failures.cause_suffix() + &timeout_suffix(query))
}

/// Explains why a value or a provider record was not sent to any peer.
pub(super) fn explain_nothing_sent(query: &Query, state: &State) -> Explanation {
    if query.responses == 0 {
        return explain_no_response(query, state);
    }

    let responders = format_peer_count(query.responses as usize);
    if query.outcome.timed_out {
        let text = format!("{responders} responded, but nothing was sent within {} s", PHASE_TIMEOUT.as_secs());
        Explanation::new(OutcomeCode::TimedOut, text).with_details(". Try again")
    } else {
        let text = format!("{responders} responded, but the query ended before anything was sent");
        Explanation::new(OutcomeCode::StoredLocallyOnly, text).with_details(". Try again")
    }
}

pub(super) fn put_verdict(query: &Query, state: &State) -> Verdict {
    let local_result = if state.holds_own_copy(query) { "kept here only" } else { "not stored on any peer" };
    if query.store_requests == 0 {
        return explain_nothing_sent(query, state).into_verdict(local_result);
    }

    let results = StoreResults::from_query(query);
    let holder_count = results.holder_count();
    let code = if holder_count == 0 {
        results.failure_code()
    } else if holder_count >= query.quorum_size {
        OutcomeCode::Ok
    } else {
        OutcomeCode::QuorumMissed
    };

    if holder_count > 0 && query.read_back_count == Some(0) {
        let text = opening(format!("acknowledged by {}", results.acknowledged))
            + ", but the value is too large to fetch with rust-libp2p's default settings. Responses are limited to \
               16 KiB, including the list of closer peers; keep values under about 8 KiB";
        return Verdict::new(code, text);
    }

    let mut text = results.format_summary();
    if holder_count == 0 && results.unchecked > 0 {
        text.push_str("; no peer is known to hold the value. Run `put` again, or check with `copies`");
    } else if holder_count == 0 {
        let _ = write!(text, "; {local_result}");
        if !query.outcome.timed_out && query.program_fault.is_none() {
            text.push_str(results.refusal_hint(query, state));
        }
    }

    let mut cause = results.failures.cause_suffix();
    // kadscope's own nodes check such a peer instead.
    if state.is_tapped() && query.store_results().any(|(_, result)| result == StoreResult::Failed(Failure::TimedOut)) {
        cause.push_str(". A peer that responds to the lookup but not to the store may be full");
    }
    if code != OutcomeCode::QuorumMissed {
        text.push_str(&cause);
        text.push_str(&timeout_suffix(query));
    } else if state.session.program.is_some() {
        let quorum = query.format_quorum();
        let (_, servers) = count_reachable_servers(query, state);
        let missed = Message::from(format!("`put_record` needs {quorum}, and this node knows {servers}"));
        text += Message::from(", but ") + missed.into_cause() + cause + ". Use `Quorum::One` to accept this result";
    } else {
        let advice = missed_quorum_advice(query, state, &results);
        let missed = Message::from(format!("the quorum requires {} (got {holder_count})", query.quorum_size));
        text += Message::from(", but ") + missed.into_cause() + format!("{cause}. {advice}");
    }
    Verdict::new(code, text)
}

/// Returns the verdict on an automatic republication or replication.
pub(super) fn republish_verdict(query: &Query, state: &State) -> Verdict {
    if query.store_requests == 0 {
        return explain_nothing_sent(query, state).into_verdict("acknowledged by none");
    }

    let results = StoreResults::from_query(query);
    let code = if results.holder_count() > 0 { OutcomeCode::Ok } else { results.failure_code() };
    Verdict::new(code, results.format_summary() + results.failures.cause_suffix() + timeout_suffix(query))
}

/// Explains why too few peers stored a value, and what to do about it.
fn missed_quorum_advice(query: &Query, state: &State, results: &StoreResults) -> String {
    let (server_count, servers_known) = count_reachable_servers(query, state);
    if server_count >= query.quorum_size {
        let advice =
            if results.has_only_refusals() { "use `quorum one` to accept this result" } else { "run `put` again" };
        return format!("This node knows {servers_known}; {advice}");
    }

    let k = state.session.k;
    let assumption =
        if query.quorum_size > k / 2 { format!(" (the quorum is based on k = {k})") } else { String::new() };
    format!("This node knows only {servers_known}{assumption}; use `quorum one` to accept this result")
}

/// Counts the peers that have identified as servers, are in the routing table, or responded to the query, except for
/// those that are gone. Returns their number, and a phrase such as "2 reachable servers".
fn count_reachable_servers(query: &Query, state: &State) -> (usize, String) {
    let in_table = state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer);
    let responders = query.lookup_peers().filter(|peer| peer.stage == PeerStage::Responded).map(|peer| peer.id);
    let identified = state.peers.filter_candidates().filter(|peer| peer.is_server == Some(true)).map(|peer| peer.id);
    let servers: HashSet<PeerId> = in_table.chain(responders).chain(identified).collect();
    let count = servers.iter().filter(|id| state.peers.get(id).is_none_or(|peer| !peer.is_gone())).count();
    (count, pluralize(count, if count < servers.len() { "reachable server" } else { "server" }))
}

/// The results of a query's `PUT_VALUE` requests.
struct StoreResults {
    requests: usize,
    acknowledged: usize,
    /// The peers that acknowledged the value, but did not have it when checked.
    falsely_acknowledged: usize,
    /// The peers that acknowledged the value, but neither confirmed its version nor returned it when checked.
    unchecked: usize,
    unacknowledged: CheckCounts,
    failures: FailureSummary,
    unsent: u32,
    /// The requests without a result.
    pending: usize,
    /// Whether the query waited for the pending requests until it timed out. Otherwise, kad's own quorum ended it.
    timed_out: bool,
}

/// The peers that closed the stream without acknowledging a value, counted by what they held when checked.
#[derive(Default)]
struct CheckCounts {
    same_value: usize,
    other_value: usize,
    no_value: usize,
    /// The peers that were not checked, or did not respond to the check.
    unknown: usize,
}

impl CheckCounts {
    fn total(&self) -> usize {
        self.same_value + self.other_value + self.no_value + self.unknown
    }
}

impl StoreResults {
    fn from_query(query: &Query) -> Self {
        let mut unacknowledged = CheckCounts::default();
        let mut failures = Vec::new();
        let mut falsely_acknowledged = 0;
        let mut unchecked = 0;
        for (peer, result) in query.store_results() {
            match (query.has_acknowledged(&peer), result) {
                (true, StoreResult::KeptOther | StoreResult::Declined) => falsely_acknowledged += 1,
                (_, StoreResult::Unconfirmed) => unchecked += 1,
                (false, StoreResult::Stored) => unacknowledged.same_value += 1,
                (false, StoreResult::KeptOther) => unacknowledged.other_value += 1,
                (false, StoreResult::Declined) => unacknowledged.no_value += 1,
                // A peer that only closed the stream is still reachable.
                (_, StoreResult::Failed(Failure::Reset)) => unacknowledged.unknown += 1,
                (_, StoreResult::Failed(failure)) => failures.push(failure),
                _ => {}
            }
        }

        // A reply to the version can settle a request that is still open.
        let failed = query.failed_stores as usize;
        let settled = unacknowledged.total() + failures.len();
        let failure_count = failures.len().max(failed.saturating_sub(unacknowledged.total())).min(failed);
        Self {
            requests: query.store_requests as usize,
            acknowledged: query.acknowledgment_count(),
            falsely_acknowledged,
            unchecked,
            unacknowledged,
            failures: FailureSummary::new(u32::try_from(failure_count).unwrap_or(u32::MAX), failures.iter()),
            unsent: query.unsent_stores,
            pending: query.pending_stores().saturating_sub(settled.saturating_sub(failed)),
            timed_out: query.outcome.timed_out,
        }
    }

    /// Returns the number of peers believed to hold the value.
    fn holder_count(&self) -> usize {
        self.acknowledged.saturating_sub(self.falsely_acknowledged + self.unchecked) + self.unacknowledged.same_value
    }

    /// Returns the number of peers that a check has shown to have refused the value.
    fn refusal_count(&self) -> usize {
        self.falsely_acknowledged + self.unacknowledged.other_value + self.unacknowledged.no_value
    }

    /// Returns the outcome code for the case that no peer holds the value.
    fn failure_code(&self) -> OutcomeCode {
        if self.refusal_count() == self.requests { OutcomeCode::Refused } else { OutcomeCode::StoredLocallyOnly }
    }

    /// Returns whether some peers refused the value, or seem to have, and nothing else went wrong. More nodes would not
    /// help in that case.
    fn has_only_refusals(&self) -> bool {
        self.refusal_count() + self.unacknowledged.unknown > 0 && self.failures.count == 0 && self.unchecked == 0
    }

    /// Explains why peers might have refused the value. The text is empty unless refusals were the only problem.
    fn refusal_hint(&self, query: &Query, state: &State) -> &'static str {
        match state.diagnose_refusal(query) {
            _ if !self.has_only_refusals() => "",
            Some(Refusal::Race) => {
                ". The peers kept a different value, which another node may have put at the same time; run `get` to \
                 see it"
            }
            Some(Refusal::KeepsExisting) => {
                ". Some implementations keep an existing value: py-libp2p always, and js-libp2p if its selector ranks \
                 the new one lower"
            }
            Some(Refusal::Full) => ". A kadscope peer declines a value if its store or its disk is full",
            Some(Refusal::FullOrInvalid) | None => {
                ". Peers refuse a value if their store is full or they cannot validate the key (most accept only \
                 /pk/… and /ipns/…)"
            }
        }
    }

    fn format_summary(&self) -> Message {
        let mut text =
            opening(format!("acknowledged by {} of {}", self.acknowledged, format_peer_count(self.requests)));

        let CheckCounts { same_value, other_value, no_value, unknown } = self.unacknowledged;
        let groups = [
            (self.falsely_acknowledged, "of which did not actually store it", "of which did not actually store it"),
            (self.unchecked, "of which did not confirm the new version", "of which did not confirm the new version"),
            (same_value, "stored it without acknowledging", "stored it without acknowledging"),
            (other_value, "holds a different value", "hold a different value"),
            (no_value, "did not store it", "did not store it"),
            (unknown, "closed the stream without responding", "closed the stream without responding"),
        ];
        for (count, singular, plural) in groups {
            if count > 0 {
                let _ = write!(text, ", {count} {}", inflect(count, singular, plural));
            }
        }

        text.push_str(&self.failures.format_suffix());
        text.push_str(&unsent_suffix(self.unsent));
        if self.pending > 0 {
            let status = if self.timed_out { "did not respond" } else { "had not responded yet" };
            let _ = write!(text, ", {} {status}", self.pending);
        }
        text
    }
}

/// Describes the store requests that were never sent. The text is empty if there are none.
pub(super) fn unsent_suffix(count: u32) -> String {
    if count == 0 { String::new() } else { format!(", {count} skipped (connection closed)") }
}
