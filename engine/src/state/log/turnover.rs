//! Logs the peers that join or leave, and the values that change hands.

use std::time::Duration;

use super::{EntryKind, Log, recent};
use crate::{
    dht::{Direction, Key, PeerId, Timestamp},
    state::push_bounded,
};

/// The peers that a node meets this soon after its start, or after a snapshot, were there before.
const DISCOVERY_TIME: Duration = Duration::from_secs(2);
/// Limit on the keys that are kept of one handover. A larger one may have moved any key.
const MAX_HANDED_KEYS: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TurnoverKind {
    Joined,
    /// A peer that had left or was lost has reconnected.
    Back,
    Left,
    Lost,
    Handover {
        direction: Direction,
        count: usize,
    },
}

impl TurnoverKind {
    pub fn is_handover(self) -> bool {
        matches!(self, Self::Handover { .. })
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Turnover {
    pub at: Timestamp,
    pub peer: PeerId,
    pub kind: TurnoverKind,
    /// The first keys of a handover.
    keys: Vec<Key>,
}

impl Turnover {
    /// Returns whether this is a handover that is known to have moved only other keys.
    pub fn leaves_out(&self, key: &Key) -> bool {
        matches!(self.kind, TurnoverKind::Handover { count, .. } if count <= self.keys.len())
            && self.keys.iter().all(|other| other.bytes() != key.bytes())
    }
}

impl Log {
    /// Returns the joins, departures and handovers, newest first.
    pub fn turnover(&self) -> impl Iterator<Item = &Turnover> + Clone {
        self.own(&self.entries).filter_map(|entry| match &entry.kind {
            EntryKind::Turnover(turnover) => Some(turnover),
            _ => None,
        })
    }

    /// Logs that a peer has come or gone, unless it only seems so because observing has just begun.
    pub(in crate::state) fn on_turnover(&mut self, peer: PeerId, kind: TurnoverKind, now: Timestamp) {
        // A snapshot repeats earlier losses and returns.
        let grace_period = if kind == TurnoverKind::Joined { DISCOVERY_TIME } else { Duration::ZERO };
        if now.since(self.observed_since) > grace_period {
            self.push(now, EntryKind::Turnover(Turnover { at: now, peer, kind, keys: Vec::new() }));
        }
    }

    pub(in crate::state) fn forget_visit(&mut self, peer: PeerId) {
        self.entries.retain(|entry| match &entry.kind {
            EntryKind::Turnover(turnover) => turnover.peer != peer || turnover.kind.is_handover(),
            _ => true,
        });
    }

    /// Notes a key that has changed hands. If a comparison of versions has moved it, that is reported next.
    pub(in crate::state) fn on_handed_over(&mut self, peer: PeerId, key: &Key) {
        push_bounded(&mut self.handed_keys, (peer, key.clone()), MAX_HANDED_KEYS);
    }

    /// Logs values that a comparison of versions has moved. A large handover takes several, which share an entry.
    pub(in crate::state) fn on_exchange(&mut self, peer: PeerId, direction: Direction, count: usize, now: Timestamp) {
        let earlier = recent(&self.entries, now).find_map(|(index, entry)| match &entry.kind {
            EntryKind::Turnover(Turnover {
                peer: other,
                kind: TurnoverKind::Handover { direction: way, count },
                keys,
                ..
            }) if *other == peer && *way == direction => Some((index, *count, keys.clone())),
            _ => None,
        });
        let newest_first = self.handed_keys.drain(..).rev().filter(|(other, _)| *other == peer);
        let mut keys: Vec<Key> = newest_first.map(|(_, key)| key).take(count).collect();
        let mut total = count;
        if let Some((index, earlier_count, earlier_keys)) = earlier {
            total = total.saturating_add(earlier_count);
            keys.extend(earlier_keys);
            keys.truncate(MAX_HANDED_KEYS);
            self.entries.remove(index);
        }
        let kind = TurnoverKind::Handover { direction, count: total };
        self.push(now, EntryKind::Turnover(Turnover { at: now, peer, kind, keys }));
    }
}
