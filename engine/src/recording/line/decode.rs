//! Decodes lines into events. Unknown fields are ignored, and the order of the fields does not matter.

use std::borrow::Cow;

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, EnumAccess, Error as _, IgnoredAny, VariantAccess, Visitor, value::StrDeserializer},
    forward_to_deserialize_any,
};
use serde_json::{Map, Value};
use serde_path_to_error::{Segment, Track};

use super::{DecodeError, VERSION, repair};
use crate::dht::{Event, NodeEvent, Position, Timestamp, field};

/// Lines with more fields than this are not repaired, because a repair may decode the line once per field. No event has
/// this many fields.
const MAX_REPAIRABLE_FIELDS: usize = 64;

/// The result of decoding a line.
#[derive(Clone, PartialEq, Debug)]
pub enum DecodedLine {
    Event(Timestamp, Event),
    /// The start of a session that was written in a newer version of the format, with the number of that version.
    NewerVersion(Timestamp, Event, u64),
    /// An event from which one invalid field was dropped, with the error in that field.
    Partial(Timestamp, Event, DecodeError),
    /// A line that contains only derived data.
    Derived,
    /// An event that this version does not know, with its name.
    Unknown(String),
}

/// The fields that determine how the rest of a line is decoded.
///
/// The name of this struct appears in the error message for a line that is not a JSON object.
#[derive(Deserialize)]
struct Head<'a> {
    #[serde(rename = "t")]
    seconds: Option<f64>,
    #[serde(borrow, default)]
    event: Cow<'a, str>,
    #[serde(default)]
    version: Value,
    query: Option<IgnoredAny>,
    step: Option<IgnoredAny>,
    /// The position in the key space of a peer that has a custom name, or of the key of a query.
    #[serde(default)]
    position: Value,
}

/// The peer whose position a line reports.
#[derive(Deserialize)]
struct Placed<'a> {
    #[serde(borrow)]
    peer: Cow<'a, str>,
}

/// A failure to decode a line as it is.
struct StrictError {
    fault: DecodeError,
    /// The top-level field in which deserialization failed, if it is known.
    field: Option<String>,
}

impl From<DecodeError> for StrictError {
    fn from(fault: DecodeError) -> Self {
        Self { fault, field: None }
    }
}

/// Decodes a line.
///
/// If a single field is invalid and the event is meaningful without it, the event is returned without that field.
///
/// # Errors
/// Returns an error if the line cannot be decoded even after an attempt to repair it.
pub fn decode_line(line: &[u8]) -> Result<DecodedLine, DecodeError> {
    decode_strict(line).or_else(|error| decode_lenient(line, error.fault))
}

/// Tries increasingly invasive repairs on a line that failed to decode with `original_fault`.
fn decode_lenient(line: &[u8], original_fault: DecodeError) -> Result<DecodedLine, DecodeError> {
    let Some(fields) = repair::parse_lenient(line).filter(|fields| fields.len() <= MAX_REPAIRABLE_FIELDS) else {
        return Err(original_fault);
    };
    let fault = match decode_fields(&fields) {
        Ok(decoded) => return Ok(decoded),
        Err(error) => error.fault,
    };

    let fields = repair::unquote_scalars(fields);
    let failed_field = match decode_fields(&fields) {
        Ok(decoded) => return Ok(decoded),
        Err(error) => error.field,
    };

    // `serde_path_to_error` cannot name the field if the error comes from a `#[serde(flatten)]` type, which serde
    // buffers, or from a check that spans several fields. In those cases, every field is dropped in turn.
    let suspects = match &failed_field {
        Some(name) => vec![name],
        None => fields.keys().collect(),
    };
    for name in suspects {
        if let Some(remaining) = repair::without_field(&fields, name)
            && let Ok(DecodedLine::Event(at, event)) = decode_fields(&remaining)
        {
            return Ok(DecodedLine::Partial(at, event, fault));
        }
    }

    // Any column in `fault` refers to the repaired line, which the user never sees.
    Err(if matches!(fault, DecodeError::MissingField(_)) { fault } else { original_fault })
}

fn decode_fields(fields: &Map<String, Value>) -> Result<DecodedLine, StrictError> {
    decode_strict(Value::Object(fields.clone()).to_string().as_bytes())
}

/// Decodes a line without repairing it.
fn decode_strict(line: &[u8]) -> Result<DecodedLine, StrictError> {
    let line = str::from_utf8(line).map_err(|_| DecodeError::NotUtf8)?;
    let Head { seconds, event: name, version, query, step, position } = from_json(line)?;

    let at = timestamp_from_secs(seconds.ok_or_else(|| DecodeError::missing_field("t"))?);
    if name.is_empty() {
        return Err(DecodeError::missing_field("event").into());
    }
    if name == "command_finished" && (query.is_some() || step.is_some()) {
        return Ok(DecodedLine::Derived);
    }

    let position = match &*name {
        "position" | "session" | "query_started" if !position.is_null() => Some(parse_position(&position)?),
        _ => None,
    };
    if let Some(position) = &position
        && matches!(&*name, "position" | "session")
    {
        register_position(line, position)?;
    }
    if name == "position" {
        return if position.is_some() {
            Ok(DecodedLine::Derived)
        } else {
            Err(DecodeError::missing_field("position").into())
        };
    }

    let Some(event) = decode_event(&name, line)? else {
        return Ok(DecodedLine::Unknown(name.into_owned()));
    };
    let event = match (event, position) {
        (Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, known }), Some(position)) => {
            Event::Node(NodeEvent::QueryStarted { query, kind, key: key.with_position(position), cause, known })
        }
        (event, _) => event,
    };

    match version.as_u64() {
        Some(version) if version > VERSION => Ok(DecodedLine::NewerVersion(at, event, version)),
        _ => Ok(DecodedLine::Event(at, event)),
    }
}

fn from_json<'de, T: Deserialize<'de>>(line: &'de str) -> Result<T, DecodeError> {
    serde_json::from_str(line).map_err(|error| DecodeError::from_json_error(&error, line, None))
}

/// Converts the `t` field of a line into a timestamp.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "out-of-range times saturate")]
pub(in crate::recording) fn timestamp_from_secs(seconds: f64) -> Timestamp {
    Timestamp((seconds * 1e6).round() as u64)
}

fn parse_position(value: &Value) -> Result<Position, DecodeError> {
    value.as_str().and_then(Position::from_hex).ok_or_else(|| DecodeError::InvalidField {
        field: "position".to_owned(),
        reason: format!("{} is not a text of 2 to 64 hex digits", field::excerpt(&value.to_string())),
    })
}

/// Registers `position` as the position of the peer that `line` names.
fn register_position(line: &str, position: &Position) -> Result<(), DecodeError> {
    let Placed { peer } = from_json(line)?;
    field::register_position(&peer, position).map_err(|reason| DecodeError::InvalidField {
        field: "peer".to_owned(),
        reason: format!("{} is {reason}", field::excerpt(&peer)),
    })
}

/// Decodes `line` as the event called `name`. Returns `None` if there is no such event.
fn decode_event(name: &str, line: &str) -> Result<Option<Event>, StrictError> {
    match decode_variant::<NodeEvent>(name, line)? {
        Some(event) => Ok(Some(Event::Node(event))),
        None => decode_variant(name, line),
    }
}

/// Decodes `line` as the variant of `E` called `name`. Returns `None` if `E` has no such variant.
fn decode_variant<'de, E: Deserialize<'de>>(name: &str, line: &'de str) -> Result<Option<E>, StrictError> {
    let mut json = serde_json::Deserializer::from_str(line);
    deserialize_variant(name, &mut json).map_err(|error| {
        let field = find_failed_field::<E>(name, line);
        StrictError { fault: DecodeError::from_json_error(&error, line, field.as_deref()), field }
    })
}

/// Decodes an invalid line a second time to find the top-level field in which it fails.
///
/// Tracking the path allocates a string for every key, so it is not done for valid lines.
fn find_failed_field<'de, E: Deserialize<'de>>(name: &str, line: &'de str) -> Option<String> {
    let mut json = serde_json::Deserializer::from_str(line);
    let mut track = Track::new();
    deserialize_variant::<E, _>(name, serde_path_to_error::Deserializer::new(&mut json, &mut track)).err()?;

    match track.path().iter().next()? {
        Segment::Map { key } => Some(key.clone()),
        _ => None,
    }
}

fn deserialize_variant<'de, E, D>(name: &str, content: D) -> Result<Option<E>, D::Error>
where
    E: Deserialize<'de>,
    D: Deserializer<'de>,
{
    let mut is_known = true;
    let result = E::deserialize(VariantDeserializer { name, is_known: &mut is_known, content });
    if is_known { result.map(Some) } else { Ok(None) }
}

/// Presents a line to serde as an enum whose variant is the name of the event, and whose content is the entire line.
struct VariantDeserializer<'a, D> {
    name: &'a str,
    /// Set to whether the enum has a variant called `name`.
    is_known: &'a mut bool,
    content: D,
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for VariantDeserializer<'_, D> {
    type Error = D::Error;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        *self.is_known = variants.contains(&self.name);
        visitor.visit_enum(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, D::Error> {
        Err(D::Error::custom("only an enum has a name"))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl<'de, D: Deserializer<'de>> EnumAccess<'de> for VariantDeserializer<'_, D> {
    type Error = D::Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), D::Error> {
        let variant = seed.deserialize(StrDeserializer::<D::Error>::new(self.name))?;
        Ok((variant, self))
    }
}

impl<'de, D: Deserializer<'de>> VariantAccess<'de> for VariantDeserializer<'_, D> {
    type Error = D::Error;

    fn unit_variant(self) -> Result<(), D::Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, D::Error> {
        seed.deserialize(self.content)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _len: usize, visitor: V) -> Result<V::Value, D::Error> {
        self.content.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.content.deserialize_map(visitor)
    }
}
