//! The store and the clocks of a simulated node.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant, SystemTime},
};

use crate::{
    dht::{Key, PeerId, Position, RECORD_TTL, Version},
    node::{
        store::{HeldValue, Role, Tombstone},
        upkeep::LocalNode,
    },
};

pub(super) struct Machine {
    position: Position,
    pub(super) values: BTreeMap<Key, (Vec<u8>, HeldValue)>,
    tombstones: BTreeMap<Key, Tombstone>,
    pub(super) routing_table: Vec<PeerId>,
    pub(super) now: Instant,
    pub(super) clock: SystemTime,
    pub(super) is_paused: bool,
    /// The values that upkeep has published with a full TTL.
    pub(super) renewals: Vec<Vec<u8>>,
}

impl Machine {
    pub(super) fn new(position: Position, now: Instant, clock: SystemTime) -> Self {
        Self {
            position,
            values: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            routing_table: Vec::new(),
            now,
            clock,
            is_paused: false,
            renewals: Vec::new(),
        }
    }

    /// Acts as if no time had passed for a while.
    pub(super) fn lose_time(&mut self, lost: Duration) {
        self.clock -= lost;
        for (_, held) in self.values.values_mut() {
            held.expires += lost;
        }
    }

    pub(super) fn remove(&mut self, key: &Key) {
        let Some((_, HeldValue { stamp, expires, .. })) = self.values.remove(key) else { return };
        let tombstone = Tombstone { stamp, was_removed: expires > self.now, expires: self.now + RECORD_TTL };
        self.tombstones.insert(key.clone(), tombstone);
    }

    fn held_mut(&mut self, key: &Key) -> &mut HeldValue {
        &mut self.values.get_mut(key).expect("upkeep changes only values that exist").1
    }
}

impl LocalNode for Machine {
    fn held(&mut self, key: &Key) -> Option<HeldValue> {
        let &(_, held) = self.values.get(key)?;
        if matches!(held.role, Role::Replica { .. }) && held.expires <= self.now {
            self.remove(key);
            return None;
        }
        Some(held)
    }

    fn bytes(&mut self, key: &Key) -> Option<Vec<u8>> {
        self.held(key)?;
        Some(self.values[key].0.clone())
    }

    fn tombstone(&mut self, key: &Key) -> Option<Tombstone> {
        self.tombstones.get(key).copied()
    }

    fn value_count(&mut self) -> usize {
        self.values.len()
    }

    fn store(&mut self, key: &Key, value: Vec<u8>, held: HeldValue) -> bool {
        self.tombstones.remove(key);
        self.values.insert(key.clone(), (value, held));
        true
    }

    fn set_version(&mut self, key: &Key, version: Version) {
        self.held_mut(key).stamp.version = version;
    }

    fn renew(&mut self, key: &Key, expires: Instant) {
        self.held_mut(key).expires = expires;
        self.renewals.push(self.values[key].0.clone());
    }

    fn retire(&mut self, key: &Key) {
        match self.held_mut(key) {
            HeldValue { role: Role::Replica { .. }, .. } => self.remove(key),
            own => own.role = Role::Outdated,
        }
    }

    fn position(&self) -> Position {
        self.position
    }

    fn routing_table(&mut self) -> Vec<PeerId> {
        self.routing_table.clone()
    }

    fn round_trip(&self, _: &PeerId) -> Option<Duration> {
        None
    }

    fn has_routes(&mut self) -> bool {
        !self.routing_table.is_empty()
    }

    fn is_paused(&self) -> bool {
        self.is_paused
    }

    fn is_server(&self) -> bool {
        true
    }

    fn wall_clock(&self) -> SystemTime {
        self.clock
    }
}
