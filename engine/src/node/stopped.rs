//! Removes peers from the routing table that can no longer be dialed. kad keeps them until another peer is pending for
//! their place, and then for another minute: once a network was redeployed some times, all entries are dead, and every
//! lookup begins with them. (Go nodes remove an entry at the first failure, too.)
//!
//! ```text
//!   another program responds at its address, or the port is closed ─► removed, if another peer responded in the last minute
//!   nothing comes back                                             ─► removed once another peer responds: this machine may be offline
//! ```

use std::{collections::HashMap, time::Duration};

use libp2p::{PeerId, swarm::DialError};
use tokio::time::Instant;

use super::Node;
use crate::dht::{Change, ChangeCause, Failure, Multiaddr, peer_of, without_peer};

/// How close in time the failed dial and a sign of another peer must be.
const SAME_TIME: Duration = Duration::from_secs(60);
/// The most silent entries remembered: more than any routing table has.
const MAX_SILENT: usize = 6_000;

#[derive(Default)]
pub(super) struct Stopped {
    /// The two peers that responded last. A peer that has just stopped may be one of them.
    heard: [Option<(PeerId, Instant)>; 2],
    /// Entries whose dials had no response, and when.
    silent: HashMap<PeerId, Instant>,
}

impl Stopped {
    /// Notes a sign of a peer. Returns the entries that did not respond although this machine was online.
    fn heard(&mut self, peer: PeerId) -> Vec<PeerId> {
        if self.heard[0].is_some_and(|(last, _)| last != peer) {
            self.heard[1] = self.heard[0];
        }
        self.heard[0] = Some((peer, Instant::now()));
        let silent = std::mem::take(&mut self.silent).into_iter();
        silent.filter(|(silent, at)| *silent != peer && at.elapsed() < SAME_TIME).map(|(silent, _)| silent).collect()
    }

    /// Notes an entry that could not be dialed. Returns whether it has certainly stopped.
    fn failed(&mut self, peer: PeerId, failure: &Failure) -> bool {
        if matches!(failure, Failure::TimedOut | Failure::Unreachable) {
            if self.silent.len() < MAX_SILENT {
                self.silent.insert(peer, Instant::now());
            }
            return false;
        }
        if !matches!(failure, Failure::Refused | Failure::WrongIdentity(_) | Failure::NotLibp2p | Failure::NoNoise) {
            return false; // js-libp2p and busy nodes close connections
        }
        let is_other = |(heard, at): &(PeerId, Instant)| *heard != peer && at.elapsed() < SAME_TIME;
        self.heard.iter().flatten().any(is_other)
    }

    /// Forgets silent entries, because this machine's addresses have changed: it may have been offline.
    pub(super) fn doubt(&mut self) {
        self.silent.clear();
    }
}

impl Node {
    /// Handles a sign of a peer: a new connection, or a response to a ping.
    pub(super) fn heard_from(&mut self, peer: PeerId) {
        for stopped in self.stopped.heard(peer) {
            if !self.swarm.is_connected(&stopped) {
                self.remove_stopped(stopped);
            }
        }
    }

    /// Handles a failed dial. The peer leaves the routing table if none of its addresses there is left to try. Those
    /// given by the user stay.
    pub(super) fn drop_if_stopped(&mut self, peer: PeerId, error: &DialError, failure: &Failure) {
        let is_demo = self.config.is_demo(); // demo networks show what kad does
        if is_demo || !self.config.policy.recovers || !failure.was_tried() || self.is_given(peer) {
            return;
        }
        let tried: Vec<Multiaddr> = match error {
            DialError::Transport(tried) => tried.iter().map(|(address, _)| without_peer(address.clone())).collect(),
            DialError::WrongPeerId { address, .. } => vec![without_peer(address.clone())],
            _ => return,
        };
        // kad has removed those that failed, except for the last one
        let left = self.in_table_at(&peer).unwrap_or_default();
        let is_over = !left.is_empty() && left.into_iter().all(|address| tried.contains(&without_peer(address)));
        if is_over && self.stopped.failed(peer, failure) {
            self.remove_stopped(peer);
        }
    }

    /// Returns whether the user gave this peer, by its ID or by an address at which it responded.
    fn is_given(&self, peer: PeerId) -> bool {
        self.config.peers.iter().any(|given| peer_of(given) == Some(peer)) || self.redials.is_bootstrap(peer)
    }

    fn remove_stopped(&mut self, peer: PeerId) {
        if self.is_in_table(&peer) && self.kad().remove_peer(&peer).is_some() {
            self.routing(peer, Change::Removed, Some(ChangeCause::Stopped));
            self.fill_place(self.cpl(&peer));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silent_peer_has_stopped_only_if_another_responds_soon() {
        let ([stopped, other], mut known) = ([(); 2].map(|()| PeerId::random()), Stopped::default());
        assert!(!known.failed(stopped, &Failure::Refused), "no other peer was ever reached");
        assert!(known.heard(other).is_empty());
        assert!(known.failed(stopped, &Failure::Refused));
        assert!(!known.failed(stopped, &Failure::ClosedThere), "it is alive, but busy");
        assert!(!known.failed(stopped, &Failure::TimedOut), "the network may be down since");
        assert_eq!(known.heard(other), [stopped]);
        known.failed(stopped, &Failure::TimedOut);
        tokio::time::advance(SAME_TIME).await;
        assert!(known.heard(other).is_empty(), "this machine was offline");
        tokio::time::advance(SAME_TIME).await;
        assert!(!known.failed(stopped, &Failure::Refused), "too long ago");
        known.heard(stopped);
        assert!(!known.failed(stopped, &Failure::Refused), "it is no proof itself");
    }
}
