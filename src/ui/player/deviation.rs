//! Detects *deviations*: changes by the user that may make the captions of the tour or a lesson untrue.
//!
//! A caption about a command's result is verified by the script's `expect` line. A caption about the map or a routing
//! table has no such check, so this module watches the user's commands instead.

use crate::script::Cue;
use kadscope_engine::{
    command::{Command, DemoCommand, Effect, NodeCommand, SessionCommand, effect_of},
    dht::{Key, PeerId},
    event::{CommandId, verdict::OutcomeCode},
    session::CommandOutcome,
    state::State,
};

/// A change that a script does not expect. Its `Display` text completes a sentence such as "You stopped nodes".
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
    /// The user ran `dial`, `add`, `forget` or a query. Any contact with a peer can fill a bucket or reorder it.
    #[strum(to_string = "changed a routing table")]
    ChangedTable,
    #[strum(to_string = "got an unexpected result")]
    FailedExpectation,
}

impl Deviation {
    /// Returns the deviation that the user's `command` would cause, if any. `played` contains the cues that have run.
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
        let edits_table = effect_of(&command.to_string()) == Some(Effect::EditsTable);
        (edits_table || command.starts_query()).then_some(Self::ChangedTable)
    }

    /// Returns whether this deviation matters to a script that consists of `cues`.
    ///
    /// Any query can change a routing table, so `ChangedTable` matters only to a script that runs `bootstrap` to show
    /// how a table is built. All other deviations always matter.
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
    /// The deviations so far, without duplicates, in the order in which they first happened.
    made: Vec<Deviation>,
    pending: Vec<Pending>,
    /// The commands that the tour or a lesson has issued, but that the app has not yet reported as submitted.
    scripted: Vec<Command>,
}

/// A deviation that does not count yet, because the demo network may still refuse its command.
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

    /// Registers a command that the tour or a lesson is about to run, so that it is not mistaken for a deviation.
    pub(in crate::ui) fn expect(&mut self, command: Command) {
        self.scripted.push(command);
    }

    /// Records the `deviation` that a submitted command causes, unless the script itself issued the command. A demo
    /// command, such as `kill`, stays pending until its outcome is known.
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
            // Other commands count immediately. Even a failed query has contacted peers, and a failed `put` has changed
            // this node's copy.
            self.add(deviation);
        }
    }

    pub(in crate::ui) fn poll_outcomes(&mut self, state: &State) {
        for pending in std::mem::take(&mut self.pending) {
            match CommandOutcome::find(state, pending.command_id) {
                Some(outcome) if outcome.code != OutcomeCode::Ok => {}
                None if pending.node == state.session.peer => self.pending.push(pending),
                // The command succeeded, or is assumed to have: after the user switches nodes with `be`, `state` no
                // longer contains the outcome.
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
