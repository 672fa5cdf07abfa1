//! Measures how long the machine was suspended.
//!
//! `Instant` stands still during a suspend on Linux and macOS, but records expire and peers give up on the node.

use std::{
    mem,
    time::{Duration, Instant, SystemTime},
};

use crate::{dht::RECORD_TTL, time_of_day};

/// Smaller differences between the two clocks are drift.
const MIN_STEP: Duration = Duration::from_secs(2);
/// The time in a damaged file must not take the clock beyond what can be saved.
const MAX_SETBACK: Duration = Duration::from_hours(100 * 365 * 24);

/// A suspend, or a step forward of the wall clock, which looks the same.
pub(in crate::node) struct Suspend {
    /// The time that the monotonic clock has missed.
    pub(in crate::node) missed: Duration,
    /// The part of it that does not merely undo earlier steps back, and therefore counts toward expiry.
    pub(in crate::node) aging: Duration,
}

/// Compares the monotonic clock with the wall clock.
pub(in crate::node) struct SuspendDetector {
    instant: Instant,
    wall_clock: SystemTime,
    /// The sum of the wall clock's steps back that no step forward has undone.
    setback: Duration,
    set_back_at: Instant,
}

impl SuspendDetector {
    pub(in crate::node) fn new() -> Self {
        Self {
            instant: Instant::now(),
            wall_clock: time_of_day::now(),
            setback: Duration::ZERO,
            set_back_at: Instant::now(),
        }
    }

    /// Takes it for a step back if the wall clock is behind a time that an earlier run has saved.
    pub(in crate::node) fn continue_from(&mut self, saved_at: SystemTime) {
        self.setback = saved_at.duration_since(self.wall_clock).unwrap_or_default().min(MAX_SETBACK);
    }

    /// Returns the time to which saved lifetimes refer. It is that of the wall clock, had it never been set back.
    pub(in crate::node) fn expiry_clock(&self) -> SystemTime {
        time_of_day::now() + self.setback
    }

    /// Returns the suspend since the last call, if there was one.
    pub(in crate::node) fn check(&mut self) -> Option<Suspend> {
        let earlier_instant = mem::replace(&mut self.instant, Instant::now());
        let earlier_wall_clock = mem::replace(&mut self.wall_clock, time_of_day::now());
        // Reading the monotonic clock again keeps a stall between the two readings from counting as a suspend.
        let expected = earlier_wall_clock + earlier_instant.elapsed();
        // A clock that stays back for this long was fast before. Later steps forward are real, and must count again.
        if self.instant.duration_since(self.set_back_at) > RECORD_TTL {
            self.setback = Duration::ZERO;
        }

        match self.wall_clock.duration_since(expected) {
            Ok(missed) if missed >= MIN_STEP => {
                let aging = missed.saturating_sub(self.setback);
                self.setback = self.setback.saturating_sub(missed);
                Some(Suspend { missed, aging })
            }
            Err(step_back) if step_back.duration() >= MIN_STEP => {
                self.setback += step_back.duration();
                self.set_back_at = self.instant;
                None
            }
            _ => None,
        }
    }
}
