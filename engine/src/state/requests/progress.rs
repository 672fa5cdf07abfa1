//! The one state of an outgoing request, and the one way to advance it.

use std::time::Duration;

use crate::dht::{Failure, Phase, Reply, Rpc, RpcKind, Timestamp};

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SentStatus {
    Dialing,
    Waiting,
    /// An `ADD_PROVIDER` was sent. It has no response.
    Announced,
    Responded {
        /// The number of peers in the response.
        peer_count: usize,
        /// Set if the response contained a value or providers.
        reply: Option<Reply>,
    },
    /// The failure is boxed, because it is rare and has room for a peer ID.
    Failed(Box<Failure>),
    /// kad dropped the request because its connection had closed.
    NotSent,
}

/// How far an outgoing request has come.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Progress {
    pub status: SentStatus,
    /// When the request started, including any dial.
    pub started_at: Timestamp,
    was_dialed: bool,
    sent_at: Option<Timestamp>,
    ended_at: Option<Timestamp>,
}

impl Progress {
    pub(super) fn new(now: Timestamp) -> Self {
        Self { status: SentStatus::Dialing, started_at: now, was_dialed: false, sent_at: None, ended_at: None }
    }

    pub(super) fn advance(&mut self, rpc: &Rpc, now: Timestamp) {
        match rpc.phase {
            Phase::Dialing => self.was_dialed = true,
            Phase::Asked { .. } => self.sent_at = Some(now),
            Phase::Answered { .. } | Phase::Failed { .. } | Phase::NotSent => self.ended_at = Some(now),
        }
        self.status = match &rpc.phase {
            Phase::Dialing => SentStatus::Dialing,
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => SentStatus::Announced,
            Phase::Asked { .. } => SentStatus::Waiting,
            Phase::Answered { closer, .. } => SentStatus::Responded { peer_count: closer.len(), reply: rpc.reply },
            Phase::Failed { failure } => SentStatus::Failed(Box::new(failure.clone())),
            Phase::NotSent => SentStatus::NotSent,
        };
    }

    /// Returns whether a result is still to come.
    pub fn is_open(&self) -> bool {
        matches!(self.status, SentStatus::Dialing | SentStatus::Waiting)
    }

    pub fn is_sent(&self) -> bool {
        self.sent_at.is_some() || matches!(self.status, SentStatus::Responded { .. })
    }

    /// Returns how long the request has waited until `end`. That includes a dial only if the request was never sent.
    pub fn time_until(&self, end: Timestamp) -> Duration {
        end.since(self.sent_at.unwrap_or(self.started_at))
    }

    /// Returns how long the request has waited for its result, if it has one.
    pub fn time(&self) -> Option<Duration> {
        self.ended_at.map(|end| self.time_until(end))
    }

    /// Returns the time to connect, if the request needed a new connection.
    pub(super) fn connect_time(&self) -> Option<Duration> {
        self.sent_at.filter(|_| self.was_dialed).map(|sent_at| sent_at.since(self.started_at))
    }
}
