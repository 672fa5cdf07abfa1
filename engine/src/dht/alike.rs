//! Texts that look the same but have different bytes: `é` as one character or as two, letters of other alphabets, wide
//! letters, no-break spaces. Keys are bytes, so each of these is another key.

use unicode_security::skeleton;

use super::is_hostile;

/// Characters that are examined: more than any key that is read by eye.
const MAX_EXAMINED: usize = 10_000;

/// Returns whether two texts look the same, but differ. ASCII characters such as `1` and `l` are not mistaken for each
/// other.
pub fn looks_like(one: &str, other: &str) -> bool {
    one != other && !(one.is_ascii() && other.is_ascii()) && shape(one) == shape(other)
}

/// Returns the part of a text that begins with what looks like `sought`, if it differs from that.
pub fn find_alike<'a>(sought: &str, text: &'a str) -> Option<&'a str> {
    if sought.is_ascii() && text.is_ascii() || text.contains(sought) {
        return None;
    }
    let (mut shapes, mut starts) = (String::new(), Vec::new());
    for (at, c) in text.char_indices().take(MAX_EXAMINED) {
        shapes.push_str(&shape(c.encode_utf8(&mut [0; 4])));
        starts.resize(shapes.len(), at);
    }
    let found = shapes.find(&shape(sought)).and_then(|at| starts.get(at));
    found.map(|at| &text[*at..])
}

/// Returns where a text that looks like `this` first differs from it: `é (U+00E9) instead of e (U+0065)`.
pub fn difference(this: &str, other: &str) -> String {
    let (mut left, mut right) = (this.chars(), other.chars());
    loop {
        let (usual, found) = (left.next(), right.next());
        if usual != found || usual.is_none() {
            return format!("{} instead of {}", named(found), named(usual));
        }
    }
}

fn named(c: Option<char>) -> String {
    match c {
        None => "nothing".to_owned(),
        Some(c) if c.is_alphanumeric() && !is_hostile(c) => {
            format!("{c} (U+{:04X})", u32::from(c))
        }
        Some(c) => format!("U+{:04X}", u32::from(c)),
    }
}

/// Returns the same text for all texts that look the same. Each character is treated alone, so that the shape of a part
/// is a part of the shape.
fn shape(text: &str) -> String {
    let is_seen = |c: &char| !matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    text.chars()
        .take(MAX_EXAMINED)
        .filter(is_seen)
        .flat_map(|c| skeleton(c.encode_utf8(&mut [0; 4])).collect::<Vec<_>>())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_with_other_bytes_look_the_same() {
        for (one, other, difference_) in [
            ("caf\u{e9}", "cafe\u{301}", "e (U+0065) instead of é (U+00E9)"),
            ("ａｂｃ", "abc", "a (U+0061) instead of ａ (U+FF41)"),
            ("a b", "a\u{a0}b", "U+00A0 instead of U+0020"),
            ("p\u{430}per", "paper", "a (U+0061) instead of а (U+0430)"),
            ("film\u{200b}", "film", "nothing instead of U+200B"),
            ("it’s", "it's", "U+0027 instead of U+2019"),
        ] {
            assert!(looks_like(one, other) && looks_like(other, one), "{one} {other}");
            assert_eq!(difference(one, other), difference_);
        }
        for (one, other) in [("k1", "kl"), ("café", "cafe"), ("a", "a"), ("ä", "ö"), ("", "")] {
            assert!(!looks_like(one, other), "{one} {other}");
        }
    }

    #[test]
    fn alike_part_of_text_is_found() {
        let text = "get a: caf\u{e9} (found here)";
        assert_eq!(find_alike("cafe\u{301}", text), Some("caf\u{e9} (found here)"));
        assert_eq!(find_alike("caf\u{e9}", text), None, "it is there");
        assert_eq!(find_alike("tea", text), None);
    }
}
