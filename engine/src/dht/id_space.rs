//! IDs of a few bits, as courses use them.
//!
//! Nodes and keys still have real hashes. An ID is the start of one, and no two nodes start alike, so the IDs alone
//! decide which nodes are closest.

use std::ops::RangeInclusive;

use super::{Key, Position};

/// Begins the text of a key that stands for an ID.
const KEY_PREFIX: &str = "bits:";

/// All IDs of one width.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdSpace {
    bits: u16,
}

impl IdSpace {
    /// The supported widths. Each further bit doubles the search for a hash that starts with a given ID.
    pub const BITS: RangeInclusive<u16> = 2..=8;

    pub fn new(bits: u16) -> Option<Self> {
        Self::BITS.contains(&bits).then_some(Self { bits })
    }

    pub fn bits(self) -> u16 {
        self.bits
    }

    pub fn size(self) -> usize {
        1 << self.bits
    }

    pub fn id_of(self, position: &Position) -> usize {
        position.leading_bits(self.bits).into()
    }

    pub fn format(self, id: usize) -> String {
        format!("{id:0width$b}", width = self.bits.into())
    }

    pub fn distance(self, one: &Position, other: &Position) -> usize {
        self.id_of(one) ^ self.id_of(other)
    }

    /// Returns the distances of the bucket for the peers that share `cpl` bits with its owner.
    pub fn bucket_distances(self, cpl: u16) -> RangeInclusive<usize> {
        let limit = self.size().checked_shr(cpl.into()).unwrap_or(0);
        limit / 2..=limit.saturating_sub(1)
    }

    /// Parses an ID that is written with all of its bits.
    pub fn parse_bits(self, word: &str) -> Option<usize> {
        if word.len() != usize::from(self.bits) || !is_number(word) {
            return None;
        }
        usize::from_str_radix(word, 2).ok()
    }

    /// Parses an ID that is written in bits or in decimal. No word is both, because a decimal number with as many digits
    /// as an ID has bits is out of range.
    pub fn parse(self, word: &str) -> Option<usize> {
        // With a leading zero, the word is more likely to lack a bit than to be decimal.
        let is_decimal = is_number(word) && (word == "0" || !word.starts_with('0'));
        self.parse_bits(word).or_else(|| word.parse().ok().filter(|id| is_decimal && *id < self.size()))
    }

    /// Like [`Self::parse`], but also accepts the prefixes of `0b111`, `0x7`, `n0111` and `N7`. As keys, these are text
    /// or bytes.
    pub fn parse_prefixed(self, word: &str) -> Option<usize> {
        match split_id(word)? {
            (Some(radix), digits) => usize::from_str_radix(digits, radix).ok().filter(|id| *id < self.size()),
            (None, digits) => self.parse(digits),
        }
    }

    /// Returns the bits that a key stands for, if it is an ID of this width.
    pub fn bits_of(self, key: &Key) -> Option<&str> {
        key_bits(key).filter(|bits| bits.len() == usize::from(self.bits))
    }

    /// Returns a key whose hash starts with `id`. It is the same in every network.
    pub fn key(self, id: usize) -> Key {
        let bits = self.format(id);
        let mut attempt: u64 = 0;
        loop {
            let key = Key::new(format!("{KEY_PREFIX}{bits}:{attempt}"));
            if self.id_of(&key.position()) == id {
                return key;
            }
            attempt += 1;
        }
    }
}

/// Splits a word that is written like an ID into the radix that its prefix states, if any, and its digits.
pub fn split_id(word: &str) -> Option<(Option<u32>, &str)> {
    let (radix, digits) = match word.as_bytes() {
        [b'0', b'b' | b'B', ..] => (Some(2), &word[2..]),
        [b'0', b'x' | b'X', ..] => (Some(16), &word[2..]),
        [b'n' | b'N', ..] => (None, &word[1..]),
        _ => (None, word),
    };
    let is_hex = radix == Some(16) && !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_hex || is_number(digits)).then_some((radix, digits))
}

/// Returns whether a word consists of decimal digits.
pub fn is_number(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the bits that a key from [`IdSpace::key`] stands for.
pub fn key_bits(key: &Key) -> Option<&str> {
    let text = str::from_utf8(key.bytes().strip_prefix(KEY_PREFIX.as_bytes())?).ok()?;
    let (bits, _attempt) = text.split_once(':')?;
    let space = IdSpace::new(bits.len().try_into().ok()?)?;
    (space.parse_bits(bits)? == space.id_of(&key.position())).then_some(bits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_id_has_one_meaning_and_a_key() {
        for space in IdSpace::BITS.filter_map(IdSpace::new) {
            for id in 0..space.size() {
                assert_eq!(space.parse(&space.format(id)), Some(id));
                assert_eq!(space.parse(&id.to_string()), Some(id));
                assert_eq!(key_bits(&space.key(id)), Some(space.format(id).as_str()));
            }
        }
    }

    #[test]
    fn words_of_another_width_are_no_ids() {
        let space = IdSpace::new(4).expect("the width is supported");
        for word in ["", "011", "101", "01111", "16", "+7", "0012"] {
            assert_eq!(space.parse(word), None, "{word}");
        }
    }
}
