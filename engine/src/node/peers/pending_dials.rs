//! The `dial` commands that are waiting for their result.

use libp2p::{PeerId, swarm::ConnectionId};
use tokio::sync::oneshot;

use crate::{
    event::{CommandId, CommandReply},
    node::context::Context,
};

/// The dial whose result a command reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AwaitedDial {
    /// The command has started this dial.
    Own(ConnectionId),
    /// This peer was already being dialed. The swarm does not reveal the ID of that dial.
    InProgress(PeerId),
}

/// Where the result of a dial goes.
pub(super) enum DialWaiter {
    /// The result ends this command.
    Command(CommandId),
    /// A task is searching for this peer. It accepts any connection to it, and may go on to other addresses.
    Search(PeerId, oneshot::Sender<CommandReply>),
}

impl DialWaiter {
    pub(super) fn finish(self, ctx: &mut Context, answer: CommandReply) {
        match self {
            Self::Command(command_id) => ctx.finish_command(command_id, answer),
            Self::Search(_, reply_tx) => {
                // The search may have succeeded at another address.
                let _ = reply_tx.send(answer);
            }
        }
    }
}

/// Each waiter with its dial, oldest first.
#[derive(Default)]
pub(super) struct PendingDials(Vec<(DialWaiter, AwaitedDial)>);

impl PendingDials {
    pub(super) fn insert(&mut self, waiter: DialWaiter, dial: AwaitedDial) {
        self.0.push((waiter, dial));
    }

    /// Removes and returns the waiters that a new connection satisfies.
    pub(super) fn on_connected(&mut self, id: ConnectionId, peer: PeerId) -> Vec<DialWaiter> {
        let mut waiters = self.resolve(id, Some(peer));
        let is_searching = |waiter: &DialWaiter| matches!(waiter, DialWaiter::Search(sought, _) if *sought == peer);
        waiters.extend(self.0.extract_if(.., |(waiter, _)| is_searching(waiter)).map(|(waiter, _)| waiter));
        waiters
    }

    /// Removes and returns the waiters for this dial, or for any dial of its peer.
    pub(super) fn resolve(&mut self, id: ConnectionId, peer: Option<PeerId>) -> Vec<DialWaiter> {
        let is_resolved = |dial: AwaitedDial| match dial {
            AwaitedDial::Own(own) => own == id,
            AwaitedDial::InProgress(awaited) => Some(awaited) == peer,
        };
        self.0.extract_if(.., |(_, dial)| is_resolved(*dial)).map(|(waiter, _)| waiter).collect()
    }

    /// Removes all waiters, and returns the commands among them.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = CommandId> {
        self.0.drain(..).filter_map(|(waiter, _)| match waiter {
            DialWaiter::Command(command_id) => Some(command_id),
            DialWaiter::Search(..) => None,
        })
    }
}
