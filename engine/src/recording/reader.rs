//! Reads the events of a recording in order, with their times since its beginning, and what cannot be decoded.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read},
    sync::{Arc, mpsc::sync_channel},
    thread,
};

use super::{
    line::{self, VERSION},
    source::{CHUNK, MAX_LINE, Offset, after_zeros, unmarked},
};
use crate::dht::{Event, NodeEvent, Timestamp, system, times};

/// A batch that is read ahead has at most this many events and bytes. This many batches may be queued.
const BATCH: usize = 256;
const BATCH_BYTES: u64 = 256 * 1024;
const BATCHES: usize = 4;

/// Microseconds by which a line may be earlier than the one before it: two nodes that report at the same time read the
/// clock before their events are put in order.
const SLACK: u64 = 1_000_000;

/// A position from which reading can continue.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct ReaderPosition {
    /// The start of a line, in bytes.
    offset: u64,
    /// The number of lines before it.
    lines: u64,
    /// The latest time before it.
    latest: u64,
    /// Added to all times: each session in a file begins at zero.
    base: u64,
}

impl ReaderPosition {
    /// Returns the number of the line that begins here.
    pub(super) fn line(self) -> u64 {
        self.lines + 1
    }
}

/// An item of a recording.
pub(super) struct Next {
    pub(super) what: ReadItem,
    /// The position of its line.
    pub(super) place: ReaderPosition,
}

#[expect(clippy::large_enum_variant, reason = "nearly all are events")]
pub(super) enum ReadItem {
    Event(Event, Timestamp),
    /// This line cannot be decoded, or not completely, as this message says.
    Flawed(u64, String),
    /// This line has an event with this unknown name.
    Unknown(u64, String),
}

/// Reads a recording from any position.
pub(super) struct Reader<R = Offset> {
    from: BufReader<R>,
    /// The position of the next line.
    place: ReaderPosition,
    /// That line, as far as it was read.
    line: Vec<u8>,
    /// Returned after the last event.
    remark: Option<ReadItem>,
    /// Whether the last line may still be written, so that it counts only with its ending.
    is_growing: bool,
    /// Whether nothing more can be read.
    is_over: bool,
}

impl Reader {
    /// Reads a file. If it grows, another process still writes to it: after its end, more may follow.
    pub(super) fn new(file: &Arc<File>, is_growing: bool) -> Self {
        Self { is_growing, ..Self::of(Offset::start(Arc::clone(file))) }
    }

    /// Continues at another position.
    pub(super) fn go(&mut self, place: ReaderPosition) {
        let from = Offset::at(Arc::clone(&self.from.get_ref().file), place.offset);
        *self = Self { place, is_growing: self.is_growing, ..Self::of(from) };
    }

    pub(super) fn offset(&self) -> u64 {
        self.place.offset
    }
}

impl<R: Read> Reader<R> {
    /// Reads something that can be read only once.
    pub(super) fn of(from: R) -> Self {
        let from = BufReader::with_capacity(CHUNK, from);
        Self {
            from,
            place: ReaderPosition::default(),
            line: Vec::new(),
            remark: None,
            is_growing: false,
            is_over: false,
        }
    }

    /// Returns the next item, unless the next line has none.
    fn next_line(&mut self) -> Option<Next> {
        let place = self.place;
        let what = self.remark.take().or_else(|| {
            self.read().unwrap_or_else(|error| {
                self.line.clear();
                self.is_over = true;
                Some(ReadItem::Flawed(
                    place.line(),
                    format!("line {} cannot be read: {}", place.line(), system(&error)),
                ))
            })
        })?;
        Some(Next { what, place })
    }

    /// Reads a line. Returns `None` if it has no event of its own.
    fn read(&mut self) -> io::Result<Option<ReadItem>> {
        let left = MAX_LINE - self.line.len() as u64;
        self.from.by_ref().take(left).read_until(b'\n', &mut self.line)?;
        let (number, length, is_whole) = (self.place.line(), self.line.len() as u64, self.line.ends_with(b"\n"));
        let is_long = !is_whole && length == MAX_LINE;
        if length == 0 || self.is_growing && !is_whole && !is_long {
            self.is_over = true; // until it is asked again, if the file grows
            return Ok(None);
        }
        self.place.offset += length;
        self.place.lines += 1;
        if is_long {
            self.line = Vec::new(); // frees its memory
            self.place.offset += self.from.skip_until(b'\n')? as u64;
            let text = format!("line {number} skipped: longer than {} MiB", MAX_LINE / 1024 / 1024);
            return Ok(Some(ReadItem::Flawed(number, text)));
        }
        let item = self.decode(number, is_whole);
        self.line.clear();
        Ok(item)
    }

    /// Decodes the line that was read. Only the last one may lack its ending.
    fn decode(&mut self, number: u64, is_whole: bool) -> Option<ReadItem> {
        let flawed = |what: String| Some(ReadItem::Flawed(number, format!("line {number}{what}")));
        let line = unmarked(&self.line);
        let rest = if is_whole { after_zeros(line) } else { line };
        let zeros = line.len() - rest.len();
        let read = if is_whole && rest.trim_ascii().is_empty() { None } else { Some(line::read(rest)) };
        if zeros > 0 && !matches!(read, Some(Err(_))) {
            self.remark = flawed(format!(": {} skipped before it, as after a power cut", times(zeros, "zero")));
        }
        let (at, event) = match read? {
            Ok(line::Read::Event(at, event)) => (at, event),
            Ok(line::Read::Later(at, event, version)) => {
                self.remark = flawed(format!(
                    ": written by a newer kadscope (format version {version}, but this one reads {VERSION}): unknown \
                     parts are skipped"
                ));
                (at, event)
            }
            Ok(line::Read::Partial(at, event, fault)) => {
                self.remark = flawed(format!(": {fault}"));
                (at, event)
            }
            Ok(line::Read::Derived) => return None,
            Ok(line::Read::Unknown(name)) => return Some(ReadItem::Unknown(number, name)),
            Err(fault) if is_whole => return flawed(format!(": {fault}")),
            Err(_) => return flawed(" is cut off: the recording ends here".to_owned()),
        };
        Some(self.timed(event, at))
    }

    /// Returns an event with its time since the beginning of the recording.
    fn timed(&mut self, event: Event, at: Timestamp) -> ReadItem {
        let ReaderPosition { latest, base, .. } = &mut self.place;
        if matches!(event, Event::Node(NodeEvent::Session(_))) && at.0.saturating_add(*base + SLACK) < *latest {
            *base = *latest; // another session starts
        }
        let at = at.0.saturating_add(*base);
        *latest = at.max(*latest);
        ReadItem::Event(event, Timestamp(at))
    }
}

impl<R: Read> Iterator for Reader<R> {
    type Item = Next;

    fn next(&mut self) -> Option<Next> {
        self.is_over &= !self.is_growing;
        while !self.is_over {
            let next = self.next_line();
            if next.is_some() {
                return next;
            }
        }
        None
    }
}

/// Reads a recording to its end on a separate thread, a little ahead of the returned iterator.
///
/// # Errors
/// Returns why the thread cannot be started.
pub(super) fn ahead<R: Read + Send + 'static>(mut reader: Reader<R>) -> io::Result<impl Iterator<Item = Next> + Send> {
    let (batches, read) = sync_channel::<Vec<Next>>(BATCHES);
    thread::Builder::new().name("reader".to_owned()).spawn(move || {
        loop {
            let (mut batch, from) = (Vec::with_capacity(BATCH), reader.place.offset);
            batch.extend(reader.next());
            while batch.len() < BATCH
                && reader.place.offset - from < BATCH_BYTES
                && !reader.is_over
                && reader.from.buffer().contains(&b'\n')
            // a pipe may have no more for a while
            {
                batch.extend(reader.next_line());
            }
            if batch.is_empty() || batches.send(batch).is_err() {
                return; // the recording has ended, or the receiver is gone
            }
        }
    })?;
    Ok(read.into_iter().flatten())
}
