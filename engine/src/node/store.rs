//! A wrapper around kad's `MemoryStore` that emits an event whenever a record is added, removed or rejected. kad does
//! not report these changes itself.
//!
//! If the node has a data directory, changes to its own records are written there before the command continues. So
//! are changes to the values of peers, before they are confirmed. If that fails, a kadscope's new value is declined.
//! Other programs do not check whether a value was stored, so theirs are served from memory.

mod arrivals;
mod capacity;
mod expiry;
mod held;
mod providers;
mod tombstones;
mod versions;

pub(super) use arrivals::{describe_arrival, judge_arrival, put_value_delivery};
pub(super) use tombstones::Tombstone;
pub(super) use versions::{HeldValue, Role};

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
    io,
    time::{Duration, Instant},
};

use kadscope_tap::stored;
use libp2p::{
    PeerId,
    kad::{
        ProviderRecord, Record, RecordKey,
        store::{Error, MemoryStore, MemoryStoreConfig, RecordStore, Result},
    },
};

use super::{Config, RecordRules, host::suspend::SuspendDetector};
use crate::{
    data::{DataDir, SharedDataDir, log::Log},
    dht::{
        Digest, Failure, Key, MAX_REPORTED_VALUE, NodeEvent, RecordOrigin, RemovalReason, Stamp, StoredProvider,
        StoredRecord, Version, name, plain_error_message,
    },
    event::{Arrival, RecordKind, RecordName},
    time_of_day,
};
use providers::Presence;
use tombstones::Tombstones;

/// The shortest TTL with which a value is worth sending. kad rounds it down to whole seconds.
pub(super) const MIN_SENT_TTL: Duration = Duration::from_secs(2);

/// Something that upkeep has to know, and has not caused itself.
pub(super) enum StoreChange {
    /// A peer has sent a value, which is not stored yet.
    Received { record: Record, sender: PeerId },
    /// The store has taken a value that has no version, such as an IPNS record.
    Stored(Box<Arrival>),
    /// A record has left the store, or a peer has replaced this node's IPNS record.
    Removed(RecordName),
    /// The machine was suspended for this long.
    Suspended(Duration),
}

/// What is known about a value in addition to its record.
#[derive(Clone, Copy)]
struct ValueInfo {
    stamp: Stamp,
    role: Role,
    /// The expiry with which this node last published its own value.
    published_expiry: Option<Instant>,
}

impl ValueInfo {
    fn sender(&self) -> Option<PeerId> {
        match self.role {
            Role::Replica { sender } => Some(sender),
            Role::Own | Role::Outdated => None,
        }
    }
}

/// The state that only a node with upkeep needs.
struct UpkeepState {
    changes: Vec<StoreChange>,
    suspend_detector: SuspendDetector,
    tombstones: Tombstones,
    /// When the restored records of other peers were saved.
    saved_at: Option<Version>,
    /// The connected peers that are known not to be kadscope nodes.
    other_programs: HashSet<PeerId>,
}

impl RecordRules {
    /// Returns whether a record for `key` may only be published after a check for newer versions.
    pub(super) fn requires_ipns_check(self, key: &[u8]) -> bool {
        self != Self::Any && name::is_ipns(key)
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
    max_records: usize,
    rules: RecordRules,
    record_ttl: Duration,
    corrects_lifetimes: bool,
    memory: MemoryStore,
    value_infos: HashMap<RecordKey, ValueInfo>,
    /// The keys of the values that this node has put, including outdated ones.
    own_values: HashSet<RecordKey>,
    /// All keys that have provider records. `MemoryStore` can only list the keys that this node provides.
    provider_keys: HashSet<RecordKey>,
    /// This is `None` if no provider ever gives way to another, as in kad.
    presence: Option<Box<Presence>>,
    /// No record expires before this time.
    next_expiry: Option<Instant>,
    /// The events that have not been taken yet.
    events: Vec<NodeEvent>,
    /// The peer whose request kad is processing, or `None` for a local operation.
    requester: Option<PeerId>,
    /// This is `None` if the store behaves exactly like kad's.
    upkeep: Option<Box<UpkeepState>>,
    data: Option<SharedDataDir>,
    /// This is `None` until the saved records have been restored, and without a data directory.
    log: Option<Box<Log>>,
    /// The error from the last write to the data directory, if that write failed.
    write_error: Option<io::Error>,
    /// Whether a record has been added, renewed or removed since the store was last saved.
    has_changed: bool,
    /// Whether the log lacks such a change.
    has_unlogged_change: bool,
}

impl Store {
    /// Creates a store with this node's records from the data directory, if there is one. All later changes to those
    /// records are persisted there.
    pub(super) fn new(config: &Config) -> Result<Self> {
        let me = config.identity.public().to_peer_id();
        // The `capacity` and `providers` modules enforce the limits.
        let memory_config = MemoryStoreConfig {
            max_records: usize::MAX,
            max_provided_keys: usize::MAX,
            max_providers_per_key: usize::MAX,
            ..MemoryStoreConfig::default()
        };
        let upkeep = config.policy.runs_upkeep.then(|| {
            Box::new(UpkeepState {
                changes: Vec::new(),
                saved_at: None,
                other_programs: HashSet::new(),
                suspend_detector: SuspendDetector::new(),
                tombstones: Tombstones::new(config.max_records),
            })
        });
        let mut store = Self {
            me,
            max_remote_providers: config.k,
            // The limit only keeps new records out.
            max_records: usize::MAX,
            rules: config.record_rules,
            record_ttl: config.record_ttl,
            corrects_lifetimes: config.policy.corrects_lifetimes,
            memory: MemoryStore::with_config(me, memory_config),
            value_infos: HashMap::new(),
            own_values: HashSet::new(),
            provider_keys: HashSet::new(),
            presence: (config.policy.extends_kad && !config.is_public).then(Box::default),
            next_expiry: None,
            events: Vec::new(),
            requester: None,
            upkeep,
            data: None,
            log: None,
            write_error: None,
            has_changed: false,
            has_unlogged_change: false,
        };

        if let Some(data) = &config.data {
            store.load_own_records(&data.lock())?;
            store.data = Some(data.clone());
        }
        store.max_records = config.max_records;
        Ok(store)
    }

    fn load_own_records(&mut self, data: &DataDir) -> Result<()> {
        let wall_clock = time_of_day::now();
        for (kind, key, value) in data.records() {
            match kind {
                RecordKind::Value => {
                    let expiry = data.published_expiry(key, &self.me, self.record_ttl);
                    let remaining = expiry.map(|expiry| expiry.duration_since(wall_clock).unwrap_or_default());
                    let published_expiry = remaining.and_then(|remaining| Instant::now().checked_add(remaining));
                    let stamp = Stamp::new(data.version(key), value);
                    let record = Record { publisher: Some(self.me), ..Record::new(record_key(key), value.to_owned()) };
                    let role = if data.is_outdated(key) { Role::Outdated } else { Role::Own };
                    self.insert(record, ValueInfo { stamp, role, published_expiry })?;
                }
                RecordKind::Provider => self.add_provider(ProviderRecord::new(record_key(key), self.me, Vec::new()))?,
            }
        }
        Ok(())
    }

    /// Marks what kad does until [`Self::end_request`] as being on behalf of a peer.
    pub(super) fn begin_request(&mut self, sender: PeerId) {
        self.count_suspended_time();
        self.requester = Some(sender);
    }

    pub(super) fn end_request(&mut self) {
        self.requester = None;
    }

    /// Saves that one of this node's records has just reached a peer.
    pub(super) fn mark_sent(&mut self, record: &RecordName) {
        let Some(data) = &self.data else { return };
        let expiry = self.published_expiry(&record_key(&record.key)).filter(|_| record.kind == RecordKind::Value);
        let expires = expiry.map(|expiry| time_of_day::now() + expiry.saturating_duration_since(Instant::now()));
        // If this write fails, the record is merely published again after the next start.
        let _ = data.lock().mark_sent(record.kind, &record.key, self.me, expires);
    }

    /// Saves that a newer version has replaced this node's value.
    pub(super) fn mark_outdated(&mut self, key: &Key) {
        let Some(data) = &self.data else { return };
        // If this write fails, peers may report the newer version again after the next start.
        let _ = data.lock().mark_outdated(key);
    }

    /// Returns the changes since the last call.
    pub(super) fn take_changes(&mut self) -> Vec<StoreChange> {
        self.upkeep.as_mut().map_or_default(|upkeep| std::mem::take(&mut upkeep.changes))
    }

    fn queue_for_upkeep(&mut self, change: StoreChange) {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.changes.push(change);
        }
    }

    fn published_expiry(&self, key: &RecordKey) -> Option<Instant> {
        self.value_infos.get(key)?.published_expiry
    }

    fn sender_of(&self, key: &RecordKey) -> Option<PeerId> {
        self.value_infos.get(key)?.sender()
    }

    fn provider_records(&self) -> impl Iterator<Item = ProviderRecord> {
        self.provider_keys.iter().flat_map(|key| self.memory.providers(key))
    }

    /// Stores a value regardless of what it replaces.
    fn insert(&mut self, record: Record, info: ValueInfo) -> Result<()> {
        self.check_value(&record, info.sender())?;
        if !self.persist_value(&record, &info) {
            return Err(Error::MaxRecords);
        }

        let key = record.key.clone();
        let previous = self.memory.get(&key);
        let replaces = previous.is_some_and(|old| old.value != record.value || old.publisher != record.publisher);
        let report = describe_record(&record, info.sender());
        self.track_expiry(record.expires);
        self.memory.put(record)?;

        self.has_changed = true;
        if replaces {
            self.events.push(NodeEvent::RecordExpired { key: to_key(&key), why: Some(RemovalReason::Replaced) });
        }
        self.events.push(NodeEvent::RecordStored(Box::new(report)));
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.tombstones.remove(Digest::new(key.as_ref()));
        }
        if info.sender().is_none() {
            self.own_values.insert(key.clone());
        } else {
            self.own_values.remove(&key);
        }
        self.value_infos.insert(key, info);
        Ok(())
    }

    /// Returns the error if the last write to the data directory failed.
    pub(super) fn take_write_error(&mut self) -> Option<WriteError> {
        let file = self.data.as_ref()?.lock().journal_path().display().to_string();
        self.write_error.take().map(|cause| WriteError { file, cause })
    }

    /// Returns whether this node has put the value itself, and keeps it alive.
    pub(super) fn is_published(&self, key: &RecordKey) -> bool {
        self.value_infos.get(key).is_some_and(|info| matches!(info.role, Role::Own))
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

    /// Writes a value to the data directory, if there is one. Returns `false` if the value must not be stored.
    fn persist_value(&mut self, record: &Record, info: &ValueInfo) -> bool {
        let key = to_key(&record.key);
        match info.role {
            Role::Own => self.persist(|data| data.put(&key, &record.value, info.stamp.version)),
            Role::Outdated => true,
            Role::Replica { sender } => {
                let is_required = self.must_be_saved(record, &sender);
                if !self.log_value(record, info) {
                    if is_required {
                        return false;
                    }
                    self.has_unlogged_change = true;
                }

                let Some(mut data) = self.data.as_ref().map(|data| data.lock()) else { return true };
                // A different value from another peer replaces this node's own. An equal one is just a copy of it.
                let replaces_own = data.value(&key).is_some_and(|own| own != record.value);
                !replaces_own || data.remove(RecordKind::Value, &key).is_ok() || !is_required
            }
        }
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
            let stored = StoredRecord { how: origin, ..describe_record(&record, self.sender_of(&record.key)) };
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
        let now = Instant::now();
        self.memory.records().all(|record| record.is_expired(now))
            && self.provider_records().all(|record| record.is_expired(now))
    }

    fn record_rejection(&mut self, kind: RecordKind, key: &RecordKey, failure: Failure) {
        // A rejected local record is reported by the command that tried to store it.
        let Some(from) = self.requester else { return };
        self.events.push(match kind {
            RecordKind::Value => NodeEvent::RecordRefused { key: to_key(key), from, failure, call: None },
            RecordKind::Provider => NodeEvent::ProviderRefused { key: to_key(key), from, failure, call: None },
        });
    }

    fn find_provider(&self, key: &RecordKey, peer: &PeerId) -> Option<ProviderRecord> {
        self.memory.providers(key).into_iter().find(|record| record.provider == *peer)
    }
}

/// Converts a key to kad's representation.
pub(super) fn record_key(key: &Key) -> RecordKey {
    RecordKey::new(&key.bytes())
}

pub(super) fn to_key(key: &RecordKey) -> Key {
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
    type RecordsIter<'a> = <MemoryStore as RecordStore>::RecordsIter<'a>;
    type ProvidedIter<'a> = <MemoryStore as RecordStore>::ProvidedIter<'a>;

    /// Returns this node's own value with the expiry of its last publication, so that no copy of it outlives the others.
    fn get(&self, key: &RecordKey) -> Option<Cow<'_, Record>> {
        let record = self.memory.get(key)?;
        let info = self.value_infos.get(key)?;
        let is_versioned = self.is_versioned(key.as_ref());
        match info.role {
            Role::Outdated if is_versioned || self.requester.is_some() => None,
            Role::Own if is_versioned => {
                // kad would delete a record that has expired.
                let expires = info.published_expiry.map(|time| time.max(Instant::now() + MIN_SENT_TTL));
                Some(Cow::Owned(Record { expires, ..record.into_owned() }))
            }
            _ => Some(record),
        }
    }

    fn put(&mut self, mut record: Record) -> Result<()> {
        let Some(sender) = self.requester else {
            let held = self.value_infos.get(&record.key).map(|info| info.stamp);
            let previous = held.or_else(|| Some(self.tombstone(record.key.as_ref())?.stamp));
            let stamp = Stamp::new(Version::for_put(previous, time_of_day::now()), &record.value);
            let published_expiry = Some(Instant::now() + self.record_ttl);
            return self.insert(record, ValueInfo { stamp, role: Role::Own, published_expiry });
        };
        if self.is_versioned(record.key.as_ref()) {
            return self.receive(record, sender);
        }

        let name = RecordName::value(to_key(&record.key));
        let stamp = Stamp::new(Version::UNKNOWN, &record.value);
        let info = ValueInfo { stamp, role: Role::Replica { sender }, published_expiry: None };
        if self.corrects_lifetimes
            && let Some(held) = self.memory.get(&record.key).filter(|held| held.value == record.value)
        {
            // Only the publisher's own record never expires, and it goes on republishing that.
            let Some(expiry) = held.expires else { return Ok(()) };
            record.expires = record.expires.map(|offered| offered.max(expiry));
        }
        if self.upkeep.is_none() {
            return self.insert(record, info);
        }

        let before = self.held_value(&name.key);
        let mut arrival = describe_arrival(&name.key, &record.value, sender, put_value_delivery(&record, sender));
        self.insert(record, info)?;
        arrival.outcome = judge_arrival(stamp.digest, before, self.held_value(&name.key));
        self.queue_for_upkeep(StoreChange::Stored(arrival));
        self.queue_for_upkeep(StoreChange::Removed(name));
        Ok(())
    }

    fn remove(&mut self, key: &RecordKey) {
        let Some(record) = self.memory.get(key) else { return };
        let reason = removal_reason(record.is_expired(Instant::now()));
        // The expiry of a copy from another peer must not delete this node's own value from the data directory.
        if reason == RemovalReason::Removed && !self.persist(|data| data.remove(RecordKind::Value, &to_key(key))) {
            return;
        }

        self.has_changed = true;
        self.memory.remove(key);
        self.own_values.remove(key);
        if let Some(info) = self.value_infos.remove(key) {
            self.add_tombstone(key, info.stamp, reason, Duration::ZERO);
            self.log_removal(key, info.stamp, reason);
        }
        self.queue_for_upkeep(StoreChange::Removed(RecordName::value(to_key(key))));
        self.events.push(NodeEvent::RecordExpired { key: to_key(key), why: Some(reason) });
    }

    fn records(&self) -> Self::RecordsIter<'_> {
        self.memory.records()
    }

    fn add_provider(&mut self, record: ProviderRecord) -> Result<()> {
        let key = record.key.clone();
        if !self.make_room_for_provider(&key, &record.provider) {
            self.record_rejection(RecordKind::Provider, &key, Failure::TooManyProviders);
            // `MemoryStore` does not treat this as an error either.
            return Ok(());
        }

        let is_known = self.find_provider(&key, &record.provider).is_some();
        // Upkeep stores this node's record again for each announcement.
        if is_known && record.provider == self.me && self.upkeep.is_some() {
            return Ok(());
        }
        self.check_provider_key(&key, &record.provider)?;
        self.memory.add_provider(record.clone())?;
        if record.provider == self.me && !self.persist(|data| data.provide(&to_key(&key))) {
            if !is_known {
                self.memory.remove_provider(&key, &record.provider);
            }
            return Err(Error::MaxProvidedKeys);
        }

        self.has_changed = true;
        self.has_unlogged_change |= record.provider != self.me;
        self.provider_keys.insert(key);
        self.track_expiry(record.expires);
        self.events.push(NodeEvent::ProviderAdded(Box::new(stored::from_provider_record(&record, self.requester))));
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
        if *provider == self.me && !self.persist(|data| data.remove(RecordKind::Provider, &to_key(key))) {
            return;
        }

        self.has_changed = true;
        self.memory.remove_provider(key, provider);
        if self.memory.providers(key).is_empty() {
            self.provider_keys.remove(key);
        }
        if *provider == self.me {
            self.queue_for_upkeep(StoreChange::Removed(RecordName::provider(to_key(key))));
        }
        let reason = removal_reason(record.is_expired(Instant::now()));
        self.events.push(NodeEvent::ProviderExpired { key: to_key(key), peer: *provider, why: Some(reason) });
    }
}

#[cfg(test)]
mod tests {
    use libp2p::identity::Keypair;

    use super::*;
    use crate::{node::Policy, testing::peer};

    #[test]
    fn replica_shortens_the_life_of_an_equal_value_only_in_a_plain_demo() {
        let now = Instant::now();
        let expiry = |seconds: u64| Some(now + Duration::from_secs(seconds));
        let key = RecordKey::new(&"color");
        for (policy, value, expected) in
            [(Policy::DEMO, "blue", 38), (Policy::DEMO, "red", 7), (Policy::PLAIN_DEMO, "blue", 7)]
        {
            let mut store =
                Store::new(&Config { policy, ..Config::new(Keypair::generate_ed25519()) }).expect("a store");
            store.requester = Some(peer(1));
            for (value, seconds) in [("blue", 38), (value, 7)] {
                store
                    .put(Record { expires: expiry(seconds), ..Record::new(key.clone(), value.into()) })
                    .expect("there is room");
            }
            assert_eq!(store.get(&key).expect("it is stored").expires, expiry(expected), "{value}");
        }
    }
}
