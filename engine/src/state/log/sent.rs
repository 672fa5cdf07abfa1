//! Logs this node's queries and their requests. A routine query is logged only if it fails, and without its requests.

use std::{sync::Arc, time::Duration};

use super::{Entry, EntryKind, Log, QueryRef};
use crate::{
    dht::{Digest, Failure, PeerId, Phase, QueryId, Reply, Rpc, RpcKind, Timestamp},
    event::{Receipt, RecordKind, StoreCheck},
    state::{
        Lookup, Query, State,
        previews::{Preview, preview_if_plain},
    },
};

/// A request of a query. Its entry has the time at which it was sent, or at which its dial began.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request {
    pub(super) query: QueryRef,
    pub to: PeerId,
    pub kind: RpcKind,
    pub stage: Stage,
    /// The first peer that returned the recipient, unless that came from the routing table.
    pub referrer: Option<PeerId>,
    pub is_sent: bool,
    pub is_slow: bool,
    /// Whether the request had no result when its lookup ended. A late one is still logged.
    pub is_cut_off: bool,
    /// The time until the result, or else until the end of the lookup. It includes a dial only if that was all.
    pub time: Option<Duration>,
    pub response: Response,
    /// When the request was sent, or else when its dial began.
    sent_at: Timestamp,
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

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
    Awaited,
    /// No result was seen, and none is awaited any longer.
    Unknown,
    NotSent,
    Failed(Failure),
    /// The peer had no record.
    Peers {
        count: usize,
        /// The closest peer that it returned, if that is closer to the key than itself.
        closer: Option<PeerId>,
    },
    Value(Option<Preview>),
    Providers {
        count: usize,
        /// Whether the peer is itself the only provider that the query has found.
        is_itself: bool,
    },
    /// An `ADD_PROVIDER` was sent. It has no response.
    Announced,
    /// The peer has responded to a `PUT_VALUE`, which does not prove that it has stored the value.
    Acknowledged,
    Stored,
    /// The peer holds a different value instead.
    KeptOther,
    /// The peer has accepted the record, but does not hold it.
    Discarded,
}

impl Request {
    fn new(query: QueryRef, to: PeerId, kind: RpcKind, stage: Stage, now: Timestamp) -> Self {
        Self {
            query,
            to,
            kind,
            stage,
            referrer: None,
            is_sent: false,
            is_slow: false,
            is_cut_off: false,
            time: None,
            response: Response::Awaited,
            sent_at: now,
        }
    }

    fn is_open(&self) -> bool {
        matches!(self.response, Response::Awaited | Response::Unknown)
    }

    /// Handles a phase after the dial. `response` is what it says about the result.
    fn advance(&mut self, rpc: &Rpc, response: Response, now: Timestamp) {
        self.is_cut_off |= rpc.late && self.awaits_lookup_response();
        match rpc.phase {
            Phase::Asked { .. } => self.sent_at = now,
            Phase::Answered { .. } | Phase::Failed { .. } | Phase::NotSent => self.time = Some(now.since(self.sent_at)),
            Phase::Dialing => {}
        }
        self.is_sent |= matches!(rpc.phase, Phase::Asked { .. } | Phase::Answered { .. });

        // The text of a value, and the reply to its version, can be reported before the response.
        let knows_more =
            matches!(self.response, Response::Value(_) | Response::Stored | Response::KeptOther | Response::Discarded);
        if !knows_more && response != Response::Awaited {
            self.response = response;
        }
    }

    fn awaits_lookup_response(&self) -> bool {
        matches!(self.stage, Stage::Hop(_)) && self.response == Response::Awaited
    }
}

impl Log {
    fn reference(&self, id: QueryId) -> QueryRef {
        QueryRef { selection: self.selection, id }
    }

    /// Returns the requests of a query that `is_wanted` selects, newest first.
    fn requests_mut(
        &mut self,
        id: QueryId,
        is_wanted: impl Fn(&Request) -> bool,
    ) -> impl Iterator<Item = &mut Request> {
        let query = self.reference(id);
        let is_start = move |entry: &Entry| entry.kind == EntryKind::Query(query);
        let later = self.entries.iter_mut().rev().take_while(move |entry| !is_start(entry));
        later
            .filter(move |entry| {
                matches!(&entry.kind, EntryKind::Request(request) if request.query == query && is_wanted(request))
            })
            .filter_map(|entry| match &mut Arc::make_mut(entry).kind {
                EntryKind::Request(request) => Some(request),
                _ => None,
            })
    }

    fn request_mut(&mut self, id: QueryId, peer: PeerId, kind: RpcKind) -> Option<&mut Request> {
        self.requests_mut(id, move |request| {
            request.to == peer && request.kind == kind && request.stage != Stage::Check
        })
        .next()
    }

    pub(in crate::state) fn on_query_started(&mut self, query: &Query) {
        let start = EntryKind::Query(self.reference(query.id));
        // A snapshot repeats the running queries.
        let is_logged = query.has_gaps && self.newest_first().any(|entry| entry.kind == start);
        if !query.is_routine() && !is_logged {
            self.push(query.started, start);
        }
    }

    /// Removes the entries of a query that is no longer listed.
    pub(in crate::state) fn forget_query(&mut self, id: QueryId) {
        let query = Some(self.reference(id));
        self.entries.retain(|entry| entry.query() != query);
    }

    fn forget_request(&mut self, id: QueryId, peer: PeerId) {
        let query = self.reference(id);
        self.entries.retain(|entry| match &entry.kind {
            EntryKind::Request(request) => request.query != query || request.to != peer,
            _ => true,
        });
    }

    pub(in crate::state) fn on_slow(&mut self, id: QueryId, peer: PeerId) {
        if let Some(request) = self.requests_mut(id, |request| request.to == peer).next() {
            request.is_slow = true;
        }
    }

    fn start_request(&mut self, query: &Query, rpc: &Rpc, now: Timestamp) {
        let known = find_lookup(query, &rpc.peer).and_then(|lookup| lookup.peer(&rpc.peer));
        let stage = match rpc.kind {
            RpcKind::PutValue | RpcKind::AddProvider => Stage::Store,
            // The query's result does not count a request that starts after its end.
            _ if rpc.late => return,
            _ => Stage::Hop(known.map_or(1, |peer| peer.depth.saturating_add(1))),
        };
        if stage == Stage::Store {
            self.end_lookup(query, now);
        }
        let request = Request::new(self.reference(query.id), rpc.peer, rpc.kind, stage, now);
        self.push(now, EntryKind::Request(Request { referrer: known.and_then(|peer| peer.referrer), ..request }));
    }

    /// Ends the requests that a lookup no longer waits for.
    fn end_lookup(&mut self, query: &Query, now: Timestamp) {
        for request in self.requests_mut(query.id, Request::awaits_lookup_response) {
            request.time = Some(now.since(request.sent_at));
            let is_silent = |lookup: &Lookup| lookup.peer(&request.to).is_some_and(|peer| lookup.is_silent(peer, now));
            if find_lookup(query, &request.to).is_some_and(is_silent) {
                request.response = Response::Failed(Failure::TimedOut);
            } else {
                request.response = Response::Unknown;
                request.is_cut_off = !query.outcome.unseen;
            }
        }
    }

    /// Ends the lookup of a query, and adds the requests that check its result.
    pub(in crate::state) fn on_query_finished(&mut self, query: &Query, now: Timestamp) {
        self.end_lookup(query, now);
        if query.outcome.timed_out || query.outcome.unseen {
            for request in self.requests_mut(query.id, |request| request.response == Response::Awaited) {
                request.response = Response::Unknown;
            }
        }

        let is_about_value = RecordKind::for_query(query.kind) == RecordKind::Value;
        let kind = if is_about_value { RpcKind::GetValue } else { RpcKind::GetProviders };
        for peer in &query.outcome.unconfirmed {
            let request = Request::new(self.reference(query.id), *peer, kind, Stage::Check, now);
            self.push(now, EntryKind::Request(Request { is_sent: true, ..request }));
        }
    }
}

impl State {
    /// Logs a phase of a request, after its query has handled that.
    pub(in crate::state) fn log_request(&mut self, rpc: &Rpc, now: Timestamp) {
        let Some(query) = rpc.query.and_then(|id| self.queries.get(id)).filter(|query| !query.is_routine()) else {
            return;
        };
        let is_new = match rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => true,
            // A request can be dropped while its peer is being dialed, or redialed after its connection has closed.
            Phase::NotSent => {
                self.log.request_mut(query.id, rpc.peer, rpc.kind).is_none_or(|request| !request.is_open())
            }
            _ => false,
        };
        if is_new {
            self.log.start_request(query, rpc, now);
        }

        let response = match &rpc.phase {
            Phase::Dialing => return,
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => Response::Announced,
            Phase::Asked { .. } => Response::Awaited,
            Phase::Answered { closer, .. } => self.describe_response(query, rpc, closer),
            // kad counts a provider without an address as a queried peer, but the query does not.
            Phase::Failed { failure: Failure::NoAddress } if find_lookup(query, &rpc.peer).is_none() => {
                return self.log.forget_request(query.id, rpc.peer);
            }
            Phase::Failed { failure } => Response::Failed(failure.clone()),
            Phase::NotSent => Response::NotSent,
        };
        if let Some(request) = self.log.request_mut(query.id, rpc.peer, rpc.kind) {
            request.advance(rpc, response, now);
        }
    }

    fn describe_response(&self, query: &Query, rpc: &Rpc, returned: &[PeerId]) -> Response {
        match (rpc.kind, rpc.reply) {
            (RpcKind::PutValue, _) => Response::Acknowledged,
            (_, Some(Reply::Value)) => Response::Value(None),
            (_, Some(Reply::Providers(count @ 1..))) => Response::Providers { count, is_itself: false },
            _ => {
                let closer = find_lookup(query, &rpc.peer).and_then(|lookup| {
                    let distance = |peer: &PeerId| self.peers.position(peer).distance(&lookup.target);
                    let others = returned.iter().copied().filter(|peer| *peer != self.session.peer);
                    others.min_by_key(distance).filter(|closest| distance(closest) < distance(&rpc.peer))
                });
                Response::Peers { count: returned.len(), closer }
            }
        }
    }

    /// Logs the value that a peer has returned to a `get`.
    pub(in crate::state) fn log_found_value(&mut self, id: QueryId, peer: PeerId, value: &[u8], now: Timestamp) {
        let Some(key) = self.queries.get(id).map(|query| query.key.clone()) else { return };
        let Some(request) = self.log.request_mut(id, peer, RpcKind::GetValue) else { return };
        request.response = Response::Value(preview_if_plain(&key, value));
        self.mark_copy_as_logged(peer, &key, Digest::new(value), now);
    }

    /// Logs what a peer holds after a `PUT_VALUE` and its version.
    pub(in crate::state) fn log_receipt(&mut self, receipt: &Receipt) -> bool {
        let Receipt { ref key, peer, digest, holds } = *receipt;
        let has_sent_it =
            |query: &&Query| query.sent_digest == Some(digest) && query.key == *key && !query.is_routine();
        let Some((id, started)) = self.queries.iter().find(has_sent_it).map(|query| (query.id, query.started)) else {
            return false;
        };
        let response = match holds {
            Some(held) if held == digest => Response::Stored,
            Some(_) => Response::KeptOther,
            None => Response::Discarded,
        };
        if response == Response::Stored {
            self.mark_copy_as_logged(peer, key, digest, started);
        }
        let Some(request) = self.log.request_mut(id, peer, RpcKind::PutValue) else { return false };
        // A `put` that raises its version offers the value again. By then, a newer one may have replaced it.
        if !matches!(request.response, Response::Stored | Response::Failed(_)) {
            request.response = response;
        }
        true
    }

    /// Logs a routine query that has failed. A success removes the earlier failures for its key instead, or they would
    /// look current.
    pub(in crate::state) fn log_if_routine(&mut self, id: QueryId, now: Timestamp) {
        let Some(query) = self.queries.get(id).filter(|query| query.is_routine()) else { return };
        if !query.is_successful() {
            return self.log.push(now, EntryKind::Query(self.log.reference(id)));
        }
        for earlier in self.queries.iter().filter(|earlier| earlier.is_routine() && earlier.key == query.key) {
            if !earlier.is_successful() {
                self.log.forget_query(earlier.id);
            }
        }
    }

    /// Completes the requests of a finished query with what its result and its checks have shown.
    pub(in crate::state) fn log_query_result(&mut self, id: QueryId) {
        let Some(query) = self.queries.get(id).filter(|query| !query.is_routine()) else { return };
        let is_program = self.session.program.is_some();
        let mut copies: Vec<(PeerId, Digest)> = Vec::new();
        for request in self.log.requests_mut(id, |_| true) {
            let peer = request.to;
            match &mut request.response {
                Response::Announced | Response::Acknowledged if query.is_attacker(&peer) => {
                    request.response = Response::Discarded;
                }
                Response::Acknowledged if !is_program => {
                    request.response = judge_acknowledgment(query, &peer);
                    if request.response == Response::Stored {
                        copies.extend(query.sent_digest.map(|digest| (peer, digest)));
                    }
                }
                Response::Providers { count: 1, is_itself } => *is_itself = query.providers.iter().eq([&peer]),
                Response::Awaited if request.stage == Stage::Check && !query.has_pending_checks() => {
                    request.response = describe_check(query, &peer);
                    copies.extend(query.value_returned_by(&peer).map(|value| (peer, Digest::new(value))));
                }
                _ => {}
            }
        }

        let key = query.key.clone();
        let started = query.started;
        for (peer, digest) in copies {
            self.mark_copy_as_logged(peer, &key, digest, started);
        }
    }
}

/// Returns the latest lookup of a query that knows a peer.
fn find_lookup<'a>(query: &'a Query, peer: &PeerId) -> Option<&'a Lookup> {
    query.lookups.iter().rfind(|lookup| lookup.peer(peer).is_some())
}

/// Says what has become of a value that a peer has acknowledged, without having replied to its version.
fn judge_acknowledgment(query: &Query, peer: &PeerId) -> Response {
    match query.store_checks.as_ref().and_then(|checks| checks.get(peer)) {
        Some(StoreCheck::Same) => Response::Stored,
        _ if query.unchecked.contains(peer) => Response::Acknowledged,
        Some(StoreCheck::Different) => Response::KeptOther,
        Some(StoreCheck::Missing) => Response::Discarded,
        _ if query.outcome.unconfirmed.contains(peer) => Response::Acknowledged,
        _ => Response::Stored,
    }
}

/// Describes the response to the direct request with which `copies` or a doubtful `put` has checked a peer.
fn describe_check(query: &Query, peer: &PeerId) -> Response {
    let nothing = Response::Peers { count: 0, closer: None };
    if let Some(copy) = query.copies.iter().flat_map(|copies| &copies.closest).find(|copy| copy.peer == *peer) {
        return match (&copy.failure, &copy.value, copy.provider_count()) {
            (Some(failure), ..) => Response::Failed(failure.clone()),
            (None, Some(value), _) => Response::Value(preview_if_plain(&query.key, value)),
            (None, None, 0) => nothing,
            (None, None, count) => Response::Providers { count, is_itself: copy.providers == [*peer] },
        };
    }
    match query.store_checks.as_ref().and_then(|checks| checks.get(peer)) {
        Some(StoreCheck::Same) => Response::Value(query.sent_value.clone()),
        Some(StoreCheck::Different) => Response::KeptOther,
        Some(StoreCheck::Missing) => nothing,
        Some(StoreCheck::Unknown) | None => Response::Unknown,
    }
}
