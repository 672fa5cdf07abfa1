//! Looks up peers for the tasks that are trying to reach them, and passes on each address that turns up.

use std::collections::HashMap;

use libp2p::kad;

use crate::node::{
    context::Context,
    peers::Peers,
    probes::{LookupEnd, LookupRequest, LookupUpdate},
};

/// The running lookups of peers.
#[derive(Default)]
pub(in crate::node) struct PeerLookups(HashMap<kad::QueryId, LookupRequest>);

impl PeerLookups {
    pub(in crate::node) fn start(&mut self, ctx: &mut Context, peers: &Peers, request: LookupRequest) {
        let k = ctx.k();
        send_addresses(ctx, peers, &request);
        if ctx.swarm.is_connected(&request.peer) {
            send_end(&request, LookupEnd::Connected);
        } else if ctx.kademlia().is_paused() {
            send_end(&request, LookupEnd::Paused);
        } else if let Some(id) = ctx.kademlia_mut().seek_peer(request.peer, k) {
            self.0.insert(id, request);
        }
    }

    /// Passes on the addresses after each request or response, and ends a lookup that is no longer needed.
    pub(super) fn on_rpc(&mut self, ctx: &mut Context, peers: &Peers, id: kad::QueryId) {
        let Some(request) = self.0.get(&id) else { return };
        send_addresses(ctx, peers, request);
        if ctx.swarm.is_connected(&request.peer) || request.update_tx.is_closed() {
            send_end(request, LookupEnd::Connected);
            self.0.remove(&id);
            ctx.kademlia_mut().finish_lookup(id);
        }
    }

    pub(super) fn on_query_finished(&mut self, ctx: &mut Context, peers: &Peers, id: kad::QueryId) {
        if let Some(request) = self.0.remove(&id) {
            send_addresses(ctx, peers, &request);
            send_end(&request, LookupEnd::Finished);
        }
    }
}

fn send_addresses(ctx: &mut Context, peers: &Peers, request: &LookupRequest) {
    // Sending fails only if the task has reached the peer or was aborted, and then it needs no addresses.
    let _ = request.update_tx.send(LookupUpdate::Addresses(peers.sourced_addresses(ctx, request.peer)));
}

fn send_end(request: &LookupRequest, end: LookupEnd) {
    let _ = request.update_tx.send(LookupUpdate::Ended(end));
}
