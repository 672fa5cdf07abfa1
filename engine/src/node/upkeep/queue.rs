//! The keys that one peer has yet to be offered. With a queue for each peer, a silent one holds up no other.

use std::{
    collections::BTreeSet,
    mem,
    time::{Duration, Instant},
};

use crate::dht::{Key, Stamp};

/// What an offer contains, most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Detail {
    /// The value of a running `put` or renewal.
    Publication,
    /// A value that the peer needs.
    Value,
    /// Only the version.
    Summary,
}

pub(super) struct SentOffer {
    pub(super) key: Key,
    pub(super) stamp: Stamp,
    pub(super) detail: Detail,
}

pub(super) struct SentRequest {
    pub(super) sent_at: Instant,
    pub(super) round_trip: Option<Duration>,
    pub(super) offers: Vec<SentOffer>,
}

#[derive(Default)]
pub(super) struct OfferQueue {
    ready: BTreeSet<(Detail, Key)>,
    delayed: BTreeSet<Key>,
    delayed_until: Option<Instant>,
    /// A peer gets one request at a time, so that it sees the versions of a key in order.
    pub(super) in_flight: Option<SentRequest>,
}

impl OfferQueue {
    pub(super) fn push(&mut self, key: Key, detail: Detail) {
        self.ready.insert((detail, key));
    }

    /// Adds a summary that is sent by `time` at the latest, together with the other delayed ones.
    pub(super) fn push_delayed(&mut self, key: Key, time: Instant) {
        self.delayed.insert(key);
        self.delayed_until = Some(self.delayed_until.map_or(time, |earlier| earlier.min(time)));
    }

    pub(super) fn has_publication(&self, key: &Key) -> bool {
        self.ready.contains(&(Detail::Publication, key.clone()))
    }

    pub(super) fn delayed_until(&self) -> Option<Instant> {
        self.delayed_until
    }

    pub(super) fn release_delayed(&mut self) {
        self.delayed_until = None;
        self.ready.extend(mem::take(&mut self.delayed).into_iter().map(|key| (Detail::Summary, key)));
    }

    /// Removes the next key whose offer is at least as urgent as `limit`.
    pub(super) fn pop(&mut self, limit: Detail) -> Option<(Detail, Key)> {
        self.ready.first().filter(|(detail, _)| *detail <= limit)?;
        self.ready.pop_first()
    }

    /// Returns all keys, including those in flight.
    pub(super) fn into_keys(self) -> impl Iterator<Item = Key> {
        let sent = self.in_flight.into_iter().flat_map(|request| request.offers).map(|offer| offer.key);
        sent.chain(self.ready.into_iter().map(|(_, key)| key)).chain(self.delayed)
    }

    pub(super) fn len(&self) -> usize {
        self.ready.len() + self.delayed.len()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.len() == 0 && self.in_flight.is_none()
    }
}
