//! Notices when the user's own commands make the captions of the tour or a lesson untrue.

use crate::script::Cue;
use kadscope_engine::{
    command::{Command, DemoCommand, NodeCommand, SessionCommand},
    dht::Key,
    event::{CommandId, verdict::OutcomeCode},
    session::CommandOutcome,
    state::State,
};

/// A change that the script does not expect. Its text follows "you".
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
pub enum Deviation {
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
}

impl Deviation {
    /// Classifies a command that the user has typed after the cues that were `played`.
    pub(super) fn from_command(command: &Command, played: &[Cue]) -> Option<Self> {
        let Command::Demo(command) = command else {
            let key = written_key(command)?;
            let is_script_key = played.iter().filter_map(Cue::record_target).any(|record| record.key == *key);
            return is_script_key.then_some(Self::ChangedRecord);
        };

        let has_attackers = played
            .iter()
            .filter_map(Cue::command)
            .any(|command| matches!(command, Command::Demo(DemoCommand::Sybils { .. } | DemoCommand::Liars { .. })));
        match command {
            DemoCommand::Kill { .. } | DemoCommand::Restart { .. } | DemoCommand::Churn { per_minute: Some(_) } => {
                Some(Self::StoppedNodes)
            }
            DemoCommand::Partition { .. } | DemoCommand::Unreachable { percent: 1.. } => Some(Self::CutOffNodes),
            DemoCommand::Loss { percent: 1.. } => Some(Self::AddedLoss),
            DemoCommand::Sybils { .. } | DemoCommand::Liars { percent: 1.. } => Some(Self::ChangedAttackers),
            DemoCommand::StopSybils | DemoCommand::Liars { .. } => has_attackers.then_some(Self::ChangedAttackers),
            DemoCommand::Be { .. }
            | DemoCommand::Spawn { .. }
            | DemoCommand::Churn { .. }
            | DemoCommand::Latency { .. }
            | DemoCommand::Loss { .. }
            | DemoCommand::Heal
            | DemoCommand::Unreachable { .. } => None,
        }
    }
}

fn written_key(command: &Command) -> Option<&Key> {
    match command {
        Command::Node(
            NodeCommand::Put { key, .. }
            | NodeCommand::Provide { key, .. }
            | NodeCommand::Remove { key }
            | NodeCommand::Unprovide { key },
        )
        | Command::Session(SessionCommand::PutFile { key, .. }) => Some(key),
        _ => None,
    }
}

/// The user's deviations. Each counts from the moment it is typed, so that no caption gets ahead of it, and is
/// withdrawn if the demo network refuses its command.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Deviations {
    confirmed: Option<Deviation>,
    unconfirmed: Option<Deviation>,
    /// The command of the unconfirmed deviation.
    command_id: Option<CommandId>,
}

impl Deviations {
    pub(super) fn first(&self) -> Option<Deviation> {
        self.confirmed.or(self.unconfirmed)
    }

    pub(super) fn add(&mut self, deviation: Deviation) {
        self.confirmed = self.first();
        self.command_id = None;
        if deviation == Deviation::ChangedRecord {
            // Even a `put` that fails has changed this node's copy.
            self.confirmed.get_or_insert(deviation);
        } else {
            self.unconfirmed = Some(deviation);
        }
    }

    pub(super) fn on_demo_command(&mut self, command_id: CommandId) {
        if self.unconfirmed.is_some() {
            self.command_id.get_or_insert(command_id);
        }
    }

    pub(super) fn is_awaiting_outcome(&self) -> bool {
        self.command_id.is_some()
    }

    pub(super) fn poll_outcome(&mut self, state: &State) {
        let Some(outcome) = self.command_id.and_then(|id| CommandOutcome::find(state, id)) else { return };
        if outcome.code == OutcomeCode::Ok {
            self.confirmed = self.first();
        }
        self.unconfirmed = None;
        self.command_id = None;
    }
}
