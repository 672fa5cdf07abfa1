//! Lets the process see why a node has not exited yet, and stop it from waiting.

use std::fmt;

use tokio::sync::watch;

use crate::format::pluralize;

/// What keeps a node from exiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitWait {
    /// No peer has confirmed so many values yet.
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

/// Shared between a node and the code that waits for it.
#[derive(Clone, Default)]
pub struct ExitControl {
    wait: watch::Sender<Option<ExitWait>>,
    is_hurried: watch::Sender<bool>,
}

impl fmt::Debug for ExitControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExitControl").finish_non_exhaustive()
    }
}

impl ExitControl {
    /// Completes as soon as the node waits for its peers.
    pub async fn waiting(&self) -> ExitWait {
        let mut wait = self.wait.subscribe();
        loop {
            if let Some(wait) = *wait.borrow_and_update() {
                return wait;
            }
            // This cannot fail, because `self` has a sender.
            let _ = wait.changed().await;
        }
    }

    /// Makes the node give up on its peers. It still reports lost values and saves its records.
    pub fn hurry(&self) {
        self.is_hurried.send_replace(true);
    }

    pub(super) fn set_wait(&self, wait: Option<ExitWait>) {
        self.wait.send_replace(wait);
    }

    pub(super) async fn hurried(&self) {
        let _ = self.is_hurried.subscribe().wait_for(|is_hurried| *is_hurried).await;
    }
}
