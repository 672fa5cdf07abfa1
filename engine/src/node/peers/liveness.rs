//! Evicts peers that can no longer be dialed from the routing table.
//!
//! kad keeps a dead entry until another peer is pending for its slot, and then for another minute. After a network has
//! been redeployed a few times, all entries are dead, and every lookup starts with them. (Go nodes also remove an entry
//! at its first failure.)
//!
//! A failed dial may also mean that this machine is offline, so an eviction needs evidence from another peer:
//!
//! - If the port is closed or a different program responds, the peer is evicted if another peer has responded within
//!   the last minute.
//! - If the dial gets no response at all, the peer is evicted when another peer responds within the next minute.

use std::{collections::HashMap, time::Duration};

use libp2p::{PeerId, swarm::DialError};
use tokio::time::Instant;
use tracing::info;

use super::Peers;
use crate::{
    dht::{Change, ChangeCause, Failure, Multiaddr, peer_id_from_address, strip_peer_id},
    node::{
        context::Context,
        listeners::Listeners,
        log_target,
        routing::{Routing, table},
    },
};

/// The maximum time between a failed dial and the response from another peer that proves this machine to be online.
const EVIDENCE_WINDOW: Duration = Duration::from_secs(60);
/// The limit on tracked suspects, which exceeds the size of any routing table.
const MAX_SUSPECTS: usize = 6_000;

/// Tells dead peers from a local network outage.
#[derive(Default)]
pub(super) struct LivenessTracker {
    /// The latest responses from two different peers, newest first. Two are needed because one of them may come from
    /// the peer that has just died.
    recent_responses: [Option<LastResponse>; 2],
    /// The routing table entries whose dials got no response, with the time of the failure.
    suspects: HashMap<PeerId, Instant>,
}

#[derive(Clone, Copy)]
struct LastResponse {
    peer: PeerId,
    received_at: Instant,
}

impl LivenessTracker {
    /// Records a response from `peer`. Returns the suspects that are now confirmed dead.
    fn on_response(&mut self, peer: PeerId) -> Vec<PeerId> {
        let [latest, previous] = &mut self.recent_responses;
        if latest.is_some_and(|response| response.peer != peer) {
            *previous = *latest;
        }
        *latest = Some(LastResponse { peer, received_at: Instant::now() });

        std::mem::take(&mut self.suspects)
            .into_iter()
            .filter(|(suspect, failed_at)| *suspect != peer && failed_at.elapsed() < EVIDENCE_WINDOW)
            .map(|(suspect, _)| suspect)
            .collect()
    }

    /// Records a failed dial to a routing table entry. Returns whether the peer is certainly dead.
    fn on_dial_failed(&mut self, peer: PeerId, failure: &Failure) -> bool {
        if matches!(failure, Failure::TimedOut | Failure::Unreachable) {
            if self.suspects.len() < MAX_SUSPECTS {
                self.suspects.insert(peer, Instant::now());
            }
            return false;
        }
        if !matches!(failure, Failure::Refused | Failure::WrongIdentity(_) | Failure::NotLibp2p | Failure::NoNoise) {
            // Other failures prove nothing. For example, js-libp2p and busy nodes close connections.
            return false;
        }

        self.recent_responses
            .iter()
            .flatten()
            .any(|response| response.peer != peer && response.received_at.elapsed() < EVIDENCE_WINDOW)
    }

    /// Clears the suspects. Called when this machine's addresses change, because it may have been offline.
    pub(super) fn clear_suspects(&mut self) {
        self.suspects.clear();
    }
}

impl Peers {
    /// Handles a new connection or a ping response, either of which proves that this machine is online.
    pub(super) fn on_peer_responded(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId) {
        for dead in self.liveness.on_response(peer) {
            if !ctx.swarm.is_connected(&dead) {
                self.evict_dead_peer(ctx, routing, dead);
            }
        }
    }

    /// Evicts a peer after a failed dial if all of its addresses in the routing table have been tried. Peers that the
    /// user has configured are never evicted.
    pub(super) fn evict_if_dead(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        routing: &mut Routing,
        peer: PeerId,
        error: &DialError,
        failure: &Failure,
    ) {
        if !ctx.config.policy.extends_kad
            || !ctx.config.policy.recovers_connections
            || !failure.was_tried()
            || self.is_configured_peer(ctx, peer)
        {
            return;
        }

        let tried: Vec<Multiaddr> = match error {
            DialError::Transport(tried) => tried.iter().map(|(address, _)| strip_peer_id(address.clone())).collect(),
            DialError::WrongPeerId { address, .. } => vec![strip_peer_id(address.clone())],
            _ => return,
        };
        // kad has already removed the failed addresses, except that it always keeps the last one.
        let remaining = table::addresses(ctx, &peer).unwrap_or_default();
        let all_tried =
            !remaining.is_empty() && remaining.into_iter().all(|address| tried.contains(&strip_peer_id(address)));
        // Another node on this machine responds even while it is offline.
        if all_tried && !listeners.is_unreachable_offline(&tried) && self.liveness.on_dial_failed(peer, failure) {
            self.evict_dead_peer(ctx, routing, peer);
        }
    }

    /// Returns whether the user has configured this peer, either by its ID or by an address at which it was reached.
    fn is_configured_peer(&self, ctx: &Context, peer: PeerId) -> bool {
        ctx.config.peers.iter().any(|address| peer_id_from_address(address) == Some(peer))
            || self.redials.is_bootstrap(peer)
    }

    fn evict_dead_peer(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId) {
        if !table::contains(ctx, &peer) {
            return;
        }
        let addresses = self.addresses(ctx, peer);
        ctx.kad().remove_peer(&peer);
        info!(target: log_target::ROUTING, node = %ctx.local_peer_id, %peer, "evicted a peer that cannot be dialed");
        routing.emit_change(ctx, peer, Change::Removed, Some(ChangeCause::Stopped));
        self.fill_free_slot(ctx, routing, &peer);
        self.redial_evicted_peer(ctx, peer, addresses);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn peer_is_dead_only_if_another_peer_responds_around_the_same_time() {
        let dead = PeerId::random();
        let other = PeerId::random();
        let mut tracker = LivenessTracker::default();

        assert!(!tracker.on_dial_failed(dead, &Failure::Refused), "no other peer was ever reached");
        assert_eq!(tracker.on_response(other), []);
        assert!(tracker.on_dial_failed(dead, &Failure::Refused));
        assert!(!tracker.on_dial_failed(dead, &Failure::ClosedThere), "the peer is alive, but busy");
        assert!(!tracker.on_dial_failed(dead, &Failure::TimedOut), "the network may have gone down");
        assert_eq!(tracker.on_response(other), [dead]);

        tracker.on_dial_failed(dead, &Failure::TimedOut);
        tokio::time::advance(EVIDENCE_WINDOW).await;
        assert_eq!(tracker.on_response(other), [], "this machine was offline");
        tokio::time::advance(EVIDENCE_WINDOW).await;
        assert!(!tracker.on_dial_failed(dead, &Failure::Refused), "the last response is too old");

        tracker.on_response(dead);
        assert!(!tracker.on_dial_failed(dead, &Failure::Refused), "a response from the same peer is no evidence");
    }
}
