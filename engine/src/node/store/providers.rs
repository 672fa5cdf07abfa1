//! Decides which provider gives way when a key has as many as the store keeps.
//!
//! kad keeps the first k providers until their records expire, so those that have left would hide a running one for two
//! days. Providers that may still be running are kept in their order of arrival, as in kad, so that a flood of
//! newcomers cannot displace them all.

use std::collections::HashSet;

use libp2p::{
    PeerId,
    kad::{RecordKey, store::RecordStore as _},
};

use super::Store;

/// The limit on peers that are remembered as gone. Beyond it, they count as merely unconnected.
const MAX_GONE_PEERS: usize = 10_000;

/// What the node knows about whether its peers are running.
#[derive(Default)]
pub(super) struct Presence {
    connected: HashSet<PeerId>,
    gone: HashSet<PeerId>,
}

impl Store {
    pub(in crate::node) fn on_peer_connected(&mut self, peer: PeerId) {
        if let Some(presence) = &mut self.presence {
            presence.connected.insert(peer);
            presence.gone.remove(&peer);
        }
    }

    pub(in crate::node) fn on_peer_disconnected(&mut self, peer: &PeerId) {
        if let Some(presence) = &mut self.presence {
            presence.connected.remove(peer);
        }
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.other_programs.remove(peer);
        }
    }

    /// Notes that a peer has left or is unreachable.
    pub(in crate::node) fn on_peer_gone(&mut self, peer: PeerId) {
        let Some(presence) = &mut self.presence else { return };
        if presence.gone.len() >= MAX_GONE_PEERS {
            presence.gone.clear();
        }
        presence.gone.insert(peer);
    }

    /// Returns whether `peer` can be stored as a provider of `key`, and removes another provider if that takes it.
    pub(super) fn make_room_for_provider(&mut self, key: &RecordKey, peer: &PeerId) -> bool {
        let providers = self.memory.providers(key).into_iter().map(|record| record.provider);
        let others: Vec<PeerId> = providers.filter(|provider| *provider != self.me).collect();
        if *peer == self.me || others.len() < self.max_remote_providers || others.contains(peer) {
            return true;
        }

        let Some(presence) = &self.presence else { return false };
        let gone = others.iter().find(|provider| presence.gone.contains(provider));
        let unconnected = others.iter().rfind(|provider| !presence.connected.contains(provider));
        let Some(replaced) = gone.or(unconnected) else { return false };
        self.remove_provider(key, replaced);
        true
    }
}
