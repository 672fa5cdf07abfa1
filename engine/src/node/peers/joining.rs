//! Reports what has become of the bootstrap addresses.

use super::Peers;
use crate::{
    dht::{Multiaddr, PeerId, peer_id_from_address},
    node::{Contact, JoinSink, context::Context},
};

impl Peers {
    pub(in crate::node) fn report_join_progress(&self, ctx: &mut Context) {
        let Some(JoinSink(report)) = &ctx.config.join_sink else { return };
        if report(ctx.config.join_progress(|address| self.contact(address))).is_break() {
            ctx.config.join_sink = None;
        }
    }

    /// Lets the data directory remember a server that has responded, if the user has named it.
    pub(super) fn remember_if_named(&self, ctx: &Context, peer: PeerId) {
        let Some(data) = &ctx.config.data else { return };
        for address in ctx.config.named_peers().filter(|address| self.leads_to(address, peer)) {
            data.lock().remember_peer(peer, address, ctx.kademlia().resolved_address(&peer));
        }
    }

    fn contact(&self, address: &Multiaddr) -> Contact {
        let peers = self.connected.iter().filter(|(peer, _)| self.leads_to(address, **peer));
        let contacts = peers.map(|(_, connected)| match connected.is_server {
            Some(true) => Contact::Met,
            Some(false) => Contact::Unusable,
            None if connected.has_no_identify => Contact::Met,
            None => Contact::Pending,
        });
        contacts.max().unwrap_or_else(|| self.redials.contact(address))
    }

    /// The peer may have dialed this node first, and its firewall may keep the dial in the other direction waiting.
    fn leads_to(&self, address: &Multiaddr, peer: PeerId) -> bool {
        let is_at = |address: &Multiaddr| match peer_id_from_address(address) {
            Some(expected) => expected == peer,
            None => self.is_connected_with_address(&peer, address),
        };
        self.redials.was_met_at(peer, address) || is_at(address) || self.names.members(address).any(is_at)
    }
}
