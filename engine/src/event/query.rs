//! Query data that only kadscope's own nodes report: quorums, store checks and the ground truth of a demo network.

use std::num::NonZeroUsize;

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::dht::field;

/// The result of asking a peer whether it stored a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum StoreCheck {
    /// The peer holds the value.
    Same,
    /// The peer holds a different value for the key.
    Different,
    /// The peer holds no value for the key.
    Missing,
    /// The peer did not respond.
    Unknown,
}

impl StoreCheck {
    pub const ALL: [Self; 4] = [Self::Same, Self::Different, Self::Missing, Self::Unknown];
}

/// The actual state of a key at the end of a query. Only a demo network knows it, because it runs all the nodes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
pub struct GroundTruth {
    /// Up to k running nodes closest to the key, sorted by distance. The querying node is excluded, because libp2p-kad
    /// never returns it.
    #[serde(default, with = "field")]
    pub closest: Vec<PeerId>,
    /// The running nodes that hold the record (a provider record for `provide` and `providers`), sorted by distance.
    /// The list may include the querying node.
    #[serde(default, with = "field")]
    pub holders: Vec<PeerId>,
    /// External peers, whose IDs are known but whose records are not.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub guests: Vec<PeerId>,
    /// The closest nodes that started after the record was first stored. Only `copies` queries fill this in.
    #[serde(rename = "later", default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub late_joiners: Vec<PeerId>,
    /// The running nodes that list the querying node as a provider. This is `None` for queries about values, and in
    /// older recordings.
    #[serde(rename = "knowing", default, with = "field", skip_serializing_if = "Option::is_none")]
    pub provider_holders: Option<Vec<PeerId>>,
    /// The names of the nodes that publish a value for the key, earliest first, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publishers: Vec<String>,
    /// The names of the node that publishes the value, and of the node whose own value it replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<(String, String)>,
    /// The chosen IDs of the nodes in `publishers` or `replaced`, of which only one is ever set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publisher_ids: Vec<String>,
    /// The providers that have stopped. Other nodes keep returning them until their records expire.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<PeerId>,
    /// Whether the record was stored, but all nodes that held it have stopped.
    #[serde(rename = "lost", default, skip_serializing_if = "field::is_default")]
    pub is_lost: bool,
    /// The number of nodes that cannot be dialed, and are therefore in no routing table.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub unreachable: u32,
    /// The peers that responded to the query with lies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lying: Option<Box<LyingPeers>>,
    /// The queried peers, holders and closest nodes that a partition separates from the querying node.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub cut_off: Vec<PeerId>,
    /// The share of packets that the network loses.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub loss_percent: u8,
}

/// Peers that acknowledge records without storing them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
#[serde(default)]
pub struct LyingPeers {
    /// Peers that hide a particular key.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub sybils: Vec<PeerId>,
    /// Peers that lie about every key.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub liars: Vec<PeerId>,
}

/// The number of matching responses or acknowledgments that a query needs, relative to the replication factor k.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Quorum {
    One,
    /// More than half of k.
    Majority,
    /// All k peers.
    All,
    /// A fixed number, capped at k.
    #[strum(to_string = "{0}")]
    N(NonZeroUsize),
}

impl Quorum {
    /// Returns the required number of peers for the replication factor `k`.
    pub fn required_count(self, k: NonZeroUsize) -> NonZeroUsize {
        match self {
            Self::One => NonZeroUsize::MIN,
            Self::Majority => NonZeroUsize::MIN.saturating_add(k.get() / 2),
            Self::All => k,
            Self::N(count) => count.min(k),
        }
    }
}

impl Serialize for Quorum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Quorum {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        field::parse(deserializer, "a quorum", |text| match text {
            "one" => Some(Self::One),
            "majority" => Some(Self::Majority),
            "all" => Some(Self::All),
            number => number.parse().map(Self::N).ok(),
        })
    }
}

/// Serializes store checks as one list of peers per result.
pub(crate) mod store_checks {
    use super::{Deserialize, Deserializer, PeerId, Serialize, Serializer, StoreCheck, field};

    #[derive(Serialize, Deserialize, Default)]
    #[serde(default)]
    struct PeersByResult {
        #[serde(with = "field")]
        same: Vec<PeerId>,
        #[serde(with = "field")]
        other: Vec<PeerId>,
        #[serde(with = "field")]
        nothing: Vec<PeerId>,
        #[serde(with = "field")]
        unknown: Vec<PeerId>,
    }

    pub(in crate::event) fn serialize<S: Serializer>(
        checks: &[(PeerId, StoreCheck)],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let mut lists = PeersByResult::default();
        for &(peer, result) in checks {
            match result {
                StoreCheck::Same => lists.same.push(peer),
                StoreCheck::Different => lists.other.push(peer),
                StoreCheck::Missing => lists.nothing.push(peer),
                StoreCheck::Unknown => lists.unknown.push(peer),
            }
        }
        lists.serialize(serializer)
    }

    pub(in crate::event) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<(PeerId, StoreCheck)>, D::Error> {
        let PeersByResult { same, other, nothing, unknown } = PeersByResult::deserialize(deserializer)?;

        let mut checks = Vec::new();
        for (result, peers) in StoreCheck::ALL.into_iter().zip([same, other, nothing, unknown]) {
            checks.extend(peers.into_iter().map(|peer| (peer, result)));
        }
        Ok(checks)
    }
}
