//! Resolves a name that the user typed to a peer.

use std::collections::BTreeSet;

use super::DemoNetwork;
use crate::{
    command::{MIN_PEER_SUFFIX_LEN, NameMatch},
    dht::PeerId,
    state::State,
};

/// Resolves a demo node name, a peer ID, or a suffix of a peer ID with at least [`MIN_PEER_SUFFIX_LEN`] characters.
///
/// The candidates are the known peers, the demo nodes and the local node.
pub fn resolve_peer_name(state: &State, demo: &DemoNetwork, name: &str) -> NameMatch {
    if let Some(peer) = demo.peer_by_name(name) {
        return NameMatch::One(peer);
    }
    if name.len() < MIN_PEER_SUFFIX_LEN {
        return find_claims(state, name);
    }

    let mut matches: BTreeSet<PeerId> = state.peers.ids_with_suffix(name).chain(demo.ids_with_suffix(name)).collect();
    let local_peer = state.session.peer;
    if local_peer.to_base58().ends_with(name) {
        matches.insert(local_peer);
    }

    match (matches.first(), matches.len()) {
        (Some(peer), 1) => NameMatch::One(*peer),
        (Some(_), count) => NameMatch::Many(count),
        (None, _) => find_claims(state, name),
    }
}

fn find_claims(state: &State, name: &str) -> NameMatch {
    let name = name.to_lowercase();
    let claims = state.peers.names().filter(|(_, claimed)| claimed.to_lowercase() == name);
    let peers: Vec<PeerId> = claims.map(|(peer, _)| peer).collect();
    if peers.is_empty() { NameMatch::None } else { NameMatch::Claimed(peers) }
}
