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
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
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
    Snapshot {
        before: Vec<TapeEntry>,
        /// The demo nodes that ran before all of them.
        running: Vec<StartedNodes>,
    },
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

/// The destination of the lines.
pub enum Out {
    Stream(Box<dyn Write + Send>),
    File(RecordedFile),
}

/// A thread that writes entries.
pub struct Tape {
    entries: SyncSender<TapeEntry>,
    count: Arc<Count>,
    thread: JoinHandle<()>,
}

/// The progress of the thread.
#[derive(Default)]
struct Count {
    written: AtomicU64,
    lost: AtomicU64,
    failed: AtomicBool,
}

impl Tape {
    /// Starts to write, with the entries in `before` first. `running` are the demo nodes that ran before all of them.
    /// The writing thread calls `trouble` with each error.
    ///
    /// # Errors
    /// Returns why the thread cannot be started.
    pub fn new(
        out: Out,
        before: Vec<TapeEntry>,
        running: Vec<StartedNodes>,
        trouble: impl Fn(WriteError) + Send + 'static,
    ) -> io::Result<Self> {
        let (entries, inbox) = sync_channel(WAITING);
        let count = Arc::new(Count::default());
        let writer = TapeWriter {
            out,
            count: Arc::clone(&count),
            encoder: Encoder::default(),
            looking: Looking { ran_before: running, ..Looking::default() },
            chunk: Vec::with_capacity(CHUNK),
            lines: 0,
            latest: Timestamp::default(),
            written_until: Timestamp::default(),
            emptied_after: None,
            has_asked: false,
        };
        let thread = thread::Builder::new().name("tape".to_owned()).spawn(move || {
            let ended = writer.run(before, &inbox, &trouble);
            drop(inbox); // further entries are ignored
            if let Err(failed) = ended {
                trouble(failed);
            }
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
        let is_ended = join_writer(thread, &count.written, time_limit)?.is_ok();
        let is_whole = is_ended && !count.failed.load(Relaxed) && count.lost.load(Relaxed) == 0;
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

/// The node that the lines are about, and the demo nodes that they have named.
#[derive(Default)]
struct Looking {
    peer: Option<PeerId>,
    names: HashMap<PeerId, String>,
    /// The running nodes, according to the lines.
    running: HashSet<PeerId>,
    /// Nodes that ran before the first line, until a line says so.
    ran_before: Vec<StartedNodes>,
}

impl Looking {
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
    encoder: Encoder,
    looking: Looking,
    /// Encoded lines, and their number.
    chunk: Vec<u8>,
    lines: u64,
    /// The time of the last event.
    latest: Timestamp,
    /// The time of the last event that was written.
    written_until: Timestamp,
    /// If the file was emptied, the time of the last event before. Nothing is written until the snapshot arrives.
    emptied_after: Option<Timestamp>,
    /// Whether a snapshot has been asked for since the last look at the file.
    has_asked: bool,
}

impl TapeWriter {
    fn run(
        mut self,
        before: Vec<TapeEntry>,
        inbox: &Receiver<TapeEntry>,
        trouble: &dyn Fn(WriteError),
    ) -> Result<(), WriteError> {
        let (mut looked, mut reported) = (Instant::now(), 0);
        self.begin(before)?;
        loop {
            match inbox.recv_timeout(FILE_CHECK_INTERVAL) {
                Ok(entry) => {
                    self.take(entry)?;
                    while self.chunk.len() < CHUNK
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
                Err(RecvTimeoutError::Disconnected) => {
                    self.count.failed.fetch_or(self.emptied_after.is_some(), Relaxed);
                    return Ok(());
                }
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
                    Fate::Deleted => {
                        self.count.failed.store(true, Relaxed);
                        return Err(WriteError::FileDeleted);
                    }
                }
            }
        }
    }

    /// Writes what a file begins with.
    fn begin(&mut self, before: Vec<TapeEntry>) -> Result<(), WriteError> {
        for entry in before {
            self.encode(entry);
            if self.chunk.len() >= CHUNK {
                self.flush()?;
            }
        }
        self.flush()
    }

    /// Encodes an entry, or begins a new file with it.
    fn take(&mut self, entry: TapeEntry) -> Result<(), WriteError> {
        let TapeEntry::Snapshot { before, running } = entry else {
            self.encode(entry);
            return Ok(());
        };
        self.flush()?;
        let Out::File(file) = &mut self.out else { return Ok(()) };
        if file.renew().map_err(|error| self.fail(&error))? {
            (self.encoder, self.emptied_after, self.has_asked) = (Encoder::default(), None, false);
            self.looking = Looking { ran_before: running, ..Looking::default() };
            self.begin(before)?;
        }
        Ok(())
    }

    /// Writes the encoded lines.
    fn flush(&mut self) -> Result<(), WriteError> {
        let written = match &mut self.out {
            Out::Stream(to) => to.write_all(&self.chunk).and_then(|()| to.flush()),
            Out::File(file) => {
                if self.emptied_after.is_none() && file.is_emptied() {
                    self.emptied_after = Some(self.written_until);
                }
                if self.emptied_after.is_some() { Ok(()) } else { file.write(&self.chunk) }
            }
        };
        written.map_err(|error| self.fail(&error))?;
        self.written_until = self.latest;
        self.count.written.fetch_add(std::mem::take(&mut self.lines), Relaxed);
        self.chunk.clear();
        Ok(())
    }

    fn fail(&self, error: &io::Error) -> WriteError {
        self.count.failed.store(true, Relaxed);
        of(error)
    }

    fn encode(&mut self, entry: TapeEntry) {
        let Self { encoder, looking, chunk, lines, latest, .. } = self;
        let (peer, at, event, derived) = match entry {
            TapeEntry::Event { peer, at, event, derived } => (peer, at, event, derived),
            TapeEntry::Text(text) => {
                chunk.extend_from_slice(text.as_bytes());
                chunk.push(b'\n');
                *lines += 1;
                return;
            }
            TapeEntry::Snapshot { .. } => return, // is none within another
        };
        if !looking.note(&event) {
            return;
        }
        *latest = at;
        let mut write = |event: &Event, derived: &Derived| {
            chunk.extend_from_slice(encoder.lines(at, event, derived));
            *lines += 1;
        };
        let is_same_node = looking.peer.is_none_or(|looking| looking == peer) || matches!(event, Event::Looking { .. });
        if !is_same_node {
            let name = looking.names.get(&peer).cloned().unwrap_or_default();
            write(&Event::Looking { name, peer }, &Derived::Nothing); // a deselected node may still report events
        }
        looking.peer = Some(peer);
        let mut running = std::mem::take(&mut looking.ran_before);
        match event {
            Event::NetworkStarted(started) => running.push(Arc::unwrap_or_clone(started)),
            event => write(&event, &derived),
        }
        for event in starts(&running) {
            looking.note(&event);
            write(&event, &Derived::Nothing);
        }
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

fn of(error: &io::Error) -> WriteError {
    match error.kind() {
        io::ErrorKind::BrokenPipe => WriteError::ReaderClosed,
        _ => WriteError::Failed(in_words(error)),
    }
}
