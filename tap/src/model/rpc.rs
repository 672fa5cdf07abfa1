//! Types that describe a Kademlia request and its progress.

use std::borrow::Cow;

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{
    failure::deserialize_optional_failure,
    field::{self, find_by_name, invalid_value, is_default, write_word},
};
use crate::{Failure, Key, QueryId};

crate::enum_with_words! {
    /// The direction of a connection or a message.
    pub enum Direction(word) as "a direction" {
        /// From the remote peer to this node.
        In = "in",
        /// From this node to the remote peer.
        Out = "out",
    }
}

crate::enum_with_words! {
    /// The message types defined by the libp2p kad-dht specification.
    pub enum RpcKind(word) as "a kind of message" {
        /// Requests the closest peers.
        FindNode = "FIND_NODE",
        /// Requests a value and the closest peers.
        GetValue = "GET_VALUE",
        /// Stores a value.
        PutValue = "PUT_VALUE",
        /// Requests providers and the closest peers.
        GetProviders = "GET_PROVIDERS",
        /// Announces a provider. This message has no response.
        AddProvider = "ADD_PROVIDER",
    }
}

/// The stage that a request has reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Phase {
    /// The request is waiting for a connection to be opened.
    Dialing,
    /// The request was sent or received.
    Asked {
        /// Whether the request was previously reported as [`Phase::Dialing`].
        after_dial: bool,
    },
    /// The response arrived.
    Answered {
        /// The closer peers and providers in the response.
        closer: Vec<PeerId>,
        /// The number of those peers that have no dialable address.
        unroutable: usize,
    },
    /// The request failed.
    Failed { failure: Failure },
    /// kad dropped the request without sending it, because its connection had closed or was not open yet.
    NotSent,
}

/// The outcome of a request at the node that handled it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Reply {
    /// The response contained the value.
    Value,
    /// The response contained this many providers.
    Providers(usize),
    /// The response contained this many closer peers, and nothing else.
    Closer(usize),
    /// The record was stored.
    Stored,
    /// The store rejected the record, and no response was sent.
    Refused,
    /// Nothing was stored, even if the request was acknowledged. This happens if the record has expired, names this
    /// node as its publisher, or names a provider other than the sender.
    Ignored,
    /// kad passed the record on to the program, which decides whether to store it.
    Passed,
}

impl Reply {
    /// Returns the code that identifies this reply in recordings.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Value => "value",
            Self::Providers(_) => "providers",
            Self::Closer(_) => "closer",
            Self::Stored => "stored",
            Self::Refused => "refused",
            Self::Ignored => "ignored",
            Self::Passed => "passed",
        }
    }

    /// Returns the number of peers in the response, if it lists peers.
    #[must_use]
    pub fn count(self) -> Option<usize> {
        match self {
            Self::Providers(count) | Self::Closer(count) => Some(count),
            Self::Value | Self::Stored | Self::Refused | Self::Ignored | Self::Passed => None,
        }
    }

    /// Parses a code returned by [`word`](Self::word). `count` is ignored unless the reply lists peers.
    #[must_use]
    pub fn from_word(word: &str, count: usize) -> Option<Self> {
        match word {
            "value" => Some(Self::Value),
            "providers" => Some(Self::Providers(count)),
            "closer" => Some(Self::Closer(count)),
            "stored" => Some(Self::Stored),
            "refused" => Some(Self::Refused),
            "ignored" => Some(Self::Ignored),
            "passed" => Some(Self::Passed),
            _ => None,
        }
    }
}

/// A Kademlia message that this node sent or received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rpc {
    pub direction: Direction,
    pub kind: RpcKind,
    pub phase: Phase,
    pub peer: PeerId,
    /// The requested key. It can be missing when a response is reported.
    pub key: Option<Key>,
    /// The local query that made the request. This is `None` for incoming and direct requests.
    pub query: Option<QueryId>,
    /// Whether this happened after the query had ended.
    pub late: bool,
    /// For an incoming request, this is how the local node responded. For an outgoing request, it is set only if the
    /// peer returned a value or providers. Older recordings do not have this field.
    pub reply: Option<Reply>,
}

impl Rpc {
    /// Returns whether this is a direct request to a single peer, rather than part of a query.
    #[must_use]
    pub fn is_direct(&self) -> bool {
        self.direction == Direction::Out && self.query.is_none()
    }

    /// Returns whether this is a `FIND_NODE` request whose target is `peer`.
    #[must_use]
    pub fn is_about(&self, peer: &PeerId) -> bool {
        self.kind == RpcKind::FindNode && self.key.as_ref().is_some_and(|key| key.bytes() == peer.to_bytes())
    }
}

impl Serialize for Reply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_word(serializer, ["answer", "count"], self.word(), self.count())
    }
}

/// Deserializes the flattened fields of a reply. Returns `None` if they are absent, as in older recordings, or if the
/// code is from a later version.
pub(crate) fn deserialize_optional_reply<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Reply>, D::Error> {
    #[derive(Deserialize)]
    struct Fields<'a> {
        #[serde(borrow)]
        answer: Option<Cow<'a, str>>,
        #[serde(default)]
        count: usize,
    }

    let Fields { answer, count } = Fields::deserialize(deserializer)?;
    Ok(answer.and_then(|answer| Reply::from_word(&answer, count)))
}

/// The serialized form of an [`Rpc`]. [`Phase`] cannot simply be flattened, because the format puts `peer` between the
/// name of the phase and its fields.
#[derive(Serialize, Deserialize)]
struct Line<'a> {
    direction: Direction,
    #[serde(deserialize_with = "deserialize_rpc_kind")]
    kind: RpcKind,
    #[serde(borrow)]
    phase: Cow<'a, str>,
    #[serde(with = "field")]
    peer: PeerId,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Key>,
    #[serde(skip_serializing_if = "Option::is_none")]
    query: Option<QueryId>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    cause: Option<&'static str>,
    #[serde(default, skip_serializing_if = "is_default")]
    after_dial: bool,
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    closer: Option<Vec<PeerId>>,
    #[serde(default, skip_serializing_if = "is_default")]
    unroutable: usize,
    #[serde(flatten, deserialize_with = "deserialize_optional_failure")]
    failure: Option<Failure>,
    #[serde(flatten, deserialize_with = "deserialize_optional_reply")]
    reply: Option<Reply>,
    #[serde(default, skip_serializing_if = "is_default")]
    late: bool,
}

impl Serialize for Rpc {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let phase_name = match self.phase {
            Phase::Dialing => "dialing",
            Phase::Asked { .. } => "asked",
            Phase::Answered { .. } => "answered",
            Phase::Failed { .. } => "failed",
            Phase::NotSent => "not_sent",
        };
        let mut line = Line {
            direction: self.direction,
            kind: self.kind,
            phase: phase_name.into(),
            peer: self.peer,
            key: self.key.clone(),
            query: self.query,
            cause: self.is_direct().then_some("asked"),
            after_dial: false,
            closer: None,
            unroutable: 0,
            failure: None,
            reply: self.reply,
            late: self.late,
        };

        match &self.phase {
            Phase::Asked { after_dial } => line.after_dial = *after_dial,
            Phase::Answered { closer, unroutable } => {
                line.closer = Some(closer.clone());
                line.unroutable = *unroutable;
            }
            Phase::Failed { failure } => line.failure = Some(failure.clone()),
            Phase::Dialing | Phase::NotSent => {}
        }
        line.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Rpc {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let line = Line::deserialize(deserializer)?;
        let phase = match line.phase.as_ref() {
            "dialing" => Phase::Dialing,
            "asked" => Phase::Asked { after_dial: line.after_dial },
            "answered" => Phase::Answered { closer: line.closer.unwrap_or_default(), unroutable: line.unroutable },
            "failed" => Phase::Failed { failure: line.failure.ok_or_else(|| D::Error::missing_field("reason"))? },
            "not_sent" => Phase::NotSent,
            other => return Err(invalid_value(other, "a phase of a message")),
        };

        Ok(Self {
            direction: line.direction,
            kind: line.kind,
            phase,
            peer: line.peer,
            key: line.key,
            query: line.query,
            late: line.late,
            reply: line.reply,
        })
    }
}

/// The names from the Kademlia paper, which are read but never written.
const RPC_KINDS: [(&str, RpcKind); 2] = [("STORE", RpcKind::PutValue), ("FIND_VALUE", RpcKind::GetValue)];

pub(crate) fn deserialize_rpc_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<RpcKind, D::Error> {
    let names = RpcKind::ALL.into_iter().map(|kind| (kind.word(), kind)).chain(RPC_KINDS);
    field::parse(deserializer, "a kind of message", |text| find_by_name(names, text))
}
