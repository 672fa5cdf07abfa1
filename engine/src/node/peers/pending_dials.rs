//! The `dial` commands that are waiting for their result.

use std::time::Duration;

use libp2p::{PeerId, swarm::ConnectionId};
use tokio::{sync::oneshot, time::Instant};

use super::homes::explain_homes;
use crate::{
    event::{CommandId, CommandReply},
    node::{context::Context, routing::Routing},
};

/// How long a successful dial waits for identify, which takes a round trip.
const IDENTIFY_WAIT: Duration = Duration::from_secs(2);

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

struct ConnectedDial {
    peer: PeerId,
    waiter: DialWaiter,
    answer: CommandReply,
    deadline: Instant,
}

/// Both lists have the oldest dial first.
#[derive(Default)]
pub(super) struct PendingDials {
    dialing: Vec<(DialWaiter, AwaitedDial)>,
    connected: Vec<ConnectedDial>,
}

impl PendingDials {
    /// Holds a result back until identify has put the peer into the routing table, where a script will look for it.
    pub(super) fn await_identify(&mut self, peer: PeerId, waiter: DialWaiter, answer: CommandReply) {
        self.connected.push(ConnectedDial { peer, waiter, answer, deadline: Instant::now() + IDENTIFY_WAIT });
    }

    pub(super) fn identify_deadline(&self) -> Option<Instant> {
        self.connected.first().map(|dial| dial.deadline)
    }

    pub(super) fn finish_connected(&mut self, ctx: &mut Context, routing: &mut Routing, peer: PeerId) {
        for dial in self.connected.extract_if(.., |dial| dial.peer == peer) {
            routing.flush(ctx);
            let answer = explain_homes(ctx, peer, dial.answer);
            dial.waiter.finish(ctx, answer);
        }
    }

    pub(super) fn awaits_identify(&self, peer: PeerId) -> bool {
        self.connected.iter().any(|dial| dial.peer == peer)
    }

    pub(super) fn fail_connected(&mut self, ctx: &mut Context, peer: PeerId, answer: &CommandReply) {
        for dial in self.connected.extract_if(.., |dial| dial.peer == peer) {
            dial.waiter.finish(ctx, answer.clone());
        }
    }

    pub(super) fn finish_overdue(&mut self, ctx: &mut Context) {
        for dial in self.connected.extract_if(.., |dial| dial.deadline <= Instant::now()) {
            dial.waiter.finish(ctx, dial.answer);
        }
    }

    pub(super) fn insert(&mut self, waiter: DialWaiter, dial: AwaitedDial) {
        self.dialing.push((waiter, dial));
    }

    /// Removes and returns the waiters that a new connection satisfies.
    pub(super) fn on_connected(&mut self, id: ConnectionId, peer: PeerId) -> Vec<DialWaiter> {
        let mut waiters = self.resolve(id, Some(peer));
        let is_searching = |waiter: &DialWaiter| matches!(waiter, DialWaiter::Search(sought, _) if *sought == peer);
        waiters.extend(self.dialing.extract_if(.., |(waiter, _)| is_searching(waiter)).map(|(waiter, _)| waiter));
        waiters
    }

    /// Removes and returns the waiters for this dial, or for any dial of its peer.
    pub(super) fn resolve(&mut self, id: ConnectionId, peer: Option<PeerId>) -> Vec<DialWaiter> {
        let is_resolved = |dial: AwaitedDial| match dial {
            AwaitedDial::Own(own) => own == id,
            AwaitedDial::InProgress(awaited) => Some(awaited) == peer,
        };
        self.dialing.extract_if(.., |(_, dial)| is_resolved(*dial)).map(|(waiter, _)| waiter).collect()
    }

    /// Removes all waiters, and returns the commands among them.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = CommandId> {
        let connected = self.connected.drain(..).map(|dial| dial.waiter);
        self.dialing.drain(..).map(|(waiter, _)| waiter).chain(connected).filter_map(|waiter| match waiter {
            DialWaiter::Command(command_id) => Some(command_id),
            DialWaiter::Search(..) => None,
        })
    }
}
