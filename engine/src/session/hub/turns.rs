//! Lines that are typed or pasted quickly. One about a key waits until the line before it about this key is done: `get a`
//! would otherwise overtake `put a b`, and `kill holders:2:a` would find no holders. All others run side by side.

use crate::{
    command::{Command, DemoCommand, DirectQuery, NodeCommand, Nodes},
    dht::Key,
};

/// Sends a command to where it runs. Returns `false` if there is no room for it.
pub(in crate::session) type Dispatch = Box<dyn FnOnce() -> bool + Send>;

/// The inbox of the node takes no further command.
#[derive(PartialEq, Eq, Debug)]
pub(in crate::session) struct NoRoom;

/// A command about a key, until its result is known.
struct Turn {
    n: u64,
    line: String,
    key: Key,
    /// `None` if it runs.
    dispatch: Option<Dispatch>,
}

/// The commands of the observed node that are about a key, in the order in which they were given.
#[derive(Default)]
pub(super) struct Turns {
    open: Vec<Turn>,
    /// Nothing waits for paused queries: they end only after a later `step` or `resume`.
    is_paused: bool,
}

impl Turns {
    /// Sends a command. With `in_turn`, keeps it until its turn, and returns the line that it waits for, if any.
    pub(super) fn give(
        &mut self,
        n: u64,
        line: &str,
        command: &Command,
        in_turn: bool,
        dispatch: Dispatch,
    ) -> Result<Option<String>, NoRoom> {
        let key = self.key_of(command).filter(|_| in_turn);
        let is_before = |turn: &&Turn| !self.is_paused && Some(&turn.key) == key.as_ref();
        let before = self.open.iter().rev().find(is_before).map(|turn| turn.line.clone());
        let dispatch = match &before {
            Some(_) => Some(dispatch),
            None if dispatch() => None,
            None => return Err(NoRoom),
        };
        self.open.extend(key.map(|key| Turn { n, line: line.to_owned(), key, dispatch }));
        match command {
            Command::Node(NodeCommand::Pause) => self.on_paused(),
            Command::Node(NodeCommand::Resume) => self.on_resumed(),
            _ => {}
        }
        Ok(before)
    }

    /// Ends a command, and sends the next one about its key.
    pub(super) fn end(&mut self, n: u64) {
        let Some(at) = self.open.iter().position(|turn| turn.n == n) else { return };
        let Turn { key, .. } = self.open.remove(at);
        let next = self.open.iter_mut().find(|turn| turn.key == key);
        if let Some((n, dispatch)) = next.and_then(|turn| Some((turn.n, turn.dispatch.take()?)))
            && !dispatch()
        {
            self.end(n);
        }
    }

    pub(super) fn on_paused(&mut self) {
        self.is_paused = true;
        self.send_all();
    }

    pub(super) fn on_resumed(&mut self) {
        self.is_paused = false;
    }

    /// Forgets all commands, because their results will not be reported: the node has stopped, or another one is observed.
    pub(super) fn forget(&mut self) {
        self.send_all();
        self.open.clear();
    }

    fn send_all(&mut self) {
        self.open.retain_mut(|turn| turn.dispatch.take().is_none_or(|dispatch| dispatch()));
    }

    /// Returns the key that a command is about, or by which it selects nodes. Without one, they are selected by the key of
    /// the line before.
    fn key_of(&self, command: &Command) -> Option<Key> {
        match command {
            Command::Node(
                NodeCommand::Get { key }
                | NodeCommand::Put { key, .. }
                | NodeCommand::Provide { key }
                | NodeCommand::Providers { key }
                | NodeCommand::Closest { key }
                | NodeCommand::Copies { key, .. }
                | NodeCommand::Remove { key }
                | NodeCommand::Unprovide { key }
                | NodeCommand::Ask { query: DirectQuery::Key(key), .. },
            ) => Some(key.clone()),
            Command::Demo(
                DemoCommand::Kill { nodes, .. } | DemoCommand::Restart { nodes } | DemoCommand::Partition { nodes },
            ) => self.key_in(nodes),
            Command::Demo(DemoCommand::Be { node, .. }) => self.key_in(std::slice::from_ref(node)),
            _ => None,
        }
    }

    fn key_in(&self, nodes: &[Nodes]) -> Option<Key> {
        let mut keys =
            nodes.iter().filter_map(|nodes| if let Nodes::ByKey { key, .. } = nodes { Some(key) } else { None });
        keys.next()?.clone().or_else(|| self.open.last().map(|turn| turn.key.clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::command::{NameMatch, parse};

    /// Gives lines one after another. Returns what each waits for, and a list to which sent lines are added.
    fn give<const N: usize>(turns: &mut Turns, lines: [&str; N]) -> ([Option<String>; N], Arc<Mutex<Vec<String>>>) {
        let sent = Arc::new(Mutex::new(Vec::new()));
        let mut n = 0;
        let waits = lines.map(|line| {
            n += 1;
            let (sent, text) = (Arc::clone(&sent), line.to_owned());
            let command = parse(line, &|_| NameMatch::None).expect(line);
            let dispatch = move || {
                sent.lock().push(text);
                true
            };
            turns.give(n, line, &command, line != "resume", Box::new(dispatch)).expect("there is room")
        });
        (waits, sent)
    }

    #[test]
    fn only_lines_about_same_key_wait() {
        let mut turns = Turns::default();
        let lines =
            ["put a b", "kill holders:2:a", "get b", "kill n3", "get a", "be far:1", "provide c", "kill holders:1"];
        let (waits, sent) = give(&mut turns, lines);
        let [put, kill, get, be, provide] = ["put a b", "kill holders:2:a", "get a", "be far:1", "provide c"];
        let expected = [None, Some(put), None, None, Some(kill), Some(get), None, Some(provide)];
        assert_eq!(waits, expected.map(|line| line.map(str::to_owned)));
        assert_eq!(*sent.lock(), [put, "get b", "kill n3", provide]);
        for (n, line) in [(1, kill), (2, get), (5, be), (7, "kill holders:1")] {
            turns.end(n);
            assert_eq!(sent.lock().last().map(String::as_str), Some(line));
        }
    }

    #[test]
    fn nothing_waits_for_paused_queries() {
        let mut turns = Turns::default();
        let (waits, sent) = give(&mut turns, ["put a b", "get a", "pause", "get a", "resume", "get a"]);
        assert_eq!(waits, [None, Some("put a b"), None, None, None, Some("get a")].map(|line| line.map(str::to_owned)));
        assert_eq!(*sent.lock(), ["put a b", "pause", "get a", "get a", "resume"]);
        turns.forget(); // another node is observed
        assert_eq!(sent.lock().len(), 6);
    }
}
