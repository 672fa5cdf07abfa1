//! What happens to the copies of the record that a demo network follows: that of the last typed query.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::RecordKind;
use crate::dht::{Key, PeerId, field};

kadscope_tap::enum_with_words! {
    /// Why copies have changed.
    pub enum CopyCause(word) as "a cause of a change to a copy" {
        /// The network begins to follow the record, and lists all of its copies.
        Followed = "followed",
        /// A `put` or `provide` was typed.
        Put = "put",
        Republish = "republish",
        Replication = "replication",
        Handover = "handover",
        Expiry = "expiry",
        Removal = "removal",
        Stop = "stop",
        /// A node without a copy has joined among the k closest.
        Join = "join",
        /// A holder has begun or ceased to lie.
        Role = "role",
    }
}

kadscope_tap::enum_with_words! {
    /// What has become of a copy.
    pub enum CopyEffect(word) as "a change to a copy" {
        New = "new",
        Replaced = "replaced",
        Renewed = "renewed",
        Shortened = "shortened",
        Unchanged = "unchanged",
        /// The node has no copy now.
        Gone = "gone",
    }
}

/// Some copies of one record that have changed for one reason.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CopyChanges {
    pub key: Key,
    pub kind: RecordKind,
    pub cause: CopyCause,
    /// The sender of the record.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub from: Option<PeerId>,
    /// A number that is the same for all copies that a demo node has sent in one query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<u64>,
    pub copies: Vec<ChangedCopy>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChangedCopy {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The provider that a provider record names.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub provider: Option<PeerId>,
    pub effect: CopyEffect,
    /// Whether the node publishes the value, or is the provider.
    #[serde(rename = "publisher", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_publisher: bool,
    #[serde(default, with = "field::seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// A number that is the same for equal values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<u32>,
    /// The beginning of the value as text, unless it is a signed record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
}
