//! Parses the arguments, starts the program, and reports errors. Everything else is in the library.

use std::{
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
    session,
};
use tracing_subscriber::EnvFilter;

/// Filter for libp2p's log: `info`, `debug`, `libp2p_kad=trace`, …
const LOG_FILTER: &str = "KADSCOPE_LOG";

fn main() -> ExitCode {
    if guard::is_this_process() {
        guard::run();
        return ExitCode::SUCCESS;
    }
    cli::complete();
    let parse = |words: Vec<OsString>| {
        cli::parse(words, cli::UsualConfig::find().as_ref()).unwrap_or_else(|error| error.exit())
    };
    let mut arguments = parse(std::env::args_os().collect());
    let ended = loop {
        let display = arguments.display_options();
        match start(arguments) {
            Ok(End::Lesson(name)) => {
                let words = ["kadscope", "learn", name].map(OsString::from);
                arguments = parse(words.into_iter().chain(display).collect());
            }
            ended => break ended,
        }
    };
    if let Some(problem) = log::problem() {
        say(&problem);
    }
    match ended {
        Ok(end) => {
            if let End::Signal(signal) | End::Served(signal) = end {
                say(&format!("stopped by {}", signal.name));
            }
            ExitCode::from(end.status())
        }
        Err(error) => {
            say(&error.to_string());
            ExitCode::from(error.status())
        }
    }
}

fn start(arguments: cli::Arguments) -> Result<End, Error> {
    open_files::raise_limit();
    if arguments.needs_terminal() {
        terminal::check()?;
    }
    if let Some(path) = arguments.log() {
        write_log(path)?;
    }
    let task = arguments.task()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let not_printed = |error| Error::NotPrinted(in_words(&error));
    let ended = match task {
        Task::Explore(config) => runtime.block_on(app::start(config)),
        Task::Show { settings, shown } => runtime.block_on(app::replay(settings, shown)),
        Task::PageOfScript(config) => runtime.block_on(app::lecture::of_script(config)),
        Task::PageOfRecording { recording, page } => app::lecture::of_recording(&recording, &page),
        Task::PassOn(socket) => session::pass_on(&socket, |line| say(&format!("sent to the node: {}", visible(line))))
            .map(|()| End::Done)
            .map_err(|reason| Error::Unreadable { file: socket.display().to_string(), reason }),
        Task::Ask { place, commands } => {
            let print = &mut |result: &str| _ = writeln!(io::stdout(), "{}", visible(result)); // it may be closed
            session::ask(&place, &commands, print)
                .map(|is_ok| if is_ok { End::Done } else { End::NotOk })
                .map_err(|reason| Error::Unreadable { file: place.name(), reason })
        }
        Task::Run(config) => runtime.block_on(headless::run(config)),
        Task::Compare(config) => runtime.block_on(compare::run(config)),
        Task::Serve(config) => runtime.block_on(serve::run(config)).map(End::Served),
        Task::Check(config) => check::run(&config, io::stdout()).map(End::Checked).map_err(not_printed),
        Task::Print(text) => lifecycle::print(&text).map(|()| End::Done),
    };
    // Remaining tasks have nothing left to report, so the process does not wait for them.
    runtime.shutdown_background();
    ended
}

/// Writes libp2p's log to a file. Without this call, logging is off and costs nothing.
fn write_log(path: &Path) -> Result<(), Error> {
    let filter = std::env::var(LOG_FILTER).unwrap_or_else(|_| "info".to_owned());
    let filter = EnvFilter::try_new(filter)?;
    let log = log::open(path).map_err(|error| Error::Log(path.to_owned(), error))?;
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(log).init();
    Ok(())
}
