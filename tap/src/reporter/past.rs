//! What happened before a window opened, from kad's own events: they tell which queries ended, but not their requests.
//! Most mistakes show in the first second of a program, before anybody looks.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use libp2p::{PeerId, kad};

use crate::{
    Change, EarlierChange, Key, Kind, NodeEvent, Outcome, QueryCall, QueryId, QueryReturn, RoutingChange, push_latest,
};

/// Changes of the routing table kept: those of a bootstrap.
const MAX_CHANGES: usize = 200;
const MAX_QUERIES: usize = 30;
/// Closed connections kept: enough to tell why no peer entered the routing table.
const MAX_CLOSED: usize = 20;
/// Expired values kept: as many as a `MemoryStore` holds by default.
const MAX_EXPIRED: usize = 1_024;
/// Announcements of other peers kept, to find their records in the store. kad does not list those.
pub(super) const MAX_ANNOUNCED: usize = 4_096;

#[derive(Default)]
pub(super) struct Past {
    changes: VecDeque<(Instant, RoutingChange)>,
    queries: VecDeque<PastQuery>,
    expired: VecDeque<(Key, Instant)>,
    announced: VecDeque<(kad::RecordKey, PeerId)>,
    closed: VecDeque<ClosedConnection>,
}

/// The events of a connection, from its start to its end.
type ClosedConnection = [Option<NodeEvent>; 4];

pub(super) struct PastQuery {
    pub(super) at: Instant,
    pub(super) query: QueryId,
    pub(super) kind: Kind,
    pub(super) key: Key,
    pub(super) counts: [u32; 3],
    pub(super) took: Duration,
    pub(super) error: Option<&'static str>,
    pub(super) call: Option<QueryCall>,
}

impl Past {
    pub(super) fn changed(&mut self, change: &RoutingChange) {
        if change.change != Change::Updated {
            push_latest(&mut self.changes, (Instant::now(), *change), MAX_CHANGES);
        }
    }

    pub(super) fn on_closed(&mut self, connection: ClosedConnection) {
        push_latest(&mut self.closed, connection, MAX_CLOSED);
    }

    pub(super) fn closed_connections(&self) -> impl Iterator<Item = NodeEvent> {
        self.closed.iter().flatten().flatten().cloned()
    }

    pub(super) fn ended(&mut self, query: PastQuery) {
        push_latest(&mut self.queries, query, MAX_QUERIES);
    }

    pub(super) fn expired(&mut self, key: Key, at: Instant) {
        push_latest(&mut self.expired, (key, at), MAX_EXPIRED);
    }

    pub(super) fn expiries(&self) -> impl Iterator<Item = NodeEvent> {
        self.expired.iter().map(|(key, at)| NodeEvent::CopyExpired { key: key.clone(), ago: at.elapsed() })
    }

    pub(super) fn announced(&mut self, key: kad::RecordKey, provider: PeerId) {
        push_latest(&mut self.announced, (key, provider), MAX_ANNOUNCED);
    }

    /// Returns the announcements of other peers, oldest first.
    pub(super) fn announcements(&self) -> impl Iterator<Item = &(kad::RecordKey, PeerId)> {
        self.announced.iter()
    }

    pub(super) fn changes(&self) -> NodeEvent {
        let earlier = |(at, change): &(Instant, RoutingChange)| EarlierChange { ago: at.elapsed(), change: *change };
        NodeEvent::EarlierChanges { changes: self.changes.iter().map(earlier).collect() }
    }

    /// Returns the events of the queries that have ended.
    pub(super) fn queries(&self) -> impl Iterator<Item = NodeEvent> {
        self.queries.iter().flat_map(|past| {
            let PastQuery { query, kind, ref key, counts: [asked, answered, failed], .. } = *past;
            let cause = super::cause(kind, query);
            let (error, took) = (past.error.map(str::to_owned), Some(past.took));
            let started = NodeEvent::QueryStarted { query, kind, key: key.clone(), cause, known: Vec::new() };
            let called = past.call.clone().map(|call| NodeEvent::QueryCalled(Box::new(call)));
            let returned =
                NodeEvent::QueryReturned(Box::new(QueryReturn { query, error, ago: past.at.elapsed(), took }));
            let outcome = Outcome { unseen: true, ..Outcome::default() };
            let finished = NodeEvent::QueryFinished { query, asked, answered, failed, outcome };
            [Some(started), called, Some(returned), Some(finished)].into_iter().flatten()
        })
    }
}
