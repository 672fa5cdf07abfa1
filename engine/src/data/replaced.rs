//! Remembers the values that a node has replaced by putting their key again.
//!
//! After a restart, a peer without versions may return a different value from this node. Either that peer missed the
//! last `put`, or the data directory is a backup that predates it. Only in the first case is the value listed here.

use serde::{Deserialize, Serialize};

use crate::dht::{Digest, field};

/// Limit on the earlier values per key. A peer that has missed more puts than this causes a false `outdated_value`.
const MAX_REPLACED_VALUES: usize = 256;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct ReplacedValue {
    #[serde(with = "field")]
    sha256: Vec<u8>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReplacedValues(Vec<ReplacedValue>);

impl ReplacedValues {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, digest: Digest) -> bool {
        self.0.iter().any(|replaced| replaced.sha256 == digest.0)
    }

    pub fn insert(&mut self, digest: Digest) {
        if self.contains(digest) {
            return;
        }
        if self.0.len() >= MAX_REPLACED_VALUES {
            // The first value stays, because py-libp2p never overwrites it.
            self.0.remove(1);
        }
        self.0.push(ReplacedValue { sha256: digest.0.to_vec() });
    }
}
