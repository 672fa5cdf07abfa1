//! Waiting for a time, or for at most a time.

use std::{future::pending, time::Duration};

use tokio::{
    select,
    time::{Instant, Interval, MissedTickBehavior, interval, sleep, sleep_until},
};

/// The number of steps in which a limit is waited for. Each step starts only when this program runs again.
const PARTS: u32 = 50;

/// Waits for something; forever if there is nothing to wait for.
pub(super) async fn or_never<T>(awaited: Option<impl Future<Output = T>>) -> T {
    match awaited {
        Some(awaited) => awaited.await,
        None => pending().await,
    }
}

/// Waits until something is due; forever if nothing is.
pub(super) async fn until(due: Option<Instant>) {
    or_never(due.map(sleep_until)).await;
}

/// Returns a timer that does not catch up on missed ticks.
pub(super) fn every(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Returns the result of `work`; none if it takes longer than `limit`.
///
/// The time in which this program did not run is left out. On a busy machine, or after sleep, a response that arrived in
/// time may still wait to be read when the clock says that it is late.
pub(super) async fn within<T>(limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    let is_over = async {
        for _ in 0..PARTS {
            sleep(limit / PARTS).await;
        }
    };
    select! {
        biased;
        done = work => Some(done),
        () = is_over => None,
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silence_is_over_when_the_limit_is() {
        let begun = tokio::time::Instant::now();
        assert_eq!(within(Duration::from_secs(10), std::future::pending::<()>()).await, None);
        assert_eq!(begun.elapsed(), Duration::from_secs(10));
    }

    #[tokio::test]
    async fn answer_after_a_standstill_is_in_time() {
        let limit = Duration::from_millis(100);
        let answer = async {
            thread::sleep(2 * limit); // nothing else runs meanwhile
            sleep(limit / PARTS).await;
        };
        assert_eq!(within(limit, answer).await, Some(()));
    }
}
