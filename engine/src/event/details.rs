//! The facts that a line has in addition to its event. Those events are part of the tap's public API, so they cannot
//! gain fields.

use std::num::NonZeroUsize;

use crate::dht::QueryId;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LineDetails {
    /// The width of the IDs in a `session`.
    IdBits(u16),
    Lookup(LookupDetails),
}

/// What a recording says about the start of a lookup, beyond [`NodeEvent::QueryStarted`](crate::dht::NodeEvent).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LookupDetails {
    pub query: QueryId,
    /// The number of closest peers to find, if the program reports it.
    pub wanted: Option<NonZeroUsize>,
    /// Whether the line has the field `known`. An empty list means that the node knows no peer.
    pub lists_initial_peers: bool,
}
