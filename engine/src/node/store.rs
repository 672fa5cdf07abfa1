//! A wrapper around kad's `MemoryStore` that emits an event whenever a record is added, removed or rejected. kad does
//! not report these changes itself.
//!
//! If the node has a data directory, changes to its own records are written there before the command continues.

mod held;

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
    io,
    time::Instant,
};

use kadscope_tap::stored;
use libp2p::{
    PeerId,
    kad::{
        ProviderRecord, Record, RecordKey,
        store::{Error, MemoryStore, MemoryStoreConfig, RecordStore, Result},
    },
};

use super::RecordRules;
use crate::{
    data::{DataDir, SharedDataDir},
    dht::{
        Failure, Key, MAX_REPORTED_VALUE, NodeEvent, RecordOrigin, RemovalReason, StoredProvider, StoredRecord,
        name::Namespace, plain_error_message,
    },
    event::CopyKind,
};

/// The reason why kad must not republish or replicate a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RepublishHold {
    /// Other peers may hold a newer value.
    Unchecked,
    /// Other peers are known to hold a newer value, so this one is not served to them either.
    Outdated,
    /// The value is another peer's, and was saved in an earlier run. Its publisher may have replaced it since.
    Restored,
}

impl RecordRules {
    /// Returns whether a record for `key` may only be published after a check for newer versions.
    pub(super) fn requires_ipns_check(self, key: &[u8]) -> bool {
        self != Self::Any && key.starts_with(Namespace::Ipns.prefix().as_bytes())
    }
}

/// A failed write to the data directory.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {file}: {}", plain_error_message(.cause))]
pub(super) struct WriteError {
    file: String,
    cause: io::Error,
}

pub(super) struct Store {
    me: PeerId,
    /// The limit on providers per key, not counting this node.
    max_remote_providers: usize,
    /// Determines which records need an IPNS check. Those are not replicated, because kad would skip the check.
    rules: RecordRules,
    memory: MemoryStore,
    /// The events that have not been taken yet.
    events: Vec<NodeEvent>,
    /// The sender of the request that kad is currently processing, or `None` for a local operation.
    pub(super) sender: Option<PeerId>,
    /// The peer that each remotely stored value came from.
    senders: HashMap<RecordKey, PeerId>,
    /// All keys that have provider records. `MemoryStore` can only list the keys that this node provides.
    provider_keys: HashSet<RecordKey>,
    data: Option<SharedDataDir>,
    republish_holds: HashMap<RecordKey, RepublishHold>,
    /// The error from the last write to the data directory, if that write failed.
    write_error: Option<io::Error>,
    /// Whether a record has been added, renewed or removed since the store was last saved.
    has_changed: bool,
}

impl Store {
    /// Creates an empty store that holds up to `max_remote_providers` providers per key in addition to this node.
    pub(super) fn new(
        me: PeerId,
        max_remote_providers: usize,
        rules: RecordRules,
        mut config: MemoryStoreConfig,
    ) -> Self {
        config.max_providers_per_key = max_remote_providers + 1;
        Self {
            me,
            max_remote_providers,
            rules,
            memory: MemoryStore::with_config(me, config),
            events: Vec::new(),
            sender: None,
            senders: HashMap::new(),
            provider_keys: HashSet::new(),
            republish_holds: HashMap::new(),
            data: None,
            write_error: None,
            has_changed: false,
        }
    }

    /// Loads this node's records from the data directory, and persists all later changes there.
    ///
    /// Values that were published in an earlier run are not republished until [`Self::allow_republish`] is called.
    pub(super) fn attach_data_dir(&mut self, shared_data: &SharedDataDir) -> Result<()> {
        let data = shared_data.lock();
        for (kind, key, value) in data.records() {
            let kad_key = RecordKey::new(&key.bytes());
            match kind {
                CopyKind::Value => {
                    self.put(Record {
                        key: kad_key.clone(),
                        value: value.to_owned(),
                        publisher: Some(self.me),
                        expires: None,
                    })?;
                    if data.was_sent(kind, key, &self.me) {
                        self.republish_holds.insert(kad_key, RepublishHold::Unchecked);
                    }
                }
                CopyKind::Provider => self.add_provider(ProviderRecord::new(kad_key, self.me, Vec::new()))?,
            }
        }
        drop(data);

        self.data = Some(shared_data.clone());
        Ok(())
    }

    /// Stops kad from republishing a value, because kad would not check for a newer one first.
    pub(super) fn suspend_republish(&mut self, key: &RecordKey) {
        self.republish_holds.insert(key.clone(), RepublishHold::Unchecked);
    }

    /// Lets kad republish a value again, once it is known that no peer holds a newer one.
    pub(super) fn allow_republish(&mut self, key: &RecordKey) {
        self.republish_holds.remove(key);
    }

    /// Records that peers hold a newer value from this node. The local value stays visible to this node alone until
    /// the next `put` or `remove`.
    pub(super) fn mark_outdated(&mut self, key: &RecordKey) {
        self.republish_holds.insert(key.clone(), RepublishHold::Outdated);
    }

    /// Returns the error if the last write to the data directory failed.
    pub(super) fn take_write_error(&mut self) -> Option<WriteError> {
        let file = self.data.as_ref()?.lock().journal_path().display().to_string();
        self.write_error.take().map(|cause| WriteError { file, cause })
    }

    /// Returns the value for `key` if this node is its publisher.
    pub(super) fn own_value(&self, key: &RecordKey) -> Option<Vec<u8>> {
        let record = self.memory.get(key).filter(|record| record.publisher == Some(self.me))?;
        Some(record.into_owned().value)
    }

    /// Returns whether this node provides a key.
    pub(super) fn is_provided(&self, key: &RecordKey) -> bool {
        self.find_provider(key, &self.me).is_some()
    }

    /// Applies a change to the data directory, if there is one. Returns `false` if the write failed.
    fn persist(&mut self, change: impl FnOnce(&mut DataDir) -> io::Result<()>) -> bool {
        self.write_error = self.data.as_ref().and_then(|data| change(&mut data.lock()).err());
        self.write_error.is_none()
    }

    /// Updates the data directory for a newly stored value. Returns `false` if this node's own value could not be
    /// written.
    fn persist_value(&mut self, record: &Record) -> bool {
        let key = to_key(&record.key);
        let is_own = record.publisher == Some(self.me);
        self.persist(|data| {
            if is_own {
                return data.put(&key, &record.value);
            }
            // A different value from another peer replaces this node's own. An equal one is just a copy of it.
            if data.value(&key).is_some_and(|own| own != record.value) {
                let _ = data.remove(CopyKind::Value, &key);
            }
            Ok(())
        })
    }

    /// Returns the events since the last call.
    pub(super) fn take_events(&mut self) -> Vec<NodeEvent> {
        std::mem::take(&mut self.events)
    }

    /// Describes the store's contents as events: first the values, then the provider records, each sorted by key.
    pub(super) fn snapshot(&self) -> Vec<NodeEvent> {
        let origin = Some(RecordOrigin::Held);
        let mut events = Vec::new();

        let mut records: Vec<_> = self.memory.records().collect();
        records.sort_unstable_by(|a, b| a.key.as_ref().cmp(b.key.as_ref()));
        for record in records {
            let sender = self.senders.get(&record.key).copied();
            let stored = StoredRecord { how: origin, ..describe_record(&record, sender) };
            events.push(NodeEvent::RecordStored(Box::new(stored)));
        }

        let mut keys: Vec<_> = self.provider_keys.iter().collect();
        keys.sort_unstable_by(|a, b| a.as_ref().cmp(b.as_ref()));
        for record in keys.into_iter().flat_map(|key| self.memory.providers(key)) {
            // kad only accepts a provider record from the provider itself.
            let sender = (record.provider != self.me).then_some(record.provider);
            let stored = StoredProvider { how: origin, ..stored::from_provider_record(&record, sender) };
            events.push(NodeEvent::ProviderAdded(Box::new(stored)));
        }
        events
    }

    /// Returns whether the store holds no unexpired record. Expired records may still be present, because kad only
    /// drops a provider record when it is requested.
    pub(super) fn is_empty(&self) -> bool {
        let mut providers = self.provider_keys.iter().flat_map(|key| self.memory.providers(key));
        let now = Instant::now();
        self.memory.records().all(|record| record.is_expired(now)) && providers.all(|record| record.is_expired(now))
    }

    fn record_rejection(&mut self, kind: CopyKind, key: &RecordKey, failure: Failure) {
        // A rejected local record is reported by the command that tried to store it.
        let Some(from) = self.sender else { return };
        self.events.push(match kind {
            CopyKind::Value => NodeEvent::RecordRefused { key: to_key(key), from, failure },
            CopyKind::Provider => NodeEvent::ProviderRefused { key: to_key(key), from, failure },
        });
    }

    fn find_provider(&self, key: &RecordKey, peer: &PeerId) -> Option<ProviderRecord> {
        self.memory.providers(key).into_iter().find(|record| record.provider == *peer)
    }

    /// Returns whether `peer` can be stored as a provider of `key`. This node and existing providers always can.
    fn has_room_for_provider(&self, key: &RecordKey, peer: &PeerId) -> bool {
        let providers = self.memory.providers(key);
        let remote_count = providers.iter().filter(|record| record.provider != self.me).count();
        *peer == self.me
            || remote_count < self.max_remote_providers
            || providers.iter().any(|record| record.provider == *peer)
    }
}

/// Converts a key to kad's representation.
pub(super) fn record_key(key: &Key) -> RecordKey {
    RecordKey::new(&key.bytes())
}

fn to_key(key: &RecordKey) -> Key {
    Key::new(key.to_vec())
}

/// Describes a value for an event. Unlike the tap, this includes values of up to [`MAX_REPORTED_VALUE`] bytes.
fn describe_record(record: &Record, sender: Option<PeerId>) -> StoredRecord {
    let mut report = stored::from_record(record, sender);
    if report.value.is_none() && report.size <= MAX_REPORTED_VALUE {
        report.value = Some(record.value.clone());
    }
    report
}

fn removal_reason(is_expired: bool) -> RemovalReason {
    if is_expired { RemovalReason::Expired } else { RemovalReason::Removed }
}

impl RecordStore for Store {
    type RecordsIter<'a> = Box<dyn Iterator<Item = Cow<'a, Record>> + 'a>;
    type ProvidedIter<'a> = <MemoryStore as RecordStore>::ProvidedIter<'a>;

    fn get(&self, key: &RecordKey) -> Option<Cow<'_, Record>> {
        let is_remote_request = self.sender.is_some();
        if is_remote_request && self.republish_holds.get(key) == Some(&RepublishHold::Outdated) {
            return None;
        }
        self.memory.get(key)
    }

    fn put(&mut self, record: Record) -> Result<()> {
        let key = record.key.clone();
        let previous = self.memory.get(&key);
        let replaces =
            previous.as_ref().is_some_and(|old| old.value != record.value || old.publisher != record.publisher);
        // Only a failed write to the data directory requires a rollback.
        let rollback = if self.data.is_some() { previous.map(Cow::into_owned) } else { None };

        if let Err(error) = self.memory.put(record.clone()) {
            let failure = if matches!(error, Error::ValueTooLarge) { Failure::TooLarge } else { Failure::StoreFull };
            self.record_rejection(CopyKind::Value, &key, failure);
            return Err(error);
        }
        if !self.persist_value(&record) {
            self.memory.remove(&key);
            if let Some(previous) = rollback {
                self.memory.put(previous)?;
            }
            return Err(Error::MaxRecords);
        }

        self.has_changed = true;
        self.republish_holds.remove(&key);
        match self.sender {
            Some(sender) => self.senders.insert(key.clone(), sender),
            None => self.senders.remove(&key),
        };
        if replaces {
            self.events.push(NodeEvent::RecordExpired { key: to_key(&key), why: Some(RemovalReason::Replaced) });
        }
        self.events.push(NodeEvent::RecordStored(Box::new(describe_record(&record, self.sender))));
        Ok(())
    }

    fn remove(&mut self, key: &RecordKey) {
        let Some(record) = self.memory.get(key) else { return };
        let reason = removal_reason(record.is_expired(Instant::now()));
        // The expiry of a copy from another peer must not delete this node's own value from the data directory.
        if reason == RemovalReason::Removed && !self.persist(|data| data.remove(CopyKind::Value, &to_key(key))) {
            return;
        }

        self.has_changed = true;
        self.memory.remove(key);
        self.republish_holds.remove(key);
        self.senders.remove(key);
        self.events.push(NodeEvent::RecordExpired { key: to_key(key), why: Some(reason) });
    }

    /// Returns the records for kad's periodic job, which republishes them or drops them if they have expired.
    fn records(&self) -> Self::RecordsIter<'_> {
        Box::new(self.memory.records().filter(|record| {
            let is_ipns_copy = record.publisher != Some(self.me) && self.rules.requires_ipns_check(record.key.as_ref());
            let may_be_outdated = is_ipns_copy || self.republish_holds.contains_key(&record.key);
            !may_be_outdated || record.is_expired(Instant::now())
        }))
    }

    fn add_provider(&mut self, record: ProviderRecord) -> Result<()> {
        let key = record.key.clone();
        if !self.has_room_for_provider(&key, &record.provider) {
            self.record_rejection(CopyKind::Provider, &key, Failure::TooManyProviders);
            // `MemoryStore` does not treat this as an error either.
            return Ok(());
        }

        let is_known = self.find_provider(&key, &record.provider).is_some();
        if let Err(error) = self.memory.add_provider(record.clone()) {
            self.record_rejection(CopyKind::Provider, &key, Failure::StoreFull);
            return Err(error);
        }
        if record.provider == self.me && !self.persist(|data| data.provide(&to_key(&key))) {
            if !is_known {
                self.memory.remove_provider(&key, &record.provider);
            }
            return Err(Error::MaxProvidedKeys);
        }

        self.has_changed = true;
        self.provider_keys.insert(key);
        self.events.push(NodeEvent::ProviderAdded(Box::new(stored::from_provider_record(&record, self.sender))));
        Ok(())
    }

    /// Lists this node first, because kad only includes the first k providers in a response.
    fn providers(&self, key: &RecordKey) -> Vec<ProviderRecord> {
        let mut providers = self.memory.providers(key);
        providers.sort_by_key(|record| record.provider != self.me);
        providers
    }

    fn provided(&self) -> Self::ProvidedIter<'_> {
        self.memory.provided()
    }

    fn remove_provider(&mut self, key: &RecordKey, provider: &PeerId) {
        let Some(record) = self.find_provider(key, provider) else { return };
        if *provider == self.me && !self.persist(|data| data.remove(CopyKind::Provider, &to_key(key))) {
            return;
        }

        self.has_changed = true;
        self.memory.remove_provider(key, provider);
        if self.memory.providers(key).is_empty() {
            self.provider_keys.remove(key);
        }
        let reason = removal_reason(record.is_expired(Instant::now()));
        self.events.push(NodeEvent::ProviderExpired { key: to_key(key), peer: *provider, why: Some(reason) });
    }
}
