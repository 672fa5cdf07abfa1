//! The facts that a line has in addition to its event. Those events are part of the tap's public API, so they cannot
//! gain fields.

use std::{num::NonZeroUsize, time::Duration};

use serde::Deserialize;

use crate::dht::{Key, QueryId, field::seconds, name::display_key, truncate_chars};

/// Texts from another program are cut to this length, so that the advice after them stays visible.
const MAX_FIELD_CHARS: usize = 100;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LineDetails {
    /// The width of the IDs in a `session`.
    IdBits(u16),
    Lookup(LookupDetails),
    RejectedCall(Box<RejectedCall>),
}

/// What a recording says about the start of a lookup, beyond [`NodeEvent::QueryStarted`](crate::dht::NodeEvent).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LookupDetails {
    pub query: QueryId,
    /// The number of closest peers to find, if the program reports it.
    pub wanted: Option<NonZeroUsize>,
    /// Whether the line has the field `known`. An empty list means that the node knows no peer.
    pub lists_initial_peers: bool,
}

/// What the tap adds to a `record_refused` or `provider_refused` if kad has rejected the program's own call.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct RejectedCall {
    pub key: Key,
    /// The name of kad's error variant.
    pub error: String,
    /// The file and line of the call.
    pub source: String,
    /// How many calls have been rejected, up to and including this one.
    pub count: u64,
    #[serde(with = "seconds")]
    pub ago: Duration,
}

impl RejectedCall {
    /// Returns whether the call comes from a snapshot. The report of a flood lags by up to a second or two.
    pub fn is_old(&self) -> bool {
        self.ago > Duration::from_secs(3)
    }

    /// Says what was rejected where, and which setting is the limit.
    pub fn describe(&self) -> String {
        let Self { key, error, source, .. } = self;
        let [key, error, source] = [&display_key(key), error, source].map(|text| truncate_chars(text, MAX_FIELD_CHARS));
        let advice = match error.as_str() {
            "ValueTooLarge" => "; raise `MemoryStoreConfig::max_value_bytes`",
            "MaxRecords" => "; raise `MemoryStoreConfig::max_records`",
            "MaxProvidedKeys" => "; raise `MemoryStoreConfig::max_provided_keys`",
            _ => "",
        };
        format!("the store rejected {key} with `{error}`{advice} ({source})")
    }
}
