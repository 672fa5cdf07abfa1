//! The order of the rows in a lookup's request timeline.

use std::cmp::Reverse;

use strum::VariantArray;

use super::{Sort, sort::SortColumn};
use kadscope_engine::{
    dht::Timestamp,
    state::{Lookup, lookup::Hop},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum TimelineColumn {
    /// When the request started.
    #[default]
    Start,
    /// The peer's distance to the key.
    Distance,
    /// How long the request took.
    Duration,
}

impl SortColumn for TimelineColumn {
    fn rises(self) -> bool {
        self != Self::Duration
    }
}

/// Returns the peers of a lookup in the chosen order, each with its rank by distance, from 1.
///
/// Unless the order is by distance, peers that were never queried come last.
pub fn sorted(lookup: &Lookup, sort: Sort<TimelineColumn>, now: Timestamp) -> Vec<(usize, &Hop)> {
    let mut rows: Vec<(usize, &Hop)> = (1..).zip(lookup.hops.values()).collect();
    let end = lookup.ended.unwrap_or(now);
    match sort.by {
        TimelineColumn::Start => rows.sort_by_key(|(_, hop)| hop.asked),
        TimelineColumn::Distance => {}
        TimelineColumn::Duration => {
            rows.sort_by_key(|(_, hop)| Reverse(hop.asked.map(|start| hop.ended.unwrap_or(end).since(start))));
        }
    }
    if sort.is_reversed {
        rows.reverse();
    }
    if sort.by != TimelineColumn::Distance {
        rows.sort_by_key(|(_, hop)| hop.asked.is_none());
    }
    rows
}
