//! A histogram of response times with fixed buckets.

use std::time::Duration;

/// The inclusive upper bounds of the buckets. They range from a request within one machine to kad's ten-second timeout.
const BUCKET_BOUNDS_MS: [u64; 12] = [1, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

#[derive(Clone, Debug, Default)]
pub struct Histogram {
    /// There is one counter per bound, plus one for longer durations.
    counts: [u64; BUCKET_BOUNDS_MS.len() + 1],
    sum: Duration,
}

impl Histogram {
    pub(super) fn record(&mut self, duration: Duration) {
        let bucket = BUCKET_BOUNDS_MS.partition_point(|&bound| Duration::from_millis(bound) < duration);
        super::increment(&mut self.counts[bucket]);
        self.sum = self.sum.saturating_add(duration);
    }

    /// Returns the number of recorded durations.
    pub fn count(&self) -> u64 {
        super::saturating_sum(&self.counts)
    }

    /// Returns the sum of the recorded durations.
    pub fn sum(&self) -> Duration {
        self.sum
    }

    /// Returns the upper bound and the non-cumulative count of each bucket. The last bucket has no upper bound.
    pub fn buckets(&self) -> impl Iterator<Item = (Option<Duration>, u64)> {
        let bounds = BUCKET_BOUNDS_MS.map(|bound| Some(Duration::from_millis(bound)));
        bounds.into_iter().chain([None]).zip(self.counts)
    }
}
