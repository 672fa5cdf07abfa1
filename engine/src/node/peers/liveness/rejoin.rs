//! Decides when a node bootstraps again after sleep, a lost address or an outage. Its neighbors may have evicted it, or
//! know only the old address, and in a large network they do not redial it.
//!
//! A rejoin that starts before the route is back is lost, so a large table waits until this node has opened a
//! connection. An open connection may respond late, and proves nothing. In a small table, all entries may be connected.

use std::time::{Duration, Instant};

use super::{Table, is_large};

/// The shortest time between two rejoins, so that a flapping interface does not cause a flood of lookups.
const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// A query suggests an outage if it has at least this many failures, and more than [`FAILURES_PER_RESPONSE`].
const MIN_FAILURES: u32 = 10;
const FAILURES_PER_RESPONSE: u32 = 4;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Stage {
    #[default]
    NotNeeded,
    Requested,
    AwaitingConnection,
    Connected,
}

#[derive(Default)]
pub(in crate::node::peers) struct Rejoin {
    stage: Stage,
    /// Whether an address was lost, and none has been gained since.
    awaits_address: bool,
    started_at: Option<Instant>,
    /// Whether the latest rejoin has ended without a response.
    has_reached_nobody: bool,
}

impl Rejoin {
    pub(in crate::node::peers) fn request(&mut self) {
        self.stage = match self.stage {
            Stage::NotNeeded | Stage::Requested => Stage::Requested,
            Stage::AwaitingConnection | Stage::Connected => Stage::AwaitingConnection,
        };
    }

    /// Requests a rejoin for a lost address, and another for the address that replaces it.
    pub(in crate::node::peers) fn on_address_change(&mut self, is_up: bool) {
        if !is_up || self.awaits_address {
            self.request();
        }
        self.awaits_address = !is_up;
    }

    /// Handles any query but the rejoin. A small table has no entry that a rejoin would try and the query has not.
    pub(in crate::node::peers) fn on_query_finished(&mut self, responses: u32, failures: u32, entry_count: usize) {
        let suggests_outage = failures >= MIN_FAILURES && failures > responses.saturating_mul(FAILURES_PER_RESPONSE);
        if suggests_outage && is_large(entry_count) {
            self.request();
        }
    }

    pub(in crate::node::peers) fn on_finished(&mut self, responses: u32) {
        self.has_reached_nobody = responses == 0;
    }

    /// Handles a connection that this node has opened.
    pub(in crate::node::peers) fn on_dial_succeeded(&mut self) {
        if self.stage == Stage::AwaitingConnection {
            self.stage = Stage::Connected;
        }
    }

    /// Returns whether there is a new request, which from now on waits for a connection.
    pub(super) fn take_request(&mut self) -> bool {
        let is_new = self.stage == Stage::Requested;
        if is_new {
            self.stage = Stage::AwaitingConnection;
        }
        is_new
    }

    /// Returns whether the rejoin starts now.
    pub(super) fn try_start(&mut self, table: &mut impl Table, now: Instant) -> bool {
        if self.stage == Stage::NotNeeded {
            return false;
        }
        let is_rested = self.started_at.is_none_or(|started_at| now >= started_at + MIN_INTERVAL);
        let is_due = if table.is_large() {
            is_rested && self.stage == Stage::Connected
        } else {
            // With a second interface up, losing an address would otherwise use up the rejoin that the next one needs.
            (is_rested || self.has_reached_nobody) && !table.is_cut_off()
        };
        if is_due {
            self.stage = Stage::NotNeeded;
            self.started_at = Some(now);
            self.has_reached_nobody = false;
        }
        is_due
    }
}
