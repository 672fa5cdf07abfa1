//! Builds the verdict on a query, which consists of an outcome code and a description of the result.
//!
//! The modules `values`, `providers`, `closest` and `copies` describe the result for each kind of query. The others add
//! explanations: `no_peers` and `failures` for requests that were impossible or failed, `truth` for what a demo network
//! or a crawl knows, `causes` for delays and other circumstances, and `hash_hint` for a common mistake with keys.

mod causes;
mod closest;
mod copies;
mod failures;
mod near_miss;
mod no_peers;
mod providers;
#[cfg(test)]
mod tests;
mod truth;
mod values;

use std::fmt::Write as _;

use crate::{
    dht::{Failure, Key, Kind, SignedValue, Timestamp, describe_record_value, hex},
    event::{CommandReply, Event, ReplyDetail, Verdict, verdict::OutcomeCode},
    format::{Message, confusable, format_peer_count, pluralize, sanitize_input},
    state::{Query, State, records::unsent::describe_deferral},
};
use failures::{FailureSummary, explain_no_response};
use no_peers::timeout_suffix;

/// Limit on the length of keys that are compared for visual similarity.
const MAX_LOOKALIKE_KEY_BYTES: usize = 100;

impl State {
    /// Explains why there is no peer to query. Returns `None` if the routing table is not empty.
    pub fn explain_no_peers(&self, now: Timestamp) -> Option<String> {
        (self.buckets.entry_count() == 0).then(|| no_peers::explain_empty_table(self, now))
    }

    /// Extends the result of a command with facts that only the state has. Other events are returned unchanged.
    pub fn enrich_event(&self, event: Event, now: Timestamp) -> Event {
        let Event::CommandFinished { command_id, mut answer } = event else { return event };

        if let Some(ReplyDetail::NoPeers(command)) = answer.detail {
            let answer = CommandReply::no_peers(command, self.explain_no_peers(now).as_deref());
            return Event::CommandFinished { command_id, answer };
        }

        // The node knows only the reason, and not the remedy. A direct request has its own opening clause.
        if answer.failure == Some(Failure::PeerAway)
            && answer.detail.is_none()
            && let Some(explanation) = self.explain_refusal()
        {
            answer.text = format!("could not connect: {explanation}").into();
        }

        match (&answer.detail, self.crawls.latest_finished()) {
            (Some(ReplyDetail::UnknownKey(key)), _) => append_sentence(&mut answer.text, self.lookalike_key_hint(key)),
            (Some(ReplyDetail::CrawlFinished), Some(crawl)) => {
                append_sentence(&mut answer.text, crawl.describe_health(self.session.k));
                append_sentence(&mut answer.text, self.sybil_warning_for_recent_keys(crawl).map(into_warning));
            }
            _ => {}
        }
        Event::CommandFinished { command_id, answer }
    }

    /// If a known key looks the same as `key`, describes the difference and how to type the known key.
    fn lookalike_key_hint(&self, key: &Key) -> Option<String> {
        let text = as_short_text(key)?;
        let lookalike =
            self.known_keys.iter().filter_map(as_short_text).find(|other| confusable::is_confusable(text, other))?;
        let difference = confusable::describe_difference(text, lookalike);
        Some(format!("This node knows a lookalike key with {difference}: {}", hex(lookalike.as_bytes())))
    }
}

fn as_short_text(key: &Key) -> Option<&str> {
    std::str::from_utf8(key.bytes()).ok().filter(|text| text.len() <= MAX_LOOKALIKE_KEY_BYTES)
}

/// The reason why a query failed.
struct Explanation {
    code: OutcomeCode,
    text: Message,
}

impl Explanation {
    fn new(code: OutcomeCode, cause: impl Into<Message>) -> Self {
        Self { code, text: cause.into().into_cause() }
    }

    /// Appends details or advice, which start with their own punctuation.
    fn with_details(self, details: impl Into<Message>) -> Self {
        Self { text: self.text + details, ..self }
    }

    /// Builds a verdict that states `result`, followed by this explanation.
    fn into_verdict(self, result: impl Into<Message>) -> Verdict {
        Verdict::new(self.code, opening(result) + ". " + self.text)
    }
}

fn opening(clause: impl Into<Message>) -> Message {
    clause.into().into_opening()
}

fn success(text: impl Into<Message>) -> Verdict {
    Verdict::new(OutcomeCode::Ok, text)
}

fn into_warning(sentence: String) -> Message {
    Message::from(sentence).into_warning()
}

/// Appends a sentence, if there is one, to a text that does not end with a period.
fn append_sentence(text: &mut Message, sentence: Option<impl Into<Message>>) {
    if let Some(sentence) = sentence {
        *text += ". ";
        *text += sentence;
    }
}

/// Returns the preliminary verdict on a running query, once it has reached its quorum.
pub(in crate::state) fn early_verdict(query: &Query) -> Option<Verdict> {
    match query.kind {
        Kind::Put if query.acknowledgment_count() >= query.quorum_size => {
            let mut text = opening(format!("acknowledged by {}", query.acknowledgment_count()));
            let pending = query.pending_stores();
            if pending > 0 {
                let _ = write!(text, ", waiting for {pending} more");
            }
            Some(success(text))
        }
        Kind::Get => {
            let (value, holder_count) = query.best_value()?;
            if holder_count < query.quorum_size || is_invalid_record(query, value) {
                return None;
            }
            let value = describe_record_value(&query.key, value, query.wall_clock_start);
            Some(success(opening(Message::from(value).into_value()) + " (still searching for other copies)"))
        }
        _ => None,
    }
}

/// Returns whether `value` is a signed record that was not valid when the query started.
fn is_invalid_record(query: &Query, value: &[u8]) -> bool {
    SignedValue::decode(&query.key, value).is_some_and(|signed| signed.flaw(query.wall_clock_start).is_some())
}

/// Returns the verdict on a finished query.
pub(in crate::state) fn final_verdict(query: &Query, state: &State) -> Verdict {
    let mut verdict = if query.outcome.unseen || query.is_partly_observed() {
        unobserved_verdict(query, state)
    } else {
        observed_verdict(query, state)
    };

    causes::append_causes(&mut verdict, query, state);
    let purpose = describe_deferral(query, &verdict).or_else(|| query.explain_purpose().map(str::to_owned));
    append_sentence(&mut verdict.text, purpose);
    append_sentence(&mut verdict.text, describe_hashed_text(query, state));

    if let Some(error) = query.returned_error() {
        let _ = write!(verdict.text, ". The program received `{}`", sanitize_input(error));
    } else if query.returned.is_some() {
        // `Ok` is worth a mention only if the result is otherwise unknown, or if the verdict disagrees.
        let disagrees = !verdict.is_ok() && !query.outcome.unseen;
        if query.is_partly_observed() || disagrees {
            verdict.text.push_str(". The program received `Ok`");
        }
    }
    verdict
}

/// Among chosen IDs, says where a key lies that was not given as an ID.
fn describe_hashed_text(query: &Query, state: &State) -> Option<String> {
    let ids = state.chosen_ids()?;
    if ids.bits_of(&query.key).is_some() || query.target_peer.is_some() || query.kind == Kind::Bootstrap {
        return None;
    }
    let hashed = ids.format(ids.id_of(&query.key.position()));
    let (form, meant_id) = match state.typed_keys.hex_number(&query.key) {
        Some(number) => (format!("the byte {number:#04x}"), Some(number).filter(|id| *id < ids.size())),
        None => ("text".to_owned(), as_short_text(&query.key).and_then(|text| ids.parse_prefixed(text))),
    };
    Some(match meant_id {
        Some(id) => format!("The key is {form}, and hashes to {hashed}; for the ID, type `{}`", ids.format(id)),
        None => format!("The key hashes to {hashed}"),
    })
}

/// Returns the verdict on a query whose result was observed.
fn observed_verdict(query: &Query, state: &State) -> Verdict {
    if query.outcome.is_withdrawn {
        return success(opening("nothing sent") + ", because the record was removed or ran out during the lookup");
    }
    let mut verdict = match query.kind {
        Kind::Get => values::get_verdict(query, state),
        Kind::Put => values::put_verdict(query, state),
        Kind::Republish | Kind::Replicate => values::republish_verdict(query, state),
        Kind::Provide | Kind::Reprovide => providers::provide_verdict(query, state),
        Kind::Providers => providers::providers_verdict(query, state),
        Kind::Copies | Kind::ProviderCopies => copies::copies_verdict(query, state),
        Kind::Closest => closest::closest_verdict(query, state),
        Kind::Bootstrap => bootstrap_verdict(query, state),
    };
    let is_not_found = verdict.code == OutcomeCode::NotFound;
    let confinement = if verdict.is_ok() { None } else { state.explain_confined_query(query) };
    let text = &mut verdict.text;

    append_sentence(text, confinement);
    append_sentence(text, causes::describe_slow_peers(query, state));
    if let Some(liars) = truth::describe_liars(query, state) {
        text.push_str(&liars);
    }
    append_sentence(text, truth::compare_with_truth(query, state));
    if is_not_found {
        append_sentence(text, near_miss::suggest(query, state).or_else(|| state.lookalike_key_hint(&query.key)));
    }
    append_sentence(text, truth::describe_competing_publishers(query));
    if is_not_found {
        append_sentence(text, near_miss::suggest_hash(query, state));
    }
    append_sentence(text, near_miss::cid_hint(query));
    append_sentence(text, near_miss::ipns_hint(query));
    append_sentence(text, near_miss::name_hint(query, state));
    verdict
}

fn bootstrap_verdict(query: &Query, state: &State) -> Verdict {
    let failures = FailureSummary::from_query(query);
    if query.responses == 0 {
        // Nothing else ends a join before any of its requests has a result.
        let is_replaced =
            query.is_routine() && query.requests > 0 && failures.format().is_none() && !query.outcome.timed_out;
        return if is_replaced {
            success(opening("replaced by another bootstrap"))
        } else {
            explain_no_response(query, state).into_verdict("no answer")
        };
    }
    let answered = opening(format!("{} of {} requests answered", query.responses, query.requests));
    let added = query.join.as_ref().map_or_default(|join| format!(", {} added", format_peer_count(join.added.len())));
    let table = format!("{added}, {} in the routing table", format_peer_count(state.buckets.entry_count()));
    success(
        answered
            + failures.format_suffix()
            + failures::unneeded_suffix(query)
            + table
            + query.join_gap().map_or_default(|gap| {
                Message::from(". ") + into_warning(format!("The join is incomplete, because {gap}"))
            })
            + timeout_suffix(query)
            + failures.cause_suffix(),
    )
}

/// Returns the verdict on a query of which only the request counts are known.
///
/// Such a query started before the viewer attached, or finished while another node was selected or while no events
/// arrived.
fn unobserved_verdict(query: &Query, state: &State) -> Verdict {
    let when = if query.finished_before_attach() {
        "before this viewer attached"
    } else if query.is_partly_observed() && state.session.is_demo() {
        "(started before this node was selected)"
    } else if query.is_partly_observed() {
        "(started before this viewer attached)"
    } else if state.session.nodes == 0 {
        "while no events arrived"
    } else {
        "while another node was selected"
    };

    let requests = pluralize(query.requests as usize, "request");
    let responses = pluralize(query.responses as usize, "response");
    let mut text = opening(format!("finished {when}: {requests}")) + ", " + responses;
    if query.failures > 0 {
        let _ = write!(text, ", {}", pluralize(query.failures as usize, "failure"));
    }
    let code = unobserved_code(query);
    if code == OutcomeCode::Unseen {
        text.push_str(". Its result is unknown");
    }
    Verdict::new(code, text)
}

fn unobserved_code(query: &Query) -> OutcomeCode {
    let was_ok = query.is_successful();
    // A response is all that these kinds need. For the others, the counts do not reveal the result.
    let is_plain_lookup = matches!(query.kind, Kind::Closest | Kind::Bootstrap);
    let needs_response = query.kind == Kind::Providers || (is_plain_lookup && query.requests > 0);
    let has_returned = query.returned.is_some();

    match query.returned_error() {
        Some("QuorumFailed") => OutcomeCode::QuorumMissed,
        Some("NotFound") => OutcomeCode::NotFound,
        Some("Timeout") => OutcomeCode::TimedOut,
        // kad returns `Ok` even if no peer responded.
        None if needs_response && has_returned && query.responses == 0 => {
            if query.requests == 0 {
                OutcomeCode::NoneQueried
            } else {
                OutcomeCode::NoResponse
            }
        }
        None if query.is_partly_observed() && has_returned => OutcomeCode::Ok,
        _ if was_ok || query.finished_before_attach() || (is_plain_lookup && query.responses > 0) => OutcomeCode::Ok,
        _ => OutcomeCode::Unseen,
    }
}
