//! Status messages, which appear above the prompt. They give feedback that is too minor for a notice.

use kadscope_engine::dht::Answer;

/// The error for `jump` and `speed` outside of a replay.
pub const ONLY_IN_RECORDINGS: &str = "`jump` and `speed` work only in a recording: kadscope replay FILE";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StatusMessage {
    pub text: String,
    pub is_good: bool,
    /// Whether the message disappears once the demo network is ready.
    pub awaits_network: bool,
    /// Whether the message disappears once the last command has started.
    pub awaits_turn: bool,
}

impl StatusMessage {
    pub fn good(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_good: true, awaits_network: false, awaits_turn: false }
    }

    pub fn bad(text: impl Into<String>) -> Self {
        Self { is_good: false, ..Self::good(text) }
    }

    pub(super) fn waiting_for_network() -> Self {
        Self { awaits_network: true, ..Self::bad("this command waits until the demo network is ready") }
    }
}

impl From<Result<String, String>> for StatusMessage {
    fn from(result: Result<String, String>) -> Self {
        result.map_or_else(Self::bad, Self::good)
    }
}

impl From<Answer> for StatusMessage {
    fn from(reply: Answer) -> Self {
        Self { is_good: reply.is_ok(), ..Self::good(reply.text) }
    }
}
