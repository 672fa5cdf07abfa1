//! Values that prove themselves: IPNS records and public keys. Their key names the peer that must have signed them.
//!
//! ```text
//!   /ipns/NAME   where the name points, signed by NAME     protobuf, and in it the signed fields as DAG-CBOR
//!   /pk/PEER     the public key of PEER                    protobuf
//! ```
//!
//! Sources: the specifications of IPNS records and of libp2p's peer IDs.

use std::{fmt, time::SystemTime};

use libp2p::{PeerId, identity::PublicKey, multihash::Multihash};
use prost::Message as _;

use super::{
    Key,
    name::{Namespace, record_of},
    shown, shown_in,
};

/// What is signed begins with these bytes.
const SIGNED: &[u8] = b"ipns-signature:";
/// Characters shown of where a name points: a path with a CID in base32 has 65.
const MAX_TARGET: usize = 200;
/// The most bytes of an IPNS record, by the specification. Kubo and js-ipns refuse larger ones.
const MAX_IPNS: usize = 10 << 10;
/// The multihash code of a peer ID that contains its public key.
const IDENTITY: u64 = 0x00;

/// A value found for a key under `/ipns/` or `/pk/`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SignedValue {
    /// Where the name points, or the type of the public key; `None` if the value cannot be read.
    says: Option<String>,
    /// The order of an IPNS name's records.
    sequence: u64,
    valid_until: Option<SystemTime>,
    /// Whether the peer that the key names has signed it.
    is_genuine: bool,
    is_too_large: bool,
    namespace: Namespace,
}

/// Why a value must not be used.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flaw {
    Expired,
    Forged,
    TooLarge,
    Unreadable,
}

/// How good a value is: usable ones first, then genuine ones, then by sequence, then by how long it is valid. Kubo and
/// js-ipns choose in this order.
pub(crate) type Rank = (bool, bool, u64, Option<SystemTime>);

impl SignedValue {
    /// Reads a value. Returns `None` if the key is not of such a record.
    pub fn of(key: &Key, value: &[u8]) -> Option<Self> {
        let (namespace, signer) = record_of(key)?;
        let read = match namespace {
            Namespace::Ipns => ipns(&signer, value),
            Namespace::Pk => public_key(&signer, value),
        };
        let unreadable =
            Self { says: None, sequence: 0, valid_until: None, is_genuine: false, is_too_large: false, namespace };
        Some(read.unwrap_or(unreadable))
    }

    /// Returns why it must not be used at this time. If the time is unknown, an expired one counts as valid.
    pub fn flaw(&self, now: Option<SystemTime>) -> Option<Flaw> {
        match self {
            Self { says: None, .. } => Some(Flaw::Unreadable),
            Self { is_genuine: false, .. } => Some(Flaw::Forged),
            Self { is_too_large: true, .. } => Some(Flaw::TooLarge),
            Self { valid_until: Some(until), .. } if now.is_some_and(|now| now > *until) => Some(Flaw::Expired),
            _ => None,
        }
    }

    pub(crate) fn rank(&self, now: Option<SystemTime>) -> Rank {
        (self.flaw(now).is_none(), self.is_genuine, self.sequence, self.valid_until)
    }

    /// Describes it in a few words, next to a better one.
    pub fn in_short(&self, now: Option<SystemTime>) -> String {
        match (self.flaw(now), self.namespace) {
            (Some(Flaw::Unreadable), _) => "an unreadable one".to_owned(),
            (Some(Flaw::Forged), _) => "a forged one".to_owned(),
            (Some(Flaw::TooLarge), _) => format!("one that is too large, sequence {}", self.sequence),
            (Some(Flaw::Expired), _) => format!("an expired one, sequence {}", self.sequence),
            (None, Namespace::Ipns) => format!("an older one, sequence {}", self.sequence),
            (None, Namespace::Pk) => "the same key, written differently".to_owned(),
        }
    }

    /// Describes it in full.
    pub fn in_words(&self, now: Option<SystemTime>) -> String {
        let flaw = match self.flaw(now) {
            Some(Flaw::Expired) => "expired: ",
            Some(Flaw::Forged) => "forged: ",
            Some(Flaw::TooLarge) => "too large (IPNS records have at most 10 KiB): ",
            Some(Flaw::Unreadable) | None => "",
        };
        format!("{flaw}{self}")
    }
}

impl fmt::Display for SignedValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(says) = &self.says else {
            return f.write_str(match self.namespace {
                Namespace::Ipns => "not an IPNS record",
                Namespace::Pk => "not a public key",
            });
        };
        f.write_str(says)?;
        if self.namespace == Namespace::Ipns {
            write!(f, ", sequence {}", self.sequence)?;
        }
        if let Some(until) = self.valid_until {
            let until = humantime::format_rfc3339_seconds(until).to_string();
            write!(f, ", valid until {} UTC", until.get(..16).unwrap_or(&until).replace('T', " "))?;
        }
        f.write_str(match (self.namespace, self.is_genuine) {
            (Namespace::Ipns, true) => ", signed by this name",
            (Namespace::Ipns, false) => ", not signed by this name",
            (Namespace::Pk, true) => ", fits the peer ID",
            (Namespace::Pk, false) => ", of another peer",
        })
    }
}

/// Returns a value in words: what it proves if its key is of such a record, else its text or bytes.
pub fn value_in_words(key: &Key, value: &[u8], now: Option<SystemTime>) -> String {
    match SignedValue::of(key, value) {
        Some(signed) if signed.says.is_none() => format!("{signed}: {}", shown(value)),
        Some(signed) => signed.in_words(now),
        None => shown(value),
    }
}

/// An IPNS record. The fields outside of `data` are of the first version, and only repeat what is in it.
#[derive(Clone, PartialEq, prost::Message)]
struct IpnsEntry {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    validity: Vec<u8>,
    #[prost(uint64, tag = "5")]
    sequence: u64,
    /// Only keys that are too long for a peer ID, such as RSA, are sent along.
    #[prost(bytes = "vec", tag = "7")]
    public_key: Vec<u8>,
    #[prost(bytes = "vec", tag = "8")]
    signature: Vec<u8>,
    #[prost(bytes = "vec", tag = "9")]
    data: Vec<u8>,
}

fn ipns(signer: &PeerId, value: &[u8]) -> Option<SignedValue> {
    let entry = IpnsEntry::decode(value).ok()?;
    let fields = SignedFields::read(&entry.data).or_else(|| {
        // a record of the first version: its signature does not cover all fields, so it no longer counts
        let (value, validity) = (entry.value.as_slice(), entry.validity.as_slice());
        (entry.data.is_empty() && !value.is_empty()).then_some(SignedFields {
            value,
            validity,
            sequence: entry.sequence,
        })
    })?;
    let is_repeated = entry.value.is_empty()
        || (entry.value == fields.value && entry.validity == fields.validity && entry.sequence == fields.sequence);
    let is_signed = key_of(signer, &entry.public_key)
        .is_some_and(|key| key.verify(&[SIGNED, &entry.data].concat(), &entry.signature));
    let until = std::str::from_utf8(fields.validity).ok()?;
    Some(SignedValue {
        says: Some(shown_in(fields.value, MAX_TARGET)),
        sequence: fields.sequence,
        valid_until: Some(humantime::parse_rfc3339(until).ok()?),
        is_genuine: is_signed && is_repeated,
        is_too_large: value.len() > MAX_IPNS,
        namespace: Namespace::Ipns,
    })
}

/// Returns the public key of a peer: from its ID, or this one if it fits the ID.
fn key_of(peer: &PeerId, sent: &[u8]) -> Option<PublicKey> {
    let id = Multihash::<64>::from_bytes(&peer.to_bytes()).ok()?;
    let encoded = if id.code() == IDENTITY { id.digest() } else { sent };
    PublicKey::try_decode_protobuf(encoded).ok().filter(|key| key.to_peer_id() == *peer)
}

fn public_key(peer: &PeerId, value: &[u8]) -> Option<SignedValue> {
    let key = PublicKey::try_decode_protobuf(value).ok()?;
    Some(SignedValue {
        says: Some(format!("public key ({})", key.key_type())),
        sequence: 0,
        valid_until: None,
        is_genuine: key.to_peer_id() == *peer,
        is_too_large: false,
        namespace: Namespace::Pk,
    })
}

/// The signed fields of an IPNS record that are shown.
struct SignedFields<'a> {
    value: &'a [u8],
    validity: &'a [u8],
    sequence: u64,
}

impl<'a> SignedFields<'a> {
    /// Reads a map of DAG-CBOR. Further fields are ignored.
    fn read(data: &'a [u8]) -> Option<Self> {
        let mut from = Cbor(data);
        let Item::Map(fields) = from.item()? else { return None };
        let (mut value, mut validity, mut sequence) = (None, None, None);
        for _ in 0..fields {
            let Item::Text(name) = from.item()? else { return None };
            match (name, from.whole_item()?) {
                (b"Value", Item::Bytes(bytes)) => value = Some(bytes),
                (b"Validity", Item::Bytes(bytes)) => validity = Some(bytes),
                (b"Sequence", Item::Number(number)) => sequence = Some(number),
                _ => {}
            }
        }
        Some(Self { value: value?, validity: validity?, sequence: sequence? })
    }
}

/// The rest of some DAG-CBOR (RFC 8949).
struct Cbor<'a>(&'a [u8]);

enum Item<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    Text(&'a [u8]),
    /// Its number of fields, which follow.
    Map(u64),
    /// Its number of items, which follow.
    List(u64),
    /// Negative numbers, true, false and null.
    Other,
}

impl Item<'_> {
    /// Returns how many items follow that belong to this one.
    fn parts(&self) -> Option<u64> {
        match self {
            Self::Map(fields) => fields.checked_mul(2),
            Self::List(items) => Some(*items),
            _ => Some(0),
        }
    }
}

impl<'a> Cbor<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    /// Reads an item, and passes over all that is in it.
    fn whole_item(&mut self) -> Option<Item<'a>> {
        let item = self.item()?;
        let mut left = item.parts()?;
        while left > 0 {
            left = (left - 1).checked_add(self.item()?.parts()?)?;
        }
        Some(item)
    }

    fn item(&mut self) -> Option<Item<'a>> {
        let first = *self.take(1)?.first()?;
        let number = match first & 0x1f {
            small @ 0..=23 => u64::from(small),
            size @ 24..=27 => {
                self.take(1 << (size - 24))?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
            }
            _ => return None, // of unknown length, which DAG-CBOR forbids
        };
        Some(match first >> 5 {
            0 => Item::Number(number),
            1 | 7 => Item::Other,
            2 => Item::Bytes(self.take(usize::try_from(number).ok()?)?),
            3 => Item::Text(self.take(usize::try_from(number).ok()?)?),
            4 => Item::List(number),
            5 => Item::Map(number),
            _ => Item::List(1), // a link: its number says that it is one, and its bytes follow
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    // Made by js-ipns 10.1.6, `createIPNSRecord` and `marshalIPNSRecord`. The first three are signed by NAME, the forged
    // one by another key, and the last one by an RSA key.
    const SEQUENCE_7: &[u8] = include_bytes!("../../../tests/ipns/sequence-7.ipns");
    const SEQUENCE_8: &[u8] = include_bytes!("../../../tests/ipns/sequence-8.ipns");
    const EXPIRED: &[u8] = include_bytes!("../../../tests/ipns/expired.ipns");
    const FORGED: &[u8] = include_bytes!("../../../tests/ipns/forged.ipns");
    const RSA: &[u8] = include_bytes!("../../../tests/ipns/rsa.ipns");
    const NAME: &str = "12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu";
    const RSA_NAME: &str = "QmTXBwwdsaFTRJb2qmWfxozrD2gFuQUfu6d4ejpPVXmWAX";

    fn key(namespace: Namespace, peer: &str) -> Key {
        let peer: PeerId = peer.parse().expect("a peer ID");
        Key::new([namespace.prefix().as_bytes(), &peer.to_bytes()].concat())
    }

    /// A day in 2025.
    fn now() -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(20_300 * 24 * 60 * 60)
    }

    #[test]
    fn ipns_record_is_shown_in_words() {
        let words = |name, value| value_in_words(&key(Namespace::Ipns, name), value, Some(now()));
        let target = "/ipfs/bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";
        let valid = "valid until 2126-12-23 17:15 UTC";
        assert_eq!(words(NAME, SEQUENCE_7), format!("{target}, sequence 7, {valid}, signed by this name"));
        assert_eq!(words(RSA_NAME, RSA), format!("{target}, sequence 1, {valid}, signed by this name"));
        assert_eq!(words(NAME, FORGED), format!("forged: {target}, sequence 10, {valid}, not signed by this name"));
        let expired = words(NAME, EXPIRED);
        assert!(expired.starts_with("expired: /ipfs/bafkreigh2"), "{expired}");
        assert!(expired.ends_with(", sequence 9, valid until 2016-12-22 05:15 UTC, signed by this name"), "{expired}");
        assert_eq!(words(NAME, b"hello"), "not an IPNS record: hello");
    }

    #[test]
    fn latest_valid_record_ranks_first() {
        let rank = |value| SignedValue::of(&key(Namespace::Ipns, NAME), value).expect("an IPNS key").rank(Some(now()));
        let sorted = [&b"hello"[..], FORGED, EXPIRED, SEQUENCE_7, SEQUENCE_8].map(rank);
        assert!(sorted.is_sorted(), "{sorted:?}");
    }

    #[test]
    fn changed_or_cut_record_is_not_genuine() {
        let key = key(Namespace::Ipns, NAME);
        let whole = SignedValue::of(&key, SEQUENCE_8).expect("an IPNS key");
        for at in 0..SEQUENCE_8.len() {
            let mut changed = SEQUENCE_8.to_vec();
            changed[at] ^= 1;
            let signed = SignedValue::of(&key, &changed).expect("an IPNS key");
            assert!(!signed.is_genuine || signed == whole, "{at}: {signed}"); // the first version's signature is not read
            SignedValue::of(&key, &SEQUENCE_8[..at]).expect("cut anywhere, it is still read without a panic");
        }
    }

    /// Returns a record signed by a new name, with its key. `more` is a further field, as CBOR.
    fn signed_with(more: &[u8]) -> (Key, Vec<u8>) {
        let pair = libp2p::identity::Keypair::generate_ed25519();
        let until = b"2126-12-23T17:15:00Z";
        let data = [b"\xa4\x65Value\x42/a\x68Validity\x54", &until[..], b"\x68Sequence\x01\x64more", more].concat();
        let signature = pair.sign(&[SIGNED, &data].concat()).expect("it signs");
        let record = IpnsEntry { signature, data, ..IpnsEntry::default() }.encode_to_vec();
        (key(Namespace::Ipns, &pair.public().to_peer_id().to_base58()), record)
    }

    #[test]
    fn further_fields_are_ignored_unless_record_is_too_large() {
        for more in [&b"\xa1\x61a\x82\x01\xa1\x61b\xf6"[..], b"\xd8\x2a\x42\x00\x01", b"\x80"] {
            let (key, record) = signed_with(more);
            let signed = SignedValue::of(&key, &record).expect("an IPNS key");
            assert_eq!((signed.flaw(Some(now())), signed.sequence), (None, 1), "{more:x?}: {signed}");
        }
        let (key, record) = signed_with(&[&b"\x59\x28\x00"[..], &[0; MAX_IPNS]].concat());
        let signed = SignedValue::of(&key, &record).expect("an IPNS key");
        assert_eq!(signed.flaw(Some(now())), Some(Flaw::TooLarge), "{signed}");
        let endless = SignedValue::of(&key, &signed_with(b"\xbb\xff\xff\xff\xff\xff\xff\xff\xff").1);
        assert_eq!(endless.expect("an IPNS key").flaw(None), Some(Flaw::Unreadable));
    }

    #[test]
    fn public_key_must_fit_its_peer() {
        let pair = libp2p::identity::Keypair::generate_ed25519();
        let value = pair.public().encode_protobuf();
        let own = key(Namespace::Pk, &pair.public().to_peer_id().to_base58());
        assert_eq!(value_in_words(&own, &value, Some(now())), "public key (Ed25519), fits the peer ID");
        let other = value_in_words(&key(Namespace::Pk, NAME), &value, Some(now()));
        assert_eq!(other, "forged: public key (Ed25519), of another peer");
        assert_eq!(value_in_words(&Key::new("greeting"), b"hello", Some(now())), "hello");
    }
}
