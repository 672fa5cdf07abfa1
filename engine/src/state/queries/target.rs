//! Decides whether a lookup has found the peer that it was looking for.

use super::lookup::{Lookup, LookupPeer, PeerStage};
use crate::{
    dht::PeerId,
    state::{PeerStatus, Peers},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TargetStatus {
    /// The peer has responded, or is connected.
    Found,
    /// The peer was found, but is a DHT client, which responds to no request.
    Client,
    /// The lookup knew of the peer, but got no response from it.
    Unresponsive,
    NotFound,
}

impl TargetStatus {
    pub(super) fn new(target: &PeerId, lookup: &Lookup, peers: &Peers) -> Self {
        let peer = peers.get(target);
        let entry = lookup.peer(target);
        let is_connected = peer.is_some_and(|peer| peer.status == PeerStatus::Connected);
        let is_client =
            peer.is_some_and(|peer| peer.is_server == Some(false)) || entry.is_some_and(LookupPeer::is_client);
        match entry {
            Some(entry) if entry.stage == PeerStage::Responded => Self::Found,
            None if !is_connected => Self::NotFound,
            _ if is_client => Self::Client,
            Some(_) => Self::Unresponsive,
            None => Self::Found,
        }
    }
}
