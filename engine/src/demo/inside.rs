//! The state of a node that is not observed, requested once per second while its page is open. The requests do not
//! affect the node.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::oneshot,
    time::{Instant, sleep_until},
};

use super::Network;
use crate::{
    dht::{Event, PeerId},
    node::NodeOrder,
    state::State,
};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The inspected node, when it is asked next, and its pending snapshot.
pub(super) struct InspectedNode {
    pub(super) number: Option<usize>,
    due: Instant,
    report: Option<oneshot::Receiver<Vec<Event>>>,
    /// Its state so far: differences between snapshots have happened in between.
    state: Option<State>,
}

pub(super) enum Inside {
    /// The next snapshot is due.
    Due,
    /// A snapshot arrived; none if the node has ended.
    Reported(Option<Vec<Event>>),
}

impl InspectedNode {
    pub(super) fn nobody() -> Self {
        Self { number: None, due: Instant::now(), report: None, state: None }
    }

    /// Waits until a snapshot is due or has arrived; pends forever if no node is inspected.
    pub(super) async fn next(&mut self) -> Inside {
        match (&mut self.report, self.number) {
            (Some(report), _) => Inside::Reported(report.await.ok()),
            (None, Some(_)) => {
                sleep_until(self.due).await;
                Inside::Due
            }
            (None, None) => std::future::pending().await,
        }
    }
}

impl Network {
    /// Starts to inspect a node, or stops.
    pub(super) fn look_into(&mut self, peer: Option<PeerId>) {
        let number = peer.and_then(|peer| self.demo.borrow().number(&peer)).filter(|number| !self.is_sybil(*number));
        if let Some(number) = number {
            self.rouse(number);
        }
        self.looked_into = InspectedNode { number, ..InspectedNode::nobody() };
        self.shows_inside(None);
    }

    /// Requests a snapshot, or shows the one that arrived. Nothing blocks in between.
    pub(super) fn on_inside(&mut self, inside: Inside) {
        let Some(number) = self.looked_into.number else { return };
        match inside {
            Inside::Due => {
                self.looked_into.due = Instant::now() + REPORT_INTERVAL;
                self.looked_into.report = self.supervisor.ask(number, NodeOrder::Describe);
                if self.looked_into.report.is_none() {
                    self.shows_inside(None);
                }
            }
            Inside::Reported(report) => {
                self.looked_into.report = None;
                let now = self.observers.now();
                let session = self.plan.alone(number).session();
                let state = self.looked_into.state.get_or_insert_with(|| State::new(session));
                for event in report.iter().flatten() {
                    state.apply(event, now);
                }
                let state = report.map(|_| Arc::new(state.clone()));
                self.shows_inside(state);
            }
        }
    }

    fn shows_inside(&mut self, state: Option<Arc<State>>) {
        self.demo.send_if_modified(|demo| {
            let differs = state.is_some() || demo.inside.is_some();
            demo.inside = state;
            differs
        });
    }
}
