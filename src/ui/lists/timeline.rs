//! Sorts the rows of a lookup's request timeline.

use std::cmp::Reverse;

use strum::VariantArray;

use super::sort::SortColumn;
use crate::ui::Sort;
use kadscope_engine::{
    dht::Timestamp,
    state::{Lookup, queries::lookup::LookupPeer},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum TimelineColumn {
    /// The time at which the request started.
    #[default]
    Start,
    /// The peer's distance to the key.
    Distance,
    /// The time that the request took.
    Duration,
}

impl SortColumn for TimelineColumn {
    fn ascends_by_default(self) -> bool {
        self != Self::Duration
    }
}

/// A row of the timeline.
#[derive(Clone, Copy)]
pub(crate) struct RankedPeer<'a> {
    /// The peer's rank by distance to the key, counted from 1.
    pub(crate) rank: usize,
    pub(crate) peer: &'a LookupPeer,
}

/// Returns the peers of a lookup in the given order.
///
/// Unless the order is by distance, peers that were never queried come last.
pub(crate) fn sorted_hops(lookup: &Lookup, sort: Sort<TimelineColumn>, now: Timestamp) -> Vec<RankedPeer<'_>> {
    let mut rows: Vec<_> = (1..).zip(lookup.peers.values()).map(|(rank, peer)| RankedPeer { rank, peer }).collect();
    let lookup_end = lookup.ended.unwrap_or(now);

    match sort.column {
        TimelineColumn::Start => rows.sort_by_key(|row| row.peer.requested_at),
        // The lookup already keeps its peers in order of distance.
        TimelineColumn::Distance => {}
        TimelineColumn::Duration => rows.sort_by_key(|row| {
            let end = row.peer.completed_at.unwrap_or(lookup_end);
            Reverse(row.peer.requested_at.map(|start| end.since(start)))
        }),
    }
    if sort.is_reversed {
        rows.reverse();
    }

    // The sort is stable, so this only moves the unqueried peers to the end.
    if sort.column != TimelineColumn::Distance {
        rows.sort_by_key(|row| row.peer.requested_at.is_none());
    }
    rows
}
