//! Writes lines to a file or to standard output on a separate thread, so that reporting an event never blocks.
//!
//! Entries wait in a queue. If it is full, further ones are lost, which is reported.
//!
//! A file may be moved, emptied or full. Then the tape asks for a snapshot, and a new file begins with it.

use std::{
    collections::{HashMap, HashSet},
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{
    line::{Derived, Encoder},
    recorded_file::{Fate, RecordedFile},
};
use crate::dht::{Event, PeerId, StartedNodes, Timestamp, in_words};

/// Entries that may wait to be written: some seconds of a busy network.
const WAITING: usize = 32 * 1024;
/// Bytes to write at once.
const CHUNK: usize = 64 * 1024;
/// The longest time between two checks whether the file still exists.
const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long before a file is emptied it may have been copied. Events since then are written again.
const COPYING: Duration = Duration::from_secs(10);
/// The most nodes that start with a line each. In larger networks, a line has as many nodes.
const EACH_NAMED: usize = 10_000;
/// How often to check whether everything is written.
const POLL: Duration = Duration::from_millis(5);

/// An entry to write.
#[derive(Clone, PartialEq, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all are events")]
pub enum TapeEntry {
    /// An event of a node.
    Event {
        peer: PeerId,
        at: Timestamp,
        event: Event,
        /// What the state derives from it.
        derived: Derived,
    },
    /// A line, written unchanged.
    Text(String),
    /// What a new file begins with, if the old one was moved or emptied, or is full. Otherwise it is skipped.
    Snapshot(Beginning),
}

/// What lines begin with.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Beginning {
    pub entries: Vec<TapeEntry>,
    /// The demo nodes that ran before all of them.
    pub running: Vec<StartedNodes>,
}

impl Beginning {
    /// Returns its lines.
    pub fn text(self) -> String {
        let mut transcript = Transcript { ran_before: self.running, ..Transcript::default() };
        self.entries.into_iter().for_each(|entry| transcript.add(entry));
        String::from_utf8_lossy(&transcript.chunk).into_owned()
    }
}

/// What the writer reports: mostly why some entries are not written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WriteError {
    /// No program reads the output any longer.
    ReaderClosed,
    FileDeleted,
    /// Writing failed for this reason.
    Failed(String),
    /// This many entries came faster than they could be written.
    Overflow(u64),
    /// The file ended in this many damaged bytes, which were moved.
    Damaged(u64),
    /// The disk has no locks that would keep another recording out of the file.
    NoLocks,
    /// A [snapshot](TapeEntry::Snapshot) is needed, because a new file must begin. If the old one was emptied, the
    /// snapshot must be followed by all events after this time.
    NeedsSnapshot(Option<Timestamp>),
}

impl From<io::Error> for WriteError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::ReaderClosed,
            _ => Self::Failed(in_words(&error)),
        }
    }
}

/// The destination of the lines.
pub enum Out {
    Stream(Box<dyn Write + Send>),
    File(RecordedFile),
}

/// A thread that writes entries.
pub struct Tape {
    entries: SyncSender<TapeEntry>,
    count: Arc<Count>,
    /// Returns whether it has written all entries that were queued.
    thread: JoinHandle<bool>,
}

/// The progress of the thread.
#[derive(Default)]
struct Count {
    written: AtomicU64,
    lost: AtomicU64,
}

impl Tape {
    /// Starts to write. The writing thread calls `trouble` with each error.
    ///
    /// # Errors
    /// Returns why the thread cannot be started.
    pub fn new(out: Out, beginning: Beginning, trouble: impl Fn(WriteError) + Send + 'static) -> io::Result<Self> {
        let (entries, inbox) = sync_channel(WAITING);
        let count = Arc::new(Count::default());
        let writer = TapeWriter {
            out,
            count: Arc::clone(&count),
            transcript: Transcript::default(),
            written_until: Timestamp::default(),
            emptied_after: None,
            has_asked: false,
        };
        let thread = thread::Builder::new().name("tape".to_owned()).spawn(move || {
            let ended = writer.run(beginning, &inbox, &trouble);
            drop(inbox); // further entries are ignored
            ended.map_err(trouble).unwrap_or(false)
        })?;
        Ok(Self { entries, count, thread })
    }

    /// Queues an entry, without blocking. Returns whether it was queued: not if the writer is too slow, or has ended.
    pub fn write(&self, entry: TapeEntry) -> bool {
        let queued = self.entries.try_send(entry);
        if let Err(TrySendError::Full(_)) = queued {
            self.count.lost.fetch_add(1, Relaxed);
        }
        queued.is_ok()
    }

    /// Waits until everything is written, but gives up if nothing is written for `time_limit`. Returns the number of
    /// lines, or `None` if some are missing.
    pub fn close(self, time_limit: Duration) -> Option<u64> {
        let Self { entries, count, thread } = self;
        drop(entries);
        let is_whole = join_writer(thread, &count.written, time_limit)?.ok()? && count.lost.load(Relaxed) == 0;
        is_whole.then(|| count.written.load(Relaxed))
    }
}

/// Waits until a thread has ended, but gives up if `written` stays the same for `time_limit`.
pub(crate) fn join_writer<T>(
    thread: JoinHandle<T>,
    written: &AtomicU64,
    time_limit: Duration,
) -> Option<thread::Result<T>> {
    let (mut before, mut since) = (written.load(Relaxed), Instant::now());
    while !thread.is_finished() && since.elapsed() < time_limit {
        thread::sleep(POLL);
        let now = written.load(Relaxed);
        if std::mem::replace(&mut before, now) != now {
            since = Instant::now();
        }
    }
    thread.is_finished().then(|| thread.join())
}

/// Turns entries into lines, and keeps what the lines so far have said about demo nodes.
#[derive(Default)]
struct Transcript {
    encoder: Encoder,
    /// Encoded lines, and their number.
    chunk: Vec<u8>,
    lines: u64,
    /// The time of the last event.
    latest: Timestamp,
    /// The node that the lines are about.
    peer: Option<PeerId>,
    names: HashMap<PeerId, String>,
    /// The running nodes, according to the lines.
    running: HashSet<PeerId>,
    /// Nodes that ran before the first line, until a line says so.
    ran_before: Vec<StartedNodes>,
}

impl Transcript {
    fn add(&mut self, entry: TapeEntry) {
        match entry {
            TapeEntry::Event { peer, at, event, derived } => self.add_event(peer, at, event, &derived),
            TapeEntry::Text(text) => {
                self.chunk.extend_from_slice(text.as_bytes());
                self.chunk.push(b'\n');
                self.lines += 1;
            }
            TapeEntry::Snapshot(_) => {} // is none within another
        }
    }

    fn add_event(&mut self, peer: PeerId, at: Timestamp, event: Event, derived: &Derived) {
        if !self.note(&event) {
            return;
        }
        self.latest = at;
        if self.peer.replace(peer).is_some_and(|former| former != peer) && !matches!(event, Event::Looking { .. }) {
            let name = self.names.get(&peer).cloned().unwrap_or_default();
            self.encode(&Event::Looking { name, peer }, &Derived::Nothing); // a deselected node may still report events
        }
        let mut running = std::mem::take(&mut self.ran_before);
        match event {
            Event::NetworkStarted(started) => running.push(Arc::unwrap_or_clone(started)),
            event => self.encode(&event, derived),
        }
        for event in starts(&running) {
            self.note(&event);
            self.encode(&event, &Derived::Nothing);
        }
    }

    fn encode(&mut self, event: &Event, derived: &Derived) {
        self.chunk.extend_from_slice(self.encoder.lines(self.latest, event, derived));
        self.lines += 1;
    }

    /// Updates the demo nodes from an event. Returns whether it is new: when a recording begins, a node may be running
    /// whose start is only reported afterwards.
    fn note(&mut self, event: &Event) -> bool {
        match event {
            Event::Looking { name, peer } => _ = self.names.insert(*peer, name.clone()),
            Event::NodeStarted { name, peer } => {
                self.names.insert(*peer, name.clone());
                return self.running.insert(*peer);
            }
            Event::NodeStopped { peer, .. } => _ = self.running.remove(peer),
            _ => {}
        }
        true
    }
}

struct TapeWriter {
    out: Out,
    count: Arc<Count>,
    transcript: Transcript,
    /// The time of the last event that was written.
    written_until: Timestamp,
    /// If the file was emptied, the time of the last event before. Nothing is written until the snapshot arrives.
    emptied_after: Option<Timestamp>,
    /// Whether a snapshot has been asked for since the last look at the file.
    has_asked: bool,
}

impl TapeWriter {
    /// Writes entries until there are no more. Returns whether all of them were written.
    fn run(
        mut self,
        beginning: Beginning,
        inbox: &Receiver<TapeEntry>,
        trouble: &dyn Fn(WriteError),
    ) -> Result<bool, WriteError> {
        let (mut looked, mut reported) = (Instant::now(), 0);
        self.begin(beginning)?;
        loop {
            match inbox.recv_timeout(FILE_CHECK_INTERVAL) {
                Ok(entry) => {
                    self.take(entry)?;
                    while self.transcript.chunk.len() < CHUNK
                        && let Ok(entry) = inbox.try_recv()
                    {
                        self.take(entry)?;
                    }
                    self.flush()?;
                    if let Out::File(file) = &mut self.out {
                        file.take_troubles().into_iter().for_each(trouble); // only now does a node receive notices
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(self.emptied_after.is_none()),
            }
            let lost = self.count.lost.load(Relaxed);
            if lost > reported {
                trouble(WriteError::Overflow(lost - reported));
                reported = lost;
            }
            if let Out::File(file) = &self.out {
                let is_urgent = !self.has_asked && (self.emptied_after.is_some() || file.is_full());
                if !is_urgent && looked.elapsed() < FILE_CHECK_INTERVAL {
                    continue;
                }
                looked = Instant::now();
                let fate = file.fate();
                self.has_asked = fate != Fate::Nothing;
                match fate {
                    Fate::Nothing => {}
                    Fate::Moved | Fate::Full => trouble(WriteError::NeedsSnapshot(None)),
                    Fate::Emptied => {
                        let after = *self.emptied_after.get_or_insert(self.written_until);
                        trouble(WriteError::NeedsSnapshot(Some(after.before(COPYING))));
                    }
                    Fate::Deleted => return Err(WriteError::FileDeleted),
                }
            }
        }
    }

    /// Writes what a file begins with.
    fn begin(&mut self, Beginning { entries, running }: Beginning) -> io::Result<()> {
        self.transcript = Transcript { ran_before: running, ..Transcript::default() };
        for entry in entries {
            self.transcript.add(entry);
            if self.transcript.chunk.len() >= CHUNK {
                self.flush()?;
            }
        }
        self.flush()
    }

    /// Encodes an entry, or begins a new file with it.
    fn take(&mut self, entry: TapeEntry) -> io::Result<()> {
        let TapeEntry::Snapshot(beginning) = entry else {
            self.transcript.add(entry);
            return Ok(());
        };
        self.flush()?;
        let Out::File(file) = &mut self.out else { return Ok(()) };
        if file.renew()? {
            (self.emptied_after, self.has_asked) = (None, false);
            self.begin(beginning)?;
        }
        Ok(())
    }

    /// Writes the encoded lines.
    fn flush(&mut self) -> io::Result<()> {
        let Transcript { chunk, lines, latest, .. } = &mut self.transcript;
        match &mut self.out {
            Out::Stream(to) => to.write_all(chunk).and_then(|()| to.flush())?,
            Out::File(_) if self.emptied_after.is_some() => {}
            Out::File(file) if file.is_emptied() => self.emptied_after = Some(self.written_until),
            Out::File(file) => file.write(chunk)?,
        }
        self.written_until = *latest;
        self.count.written.fetch_add(std::mem::take(lines), Relaxed);
        chunk.clear();
        Ok(())
    }
}

/// Returns the events for lines that say that these nodes have started: one for each, or for many.
fn starts(started: &[StartedNodes]) -> impl Iterator<Item = Event> {
    let is_each_named = started.iter().map(|nodes| nodes.peers.len()).sum::<usize>() <= EACH_NAMED;
    let parts = started.iter().flat_map(move |StartedNodes { first, peers }| {
        let size = if is_each_named { 1 } else { EACH_NAMED };
        (*first..).step_by(size).zip(peers.chunks(size))
    });
    parts.map(move |(first, peers)| match *peers {
        [peer] if is_each_named => Event::NodeStarted { name: format!("n{first}"), peer },
        _ => Event::NetworkStarted(Arc::new(StartedNodes { first, peers: peers.to_vec() })),
    })
}
