//! Helpers that the tests and benchmarks of the workspace share.

use std::time::Duration;

use libp2p::identity::Keypair;

use crate::dht::{Cause, Direction, Key, Kind, NodeEvent, PeerId, Phase, QueryId, Rpc, RpcKind, Timestamp};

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

/// Starts a query for the command with the same number. Its lookup begins with the `known` peers.
pub fn query_started(query: QueryId, kind: Kind, key: Key, known: Vec<PeerId>) -> NodeEvent {
    query_started_by(Cause::Command(query.0), query, kind, key, known)
}

pub fn query_started_by(cause: Cause, query: QueryId, kind: Kind, key: Key, known: Vec<PeerId>) -> NodeEvent {
    NodeEvent::QueryStarted { query, kind, key, cause, known: Some(known), wanted: None }
}

/// Returns one phase of a request that this node sends. It is on time, and names no key.
pub fn outbound_rpc(query: Option<QueryId>, kind: RpcKind, peer: PeerId, phase: Phase) -> Rpc {
    Rpc { direction: Direction::Out, kind, phase, peer, key: None, query, late: false, reply: None }
}

/// Returns a request from a peer, without its reply.
pub fn inbound_rpc(kind: RpcKind, peer: PeerId, key: Key) -> Rpc {
    Rpc {
        direction: Direction::In,
        key: Some(key),
        ..outbound_rpc(None, kind, peer, Phase::Asked { after_dial: false })
    }
}
