//! The state of a sleeping demo node. Its task ends, and it is later restarted from this state.

use libp2p::kad;
use tokio::time::Instant;

use crate::{
    dht::{Multiaddr, PeerId, Requests, SizeEstimator},
    event::Quorum,
};

/// The state that is saved while a node sleeps.
#[derive(Clone, Debug)]
pub struct SavedState {
    /// When the node first started. Sleep is invisible to other nodes, so it counts as uptime.
    pub started_at: Instant,
    pub requests: Requests<Instant>,
    /// The entries of the routing table, or `None` if it still holds the peers that the node started with.
    pub table: Option<Vec<(PeerId, Multiaddr)>>,
    /// The samples of a node that has joined the network, or `None` if it started with a complete routing table.
    pub size_estimator: Option<Box<SizeEstimator<kad::QueryId>>>,
    pub quorum: Quorum,
}

impl Default for SavedState {
    /// Returns the state of a node that is starting for the first time.
    fn default() -> Self {
        Self {
            started_at: Instant::now(),
            requests: Requests::default(),
            table: None,
            size_estimator: None,
            quorum: Quorum::One,
        }
    }
}
