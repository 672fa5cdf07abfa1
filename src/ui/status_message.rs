//! Status messages, which appear above the prompt. They give feedback that is too minor for a notice.

use kadscope_engine::event::CommandReply;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StatusMessage {
    pub text: String,
    pub is_success: bool,
    /// Whether the message disappears once the demo network is ready.
    pub clears_when_network_ready: bool,
    /// The text to show instead once a clipboard program has accepted what was copied.
    pub text_when_copied: Option<String>,
}

impl StatusMessage {
    pub fn success(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_success: true, clears_when_network_ready: false, text_when_copied: None }
    }

    pub fn error(text: impl Into<String>) -> Self {
        Self { is_success: false, ..Self::success(text) }
    }

    pub(super) fn waiting_for_network() -> Self {
        Self { clears_when_network_ready: true, ..Self::error("this command will run when the demo network is ready") }
    }
}

impl From<Result<String, String>> for StatusMessage {
    fn from(result: Result<String, String>) -> Self {
        result.map_or_else(Self::error, Self::success)
    }
}

impl From<CommandReply> for StatusMessage {
    fn from(reply: CommandReply) -> Self {
        Self { is_success: reply.is_ok(), ..Self::success(reply.text) }
    }
}
