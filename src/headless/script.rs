//! Loads the commands of a script. They are validated before the session starts, unless they come from standard input.

use std::{collections::VecDeque, path::PathBuf};

use super::stdin::{PipedCommands, StdinLines, spawn_stdin_reader};
use crate::{
    lifecycle::Error,
    script::{self, ScriptError, ScriptLine},
    stderr,
};
use kadscope_engine::{
    command::{Command, Context, Destination, NodeCommand, SessionCommand, has_command, parse},
    encoding::LineError,
    format::escape_unsafe_chars,
    node::{
        self,
        dial_guard::{self, OutsideLan},
    },
    session,
};

/// Where the commands of a script come from.
#[derive(Clone, Debug)]
pub enum ScriptSource {
    /// The `-c` options on the command line, each of which holds one command.
    Inline(Vec<String>),
    File(PathBuf),
    /// A file whose comments are printed as captions.
    Lecture(PathBuf),
    /// Standard input, which is read while the session runs.
    Stdin,
    /// Standard input of a command that would otherwise open the explorer.
    Piped,
}

impl ScriptSource {
    /// Returns how messages refer to the script.
    pub(super) fn name(&self) -> String {
        match self {
            Self::File(path) | Self::Lecture(path) => path.display().to_string(),
            Self::Inline(_) | Self::Stdin | Self::Piped => "the input".to_owned(),
        }
    }

    /// Loads the script, and validates all commands that are known in advance.
    pub(super) fn load(self, session: &session::Config) -> Result<ScriptLines, Error> {
        let network = script::Network {
            find_node: &|name| session.peer_by_name(name),
            is_demo: session.is_demo(),
            ids: session.ids(),
        };

        let outline = match self {
            Self::Stdin => return Ok(ScriptLines::Stdin(spawn_stdin_reader(has_command)?)),
            Self::Piped => return Ok(ScriptLines::Piped(PipedCommands::open()?)),
            Self::Lecture(path) => script::read_with_captions(&path, network)?,
            Self::File(path) => {
                let mut outline = script::read(&path, network)?;
                outline.lines.retain(|line| matches!(line, ScriptLine::Command(_)));
                outline
            }
            Self::Inline(mut commands) => {
                for (number, command) in (1..).zip(&commands) {
                    warn_if_multiline(command);
                    let location = if commands.len() == 1 { "-c".to_owned() } else { format!("-c option {number}") };
                    script::check_line(command, network).map_err(|error| ScriptError::Line(location, error))?;
                }
                commands.retain(|line| has_command(line));
                return Ok(ScriptLines::from_commands(commands));
            }
        };

        for warning in &outline.warnings {
            stderr::print_message(warning);
        }
        Ok(ScriptLines::Loaded(outline.lines.into()))
    }
}

/// The lines of a script that have not been run yet.
pub(super) enum ScriptLines {
    /// Commands and, in a lecture, captions.
    Loaded(VecDeque<ScriptLine>),
    /// Lines that arrive one by one, from a user or a program that waits for each result.
    Stdin(StdinLines),
    Piped(PipedCommands),
}

impl ScriptLines {
    pub(super) fn from_commands(commands: Vec<String>) -> Self {
        Self::Loaded(commands.into_iter().map(ScriptLine::Command).collect())
    }

    pub(super) async fn next(&mut self) -> Option<Result<ScriptLine, LineError>> {
        match self {
            Self::Loaded(lines) => lines.pop_front().map(Ok),
            Self::Piped(commands) => commands.next().await.map(|line| line.map(ScriptLine::Command)),
            Self::Stdin(lines) => lines.recv().await.map(|line| line.map(ScriptLine::Command)),
        }
    }

    /// Returns whether the script is known to have no commands.
    pub(super) fn is_empty(&self) -> bool {
        match self {
            Self::Loaded(lines) => !lines.iter().any(|line| matches!(line, ScriptLine::Command(_))),
            Self::Stdin(_) | Self::Piped(_) => false,
        }
    }

    pub(super) fn is_piped(&self) -> bool {
        matches!(self, Self::Piped(_))
    }

    pub(super) fn is_stdin(&self) -> bool {
        matches!(self, Self::Stdin(_))
    }

    /// Checks the addresses that the script is known to connect to. Without them, its writes would go to other peers.
    pub(super) async fn check_addresses(&self, node: &node::Config) -> Result<(), OutsideLan> {
        for command in self.known_commands() {
            if let Command::Node(command) = command {
                dial_guard::check_command(node, &command).await?;
            }
        }
        Ok(())
    }

    /// Returns whether the script is given in full, and never waits.
    pub(super) fn is_brief(&self) -> bool {
        let is_wait = |command| matches!(command, Command::Session(SessionCommand::Wait { .. }));
        matches!(self, Self::Loaded(_)) && !self.known_commands().any(is_wait)
    }

    /// Returns whether the script is known to pause, step or resume queries.
    pub(super) fn controls_pause(&self) -> bool {
        self.known_commands().any(|command| {
            matches!(
                command,
                Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume)
                    | Command::Session(SessionCommand::Guess { .. })
            )
        })
    }

    /// Returns whether the script is known to contain `get --output -`.
    pub(super) fn writes_value_to_stdout(&self) -> bool {
        self.known_commands().any(|command| {
            matches!(command, Command::Session(SessionCommand::GetToFile { destination: Destination::Stdout, .. }))
        })
    }

    /// Returns the valid commands that have been loaded. The peers in them are placeholders.
    fn known_commands(&self) -> impl Iterator<Item = Command> {
        let lines = match self {
            Self::Loaded(lines) => Some(lines),
            Self::Stdin(_) | Self::Piped(_) => None,
        };
        lines.into_iter().flatten().filter_map(|line| match line {
            ScriptLine::Command(line) => parse(line, Context::syntax_only()).ok(),
            ScriptLine::Caption(_) => None,
        })
    }
}

/// Warns about a `-c` value with several lines, since the user probably meant them as separate commands.
fn warn_if_multiline(command: &str) {
    let line_count = command.trim_end().lines().count();
    if line_count > 1 {
        let first_line = escape_unsafe_chars(command.trim_start().lines().next().unwrap_or_default());
        stderr::print_message(&format!(
            "-c '{first_line} …' spans {line_count} lines but is treated as one command; use a separate -c for each \
             command"
        ));
    }
}
