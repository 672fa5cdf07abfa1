//! Breaks the duration of a lookup down by what it was waiting for.

use std::{cmp::Reverse, time::Duration};

use super::{Lookup, LookupEnd, PeerStage, Period};
use crate::dht::{PEER_TIMEOUT, PeerId, Timestamp};

/// Limit on the unresponsive peers examined. This is more than a lookup can wait for in its 60 seconds.
const MAX_UNRESPONSIVE_PEERS: usize = 200;

/// A period during which a request was pending.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Interval {
    start: Timestamp,
    end: Timestamp,
}

impl Interval {
    fn duration(self) -> Duration {
        self.end.since(self.start)
    }

    /// Returns the parts of this interval before and after `gap`. Either part can be empty.
    fn excluding(self, gap: Self) -> [Self; 2] {
        let before = Self { start: self.start, end: self.end.min(gap.start) };
        let after = Self { start: self.start.max(gap.start).max(gap.end), end: self.end };
        [before, after]
    }
}

/// How a lookup spent its time.
///
/// Requests overlap, so the time is divided as in the sequence of requests that led to the last response of the result.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TimeBreakdown {
    pub responses: Duration,
    pub connecting: Duration,
    /// The time spent waiting only for peers that never responded.
    pub wasted: Duration,
    /// The peers that delayed the lookup and never responded, longest wait first.
    pub unresponsive_peers: Vec<PeerId>,
}

impl Lookup {
    /// Returns how the lookup spent its time, or `None` if it is still running. Periods without a pending request are
    /// not counted.
    pub fn time_breakdown(&self) -> Option<TimeBreakdown> {
        let ended_at = self.ended.map(|ended| self.search_ended.unwrap_or(ended))?;
        let final_wait = self.final_wait(ended_at);
        let last_of_result = self.closest_responders().nth(self.num_results.saturating_sub(1)).map(|peer| peer.id);
        let is_complete = self.end_reason == Some(LookupEnd::ClosestResponded);

        let mut useful = Vec::new();
        let mut unanswered = Vec::new();
        let mut is_beyond_result = false;
        for peer in self.peers.values() {
            let Some(start) = peer.requested_at else { continue };
            let end = peer.completed_at.unwrap_or(ended_at).min(ended_at);
            if peer.stage == PeerStage::Responded {
                useful.extend(Interval { start, end }.excluding(final_wait));
            } else {
                // A peer beyond the result can delay it only by taking up one of the α requests.
                let end = if is_beyond_result { end.min(final_wait.start) } else { end };
                unanswered.push((peer.id, Interval { start, end: end.min(start.after(PEER_TIMEOUT)) }));
            }
            is_beyond_result |= is_complete && Some(peer.id) == last_of_result;
        }
        let useful_time = union_duration(useful.iter().copied());
        let connecting = self.connecting_time(final_wait.start).min(useful_time);

        // A peer is blamed only if waiting for it accounts for more than 5% of the lookup.
        let time_with = |wait: Interval| union_duration(useful.iter().copied().chain([wait]));
        let noticeable = union_duration(useful.iter().chain(unanswered.iter().map(|(_, wait)| wait)).copied()) / 20;
        unanswered.sort_by_key(|(_, wait)| Reverse(wait.duration()));
        unanswered.truncate(MAX_UNRESPONSIVE_PEERS);
        unanswered.retain(|(_, wait)| time_with(*wait) > useful_time + noticeable);

        let (peer_ids, waits): (Vec<_>, Vec<_>) = unanswered.into_iter().unzip();
        let total_time = union_duration(useful.into_iter().chain(waits));
        Some(TimeBreakdown {
            responses: useful_time.saturating_sub(connecting),
            connecting,
            wasted: total_time.saturating_sub(useful_time),
            unresponsive_peers: peer_ids,
        })
    }

    /// Returns the peer with the longest request, and for how long no other peer's response was on its way while one of
    /// its own requests was open.
    ///
    /// Returns `None` if no other peer has responded, because the delay could then be this node's own.
    pub(in crate::state) fn longest_sole_wait(&self, query_end: Timestamp) -> Option<(PeerId, Duration)> {
        let mut waits = Vec::new();
        for peer in self.peers.values().filter(|peer| peer.stage == PeerStage::Responded && !peer.is_late) {
            let periods = [peer.request_period(self.ended, query_end), peer.store_period(Some(query_end), query_end)];
            waits.extend(periods.into_iter().flatten().map(|Period { start, end }| (peer.id, Interval { start, end })));
        }
        let (slowest, _) = *waits.iter().max_by_key(|(_, wait)| wait.duration())?;
        let others: Vec<Interval> = waits.iter().filter(|(peer, _)| *peer != slowest).map(|(_, wait)| *wait).collect();
        if others.is_empty() {
            return None;
        }
        let total = union_duration(waits.into_iter().map(|(_, wait)| wait));
        Some((slowest, total.saturating_sub(union_duration(others))))
    }

    /// Sums the dials in the sequence of requests that ends at `end`, in which each follows the previous response.
    fn connecting_time(&self, end: Timestamp) -> Duration {
        let responders = self.peers.values().filter(|peer| peer.stage == PeerStage::Responded);
        let mut requests: Vec<_> =
            responders.filter_map(|peer| Some((peer.completed_at?, peer.requested_at?, peer.sent_at?))).collect();
        requests.sort_unstable();

        let mut total = Duration::ZERO;
        let mut before = end;
        for (completed_at, requested_at, sent_at) in requests.into_iter().rev() {
            if completed_at <= before {
                total += sent_at.since(requested_at);
                before = requested_at;
            }
        }
        total
    }

    /// Returns the period after the last response of the closest peers in which the lookup still waited for an even
    /// closer peer. Requests in this period are not useful, because they are sent only as a result of that wait.
    fn final_wait(&self, ended_at: Timestamp) -> Interval {
        let start = self.closest_responders().filter_map(|peer| peer.completed_at).max().unwrap_or(ended_at);
        if self.end_reason != Some(LookupEnd::ClosestResponded) {
            return Interval { start, end: start };
        }

        let farthest_result = self.closest_responders().last().map(|peer| peer.id);
        let gave_up_at = self
            .peers
            .values()
            .take_while(|peer| Some(peer.id) != farthest_result)
            .filter(|peer| peer.stage != PeerStage::Responded)
            .filter_map(|peer| {
                let deadline = peer.requested_at?.after(PEER_TIMEOUT);
                Some(peer.completed_at.unwrap_or(ended_at).min(deadline))
            })
            .max();
        Interval { start, end: gave_up_at.unwrap_or(start) }
    }
}

/// Returns the total time that is covered by at least one of the intervals.
fn union_duration(intervals: impl IntoIterator<Item = Interval>) -> Duration {
    let mut intervals: Vec<_> = intervals.into_iter().collect();
    intervals.sort_unstable();

    let mut total = Duration::ZERO;
    let mut covered_until = Timestamp::default();
    for interval in intervals {
        let start = interval.start.max(covered_until);
        covered_until = start.max(interval.end);
        total += covered_until.since(start);
    }
    total
}
