//! The end of what a program has written to standard error, which usually says why it has stopped.

use std::collections::VecDeque;

use kadscope_tap::internal::push_bounded;

use crate::{dht::truncate_chars, format::escape_unsafe_chars};

/// This is enough for an error, its causes and a stack trace.
const MAX_LINES: usize = 7;
const MAX_LINE_CHARS: usize = 500;

/// Keeps only the first and the last line of an indented block, so that a stack trace does not displace its error.
#[derive(Default)]
pub(super) struct ErrorTail {
    lines: VecDeque<String>,
    /// The number of indented lines at the end.
    block_len: usize,
}

impl ErrorTail {
    pub(super) fn push(&mut self, line: &str) {
        let mut text = escape_unsafe_chars(&truncate_chars(line.trim(), MAX_LINE_CHARS));
        if text.is_empty() {
            return;
        }
        self.block_len = if line.starts_with(char::is_whitespace) { self.block_len + 1 } else { 0 };
        if self.block_len > 2 {
            self.lines.pop_back();
            text.insert_str(0, "… ");
        }
        push_bounded(&mut self.lines, text, MAX_LINES);
    }

    pub(super) fn to_line(&self) -> Option<String> {
        self.lines.iter().cloned().reduce(|text, line| {
            let separator = if text.ends_with(':') { " " } else { " | " };
            text + separator + &line
        })
    }
}
