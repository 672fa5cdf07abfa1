//! Tracks the nodes that were observed in this session, each with its state.

use std::{collections::VecDeque, sync::Arc};

use tokio::sync::watch;

use super::Hub;
use crate::{
    demo::ObserverFactory,
    dht::{PeerId, SessionInfo, Timestamp},
    event::{Event, Warning},
    node::{CommandSignal, Observer},
    state::State,
};

/// Limit on the nodes whose state is retained. Each state may take many megabytes.
pub(crate) const MAX_OBSERVED: usize = 16;

/// A receiver of one node's state.
pub type StateReceiver = watch::Receiver<Arc<State>>;

/// The state of the observed node, which `be` replaces with that of another.
#[derive(Clone, Debug)]
pub struct ObservedState {
    selected: watch::Receiver<StateReceiver>,
}

impl ObservedState {
    pub fn new(selected: watch::Receiver<StateReceiver>) -> Self {
        Self { selected }
    }

    /// Returns a receiver for the node that is observed now. It stays with that node after `be`.
    pub fn current(&self) -> StateReceiver {
        self.selected.borrow().clone()
    }

    /// Passes the state of the observed node to `read`.
    pub fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        // Cloning the receiver releases the lock on the selection before the one on the state is taken.
        let receiver = self.current();
        let state = receiver.borrow();
        read(&state)
    }

    /// Waits until another node is selected, and returns its receiver. Returns `None` if the session has ended.
    pub async fn next_selected(&mut self) -> Option<StateReceiver> {
        self.selected.changed().await.ok()?;
        Some(self.selected.borrow_and_update().clone())
    }
}

pub(super) struct ObservedNodes {
    hub: Hub,
    /// The nodes in the order in which they were last selected. The last one is being observed.
    visited: VecDeque<VisitedNode>,
    /// Publishes the state channel of the observed node.
    selected_tx: watch::Sender<StateReceiver>,
}

struct VisitedNode {
    peer: PeerId,
    state: watch::Sender<Arc<State>>,
}

impl ObservedNodes {
    pub(super) fn new(session: &SessionInfo, hub: Hub) -> (Self, ObservedState) {
        let (state, state_rx) = watch::channel(Arc::new(hub.new_state(session)));
        let (selected_tx, observed) = watch::channel(state_rx);
        hub.set_observed(session.peer, state.clone());

        let visited = VecDeque::from([VisitedNode { peer: session.peer, state }]);
        (Self { hub, visited, selected_tx }, ObservedState::new(observed))
    }

    /// Removes and returns the retained state of a node, or creates an empty one.
    fn take_state(&mut self, session: &SessionInfo) -> watch::Sender<Arc<State>> {
        if let Some(index) = self.visited.iter().position(|node| node.peer == session.peer)
            && let Some(node) = self.visited.remove(index)
        {
            return node.state;
        }
        watch::Sender::new(Arc::new(self.hub.new_state(session)))
    }

    /// Drops the oldest state if there are too many, and returns a warning about it.
    fn evict_oldest(&mut self) -> Option<Warning> {
        if self.visited.len() <= MAX_OBSERVED {
            return None;
        }
        let oldest = self.visited.pop_front()?;
        Some(Warning::NodeForgotten { name: self.hub.node_name(&oldest.peer), kept: MAX_OBSERVED })
    }
}

impl ObserverFactory for ObservedNodes {
    /// Selects a node, and restores its state if it was observed before.
    fn observer_of(&mut self, session: &SessionInfo) -> Box<dyn Observer> {
        let peer = session.peer;
        let is_selected = self.visited.back().is_some_and(|node| node.peer == peer);

        // A node that was restarted gets a new state.
        let stopped = self.hub.take_stopped_nodes();
        self.visited.retain(|node| !stopped.contains(&node.peer));

        let state = self.take_state(session);
        if !is_selected {
            if let Some(previous) = self.visited.back() {
                let previous = Arc::clone(&previous.state.borrow());
                state.send_modify(|state| Arc::make_mut(state).catch_up(&previous));
            }
            self.selected_tx.send_replace(state.subscribe());
        }
        self.visited.push_back(VisitedNode { peer, state: state.clone() });
        self.hub.set_observed(peer, state.clone());

        let pending_warning = self.evict_oldest();
        Box::new(NodeObserver { hub: self.hub.clone(), peer, state, pending_warning })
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
    /// A warning to emit after the first event, which has to be the one that identifies the node.
    pending_warning: Option<Warning>,
}

impl Observer for NodeObserver {
    fn observe(&mut self, event: Event) {
        self.hub.deliver(self.peer, &self.state, event);
        if let Some(warning) = self.pending_warning.take() {
            self.hub.deliver(self.peer, &self.state, Event::Notice { warning });
        }
    }

    fn on_signal(&mut self, signal: CommandSignal) {
        self.hub.on_signal(signal);
    }
}
