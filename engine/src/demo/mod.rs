//! The demo network: many complete nodes in this process, each a [`node::run`] of its own.
//!
//! ```text
//!   DemoOrder::Node ────────────────► the observed node ──► Event ──► its State
//!   DemoOrder::Network ──► perform ──► supervisor: start, kill        Statistic ──► DemoNetwork
//! ```
//!
//! All nodes are normal libp2p nodes. One is observed: it runs the commands and reports events. The others report only
//! the statistics that `DemoNetwork` shows.

mod attack;
mod choose;
mod churn;
mod expiry;
mod inside;
mod keys;
mod memory;
mod open_files;
mod oracle;
mod perform;
mod plan;
mod sleeping;
mod statistics;
mod supervisor;
mod tables;
mod unreachable;

pub use memory::room_for_networks;
pub use tables::Tables;

use std::{collections::VecDeque, io, net::IpAddr, time::Duration};

use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until, timeout_at},
};

use crate::{
    command::{DemoCommand, ModeChoice},
    dht::{Event, PeerId, Position, SessionInfo, Timestamp, Warning, system},
    node::{self, GivenCommand, Observer, Plot, Policy},
    state::{
        DemoNetwork,
        demo::{Life, Role},
    },
};
use churn::Churn;
use inside::InspectedNode;
use oracle::ObservedNode;
use plan::Plan;
use sleeping::Sleeping;
use statistics::{Refresh, Statistics};
use supervisor::Supervisor;

/// The most nodes in a demo network. Even while they sleep, more would take gigabytes.
pub const MAX_NODES: usize = 1_000_000;
/// The most nodes in a network where all of them run. More would take many gigabytes, and minutes to start.
pub const MAX_RUNNING: usize = 10_000;
/// The most nodes with libp2p's defaults. For a while nearly all are connected to all, at 35 kB per end.
pub const MAX_PLAIN: usize = 300;
/// Nodes started at a time. This bounds the routing tables in memory, and shows progress.
const BATCH: usize = 64;
/// The pause between nodes that join by bootstrap. Many at once set off storms of dials, because a full bucket dials
/// its oldest entry for every newcomer.
const JOIN_PACE: Duration = Duration::from_millis(20);
/// Nodes that a joining node knows: as many as programs are usually given to bootstrap from.
const JOINED_BY: usize = 3;
/// How long `be` waits for a node that is joining: as long as the 500 nodes before it need.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The shortest time between two updates of the screen with the nodes' statistics.
const NEWS_REST: Duration = Duration::from_millis(100);

/// The configuration of a demo network.
#[derive(Clone, Debug)]
pub struct Config {
    /// The number of nodes, including n0; at least 1.
    pub nodes: usize,
    /// Determines all keys, routing tables and random choices.
    pub seed: u64,
    /// Whether the user chose the seed; then others may know it.
    pub seeded: bool,
    /// Whether nodes join by bootstrap one after another, although they could start settled.
    pub join: bool,
    /// The one-way latency between two nodes.
    pub latency: Duration,
    /// The IP address where its nodes listen on TCP, so that other machines can join. Without it they use memory
    /// transport.
    pub tcp: Option<IpAddr>,
    /// The configuration of n0, except its identity. The other nodes take its Kademlia settings.
    pub node: node::Config,
}

impl Config {
    /// Returns a settled network of `nodes` demo nodes, without latency.
    pub fn new(nodes: usize, seed: u64, node: node::Config) -> Self {
        let node = node::Config { policy: Policy::DEMO, records: node::RecordRules::Any, ..node };
        Self { nodes, seed, seeded: false, join: false, latency: Duration::ZERO, tcp: None, node }
    }

    /// Returns whether nodes join one after another, instead of starting with full routing tables.
    fn forms_by_bootstrap(&self) -> bool {
        self.join || !self.node.policy.starts_settled
    }

    /// Returns how many nodes may run at a time.
    fn most(&self) -> usize {
        match self.node.policy {
            Policy::PLAIN => MAX_PLAIN,
            _ if self.may_sleep() => MAX_NODES,
            _ => MAX_RUNNING,
        }
    }

    /// Returns whether nodes start only when they are needed: not if they join, or others can dial them over TCP.
    fn may_sleep(&self) -> bool {
        !self.forms_by_bootstrap() && self.tcp.is_none()
    }

    /// Returns the session that n0 will report at its start.
    pub fn session(&self) -> SessionInfo {
        let identity = keys::identity(self.seed, 0);
        node::Config { identity, nodes: self.nodes, ..self.node.clone() }.session()
    }

    /// Returns the peer id of a node, which need not exist yet.
    pub fn peer(&self, number: usize) -> PeerId {
        keys::identity(self.seed, number).public().to_peer_id()
    }
}

/// An order to a demo network.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DemoOrder {
    /// The observed node runs this command.
    Node(GivenCommand),
    /// The network runs this command.
    Network {
        /// The command's number in the session.
        n: u64,
        /// The line as typed.
        line: String,
        command: DemoCommand,
    },
    /// Inspect this node while its page is open; with none, stop.
    LookInto(Option<PeerId>),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Node(#[from] node::Error),
    /// No port is free for a node.
    #[error("no TCP port for a demo node: {}. --tcp needs an address of this machine", system(.0))]
    Port(io::Error),
    #[error("{0}")]
    TooLarge(String),
    #[error("a demo node stopped before it was ready")]
    Lost,
}

/// Provides an observer for each node that is selected.
pub trait Observers: Send {
    /// Returns the observer that receives this node's events from now on.
    fn observer_of(&mut self, session: &SessionInfo) -> Box<dyn Observer>;

    /// Returns the time since the start of the session.
    fn now(&self) -> Timestamp;
}

/// Builds a demo network and runs it until `orders` is closed. One of its nodes is observed.
///
/// # Errors
/// Returns which node could not start, and why.
pub async fn run(
    config: Config,
    demo: watch::Sender<DemoNetwork>,
    mut orders: mpsc::Receiver<DemoOrder>,
    observers: Box<dyn Observers>,
) -> Result<(), Error> {
    let mut network = Network::new(&config, demo, observers);
    network.build().await?;
    loop {
        tokio::select! {
            order = orders.recv(), if network.expected.is_none() => {
                let Some(order) = order else {
                    network.tell_news();
                    return Ok(());
                };
                network.perform(order).await;
            }
            () = network.refresh.come() => network.refresh.show(),
            Some(event) = network.news.recv() => network.observed.say(event),
            news = network.sleeping.next() => network.on_sleeping(news).await,
            ended = network.supervisor.ended() => network.ended(ended).await,
            () = sleep_until(network.churn.next()), if network.churn.is_on() => network.turn_over().await,
            inside = network.looked_into.next() => network.on_inside(inside),
            () = ExpectedNode::joined(&mut network.expected) => network.switch_to_expected().await,
            () = sleep_until(network.join_due), if !network.joining.is_empty() => network.join_next(),
        }
    }
}

/// A node that `be` selects once it has joined. Other orders wait until then, because they are meant for that node.
struct ExpectedNode {
    number: usize,
    /// The number of the command, and its line.
    n: u64,
    line: String,
    /// When it gives up.
    until: Instant,
    demo: watch::Receiver<DemoNetwork>,
}

impl ExpectedNode {
    /// Completes when the node no longer waits to join, or has taken too long; never if none is expected.
    async fn joined(expected: &mut Option<Self>) {
        let Some(Self { number, until, demo, .. }) = expected else { return std::future::pending().await };
        let is_decided = |demo: &DemoNetwork| demo.nodes[*number].life != Life::Waiting;
        let _ = timeout_at(*until, demo.wait_for(is_decided)).await;
    }
}

struct Network {
    plan: Plan,
    demo: watch::Sender<DemoNetwork>,
    statistics: Statistics,
    /// Nodes that started, and guests that joined or left.
    news: mpsc::UnboundedReceiver<Event>,
    refresh: Refresh,
    supervisor: Supervisor,
    observers: Box<dyn Observers>,
    observed: ObservedNode,
    expected: Option<ExpectedNode>,
    looked_into: InspectedNode,
    sought: oracle::Sought,
    churn: Churn,
    /// The nodes that lie.
    plot: Plot,
    chance: fastrand::Rng,
    /// Nodes waiting to join, and when the next one does.
    joining: VecDeque<usize>,
    join_due: Instant,
    sleeping: Sleeping,
}

impl Network {
    fn new(config: &Config, demo: watch::Sender<DemoNetwork>, mut observers: Box<dyn Observers>) -> Self {
        let plan = Plan::new(config);
        let observed = ObservedNode::new(0, observers.observer_of(&config.session()));
        let (told, news) = mpsc::unbounded_channel();
        let statistics = Statistics::new(demo.clone(), told, plan.paths.clone());
        let plot = Plot::default();
        Self {
            supervisor: Supervisor::new(statistics.clone(), plot.clone()),
            plot,
            refresh: Refresh::of(statistics.clone()),
            statistics,
            news,
            sought: oracle::Sought::default(),
            churn: Churn::new(config.seed),
            chance: fastrand::Rng::with_seed(config.seed.rotate_left(17)),
            joining: VecDeque::new(),
            join_due: Instant::now(),
            sleeping: Sleeping::nobody(),
            plan,
            demo,
            observers,
            observed,
            expected: None,
            looked_into: InspectedNode::nobody(),
        }
    }

    /// Forms the network. If it is settled and in memory, its nodes only start when they are needed. Otherwise all start:
    /// settled, or only the first, which the others join one after another.
    async fn build(&mut self) -> Result<(), Error> {
        let nodes = self.plan.config.nodes;
        if self.plan.config.may_sleep() {
            self.settle_asleep(nodes).await?;
            self.observe().await;
            return Ok(());
        }
        let forms_by_bootstrap = self.plan.config.forms_by_bootstrap();
        let each = if forms_by_bootstrap { memory::JOINING } else { memory::SETTLED };
        self.allows(nodes, each, MAX_RUNNING).map_err(Error::TooLarge)?;
        for _ in 0..nodes {
            self.another().map_err(Error::Port)?;
        }
        self.set_latency(self.plan.config.latency);
        if forms_by_bootstrap {
            self.start(0, self.plan.alone(0));
            self.supervisor.ready(1).await?;
            self.demo.send_modify(|demo| demo.started = 1);
            self.joining.extend(1..nodes);
        } else {
            self.settle(nodes).await?;
        }
        self.observe().await;
        Ok(())
    }

    /// Refuses more nodes if this machine lacks memory for them (`each` in bytes) or open files.
    fn allows(&self, count: usize, each: u64, room: usize) -> Result<(), String> {
        memory::allows(count, each, room)?;
        if self.plan.config.tcp.is_some() {
            open_files::allows(count, self.plan.len(), each == memory::JOINING)?;
        }
        Ok(())
    }

    async fn settle(&mut self, nodes: usize) -> Result<(), Error> {
        let positions = (0..nodes).map(|number| Position::of_peer(&self.plan.peer(number))).collect();
        let tables = Tables::new(positions, self.plan.config.seed);
        let k = self.plan.config.node.k;
        for first in (0..nodes).step_by(BATCH) {
            let last = (first + BATCH).min(nodes);
            for number in first..last {
                let table = tables.of(number, k).map(|at| self.plan.entry(at)).collect();
                self.start(number, node::Config { table: Some(table), ..self.plan.alone(number) });
            }
            self.supervisor.ready(last - first).await?;
            self.demo.send_modify(|demo| demo.started = last);
        }
        Ok(())
    }

    /// Plans another node. Returns its number.
    fn another(&mut self) -> io::Result<usize> {
        let number = self.plan.another()?;
        self.demo.send_if_modified(|demo| {
            demo.push(self.plan.peer(number));
            false // it is only waiting: nothing to show
        });
        Ok(number)
    }

    fn start(&mut self, number: usize, config: node::Config) {
        let link = Some(self.plan.paths.end(&self.plan.address(number)));
        let is_hidden = self.demo.borrow().nodes[number].role == Role::Unreachable;
        let mode = if is_hidden { ModeChoice::Client } else { config.mode };
        self.supervisor.start(number, node::Config { mode, link, ..config });
    }

    /// Starts the next waiting node, like any newcomer: it knows a few nodes, and bootstraps.
    fn join_next(&mut self) {
        self.join_due = Instant::now() + JOIN_PACE;
        if let Some(number) = self.joining.pop_front() {
            self.join(number);
            self.demo.send_modify(|demo| demo.started = demo.started.max((number + 1).min(demo.wanted)));
        }
    }

    fn join(&mut self, number: usize) {
        let peers =
            self.chance.choose_multiple(self.servers(), JOINED_BY).into_iter().map(|at| self.plan.dialed(at)).collect();
        self.start(number, node::Config { peers, ..self.plan.alone(number) });
    }

    /// Reports an event, after all that happened before it.
    fn say(&mut self, event: Event) {
        self.tell_news();
        self.observed.say(event);
    }

    /// Reports all pending news.
    fn tell_news(&mut self) {
        while let Ok(earlier) = self.news.try_recv() {
            self.observed.say(earlier);
        }
    }

    /// Handles a node whose task ended by itself.
    async fn ended(&mut self, (number, reason): (usize, Option<String>)) {
        self.say(Event::Notice { warning: Warning::NodeFailed { number, reason } });
        self.stop(number, Life::Dead).await;
    }
}
