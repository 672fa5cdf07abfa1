//! Waits for conditions that no event announces, by polling them.

use std::{
    thread,
    time::{Duration, Instant},
};

use super::TEST_TIMEOUT;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits until `condition` holds. Panics with the failure message after [`TEST_TIMEOUT`].
#[track_caller]
pub(crate) fn wait_until(mut condition: impl FnMut() -> bool, failure_message: impl FnOnce() -> String) {
    let result = poll_for(TEST_TIMEOUT, || condition().then_some(()));
    assert!(result.is_some(), "timed out: {}", failure_message());
}

/// Like [`wait_until`], but lets other tasks run in the meantime.
pub(crate) async fn wait_until_async(mut condition: impl FnMut() -> bool, failure_message: impl FnOnce() -> String) {
    let deadline = Instant::now() + TEST_TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "timed out: {}", failure_message());
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Calls `probe` until it returns a value. Returns `None` if that takes longer than `limit`.
pub(crate) fn poll_for<T>(limit: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        let value = probe();
        if value.is_some() || Instant::now() >= deadline {
            return value;
        }
        thread::sleep(POLL_INTERVAL);
    }
}
