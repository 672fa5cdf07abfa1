//! Assigns IDs to commands and sends them to the node or the demo network.

use tokio::sync::mpsc::{self, error::TrySendError};

use super::{
    Hub,
    hub::{Dispatch, InboxFull, Scheduling, ViewerHandle, busy_message},
};
use crate::{
    command::{Command, NEEDS_DEMO_MESSAGE, SessionCommand, WatchRequest},
    demo,
    dht::PeerId,
    event::{CommandId, CommandReply, Event},
    node::{self, SubmittedCommand},
};

/// The handle through which the user interface and scripts submit commands.
pub struct CommandSender {
    inbox: CommandTarget,
    /// The ID of the last accepted command. IDs start at 1.
    last_command_id: CommandId,
    /// The demo node whose state is being inspected.
    inspected: Option<PeerId>,
    pub hub: Hub,
}

/// The destination of commands.
#[derive(Clone)]
pub enum CommandTarget {
    Node(mpsc::Sender<node::NodeMessage>),
    Demo(mpsc::Sender<demo::DemoOrder>),
    /// A node in another process, which parses the line itself.
    Remote(mpsc::Sender<RemoteCommand>),
}

impl CommandTarget {
    /// Completes when the receiver has stopped.
    pub async fn closed(&self) {
        match self {
            Self::Node(inbox) => inbox.closed().await,
            Self::Demo(inbox) => inbox.closed().await,
            Self::Remote(inbox) => inbox.closed().await,
        }
    }
}

/// A command for a node in another process.
#[derive(Clone, Debug)]
pub struct RemoteCommand {
    pub(super) command_id: CommandId,
    pub(crate) line: String,
    pub(super) command: Command,
}

impl CommandSender {
    pub fn new(inbox: CommandTarget, hub: Hub) -> Self {
        Self { inbox, last_command_id: CommandId(0), inspected: None, hub }
    }

    pub fn target(&self) -> &CommandTarget {
        &self.inbox
    }

    /// Completes when the node or the demo network has stopped.
    pub async fn closed(&self) {
        self.inbox.closed().await;
    }

    /// Requests periodic snapshots of a demo node while its page is open. `None` stops them.
    pub fn inspect(&mut self, peer: Option<PeerId>) {
        let CommandTarget::Demo(inbox) = &self.inbox else { return };
        if self.inspected == peer {
            return;
        }

        // If the inbox is full, the call for the next frame tries again.
        if inbox.try_send(demo::DemoOrder::Inspect(peer)).is_ok() {
            self.inspected = peer;
        }
    }

    /// Asks a regular node to watch a key. If its inbox is full, the screen stays with what queries have seen.
    pub fn watch_key(&self, request: WatchRequest) {
        if let CommandTarget::Node(inbox) = &self.inbox {
            let _ = inbox.try_send(node::NodeMessage::Watch(request));
        }
    }

    /// Returns whether events are being recorded.
    pub fn is_recording(&self) -> bool {
        self.hub.recording_path().is_some()
    }

    /// Returns whether the node has reported the start of the last command, which it does shortly after submission.
    pub fn has_last_command_started(&self) -> bool {
        self.hub.last_started_command_id() >= self.last_command_id
    }

    /// Runs a command without involving a node: emits its start, calls `run`, and emits the result.
    pub fn run_local(&mut self, line: String, run: impl FnOnce() -> CommandReply) -> CommandReceipt {
        let command_id = self.start_local(line);
        let answer = self.hub.finish_command(command_id, run());
        CommandReceipt { command_id, answer: Some(answer) }
    }

    /// Emits the start of a command that involves no node, and returns its ID.
    pub(super) fn start_local(&mut self, line: String) -> CommandId {
        self.last_command_id = self.last_command_id.next();
        self.hub.emit(Event::Command { command_id: self.last_command_id, line });
        self.last_command_id
    }

    /// Tells a viewer the ID that the next command will get, whether it is submitted or run locally.
    pub fn acknowledge_next(&self, viewer: ViewerHandle) {
        self.hub.acknowledge(viewer, self.last_command_id.next());
    }

    /// Sends a command immediately, and returns its ID.
    ///
    /// # Errors
    /// Returns a message that explains why the command was refused.
    pub fn submit(&mut self, line: String, command: Command) -> Result<CommandId, String> {
        self.send(line, command, Scheduling::Immediate)
    }

    /// Sends a typed command once all earlier commands on the same key have finished.
    ///
    /// # Errors
    /// Returns a message that explains why the command was refused.
    pub fn submit_in_key_order(&mut self, line: String, command: Command) -> Result<CommandId, String> {
        self.send(line, command, Scheduling::InKeyOrder)
    }

    fn send(&mut self, line: String, command: Command, scheduling: Scheduling) -> Result<CommandId, String> {
        let command_id = self.last_command_id.next();
        let typed_line = line.clone();
        let typed_command = command.clone();

        let dispatch = match (&self.inbox, command) {
            (CommandTarget::Node(inbox), Command::Node(command)) => {
                defer_send(inbox, node::NodeMessage::RunCommand(SubmittedCommand { command_id, line, command }))
            }
            (CommandTarget::Demo(inbox), Command::Node(command)) => {
                defer_send(inbox, demo::DemoOrder::Node(SubmittedCommand { command_id, line, command }))
            }
            (CommandTarget::Demo(inbox), Command::Demo(command)) => {
                defer_send(inbox, demo::DemoOrder::Network { command_id, line, command })
            }
            (CommandTarget::Node(_), Command::Demo(_)) => return Err(NEEDS_DEMO_MESSAGE.to_owned()),
            (_, Command::Session(command)) => return Err(unavailable_message(&command)),
            (CommandTarget::Remote(inbox), command) => defer_send(inbox, RemoteCommand { command_id, line, command }),
        };

        self.hub
            .submit(command_id, &typed_line, &typed_command, scheduling, dispatch)
            .map_err(|InboxFull| String::from(busy_message(&typed_line)))?;
        self.last_command_id = command_id;
        Ok(command_id)
    }
}

/// Returns a closure that sends `order` to `inbox`.
///
/// The closure holds a weak sender, so a queued order does not keep the node running.
fn defer_send<T: Send + 'static>(inbox: &mpsc::Sender<T>, order: T) -> Dispatch {
    let inbox = inbox.downgrade();
    Box::new(move || {
        // A closed inbox is not an error here, because the receiver reports its own shutdown.
        let Some(inbox) = inbox.upgrade() else { return Ok(()) };
        match inbox.try_send(order) {
            Err(TrySendError::Full(_)) => Err(InboxFull),
            Ok(()) | Err(TrySendError::Closed(_)) => Ok(()),
        }
    })
}

/// The ID and result of a command that involves no node.
pub struct CommandReceipt {
    pub command_id: CommandId,
    /// The result, or `None` if it arrives later as an event.
    pub answer: Option<CommandReply>,
}

pub(crate) fn unavailable_message(command: &SessionCommand) -> String {
    let reason = match command {
        SessionCommand::PutFile { .. } | SessionCommand::GetToFile { .. } => {
            "; a node never reads or writes files for a viewer. Use `kadscope attach -c`"
        }
        SessionCommand::Theme { .. } | SessionCommand::Mouse { .. } | SessionCommand::Clear => {
            "; this command needs the explorer's screen"
        }
        _ => "",
    };
    format!("{command}: not available here{reason}")
}
