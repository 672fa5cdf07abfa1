//! Changes a node's routing table, and reports those changes.

pub(super) mod bootstrap;
mod changes;
pub(super) mod table;

use std::{collections::HashSet, time::Duration};

use libp2p::kad::RoutingUpdate;
use tokio::time::Instant;

use super::{context::Context, message_size::MAX_REPORTED_ADDRESSES, statistics::Statistic};
use crate::dht::{Change, ChangeCause, Multiaddr, NodeEvent, PeerId, RoutingChange};
use changes::ChangeTracker;

/// The shortest time between two reports of the whole table, unless a command has ended. Each change is reported at once.
const MIN_REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// What a node knows about its routing table beyond the table itself, which kad owns.
#[derive(Default)]
pub(super) struct Routing {
    tracker: ChangeTracker,
    report_due: Option<Instant>,
    last_report: Option<Instant>,
    /// A checksum of the initial routing table, used to detect changes before the node sleeps.
    initial_checksum: Option<u64>,
}

impl Routing {
    /// Adds a peer to the routing table with at most [`MAX_REPORTED_ADDRESSES`] addresses.
    ///
    /// kad stores every address that it is given and includes them all in responses, which could become too large.
    pub(super) fn add_peer(&mut self, ctx: &mut Context, peer: &PeerId, addresses: &[Multiaddr], cause: ChangeCause) {
        let known_count = table::addresses(ctx, peer).map_or(0, |known| known.len());
        let is_spawned = ctx.config.spawned_peers.as_ref().is_some_and(|peers| peers.lock().contains(peer));
        let is_offered = ctx.config.policy.offers_to_full_buckets || is_spawned;
        if table::is_bucket_full(ctx, *peer) && known_count == 0 && !is_offered {
            return;
        }
        // A liar only returns other liars, so it needs no routing table. Also, a sybil that knew only a few peers would
        // bootstrap whenever it learned of a new one.
        if ctx.kademlia().is_lying() {
            return;
        }

        for address in addresses.iter().take(MAX_REPORTED_ADDRESSES.saturating_sub(known_count)) {
            let update = self.add_address(ctx, peer, address.clone(), cause);
            if matches!(update, RoutingUpdate::Failed) {
                // The bucket is full, so the remaining addresses would fail too.
                break;
            }
        }
        self.schedule_report();
    }

    /// Removes peers from the routing table and adds others where buckets have room, without triggering a bootstrap.
    pub(super) fn edit(&mut self, ctx: &mut Context, to_remove: &HashSet<PeerId>, to_add: &[(PeerId, Multiaddr)]) {
        for peer in table::peers(ctx).into_iter().filter(|peer| to_remove.contains(peer)) {
            ctx.kad().remove_peer(&peer);
            self.emit_change(ctx, peer, Change::Removed, Some(ChangeCause::NoServer));
        }
        for (peer, address) in to_add {
            self.add_peer(ctx, peer, std::slice::from_ref(address), ChangeCause::ItConnected);
        }
        ctx.kademlia_mut().suppress_bootstrap();
    }

    /// Remembers which peers the node starts with, for [`Self::entries_if_changed`].
    pub(super) fn set_initial_peers<'a>(&mut self, peers: impl Iterator<Item = &'a PeerId>) {
        self.initial_checksum = Some(peer_checksum(peers));
    }

    /// Returns one entry for each address in the table, or `None` if the table still holds the initial peers.
    pub(super) fn entries_if_changed(&self, ctx: &mut Context) -> Option<Vec<(PeerId, Multiaddr)>> {
        let entries = kadscope_tap::table::entries(ctx.kad());
        let checksum = peer_checksum(entries.iter().map(|(peer, _)| peer));
        if self.initial_checksum == Some(checksum) {
            return None;
        }
        let flattened =
            entries.into_iter().flat_map(|(peer, addresses)| addresses.into_iter().map(move |address| (peer, address)));
        Some(flattened.collect())
    }

    /// Reports a single change at once, and schedules a report of the whole table.
    pub(super) fn emit_change(&mut self, ctx: &mut Context, peer: PeerId, change: Change, cause: Option<ChangeCause>) {
        let cpl = table::cpl(ctx, &peer);
        ctx.emit(NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change, cause })));
        self.schedule_report();
    }

    /// Schedules a report of the routing table, unless one is already scheduled.
    pub(super) fn schedule_report(&mut self) {
        let earliest = self.last_report.map_or_else(Instant::now, |last_report| last_report + MIN_REPORT_INTERVAL);
        self.report_due.get_or_insert(earliest);
    }

    /// Returns when the scheduled report is due, if there is one.
    pub(super) fn report_due(&self) -> Option<Instant> {
        self.report_due
    }

    /// Makes a scheduled report now, so that the result of a command comes after the changes so far.
    pub(super) fn flush(&mut self, ctx: &mut Context) {
        if self.report_due.is_some() {
            self.report(ctx);
        }
    }

    /// Reports the whole table now.
    pub(super) fn report(&mut self, ctx: &mut Context) {
        self.report_due = None;
        self.last_report = Some(Instant::now());
        if ctx.config.statistics.is_some() {
            let entries = table::len(ctx);
            ctx.report_statistic(|| Statistic::Table(entries));
        }
        if ctx.is_observed() {
            let event = table::to_event(ctx);
            ctx.emit(event);
        }
    }
}

/// Computes a checksum of a set of peers that does not depend on their order.
fn peer_checksum<'a>(peers: impl Iterator<Item = &'a PeerId>) -> u64 {
    let last_eight_bytes =
        |peer: &PeerId| peer.as_ref().digest().last_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    peers.map(last_eight_bytes).fold(0, u64::wrapping_add)
}
