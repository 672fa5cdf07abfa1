//! Where the explorer sends commands: to a live session, or to the player of a recording.

use kadscope_engine::{
    command::{Command, SessionCommand},
    event::CommandReply,
    export::Renderers,
    remote::RemoteNode,
    replay::ReplayControls,
    session::{self, Clock, CommandSender},
};

/// The receiver of the user's commands. Dropping it stops the node or the player.
pub enum Backend {
    Live(CommandSender),
    /// A recording, or the events of a node in another process.
    Replay(ReplayControls),
}

impl Backend {
    /// Returns a clock that tells the time to display.
    pub(super) fn clock(&self) -> Clock {
        match self {
            Self::Live(commands) => commands.hub.clock(),
            Self::Replay(controls) => controls.clock(),
        }
    }

    /// Completes when the node, the demo network or the player has stopped.
    pub(super) async fn closed(&self) {
        match self {
            Self::Live(commands) => commands.closed().await,
            Self::Replay(controls) => controls.closed().await,
        }
    }

    pub(super) fn remote(&self) -> Option<&RemoteNode> {
        match self {
            Self::Live(_) => None,
            Self::Replay(controls) => controls.remote(),
        }
    }

    pub(super) fn is_recording(&self) -> bool {
        match self {
            Self::Live(commands) => commands.is_recording(),
            Self::Replay(controls) => controls.is_recording(),
        }
    }

    /// Returns whether the last command has started. Only a live session queues commands.
    pub(super) fn has_last_command_started(&self) -> bool {
        match self {
            Self::Live(commands) => commands.has_last_command_started(),
            Self::Replay(_) => true,
        }
    }

    /// Sends a command to the node. Returns a notice if the command has to wait, or the reason why it was refused.
    pub(super) fn submit(&mut self, line: String, command: Command) -> Result<Option<String>, String> {
        match self {
            Self::Live(commands) => commands.submit_in_key_order(line, command),
            Self::Replay(controls) => controls.submit(line, &command).map(|()| None),
        }
    }

    /// Runs a command that writes a file. Returns its result, unless that arrives later as an event.
    pub(super) fn run_file_command(
        &mut self,
        line: String,
        command: SessionCommand,
        renderers: Renderers<'_>,
    ) -> Option<CommandReply> {
        match self {
            Self::Live(commands) => session::run_file_command(commands, line, command, renderers).answer,
            Self::Replay(controls) => Some(controls.run_file_command(&command, renderers)),
        }
    }
}
