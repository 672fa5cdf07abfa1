//! Parses the arguments, starts the program, and reports errors. Everything else is in the library.

use std::{env, io, ops::ControlFlow, path::Path, process::ExitCode, time::Duration};

use kadscope::{
    app, check,
    cli::{self, Input, Plan, Task},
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
use tracing_subscriber::{
    EnvFilter,
    filter::{FilterExt as _, LevelFilter},
    prelude::*,
};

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

    let result = run();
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

/// Runs the command, and then each tour or lesson that the user starts from the explorer.
fn run() -> Result<ExitReason, Error> {
    let config_location = cli::ConfigLocation::from_env();
    let parse = || cli::parse(env::args_os(), config_location.as_ref()).unwrap_or_else(|error| error.exit());
    let arguments = parse();
    let is_piped = arguments.accepts_piped_commands() && terminal::is_input_redirected();
    if arguments.needs_terminal() && !is_piped {
        terminal::ensure_interactive()?;
    }

    open_files::raise_limit();
    if let Some(warning) = arguments.config_warning() {
        print_message(&warning);
    }
    if let Some(path) = arguments.log_path() {
        init_logging(path)?;
    }
    arguments.files_in_use(config_location.as_ref()).protect();

    let mut plan = arguments.into_plan(if is_piped { Input::Pipe } else { Input::Terminal });
    let mut lesson: Option<&str> = None;
    loop {
        let ending = match run_task(plan.open()?)? {
            ControlFlow::Continue(ending) => ending,
            ControlFlow::Break(reason) => return Ok(reason),
        };
        match ending.reason {
            ExitReason::Lesson(name) => lesson = Some(name),
            ExitReason::StartOver { .. } => {}
            reason => return Ok(reason),
        }
        // Starting over reads the files that the arguments name again.
        plan = lesson.map_or_else(|| parse().into_plan(Input::Terminal), Plan::lesson).after(ending);
    }
}

fn explore(runtime: Runtime, config: app::Config) -> Result<app::Ending, Error> {
    let result = runtime.block_on(app::start(config));
    let starts_over = matches!(result, Ok(app::Ending { reason: ExitReason::StartOver { .. }, .. }));
    runtime.shutdown_timeout(if starts_over { RELEASE_TIMEOUT } else { Duration::ZERO });
    result
}

/// Runs a task to its end. Only the explorer can be followed by another task.
fn run_task(task: Task) -> Result<ControlFlow<ExitReason, app::Ending>, Error> {
    let runtime = Runtime::new()?;
    let result = match task {
        Task::Explore(config) => return explore(runtime, config).map(ControlFlow::Continue),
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
    result.map(ControlFlow::Break)
}

/// Connects standard input and output to a node in another process.
fn forward(target: &AttachTarget) -> Result<ExitReason, Error> {
    remote::relay_stdio(target, |line| print_message(&format!("sent to the node: {}", escape_unsafe_chars(line))))
        .map_err(|reason| Error::ReadEvents { file: target.name(), reason })?;
    Ok(ExitReason::Done)
}

/// Sends the log to a file. Without this call, logging is off and costs nothing.
fn init_logging(path: &Path) -> Result<(), Error> {
    let filter = match env::var(LOG_FILTER_ENV_VAR) {
        Ok(directives) => EnvFilter::try_new(directives)?.or(LevelFilter::OFF),
        // `RUST_LOG` may be meant for another program, so it can neither silence the log nor cause an error.
        Err(_) => EnvFilter::try_from_default_env().unwrap_or_default().or(LevelFilter::INFO),
    };
    let writer = log::open(path).map_err(|error| Error::OpenLog(path.to_owned(), error))?;
    let layer = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(writer);
    tracing_subscriber::registry().with(layer.with_filter(filter)).init();
    Ok(())
}
