//! Notices when the user's own commands change what the tour or a lesson shows.
//!
//! A caption about a result is checked by its `expect`. One about the tree or a routing table has no result to check.

use crate::script::Cue;
use kadscope_engine::{
    command::{Command, DemoCommand, NodeCommand, SessionCommand},
    dht::{Key, PeerId},
    event::{CommandId, verdict::OutcomeCode},
    session::CommandOutcome,
    state::State,
};

/// A change that a script does not expect. Its text follows "you".
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
pub enum Deviation {
    #[strum(to_string = "started nodes")]
    StartedNodes,
    #[strum(to_string = "stopped nodes")]
    StoppedNodes,
    #[strum(to_string = "cut off nodes")]
    CutOffNodes,
    #[strum(to_string = "added packet loss")]
    AddedLoss,
    #[strum(to_string = "changed the attackers")]
    ChangedAttackers,
    #[strum(to_string = "changed the record")]
    ChangedRecord,
    #[strum(to_string = "have already stored the tour's key")]
    StoredKey,
    /// Any contact with a peer can fill a bucket or reorder it.
    #[strum(to_string = "changed a routing table")]
    ChangedTable,
    #[strum(to_string = "got an unexpected result")]
    FailedExpectation,
}

impl Deviation {
    /// Classifies a command that the user has run after the cues that were `played`.
    pub(in crate::ui) fn from_command(command: &Command, played: &[Cue]) -> Option<Self> {
        let Command::Demo(command) = command else { return Self::from_node_command(command, played) };

        let has_attackers = played
            .iter()
            .filter_map(Cue::command)
            .any(|command| matches!(command, Command::Demo(DemoCommand::Sybils { .. } | DemoCommand::Liars { .. })));
        match command {
            DemoCommand::Spawn { .. } => Some(Self::StartedNodes),
            DemoCommand::Kill { .. } | DemoCommand::Restart { .. } | DemoCommand::Churn { per_minute: Some(_) } => {
                Some(Self::StoppedNodes)
            }
            DemoCommand::Partition { .. } | DemoCommand::Unreachable { percent: 1.. } => Some(Self::CutOffNodes),
            DemoCommand::Loss { percent: 1.. } => Some(Self::AddedLoss),
            DemoCommand::Sybils { .. } | DemoCommand::Liars { percent: 1.. } => Some(Self::ChangedAttackers),
            DemoCommand::StopSybils | DemoCommand::Liars { .. } => has_attackers.then_some(Self::ChangedAttackers),
            DemoCommand::Be { .. }
            | DemoCommand::Churn { .. }
            | DemoCommand::Latency { .. }
            | DemoCommand::Loss { .. }
            | DemoCommand::Heal
            | DemoCommand::Unreachable { .. } => None,
        }
    }

    fn from_node_command(command: &Command, played: &[Cue]) -> Option<Self> {
        let mut records = played.iter().filter_map(Cue::record_target);
        if written_key(command).is_some_and(|key| records.any(|record| record.key == *key)) {
            return Some(Self::ChangedRecord);
        }
        let edits_table = matches!(
            command,
            Command::Node(NodeCommand::Dial(_) | NodeCommand::Add { .. } | NodeCommand::Forget { .. })
        );
        (edits_table || command.starts_query()).then_some(Self::ChangedTable)
    }

    /// Routing tables change with every query, which matters only to a script that shows how they are built.
    pub(super) fn affects(self, cues: &[Cue]) -> bool {
        let mut commands = cues.iter().filter_map(Cue::command);
        self != Self::ChangedTable || commands.any(|command| command == Command::Node(NodeCommand::Bootstrap))
    }
}

fn written_key(command: &Command) -> Option<&Key> {
    match command {
        Command::Session(SessionCommand::PutFile { key, .. })
        | Command::Node(
            NodeCommand::Put { key, .. }
            | NodeCommand::Provide { key, .. }
            | NodeCommand::Remove { key }
            | NodeCommand::Unprovide { key },
        ) => Some(key),
        _ => None,
    }
}

/// How the user has changed this network, whether or not a script was playing at the time.
#[derive(Clone, Debug, Default)]
pub(in crate::ui) struct Deviations {
    /// In the order in which they first happened.
    made: Vec<Deviation>,
    pending: Vec<Pending>,
    /// The commands of the tour or a lesson that are on their way to the network.
    scripted: Vec<Command>,
}

/// A command that the demo network may still refuse.
#[derive(Clone, Copy, Debug)]
struct Pending {
    deviation: Deviation,
    command_id: CommandId,
    node: PeerId,
}

impl Deviations {
    pub(in crate::ui) fn made(&self) -> &[Deviation] {
        &self.made
    }

    pub(in crate::ui) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Announces a command that does not come from the user.
    pub(in crate::ui) fn expect(&mut self, command: Command) {
        self.scripted.push(command);
    }

    /// Takes note of a command that has reached the network, and of what it changes if it succeeds.
    pub(in crate::ui) fn on_submitted(
        &mut self,
        command: &Command,
        command_id: CommandId,
        deviation: Option<Deviation>,
        state: &State,
    ) {
        if let Some(index) = self.scripted.iter().position(|scripted| scripted == command) {
            self.scripted.remove(index);
            return;
        }
        let Some(deviation) = deviation else { return };
        if matches!(command, Command::Demo(_)) {
            self.pending.push(Pending { deviation, command_id, node: state.session.peer });
        } else {
            // Even a query that fails has contacted peers, and a `put` has changed this node's copy.
            self.add(deviation);
        }
    }

    pub(in crate::ui) fn poll_outcomes(&mut self, state: &State) {
        for pending in std::mem::take(&mut self.pending) {
            match CommandOutcome::find(state, pending.command_id) {
                Some(outcome) if outcome.code != OutcomeCode::Ok => {}
                None if pending.node == state.session.peer => self.pending.push(pending),
                // After a `be`, the outcome is out of sight.
                Some(_) | None => self.add(pending.deviation),
            }
        }
    }

    fn add(&mut self, deviation: Deviation) {
        if !self.made.contains(&deviation) {
            self.made.push(deviation);
        }
    }
}
