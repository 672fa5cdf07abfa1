//! Says what a `dial` has done to the homes of a confined node.

use crate::{
    dht::PeerId,
    event::{CommandReply, Warning},
    node::{context::Context, home::AddedHome},
};

pub(in crate::node) fn warn_of_added_home(ctx: &mut Context, AddedHome { subnet, replaced }: AddedHome) -> Warning {
    let replaced = replaced.map(|subnet| subnet.to_string());
    Warning::HomeAdded { subnet: subnet.to_string(), value_count: ctx.value_count(), replaced }
}

/// Extends the result of a `dial` that has reached a peer away from home.
pub(super) fn explain_homes(ctx: &mut Context, peer: PeerId, mut answer: CommandReply) -> CommandReply {
    let Some(gate) = ctx.gate.clone() else { return answer };
    let added = gate.lock().take_added();
    for home in added {
        answer.text += format!(". {}", warn_of_added_home(ctx, home));
    }
    if let Some(subnet) = gate.lock().foreign_subnet_of(&peer) {
        answer.text += format!(
            ". {subnet} is still no home: only a `dial` of a server that this node has not met shares its values there"
        );
    }
    answer
}
