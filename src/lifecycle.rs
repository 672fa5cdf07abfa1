//! How the explorer, `run` and `serve` start and end, and the exit statuses of all commands.

use std::{
    io::{self, Write as _},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    task::{JoinError, JoinHandle},
    time::timeout,
};
use tracing_subscriber::filter::ParseError;

use crate::{check::Outcome, identity, metrics::NotServed, script::ScriptError, stderr::say, terminal::NoTerminal};
use kadscope_engine::{
    data,
    dht::{Failure, Timestamp, in_words, system},
    recording::Unreadable,
    session::{self, Hub, RecordTo, Session, Signal},
};

/// How long to wait for the node to stop, and for its recording. One of many nodes on a busy machine may be slow, but
/// quitting must not take more than a second.
pub(crate) const FAREWELL: Duration = Duration::from_millis(500);

/// How the program ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// Everything is done, or the user quit.
    Done,
    /// At least one command failed.
    NotOk,
    /// Recordings were checked.
    Checked(Outcome),
    /// The user starts this lesson next.
    Lesson(&'static str),
    /// The node stopped, or no more input can arrive.
    Closed,
    Signal(Signal),
    /// A signal ended a service, as usual.
    Served(Signal),
}

impl End {
    pub fn status(self) -> u8 {
        match self {
            Self::Done | Self::Lesson(_) | Self::Closed | Self::Served(_) => 0,
            Self::NotOk => 1,
            Self::Checked(outcome) => outcome as u8,
            Self::Signal(signal) => 128 + signal.number, // as shells report signals
        }
    }
}

/// Why the program could not do what was asked for.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    NoTerminal(#[from] NoTerminal),
    #[error(transparent)]
    Identity(#[from] identity::Error),
    #[error(transparent)]
    Data(#[from] data::Error),
    #[error(transparent)]
    Metrics(#[from] NotServed),
    #[error("cannot listen at {}: {}", (.0).display(), in_words(.1))]
    Socket(PathBuf, io::Error),
    #[error("cannot write the log file {}: {}", (.0).display(), system(.1))]
    Log(PathBuf, io::Error),
    #[error("{} not saved: {}", (.0).display(), in_words(.1))]
    Page(PathBuf, io::Error),
    #[error("KADSCOPE_LOG is not a valid filter: {0}")]
    Filter(#[from] ParseError),
    /// The recording could not be started.
    #[error("{0}")]
    Record(String),
    #[error("compare: {0}")]
    Compare(String),
    /// The script cannot be read, or contains an invalid line; nothing was run.
    #[error(transparent)]
    Script(#[from] ScriptError),
    #[error("{file}: {reason}")]
    Unreadable { file: String, reason: Unreadable },
    #[error(transparent)]
    Session(#[from] session::Error),
    /// The terminal does not respond, or a thread or a signal handler could not be created.
    #[error("cannot continue: {}", system(.0))]
    Io(#[from] io::Error),
    /// The reader of the output stopped before everything was written.
    #[error("output was closed before everything was written")]
    Unread,
    #[error("cannot write to standard output: {}", Failure::Other(.0.clone()))]
    NotPrinted(String),
    /// The node stopped, or a task panicked and has printed its message.
    #[error("this is a bug in kadscope: please report it with the lines above")]
    Panicked,
}

impl Error {
    pub fn status(&self) -> u8 {
        match self {
            Self::Session(_) => 3,
            Self::Io(_) | Self::Unread | Self::NotPrinted(_) => 1,
            Self::Panicked => 101, // as of any Rust program
            _ => 2,
        }
    }
}

/// Prints a text to standard output. A reader may want only the first lines.
///
/// # Errors
/// Returns why it cannot be written.
pub fn print(text: &str) -> Result<(), Error> {
    let mut out = io::stdout();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Error::NotPrinted(in_words(&error))),
        _ => Ok(()),
    }
}

/// Starts a session and its recording, if one is wanted. `prepare` gets the hub before anything happens.
pub(crate) fn start<T>(
    config: session::Config,
    record: Option<&RecordTo>,
    prepare: impl FnOnce(&Hub) -> io::Result<T>,
) -> Result<(Session, T), Error> {
    let started = Instant::now();
    session::start_with(config, Arc::new(move || Timestamp::from(started.elapsed())), |hub| {
        let prepared = prepare(hub)?;
        record.map_or(Ok(()), |to| hub.record(&to.file, None, to.max_bytes)).map_err(Error::Record)?;
        Ok(prepared)
    })
}

/// Waits until the node has stopped and its recording is written. Its inbox must be dropped before.
pub(crate) async fn finish(task: JoinHandle<Result<(), session::Error>>, hub: &Hub) -> Result<(), Error> {
    let ended = timeout(FAREWELL, task).await.map_or(Ok(()), of_task);
    if let Some(warning) = hub.finish(FAREWELL).missing {
        say(&warning.to_string());
    }
    ended
}

/// Returns how the task of a node has ended.
pub(crate) fn of_task(ended: Result<Result<(), session::Error>, JoinError>) -> Result<(), Error> {
    match ended {
        Err(failed) if failed.is_panic() => Err(Error::Panicked),
        ended => Ok(ended.unwrap_or(Ok(()))?),
    }
}
