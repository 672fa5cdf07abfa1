//! Detects records that have left the store. kad emits no event for this, so the store is checked periodically.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use libp2p::{
    PeerId,
    kad::{RecordKey, store::RecordStore},
};

use crate::{Key, NodeEvent, RemovalReason};

const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The next check waits at least this many times as long as the last one took. A check blocks the program, and a custom
/// store may be slow.
const CHECK_BACKOFF_FACTOR: u32 = 200;
/// The limit on tracked records, which is about the size of the largest snapshot.
const MAX_TRACKED_RECORDS: usize = 12_000;

/// Tracks the records that have been reported to the sinks, in order to notice when they disappear.
#[derive(Default)]
pub(super) struct RemovalDetector {
    /// The expiry time of each tracked record, if it has one.
    expiries: HashMap<RecordId, Option<Instant>>,
    next_check: Option<Instant>,
}

#[derive(PartialEq, Eq, Hash)]
enum RecordId {
    Value(Key),
    Provider(Key, PeerId),
}

impl RecordId {
    fn is_in(&self, store: &impl RecordStore) -> bool {
        match self {
            Self::Value(key) => store.get(&RecordKey::new(&key.bytes())).is_some(),
            Self::Provider(key, peer) => {
                let providers = store.providers(&RecordKey::new(&key.bytes()));
                providers.iter().any(|record| record.provider == *peer)
            }
        }
    }

    fn into_removal_event(self, reason: RemovalReason) -> NodeEvent {
        match self {
            Self::Value(key) => NodeEvent::RecordExpired { key, why: Some(reason) },
            Self::Provider(key, peer) => NodeEvent::ProviderExpired { key, peer, why: Some(reason) },
        }
    }
}

impl RemovalDetector {
    /// Starts tracking the record that an outgoing event reports as stored. Other events are ignored.
    pub(super) fn on_event(&mut self, event: &NodeEvent) {
        match event {
            NodeEvent::RecordStored(record) => self.track(RecordId::Value(record.key.clone()), record.expires_in),
            NodeEvent::ProviderAdded(record) => {
                self.track(RecordId::Provider(record.key.clone(), record.peer), record.expires_in);
            }
            _ => {}
        }
    }

    fn track(&mut self, id: RecordId, expires_in: Option<Duration>) {
        if self.expiries.len() < MAX_TRACKED_RECORDS || self.expiries.contains_key(&id) {
            let expires_at = expires_in.and_then(|duration| Instant::now().checked_add(duration));
            self.expiries.insert(id, expires_at);
        }
    }

    /// Checks the store if a check is due, and returns an event for each tracked record that is gone.
    pub(super) fn take_removed(&mut self, store: &impl RecordStore) -> Vec<NodeEvent> {
        if self.expiries.is_empty() || self.next_check.is_some_and(|next_check| Instant::now() < next_check) {
            return Vec::new();
        }

        let check_start = Instant::now();
        let mut events = Vec::new();
        for (id, expires_at) in self.expiries.extract_if(|id, _| !id.is_in(store)) {
            let has_expired = expires_at.is_some_and(|expires_at| expires_at <= check_start);
            let reason = if has_expired { RemovalReason::Expired } else { RemovalReason::Removed };
            events.push(id.into_removal_event(reason));
        }

        let interval = MIN_CHECK_INTERVAL.max(check_start.elapsed() * CHECK_BACKOFF_FACTOR);
        self.next_check = Some(check_start + interval);
        events
    }
}
