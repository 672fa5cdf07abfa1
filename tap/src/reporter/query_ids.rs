//! Maps kad's query IDs to IDs that are unique within a session and increase in the order the queries were first seen.

use std::{
    collections::{HashMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use libp2p::kad;

use crate::{QueryId, push_bounded};

/// The number of queries whose IDs are remembered. A finished query needs its ID only for late responses, and those
/// arrive long before this many further queries have started.
const MAX_REMEMBERED_IDS: usize = 4_000;

/// Counts the queries of a session.
///
/// Clones share the count. All nodes of a demo network use one counter, so that an ID identifies a single query no
/// matter how many nodes are observed.
#[derive(Clone, Debug, Default)]
pub struct Counter(Arc<AtomicU64>);

impl Counter {
    /// Returns the next unused ID, starting at 1.
    fn next_id(&self) -> QueryId {
        QueryId(self.0.fetch_add(1, Ordering::Relaxed) + 1)
    }
}

/// The session-wide IDs of a node's most recent queries.
pub struct QueryIds {
    ids: HashMap<kad::QueryId, QueryId>,
    /// The keys of `ids`, oldest first.
    insertion_order: VecDeque<kad::QueryId>,
    counter: Counter,
}

impl QueryIds {
    #[must_use]
    pub fn new(counter: Counter) -> Self {
        Self { ids: HashMap::new(), insertion_order: VecDeque::new(), counter }
    }

    /// Assigns the next ID to a new query. If the map is full, the oldest query is forgotten.
    pub fn assign(&mut self, kad_id: kad::QueryId) -> QueryId {
        let id = self.counter.next_id();
        self.ids.insert(kad_id, id);
        if let Some(oldest) = push_bounded(&mut self.insertion_order, kad_id, MAX_REMEMBERED_IDS) {
            self.ids.remove(&oldest);
        }
        id
    }

    #[must_use]
    pub fn get(&self, kad_id: kad::QueryId) -> Option<QueryId> {
        self.ids.get(&kad_id).copied()
    }

    pub(crate) fn get_or_assign(&mut self, kad_id: kad::QueryId) -> QueryId {
        self.get(kad_id).unwrap_or_else(|| self.assign(kad_id))
    }
}
