//! The latest changes to the routing table, and their causes.

use std::{collections::VecDeque, time::Duration};

use crate::{
    command::ChangeFilter,
    dht::{Change, ChangeCause, PeerId, RoutingChange, Timestamp},
    state::push_bounded,
};

pub const NO_CHANGES_MESSAGE: &str =
    "No changes yet. Peers are added to the routing table when a connection is established.";

pub const NO_MATCHING_CHANGES_MESSAGE: &str = "No retained change involves this peer.";

/// The number of changes to retain, and separately of [refusals](is_refusal).
const MAX_CHANGES: usize = 1_000;

/// Returns whether a peer met a full bucket. This leaves the table as it is, and happens to most peers of every lookup
/// in a large network.
pub fn is_refusal(change: &RoutingChange) -> bool {
    matches!(change.change, Change::Full | Change::Pending)
}

/// A bounded log of routing table changes.
///
/// Updates to an entry's addresses or connection status are not logged, because they happen constantly.
#[derive(Clone, Debug, Default)]
pub struct RoutingChangeLog {
    /// The changes, oldest first.
    entries: VecDeque<(Timestamp, RoutingChange)>,
    /// The changes that have turned out to be [departures](Self::is_departure), by their time and peer.
    departures: VecDeque<(Timestamp, PeerId)>,
    refusal_count: usize,
    /// The number of older changes and refusals that have been evicted.
    pub evicted_count: u64,
    /// The time of the newest of those.
    evicted_until: Option<Timestamp>,
    /// The time since which only refusals have been evicted.
    pub(in crate::state) complete_since: Timestamp,
}

impl RoutingChangeLog {
    pub(in crate::state) fn record(&mut self, change: &RoutingChange, now: Timestamp) {
        if change.change == Change::Updated {
            return;
        }
        if change.cause == Some(ChangeCause::Stopped) {
            self.mark_departure(change.peer, |latest| latest.change == Change::Lost);
        }
        self.entries.push_back((now, *change));
        self.refusal_count += usize::from(is_refusal(change));
        if self.refusal_count > MAX_CHANGES {
            self.refusal_count -= 1;
            self.evict_oldest(is_refusal);
        } else if self.entries.len() - self.refusal_count > MAX_CHANGES {
            self.complete_since = self.evict_oldest(|change| !is_refusal(change)).unwrap_or_default();
        }
    }

    /// Evicts the oldest entry of a kind, and returns its time.
    fn evict_oldest(&mut self, is_of_kind: fn(&RoutingChange) -> bool) -> Option<Timestamp> {
        let index = self.entries.iter().position(|(_, change)| is_of_kind(change))?;
        let (at, _) = self.entries.remove(index)?;
        self.evicted_count += 1;
        self.evicted_until = self.evicted_until.max(Some(at));
        Some(at)
    }

    /// Handles a peer that has disconnected after a goodbye, which until then looked like a switch to client mode.
    pub(in crate::state) fn on_left(&mut self, peer: PeerId) {
        self.mark_departure(peer, |latest| latest.cause == Some(ChangeCause::NoServer));
    }

    /// Marks the latest change of a peer as its departure, if that change is of the expected kind.
    fn mark_departure(&mut self, peer: PeerId, is_expected: fn(&RoutingChange) -> bool) {
        if let Some((at, change)) = self.entries.iter().rfind(|(_, change)| change.peer == peer)
            && is_expected(change)
        {
            push_bounded(&mut self.departures, (*at, peer), MAX_CHANGES);
        }
    }

    /// Returns whether a removal has turned out to be a goodbye, or a loss has led to the peer's removal.
    pub fn is_departure(&self, at: Timestamp, change: &RoutingChange) -> bool {
        let can_be_departure = change.cause == Some(ChangeCause::NoServer) || change.change == Change::Lost;
        can_be_departure && self.departures.contains(&(at, change.peer))
    }

    /// Forgets the losses and returns from `time` on.
    pub(in crate::state) fn forget_reachability_since(&mut self, time: Timestamp) {
        self.entries.retain(|(at, change)| *at < time || !matches!(change.change, Change::Lost | Change::Back));
    }

    /// Returns the changes, newest first, skipping those that are older than `max_age`.
    pub fn newest_first(
        &self,
        now: Timestamp,
        max_age: Option<Duration>,
    ) -> impl Iterator<Item = &(Timestamp, RoutingChange)> {
        self.entries.iter().rev().take_while(move |(at, _)| max_age.is_none_or(|max_age| now.since(*at) <= max_age))
    }

    /// Returns the changes that match a filter, newest first.
    pub fn matching(&self, now: Timestamp, filter: ChangeFilter) -> impl Iterator<Item = &(Timestamp, RoutingChange)> {
        let involves = |change: &RoutingChange, peer: PeerId| change.peer == peer || change.other() == Some(peer);
        self.newest_first(now, filter.period)
            .filter(move |(_, change)| filter.peer.is_none_or(|peer| involves(change, peer)))
    }

    /// Returns whether a change that happened after `time` may have been discarded.
    pub fn has_gap_after(&self, time: Timestamp) -> bool {
        self.evicted_until >= Some(time)
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_changes_are_kept_and_dropped_ones_counted() {
        let mut changes = RoutingChangeLog::default();
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        for seconds in 0..1_010 {
            let change = if seconds % 101 == 0 { Change::Updated } else { Change::Inserted };
            changes.record(&RoutingChange { peer: PeerId::random(), cpl: 0, change, cause: None }, at(seconds));
        }
        assert_eq!(changes.newest_first(at(1_009), None).count(), 1_000);
        assert_eq!(changes.evicted_count, 0);
        let recent = changes.newest_first(at(1_009), Some(Duration::from_secs(100)));
        assert_eq!(recent.count(), 100, "updates are not logged");

        let removal = RoutingChange { peer: PeerId::random(), cpl: 0, change: Change::Removed, cause: None };
        changes.record(&removal, at(2_000));
        assert_eq!(changes.newest_first(at(2_000), None).count(), 1_000);
        assert_eq!(changes.evicted_count, 1);
    }

    #[test]
    fn refusals_displace_only_each_other() {
        let mut changes = RoutingChangeLog::default();
        let added = RoutingChange { peer: PeerId::random(), cpl: 0, change: Change::Inserted, cause: None };
        changes.record(&added, Timestamp(1));
        for micros in 2..3_000 {
            changes.record(&RoutingChange { change: Change::Full, ..added }, Timestamp(micros));
        }

        let kept: Vec<_> = changes.newest_first(Timestamp(3_000), None).collect();
        assert_eq!(kept.len(), 1_001);
        assert_eq!(kept.last(), Some(&&(Timestamp(1), added)));
        assert!(changes.has_gap_after(Timestamp(1_999)));
        assert!(!changes.has_gap_after(Timestamp(2_000)));
    }
}
