//! Encodes events as lines.

use kadscope_tap::LineBuffer;
use serde::Serialize;

use super::{CommandResult, Derived, FinishedQuery};
use crate::{
    dht::{Change, ChangeCause, Key, Kind, NodeEvent, Outcome, PeerId, QueryId, Timestamp, field},
    event::{CommandReply, Event, verdict::OutcomeCode},
};

/// Encodes events as lines, reusing a single buffer.
#[derive(Default)]
pub struct Encoder {
    buffer: LineBuffer,
}

/// The fields of a `query_finished` line, including the derived ones.
#[derive(Serialize)]
struct QueryFinished<'a> {
    query: QueryId,
    kind: Kind,
    key: &'a Key,
    ok: bool,
    outcome: OutcomeCode,
    asked: u32,
    answered: u32,
    failed: u32,
    #[serde(flatten)]
    result: &'a Outcome,
    #[serde(flatten)]
    summary: &'a FinishedQuery,
}

/// The fields of a `routing_changed` line, including the derived `connected`.
#[derive(Serialize)]
struct RoutingChanged<'a> {
    #[serde(with = "field")]
    peer: PeerId,
    cpl: u16,
    connected: bool,
    #[serde(flatten)]
    change: &'a Change,
    #[serde(flatten)]
    cause: Option<&'a ChangeCause>,
}

impl Encoder {
    /// Encodes an event as a line. If the event completes a command, a second line with its result follows.
    pub fn encode(&mut self, at: Timestamp, event: &Event, derived: &Derived) -> &[u8] {
        self.buffer.clear();
        self.write_event(at, event, derived);
        if let Some(line) = command_result(event, derived) {
            self.buffer.push_fields(at, "command_finished", &line);
        }
        self.buffer.bytes()
    }

    /// Encodes the result of a command on its own.
    pub(crate) fn encode_result(&mut self, at: Timestamp, result: &CommandResult) -> &[u8] {
        self.buffer.clear();
        self.buffer.push_fields(at, "command_finished", result);
        self.buffer.bytes()
    }

    fn write_event(&mut self, at: Timestamp, event: &Event, derived: &Derived) {
        match (event, derived) {
            (
                Event::Node(NodeEvent::QueryFinished { query, asked, answered, failed, outcome }),
                Derived::Query(summary),
            ) => {
                let line = QueryFinished {
                    query: *query,
                    kind: summary.kind,
                    key: &summary.key,
                    ok: summary.outcome == OutcomeCode::Ok,
                    outcome: summary.outcome,
                    asked: *asked,
                    answered: *answered,
                    failed: *failed,
                    result: outcome,
                    summary,
                };
                self.buffer.push_fields(at, "query_finished", &line);
            }
            (Event::Node(NodeEvent::RoutingChanged(routing)), Derived::Connected(connected)) => {
                let line = RoutingChanged {
                    peer: routing.peer,
                    cpl: routing.cpl,
                    connected: *connected,
                    change: &routing.change,
                    cause: routing.cause.as_ref(),
                };
                self.buffer.push_fields(at, "routing_changed", &line);
            }
            (Event::Node(event), _) => self.buffer.push_node_event(at, event),
            (event, _) => self.buffer.push_event(at, event),
        }
    }
}

/// Returns the result of the command that `event` completes, if it completes one.
fn command_result(event: &Event, derived: &Derived) -> Option<CommandResult> {
    match (event, derived) {
        (
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::ReadBack { query, .. }
            | Event::RegionStored { query, .. }
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. },
            Derived::Query(summary),
        ) => Some(CommandResult {
            command_id: summary.command_id?,
            answer: CommandReply::new(summary.outcome, summary.verdict.as_str()),
            query: Some(*query),
            step: None,
        }),
        (Event::Stepped { step, .. }, Derived::Step { command_id, verdict }) => Some(CommandResult {
            command_id: *command_id,
            answer: CommandReply::ok(verdict.as_str()),
            query: None,
            step: Some(*step),
        }),
        _ => None,
    }
}
