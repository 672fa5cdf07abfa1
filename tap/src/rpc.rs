//! A Kademlia message as the tap sees it: its peer, its key, and how far it got.

use std::borrow::Cow;

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{
    Direction, Failure, Key, QueryId,
    failure::failure_if,
    field::{self, is_default, write_word, wrong},
};

crate::enum_with_words! {
    /// The messages of the libp2p kad-dht specification.
    pub enum RpcKind(word) as "a kind of message" {
        /// Requests the closest peers.
        FindNode = "FIND_NODE",
        /// Requests a value and the closest peers.
        GetValue = "GET_VALUE",
        /// Stores a value.
        PutValue = "PUT_VALUE",
        /// Requests providers and the closest peers.
        GetProviders = "GET_PROVIDERS",
        /// Announces a provider. It has no response.
        AddProvider = "ADD_PROVIDER",
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Phase {
    /// A connection is being opened for it.
    Dialing,
    /// The request was sent or received.
    Asked {
        /// Whether it was reported as `Dialing` before.
        after_dial: bool,
    },
    /// The response arrived.
    Answered {
        /// The closer peers and providers in the response.
        closer: Vec<PeerId>,
        /// How many of them have no address that can be dialed.
        unroutable: usize,
    },
    Failed {
        failure: Failure,
    },
    /// kad dropped it before sending it: the connection had closed.
    NotSent,
}

/// This node's response to an incoming request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Reply {
    Value,
    Providers(usize),
    /// Closer peers, and nothing else.
    Closer(usize),
    Stored,
    /// None: the store refused the record.
    Refused,
    /// Nothing was stored, even if the request was acknowledged: the record has expired, names this node as its
    /// publisher, or names a provider other than the sender.
    Ignored,
    /// kad passed the record on to the program, which decides whether to store it.
    Passed,
}

impl Reply {
    /// Returns its code in the line format.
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

    /// Returns the reply with this code.
    #[must_use]
    pub fn of_word(word: &str, count: usize) -> Option<Self> {
        Some(match word {
            "value" => Self::Value,
            "providers" => Self::Providers(count),
            "closer" => Self::Closer(count),
            "stored" => Self::Stored,
            "refused" => Self::Refused,
            "ignored" => Self::Ignored,
            "passed" => Self::Passed,
            _ => return None,
        })
    }
}

/// A Kademlia message that this node sent or received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rpc {
    pub direction: Direction,
    pub kind: RpcKind,
    pub phase: Phase,
    pub peer: PeerId,
    /// A response may lack the key of its request.
    pub key: Option<Key>,
    /// This node's query that it belongs to; `None` for incoming and for direct requests.
    pub query: Option<QueryId>,
    /// Whether it arrived after the end of its query.
    pub late: bool,
    /// What the response contains: of this node to an incoming request, or of a peer that returned a value or providers.
    /// Older recordings lack it.
    pub reply: Option<Reply>,
}

impl Rpc {
    /// Returns whether it belongs to a direct query of one peer.
    #[must_use]
    pub fn is_asked(&self) -> bool {
        self.direction == Direction::Out && self.query.is_none()
    }

    /// Returns whether it requests the peers closest to this one.
    #[must_use]
    pub fn is_about(&self, peer: &PeerId) -> bool {
        self.kind == RpcKind::FindNode && self.key.as_ref().is_some_and(|key| key.bytes() == peer.to_bytes())
    }
}

impl Serialize for Reply {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        write_word(to, ["answer", "count"], self.word(), self.count())
    }
}

/// Reads a reply. Older recordings lack it, and `None` is also one of a later version.
pub(super) fn reply_if<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Reply>, D::Error> {
    #[derive(Deserialize)]
    struct Fields<'a> {
        #[serde(borrow)]
        answer: Option<Cow<'a, str>>,
        #[serde(default)]
        count: usize,
    }
    let Fields { answer, count } = Fields::deserialize(from)?;
    Ok(answer.and_then(|answer| Reply::of_word(&answer, count)))
}

/// A message in a line, which has the peer between the phase and its fields.
#[derive(Serialize, Deserialize)]
struct Line<'a> {
    direction: Direction,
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
    #[serde(flatten, deserialize_with = "failure_if")]
    failure: Option<Failure>,
    #[serde(flatten, deserialize_with = "reply_if")]
    reply: Option<Reply>,
    #[serde(default, skip_serializing_if = "is_default")]
    late: bool,
}

impl Serialize for Rpc {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Self { direction, kind, phase, peer, key, query, late, reply } = self.clone();
        let (phase, after_dial, closer, unroutable, failure) = match phase {
            Phase::Dialing => ("dialing", false, None, 0, None),
            Phase::Asked { after_dial } => ("asked", after_dial, None, 0, None),
            Phase::Answered { closer, unroutable } => ("answered", false, Some(closer), unroutable, None),
            Phase::Failed { failure } => ("failed", false, None, 0, Some(failure)),
            Phase::NotSent => ("not_sent", false, None, 0, None),
        };
        let (phase, cause) = (phase.into(), self.is_asked().then_some("asked"));
        Line { direction, kind, phase, peer, key, query, cause, after_dial, closer, unroutable, failure, reply, late }
            .serialize(to)
    }
}

impl<'de> Deserialize<'de> for Rpc {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let line = Line::deserialize(from)?;
        let Line { direction, kind, peer, key, query, after_dial, closer, unroutable, failure, reply, late, .. } = line;
        let phase = match &*line.phase {
            "dialing" => Phase::Dialing,
            "asked" => Phase::Asked { after_dial },
            "answered" => Phase::Answered { closer: closer.unwrap_or_default(), unroutable },
            "failed" => Phase::Failed { failure: failure.ok_or_else(|| D::Error::missing_field("reason"))? },
            "not_sent" => Phase::NotSent,
            other => return Err(wrong(other, "a phase of a message")),
        };
        Ok(Self { direction, kind, phase, peer, key, query, late, reply })
    }
}
