//! The line for a call that kad has rejected.
//!
//! Older viewers would warn about a new event, so this is a `record_refused` or `provider_refused` with extra fields.

use std::time::Duration;

use serde::Serialize;

use crate::{
    Failure, Key, PeerId,
    model::field::{self, seconds},
};

#[derive(Serialize)]
pub(crate) struct RejectedCall {
    #[serde(skip)]
    pub(crate) event_name: &'static str,
    pub(crate) key: Key,
    /// The node's own ID.
    #[serde(with = "field")]
    pub(crate) from: PeerId,
    #[serde(flatten)]
    pub(crate) failure: Failure,
    /// The name of kad's error variant.
    pub(crate) error: String,
    pub(crate) source: String,
    /// How many calls have been rejected, up to and including this one.
    pub(crate) count: u64,
    #[serde(with = "seconds")]
    pub(crate) ago: Duration,
}
