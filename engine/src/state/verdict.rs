//! The verdict on a query: its outcome code, and a sentence about its result.
//!
//! ```text
//!   values      get, put, republish, replicate       no_peers    why there was no peer to query
//!   providers   provide, reprovide, providers        failures    how many requests failed, and why
//!   closest     closest                              truth       what a demo network or a crawl knows beside it
//!   copies      copies                               causes      what made it slow, or fail
//! ```

mod causes;
mod closest;
mod copies;
mod failures;
mod hash_hint;
mod no_peers;
mod providers;
#[cfg(test)]
mod tests;
mod truth;
mod values;

use std::fmt::Write as _;

use super::{Query, State, unsent::describe_deferral};
use crate::dht::{
    Answer, Detail, Event, Key, Kind, SignedValue, Verdict, alike, hex, name, peers, printable, times, value_in_words,
    verdict::Code,
};
use failures::{failures, no_response, overtime};

/// Bytes of the longest key that is compared with others by its look.
const MAX_ALIKE: usize = 100;

impl State {
    /// Returns why there is no peer to query, if the routing table is empty.
    pub fn no_peers(&self) -> Option<String> {
        (self.buckets.entries() == 0).then(|| no_peers::in_table(self))
    }

    /// Adds to an event what only the state knows.
    pub fn complete(&self, event: Event) -> Event {
        match event {
            Event::CommandFinished { n, answer: Answer { detail: Some(Detail::NoPeers(command)), .. } } => {
                Event::CommandFinished { n, answer: Answer::no_peers(command, self.no_peers().as_deref()) }
            }
            Event::CommandFinished { n, mut answer } => {
                let hints = match (&answer.detail, self.crawls.ended()) {
                    (Some(Detail::NoKey(key)), _) => [self.lookalike(key), None],
                    (Some(Detail::Crawled), Some(crawl)) => [crawl.health(self.session.k), self.crowded_key(crawl)],
                    _ => [None, None],
                };
                add_sentences(&mut answer.text, hints.into_iter().flatten());
                Event::CommandFinished { n, answer }
            }
            event => event,
        }
    }

    /// Returns a sentence about a key that looks the same as this one, and how to type it, if one is known here.
    fn lookalike(&self, key: &Key) -> Option<String> {
        let text =
            |key: &Key| std::str::from_utf8(key.bytes()).ok().filter(|text| text.len() <= MAX_ALIKE).map(str::to_owned);
        let this = text(key)?;
        let alike = self.keys.iter().filter_map(text).find(|other| alike::looks_like(&this, other))?;
        let difference = alike::difference(&this, &alike);
        Some(format!("A key that looks the same is known here, with {difference}: {}", hex(alike.as_bytes())))
    }
}

fn ok(text: String) -> Verdict {
    Verdict { code: Code::Ok, text }
}

/// Returns the verdict on a query that failed: its result, and then the reason.
fn failed(result: &str, (code, why): (Code, String)) -> Verdict {
    Verdict { code, text: format!("{result}. {why}") }
}

/// Continues a text with further sentences.
fn add_sentences(text: &mut String, sentences: impl IntoIterator<Item = String>) {
    for sentence in sentences {
        let _ = write!(text, ". {sentence}");
    }
}

/// Returns the verdict on a running query once its quorum is met.
pub(super) fn early(query: &Query) -> Option<Verdict> {
    match query.kind {
        Kind::Put if query.stored.len() >= query.needed => {
            let stored = format!("acknowledged by {}", query.stored.len());
            Some(ok(match query.open_stores() {
                0 => stored,
                open => format!("{stored}, waiting for {open} more"),
            }))
        }
        Kind::Get => {
            let (value, _) = query.best_value().filter(|(_, holders)| *holders >= query.needed)?;
            let is_usable =
                SignedValue::of(&query.key, value).is_none_or(|signed| signed.flaw(query.started_at).is_none());
            let text = || value_in_words(&query.key, value, query.started_at);
            is_usable.then(|| ok(format!("{}, still searching", text())))
        }
        _ => None,
    }
}

/// Returns the verdict on a query that has ended.
pub(super) fn of(query: &Query, state: &State) -> Verdict {
    let mut verdict = judged(query, state);
    let causes = causes::of(query, &verdict, state);
    add_sentences(&mut verdict.text, causes);
    let deferral = describe_deferral(query, &verdict);
    add_sentences(&mut verdict.text, deferral);
    match (&query.returned, query.returned_error()) {
        (Some(_), Some(error)) => _ = write!(verdict.text, ". The program got `{}`", printable(error)),
        (Some(_), None) if query.is_partly_seen() || (!verdict.is_ok() && !query.outcome.unseen) => {
            verdict.text.push_str(". The program got `Ok`");
        }
        _ => {}
    }
    verdict
}

fn judged(query: &Query, state: &State) -> Verdict {
    if query.outcome.unseen || query.is_partly_seen() {
        return unseen(query, state);
    }
    let mut verdict = match query.kind {
        Kind::Get => values::get(query, state),
        Kind::Put => values::put(query, state),
        Kind::Republish | Kind::Replicate => values::put_again(query, state),
        Kind::Provide | Kind::Reprovide => providers::provide(query, state),
        Kind::Providers => providers::find(query, state),
        Kind::Copies | Kind::ProviderCopies => copies::found(query, state),
        Kind::Closest => closest::found(query, state),
        Kind::Bootstrap => bootstrapped(query, state),
    };
    verdict.text.extend(truth::lies(query, state));
    let hint = if verdict.code == Code::NotFound { state.lookalike(&query.key) } else { None };
    add_sentences(&mut verdict.text, [truth::beside(query, state), hint, truth::rivals(query)].into_iter().flatten());
    if verdict.code == Code::NotFound {
        add_sentences(&mut verdict.text, hash_hint::suggest_hash(query, state));
    }
    if name::is_text_of_cid(&query.key) {
        verdict.text.push_str(match query.kind {
            Kind::Put => ". No value is stored under a CID; use `provide` to announce that this node has the content",
            Kind::Get if query.values.is_empty() => {
                ". No value is stored under a CID; use `providers` to find peers that have the content"
            }
            _ => "",
        });
    }
    verdict
}

fn bootstrapped(query: &Query, state: &State) -> Verdict {
    if query.answered == 0 {
        return failed("no answer", no_response(query, state));
    }
    ok(format!(
        "{} of {} requests answered{}, {} in the routing table{}",
        query.answered,
        query.asked,
        failures(query).listed(),
        peers(state.buckets.entries()),
        overtime(query)
    ))
}

/// Returns the verdict on a query that ended while another node was selected, or while no events arrived, or that began
/// before the window opened: only its counts are known.
fn unseen(query: &Query, state: &State) -> Verdict {
    let was_ok = query.verdict.as_ref().is_some_and(|verdict| verdict.is_ok());
    // other kinds need more than a response, and their result is not known
    let is_lookup = matches!(query.kind, Kind::Closest | Kind::Bootstrap);
    let needs_response = query.kind == Kind::Providers || is_lookup && query.asked > 0;
    let code = match query.returned_error() {
        Some("QuorumFailed") => Code::QuorumMissed,
        Some("NotFound") => Code::NotFound,
        Some("Timeout") => Code::TimedOut,
        // kad returns `Ok` even so
        None if needs_response && query.returned.is_some() && query.answered == 0 => {
            if query.asked == 0 {
                Code::NoneQueried
            } else {
                Code::NoAnswer
            }
        }
        None if query.is_partly_seen() && query.returned.is_some() => Code::Ok,
        _ if was_ok || query.is_past() || (is_lookup && query.answered > 0) => Code::Ok,
        _ => Code::Unseen,
    };
    let failed = if query.failed > 0 { format!(", {} failed", query.failed) } else { String::new() };
    let asked = times(query.asked as usize, "request");
    let when = match state.session.nodes {
        _ if query.is_past() => "before this window opened",
        _ if query.is_partly_seen() => "(it began before this window opened)",
        0 => "while no events arrived",
        _ => "while another node was selected",
    };
    let text = format!("finished {when}: {asked}, {} answered{failed}", query.answered);
    Verdict { code, text }
}
