//! Keeps the events of the last minutes in memory, so that a recording can begin before it was started. They are kept
//! in parts, each beginning with a snapshot of the state; the oldest part is dropped as a whole.

use std::{collections::VecDeque, time::Duration};

use crate::{
    dht::{Event, NodeEvent, PeerId, Phase, Rpc, Timestamp},
    recording::{TapeEntry, line::Derived},
};

/// How long events are kept.
const KEPT: Duration = Duration::from_secs(5 * 60);
/// Approximate limit in bytes.
const MAX_BYTES: usize = 8 * 1024 * 1024;
/// A part ends after this time, or when it has its share of the bytes. Each part needs a new snapshot.
const PART: Duration = Duration::from_secs(60);
const PARTS: usize = 4;
/// Events that a part allocates at a time: a single growing list would be copied again and again.
const PLACES: usize = 1_024;
/// Estimated bytes of a peer ID, an address or a short text, with the overhead of its allocation.
const NAME: usize = 80;

#[derive(Default)]
pub(super) struct Recent {
    /// Oldest first.
    parts: VecDeque<Part>,
}

struct Part {
    began: Timestamp,
    /// Events that rebuild the state at `began`, which is that of `peer`.
    known: Vec<Event>,
    known_bytes: usize,
    peer: PeerId,
    /// In lists of `PLACES` each.
    entries: Vec<Vec<TapeEntry>>,
    bytes: usize,
}

impl Recent {
    /// Returns whether a new part must begin before the next event.
    pub(super) fn needs_part(&self, now: Timestamp) -> bool {
        // The snapshot does not count: if it did, a large one would make every event begin a new part.
        self.parts
            .back()
            .is_none_or(|part| now.since(part.began) >= PART || part.bytes - part.known_bytes >= MAX_BYTES / PARTS)
    }

    /// Begins a part with a snapshot, and drops parts that are too old or exceed the limit.
    pub(super) fn begin(&mut self, peer: PeerId, now: Timestamp, known: Vec<Event>) {
        let bytes = known.iter().map(size).sum();
        self.parts.push_back(Part { began: now, known, known_bytes: bytes, peer, entries: Vec::new(), bytes });
        let ends_in_time = |next: &Part| now.since(next.began) < KEPT;
        while self.parts.len() > 1
            && (self.bytes() > MAX_BYTES * (PARTS - 1) / PARTS || !self.parts.get(1).is_some_and(ends_in_time))
        {
            self.parts.pop_front();
        }
    }

    pub(super) fn note(&mut self, peer: PeerId, at: Timestamp, event: Event, derived: Derived) {
        let Some(part) = self.parts.back_mut() else { return };
        part.bytes += size(&event);
        let not_full = part.entries.pop_if(|last| last.len() < PLACES);
        let mut last = not_full.unwrap_or_else(|| Vec::with_capacity(PLACES));
        last.push(TapeEntry::Event { peer, at, event, derived });
        part.entries.push(last);
    }

    /// Returns the events since `then`, as far as they are kept, after a snapshot of the state before them.
    pub(super) fn since(&self, then: Timestamp) -> Vec<TapeEntry> {
        let first = self.parts.iter().rposition(|part| part.began <= then).unwrap_or(0);
        let Some(part) = self.parts.get(first) else { return Vec::new() };
        let known = known(part.peer, part.began, part.known.iter().cloned());
        known.chain(self.parts.iter().skip(first).flat_map(|part| part.entries.iter().flatten().cloned())).collect()
    }

    fn bytes(&self) -> usize {
        self.parts.iter().map(|part| part.bytes).sum()
    }
}

/// Converts the events of a snapshot to entries.
pub(super) fn known(
    peer: PeerId,
    at: Timestamp,
    events: impl IntoIterator<Item = Event>,
) -> impl Iterator<Item = TapeEntry> {
    events.into_iter().map(move |event| TapeEntry::Event { peer, at, event, derived: Derived::Nothing })
}

/// Returns the approximate size of an event in bytes.
fn size(event: &Event) -> usize {
    let held = match event {
        Event::Node(NodeEvent::Rpc(Rpc { phase: Phase::Answered { closer, .. }, .. })) => NAME * closer.len(),
        Event::Node(NodeEvent::PeerDiscovered { addresses, .. }) => NAME * addresses.len(),
        Event::Node(NodeEvent::Identified { protocols, addresses, .. }) => {
            NAME * (1 + protocols.len() + addresses.len())
        }
        Event::Node(NodeEvent::RoutingTable { buckets }) => {
            buckets.iter().map(|bucket| NAME * (1 + bucket.entries.len())).sum()
        }
        Event::Node(NodeEvent::QueryStarted { key, known, .. }) => key.bytes().len() + NAME * known.len(),
        Event::Node(NodeEvent::QueryFinished { outcome, .. }) => {
            NAME * (4 + 2 * outcome.closest.len() + outcome.unconfirmed.len()) // and derived data
        }
        Event::StoreChecked { held, .. } => NAME * held.len(),
        Event::Node(NodeEvent::RecordFound { value, .. }) => value.len(),
        Event::Truth { truth, .. } => NAME * (truth.closest.len() + truth.holders.len() + truth.guests.len()),
        Event::Mdns(report) => NAME * (report.interfaces.len() + report.announcements.len() + report.ignored.len()),
        Event::RemoteTable(table) => table.entries().map(|entry| NAME * (1 + entry.addresses.len())).sum(),
        Event::Copies { copies, .. } => {
            let providers: usize = copies.closest.iter().map(|copy| copy.providers.len()).sum();
            let values: usize = copies.closest.iter().filter_map(|copy| copy.value.as_ref()).map(Vec::len).sum();
            NAME * (copies.closest.len() + copies.providers.len() + providers) + values
        }
        Event::Crawled(found) => NAME * (2 + found.protocols.len() + found.table.as_ref().map_or(0, Vec::len)),
        Event::TrueTable { entries, .. } => NAME * entries.len(),
        Event::NetworkStarted(started) => NAME * started.peers.len(),
        Event::KeyReport(report) => {
            NAME * (report.providers.len() + report.closer.len()) + report.value.as_ref().map_or(0, Vec::len)
        }
        Event::Command { line, .. } => line.len(),
        _ => NAME,
    };
    size_of::<TapeEntry>() + held
}

#[cfg(test)]
mod tests {
    use super::*;

    fn happen(recent: &mut Recent, seconds: std::ops::Range<u64>, line: &str) {
        let peer = PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash");
        for second in seconds {
            let at = Timestamp(second * 1_000_000);
            if recent.needs_part(at) {
                recent.begin(peer, at, vec![Event::Paused]);
            }
            recent.note(peer, at, Event::Command { n: second, line: line.to_owned() }, Derived::Nothing);
        }
    }

    fn commands(entries: &[TapeEntry]) -> Vec<u64> {
        let commands = entries.iter().filter_map(|entry| match entry {
            TapeEntry::Event { event: Event::Command { n, .. }, .. } => Some(*n),
            _ => None,
        });
        commands.collect()
    }

    #[test]
    fn recent_events_follow_snapshot() {
        let mut recent = Recent::default();
        assert!(recent.since(Timestamp(0)).is_empty());
        happen(&mut recent, 0..1_000, "get a");
        let all = recent.since(Timestamp(0));
        assert!(matches!(all[0], TapeEntry::Event { event: Event::Paused, .. }));
        let kept = commands(&all);
        assert!(kept[0] <= 1_000 - KEPT.as_secs() && kept[0] > 1_000 - 2 * KEPT.as_secs(), "{}", kept[0]);
        assert_eq!(kept, (kept[0]..1_000).collect::<Vec<_>>());
        let last = commands(&recent.since(Timestamp(990 * 1_000_000)));
        assert!(last[0] <= 990 && last[0] > 990 - 2 * PART.as_secs(), "{}", last[0]);
    }

    #[test]
    fn large_snapshot_does_not_begin_more_parts() {
        let peer = PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash");
        let much = || vec![Event::Command { n: 0, line: "x".repeat(MAX_BYTES) }];
        let (mut recent, mut begun) = (Recent::default(), 0);
        for second in 0..100 {
            let at = Timestamp(second * 1_000_000);
            if recent.needs_part(at) {
                begun += 1;
                recent.begin(peer, at, much());
            }
            recent.note(peer, at, Event::Paused, Derived::Nothing);
        }
        assert_eq!(begun, 2, "one snapshot per minute");
    }

    #[test]
    fn kept_events_stay_within_byte_limit() {
        let mut recent = Recent::default();
        happen(&mut recent, 0..2_000, &"x".repeat(64 * 1024));
        assert!(recent.bytes() <= MAX_BYTES + MAX_BYTES / PARTS, "{}", recent.bytes());
        assert!(commands(&recent.since(Timestamp(0))).ends_with(&[1_998, 1_999]));
    }
}
