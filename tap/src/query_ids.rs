//! Numbers for kad's queries: unique in the session, in the order in which the queries were first seen.

use std::{
    collections::{HashMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use libp2p::kad;

use crate::{QueryId, push_latest};

/// The most numbers kept. Finished queries only need theirs for late responses, which do not come that late.
const MAX_KEPT: usize = 4_000;

/// Counts the queries of a session. The nodes of a demo network share one counter, so that a number means one query no
/// matter how many nodes are observed.
#[derive(Clone, Debug, Default)]
pub struct Counter(Arc<AtomicU64>);

/// The numbers of the most recent queries.
pub struct QueryIds {
    known: HashMap<kad::QueryId, QueryId>,
    order: VecDeque<kad::QueryId>,
    counter: Counter,
}

impl QueryIds {
    #[must_use]
    pub fn new(counter: Counter) -> Self {
        Self { known: HashMap::new(), order: VecDeque::new(), counter }
    }

    /// Assigns a number to a new query.
    pub fn give(&mut self, id: kad::QueryId) -> QueryId {
        let number = QueryId(self.counter.0.fetch_add(1, Ordering::Relaxed) + 1);
        self.known.insert(id, number);
        if let Some(oldest) = push_latest(&mut self.order, id, MAX_KEPT) {
            self.known.remove(&oldest);
        }
        number
    }

    #[must_use]
    pub fn of(&self, id: kad::QueryId) -> Option<QueryId> {
        self.known.get(&id).copied()
    }
}
