//! Ends a connection on which either side keeps the other out of its local network, and reports that as a failed dial.

use super::{Peers, dial_failure_reply};
use crate::{
    dht::{Change, Failure, Multiaddr, NodeEvent, PeerId, strip_peer_id},
    node::{context::Context, home::Verdict, routing::Routing, transport},
};

impl Peers {
    pub(in crate::node) fn part_with(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId, why: &Failure) {
        if ctx.kad().remove_peer(&peer).is_some() {
            routing.clear_pending(ctx, peer);
            routing.emit_change(ctx, peer, Change::Removed, None);
        }
        for id in self.connections.of(peer) {
            self.force_close(ctx, id, why.clone());
        }
    }

    pub(super) fn report_refusal(&mut self, ctx: &mut Context, peer: PeerId, failure: Failure) {
        let answer = dial_failure_reply(&failure);
        ctx.emit(NodeEvent::DialFailed { peer, failure });
        self.pending_dials.fail_connected(ctx, peer, &answer);
    }

    /// Dials the peers that are waiting for their turn, because the gate may judge them differently now.
    pub(in crate::node) fn redial_refused_peers(&mut self) {
        self.redials.make_all_due();
    }

    /// Returns an address of a peer that the gate admits, and prefers TCP, whose addresses have a short form.
    pub(in crate::node) fn nearby_address(&self, ctx: &mut Context, peer: PeerId) -> Option<Multiaddr> {
        let addresses = self.addresses(ctx, peer).into_iter().map(strip_peer_id);
        let gate = ctx.gate.as_ref()?;
        let is_admitted = |ip| gate.judge(&peer, ip) == Verdict::Admitted;
        let nearby = addresses.filter(|address| transport::canonical_ip(address).is_some_and(is_admitted));
        nearby.min_by_key(|address| address.iter().count())
    }
}
