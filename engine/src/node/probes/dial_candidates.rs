//! Collects the addresses at which a crawl may dial a peer.
//!
//! Addresses reported by another peer are rejected if they are DNS names, or if their scope is narrower than that of
//! the reporting peer.

use super::target::{check_dialable, main_reason};
use crate::{
    dht::{AddressScope, Failure, Multiaddr, Way, is_safe_to_dial, strip_peer_id},
    node::transport::QuicSupport,
};

/// The limit on addresses per attempt, which matches the number that libp2p dials concurrently.
const MAX_ADDRESSES: usize = 8;
/// The limit on addresses per peer across all attempts.
const MAX_TOTAL_ADDRESSES: usize = 2 * MAX_ADDRESSES;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::node) struct DialCandidates {
    quic: QuicSupport,
    /// The addresses to dial in the next attempt.
    addresses: Vec<Multiaddr>,
    /// The addresses that were dialed in earlier attempts.
    tried: Vec<Multiaddr>,
    /// Why the other addresses are not dialed.
    skip_reason: Failure,
}

impl DialCandidates {
    pub(in crate::node) fn new(quic: QuicSupport) -> Self {
        Self { quic, addresses: Vec::new(), tried: Vec::new(), skip_reason: Failure::NoAddress }
    }

    /// Adds an address that was reported by a peer in `source_scope`.
    pub(in crate::node) fn add_reported(&mut self, address: &Multiaddr, source_scope: AddressScope) {
        let address = strip_peer_id(address.clone());
        if let Err(reason) = check_dialable(&address, is_safe_to_dial(&address, source_scope), self.quic) {
            self.skip_reason = main_reason([&self.skip_reason, &reason]);
        } else if self.has_room() && !self.contains(&address) {
            self.addresses.push(address);
        }
    }

    fn contains(&self, address: &Multiaddr) -> bool {
        self.addresses.contains(address) || self.tried.contains(address)
    }

    fn has_room(&self) -> bool {
        self.addresses.len() < MAX_ADDRESSES && self.addresses.len() + self.tried.len() < MAX_TOTAL_ADDRESSES
    }

    pub(in crate::node) fn has_untried(&self) -> bool {
        !self.addresses.is_empty()
    }

    /// Returns the addresses for the next attempt and marks them as tried. Fails if there are none.
    pub(in crate::node) fn next_attempt(&mut self) -> Result<Vec<Multiaddr>, Failure> {
        let addresses = self.clone().into_addresses();
        self.tried.append(&mut self.addresses);
        addresses
    }

    /// Adds an address from a trusted source. DNS names are accepted, and the scope is not checked.
    pub(in crate::node) fn add_trusted(&mut self, address: &Multiaddr) {
        let address = strip_peer_id(address.clone());
        if Way::from_address(&address) == Way::Spoken {
            self.addresses.push(address);
        }
    }

    /// Returns the addresses to dial, or a failure that explains why there are none.
    pub(in crate::node) fn into_addresses(self) -> Result<Vec<Multiaddr>, Failure> {
        if self.addresses.is_empty() { Err(self.skip_reason) } else { Ok(self.addresses) }
    }
}
