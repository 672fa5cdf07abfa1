//! The facts about a lookup that its `query_started` line has in addition to the event.

use std::num::NonZeroUsize;

use crate::dht::QueryId;

/// What a recording says about the start of a lookup, beyond [`NodeEvent::QueryStarted`](crate::dht::NodeEvent).
///
/// That event is part of the tap's public API, so it cannot gain fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LookupDetails {
    pub query: QueryId,
    /// The number of closest peers to find, if the program reports it.
    pub wanted: Option<NonZeroUsize>,
    /// Whether the line has the field `known`. An empty list means that the node knows no peer.
    pub lists_initial_peers: bool,
}
