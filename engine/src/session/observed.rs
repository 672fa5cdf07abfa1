//! The nodes observed in this session, each with its state.

use std::{collections::VecDeque, sync::Arc};

use tokio::sync::watch;

use super::{Hub, Observed};
use crate::{
    demo::Observers,
    dht::{Event, PeerId, SessionInfo, Timestamp, Warning},
    node::Observer,
    state::State,
};

/// How many nodes keep their state. Each may take many megabytes.
pub(super) const MAX_OBSERVED: usize = 16;

pub(super) struct ObservedNodes {
    hub: Hub,
    /// Oldest first.
    visited: VecDeque<(PeerId, watch::Sender<Arc<State>>)>,
    shown: watch::Sender<watch::Receiver<Arc<State>>>,
}

impl ObservedNodes {
    pub(super) fn new(session: &SessionInfo, hub: Hub) -> (Self, Observed) {
        let (state, first) = watch::channel(Arc::new(State::new(hub.dated(session))));
        let (shown, observed) = watch::channel(first);
        hub.set_observed(session.peer, state.clone());
        (Self { hub, visited: VecDeque::from([(session.peer, state)]), shown }, observed)
    }
}

impl Observers for ObservedNodes {
    /// Selects a node, with its previous state if it was observed before.
    fn observer_of(&mut self, session: &SessionInfo) -> Box<dyn Observer> {
        let is_shown = self.visited.back().is_some_and(|(peer, _)| *peer == session.peer);
        let stopped = self.hub.stopped();
        self.visited.retain(|(peer, _)| !stopped.contains(peer)); // a node that was restarted gets a new state
        let at = self.visited.iter().position(|(peer, _)| *peer == session.peer);
        let state = match at.and_then(|at| self.visited.remove(at)) {
            Some((_, state)) => state,
            None => watch::channel(Arc::new(State::new(self.hub.dated(session)))).0,
        };
        if !is_shown {
            if let Some((_, former)) = self.visited.back() {
                let crawls = former.borrow().crawls.clone();
                state.send_modify(|state| Arc::make_mut(state).crawls.take_over(&crawls));
            }
            self.shown.send_replace(state.subscribe());
        }
        self.visited.push_back((session.peer, state.clone()));
        self.hub.set_observed(session.peer, state.clone());
        let oldest = if self.visited.len() > MAX_OBSERVED { self.visited.pop_front() } else { None };
        let forgotten = oldest.map(|(peer, _)| Warning::NodeForgotten { peer, kept: MAX_OBSERVED });
        Box::new(NodeObserver { hub: self.hub.clone(), peer: session.peer, state, forgotten })
    }

    fn now(&self) -> Timestamp {
        self.hub.now()
    }
}

/// Passes the events of a node to the hub.
struct NodeObserver {
    hub: Hub,
    peer: PeerId,
    state: watch::Sender<Arc<State>>,
    /// To be reported after the first event, which identifies the node.
    forgotten: Option<Warning>,
}

impl Observer for NodeObserver {
    fn observe(&mut self, event: Event) {
        self.hub.deliver(self.peer, &self.state, event);
        if let Some(warning) = self.forgotten.take() {
            self.hub.deliver(self.peer, &self.state, Event::Notice { warning });
        }
    }
}
