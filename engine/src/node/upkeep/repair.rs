//! Decides what to do about a value, given the copies that a lookup has found.

use std::time::{Instant, SystemTime};

use libp2p::kad::Record;

use crate::{
    data::{ReplacedValues, ValueDigest},
    dht::{
        PeerId, Timestamp,
        newest::{self, ValueCopy, is_older},
    },
    node::store::to_key,
};

/// The record that a peer has returned.
#[derive(Clone, Debug)]
pub(in crate::node) struct FoundCopy {
    pub(in crate::node) holder: PeerId,
    pub(in crate::node) record: Record,
}

/// What this node knows about the values that it has put under a key.
#[derive(Clone, Debug)]
pub(super) enum Authorship {
    /// It has put none.
    None,
    /// It has put the value that it holds, or confirmed it, since it started.
    Current(ValueDigest),
    /// The value that it holds is from its data directory, which may be a backup.
    Restored(ValueDigest, ReplacedValues),
    /// A peer's value has just replaced this one, but may not be newer.
    Displaced(ValueDigest),
}

#[derive(Debug)]
pub(super) enum Repair<'a> {
    Nothing,
    /// Publish this value with a full TTL, at all of the closest peers.
    Renew(&'a [u8]),
    /// Send the value that this node holds to the closest peers that lack it.
    Spread,
    /// Store this copy, and then spread it.
    Adopt(&'a FoundCopy),
    /// Stop publishing, because this copy is a newer value from this node.
    Outdated(&'a FoundCopy),
}

/// The copies of a value on this node and on others.
pub(super) struct Comparison<'a> {
    pub(super) local_peer: PeerId,
    pub(super) held: &'a Record,
    pub(super) found: &'a [FoundCopy],
    pub(super) now: Instant,
    pub(super) wall_clock: SystemTime,
}

impl<'a> Comparison<'a> {
    /// `is_due` says whether the TTL of this node's own value must be renewed.
    pub(super) fn decide(&self, authorship: &Authorship, is_due: bool) -> Repair<'a> {
        match authorship {
            Authorship::None => self.decide_as_holder(None),
            Authorship::Displaced(own) => self.decide_as_holder(Some(own)),
            Authorship::Current(_) => self.decide_as_publisher(None, is_due),
            Authorship::Restored(_, replaced) => self.decide_as_publisher(Some(replaced), is_due),
        }
    }

    fn decide_as_holder(&self, displaced: Option<&ValueDigest>) -> Repair<'a> {
        let winner = self.newest_value(self.found.iter());
        if displaced.is_some_and(|own| *own == ValueDigest::new(winner)) {
            return Repair::Renew(winner);
        }

        let is_held = winner == self.held.value;
        match self.latest_copy_of(winner) {
            Some(copy) if !is_held || is_older(self.expiry(self.held), self.expiry(&copy.record)) => {
                Repair::Adopt(copy)
            }
            _ if is_held => Repair::Spread,
            _ => Repair::Nothing,
        }
    }

    fn decide_as_publisher(&self, replaced: Option<&ReplacedValues>, is_due: bool) -> Repair<'a> {
        let (own_copies, other_copies): (Vec<&FoundCopy>, Vec<&FoundCopy>) =
            self.found.iter().partition(|copy| self.names_this_node(copy) && copy.record.value != self.held.value);
        let winner = self.newest_value(other_copies.into_iter());
        let rival = self.latest_copy_of(winner).filter(|_| winner != self.held.value);

        // These are other values of this node that a reader could take for the newest.
        let newest_expiry = self.expiry(rival.map_or(self.held, |copy| &copy.record));
        let mut contenders = own_copies.into_iter().filter(|copy| !is_older(self.expiry(&copy.record), newest_expiry));
        if let Some(replaced) = replaced
            && let Some(unknown) = contenders
                .clone()
                .filter(|copy| !replaced.contains(&copy.record.value, self.wall_clock_expiry(&copy.record)))
                .max_by_key(|copy| copy.record.expires)
        {
            return Repair::Outdated(unknown);
        }

        match rival {
            Some(rival) => Repair::Adopt(rival),
            None if is_due || contenders.next().is_some() => Repair::Renew(&self.held.value),
            None if winner == self.held.value => Repair::Spread,
            None => Repair::Nothing,
        }
    }

    /// Returns the newest among the held value and `found`.
    fn newest_value(&self, found: impl Iterator<Item = &'a FoundCopy>) -> &'a [u8] {
        let records = found.map(|copy| (copy.holder, &copy.record));
        let to_copy = |(holder, record): (PeerId, &'a Record)| ValueCopy {
            holder: Some(holder),
            value: &record.value,
            publisher: record.publisher,
            expires: self.expiry(record),
        };
        let copies: Vec<_> = [(self.local_peer, self.held)].into_iter().chain(records).map(to_copy).collect();
        let choice = newest::choose(&to_key(&self.held.key), &copies, 1, Some(self.wall_clock));
        choice.map_or(&self.held.value, |choice| choice.value)
    }

    /// Returns the copy of `value` that expires last, among those that this node may store.
    ///
    /// A copy of unknown age would get a new TTL, and anyone can name this node as the publisher of anything.
    fn latest_copy_of(&self, value: &[u8]) -> Option<&'a FoundCopy> {
        let is_usable = |copy: &&FoundCopy| copy.record.expires.is_some() && !self.names_this_node(copy);
        let copies = self.found.iter().filter(|copy| copy.record.value == value).filter(is_usable);
        copies.max_by_key(|copy| copy.record.expires)
    }

    fn names_this_node(&self, copy: &FoundCopy) -> bool {
        copy.record.publisher == Some(self.local_peer)
    }

    fn expiry(&self, record: &Record) -> Option<Timestamp> {
        record.expires.map(|expiry| expiry.saturating_duration_since(self.now).into())
    }

    fn wall_clock_expiry(&self, record: &Record) -> Option<SystemTime> {
        record.expires.map(|expiry| self.wall_clock + expiry.saturating_duration_since(self.now))
    }
}
