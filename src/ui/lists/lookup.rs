//! Sorts the peers of a lookup.

use std::{cmp::Reverse, time::Duration};

use strum::VariantArray;

use super::sort::SortColumn;
use crate::ui::Sort;
use kadscope_engine::state::queries::lookup::LookupPeer;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum LookupColumn {
    /// The peer's distance to the key.
    #[default]
    Distance,
    /// The time at which the request started.
    Start,
    /// The time that the requests to the peer took.
    Duration,
}

impl SortColumn for LookupColumn {
    fn ascends_by_default(self) -> bool {
        self == Self::Start
    }
}

/// Sorts the rows of a lookup. The caller must pass them ordered by distance to the key, farthest peer first.
///
/// Unless the order is by distance, peers that were never queried come last.
pub(crate) fn sort<'a, T>(
    rows: &mut [T],
    peer_of: impl Fn(&T) -> Option<&'a LookupPeer>,
    sort: Sort<LookupColumn>,
    duration_of: impl Fn(&LookupPeer) -> Option<Duration>,
) {
    let start = |row: &T| peer_of(row)?.requested_at;
    let duration = |row: &T| duration_of(peer_of(row)?);
    match sort.column {
        LookupColumn::Distance => return sort.reverse_if_needed(rows),
        LookupColumn::Start => rows.sort_by_key(start),
        LookupColumn::Duration => rows.sort_by_key(|row| Reverse(duration(row))),
    }
    sort.reverse_if_needed(rows);
    rows.sort_by_key(|row| start(row).is_none());
}
