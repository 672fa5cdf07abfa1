//! The events that bring a new observer of a node up to date.

use std::time::Duration;

use super::Event;
use crate::dht::{NodeEvent, Requests};

/// A node's state as events. The request counters mark its end: a waiting script goes on as soon as they arrive, and
/// `State` then drops the records that were not repeated.
#[derive(Clone, Debug)]
pub(crate) struct Snapshot {
    /// The session, followed by everything that a script may ask about, such as peers, buckets and records.
    pub(crate) before: Vec<Event>,
    pub(crate) counters: Requests<Duration>,
    pub(crate) after: Vec<Event>,
}

impl Snapshot {
    pub(crate) fn into_events(self) -> Vec<Event> {
        let Self { before: mut events, counters, after } = self;
        events.push(NodeEvent::Requests(Box::new(counters)).into());
        events.extend(after);
        events
    }
}

/// Returns the name of each event as in a recording, without consecutive repeats.
#[cfg(test)]
pub(crate) fn event_names(events: impl IntoIterator<Item = Event>) -> Vec<String> {
    let name = |event: Event| {
        let tagged = match &event {
            Event::Node(event) => serde_json::to_value(event),
            event => serde_json::to_value(event),
        };
        match tagged.expect("an event can be serialized") {
            serde_json::Value::String(name) => name,
            object => object.as_object().and_then(|fields| fields.keys().next()).cloned().unwrap_or_default(),
        }
    };
    let mut names: Vec<String> = events.into_iter().map(name).collect();
    names.dedup();
    names
}
