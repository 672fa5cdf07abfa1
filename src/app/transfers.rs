//! Reads and writes the files of `put --file` and `get --output` for the explorer.

use std::{path::PathBuf, sync::Arc, time::SystemTime};

use super::display::DisplayState;
use crate::safeguard;
use kadscope_engine::{
    command::{Command, Destination, SessionCommand},
    dht::PeerId,
    session::{
        CommandOutcome, CommandTicket, StateReceiver,
        value_files::{self, ResolvedCommand},
    },
    state::{State, notices::NoticeKind},
};

/// The `get --output` commands that are waiting for their value.
#[derive(Default)]
pub(super) struct Downloads {
    pending: Vec<Download>,
}

struct Download {
    node: PeerId,
    /// When the node's session started. After a restart, its commands are numbered from 1 again, so the ticket could
    /// match another command.
    session_start: Option<SystemTime>,
    ticket: CommandTicket,
    path: PathBuf,
}

impl Download {
    /// Saves the value if the command has found it. Returns `None` while there is no result.
    fn try_finish(&mut self, state: &State) -> Option<Result<String, String>> {
        self.ticket.refresh();
        let not_saved = |reason: &str| Some(Err(format!("{} not saved: {reason}", self.path.display())));
        let command_id = match self.ticket {
            CommandTicket::Assigned(command_id) => command_id,
            CommandTicket::Awaited(_) => return None,
            CommandTicket::Lost => return not_saved("the connection to the node was lost"),
        };
        if state.session.peer != self.node {
            return not_saved("another node was selected before the lookup finished");
        }
        if self.session_start.is_some() && self.session_start != state.session.started {
            return not_saved("the node was restarted");
        }

        let NoticeKind::QueryFinished { query, .. } = CommandOutcome::find(state, command_id)?.notice else {
            return not_saved("the lookup did not start or finish");
        };
        let query = state.queries.get(query)?;
        match value_files::found_value(query) {
            Some(value) => Some(value_files::save(query, value, &self.path)),
            None => not_saved("the lookup failed"),
        }
    }
}

/// Reads the file of a command, if it has one. A pipe or a device is refused, because it could block the screen.
pub(super) fn resolve(command: Command) -> Result<ResolvedCommand, String> {
    if let Command::Session(SessionCommand::PutFile { file, .. }) = &command
        && file.metadata().is_ok_and(|metadata| !metadata.is_file())
    {
        return Err(format!("put: {} is not a regular file", file.display()));
    }
    if let Command::Session(command) = &command {
        safeguard::check(command)?;
    }
    value_files::resolve(command)
}

impl Downloads {
    /// Remembers where to save the value, if the command that was just submitted has a destination.
    pub(super) fn on_submitted(&mut self, resolved: ResolvedCommand, ticket: CommandTicket, display: &DisplayState) {
        if let Some(Destination::File(path)) = resolved.destination {
            let state = display.node.borrow();
            self.pending.push(Download {
                node: state.session.peer,
                session_start: state.session.started,
                ticket,
                path,
            });
        }
    }

    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Saves the values that have arrived, and returns a message for each command that has ended.
    pub(super) fn poll(&mut self, state: &StateReceiver) -> Vec<Result<String, String>> {
        let mut results = Vec::new();
        if self.pending.is_empty() {
            return results;
        }

        // The state must not stay locked while a file is written.
        let state = Arc::clone(&state.borrow());
        self.pending.retain_mut(|download| match download.try_finish(&state) {
            Some(result) => {
                results.push(result);
                false
            }
            None => true,
        });
        results
    }
}
