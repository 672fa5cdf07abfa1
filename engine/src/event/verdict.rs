//! The result of a query, as a message for users and a code for programs. `state::diagnosis::verdict` computes it.

use crate::{dht::Kind, format::Message};

/// The result of a query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Verdict {
    pub code: OutcomeCode,
    /// The message, without the leading command and target.
    pub text: Message,
}

impl Verdict {
    pub fn new(code: OutcomeCode, text: impl Into<Message>) -> Self {
        Self { code, text: text.into() }
    }

    pub fn is_ok(&self) -> bool {
        self.code == OutcomeCode::Ok
    }

    /// Returns the complete message, starting with the command and its target.
    pub fn full_message(&self, kind: Kind, target: Message) -> Message {
        let subject = match kind {
            Kind::Bootstrap => Message::from(kind.word()),
            Kind::ProviderCopies => Message::from("copies --providers ") + target,
            _ => Message::from(kind.word()) + " " + target,
        };
        subject + ": " + self.text.clone()
    }
}

kadscope_tap::enum_with_words! {
    /// The machine-readable outcome of a query or another command. [`Self::about`] describes each code.
    pub enum OutcomeCode(word, about) as "an outcome" {
        Ok = "ok" => "the command succeeded",
        NotFound = "not_found" => "no value, provider or copy was found",
        NoneQueried = "nobody_asked" => "there was no peer to query, as when a lone node says `kept here only`",
        NoResponse = "no_answer" => "no peer responded",
        TimedOut = "timed_out" => "the query timed out before any peer responded, or before anything was sent",
        StoredLocallyOnly = "kept_here" => "peers responded, but only this node stores the record",
        Refused = "refused" => "every peer refused the record, or would refuse it",
        QuorumMissed = "quorum_missed" => "too few peers stored or returned the value to reach the quorum",
        Invalid = "invalid" => "the IPNS record or public key has expired or does not match its name",
        Unseen = "unseen" => "another node was selected before the command finished",
        OpenFiles = "open_files" => "the open file limit is too low for the connections needed",
        NotReachable = "not_reachable" => "no provider was reached (`copies --reachable`), or no address of this node (`reachable`)",
        NotChecked = "not_checked" => "no address of this node could be checked (`reachable`)",
        Failed = "failed" => "a command other than a query failed",
    }
}

impl OutcomeCode {
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.word() == word)
    }
}
