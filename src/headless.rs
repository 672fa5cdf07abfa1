//! `kadscope run`: runs a script without a screen, and prints its results as text or as JSON Lines.
//!
//! ```text
//!   script ──► validate ──► start ──► wait for peers ──► run and print each command ──► exit code
//! ```
//!
//! The whole script is validated before the session starts, and each command finishes before the next one begins. While
//! queries are paused, the runner only waits for a query to start. Its result is printed after `resume`.

mod expect;
mod mdns_warning;
mod ready;
mod runner;
mod script;
mod summary;

pub use script::ScriptSource;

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
    task::spawn_blocking,
    time::timeout,
};

use crate::{
    lifecycle::{self, Error, ExitReason, SHUTDOWN_TIMEOUT},
    metrics, stderr,
};
use kadscope_engine::{
    command::ScreenFormat,
    dht::Timestamp,
    event::Warning,
    recording::{Preamble, RecordingOutput, RecordingWriter, WriteError},
    session::{self, Hub, RecordingOptions, Session, ShutdownReport},
    state::{DemoNetwork, State},
};
use ready::PeerSources;
use runner::{RunState, RunSummary, Runner};
use script::spawn_stdin_reader;

/// How long the reader of standard output may stall at the end before the remaining output is dropped.
const OUTPUT_STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A function that renders the screen as the explorer would show it.
pub type RenderScreen = fn(&State, &DemoNetwork, Timestamp, ScreenFormat) -> String;

pub struct Config {
    pub session: session::Config,
    pub script: ScriptSource,
    /// Whether to start the node even if the script has no commands, e.g. because it joins a network or is recorded.
    pub runs_without_commands: bool,
    /// Whether to print every event as a JSON line instead of printing results.
    pub json: bool,
    pub command_timeout: Duration,
    /// How long to wait for the first peer.
    pub ready_timeout: Duration,
    /// Whether to wait for all of `ready_timeout` even if no configured peer can be reached, since they may start
    /// later.
    pub waits_for_late_peers: bool,
    pub record: Option<RecordingOptions>,
    pub metrics: Option<metrics::Listener>,
    pub render_screen: RenderScreen,
}

/// Runs a script until it ends, a signal arrives, or standard output is closed.
///
/// # Errors
/// Returns an error if the script is invalid, the session fails, or the output cannot be written.
pub async fn run(config: Config) -> Result<ExitReason, Error> {
    let is_lecture = matches!(config.script, ScriptSource::Lecture(_));
    let quiz_answers = if is_lecture { Some(spawn_stdin_reader(|_| true)?) } else { None };

    let script_name = config.script.name();
    let script = config.script.load(&config.session)?;
    if script.is_empty() {
        if !config.runs_without_commands {
            stderr::print_message(&format!("{script_name} contains no commands, so no node was started"));
            return Ok(ExitReason::Done);
        }
        stderr::print_message(&format!("{script_name} contains no commands"));
    }

    let mut stop_signal = pin!(session::shutdown_signal()?);
    let stdout_status = Arc::new(StdoutStatus::default());
    let peer_sources =
        if config.waits_for_late_peers { PeerSources::UNLIMITED } else { PeerSources::new(&config.session) };

    let (session, (progress, mut warnings)) =
        lifecycle::start_session(config.session, config.record.as_ref(), |hub| {
            if config.json {
                hub.start_json_output(io::stdout(), stdout_status.error_handler())?;
            }
            Ok((hub.subscribe_progress(), hub.subscribe_warnings()))
        })?;
    let Session { mut task, observed, demo, commands } = session;
    if let Some(listener) = config.metrics {
        listener.serve(observed.clone())?;
    }

    let hub = commands.hub.clone();
    let output = if config.json { None } else { Some(spawn_text_output(&stdout_status)?) };
    let mut runner = Runner {
        observed,
        demo,
        commands,
        progress,
        output,
        quiz_answers,
        command_timeout: config.command_timeout,
        render_screen: config.render_screen,
        run_state: RunState::default(),
    };

    let mut warning_printer = WarningPrinter::default();
    let mut signal = None;
    let mut task_result = None;
    select! {
        biased;
        received = &mut stop_signal => signal = Some(received),
        () = stdout_status.closed.notified() => {}
        () = warning_printer.print_all(&mut warnings) => {}
        result = &mut task => task_result = Some(result),
        () = runner.run(script, config.ready_timeout, peer_sources) => {}
    }
    while let Ok(warning) = warnings.try_recv() {
        warning_printer.print_once(&warning);
    }

    // Finishing the runner drops the node's command sender, which stops the node.
    let RunSummary { all_succeeded, output } = runner.finish();
    if task_result.is_none() {
        task_result = timeout(SHUTDOWN_TIMEOUT, task).await.ok();
    }
    if let Some(result) = task_result {
        lifecycle::flatten_task_result(result)?;
    }
    let is_flushed = spawn_blocking(move || flush_output(&hub, output, warning_printer)).await.unwrap_or(false);

    // After a hangup, writes to the terminal fail at once, but the signal may arrive a little later.
    if let Some(signal) = signal.or_else(|| stop_signal.now_or_never()) {
        Ok(ExitReason::Signal(signal))
    } else if let Some(reason) = stdout_status.error.get() {
        Err(Error::Stdout(reason.clone()))
    } else if !all_succeeded {
        Ok(ExitReason::CommandFailed)
    } else if !is_flushed {
        Err(Error::OutputClosed)
    } else {
        Ok(ExitReason::Done)
    }
}

/// Starts the thread that writes text results to standard output.
fn spawn_text_output(status: &Arc<StdoutStatus>) -> io::Result<RecordingWriter> {
    RecordingWriter::new(RecordingOutput::Stream(Box::new(io::stdout())), Preamble::default(), status.error_handler())
}

/// Blocks until the recording and standard output are written. Returns whether all output reached its reader.
fn flush_output(hub: &Hub, output: Option<RecordingWriter>, mut warning_printer: WarningPrinter) -> bool {
    let ShutdownReport { is_output_complete: is_printed, recording_warning: missing } =
        hub.finish(OUTPUT_STALL_TIMEOUT);
    if let Some(warning) = missing {
        warning_printer.print_once(&warning);
    }
    is_printed && output.is_none_or(|output| output.close(OUTPUT_STALL_TIMEOUT).is_some())
}

/// Prints warnings to standard error, and suppresses duplicates.
#[derive(Default)]
struct WarningPrinter {
    printed: HashSet<String>,
}

impl WarningPrinter {
    /// Prints warnings as they arrive. This never returns, not even when the session has ended.
    async fn print_all(&mut self, warnings: &mut UnboundedReceiver<Warning>) {
        while let Some(warning) = warnings.recv().await {
            self.print_once(&warning);
        }
        std::future::pending::<()>().await;
    }

    fn print_once(&mut self, warning: &Warning) {
        let message = warning.to_string();
        if self.printed.insert(message.clone()) {
            stderr::print_message(&message);
        }
    }
}

/// Lets the writer threads report that standard output can no longer be written.
#[derive(Default)]
struct StdoutStatus {
    closed: Notify,
    /// The write error. It stays unset if the reader has simply closed the pipe.
    error: OnceLock<String>,
}

impl StdoutStatus {
    fn error_handler(self: &Arc<Self>) -> impl Fn(WriteError) + Send + use<> {
        let status = Arc::clone(self);
        move |error| status.on_write_error(error)
    }

    fn on_write_error(&self, error: WriteError) {
        match error {
            WriteError::ReaderClosed | WriteError::FileDeleted => self.closed.notify_one(),
            WriteError::Failed(reason) => {
                // Only the first error is kept.
                let _ = self.error.set(reason);
                self.closed.notify_one();
            }
            // An overflow is reported at the end of the session, and the other errors only occur with files.
            WriteError::Overflow(_) | WriteError::Damaged(_) | WriteError::NoLocks | WriteError::NeedsSnapshot(_) => {}
        }
    }
}
