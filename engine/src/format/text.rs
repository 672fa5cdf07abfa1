//! Formatting of untrusted values and error messages for display.

use kadscope_tap::{Failure, Kind, hex, is_unsafe_char, plain_error_message, sanitize_message, truncate_chars};
use std::{borrow::Cow, io};

/// The number of characters of a value that a message shows.
const MAX_VALUE_CHARS: usize = 60;
/// The number of characters of user input that a message repeats, which is enough to find it in the command line.
const MAX_INPUT_CHARS: usize = 40;

/// Escapes characters that could control the terminal, or move, hide or reorder other text. Line breaks and tabs become
/// `\n` and `\t`, and all others become `\u{…}`.
pub fn escape(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) || !text.chars().any(needs_escaping) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if needs_escaping(c) {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

/// Like [`escape`], but always returns a new string.
pub fn escape_unsafe_chars(text: &str) -> String {
    escape(text).into_owned()
}

/// Returns whether a character is unsafe, or takes a column but is invisible.
fn needs_escaping(c: char) -> bool {
    is_unsafe_char(c)
        || matches!(c, '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}'
            | '\u{3164}' | '\u{ffa0}' | '\u{e0000}'..='\u{e0fff}')
}

/// Returns a value as escaped text. Returns `None` if the value is empty, is not UTF-8, or contains control characters
/// that suggest binary data.
pub fn value_as_text(value: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(value).ok()?;
    let suggests_binary = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t' | '\u{1b}');
    if text.is_empty() || text.contains(suggests_binary) {
        return None;
    }
    Some(escape_unsafe_chars(text))
}

/// Formats a whole value as escaped text if possible, and as hex otherwise.
pub fn format_value(value: &[u8]) -> String {
    match value_as_text(value) {
        // Without quotes, this text would be mistaken for hex.
        Some(text) if text.starts_with("0x") => format!("\"{text}\""),
        Some(text) => text,
        None => hex(value),
    }
}

/// Formats a value for a message. A long value is truncated and followed by its size.
pub fn preview_value(value: &[u8]) -> String {
    preview_value_with_limit(value, MAX_VALUE_CHARS)
}

/// Formats as much of a value as the chart shows.
pub(crate) fn format_beginning(value: &[u8]) -> String {
    const MAX_CHARS: usize = 24;
    preview_value_with_limit(value, MAX_CHARS)
}

/// Formats a value as text or hex. A value longer than `max_chars` is truncated and followed by its size.
pub fn preview_value_with_limit(value: &[u8], max_chars: usize) -> String {
    let truncated = truncate_chars(&format_value(value), max_chars);
    if truncated.ends_with('…') { format!("{truncated} ({} bytes)", value.len()) } else { truncated }
}

/// Turns a message from another program into a clause, without an initial capital or a final period.
pub(crate) fn to_clause(message: &str) -> String {
    lowercase_first(sanitize_message(message).trim_end_matches('.'))
}

/// Lowercases the first letter of a sentence, so that it can follow a colon. Acronyms are preserved: the sentence is
/// changed only if its second character is a lowercase letter.
pub fn lowercase_first(sentence: &str) -> String {
    let mut chars = sentence.chars();
    match chars.next() {
        Some(first) if chars.as_str().starts_with(char::is_lowercase) => first.to_lowercase().chain(chars).collect(),
        _ => sentence.to_owned(),
    }
}

pub fn uppercase_first(clause: &str) -> String {
    let mut chars = clause.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

/// Prepares user input for use in a message by truncating it and escaping unsafe characters.
pub fn sanitize_input(input: &str) -> String {
    if input.is_empty() { "\"\"".to_owned() } else { escape_unsafe_chars(&truncate_chars(input, MAX_INPUT_CHARS)) }
}

/// Describes an I/O error in a form that can be embedded in a message.
pub fn describe_io_error(error: &io::Error) -> String {
    Failure::Other(plain_error_message(error)).to_string()
}

/// Returns what the screen calls a kind of query, which is not always its code.
pub fn format_kind(kind: Kind) -> &'static str {
    if kind == Kind::ProviderCopies { Kind::Copies.word() } else { kind.word() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_value_is_shown_as_text() {
        for (value, expected) in [
            ("two\nlines\tand a tab\r\n", "two\\nlines\\tand a tab\\r\\n"),
            ("\u{1b}[31mred", "\\u{1b}[31mred"),
            ("👩\u{200d}🚀 می\u{200c}خواهم", "👩\u{200d}🚀 می\u{200c}خواهم"),
            ("a\u{3164}b", "a\\u{3164}b"),
            ("abc\u{202e}cba", "abc\\u{202e}cba"),
            ("a\u{feff}b\u{200b}c", "a\\u{feff}b\\u{200b}c"),
        ] {
            assert_eq!(value_as_text(value.as_bytes()).as_deref(), Some(expected));
        }
        for value in [&b"\xff\xfe"[..], b"", b"\x08\x01\x12\x02ab", b"a\0b"] {
            assert_eq!(value_as_text(value), None, "{value:?}");
        }
    }

    #[test]
    fn harmful_characters_in_messages_are_escaped() {
        assert_eq!(sanitize_input("a\u{202e}b\x1b[2J"), "a\\u{202e}b\\u{1b}[2J");
        assert_eq!(sanitize_input(&"x".repeat(100)).chars().count(), MAX_INPUT_CHARS + 1);
    }
}
