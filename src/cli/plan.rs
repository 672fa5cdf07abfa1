//! What to run, as plain data. Nothing is bound, locked or created until a plan is opened.

use std::{path::PathBuf, time::Duration};

use super::{
    Task,
    options::{DemoOptions, Options},
    peers::PeerList,
    rerun::rerun_command,
    shebang::Shebang,
};
use crate::{
    app::{
        self, StartupScript,
        lecture::{self, PageOptions},
    },
    headless::{self, ScriptSource},
    lessons,
    lifecycle::{Error, ExitReason},
    metrics::Listener,
    ready::ReadyLimit,
    serve,
    ui::Script,
    view::export::html::course::Chapter,
};
use kadscope_engine::{
    data::LockOwner,
    node::MdnsChoice,
    session::{self, RecordingOptions},
};

const DEFAULT_COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a script waits for its first peer by default, provided that there is a way to find one.
const DEFAULT_READY_TIMEOUT: Duration = Duration::from_secs(10);

const TOUR: Chapter =
    Chapter { name: lessons::TOUR_NAME, summary: "2 minutes: how a value is stored, and how it is found again" };

pub enum Plan {
    Session(Box<SessionPlan>),
    /// Saves the tour and all lessons to this directory.
    Course(PathBuf),
    /// A task without a node, which has nothing to open.
    Ready(Box<Task>),
}

#[derive(Clone)]
pub struct SessionPlan {
    /// The command that the lock of a data folder names.
    pub(super) command: &'static str,
    pub(super) options: Options,
    pub(super) network: Network,
    pub(super) front_end: FrontEnd,
}

#[derive(Clone)]
pub(super) enum Network {
    Node,
    /// A client that joins through these peers.
    Inspected(Vec<PeerList>),
    Demo(DemoOptions),
}

#[derive(Clone)]
pub(super) enum FrontEnd {
    Explorer { settings: Box<app::Settings>, script: Option<StartupScript>, rerun_args: Vec<String> },
    Headless { script: ScriptSource, timeouts: Timeouts, json: bool, runs_without_commands: bool },
    Page { script: StartupScript, timeouts: Timeouts, page: PageOptions },
    Service { socket: Option<PathBuf>, read_only: bool },
}

/// The time limits of a script, as far as the user has chosen them.
#[derive(Clone, Copy, Default)]
pub(super) struct Timeouts {
    pub(super) ready: Option<Duration>,
    pub(super) command: Option<Duration>,
}

impl Timeouts {
    fn ready_or(self, default: Duration) -> ReadyLimit {
        ReadyLimit { duration: self.ready.unwrap_or(default), is_explicit: self.ready.is_some() }
    }
}

impl Plan {
    /// Plays the tour or a lesson in its own network.
    pub fn lesson(name: &str) -> Self {
        let script = built_in_script(name);
        let Shebang { options, demo, .. } = Shebang::built_in(&script);
        let rerun_args = if script == StartupScript::Tour {
            vec!["demo".to_owned()]
        } else {
            vec!["learn".to_owned(), name.to_owned()]
        };
        let front_end = FrontEnd::Explorer { settings: Box::default(), script: Some(script), rerun_args };
        Self::Session(Box::new(SessionPlan {
            command: "kadscope",
            options,
            network: Network::Demo(demo.for_watching()),
            front_end,
        }))
    }

    /// Keeps what the user has chosen in the explorer that this plan follows.
    #[must_use]
    pub fn after(mut self, ending: app::Ending) -> Self {
        if let Self::Session(plan) = &mut self
            && let FrontEnd::Explorer { settings, script, .. } = &mut plan.front_end
        {
            **settings = ending.settings;
            plan.options.record_max = ending.record.as_ref().and_then(|record| record.max_bytes);
            plan.options.record = ending.record.map(|record| record.path);
            // The tour may have been started at the prompt rather than by the arguments.
            if ending.reason == (ExitReason::StartOver { is_tour: true }) {
                *script = Some(StartupScript::Tour);
            }
        }
        self
    }

    /// Binds the metrics port, and opens or creates the data folder and the identity file.
    ///
    /// # Errors
    /// Returns an error if the port, the folder or the file cannot be used.
    pub fn open(self) -> Result<Task, Error> {
        match self {
            Self::Session(plan) => plan.open(),
            Self::Course(directory) => open_course(directory),
            Self::Ready(task) => Ok(*task),
        }
    }
}

impl SessionPlan {
    fn open(self) -> Result<Task, Error> {
        let Self { command, options, network, front_end } = self;
        let (metrics, socket) = match &front_end {
            // A service may start before the machine has its address.
            FrontEnd::Service { socket, .. } => (options.metrics.map(Listener::bind_or_defer), socket.as_deref()),
            _ => (options.metrics.map(Listener::bind), None),
        };
        let metrics = metrics.transpose()?;
        let record = options.record.clone().map(|path| RecordingOptions { path, max_bytes: options.record_max });
        let certificates = options.certificate_files.clone();
        let may_be_client = options.chosen_mode().is_none() && options.listen.is_empty() && options.data.is_none();
        let is_tour_network = matches!(&network, Network::Demo(demo) if demo.is_tour_network);
        let mut session = match network {
            Network::Node => options.into_node_session(&LockOwner::current_process(command, socket))?,
            Network::Inspected(peers) => options.into_inspect_session(peers),
            Network::Demo(demo) => options.into_demo_session(demo)?,
        };

        let is_piped = matches!(front_end, FrontEnd::Headless { script: ScriptSource::Piped, .. });
        let expects_peers = session.mdns() != MdnsChoice::Off;
        let default_ready = if session.has_initial_peers() || (expects_peers && !is_piped) {
            DEFAULT_READY_TIMEOUT
        } else if expects_peers {
            headless::MDNS_READY_TIMEOUT
        } else {
            Duration::ZERO
        };
        Ok(match front_end {
            FrontEnd::Explorer { settings, script, rerun_args } => {
                let script = script
                    .filter(|script| *script != StartupScript::Tour || Script::suits_tour(&session.session_info()));
                let rerun_command = rerun_command(&rerun_args, &session, is_tour_network);
                Task::Explore(app::Config { settings: *settings, session, script, record, rerun_command, metrics })
            }
            FrontEnd::Headless { script, timeouts, json, runs_without_commands } => Task::Run(headless::Config {
                session,
                script,
                runs_without_commands: runs_without_commands || record.is_some() || metrics.is_some(),
                may_be_client,
                json,
                command_timeout: timeouts.command.unwrap_or(DEFAULT_COMMAND_TIMEOUT),
                ready: timeouts.ready_or(default_ready),
                record,
                metrics,
                render_screen: app::headless_screenshot,
            }),
            FrontEnd::Page { script, timeouts, page } => {
                let ready = timeouts.ready_or(default_ready);
                let timeout = timeouts.command.unwrap_or(DEFAULT_COMMAND_TIMEOUT);
                Task::ExportScript(lecture::Config { session, script, page, record, ready, timeout })
            }
            FrontEnd::Service { socket, read_only } => {
                if let session::Config::Node(node) = &mut session {
                    node.policy.awaits_addresses = true;
                }
                Task::Serve(serve::Config { session, record, socket, read_only, metrics, certificates })
            }
        })
    }
}

impl FrontEnd {
    pub(super) fn lesson_page(script: StartupScript, path: PathBuf, title: Option<String>) -> Self {
        let chapter = chapters().find(|chapter| built_in_script(chapter.name) == script);
        let page = PageOptions { path, title: title.or(chapter.as_ref().map(Chapter::title)) };
        Self::Page { script, timeouts: Timeouts::default(), page }
    }
}

fn built_in_script(name: &str) -> StartupScript {
    lessons::script(name).map_or(StartupScript::Tour, StartupScript::Lesson)
}

fn chapters() -> impl Iterator<Item = Chapter> {
    [TOUR].into_iter().chain(lessons::summaries().map(|(name, summary)| Chapter { name, summary }))
}

fn open_course(directory: PathBuf) -> Result<Task, Error> {
    let mut pages = Vec::new();
    for chapter in chapters() {
        let script = built_in_script(chapter.name);
        let Shebang { options, demo, .. } = Shebang::built_in(&script);
        let session = options.into_demo_session(demo.for_page())?;
        let page = PageOptions { path: directory.join(chapter.file_name()), title: Some(chapter.title()) };
        let ready = Timeouts::default().ready_or(DEFAULT_READY_TIMEOUT);
        let config = lecture::Config { session, script, page, record: None, ready, timeout: DEFAULT_COMMAND_TIMEOUT };
        pages.push((chapter, config));
    }
    Ok(Task::ExportCourse(lecture::CourseConfig { directory, pages }))
}
