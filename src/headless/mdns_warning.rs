//! Warns when a peer that was discovered by mDNS takes part in a query.
//!
//! In CI or in a classroom, such a peer may belong to somebody else's test.

use kadscope_engine::{
    dht::{QueryId, Via, short_id},
    state::{State, queries::lookup::PeerStage},
};

/// Returns a warning if the query got a response from a peer that mDNS discovered and the user did not dial.
pub(super) fn warning_for_query(state: &State, query: QueryId) -> Option<String> {
    // A demo network only uses mDNS if the user asks for it.
    if state.session.is_demo() {
        return None;
    }

    let responses = state.queries.get(query)?.lookup_peers().filter(|peer| peer.stage == PeerStage::Responded);
    let peer = responses
        .filter_map(|peer| state.peers.get(&peer.id))
        .find(|peer| peer.sources.contains(&Via::Mdns) && !peer.sources.contains(&Via::Dial))?;

    let location = peer.addresses.first().map_or_default(|address| format!(" at {address}"));
    Some(format!(
        "{}{location} is responding to queries. That peer was discovered by mDNS and may belong to another test. To \
         isolate this node, use --no-mdns or a unique --protocol",
        short_id(&peer.id)
    ))
}
