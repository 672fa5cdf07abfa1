//! Schedules churn as a Poisson process. The seed determines which nodes leave and return, and when.

use std::time::Duration;

use crate::event::NodeIndex;
use tokio::time::Instant;

/// The number of departed nodes from which a returning node is chosen. Until that many have left, new nodes join
/// instead.
const OFFLINE_POOL_SIZE: usize = 20;

pub(super) struct Churn {
    departures_per_minute: u32,
    rng: fastrand::Rng,
    next_departure: Instant,
    /// The indices of the nodes that have left and may return.
    offline: Vec<NodeIndex>,
}

impl Churn {
    pub(super) fn new(seed: u64) -> Self {
        let rng = fastrand::Rng::with_seed(seed.rotate_left(31));
        Self { departures_per_minute: 0, rng, next_departure: Instant::now(), offline: Vec::new() }
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.departures_per_minute > 0
    }

    /// Returns when the next node leaves and another joins.
    pub(super) fn next_departure(&self) -> Instant {
        self.next_departure
    }

    /// Sets how many nodes leave per minute on average. A rate of 0 disables churn.
    pub(super) fn set_rate(&mut self, departures_per_minute: u32) {
        self.departures_per_minute = departures_per_minute;
        self.next_departure = Instant::now();
        self.schedule_next();
    }

    /// Schedules the next departure after an exponentially distributed delay.
    pub(super) fn schedule_next(&mut self) {
        if self.is_enabled() {
            let minutes = -(1.0 - self.rng.f64()).ln() / f64::from(self.departures_per_minute);
            self.next_departure += Duration::from_secs_f64(minutes * 60.0);
        }
    }

    pub(super) fn choose_departing(&mut self, candidates: &[NodeIndex]) -> Option<NodeIndex> {
        self.rng.choice(candidates).copied()
    }

    /// Marks a node as offline. Returns the node that comes back in its place, or `None` if a new node should join.
    pub(super) fn on_departed(&mut self, node_index: NodeIndex, has_unused_id: bool) -> Option<NodeIndex> {
        let pool_size = if has_unused_id { OFFLINE_POOL_SIZE } else { 1 };
        let returning = if self.offline.len() >= pool_size {
            let position = self.rng.usize(..self.offline.len());
            Some(self.offline.swap_remove(position))
        } else {
            None
        };
        self.offline.push(node_index);
        returning
    }

    /// Removes a node that the user has restarted from the offline nodes.
    pub(super) fn on_restarted(&mut self, node_index: NodeIndex) {
        self.offline.retain(|offline| *offline != node_index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many seconds 2,000 departures take at 60 per minute.
    fn seconds_for_departures(seed: u64) -> u64 {
        let mut churn = Churn::new(seed);
        churn.set_rate(60);
        let start = churn.next_departure();
        for _ in 0..2_000 {
            churn.schedule_next();
        }
        (churn.next_departure() - start).as_secs()
    }

    #[test]
    fn departures_follow_rate_and_seed() {
        let seconds = seconds_for_departures(1);
        assert!((1_850..2_150).contains(&seconds), "2,000 departures at one per second took {seconds} s");
        assert_eq!(seconds_for_departures(1), seconds);
        assert_ne!(seconds_for_departures(2), seconds);
    }

    #[test]
    fn new_nodes_join_until_enough_can_return() {
        let mut churn = Churn::new(7);
        for node_index in NodeIndex::range(0..OFFLINE_POOL_SIZE) {
            assert_eq!(churn.on_departed(node_index, true), None);
        }
        for node_index in NodeIndex::range(OFFLINE_POOL_SIZE..100) {
            let returning = churn.on_departed(node_index, true).expect("enough nodes are offline");
            assert!(returning < node_index, "{returning} returned in place of {node_index}");
        }
        assert_eq!(churn.offline.len(), OFFLINE_POOL_SIZE);

        let restarted = churn.offline[3];
        churn.on_restarted(restarted);
        assert!(!churn.offline.contains(&restarted), "{restarted} is still offline");
    }
}
