//! Decides whether other peers can be expected to reach this node.

use crate::{
    dht::{AddressScope, Multiaddr, is_reachable_from_outside},
    event::Reachability,
    state::State,
};

/// The number of peers that are examined to find out whether the network is local. Connected peers come first.
const SAMPLED_PEERS: usize = 64;

impl State {
    /// Returns an address at which others can reach this node: one that has been dialed back, or a listen address if the
    /// node's peers are on the same network.
    pub fn reachable_address(&self) -> Option<&Multiaddr> {
        if let Some(check) = self.reachability.iter().find(|check| check.result == Reachability::Reachable) {
            return Some(&check.address);
        }
        let has_failed = |address: &Multiaddr| {
            self.reachability
                .iter()
                .any(|check| check.address == *address && check.result == Reachability::NotReachable)
        };
        self.outward_listen_address().filter(|address| !has_failed(address) && self.has_only_local_peers())
    }

    /// Returns the first listen address that is not confined to this machine.
    pub fn outward_listen_address(&self) -> Option<&Multiaddr> {
        self.listen_addresses.iter().find(|address| is_reachable_from_outside(address))
    }

    /// Returns whether all connections were within a private network. Without any, it is whether peers are expected there.
    fn has_only_local_peers(&self) -> bool {
        let peers = self.peers.iter().take(SAMPLED_PEERS).filter(|peer| peer.direction.is_some());
        let addresses = peers.filter_map(|peer| peer.inbound_address.as_ref().or(peer.addresses.first()));
        let widest_scope = addresses.map(AddressScope::from_peer_address).max();
        widest_scope.map_or(self.session.mdns || self.session.is_demo(), |scope| scope < AddressScope::Public)
    }
}
