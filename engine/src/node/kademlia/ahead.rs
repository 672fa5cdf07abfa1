//! Sends the extra requests of a widened lookup, and forges the events that keep kad in step with them.
//!
//! kad frees a slot only when its request fails, and ignores the peer from then on. So kad keeps waiting, and this
//! module sends the next requests *ahead* of it. When kad gets to such a peer, its duplicate request is dropped, and it
//! is given the result instead.

use std::{
    collections::HashMap,
    mem,
    task::{Context, Poll, Waker},
};

use kadscope_tap::{FromHandler, QueryEnd, ToHandler, reason};
use libp2p::{
    Multiaddr, PeerId,
    kad::{self, KadPeer, QueryId, store::MemoryStore},
    swarm::{
        ConnectionHandler as _, ConnectionHandlerEvent, ConnectionId, NetworkBehaviour as _, NotifyHandler,
        StreamUpgradeError, ToSwarm,
        dial_opts::DialOpts,
        handler::{ConnectionEvent, DialUpgradeError},
    },
};

use super::{Delivery, Event, Kademlia, RequestId};
use crate::dht::{Direction, Failure, Phase, Reply, Rpc, RpcKind};

/// The state of a lookup that has sent requests ahead of kad.
pub(super) struct Widened {
    kind: RpcKind,
    /// The peers that kad has yet to query, and whether each has responded.
    ahead: HashMap<PeerId, bool>,
    /// What those peers have returned. kad gets all of it with the first of their responses.
    returned: Vec<KadPeer>,
    /// Whether kad is only catching up, so that nothing more is sent.
    is_ending: bool,
    /// Whether kad's lookup has finished.
    is_over: bool,
    uncounted: Uncounted,
}

/// The difference between what really happened and what kad has counted.
#[derive(Default)]
struct Uncounted {
    requests: i32,
    responses: i32,
    failures: i32,
}

impl Uncounted {
    fn results(&mut self, has_responded: bool) -> &mut i32 {
        if has_responded { &mut self.responses } else { &mut self.failures }
    }
}

impl Widened {
    fn new(kind: RpcKind) -> Self {
        Self {
            kind,
            ahead: HashMap::new(),
            returned: Vec::new(),
            is_ending: false,
            is_over: false,
            uncounted: Uncounted::default(),
        }
    }

    pub(super) fn on_lookup_finished(&mut self) {
        self.is_over = true;
    }

    pub(super) fn correct_counts(&self, end: &mut QueryEnd) {
        let [requests, responses, failures] = &mut end.counts;
        *requests = requests.saturating_add_signed(self.uncounted.requests);
        *responses = responses.saturating_add_signed(self.uncounted.responses);
        *failures = failures.saturating_add_signed(self.uncounted.failures);
    }
}

impl Kademlia {
    fn widened(&self, id: QueryId) -> Option<&Widened> {
        self.queries.get(&id)?.widened.as_deref().filter(|widened| !widened.is_over)
    }

    fn widened_mut(&mut self, id: QueryId) -> Option<&mut Widened> {
        self.queries.get_mut(&id)?.widened.as_deref_mut().filter(|widened| !widened.is_over)
    }

    pub(super) fn send_ahead(&mut self, id: RequestId) {
        let Some(event) = self.rebuild_request(id.query, id.kind) else { return };
        if self.queries.get(&id.query).is_some_and(|query| query.widened.is_none()) {
            self.emit(Event::LookupWidened { id: id.query });
        }
        let Some(query) = self.queries.get_mut(&id.query) else { return };
        let widened = query.widened.get_or_insert_with(|| Box::new(Widened::new(id.kind)));
        widened.ahead.insert(id.peer, false);
        widened.uncounted.requests += 1;

        let (delivery, phase, action) = if self.connections.newest(&id.peer).is_some() {
            let send = ToSwarm::NotifyHandler { peer_id: id.peer, handler: NotifyHandler::Any, event };
            (Delivery::Sent, Phase::Asked { after_dial: false }, send)
        } else {
            (Delivery::Redialing, Phase::Dialing, ToSwarm::Dial { opts: DialOpts::peer_id(id.peer).build() })
        };
        let key = self.tap.key(id.query).cloned();
        self.track_request(id, key.clone(), delivery);
        self.requests.entry(id).and_modify(|request| request.is_ahead = true);
        self.emit_correction(id, key, phase);
        self.pending_events.push_back(action);
    }

    /// Returns the requests to `peer` that a query is waiting for, including those that the tap does not know.
    pub(super) fn awaited_requests(&self, peer: PeerId) -> Vec<(QueryId, RpcKind)> {
        let mut awaited = self.tap.awaited_requests(peer);
        for (&query, running) in &self.queries {
            if let Some(widened) = running.widened.as_ref().filter(|widened| !widened.is_over)
                && self.requests.get(&RequestId { query, peer, kind: widened.kind }).is_some_and(|sent| sent.is_ahead)
            {
                awaited.push((query, widened.kind));
            }
        }
        awaited
    }

    /// Reports the result of a request that was sent ahead. Returns whether kad should see the event, from which it
    /// takes the value, the providers and the addresses even though it has not queried the peer.
    pub(super) fn on_result_ahead(&mut self, peer: PeerId, event: &FromHandler) -> bool {
        let Some((query, _)) = kadscope_tap::inbound_response(event) else { return true };
        let ids =
            [RpcKind::FindNode, RpcKind::GetValue, RpcKind::GetProviders].map(|kind| RequestId { query, peer, kind });
        let is_ahead = |id: &RequestId| self.requests.get(id).is_some_and(|request| request.is_ahead);
        let Some(id) = ids.into_iter().find(is_ahead) else { return true };

        let (returned, reply) = match event {
            FromHandler::FindNodeRes { closer_peers, .. } => (closer_peers.clone(), None),
            FromHandler::GetRecordRes { closer_peers, record, .. } => {
                (closer_peers.clone(), record.is_some().then_some(Reply::Value))
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, .. } => {
                let reachable = provider_peers.iter().filter(|provider| !provider.multiaddrs.is_empty());
                let reply = (!provider_peers.is_empty()).then_some(Reply::Providers(provider_peers.len()));
                (closer_peers.iter().chain(reachable).cloned().collect(), reply)
            }
            FromHandler::QueryError { error, .. } => {
                if !reason::is_closing(error) {
                    self.complete_ahead(id, Phase::Failed { failure: reason::from_request_error(error) }, None);
                }
                return false;
            }
            _ => (Vec::new(), None),
        };
        let closer = returned.iter().map(|peer| peer.node_id).collect();
        let unroutable = returned.iter().filter(|peer| peer.multiaddrs.is_empty()).count();
        self.complete_ahead(id, Phase::Answered { closer, unroutable }, reply);
        let Some(widened) = self.widened_mut(query) else { return false };
        widened.ahead.insert(peer, true);
        widened.returned.extend(returned);
        true
    }

    /// Fails the requests that were sent ahead to a peer that cannot be dialed, or whose last connection has closed.
    pub(super) fn fail_requests_ahead(&mut self, peer: PeerId, failure: &Failure) {
        let lost = self.requests.iter().filter(|(id, request)| id.peer == peer && request.is_ahead);
        for id in lost.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.complete_ahead(id, Phase::Failed { failure: failure.clone() }, None);
        }
    }

    fn complete_ahead(&mut self, id: RequestId, phase: Phase, reply: Option<Reply>) {
        let RequestId { query, peer, kind } = id;
        let widened = self.widened_mut(query);
        let late = widened.is_none();
        if let Some(widened) = widened {
            *widened.uncounted.results(matches!(phase, Phase::Answered { .. })) += 1;
        }
        let key = self.tap.key(query).cloned();
        self.on_query_rpc(query, Rpc { direction: Direction::Out, kind, phase, peer, key, query: None, late, reply });
    }

    /// Returns whether the tap reports a new request of kad that must be neither sent nor emitted.
    pub(super) fn is_duplicate(&self, id: QueryId, rpc: &Rpc) -> bool {
        matches!(rpc.phase, Phase::Dialing | Phase::Asked { after_dial: false })
            && self.widened(id).is_some_and(|widened| {
                rpc.kind == widened.kind && (widened.is_ending || widened.ahead.contains_key(&rpc.peer))
            })
    }

    /// Gives kad the result of a request that it has just repeated, or leaves the request to kad if there is none yet.
    pub(super) fn resolve_duplicate(&mut self, id: RequestId, is_dial: bool) {
        let Some(widened) = self.queries.get_mut(&id.query).and_then(|query| query.widened.as_mut()) else { return };
        let has_responded = widened.ahead.remove(&id.peer) == Some(true);
        widened.uncounted.requests -= 1;

        if let Some(request) = self.requests.get_mut(&id) {
            request.is_ahead = false;
            if is_dial {
                request.delivery = Delivery::Dialing;
            }
            if widened.is_ending {
                self.free_slot(id);
            }
            return;
        }

        *widened.uncounted.results(has_responded) -= 1;
        let result = if has_responded {
            // A lookup accepts any kind of response, and kad has already reported the records.
            Some(FromHandler::FindNodeRes { closer_peers: mem::take(&mut widened.returned), query_id: id.query })
        } else {
            request_error(id)
        };
        if let Some(result) = result {
            self.tap.on_connection_handler_event(id.peer, ConnectionId::new_unchecked(0), result);
            self.process_reports();
        }
    }

    /// Ends a lookup. If it was widened, kad catches up first, so that its result includes every peer that responded.
    pub(super) fn catch_up_and_finish(&mut self, query: QueryId, cx: &mut Context<'_>) {
        let Some(widened) = self.widened_mut(query) else { return self.finish_lookup(query) };
        widened.is_ending = true;
        let pending = self.requests.iter().filter(|(id, request)| id.query == query && !request.is_ahead);
        for id in pending.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.free_slot(id);
        }
        self.drain_kad(cx);
    }

    /// Tells kad that a request has failed. The tap is bypassed, so it still reports what really happens.
    fn free_slot(&mut self, id: RequestId) {
        let Some(error) = request_error(id) else { return };
        self.kad_mut().on_connection_handler_event(id.peer, ConnectionId::new_unchecked(0), error);
        if let Some(widened) = self.widened_mut(id.query) {
            widened.uncounted.failures -= 1;
        }
    }
}

/// Returns the event that fails one request. kad does not export the error's type, so a spare handler has to make it.
/// A dial failure would fail the peer in all other queries as well.
fn request_error(id: RequestId) -> Option<FromHandler> {
    let connection = ConnectionId::new_unchecked(0);
    let address = Multiaddr::empty();
    let mut kad = kad::Behaviour::new(id.peer, MemoryStore::new(id.peer));
    let mut handler = kad.handle_established_inbound_connection(connection, id.peer, &address, &address).ok()?;
    let mut cx = Context::from_waker(Waker::noop());

    handler.on_behaviour_event(ToHandler::FindNodeReq { key: Vec::new(), query_id: id.query });
    let _stream_request = handler.poll(&mut cx);
    let timeout = DialUpgradeError { info: (), error: StreamUpgradeError::Timeout };
    handler.on_connection_event(ConnectionEvent::DialUpgradeError(timeout));
    let Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(error)) = handler.poll(&mut cx) else { return None };
    Some(error)
}
