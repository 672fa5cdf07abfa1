//! Serde adapters for event fields whose types serde does not support, formats differently, or parses too slowly.
//!
//! Use `#[serde(with = "field")]` for peer IDs, addresses and bytes, and [`seconds`] or [`millis`] for durations. All
//! three also work for an `Option` or `Vec` of those types. Keys and string-coded enums need no adapter.

pub use crate::model::{failure::deserialize_optional_failure, field::*};
