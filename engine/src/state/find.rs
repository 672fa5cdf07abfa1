//! Finds the peer with a given name.

use std::collections::BTreeSet;

use super::DemoNetwork;
use crate::{
    command::{MIN_TAIL, NameMatch},
    dht::PeerId,
    state::State,
};

/// Finds a peer by its node name, its ID or the end of its ID (at least four characters), among known peers, demo nodes
/// and this node.
pub fn find(state: &State, demo: &DemoNetwork, word: &str) -> NameMatch {
    if let Some(peer) = demo.node(word) {
        return NameMatch::One(peer);
    }
    if word.len() < MIN_TAIL {
        return NameMatch::None;
    }
    let me = state.session.peer;
    let found: BTreeSet<PeerId> = state
        .peers
        .ending(word)
        .chain(demo.ending(word))
        .chain(Some(me).filter(|me| me.to_base58().ends_with(word)))
        .collect();
    match (found.first(), found.len()) {
        (Some(peer), 1) => NameMatch::One(*peer),
        (Some(_), many) => NameMatch::Many(many),
        (None, _) => NameMatch::None,
    }
}
