//! Enforces query timeouts. kad's own timeout is disabled, because it would keep running while the node is paused.

use std::{task::Context, time::Duration};

use tokio::time::Instant;

use super::{Kademlia, RunningQuery};
use crate::{
    dht::{PHASE_TIMEOUT, TOTAL_TIMEOUT},
    node::timing::delaying_interval,
};

/// How often timeouts are checked while a query is running. The tick also wakes kad, so that it notices peers that
/// never respond.
const TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl RunningQuery {
    fn is_overdue(&self, now: Instant) -> bool {
        now.duration_since(self.phase_started_at) >= PHASE_TIMEOUT
            || now.duration_since(self.started_at) >= TOTAL_TIMEOUT
    }
}

impl Kademlia {
    /// Finishes the queries that have run for too long, not counting pauses.
    pub(super) fn poll_timeouts(&mut self, cx: &mut Context<'_>) {
        if self.queries.is_empty() || self.is_paused() {
            self.timeout_interval = None;
            return;
        }

        let interval = self.timeout_interval.get_or_insert_with(|| delaying_interval(TIMEOUT_CHECK_INTERVAL));
        while interval.poll_tick(cx).is_ready() {
            let now = Instant::now();
            for (id, query) in &mut self.queries {
                if query.is_overdue(now) && self.tap.query(id).is_some() {
                    query.timed_out = true;
                    self.tap.finish(*id);
                }
            }
        }
    }
}
