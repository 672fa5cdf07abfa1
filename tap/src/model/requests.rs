//! Counts the requests that a node sends and receives, and keeps the most recent incoming ones.

use std::{collections::VecDeque, time::Duration};

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    field::{self, seconds},
    rpc::deserialize_optional_reply,
};
use crate::{Direction, Key, Phase, Reply, Rpc, RpcKind, push_bounded};

/// The number of incoming requests that are kept. This is more than fits on a screen, yet takes only a few kilobytes
/// per node, which matters in a network of ten thousand nodes.
pub const MAX_LAST: usize = 32;

/// A summary of the requests that a node has sent and received. `Time` is the type of the requests' timestamps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Requests<Time> {
    /// The number of requests, indexed by [`direction_index`] and then by kind.
    totals: [[u64; RpcKind::ALL.len()]; 2],
    /// The most recent incoming requests, oldest first.
    last: VecDeque<Request<Time>>,
}

/// An incoming request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request<Time> {
    pub at: Time,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// The requested key. Some recordings do not include it.
    pub key: Option<Key>,
    /// This node's response. Some recordings do not include it.
    pub reply: Option<Reply>,
}

impl<Time> Default for Requests<Time> {
    fn default() -> Self {
        Self { totals: Default::default(), last: VecDeque::new() }
    }
}

impl<Time> Requests<Time> {
    /// Builds a summary from the total for each direction and kind, and a list of incoming requests. Only the last
    /// [`MAX_LAST`] requests are kept.
    #[must_use]
    pub fn from_parts(
        total: impl Fn(Direction, RpcKind) -> u64,
        recent: impl IntoIterator<Item = Request<Time>>,
    ) -> Self {
        let totals = [Direction::In, Direction::Out].map(|direction| RpcKind::ALL.map(|kind| total(direction, kind)));

        let mut last: VecDeque<_> = recent.into_iter().collect();
        let excess = last.len().saturating_sub(MAX_LAST);
        last.drain(..excess);
        Self { totals, last }
    }

    /// Counts `rpc` if it reports a request being sent or received. Returns whether it was counted.
    pub fn record(&mut self, rpc: &Rpc, at: Time) -> bool {
        if !matches!(rpc.phase, Phase::Asked { .. }) {
            return false;
        }

        let total = &mut self.totals[direction_index(rpc.direction)][rpc.kind as usize];
        *total = total.saturating_add(1);

        if rpc.direction == Direction::In {
            let request = Request { at, peer: rpc.peer, kind: rpc.kind, key: rpc.key.clone(), reply: rpc.reply };
            push_bounded(&mut self.last, request, MAX_LAST);
        }
        true
    }

    /// Returns the number of requests with the given direction and kind.
    #[must_use]
    pub fn total(&self, direction: Direction, kind: RpcKind) -> u64 {
        self.totals[direction_index(direction)][kind as usize]
    }

    /// Returns the number of incoming requests of all kinds.
    #[must_use]
    pub fn total_received(&self) -> u64 {
        self.totals[direction_index(Direction::In)].into_iter().fold(0, u64::saturating_add)
    }

    /// Returns a copy in which each timestamp has been passed through `convert`.
    #[must_use]
    pub fn map_time<Other>(&self, convert: impl Fn(&Time) -> Other) -> Requests<Other> {
        let last = self.last.iter().map(|request| Request {
            at: convert(&request.at),
            peer: request.peer,
            kind: request.kind,
            key: request.key.clone(),
            reply: request.reply,
        });
        Requests { totals: self.totals, last: last.collect() }
    }

    /// Returns the most recent incoming requests, oldest first.
    pub fn last(&self) -> impl Iterator<Item = &Request<Time>> {
        self.last.iter()
    }
}

fn direction_index(direction: Direction) -> usize {
    match direction {
        Direction::In => 0,
        Direction::Out => 1,
    }
}

/// The serialized form of [`Requests`]. The totals are listed in the order of [`RpcKind::ALL`].
#[derive(Serialize, Deserialize)]
struct RequestsFields {
    #[serde(default)]
    totals_in: Vec<u64>,
    #[serde(default)]
    totals_out: Vec<u64>,
    #[serde(default)]
    last: Vec<RequestFields>,
}

/// The serialized form of a [`Request`].
#[derive(Serialize, Deserialize)]
struct RequestFields {
    #[serde(with = "seconds")]
    ago: Duration,
    #[serde(with = "field")]
    peer: PeerId,
    kind: RpcKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Key>,
    #[serde(flatten, deserialize_with = "deserialize_optional_reply")]
    reply: Option<Reply>,
}

impl From<Request<Duration>> for RequestFields {
    fn from(request: Request<Duration>) -> Self {
        Self { ago: request.at, peer: request.peer, kind: request.kind, key: request.key, reply: request.reply }
    }
}

impl From<RequestFields> for Request<Duration> {
    fn from(fields: RequestFields) -> Self {
        Self { at: fields.ago, peer: fields.peer, kind: fields.kind, key: fields.key, reply: fields.reply }
    }
}

impl Serialize for Requests<Duration> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = RequestsFields {
            totals_in: self.totals[direction_index(Direction::In)].to_vec(),
            totals_out: self.totals[direction_index(Direction::Out)].to_vec(),
            last: self.last().cloned().map(RequestFields::from).collect(),
        };
        fields.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Requests<Duration> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let RequestsFields { totals_in, totals_out, last } = RequestsFields::deserialize(deserializer)?;
        let total = |direction, kind| {
            let totals = match direction {
                Direction::In => &totals_in,
                Direction::Out => &totals_out,
            };
            totals.get(kind as usize).copied().unwrap_or(0)
        };
        Ok(Self::from_parts(total, last.into_iter().map(Request::from)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rpc(direction: Direction, kind: RpcKind, phase: Phase) -> Rpc {
        Rpc { direction, kind, phase, peer: PeerId::random(), key: None, query: None, late: false, reply: None }
    }

    #[test]
    fn counts_all_requests_and_keeps_the_most_recent() {
        let mut requests = Requests::default();
        for time in 0..100 {
            let received = rpc(Direction::In, RpcKind::ALL[time % 5], Phase::Asked { after_dial: false });
            let sent = rpc(Direction::Out, RpcKind::GetValue, Phase::Asked { after_dial: true });
            let dropped = rpc(Direction::Out, RpcKind::GetValue, Phase::NotSent);
            assert!(requests.record(&received, time), "a received request should be counted");
            assert!(requests.record(&sent, time), "a sent request should be counted");
            assert!(!requests.record(&dropped, time), "a dropped request should not be counted");
        }

        let totals = |direction| RpcKind::ALL.map(|kind| requests.total(direction, kind));
        assert_eq!(requests.total_received(), 100);
        assert_eq!(totals(Direction::In), [20; 5]);
        assert_eq!(totals(Direction::Out), [0, 100, 0, 0, 0]);

        let kept_times: Vec<_> = requests.last().map(|request| request.at).collect();
        assert_eq!(kept_times, (68..100).collect::<Vec<_>>());
    }
}
