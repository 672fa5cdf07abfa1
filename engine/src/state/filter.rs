//! Filter matching with smart case: a lowercase filter ignores case, a filter with a capital letter does not.

use crate::format::confusable;

/// Returns whether `text` contains `filter`, or a string that looks the same.
pub fn matches_filter(filter: &str, text: &str) -> bool {
    if filter.chars().any(char::is_uppercase) {
        contains_lookalike(text, filter)
    } else if text.is_ascii() && filter.is_ascii() {
        contains_ignore_ascii_case(text.as_bytes(), filter.as_bytes())
    } else {
        contains_lookalike(&text.to_lowercase(), filter)
    }
}

/// Returns whether a row matches `pattern` as a whole, or else each of its words. `is_match` checks a row for one term.
pub fn matches_row<'p>(pattern: &'p str, is_match: impl Fn(&'p str) -> bool) -> bool {
    let has_words = pattern.trim().contains(char::is_whitespace);
    is_match(pattern) || (has_words && pattern.split_whitespace().all(is_match))
}

/// Returns the terms that [`matches_row`] may check.
pub fn terms(pattern: &str) -> impl Iterator<Item = &str> {
    std::iter::once(pattern).chain(pattern.split_whitespace().filter(move |word| *word != pattern))
}

fn contains_lookalike(haystack: &str, needle: &str) -> bool {
    haystack.contains(needle) || confusable::find_confusable(needle, haystack).is_some()
}

/// Searches without allocating. `needle` must be lowercase.
fn contains_ignore_ascii_case(haystack: &[u8], needle: &[u8]) -> bool {
    let Some(&first_byte) = needle.first() else { return true };
    // Comparing the first byte is cheap and rules out most windows.
    haystack
        .windows(needle.len())
        .any(|window| window[0].to_ascii_lowercase() == first_byte && window.eq_ignore_ascii_case(needle))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowercase_filter_ignores_case() {
        for (filter, text, expected) in [
            ("kubo", "Kubo/0.30", true),
            ("Kubo", "kubo/0.30", false),
            ("Kubo", "Kubo/0.30", true),
            ("grün", "GRÜN", true),
            ("ä", "Ähre", true),
            ("cafe\u{301}", "Caf\u{e9}", true),
            ("Caf\u{e9}", "Cafe\u{301}", true),
            ("p\u{430}per", "paper", true),
            ("", "", true),
            ("longer", "long", false),
        ] {
            assert_eq!(matches_filter(filter, text), expected, "{filter} in {text}");
        }
    }
}
