//! Texts of users, peers and libraries, without harmful characters.

use std::error::Error;

use data_encoding::HEXLOWER;

/// Characters shown of a message from a remote peer or the system.
const MAX_WORDS: usize = 80;

/// Returns the first characters of a text, followed by an ellipsis if there are more.
#[must_use]
pub fn cut(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns whether a text can be shown unchanged: it is not empty, has no control, bidirectional or invisible
/// characters, and does not look like hex.
#[must_use]
pub fn is_plain(text: &str) -> bool {
    !text.is_empty() && !text.starts_with("0x") && !text.chars().any(is_hostile)
}

/// Returns whether a character is a control character, or a format character that reorders or hides its neighbors. The
/// joiners of scripts and emoji (ZWJ, ZWNJ) are allowed.
#[must_use]
pub fn is_hostile(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}' | '\u{200e}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

/// Returns `0x` and two hex digits per byte.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let mut text = "0x".to_owned();
    HEXLOWER.encode_append(bytes, &mut text);
    text
}

/// Returns a message of another program, shortened and without harmful characters.
#[must_use]
pub fn quoted(words: &str) -> String {
    let kept: String = words.chars().filter(|c| !is_hostile(*c)).take(MAX_WORDS + 1).collect();
    cut(&kept, MAX_WORDS)
}

/// Returns an error message on one line and without its number. Empty if only programmers would understand it.
#[must_use]
pub fn in_words(error: &(dyn Error + 'static)) -> String {
    let said = error.to_string();
    let words = match said.rsplit_once(" (os error ") {
        Some((words, number)) if number.ends_with(')') => words.trim_end().trim_end_matches('.'), // Windows has one
        _ => &said,
    };
    let words = words.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_code =
        ["Error", "Some(", "None", "{", "}", "::", "os error", "\u{fffd}"].iter().any(|part| words.contains(part));
    if is_code { String::new() } else { words }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn error_message_is_reduced_to_plain_words() {
        #[cfg(unix)]
        assert_eq!(in_words(&io::Error::from_raw_os_error(2)), "No such file or directory");
        assert_eq!(in_words(&io::Error::other("Path not found. (os error 3)")), "Path not found");
        assert_eq!(in_words(&io::Error::other("a line\n - and another")), "a line - and another");
        assert_eq!(in_words(&io::Error::other("Query { name: x }")), "");
        assert_eq!(in_words(&io::Error::other("core::num::ParseIntError")), "");
    }
}
