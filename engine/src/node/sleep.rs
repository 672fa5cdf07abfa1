//! Lets idle demo nodes sleep. A sleeping node's task ends, and the node is later restarted from its saved state.

use futures::{FutureExt as _, StreamExt as _};
use tokio::time::Instant;

use super::Node;
use crate::dht::{Multiaddr, PeerId, Requests};

/// The state that is saved while a node sleeps.
#[derive(Clone, Debug)]
pub struct SavedState {
    /// When the node first started. Sleep is invisible to other nodes, so it counts as uptime.
    pub started_at: Instant,
    pub requests: Requests<Instant>,
    /// The entries of the routing table, or `None` if it still holds the peers that the node started with.
    pub table: Option<Vec<(PeerId, Multiaddr)>>,
}

impl Default for SavedState {
    /// Returns the state of a node that is starting for the first time.
    fn default() -> Self {
        Self { started_at: Instant::now(), requests: Requests::default(), table: None }
    }
}

impl Node {
    /// Returns the state to save if the node can sleep. A node with an observer, connections, queries or records
    /// cannot.
    pub(super) fn try_sleep(&mut self) -> Option<SavedState> {
        // Process pending events first, because a connection may have just arrived.
        while let Some(Some(event)) = self.swarm.next().now_or_never() {
            self.on_swarm_event(event);
        }
        self.emit_store_events();

        let is_needed = self.observer.is_some()
            || self.swarm.network_info().connection_counters().num_connections() > 0
            || self.kad().iter_queries().next().is_some()
            || !self.kad().store_mut().is_empty();
        if is_needed {
            return None;
        }

        let entries = kadscope_tap::table::entries(self.kad());
        let checksum = peer_checksum(entries.iter().map(|(peer, _)| peer));
        let has_table_changed = self.initial_table_checksum != Some(checksum);
        let table = has_table_changed.then(|| {
            entries
                .into_iter()
                .flat_map(|(peer, addresses)| addresses.into_iter().map(move |address| (peer, address)))
                .collect()
        });
        Some(SavedState { started_at: self.started_at, requests: std::mem::take(&mut self.requests), table })
    }
}

/// Computes a checksum of a set of peers that does not depend on their order.
pub(super) fn peer_checksum<'a>(peers: impl Iterator<Item = &'a PeerId>) -> u64 {
    let last_eight_bytes =
        |peer: &PeerId| peer.as_ref().digest().last_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    peers.map(last_eight_bytes).fold(0, u64::wrapping_add)
}
