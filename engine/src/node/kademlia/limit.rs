//! The time limit of queries. kad's own limit is disabled, because it would run on while the node is paused.

use std::{task::Context, time::Duration};

use tokio::time::Instant;

use super::{Kademlia, Running};
use crate::node::timing::every;

/// Limit per phase: kad's own default.
const QUERY_LIMIT: Duration = Duration::from_secs(60);
/// Limit for all phases together, so that no query stays open for more than 90 seconds, even on a slow machine.
/// (Redialed announcements have the limits of their dials.)
const TOTAL_LIMIT: Duration = Duration::from_secs(80);
/// How often the limits are checked while a query runs. This also wakes kad to notice peers that never respond.
const LIMIT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Kademlia {
    /// Ends queries whose phase has run too long; pauses do not count.
    pub(super) fn enforce_limit(&mut self, cx: &mut Context<'_>) {
        if self.running.is_empty() || self.pause.is_on() {
            self.look = None;
            return;
        }
        let look = self.look.get_or_insert_with(|| every(LIMIT_CHECK_INTERVAL));
        while look.poll_tick(cx).is_ready() {
            let now = Instant::now();
            let is_over = |running: &Running| {
                now.duration_since(running.since) >= QUERY_LIMIT || now.duration_since(running.begun) >= TOTAL_LIMIT
            };
            for (id, running) in self.running.iter_mut().filter(|(_, running)| is_over(running)) {
                if self.tap.query(id).is_some() {
                    running.timed_out = true;
                    self.tap.finish(*id);
                }
            }
        }
    }
}
