//! The path between two nodes, with its latency, loss and partitions.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering},
    task::{Context, Poll},
    time::Duration,
};

use tokio::time::sleep;

use super::{Multiaddr, NodeInstance, PathEnd, Paths};

/// The delay caused by the first loss of a write, which is TCP's minimum retransmission timeout on Linux.
const MIN_RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// The longest delay caused by a single loss, which is TCP's maximum retransmission timeout on Linux.
const MAX_RETRANSMISSION_TIMEOUT: Duration = Duration::from_secs(120);
/// How often one write can be lost. TCP would give up at this point, whereas a link delivers the write.
const MAX_RETRANSMISSIONS: u32 = 15;

/// The path of one connection, as seen from one of its ends.
#[derive(Debug)]
pub(super) struct Path {
    local: PathEnd,
    /// The node at the other end. Only the dialer knows it, and only if it belongs to this network.
    remote: Option<Arc<NodeInstance>>,
}

impl Path {
    /// Returns the path of an accepted connection.
    pub(super) fn inbound(local: &PathEnd) -> Self {
        Self { local: local.clone(), remote: None }
    }

    /// Returns the path to the node that currently uses `address`.
    pub(super) fn outbound(local: &PathEnd, address: &Multiaddr) -> Self {
        Self { local: local.clone(), remote: local.paths.instance_at(address) }
    }

    pub(super) fn paths(&self) -> &Paths {
        &self.local.paths
    }

    /// Returns whether the whole network is free of latency, loss, partitions and muted nodes.
    pub(super) fn is_unshaped(&self) -> bool {
        !self.paths().is_shaped()
    }

    /// Returns whether bytes written now would arrive without delay.
    pub(super) fn is_instant(&self) -> bool {
        let paths = self.paths();
        self.is_unshaped() || (paths.latency().is_zero() && paths.loss_percent() == 0 && !self.is_cut())
    }

    /// Returns whether a partition or a muted node stops traffic in both directions.
    pub(super) fn is_cut(&self) -> bool {
        let local = &self.local.instance;
        local.is_muted()
            || self.remote.as_ref().is_some_and(|remote| remote.is_muted() || remote.side() != local.side())
    }

    /// Returns whether writes from this end are held back indefinitely.
    pub(super) fn is_blocked(&self) -> bool {
        self.is_cut() || self.paths().loss_percent() == 100
    }

    /// Returns whether the other end is muted, and so will never send or receive anything again.
    pub(super) fn is_remote_muted(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.is_muted())
    }

    pub(super) fn is_local_muted(&self) -> bool {
        self.local.instance.is_muted()
    }

    /// Keeps the stream of a muted node open for as long as the network exists.
    pub(super) fn keep_open(&self, stream: impl std::any::Any + Send) {
        self.paths().shared.topology.lock().muted_streams.push(Box::new(stream));
    }

    /// Draws the delay for something sent now, including retransmissions.
    pub(super) fn sample_delay(&self, rng: &mut fastrand::Rng) -> Duration {
        self.paths().latency() + retransmission_delay(self.paths().loss_percent(), rng)
    }
}

/// Draws the total time that one write spends on retransmissions, with exponential backoff.
fn retransmission_delay(loss_percent: u8, rng: &mut fastrand::Rng) -> Duration {
    // Total loss blocks the path instead of delaying each write.
    if loss_percent >= 100 {
        return Duration::ZERO;
    }

    let mut delay = Duration::ZERO;
    let mut timeout = MIN_RETRANSMISSION_TIMEOUT;
    for _ in 0..MAX_RETRANSMISSIONS {
        if rng.u8(0..100) >= loss_percent {
            break;
        }
        delay += timeout;
        timeout = (timeout * 2).min(MAX_RETRANSMISSION_TIMEOUT);
    }
    delay
}

impl PathEnd {
    /// Waits for a dial to travel to `address`. The node there may be restarted in the meantime.
    pub(super) async fn wait_for_dial_arrival(&self, address: &Multiaddr) {
        let path = Path::outbound(self, address);
        if !path.is_instant() {
            sleep(path.sample_delay(&mut self.paths.fork_rng())).await;
            self.wait_until_unblocked(address).await;
        }
    }

    /// Waits for the result of a dial to travel back from `address`.
    pub(super) async fn wait_for_dial_reply(&self, address: &Multiaddr) {
        if !Path::outbound(self, address).is_instant() {
            sleep(self.paths.latency()).await;
            self.wait_until_unblocked(address).await;
        }
    }

    async fn wait_until_unblocked(&self, address: &Multiaddr) {
        let waiter = PathWaiter::new(&self.paths);
        poll_fn(|cx| waiter.poll_until(cx, || !Path::outbound(self, address).is_blocked())).await;
    }
}

/// Waits for a path to open. A waiter registers at most one waker, and removes it when dropped.
#[derive(Debug)]
pub(super) struct PathWaiter {
    paths: Paths,
    id: u64,
}

impl PathWaiter {
    pub(super) fn new(paths: &Paths) -> Self {
        Self { paths: paths.clone(), id: paths.shared.next_waiter_id.fetch_add(1, Ordering::Relaxed) }
    }

    /// Resolves if `is_open` returns `true`. Otherwise, the task is woken the next time any path changes.
    pub(super) fn poll_until(&self, cx: &Context<'_>, is_open: impl Fn() -> bool) -> Poll<()> {
        if is_open() {
            return Poll::Ready(());
        }

        // Drop the old waker outside the lock, because it may own the last reference to its task.
        let old_waker = self.paths.shared.wakers.lock().insert(self.id, cx.waker().clone());
        drop(old_waker);

        // The path may have opened before the waker was registered.
        if is_open() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Drop for PathWaiter {
    fn drop(&mut self) {
        // As in `poll_until`, the waker must be dropped outside the lock.
        let waker = self.paths.shared.wakers.lock().remove(&self.id);
        drop(waker);
    }
}
