//! Running queries, and the latest that have ended.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::{Peers, Query};
use crate::dht::{Outcome, PeerId, QueryCall, QueryId, QueryReturn, Rpc, Timestamp};

/// Finished queries kept: enough to scroll back through a lecture. The oldest is dropped first.
const MAX_FINISHED: usize = 500;

#[derive(Clone, Debug, Default)]
pub struct Queries {
    in_flight: BTreeMap<QueryId, Query>,
    /// Shared with copies of the state, since finished queries hardly ever change.
    finished: VecDeque<Arc<Query>>,
}

impl Queries {
    pub fn get(&self, id: QueryId) -> Option<&Query> {
        self.in_flight.get(&id).or_else(|| self.finished.iter().find(|query| query.id == id).map(|query| &**query))
    }

    pub fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Returns the number of queries kept, running or finished.
    pub fn len(&self) -> usize {
        self.in_flight.len() + self.finished.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the running queries, oldest first.
    pub fn running(&self) -> impl Iterator<Item = &Query> {
        self.in_flight.values()
    }

    /// Returns the running queries, newest first, then the finished ones, the latest to end first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Query> {
        self.in_flight.values().rev().chain(self.finished.iter().map(|query| &**query))
    }

    pub(super) fn get_mut(&mut self, id: QueryId) -> Option<&mut Query> {
        self.in_flight.get_mut(&id).or_else(|| self.finished.iter_mut().find(|query| query.id == id).map(Arc::make_mut))
    }

    pub(super) fn started(&mut self, query: Query) -> bool {
        if self.finished.iter().any(|finished| finished.id == query.id && !finished.outcome.unseen) {
            return false; // a later snapshot repeats it
        }
        // according to a snapshot, it still runs
        self.finished.retain(|finished| finished.id != query.id || !finished.outcome.unseen);
        self.in_flight.insert(query.id, query);
        true
    }

    /// Handles a message that this node sent, or its result. `step` is the current one, while paused. Returns whether it
    /// belongs to a query that is kept.
    pub(super) fn message(&mut self, rpc: &Rpc, peers: &Peers, step: Option<u64>, now: Timestamp) -> bool {
        let Some(query) = rpc.query.and_then(|id| self.get_mut(id)) else { return false };
        query.message(rpc, peers, step, now);
        true
    }

    /// Notes that messages of the running queries are missing.
    pub(super) fn missed(&mut self) {
        self.in_flight.values_mut().for_each(|query| query.has_gaps = true);
    }

    /// Changes a query. Returns whether it is kept.
    pub(super) fn change(&mut self, id: QueryId, change: impl FnOnce(&mut Query)) -> bool {
        self.get_mut(id).map(change).is_some()
    }

    /// Records how another program started a query. Returns whether the query is kept.
    pub(super) fn called(&mut self, call: &QueryCall, now: Timestamp) -> bool {
        let Some(query) = self.get_mut(call.query) else { return false };
        query.started = call.ran.map_or(query.started, |ran| now.before(ran));
        query.needed = call.needed.unwrap_or(query.needed);
        query.has_gaps |= call.ran.is_some();
        query.call = Some(call.clone());
        true
    }

    /// Records what another program got from a query. Returns whether the query is kept.
    pub(super) fn returned(&mut self, returned: &QueryReturn) -> bool {
        let Some(query) = self.in_flight.get_mut(&returned.query) else { return false };
        query.returned = Some(returned.clone());
        true
    }

    /// Ends a query with kad's own counts. Returns whether it was running.
    pub(super) fn finished(
        &mut self,
        id: QueryId,
        counts: [u32; 3],
        outcome: Outcome,
        me: &PeerId,
        now: Timestamp,
    ) -> bool {
        let Some(mut query) = self.in_flight.remove(&id) else { return false };
        query.end(counts, outcome, me, now);
        self.finished.push_front(Arc::new(query));
        self.finished.truncate(MAX_FINISHED);
        true
    }
}
