//! Handles peers that announce themselves. Anyone can announce anything, so a peer is dialed first, and enters the
//! routing table only when identify shows that it is a server. A peer without identify enters when the connection has
//! proved its id.

use super::{Announced, Mdns, News};
use crate::{
    dht::{ChangeCause, Event, Multiaddr, NodeEvent, PeerId, Via, Warning, in_words},
    node::Node,
};

impl Node {
    /// Handles news from mDNS.
    pub(in crate::node) fn on_news(&mut self, news: News) {
        match news {
            News::Discovered(peer, addresses) => {
                if self.reached.get(&peer).is_some_and(|reached| reached.has_no_identify) {
                    self.route(&peer, &addresses, ChangeCause::Announced);
                }
                if !self.swarm.is_connected(&peer) {
                    self.redials.announced(peer, addresses.clone());
                }
                self.keep_if_wanted(peer);
                self.say(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
            }
            News::Lapsed(peer) => {
                self.redials.lapsed(peer);
                self.say(Event::PeerExpired { peer });
            }
            News::Forgotten(peer) => self.say(Event::PeerForgotten { peer }),
            News::Report(report) => self.say(Event::Mdns(report)),
            News::Twin(at) => self.warn(Warning::Twin { at: at.to_string() }),
            News::Deaf { at, reason } => {
                let at = at.map(|net| net.to_string());
                self.warn(Warning::MdnsDeaf { at, reason });
            }
        }
    }

    /// Handles a connected peer that does not support identify, such as libp2p's classic examples. The addresses that
    /// it announced by mDNS are used instead.
    pub(in crate::node) fn lacks_identify(&mut self, peer: PeerId) {
        let Some(reached) = self.reached.get_mut(&peer) else { return };
        reached.has_no_identify = true;
        let announced = self.announced_at(&peer);
        if !announced.is_empty() {
            self.route(&peer, &announced, ChangeCause::Announced);
        }
    }

    /// Returns the addresses that a peer announced.
    pub(in crate::node) fn announced_at(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let known = self.mdns.as_ref().and_then(|mdns| mdns.peers.get(peer));
        known.map(Announced::dialed).unwrap_or_default()
    }

    /// Reports all that mDNS knows, for a new observer.
    pub(in crate::node) fn retell_mdns(&mut self) {
        let Some((peers, report)) = self.mdns.as_ref().map(|mdns| mdns.known()) else { return };
        for (peer, addresses) in peers {
            self.say(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
        }
        self.say(Event::Mdns(report));
    }

    /// Starts mDNS, or warns that it cannot.
    pub(in crate::node) fn listen_to_mdns(&mut self) {
        match Mdns::new(self.me) {
            Ok(mdns) => self.mdns = Some(Box::new(mdns)),
            Err(error) => {
                self.warn(Warning::MdnsDeaf { at: None, reason: in_words(&error) });
            }
        }
    }
}
