//! Implements `--html`: plays a script or a recording without a terminal, and saves its steps as a web page.
//! The course is a directory of such pages.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Read as _},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use tokio::{
    select,
    sync::mpsc::UnboundedReceiver,
    time::{Instant, sleep},
};

use super::{
    StartupScript,
    display::DisplayState,
    event_loop::{run_session_command, settled_caption},
    shutdown_signal,
    transfers::{self, Downloads},
};
use crate::{
    lifecycle::{self, Error, ExitReason},
    ready::{Readiness, ReadyLimit},
    stderr::{ProgressLine, print_message},
    ui::{
        Pane, ScreenMode, Script, Source, Ui, UiOptions,
        action::{Action, AppAction, Effect},
    },
    view::{
        Theme,
        export::html::{
            MAX_STEPS, Page,
            course::{self, Chapter, Links},
        },
        scene::Scene,
    },
};
use kadscope_engine::{
    command::Command,
    dht::PeerId,
    event::{CommandId, CommandReply, Event, ReplyDetail},
    files,
    format::pluralize,
    replay::{self, LectureStop, PlaybackState},
    session::{self, CommandSender, CommandTicket, ObservedState, Progress, RecordingOptions, Session},
    state::notices::NoticeKind,
};

/// A lesson mostly waits for the simulated latency, so several can play at once without slowing each other down.
const CONCURRENT_LESSONS: usize = 5;
const TICK_INTERVAL: Duration = Duration::from_millis(10);
/// A step must stay complete for this many ticks, because a script may need a tick to react to an event.
const SETTLE_TICKS: u32 = 2;
/// A step must stay complete for longer after a command has ended, because demo nodes report their records with a short
/// delay.
const SETTLE_TICKS_AFTER_COMMAND: u32 = 12;
/// A node reports its routing table at most twice per second, so a change can take this long to appear.
const TABLE_REPORT_DELAY: Duration = Duration::from_millis(500);

/// In the terminal, the tour ends with things to try, which the reader of a page cannot do. A page ends with this
/// caption instead.
const TOUR_CLOSING_CAPTION: &str = "That was the tour. You have stored a value, found it from another node, and seen \
    it outlive two of its holders. Nine short lessons explain each part, starting with what \"close\" means.";

/// The web page to write.
#[derive(Clone, Debug)]
pub struct PageOptions {
    pub path: PathBuf,
    /// The title of the page. The default is the name of its file.
    pub title: Option<String>,
}

impl PageOptions {
    /// Accepts only the file extensions of web pages, so that a mistake cannot overwrite the script or the recording.
    fn check_extension(&self) -> Result<(), Error> {
        let extension = self.path.extension().unwrap_or_default();
        if extension.eq_ignore_ascii_case("html") || extension.eq_ignore_ascii_case("htm") {
            Ok(())
        } else {
            Err(self.error("the file name must end in .html"))
        }
    }

    fn save(&self, page: &Page, links: Option<Links>) -> Result<ExitReason, Error> {
        if page.is_too_long() {
            return Err(
                self.error(&format!("the page would exceed {MAX_STEPS} steps; use a shorter recording or script"))
            );
        }

        let file_name = self.path.file_stem().unwrap_or_default().to_string_lossy();
        let title = self.title.as_deref().filter(|title| !title.trim().is_empty()).unwrap_or(&file_name);
        let (html, step_count) = page.render(title, links);
        files::replace(&self.path, html.as_bytes(), files::DEFAULT_FILE_MODE)
            .map_err(|error| Error::SavePage(self.path.clone(), error))?;
        print_message(&format!("saved {}: {}", self.path.display(), pluralize(step_count, "step")));
        Ok(ExitReason::Done)
    }

    fn error(&self, reason: &str) -> Error {
        Error::SavePage(self.path.clone(), io::Error::other(reason))
    }
}

/// The settings for exporting a script.
pub struct Config {
    pub session: session::Config,
    pub script: StartupScript,
    pub page: PageOptions,
    pub record: Option<RecordingOptions>,
    pub ready: ReadyLimit,
    /// The time limit for each step.
    pub timeout: Duration,
}

/// The settings for exporting the tour and all lessons.
pub struct CourseConfig {
    pub directory: PathBuf,
    /// The pages in reading order, each of which is saved in `directory`.
    pub pages: Vec<(Chapter, Config)>,
}

/// Saves a recording as a web page.
///
/// # Errors
/// Returns an error if the recording cannot be read or the page cannot be written.
pub fn export_recording(recording: &Path, options: &PageOptions) -> Result<ExitReason, Error> {
    options.check_extension()?;
    let source = Source::Recording(PlaybackState::default());
    let ui = Ui::new(UiOptions { source, mode: ScreenMode::WebPage, ..UiOptions::default() });
    let theme = Theme::color();

    let mut page = Page::default();
    let add_step = |stop: LectureStop| {
        let LectureStop { state, demo, now, follows_command } = stop;
        page.add(&Scene::new(state, demo, &ui, &theme, now), follows_command);
        !page.is_too_long()
    };
    replay::for_each_stop(recording, add_step)
        .map_err(|reason| Error::ReadEvents { file: recording.display().to_string(), reason })?;
    options.save(&page, None)
}

/// Plays a script and saves it as a web page.
///
/// # Errors
/// Returns an error if the script cannot be played or the page cannot be written.
pub async fn export_script(config: Config) -> Result<ExitReason, Error> {
    export_page(config, None, shutdown_signal()?).await
}

/// Plays the tour and all lessons, and saves them with an index.
///
/// # Errors
/// Returns an error if a lesson cannot be played or a file cannot be written.
pub async fn export_course(CourseConfig { directory, pages }: CourseConfig) -> Result<ExitReason, Error> {
    let index_path = directory.join(course::INDEX_FILE);
    for path in pages.iter().map(|(_, config)| &config.page.path).chain([&index_path]) {
        check_replaceable(path).map_err(|error| Error::SavePage(path.clone(), error))?;
    }
    fs::create_dir_all(&directory).map_err(|error| Error::SavePage(directory.clone(), error))?;

    let chapters: Vec<Chapter> = pages.iter().map(|(chapter, _)| *chapter).collect();
    let export = |(index, (_, config)): (usize, (Chapter, Config))| {
        let links = Links { next: chapters.get(index + 1).copied() };
        async move { export_page(config, Some(links), shutdown_signal()?).await }
    };
    let mut exports = stream::iter(pages.into_iter().enumerate()).map(export).buffer_unordered(CONCURRENT_LESSONS);
    while let Some(exit_reason) = exports.try_next().await? {
        if exit_reason != ExitReason::Done {
            return Ok(exit_reason);
        }
    }

    let index = course::render_index(&chapters);
    files::replace(&index_path, index.as_bytes(), files::DEFAULT_FILE_MODE)
        .map_err(|error| Error::SavePage(index_path.clone(), error))?;
    print_message(&format!("saved {}", index_path.display()));
    Ok(ExitReason::Done)
}

/// Refuses a file that kadscope did not write. The user has named only the directory, and may not expect to lose it.
fn check_replaceable(path: &Path) -> io::Result<()> {
    const HEAD_BYTES: u64 = 4_096;

    if !path.is_file() {
        return Ok(());
    }
    let mut start = Vec::new();
    File::open(path)?.take(HEAD_BYTES).read_to_end(&mut start)?;
    if course::is_own_page(&String::from_utf8_lossy(&start)) {
        Ok(())
    } else {
        Err(io::Error::other("kadscope did not write the existing file; move it, or choose another directory"))
    }
}

/// Plays a script and saves it, unless `stop` completes first.
async fn export_page(
    config: Config,
    links: Option<Links>,
    stop: impl Future<Output = Result<ExitReason, Error>>,
) -> Result<ExitReason, Error> {
    let Config { mut session, script, page: options, record, ready, timeout } = config;
    options.check_extension()?;
    let script = match script {
        StartupScript::File(path) if path.as_os_str() == "-" => {
            return Err(options.error("the script must be a file, not standard input"));
        }
        StartupScript::File(path) => {
            let outline = super::load_file(&path, &session)?;
            for warning in &outline.warnings {
                print_message(warning);
            }
            Script::from(outline)
        }
        tour @ StartupScript::Tour => tour.load(&session)?.with_closing_caption(TOUR_CLOSING_CAPTION),
        lesson @ StartupScript::Lesson(_) => lesson.load(&session)?,
    };

    let readiness = Readiness::new(&mut session, ready).expecting_late_peer();
    let (Session { mut task, observed, demo, commands }, progress) =
        lifecycle::start_session(session, record.as_ref(), |hub| Ok(hub.subscribe_progress()))?;
    let hub = commands.hub.clone();
    let node = observed.current();
    let presenter = Presenter {
        ui: Ui::new(UiOptions { mode: ScreenMode::WebPage, script: Some(script), ..UiOptions::default() }),
        display: DisplayState::new(node, demo, Theme::color(), hub.clock()),
        observed,
        commands,
        progress,
        pending: HashMap::new(),
        downloads: Downloads::default(),
        selected_node: None,
        settle_ticks: SETTLE_TICKS_AFTER_COMMAND,
    };

    let result = select! {
        biased;
        end = stop => end,
        played = presenter.play(readiness, timeout) => match played {
            Ok(page) => options.save(&page, links),
            Err(error) => Err(options.error(&error.to_string())),
        },
        ended = &mut task => return lifecycle::flatten_task_result(ended).and(Err(Error::Panicked)),
    };
    lifecycle::finish_session(task, &hub).await.and(result)
}

#[derive(Debug, thiserror::Error)]
#[error("step {number} timed out; try a longer --timeout")]
struct StepTimeout {
    number: usize,
}

/// How far a command has got that has not ended yet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CommandStage {
    Submitted,
    QueryStarted,
}

/// Plays a script like a speaker who presses `PageDown` whenever a step is complete.
struct Presenter {
    ui: Ui,
    display: DisplayState,
    observed: ObservedState,
    commands: CommandSender,
    progress: UnboundedReceiver<Progress>,
    /// The commands that have not ended, by number.
    pending: HashMap<CommandId, CommandStage>,
    downloads: Downloads,
    /// The node that `be` last selected.
    selected_node: Option<PeerId>,
    /// For how many ticks the current step must stay complete.
    settle_ticks: u32,
}

impl Presenter {
    async fn play(mut self, readiness: Readiness, step_timeout: Duration) -> Result<Page, StepTimeout> {
        readiness.wait(&self.observed, &self.commands.hub, self.display.demo.clone()).await;

        let mut page = Page::default();
        let mut status = ProgressLine::new();
        let mut follows_command = false;
        loop {
            self.settle(page.step_count() + 1, step_timeout, &mut status).await?;
            if self.display.with_scene(&self.ui, is_about_changed_table) {
                sleep(TABLE_REPORT_DELAY).await;
            }
            if let Some(caption) = self.display.with_scene(&self.ui, settled_caption) {
                // The event puts the caption into the recording, if there is one.
                self.commands.hub.emit(Event::Caption(caption.into()));
            }
            // The chart keeps what happens during a `wait`, so it is saved at the end. Other figures would lose it.
            let wait = self.display.with_scene(&self.ui, |scene| scene.ui.active_script()?.remaining_wait(scene.now));
            if let Some(remaining) = wait
                && self.ui.asks_for_chart()
            {
                sleep(remaining).await;
                self.receive_updates().await;
            }
            self.display.with_scene(&self.ui, |scene| page.add(scene, follows_command));
            if page.is_too_long() || self.ui.active_script().is_none_or(Script::is_at_end) {
                return Ok(page);
            }

            // A command that was refused is still in the prompt, and must not appear in the next step.
            self.display.apply(&mut self.ui, AppAction::ClearPrompt);
            follows_command = self.ui.suggested_script_line().is_some();
            self.advance().await;
        }
    }

    /// Waits until the step with this number is complete.
    async fn settle(
        &mut self,
        number: usize,
        time_limit: Duration,
        status: &mut ProgressLine,
    ) -> Result<(), StepTimeout> {
        let start = Instant::now();
        let mut complete_ticks = 0;
        while complete_ticks < self.settle_ticks {
            self.receive_updates().await;
            // A `wait` must not end before its step has been saved, however long that takes.
            if self.wait_position().is_none() {
                self.perform(Action::Tick);
            }
            status.show(&format!("playing step {number}"));
            if self.display.with_scene(&self.ui, |scene| self.is_step_complete(scene)) {
                complete_ticks += 1;
            } else if start.elapsed() > time_limit {
                return Err(StepTimeout { number });
            } else {
                complete_ticks = 0;
            }
        }
        self.settle_ticks = SETTLE_TICKS;
        Ok(())
    }

    /// Presses `PageDown`, or lets the time of a `wait` command pass.
    async fn advance(&mut self) {
        let Some(position) = self.wait_position() else {
            self.perform(Action::MovePage(1));
            return;
        };
        while self.wait_position() == Some(position) {
            self.receive_updates().await;
            self.perform(Action::Tick);
        }
    }

    /// Returns the position in the script if a `wait` command is running there.
    fn wait_position(&self) -> Option<usize> {
        let script = self.ui.active_script()?;
        script.remaining_wait(self.ui.now())?;
        Some(script.position().number)
    }

    /// Waits for the next tick, and takes in what the session has reported since the last one.
    async fn receive_updates(&mut self) {
        sleep(TICK_INTERVAL).await;
        while let Ok(progress) = self.progress.try_recv() {
            match progress {
                Progress::Started(number) => {
                    self.pending.insert(number, CommandStage::QueryStarted);
                }
                Progress::Ended(ended) => {
                    self.pending.remove(&ended.command_id);
                    // While a query is pending, the command that has ended is only one of its steps, which does not
                    // need the longer wait.
                    if self.pending.is_empty() {
                        self.settle_ticks = SETTLE_TICKS_AFTER_COMMAND;
                    }
                    if let NoticeKind::CommandResult(CommandReply {
                        detail: Some(ReplyDetail::NodeSelected(index)),
                        ..
                    }) = ended.notice
                    {
                        self.selected_node = Some(self.display.demo.borrow().nodes[index].peer);
                    }
                }
            }
        }
        for result in self.downloads.poll(&self.display.node) {
            print_message(&result.unwrap_or_else(|error| error));
        }
        self.display.node = self.observed.current();
    }

    fn perform(&mut self, action: Action) {
        for effect in self.display.update(&mut self.ui, action) {
            match effect {
                Effect::Run { line, command } if command.starts_query() => self.submit(line, command),
                Effect::Run { line, command: Command::Session(command) } => {
                    run_session_command(command, &mut self.ui, &self.display, |command, renderers| {
                        session::run_file_command(&mut self.commands, line, command, renderers).answer
                    });
                }
                Effect::Run { line, command } => self.submit(line, command),
                // All other effects need a terminal or a user who types commands.
                _ => {}
            }
        }
    }

    fn submit(&mut self, line: String, command: Command) {
        match transfers::resolve(command.clone()) {
            Ok(resolved) => {
                let Ok(command_id) = self.commands.submit(line, resolved.command.clone()) else { return };
                self.pending.insert(command_id, CommandStage::Submitted);
                self.display.apply(&mut self.ui, AppAction::ReportCommand(Box::new(command), command_id));
                self.downloads.on_submitted(resolved, CommandTicket::Assigned(command_id), &self.display);
            }
            Err(reason) => {
                self.commands.run_local(line, || CommandReply::failed(reason));
            }
        }
    }

    /// Returns whether all effects of the last key press have happened.
    fn is_step_complete(&self, scene: &Scene) -> bool {
        let Scene { state, ui, now, .. } = *scene;
        let Some(script) = ui.active_script() else { return true };
        if script.has_query() {
            let has_only_queries = self.pending.values().all(|stage| *stage == CommandStage::QueryStarted);
            return has_only_queries && script.is_awaiting_step(state, now);
        }

        let has_switched_node = self.selected_node.is_none_or(|peer| state.session.peer == peer && state.has_snapshot);
        let is_script_idle = !script.needs_ticks() || script.remaining_wait(now).is_some();
        has_switched_node && self.pending.is_empty() && is_script_idle
    }
}

/// Returns whether the caption refers to the routing table, and the state may not have its latest change yet.
fn is_about_changed_table(scene: &Scene) -> bool {
    let Scene { state, ui, now, .. } = *scene;
    let is_shown = ui.spotlight(state).is_some_and(|spotlight| spotlight.includes(Pane::Buckets));
    is_shown && state.routing_changes.newest_first(now, Some(TABLE_REPORT_DELAY)).next().is_some()
}
