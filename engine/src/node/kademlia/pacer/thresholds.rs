//! Decides when a request has become slow.
//!
//! A slow request stays open, and kad uses its response like any other. Slowness only allows a lookup that already has
//! a good result to end without it (see `early_end`).
//!
//! On a fast network, a request is *overdue* well before it is slow. That is enough to widen a lookup,
//! and enough to count as slow if the peer has been silent since its last slow request.

use std::{collections::VecDeque, time::Duration};

use kadscope_tap::internal::push_bounded;
use libp2p::PeerId;

use crate::node::{SlowAfter, round_trips::Wait};

/// The number of recent response times to keep. A few lookups replace all of them when the network changes.
const MAX_SAMPLES: usize = 50;
/// Both thresholds are this multiple of the median.
const MEDIAN_FACTOR: u32 = 4;
/// Samples are scaled to two round trips, which is what a demo node's request takes on an open connection. A sample that
/// includes a dial is divided by this, and that of a pipelined request is multiplied by it.
const SAMPLE_FACTOR: u32 = 2;
/// The lowest automatic threshold for a slow request. On a fast network, a lost packet would otherwise be enough.
const MIN_SLOW: Duration = Duration::from_secs(1);
/// The lowest threshold for an overdue request. A false alarm costs only a few requests.
const MIN_OVERDUE: Duration = Duration::from_millis(200);
/// A request takes up to two round trips: one to open its stream, and one for the response.
const SLOW_ROUND_TRIPS: u32 = 4;
/// A TCP dial and its handshake take up to this many more.
const DIAL_ROUND_TRIPS: u32 = 4;
const MAX_SILENT_PEERS: usize = 200;

pub(super) struct Thresholds {
    setting: SlowAfter,
    /// The durations of recent successful requests.
    samples: VecDeque<Duration>,
    median: Option<Duration>,
    /// The peers that have not been heard since a request to them became slow. This is `None` for a demo node.
    silent: Option<VecDeque<PeerId>>,
    pipelines: bool,
}

impl Thresholds {
    pub(super) fn new(setting: SlowAfter, extends_kad: bool) -> Self {
        let silent = extends_kad.then(VecDeque::new);
        Self { setting, samples: VecDeque::new(), median: None, silent, pipelines: extends_kad }
    }

    pub(super) fn on_heard(&mut self, peer: &PeerId) {
        if let Some(silent) = &mut self.silent {
            silent.retain(|other| other != peer);
        }
    }

    pub(super) fn on_slow(&mut self, peer: PeerId) {
        if let Some(silent) = self.silent.as_mut().filter(|silent| !silent.contains(&peer)) {
            push_bounded(silent, peer, MAX_SILENT_PEERS);
        }
    }

    fn is_silent(&self, peer: &PeerId) -> bool {
        self.silent.as_ref().is_some_and(|silent| silent.contains(peer))
    }

    /// Learns from a response that a query was still waiting for. A peer that wakes up sends many late ones at once.
    pub(super) fn on_response(&mut self, elapsed: Duration, needed_dial: bool) {
        if self.setting != SlowAfter::Auto {
            return;
        }
        let sample = match (needed_dial, self.pipelines) {
            (true, _) => elapsed / SAMPLE_FACTOR,
            (false, true) => elapsed * SAMPLE_FACTOR,
            (false, false) => elapsed,
        };
        push_bounded(&mut self.samples, sample, MAX_SAMPLES);
        let mut sorted = Vec::from(self.samples.clone());
        sorted.sort_unstable();
        self.median = Some(sorted[(sorted.len() - 1) / 2]);
    }

    /// This is `None` unless the threshold is automatic and a peer has responded. A slow request is always overdue.
    pub(super) fn overdue_after(&self) -> Option<Duration> {
        Some((self.median? * MEDIAN_FACTOR).max(MIN_OVERDUE))
    }

    pub(super) fn slow_after(&self, peer: &PeerId, round_trip: Option<Duration>, needs_dial: bool) -> Option<Duration> {
        match self.setting {
            SlowAfter::Off => None,
            SlowAfter::Fixed(threshold) => Some(threshold),
            SlowAfter::Auto if self.is_silent(peer) => self.overdue_after(),
            SlowAfter::Auto => {
                let round_trips = SLOW_ROUND_TRIPS + if needs_dial { DIAL_ROUND_TRIPS } else { 0 };
                // A handshake that guesses wrongly costs two round trips more, which is one sample.
                let allowance = if needs_dial && self.pipelines { self.median? } else { Duration::ZERO };
                Some(
                    Wait { at_least: (self.overdue_after()? + allowance).max(MIN_SLOW), round_trips }.given(round_trip),
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::peer;

    /// Returns after how many milliseconds a request is overdue, and slow.
    fn thresholds_after(millis: impl IntoIterator<Item = u64>) -> Option<(u128, u128)> {
        let mut thresholds = Thresholds::new(SlowAfter::Auto, false);
        for sample in millis {
            thresholds.on_response(Duration::from_millis(sample), false);
        }
        Some((thresholds.overdue_after()?.as_millis(), thresholds.slow_after(&peer(1), None, false)?.as_millis()))
    }

    #[test]
    fn thresholds_need_a_response_and_have_a_floor() {
        assert_eq!(thresholds_after([]), None);
        assert_eq!(thresholds_after([10]), Some((200, 1_000)));
        assert_eq!(thresholds_after([600]), Some((2_400, 2_400)));
    }

    #[test]
    fn time_for_a_dial_is_allowed_only_once() {
        let mut thresholds = Thresholds::new(SlowAfter::Auto, true);
        thresholds.on_response(Duration::from_millis(600), true);
        assert_eq!(thresholds.slow_after(&peer(1), None, false), Some(Duration::from_millis(1_200)));
    }

    #[test]
    fn pipelined_requests_leave_room_for_every_kind_of_dial() {
        let round_trip = Duration::from_millis(600);
        // With a swarm key, a request takes 6 round trips. After a wrong guess, one over TLS takes 9.
        for (sample, needed_dial) in [(round_trip, false), (round_trip * 4, true)] {
            let mut thresholds = Thresholds::new(SlowAfter::Auto, true);
            thresholds.on_response(sample, needed_dial);
            assert_eq!(thresholds.overdue_after(), Some(round_trip * 8));
            assert_eq!(thresholds.slow_after(&peer(1), None, true), Some(round_trip * 10));
        }
    }

    #[test]
    fn slow_minority_does_not_raise_the_thresholds() {
        assert_eq!(thresholds_after([10, 10, 4_500].repeat(10)), Some((200, 1_000)));
        assert_eq!(thresholds_after([10, 4_500]), Some((200, 1_000)));
    }

    #[test]
    fn thresholds_follow_a_change_of_network() {
        assert_eq!(thresholds_after([3_000; 50].into_iter().chain([10; 30])), Some((200, 1_000)));
        assert_eq!(thresholds_after([10; 50].into_iter().chain([500; 30])), Some((2_000, 2_000)));
    }
}
