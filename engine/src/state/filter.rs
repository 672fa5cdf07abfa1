//! Filter matching with smart case: a lowercase filter ignores case, a filter with a capital letter does not.

use crate::dht::alike;

/// Returns whether the filter, or what looks the same, occurs in `text`.
pub fn occurs(filter: &str, text: &str) -> bool {
    if filter.chars().any(char::is_uppercase) {
        return text.contains(filter) || alike::find_alike(filter, text).is_some();
    }
    if text.is_ascii() && filter.is_ascii() {
        let (text, filter) = (text.as_bytes(), filter.as_bytes());
        // the first byte rules out most places, and is quicker to compare
        let is_there = |part: &[u8]| part[0].to_ascii_lowercase() == filter[0] && part.eq_ignore_ascii_case(filter);
        return filter.is_empty() || text.windows(filter.len()).any(is_there);
    }
    let text = text.to_lowercase();
    text.contains(filter) || alike::find_alike(filter, &text).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowercase_filter_ignores_case() {
        for (filter, text, is_in) in [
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
            assert_eq!(occurs(filter, text), is_in, "{filter} in {text}");
        }
    }
}
