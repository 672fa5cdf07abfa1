//! Routing tables that were read from other peers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::dht::{Failure, PeerId, RemoteTable, Timestamp};

/// Tables kept; the one read longest ago is dropped first.
const MAX_TABLES: usize = 16;

#[derive(Clone, Debug, Default)]
pub struct Tables {
    read: Vec<ReadTable>,
    /// True entries of the tables being read, if a demo network knows them.
    truths: BTreeMap<PeerId, BTreeSet<PeerId>>,
    /// Peers that did not respond when last asked: when that was, and why.
    unread: BTreeMap<PeerId, (Timestamp, Failure)>,
}

/// A table as its owner last reported it.
#[derive(Clone, PartialEq, Debug)]
pub struct ReadTable {
    /// When reading ended, at the end of the table or before.
    pub at: Timestamp,
    pub table: Arc<RemoteTable>,
    /// The report before that, and its time.
    pub before: Option<(Timestamp, Arc<RemoteTable>)>,
    /// The true entries just before it was read, if a demo network knows them.
    pub truth: Option<BTreeSet<PeerId>>,
}

impl Tables {
    /// Returns the table that a peer reported last.
    pub fn of(&self, peer: &PeerId) -> Option<&ReadTable> {
        self.read.iter().find(|read| read.table.peer == *peer)
    }

    /// Returns when and why a peer did not respond, if it did not when last asked.
    pub fn unread(&self, peer: &PeerId) -> Option<&(Timestamp, Failure)> {
        self.unread.get(peer)
    }

    /// Returns all peers that did not respond when last asked.
    pub fn all_unread(&self) -> impl Iterator<Item = (&PeerId, &(Timestamp, Failure))> {
        self.unread.iter()
    }

    pub(super) fn knows(&mut self, peer: PeerId, entries: &[PeerId]) {
        if self.truths.len() >= MAX_TABLES {
            self.truths.clear(); // left over from tables that could not be read
        }
        self.truths.insert(peer, entries.iter().copied().collect());
    }

    /// Returns all tables, the one read longest ago first.
    pub fn iter(&self) -> impl Iterator<Item = &ReadTable> {
        self.read.iter()
    }

    /// Adds a table, or the failure to read it. Returns `true`, since either is visible.
    pub(super) fn add_table(&mut self, table: &Arc<RemoteTable>, at: Timestamp) -> bool {
        let truth = self.truths.remove(&table.peer);
        self.unread.remove(&table.peer);
        if let Some(why) = table.failure.as_ref().filter(|_| table.requests == 0) {
            if self.unread.len() >= MAX_TABLES {
                self.unread.pop_first();
            }
            self.unread.insert(table.peer, (at, why.clone()));
            return true; // keep the table that it reported before
        }
        let known = self.read.iter().position(|read| read.table.peer == table.peer);
        let before = known.map(|place| self.read.remove(place)).map(|read| (read.at, read.table));
        if self.read.len() == MAX_TABLES {
            self.read.remove(0);
        }
        self.read.push(ReadTable { at, table: table.clone(), before, truth });
        true
    }
}

impl ReadTable {
    /// Returns the peers added and removed since the report before; empty without one.
    pub fn changes(&self) -> (Vec<PeerId>, Vec<PeerId>) {
        let Some((_, before)) = &self.before else { return (Vec::new(), Vec::new()) };
        differences(&before.entries().map(|entry| entry.peer).collect(), &self.peers())
    }

    /// Returns the true entries that were not reported, and the reported peers that are not in the table; `None` if the
    /// truth is not known.
    pub fn against_truth(&self) -> Option<(Vec<PeerId>, Vec<PeerId>)> {
        self.truth.as_ref().map(|truth| differences(&self.peers(), truth))
    }

    pub fn peers(&self) -> BTreeSet<PeerId> {
        self.table.entries().map(|entry| entry.peer).collect()
    }
}

/// Returns the peers that are only in the second set, and those only in the first.
pub fn differences(first: &BTreeSet<PeerId>, second: &BTreeSet<PeerId>) -> (Vec<PeerId>, Vec<PeerId>) {
    (second.difference(first).copied().collect(), first.difference(second).copied().collect())
}
