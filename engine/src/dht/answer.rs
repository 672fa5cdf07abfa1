//! The result of a command that is not a query, or that could not start one. Its sentence is written where the command
//! runs.

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Failure, Key, field::known, uncapitalized, verdict::Code};

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    pub code: Code,
    /// The whole sentence.
    pub text: String,
    /// The failure behind it, if there is one.
    pub failure: Option<Failure>,
    /// What kadscope itself does with the result, if anything.
    pub detail: Option<Detail>,
}

/// What code needs to know about a result. It is not in the line, so a recorded answer has none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Detail {
    /// This peer responded to a ping, or to a direct query for a key.
    Responded(PeerId),
    /// The routing table of this peer was read.
    TableRead(PeerId),
    /// The peer of a direct query could not be reached. `None` if the address contains no peer ID.
    NotReached(Option<PeerId>),
    /// This command found no peer to start from. The node does not know the reason; its state adds it.
    NoPeers(&'static str),
    /// This node does not have this key. Its state adds whether it knows one that looks the same.
    NoKey(Key),
    /// A crawl has ended. The state adds what follows from all of its results.
    Crawled,
    /// This demo node is selected.
    Be(usize),
    /// An audience does not need to see it: queries were paused, or a file was saved.
    Aside,
}

impl Answer {
    pub fn new(code: Code, text: impl Into<String>) -> Self {
        Self { code, text: text.into(), failure: None, detail: None }
    }

    pub fn ok(text: impl Into<String>) -> Self {
        Self::new(Code::Ok, text)
    }

    pub fn failed(text: impl Into<String>) -> Self {
        Self::new(Code::Failed, text)
    }

    /// Returns the answer of a command that found no peer to start from.
    pub fn no_peers(command: &'static str, why: Option<&str>) -> Self {
        let why = why.map_or_else(|| "no peers to query: the routing table is empty".to_owned(), uncapitalized);
        let text = format!("{command}: {why}");
        Self { detail: Some(Detail::NoPeers(command)), ..Self::new(Code::NoneQueried, text) }
    }

    /// Returns the answer of a command whose key this node does not have.
    pub fn no_key(key: &Key, text: String) -> Self {
        Self { detail: Some(Detail::NoKey(key.clone())), ..Self::failed(text) }
    }

    /// Returns whether the command succeeded.
    pub fn is_ok(&self) -> bool {
        self.code == Code::Ok
    }
}

impl From<Result<String, String>> for Answer {
    fn from(done: Result<String, String>) -> Self {
        done.map_or_else(Self::failed, Self::ok)
    }
}

/// An answer in a line. Only its code and its sentence are read back.
#[derive(Serialize, Deserialize)]
struct AnswerFields {
    ok: bool,
    #[serde(default, deserialize_with = "known")]
    outcome: Option<Code>,
    verdict: String,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    failure: Option<&'static str>,
}

impl Serialize for Answer {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let failure = self.failure.as_ref().map(Failure::code);
        AnswerFields { ok: self.is_ok(), outcome: Some(self.code), verdict: self.text.clone(), failure }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Answer {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let AnswerFields { ok, outcome, verdict, .. } = AnswerFields::deserialize(from)?;
        let code = outcome.filter(|code| (*code == Code::Ok) == ok);
        Ok(Self::new(code.unwrap_or(if ok { Code::Ok } else { Code::Failed }), verdict))
    }
}
