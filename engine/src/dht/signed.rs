//! Self-certifying values: IPNS records and public keys. Their DHT key names the peer that they must belong to.
//!
//! ```text
//!   /ipns/NAME   the target of NAME, signed by NAME        protobuf that wraps the signed fields in DAG-CBOR
//!   /pk/PEER     the public key of PEER                    protobuf
//! ```
//!
//! The formats are defined by the IPNS record and libp2p peer ID specifications.

use std::{fmt, time::SystemTime};

use libp2p::{PeerId, identity::PublicKey, multihash::Multihash};
use minicbor::{Decoder, data::Type};
use prost::Message as _;

use super::{
    Key,
    name::{Namespace, split_record_key},
};
use crate::format::{format_value, preview_value, preview_value_with_limit};

/// The bytes that are prepended to a record's data before it is signed.
const SIGNATURE_PREFIX: &[u8] = b"ipns-signature:";
/// The number of characters shown of an IPNS target. A path with a base32 CID has 65.
const MAX_TARGET_CHARS: usize = 200;
/// The maximum size of an IPNS record according to the specification. Kubo and js-ipns reject larger records.
const MAX_IPNS_RECORD_BYTES: usize = 10 * 1024;
/// The only `ValidityType` that is defined. It means that `Validity` is the time at which the record expires.
const END_OF_LIFE_VALIDITY: u64 = 0;
/// The multihash code of a peer ID that contains its public key.
const IDENTITY_HASH_CODE: u64 = 0x00;
/// The first second that RFC 3339 cannot express.
const YEAR_10000_UNIX_TIME: u64 = 253_402_300_800;

/// A value found for a key under `/ipns/` or `/pk/`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SignedValue {
    /// The target of the IPNS name or the type of the public key, or `None` if the value cannot be decoded.
    content: Option<String>,
    /// The sequence number, which orders the records of an IPNS name.
    sequence: u64,
    /// When an IPNS record expires, or `None` if it has an unknown type of validity. A public key never expires.
    valid_until: Option<SystemTime>,
    /// Whether the value really comes from the peer named in the key.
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
    UnknownValidityType,
    Unreadable,
}

/// The sort key for choosing the best of several values, where greater is better.
///
/// The fields are compared in declaration order, which matches how Kubo and js-ipns choose.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ValueRank {
    is_usable: bool,
    is_genuine: bool,
    sequence: u64,
    valid_until: Option<SystemTime>,
}

impl SignedValue {
    /// Decodes and verifies a value. Returns `None` if the key is not under `/ipns/` or `/pk/`.
    pub fn decode(key: &Key, value: &[u8]) -> Option<Self> {
        let (namespace, signer) = split_record_key(key)?;
        let decoded = match namespace {
            Namespace::Ipns => decode_ipns_record(&signer, value),
            Namespace::Pk => decode_public_key(&signer, value),
        };
        Some(decoded.unwrap_or_else(|| Self::unreadable(namespace)))
    }

    fn unreadable(namespace: Namespace) -> Self {
        Self { content: None, sequence: 0, valid_until: None, is_genuine: false, is_too_large: false, namespace }
    }

    /// Returns the reason why the value must not be used at `now`, if any. Expiry is not checked if `now` is `None`.
    pub fn flaw(&self, now: Option<SystemTime>) -> Option<Flaw> {
        if self.content.is_none() {
            Some(Flaw::Unreadable)
        } else if !self.is_genuine {
            Some(Flaw::Forged)
        } else if self.is_too_large {
            Some(Flaw::TooLarge)
        } else if self.namespace == Namespace::Ipns && self.valid_until.is_none() {
            Some(Flaw::UnknownValidityType)
        } else if let Some(now) = now
            && let Some(valid_until) = self.valid_until
            && now > valid_until
        {
            Some(Flaw::Expired)
        } else {
            None
        }
    }

    pub(crate) fn rank(&self, now: Option<SystemTime>) -> ValueRank {
        ValueRank {
            is_usable: self.flaw(now).is_none(),
            is_genuine: self.is_genuine,
            sequence: self.sequence,
            valid_until: self.valid_until,
        }
    }

    /// Describes the value briefly, for display next to a better value.
    pub fn describe_briefly(&self, now: Option<SystemTime>) -> String {
        match (self.flaw(now), self.namespace) {
            (Some(Flaw::Unreadable), _) => "an unreadable record".to_owned(),
            (Some(Flaw::Forged), _) => "a forged record".to_owned(),
            (Some(Flaw::TooLarge), _) => format!("an oversized record, sequence {}", self.sequence),
            (Some(Flaw::UnknownValidityType), _) => format!("an invalid record, sequence {}", self.sequence),
            (Some(Flaw::Expired), _) => format!("an expired record, sequence {}", self.sequence),
            (None, Namespace::Ipns) => format!("an older record, sequence {}", self.sequence),
            (None, Namespace::Pk) => "the same key, encoded differently".to_owned(),
        }
    }

    /// Describes the value in full, starting with its flaw if it has one.
    pub fn describe(&self, now: Option<SystemTime>) -> String {
        let prefix = match self.flaw(now) {
            Some(Flaw::Expired) => "expired: ",
            Some(Flaw::Forged) => "forged: ",
            Some(Flaw::TooLarge) => "too large (IPNS records are limited to 10 KiB): ",
            Some(Flaw::UnknownValidityType) => "invalid (ValidityType must be 0): ",
            Some(Flaw::Unreadable) | None => "",
        };
        format!("{prefix}{self}")
    }
}

impl fmt::Display for SignedValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(content) = &self.content else {
            return f.write_str(match self.namespace {
                Namespace::Ipns => "not an IPNS record",
                Namespace::Pk => "not a public key",
            });
        };
        f.write_str(content)?;
        if self.namespace == Namespace::Ipns {
            write!(f, ", sequence {}", self.sequence)?;
        }
        if let Some(valid_until) = self.valid_until {
            let timestamp = humantime::format_rfc3339_seconds(valid_until).to_string();
            let without_seconds = timestamp.get(.."YYYY-MM-DDThh:mm".len()).unwrap_or(&timestamp);
            write!(f, ", valid until {} UTC", without_seconds.replace('T', " "))?;
        }
        f.write_str(match (self.namespace, self.is_genuine) {
            (Namespace::Ipns, true) => ", signed by this name",
            (Namespace::Ipns, false) => ", not signed by this name",
            (Namespace::Pk, true) => ", matches the peer ID",
            (Namespace::Pk, false) => ", belongs to another peer",
        })
    }
}

/// Returns the whole value if [`describe_record_value`] shows only its beginning.
pub fn format_if_shortened(key: &Key, value: &[u8]) -> Option<String> {
    let is_described = SignedValue::decode(key, value).is_some_and(|signed| signed.content.is_some());
    let whole = format_value(value);
    (!is_described && !preview_value(value).starts_with(&whole)).then_some(whole)
}

/// Describes the contents of an IPNS or public key record. Any other value is formatted as text or hex.
pub fn describe_record_value(key: &Key, value: &[u8], now: Option<SystemTime>) -> String {
    match SignedValue::decode(key, value) {
        Some(signed) if signed.content.is_none() => format!("{signed}: {}", preview_value(value)),
        Some(signed) => signed.describe(now),
        None => preview_value(value),
    }
}

/// The protobuf form of an IPNS record. Fields 1 to 6 date from version 1 of the format. Apart from the signature, they
/// only duplicate what is in `data`.
#[derive(Clone, PartialEq, prost::Message)]
struct IpnsEntry {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    legacy_signature: Vec<u8>,
    #[prost(uint64, tag = "3")]
    validity_type: u64,
    #[prost(bytes = "vec", tag = "4")]
    validity: Vec<u8>,
    #[prost(uint64, tag = "5")]
    sequence: u64,
    #[prost(uint64, tag = "6")]
    ttl: u64,
    /// The signer's public key. It is included only if it is too long to be embedded in the peer ID, as RSA keys are.
    #[prost(bytes = "vec", tag = "7")]
    public_key: Vec<u8>,
    #[prost(bytes = "vec", tag = "8")]
    signature: Vec<u8>,
    #[prost(bytes = "vec", tag = "9")]
    data: Vec<u8>,
}

impl IpnsEntry {
    /// Returns the fields from `data`, or the legacy fields if this is a version 1 record.
    ///
    /// A version 1 record can be displayed, but never counts as genuine: its signature does not cover all fields, so
    /// it is not checked.
    fn fields(&self) -> Option<IpnsFields<'_>> {
        if self.data.is_empty() { self.legacy_fields() } else { IpnsFields::decode(&self.data) }
    }

    /// Returns the unsigned copies of the fields. As the specification says, they are ignored unless the record has a
    /// legacy value or signature.
    fn legacy_fields(&self) -> Option<IpnsFields<'_>> {
        if self.value.is_empty() && self.legacy_signature.is_empty() {
            return None;
        }
        Some(IpnsFields {
            value: &self.value,
            validity: &self.validity,
            validity_type: Some(self.validity_type),
            sequence: self.sequence,
            ttl: Some(self.ttl),
        })
    }

    fn is_signed_by(&self, signer: &PeerId) -> bool {
        let Some(public_key) = resolve_public_key(signer, &self.public_key) else { return false };
        let message = [SIGNATURE_PREFIX, &self.data].concat();
        public_key.verify(&message, &self.signature)
    }
}

fn decode_ipns_record(signer: &PeerId, value: &[u8]) -> Option<SignedValue> {
    let entry = IpnsEntry::decode(value).ok()?;
    let fields = entry.fields()?;
    let valid_until = match fields.validity_type {
        Some(END_OF_LIFE_VALIDITY) => Some(parse_validity(fields.validity)?),
        _ => None,
    };
    let legacy_fields_match = entry.legacy_fields().is_none_or(|legacy| legacy == fields);

    Some(SignedValue {
        content: Some(preview_value_with_limit(fields.value, MAX_TARGET_CHARS)),
        sequence: fields.sequence,
        valid_until,
        is_genuine: entry.is_signed_by(signer) && legacy_fields_match,
        is_too_large: value.len() > MAX_IPNS_RECORD_BYTES,
        namespace: Namespace::Ipns,
    })
}

/// Parses an RFC 3339 timestamp, which ends in `Z` or in an offset from UTC such as `+02:00`.
///
/// Returns `None` for a time before 1970 or after 9999, which `humantime` cannot format.
fn parse_validity(validity: &[u8]) -> Option<SystemTime> {
    let text = std::str::from_utf8(validity).ok()?;
    if text.ends_with('Z') {
        return humantime::parse_rfc3339(text).ok();
    }

    let (local, offset) = text.split_at_checked(text.len().checked_sub("+hh:mm".len())?)?;
    let local_time = humantime::parse_rfc3339(&format!("{local}Z")).ok()?;
    // The offset has the syntax and the range of a time of day.
    let (sign, hours_and_minutes) = offset.split_at_checked(1)?;
    let offset_after_epoch = humantime::parse_rfc3339(&format!("1970-01-01T{hours_and_minutes}:00Z")).ok()?;
    let offset = offset_after_epoch.duration_since(SystemTime::UNIX_EPOCH).ok()?;

    let time = match sign {
        "+" => local_time.checked_sub(offset)?,
        "-" => local_time.checked_add(offset)?,
        _ => return None,
    };
    let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    (since_epoch.as_secs() < YEAR_10000_UNIX_TIME).then_some(time)
}

/// Returns the public key that is embedded in the peer ID, or else `attached_key` if it matches the ID.
fn resolve_public_key(peer: &PeerId, attached_key: &[u8]) -> Option<PublicKey> {
    let multihash = Multihash::<64>::from_bytes(&peer.to_bytes()).ok()?;
    let encoded = if multihash.code() == IDENTITY_HASH_CODE { multihash.digest() } else { attached_key };
    PublicKey::try_decode_protobuf(encoded).ok().filter(|key| key.to_peer_id() == *peer)
}

fn decode_public_key(peer: &PeerId, value: &[u8]) -> Option<SignedValue> {
    let key = PublicKey::try_decode_protobuf(value).ok()?;
    Some(SignedValue {
        content: Some(format!("public key ({})", key.key_type())),
        sequence: 0,
        valid_until: None,
        is_genuine: key.to_peer_id() == *peer,
        is_too_large: false,
        namespace: Namespace::Pk,
    })
}

/// The fields of an IPNS record that the signature covers.
#[derive(PartialEq)]
struct IpnsFields<'a> {
    value: &'a [u8],
    validity: &'a [u8],
    validity_type: Option<u64>,
    sequence: u64,
    ttl: Option<u64>,
}

impl<'a> IpnsFields<'a> {
    /// Decodes a DAG-CBOR map. Unknown fields and fields of an unexpected type are skipped.
    fn decode(data: &'a [u8]) -> Option<Self> {
        let mut decoder = Decoder::new(data);
        let Ok(Some(field_count)) = decoder.map() else {
            // The data is either not a map, or a map of indefinite length, which DAG-CBOR forbids.
            return None;
        };

        let mut value = None;
        let mut validity = None;
        let mut validity_type = None;
        let mut sequence = None;
        let mut ttl = None;
        for _ in 0..field_count {
            let name = decoder.str().ok()?;
            match (name, decoder.datatype().ok()?) {
                ("Value", Type::Bytes) => value = Some(decoder.bytes().ok()?),
                ("Validity", Type::Bytes) => validity = Some(decoder.bytes().ok()?),
                ("Sequence", Type::U8 | Type::U16 | Type::U32 | Type::U64) => sequence = Some(decoder.u64().ok()?),
                // Kubo converts the number to a signed one before encoding it, and back after decoding it.
                ("Sequence", Type::I8 | Type::I16 | Type::I32 | Type::I64) => {
                    sequence = Some(decoder.i64().ok()?.cast_unsigned());
                }
                ("ValidityType", Type::U8 | Type::U16 | Type::U32 | Type::U64) => {
                    validity_type = Some(decoder.u64().ok()?);
                }
                ("TTL", Type::U8 | Type::U16 | Type::U32 | Type::U64) => ttl = Some(decoder.u64().ok()?),
                _ => skip_definite_item(&mut decoder)?,
            }
        }
        Some(Self { value: value?, validity: validity?, validity_type, sequence: sequence?, ttl })
    }
}

/// Skips one CBOR item, including everything nested in it. Returns `None` if the item is malformed.
///
/// [`Decoder::skip`] alone is not enough, because it accepts indefinite lengths and stray break codes, which DAG-CBOR
/// forbids. Nested items are counted instead of visited recursively, so deep nesting cannot overflow the stack.
fn skip_definite_item(decoder: &mut Decoder<'_>) -> Option<()> {
    let mut remaining: u64 = 1;
    while remaining > 0 {
        let nested_items = match decoder.datatype().ok()? {
            Type::ArrayIndef
            | Type::MapIndef
            | Type::BytesIndef
            | Type::StringIndef
            | Type::Break
            | Type::Unknown(_) => {
                return None;
            }
            Type::Array => decoder.array().ok().flatten()?,
            Type::Map => decoder.map().ok().flatten()?.checked_mul(2)?,
            Type::Tag => {
                decoder.tag().ok()?;
                1
            }
            _ => {
                decoder.skip().ok()?;
                0
            }
        };
        remaining = (remaining - 1).checked_add(nested_items)?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    // These records were created with `createIPNSRecord` and `marshalIPNSRecord` from js-ipns 10.1.6. The first three
    // are signed by `ED25519_NAME`, the forged one by another key, and the last one by an RSA key.
    const SEQUENCE_7: &[u8] = include_bytes!("../../testdata/ipns/sequence-7.ipns");
    const SEQUENCE_8: &[u8] = include_bytes!("../../testdata/ipns/sequence-8.ipns");
    const EXPIRED_RECORD: &[u8] = include_bytes!("../../testdata/ipns/expired.ipns");
    const FORGED_RECORD: &[u8] = include_bytes!("../../testdata/ipns/forged.ipns");
    const RSA_RECORD: &[u8] = include_bytes!("../../testdata/ipns/rsa.ipns");
    const ED25519_NAME: &str = "12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu";
    const RSA_NAME: &str = "QmTXBwwdsaFTRJb2qmWfxozrD2gFuQUfu6d4ejpPVXmWAX";

    fn record_key(namespace: Namespace, peer: &str) -> Key {
        let peer: PeerId = peer.parse().expect("a peer ID");
        Key::new([namespace.prefix().as_bytes(), &peer.to_bytes()].concat())
    }

    /// Returns a fixed time in 2025.
    fn now() -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_hours(20_300 * 24)
    }

    #[test]
    fn ipns_record_is_described() {
        let describe = |name, value| describe_record_value(&record_key(Namespace::Ipns, name), value, Some(now()));
        let target = "/ipfs/bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";
        let valid = "valid until 2126-12-23 17:15 UTC";
        assert_eq!(describe(ED25519_NAME, SEQUENCE_7), format!("{target}, sequence 7, {valid}, signed by this name"));
        assert_eq!(describe(RSA_NAME, RSA_RECORD), format!("{target}, sequence 1, {valid}, signed by this name"));
        assert_eq!(
            describe(ED25519_NAME, FORGED_RECORD),
            format!("forged: {target}, sequence 10, {valid}, not signed by this name")
        );
        let expired = describe(ED25519_NAME, EXPIRED_RECORD);
        assert!(expired.starts_with("expired: /ipfs/bafkreigh2"), "{expired}");
        assert!(expired.ends_with(", sequence 9, valid until 2016-12-22 05:15 UTC, signed by this name"), "{expired}");
        assert_eq!(describe(ED25519_NAME, b"hello"), "not an IPNS record: hello");
    }

    #[test]
    fn latest_valid_record_ranks_first() {
        let rank = |value| {
            SignedValue::decode(&record_key(Namespace::Ipns, ED25519_NAME), value)
                .expect("an IPNS key")
                .rank(Some(now()))
        };
        let sorted = [&b"hello"[..], FORGED_RECORD, EXPIRED_RECORD, SEQUENCE_7, SEQUENCE_8].map(rank);
        assert!(sorted.is_sorted(), "{sorted:?}");
    }

    #[test]
    fn modified_or_truncated_record_is_not_genuine() {
        let key = record_key(Namespace::Ipns, ED25519_NAME);
        let original = SignedValue::decode(&key, SEQUENCE_8).expect("an IPNS key");
        for offset in 0..SEQUENCE_8.len() {
            let mut changed = SEQUENCE_8.to_vec();
            changed[offset] ^= 1;
            let signed = SignedValue::decode(&key, &changed).expect("an IPNS key");
            // The version 1 signature is ignored, so changing it has no effect.
            assert!(!signed.is_genuine || signed == original, "{offset}: {signed}");
            SignedValue::decode(&key, &SEQUENCE_8[..offset]).expect("a truncated record decodes without a panic");
        }
    }

    #[test]
    fn unsigned_fields_must_match_signed_ones() {
        let key = record_key(Namespace::Ipns, ED25519_NAME);
        let flaw =
            |entry: IpnsEntry| SignedValue::decode(&key, &entry.encode_to_vec()).expect("an IPNS key").flaw(None);
        let entry = IpnsEntry::decode(SEQUENCE_8).expect("a valid record");

        assert_eq!(flaw(entry.clone()), None);
        assert_eq!(flaw(IpnsEntry { ttl: entry.ttl + 1, ..entry.clone() }), Some(Flaw::Forged));
        assert_eq!(flaw(IpnsEntry { validity_type: 1, ..entry.clone() }), Some(Flaw::Forged));
        assert_eq!(flaw(IpnsEntry { value: Vec::new(), ..entry.clone() }), Some(Flaw::Forged));
        assert_eq!(flaw(IpnsEntry { value: Vec::new(), legacy_signature: Vec::new(), ttl: 1, ..entry }), None);
    }

    #[test]
    fn validity_may_have_zone_offset() {
        let parse = |text: &str| parse_validity(text.as_bytes());
        let expected = humantime::parse_rfc3339("2126-12-23T17:15:00.5Z").expect("a valid timestamp");
        for text in ["2126-12-23T19:45:00.5+02:30", "2126-12-23T09:15:00.5-08:00", "2126-12-23T17:15:00.5+00:00"] {
            assert_eq!(parse(text), Some(expected), "{text}");
        }

        for text in [
            "2126-12-23T17:15:00",
            "2126-12-23T17:15:00+0200",
            "2126-12-23T17:15:00+24:00",
            "2126-12-23T17:15:00 02:00",
            "2126-12-23T17:15:00±02:00",
            "1970-01-01T00:00:00+01:00",
            "9999-12-31T23:59:59-01:00",
            "",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    /// Returns the key and value of a record signed by a new identity. It has a `Value`, a `Validity`, and `fields`,
    /// each of which is a name and a CBOR value.
    fn sign_fields(fields: &[(&str, &[u8])]) -> (Key, Vec<u8>) {
        let header = |major_type: u8, len: usize| major_type << 5 | u8::try_from(len).expect("the length is small");
        let mut data = vec![header(5, 2 + fields.len())];
        data.extend(b"\x65Value\x42/a\x68Validity\x542126-12-23T17:15:00Z");
        for (name, value) in fields {
            data.push(header(3, name.len()));
            data.extend([name.as_bytes(), value].concat());
        }

        let keypair = libp2p::identity::Keypair::generate_ed25519();
        let signature = keypair.sign(&[SIGNATURE_PREFIX, &data].concat()).expect("Ed25519 signing cannot fail");
        let record = IpnsEntry { signature, data, ..IpnsEntry::default() }.encode_to_vec();
        (record_key(Namespace::Ipns, &keypair.public().to_peer_id().to_base58()), record)
    }

    /// Signs a valid record. `extra_field` is the CBOR value of an unknown field.
    fn sign_record(extra_field: &[u8]) -> (Key, Vec<u8>) {
        sign_fields(&[("Sequence", b"\x01"), ("ValidityType", b"\x00"), ("more", extra_field)])
    }

    #[test]
    fn validity_type_must_be_zero() {
        for field in [("ValidityType", &b"\x01"[..]), ("ValidityType", b"\x20"), ("other", b"\x00")] {
            let (key, record) = sign_fields(&[("Sequence", b"\x01"), field]);
            let signed = SignedValue::decode(&key, &record).expect("an IPNS key");
            assert_eq!(signed.flaw(Some(now())), Some(Flaw::UnknownValidityType), "{field:x?}");
            assert_eq!(signed.describe(None), "invalid (ValidityType must be 0): /a, sequence 1, signed by this name");
        }
    }

    #[test]
    fn negative_sequence_is_read_as_unsigned() {
        for (encoded, expected) in [(&b"\x20"[..], u64::MAX), (b"\x3b\x7f\xff\xff\xff\xff\xff\xff\xff", 1 << 63)] {
            let (key, record) = sign_fields(&[("Sequence", encoded), ("ValidityType", b"\x00")]);
            let signed = SignedValue::decode(&key, &record).expect("an IPNS key");
            assert_eq!(signed.flaw(Some(now())), None, "{signed}");
            assert_eq!(signed.sequence, expected);
        }
    }

    #[test]
    fn unknown_fields_are_ignored_unless_record_is_too_large() {
        for extra_field in [&b"\xa1\x61a\x82\x01\xa1\x61b\xf6"[..], b"\xd8\x2a\x42\x00\x01", b"\x80"] {
            let (key, record) = sign_record(extra_field);
            let signed = SignedValue::decode(&key, &record).expect("an IPNS key");
            assert_eq!(signed.flaw(Some(now())), None, "{extra_field:x?}: {signed}");
            assert_eq!(signed.sequence, 1, "{extra_field:x?}: {signed}");
        }
        let (key, record) = sign_record(&[&b"\x59\x28\x00"[..], &[0; MAX_IPNS_RECORD_BYTES]].concat());
        let signed = SignedValue::decode(&key, &record).expect("an IPNS key");
        assert_eq!(signed.flaw(Some(now())), Some(Flaw::TooLarge), "{signed}");
        let oversized_map = SignedValue::decode(&key, &sign_record(b"\xbb\xff\xff\xff\xff\xff\xff\xff\xff").1);
        assert_eq!(oversized_map.expect("an IPNS key").flaw(None), Some(Flaw::Unreadable));
    }

    #[test]
    fn malformed_and_indefinite_length_cbor_is_unreadable() {
        for (case, extra_field) in [
            ("indefinite array", &b"\x9f\xff"[..]),
            ("indefinite map", b"\xbf\xff"),
            ("indefinite bytes", b"\x5f\xff"),
            ("indefinite text", b"\x7f\xff"),
            ("indefinite array in an array", b"\x81\x9f\xff"),
            ("indefinite array after a tag", b"\xd8\x2a\x9f\xff"),
            ("stray break", b"\xff"),
            ("reserved length", b"\x1c"),
            ("truncated array", b"\x82\x01"),
            ("bytes longer than the input", b"\x5b\xff\xff\xff\xff\xff\xff\xff\xff"),
            ("text that is not UTF-8", b"\x61\xff"),
        ] {
            let (key, record) = sign_record(extra_field);
            let signed = SignedValue::decode(&key, &record).expect("an IPNS key");
            assert_eq!(signed.flaw(None), Some(Flaw::Unreadable), "{case}");
        }

        let indefinite_map = b"\xbf\x65Value\x40\x68Validity\x40\x68Sequence\x01\xff";
        assert!(IpnsFields::decode(indefinite_map).is_none());
    }

    #[test]
    fn deeply_nested_cbor_does_not_overflow_the_stack() {
        let mut nested_arrays = vec![0x81; 1_000_000];
        nested_arrays.push(0x00);
        assert_eq!(skip_definite_item(&mut Decoder::new(&nested_arrays)), Some(()));
    }

    #[test]
    fn public_key_must_fit_its_peer() {
        let keypair = libp2p::identity::Keypair::generate_ed25519();
        let value = keypair.public().encode_protobuf();
        let matching_key = record_key(Namespace::Pk, &keypair.public().to_peer_id().to_base58());
        assert_eq!(
            describe_record_value(&matching_key, &value, Some(now())),
            "public key (Ed25519), matches the peer ID"
        );
        let other = describe_record_value(&record_key(Namespace::Pk, ED25519_NAME), &value, Some(now()));
        assert_eq!(other, "forged: public key (Ed25519), belongs to another peer");
        assert_eq!(describe_record_value(&Key::new("greeting"), b"hello", Some(now())), "hello");
    }
}
