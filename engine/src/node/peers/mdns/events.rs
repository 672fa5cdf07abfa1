//! Applies mDNS events to the node. Anyone can announce anything, so a peer is dialed first, and only enters the
//! routing table once identify shows that it is a server. A peer that does not support identify enters as soon as a
//! connection has proved its ID.

use std::net::Ipv4Addr;

use super::{AnnouncedPeer, Connectivity, Mdns, MdnsEvent};
use crate::{
    dht::{ChangeCause, Multiaddr, NodeEvent, PeerId, Via, is_reachable_from_outside, plain_error_message},
    event::{Event, Warning},
    node::{context::Context, listeners::Listeners, peers::Peers, routing::Routing, transport},
};

impl Peers {
    pub(in crate::node::peers) fn on_mdns_event(&mut self, ctx: &mut Context, routing: &mut Routing, event: MdnsEvent) {
        match event {
            MdnsEvent::Discovered(peer, addresses) => {
                if self.connected.get(&peer).is_some_and(|connected| connected.has_no_identify) {
                    routing.add_peer(ctx, &peer, &addresses, ChangeCause::Announced);
                }
                if !ctx.swarm.is_connected(&peer) {
                    self.redials.on_announced(peer, addresses.clone());
                }
                self.keep_if_wanted(ctx, peer);
                ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses });
            }
            MdnsEvent::Expired(peer) => {
                self.redials.on_announcement_expired(peer);
                ctx.emit(Event::PeerExpired { peer });
            }
            MdnsEvent::Forgotten(peer) => ctx.emit(Event::PeerForgotten { peer }),
            MdnsEvent::Report(report) => ctx.emit(Event::Mdns(report)),
            MdnsEvent::DuplicateIdentity(address) => ctx.warn(ctx.config.twin_warning(address.into())),
            MdnsEvent::Blocked => {
                if ctx.swarm.listeners().any(is_reachable_from_outside) {
                    ctx.warn(Warning::MdnsBlocked);
                }
            }
            MdnsEvent::ListenFailed { network, reason } => {
                let at = network.map(|network| network.to_string());
                ctx.warn(Warning::MdnsDeaf { at, reason });
            }
        }
    }

    /// Returns the usable addresses that `peer` announced by mDNS.
    pub(in crate::node) fn announced_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let announced = self.mdns.as_ref().and_then(|mdns| mdns.peers.get(peer));
        announced.map_or_default(AnnouncedPeer::multiaddrs)
    }

    /// Returns whether `peer` has announced a usable address by mDNS.
    pub(in crate::node) fn is_announced(&self, peer: &PeerId) -> bool {
        !self.announced_addresses(peer).is_empty()
    }

    /// Passes the current listen addresses to mDNS, and decides whether it may use loopback.
    ///
    /// A node that listens only on 127.0.0.1 stays out, because people build test networks by hand there.
    pub(in crate::node) fn update_mdns(&mut self, ctx: &Context, listeners: &Listeners) {
        let Some(mdns) = &mut self.mdns else { return };
        let has_ip = |address: &Multiaddr, ip: Ipv4Addr| transport::ip_address(address) == Some(ip.into());
        let listens_everywhere = ctx.config.listen.iter().any(|address| has_ip(address, Ipv4Addr::UNSPECIFIED));
        let can_respond = ctx.swarm.listeners().any(|address| has_ip(address, Ipv4Addr::LOCALHOST));

        mdns.set_listen_addresses(ctx.swarm.listeners().cloned().collect());
        mdns.set_connectivity(Connectivity {
            may_use_loopback: listens_everywhere && can_respond,
            is_offline: listeners.lacks_ipv4_network(),
        });
    }

    /// Emits the current mDNS state for a new observer.
    pub(in crate::node) fn emit_mdns_state(&self, ctx: &mut Context) {
        let Some(mdns) = &self.mdns else { return };
        for (&peer, announced) in mdns.live_peers() {
            ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: announced.multiaddrs() });
        }
        ctx.emit(Event::Mdns(mdns.full_report()));
    }

    /// Starts listening for mDNS messages, or emits a warning if that fails.
    pub(in crate::node) fn start_mdns(&mut self, ctx: &mut Context) {
        match Mdns::new(ctx.local_peer_id) {
            Ok(mdns) => self.mdns = Some(Box::new(mdns)),
            Err(error) => {
                ctx.warn(Warning::MdnsDeaf { at: None, reason: plain_error_message(&error) });
            }
        }
    }
}
