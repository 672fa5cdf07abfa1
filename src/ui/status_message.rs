//! Status messages: responses to a key that are not worth a notice, shown above the prompt.

use kadscope_engine::dht::Answer;

/// Why `jump` or `speed` was refused.
pub const ONLY_IN_RECORDINGS: &str = "`jump` and `speed` work only in a recording: kadscope replay FILE";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StatusMessage {
    pub text: String,
    pub is_good: bool,
    /// Whether it is over once the demo network is ready.
    pub awaits_network: bool,
    /// Whether it is over once the last command has begun.
    pub awaits_turn: bool,
}

impl StatusMessage {
    pub fn good(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_good: true, awaits_network: false, awaits_turn: false }
    }

    pub fn bad(text: impl Into<String>) -> Self {
        Self { is_good: false, ..Self::good(text) }
    }

    pub(super) fn awaits_network() -> Self {
        Self { awaits_network: true, ..Self::bad("this command waits until the demo network is ready") }
    }
}

impl From<Result<String, String>> for StatusMessage {
    fn from(done: Result<String, String>) -> Self {
        done.map_or_else(Self::bad, Self::good)
    }
}

impl From<Answer> for StatusMessage {
    fn from(answer: Answer) -> Self {
        Self { is_good: answer.is_ok(), ..Self::good(answer.text) }
    }
}
