//! Types that describe a query: its ID, kind, cause and outcome.

use std::{fmt, ops::AddAssign};

use libp2p::{PeerId, kad::QueryStats};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::field::{self, find_by_name, invalid_value, is_default, write_word};

/// Identifies a query within a session. IDs increase in the order that queries start, and are displayed like `#7`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct QueryId(pub u64);

impl fmt::Display for QueryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

crate::enum_with_words! {
    /// The operation that a query performs.
    pub enum Kind(word) as "a kind of query" {
        /// Find the value of a key.
        Get = "get",
        /// Store a value at the closest peers.
        Put = "put",
        /// Announce to the closest peers that this node provides a key.
        Provide = "provide",
        /// Find the providers of a key.
        Providers = "providers",
        /// Find the peers closest to a key.
        Closest = "closest",
        /// Find the peers closest to a key, and request the value from each of them.
        Copies = "copies",
        /// Find the peers closest to a key, and request the providers from each of them.
        ProviderCopies = "provider_copies",
        /// Look up this node's own ID, then refresh each farther bucket.
        Bootstrap = "bootstrap",
        /// Publish one of this node's own records again. kad does this periodically.
        Republish = "republish",
        /// Copy another publisher's record to the closest peers. kad does this periodically.
        Replicate = "replicate",
        /// Announce again that this node provides a key. kad does this periodically.
        Reprovide = "reprovide",
    }
}

impl Kind {
    /// Returns whether the query sends a value or a provider record to the peers that its lookup finds.
    #[must_use]
    pub fn stores(self) -> bool {
        matches!(self, Self::Put | Self::Provide | Self::Republish | Self::Replicate | Self::Reprovide)
    }

    /// Returns whether the query follows its lookup with a request for the key to each peer that it found.
    #[must_use]
    pub fn asks_each(self) -> bool {
        matches!(self, Self::Copies | Self::ProviderCopies)
    }

    /// Returns whether the query sends a provider record. Peers do not acknowledge those.
    #[must_use]
    pub fn is_provide(self) -> bool {
        matches!(self, Self::Provide | Self::Reprovide)
    }

    /// Returns whether kad starts queries of this kind by itself, on a timer.
    #[must_use]
    pub fn is_automatic(self) -> bool {
        matches!(self, Self::Bootstrap | Self::Republish | Self::Replicate | Self::Reprovide)
    }
}

/// What started a query.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    /// The command with the given ID started the query.
    Command(u64),
    /// kad started the query by itself, for example to bootstrap, republish or replicate.
    Automatic,
}

/// How a query ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of the recorded event")]
pub struct Outcome {
    /// Whether the query ran into kad's query timeout.
    #[serde(default, skip_serializing_if = "is_default")]
    pub timed_out: bool,
    /// Whether the query ended while nothing was observing the node. In that case, no further details are known.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unseen: bool,
    /// Whether the query announced this node as a provider, but none of the recipients can use the announcement. Older
    /// recordings do not have this field.
    #[serde(rename = "unused", default, skip_serializing_if = "is_default")]
    pub is_unused: bool,
    /// Whether the query has sent nothing, because its record was removed or ran out during the lookup.
    #[serde(rename = "withdrawn", default, skip_serializing_if = "is_default")]
    pub is_withdrawn: bool,
    /// The peers that will now be sent a direct request for the key, either to count copies or because it is unclear
    /// whether they stored the value.
    #[serde(rename = "in_doubt", default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<PeerId>,
    /// The peers that the query found, closest first. Only [`Kind::Closest`] queries report them.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub closest: Vec<PeerId>,
}

/// The number of requests that a query has made, and how many of them have succeeded or failed.
#[derive(Clone, Copy, Default)]
pub(crate) struct QueryCounts {
    pub(crate) requests: u32,
    pub(crate) successes: u32,
    pub(crate) failures: u32,
}

impl AddAssign for QueryCounts {
    fn add_assign(&mut self, other: Self) {
        self.requests += other.requests;
        self.successes += other.successes;
        self.failures += other.failures;
    }
}

impl From<&QueryStats> for QueryCounts {
    fn from(stats: &QueryStats) -> Self {
        Self { requests: stats.num_requests(), successes: stats.num_successes(), failures: stats.num_failures() }
    }
}

/// Converts to the layout of [`QueryEnd::counts`](crate::QueryEnd::counts).
impl From<QueryCounts> for [u32; 3] {
    fn from(counts: QueryCounts) -> Self {
        [counts.requests, counts.successes, counts.failures]
    }
}

impl Serialize for Cause {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (code, command_id) = match self {
            Self::Command(command_id) => ("command", Some(command_id)),
            Self::Automatic => ("automatic", None),
        };
        write_word(serializer, ["cause", "n"], code, command_id)
    }
}

impl<'de> Deserialize<'de> for Cause {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            cause: String,
            #[serde(rename = "n")]
            command_id: Option<u64>,
        }

        let Fields { cause, command_id } = Fields::deserialize(deserializer)?;
        match cause.as_str() {
            "command" => command_id.map(Self::Command).ok_or_else(|| D::Error::missing_field("n")),
            "automatic" => Ok(Self::Automatic),
            other => Err(invalid_value(other, "a cause of a query")),
        }
    }
}

/// The names from the Kademlia paper, which are read but never written.
const QUERY_KINDS: [(&str, Kind); 3] = [("STORE", Kind::Put), ("FIND_VALUE", Kind::Get), ("FIND_NODE", Kind::Closest)];

pub(crate) fn deserialize_query_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Kind, D::Error> {
    let names = Kind::ALL.into_iter().map(|kind| (kind.word(), kind)).chain(QUERY_KINDS);
    field::parse(deserializer, "a kind of query", |text| find_by_name(names, text))
}
