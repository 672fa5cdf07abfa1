//! Attaches to a node that runs in another process.
//!
//! The node's events arrive through a socket or from a child process, and are spooled to a temporary file for the
//! player. Commands travel the other way.

mod connection;
mod copier;
mod error_tail;
mod feed;
mod instances;
mod relay;
mod script_session;

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{
        Arc, LazyLock,
        atomic::{
            AtomicBool,
            Ordering::{Acquire, Relaxed, Release},
        },
        mpsc::{Receiver, Sender, channel},
    },
    thread,
    time::Duration,
};

use data_encoding::{Encoding, Specification};
use parking_lot::Mutex;

use crate::{
    command::{Command, Context, WatchRequest, parse, typed_key},
    dht::Key,
    event::Event,
    recording::{
        OpenError,
        line::{DecodedLine, decode_line},
        messages::{NOT_RECORDING_MESSAGE, already_recording_message, write_error_message},
    },
    session::{CommandTicket, IdSender},
};
use connection::Connection;
pub use connection::Forwarder;
pub(crate) use copier::Opening;
use copier::SpoolCopier;
use feed::Feed;
pub use instances::other_instances;
pub(crate) use instances::other_recordings;
pub use relay::relay_stdio;
pub use script_session::ScriptSession;

/// Without acknowledgments, nothing would say which result belongs to a command.
pub const NO_ACKS_MESSAGE: &str = "not sent: the node does not acknowledge commands. If it is a kadscope, upgrade it";

/// A viewer asks its node to watch a key with a line of the key's bits. Like its token, that is blank, and so no command.
static BLANK_BITS: LazyLock<Encoding> = LazyLock::new(|| {
    let specification = Specification { symbols: " \t".to_owned(), ..Specification::new() };
    specification.encoding().expect("two symbols are an encoding")
});
/// Distinguishes such a line from the indentation of an empty line in a script.
const WATCH_PREFIX: char = '\x0c';
/// Begins a line that only renews a watch. An older node ignores it.
const RENEWAL_PREFIX: char = '\x0b';
/// The time between two attempts to connect, or to create a spool file.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Tells the user how to restart a child process that has exited.
const RESTART_HINT: &str = "Press Space to restart it";
/// How often to check whether the user has requested a restart.
const RESTART_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How to reach a node in another process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AttachTarget {
    /// The socket of `kadscope serve`.
    Socket(PathBuf),
    /// The command line of a program that prints the node's events and reads commands, such as `ssh`.
    Command(Vec<String>),
}

impl AttachTarget {
    /// Returns the path or command line as the user typed it.
    pub fn name(&self) -> String {
        match self {
            Self::Socket(path) => path.display().to_string(),
            Self::Command(arguments) => arguments.join(" "),
        }
    }
}

/// Distinguishes a viewer from other viewers and from scripts, and lets the node recognize it when it reconnects.
///
/// The ID is a line of random spaces and tabs, because every version of kadscope ignores blank lines.
struct ViewerToken(String);

impl ViewerToken {
    const CHAR_COUNT: usize = 32;

    fn random() -> Self {
        Self((0..Self::CHAR_COUNT).map(|_| if fastrand::bool() { ' ' } else { '\t' }).collect())
    }
}

/// A handle to a node in another process.
#[derive(Clone)]
pub struct RemoteNode(Arc<Shared>);

/// The state that the handles share with the threads that receive events and send commands.
struct Shared {
    place: AttachTarget,
    source_count: usize,
    viewer_id: ViewerToken,
    /// The program that embeds the node, if it is not kadscope. Such a program accepts no commands.
    host_program: Option<String>,
    /// The file with the events received so far.
    spool_file: Mutex<Arc<File>>,
    /// The sending half of the latest connection.
    writer: Mutex<Option<Box<dyn Write + Send>>>,
    is_connected: AtomicBool,
    /// Whether a child process that has exited should be started again.
    restart_requested: AtomicBool,
    is_closed: AtomicBool,
    /// The lines to send. Those that are commands have a sender for their ID.
    commands_tx: Sender<(String, Option<IdSender>)>,
    has_acks: AtomicBool,
    /// The commands that the node has yet to acknowledge, oldest first.
    sent: Mutex<VecDeque<IdSender>>,
    recording: Mutex<Option<SpoolCopier>>,
}

impl RemoteNode {
    /// Connects to the node, and returns once its first event has arrived. The viewer has `source_count` sources.
    ///
    /// # Errors
    /// Returns an error if the connection cannot be established.
    pub(crate) fn connect(place: AttachTarget, source_count: usize) -> Result<Self, OpenError> {
        let viewer_id = ViewerToken::random();
        let mut connection = Connection::open(&place, Some(&viewer_id))?;
        let mut feed = Feed::new(source_count)?;
        feed.on_connected(&connection.first_line)?;

        if let (AttachTarget::Socket(path), 1) = (&place, source_count) {
            let others = other_instances(path);
            if !others.is_empty() {
                let commands = instances::format_attach_commands(&others);
                feed.info(&format!("other instances of this program are running: {commands}"))?;
            }
        }

        let (commands_tx, commands_rx) = channel();
        let shared = Arc::new(Shared {
            place,
            source_count,
            viewer_id,
            host_program: connection.host_program.take(),
            spool_file: Mutex::new(feed.file()),
            writer: Mutex::new(connection.writer.take()),
            is_connected: AtomicBool::new(true),
            restart_requested: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            commands_tx,
            has_acks: AtomicBool::new(connection.has_acks),
            sent: Mutex::default(),
            recording: Mutex::default(),
        });

        let receiver = Arc::clone(&shared);
        thread::Builder::new().name("remote".to_owned()).spawn(move || receiver.receive_events(connection, feed))?;
        let sender = Arc::clone(&shared);
        thread::Builder::new().name("commands".to_owned()).spawn(move || sender.send_commands(&commands_rx))?;
        Ok(Self(shared))
    }

    /// Returns the file with the events received so far. A new file replaces it when it is full.
    pub(crate) fn spool_file(&self) -> Arc<File> {
        Arc::clone(&self.0.spool_file.lock())
    }

    /// Returns the path or command line as the user typed it.
    pub(crate) fn name(&self) -> String {
        self.0.place.name()
    }

    pub fn is_connected(&self) -> bool {
        self.0.is_connected.load(Acquire)
    }

    /// Restarts the child process if it has exited. Sockets reconnect without this.
    pub(crate) fn request_restart(&self) {
        self.0.restart_requested.store(true, Relaxed);
    }

    /// Sends a command that was typed as `line`. Its result arrives as an event.
    ///
    /// # Errors
    /// Returns a message if there is no connection, or if the node accepts no commands.
    pub(crate) fn send(&self, line: String, command: &Command) -> Result<CommandTicket, String> {
        if let Some(program) = &self.0.host_program {
            return Err(format!("{program} takes no commands from this viewer; run them in the program itself"));
        }

        let not_connected =
            || format!("not sent: there is no connection to {}. Try again when the header shows LIVE", self.name());
        if !self.is_connected() {
            return Err(not_connected());
        }
        if !self.0.has_acks.load(Relaxed) {
            return Err(NO_ACKS_MESSAGE.to_owned());
        }
        // Sending the line preserves how its key was typed. That is safe only if the line does not abbreviate a peer
        // or name a local file.
        let is_self_contained = parse(&line, Context::syntax_only()).is_ok_and(|parsed| parsed == *command);
        let line = if is_self_contained && typed_key(&line).is_some() { line } else { command.to_string() };
        let (id_tx, ticket) = CommandTicket::awaited();
        self.0.commands_tx.send((line, Some(id_tx))).map_err(|_| not_connected())?;
        Ok(ticket)
    }

    /// Asks the node to watch a key, if it can.
    pub fn watch_key(&self, request: &WatchRequest) {
        if self.is_connected() && self.0.host_program.is_none() {
            let _ = self.0.commands_tx.send((format_watch_request(request), None));
        }
    }

    /// Starts to save past and future events to a file, beginning as `open` says, and returns the result of the `record` command.
    pub(crate) fn start_recording(
        &self,
        path: &Path,
        open: impl FnOnce(Arc<File>) -> Opening + Send + 'static,
    ) -> Result<String, String> {
        let mut recording = self.0.recording.lock();
        if let Some(copier) = &*recording
            && copier.is_running()
        {
            return Err(already_recording_message(copier.path()));
        }

        let remote = self.clone();
        let copier = SpoolCopier::start(path, move || remote.spool_file(), open)
            .map_err(|error| write_error_message(path, &error))?;
        *recording = Some(copier);
        Ok(format!("recording to {}", path.display()))
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.0.recording.lock().as_ref().is_some_and(SpoolCopier::is_running)
    }

    /// Removes a recording that has stopped by itself, and returns its result.
    pub fn take_finished_recording(&self) -> Option<Result<String, String>> {
        self.0.recording.lock().take_if(|copier| !copier.is_running()).map(SpoolCopier::stop)
    }

    /// Stops the recording, and returns the result of the `record off` command.
    pub(crate) fn stop_recording(&self) -> Result<String, String> {
        match self.0.recording.lock().take() {
            Some(copier) => copier.stop(),
            None => Err(NOT_RECORDING_MESSAGE.to_owned()),
        }
    }

    /// Closes the connection and stops the recording. Returns a message if the recording is incomplete.
    pub fn close(&self) -> Option<String> {
        self.0.is_closed.store(true, Relaxed);
        *self.0.writer.lock() = None;

        let copier = self.0.recording.lock().take()?;
        copier.stop().err()
    }
}

impl Shared {
    /// Spools events until the remote is closed, and reconnects whenever the connection ends.
    fn receive_events(&self, mut connection: Connection, mut feed: Feed) {
        loop {
            let copy_result = feed.copy_from(&mut connection.reader, |line| self.find_command_id(line));
            let needs_new_file = copy_result.is_err() || feed.is_full();

            // A child process that is only stopped to switch files restarts without the user's request. This is set
            // before the user learns of the disconnect, so that it cannot overwrite a request.
            self.restart_requested.store(needs_new_file, Relaxed);
            self.is_connected.store(false, Release);
            self.sent.lock().clear();
            let reason = connection.close();

            if needs_new_file {
                let Some(new_feed) = self.wait_for_new_feed() else { return };
                feed = new_feed;
            } else {
                let warning = match &self.place {
                    AttachTarget::Socket(path) => format!("lost the connection to {}; reconnecting", path.display()),
                    AttachTarget::Command(_) => format!("{} ended: {reason}. {RESTART_HINT}", self.place.name()),
                };
                let _ = feed.warn(warning);
            }

            let Some(new_connection) = self.reconnect(&mut feed) else { return };
            connection = new_connection;
        }
    }

    /// Creates an empty feed as soon as the temporary directory has room. Returns `None` if the remote is closed first.
    fn wait_for_new_feed(&self) -> Option<Feed> {
        while !self.is_closed.load(Relaxed) {
            if let Ok(feed) = Feed::new(self.source_count) {
                return Some(feed);
            }
            thread::sleep(RETRY_INTERVAL);
        }
        None
    }

    /// Reconnects to a socket as soon as possible, or restarts the child process on request.
    ///
    /// Returns `None` if the remote is closed first.
    fn reconnect(&self, feed: &mut Feed) -> Option<Connection> {
        let is_child_process = matches!(self.place, AttachTarget::Command(_));
        while !self.is_closed.load(Relaxed) {
            if is_child_process && !self.restart_requested.swap(false, Relaxed) {
                thread::sleep(RESTART_CHECK_INTERVAL);
                continue;
            }

            match Connection::open(&self.place, Some(&self.viewer_id)) {
                Ok(mut connection) => {
                    if feed.on_connected(&connection.first_line).is_ok() {
                        *self.spool_file.lock() = feed.file();
                        let mut writer = self.writer.lock();
                        self.sent.lock().clear();
                        self.has_acks.store(connection.has_acks, Relaxed);
                        *writer = connection.writer.take();
                        self.is_connected.store(true, Relaxed);
                        return Some(connection);
                    }
                }
                Err(error) if is_child_process => {
                    let _ = feed.warn(format!("{}: {error}. {RESTART_HINT}", self.place.name()));
                }
                Err(_) => {}
            }
            thread::sleep(RETRY_INTERVAL);
        }
        None
    }

    fn send_commands(&self, commands: &Receiver<(String, Option<IdSender>)>) {
        for (line, id_tx) in commands {
            if let Some(writer) = self.writer.lock().as_mut() {
                self.sent.lock().extend(id_tx);
                // If the write fails, the event stream ends too, and the receiving thread reports that.
                let _ = write_line(writer, &line);
            }
        }
    }

    /// Passes on the ID of a command that was sent, if a line reveals it.
    fn find_command_id(&self, line: &[u8]) {
        let mut sent = self.sent.lock();
        if !sent.is_empty()
            && let Ok(DecodedLine::Event(_, Event::CommandAccepted { command_id })) = decode_line(line)
            && let Some(id_tx) = sent.pop_front()
        {
            id_tx.send_replace(Some(command_id));
        }
    }
}

fn format_watch_request(request: &WatchRequest) -> String {
    let prefix = if matches!(request, WatchRequest::Start(_)) { WATCH_PREFIX } else { RENEWAL_PREFIX };
    format!("{prefix}{}", BLANK_BITS.encode(request.key().bytes()))
}

/// Returns the watch that a viewer's blank line asks for.
pub fn parse_watch_request(line: &str) -> Option<WatchRequest> {
    let bits = line.strip_prefix([WATCH_PREFIX, RENEWAL_PREFIX])?;
    let key = BLANK_BITS.decode(bits.as_bytes()).ok().filter(|key| !key.is_empty()).map(Key::new)?;
    Some(if line.starts_with(WATCH_PREFIX) { WatchRequest::Start(key) } else { WatchRequest::Renew(key) })
}

/// Writes a line and flushes it.
fn write_line(writer: &mut impl Write, line: &str) -> io::Result<()> {
    writeln!(writer, "{line}")?;
    writer.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indented_empty_line_starts_no_watch() {
        for request in [WatchRequest::Start(Key::new("color")), WatchRequest::Renew(Key::new("color"))] {
            let line = format_watch_request(&request);
            assert_eq!(line.trim(), "", "an older node would run the line as a command");
            assert_eq!(parse_watch_request(&line), Some(request));
        }
        assert_eq!(parse_watch_request(&" ".repeat(8)), None);
    }
}
