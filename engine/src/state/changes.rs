//! The latest changes to the routing table, and their causes.

use std::{collections::VecDeque, time::Duration};

use super::push_latest;
use crate::dht::{Change, RoutingChange, Timestamp};

pub const NO_CHANGES: &str =
    "No changes yet. A peer is added when this node connects to it, or when it connects to this node.";

/// Changes kept: hours on a quiet node, minutes under churn.
const MAX_CHANGES: usize = 1_000;

/// The latest changes. Updates of an entry's addresses or connection are left out, because they happen all the time.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    last: VecDeque<(Timestamp, RoutingChange)>,
    /// Number of older changes that are no longer kept.
    pub dropped: u64,
}

impl Changes {
    pub(super) fn note(&mut self, change: &RoutingChange, now: Timestamp) {
        if change.change != Change::Updated && push_latest(&mut self.last, (now, *change), MAX_CHANGES).is_some() {
            self.dropped += 1;
        }
    }

    /// Returns the changes, newest first; with `within`, only those of the last such period.
    pub fn newest_first(
        &self,
        now: Timestamp,
        within: Option<Duration>,
    ) -> impl Iterator<Item = &(Timestamp, RoutingChange)> {
        self.last.iter().rev().take_while(move |(at, _)| within.is_none_or(|within| now.since(*at) <= within))
    }

    pub fn is_empty(&self) -> bool {
        self.last.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::PeerId;

    #[test]
    fn latest_changes_are_kept_and_dropped_ones_counted() {
        let mut changes = Changes::default();
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        for seconds in 0..1_010 {
            let change = if seconds % 101 == 0 { Change::Updated } else { Change::Inserted };
            changes.note(&RoutingChange { peer: PeerId::random(), cpl: 0, change, cause: None }, at(seconds));
        }
        assert_eq!((changes.newest_first(at(1_009), None).count(), changes.dropped), (1_000, 0));
        assert_eq!(
            changes.newest_first(at(1_009), Some(Duration::from_secs(100))).count(),
            100,
            "an update without a change is not counted"
        );
        let full = RoutingChange { peer: PeerId::random(), cpl: 0, change: Change::Full, cause: None };
        changes.note(&full, at(2_000));
        assert_eq!((changes.newest_first(at(2_000), None).count(), changes.dropped), (1_000, 1));
    }
}
