//! Keeps commands on the same key in order when they are typed or pasted in quick succession.
//!
//! Without this, `get a` could overtake `put a b`, and `kill holders:2:a` could find no holders. All other commands run
//! concurrently.

use std::collections::VecDeque;

use crate::{
    command::{Command, DemoCommand, DirectQuery, NodeCommand, NodeSelector},
    dht::Key,
    event::CommandId,
};

/// Sends a command to the node or demo network that runs it.
pub(in crate::session) type Dispatch = Box<dyn FnOnce() -> Result<(), InboxFull> + Send>;

/// The error returned when the node's inbox has no room for another command.
#[derive(PartialEq, Eq, Debug)]
pub(in crate::session) struct InboxFull;

pub(in crate::session) fn busy_message(line: &str) -> String {
    format!("the node is busy and did not run this command: {line}")
}

/// When a command is dispatched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::session) enum Scheduling {
    /// The command is dispatched at once, and later commands do not wait for it.
    Immediate,
    /// The command waits until the earlier commands on its key have finished.
    InKeyOrder,
}

/// An unfinished command on a key.
struct QueuedCommand {
    id: CommandId,
    line: String,
    key: Key,
    /// `None` once the command has been dispatched.
    dispatch: Option<Dispatch>,
}

/// The observed node's unfinished commands on keys, in the order in which they were submitted.
#[derive(Default)]
pub(super) struct KeyQueue {
    commands: Vec<QueuedCommand>,
    /// While queries are paused, no command waits, because they would only finish after a later `step` or `resume`.
    is_paused: bool,
    /// The commands that had to wait, and then found the inbox full.
    refused: VecDeque<(CommandId, String)>,
}

impl KeyQueue {
    /// Dispatches a command, or queues it and returns the line of the command that it waits for.
    pub(super) fn submit(
        &mut self,
        id: CommandId,
        line: &str,
        command: &Command,
        scheduling: Scheduling,
        dispatch: Dispatch,
    ) -> Result<Option<String>, InboxFull> {
        let key = match scheduling {
            Scheduling::Immediate => None,
            Scheduling::InKeyOrder => self.command_key(command),
        };
        let blocked_by = key.as_ref().and_then(|key| self.blocking_command(key)).map(|queued| queued.line.clone());

        let dispatch = if blocked_by.is_some() {
            Some(dispatch)
        } else {
            dispatch()?;
            None
        };
        if let Some(key) = key {
            self.commands.push(QueuedCommand { id, line: line.to_owned(), key, dispatch });
        }

        match command {
            Command::Node(NodeCommand::Pause) => self.on_paused(),
            Command::Node(NodeCommand::Resume) => self.on_resumed(),
            _ => {}
        }
        Ok(blocked_by)
    }

    /// Returns the line of the last command that is waiting, and the line of the command that it waits for.
    pub(super) fn last_waiting(&self) -> Option<(&str, &str)> {
        let index = self.commands.iter().rposition(|queued| queued.dispatch.is_some())?;
        let waiting = &self.commands[index];
        let earlier = self.commands[..index].iter().rfind(|queued| queued.key == waiting.key)?;
        Some((&waiting.line, &earlier.line))
    }

    /// Removes a finished command, and dispatches the next one on its key.
    pub(super) fn on_finished(&mut self, command_id: CommandId) {
        let Some(index) = self.commands.iter().position(|queued| queued.id == command_id) else { return };
        let finished = self.commands.remove(index);

        let Some(next) = self.commands.iter_mut().find(|queued| queued.key == finished.key) else { return };
        if next.dispatch.take().is_some_and(|dispatch| dispatch().is_err()) {
            self.refused.push_back((next.id, next.line.clone()));
        }
    }

    /// Returns a command that was refused when its turn came. The caller must end it.
    pub(super) fn take_refused(&mut self) -> Option<(CommandId, String)> {
        self.refused.pop_front()
    }

    pub(super) fn on_paused(&mut self) {
        self.is_paused = true;
        self.dispatch_all();
    }

    pub(super) fn on_resumed(&mut self) {
        self.is_paused = false;
    }

    /// Dispatches all waiting commands and empties the queue.
    ///
    /// This is needed when results will no longer be reported, because the node has stopped or another one is observed.
    pub(super) fn flush(&mut self) {
        self.dispatch_all();
        self.commands.clear();
    }

    fn dispatch_all(&mut self) {
        for queued in &mut self.commands {
            if queued.dispatch.take().is_some_and(|dispatch| dispatch().is_err()) {
                self.refused.push_back((queued.id, queued.line.clone()));
            }
        }
    }

    /// Returns the command that a new command on `key` has to wait for.
    fn blocking_command(&self, key: &Key) -> Option<&QueuedCommand> {
        if self.is_paused {
            return None;
        }
        self.commands.iter().rfind(|queued| queued.key == *key)
    }

    /// Returns the key that a command operates on, or by which it selects nodes.
    fn command_key(&self, command: &Command) -> Option<Key> {
        match command {
            Command::Node(
                NodeCommand::Get { key }
                | NodeCommand::Put { key, .. }
                | NodeCommand::Provide { key, .. }
                | NodeCommand::Providers { key }
                | NodeCommand::Closest { key }
                | NodeCommand::Copies { key, .. }
                | NodeCommand::Remove { key }
                | NodeCommand::Unprovide { key }
                | NodeCommand::Ask { query: DirectQuery::Key(key), .. },
            ) => Some(key.clone()),
            Command::Demo(
                DemoCommand::Kill { nodes, .. } | DemoCommand::Restart { nodes } | DemoCommand::Partition { nodes },
            ) => self.selector_key(nodes),
            Command::Demo(DemoCommand::Be { node, .. }) => self.selector_key(std::slice::from_ref(node)),
            _ => None,
        }
    }

    /// Returns the key of the first selector that chooses nodes by key. If that selector omits its key, it refers to
    /// the key of the previous command.
    fn selector_key(&self, selectors: &[NodeSelector]) -> Option<Key> {
        let key = selectors.iter().find_map(|selector| match selector {
            NodeSelector::ByKey { key, .. } => Some(key),
            _ => None,
        })?;
        key.clone().or_else(|| self.commands.last().map(|queued| queued.key.clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::command::{NameMatch, parse};

    #[derive(Default)]
    struct Fixture {
        queue: KeyQueue,
        /// The lines that were dispatched, in order.
        dispatched: Arc<Mutex<Vec<String>>>,
    }

    impl Fixture {
        /// Submits lines with IDs from 1, and returns the line that each one waits for.
        fn submit_all(&mut self, lines: &[&str]) -> Vec<Option<String>> {
            let mut blocked_by = Vec::new();
            for (command_id, &line) in (1..).map(CommandId).zip(lines) {
                let command = parse(line, &|_| NameMatch::None).expect(line);
                let scheduling = if line == "resume" { Scheduling::Immediate } else { Scheduling::InKeyOrder };

                let dispatched = Arc::clone(&self.dispatched);
                let owned_line = line.to_owned();
                let dispatch = Box::new(move || {
                    dispatched.lock().push(owned_line);
                    Ok(())
                });

                let result = self.queue.submit(command_id, line, &command, scheduling, dispatch);
                blocked_by.push(result.expect("the inbox has room"));
            }
            blocked_by
        }
    }

    #[test]
    fn only_commands_on_same_key_wait() {
        let put = "put a b";
        let kill = "kill holders:2:a";
        let get = "get a";
        let be = "be far:1";
        let provide = "provide c";
        let mut fixture = Fixture::default();

        let blocked_by = fixture.submit_all(&[put, kill, "get b", "kill n3", get, be, provide, "kill holders:1"]);

        let expected = [None, Some(put), None, None, Some(kill), Some(get), None, Some(provide)];
        assert_eq!(blocked_by, expected.map(|line| line.map(str::to_owned)));
        assert_eq!(*fixture.dispatched.lock(), [put, "get b", "kill n3", provide]);

        for (finished_id, released_line) in [(1, kill), (2, get), (5, be), (7, "kill holders:1")] {
            fixture.queue.on_finished(CommandId(finished_id));
            assert_eq!(fixture.dispatched.lock().last().map(String::as_str), Some(released_line));
        }
    }

    #[test]
    fn nothing_waits_for_paused_queries() {
        let mut fixture = Fixture::default();

        let blocked_by = fixture.submit_all(&["put a b", "get a", "pause", "get a", "resume", "get a"]);

        let expected = [None, Some("put a b"), None, None, None, Some("get a")];
        assert_eq!(blocked_by, expected.map(|line| line.map(str::to_owned)));
        assert_eq!(*fixture.dispatched.lock(), ["put a b", "pause", "get a", "get a", "resume"]);

        // The queue is flushed when another node is selected.
        fixture.queue.flush();
        assert_eq!(fixture.dispatched.lock().len(), 6);
    }
}
