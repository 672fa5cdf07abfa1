//! Tracks which viewer has paused the queries.
//!
//! Without this, a viewer that pauses the queries and then disconnects would leave them paused for everyone.

use std::time::{Duration, Instant};

use super::socket::ViewerId;

/// How long a viewer has to reconnect before the queries that it paused are resumed.
const RECONNECT_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The viewer that has paused the queries, and the state of its connection.
#[derive(Default)]
pub(super) struct PauseOwner {
    /// The viewer is `None` if a script has paused the queries. They then stay paused when the script ends.
    viewer: Option<ViewerId>,
    /// A viewer can have several connections, because it may reconnect before the old one is known to be lost.
    connection_count: usize,
    disconnected_at: Option<Instant>,
}

impl PauseOwner {
    pub(super) fn new(viewer: Option<ViewerId>) -> Self {
        Self { viewer, connection_count: 1, disconnected_at: None }
    }

    pub(super) fn on_connected(&mut self, viewer: &ViewerId) {
        if self.is_owner(viewer) {
            self.connection_count += 1;
            self.disconnected_at = None;
        }
    }

    pub(super) fn on_disconnected(&mut self, viewer: &ViewerId) {
        if self.is_owner(viewer) {
            self.connection_count = self.connection_count.saturating_sub(1);
            self.disconnected_at = (self.connection_count == 0).then(Instant::now);
        }
    }

    /// Removes and returns the viewer if it has been disconnected for the whole grace period.
    pub(super) fn take_if_gone(&mut self) -> Option<ViewerId> {
        self.disconnected_at.take_if(|at| at.elapsed() >= RECONNECT_GRACE_PERIOD)?;
        self.viewer.take()
    }

    fn is_owner(&self, viewer: &ViewerId) -> bool {
        self.viewer.as_ref().is_some_and(|owner| owner.is_same_viewer(viewer))
    }
}
