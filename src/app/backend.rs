//! Where the explorer sends commands: to a live session, or to the player of a recording.

use kadscope_engine::{
    command::{Command, SessionCommand, WatchRequest},
    event::CommandReply,
    export::Renderers,
    remote::RemoteNode,
    replay::ReplayControls,
    session::{self, Clock, CommandSender, CommandTicket},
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

    /// Returns the result of a viewer's recording that has stopped by itself.
    pub(super) fn take_finished_recording(&self) -> Option<Result<String, String>> {
        let Self::Replay(controls) = self else { return None };
        controls.remotes().find_map(RemoteNode::take_finished_recording)
    }

    pub(super) fn is_recording(&self) -> bool {
        match self {
            Self::Live(commands) => commands.is_recording(),
            Self::Replay(controls) => controls.is_recording(),
        }
    }

    /// Returns a notice about the last command that has yet to start. Only a live session queues commands.
    pub(super) fn waiting_notice(&self) -> Option<String> {
        match self {
            Self::Live(commands) => commands.hub.waiting_notice().map(|(_, notice)| notice),
            Self::Replay(_) => None,
        }
    }

    /// Sends a command to the node. Returns the reason if it was refused.
    pub(super) fn submit(&mut self, line: String, command: Command) -> Result<CommandTicket, String> {
        match self {
            Self::Live(commands) => Ok(CommandTicket::Assigned(commands.submit_in_key_order(line, command)?)),
            Self::Replay(controls) => controls.submit(line, &command),
        }
    }

    pub(super) fn watch_key(&self, request: WatchRequest) {
        match self {
            Self::Live(commands) => commands.watch_key(request),
            Self::Replay(controls) => controls.remote().into_iter().for_each(|remote| remote.watch_key(&request)),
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
