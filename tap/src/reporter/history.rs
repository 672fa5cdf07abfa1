//! Keeps a bounded history for viewers that attach later.
//!
//! Most mistakes show up in a program's first second, before anyone is watching. The history is built from kad's public
//! events, so it knows which queries finished but not which requests they made.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use libp2p::{PeerId, kad::RecordKey};

use super::query_started_event;
use crate::{
    Change, EarlierChange, Key, Kind, NodeEvent, Outcome, QueryCall, QueryId, QueryReturn, RoutingChange,
    model::query::QueryCounts, push_bounded,
};

/// This is enough for the changes that one bootstrap causes.
const MAX_ROUTING_CHANGES: usize = 200;
const MAX_FINISHED_QUERIES: usize = 30;
/// This is enough to explain why no peer made it into the routing table.
const MAX_CLOSED_CONNECTIONS: usize = 20;
/// This matches the default capacity of a `MemoryStore`.
const MAX_EXPIRED_RECORDS: usize = 1_024;
const MAX_ANNOUNCEMENTS: usize = 4_096;

/// The recent past of a node. Each queue is ordered oldest first.
#[derive(Default)]
pub(super) struct History {
    routing_changes: VecDeque<(Instant, RoutingChange)>,
    finished_queries: VecDeque<FinishedQuery>,
    expired_records: VecDeque<(Instant, Key)>,
    announcements: VecDeque<Announcement>,
    /// The events of each closed connection, from `Connected` to `Disconnected`.
    closed_connections: VecDeque<Vec<NodeEvent>>,
}

/// An `ADD_PROVIDER` from another peer. A store cannot list the provider records of other peers, so their keys have to
/// be remembered in order to find them again.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Announcement {
    pub(super) key: RecordKey,
    pub(super) provider: PeerId,
}

pub(super) struct FinishedQuery {
    pub(super) finished_at: Instant,
    pub(super) id: QueryId,
    pub(super) kind: Kind,
    pub(super) key: Key,
    pub(super) counts: QueryCounts,
    pub(super) duration: Duration,
    /// The name of kad's error variant, or `None` if the query succeeded.
    pub(super) error: Option<&'static str>,
    pub(super) call: Option<QueryCall>,
}

impl FinishedQuery {
    /// Returns the events that replay this query from start to finish.
    fn to_events(&self) -> Vec<NodeEvent> {
        let mut events = vec![query_started_event(self.id, self.kind, self.key.clone(), Vec::new(), None)];
        if let Some(call) = &self.call {
            events.push(NodeEvent::QueryCalled(Box::new(call.clone())));
        }
        events.push(NodeEvent::QueryReturned(Box::new(QueryReturn {
            query: self.id,
            error: self.error.map(str::to_owned),
            ago: self.finished_at.elapsed(),
            took: Some(self.duration),
        })));
        events.push(NodeEvent::QueryFinished {
            query: self.id,
            asked: self.counts.requests,
            answered: self.counts.successes,
            failed: self.counts.failures,
            outcome: Outcome { unseen: true, ..Outcome::default() },
        });
        events
    }
}

impl History {
    /// Remembers a change to the routing table, unless it merely updated an existing entry.
    pub(super) fn add_routing_change(&mut self, change: &RoutingChange) {
        if change.change != Change::Updated {
            push_bounded(&mut self.routing_changes, (Instant::now(), *change), MAX_ROUTING_CHANGES);
        }
    }

    pub(super) fn add_closed_connection(&mut self, events: Vec<NodeEvent>) {
        push_bounded(&mut self.closed_connections, events, MAX_CLOSED_CONNECTIONS);
    }

    /// Automatic queries in the older half are dropped first, or one round of republishes would push out the program's own.
    pub(super) fn add_finished_query(&mut self, query: FinishedQuery) {
        let mut older_half = self.finished_queries.iter().take(MAX_FINISHED_QUERIES / 2);
        if self.finished_queries.len() == MAX_FINISHED_QUERIES
            && let Some(index) = older_half.position(|query| query.kind.is_automatic())
        {
            self.finished_queries.remove(index);
        }
        push_bounded(&mut self.finished_queries, query, MAX_FINISHED_QUERIES);
    }

    pub(super) fn add_expired_record(&mut self, key: Key, expired_at: Instant) {
        push_bounded(&mut self.expired_records, (expired_at, key), MAX_EXPIRED_RECORDS);
    }

    pub(super) fn add_announcement(&mut self, key: RecordKey, provider: PeerId) {
        push_bounded(&mut self.announcements, Announcement { key, provider }, MAX_ANNOUNCEMENTS);
    }

    pub(super) fn announcements(&self) -> impl Iterator<Item = &Announcement> {
        self.announcements.iter()
    }

    pub(super) fn routing_changes_event(&self) -> NodeEvent {
        let changes = self
            .routing_changes
            .iter()
            .map(|(changed_at, change)| EarlierChange { ago: changed_at.elapsed(), change: *change })
            .collect();
        NodeEvent::EarlierChanges { changes }
    }

    pub(super) fn closed_connection_events(&self) -> impl Iterator<Item = NodeEvent> {
        self.closed_connections.iter().flatten().cloned()
    }

    pub(super) fn finished_query_events(&self) -> impl Iterator<Item = NodeEvent> {
        self.finished_queries.iter().flat_map(FinishedQuery::to_events)
    }

    pub(super) fn expired_record_events(&self) -> impl Iterator<Item = NodeEvent> {
        self.expired_records
            .iter()
            .map(|(expired_at, key)| NodeEvent::CopyExpired { key: key.clone(), ago: expired_at.elapsed() })
    }
}
