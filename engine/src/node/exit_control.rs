//! Lets the process see why a node has not exited yet, and stop it from waiting.

use std::{fmt, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::format::pluralize;

/// What keeps a node from exiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitWait {
    /// The number of values that no peer has confirmed yet.
    Handover(usize),
    /// Nothing would be lost, but some peer has yet to receive a message.
    SlowPeers,
}

impl fmt::Display for ExitWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handover(count) => write!(f, "waiting for a peer to take over {}", pluralize(*count, "value")),
            Self::SlowPeers => f.write_str("waiting for the last messages to reach slow peers"),
        }
    }
}

/// Shared between a node and the one task that waits for it.
#[derive(Clone, Default, Debug)]
pub struct ExitControl(Arc<Shared>);

#[derive(Default, Debug)]
struct Shared {
    wait: Mutex<Option<ExitWait>>,
    wait_changed: Notify,
    hurry: Notify,
}

impl ExitControl {
    /// Completes as soon as the node waits for its peers.
    pub async fn waiting(&self) -> ExitWait {
        loop {
            if let Some(wait) = *self.0.wait.lock() {
                return wait;
            }
            self.0.wait_changed.notified().await;
        }
    }

    /// Makes the node give up on its peers. It still reports lost values and saves its records.
    pub fn hurry(&self) {
        self.0.hurry.notify_one();
    }

    pub(super) fn set_wait(&self, wait: Option<ExitWait>) {
        *self.0.wait.lock() = wait;
        self.0.wait_changed.notify_one();
    }

    pub(super) async fn hurried(&self) {
        self.0.hurry.notified().await;
    }
}
