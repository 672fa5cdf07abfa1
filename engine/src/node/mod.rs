//! The event loop of a single node, which receives commands and emits events. No other module uses a `Swarm`.
//!
//! ```text
//!   GivenCommand ──► run_command ──► Swarm ──► on_swarm_event ──► Event
//! ```

mod behaviour;
mod bootstrap;
mod boxed_identify;
mod commands;
pub mod config;
mod connected_peer;
mod connections;
mod copies;
mod crawl;
mod dial;
mod dial_candidates;
mod direct;
mod discovery;
mod interfaces;
mod ipns;
mod kademlia;
mod keep_alive;
mod kept_peers;
mod lan_address;
mod lies;
pub mod link;
mod listening;
mod liveness;
mod mdns;
mod message_size;
mod observe;
pub mod open_files;
mod pending_dials;
mod policy;
mod queries;
mod redial;
mod region;
mod republish;
mod sleep;
mod statistics;
mod store;
mod swarm_events;
mod table;
mod timing;
mod transport;
mod unsent;
mod warnings;

pub use config::{Config, RecordRules};
pub use kadscope_tap::Counter;
pub use lan_address::lan_address;
pub(crate) use lies::LiarSet;
pub use message_size::MAX_MESSAGE_SIZE;
pub use policy::Policy;
pub use queries::LARGE_VALUE_THRESHOLD;
pub use sleep::SavedState;
pub use statistics::{Statistic, StatisticsSink};

use std::{
    collections::{HashMap, HashSet},
    io,
    ops::ControlFlow,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use futures::StreamExt as _;
use libp2p::{Swarm, identity::KeyType, kad};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, Interval, sleep_until},
};

use crate::{
    command::{ModeChoice, NodeCommand},
    dht::{
        Event, LISTEN_TIMEOUT, Mode, Multiaddr, NodeEvent, PeerId, QueryId, Requests, SessionInfo, Warning,
        describe_io_error,
    },
};
use behaviour::Behaviour;
use connected_peer::ConnectedPeer;
use connections::Connections;
use copies::CopyChecks;
use crawl::Crawls;
use direct::{DirectQueries, lending::Loans};
use interfaces::Interfaces;
use kept_peers::DialedPeers;
use lies::ResponseForger;
use listening::MissingAddresses;
use liveness::LivenessTracker;
use mdns::Mdns;
use observe::UnreportedQuery;
use pending_dials::PendingDials;
use redial::Redials;
use republish::RepublishQueue;
use table::TableTracker;
use timing::{await_if_some, sleep_until_some};
use unsent::UnsentQueue;
use warnings::WarningState;

/// The shortest time between two reports of the routing table.
const MIN_TABLE_REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// Receives a node's events.
pub trait Observer: Send {
    /// Handles an event. The node's event loop is blocked until this returns.
    fn observe(&mut self, event: Event);
}

impl<F: FnMut(Event) + Send> Observer for F {
    fn observe(&mut self, event: Event) {
        self(event);
    }
}

/// A control message for a running node.
///
/// If the receiver of a reply channel has been dropped, the reply is discarded.
pub enum NodeMessage {
    /// Runs a user command.
    RunCommand(SubmittedCommand),
    /// Sends all further events to this observer, starting with a snapshot.
    AttachObserver(Box<dyn Observer>),
    /// Detaches the observer, and replies when that is done.
    DetachObserver(oneshot::Sender<()>),
    /// Replies with the peers in the routing table.
    ReadTable(oneshot::Sender<Vec<PeerId>>),
    /// Edits the routing table to simulate the passing of time.
    EditTable {
        /// The peers to remove.
        to_remove: Arc<HashSet<PeerId>>,
        /// The peers to insert if their buckets have room.
        to_add: Arc<[(PeerId, Multiaddr)]>,
        /// Receives the peers that are in the table afterwards.
        table: oneshot::Sender<Vec<PeerId>>,
    },
    /// Switches between server and client mode.
    SetMode(ModeChoice),
    /// Replies with a sequence of events that reproduces the node's current state.
    Snapshot(oneshot::Sender<Vec<Event>>),
    /// Stops the node if it is idle, and replies with the state needed to restart it. A busy node replies with `None`.
    Sleep(oneshot::Sender<Option<SavedState>>),
}

/// A parsed command that has been submitted to a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SubmittedCommand {
    /// The ID of the command, which is unique within the session.
    pub command_id: u64,
    /// The command line as the user typed it.
    pub line: String,
    pub command: NodeCommand,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {address}: {reason}")]
    Listen { address: Multiaddr, reason: ListenFailure },
    #[error("the node cannot start: {}", describe_io_error(.0))]
    Start(#[from] io::Error),
}

#[derive(Debug, thiserror::Error)]
pub enum ListenFailure {
    #[error("the port is in use by another program. Choose another, or 0 for any free port")]
    PortInUse,
    #[error(
        "kadscope listens on IP addresses, over TCP, QUIC or WebSocket (examples: /ip4/0.0.0.0/tcp/4001, \
         /ip4/0.0.0.0/udp/4001/quic-v1, /ip4/0.0.0.0/tcp/4002/ws). /wss needs --certificate, with a private key"
    )]
    UnsupportedAddress,
    /// Any other error, with the message from the operating system.
    #[error("{0}")]
    Other(String),
}

/// Runs a node until `orders` is closed. Events are sent to `observer`, or discarded while no observer is attached.
///
/// # Errors
/// Returns an error if the node cannot be set up or cannot listen on its addresses.
pub async fn run(
    config: Config,
    orders: mpsc::Receiver<NodeMessage>,
    observer: Option<Box<dyn Observer>>,
) -> Result<(), Error> {
    Box::pin(Node::new(config, observer)?.run(orders)).await
}

/// Runs a demo node that lies whenever it is a member of `plot`. A node that can communicate with other processes
/// never lies.
pub(crate) async fn run_with_liars(
    config: Config,
    orders: mpsc::Receiver<NodeMessage>,
    plot: LiarSet,
) -> Result<(), Error> {
    let lies = ResponseForger::new(&config, plot);
    let mut node = Node::new(config, None)?;
    node.swarm.behaviour_mut().kad.lies = lies;
    Box::pin(node.run(orders)).await
}

/// A swarm, together with the state needed to run commands and translate the swarm's events.
struct Node {
    config: Config,
    local_peer_id: PeerId,
    swarm: Swarm<Behaviour>,
    observer: Option<Box<dyn Observer>>,
    /// Maps kad's query IDs to the IDs used in events.
    query_ids: kadscope_tap::QueryIds,
    follow_ups: HashMap<kad::QueryId, queries::FollowUp>,
    /// The running `put --region` operations, keyed by their initial `put` query.
    regions: HashMap<QueryId, region::RegionPut>,
    /// The command that started each query, kept until the start of the query has been reported.
    command_ids: HashMap<kad::QueryId, u64>,
    unreported_queries: Vec<UnreportedQuery>,
    dials: PendingDials,
    dialed_peers: DialedPeers,
    redials: Redials,
    liveness: LivenessTracker,
    connections: Connections,
    /// The local network interfaces, or `None` if this node does not monitor them.
    interfaces: Option<Interfaces>,
    /// The connected peers. The way a peer is connected determines which of its addresses are usable.
    connected_peers: HashMap<PeerId, ConnectedPeer>,
    /// The listen addresses that peers have reported through identify.
    address_cache: HashMap<PeerId, Vec<Multiaddr>>,
    /// Counters of sent and received requests, which are updated even without an observer.
    requests: Requests<Instant>,
    /// The mDNS listener, or `None` if mDNS is disabled.
    mdns: Option<Box<Mdns>>,
    warnings: WarningState,
    direct_queries: DirectQueries,
    loans: Loans,
    crawls: Crawls,
    copy_checks: CopyChecks,
    republish_queue: RepublishQueue,
    unsent: UnsentQueue,
    missing_addresses: MissingAddresses,
    /// Whether the node has yet to check that its listeners have obtained an address.
    is_listener_check_pending: bool,
    table_report_due: Option<Instant>,
    last_table_report: Option<Instant>,
    table_tracker: TableTracker,
    started_at: Instant,
    /// A checksum of the initial routing table, used to detect changes before the node sleeps.
    initial_table_checksum: Option<u64>,
    mode: Mode,
}

impl Node {
    fn new(mut config: Config, observer: Option<Box<dyn Observer>>) -> Result<Self, Error> {
        let saved = config.saved_state.take().unwrap_or_default();
        let me = config.identity.public().to_peer_id();

        let transport = transport::build(&config.identity, &config.listen, config.link.as_ref(), config.tls.as_ref())?;
        let swarm_config =
            libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(config.policy.idle_timeout);
        let mut swarm = Swarm::new(transport, Behaviour::new(&config)?, me, swarm_config);
        let mode = kadscope_tap::convert_mode(swarm.behaviour_mut().kad.kad_mut().mode());

        let listens_on_ip = config.listen.iter().any(|address| !transport::is_memory(address));
        let uses_network = listens_on_ip || config.listen.is_empty();
        let interfaces = if config.policy.recovers_connections && uses_network { Interfaces::new() } else { None };

        Ok(Self {
            query_ids: kadscope_tap::QueryIds::new(config.query_counter.clone()),
            republish_queue: RepublishQueue::new(&config),
            config,
            local_peer_id: me,
            swarm,
            observer,
            follow_ups: HashMap::new(),
            regions: HashMap::new(),
            command_ids: HashMap::new(),
            unreported_queries: Vec::new(),
            dials: PendingDials::default(),
            dialed_peers: DialedPeers::default(),
            redials: Redials::default(),
            liveness: LivenessTracker::default(),
            connections: Connections::default(),
            interfaces,
            connected_peers: HashMap::new(),
            address_cache: HashMap::new(),
            requests: saved.requests,
            mdns: None,
            warnings: WarningState::default(),
            direct_queries: DirectQueries::default(),
            loans: Loans::new(),
            crawls: Crawls::default(),
            copy_checks: CopyChecks::default(),
            unsent: UnsentQueue::default(),
            missing_addresses: MissingAddresses::default(),
            is_listener_check_pending: listens_on_ip,
            table_report_due: None,
            last_table_report: None,
            table_tracker: TableTracker::default(),
            started_at: saved.started_at,
            initial_table_checksum: None,
            mode,
        })
    }

    async fn run(mut self, mut orders: mpsc::Receiver<NodeMessage>) -> Result<(), Error> {
        self.start().await?;
        self.report_statistic(|| Statistic::Ready);
        if self.mode == Mode::Client {
            self.report_statistic(|| Statistic::Mode(Mode::Client));
        }

        let mut table_report_timer = pin!(sleep_until(Instant::now()));
        let mut listen_timeout = pin!(sleep_until(Instant::now() + LISTEN_TIMEOUT));
        loop {
            if let Some(due) = self.table_report_due
                && due != table_report_timer.deadline()
            {
                table_report_timer.as_mut().reset(due);
            }

            tokio::select! {
                order = orders.recv() => {
                    let Some(order) = order else { return Ok(()) };
                    if self.on_order(order).is_break() {
                        return Ok(());
                    }
                }
                event = self.swarm.select_next_some() => self.on_swarm_event(event),
                event = await_if_some(self.mdns.as_deref_mut().map(Mdns::next_event)) => self.on_mdns_event(event),
                Some(event) = self.direct_queries.event_rx.recv() => self.on_direct_query_event(event),
                Some((peer, loan)) = self.loans.request_rx.recv() => self.on_loan_request(peer, loan),
                () = &mut table_report_timer, if self.table_report_due.is_some() => self.report_routing_table(),
                target = self.copy_checks.next_due() => self.repeat_copy_check(target),
                () = sleep_until_some(self.table_tracker.next_check) => self.check_pending_peers(),
                changes = await_if_some(self.interfaces.as_mut().map(Interfaces::next_changes)) => {
                    self.on_interface_changes(changes);
                }
                () = self.redials.wait_until_due() => self.dial_due_peers(),
                _ = await_if_some(self.republish_queue.timer.as_mut().map(Interval::tick)) => {
                    self.republish_due_records();
                }
                () = sleep_until_some(self.unsent.backoff_until()) => self.unsent.end_backoff(),
                () = sleep_until_some(self.missing_addresses.retry_at) => self.retry_missing_addresses(),
                () = &mut listen_timeout, if self.is_listener_check_pending => self.check_listeners(),
            }

            self.emit_store_events();
            self.send_unsent();
        }
    }

    /// Handles a control message. Returns `Break` if the node should stop.
    fn on_order(&mut self, order: NodeMessage) -> ControlFlow<()> {
        match order {
            NodeMessage::RunCommand(command) => self.run_command(command),
            NodeMessage::AttachObserver(observer) => self.attach_observer(observer),
            NodeMessage::DetachObserver(reply) => {
                self.detach_observer();
                let _ = reply.send(());
            }
            NodeMessage::ReadTable(reply) => {
                let _ = reply.send(self.routing_table_peers());
            }
            NodeMessage::EditTable { to_remove: without, to_add: with, table } => {
                self.edit_routing_table(&without, &with);
                let _ = table.send(self.routing_table_peers());
            }
            NodeMessage::SetMode(mode) => {
                self.apply_mode(mode);
            }
            NodeMessage::Snapshot(reply) => {
                let mut events = self.snapshot();
                events.push(self.routing_table_event().into());
                let _ = reply.send(events);
            }
            NodeMessage::Sleep(reply) => {
                let saved = self.try_sleep();
                let is_asleep = saved.is_some();
                let _ = reply.send(saved);
                if is_asleep {
                    return ControlFlow::Break(());
                }
            }
        }
        ControlFlow::Continue(())
    }

    /// Emits the initial events, starts listening, and joins the network through the initial routing table (if any)
    /// and the bootstrap peers.
    async fn start(&mut self) -> Result<(), Error> {
        self.emit(NodeEvent::Session(self.session()));

        let mut warnings = std::mem::take(&mut self.config.warnings);
        if let Some(data) = &self.config.data {
            warnings.extend(data.lock().take_warnings());
        }
        for warning in warnings {
            self.warn(warning);
        }
        if self.config.identity.key_type() == KeyType::Ecdsa {
            self.warn(Warning::EcdsaIdentity);
        }
        if self.config.mdns {
            self.start_mdns();
            if interfaces::is_wsl() {
                self.warn(Warning::InWsl);
            }
        }

        self.listen()?;
        // Configured external addresses must be announced even if the node has no listener.
        self.update_external_addresses();

        if let Some(table) = self.config.initial_table.take() {
            self.load_initial_table(table).await;
        }
        self.restore_unsent();
        self.dial_bootstrap_peers();
        Ok(())
    }

    fn session(&self) -> SessionInfo {
        SessionInfo { mode: self.mode, up: Some(self.started_at.elapsed()), ..self.config.session_info() }
    }

    fn kad(&mut self) -> &mut kad::Behaviour<store::Store> {
        self.swarm.behaviour_mut().kad.kad_mut()
    }

    /// Schedules a report of the routing table, unless one is already scheduled.
    fn schedule_table_report(&mut self) {
        let earliest =
            self.last_table_report.map_or_else(Instant::now, |last_report| last_report + MIN_TABLE_REPORT_INTERVAL);
        self.table_report_due.get_or_insert(earliest);
    }
}
