//! Adds a summary to the last line of a query, like the one in kadscope's own `query_finished` lines.

use std::{collections::HashMap, time::Duration};

use serde::Serialize;

use crate::{Key, Kind, LineBuffer, NodeEvent, Outcome, PeerId, Phase, QueryId, Rpc, Timestamp, model::field::millis};

/// Encodes events, and collects a summary of each running query from the events that pass through.
#[derive(Default)]
pub(crate) struct QuerySummarizer {
    running: HashMap<QueryId, QuerySummary>,
}

#[derive(Serialize)]
struct QuerySummary {
    kind: Kind,
    key: Key,
    /// How long the query had been running at `measured_at`. Once the query finishes, this is its total duration.
    #[serde(rename = "ms", with = "millis")]
    elapsed: Duration,
    /// The highest round of any request so far, or 0 if no request was seen.
    rounds: u16,
    #[serde(skip)]
    measured_at: Timestamp,
    /// The round in which the query contacts, or would contact, each peer that it knows of.
    #[serde(skip)]
    peer_rounds: HashMap<PeerId, u16, foldhash::fast::RandomState>,
}

impl QuerySummary {
    fn on_rpc(&mut self, rpc: &Rpc) {
        let round = *self.peer_rounds.entry(rpc.peer).or_insert(1);
        self.rounds = self.rounds.max(round);

        if let Phase::Answered { closer, .. } = &rpc.phase {
            for peer in closer {
                self.peer_rounds.entry(*peer).or_insert(round.saturating_add(1));
            }
        }
    }
}

/// The fields of [`NodeEvent::QueryFinished`], followed by the summary.
#[derive(Serialize)]
struct QueryFinishedLine<'a> {
    query: QueryId,
    asked: u32,
    answered: u32,
    failed: u32,
    #[serde(flatten)]
    outcome: &'a Outcome,
    #[serde(flatten)]
    summary: Option<QuerySummary>,
}

impl QuerySummarizer {
    /// Appends the line for `event` to `buffer`.
    pub(crate) fn encode(&mut self, buffer: &mut LineBuffer, at: Timestamp, event: &NodeEvent) {
        if let NodeEvent::QueryFinished { query, asked, answered, failed, ref outcome } = *event {
            let summary = self.take_summary(query, at);
            let line = QueryFinishedLine { query, asked, answered, failed, outcome, summary };
            buffer.push_fields(at, "query_finished", &line);
        } else {
            self.update(at, event);
            buffer.push_node_event(at, event);
        }
    }

    fn take_summary(&mut self, query: QueryId, finished_at: Timestamp) -> Option<QuerySummary> {
        let mut summary = self.running.remove(&query)?;
        summary.elapsed += finished_at.since(summary.measured_at);
        Some(summary)
    }

    fn update(&mut self, at: Timestamp, event: &NodeEvent) {
        match event {
            NodeEvent::QueryStarted { query, kind, key, known, .. } => {
                // A snapshot repeats the start of each running query, which must not reset its summary.
                self.running.entry(*query).or_insert_with(|| QuerySummary {
                    kind: *kind,
                    key: key.clone(),
                    elapsed: Duration::ZERO,
                    rounds: 0,
                    measured_at: at,
                    peer_rounds: known.iter().flatten().map(|peer| (*peer, 1)).collect(),
                });
            }
            NodeEvent::QueryCalled(call) => {
                if let Some(elapsed) = call.ran {
                    self.set_elapsed(call.query, elapsed, at);
                }
            }
            NodeEvent::QueryReturned(returned) => {
                if let Some(elapsed) = returned.took {
                    self.set_elapsed(returned.query, elapsed, at);
                }
            }
            NodeEvent::Rpc(rpc) => {
                if let Some(query) = rpc.query
                    && let Some(summary) = self.running.get_mut(&query)
                {
                    summary.on_rpc(rpc);
                }
            }
            _ => {}
        }
    }

    /// Corrects the duration of a query that started earlier than its `query_started` line suggests.
    fn set_elapsed(&mut self, query: QueryId, elapsed: Duration, at: Timestamp) {
        if let Some(summary) = self.running.get_mut(&query) {
            summary.elapsed = elapsed;
            summary.measured_at = at;
        }
    }
}
