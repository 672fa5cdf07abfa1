//! Removes data from messages that would mislead kad: unspecified and link-local addresses, loopback addresses from a
//! peer on another machine (which would point to this machine instead), and more peers than an honest implementation
//! returns.

use std::{collections::HashSet, net::IpAddr};

use kadscope_tap::FromHandler;
use libp2p::{
    Multiaddr, PeerId,
    kad::KadPeer,
    swarm::{FromSwarm, ListenAddresses},
};

use crate::node::transport;

/// The maximum number of closer peers passed to kad per response. Honest peers return 20, and kad dials all of them.
const MAX_CLOSER_PEERS: usize = 10_000;
/// The maximum number of providers passed to kad per response, which is as many as a running query stores.
const MAX_PROVIDERS: usize = 50_000;

/// Filters the addresses in responses, depending on whether the sender is on another machine.
#[derive(Default)]
pub(super) struct AddressFilter {
    listen_addresses: ListenAddresses,
    /// The connected peers that are on other machines.
    remote_peers: HashSet<PeerId>,
}

impl AddressFilter {
    pub(super) fn on_connected(&mut self, peer: PeerId, address: &Multiaddr) {
        if transport::ip_address(address).is_some()
            && !transport::is_on_this_machine(address, self.listen_addresses.iter())
        {
            self.remote_peers.insert(peer);
        }
    }

    pub(super) fn is_remote(&self, peer: &PeerId) -> bool {
        self.remote_peers.contains(peer)
    }

    pub(super) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        self.listen_addresses.on_swarm_event(event);
        if let FromSwarm::ConnectionClosed(closed) = event
            && closed.remaining_established == 0
        {
            self.remote_peers.remove(&closed.peer_id);
        }
    }

    /// Removes misleading addresses and excess peers from a message.
    pub(super) fn sanitize(&self, sender: &PeerId, event: &mut FromHandler) {
        match event {
            FromHandler::FindNodeRes { closer_peers, .. } | FromHandler::GetRecordRes { closer_peers, .. } => {
                self.sanitize_peers(sender, closer_peers, MAX_CLOSER_PEERS);
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, .. } => {
                self.sanitize_peers(sender, closer_peers, MAX_CLOSER_PEERS);
                self.sanitize_peers(sender, provider_peers, MAX_PROVIDERS);
            }
            FromHandler::AddProvider { provider, .. } => {
                provider.multiaddrs.retain(|address| !transport::is_link_local(address));
            }
            _ => {}
        }
    }

    fn sanitize_peers(&self, sender: &PeerId, peers: &mut Vec<KadPeer>, limit: usize) {
        let is_remote = self.is_remote(sender);
        let is_misleading = |ip: IpAddr| ip.is_unspecified() || (is_remote && ip.is_loopback());

        peers.truncate(limit);
        for peer in peers {
            peer.multiaddrs.retain(|address| !transport::ip_address(address).is_some_and(is_misleading));
            peer.multiaddrs.retain(|address| !transport::is_link_local(address));
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::kad::{self, ConnectionType, store::MemoryStore};

    use super::*;

    #[test]
    fn loopback_addresses_count_only_from_this_machine() {
        let [me, remote_peer, local_peer, node_id] = [(); 4].map(|()| PeerId::random());
        let query_id = kad::Behaviour::new(me, MemoryStore::new(me)).get_closest_peers(node_id);
        let parse = |text: &str| text.parse::<Multiaddr>().expect("valid multiaddr");
        let multiaddrs = [parse("/ip4/127.0.0.1/tcp/4001"), parse("/ip4/10.0.0.8/tcp/4001")];
        let undialable = [parse("/ip4/0.0.0.0/tcp/4001"), parse("/ip6/fe80::1/udp/4001/quic-v1")];

        let mut filter = AddressFilter::default();
        filter.on_connected(remote_peer, &parse("/ip4/10.0.0.9/tcp/4001"));
        filter.on_connected(local_peer, &parse("/ip4/127.0.0.1/tcp/4001"));

        for (sender, expected) in [(remote_peer, &multiaddrs[1..]), (local_peer, &multiaddrs[..])] {
            let multiaddrs = [&multiaddrs[..], &undialable].concat();
            let peer = KadPeer { node_id, multiaddrs, connection_ty: ConnectionType::Connected };
            let mut event = FromHandler::FindNodeRes { closer_peers: vec![peer], query_id };
            filter.sanitize(&sender, &mut event);
            let FromHandler::FindNodeRes { closer_peers, .. } = event else { unreachable!() };
            assert_eq!(closer_peers[0].multiaddrs, expected);
        }
    }
}
