//! The store's values with their versions, as upkeep reads and writes them.

use std::{
    borrow::Cow,
    time::{Duration, Instant},
};

use libp2p::kad::{
    Record, RecordKey,
    store::{Error, RecordStore as _, Result},
};

use super::{Store, StoreChange, Tombstone, ValueInfo, record_key, to_key};
use crate::{
    dht::{Digest, Failure, Key, PeerId, RECORD_TTL, RemovalReason, Stamp, Version},
    event::RecordKind,
};

/// Everything about a stored value except its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) struct HeldValue {
    pub(in crate::node) stamp: Stamp,
    pub(in crate::node) publisher: Option<PeerId>,
    /// For this node's own value, which never expires, this is when the copies of its last publication do.
    pub(in crate::node) expires: Instant,
    pub(in crate::node) role: Role,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum Role {
    /// This node has put the value, and renews it.
    Own,
    /// This node has put the value, but knows of a newer one, and therefore gives it to nobody.
    Outdated,
    /// A peer has sent the value. Anyone can name this node as the publisher, so that does not make it its own.
    Replica { sender: PeerId },
}

impl Store {
    /// Returns whether upkeep decides which value a key has. IPNS records have a sequence number instead.
    pub(in crate::node) fn is_versioned(&self, key: &[u8]) -> bool {
        self.upkeep.is_some() && !self.rules.requires_ipns_check(key)
    }

    pub(in crate::node) fn held_value(&mut self, key: &Key) -> Option<HeldValue> {
        let key = record_key(key);
        let now = Instant::now();
        if self.memory.get(&key)?.is_expired(now) {
            self.remove(&key);
        }
        let record = self.memory.get(&key)?;
        let &ValueInfo { stamp, role, published_expiry } = self.value_infos.get(&key)?;
        let expires = record.expires.or(published_expiry).unwrap_or(now);
        Some(HeldValue { stamp, publisher: record.publisher, expires, role })
    }

    pub(in crate::node) fn value_bytes(&self, key: &Key) -> Option<Vec<u8>> {
        self.memory.get(&record_key(key)).map(|record| record.value.clone())
    }

    pub(in crate::node) fn value_count(&self) -> usize {
        self.value_infos.len()
    }

    /// Stores a peer's value, and reports its arrival.
    pub(in crate::node) fn store_replica(&mut self, key: &Key, value: Vec<u8>, held: HeldValue) -> Result<()> {
        let record = Record { key: record_key(key), value, publisher: held.publisher, expires: Some(held.expires) };
        self.insert(record, ValueInfo { stamp: held.stamp, role: held.role, published_expiry: None })
    }

    pub(in crate::node) fn set_version(&mut self, key: &Key, version: Version) {
        let key = record_key(key);
        let Some(info) = self.value_infos.get_mut(&key) else { return };
        info.stamp.version = version;
        let info = *info;
        self.has_changed = true;
        if self.data.is_some()
            && let Some(record) = self.memory.get(&key).map(Cow::into_owned)
        {
            self.persist_value(&record, &info);
        }
        // If the write has failed, peers report the version again after the next start.
        self.write_error = None;
    }

    /// Notes that one of this node's values is about to be published with this expiry.
    pub(in crate::node) fn renew(&mut self, key: &Key, expires: Instant) {
        if let Some(info) = self.value_infos.get_mut(&record_key(key)) {
            info.published_expiry = Some(expires);
        }
    }

    /// Stops serving a value for which a newer one exists. An own value stays listed until the next `put` or `remove`.
    pub(in crate::node) fn retire(&mut self, key: &Key) {
        let key = record_key(key);
        match self.value_infos.get_mut(&key) {
            Some(info) if info.sender().is_none() => info.role = Role::Outdated,
            Some(_) => self.remove(&key),
            None => {}
        }
    }

    pub(in crate::node) fn tombstone(&self, key: &[u8]) -> Option<Tombstone> {
        self.upkeep.as_ref()?.tombstones.get(Digest::new(key), Instant::now())
    }

    /// Remembers a value that left the store some time `ago`, until its copies and those of older values have expired.
    pub(super) fn add_tombstone(&mut self, key: &RecordKey, stamp: Stamp, reason: RemovalReason, ago: Duration) {
        let expires = Instant::now() + self.tombstone_ttl().saturating_sub(ago);
        if let Some(upkeep) = &mut self.upkeep {
            let was_removed = reason == RemovalReason::Removed;
            upkeep.tombstones.insert(Digest::new(key.as_ref()), Tombstone { stamp, was_removed, expires });
        }
    }

    /// Other holders may use the default TTL even if this node has a shorter one.
    pub(super) fn tombstone_ttl(&self) -> Duration {
        self.record_ttl.max(RECORD_TTL)
    }

    /// Leaves the value of a `PUT_VALUE` to upkeep. kad needs to know at once only whether it fits.
    pub(super) fn receive(&mut self, record: Record, sender: PeerId) -> Result<()> {
        // This drops the key's value if it has expired.
        self.held_value(&to_key(&record.key));
        self.check_value(&record, Some(sender))?;
        if self.must_be_saved(&record, &sender) && self.log_mut().is_some_and(|log| !log.has_room()) {
            let failure = Failure::Other("no room in the data directory".to_owned());
            self.record_rejection(RecordKind::Value, &record.key, failure);
            return Err(Error::MaxRecords);
        }
        self.queue_for_upkeep(StoreChange::Received { record, sender });
        Ok(())
    }
}
