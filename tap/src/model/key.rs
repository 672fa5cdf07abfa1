//! Keys, their positions in the 256-bit keyspace, and the XOR distance between positions.
//!
//! ```text
//!   key bytes ──SHA-256──► position ──XOR another position──► distance
//! ```
//!
//! The common prefix length (CPL) of two positions is the number of leading zero bits in their distance. kad numbers
//! its buckets in the opposite direction: its bucket index is 255 − CPL.

pub mod name;

use std::{array, fmt};

use data_encoding::HEXLOWER_PERMISSIVE;
use libp2p::{PeerId, kad::KBucketKey};

use super::text::{hex, is_plain};
use name::own_name;

/// The number of trailing characters that [`short_id`] keeps. The leading characters would be useless, because they
/// are the same for all Ed25519 peers.
pub const TAIL: usize = 6;

/// The multicodec code of sha2-256, followed by the length of its digest.
const SHA256_MULTIHASH_PREFIX: [u8; 2] = [0x12, 0x20];

/// The key of a record or provider record.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Key {
    bytes: Vec<u8>,
    /// Overrides the hash for programs that report their own position for the key.
    custom_position: Option<Box<Position>>,
}

impl Key {
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        Self { bytes: bytes.into(), custom_position: None }
    }

    /// Places the key at `position` rather than at its hash.
    #[must_use]
    pub fn with_position(self, position: Position) -> Self {
        Self { custom_position: Some(Box::new(position)), ..self }
    }

    /// Creates a key from the sha2-256 multihash of `text`. Go and JavaScript peers expect provider keys in this
    /// 34-byte form.
    #[must_use]
    pub fn sha256_multihash(text: &str) -> Self {
        let mut bytes = SHA256_MULTIHASH_PREFIX.to_vec();
        bytes.extend_from_slice(Position::from_preimage(text.as_bytes()).bytes());
        Self::new(bytes)
    }

    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    #[must_use]
    pub fn position(&self) -> Position {
        match &self.custom_position {
            Some(position) => **position,
            None => Position::from_preimage(&self.bytes),
        }
    }
}

/// Shows the key as text if it is [plain](is_plain), and in hex otherwise.
impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match std::str::from_utf8(&self.bytes) {
            Ok(text) if is_plain(text) => f.write_str(text),
            _ => f.write_str(&hex(&self.bytes)),
        }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({self})")
    }
}

/// Returns the last [`TAIL`] characters of a peer ID, or of the peer's custom name if it has one.
#[must_use]
pub fn short_id(peer: &PeerId) -> String {
    if let Some(name) = own_name(peer) {
        let start = name.char_indices().rev().nth(TAIL - 1).map_or(0, |(index, _)| index);
        return name[start..].to_owned();
    }

    // Base58 is ASCII, so every index is a character boundary.
    let base58 = peer.to_base58();
    base58[base58.len().saturating_sub(TAIL)..].to_owned()
}

/// A position in the 256-bit keyspace. The libp2p kad-dht specification defines it as the SHA-256 hash of a key or
/// peer ID.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct Position([u8; 32]);

impl Position {
    /// Computes a position by hashing `bytes`.
    #[must_use]
    pub fn from_preimage(bytes: &[u8]) -> Self {
        let key = KBucketKey::new(bytes);
        let mut position = [0; 32];
        position.copy_from_slice(key.hashed_bytes());
        Self(position)
    }

    /// Returns the position of a peer. It is the hash of the peer ID, unless the peer has a [custom name](name).
    #[must_use]
    pub fn from_peer(peer: &PeerId) -> Self {
        name::position(peer).unwrap_or_else(|| Self::from_preimage(&peer.to_bytes()))
    }

    /// Parses 2 to 64 hex digits as the leading bits of a position. The remaining bits are zero.
    #[must_use]
    pub fn from_hex(digits: &str) -> Option<Self> {
        let digits = digits.strip_prefix("0x").unwrap_or(digits);
        let padded = format!("{digits:0<64}");
        let bytes = HEXLOWER_PERMISSIVE.decode(padded.as_bytes()).ok()?;
        if digits.len() < 2 || bytes.len() != 32 {
            return None;
        }
        Some(Self::from_prefix(&bytes))
    }

    /// Pads `prefix`, which must not be longer than 32 bytes, with zeros.
    pub(crate) fn from_prefix(prefix: &[u8]) -> Self {
        let mut position = [0; 32];
        position[..prefix.len()].copy_from_slice(prefix);
        Self(position)
    }

    /// Returns the position in big-endian byte order.
    #[must_use]
    pub fn bytes(&self) -> &[u8; 32] {
        &self.0
    }

    #[must_use]
    pub fn distance(&self, other: &Self) -> Distance {
        let left = self.to_words();
        let right = other.to_words();
        Distance(array::from_fn(|index| left[index] ^ right[index]))
    }

    /// Returns the position that is exactly `distance` away. With the XOR metric, there is only one.
    #[must_use]
    pub fn at_distance(&self, distance: &Distance) -> Self {
        let xor = self.distance(&Self(distance.bytes()));
        Self(xor.bytes())
    }

    /// Returns a copy with one bit inverted, so that the two positions share exactly `bit` leading bits.
    #[must_use]
    pub fn flipped(&self, bit: u16) -> Self {
        let mut bytes = self.0;
        if let Some(byte) = bytes.get_mut(usize::from(bit / 8)) {
            *byte ^= 0x80 >> (bit % 8);
        }
        Self(bytes)
    }

    /// Returns the first `count` bits as a number. `count` is capped at 16.
    #[must_use]
    pub fn leading_bits(&self, count: u16) -> u16 {
        let prefix = u16::from_be_bytes([self.0[0], self.0[1]]);
        let unused_bits = 16 - count.min(16);
        prefix.checked_shr(u32::from(unused_bits)).unwrap_or(0)
    }

    /// Returns the number of leading bits that the two positions share, from 0 to 256.
    #[must_use]
    pub fn common_prefix(&self, other: &Self) -> u16 {
        self.distance(other).leading_zeros()
    }

    /// Splits the position into 64-bit words, most significant first.
    fn to_words(self) -> [u64; 4] {
        array::from_fn(|index| self.0[8 * index..].first_chunk().map_or(0, |word| u64::from_be_bytes(*word)))
    }
}

/// An XOR distance. The most significant word comes first, so distances compare like 256-bit numbers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct Distance([u64; 4]);

impl Distance {
    /// Returns the distance in big-endian byte order.
    #[must_use]
    pub fn bytes(&self) -> [u8; 32] {
        array::from_fn(|index| self.0[index / 8].to_be_bytes()[index % 8])
    }

    /// Returns the distance as a fraction of the keyspace, from 0 to 1.
    #[must_use]
    pub fn as_fraction(&self) -> f64 {
        // Only the top 96 bits are used. They are split into 32-bit digits, which convert to `f64` exactly.
        let digit = |bits: u64| f64::from(u32::try_from(bits).unwrap_or(0));
        let high = digit(self.0[0] >> 32);
        let middle = digit(self.0[0] & u64::from(u32::MAX));
        let low = digit(self.0[1] >> 32);

        let scale = (-32.0_f64).exp2();
        (high + (middle + low * scale) * scale) * scale
    }

    /// Returns the number of leading zero bits, from 0 to 256. This is the common prefix length of the two positions.
    #[must_use]
    pub fn leading_zeros(&self) -> u16 {
        let zero_words = self.0.iter().take_while(|word| **word == 0).count();
        let extra_bits = self.0.get(zero_words).map_or(0, |word| word.leading_zeros());
        u16::try_from(zero_words * 64).unwrap_or(256) + u16::try_from(extra_bits).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_prefix_matches_kad_bucket_index() {
        for _ in 0..200 {
            let first = PeerId::random();
            let second = PeerId::random();
            let kad_distance = KBucketKey::from(first).distance(&KBucketKey::from(second));
            let bucket_index = kad_distance.ilog2().expect("random peers should differ");

            let cpl = Position::from_peer(&first).common_prefix(&Position::from_peer(&second));
            assert_eq!(u32::from(cpl), 255 - bucket_index);
        }
    }

    #[test]
    fn at_distance_inverts_distance() {
        let origin = Position::from_preimage(b"here");
        let target = Position::from_preimage(b"there");
        assert_eq!(origin.at_distance(&origin.distance(&target)), target);
    }

    #[test]
    fn equal_positions_share_all_bits() {
        let position = Position::from_preimage(b"here");
        assert_eq!(position.common_prefix(&position), 256);
    }

    #[test]
    fn hashed_key_is_sha2_256_multihash() {
        let key = Key::sha256_multihash("hello");
        assert_eq!(key.to_string(), "0x12202cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824");
    }

    #[test]
    fn key_is_displayed_as_hex_unless_it_is_plain_text() {
        assert_eq!(Key::new("grün").to_string(), "grün");
        assert_eq!(Key::new(vec![0xff, 0x00]).to_string(), "0xff00");
        assert_eq!(Key::new("a\u{202e}b").to_string(), "0x61e280ae62");
        assert_eq!(Key::new("0x12").to_string(), "0x30783132");
        assert_eq!(Key::new("").to_string(), "0x");
    }
}
