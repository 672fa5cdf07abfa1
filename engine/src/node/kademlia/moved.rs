//! Reconnects to peers whose address has changed.
//!
//! kad dials a peer only once per lookup, and keeps the last address of a routing table entry even if dialing it
//! fails. A peer that restarted at another address would therefore stay unreachable, although its neighbors return the
//! new address. This module dials such an address immediately, and kad then adds it to the entry.

use std::collections::HashMap;

use kadscope_tap::FromHandler;
use libp2p::{
    Multiaddr, PeerId,
    kad::KadPeer,
    swarm::{DialError, ToSwarm, dial_opts::DialOpts},
};
use tracing::info;

use super::Kademlia;
use crate::{dht::strip_peer_id, node::log_target};

/// The maximum number of unreachable peers to track.
const MAX_LOST_PEERS: usize = 200;
/// The maximum number of addresses to try for each of them.
const MAX_ADDRESSES_PER_PEER: usize = 16;

/// The peers whose last dial failed, and which may therefore have moved.
#[derive(Default)]
pub(super) struct MovedPeers {
    lost: HashMap<PeerId, LostPeer>,
}

#[derive(Default)]
struct LostPeer {
    failed: Vec<Multiaddr>,
    /// The addresses that other peers have returned since the failure.
    candidates: Vec<Multiaddr>,
}

impl MovedPeers {
    pub(super) fn on_dial_failure(&mut self, peer: PeerId, error: &DialError) {
        let DialError::Transport(attempts) = error else { return };
        if self.lost.len() >= MAX_LOST_PEERS && !self.lost.contains_key(&peer) {
            self.lost.clear();
        }

        let lost = self.lost.entry(peer).or_default();
        for (address, _) in attempts {
            let address = strip_peer_id(address.clone());
            lost.candidates.retain(|candidate| *candidate != address);
            if !lost.failed.contains(&address) {
                lost.failed.push(address);
            }
        }
    }

    pub(super) fn on_connected(&mut self, peer: &PeerId) {
        self.lost.remove(peer);
    }

    /// Returns the addresses that other peers have returned for a lost peer.
    pub(super) fn candidates(&self, peer: &PeerId) -> Vec<Multiaddr> {
        self.lost.get(peer).map_or_default(|lost| lost.candidates.clone())
    }

    /// Records the addresses of a peer from a response, if that peer is lost. Returns the ones that are new.
    fn add_candidates(&mut self, peer: &KadPeer) -> Vec<Multiaddr> {
        let Some(lost) = self.lost.get_mut(&peer.node_id) else { return Vec::new() };

        let remaining = MAX_ADDRESSES_PER_PEER.saturating_sub(lost.failed.len() + lost.candidates.len());
        let new_addresses: Vec<_> = peer
            .multiaddrs
            .iter()
            .cloned()
            .map(strip_peer_id)
            .filter(|address| !lost.failed.contains(address) && !lost.candidates.contains(address))
            .take(remaining)
            .collect();
        lost.candidates.extend_from_slice(&new_addresses);
        new_addresses
    }
}

impl Kademlia {
    /// Dials the lost peers for which a response contains new addresses.
    pub(super) fn dial_moved_peers(&mut self, event: &FromHandler) {
        let (FromHandler::FindNodeRes { closer_peers, .. }
        | FromHandler::GetRecordRes { closer_peers, .. }
        | FromHandler::GetProvidersRes { closer_peers, .. }) = event
        else {
            return;
        };

        for peer in closer_peers {
            // The task that is searching for a peer checks and dials its new addresses.
            if self.is_sought(peer.node_id) {
                continue;
            }
            let addresses = self.moved_peers.add_candidates(peer);
            if !addresses.is_empty() {
                info!(
                    target: log_target::DIAL,
                    node = %self.local_peer_id,
                    peer = %peer.node_id,
                    "dialing a lost peer at a new address"
                );
                // An early dial has failed only at the old address.
                for query in self.queries.values_mut() {
                    query.early_dials.remove(&peer.node_id);
                }
                let opts = DialOpts::peer_id(peer.node_id).addresses(addresses).build();
                self.pending_events.push_back(ToSwarm::Dial { opts });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use libp2p::{TransportError, kad::ConnectionType};

    use super::*;

    #[test]
    fn lost_peer_is_dialed_once_at_each_new_address() {
        let node_id = PeerId::random();
        let mut moved = MovedPeers::default();
        let address = |port: u16| format!("/ip4/127.0.0.1/tcp/{port}").parse::<Multiaddr>().expect("valid multiaddr");
        let kad_peer = |ports: &[u16]| KadPeer {
            node_id,
            multiaddrs: ports.iter().map(|port| address(*port)).collect(),
            connection_ty: ConnectionType::NotConnected,
        };
        let refused = |port| (address(port), TransportError::Other(io::ErrorKind::ConnectionRefused.into()));

        assert_eq!(moved.add_candidates(&kad_peer(&[1, 2])), [], "no dial has failed yet");

        moved.on_dial_failure(node_id, &DialError::Transport(vec![refused(1)]));
        assert_eq!(moved.add_candidates(&kad_peer(&[1, 2])), [address(2)]);
        assert!(moved.add_candidates(&kad_peer(&[1, 2])).is_empty());
        assert_eq!(moved.candidates(&node_id), [address(2)], "a later dial may use the new address");

        moved.on_dial_failure(node_id, &DialError::Transport(vec![refused(2)]));
        assert_eq!(moved.candidates(&node_id), []);
        assert_eq!(moved.add_candidates(&kad_peer(&[2])), []);

        moved.on_connected(&node_id);
        assert!(moved.add_candidates(&kad_peer(&[3])).is_empty());
    }
}
