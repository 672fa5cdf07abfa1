//! Ends a connection on which either side keeps the other out of its local network, and reports that as a failed dial.

use libp2p::swarm::{ConnectionId, dial_opts::PeerCondition};

use super::{Peers, dial::redial_options, dial_failure_reply};
use crate::{
    dht::{Change, Failure, Multiaddr, NodeEvent, PeerId, strip_peer_id},
    node::{context::Context, home::Ruling, routing::Routing, transport},
};

impl Peers {
    pub(in crate::node) fn part_with(&mut self, ctx: &mut Context, peer: PeerId, failure: &Failure) {
        for id in self.connections.ids_for_peer(peer) {
            self.force_close(ctx, id, failure.clone());
        }
    }

    /// Closes a connection on which the peer has refused this node. It may admit it on another link.
    pub(in crate::node) fn on_refused(&mut self, ctx: &mut Context, peer: PeerId, id: ConnectionId, failure: Failure) {
        let resolved = || ctx.kademlia().resolved_address(&peer).and_then(transport::canonical_ip);
        if let Some(ip) = self.connections.remote_ip(id).or_else(resolved) {
            ctx.kademlia().refusals.insert(peer, ip, failure.clone());
        }
        self.force_close(ctx, id, failure);
    }

    /// Handles the end of the last connection to a peer, which either side has refused.
    pub(super) fn on_parted(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId, failure: &Failure) {
        self.redials.on_refused(peer, failure, self.announced_addresses(&peer));
        let addresses = self.addresses(ctx, peer);
        let refusals = &ctx.kademlia().refusals;
        let is_untried = |address| transport::canonical_ip(address).is_some_and(|ip| refusals.get(peer, ip).is_none());
        if refusals.has_peer(&peer) && addresses.iter().any(is_untried) {
            // If this dial fails too, the refusal is its reason.
            let _ = ctx.swarm.dial(redial_options(peer, addresses, PeerCondition::DisconnectedAndNotDialing));
            if !self.pending_dials.awaits_identify(peer) {
                return;
            }
        } else if ctx.kad().remove_peer(&peer).is_some() {
            routing.clear_pending(ctx, peer);
            routing.emit_change(ctx, peer, Change::Removed, None);
        }
        ctx.emit(NodeEvent::DialFailed { peer, failure: failure.clone() });
        self.pending_dials.fail_connected(ctx, peer, &dial_failure_reply(failure));
    }

    /// Dials the peers that are waiting for their turn, because either side may judge differently now.
    pub(in crate::node) fn redial_refused_peers(&mut self, ctx: &Context) {
        ctx.kademlia().refusals.clear();
        self.redials.make_all_due();
    }

    /// Returns an address of a peer that the gate admits, and prefers TCP, whose addresses have a short form.
    pub(in crate::node) fn nearby_address(&self, ctx: &mut Context, peer: PeerId) -> Option<Multiaddr> {
        let addresses = self.addresses(ctx, peer).into_iter().map(strip_peer_id);
        let homes = ctx.gate.as_ref()?.lock();
        let is_admitted = |ip| homes.judge(&peer, ip) == Ruling::Admitted;
        let nearby = addresses.filter(|address| transport::canonical_ip(address).is_some_and(is_admitted));
        nearby.min_by_key(|address| address.iter().count())
    }
}
