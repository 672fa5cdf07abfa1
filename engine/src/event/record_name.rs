//! Identifies a record that this node is responsible for.

use crate::{dht::Key, event::CopyKind};

/// The value that this node holds for a key, or its own provider record.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RecordName {
    pub kind: CopyKind,
    pub key: Key,
}

impl RecordName {
    pub fn value(key: Key) -> Self {
        Self { kind: CopyKind::Value, key }
    }

    pub fn provider(key: Key) -> Self {
        Self { kind: CopyKind::Provider, key }
    }
}
