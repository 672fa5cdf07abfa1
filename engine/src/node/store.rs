//! kad's memory store, which also notes what is added, removed and refused, and why: kad itself does not report that.
//! With a data folder, it also keeps this node's own records there, before their commands go on.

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
    data::{Data, SharedData},
    dht::{CopyKind, Failure, Key, NodeEvent, RecordOrigin, RemovalReason, StoredProvider, StoredRecord},
};

/// Why an own value of an earlier run is not republished.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HeldBack {
    /// Other peers may have a newer one.
    Unchecked,
    /// Other peers have a newer one. They do not get this one.
    Outdated,
}

pub(super) struct Store {
    me: PeerId,
    /// The most providers per key, not counting this node.
    most_others: usize,
    /// Copies of records that must be compared are not replicated: kad would not look for a newer one first.
    rules: RecordRules,
    memory: MemoryStore,
    news: Vec<NodeEvent>,
    /// The sender of the message that kad is processing.
    pub(super) sender: Option<PeerId>,
    /// The senders of values that other peers stored.
    senders: HashMap<RecordKey, PeerId>,
    /// The keys with provider records: `MemoryStore` lists only this node's own.
    provided: HashSet<RecordKey>,
    data: Option<SharedData>,
    /// This node's own values of earlier runs that kad must not republish yet, or not at all.
    held_back: HashMap<RecordKey, HeldBack>,
    /// Why the data folder refused the last change.
    not_written: Option<io::Error>,
}

impl Store {
    /// Returns an empty store. It keeps up to `most_others` providers per key, and this node in addition.
    pub(super) fn new(me: PeerId, most_others: usize, rules: RecordRules, mut config: MemoryStoreConfig) -> Self {
        config.max_providers_per_key = most_others + 1;
        let (news, sender, senders, provided, held_back) = Default::default();
        let memory = MemoryStore::with_config(me, config);
        Self {
            me,
            most_others,
            rules,
            memory,
            news,
            sender,
            senders,
            provided,
            held_back,
            data: None,
            not_written: None,
        }
    }

    /// Adds this node's own records from its data folder, and keeps them there from now on. Values that were sent earlier
    /// are republished only after [`confirm`](Self::confirm).
    pub(super) fn keep_in(&mut self, data: &SharedData) -> Result<()> {
        let kept = data.lock();
        for (kind, own, value) in kept.records() {
            let key = RecordKey::new(&own.bytes());
            match kind {
                CopyKind::Value => {
                    let (value, publisher) = (value.to_owned(), Some(self.me));
                    self.put(Record { key: key.clone(), value, publisher, expires: None })?;
                    if kept.was_sent(kind, own, &self.me) {
                        self.held_back.insert(key, HeldBack::Unchecked);
                    }
                }
                CopyKind::Provider => self.add_provider(ProviderRecord::new(key, self.me, Vec::new()))?,
            }
        }
        drop(kept);
        self.data = Some(data.clone());
        Ok(())
    }

    /// Keeps a value from being republished by kad, which would not look for a newer one first.
    pub(super) fn hold_back(&mut self, key: &RecordKey) {
        self.held_back.insert(key.clone(), HeldBack::Unchecked);
    }

    /// Notes that no peer has a newer value of this node.
    pub(super) fn confirm(&mut self, key: &RecordKey) {
        self.held_back.remove(key);
    }

    /// Notes that peers have a newer value of this node. Its own is kept for itself until `put` or `remove`.
    pub(super) fn note_outdated(&mut self, key: &RecordKey) {
        self.held_back.insert(key.clone(), HeldBack::Outdated);
    }

    /// Returns the file that refused the last change, and why; none if it was kept.
    pub(super) fn take_write_error(&mut self) -> Option<(String, io::Error)> {
        let file = self.data.as_ref()?.lock().file().display().to_string();
        self.not_written.take().map(|error| (file, error))
    }

    /// Returns this node's own value of a key.
    pub(super) fn own_value(&self, key: &RecordKey) -> Option<Vec<u8>> {
        let record = self.memory.get(key).filter(|record| record.publisher == Some(self.me))?;
        Some(record.into_owned().value)
    }

    /// Returns whether this node provides a key.
    pub(super) fn is_provided(&self, key: &RecordKey) -> bool {
        self.provides(key, &self.me).is_some()
    }

    /// Writes a change of this node's own records to its data folder, if it has one. Returns whether that succeeded.
    fn is_kept(&mut self, change: impl FnOnce(&mut Data) -> io::Result<()>) -> bool {
        self.not_written = self.data.as_ref().and_then(|data| change(&mut data.lock()).err());
        self.not_written.is_none()
    }

    /// Keeps a value in the data folder if it is this node's own. Returns whether that succeeded.
    fn is_value_kept(&mut self, record: &Record) -> bool {
        let (key, is_own) = (our(&record.key), record.publisher == Some(self.me));
        self.is_kept(|data| {
            if is_own {
                return data.put(&key, &record.value);
            }
            if data.value(&key).is_some_and(|own| own != record.value) {
                let _ = data.remove(CopyKind::Value, &key); // replaced; the same value would be a copy of it
            }
            Ok(())
        })
    }

    /// Returns the changes since the last call.
    pub(super) fn news(&mut self) -> Vec<NodeEvent> {
        std::mem::take(&mut self.news)
    }

    /// Returns the contents as if they had just been added: values sorted by key, then provider records sorted by key.
    pub(super) fn kept(&self) -> Vec<NodeEvent> {
        let how = Some(RecordOrigin::Held);
        let mut values: Vec<_> = self.memory.records().collect();
        values.sort_unstable_by(|one, other| one.key.as_ref().cmp(other.key.as_ref()));
        let values = values.into_iter().map(|record| {
            let from = self.senders.get(&record.key).copied();
            NodeEvent::RecordStored(Box::new(StoredRecord { how, ..stored::record(&record, from) }))
        });
        let mut keys: Vec<_> = self.provided.iter().collect();
        keys.sort_unstable_by(|one, other| one.as_ref().cmp(other.as_ref()));
        let providers = keys.into_iter().flat_map(|key| self.memory.providers(key)).map(|record| {
            let from = (record.provider != self.me).then_some(record.provider); // kad accepts it from no other
            NodeEvent::ProviderAdded(Box::new(StoredProvider { how, ..stored::provider(&record, from) }))
        });
        values.chain(providers).collect()
    }

    /// Returns whether all records have expired. kad drops a provider record only when it is requested.
    pub(super) fn is_empty(&self) -> bool {
        let mut providers = self.provided.iter().flat_map(|key| self.memory.providers(key));
        let now = Instant::now();
        self.memory.records().all(|record| record.is_expired(now)) && providers.all(|record| record.is_expired(now))
    }

    fn note_refusal(&mut self, kind: CopyKind, key: &RecordKey, failure: Failure) {
        let Some(from) = self.sender else { return }; // commands report theirs
        self.news.push(match kind {
            CopyKind::Value => NodeEvent::RecordRefused { key: our(key), from, failure },
            CopyKind::Provider => NodeEvent::ProviderRefused { key: our(key), from, failure },
        });
    }

    fn provides(&self, key: &RecordKey, peer: &PeerId) -> Option<ProviderRecord> {
        self.memory.providers(key).into_iter().find(|record| record.provider == *peer)
    }

    /// Returns whether a provider of a key can be stored: always this node, and any that is stored already.
    fn has_place_for(&self, key: &RecordKey, peer: &PeerId) -> bool {
        let known = self.memory.providers(key);
        let others = known.iter().filter(|record| record.provider != self.me).count();
        *peer == self.me || others < self.most_others || known.iter().any(|record| record.provider == *peer)
    }
}

fn our(key: &RecordKey) -> Key {
    Key::new(key.to_vec())
}

/// Returns why a record is being removed.
fn why(is_expired: bool) -> RemovalReason {
    if is_expired { RemovalReason::Expired } else { RemovalReason::Removed }
}

impl RecordStore for Store {
    type RecordsIter<'a> = Box<dyn Iterator<Item = Cow<'a, Record>> + 'a>;
    type ProvidedIter<'a> = <MemoryStore as RecordStore>::ProvidedIter<'a>;

    fn get(&self, key: &RecordKey) -> Option<Cow<'_, Record>> {
        let is_for_others = self.sender.is_some();
        self.memory.get(key).filter(|_| !is_for_others || self.held_back.get(key) != Some(&HeldBack::Outdated))
    }

    fn put(&mut self, record: Record) -> Result<()> {
        let before = self.memory.get(&record.key);
        let is_other = |old: &Cow<'_, Record>| old.value != record.value || old.publisher != record.publisher;
        let replaces = before.as_ref().is_some_and(is_other);
        let before = before.filter(|_| self.data.is_some()).map(Cow::into_owned);
        let key = record.key.clone();
        if let Err(error) = self.memory.put(record.clone()) {
            let failure = if matches!(error, Error::ValueTooLarge) { Failure::TooLarge } else { Failure::StoreFull };
            self.note_refusal(CopyKind::Value, &key, failure);
            return Err(error);
        }
        if !self.is_value_kept(&record) {
            self.memory.remove(&key);
            if let Some(before) = before {
                self.memory.put(before)?;
            }
            return Err(Error::MaxRecords);
        }
        self.held_back.remove(&key);
        match self.sender {
            Some(sender) => self.senders.insert(key.clone(), sender),
            None => self.senders.remove(&key),
        };
        if replaces {
            self.news.push(NodeEvent::RecordExpired { key: our(&key), why: Some(RemovalReason::Replaced) });
        }
        self.news.push(NodeEvent::RecordStored(Box::new(stored::record(&record, self.sender))));
        Ok(())
    }

    fn remove(&mut self, key: &RecordKey) {
        let Some(record) = self.memory.get(key) else { return };
        let why = why(record.is_expired(Instant::now()));
        // An expired copy from another peer says nothing about this node's own value.
        if why == RemovalReason::Removed && !self.is_kept(|data| data.remove(CopyKind::Value, &our(key))) {
            return;
        }
        self.memory.remove(key);
        self.held_back.remove(key);
        self.senders.remove(key);
        self.news.push(NodeEvent::RecordExpired { key: our(key), why: Some(why) });
    }

    /// Returns what kad may send to other peers, and what it drops because it has expired.
    fn records(&self) -> Self::RecordsIter<'_> {
        let may_be_older = |record: &Record| {
            let is_copy = record.publisher != Some(self.me) && !record.is_expired(Instant::now());
            is_copy && self.rules.compares(record.key.as_ref())
        };
        let is_sent =
            move |record: &Cow<'_, Record>| !self.held_back.contains_key(&record.key) && !may_be_older(record);
        Box::new(self.memory.records().filter(is_sent))
    }

    fn add_provider(&mut self, record: ProviderRecord) -> Result<()> {
        let key = record.key.clone();
        if !self.has_place_for(&key, &record.provider) {
            self.note_refusal(CopyKind::Provider, &key, Failure::TooManyProviders);
            return Ok(()); // as `MemoryStore` does
        }
        let is_known = self.provides(&key, &record.provider).is_some();
        if let Err(error) = self.memory.add_provider(record.clone()) {
            self.note_refusal(CopyKind::Provider, &key, Failure::StoreFull);
            return Err(error);
        }
        if record.provider == self.me && !self.is_kept(|data| data.provide(&our(&key))) {
            if !is_known {
                self.memory.remove_provider(&key, &record.provider);
            }
            return Err(Error::MaxProvidedKeys);
        }
        self.provided.insert(key);
        self.news.push(NodeEvent::ProviderAdded(Box::new(stored::provider(&record, self.sender))));
        Ok(())
    }

    /// Returns this node first, because kad's response has only the first k.
    fn providers(&self, key: &RecordKey) -> Vec<ProviderRecord> {
        let mut all = self.memory.providers(key);
        all.sort_by_key(|record| record.provider != self.me);
        all
    }

    fn provided(&self) -> Self::ProvidedIter<'_> {
        self.memory.provided()
    }

    fn remove_provider(&mut self, key: &RecordKey, provider: &PeerId) {
        let Some(record) = self.provides(key, provider) else { return };
        if *provider == self.me && !self.is_kept(|data| data.remove(CopyKind::Provider, &our(key))) {
            return;
        }
        self.memory.remove_provider(key, provider);
        if self.memory.providers(key).is_empty() {
            self.provided.remove(key);
        }
        let why = why(record.is_expired(Instant::now()));
        self.news.push(NodeEvent::ProviderExpired { key: our(key), peer: *provider, why: Some(why) });
    }
}
