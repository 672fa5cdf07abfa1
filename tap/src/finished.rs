//! Adds to the line of a finished query what earlier lines have said of it, as kadscope's own lines have it.

use std::{collections::HashMap, time::Duration};

use serde::Serialize;

use crate::{Key, Kind, LineBuffer, NodeEvent, Outcome, PeerId, Phase, QueryId, Timestamp, field::millis};

/// The queries that have not finished.
#[derive(Default)]
pub(crate) struct Unfinished(HashMap<QueryId, Query>);

#[derive(Serialize)]
struct Query {
    kind: Kind,
    key: Key,
    /// How long it ran before its first line; at its end, in all.
    #[serde(with = "millis")]
    ms: Duration,
    /// 0 if no request was seen.
    rounds: u16,
    #[serde(skip)]
    first_line: Timestamp,
    /// The round in which each peer would be asked.
    #[serde(skip)]
    peers: HashMap<PeerId, u16, foldhash::fast::RandomState>,
}

#[derive(Serialize)]
struct Line<'a> {
    query: QueryId,
    asked: u32,
    answered: u32,
    failed: u32,
    #[serde(flatten)]
    outcome: &'a Outcome,
    #[serde(flatten)]
    derived: Option<Query>,
}

impl Unfinished {
    /// Adds the line of an event.
    pub(crate) fn write(&mut self, to: &mut LineBuffer, at: Timestamp, event: &NodeEvent) {
        let NodeEvent::QueryFinished { query, asked, answered, failed, ref outcome } = *event else {
            self.note(at, event);
            return to.node_event(at, event);
        };
        let derived = self.0.remove(&query).map(|query| Query { ms: query.ms + at.since(query.first_line), ..query });
        to.fields(at, "query_finished", &Line { query, asked, answered, failed, outcome, derived });
    }

    fn note(&mut self, at: Timestamp, event: &NodeEvent) -> Option<()> {
        let (query, ran) = match event {
            NodeEvent::QueryCalled(call) => (call.query, call.ran?),
            NodeEvent::QueryReturned(returned) => (returned.query, returned.took?),
            NodeEvent::QueryStarted { query, kind, key, known, .. } => {
                let (key, peers) = (key.clone(), known.iter().map(|peer| (*peer, 1)).collect());
                let new = Query { kind: *kind, key, ms: Duration::ZERO, rounds: 0, first_line: at, peers };
                self.0.entry(*query).or_insert(new); // a snapshot repeats it
                return None;
            }
            NodeEvent::Rpc(rpc) => {
                let query = self.0.get_mut(&rpc.query?)?;
                let round = *query.peers.entry(rpc.peer).or_insert(1);
                query.rounds = query.rounds.max(round);
                let Phase::Answered { closer, .. } = &rpc.phase else { return None };
                for peer in closer {
                    query.peers.entry(*peer).or_insert(round.saturating_add(1));
                }
                return None;
            }
            _ => return None,
        };
        self.0.get_mut(&query).map(|query| (query.ms, query.first_line) = (ran, at))
    }
}
