//! The `pause`, `step` and `resume` commands.

use super::Queries;
use crate::{
    event::{CommandId, CommandReply, Event},
    node::{context::Context, kademlia::Step},
};

impl Queries {
    pub(in crate::node) fn step(&mut self, ctx: &mut Context, command_id: CommandId, steps: u64) {
        if !ctx.kademlia().is_paused() {
            ctx.finish_command(
                command_id,
                CommandReply::failed("not paused: run `pause` first, then `step` to advance"),
            );
            return;
        }
        if ctx.kademlia().running_query_count() == 0 {
            let text = "no query is running; start one (e.g. `get greeting`), then run `step`";
            ctx.finish_command(command_id, CommandReply::failed(text));
            return;
        }
        ctx.kademlia_mut().schedule_steps(steps);
        self.commands.on_steps_scheduled(command_id, steps);
    }

    /// Reports a step that the paused queries have taken.
    pub(in crate::node) fn on_stepped(&mut self, ctx: &mut Context, step: Step) {
        self.commands.on_step(ctx, &step);
        ctx.emit(Event::Stepped { step: step.number, queried_peers: step.contacted });
    }

    pub(in crate::node) fn resume(&mut self, ctx: &mut Context, command_id: CommandId) {
        if !ctx.kademlia().is_paused() {
            ctx.finish_command(command_id, CommandReply::failed("not paused"));
            return;
        }
        ctx.kademlia_mut().resume();
        ctx.emit(Event::Resumed);
        self.commands.cancel_steps(ctx);
        let text = "resumed: this node's queries are running again";
        ctx.finish_command(command_id, CommandReply::ok(text));
    }
}

pub(in crate::node) fn pause(ctx: &mut Context, command_id: CommandId) {
    if ctx.kademlia().is_paused() {
        ctx.finish_command(
            command_id,
            CommandReply::failed("already paused: use `step` to advance or `resume` to continue"),
        );
        return;
    }
    ctx.kademlia_mut().pause();
    ctx.emit(Event::Paused);
    let text = "paused: this node's queries are on hold, but it still responds to other peers";
    ctx.finish_command(command_id, CommandReply::ok(text));
}
