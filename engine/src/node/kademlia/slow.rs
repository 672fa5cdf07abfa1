//! Decides when a request has become slow.
//!
//! A slow request stays open, and kad uses its response like any other. Slowness only allows a lookup that already has
//! a good result to end without it (see `early_end`).

use std::{collections::VecDeque, future::Future as _, pin::Pin, task::Context, time::Duration};

use tokio::time::{Instant, Sleep, sleep_until};

use super::{
    Event, Kademlia,
    in_flight::{Delivery, InFlightRequest},
};
use crate::{dht::RpcKind, node::SlowAfter};

/// The number of recent response times to keep. A few lookups replace all of them when the network changes.
const MAX_SAMPLES: usize = 50;
/// With fewer samples than this, there is no meaningful percentile.
const MIN_SAMPLES: usize = 5;
/// A request is slow once it has taken this many times the 90th percentile of the samples.
const SLOW_FACTOR: u32 = 2;
/// Until there are enough samples, a request is slow once it has taken this many times as long as any other.
const EARLY_SLOW_FACTOR: u32 = 6;
/// The lowest automatic threshold. On a fast network, a lost packet or a busy peer would otherwise be enough.
const MIN_THRESHOLD: Duration = Duration::from_secs(1);

/// The durations of recent successful requests.
#[derive(Default)]
struct ResponseTimes {
    samples: VecDeque<Duration>,
    /// The duration after which a request is slow, or `None` if there are too few samples.
    threshold: Option<Duration>,
}

impl ResponseTimes {
    fn record(&mut self, elapsed: Duration) {
        if self.samples.len() == MAX_SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back(elapsed);

        if self.samples.len() >= MIN_SAMPLES {
            let mut sorted = Vec::from(self.samples.clone());
            sorted.sort_unstable();
            let high = sorted[sorted.len() * 9 / 10];
            self.threshold = Some((high * SLOW_FACTOR).max(MIN_THRESHOLD));
        }
    }
}

pub(super) struct SlowDetector {
    setting: SlowAfter,
    /// The times of requests that used an existing connection.
    connected: ResponseTimes,
    /// The times of requests that needed a dial, including the dial.
    dialed: ResponseTimes,
    /// Wakes the node when the next request becomes slow.
    timer: Option<Pin<Box<Sleep>>>,
}

impl SlowDetector {
    pub(super) fn new(setting: SlowAfter) -> Self {
        Self { setting, connected: ResponseTimes::default(), dialed: ResponseTimes::default(), timer: None }
    }

    /// Learns from a request whose response has just arrived.
    pub(super) fn on_response(&mut self, request: &InFlightRequest) {
        if self.setting == SlowAfter::Auto {
            let times = if request.delivery == Delivery::Sent { &mut self.connected } else { &mut self.dialed };
            times.record(request.started_at.elapsed());
        }
    }

    /// Returns when a request becomes slow, or `None` if it does not as things stand.
    fn deadline(&self, request: &InFlightRequest) -> Option<Instant> {
        let threshold = match self.setting {
            SlowAfter::Off => None,
            SlowAfter::Fixed(threshold) => Some(threshold),
            SlowAfter::Auto if request.delivery == Delivery::Sent => {
                self.connected.threshold.or_else(|| self.early_threshold())
            }
            SlowAfter::Auto => self.dialed.threshold.or_else(|| self.early_threshold()),
        };
        request.started_at.checked_add(threshold?)
    }

    /// Returns the threshold for a kind of request that has too few samples, or `None` if no peer has responded yet.
    fn early_threshold(&self) -> Option<Duration> {
        let slowest = self.connected.samples.iter().chain(&self.dialed.samples).max()?;
        Some((*slowest * EARLY_SLOW_FACTOR).max(MIN_THRESHOLD))
    }

    /// Makes sure that the task is woken at `deadline`.
    fn wake_at(&mut self, deadline: Instant, cx: &mut Context<'_>) {
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        if timer.deadline() != deadline {
            timer.as_mut().reset(deadline);
        }
        if timer.as_mut().poll(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

impl Kademlia {
    /// Reports the lookup requests that have become slow, and ends the lookups that need not wait for them.
    ///
    /// kad must be idle, so that it has reported everything that the lookups have received.
    pub(super) fn poll_slow_requests(&mut self, cx: &mut Context<'_>) {
        if self.slow_detector.setting == SlowAfter::Off || self.is_paused() {
            return;
        }

        let now = Instant::now();
        let mut newly_slow = Vec::new();
        let mut next_deadline: Option<Instant> = None;
        for (id, request) in &mut self.requests {
            if request.is_slow || id.kind == RpcKind::PutValue || !self.queries.contains_key(&id.query) {
                continue;
            }
            let Some(deadline) = self.slow_detector.deadline(request) else { continue };
            if deadline <= now {
                request.is_slow = true;
                newly_slow.push(*id);
            } else if next_deadline.is_none_or(|next| deadline < next) {
                next_deadline = Some(deadline);
            }
        }

        match next_deadline {
            Some(deadline) => self.slow_detector.wake_at(deadline, cx),
            None => self.slow_detector.timer = None,
        }

        // A bootstrap or a `put` may have moved on from the lookup that made a request.
        newly_slow.retain(|id| self.tap.awaited_requests(id.peer).contains(&(id.query, id.kind)));
        for id in newly_slow {
            if let Some(early_end) = self.early_end_mut(id.query) {
                early_end.on_slow(id.peer);
            }
            self.emit(Event::RequestSlow { id: id.query, peer: id.peer });
        }
        self.end_lookups_early();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn threshold_after(millis: impl IntoIterator<Item = u64>) -> Option<Duration> {
        let mut times = ResponseTimes::default();
        for sample in millis {
            times.record(Duration::from_millis(sample));
        }
        times.threshold
    }

    #[test]
    fn threshold_needs_samples_and_is_at_least_a_second() {
        assert_eq!(threshold_after([10; 4]), None);
        assert_eq!(threshold_after([10; 5]), Some(Duration::from_secs(1)));
    }

    #[test]
    fn threshold_respects_a_distant_minority_but_not_an_outlier() {
        assert_eq!(threshold_after([10, 10, 10, 10, 900].repeat(10)), Some(Duration::from_millis(1_800)));
        assert_eq!(threshold_after([600; 49].into_iter().chain([9_000])), Some(Duration::from_millis(1_200)));
    }

    #[test]
    fn threshold_forgets_old_samples() {
        assert_eq!(threshold_after([3_000; 50].into_iter().chain([10; 50])), Some(Duration::from_secs(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn first_sample_of_either_kind_sets_a_generous_threshold() {
        let mut detector = SlowDetector::new(SlowAfter::Auto);
        let request = InFlightRequest::new(Delivery::Sent, None);
        let dialing = InFlightRequest::new(Delivery::Dialing, None);
        detector.on_response(&request);
        assert_eq!(detector.deadline(&dialing), Some(dialing.started_at + Duration::from_secs(1)));

        tokio::time::advance(Duration::from_millis(800)).await;
        detector.on_response(&request);
        assert_eq!(detector.deadline(&dialing), Some(dialing.started_at + Duration::from_millis(4_800)));
    }

    #[tokio::test(start_paused = true)]
    async fn request_with_a_dial_is_compared_only_with_others_that_dialed() {
        let mut detector = SlowDetector::new(SlowAfter::Auto);
        let connected = InFlightRequest::new(Delivery::Sent, None);
        let dialed = InFlightRequest::new(Delivery::SentAfterDial, None);
        let dialing = InFlightRequest::new(Delivery::Dialing, None);

        assert_eq!(detector.deadline(&dialing), None);
        for _ in 0..MIN_SAMPLES {
            detector.on_response(&connected);
        }

        tokio::time::advance(Duration::from_secs(2)).await;
        for _ in 0..MIN_SAMPLES {
            detector.on_response(&dialed);
        }
        assert_eq!(detector.deadline(&dialing), Some(dialing.started_at + Duration::from_secs(4)));
        assert_eq!(detector.deadline(&connected), Some(connected.started_at + Duration::from_secs(1)));
    }
}
