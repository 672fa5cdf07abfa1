//! The explorer: connects node, state, keys and screen in [`start`]; [`run`] is the loop: wait → update → draw.
//!
//! Hold a `watch` guard for at most one frame or one key, never two of the same channel, and never across `.await`: a
//! second read deadlocks if a writer is waiting. (`headless` follows the same rule.) Drawing fills a buffer under the
//! guard; the slow write to the terminal happens after the guard is dropped.

pub mod lecture;
mod opening;
mod picture;

use std::{
    future::Future,
    io,
    path::{Path, PathBuf},
    pin::pin,
    time::Duration,
};

use crossterm::event::Event;
use tokio::{
    select,
    sync::{mpsc, watch},
    time::{MissedTickBehavior, interval, sleep_until},
};

use crate::{
    history::History,
    keymap,
    lifecycle::{self, End, Error},
    log, metrics, script, stderr,
    terminal::{self, Screen, Tty},
    ui::{
        Focus, Pane, Prompt, Script, Ui,
        action::{Action, Effect},
        status_message::StatusMessage,
    },
    view::{self, Charset, Colors, Scene, Theme, Themes},
};
use kadscope_engine::{
    command::{Command, Drawing, NodeCommand, ScriptCommand, SessionCommand},
    dht::{self, Position, SessionInfo, Timestamp},
    session::{self, Commands, Observed, RecordTo, Replayed, Session, Signal, playback::Replay},
    state::{DemoNetwork, State},
};
pub use opening::Shown;
use opening::open;
use picture::Picture;

/// Minimum time between frames: more would be unreadable, and too much for a slow connection.
const FRAME: Duration = Duration::from_millis(33);

/// How often the screen is drawn if nothing happens, since it shows ages. Only cells that differ are written.
const AGES: Duration = Duration::from_secs(1);

/// How often the screen is drawn while it shows a spinner.
const SPINNER_REDRAW_INTERVAL: Duration = Duration::from_millis(100);

/// How often timed steps, such as those of a script, are checked while one is pending.
const TICK: Duration = FRAME;

/// Screen size if there is no terminal: large enough for all panes.
const USUAL: (u16, u16) = (120, 40);

/// The loop's connections; tests supply their own.
pub struct Channels {
    /// Keys, mouse, pastes and resizes.
    pub events: mpsc::Receiver<Event>,
    pub observed: Observed,
    pub demo: watch::Receiver<DemoNetwork>,
    pub commands: Commands,
    /// The playback position, if a recording is played.
    pub replay: Option<watch::Receiver<Replay>>,
    pub history: History,
    pub theme: Theme,
    /// The themes that `theme` offers.
    pub themes: Themes,
}

/// The script that is played from the start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Opening {
    /// The guided tour.
    Tour,
    /// A lesson, by its text.
    Lesson(&'static str),
    File(PathBuf),
}

/// Display settings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings {
    pub themes: Themes,
    /// The theme that was asked for; it is shown even if `NO_COLOR` is set.
    pub theme: Option<Colors>,
    /// Whether clicks and the wheel are left to the terminal.
    pub leaves_mouse: bool,
    /// Whether to show less, for an audience.
    pub presents: bool,
    /// Whether to draw lines and marks in ASCII, whatever the locale.
    pub is_ascii: bool,
}

pub struct Config {
    pub settings: Settings,
    pub session: session::Config,
    /// The script that is played from the start.
    pub opening: Option<Opening>,
    pub record: Option<RecordTo>,
    /// The command line that starts the same demo network again, which is printed at the end.
    pub again: Option<String>,
    /// Where to serve metrics.
    pub metrics: Option<metrics::Listener>,
}

/// Starts the configured session and shows it until the user quits, a signal arrives or the node stops.
///
/// # Errors
/// Returns an error if the session, the recording or the terminal fails.
pub async fn start(config: Config) -> Result<End, Error> {
    let Config { settings, session, opening, record, again, metrics } = config;
    let stop = stopped()?;
    let script = match opening {
        Some(Opening::Tour) => {
            let SessionInfo { peer, k, .. } = session.session();
            Some(Script::tour(&Position::of_peer(&peer), k))
        }
        Some(Opening::Lesson(text)) => Some(Script::lesson(text)),
        Some(Opening::File(path)) => Some(script::open(&path, &|name| session.peer(name))?),
        None => None,
    };
    let pane = if script.is_some() { Pane::Queries } else { Pane::Peers }; // a small window shows only this pane
    // Start the recording first, so that its errors are printed before the screen opens.
    let (session, ()) = lifecycle::start(session, record.as_ref(), |_| Ok(()))?;
    metrics.map_or(Ok(()), |listener| listener.serve(session.observed.clone()))?;
    let end = show(settings, Ui { pane, script, ..Ui::default() }, session, None, stop).await?;
    if let (Some(line), End::Done) = (again, end) {
        stderr::say(&format!("to start the same network again: {line}"));
    }
    Ok(end)
}

/// Plays a recording, or looks into a node in another process, until the user quits or a signal arrives.
///
/// # Errors
/// Returns an error if there is nothing to show, or if the terminal fails.
pub async fn replay(settings: Settings, shown: Shown) -> Result<End, Error> {
    let mut stop = pin!(stopped()?);
    let Replayed { session, replay } = select! {
        biased;
        end = &mut stop => return end,
        opened = open(shown, settings.presents) => opened?,
    };
    let mut ui = Ui { replay: Some(replay.borrow().clone()), ..Ui::default() };
    if ui.is_replay() && !settings.presents {
        ui.focus = Focus::Pane; // few commands can be typed
    }
    show(settings, ui, session, Some(replay), stop).await
}

/// Shows a session in the terminal until it ends.
async fn show(
    settings: Settings,
    mut ui: Ui,
    Session { task, observed, demo, commands }: Session,
    replay: Option<watch::Receiver<Replay>>,
    stop: impl Future<Output = Result<End, Error>>,
) -> Result<End, Error> {
    let history = History::load();
    (ui.prompt, ui.presents) = (Prompt::with_history(history.lines().to_vec()), settings.presents);
    let (hub, remote) = (commands.hub.clone(), commands.remote().cloned());
    let mut tty = Tty::enter()?;
    if settings.leaves_mouse {
        tty.set_mouse(false)?;
    }
    let (theme, events) = (theme(&settings), terminal::events()?);
    let channels = Channels { events, observed, demo, commands, replay, history, theme, themes: settings.themes };
    let ended = run(&mut tty, &mut ui, channels, stop).await;
    // From here on, printing is allowed. `run` has dropped the node's inbox, so the node stops.
    drop(tty);
    if let Some(missing) = remote.and_then(|remote| remote.end()) {
        stderr::say(&missing);
    }
    let farewell = lifecycle::finish(task, &hub).await;
    match ended {
        // whichever symptom came first: the signal, the end of input, or a failed write
        Ok(End::Closed) | Err(Error::Io(_)) if terminal::is_gone() => Ok(End::Signal(Signal::HANGUP)),
        ended => ended.and_then(|end| farewell.map(|()| end)),
    }
}

fn theme(settings: &Settings) -> Theme {
    let charset = match (terminal::has_utf8(), settings.is_ascii) {
        (true, false) => Charset::Unicode,
        (true, true) => Charset::AsciiSymbols,
        (false, _) => Charset::Ascii,
    };
    let usual = if settings.presents { Colors::PROJECTOR } else { Colors::TERMINAL };
    let theme = match settings.theme {
        None if !terminal::wants_color() => Theme::plain(),
        chosen => {
            if chosen.is_some() {
                terminal::force_color();
            }
            Theme::new(&chosen.unwrap_or(usual).limited(terminal::color_count()))
        }
    };
    let theme = if settings.presents { theme.undimmed() } else { theme };
    theme.with_charset(charset)
}

/// Renders the screen that the explorer would show, for sessions without one.
pub fn picture(state: &State, demo: &DemoNetwork, now: Timestamp, drawing: Drawing) -> String {
    let (ui, theme) = (Ui::default(), Theme::plain());
    view::capture(&Scene { state, demo, ui: &ui, theme: &theme, now }, drawing, USUAL.0, USUAL.1)
}

/// Completes on a signal, or when any task panics.
fn stopped() -> io::Result<impl Future<Output = Result<End, Error>>> {
    let signal = session::stopped()?;
    Ok(async move {
        select! {
            signal = signal => Ok(End::Signal(signal)),
            () = terminal::panicked() => Err(Error::Panicked),
        }
    })
}

/// Runs the event loop: waits for a key or a state change, updates, and draws.
///
/// Nothing in here waits for the network: a command that does not fit into the inbox is refused with a message. A due
/// frame goes first, but at most 30 times per second, so neither input nor state changes can starve drawing, nor the
/// other way round.
///
/// # Errors
/// Returns an error if the terminal cannot be written.
pub async fn run(
    screen: &mut impl Screen,
    ui: &mut Ui,
    channels: Channels,
    stop: impl Future<Output = Result<End, Error>>,
) -> Result<End, Error> {
    let Channels { mut events, mut observed, demo, mut commands, mut replay, mut history, theme, themes } = channels;
    let node = observed.borrow_and_update().clone();
    let mut picture = Picture::new(node, demo, theme, commands.hub.clone());
    let mut stop = pin!(stop);
    let mut frames = interval(FRAME);
    frames.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut drawn = tokio::time::Instant::now();
    let (mut stale, mut resized) = (true, false);
    let mut caption = dht::Caption::default();
    loop {
        let redraw_interval = if picture.is_animated() { SPINNER_REDRAW_INTERVAL } else { AGES };
        select! {
            biased;
            end = &mut stop => return end,
            _ = frames.tick(), if stale => {
                let is_recording = commands.is_recording();
                if is_recording && !ui.recording {
                    caption = dht::Caption::default(); // the recording needs it again
                }
                ui.recording = is_recording;
                if let Some(why) = commands.remote().and_then(session::Remote::recording_failed) {
                    ui.remark = Some(why.into()); // the last remark may be that it has begun
                }
                ui.remark.take_if(|remark| remark.awaits_turn && commands.has_last_command_begun());
                if ui.remark.is_none() {
                    ui.remark = history.problem().or_else(log::problem).map(StatusMessage::bad);
                }
                if std::mem::take(&mut resized) {
                    screen.clear()?; // a window that was small for a moment has lost a part of its content
                }
                picture.draw(screen, ui)?;
                commands.look_into(picture.looks_into(ui));
                if ui.replay.is_none() {
                    commands.hub.check_time_of_day();
                    // recordings contain it, after the command that led to it
                    let now = picture.with(ui, caption_to_report).filter(|now| *now != caption);
                    if let Some(now) = now.filter(|_| commands.has_last_command_begun()) {
                        caption.clone_from(&now);
                        commands.hub.say(dht::Event::Caption(now.into()));
                    }
                }
                drawn = tokio::time::Instant::now();
                stale = false;
            }
            event = events.recv() => {
                let Some(event) = event else { return Ok(End::Closed) };
                if stale && matches!(event, Event::Mouse(_)) {
                    picture.draw(screen, ui)?; // resolve the click on the current screen, not on an outdated one
                }
                resized |= matches!(event, Event::Resize(..));
                stale |= resized;
                for event in keymap::apart(event, ui) {
                    if let Some(action) = keymap::action(&event, ui, picture.under(&event)) {
                        stale = true;
                        let effect = picture.update(ui, action);
                        ui.prompt.unsaved.drain(..).for_each(|line| history.add(&line));
                        if std::mem::take(&mut ui.resumes_first) {
                            // if it is refused, so is the command after it
                            let _ = commands.give_in_turn("resume".to_owned(), Command::Node(NodeCommand::Resume));
                        }
                        if let Some(effect) = effect
                            && let Some(end) = carry_out(effect, screen, ui, &mut commands, &mut picture, &themes)?
                        {
                            return Ok(end);
                        }
                    }
                }
            }
            _ = ticks.tick(), if ui.is_waiting() => {
                let script = ui.script.clone();
                let effect = picture.update(ui, Action::Tick);
                stale |= effect.is_some() || !ui.is_waiting() || ui.script != script;
                if let Some(effect) = effect {
                    carry_out(effect, screen, ui, &mut commands, &mut picture, &themes)?;
                }
            }
            Ok(()) = observed.changed() => {
                picture.node = observed.borrow_and_update().clone();
                stale |= !picture.is_frozen();
            }
            news = picture.node.changed(), if !stale => {
                if news.is_err() { return Ok(End::Closed) }
                stale = !picture.is_frozen();
            }
            news = picture.demo.changed(), if !stale => {
                if news.is_err() { return Ok(End::Closed) }
                stale = !picture.is_frozen();
            }
            () = playback_moved(&mut replay), if !stale => {
                ui.set_replay(replay.as_ref().map(|replay| replay.borrow().clone()));
                stale = true;
            }
            () = commands.closed() => return Ok(End::Closed),
            () = sleep_until(drawn + redraw_interval), if !picture.is_frozen() && !stale => stale = true,
        }
    }
}

/// Completes when the playback position changes.
async fn playback_moved(replay: &mut Option<watch::Receiver<Replay>>) {
    let changed = match replay {
        Some(replay) => replay.changed().await.is_ok(),
        None => false,
    };
    if !changed {
        std::future::pending::<()>().await;
    }
}

/// Returns the caption to record, or `None` while a query of the script starts. In a recording, the caption after a
/// command must follow it.
fn caption_to_report(scene: &Scene) -> Option<dht::Caption> {
    let script = scene.ui.script.as_ref();
    if script.is_some_and(|script| script.awaits_query(scene.state)) {
        return None;
    }
    Some(view::recorded_caption(scene))
}

/// Changes the colors to those of a theme, and returns what to say. Without a name, lists the themes.
fn change_theme(theme: &mut Theme, themes: &Themes, name: Option<String>) -> Result<String, String> {
    let Some(name) = name else { return Ok(format!("themes: {}", themes.names().join(", "))) };
    let Some(colors) = themes.get(&name) else {
        return Err(format!("unknown theme {name}. Available: {}", themes.names().join(", ")));
    };
    terminal::force_color();
    *theme = theme.with_colors(&colors.limited(terminal::color_count()));
    Ok(format!("theme {name}"))
}

/// Performs the side effect of an action. Returns how the program ends, if it does.
fn carry_out(
    effect: Effect,
    screen: &mut impl Screen,
    ui: &mut Ui,
    commands: &mut Commands,
    picture: &mut Picture,
    themes: &Themes,
) -> io::Result<Option<End>> {
    match effect {
        Effect::Run { line, command: Command::Session(command) } => use_file(line, command, ui, commands, picture),
        Effect::Run { line, command } => match commands.give_in_turn(line, command) {
            Ok(None) => {}
            Ok(Some(waits)) => ui.remark = Some(StatusMessage { awaits_turn: true, ..StatusMessage::good(waits) }),
            Err(refusal) => ui.remark = Some(StatusMessage::bad(refusal)),
        },
        Effect::Play(transport) => commands.play(transport),
        Effect::Theme(name) => ui.remark = Some(change_theme(&mut picture.theme, themes, name).into()),
        Effect::Copy(text) => screen.copy(&text)?,
        Effect::Mouse(on) => screen.set_mouse(on)?,
        Effect::Redraw => screen.clear()?,
        Effect::Suspend => screen.suspend()?,
        Effect::Learn(lesson) => return Ok(Some(End::Lesson(lesson))),
        Effect::Quit => return Ok(Some(End::Done)),
    }
    Ok(None)
}

/// Runs a command that reads a script, or writes a file.
fn use_file(line: String, command: SessionCommand, ui: &mut Ui, commands: &mut Commands, picture: &Picture) {
    if let SessionCommand::Script(ScriptCommand::Play(path)) = &command {
        let demo = picture.demo.borrow().clone();
        return match script::open(path, &|name| demo.node(name)) {
            Ok(script) => ui.play(script),
            Err(why) => ui.remark = Some(StatusMessage::bad(why.to_string())),
        };
    }
    let (width, height) = terminal::size();
    let document = |file: &Path, lines: Option<&str>| {
        picture.with(ui, |scene| session::document(file, (scene.state, scene.demo, scene.now), lines))
    };
    let text = |drawing| picture.with(ui, |scene| view::capture(scene, drawing, width, height));
    let given = session::perform(commands, line, command, &document, &text);
    if ui.replay.is_some() || ui.presents {
        ui.remark = given.answer.map(StatusMessage::from); // there is no notice of it
    }
}
