//! What kadscope knows of a query beyond what any node reports: its quorum, which peers stored a value, and the truth.

use std::num::NonZeroUsize;

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::field;

/// What a peer responds when it is asked whether it keeps a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum StoreCheck {
    /// It has this value.
    Same,
    /// It has another value of the key.
    Other,
    /// It has no value.
    Nothing,
    /// It did not respond.
    Unknown,
}

impl StoreCheck {
    pub const ALL: [Self; 4] = [Self::Same, Self::Other, Self::Nothing, Self::Unknown];
}

/// The actual state of a key at the end of a query. Only a demo network knows it, because it runs all the nodes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
pub struct Truth {
    /// The running nodes closest to the key, closest first: at most k, without the node that ran the query, which kad
    /// never returns.
    #[serde(default, with = "field")]
    pub closest: Vec<PeerId>,
    /// The running nodes that hold the record (for `provide` and `providers`: a provider record), closest first. May
    /// include the node that ran the query.
    #[serde(default, with = "field")]
    pub holders: Vec<PeerId>,
    /// Guests: their peer IDs are known, but not their records.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub guests: Vec<PeerId>,
    /// If copies are counted: those of the closest that started after the record was first stored.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub later: Vec<PeerId>,
    /// The running nodes that know the node that ran the query as a provider. `None` if it is about a value, and in older
    /// recordings.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub knowing: Option<Vec<PeerId>>,
    /// If several nodes publish a value for the key: their names, the first one first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publishers: Vec<String>,
    /// The node that publishes the value, and the one whose own value it has replaced: their names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<(String, String)>,
    /// The providers of the key that have stopped: others still return them until their records expire.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<PeerId>,
    /// Whether nodes held the record, and all of them have stopped.
    #[serde(rename = "lost", default, skip_serializing_if = "field::is_default")]
    pub is_lost: bool,
    /// The number of nodes that cannot be dialed, so that no table has them.
    #[serde(default, skip_serializing_if = "field::is_default")]
    pub unreachable: u32,
    /// The peers that responded to the query, and lied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lying: Option<Box<LyingPeers>>,
}

/// Peers that confirm what is stored, and keep nothing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, Default)]
#[serde(default)]
pub struct LyingPeers {
    /// They hide a key.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub sybils: Vec<PeerId>,
    /// They lie about all keys.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub liars: Vec<PeerId>,
}

/// How many equal responses or acknowledgments make a success, relative to the replication factor k.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Quorum {
    One,
    /// More than half of k.
    Majority,
    /// All k.
    All,
    /// This many, at most k.
    #[strum(to_string = "{0}")]
    N(NonZeroUsize),
}

impl Quorum {
    /// Returns the number for this k.
    pub fn of(self, k: NonZeroUsize) -> NonZeroUsize {
        match self {
            Self::One => NonZeroUsize::MIN,
            Self::Majority => NonZeroUsize::MIN.saturating_add(k.get() / 2),
            Self::All => k,
            Self::N(n) => n.min(k),
        }
    }
}

impl Serialize for Quorum {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Quorum {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        field::parse(from, "a quorum", |text| match text {
            "one" => Some(Self::One),
            "majority" => Some(Self::Majority),
            "all" => Some(Self::All),
            number => number.parse().map(Self::N).ok(),
        })
    }
}

/// Checks in a line: a list of peers for each result.
pub(super) mod held {
    use super::{Deserialize, Deserializer, PeerId, Serialize, Serializer, StoreCheck, field};

    #[derive(Serialize, Deserialize, Default)]
    #[serde(default)]
    struct Fields {
        #[serde(with = "field")]
        same: Vec<PeerId>,
        #[serde(with = "field")]
        other: Vec<PeerId>,
        #[serde(with = "field")]
        nothing: Vec<PeerId>,
        #[serde(with = "field")]
        unknown: Vec<PeerId>,
    }

    pub(in crate::dht) fn serialize<S: Serializer>(held: &[(PeerId, StoreCheck)], to: S) -> Result<S::Ok, S::Error> {
        let [same, other, nothing, unknown] =
            StoreCheck::ALL.map(|one| held.iter().filter(|(_, held)| *held == one).map(|(peer, _)| *peer).collect());
        Fields { same, other, nothing, unknown }.serialize(to)
    }

    pub(in crate::dht) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<(PeerId, StoreCheck)>, D::Error> {
        let Fields { same, other, nothing, unknown } = Fields::deserialize(from)?;
        let lists = StoreCheck::ALL.into_iter().zip([same, other, nothing, unknown]);
        Ok(lists.flat_map(|(held, peers)| peers.into_iter().map(move |peer| (peer, held))).collect())
    }
}
