//! Tells once that a peer found by mDNS took part in a query: in CI or a classroom, it may belong to another test.

use kadscope_engine::{
    dht::{QueryId, Via, tail},
    state::{State, lookup::Stage},
};

/// Returns the warning, if a peer that was found by mDNS alone responded to this query.
pub(super) fn warning(state: &State, query: QueryId) -> Option<String> {
    if state.session.is_demo() {
        return None; // a demo network uses mDNS only on request
    }
    let mut hops = state.queries.get(query)?.hops().filter(|hop| hop.stage == Stage::Answered);
    let peer = hops.find_map(|hop| {
        state.peers.get(&hop.peer).filter(|peer| peer.via.contains(&Via::Mdns) && !peer.via.contains(&Via::Dial))
    })?;
    let at = peer.addresses.first().map(|address| format!(" at {address}")).unwrap_or_default();
    Some(format!(
        "{}{at} takes part in queries. It was found by mDNS, and may belong to another test. --no-mdns, or a --protocol \
         of its own, keeps this one alone",
        tail(&peer.id)
    ))
}
