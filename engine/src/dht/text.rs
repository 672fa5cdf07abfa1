//! Shows bytes: text with harmful characters escaped, everything else as hex digits.

use std::{fmt::Write as _, io};

use super::{Failure, PeerId, cut, hex, in_words, is_hostile, quoted, tail};

/// Characters of a value that a sentence shows.
const MAX_VALUE: usize = 60;
/// Characters of a typed word that a message repeats: enough to find it in the line.
const MAX_TYPED: usize = 40;

/// Escapes characters that move, hide or reorder others: line breaks and tabs as `\n` and `\t`, the rest as `\u{…}`.
pub fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if is_hostile(c) { shown.extend(c.escape_default()) } else { shown.push(c) }
    }
    shown
}

/// Returns a value as escaped text; `None` if it is empty, not UTF-8, or has control characters that text does not
/// have.
pub fn as_text(value: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(value).ok().filter(|text| !text.is_empty())?;
    let is_text = |c: char| !c.is_control() || matches!(c, '\n' | '\r' | '\t' | '\u{1b}');
    text.chars().all(is_text).then(|| visible(text))
}

pub fn peers(n: usize) -> String {
    if n == 1 { "1 peer".to_owned() } else { format!("{n} peers") }
}

pub(crate) fn entries(n: usize) -> String {
    if n == 1 { "1 entry".to_owned() } else { format!("{n} entries") }
}

pub fn times(n: usize, what: &str) -> String {
    if n == 1 { format!("1 {what}") } else { format!("{n} {what}s") }
}

/// Returns a value as text or else as hex. Long values are cut and followed by their size.
pub fn shown(value: &[u8]) -> String {
    shown_in(value, MAX_VALUE)
}

/// Returns the same with at most this many characters of it.
pub fn shown_in(value: &[u8], most: usize) -> String {
    let text = match as_text(value) {
        Some(text) if text.starts_with("0x") => cut(&format!("\"{text}\""), most), // otherwise it looks like bytes
        Some(text) => cut(&text, most),
        None => cut(&hex(value.get(..most).unwrap_or(value)), most),
    };
    if text.ends_with('…') { format!("{text} ({} bytes)", value.len()) } else { text }
}

/// Lists at most `most` of these peers, and counts the others and `more`.
pub(crate) fn tails(all: &[PeerId], most: usize, more: usize) -> String {
    some_names(all.iter().map(tail), most, more)
}

/// Lists at most `most` of these names, and counts the others and `more`.
pub fn some_names(mut all: impl Iterator<Item = String>, most: usize, more: usize) -> String {
    let mut text = all.by_ref().take(most).collect::<Vec<_>>().join(" ");
    let more = all.count() + more;
    if more > 0 {
        let _ = write!(text, " and {more} more");
    }
    text
}

/// Returns a message of another program as a clause: not capitalized, and without a final period.
pub(crate) fn clause(words: &str) -> String {
    uncapitalized(quoted(words).trim_end_matches('.'))
}

/// Returns a sentence as it continues after a colon. A first word with more than one capital is a name and stays.
pub(crate) fn uncapitalized(words: &str) -> String {
    let mut letters = words.chars();
    match letters.next() {
        Some(first) if letters.next().is_some_and(char::is_lowercase) => {
            first.to_lowercase().chain(words.chars().skip(1)).collect()
        }
        _ => words.to_owned(),
    }
}

/// Returns a typed word for a message: cut if it is long, and with unprintable characters escaped.
pub fn printable(word: &str) -> String {
    if word.is_empty() { "\"\"".to_owned() } else { visible(&cut(word, MAX_TYPED)) }
}

/// Returns why a system call failed.
pub fn system(reason: &io::Error) -> String {
    Failure::Other(in_words(reason)).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_value_is_shown_as_text() {
        for (value, shown) in [
            ("two\nlines\tand a tab\r\n", "two\\nlines\\tand a tab\\r\\n"),
            ("\u{1b}[31mred", "\\u{1b}[31mred"),
            ("👩\u{200d}🚀 می\u{200c}خواهم", "👩\u{200d}🚀 می\u{200c}خواهم"),
            ("abc\u{202e}cba", "abc\\u{202e}cba"),
            ("a\u{feff}b\u{200b}c", "a\\u{feff}b\\u{200b}c"),
        ] {
            assert_eq!(as_text(value.as_bytes()).as_deref(), Some(shown));
        }
        for value in [&b"\xff\xfe"[..], b"", b"\x08\x01\x12\x02ab", b"a\0b"] {
            assert_eq!(as_text(value), None, "{value:?}");
        }
    }

    #[test]
    fn harmful_characters_in_messages_are_escaped() {
        assert_eq!(printable("a\u{202e}b\x1b[2J"), "a\\u{202e}b\\u{1b}[2J");
        assert_eq!(printable(&"x".repeat(100)).chars().count(), MAX_TYPED + 1);
    }
}
