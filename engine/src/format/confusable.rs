//! Detection of confusable strings, which look the same but have different bytes.
//!
//! Examples are `é` as one code point or two, letters from other alphabets, full-width letters and no-break spaces.
//! DHT keys are compared as bytes, so each of these spellings is a different key.

use kadscope_tap::is_unsafe_char;
use unicode_security::skeleton;

/// The number of characters to examine. No key that a person compares by eye is longer.
const MAX_EXAMINED_CHARS: usize = 10_000;

/// Returns whether two different strings look the same. Two ASCII strings, such as `1` and `l`, never count as
/// confusable.
pub fn is_confusable(left: &str, right: &str) -> bool {
    let both_ascii = left.is_ascii() && right.is_ascii();
    left != right && !both_ascii && visual_skeleton(left) == visual_skeleton(right)
}

/// Maps the names that a reader could take for each other to the same string.
///
/// Unlike a key, a name is read as a word. So case, accents and punctuation do not count, and `1`, `l` and `I` are the
/// same letter.
pub fn appearance(name: &str) -> String {
    // A capital and its small letter can have different lookalikes.
    let lowercase = if name.is_ascii() {
        name.to_ascii_lowercase()
    } else {
        visual_skeleton(&visual_skeleton(name).to_lowercase())
    };

    let mut result = String::with_capacity(lowercase.len());
    for c in lowercase.chars().filter(|c| c.is_alphanumeric()) {
        match c {
            '0' => result.push('o'),
            '1' | 'i' => result.push('l'),
            'm' => result.push_str("rn"),
            _ => result.push(c),
        }
    }
    // Nothing else tells two emoji apart.
    if result.is_empty() { lowercase } else { result }
}

/// Searches `haystack` for a lookalike of `needle`, and returns the rest of `haystack` from the match on. Returns
/// `None` if `haystack` contains `needle` itself.
pub fn find_confusable<'a>(needle: &str, haystack: &'a str) -> Option<&'a str> {
    let both_ascii = needle.is_ascii() && haystack.is_ascii();
    if both_ascii || haystack.contains(needle) {
        return None;
    }

    // `source_offsets` maps each byte of the skeleton to the character in `haystack` that produced it.
    let mut haystack_skeleton = String::new();
    let mut source_offsets = Vec::new();
    for (offset, c) in haystack.char_indices().take(MAX_EXAMINED_CHARS) {
        haystack_skeleton.push_str(&visual_skeleton(c.encode_utf8(&mut [0; 4])));
        source_offsets.resize(haystack_skeleton.len(), offset);
    }

    let match_offset = haystack_skeleton.find(&visual_skeleton(needle))?;
    let start = *source_offsets.get(match_offset)?;
    Some(&haystack[start..])
}

/// Describes the first character in which `actual` differs from `expected`, e.g. `é (U+00E9) instead of e (U+0065)`.
pub fn describe_difference(expected: &str, actual: &str) -> String {
    let mut expected_chars = expected.chars();
    let mut actual_chars = actual.chars();
    loop {
        let expected_char = expected_chars.next();
        let actual_char = actual_chars.next();
        if expected_char != actual_char || expected_char.is_none() {
            return format!("{} instead of {}", describe_char(actual_char), describe_char(expected_char));
        }
    }
}

fn describe_char(c: Option<char>) -> String {
    match c {
        None => "nothing".to_owned(),
        Some(c) if c.is_alphanumeric() && !is_unsafe_char(c) => format!("{c} (U+{:04X})", u32::from(c)),
        Some(c) => format!("U+{:04X}", u32::from(c)),
    }
}

/// Maps all strings that look the same to the same string.
///
/// Each character is mapped separately, so the skeleton of a substring is a substring of the skeleton.
fn visual_skeleton(text: &str) -> String {
    let mut result = String::new();
    for c in text.chars().take(MAX_EXAMINED_CHARS) {
        if !is_invisible(c) {
            result.extend(skeleton(c.encode_utf8(&mut [0; 4])));
        }
    }
    result
}

fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_without_letters_differ() {
        assert_ne!(appearance("🐱"), appearance("🐶"));
    }

    #[test]
    fn confusable_strings_are_detected_and_described() {
        for (left, right, description) in [
            ("caf\u{e9}", "cafe\u{301}", "e (U+0065) instead of é (U+00E9)"),
            ("ａｂｃ", "abc", "a (U+0061) instead of ａ (U+FF41)"),
            ("a b", "a\u{a0}b", "U+00A0 instead of U+0020"),
            ("p\u{430}per", "paper", "a (U+0061) instead of а (U+0430)"),
            ("film\u{200b}", "film", "nothing instead of U+200B"),
            ("it’s", "it's", "U+0027 instead of U+2019"),
        ] {
            assert!(is_confusable(left, right), "{left} {right}");
            assert!(is_confusable(right, left), "{right} {left}");
            assert_eq!(describe_difference(left, right), description);
        }
        for (left, right) in [("k1", "kl"), ("café", "cafe"), ("a", "a"), ("ä", "ö"), ("", "")] {
            assert!(!is_confusable(left, right), "{left} {right}");
        }
    }

    #[test]
    fn lookalike_substring_is_found() {
        let text = "get a: caf\u{e9} (found here)";
        assert_eq!(find_confusable("cafe\u{301}", text), Some("caf\u{e9} (found here)"));
        assert_eq!(find_confusable("caf\u{e9}", text), None, "an exact match is not a lookalike");
        assert_eq!(find_confusable("tea", text), None);
    }
}
