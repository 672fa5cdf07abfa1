//! Helpers that the tests and benchmarks of the workspace share.

use std::time::Duration;

use libp2p::identity::Keypair;

use crate::dht::{PeerId, Timestamp};

/// Returns a peer ID that depends only on `number`.
#[expect(clippy::missing_panics_doc, reason = "every input is valid")]
pub fn peer(number: u8) -> PeerId {
    Keypair::ed25519_from_bytes([number; 32]).expect("any 32 bytes are a valid key").public().to_peer_id()
}

pub fn at_secs(seconds: u64) -> Timestamp {
    Duration::from_secs(seconds).into()
}

pub fn at_millis(millis: u64) -> Timestamp {
    Duration::from_millis(millis).into()
}
