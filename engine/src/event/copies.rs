//! Results of the `copies` command, which checks which of the peers closest to a key hold a record for it.

use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    provider_check::{ProviderCheck, ProviderStatus, provider_dial_limit},
    record_name::RecordKind,
};
use crate::{
    dht::{
        Failure, Key, PeerId,
        field::{self, deserialize_if_known, deserialize_optional_failure, is_default, seconds},
        newest::{self, ChosenValue, ValueCopy},
    },
    format::inflect,
};

/// The records that the closest peers hold for a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CopyReport {
    pub kind: RecordKind,
    /// The k closest peers that responded to the lookup, plus those that did not and are closer or among the k
    /// closest. The list is sorted by distance and excludes the local node.
    pub closest: Vec<PeerCopy>,
    /// Whether the local store also holds the record.
    pub is_stored_locally: bool,
    /// The few providers that were dialed, each with the failure if it was unreachable.
    pub providers: Vec<(PeerId, Option<Failure>)>,
    /// The details for each of `providers`. Older recordings have none.
    pub checks: Vec<ProviderCheck>,
    /// Whether the command fails unless a provider was reached.
    pub needs_reachable: bool,
    /// What `get` would choose among different values. Demo nodes and older recordings do not report it.
    pub chosen: Option<ChosenValue>,
}

/// The record that one of the closest peers holds for a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PeerCopy {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// Whether the peer holds the value or knows a provider.
    #[serde(rename = "has")]
    pub has_record: bool,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub value: Option<Vec<u8>>,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    pub publisher: Option<PeerId>,
    /// The time until the value expires at the peer, if the peer reported it.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<Duration>,
    /// The first few providers that the peer returned.
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<PeerId>,
    /// The number of providers that the peer returned beyond those in `providers`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more_providers: usize,
    /// Whether the peer accepted no new connection, and responded on the node's own. Its response then omits this node.
    #[serde(rename = "open_connection", default, skip_serializing_if = "is_default")]
    pub used_open_connection: bool,
    /// The reason why the peer did not respond.
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    pub failure: Option<Failure>,
}

impl PeerCopy {
    /// Creates the entry for a peer that holds no record.
    pub fn empty(peer: PeerId) -> Self {
        Self {
            peer,
            has_record: false,
            value: None,
            publisher: None,
            expires_in: None,
            providers: Vec::new(),
            more_providers: 0,
            used_open_connection: false,
            failure: None,
        }
    }

    /// Creates the entry for a peer that did not respond.
    pub fn failed(peer: PeerId, failure: Failure) -> Self {
        Self { failure: Some(failure), ..Self::empty(peer) }
    }

    /// Returns the number of providers that the peer returned, including those that were not stored.
    pub fn provider_count(&self) -> usize {
        self.providers.len().saturating_add(self.more_providers)
    }
}

/// A summary of what one of the closest peers holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyStatus {
    Has,
    /// The peer holds a value other than the best one.
    HasOther,
    HasNot,
    NoAnswer,
    /// The check was canceled.
    GivenUp,
}

impl CopyStatus {
    /// Classifies a peer's response by comparing it with the best value.
    pub fn classify(copy: &PeerCopy, best_value: Option<&[u8]>) -> Self {
        match copy {
            PeerCopy { value: Some(value), .. } if Some(value.as_slice()) != best_value => Self::HasOther,
            PeerCopy { has_record: true, .. } => Self::Has,
            PeerCopy { failure: Some(Failure::GivenUp), .. } => Self::GivenUp,
            PeerCopy { failure: Some(_), .. } => Self::NoAnswer,
            _ => Self::HasNot,
        }
    }

    /// Returns a symbol followed by a short label.
    pub fn label(self, kind: RecordKind) -> &'static str {
        match (self, kind) {
            (Self::HasOther, _) => "≠ another",
            (Self::Has, RecordKind::Provider) => "■ known",
            (Self::Has, RecordKind::Value) => "■ has it",
            (Self::NoAnswer | Self::GivenUp, _) => "× no answer",
            (Self::HasNot, RecordKind::Provider) => "· returned none",
            (Self::HasNot, RecordKind::Value) => "· no value",
        }
    }
}

impl CopyReport {
    /// Creates a report in which no provider was dialed.
    pub fn new(kind: RecordKind, closest: Vec<PeerCopy>, is_stored_locally: bool) -> Self {
        Self {
            kind,
            closest,
            is_stored_locally,
            providers: Vec::new(),
            checks: Vec::new(),
            needs_reachable: false,
            chosen: None,
        }
    }

    #[must_use]
    pub fn with_checks(self, checks: Vec<ProviderCheck>) -> Self {
        let providers = checks.iter().map(|check| (check.peer, check.direct_failure())).collect();
        Self { providers, checks, ..self }
    }

    /// Returns the result for each of `providers`, also if the report has no details.
    pub fn provider_checks(&self, local_peer: &PeerId) -> Vec<ProviderCheck> {
        if !self.checks.is_empty() {
            return self.checks.clone();
        }
        let to_check = |(peer, failure): &(PeerId, Option<Failure>)| match failure {
            Some(failure) => ProviderCheck::from_failure(*peer, failure.clone()),
            None if peer == local_peer => ProviderCheck::new(*peer, ProviderStatus::ThisNode),
            None => ProviderCheck::new(*peer, ProviderStatus::Reached),
        };
        self.providers.iter().map(to_check).collect()
    }

    /// Says how many providers were not dialed, if any.
    pub fn describe_excess_providers(&self) -> Option<String> {
        let count = self.distinct_provider_count().saturating_sub(self.providers.len());
        let verb = inflect(count, "was", "were");
        let limit = provider_dial_limit(self.needs_reachable);
        let reason = if self.providers.len() < limit { String::new() } else { format!(" (the limit is {limit})") };
        (count > 0).then(|| format!("{count} more {verb} not dialed{reason}"))
    }

    /// Returns how many of the closest peers hold the record.
    pub fn holder_count(&self) -> usize {
        self.closest.iter().filter(|copy| copy.has_record).count()
    }

    /// Returns the number of distinct providers that the peers returned. This is a lower bound if any list was
    /// truncated.
    pub fn distinct_provider_count(&self) -> usize {
        let distinct: BTreeSet<&PeerId> = self.closest.iter().flat_map(|copy| &copy.providers).collect();
        let longest_list = self.closest.iter().map(PeerCopy::provider_count).max().unwrap_or(0);
        distinct.len().max(longest_list)
    }

    /// Returns how many of the closest peers returned every known provider.
    pub fn peers_with_all_providers(&self) -> usize {
        let total = self.distinct_provider_count();
        self.closest.iter().filter(|copy| copy.provider_count() >= total).count()
    }

    /// Returns how many of the closest peers responded.
    pub fn response_count(&self) -> usize {
        self.closest.iter().filter(|copy| copy.failure.is_none()).count()
    }

    /// Returns the value against which the others are compared, or `None` if no peer holds a value.
    ///
    /// Unless the node has chosen one, ties go to the closest peer.
    pub fn best_value(&self, key: &Key, now: Option<SystemTime>) -> Option<&[u8]> {
        if let Some(chosen) = &self.chosen {
            return Some(&chosen.value);
        }
        let copies: Vec<_> = self.closest.iter().filter_map(|copy| copy.value.as_deref().map(ValueCopy::new)).collect();
        newest::choose(key, &copies, 1, now).map(|choice| choice.value)
    }
}

/// The serialized form of a report. It adds the rank of each peer, and lists unreachable providers separately.
#[derive(Serialize, Deserialize)]
struct SerializedCopies {
    #[serde(default, deserialize_with = "deserialize_if_known")]
    what: Option<RecordKind>,
    #[serde(default, skip_serializing_if = "is_default")]
    here: bool,
    #[serde(default)]
    closest: Vec<RankedCopy>,
    #[serde(default, with = "field", skip_serializing_if = "Vec::is_empty")]
    providers: Vec<PeerId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unreached: Option<Vec<UnreachableProvider>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    checks: Vec<ProviderCheck>,
    #[serde(default, skip_serializing_if = "is_default")]
    needs_reachable: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    chosen: Option<ChosenValue>,
}

#[derive(Serialize, Deserialize)]
struct RankedCopy {
    #[serde(default)]
    rank: usize,
    #[serde(flatten)]
    copy: PeerCopy,
}

#[derive(Serialize, Deserialize)]
struct UnreachableProvider {
    #[serde(with = "field")]
    peer: PeerId,
    #[serde(flatten)]
    failure: Failure,
}

impl Serialize for CopyReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let closest = self.closest.iter().cloned().zip(1..).map(|(copy, rank)| RankedCopy { rank, copy }).collect();

        let mut providers = Vec::new();
        let mut unreached = Vec::new();
        for (peer, failure) in &self.providers {
            providers.push(*peer);
            if let Some(failure) = failure {
                unreached.push(UnreachableProvider { peer: *peer, failure: failure.clone() });
            }
        }
        let unreached = if providers.is_empty() { None } else { Some(unreached) };

        SerializedCopies {
            what: Some(self.kind),
            here: self.is_stored_locally,
            closest,
            providers,
            unreached,
            checks: self.checks.clone(),
            needs_reachable: self.needs_reachable,
            chosen: self.chosen.clone(),
        }
        .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CopyReport {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let serialized = SerializedCopies::deserialize(deserializer)?;
        let unreached = serialized.unreached.unwrap_or_default();
        let find_failure =
            |peer| unreached.iter().find(|provider| provider.peer == peer).map(|provider| provider.failure.clone());

        Ok(Self {
            kind: serialized.what.unwrap_or(RecordKind::Value),
            closest: serialized.closest.into_iter().map(|ranked| ranked.copy).collect(),
            is_stored_locally: serialized.here,
            providers: serialized.providers.into_iter().map(|peer| (peer, find_failure(peer))).collect(),
            checks: serialized.checks,
            needs_reachable: serialized.needs_reachable,
            chosen: serialized.chosen,
        })
    }
}
