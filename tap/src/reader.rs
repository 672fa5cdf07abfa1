//! Finds out what kad does, from the events that pass between it and the swarm. kad is only read.
//!
//! kad does not say which peer a query contacts when it has to dial first. It does say, in order, how many requests
//! each query has made. So after each poll, the growth of that number puts as many *tags* of the query in a queue, and
//! the next outgoing requests take them:
//!
//! ```text
//!   kad.poll ─► num_requests grew by 2 ─► tags: #7 #7 ─► NotifyHandler takes one: asked
//!                                                    └─► Dial takes one: dialing (no tag left: a bucket's probe)
//! ```
//!
//! A tag also notes the peer that its query contacts next at that moment (`candidates`), because responses that arrive
//! before the dial change it.

mod candidates;
mod open;
pub(crate) mod queries;
mod served;
pub(crate) mod translate;

use std::collections::{HashMap, VecDeque};

use libp2p::{
    PeerId,
    kad::{self, QueryId, QueryResult, store::RecordStore},
    swarm::{ConnectionHandler, FromSwarm, ToSwarm, dial_opts::DialOpts},
};

use crate::{Direction, KadHandler, Key, Kind, Phase, Reply, Rpc, RpcKind, push_latest, reason};
use candidates::Candidates;
use open::{Open, Progress};
use translate::{closer, counts, is_provide, outbound, purpose_of_result, sum};

/// What kad sends to the handler of a connection, and receives from it. libp2p names neither type.
pub type ToHandler = <KadHandler as ConnectionHandler>::FromBehaviour;
pub type FromHandler = <KadHandler as ConnectionHandler>::ToBehaviour;

/// Queries kept that announced this node: those of the last seconds.
const MAX_ANNOUNCED: usize = 100;

/// What the tap has read.
#[derive(Debug)]
pub enum Report {
    /// A query started. `known` are the peers that its lookup starts with, closest first.
    Started { id: QueryId, kind: Kind, key: Key, known: Vec<PeerId> },
    /// The next lookup of a bootstrap began, or what the query stores is being sent.
    NextPhase(QueryId),
    /// A message was sent or received, or a request failed. Its `query` is not set: kad's number of it is `id`.
    Rpc { id: Option<QueryId>, rpc: Rpc },
    /// A query ended, and its last request has left.
    Ended(QueryEnd),
}

/// A finished query. The counts are kad's own, over all phases. `result` is none for automatic queries that kad ends
/// silently.
#[derive(Debug)]
pub struct QueryEnd {
    pub id: QueryId,
    pub counts: [u32; 3],
    pub result: Option<QueryResult>,
}

/// A query in flight.
struct Active {
    kind: Kind,
    /// The peers that its lookup started with.
    known: Vec<PeerId>,
    /// Requests that have received a tag.
    tagged: u32,
    /// kad's counts of the finished phases; kad starts from zero in each phase.
    before: [u32; 3],
    /// The number of the current lookup or store phase.
    phase: u32,
    /// Whether this phase was ended: kad ignores what arrives now.
    is_ended: bool,
    request: RpcKind,
    key: Key,
    candidates: Candidates,
}

#[derive(Default)]
pub(crate) struct Reader {
    /// This node's peer ID, if it is known.
    me: Option<PeerId>,
    active: HashMap<QueryId, Active>,
    /// Requests that kad has made and that have not left, each with the peer it goes to.
    tags: VecDeque<(QueryId, Option<PeerId>)>,
    open: HashMap<(QueryId, PeerId, RpcKind), Open>,
    /// Finished queries whose last request has not left yet.
    ending: Vec<QueryEnd>,
    /// The last queries that announced this node: their requests have no response, but may fail later.
    announced: VecDeque<QueryId>,
    /// Requests from other peers that kad has not answered yet, oldest first.
    asking: VecDeque<(PeerId, RpcKind, Key)>,
    /// Announcements of other peers whose result kad has not reported yet, oldest first. Not used if the store may be
    /// read.
    announcing: VecDeque<(PeerId, Key)>,
    /// Whether the result of a `PUT_VALUE` is reported, and only its response has yet to be sent.
    is_put_reported: bool,
    /// Whether the store shows the result of an announcement. Otherwise kad's next event does.
    reads_store: bool,
    reports: Vec<Report>,
}

impl Reader {
    /// Returns a reader for a node of kadscope, whose store can be read at any time.
    pub(crate) fn of_own_node(me: Option<PeerId>) -> Self {
        Self { me, reads_store: true, ..Self::default() }
    }

    /// Returns a reader that starts while queries run. Nothing is known of their earlier requests.
    pub(crate) fn of_running<S: RecordStore + Send + 'static>(me: Option<PeerId>, kad: &mut kad::Behaviour<S>) -> Self {
        let mut reader = Self { me, ..Self::default() };
        reader.walk(kad);
        reader.tags.clear();
        reader.reports.clear(); // they are part of the snapshot
        reader
    }

    /// Takes the reports so far.
    pub(crate) fn reports(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }

    /// Returns the running queries, each with the peers closest to its key that were known at its start.
    pub(crate) fn running(&self) -> impl Iterator<Item = (QueryId, Kind, Key, Vec<PeerId>)> {
        self.active.iter().map(|(id, active)| (*id, active.kind, active.key.clone(), active.known.clone()))
    }

    /// Returns the key that a running query looks for at present.
    pub(crate) fn key(&self, id: QueryId) -> Option<&Key> {
        self.active.get(&id).map(|active| &active.key)
    }

    /// Returns whether kad has made requests that have not left.
    pub(crate) fn has_unsent(&self) -> bool {
        !self.tags.is_empty()
    }

    /// Notes that the current phase of a query was ended.
    pub(crate) fn finished(&mut self, id: QueryId) {
        if let Some(active) = self.active.get_mut(&id) {
            active.is_ended = true;
        }
    }

    /// Handles what a poll of kad returned.
    pub(crate) fn on_polled<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        event: &ToSwarm<kad::Event, ToHandler>,
    ) {
        self.walk(kad); // first: the poll that makes requests returns the first of them
        match event {
            ToSwarm::GenerateEvent(kad::Event::OutboundQueryProgressed { id, result, stats, step }) => {
                self.progressed(kad, *id, result, counts(stats), step.last);
            }
            ToSwarm::GenerateEvent(kad::Event::InboundRequest { request }) => self.on_request_event(request),
            ToSwarm::NotifyHandler { peer_id, event, .. } => self.on_send(*peer_id, event),
            ToSwarm::Dial { opts } => self.on_dial(opts),
            _ => {}
        }
        self.release();
    }

    /// kad has nothing more to do: remaining tags are void, and a query that is missing ended silently.
    pub(crate) fn on_idle<S: RecordStore + Send + 'static>(&mut self, kad: &kad::Behaviour<S>) {
        self.tags.clear();
        self.refuse_announcements();
        for (&id, active) in &self.active {
            if kad.query(&id).is_none() && self.ending.iter().all(|ending| ending.id != id) {
                self.ending.push(QueryEnd { id, counts: [active.tagged, 0, 0], result: None });
            }
        }
        self.release();
    }

    fn progressed<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        id: QueryId,
        result: &QueryResult,
        counts: [u32; 3],
        last: bool,
    ) {
        if !self.active.contains_key(&id) {
            let (kind, key) = purpose_of_result(result);
            self.began(kad, id, kind, key, RpcKind::FindNode); // it ended within the poll that started it
        }
        if last {
            return self.ended(id, result, counts);
        }
        if matches!(result, QueryResult::Bootstrap(_))
            && let Some(active) = self.active.get_mut(&id)
        {
            active.before = sum(active.before, counts);
        }
    }

    fn ended(&mut self, id: QueryId, result: &QueryResult, counts: [u32; 3]) {
        if is_provide(result) {
            self.forget_dials(id); // those of the finished lookup
        }
        let Some(active) = self.active.get_mut(&id) else { return };
        // Responses to the lookup are late from now on. Announcements have yet to leave: they are a new phase.
        if is_provide(result) {
            active.phase += 1;
        } else {
            active.is_ended = true;
        }
        // kad adds up the counts of a lookup and its store phase, but not those of a bootstrap's lookups.
        let counts = if matches!(result, QueryResult::Bootstrap(_)) { sum(active.before, counts) } else { counts };
        if counts[0] > active.tagged && is_provide(result) {
            active.request = RpcKind::AddProvider;
            active.candidates.store();
        }
        for _ in active.tagged..counts[0] {
            self.tags.push_back((id, active.candidates.ask_next()));
        }
        active.tagged = counts[0];
        self.ending.push(QueryEnd { id, counts, result: Some(result.clone()) });
    }

    /// kad sends a request to a connected peer, or a response.
    fn on_send(&mut self, peer: PeerId, event: &ToHandler) {
        let Some((id, kind, key)) = outbound(event) else { return self.on_response_sent(peer, event) };
        let is_it = |tag: &(QueryId, Option<PeerId>)| *tag == (id, Some(peer));
        if let Some(at) = self.tags.iter().position(is_it).or_else(|| self.tags.iter().position(|(of, _)| *of == id)) {
            self.tags.remove(at);
        }
        self.ask(id, peer, kind, key, Phase::Asked { after_dial: false });
        if kind != RpcKind::AddProvider {
            self.await_answer(id, peer, kind, Progress::Sent);
        } else if !self.announced.contains(&id) {
            push_latest(&mut self.announced, id, MAX_ANNOUNCED);
        }
    }

    /// kad dials: for a request, or to probe a bucket's oldest entry.
    fn on_dial(&mut self, opts: &DialOpts) {
        let Some(peer) = opts.get_peer_id() else { return };
        let at = self.tags.iter().position(|(_, to)| *to == Some(peer)).unwrap_or(0);
        let Some((id, _)) = self.tags.remove(at) else { return };
        let Some(active) = self.active.get(&id) else { return };
        let (kind, key) = (active.request, active.key.clone());
        self.ask(id, peer, kind, key, Phase::Dialing);
        self.await_answer(id, peer, kind, Progress::Dialing);
    }

    fn ask(&mut self, id: QueryId, peer: PeerId, kind: RpcKind, key: Key, phase: Phase) {
        let (direction, query) = (Direction::Out, None);
        let rpc = Rpc { direction, kind, phase, peer, key: Some(key), query, late: false, reply: None };
        self.reports.push(Report::Rpc { id: Some(id), rpc });
    }

    /// Handles an event from a peer's handler before kad does.
    pub(crate) fn on_handler_event(&mut self, peer: PeerId, event: &FromHandler) {
        match event {
            FromHandler::FindNodeRes { closer_peers, query_id } => {
                self.on_response(*query_id, peer, RpcKind::FindNode, closer(closer_peers.iter()), None);
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, query_id } => {
                // kad continues with both; it cannot contact a provider without an address
                let providers = provider_peers.iter().filter(|provider| !provider.multiaddrs.is_empty());
                let phase = closer(closer_peers.iter().chain(providers));
                let reply = (!provider_peers.is_empty()).then_some(Reply::Providers(provider_peers.len()));
                self.on_response(*query_id, peer, RpcKind::GetProviders, phase, reply);
            }
            FromHandler::GetRecordRes { closer_peers, query_id, record } => {
                let reply = record.as_ref().map(|_| Reply::Value);
                self.on_response(*query_id, peer, RpcKind::GetValue, closer(closer_peers.iter()), reply);
            }
            FromHandler::PutRecordRes { query_id, .. } => {
                self.on_response(*query_id, peer, RpcKind::PutValue, closer([].iter()), None);
            }
            FromHandler::QueryError { error, query_id } => {
                self.on_request_error(*query_id, peer, reason::of_request(error));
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

    /// Handles an event of the swarm after kad did.
    pub(crate) fn on_swarm_event(&mut self, event: &FromSwarm<'_>) {
        if let Some((peer, failure)) = translate::lost(event) {
            self.lost(peer, &failure);
        }
    }
}
