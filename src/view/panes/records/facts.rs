//! Facts about a record that its row, its detail area and its page all show.

use std::time::Duration;

use crate::ui::lists::value_prefix;
use kadscope_engine::{
    dht::{Key, Position, SignedValue, hex},
    format::{format_countdown, value_as_text},
    state::{State, records::RecordEntry},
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

/// Rounds a remaining time up: to seconds below a minute, then to larger steps, so that an idle screen rarely changes.
pub(super) fn round_up_remaining(remaining: Duration) -> Duration {
    let seconds = remaining.as_secs() + u64::from(remaining.subsec_nanos() > 0);
    let step = if remaining <= COARSE_STEP_THRESHOLD { 1 } else { COARSE_STEP_SECS };
    Duration::from_secs(seconds.div_ceil(step) * step)
}

/// Returns a remaining time as `0:42` or `1:25`, and from an hour on as `47 h`.
pub(crate) fn format_remaining(remaining: Duration) -> String {
    format_countdown(round_up_remaining(remaining))
}

/// The positions of this node and of the peers in its table, computed once per frame.
pub(crate) struct Neighbors {
    local: Position,
    others: Vec<Position>,
}

impl Neighbors {
    pub(crate) fn new(state: &State) -> Self {
        let entries = state.buckets.iter().flat_map(|bucket| &bucket.entries);
        let others = entries.map(|entry| state.peers.position(&entry.peer)).collect();
        Self { local: state.position, others }
    }

    /// Returns this node's rank by distance to `key`, where 1 is the closest.
    fn rank(&self, key: &Key) -> usize {
        let key = key.position();
        let local_distance = self.local.distance(&key);
        1 + self.others.iter().filter(|other| other.distance(&key) < local_distance).count()
    }

    /// Formats this node's rank among itself and the peers in its table, as in `#2 of 5`.
    pub(crate) fn format_rank(&self, key: &Key) -> String {
        format!("#{} of {}", self.rank(key), self.others.len() + 1)
    }
}
