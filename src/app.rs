//! The full-screen explorer: starts a session, sets up the terminal, and runs the event loop.

mod backend;
mod display;
mod event_loop;
mod exit;
pub mod lecture;
mod review;
mod source;
mod transfers;
mod watch_requests;

use std::{
    future::Future,
    io,
    path::{Path, PathBuf},
    pin::pin,
};

use tokio::{select, sync::watch, task::JoinHandle, time::timeout};

use crate::{
    history::History,
    lifecycle::{self, Error, ExitReason},
    metrics,
    ready::Readiness,
    script, stderr,
    terminal::{self, MouseCapture, Tty},
    ui::{ScreenMode, Script, Source, Ui, UiOptions},
    view::{self, Charset, Colors, Theme, Themes, scene::Scene},
};
pub use backend::Backend;
pub use event_loop::{Channels, run};
pub use exit::OpenCommands;
use kadscope_engine::{
    command::ScreenFormat,
    dht::{Position, Timestamp},
    event::Warning,
    remote::RemoteNode,
    replay::{PlaybackState, ReplaySession},
    session::{self, CommandTarget, Hub, ObservedState, RecordingOptions, Session, Signal, StateReceiver},
    state::{DemoNetwork, State, notices::NoticeKind},
};
pub use source::EventSource;

/// The width of screenshots that are taken without a terminal.
const HEADLESS_WIDTH: u16 = 120;
/// The height of screenshots that are taken without a terminal.
const HEADLESS_HEIGHT: u16 = 40;

/// A script to play at startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StartupScript {
    Tour,
    /// The text of a built-in lesson.
    Lesson(&'static str),
    File(PathBuf),
}

impl StartupScript {
    /// Loads the script for a session that has not started yet.
    fn load(&self, session: &session::Config) -> Result<Script, Error> {
        Ok(match self {
            Self::Tour => Script::tour(&Position::from_peer(&session.session_info().peer)),
            Self::Lesson(text) => Script::lesson(text, session.ids()),
            Self::File(path) => load_file(path, session)?.into(),
        })
    }
}

fn load_file(path: &Path, session: &session::Config) -> Result<script::Outline, script::ScriptError> {
    script::load(
        path,
        script::Network {
            find_node: &|name| session.peer_by_name(name),
            is_demo: session.is_demo(),
            ids: session.ids(),
        },
    )
}

/// Options that affect only how the screen looks and behaves.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings {
    pub themes: Themes,
    /// The theme that the user chose. It takes precedence over `NO_COLOR`.
    pub theme: Option<Colors>,
    /// Whether the explorer receives clicks and scrolling, if the configuration says so.
    pub mouse: Option<bool>,
    /// Whether to show the reduced screen for an audience.
    pub is_presentation: bool,
    /// Whether to draw lines and symbols in ASCII, regardless of the locale.
    pub is_ascii: bool,
}

pub struct Config {
    pub settings: Settings,
    pub session: session::Config,
    pub script: Option<StartupScript>,
    pub record: Option<RecordingOptions>,
    /// The command line that recreates the demo network. It is printed on exit.
    pub rerun_command: Option<String>,
    pub metrics: Option<metrics::Listener>,
}

/// How the explorer has ended, and the choices of the user that outlast its network.
pub struct Ending {
    pub reason: ExitReason,
    pub settings: Settings,
    /// The recording that was running, if it can be continued.
    pub record: Option<RecordingOptions>,
}

/// Starts the configured session and shows it until the user quits, a signal arrives or the node stops.
///
/// # Errors
/// Returns an error if the session, the recording or the terminal fails.
pub async fn start(mut config: Config) -> Result<Ending, Error> {
    let shutdown = shutdown_signal()?;
    let script = config.script.map(|script| script.load(&config.session)).transpose()?;

    let saves_records = matches!(&config.session, session::Config::Node(node) if node.data.is_some());
    let warning = match &config.session {
        session::Config::Demo(demo) => demo.latency_warning(),
        session::Config::Node(_) => None,
    };
    // A script that is played gives up on a query that does not start at once, so queries wait for the first peers only
    // if there is no script.
    let readiness = if script.is_none() { Readiness::for_explorer(&mut config.session) } else { None };

    // The recording starts first, so that its errors are printed before the screen opens.
    let (session, ()) = lifecycle::start_session(config.session, config.record.as_ref(), |_| Ok(()))?;
    if let Some(listener) = config.metrics {
        listener.serve(session.observed.clone())?;
    }

    let Session { task, observed, demo, commands } = session;
    let hub = commands.hub.clone();
    let state = observed.current();
    if let Some(readiness) = readiness {
        readiness.hold_queries(hub.clone(), state.clone());
    }
    // This keeps a real node running, so that it can finish the writes that were followed by `quit`.
    let node_inbox = matches!(commands.target(), CommandTarget::Node(_)).then(|| commands.target().clone());
    let feed = Feed { observed, demo, backend: Backend::Live(commands), playback: None, saves_records, warning };
    let mut open = OpenCommands::default();
    let loop_result = run_in_terminal(&mut config.settings, script, feed, &mut open, shutdown).await;

    let session = ClosingSession { task, hub, state, node_inbox, saves_records };
    let (exit_reason, record) = session.shut_down(loop_result, open).await?;
    if matches!(exit_reason, ExitReason::Done)
        && let Some(command_line) = config.rerun_command
    {
        stderr::print_message(&format!("to start the same network again: {command_line}"));
    }
    Ok(Ending { reason: exit_reason, settings: config.settings, record })
}

/// What remains of a session once its screen has closed.
struct ClosingSession {
    task: JoinHandle<Result<(), session::Error>>,
    hub: Hub,
    state: StateReceiver,
    /// The inbox of a real node, which runs until this is dropped.
    node_inbox: Option<CommandTarget>,
    saves_records: bool,
}

impl ClosingSession {
    /// Lets open writes finish, stops the node, and reports what was lost. Returns why the explorer has ended, and the
    /// recording that the next one can continue.
    async fn shut_down(
        self,
        mut loop_result: Result<ExitReason, Error>,
        mut open: OpenCommands,
    ) -> Result<(ExitReason, Option<RecordingOptions>), Error> {
        let Self { task, hub, state, node_inbox, saves_records } = self;
        let is_real_node = node_inbox.is_some();
        if let Some(inbox) = node_inbox {
            if matches!(loop_result, Ok(ExitReason::Done))
                && let Err(error) = open.finish_writes(&inbox, &hub, &state).await
            {
                loop_result = Err(error.into());
            }
            hub.flush_commands();
            drop(inbox);
        }

        // Only a recording into a regular file can be continued, because the reader of a pipe exits when it is closed.
        let record = hub.recording_options().filter(|options| options.path.is_file());
        let session_result = lifecycle::finish_session(task, &hub).await;
        if is_real_node {
            open.report_lost_writes(&hub, &state, saves_records && session_result.is_ok());
        }
        print_exit_warnings(&state.borrow());
        Ok((combine_results(loop_result, session_result)?, record))
    }
}

/// Prints the warnings that a node gives while it stops. The screen has shown all others.
fn print_exit_warnings(state: &State) {
    for notice in state.notices.newest_first() {
        if let NoticeKind::Warning(
            warning @ (Warning::NotHandedOver { .. }
            | Warning::NotCheckedAgain { .. }
            | Warning::AnnouncementUnread { .. }),
        ) = &notice.kind
        {
            stderr::print_message(&warning.to_string());
        }
    }
}

/// Plays a recording, or attaches to a node in another process, until the user quits or a signal arrives.
///
/// # Errors
/// Returns an error if the source cannot be opened, or if the terminal fails.
pub async fn replay(mut settings: Settings, source: EventSource) -> Result<ExitReason, Error> {
    let mut shutdown = pin!(shutdown_signal()?);
    let ReplaySession { task, observed, demo, controls, playback } = select! {
        biased;
        result = &mut shutdown => return result,
        opened = source::open(source, settings.is_presentation) => opened?,
    };

    // The player runs for as long as it has controls, and `get --output` needs it after the screen has closed. This
    // clone keeps it running.
    let spare_controls = controls.clone();
    let feed = Feed {
        observed: observed.clone(),
        demo,
        backend: Backend::Replay(controls),
        playback: Some(playback),
        saves_records: false,
        warning: None,
    };
    let mut open = OpenCommands::default();
    let mut loop_result = run_in_terminal(&mut settings, None, feed, &mut open, shutdown).await;

    if matches!(loop_result, Ok(ExitReason::Done))
        && let Some(node) = spare_controls.remote()
        && let Err(error) = open.deliver_writes(node, &observed.current()).await
    {
        loop_result = Err(error.into());
    }
    open.report_undelivered_writes();
    let remotes: Vec<_> = spare_controls.remotes().cloned().collect();
    drop(spare_controls);
    for warning in remotes.iter().filter_map(RemoteNode::close) {
        stderr::print_message(&warning);
    }

    let player_result = match timeout(lifecycle::SHUTDOWN_TIMEOUT, task).await {
        Ok(Err(error)) if error.is_panic() => Err(Error::Panicked),
        _ => Ok(()),
    };
    combine_results(loop_result, player_result)
}

/// The states that the explorer shows, and the receiver of its commands.
struct Feed {
    observed: ObservedState,
    demo: watch::Receiver<DemoNetwork>,
    backend: Backend,
    playback: Option<watch::Receiver<PlaybackState>>,
    saves_records: bool,
    warning: Option<String>,
}

/// Takes over the terminal, shows a session until it ends, and restores the terminal.
///
/// Printing is safe once this returns. The backend has been dropped by then.
async fn run_in_terminal(
    settings: &mut Settings,
    script: Option<Script>,
    Feed { observed, demo, backend, playback: replay, saves_records, warning }: Feed,
    open: &mut OpenCommands,
    shutdown: impl Future<Output = Result<ExitReason, Error>>,
) -> Result<ExitReason, Error> {
    let history = History::load();
    let mut ui = Ui::new(UiOptions {
        source: replay.as_ref().map_or(Source::Live, |playback| playback.borrow().clone().into()),
        mode: if settings.is_presentation { ScreenMode::Presentation } else { ScreenMode::Explorer },
        script,
        history: history.lines().to_vec(),
        saves_records,
        warning,
    });

    let has_mouse = settings.mouse.unwrap_or_else(terminal::has_usable_mouse);
    let mut tty = Tty::enter(if has_mouse { MouseCapture::Enabled } else { MouseCapture::Disabled })?;
    let theme = initial_theme(settings);
    let events = terminal::spawn_event_reader()?;
    let channels = Channels { events, observed, demo, backend, replay, history, theme };
    run(&mut tty, &mut ui, channels, settings, open, shutdown).await
}

/// Returns the explorer's result, given those of its event loop and of the node or player behind it.
fn combine_results(
    loop_result: Result<ExitReason, Error>,
    session_result: Result<(), Error>,
) -> Result<ExitReason, Error> {
    match loop_result {
        // A hangup may first show as the end of input or as a failed write, before its signal arrives.
        Ok(ExitReason::Closed) | Err(Error::Io(_)) if terminal::has_hung_up() => Ok(ExitReason::Signal(Signal::HANGUP)),
        Ok(exit_reason) => session_result.map(|()| exit_reason),
        Err(error) => Err(error),
    }
}

fn initial_theme(settings: &Settings) -> Theme {
    let charset = if !terminal::supports_utf8() {
        Charset::Ascii
    } else if settings.is_ascii || !terminal::has_symbols() {
        Charset::AsciiSymbols
    } else {
        Charset::Unicode
    };

    if settings.theme.is_some() {
        terminal::force_color();
    }
    let mut theme = if settings.theme.is_some() || terminal::wants_color() {
        let default_colors = if settings.is_presentation { Colors::PROJECTOR } else { Colors::TERMINAL };
        Theme::new(&settings.theme.unwrap_or(default_colors).limited(terminal::color_count()))
    } else {
        Theme::plain()
    };
    if settings.is_presentation {
        theme = theme.undimmed();
    }
    theme.with_charset(charset)
}

/// Renders the screen that the explorer would show, for a session that has no terminal.
pub fn headless_screenshot(state: &State, demo: &DemoNetwork, now: Timestamp, format: ScreenFormat) -> String {
    let ui = Ui::default();
    let theme = Theme::plain();
    let scene = Scene::new(state, demo, &ui, &theme, now);
    view::capture(&scene, format, HEADLESS_WIDTH, HEADLESS_HEIGHT)
}

/// Returns a future that completes when a termination signal arrives or any task panics.
fn shutdown_signal() -> io::Result<impl Future<Output = Result<ExitReason, Error>>> {
    let signal = session::shutdown_signal()?;
    Ok(async move {
        select! {
            signal = signal => Ok(ExitReason::Signal(signal)),
            () = terminal::wait_for_panic() => Err(Error::Panicked),
        }
    })
}
