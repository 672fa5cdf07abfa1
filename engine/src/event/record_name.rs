//! The two kinds of record, and how one that this node is responsible for is identified.

use crate::dht::{Key, Kind};

kadscope_tap::enum_with_words! {
    /// The kind of record that a node can hold for a key.
    pub enum RecordKind(word) as "a kind of copy" {
        Value = "value",
        Provider = "provider",
    }
}

impl RecordKind {
    /// Returns the kind of record that a query of this kind concerns.
    pub fn for_query(kind: Kind) -> Self {
        match kind {
            Kind::Provide | Kind::Providers | Kind::ProviderCopies | Kind::Reprovide => Self::Provider,
            Kind::Get
            | Kind::Put
            | Kind::Copies
            | Kind::Closest
            | Kind::Bootstrap
            | Kind::Republish
            | Kind::Replicate => Self::Value,
        }
    }

    /// Returns the kind of query that checks for this kind of record.
    pub fn query_kind(self) -> Kind {
        match self {
            Self::Value => Kind::Copies,
            Self::Provider => Kind::ProviderCopies,
        }
    }
}

/// The value that this node holds for a key, or its own provider record.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RecordName {
    pub kind: RecordKind,
    pub key: Key,
}

impl RecordName {
    pub fn value(key: Key) -> Self {
        Self { kind: RecordKind::Value, key }
    }

    pub fn provider(key: Key) -> Self {
        Self { kind: RecordKind::Provider, key }
    }
}
