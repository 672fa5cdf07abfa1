//! The latest requests that this node has sent, or tried to send.

use std::{collections::VecDeque, time::Duration};

use crate::{
    dht::{Failure, Key, PeerId, Phase, QueryId, Reply, Rpc, RpcKind, Timestamp},
    state::push_bounded,
};

/// The number of requests to list. Older ones are only counted.
const MAX_LISTED: usize = 1_000;

/// A request to another peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentRequest {
    /// The sequence number among the observed requests. The first request has number 1.
    pub number: u64,
    /// When the request started, including any dial.
    pub at: Timestamp,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// The requested key. Some recordings do not contain it.
    pub key: Option<Key>,
    pub query: Option<QueryId>,
    pub status: SentStatus,
}

/// What has become of a [`SentRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SentStatus {
    Dialing,
    Waiting {
        sent_at: Timestamp,
    },
    /// An `ADD_PROVIDER` was sent. It has no response.
    Announced,
    Responded {
        /// The time from sending the request to receiving the response.
        response_time: Duration,
        /// The number of peers in the response.
        peer_count: usize,
        /// Set if the response contained a value or providers.
        reply: Option<Reply>,
    },
    Failed(Failure),
    /// kad dropped the request because its connection had closed.
    NotSent,
}

#[derive(Clone, Debug, Default)]
pub struct SentRequests {
    /// The requests, oldest first.
    entries: VecDeque<SentRequest>,
}

impl SentRequests {
    /// Returns the number of observed attempts, including those whose dial failed and those that are no longer listed.
    pub fn attempt_count(&self) -> u64 {
        self.entries.back().map_or(0, |request| request.number)
    }

    pub fn newest_first(&self) -> impl DoubleEndedIterator<Item = &SentRequest> + ExactSizeIterator {
        self.entries.iter().rev()
    }

    /// Returns the request with this sequence number, if it is listed.
    pub fn get(&self, number: u64) -> Option<&SentRequest> {
        let index = number.checked_sub(self.entries.front()?.number)?;
        self.entries.get(usize::try_from(index).ok()?)
    }

    pub(super) fn record(&mut self, rpc: &Rpc, now: Timestamp) {
        let is_same =
            |request: &SentRequest| request.query == rpc.query && request.kind == rpc.kind && request.peer == rpc.peer;
        let is_new = match rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => true,
            // A request can be dropped while its peer is being dialed, or redialed after its connection has closed.
            Phase::NotSent => self
                .newest_first()
                .find(|request| is_same(request))
                .is_none_or(|request| !matches!(request.status, SentStatus::Dialing | SentStatus::Waiting { .. })),
            _ => false,
        };
        if is_new {
            let request = SentRequest {
                number: self.attempt_count() + 1,
                at: now,
                peer: rpc.peer,
                kind: rpc.kind,
                key: None,
                query: rpc.query,
                status: SentStatus::Dialing,
            };
            push_bounded(&mut self.entries, request, MAX_LISTED);
        }

        let Some(request) = self.entries.iter_mut().rfind(|request| is_same(request)) else { return };
        if request.key.is_none() {
            request.key.clone_from(&rpc.key);
        }
        request.status = match &rpc.phase {
            Phase::Dialing => SentStatus::Dialing,
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => SentStatus::Announced,
            Phase::Asked { .. } => SentStatus::Waiting { sent_at: now },
            Phase::Answered { closer, .. } => {
                let sent_at = if let SentStatus::Waiting { sent_at } = request.status { sent_at } else { request.at };
                SentStatus::Responded { response_time: now.since(sent_at), peer_count: closer.len(), reply: rpc.reply }
            }
            Phase::Failed { failure } => SentStatus::Failed(failure.clone()),
            Phase::NotSent => SentStatus::NotSent,
        };
    }
}
