//! Prints results as text, and remembers whether any was a failure.

use std::io::{self, IsTerminal as _};

use super::output::Output;
use crate::stderr::{erase_progress, print_message};
use kadscope_engine::format::escape;

const NOT_PLAIN_TEXT_MESSAGE: &str =
    "get: the value is not plain text, so it was not written to the terminal; redirect the output, or name a file";

/// How results are printed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ResultFormat {
    /// Each result starts with `ok:` or `not ok:`.
    Prefixed,
    Plain,
    /// Results are not printed, because they are among the events on standard output.
    Json,
}

/// The stream that a result goes to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

pub(super) struct Printer {
    pub(super) output: Output,
    pub(super) format: ResultFormat,
    pub(super) has_failed: bool,
    /// Whether standard output is reserved for the values of `get --output -`.
    pub(super) reserves_stdout: bool,
}

impl Printer {
    pub(super) fn new(output: Output, format: ResultFormat) -> Self {
        Self { output, format, has_failed: false, reserves_stdout: false }
    }

    pub(super) fn success(&self, stream: Stream, message: &str) {
        self.print_result(stream, "ok: ", message);
    }

    pub(super) fn failure(&mut self, stream: Stream, message: &str) {
        self.has_failed = true;
        self.print_result(stream, "not ok: ", message);
    }

    fn print_result(&self, stream: Stream, prefix: &str, message: &str) {
        let prefix = if self.format == ResultFormat::Prefixed { prefix } else { "" };
        self.print(stream, &format!("{prefix}{message}"));
    }

    /// Prints `text` line by line, and escapes characters that could control the terminal.
    pub(super) fn print(&self, stream: Stream, text: &str) {
        match stream {
            Stream::Stdout if self.format == ResultFormat::Json => {}
            Stream::Stdout if !self.reserves_stdout => {
                let mut escaped = String::with_capacity(text.len() + 1);
                for line in text.lines() {
                    escaped.push_str(&escape(line));
                    escaped.push('\n');
                }
                self.push(escaped.as_bytes());
            }
            Stream::Stdout | Stream::Stderr => {
                for line in text.lines() {
                    print_message(&escape(line));
                }
            }
        }
    }

    /// Writes a value unchanged, unless it could control the terminal that it would be written to.
    pub(super) fn write_value(&self, value: &[u8]) -> Result<(), String> {
        let is_plain_text = str::from_utf8(value)
            .is_ok_and(|text| text.lines().flat_map(|line| line.split('\t')).all(|part| escape(part) == part));
        if !is_plain_text && io::stdout().is_terminal() {
            return Err(NOT_PLAIN_TEXT_MESSAGE.to_owned());
        }
        self.push(value);
        Ok(())
    }

    /// Even a pipe may lead to the terminal.
    fn push(&self, bytes: &[u8]) {
        erase_progress();
        self.output.push(bytes);
    }
}
