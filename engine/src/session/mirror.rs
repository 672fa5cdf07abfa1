//! Mirrors the session of a node in another process, so that a script can treat it like a node of its own.
//!
//! The node numbers the commands of all its viewers. The mirror gives the commands of this process their own numbers
//! instead, and all others the number 0.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Instant,
};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::{Hub, ObservedState, commands::RemoteCommand};
use crate::{
    command::{Command, DirectQuery, NodeCommand},
    dht::{Cause, Key, NodeEvent, PeerId, SessionInfo, Timestamp},
    event::{CommandId, CommandReply, Event, ReplyDetail},
    node::CommandSignal,
    recording::line::CommandResult,
    state::State,
};

const FOREIGN_COMMAND: CommandId = CommandId(0);

/// Applies the events of a node in another process to a local hub.
pub(crate) struct Mirror {
    hub: Hub,
    peer: PeerId,
    state: watch::Sender<Arc<State>>,
    clock: Arc<Mutex<RemoteClock>>,
    /// The commands that the node has yet to acknowledge, oldest first.
    sent: VecDeque<RemoteCommand>,
    /// The commands of this process that are running, by the node's numbers.
    running: HashMap<CommandId, RemoteCommand>,
    /// The peers that the latest step has queried.
    step_recipients: Vec<PeerId>,
}

/// Estimates the node's time from its latest event. It never runs backward.
struct RemoteClock {
    event_time: Timestamp,
    received_at: Instant,
    latest: Timestamp,
}

impl RemoteClock {
    fn now(&mut self) -> Timestamp {
        self.latest = self.latest.max(self.event_time.after(self.received_at.elapsed()));
        self.latest
    }

    fn on_event(&mut self, at: Timestamp) -> Timestamp {
        *self = Self { event_time: at, received_at: Instant::now(), latest: self.latest.max(at) };
        self.latest
    }
}

impl Mirror {
    pub(crate) fn new(session: SessionInfo) -> (Self, ObservedState) {
        let start = Timestamp::default();
        let clock = Arc::new(Mutex::new(RemoteClock { event_time: start, received_at: Instant::now(), latest: start }));
        let hub_clock = Arc::clone(&clock);
        let hub = Hub::without_network(Arc::new(move || hub_clock.lock().now()));

        let peer = session.peer;
        let (state, state_rx) = watch::channel(Arc::new(State::new(session)));
        let (_, selected) = watch::channel(state_rx);
        hub.set_observed(peer, state.clone());

        let mirror = Self {
            hub,
            peer,
            state,
            clock,
            sent: VecDeque::new(),
            running: HashMap::new(),
            step_recipients: Vec::new(),
        };
        (mirror, ObservedState::new(selected))
    }

    pub(crate) fn hub(&self) -> Hub {
        self.hub.clone()
    }

    /// Registers a command that is about to be sent.
    pub(crate) fn on_sending(&mut self, command: &RemoteCommand) {
        self.sent.push_back(command.clone());
    }

    pub(crate) fn on_event(&mut self, mut event: Event, at: Timestamp) {
        let mut started_put = None;
        match &mut event {
            Event::CommandAccepted { command_id } => {
                self.running.extend(self.sent.pop_front().map(|command| (*command_id, command)));
                return;
            }
            Event::Command { command_id, .. } => *command_id = self.local_id(*command_id),
            Event::CommandFinished { command_id, answer } => {
                *command_id = self.on_command_finished(*command_id, answer);
            }
            Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(number), .. }) => {
                *number = self.local_id(CommandId(*number)).0;
            }
            // The `put` of an IPNS record begins with a lookup that is reported as automatic, so the key has to
            // identify the command that has started.
            Event::Node(NodeEvent::QueryStarted { key, .. }) => started_put = self.running_put(key),
            Event::Stepped { step, queried_peers } => {
                self.step_recipients = self.state.borrow().user_query_recipients(*step, queried_peers);
            }
            _ => {}
        }

        let now = self.clock.lock().on_event(at);
        self.hub.deliver_at(self.peer, &self.state, event, now);
        if let Some(command_id) = started_put {
            self.hub.on_signal(CommandSignal::Started { command_id });
        }
    }

    /// Handles the result of a command that ran a query or a step.
    pub(crate) fn on_result(&mut self, mut result: CommandResult) {
        result.command_id = self.on_command_finished(result.command_id, &mut result.answer);
        self.hub.deliver_result(&self.state.borrow(), &result, &self.step_recipients);
    }

    fn local_id(&self, remote_id: CommandId) -> CommandId {
        self.running.get(&remote_id).map_or(FOREIGN_COMMAND, |own| own.command_id)
    }

    /// Returns the local number of a command that has finished, and restores the detail that its line lacks.
    fn on_command_finished(&mut self, remote_id: CommandId, answer: &mut CommandReply) -> CommandId {
        let Some(own) = self.running.remove(&remote_id) else { return FOREIGN_COMMAND };
        if matches!(own.command, Command::Node(NodeCommand::Ask { query: DirectQuery::Table, .. })) && answer.is_ok() {
            answer.detail = self.state.borrow().remote_tables.last_read_peer().map(ReplyDetail::TableRead);
        }
        own.command_id
    }

    fn running_put(&self, key: &Key) -> Option<CommandId> {
        let is_put = |own: &&RemoteCommand| matches!(&own.command, Command::Node(NodeCommand::Put { key: put, .. }) if put == key);
        self.running.values().find(is_put).map(|own| own.command_id)
    }
}
