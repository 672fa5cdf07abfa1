//! Helpers for optional deadlines, intervals and timeouts.

use std::{future::pending, time::Duration};

use tokio::{
    select,
    time::{Instant, Interval, MissedTickBehavior, interval, sleep, sleep_until},
};

/// The number of sleeps that a timeout is divided into. A stall of the process uses up at most one of them.
const TIMEOUT_STEPS: u32 = 50;

/// Awaits `future`, or never completes if it is `None`.
pub(super) async fn await_if_some<T>(future: Option<impl Future<Output = T>>) -> T {
    match future {
        Some(future) => future.await,
        None => pending().await,
    }
}

/// Sleeps until `deadline`, or forever if it is `None`.
pub(super) async fn sleep_until_some(deadline: Option<Instant>) {
    await_if_some(deadline.map(sleep_until)).await;
}

/// Returns a timer that does not catch up on missed ticks.
pub fn delaying_interval(period: Duration) -> Interval {
    let mut timer = interval(period);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}

/// Sleeps for `duration`, not counting time during which the process was not running.
pub(super) async fn lenient_sleep(duration: Duration) {
    for _ in 0..TIMEOUT_STEPS {
        sleep(duration / TIMEOUT_STEPS).await;
    }
}

/// Runs `future` with a timeout, and returns `None` if it takes longer than `limit`.
///
/// Unlike [`tokio::time::timeout`], this does not count time during which the process was not running. On a busy
/// machine or after a suspend, a response that arrived in time may still be unread when the deadline has passed.
pub(super) async fn lenient_timeout<T>(limit: Duration, future: impl Future<Output = T>) -> Option<T> {
    select! {
        biased;
        output = future => Some(output),
        () = lenient_sleep(limit) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn times_out_exactly_at_the_limit() {
        let start = tokio::time::Instant::now();
        assert_eq!(lenient_timeout(Duration::from_secs(10), std::future::pending::<()>()).await, None);
        assert_eq!(start.elapsed(), Duration::from_secs(10));
    }

    #[tokio::test]
    async fn stalled_runtime_does_not_cause_a_timeout() {
        let limit = Duration::from_millis(100);
        let response = async {
            thread::sleep(2 * limit); // blocks the whole runtime
            sleep(limit / TIMEOUT_STEPS).await;
        };
        assert_eq!(lenient_timeout(limit, response).await, Some(()));
    }
}
