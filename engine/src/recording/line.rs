//! The JSON Lines format of events, which is the same on standard output, in recordings and in replays.
//!
//! ```text
//!   {"t":0.250131,"event":"command","n":1,"line":"get greeting"}
//!     │            │               └ the fields of the event; readers ignore unknown fields
//!     │            └ the name of the event; readers ignore unknown events
//!     └ seconds since the start of the session, with microsecond precision
//! ```
//!
//! The fields and their order are defined by the serde implementations of the event types.
//!
//! Some fields, such as `verdict` and `rounds`, are *derived*: the state computes them when it applies an event. They
//! are written for other programs to use, and a replay ignores them and computes them again. A `command_finished` line
//! with a `query` or `step` field is derived in its entirety.

mod decode;
mod encode;
mod fault;
mod keyspace;
mod repair;
#[cfg(test)]
mod tests;

pub(super) use decode::{Decoded, Decoder, find_query_id, timestamp_from_secs};
pub use decode::{DecodedLine, decode_line};
pub use encode::Encoder;
pub use fault::DecodeError;
pub use kadscope_tap::VERSION;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    dht::{
        Key, Kind, PeerId, QueryId,
        field::{self, is_default, millis},
    },
    event::{CommandId, CommandReply, verdict::OutcomeCode},
};

/// The data that the state derives from an event when it applies it.
#[derive(Clone, PartialEq, Debug, Default)]
pub enum Derived {
    #[default]
    Nothing,
    /// Whether the peer affected by a routing table change is connected.
    Connected(bool),
    /// The result of a query.
    Query(Box<FinishedQuery>),
    /// The event begins the stream of a viewer, whose commands the node will acknowledge.
    Acknowledges,
}

/// The fields of a `command_finished` line.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CommandResult {
    #[serde(rename = "n")]
    pub command_id: CommandId,
    #[serde(flatten)]
    pub answer: CommandReply,
    /// The query that the command ran, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<QueryId>,
    /// The last step that the command took, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
}

/// A summary of a finished query, for programs that read the lines.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct FinishedQuery {
    #[serde(skip)]
    pub kind: Kind,
    #[serde(skip)]
    pub key: Key,
    #[serde(skip)]
    pub outcome: OutcomeCode,
    #[serde(rename = "ms", with = "millis")]
    pub duration: Duration,
    /// The result, as a sentence.
    pub verdict: String,
    /// The highest zero-based hop that was queried, plus one.
    pub rounds: u16,
    /// The peers that acknowledged the value, or to which the announcement was sent.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub stored: Vec<PeerId>,
    /// The distinct values that were found.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Vec<u8>>,
    /// The first few providers that were found.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<PeerId>,
    /// The number of providers that were found but are not listed.
    #[serde(skip_serializing_if = "is_default")]
    pub more_providers: usize,
    /// How many of the peers that kad counts as queried are providers without an address.
    #[serde(skip_serializing_if = "is_default")]
    pub without_address: u32,
}
