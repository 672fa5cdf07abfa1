//! Types that describe the records in a node's store, how they got there, and why they were removed.

use std::time::{Duration, Instant};

use libp2p::{
    PeerId,
    kad::{ProviderRecord, Record},
};
use serde::{Deserialize, Serialize};

use super::field::{self, deserialize_if_known, seconds};
use crate::Key;

/// The size in bytes of the largest value that is reported in full. For larger values, only the size is reported. This
/// keeps ten thousand values within ten megabytes.
pub const MAX_SHOWN: usize = 1_024;

crate::enum_with_words! {
    /// How a record got into the store.
    pub enum RecordOrigin(word) as "a way into the store" {
        /// A command on this node stored the record.
        Typed = "typed",
        /// The record was sent by its publisher, or it names no publisher.
        Put = "put",
        /// The record was sent by a peer other than its publisher.
        Replicated = "replicated",
        /// The record was already in the store when a snapshot was taken.
        Held = "held",
    }
}

impl RecordOrigin {
    /// Determines the origin of a record. `sender` is `None` if this node stored the record itself.
    #[must_use]
    pub fn from_sender(sender: Option<&PeerId>, publisher: Option<&PeerId>) -> Self {
        match (sender, publisher) {
            (None, _) => Self::Typed,
            (Some(sender), Some(publisher)) if sender != publisher => Self::Replicated,
            (Some(_), _) => Self::Put,
        }
    }
}

crate::enum_with_words! {
    /// Why a record left the store.
    pub enum RemovalReason(word) as "a reason to leave the store" {
        /// The record had expired when the store was checked.
        Expired = "expired",
        /// A command or the program removed the record.
        Removed = "removed",
        /// The record was replaced by a different value, or by the same value from another publisher.
        Replaced = "replaced",
    }
}

/// A value in the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredRecord {
    pub key: Key,
    /// The size of the value, in bytes.
    pub size: usize,
    /// The publisher that the record names.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub publisher: Option<PeerId>,
    /// The time until the record expires, or `None` if it never does.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// The value itself, unless it is larger than [`MAX_SHOWN`].
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    /// How the record got into the store. Older recordings do not have this field.
    #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
    pub how: Option<RecordOrigin>,
    /// The peer that last sent the record, or `None` if this node stored the record itself.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub from: Option<PeerId>,
}

impl StoredRecord {
    /// Creates a record about which nothing is known except its key and size.
    #[must_use]
    pub fn new(key: Key, size: usize) -> Self {
        Self { key, size, value: None, publisher: None, expires_in: None, how: None, from: None }
    }
}

/// A provider record in the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredProvider {
    pub key: Key,
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The time until the record expires, or `None` if it never does.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// How the record got into the store. Older recordings do not have this field.
    #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
    pub how: Option<RecordOrigin>,
    /// The peer that last sent the record, or `None` if this node stored the record itself.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub from: Option<PeerId>,
}

/// Converts a value from kad's store. `sender` is `None` if this node stored the record itself.
#[must_use]
pub fn from_record(record: &Record, sender: Option<PeerId>) -> StoredRecord {
    let size = record.value.len();
    StoredRecord {
        key: Key::new(record.key.to_vec()),
        size,
        publisher: record.publisher,
        expires_in: time_until_expiry(record.expires),
        value: (size <= MAX_SHOWN).then(|| record.value.clone()),
        how: Some(RecordOrigin::from_sender(sender.as_ref(), record.publisher.as_ref())),
        from: sender,
    }
}

/// Converts a provider record from kad's store. `sender` is `None` if this node stored the record itself.
#[must_use]
pub fn from_provider_record(record: &ProviderRecord, sender: Option<PeerId>) -> StoredProvider {
    StoredProvider {
        key: Key::new(record.key.to_vec()),
        peer: record.provider,
        expires_in: time_until_expiry(record.expires),
        how: Some(RecordOrigin::from_sender(sender.as_ref(), Some(&record.provider))),
        from: sender,
    }
}

/// Returns the time left until `expires`, or zero if it has passed. `None` means that the record never expires.
#[must_use]
pub fn time_until_expiry(expires: Option<Instant>) -> Option<Duration> {
    expires.map(|deadline| deadline.saturating_duration_since(Instant::now()))
}
