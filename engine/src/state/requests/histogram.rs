//! Durations, counted by size.

use std::time::Duration;

/// Upper bounds of the buckets, in milliseconds: from a request on one machine to kad's time limit of ten seconds.
const BOUNDS: [u64; 12] = [1, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

#[derive(Clone, Debug, Default)]
pub struct Histogram {
    /// One count per bound, and one for longer durations.
    counts: [u64; BOUNDS.len() + 1],
    sum: Duration,
}

impl Histogram {
    pub(super) fn note(&mut self, time: Duration) {
        let bucket = BOUNDS.partition_point(|bound| Duration::from_millis(*bound) < time);
        super::add_one(&mut self.counts[bucket]);
        self.sum = self.sum.saturating_add(time);
    }

    /// Returns the number of durations.
    pub fn count(&self) -> u64 {
        super::sum(&self.counts)
    }

    /// Returns the sum of all durations.
    pub fn sum(&self) -> Duration {
        self.sum
    }

    /// Returns the upper bound of each bucket, `None` for the last, and the number of durations in it alone.
    pub fn buckets(&self) -> impl Iterator<Item = (Option<Duration>, u64)> {
        let bounds = BOUNDS.map(|bound| Some(Duration::from_millis(bound)));
        bounds.into_iter().chain([None]).zip(self.counts)
    }
}
