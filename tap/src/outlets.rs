//! The listeners: a file, and windows at a socket. A thread encodes and writes them, so that kad never waits.
//!
//! Each listener first gets a snapshot, which the tap makes. If events come faster than they are written, some are left
//! out, and all listeners get a new snapshot.

use std::{
    io,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    task::Context,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::{
    LineBuffer, NodeEvent, SessionInfo, Timestamp,
    file::Recording,
    finished::Unfinished,
    socket::Socket,
    watch::{self, Polls, locked},
};

/// Entries that may wait to be encoded: some seconds of a busy node.
const WAITING: usize = 32 * 1024;
/// Lines that may wait for a window. A slower one is disconnected; it connects again, and gets a snapshot.
const WAITING_FOR_WINDOW: usize = 32 * 1024;
/// Groups of lines that may wait for a file. If it is slower, all listeners wait for it.
const WAITING_FOR_FILE: usize = 16;
/// Bytes to write at once.
const CHUNK: usize = 64 * 1024;
/// Time in which lines are gathered: waking the thread for each would cost more than writing it.
const GATHER: Duration = Duration::from_millis(10);
/// Time until another snapshot is tried, if there was no room for the last event.
const AGAIN: Duration = Duration::from_secs(1);

#[expect(clippy::large_enum_variant, reason = "nearly all are events")]
enum Entry {
    Event(Timestamp, NodeEvent),
    /// A snapshot for the newcomers, or for all if events were left out.
    Snapshot {
        at: Timestamp,
        events: Vec<NodeEvent>,
        for_all: bool,
    },
}

/// A listener.
struct Outlet {
    lines: SyncSender<Arc<[u8]>>,
    /// Only a file has it: whether the file is full, and waits for a snapshot. Windows are never waited for.
    is_full: Option<Arc<AtomicBool>>,
}

impl Outlet {
    /// Returns whether it still listens.
    fn send(&self, lines: Arc<[u8]>) -> bool {
        if self.is_full.is_some() { self.lines.send(lines).is_ok() } else { self.lines.try_send(lines).is_ok() }
    }
}

struct Shared {
    newcomers: Mutex<Vec<Outlet>>,
    wants_snapshot: AtomicBool,
    /// Listeners, with the newcomers.
    count: AtomicUsize,
    polls: Polls,
}

impl Shared {
    fn add(&self, outlet: Outlet) {
        locked(&self.newcomers).push(outlet);
        self.count.fetch_add(1, Relaxed);
        self.ask_for_snapshot();
    }

    fn ask_for_snapshot(&self) {
        self.wants_snapshot.store(true, Relaxed);
        self.polls.wake(); // the tap makes a snapshot
    }
}

pub(crate) struct Outlets {
    shared: Arc<Shared>,
    /// Taken at the end.
    entries: Option<SyncSender<Entry>>,
    thread: Option<JoinHandle<()>>,
    /// The threads that write to files.
    files: Vec<JoinHandle<()>>,
    socket: Option<Socket>,
    /// When events were left out, because too many wait.
    behind_since: Option<Instant>,
}

impl Outlets {
    /// Starts the thread that writes. All times count from `start`.
    pub(crate) fn new(start: Instant) -> io::Result<Self> {
        let (entries, inbox) = sync_channel(WAITING);
        let (newcomers, wants_snapshot, count) = Default::default();
        let shared = Arc::new(Shared { newcomers, wants_snapshot, count, polls: Polls::new(start) });
        let writing = Arc::clone(&shared);
        let thread = thread::Builder::new().name("kadscope-tap".to_owned()).spawn(move || write(&writing, &inbox))?;
        Ok(Self {
            shared,
            entries: Some(entries),
            thread: Some(thread),
            files: Vec::new(),
            socket: None,
            behind_since: None,
        })
    }

    /// Appends to a file. Further copies of a program, and further nodes in it, add the process ID to its path.
    pub(crate) fn record(&mut self, path: &Path, max_bytes: u64) -> io::Result<()> {
        let (is_full, shared) = (Arc::new(AtomicBool::new(false)), Arc::clone(&self.shared));
        let (flag, asked) = (Arc::clone(&is_full), Arc::clone(&shared));
        let file = Recording::open(path, max_bytes, move || {
            flag.store(true, Relaxed);
            asked.ask_for_snapshot();
        })?;
        let (lines, inbox) = sync_channel::<Arc<[u8]>>(WAITING_FOR_FILE);
        let writing = thread::Builder::new().name("kadscope-file".to_owned());
        self.files.push(writing.spawn(move || _ = watch::send(&inbox, file, &shared.polls))?);
        self.shared.add(Outlet { lines, is_full: Some(is_full) });
        Ok(())
    }

    /// Listens at a path. Further copies of a program, and further nodes in it, add the process ID to it.
    pub(crate) fn serve(&mut self, path: &Path) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        let socket = Socket::bind_free(path)?;
        socket.accept(move |window| {
            let (lines, inbox) = sync_channel::<Arc<[u8]>>(WAITING_FOR_WINDOW);
            let watched = Arc::clone(&shared);
            thread::Builder::new()
                .name("kadscope-window".to_owned())
                .spawn(move || watch::send(&inbox, window, &watched.polls))?;
            shared.add(Outlet { lines, is_full: None });
            Ok(())
        })?;
        self.socket = Some(socket);
        Ok(())
    }

    /// Returns whether there is no listener.
    pub(crate) fn is_empty(&self) -> bool {
        self.shared.count.load(Relaxed) == 0
    }

    /// Returns whether a snapshot is needed.
    pub(crate) fn needs_snapshot(&self) -> bool {
        self.shared.wants_snapshot.load(Relaxed) || self.behind_since.is_some_and(|since| since.elapsed() > AGAIN)
    }

    /// Notes that the swarm's task polls. It is woken when a newcomer needs a snapshot.
    pub(crate) fn polled(&self, cx: &Context<'_>) {
        self.shared.polls.note(cx, !self.is_empty());
    }

    /// Sets the first line for windows that open while the program does not poll its swarm.
    pub(crate) fn describe(&self, session: SessionInfo) {
        self.shared.polls.describe(session);
    }

    /// Begins the lines of the newcomers.
    pub(crate) fn begin(&mut self, at: Timestamp, events: Vec<NodeEvent>) {
        let Some(entries) = &self.entries else { return };
        self.shared.wants_snapshot.store(false, Relaxed);
        let is_sent = entries.try_send(Entry::Snapshot { at, events, for_all: self.behind_since.is_some() }).is_ok();
        self.behind_since = (!is_sent).then(Instant::now);
    }

    pub(crate) fn write(&mut self, at: Timestamp, event: NodeEvent) {
        if self.is_empty() || self.behind_since.is_some() {
            return;
        }
        if let Some(entries) = &self.entries
            && entries.try_send(Entry::Event(at, event)).is_err()
        {
            self.behind_since = Some(Instant::now());
        }
    }
}

impl Drop for Outlets {
    /// Writes the rest.
    fn drop(&mut self) {
        self.entries = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join(); // a panic has printed its message
        }
        locked(&self.shared.newcomers).clear(); // so that their threads end, too
        for thread in self.files.drain(..) {
            let _ = thread.join();
        }
    }
}

/// Writes entries until there are no more.
fn write(shared: &Shared, inbox: &Receiver<Entry>) {
    let (mut outlets, mut lines, mut queries): (Vec<Outlet>, LineBuffer, Unfinished) = Default::default();
    let send = |outlets: &mut Vec<Outlet>, lines: &mut LineBuffer| {
        if lines.bytes().is_empty() {
            return;
        }
        let (chunk, before): (Arc<[u8]>, usize) = (lines.bytes().into(), outlets.len());
        outlets.retain(|outlet| outlet.send(Arc::clone(&chunk)));
        shared.count.fetch_sub(before - outlets.len(), Relaxed);
        lines.clear();
    };
    while let Ok(first) = inbox.recv() {
        for entry in std::iter::once(first).chain(inbox.try_iter()) {
            match entry {
                Entry::Event(at, event) => queries.write(&mut lines, at, &event),
                Entry::Snapshot { at, events, for_all } => {
                    send(&mut outlets, &mut lines);
                    let mut receivers = std::mem::take(&mut *locked(&shared.newcomers));
                    if for_all || outlets.is_empty() {
                        queries = Unfinished::default(); // the ends of some were not seen
                    }
                    let was_full =
                        |outlet: &Outlet| outlet.is_full.as_ref().is_some_and(|full| full.swap(false, Relaxed));
                    receivers.extend(outlets.extract_if(.., |outlet| was_full(outlet) || for_all));
                    for event in &events {
                        queries.write(&mut lines, at, event);
                    }
                    send(&mut receivers, &mut lines);
                    outlets.append(&mut receivers);
                }
            }
            if lines.bytes().len() >= CHUNK {
                send(&mut outlets, &mut lines);
            }
        }
        send(&mut outlets, &mut lines);
        thread::sleep(GATHER);
    }
}
