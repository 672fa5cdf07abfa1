//! Resolves a name that the user typed to a peer.

use std::collections::BTreeSet;

use super::DemoNetwork;
use crate::{
    command::{MIN_TAIL, NameMatch},
    dht::PeerId,
    state::State,
};

/// Resolves a demo node name, a peer ID, or a suffix of a peer ID with at least [`MIN_TAIL`] characters.
///
/// The candidates are the known peers, the demo nodes and the local node.
pub fn find(state: &State, demo: &DemoNetwork, name: &str) -> NameMatch {
    if let Some(peer) = demo.node(name) {
        return NameMatch::One(peer);
    }
    if name.len() < MIN_TAIL {
        return NameMatch::None;
    }

    let mut matches: BTreeSet<PeerId> = state.peers.ending(name).chain(demo.ending(name)).collect();
    let local_peer = state.session.peer;
    if local_peer.to_base58().ends_with(name) {
        matches.insert(local_peer);
    }

    match (matches.first(), matches.len()) {
        (Some(peer), 1) => NameMatch::One(*peer),
        (Some(_), count) => NameMatch::Many(count),
        (None, _) => NameMatch::None,
    }
}
