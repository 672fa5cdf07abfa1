//! The events that bring a new observer of a node up to date.

use super::Event;
use crate::dht::{NodeEvent, Requests};
use std::time::Duration;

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
