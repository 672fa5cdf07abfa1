//! The explorer's event loop, which waits for input or a change of state, updates the UI, and draws.
//!
//! A `watch` guard is held for at most one frame or one key press, and never across an `.await`. Never take two guards
//! of the same channel: the second read deadlocks if a writer is waiting. The headless runner follows the same rules.

use std::{future::Future, io, mem, path::Path, pin::pin, time::Duration};

use crossterm::event::{Event, KeyCode};
use tokio::{
    select,
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{Instant, sleep_until},
};

use super::{Backend, Settings, display::DisplayState, exit::OpenCommands, transfers, watch_requests::WatchRequests};
use crate::{
    history::History,
    keymap,
    lifecycle::{Error, ExitReason},
    log, safeguard, script,
    terminal::{self, MouseCapture, Screen},
    ui::{
        Ui,
        action::{Action, AppAction, Effect},
        status_message::StatusMessage,
    },
    view::{self, Theme, scene::Scene},
};
use kadscope_engine::{
    command::{Command, NodeCommand, ScriptCommand, SessionCommand},
    event::{self, Caption, CommandReply},
    export::{self, Renderers},
    node::delaying_interval,
    replay::PlaybackState,
    session::{CommandTicket, ObservedState, value_files},
    state::DemoNetwork,
};

/// The minimum time between frames. A higher rate would be unreadable, and too much for a slow connection.
const MIN_FRAME_INTERVAL: Duration = Duration::from_millis(33);

/// An idle screen is redrawn at this interval because it shows ages. Only cells that have changed are written.
const IDLE_REDRAW_INTERVAL: Duration = Duration::from_secs(1);

const SPINNER_REDRAW_INTERVAL: Duration = Duration::from_millis(100);

/// How often the UI checks a pending timed step, such as a script's `wait`.
const TICK_INTERVAL: Duration = MIN_FRAME_INTERVAL;

/// The inputs and outputs of the event loop, apart from the screen. Tests supply their own.
pub struct Channels {
    /// Key presses, mouse events, pastes and resizes.
    pub events: mpsc::Receiver<Event>,
    pub observed: ObservedState,
    pub demo: watch::Receiver<DemoNetwork>,
    pub backend: Backend,
    /// The playback position, if a recording is being played.
    pub replay: Option<watch::Receiver<PlaybackState>>,
    pub history: History,
    pub theme: Theme,
}

/// Runs the event loop until the user quits, `shutdown` completes or the node stops.
///
/// The loop never waits for the network: a command that does not fit into the node's inbox is refused with a message.
/// A frame that is due has priority but is rate-limited, so drawing, input and state changes cannot starve each other.
/// The commands `theme` and `mouse` update `settings`, and `open` keeps what is unfinished when the loop ends.
///
/// # Errors
/// Returns an error if writing to the terminal fails.
pub async fn run(
    screen: &mut impl Screen,
    ui: &mut Ui,
    channels: Channels,
    settings: &mut Settings,
    open: &mut OpenCommands,
    shutdown: impl Future<Output = Result<ExitReason, Error>>,
) -> Result<ExitReason, Error> {
    let Channels { mut events, mut observed, demo, backend, mut replay, history, theme } = channels;
    let node = observed.current();
    let mut app = App {
        screen,
        ui,
        display: DisplayState::new(node, demo, theme, backend.clock()),
        backend,
        history,
        settings,
        open,
        recorded_caption: Caption::default(),
        watch_requests: WatchRequests::default(),
        desktop_copy: None,
        needs_redraw: true,
        was_resized: false,
    };

    let mut shutdown = pin!(shutdown);
    let mut frames = delaying_interval(MIN_FRAME_INTERVAL);
    let mut ticks = delaying_interval(TICK_INTERVAL);
    let mut last_frame = Instant::now();
    loop {
        let redraw_interval = if app.display.is_animated() { SPINNER_REDRAW_INTERVAL } else { IDLE_REDRAW_INTERVAL };
        select! {
            biased;
            result = &mut shutdown => return result,
            _ = frames.tick(), if app.needs_redraw => {
                app.on_frame()?;
                last_frame = Instant::now();
            }
            event = events.recv() => {
                let Some(event) = event else { return Ok(ExitReason::Closed) };
                if let Some(exit_reason) = app.on_input(event)? {
                    return Ok(exit_reason);
                }
            }
            _ = ticks.tick(), if app.ui.needs_ticks() => app.on_tick()?,
            Some(node) = observed.next_selected() => {
                app.display.node = node;
                app.on_state_changed();
            }
            changed = app.display.node.changed(), if !app.needs_redraw => match changed {
                Ok(()) => app.on_state_changed(),
                Err(_) => return Ok(ExitReason::Closed),
            },
            changed = app.display.demo.changed(), if !app.needs_redraw => match changed {
                Ok(()) => app.on_state_changed(),
                Err(_) => return Ok(ExitReason::Closed),
            },
            playback = next_playback(&mut replay), if !app.needs_redraw => {
                app.apply(AppAction::SetSource(playback.into()));
                app.needs_redraw = true;
            }
            () = desktop_copy_succeeded(&mut app.desktop_copy) => {
                app.apply(AppAction::ConfirmCopy);
                app.needs_redraw = true;
            }
            () = app.backend.closed() => return Ok(ExitReason::Closed),
            () = sleep_until(last_frame + redraw_interval), if !app.display.is_frozen() && !app.needs_redraw => {
                app.needs_redraw = true;
            }
        }
    }
}

/// The state that the loop's event handlers share.
struct App<'a, S> {
    screen: &'a mut S,
    ui: &'a mut Ui,
    display: DisplayState,
    backend: Backend,
    history: History,
    settings: &'a mut Settings,
    open: &'a mut OpenCommands,
    /// The last caption that was emitted as an event.
    recorded_caption: Caption,
    watch_requests: WatchRequests,
    /// The task that passes the text that was copied last to a clipboard program.
    desktop_copy: Option<JoinHandle<bool>>,
    needs_redraw: bool,
    was_resized: bool,
}

impl<S: Screen> App<'_, S> {
    fn apply(&mut self, action: AppAction) {
        self.display.apply(self.ui, action);
    }

    fn show_status(&mut self, message: StatusMessage) {
        self.apply(AppAction::SetStatus(Some(message)));
    }

    fn on_frame(&mut self) -> io::Result<()> {
        let is_recording = self.backend.is_recording();
        if is_recording && !self.ui.is_recording() {
            // A recording that has just started needs the current caption too, so have it emitted again.
            self.recorded_caption = Caption::default();
        }
        self.apply(AppAction::SetRecording { is_recording });
        self.save_downloads();
        self.refresh_status_message();
        if let Backend::Live(commands) = &self.backend {
            self.open.shown_failures = commands.hub.write_counts().failed;
        }

        if mem::take(&mut self.was_resized) {
            // A window that was briefly smaller has lost part of its content, so redraw everything.
            self.screen.clear()?;
        }
        self.display.draw(self.screen, self.ui)?;

        if let Backend::Live(commands) = &mut self.backend {
            commands.inspect(self.display.inspected_node(self.ui));
            commands.hub.check_wall_clock();
            self.record_caption();
        }
        self.watch_shown_value();
        self.needs_redraw = false;
        Ok(())
    }

    fn watch_shown_value(&mut self) {
        if self.ui.playback().is_none_or(|playback| playback.is_live)
            && let Some(shown) = self.display.with_scene(self.ui, |scene| scene.ui.shown_record(scene.state))
            && let Some(request) = self.watch_requests.next(shown, self.display.figure(), Instant::now())
        {
            self.backend.watch_key(request);
        }
    }

    /// Tells the UI the IDs of commands as soon as they are known.
    fn report_commands(&mut self) {
        for (command, mut ticket) in mem::take(&mut self.open.unreported) {
            ticket.refresh();
            match ticket {
                CommandTicket::Assigned(id) => self.apply(AppAction::ReportCommand(Box::new(command), id)),
                CommandTicket::Awaited(_) => self.open.unreported.push((command, ticket)),
                CommandTicket::Lost => {}
            }
        }
    }

    /// Tells the UI how many writes are unfinished. A viewer has none, because its node finishes them without it.
    fn report_writes(&mut self) {
        let Backend::Live(commands) = &self.backend else { return };
        let mut writes = commands.hub.unfinished_writes();
        if !writes.are_paused {
            writes.started += self.open.downloads.len();
        }
        self.apply(AppAction::ReportWrites(writes));
    }

    fn save_downloads(&mut self) {
        for result in self.open.downloads.poll(&self.display.node) {
            self.show_status(result.into());
        }
    }

    fn refresh_status_message(&mut self) {
        // This error replaces the current message, which may say that the recording has started.
        if let Some(error) = self.backend.take_finished_recording() {
            self.show_status(error.into());
        }

        self.apply(AppAction::SetWaitingNotice(self.backend.waiting_notice()));
        self.report_writes();
        if self.ui.status_message().is_none()
            && let Some(warning) = self.history.take_warning().or_else(log::take_warning)
        {
            self.show_status(StatusMessage::error(warning));
        }
    }

    /// Emits the script's caption if it has changed. In a recording, it must follow the command that led to it.
    fn record_caption(&mut self) {
        let Backend::Live(commands) = &self.backend else { return };
        let Some(caption) = self.display.with_scene(self.ui, settled_caption) else { return };
        if caption != self.recorded_caption && commands.has_last_command_started() {
            self.recorded_caption.clone_from(&caption);
            commands.hub.emit(event::Event::Caption(caption.into()));
        }
    }

    /// Handles an event from the terminal. Returns the reason to exit, if there is one.
    fn on_input(&mut self, event: Event) -> io::Result<Option<ExitReason>> {
        if self.needs_redraw && matches!(event, Event::Mouse(_)) {
            // The click has to be resolved against an up-to-date frame.
            self.display.draw(self.screen, self.ui)?;
        }
        if matches!(event, Event::Resize(..)) {
            self.was_resized = true;
            self.needs_redraw = true;
        }

        if keymap::discards_line(&event, self.ui) {
            self.apply(AppAction::ClearPrompt);
        }
        for event in keymap::split_escape_prefix(event, self.ui) {
            // Nothing tells a program that its terminal was wiped, as by Cmd-K, but people then press Enter. So Enter
            // rewrites every cell.
            if event.as_key_press_event().is_some_and(|key| key.code == KeyCode::Enter) {
                self.screen.rewrite();
                self.needs_redraw = true;
            }
            let ui = self.display.displayed_ui(self.ui);
            if let Some(action) = keymap::action_for_event(&event, ui, self.display.click_target(&event))
                && let Some(exit_reason) = self.on_action(action)?
            {
                return Ok(Some(exit_reason));
            }
        }
        Ok(None)
    }

    fn on_action(&mut self, action: Action) -> io::Result<Option<ExitReason>> {
        self.needs_redraw = true;
        if action == Action::ClearOrQuit {
            // A write may have been typed since the last frame, and the UI must know of it before it decides to quit.
            self.report_writes();
        }
        for effect in self.display.update(self.ui, action) {
            if let Some(exit_reason) = self.perform(effect)? {
                return Ok(Some(exit_reason));
            }
        }
        Ok(None)
    }

    fn on_tick(&mut self) -> io::Result<()> {
        let script_before = self.ui.script().cloned();
        let effects = self.display.update(self.ui, Action::Tick);
        if !effects.is_empty() || !self.ui.needs_ticks() || self.ui.script() != script_before.as_ref() {
            self.needs_redraw = true;
        }
        for effect in effects {
            self.perform(effect)?;
        }
        Ok(())
    }

    fn on_state_changed(&mut self) {
        self.report_commands();
        self.save_downloads();
        if !self.display.is_frozen() {
            self.needs_redraw = true;
        }
    }

    /// Performs the side effect of an action. Returns the reason to exit, if there is one.
    fn perform(&mut self, effect: Effect) -> io::Result<Option<ExitReason>> {
        match effect {
            Effect::Run { line, command } if command.starts_query() => self.submit(line, command),
            Effect::Run { line, command: Command::Session(command) } => {
                run_session_command(command, self.ui, &self.display, |command, renderers| {
                    self.backend.run_file_command(line, command, renderers)
                });
            }
            Effect::Run { line, command } => self.submit(line, command),
            Effect::ResumeQueries => {
                // If this is refused, the next command is refused too, and reports it.
                let _ = self.backend.submit("resume".to_owned(), Command::Node(NodeCommand::Resume));
            }
            Effect::SaveToHistory(line) => self.history.add(&line),
            Effect::Play(command) => {
                if let Backend::Replay(controls) = &self.backend {
                    controls.control_player(command);
                }
            }
            Effect::SetTheme(name) => {
                let result = self.change_theme(name);
                self.show_status(result.into());
            }
            Effect::Copy(text) => {
                self.screen.copy(&text)?;
                // Abort the previous copy, so that a slow clipboard program cannot overwrite the newer text.
                if let Some(earlier) = self.desktop_copy.take() {
                    earlier.abort();
                }
                self.desktop_copy = self.screen.copy_to_desktop(&text);
            }
            Effect::CaptureMouse => self.set_mouse(MouseCapture::Enabled)?,
            Effect::ReleaseMouse => self.set_mouse(MouseCapture::Disabled)?,
            Effect::Redraw => self.screen.clear()?,
            Effect::Suspend => self.screen.suspend()?,
            Effect::StartLesson(lesson) => return Ok(Some(ExitReason::Lesson(lesson))),
            Effect::StartOver { is_tour } => return Ok(Some(ExitReason::StartOver { is_tour })),
            Effect::DropWaitingWritesAndQuit => {
                if let Backend::Live(commands) = &self.backend {
                    commands.hub.drop_waiting_writes();
                }
                return Ok(Some(ExitReason::Done));
            }
            Effect::Quit => return Ok(Some(ExitReason::Done)),
        }
        Ok(None)
    }

    /// Sends a command to the node, and tells the user if it was refused.
    fn submit(&mut self, line: String, command: Command) {
        if let Err(refusal) = self.try_submit(line, command) {
            self.show_status(StatusMessage::error(refusal));
        }
    }

    fn try_submit(&mut self, line: String, command: Command) -> Result<(), String> {
        let file_hint = value_files::file_hint(&command);
        let resolved = transfers::resolve(command.clone())?;

        let ticket = self.backend.submit(line, resolved.command.clone())?;
        self.open.unreported.push((command, ticket.clone()));
        self.report_commands();
        self.open.downloads.on_submitted(resolved, ticket, &self.display);

        if let Some(hint) = file_hint {
            self.show_status(StatusMessage::error(hint));
        }
        Ok(())
    }

    fn set_mouse(&mut self, capture: MouseCapture) -> io::Result<()> {
        self.settings.mouse = Some(capture == MouseCapture::Enabled);
        self.screen.set_mouse(capture)
    }

    /// Switches to a theme, or lists the themes if no name is given. Returns the message for the user.
    fn change_theme(&mut self, name: Option<String>) -> Result<String, String> {
        let available = self.settings.themes.names().join(", ");
        let Some(name) = name else { return Ok(format!("themes: {available}")) };
        let Some(colors) = self.settings.themes.get(&name) else {
            return Err(format!("unknown theme {name}. Available: {available}"));
        };

        self.settings.theme = Some(colors);
        terminal::force_color();
        self.display.theme = self.display.theme.with_colors(&colors.limited(terminal::color_count()));
        Ok(format!("theme {name}, for this session. To keep it, set it in config.toml (see `kadscope config --help`)"))
    }
}

/// Runs a command that reads a script or writes a file.
pub(super) fn run_session_command(
    command: SessionCommand,
    ui: &mut Ui,
    display: &DisplayState,
    run_file_command: impl FnOnce(SessionCommand, Renderers<'_>) -> Option<CommandReply>,
) {
    if let SessionCommand::Script(ScriptCommand::Play(path)) = &command {
        let demo = display.demo.borrow().clone();
        let network =
            script::Network { find_node: &|name| demo.peer_by_name(name), is_demo: demo.exists(), ids: demo.ids };
        let action = match script::load(path, network) {
            Ok(outline) => AppAction::PlayScript(Box::new(outline)),
            Err(error) => AppAction::SetStatus(Some(StatusMessage::error(error.to_string()))),
        };
        display.apply(ui, action);
        return;
    }

    if let Err(refusal) = safeguard::check(&command) {
        display.apply(ui, AppAction::SetStatus(Some(StatusMessage::error(refusal))));
        return;
    }

    let size = terminal::size();
    let export = |file: &Path, lines: Option<&str>| {
        display.with_scene(ui, |scene| export::render_document(file, scene.state, scene.demo, scene.now, lines))
    };
    let screenshot = |format| display.with_scene(ui, |scene| view::capture(scene, format, size.width, size.height));
    let reply = run_file_command(command, Renderers { document: &export, screen: &screenshot });

    // Replays and presentations do not show the command's notice, so show its result as a status message.
    if !ui.is_live() || ui.is_presenting() {
        display.apply(ui, AppAction::SetStatus(reply.map(StatusMessage::from)));
    }
}

/// Returns the playback state once it changes, or never if no recording is being played.
async fn next_playback(replay: &mut Option<watch::Receiver<PlaybackState>>) -> PlaybackState {
    if let Some(replay) = replay
        && replay.changed().await.is_ok()
    {
        return replay.borrow().clone();
    }
    std::future::pending().await
}

/// Completes once a clipboard program has accepted the copied text, and never if none does.
async fn desktop_copy_succeeded(task: &mut Option<JoinHandle<bool>>) {
    if let Some(running) = task {
        let has_succeeded = running.await.unwrap_or(false);
        *task = None;
        if has_succeeded {
            return;
        }
    }
    std::future::pending::<()>().await;
}

/// Returns the current caption, or `None` while the script is waiting for its query to start.
pub(super) fn settled_caption(scene: &Scene) -> Option<Caption> {
    if scene.ui.script().is_some_and(|script| script.is_awaiting_query(scene.state)) {
        return None;
    }
    Some(view::recorded_caption(scene))
}
