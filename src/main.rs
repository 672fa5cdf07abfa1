//! Parses the arguments, starts the program, and reports errors. Everything else is in the library.

use std::{
    env,
    ffi::OsString,
    io::{self, Write},
    path::Path,
    process::ExitCode,
};

use kadscope::{
    app, check,
    cli::{self, Task},
    compare, headless,
    lifecycle::{self, End, Error},
    log, serve,
    stderr::say,
    terminal::{self, guard},
};
use kadscope_engine::{
    dht::{in_words, visible},
    node::open_files,
    session::{self, Place},
};
use tracing_subscriber::EnvFilter;

/// The environment variable with the filter for libp2p's log, such as `debug` or `libp2p_kad=trace`.
const LOG_FILTER_ENV_VAR: &str = "KADSCOPE_LOG";

fn main() -> ExitCode {
    if guard::is_guard_process() {
        guard::run();
        return ExitCode::SUCCESS;
    }
    cli::complete();

    let result = run(parse_or_exit(env::args_os()));
    if let Some(warning) = log::problem() {
        say(&warning);
    }

    match result {
        Ok(end) => {
            if let End::Signal(signal) | End::ServiceStopped(signal) = end {
                say(&format!("stopped by {}", signal.name));
            }
            ExitCode::from(end.exit_code())
        }
        Err(error) => {
            say(&error.to_string());
            ExitCode::from(error.exit_code())
        }
    }
}

fn parse_or_exit(args: impl IntoIterator<Item = OsString>) -> cli::Arguments {
    cli::parse(args, cli::ConfigLocation::from_env().as_ref()).unwrap_or_else(|error| error.exit())
}

/// Runs the command, and then each lesson that the user starts from the explorer.
fn run(mut arguments: cli::Arguments) -> Result<End, Error> {
    loop {
        let display_args = arguments.display_args();
        match run_command(arguments)? {
            End::Lesson(name) => {
                let args = ["kadscope", "learn", name].map(OsString::from);
                arguments = parse_or_exit(args.into_iter().chain(display_args));
            }
            end => return Ok(end),
        }
    }
}

fn run_command(arguments: cli::Arguments) -> Result<End, Error> {
    open_files::raise_limit();
    if arguments.needs_terminal() {
        terminal::ensure_interactive()?;
    }
    if let Some(path) = arguments.log_path() {
        init_logging(path)?;
    }

    let task = arguments.task()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let result = match task {
        Task::Explore(config) => runtime.block_on(app::start(config)),
        Task::Show { settings, shown } => runtime.block_on(app::replay(settings, shown)),
        Task::ExportScript(config) => runtime.block_on(app::lecture::export_script(config)),
        Task::ExportRecording { recording, page } => app::lecture::export_recording(&recording, &page),
        Task::Forward(socket) => forward(&socket),
        Task::RunRemote { place, commands } => run_remote(&place, &commands),
        Task::Run(config) => runtime.block_on(headless::run(config)),
        Task::Compare(config) => runtime.block_on(compare::run(config)),
        Task::Serve(config) => runtime.block_on(serve::run(config)).map(End::ServiceStopped),
        Task::Check(config) => {
            check::run(&config, io::stdout()).map(End::Checked).map_err(|error| Error::Stdout(in_words(&error)))
        }
        Task::Print(text) => lifecycle::print(&text).map(|()| End::Done),
    };

    // The remaining tasks have nothing left to report, so the process does not wait for them.
    runtime.shutdown_background();
    result
}

/// Connects standard input and output to the node behind `socket`.
fn forward(socket: &Path) -> Result<End, Error> {
    session::pass_on(socket, |line| say(&format!("sent to the node: {}", visible(line))))
        .map_err(|reason| Error::Unreadable { file: socket.display().to_string(), reason })?;
    Ok(End::Done)
}

/// Runs commands on a node in another process, and prints their results.
fn run_remote(place: &Place, commands: &[String]) -> Result<End, Error> {
    let mut print_result = |result: &str| {
        // The commands continue even if standard output has been closed.
        let _ = writeln!(io::stdout(), "{}", visible(result));
    };
    let all_succeeded = session::ask(place, commands, &mut print_result)
        .map_err(|reason| Error::Unreadable { file: place.name(), reason })?;
    Ok(if all_succeeded { End::Done } else { End::CommandFailed })
}

/// Sends libp2p's log to a file. Without this call, logging is off and costs nothing.
fn init_logging(path: &Path) -> Result<(), Error> {
    let directives = env::var(LOG_FILTER_ENV_VAR).unwrap_or_else(|_| "info".to_owned());
    let filter = EnvFilter::try_new(directives)?;
    let writer = log::open(path).map_err(|error| Error::OpenLog(path.to_owned(), error))?;
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(writer).init();
    Ok(())
}
