//! Supports peers that have a custom name, such as `node0`, instead of a libp2p peer ID.
//!
//! Kademlia implementations written by students often name their nodes this way. The name is packed into a synthetic
//! [`PeerId`], together with the position if the program reports one. All other code can then treat these peers like
//! any others. A synthetic ID is an identity multihash with one of these digests:
//!
//! ```text
//!   0xf1, name                              the position is the SHA-256 hash of the name
//!   0xf2, hash (32 bytes), end of name      the same, for a name that is too long to fit
//!   0xf3, length, position, end of name     the position was reported in a `position` event
//! ```
//!
//! These cannot be confused with a real ID, whose digest is a public key and starts with 0x08. A random ID, such as the
//! target of a bucket refresh, can start with any byte. It is told apart by not ending in enough valid text.

use std::{
    collections::HashMap,
    sync::{
        LazyLock, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
};

use libp2p::{PeerId, multihash::Multihash};

use crate::{Position, model::text::is_unsafe_char, parse_peer_id};

const TAG_FULL_NAME: u8 = 0xf1;
const TAG_HASHED_NAME: u8 = 0xf2;
const TAG_CUSTOM_POSITION: u8 = 0xf3;

const IDENTITY_HASH_CODE: u64 = 0;
/// The longest digest that fits in a peer ID, in bytes. This is `MAX_INLINE_KEY_LENGTH` in libp2p-identity.
const MAX_DIGEST_LEN: usize = 42;
/// The length of the digest of [`PeerId::random`], in bytes.
const RANDOM_DIGEST_LEN: usize = 32;
/// Fewer than one in 100 million random IDs decode with a name of at least this many bytes.
const MIN_UNLIKELY_NAME_LEN: usize = 10;
/// The longest name that is accepted, in bytes.
const MAX_NAME_LEN: usize = 1_000;
/// The limit on registered positions. No class runs more nodes than this.
const MAX_POSITIONS: usize = 100_000;
/// Real peer IDs start with one of these. A long name that does so is treated as a corrupted ID.
const LIBP2P_ID_PREFIXES: [&str; 3] = ["12D3KooW", "16Uiu2HA", "Qm"];

/// The peers with a registered position, by name. A reader can start anywhere in a recording and miss the `position`
/// events, so all readers share this map.
static POSITIONED_PEERS: LazyLock<RwLock<HashMap<Box<str>, PeerId>>> = LazyLock::new(RwLock::default);

/// Whether this process has created any synthetic ID. Until it has, IDs are not decoded: libp2p accepts any digest, so
/// a remote peer could otherwise choose its own name and position.
static HAS_SYNTHETIC_IDS: AtomicBool = AtomicBool::new(false);

/// Clears the positions that were registered while reading another recording.
pub fn clear_positions() {
    POSITIONED_PEERS.write().unwrap_or_else(PoisonError::into_inner).clear();
}

/// Parses either a peer ID or a custom name. Returns `None` if `text` is neither.
pub(crate) fn parse_peer(text: &str) -> Option<PeerId> {
    // Some numbers happen to decode as a peer ID, but no real ID consists only of digits.
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number && let Some(peer) = parse_peer_id(text) {
        return Some(peer);
    }

    let has_id_prefix = LIBP2P_ID_PREFIXES.iter().any(|prefix| text.starts_with(prefix));
    let is_corrupted_id = text.len() > MAX_DIGEST_LEN && has_id_prefix;
    if !is_valid_name(text) || text.len() > MAX_NAME_LEN || is_corrupted_id {
        return None;
    }

    if let Some(peer) = POSITIONED_PEERS.read().unwrap_or_else(PoisonError::into_inner).get(text) {
        return Some(*peer);
    }

    if text.len() < MAX_DIGEST_LEN {
        encode_id(&[TAG_FULL_NAME], text)
    } else {
        let mut header = vec![TAG_HASHED_NAME];
        header.extend_from_slice(Position::from_preimage(text.as_bytes()).bytes());
        encode_id(&header, text)
    }
}

fn is_valid_name(text: &str) -> bool {
    !text.trim().is_empty() && !text.chars().any(is_unsafe_char)
}

fn could_be_random(digest_len: usize, name: &str) -> bool {
    digest_len == RANDOM_DIGEST_LEN && name.len() < MIN_UNLIKELY_NAME_LEN
}

/// Registers the position of the peer called `name`, and returns the peer's ID.
///
/// `previous_id` is the ID that the peer was given if an earlier line already mentioned it. An ID cannot change.
pub(crate) fn register_position(
    name: &str,
    position: &Position,
    previous_id: Option<PeerId>,
) -> Result<PeerId, &'static str> {
    // Trailing zeros are dropped to leave more room for the name.
    let bytes = position.bytes();
    let mut significant_len = bytes.iter().rposition(|byte| *byte != 0).map_or(1, |last| last + 1);
    if could_be_random(2 + significant_len + name.len(), name) {
        significant_len += 1;
    }
    let mut header = vec![TAG_CUSTOM_POSITION, u8::try_from(significant_len).unwrap_or(u8::MAX)];
    header.extend_from_slice(&bytes[..significant_len]);

    let peer = encode_id(&header, name).ok_or("not a valid name")?;
    if previous_id.is_some_and(|previous_id| previous_id != peer) {
        return Err(
            "already mentioned on an earlier line; declare its position before the first mention (for this node, in \
             `session`)",
        );
    }

    let mut peers = POSITIONED_PEERS.write().unwrap_or_else(PoisonError::into_inner);
    if peers.len() == MAX_POSITIONS && !peers.contains_key(name) {
        return Err("over the limit on the number of peers with a position");
    }
    peers.insert(name.into(), peer);
    Ok(peer)
}

/// Builds a synthetic ID from `header` and the longest suffix of `name` that fits after it.
fn encode_id(header: &[u8], name: &str) -> Option<PeerId> {
    let available = MAX_DIGEST_LEN - header.len();
    let start = name.ceil_char_boundary(name.len().saturating_sub(available));
    let digest = [header, &name.as_bytes()[start..]].concat();

    HAS_SYNTHETIC_IDS.store(true, Ordering::Relaxed);
    let multihash = Multihash::wrap(IDENTITY_HASH_CODE, &digest).ok()?;
    PeerId::from_multihash(multihash).ok()
}

/// The decoded digest of a synthetic ID.
struct SyntheticId<'a> {
    tag: u8,
    /// The leading bytes of the position. This is empty for [`TAG_FULL_NAME`].
    position: &'a [u8],
    /// The name, or as much of its end as fits.
    name: &'a str,
}

impl<'a> SyntheticId<'a> {
    /// Returns `None` for a real peer ID.
    fn decode(peer: &'a PeerId) -> Option<Self> {
        if !HAS_SYNTHETIC_IDS.load(Ordering::Relaxed) {
            return None;
        }
        let multihash: &Multihash<64> = peer.as_ref();
        if multihash.code() != IDENTITY_HASH_CODE {
            return None;
        }

        let (&tag, payload) = multihash.digest().split_first()?;
        let (position, name) = match tag {
            TAG_FULL_NAME => payload.split_at(0),
            TAG_HASHED_NAME => payload.split_at_checked(32)?,
            TAG_CUSTOM_POSITION => {
                let (&position_len, rest) = payload.split_first()?;
                rest.split_at_checked(position_len.into())?
            }
            _ => return None,
        };

        let name = std::str::from_utf8(name).ok()?;
        if !is_valid_name(name) || position.len() > 32 || could_be_random(multihash.digest().len(), name) {
            return None;
        }
        Some(Self { tag, position, name })
    }
}

/// Returns the peer's custom name, or `None` for a real peer ID. Only the end of a long name is available.
#[must_use]
pub fn own_name(peer: &PeerId) -> Option<&str> {
    SyntheticId::decode(peer).map(|id| id.name)
}

/// Returns whether a program has reported the peer's position. Otherwise, the position is a hash.
#[must_use]
pub fn has_reported_position(peer: &PeerId) -> bool {
    SyntheticId::decode(peer).is_some_and(|id| id.tag == TAG_CUSTOM_POSITION)
}

/// Returns the peer's custom name if parsing that name alone yields the same ID again.
pub(crate) fn full_name(peer: &PeerId) -> Option<&str> {
    let id = SyntheticId::decode(peer)?;
    (id.tag == TAG_FULL_NAME).then_some(id.name)
}

/// Returns the position of a peer with a custom name, or `None` for a real peer ID.
pub(crate) fn position(peer: &PeerId) -> Option<Position> {
    let id = SyntheticId::decode(peer)?;
    match id.tag {
        TAG_FULL_NAME => Some(Position::from_preimage(id.name.as_bytes())),
        _ => Some(Position::from_prefix(id.position)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custom_name_is_preserved_and_determines_position() {
        let long_name = "http://student-7.example.org:8001/a/long/name/ends/here";
        for name in ["node0", "8001", "161", "größe", "a b", long_name] {
            let peer = parse_peer(name).expect(name);
            let suffix = own_name(&peer).expect("the peer should have a custom name");
            assert!(name.ends_with(suffix), "{suffix:?} is not a suffix of {name:?}");
            assert!(suffix.len() >= name.len().min(5), "only {suffix:?} is left of {name:?}");
            assert_eq!(Position::from_peer(&peer), Position::from_preimage(name.as_bytes()), "{name}");
            assert_eq!(parse_peer_id(&peer.to_base58()), Some(peer), "the ID should round-trip through base58");
        }

        // Synthetic IDs exist by now, so a real ID has to be told apart by its digest.
        let real_peer = PeerId::random();
        assert_eq!(parse_peer(&real_peer.to_base58()), Some(real_peer));
        assert_eq!(own_name(&real_peer), None);
    }

    #[test]
    fn random_id_that_starts_with_a_tag_has_no_name() {
        parse_peer("node0").expect("the name should be valid");
        let mut digest = [b'a'; RANDOM_DIGEST_LEN];
        digest[..2].copy_from_slice(&[TAG_CUSTOM_POSITION, 29]);
        let multihash = Multihash::wrap(IDENTITY_HASH_CODE, &digest).expect("the digest should fit");
        let peer = PeerId::from_multihash(multihash).expect("the ID should be valid");

        assert_eq!(own_name(&peer), None);
        assert_eq!(Position::from_peer(&peer), Position::from_preimage(&peer.to_bytes()));
    }

    #[test]
    fn short_name_is_preserved_with_position_of_any_length() {
        for len in 1..=32 {
            let position = Position::from_prefix(&[0xff; 32][..len]);
            let peer = register_position("short", &position, None).expect("the position should be accepted");
            assert_eq!((own_name(&peer), Position::from_peer(&peer)), (Some("short"), position));
        }
    }

    #[test]
    fn invalid_names_are_rejected() {
        let too_long = "x".repeat(2_000);
        let corrupted_id = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nX";
        for name in ["", " ", "a\nb", "a\u{202e}b", &too_long, corrupted_id] {
            assert_eq!(parse_peer(name), None, "{name}");
        }
    }

    #[test]
    fn registered_position_is_encoded_in_id() {
        let name = "a node with a position";
        let hex_160_bits = "3f00112233445566778899aabbccddeeff001122";
        let position = Position::from_hex(hex_160_bits).expect("the digits should be valid");
        register_position(name, &position, None).expect("the position should be accepted");

        let peer = parse_peer(name).expect("the name should be valid");
        assert_eq!(Position::from_peer(&peer), position);
        assert_eq!(own_name(&peer), Some("node with a position"));
    }
}
