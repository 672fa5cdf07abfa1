//! Verdicts on fetching and storing values.

use std::{collections::HashSet, fmt::Write as _};

use super::{
    failed,
    failures::{Failures, failures, no_response, overtime},
};
use crate::{
    dht::{
        Failure, PeerId, SignedValue, StoreCheck, Verdict, peers, shown_in, tail, tails, times, value_in_words,
        verdict::Code,
    },
    state::{
        Query, State,
        lookup::{Hop, Stage, Storing},
    },
};

/// Holders listed per value.
const MAX_HOLDERS: usize = 3;
/// Other values shown besides the most frequent one.
const MAX_OTHERS: usize = 2;
/// Characters shown of a value if holders disagree.
const MAX_AMONG: usize = 24;

/// The peers that returned a value; `None` is this node's own store.
type Holders = [Option<PeerId>];

pub(super) fn get(query: &Query, state: &State) -> Verdict {
    let Some((value, equal)) = query.best_value() else {
        return failed("not found", none_has_it(query, state, "none has it"));
    };
    let (best, others): (Vec<_>, Vec<_>) = query.values.iter().partition(|(known, _)| known == value);
    let holders = best.first().map_or(&[][..], |(_, holders)| holders);
    let (signed, now) = (SignedValue::of(&query.key, value), query.started_at);
    let found = value_in_words(&query.key, value, now);
    let empty = if value.is_empty() { "empty value, " } else { "" };
    let mut text =
        format!("{found} ({empty}found {}{})", place(holders, !others.is_empty()), sender(query, state, holders));
    let is_enough = equal >= query.needed;
    if !is_enough {
        let _ = write!(text, ", but the quorum needs {} equal values and got {equal}", query.needed);
    }
    if !others.is_empty() {
        let said = if signed.is_some() { "Also found" } else { "Peers disagree; also found" };
        let _ = write!(text, ". {said}: {}", disagreeing(query, &others));
    } else if !is_enough {
        text.push_str(". `quorum one` would accept this");
    }
    let code = match signed.and_then(|signed| signed.flaw(now)) {
        Some(_) => Code::Invalid,
        None if is_enough => Code::Ok,
        None => Code::QuorumMissed,
    };
    Verdict { code, text: text + overtime(query) }
}

/// Returns from whom a value came that was found only here, if another peer stored it.
fn sender(query: &Query, state: &State, holders: &Holders) -> String {
    let from = matches!(holders, [None]).then(|| state.records.value_of(&query.key)?.from()).flatten();
    from.map_or_else(String::new, |from| format!(", stored by {}", tail(&from)))
}

/// Returns where a value was found: here, at how many peers, and with `is_named` at which.
fn place(holders: &Holders, is_named: bool) -> String {
    let others: Vec<PeerId> = holders.iter().flatten().copied().collect();
    let mut at = format!("at {}", peers(others.len()));
    if is_named {
        let _ = write!(at, ": {}", tails(&others, MAX_HOLDERS, 0));
    }
    match (holders.contains(&None), others.len()) {
        (true, 0) => "here".to_owned(),
        (true, _) => format!("here and {at}"),
        (false, _) => at,
    }
}

fn disagreeing(query: &Query, others: &[&(Vec<u8>, Vec<Option<PeerId>>)]) -> String {
    let shown = others.iter().take(MAX_OTHERS);
    let words = |value: &Vec<u8>| {
        let signed = SignedValue::of(&query.key, value);
        signed.map_or_else(|| shown_in(value, MAX_AMONG), |signed| signed.in_short(query.started_at))
    };
    let mut said: Vec<String> = shown.map(|(value, at)| format!("{} ({})", words(value), place(at, true))).collect();
    match others.len() - said.len() {
        0 => {}
        1 => said.push("1 more value".to_owned()),
        n => said.push(format!("{n} more values")),
    }
    said.join(", ")
}

/// Returns how many peers responded without the requested key, or why none responded.
pub(super) fn none_has_it(query: &Query, state: &State, none_has_it: &str) -> (Code, String) {
    match query.answered as usize {
        0 => no_response(query, state),
        answered => {
            let (failures, overtime) = (failures(query), overtime(query));
            let code = if failures.are_for_lack_of_files() { Code::OpenFiles } else { Code::NotFound };
            (code, format!("{} responded, {none_has_it}{}{overtime}", peers(answered), failures.listed()))
        }
    }
}

/// Returns why a value, or an announcement, was sent to no peer.
pub(super) fn not_sent(query: &Query, state: &State) -> (Code, String) {
    let responded = format!("{} responded", peers(query.answered as usize));
    match (query.answered, query.outcome.timed_out) {
        (0, _) => no_response(query, state),
        (_, true) => (Code::TimedOut, format!("{responded}, but nothing was sent within 60 s. Try again")),
        (_, false) => (Code::KeptHere, format!("{responded}, but the query ended before anything was sent. Try again")),
    }
}

pub(super) fn put(query: &Query, state: &State) -> Verdict {
    if query.stores == 0 {
        return failed("kept here only", not_sent(query, state));
    }
    let stores = Stores::of(query);
    let (kept, needed) = (stores.kept(), query.needed);
    let code = match kept {
        0 => stores.none_kept(),
        _ if kept >= needed => Code::Ok,
        _ => Code::QuorumMissed,
    };
    if kept > 0 && query.read_back == Some(0) {
        let text = format!(
            "acknowledged by {}, but programs with rust-libp2p's default settings cannot fetch it. They accept \
             responses of up to 16 KiB, and a response with this value and the closer peers would be larger. Store \
             less than about 8 KiB",
            stores.acknowledged
        );
        return Verdict { code, text };
    }
    let mut text = stores.text();
    if kept == 0 {
        text.push_str(": kept here only");
        text.push_str(if query.outcome.timed_out { "" } else { stores.habit() });
    }
    if code == Code::QuorumMissed && state.session.program.is_some() {
        let (needed, known) = (query.called_quorum(), times(servers(query, state), "server"));
        let text = format!(
            "{text}, but `put_record` needs {needed}, and this node knows {known}. `Quorum::One` would \
                            accept this"
        );
        return Verdict { code, text };
    }
    if code == Code::QuorumMissed {
        let why = too_few(query, state, stores.is_refused());
        return Verdict { code, text: format!("{text}, but the quorum needed {needed} and got {kept}. {why}") };
    }
    Verdict { code, text: text + overtime(query) }
}

/// Returns the verdict on an automatic republication or replication.
pub(super) fn put_again(query: &Query, state: &State) -> Verdict {
    if query.stores == 0 {
        return failed("acknowledged by none", not_sent(query, state));
    }
    let stores = Stores::of(query);
    let code = if stores.kept() > 0 { Code::Ok } else { stores.none_kept() };
    Verdict { code, text: stores.text() + overtime(query) }
}

/// Returns why too few peers stored it, and what to do.
fn too_few(query: &Query, state: &State, is_refused: bool) -> String {
    let servers = servers(query, state);
    let known = format!("{} {} known", times(servers, "server"), if servers == 1 { "is" } else { "are" });
    if servers >= query.needed {
        return format!("{known}; {}", if is_refused { "`quorum one` would accept this" } else { "`put` it again" });
    }
    let k = state.session.k;
    let assumed = if query.needed > k / 2 { format!(", but this quorum assumes k = {k}") } else { String::new() };
    format!("Only {known}{assumed}; `quorum one` would accept this")
}

/// Returns how many servers are known: identified as such, in the routing table, or having responded.
fn servers(query: &Query, state: &State) -> usize {
    let in_table = state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer);
    let answered = query.hops().filter(|hop| hop.stage == Stage::Answered).map(|hop| hop.peer);
    let is_counted = |peer: &PeerId| state.peers.get(peer).is_some_and(|peer| peer.server == Some(true));
    let others: HashSet<PeerId> = in_table.chain(answered).filter(|peer| !is_counted(peer)).collect();
    state.peers.servers() + others.len()
}

/// Results of the requests to store a value.
struct Stores {
    asked: usize,
    acknowledged: usize,
    /// Peers that acknowledged it, but do not have it when asked.
    hollow: usize,
    /// Peers that closed the stream instead of acknowledging it, by what they have when asked: this value, another one,
    /// none, or no response.
    same: usize,
    other: usize,
    nothing: usize,
    unknown: usize,
    failures: Failures,
    unsent: u32,
    /// Peers without a response, and whether the query waited for them: a quorum of kad's own ends it before.
    silent: usize,
    timed_out: bool,
}

impl Stores {
    fn of(query: &Query) -> Self {
        let held = |peer: &PeerId| query.held.as_ref().and_then(|held| held.get(peer)).copied();
        // a peer that closes the stream is still there; if the connection closed, the value may never have arrived
        let keeps = |hop: &Hop| match (held(&hop.peer), hop.failure.as_ref()) {
            (None | Some(StoreCheck::Unknown), Some(Failure::Reset)) => Some(StoreCheck::Unknown),
            (None | Some(StoreCheck::Unknown), _) | (Some(StoreCheck::Nothing), Some(Failure::Closed)) => None,
            (Some(held), _) => Some(held),
        };
        let (closed, failed): (Vec<&Hop>, Vec<&Hop>) =
            query.hops().filter(|hop| hop.store == Some(Storing::Failed)).partition(|hop| keeps(hop).is_some());
        let count = |held| closed.iter().filter(|hop| keeps(hop) == Some(held)).count();
        let rest = query.unstored.saturating_sub(u32::try_from(closed.len()).unwrap_or(u32::MAX));
        let is_hollow = |held: &StoreCheck| matches!(held, StoreCheck::Other | StoreCheck::Nothing);
        Self {
            asked: query.stores as usize,
            acknowledged: query.stored.len(),
            hollow: query.stored.iter().filter_map(held).filter(is_hollow).count(),
            same: count(StoreCheck::Same),
            other: count(StoreCheck::Other),
            nothing: count(StoreCheck::Nothing),
            unknown: count(StoreCheck::Unknown),
            failures: Failures::of(rest, failed.iter().filter_map(|hop| hop.failure.as_ref())),
            unsent: query.unsent,
            silent: query.open_stores(),
            timed_out: query.outcome.timed_out,
        }
    }

    /// Returns how many peers keep it, as far as is known: those that acknowledged it and do not deny having it, and
    /// those that have it without having acknowledged it.
    fn kept(&self) -> usize {
        self.acknowledged.saturating_sub(self.hollow) + self.same
    }

    /// Returns the code if no peer keeps it.
    fn none_kept(&self) -> Code {
        let refused = self.hollow + self.other + self.nothing;
        if refused == self.asked { Code::Refused } else { Code::KeptHere }
    }

    /// Returns whether some peers do not keep it, or seem not to, and nothing else failed: then more nodes would not
    /// help.
    fn is_refused(&self) -> bool {
        self.hollow + self.other + self.nothing + self.unknown > 0 && self.failures.count == 0
    }

    /// Returns which programs refuse such a value, if it was refused.
    fn habit(&self) -> &'static str {
        match self {
            _ if !self.is_refused() => "",
            Self { other: 1.., nothing: 0, unknown: 0, .. } => {
                ". Some programs, such as py-libp2p, keep the first value of a key"
            }
            _ => {
                ". Peers refuse values if their store is full, or if they cannot validate the key (most accept only \
             /pk/… and /ipns/…)"
            }
        }
    }

    fn text(&self) -> String {
        let mut text = format!("acknowledged by {} of {}", self.acknowledged, peers(self.asked));
        let mut say = |n: usize, one: &str, more: &str| {
            if n > 0 {
                let _ = write!(text, ", {n} {}", if n == 1 { one } else { more });
            }
        };
        say(self.hollow, "of these does not have it (checked)", "of these do not have it (checked)");
        say(self.same, "has it but did not acknowledge it", "have it but did not acknowledge it");
        say(self.other, "keeps a different value", "keep a different value");
        say(self.nothing, "did not store it (checked)", "did not store it (checked)");
        say(self.unknown, "did not respond (stream closed)", "did not respond (stream closed)");
        text += &self.failures.listed();
        text += &not_sent_to(self.unsent);
        match (self.silent, self.timed_out) {
            (0, _) => {}
            (silent, true) => _ = write!(text, ", {silent} did not respond"),
            (silent, false) => _ = write!(text, ", {silent} had not responded yet"),
        }
        text
    }
}

/// Returns a text for the requests that were never sent, if any.
pub(super) fn not_sent_to(unsent: u32) -> String {
    match unsent {
        0 => String::new(),
        1 => ", not sent to 1 (its connection had closed)".to_owned(),
        n => format!(", not sent to {n} (their connections had closed)"),
    }
}
