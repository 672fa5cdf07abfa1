//! Facts about a record that its row, its detail area and its page all show.

use std::time::Duration;

use crate::ui::lists::value_prefix;
use kadscope_engine::{
    dht::{SignedValue, hex},
    format::{format_countdown, value_as_text},
    state::records::RecordEntry,
};

/// Remaining times above this threshold are rounded up to a multiple of [`COARSE_STEP_SECS`].
const COARSE_STEP_THRESHOLD: Duration = Duration::from_secs(60);
const COARSE_STEP_SECS: u64 = 5;

/// Returns the start of a value as text, or in hex.
pub(crate) fn format_value(record: &RecordEntry) -> String {
    let Some(value) = record.value.as_deref() else { return "…".to_owned() };
    let signed = SignedValue::decode(&record.identity.key, value).map(|signed| signed.to_string());
    let prefix = value_prefix(value);
    signed.or_else(|| value_as_text(prefix)).unwrap_or_else(|| hex(prefix))
}

/// Rounds a remaining time up to whole seconds or, above a minute, to a multiple of [`COARSE_STEP_SECS`], so that an
/// idle screen rarely changes.
pub(super) fn round_up_remaining(remaining: Duration) -> Duration {
    let seconds = remaining.as_secs() + u64::from(remaining.subsec_nanos() > 0);
    let step = if remaining <= COARSE_STEP_THRESHOLD { 1 } else { COARSE_STEP_SECS };
    Duration::from_secs(seconds.div_ceil(step) * step)
}

/// Returns a remaining time as `0:42` or `1:25`, and from an hour on as `47 h`.
pub(crate) fn format_remaining(remaining: Duration) -> String {
    format_countdown(round_up_remaining(remaining))
}
