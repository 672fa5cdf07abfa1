//! Tracks the commands that wait for a query or for steps, and signals when they end.

use std::collections::{HashMap, VecDeque};

use libp2p::kad;

use crate::{
    dht::{Cause, QueryId},
    event::{CommandId, CommandReply, Event},
    node::{CommandSignal, context::Context, kademlia::Step},
};

/// The commands that have neither ended nor failed.
#[derive(Default)]
pub(super) struct RunningCommands {
    /// The command that created each query, kept until the start of the query has been reported.
    unstarted: HashMap<kad::QueryId, CommandId>,
    started: HashMap<QueryId, QueryCommand>,
    /// The `step` commands, oldest first. Only the oldest one advances.
    stepping: VecDeque<StepCommand>,
}

struct QueryCommand {
    command_id: CommandId,
    /// The number of results that have yet to be emitted: one for the query, and one for each of its follow-ups.
    pending_results: u32,
}

struct StepCommand {
    command_id: CommandId,
    remaining_steps: u64,
}

impl RunningCommands {
    /// Records that a command has created a query, whose start kad reports later.
    pub(super) fn on_query_created(&mut self, id: kad::QueryId, command_id: CommandId) {
        self.unstarted.insert(id, command_id);
    }

    /// Returns whether a command has created this query. The answer is only valid until the query's start is reported.
    pub(super) fn has_created(&self, id: kad::QueryId) -> bool {
        self.unstarted.contains_key(&id)
    }

    /// Records the ID under which a query is reported, and returns what has caused the query.
    pub(super) fn on_query_started(&mut self, id: kad::QueryId, query: QueryId) -> Cause {
        let Some(command_id) = self.unstarted.remove(&id) else { return Cause::Automatic };
        self.started.insert(query, QueryCommand { command_id, pending_results: 1 });
        Cause::Command(command_id.0)
    }

    pub(super) fn has_queries(&self) -> bool {
        !self.unstarted.is_empty() || !self.started.is_empty()
    }

    /// Returns whether a command is waiting for the result of a query.
    pub(super) fn is_waiting_for(&self, query: QueryId) -> bool {
        self.started.contains_key(&query)
    }

    /// Removes the commands that wait for a query, and returns their IDs in order.
    pub(super) fn take_all(&mut self) -> Vec<CommandId> {
        let mut ids: Vec<CommandId> = self.unstarted.drain().map(|(_, command_id)| command_id).collect();
        ids.extend(self.started.drain().map(|(_, command)| command.command_id));
        ids.sort_unstable();
        ids
    }

    /// Makes the command of a query wait for the result of a follow-up. This must precede the end of the query.
    pub(super) fn expect_result(&mut self, query: QueryId) {
        if let Some(command) = self.started.get_mut(&query) {
            command.pending_results += 1;
        }
    }

    /// Emits the result of a query or of one of its follow-ups. The last of these ends the query's command.
    pub(super) fn emit_result(&mut self, ctx: &mut Context, query: QueryId, result: impl Into<Event>) {
        if let Some(command) = self.started.get_mut(&query) {
            command.pending_results -= 1;
            if command.pending_results == 0 {
                ctx.signal(CommandSignal::EndsWithResult { command_id: command.command_id, query });
                self.started.remove(&query);
            }
        }
        ctx.emit(result);
    }

    pub(super) fn on_steps_scheduled(&mut self, command_id: CommandId, steps: u64) {
        self.stepping.push_back(StepCommand { command_id, remaining_steps: steps });
    }

    /// Counts a step that is about to be reported. The oldest `step` command ends after its last step, and all of them
    /// end when no query is left.
    pub(super) fn on_step(&mut self, ctx: &mut Context, step: &Step) {
        let Some(oldest) = self.stepping.front_mut() else { return };
        oldest.remaining_steps = oldest.remaining_steps.saturating_sub(1);

        let ended_count = match oldest.remaining_steps {
            _ if step.has_finished_all_queries => self.stepping.len(),
            0 => 1,
            _ => 0,
        };
        for StepCommand { command_id, .. } in self.stepping.drain(..ended_count) {
            ctx.signal(CommandSignal::EndsWithStep { command_id });
        }
    }

    /// Ends all `step` commands without waiting for their remaining steps.
    pub(super) fn cancel_steps(&mut self, ctx: &mut Context) {
        for StepCommand { command_id, .. } in self.stepping.drain(..) {
            ctx.finish_command(command_id, CommandReply::ok("resumed before all steps were taken"));
        }
    }
}
