//! Deadlines, which turn a wait that would never end into a failed test.

use std::{
    backtrace::Backtrace,
    fmt::Display,
    thread,
    time::{Duration, Instant},
};

use super::test_timeout;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The time at which a wait fails. A loop creates it once, before its first iteration.
#[derive(Clone, Copy)]
pub(crate) struct Deadline(Instant);

impl Deadline {
    /// Starts a wait of at most [`test_timeout`].
    pub(crate) fn start() -> Self {
        Self::after(test_timeout())
    }

    pub(crate) fn after(limit: Duration) -> Self {
        Self(Instant::now() + limit)
    }

    pub(crate) fn remaining(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    /// Fails the test if the deadline has passed. `last_seen` describes what happened instead.
    pub(crate) fn check<D: Display>(self, last_seen: impl FnOnce() -> D) {
        if self.remaining().is_zero() {
            time_out(last_seen());
        }
    }

    /// Awaits a future. Unlike tokio's `timeout`, this returns `None` after the deadline even if the future is ready.
    pub(crate) async fn run<T>(self, future: impl Future<Output = T>) -> Option<T> {
        let remaining = self.remaining();
        if remaining.is_zero() {
            return None;
        }
        tokio::time::timeout(remaining, future).await.ok()
    }
}

/// Fails the test, and lists the lines that were waiting. `#[track_caller]` cannot do that through `async` helpers.
pub(crate) fn time_out(last_seen: impl Display) -> ! {
    let backtrace = Backtrace::force_capture().to_string().replace('\\', "/");
    let callers: Vec<&str> = backtrace
        .lines()
        .filter_map(|line| Some(&line[line.find("tests/suite/")?..]))
        .filter(|line| !line.starts_with("tests/suite/common/wait.rs"))
        .collect();
    panic!("timed out at {}\n{last_seen}", callers.join("\n  called from "));
}

/// Awaits a future for at most [`test_timeout`].
pub(crate) async fn within_deadline<T>(description: &str, future: impl Future<Output = T>) -> T {
    Deadline::start().run(future).await.unwrap_or_else(|| time_out(format!("waited for {description}")))
}

/// Polls a condition that no event announces.
pub(crate) fn wait_until(mut condition: impl FnMut() -> bool, failure_message: impl FnOnce() -> String) {
    if poll_for(test_timeout(), || condition().then_some(())).is_none() {
        time_out(failure_message());
    }
}

/// Like [`wait_until`], but lets other tasks run in the meantime.
pub(crate) async fn wait_until_async(mut condition: impl FnMut() -> bool, failure_message: impl Fn() -> String) {
    let deadline = Deadline::start();
    while !condition() {
        deadline.check(&failure_message);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Calls `probe` until it returns a value. Returns `None` if that takes longer than `limit`.
pub(crate) fn poll_for<T>(limit: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Deadline::after(limit);
    loop {
        let value = probe();
        if value.is_some() || deadline.remaining().is_zero() {
            return value;
        }
        thread::sleep(POLL_INTERVAL);
    }
}
