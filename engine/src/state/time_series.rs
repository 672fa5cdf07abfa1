//! A time series that covers the last few minutes in intervals of a few seconds.

use std::{collections::VecDeque, ops::Range, time::Duration};

use super::push_bounded;
use crate::dht::Timestamp;

/// The length of one interval. An idle screen changes at most this often.
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// The number of samples to retain, which covers at least five minutes.
const MAX_SAMPLES: usize = 60;

/// A sparse time series with at most one sample per interval of `SECONDS`, and at most `LEN` samples.
#[derive(Clone, Debug, Default)]
pub struct TimeSeries<T, const SECONDS: u64 = { SAMPLE_INTERVAL.as_secs() }, const LEN: usize = MAX_SAMPLES> {
    /// The samples, oldest first.
    samples: VecDeque<Sample<T>>,
}

#[derive(Clone, Debug)]
struct Sample<T> {
    /// The number of intervals since the session started.
    interval: u64,
    value: T,
}

impl<T: Default, const SECONDS: u64, const LEN: usize> TimeSeries<T, SECONDS, LEN> {
    /// Returns the sample for the current interval, inserting it if necessary.
    pub(super) fn current_mut(&mut self, now: Timestamp) -> &mut T {
        let interval = Self::interval_at(now);
        if self.samples.back().is_none_or(|newest| newest.interval < interval) {
            push_bounded(&mut self.samples, Sample { interval, value: T::default() }, LEN);
        }
        let newest = self.samples.len() - 1;
        &mut self.samples[newest].value
    }

    /// Returns the sample for an earlier time, so that a late report can update it.
    ///
    /// A missing sample is inserted, unless the series is full.
    pub(super) fn sample_at_mut(&mut self, time: Timestamp) -> Option<&mut T> {
        let interval = Self::interval_at(time);
        let index = self.samples.partition_point(|sample| sample.interval < interval);
        if self.samples.get(index).is_none_or(|sample| sample.interval != interval) {
            if self.samples.len() == LEN {
                return None;
            }
            self.samples.insert(index, Sample { interval, value: T::default() });
        }
        self.samples.get_mut(index).map(|sample| &mut sample.value)
    }

    pub fn is_empty(&self) -> bool {
        self.samples.is_empty()
    }

    /// Returns the values of the last `len` intervals, ending with the current one. Empty intervals yield `None`.
    pub fn recent(&self, now: Timestamp, len: usize) -> impl Iterator<Item = Option<&T>> {
        let intervals = Self::window(now, len);
        let first_index = self.samples.partition_point(|sample| sample.interval < intervals.start);
        let mut samples = self.samples.range(first_index..).peekable();
        intervals.map(move |interval| samples.next_if(|sample| sample.interval == interval).map(|sample| &sample.value))
    }

    /// Returns the newest value that precedes the last `len` intervals.
    pub fn last_before(&self, now: Timestamp, len: usize) -> Option<&T> {
        let start = Self::window(now, len).start;
        self.samples.iter().rfind(|sample| sample.interval < start).map(|sample| &sample.value)
    }

    fn interval_at(time: Timestamp) -> u64 {
        time.since(Timestamp::default()).as_secs() / SECONDS
    }

    /// Returns the last `len` intervals up to `now`, or fewer if the session is younger than that.
    fn window(now: Timestamp, len: usize) -> Range<u64> {
        let end = Self::interval_at(now) + 1;
        let start = end.saturating_sub(u64::try_from(len).unwrap_or(u64::MAX));
        start..end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at_secs;

    fn values(series: &TimeSeries<u64>, seconds: u64, len: usize) -> Vec<Option<u64>> {
        series.recent(at_secs(seconds), len).map(Option::<&u64>::copied).collect()
    }

    #[test]
    fn values_are_grouped_into_five_second_intervals() {
        let mut series = TimeSeries::default();
        assert_eq!(values(&series, 3, 2), [None]);

        for (seconds, amount) in [(1, 10), (4, 30), (4, 20), (16, 5)] {
            *series.current_mut(at_secs(seconds)) += amount;
        }
        assert_eq!(values(&series, 17, 4), [Some(60), None, None, Some(5)]);
        assert_eq!(values(&series, 21, 2), [Some(5), None]);
        assert_eq!(series.last_before(at_secs(21), 2), Some(&60));
        assert_eq!(series.last_before(at_secs(21), 1), Some(&5));

        // A late report fills a gap.
        *series.sample_at_mut(at_secs(7)).expect("the series is not full") += 3;
        assert_eq!(values(&series, 17, 4), [Some(60), Some(3), None, Some(5)]);

        // If the clock runs backward, the newest sample is updated.
        *series.current_mut(at_secs(2)) += 1;
        assert_eq!(values(&series, 17, 1), [Some(6)]);

        for seconds in 0..1_000 {
            *series.current_mut(at_secs(seconds)) += 1;
        }
        assert_eq!(series.samples.len(), MAX_SAMPLES);
    }
}
