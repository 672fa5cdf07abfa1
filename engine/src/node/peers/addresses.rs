//! Remembers the addresses of peers, so that they can be dialed by their peer ID alone.

use std::collections::{HashMap, HashSet};

use super::Peers;
use crate::{
    dht::{Direction, Multiaddr, PeerId, strip_peer_id},
    node::{context::Context, message_size::MAX_REPORTED_ADDRESSES},
};

/// The maximum number of peers whose addresses are cached from direct queries.
const MAX_PROBED_PEERS: usize = 1_000;

/// The addresses that neither kad nor mDNS keeps, by their source.
#[derive(Default)]
pub(super) struct AddressBook {
    /// The listen addresses that peers have reported through identify.
    identified: HashMap<PeerId, Vec<Multiaddr>>,
    /// The addresses of peers that have responded to a direct query, so that the user only has to type them once.
    probed: HashMap<PeerId, Vec<Multiaddr>>,
    /// The address at which the last crawl reached each peer, or else one that another peer returned for it.
    crawled: HashMap<PeerId, Multiaddr>,
}

impl Peers {
    /// Returns the known addresses of `peer`, without duplicates.
    ///
    /// The address at which it was dialed comes first, followed by those from kad, identify, mDNS, earlier direct
    /// queries and the last crawl.
    pub(in crate::node) fn addresses(&self, ctx: &mut Context, peer: PeerId) -> Vec<Multiaddr> {
        let mut addresses = Vec::new();
        if let Some(connected) = self.connected.get(&peer)
            && connected.direction == Direction::Out
        {
            addresses.push(connected.address.clone());
        }
        addresses.extend(ctx.swarm.behaviour_mut().known_addresses(peer));
        addresses.extend(self.address_book.identified.get(&peer).cloned().unwrap_or_default());
        addresses.extend(self.announced_addresses(&peer));
        addresses.extend(self.address_book.probed.get(&peer).cloned().unwrap_or_default());
        addresses.extend(self.address_book.crawled.get(&peer).cloned());

        let mut seen = HashSet::new();
        addresses.retain(|address| seen.insert(strip_peer_id(address.clone())));
        addresses.truncate(MAX_REPORTED_ADDRESSES);
        addresses
    }

    /// Caches a peer's listen addresses, so that it can later be dialed by its peer ID alone.
    pub(super) fn cache_listen_addresses(&mut self, ctx: &Context, peer: PeerId, addresses: &[Multiaddr]) {
        if self.address_book.identified.len() >= ctx.config.policy.address_cache_size
            && !self.address_book.identified.contains_key(&peer)
        {
            self.address_book.identified.clear();
        }
        if ctx.config.policy.address_cache_size > 0 {
            self.address_book.identified.insert(peer, addresses.iter().take(MAX_REPORTED_ADDRESSES).cloned().collect());
        }
    }

    /// Caches the addresses at which a peer has responded to a direct query.
    pub(in crate::node) fn cache_probed_addresses(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        if self.address_book.probed.len() >= MAX_PROBED_PEERS {
            self.address_book.probed.clear();
        }
        self.address_book.probed.insert(peer, addresses);
    }

    pub(in crate::node) fn clear_probed_addresses(&mut self) {
        self.address_book.probed = HashMap::new();
    }

    /// Caches the address that the running crawl has found for a peer.
    pub(in crate::node) fn cache_crawled_address(&mut self, peer: PeerId, address: Multiaddr) {
        self.address_book.crawled.insert(peer, address);
    }

    pub(in crate::node) fn clear_crawled_addresses(&mut self) {
        self.address_book.crawled.clear();
    }
}
