//! Follows up on records that kad hands to the program for validation.
//!
//! With `StoreInserts::FilterBoth`, kad does not store incoming records itself. The only way to learn whether the
//! program accepted a record is to look for it in the store later.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use libp2p::{
    PeerId,
    kad::{InboundRequest, ProviderRecord, Record, store::RecordStore},
};

use super::provider_added_event;
use crate::{NodeEvent, model::stored, push_bounded};

/// How long the program may take to validate a record before it is assumed to have rejected it.
const VALIDATION_TIMEOUT: Duration = Duration::from_secs(30);
/// The limit on records awaiting validation. By default, each of them can be up to 16 KiB in size.
const MAX_PENDING_RECORDS: usize = 64;

/// The records that the program has received, but has not stored yet.
#[derive(Default)]
pub(super) struct FilteredRecords {
    pending: VecDeque<PendingRecord>,
}

struct PendingRecord {
    received_at: Instant,
    content: RecordContent,
}

enum RecordContent {
    Value { sender: PeerId, record: Record },
    Provider(ProviderRecord),
}

impl RecordContent {
    /// Returns the event for this record if it is in the store.
    fn stored_event(&self, store: &impl RecordStore) -> Option<NodeEvent> {
        match self {
            Self::Value { sender, record } => {
                let current = store.get(&record.key)?;
                if current.value != record.value {
                    return None;
                }
                Some(NodeEvent::RecordStored(Box::new(stored::from_record(&current, Some(*sender)))))
            }
            Self::Provider(record) => provider_added_event(store, &record.key, record.provider, Some(record.provider)),
        }
    }
}

impl FilteredRecords {
    /// Remembers the record that `request` hands to the program, if there is one.
    pub(super) fn on_request(&mut self, request: &InboundRequest) {
        let content = match request {
            InboundRequest::PutRecord { source, record: Some(record), .. } => {
                RecordContent::Value { sender: *source, record: record.clone() }
            }
            InboundRequest::AddProvider { record: Some(record) } => RecordContent::Provider(record.clone()),
            _ => return,
        };
        push_bounded(&mut self.pending, PendingRecord { received_at: Instant::now(), content }, MAX_PENDING_RECORDS);
    }

    /// Returns an event for each pending record that has appeared in the store. Those records are forgotten, and so are
    /// the ones that have timed out.
    pub(super) fn take_stored(&mut self, store: &impl RecordStore) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        self.pending.retain(|record| match record.content.stored_event(store) {
            Some(event) => {
                events.push(event);
                false
            }
            None => record.received_at.elapsed() < VALIDATION_TIMEOUT,
        });
        events
    }
}
