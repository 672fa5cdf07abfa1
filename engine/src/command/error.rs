//! The error for a command line that cannot be parsed.

use std::ops::Range;

/// An error in a command line, with the position of the offending word.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct ParseError {
    /// The byte range of the offending word. If a word is missing, this is the empty range at the end of the line.
    pub span: Range<usize>,
    /// The complete message. Any user input in it has been passed through `sanitize_input`.
    pub message: String,
    /// Whether the message recommends commands that open pages, for which a user interface may also have keys.
    pub recommends_pages: bool,
}

impl ParseError {
    pub(super) fn new(span: Range<usize>, message: impl Into<String>) -> Self {
        Self { span, message: message.into(), recommends_pages: false }
    }
}
