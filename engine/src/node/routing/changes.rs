//! Works out why the routing table changes.
//!
//! kad reports that a peer was inserted or is pending, but not why, and it drops pending peers silently. When a new
//! peer arrives for a full bucket, it becomes pending while the least recently connected entry is dialed. If that entry
//! responds, the pending peer is dropped. Otherwise the pending peer replaces it.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use libp2p::kad::{KBucketRef, NodeStatus, RoutingUpdate};
use tokio::time::Instant;
use tracing::info;

use super::{Routing, table};
use crate::{
    dht::{Change, ChangeCause, Multiaddr, PeerId},
    event::Event,
    node::{context::Context, log_target},
};

/// How often pending peers are checked.
const PENDING_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum time between two reports that the same peer was rejected. A peer is offered to the table once per
/// address, and again each time it connects.
const REJECTION_REPORT_INTERVAL: Duration = Duration::from_secs(60);
const MAX_TRACKED_REJECTIONS: usize = 1_000;

/// The information about routing table changes that kad's events lack.
#[derive(Default)]
pub(super) struct ChangeTracker {
    /// The insertions that have been reported ahead of kad's event.
    reported_insertions: HashSet<PeerId>,
    /// The pending peer of each bucket, keyed by common prefix length. kad allows one per bucket.
    pending: HashMap<u16, PendingPeer>,
    /// When the pending peers are checked next.
    next_check: Option<Instant>,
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
    /// When kad evicts the least recently connected entry, unless it has reconnected.
    deadline: Instant,
}

impl PendingPeer {
    fn to_event(self) -> Event {
        Event::EvictionScheduled { peer: self.peer, due_in: self.deadline.saturating_duration_since(Instant::now()) }
    }
}

impl Routing {
    /// Adds a peer to the table, or reports why it was not added.
    pub(in crate::node) fn add_address(
        &mut self,
        ctx: &mut Context,
        peer: &PeerId,
        address: Multiaddr,
        cause: ChangeCause,
    ) -> RoutingUpdate {
        let is_known = table::contains(ctx, peer);
        let update = ctx.kad().add_address(peer, address);
        if is_known {
            return update;
        }

        match update {
            // kad's event would arrive after the result of the command that has caused it.
            RoutingUpdate::Success => {
                self.report_insertion(ctx, *peer, cause);
                self.tracker.reported_insertions.insert(*peer);
            }
            // The peer was already pending and has only gained an address.
            RoutingUpdate::Pending if self.is_pending(ctx, peer) => {}
            RoutingUpdate::Pending => self.on_peer_pending(ctx, *peer),
            RoutingUpdate::Failed => self.on_unroutable(ctx, *peer),
        }
        update
    }

    /// Moves the pending peer of a bucket into a slot that has become free. kad would leave the peer waiting.
    pub(in crate::node) fn promote_pending(&self, ctx: &mut Context, cpl: u16) {
        if let Some(&PendingPeer { peer, .. }) = self.tracker.pending.get(&cpl)
            && !table::contains(ctx, &peer)
            && let Some(entry) = ctx.kad().remove_peer(&peer)
        {
            for address in entry.node.value.iter() {
                ctx.kad().add_address(&peer, address.clone());
            }
        }
    }

    fn is_pending(&self, ctx: &Context, peer: &PeerId) -> bool {
        self.tracker.pending.get(&table::cpl(ctx, peer)).is_some_and(|pending| pending.peer == *peer)
    }

    /// Handles kad's event about a peer in a free slot. Unless that is reported already, kad has inserted the peer by
    /// itself after this node had dialed it.
    pub(in crate::node) fn on_inserted(&mut self, ctx: &mut Context, peer: PeerId, dial_cause: ChangeCause) {
        if !self.tracker.reported_insertions.remove(&peer) && table::contains(ctx, &peer) {
            self.report_insertion(ctx, peer, dial_cause);
        }
    }

    fn report_insertion(&mut self, ctx: &mut Context, peer: PeerId, cause: ChangeCause) {
        let cause = if self.clear_pending(ctx, peer) { ChangeCause::Room } else { cause };
        self.emit_change(ctx, peer, Change::Inserted, Some(cause));
    }

    /// Reports that a pending peer has replaced an entry that did not respond.
    pub(in crate::node) fn on_replaced(&mut self, ctx: &mut Context, peer: PeerId, evicted: PeerId) {
        info!(
            target: log_target::ROUTING,
            node = %ctx.local_peer_id,
            peer = %evicted,
            replacement = %peer,
            "evicted a peer from a full bucket"
        );
        self.clear_pending(ctx, peer);
        self.emit_change(ctx, peer, Change::Evicted(evicted), Some(ChangeCause::NoAnswer));
    }

    /// Returns when [`Self::check_pending_peers`] should run next.
    pub(in crate::node) fn pending_check_due(&self) -> Option<Instant> {
        self.tracker.next_check
    }

    /// Stops tracking a pending peer without emitting an event. Returns whether the peer was pending.
    pub(in crate::node) fn clear_pending(&mut self, ctx: &Context, peer: PeerId) -> bool {
        let cpl = table::cpl(ctx, &peer);
        self.is_pending(ctx, &peer) && self.tracker.pending.remove(&cpl).is_some()
    }

    /// Handles a peer that has become pending. This implies that kad has dropped the bucket's previous pending peer,
    /// which may be the same one.
    pub(in crate::node) fn on_peer_pending(&mut self, ctx: &mut Context, peer: PeerId) {
        let cpl = table::cpl(ctx, &peer);
        if let Some(former) = self.tracker.pending.remove(&cpl) {
            self.report_dropped_peer(ctx, former);
        }

        let bucket = ctx.kad().kbucket(peer).filter(KBucketRef::has_pending);
        let oldest = bucket.and_then(|bucket| Some(*bucket.iter().next()?.node.key.preimage()));
        let pending = PendingPeer { peer, oldest, deadline: Instant::now() + ctx.config.policy.pending_timeout };
        self.tracker.pending.insert(cpl, pending);
        self.tracker.next_check.get_or_insert_with(|| Instant::now() + PENDING_CHECK_INTERVAL);
        self.emit_change(ctx, peer, Change::Pending, oldest.map(ChangeCause::Probe));
        if oldest.is_some() {
            ctx.emit(pending.to_event());
        }
    }

    /// Returns an event for each peer that is still pending.
    pub(in crate::node) fn scheduled_evictions(&self) -> impl Iterator<Item = Event> {
        self.tracker.pending.values().filter(|pending| pending.oldest.is_some()).map(|pending| pending.to_event())
    }

    /// Handles a peer that kad has rejected because its bucket is full.
    pub(in crate::node) fn on_unroutable(&mut self, ctx: &mut Context, peer: PeerId) {
        let k = ctx.config.k;
        let now = Instant::now();
        let cpl = table::cpl(ctx, &peer);
        if self.is_pending(ctx, &peer)
            && let Some(pending) = self.tracker.pending.remove(&cpl)
        {
            self.tracker.rejections.insert(peer, now);
            self.report_dropped_peer(ctx, pending);
            return;
        }

        let Some(bucket) = ctx.kad().kbucket(peer).filter(|bucket| bucket.num_entries() >= k) else { return };
        let cause = if bucket.has_pending() {
            ChangeCause::AnotherWaits
        } else if bucket.iter().all(|entry| entry.status == NodeStatus::Connected) {
            ChangeCause::AllConnected
        } else {
            // A connected peer would have become pending.
            ChangeCause::NotConnected
        };

        let rejections = &mut self.tracker.rejections;
        if rejections.get(&peer).is_some_and(|reported_at| now.duration_since(*reported_at) < REJECTION_REPORT_INTERVAL)
        {
            return;
        }
        if rejections.len() >= MAX_TRACKED_REJECTIONS {
            rejections.clear();
        }
        rejections.insert(peer, now);
        self.emit_change(ctx, peer, Change::Full, Some(cause));
    }

    /// Reports that kad has dropped a pending peer. If the least recently connected entry is still in the table, it
    /// must have responded.
    fn report_dropped_peer(&mut self, ctx: &mut Context, PendingPeer { peer, oldest, .. }: PendingPeer) {
        let responder = oldest.filter(|oldest| table::contains(ctx, oldest));
        self.emit_change(ctx, peer, Change::Full, responder.map(ChangeCause::Answered));
    }

    /// Detects and reports pending peers that kad has dropped. This inspects the table rather than relying on events,
    /// because kad cannot report insertions while the node is paused.
    pub(in crate::node) fn check_pending_peers(&mut self, ctx: &mut Context) {
        let tracked: Vec<_> = self.tracker.pending.iter().map(|(cpl, pending)| (*cpl, *pending)).collect();
        for (cpl, pending) in tracked {
            let has_pending = ctx.kad().kbucket(pending.peer).is_some_and(|bucket| bucket.has_pending());
            if !has_pending && !table::contains(ctx, &pending.peer) {
                self.tracker.pending.remove(&cpl);
                self.report_dropped_peer(ctx, pending);
            }
        }

        self.tracker.next_check =
            if self.tracker.pending.is_empty() { None } else { Some(Instant::now() + PENDING_CHECK_INTERVAL) };
    }
}
