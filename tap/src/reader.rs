//! Reconstructs what kad is doing from the events that it exchanges with the swarm, without influencing it.
//!
//! When a query has to dial a peer before it can send a request, kad does not say which query the dial belongs to. It
//! does expose how many requests each query has made. So after each poll, the reader queues one [`UnsentRequest`] for
//! every increment of that count, and matches the next outgoing requests and dials against the queue:
//!
//! ```text
//!   kad.poll ─► num_requests of #7 grew by 2 ─► queue: #7 #7 ─► NotifyHandler takes one: the request was sent
//!                                                            └─► Dial takes one: the request waits for a connection
//! ```
//!
//! A dial that finds the queue empty is kad probing the oldest entry of a full bucket.
//!
//! The recipient of a request is predicted when it is queued (see [`Candidates`]), because responses that arrive before
//! the dial would change the prediction.

mod candidates;
mod incoming;
mod outgoing;
pub(crate) mod queries;
pub mod reason;
pub mod table;
pub(crate) mod translate;

use std::{
    collections::{HashMap, VecDeque},
    iter, mem,
};

use libp2p::{
    PeerId,
    kad::{self, QueryId, QueryResult, store::RecordStore},
    swarm::{ConnectionHandler, FromSwarm, ToSwarm, dial_opts::DialOpts},
};

use crate::{Direction, KadHandler, Key, Kind, Phase, Reply, Rpc, RpcKind, model::query::QueryCounts, push_bounded};
use candidates::Candidates;
use outgoing::{PendingRequest, RequestId, RequestState};
use translate::{IncomingRequest, answered_phase, outbound_request};

// libp2p does not export these two types, so they can only be named through the handler.
/// An event that kad sends to a connection handler.
pub type ToHandler = <KadHandler as ConnectionHandler>::FromBehaviour;
/// An event that a connection handler sends to kad.
pub type FromHandler = <KadHandler as ConnectionHandler>::ToBehaviour;

/// The number of provide queries that are remembered for late failures. This covers the last few seconds.
const MAX_RECENT_PROVIDES: usize = 100;

/// Something that the tap has observed.
#[derive(Debug)]
pub enum Report {
    /// A query started. `known` lists the peers that its lookup starts from, closest first.
    Started { id: QueryId, kind: Kind, key: Key, known: Vec<PeerId> },
    /// A bootstrap began its next lookup, or a query finished its lookup and began to send its record.
    NextPhase(QueryId),
    /// A message was sent or received, or a request failed. `rpc.query` is not set; use kad's `id` instead.
    Rpc { id: Option<QueryId>, rpc: Rpc },
    /// A query ended, and all of its requests have been sent.
    Ended(QueryEnd),
}

/// A finished query.
#[derive(Debug)]
pub struct QueryEnd {
    pub id: QueryId,
    /// The number of requests, successes and failures over all phases, as counted by kad.
    pub counts: [u32; 3],
    /// This is `None` for automatic queries that kad ends without an event.
    pub result: Option<QueryResult>,
}

/// A query that is in progress.
pub(crate) struct ActiveQuery {
    pub(crate) kind: Kind,
    /// The target of the current phase. It changes with each lookup of a bootstrap.
    pub(crate) key: Key,
    /// The peers that the first lookup started from, closest first.
    pub(crate) initial_peers: Vec<PeerId>,
    /// The number of requests that have been queued as [`UnsentRequest`]s so far.
    queued_requests: u32,
    /// The totals of the finished phases. kad restarts its counts at zero in each phase.
    earlier_counts: QueryCounts,
    /// The index of the current lookup or store phase.
    phase: u32,
    /// Whether the current phase has finished, in which case kad ignores further responses.
    phase_finished: bool,
    /// The kind of request that the current phase sends.
    request_kind: RpcKind,
    candidates: Candidates,
}

/// A request that kad has counted, but has not yet passed to the swarm.
struct UnsentRequest {
    query: QueryId,
    predicted_peer: Option<PeerId>,
}

/// Turns the events that pass between kad and the swarm into [`Report`]s.
#[derive(Default)]
pub(crate) struct Reader {
    local_peer: Option<PeerId>,
    queries: HashMap<QueryId, ActiveQuery>,
    unsent: VecDeque<UnsentRequest>,
    pending: HashMap<RequestId, PendingRequest>,
    /// Queries that have ended, but are not reported until their last request has been sent.
    ending: Vec<QueryEnd>,
    /// The latest queries that sent an `ADD_PROVIDER`. Such a request has no response, but it can still fail later.
    recent_provides: VecDeque<QueryId>,
    /// Incoming requests that kad has not responded to yet, oldest first.
    incoming_requests: VecDeque<IncomingRequest>,
    /// Incoming `ADD_PROVIDER` requests whose result kad has not reported yet, oldest first. This stays empty if
    /// `can_read_store` is set.
    incoming_announcements: VecDeque<IncomingRequest>,
    /// Whether the result of a `PUT_VALUE` has been reported, but its response has not been sent yet.
    put_already_reported: bool,
    /// Whether the result of an `ADD_PROVIDER` can be looked up in the store, instead of waiting for kad's event.
    can_read_store: bool,
    reports: Vec<Report>,
}

impl Reader {
    /// Creates a reader for one of kadscope's own nodes, whose store can be read at any time.
    pub(crate) fn with_store_access(local_peer: Option<PeerId>) -> Self {
        Self { local_peer, can_read_store: true, ..Self::default() }
    }

    /// Creates a reader for a node that may already be running queries. Their earlier requests remain unknown.
    pub(crate) fn attach<S: RecordStore + Send + 'static>(
        local_peer: Option<PeerId>,
        kad: &mut kad::Behaviour<S>,
    ) -> Self {
        let mut reader = Self { local_peer, ..Self::default() };
        reader.sync_queries(kad);
        reader.unsent.clear();
        // The snapshot already covers the running queries.
        reader.reports.clear();
        reader
    }

    pub(crate) fn take_reports(&mut self) -> Vec<Report> {
        mem::take(&mut self.reports)
    }

    pub(crate) fn active_queries(&self) -> impl Iterator<Item = (QueryId, &ActiveQuery)> {
        self.queries.iter().map(|(id, query)| (*id, query))
    }

    /// Returns the key that a running query is currently looking up.
    pub(crate) fn current_key(&self, id: QueryId) -> Option<&Key> {
        self.queries.get(&id).map(|query| &query.key)
    }

    pub(crate) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    pub(crate) fn mark_phase_finished(&mut self, id: QueryId) {
        if let Some(query) = self.queries.get_mut(&id) {
            query.phase_finished = true;
        }
    }

    /// Handles an event that polling kad has returned.
    pub(crate) fn on_poll_ready<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        event: &ToSwarm<kad::Event, ToHandler>,
    ) {
        // This must come first, because the poll that makes new requests also returns the first of them.
        self.sync_queries(kad);

        match event {
            ToSwarm::GenerateEvent(kad::Event::OutboundQueryProgressed { id, result, stats, step }) => {
                self.on_query_progress(kad, *id, result, stats.into(), step);
            }
            ToSwarm::GenerateEvent(kad::Event::InboundRequest { request }) => self.on_request_handled(request),
            ToSwarm::NotifyHandler { peer_id, event, .. } => self.on_notify_handler(*peer_id, event),
            ToSwarm::Dial { opts } => self.on_dial(opts),
            _ => {}
        }
        self.report_ended_queries();
    }

    /// Handles kad running out of work. Requests that are still unsent at this point will never be sent, and any query
    /// that kad no longer lists has ended without an event.
    pub(crate) fn on_poll_pending<S: RecordStore + Send + 'static>(&mut self, kad: &kad::Behaviour<S>) {
        self.unsent.clear();
        self.report_refused_announcements();

        for (&id, query) in &self.queries {
            if kad.query(&id).is_none() && self.ending.iter().all(|end| end.id != id) {
                let counts = QueryCounts { requests: query.queued_requests, ..QueryCounts::default() };
                self.ending.push(QueryEnd { id, counts: counts.into(), result: None });
            }
        }
        self.report_ended_queries();
    }

    fn on_query_progress<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        id: QueryId,
        result: &QueryResult,
        counts: QueryCounts,
        step: &kad::ProgressStep,
    ) {
        if !self.queries.contains_key(&id) {
            // The query started and ended within a single poll.
            let (kind, key) = translate::kind_and_key_from_result(result);
            self.track_query(kad, id, kind, key, RpcKind::FindNode);
        }

        if step.last {
            self.on_query_end(id, result, counts);
        } else if matches!(result, QueryResult::Bootstrap(_))
            && let Some(query) = self.queries.get_mut(&id)
        {
            query.earlier_counts += counts;
        }
    }

    fn on_query_end(&mut self, id: QueryId, result: &QueryResult, mut counts: QueryCounts) {
        let is_provide = translate::is_provide(result);
        if is_provide {
            // Any dials that are still in progress belong to the finished lookup.
            self.abandon_dials(id);
        }
        let Some(query) = self.queries.get_mut(&id) else { return };

        // Responses to the lookup are late from now on. A provide query has yet to send its announcements, which count
        // as a new phase.
        if is_provide {
            query.phase += 1;
        } else {
            query.phase_finished = true;
        }

        // kad adds up the counts of a lookup and its store phase, but not those of a bootstrap's lookups.
        if matches!(result, QueryResult::Bootstrap(_)) {
            counts += query.earlier_counts;
        }

        if is_provide && counts.requests > query.queued_requests {
            query.request_kind = RpcKind::AddProvider;
            query.candidates.start_store_phase();
        }
        for _ in query.queued_requests..counts.requests {
            let predicted_peer = query.candidates.contact_next();
            self.unsent.push_back(UnsentRequest { query: id, predicted_peer });
        }
        query.queued_requests = counts.requests;

        self.ending.push(QueryEnd { id, counts: counts.into(), result: Some(result.clone()) });
    }

    /// Handles kad sending a request or a response to a connected peer.
    fn on_notify_handler(&mut self, peer: PeerId, event: &ToHandler) {
        let Some((query, kind, key)) = outbound_request(event) else {
            self.on_response_sent(peer, event);
            return;
        };

        // If the prediction was wrong, any unsent request of the same query will do.
        let index = self
            .unsent
            .iter()
            .position(|unsent| unsent.query == query && unsent.predicted_peer == Some(peer))
            .or_else(|| self.unsent.iter().position(|unsent| unsent.query == query));
        if let Some(index) = index {
            self.unsent.remove(index);
        }

        let request = RequestId { query, peer, kind };
        self.report_new_request(request, key, Phase::Asked { after_dial: false });
        if kind != RpcKind::AddProvider {
            self.track_request(request, RequestState::Sent);
        } else if !self.recent_provides.contains(&query) {
            push_bounded(&mut self.recent_provides, query, MAX_RECENT_PROVIDES);
        }
    }

    /// Handles kad dialing a peer, either to send a request or to probe the oldest entry of a bucket.
    fn on_dial(&mut self, opts: &DialOpts) {
        let Some(peer) = opts.get_peer_id() else { return };

        // If no prediction matches, the dial is attributed to the oldest unsent request.
        let index = self.unsent.iter().position(|unsent| unsent.predicted_peer == Some(peer)).unwrap_or(0);
        let Some(unsent) = self.unsent.remove(index) else { return };
        let Some(query) = self.queries.get(&unsent.query) else { return };

        let request = RequestId { query: unsent.query, peer, kind: query.request_kind };
        self.report_new_request(request, query.key.clone(), Phase::Dialing);
        self.track_request(request, RequestState::Dialing);
    }

    fn report_new_request(&mut self, request: RequestId, key: Key, phase: Phase) {
        let rpc = Rpc {
            direction: Direction::Out,
            kind: request.kind,
            phase,
            peer: request.peer,
            key: Some(key),
            query: None,
            late: false,
            reply: None,
        };
        self.reports.push(Report::Rpc { id: Some(request.query), rpc });
    }

    /// Handles an event from a connection handler. This must be called before kad sees the event.
    pub(crate) fn on_handler_event(&mut self, peer: PeerId, event: &FromHandler) {
        match event {
            FromHandler::FindNodeRes { closer_peers, query_id } => {
                self.on_response(*query_id, peer, RpcKind::FindNode, answered_phase(closer_peers), None);
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, query_id } => {
                // kad continues the lookup with the providers as well, except for those that have no address.
                let reachable_providers = provider_peers.iter().filter(|provider| !provider.multiaddrs.is_empty());
                let phase = answered_phase(closer_peers.iter().chain(reachable_providers));
                let reply = (!provider_peers.is_empty()).then_some(Reply::Providers(provider_peers.len()));
                self.on_response(*query_id, peer, RpcKind::GetProviders, phase, reply);
            }
            FromHandler::GetRecordRes { closer_peers, query_id, record } => {
                let reply = record.is_some().then_some(Reply::Value);
                self.on_response(*query_id, peer, RpcKind::GetValue, answered_phase(closer_peers), reply);
            }
            FromHandler::PutRecordRes { query_id, .. } => {
                self.on_response(*query_id, peer, RpcKind::PutValue, answered_phase(iter::empty()), None);
            }
            FromHandler::QueryError { error, query_id } => {
                self.on_request_error(*query_id, peer, reason::from_request_error(error));
            }
            FromHandler::FindNodeReq { .. }
            | FromHandler::GetProvidersReq { .. }
            | FromHandler::GetRecord { .. }
            | FromHandler::PutRecord { .. }
            | FromHandler::AddProvider { .. }
            | FromHandler::ProtocolConfirmed { .. }
            | FromHandler::ProtocolNotSupported { .. } => {}
        }
    }

    /// Handles a swarm event. This must be called after kad has seen the event.
    pub(crate) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        if let Some((peer, failure)) = translate::lost_peer(event) {
            self.on_peer_lost(peer, &failure);
        }
    }
}
