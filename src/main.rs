//! Parses the arguments, starts the program, and reports errors. Everything else is in the library.

use std::{env, ffi::OsString, io, path::Path, process::ExitCode, time::Duration};

use kadscope::{
    app, check,
    cli::{self, Task},
    compare, headless,
    lifecycle::{self, Error, ExitReason},
    log, serve,
    stderr::print_message,
    terminal::{self, guard},
};
use kadscope_engine::{
    dht::plain_error_message,
    format::escape_unsafe_chars,
    node::host::open_files,
    remote::{self, AttachTarget},
};
use tokio::runtime::Runtime;
use tracing_subscriber::EnvFilter;

/// The environment variable with the filter for the log, such as `debug` or `libp2p_kad=trace`.
const LOG_FILTER_ENV_VAR: &str = "KADSCOPE_LOG";

/// How long to wait for the tasks of a network to release their ports before it starts over.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

fn main() -> ExitCode {
    if guard::is_guard_process() {
        guard::run();
        return ExitCode::SUCCESS;
    }
    cli::complete();

    let result = run(env::args_os().collect());
    if let Some(warning) = log::take_warning() {
        print_message(&warning);
    }

    match result {
        Ok(end) => {
            if let ExitReason::Signal(signal) | ExitReason::ServiceStopped(signal) = end {
                print_message(&format!("stopped by {}", signal.name));
            }
            ExitCode::from(end.exit_code())
        }
        Err(error) => {
            print_message(&error.to_string());
            ExitCode::from(error.exit_code())
        }
    }
}

fn parse_or_exit(args: &[OsString], config: Option<&cli::ConfigLocation>) -> cli::Arguments {
    cli::parse(args, config).unwrap_or_else(|error| error.exit())
}

/// Runs the command, and then each tour or lesson that the user starts from the explorer.
fn run(mut args: Vec<OsString>) -> Result<ExitReason, Error> {
    let mut config_location = cli::ConfigLocation::from_env();
    let arguments = parse_or_exit(&args, config_location.as_ref());
    let is_piped = arguments.accepts_piped_commands() && terminal::is_input_redirected();
    if arguments.needs_terminal() && !is_piped {
        terminal::ensure_interactive()?;
    }
    prepare_process(&arguments)?;
    arguments.files_in_use(config_location.as_ref()).protect();
    if is_piped {
        return run_task(arguments.into_task()?.with_piped_commands());
    }

    let mut config = match arguments.into_task()? {
        Task::Explore(config) => config,
        task => return run_task(task),
    };
    loop {
        let app::Ending { reason, settings, record } = explore(config)?;
        match reason {
            ExitReason::Lesson(name) => {
                args = ["kadscope", "learn", name].map(OsString::from).to_vec();
                config_location = None;
            }
            ExitReason::StartOver { .. } => {}
            end => return Ok(end),
        }

        let Task::Explore(next) = parse_or_exit(&args, config_location.as_ref()).into_task()? else {
            unreachable!("these arguments have opened the explorer before, or name a lesson");
        };
        config = app::Config { settings, record, ..next };
        // The tour may have been started at the prompt rather than by the arguments.
        if reason == (ExitReason::StartOver { is_tour: true }) {
            config.script = Some(app::StartupScript::Tour);
        }
    }
}

fn explore(config: app::Config) -> Result<app::Ending, Error> {
    let runtime = Runtime::new()?;
    let result = runtime.block_on(app::start(config));
    if matches!(result, Ok(app::Ending { reason: ExitReason::StartOver { .. }, .. })) {
        runtime.shutdown_timeout(RELEASE_TIMEOUT);
    } else {
        runtime.shutdown_background();
    }
    result
}

fn prepare_process(arguments: &cli::Arguments) -> Result<(), Error> {
    open_files::raise_limit();
    if let Some(warning) = arguments.config_warning() {
        print_message(&warning);
    }
    if let Some(path) = arguments.log_path() {
        init_logging(path)?;
    }
    Ok(())
}

fn run_task(task: Task) -> Result<ExitReason, Error> {
    let runtime = Runtime::new()?;
    let result = match task {
        Task::Explore(config) => runtime.block_on(app::start(config)).map(|ending| ending.reason),
        Task::Show { settings, shown } => runtime.block_on(app::replay(settings, shown)),
        Task::ExportScript(config) => runtime.block_on(app::lecture::export_script(config)),
        Task::ExportCourse(config) => runtime.block_on(app::lecture::export_course(config)),
        Task::ExportRecording { recording, page } => app::lecture::export_recording(&recording, &page),
        Task::Forward(target) => forward(&target),
        Task::RunRemote(config) => runtime.block_on(headless::attach(config)),
        Task::Run(config) => runtime.block_on(headless::run(config)),
        Task::Compare(config) => runtime.block_on(compare::run(config)),
        Task::Serve(config) => runtime.block_on(serve::run(config)).map(ExitReason::ServiceStopped),
        Task::Check(config) => check::run(&config, io::stdout(), print_message)
            .map(ExitReason::Checked)
            .map_err(|error| Error::Stdout(plain_error_message(&error))),
        Task::Print(text) => lifecycle::print(&text).map(|()| ExitReason::Done),
    };

    // The remaining tasks have nothing left to report, so the process does not wait for them.
    runtime.shutdown_background();
    result
}

/// Connects standard input and output to a node in another process.
fn forward(target: &AttachTarget) -> Result<ExitReason, Error> {
    remote::relay_stdio(target, |line| print_message(&format!("sent to the node: {}", escape_unsafe_chars(line))))
        .map_err(|reason| Error::ReadEvents { file: target.name(), reason })?;
    Ok(ExitReason::Done)
}

/// Sends the log to a file. Without this call, logging is off and costs nothing.
fn init_logging(path: &Path) -> Result<(), Error> {
    let directives = env::var(LOG_FILTER_ENV_VAR).unwrap_or_else(|_| "info".to_owned());
    let filter = EnvFilter::try_new(directives)?;
    let writer = log::open(path).map_err(|error| Error::OpenLog(path.to_owned(), error))?;
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(writer).init();
    Ok(())
}
