//! Decides when automatic bootstraps run, beyond kad's own schedule.
//!
//! Those that cannot improve the routing table are canceled, if possible before they send a request. One is added when
//! the neighbors may have lost track of this node.

use std::{collections::HashMap, time::Duration};

use libp2p::kad::{QueryId, QueryInfo, QueryRef};
use tokio::time::Instant;
use tracing::info;

use super::table;
use crate::{
    dht::{MAX_K, PeerId},
    node::{context::Context, listeners::Listeners, log_target},
};

/// The shortest time between two rejoins, so that a flapping interface does not cause a flood of lookups.
const MIN_REJOIN_INTERVAL: Duration = Duration::from_secs(60);

/// Cancels the redundant second bootstrap of a joining node. kad scheduled it when the first peers were inserted,
/// because the node knew fewer than 20 peers at that time.
pub(in crate::node) fn on_finished(ctx: &mut Context) {
    let refills_table = ctx.config.policy.refills_table;
    ctx.kademlia_mut().may_bootstrap = refills_table;
    let knows_enough_peers = ctx.config.policy.skips_second_bootstrap && table::len(ctx) >= MAX_K;
    if !refills_table || knows_enough_peers {
        ctx.kademlia_mut().suppress_bootstrap();
    }
}

/// One of the lookups that a bootstrap consists of.
#[derive(Clone, Copy, PartialEq, Eq)]
struct BootstrapLookup {
    query: QueryId,
    target: PeerId,
}

impl BootstrapLookup {
    /// Returns the current lookup of `query`, if that is a bootstrap.
    fn from_query(query: &QueryRef<'_>) -> Option<Self> {
        match query.info() {
            QueryInfo::Bootstrap { peer, .. } => Some(Self { query: query.id(), target: *peer }),
            _ => None,
        }
    }
}

/// Rations the lookups with which automatic bootstraps refresh full buckets.
///
/// These lookups cannot add peers, and in a large network each of them waits for silent ones. They are still needed
/// now and then, because the peers that they meet make kad check the bucket's oldest entries.
#[derive(Default)]
pub(in crate::node) struct FullBucketRefreshes {
    /// When each bucket was last refreshed, or first found to be full.
    refreshed_at: HashMap<u16, Instant>,
    latest: Option<BootstrapLookup>,
}

impl FullBucketRefreshes {
    /// Ends the running lookups in full buckets that are not due. Bootstraps started by a command are exempt.
    pub(in crate::node) fn skip_unneeded(&mut self, ctx: &mut Context) {
        let interval = ctx.config.policy.full_bucket_refresh_interval;
        if interval == Some(Duration::ZERO) {
            return;
        }

        let lookups: Vec<_> =
            ctx.kad().iter_queries().filter_map(|query| BootstrapLookup::from_query(&query)).collect();
        for lookup in lookups {
            if !ctx.kademlia().is_automatic(lookup.query) || !table::is_bucket_full(ctx, lookup.target) {
                continue;
            }
            let cpl = table::cpl(ctx, &lookup.target);
            if !interval.is_some_and(|interval| self.try_admit(lookup, cpl, interval)) {
                ctx.kademlia_mut().finish_lookup(lookup.query);
            }
        }
    }

    /// Returns whether `lookup` may go on, and if so, counts it as the refresh of bucket `cpl`.
    ///
    /// Each bootstrap refreshes only one full bucket. All of them together would make it time out.
    fn try_admit(&mut self, lookup: BootstrapLookup, cpl: u16, interval: Duration) -> bool {
        let now = Instant::now();
        let refreshed_at = self.refreshed_at.entry(cpl).or_insert(now);
        let is_first_of_bootstrap = self.latest.is_none_or(|latest| latest.query != lookup.query);
        if is_first_of_bootstrap && now >= *refreshed_at + interval {
            *refreshed_at = now;
            self.latest = Some(lookup);
        }
        self.latest == Some(lookup)
    }
}

/// Bootstraps after this node has slept or lost an address. Its neighbors may have evicted it, or know only the old
/// address, and in a large network they do not redial it.
#[derive(Default)]
pub(in crate::node) struct Rejoin {
    is_needed: bool,
    /// Whether an address was lost, and none has been gained since.
    awaits_address: bool,
    /// The latest rejoin and its start, unless it has reached nobody.
    latest: Option<(QueryId, Instant)>,
}

impl Rejoin {
    pub(in crate::node) fn request(&mut self) {
        self.is_needed = true;
    }

    /// Requests a rejoin for a lost address, and another for the address that replaces it.
    pub(in crate::node) fn on_address_change(&mut self, is_up: bool) {
        self.is_needed |= !is_up || self.awaits_address;
        self.awaits_address = !is_up;
    }

    /// Lets the next rejoin start at once if `query` was the last one, and no peer has responded to it.
    pub(in crate::node) fn on_unanswered(&mut self, query: QueryId) {
        self.latest.take_if(|(latest, _)| *latest == query);
    }

    /// Starts the bootstrap if it is due and can reach anyone. This needs no timer, because upkeep wakes a regular node
    /// every second.
    pub(in crate::node) fn start_if_due(&mut self, ctx: &mut Context, listeners: &Listeners) {
        if !self.is_due() || !ctx.config.policy.extends_kad || ctx.kademlia().is_paused() {
            return;
        }
        let entries = kadscope_tap::table::entries(ctx.kad()).into_iter();
        let addresses: Vec<_> = entries.flat_map(|(_, addresses)| addresses).collect();
        if listeners.is_unreachable_offline(&addresses) {
            return;
        }

        self.is_needed = false;
        // This fails if the table is empty, in which case kad bootstraps as soon as it has a peer.
        if let Ok(query) = ctx.kad().bootstrap() {
            info!(target: log_target::ROUTING, node = %ctx.local_peer_id, "rejoining after sleep or a lost address");
            self.latest = Some((query, Instant::now()));
        }
    }

    fn is_due(&self) -> bool {
        self.is_needed && self.latest.is_none_or(|(_, started_at)| started_at.elapsed() >= MIN_REJOIN_INTERVAL)
    }
}
