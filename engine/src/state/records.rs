//! The node's store: values and provider records with their origin and expiry, and those that were removed or refused
//! lately.
//!
//! Expiry is judged by this node's clock. kad drops an expired value only when it next reads it, to replicate it or for
//! a GET, and an expired provider record of another peer only when a peer asks for the key. Until then it is listed as
//! *expired, not yet dropped*.

mod again;

pub use again::{Again, Stores};

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use super::{HashMap, push_latest};
use crate::dht::{
    Failure, Key, MAX_SHOWN, PeerId, RecordOrigin, RemovalReason, StoredProvider, StoredRecord, Timestamp, times,
};

/// Records listed; a store has 1,024 values by default. Others are only counted.
pub const MAX_RECORDS: usize = 100_000;
/// Maximum number of removed records kept, and of refused ones.
const MAX_PAST: usize = 32;
/// Arrivals kept per record.
const MAX_HISTORY: usize = 8;
/// Expiry times that differ by no more than this are the same: reports arrive a little late.
const SAME: Duration = Duration::from_millis(500);
/// How long a renewed record is highlighted.
pub const LIT: Duration = Duration::from_secs(2);
/// How long a removed or refused record stays listed.
pub const FADES: Duration = Duration::from_secs(60);

/// The sequence number of a record, in the order of arrival.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct RecordId(pub u64);

/// What a record is about: a key, and its provider if it is a provider record.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct Item {
    pub key: Key,
    /// Boxed because most records are values, and there may be very many.
    provider: Option<Box<PeerId>>,
}

impl Item {
    /// Returns the item of a value, or of the provider record of a peer.
    pub fn new(key: Key, provider: Option<PeerId>) -> Self {
        Self { key, provider: provider.map(Box::new) }
    }

    /// Returns the provider; `None` for a value.
    pub fn provider(&self) -> Option<PeerId> {
        self.provider.as_deref().copied()
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct KeptRecord {
    pub item: Arc<Item>,
    /// Size of the value in bytes; 0 for a provider record.
    pub size: usize,
    /// The value, if it is short.
    pub value: Option<Arc<[u8]>>,
    /// The first publisher, according to the record.
    pub publisher: Option<PeerId>,
    /// When it first arrived, if that was observed.
    pub since: Option<Timestamp>,
    /// When it expires; `None` if it never does.
    pub expires: Option<Timestamp>,
    /// How many arrivals were observed.
    pub times: u32,
    /// The latest arrivals, oldest first; at least one.
    pub comings: Vec<RecordArrival>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct RecordArrival {
    pub at: Timestamp,
    /// `Held` if the origin is not known.
    pub how: RecordOrigin,
    /// The sender; `None` if it was typed here.
    pub from: Option<PeerId>,
    /// Whether the arrival was observed. If not, the record was already there.
    pub was_seen: bool,
}

/// A record that is no longer in the store.
#[derive(Clone, PartialEq, Debug)]
pub struct PastRecord {
    pub id: RecordId,
    pub record: KeptRecord,
    pub at: Timestamp,
    /// The reason; `None` in older recordings.
    pub why: Option<RemovalReason>,
}

/// A record that the store did not accept.
#[derive(Clone, PartialEq, Debug)]
pub struct RefusedRecord {
    pub item: Item,
    pub from: PeerId,
    pub failure: Failure,
    pub at: Timestamp,
}

#[derive(Clone, Debug, Default)]
pub struct Records {
    kept: BTreeMap<RecordId, KeptRecord>,
    ids: HashMap<Arc<Item>, RecordId>,
    /// The records known before the node was selected again, until its snapshot is complete.
    before: HashMap<Arc<Item>, KeptRecord>,
    /// Whether the node was followed without a gap: then whatever a snapshot changes has just happened.
    is_followed: bool,
    next: u64,
    /// Number of values in `kept`.
    values: usize,
    /// Removed records, oldest first.
    pub gone: VecDeque<PastRecord>,
    /// Refused records, oldest first.
    pub refused: VecDeque<RefusedRecord>,
    /// Number of records in the store that are not listed.
    pub unlisted: usize,
    /// When records were last sent again.
    pub stores: Stores,
}

impl KeptRecord {
    /// Returns whether it has expired by this node's clock.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        self.expires.is_some_and(|at| at <= now)
    }

    /// Returns the origin of its latest arrival.
    pub fn how(&self) -> RecordOrigin {
        self.comings.last().map_or(RecordOrigin::Typed, |coming| coming.how)
    }

    /// Returns its latest sender; `None` if it was typed here.
    pub fn from(&self) -> Option<PeerId> {
        self.comings.last().and_then(|coming| coming.from)
    }

    /// Returns when it was last observed to arrive.
    pub fn came(&self) -> Option<Timestamp> {
        self.comings.iter().rev().find(|coming| coming.was_seen).map(|coming| coming.at)
    }

    /// Returns whether it has just arrived.
    pub fn is_lit(&self, now: Timestamp) -> bool {
        self.came().is_some_and(|at| now.since(at) < LIT)
    }

    /// Returns whether this node published it.
    pub fn is_own(&self, me: &PeerId) -> bool {
        self.item.provider().or(self.publisher).as_ref() == Some(me)
    }

    /// Sets how soon it expires. Returns whether that is later than known before.
    fn renew(&mut self, left: Option<Duration>, now: Timestamp) -> bool {
        let before = std::mem::replace(&mut self.expires, left.map(|left| now.after(left)));
        matches!((before, self.expires), (Some(before), Some(after)) if after > before.after(SAME))
    }

    /// Records an arrival, or that the record is there. If the store is followed, a later expiry means that it has
    /// arrived again.
    fn comes(&mut self, how: Option<RecordOrigin>, from: Option<PeerId>, is_renewed: bool, now: Timestamp) {
        let publisher = self.item.provider().or(self.publisher);
        let (how, was_seen) = match how {
            Some(RecordOrigin::Held) => (RecordOrigin::of(from.as_ref(), publisher.as_ref()), is_renewed),
            Some(how) => (how, true),
            None => (RecordOrigin::Held, true), // older recordings do not contain it
        };
        if !was_seen && self.comings.last().is_some_and(|last| (last.how, last.from) == (how, from)) {
            return; // this arrival is known
        }
        if was_seen && self.comings.is_empty() {
            self.since = Some(now);
        }
        self.times += u32::from(was_seen);
        if self.comings.len() == MAX_HISTORY {
            self.comings.remove(0);
        }
        self.comings.reserve_exact(1); // most records have one
        self.comings.push(RecordArrival { at: now, how, from, was_seen });
    }
}

impl Records {
    /// Returns the stored value or provider record for an item.
    pub fn find(&self, item: &Item) -> Option<&KeptRecord> {
        self.kept.get(self.ids.get(item)?)
    }

    pub fn len(&self) -> usize {
        self.kept.len()
    }

    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    pub fn get(&self, id: RecordId) -> Option<&KeptRecord> {
        self.kept.get(&id)
    }

    /// Returns when the value of a key expires or expired, also if it is gone for that reason.
    pub(super) fn expiry_of(&self, key: &Key) -> Option<Timestamp> {
        let item = Item::new(key.clone(), None);
        let gone =
            || self.gone.iter().rfind(|past| *past.record.item == item).filter(|past| past.record.is_expired(past.at));
        self.value_of(key).or_else(|| Some(&gone()?.record))?.expires
    }

    pub fn value_of(&self, key: &Key) -> Option<&KeptRecord> {
        self.ids.get(&Item::new(key.clone(), None)).and_then(|id| self.kept.get(id))
    }

    pub fn past(&self, id: RecordId) -> Option<&PastRecord> {
        self.gone.iter().rev().find(|past| past.id == id)
    }

    /// Returns all records, the latest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (RecordId, &KeptRecord)> {
        self.kept.iter().rev().map(|(id, record)| (*id, record))
    }

    /// Returns the records listed above one, starting next to it.
    pub fn above(&self, id: RecordId) -> impl Iterator<Item = (RecordId, &KeptRecord)> {
        self.kept.range((std::ops::Bound::Excluded(id), std::ops::Bound::Unbounded)).map(|(id, record)| (*id, record))
    }

    /// Returns the records listed below one, starting next to it.
    pub fn below(&self, id: RecordId) -> impl Iterator<Item = (RecordId, &KeptRecord)> {
        self.kept.range(..id).rev().map(|(id, record)| (*id, record))
    }

    /// Returns the number of values and the number of provider records.
    pub fn counts(&self) -> [usize; 2] {
        [self.values, self.kept.len() - self.values]
    }

    /// Prepares for the snapshot of a node that is selected, perhaps again.
    pub(super) fn looked_at(&mut self) {
        self.ids.clear();
        self.before =
            std::mem::take(&mut self.kept).into_values().map(|record| (record.item.clone(), record)).collect();
        (self.unlisted, self.values) = (0, 0);
    }

    /// Marks the node as no longer followed: changes are not reported while another node is selected.
    pub(super) fn left(&mut self) {
        self.is_followed = false;
    }

    /// Removes the records that a complete snapshot did not contain. If the node was followed, they have just been
    /// removed from its store.
    pub(super) fn snapshot_ends(&mut self, now: Timestamp) {
        for (_, record) in std::mem::take(&mut self.before) {
            if self.is_followed {
                let why = record.is_expired(now).then_some(RemovalReason::Expired);
                self.goes(record, why, now);
            }
        }
        self.is_followed = true;
    }

    fn goes(&mut self, record: KeptRecord, why: Option<RemovalReason>, now: Timestamp) {
        let id = RecordId(self.next);
        self.next += 1;
        push_latest(&mut self.gone, PastRecord { id, record, at: now, why }, MAX_PAST);
    }

    pub(super) fn stored(&mut self, record: &StoredRecord, now: Timestamp) {
        let is_followed = self.is_followed;
        let item = Item::new(record.key.clone(), None);
        let Some(kept) = self.place(item) else { return };
        kept.size = record.size;
        kept.value = record.value.as_deref().filter(|value| value.len() <= MAX_SHOWN).map(Arc::from);
        kept.publisher = record.publisher;
        let is_renewed = kept.renew(record.expires_in, now) && is_followed;
        kept.comes(record.how, record.from, is_renewed, now);
    }

    pub(super) fn provider_added(&mut self, record: &StoredProvider, now: Timestamp) {
        let is_followed = self.is_followed;
        let item = Item::new(record.key.clone(), Some(record.peer));
        let Some(kept) = self.place(item) else { return };
        let is_renewed = kept.renew(record.expires_in, now) && is_followed;
        kept.comes(record.how, record.from, is_renewed, now);
    }

    /// Returns the entry of a record. A new entry continues the one known before the snapshot. `None` if too many are
    /// listed.
    fn place(&mut self, item: Item) -> Option<&mut KeptRecord> {
        if let Some(id) = self.ids.get(&item) {
            return self.kept.get_mut(id);
        }
        if self.kept.len() >= MAX_RECORDS {
            self.unlisted += 1;
            return None;
        }
        let id = RecordId(self.next);
        self.next += 1;
        let known = self.before.remove(&item);
        let new = || KeptRecord {
            item: Arc::new(item),
            size: 0,
            value: None,
            publisher: None,
            since: None,
            expires: None,
            times: 0,
            comings: Vec::new(),
        };
        let record = known.unwrap_or_else(new);
        self.values += usize::from(record.item.provider().is_none());
        self.ids.insert(record.item.clone(), id);
        Some(self.kept.entry(id).or_insert(record))
    }

    pub(super) fn expired(&mut self, key: &Key, provider: Option<PeerId>, why: Option<RemovalReason>, now: Timestamp) {
        let item = Item::new(key.clone(), provider);
        let Some(id) = self.ids.get(&item).copied() else {
            self.unlisted = self.unlisted.saturating_sub(1);
            return;
        };
        if why == Some(RemovalReason::Replaced) {
            if let Some(record) = self.kept.get(&id).cloned() {
                self.goes(record, why, now); // its row stays, since another value follows at once
            }
            return;
        }
        self.ids.remove(&item);
        if let Some(record) = self.kept.remove(&id) {
            self.values -= usize::from(record.item.provider().is_none());
            push_latest(&mut self.gone, PastRecord { id, record, at: now, why }, MAX_PAST);
        }
    }

    pub(super) fn refused(&mut self, key: &Key, is_value: bool, from: PeerId, failure: &Failure, now: Timestamp) {
        let item = Item::new(key.clone(), (!is_value).then_some(from));
        push_latest(&mut self.refused, RefusedRecord { item, from, failure: failure.clone(), at: now }, MAX_PAST);
    }

    /// Returns the arrival that replaced a removed record, if it is still known.
    pub fn after(&self, past: &PastRecord) -> Option<&RecordArrival> {
        let kept = self.ids.get(&past.record.item).and_then(|id| self.kept.get(id))?;
        kept.comings.iter().find(|coming| coming.at >= past.at)
    }

    /// Returns the records removed within the last minute, the latest first.
    pub fn just_gone(&self, now: Timestamp) -> impl Iterator<Item = &PastRecord> {
        self.gone.iter().rev().take_while(move |past| now.since(past.at) < FADES)
    }

    /// Returns the records refused within the last minute, the latest first.
    pub fn just_refused(&self, now: Timestamp) -> impl Iterator<Item = &RefusedRecord> {
        self.refused.iter().rev().take_while(move |refused| now.since(refused.at) < FADES)
    }
}

pub fn records_counts(values: usize, providers: usize) -> String {
    format!("{} · {}", times(values, "value"), times(providers, "provider record"))
}

pub fn record_came(how: RecordOrigin, from: Option<&str>) -> String {
    let from = from.map(|from| format!(" by {from}")).unwrap_or_default();
    match how {
        RecordOrigin::Typed => "typed here".to_owned(),
        RecordOrigin::Put => format!("sent{from}"),
        RecordOrigin::Replicated => format!("replicated{from}"),
        RecordOrigin::Held => "already here".to_owned(),
    }
}

pub fn record_called(key: &str, provider: Option<&str>) -> String {
    match provider {
        Some(provider) => format!("{key} (provider {provider})"),
        None => key.to_owned(),
    }
}

#[cfg(test)]
mod tests;
