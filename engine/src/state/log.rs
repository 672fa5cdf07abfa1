//! One log of what has happened, in the order of time. The chart only draws it.
//!
//! An entry is added when something begins. That of a request only refers to its query, which knows the result. In a
//! demo network, the log passes from each selected node to the next.

mod copies;
mod demo;
mod groups;
mod joint;
mod received;
mod rounds;
mod sent;
#[cfg(test)]
mod tests;
mod turnover;

pub use copies::{CopyChange, CopyChangeKind};
pub use demo::{DemoChange, DemoChangeKind};
pub use groups::Group;
pub use received::{Received, ReceivedValue};
pub use rounds::{Round, RoundCopy};
pub use turnover::{Turnover, TurnoverKind};

use std::{
    collections::{BTreeMap, VecDeque},
    iter,
    sync::Arc,
    time::Duration,
};

use super::{Query, push_bounded, queries::query::RequestId};
use crate::{
    dht::{Key, PeerId, QueryId, Timestamp},
    event::NetworkFaults,
};
use copies::ToldCopies;
use rounds::Retold;

/// This is enough for the last few dozen queries, or for the loss of a whole routing table.
const MAX_ENTRIES: usize = 2_000;
/// The requests of peers have a limit of their own, so that a flood of them pushes nothing else out.
const MAX_RECEIVED: usize = 1_000;
/// Entries that follow each other within this time can belong together.
const MAX_GAP: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    pub at: Timestamp,
    /// The node that was observed at the time.
    pub node: PeerId,
    pub kind: EntryKind,
    /// The order among entries of the same time.
    number: u64,
}

#[derive(Clone, PartialEq, Debug)]
pub enum EntryKind {
    /// A query has started, or a routine one has failed.
    Query(QueryRef),
    Request(QueryRef, RequestId),
    Received(Received),
    Turnover(Turnover),
    Copy(CopyChange),
    Demo(DemoChange),
    Round(Round),
}

/// Identifies a query among those of all nodes that have been selected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct QueryRef {
    selection: u64,
    id: QueryId,
}

impl Entry {
    fn query(&self) -> Option<QueryRef> {
        match &self.kind {
            EntryKind::Query(query) | EntryKind::Request(query, _) => Some(*query),
            _ => None,
        }
    }

    fn order(&self) -> (Timestamp, u64) {
        (self.at, self.number)
    }

    fn is_recent(&self, now: Timestamp) -> bool {
        now.since(self.at) <= MAX_GAP
    }
}

#[derive(Clone, Debug)]
pub struct Log {
    /// The entries other than `received`, oldest first. Clones of the state share them.
    entries: VecDeque<Arc<Entry>>,
    received: VecDeque<Arc<Entry>>,
    /// The senders and keys of the latest `PUT_VALUE` requests.
    put_fingerprints: VecDeque<u64>,
    /// The queries that are no longer listed, but still have entries.
    dropped_queries: Vec<QueryRef>,
    entry_count: u64,
    /// The keys that have changed hands since the last handover was logged.
    handed_keys: VecDeque<(PeerId, Key)>,
    /// The node that is observed now.
    node: PeerId,
    /// How many nodes were selected before it.
    selection: u64,
    /// The queries of those nodes, as far as entries refer to them.
    earlier_queries: BTreeMap<QueryRef, Arc<Query>>,
    /// When the node last reported its session.
    observed_since: Timestamp,
    told: ToldCopies,
    retold: Retold,
    /// Whether a command may have changed a demo network. The nodes that start before that are the initial ones.
    has_demo_command: bool,
    faults: Arc<NetworkFaults>,
}

impl Log {
    pub(super) fn new(node: PeerId) -> Self {
        Self {
            entries: VecDeque::new(),
            received: VecDeque::new(),
            put_fingerprints: VecDeque::new(),
            dropped_queries: Vec::new(),
            entry_count: 0,
            handed_keys: VecDeque::new(),
            node,
            selection: 0,
            earlier_queries: BTreeMap::new(),
            observed_since: Timestamp::default(),
            told: ToldCopies::default(),
            retold: Retold::default(),
            has_demo_command: false,
            faults: Arc::default(),
        }
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &Entry> {
        let order = |entry: &&Arc<Entry>| entry.order();
        let mut entries = self.entries.iter().rev().peekable();
        let mut received = self.received.iter().rev().peekable();
        let newest = iter::from_fn(move || {
            if entries.peek().map(order) > received.peek().map(order) { entries.next() } else { received.next() }
        });
        newest.map(Arc::as_ref)
    }

    /// Returns those of `entries` that belong to the node that is observed now, newest first.
    fn own<'a>(&self, entries: &'a VecDeque<Arc<Entry>>) -> impl Iterator<Item = &'a Entry> + Clone + use<'a> {
        let node = self.node;
        entries.iter().rev().map(Arc::as_ref).filter(move |entry| entry.node == node)
    }

    pub(super) fn on_session(&mut self, now: Timestamp) {
        self.observed_since = now;
    }

    /// Adds an entry. Only a snapshot tells of a time before that of the newest one.
    fn push(&mut self, at: Timestamp, kind: EntryKind) {
        let (entries, limit) = match kind {
            EntryKind::Received(_) => (&mut self.received, MAX_RECEIVED),
            _ => (&mut self.entries, MAX_ENTRIES),
        };
        self.entry_count += 1;
        push_bounded(entries, Arc::new(Entry { at, node: self.node, kind, number: self.entry_count }), limit);

        let mut index = entries.len() - 1;
        while index > 0 && entries[index - 1].at > at {
            entries.swap(index - 1, index);
            index -= 1;
        }
    }

    fn kind_mut(&mut self, index: usize) -> &mut EntryKind {
        &mut Arc::make_mut(&mut self.entries[index]).kind
    }

    /// Returns the newest entry other than a peer's request, if it is at most [`MAX_GAP`] old.
    fn latest(&self, now: Timestamp) -> Option<&EntryKind> {
        recent(&self.entries, now).next().map(|(_, entry)| &entry.kind)
    }
}

/// Returns the entries that are at most [`MAX_GAP`] old with their indices, newest first.
fn recent(entries: &VecDeque<Arc<Entry>>, now: Timestamp) -> impl Iterator<Item = (usize, &Entry)> {
    let entries = entries.iter().map(Arc::as_ref).enumerate().rev();
    entries.take_while(move |(_, entry)| entry.is_recent(now))
}
