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

/// Like [`matches_filter`], but the match must begin a word. This suits kadscope's own words, which a search for part of
/// a key, such as `vid`, should not find in every "provided by".
pub fn matches_word_start(filter: &str, text: &str) -> bool {
    let is_inside_word = |start: usize| {
        text[..start].ends_with(char::is_alphanumeric) && text[start..].starts_with(char::is_alphanumeric)
    };
    let mut starts = (0..=text.len()).filter(|start| text.is_char_boundary(*start) && !is_inside_word(*start));
    starts.any(|start| text.get(start..start + filter.len()).is_some_and(|part| matches_filter(filter, part)))
}

/// Returns whether a row matches `pattern` as a whole, or else each of its words. `is_match` checks a row for one term.
pub fn matches_row<'p>(pattern: &'p str, is_match: impl Fn(&'p str) -> bool) -> bool {
    let has_words = pattern.contains(char::is_whitespace);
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
    let mut starts = memchr::memchr2_iter(first_byte, first_byte.to_ascii_uppercase(), haystack);
    starts.any(|start| haystack.get(start..start + needle.len()).is_some_and(|part| part.eq_ignore_ascii_case(needle)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn word_is_found_only_from_its_start() {
        for (filter, text, expected) in [
            ("prov", "provided by", true),
            ("vid", "provided by", false),
            ("by", "provided by", true),
            ("node", "FIND_NODE", true),
            ("× not", "× not sent", true),
            ("", "", true),
        ] {
            assert_eq!(matches_word_start(filter, text), expected, "{filter} in {text}");
        }
    }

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
