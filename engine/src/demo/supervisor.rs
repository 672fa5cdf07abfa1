//! The nodes' tasks: starts them, sends them orders, kills them, and notices when one ends by itself.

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
    statistics::{Span, Statistics},
};
use crate::{
    dht::{Multiaddr, PeerId},
    node::{self, NodeOrder, Observer, Plot},
};

/// The most orders that wait for a node: as many as for the whole network, because one node runs all typed commands.
const INBOX: usize = 4_096;

/// The running nodes. They end when this is dropped.
pub(super) struct Supervisor {
    tasks: JoinSet<Result<(), node::Error>>,
    numbers: HashMap<Id, usize>,
    living: HashMap<usize, RunningNode>,
    /// Nodes that ended by themselves and have not been reported, with the reason.
    lost: VecDeque<(usize, Option<String>)>,
    statistics: Statistics,
    plot: Plot,
    started: mpsc::UnboundedSender<()>,
    starts: mpsc::UnboundedReceiver<()>,
}

struct RunningNode {
    orders: mpsc::Sender<NodeOrder>,
    task: AbortHandle,
    span: Span,
}

impl Supervisor {
    pub(super) fn new(statistics: Statistics, plot: Plot) -> Self {
        let (started, starts) = mpsc::unbounded_channel();
        let (tasks, numbers, living, lost) = Default::default();
        Self { tasks, numbers, living, lost, statistics, plot, started, starts }
    }

    pub(super) fn start(&mut self, number: usize, config: node::Config) {
        let (orders, inbox) = mpsc::channel(INBOX);
        let span = Span::default();
        let statistics = self.statistics.statistics(number, span.clone(), self.started.clone());
        let config = node::Config { statistics: Some(statistics), ..config };
        let task = self.tasks.spawn(node::run_with_plot(config, inbox, self.plot.clone()));
        self.numbers.insert(task.id(), number);
        self.living.insert(number, RunningNode { orders, task, span });
    }

    pub(super) fn runs(&self, number: usize) -> bool {
        self.living.contains_key(&number)
    }

    /// Returns the numbers of the nodes that run.
    pub(super) fn running(&self) -> impl Iterator<Item = usize> {
        self.living.keys().copied()
    }

    /// Waits until `count` more nodes are ready.
    pub(super) async fn ready(&mut self, count: usize) -> Result<(), Error> {
        for _ in 0..count {
            tokio::select! {
                _started = self.starts.recv() => {}
                Some(ended) = self.tasks.join_next() => {
                    return Err(if let Ok(Err(error)) = ended { error.into() } else { Error::Lost });
                }
            }
        }
        Ok(())
    }

    /// Sends an order to a node, if it runs and its inbox has capacity.
    pub(super) fn tell(&self, number: usize, order: NodeOrder) -> bool {
        self.living.get(&number).is_some_and(|node| node.orders.try_send(order).is_ok())
    }

    /// Sets a node's observer. This waits for capacity in the inbox, because without an observer nothing would be
    /// shown.
    pub(super) async fn observe(&self, number: usize, observer: Box<dyn Observer>) {
        if let Some(node) = self.living.get(&number) {
            let _ = node.orders.send(NodeOrder::Observe(observer)).await; // a node that just ended is reported anyway
        }
    }

    /// Removes a node's observer, and waits until that is done: later events would mix with the next node's.
    pub(super) async fn unobserve(&self, number: usize) {
        let Some(node) = self.living.get(&number) else { return };
        let (left, has_left) = oneshot::channel();
        if node.orders.send(NodeOrder::Unobserve(left)).await.is_ok() {
            let _ = has_left.await; // the end of its task also answers this
        }
    }

    /// Returns the peers in a node's routing table; none if the node does not run, or is too busy.
    pub(super) async fn table(&self, number: usize) -> Option<Vec<PeerId>> {
        self.ask(number, NodeOrder::ReadTable)?.await.ok()
    }

    /// Removes peers from the routing tables of all nodes that run, and adds others where buckets have room. `with` returns
    /// them for the number of a node. Wait for the answers: then it is done.
    pub(super) fn reroute(
        &self,
        without: &Arc<HashSet<PeerId>>,
        with: impl Fn(usize) -> Arc<[(PeerId, Multiaddr)]>,
    ) -> JoinAll<oneshot::Receiver<Vec<PeerId>>> {
        let ask = |number| {
            let (without, with) = (Arc::clone(without), with(number));
            self.ask(number, |table| NodeOrder::Reroute { without, with, table })
        };
        join_all(self.running().filter_map(ask))
    }

    /// Sends an order that has an answer; none if the node does not run, or its inbox is full.
    pub(super) fn ask<T>(
        &self,
        number: usize,
        order: impl FnOnce(oneshot::Sender<T>) -> NodeOrder,
    ) -> Option<oneshot::Receiver<T>> {
        let (tell, told) = oneshot::channel();
        self.tell(number, order(tell)).then_some(told)
    }

    /// Ends a node at once: its later statistics are ignored, and its connections are closed.
    pub(super) async fn kill(&mut self, number: usize) {
        self.kill_all([number]).await;
    }

    /// Does the same with several nodes. None of them counts as ended by itself.
    pub(super) async fn kill_all(&mut self, numbers: impl IntoIterator<Item = usize>) {
        let killed: Vec<_> = numbers.into_iter().filter_map(|number| self.living.remove(&number)).collect();
        for node in &killed {
            node.span.end();
            node.task.abort();
        }
        for node in killed {
            // its memory port is free again when its task has ended
            while self.numbers.contains_key(&node.task.id()) {
                let Some(ended) = self.tasks.join_next_with_id().await else { return };
                self.note_end(ended);
            }
        }
    }

    /// Waits until a node ends by itself, which happens only if something is wrong. Returns its number, and the reason.
    pub(super) async fn ended(&mut self) -> (usize, Option<String>) {
        while self.starts.try_recv().is_ok() {} // joining nodes signal their start too, but nothing waits for it
        loop {
            if let Some(lost) = self.lost.pop_front() {
                return lost;
            }
            match self.tasks.join_next_with_id().await {
                Some(ended) => self.note_end(ended),
                None => std::future::pending().await,
            }
        }
    }

    /// Notes a finished task, with the reason if it ended by itself.
    fn note_end(&mut self, ended: Result<(Id, Result<(), node::Error>), JoinError>) {
        let (id, reason) = match ended {
            Ok((id, Ok(()))) => (id, None),
            Ok((id, Err(error))) => (id, Some(error.to_string())),
            Err(error) => (error.id(), Some(error.to_string())),
        };
        if let Some(number) = self.numbers.remove(&id)
            && self.living.get(&number).is_some_and(|node| node.task.id() == id)
        {
            self.living.remove(&number);
            self.lost.push_back((number, reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;

    use super::*;
    use crate::{node::link::Paths, state::DemoNetwork};

    #[tokio::test]
    async fn observing_waits_for_inbox_capacity() {
        let demo = watch::channel(DemoNetwork::of(1)).0;
        let mut supervisor =
            Supervisor::new(Statistics::new(demo, mpsc::unbounded_channel().0, Paths::new(0)), Plot::default());
        let (orders, mut inbox) = mpsc::channel(1);
        let task = tokio::spawn(std::future::pending::<()>()).abort_handle();
        supervisor.living.insert(0, RunningNode { orders, task, span: Span::default() });
        supervisor.observe(0, Box::new(|_| {})).await;
        let (first, ()) = tokio::join!(inbox.recv(), supervisor.observe(0, Box::new(|_| {})));
        assert!(
            matches!((first, inbox.try_recv()), (Some(NodeOrder::Observe(_)), Ok(NodeOrder::Observe(_)))),
            "no order is lost"
        );
    }
}
