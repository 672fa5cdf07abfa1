//! Decides which peers stay connected while idle: those found by mDNS, and those named with `--peer` or `dial`.
//!
//! A peer behind an inbound firewall or in WSL can dial out, but cannot be dialed. Other nodes can reach it only over a
//! connection that it has opened, so both sides keep that connection open.

use std::collections::VecDeque;

use super::{
    Config, Node,
    keep_alive::{KeepAlive, KeepReason},
    open_files,
};
use crate::dht::PeerId;

/// The number of kept peers is at most the open file limit divided by this value. Each peer can have up to four
/// connections.
const OPEN_FILES_DIVISOR: u64 = 8;

/// The peers that the user has reached with `dial`, the most recent last.
#[derive(Default)]
pub(super) struct DialedPeers(VecDeque<PeerId>);

/// Returns the behaviour that keeps connections open, or `None` if this node closes all idle connections.
pub(super) fn keep_alive_behaviour(config: &Config) -> Option<KeepAlive> {
    let max_peers = config.policy.max_kept_peers;
    if max_peers == 0 || config.is_demo() {
        return None;
    }
    Some(KeepAlive::new(open_files::connection_budget(OPEN_FILES_DIVISOR, max_peers)))
}

impl Node {
    /// Keeps a connected peer that the user has named with `dial`, now and whenever it reconnects.
    pub(super) fn keep_dialed_peer(&mut self, peer: PeerId) {
        let dialed = &mut self.dialed_peers.0;
        dialed.retain(|other| *other != peer);
        dialed.push_back(peer);
        if dialed.len() > self.config.policy.max_kept_peers {
            dialed.pop_front();
        }
        self.keep_if_wanted(peer);
    }

    /// Keeps the connections to a peer open if it is connected, and was named by the user or found by mDNS.
    pub(super) fn keep_if_wanted(&mut self, peer: PeerId) {
        if self.swarm.is_connected(&peer)
            && let Some(reason) = self.keep_reason(peer)
            && let Some(keep_alive) = self.swarm.behaviour_mut().keep_alive.as_mut()
        {
            keep_alive.keep(peer, reason);
        }
    }

    /// Frees a peer's slot until it connects again. Returns whether its connections were being kept open.
    pub(super) fn release_peer(&mut self, peer: PeerId) -> bool {
        self.swarm.behaviour_mut().keep_alive.as_mut().is_some_and(|keep_alive| keep_alive.release(peer))
    }

    /// Undoes the effect of `dial` on a peer, for the `forget` command.
    pub(super) fn forget_kept_peer(&mut self, peer: PeerId) {
        self.dialed_peers.0.retain(|other| *other != peer);
        self.release_peer(peer);
    }

    fn keep_reason(&self, peer: PeerId) -> Option<KeepReason> {
        let is_configured = self
            .config
            .peers
            .iter()
            .filter(|address| !self.config.network_peers.contains(address))
            .any(|address| self.redials.was_met_at(peer, address));

        if is_configured || self.dialed_peers.0.contains(&peer) {
            Some(KeepReason::Named)
        } else if self.announced_addresses(&peer).is_empty() {
            None
        } else {
            Some(KeepReason::Announced)
        }
    }
}
