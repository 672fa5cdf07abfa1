//! Why the routing table changes. kad reports which peers are inserted or pending. Why, and that a pending peer was
//! dropped, is found out here.
//!
//! ```text
//!   full bucket, new peer ──► pending; the least recently connected entry is dialed
//!        it responds ─► kad silently drops the pending peer      no response ─► the pending peer replaces it
//! ```

use std::{collections::HashMap, time::Duration};

use libp2p::kad::{KBucketRef, NodeStatus, RoutingUpdate};
use tokio::time::Instant;

use super::Node;
use crate::dht::{Change, ChangeCause, Multiaddr, PeerId, Position};

/// How often pending peers are checked.
const PENDING_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the same refusal is not reported again: a peer is offered with each of its addresses, and each time it
/// connects.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// The most peers remembered as refused.
const MAX_TURNED_AWAY: usize = 1_000;

/// Why peers enter the table, and which peers are pending.
#[derive(Default)]
pub(super) struct TableWatch {
    /// The causes of insertions that kad will report.
    added: HashMap<PeerId, ChangeCause>,
    /// The pending peers by bucket: kad keeps one per bucket.
    waiting: HashMap<u16, Waiting>,
    /// When pending peers are checked next.
    pub(super) due: Option<Instant>,
    /// When the refusal of each peer was last reported.
    turned_away: HashMap<PeerId, Instant>,
}

/// A peer that is pending for a full bucket.
#[derive(Clone, Copy)]
struct Waiting {
    peer: PeerId,
    /// The bucket's least recently connected entry at that time; none if kad was done before this was checked.
    oldest: Option<PeerId>,
}

impl Node {
    pub(super) fn cpl(&self, peer: &PeerId) -> u16 {
        Position::of_peer(&self.me).common_prefix(&Position::of_peer(peer))
    }

    /// Adds a peer to the table, or reports why it was not added.
    pub(super) fn add_address(&mut self, peer: &PeerId, address: Multiaddr, why: ChangeCause) -> RoutingUpdate {
        let is_known = self.is_in_table(peer);
        let update = self.kad().add_address(peer, address);
        match update {
            _ if is_known => {}
            RoutingUpdate::Success => _ = self.table_watch.added.insert(*peer, why), // kad will report it
            RoutingUpdate::Pending if self.is_waiting(peer) => {}                    // it only has one more address
            RoutingUpdate::Pending => self.note_pending(*peer),
            RoutingUpdate::Failed => self.on_unroutable(*peer),
        }
        update
    }

    pub(super) fn is_in_table(&mut self, peer: &PeerId) -> bool {
        self.kad().kbucket(*peer).is_some_and(|bucket| bucket.iter().any(|entry| entry.node.key.preimage() == peer))
    }

    /// Returns the addresses of a peer in the table; `None` if it is not there.
    pub(super) fn in_table_at(&mut self, peer: &PeerId) -> Option<Vec<Multiaddr>> {
        let bucket = self.kad().kbucket(*peer)?;
        let entry = bucket.iter().find(|entry| entry.node.key.preimage() == peer)?;
        Some(entry.node.value.iter().cloned().collect())
    }

    /// Fills a free place in a bucket at once. kad would leave the pending peer waiting, and has forgotten the servers
    /// that it refused.
    pub(super) fn fill_place(&mut self, cpl: u16) {
        let pending = self.table_watch.waiting.get(&cpl).map(|waiting| waiting.peer);
        if let Some(pending) = pending.filter(|pending| !self.is_in_table(pending))
            && let Some(entry) = self.kad().remove_peer(&pending)
        {
            for address in entry.node.value.iter() {
                self.kad().add_address(&pending, address.clone());
            }
        }
        let servers = self.reached.iter().filter(|(_, reached)| !reached.serves_at.is_empty());
        let servers: Vec<_> = servers.map(|(peer, reached)| (*peer, reached.serves_at.clone())).collect();
        for (peer, addresses) in servers {
            if self.cpl(&peer) == cpl && !self.is_in_table(&peer) {
                self.route(&peer, &addresses, ChangeCause::Room);
            }
        }
    }

    fn is_waiting(&self, peer: &PeerId) -> bool {
        self.table_watch.waiting.get(&self.cpl(peer)).is_some_and(|waiting| waiting.peer == *peer)
    }

    /// Returns why a peer was inserted without an eviction. A peer that nothing else added was dialed by this node.
    pub(super) fn why_inserted(&mut self, peer: PeerId) -> ChangeCause {
        let added = self.table_watch.added.remove(&peer);
        let dialed = if self.announced_at(&peer).is_empty() { ChangeCause::WasDialed } else { ChangeCause::Announced };
        if self.clear_pending(peer) { ChangeCause::Room } else { added.unwrap_or(dialed) }
    }

    /// Notes that a peer is no longer pending; the caller reports why. Returns whether it was.
    pub(super) fn clear_pending(&mut self, peer: PeerId) -> bool {
        let cpl = self.cpl(&peer);
        self.is_waiting(&peer) && self.table_watch.waiting.remove(&cpl).is_some()
    }

    /// Handles a peer that became pending for its full bucket. The former pending peer of that bucket, possibly the
    /// same one, was dropped.
    pub(super) fn note_pending(&mut self, peer: PeerId) {
        let cpl = self.cpl(&peer);
        if let Some(former) = self.table_watch.waiting.remove(&cpl) {
            self.found_no_place(former);
        }
        let bucket = self.kad().kbucket(peer).filter(KBucketRef::has_pending);
        let oldest = bucket.and_then(|bucket| Some(*bucket.iter().next()?.node.key.preimage()));
        self.table_watch.waiting.insert(cpl, Waiting { peer, oldest });
        self.table_watch.due.get_or_insert_with(|| Instant::now() + PENDING_CHECK_INTERVAL);
        self.routing(peer, Change::Pending, oldest.map(ChangeCause::Probe));
    }

    /// Handles a peer that was refused because its bucket is full.
    pub(super) fn on_unroutable(&mut self, peer: PeerId) {
        let (k, now, cpl) = (self.config.k, Instant::now(), self.cpl(&peer));
        if self.is_waiting(&peer)
            && let Some(waiting) = self.table_watch.waiting.remove(&cpl)
        {
            self.table_watch.turned_away.insert(peer, now);
            return self.found_no_place(waiting);
        }
        let Some(bucket) = self.kad().kbucket(peer).filter(|bucket| bucket.num_entries() >= k) else { return };
        let cause = match (bucket.has_pending(), bucket.iter().all(|entry| entry.status == NodeStatus::Connected)) {
            (true, _) => ChangeCause::AnotherWaits,
            (false, true) => ChangeCause::AllConnected,
            (false, false) => ChangeCause::NotConnected, // otherwise it would be pending
        };
        let reported = &mut self.table_watch.turned_away;
        if reported.get(&peer).is_some_and(|at| now.duration_since(*at) < REPORT_INTERVAL) {
            return;
        }
        if reported.len() >= MAX_TURNED_AWAY {
            reported.clear();
        }
        reported.insert(peer, now);
        self.routing(peer, Change::Full, Some(cause));
    }

    /// Reports that a pending peer was dropped, which kad does not report. If the least recently connected entry is
    /// still in the table, it has responded.
    fn found_no_place(&mut self, Waiting { peer, oldest }: Waiting) {
        let answered = oldest.filter(|oldest| self.is_in_table(oldest));
        self.routing(peer, Change::Full, answered.map(ChangeCause::Answered));
    }

    /// Reports pending peers that were dropped. The table itself is checked, because kad cannot report insertions while
    /// the node is paused.
    pub(super) fn look_at_waiting(&mut self) {
        let waiting: Vec<(u16, Waiting)> =
            self.table_watch.waiting.iter().map(|(cpl, waiting)| (*cpl, *waiting)).collect();
        for (cpl, waiting) in waiting {
            let is_pending = self.kad().kbucket(waiting.peer).is_some_and(|bucket| bucket.has_pending());
            if !is_pending && !self.is_in_table(&waiting.peer) {
                self.table_watch.waiting.remove(&cpl);
                self.found_no_place(waiting);
            }
        }
        self.table_watch.due = (!self.table_watch.waiting.is_empty()).then(|| Instant::now() + PENDING_CHECK_INTERVAL);
    }
}
