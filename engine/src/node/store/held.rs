//! Converts the records that the store holds for other peers to and from their saved form.

use std::{
    mem,
    time::{Duration, Instant},
};

use kadscope_tap::stored;
use libp2p::kad::{ProviderRecord, Record, RecordKey, store::RecordStore as _};

use super::{Role, Store, Tombstone, ValueInfo, describe_record};
use crate::{
    data::{
        cache::{HeldContents, HeldRecord, SavedPeer, SavedTombstone},
        log::{Change, Log},
    },
    dht::{
        Digest, NodeEvent, PeerId, RECORD_TTL, RecordOrigin, RemovalReason, Stamp, StoredProvider, StoredRecord,
        Version,
    },
    event::RecordKind,
    time_of_day,
};

impl Store {
    pub(in crate::node) fn start_logging(&mut self, log: Log) {
        self.log = Some(Box::new(log));
    }

    pub(in crate::node) fn log_mut(&mut self) -> Option<&mut Log> {
        self.log.as_deref_mut()
    }

    pub(in crate::node) fn on_other_program(&mut self, peer: PeerId) {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.other_programs.insert(peer);
        }
    }

    /// Returns whether a peer's value is declined if it cannot be written.
    pub(super) fn must_be_saved(&self, record: &Record, sender: &PeerId) -> bool {
        let is_renewal = self.memory.get(&record.key).is_some_and(|held| held.value == record.value);
        !is_renewal && self.upkeep.as_ref().is_some_and(|upkeep| !upkeep.other_programs.contains(sender))
    }

    /// Returns `false` if the log has failed to take a value.
    pub(super) fn log_value(&mut self, record: &Record, info: &ValueInfo) -> bool {
        let at = self.expiry_clock();
        let Some(log) = &mut self.log else { return true };
        to_held_value(record, info, Instant::now()).is_none_or(|held| log.append(Change::Stored(held), at))
    }

    pub(super) fn log_removal(&mut self, key: &RecordKey, stamp: Stamp, reason: RemovalReason) {
        let expires_in = self.tombstone_ttl();
        let at = self.expiry_clock();
        let Some(log) = &mut self.log else { return };
        let was_removed = reason == RemovalReason::Removed;
        let tombstone = SavedTombstone { key_digest: Digest::new(key.as_ref()), stamp, was_removed, expires_in };
        let is_logged = log.append(Change::Dropped(tombstone), at);
        // An expired value does not come back even without its line.
        self.has_unlogged_change |= was_removed && !is_logged;
    }

    /// Returns whether the log lacks a change that was made since the last call.
    pub(in crate::node) fn take_has_unlogged_change(&mut self) -> bool {
        mem::take(&mut self.has_unlogged_change)
    }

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
        match kind {
            RecordKind::Value => {
                let value = self.memory.get(key).zip(self.value_infos.get(key));
                value.and_then(|(record, info)| to_held_value(&record, info, now)).into_iter().collect()
            }
            RecordKind::Provider => {
                let records = self.memory.providers(key).into_iter().filter(|record| record.provider != self.me);
                let held = records.filter_map(|ProviderRecord { provider, expires, addresses, .. }| {
                    let contents = HeldContents::Provider(SavedPeer { peer: provider, addresses });
                    Some(HeldRecord { key: key.to_vec(), expires_in: expires?.checked_duration_since(now)?, contents })
                });
                held.collect()
            }
        }
    }

    pub(in crate::node) fn saved_tombstones(&self) -> Vec<SavedTombstone> {
        let now = Instant::now();
        let tombstones = self.upkeep.iter().flat_map(|upkeep| upkeep.tombstones.iter());
        tombstones
            .filter_map(|(&key_digest, &Tombstone { stamp, was_removed, expires })| {
                Some(SavedTombstone {
                    key_digest,
                    stamp,
                    was_removed,
                    expires_in: expires.checked_duration_since(now)?,
                })
            })
            .collect()
    }

    pub(in crate::node) fn restore_tombstone(&mut self, saved: &SavedTombstone, age: Duration) {
        let &SavedTombstone { key_digest, stamp, was_removed, expires_in } = saved;
        let expires = Instant::now() + expires_in.saturating_sub(age).min(self.tombstone_ttl());
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.tombstones.insert(key_digest, Tombstone { stamp, was_removed, expires });
        }
    }

    pub(in crate::node) fn saved_at(&self) -> Option<Version> {
        self.upkeep.as_ref()?.saved_at
    }

    /// Dates a value from an older file by how much of its TTL had passed when it was saved.
    fn estimate_version(&self, expires_in: Duration, age: Duration) -> Version {
        // This node's TTL can only shorten that of the writer, which is probably the default.
        let ttl = if expires_in <= RECORD_TTL { self.record_ttl.min(RECORD_TTL) } else { self.record_ttl };
        let published_ago = age + ttl.saturating_sub(expires_in);
        time_of_day::now().checked_sub(published_ago).map_or(Version::OLDEST, Version::from_time)
    }

    /// Adds a record that was saved `age` ago. It never replaces or becomes one of this node's own records.
    ///
    /// The limits of the store do not apply, because a start with other options must not delete anything.
    pub(in crate::node) fn restore(&mut self, held: HeldRecord, age: Duration) {
        let remaining = held.expires_in.saturating_sub(age).min(MAX_SAVED_TTL);
        let key = RecordKey::from(held.key);
        let expires = Some(Instant::now() + remaining);
        let how = Some(RecordOrigin::Held);
        self.track_expiry(expires);
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.saved_at = upkeep.saved_at.max(time_of_day::now().checked_sub(age).map(Version::from_time));
        }

        match held.contents {
            HeldContents::Value { value, publisher, sender, version } => {
                if self.memory.get(&key).is_some() {
                    return;
                }
                let stamp = Stamp::new(version.unwrap_or_else(|| self.estimate_version(held.expires_in, age)), &value);
                if remaining.is_zero() {
                    self.add_tombstone(&key, stamp, RemovalReason::Expired, age.saturating_sub(held.expires_in));
                    return;
                }
                let role = Role::Replica { sender: sender.or(publisher).unwrap_or(self.me) };
                let record = Record { key: key.clone(), value, publisher, expires };
                let stored = StoredRecord { how, ..describe_record(&record, sender) };
                if self.memory.put(record).is_err() {
                    return;
                }
                if let Some(upkeep) = &mut self.upkeep {
                    upkeep.tombstones.remove(Digest::new(key.as_ref()));
                }
                self.value_infos.insert(key, ValueInfo { stamp, role, published_expiry: None });
                self.events.push(NodeEvent::RecordStored(Box::new(stored)));
            }
            HeldContents::Provider(SavedPeer { peer, addresses }) => {
                if remaining.is_zero() || peer == self.me {
                    return;
                }
                let record = ProviderRecord { key: key.clone(), provider: peer, expires, addresses };
                let stored = StoredProvider { how, ..stored::from_provider_record(&record, Some(peer)) };
                if self.memory.add_provider(record).is_err() {
                    return;
                }
                self.provider_keys.insert(key);
                self.events.push(NodeEvent::ProviderAdded(Box::new(stored)));
            }
        }
    }
}

/// A damaged file must not overflow the clock.
const MAX_SAVED_TTL: Duration = Duration::from_hours(100 * 365 * 24);

/// Returns `None` if the value has expired, or is this node's own and therefore never does.
fn to_held_value(record: &Record, info: &ValueInfo, now: Instant) -> Option<HeldRecord> {
    let expires_in = record.expires?.checked_duration_since(now)?;
    let contents = HeldContents::Value {
        value: record.value.clone(),
        publisher: record.publisher,
        sender: info.sender(),
        version: Some(info.stamp.version),
    };
    Some(HeldRecord { key: record.key.to_vec(), expires_in, contents })
}
