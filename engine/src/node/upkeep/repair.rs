//! Decides whether this node's copy of a value yields to one that a lookup has found.

use std::time::SystemTime;

use super::{FoundCopy, entry::Entry};
use crate::{
    dht::{Digest, Version},
    node::store::HeldValue,
};

#[derive(Debug)]
pub(super) enum Repair<'a> {
    Keep,
    /// Compare again later, because a holder has not told its version.
    Undecided,
    /// Store this copy with this version.
    Adopt(&'a FoundCopy, Version),
    /// Stop publishing, because this copy is a newer value from this node.
    Outdated(&'a FoundCopy),
}

/// The copies of a value on this node and on others.
pub(super) struct Comparison<'a, 'b> {
    pub(super) held: HeldValue,
    pub(super) entry: &'b Entry,
    pub(super) found: &'a [FoundCopy],
    /// Returns when a copy expires, if its holder is known to count its TTL down.
    pub(super) expiry_of: &'b dyn Fn(&FoundCopy) -> Option<SystemTime>,
}

impl<'a> Comparison<'a, '_> {
    pub(super) fn decide(&self) -> Repair<'a> {
        let newer = self.found.iter().filter(|copy| copy.stamp.is_newer_than(self.held.stamp));
        match newer.max_by_key(|copy| copy.stamp) {
            Some(copy) if self.is_from_later_run(copy) => Repair::Outdated(copy),
            Some(copy) => Repair::Adopt(copy, copy.stamp.version),
            None if self.entry.unsent.is_some() => Repair::Keep,
            None => self.decide_without_versions(),
        }
    }

    fn decide_without_versions(&self) -> Repair<'a> {
        let repair = if self.entry.is_own() { self.decide_as_publisher() } else { self.decide_as_holder() };
        let is_complete = self.found.iter().all(|copy| !copy.is_unchecked);
        if is_complete || matches!(repair, Repair::Keep) { repair } else { Repair::Undecided }
    }

    fn decide_as_holder(&self) -> Repair<'a> {
        let version = self.held.stamp.version;
        if let Some(copy) = self.rivals().find(|copy| Some(copy.holder) == self.held.publisher) {
            return Repair::Adopt(copy, if version.is_known() { version.next() } else { copy.stamp.version });
        }
        let is_shared = self.count(self.held.stamp.digest) > 0;
        if is_shared {
            return Repair::Keep;
        }
        self.yield_to_majority(self.rivals(), 2)
    }

    /// A renewal would undo the update of a writer without versions. However, a peer that has never held this node's
    /// value may just be stale.
    fn decide_as_publisher(&self) -> Repair<'a> {
        let is_replaced = |copy: &FoundCopy| {
            let is_own = copy.publisher.is_none() || copy.publisher == self.held.publisher;
            let expires = (self.expiry_of)(copy);
            is_own && self.entry.restored.as_ref().is_some_and(|replaced| replaced.contains(copy.stamp.digest, expires))
        };
        // After a restart, it is not known who held the value.
        let is_update = |copy: &&FoundCopy| {
            self.entry.witnessed_at(&copy.holder).is_some() || (self.entry.was_away && !is_replaced(copy))
        };
        let updates = || self.rivals().filter(is_update);
        if let Some(copy) = updates().find(|copy| self.entry.was_away && self.is_from_later_run(copy)) {
            return Repair::Outdated(copy);
        }
        let has_lost = |copy: &FoundCopy| self.entry.defeated.as_deref() == Some(&(copy.stamp.digest, copy.publisher));
        let from_others = updates().filter(|copy| copy.publisher != self.held.publisher && !has_lost(copy));
        self.yield_to_majority(from_others, self.count(self.held.stamp.digest) + 1)
    }

    /// A majority can be wrong, so this never raises a version.
    fn yield_to_majority(&self, rivals: impl Iterator<Item = &'a FoundCopy>, min_count: usize) -> Repair<'a> {
        match rivals.max_by_key(|copy| (self.count(copy.stamp.digest), copy.stamp)) {
            Some(copy) if self.count(copy.stamp.digest) >= min_count => Repair::Adopt(copy, copy.stamp.version),
            _ => Repair::Keep,
        }
    }

    /// Returns the copies of other values that are not known to be older.
    fn rivals(&self) -> impl Iterator<Item = &'a FoundCopy> {
        let own = self.held.stamp;
        let is_older =
            move |digest| self.found.iter().any(|copy| copy.stamp.digest == digest && own.is_newer_than(copy.stamp));
        self.firsthand().filter(move |copy| copy.stamp.digest != own.digest && !is_older(copy.stamp.digest))
    }

    fn firsthand(&self) -> impl Iterator<Item = &'a FoundCopy> {
        self.found.iter().filter(|copy| !copy.is_secondhand)
    }

    fn is_from_later_run(&self, copy: &FoundCopy) -> bool {
        self.entry.restored.is_some()
            && copy.publisher == self.held.publisher
            && copy.stamp.digest != self.held.stamp.digest
    }

    pub(super) fn count(&self, digest: Digest) -> usize {
        self.firsthand().filter(|copy| copy.stamp.digest == digest).count()
    }
}
