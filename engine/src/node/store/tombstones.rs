//! Remembers the versions of values that have left the store, so that peers do not bring back these or older ones.

use std::{
    collections::{BTreeSet, HashMap},
    time::Instant,
};

use crate::dht::{Digest, Stamp};

#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct Tombstone {
    pub(in crate::node) stamp: Stamp,
    /// Whether the user removed the value. One that has merely expired here may have been renewed elsewhere.
    pub(in crate::node) was_removed: bool,
    pub(in crate::node) expires: Instant,
}

/// Tombstones by the digest of their key, because a peer chooses the length of the key itself.
pub(super) struct Tombstones {
    by_key: HashMap<Digest, Tombstone>,
    by_expiry: BTreeSet<(Instant, Digest)>,
    capacity: usize,
}

impl Tombstones {
    pub(super) fn new(capacity: usize) -> Self {
        Self { by_key: HashMap::new(), by_expiry: BTreeSet::new(), capacity }
    }

    pub(super) fn get(&self, key: Digest, now: Instant) -> Option<Tombstone> {
        self.by_key.get(&key).copied().filter(|tombstone| tombstone.expires > now)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Digest, &Tombstone)> {
        self.by_key.iter()
    }

    /// Adds a tombstone. If there are too many, the one that expires first is forgotten.
    pub(super) fn insert(&mut self, key: Digest, tombstone: Tombstone) {
        self.remove(key);
        self.by_key.insert(key, tombstone);
        self.by_expiry.insert((tombstone.expires, key));
        if self.by_key.len() > self.capacity
            && let Some((_, first)) = self.by_expiry.pop_first()
        {
            self.by_key.remove(&first);
        }
    }

    pub(super) fn remove(&mut self, key: Digest) {
        if let Some(tombstone) = self.by_key.remove(&key) {
            self.by_expiry.remove(&(tombstone.expires, key));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::dht::Version;

    #[test]
    fn tombstones_are_limited_in_number_and_in_time() {
        let start = Instant::now();
        let after = |seconds: u8| start + Duration::from_secs(seconds.into());
        let mut tombstones = Tombstones::new(2);
        for seconds in [2, 1, 3] {
            let stamp = Stamp::new(Version::OLDEST, b"value");
            tombstones.insert(Digest::new(&[seconds]), Tombstone { stamp, was_removed: true, expires: after(seconds) });
        }

        let present_at = |now| [1, 2, 3].map(|seconds| tombstones.get(Digest::new(&[seconds]), now).is_some());
        assert_eq!(present_at(start), [false, true, true]);
        assert_eq!(present_at(after(2)), [false, false, true]);
    }
}
