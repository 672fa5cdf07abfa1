//! What a demo network or a crawl knows to be true, added to a verdict.

use std::time::Duration;

use super::providers::{full, known_alone};
use crate::{
    dht::{Kind, PeerId, REPLICATION_INTERVAL, clock, long, name::spoken, peers, printable, times},
    state::{
        Query, State,
        crawl::KnownClosest,
        lookup::{Stage, Storing},
        score::{Score, score},
    },
};

/// The age of a crawl is mentioned if it exceeds this.
const OLD: Duration = Duration::from_secs(5 * 60);

/// Returns the sentence to add; `None` if the truth is not known, or would add nothing.
pub(super) fn beside(query: &Query, state: &State) -> Option<String> {
    if let Some(known) = known_from_crawl(query) {
        return Some(known);
    }
    let score = score(query, state).filter(|score| score.of > 0)?;
    let is_lost = query.truth.as_ref().is_some_and(|truth| truth.is_lost);
    match query.kind {
        Kind::Provide | Kind::Reprovide if full(query) == query.stored.len() => None,
        Kind::Providers if known_alone(query) > 0 => None,
        Kind::Get if query.values.is_empty() && is_lost => Some(lost(state)),
        Kind::Providers if query.providers.is_empty() && is_lost => {
            Some("All nodes that knew a provider have stopped: `provide` it again".to_owned())
        }
        Kind::Copies | Kind::ProviderCopies | Kind::Closest if query.answered > 0 => {
            Some(format!("Found {}", closest(&score, score.found, score.is_near)))
        }
        kind if kind.stores() && score.stored == 0 && lies(query, state).is_some() => None, // which says more
        kind if kind.stores() && !query.stored.is_empty() => {
            let at = if matches!(kind, Kind::Provide | Kind::Reprovide) { "Announced to" } else { "Stored at" };
            Some(format!("{at} {}", closest(&score, score.stored, score.is_near)))
        }
        Kind::Get if query.values.is_empty() => Some(overlooked(&score, ["holds it", "hold it"])),
        Kind::Get => {
            let next = if score.here && score.holders == 0 { next_copies(query, state) } else { String::new() };
            Some(format!("Running nodes with it: {}{next}", score.copies_text()))
        }
        Kind::Providers if query.providers.is_empty() => {
            Some(overlooked(&score, ["knows a provider", "know a provider"]))
        }
        Kind::Providers => {
            let known = format!("Running nodes that know providers: {}", score.copies_text());
            Some(stopped(query).map_or(known.clone(), |stopped| format!("{stopped}. {known}")))
        }
        _ => None,
    }
}

/// Returns how many of the peers lied on which the result depends: those that were to keep something, or the closest ones. It
/// continues the sentence about what was stored, or is one of its own.
pub(super) fn lies(query: &Query, state: &State) -> Option<String> {
    let truth = query.truth.as_ref()?;
    let lying = truth.lying.as_deref()?;
    let (is_stored, lookup) = (query.kind.stores(), query.lookup()?);
    let has_found = !query.values.is_empty() || !query.providers.is_empty();
    let peers: Vec<PeerId> = match is_stored {
        true => query.stored.iter().copied().collect(),
        false if has_found => return None,
        false => lookup.closest().map(|hop| hop.peer).collect(),
    };
    let count = |liars: &[PeerId]| peers.iter().filter(|peer| liars.contains(peer)).count();
    let (sybils, liars, all) = (count(&lying.sybils), count(&lying.liars), peers.len());
    let are = match (sybils, liars) {
        (0, 0) => return None,
        (1, 0) => "is a sybil",
        (0, 1) => "is a liar",
        (_, 0) => "are sybils",
        (0, _) => "are liars",
        (..) => "are sybils or liars",
    };
    let is_anywhere = query.region.is_some_and(|region| region.acknowledged > 0)
        || query.hops().any(|hop| hop.store == Some(Storing::Asked))
        || truth.holders.iter().any(|holder| *holder != state.session.peer);
    let knows = if query.kind.is_provide() { "knows" } else { "has" };
    Some(match (is_stored, sybils + liars) {
        (true, n) if n < all => format!(", but {n} of them {are}, and kept nothing"),
        (true, 1) => format!(", but it {are}, and kept nothing"),
        (true, n) if is_anywhere => format!(", but all {n} {are}, and kept nothing"),
        (true, n) => format!(", but all {n} {are}: no other node {knows} it"),
        (false, n) if n == all && n > 1 => format!(". All {n} closest nodes found {are}"),
        (false, n) => format!(". {n} of the {all} closest nodes found {are}"),
    })
}

/// Returns that providers which were found have stopped. Their records remain until they expire.
fn stopped(query: &Query) -> Option<String> {
    let truth = query.truth.as_ref()?;
    let stopped = query.providers.iter().filter(|provider| truth.stopped.contains(provider)).count();
    let all = query.providers.len() + query.more_providers;
    Some(match (stopped, all) {
        (0, _) => return None,
        (1, 1) => "This provider has stopped. Peers return it until its record expires".to_owned(),
        (stopped, all) if stopped == all => {
            "All of these providers have stopped. Peers return them until their records expire".to_owned()
        }
        (stopped, _) => format!("{stopped} of these providers have stopped"),
    })
}

/// Returns that several nodes publish a value for the key: each replaces the value of the other, again and again, or has
/// done so for good. Only a demo network knows it.
pub(super) fn rivals(query: &Query) -> Option<String> {
    if !matches!(query.kind, Kind::Get | Kind::Put | Kind::Republish | Kind::Copies) {
        return None;
    }
    let truth = query.truth.as_ref()?;
    if let (Kind::Get | Kind::Copies, Some((publisher, former))) = (query.kind, &truth.replaced) {
        let [publisher, former] = [publisher, former].map(|name| printable(name));
        return Some(format!("{publisher} publishes this key, and has replaced the value that {former} stored"));
    }
    let publishers: Vec<String> = truth.publishers.iter().map(|name| printable(name)).collect();
    let (last, others) = publishers.split_last()?;
    let first = others.first()?;
    Some(format!(
        "{} and {last} publish this key, and replace each other's value: `be {first}`, then `remove {}` ends that",
        others.join(", "),
        spoken(&query.key)
    ))
}

/// Returns when other nodes get a value that only this node holds; empty if it does not publish the value.
fn next_copies(query: &Query, state: &State) -> String {
    let is_own = state.records.value_of(&query.key).is_some_and(|record| record.is_own(&state.session.peer));
    let every = humantime::format_duration(state.session.republish);
    let text = || format!(". Others get it when this node republishes it (every {every}): `put` does so now");
    if is_own { text() } else { String::new() }
}

/// Returns that all holders have stopped, and when other nodes would get a value.
fn lost(state: &State) -> String {
    let republish = state.session.republish;
    format!(
        "All nodes that held it have stopped. Nodes that join later get a value only when its publisher republishes it \
         (every {}), or a holder replicates it (every {}): `put` it again",
        humantime::format_duration(republish),
        humantime::format_duration(republish.min(REPLICATION_INTERVAL))
    )
}

/// Returns how many of the closest peers known from a crawl were found, or stored the value.
fn known_from_crawl(query: &Query) -> Option<String> {
    let (KnownClosest { at, peers: reached, closest }, lookup) = (query.known_closest.as_ref()?, query.lookup()?);
    if query.kind == Kind::Bootstrap || query.answered == 0 {
        return None;
    }
    let answered = |peer: &&PeerId| lookup.hop(peer).is_some_and(|hop| hop.stage == Stage::Answered);
    let stored = |peer: &&PeerId| query.stored.contains(peer);
    let (what, n) = if query.kind.stores() {
        ("Stored at", closest.iter().filter(stored).count())
    } else {
        ("Found", closest.iter().filter(answered).count())
    };
    let ago = query.finished?.since(*at);
    let old = if ago > OLD { format!(", {} earlier", long(ago.as_secs())) } else { String::new() };
    let (of, at, reached) = (closest.len(), clock(*at), peers(*reached));
    Some(format!("{what} {n} of the {of} closest peers known from the crawl at {at}{old} (it reached {reached})"))
}

/// Returns the text for `n` of the true closest nodes; `is_near` means that this node is closer than the last of them.
fn closest(score: &Score, n: usize, is_near: bool) -> String {
    let near = if is_near { " (this node is as close, but not counted)" } else { "" };
    format!("{n} of the true {} closest{}{near}", score.of, score.among)
}

/// Returns how many running nodes hold what was not found, and how close the lookup came; or that none does.
fn overlooked(score: &Score, [holds, hold]: [&str; 2]) -> String {
    match score.holders {
        0 => format!("No other running node {holds}"),
        n => {
            let verb = if n == 1 { holds } else { hold };
            format!("But {} {verb}. Found {}", times(n, "running node"), closest(score, score.found, false))
        }
    }
}
