//! Holds back what kad would do with a new connection until the node knows whether the peer belongs in its DHT.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::time::{Sleep, sleep};

/// A peer that neither responds to identify nor refuses it is admitted after half of a request's timeout.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether kad may send requests on a connection, and insert its peer into the routing table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum Screening {
    Admitted,
    /// Requests fail as if the peer did not support the protocol.
    Excluded,
}

pub(super) enum Admission {
    Pending(Pin<Box<Sleep>>),
    Decided(Screening),
}

impl Admission {
    pub(super) fn pending() -> Self {
        Self::Pending(Box::pin(sleep(IDENTIFY_TIMEOUT)))
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Screening> {
        match self {
            Self::Decided(verdict) => Poll::Ready(*verdict),
            Self::Pending(timeout) => timeout.as_mut().poll(cx).map(|()| Screening::Admitted),
        }
    }
}
