//! Decides whether a value from a peer replaces the one that a node holds.
//!
//! libp2p-kad stores whatever arrives, so a holder that has missed an update would undo it everywhere.

use libp2p::{PeerId, kad::Record};

use crate::dht::newest::EXPIRY_TOLERANCE;

/// What becomes of an incoming value. The sender gets an acknowledgment in each case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum Admission {
    Stored,
    /// The node already has the value.
    Redundant,
    /// The value differs, and is not known to be newer.
    Ignored,
}

/// Judges `incoming` from `sender`. Both records must have the expiry that they were sent with.
pub(in crate::node) fn admit(held: &Record, incoming: &Record, sender: PeerId, local_peer: PeerId) -> Admission {
    let is_same_value = held.value == incoming.value;
    let is_publication = incoming.publisher.is_none_or(|publisher| publisher == sender);
    let is_newer =
        held.expires.zip(incoming.expires).is_some_and(|(held, incoming)| incoming > held + EXPIRY_TOLERANCE);
    // Two nodes that put the same value at once would otherwise each leave the republishing to the other.
    let stays_own = is_same_value && held.publisher == Some(local_peer);

    if (is_publication || is_newer) && !stays_own && incoming.publisher != Some(local_peer) {
        Admission::Stored
    } else if is_same_value {
        Admission::Redundant
    } else {
        Admission::Ignored
    }
}
