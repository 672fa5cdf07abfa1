//! A position in a recording: the past up to there, and the next event.

use std::{collections::BTreeSet, time::SystemTime};

use super::reader::{Next, ReadItem, Reader, ReaderPosition};
use crate::dht::{Event, Timestamp};

/// Unknown event names to report. More would be noise.
const MAX_UNKNOWN: usize = 20;
/// Characters to report of such a name.
const MAX_NAME: usize = 40;

/// What the events of a recording build up.
pub trait Replayable: Clone + Send + Sync + 'static {
    /// Applies an event. Returns what kind of moment it is.
    fn apply(&mut self, event: Event, at: Timestamp) -> Milestone;

    /// Returns whether a presenter acts here: this event begins what one press of a key does.
    fn is_before_press(&self, _event: &Event) -> bool {
        false
    }

    /// Reports a part of the recording that cannot be read.
    fn add_notice(&mut self, text: String, at: Timestamp);
}

/// What happens at a moment of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "a moment can be several")]
pub struct Milestone {
    /// A query begins.
    pub query: bool,
    /// A lookup reaches its next round or its end, or a caption changes: a viewer may want to stop here.
    pub round: bool,
    /// Everything has happened that one press of a presenter's key does.
    pub press: bool,
    /// A query failed.
    pub failure: bool,
    /// A peer becomes unreachable.
    pub loss: bool,
    /// The time of day, if a run begins or the clock is set.
    pub clock: Option<SystemTime>,
}

/// A position in a recording to which the cursor can return.
#[derive(Clone)]
pub(super) struct Frame<W> {
    /// The number of events before it.
    pub(super) events: u64,
    /// The time of the last of them.
    pub(super) at: Timestamp,
    /// The start of the next event's line; `None` at the end.
    next: Option<ReaderPosition>,
    /// The names of unknown events that were already reported.
    unknown: BTreeSet<String>,
    pub(super) past: W,
}

/// A moving position in a recording.
pub(super) struct Cursor<W, R = Reader> {
    reader: R,
    pub(super) here: Frame<W>,
    /// The next event.
    next: Option<(Event, Timestamp)>,
}

impl<W: Replayable, R: Iterator<Item = Next>> Cursor<W, R> {
    pub(super) fn new(reader: R, past: W) -> Self {
        let here = Frame { events: 0, at: Timestamp::default(), next: None, unknown: BTreeSet::new(), past };
        let mut cursor = Self { reader, here, next: None };
        cursor.look_ahead();
        cursor
    }

    /// Returns the time of the next event.
    pub(super) fn next_at(&self) -> Option<Timestamp> {
        self.next.as_ref().map(|(_, at)| *at)
    }

    /// At the end of a file that grows, looks for more.
    pub(super) fn look_again(&mut self) {
        if self.next.is_none() {
            self.look_ahead();
        }
    }

    /// Applies the next event. Returns what kind of moment it is; `None` at the end.
    pub(super) fn step(&mut self) -> Option<Milestone> {
        let (event, at) = self.next.take()?;
        self.here.at = self.here.at.max(at);
        self.here.events += 1;
        let moment = self.here.past.apply(event, at);
        self.look_ahead();
        let ends = self.next.as_ref().is_none_or(|(next, ..)| self.here.past.is_before_press(next));
        Some(Milestone { press: moment.press || ends, ..moment })
    }

    /// Reads up to the next event, and reports what cannot be decoded.
    fn look_ahead(&mut self) {
        while let Some(next) = self.reader.next() {
            match next.what {
                ReadItem::Event(event, at) => {
                    self.here.next = Some(next.place);
                    return self.next = Some((event, at));
                }
                ReadItem::Flawed(_, text) => self.here.past.add_notice(text, self.here.at),
                ReadItem::Unknown(line, name) => self.note_unknown(line, &name),
            }
        }
        self.here.next = None;
    }

    fn note_unknown(&mut self, line: u64, name: &str) {
        let name: String = name.chars().take(MAX_NAME).collect();
        if self.here.unknown.len() < MAX_UNKNOWN && self.here.unknown.insert(name.clone()) {
            self.here.past.add_notice(format!("line {line} skipped: unknown event {name:?}"), self.here.at);
        }
    }
}

impl<W: Replayable> Cursor<W> {
    /// Returns up to where the file was read, in bytes.
    pub(super) fn offset(&self) -> u64 {
        self.reader.offset()
    }

    /// Returns to a saved position.
    pub(super) fn go(&mut self, frame: Frame<W>) {
        self.here = frame;
        self.next = None;
        if let Some(place) = self.here.next {
            self.reader.go(place);
            self.look_ahead();
        }
    }
}
