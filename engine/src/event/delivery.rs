//! What a store has done with a value that a peer sent.

use serde::{Deserialize, Serialize};

use crate::dht::{Digest, Key, PeerId, field};

kadscope_tap::enum_with_words! {
    /// Why a peer has sent a value.
    pub enum Delivery(word) as "a kind of delivery" {
        /// Its publisher has put or renewed it.
        Put = "put",
        /// Another holder has passed it on with `PUT_VALUE`.
        Replication = "replicated",
        /// A comparison of versions has moved it.
        Handover = "handover",
    }
}

kadscope_tap::enum_with_words! {
    /// What a store has done with a value.
    pub enum StoreOutcome(word) as "an outcome in the store" {
        Stored = "stored",
        /// The value has taken the place of a different one.
        Replaced = "replaced",
        /// The store already had the same value.
        Held = "held",
        /// The node has kept a different value, which it had put itself.
        KeptOwn = "kept_own",
        /// The node has kept a different value.
        KeptOther = "kept_other",
        /// The node holds no value under the key.
        Declined = "declined",
    }
}

impl StoreOutcome {
    /// Returns whether the store has the value now.
    pub fn is_stored(self) -> bool {
        matches!(self, Self::Stored | Self::Replaced | Self::Held)
    }
}

/// A value that a peer has sent to this node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Arrival {
    pub key: Key,
    #[serde(with = "field")]
    pub from: PeerId,
    #[serde(rename = "how")]
    pub delivery: Delivery,
    pub digest: Digest,
    /// The beginning of the value as text, unless it is a signed record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
    pub outcome: StoreOutcome,
}

/// A peer's reply to the version that followed a `PUT_VALUE` of this node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Receipt {
    pub key: Key,
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The value that was sent.
    pub digest: Digest,
    /// The value that the peer holds now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holds: Option<Digest>,
}
