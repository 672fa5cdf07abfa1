//! The ID of a submitted command.

use tokio::sync::watch;

use crate::event::CommandId;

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
