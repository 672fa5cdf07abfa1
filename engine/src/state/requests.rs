//! Statistics about requests: totals in both directions, the latest requests, and outbound response times.

mod histogram;
mod progress;
mod sent;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use super::{push_bounded, rank_by_count, time_series::TimeSeries};
use crate::{
    dht::{Direction, Failure, Key, MAX_LAST, PeerId, Phase, Reply, Request, Requests, Rpc, RpcKind, Timestamp},
    event::StoreOutcome,
};

pub use histogram::Histogram;
pub use progress::{Progress, SentStatus};
pub(super) use sent::Transition;
pub use sent::{SentRequest, SentRequests};

/// The number of inbound requests to list. Older ones are only counted.
const MAX_LISTED: usize = 1_000;
/// The number of timing samples to retain per kind of request.
const MAX_SAMPLES: usize = 1_000;

/// The number of seconds for which request rates are retained.
pub const RATE_HISTORY_SECS: usize = 120;

/// One value for each [`RpcKind`].
type PerKind<T> = [T; RpcKind::ALL.len()];

/// A request from another peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivedRequest {
    /// The sequence number since the node started. The first request has number 1.
    pub number: u64,
    pub at: Timestamp,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// The requested key. Some recordings do not contain it.
    pub key: Option<Key>,
    /// The response. Some recordings do not contain it.
    pub reply: Option<Reply>,
    /// What the store has done with a value, once it has reported that.
    pub outcome: Option<StoreOutcome>,
}

/// How long an outbound request took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RequestTiming {
    /// The time to connect, if the request needed a new connection. It covers both the transport and the handshake,
    /// which libp2p does not report separately.
    pub connect: Option<Duration>,
    /// The time from sending the request to receiving the response.
    pub request: Duration,
}

/// The node's activity during one five-second interval.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActivitySample {
    /// The number of requests received, indexed by [`RpcKind`].
    pub received: PerKind<u32>,
    /// The number of requests sent, indexed by [`RpcKind`].
    pub sent: PerKind<u32>,
    /// The number of outbound requests that failed.
    pub failed: u32,
    /// The number of peers that became unreachable.
    pub peers_lost: u32,
    /// The longest round-trip time of a ping.
    pub max_rtt: Option<Duration>,
    /// The size of the routing table at the end of the interval.
    pub table_size: Option<u32>,
    /// The number of stored records at the end of the interval.
    pub record_count: Option<u32>,
}

/// The number of requests during one second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateSample {
    pub received: u32,
    pub sent: u32,
    /// The outbound requests that failed, including those whose dial failed.
    pub failed: u32,
}

/// The failed outbound requests that share a failure code.
#[derive(Clone, Debug)]
pub struct FailureCause {
    /// The first such failure.
    pub example: Failure,
    pub count: u64,
}

/// Counters, timings and a bounded history of the node's requests.
#[derive(Clone, Debug, Default)]
pub struct RequestLog {
    received_totals: PerKind<u64>,
    sent_totals: PerKind<u64>,
    /// The latest inbound requests, oldest first.
    inbound: VecDeque<ReceivedRequest>,
    /// The timings of the latest outbound requests that got a response.
    timing_samples: PerKind<VecDeque<RequestTiming>>,
    /// The response times of all outbound requests.
    round_trips: PerKind<Histogram>,
    /// The time from connecting until the identify message arrived, for the latest peers.
    identify_samples: VecDeque<Duration>,
    /// The number of requests that were never sent because the dial failed.
    dial_failures: PerKind<u64>,
    /// The part of `sent_totals` that was observed. A snapshot has only the totals, and no failures.
    observed_sent: PerKind<u64>,
    /// The number of attempted requests that have not been sent, whatever became of their dial.
    unsent_totals: PerKind<u64>,
    /// The failed outbound requests by failure code.
    failures: BTreeMap<&'static str, FailureCause>,
    failed_totals: PerKind<u64>,
    /// The latest outbound requests.
    pub outbound: SentRequests,
    pub rates: TimeSeries<RateSample, 1, RATE_HISTORY_SECS>,
    /// The activity during the last few minutes.
    pub activity: TimeSeries<ActivitySample>,
}

impl RequestLog {
    pub(super) fn on_inbound_request(&mut self, rpc: &Rpc, now: Timestamp) {
        increment(&mut self.received_totals[rpc.kind as usize]);
        self.activity.current_mut(now).received[rpc.kind as usize] += 1;
        self.rates.current_mut(now).received += 1;

        let request = ReceivedRequest {
            number: self.received_count(),
            at: now,
            peer: rpc.peer,
            kind: rpc.kind,
            key: rpc.key.clone(),
            reply: rpc.reply,
            outcome: None,
        };
        push_bounded(&mut self.inbound, request, MAX_LISTED);
    }

    /// Advances an outbound request, and counts what has become of it.
    pub(super) fn on_outbound_event(&mut self, rpc: &Rpc, now: Timestamp) -> Transition {
        let transition = self.outbound.record(rpc, now);
        let was_dialing = transition.was == Some(SentStatus::Dialing);
        let kind_index = rpc.kind as usize;
        match &rpc.phase {
            Phase::Dialing | Phase::NotSent if transition.is_new => increment(&mut self.unsent_totals[kind_index]),
            // A request whose connection has closed is sent again after a dial. It counts only once.
            Phase::Asked { .. } if was_dialing || transition.is_new => {
                increment(&mut self.sent_totals[kind_index]);
                increment(&mut self.observed_sent[kind_index]);
                self.activity.current_mut(now).sent[kind_index] += 1;
                self.rates.current_mut(now).sent += 1;
                self.unsent_totals[kind_index] = self.unsent_totals[kind_index].saturating_sub(was_dialing.into());
            }
            Phase::Answered { .. } if transition.was == Some(SentStatus::Waiting) => {
                let progress = &transition.progress;
                let timing = RequestTiming { connect: progress.connect_time(), request: progress.time_until(now) };
                push_bounded(&mut self.timing_samples[kind_index], timing, MAX_SAMPLES);
                self.round_trips[kind_index].record(timing.request);
            }
            Phase::Failed { failure } if !transition.is_repeat => {
                if was_dialing {
                    increment(&mut self.dial_failures[kind_index]);
                }
                let new_cause = || FailureCause { example: failure.clone(), count: 0 };
                increment(&mut self.failures.entry(failure.code()).or_insert_with(new_cause).count);
                increment(&mut self.failed_totals[kind_index]);
                self.rates.current_mut(now).failed += 1;
                self.activity.current_mut(now).failed += 1;
            }
            _ => {}
        }
        transition
    }

    /// Records what the store has done with the value of an inbound `PUT_VALUE`, which its response does not tell.
    pub(super) fn set_outcome(&mut self, number: u64, outcome: StoreOutcome) {
        let index = self.inbound.partition_point(|request| request.number < number);
        if let Some(request) = self.inbound.get_mut(index).filter(|request| request.number == number) {
            request.outcome = Some(outcome);
        }
    }

    /// Records how long a peer took to identify itself after connecting.
    pub(super) fn record_identify_delay(&mut self, delay: Duration) {
        push_bounded(&mut self.identify_samples, delay, MAX_SAMPLES);
    }

    /// Adopts the totals from a snapshot, and appends those of its requests that are not listed yet. Returns those.
    pub(super) fn merge_snapshot(&mut self, snapshot: &Requests<Duration>, now: Timestamp) -> Vec<ReceivedRequest> {
        let mut added = Vec::new();
        let mut last_known_number = self.received_count();
        if snapshot.total_received() < last_known_number {
            // Totals never decrease, so the snapshot is from another run or is invalid.
            self.inbound.clear();
            last_known_number = 0;
        }
        self.received_totals = RpcKind::ALL.map(|kind| snapshot.total(Direction::In, kind));
        self.sent_totals = RpcKind::ALL.map(|kind| snapshot.total(Direction::Out, kind));

        let unlisted_count = self.received_count().saturating_sub(snapshot.last().count() as u64);
        for (request, number) in snapshot.last().zip(unlisted_count.saturating_add(1)..=u64::MAX) {
            if number <= last_known_number {
                continue;
            }
            let at = now.before(request.at);
            if let Some(activity) = self.activity.sample_at_mut(at) {
                activity.received[request.kind as usize] += 1;
            }
            if let Some(rate) = self.rates.sample_at_mut(at) {
                rate.received += 1;
            }
            let request = ReceivedRequest {
                number,
                at,
                peer: request.peer,
                kind: request.kind,
                key: request.key.clone(),
                reply: request.reply,
                outcome: None,
            };
            added.push(request.clone());
            push_bounded(&mut self.inbound, request, MAX_LISTED);
        }
        added
    }

    /// Returns the totals and the latest inbound requests in the format of a snapshot.
    pub fn snapshot(&self, now: Timestamp) -> Requests<Duration> {
        let skipped = self.inbound.len().saturating_sub(MAX_LAST);
        let latest = self.inbound.iter().skip(skipped).map(|request| Request {
            at: now.since(request.at),
            peer: request.peer,
            kind: request.kind,
            key: request.key.clone(),
            reply: request.reply,
        });
        Requests::from_parts(|direction, kind| self.total(direction, kind), latest)
    }

    /// Returns the number of requests of one kind in one direction.
    pub fn total(&self, direction: Direction, kind: RpcKind) -> u64 {
        match direction {
            Direction::In => self.received_totals[kind as usize],
            Direction::Out => self.sent_totals[kind as usize],
        }
    }

    /// Returns the number of outbound requests of one kind that were attempted while they were observed, which is
    /// the period that failures cover. As in a query's counts, this includes those that were never sent.
    pub fn attempted(&self, kind: RpcKind) -> u64 {
        self.observed_sent[kind as usize].saturating_add(self.unsent_totals[kind as usize])
    }

    /// Returns whether the totals include requests that were sent before they were observed.
    pub fn has_unobserved_requests(&self) -> bool {
        self.sent_count() > saturating_sum(&self.observed_sent)
    }

    /// Returns the number of outbound requests of one kind that were sent, or whose dial failed.
    pub fn sent_or_failed(&self, kind: RpcKind) -> u64 {
        self.total(Direction::Out, kind).saturating_add(self.dial_failures[kind as usize])
    }

    /// Returns the number of requests received.
    pub fn received_count(&self) -> u64 {
        saturating_sum(&self.received_totals)
    }

    /// Returns the number of requests sent.
    pub fn sent_count(&self) -> u64 {
        saturating_sum(&self.sent_totals)
    }

    /// Returns the number of outbound requests that failed.
    pub fn failed_count(&self) -> u64 {
        saturating_sum(&self.failed_totals)
    }

    /// Returns the number of outbound requests of one kind that failed.
    pub fn failed_total(&self, kind: RpcKind) -> u64 {
        self.failed_totals[kind as usize]
    }

    /// Returns the causes of failed requests, most frequent first.
    pub fn failure_causes(&self) -> Vec<&FailureCause> {
        let mut causes: Vec<&FailureCause> = self.failures.values().collect();
        causes.sort_by_key(|cause| Reverse(cause.count));
        causes
    }

    /// Returns each failure code that has occurred, with its number of failed requests.
    pub fn failures(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.failures.iter().map(|(code, cause)| (*code, cause.count))
    }

    /// Returns the distribution of all response times for one kind of request.
    pub fn round_trips(&self, kind: RpcKind) -> &Histogram {
        &self.round_trips[kind as usize]
    }

    /// Returns the listed inbound requests, newest first.
    pub fn newest_first(&self) -> impl DoubleEndedIterator<Item = &ReceivedRequest> + ExactSizeIterator {
        self.inbound.iter().rev()
    }

    /// Returns the inbound request with this sequence number, if it is listed.
    pub fn get(&self, number: u64) -> Option<&ReceivedRequest> {
        let index = self.inbound.partition_point(|request| request.number < number);
        self.inbound.get(index).filter(|request| request.number == number)
    }

    /// Returns the listed requests from `start` on, newest first.
    pub fn received_since(&self, start: Timestamp) -> impl Iterator<Item = &ReceivedRequest> {
        self.newest_first().take_while(move |request| request.at >= start)
    }

    /// Returns the peers that sent the most of the listed requests from `start` on, with their request counts.
    pub fn top_senders(&self, start: Timestamp, limit: usize) -> Vec<(PeerId, usize)> {
        let senders = self.received_since(start).map(|request| (request.peer, 1));
        rank_by_count(senders).into_iter().take(limit).collect()
    }

    /// Returns the most frequent keys in the listed requests from `start` on, with their request counts.
    pub fn top_keys(&self, start: Timestamp, limit: usize) -> Vec<(Key, usize)> {
        // The keys of `FIND_NODE` are mostly the random targets of bootstraps.
        let requests = self.received_since(start).filter(|request| request.kind != RpcKind::FindNode);
        let keys = requests.filter_map(|request| request.key.as_ref()).map(|key| (key, 1));
        rank_by_count(keys).into_iter().take(limit).map(|(key, count)| (key.clone(), count)).collect()
    }

    /// Returns the timings of up to 1,000 recent requests of one kind, oldest first.
    pub fn timings(&self, kind: RpcKind) -> impl ExactSizeIterator<Item = RequestTiming> {
        self.timing_samples[kind as usize].iter().copied()
    }

    /// Returns the percentiles of the recent response times for one kind of request, if there are any.
    pub fn percentiles(&self, kind: RpcKind) -> Option<Percentiles> {
        Percentiles::from_samples(self.timings(kind).map(|timing| timing.request))
    }

    /// Returns how long each of up to 1,000 recent peers took to identify itself.
    pub fn identify_delays(&self) -> impl ExactSizeIterator<Item = Duration> {
        self.identify_samples.iter().copied()
    }
}

/// Increments a counter without overflowing, because a recording can set it to any value.
fn increment(counter: &mut u64) {
    *counter = counter.saturating_add(1);
}

fn saturating_sum<'a>(counters: impl IntoIterator<Item = &'a u64>) -> u64 {
    counters.into_iter().copied().fold(0, u64::saturating_add)
}

/// The 50th, 90th and 99th percentiles of some durations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Percentiles {
    pub p50: Duration,
    pub p90: Duration,
    pub p99: Duration,
}

impl Percentiles {
    /// Returns `None` if there are no samples.
    pub fn from_samples(samples: impl Iterator<Item = Duration>) -> Option<Self> {
        let mut sorted: Vec<Duration> = samples.collect();
        sorted.sort_unstable();
        Some(Self { p50: percentile(&sorted, 50)?, p90: percentile(&sorted, 90)?, p99: percentile(&sorted, 99)? })
    }
}

/// Returns a percentile by the nearest-rank method, or `None` if there are no samples.
///
/// The result is the smallest sample that is greater than or equal to at least `percent` percent of the samples.
pub fn percentile<T: Copy>(sorted: &[T], percent: usize) -> Option<T> {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// Returns the arithmetic mean, or `None` if there are no samples.
pub fn mean(samples: impl ExactSizeIterator<Item = Duration>) -> Option<Duration> {
    let count = u32::try_from(samples.len()).ok()?;
    samples.sum::<Duration>().checked_div(count)
}

#[cfg(test)]
mod tests;
