//! The records under upkeep, and the order in which they are due.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use crate::event::RecordName;

/// Tells the work on a record from earlier work that has been canceled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Generation(u64);

struct Slot<T> {
    entry: T,
    generation: Generation,
    /// When the record is due. While it is being worked on, this says when it must be looked at again at the latest.
    due: Option<Instant>,
    is_running: bool,
}

/// Records of type `T`, each of which is either waiting or being worked on.
pub(super) struct Schedule<T> {
    slots: BTreeMap<RecordName, Slot<T>>,
    /// The records that are waiting, earliest first.
    queue: BTreeSet<(Instant, RecordName)>,
    last_generation: u64,
}

impl<T> Schedule<T> {
    pub(super) fn new() -> Self {
        Self { slots: BTreeMap::new(), queue: BTreeSet::new(), last_generation: 0 }
    }

    /// Adds a record. If it replaces another, the work on that one is canceled.
    pub(super) fn insert(&mut self, name: RecordName, entry: T, due: Instant) {
        self.remove(&name);
        self.last_generation += 1;
        self.queue.insert((due, name.clone()));
        let generation = Generation(self.last_generation);
        self.slots.insert(name, Slot { entry, generation, due: Some(due), is_running: false });
    }

    pub(super) fn remove(&mut self, name: &RecordName) -> Option<T> {
        let slot = self.slots.remove(name)?;
        if let Some(due) = slot.due {
            self.queue.remove(&(due, name.clone()));
        }
        Some(slot.entry)
    }

    pub(super) fn get_mut(&mut self, name: &RecordName) -> Option<&mut T> {
        self.slots.get_mut(name).map(|slot| &mut slot.entry)
    }

    /// Returns a record unless it has been replaced since `generation`.
    pub(super) fn get_current(&mut self, name: &RecordName, generation: Generation) -> Option<&mut T> {
        self.slots.get_mut(name).filter(|slot| slot.generation == generation).map(|slot| &mut slot.entry)
    }

    pub(super) fn generation(&self, name: &RecordName) -> Option<Generation> {
        self.slots.get(name).map(|slot| slot.generation)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&RecordName, &mut T)> {
        self.slots.iter_mut().map(|(name, slot)| (name, &mut slot.entry))
    }

    /// Returns the names of the records that match a predicate.
    pub(super) fn select(&self, predicate: impl Fn(&RecordName, &T) -> bool) -> Vec<RecordName> {
        self.slots.iter().filter(|(name, slot)| predicate(name, &slot.entry)).map(|(name, _)| name.clone()).collect()
    }

    /// Makes no record due any more.
    pub(super) fn clear_queue(&mut self) {
        self.queue.clear();
        for slot in self.slots.values_mut() {
            slot.due = None;
        }
    }

    /// Returns the waiting record that is due first.
    pub(super) fn first(&self) -> Option<&(Instant, RecordName)> {
        self.queue.first()
    }

    /// Makes a record due by `time` at the latest. If it is being worked on, that work is finished first.
    pub(super) fn advance(&mut self, name: &RecordName, time: Instant) {
        let Some(slot) = self.slots.get_mut(name) else { return };
        let previous = slot.due;
        let due = previous.map_or(time, |due| due.min(time));
        slot.due = Some(due);
        if !slot.is_running {
            if let Some(previous) = previous {
                self.queue.remove(&(previous, name.clone()));
            }
            self.queue.insert((due, name.clone()));
        }
    }

    /// Begins the work on a record.
    pub(super) fn start(&mut self, name: &RecordName) -> Option<Generation> {
        let slot = self.slots.get_mut(name)?;
        slot.is_running = true;
        if let Some(due) = slot.due.take() {
            self.queue.remove(&(due, name.clone()));
        }
        Some(slot.generation)
    }

    /// Ends the work on a record, which is due again at `next` unless it has been advanced in the meantime.
    pub(super) fn finish(&mut self, name: &RecordName, next: Option<Instant>) {
        let Some(slot) = self.slots.get_mut(name) else { return };
        slot.is_running = false;
        if let Some(next) = next.or(slot.due) {
            self.advance(name, next);
        }
    }
}
