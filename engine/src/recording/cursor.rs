//! A position in a recording, together with the state that the preceding events have built up.

use std::{collections::BTreeSet, time::SystemTime};

use super::reader::{PositionedItem, ReadItem, Reader, ReaderPosition, RecordedEvent};
use crate::{dht::Timestamp, event::Event};

/// Limit on the distinct unknown events that are reported. Further reports would only be noise.
const MAX_REPORTED_UNKNOWN_EVENTS: usize = 20;
/// The name of an unknown event is truncated to this many characters.
const MAX_EVENT_NAME_CHARS: usize = 40;

/// A state that is built up by applying the events of a recording.
pub trait Replayable: Clone + Send + Sync + 'static {
    /// Applies an event, and returns the milestones that it reaches.
    fn apply(&mut self, event: Event, at: Timestamp) -> Milestone;

    /// Returns `true` if `event` is the first of the events that one key press of a presenter causes.
    fn is_before_press(&self, _event: &Event) -> bool {
        false
    }

    /// Returns the number of items that a clone has to copy.
    fn item_count(&self) -> usize {
        0
    }

    /// Reports a part of the recording that cannot be read.
    fn add_notice(&mut self, text: String, at: Timestamp);
}

/// The notable things that happen at one event of a recording. Playback can stop at any of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "an event can reach several milestones at once")]
pub struct Milestone {
    /// A query starts.
    pub query_started: bool,
    /// A lookup reaches its next round or its end, or a caption changes.
    pub round_ended: bool,
    /// All events that one key press of a presenter causes have been applied.
    pub key_press_ended: bool,
    /// A query fails.
    pub query_failed: bool,
    /// A peer becomes unreachable.
    pub peer_lost: bool,
    /// A command changes the demo network, as `kill` and `partition` do.
    pub network_changed: bool,
    /// The wall-clock time, if a run starts or the system clock is adjusted at this event.
    pub wall_clock: Option<SystemTime>,
}

/// A saved position in a recording, from which a cursor can resume.
#[derive(Clone)]
pub(super) struct Checkpoint<S> {
    pub(super) events_applied: u64,
    /// The latest timestamp among the applied events.
    pub(super) time: Timestamp,
    pub(super) state: S,
    /// The position of the line with the next event, or `None` at the end of the recording.
    next_line: Option<ReaderPosition>,
    /// The names of the unknown events that have already been reported.
    reported_unknown_events: BTreeSet<String>,
}

/// Steps through a recording, and applies each event to a state.
pub(super) struct Cursor<S, R = Reader> {
    reader: R,
    pub(super) current: Checkpoint<S>,
    /// The event that the next step applies.
    next_event: Option<RecordedEvent>,
}

impl<S: Replayable, R: Iterator<Item = PositionedItem>> Cursor<S, R> {
    pub(super) fn new(reader: R, initial_state: S) -> Self {
        let current = Checkpoint {
            events_applied: 0,
            time: Timestamp::default(),
            state: initial_state,
            next_line: None,
            reported_unknown_events: BTreeSet::new(),
        };
        let mut cursor = Self { reader, current, next_event: None };
        cursor.read_next_event();
        cursor
    }

    pub(super) fn next_event_time(&self) -> Option<Timestamp> {
        self.next_event.as_ref().map(|next| next.at)
    }

    /// Checks for newly appended events if the cursor is at the end of a growing file.
    pub(super) fn poll_new_events(&mut self) {
        if self.next_event.is_none() {
            self.read_next_event();
        }
    }

    /// Applies the next event and returns its milestones, or returns `None` at the end of the recording.
    pub(super) fn step(&mut self) -> Option<Milestone> {
        let RecordedEvent { event, at, .. } = self.next_event.take()?;
        self.current.time = self.current.time.max(at);
        self.current.events_applied += 1;
        let mut milestone = self.current.state.apply(event, at);

        // The effects of a key press end where those of the next one start, or where the recording ends.
        self.read_next_event();
        milestone.key_press_ended |=
            self.next_event.as_ref().is_none_or(|next| self.current.state.is_before_press(&next.event));
        Some(milestone)
    }

    /// Reads up to the next event, and reports any problems on the way as notices.
    fn read_next_event(&mut self) {
        while let Some(PositionedItem { item, position }) = self.reader.next() {
            match item {
                ReadItem::Event(event) => {
                    self.current.next_line = Some(position);
                    self.next_event = Some(event);
                    return;
                }
                ReadItem::Problem(problem) => self.current.state.add_notice(problem.message, self.current.time),
                ReadItem::UnknownEvent { line_number, name } => self.report_unknown_event(line_number, &name),
            }
        }
        self.current.next_line = None;
    }

    /// Reports an unknown event, but only the first time that its name occurs.
    fn report_unknown_event(&mut self, line_number: u64, name: &str) {
        let reported = &mut self.current.reported_unknown_events;
        if reported.len() >= MAX_REPORTED_UNKNOWN_EVENTS {
            return;
        }

        let name: String = name.chars().take(MAX_EVENT_NAME_CHARS).collect();
        if reported.insert(name.clone()) {
            let message = format!("line {line_number} skipped: unknown event {name:?}");
            self.current.state.add_notice(message, self.current.time);
        }
    }
}

impl<S: Replayable> Cursor<S> {
    /// Returns where the line of the next event begins, or else the end of what has been read.
    pub(super) fn applied_bytes(&self) -> u64 {
        self.current.next_line.map_or_else(|| self.byte_offset(), |position| position.byte_offset)
    }

    /// Returns how many bytes of the file have been read.
    pub(super) fn byte_offset(&self) -> u64 {
        self.reader.byte_offset()
    }

    /// Moves the cursor to a saved position.
    pub(super) fn restore(&mut self, checkpoint: Checkpoint<S>) {
        self.current = checkpoint;
        self.next_event = None;
        if let Some(position) = self.current.next_line {
            self.reader.seek(position);
            self.read_next_event();
        }
    }
}
