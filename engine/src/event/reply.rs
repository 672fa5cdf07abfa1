//! The result of a command that is not a query, or that failed to start one. The code that runs the command writes the
//! message.

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::verdict::OutcomeCode;
use crate::{
    dht::{
        Failure, Key,
        field::{self, deserialize_if_known},
    },
    event::NodeIndex,
    format::{Message, lowercase_first},
};

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandReply {
    pub code: OutcomeCode,
    /// The complete message for the user.
    pub text: Message,
    /// The underlying failure, if any.
    pub failure: Option<Failure>,
    /// Structured information for kadscope's own use.
    pub detail: Option<ReplyDetail>,
}

/// Structured information about a command's result. It is not serialized, so results read from a recording have none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplyDetail {
    /// The peer responded to a ping or to a direct request for a key.
    Responded(PeerId),
    /// The peer's routing table was read.
    TableRead(PeerId),
    /// The target of a direct request was unreachable. The peer is `None` if the address contains no peer ID.
    Unreachable(Option<PeerId>),
    /// The named command had no peer to start from. The node does not know why, so the state adds the reason.
    NoPeers(&'static str),
    /// The local node does not have this key. The state adds a hint if it knows a key that looks the same.
    UnknownKey(Key),
    /// The node was too busy to start the command.
    Busy,
    /// A crawl has ended. The state adds a summary of its results.
    CrawlFinished,
    /// The demo node with this index is now selected.
    NodeSelected(NodeIndex),
    /// The result is of no interest to an audience, e.g. because it only confirms a pause or a saved file.
    Incidental,
}

impl CommandReply {
    pub fn new(code: OutcomeCode, text: impl Into<Message>) -> Self {
        Self { code, text: text.into(), failure: None, detail: None }
    }

    pub fn ok(text: impl Into<Message>) -> Self {
        Self::new(OutcomeCode::Ok, text)
    }

    pub fn failed(text: impl Into<Message>) -> Self {
        Self::new(OutcomeCode::Failed, text)
    }

    /// Creates the result of a command that the node was too busy to start.
    pub fn busy(text: impl Into<Message>) -> Self {
        Self { detail: Some(ReplyDetail::Busy), ..Self::failed(text) }
    }

    /// Creates the result of a command that had no peer to start from.
    pub fn no_peers(command: &'static str, reason: Option<&str>) -> Self {
        let reason = reason.map_or_else(|| "no peers to query: the routing table is empty".to_owned(), lowercase_first);
        let text = format!("{command}: {reason}");
        Self { detail: Some(ReplyDetail::NoPeers(command)), ..Self::new(OutcomeCode::NoneQueried, text) }
    }

    /// Creates the result of a command whose key the local node does not have.
    pub fn unknown_key(key: &Key, text: String) -> Self {
        Self { detail: Some(ReplyDetail::UnknownKey(key.clone())), ..Self::failed(text) }
    }

    pub fn is_ok(&self) -> bool {
        self.code == OutcomeCode::Ok
    }
}

impl From<Result<String, String>> for CommandReply {
    fn from(result: Result<String, String>) -> Self {
        result.map_or_else(Self::failed, Self::ok)
    }
}

/// The serialized form of a command's result. Only the code and the message with its mentions are read back.
#[derive(Serialize, Deserialize)]
struct SerializedResult {
    ok: bool,
    #[serde(default, deserialize_with = "deserialize_if_known")]
    outcome: Option<OutcomeCode>,
    verdict: String,
    /// Lets a replay call demo nodes by their names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    mentions: Vec<SerializedMention>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    failure: Option<&'static str>,
}

#[derive(Serialize, Deserialize)]
struct SerializedMention {
    #[serde(with = "field")]
    peer: PeerId,
    offset: usize,
}

impl Serialize for CommandReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = SerializedResult {
            ok: self.is_ok(),
            outcome: Some(self.code),
            verdict: self.text.to_string(),
            mentions: self.text.mentions().map(|(offset, peer)| SerializedMention { peer, offset }).collect(),
            failure: self.failure.as_ref().map(Failure::code),
        };
        fields.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CommandReply {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let SerializedResult { ok, outcome, verdict, mentions, .. } = SerializedResult::deserialize(deserializer)?;

        // If the code is missing, unknown or contradicts `ok`, then `ok` decides.
        let code = match outcome {
            Some(code) if (code == OutcomeCode::Ok) == ok => code,
            _ if ok => OutcomeCode::Ok,
            _ => OutcomeCode::Failed,
        };
        let mentions = mentions.into_iter().map(|mention| (mention.offset, mention.peer));
        Ok(Self::new(code, Message::from_parts(verdict, mentions)))
    }
}
