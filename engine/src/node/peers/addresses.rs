//! Remembers the addresses of peers, so that they can be dialed by their peer ID alone.

use std::collections::{HashMap, HashSet};

use libp2p::{kad::store::RecordStore as _, swarm::DialError};

use super::{
    Peers,
    returned::{ReturnedAddresses, SourcedAddress},
};
use crate::{
    dht::{AddressScope, Direction, Key, Multiaddr, PeerId, strip_peer_id},
    event::{AddressReport, DialStatus, Event, MAX_PEER_ADDRESSES},
    node::{
        context::Context,
        message_size::{MAX_ADDRESS_SIZE, MAX_REPORTED_ADDRESSES},
        routing::table,
        store::record_key,
        transport,
        wire::ReturnedPeer,
    },
};

/// The maximum number of peers whose addresses are cached from direct queries.
const MAX_PROBED_PEERS: usize = 1_000;

/// The addresses that neither kad nor mDNS keeps, by their source.
#[derive(Default)]
pub(super) struct AddressBook {
    /// The listen addresses that peers have reported through identify.
    identified: HashMap<PeerId, Vec<SourcedAddress>>,
    /// The addresses of peers that have responded to a direct query, so that the user only has to type them once.
    probed: HashMap<PeerId, Vec<Multiaddr>>,
    /// The address at which the last crawl reached each peer, or else one that another peer returned for it.
    crawled: HashMap<PeerId, Multiaddr>,
    /// The addresses in responses. Demo nodes store none.
    returned: ReturnedAddresses,
}

impl Peers {
    /// Returns the known addresses of `peer`, without duplicates.
    ///
    /// The address at which it was dialed comes first, followed by those from kad, identify, mDNS, earlier direct
    /// queries and the last crawl.
    pub(in crate::node) fn addresses(&self, ctx: &mut Context, peer: PeerId) -> Vec<Multiaddr> {
        let from_kad = ctx.swarm.behaviour_mut().known_addresses(peer);
        let mut addresses: Vec<_> =
            self.collect_addresses(peer, from_kad).into_iter().map(|known| known.address).collect();
        let mut seen = HashSet::new();
        addresses.retain(|address| seen.insert(address.clone()));
        addresses.truncate(MAX_REPORTED_ADDRESSES);
        addresses
    }

    /// Returns the known addresses of `peer` and those from responses. An address appears once for each source.
    pub(in crate::node) fn sourced_addresses(&self, ctx: &mut Context, peer: PeerId) -> Vec<SourcedAddress> {
        // kad would add the addresses from the responses to running queries, without their source.
        let from_kad = if ctx.config.policy.extends_kad {
            table::addresses(ctx, &peer).unwrap_or_default()
        } else {
            ctx.swarm.behaviour_mut().known_addresses(peer)
        };
        let mut addresses = self.collect_addresses(peer, from_kad);
        addresses.extend(self.address_book.returned.get(&peer).iter().rev().cloned());
        addresses
    }

    fn collect_addresses(&self, peer: PeerId, from_kad: Vec<Multiaddr>) -> Vec<SourcedAddress> {
        let book = &self.address_book;
        let from_anyone = |address| SourcedAddress::known(address, AddressScope::Public);
        let dialed = self.connected.get(&peer).filter(|connected| connected.direction == Direction::Out);

        let mut addresses = Vec::from_iter(dialed.map(|connected| from_anyone(connected.address.clone())));
        addresses.extend(from_kad.into_iter().map(from_anyone));
        addresses.extend(book.identified.get(&peer).into_iter().flatten().cloned());
        addresses.extend(self.announced_addresses(&peer).into_iter().map(from_anyone));
        addresses.extend(book.probed.get(&peer).into_iter().flatten().cloned().map(SourcedAddress::trusted));
        addresses.extend(book.crawled.get(&peer).cloned().map(from_anyone));
        addresses
    }

    /// Returns whether a peer is connected at `address`, or is connected and announces it.
    pub(in crate::node) fn is_connected_with_address(&self, peer: &PeerId, address: &Multiaddr) -> bool {
        let Some(connected) = self.connected.get(peer) else { return false };
        let identified = self.address_book.identified.get(peer).into_iter().flatten().map(|known| &known.address);
        let announced = self.announced_addresses(peer);
        let mut known = identified.chain(&connected.server_addresses).chain(&announced).chain([&connected.address]);
        known.any(|known| strip_peer_id(known.clone()) == *address)
    }

    /// Returns the address that a name has resolved to, if the user has typed it and it has reached `peer`.
    ///
    /// The name itself could lead to another node next time, and would hide that the peer is on a private network.
    pub(in crate::node) fn resolved_named_address(&self, ctx: &Context, peer: PeerId) -> Option<Multiaddr> {
        if self.is_named(ctx, peer) { ctx.kademlia().resolved_address(&peer).cloned() } else { None }
    }

    /// Returns the scope of a connected peer. Any other peer counts as public.
    pub(in crate::node) fn scope_of(&self, peer: &PeerId) -> AddressScope {
        self.connected
            .get(peer)
            .map_or(AddressScope::Public, |connected| AddressScope::from_peer_address(&connected.address))
    }

    /// Stores the addresses in a response from a peer in `source_scope`, and reports the new ones.
    pub(in crate::node) fn keep_returned_addresses(
        &mut self,
        ctx: &mut Context,
        peers: Vec<ReturnedPeer>,
        source_scope: AddressScope,
    ) {
        if !ctx.config.policy.extends_kad {
            return;
        }
        let local_peer_id = ctx.local_peer_id;
        for (peer, addresses) in peers.into_iter().filter(|(peer, _)| *peer != local_peer_id) {
            let added = self.address_book.returned.insert(peer, addresses, source_scope);
            if !added.is_empty() {
                let addresses = added.into_iter().map(|address| AddressReport::new(address, DialStatus::NotTried));
                ctx.emit(Event::PeerAddresses { peer, addresses: addresses.collect() });
            }
        }
    }

    /// Treats the provider records in this node's store like a response. kad reports only their peer IDs.
    pub(in crate::node) fn keep_provider_addresses(&mut self, ctx: &mut Context, key: &Key) {
        for record in ctx.kad().store_mut().providers(&record_key(key)) {
            let source_scope = self.scope_of(&record.provider);
            self.keep_returned_addresses(ctx, vec![(record.provider, record.addresses)], source_scope);
        }
    }

    /// Reports how the dial of each address has failed, if responses have returned addresses for the peer.
    pub(in crate::node) fn report_failed_addresses(&self, ctx: &mut Context, peer: PeerId, error: DialError) {
        if self.address_book.returned.get(&peer).is_empty() {
            return;
        }
        let mut addresses = transport::failed_addresses(error);
        addresses.retain(|report| report.address.len() <= MAX_ADDRESS_SIZE);
        addresses.truncate(MAX_PEER_ADDRESSES);
        if !addresses.is_empty() {
            ctx.emit(Event::PeerAddresses { peer, addresses });
        }
    }

    /// Returns the addresses of a peer that came from responses and are safe to dial, newest first.
    pub(in crate::node) fn safe_returned_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let returned = self.address_book.returned.get(peer).iter().rev();
        returned.filter(|sourced| sourced.is_safe()).map(|sourced| sourced.address.clone()).collect()
    }

    /// Allows direct queries to dial an address that the user has typed, or at which the peer has been reached.
    pub(in crate::node) fn trust_address(&mut self, peer: PeerId, address: &Multiaddr) {
        let mut addresses = self.address_book.probed.remove(&peer).unwrap_or_default();
        addresses.retain(|earlier| earlier != address);
        addresses.insert(0, address.clone());
        addresses.truncate(MAX_PEER_ADDRESSES);

        if self.address_book.probed.len() >= MAX_PROBED_PEERS {
            self.address_book.probed.clear();
        }
        self.address_book.probed.insert(peer, addresses);
    }

    /// Caches a peer's listen addresses, so that it can later be dialed by its peer ID alone.
    pub(super) fn cache_listen_addresses(&mut self, ctx: &Context, peer: PeerId, addresses: &[Multiaddr]) {
        if self.address_book.identified.len() >= ctx.config.policy.address_cache_size
            && !self.address_book.identified.contains_key(&peer)
        {
            self.address_book.identified.clear();
        }
        if ctx.config.policy.address_cache_size > 0 {
            let scope = self.scope_of(&peer);
            let addresses = addresses.iter().take(MAX_PEER_ADDRESSES).cloned();
            let addresses = addresses.map(|address| SourcedAddress::known(address, scope));
            self.address_book.identified.insert(peer, addresses.collect());
        }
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
