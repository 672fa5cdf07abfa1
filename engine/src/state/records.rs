//! A mirror of the node's record store: values and provider records with their origin and expiry, plus the records that
//! were recently removed or refused.
//!
//! Expiry is judged by the local clock. Without upkeep, kad drops an expired value only when it next reads it, either
//! to replicate it or to answer a GET. It drops another peer's expired provider record only when a peer requests the
//! key. Until then, the record is listed as *expired, not yet dropped*.

pub mod copies;
pub mod holders;
pub mod key_watch;
mod schedule;
pub(super) mod unsent;

pub use schedule::{NextResend, ResendSchedule, runs_upkeep};

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    ops::{Bound, RangeBounds},
    sync::Arc,
    time::Duration,
};

use super::{HashMap, State, push_bounded};
use crate::{
    dht::{
        Failure, Key, MAX_REPORTED_VALUE, MAX_SHOWN, PeerId, RecordOrigin, RemovalReason, StoredProvider, StoredRecord,
        Timestamp,
    },
    format::pluralize,
};

/// The limit on listed records. Further records are only counted. By default, a store holds up to 1,024 values.
pub const MAX_RECORDS: usize = 100_000;
/// In a larger store, only values of up to [`MAX_SHOWN`] bytes are retained. This limits larger values to 32 MiB.
const MAX_RECORDS_WITH_LARGE_VALUES: usize = 2_048;
/// The length of the histories of removed and of refused records.
const MAX_HISTORY_LEN: usize = 32;
/// The number of arrivals, and of transfers, to retain per record.
const MAX_ARRIVALS: usize = 8;
/// Expiry times that differ by at most this much count as equal, because reports arrive with a small delay.
const EXPIRY_TOLERANCE: Duration = Duration::from_millis(500);
/// How long a record is highlighted after it arrives.
const HIGHLIGHT_DURATION: Duration = Duration::from_secs(2);
/// How long a removed or refused record stays in the list.
const LINGER_DURATION: Duration = Duration::from_secs(60);

/// Identifies a listed record. IDs increase in the order of arrival.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct RecordId(pub u64);

/// The identity of a record within a store: its key and, for a provider record, its provider.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct RecordIdentity {
    pub key: Key,
    /// The provider is boxed to save memory, because there may be very many records and most of them are values.
    provider: Option<Box<PeerId>>,
}

impl RecordIdentity {
    /// Identifies the record of `provider`, or the value if `provider` is `None`.
    pub fn new(key: Key, provider: Option<PeerId>) -> Self {
        Self { key, provider: provider.map(Box::new) }
    }

    /// Returns the provider, or `None` for a value.
    pub fn provider(&self) -> Option<PeerId> {
        self.provider.as_deref().copied()
    }

    fn is_value(&self) -> bool {
        self.provider.is_none()
    }
}

/// A value or provider record in the store, with the history of its arrivals.
#[derive(Clone, PartialEq, Debug)]
pub struct RecordEntry {
    pub identity: Arc<RecordIdentity>,
    /// The size of the value in bytes, or 0 for a provider record.
    pub size: usize,
    /// The value, if it is short enough to display.
    pub value: Option<Arc<[u8]>>,
    /// The original publisher, according to the record.
    pub publisher: Option<PeerId>,
    /// When the record first arrived, if that was observed.
    pub first_arrived_at: Option<Timestamp>,
    /// When the record expires, or `None` if it never does.
    pub expires_at: Option<Timestamp>,
    /// The number of observed arrivals.
    pub arrival_count: u32,
    /// The latest arrivals, oldest first. There is always at least one.
    pub arrivals: Vec<RecordArrival>,
    /// The latest things that upkeep did about the value, oldest first.
    pub transfers: Vec<(Timestamp, Transfer)>,
    /// Whether this node published the current value, even if a peer has sent the same value since.
    pub was_published_here: bool,
    /// Set if a peer has replaced the value that this node published, until this node publishes another.
    pub replacement: Option<Box<Replacement>>,
    /// When the value last changed, if that was observed.
    pub changed_at: Option<Timestamp>,
    /// The key in [`Records::order`].
    place: RecordId,
}

/// The loss of a value that this node published.
#[derive(Clone, PartialEq, Debug)]
pub struct Replacement {
    /// The publisher of the new value, or its sender if it names no other node.
    pub publisher: PeerId,
    /// When that happened, if it was observed.
    pub at: Option<Timestamp>,
    /// The value that this node had published, if it is short enough to display.
    pub own_value: Option<Arc<[u8]>>,
}

/// One occasion on which a record was written to the store.
#[derive(Clone, PartialEq, Debug)]
pub struct RecordArrival {
    pub at: Timestamp,
    /// The origin, which is [`RecordOrigin::Held`] if it is unknown.
    pub origin: RecordOrigin,
    /// The sender, or `None` if the user entered the record on this node.
    pub sender: Option<PeerId>,
    /// Whether the arrival was observed, as opposed to the record being found in the store.
    pub is_observed: bool,
}

/// An exchange with a peer that has left the stored value unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Transfer {
    /// The value was sent to a peer that lacked it.
    HandedTo(PeerId),
    /// A peer sent an older value.
    IgnoredFrom(PeerId),
}

impl Transfer {
    /// Describes the transfer, as in `handed over to n3`.
    pub fn describe(self, name: impl FnOnce(&PeerId) -> String) -> String {
        match self {
            Self::HandedTo(peer) => format!("handed over to {}", name(&peer)),
            Self::IgnoredFrom(peer) => format!("ignored an older copy from {}", name(&peer)),
        }
    }
}

/// A record that is no longer in the store.
#[derive(Clone, PartialEq, Debug)]
pub struct RemovedRecord {
    pub id: RecordId,
    pub record: RecordEntry,
    pub removed_at: Timestamp,
    /// The reason for the removal. Older recordings do not contain it.
    pub reason: Option<RemovalReason>,
}

/// A record that the store did not accept.
#[derive(Clone, PartialEq, Debug)]
pub struct RefusedRecord {
    pub identity: RecordIdentity,
    pub sender: PeerId,
    pub failure: Failure,
    pub refused_at: Timestamp,
}

/// The contents and recent history of the node's store.
#[derive(Clone, Debug, Default)]
pub struct Records {
    by_id: BTreeMap<RecordId, RecordEntry>,
    /// The IDs, oldest value first. An overwritten record moves, but keeps its ID, and thus its selection and page.
    order: BTreeMap<RecordId, RecordId>,
    ids: BTreeMap<Arc<RecordIdentity>, RecordId>,
    /// The previously known records that the snapshot in progress has not listed yet.
    unconfirmed: HashMap<Arc<RecordIdentity>, RecordEntry>,
    /// Whether the node has been observed without a gap. If so, any change in a snapshot has only just happened.
    is_followed: bool,
    next_id: u64,
    /// The number of values in `by_id`.
    value_count: usize,
    /// The latest removed records, oldest first.
    pub removed: VecDeque<RemovedRecord>,
    /// The latest refused records, oldest first.
    pub refused: VecDeque<RefusedRecord>,
    /// The number of stored records beyond [`MAX_RECORDS`].
    pub unlisted_count: usize,
    pub schedule: ResendSchedule,
}

impl RecordEntry {
    fn new(item: RecordIdentity, place: RecordId) -> Self {
        Self {
            identity: Arc::new(item),
            size: 0,
            value: None,
            publisher: None,
            first_arrived_at: None,
            expires_at: None,
            arrival_count: 0,
            arrivals: Vec::new(),
            transfers: Vec::new(),
            was_published_here: false,
            replacement: None,
            changed_at: None,
            place,
        }
    }

    /// Returns whether the record has expired according to the local clock.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|expiry| expiry <= now)
    }

    /// Returns the origin of the latest arrival.
    pub fn origin(&self) -> RecordOrigin {
        self.arrivals.last().map_or(RecordOrigin::Typed, |arrival| arrival.origin)
    }

    /// Returns the latest sender, or `None` if the user entered the record on this node.
    pub fn sender(&self) -> Option<PeerId> {
        self.arrivals.last().and_then(|arrival| arrival.sender)
    }

    /// Returns the time of the latest observed arrival.
    pub fn last_arrived_at(&self) -> Option<Timestamp> {
        self.arrivals.iter().rfind(|arrival| arrival.is_observed).map(|arrival| arrival.at)
    }

    /// Returns whether the record arrived recently enough to be highlighted.
    pub fn is_highlighted(&self, now: Timestamp) -> bool {
        self.last_arrived_at().is_some_and(|at| now.since(at) < HIGHLIGHT_DURATION)
    }

    /// Returns whether the local node published the record.
    pub fn is_own(&self, local_peer: &PeerId) -> bool {
        self.author() == Some(*local_peer) && self.sender().is_none_or(|sender| sender == *local_peer)
    }

    /// Returns the provider of a provider record, or the publisher of a value.
    fn author(&self) -> Option<PeerId> {
        self.identity.provider().or(self.publisher)
    }

    /// Sets the remaining lifetime. Returns whether the record now expires later than before.
    fn update_expiry(&mut self, ttl: Option<Duration>, now: Timestamp) -> bool {
        let previous = self.expires_at;
        self.expires_at = ttl.map(|ttl| now.after(ttl));
        previous.zip(self.expires_at).is_some_and(|(old, new)| new > old.after(EXPIRY_TOLERANCE))
    }

    /// Records that the record has arrived, or that a snapshot lists it.
    ///
    /// A snapshot entry counts as an observed arrival if `is_renewed` is set, which means that its expiry moved later
    /// while the node was being followed.
    fn add_arrival(&mut self, origin: Option<RecordOrigin>, sender: Option<PeerId>, is_renewed: bool, now: Timestamp) {
        let is_observed = origin != Some(RecordOrigin::Held) || is_renewed;
        let origin = match origin {
            Some(RecordOrigin::Held) => RecordOrigin::from_sender(sender.as_ref(), self.author().as_ref()),
            Some(origin) => origin,
            // Older recordings do not contain the origin.
            None => RecordOrigin::Held,
        };

        if is_observed {
            if self.arrivals.is_empty() {
                self.first_arrived_at = Some(now);
            }
            self.arrival_count += 1;
        } else if self.arrivals.last().is_some_and(|last| last.origin == origin && last.sender == sender) {
            // The snapshot only repeats an arrival that is already known.
            return;
        }

        if self.arrivals.len() == MAX_ARRIVALS {
            self.arrivals.remove(0);
        }
        // Most records arrive only once, so spare capacity would be wasted.
        self.arrivals.reserve_exact(1);
        self.arrivals.push(RecordArrival { at: now, origin, sender, is_observed });
    }
}

/// The number of records of each kind in a store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordCounts {
    pub values: usize,
    pub providers: usize,
}

impl Records {
    /// Looks up a record by its key and provider.
    pub fn find(&self, item: &RecordIdentity) -> Option<&RecordEntry> {
        self.by_id.get(self.ids.get(item)?)
    }

    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub fn get(&self, id: RecordId) -> Option<&RecordEntry> {
        self.by_id.get(&id)
    }

    /// Returns the expiry time of a key's value, even if the value has since expired and been removed.
    pub(super) fn value_expiry(&self, key: &Key) -> Option<Timestamp> {
        let item = RecordIdentity::new(key.clone(), None);
        if let Some(record) = self.find(&item) {
            return record.expires_at;
        }
        let removed = self.removed.iter().rfind(|removed| *removed.record.identity == item)?;
        if removed.record.is_expired(removed.removed_at) { removed.record.expires_at } else { None }
    }

    /// Returns the value record of a key.
    pub fn find_value(&self, key: &Key) -> Option<&RecordEntry> {
        self.find(&RecordIdentity::new(key.clone(), None))
    }

    /// Returns the value of a key, followed by its provider records.
    pub fn with_key(&self, key: &Key) -> impl Iterator<Item = &RecordEntry> {
        // The key of a query can have a reported position, which the keys of records do not.
        let following = self.ids.range(RecordIdentity::new(Key::new(key.bytes()), None)..);
        following.take_while(|(item, _)| item.key.bytes() == key.bytes()).filter_map(|(_, id)| self.by_id.get(id))
    }

    /// Returns the removed record with this ID.
    pub fn get_removed(&self, id: RecordId) -> Option<&RemovedRecord> {
        self.removed.iter().rfind(|removed| removed.id == id)
    }

    /// Returns all records, newest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (RecordId, &RecordEntry)> {
        self.range(..).rev()
    }

    fn range(&self, places: impl RangeBounds<RecordId>) -> impl DoubleEndedIterator<Item = (RecordId, &RecordEntry)> {
        self.order.range(places).map(|(_, id)| (*id, &self.by_id[id]))
    }

    fn place(&self, id: RecordId) -> RecordId {
        self.get(id).map_or(id, |record| record.place)
    }

    /// Returns the records that are newer than `id`, oldest first.
    pub fn newer_than(&self, id: RecordId) -> impl Iterator<Item = (RecordId, &RecordEntry)> {
        self.range((Bound::Excluded(self.place(id)), Bound::Unbounded))
    }

    /// Returns the records that are older than `id`, newest first.
    pub fn older_than(&self, id: RecordId) -> impl Iterator<Item = (RecordId, &RecordEntry)> {
        self.range(..self.place(id)).rev()
    }

    pub fn counts(&self) -> RecordCounts {
        RecordCounts { values: self.value_count, providers: self.by_id.len() - self.value_count }
    }

    /// Prepares for the snapshot that a node sends whenever it is selected.
    pub(super) fn begin_snapshot(&mut self) {
        let records = mem::take(&mut self.by_id);
        self.unconfirmed = records.into_values().map(|record| (Arc::clone(&record.identity), record)).collect();
        self.ids.clear();
        self.order.clear();
        self.unlisted_count = 0;
        self.value_count = 0;
    }

    /// Marks the node as no longer followed. A node does not report changes while another node is selected.
    pub(super) fn stop_following(&mut self) {
        self.is_followed = false;
    }

    /// Drops the records that the completed snapshot did not list.
    ///
    /// If the node was being followed, these records have only just left its store, so they are listed as removed.
    pub(super) fn finish_snapshot(&mut self, now: Timestamp) {
        let missing = mem::take(&mut self.unconfirmed);
        if self.is_followed {
            for record in missing.into_values() {
                let reason = record.is_expired(now).then_some(RemovalReason::Expired);
                self.log_removal(record, reason, now);
            }
        }
        self.is_followed = true;
    }

    fn allocate_id(&mut self) -> RecordId {
        let id = RecordId(self.next_id);
        self.next_id += 1;
        id
    }

    /// Adds a record to the removal history under a new ID.
    fn log_removal(&mut self, record: RecordEntry, reason: Option<RemovalReason>, now: Timestamp) {
        let id = self.allocate_id();
        push_bounded(&mut self.removed, RemovedRecord { id, record, removed_at: now, reason }, MAX_HISTORY_LEN);
    }

    /// Adds or updates a value. Returns its publisher if it replaces a different value that this node published.
    pub(super) fn on_value_stored(
        &mut self,
        report: &StoredRecord,
        local_peer: &PeerId,
        now: Timestamp,
    ) -> Option<PeerId> {
        let is_followed = self.is_followed;
        let max_size = if self.len() < MAX_RECORDS_WITH_LARGE_VALUES { MAX_REPORTED_VALUE } else { MAX_SHOWN };
        let record = self.get_or_insert(RecordIdentity::new(report.key.clone(), None))?;

        let known_values = record.value.as_deref().zip(report.value.as_deref());
        let is_different = record.size != report.size || known_values.is_some_and(|(old, new)| old != new);
        let is_known = !record.arrivals.is_empty();
        if is_different && is_known {
            record.changed_at = Some(now);
        }
        let publisher = report.from.map(|sender| report.publisher.filter(|peer| peer != local_peer).unwrap_or(sender));
        let replaced_by = if record.was_published_here && is_different { publisher } else { None };
        if let Some(publisher) = replaced_by {
            let at = (report.how != Some(RecordOrigin::Held)).then_some(now);
            let own_value = record.value.take().filter(|value| value.len() <= MAX_SHOWN);
            record.replacement = Some(Box::new(Replacement { publisher, at, own_value }));
            record.was_published_here = false;
        } else if report.from.is_none() && report.publisher == Some(*local_peer) {
            record.replacement = None;
            record.was_published_here = true;
        }

        record.size = report.size;
        record.value = report.value.as_deref().filter(|value| value.len() <= max_size).map(Arc::from);
        record.publisher = report.publisher;

        let is_extended = record.update_expiry(report.expires_in, now);
        record.add_arrival(report.how, report.from, is_extended && is_followed, now);
        if is_known && (is_different || report.how == Some(RecordOrigin::Typed)) {
            self.move_to_front(&RecordIdentity::new(report.key.clone(), None));
        }
        replaced_by
    }

    fn move_to_front(&mut self, item: &RecordIdentity) {
        let place = self.allocate_id();
        let Some((id, record)) = self.ids.get(item).and_then(|id| Some((*id, self.by_id.get_mut(id)?))) else { return };
        self.order.remove(&mem::replace(&mut record.place, place));
        self.order.insert(place, id);
    }

    /// Adds a transfer to the history of a value. Returns whether the value is listed.
    pub(super) fn add_transfer(&mut self, key: &Key, transfer: Transfer, now: Timestamp) -> bool {
        let id = self.ids.get(&RecordIdentity::new(key.clone(), None));
        let Some(record) = id.and_then(|id| self.by_id.get_mut(id)) else { return false };
        record.transfers.retain(|(_, earlier)| *earlier != transfer);
        if record.transfers.len() == MAX_ARRIVALS {
            record.transfers.remove(0);
        }
        record.transfers.reserve_exact(1);
        record.transfers.push((now, transfer));
        true
    }

    pub(super) fn on_provider_added(&mut self, report: &StoredProvider, now: Timestamp) {
        let is_followed = self.is_followed;
        let Some(record) = self.get_or_insert(RecordIdentity::new(report.key.clone(), Some(report.peer))) else {
            return;
        };

        let is_extended = record.update_expiry(report.expires_in, now);
        record.add_arrival(report.how, report.from, is_extended && is_followed, now);
    }

    /// Returns the entry for a record, or `None` if the record is new and the list is full.
    ///
    /// A record that was known before the current snapshot keeps its history.
    fn get_or_insert(&mut self, item: RecordIdentity) -> Option<&mut RecordEntry> {
        if let Some(id) = self.ids.get(&item) {
            return self.by_id.get_mut(id);
        }
        if self.by_id.len() >= MAX_RECORDS {
            self.unlisted_count = self.unlisted_count.saturating_add(1);
            return None;
        }

        let id = self.allocate_id();
        let record = self.unconfirmed.remove(&item).unwrap_or_else(|| RecordEntry::new(item, id));
        self.order.insert(record.place, id);
        if record.identity.is_value() {
            self.value_count += 1;
        }
        self.ids.insert(Arc::clone(&record.identity), id);
        Some(self.by_id.entry(id).or_insert(record))
    }

    /// Handles the removal of a record from the store, for whatever reason.
    pub(super) fn on_removed(
        &mut self,
        key: &Key,
        provider: Option<PeerId>,
        reason: Option<RemovalReason>,
        now: Timestamp,
    ) {
        let item = RecordIdentity::new(key.clone(), provider);
        let Some(&id) = self.ids.get(&item) else {
            self.unlisted_count = self.unlisted_count.saturating_sub(1);
            return;
        };

        if reason == Some(RemovalReason::Replaced) {
            // The entry stays in place, because the new value follows immediately.
            if let Some(record) = self.by_id.get(&id).cloned() {
                self.log_removal(record, reason, now);
            }
            return;
        }

        self.ids.remove(&item);
        if let Some(record) = self.by_id.remove(&id) {
            self.order.remove(&record.place);
            if record.identity.is_value() {
                self.value_count -= 1;
            }
            push_bounded(&mut self.removed, RemovedRecord { id, record, removed_at: now, reason }, MAX_HISTORY_LEN);
        }
    }

    /// Records that the store refused a value or a provider record.
    pub(super) fn refused(&mut self, key: &Key, is_value: bool, sender: PeerId, failure: &Failure, now: Timestamp) {
        let provider = if is_value { None } else { Some(sender) };
        let item = RecordIdentity::new(key.clone(), provider);
        let record = RefusedRecord { identity: item, sender, failure: failure.clone(), refused_at: now };
        push_bounded(&mut self.refused, record, MAX_HISTORY_LEN);
    }

    /// Returns the arrival that replaced a removed record, if it is still known.
    pub fn replacement_for(&self, removed: &RemovedRecord) -> Option<&RecordArrival> {
        let current = self.find(&removed.record.identity)?;
        current.arrivals.iter().find(|arrival| arrival.at >= removed.removed_at)
    }

    /// Returns the records that were removed within the last minute, newest first.
    pub fn recently_removed(&self, now: Timestamp) -> impl Iterator<Item = &RemovedRecord> {
        self.removed.iter().rev().take_while(move |removed| now.since(removed.removed_at) < LINGER_DURATION)
    }

    /// Returns the records that were refused within the last minute, newest first.
    pub fn recently_refused(&self, now: Timestamp) -> impl Iterator<Item = &RefusedRecord> {
        self.refused.iter().rev().take_while(move |refused| now.since(refused.refused_at) < LINGER_DURATION)
    }
}

pub fn format_record_counts(value_count: usize, provider_count: usize) -> String {
    format!("{} · {}", pluralize(value_count, "value"), pluralize(provider_count, "provider record"))
}

impl State {
    /// Describes how a record reached the store, as in `replicated by n3`.
    pub fn format_origin(&self, origin: RecordOrigin, sender: Option<&str>) -> String {
        let by_sender = sender.map_or_default(|sender| format!(" by {sender}"));
        match origin {
            RecordOrigin::Typed if self.session.program.is_some() => "from the program".to_owned(),
            RecordOrigin::Typed => "typed here".to_owned(),
            RecordOrigin::Put => format!("sent{by_sender}"),
            RecordOrigin::Replicated => format!("replicated{by_sender}"),
            RecordOrigin::Held => "already here".to_owned(),
        }
    }
}

/// Formats a record's key, followed by its provider if it has one.
pub fn format_record_name(key: &str, provider: Option<&str>) -> String {
    match provider {
        Some(provider) => format!("{key} (provider {provider})"),
        None => key.to_owned(),
    }
}

#[cfg(test)]
mod tests;
