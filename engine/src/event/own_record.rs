//! Identifies a record that this node publishes.

use crate::{dht::Key, event::CopyKind};

/// A value that this node has put, or its own provider record for a key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OwnRecord {
    pub kind: CopyKind,
    pub key: Key,
}
