//! Learns the IDs that a node in another process gives to the lines that are sent to it.

use std::collections::VecDeque;

use tokio::sync::watch;

use crate::event::{CommandId, Event};

/// The lines that have been sent over one connection and have no ID yet, each with what its sender wants back.
pub(crate) struct SentLines<T> {
    /// Whether the node acknowledges each line. An older one does not, so the text of a command has to identify it.
    has_acks: bool,
    waiting: VecDeque<(String, T)>,
}

impl<T> SentLines<T> {
    pub(crate) fn new(has_acks: bool) -> Self {
        Self { has_acks, waiting: VecDeque::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Gives up on all lines, because the connection has ended.
    pub(crate) fn clear(&mut self) {
        self.waiting.clear();
    }

    /// Registers a line that is about to be sent.
    pub(crate) fn push(&mut self, line: &str, item: T) {
        self.waiting.push_back((line.trim().to_owned(), item));
    }

    /// Returns a line's ID and its item, if an event reveals the ID.
    pub(crate) fn on_event(&mut self, event: &Event) -> Option<(CommandId, T)> {
        let (command_id, index) = match event {
            Event::CommandAccepted { command_id } => (command_id, 0),
            Event::Command { command_id, line } if !self.has_acks => {
                (command_id, self.waiting.iter().position(|(sent, _)| sent == line.trim())?)
            }
            _ => return None,
        };
        self.waiting.remove(index).map(|(_, item)| (*command_id, item))
    }
}

/// The ID of a submitted command, which a node in another process reveals only later.
#[derive(Clone, Debug)]
pub enum CommandTicket {
    Assigned(CommandId),
    Awaited(watch::Receiver<Option<CommandId>>),
    /// The connection ended before the node acknowledged the command.
    Lost,
}

/// Delivers the ID that a [`CommandTicket`] awaits.
pub(crate) type IdSender = watch::Sender<Option<CommandId>>;

impl CommandTicket {
    pub(crate) fn awaited() -> (IdSender, Self) {
        let (sender, receiver) = watch::channel(None);
        (sender, Self::Awaited(receiver))
    }

    /// Takes in the ID if it has arrived.
    pub fn refresh(&mut self) {
        let Self::Awaited(receiver) = self else { return };
        let is_closed = receiver.has_changed().is_err();
        let command_id = *receiver.borrow();
        match command_id {
            Some(command_id) => *self = Self::Assigned(command_id),
            None if is_closed => *self = Self::Lost,
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_identifies_a_line_only_if_the_node_sends_no_acknowledgments() {
        let started = Event::Command { command_id: CommandId(3), line: "get a".to_owned() };
        let sent_lines = |has_acks| {
            let mut lines = SentLines::new(has_acks);
            lines.push("put a b", "first");
            lines.push("get a ", "second");
            lines
        };

        assert_eq!(sent_lines(false).on_event(&started), Some((CommandId(3), "second")));

        let mut lines = sent_lines(true);
        assert_eq!(lines.on_event(&started), None, "another viewer has sent the same line");
        assert_eq!(lines.on_event(&Event::CommandAccepted { command_id: CommandId(4) }), Some((CommandId(4), "first")));
    }
}
