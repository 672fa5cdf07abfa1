//! Keeps commands on the same key in order when they are typed or pasted in quick succession.
//!
//! Without this, `get a` could overtake `put a b`, and `kill holders:2:a` could find no holders. A `be` neither
//! overtakes a waiting command nor is overtaken, so that each command runs on the node that it was typed for. Only
//! `heal`, `latency` and `loss` pass a `be` that waits alone, because they may be what its query needs to finish. All
//! other commands run concurrently.
//!
//! While a node looks for its first peers, the queue can also hold back a query, and with it all later commands.
//! `dial` and `add` overtake held queries, which may be waiting for that very peer.

use std::collections::{HashSet, VecDeque};

use super::writes::UnfinishedWrites;
use crate::{
    command::{Command, DemoCommand, DirectQuery, NodeCommand, NodeSelector},
    dht::Key,
    event::CommandId,
    format::Message,
};

/// Sends a command to the node or demo network that runs it.
pub(in crate::session) type Dispatch = Box<dyn FnOnce() -> Result<(), InboxFull> + Send>;

/// The error returned when the node's inbox has no room for another command.
#[derive(PartialEq, Eq, Debug)]
pub(in crate::session) struct InboxFull;

pub(in crate::session) fn busy_message(line: &str) -> Message {
    Message::from("the node is busy and did not run this command: ") + Message::from(line).into_value()
}

/// When a command is dispatched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::session) enum Scheduling {
    /// The command is dispatched at once, and later commands do not wait for it.
    Immediate,
    /// The command waits until the earlier commands on its key have finished.
    InKeyOrder,
}

/// A command that waits, or that others may have to wait for.
struct QueuedCommand {
    id: CommandId,
    line: String,
    key: Option<Key>,
    is_write: bool,
    switches_node: bool,
    changes_links: bool,
    /// Whether queries are paused after this command, if it is `pause` or `resume`.
    pauses: Option<bool>,
    /// `None` once the command has been dispatched.
    dispatch: Option<Dispatch>,
}

/// A command that waits for the node's first peers.
struct HeldCommand {
    queued: QueuedCommand,
    dispatch: Dispatch,
    starts_query: bool,
}

/// The unfinished commands, in the order in which they were submitted.
#[derive(Default)]
pub(super) struct KeyQueue {
    commands: Vec<QueuedCommand>,
    /// Whether queries are paused. No command waits for a paused query, which would only finish after a later `step` or
    /// `resume`.
    is_paused: bool,
    /// The commands that had to wait, and then found the inbox full.
    refused: VecDeque<(CommandId, String)>,
    /// The commands from the first query on, for as long as queries are held.
    held: Option<Vec<HeldCommand>>,
}

impl KeyQueue {
    pub(super) fn submit(
        &mut self,
        id: CommandId,
        line: &str,
        command: &Command,
        scheduling: Scheduling,
        dispatch: Dispatch,
    ) -> Result<(), InboxFull> {
        if scheduling == Scheduling::Immediate {
            return dispatch();
        }
        let pauses = match command {
            Command::Node(NodeCommand::Pause) => Some(true),
            Command::Node(NodeCommand::Resume) => Some(false),
            _ => None,
        };
        let queued = QueuedCommand {
            id,
            line: line.to_owned(),
            key: self.command_key(command),
            is_write: command.is_write(),
            switches_node: matches!(command, Command::Demo(DemoCommand::Be { .. })),
            changes_links: matches!(
                command,
                Command::Demo(DemoCommand::Heal | DemoCommand::Latency { .. } | DemoCommand::Loss { .. })
            ),
            pauses,
            dispatch: None,
        };

        let starts_query = command.starts_query();
        let finds_peer = matches!(command, Command::Node(NodeCommand::Dial(_) | NodeCommand::Add { .. }));
        let may_pass = |earlier: &HeldCommand| finds_peer && earlier.starts_query;
        if let Some(held) = &mut self.held
            && (starts_query || !held.iter().all(may_pass))
        {
            held.push(HeldCommand { queued, dispatch, starts_query });
            return Ok(());
        }
        self.enqueue(queued, dispatch)
    }

    fn enqueue(&mut self, mut queued: QueuedCommand, dispatch: Dispatch) -> Result<(), InboxFull> {
        if self.blocker(&queued, &self.commands).is_some() {
            queued.dispatch = Some(dispatch);
        } else {
            dispatch()?;
            if let Some(is_paused) = queued.pauses {
                self.set_paused(is_paused);
            }
        }
        self.commands.push(queued);
        Ok(())
    }

    pub(super) fn hold(&mut self) {
        self.held.get_or_insert_default();
    }

    pub(super) fn release(&mut self) {
        for HeldCommand { queued, dispatch, .. } in self.held.take().unwrap_or_default() {
            // A command that finds the inbox full stays in the queue until its refusal has been reported.
            let refused = QueuedCommand { line: queued.line.clone(), key: None, dispatch: None, ..queued };
            if self.enqueue(queued, dispatch).is_err() {
                self.refused.push_back((refused.id, refused.line.clone()));
                self.commands.push(refused);
            }
        }
    }

    /// Dispatches every command that still waits, because the node is about to stop.
    pub(super) fn flush(&mut self) {
        self.release();
        for queued in &mut self.commands {
            if let Some(dispatch) = queued.dispatch.take()
                && dispatch().is_err()
            {
                self.refused.push_back((queued.id, queued.line.clone()));
            }
        }
    }

    pub(super) fn unfinished_writes(&self) -> UnfinishedWrites {
        let held = || self.held.iter().flatten().map(|held| &held.queued);
        let last_pause = self.commands.iter().chain(held()).filter_map(|queued| queued.pauses).next_back();
        let total = self.commands.iter().chain(held()).filter(|queued| queued.is_write).count();
        let started = self.commands.iter().filter(|queued| queued.is_write && queued.dispatch.is_none()).count();
        UnfinishedWrites { waiting: total - started, started, are_paused: self.is_paused && last_pause != Some(false) }
    }

    pub(super) fn is_write(&self, id: CommandId) -> bool {
        self.commands.iter().any(|queued| queued.id == id && queued.is_write)
    }

    pub(super) fn drop_waiting_writes(&mut self) {
        if let Some(held) = &mut self.held {
            held.retain(|held| !held.queued.is_write);
        }
        self.commands.retain(|queued| !queued.is_write || queued.dispatch.is_none());
    }

    pub(super) fn last_held(&self) -> Option<(CommandId, &str)> {
        let queued = &self.held.as_ref()?.last()?.queued;
        Some((queued.id, &queued.line))
    }

    /// Returns the ID and line of the last command that is waiting, and the line of the command that it waits for.
    pub(super) fn last_waiting(&self) -> Option<(CommandId, &str, &str)> {
        let index = self.commands.iter().rposition(|queued| queued.dispatch.is_some())?;
        let waiting = &self.commands[index];
        Some((waiting.id, &waiting.line, &self.blocker(waiting, &self.commands[..index])?.line))
    }

    pub(super) fn on_finished(&mut self, command_id: CommandId) {
        self.commands.retain(|queued| queued.id != command_id);
        self.dispatch_unblocked();
    }

    /// Returns a command that was refused when its turn came. The caller must end it.
    pub(super) fn take_refused(&mut self) -> Option<(CommandId, String)> {
        self.refused.pop_front()
    }

    pub(super) fn set_paused(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
        self.dispatch_unblocked();
    }

    /// Stops waiting for the commands that the observed node was running, since their results will never come.
    pub(super) fn on_node_stopped(&mut self) {
        self.commands.retain(|queued| queued.dispatch.is_some() || queued.switches_node);
        self.dispatch_unblocked();
    }

    /// Applies the rule of [`Self::blocker`] to all commands in one pass.
    fn dispatch_unblocked(&mut self) {
        let mut busy_keys = HashSet::new();
        let mut is_any_waiting = false;
        let mut is_behind_be = false;
        for QueuedCommand { id, line, key, switches_node, changes_links, pauses, dispatch, .. } in &mut self.commands {
            if is_behind_be && !*changes_links {
                return;
            }

            let is_key_busy = match key.as_ref() {
                Some(key) => !busy_keys.insert(key),
                None => false,
            };
            let is_blocked = (is_key_busy && !self.is_paused) || (*switches_node && is_any_waiting);
            if !is_blocked && let Some(dispatch) = dispatch.take() {
                match dispatch() {
                    Ok(()) => self.is_paused = pauses.unwrap_or(self.is_paused),
                    Err(InboxFull) => self.refused.push_back((*id, line.clone())),
                }
            }

            if *switches_node && (dispatch.is_none() || is_any_waiting) {
                return;
            }
            is_behind_be |= *switches_node;
            is_any_waiting |= dispatch.is_some();
        }
    }

    /// Returns the latest of the `earlier` commands that `command` has to wait for.
    fn blocker<'a>(&self, command: &QueuedCommand, earlier: &'a [QueuedCommand]) -> Option<&'a QueuedCommand> {
        let may_pass = command.changes_links && earlier.iter().filter(|other| other.dispatch.is_some()).count() == 1;
        earlier.iter().rfind(|other| {
            let has_same_key = command.key.is_some() && other.key == command.key;
            let is_passed = may_pass && other.dispatch.is_some();
            (other.switches_node && !is_passed)
                || (command.switches_node && other.dispatch.is_some())
                || (has_same_key && !self.is_paused)
        })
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
        key.clone().or_else(|| self.commands.iter().rev().find_map(|queued| queued.key.clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::command::{Context, parse};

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
                let command = parse(line, Context::syntax_only()).expect(line);

                let dispatched = Arc::clone(&self.dispatched);
                let owned_line = line.to_owned();
                let dispatch = Box::new(move || {
                    dispatched.lock().push(owned_line);
                    Ok(())
                });
                self.queue.submit(command_id, line, &command, Scheduling::InKeyOrder, dispatch).expect(line);
                let waiting = self.queue.last_waiting().filter(|(id, ..)| *id == command_id);
                blocked_by.push(waiting.map(|(.., blocker)| blocker.to_owned()));
            }
            blocked_by
        }
    }

    #[test]
    fn be_keeps_its_place_among_waiting_commands() {
        let lines = ["put a 1", "put a 2", "be n5", "get b", "be far:1"];
        let mut fixture = Fixture::default();
        fixture.submit_all(&lines);
        assert_eq!(*fixture.dispatched.lock(), lines[..1]);

        for (finished_id, dispatched_count) in [(1, 3), (2, 3), (3, 4), (4, 5)] {
            fixture.queue.on_finished(CommandId(finished_id));
            assert_eq!(*fixture.dispatched.lock(), lines[..dispatched_count]);
        }
    }

    #[test]
    fn only_commands_on_same_key_wait() {
        let put = "put a b";
        let kill = "kill holders:2:a";
        let get = "get a";
        let provide = "provide c";
        let mut fixture = Fixture::default();

        let blocked_by = fixture.submit_all(&[put, kill, "get b", "kill n3", get, provide, "kill holders:1"]);

        let expected = [None, Some(put), None, None, Some(kill), None, Some(provide)];
        assert_eq!(blocked_by, expected.map(|line| line.map(str::to_owned)));
        assert_eq!(*fixture.dispatched.lock(), [put, "get b", "kill n3", provide]);

        for (finished_id, released_line) in [(1, kill), (2, get), (6, "kill holders:1")] {
            fixture.queue.on_finished(CommandId(finished_id));
            assert_eq!(fixture.dispatched.lock().last().map(String::as_str), Some(released_line));
        }
    }

    #[test]
    fn held_query_is_not_overtaken() {
        let lines = ["quorum 2", "put a b", "quorum 1", "get a"];
        let mut fixture = Fixture::default();
        fixture.queue.hold();
        fixture.submit_all(&lines);
        fixture.queue.on_finished(CommandId(1));
        assert_eq!(*fixture.dispatched.lock(), lines[..1]);
        assert_eq!(fixture.queue.last_held(), Some((CommandId(4), "get a")));

        fixture.queue.release();
        assert_eq!(*fixture.dispatched.lock(), lines[..3]);
        fixture.queue.on_finished(CommandId(2));
        assert_eq!(*fixture.dispatched.lock(), lines);
    }

    #[test]
    fn dial_passes_a_held_write() {
        let lines = ["put a b", "dial /ip4/127.0.0.1/tcp/4001"];
        let mut fixture = Fixture::default();
        fixture.queue.hold();
        fixture.submit_all(&lines);
        assert_eq!(*fixture.dispatched.lock(), lines[1..]);
        assert_eq!(fixture.queue.unfinished_writes().waiting, 1);
    }

    #[test]
    fn dial_stays_behind_a_held_change_of_mode() {
        let lines = ["get a", "mode client", "dial /ip4/127.0.0.1/tcp/4001"];
        let mut fixture = Fixture::default();
        fixture.queue.hold();
        fixture.submit_all(&lines);
        fixture.queue.release();
        assert_eq!(*fixture.dispatched.lock(), lines);
    }

    #[test]
    fn nothing_waits_for_paused_queries() {
        let mut fixture = Fixture::default();

        let blocked_by = fixture.submit_all(&["put a b", "get a", "pause", "get a", "resume", "get a"]);

        let expected = [None, Some("put a b"), None, None, None, Some("get a")];
        assert_eq!(blocked_by, expected.map(|line| line.map(str::to_owned)));
        assert_eq!(*fixture.dispatched.lock(), ["put a b", "pause", "get a", "get a", "resume"]);

        fixture.queue.on_node_stopped();
        assert_eq!(fixture.dispatched.lock().len(), 6);
    }

    #[test]
    fn change_of_links_passes_a_be_that_waits_alone() {
        for (lines, expected) in [
            (
                &["get a", "be far:1", "heal", "loss 0", "latency 0", "kill n3", "heal"][..],
                &["get a", "heal", "loss 0", "latency 0"][..],
            ),
            (&["get a", "put a b", "be n5", "heal"], &["get a"]),
            (&["be n5", "heal"], &["be n5"]),
        ] {
            let mut fixture = Fixture::default();
            fixture.submit_all(lines);
            fixture.queue.dispatch_unblocked();
            assert_eq!(*fixture.dispatched.lock(), expected);
        }

        let mut fixture = Fixture::default();
        fixture.submit_all(&["put b 1", "be n7", "partition n7", "get a", "be far:1", "heal"]);
        fixture.queue.on_finished(CommandId(2));
        assert_eq!(*fixture.dispatched.lock(), ["put b 1", "be n7", "partition n7", "get a", "heal"]);
    }
}
