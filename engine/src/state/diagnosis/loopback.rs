//! Recognizes nodes that other machines cannot reach, because they listen only on loopback or have no network.

use libp2p::multiaddr::Protocol;

use crate::{
    dht::{AddressScope, Multiaddr, is_reachable_from_outside},
    event::{UnusableReason, Warning},
    format::{Message, uppercase_first},
    state::{Peer, PeerStatus, State},
};

impl State {
    /// Explains that mDNS finds only the nodes of this machine.
    pub fn explain_local_mdns(&self) -> Option<String> {
        let offline = || "No IPv4 network is connected, so only terminals on this machine can join".to_owned();
        self.mdns.loopback.map(|_| self.explain_blocked_mdns().unwrap_or_else(offline))
    }

    pub fn explain_blocked_mdns(&self) -> Option<String> {
        self.mdns.is_blocked.then(|| uppercase_first(&Warning::MdnsBlocked.to_string()))
    }

    /// Explains that this node listens only on loopback, although mDNS has found a network.
    pub fn explain_own_loopback(&self) -> Option<String> {
        let is_loopback = |address: &Multiaddr| AddressScope::from_address(address) == Some(AddressScope::Machine);
        let is_deliberate = self.session.is_demo() || self.program.external_addresses.is_some();
        if is_deliberate || self.mdns.interfaces.is_empty() || !self.listen_addresses.iter().all(is_loopback) {
            return None;
        }
        let any = self.listen_addresses.first()?.replace(0, |_| Some(Protocol::Ip4([0; 4].into())))?;
        Some(format!("This node listens only on loopback. For other machines, restart it with --listen {any}"))
    }

    /// Explains that the routing table is empty because a peer on another machine listens only on loopback.
    pub fn explain_loopback_peer(&self) -> Option<Message> {
        if self.buckets.entry_count() > 0 || self.is_tapped() {
            return None;
        }
        let announces_loopback = |peer: &Peer| {
            self.mdns
                .announcements
                .get(&peer.id)
                .is_some_and(|announced| announced.unusable == Some(UnusableReason::Loopback) && !peer.is_mdns_expired)
        };
        // Among several peers, one that has only announced itself may not be the one that the user wants.
        let peer = self
            .peers
            .filter_candidates()
            .find(|peer| is_server_without_address(peer) || (self.peers.len() == 1 && announces_loopback(peer)))?;
        let doubt = if announces_loopback(peer) { "" } else { ", or not at all" };
        let remedy = if peer.agent.as_ref().is_none_or(|agent| agent.starts_with("kadscope/")) {
            "Restart it with --listen"
        } else {
            "Make it listen on"
        };
        Some(Message::from(peer.id) + format!(" listens only on loopback{doubt}. {remedy} /ip4/0.0.0.0/tcp/0"))
    }
}

/// The node drops the loopback addresses of a peer on another machine.
fn is_server_without_address(peer: &Peer) -> bool {
    peer.status == PeerStatus::Connected
        && peer.is_server == Some(true)
        && peer.addresses.is_empty()
        && peer.inbound_address.as_ref().is_some_and(is_reachable_from_outside)
}
