//! `--html`: plays a script or a recording as `--present` does, without a terminal, and saves each step in a web page.

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{
    select,
    sync::mpsc::UnboundedReceiver,
    time::{Instant, sleep, timeout},
};

use super::{caption_to_report, picture::Picture, stopped, use_file};
use crate::{
    lifecycle::{self, End, Error},
    script,
    stderr::{Waiting, say},
    ui::{
        Pane, Script, Ui,
        action::{Action, Effect},
    },
    view::{
        Scene, Theme,
        html::{MAX_STEPS, Page},
    },
};
use kadscope_engine::{
    command::Command,
    dht::{Answer, Detail, Event, PeerId, times},
    files,
    session::{self, Commands, Observed, Progress, RecordTo, Session, playback::Replay},
    state::notices::What,
};

/// How often the script is continued.
const TICK: Duration = Duration::from_millis(10);
/// For how many ticks a step must be complete: demo nodes report what they hold a moment later.
const CALM: u32 = 12;

/// A script that is played for a page.
pub struct Config {
    pub session: session::Config,
    pub script: PathBuf,
    pub page: PathBuf,
    pub record: Option<RecordTo>,
    /// How long to wait for a first peer, and for each step.
    pub ready: Duration,
    pub timeout: Duration,
}

/// Saves a recording as a page.
///
/// # Errors
/// Returns why the recording cannot be played, or the page cannot be written.
pub fn of_recording(recording: &Path, file: &Path) -> Result<End, Error> {
    check_name(file)?;
    let (ui, theme) = (&Ui { replay: Some(Replay::default()), presents: true, ..Ui::default() }, &Theme::color());
    let mut page = Page::default();
    session::each_stop(recording, |state, demo, now| page.add(&Scene { state, demo, ui, theme, now }))
        .map_err(|reason| Error::Unreadable { file: recording.display().to_string(), reason })?;
    save(&page, file)
}

/// Plays a script, and saves it as a page.
///
/// # Errors
/// Returns why the script cannot be played, or the page cannot be written.
pub async fn of_script(config: Config) -> Result<End, Error> {
    let Config { session, script, page: file, record, ready, timeout } = config;
    check_name(&file)?;
    if script.as_os_str() == "-" {
        return Err(refusal(&file, "give the script as a file, not on standard input"));
    }
    let script = Some(script::open(&script, &|name| session.peer(name))?);
    let stop = stopped()?;
    let (Session { mut task, observed, demo, commands }, progress) =
        lifecycle::start(session, record.as_ref(), |hub| Ok(hub.progress()))?;
    let picture = Picture::new(observed.borrow().clone(), demo, Theme::color(), commands.hub.clone());
    let (hub, ui) = (commands.hub.clone(), Ui { script, presents: true, pane: Pane::Queries, ..Ui::default() });
    let presenter = Presenter { ui, picture, observed, commands, progress, open: HashMap::new(), selected: None };
    let ended = select! {
        biased;
        end = stop => end,
        page = presenter.play(ready, timeout) => page.map_err(|why| refusal(&file, &why)).and_then(|page| save(&page, &file)),
        ended = &mut task => return lifecycle::of_task(ended).and(Err(Error::Panicked)),
    };
    lifecycle::finish(task, &hub).await.and(ended)
}

/// Refuses other names than those of web pages: the script or the recording could be overwritten.
fn check_name(file: &Path) -> Result<(), Error> {
    let is_page =
        file.extension().is_some_and(|ending| ["html", "htm"].iter().any(|of| ending.eq_ignore_ascii_case(of)));
    if is_page { Ok(()) } else { Err(refusal(file, "use a name that ends in .html")) }
}

fn save(page: &Page, file: &Path) -> Result<End, Error> {
    if page.steps() > MAX_STEPS {
        return Err(refusal(
            file,
            &format!("it would have more than {MAX_STEPS} steps. Use a shorter recording or script"),
        ));
    }
    let html = page.html(&file.file_stem().unwrap_or_default().to_string_lossy());
    files::replace(file, html.as_bytes()).map_err(|error| Error::Page(file.to_owned(), error))?;
    say(&format!("saved {}: {}", file.display(), times(page.steps(), "step")));
    Ok(End::Done)
}

fn refusal(file: &Path, why: &str) -> Error {
    Error::Page(file.to_owned(), io::Error::other(why))
}

/// Presses `PageDown` whenever a step is complete.
struct Presenter {
    ui: Ui,
    picture: Picture,
    observed: Observed,
    commands: Commands,
    progress: UnboundedReceiver<Progress>,
    /// The commands that have not ended, and whether each has started a query.
    open: HashMap<u64, bool>,
    /// The node that `be` has selected.
    selected: Option<PeerId>,
}

impl Presenter {
    async fn play(mut self, ready: Duration, time_limit: Duration) -> Result<Page, String> {
        let (mut page, mut waiting) = (Page::default(), Waiting::new());
        let _ = self.picture.demo.wait_for(|demo| !demo.is_building()).await; // an error is that of the session
        let _ = timeout(ready, self.picture.node.wait_for(|state| state.buckets.entries() > 0)).await;
        loop {
            let (begun, mut calm) = (Instant::now(), 0);
            while calm < CALM {
                self.tick().await;
                waiting.show(&format!("playing step {}", page.steps() + 1));
                calm = if self.picture.with(&self.ui, |scene| self.is_complete(scene)) { calm + 1 } else { 0 };
                if calm == 0 && begun.elapsed() > time_limit {
                    return Err(format!("step {} did not end in time: raise --timeout", page.steps() + 1));
                }
            }
            if let Some((text, guess)) = self.picture.with(&self.ui, caption_to_report) {
                self.commands.hub.say(Event::Caption { text, guess }); // for a recording
            }
            if !self.picture.with(&self.ui, |scene| page.add(scene)) || self.ui.caption().is_none_or(Script::is_at_end)
            {
                return Ok(page);
            }
            self.ui.prompt.clear(); // a line that was refused
            let waits_at =
                |ui: &Ui| ui.caption().filter(|script| script.remaining_wait(ui.now).is_some()).map(Script::place);
            match waits_at(&self.ui) {
                None => self.act(Action::MovePage(1)),
                place => {
                    while waits_at(&self.ui) == place {
                        self.tick().await;
                    }
                }
            }
        }
    }

    async fn tick(&mut self) {
        sleep(TICK).await;
        while let Ok(progress) = self.progress.try_recv() {
            match progress {
                Progress::Started(n) => _ = self.open.insert(n, true),
                Progress::Ended(ended) => {
                    self.open.remove(&ended.n);
                    if let What::Answered(Answer { detail: Some(Detail::Be(number)), .. }) = ended.what {
                        self.selected = Some(self.picture.demo.borrow().nodes[number].peer);
                    }
                }
            }
        }
        self.picture.node = self.observed.borrow().clone();
        self.act(Action::Tick);
    }

    fn act(&mut self, action: Action) {
        match self.picture.update(&mut self.ui, action) {
            Some(Effect::Run { line, command: Command::Session(command) }) => {
                use_file(line, command, &mut self.ui, &mut self.commands, &self.picture);
            }
            Some(Effect::Run { line, command }) => {
                self.open.extend(self.commands.give(line, command).map(|n| (n, false)));
            }
            _ => {} // the others need a terminal
        }
    }

    /// Returns whether everything has happened that the last press does.
    fn is_complete(&self, Scene { state, ui, now, .. }: &Scene) -> bool {
        let is_selected = self.selected.is_none_or(|peer| state.session.peer == peer && state.has_arrived);
        let Some(script) = ui.caption() else { return true };
        if script.has_query() {
            return script.awaits_step(state, *now) && self.open.values().all(|is_query| *is_query);
        }
        is_selected && self.open.is_empty() && (!script.needs_ticks() || script.remaining_wait(*now).is_some())
    }
}
