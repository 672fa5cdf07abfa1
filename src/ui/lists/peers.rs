//! The words in a peer's row, which the table shows and a filter finds.

use kadscope_engine::{
    dht::{PeerId, Via},
    state::{DemoNetwork, Peer, State, peers::source_label},
};

/// Returns how a peer was found.
pub(crate) fn found_by(peer: &Peer, demo: &DemoNetwork) -> &'static str {
    match peer.primary_source() {
        _ if peer.is_temporary() => "temporary",
        _ if demo.guests.contains(&peer.id) => "guest",
        Some(Via::Mdns) if peer.is_mdns_expired => "stale",
        Some(via) => source_label(via),
        None => "",
    }
}

/// Returns whether a peer is waiting for a slot in bucket `cpl`.
pub(crate) fn is_pending(peer: &PeerId, cpl: u16, state: &State) -> bool {
    state.buckets.pending(cpl).is_some_and(|pending| pending.peer == *peer)
}

/// Returns why none of a peer's addresses can be dialed, if that is the case.
pub(crate) fn why_undialable(peer: &Peer, state: &State) -> Option<String> {
    if let Some(way) = peer.unsupported_transport() {
        return Some(format!("only {way}"));
    }
    if !peer.addresses.is_empty() {
        return None;
    }
    Some(state.mdns.announcements.get(&peer.id)?.unusable?.to_string())
}
