//! Reads and writes the fields of events whose types serde does not support, writes differently, or parses too slowly.
//!
//! `#[serde(with = "field")]` is for peer IDs, addresses and bytes, also in an `Option` or `Vec`; `seconds` and `millis`
//! are for durations. Words and keys need neither.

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
    de::{self, Error as _, Visitor, value::StrDeserializer},
    ser::SerializeStruct as _,
};

use crate::{Multiaddr, PeerId, Position, TAIL, name, parse_address, parse_peer_id};

pub use crate::failure::failure_if;

/// Peers whose text form is cached: base58 is slow, and the same few peers occur again and again.
const MAX_NAMES: usize = 20_000;

/// The text forms of peers, for both directions.
#[derive(Default)]
struct Names {
    texts: HashMap<PeerId, Box<str>, foldhash::fast::RandomState>,
    peers: HashMap<Box<str>, PeerId, foldhash::fast::RandomState>,
}

thread_local! {
    static NAMES: RefCell<Names> = RefCell::default();
}

/// The value of a field. Durations can have several units.
pub trait Field<Unit = ()>: Sized {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error>;
}

pub fn serialize<T: Field, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    value.write(to)
}

pub fn deserialize<'de, T: Field, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    T::read(from)
}

impl Field for PeerId {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        NAMES.with_borrow_mut(|Names { texts, .. }| {
            if texts.len() >= MAX_NAMES && !texts.contains_key(self) {
                texts.clear();
            }
            let text = || name::whole_name(self).map_or_else(|| self.to_base58(), str::to_owned).into();
            to.serialize_str(texts.entry(*self).or_insert_with(text))
        })
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parse(from, "a peer ID", |text| {
            NAMES.with_borrow_mut(|Names { peers, .. }| {
                if let Some(peer) = peers.get(text) {
                    return Some(*peer);
                }
                let peer = name::peer_of(text)?;
                if peers.len() >= MAX_NAMES {
                    peers.clear();
                }
                peers.insert(text.into(), peer);
                Some(peer)
            })
        })
    }
}

impl Field for Multiaddr {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parse(from, "a multiaddr", |text| parse_address(text).ok())
    }
}

impl Field for IpAddr {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parse(from, "an IP address", |text| text.parse().ok())
    }
}

/// Notes the position of a peer with a name of its own.
///
/// # Errors
/// Returns what is wrong, if it cannot be noted.
pub fn place(peer: &str, position: &Position) -> Result<(), &'static str> {
    if parse_peer_id(peer).is_some_and(|_| peer.len() > TAIL) {
        return Err("a libp2p peer ID, whose position is its hash");
    }
    let before = NAMES.with_borrow(|names| names.peers.get(peer).copied());
    let placed = name::place(peer, position, before)?;
    NAMES.with_borrow_mut(|names| _ = names.peers.insert(peer.into(), placed)); // another reader may forget the places
    Ok(())
}

/// A time of day, in RFC 3339, UTC, in whole milliseconds.
impl Field for SystemTime {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&humantime::format_rfc3339_millis(*self))
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parse(from, "a time (RFC 3339)", time)
    }
}

/// Parses a time of day as programs write it: in UTC, also without a zone, or with an offset such as `+02:00`.
pub(crate) fn time(text: &str) -> Option<SystemTime> {
    const DATE: usize = "2026-12-23".len(); // it has hyphens, too
    let parse = |time: &str| humantime::parse_rfc3339_weak(time).ok();
    let Some(at) = text.get(DATE..)?.find(['+', '-']).map(|at| DATE + at) else { return parse(text) };
    let digits = text[at + 1..].replace(':', "");
    let (hours, minutes) = digits.split_at_checked(2).filter(|_| digits.len() <= 4)?;
    let minutes = if minutes.is_empty() { 0 } else { minutes.parse().ok()? };
    let offset = Duration::from_secs(hours.parse::<u64>().ok()? * 3_600 + minutes * 60);
    let time = parse(&text[..at])?;
    if text[at..].starts_with('+') { time.checked_sub(offset) } else { time.checked_add(offset) }
}

/// Bytes as text, or as hex digits if they are not text.
#[derive(Serialize, Deserialize)]
struct Bytes<'a> {
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    text: Option<Cow<'a, str>>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    hex: Option<Cow<'a, str>>,
}

impl Field for Vec<u8> {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(self) {
            Ok(text) => Bytes { text: Some(text.into()), hex: None }.serialize(to),
            Err(_) => Bytes { text: None, hex: Some(HEXLOWER.encode(self).into()) }.serialize(to),
        }
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let Bytes { text, hex } = Bytes::deserialize(from)?;
        if let Some(text) = text {
            return Ok(text.into_owned().into_bytes());
        }
        let hex = hex.ok_or_else(|| D::Error::missing_field("hex"))?;
        HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).map_err(|_| wrong(&hex, "pairs of hex digits"))
    }
}

/// Lets serde write and read a value that is in a list or an option.
pub struct As<T, Unit = ()>(pub T, PhantomData<Unit>);

impl<T, Unit> As<T, Unit> {
    pub fn new(value: T) -> Self {
        Self(value, PhantomData)
    }
}

impl<T: Field<Unit>, Unit> Serialize for As<&T, Unit> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.0.write(to)
    }
}

impl<'de, T: Field<Unit>, Unit> Deserialize<'de> for As<T, Unit> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        T::read(from).map(Self::new)
    }
}

impl<T: Field<Unit>, Unit> Field<Unit> for Vec<T> {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.iter().map(As::<_, Unit>::new))
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Vec::<As<T, Unit>>::deserialize(from)?.into_iter().map(|item| item.0).collect())
    }
}

impl<T: Field<Unit>, Unit> Field<Unit> for Option<T> {
    fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.as_ref().map(As::<_, Unit>::new).serialize(to)
    }

    fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Option::<As<T, Unit>>::deserialize(from)?.map(|item| item.0))
    }
}

/// Writes durations as decimal numbers of a unit, and reads them.
macro_rules! unit {
    ($module:ident, $nanos:literal) => {
        pub mod $module {
            use super::*;

            pub struct Unit;

            impl Field<Unit> for Duration {
                fn write<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    #[expect(clippy::cast_precision_loss, reason = "exact up to 100 days")]
                    to.serialize_f64(self.as_nanos() as f64 / $nanos)
                }

                fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    let number = f64::deserialize(from)? * $nanos;
                    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the nearest time")]
                    let nanos = number.round() as u64;
                    let step = if number < 1e15 { 1 } else { 1_000_000 }; // beyond 11 days, nanoseconds would drift
                    Ok(Duration::from_nanos(nanos.saturating_add(step / 2) / step * step))
                }
            }

            pub fn serialize<T: Field<Unit>, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
                value.write(to)
            }

            pub fn deserialize<'de, T: Field<Unit>, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
                T::read(from)
            }
        }
    };
}

unit!(seconds, 1e9);
unit!(millis, 1e6);

/// Reads a word. Those of later versions become `None`.
pub fn known<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<Option<T>, D::Error> {
    let word: Option<Cow<str>> = Option::deserialize(from)?;
    Ok(word.and_then(|word| T::deserialize(StrDeserializer::<D::Error>::new(&word)).ok()))
}

pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Parses a text without copying it. `wanted` completes "… is not".
///
/// # Errors
/// Returns what is wrong with the text.
pub fn parse<'de, T, D: Deserializer<'de>>(
    from: D,
    wanted: &'static str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<T, D::Error> {
    struct Parse<F>(F, &'static str);

    impl<T, F: FnOnce(&str) -> Option<T>> Visitor<'_> for Parse<F> {
        type Value = T;

        fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
            f.write_str("a string")
        }

        fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
            (self.0)(text).ok_or_else(|| wrong(text, self.1))
        }
    }

    from.deserialize_str(Parse(parse, wanted))
}

/// Writes a word as a field, and as another field the value that some words have.
pub fn write_word<S: Serializer>(
    to: S,
    [name, more]: [&'static str; 2],
    word: &str,
    value: Option<impl Serialize>,
) -> Result<S::Ok, S::Error> {
    let mut fields = to.serialize_struct(name, 1 + usize::from(value.is_some()))?;
    fields.serialize_field(name, word)?;
    if let Some(value) = value {
        fields.serialize_field(more, &value)?;
    }
    fields.end()
}

/// Returns the error for an invalid text. `LineFault` adds the name of the field.
#[must_use]
pub fn wrong<E: de::Error>(text: &str, wanted: &str) -> E {
    E::custom(format_args!("{} is not {wanted}", shown(text)))
}

/// Returns the start of a text, without control characters.
#[must_use]
pub fn shown(text: &str) -> String {
    text.chars().take(60).map(|c| if c.is_control() { '�' } else { c }).collect()
}
