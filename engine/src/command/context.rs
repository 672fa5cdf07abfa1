//! What the parser knows about the network.

use libp2p::multihash::Multihash;

use super::NameMatch;
use crate::dht::{IdSpace, PeerId};

#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// Looks up a peer by a node name, or by the last four or more characters of its ID.
    pub find_peer: &'a dyn Fn(&str) -> NameMatch,
    pub is_demo: bool,
    /// With chosen IDs, a number stands for the key or the node with that ID.
    pub ids: Option<IdSpace>,
}

impl<'a> Context<'a> {
    /// Returns the context of a regular node.
    pub fn new(find_peer: &'a dyn Fn(&str) -> NameMatch) -> Self {
        Self { find_peer, is_demo: false, ids: None }
    }

    /// Accepts any word where a peer is required, and takes it for a key where either will do.
    pub fn syntax_only() -> Self {
        Self { find_peer: &|_| NameMatch::One(placeholder_peer()), is_demo: true, ids: None }
    }
}

/// Returns the ID that stands for a peer whose name has not been looked up.
#[expect(clippy::missing_panics_doc, reason = "the ID is a constant")]
pub fn placeholder_peer() -> PeerId {
    PeerId::from_multihash(Multihash::default()).expect("an empty identity hash is a peer ID")
}
