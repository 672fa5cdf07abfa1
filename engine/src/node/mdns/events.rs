//! Applies mDNS events to the node. Anyone can announce anything, so a peer is dialed first, and only enters the
//! routing table once identify shows that it is a server. A peer that does not support identify enters as soon as a
//! connection has proved its ID.

use super::{AnnouncedPeer, Mdns, MdnsEvent};
use crate::{
    dht::{ChangeCause, Event, Multiaddr, NodeEvent, PeerId, Via, Warning, plain_error_message},
    node::Node,
};

impl Node {
    pub(in crate::node) fn on_mdns_event(&mut self, event: MdnsEvent) {
        match event {
            MdnsEvent::Discovered(peer, addresses) => {
                if self.connected_peers.get(&peer).is_some_and(|reached| reached.has_no_identify) {
                    self.add_to_routing_table(&peer, &addresses, ChangeCause::Announced);
                }
                if !self.swarm.is_connected(&peer) {
                    self.redials.on_announced(peer, addresses.clone());
                }
                self.keep_if_wanted(peer);
                self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
            }
            MdnsEvent::Expired(peer) => {
                self.redials.on_announcement_expired(peer);
                self.emit(Event::PeerExpired { peer });
            }
            MdnsEvent::Forgotten(peer) => self.emit(Event::PeerForgotten { peer }),
            MdnsEvent::Report(report) => self.emit(Event::Mdns(report)),
            MdnsEvent::DuplicateIdentity(address) => self.warn(Warning::Twin { at: address.to_string() }),
            MdnsEvent::ListenFailed { network, reason } => {
                let at = network.map(|network| network.to_string());
                self.warn(Warning::MdnsDeaf { at, reason });
            }
        }
    }

    /// Handles a connected peer that does not support identify, such as libp2p's classic examples, by using the
    /// addresses that it announced by mDNS instead.
    pub(in crate::node) fn on_identify_unsupported(&mut self, peer: PeerId) {
        let Some(reached) = self.connected_peers.get_mut(&peer) else { return };
        reached.has_no_identify = true;

        let addresses = self.announced_addresses(&peer);
        if !addresses.is_empty() {
            self.add_to_routing_table(&peer, &addresses, ChangeCause::Announced);
        }
    }

    /// Returns the usable addresses that `peer` announced by mDNS.
    pub(in crate::node) fn announced_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let announced = self.mdns.as_ref().and_then(|mdns| mdns.peers.get(peer));
        announced.map(AnnouncedPeer::multiaddrs).unwrap_or_default()
    }

    /// Emits the current mDNS state for a new observer.
    pub(in crate::node) fn emit_mdns_state(&mut self) {
        let Some(mdns) = &self.mdns else { return };
        let report = mdns.full_report();
        let peers: Vec<_> = mdns.live_peers().map(|(peer, announced)| (*peer, announced.multiaddrs())).collect();

        for (peer, addresses) in peers {
            self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
        }
        self.emit(Event::Mdns(report));
    }

    /// Starts listening for mDNS messages, or emits a warning if that fails.
    pub(in crate::node) fn start_mdns(&mut self) {
        match Mdns::new(self.local_peer_id) {
            Ok(mdns) => self.mdns = Some(Box::new(mdns)),
            Err(error) => {
                self.warn(Warning::MdnsDeaf { at: None, reason: plain_error_message(&error) });
            }
        }
    }
}
