//! Works out why the routing table changes.
//!
//! kad reports that a peer was inserted or is pending, but not why, and it drops pending peers silently. When a new
//! peer arrives for a full bucket, it becomes pending while the least recently connected entry is dialed. If that entry
//! responds, the pending peer is dropped. Otherwise the pending peer replaces it.

use std::{collections::HashMap, time::Duration};

use libp2p::kad::{KBucketRef, NodeStatus, RoutingUpdate};
use tokio::time::Instant;

use super::Node;
use crate::dht::{Change, ChangeCause, Multiaddr, PeerId, Position};

/// How often pending peers are checked.
const PENDING_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum time between two reports that the same peer was rejected. A peer is offered to the table once per
/// address, and again each time it connects.
const REJECTION_REPORT_INTERVAL: Duration = Duration::from_secs(60);
const MAX_TRACKED_REJECTIONS: usize = 1_000;

/// The information about routing table changes that kad's events lack.
#[derive(Default)]
pub(super) struct TableTracker {
    /// The causes of insertions that kad has yet to report.
    insertion_causes: HashMap<PeerId, ChangeCause>,
    /// The pending peer of each bucket, keyed by common prefix length. kad allows one per bucket.
    pending: HashMap<u16, PendingPeer>,
    /// When the pending peers are checked next.
    pub(super) next_check: Option<Instant>,
    /// When the rejection of each peer was last reported.
    rejections: HashMap<PeerId, Instant>,
}

/// A peer that is waiting for a slot in a full bucket.
#[derive(Clone, Copy)]
struct PendingPeer {
    peer: PeerId,
    /// The least recently connected entry when the peer became pending, or `None` if kad had already resolved the
    /// pending entry by the time the bucket was inspected.
    oldest: Option<PeerId>,
}

impl Node {
    /// Returns the common prefix length of this node and `peer`, which identifies the peer's bucket.
    pub(super) fn cpl(&self, peer: &PeerId) -> u16 {
        Position::from_peer(&self.local_peer_id).common_prefix(&Position::from_peer(peer))
    }

    /// Adds a peer to the table, or reports why it was not added.
    pub(super) fn add_address(&mut self, peer: &PeerId, address: Multiaddr, cause: ChangeCause) -> RoutingUpdate {
        let is_known = self.is_in_table(peer);
        let update = self.kad().add_address(peer, address);
        if is_known {
            return update;
        }

        match update {
            // The insertion is reported when kad's event arrives.
            RoutingUpdate::Success => {
                self.table_tracker.insertion_causes.insert(*peer, cause);
            }
            // The peer was already pending and has only gained an address.
            RoutingUpdate::Pending if self.is_pending(peer) => {}
            RoutingUpdate::Pending => self.on_peer_pending(*peer),
            RoutingUpdate::Failed => self.on_unroutable(*peer),
        }
        update
    }

    pub(super) fn is_in_table(&mut self, peer: &PeerId) -> bool {
        self.kad().kbucket(*peer).is_some_and(|bucket| bucket.iter().any(|entry| entry.node.key.preimage() == peer))
    }

    /// Returns whether the bucket that `peer` belongs in is full.
    pub(super) fn is_bucket_full(&mut self, peer: PeerId) -> bool {
        let k = self.config.k;
        self.kad().kbucket(peer).is_some_and(|bucket| bucket.num_entries() >= k)
    }

    /// Returns the addresses of a peer in the routing table, or `None` if the peer is not in it.
    pub(super) fn table_addresses(&mut self, peer: &PeerId) -> Option<Vec<Multiaddr>> {
        let bucket = self.kad().kbucket(*peer)?;
        let entry = bucket.iter().find(|entry| entry.node.key.preimage() == peer)?;
        Some(entry.node.value.iter().cloned().collect())
    }

    /// Immediately fills a slot that has become free, with the pending peer or a connected server.
    ///
    /// kad would leave the pending peer waiting, and does not remember the servers that it has rejected.
    pub(super) fn fill_free_slot(&mut self, cpl: u16) {
        if let Some(&PendingPeer { peer, .. }) = self.table_tracker.pending.get(&cpl)
            && !self.is_in_table(&peer)
            && let Some(entry) = self.kad().remove_peer(&peer)
        {
            for address in entry.node.value.iter() {
                self.kad().add_address(&peer, address.clone());
            }
        }

        let servers: Vec<_> = self
            .connected_peers
            .iter()
            .filter(|(_, reached)| !reached.server_addresses.is_empty())
            .map(|(peer, reached)| (*peer, reached.server_addresses.clone()))
            .collect();
        for (peer, addresses) in servers {
            if self.cpl(&peer) == cpl && !self.is_in_table(&peer) {
                self.add_to_routing_table(&peer, &addresses, ChangeCause::Room);
            }
        }
    }

    fn is_pending(&self, peer: &PeerId) -> bool {
        self.table_tracker.pending.get(&self.cpl(peer)).is_some_and(|pending| pending.peer == *peer)
    }

    /// Determines why a peer was inserted without an eviction. If no cause was recorded, kad inserted the peer by
    /// itself after this node had dialed it.
    pub(super) fn insertion_cause(&mut self, peer: PeerId) -> ChangeCause {
        let recorded_cause = self.table_tracker.insertion_causes.remove(&peer);
        if self.clear_pending(peer) {
            return ChangeCause::Room;
        }

        match recorded_cause {
            Some(cause) => cause,
            None if self.announced_addresses(&peer).is_empty() => ChangeCause::WasDialed,
            None => ChangeCause::Announced,
        }
    }

    /// Stops tracking a pending peer without emitting an event. Returns whether the peer was pending.
    pub(super) fn clear_pending(&mut self, peer: PeerId) -> bool {
        let cpl = self.cpl(&peer);
        self.is_pending(&peer) && self.table_tracker.pending.remove(&cpl).is_some()
    }

    /// Handles a peer that has become pending. This implies that kad has dropped the bucket's previous pending peer,
    /// which may be the same one.
    pub(super) fn on_peer_pending(&mut self, peer: PeerId) {
        let cpl = self.cpl(&peer);
        if let Some(former) = self.table_tracker.pending.remove(&cpl) {
            self.report_dropped_peer(former);
        }

        let bucket = self.kad().kbucket(peer).filter(KBucketRef::has_pending);
        let oldest = bucket.and_then(|bucket| Some(*bucket.iter().next()?.node.key.preimage()));
        self.table_tracker.pending.insert(cpl, PendingPeer { peer, oldest });
        self.table_tracker.next_check.get_or_insert_with(|| Instant::now() + PENDING_CHECK_INTERVAL);
        self.emit_routing_change(peer, Change::Pending, oldest.map(ChangeCause::Probe));
    }

    /// Handles a peer that kad has rejected because its bucket is full.
    pub(super) fn on_unroutable(&mut self, peer: PeerId) {
        let k = self.config.k;
        let now = Instant::now();
        let cpl = self.cpl(&peer);
        if self.is_pending(&peer)
            && let Some(pending) = self.table_tracker.pending.remove(&cpl)
        {
            self.table_tracker.rejections.insert(peer, now);
            self.report_dropped_peer(pending);
            return;
        }

        let Some(bucket) = self.kad().kbucket(peer).filter(|bucket| bucket.num_entries() >= k) else { return };
        let cause = if bucket.has_pending() {
            ChangeCause::AnotherWaits
        } else if bucket.iter().all(|entry| entry.status == NodeStatus::Connected) {
            ChangeCause::AllConnected
        } else {
            // A connected peer would have become pending.
            ChangeCause::NotConnected
        };

        let rejections = &mut self.table_tracker.rejections;
        if rejections.get(&peer).is_some_and(|reported_at| now.duration_since(*reported_at) < REJECTION_REPORT_INTERVAL)
        {
            return;
        }
        if rejections.len() >= MAX_TRACKED_REJECTIONS {
            rejections.clear();
        }
        rejections.insert(peer, now);
        self.emit_routing_change(peer, Change::Full, Some(cause));
    }

    /// Reports that kad has dropped a pending peer. If the least recently connected entry is still in the table, it
    /// must have responded.
    fn report_dropped_peer(&mut self, PendingPeer { peer, oldest }: PendingPeer) {
        let responder = oldest.filter(|oldest| self.is_in_table(oldest));
        self.emit_routing_change(peer, Change::Full, responder.map(ChangeCause::Answered));
    }

    /// Detects and reports pending peers that kad has dropped. This inspects the table rather than relying on events,
    /// because kad cannot report insertions while the node is paused.
    pub(super) fn check_pending_peers(&mut self) {
        let tracked: Vec<_> = self.table_tracker.pending.iter().map(|(cpl, pending)| (*cpl, *pending)).collect();
        for (cpl, pending) in tracked {
            let has_pending = self.kad().kbucket(pending.peer).is_some_and(|bucket| bucket.has_pending());
            if !has_pending && !self.is_in_table(&pending.peer) {
                self.table_tracker.pending.remove(&cpl);
                self.report_dropped_peer(pending);
            }
        }

        self.table_tracker.next_check =
            if self.table_tracker.pending.is_empty() { None } else { Some(Instant::now() + PENDING_CHECK_INTERVAL) };
    }
}
