//! The handle through which the user interface controls a replay, and the node behind it if there is one.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
};

use tokio::sync::mpsc;

use super::{PlayerCommand, excerpt::opening_at};
use crate::{
    command::{Command, SessionCommand},
    dht::Timestamp,
    event::CommandReply,
    export::Renderers,
    remote::RemoteNode,
    session::{Clock, CommandTicket, unavailable_message},
};

/// The error message for a network command during a replay.
pub const UNAVAILABLE_IN_REPLAY_MESSAGE: &str = "not possible in a recording, because there is no live network";

/// Controls a replay. The player stops when the last clone is dropped.
#[derive(Clone)]
pub struct ReplayControls {
    pub(super) player: mpsc::Sender<PlayerCommand>,
    pub(super) selection: Arc<Selection>,
    pub(super) clock: DisplayClock,
}

/// Which source is shown and gets the commands.
pub(super) struct Selection {
    current: AtomicUsize,
    /// The node of each source that has one, once it has been reached.
    pub(super) remotes: Vec<OnceLock<RemoteNode>>,
}

impl Selection {
    pub(super) fn new(count: usize, current: usize) -> Self {
        Self { current: current.into(), remotes: vec![OnceLock::new(); count] }
    }

    pub(super) fn current(&self) -> usize {
        self.current.load(Relaxed)
    }
}

impl ReplayControls {
    /// Returns a clock that tells the displayed time.
    pub fn clock(&self) -> Clock {
        let clock = self.clock.clone();
        Arc::new(move || clock.get())
    }

    /// Completes when the player has stopped.
    pub async fn closed(&self) {
        self.player.closed().await;
    }

    pub fn control_player(&self, command: PlayerCommand) {
        // A command that is pasted after `be` must already go to the new node.
        if let PlayerCommand::Select(index) = command {
            self.selection.current.store(index, Relaxed);
        }
        // A lost key press does no harm.
        let _ = self.player.try_send(command);
    }

    /// Returns the node in another process that the events come from, if any.
    pub fn remote(&self) -> Option<&RemoteNode> {
        self.selection.remotes.get(self.selection.current())?.get()
    }

    /// Returns the nodes of all sources.
    pub fn remotes(&self) -> impl Iterator<Item = &RemoteNode> {
        self.selection.remotes.iter().filter_map(OnceLock::get)
    }

    /// Returns whether the events of a remote node are being saved to a file.
    pub fn is_recording(&self) -> bool {
        self.remotes().any(RemoteNode::is_recording)
    }

    /// Sends a command to the remote node, and jumps to the present so that the user sees its result.
    ///
    /// # Errors
    /// Returns a message that explains why the command was refused.
    pub fn submit(&self, line: String, command: &Command) -> Result<CommandTicket, String> {
        if let Command::Session(command) = command {
            return Err(unavailable_message(command));
        }
        let remote = self.remote().ok_or(UNAVAILABLE_IN_REPLAY_MESSAGE)?;
        self.control_player(PlayerCommand::End);
        remote.send(line, command)
    }

    /// Runs a command that writes a file, and returns its result.
    pub fn run_file_command(&self, command: &SessionCommand, renderers: Renderers<'_>) -> CommandReply {
        // A recording goes on when the user switches to another node.
        let recorded = self.remotes().find(|remote| remote.is_recording());
        let result = match (command, recorded.or(self.remote())) {
            (SessionCommand::Record { file: Some(file), last }, Some(remote)) => {
                let start = last.map(|period| self.clock.get().before(period));
                remote.start_recording(file, move |spool| start.map_or_default(|time| opening_at(spool, time)))
            }
            (SessionCommand::Record { file: None, .. }, Some(remote)) => remote.stop_recording(),
            (SessionCommand::Export { file, last: None }, _) => renderers.save_document(file, None),
            (SessionCommand::Screen { file, format }, _) => renderers.save_screen(file, *format),
            _ => Err(unavailable_message(command)),
        };
        result.into()
    }
}

/// The displayed time, which the replay task sets and the user interface reads.
#[derive(Clone)]
pub(super) struct DisplayClock {
    micros: Arc<AtomicU64>,
}

impl DisplayClock {
    pub(super) fn new(time: Timestamp) -> Self {
        Self { micros: Arc::new(AtomicU64::new(time.0)) }
    }

    pub(super) fn get(&self) -> Timestamp {
        Timestamp(self.micros.load(Relaxed))
    }

    pub(super) fn set(&self, time: Timestamp) {
        self.micros.store(time.0, Relaxed);
    }
}
