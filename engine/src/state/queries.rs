//! The running queries and the most recently finished ones.

pub mod keys;
pub mod lookup;
pub mod providers;
pub mod query;
pub mod score;
pub mod target;
pub(super) mod typed_keys;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::Query;
use crate::{
    dht::{Cause, Outcome, PeerId, QueryCall, QueryId, QueryReturn, SessionInfo, Timestamp},
    event::CommandId,
};
use query::RequestTotals;

/// Limit on the finished queries kept, which is enough to scroll back through a lecture.
const MAX_FINISHED_QUERIES: usize = 500;
/// Limit on the queries of upkeep among them, which would otherwise push out the user's within seconds.
const MAX_FINISHED_UPKEEP_QUERIES: usize = 6;
/// Limit on the queries that are examined for one event. A damaged log can have any number running.
pub(super) const MAX_EXAMINED_QUERIES: usize = 100;

/// A node's queries.
#[derive(Clone, Debug, Default)]
pub struct Queries {
    running: BTreeMap<QueryId, Query>,
    /// The finished queries, newest first. They rarely change, so clones of the state share them.
    finished: VecDeque<Arc<Query>>,
    has_overflowed: bool,
}

impl Queries {
    pub fn get(&self, id: QueryId) -> Option<&Query> {
        self.running.get(&id).or_else(|| self.finished.iter().find(|query| query.id == id).map(Arc::as_ref))
    }

    /// Returns the query that a command has started.
    pub fn for_command(&self, command_id: CommandId) -> Option<&Query> {
        self.iter().find(|query| query.cause == Cause::Command(command_id.0))
    }

    /// Returns the number of running queries.
    pub fn running_count(&self) -> usize {
        self.running.len()
    }

    /// Returns the total number of running and finished queries.
    pub fn len(&self) -> usize {
        self.running.len() + self.finished.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns whether finished queries have been dropped for lack of room.
    pub fn has_overflowed(&self) -> bool {
        self.has_overflowed
    }

    /// Returns the running queries, oldest first.
    pub fn running(&self) -> impl Iterator<Item = &Query> {
        self.running.values()
    }

    /// Returns the running queries followed by the finished ones, each newest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Query> {
        self.running.values().rev().chain(self.finished.iter().map(Arc::as_ref))
    }

    /// Returns a query as it is now.
    pub(super) fn share(&self, id: QueryId) -> Option<Arc<Query>> {
        let running = self.running.get(&id).cloned().map(Arc::new);
        running.or_else(|| self.finished.iter().find(|query| query.id == id).cloned())
    }

    /// Returns a query that is no longer observed. If it is still running, it ends unseen at the time `end`.
    pub(super) fn share_as_finished(&self, id: QueryId, end: Timestamp) -> Option<Arc<Query>> {
        let Some(running) = self.running.get(&id) else {
            return self.finished.iter().find(|query| query.id == id).cloned();
        };
        Some(Arc::new(running.cut_short(end)))
    }

    pub(super) fn get_mut(&mut self, id: QueryId) -> Option<&mut Query> {
        self.running.get_mut(&id).or_else(|| self.finished.iter_mut().find(|query| query.id == id).map(Arc::make_mut))
    }

    /// Calls `update` on a query. Returns whether the query was found.
    pub(super) fn update(&mut self, id: QueryId, update: impl FnOnce(&mut Query)) -> bool {
        let Some(query) = self.get_mut(id) else { return false };
        update(query);
        true
    }

    /// Adds a running query. Returns `false` if it is already known to have finished, which happens when a later
    /// snapshot repeats it.
    pub(super) fn on_started(&mut self, query: Query) -> bool {
        if let Some(index) = self.finished.iter().position(|finished| finished.id == query.id) {
            if !self.finished[index].outcome.unseen {
                return false;
            }
            // A snapshot can reveal that a query which was assumed to have ended unobserved is still running.
            self.finished.remove(index);
        }
        self.running.insert(query.id, query);
        true
    }

    /// Tells the latest lookups that `newcomer` has replaced `evicted` in the routing table.
    pub(super) fn on_eviction(&mut self, evicted: PeerId, newcomer: PeerId) {
        let latest = self.running.values_mut().rev().take(MAX_EXAMINED_QUERIES);
        for lookup in latest.filter_map(|query| query.lookups.last_mut()) {
            lookup.on_eviction(evicted, newcomer);
        }
    }

    /// Records that some messages of the running queries were missed.
    pub(super) fn mark_gaps(&mut self) {
        for query in self.running.values_mut() {
            query.has_gaps = true;
        }
    }

    /// Records the call with which an external program started a query. Returns whether the query was found.
    pub(super) fn on_called(&mut self, call: &QueryCall, now: Timestamp) -> bool {
        let Some(query) = self.get_mut(call.query) else { return false };
        if let Some(elapsed) = call.ran {
            query.started = now.before(elapsed);
            query.has_gaps = true;
        }
        if let Some(quorum_size) = call.needed {
            query.quorum_size = quorum_size;
        }
        query.call = Some(call.clone());
        true
    }

    /// Records the result that an external program received. Returns whether the query is running.
    pub(super) fn on_returned(&mut self, returned: &QueryReturn) -> bool {
        let Some(query) = self.running.get_mut(&returned.query) else { return false };
        query.returned = Some(returned.clone());
        true
    }

    /// Finishes a query with the counts that kad reports. Returns the logged queries that had to make room for it, or
    /// `None` if it was not running.
    pub(super) fn on_finished(
        &mut self,
        id: QueryId,
        totals: RequestTotals,
        outcome: Outcome,
        session: &SessionInfo,
        now: Timestamp,
    ) -> Option<Vec<Arc<Query>>> {
        let mut query = self.running.remove(&id)?;
        let mut dropped = Vec::new();
        query.finish(totals, outcome, &session.peer, now);
        let is_upkeep = query.is_upkeep;
        self.finished.push_front(Arc::new(query));
        let upkeep = self.finished.iter().enumerate().filter(|(_, query)| query.is_upkeep && query.deferral.is_none());
        if is_upkeep && let Some(excess) = upkeep.map(|(index, _)| index).nth(MAX_FINISHED_UPKEEP_QUERIES) {
            dropped.extend(self.finished.remove(excess));
        }
        if self.finished.len() > MAX_FINISHED_QUERIES {
            dropped.extend(self.finished.remove(self.most_expendable(session)));
            self.has_overflowed = true;
        }
        dropped.retain(|query| !query.is_routine() || !query.is_successful());
        Some(dropped)
    }

    /// Returns the index of the finished query to drop, which is never the newest.
    ///
    /// One round of a program's republishes would push out all of its own queries, so automatic ones go first. The
    /// newest are exempt, or old failures would hide that the program has recovered.
    fn most_expendable(&self, session: &SessionInfo) -> usize {
        const EXEMPT_QUERIES: usize = 50;

        let oldest = |predicate: &dyn Fn(&Query) -> bool, exempt: usize| {
            self.finished.iter().rposition(|query| predicate(query)).filter(|index| *index >= exempt)
        };
        let is_background = |query: &Query| session.program.is_some() && query.cause == Cause::Automatic;
        oldest(&|query| is_background(query) && query.is_successful(), EXEMPT_QUERIES)
            .or_else(|| oldest(&is_background, EXEMPT_QUERIES))
            // A command is still waiting for a query with pending checks.
            .or_else(|| oldest(&|query| !query.has_pending_checks(), 1))
            .unwrap_or(MAX_FINISHED_QUERIES)
    }
}
