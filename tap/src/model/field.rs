//! The serde adapters that [`crate::field`] exports.

#![expect(clippy::missing_errors_doc, reason = "serde calls these functions, and reports their errors")]

use std::{
    borrow::Cow,
    cell::RefCell,
    collections::HashMap,
    fmt,
    marker::PhantomData,
    net::IpAddr,
    time::{Duration, SystemTime},
};

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        self, MapAccess, Visitor,
        value::{MapAccessDeserializer, StrDeserializer},
    },
    ser::SerializeStruct as _,
};

use crate::{Key, Multiaddr, PeerId, Position, TAIL, model::key::name, parse_address, parse_peer_id};

/// Each direction of the peer ID cache is cleared when it reaches this many entries.
const MAX_CACHED_PEERS: usize = 20_000;
/// The number of characters of an invalid value that an error message quotes.
const MAX_EXCERPT_CHARS: usize = 60;

/// Caches the conversion between peer IDs and text. Base58 is slow, and the same few peers appear over and over.
#[derive(Default)]
struct PeerIdCache {
    formatted: HashMap<PeerId, Box<str>, foldhash::fast::RandomState>,
    parsed: HashMap<Box<str>, PeerId, foldhash::fast::RandomState>,
}

thread_local! {
    static PEER_ID_CACHE: RefCell<PeerIdCache> = RefCell::default();
}

impl PeerIdCache {
    fn format(&mut self, peer: &PeerId) -> &str {
        if self.formatted.len() >= MAX_CACHED_PEERS && !self.formatted.contains_key(peer) {
            self.formatted.clear();
        }
        self.formatted.entry(*peer).or_insert_with(|| match name::full_name(peer) {
            Some(name) => name.into(),
            None => peer.to_base58().into(),
        })
    }

    fn parse(&mut self, text: &str) -> Option<PeerId> {
        if let Some(peer) = self.parsed.get(text) {
            return Some(*peer);
        }

        let peer = name::parse_peer(text)?;
        if self.parsed.len() >= MAX_CACHED_PEERS {
            self.parsed.clear();
        }
        self.parsed.insert(text.into(), peer);
        Some(peer)
    }
}

/// A type with a custom representation in events. `Unit` selects among several representations, as durations have.
pub trait Field<Unit = ()>: Sized {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error>;
}

pub fn serialize<T: Field, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    value.write(serializer)
}

pub fn deserialize<'de, T: Field, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::read(deserializer)
}

impl Field for PeerId {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        PEER_ID_CACHE.with_borrow_mut(|cache| serializer.serialize_str(cache.format(self)))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse(deserializer, "a peer ID", |text| PEER_ID_CACHE.with_borrow_mut(|cache| cache.parse(text)))
    }
}

/// Registers the position of a peer that has a [custom name](name).
///
/// # Errors
/// Returns a message if `peer_name` is a real peer ID, if the peer was already read with a different position, or if
/// too many positions are registered.
pub fn register_position(peer_name: &str, position: &Position) -> Result<(), &'static str> {
    if peer_name.len() > TAIL && parse_peer_id(peer_name).is_some() {
        return Err("a libp2p peer ID, whose position is its hash");
    }

    PEER_ID_CACHE.with_borrow_mut(|cache| {
        let previous_id = cache.parsed.get(peer_name).copied();
        let peer = name::register_position(peer_name, position, previous_id)?;
        // Caching the ID keeps it valid on this thread even if another reader clears the positions.
        cache.parsed.insert(peer_name.into(), peer);
        Ok(())
    })
}

impl Field for Multiaddr {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse(deserializer, "a multiaddr", |text| parse_address(text).ok())
    }
}

impl Field for IpAddr {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse(deserializer, "an IP address", |text| text.parse().ok())
    }
}

/// Wall-clock times are written in RFC 3339 format, in UTC and with millisecond precision.
impl Field for SystemTime {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&humantime::format_rfc3339_millis(*self))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse(deserializer, "a time (RFC 3339)", parse_time)
    }
}

/// Parses an RFC 3339 time. It may end in an offset such as `+02:00`, and is taken as UTC if it has no time zone.
pub(crate) fn parse_time(text: &str) -> Option<SystemTime> {
    // The date contains hyphens too, so the search for the offset's sign starts after it.
    const DATE_LEN: usize = "2026-12-23".len();
    let Some(time_len) = text.get(DATE_LEN..)?.find(['+', '-']) else {
        return humantime::parse_rfc3339_weak(text).ok();
    };

    let (local_text, zone) = text.split_at(DATE_LEN + time_len);
    let local_time = humantime::parse_rfc3339_weak(local_text).ok()?;
    let offset = parse_utc_offset(&zone[1..])?;
    if zone.starts_with('+') { local_time.checked_sub(offset) } else { local_time.checked_add(offset) }
}

/// Parses an unsigned offset in the form `HH`, `HHMM` or `HH:MM`.
fn parse_utc_offset(text: &str) -> Option<Duration> {
    let digits = text.replace(':', "");
    if digits.len() > 4 {
        return None;
    }

    let (hours, minutes) = digits.split_at_checked(2)?;
    let hours: u64 = hours.parse().ok()?;
    let minutes: u64 = if minutes.is_empty() { 0 } else { minutes.parse().ok()? };
    Some(Duration::from_secs(hours * 3_600 + minutes * 60))
}

/// The serialized form of a byte string. It uses `text` if the bytes are valid UTF-8, and `hex` otherwise.
#[derive(Serialize, Deserialize)]
struct Bytes<'a> {
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    text: Option<Cow<'a, str>>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    hex: Option<Cow<'a, str>>,
}

impl<'a> Bytes<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self { text: Some(text.into()), hex: None },
            Err(_) => Self { text: None, hex: Some(HEXLOWER.encode(bytes).into()) },
        }
    }
}

impl Field for Vec<u8> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Bytes::new(self).serialize(serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(BytesVisitor)
    }
}

/// Reads either [`Bytes`] or a plain string, which is how most other programs would write a key.
struct BytesVisitor;

impl<'de> Visitor<'de> for BytesVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a string, or an object with `text` or `hex`")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<u8>, E> {
        Ok(text.as_bytes().to_vec())
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Vec<u8>, A::Error> {
        let Bytes { text, hex } = Bytes::deserialize(MapAccessDeserializer::new(fields))?;
        if let Some(text) = text {
            return Ok(text.into_owned().into_bytes());
        }
        let hex = hex.ok_or_else(|| <A::Error as de::Error>::missing_field("hex"))?;
        HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).map_err(|_| invalid_value(&hex, "pairs of hex digits"))
    }
}

/// Implements the serde traits for a [`Field`], so that it can be used inside containers.
pub struct As<T, Unit = ()>(pub T, PhantomData<Unit>);

impl<T, Unit> As<T, Unit> {
    pub fn new(value: T) -> Self {
        Self(value, PhantomData)
    }
}

impl<T: Field<Unit>, Unit> Serialize for As<&T, Unit> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.write(serializer)
    }
}

impl<'de, T: Field<Unit>, Unit> Deserialize<'de> for As<T, Unit> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::read(deserializer).map(Self::new)
    }
}

impl<T: Field<Unit>, Unit> Field<Unit> for Vec<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter().map(As::<_, Unit>::new))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let items = Vec::<As<T, Unit>>::deserialize(deserializer)?;
        Ok(items.into_iter().map(|item| item.0).collect())
    }
}

impl<T: Field<Unit>, Unit> Field<Unit> for Option<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.as_ref().map(As::<_, Unit>::new).serialize(serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let item = Option::<As<T, Unit>>::deserialize(deserializer)?;
        Ok(item.map(|item| item.0))
    }
}

/// Defines a module for `#[serde(with = "…")]` that represents durations as a decimal number of some unit.
macro_rules! duration_adapter {
    ($(#[$meta:meta])* $module:ident, $nanos_per_unit:literal) => {
        $(#[$meta])*
        pub mod $module {
            use super::*;

            /// Selects this module's implementation of [`Field`].
            pub struct Unit;

            impl Field<Unit> for Duration {
                fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                    #[expect(clippy::cast_precision_loss, reason = "the cast is exact for up to 100 days")]
                    serializer.serialize_f64(self.as_nanos() as f64 / $nanos_per_unit)
                }

                fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                    let units = f64::deserialize(deserializer)?;
                    Ok(round_to_duration(units * $nanos_per_unit))
                }
            }

            pub fn serialize<T: Field<Unit>, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
                value.write(serializer)
            }

            pub fn deserialize<'de, T: Field<Unit>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
                T::read(deserializer)
            }
        }
    };
}

duration_adapter! {
    /// Represents durations in seconds.
    seconds, 1e9
}

duration_adapter! {
    /// Represents durations in milliseconds.
    millis, 1e6
}

/// Converts a number of nanoseconds to the nearest duration.
///
/// Beyond about 11 days, the nanoseconds would drift on every round trip through `f64`, so the result is rounded to
/// whole milliseconds.
fn round_to_duration(nanos: f64) -> Duration {
    let precision = if nanos < 1e15 { 1 } else { 1_000_000 };
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "values out of range should saturate")]
    let whole_nanos = nanos.round() as u64;
    Duration::from_nanos(whole_nanos.saturating_add(precision / 2) / precision * precision)
}

/// Deserializes an optional string code. An unknown code, such as one from a later version, becomes `None`.
pub fn deserialize_if_known<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    let code: Option<Cow<str>> = Option::deserialize(deserializer)?;
    Ok(code.and_then(|code| T::deserialize(StrDeserializer::<D::Error>::new(&code)).ok()))
}

/// Deserializes an optional field that is not worth an error. An invalid value becomes `None`.
pub fn deserialize_if_valid<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    Ok(T::deserialize(serde_json::Value::deserialize(deserializer)?).ok())
}

/// A predicate for `#[serde(skip_serializing_if = "is_default")]`.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Deserializes a string and passes it to `parser` without copying it.
///
/// # Errors
/// Returns an [`invalid_value`] error that mentions `expected` if `parser` returns `None`.
pub fn parse<'de, T, D: Deserializer<'de>>(
    deserializer: D,
    expected: &'static str,
    parser: impl FnOnce(&str) -> Option<T>,
) -> Result<T, D::Error> {
    struct ParseVisitor<F> {
        parser: F,
        expected: &'static str,
    }

    impl<T, F: FnOnce(&str) -> Option<T>> Visitor<'_> for ParseVisitor<F> {
        type Value = T;

        fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
            f.write_str("a string")
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
            (self.parser)(text).ok_or_else(|| invalid_value(text, self.expected))
        }
    }

    deserializer.deserialize_str(ParseVisitor { parser, expected })
}

/// Serializes an enum variant as one field for its code, and a second field for its payload if it has one.
pub fn write_word<S: Serializer>(
    serializer: S,
    [code_field, payload_field]: [&'static str; 2],
    code: &str,
    payload: Option<impl Serialize>,
) -> Result<S::Ok, S::Error> {
    let field_count = if payload.is_some() { 2 } else { 1 };
    let mut fields = serializer.serialize_struct(code_field, field_count)?;
    fields.serialize_field(code_field, code)?;
    if let Some(payload) = payload {
        fields.serialize_field(payload_field, &payload)?;
    }
    fields.end()
}

/// Builds the error "`text` is not `expected`". kadscope adds the name of the field when it reports the error.
#[must_use]
pub fn invalid_value<E: de::Error>(text: &str, expected: &str) -> E {
    E::custom(format_args!("{} is not {expected}", excerpt(text)))
}

/// Returns the start of `text` for use in an error message, with control characters replaced.
#[must_use]
pub fn excerpt(text: &str) -> String {
    text.chars().take(MAX_EXCERPT_CHARS).map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Bytes::new(self.bytes()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes: Vec<u8> = deserialize(deserializer)?;
        Ok(Self::new(bytes))
    }
}

/// Finds a value by its name, ignoring case and surrounding whitespace.
pub(super) fn find_by_name<T>(mut names: impl Iterator<Item = (&'static str, T)>, text: &str) -> Option<T> {
    names.find(|(name, _)| name.eq_ignore_ascii_case(text.trim())).map(|(_, value)| value)
}
