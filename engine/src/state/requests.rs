//! Requests sent and received: totals, the latest received ones, and how long those sent took.

mod histogram;

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use super::{HashMap, columns::Columns, most_frequent, push_latest};
use crate::dht::{Direction, Key, MAX_LAST, PeerId, Phase, QueryId, Reply, Request, Requests, Rpc, RpcKind, Timestamp};

pub use histogram::Histogram;

/// Received requests listed; others are only counted.
const MAX_LISTED: usize = 1_000;
/// Requests per kind whose durations are kept.
pub const MAX_TIMED: usize = 1_000;
/// Pending requests followed: more than all running queries have.
const MAX_OPEN: usize = 20_000;

/// Identifies a pending request.
type About = (Option<QueryId>, PeerId, RpcKind);

/// A request from another peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServedRequest {
    /// Sequence number since the node's start, from 1 on.
    pub number: u64,
    pub at: Timestamp,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// The requested key; `None` in some recordings.
    pub key: Option<Key>,
    /// The response; `None` in some recordings.
    pub reply: Option<Reply>,
}

/// How long a request of this node took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Took {
    /// Time to connect, if a connection was opened for it: transport and handshake, which libp2p does not separate.
    pub connect: Option<Duration>,
    /// Time from sending it to its response.
    pub request: Duration,
}

/// Activity within five seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pulse {
    /// Requests received, by kind.
    pub served: [u32; RpcKind::ALL.len()],
    /// Requests sent, by kind.
    pub asked: [u32; RpcKind::ALL.len()],
    /// Requests sent that failed.
    pub failed: u32,
    /// Peers that became unreachable.
    pub lost: u32,
    /// The longest round-trip time of a ping.
    pub rtt: Option<Duration>,
    /// Entries of the routing table, at the end.
    pub table: Option<u32>,
    /// Records in the store, at the end.
    pub records: Option<u32>,
}

#[derive(Clone, Debug, Default)]
pub struct RequestLog {
    totals: [[u64; RpcKind::ALL.len()]; 2],
    /// The latest requests received, oldest first.
    last: VecDeque<ServedRequest>,
    /// Pending requests: when dialing started, and when they were sent.
    open: HashMap<About, (Option<Timestamp>, Option<Timestamp>)>,
    took: [VecDeque<Took>; RpcKind::ALL.len()],
    /// The time to a response, for all requests.
    round_trips: [Histogram; RpcKind::ALL.len()],
    /// Time from connecting to a peer until it identified itself, for the latest peers.
    identify: VecDeque<Duration>,
    /// Requests that were never sent, because their peer could not be dialed.
    undialed: [u64; RpcKind::ALL.len()],
    /// Number of requests sent that failed, by the code of the failure.
    failures: BTreeMap<&'static str, u64>,
    /// Activity of the last minutes.
    pub pulse: Columns<Pulse>,
}

impl RequestLog {
    /// Records a message. Returns whether it is a request that was sent or received.
    pub(super) fn note(&mut self, rpc: &Rpc, now: Timestamp) -> bool {
        match (rpc.direction, &rpc.phase) {
            (Direction::In, Phase::Asked { .. }) => self.serve(rpc, now),
            (Direction::In, _) => return false,
            (Direction::Out, phase) => return self.asked(rpc, phase, now),
        }
        true
    }

    fn serve(&mut self, rpc: &Rpc, now: Timestamp) {
        let Rpc { kind, peer, key, reply, .. } = rpc;
        add_one(&mut self.totals[0][*kind as usize]);
        self.pulse.now(now).served[*kind as usize] += 1;
        let number = self.served();
        let served = ServedRequest { number, at: now, peer: *peer, kind: *kind, key: key.clone(), reply: *reply };
        push_latest(&mut self.last, served, MAX_LISTED);
    }

    fn asked(&mut self, rpc: &Rpc, phase: &Phase, now: Timestamp) -> bool {
        let about = (rpc.query, rpc.peer, rpc.kind);
        match phase {
            Phase::Dialing => self.open(about, (Some(now), None)),
            Phase::Asked { .. } => {
                add_one(&mut self.totals[1][rpc.kind as usize]);
                self.pulse.now(now).asked[rpc.kind as usize] += 1;
                let dialed = self.open.remove(&about).and_then(|(dialed, _)| dialed);
                if rpc.kind != RpcKind::AddProvider {
                    self.open(about, (dialed, Some(now))); // all others have a response
                }
                return true;
            }
            Phase::Answered { .. } => {
                if let Some((dialed, Some(left))) = self.open.remove(&about) {
                    let took = Took { connect: dialed.map(|at| left.since(at)), request: now.since(left) };
                    push_latest(&mut self.took[rpc.kind as usize], took, MAX_TIMED);
                    self.round_trips[rpc.kind as usize].note(took.request);
                }
            }
            Phase::Failed { failure } => {
                if let Some((Some(_), None)) = self.open.remove(&about) {
                    add_one(&mut self.undialed[rpc.kind as usize]);
                }
                add_one(self.failures.entry(failure.code()).or_default());
                self.pulse.now(now).failed += 1;
            }
            Phase::NotSent => _ = self.open.remove(&about),
        }
        false
    }

    fn open(&mut self, about: About, since: (Option<Timestamp>, Option<Timestamp>)) {
        if self.open.len() >= MAX_OPEN {
            self.open.clear(); // most will never be answered
        }
        self.open.insert(about, since);
    }

    /// Records how long a peer took to identify itself after connecting.
    pub(super) fn identified(&mut self, after: Duration) {
        push_latest(&mut self.identify, after, MAX_TIMED);
    }

    /// Merges the node's totals and its latest requests, some of which may be known.
    pub(super) fn merge_snapshot(&mut self, requests: &Requests<Duration>, now: Timestamp) {
        let mut known = self.served();
        if requests.served() < known {
            self.last.clear(); // from another run, or invalid
            known = 0;
        }
        for (row, way) in [Direction::In, Direction::Out].into_iter().enumerate() {
            self.totals[row] = RpcKind::ALL.map(|kind| requests.total(way, kind));
        }
        let first = self.served().saturating_sub(requests.last().count() as u64) + 1;
        for (request, number) in requests.last().zip(first..).filter(|(_, number)| *number > known) {
            let (at, peer, kind) = (now.before(request.at), request.peer, request.kind);
            if let Some(column) = self.pulse.at(at) {
                column.served[kind as usize] += 1;
            }
            let served = ServedRequest { number, at, peer, kind, key: request.key.clone(), reply: request.reply };
            push_latest(&mut self.last, served, MAX_LISTED);
        }
    }

    /// Returns the totals and the latest requests in the form in which the node reports them.
    pub fn summary(&self, now: Timestamp) -> Requests<Duration> {
        let skipped = self.last.len().saturating_sub(MAX_LAST);
        let last = self.last.iter().skip(skipped).map(|request| Request {
            at: now.since(request.at),
            peer: request.peer,
            kind: request.kind,
            key: request.key.clone(),
            reply: request.reply,
        });
        Requests::of(|way, kind| self.total(way, kind), last)
    }

    /// Returns the number of requests of a kind in one direction.
    pub fn total(&self, direction: Direction, kind: RpcKind) -> u64 {
        self.totals[usize::from(direction == Direction::Out)][kind as usize]
    }

    /// Returns the number of requests of a kind that were sent, or would have been if their peer could have been dialed.
    pub fn attempts(&self, kind: RpcKind) -> u64 {
        self.total(Direction::Out, kind).saturating_add(self.undialed[kind as usize])
    }

    /// Returns the number of requests received.
    pub fn served(&self) -> u64 {
        sum(&self.totals[0])
    }

    /// Returns the number of requests sent.
    pub fn sent(&self) -> u64 {
        sum(&self.totals[1])
    }

    /// Returns the number of requests sent that failed.
    pub fn failed(&self) -> u64 {
        self.failures.values().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Returns the codes of the failures so far, and how many requests failed with each.
    pub fn failures(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.failures.iter().map(|(code, count)| (*code, *count))
    }

    /// Returns how long all answered requests of a kind took.
    pub fn round_trips(&self, kind: RpcKind) -> &Histogram {
        &self.round_trips[kind as usize]
    }

    /// Returns the listed requests, newest first.
    pub fn newest_first(&self) -> impl DoubleEndedIterator<Item = &ServedRequest> + ExactSizeIterator {
        self.last.iter().rev()
    }

    /// Returns the request with this number, if it is listed.
    pub fn get(&self, number: u64) -> Option<&ServedRequest> {
        let at = self.last.partition_point(|request| request.number < number);
        self.last.get(at).filter(|request| request.number == number)
    }

    /// Returns the peers that sent most of the listed requests, and how many each.
    pub fn top_askers(&self, most: usize) -> Vec<(PeerId, usize)> {
        most_frequent(self.last.iter().map(|request| (request.peer, 1))).into_iter().take(most).collect()
    }

    /// Returns the keys that occur most often in the listed requests, and how often.
    pub fn top_keys(&self, most: usize) -> Vec<(Key, usize)> {
        let keys = most_frequent(self.last.iter().filter_map(|request| Some((request.key.as_ref()?, 1))));
        keys.into_iter().take(most).map(|(key, times)| (key.clone(), times)).collect()
    }

    /// Returns how long the latest answered requests of a kind took, oldest first: at most a thousand.
    pub fn took(&self, kind: RpcKind) -> impl ExactSizeIterator<Item = Took> {
        self.took[kind as usize].iter().copied()
    }

    /// Returns the 50th, 90th and 99th percentile of the time to a response, for the latest requests of a kind.
    pub fn quantiles(&self, kind: RpcKind) -> [Option<Duration>; 3] {
        quantiles(self.took(kind).map(|took| took.request))
    }

    /// Returns how long the latest peers took to identify themselves: at most a thousand.
    pub fn identify(&self) -> impl ExactSizeIterator<Item = Duration> {
        self.identify.iter().copied()
    }
}

/// Adds one without overflow: a recording may contain any number.
fn add_one(count: &mut u64) {
    *count = count.saturating_add(1);
}

fn sum(counts: &[u64]) -> u64 {
    counts.iter().fold(0, |sum, count| sum.saturating_add(*count))
}

/// Returns the 50th, 90th and 99th percentile.
pub fn quantiles(of: impl Iterator<Item = Duration>) -> [Option<Duration>; 3] {
    let mut sorted: Vec<Duration> = of.collect();
    sorted.sort_unstable();
    [50, 90, 99].map(|percent| percentile(&sorted, percent))
}

/// Returns a percentile by the nearest-rank method: the smallest value that at least `percent` % of them do not
/// exceed.
/// `None` if there are no values.
fn percentile(sorted: &[Duration], percent: usize) -> Option<Duration> {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// Returns the mean; `None` if there are no values.
pub fn mean(of: impl ExactSizeIterator<Item = Duration>) -> Option<Duration> {
    let many = u32::try_from(of.len()).ok().filter(|many| *many > 0)?;
    Some(of.sum::<Duration>() / many)
}

#[cfg(test)]
mod tests;
