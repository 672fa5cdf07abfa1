//! Delivers what a query stores, even if a connection has closed since the lookup.
//!
//! kad redials for a `PUT_VALUE`, but by then it has discarded the addresses that the lookup returned. It also redials
//! for an `ADD_PROVIDER`, but discards the message. This module therefore keeps the addresses until the query ends and
//! offers them to every dial. It passes the announcement to the new connection, and the query ends only after that.

use std::collections::HashMap;

use libp2p::{
    Multiaddr, PeerId,
    kad::QueryId,
    swarm::{
        ConnectionId,
        dial_opts::{DialOpts, PeerCondition},
    },
};

use super::{Kademlia, RequestId};
use crate::{
    dht::{Key, Phase, RpcKind},
    node::message_size::MAX_REPORTED_ADDRESSES,
};

/// Addresses of the peers that a lookup returned.
pub(super) type LearnedAddresses = HashMap<PeerId, Vec<Multiaddr>>;

/// An `ADD_PROVIDER` message that is waiting for a connection.
pub(super) struct PendingAnnouncement {
    pub(super) query: QueryId,
    pub(super) peer: PeerId,
    pub(super) key: Key,
}

impl PendingAnnouncement {
    pub(super) fn request_id(&self) -> RequestId {
        RequestId { query: self.query, peer: self.peer, kind: RpcKind::AddProvider }
    }
}

impl Kademlia {
    /// Offers these addresses to every dial of `peer`, for as long as the query runs.
    pub(in crate::node) fn learn_addresses(&mut self, id: QueryId, peer: PeerId, addresses: &[Multiaddr]) {
        let Some(query) = self.queries.get_mut(&id) else { return };
        let learned = query.learned_addresses.entry(peer).or_default();
        for address in addresses {
            if learned.len() < MAX_REPORTED_ADDRESSES && !learned.contains(address) {
                learned.push(address.clone());
            }
        }
    }

    /// Returns the addresses that running queries have learned for `peer`.
    pub(super) fn learned_addresses(&self, peer: &PeerId) -> impl Iterator<Item = Multiaddr> {
        self.queries.values().filter_map(|query| query.learned_addresses.get(peer)).flatten().cloned()
    }

    pub(super) fn has_pending_announcement(&self, query: QueryId, peer: PeerId) -> bool {
        self.pending_announcements.iter().any(|announcement| announcement.query == query && announcement.peer == peer)
    }

    /// Makes a dial go ahead even if the peer has connected in the meantime, when an announcement is waiting for it.
    /// Announcements can only be passed to a new connection.
    pub(super) fn force_dial_if_announcing(&self, opts: DialOpts) -> DialOpts {
        match opts.get_peer_id() {
            Some(peer) if self.pending_announcements.iter().any(|announcement| announcement.peer == peer) => {
                DialOpts::peer_id(peer).condition(PeerCondition::NotDialing).build()
            }
            _ => opts,
        }
    }

    /// Sends the pending announcements for `peer` on its new connection.
    pub(super) fn send_announcements(&mut self, peer: PeerId, connection: ConnectionId) {
        for announcement in self.take_announcements(peer) {
            self.send_announcement(announcement.request_id(), announcement.key.clone(), connection);
            self.emit_correction(announcement.request_id(), Some(announcement.key), Phase::Asked { after_dial: true });
        }
    }

    /// Sends the announcement of a finished `query` to one more peer. Returns `false` if the peer is not connected.
    pub(in crate::node) fn announce_if_connected(&mut self, query: QueryId, peer: PeerId, key: &Key) -> bool {
        let Some(connection) = self.connections.newest(&peer) else { return false };
        let request = RequestId { query, peer, kind: RpcKind::AddProvider };
        self.send_announcement(request, key.clone(), connection);
        self.emit_correction(request, Some(key.clone()), Phase::Asked { after_dial: false });
        true
    }

    /// Removes and returns the pending announcements for `peer`.
    pub(super) fn take_announcements(&mut self, peer: PeerId) -> Vec<PendingAnnouncement> {
        self.pending_announcements.extract_if(.., |announcement| announcement.peer == peer).collect()
    }
}
