//! Tracks outgoing requests until they get a response or fail.

use libp2p::{
    PeerId,
    kad::{self, QueryId, store::RecordStore},
};

use super::{Reader, Report};
use crate::{Direction, Failure, Phase, Reply, Rpc, RpcKind};

/// Identifies an outgoing request. The kind is included because a query can send its record to a peer whose response
/// to the lookup is still outstanding.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct RequestId {
    pub(super) query: QueryId,
    pub(super) peer: PeerId,
    pub(super) kind: RpcKind,
}

/// An outgoing request that is waiting for a connection or for a response.
pub(super) struct PendingRequest {
    state: RequestState,
    /// The phase of the query that made the request. kad ignores responses that arrive after this phase has finished.
    query_phase: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RequestState {
    /// The request is waiting for a connection.
    Dialing,
    /// The request was sent over an existing connection.
    Sent,
    /// The request was sent over a connection that was opened for it.
    SentAfterDial,
}

/// Whether the phase that made a request was still running when something happened to the request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timing {
    InTime,
    Late,
}

impl Reader {
    /// Returns the pending requests to `peer` that belong to the current phase of their query.
    pub(crate) fn awaited_requests(&self, peer: PeerId) -> Vec<(QueryId, RpcKind)> {
        self.pending
            .iter()
            .filter(|(request, _)| request.peer == peer)
            .filter(|(request, pending)| self.current_phase(request.query) == Some(pending.query_phase))
            .map(|(request, _)| (request.query, request.kind))
            .collect()
    }

    /// Returns the kind of the pending request from `query` to `peer`. If there are several, a request from the query's
    /// current phase is preferred.
    pub(crate) fn pending_request_kind(&self, query: QueryId, peer: PeerId) -> Option<RpcKind> {
        let current_phase = self.current_phase(query);
        self.pending
            .iter()
            .filter(|(request, _)| request.query == query && request.peer == peer)
            .max_by_key(|(_, pending)| Some(pending.query_phase) == current_phase)
            .map(|(request, _)| request.kind)
    }

    fn current_phase(&self, id: QueryId) -> Option<u32> {
        self.queries.get(&id).map(|query| query.phase)
    }

    pub(super) fn track_request(&mut self, request: RequestId, state: RequestState) {
        let query_phase = self.current_phase(request.query).unwrap_or(0);
        self.pending.insert(request, PendingRequest { state, query_phase });
    }

    /// Reports the requests that were waiting for this connection as sent. kad passes them straight to the new handler,
    /// but only if their query is still running.
    pub(crate) fn on_connection_established<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        peer: PeerId,
    ) {
        let mut sent = Vec::new();
        for (request, pending) in &mut self.pending {
            if request.peer == peer && pending.state == RequestState::Dialing && kad.query(&request.query).is_some() {
                pending.state = RequestState::SentAfterDial;
                sent.push(*request);
            }
        }

        for request in sent {
            let timing = if self.queries.contains_key(&request.query) { Timing::InTime } else { Timing::Late };
            self.report_update(request, Phase::Asked { after_dial: true }, None, timing);
        }
    }

    /// Fails all pending requests to a peer that could not be dialed, or whose last connection has closed.
    pub(super) fn on_peer_lost(&mut self, peer: PeerId, failure: &Failure) {
        let requests: Vec<RequestId> = self.pending.keys().filter(|request| request.peer == peer).copied().collect();
        for request in requests {
            self.fail_request(request, failure.clone());
        }
        self.report_ended_queries();
    }

    /// Handles a response.
    ///
    /// kad does not check that the kind of a response matches the request. A lookup accepts a response of any kind, but
    /// only a `PUT_VALUE` response confirms that a value was stored.
    pub(super) fn on_response(
        &mut self,
        query: QueryId,
        peer: PeerId,
        response_kind: RpcKind,
        phase: Phase,
        reply: Option<Reply>,
    ) {
        let mut request = RequestId { query, peer, kind: response_kind };
        if !self.pending.contains_key(&request)
            && let Some(request_kind) = self.pending_request_kind(query, peer)
        {
            request.kind = request_kind;
        }

        if request.kind == RpcKind::PutValue && response_kind != RpcKind::PutValue {
            self.fail_request(request, Failure::WrongMessage);
        } else {
            self.complete_request(request, phase, reply);
        }
    }

    /// Handles a failed request. kad names only the query and the peer, so the kind of the request has to be inferred.
    pub(super) fn on_request_error(&mut self, query: QueryId, peer: PeerId, failure: Failure) {
        let kind = match self.pending_request_kind(query, peer) {
            Some(kind) => kind,
            // An `ADD_PROVIDER` has no response, so it is the only request that is sent without becoming pending.
            None if self.recent_provides.contains(&query) => RpcKind::AddProvider,
            // The request was sent before this reader existed.
            None => return,
        };
        self.fail_request(RequestId { query, peer, kind }, failure);
    }

    fn fail_request(&mut self, request: RequestId, failure: Failure) {
        self.complete_request(request, Phase::Failed { failure }, None);
    }

    /// Reports a response or a failure. `reply` describes what a response contained besides closer peers.
    fn complete_request(&mut self, request: RequestId, phase: Phase, reply: Option<Reply>) {
        let pending = self.pending.remove(&request);
        let Some(query) = self.queries.get_mut(&request.query) else {
            self.report_update(request, phase, reply, Timing::Late);
            return;
        };
        let Some(pending) = pending else {
            // The request was already reported as failed, when another dial to the same peer failed.
            return;
        };
        if pending.query_phase != query.phase || query.phase_finished {
            self.report_update(request, phase, reply, Timing::Late);
            return;
        }

        if let Phase::Answered { closer, .. } = &phase {
            query.candidates.mark_responded(request.peer);
            query.candidates.add_peers(closer.iter().filter(|peer| Some(**peer) != self.local_peer));
        }
        self.report_update(request, phase, reply, Timing::InTime);
    }

    fn report_update(&mut self, request: RequestId, phase: Phase, reply: Option<Reply>, timing: Timing) {
        let rpc = Rpc {
            direction: Direction::Out,
            kind: request.kind,
            phase,
            peer: request.peer,
            key: self.current_key(request.query).cloned(),
            query: None,
            late: timing == Timing::Late,
            reply,
        };
        self.reports.push(Report::Rpc { id: Some(request.query), rpc });
    }

    /// Reports the requests of `query` that are still waiting for a connection as not sent. kad discards them when
    /// their phase ends.
    pub(super) fn abandon_dials(&mut self, query: QueryId) {
        let abandoned: Vec<_> = self
            .pending
            .extract_if(|request, pending| request.query == query && pending.state == RequestState::Dialing)
            .collect();
        for (request, _) in abandoned {
            self.report_update(request, Phase::NotSent, None, Timing::Late);
        }
    }

    /// Reports the ended queries that have no unsent requests left.
    pub(super) fn report_ended_queries(&mut self) {
        let has_unsent = |query| self.unsent.iter().any(|unsent| unsent.query == query);
        let ended: Vec<_> = self.ending.extract_if(.., |end| !has_unsent(end.id)).collect();
        for end in ended {
            let id = end.id;
            self.queries.remove(&id);
            self.reports.push(Report::Ended(end));
            self.abandon_dials(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::kad::{RecordKey, store::MemoryStore};

    use super::*;

    #[test]
    fn failure_of_request_sent_before_attaching_is_not_reported() {
        let local_peer = PeerId::random();
        let remote_peer = PeerId::random();
        let mut kad = kad::Behaviour::new(local_peer, MemoryStore::new(local_peer));
        let query = kad.get_record(RecordKey::new(b"greeting"));
        let mut reader = Reader::attach(None, &mut kad);

        // One failure arrives while the query is running, and another after it has ended.
        reader.on_request_error(query, remote_peer, Failure::TimedOut);
        reader.queries.clear();
        reader.on_request_error(query, remote_peer, Failure::TimedOut);

        let reports = reader.take_reports();
        assert!(reports.is_empty(), "unexpected reports: {reports:?}");
    }
}
