//! Connects a script to a node in another process.
//!
//! Unlike a viewer, a script does not identify itself, so a `pause` outlasts it. It does not reconnect either.

use std::{
    io::{self, BufRead as _, BufReader, Read, Write},
    mem,
    sync::{Arc, mpsc as std_mpsc},
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{
    AttachTarget,
    connection::{Connection, EventReader, Forwarder},
    write_line,
};
use crate::{
    dht::{NodeEvent, PeerId, SessionInfo, Timestamp},
    event::Event,
    recording::{
        OpenError,
        line::{DecodedLine, decode_line},
    },
    session::{CommandSender, CommandTarget, Mirror, ObservedState, RemoteCommand},
};

/// How long a node must be silent before its history counts as complete, unless it has promised to mark the end with a
/// clock event. Programs that embed the tap make no such promise.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(2);

/// A script waits for each command to start, so only a few are ever queued.
const COMMAND_QUEUE_CAPACITY: usize = 16;

/// The session of a node in another process, as a script sees it.
pub struct ScriptSession {
    pub observed: ObservedState,
    pub commands: CommandSender,
    /// The time of the oldest event that the node still had.
    pub history_start: Timestamp,
    /// The program that embeds the node, if it is not kadscope. Such a program accepts no commands.
    pub host_program: Option<String>,
    /// Whether the node acknowledges commands. If not, it must be sent none.
    pub has_acks: bool,
    /// Completes when the connection has ended.
    pub closed: oneshot::Receiver<()>,
}

/// Whether a line was the last one of the node's history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum History {
    Continues,
    Complete,
}

/// Calls `on_progress` each time that it has read something.
struct ReportingReader<F> {
    reader: EventReader,
    on_progress: F,
}

impl<F: Fn()> Read for ReportingReader<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The last read has succeeded, and this one may block.
        (self.on_progress)();
        self.reader.read(buffer)
    }
}

impl ScriptSession {
    /// Connects to a node, and blocks until its history has been applied.
    ///
    /// `on_progress` is called whenever bytes have arrived, but only if the node marks the end of its history. Any other
    /// source could go on forever.
    ///
    /// # Errors
    /// Returns an error if the connection cannot be established.
    pub fn connect(
        target: &AttachTarget,
        forwarder: &Forwarder,
        on_progress: impl Fn() + Send + 'static,
    ) -> Result<Self, OpenError> {
        let mut connection = Connection::open_with(target, forwarder)?;
        let writer = connection.writer.take().ok_or(OpenError::Closed)?;
        let host_program = connection.host_program.take();
        let has_acks = connection.has_acks;
        if has_acks {
            let reader = ReportingReader { reader: connection.reader, on_progress };
            connection.reader = BufReader::new(Box::new(reader));
        }

        let (history_start, session) = match decode_line(&connection.first_line) {
            Ok(
                DecodedLine::Event(at, Event::Node(NodeEvent::Session(session)))
                | DecodedLine::NewerVersion(at, Event::Node(NodeEvent::Session(session)), _),
            ) => (at, session),
            // The node identifies itself later.
            _ => (Timestamp::default(), SessionInfo::new(PeerId::random())),
        };
        let (mirror, observed) = Mirror::new(session);
        let (inbox_tx, inbox_rx) = mpsc::channel(COMMAND_QUEUE_CAPACITY);
        let commands = CommandSender::new(CommandTarget::Remote(inbox_tx), mirror.hub());

        let mirror = Arc::new(Mutex::new(mirror));
        let (history_tx, history_rx) = std_mpsc::channel();
        let (closed_tx, closed) = oneshot::channel();
        thread::Builder::new().name("events".to_owned()).spawn({
            let mirror = Arc::clone(&mirror);
            move || {
                receive_events(connection, &mirror, &history_tx);
                drop(closed_tx);
            }
        })?;
        thread::Builder::new().name("commands".to_owned()).spawn(move || send_commands(inbox_rx, writer, &mirror))?;

        if has_acks {
            while history_rx.recv() == Ok(History::Continues) {}
        } else {
            // A busy program is never silent.
            let deadline = host_program.is_some().then(|| Instant::now() + HISTORY_TIMEOUT);
            while history_rx.recv_timeout(HISTORY_TIMEOUT) == Ok(History::Continues)
                && deadline.is_none_or(|deadline| Instant::now() < deadline)
            {}
        }
        Ok(Self { observed, commands, history_start, host_program, has_acks, closed })
    }
}

/// Applies the lines of a connection until it ends. Lines that cannot be decoded are skipped.
fn receive_events(mut connection: Connection, mirror: &Mutex<Mirror>, history_tx: &std_mpsc::Sender<History>) {
    let mut line = mem::take(&mut connection.first_line);
    while !line.is_empty() {
        let mut history = History::Continues;
        match decode_line(&line) {
            Ok(
                DecodedLine::Event(at, event)
                | DecodedLine::NewerVersion(at, event, _)
                | DecodedLine::Partial(at, event, _),
            ) => {
                if matches!(event, Event::Clock { .. }) {
                    history = History::Complete;
                }
                mirror.lock().on_event(event, at);
            }
            Ok(DecodedLine::Derived) => {
                if let Ok(result) = serde_json::from_slice(&line) {
                    mirror.lock().on_result(result);
                }
            }
            Ok(DecodedLine::Unknown(_)) | Err(_) => {}
        }
        // The receiver is dropped once the history is complete.
        let _ = history_tx.send(history);

        line.clear();
        if connection.reader.read_until(b'\n', &mut line).is_err() {
            return;
        }
    }
}

fn send_commands(mut inbox: mpsc::Receiver<RemoteCommand>, mut writer: impl Write, mirror: &Mutex<Mirror>) {
    while let Some(command) = inbox.blocking_recv() {
        mirror.lock().on_sending(&command);
        // If the write fails, the events end too, and that is reported.
        let _ = write_line(&mut writer, command.line.trim());
    }
}
