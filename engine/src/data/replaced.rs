//! Remembers the values that a node has replaced by putting their key again.
//!
//! After a restart, a peer without versions may return a different value from this node. Either that peer missed the
//! last `put`, or the data directory is a backup that predates it. Only in the first case is the value listed here.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::dht::{Digest, field};

/// Limit on the earlier values per key. A peer that has missed more puts than this causes a false `outdated_value`.
const MAX_REPLACED_VALUES: usize = 256;
/// TTLs are sent in whole seconds, and do not count the time in transit.
const EXPIRY_TOLERANCE: Duration = Duration::from_secs(3);

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct ReplacedValue {
    #[serde(with = "field")]
    sha256: Vec<u8>,
    /// When its copies expire, if that is known.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    expires: Option<SystemTime>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReplacedValues(Vec<ReplacedValue>);

impl ReplacedValues {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a copy is one of these values. If it `expires` later, the same value has been put again since.
    pub fn contains(&self, digest: Digest, expires: Option<SystemTime>) -> bool {
        let Some(replaced) = self.0.iter().find(|replaced| replaced.sha256 == digest.0) else { return false };
        let excess = expires.zip(replaced.expires).and_then(|(copy, known)| copy.duration_since(known).ok());
        excess.is_none_or(|excess| excess <= EXPIRY_TOLERANCE)
    }

    pub fn insert(&mut self, digest: Digest, expires: Option<SystemTime>) {
        if let Some(replaced) = self.0.iter_mut().find(|replaced| replaced.sha256 == digest.0) {
            replaced.expires = expires.map(|time| replaced.expires.map_or(time, |earlier| earlier.max(time)));
            return;
        }
        if self.0.len() >= MAX_REPLACED_VALUES {
            // The first value stays, because py-libp2p never overwrites it.
            self.0.remove(1);
        }
        self.0.push(ReplacedValue { sha256: digest.0.to_vec(), expires });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_that_outlives_a_replaced_value_is_from_a_later_put() {
        let digest = Digest::new(b"on");
        let expires = SystemTime::UNIX_EPOCH;
        let mut replaced = ReplacedValues::default();
        replaced.insert(digest, Some(expires));
        assert!(replaced.contains(digest, None));
        assert!(replaced.contains(digest, Some(expires + Duration::from_secs(1))));
        assert!(!replaced.contains(digest, Some(expires + Duration::from_secs(10))));
    }
}
