//! Measures how long the machine was suspended.
//!
//! `Instant` stands still during a suspend on Linux and macOS, but records expire and peers give up on the node.

use std::time::{Duration, Instant, SystemTime};

use crate::time_of_day;

/// Smaller differences between the two clocks are drift.
const MIN_SUSPEND: Duration = Duration::from_secs(2);

/// Compares the monotonic clock with the wall clock.
pub(in crate::node) struct SuspendDetector {
    instant: Instant,
    wall_clock: SystemTime,
}

impl SuspendDetector {
    pub(in crate::node) fn new() -> Self {
        Self { instant: Instant::now(), wall_clock: time_of_day::now() }
    }

    /// Returns the time that the monotonic clock has missed since the last call, if any.
    ///
    /// Setting the wall clock forward looks the same.
    pub(in crate::node) fn check(&mut self) -> Option<Duration> {
        let earlier = std::mem::replace(self, Self::new());
        let elapsed = self.wall_clock.duration_since(earlier.wall_clock).ok()?;
        // Reading the monotonic clock again keeps a stall between the two readings from counting as a suspend.
        Some(elapsed.saturating_sub(earlier.instant.elapsed())).filter(|missed| *missed >= MIN_SUSPEND)
    }
}
