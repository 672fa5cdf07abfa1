//! Applies mDNS events to the node. Anyone can announce anything, so a peer is dialed first, and only enters the
//! routing table once identify shows that it is a server. A peer that does not support identify enters as soon as a
//! connection has proved its ID.

use super::{AnnouncedPeer, Mdns, MdnsEvent};
use crate::{
    dht::{ChangeCause, Event, Multiaddr, NodeEvent, PeerId, Via, Warning, in_words},
    node::Node,
};

impl Node {
    pub(in crate::node) fn on_news(&mut self, event: MdnsEvent) {
        match event {
            MdnsEvent::Discovered(peer, addresses) => {
                if self.reached.get(&peer).is_some_and(|reached| reached.has_no_identify) {
                    self.route(&peer, &addresses, ChangeCause::Announced);
                }
                if !self.swarm.is_connected(&peer) {
                    self.redials.announced(peer, addresses.clone());
                }
                self.keep_if_wanted(peer);
                self.say(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
            }
            MdnsEvent::Expired(peer) => {
                self.redials.lapsed(peer);
                self.say(Event::PeerExpired { peer });
            }
            MdnsEvent::Forgotten(peer) => self.say(Event::PeerForgotten { peer }),
            MdnsEvent::Report(report) => self.say(Event::Mdns(report)),
            MdnsEvent::DuplicateIdentity(address) => self.warn(Warning::Twin { at: address.to_string() }),
            MdnsEvent::ListenFailed { network, reason } => {
                let at = network.map(|network| network.to_string());
                self.warn(Warning::MdnsDeaf { at, reason });
            }
        }
    }

    /// Handles a connected peer that does not support identify, such as libp2p's classic examples, by using the
    /// addresses that it announced by mDNS instead.
    pub(in crate::node) fn lacks_identify(&mut self, peer: PeerId) {
        let Some(reached) = self.reached.get_mut(&peer) else { return };
        reached.has_no_identify = true;

        let addresses = self.announced_at(&peer);
        if !addresses.is_empty() {
            self.route(&peer, &addresses, ChangeCause::Announced);
        }
    }

    /// Returns the usable addresses that `peer` announced by mDNS.
    pub(in crate::node) fn announced_at(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let announced = self.mdns.as_ref().and_then(|mdns| mdns.peers.get(peer));
        announced.map(AnnouncedPeer::multiaddrs).unwrap_or_default()
    }

    /// Emits the current mDNS state for a new observer.
    pub(in crate::node) fn retell_mdns(&mut self) {
        let Some(mdns) = &self.mdns else { return };
        let report = mdns.full_report();
        let peers: Vec<_> = mdns.live_peers().map(|(peer, announced)| (*peer, announced.multiaddrs())).collect();

        for (peer, addresses) in peers {
            self.say(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
        }
        self.say(Event::Mdns(report));
    }

    /// Starts listening for mDNS messages, or emits a warning if that fails.
    pub(in crate::node) fn listen_to_mdns(&mut self) {
        match Mdns::new(self.me) {
            Ok(mdns) => self.mdns = Some(Box::new(mdns)),
            Err(error) => {
                self.warn(Warning::MdnsDeaf { at: None, reason: in_words(&error) });
            }
        }
    }
}
