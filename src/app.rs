//! The full-screen explorer: starts a session, sets up the terminal, and runs the event loop.

mod display;
mod event_loop;
pub mod lecture;
mod source;

use std::{future::Future, io, path::PathBuf, pin::pin};

use tokio::{select, sync::watch};

use crate::{
    history::History,
    lifecycle::{self, End, Error},
    metrics, script, stderr,
    terminal::{self, Screen, Tty},
    ui::{Focus, Pane, Prompt, Script, Ui},
    view::{self, Charset, Colors, Scene, Theme, Themes},
};
pub use event_loop::{Channels, run};
use kadscope_engine::{
    command::Drawing,
    dht::{Position, SessionInfo, Timestamp},
    session::{self, RecordTo, Replayed, Session, Signal, playback::Replay},
    state::{DemoNetwork, State},
};
pub use source::Shown;

/// The width of screenshots that are taken without a terminal.
const HEADLESS_WIDTH: u16 = 120;
/// The height of screenshots that are taken without a terminal.
const HEADLESS_HEIGHT: u16 = 40;

/// A script to play at startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Opening {
    Tour,
    /// The text of a built-in lesson.
    Lesson(&'static str),
    File(PathBuf),
}

/// Options that affect only how the screen looks and behaves.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings {
    pub themes: Themes,
    /// The theme that the user chose. It takes precedence over `NO_COLOR`.
    pub theme: Option<Colors>,
    /// Whether to leave clicks and scrolling to the terminal.
    pub leaves_mouse: bool,
    /// Whether to show the reduced screen for an audience.
    pub presents: bool,
    /// Whether to draw lines and symbols in ASCII, regardless of the locale.
    pub is_ascii: bool,
}

pub struct Config {
    pub settings: Settings,
    pub session: session::Config,
    pub opening: Option<Opening>,
    pub record: Option<RecordTo>,
    /// The command line that recreates the demo network. It is printed on exit.
    pub again: Option<String>,
    pub metrics: Option<metrics::Listener>,
}

/// Starts the configured session and shows it until the user quits, a signal arrives or the node stops.
///
/// # Errors
/// Returns an error if the session, the recording or the terminal fails.
pub async fn start(config: Config) -> Result<End, Error> {
    let shutdown = shutdown_signal()?;
    let script = match config.opening {
        Some(Opening::Tour) => {
            let SessionInfo { peer, k, .. } = config.session.session();
            Some(Script::tour(&Position::of_peer(&peer), k))
        }
        Some(Opening::Lesson(text)) => Some(Script::lesson(text)),
        Some(Opening::File(path)) => Some(script::open(&path, &|name| config.session.peer(name))?),
        None => None,
    };
    // A small window shows only this pane.
    let pane = if script.is_some() { Pane::Queries } else { Pane::Peers };

    // The recording starts first, so that its errors are printed before the screen opens.
    let (session, ()) = lifecycle::start(config.session, config.record.as_ref(), |_| Ok(()))?;
    if let Some(listener) = config.metrics {
        listener.serve(session.observed.clone())?;
    }

    let ui = Ui { pane, script, ..Ui::default() };
    let exit_reason = run_in_terminal(config.settings, ui, session, None, shutdown).await?;
    if matches!(exit_reason, End::Done)
        && let Some(command_line) = config.again
    {
        stderr::say(&format!("to start the same network again: {command_line}"));
    }
    Ok(exit_reason)
}

/// Plays a recording, or attaches to a node in another process, until the user quits or a signal arrives.
///
/// # Errors
/// Returns an error if the source cannot be opened, or if the terminal fails.
pub async fn replay(settings: Settings, source: Shown) -> Result<End, Error> {
    let mut shutdown = pin!(shutdown_signal()?);
    let Replayed { session, replay } = select! {
        biased;
        result = &mut shutdown => return result,
        opened = source::open(source, settings.presents) => opened?,
    };

    let mut ui = Ui { replay: Some(replay.borrow().clone()), ..Ui::default() };
    if ui.is_replay() && !settings.presents {
        // Few commands work in a replay, so the playback keys are more useful than the prompt.
        ui.focus = Focus::Pane;
    }
    run_in_terminal(settings, ui, session, Some(replay), shutdown).await
}

/// Takes over the terminal, shows a session until it ends, and restores the terminal.
async fn run_in_terminal(
    settings: Settings,
    mut ui: Ui,
    Session { task, observed, demo, commands }: Session,
    replay: Option<watch::Receiver<Replay>>,
    shutdown: impl Future<Output = Result<End, Error>>,
) -> Result<End, Error> {
    let history = History::load();
    ui.prompt = Prompt::with_history(history.lines().to_vec());
    ui.presents = settings.presents;
    let hub = commands.hub.clone();
    let remote = commands.remote().cloned();

    let mut tty = Tty::enter()?;
    if settings.leaves_mouse {
        tty.set_mouse(false)?;
    }
    let theme = initial_theme(&settings);
    let events = terminal::events()?;
    let channels = Channels { events, observed, demo, commands, replay, history, theme, themes: settings.themes };
    let loop_result = run(&mut tty, &mut ui, channels, shutdown).await;

    // Printing is safe from here on. The node is stopping, because `run` has dropped its inbox.
    drop(tty);
    if let Some(warning) = remote.and_then(|remote| remote.end()) {
        stderr::say(&warning);
    }
    let session_result = lifecycle::finish(task, &hub).await;

    match loop_result {
        // A hangup may first show as the end of input or as a failed write, before its signal arrives.
        Ok(End::Closed) | Err(Error::Io(_)) if terminal::is_gone() => Ok(End::Signal(Signal::HANGUP)),
        Ok(exit_reason) => session_result.map(|()| exit_reason),
        Err(error) => Err(error),
    }
}

fn initial_theme(settings: &Settings) -> Theme {
    let charset = if !terminal::has_utf8() {
        Charset::Ascii
    } else if settings.is_ascii {
        Charset::AsciiSymbols
    } else {
        Charset::Unicode
    };

    if settings.theme.is_some() {
        terminal::force_color();
    }
    let mut theme = if settings.theme.is_some() || terminal::wants_color() {
        let default_colors = if settings.presents { Colors::PROJECTOR } else { Colors::TERMINAL };
        Theme::new(&settings.theme.unwrap_or(default_colors).limited(terminal::color_count()))
    } else {
        Theme::plain()
    };
    if settings.presents {
        theme = theme.undimmed();
    }
    theme.with_charset(charset)
}

/// Renders the screen that the explorer would show, for a session that has no terminal.
pub fn picture(state: &State, demo: &DemoNetwork, now: Timestamp, format: Drawing) -> String {
    let scene = Scene { state, demo, ui: &Ui::default(), theme: &Theme::plain(), now };
    view::capture(&scene, format, HEADLESS_WIDTH, HEADLESS_HEIGHT)
}

/// Returns a future that completes when a termination signal arrives or any task panics.
fn shutdown_signal() -> io::Result<impl Future<Output = Result<End, Error>>> {
    let signal = session::stopped()?;
    Ok(async move {
        select! {
            signal = signal => Ok(End::Signal(signal)),
            () = terminal::panicked() => Err(Error::Panicked),
        }
    })
}
