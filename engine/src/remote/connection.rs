//! A connection to a node in another process, through a Unix socket or the pipes of a child process.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Arc, OnceLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde::Deserialize;

#[cfg(unix)]
use super::instances::{format_attach_commands, other_instances};
use super::{AttachTarget, ViewerToken, error_tail::ErrorTail, write_line};
use crate::{
    dht::{NodeEvent, truncate_chars},
    event::Event,
    format::{describe_io_error, escape_unsafe_chars},
    recording::{
        OpenError,
        line::{self, DecodedLine},
    },
};

/// Limit on the output that may precede a node's first event, such as the login banner of a server.
const MAX_BANNER_BYTES: u64 = 16 * 1024 * 1024;
/// Limit on the part of a banner that an error message quotes.
const MAX_QUOTED_BANNER_CHARS: usize = 200;
/// The bytes with which every event begins.
const EVENT_PREFIX: &[u8] = br#"{"t":"#;
/// How long a child process may take to exit after its output has ended. It may still print the reason in that time.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(1);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) type EventReader = BufReader<Box<dyn io::Read + Send>>;

pub(super) struct Connection {
    /// The first event, which has already been consumed from `reader`.
    pub(super) first_line: Vec<u8>,
    pub(super) reader: EventReader,
    pub(super) writer: Option<Box<dyn Write + Send>>,
    /// The program that embeds the node, if it is not kadscope.
    pub(super) host_program: Option<String>,
    /// Whether the node marks the end of its history, and acknowledges each line with its ID.
    pub(super) has_acks: bool,
    process: Option<ChildProcess>,
}

/// What the first line says about the connection, as opposed to the session.
#[derive(Deserialize)]
struct Greeting {
    acks: bool,
}

/// A child process that is killed when this is dropped.
struct ChildProcess {
    child: Arc<Mutex<Child>>,
    errors: Arc<Mutex<ErrorTail>>,
    stderr_reader: JoinHandle<()>,
}

impl ChildProcess {
    /// Lets the process exit or kills it, and returns its last error message or else its exit status.
    fn terminate(&mut self) -> String {
        wait_briefly_until(|| !matches!(self.child.lock().try_wait(), Ok(None)));
        let status = kill(&self.child);

        // Another process may have inherited the pipe and keep it open, so the thread cannot be joined.
        wait_briefly_until(|| self.stderr_reader.is_finished());
        if let Some(errors) = self.errors.lock().to_line() {
            return errors;
        }

        match status {
            Ok(status) => status.to_string(),
            Err(error) => describe_io_error(&error),
        }
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        let _ = kill(&self.child);
    }
}

/// Ends a process. It gets SIGTERM first, so that ssh can restore the terminal after its prompt for a password.
fn kill(child: &Mutex<Child>) -> io::Result<ExitStatus> {
    let mut child = child.lock();
    #[cfg(unix)]
    if matches!(child.try_wait(), Ok(None)) {
        use rustix::process::{Pid, Signal, kill_process};

        let _ = kill_process(Pid::from_child(&child), Signal::TERM);
        wait_briefly_until(|| !matches!(child.try_wait(), Ok(None)));
    }
    // This fails harmlessly if the process has already exited.
    let _ = child.kill();
    child.wait()
}

/// A handle with which another thread can end the forwarding command of a connection that is still being opened.
#[derive(Clone, Default)]
pub struct Forwarder(Arc<OnceLock<ForwardingCommand>>);

struct ForwardingCommand {
    child: Arc<Mutex<Child>>,
    errors: Arc<Mutex<ErrorTail>>,
}

impl Forwarder {
    /// Ends the command, if one has been started. Returns the last error that it had printed by then.
    pub fn kill(&self) -> Option<String> {
        let ForwardingCommand { child, errors } = self.0.get()?;
        let last_error = errors.lock().to_line();
        let _ = kill(child);
        last_error
    }
}

/// Polls `condition` until it holds, but for no longer than [`EXIT_GRACE_PERIOD`].
fn wait_briefly_until(mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() && start.elapsed() < EXIT_GRACE_PERIOD {
        thread::sleep(EXIT_POLL_INTERVAL);
    }
}

impl Connection {
    /// Connects, sends the viewer's ID if there is one, and waits for the first event.
    pub(super) fn open(place: &AttachTarget, viewer_id: Option<&ViewerToken>) -> Result<Self, OpenError> {
        let mut connection = Self::start(place)?;
        if let Some(viewer_id) = viewer_id
            && let Some(writer) = &mut connection.writer
        {
            // If the write fails, the read below fails too and reports the reason.
            let _ = write_line(writer, &viewer_id.0);
        }

        connection.read_first_event()?;
        Ok(connection)
    }

    /// Like [`Self::open`] without a viewer's ID, but lets `forwarder` end the wait.
    pub(super) fn open_with(place: &AttachTarget, forwarder: &Forwarder) -> Result<Self, OpenError> {
        let mut connection = Self::start(place)?;
        if let Some(ChildProcess { child, errors, .. }) = &connection.process {
            forwarder.0.get_or_init(|| ForwardingCommand { child: Arc::clone(child), errors: Arc::clone(errors) });
        }
        connection.read_first_event()?;
        Ok(connection)
    }

    fn start(place: &AttachTarget) -> Result<Self, OpenError> {
        match place {
            AttachTarget::Socket(path) => connect_socket(path),
            AttachTarget::Command(command_line) => spawn_child(command_line),
        }
    }

    fn new(
        reader: impl io::Read + Send + 'static,
        writer: impl Write + Send + 'static,
        process: Option<ChildProcess>,
    ) -> Self {
        Self {
            first_line: Vec::new(),
            reader: BufReader::new(Box::new(reader)),
            writer: Some(Box::new(writer)),
            host_program: None,
            has_acks: false,
            process,
        }
    }

    /// Skips any banner, and reads the first event into `first_line`.
    fn read_first_event(&mut self) -> Result<(), OpenError> {
        let mut last_banner_line = String::new();
        let mut remaining_bytes = MAX_BANNER_BYTES;
        loop {
            self.first_line.clear();
            let length =
                self.reader.by_ref().take(remaining_bytes).read_until(b'\n', &mut self.first_line).unwrap_or(0);
            if length == 0 {
                let reason = self.close();
                let message =
                    if last_banner_line.is_empty() { reason } else { format!("{reason}: {last_banner_line}") };
                return Err(OpenError::ClosedBeforeFirstLine(message));
            }

            // A shell may have printed an escape sequence that sets the terminal title, with no newline after it.
            if let Some(start) = self.first_line.windows(EVENT_PREFIX.len()).position(|bytes| bytes == EVENT_PREFIX) {
                self.first_line.drain(..start);
            }

            match line::decode_line(&self.first_line) {
                Ok(DecodedLine::Event(_, Event::Node(NodeEvent::Session(session)))) => {
                    self.host_program = session.program;
                    self.has_acks = serde_json::from_slice(&self.first_line).is_ok_and(|Greeting { acks }| acks);
                    return Ok(());
                }
                Ok(_) => return Ok(()),
                Err(error) if self.first_line.trim_ascii_start().starts_with(b"{") => {
                    return Err(OpenError::InvalidFirstLine(error));
                }
                // A line that does not look like JSON is part of the banner.
                Err(_) => {
                    remaining_bytes -= length as u64;
                    let text = String::from_utf8_lossy(&self.first_line);
                    if !text.trim().is_empty() {
                        last_banner_line = truncate_chars(&escape_unsafe_chars(text.trim()), MAX_QUOTED_BANNER_CHARS);
                    }
                }
            }
        }
    }

    /// Closes the connection, and returns a description of why it ended.
    pub(super) fn close(&mut self) -> String {
        self.writer = None;
        match &mut self.process {
            Some(process) => process.terminate(),
            None => "the connection was closed".to_owned(),
        }
    }
}

#[cfg(unix)]
fn connect_socket(path: &Path) -> Result<Connection, OpenError> {
    let stream = std::os::unix::net::UnixStream::connect(path).map_err(|error| diagnose_connect_error(path, error))?;
    let writer = stream.try_clone()?;
    Ok(Connection::new(stream, writer, None))
}

#[cfg(not(unix))]
fn connect_socket(_: &Path) -> Result<Connection, OpenError> {
    Err(OpenError::SocketsUnsupported)
}

/// Returns the most helpful explanation of a failure to connect to a socket.
#[cfg(unix)]
fn diagnose_connect_error(path: &Path, error: io::Error) -> OpenError {
    let others = other_instances(path);
    if !others.is_empty() {
        return OpenError::OtherInstances(format_attach_commands(&others));
    }
    if error.kind() == io::ErrorKind::PermissionDenied
        && let Some(owner) = crate::files::owner_name(path)
    {
        return OpenError::OwnedByOtherUser(owner);
    }
    OpenError::NotConnected(error)
}

fn spawn_child(command_line: &[String]) -> Result<Connection, OpenError> {
    let (program, arguments) = command_line.split_first().ok_or(OpenError::Empty)?;
    let mut child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(OpenError::NotConnected)?;

    let missing_pipe = || io::Error::other("cannot open pipes to the process");
    let stdin = child.stdin.take().ok_or_else(missing_pipe)?;
    let stdout = child.stdout.take().ok_or_else(missing_pipe)?;
    let stderr = child.stderr.take().ok_or_else(missing_pipe)?;

    let errors = Arc::new(Mutex::new(ErrorTail::default()));
    let stderr_reader = thread::Builder::new().name("errors".to_owned()).spawn({
        let errors = Arc::clone(&errors);
        move || {
            // The pipe must stay open whatever the program writes, or its next write would kill it.
            for line in BufReader::new(stderr).split(b'\n').map_while(Result::ok) {
                errors.lock().push(String::from_utf8_lossy(&line).trim_end());
            }
        }
    })?;

    let process = ChildProcess { child: Arc::new(Mutex::new(child)), errors, stderr_reader };
    Ok(Connection::new(stdout, stdin, Some(process)))
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn program_that_crashes_is_reported_with_its_error() {
        let trace = "    at app.mjs\n".repeat(20);
        for (output, expected) in [
            ("Error: cannot start\n\nCaused by:\n    boom", "Error: cannot start | Caused by: boom"),
            (&format!("Error: boom\n{trace}\nNode.js v20"), "Error: boom | at app.mjs | … at app.mjs | Node.js v20"),
            ("Traceback:\n  File app.py\nError: boom", "Traceback: File app.py | Error: boom"),
            ("1\n2\n3\n4\n5\n6\n7\nError: boom", "2 | 3 | 4 | 5 | 6 | 7 | Error: boom"),
            ("\n  Error: boom\n", "Error: boom"),
        ] {
            let command = ["sh", "-c", "echo \"$0\" >&2", output].map(str::to_owned);
            let error = Connection::open(&AttachTarget::Command(command.into()), None).err();
            assert!(matches!(&error, Some(OpenError::ClosedBeforeFirstLine(why)) if why == expected), "{error:?}");
        }
    }

    #[test]
    fn errors_that_are_not_utf8_are_still_read() {
        let command = ["sh", "-c", r"printf 'caf\351\nboom\n' >&2"].map(str::to_owned);
        let error = Connection::open(&AttachTarget::Command(command.into()), None).err();
        let expected = "caf\u{fffd} | boom";
        assert!(matches!(&error, Some(OpenError::ClosedBeforeFirstLine(why)) if why == expected), "{error:?}");
    }
}
