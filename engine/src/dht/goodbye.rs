//! Recognizes a node that has quit on purpose. Kademlia has no message for that, so it switches to client mode first.

use std::time::Duration;

use super::Failure;

/// How soon the connection must end. The node may save its records first, and if its close is lost, QUIC times out
/// after 15 seconds: its keep-alive at 5 seconds restarts the idle timer of 10. A peer that disconnects later has only
/// changed its mode.
const GOODBYE_WINDOW: Duration = Duration::from_secs(20);

/// Returns whether a peer has left, given how long ago it turned into a client, and why its last connection ended.
pub fn has_said_goodbye(client_for: Duration, failure: &Failure) -> bool {
    let is_local_cause = matches!(failure, Failure::Idle(_) | Failure::ClosedHere | Failure::Unreachable);
    client_for <= GOODBYE_WINDOW && !is_local_cause
}
