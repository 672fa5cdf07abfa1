//! Decides whether other peers can be expected to reach this node.

use crate::{
    dht::{Multiaddr, is_reachable_from_outside},
    event::Reachability,
    state::State,
};

impl State {
    /// Returns an address at which this node has been dialed back.
    pub fn reachable_address(&self) -> Option<&Multiaddr> {
        self.reachability.iter().find(|check| check.result == Reachability::Reachable).map(|check| &check.address)
    }

    /// Returns the first listen address that is not confined to this machine.
    pub fn outward_listen_address(&self) -> Option<&Multiaddr> {
        self.listen_addresses.iter().find(|address| is_reachable_from_outside(address))
    }
}
