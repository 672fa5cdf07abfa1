//! Which of the peers closest to a key hold it.

use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    Failure, Key, Kind, PeerId, SignedValue,
    field::{self, failure_if, is_default, known, seconds},
};

kadscope_tap::enum_with_words! {
    /// What the peers are asked for.
    pub enum CopyKind(word) as "a kind of copy" {
        Value = "value",
        Provider = "provider",
    }
}

impl CopyKind {
    /// Returns the kind of query that asks for it.
    pub fn kind(self) -> Kind {
        match self {
            Self::Value => Kind::Copies,
            Self::Provider => Kind::ProviderCopies,
        }
    }
}

/// What the closest peers hold of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Copies {
    pub what: CopyKind,
    /// The k closest peers that responded to the lookup, and closer ones that did not; closest first, without this
    /// node.
    pub closest: Vec<HeldCopy>,
    /// Whether this node's store has it, too.
    pub here: bool,
    /// The providers that were dialed, at most a few, each with the reason if it was unreachable.
    pub providers: Vec<(PeerId, Option<Failure>)>,
}

/// What one of the closest peers holds of a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HeldCopy {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Whether it has the value, or knows a provider.
    pub has: bool,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    /// Time until the peer drops the value, if reported.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// The providers it knows, at most a few.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<PeerId>,
    /// How many more it returned.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more_providers: usize,
    /// Why it did not respond.
    #[serde(flatten, deserialize_with = "failure_if")]
    pub failure: Option<Failure>,
}

impl HeldCopy {
    /// Returns a peer that has nothing.
    pub fn none(peer: PeerId) -> Self {
        let (has, value, expires_in, providers, more_providers, failure) = Default::default();
        Self { peer, has, value, expires_in, providers, more_providers, failure }
    }

    /// Returns a peer that did not respond.
    pub fn unknown(peer: PeerId, failure: Failure) -> Self {
        Self { failure: Some(failure), ..Self::none(peer) }
    }
}

/// What one of the closest peers has, in short.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyMark {
    Has,
    /// A value other than the best one.
    HasOther,
    HasNot,
    NoAnswer,
    /// The check was canceled.
    GivenUp,
}

impl CopyMark {
    /// Returns the mark of a peer, given the best value.
    pub fn of(copy: &HeldCopy, common: Option<&[u8]>) -> Self {
        match copy {
            HeldCopy { value: Some(value), .. } if Some(value.as_slice()) != common => Self::HasOther,
            HeldCopy { has: true, .. } => Self::Has,
            HeldCopy { failure: Some(Failure::GivenUp), .. } => Self::GivenUp,
            HeldCopy { failure: Some(_), .. } => Self::NoAnswer,
            _ => Self::HasNot,
        }
    }

    /// Returns its symbol and its label.
    pub fn word(self, what: CopyKind) -> &'static str {
        match (self, what) {
            (Self::HasOther, _) => "≠ another",
            (Self::Has, CopyKind::Provider) => "■ known",
            (Self::Has, CopyKind::Value) => "■ has it",
            (Self::NoAnswer | Self::GivenUp, _) => "× no answer",
            (Self::HasNot, CopyKind::Provider) => "· none known",
            (Self::HasNot, CopyKind::Value) => "· no value",
        }
    }
}

impl Copies {
    /// Returns how many of the closest peers have it.
    pub fn held(&self) -> usize {
        self.closest.iter().filter(|copy| copy.has).count()
    }

    /// Returns how many providers were returned: at least this many if not all of them were kept.
    pub fn named_providers(&self) -> usize {
        let kept: BTreeSet<&PeerId> = self.closest.iter().flat_map(|copy| &copy.providers).collect();
        let of_one = self.closest.iter().map(|copy| copy.providers.len() + copy.more_providers).max().unwrap_or(0);
        kept.len().max(of_one)
    }

    /// Returns how many of the closest peers returned all of these providers.
    pub fn knowing_all(&self) -> usize {
        let all = self.named_providers();
        self.closest.iter().filter(|copy| copy.providers.len() + copy.more_providers >= all).count()
    }

    /// Returns how many of the closest peers responded.
    pub fn answering(&self) -> usize {
        self.closest.iter().filter(|copy| copy.failure.is_none()).count()
    }

    /// Returns the value to compare the others with: the most common one, or the closest peer's if several are. Of IPNS
    /// records, the one that is valid at this time and has the highest sequence. `None` if no peer has a value.
    pub fn best_value(&self, key: &Key, now: Option<SystemTime>) -> Option<&[u8]> {
        let values = || self.closest.iter().filter_map(|copy| copy.value.as_deref());
        let rank = |value: &[u8]| SignedValue::of(key, value).map(|signed| signed.rank(now));
        let ranked = values().map(|value| (rank(value), values().filter(|other| *other == value).count(), value));
        let best = ranked.rev().max_by_key(|(rank, count, _)| (*rank, *count)); // reversed: the first of equals wins
        best.map(|(.., value)| value)
    }
}

/// Copies in a line: peers have their rank, and unreachable providers are listed again.
#[derive(Serialize, Deserialize)]
struct CopiesFields {
    #[serde(default, deserialize_with = "known")]
    what: Option<CopyKind>,
    #[serde(default, skip_serializing_if = "is_default")]
    here: bool,
    #[serde(default)]
    closest: Vec<Ranked>,
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    providers: Vec<PeerId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unreached: Option<Vec<Unreached>>,
}

#[derive(Serialize, Deserialize)]
struct Ranked {
    #[serde(default)]
    rank: usize,
    #[serde(flatten)]
    copy: HeldCopy,
}

#[derive(Serialize, Deserialize)]
struct Unreached {
    #[serde(with = "field")]
    peer: PeerId,
    #[serde(flatten)]
    failure: Failure,
}

impl Serialize for Copies {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Self { what, closest, here, providers } = self.clone();
        let unreached =
            providers.iter().filter_map(|(peer, why)| Some(Unreached { peer: *peer, failure: why.clone()? }));
        CopiesFields {
            what: Some(what),
            here,
            closest: closest.into_iter().zip(1..).map(|(copy, rank)| Ranked { rank, copy }).collect(),
            unreached: (!providers.is_empty()).then(|| unreached.collect()),
            providers: providers.iter().map(|(peer, _)| *peer).collect(),
        }
        .serialize(to)
    }
}

impl<'de> Deserialize<'de> for Copies {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let CopiesFields { what, here, closest, providers, unreached } = CopiesFields::deserialize(from)?;
        let unreached = unreached.unwrap_or_default();
        let why = |peer| unreached.iter().find(|one| one.peer == peer).map(|one| one.failure.clone());
        Ok(Self {
            what: what.unwrap_or(CopyKind::Value),
            closest: closest.into_iter().map(|ranked| ranked.copy).collect(),
            here,
            providers: providers.into_iter().map(|peer| (peer, why(peer))).collect(),
        })
    }
}
