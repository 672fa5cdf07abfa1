//! Asks the node to watch the value that the screen shows.

use std::time::Duration;

use tokio::time::Instant;

use crate::ui::ShownRecord;
use kadscope_engine::{dht::Key, event::RecordKind};

/// A new key costs a request to every peer, and a paste shows another with each frame.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// A watch ends by itself, so an idle screen soon costs the network nothing. Each query renews it, and so does
/// each arrival before the first query.
#[derive(Default)]
pub(super) struct WatchRequests {
    last: Option<(ShownRecord, Instant)>,
}

impl WatchRequests {
    /// Returns the key to ask for now, if any.
    pub(super) fn next(&mut self, shown: ShownRecord, now: Instant) -> Option<Key> {
        let is_due = self.last.as_ref().is_none_or(|(last, at)| *last != shown && now >= *at + MIN_INTERVAL);
        if !is_due || shown.kind != RecordKind::Value {
            return None;
        }
        Some(self.last.insert((shown, now)).0.key.clone())
    }
}
