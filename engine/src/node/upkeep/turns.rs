//! Lets the holders of a value take turns at spreading it once its publisher has disconnected.
//!
//! Only the publisher knows which peers its `put` has skipped, and a script is gone before they respond. If all holders
//! spread at once, that would nearly triple the traffic of a short script. The closest holder alone would not do,
//! because it may be the peer that was skipped.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    time::{Duration, Instant},
};

use super::{LocalNode, PeerKind, Upkeep};
use crate::dht::{Key, PeerId};

/// How long a holder waits for each peer that is closer to the key.
const TURN_LENGTH: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
struct Turn {
    publisher: PeerId,
    /// This is `None` while the publisher is connected.
    due: Option<Instant>,
}

/// At most one turn for each stored key.
#[derive(Default)]
pub(super) struct Turns {
    by_key: BTreeMap<Key, Turn>,
    by_publisher: BTreeMap<PeerId, BTreeSet<Key>>,
    /// The keys whose publishers have just disconnected.
    unscheduled: Vec<Key>,
    queue: BTreeSet<(Instant, Key)>,
}

impl Turns {
    pub(super) fn on_published(&mut self, key: &Key, publisher: PeerId) {
        self.remove(key);
        self.by_key.insert(key.clone(), Turn { publisher, due: None });
        self.by_publisher.entry(publisher).or_default().insert(key.clone());
    }

    /// Handles an offer of the held version. One from another holder shows that this holder has taken its turn.
    pub(super) fn on_offered(&mut self, key: &Key, sender: &PeerId) {
        if self.by_key.get(key).is_some_and(|turn| turn.due.is_some() && turn.publisher != *sender) {
            self.remove(key);
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId) {
        self.unscheduled.extend(self.by_publisher.remove(peer).into_iter().flatten());
    }

    pub(super) fn remove(&mut self, key: &Key) {
        let Some(Turn { publisher, due }) = self.by_key.remove(key) else { return };
        if let Some(due) = due {
            self.queue.remove(&(due, key.clone()));
        } else if let Some(keys) = self.by_publisher.get_mut(&publisher) {
            keys.remove(key);
        }
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.queue.first().map(|(due, _)| *due)
    }
}

impl Upkeep {
    /// Spreads the values whose turn has come.
    pub(super) fn take_turns(&mut self, node: &mut impl LocalNode, now: Instant) {
        self.schedule_turns(node, now);

        let mut due: BTreeMap<PeerId, Vec<Key>> = BTreeMap::new();
        while self.turns.next_due().is_some_and(|time| time <= now)
            && let Some((_, key)) = self.turns.queue.pop_first()
            && let Some(turn) = self.turns.by_key.remove(&key)
        {
            due.entry(turn.publisher).or_default().push(key);
        }
        for (publisher, keys) in due {
            let neighborhood = self.neighborhood(node).without(&publisher);
            for key in keys {
                // A copy beyond the k closest would miss the next `put`, and go stale.
                for peer in neighborhood.fellow_holders(&node.position(), &key.position()) {
                    if self.peers.kind(&peer) == PeerKind::Versioned {
                        self.offer_soon(peer, &key, now);
                    }
                }
            }
        }
    }

    fn schedule_turns(&mut self, node: &mut impl LocalNode, now: Instant) {
        if self.turns.unscheduled.is_empty() {
            return;
        }
        let neighborhood = self.neighborhood(node);
        for key in mem::take(&mut self.turns.unscheduled) {
            let Some(turn) = self.turns.by_key.get_mut(&key).filter(|turn| turn.due.is_none()) else { continue };
            let closer = neighborhood.closer_than(&node.position(), &key.position());
            let closer_count = closer.filter(|peer| **peer != turn.publisher).take(self.settings.k).count();
            let due = now + TURN_LENGTH.saturating_mul(closer_count.try_into().unwrap_or(u32::MAX));
            turn.due = Some(due);
            self.turns.queue.insert((due, key));
        }
    }
}
