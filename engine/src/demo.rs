//! The demo network, which runs many complete nodes in this process, each in its own [`node::run`] task.
//!
//! ```text
//!   DemoOrder::Node ────────────────► the observed node ──► Event ──► its State
//!   DemoOrder::Network ──► perform ──► supervisor: start, kill        Statistic ──► DemoNetwork
//! ```
//!
//! All nodes are ordinary libp2p nodes. One of them is observed, which means that it runs the user's commands and emits
//! events. The others report only the statistics that `DemoNetwork` holds.

mod attack;
mod churn;
mod commands;
mod expiry;
mod follower;
mod handover;
mod ids;
mod inspect;
mod keys;
mod memory;
mod open_files;
mod oracle;
mod parallel;
mod plan;
mod selectors;
mod sleeping;
mod statistics;
mod supervisor;
mod tables;
mod unreachable;

pub use ids::{ChosenIds, IdsError};
pub use memory::max_parallel_networks;
pub use tables::SettledTables;

use std::{
    collections::{HashMap, HashSet, VecDeque},
    io,
    net::IpAddr,
    time::Duration,
};

use libp2p::identity::Keypair;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until, timeout_at},
};

use crate::{
    command::{DemoCommand, ModeChoice},
    dht::{IdSpace, PeerId, Position, SessionInfo, Timestamp},
    event::{CommandId, Event, NodeIndex, Warning},
    format::describe_io_error,
    node::{self, LiarSet, Observer, Policy, SubmittedCommand},
    state::{
        DemoNetwork,
        demo::{LifecycleState, NodeRole},
    },
};
use churn::Churn;
use inspect::InspectedNode;
use memory::Footprint;
use oracle::ObservedNode;
use plan::Plan;
use sleeping::SleepState;
use statistics::{ClockReading, RefreshTimer, StatisticsCollector};
use supervisor::{NodeFailure, Supervisor};

/// Limit on the size of a demo network. More nodes would take gigabytes even while they sleep.
pub const MAX_NODES: usize = 1_000_000;
/// Limit on the size of a network in which no node sleeps. More nodes would take many gigabytes, and minutes to start.
pub const MAX_RUNNING_NODES: usize = 10_000;
/// Limit on the size of a network with libp2p's default settings. For a while, nearly every node is connected to every
/// other, at 35 kB for each end of a connection.
pub const MAX_PLAIN_NODES: usize = 300;
/// The number of settled nodes that start at a time. Batching bounds the routing tables in memory, and shows progress.
const START_BATCH_SIZE: usize = 64;
/// The time between two nodes that join by bootstrapping. Many simultaneous joins cause storms of dials, because a full
/// bucket dials its oldest entry for every newcomer.
const JOIN_INTERVAL: Duration = Duration::from_millis(20);
/// The number of bootstrap peers that a joining node gets, which is typical of real deployments.
const BOOTSTRAP_PEER_COUNT: usize = 3;
/// How long `be` waits for a node to join. This is enough for 500 nodes ahead of it in the queue.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The configuration of a demo network.
#[derive(Clone, Debug)]
pub struct Config {
    /// The number of nodes, including n0. Must be at least 1.
    pub node_count: usize,
    /// The IDs of the initial nodes, one for each, if the user has chosen them.
    pub ids: Option<ChosenIds>,
    /// The seed that determines all keys, routing tables and random choices.
    pub seed: u64,
    /// Whether the user chose the seed, in which case others may know it.
    pub has_user_seed: bool,
    /// Whether nodes join one by one through bootstrapping, even if they could start with full routing tables.
    pub join: bool,
    /// The one-way latency between two nodes.
    pub latency: Duration,
    /// The IP address on which the nodes listen for TCP, so that other machines can join. With `None`, they use the
    /// memory transport.
    pub tcp_ip: Option<IpAddr>,
    /// The configuration of n0, apart from its identity. The other nodes share its Kademlia settings.
    pub node: node::Config,
}

impl Config {
    /// Creates the configuration of a network without latency whose nodes start with full routing tables.
    pub fn new(nodes: usize, seed: u64, node: node::Config) -> Self {
        let node = node::Config { policy: Policy::DEMO, record_rules: node::RecordRules::Any, ..node };
        Self {
            node_count: nodes,
            ids: None,
            seed,
            has_user_seed: false,
            join: false,
            latency: Duration::ZERO,
            tcp_ip: None,
            node,
        }
    }

    /// Returns a warning if the latency is so high that requests may time out.
    pub fn latency_warning(&self) -> Option<String> {
        (self.latency > commands::MAX_SAFE_LATENCY).then(|| commands::format_latency(self.latency))
    }

    /// Returns whether nodes join one after another, instead of starting with full routing tables.
    fn forms_by_bootstrap(&self) -> bool {
        self.join || !self.node.policy.starts_settled
    }

    /// Returns how many nodes may run at a time.
    fn max_nodes(&self) -> usize {
        match self.node.policy {
            Policy::PLAIN_DEMO => MAX_PLAIN_NODES,
            _ if self.may_sleep() => MAX_NODES,
            _ => MAX_RUNNING_NODES,
        }
    }

    /// Returns whether nodes start only when they are needed. That is impossible if they join by bootstrapping, or if
    /// other processes can dial them over TCP, and needless for the few nodes with chosen IDs.
    fn may_sleep(&self) -> bool {
        !self.forms_by_bootstrap() && self.tcp_ip.is_none() && self.ids.is_none()
    }

    /// Returns the session that n0 will report at its start.
    pub fn session_info(&self) -> SessionInfo {
        let identity = self.identity(self.ids.as_ref().map_or(0, |chosen| chosen.ids()[0]));
        node::Config { identity, demo_node_count: self.node_count, ..self.node.clone() }.session_info()
    }

    pub fn id_space(&self) -> Option<IdSpace> {
        self.ids.as_ref().map(ChosenIds::space)
    }

    /// Returns the identity of the node with this [number](DemoNetwork::node_number), which need not exist yet.
    pub fn identity(&self, number: usize) -> Keypair {
        match self.id_space() {
            Some(ids) => keys::identity_with_id(self.seed, ids, number),
            None => keys::identity(self.seed, NodeIndex(number)),
        }
    }
}

/// A request to a demo network.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DemoOrder {
    /// A command for the observed node.
    Node(SubmittedCommand),
    /// A command for the network as a whole.
    Network {
        /// The ID of the command.
        command_id: CommandId,
        /// The line as typed.
        line: String,
        command: DemoCommand,
    },
    /// Inspects a node while its page is open. `None` stops the inspection.
    Inspect(Option<PeerId>),
}

/// The reason why a demo network could not start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Node(#[from] node::Error),
    /// No port is free for a node.
    #[error("cannot open a TCP port for a demo node: {}; --tcp requires a local address", describe_io_error(.0))]
    Port(io::Error),
    /// The machine has too little memory or allows too few open files.
    #[error("{0}")]
    TooLarge(String),
    #[error("a demo node stopped before it was ready")]
    NodeExited,
}

/// Provides an observer for each node that is selected.
pub trait ObserverFactory: Send {
    /// Returns the observer that receives this node's events from now on.
    fn observer_of(&mut self, session: &SessionInfo) -> Box<dyn Observer>;

    /// Returns the time since the start of the session.
    fn now(&self) -> Timestamp;
}

/// Forwards the events of whichever node is selected, without a clock.
impl ObserverFactory for mpsc::UnboundedSender<Event> {
    fn observer_of(&mut self, _: &SessionInfo) -> Box<dyn Observer> {
        let sender = self.clone();
        Box::new(move |event| drop(sender.send(event)))
    }

    fn now(&self) -> Timestamp {
        Timestamp::default()
    }
}

/// Builds a demo network and runs it until `orders` is closed.
///
/// # Errors
/// Returns an error if the network is too large for this machine, or if a node cannot start.
pub async fn run(
    config: Config,
    demo: watch::Sender<DemoNetwork>,
    mut orders: mpsc::Receiver<DemoOrder>,
    observers: Box<dyn ObserverFactory>,
) -> Result<(), Error> {
    let mut network = Network::new(&config, demo, observers);
    network.build().await?;

    loop {
        tokio::select! {
            order = orders.recv(), if network.pending_switch.is_none() => {
                let Some(order) = order else {
                    network.flush_events();
                    return Ok(());
                };
                network.on_order(order).await;
            }
            () = network.refresh.wait() => network.refresh.publish(),
            Some(event) = network.pending_events.recv() => network.observed.emit(event),
            Some(newcomer) = network.joined_nodes.recv() => network.hand_over_to(newcomer),
            event = network.sleep.next_event() => network.on_sleep_event(event).await,
            failure = network.supervisor.next_failure() => network.on_node_failure(failure).await,
            () = sleep_until(network.churn.next_departure()), if network.churn.is_enabled() => {
                network.replace_random_node().await;
            }
            event = network.inspected.next_event() => network.on_inspection_event(event),
            () = PendingSwitch::wait(network.pending_switch.as_mut()) => network.complete_pending_switch().await,
            () = sleep_until(network.next_join_at), if !network.join_queue.is_empty() => network.join_next(),
        }
    }
}

/// A `be` command that waits for its node to join. Later orders are held back, because they are meant for that node.
struct PendingSwitch {
    node_index: NodeIndex,
    reason: Option<String>,
    command_id: CommandId,
    line: String,
    deadline: Instant,
    demo: watch::Receiver<DemoNetwork>,
}

impl PendingSwitch {
    /// Waits until the node is no longer joining, or the deadline has passed. Never completes for `None`.
    async fn wait(switch: Option<&mut Self>) {
        let Some(Self { node_index, deadline, demo, .. }) = switch else { return std::future::pending().await };
        let is_done_joining = |demo: &DemoNetwork| demo.nodes[*node_index].state != LifecycleState::Waiting;
        let _ = timeout_at(*deadline, demo.wait_for(is_done_joining)).await;
    }
}

/// The state of a running demo network. Nodes are identified by their index, in the order of their addition.
struct Network {
    plan: Plan,
    demo: watch::Sender<DemoNetwork>,
    statistics: StatisticsCollector,
    /// Events about started nodes and about guests, which have yet to be emitted.
    pending_events: mpsc::UnboundedReceiver<Event>,
    refresh: RefreshTimer,
    supervisor: Supervisor,
    observers: Box<dyn ObserverFactory>,
    observed: ObservedNode,
    pending_switch: Option<PendingSwitch>,
    inspected: InspectedNode,
    /// The nodes with chosen IDs that have finished a bootstrap.
    joined_nodes: mpsc::UnboundedReceiver<NodeIndex>,
    churn: Churn,
    /// The nodes that lie.
    plot: LiarSet,
    rng: fastrand::Rng,
    /// The indices of the nodes that are waiting to join.
    join_queue: VecDeque<NodeIndex>,
    /// The queued nodes that will wait for a `bootstrap` command after they start.
    paused_joins: HashSet<NodeIndex>,
    /// The contact that the user has chosen for a queued node.
    join_contacts: HashMap<NodeIndex, NodeIndex>,
    next_join_at: Instant,
    sleep: SleepState,
}

impl Network {
    fn new(config: &Config, demo: watch::Sender<DemoNetwork>, mut observers: Box<dyn ObserverFactory>) -> Self {
        let plan = Plan::new(config);
        let observed = ObservedNode::new(NodeIndex::FIRST, observers.observer_of(&config.session_info()));
        let (events_tx, pending_events) = mpsc::unbounded_channel();
        let clock = ClockReading { instant: Instant::now(), timestamp: observers.now() };
        let (joined_tx, joined_nodes) = mpsc::unbounded_channel();
        let statistics =
            StatisticsCollector::new(demo.clone(), events_tx, joined_tx, config.node.k, plan.paths.clone(), clock);
        let plot = LiarSet::default();

        Self {
            supervisor: Supervisor::new(statistics.clone(), plot.clone()),
            plot,
            refresh: RefreshTimer::new(statistics.clone()),
            statistics,
            pending_events,
            joined_nodes,
            churn: Churn::new(config.seed),
            rng: fastrand::Rng::with_seed(config.seed.rotate_left(17)),
            join_queue: VecDeque::new(),
            paused_joins: HashSet::new(),
            join_contacts: HashMap::new(),
            next_join_at: Instant::now(),
            sleep: SleepState::disabled(),
            plan,
            demo,
            observers,
            observed,
            pending_switch: None,
            inspected: InspectedNode::new(None),
        }
    }

    /// Forms the network, and starts to observe n0.
    ///
    /// n0 counts as started only when its state has been reported, because scripts and captions then read that state.
    async fn build(&mut self) -> Result<(), Error> {
        let node_count = self.plan.config.node_count;
        if self.plan.config.may_sleep() {
            self.build_asleep(node_count).await?;
        } else if self.plan.config.forms_by_bootstrap() {
            self.build_by_bootstrap(node_count).await?;
        } else {
            self.build_settled(node_count).await?;
        }

        self.flush_events();
        self.attach_observer().await;
        // n0 handles its messages in order, so its observer is up to date once it has replied.
        self.supervisor.routing_table(NodeIndex::FIRST).await;
        self.demo.send_modify(|demo| demo.started_count = node_count - self.join_queue.len());
        Ok(())
    }

    /// Starts n0, and queues the other nodes to join one by one.
    async fn build_by_bootstrap(&mut self, node_count: usize) -> Result<(), Error> {
        self.add_initial_nodes(node_count, Footprint::Joining)?;

        self.start_node(NodeIndex::FIRST, self.plan.node_config(NodeIndex::FIRST));
        self.supervisor.wait_until_ready(1).await?;
        self.join_queue.extend(NodeIndex::range(1..node_count));
        Ok(())
    }

    /// Starts all nodes with full routing tables.
    async fn build_settled(&mut self, node_count: usize) -> Result<(), Error> {
        self.add_initial_nodes(node_count, Footprint::Settled)?;

        let positions = NodeIndex::range(0..node_count)
            .map(|node_index| Position::from_peer(&self.plan.peer(node_index)))
            .collect();
        let tables = SettledTables::new(positions, self.plan.config.seed);
        let k = self.plan.config.node.k;

        for batch_start in (0..node_count).step_by(START_BATCH_SIZE) {
            let batch_end = (batch_start + START_BATCH_SIZE).min(node_count);
            for node_index in NodeIndex::range(batch_start..batch_end) {
                let table = tables.entries(node_index, k).map(|other| self.plan.table_entry(other)).collect();
                self.start_node(
                    node_index,
                    node::Config { initial_table: Some(table), ..self.plan.node_config(node_index) },
                );
            }
            self.supervisor.wait_until_ready(batch_end - batch_start).await?;
            // `build` counts n0 last.
            self.demo.send_modify(|demo| demo.started_count = batch_end - 1);
        }
        Ok(())
    }

    /// Adds the nodes of a network in which none sleeps, without starting them, and applies the configured latency.
    fn add_initial_nodes(&mut self, node_count: usize, footprint: Footprint) -> Result<(), Error> {
        self.check_resources(node_count, footprint, MAX_RUNNING_NODES).map_err(Error::TooLarge)?;
        for index in 0..node_count {
            let number = self.plan.config.ids.as_ref().map_or(index, |chosen| chosen.ids()[index]);
            self.add_node(number).map_err(Error::Port)?;
        }
        self.set_latency(self.plan.config.latency);
        Ok(())
    }

    /// Checks that `count` more nodes fit within `max_count`, the free memory, and the limit on open files.
    fn check_resources(&self, count: usize, footprint: Footprint, max_count: usize) -> Result<(), String> {
        memory::check_available(count, footprint, max_count)?;
        if self.plan.config.tcp_ip.is_some() {
            open_files::check_available(count, self.plan.len(), footprint)?;
        }
        Ok(())
    }

    /// Returns the numbers for up to `count` new nodes. There are fewer only if the IDs run out.
    fn unused_numbers(&mut self, count: usize) -> Vec<usize> {
        let Some(ids) = self.plan.config.id_space() else {
            return (self.plan.len()..self.plan.len() + count).collect();
        };
        let demo = self.demo.borrow();
        let mut unused: Vec<usize> = (0..ids.size()).filter(|id| demo.node_by_number(*id).is_none()).collect();
        self.rng.shuffle(&mut unused);
        unused.truncate(count);
        unused
    }

    fn name(&self, node_index: NodeIndex) -> String {
        self.demo.borrow().node_name(node_index)
    }

    /// Adds a node without starting it, and returns its index.
    fn add_node(&mut self, number: usize) -> io::Result<NodeIndex> {
        let node_index = self.plan.add_node(number)?;
        self.demo.send_if_modified(|demo| {
            demo.push(self.plan.peer(node_index));
            // A waiting node does not change the screen.
            false
        });
        Ok(node_index)
    }

    fn start_node(&mut self, node_index: NodeIndex, config: node::Config) {
        let link = Some(self.plan.paths.register_node(&self.plan.address(node_index)));
        let is_unreachable = self.demo.borrow().nodes[node_index].role == NodeRole::Unreachable;
        let mode = if is_unreachable { ModeChoice::Client } else { config.mode };
        self.supervisor.start(node_index, node::Config { mode, link, ..config });
    }

    /// Starts the next queued node. Like any newcomer, it knows a few peers and bootstraps from them.
    fn join_next(&mut self) {
        self.next_join_at = Instant::now() + JOIN_INTERVAL;
        let Some(node_index) = self.join_queue.pop_front() else { return };

        if self.join_contacts.get(&node_index).is_some_and(|contact| self.life(*contact) == LifecycleState::Waiting) {
            self.join_queue.push_back(node_index);
            return;
        }

        let bootstrap_nodes = match self.join_contacts.remove(&node_index) {
            Some(contact) => vec![contact],
            None => self.rng.choose_multiple(self.honest_servers(), BOOTSTRAP_PEER_COUNT),
        };
        self.plan.joined_nodes.insert(node_index);
        let config = if self.paused_joins.remove(&node_index) {
            self.statistics.follower.lock().on_paused_start(node_index);
            // A node that sleeps with an unchanged table is assumed to have a settled one.
            self.sleep.keep_awake(node_index);
            let table = bootstrap_nodes.into_iter().map(|other| self.plan.table_entry(other)).collect();
            self.plan.node_config_with_table(node_index, table)
        } else {
            let peers = bootstrap_nodes.into_iter().map(|other| self.plan.dial_address(other)).collect();
            node::Config { peers, ..self.plan.node_config(node_index) }
        };
        self.start_node(node_index, config);

        self.demo.send_modify(|demo| {
            let started = (node_index.0 + 1).min(demo.initial_size);
            demo.started_count = demo.started_count.max(started);
        });
    }

    /// Emits an event after all pending ones, which happened earlier.
    fn emit(&mut self, event: Event) {
        self.flush_events();
        self.observed.emit(event);
    }

    fn flush_events(&mut self) {
        while let Ok(event) = self.pending_events.try_recv() {
            self.observed.emit(event);
        }
    }

    async fn on_node_failure(&mut self, failure: NodeFailure) {
        let NodeFailure { node_index, reason } = failure;
        let number = self.demo.borrow().node_number(node_index);
        self.emit(Event::Notice { warning: Warning::NodeFailed { number, reason } });
        self.stop_node(node_index, LifecycleState::Stopped).await;
    }
}
