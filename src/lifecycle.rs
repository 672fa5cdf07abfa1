//! Starts and stops the sessions of the explorer, `run` and `serve`, and defines the exit codes of all commands.

use std::{
    convert::Infallible,
    future,
    io::{self, IsTerminal as _, Write as _},
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    select,
    task::{JoinError, JoinHandle},
    time::{sleep, timeout},
};
use tracing_subscriber::filter::ParseError;

use crate::{
    check::Outcome, identity, metrics::BindError, script::ScriptError, stderr::print_message, terminal::NoTerminal,
};
use kadscope_engine::{
    data,
    dht::{Failure, Timestamp, plain_error_message},
    format::describe_io_error,
    node::{self, ExitControl, ExitWait, MAX_PEER_WAIT},
    recording::OpenError,
    session::{self, Hub, RecordingOptions, Session, Signal, StopWork},
};

/// How long to wait for the node to stop, and then for its recording to be written.
///
/// A node may be slow if it shares a busy machine with many others, but a node that has no values to hand over must
/// quit within a second.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(700);

/// How long an exit may take before the user is told why.
pub(crate) const EXIT_NOTICE_DELAY: Duration = Duration::from_secs(1);

/// How long to wait for a node that saves its records when it stops. Only a stalled disk takes this long.
const SAVE_TIMEOUT: Duration = Duration::from_secs(60);

/// The reason why a command ended without an error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitReason {
    /// The work is complete, or the user quit.
    Done,
    /// At least one command of a script failed, or a value that it has put may be lost.
    CommandFailed,
    /// `kadscope check` finished with this outcome.
    Checked(Outcome),
    /// The user wants to start this lesson next.
    Lesson(&'static str),
    /// The user wants to play the tour or the current lesson again, in a fresh network with the same options.
    StartOver { is_tour: bool },
    /// The node stopped, or no more input can arrive.
    Closed,
    /// A signal interrupted the command.
    Signal(Signal),
    /// A signal stopped `kadscope serve`, which is the normal way for a service to end.
    ServiceStopped(Signal),
}

impl ExitReason {
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Done | Self::Lesson(_) | Self::StartOver { .. } | Self::Closed | Self::ServiceStopped(_) => 0,
            Self::CommandFailed => 1,
            Self::Checked(outcome) => outcome as u8,
            // Shells use the same code for a process that a signal has killed.
            Self::Signal(signal) => 128 + signal.number,
        }
    }
}

/// An error that ends the program.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    NoTerminal(#[from] NoTerminal),
    #[error(transparent)]
    Identity(#[from] identity::Error),
    #[error(transparent)]
    Data(#[from] data::Error),
    #[error(transparent)]
    Metrics(#[from] BindError),
    #[error("cannot find an address that other machines can reach; specify one, such as --tcp=127.0.0.1")]
    NoLocalAddress,
    #[error("cannot listen on {}: {}", (.0).display(), plain_error_message(.1))]
    BindSocket(PathBuf, io::Error),
    #[error("cannot write the log file {}: {}", (.0).display(), describe_io_error(.1))]
    OpenLog(PathBuf, io::Error),
    #[error("{} not saved: {}", (.0).display(), plain_error_message(.1))]
    SavePage(PathBuf, io::Error),
    #[error("KADSCOPE_LOG is not a valid filter: {0}")]
    LogFilter(#[from] ParseError),
    /// The recording could not be started.
    #[error("{0}")]
    StartRecording(String),
    #[error("compare: {0}")]
    Compare(String),
    /// The script cannot be read or contains an invalid line. None of its commands were run.
    #[error(transparent)]
    Script(#[from] ScriptError),
    #[error("the script was not started: {0}")]
    OutsideLan(#[from] kadscope_engine::node::dial_guard::OutsideLan),
    #[error("{file}: {reason}")]
    ReadEvents { file: String, reason: OpenError },
    #[error(transparent)]
    Session(#[from] session::Error),
    /// The terminal does not respond, or a thread or a signal handler could not be created.
    #[error("cannot continue: {}", describe_io_error(.0))]
    Io(#[from] io::Error),
    #[error("output was closed before everything was written")]
    OutputClosed,
    #[error("cannot write to standard output: {}", Failure::Other(.0.clone()))]
    Stdout(String),
    /// The node stopped, or a task panicked and has already printed its message.
    #[error("this is a bug in kadscope; please report it and include the output above")]
    Panicked,
}

impl Error {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Io(_)
            | Self::OutputClosed
            | Self::Stdout(_)
            | Self::Session(session::Error::Network(node::Error::Unsaved)) => 1,
            Self::Session(_) => 3,
            // Rust programs exit with this code when their main thread panics.
            Self::Panicked => 101,
            _ => 2,
        }
    }
}

/// Prints `text` to standard output.
///
/// # Errors
/// Returns an error if the write fails. A broken pipe is not an error, because the reader may only want the first
/// lines.
pub fn print(text: &str) -> Result<(), Error> {
    let mut stdout = io::stdout();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Error::Stdout(plain_error_message(&error))),
        _ => Ok(()),
    }
}

/// Starts a session and, if `record` is set, its recording.
///
/// `prepare` is called before the first event, so it can subscribe to the hub without missing anything.
pub(crate) fn start_session<T>(
    config: session::Config,
    record: Option<&RecordingOptions>,
    prepare: impl FnOnce(&Hub) -> io::Result<T>,
) -> Result<(Session, T), Error> {
    let started_at = Instant::now();
    let clock = Arc::new(move || Timestamp::from(started_at.elapsed()));

    session::start(config, clock, |hub| {
        let prepared = prepare(hub)?;
        if let Some(record) = record {
            hub.start_recording(&record.path, None, record.max_bytes).map_err(Error::StartRecording)?;
        }
        Ok(prepared)
    })
}

/// Waits until the node has stopped and its recording is written.
///
/// The caller must drop the node's command sender first, because that is what stops the node.
pub(crate) async fn finish_session(task: JoinHandle<Result<(), session::Error>>, hub: &Hub) -> Result<(), Error> {
    let result = join_node(task, hub).await;
    if let Some(warning) = hub.finish(SHUTDOWN_TIMEOUT).recording_warning {
        print_message(&warning.to_string());
    }
    result
}

/// Waits until the node has stopped. The caller must drop the node's command sender first.
pub(crate) async fn join_node(task: JoinHandle<Result<(), session::Error>>, hub: &Hub) -> Result<(), Error> {
    let limit = match hub.stop_work() {
        StopWork::Nothing => SHUTDOWN_TIMEOUT,
        StopWork::Handover => SHUTDOWN_TIMEOUT + MAX_PEER_WAIT,
        StopWork::Save => SAVE_TIMEOUT,
    };
    let result = select! {
        result = timeout(limit, task) => result,
        never = offer_to_hurry(hub.exit_control()) => match never {},
    };
    match result {
        Ok(joined) => flatten_task_result(joined),
        Err(_elapsed) if hub.stop_work() == StopWork::Save => {
            Err(Error::Session(session::Error::Network(node::Error::Unsaved)))
        }
        Err(_elapsed) => Ok(()),
    }
}

/// Says why the exit takes long, and lets Ctrl-C end the wait.
///
/// Only a Ctrl-C after the message counts, because wrappers and closing terminals can send a signal twice by accident.
async fn offer_to_hurry(control: &ExitControl) -> Infallible {
    sleep(EXIT_NOTICE_DELAY).await;
    let wait = control.waiting().await;
    // If no value is at stake, the message would only be noise in the log of a script that has succeeded.
    let is_worth_saying = wait != ExitWait::SlowPeers || io::stderr().is_terminal();
    if is_worth_saying && let Ok(interrupt) = session::next_interrupt() {
        print_message(&format!("{wait}; press Ctrl-C to quit now"));
        interrupt.await;
        control.hurry();
    }
    future::pending().await
}

/// Converts the result of joining a node's task. A task that was canceled counts as a success.
pub(crate) fn flatten_task_result(joined: Result<Result<(), session::Error>, JoinError>) -> Result<(), Error> {
    match joined {
        Ok(result) => result.map_err(Error::Session),
        Err(error) if error.is_panic() => Err(Error::Panicked),
        Err(_canceled) => Ok(()),
    }
}
