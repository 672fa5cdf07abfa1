//! Removes from responses what would mislead kad: loopback addresses from a peer on another machine (here they lead to
//! this machine), addresses that lead nowhere, and more peers than an honest program returns.

use std::{collections::HashSet, net::IpAddr};

use kadscope_tap::FromHandler;
use libp2p::{
    Multiaddr, PeerId,
    kad::KadPeer,
    swarm::{FromSwarm, ListenAddresses},
};

use crate::node::transport;

/// Closer peers that kad accepts from one response. Honest programs return 20; kad dials all of them.
const MAX_CLOSER: usize = 10_000;
/// Providers that kad accepts from one response: as many as are kept for a running query.
const MAX_PROVIDERS: usize = 50_000;

/// Connected peers on other machines.
#[derive(Default)]
pub(super) struct Elsewhere {
    listening: ListenAddresses,
    peers: HashSet<PeerId>,
}

impl Elsewhere {
    /// Notes the address of a connected peer.
    pub(super) fn connected(&mut self, peer: PeerId, at: &Multiaddr) {
        if transport::ip_of(at).is_some() && !transport::is_here(at, self.listening.iter()) {
            self.peers.insert(peer);
        }
    }

    pub(super) fn has(&self, peer: &PeerId) -> bool {
        self.peers.contains(peer)
    }

    pub(super) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        self.listening.on_swarm_event(event);
        if let FromSwarm::ConnectionClosed(closed) = event
            && closed.remaining_established == 0
        {
            self.peers.remove(&closed.peer_id);
        }
    }

    /// Removes addresses that lead nowhere, or to this machine instead of the peer's; and peers beyond the limits.
    pub(super) fn leave_out_misleading(&self, from: &PeerId, event: &mut FromHandler) {
        let is_far = self.has(from);
        let misleads = |ip: IpAddr| ip.is_unspecified() || is_far && ip.is_loopback();
        let clean = |peers: &mut Vec<KadPeer>, most| {
            peers.truncate(most);
            for peer in peers {
                peer.multiaddrs.retain(|address| !transport::ip_of(address).is_some_and(misleads));
            }
        };
        match event {
            FromHandler::FindNodeRes { closer_peers, .. } | FromHandler::GetRecordRes { closer_peers, .. } => {
                clean(closer_peers, MAX_CLOSER);
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, .. } => {
                clean(closer_peers, MAX_CLOSER);
                clean(provider_peers, MAX_PROVIDERS);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::kad::{self, ConnectionType, store::MemoryStore};

    use super::*;

    #[test]
    fn loopback_addresses_count_only_from_this_machine() {
        let [me, far, near, node_id] = [(); 4].map(|()| PeerId::random());
        let query_id = kad::Behaviour::new(me, MemoryStore::new(me)).get_closest_peers(node_id);
        let at = |text: &str| text.parse::<Multiaddr>().expect("a multiaddr");
        let multiaddrs = [at("/ip4/127.0.0.1/tcp/4001"), at("/ip4/10.0.0.8/tcp/4001")];
        let nowhere = at("/ip4/0.0.0.0/tcp/4001");
        let mut elsewhere = Elsewhere::default();
        elsewhere.connected(far, &at("/ip4/10.0.0.9/tcp/4001"));
        elsewhere.connected(near, &at("/ip4/127.0.0.1/tcp/4001"));
        for (from, left) in [(far, &multiaddrs[1..]), (near, &multiaddrs[..])] {
            let multiaddrs = [&multiaddrs[..], std::slice::from_ref(&nowhere)].concat();
            let named = KadPeer { node_id, multiaddrs, connection_ty: ConnectionType::Connected };
            let mut event = FromHandler::FindNodeRes { closer_peers: vec![named], query_id };
            elsewhere.leave_out_misleading(&from, &mut event);
            let FromHandler::FindNodeRes { closer_peers, .. } = event else { unreachable!() };
            assert_eq!(closer_peers[0].multiaddrs, left);
        }
    }
}
