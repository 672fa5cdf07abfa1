//! Parses the command line into a [`Plan`], and reports invalid arguments before anything starts.

mod check;
mod compare;
mod complete;
mod config;
mod conflicts;
mod files_in_use;
mod habits;
mod help;
mod man;
mod networks;
mod options;
mod peers;
mod plan;
mod rerun;
mod shebang;
mod swarm_key;
mod values;

use std::{
    ffi::OsString,
    mem,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{
    Args, CommandFactory, FromArgMatches as _, Parser, Subcommand, builder::TypedValueParser as _, error::ErrorKind,
};
use clap_complete::Shell;

use crate::{
    app::{self, EventSource, StartupScript, lecture::PageOptions},
    headless::{self, ScriptSource},
    lessons, serve,
};
pub use complete::complete;
pub use config::ConfigLocation;
use kadscope_engine::{
    command::command_for_line, files::expand_tilde, format::escape_unsafe_chars, remote::AttachTarget,
};
pub use plan::Plan;

use config::{ConfigFile, SectionName};
use options::{DemoOptions, Options};
use peers::{PeerList, parse_peers};
use plan::{FrontEnd, Network, SessionPlan, Timeouts};
use values::{parse_duration, parse_duration_or_zero, parse_node_count, path_parser};

/// Where the commands come from if the arguments ask for the explorer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Input {
    Terminal,
    Pipe,
}

/// What was asked for on the command line.
#[derive(Debug, Parser)]
#[command(
    name = "kadscope",
    version,
    about = help::PROGRAM_ABOUT,
    args_conflicts_with_subcommands = false,
    args_override_self = true,
    max_term_width = 100,
    after_help = help::PROGRAM_EXAMPLES
)]
pub struct Arguments {
    #[command(flatten)]
    options: Options,
    /// Use a simpler layout for presentations. Hides addresses, agent names and bucket indices
    #[arg(long, global = true, help_heading = help::DISPLAY)]
    present: bool,
    /// Draw lines and symbols in ASCII. Use this if your terminal renders Unicode symbols too wide
    #[arg(long, global = true, help_heading = help::DISPLAY)]
    ascii: bool,
    /// Color theme: terminal, dark, light, high-contrast, high-contrast-light, color-blind, or one defined in the
    /// configuration file
    #[arg(long, global = true, value_name = "NAME", help_heading = help::DISPLAY)]
    theme: Option<String>,
    /// Read the configuration from FILE (see `kadscope config` for a template)
    #[arg(long, global = true, value_name = "FILE", value_parser = path_parser())]
    config: Option<PathBuf>,
    #[arg(skip)]
    config_file: ConfigFile,
    /// What any subcommand says about its demo network.
    #[arg(skip)]
    demo: DemoOptions,
    /// The arguments as the user typed them, without the program name.
    #[arg(skip)]
    raw_args: Vec<String>,
    /// Whether the user passed a network option. Options from the configuration file do not count, because they apply
    /// to every start.
    #[arg(skip)]
    has_network_options: bool,
    #[command(subcommand)]
    subcommand: Option<Subcommands>,
}

#[derive(Debug, Subcommand)]
enum Subcommands {
    /// Explore a demo network of real libp2p nodes running in a single process
    #[command(after_help = help::DEMO_EXAMPLES, mut_arg("mdns", |mdns| mdns.hide(true)))]
    Demo(Demo),
    /// Learn how Kademlia works through short lessons
    #[command(after_help = help::LEARN_EXAMPLES)]
    Learn(Learn),
    /// Inspect a running network without being added to its routing tables
    #[command(after_help = help::INSPECT_EXAMPLES)]
    Inspect(Inspect),
    /// Run a script or a list of commands without opening the explorer
    #[command(after_help = help::RUN_EXAMPLES)]
    Run(Run),
    /// Run an experiment in many demo networks, and tabulate or plot the results
    #[command(after_help = help::COMPARE_EXAMPLES)]
    Compare(compare::Compare),
    /// Run a node as a long-lived service
    #[command(after_help = help::SERVE_EXAMPLES)]
    Serve(Serve),
    /// Play a recording in the explorer
    #[command(after_help = help::REPLAY_EXAMPLES)]
    Replay {
        /// Recording made with --record, `record` or `run --json`, optionally gzipped
        #[arg(value_name = "FILE", value_parser = path_parser())]
        file: PathBuf,
        /// Recordings of further nodes, which are played beside it by their times of day
        #[arg(value_name = "MORE", value_parser = path_parser())]
        more: Vec<PathBuf>,

        /// Save the recording as a step-by-step web page instead of playing it
        #[arg(long, value_name = "FILE", value_parser = path_parser())]
        html: Option<PathBuf>,
        /// Title of the web page [default: its file name]
        #[arg(long, value_name = "TEXT", requires = "html")]
        title: Option<String>,
    },
    /// Check whether the lookups in a recording follow the rules of Kademlia
    #[command(after_help = help::CHECK_EXAMPLES)]
    Check(check::Check),
    /// Attach to a running node
    #[command(after_help = help::ATTACH_EXAMPLES)]
    Attach(Attach),
    /// Print a configuration template with all settings and their defaults
    #[command(after_help = help::CONFIG_EXAMPLES)]
    Config,
    /// Generate shell completions
    #[command(after_help = help::COMPLETIONS_EXAMPLES)]
    Completions {
        /// Shell to generate completions for
        #[arg(value_name = "SHELL")]
        shell: Shell,
    },
    /// Print the man page
    #[command(after_help = help::MAN_EXAMPLES)]
    Man,
}

#[derive(Debug, Args)]
struct Demo {
    /// Number of nodes [default: 200]
    #[arg(value_name = "N", value_parser = parse_node_count)]
    nodes: Option<usize>,
    /// Skip the guided tour, and use k = 20 instead of its 4
    #[arg(long)]
    expert: bool,
    /// Play a script instead of the guided tour. Press Enter to advance. A #! line at the top of the script can set
    /// options
    #[arg(long, value_name = "FILE", value_parser = path_parser().map(StartupScript::File))]
    script: Option<StartupScript>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Learn {
    /// Name of a lesson, or path to a lesson file. Omit it to list the lessons
    #[arg(value_name = "NAME|FILE", value_parser = parse_lesson)]
    lesson: Option<StartupScript>,
    /// Save the lesson as a web page. Without a lesson, save the tour and all lessons to a directory
    #[arg(long, value_name = "FILE|DIR", value_parser = path_parser(), conflicts_with = "metrics")]
    html: Option<PathBuf>,
    /// Title of the web page [default: the name of the lesson or the page]
    #[arg(long, value_name = "TEXT", requires = "html", requires = "lesson")]
    title: Option<String>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Inspect {
    /// Addresses of one or more nodes in the network, e.g. 10.0.0.5:4001, or a file of multiaddrs. Passing
    /// several is more reliable. Optional with --network
    #[arg(value_name = "ADDR|@FILE", value_parser = parse_peers)]
    address: Vec<PeerList>,
    #[command(flatten)]
    options: Options,
}

#[derive(Clone, Debug, Default, Args)]
struct Run {
    /// File with one command per line, or - for standard input
    #[arg(value_name = "SCRIPT", conflicts_with = "command", value_parser = path_parser())]
    script: Option<PathBuf>,
    /// Command to run (repeatable). Use `-c help` to list all commands
    #[arg(short, long, value_name = "COMMAND")]
    command: Vec<String>,
    /// Run in a demo network of N nodes [default: 200]
    #[arg(long, value_name = "N", num_args = 0..=1, value_parser = parse_node_count)]
    #[expect(clippy::option_option, reason = "the option may be passed without a value")]
    demo: Option<Option<usize>>,
    /// Print all events as JSON Lines instead of printing results
    #[arg(long)]
    json: bool,
    /// Also print the script's comments, and wait for an answer to each `quiz`
    #[arg(long, conflicts_with = "json", requires = "script")]
    captions: bool,

    /// Run the script and save it as a step-by-step web page
    #[arg(long, value_name = "FILE", value_parser = path_parser(), conflicts_with_all = ["json", "captions", "command", "metrics"])]
    html: Option<PathBuf>,
    /// Title of the web page [default: its file name]
    #[arg(long, value_name = "TEXT", requires = "html")]
    title: Option<String>,
    /// Time limit for each command [default: 2m]
    #[arg(long, value_name = "DUR", value_parser = parse_duration)]
    timeout: Option<Duration>,
    /// Wait up to DUR for a --peer, or else for any DHT server, before starting [default: 10s, but 0 with
    /// --no-mdns and no peer to dial; 3s for a --peer once another server is found]
    #[arg(long, value_name = "DUR", value_parser = parse_duration_or_zero)]
    ready: Option<Duration>,
    #[command(flatten)]
    setup: DemoOptions,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Attach {
    /// Path to the node's socket (see `kadscope serve`), or to a recording that is still being written
    #[arg(value_name = "SOCKET|FILE", required_unless_present = "command", value_parser = path_parser())]
    place: Option<PathBuf>,
    /// Further nodes to show in the same explorer
    #[arg(value_name = "MORE", value_parser = path_parser())]
    more: Vec<PathBuf>,
    /// Print the node's events as JSON Lines and read commands from standard input, instead of opening the explorer
    #[arg(long)]
    lines: bool,
    /// Run a command on the node, print the result, and exit with the command's status (repeatable)
    #[arg(short = 'c', long = "command", value_name = "COMMAND", conflicts_with = "lines")]
    run: Vec<String>,
    /// With -c, print all events as JSON Lines instead of printing results
    #[arg(long, requires = "run")]
    json: bool,
    /// With -c, the time limit for each command, and for silence while connecting (at least 3s) [default: none]
    #[arg(long, value_name = "DUR", value_parser = parse_duration, requires = "run")]
    timeout: Option<Duration>,
    /// Program to launch, with its arguments. It must write the node's events to standard output
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(Debug, Args)]
struct Serve {
    /// Create a socket at PATH for `kadscope attach`. Only the current user can connect to it
    #[arg(long, value_name = "PATH", value_parser = path_parser())]
    socket: Option<PathBuf>,
    /// Reject commands from attached viewers
    #[arg(long, requires = "socket")]
    read_only: bool,
    #[command(flatten)]
    options: Options,
}

/// A [`Plan`] that has been opened.
pub enum Task {
    /// Starts a node or a demo network, and opens the explorer.
    Explore(app::Config),
    /// Opens the explorer on a recording, or on a node in another process.
    Show { settings: app::Settings, shown: EventSource },
    /// Plays a script and saves it as a web page.
    ExportScript(app::lecture::Config),
    /// Saves the tour and all lessons as a website.
    ExportCourse(app::lecture::CourseConfig),
    /// Saves a recording as a web page.
    ExportRecording { recording: PathBuf, page: PageOptions },
    /// Connects standard input and output to a running node.
    Forward(AttachTarget),
    /// Runs commands on a node in another process, and prints their results.
    RunRemote(headless::AttachConfig),
    /// Runs a script without a screen.
    Run(headless::Config),
    /// Runs the same commands in many demo networks.
    Compare(crate::compare::Config),
    /// Runs a node as a service.
    Serve(serve::Config),
    /// Checks recordings against the lookup rules.
    Check(crate::check::Config),
    /// Prints a text to standard output.
    Print(String),
}

/// Parses the command line, whose first element is the program name.
///
/// Settings are added from the file that `--config` names, or else from `default_config`.
///
/// # Errors
/// Returns an error if the arguments are invalid. As usual with clap, `--help` and `--version` also return an error,
/// which holds the text to print.
pub fn parse<I>(args: I, default_config: Option<&ConfigLocation>) -> Result<Arguments, clap::Error>
where
    I: IntoIterator,
    I::Item: Into<OsString> + Clone,
{
    let args: Vec<OsString> = args.into_iter().map(Into::into).collect();
    let args = values::restore_double_dashes(&args);

    if swarm_key::is_pasted_in_args(&args) {
        return Err(swarm_key::pasted_key_error());
    }

    let mut arguments = parse_with_config(&args, default_config)?;
    arguments.raw_args = args.iter().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();

    arguments.replace_executed_certificates(&args);
    arguments.check_theme()?;
    arguments.options.resolve_network(&arguments.config_file.networks)?;
    arguments.options.inherit_swarm_key(&arguments.config_file);
    arguments.options.load_certificates()?;
    arguments.check_conflicts()?;
    arguments.options.load_swarm_key()?;
    if let Some(message) = arguments.find_log_conflict(default_config) {
        return Err(Arguments::command().error(ErrorKind::ArgumentConflict, message));
    }
    Ok(arguments)
}

/// Parses the command line, and adds the options from the script's shebang line and from the configuration file.
fn parse_with_config(args: &[OsString], default_config: Option<&ConfigLocation>) -> Result<Arguments, clap::Error> {
    let cli_args = config::remove_disabled_flags(args);
    let mut arguments = parse_args(&cli_args).map_err(|error| habits::suggest_command_line(error, &cli_args))?;
    let shebang = arguments.read_shebang()?;
    arguments.apply_shebang(&shebang);

    let has_network_options = arguments.options.has_network_options();
    arguments.has_network_options = has_network_options;
    if !arguments.uses_config_file() {
        return Ok(arguments);
    }

    let location = match (&arguments.config, default_config) {
        (Some(path), _) => ConfigLocation { path: path.clone(), must_exist: true },
        (None, Some(location)) => location.clone(),
        (None, None) => return Ok(arguments),
    };
    let config_error = |message| clap::Error::raw(ErrorKind::InvalidValue, format!("{message}\n"));
    let config_file = ConfigFile::load(&location).map_err(config_error)?;

    let explicit_args = [args, &shebang.args].concat();
    let extra_args = config_file.extra_args(arguments.config_section(), &explicit_args);
    if !extra_args.is_empty() {
        // Everything after `--` is positional, so the extra options must come before it.
        let options_end = cli_args.iter().position(|arg| arg == "--").unwrap_or(cli_args.len());
        let (options, positionals) = cli_args.split_at(options_end);
        let mut merged = parse_args(&[options, &extra_args, positionals].concat())?;
        merged.apply_shebang(&shebang);

        if arguments.check_conflicts().is_ok()
            && let Err(error) = merged.check_conflicts()
        {
            let message = config::error_headline(&error);
            return Err(config_error(format!("{message} (some options were set in {})", location.path.display())));
        }
        arguments = merged;
    }

    if arguments.config_section() == Some(SectionName::Demo) && arguments.demo.ids.is_none() {
        arguments.demo.nodes = arguments.demo.nodes.or(config_file.demo_node_count());
    }
    Ok(Arguments { config_file, has_network_options, ..arguments })
}

/// Runs clap's parser, and merges the options after the subcommand into those before it.
fn parse_args(args: &[OsString]) -> Result<Arguments, clap::Error> {
    let matches = help::shorten(Arguments::command()).try_get_matches_from(values::join_tcp_address(args))?;
    let mut arguments = Arguments::from_arg_matches(&matches)?;
    arguments.demo = arguments.subcommand.as_ref().map_or_default(Subcommands::demo_options);
    if let Some(options) = arguments.subcommand.as_mut().and_then(Subcommands::options_mut) {
        arguments.options = arguments.options.merge(mem::take(options));
    }
    Ok(arguments)
}

/// Parses the name of a built-in lesson, or the path of a lesson file.
fn parse_lesson(name: &str) -> Result<StartupScript, String> {
    if let Some(text) = lessons::script(name) {
        return Ok(StartupScript::Lesson(text));
    }
    if name.contains(['.', '/', '\\']) || Path::new(name).exists() {
        return Ok(StartupScript::File(expand_tilde(name)));
    }
    Err(format!("no such lesson or file; available lessons: {}", lessons::names().join(", ")))
}

impl Subcommands {
    fn demo_options(&self) -> DemoOptions {
        let (setup, is_requested, nodes) = match self {
            Self::Demo(demo) => (&demo.setup, true, demo.nodes),
            Self::Learn(Learn { lesson: Some(_), setup, .. }) => (setup, true, None),
            Self::Run(run) => (&run.setup, run.demo.is_some() || run.setup.ids.is_some(), run.demo.flatten()),
            _ => return DemoOptions::default(),
        };
        DemoOptions { is_requested, nodes, ..setup.clone() }
    }

    /// Returns the node options that follow this subcommand, if it accepts any.
    fn options_mut(&mut self) -> Option<&mut Options> {
        match self {
            Self::Demo(Demo { options, .. })
            | Self::Learn(Learn { options, .. })
            | Self::Inspect(Inspect { options, .. })
            | Self::Run(Run { options, .. })
            | Self::Serve(Serve { options, .. }) => Some(options),
            _ => None,
        }
    }
}

impl Arguments {
    /// Returns whether the command opens the full-screen explorer.
    pub fn needs_terminal(&self) -> bool {
        let has_screen = match &self.subcommand {
            Some(Subcommands::Run(_) | Subcommands::Replay { html: Some(_), .. } | Subcommands::Serve(_)) => false,
            Some(Subcommands::Learn(learn)) => learn.lesson.is_some() && learn.html.is_none(),
            Some(Subcommands::Attach(attach)) => !attach.lines && attach.run.is_empty(),
            _ => self.uses_config_file(),
        };
        has_screen && !self.lists_networks()
    }

    /// Returns whether the command can read commands from standard input instead of opening the explorer.
    pub fn accepts_piped_commands(&self) -> bool {
        matches!(self.subcommand, None | Some(Subcommands::Demo(Demo { script: None, .. }))) && self.needs_terminal()
    }

    /// Returns whether the command reads the configuration file. Commands that only print text do not.
    fn uses_config_file(&self) -> bool {
        !matches!(
            self.subcommand,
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

    /// Returns the script that the arguments name.
    fn script(&self) -> Option<StartupScript> {
        match self.subcommand.as_ref()? {
            Subcommands::Demo(Demo { script, .. }) | Subcommands::Learn(Learn { lesson: script, .. }) => script.clone(),
            Subcommands::Run(run) => run.script.clone().map(StartupScript::File),
            _ => None,
        }
    }

    /// Returns the section of the configuration file that applies to the command, if any.
    fn config_section(&self) -> Option<SectionName> {
        match &self.subcommand {
            None | Some(Subcommands::Run(_) | Subcommands::Serve(_)) if !self.demo.is_requested => {
                Some(SectionName::Node)
            }
            // A script sets up its own network, so `[demo]` does not apply to it.
            Some(Subcommands::Demo(Demo { script: None, .. })) => Some(SectionName::Demo),
            Some(Subcommands::Inspect(_)) => Some(SectionName::Inspect),
            _ => None,
        }
    }

    /// Checks that `--theme` names a built-in theme or one from the configuration file.
    fn check_theme(&self) -> Result<(), clap::Error> {
        if let Some(name) = &self.theme
            && self.config_file.themes.get(name).is_none()
        {
            let names = self.config_file.themes.names().join(", ");
            let message = format!("--theme: unknown theme {}; expected one of: {names}", escape_unsafe_chars(name));
            return Err(Self::command().error(ErrorKind::InvalidValue, message));
        }
        Ok(())
    }

    fn check_conflicts(&self) -> Result<(), clap::Error> {
        let conflict_error = |message| Self::command().error(ErrorKind::ArgumentConflict, message);

        let is_compare = matches!(self.subcommand, Some(Subcommands::Compare(_)));
        if is_compare && self.raw_args.first().is_some_and(|arg| arg != "compare") {
            return Err(conflict_error("options must come after `compare`, as in `kadscope compare --k 4`".to_owned()));
        }
        let conflict = self.find_conflict().or_else(|| self.find_second_source());
        match conflict.or_else(|| self.find_missing_bootstrap_peers()) {
            Some(message) => Err(conflict_error(message)),
            None => Ok(()),
        }
    }

    fn find_second_source(&self) -> Option<String> {
        let option = match self.subcommand.as_ref()? {
            Subcommands::Replay { more, html: Some(_), .. } if !more.is_empty() => "--html",
            Subcommands::Attach(attach) if attach.place.is_some() && !attach.command.is_empty() => "-- COMMAND",
            Subcommands::Attach(attach) if !attach.more.is_empty() && attach.lines => "--lines",
            Subcommands::Attach(attach) if !attach.more.is_empty() && !attach.run.is_empty() => "-c",
            Subcommands::Attach(attach) => {
                let word = attach.more.first().filter(|path| !path.exists())?.to_str()?;
                return command_for_line(word)
                    .map(|_| format!("to run a command, pass it with -c, as in -c \"{word} …\""));
            }
            _ => return None,
        };
        Some(format!("`{option}` takes only one source; run it once for each"))
    }

    /// Returns a warning if the configuration file was named explicitly but is empty, or has a setting without effect.
    pub fn config_warning(&self) -> Option<String> {
        if self.config_file.has_demo_mdns && self.demo.is_requested {
            let warning =
                "ignoring `mdns` under [demo] in the configuration file; guests join with the --peer that `id` shows";
            return Some(warning.to_owned());
        }
        let path = self.config_file.empty_file.as_ref()?;
        Some(format!("{} is empty; using the default settings", path.display()))
    }

    /// Returns whether `--network` was passed without a name, which lists the known networks.
    fn lists_networks(&self) -> bool {
        self.options.network == Some(None)
    }

    /// Returns the file for the log, if any.
    pub fn log_path(&self) -> Option<&Path> {
        self.options.log.as_deref()
    }

    /// Decides what to run.
    pub fn into_plan(self, input: Input) -> Plan {
        let ready = |task| Plan::Ready(Box::new(task));
        if self.lists_networks() {
            return ready(Task::Print(networks::format_list(&self.config_file.networks)));
        }

        let cli_theme = self.theme.as_deref().and_then(|name| self.config_file.themes.get(name));
        let settings = app::Settings {
            theme: cli_theme.or(self.config_file.theme),
            mouse: self.config_file.mouse(),
            themes: self.config_file.themes,
            is_presentation: self.present,
            is_ascii: self.ascii,
        };

        let Self { options, mut demo, raw_args: rerun_args, .. } = self;
        let session = |command, network, front_end| {
            Plan::Session(Box::new(SessionPlan { command, options: options.clone(), network, front_end }))
        };
        let explore = |network, script| {
            let front_end = match input {
                Input::Terminal => FrontEnd::Explorer { settings: Box::new(settings.clone()), script, rerun_args },
                Input::Pipe => FrontEnd::Headless {
                    script: ScriptSource::Piped,
                    timeouts: Timeouts::default(),
                    json: false,
                    runs_without_commands: false,
                },
            };
            session("kadscope", network, front_end)
        };

        let Some(subcommand) = self.subcommand else { return explore(Network::Node, None) };
        match subcommand {
            Subcommands::Demo(Demo { script: None, expert: false, .. }) if demo.ids.is_none() => {
                demo.is_tour_network = options.allows_tour_k(&demo);
                explore(Network::Demo(demo.for_watching()), Some(StartupScript::Tour))
            }
            Subcommands::Demo(Demo { script, .. }) => explore(Network::Demo(demo.for_watching()), script),
            Subcommands::Learn(Learn { lesson, html, title, .. }) => match (lesson, html) {
                (Some(script), None) => explore(Network::Demo(demo.for_watching()), Some(script)),
                (Some(script), Some(path)) => {
                    session("kadscope", Network::Demo(demo.for_page()), FrontEnd::lesson_page(script, path, title))
                }
                (None, Some(directory)) => Plan::Course(directory),
                (None, None) => ready(Task::Print(lessons::format_list())),
            },
            Subcommands::Inspect(inspect) => explore(Network::Inspected(inspect.address), None),
            Subcommands::Run(run) => {
                let front_end = run.into_front_end(self.has_network_options || demo.is_requested);
                session("kadscope run", if demo.is_requested { Network::Demo(demo) } else { Network::Node }, front_end)
            }
            Subcommands::Serve(Serve { socket, read_only, .. }) => {
                session("kadscope serve", Network::Node, FrontEnd::Service { socket, read_only })
            }
            Subcommands::Replay { file, html: Some(path), title, .. } => {
                ready(Task::ExportRecording { recording: file, page: PageOptions { path, title } })
            }
            Subcommands::Replay { file, more, .. } if !more.is_empty() => {
                let paths = [vec![file], more].concat();
                ready(Task::Show { settings, shown: EventSource::Several { paths, is_live: false } })
            }
            Subcommands::Replay { file, .. } => ready(Task::Show { settings, shown: EventSource::Recording(file) }),
            Subcommands::Attach(attach) => ready(attach.into_task(settings)),
            Subcommands::Check(check) => ready(Task::Check(check.into_config(&options))),
            Subcommands::Compare(compare) => {
                ready(Task::Compare(compare.into_config(self.ascii || !crate::terminal::supports_utf8())))
            }
            Subcommands::Config => ready(Task::Print(config::TEMPLATE.to_owned())),
            Subcommands::Completions { shell } => ready(Task::Print(complete::registration_script(shell))),
            Subcommands::Man => ready(Task::Print(man::render())),
        }
    }
}

impl Attach {
    fn into_task(self, settings: app::Settings) -> Task {
        let Self { place, more, lines, run: commands, json, timeout, command } = self;
        let target = place.map_or(AttachTarget::Command(command), AttachTarget::Socket);
        if lines {
            return Task::Forward(target);
        }
        if !commands.is_empty() {
            let render_screen = app::headless_screenshot;
            return Task::RunRemote(headless::AttachConfig {
                target,
                commands,
                json,
                command_timeout: timeout,
                render_screen,
            });
        }
        match target {
            AttachTarget::Socket(path) if !more.is_empty() => Task::Show {
                settings,
                shown: EventSource::Several { paths: [vec![path], more].concat(), is_live: true },
            },
            AttachTarget::Socket(path) => Task::Show { settings, shown: EventSource::from_path(path) },
            AttachTarget::Command(_) => Task::Show { settings, shown: EventSource::Remote(target) },
        }
    }
}

impl Run {
    fn into_front_end(self, runs_without_commands: bool) -> FrontEnd {
        let timeouts = Timeouts { ready: self.ready, command: self.timeout };
        let script = match (self.script, self.html) {
            (Some(script), Some(path)) => {
                let page = PageOptions { path, title: self.title };
                return FrontEnd::Page { script: StartupScript::File(script), timeouts, page };
            }
            (Some(path), None) if path.as_os_str() == "-" => ScriptSource::Stdin,
            (Some(path), None) if self.captions => ScriptSource::Lecture(path),
            (Some(path), None) => ScriptSource::File(path),
            (None, _) => ScriptSource::Inline(self.command),
        };
        FrontEnd::Headless { script, timeouts, json: self.json, runs_without_commands }
    }
}

#[cfg(test)]
mod tests;
