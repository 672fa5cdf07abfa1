//! Inspects a node other than the observed one, by requesting a snapshot once per second while its page is open. The
//! requests do not affect the node.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::oneshot,
    time::{Instant, sleep_until},
};

use super::Network;
use crate::{
    dht::PeerId,
    event::{Event, NodeIndex},
    node::NodeMessage,
    state::State,
};

const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct InspectedNode {
    /// The index of the node, or `None` if no node is being inspected.
    pub(super) node_index: Option<NodeIndex>,
    next_request_at: Instant,
    pending_snapshot: Option<oneshot::Receiver<Vec<Event>>>,
    /// The state that all snapshots so far were applied to. A difference between two snapshots shows up as a change.
    state: Option<State>,
}

pub(super) enum InspectionEvent {
    /// It is time to request the next snapshot.
    RequestDue,
    /// A request has completed. The snapshot is `None` if the node has stopped.
    Snapshot(Option<Vec<Event>>),
}

impl InspectedNode {
    pub(super) fn new(node_index: Option<NodeIndex>) -> Self {
        Self { node_index, next_request_at: Instant::now(), pending_snapshot: None, state: None }
    }

    /// Waits until a snapshot is due or has arrived. Never completes if no node is being inspected.
    pub(super) async fn next_event(&mut self) -> InspectionEvent {
        if let Some(snapshot) = &mut self.pending_snapshot {
            return InspectionEvent::Snapshot(snapshot.await.ok());
        }
        if self.node_index.is_none() {
            return std::future::pending().await;
        }
        sleep_until(self.next_request_at).await;
        InspectionEvent::RequestDue
    }
}

impl Network {
    /// Starts to inspect a node, or stops inspecting if `peer` is `None`. Sybils cannot be inspected.
    pub(super) fn inspect(&mut self, peer: Option<PeerId>) {
        let node_index =
            peer.and_then(|peer| self.demo.borrow().index_of(&peer)).filter(|index| !self.is_sybil(*index));
        if let Some(node_index) = node_index {
            self.wake(node_index);
        }
        self.inspected = InspectedNode::new(node_index);
        self.publish_inspected_state(None);
    }

    /// Requests a snapshot, or publishes the one that has arrived. The network keeps running in between.
    pub(super) fn on_inspection_event(&mut self, event: InspectionEvent) {
        let Some(node_index) = self.inspected.node_index else { return };
        match event {
            InspectionEvent::RequestDue => self.request_snapshot(node_index),
            InspectionEvent::Snapshot(snapshot) => self.on_snapshot(node_index, snapshot),
        }
    }

    fn request_snapshot(&mut self, node_index: NodeIndex) {
        self.inspected.next_request_at = Instant::now() + SNAPSHOT_INTERVAL;
        self.inspected.pending_snapshot = self.supervisor.request(node_index, NodeMessage::Snapshot);
        if self.inspected.pending_snapshot.is_none() {
            self.publish_inspected_state(None);
        }
    }

    fn on_snapshot(&mut self, node_index: NodeIndex, snapshot: Option<Vec<Event>>) {
        self.inspected.pending_snapshot = None;
        let now = self.observers.now();
        let session = self.plan.node_config(node_index).session_info();
        let state = self.inspected.state.get_or_insert_with(|| State::new(session));
        state.id_bits = self.demo.borrow().id_bits();

        let Some(events) = snapshot else {
            self.publish_inspected_state(None);
            return;
        };
        for event in &events {
            state.apply(event, now);
        }
        let state = Arc::new(state.clone());
        self.publish_inspected_state(Some(state));
    }

    fn publish_inspected_state(&mut self, state: Option<Arc<State>>) {
        self.demo.send_if_modified(|demo| {
            let is_modified = state.is_some() || demo.inspected_state.is_some();
            demo.inspected_state = state;
            is_modified
        });
    }
}
