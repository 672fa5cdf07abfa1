//! Makes text from users, peers and libraries safe to show on a terminal.

use std::error::Error;

use data_encoding::HEXLOWER;

/// The number of characters that are shown of a message from a remote peer or the operating system.
const MAX_MESSAGE_CHARS: usize = 80;

/// An error message that contains one of these is debug output, which means nothing to users.
const DEBUG_OUTPUT_MARKERS: [&str; 8] = ["Error", "Some(", "None", "{", "}", "::", "os error", "\u{fffd}"];

/// Shortens `text` to `max_chars` characters, and appends an ellipsis if anything was cut off.
#[must_use]
pub fn truncate_chars(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns whether `text` can be shown as it is. Plain text is not empty, cannot be mistaken for hex, and has no
/// [unsafe characters](is_unsafe_char).
#[must_use]
pub fn is_plain(text: &str) -> bool {
    !text.is_empty() && !text.starts_with("0x") && !text.chars().any(is_unsafe_char)
}

/// Returns whether `c` is a control character, or a format character that reorders or hides nearby text.
///
/// The zero-width joiner and non-joiner are allowed, because emoji and some scripts need them.
#[must_use]
pub fn is_unsafe_char(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{ad}' // soft hyphen
                | '\u{61c}' // Arabic letter mark
                | '\u{180e}' // Mongolian vowel separator
                | '\u{200b}' // zero-width space
                | '\u{200e}'..='\u{200f}' // directional marks
                | '\u{2028}'..='\u{202e}' // line separators, directional embeddings and overrides
                | '\u{2060}'..='\u{206f}' // invisible operators and directional isolates
                | '\u{feff}' // byte order mark
                | '\u{fff9}'..='\u{fffb}' // interlinear annotations
                | '\u{e0000}'..='\u{e007f}' // tags
        )
}

/// Formats `bytes` as lowercase hex with a `0x` prefix.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let mut text = "0x".to_owned();
    HEXLOWER.encode_append(bytes, &mut text);
    text
}

/// Removes unsafe characters from another program's message, and truncates it.
#[must_use]
pub fn sanitize_message(message: &str) -> String {
    // The one extra character lets `truncate_chars` see that the message was too long.
    let safe: String = message.chars().filter(|c| !is_unsafe_char(*c)).take(MAX_MESSAGE_CHARS + 1).collect();
    truncate_chars(&safe, MAX_MESSAGE_CHARS)
}

/// Returns an error's message on a single line and without the OS error code.
///
/// The result is empty if the message looks like debug output.
#[must_use]
pub fn plain_error_message(error: &(dyn Error + 'static)) -> String {
    let message = error.to_string();
    let words: Vec<&str> = strip_os_error_code(&message).split_whitespace().collect();
    let line = words.join(" ");

    if DEBUG_OUTPUT_MARKERS.iter().any(|marker| line.contains(marker)) {
        return String::new();
    }
    line
}

fn strip_os_error_code(message: &str) -> &str {
    match message.rsplit_once(" (os error ") {
        // Windows ends its messages with a period.
        Some((description, code)) if code.ends_with(')') => description.trim_end().trim_end_matches('.'),
        _ => message,
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn error_message_is_reduced_to_plain_text() {
        #[cfg(unix)]
        assert_eq!(plain_error_message(&io::Error::from_raw_os_error(2)), "No such file or directory");
        assert_eq!(plain_error_message(&io::Error::other("Path not found. (os error 3)")), "Path not found");
        assert_eq!(plain_error_message(&io::Error::other("a line\n - and another")), "a line - and another");
        assert_eq!(plain_error_message(&io::Error::other("Query { name: x }")), "");
        assert_eq!(plain_error_message(&io::Error::other("core::num::ParseIntError")), "");
    }
}
