//! Reads the lines of a recording in order, and yields their events and any problems with them.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, BufRead as _, BufReader, Read},
    sync::{Arc, mpsc::sync_channel},
    thread,
    time::SystemTime,
};

use super::{
    line::{self, DecodeError, Decoded, DecodedLine, Decoder, VERSION},
    source::{MAX_EVENT_LINE_BYTES, OffsetReader, READ_BUFFER_BYTES, strip_bom, strip_leading_zeros},
};
use crate::{
    dht::{NodeEvent, QueryId, Timestamp},
    event::Event,
    format::{describe_io_error, pluralize},
};

/// Limit on the items in one batch of [`read_ahead`].
const MAX_BATCH_ITEMS: usize = 256;
/// Limit on the input bytes in one batch of [`read_ahead`].
const MAX_BATCH_BYTES: u64 = 256 * 1024;
/// The number of batches that [`read_ahead`] may be ahead of its consumer.
const MAX_QUEUED_BATCHES: usize = 4;

/// How much earlier than its predecessor a line may be within one session.
///
/// Two nodes that report at the same time each read the clock before their events are put in order.
const MAX_REORDERING_MICROS: u64 = 1_000_000;

/// A position at the start of a line, from which reading can resume.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct ReaderPosition {
    pub(super) byte_offset: u64,
    lines_read: u64,
    /// The latest timestamp before this position.
    latest_micros: u64,
    /// The offset that is added to all timestamps, because each session in a file starts at zero.
    session_start_micros: u64,
    /// When the latest session has started, if it has said so.
    session_started: Option<SystemTime>,
    decoder: Decoder,
}

impl ReaderPosition {
    /// Returns the one-based number of the line that starts here.
    pub(super) fn line_number(self) -> u64 {
        self.lines_read + 1
    }

    /// Converts the session-relative time of an event into the time since the start of the recording. After a
    /// restart, this also corrects the uptime in the session event.
    fn rebase_timestamp(&mut self, event: &mut Event, at: Timestamp) -> Timestamp {
        let is_session_event = matches!(event, Event::Node(NodeEvent::Session(_)));
        let latest_plausible = at.0.saturating_add(self.session_start_micros).saturating_add(MAX_REORDERING_MICROS);
        // A run may be shorter than the reordering that is allowed for, so its start time counts too.
        let started = if let Event::Node(NodeEvent::Session(session)) = event { session.started } else { None };
        let is_restart = self.session_started.zip(started).is_some_and(|(before, now)| before != now);
        self.session_started = started.or(self.session_started);
        let has_gone_back = at.0.saturating_add(self.session_start_micros) < self.latest_micros;
        if (is_restart && has_gone_back) || (is_session_event && latest_plausible < self.latest_micros) {
            // The clock has jumped back, so another session starts here.
            self.session_start_micros = self.latest_micros;
        }
        if is_restart {
            set_uptime(event, at);
        }

        let micros = at.0.saturating_add(self.session_start_micros);
        self.latest_micros = self.latest_micros.max(micros);
        Timestamp(micros)
    }
}

/// Sets a session event's uptime to `at`, the time since its run began, from which the time of day is calculated. The
/// recorded uptime leaves out the time that the node took to start.
fn set_uptime(event: &mut Event, at: Timestamp) {
    if let Event::Node(NodeEvent::Session(session)) = event
        && session.program.is_none()
        && !session.is_demo()
    {
        session.up = session.up.map(|_| at.since(Timestamp::default()));
    }
}

/// An item of a recording, with the position at which it was read.
pub(super) struct PositionedItem {
    pub(super) item: ReadItem,
    pub(super) position: ReaderPosition,
}

/// An event that was read from a recording.
pub struct RecordedEvent {
    pub event: Event,
    pub at: Timestamp,
    /// Whether an invalid field was dropped. If so, a [`ProblemKind::InvalidField`] follows.
    pub is_partial: bool,
}

/// Something that is wrong with a line of a recording.
pub struct Problem {
    pub kind: ProblemKind,
    /// The description, which starts with the line number.
    pub message: String,
}

impl Problem {
    fn new(kind: ProblemKind, line_number: u64, detail: &str) -> Self {
        Self { kind, message: format!("line {line_number}: {detail}") }
    }

    /// Creates the problem for a line of which nothing can be read.
    fn lost_line(message: String) -> Self {
        Self { kind: ProblemKind::Unreadable { query: None }, message }
    }
}

/// How a problem affects the events of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProblemKind {
    /// The line was skipped. `query` is the query that it belongs to, if that is known.
    Unreadable { query: Option<QueryId> },
    /// The preceding event lacks a field that could not be read.
    InvalidField,
    /// From here to the end of the session, peers or keys may be at the wrong position.
    UnclearPosition,
    /// The session was written in a newer version of the format.
    NewerVersion,
}

/// An event of a recording, or a problem with one of its lines.
#[expect(clippy::large_enum_variant, reason = "nearly all items are events")]
pub enum ReadItem {
    Event(RecordedEvent),
    Problem(Problem),
    /// A line with an event that this version does not know.
    UnknownEvent {
        line_number: u64,
        name: String,
    },
}

/// An iterator over the items of a recording. If it reads from a file, it can also seek.
pub(super) struct Reader<R = OffsetReader> {
    input: BufReader<R>,
    /// The position of the next line.
    position: ReaderPosition,
    /// The part of the next line that has been read so far.
    line: Vec<u8>,
    /// Problems with the previous line, which are yielded after the event of that line.
    pending_problems: VecDeque<Problem>,
    /// Whether another process is still appending. If so, a line is only decoded once its newline has arrived.
    is_growing: bool,
    /// Whether the end of the input or a read error has been reached.
    is_exhausted: bool,
}

impl Reader {
    /// Creates a reader for a complete file.
    pub(super) fn from_file(file: &Arc<File>) -> Self {
        Self::new(OffsetReader::new(Arc::clone(file)))
    }

    /// Creates a reader for a file that another process is still writing. It may yield more items after `None`.
    pub(super) fn from_growing_file(file: &Arc<File>) -> Self {
        Self { is_growing: true, ..Self::from_file(file) }
    }

    pub(super) fn seek(&mut self, position: ReaderPosition) {
        let file = Arc::clone(&self.input.get_ref().file);
        let input = OffsetReader::with_offset(file, position.byte_offset);
        *self = Self { position, is_growing: self.is_growing, ..Self::new(input) };
    }

    pub(super) fn byte_offset(&self) -> u64 {
        self.position.byte_offset
    }
}

impl<R: Read> Reader<R> {
    pub(super) fn new(input: R) -> Self {
        Self {
            input: BufReader::with_capacity(READ_BUFFER_BYTES, input),
            position: ReaderPosition::default(),
            line: Vec::new(),
            pending_problems: VecDeque::new(),
            is_growing: false,
            is_exhausted: false,
        }
    }

    /// Advances by at most one line, and returns `None` if that line yields no item.
    fn advance(&mut self) -> Option<PositionedItem> {
        let position = self.position;
        if let Some(problem) = self.pending_problems.pop_front() {
            return Some(PositionedItem { item: ReadItem::Problem(problem), position });
        }

        let item = match self.read_line() {
            Ok(item) => item?,
            Err(error) => {
                self.line.clear();
                self.is_exhausted = true;
                let message = format!("line {} cannot be read: {}", position.line_number(), describe_io_error(&error));
                ReadItem::Problem(Problem::lost_line(message))
            }
        };
        Some(PositionedItem { item, position })
    }

    /// Reads and decodes one line. Returns `None` if there is no complete line, or if it yields no item.
    fn read_line(&mut self) -> io::Result<Option<ReadItem>> {
        let limit = MAX_EVENT_LINE_BYTES - self.line.len() as u64;
        self.input.by_ref().take(limit).read_until(b'\n', &mut self.line)?;

        let length = self.line.len() as u64;
        let has_newline = self.line.ends_with(b"\n");
        let is_too_long = !has_newline && length == MAX_EVENT_LINE_BYTES;
        let is_still_being_written = self.is_growing && !has_newline && !is_too_long;
        if length == 0 || is_still_being_written {
            self.is_exhausted = true;
            return Ok(None);
        }

        let line_number = self.position.line_number();
        self.position.byte_offset += length;
        self.position.lines_read += 1;

        if is_too_long {
            // Unlike `clear`, this frees the oversized buffer.
            self.line = Vec::new();
            // A pipe or a device may never end. Before its first event, there is no reason to wait long.
            let max_skipped = MAX_EVENT_LINE_BYTES * if line_number == 1 { 3 } else { 511 };
            let skipped = self.input.by_ref().take(max_skipped).skip_until(b'\n')? as u64;
            if skipped == max_skipped {
                let limit = (MAX_EVENT_LINE_BYTES + skipped) / 1024 / 1024;
                return Err(io::Error::other(format!("it is longer than {limit} MiB")));
            }
            self.position.byte_offset += skipped;
            let message = format!("line {line_number} skipped: longer than {} MiB", MAX_EVENT_LINE_BYTES / 1024 / 1024);
            return Ok(Some(ReadItem::Problem(Problem::lost_line(message))));
        }

        let item = self.decode_line(line_number);
        self.line.clear();
        Ok(item)
    }

    /// Decodes the buffered line. Only the last line of a recording may lack its newline.
    fn decode_line(&mut self, line_number: u64) -> Option<ReadItem> {
        let has_newline = self.line.ends_with(b"\n");
        let line = strip_bom(&self.line);
        let content = if has_newline { strip_leading_zeros(line) } else { line };
        let is_blank = has_newline && content.trim_ascii().is_empty();
        let decoded = if is_blank { None } else { Some(self.position.decoder.decode(content)) };

        let zero_count = line.len() - content.len();
        if zero_count > 0 && !matches!(decoded, Some(Err(_))) {
            let detail = format!(
                "skipped {} at the start of the line, possibly left by a power failure",
                pluralize(zero_count, "zero")
            );
            let kind = ProblemKind::Unreadable { query: None };
            self.pending_problems.push_back(Problem::new(kind, line_number, &detail));
        }

        match decoded? {
            Ok(decoded) => self.accept_line(decoded, line_number),
            Err(error) if has_newline || error == DecodeError::NotOneObject => {
                let kind = ProblemKind::Unreadable { query: line::find_query_id(content) };
                Some(ReadItem::Problem(Problem::new(kind, line_number, &error.to_string())))
            }
            Err(_) => {
                let message = format!("line {line_number} is truncated; the recording ends here");
                Some(ReadItem::Problem(Problem::lost_line(message)))
            }
        }
    }

    /// Returns the item for a decoded line, and queues any problems with it.
    fn accept_line(&mut self, decoded: Decoded, line_number: u64) -> Option<ReadItem> {
        if let Some(error) = decoded.position_error {
            self.defer_problem(ProblemKind::UnclearPosition, line_number, &error.to_string());
        }

        let is_partial = matches!(decoded.line, DecodedLine::Partial(..));
        let (at, mut event) = match decoded.line {
            DecodedLine::Event(at, event) => (at, event),
            DecodedLine::NewerVersion(at, event, version) => {
                let detail = format!(
                    "written by a newer kadscope (format version {version}; this build supports {VERSION}), so \
                     unknown data is skipped"
                );
                self.defer_problem(ProblemKind::NewerVersion, line_number, &detail);
                (at, event)
            }
            DecodedLine::Partial(at, event, error) => {
                self.defer_problem(ProblemKind::InvalidField, line_number, &error.to_string());
                (at, event)
            }
            DecodedLine::Derived => return None,
            DecodedLine::Unknown(name) => return Some(ReadItem::UnknownEvent { line_number, name }),
        };

        let at = self.position.rebase_timestamp(&mut event, at);
        Some(ReadItem::Event(RecordedEvent { event, at, is_partial }))
    }

    fn defer_problem(&mut self, kind: ProblemKind, line_number: u64, detail: &str) {
        self.pending_problems.push_back(Problem::new(kind, line_number, detail));
    }

    /// Waits for one item, and then adds as many as are available without blocking. An empty batch marks the end.
    fn next_batch(&mut self) -> Vec<PositionedItem> {
        let start_offset = self.position.byte_offset;
        let mut batch = Vec::with_capacity(MAX_BATCH_ITEMS);
        batch.extend(self.next());

        while batch.len() < MAX_BATCH_ITEMS
            && self.position.byte_offset - start_offset < MAX_BATCH_BYTES
            && self.has_buffered_line()
        {
            batch.extend(self.advance());
        }
        batch
    }

    /// Returns `true` if a line can be read without blocking. A pipe may have no further data for a long time.
    fn has_buffered_line(&self) -> bool {
        !self.is_exhausted && self.input.buffer().contains(&b'\n')
    }
}

impl<R: Read> Iterator for Reader<R> {
    type Item = PositionedItem;

    fn next(&mut self) -> Option<PositionedItem> {
        // More lines may have been appended since the last call.
        if self.is_growing {
            self.is_exhausted = false;
        }

        while !self.is_exhausted {
            if let Some(item) = self.advance() {
                return Some(item);
            }
        }
        None
    }
}

/// Moves `reader` to a background thread, which stays a few batches ahead of the returned iterator.
///
/// # Errors
/// Returns an error if the thread cannot be spawned.
pub(super) fn read_ahead<R: Read + Send + 'static>(
    mut reader: Reader<R>,
) -> io::Result<impl Iterator<Item = PositionedItem> + Send> {
    let (sender, receiver) = sync_channel(MAX_QUEUED_BATCHES);
    thread::Builder::new().name("reader".to_owned()).spawn(move || {
        loop {
            let batch = reader.next_batch();
            if batch.is_empty() || sender.send(batch).is_err() {
                // Either the recording has ended or the iterator was dropped.
                return;
            }
        }
    })?;
    Ok(receiver.into_iter().flatten())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::dht::{PeerId, SessionInfo};

    fn session_started_at(seconds: u64) -> Event {
        let started = Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        NodeEvent::Session(SessionInfo { started, ..SessionInfo::new(PeerId::random()) }).into()
    }

    #[test]
    fn run_continues_the_timeline_however_short_the_one_before_was() {
        for length in [Timestamp(300_000), Timestamp(5_000_000)] {
            let mut position = ReaderPosition::default();
            position.rebase_timestamp(&mut session_started_at(10), length);
            assert_eq!(position.rebase_timestamp(&mut session_started_at(20), Timestamp(7)), Timestamp(length.0 + 7));
        }
    }

    #[test]
    fn session_event_that_is_slightly_out_of_order_starts_no_run() {
        let mut position = ReaderPosition::default();
        position.rebase_timestamp(&mut session_started_at(10), Timestamp(300_000));
        assert_eq!(position.rebase_timestamp(&mut session_started_at(10), Timestamp(299_000)), Timestamp(299_000));
    }
}
