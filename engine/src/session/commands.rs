//! Numbers commands and sends them to the node, demo network or recording.

use tokio::sync::mpsc::{self, error::TrySendError};

use super::{
    Given, Hub,
    hub::{Dispatch, NoRoom},
    playback::PlayerCommand,
    program::not_here,
    remote::Remote,
};
use crate::{
    command::Command,
    demo,
    dht::{Answer, Event, PeerId},
    node::{self, GivenCommand},
};

/// Why a command for a demo network was refused.
pub const NEEDS_DEMO: &str = "this command needs a demo network: start one with `kadscope demo`";
/// Why a command for a network was refused.
pub const IS_RECORDING: &str = "not possible in a recording: it has no network to query";

pub struct Commands {
    inbox: Inbox,
    given: u64,
    /// The demo node whose details are reported.
    inside: Option<PeerId>,
    pub hub: Hub,
}

/// The receiver of commands.
#[derive(Clone)]
pub enum Inbox {
    Node(mpsc::Sender<node::NodeOrder>),
    Demo(mpsc::Sender<demo::DemoOrder>),
    /// A recording, which takes only player commands, and the node that writes it, if it takes commands.
    Replay(mpsc::Sender<PlayerCommand>, Option<Remote>),
}

impl Commands {
    pub fn new(inbox: Inbox, hub: Hub) -> Self {
        Self { inbox, given: 0, inside: None, hub }
    }

    /// Completes when the node, the demo network or the recording has ended.
    pub async fn closed(&self) {
        match &self.inbox {
            Inbox::Node(inbox) => inbox.closed().await,
            Inbox::Demo(inbox) => inbox.closed().await,
            Inbox::Replay(inbox, _) => inbox.closed().await,
        }
    }

    /// Requests details from inside a demo node, while its page is open; `None` ends that.
    pub fn look_into(&mut self, peer: Option<PeerId>) {
        if let Inbox::Demo(inbox) = &self.inbox
            && self.inside != peer
            && inbox.try_send(demo::DemoOrder::LookInto(peer)).is_ok()
        {
            self.inside = peer; // if the inbox is full, the next frame tries again
        }
    }

    /// Moves within the recording, if one is played.
    pub fn play(&self, transport: PlayerCommand) {
        if let Inbox::Replay(inbox, _) = &self.inbox {
            let _ = inbox.try_send(transport); // a lost key press does no harm
        }
    }

    /// Returns the node in another process, if this is a window into one.
    pub fn remote(&self) -> Option<&Remote> {
        if let Inbox::Replay(_, remote) = &self.inbox { remote.as_ref() } else { None }
    }

    /// Returns whether events are being recorded.
    pub fn is_recording(&self) -> bool {
        self.hub.recording().is_some() || self.remote().is_some_and(Remote::is_recording)
    }

    /// Returns whether the start of the last command was reported. The node reports it a moment after it was given.
    pub fn has_last_command_begun(&self) -> bool {
        self.hub.begun() >= self.given
    }

    /// Handles a command in the program itself: reports its start, runs `act`, and reports the result.
    pub fn answer(&mut self, line: String, act: impl FnOnce() -> Answer) -> Given {
        let n = self.begin(line);
        Given { n, answer: Some(self.hub.end(n, act())) }
    }

    /// Reports the start of a command that the program handles itself. Returns its number.
    pub(super) fn begin(&mut self, line: String) -> u64 {
        self.given += 1;
        self.hub.say(Event::Command { n: self.given, line });
        self.given
    }

    /// Sends a command without waiting. Returns its number.
    ///
    /// # Errors
    /// Returns why the command was refused.
    pub fn give(&mut self, line: String, command: Command) -> Result<u64, String> {
        self.send(line, command, false).map(|_| self.given)
    }

    /// Sends a command that was typed, perhaps quickly after another: if both are about the same key, it runs after that
    /// one. Returns what to say then.
    ///
    /// # Errors
    /// Returns why the command was refused.
    pub fn give_in_turn(&mut self, line: String, command: Command) -> Result<Option<String>, String> {
        self.send(line, command, true)
    }

    fn send(&mut self, line: String, command: Command, in_turn: bool) -> Result<Option<String>, String> {
        let (n, typed, given) = (self.given + 1, line.clone(), command.clone());
        let dispatch = match (&self.inbox, command) {
            (Inbox::Node(inbox), Command::Node(command)) => {
                dispatch(inbox, node::NodeOrder::Perform(GivenCommand { n, line, command }))
            }
            (Inbox::Demo(inbox), Command::Node(command)) => {
                dispatch(inbox, demo::DemoOrder::Node(GivenCommand { n, line, command }))
            }
            (Inbox::Demo(inbox), Command::Demo(command)) => {
                dispatch(inbox, demo::DemoOrder::Network { n, line, command })
            }
            (Inbox::Replay(player, Some(remote)), command @ (Command::Node(_) | Command::Demo(_))) => {
                let _ = player.try_send(PlayerCommand::End); // the result must be visible
                remote.send(&command)?;
                self.given = n;
                return Ok(None);
            }
            (Inbox::Replay(..), Command::Node(_) | Command::Demo(_)) => return Err(IS_RECORDING.to_owned()),
            (Inbox::Node(_), Command::Demo(_)) => return Err(NEEDS_DEMO.to_owned()),
            (_, Command::Session(command)) => return Err(not_here(&command)),
        };
        let waits_for = self
            .hub
            .give(n, &typed, &given, in_turn, dispatch)
            .map_err(|NoRoom| format!("the node is busy and did not run this command: {typed}"))?;
        self.given = n;
        Ok(waits_for.map(|before| format!("`{typed}` starts when `{before}` has ended")))
    }
}

/// Returns a function that sends an order, if there is room for it. An order that waits does not keep the node running.
fn dispatch<T: Send + 'static>(inbox: &mpsc::Sender<T>, order: T) -> Dispatch {
    let inbox = inbox.downgrade();
    Box::new(move || match inbox.upgrade().map(|inbox| inbox.try_send(order)) {
        Some(Err(TrySendError::Full(_))) => false,
        Some(Ok(()) | Err(TrySendError::Closed(_))) | None => true, // the receiver reports its own end
    })
}
