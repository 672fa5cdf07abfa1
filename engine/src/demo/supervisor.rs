//! Manages the tasks of demo nodes: starts them, sends them orders, kills them, and detects when one fails.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    sync::Arc,
};

use futures::future::{JoinAll, join_all};
use tokio::{
    sync::{mpsc, oneshot},
    task::{AbortHandle, Id, JoinError, JoinSet},
};

use super::{
    Error,
    statistics::{RunToken, StatisticsCollector},
};
use crate::{
    dht::{Multiaddr, PeerId},
    event::NodeIndex,
    node::{self, LiarSet, NodeMessage, Observer},
};

/// Limit on the orders queued for a node. It equals the limit for the whole network, because one node runs all typed
/// commands.
const ORDER_QUEUE_CAPACITY: usize = 4_096;

/// Owns the tasks of the running nodes. Dropping it aborts them.
pub(super) struct Supervisor {
    tasks: JoinSet<Result<(), node::Error>>,
    /// The index of the node that each unfinished task runs.
    node_by_task: HashMap<Id, NodeIndex>,
    running: HashMap<NodeIndex, RunningNode>,
    /// The failures that have not been reported yet.
    failures: VecDeque<NodeFailure>,
    statistics: StatisticsCollector,
    plot: LiarSet,
    /// Each node sends one message on this channel when it is ready.
    ready_tx: mpsc::UnboundedSender<()>,
    ready_rx: mpsc::UnboundedReceiver<()>,
}

struct RunningNode {
    orders: mpsc::Sender<NodeMessage>,
    task: AbortHandle,
    token: RunToken,
}

/// A node whose task ended although it was not killed.
pub(super) struct NodeFailure {
    pub(super) node_index: NodeIndex,
    /// The error or panic message, if there was one.
    pub(super) reason: Option<String>,
}

impl Supervisor {
    pub(super) fn new(statistics: StatisticsCollector, plot: LiarSet) -> Self {
        let (ready_tx, ready_rx) = mpsc::unbounded_channel();
        Self {
            tasks: JoinSet::new(),
            node_by_task: HashMap::new(),
            running: HashMap::new(),
            failures: VecDeque::new(),
            statistics,
            plot,
            ready_tx,
            ready_rx,
        }
    }

    pub(super) fn start(&mut self, node_index: NodeIndex, config: node::Config) {
        let (orders, inbox) = mpsc::channel(ORDER_QUEUE_CAPACITY);
        let token = RunToken::default();
        let sink = self.statistics.new_sink(node_index, token.clone(), self.ready_tx.clone());
        let config = node::Config { statistics: Some(sink), ..config };

        let task = self.tasks.spawn(node::run_with_liars(config, inbox, self.plot.clone()));
        self.node_by_task.insert(task.id(), node_index);
        self.running.insert(node_index, RunningNode { orders, task, token });
    }

    pub(super) fn is_running(&self, node_index: NodeIndex) -> bool {
        self.running.contains_key(&node_index)
    }

    /// Returns the indices of the nodes that have a task, which excludes sleeping nodes.
    pub(super) fn running_nodes(&self) -> impl Iterator<Item = NodeIndex> {
        self.running.keys().copied()
    }

    /// Waits until `count` more nodes are ready. Fails if any node exits in the meantime.
    pub(super) async fn wait_until_ready(&mut self, count: usize) -> Result<(), Error> {
        for _ in 0..count {
            tokio::select! {
                _ = self.ready_rx.recv() => {}
                Some(result) = self.tasks.join_next() => {
                    return match result {
                        Ok(Err(error)) => Err(error.into()),
                        Ok(Ok(())) | Err(_) => Err(Error::NodeExited),
                    };
                }
            }
        }
        Ok(())
    }

    /// Sends an order to a node. Returns `false` if the node is not running or its inbox is full.
    pub(super) fn try_send(&self, node_index: NodeIndex, order: NodeMessage) -> bool {
        self.running.get(&node_index).is_some_and(|node| node.orders.try_send(order).is_ok())
    }

    /// Sends an order that expects a response. Returns `None` if the node is not running or its inbox is full.
    pub(super) fn request<T>(
        &self,
        node_index: NodeIndex,
        make_order: impl FnOnce(oneshot::Sender<T>) -> NodeMessage,
    ) -> Option<oneshot::Receiver<T>> {
        let (response_tx, response_rx) = oneshot::channel();
        let is_sent = self.try_send(node_index, make_order(response_tx));
        is_sent.then_some(response_rx)
    }

    /// Sets a node's observer. This waits for room in the inbox, because nothing would be shown without an observer.
    pub(super) async fn set_observer(&self, node_index: NodeIndex, observer: Box<dyn Observer>) {
        if let Some(node) = self.running.get(&node_index) {
            // If the node has just exited, `next_failure` reports that.
            let _ = node.orders.send(NodeMessage::AttachObserver(observer)).await;
        }
    }

    /// Removes a node's observer and waits for confirmation, so that its events cannot mix with the next node's.
    pub(super) async fn remove_observer(&self, node_index: NodeIndex) {
        let Some(node) = self.running.get(&node_index) else { return };
        let (done_tx, done_rx) = oneshot::channel();
        if node.orders.send(NodeMessage::DetachObserver(done_tx)).await.is_ok() {
            // An error means that the node has exited, which removes the observer too.
            let _ = done_rx.await;
        }
    }

    /// Returns the peers in a node's routing table, or `None` if the node is not running or is too busy.
    pub(super) async fn routing_table(&self, node_index: NodeIndex) -> Option<Vec<PeerId>> {
        self.request(node_index, NodeMessage::ReadTable)?.await.ok()
    }

    /// Removes peers from the routing tables of all running nodes, and adds others where buckets have room.
    ///
    /// `added_for` returns the entries to add for a node index. The returned future completes when all nodes are done.
    pub(super) fn update_routing_tables(
        &self,
        removed: &Arc<HashSet<PeerId>>,
        added_for: impl Fn(NodeIndex) -> Arc<[(PeerId, Multiaddr)]>,
    ) -> JoinAll<oneshot::Receiver<Vec<PeerId>>> {
        let mut responses = Vec::new();
        for node_index in self.running_nodes() {
            let added = added_for(node_index);
            let make_order = |table| NodeMessage::EditTable { to_remove: Arc::clone(removed), to_add: added, table };
            if let Some(response) = self.request(node_index, make_order) {
                responses.push(response);
            }
        }
        join_all(responses)
    }

    /// Aborts a node's task, which closes its connections. Any statistics that it still reports are ignored.
    pub(super) async fn kill(&mut self, node_index: NodeIndex) {
        self.kill_all([node_index]).await;
    }

    /// Kills several nodes. None of them is reported as a failure, even if its task has already ended.
    pub(super) async fn kill_all(&mut self, node_indices: impl IntoIterator<Item = NodeIndex>) {
        let mut killed = Vec::new();
        for node_index in node_indices {
            if let Some(node) = self.running.remove(&node_index) {
                killed.push(node);
            }
        }
        for node in &killed {
            node.token.revoke();
            node.task.abort();
        }

        // A node's memory port is only free again once its task has ended.
        for node in killed {
            while self.node_by_task.contains_key(&node.task.id()) {
                let Some(result) = self.tasks.join_next_with_id().await else { return };
                self.on_task_finished(result);
            }
        }
    }

    /// Waits until a node exits without being killed, which only happens if something is wrong.
    pub(super) async fn next_failure(&mut self) -> NodeFailure {
        // Joining nodes also signal that they are ready, but nothing waits for those messages.
        while self.ready_rx.try_recv().is_ok() {}

        loop {
            if let Some(failure) = self.failures.pop_front() {
                return failure;
            }
            match self.tasks.join_next_with_id().await {
                Some(result) => self.on_task_finished(result),
                None => std::future::pending().await,
            }
        }
    }

    /// Forgets a finished task, and queues a failure if its node should still be running.
    fn on_task_finished(&mut self, result: Result<(Id, Result<(), node::Error>), JoinError>) {
        let (task_id, reason) = match result {
            Ok((task_id, Ok(()))) => (task_id, None),
            Ok((task_id, Err(error))) => (task_id, Some(error.to_string())),
            Err(error) => (error.id(), Some(error.to_string())),
        };

        let Some(node_index) = self.node_by_task.remove(&task_id) else { return };
        if self.running.get(&node_index).is_some_and(|node| node.task.id() == task_id) {
            self.running.remove(&node_index);
            self.failures.push_back(NodeFailure { node_index, reason });
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{sync::watch, time::Instant};

    use super::*;
    use crate::{demo::statistics::ClockReading, dht::Timestamp, node::link::Paths, state::DemoNetwork};

    #[tokio::test]
    async fn set_observer_waits_for_inbox_capacity() {
        let (demo, _) = watch::channel(DemoNetwork::new(1));
        let (events_tx, _) = mpsc::unbounded_channel();
        let clock = ClockReading { instant: Instant::now(), timestamp: Timestamp::default() };
        let statistics =
            StatisticsCollector::new(demo, events_tx, mpsc::unbounded_channel().0, 1, Paths::new(0), clock);
        let mut supervisor = Supervisor::new(statistics, LiarSet::default());
        let (orders, mut inbox) = mpsc::channel(1);
        let task = tokio::spawn(std::future::pending::<()>()).abort_handle();
        supervisor.running.insert(NodeIndex::FIRST, RunningNode { orders, task, token: RunToken::default() });

        // The first order fills the inbox.
        supervisor.set_observer(NodeIndex::FIRST, Box::new(|_| {})).await;
        let (first, ()) = tokio::join!(inbox.recv(), supervisor.set_observer(NodeIndex::FIRST, Box::new(|_| {})));

        assert!(matches!(first, Some(NodeMessage::AttachObserver(_))), "the first order was lost");
        assert!(matches!(inbox.try_recv(), Ok(NodeMessage::AttachObserver(_))), "the second order was lost");
    }
}
