//! Verdicts on finding the peers closest to a key, or a single peer.

use super::{
    failed,
    failures::{failures, no_response, overtime},
    ok,
};
use crate::{
    dht::{Verdict, clause},
    state::{
        Query, State, Status,
        lookup::{Hop, Stage},
        peers::Peer,
    },
};

pub(super) fn found(query: &Query, state: &State) -> Verdict {
    if query.answered == 0 {
        return failed("no answer", no_response(query, state));
    }
    let found = match query.outcome.closest.len() {
        0 => query.lookup().map_or(0, |lookup| lookup.closest().count()), // some programs do not list them
        listed => listed,
    };
    ok(format!(
        "{found} found, {} of {} queried peers responded{}{}{}",
        query.answered,
        query.asked,
        failures(query).listed(),
        overtime(query),
        peer_itself(query, state)
    ))
}

/// Returns whether the requested peer itself was found; empty if the target was a key or this node.
fn peer_itself(query: &Query, state: &State) -> String {
    let Some(id) = query.peer.filter(|peer| *peer != state.session.peer) else { return String::new() };
    let (peer, hop) = (state.peers.get(&id), query.lookup().and_then(|lookup| lookup.hop(&id)));
    let is_connected = peer.is_some_and(|peer| peer.status == Status::Connected);
    let is_client = peer.is_some_and(|peer| peer.server == Some(false)) || hop.is_some_and(Hop::is_client);
    let has_answered = hop.is_some_and(|hop| hop.stage == Stage::Answered);
    if !has_answered && is_client && (is_connected || hop.is_some()) {
        let place = place(peer);
        return format!(". The peer itself was found{place}: it is a DHT client, so it does not respond to requests");
    }
    match hop {
        Some(hop) if !has_answered => {
            let why = hop.failure.as_ref().map(|why| format!(" ({})", clause(&why.to_string()))).unwrap_or_default();
            format!(". The peer itself is known, but did not respond{why}")
        }
        None if !is_connected => ". The peer itself was not found: no peer returned it".to_owned(),
        _ => format!(". The peer itself was found{}", place(peer)),
    }
}

fn place(peer: Option<&Peer>) -> String {
    match peer.map(|peer| &peer.addresses[..]) {
        None | Some([]) => String::new(),
        Some([one]) => format!(" at {one}"),
        Some([first, _]) => format!(" at {first} and 1 more address"),
        Some([first, others @ ..]) => format!(" at {first} and {} more addresses", others.len()),
    }
}
