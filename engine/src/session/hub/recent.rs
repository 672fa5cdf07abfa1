//! Retains the events of the last few minutes in memory, so that a recording can include what preceded its start.
//!
//! The events are stored in segments, each of which begins with a snapshot of the state. Old events are dropped one
//! segment at a time.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use crate::{
    dht::{NodeEvent, PeerId, Phase, Rpc, Timestamp},
    event::{Event, History},
    recording::{RecordingEntry, line::Derived},
};

/// How long events are retained.
const RETENTION_PERIOD: Duration = Duration::from_mins(5);
/// Approximate limit on the memory that all segments use.
const MAX_BYTES: usize = 8 * 1024 * 1024;
/// The time after which a new segment starts. Shorter segments would need more snapshots.
const MAX_SEGMENT_DURATION: Duration = Duration::from_secs(60);
/// The size of the events after which a new segment starts.
const MAX_SEGMENT_BYTES: usize = MAX_BYTES / 4;
/// The number of events that a segment allocates at a time. A single growing vector would be copied repeatedly.
const EVENTS_PER_CHUNK: usize = 1_024;
/// The estimated size of a peer ID, an address or a short string, including the overhead of its allocation.
const ITEM_BYTES: usize = 80;

#[derive(Default)]
pub(super) struct RecentEvents {
    /// The segments, oldest first.
    segments: VecDeque<Segment>,
}

struct Segment {
    start: Timestamp,
    /// The events that rebuild the state of `peer` as it was at `start`.
    snapshot: Vec<Event>,
    /// What happened before `start`. Only viewers receive it.
    history: Option<Arc<History>>,
    /// The size of the snapshot and the history.
    snapshot_bytes: usize,
    peer: PeerId,
    /// The events after the snapshot, in chunks of [`EVENTS_PER_CHUNK`].
    chunks: Vec<Vec<RecordingEntry>>,
    event_bytes: usize,
}

impl Segment {
    fn is_complete(&self, now: Timestamp) -> bool {
        // The snapshot is not counted, because a large one would otherwise start a new segment for every event.
        now.since(self.start) >= MAX_SEGMENT_DURATION || self.event_bytes >= MAX_SEGMENT_BYTES
    }
}

impl RecentEvents {
    /// Returns whether a new segment must start before the next event.
    pub(super) fn needs_new_segment(&self, now: Timestamp) -> bool {
        self.segments.back().is_none_or(|segment| segment.is_complete(now))
    }

    /// Starts a segment with a snapshot, and drops the segments that are too old or exceed the size limit.
    pub(super) fn start_segment(&mut self, peer: PeerId, now: Timestamp, snapshot: Vec<Event>) {
        let snapshot_bytes = snapshot.iter().map(estimate_size).sum();
        self.segments.push_back(Segment {
            start: now,
            snapshot,
            history: None,
            snapshot_bytes,
            peer,
            chunks: Vec::new(),
            event_bytes: 0,
        });

        // The oldest segment ends where the second one starts.
        while let Some(second) = self.segments.get(1) {
            let is_expired = now.since(second.start) >= RETENTION_PERIOD;
            let has_room_for_segment = self.total_bytes() <= MAX_BYTES - MAX_SEGMENT_BYTES;
            if has_room_for_segment && !is_expired {
                break;
            }
            self.segments.pop_front();
        }
    }

    /// Adds what happened before the current segment.
    pub(super) fn set_history(&mut self, history: History) {
        let Some(segment) = self.segments.back_mut() else { return };
        let text_bytes: usize = history.notices.iter().map(|notice| notice.text.len()).sum();
        let item_count = history.notices.len() + 2 * history.changes.len() + history.lost.len();
        segment.snapshot_bytes += text_bytes + ITEM_BYTES * item_count;
        segment.history = Some(Arc::new(history));
    }

    /// Returns everything that is retained, with the history of earlier times after the first snapshot.
    pub(super) fn with_history(&self) -> Vec<RecordingEntry> {
        let mut entries = self.since(Timestamp::default());
        if let Some(first) = self.segments.front() {
            let history = snapshot_entries(first.peer, first.start, first.history.clone().map(Event::History));
            let snapshot_end = first.snapshot.len();
            entries.splice(snapshot_end..snapshot_end, history);
        }
        entries
    }

    /// Appends an entry to the current segment.
    pub(super) fn push(&mut self, entry: RecordingEntry) {
        let Some(segment) = self.segments.back_mut() else { return };
        segment.event_bytes += estimate_entry_size(&entry);

        match segment.chunks.last_mut() {
            Some(chunk) if chunk.len() < EVENTS_PER_CHUNK => chunk.push(entry),
            _ => {
                let mut chunk = Vec::with_capacity(EVENTS_PER_CHUNK);
                chunk.push(entry);
                segment.chunks.push(chunk);
            }
        }
    }

    /// Returns the snapshot of the segment that contains `time`, followed by all later events.
    ///
    /// Starts at the oldest segment if `time` is no longer retained.
    pub(super) fn since(&self, time: Timestamp) -> Vec<RecordingEntry> {
        let first_index = self.segments.iter().rposition(|segment| segment.start <= time).unwrap_or(0);
        let Some(first) = self.segments.get(first_index) else { return Vec::new() };

        let snapshot = snapshot_entries(first.peer, first.start, first.snapshot.iter().cloned());
        let events = self.segments.range(first_index..).flat_map(|segment| segment.chunks.iter().flatten().cloned());
        snapshot.chain(events).collect()
    }

    fn total_bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.snapshot_bytes + segment.event_bytes).sum()
    }
}

/// Converts the events of a snapshot to writer entries.
pub(super) fn snapshot_entries(
    peer: PeerId,
    at: Timestamp,
    events: impl IntoIterator<Item = Event>,
) -> impl Iterator<Item = RecordingEntry> {
    events.into_iter().map(move |event| RecordingEntry::Event { peer, at, event, derived: Derived::Nothing })
}

pub(super) fn estimate_entry_size(entry: &RecordingEntry) -> usize {
    match entry {
        RecordingEntry::Event { event, derived: Derived::Query(summary), .. } => {
            estimate_size(event) + summary.verdict.len() + summary.values.iter().map(Vec::len).sum::<usize>()
        }
        RecordingEntry::Event { event, .. } => estimate_size(event),
        RecordingEntry::Result(result) => size_of::<RecordingEntry>() + result.answer.text.len(),
        RecordingEntry::Snapshot(_) => 0,
    }
}

/// Returns the approximate size of an event in bytes.
fn estimate_size(event: &Event) -> usize {
    let heap_bytes = match event {
        Event::Node(NodeEvent::Rpc(Rpc { phase, key, .. })) => {
            let peer_count = if let Phase::Answered { closer, .. } = phase { closer.len() } else { 1 };
            ITEM_BYTES * peer_count + key.as_ref().map_or(0, |key| key.bytes().len())
        }
        Event::Node(NodeEvent::RecordStored(record)) => {
            3 * ITEM_BYTES + record.key.bytes().len() + record.value.as_ref().map_or(0, Vec::len)
        }
        Event::Node(NodeEvent::ProviderAdded(record)) => 3 * ITEM_BYTES + record.key.bytes().len(),
        Event::Node(NodeEvent::PeerDiscovered { addresses, .. }) => ITEM_BYTES * addresses.len(),
        Event::Node(NodeEvent::Identified { protocols, addresses, .. }) => {
            ITEM_BYTES * (1 + protocols.len() + addresses.len())
        }
        Event::Node(NodeEvent::RoutingTable { buckets }) => {
            buckets.iter().map(|bucket| ITEM_BYTES * (1 + bucket.entries.len())).sum()
        }
        Event::Node(NodeEvent::QueryStarted { key, known, .. }) => {
            key.bytes().len() + ITEM_BYTES * known.as_ref().map_or(0, Vec::len)
        }
        Event::Node(NodeEvent::QueryFinished { outcome, .. }) => {
            // The estimate includes the derived data.
            ITEM_BYTES * (4 + 2 * outcome.closest.len() + outcome.unconfirmed.len())
        }
        Event::ValueReceived(arrival) => 3 * ITEM_BYTES + arrival.key.bytes().len(),
        Event::ValueDelivered(receipt) => 3 * ITEM_BYTES + receipt.key.bytes().len(),
        Event::WatchStarted { key } => key.bytes().len(),
        Event::PeerAddresses { addresses, .. } => 2 * ITEM_BYTES * addresses.len(),
        Event::StoreChecked { checks, .. } => ITEM_BYTES * checks.len(),
        Event::Node(NodeEvent::RecordFound { value, .. }) => value.len(),
        Event::Truth { truth, .. } => ITEM_BYTES * (truth.closest.len() + truth.holders.len() + truth.guests.len()),
        Event::Mdns(report) => {
            ITEM_BYTES * (report.interfaces.len() + report.announcements.len() + report.ignored.len())
        }
        Event::RemoteTable(table) => table.entries().map(|entry| ITEM_BYTES * (1 + entry.addresses.len())).sum(),
        Event::Copies { copies, .. } => {
            let providers: usize = copies.closest.iter().map(|copy| copy.providers.len()).sum();
            let values: usize = copies.closest.iter().filter_map(|copy| copy.value.as_ref()).map(Vec::len).sum();
            let addresses: usize = copies.checks.iter().map(|check| 2 * (1 + check.addresses.len())).sum();
            ITEM_BYTES * (copies.closest.len() + copies.providers.len() + providers + addresses) + values
        }
        Event::Crawled(found) => ITEM_BYTES * (2 + found.protocols.len() + found.table.as_ref().map_or(0, Vec::len)),
        Event::TrueTable { entries, .. } => ITEM_BYTES * entries.len(),
        Event::NetworkStarted(started) => ITEM_BYTES * started.peers.len(),
        Event::KeyReport(report) => {
            ITEM_BYTES * (report.providers.len() + report.closer.len()) + report.value.as_ref().map_or(0, Vec::len)
        }
        Event::Command { line, .. } => line.len(),
        Event::CommandFinished { answer, .. } => answer.text.len(),
        _ => ITEM_BYTES,
    };
    size_of::<RecordingEntry>() + heap_bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        dht::{Key, StoredRecord},
        event::CommandId,
    };

    fn test_peer() -> PeerId {
        PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash")
    }

    fn push(recent: &mut RecentEvents, at: Timestamp, event: Event) {
        recent.push(RecordingEntry::Event { peer: test_peer(), at, event, derived: Derived::Nothing });
    }

    /// Pushes one command per second, using the second as its ID.
    fn push_commands(recent: &mut RecentEvents, seconds: std::ops::Range<u64>, line: &str) {
        let peer = test_peer();
        for second in seconds {
            let at = Timestamp(second * 1_000_000);
            if recent.needs_new_segment(at) {
                recent.start_segment(peer, at, vec![Event::Paused]);
            }
            push(recent, at, Event::Command { command_id: CommandId(second), line: line.to_owned() });
        }
    }

    fn command_ids(entries: &[RecordingEntry]) -> Vec<u64> {
        entries
            .iter()
            .filter_map(|entry| match entry {
                RecordingEntry::Event { event: Event::Command { command_id, .. }, .. } => Some(command_id.0),
                _ => None,
            })
            .collect()
    }

    #[test]
    fn recent_events_follow_snapshot() {
        let mut recent = RecentEvents::default();
        assert!(recent.since(Timestamp(0)).is_empty());

        push_commands(&mut recent, 0..1_000, "get a");
        let entries = recent.since(Timestamp(0));
        assert!(matches!(entries[0], RecordingEntry::Event { event: Event::Paused, .. }));

        let retained = command_ids(&entries);
        let oldest = retained[0];
        assert!(oldest <= 1_000 - RETENTION_PERIOD.as_secs(), "too little is retained: starts at {oldest} s");
        assert!(oldest > 1_000 - 2 * RETENTION_PERIOD.as_secs(), "too much is retained: starts at {oldest} s");
        assert_eq!(retained, (oldest..1_000).collect::<Vec<_>>());

        let first = command_ids(&recent.since(Timestamp(990 * 1_000_000)))[0];
        assert!(first <= 990, "too little is returned: starts at {first} s");
        assert!(first > 990 - 2 * MAX_SEGMENT_DURATION.as_secs(), "too much is returned: starts at {first} s");
    }

    #[test]
    fn large_snapshot_does_not_start_more_segments() {
        let peer = test_peer();
        let large_snapshot = || vec![Event::Command { command_id: CommandId(0), line: "x".repeat(MAX_BYTES) }];
        let mut recent = RecentEvents::default();
        let mut segments_started = 0;

        for second in 0..100 {
            let at = Timestamp(second * 1_000_000);
            if recent.needs_new_segment(at) {
                segments_started += 1;
                recent.start_segment(peer, at, large_snapshot());
            }
            push(&mut recent, at, Event::Paused);
        }

        assert_eq!(segments_started, 2, "one snapshot per minute");
    }

    #[test]
    fn stored_values_count_toward_the_byte_limit() {
        const VALUE_BYTES: usize = 7_000;

        let record =
            StoredRecord { value: Some(vec![0; VALUE_BYTES]), ..StoredRecord::new(Key::new("k"), VALUE_BYTES) };
        let now = Timestamp::default();
        let mut recent = RecentEvents::default();
        for _ in 0..5_000 {
            if recent.needs_new_segment(now) {
                recent.start_segment(test_peer(), now, Vec::new());
            }
            push(&mut recent, now, NodeEvent::RecordStored(Box::new(record.clone())).into());
        }

        let retained_bytes = recent.since(now).len() * VALUE_BYTES;
        assert!(retained_bytes <= MAX_BYTES, "{retained_bytes} bytes are retained");
    }

    #[test]
    fn retained_events_stay_within_byte_limit() {
        let mut recent = RecentEvents::default();
        push_commands(&mut recent, 0..2_000, &"x".repeat(64 * 1024));

        let total_bytes = recent.total_bytes();
        assert!(total_bytes <= MAX_BYTES + MAX_SEGMENT_BYTES, "{total_bytes} bytes are retained");
        let retained = command_ids(&recent.since(Timestamp(0)));
        assert!(retained.ends_with(&[1_998, 1_999]), "the newest events are missing: {retained:?}");
    }
}
