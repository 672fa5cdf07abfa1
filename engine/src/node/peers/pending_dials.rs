//! The `dial` commands that are waiting for their result.

use crate::event::CommandId;
use libp2p::{PeerId, swarm::ConnectionId};

/// The dial whose result a command reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AwaitedDial {
    /// The command has started this dial.
    Own(ConnectionId),
    /// This peer was already being dialed. The swarm does not reveal the ID of that dial.
    InProgress(PeerId),
}

/// The ID of each waiting command with its dial, oldest first.
#[derive(Default)]
pub(super) struct PendingDials(Vec<(CommandId, AwaitedDial)>);

impl PendingDials {
    pub(super) fn insert(&mut self, command_id: CommandId, dial: AwaitedDial) {
        self.0.push((command_id, dial));
    }

    /// Removes and returns the commands that were waiting for this connection, or for any connection to its peer.
    pub(super) fn resolve(&mut self, id: ConnectionId, peer: Option<PeerId>) -> Vec<CommandId> {
        let is_resolved = |dial: AwaitedDial| match dial {
            AwaitedDial::Own(own) => own == id,
            AwaitedDial::InProgress(awaited) => Some(awaited) == peer,
        };
        self.0.extract_if(.., |(_, dial)| is_resolved(*dial)).map(|(command_id, _)| command_id).collect()
    }

    /// Removes and returns all waiting commands.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = CommandId> {
        self.0.drain(..).map(|(command_id, _)| command_id)
    }
}
