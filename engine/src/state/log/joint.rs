//! Joins the logs of several nodes. A message between two of them is taken from its sender, who knows its query.

use std::sync::Arc;

use super::{Entry, EntryKind, Log, MAX_ENTRIES, QueryRef, TurnoverKind};
use crate::{
    dht::{Direction, Timestamp},
    state::{
        Peer, State,
        own::{OwnNode, OwnNodes},
    },
};

/// The queries of the other nodes get selections from here on.
const FIRST_SELECTION: u64 = 1 << 32;
/// However many nodes there are, each contributes this many of its entries.
const MIN_TAKEN: usize = 200;

impl QueryRef {
    /// Returns whether the times in the query are those of another node.
    pub(super) fn is_foreign(self) -> bool {
        self.selection >= FIRST_SELECTION
    }
}

impl Log {
    /// Adds what the other nodes have logged to this log, which is that of `host`.
    pub(in crate::state) fn join(&mut self, own: &OwnNodes, host: &OwnNode) {
        let limit = (MAX_ENTRIES / own.nodes.len()).max(MIN_TAKEN);
        let mut all = Vec::new();
        for (selection, (node, state)) in (FIRST_SELECTION..).zip(own.states()) {
            let is_host = node.peer == host.peer;
            for entry in state.log.newest_first().filter(|entry| is_told(entry, own, state, is_host)).take(limit) {
                let mut moved = Entry { at: node.time_on(host.now, entry.at), ..entry.clone() };
                if !is_host && let EntryKind::Query(query) | EntryKind::Request(query, _) = &mut moved.kind {
                    query.selection = selection;
                    if !self.earlier_queries.contains_key(query) {
                        self.earlier_queries.extend(state.queries.share(query.id).map(|shared| (*query, shared)));
                    }
                }
                // The present of a growing file is only known to within a poll, so ages could swap two entries.
                all.push((state.wall_clock_at(entry.at), moved));
            }
        }
        all.sort_by_key(|(time, entry)| (*time, entry.node, entry.number));

        self.entries.clear();
        self.received.clear();
        let mut at = Timestamp::default();
        for (number, (_, entry)) in (0..).zip(all) {
            at = at.max(entry.at);
            let list =
                if matches!(entry.kind, EntryKind::Received(_)) { &mut self.received } else { &mut self.entries };
            list.push_back(Arc::new(Entry { at, number, ..entry }));
        }
    }
}

/// Returns whether an entry is the one that tells of something, of which several nodes may have entries.
fn is_told(entry: &Entry, own: &OwnNodes, state: &State, is_host: bool) -> bool {
    match &entry.kind {
        EntryKind::Query(_) | EntryKind::Request(..) => true,
        EntryKind::Received(request) => {
            !own.has_run_of(&request.from) && !state.peers.get(&request.from).is_some_and(Peer::is_temporary)
        }
        EntryKind::Turnover(turnover) => match turnover.kind {
            TurnoverKind::Handover { direction, .. } => direction == Direction::Out || !own.has_run_of(&turnover.peer),
            _ => is_host,
        },
        EntryKind::Copy(change) => is_host && !own.has_run_of(&change.peer),
        EntryKind::Demo(_) | EntryKind::Round(_) => false,
    }
}
