//! Which peers have lately joined or left, and the values that changed hands.

use std::{collections::VecDeque, time::Duration};

use kadscope_tap::internal::push_bounded;

use crate::dht::{Direction, PeerId, Timestamp};

/// More than a routing table holds, so that an outage is counted in full.
const MAX_ENTRIES: usize = 1_000;
/// The peers that a node meets this soon after its start, or after a snapshot, were there before.
const DISCOVERY_TIME: Duration = Duration::from_secs(2);
/// A large handover takes several exchanges, which follow each other within this time.
const HANDOVER_GAP: Duration = Duration::from_secs(5);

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

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Turnover {
    pub at: Timestamp,
    pub peer: PeerId,
    pub kind: TurnoverKind,
}

#[derive(Clone, Debug, Default)]
pub struct TurnoverLog {
    entries: VecDeque<Turnover>,
    observed_since: Timestamp,
}

impl TurnoverLog {
    pub fn newest_first(&self) -> impl Iterator<Item = &Turnover> {
        self.entries.iter().rev()
    }

    /// Returns the entries after `time`, newest first.
    pub fn since(&self, time: Timestamp) -> impl Iterator<Item = &Turnover> {
        self.newest_first().take_while(move |entry| entry.at > time)
    }

    pub(in crate::state) fn on_session(&mut self, now: Timestamp) {
        self.observed_since = now;
    }

    /// Records that a peer has come or gone, unless it only seems so because observing has just begun.
    pub(in crate::state) fn record(&mut self, peer: PeerId, kind: TurnoverKind, now: Timestamp) {
        // A snapshot repeats earlier losses and returns.
        let grace_period = if kind == TurnoverKind::Joined { DISCOVERY_TIME } else { Duration::ZERO };
        if now.since(self.observed_since) > grace_period {
            self.push(peer, kind, now);
        }
    }

    pub(in crate::state) fn forget_visit(&mut self, peer: PeerId) {
        self.entries.retain(|entry| entry.peer != peer || entry.kind.is_handover());
    }

    pub(in crate::state) fn on_exchange(
        &mut self,
        peer: PeerId,
        direction: Direction,
        mut count: usize,
        now: Timestamp,
    ) {
        self.entries.retain(|entry| match entry.kind {
            TurnoverKind::Handover { direction: other, count: earlier }
                if entry.peer == peer && other == direction && now.since(entry.at) < HANDOVER_GAP =>
            {
                count = count.saturating_add(earlier);
                false
            }
            _ => true,
        });
        self.push(peer, TurnoverKind::Handover { direction, count }, now);
    }

    fn push(&mut self, peer: PeerId, kind: TurnoverKind, at: Timestamp) {
        push_bounded(&mut self.entries, Turnover { at, peer, kind }, MAX_ENTRIES);
    }
}
