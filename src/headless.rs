//! `kadscope run` and `kadscope attach -c`: run a script without a screen, and print its results as text or as JSON Lines.
//!
//! ```text
//!   run:        validate ──► start ──► wait for peers ──┬─► run and print each command ──► exit code
//!   attach -c:  connect ──► apply the node's history ───┘
//! ```
//!
//! Each command finishes before the next one begins. While queries are paused, the runner only waits for a query to
//! start. Its result is printed when `step` or `resume` lets it finish.

mod details;
mod help;
mod mdns_warning;
mod output;
mod printer;
mod runner;
mod script;
mod stdin;

pub use script::ScriptSource;
pub use stdin::MDNS_READY_TIMEOUT;

use std::{
    collections::HashSet,
    io,
    pin::{Pin, pin},
    time::Duration,
};

use futures::FutureExt as _;
use tokio::{
    select,
    sync::{mpsc::UnboundedReceiver, watch},
    task::spawn_blocking,
    time::timeout,
};

use crate::{
    lifecycle::{self, Error, ExitReason},
    metrics,
    ready::{Readiness, ReadyLimit, has_found_peer},
    stderr,
};
use kadscope_engine::{
    command::{ModeChoice, ScreenFormat},
    dht::Timestamp,
    event::Warning,
    format::{escape, format_exact_duration},
    recording::OpenError,
    remote::{AttachTarget, Forwarder, ScriptSession},
    session::{self, Hub, Progress, RecordingOptions, Session, ShutdownReport, Signal},
    state::{DemoNetwork, State},
};
use output::{Output, OutputFailure};
use printer::{Printer, ResultFormat};
use runner::{Attachment, RunState, Runner};
use script::ScriptLines;
use stdin::spawn_stdin_reader;

/// How long the thread that encodes events may stall at the end. It never waits for the reader of standard output.
const ENCODER_STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// After a signal, how long the reader of standard output has to take the remaining output.
const SIGNAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Connecting takes two seconds if the program does not mark the end of its history.
const MIN_CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A function that renders the screen as the explorer would show it.
pub type RenderScreen = fn(&State, &DemoNetwork, Timestamp, ScreenFormat) -> String;

pub struct Config {
    pub session: session::Config,
    pub script: ScriptSource,
    /// Whether to start the node even if the script has no commands, e.g. because it joins a network or is recorded.
    pub runs_without_commands: bool,
    /// Whether the node is a client if its script is brief, because no option calls for a server.
    pub may_be_client: bool,
    /// Whether to print every event as a JSON line instead of printing results.
    pub json: bool,
    pub command_timeout: Duration,
    pub ready: ReadyLimit,
    pub record: Option<RecordingOptions>,
    pub metrics: Option<metrics::Listener>,
    pub render_screen: RenderScreen,
}

/// The settings of `attach -c`.
pub struct AttachConfig {
    pub target: AttachTarget,
    pub commands: Vec<String>,
    pub json: bool,
    pub command_timeout: Option<Duration>,
    pub render_screen: RenderScreen,
}

/// Runs a script until it ends, a signal arrives, or standard output is closed.
///
/// # Errors
/// Returns an error if the script is invalid, the session fails, or the output cannot be written.
pub async fn run(mut config: Config) -> Result<ExitReason, Error> {
    let is_lecture = matches!(config.script, ScriptSource::Lecture(_));
    let quiz_answers = if is_lecture { Some(spawn_stdin_reader(|_| true)?) } else { None };

    let script_name = config.script.name();
    let mut script = config.script.load(&config.session)?;
    if script.is_empty() {
        if !config.runs_without_commands {
            stderr::print_message(&format!("{script_name} contains no commands, so no node was started"));
            return Ok(ExitReason::Done);
        }
        stderr::print_message(&format!("{script_name} contains no commands"));
    }

    if let session::Config::Node(node) = &mut config.session {
        script.check_addresses(node).await?;
        node.needs_peer = node.peer_need_of_script();
        // Peers would store values on a server that is about to exit, and take them for saved.
        if config.may_be_client && !is_lecture && script.is_brief() {
            node.mode = ModeChoice::Client;
        }
    }

    let has_only_mdns = config.session.has_only_mdns();
    if script.is_stdin() || script.is_piped() || is_lecture {
        stderr::disable_redraw();
    }

    let mut stop_signal = pin!(session::shutdown_signal()?);
    let output = Output::spawn(io::stdout())?;
    let readiness = Readiness::new(&mut config.session, config.ready);

    let (session, (progress, mut warnings)) =
        lifecycle::start_session(config.session, config.record.as_ref(), |hub| subscribe(hub, &output, config.json))?;
    let Session { mut task, observed, demo, commands } = session;
    if let Some(listener) = config.metrics {
        listener.serve(observed.clone())?;
    }

    let hub = commands.hub.clone();
    let format = if config.json { ResultFormat::Json } else { ResultFormat::Prefixed };
    let mut runner = Runner {
        observed: observed.clone(),
        demo: demo.clone(),
        commands,
        progress,
        attachment: None,
        printer: Printer::new(output.clone(), format),
        quiz_answers,
        command_timeout: Some(config.command_timeout),
        render_screen: config.render_screen,
        run_state: RunState::default(),
    };

    let mut signal = None;
    let mut task_result = None;
    let mut input_result: Result<(), Error> = Ok(());
    select! {
        biased;
        received = &mut stop_signal => signal = Some(received),
        () = output.failed() => {}
        () = warnings.print_forever() => {}
        result = &mut task => task_result = Some(result),
        result = async {
            if let ScriptLines::Piped(commands) = &mut script {
                commands.wait().await?;
                if has_only_mdns && !observed.read(has_found_peer) {
                    let limit = format_exact_duration(config.ready.duration);
                    stderr::print_message(&format!("waiting up to {limit} for a peer on the local network"));
                }
            }
            readiness.wait(&observed, &hub, demo).await;
            runner.run(script).await;
            Ok(())
        } => input_result = result,
    }
    warnings.print_pending();

    // Finishing the runner drops the node's command sender, which stops the node.
    let all_succeeded = runner.finish();
    let node_result = match task_result {
        Some(result) => lifecycle::flatten_task_result(result),
        None => lifecycle::join_node(task, &hub).await,
    };
    // Saving to the data directory may have failed.
    warnings.print_pending();
    let is_complete = close_events(move || hub.finish(ENCODER_STALL_TIMEOUT), &mut warnings).await;
    let signal = flush(&output, signal, stop_signal).await;
    input_result?;
    node_result?;

    match (signal, output.failure()) {
        (Some(signal), _) => Ok(ExitReason::Signal(signal)),
        (None, Some(OutputFailure::Failed(reason))) => Err(Error::Stdout(reason)),
        _ if !all_succeeded || warnings.may_have_lost_put => Ok(ExitReason::CommandFailed),
        (None, None) if is_complete => Ok(ExitReason::Done),
        _ => Err(Error::OutputClosed),
    }
}

/// Completes once `progress` has not changed for `limit`. Its sender must stay alive.
async fn wait_for_silence(mut progress: watch::Receiver<()>, limit: Duration) {
    while let Ok(Ok(())) = timeout(limit, progress.changed()).await {}
}

/// Runs commands on a node in another process. They continue even if standard output has been closed.
///
/// # Errors
/// Returns an error if the connection cannot be established, or if it ends before the last result.
pub async fn attach(config: AttachConfig) -> Result<ExitReason, Error> {
    let AttachConfig { target, commands: lines, json, command_timeout, render_screen } = config;
    let name = target.name();
    let connection_error = |reason| Error::ReadEvents { file: name.clone(), reason };

    let mut stop_signal = pin!(session::shutdown_signal()?);
    let forwarder = Forwarder::default();
    let (progress_tx, progress) = watch::channel(());
    let connecting = spawn_blocking({
        let forwarder = forwarder.clone();
        let progress_tx = progress_tx.clone();
        move || ScriptSession::connect(&target, &forwarder, move || progress_tx.send_replace(()))
    });
    let limit = command_timeout.map_or(Duration::MAX, |limit| limit.max(MIN_CONNECT_TIMEOUT));
    let session = select! {
        signal = &mut stop_signal => {
            forwarder.kill();
            return Ok(ExitReason::Signal(signal));
        }
        () = wait_for_silence(progress, limit) => {
            return Err(connection_error(OpenError::TimedOut { limit, last_error: forwarder.kill() }));
        }
        connected = connecting => connected.map_err(|_| Error::Panicked)?.map_err(connection_error)?,
    };
    let ScriptSession { observed, commands, history_start, host_program, has_acks, closed } = session;

    let hub = commands.hub.clone();
    let output = Output::spawn(io::stdout())?;
    let (progress, mut warnings) = subscribe(&hub, &output, json)?;
    let script = ScriptLines::from_commands(lines);
    let controls_pause = script.controls_pause();
    let (_, demo) = watch::channel(DemoNetwork::default());
    let mut runner = Runner {
        observed,
        demo,
        commands,
        progress,
        attachment: Some(Attachment { history_start, host_program, has_acks, controls_pause }),
        printer: Printer::new(output.clone(), if json { ResultFormat::Json } else { ResultFormat::Plain }),
        quiz_answers: None,
        command_timeout,
        render_screen,
        run_state: RunState::default(),
    };

    let mut signal = None;
    let mut is_disconnected = false;
    select! {
        biased;
        received = &mut stop_signal => signal = Some(received),
        () = warnings.print_forever() => {}
        // The results that arrived before the connection ended still count.
        () = runner.run(script) => {}
        _ = closed => is_disconnected = true,
    }
    warnings.print_pending();

    let all_succeeded = runner.finish();
    let is_complete = close_events(move || hub.close(ENCODER_STALL_TIMEOUT), &mut warnings).await;
    match (flush(&output, signal, stop_signal).await, output.failure()) {
        (Some(signal), _) => Ok(ExitReason::Signal(signal)),
        _ if is_disconnected => Err(connection_error(OpenError::Closed)),
        (None, Some(OutputFailure::Failed(reason))) => Err(Error::Stdout(reason)),
        _ if !all_succeeded => Ok(ExitReason::CommandFailed),
        _ if !is_complete => Err(Error::OutputClosed),
        _ => Ok(ExitReason::Done),
    }
}

/// Subscribes to the results and warnings of a session. With `json`, all its events are printed too.
fn subscribe(hub: &Hub, output: &Output, json: bool) -> io::Result<(UnboundedReceiver<Progress>, WarningPrinter)> {
    if json {
        // The output keeps its own errors, and lost events are reported at the end.
        hub.start_json_output(output.clone(), |_| ())?;
    }
    let printer =
        WarningPrinter { warnings: hub.subscribe_warnings(), printed: HashSet::new(), may_have_lost_put: false };
    Ok((hub.subscribe_progress(), printer))
}

/// Waits until `close` has ended the recording and the JSON output. Returns whether the latter has all events.
async fn close_events(close: impl FnOnce() -> ShutdownReport + Send + 'static, warnings: &mut WarningPrinter) -> bool {
    let Ok(report) = spawn_blocking(close).await else { return false };
    if let Some(warning) = &report.recording_warning {
        warnings.print_once(warning);
    }
    report.is_output_complete
}

/// Waits until the reader has taken all output, or until a signal arrives. Returns the signal, if there was one.
async fn flush(
    output: &Output,
    signal: Option<Signal>,
    mut stop_signal: Pin<&mut impl Future<Output = Signal>>,
) -> Option<Signal> {
    if signal.is_some() {
        let _ = timeout(SIGNAL_FLUSH_TIMEOUT, output.flushed()).await;
        return signal;
    }
    select! {
        // After a hangup, writes to the terminal fail at once, but the signal may arrive a little later.
        () = output.flushed() => stop_signal.now_or_never(),
        signal = &mut stop_signal => Some(signal),
    }
}

/// Prints warnings to standard error, and suppresses duplicates.
struct WarningPrinter {
    warnings: UnboundedReceiver<Warning>,
    printed: HashSet<String>,
    /// Whether a warning has said that a value which this node has put may be lost.
    may_have_lost_put: bool,
}

impl WarningPrinter {
    /// Prints warnings as they arrive. This never returns, not even when the session has ended.
    async fn print_forever(&mut self) {
        while let Some(warning) = self.warnings.recv().await {
            self.print_once(&warning);
        }
        std::future::pending::<()>().await;
    }

    fn print_pending(&mut self) {
        while let Ok(warning) = self.warnings.try_recv() {
            self.print_once(&warning);
        }
    }

    fn print_once(&mut self, warning: &Warning) {
        self.may_have_lost_put |= matches!(warning, Warning::NotHandedOver { is_saved: false, has_own: true, .. });
        let message = warning.to_string();
        if self.printed.insert(message.clone()) {
            stderr::print_message(&escape(&message));
        }
    }
}
