//! Writes events as JSON Lines to recording files and viewers.

mod instances;
pub(crate) mod line;
mod poll_monitor;
mod query_summary;
mod rotating_file;
pub(crate) mod sinks;
pub(crate) mod socket;
