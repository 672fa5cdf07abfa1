//! Decodes lines into events. Unknown fields are skipped, and the order of fields does not matter.

use std::borrow::Cow;

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, EnumAccess, Error as _, IgnoredAny, VariantAccess, Visitor, value::StrDeserializer},
    forward_to_deserialize_any,
};
use serde_json::{Error, Map, Value, de::StrRead};

use super::{LineFault, VERSION, mend};
use crate::dht::{Event, NodeEvent, Position, Timestamp, field};

/// The content of a line.
#[derive(Clone, PartialEq, Debug)]
pub enum Read {
    Event(Timestamp, Event),
    /// The start of a session, in this later version of the format.
    Later(Timestamp, Event, u64),
    /// An event without one field, which has this fault.
    Partial(Timestamp, Event, LineFault),
    /// Nothing but derived fields.
    Derived,
    /// An unknown event with this name.
    Unknown(String),
}

/// The fields that tell what a line is.
#[derive(Deserialize)]
struct Head<'a> {
    t: Option<f64>,
    #[serde(borrow, default)]
    event: Cow<'a, str>,
    #[serde(default)]
    version: Value,
    query: Option<IgnoredAny>,
    step: Option<IgnoredAny>,
    /// Where a peer is that has a name of its own, or the key of a query.
    #[serde(default)]
    position: Value,
}

/// The peer whose position a line reports.
#[derive(Deserialize)]
struct Placed<'a> {
    #[serde(borrow)]
    peer: Cow<'a, str>,
}

/// Each field is left out once to find the wrong one, so there must not be many.
const MAX_FIELDS: usize = 64;

/// Decodes a line. If one field is wrong, the event lacks only that field, provided that it has a meaning without it.
///
/// # Errors
/// Returns what is wrong with it.
pub fn read(line: &[u8]) -> Result<Read, LineFault> {
    read_strictly(line).or_else(|fault| read_flawed(line).unwrap_or(Err(fault)))
}

/// Reads a line without the field that is wrong. No event has as many fields as [`MAX_FIELDS`].
fn read_flawed(line: &[u8]) -> Option<Result<Read, LineFault>> {
    let fields = mend::fields(line).filter(|fields| fields.len() <= MAX_FIELDS)?;
    let read = |fields: &Map<String, Value>| read_strictly(Value::Object(fields.clone()).to_string().as_bytes());
    let fault = match read(&fields) {
        Ok(read) => return Some(Ok(read)),
        Err(fault) => fault,
    };
    let fields = mend::with_numbers(fields);
    if let Ok(read) = read(&fields) {
        return Some(Ok(read));
    }
    let partial = mend::without_one(&fields).find_map(|line| match read_strictly(line.as_bytes()) {
        Ok(Read::Event(at, event)) => Some((at, event)),
        _ => None,
    });
    match partial {
        Some((at, event)) => Some(Ok(Read::Partial(at, event, fault))),
        None => matches!(fault, LineFault::Missing(_)).then_some(Err(fault)), // columns are those of the mended line
    }
}

fn read_strictly(line: &[u8]) -> Result<Read, LineFault> {
    let line = std::str::from_utf8(line).map_err(|_| LineFault::NotText)?;
    let fault = |error: Error| LineFault::of(&error, line);
    let Head { t, event: name, version, query, step, position } = serde_json::from_str(line).map_err(fault)?;
    let at = timestamp(t.ok_or_else(|| LineFault::Missing("t".to_owned()))?);
    if name.is_empty() {
        return Err(LineFault::Missing("event".to_owned()));
    }
    if name == "command_finished" && (query.is_some() || step.is_some()) {
        return Ok(Read::Derived);
    }
    let has_position = !position.is_null() && ["position", "session", "query_started"].contains(&&*name);
    let position = has_position.then(|| position_of(&position)).transpose()?;
    if let (Some(position), "position" | "session") = (&position, &*name) {
        let Placed { peer } = serde_json::from_str(line).map_err(fault)?;
        place(&peer, position)?;
    }
    if name == "position" {
        return position.map(|_| Read::Derived).ok_or_else(|| LineFault::Missing("position".to_owned()));
    }
    let of_node = decode::<NodeEvent>(&name, line).map(|event| event.map(Event::Node));
    let Some(event) = of_node.or_else(|| decode::<Event>(&name, line)) else {
        return Ok(Read::Unknown(name.into_owned()));
    };
    let event = match (event.map_err(fault)?, position) {
        (Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, known }), Some(position)) => {
            Event::Node(NodeEvent::QueryStarted { query, kind, key: key.placed_at(position), cause, known })
        }
        (event, _) => event,
    };
    match (event, version.as_u64()) {
        (event, Some(version)) if version > VERSION => Ok(Read::Later(at, event, version)),
        (event, _) => Ok(Read::Event(at, event)),
    }
}

/// Converts the field `t` of a line.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "what is no time is the nearest")]
pub(in crate::recording) fn timestamp(seconds: f64) -> Timestamp {
    Timestamp((seconds * 1e6).round() as u64)
}

fn position_of(digits: &Value) -> Result<Position, LineFault> {
    digits.as_str().and_then(Position::of_hex).ok_or_else(|| LineFault::Wrong {
        field: "position".to_owned(),
        reason: format!("{} is not a text of 2 to 64 hex digits", field::shown(&digits.to_string())),
    })
}

fn place(peer: &str, position: &Position) -> Result<(), LineFault> {
    let wrong =
        |reason| LineFault::Wrong { field: "peer".to_owned(), reason: format!("{} is {reason}", field::shown(peer)) };
    field::place(peer, position).map_err(wrong)
}

/// Decodes an event of this enum; `None` if the enum has no event of this name.
fn decode<'de, E: Deserialize<'de>>(name: &str, line: &'de str) -> Option<Result<E, Error>> {
    let mut is_known = true;
    let fields = Fields { name, is_known: &mut is_known, line: &mut serde_json::Deserializer::from_str(line) };
    let event = E::deserialize(fields);
    is_known.then_some(event)
}

/// Passes a line to serde as an enum, whose variant is the name of the event, and whose content is the whole line.
struct Fields<'a, 'de> {
    name: &'a str,
    is_known: &'a mut bool,
    line: &'a mut serde_json::Deserializer<StrRead<'de>>,
}

impl<'de> Deserializer<'de> for Fields<'_, 'de> {
    type Error = Error;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        events: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        *self.is_known = events.contains(&self.name);
        visitor.visit_enum(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("only an enum has a name"))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for Fields<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        Ok((seed.deserialize(StrDeserializer::new(self.name))?, self))
    }
}

impl<'de> VariantAccess<'de> for Fields<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self.line)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.line.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &'static [&'static str], visitor: V) -> Result<V::Value, Error> {
        self.line.deserialize_map(visitor)
    }
}
