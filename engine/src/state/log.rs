//! One log of what has happened, in the order of time. The chart only draws it.
//!
//! An entry is added when something begins, and completed when its result is known. In a demo network, the log passes
//! from each selected node to the next.

mod copies;
mod demo;
mod groups;
mod received;
mod sent;
#[cfg(test)]
mod tests;
mod turnover;

pub use copies::{CopyChange, CopyChangeKind};
pub use demo::{DemoChange, DemoChangeKind};
pub use groups::Group;
pub use received::{Received, ReceivedValue};
pub use sent::{Request, Response, Stage};
pub use turnover::{Turnover, TurnoverKind};

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use super::{Query, push_bounded};
use crate::{
    dht::{PeerId, QueryId, Timestamp},
    event::NetworkFaults,
};
use copies::ToldCopies;

/// This is enough for the last few dozen queries, or for the loss of a whole routing table.
const MAX_ENTRIES: usize = 2_000;
/// Entries that follow each other within this time can belong together.
const MAX_GAP: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    pub at: Timestamp,
    /// The node that was observed at the time.
    pub node: PeerId,
    pub kind: EntryKind,
}

#[derive(Clone, PartialEq, Debug)]
pub enum EntryKind {
    /// A query has started, or a routine one has failed.
    Query(QueryRef),
    Request(Request),
    Received(Received),
    Turnover(Turnover),
    Copy(CopyChange),
    Demo(DemoChange),
}

/// Identifies a query among those of all nodes that have been selected.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct QueryRef {
    selection: u64,
    id: QueryId,
}

impl Entry {
    fn query(&self) -> Option<QueryRef> {
        match &self.kind {
            EntryKind::Query(query) | EntryKind::Request(Request { query, .. }) => Some(*query),
            _ => None,
        }
    }

    fn is_recent(&self, now: Timestamp) -> bool {
        now.since(self.at) <= MAX_GAP
    }
}

#[derive(Clone, Debug)]
pub struct Log {
    /// The entries, oldest first. Clones of the state share them.
    entries: VecDeque<Arc<Entry>>,
    /// The node that is observed now.
    node: PeerId,
    /// How many nodes were selected before it.
    selection: u64,
    /// The queries of those nodes, as far as entries refer to them.
    earlier_queries: BTreeMap<QueryRef, Arc<Query>>,
    /// When the node last reported its session.
    observed_since: Timestamp,
    told: ToldCopies,
    /// Whether a command may have changed a demo network. The nodes that start before that are the initial ones.
    has_demo_command: bool,
    faults: Arc<NetworkFaults>,
}

impl Log {
    pub(super) fn new(node: PeerId) -> Self {
        Self {
            entries: VecDeque::new(),
            node,
            selection: 0,
            earlier_queries: BTreeMap::new(),
            observed_since: Timestamp::default(),
            told: ToldCopies::default(),
            has_demo_command: false,
            faults: Arc::default(),
        }
    }

    pub fn newest_first(&self) -> impl DoubleEndedIterator<Item = &Entry> + ExactSizeIterator + Clone {
        self.entries.iter().rev().map(Arc::as_ref)
    }

    /// Returns the entries of the node that is observed now, newest first.
    fn own_entries(&self) -> impl Iterator<Item = &Entry> + Clone {
        self.newest_first().filter(|entry| entry.node == self.node)
    }

    pub(super) fn on_session(&mut self, now: Timestamp) {
        self.observed_since = now;
    }

    /// Adds an entry. Only a snapshot tells of a time before that of the newest one.
    fn push(&mut self, at: Timestamp, kind: EntryKind) {
        let entry = Arc::new(Entry { at, node: self.node, kind });
        push_bounded(&mut self.entries, entry, MAX_ENTRIES);

        let mut index = self.entries.len() - 1;
        while index > 0 && self.entries[index - 1].at > at {
            self.entries.swap(index - 1, index);
            index -= 1;
        }
    }

    fn kind_mut(&mut self, index: usize) -> &mut EntryKind {
        &mut Arc::make_mut(&mut self.entries[index]).kind
    }

    /// Returns the newest entry, if it is at most [`MAX_GAP`] old.
    fn latest(&self, now: Timestamp) -> Option<&EntryKind> {
        self.recent(now).next().map(|(_, entry)| &entry.kind)
    }

    /// Returns the entries that are at most [`MAX_GAP`] old with their indices, newest first.
    fn recent(&self, now: Timestamp) -> impl Iterator<Item = (usize, &Entry)> {
        let entries = self.entries.iter().map(Arc::as_ref).enumerate().rev();
        entries.take_while(move |(_, entry)| entry.is_recent(now))
    }
}
