//! Logs the requests of peers other than `FIND_NODE`, and what the store has done with the values that they sent.
//!
//! A `PUT_VALUE` and the store's report arrive in either order. The first adds the entry, and the second completes it.

use std::{hash::BuildHasher as _, sync::Arc};

use foldhash::fast::FixedState;

use super::{EntryKind, Log, recent};
use crate::{
    dht::{Digest, Key, PeerId, Reply, RpcKind, Timestamp},
    event::StoreOutcome,
    state::{State, previews::Preview, push_bounded, requests::ReceivedRequest},
};

/// Of a longer run of requests from one peer, the earlier ones are only counted, so that they push out no other
/// peer's. This is more than a peer can have open at once.
const MAX_RUN: usize = 256;

/// A request from a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub struct Received {
    pub from: PeerId,
    pub kind: RpcKind,
    pub key: Option<Key>,
    pub reply: Option<Reply>,
    /// The request's number in the list of requests, once it has been reported.
    pub number: Option<u64>,
    /// The number of alike requests that the entry stands for.
    pub count: usize,
    /// The store's report on a `PUT_VALUE`. Without one, it is only known how the node has responded.
    pub value: Option<ReceivedValue>,
    /// Whether the sender is a client that another kadscope has created for a few direct requests.
    pub(super) is_from_temporary_peer: bool,
    pub(super) is_from_snapshot: bool,
    /// Whether it has sent the record that a demo network follows.
    pub(super) is_followed: bool,
    /// Whether the peer has just sent this key, and no report shows another value. Beside a slow peer, a `put` sends
    /// its value twice.
    pub(super) is_repeat: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivedValue {
    pub digest: Digest,
    pub preview: Option<Preview>,
    pub outcome: StoreOutcome,
}

impl Received {
    fn new(from: PeerId, kind: RpcKind, key: Option<Key>) -> Self {
        Self {
            from,
            kind,
            key,
            reply: None,
            number: None,
            count: 1,
            value: None,
            is_from_temporary_peer: false,
            is_from_snapshot: false,
            is_followed: false,
            is_repeat: false,
        }
    }

    /// Returns whether the store is known to have kept the value of a `PUT_VALUE`.
    pub fn is_stored(&self) -> bool {
        self.value.as_ref().is_some_and(|value| value.outcome.is_stored())
    }

    /// Returns whether the peer has asked for a value that this node lacks, as most lookups do on their way.
    pub fn is_miss(&self) -> bool {
        self.kind == RpcKind::GetValue && self.reply.is_some_and(|reply| reply != Reply::Value)
    }

    /// Returns whether the request has given this node a new value of `key`.
    pub(super) fn has_changed(&self, key: &Key) -> bool {
        let outcome = self.value.as_ref().map(|value| value.outcome);
        matches!(outcome, Some(StoreOutcome::Stored | StoreOutcome::Replaced))
            && self.key.as_ref().is_some_and(|own| own.bytes() == key.bytes())
    }

    fn is_like(&self, other: &Self) -> bool {
        let facts =
            |request: &Self| (request.from, request.kind, request.reply, request.is_stored(), request.is_repeat);
        facts(self) == facts(other)
    }
}

impl From<&ReceivedRequest> for Received {
    fn from(request: &ReceivedRequest) -> Self {
        let blank = Self::new(request.peer, request.kind, request.key.clone());
        Self { number: Some(request.number), reply: request.reply, ..blank }
    }
}

impl Log {
    /// Returns the requests of peers with their times, newest first.
    pub fn received(&self) -> impl Iterator<Item = (Timestamp, &Received)> + Clone {
        self.own(&self.received).filter_map(|entry| match &entry.kind {
            EntryKind::Received(received) if !received.is_repeat => Some((entry.at, received)),
            _ => None,
        })
    }

    /// Returns the store's report on the request, if that has come first.
    fn on_received(&mut self, request: &ReceivedRequest) -> Option<StoreOutcome> {
        let key = request.key.as_ref().filter(|_| request.kind == RpcKind::PutValue);
        let puts = || key.into_iter().flat_map(|key| self.recent_puts(request.peer, key, request.at));
        let Some((index, _)) = puts().take_while(|(_, put)| put.number.is_none()).last() else {
            let is_reported = |put: &Received| put.reply == request.reply && (put.value.is_some() || put.is_repeat);
            let is_repeat = puts().next().is_some_and(|(_, put)| is_reported(put));
            self.push_request(Received { is_repeat, ..Received::from(request) }, request.at);
            return None;
        };
        let received = self.received_mut(index)?;
        received.number = Some(request.number);
        received.reply = request.reply;
        received.value.as_ref().map(|value| value.outcome)
    }

    fn received_mut(&mut self, index: usize) -> Option<&mut Received> {
        match &mut Arc::make_mut(&mut self.received[index]).kind {
            EntryKind::Received(received) => Some(received),
            _ => None,
        }
    }

    /// Logs a request that a snapshot lists.
    pub(in crate::state) fn on_received_earlier(&mut self, request: &ReceivedRequest) {
        self.push_request(Received { is_from_snapshot: true, ..Received::from(request) }, request.at);
    }

    fn push_request(&mut self, request: Received, at: Timestamp) {
        if request.kind != RpcKind::FindNode {
            self.push_received(request, at);
        }
    }

    /// Logs the store's report on a `PUT_VALUE`. Returns the number of that request, if it has come first.
    fn on_put_reported(&mut self, from: PeerId, key: &Key, value: ReceivedValue, now: Timestamp) -> Option<u64> {
        let has_same_value = |put: &Received| put.value.as_ref().is_some_and(|other| other.digest == value.digest);
        let puts = || self.recent_puts(from, key, now);
        let is_unreported = |put: &Received| put.value.is_none() && put.reply != Some(Reply::Refused);
        let mut unreported: Vec<usize> =
            puts().take_while(|(_, put)| is_unreported(put)).map(|(index, _)| index).collect();
        // A `put` that has met a newer version raises its own, and sends that without another `PUT_VALUE`.
        let is_open = |put: &Received| put.value.is_none() || (has_same_value(put) && !put.is_stored());
        let open = unreported.pop().or_else(|| puts().next().filter(|(_, put)| is_open(put)).map(|(index, _)| index));
        let is_repeat = value.outcome == StoreOutcome::Held
            && puts().find(|(_, put)| put.value.is_some()).is_some_and(|(_, put)| has_same_value(put));

        for index in unreported {
            if let Some(later) = self.received_mut(index) {
                later.is_repeat = true;
            }
        }
        if let Some(received) = open.and_then(|index| self.received_mut(index)) {
            received.is_repeat = is_repeat && received.value.is_none();
            received.value = Some(value);
            return received.number;
        }
        let blank = Received::new(from, RpcKind::PutValue, Some(key.clone()));
        self.push_received(Received { value: Some(value), is_repeat, ..blank }, now);
        None
    }

    /// Returns the values that a peer has just sent under a key with their indices, newest first. This runs for every
    /// `PUT_VALUE`, so it searches only the last [`MAX_RUN`] entries, and only if their fingerprints have a match.
    fn recent_puts(&self, from: PeerId, key: &Key, now: Timestamp) -> impl Iterator<Item = (usize, &Received)> {
        let depth = if self.put_fingerprints.contains(&fingerprint(from, key)) { MAX_RUN } else { 0 };
        recent(&self.received, now).take(depth).filter_map(move |(index, entry)| {
            let EntryKind::Received(put) = &entry.kind else { return None };
            let is_same_key = put.key.as_ref().is_some_and(|other| other.bytes() == key.bytes());
            (put.kind == RpcKind::PutValue && is_same_key && put.from == from).then_some((index, put))
        })
    }

    fn push_received(&mut self, mut received: Received, at: Timestamp) {
        received.is_followed = self.retold.is_followed(&received);
        if let (RpcKind::PutValue, Some(key)) = (received.kind, &received.key) {
            push_bounded(&mut self.put_fingerprints, fingerprint(received.from, key), MAX_RUN);
        }
        self.push(at, EntryKind::Received(received));
        self.shorten_run();
    }

    /// Adds the first entry of a long run to the count of the entry before it, if the two are alike.
    fn shorten_run(&mut self) {
        let Some(index) = self.received.len().checked_sub(MAX_RUN + 1) else { return };
        let earlier = &self.received[index];
        let later = &self.received[index + 1];
        let (EntryKind::Received(first), EntryKind::Received(second)) = (&earlier.kind, &later.kind) else { return };
        let is_in_run = |kind: &EntryKind| matches!(kind, EntryKind::Received(other) if other.from == first.from);
        if !first.is_like(second)
            || !earlier.is_recent(later.at)
            || !self.received.range(index..).all(|entry| is_in_run(&entry.kind))
        {
            return;
        }

        let count = first.count;
        self.received.remove(index);
        if let Some(second) = self.received_mut(index) {
            second.count += count;
        }
    }

    pub(in crate::state) fn mark_as_temporary(&mut self, peer: &PeerId) {
        for index in 0..self.received.len() {
            if matches!(&self.received[index].kind, EntryKind::Received(received) if received.from == *peer)
                && let Some(received) = self.received_mut(index)
            {
                received.is_from_temporary_peer = true;
            }
        }
    }
}

fn fingerprint(sender: PeerId, key: &Key) -> u64 {
    FixedState::default().hash_one((sender, key.bytes()))
}

impl State {
    /// Logs the newest request of the list.
    pub(in crate::state) fn log_inbound_request(&mut self) {
        let Some(request) = self.requests.newest_first().next() else { return };
        if let Some(outcome) = self.log.on_received(request) {
            self.requests.set_outcome(request.number, outcome);
        }
    }

    /// Gives the store's report on a `PUT_VALUE` to the log and to the list of requests.
    pub(super) fn log_put_report(&mut self, from: PeerId, key: &Key, value: ReceivedValue, now: Timestamp) {
        let outcome = value.outcome;
        if let Some(number) = self.log.on_put_reported(from, key, value, now) {
            self.requests.set_outcome(number, outcome);
        }
    }
}
