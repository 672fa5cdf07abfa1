//! Routing tables that were read from other peers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    dht::{Failure, PeerId, Timestamp},
    event::RemoteTable,
};

/// The number of tables to retain. The table that was read longest ago is evicted first.
const MAX_TABLES: usize = 16;

/// The latest attempts to read the routing tables of other peers.
#[derive(Clone, Debug, Default)]
pub struct RemoteTables {
    /// The tables, oldest first.
    snapshots: Vec<TableSnapshot>,
    /// The true entries of the tables that are being read. Only a demo network knows them.
    true_entries: BTreeMap<PeerId, BTreeSet<PeerId>>,
    /// The time and cause of the failure, for each peer that did not respond to the latest attempt.
    failed_reads: BTreeMap<PeerId, (Timestamp, Failure)>,
}

/// A routing table as its owner last reported it.
#[derive(Clone, PartialEq, Debug)]
pub struct TableSnapshot {
    /// When the read ended, whether or not it was complete.
    pub read_at: Timestamp,
    pub table: Arc<RemoteTable>,
    /// The time and the result of the previous read.
    pub previous: Option<(Timestamp, Arc<RemoteTable>)>,
    /// The true entries just before the table was read. Only a demo network knows them.
    pub true_entries: Option<BTreeSet<PeerId>>,
}

impl RemoteTables {
    /// Returns the table that a peer reported last.
    pub fn get(&self, peer: &PeerId) -> Option<&TableSnapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.table.peer == *peer)
    }

    /// Returns the peer whose table was read last.
    pub fn last_read_peer(&self) -> Option<PeerId> {
        self.snapshots.last().map(|snapshot| snapshot.table.peer)
    }

    /// Returns when and why the latest attempt to read a peer's table failed, if it did.
    pub fn failed_read(&self, peer: &PeerId) -> Option<&(Timestamp, Failure)> {
        self.failed_reads.get(peer)
    }

    /// Returns all peers that did not respond to the latest attempt.
    pub fn failed_reads(&self) -> impl Iterator<Item = (&PeerId, &(Timestamp, Failure))> {
        self.failed_reads.iter()
    }

    /// Stores the true entries of a table that is about to be read, for comparison with the result.
    pub(in crate::state) fn set_true_entries(&mut self, peer: PeerId, entries: &[PeerId]) {
        if self.true_entries.len() >= MAX_TABLES {
            // These entries are left over from tables that could not be read.
            self.true_entries.clear();
        }
        self.true_entries.insert(peer, entries.iter().copied().collect());
    }

    /// Returns all tables, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &TableSnapshot> {
        self.snapshots.iter()
    }

    /// Records a table, or the failure to read it. Always returns `true`, because the screen needs to be redrawn.
    pub(in crate::state) fn add_table(&mut self, table: &Arc<RemoteTable>, at: Timestamp) -> bool {
        let true_entries = self.true_entries.remove(&table.peer);
        self.failed_reads.remove(&table.peer);

        if table.requests == 0
            && let Some(failure) = &table.failure
        {
            // Nothing was read, so any table that the peer reported earlier is kept.
            if self.failed_reads.len() >= MAX_TABLES {
                self.failed_reads.pop_first();
            }
            self.failed_reads.insert(table.peer, (at, failure.clone()));
            return true;
        }

        let previous = self.remove(&table.peer).map(|snapshot| (snapshot.read_at, snapshot.table));
        if self.snapshots.len() == MAX_TABLES {
            self.snapshots.remove(0);
        }
        self.snapshots.push(TableSnapshot { read_at: at, table: Arc::clone(table), previous, true_entries });
        true
    }

    fn remove(&mut self, peer: &PeerId) -> Option<TableSnapshot> {
        let index = self.snapshots.iter().position(|snapshot| snapshot.table.peer == *peer)?;
        Some(self.snapshots.remove(index))
    }
}

impl TableSnapshot {
    /// Returns the peers that were added and removed since the previous read. Both lists are empty for the first read.
    pub fn changes(&self) -> (Vec<PeerId>, Vec<PeerId>) {
        let Some((_, previous)) = &self.previous else { return (Vec::new(), Vec::new()) };
        let previous_peers = previous.entries().map(|entry| entry.peer).collect();
        added_and_removed(&previous_peers, &self.peers())
    }

    /// Returns the true entries that the peer omitted, and the reported entries that are not in its table.
    ///
    /// Returns `None` if the true entries are unknown.
    pub fn discrepancies(&self) -> Option<(Vec<PeerId>, Vec<PeerId>)> {
        self.true_entries.as_ref().map(|true_entries| added_and_removed(&self.peers(), true_entries))
    }

    pub fn peers(&self) -> BTreeSet<PeerId> {
        self.table.entries().map(|entry| entry.peer).collect()
    }
}

/// Returns the peers that are only in `new`, and those that are only in `old`.
fn added_and_removed(old: &BTreeSet<PeerId>, new: &BTreeSet<PeerId>) -> (Vec<PeerId>, Vec<PeerId>) {
    let added = new.difference(old).copied().collect();
    let removed = old.difference(new).copied().collect();
    (added, removed)
}
