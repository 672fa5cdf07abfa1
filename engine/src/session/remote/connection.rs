//! A connection to a node in another process: its lines, and where commands go.

#[cfg(unix)]
use std::fs;
use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write},
    process::{Child, Command, Stdio},
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

#[cfg(unix)]
use super::instances::{commands, other_instances};
use super::{Place, WindowId};
use crate::{
    dht::{Event, NodeEvent, cut, system, visible},
    recording::{
        Unreadable,
        line::{self, Read},
    },
};

/// Bytes to read before the first line of a node: a server may greet first.
const MAX_GREETING: u64 = 16 * 1024 * 1024;
/// How each line of a node begins.
const START: &[u8] = br#"{"t":"#;
/// Characters to show of a greeting.
const MAX_SHOWN: usize = 200;
/// How long a command may take to end after its output. Until then it may still say why.
const LAST_WORDS: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(5);

pub(super) type Lines = BufReader<Box<dyn io::Read + Send>>;

pub(super) struct Connection {
    /// The first line, which was read already.
    pub(super) first: Vec<u8>,
    pub(super) from: Lines,
    pub(super) to: Option<Box<dyn Write + Send>>,
    /// The program that the node is part of, if it is not kadscope.
    pub(super) program: Option<String>,
    process: Option<Process>,
}

/// A command that was started.
struct Process {
    child: Child,
    /// The last line that it wrote to standard error.
    last_words: Arc<Mutex<String>>,
    /// Reads them.
    errors: JoinHandle<()>,
}

impl Process {
    /// Waits a moment until this is so.
    fn wait_until(&mut self, is_so: impl Fn(&mut Self) -> bool) {
        let start = Instant::now();
        while !is_so(self) && start.elapsed() < LAST_WORDS {
            thread::sleep(POLL);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill(); // it may have ended by itself
        let _ = self.child.wait();
    }
}

impl Connection {
    /// Connects, and waits for the first line. A window says which one it is.
    pub(super) fn open(place: &Place, window: Option<&WindowId>) -> Result<Self, Unreadable> {
        let mut connection = match place {
            Place::Socket(path) => socket(path)?,
            Place::Command(words) => command(words)?,
        };
        if let (Some(to), Some(window)) = (&mut connection.to, window) {
            let _ = writeln!(to, "{}", window.0).and_then(|()| to.flush()); // if it fails, the lines end too
        }
        let (mut greeting, mut left) = (String::new(), MAX_GREETING);
        loop {
            connection.first.clear();
            let read = connection.from.by_ref().take(left).read_until(b'\n', &mut connection.first).unwrap_or(0);
            if read == 0 {
                let why = connection.end();
                return Err(Unreadable::Silent(if greeting.is_empty() { why } else { format!("{why}: {greeting}") }));
            }
            if let Some(start) = connection.first.windows(START.len()).position(|bytes| bytes == START) {
                connection.first.drain(..start); // a shell may have set the title of its terminal, which ends no line
            }
            match line::read(&connection.first) {
                Ok(Read::Event(_, Event::Node(NodeEvent::Session(session)))) => connection.program = session.program,
                Ok(_) => {}
                Err(_) if !connection.first.trim_ascii_start().starts_with(b"{") => {
                    left -= read as u64;
                    let text = String::from_utf8_lossy(&connection.first);
                    if !text.trim().is_empty() {
                        greeting = cut(&visible(text.trim()), MAX_SHOWN);
                    }
                    continue;
                }
                Err(fault) => return Err(Unreadable::Other(fault)),
            }
            return Ok(connection);
        }
    }

    fn new(from: impl io::Read + Send + 'static, to: impl Write + Send + 'static, process: Option<Process>) -> Self {
        let from = BufReader::new(Box::new(from) as Box<dyn io::Read + Send>);
        Self { first: Vec::new(), from, to: Some(Box::new(to)), program: None, process }
    }

    /// Ends the command, and returns why it has ended.
    pub(super) fn end(&mut self) -> String {
        self.to = None;
        let Some(process) = &mut self.process else {
            return "the connection was closed".to_owned();
        };
        process.wait_until(|process| !matches!(process.child.try_wait(), Ok(None)));
        let _ = process.child.kill(); // it may have ended by itself
        let status = process.child.wait();
        process.wait_until(|process| process.errors.is_finished()); // another process may keep it open
        let last_words = visible(process.last_words.lock().trim());
        match status {
            _ if !last_words.is_empty() => last_words,
            Ok(status) => status.to_string(),
            Err(error) => system(&error),
        }
    }
}

#[cfg(unix)]
fn socket(path: &std::path::Path) -> Result<Connection, Unreadable> {
    let stream = std::os::unix::net::UnixStream::connect(path).map_err(|error| {
        let copies = other_instances(path);
        match owner(path) {
            _ if !copies.is_empty() => Unreadable::OtherInstances(commands(&copies)),
            Some(owner) if error.kind() == io::ErrorKind::PermissionDenied => Unreadable::OfOtherUser(owner),
            _ => Unreadable::NotConnected(error),
        }
    })?;
    let to = stream.try_clone()?;
    Ok(Connection::new(stream, to, None))
}

/// Returns the name of the user that a file belongs to, or the first folder on the way to it that can be seen.
#[cfg(unix)]
fn owner(path: &std::path::Path) -> Option<String> {
    let seen = path.ancestors().find_map(|path| fs::metadata(path).ok())?;
    let id = std::os::unix::fs::MetadataExt::uid(&seen).to_string();
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let fields = users.lines().map(|user| user.split(':').collect::<Vec<_>>());
    let name =
        fields.filter(|fields| fields.get(2) == Some(&&*id)).find_map(|fields| Some((*fields.first()?).to_owned()));
    Some(name.unwrap_or(id)) // systemd makes up users that are not in the file
}

#[cfg(not(unix))]
fn socket(_: &std::path::Path) -> Result<Connection, Unreadable> {
    Err(Unreadable::NoSockets)
}

fn command(words: &[String]) -> Result<Connection, Unreadable> {
    let (program, arguments) = words.split_first().ok_or(Unreadable::Empty)?;
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(Unreadable::NotConnected)?;
    let (Some(to), Some(from), Some(errors)) = (child.stdin.take(), child.stdout.take(), child.stderr.take()) else {
        return Err(io::Error::other("no pipes").into());
    };
    let last_words = Arc::new(Mutex::new(String::new()));
    let heard = Arc::clone(&last_words);
    let errors = thread::Builder::new().name("errors".to_owned()).spawn(move || {
        for line in BufReader::new(errors).lines().map_while(Result::ok).filter(|line| !line.trim().is_empty()) {
            *heard.lock() = line;
        }
    })?;
    Ok(Connection::new(from, to, Some(Process { child, last_words, errors })))
}
