//! Encodes events as lines.

use kadscope_tap::LineBuffer;
use serde::Serialize;

use super::{Derived, FinishedQuery};
use crate::dht::{
    Change, ChangeCause, Event, Key, Kind, NodeEvent, Outcome, PeerId, QueryId, RoutingChange, Timestamp, field,
    verdict::Code,
};

/// Writes events as lines.
#[derive(Default)]
pub struct Encoder {
    lines: LineBuffer,
}

/// The result of a command that ran a query or a step.
#[derive(Serialize)]
struct CommandFinished<'a> {
    n: u64,
    ok: bool,
    outcome: Code,
    verdict: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    query: Option<QueryId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<u64>,
}

/// A finished query with its derived fields.
#[derive(Serialize)]
struct QueryFinished<'a> {
    query: QueryId,
    kind: Kind,
    key: &'a Key,
    ok: bool,
    outcome: Code,
    asked: u32,
    answered: u32,
    failed: u32,
    #[serde(flatten)]
    result: &'a Outcome,
    #[serde(flatten)]
    found: &'a FinishedQuery,
}

/// A change of the routing table with its derived field.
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
    /// Returns the line of an event. If the event ends a command, a second line has the result of the command.
    pub fn lines(&mut self, at: Timestamp, event: &Event, derived: &Derived) -> &[u8] {
        self.lines.clear();
        match (event, derived) {
            (
                Event::Node(NodeEvent::QueryFinished { query, asked, answered, failed, outcome: result }),
                Derived::Query(found),
            ) => {
                let FinishedQuery { kind, ref key, outcome, .. } = **found;
                let (query, asked, answered, failed, ok) = (*query, *asked, *answered, *failed, outcome == Code::Ok);
                let line = QueryFinished { query, kind, key, ok, outcome, asked, answered, failed, result, found };
                self.lines.fields(at, "query_finished", &line);
            }
            (Event::Node(NodeEvent::RoutingChanged(what)), Derived::Connected(connected)) => {
                let RoutingChange { peer, cpl, ref change, ref cause } = **what;
                let line = RoutingChanged { peer, cpl, connected: *connected, change, cause: cause.as_ref() };
                self.lines.fields(at, "routing_changed", &line);
            }
            (Event::Node(event), _) => self.lines.node_event(at, event),
            (event, _) => self.lines.event(at, event),
        }
        let result = match (event, derived) {
            (
                Event::Node(NodeEvent::QueryFinished { query, .. })
                | Event::ReadBack { query, .. }
                | Event::RegionStored { query, .. }
                | Event::StoreChecked { query, .. }
                | Event::Copies { query, .. },
                Derived::Query(finished),
            ) => {
                let FinishedQuery { command, outcome, ref verdict, .. } = **finished;
                let (ok, query) = (outcome == Code::Ok, Some(*query));
                command.map(|n| CommandFinished { n, ok, outcome, verdict, query, step: None })
            }
            (&Event::Stepped { step, .. }, &Derived::Step { command: n, ref verdict }) => {
                Some(CommandFinished { n, ok: true, outcome: Code::Ok, verdict, query: None, step: Some(step) })
            }
            _ => None,
        };
        if let Some(result) = result {
            self.lines.fields(at, "command_finished", &result);
        }
        self.lines.bytes()
    }
}
