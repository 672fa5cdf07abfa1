//! Converts command-line arguments to a configuration, and reports mistakes before anything starts.

mod again;
mod certificate;
mod check;
mod compare;
mod complete;
mod config;
mod contradiction;
mod first_line;
mod man;
mod networks;
mod options;
mod peers;
mod values;

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, CommandFactory, Parser, Subcommand, builder::TypedValueParser as _, error::ErrorKind};
use clap_complete::Shell;

use crate::{
    app::{self, Opening, Shown},
    check as rules,
    headless::{self, Script},
    lessons,
    lifecycle::Error,
    metrics::Listener,
    serve,
    stderr::say,
    ui,
};
pub use complete::complete;
pub use config::UsualConfig;
use kadscope_engine::{
    data::User,
    dht::{Position, visible},
    files::typed_path,
    session::{self, Place, RecordTo},
};

use config::ConfigFile;
use options::{DemoOptions, Options};
use peers::{Peers, peers};
use values::{duration, maybe_nothing, nodes, path};

/// Default size of a demo network. With fewer than about 100 nodes, every node knows all others and lookups are
/// trivial.
const NODES: usize = 200;

/// Default one-way latency of a demo network in the explorer: slow enough to follow a lookup by eye.
const LATENCY: Duration = Duration::from_millis(150);

/// Default time limit for each command of a script.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Default time that a script waits for a first peer, if one can be found.
const READY: Duration = Duration::from_secs(10);

/// How to install completions.
const COMPLETIONS: &str = "\
bash:  install the package bash-completion, then
       mkdir -p ~/.local/share/bash-completion/completions
       kadscope completions bash > ~/.local/share/bash-completion/completions/kadscope
fish:  mkdir -p ~/.config/fish/completions
       kadscope completions fish > ~/.config/fish/completions/kadscope.fish
zsh:   mkdir -p ~/.zfunc
       kadscope completions zsh > ~/.zfunc/_kadscope
       and in ~/.zshrc: fpath=(~/.zfunc $fpath)
                        autoload -Uz compinit && compinit
PowerShell: add this line to $PROFILE:
       kadscope completions powershell | Out-String | Invoke-Expression";

/// How to look into a node on another machine.
const ATTACH: &str = "\
On the same machine:   kadscope attach ~/node.socket
On another machine:    kadscope attach -- ssh -o BatchMode=yes HOST kadscope attach --lines node.socket";

/// How to begin with a configuration file.
const CONFIG: &str = "\
Save it as ~/.config/kadscope/config.toml (on Windows: %APPDATA%\\kadscope\\config.toml), and remove the # before the settings
that you change.";

/// What was asked for on the command line.
#[derive(Debug, Parser)]
#[command(name = "kadscope", version, about, args_conflicts_with_subcommands = false, args_override_self = true)]
pub struct Arguments {
    /// Accepted for scripts of earlier versions: the texts are in English.
    #[arg(long, global = true, hide = true, value_parser = values::language)]
    lang: Option<()>,
    /// Show less, for an audience: no addresses, agents or indices, and more room for the rest
    #[arg(long, global = true)]
    present: bool,
    /// Draw lines and symbols in ASCII, for terminals that show them too wide; text does not change
    #[arg(long, global = true)]
    ascii: bool,
    /// Use these colors: terminal, dark, light, high-contrast, high-contrast-light, color-blind, or a theme of the configuration file
    #[arg(long, global = true, value_name = "NAME")]
    theme: Option<String>,
    /// Read the configuration from FILE; `kadscope config` prints one with all settings
    #[arg(long, global = true, value_name = "FILE", value_parser = path())]
    config: Option<PathBuf>,
    #[arg(skip)]
    configured: ConfigFile,
    /// The arguments as typed, without the program's name.
    #[arg(skip)]
    typed: Vec<String>,
    /// Whether they name a network, or this node's place in it. The configuration file may name one for every start.
    #[arg(skip)]
    name_network: bool,
    #[command(flatten)]
    options: Options,
    #[command(subcommand)]
    scene: Option<Subcommands>,
}

#[derive(Debug, Subcommand)]
enum Subcommands {
    /// Explore a demo network: real libp2p nodes in this one process
    Demo(Demo),
    /// Learn how Kademlia works, in lessons of a few minutes
    Learn(Learn),
    /// Inspect a running network without entering any routing table
    Inspect(Inspect),
    /// Run commands without a screen, one after another
    Run(Run),
    /// Run commands in many demo networks, and compare the results in a table
    #[command(after_help = compare::EXAMPLES)]
    Compare(compare::Compare),
    /// Run a node without a screen until a signal ends it; `kadscope attach` looks in
    Serve(Serve),
    /// Play a recording in the explorer
    Replay {
        /// File written by --record, `record` or `run --json`; may be gzipped
        #[arg(value_name = "FILE", value_parser = path())]
        file: PathBuf,

        /// Save it as a web page that plays it step by step, instead of showing it
        #[arg(long, value_name = "FILE", value_parser = path())]
        html: Option<PathBuf>,
    },
    /// Tell whether the lookups in a recording follow the rules of Kademlia
    #[command(after_help = check::EXAMPLES)]
    Check(check::Check),
    /// Look into a node that runs elsewhere
    #[command(after_help = ATTACH)]
    Attach(Attach),
    /// Print a configuration file with all settings and their defaults
    #[command(after_help = CONFIG)]
    Config,
    /// Print completions for a shell
    #[command(after_help = COMPLETIONS)]
    Completions {
        #[arg(value_name = "SHELL")]
        shell: Shell,
    },
    /// Print the man page
    #[command(
        after_help = "Read it:     kadscope man | man -l -\nInstall it:  mkdir -p ~/.local/share/man/man1\n             kadscope man > ~/.local/share/man/man1/kadscope.1"
    )]
    Man,
}

#[derive(Debug, Args)]
struct Demo {
    /// Number of nodes [default: 200]
    #[arg(value_name = "N", value_parser = nodes)]
    nodes: Option<usize>,
    /// Skip the guided tour
    #[arg(long)]
    expert: bool,
    /// Play this script instead of the guided tour: each Enter continues it. Its first line may name options
    #[arg(long, value_name = "FILE", value_parser = path().map(Opening::File))]
    script: Option<Opening>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Learn {
    /// Lesson to play, or a file with one; without it, list the lessons
    #[arg(value_name = "NAME|FILE", value_parser = lesson)]
    lesson: Option<Opening>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Inspect {
    /// Address of a node in the network, e.g. /ip4/10.0.0.5/tcp/4001, or a file with addresses; more than one is better.
    /// With --network, none is needed
    #[arg(value_name = "ADDR|@FILE", value_parser = peers)]
    address: Vec<Peers>,
    #[command(flatten)]
    options: Options,
}

#[derive(Clone, Debug, Default, Args)]
struct Run {
    /// File with one command per line, or - for standard input
    #[arg(value_name = "SCRIPT", conflicts_with = "command", value_parser = path())]
    script: Option<PathBuf>,
    /// Run this command; may be repeated; `-c help` lists all commands
    #[arg(short, long, value_name = "COMMAND")]
    command: Vec<String>,
    /// Run in a demo network of N nodes [default: 200]
    #[arg(long, value_name = "N", num_args = 0..=1, default_missing_value = "200", value_parser = nodes)]
    demo: Option<usize>,
    /// Print every event as JSON, one object per line, instead of results
    #[arg(long)]
    json: bool,
    /// Also print the comments of the script, and wait for an answer at each `quiz`
    #[arg(long, conflicts_with = "json", requires = "script")]
    captions: bool,

    /// Play the script as a lecture, and save it as a web page that shows it step by step
    #[arg(long, value_name = "FILE", value_parser = path(), conflicts_with_all = ["json", "captions", "command", "metrics"])]
    html: Option<PathBuf>,
    /// Time limit for each command [default: 2m]
    #[arg(long, value_name = "DUR", value_parser = duration)]
    timeout: Option<Duration>,
    /// Wait up to DUR for a first peer that supports this protocol [default: 10s with mDNS or --peer, else 0]
    #[arg(long, value_name = "DUR", value_parser = maybe_nothing)]
    ready: Option<Duration>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Attach {
    /// Socket of `kadscope serve` or of your own program, or a file that is being recorded
    #[arg(value_name = "SOCKET|FILE", required_unless_present = "command", value_parser = path())]
    place: Option<PathBuf>,
    /// Print the node's lines instead of showing a screen, and send it the lines of standard input
    #[arg(long, requires = "place")]
    lines: bool,
    /// Run this command on the node, print its result, and end with its status; may be repeated
    #[arg(short = 'c', long = "command", value_name = "COMMAND", conflicts_with = "lines")]
    run: Vec<String>,
    /// Start this command, which prints the node's lines
    #[arg(last = true, value_name = "COMMAND", conflicts_with = "place")]
    command: Vec<String>,
}

#[derive(Debug, Args)]
struct Serve {
    /// Let windows look in: `kadscope attach PATH` connects to this socket, which only this user can open
    #[arg(long, value_name = "PATH", value_parser = path())]
    socket: Option<PathBuf>,
    /// Take no commands from windows
    #[arg(long, requires = "socket")]
    read_only: bool,
    #[command(flatten)]
    options: Options,
}

pub enum Task {
    Explore(app::Config),
    /// Show a recording, or a node in another process.
    Show {
        settings: app::Settings,
        shown: Shown,
    },
    PageOfScript(app::lecture::Config),
    PageOfRecording {
        recording: PathBuf,
        page: PathBuf,
    },
    /// Print the lines of the node behind this socket.
    PassOn(PathBuf),
    /// Run these commands on the node, and print their results.
    Ask {
        place: Place,
        commands: Vec<String>,
    },
    Run(headless::Config),
    Compare(crate::compare::Config),
    Serve(serve::Config),
    Check(rules::Config),
    /// Print this text.
    Print(String),
}

/// Parses the arguments; the first is the program's name. Adds the settings of the configuration file: that of `--config`,
/// or the usual one, if any.
///
/// # Errors
/// Returns an error for invalid arguments, and also for `--help` and `--version`, with the text to print.
pub fn parse<I>(arguments: I, usual_config: Option<&UsualConfig>) -> Result<Arguments, clap::Error>
where
    I: IntoIterator,
    I::Item: Into<OsString> + Clone,
{
    let given = values::with_dashes(&arguments.into_iter().map(Into::into).collect::<Vec<_>>());
    let mut arguments = read_with_config(&given, usual_config)?;
    arguments.typed = given.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    if let Some(name) = &arguments.theme
        && arguments.configured.themes.get(name).is_none()
    {
        let names = arguments.configured.themes.names().join(", ");
        let why = format!("--theme: unknown theme {}; expected one of: {names}", visible(name));
        return Err(Arguments::command().error(ErrorKind::InvalidValue, why));
    }
    arguments.options.find_network(&arguments.configured.networks)?;
    arguments.options.read_certificate()?;
    arguments.check()?;
    Ok(arguments)
}

/// Reads the arguments, and adds those of the configuration file.
fn read_with_config(given: &[OsString], usual: Option<&UsualConfig>) -> Result<Arguments, clap::Error> {
    let typed = config::without_off(given);
    let mut arguments = read(&typed)?;
    let first = arguments.first_line()?;
    arguments.add_first_line(&first);
    let name_network = arguments.options.name_network();
    arguments.name_network = name_network;
    let named = arguments.config.clone().map(|path| UsualConfig { path, must_exist: true });
    let file = named.or(usual.cloned()).filter(|_| arguments.has_settings());
    let refused = |why| clap::Error::raw(ErrorKind::InvalidValue, format!("{why}\n"));
    let Some(UsualConfig { path, must_exist }) = file else { return Ok(arguments) };
    let configured = ConfigFile::open(&path, must_exist).map_err(refused)?;
    let added = configured.arguments(arguments.section(), &[given, &first.words].concat());
    let mut arguments = if added.is_empty() {
        arguments
    } else {
        let end = typed.iter().position(|word| word == "--").unwrap_or(typed.len());
        let mut merged = read(&[&typed[..end], &added, &typed[end..]].concat())?;
        merged.add_first_line(&first);
        if arguments.check().is_ok()
            && let Err(error) = merged.check()
        {
            let why = config::first_line_of(&error);
            return Err(refused(format!("{why} (together with the options in {})", path.display())));
        }
        merged
    };
    if let (Some("demo"), Some(Subcommands::Demo(demo))) = (arguments.section(), &mut arguments.scene) {
        demo.nodes = demo.nodes.or(configured.nodes());
    }
    Ok(Arguments { configured, name_network, ..arguments })
}

/// Reads the options given before and after a subcommand.
fn read(given: &[OsString]) -> Result<Arguments, clap::Error> {
    let mut arguments = Arguments::try_parse_from(values::joined(given))?;
    arguments.scene = arguments.scene.map(Subcommands::with_lesson);
    if let Some(
        Subcommands::Demo(Demo { options, .. })
        | Subcommands::Learn(Learn { options, .. })
        | Subcommands::Inspect(Inspect { options, .. })
        | Subcommands::Run(Run { options, .. })
        | Subcommands::Serve(Serve { options, .. }),
    ) = &mut arguments.scene
    {
        arguments.options = arguments.options.with(std::mem::take(options));
    }
    Ok(arguments)
}

/// Finds a lesson by its name, or a file.
fn lesson(name: &str) -> Result<Opening, String> {
    match lessons::text(name) {
        Some(text) => Ok(Opening::Lesson(text)),
        None if name.contains(['.', '/', '\\']) || Path::new(name).exists() => Ok(Opening::File(typed_path(name))),
        None => Err(format!("neither a lesson nor a file; the lessons are {}", lessons::names().join(", "))),
    }
}

impl Subcommands {
    /// Returns a lesson as what it is: a demo network with a script.
    fn with_lesson(self) -> Self {
        let Self::Learn(Learn { lesson: Some(lesson), setup, options }) = self else { return self };
        Self::Demo(Demo { nodes: None, expert: false, script: Some(lesson), setup, options })
    }
}

impl Arguments {
    /// Returns whether this opens the full-screen explorer.
    pub fn needs_terminal(&self) -> bool {
        let has_screen = match &self.scene {
            Some(Subcommands::Run(_) | Subcommands::Replay { html: Some(_), .. } | Subcommands::Serve(_)) => false,
            Some(Subcommands::Attach(attach)) => !attach.lines && attach.run.is_empty(),
            _ => self.has_settings(),
        };
        has_screen && !self.asks_for_networks()
    }

    /// Returns whether the configuration file matters: not if this only prints a text.
    fn has_settings(&self) -> bool {
        !matches!(
            self.scene,
            Some(
                Subcommands::Learn(Learn { lesson: None, .. })
                    | Subcommands::Check(_)
                    | Subcommands::Compare(_)
                    | Subcommands::Config
                    | Subcommands::Completions { .. }
                    | Subcommands::Man
            )
        )
    }

    /// Returns whether this starts a node, or a demo network.
    fn starts_node(&self) -> bool {
        matches!(
            self.scene,
            None | Some(Subcommands::Demo(_) | Subcommands::Inspect(_) | Subcommands::Run(_) | Subcommands::Serve(_))
        )
    }

    /// Returns the section of the configuration file with the options for this, if any.
    fn section(&self) -> Option<&'static str> {
        match &self.scene {
            None | Some(Subcommands::Run(Run { demo: None, .. }) | Subcommands::Serve(_)) => Some("node"),
            Some(Subcommands::Demo(Demo { script: None, .. })) => Some("demo"), // a script sets up its own network
            Some(Subcommands::Inspect(_)) => Some("inspect"),
            _ => None,
        }
    }

    /// Checks that the arguments do not conflict.
    fn check(&self) -> Result<(), clap::Error> {
        let refused = |text| Arguments::command().error(ErrorKind::ArgumentConflict, text);
        if matches!(self.scene, Some(Subcommands::Compare(_)))
            && self.typed.first().is_some_and(|word| word != "compare")
        {
            return Err(refused("the options of compare stand after it".to_owned()));
        }
        let error = self.contradiction().or_else(|| contradiction::missing_bootstrap_peers(self));
        error.map_or(Ok(()), |text| Err(refused(text)))
    }

    /// Returns whether `--network` has no name, which lists the known networks.
    fn asks_for_networks(&self) -> bool {
        self.options.network == Some(None)
    }

    /// Returns the options for colors and symbols as they were typed, for the next lesson.
    pub fn display_options(&self) -> Vec<OsString> {
        let mut options = Vec::new();
        options.extend(self.present.then(|| "--present".into()));
        options.extend(self.ascii.then(|| "--ascii".into()));
        options.extend(self.theme.iter().flat_map(|theme| ["--theme".into(), theme.into()]));
        options.extend(self.config.iter().flat_map(|file| ["--config".into(), file.into()]));
        options
    }

    /// Returns the file for libp2p's log, if any.
    pub fn log(&self) -> Option<&PathBuf> {
        self.options.log.as_ref()
    }

    /// Returns the task to run. Opens the data folder, and reads the identity file; creates them if missing. Opens the port
    /// for metrics.
    ///
    /// # Errors
    /// Returns an error if one of them cannot be used.
    pub fn task(self) -> Result<Task, Error> {
        if self.asks_for_networks() {
            return Ok(Task::Print(networks::list(&self.configured.networks)));
        }
        if let Some(file) = &self.configured.empty {
            say(&format!("{} is empty: all settings have their defaults", file.display()));
        }
        let max_bytes = self.options.record_max;
        let record = self.options.record.clone().map(|file| RecordTo { file, max_bytes });
        let waits = matches!(self.scene, Some(Subcommands::Serve(_)));
        let metrics = if self.starts_node() { self.options.metrics(waits)? } else { None };
        let (scene, mut options) = (self.scene, self.options);
        let settings = app::Settings {
            theme: self.theme.as_deref().and_then(|name| self.configured.themes.get(name)).or(self.configured.theme),
            leaves_mouse: self.configured.leaves_mouse(),
            themes: self.configured.themes,
            presents: self.present,
            is_ascii: self.ascii,
        };
        let explorer = User::this("kadscope", None);
        Ok(match scene {
            None => {
                let session = options.session(&explorer, None)?;
                Task::Explore(app::Config { settings, session, opening: None, record, again: None, metrics })
            }
            Some(Subcommands::Demo(Demo { nodes, expert, script, setup, .. })) => {
                let opening = script.or((!expert).then_some(Opening::Tour));
                let has_own_k = opening == Some(Opening::Tour) && options.set_up_tour(&setup);
                let mut session = options.session(&explorer, Some((nodes.unwrap_or(NODES), setup, LATENCY)))?;
                if has_own_k && let session::Config::Demo(demo) = &mut session {
                    while !ui::Script::suits_tour(&Position::of_peer(&demo.session().peer)) {
                        demo.seed = fastrand::u64(..); // the README has the same key
                    }
                }
                let again = again::line(&self.typed, &session, has_own_k);
                Task::Explore(app::Config { settings, session, opening, record, again, metrics })
            }
            Some(Subcommands::Inspect(Inspect { address, .. })) => {
                let session = options.inspecting(address);
                Task::Explore(app::Config { settings, session, opening: None, record, again: None, metrics })
            }
            Some(Subcommands::Serve(Serve { socket, read_only, .. })) => {
                let mut session = options.session(&User::this("kadscope serve", socket.as_deref()), None)?;
                if let session::Config::Node(node) = &mut session {
                    node.policy.awaits_addresses = true;
                }
                Task::Serve(serve::Config { session, record, socket, is_read_only: read_only, metrics })
            }
            Some(Subcommands::Replay { file, html: Some(page) }) => Task::PageOfRecording { recording: file, page },
            Some(Subcommands::Replay { file, html: None }) => Task::Show { settings, shown: Shown::Recording(file) },
            Some(Subcommands::Attach(Attach { place: Some(place), lines: true, .. })) => Task::PassOn(place),
            Some(Subcommands::Attach(Attach { place, command, run, .. })) if !run.is_empty() => {
                Task::Ask { place: place.map_or(Place::Command(command), Place::Socket), commands: run }
            }
            Some(Subcommands::Attach(Attach { place, command, .. })) => {
                Task::Show { settings, shown: place.map_or(Shown::Remote(Place::Command(command)), Shown::at) }
            }
            Some(Subcommands::Check(check)) => Task::Check(check.config(&options)),
            Some(Subcommands::Compare(compare)) => {
                Task::Compare(compare.config(self.ascii || !crate::terminal::has_utf8()))
            }
            Some(Subcommands::Learn(_)) => Task::Print(lessons::list()),
            Some(Subcommands::Config) => Task::Print(config::TEMPLATE.to_owned()),
            Some(Subcommands::Completions { shell }) => Task::Print(complete::script(shell)),
            Some(Subcommands::Man) => Task::Print(man::page()),
            Some(Subcommands::Run(run)) => run.task(options, record, metrics, self.name_network)?,
        })
    }
}

impl Run {
    fn task(
        self,
        options: Options,
        record: Option<RecordTo>,
        metrics: Option<Listener>,
        names_network: bool,
    ) -> Result<Task, Error> {
        let Self { script, command, demo, setup, json, captions, html, timeout, ready, .. } = self;
        let has_peers = !options.peer.is_empty() || options.network.is_some() || !options.no_mdns;
        let (timeout, waits_in_full) = (timeout.unwrap_or(TIMEOUT), ready.is_some());
        let ready = ready.unwrap_or(if has_peers { READY } else { Duration::ZERO });
        let session =
            options.session(&User::this("kadscope run", None), demo.map(|nodes| (nodes, setup, Duration::ZERO)))?;
        let script = match (script, html) {
            (Some(script), Some(page)) => {
                return Ok(Task::PageOfScript(app::lecture::Config { session, script, page, record, ready, timeout }));
            }
            (Some(file), _) if file.as_os_str() == "-" => Script::Input,
            (Some(file), _) if captions => Script::Lecture(file),
            (Some(file), _) => Script::File(file),
            (None, _) => Script::Given(command),
        };
        let runs_without_commands = names_network || demo.is_some() || record.is_some() || metrics.is_some();
        Ok(Task::Run(headless::Config {
            session,
            script,
            runs_without_commands,
            json,
            timeout,
            ready,
            waits_in_full,
            record,
            metrics,
            picture: app::picture,
        }))
    }
}

#[cfg(test)]
mod tests;
