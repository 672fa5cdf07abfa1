//! A query: its purpose, its cause and its outcome.

use std::fmt;

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::field::{self, is_default, write_word, wrong};

/// The number of a query in the session, in order of start; shown as `#7`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct QueryId(pub u64);

impl fmt::Display for QueryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

crate::enum_with_words! {
    /// The purpose of a query.
    pub enum Kind(word) as "a kind of query" {
        Get = "get",
        /// Store a value at the closest peers.
        Put = "put",
        /// Announce to the closest peers that this node provides a key.
        Provide = "provide",
        /// Find the providers of a key.
        Providers = "providers",
        /// Find the peers closest to a key.
        Closest = "closest",
        /// Find the peers closest to a key, and ask each of them for its value.
        Copies = "copies",
        /// Find the peers closest to a key, and ask each of them for its providers.
        ProviderCopies = "provider_copies",
        /// Look up this node's own ID, then refresh each farther bucket.
        Bootstrap = "bootstrap",
        /// Store a record of this node again, on kad's timer.
        Republish = "republish",
        /// Copy a record held for other peers to the closest peers, on kad's timer.
        Replicate = "replicate",
        /// Announce again that this node provides a key, on kad's timer.
        Reprovide = "reprovide",
    }
}

impl Kind {
    /// Returns whether it sends a value or a provider record to the peers that its lookup finds.
    #[must_use]
    pub fn stores(self) -> bool {
        matches!(self, Self::Put | Self::Provide | Self::Republish | Self::Replicate | Self::Reprovide)
    }

    /// Returns whether it then asks each of the peers that its lookup finds for the key.
    #[must_use]
    pub fn asks_each(self) -> bool {
        matches!(self, Self::Copies | Self::ProviderCopies)
    }

    /// Returns whether it sends a provider record, which has no response.
    #[must_use]
    pub fn is_provide(self) -> bool {
        matches!(self, Self::Provide | Self::Reprovide)
    }

    /// Returns whether kad starts such queries by itself, on its timers.
    #[must_use]
    pub fn is_automatic(self) -> bool {
        matches!(self, Self::Bootstrap | Self::Republish | Self::Replicate | Self::Reprovide)
    }
}

/// What started a query.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    /// The command with this number.
    Command(u64),
    /// kad itself: bootstrap, republish, replicate.
    Automatic,
}

/// How a query ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
pub struct Outcome {
    #[serde(default, skip_serializing_if = "is_default")]
    pub timed_out: bool,
    /// Whether it ended while the node had no observer. Nothing else is known of it then.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unseen: bool,
    /// Whether it announced this node as a provider, but no peer that received the announcement can use it. Older
    /// recordings lack it.
    #[serde(rename = "unused", default, skip_serializing_if = "is_default")]
    pub is_unused: bool,
    /// Peers that are now asked for the key one by one: to count copies, or because it is unclear whether they stored
    /// the value.
    #[serde(rename = "in_doubt", default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<PeerId>,
    /// The closest peers it found, closest first. Only `closest` reports them.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub closest: Vec<PeerId>,
}

impl Serialize for Cause {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Command(n) => write_word(to, ["cause", "n"], "command", Some(n)),
            Self::Automatic => write_word(to, ["cause", "n"], "automatic", None::<u64>),
        }
    }
}

impl<'de> Deserialize<'de> for Cause {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            cause: String,
            n: Option<u64>,
        }
        let Fields { cause, n } = Fields::deserialize(from)?;
        match &*cause {
            "command" => n.map(Self::Command).ok_or_else(|| D::Error::missing_field("n")),
            "automatic" => Ok(Self::Automatic),
            other => Err(wrong(other, "a cause of a query")),
        }
    }
}
