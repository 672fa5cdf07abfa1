//! The ways in which a peer can be reached.

mod handshakes;
mod reachability;
pub(super) mod relays;
mod round_trips;
mod websocket;
