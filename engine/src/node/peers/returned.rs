//! Keeps the addresses that responses return for other peers. kad drops them when the query ends.

use std::collections::{HashMap, VecDeque};

use crate::{
    dht::{AddressScope, Circuit, Multiaddr, PeerId, Way, is_safe_to_dial, strip_peer_id},
    event::MAX_PEER_ADDRESSES,
    node::message_size::MAX_ADDRESS_SIZE,
};

/// The limit on peers, which covers several lookups on a large network.
const MAX_PEERS: usize = 2_048;

/// An address, and how far its source is trusted.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(in crate::node) struct SourcedAddress {
    pub(in crate::node) address: Multiaddr,
    /// The scope of the peer that supplied the address, or `None` if the address needs no check.
    pub(in crate::node) source_scope: Option<AddressScope>,
}

impl SourcedAddress {
    /// Creates an address that the user has typed, or that has passed the check before.
    pub(in crate::node) fn trusted(address: Multiaddr) -> Self {
        Self { address: strip_peer_id(address), source_scope: None }
    }

    /// Creates an address from a response.
    pub(in crate::node) fn returned(address: Multiaddr, source_scope: AddressScope) -> Self {
        Self { source_scope: Some(source_scope), ..Self::trusted(address) }
    }

    /// Creates an address that the node itself would dial for the peer. The node dials no relays, so only a relay
    /// address is checked.
    pub(in crate::node) fn known(address: Multiaddr, source_scope: AddressScope) -> Self {
        let trusted = Self::trusted(address);
        Self { source_scope: trusted.is_relayed().then_some(source_scope), ..trusted }
    }

    pub(in crate::node) fn is_relayed(&self) -> bool {
        Way::from_address(&self.address) == Way::Relay
    }

    /// Returns whether the address, or the relay in it, may be dialed.
    pub(in crate::node) fn is_safe(&self) -> bool {
        let Some(source_scope) = self.source_scope else { return true };
        match Circuit::from_address(&self.address) {
            Some(circuit) => is_safe_to_dial(&circuit.relay_address, source_scope),
            None => is_safe_to_dial(&self.address, source_scope),
        }
    }
}

/// The addresses of the peers that were returned most recently.
#[derive(Default)]
pub(super) struct ReturnedAddresses {
    /// The addresses of each peer, oldest first.
    by_peer: HashMap<PeerId, Vec<SourcedAddress>>,
    /// The peers in `by_peer`, oldest first.
    order: VecDeque<PeerId>,
}

impl ReturnedAddresses {
    pub(super) fn get(&self, peer: &PeerId) -> &[SourcedAddress] {
        self.by_peer.get(peer).map_or(&[], Vec::as_slice)
    }

    /// Stores the addresses that a peer in `source_scope` has returned for `peer`. Returns those that are new.
    pub(super) fn insert(
        &mut self,
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        source_scope: AddressScope,
    ) -> Vec<Multiaddr> {
        let mut new_addresses = Vec::new();
        if addresses.is_empty() {
            return new_addresses;
        }

        let entry = self.entry(peer);
        for address in
            addresses.into_iter().filter(|address| address.len() <= MAX_ADDRESS_SIZE).take(MAX_PEER_ADDRESSES)
        {
            let sourced = SourcedAddress::returned(address, source_scope);
            if let Some(known) = entry.iter_mut().find(|known| known.address == sourced.address) {
                known.source_scope = known.source_scope.min(sourced.source_scope);
            } else if !sourced.address.is_empty() {
                new_addresses.push(sourced.address.clone());
                entry.push(sourced);
            }
        }
        entry.drain(..entry.len().saturating_sub(MAX_PEER_ADDRESSES));
        new_addresses
    }

    fn entry(&mut self, peer: PeerId) -> &mut Vec<SourcedAddress> {
        if !self.by_peer.contains_key(&peer) {
            if self.order.len() == MAX_PEERS
                && let Some(oldest) = self.order.pop_front()
            {
                self.by_peer.remove(&oldest);
            }
            self.order.push_back(peer);
        }
        self.by_peer.entry(peer).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_reported_once_and_keeps_its_most_trusted_source() {
        let peer = PeerId::random();
        let addresses = vec!["/ip4/10.0.0.1/tcp/1".parse::<Multiaddr>().expect("valid multiaddr")];
        let mut returned = ReturnedAddresses::default();

        assert_eq!(returned.insert(peer, addresses.clone(), AddressScope::Public), addresses);
        assert!(!returned.get(&peer)[0].is_safe(), "a public peer has returned a private address");

        assert_eq!(returned.insert(peer, addresses.clone(), AddressScope::Private), []);
        assert_eq!(returned.insert(peer, addresses, AddressScope::Public), []);
        assert!(returned.get(&peer)[0].is_safe(), "a peer on the private network has returned it too");
    }
}
