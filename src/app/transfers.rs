//! Reads and writes the files of `put --file` and `get --output` for the explorer.

use std::{collections::HashSet, path::PathBuf, sync::Arc, time::Duration};

use super::display::DisplayState;
use kadscope_engine::{
    command::{Command, Destination, NodeCommand, SessionCommand},
    dht::{Key, Kind, PeerId, QueryId, Timestamp},
    session::value_files::{self, ResolvedCommand},
    state::{Query, State},
};

/// How long a `get` may take to start. It can wait for an earlier query on the same key, which ends within a minute.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// The `get --output` commands that are waiting for their value.
#[derive(Default)]
pub(super) struct Downloads {
    pending: Vec<Download>,
    /// The queries that belong to a download. Two commands for the same key must not share a result.
    claimed: HashSet<QueryId>,
}

struct Download {
    node: PeerId,
    key: Key,
    path: PathBuf,
    submitted_at: Timestamp,
    /// The lookup, once it has started.
    query: Option<QueryId>,
}

impl Download {
    /// Finds the query by its key, because a viewer does not know the number of its command.
    fn find_query(&self, state: &State, claimed: &HashSet<QueryId>) -> Option<QueryId> {
        let is_match = |query: &&Query| {
            query.kind == Kind::Get
                && query.is_from_command()
                && query.key == self.key
                && query.started >= self.submitted_at
                && !claimed.contains(&query.id)
        };
        state.queries.iter().filter(is_match).map(|query| query.id).min()
    }

    /// Saves the value if the query has found it. Returns `None` while there is no result.
    fn try_finish(&self, state: &State, now: Timestamp) -> Option<Result<String, String>> {
        let not_saved = |reason: &str| Some(Err(format!("{} not saved: {reason}", self.path.display())));
        if state.session.peer != self.node {
            return not_saved("another node was selected before the lookup finished");
        }
        match self.query.and_then(|id| state.queries.get(id)) {
            None if now.since(self.submitted_at) > START_TIMEOUT => not_saved("the lookup did not start"),
            Some(query) if query.finished.is_some() => match value_files::found_value(query) {
                Some(value) => Some(value_files::save(query, value, &self.path)),
                None => not_saved("the lookup failed"),
            },
            _ => None,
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
    value_files::resolve(command)
}

impl Downloads {
    /// Remembers where to save the value, if the command that was just submitted has a destination.
    pub(super) fn on_submitted(&mut self, resolved: ResolvedCommand, display: &DisplayState, submitted_at: Timestamp) {
        if let Command::Node(NodeCommand::Get { key }) = resolved.command
            && let Some(Destination::File(path)) = resolved.destination
        {
            let node = display.node.borrow().session.peer;
            self.pending.push(Download { node, key, path, submitted_at, query: None });
        }
    }

    /// Saves the values that have arrived, and returns a message for each command that has ended.
    pub(super) fn poll(&mut self, display: &DisplayState) -> Vec<Result<String, String>> {
        let mut results = Vec::new();
        if self.pending.is_empty() {
            self.claimed.clear();
            return results;
        }

        // The state must not stay locked while a file is written.
        let state = Arc::clone(&display.node.borrow());
        for download in self.pending.iter_mut().filter(|download| download.query.is_none()) {
            download.query = download.find_query(&state, &self.claimed);
            self.claimed.extend(download.query);
        }
        self.pending.retain(|download| match download.try_finish(&state, display.now()) {
            Some(result) => {
                results.push(result);
                false
            }
            None => true,
        });
        results
    }
}
