//! Detects when the program stops polling its swarm.
//!
//! kad makes no progress unless it is polled, but a viewer would still show a node that looks alive. The tap cannot
//! notice this itself, because it is not polled either. So the thread of each sink acts as a watchdog: when no events
//! arrive, it wakes the swarm's task and checks whether a poll follows.

use std::{
    io::{self, Write},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, RecvTimeoutError},
    },
    task::Waker,
    time::{Duration, Instant},
};

use crate::{LineBuffer, NodeEvent, SessionInfo, Timestamp, lock};

/// How long a sink waits for events before it wakes the swarm's task.
const WAKE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the program may go without polling, for example while it handles an event, before it counts as stalled.
const STALL_THRESHOLD: Duration = Duration::from_secs(3);

/// The state that the swarm's task shares with the threads that watch it.
pub(crate) struct PollMonitor {
    start: Instant,
    /// The time of the last recorded poll, in milliseconds since `start`.
    last_poll_millis: AtomicU64,
    waker: Mutex<Option<Waker>>,
    /// The session to report to a sink that opens during a stall, when the tap cannot take a snapshot.
    session: Mutex<Option<SessionInfo>>,
}

impl PollMonitor {
    pub(crate) fn new(start: Instant) -> Self {
        Self { start, last_poll_millis: AtomicU64::default(), waker: Mutex::default(), session: Mutex::default() }
    }

    pub(crate) fn record_poll(&self) {
        let millis = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.last_poll_millis.store(millis, Ordering::Relaxed);
    }

    pub(crate) fn register_waker(&self, waker: &Waker) {
        let mut registered = lock(&self.waker);
        if registered.as_ref().is_none_or(|registered| !registered.will_wake(waker)) {
            *registered = Some(waker.clone());
        }
    }

    /// Wakes the swarm's task.
    pub(crate) fn wake(&self) {
        // Waking can run the program's code, so the lock must be released first.
        let waker = lock(&self.waker).clone();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    pub(crate) fn set_session(&self, session: SessionInfo) {
        *lock(&self.session) = Some(session);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from(self.start.elapsed())
    }

    /// Returns how long the program has not polled. Polls are recorded only while there is a sink, so the time before
    /// `sink_opened_at` does not count.
    fn time_since_poll(&self, sink_opened_at: Instant) -> Duration {
        let last_poll = self.start + Duration::from_millis(self.last_poll_millis.load(Ordering::Relaxed));
        last_poll.max(sink_opened_at).elapsed()
    }

    /// Returns the event that starts a session, or `None` if the node's peer ID is not known yet.
    fn session_event(&self) -> Option<NodeEvent> {
        let session = lock(&self.session).clone()?;
        Some(NodeEvent::Session(SessionInfo { up: Some(self.start.elapsed()), ..session }))
    }
}

/// Copies chunks of lines to a sink until either end is closed.
///
/// While the program is stalled, and once more when it resumes, this also writes a [`NodeEvent::NotPolled`] line.
pub(crate) fn forward_lines(
    chunks: &Receiver<impl AsRef<[u8]>>,
    mut writer: impl Write,
    monitor: &PollMonitor,
) -> io::Result<()> {
    let opened_at = Instant::now();
    let mut session_written = false;
    let mut is_stalled = false;

    loop {
        match chunks.recv_timeout(WAKE_INTERVAL) {
            Ok(chunk) => {
                session_written = true;
                writer.write_all(chunk.as_ref())?;
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => monitor.wake(),
        }

        let time_since_poll = monitor.time_since_poll(opened_at);
        let was_stalled = is_stalled;
        is_stalled = time_since_poll >= STALL_THRESHOLD;
        if !was_stalled && !is_stalled {
            continue;
        }

        let mut lines = LineBuffer::default();
        if !session_written {
            let Some(session) = monitor.session_event() else { continue };
            lines.push_node_event(monitor.now(), &session);
            session_written = true;
        }
        let silence = if is_stalled { time_since_poll } else { Duration::ZERO };
        lines.push_node_event(monitor.now(), &NodeEvent::NotPolled { silence });
        writer.write_all(lines.bytes())?;
    }
}
