//! Logs the changes that a watch has seen, unless another entry tells of them.
//!
//! The two can come in either order. A value that is told first waits in [`ToldCopies`] until the watch has seen it. If
//! the watch was first, its entry gives way.

use std::collections::VecDeque;

use super::{EntryKind, Log, ReceivedValue, recent};
use crate::{
    dht::{Digest, Key, PeerId, RecordOrigin, Stamp, StoredRecord, Timestamp, truncate_chars},
    event::{Arrival, Delivery, StoreOutcome},
    state::{
        State,
        previews::{MAX_REPORTED_PREVIEW_CHARS, Preview, preview_if_plain},
        push_bounded,
    },
};

/// This is enough for the recipients of the last few dozen puts. A forgotten copy only costs a redundant entry.
const MAX_TOLD_COPIES: usize = 1_024;

/// A node has got, replaced or lost its copy of a watched value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CopyChange {
    pub key: Key,
    pub peer: PeerId,
    /// The value that the node holds now.
    pub digest: Option<Digest>,
    pub kind: CopyChangeKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CopyChangeKind {
    /// The key has a new value, and this is the first that is seen of it.
    Updated,
    /// The node has replaced its value with the newest.
    GotNewest,
    /// The node had no value, or the version of its new one is unknown.
    GotCopy,
    /// Another node is known to hold a newer value.
    GotOutdated,
    Dropped,
}

impl CopyChange {
    pub(super) fn is_same_news(&self, other: &Self) -> bool {
        self.key == other.key && self.digest == other.digest
    }
}

impl CopyChangeKind {
    /// `held` are the values that the nodes held until now, including the one that has changed.
    fn classify(stamp: Option<Stamp>, had_copy: bool, held: &[Stamp]) -> Self {
        match stamp {
            None => Self::Dropped,
            Some(stamp) if !stamp.version.is_known() => Self::GotCopy,
            Some(stamp) if held.iter().any(|other| other.digest != stamp.digest && other.is_newer_than(stamp)) => {
                Self::GotOutdated
            }
            Some(stamp) if !held.is_empty() && held.iter().all(|other| other.digest != stamp.digest) => Self::Updated,
            Some(_) if had_copy => Self::GotNewest,
            Some(_) => Self::GotCopy,
        }
    }
}

/// A node's place for one key, which is known by its hash.
type Slot = (PeerId, Digest);

fn slot(node: PeerId, key: &Key) -> Slot {
    (node, Digest::new(key.bytes()))
}

/// The values that entries have told of, and that the watch has not seen yet. The oldest is first.
#[derive(Clone, Debug, Default)]
pub(super) struct ToldCopies(VecDeque<(Slot, Digest)>);

impl ToldCopies {
    fn has_any(&self, slot: Slot) -> bool {
        self.0.iter().any(|(other, _)| *other == slot)
    }

    /// Forgets a value and those that it has replaced. Returns whether it had been told.
    fn take(&mut self, slot: Slot, digest: Digest) -> bool {
        let Some(last) = self.0.iter().rposition(|told| *told == (slot, digest)) else { return false };
        let mut later = self.0.split_off(last + 1);
        self.0.retain(|(other, _)| *other != slot);
        self.0.append(&mut later);
        true
    }
}

impl Log {
    /// Removes the watch's latest entry about a node, if that is about the same value and not older than `since`.
    fn withdraw_change(&mut self, node: PeerId, key: &Key, digest: Digest, since: Timestamp) {
        let later = self.entries.iter().enumerate().rev().take_while(|(_, entry)| entry.at >= since);
        let mut changes = later.filter_map(|(index, entry)| match &entry.kind {
            EntryKind::Copy(change) if change.peer == node && change.key.bytes() == key.bytes() => {
                Some((index, change))
            }
            _ => None,
        });
        if let Some((index, change)) = changes.next()
            && change.digest == Some(digest)
        {
            self.entries.remove(index);
        }
    }

    /// Leaves it to the entry of a `put` to tell that its key has changed.
    fn withdraw_update(&mut self, key: &Key, digest: Digest, now: Timestamp) {
        let is_update = |kind: &EntryKind| {
            matches!(kind, EntryKind::Copy(change)
                if change.kind == CopyChangeKind::Updated && change.digest == Some(digest) && change.key == *key)
        };
        let updates: Vec<usize> =
            recent(&self.entries, now).filter(|(_, entry)| is_update(&entry.kind)).map(|(index, _)| index).collect();
        for index in updates {
            if let EntryKind::Copy(change) = self.kind_mut(index) {
                change.kind = CopyChangeKind::GotNewest;
            }
        }
    }

    fn push_change(&mut self, mut change: CopyChange, now: Timestamp) {
        if let Some(EntryKind::Copy(earlier)) = self.latest(now)
            && earlier.kind == CopyChangeKind::Updated
            && earlier.is_same_news(&change)
        {
            change.kind = CopyChangeKind::Updated;
        }
        self.push(now, EntryKind::Copy(change));
    }
}

impl State {
    /// Notes that an entry already shows that `node` holds a value, so that the watch adds none for it. If the watch has
    /// added one at or after `since`, that is removed.
    pub(in crate::state) fn mark_copy_as_logged(&mut self, node: PeerId, key: &Key, digest: Digest, since: Timestamp) {
        let slot = slot(node, key);
        let is_seen = self.key_watch.response(key, &node).is_some_and(|held| held.digest() == Some(digest));
        if is_seen {
            self.log.withdraw_change(node, key, digest, since);
        }
        // If the watch has yet to see another value there, it may see this one again after that.
        if !is_seen || self.log.told.has_any(slot) {
            push_bounded(&mut self.log.told.0, (slot, digest), MAX_TOLD_COPIES);
        }
    }

    /// Logs a response to the watch. This must run before the response replaces the node's earlier one.
    pub(in crate::state) fn log_watch_response(&mut self, peer: PeerId, stamp: Option<Stamp>, now: Timestamp) {
        let Some(key) = self.key_watch.key().cloned() else { return };
        let digest = stamp.map(|stamp| stamp.digest);
        let is_told = digest.is_some_and(|digest| self.log.told.take(slot(peer, &key), digest));
        let Some(earlier) = self.key_watch.response(&key, &peer) else { return };
        if is_told || earlier.digest() == digest {
            return;
        }

        let held: Vec<Stamp> = self.key_watch.responses(&key).filter_map(|(_, stamp, _)| stamp).collect();
        let kind = CopyChangeKind::classify(stamp, earlier.digest().is_some(), &held);
        self.log.push_change(CopyChange { key, peer, digest, kind }, now);
    }

    pub(in crate::state) fn log_arrival(&mut self, arrival: &Arrival, now: Timestamp) -> bool {
        let Arrival { ref key, from, delivery, digest, outcome, .. } = *arrival;
        let preview =
            arrival.preview.as_deref().map(|text| Preview::from(truncate_chars(text, MAX_REPORTED_PREVIEW_CHARS)));
        if self.key_watch.key() == Some(key)
            && let Some(preview) = &preview
        {
            self.previews.insert_text(digest, preview.clone());
        }
        // A publisher stores its value before its lookup, and this node before the version follows. So the watch can see
        // a new value in both places long before this report.
        let is_news = matches!(outcome, StoreOutcome::Stored | StoreOutcome::Replaced);
        let since = if is_news { Timestamp::default() } else { now };
        if outcome.is_stored() {
            self.mark_copy_as_logged(self.session.peer, key, digest, since);
        }
        if delivery == Delivery::Handover {
            if is_news {
                self.log.on_handed_over(from, key);
            }
            return false;
        }

        if delivery == Delivery::Put {
            self.mark_copy_as_logged(from, key, digest, since);
            if is_news {
                self.log.withdraw_update(key, digest, now);
            }
        }
        self.log_put_report(from, key, ReceivedValue { digest, preview, outcome }, now);
        true
    }

    /// Logs a value that has entered the store. A node without versions stores whatever it is sent, so this is its
    /// report on a `PUT_VALUE`.
    pub(in crate::state) fn log_stored_value(&mut self, stored: &StoredRecord, now: Timestamp) {
        let StoredRecord { key, value: Some(value), how: Some(how), .. } = stored else { return };
        let has_versions = !self.session.is_demo() && self.session.program.is_none();
        match (how, stored.from, self.records.find_value(key)) {
            (RecordOrigin::Typed, ..) if has_versions => {
                self.mark_copy_as_logged(self.session.peer, key, Digest::new(value), now);
            }
            (RecordOrigin::Put | RecordOrigin::Replicated, Some(from), Some(record)) if !has_versions => {
                let outcome = if record.changed_at == Some(now) {
                    StoreOutcome::Replaced
                } else if record.first_arrived_at == Some(now) {
                    StoreOutcome::Stored
                } else {
                    StoreOutcome::Held
                };
                let preview = preview_if_plain(key, value);
                self.log_put_report(from, key, ReceivedValue { digest: Digest::new(value), preview, outcome }, now);
            }
            _ => {}
        }
    }

    /// Notes that a handover has given this node's value to a peer.
    pub(in crate::state) fn log_handover(&mut self, key: &Key, peer: PeerId) {
        if let Some(digest) = self.own_digest(key) {
            self.mark_copy_as_logged(peer, key, digest, Timestamp::default());
        }
    }
}
