//! The interface through which a node reports what it does.

use crate::{
    dht::QueryId,
    event::{CommandId, Event},
};

/// Receives a node's events. A closure can serve as an observer that ignores signals.
pub trait Observer: Send {
    /// Handles an event. The node's event loop is blocked until this returns.
    fn observe(&mut self, event: Event);

    /// Handles a signal. An observer that wraps another one must forward it before any later event.
    fn on_signal(&mut self, signal: CommandSignal);
}

impl<F: FnMut(Event) + Send> Observer for F {
    fn observe(&mut self, event: Event) {
        self(event);
    }

    fn on_signal(&mut self, _: CommandSignal) {}
}

/// Progress of a command that its events do not reveal. Signals are never recorded and do not change the state.
///
/// A command ends either with [`Event::CommandFinished`] or with a signal. The end is signaled before the command's
/// last event, because the recorded line of that event includes the ID of the command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommandSignal {
    /// The command has started a preliminary query, which is reported as automatic.
    Started { command_id: CommandId },
    /// The command ends with the next result of `query`, which is either its own end or that of a follow-up.
    EndsWithResult { command_id: CommandId, query: QueryId },
    /// The `step` command ends with the next [`Event::Stepped`].
    EndsWithStep { command_id: CommandId },
}
