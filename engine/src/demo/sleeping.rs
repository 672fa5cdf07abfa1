//! Lets the nodes of a settled network sleep until they are needed.
//!
//! Nothing happens at a node that no other node contacts, and its key and routing table follow from the seed. Such a
//! node therefore counts as running, but its task only starts when it is dialed, selected or inspected. Once it is
//! idle, it goes back to sleep and retains only what it has learned.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::mpsc,
    task::yield_now,
    time::{Instant, sleep_until},
};
use tracing::info;

use super::{
    Error, Network, SettledTables,
    attack::apply_roles_to_table,
    keys,
    memory::{self, Footprint},
    parallel::map_in_parallel,
};
use crate::{
    dht::{Multiaddr, PeerId},
    event::{Event, NodeIndex, StartedNodes, Warning},
    node::{self, NodeMessage, SavedState, log_target},
    state::demo::{DemoNode, LifecycleState, NodeRole},
};

/// The number of peer IDs that are derived at a time. Between batches, the screen can be redrawn to show progress.
const KEY_BATCH_SIZE: usize = 8 * 1024;
/// The number of nodes for which memory must be free. After each check, half as many may wake before the next one.
const MEMORY_HEADROOM_NODES: usize = 32;
/// How often to look for idle nodes. A node falls asleep if it is idle at two consecutive checks.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The state that is needed to wake nodes and to put them back to sleep.
pub(super) struct SleepState {
    /// The routing tables of nodes that have learned nothing since the network started.
    initial_tables: SettledTables,
    network_start: Instant,
    /// The saved state of each node that has run before.
    saved: HashMap<NodeIndex, SavedNode>,
    /// Receives the indices of sleeping nodes that are dialed.
    dialed_rx: mpsc::UnboundedReceiver<NodeIndex>,
    /// The dialed nodes that are waiting for free memory.
    pending_wakeups: Vec<NodeIndex>,
    /// How many nodes may wake before free memory is checked again.
    wakeup_budget: usize,
    /// The nodes that the user has selected. They never sleep, because their queries are still shown.
    pinned: HashSet<NodeIndex>,
    /// The nodes that were idle at the last check.
    idle: HashSet<NodeIndex>,
    next_idle_check: Instant,
}

/// What a node retains while it sleeps.
#[derive(Default)]
struct SavedNode {
    node_state: SavedState,
    /// The routing table, or `None` if it is still the initial one.
    table: Option<SavedTable>,
}

/// A routing table in compact form.
struct SavedTable {
    /// The indices of the demo nodes in the table.
    nodes: Box<[u32]>,
    /// The peers from outside the demo network.
    guests: Vec<(PeerId, Multiaddr)>,
}

pub(super) enum SleepEvent {
    /// The sleeping node with this index was dialed.
    Dialed(NodeIndex),
    IdleCheckDue,
}

impl SleepState {
    /// Creates the state of a network in which no node sleeps.
    pub(super) fn disabled() -> Self {
        let (_, dialed_rx) = mpsc::unbounded_channel();
        Self::new(SettledTables::new(Vec::new(), 0), dialed_rx)
    }

    fn new(initial_tables: SettledTables, dialed_rx: mpsc::UnboundedReceiver<NodeIndex>) -> Self {
        let now = Instant::now();
        Self {
            initial_tables,
            network_start: now,
            saved: HashMap::new(),
            dialed_rx,
            pending_wakeups: Vec::new(),
            wakeup_budget: 0,
            pinned: HashSet::new(),
            idle: HashSet::new(),
            next_idle_check: now + IDLE_CHECK_INTERVAL,
        }
    }

    fn is_enabled(&self) -> bool {
        self.initial_tables.node_count() > 0
    }

    /// Prevents a node from falling asleep from now on.
    pub(super) fn keep_awake(&mut self, node_index: NodeIndex) {
        self.pinned.insert(node_index);
    }

    /// Replaces the routing tables that nodes wake up with, including the saved ones.
    pub(super) fn replace_tables(&mut self, tables: SettledTables) {
        if !self.is_enabled() {
            return;
        }
        self.initial_tables = tables;
        for saved in self.saved.values_mut() {
            saved.table = None;
        }
    }

    /// Waits until a sleeping node is dialed or an idle check is due. Never completes if sleeping is disabled.
    pub(super) async fn next_event(&mut self) -> SleepEvent {
        let is_enabled = self.is_enabled();
        tokio::select! {
            Some(node_index) = self.dialed_rx.recv() => SleepEvent::Dialed(node_index),
            () = sleep_until(self.next_idle_check), if is_enabled => SleepEvent::IdleCheckDue,
            else => std::future::pending().await,
        }
    }

    /// Returns whether there is enough memory to wake another node, and if so, counts that node.
    fn try_reserve_memory(&mut self) -> bool {
        if self.wakeup_budget > 0 {
            self.wakeup_budget -= 1;
            return true;
        }
        if memory::check_available(MEMORY_HEADROOM_NODES, Footprint::Settled, usize::MAX).is_err() {
            return false;
        }
        self.wakeup_budget = MEMORY_HEADROOM_NODES / 2;
        true
    }
}

impl Network {
    /// Adds all nodes asleep, with full routing tables, and wakes n0.
    pub(super) async fn build_asleep(&mut self, node_count: usize) -> Result<(), Error> {
        memory::check_available(node_count, Footprint::Asleep, usize::MAX).map_err(Error::TooLarge)?;
        let seed = self.plan.config.seed;

        for batch_start in (0..node_count).step_by(KEY_BATCH_SIZE) {
            let batch_end = (batch_start + KEY_BATCH_SIZE).min(node_count);
            let nodes = map_in_parallel(batch_start..batch_end, |chunk| {
                keys::peer_ids(seed, chunk).map(DemoNode::new).collect()
            });
            self.plan.add_peers(nodes.iter().map(|node| node.peer));
            self.demo.send_modify(|demo| {
                demo.extend(nodes);
                // `build` counts n0 last.
                demo.started_count = batch_end - 1;
            });
            yield_now().await;
        }

        let positions = self.demo.borrow().nodes.iter().map(|node| node.position).collect();
        let (dialed_tx, dialed_rx) = mpsc::unbounded_channel();
        self.plan.paths.enable_sleep(self.plan.memory_ports(), dialed_tx);
        self.sleep = SleepState::new(SettledTables::new(positions, seed), dialed_rx);

        let table_sizes = self.sleep.initial_tables.sizes(self.plan.config.node.k);
        self.set_latency(self.plan.config.latency);
        self.demo.send_modify(|demo| {
            for (node_index, size) in NodeIndex::range(0..node_count).zip(table_sizes) {
                demo.nodes[node_index].table_size = size;
                demo.set_state(node_index, LifecycleState::Running);
            }
        });
        let peers = NodeIndex::range(0..node_count).map(|node_index| self.plan.peer(node_index)).collect();
        self.observed.emit(Event::NetworkStarted(Arc::new(StartedNodes { first: NodeIndex::FIRST, peers })));

        self.wake(NodeIndex::FIRST);
        self.supervisor.wait_until_ready(1).await
    }

    /// Handles the event, then wakes as many of the dialed nodes as memory allows.
    pub(super) async fn on_sleep_event(&mut self, event: SleepEvent) {
        let has_warned = !self.sleep.pending_wakeups.is_empty();
        match event {
            SleepEvent::Dialed(node_index) => self.sleep.pending_wakeups.push(node_index),
            SleepEvent::IdleCheckDue => self.put_idle_nodes_to_sleep().await,
        }

        while let Some(&node_index) = self.sleep.pending_wakeups.last() {
            if !self.sleep.try_reserve_memory() {
                if !has_warned {
                    self.emit(Event::Notice { warning: Warning::LowMemory });
                }
                return;
            }
            self.sleep.pending_wakeups.pop();
            self.wake(node_index);
        }
    }

    /// Starts a node's task if the node is asleep.
    pub(super) fn wake(&mut self, node_index: NodeIndex) {
        if self.supervisor.is_running(node_index) {
            return;
        }

        let is_alive =
            self.demo.borrow().nodes.get(node_index).is_some_and(|node| node.state == LifecycleState::Running);
        let has_table =
            self.sleep.saved.contains_key(&node_index) || node_index.0 < self.sleep.initial_tables.node_count();
        if !is_alive || !has_table {
            // Nothing listens on the node's port, so waiting dials are refused.
            self.plan.paths.admit_dials(node_index);
            return;
        }

        let node_state = match self.sleep.saved.get_mut(&node_index) {
            Some(saved) => std::mem::take(&mut saved.node_state),
            None => SavedState { started_at: self.sleep.network_start, ..SavedState::default() },
        };
        info!(target: log_target::DEMO, node = %self.plan.peer(node_index), "waking {node_index}");
        let table = self.restore_table(node_index);
        let config = node::Config {
            initial_table: Some(table),
            saved_state: Some(node_state),
            ..self.plan.node_config(node_index)
        };
        self.start_node(node_index, config);
    }

    /// Returns the routing table that a node wakes up with.
    fn restore_table(&self, node_index: NodeIndex) -> Vec<(PeerId, Multiaddr)> {
        let k = self.plan.config.node.k;
        let saved_table = self.sleep.saved.get(&node_index).and_then(|saved| saved.table.as_ref());

        let mut nodes: Vec<NodeIndex> = match saved_table {
            Some(table) => table.nodes.iter().map(|other| NodeIndex(*other as usize)).collect(),
            None => self.sleep.initial_tables.entries(node_index, k).collect(),
        };
        apply_roles_to_table(&self.demo.borrow(), node_index, k, &mut nodes);

        let mut entries: Vec<_> = nodes.into_iter().map(|other| self.plan.table_entry(other)).collect();
        if let Some(table) = saved_table {
            entries.extend_from_slice(&table.guests);
        }
        entries
    }

    /// Puts the nodes to sleep that are idle now and were also idle at the previous check.
    async fn put_idle_nodes_to_sleep(&mut self) {
        self.sleep.next_idle_check = Instant::now() + IDLE_CHECK_INTERVAL;
        let idle = self.idle_nodes();

        let mut requests = Vec::new();
        for &node_index in &idle {
            if self.sleep.idle.contains(&node_index) && self.plan.paths.try_hold_dials(node_index) {
                requests.push((node_index, self.supervisor.request(node_index, NodeMessage::Sleep)));
            }
        }
        self.sleep.idle = idle;

        let mut asleep = Vec::new();
        for (node_index, response) in requests {
            let node_state = match response {
                Some(response) => response.await.ok().flatten(),
                None => None,
            };
            match node_state {
                Some(node_state) => asleep.push((node_index, node_state)),
                None => self.plan.paths.admit_dials(node_index),
            }
        }

        // These tasks are already exiting. Killing them waits until their ports are free.
        self.supervisor.kill_all(asleep.iter().map(|(node_index, _)| *node_index)).await;
        for (node_index, node_state) in asleep {
            info!(target: log_target::DEMO, node = %self.plan.peer(node_index), "{node_index} fell asleep");
            self.save_state(node_index, node_state);
            self.plan.paths.mark_asleep(node_index);
        }
    }

    /// Returns the running nodes that have no connections or records, and that the user is not looking at.
    fn idle_nodes(&self) -> HashSet<NodeIndex> {
        let demo = self.demo.borrow();
        let is_idle = |node_index: &NodeIndex| {
            let node = &demo.nodes[*node_index];
            let must_stay_awake = *node_index == NodeIndex::FIRST
                || self.inspected.node_index == Some(*node_index)
                || self.sleep.pinned.contains(node_index)
                || node.role == NodeRole::Sybil;
            node.state == LifecycleState::Running
                && node.connection_count == 0
                && node.record_count == 0
                && !must_stay_awake
        };
        self.supervisor.running_nodes().filter(is_idle).collect()
    }

    /// Discards the saved state of a stopped node. Dials to the node are refused from now on.
    pub(super) fn discard_saved_state(&mut self, node_index: NodeIndex) {
        self.sleep.saved.remove(&node_index);
        self.plan.paths.admit_dials(node_index);
    }

    /// Saves what a node needs when it wakes up.
    fn save_state(&mut self, node_index: NodeIndex, mut node_state: SavedState) {
        let changed_table = node_state.table.take();
        let saved = self.sleep.saved.entry(node_index).or_default();
        saved.node_state = node_state;
        let Some(entries) = changed_table else { return };

        let demo = self.demo.borrow();
        let mut nodes = Vec::new();
        let mut guests = Vec::new();
        for (peer, address) in entries {
            match demo.index_of(&peer).map(|other| u32::try_from(other.0)) {
                Some(Ok(other)) => nodes.push(other),
                _ => guests.push((peer, address)),
            }
        }
        // A node has one entry for each of its addresses.
        nodes.dedup();
        saved.table = Some(SavedTable { nodes: nodes.into(), guests });
    }
}

#[cfg(test)]
mod tests;
