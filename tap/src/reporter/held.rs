//! The records that listeners know of. kad has no event for one that leaves the store, so the store is checked for them.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use libp2p::{
    PeerId,
    kad::{RecordKey, store::RecordStore},
};

use crate::{Key, NodeEvent, RemovalReason};

/// The shortest time between two checks.
const INTERVAL: Duration = Duration::from_millis(500);
/// How many times as long as a check took it is until the next: the program waits meanwhile, and its store may be slow.
const REST: u32 = 200;
/// The most records that are checked: about as many as a snapshot has.
const MOST: usize = 12_000;

#[derive(Default)]
pub(super) struct Held {
    /// When each value or provider expires.
    records: HashMap<(Key, Option<PeerId>), Option<Instant>>,
    due: Option<Instant>,
}

impl Held {
    /// Notes an event that listeners get.
    pub(super) fn note(&mut self, event: &NodeEvent) {
        let (record, left) = match event {
            NodeEvent::RecordStored(value) => ((value.key.clone(), None), value.expires_in),
            NodeEvent::ProviderAdded(provider) => ((provider.key.clone(), Some(provider.peer)), provider.expires_in),
            _ => return,
        };
        if self.records.len() < MOST || self.records.contains_key(&record) {
            self.records.insert(record, left.and_then(|left| Instant::now().checked_add(left)));
        }
    }

    /// Returns the events of the records that have left the store, if a check is due.
    pub(super) fn gone(&mut self, store: &impl RecordStore) -> Vec<NodeEvent> {
        if self.records.is_empty() || self.due.is_some_and(|due| Instant::now() < due) {
            return Vec::new();
        }
        let now = Instant::now();
        let gone = self.records.extract_if(|(key, provider), _| match (RecordKey::new(&key.bytes()), provider) {
            (key, None) => store.get(&key).is_none(),
            (key, Some(peer)) => store.providers(&key).iter().all(|record| record.provider != *peer),
        });
        let events = gone.map(|((key, provider), expires)| {
            let why =
                Some(if expires.is_some_and(|at| at <= now) { RemovalReason::Expired } else { RemovalReason::Removed });
            match provider {
                None => NodeEvent::RecordExpired { key, why },
                Some(peer) => NodeEvent::ProviderExpired { key, peer, why },
            }
        });
        let events = events.collect();
        self.due = Some(now + INTERVAL.max(now.elapsed() * REST));
        events
    }
}
