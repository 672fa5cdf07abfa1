//! Decides whether a record fits into the store.
//!
//! The limit applies to values and, separately, to keys with providers. A peer's record needs room among all records.
//! A regular node's own record needs room only among its own, because strangers fill a public server within minutes.
//! A demo node treats all records alike, as kad does.

use libp2p::{
    PeerId,
    kad::{
        Record, RecordKey,
        store::{Error, MemoryStoreConfig, RecordStore as _, Result},
    },
};

use super::Store;
use crate::{dht::Failure, event::RecordKind};

impl Store {
    /// Checks that a value can be stored, and reports a refusal. `sender` is `None` for this node's own value.
    pub(super) fn check_value(&mut self, record: &Record, sender: Option<PeerId>) -> Result<()> {
        let key = &record.key;
        if record.value.len() >= MemoryStoreConfig::default().max_value_bytes {
            self.record_rejection(RecordKind::Value, key, Failure::TooLarge);
            return Err(Error::ValueTooLarge);
        }

        let has_room = if sender.is_none() && self.upkeep.is_some() {
            self.own_values.contains(key) || self.own_values.len() < self.max_records
        } else {
            self.value_infos.contains_key(key) || self.value_infos.len() < self.max_records
        };
        if !has_room {
            self.record_rejection(RecordKind::Value, key, Failure::StoreFull);
            return Err(Error::MaxRecords);
        }
        Ok(())
    }

    /// Checks that the limit on keys lets `provider` provide `key`, and reports a refusal.
    pub(super) fn check_provider_key(&mut self, key: &RecordKey, provider: &PeerId) -> Result<()> {
        let has_room = if *provider == self.me && self.upkeep.is_some() {
            self.is_provided(key) || self.memory.provided().len() < self.max_records
        } else {
            self.provider_keys.contains(key) || self.provider_keys.len() < self.max_records
        };
        if !has_room {
            self.record_rejection(RecordKind::Provider, key, Failure::StoreFull);
            return Err(Error::MaxProvidedKeys);
        }
        Ok(())
    }
}
