//! Looks into a node that runs in another process: receives its lines through a socket or from a command, keeps them in a
//! temporary file for the player, and sends commands.

mod ask;
mod connection;
mod copying;
mod feed;
mod instances;
mod pass_on;

use std::{
    fs::File,
    io::Write,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
        mpsc::{Receiver, Sender, channel},
    },
    thread,
    time::Duration,
};

use parking_lot::Mutex;

use super::program::{NOT_RECORDING, already_recording, not_written};
use crate::{command::Command, recording::Unreadable};
pub use ask::ask;
use connection::Connection;
use copying::Copying;
use feed::Feed;
pub use instances::other_instances;
pub(super) use instances::other_recordings;
pub use pass_on::pass_on;

/// Time between two attempts to connect.
const AGAIN: Duration = Duration::from_secs(1);
/// How a command that ended is started again.
const AGAIN_WITH: &str = "Space starts it again";
/// How often to check whether a command may be started again.
const RESTART_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Where the lines of a node come from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Place {
    /// The socket of `kadscope serve`.
    Socket(PathBuf),
    /// A program that prints them, and reads commands, such as `ssh`.
    Command(Vec<String>),
}

impl Place {
    /// Returns the place as it is typed.
    pub fn name(&self) -> String {
        match self {
            Self::Socket(path) => path.display().to_string(),
            Self::Command(words) => words.join(" "),
        }
    }
}

/// Tells a window from others and from scripts, and lets the node recognize it when it connects again. It is a line of
/// blanks, which every version of kadscope ignores.
struct WindowId(String);

impl WindowId {
    /// Blanks in an ID.
    const LENGTH: usize = 32;

    fn new() -> Self {
        Self((0..Self::LENGTH).map(|_| if fastrand::bool() { ' ' } else { '\t' }).collect())
    }
}

/// A node in another process.
#[derive(Clone)]
pub struct Remote(Arc<Shared>);

struct Shared {
    place: Place,
    id: WindowId,
    /// The program that the node is part of, if it is not kadscope. It takes no commands.
    program: Option<String>,
    /// The lines so far.
    file: Mutex<Arc<File>>,
    /// Receives commands, while there is a connection.
    to: Mutex<Option<Box<dyn Write + Send>>>,
    is_connected: AtomicBool,
    /// Whether a command that ended may be started again.
    may_start: AtomicBool,
    is_over: AtomicBool,
    typed: Sender<String>,
    copying: Mutex<Option<Copying>>,
}

impl Remote {
    /// Connects, and returns once the first line has arrived.
    ///
    /// # Errors
    /// Returns why there is no connection.
    pub(super) fn connect(place: Place) -> Result<Self, Unreadable> {
        let id = WindowId::new();
        let mut connection = Connection::open(&place, Some(&id))?;
        let mut feed = Feed::new()?;
        feed.begin(&connection.first)?;
        if let Place::Socket(path) = &place {
            let copies = other_instances(path);
            if !copies.is_empty() {
                feed.tell(&format!("other copies of the program run, too: {}", instances::commands(&copies)))?;
            }
        }
        let (typed, lines) = channel();
        let remote = Self(Arc::new(Shared {
            place,
            id,
            program: connection.program.take(),
            file: Mutex::new(feed.file()),
            to: Mutex::new(connection.to.take()),
            is_connected: AtomicBool::new(true),
            may_start: AtomicBool::default(),
            is_over: AtomicBool::default(),
            typed,
            copying: Mutex::default(),
        }));
        let (receiving, sending) = (Arc::clone(&remote.0), Arc::clone(&remote.0));
        thread::Builder::new().name("remote".to_owned()).spawn(move || receiving.receive(connection, feed))?;
        thread::Builder::new().name("typed".to_owned()).spawn(move || sending.send(&lines))?;
        Ok(remote)
    }

    /// Returns the file with the lines so far. Another one replaces it when it is full.
    pub(super) fn file(&self) -> Arc<File> {
        Arc::clone(&self.0.file.lock())
    }

    /// Returns where the node is, as it was typed.
    pub(super) fn name(&self) -> String {
        self.0.place.name()
    }

    pub fn is_connected(&self) -> bool {
        self.0.is_connected.load(Relaxed)
    }

    /// Starts a command again if it has ended. A socket is tried again anyway.
    pub(super) fn start_again(&self) {
        self.0.may_start.store(true, Relaxed);
    }

    /// Sends a command; its result is an event.
    ///
    /// # Errors
    /// Returns an error if there is no connection, or if the node takes no commands.
    pub(super) fn send(&self, command: &Command) -> Result<(), String> {
        if let Some(program) = &self.0.program {
            return Err(format!(
                "{program} takes no commands from here. Use it where it runs; this window shows what it does"
            ));
        }
        let is_sent = self.is_connected() && self.0.typed.send(command.to_string()).is_ok();
        if is_sent {
            return Ok(());
        }
        Err(format!("not sent: there is no connection to {}. Try again when the header says LIVE", self.name()))
    }

    /// Starts to save all lines so far, and those to come. Returns the answer.
    pub(super) fn record(&self, path: &Path) -> Result<String, String> {
        let mut copying = self.0.copying.lock();
        if let Some(copying) = copying.as_ref().filter(|copying| copying.is_running()) {
            return Err(already_recording(copying.path()));
        }
        let remote = self.clone();
        let started = Copying::start(path, move || remote.file());
        *copying = Some(started.map_err(|error| not_written("record", path, &error))?);
        Ok(format!("recording to {}", path.display()))
    }

    pub(super) fn is_recording(&self) -> bool {
        self.0.copying.lock().as_ref().is_some_and(Copying::is_running)
    }

    /// Returns why a recording has ended by itself, but only once.
    pub fn recording_failed(&self) -> Option<Result<String, String>> {
        self.0.copying.lock().take_if(|copying| !copying.is_running()).map(Copying::stop)
    }

    /// Ends what [`record`](Self::record) began. Returns the answer.
    pub(super) fn stop_recording(&self) -> Result<String, String> {
        self.0.copying.lock().take().map_or_else(|| Err(NOT_RECORDING.to_owned()), Copying::stop)
    }

    /// Ends the recording and the connection. Returns why the recording is incomplete, if it is.
    pub fn end(&self) -> Option<String> {
        self.0.is_over.store(true, Relaxed);
        self.0.to.lock().take();
        let copying = self.0.copying.lock().take();
        copying.and_then(|copying| copying.stop().err())
    }
}

impl Shared {
    /// Receives lines, and connects again when they end.
    fn receive(&self, mut connection: Connection, mut feed: Feed) {
        loop {
            let copied = feed.copy(&mut connection.from);
            self.is_connected.store(false, Relaxed);
            let why = connection.end();
            let is_full = copied.is_err() || feed.is_full();
            if is_full {
                let Some(empty) = self.new_feed() else { return };
                feed = empty;
            } else {
                let _ = feed.warn(match &self.place {
                    Place::Socket(path) => format!("lost the connection to {}; trying again", path.display()),
                    Place::Command(_) => format!("{} ended: {why}. {AGAIN_WITH}", self.place.name()),
                });
            }
            self.may_start.store(is_full, Relaxed);
            let Some(next) = self.connect_again(&mut feed) else { return };
            connection = next;
        }
    }

    /// Returns a feed with an empty file, once the temporary folder has room for one. Returns `None` at the end.
    fn new_feed(&self) -> Option<Feed> {
        while !self.is_over.load(Relaxed) {
            if let Ok(feed) = Feed::new() {
                return Some(feed);
            }
            thread::sleep(AGAIN);
        }
        None
    }

    /// Connects again: to a socket as soon as possible, to a command when the user says so. Returns `None` at the end.
    fn connect_again(&self, feed: &mut Feed) -> Option<Connection> {
        while !self.is_over.load(Relaxed) {
            let is_command = matches!(self.place, Place::Command(_));
            if is_command && !self.may_start.swap(false, Relaxed) {
                thread::sleep(RESTART_CHECK_INTERVAL);
                continue;
            }
            match Connection::open(&self.place, Some(&self.id)) {
                Ok(mut connection) if feed.begin(&connection.first).is_ok() => {
                    *self.file.lock() = feed.file();
                    *self.to.lock() = connection.to.take();
                    self.is_connected.store(true, Relaxed);
                    return Some(connection);
                }
                Err(why) if is_command => _ = feed.warn(format!("{}: {why}. {AGAIN_WITH}", self.place.name())),
                _ => {}
            }
            thread::sleep(AGAIN);
        }
        None
    }

    /// Sends typed commands.
    fn send(&self, typed: &Receiver<String>) {
        for line in typed {
            if let Some(to) = self.to.lock().as_mut() {
                let _ = writeln!(to, "{line}").and_then(|()| to.flush()); // if it fails, the lines end too
            }
        }
    }
}
