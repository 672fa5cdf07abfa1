//! The complete results of a query: values and their holders, providers, where it was stored, failures and odd
//! responses.

use ratatui::text::Line;

use super::oddities;
use crate::view::{Scene, names, text, writer::PageWriter};
use kadscope_engine::{
    dht::{PeerId, SignedValue, peers, shown_in, times, without_peer},
    state::{Lookup, Query, lookup::Hop},
};

/// Characters of a value shown on the page: a few screens.
const MAX_SHOWN: usize = 4_000;
/// Failures and odd responses listed at most.
const MAX_REASONS: usize = 60;

pub(super) fn lines(scene: &Scene, query: &Query, lookup: &Lookup, width: u16) -> Vec<Line<'static>> {
    let mut to = PageWriter::new(scene, width);
    found(&mut to, scene, query);
    reasons(&mut to, scene, lookup);
    earlier(&mut to, query);
    if lookup.dropped > 0 {
        to.fact("not listed", &format!("{}, known but not asked", peers(lookup.dropped)));
    }
    to.fact("started", &format!("{} into the session", text::clock(query.started)));
    to.fact("quorum", &format!("{} needed", query.needed));
    to.lines
}

fn found(to: &mut PageWriter, scene: &Scene, query: &Query) {
    if query.values.len() > 1 {
        to.fact("holders disagree", &format!("{} different values", query.values.len()));
    }
    for (value, holders) in &query.values {
        let signed = SignedValue::of(&query.key, value).map(|signed| signed.in_words(query.started_at));
        to.fact("value", &signed.unwrap_or_else(|| shown_in(value, MAX_SHOWN)));
        let names = holders.iter().map(|holder| holder.map_or("this node".to_owned(), |peer| names::of(scene, &peer)));
        to.fact("held by", &joined(names));
    }
    if !query.providers.is_empty() {
        write_peers(to, scene, "providers", query.providers.iter(), query.more_providers);
    }
    if query.without_address > 0 {
        let words = match query.without_address {
            1 => "1 provider was returned without an address, so kad could not query it. It is not counted.".to_owned(),
            n => format!(
                "{n} providers were returned without an address, so kad could not query them. They are not counted."
            ),
        };
        to.fact("not asked", &words);
    }
    if query.stores > 0 {
        write_peers(to, scene, "stored at", query.stored.iter(), 0);
    }
    if !query.outcome.closest.is_empty() {
        write_peers(to, scene, "closest", query.outcome.closest.iter(), 0);
    }
}

fn reasons(to: &mut PageWriter, scene: &Scene, lookup: &Lookup) {
    let said = |hop: &&Hop| hop.failure.is_some() || !hop.odd.is_empty();
    for hop in lookup.hops.values().filter(said).take(MAX_REASONS) {
        let failed =
            hop.failure.as_ref().map(|failure| format!("{failure}{}", whereabouts(scene, hop).unwrap_or_default()));
        let odd = (!hop.odd.is_empty()).then(|| oddities(&hop.odd));
        let words = failed.into_iter().chain(odd).collect::<Vec<_>>().join("; ");
        let name = if hop.failure.is_some() { "failed" } else { "odd response" };
        to.fact(name, &format!("{}: {words}", names::of(scene, &hop.peer)));
    }
}

/// Returns where a peer that failed was looked for, unless it is a demo node, and what is wrong with it.
fn whereabouts(scene: &Scene, hop: &Hop) -> Option<String> {
    let peer = scene.state.peers.get(&hop.peer).filter(|_| !scene.state.session.is_demo())?;
    if let Some(other) = peer.kademlia().filter(|_| peer.stranger) {
        return Some(format!(". It serves another DHT: {other}"));
    }
    let at = joined(peer.addresses.iter().map(|address| without_peer(address.clone()).to_string()));
    let wrong = scene.state.loopback_only(&hop.peer).filter(|_| !hop.is_client()).map(|what| format!(". It {what}"));
    (!at.is_empty()).then(|| format!(", at {at}{}", wrong.unwrap_or_default()))
}

/// Writes the lookups before the one that is shown; a bootstrap has many.
fn earlier(to: &mut PageWriter, query: &Query) {
    let Some((_, earlier)) = query.lookups.split_last() else { return };
    for (nth, lookup) in earlier.iter().enumerate() {
        let asked = lookup.hops.values().filter(|hop| hop.asked.is_some()).count();
        let near = lookup.closest().next().map_or(0, |hop| hop.cpl);
        let lasted = lookup.ended.map(|at| format!(" in {}", text::duration(at.since(lookup.started))));
        let (known, rounds) = (lookup.hops.len() + lookup.dropped, times(lookup.rounds().into(), "round"));
        let (lasted, near) = (lasted.unwrap_or_default(), text::equal_bits(near));
        let words = format!("{asked} asked, {known} known, {rounds}{lasted}; the closest with {near}");
        to.fact(&format!("lookup {}", nth + 1), &words);
    }
}

/// Writes the names of these peers. `more` is the number of those that are not listed.
fn write_peers<'a>(
    to: &mut PageWriter,
    scene: &Scene,
    name: &str,
    peers: impl ExactSizeIterator<Item = &'a PeerId>,
    more: usize,
) {
    let many = peers.len();
    let names = joined(peers.map(|peer| names::of(scene, peer)));
    let words = match (many, more) {
        (0, _) => "none".to_owned(),
        (_, 0) => format!("{many}: {names}"),
        _ => format!("{many} of {} shown: {names}", many + more),
    };
    to.fact(name, &words);
}

fn joined(names: impl Iterator<Item = String>) -> String {
    names.collect::<Vec<_>>().join(", ")
}
