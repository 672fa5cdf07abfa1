//! Returns a connected peer to whoever looks up its exact ID, as go-libp2p-kad-dht does.
//!
//! kad responds only from its routing table, so nobody could find a client.

use std::collections::HashMap;

use kadscope_tap::{FromHandler, ToHandler};
use libp2p::{
    Multiaddr, PeerId,
    kad::{ConnectionType, KadPeer},
};

use crate::{event::MAX_PEER_ADDRESSES, node::message_size::MAX_ADDRESS_SIZE};

/// The limit on the addresses of one peer in bytes. With 20 other peers, a response must stay below kad's 16 KiB.
const MAX_TOTAL_SIZE: usize = 3 * 1024;

#[derive(Default)]
pub(super) struct ExactMatches {
    /// The addresses that connected peers have reported through identify.
    addresses: HashMap<PeerId, Vec<Multiaddr>>,
    /// The responses that kad is about to send, and to which a peer is to be added.
    pending: Vec<PendingResponse>,
}

struct PendingResponse {
    requester: PeerId,
    /// An empty response. The type of its request ID cannot be named outside kad.
    template: ToHandler,
    found: KadPeer,
}

impl ExactMatches {
    pub(super) fn set_addresses(&mut self, peer: PeerId, addresses: &[Multiaddr]) {
        let mut kept = Vec::new();
        let mut total_size = 0;
        for address in addresses.iter().filter(|address| address.len() <= MAX_ADDRESS_SIZE).take(MAX_PEER_ADDRESSES) {
            total_size += address.len();
            if total_size <= MAX_TOTAL_SIZE {
                kept.push(address.clone());
            }
        }

        if kept.is_empty() {
            self.addresses.remove(&peer);
        } else {
            self.addresses.insert(peer, kept);
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.addresses.remove(peer);
    }

    /// Notes a request for the ID of a connected peer other than the requester.
    pub(super) fn on_request(&mut self, requester: PeerId, event: &FromHandler) {
        if let FromHandler::FindNodeReq { key, request_id } = event
            && let Ok(node_id) = PeerId::from_bytes(key)
            && node_id != requester
            && let Some(addresses) = self.addresses.get(&node_id)
        {
            self.pending.push(PendingResponse {
                requester,
                template: ToHandler::FindNodeRes { closer_peers: Vec::new(), request_id: *request_id },
                found: KadPeer { node_id, multiaddrs: addresses.clone(), connection_ty: ConnectionType::Connected },
            });
        }
    }

    /// Adds the requested peer to kad's response, unless it is already there. Returns whether it was added.
    pub(super) fn complete_response(&mut self, requester: PeerId, message: &mut ToHandler) -> bool {
        let ToHandler::FindNodeRes { closer_peers, request_id } = message else { return false };
        let is_match = |pending: &PendingResponse| {
            pending.requester == requester
                && matches!(&pending.template, ToHandler::FindNodeRes { request_id: id, .. } if *id == *request_id)
        };
        let Some(index) = self.pending.iter().position(is_match) else { return false };

        let found = self.pending.remove(index).found;
        let is_missing = !closer_peers.iter().any(|peer| peer.node_id == found.node_id);
        if is_missing {
            closer_peers.insert(0, found);
        }
        is_missing
    }
}
