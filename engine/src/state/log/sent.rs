//! Logs this node's queries and their requests. A routine query is logged only if it fails, and without its requests.

use std::mem;

use super::{EntryKind, Log, QueryRef};
use crate::{
    dht::{Digest, PeerId, QueryId, Timestamp},
    state::{Query, State, queries::query::RequestId},
};

/// A sweep visits every entry, which is too slow to do for each query of a busy node.
const DROPPED_PER_SWEEP: usize = 8;

impl Log {
    pub(super) fn reference(&self, id: QueryId) -> QueryRef {
        QueryRef { selection: self.selection, id }
    }

    pub(in crate::state) fn on_query_started(&mut self, query: &Query) {
        let start = EntryKind::Query(self.reference(query.id));
        // A snapshot repeats the running queries.
        let is_logged = query.has_gaps && self.entries.iter().any(|entry| entry.kind == start);
        if !query.is_routine() && !is_logged {
            self.push(query.started, start);
        }
    }

    pub(in crate::state) fn on_request_started(&mut self, id: QueryId, request: RequestId, now: Timestamp) {
        self.push(now, EntryKind::Request(self.reference(id), request));
    }

    /// Adds the requests that check the result of a query.
    pub(in crate::state) fn on_query_finished(&mut self, query: &Query, now: Timestamp) {
        for index in 0..query.outcome.unconfirmed.len() {
            self.on_request_started(query.id, RequestId::Check(index), now);
        }
    }

    /// Handles a query that is no longer listed. Its entries have no group, and are removed together with others.
    pub(in crate::state) fn on_query_dropped(&mut self, query: &Query) {
        // A query that ended before the oldest entry rarely has entries left, so it is not worth a sweep.
        let is_older_than_log = query.finished < self.entries.front().map(|oldest| oldest.at);
        if is_older_than_log {
            return;
        }
        self.dropped_queries.push(self.reference(query.id));
        if self.dropped_queries.len() == DROPPED_PER_SWEEP {
            let dropped = mem::take(&mut self.dropped_queries);
            self.entries.retain(|entry| entry.query().is_none_or(|query| !dropped.contains(&query)));
        }
    }

    fn forget_query(&mut self, id: QueryId) {
        let query = Some(self.reference(id));
        self.entries.retain(|entry| entry.query() != query);
    }
}

impl State {
    /// Notes that the row of a request shows the value that a peer has returned to a `get`.
    pub(in crate::state) fn log_found_value(&mut self, id: QueryId, peer: PeerId, value: &[u8], now: Timestamp) {
        if let Some(key) = self.queries.get(id).filter(|query| !query.is_routine()).map(|query| query.key.clone()) {
            self.mark_copy_as_logged(peer, &key, Digest::new(value), now);
        }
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

    /// Notes the copies that the rows of a finished query show.
    pub(in crate::state) fn log_copies_of(&mut self, id: QueryId) {
        let Some(query) = self.queries.get(id).filter(|query| !query.is_routine()) else { return };
        let stored = query
            .stored_on()
            .filter(|peer| !query.has_receipt(peer))
            .filter_map(|peer| Some((peer, query.sent_digest?)));
        let checked = query.outcome.unconfirmed.iter();
        let checked = checked.filter_map(|peer| Some((*peer, Digest::new(query.value_returned_by(peer)?))));
        let copies: Vec<(PeerId, Digest)> = stored.chain(checked).collect();

        let key = query.key.clone();
        let started = query.started;
        for (peer, digest) in copies {
            self.mark_copy_as_logged(peer, &key, digest, started);
        }
    }
}
