//! A demo node that nobody needs sleeps: it ends, and later starts again with what it knew.

use futures::{FutureExt as _, StreamExt as _};
use tokio::time::Instant;

use super::Node;
use crate::dht::{Multiaddr, PeerId, Requests};

/// What a node keeps while it sleeps.
#[derive(Clone, Debug)]
pub struct Slept {
    /// Since when it has been up, as others see it.
    pub since: Instant,
    pub requests: Requests<Instant>,
    /// The entries of its routing table; none if they are those that it started with.
    pub table: Option<Vec<(PeerId, Multiaddr)>>,
}

impl Default for Slept {
    /// Returns what a node begins with that never slept.
    fn default() -> Self {
        Self { since: Instant::now(), requests: Requests::default(), table: None }
    }
}

impl Node {
    /// Returns what this node keeps while it sleeps, or none if it is needed: it has connections, queries or records, or
    /// is observed.
    pub(super) fn fall_asleep(&mut self) -> Option<Slept> {
        while let Some(Some(event)) = self.swarm.next().now_or_never() {
            self.on_swarm_event(event); // a connection may just have arrived
        }
        self.tell_stored();
        let is_needed = self.observer.is_some()
            || self.swarm.network_info().connection_counters().num_connections() > 0
            || self.kad().iter_queries().next().is_some()
            || !self.kad().store_mut().is_empty();
        if is_needed {
            return None;
        }
        let entries = kadscope_tap::table::entries(self.kad());
        let has_learned = Some(sum_of(entries.iter().map(|(peer, _)| peer))) != self.settled_with;
        let table = entries.into_iter();
        let table = table.flat_map(|(peer, addresses)| addresses.into_iter().map(move |address| (peer, address)));
        let table = has_learned.then(|| table.collect());
        Some(Slept { since: self.since, requests: std::mem::take(&mut self.requests), table })
    }
}

/// Returns a number that differs for other peers, whatever their order.
pub(super) fn sum_of<'a>(peers: impl Iterator<Item = &'a PeerId>) -> u64 {
    let last = |peer: &PeerId| peer.as_ref().digest().last_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    peers.map(last).fold(0, u64::wrapping_add)
}
