//! Runs a session without a screen: commands in, results or JSON lines out.
//!
//! ```text
//!   script ──► check all ──► start ──► ready ──► give, await, print ──► next ──► exit status
//! ```
//!
//! The whole script is checked before anything starts. Each command is awaited. While queries are paused, only the
//! start of a query is awaited; its result follows after `resume`.

mod expect;
mod ready;
mod runner;
mod script;
mod strangers;
mod summary;

pub use script::Script;

use std::{
    collections::HashSet,
    io,
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::FutureExt as _;
use tokio::{
    select,
    sync::{Notify, mpsc::UnboundedReceiver},
    time::timeout,
};

use crate::{
    lifecycle::{self, End, Error, FAREWELL},
    metrics, stderr,
};
use kadscope_engine::{
    command::Drawing,
    dht::{Timestamp, Warning},
    recording::{Beginning, Out, Tape, WriteError},
    session::{self, Finish, RecordTo, Session},
    state::{DemoNetwork, State},
};
use ready::Expects;
use runner::{Results, Runner};
use script::read_input;

/// How long a reader of the output may stall before it is abandoned.
const READER: Duration = Duration::from_secs(5);

pub struct Config {
    pub session: session::Config,
    pub script: Script,
    /// Whether the node runs even if the script has no commands: it has a place in a network, or a recording.
    pub runs_without_commands: bool,
    /// Print every event as a JSON line instead of results.
    pub json: bool,
    /// Time limit for each command.
    pub timeout: Duration,
    /// How long to wait for a first peer.
    pub ready: Duration,
    /// Whether to wait for all of `ready` even if no given peer can be reached: they may start later.
    pub waits_in_full: bool,
    pub record: Option<RecordTo>,
    /// Where to serve metrics.
    pub metrics: Option<metrics::Listener>,
    /// Renders the screen that the explorer would show.
    pub picture: fn(&State, &DemoNetwork, Timestamp, Drawing) -> String,
}

/// Runs a script until it ends, a signal arrives, or the output is closed.
///
/// # Errors
/// Returns an error if something cannot be started, read or printed.
pub async fn run(config: Config) -> Result<End, Error> {
    let Config { session, script, json, timeout: time_limit, ready, waits_in_full, record, metrics, picture, .. } =
        config;
    let answers = matches!(script, Script::Lecture(_)).then(|| read_input(|_| true)).transpose()?;
    let name = script.name();
    let script = script.checked(&session)?;
    if script.is_empty() {
        let so = if config.runs_without_commands { "" } else { ", so nothing was started" };
        stderr::say(&format!("{name} has no commands in it{so}"));
        if !config.runs_without_commands {
            return Ok(End::Done);
        }
    }
    let mut stopped = pin!(session::stopped()?);
    let closed = Arc::new(Closed::default());
    let expects = if waits_in_full { Expects::ANY_TIME } else { Expects::of(&session) };
    let (begun, (progress, mut warnings)) = lifecycle::start(session, record.as_ref(), |hub| {
        if json {
            hub.write_lines(io::stdout(), trouble(&closed))?;
        }
        Ok((hub.progress(), hub.warnings()))
    })?;
    let Session { mut task, observed, demo, commands } = begun;
    metrics.map_or(Ok(()), |listener| listener.serve(observed.clone()))?;
    let hub = commands.hub.clone();
    let stdout = || Out::Stream(Box::new(io::stdout()));
    let print = if json { None } else { Some(Tape::new(stdout(), Beginning::default(), trouble(&closed))?) };
    let results = Results::default();
    let mut runner = Runner { observed, demo, commands, progress, print, answers, time_limit, picture, results };

    let (mut over, mut signal, mut said) = (None, None, HashSet::new());
    select! {
        biased;
        name = &mut stopped => signal = Some(name),
        () = closed.notify.notified() => {}
        () = warn(&mut warnings, &mut said) => {}
        ended = &mut task => over = Some(ended),
        () = runner.run(script, ready, expects) => {}
    }
    while let Ok(warning) = warnings.try_recv() {
        say_once(&warning, &mut said);
    }
    let (is_ok, print) = runner.end();
    let over = match over {
        None => timeout(FAREWELL, task).await.ok(), // `runner` has dropped the node's inbox, so the node stops
        over => over,
    };
    over.map_or(Ok(()), lifecycle::of_task)?;
    let written = tokio::task::spawn_blocking(move || {
        let Finish { is_printed, missing } = hub.finish(READER);
        if let Some(text) = missing.map(|warning| warning.to_string()).filter(|text| !said.contains(text)) {
            stderr::say(&text);
        }
        is_printed && print.is_none_or(|print| print.close(READER).is_some())
    });
    let is_written = written.await.unwrap_or(false);
    // After a hangup, writes to the terminal fail at once, but the signal may arrive a little later.
    match (signal.or_else(|| stopped.now_or_never()), closed.reason.get()) {
        (Some(signal), _) => Ok(End::Signal(signal)),
        (None, Some(reason)) => Err(Error::NotPrinted(reason.clone())),
        _ if !is_ok => Ok(End::NotOk),
        _ if !is_written => Err(Error::Unread),
        _ => Ok(End::Done),
    }
}

/// Prints warnings, each text once.
async fn warn(warnings: &mut UnboundedReceiver<Warning>, said: &mut HashSet<String>) {
    while let Some(warning) = warnings.recv().await {
        say_once(&warning, said);
    }
    std::future::pending::<()>().await; // the session is over
}

fn say_once(warning: &Warning, said: &mut HashSet<String>) {
    let text = warning.to_string();
    if said.insert(text.clone()) {
        stderr::say(&text);
    }
}

/// Reports that standard output can no longer be written.
#[derive(Default)]
struct Closed {
    notify: Notify,
    /// The error, unless the reader just closed it.
    reason: OnceLock<String>,
}

/// Returns an error handler that ends the session when standard output can no longer be written.
fn trouble(closed: &Arc<Closed>) -> impl Fn(WriteError) + Send + 'static {
    let closed = Arc::clone(closed);
    move |trouble| {
        match trouble {
            WriteError::ReaderClosed | WriteError::FileDeleted => {}
            WriteError::Failed(reason) => _ = closed.reason.set(reason),
            WriteError::Overflow(_) // reported at the end
            | WriteError::Damaged(_) | WriteError::NoLocks | WriteError::NeedsSnapshot(_) => return, // only files report these
        }
        closed.notify.notify_one();
    }
}
