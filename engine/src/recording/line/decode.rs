//! Decodes lines into events. Unknown fields are ignored, and the order of the fields does not matter.

use std::borrow::Cow;

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, EnumAccess, Error as _, IgnoredAny, VariantAccess, Visitor, value::StrDeserializer},
    forward_to_deserialize_any,
};
use serde_json::{Map, Value};
use serde_path_to_error::{Segment, Track};

use super::{
    DecodeError, VERSION,
    keyspace::{HexNumber, Keyspace, PositionError, parse_bits},
    repair,
};
use crate::{
    dht::{NodeEvent, Position, QueryId, Timestamp, field},
    event::Event,
};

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
    /// A valid line that yields no event, because it has only derived data, a position or a `PING`.
    Derived,
    /// An event that this version does not know, with its name.
    Unknown(String),
}

/// The fields that determine how the rest of a line is decoded.
#[derive(Deserialize)]
#[serde(expecting = "one JSON object per line")]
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
    /// The width of a session's positions.
    #[serde(default)]
    bits: Value,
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

/// A decoded line, and what it says beyond its event.
pub(in crate::recording) struct Decoded {
    pub(in crate::recording) line: DecodedLine,
    /// This is set for the first line of a session that makes its positions unreliable.
    pub(in crate::recording) position_error: Option<PositionError>,
}

impl From<DecodedLine> for Decoded {
    fn from(line: DecodedLine) -> Self {
        Self { line, position_error: None }
    }
}

/// Decodes a line on its own, without regard to the session that it belongs to.
///
/// If a single field is invalid and the event is meaningful without it, the event is returned without that field.
///
/// # Errors
/// Returns an error if the line cannot be decoded even after an attempt to repair it.
pub fn decode_line(line: &[u8]) -> Result<DecodedLine, DecodeError> {
    Decoder::default().decode(line).map(|decoded| decoded.line)
}

/// Returns the ID of the query that an invalid line belongs to, if that much of it can be read.
pub(in crate::recording) fn find_query_id(line: &[u8]) -> Option<QueryId> {
    repair::parse_lenient(line)?.get("query")?.as_u64().map(QueryId)
}

/// Decodes the lines of a recording in order. It remembers how the current session writes its positions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::recording) struct Decoder {
    keyspace: Keyspace,
    has_position_error: bool,
}

impl Decoder {
    /// Decodes the next line. See [`decode_line`].
    pub(in crate::recording) fn decode(&mut self, line: &[u8]) -> Result<Decoded, DecodeError> {
        let mut decoded = self.decode_strict(line).or_else(|error| self.decode_lenient(line, error.fault))?;

        // One mistake usually affects many lines, so only the first is reported.
        if self.has_position_error {
            decoded.position_error = None;
        }
        self.has_position_error |= decoded.position_error.is_some();
        Ok(decoded)
    }

    /// Tries increasingly invasive repairs on a line that failed to decode with `original_fault`.
    fn decode_lenient(&mut self, line: &[u8], original_fault: DecodeError) -> Result<Decoded, DecodeError> {
        let Some(fields) = repair::parse_lenient(line).filter(|fields| fields.len() <= MAX_REPAIRABLE_FIELDS) else {
            return Err(original_fault);
        };
        if repair::is_ping(&fields) {
            return Ok(DecodedLine::Derived.into());
        }
        let fault = match self.decode_fields(&fields) {
            Ok(decoded) => return Ok(decoded),
            Err(error) => error.fault,
        };

        let fields = repair::unquote_scalars(fields);
        let failed_field = match self.decode_fields(&fields) {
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
                && let Ok(Decoded { line: DecodedLine::Event(at, event), position_error }) =
                    self.decode_fields(&remaining)
            {
                return Ok(Decoded { line: DecodedLine::Partial(at, event, fault), position_error });
            }
        }

        // Any column in `fault` refers to the repaired line, which the user never sees.
        Err(if matches!(fault, DecodeError::MissingField(_)) { fault } else { original_fault })
    }

    fn decode_fields(&mut self, fields: &Map<String, Value>) -> Result<Decoded, StrictError> {
        self.decode_strict(Value::Object(fields.clone()).to_string().as_bytes())
    }

    /// Decodes a line without repairing it. The decoder changes only if that succeeds.
    fn decode_strict(&mut self, line: &[u8]) -> Result<Decoded, StrictError> {
        let line = str::from_utf8(line).map_err(|_| DecodeError::NotUtf8)?;
        if line.trim_start().starts_with(['[', ']']) || line.trim() == "{" {
            return Err(DecodeError::NotOneObject.into());
        }

        let head: Head = from_json(line)?;
        let name = &*head.event;
        let Some(seconds) = head.seconds else {
            let is_unknown = !matches!(name, "" | "position") && matches!(decode_event(name, line), Ok(None));
            return if is_unknown {
                Ok(DecodedLine::Unknown(name.to_owned()).into())
            } else {
                Err(DecodeError::missing_field("t").into())
            };
        };

        let at = timestamp_from_secs(seconds);
        match name {
            "" => Err(DecodeError::missing_field("event").into()),
            "command_finished" if head.query.is_some() || head.step.is_some() => Ok(DecodedLine::Derived.into()),
            "position" => Ok(self.decode_position(&head, line)?),
            "session" => self.decode_session(&head, line, at),
            _ => self.decode_other(&head, line, at),
        }
    }

    fn decode_position(&mut self, head: &Head, line: &str) -> Result<Decoded, DecodeError> {
        let number = HexNumber::from_field(&head.position)?.ok_or_else(|| DecodeError::missing_field("position"))?;
        let placement = self.keyspace.place_node(number);
        register_position(line, &placement.position)?;
        Ok(Decoded { position_error: placement.error, ..DecodedLine::Derived.into() })
    }

    fn decode_session(&mut self, head: &Head, line: &str, at: Timestamp) -> Result<Decoded, StrictError> {
        let number = HexNumber::from_field(&head.position)?;
        let bits = parse_bits(&head.bits)?;
        let keyspace = Keyspace::new(number, bits);
        let mut position_error = None;
        if let Some(number) = number {
            let placement = keyspace.place_node(number);
            register_position(line, &placement.position)?;
            position_error = placement.error;
        }

        let mut event = decode_event(&head.event, line)?;
        // Among hashes, only a demo network makes sure that the first bits tell its nodes apart.
        if let Some(Event::Node(NodeEvent::Session(session))) = &mut event
            && (number.is_some() || session.is_demo())
        {
            session.bits = bits.and_then(|bits| bits.try_into().ok());
        }
        *self = Self { keyspace, ..Self::default() };
        Ok(Decoded { line: head.to_line(at, event), position_error })
    }

    fn decode_other(self, head: &Head, line: &str, at: Timestamp) -> Result<Decoded, StrictError> {
        let mut event = decode_event(&head.event, line)?;
        let mut position_error = event.as_ref().and_then(|event| self.keyspace.find_unplaced_peer(event));

        if let Some(Event::Node(NodeEvent::QueryStarted { key, .. })) = &mut event {
            if let Some(number) = HexNumber::from_field(&head.position)? {
                let placement = self.keyspace.place_key(number);
                *key = key.clone().with_position(placement.position);
                position_error = position_error.or(placement.error);
            } else if self.keyspace != Keyspace::Hashed {
                position_error = Some(PositionError::MissingKeyPosition);
            }
        }
        if let Some(Event::Caption(caption)) = &mut event {
            caption.fill_cue();
        }
        Ok(Decoded { line: head.to_line(at, event), position_error })
    }
}

impl Head<'_> {
    /// Builds the result for a line whose event has been decoded, or is unknown.
    fn to_line(&self, at: Timestamp, event: Option<Event>) -> DecodedLine {
        let Some(event) = event else { return DecodedLine::Unknown(self.event.clone().into_owned()) };
        match self.version.as_u64() {
            Some(version) if version > VERSION => DecodedLine::NewerVersion(at, event, version),
            _ => DecodedLine::Event(at, event),
        }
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
