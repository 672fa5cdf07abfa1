//! Delivers events to sinks, which are recording files and viewers on a socket.
//!
//! Events are encoded and written on background threads, so kad never waits for I/O. Each sink starts with a snapshot
//! of the node's state, which the tap takes on request. If events arrive faster than they can be written, some are
//! dropped, and every sink then receives a new snapshot.

use std::{
    io, iter, mem,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
        mpsc::{Receiver, Sender, SyncSender, channel, sync_channel},
    },
    task::Context,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::{
    LineBuffer, NodeEvent, SessionInfo, Timestamp,
    internal::{Backlog, Charge, VIEWER_STALL_TIMEOUT},
    lock,
    output::{
        poll_monitor::{PollMonitor, forward_lines},
        query_summary::QuerySummarizer,
        rotating_file::RotatingFile,
        socket::Socket,
    },
};

/// The number of messages that can wait for the encoder. A busy node produces this many in a few seconds.
const ENCODER_QUEUE_LEN: usize = 32 * 1024;
/// What a queued chunk takes beyond its bytes, which matters for the short chunks of a quiet program.
const CHUNK_OVERHEAD: usize = 64;
/// The number of chunks that can wait for a file. A file that falls further behind holds up all sinks.
const FILE_QUEUE_LEN: usize = 16;
/// Buffered lines are sent as one chunk as soon as they reach this many bytes.
const CHUNK_SIZE: usize = 64 * 1024;
/// How long the encoder sleeps between batches. Waking it for every event would cost more than encoding the event.
const BATCH_INTERVAL: Duration = Duration::from_millis(10);
/// How long to wait after the encoder's queue overflows before trying to recover with a snapshot.
const SNAPSHOT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// A message to the encoder thread.
#[expect(clippy::large_enum_variant, reason = "nearly all messages are events")]
enum WriterInput {
    Event(Timestamp, NodeEvent),
    Snapshot { at: Timestamp, events: Vec<NodeEvent>, audience: Audience },
}

/// The sinks that a snapshot is sent to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    /// New sinks, and files that are waiting to rotate.
    Waiting,
    /// Every sink, because events were dropped.
    All,
}

/// The sending end of the channel to a sink's thread.
enum Sink {
    File {
        chunks: SyncSender<Arc<[u8]>>,
        /// The file sets this flag when it is full and needs a snapshot to start the next file with.
        needs_snapshot: Arc<AtomicBool>,
    },
    Viewer {
        chunks: Sender<ViewerChunk>,
        backlog: Backlog,
        /// The first chunk is the snapshot, which does not count toward the backlog.
        has_snapshot: bool,
    },
}

struct ViewerChunk {
    lines: Arc<[u8]>,
    _charge: Charge,
}

impl AsRef<[u8]> for ViewerChunk {
    fn as_ref(&self) -> &[u8] {
        &self.lines
    }
}

impl Sink {
    /// Sends a chunk of lines, and returns whether the sink accepted it. This blocks for a slow file, but never for a
    /// slow viewer.
    fn send(&mut self, chunk: Arc<[u8]>) -> bool {
        match self {
            Self::File { chunks, .. } => chunks.send(chunk).is_ok(),
            Self::Viewer { chunks, backlog, has_snapshot } => {
                let bytes = if mem::replace(has_snapshot, true) { chunk.len() + CHUNK_OVERHEAD } else { 0 };
                let Some(charge) = backlog.charge(bytes) else { return false };
                chunks.send(ViewerChunk { lines: chunk, _charge: charge }).is_ok()
            }
        }
    }

    /// Returns whether the sink has asked for a snapshot, and clears the request.
    fn take_snapshot_request(&self) -> bool {
        match self {
            Self::File { needs_snapshot, .. } => needs_snapshot.swap(false, Ordering::Relaxed),
            Self::Viewer { .. } => false,
        }
    }
}

/// The state that the tap shares with its background threads.
struct Shared {
    /// Sinks that are waiting for their first snapshot.
    new_sinks: Mutex<Vec<Sink>>,
    snapshot_requested: AtomicBool,
    /// The number of open sinks, including `new_sinks`.
    sink_count: AtomicUsize,
    monitor: PollMonitor,
}

impl Shared {
    fn add_sink(&self, sink: Sink) {
        lock(&self.new_sinks).push(sink);
        self.sink_count.fetch_add(1, Ordering::Relaxed);
        self.request_snapshot();
    }

    /// Asks the tap to take a snapshot, and wakes the swarm's task so that it does so soon.
    fn request_snapshot(&self) {
        self.snapshot_requested.store(true, Ordering::Relaxed);
        self.monitor.wake();
    }
}

/// The tap's handle to all of its sinks. Dropping it waits until the remaining events are written to the files.
pub(crate) struct Sinks {
    shared: Arc<Shared>,
    /// This is `None` only during `drop`, which closes the channel to stop the encoder.
    sender: Option<SyncSender<WriterInput>>,
    encoder_thread: Option<JoinHandle<()>>,
    file_threads: Vec<JoinHandle<()>>,
    socket: Option<Socket>,
    /// When the encoder's queue overflowed. Events are dropped from then on until a snapshot gets through.
    overflowed_at: Option<Instant>,
}

impl Sinks {
    /// Starts the encoder thread. Timestamps are relative to `start`.
    pub(crate) fn new(start: Instant) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            new_sinks: Mutex::default(),
            snapshot_requested: AtomicBool::new(false),
            sink_count: AtomicUsize::new(0),
            monitor: PollMonitor::new(start),
        });

        let (sender, receiver) = sync_channel(ENCODER_QUEUE_LEN);
        let encoder = Encoder::new(Arc::clone(&shared));
        let thread = thread::Builder::new().name("kadscope-tap".to_owned()).spawn(move || encoder.run(&receiver))?;

        Ok(Self {
            shared,
            sender: Some(sender),
            encoder_thread: Some(thread),
            file_threads: Vec::new(),
            socket: None,
            overflowed_at: None,
        })
    }

    /// Starts appending to a file. If another node is using `path`, the process ID is added to the file name.
    pub(crate) fn record(&mut self, path: &Path, max_bytes: u64) -> io::Result<()> {
        let needs_snapshot = Arc::new(AtomicBool::new(false));
        let on_full = {
            let needs_snapshot = Arc::clone(&needs_snapshot);
            let shared = Arc::clone(&self.shared);
            move || {
                needs_snapshot.store(true, Ordering::Relaxed);
                shared.request_snapshot();
            }
        };
        let file = RotatingFile::open(path, max_bytes, on_full)?;

        let (sender, receiver) = sync_channel(FILE_QUEUE_LEN);
        let shared = Arc::clone(&self.shared);
        let thread = thread::Builder::new().name("kadscope-file".to_owned()).spawn(move || {
            // A write error ends the recording, but must not disturb the program.
            let _ = forward_lines(&receiver, file, &shared.monitor);
        })?;

        self.file_threads.push(thread);
        self.shared.add_sink(Sink::File { chunks: sender, needs_snapshot });
        Ok(())
    }

    /// Starts accepting viewers on a socket. If another node is using `path`, the process ID is added to the file name.
    pub(crate) fn serve(&mut self, path: &Path) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        let socket = Socket::bind_with_fallback(path)?;
        socket.accept(move |viewer| {
            // This fails only if the viewer has already gone.
            let _ = viewer.set_write_timeout(Some(VIEWER_STALL_TIMEOUT));
            let backlog = Backlog::default();
            let viewer = backlog.limit(viewer);
            let (sender, receiver) = channel();
            let thread_shared = Arc::clone(&shared);
            thread::Builder::new()
                .name("kadscope-viewer".to_owned())
                .spawn(move || forward_lines(&receiver, viewer, &thread_shared.monitor))?;
            shared.add_sink(Sink::Viewer { chunks: sender, backlog, has_snapshot: false });
            Ok(())
        })?;
        self.socket = Some(socket);
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.shared.sink_count.load(Ordering::Relaxed) == 0
    }

    pub(crate) fn needs_snapshot(&self) -> bool {
        self.shared.snapshot_requested.load(Ordering::Relaxed)
            || self.overflowed_at.is_some_and(|at| at.elapsed() > SNAPSHOT_RETRY_DELAY)
    }

    /// Records that the swarm was polled, and registers its task to be woken when a sink needs a snapshot.
    pub(crate) fn on_poll(&self, cx: &Context<'_>) {
        if !self.is_empty() {
            self.shared.monitor.record_poll();
        }
        self.shared.monitor.register_waker(cx.waker());
    }

    /// Sets the session that is reported to sinks which open while the program is not polling its swarm.
    pub(crate) fn set_session(&self, session: SessionInfo) {
        self.shared.monitor.set_session(session);
    }

    /// Queues a snapshot for the sinks that need one.
    pub(crate) fn send_snapshot(&mut self, at: Timestamp, events: Vec<NodeEvent>) {
        let Some(sender) = &self.sender else { return };
        self.shared.snapshot_requested.store(false, Ordering::Relaxed);

        let audience = if self.overflowed_at.is_some() { Audience::All } else { Audience::Waiting };
        self.overflowed_at = match sender.try_send(WriterInput::Snapshot { at, events, audience }) {
            Ok(()) => None,
            Err(_) => Some(Instant::now()),
        };
    }

    /// Queues an event for all sinks. The event is dropped if there are none, or if the queue has overflowed.
    pub(crate) fn send_event(&mut self, at: Timestamp, event: NodeEvent) {
        self.send(WriterInput::Event(at, event));
    }

    fn send(&mut self, message: WriterInput) {
        if self.is_empty() || self.overflowed_at.is_some() {
            return;
        }
        let Some(sender) = &self.sender else { return };
        if sender.try_send(message).is_err() {
            self.overflowed_at = Some(Instant::now());
        }
    }
}

impl Drop for Sinks {
    fn drop(&mut self) {
        // Join errors are ignored, because a thread that panicked has already printed its message.
        self.sender = None;
        if let Some(thread) = self.encoder_thread.take() {
            let _ = thread.join();
        }

        // The encoder never saw these sinks. Their threads exit once their channels are closed.
        lock(&self.shared.new_sinks).clear();
        for thread in self.file_threads.drain(..) {
            let _ = thread.join();
        }
    }
}

/// Encodes events as lines and distributes them to the sinks.
struct Encoder {
    shared: Arc<Shared>,
    /// The sinks that receive the contents of `buffer`.
    sinks: Vec<Sink>,
    buffer: LineBuffer,
    summarizer: QuerySummarizer,
}

impl Encoder {
    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, sinks: Vec::new(), buffer: LineBuffer::default(), summarizer: QuerySummarizer::default() }
    }

    /// Processes messages until the channel is closed.
    fn run(mut self, messages: &Receiver<WriterInput>) {
        while let Ok(first) = messages.recv() {
            for message in iter::once(first).chain(messages.try_iter()) {
                match message {
                    WriterInput::Event(at, event) => self.summarizer.encode(&mut self.buffer, at, &event),
                    WriterInput::Snapshot { at, events, audience } => self.send_snapshot(at, &events, audience),
                }
                if self.buffer.bytes().len() >= CHUNK_SIZE {
                    self.flush();
                }
            }
            self.flush();
            thread::sleep(BATCH_INTERVAL);
        }
    }

    fn send_snapshot(&mut self, at: Timestamp, events: &[NodeEvent], audience: Audience) {
        self.flush();

        let mut recipients = mem::take(&mut *lock(&self.shared.new_sinks));
        if audience == Audience::All || self.sinks.is_empty() {
            // Events were missed, so some of the tracked queries may have finished unnoticed.
            self.summarizer = QuerySummarizer::default();
        }

        let mut up_to_date = Vec::new();
        for sink in self.sinks.drain(..) {
            if sink.take_snapshot_request() || audience == Audience::All {
                recipients.push(sink);
            } else {
                up_to_date.push(sink);
            }
        }

        // The snapshot goes to its recipients only. The other sinks rejoin afterwards.
        self.sinks = recipients;
        for event in events {
            self.summarizer.encode(&mut self.buffer, at, event);
        }
        self.flush();
        self.sinks.splice(..0, up_to_date);
    }

    /// Sends the buffered lines as one chunk, and removes the sinks that do not accept it.
    fn flush(&mut self) {
        if self.buffer.bytes().is_empty() {
            return;
        }
        let chunk: Arc<[u8]> = self.buffer.bytes().into();
        self.buffer.clear();

        let previous_count = self.sinks.len();
        self.sinks.retain_mut(|sink| sink.send(Arc::clone(&chunk)));
        self.shared.sink_count.fetch_sub(previous_count - self.sinks.len(), Ordering::Relaxed);
    }
}
