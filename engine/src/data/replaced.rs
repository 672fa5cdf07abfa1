//! Remembers the values that a node has replaced by putting their key again.
//!
//! After a restart, a peer may return a different value that names this node as its publisher. Either that peer missed
//! the last `put`, or the data directory is a backup that predates it. The expiry usually tells which, but not if the
//! two puts were only seconds apart, or if the second had a shorter TTL.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::dht::{field, newest::EXPIRY_TOLERANCE};

/// Limit on the earlier values per key. A peer that has missed more puts than this causes a false `outdated_value`.
const MAX_REPLACED_VALUES: usize = 256;

/// The SHA-256 hash of a value.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ValueDigest(#[serde(with = "field")] Vec<u8>);

impl ValueDigest {
    pub fn new(value: &[u8]) -> Self {
        Self(Sha256::digest(value).to_vec())
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct ReplacedValue {
    sha256: ValueDigest,
    /// When its copies expire, if that is known.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    expires: Option<SystemTime>,
}

/// The earlier values of a key whose copies do not expire clearly before those of the current value.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReplacedValues(Vec<ReplacedValue>);

impl ReplacedValues {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a copy is one of these values. If it expires later, the same value has been put again since.
    pub fn contains(&self, value: &[u8], expires: Option<SystemTime>) -> bool {
        let digest = ValueDigest::new(value);
        self.0.iter().any(|replaced| replaced.sha256 == digest && !is_before(replaced.expires, expires))
    }

    /// Adds a value whose copies expire at the given time.
    #[must_use]
    pub fn with(mut self, value: &[u8], expires: Option<SystemTime>) -> Self {
        let excess = (self.0.len() + 1).saturating_sub(MAX_REPLACED_VALUES);
        self.0.drain(..excess);
        self.0.push(ReplacedValue { sha256: ValueDigest::new(value), expires });
        self
    }

    /// Forgets the values that are clearly older than a publication whose copies expire at the given time.
    pub fn on_published(&mut self, expires: SystemTime) {
        for replaced in &mut self.0 {
            replaced.expires.get_or_insert(expires);
        }
        // A copy can also appear to expire later than it does, by the time that it spent in transit.
        let threshold = expires.checked_sub(EXPIRY_TOLERANCE);
        self.0.retain(|replaced| !is_before(replaced.expires, threshold));
    }
}

fn is_before(time: Option<SystemTime>, other: Option<SystemTime>) -> bool {
    let gap = time.zip(other).and_then(|(time, other)| other.duration_since(time).ok());
    gap.is_some_and(|gap| gap > EXPIRY_TOLERANCE)
}
