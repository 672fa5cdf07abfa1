//! The `pause`, `step` and `resume` commands.

use super::Queries;
use crate::{
    event::{CommandId, CommandReply, Event},
    node::{
        context::{Context, Handled},
        kademlia::Step,
    },
};

impl Queries {
    pub(in crate::node) fn step(&mut self, ctx: &mut Context, command_id: CommandId, steps: u64) -> Handled {
        if !ctx.kademlia().is_paused() {
            return CommandReply::failed("not paused: run `pause` first, then `step` to advance").into();
        }
        if ctx.kademlia().running_query_count() == 0 {
            let text = "no query is running; start one (e.g. `get greeting`), then run `step`";
            return CommandReply::failed(text).into();
        }
        ctx.kademlia_mut().schedule_steps(steps);
        self.commands.on_steps_scheduled(command_id, steps);
        Handled::Running
    }

    /// Reports a step that the paused queries have taken.
    pub(in crate::node) fn on_stepped(&mut self, ctx: &mut Context, step: Step) {
        self.commands.on_step(ctx, &step);
        ctx.emit(Event::Stepped { step: step.number, queried_peers: step.contacted });
    }

    pub(in crate::node) fn resume(&mut self, ctx: &mut Context) -> CommandReply {
        if !ctx.kademlia().is_paused() {
            return CommandReply::failed("not paused");
        }
        ctx.kademlia_mut().resume();
        ctx.emit(Event::Resumed);
        self.commands.cancel_steps(ctx);
        let text = "resumed: this node's queries are running again";
        CommandReply::ok(text)
    }
}

pub(in crate::node) fn pause(ctx: &mut Context) -> CommandReply {
    if ctx.kademlia().is_paused() {
        return CommandReply::failed("already paused: use `step` to advance or `resume` to continue");
    }
    ctx.kademlia_mut().pause();
    ctx.emit(Event::Paused);
    let text = "paused: this node's queries are on hold, but it still responds to other peers";
    CommandReply::ok(text)
}
