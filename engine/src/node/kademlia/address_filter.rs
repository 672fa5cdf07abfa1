//! Removes data from messages that would mislead kad: unspecified and link-local addresses, loopback addresses from a
//! peer on another machine (which would point to this machine instead), and more peers than an honest implementation
//! returns. A confined node also drops the referrals that it may not dial.

use std::collections::{HashMap, HashSet};

use kadscope_tap::{FromHandler, ToHandler};
use libp2p::{
    Multiaddr, PeerId,
    kad::{KadPeer, QueryId},
    swarm::FromSwarm,
};

use crate::node::{
    home::{Gate, Ruling},
    host::interfaces,
    transport::{self, ResolvedDials},
};

/// The maximum number of closer peers passed to kad per response. Honest peers return 20, and kad dials all of them.
const MAX_CLOSER_PEERS: usize = 10_000;
/// The maximum number of providers passed to kad per response, which is as many as a running query stores.
const MAX_PROVIDERS: usize = 50_000;

/// Filters the addresses in responses, depending on whether the sender is on another machine.
pub(super) struct AddressFilter {
    resolved: ResolvedDials,
    /// The connected peers that are on other machines.
    remote_peers: HashSet<PeerId>,
    /// Where the connected peers were reached that have been dialed by name.
    resolved_addresses: HashMap<PeerId, Multiaddr>,
    gate: Option<Gate>,
}

impl AddressFilter {
    pub(super) fn new(resolved: ResolvedDials, gate: Option<Gate>) -> Self {
        Self { resolved, remote_peers: HashSet::new(), resolved_addresses: HashMap::new(), gate }
    }

    pub(super) fn on_connected(&mut self, peer: PeerId, address: &Multiaddr) {
        let resolved = self.resolved.take(peer, address);
        if transport::ip_address(resolved.as_ref().unwrap_or(address)).is_some_and(|ip| !interfaces::has_address(ip)) {
            self.remote_peers.insert(peer);
        }
        if let Some(resolved) = resolved {
            self.resolved_addresses.insert(peer, resolved);
        }
    }

    pub(super) fn resolved_address(&self, peer: &PeerId) -> Option<&Multiaddr> {
        self.resolved_addresses.get(peer)
    }

    pub(super) fn is_remote(&self, peer: &PeerId) -> bool {
        self.remote_peers.contains(peer)
    }

    pub(super) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        if let FromSwarm::ConnectionClosed(closed) = event
            && closed.remaining_established == 0
        {
            self.remote_peers.remove(&closed.peer_id);
            self.resolved_addresses.remove(&closed.peer_id);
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

    /// Removes the referrals that the gate refuses. Returns their query if one of them leads to a distant network.
    pub(super) fn confine_referrals(&self, event: &mut FromHandler) -> Option<QueryId> {
        let homes = self.gate.as_ref()?.lock();
        let (FromHandler::FindNodeRes { closer_peers, query_id }
        | FromHandler::GetRecordRes { closer_peers, query_id, .. }
        | FromHandler::GetProvidersRes { closer_peers, query_id, .. }) = event
        else {
            return None;
        };

        let mut has_outsider = false;
        closer_peers.retain_mut(|KadPeer { node_id, multiaddrs, .. }| {
            // A name may lead anywhere, and a peer on the local network also has an IP address.
            let judge = |address: &Multiaddr| {
                transport::canonical_ip(address).map_or(Ruling::Outside, |ip| homes.judge(node_id, ip))
            };
            let Some(best) = multiaddrs.iter().map(judge).min() else { return true };
            has_outsider |= best == Ruling::Outside && !homes.knows(node_id);
            multiaddrs.retain(|address| judge(address) < Ruling::Away);
            best < Ruling::Away
        });
        has_outsider.then_some(*query_id)
    }

    /// Keeps `localhost` on this machine. A peer that drops loopback addresses may not recognize the name.
    pub(super) fn sanitize_response(&self, requester: &PeerId, message: &mut ToHandler) {
        let (closer, providers) = match message {
            _ if !self.is_remote(requester) => return,
            ToHandler::FindNodeRes { closer_peers, .. } | ToHandler::GetRecordRes { closer_peers, .. } => {
                (closer_peers, &mut [][..])
            }
            ToHandler::GetProvidersRes { closer_peers, provider_peers, .. } => (closer_peers, &mut provider_peers[..]),
            _ => return,
        };
        for peer in closer.iter_mut().chain(providers) {
            peer.multiaddrs.retain(|address| !transport::is_localhost(address));
        }
    }

    fn sanitize_peers(&self, sender: &PeerId, peers: &mut Vec<KadPeer>, limit: usize) {
        let is_remote = self.is_remote(sender);
        let is_misleading = |address: &Multiaddr| {
            transport::ip_address(address).is_some_and(|ip| ip.is_unspecified())
                || transport::is_link_local(address)
                || (is_remote && transport::is_loopback(address))
        };

        peers.truncate(limit);
        for peer in peers {
            peer.multiaddrs.retain(|address| !is_misleading(address));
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
        let multiaddrs =
            [parse("/ip4/127.0.0.1/tcp/4001"), parse("/dns/LocalHost./tcp/4001"), parse("/ip4/10.0.0.8/tcp/4001")];
        let undialable = [parse("/ip4/0.0.0.0/tcp/4001"), parse("/ip6/fe80::1/udp/4001/quic-v1")];

        let mut filter = AddressFilter::new(ResolvedDials::default(), None);
        filter.on_connected(remote_peer, &parse("/ip4/198.51.100.9/tcp/4001"));
        filter.on_connected(local_peer, &parse("/ip4/127.0.0.1/tcp/4001"));

        for (sender, expected) in [(remote_peer, &multiaddrs[2..]), (local_peer, &multiaddrs[..])] {
            let multiaddrs = [&multiaddrs[..], &undialable].concat();
            let peer = KadPeer { node_id, multiaddrs, connection_ty: ConnectionType::Connected };
            let mut event = FromHandler::FindNodeRes { closer_peers: vec![peer], query_id };
            filter.sanitize(&sender, &mut event);
            let FromHandler::FindNodeRes { closer_peers, .. } = event else { unreachable!() };
            assert_eq!(closer_peers[0].multiaddrs, expected);
        }
    }
}
