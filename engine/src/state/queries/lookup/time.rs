//! Breaks the duration of a lookup down by what it was waiting for.

use std::{cmp::Reverse, time::Duration};

use super::{Lookup, LookupEnd, PeerStage, peer::PEER_TIMEOUT};
use crate::dht::{PeerId, Timestamp};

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
/// Requests overlap, so each moment is attributed to the most useful one: first a request that gets a response, then a
/// dial that succeeds, and last a peer that never responds.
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
        let is_complete = self.end_reason == Some(LookupEnd::ClosestResponded);
        let final_wait = self.final_wait(ended_at);

        // `useful` covers the same requests as `responses`, but includes their dials.
        let mut responses = Vec::new();
        let mut useful = Vec::new();
        let mut unanswered = Vec::new();
        for peer in self.peers.values() {
            let Some(requested_at) = peer.requested_at else { continue };
            let end = peer.completed_at.unwrap_or(ended_at).min(ended_at);
            let was_unneeded = is_complete
                && peer.stage != PeerStage::Failed
                && !self.left_behind.contains(&peer.id)
                && ended_at.since(requested_at) < PEER_TIMEOUT / 2;

            if peer.stage == PeerStage::Responded {
                let sent_at = peer.sent_at.unwrap_or(requested_at);
                responses.extend(Interval { start: sent_at, end }.excluding(final_wait));
                useful.extend(Interval { start: requested_at, end }.excluding(final_wait));
            } else if !was_unneeded {
                let wait = Interval { start: requested_at, end: end.min(requested_at.after(PEER_TIMEOUT)) };
                unanswered.push((peer.id, wait));
            }
        }
        let response_time = union_duration(responses);
        let useful_time = union_duration(useful.iter().copied());

        // A peer is blamed only if waiting for it added more than 5% to the useful time.
        let time_with = |wait: Interval| union_duration(useful.iter().copied().chain([wait]));
        unanswered.sort_by_key(|(_, wait)| Reverse(wait.duration()));
        unanswered.truncate(MAX_UNRESPONSIVE_PEERS);
        unanswered.retain(|(_, wait)| time_with(*wait) > useful_time + useful_time / 20);

        let (peer_ids, waits): (Vec<_>, Vec<_>) = unanswered.into_iter().unzip();
        let total_time = union_duration(useful.into_iter().chain(waits));
        Some(TimeBreakdown {
            responses: response_time,
            connecting: useful_time.saturating_sub(response_time),
            wasted: total_time.saturating_sub(useful_time),
            unresponsive_peers: peer_ids,
        })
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
