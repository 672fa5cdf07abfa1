//! Encodes events as lines.

use kadscope_tap::LineBuffer;
use serde::Serialize;

use super::{CommandResult, Derived, FinishedQuery, VERSION};
use crate::{
    dht::{Change, ChangeCause, Key, Kind, NodeEvent, Outcome, PeerId, QueryId, SessionInfo, Timestamp, field},
    event::{Event, verdict::OutcomeCode},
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

/// The fields of the `session` line that a viewer receives first.
#[derive(Serialize)]
struct ViewerSession<'a> {
    version: u64,
    #[serde(flatten)]
    session: &'a SessionInfo,
    acks: bool,
}

impl Encoder {
    /// Encodes an event as a line.
    pub fn encode(&mut self, at: Timestamp, event: &Event, derived: &Derived) -> &[u8] {
        self.buffer.clear();
        self.write_event(at, event, derived);
        self.buffer.bytes()
    }

    /// Encodes the result of a command that has no event of its own.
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
            (Event::Node(NodeEvent::Session(session)), Derived::Acknowledges) => {
                self.buffer.push_fields(at, "session", &ViewerSession { version: VERSION, session, acks: true });
            }
            (Event::Node(event), _) => self.buffer.push_node_event(at, event),
            (event, _) => self.buffer.push_event(at, event),
        }
    }
}
