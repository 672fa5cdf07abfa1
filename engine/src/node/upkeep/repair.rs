//! Decides whether this node's copy of a value yields to one that a lookup has found.
//!
//! A *rival* is a copy of another value that is not known to be older. An *update* is a rival that may have overwritten
//! this node's value: its holder is a peer without versions that was seen with that value, or this node was away and
//! has not replaced the rival itself.
//!
//! The first rule that applies decides:
//!
//! 1. If any copy has a newer version, this node takes the newest. But if a later run of this node has put that value,
//!    as when this run started from a backup, it only stops publishing.
//! 2. A value that has never reached a peer stays.
//! 3. A holder takes a rival that the publisher of its own copy holds.
//! 4. A holder whose value no peer shares takes the most common rival, if at least two peers have it.
//! 5. A publisher that was away stops publishing if it finds an update from a later run of itself.
//! 6. A publisher takes the most common update from someone else, if more peers have it than its own value. It ignores
//!    the last value that has lost to its own, which peers without versions may still hold.
//! 7. Otherwise, the value stays.
//!
//! Rules 3 to 6 do not count holders that support versions but have none for their value, because they have merely
//! followed others. If one of these rules applies but a holder has not answered its version request, the decision is
//! postponed. `docs/internals/versions.md` has the reasons.

use super::{FoundCopy, entry::Entry};
use crate::{
    dht::{Digest, PeerId, Version},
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

    /// Applies rules 3 and 4.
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

    /// Applies rules 5 and 6. Without them, a renewal would undo the update of a writer without versions.
    fn decide_as_publisher(&self) -> Repair<'a> {
        if self.entry.was_away
            && let Some(copy) = self.updates().find(|copy| self.is_from_later_run(copy))
        {
            return Repair::Outdated(copy);
        }
        let from_others = self.updates().filter(|copy| !self.has_same_publisher(copy) && !self.is_defeated(copy));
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
        self.firsthand().filter(|copy| self.has_other_value(copy) && !self.is_known_older(copy.stamp.digest))
    }

    fn updates(&self) -> impl Iterator<Item = &'a FoundCopy> {
        self.rivals().filter(|copy| self.may_be_update(copy))
    }

    fn firsthand(&self) -> impl Iterator<Item = &'a FoundCopy> {
        self.found.iter().filter(|copy| !copy.is_secondhand)
    }

    /// Returns whether a rival may have overwritten this node's value. A peer that never held that value may just be
    /// stale, but a node that was away cannot tell who held it.
    fn may_be_update(&self, copy: &FoundCopy) -> bool {
        let is_at_former_holder = self.entry.witnessed_at(&copy.holder).is_some();
        is_at_former_holder || (self.entry.was_away && !self.was_replaced_by_this_node(copy))
    }

    /// Returns the peers that still hold a value which an earlier run of this node has replaced.
    ///
    /// Someone may have put that value again on purpose. So at least as many peers must still have this node's value,
    /// and the holder must not have been seen with it.
    pub(super) fn stale_holders(&self) -> Vec<PeerId> {
        let stale = self.found.iter().filter(|copy| self.was_replaced_by_this_node(copy) && !self.may_be_update(copy));
        let stale: Vec<PeerId> = stale.map(|copy| copy.holder).collect();
        let current_count = self.found.iter().filter(|copy| !self.has_other_value(copy)).count();
        if stale.len() <= current_count { stale } else { Vec::new() }
    }

    /// Returns whether the data directory lists a copy among this node's earlier values.
    fn was_replaced_by_this_node(&self, copy: &FoundCopy) -> bool {
        let Some(replaced) = &self.entry.restored else { return false };
        let may_be_own = copy.publisher.is_none() || self.has_same_publisher(copy);
        may_be_own && replaced.contains(copy.stamp.digest)
    }

    /// Returns whether any holder has this value with an older version than this node's.
    fn is_known_older(&self, digest: Digest) -> bool {
        self.found.iter().any(|copy| copy.stamp.digest == digest && self.held.stamp.is_newer_than(copy.stamp))
    }

    /// Returns whether a copy has the last value that has lost to this node's.
    fn is_defeated(&self, copy: &FoundCopy) -> bool {
        self.entry.defeated.as_deref() == Some(&(copy.stamp.digest, copy.publisher))
    }

    /// Returns whether this node has put another value than the one in its data directory, which may be a backup.
    fn is_from_later_run(&self, copy: &FoundCopy) -> bool {
        self.entry.restored.is_some() && self.has_same_publisher(copy) && self.has_other_value(copy)
    }

    fn has_same_publisher(&self, copy: &FoundCopy) -> bool {
        copy.publisher == self.held.publisher
    }

    fn has_other_value(&self, copy: &FoundCopy) -> bool {
        copy.stamp.digest != self.held.stamp.digest
    }

    pub(super) fn count(&self, digest: Digest) -> usize {
        self.firsthand().filter(|copy| copy.stamp.digest == digest).count()
    }
}
