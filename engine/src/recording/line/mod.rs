//! The line format: one JSON object per event, the same on standard output, in a recording and in a replay.
//!
//! ```text
//!   {"t":0.250131,"event":"command","n":1,"line":"get greeting"}
//!     │            │               └ its fields; readers skip those that they do not know
//!     │            └ the event's name; readers skip events that they do not know
//!     └ seconds since the session's start, in whole microseconds
//! ```
//!
//! The types of the events define the fields and their order, by serde.
//!
//! Some fields are *derived*: the state adds them to an event that it has applied (`verdict`, `rounds`, …). They are
//! for programs that read the lines; a replay derives them again. A `command_finished` with a `query` or a `step` is
//! derived as a whole.

mod decode;
mod encode;
mod fault;
mod mend;
#[cfg(test)]
mod tests;

pub(super) use decode::timestamp;
pub use decode::{Read, read};
pub use encode::Encoder;
pub use fault::LineFault;
pub use kadscope_tap::VERSION;

use std::time::Duration;

use serde::Serialize;

use crate::dht::{
    Key, Kind, PeerId,
    field::{self, is_default, millis},
    verdict::Code,
};

/// What the state derives from an event that it has applied.
#[derive(Clone, PartialEq, Debug, Default)]
pub enum Derived {
    #[default]
    Nothing,
    /// Whether the peer of a change in the routing table is connected.
    Connected(bool),
    /// The result of a query.
    Query(Box<FinishedQuery>),
    /// This step completes its command.
    Step {
        command: u64,
        /// The result of the command, as a sentence.
        verdict: String,
    },
}

/// The result of a query, with everything that a reader needs to know of it.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct FinishedQuery {
    #[serde(skip)]
    pub kind: Kind,
    #[serde(skip)]
    pub key: Key,
    /// The command that started it.
    #[serde(skip)]
    pub command: Option<u64>,
    #[serde(skip)]
    pub outcome: Code,
    #[serde(rename = "ms", with = "millis")]
    pub lasted: Duration,
    /// The result, as a sentence.
    pub verdict: String,
    /// The highest hop that was queried, plus one.
    pub rounds: u16,
    /// The peers that acknowledged the value, or to which the announcement was sent.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub stored: Vec<PeerId>,
    /// The different values found.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Vec<u8>>,
    /// The providers found, at most a few of them.
    #[serde(with = "field", skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<PeerId>,
    /// How many more were found.
    #[serde(skip_serializing_if = "is_default")]
    pub more_providers: usize,
    /// How many of the peers that kad counts as queried are providers without an address.
    #[serde(skip_serializing_if = "is_default")]
    pub without_address: u32,
}
