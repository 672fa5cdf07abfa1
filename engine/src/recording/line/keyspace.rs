//! Maps the positions that another implementation reports into the 256-bit keyspace.
//!
//! A position is a number of a fixed width, such as 160 bits. It becomes the leading bits of a [`Position`], which
//! preserves the order of XOR distances and the length of shared prefixes.

use kadscope_tap::name::{has_reported_position, own_name};
use serde_json::Value;

use super::DecodeError;
use crate::{
    dht::{Direction, NodeEvent, PeerId, Phase, Position, field, short_id},
    event::Event,
};

const MAX_BITS: usize = 256;
const BITS_PER_DIGIT: usize = 4;

/// The reason why the distances in a recording cannot be trusted.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(in crate::recording) enum PositionError {
    #[error("the ID width is unknown because `session` has no `position`; add this node's `position` and `bits` to it")]
    MissingOwnPosition,
    #[error(
        "the ID width is unclear: position {position} is wider than this node's own position ({bits} bits); add \
         `bits` to `session`"
    )]
    WiderThanOwnPosition { position: String, bits: usize },
    #[error("position {position} does not fit in the {bits} bits that `session` declares")]
    WiderThanDeclared { position: String, bits: usize },
    #[error("the key has no position, but the nodes do; add `position` to `query_started`")]
    MissingKeyPosition,
    #[error("{0} has no position, but this node does; write a `position` event before the peer is first mentioned")]
    MissingPeerPosition(String),
}

/// A position as a program has written it.
#[derive(Clone, Copy)]
pub(super) struct HexNumber<'a> {
    digits: &'a str,
}

impl<'a> HexNumber<'a> {
    /// Parses the field `position`. Returns `None` if the line does not have it.
    pub(super) fn from_field(value: &'a Value) -> Result<Option<Self>, DecodeError> {
        if value.is_null() {
            return Ok(None);
        }

        let text = value.as_str().unwrap_or_default();
        let digits = text.strip_prefix("0x").unwrap_or(text);
        let has_valid_len = (1..=MAX_BITS / BITS_PER_DIGIT).contains(&digits.len());
        if has_valid_len && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(Some(Self { digits }));
        }
        Err(DecodeError::InvalidField {
            field: "position".to_owned(),
            reason: format!("expected a string of 1 to 64 hex digits, found {}", field::excerpt(&value.to_string())),
        })
    }

    /// Returns the width as written, including leading zeros.
    fn bits(self) -> usize {
        self.digits.len() * BITS_PER_DIGIT
    }

    /// Reads the digits as a number of the given width. Returns `None` if the number is too large.
    fn to_position(self, bits: usize) -> Option<Position> {
        let digit_count = bits.div_ceil(BITS_PER_DIGIT);
        let significant = self.digits.trim_start_matches('0');
        if significant.len() > digit_count {
            return None;
        }

        // Unless the width is a multiple of four, the first digit has unused bits, which are shifted out.
        let shift = digit_count * BITS_PER_DIGIT - bits;
        let mut shifted = ['0'; MAX_BITS / BITS_PER_DIGIT];
        let mut carry = 0;
        for (index, digit) in format!("{significant:0>digit_count$}").char_indices().rev() {
            let value = (digit.to_digit(16)? << shift) | carry;
            shifted[index] = char::from_digit(value % 16, 16)?;
            carry = value / 16;
        }
        if carry > 0 { None } else { Position::from_hex(&String::from_iter(shifted)) }
    }
}

/// Parses the field `bits` of a session. Returns `None` if the line does not have it.
pub(super) fn parse_bits(value: &Value) -> Result<Option<usize>, DecodeError> {
    match value.as_u64().and_then(|bits| usize::try_from(bits).ok()) {
        Some(bits @ 1..=MAX_BITS) => Ok(Some(bits)),
        _ if value.is_null() => Ok(None),
        _ => Err(DecodeError::InvalidField {
            field: "bits".to_owned(),
            reason: format!("expected a number from 1 to {MAX_BITS}, found {}", field::excerpt(&value.to_string())),
        }),
    }
}

/// The width of a session's positions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Keyspace {
    /// The node reports no position of its own, so positions are SHA-256 hashes.
    #[default]
    Hashed,
    /// The field `bits` gives the width.
    Declared { bits: usize },
    /// The width is that of the node's own position.
    Inferred { bits: usize },
}

/// A position, which is only a guess if there is an error.
pub(super) struct Placement {
    pub(super) position: Position,
    pub(super) error: Option<PositionError>,
}

impl Keyspace {
    pub(super) fn new(own_position: Option<HexNumber>, bits: Option<usize>) -> Self {
        match (own_position, bits) {
            (None, _) => Self::Hashed,
            (Some(_), Some(bits)) => Self::Declared { bits },
            (Some(position), None) => Self::Inferred { bits: position.bits() },
        }
    }

    /// Places a node. If its width is unclear, the number is read as it is written, so that a replay can still show it.
    pub(super) fn place_node(self, number: HexNumber) -> Placement {
        let position = || number.digits.to_owned();
        let result = match self {
            Self::Hashed => Err(PositionError::MissingOwnPosition),
            Self::Declared { bits } => {
                number.to_position(bits).ok_or_else(|| PositionError::WiderThanDeclared { position: position(), bits })
            }
            Self::Inferred { bits } => number
                .to_position(bits)
                .ok_or_else(|| PositionError::WiderThanOwnPosition { position: position(), bits }),
        };

        match result {
            Ok(position) => Placement { position, error: None },
            Err(error) => {
                let position = number.to_position(number.bits()).expect("a number fits in its own width");
                Placement { position, error: Some(error) }
            }
        }
    }

    /// Places a key. Unlike a node, it may have a position of 256 bits among nodes whose positions are hashes.
    pub(super) fn place_key(self, number: HexNumber) -> Placement {
        if self == Self::Hashed && number.bits() == MAX_BITS {
            Self::Declared { bits: MAX_BITS }.place_node(number)
        } else {
            self.place_node(number)
        }
    }

    /// Returns an error if a lookup involves a peer that has no position in this keyspace.
    pub(super) fn find_unplaced_peer(self, event: &Event) -> Option<PositionError> {
        if self == Self::Hashed {
            return None;
        }

        let is_unplaced = |peer: &&PeerId| !has_reported_position(peer);
        let peer = match event {
            Event::Node(NodeEvent::QueryStarted { known, .. }) => known.iter().flatten().find(is_unplaced),
            Event::Node(NodeEvent::Rpc(rpc)) if rpc.direction == Direction::Out && rpc.query.is_some() => {
                let returned = match &rpc.phase {
                    Phase::Answered { closer, .. } => closer.as_slice(),
                    _ => &[],
                };
                [&rpc.peer].into_iter().chain(returned).find(is_unplaced)
            }
            _ => None,
        }?;
        Some(PositionError::MissingPeerPosition(own_name(peer).map_or_else(|| short_id(peer), field::excerpt)))
    }
}
