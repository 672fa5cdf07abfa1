//! Writes a recording to a file or to standard output on a separate thread, so that reporting an event never blocks.
//!
//! Entries wait in a bounded queue. When the queue is full, further entries are dropped and the loss is reported.
//!
//! If the file is moved, is truncated or reaches its size limit, the writer requests a snapshot of the current state
//! and starts a new file with it.

use std::{
    collections::{HashMap, HashSet},
    io::{self, Write},
    mem,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
        mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use kadscope_tap::internal::Charge;

use super::{
    error::WriteError,
    line::{CommandResult, Derived, Encoder},
    recorded_file::{FileStatus, RecordingFile},
};
use crate::{
    dht::{IdSpace, NodeEvent, PeerId, Timestamp, plain_error_message},
    event::{Event, NodeIndex, StartedNodes},
};

/// The capacity of the queue, which is enough for a few seconds of a busy network.
const MAX_QUEUED_ENTRIES: usize = 32 * 1024;
/// Encoded lines are flushed once they reach this size.
const FLUSH_THRESHOLD_BYTES: usize = 64 * 1024;
/// The longest time between two checks of whether the file was moved, truncated or deleted.
const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long before its truncation a file may have been copied by log rotation. The events of this period are repeated.
const COPY_TRUNCATE_WINDOW: Duration = Duration::from_secs(10);
/// Networks up to this size get one line per started node. Larger networks get one line per this many nodes.
const MAX_INDIVIDUAL_STARTS: usize = 10_000;
/// How often [`join_writer`] checks whether the thread has finished.
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// An item in the queue of the writer.
#[derive(Clone, PartialEq, Debug)]
pub enum RecordingEntry {
    /// An event of the node `peer`.
    Event {
        peer: PeerId,
        at: Timestamp,
        event: Event,
        /// The data that the state derived from the event.
        derived: Derived,
    },
    /// The result of a command that has ended with the previous event.
    Result(CommandResult),
    /// The start of a new file. It is ignored unless the current file was moved, was truncated or is full.
    Snapshot(Preamble),
}

/// The entries with which a recording starts.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Preamble {
    pub entries: Vec<RecordingEntry>,
    /// The demo nodes that were already running before the first entry.
    pub running_nodes: Vec<StartedNodes>,
    pub ids: Option<IdSpace>,
    pub has_decimal_ids: bool,
}

impl Preamble {
    /// Encodes the entries as lines.
    pub fn into_text(self) -> String {
        let mut encoder = EntryEncoder::new(&self);
        for entry in self.entries {
            encoder.push(entry);
        }
        String::from_utf8_lossy(&encoder.buffer).into_owned()
    }
}

impl From<io::Error> for WriteError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::ReaderClosed,
            _ => Self::Failed(plain_error_message(&error)),
        }
    }
}

/// The destination of a recording.
pub enum RecordingOutput {
    Stream(Box<dyn Write + Send>),
    File(RecordingFile),
}

/// An entry, and its part of the backlog if it is for a viewer.
type QueuedEntry = (RecordingEntry, Option<Charge>);

/// A handle to the thread that writes a recording.
pub struct RecordingWriter {
    /// A bounded channel would allocate its whole capacity at once, for each viewer.
    sender: Sender<QueuedEntry>,
    counters: Arc<WriterCounters>,
    /// The thread returns `true` if it wrote all entries that were queued.
    thread: JoinHandle<bool>,
}

#[derive(Default)]
struct WriterCounters {
    entries_queued: AtomicUsize,
    lines_written: AtomicU64,
    entries_dropped: AtomicU64,
}

impl RecordingWriter {
    /// Spawns the writer thread, which starts by writing `preamble`, and calls `on_error` for each problem.
    ///
    /// # Errors
    /// Returns an error if the thread cannot be spawned.
    pub fn new(
        output: RecordingOutput,
        preamble: Preamble,
        on_error: impl Fn(WriteError) + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, receiver) = channel();
        let counters = Arc::new(WriterCounters::default());
        let writer = WriterThread::new(output, Arc::clone(&counters));

        let thread = thread::Builder::new().name("recording".to_owned()).spawn(move || {
            let result = writer.run(preamble, &receiver, &on_error);
            // Close the queue before reporting an error, so that further entries are rejected.
            drop(receiver);
            result.unwrap_or_else(|error| {
                on_error(error);
                false
            })
        })?;
        Ok(Self { sender, counters, thread })
    }

    /// Queues an entry without blocking. Returns `false` if the queue is full or the writer has stopped.
    pub fn write(&self, entry: RecordingEntry) -> bool {
        self.write_charged(entry, None)
    }

    /// Like [`Self::write`], but holds `charge` for as long as the entry is queued.
    pub(crate) fn write_charged(&self, entry: RecordingEntry, charge: Option<Charge>) -> bool {
        if self.counters.entries_queued.load(Relaxed) >= MAX_QUEUED_ENTRIES {
            self.counters.entries_dropped.fetch_add(1, Relaxed);
            return false;
        }
        self.counters.entries_queued.fetch_add(1, Relaxed);
        self.sender.send((entry, charge)).is_ok()
    }

    /// Waits until the queue has been written, but gives up if the writer makes no progress for `stall_timeout`.
    ///
    /// Returns the number of lines written, or `None` if the recording is incomplete.
    pub fn close(self, stall_timeout: Duration) -> Option<u64> {
        let Self { sender, counters, thread } = self;
        drop(sender);

        let wrote_queue = join_writer(thread, &counters.lines_written, stall_timeout)?.ok()?;
        let is_complete = wrote_queue && counters.entries_dropped.load(Relaxed) == 0;
        is_complete.then(|| counters.lines_written.load(Relaxed))
    }
}

/// Joins a thread, but gives up and returns `None` if `progress` does not change for `stall_timeout`.
///
/// Time during which the whole process was not running does not count, since the thread could not make progress then.
pub(crate) fn join_writer<T>(
    thread: JoinHandle<T>,
    progress: &AtomicU64,
    stall_timeout: Duration,
) -> Option<thread::Result<T>> {
    let mut last_progress = progress.load(Relaxed);
    let mut stalled_for = Duration::ZERO;

    while !thread.is_finished() && stalled_for < stall_timeout {
        thread::sleep(JOIN_POLL_INTERVAL);
        stalled_for += JOIN_POLL_INTERVAL;
        let current = progress.load(Relaxed);
        if current != last_progress {
            last_progress = current;
            stalled_for = Duration::ZERO;
        }
    }
    thread.is_finished().then(|| thread.join())
}

/// Encodes entries into a buffer, and tracks what the lines so far have said about the demo nodes.
#[derive(Default)]
struct EntryEncoder {
    encoder: Encoder,
    /// Lines that have been encoded but not flushed.
    buffer: Vec<u8>,
    buffered_lines: u64,
    last_event_time: Timestamp,
    /// The node that the most recent lines are about.
    current_peer: Option<PeerId>,
    node_names: HashMap<PeerId, String>,
    /// The nodes whose start has been written, and whose stop has not.
    running_nodes: HashSet<PeerId>,
    /// Nodes that were running before the first line, and whose start has yet to be written.
    unannounced_nodes: Vec<StartedNodes>,
    ids: Option<IdSpace>,
    has_decimal_ids: bool,
}

impl EntryEncoder {
    fn new(preamble: &Preamble) -> Self {
        let Preamble { ids, has_decimal_ids, .. } = *preamble;
        Self { unannounced_nodes: preamble.running_nodes.clone(), ids, has_decimal_ids, ..Self::default() }
    }

    fn push(&mut self, entry: RecordingEntry) {
        match entry {
            RecordingEntry::Event { peer, at, event, derived } => self.push_event(peer, at, event, &derived),
            RecordingEntry::Result(result) => {
                self.buffer.extend_from_slice(self.encoder.encode_result(self.last_event_time, &result));
                self.buffered_lines += 1;
            }
            // The writer handles snapshots itself, and they are never nested.
            RecordingEntry::Snapshot(_) => {}
        }
    }

    fn push_event(&mut self, peer: PeerId, at: Timestamp, event: Event, derived: &Derived) {
        if !self.track_nodes(&event) {
            return;
        }
        self.last_event_time = at;

        // A node may still report events after it was deselected, so every change of node has to be announced.
        let previous_peer = self.current_peer.replace(peer);
        if previous_peer.is_some_and(|previous| previous != peer) && !matches!(event, Event::NodeSelected { .. }) {
            let name = self.node_names.get(&peer).cloned().unwrap_or_default();
            self.encode(&Event::NodeSelected { name, peer, reason: None }, &Derived::Nothing);
        }

        let mut started_nodes = mem::take(&mut self.unannounced_nodes);
        match (event, self.ids) {
            (Event::NetworkStarted(nodes), _) => started_nodes.push(Arc::unwrap_or_clone(nodes)),
            (Event::Node(NodeEvent::Session(mut session)), Some(ids)) => {
                session.bits = Some(ids.bits());
                self.encode(&NodeEvent::Session(session).into(), derived);
            }
            (event, _) => self.encode(&event, derived),
        }
        for event in start_events(&started_nodes, self.has_decimal_ids) {
            self.track_nodes(&event);
            self.encode(&event, &Derived::Nothing);
        }
    }

    fn encode(&mut self, event: &Event, derived: &Derived) {
        self.buffer.extend_from_slice(self.encoder.encode(self.last_event_time, event, derived));
        self.buffered_lines += 1;
    }

    /// Updates the known demo nodes from an event. Returns `false` if the event repeats the start of a node.
    ///
    /// This happens when a node is already running at the start of a recording, but its event only arrives afterwards.
    fn track_nodes(&mut self, event: &Event) -> bool {
        match event {
            Event::NodeSelected { name, peer, .. } => {
                self.node_names.insert(*peer, name.clone());
            }
            Event::NodeStarted { name, peer, .. } => {
                self.node_names.insert(*peer, name.clone());
                return self.running_nodes.insert(*peer);
            }
            Event::NodeStopped { peer, .. } => {
                self.running_nodes.remove(peer);
            }
            _ => {}
        }
        true
    }

    fn should_flush(&self) -> bool {
        self.buffer.len() >= FLUSH_THRESHOLD_BYTES
    }
}

/// Returns the events that announce the start of these nodes: one per node, or one per batch in a large network.
fn start_events(groups: &[StartedNodes], decimal: bool) -> impl Iterator<Item = Event> {
    let node_count: usize = groups.iter().map(|group| group.peers.len()).sum();
    let is_small_network = node_count <= MAX_INDIVIDUAL_STARTS;
    let batch_size = if is_small_network { 1 } else { MAX_INDIVIDUAL_STARTS };

    let batches =
        groups.iter().flat_map(move |group| (group.first.0..).step_by(batch_size).zip(group.peers.chunks(batch_size)));
    batches.map(move |(first, peers)| match *peers {
        [peer] if is_small_network => Event::NodeStarted { name: format!("n{first}"), peer, decimal },
        _ => Event::NetworkStarted(Arc::new(StartedNodes { first: NodeIndex(first), peers: peers.to_vec() })),
    })
}

/// The state of the thread that writes a recording.
struct WriterThread {
    output: RecordingOutput,
    counters: Arc<WriterCounters>,
    encoder: EntryEncoder,
    /// The time of the last event that was flushed.
    flushed_until: Timestamp,
    /// The time of the last event before the file was truncated. While this is set, lines are discarded.
    truncated_after: Option<Timestamp>,
    /// Whether the last check of the file requested a snapshot that has not arrived yet.
    snapshot_requested: bool,
}

impl WriterThread {
    fn new(output: RecordingOutput, counters: Arc<WriterCounters>) -> Self {
        Self {
            output,
            counters,
            encoder: EntryEncoder::default(),
            flushed_until: Timestamp::default(),
            truncated_after: None,
            snapshot_requested: false,
        }
    }

    /// Writes entries until the queue is closed. Returns `true` if all of them were written.
    fn run(
        mut self,
        preamble: Preamble,
        queue: &Receiver<QueuedEntry>,
        on_error: &dyn Fn(WriteError),
    ) -> Result<bool, WriteError> {
        let mut last_file_check = Instant::now();
        let mut reported_drops = 0;
        self.write_preamble(preamble)?;

        loop {
            match queue.recv_timeout(FILE_CHECK_INTERVAL) {
                Ok((entry, _)) => {
                    self.write_batch(entry, queue)?;
                    // The warnings from opening the file wait until now, because a node receives no notices earlier.
                    if let RecordingOutput::File(file) = &mut self.output {
                        for warning in file.take_warnings() {
                            on_error(warning);
                        }
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(self.truncated_after.is_none()),
            }

            let drops = self.counters.entries_dropped.load(Relaxed);
            if drops > reported_drops {
                on_error(WriteError::Overflow(drops - reported_drops));
                reported_drops = drops;
            }

            if self.needs_immediate_check() || last_file_check.elapsed() >= FILE_CHECK_INTERVAL {
                last_file_check = Instant::now();
                self.check_file(on_error)?;
            }
        }
    }

    /// Returns `true` if a new file is known to be needed, and no snapshot has been requested for it yet.
    fn needs_immediate_check(&self) -> bool {
        let RecordingOutput::File(file) = &self.output else { return false };
        !self.snapshot_requested && (self.truncated_after.is_some() || file.is_full())
    }

    /// Requests a snapshot if a new file has to be started, and fails if the file was deleted.
    fn check_file(&mut self, on_error: &dyn Fn(WriteError)) -> Result<(), WriteError> {
        let RecordingOutput::File(file) = &self.output else { return Ok(()) };
        let status = file.status();
        self.snapshot_requested = status != FileStatus::Intact;

        match status {
            FileStatus::Intact => {}
            FileStatus::Moved | FileStatus::Full => on_error(WriteError::NeedsSnapshot(None)),
            FileStatus::Truncated => {
                let truncated_after = *self.truncated_after.get_or_insert(self.flushed_until);
                on_error(WriteError::NeedsSnapshot(Some(truncated_after.before(COPY_TRUNCATE_WINDOW))));
            }
            FileStatus::Deleted => return Err(WriteError::FileDeleted),
        }
        Ok(())
    }

    /// Resets the encoder and writes the first lines of a file.
    fn write_preamble(&mut self, preamble: Preamble) -> io::Result<()> {
        self.encoder = EntryEncoder::new(&preamble);
        for entry in preamble.entries {
            self.encoder.push(entry);
            if self.encoder.should_flush() {
                self.flush()?;
            }
        }
        self.flush()
    }

    /// Writes `first`, along with as many already queued entries as fit in the buffer.
    fn write_batch(&mut self, first: RecordingEntry, queue: &Receiver<QueuedEntry>) -> io::Result<()> {
        self.on_entry(first)?;
        while !self.encoder.should_flush()
            && let Ok((entry, _)) = queue.try_recv()
        {
            self.on_entry(entry)?;
        }
        self.flush()
    }

    fn on_entry(&mut self, entry: RecordingEntry) -> io::Result<()> {
        self.counters.entries_queued.fetch_sub(1, Relaxed);
        match entry {
            RecordingEntry::Snapshot(snapshot) => self.on_snapshot(snapshot),
            entry => {
                self.encoder.push(entry);
                Ok(())
            }
        }
    }

    /// Starts a new file with the snapshot, if a new file is still needed.
    fn on_snapshot(&mut self, snapshot: Preamble) -> io::Result<()> {
        self.flush()?;
        let RecordingOutput::File(file) = &mut self.output else { return Ok(()) };

        if file.rotate_if_needed()? {
            self.truncated_after = None;
            self.snapshot_requested = false;
            self.write_preamble(snapshot)?;
        }
        Ok(())
    }

    /// Writes the buffered lines, or discards them if the file was truncated and the snapshot is still outstanding.
    fn flush(&mut self) -> io::Result<()> {
        match &mut self.output {
            RecordingOutput::Stream(stream) => {
                stream.write_all(&self.encoder.buffer)?;
                stream.flush()?;
            }
            RecordingOutput::File(_) if self.truncated_after.is_some() => {}
            RecordingOutput::File(file) if file.is_truncated() => self.truncated_after = Some(self.flushed_until),
            RecordingOutput::File(file) => file.write(&self.encoder.buffer)?,
        }

        self.flushed_until = self.encoder.last_event_time;
        self.counters.lines_written.fetch_add(self.encoder.buffered_lines, Relaxed);
        self.encoder.buffered_lines = 0;
        self.encoder.buffer.clear();
        Ok(())
    }
}
