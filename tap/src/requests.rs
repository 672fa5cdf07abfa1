//! The requests that a node has sent and received: totals by kind, and the last incoming ones.

use std::{collections::VecDeque, time::Duration};

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    Direction, Key, Phase, Reply, Rpc, RpcKind,
    field::{self, seconds},
    push_latest,
    rpc::reply_if,
};

/// Incoming requests to keep: more than a screen shows, and a few kilobytes for each of ten thousand nodes.
pub const MAX_LAST: usize = 32;

/// The requests that a node has sent and received. `Time` is up to the owner.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Requests<Time> {
    totals: [[u64; RpcKind::ALL.len()]; 2],
    last: VecDeque<Request<Time>>,
}

/// An incoming request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request<Time> {
    pub at: Time,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// Some recordings lack it.
    pub key: Option<Key>,
    /// Some recordings lack it.
    pub reply: Option<Reply>,
}

impl<Time> Default for Requests<Time> {
    fn default() -> Self {
        Self { totals: Default::default(), last: VecDeque::new() }
    }
}

impl<Time> Requests<Time> {
    /// Counts a message if it is a request that was sent or received, and returns whether it is.
    pub fn note(&mut self, rpc: &Rpc, at: Time) -> bool {
        let Rpc { direction, kind, phase: Phase::Asked { .. }, peer, key, reply, .. } = rpc else { return false };
        let total = &mut self.totals[row(*direction)][*kind as usize];
        *total = total.saturating_add(1);
        if *direction == Direction::In {
            let request = Request { at, peer: *peer, kind: *kind, key: key.clone(), reply: *reply };
            push_latest(&mut self.last, request, MAX_LAST);
        }
        true
    }

    /// Returns how many requests of this kind were sent or received.
    #[must_use]
    pub fn total(&self, direction: Direction, kind: RpcKind) -> u64 {
        self.totals[row(direction)][kind as usize]
    }

    /// Returns how many requests were received.
    #[must_use]
    pub fn served(&self) -> u64 {
        self.totals[row(Direction::In)].iter().fold(0, |sum, total| sum.saturating_add(*total))
    }

    /// Converts the times.
    #[must_use]
    pub fn with_time<Other>(&self, time: impl Fn(&Time) -> Other) -> Requests<Other> {
        let other = |request: &Request<Time>| Request {
            at: time(&request.at),
            peer: request.peer,
            kind: request.kind,
            key: request.key.clone(),
            reply: request.reply,
        };
        Requests { totals: self.totals, last: self.last.iter().map(other).collect() }
    }

    /// Builds the log from totals and requests, of which it keeps the last [`MAX_LAST`].
    #[must_use]
    pub fn of(total: impl Fn(Direction, RpcKind) -> u64, last: impl IntoIterator<Item = Request<Time>>) -> Self {
        let totals = [Direction::In, Direction::Out].map(|way| RpcKind::ALL.map(|kind| total(way, kind)));
        let mut last: VecDeque<_> = last.into_iter().collect();
        last.drain(..last.len().saturating_sub(MAX_LAST));
        Self { totals, last }
    }

    /// Returns the last incoming requests, oldest first.
    pub fn last(&self) -> impl Iterator<Item = &Request<Time>> {
        self.last.iter()
    }
}

fn row(direction: Direction) -> usize {
    usize::from(direction == Direction::Out)
}

/// Requests in a line, with a list of totals for each direction.
#[derive(Serialize, Deserialize)]
struct RequestsFields {
    #[serde(default)]
    totals_in: Vec<u64>,
    #[serde(default)]
    totals_out: Vec<u64>,
    #[serde(default)]
    last: Vec<RequestFields>,
}

#[derive(Serialize, Deserialize)]
struct RequestFields {
    #[serde(with = "seconds")]
    ago: Duration,
    #[serde(with = "field")]
    peer: PeerId,
    kind: RpcKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Key>,
    #[serde(flatten, deserialize_with = "reply_if")]
    reply: Option<Reply>,
}

impl Serialize for Requests<Duration> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let totals = |way| RpcKind::ALL.map(|kind| self.total(way, kind)).into();
        let fields = |request: &Request<Duration>| {
            let Request { at: ago, peer, kind, key, reply } = request.clone();
            RequestFields { ago, peer, kind, key, reply }
        };
        let last = self.last().map(fields).collect();
        RequestsFields { totals_in: totals(Direction::In), totals_out: totals(Direction::Out), last }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Requests<Duration> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let RequestsFields { totals_in, totals_out, last } = RequestsFields::deserialize(from)?;
        let total = |way, kind| {
            let totals = if way == Direction::In { &totals_in } else { &totals_out };
            totals.get(kind as usize).copied().unwrap_or(0)
        };
        let request = |fields| {
            let RequestFields { ago: at, peer, kind, key, reply } = fields;
            Request { at, peer, kind, key, reply }
        };
        Ok(Self::of(total, last.into_iter().map(request)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_requests_count_and_last_are_kept() {
        let mut requests = Requests::default();
        let mut note = |direction, kind, phase, at| {
            let (peer, key, query, late, reply) = (PeerId::random(), None, None, false, None);
            requests.note(&Rpc { direction, kind, phase, peer, key, query, late, reply }, at)
        };
        for at in 0..100 {
            assert!(note(Direction::In, RpcKind::ALL[at % 5], Phase::Asked { after_dial: false }, at));
            assert!(note(Direction::Out, RpcKind::GetValue, Phase::Asked { after_dial: true }, at));
            assert!(!note(Direction::Out, RpcKind::GetValue, Phase::NotSent, at));
        }
        let total = |direction| RpcKind::ALL.map(|kind| requests.total(direction, kind));
        assert_eq!((requests.served(), total(Direction::In)), (100, [20; 5]));
        assert_eq!(total(Direction::Out), [0, 100, 0, 0, 0]);
        assert!(requests.last().map(|request| request.at).eq(68..100));
    }
}
