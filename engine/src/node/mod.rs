//! The only place that knows a `Swarm`: one node's event loop, commands in, events out.
//!
//! ```text
//!   GivenCommand ──► perform ──► Swarm ──► translate, discovery ──► Event
//! ```

mod behaviour;
mod boxed;
pub mod config;
mod connections;
mod copies;
mod crawl;
mod dial;
mod dial_candidates;
mod direct;
mod discovery;
mod interfaces;
mod kademlia;
mod keep_alive;
mod kept_peers;
mod lan_address;
mod lies;
pub mod link;
mod listening;
mod mdns;
mod message_size;
mod newer;
mod observe;
pub mod open_files;
mod overdue;
mod pending_dials;
mod perform;
mod policy;
mod queries;
mod reached;
mod redial;
mod region;
mod settle;
mod sleep;
mod statistics;
mod stopped;
mod store;
mod table;
mod timing;
mod translate;
mod transport;
mod unsent;
mod warnings;

pub use config::{Config, RecordRules};
pub use kadscope_tap::Counter;
pub use lan_address::lan_address;
pub(crate) use lies::Plot;
pub use message_size::MAX_MESSAGE;
pub use policy::Policy;
pub use queries::LARGE;
pub use sleep::Slept;
pub use statistics::{Statistic, StatisticsSink};

use std::{
    collections::{HashMap, HashSet},
    io,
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
    dht::{Event, LISTEN_TIMEOUT, Mode, Multiaddr, NodeEvent, PeerId, QueryId, Requests, SessionInfo, Warning, system},
};
use behaviour::Behaviour;
use connections::Connections;
use copies::AskedCopies;
use crawl::Crawls;
use direct::{DirectQueries, lending::Loans};
use interfaces::Interfaces;
use kept_peers::DialedPeers;
use lies::Lies;
use listening::Awaited;
use mdns::Mdns;
use overdue::Overdue;
use pending_dials::PendingDials;
use reached::Reached;
use redial::Redials;
use stopped::Stopped;
use table::TableWatch;
use timing::{or_never, until};
use unsent::UnsentQueue;
use warnings::Warned;

/// The shortest time between two reports of the routing table.
const TABLE_REST: Duration = Duration::from_millis(500);

/// Receives a node's events.
pub trait Observer: Send {
    /// Handles an event. The node waits until this returns.
    fn observe(&mut self, event: Event);
}

impl<F: FnMut(Event) + Send> Observer for F {
    fn observe(&mut self, event: Event) {
        self(event);
    }
}

/// An order to a node.
pub enum NodeOrder {
    Perform(GivenCommand),
    /// Report events to this observer from now on, starting with a snapshot.
    Observe(Box<dyn Observer>),
    /// Stop reporting events, then confirm it here.
    Unobserve(oneshot::Sender<()>),
    /// Return the peers in the routing table.
    ReadTable(oneshot::Sender<Vec<PeerId>>),
    /// Change the routing table, as if much time had passed. Then return the peers in it.
    Reroute {
        /// These leave it.
        without: Arc<HashSet<PeerId>>,
        /// These enter it, where buckets have room.
        with: Arc<[(PeerId, Multiaddr)]>,
        table: oneshot::Sender<Vec<PeerId>>,
    },
    /// Answer requests from now on, or only send them.
    BecomeMode(ModeChoice),
    /// Return a snapshot of the node, as the events that lead to it.
    Describe(oneshot::Sender<Vec<Event>>),
    /// End if nobody needs this node now, and return what it must start with again.
    Sleep(oneshot::Sender<Option<Slept>>),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GivenCommand {
    /// The command's number in the session.
    pub n: u64,
    /// The line as typed.
    pub line: String,
    pub command: NodeCommand,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {address}: {reason}")]
    Listen { address: Multiaddr, reason: CannotListen },
    #[error("the node cannot start: {}", system(.0))]
    Start(#[from] io::Error),
}

#[derive(Debug, thiserror::Error)]
pub enum CannotListen {
    #[error("the port is in use by another program. Choose another, or 0 for any free port")]
    Taken,
    #[error(
        "kadscope listens on IP addresses, over TCP, QUIC or WebSocket (examples: /ip4/0.0.0.0/tcp/4001, \
         /ip4/0.0.0.0/udp/4001/quic-v1, /ip4/0.0.0.0/tcp/4002/ws). /wss needs --certificate, with a private key"
    )]
    NotSpoken,
    /// The system's message.
    #[error("{0}")]
    Other(String),
}

/// Runs a node until `orders` is closed. Events go to `observer`; without one they are dropped until an observer is
/// set.
///
/// # Errors
/// Returns why the node could not start.
pub async fn run(
    config: Config,
    orders: mpsc::Receiver<NodeOrder>,
    observer: Option<Box<dyn Observer>>,
) -> Result<(), Error> {
    Box::pin(Node::new(config, observer)?.run(orders)).await
}

/// Runs a node of a demo network. While it is in the plot, it lies; but only if it can reach nobody outside this process.
pub(crate) async fn run_with_plot(config: Config, orders: mpsc::Receiver<NodeOrder>, plot: Plot) -> Result<(), Error> {
    let lies = Lies::of(&config, plot);
    let mut node = Node::new(config, None)?;
    node.swarm.behaviour_mut().kad.lies = lies;
    Box::pin(node.run(orders)).await
}

/// A node: its swarm, and the state needed to translate the swarm's events.
struct Node {
    config: Config,
    me: PeerId,
    swarm: Swarm<Behaviour>,
    observer: Option<Box<dyn Observer>>,
    numbers: kadscope_tap::QueryIds,
    follow_ups: HashMap<kad::QueryId, queries::FollowUp>,
    /// The regions that are searched, by the `put` that they follow.
    regions: HashMap<QueryId, region::Region>,
    /// The commands whose queries have not been reported yet.
    causes: HashMap<kad::QueryId, u64>,
    /// Queries that were reported as started but ended while no observer was set, with kad's counts.
    ended_unseen: Vec<(QueryId, [u32; 3])>,
    dials: PendingDials,
    dialed_peers: DialedPeers,
    redials: Redials,
    stopped: Stopped,
    /// Open connections to other machines.
    connections: Connections,
    /// This machine's addresses; none if this node does not watch them.
    interfaces: Option<Interfaces>,
    /// How each connected peer was reached, which shows which of its addresses can be of use.
    reached: HashMap<PeerId, Reached>,
    /// Where peers listen, according to identify.
    listening_at: HashMap<PeerId, Vec<Multiaddr>>,
    /// Requests sent and received, counted with or without an observer.
    requests: Requests<Instant>,
    /// Peers that announce themselves; none if mDNS is off.
    mdns: Option<Box<Mdns>>,
    warned: Warned,
    direct_queries: DirectQueries,
    loans: Loans,
    crawls: Crawls,
    /// Keys whose closest peers are queried for copies, once or repeatedly.
    copies: AskedCopies,
    overdue: Overdue,
    unsent: UnsentQueue,
    awaited: Awaited,
    /// Whether its listeners may still find their addresses.
    is_about_to_listen: bool,
    table_due: Option<Instant>,
    table_seen: Option<Instant>,
    table_watch: TableWatch,
    since: Instant,
    /// The sum of the peers in the routing table that it was given.
    settled_with: Option<u64>,
    mode: Mode,
}

impl Node {
    fn new(mut config: Config, observer: Option<Box<dyn Observer>>) -> Result<Self, Error> {
        let slept = config.slept.take().unwrap_or_default();
        let me = config.identity.public().to_peer_id();
        let transport = transport::new(&config.identity, &config.listen, config.link.as_ref(), config.tls.as_ref())?;
        let settings = libp2p::swarm::Config::with_tokio_executor().with_idle_connection_timeout(config.policy.idle);
        let mut swarm = Swarm::new(transport, Behaviour::new(&config)?, me, settings);
        let mode = kadscope_tap::mode(swarm.behaviour_mut().kad.kad().mode());
        let (causes, dials, reached, listening_at, redials, connections) = Default::default();
        let numbers = kadscope_tap::QueryIds::new(config.numbers.clone());
        let is_about_to_listen = config.listen.iter().any(|address| !transport::is_memory(address));
        let interfaces = (config.policy.recovers && (is_about_to_listen || config.listen.is_empty()))
            .then(Interfaces::new)
            .flatten();
        Ok(Self {
            overdue: Overdue::of(&config),
            since: slept.since,
            requests: slept.requests,
            awaited: Awaited::default(),
            config,
            me,
            swarm,
            observer,
            numbers,
            follow_ups: HashMap::new(),
            regions: HashMap::new(),
            causes,
            ended_unseen: Vec::new(),
            dials,
            dialed_peers: DialedPeers::default(),
            unsent: UnsentQueue::default(),
            redials,
            stopped: Stopped::default(),
            connections,
            interfaces,
            reached,
            listening_at,
            mdns: None,
            warned: Warned::default(),
            direct_queries: DirectQueries::default(),
            loans: Loans::new(),
            crawls: Crawls::default(),
            copies: AskedCopies::default(),
            is_about_to_listen,
            table_due: None,
            table_seen: None,
            table_watch: TableWatch::default(),
            settled_with: None,
            mode,
        })
    }

    async fn run(mut self, mut orders: mpsc::Receiver<NodeOrder>) -> Result<(), Error> {
        self.start().await?;
        self.statistic(|| Statistic::Ready);
        if self.mode == Mode::Client {
            self.statistic(|| Statistic::Mode(Mode::Client));
        }
        let mut look = pin!(sleep_until(Instant::now()));
        let mut listens = pin!(sleep_until(Instant::now() + LISTEN_TIMEOUT));
        loop {
            if let Some(due) = self.table_due.filter(|due| *due != look.deadline()) {
                look.as_mut().reset(due);
            }
            tokio::select! {
                order = orders.recv() => match order {
                    Some(NodeOrder::Perform(request)) => self.perform(request),
                    Some(NodeOrder::Observe(observer)) => self.observe(observer),
                    Some(NodeOrder::ReadTable(table)) => _ = table.send(self.known()), // the requester may be gone
                    Some(NodeOrder::Reroute { without, with, table }) => {
                        self.reroute(&without, &with);
                        let _ = table.send(self.known()); // the requester may be gone
                    }
                    Some(NodeOrder::BecomeMode(mode)) => _ = self.become_mode(mode),
                    Some(NodeOrder::Describe(described)) => {
                        let mut events = self.describe();
                        events.push(self.table().into());
                        let _ = described.send(events); // the requester may be gone
                    }
                    Some(NodeOrder::Sleep(slept)) => {
                        let kept = self.fall_asleep();
                        let sleeps = kept.is_some();
                        let _ = slept.send(kept); // the requester may be gone
                        if sleeps {
                            return Ok(());
                        }
                    }
                    Some(NodeOrder::Unobserve(left)) => {
                        self.leave();
                        let _ = left.send(()); // the requester may be gone
                    }
                    None => return Ok(()),
                },
                event = self.swarm.select_next_some() => self.on_swarm_event(event),
                news = or_never(self.mdns.as_deref_mut().map(Mdns::next)) => self.on_news(news),
                Some(event) = self.direct_queries.events.recv() => self.on_report(event),
                Some((peer, loan)) = self.loans.wanted.recv() => self.lend(peer, loan),
                () = &mut look, if self.table_due.is_some() => self.look_at_table(),
                again = self.copies.next() => self.look_for_copies(again),
                () = until(self.table_watch.due) => self.look_at_waiting(),
                changes = or_never(self.interfaces.as_mut().map(Interfaces::next)) => self.on_interfaces(changes),
                () = self.redials.is_due() => self.dial_again(),
                _ = or_never(self.overdue.look.as_mut().map(Interval::tick)) => self.send_overdue(),
                () = until(self.unsent.backoff_until()) => self.unsent.end_backoff(),
                () = until(self.awaited.due) => self.listen_again(),
                () = &mut listens, if self.is_about_to_listen => self.check_listeners(),
            }
            self.tell_stored();
            self.send_unsent();
        }
    }

    /// Reports the session, listens, and joins: with the given routing table, if any, and through the bootstrap peers.
    async fn start(&mut self) -> Result<(), Error> {
        self.say(NodeEvent::Session(self.session()));
        let mut warnings = std::mem::take(&mut self.config.warnings);
        warnings.extend(self.config.data.iter().flat_map(|data| data.lock().take_warnings()));
        for warning in warnings {
            self.warn(warning);
        }
        if self.config.identity.key_type() == KeyType::Ecdsa {
            self.warn(Warning::EcdsaIdentity);
        }
        if self.config.mdns {
            self.listen_to_mdns();
            if interfaces::is_in_wsl() {
                self.warn(Warning::InWsl);
            }
        }
        self.listen()?;
        self.declare(); // external addresses count even if it listens nowhere
        if let Some(table) = self.config.table.take() {
            self.settle(table).await;
        }
        self.restore_unsent();
        self.call_all();
        Ok(())
    }

    fn session(&self) -> SessionInfo {
        SessionInfo { mode: self.mode, up: Some(self.since.elapsed()), ..self.config.session() }
    }

    fn kad(&mut self) -> &mut kad::Behaviour<store::Store> {
        self.swarm.behaviour_mut().kad.kad()
    }

    /// Schedules a report of the routing table.
    fn table_changed(&mut self) {
        self.table_due.get_or_insert(self.table_seen.map_or_else(Instant::now, |seen| seen + TABLE_REST));
    }
}
