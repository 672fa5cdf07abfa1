//! Records that kad passed on to the program instead of storing them (`StoreInserts::FilterBoth`): the store shows later
//! whether the program has stored them.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use libp2p::{
    PeerId,
    kad::{InboundRequest, ProviderRecord, Record, store::RecordStore},
};

use super::provider_added;
use crate::{NodeEvent, push_latest, stored};

/// How long a program may take to check a record.
const PATIENCE: Duration = Duration::from_secs(30);
/// Records that can be checked at the same time. Each has at most 16 KiB by default.
const MOST: usize = 64;

#[derive(Default)]
pub(super) struct Passed(VecDeque<(Instant, Item)>);

enum Item {
    Value(PeerId, Record),
    Provider(ProviderRecord),
}

impl Passed {
    pub(super) fn note(&mut self, request: &InboundRequest) {
        let item = match request {
            InboundRequest::PutRecord { source, record: Some(record), .. } => Item::Value(*source, record.clone()),
            InboundRequest::AddProvider { record: Some(record) } => Item::Provider(record.clone()),
            _ => return,
        };
        push_latest(&mut self.0, (Instant::now(), item), MOST);
    }

    /// Returns the events of the records that are in the store now.
    pub(super) fn stored(&mut self, store: &impl RecordStore) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        self.0.retain(|(at, item)| {
            let event = match item {
                Item::Value(from, passed) => store
                    .get(&passed.key)
                    .filter(|record| record.value == passed.value)
                    .map(|record| NodeEvent::RecordStored(Box::new(stored::record(&record, Some(*from))))),
                Item::Provider(passed) => provider_added(store, &passed.key, passed.provider, Some(passed.provider)),
            };
            let is_open = event.is_none() && at.elapsed() < PATIENCE;
            events.extend(event);
            is_open
        });
        events
    }
}
