//! The requests of a query, and what each of them has found.

use std::time::Duration;

use super::{Query, StoreResult};
use crate::{
    dht::{Failure, PeerId, Phase, Position, Reply, Rpc, RpcKind, Timestamp},
    event::{RecordKind, StoreCheck},
    state::{
        Lookup, Peers,
        previews::{Preview, preview_if_plain},
        requests::{Progress, SentStatus, Transition},
    },
};

/// Limit on the requests kept per query. Only a bootstrap comes close.
const MAX_REQUESTS: usize = 2_000;

/// Identifies a request within its query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestId {
    /// A request of kad, with its number among all that the node has sent.
    Sent(u64),
    /// A direct request to one of the outcome's unconfirmed peers.
    Check(usize),
}

/// The part of a query that a request belongs to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Stage {
    /// The hop is 1 for peers from the routing table.
    Hop(u16),
    Store,
    /// `copies` or a doubtful `put` asks a peer directly what it holds.
    Check,
}

#[derive(Clone, Debug)]
pub(super) struct QueryRequest {
    number: u64,
    to: PeerIndex,
    kind: RpcKind,
    stage: Stage,
    referrer: Option<PeerIndex>,
    bucket: Option<u16>,
    progress: Progress,
    is_slow: bool,
    /// The closest peer in the response, if that is closer to the key than the recipient.
    closer: Option<PeerIndex>,
    /// When its lookup ended without needing the result.
    cut_off_at: Option<Timestamp>,
}

/// The peers that the requests of a query name. An ID takes 80 bytes, and most are named three times.
#[derive(Clone, Debug, Default)]
pub(super) struct NamedPeers(Vec<PeerId>);

#[derive(Clone, Copy, Debug)]
struct PeerIndex(usize);

impl NamedPeers {
    fn insert(&mut self, peer: PeerId) -> PeerIndex {
        let index = self.0.iter().rposition(|known| *known == peer).unwrap_or_else(|| {
            self.0.push(peer);
            self.0.len() - 1
        });
        PeerIndex(index)
    }

    fn get(&self, index: PeerIndex) -> PeerId {
        self.0[index.0]
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.0.shrink_to_fit();
    }
}

/// All that is known about a request now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestReport {
    pub to: PeerId,
    pub kind: RpcKind,
    pub stage: Stage,
    /// The first peer that returned the recipient, unless that came from the routing table.
    pub referrer: Option<PeerId>,
    /// The bucket that a join refreshes with the request.
    pub bucket: Option<u16>,
    pub started_at: Timestamp,
    pub is_sent: bool,
    pub is_slow: bool,
    /// Whether the lookup ended without needing the result. A late one is still reported.
    pub is_cut_off: bool,
    /// The time until the result, or else until the end of the lookup. It includes a dial only if that was all.
    pub time: Option<Duration>,
    pub response: Response,
}

impl RequestReport {
    /// Returns whether the query's result counts the request as failed. A client is not expected to respond.
    pub fn has_failed(&self) -> bool {
        let (Response::Failed(failure) | Response::Store(StoreResult::Failed(failure))) = &self.response else {
            return false;
        };
        !self.is_cut_off && *failure != Failure::NoProtocol
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
    Awaited,
    /// No result has come, and none is awaited any longer.
    Unknown,
    /// The node was no longer observed by the time of the result.
    Unseen,
    NotSent,
    Failed(Failure),
    /// The peer had no record.
    Peers {
        /// The closest peer that it returned, if that is closer to the key than itself.
        closer: Option<PeerId>,
    },
    Value(Option<Preview>),
    /// A check has found another value than the one that was put.
    OtherValue,
    Providers {
        count: usize,
        /// Whether the peer is itself the only provider that the query has found.
        is_itself: bool,
    },
    /// A `PUT_VALUE` or `ADD_PROVIDER` has a result.
    Store(StoreResult),
}

impl Query {
    /// Takes over a request's new state, after the lookup has handled the event. Returns the request if it is new.
    pub(in crate::state) fn on_transition(
        &mut self,
        rpc: &Rpc,
        transition: Transition,
        peers: &Peers,
        now: Timestamp,
    ) -> Option<RequestId> {
        let number = transition.number?;
        let position = peers.position(&rpc.peer);
        if transition.is_new {
            return self.start_request(rpc, &position, number, transition.progress, now);
        }

        let index = self.index_of(number)?;
        // A late response of a join's first lookup may come from a peer that a refresh knows too.
        let is_about_own_id = self.join.is_some() && self.sent[index].bucket.is_none();
        let lookup = if is_about_own_id { self.lookups.first() } else { self.lookup_with(&position) };
        // kad counts a provider without an address as a queried peer, but the query does not.
        if lookup.is_none() && matches!(rpc.phase, Phase::Failed { failure: Failure::NoAddress }) {
            self.sent.remove(index);
            return None;
        }
        if let (Phase::Answered { closer, .. }, Some(lookup)) = (&rpc.phase, lookup) {
            let closer = find_closer(lookup, &rpc.peer, closer, peers).filter(|_| self.sent[index].closer.is_none());
            if let Some(closer) = closer {
                self.sent[index].closer = Some(self.named_peers.insert(closer));
            }
        }
        let request = &mut self.sent[index];
        if rpc.late && request.awaits_lookup_response() {
            request.cut_off_at = Some(now);
        }
        request.progress = transition.progress;
        None
    }

    fn start_request(
        &mut self,
        rpc: &Rpc,
        position: &Position,
        number: u64,
        progress: Progress,
        now: Timestamp,
    ) -> Option<RequestId> {
        let known = self.lookup_with(position).and_then(|lookup| lookup.peer_at(position));
        let referrer = known.and_then(|peer| peer.referrer);
        let stage = match rpc.kind {
            _ if self.is_routine() || self.sent.len() == MAX_REQUESTS => return None,
            RpcKind::PutValue | RpcKind::AddProvider => Stage::Store,
            // The query's result does not count a request that starts after its end.
            _ if rpc.late => return None,
            _ => Stage::Hop(known.map_or(1, |peer| peer.depth.saturating_add(1))),
        };
        if stage == Stage::Store {
            self.abandon_lookup_requests(now);
        }
        let to = self.named_peers.insert(rpc.peer);
        let referrer = referrer.map(|peer| self.named_peers.insert(peer));
        self.sent.push(QueryRequest {
            number,
            to,
            kind: rpc.kind,
            stage,
            referrer,
            bucket: self.refreshed_bucket(),
            progress,
            is_slow: false,
            closer: None,
            cut_off_at: None,
        });
        Some(RequestId::Sent(number))
    }

    /// Marks the requests that the lookup no longer waits for.
    pub(super) fn abandon_lookup_requests(&mut self, now: Timestamp) {
        for request in self.sent.iter_mut().filter(|request| request.awaits_lookup_response()) {
            request.cut_off_at = Some(now);
        }
    }

    /// Takes over a timeout that the node has not reported. The lookup has counted it already.
    pub(in crate::state) fn on_timed_out(&mut self, transition: Transition) {
        if let Some(index) = transition.number.and_then(|number| self.index_of(number)) {
            self.sent[index].progress = transition.progress;
        }
    }

    pub(in crate::state) fn on_slow(&mut self, peer: &PeerId) {
        if let Some(request) = self.sent.iter_mut().rfind(|request| self.named_peers.get(request.to) == *peer) {
            request.is_slow = true;
        }
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        self.sent.binary_search_by_key(&number, |request| request.number).ok()
    }

    /// Returns the latest lookup that knows the peer at a position.
    fn lookup_with(&self, position: &Position) -> Option<&Lookup> {
        self.lookups.iter().rfind(|lookup| lookup.peer_at(position).is_some())
    }

    /// Returns `None` if the query has withdrawn the request.
    pub fn report(&self, id: RequestId) -> Option<RequestReport> {
        match id {
            RequestId::Sent(number) => Some(self.report_sent(&self.sent[self.index_of(number)?])),
            RequestId::Check(index) => Some(self.report_check(self.outcome.unconfirmed.get(index)?)),
        }
    }

    /// Returns the requests that kad has made for the query, oldest first.
    pub fn reports(&self) -> impl Iterator<Item = RequestReport> {
        self.sent.iter().map(|request| self.report_sent(request))
    }

    fn report_sent(&self, request: &QueryRequest) -> RequestReport {
        let &QueryRequest { to, kind, stage, referrer, bucket, is_slow, cut_off_at, ref progress, .. } = request;
        let response = self.describe_response(request);
        RequestReport {
            to: self.named_peers.get(to),
            kind,
            stage,
            referrer: referrer.map(|peer| self.named_peers.get(peer)),
            bucket,
            started_at: progress.started_at,
            is_sent: progress.is_sent(),
            is_slow,
            is_cut_off: cut_off_at.is_some() && response != Response::Unseen,
            time: progress.time().or(cut_off_at.map(|end| progress.time_until(end))),
            response,
        }
    }

    fn describe_response(&self, request: &QueryRequest) -> Response {
        let peer = &self.named_peers.get(request.to);
        let result = if request.stage == Stage::Store { self.store_result(peer) } else { None };
        if let Some(result) = result.filter(|result| *result != StoreResult::Pending) {
            return Response::Store(result);
        }
        // The text of a value can be reported before the response.
        if let Some(value) = self.value_returned_by(peer).filter(|_| request.kind == RpcKind::GetValue) {
            return Response::Value(preview_if_plain(&self.key, value));
        }
        match &request.progress.status {
            SentStatus::Dialing | SentStatus::Waiting => match request.cut_off_at {
                _ if self.outcome.unseen => Response::Unseen,
                None if !self.outcome.timed_out => Response::Awaited,
                _ => Response::Unknown,
            },
            SentStatus::Failed(failure) => Response::Failed(Failure::clone(failure)),
            SentStatus::NotSent => Response::NotSent,
            SentStatus::Announced | SentStatus::Responded { .. } if request.stage == Stage::Store => {
                Response::Store(StoreResult::AcknowledgedLate)
            }
            SentStatus::Responded { reply: Some(Reply::Value), .. } => Response::Value(None),
            &SentStatus::Responded { reply: Some(Reply::Providers(count @ 1..)), .. } => {
                let is_itself = count == 1 && self.finished.is_some() && self.providers.iter().eq([peer]);
                Response::Providers { count, is_itself }
            }
            SentStatus::Announced | SentStatus::Responded { .. } => {
                Response::Peers { closer: request.closer.map(|peer| self.named_peers.get(peer)) }
            }
        }
    }

    /// Returns the kind of the direct requests with which the query checks its peers.
    pub(in crate::state) fn check_kind(&self) -> RpcKind {
        match RecordKind::for_query(self.kind) {
            RecordKind::Value => RpcKind::GetValue,
            RecordKind::Provider => RpcKind::GetProviders,
        }
    }

    fn report_check(&self, peer: &PeerId) -> RequestReport {
        RequestReport {
            to: *peer,
            kind: self.check_kind(),
            stage: Stage::Check,
            referrer: None,
            bucket: None,
            started_at: self.finished.unwrap_or(self.started),
            is_sent: true,
            is_slow: false,
            is_cut_off: false,
            time: None,
            response: self.describe_check(peer),
        }
    }

    /// Describes the response to the direct request with which `copies` or a doubtful `put` has checked a peer.
    fn describe_check(&self, peer: &PeerId) -> Response {
        let nothing = Response::Peers { closer: None };
        if let Some(copy) = self.copies.iter().flat_map(|copies| &copies.closest).find(|copy| copy.peer == *peer) {
            return match (&copy.failure, &copy.value, copy.provider_count()) {
                (Some(failure), ..) => Response::Failed(failure.clone()),
                (None, Some(value), _) => Response::Value(preview_if_plain(&self.key, value)),
                (None, None, 0) => nothing,
                (None, None, count) => Response::Providers { count, is_itself: copy.providers == [*peer] },
            };
        }
        match self.check_of(peer) {
            Some(StoreCheck::Same) => Response::Value(self.sent_value.clone()),
            Some(StoreCheck::Different) => Response::OtherValue,
            Some(StoreCheck::Missing) => nothing,
            None if self.has_pending_checks() => Response::Awaited,
            Some(StoreCheck::Unknown) | None => Response::Unknown,
        }
    }
}

impl QueryRequest {
    fn awaits_lookup_response(&self) -> bool {
        matches!(self.stage, Stage::Hop(_)) && self.progress.is_open() && self.cut_off_at.is_none()
    }
}

/// Returns the closest of the peers that `sender` has returned, if that is closer to the key than itself.
fn find_closer(lookup: &Lookup, sender: &PeerId, returned: &[PeerId], peers: &Peers) -> Option<PeerId> {
    let others = returned.iter().filter(|peer| **peer != peers.local_peer());
    let (distance, closest) = others.map(|peer| (peers.position(peer).distance(&lookup.target), peer)).min()?;
    (distance < peers.position(sender).distance(&lookup.target)).then_some(*closest)
}
