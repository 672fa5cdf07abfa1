//! Reads commands from standard input, for `run -` or in place of the explorer.

use std::{
    io::{self, IsTerminal as _, Read},
    thread,
    time::Duration,
};

use tokio::sync::mpsc;

use crate::{stderr::print_message, terminal::NoTerminal};
use kadscope_engine::{
    command::has_command,
    encoding::{LineError, Lines, NormalizingReader},
};

/// mDNS finds a running node within a second or, behind a firewall, within three.
pub const MDNS_READY_TIMEOUT: Duration = Duration::from_secs(5);

/// Standard input in place of the explorer.
pub(super) struct PipedCommands {
    first: Option<Result<String, LineError>>,
    rest: StdinLines,
}

impl PipedCommands {
    pub(super) fn open() -> io::Result<Self> {
        print_message("reading commands from standard input, because it is not a terminal (over SSH, use `ssh -t`)");
        Ok(Self { first: None, rest: spawn_stdin_reader(has_command)? })
    }

    /// Waits for the first command, and fails if the input ends without one.
    pub(super) async fn wait(&mut self) -> Result<(), NoTerminal> {
        self.first = Some(self.rest.recv().await.ok_or(NoTerminal::NoCommands)?);
        Ok(())
    }

    /// This method is cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<String, LineError>> {
        match self.first.take() {
            Some(first) => Some(first),
            None => self.rest.recv().await,
        }
    }
}

/// Receives the lines of standard input, and an error for each line that cannot be read.
pub(super) type StdinLines = mpsc::Receiver<Result<String, LineError>>;

/// Reads standard input, and passes on the lines that `filter` accepts.
///
/// This uses a separate thread, because a blocking read cannot be interrupted and must not delay the program's exit.
pub(super) fn spawn_stdin_reader(filter: fn(&str) -> bool) -> io::Result<StdinLines> {
    let (sender, receiver) = mpsc::channel(1);
    let is_terminal = io::stdin().is_terminal();

    thread::Builder::new().name("input".to_owned()).spawn(move || {
        let stdin = io::stdin().lock();
        let input: Box<dyn Read> = if is_terminal { Box::new(stdin) } else { Box::new(NormalizingReader::new(stdin)) };
        for line in Lines::new(input) {
            let line = match line {
                Ok((_, line)) if filter(&line) => Ok(line.trim_end().to_owned()),
                Ok(_) => continue,
                // The terminal has hung up, which is not worth an error message.
                Err(LineError::Io(_)) if is_terminal => return,
                Err(error) => Err(error),
            };

            let is_fatal = matches!(line, Err(LineError::Io(_)));
            if sender.blocking_send(line).is_err() || is_fatal {
                return;
            }
        }
    })?;
    Ok(receiver)
}
