//! Gives the list of requests, and its counters, what no event of a query's request tells: kad's silent timeouts, and
//! the direct requests with which a query checks its peers.

use crate::{
    dht::{Direction, Failure, Key, PeerId, Phase, QueryId, Reply, Rpc, RpcKind, Timestamp},
    state::{
        Query, State,
        queries::query::{RequestId, Response},
    },
};

const TIMED_OUT: Phase = Phase::Failed { failure: Failure::TimedOut };

fn outbound(query: QueryId, peer: PeerId, kind: RpcKind, key: Option<Key>, phase: Phase) -> Rpc {
    Rpc { direction: Direction::Out, kind, phase, peer, key, query: Some(query), late: false, reply: None }
}

impl State {
    /// Fails the requests that a query's lookup has waited for in vain. This must precede anything that follows the end
    /// of the lookup, which would count them as not needed.
    pub(super) fn time_out_silent_requests(&mut self, query_id: QueryId, now: Timestamp) {
        let Some(query) = self.queries.get_mut(query_id).filter(|query| query.finished.is_none()) else { return };
        let Some(lookup) = query.lookups.last_mut() else { return };
        lookup.end_search_if_complete(now);
        let silent: Vec<PeerId> = lookup.silent_peers(now).map(|peer| peer.id).collect();
        for peer in silent {
            if let Some(kind) = self.requests.outbound.open_kind(query_id, peer) {
                self.peers.on_no_response(peer, now);
                query.on_timed_out(
                    self.requests.on_outbound_event(&outbound(query_id, peer, kind, None, TIMED_OUT), now),
                );
            }
        }
    }

    /// Lists the direct requests that follow a query which has just finished.
    pub(super) fn start_checks(&mut self, query_id: QueryId, now: Timestamp) {
        let Some(query) = self.queries.get(query_id).filter(|query| query.has_pending_checks()) else { return };
        for peer in &query.outcome.unconfirmed {
            let rpc = outbound(query_id, *peer, query.check_kind(), Some(query.key.clone()), Phase::Dialing);
            self.requests.on_outbound_event(&rpc, now);
        }
    }

    /// Advances the check that a direct request belongs to. Returns whether there is one.
    pub(super) fn advance_check(&mut self, rpc: &Rpc, now: Timestamp) -> bool {
        let is_checking = |query: &&Query| {
            query.has_pending_checks()
                && Some(&query.key) == rpc.key.as_ref()
                && self.requests.outbound.open_kind(query.id, rpc.peer) == Some(rpc.kind)
        };
        let Some(query) = self.queries.iter().find(is_checking) else { return false };
        let phase = match &rpc.phase {
            Phase::Asked { .. } => Phase::Asked { after_dial: true },
            phase => phase.clone(),
        };
        self.requests.on_outbound_event(&Rpc { query: Some(query.id), phase, ..rpc.clone() }, now);
        true
    }

    /// Ends the checks that are still open when their results arrive. One without a result was given up.
    pub(super) fn finish_checks(&mut self, query_id: QueryId, now: Timestamp) {
        let Some(query) = self.queries.get(query_id).filter(|query| !query.has_pending_checks()) else { return };
        for check in (0..).map_while(|index| query.report(RequestId::Check(index))) {
            if self.requests.outbound.open_kind(query_id, check.to) != Some(check.kind) {
                continue;
            }
            let answered = Phase::Answered { closer: Vec::new(), unroutable: 0 };
            let (phase, reply) = match check.response {
                Response::Failed(failure) => (Phase::Failed { failure }, None),
                Response::Value(_) | Response::OtherValue => (answered, Some(Reply::Value)),
                Response::Providers { count, .. } => (answered, Some(Reply::Providers(count))),
                Response::Peers { .. } => (answered, None),
                _ if query.check_of(&check.to).is_some() => (TIMED_OUT, None),
                // The check was canceled.
                _ => continue,
            };
            self.requests
                .on_outbound_event(&Rpc { reply, ..outbound(query_id, check.to, check.kind, None, phase) }, now);
        }
    }
}
