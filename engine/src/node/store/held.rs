//! Converts the records that the store holds for other peers to and from their saved form.

use std::{
    mem,
    time::{Duration, Instant},
};

use kadscope_tap::stored;
use libp2p::kad::{
    ProviderRecord, Record, RecordKey,
    store::{RecordStore as _, Result},
};

use super::{Store, ValueInfo, describe_record};
use crate::{
    data::cache::{HeldContents, HeldRecord, SavedPeer},
    dht::{NodeEvent, RecordOrigin, StoredProvider, StoredRecord},
    event::RecordKind,
};

impl Store {
    /// Returns whether any record has been added, renewed or removed since the last call.
    pub(in crate::node) fn take_has_changed(&mut self) -> bool {
        mem::take(&mut self.has_changed)
    }

    /// Returns the keys that may have records of other peers. This is cheap, because keys are reference-counted.
    pub(in crate::node) fn held_keys(&self) -> Vec<(RecordKind, RecordKey)> {
        let values = self.memory.records().map(|record| (RecordKind::Value, record.key.clone()));
        let providers = self.provider_keys.iter().map(|key| (RecordKind::Provider, key.clone()));
        values.chain(providers).collect()
    }

    /// Returns the unexpired records of other peers for a key, with the time that they have left at `now`.
    pub(in crate::node) fn held_records(&self, kind: RecordKind, key: &RecordKey, now: Instant) -> Vec<HeldRecord> {
        let to_held = |expires: Option<Instant>, contents| {
            let expires_in = expires?.checked_duration_since(now)?;
            Some(HeldRecord { key: key.to_vec(), expires_in, contents })
        };

        match kind {
            RecordKind::Value => {
                let record = self.memory.get(key).filter(|record| record.publisher != Some(self.me));
                let held = record.and_then(|record| {
                    let Record { value, publisher, expires, .. } = record.into_owned();
                    to_held(expires, HeldContents::Value { value, publisher, sender: self.sender_of(key) })
                });
                held.into_iter().collect()
            }
            RecordKind::Provider => {
                let records = self.memory.providers(key).into_iter().filter(|record| record.provider != self.me);
                let held = records.filter_map(|ProviderRecord { provider, expires, addresses, .. }| {
                    to_held(expires, HeldContents::Provider(SavedPeer { peer: provider, addresses }))
                });
                held.collect()
            }
        }
    }

    /// Adds a saved record that has `remaining` time left. It never replaces or becomes one of this node's own records.
    ///
    /// # Errors
    /// Returns an error if the store is full.
    pub(in crate::node) fn restore(&mut self, held: HeldRecord, remaining: Duration) -> Result<()> {
        let key = RecordKey::from(held.key);
        let expires = Some(Instant::now() + remaining);
        let how = Some(RecordOrigin::Held);
        self.track_expiry(expires);

        match held.contents {
            HeldContents::Value { value, publisher, sender } => {
                if publisher == Some(self.me) || self.memory.get(&key).is_some() {
                    return Ok(());
                }
                let record = Record { key: key.clone(), value, publisher, expires };
                let stored = StoredRecord { how, ..describe_record(&record, sender) };
                self.memory.put(record)?;
                self.value_infos.insert(key, ValueInfo { sender, published_expiry: expires, is_outdated: false });
                self.events.push(NodeEvent::RecordStored(Box::new(stored)));
            }
            HeldContents::Provider(SavedPeer { peer, addresses }) => {
                if peer == self.me || !self.has_room_for_provider(&key, &peer) {
                    return Ok(());
                }
                let record = ProviderRecord { key: key.clone(), provider: peer, expires, addresses };
                let stored = StoredProvider { how, ..stored::from_provider_record(&record, Some(peer)) };
                self.memory.add_provider(record)?;
                self.provider_keys.insert(key);
                self.events.push(NodeEvent::ProviderAdded(Box::new(stored)));
            }
        }
        Ok(())
    }
}
