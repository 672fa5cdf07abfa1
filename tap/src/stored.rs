//! The records in a node's store: how they arrive, and why they leave.

use std::time::{Duration, Instant};

use libp2p::{
    PeerId,
    kad::{ProviderRecord, Record},
};
use serde::{Deserialize, Serialize};

use super::{
    Key,
    field::{self, known, seconds},
};

/// Bytes of the longest value that is reported and shown; of longer ones only the size is. Ten thousand values then
/// take ten megabytes.
pub const MAX_SHOWN: usize = 1_024;

crate::enum_with_words! {
    /// How a record came into the store.
    pub enum RecordOrigin(word) as "a way into the store" {
        /// By a command on this node.
        Typed = "typed",
        /// From its publisher, or without a publisher.
        Put = "put",
        /// From a peer other than its publisher.
        Replicated = "replicated",
        /// It was already there when it was reported.
        Held = "held",
    }
}

impl RecordOrigin {
    /// Returns the origin of a record. It has no sender if this node stored it.
    #[must_use]
    pub fn of(from: Option<&PeerId>, publisher: Option<&PeerId>) -> Self {
        match (from, publisher) {
            (None, _) => Self::Typed,
            (Some(from), Some(publisher)) if from != publisher => Self::Replicated,
            (Some(_), _) => Self::Put,
        }
    }
}

crate::enum_with_words! {
    /// Why a record left the store.
    pub enum RemovalReason(word) as "a reason to leave the store" {
        /// It had expired when the store was checked.
        Expired = "expired",
        /// By a command.
        Removed = "removed",
        /// Another value, or the same from another publisher, replaced it.
        Replaced = "replaced",
    }
}

/// A value in the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredRecord {
    pub key: Key,
    /// The size of the value, in bytes.
    pub size: usize,
    /// As stated in the record.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub publisher: Option<PeerId>,
    /// Time until the store drops it; `None` means never.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// `None` if it is longer than [`MAX_SHOWN`].
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    /// Older recordings lack it.
    #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
    pub how: Option<RecordOrigin>,
    /// The last sender; `None` if a command on this node stored it.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub from: Option<PeerId>,
}

impl StoredRecord {
    /// Returns a record of which only the size is known.
    #[must_use]
    pub fn of(key: Key, size: usize) -> Self {
        Self { key, size, value: None, publisher: None, expires_in: None, how: None, from: None }
    }
}

/// A provider record in the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredProvider {
    pub key: Key,
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Time until the store drops it; `None` means never.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// Older recordings lack it.
    #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
    pub how: Option<RecordOrigin>,
    /// The last sender; `None` if a command on this node stored it.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub from: Option<PeerId>,
}

/// Returns a value of kad's store. Its sender is none if this node stored it.
#[must_use]
pub fn record(record: &Record, from: Option<PeerId>) -> StoredRecord {
    StoredRecord {
        key: Key::new(record.key.to_vec()),
        size: record.value.len(),
        how: Some(RecordOrigin::of(from.as_ref(), record.publisher.as_ref())),
        publisher: record.publisher,
        expires_in: in_future(record.expires),
        from,
        value: (record.value.len() <= MAX_SHOWN).then(|| record.value.clone()),
    }
}

/// Returns a provider record of kad's store. Its sender is none if this node stored it.
#[must_use]
pub fn provider(record: &ProviderRecord, from: Option<PeerId>) -> StoredProvider {
    StoredProvider {
        key: Key::new(record.key.to_vec()),
        how: Some(RecordOrigin::of(from.as_ref(), Some(&record.provider))),
        peer: record.provider,
        expires_in: in_future(record.expires),
        from,
    }
}

/// Returns the time until then; none means "no expiry".
#[must_use]
pub fn in_future(expires: Option<Instant>) -> Option<Duration> {
    expires.map(|at| at.saturating_duration_since(Instant::now()))
}
