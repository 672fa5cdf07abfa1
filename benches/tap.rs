//! Measures the overhead that `kadscope_tap::Tap` adds to a PUT and a GET, compared with a bare `kad::Behaviour`. It
//! also measures the overhead of a full kadscope node, of its state, and of recording.
//!
//! Run it with `cargo bench --bench tap`.
//!
//! Ten measured nodes share one settled network of 200 nodes, and have the same routing table, settings, behaviors and
//! transport. They are DHT clients, so they receive no requests. In each round, they take turns running a PUT and then
//! a GET for the same new key.
//!
//! ```text
//!   recording    a session as in the application, with all events recorded to a file
//!   session      the same without a file; the hub keeps the last few minutes in memory
//!   scraped      the same with `--metrics`, read once per second
//!   kadscope     node::run, with a State that applies all events
//!   asking       the same, while it keeps reading other peers' routing tables
//!   no state     node::run, with all events dropped: the difference to kadscope is the cost of the state
//!   plain        as kadscope, with the policy for public networks: connections stay open for longer
//!   bare kad     a Swarm with the same behaviors, and nothing around kad
//!   tap          the same with `Tap::new(kad)`, without a listener
//!   tap + file   the same with `Tap::new(kad).record(file)`
//! ```
//!
//! The first node in a round runs against cold peers, so each round is paired with one in the opposite order. The most
//! reliable result is the median, over all pairs, of a node's time divided by that of bare kad in the same pair. Other
//! load on the machine affects both of these times alike.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]
#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

use std::{
    collections::BTreeSet,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    num::NonZeroUsize,
    ops::AddAssign,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use futures::StreamExt as _;
use kadscope::metrics::Listener;
use kadscope_engine::{
    command::{Command, DialTarget, DirectQuery, ModeChoice, NodeCommand},
    demo::SettledTables,
    dht::{Key, Multiaddr, NodeEvent, PROTOCOL, PeerId, Position, Timestamp},
    event::{CommandId, Event, NodeIndex},
    node::{self, NodeMessage, Policy, SubmittedCommand},
    session::{self, CommandSender, ObservedState, Progress, Session},
    state::State,
};
use kadscope_tap::Tap;
use libp2p::{
    StreamProtocol, Swarm, Transport as _, connection_limits,
    core::{
        transport::{MemoryTransport, timeout::TransportTimeout},
        upgrade::Version,
    },
    identify,
    identity::Keypair,
    kad::{self, Quorum, Record, RecordKey, store::MemoryStore},
    mdns, noise, ping,
    swarm::{self, NetworkBehaviour, SwarmEvent, behaviour::toggle::Toggle, derive_prelude::Either},
    yamux,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

/// The number of nodes in the network, not counting the measured ones.
const NETWORK_SIZE: usize = 200;
/// The names of the measured nodes, in the order in which they run.
const NODE_NAMES: [&str; 10] =
    ["recording", "session", "kadscope", "no state", "plain", "asking", "bare kad", "tap", "tap + file", "scraped"];
/// The index of the node that all others are compared with.
const BASELINE_INDEX: usize = 6;
/// The number of initial pairs of rounds that are discarded, because they open the connections.
const WARM_UP_PAIRS: u32 = 10;
const MEASURED_PAIRS: u32 = 500;
/// The common prefix length of the measured nodes. It is longer than the prefix they share with any other node.
const MEASURED_NODES_CPL: u16 = 14;

#[tokio::main]
async fn main() {
    let network = Network::start().await;
    let mut recording = SessionNode::start(&network, 3, Recording::ToFile).await;
    let mut session = SessionNode::start(&network, 5, Recording::Off).await;
    let mut kadscope = EngineNode::start(&network, 0, EventHandling::ApplyToState, Policy::DEMO).await;
    let mut stateless = EngineNode::start(&network, 1, EventHandling::Discard, Policy::DEMO).await;
    let mut plain = EngineNode::start(&network, 4, EventHandling::ApplyToState, Policy::REGULAR).await;
    let mut probing = ProbingNode::start(&network, 6).await;

    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let mut bare = SwarmNode::start(&network, 2, Either::Left).await;
    let mut tap = SwarmNode::start(&network, 7, |kad| Either::Right(Tap::new(kad))).await;
    let tap_with_file =
        |kad| Either::Right(Tap::new(kad).record(dir.path().join("lines")).expect("failed to create file"));
    let mut recording_tap = SwarmNode::start(&network, 8, tap_with_file).await;

    let mut scraped = SessionNode::start(&network, 9, Recording::Off).await;
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).expect("failed to bind a port");
    let metrics_address = listener.address();
    listener.serve(scraped.observed.clone()).expect("failed to start the metrics server");
    thread::spawn(move || scrape_until_closed(metrics_address));

    let mut samples: [Vec<Sample>; NODE_NAMES.len()] = Default::default();
    for pair in 0..WARM_UP_PAIRS + MEASURED_PAIRS {
        let forward = 2 * pair;
        let mut totals = [
            recording.run_round(forward).await,
            session.run_round(forward).await,
            kadscope.run_round(forward).await,
            stateless.run_round(forward).await,
            plain.run_round(forward).await,
            probing.run_round(forward).await,
            bare.run_round(forward).await,
            tap.run_round(forward).await,
            recording_tap.run_round(forward).await,
            scraped.run_round(forward).await,
        ];

        let reverse = forward + 1;
        totals[9] += scraped.run_round(reverse).await;
        totals[8] += recording_tap.run_round(reverse).await;
        totals[7] += tap.run_round(reverse).await;
        totals[6] += bare.run_round(reverse).await;
        totals[5] += probing.run_round(reverse).await;
        totals[4] += plain.run_round(reverse).await;
        totals[3] += stateless.run_round(reverse).await;
        totals[2] += kadscope.run_round(reverse).await;
        totals[1] += session.run_round(reverse).await;
        totals[0] += recording.run_round(reverse).await;

        if pair >= WARM_UP_PAIRS {
            for (node_samples, total) in samples.iter_mut().zip(totals) {
                node_samples.push(total);
            }
        }
    }

    println!("{NETWORK_SIZE} nodes, {MEASURED_PAIRS} pairs of rounds after {WARM_UP_PAIRS}; medians, for one round");
    println!("{:>10}  {:>9}  {:>9}  {:>9}  {:>8}  to bare kad", "", "PUT", "GET", "PUT+GET", "requests");
    for (name, node_samples) in NODE_NAMES.into_iter().zip(&samples) {
        print_row(name, node_samples, &samples[BASELINE_INDEX]);
    }
    println!(
        "targets, in the median of the pairs: kadscope and tap + file at most 1.05 times bare kad, tap at most 1.02"
    );
}

/// Prints the results of one node. Each sample covers a pair of rounds.
fn print_row(name: &str, samples: &[Sample], baseline: &[Sample]) {
    let median_ms_per_round = |duration: fn(&Sample) -> Duration| {
        quartile(samples.iter().map(|sample| duration(sample).as_secs_f64() * 1e3 / 2.0), 2)
    };
    let put = median_ms_per_round(|sample| sample.put);
    let get = median_ms_per_round(|sample| sample.get);
    let total = median_ms_per_round(Sample::total);
    let requests = samples.iter().map(|sample| f64::from(sample.requests)).sum::<f64>() / f64::from(2 * MEASURED_PAIRS);

    let ratios =
        samples.iter().zip(baseline).map(|(sample, baseline)| sample.total().div_duration_f64(baseline.total()));
    let [low, median, high] = [1, 2, 3].map(|nth| quartile(ratios.clone(), nth));

    println!(
        "{name:>10}  {put:>6.2} ms  {get:>6.2} ms  {total:>6.2} ms  {requests:>8.1}  \
         {median:.3} (half of the pairs: {low:.3} to {high:.3})"
    );
}

/// Reads the metrics once per second, as Prometheus would, until the server stops at the end of the benchmark.
fn scrape_until_closed(address: SocketAddr) {
    scrape(address).expect("the server should be listening");
    while scrape(address).is_ok() {
        thread::sleep(Duration::from_secs(1));
    }
}

fn scrape(address: SocketAddr) -> std::io::Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n")?;
    stream.read_to_end(&mut Vec::new())?;
    Ok(())
}

/// The duration and the request count of a single query.
struct QueryCost {
    duration: Duration,
    requests: u32,
}

/// The durations and the request count of a round, or of a pair of rounds.
struct Sample {
    put: Duration,
    get: Duration,
    requests: u32,
}

impl Sample {
    fn new(put: &QueryCost, get: &QueryCost) -> Self {
        Self { put: put.duration, get: get.duration, requests: put.requests + get.requests }
    }

    fn total(&self) -> Duration {
        self.put + self.get
    }
}

impl AddAssign for Sample {
    fn add_assign(&mut self, other: Self) {
        self.put += other.put;
        self.get += other.get;
        self.requests += other.requests;
    }
}

/// Returns the `nth` quartile of `values`. The second quartile is the median.
fn quartile(values: impl Iterator<Item = f64>, nth: usize) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() * nth / 4]
}

/// The keys and the listen address of a node.
struct Identity {
    keypair: Keypair,
    peer: PeerId,
    address: Multiaddr,
}

impl Identity {
    fn generate(node_index: usize) -> Self {
        let keypair = Keypair::generate_ed25519();
        let peer = keypair.public().to_peer_id();
        let address = format!("/memory/{}", node_index + 1).parse().expect("valid multiaddr");
        Self { keypair, peer, address }
    }

    /// Generates an identity so close to `other` that the same routing table fits both.
    fn generate_near(other: &Self, node_index: usize) -> Self {
        let position = other.position();
        std::iter::repeat_with(|| Self::generate(node_index))
            .find(|candidate| position.common_prefix(&candidate.position()) >= MEASURED_NODES_CPL)
            .expect("the iterator is endless")
    }

    fn position(&self) -> Position {
        Position::from_peer(&self.peer)
    }

    fn node_config(&self, table: Vec<(PeerId, Multiaddr)>) -> node::Config {
        let mut config = node::Config::new(self.keypair.clone());
        config.listen = vec![self.address.clone()];
        config.demo_node_count = NETWORK_SIZE;
        config.policy = Policy::DEMO;
        config.initial_table = Some(table);
        config
    }
}

/// The running network, and the identities and routing table that the measured nodes start with.
struct Network {
    measured: Vec<Identity>,
    table: Vec<(PeerId, Multiaddr)>,
    /// Each node stops when its sender is dropped.
    _inboxes: Vec<mpsc::Sender<NodeMessage>>,
}

impl Network {
    async fn start() -> Self {
        let members: Vec<_> = (0..NETWORK_SIZE).map(Identity::generate).collect();
        let mut measured = vec![Identity::generate(NETWORK_SIZE)];
        for index in 1..NODE_NAMES.len() {
            measured.push(Identity::generate_near(&measured[0], NETWORK_SIZE + index));
        }

        let mut positions: Vec<_> = members.iter().map(Identity::position).collect();
        let tables = SettledTables::new(positions.clone(), 7);
        let routing_table = |tables: &SettledTables, node_index: usize| -> Vec<(PeerId, Multiaddr)> {
            tables
                .entries(NodeIndex(node_index), 20)
                .map(|index| (members[index.0].peer, members[index.0].address.clone()))
                .collect()
        };

        let (ready_tx, mut ready_rx) = mpsc::unbounded_channel();
        let mut inboxes = Vec::new();
        for (node_index, member) in members.iter().enumerate() {
            let (commands_tx, commands_rx) = mpsc::channel(1);
            inboxes.push(commands_tx);

            let config = member.node_config(routing_table(&tables, node_index));
            let ready_tx = ready_tx.clone();
            let on_event = move |event| {
                if matches!(event, Event::Node(NodeEvent::RoutingTable { .. })) {
                    let _ = ready_tx.send(node_index);
                }
            };
            tokio::spawn(node::run(config, commands_rx, Some(Box::new(on_event))));
        }

        let mut ready = BTreeSet::new();
        while ready.len() < NETWORK_SIZE {
            ready.insert(ready_rx.recv().await.expect("a sender is alive"));
        }

        // The measured nodes all use the routing table that the first of them would have as a member.
        positions.push(measured[0].position());
        let table = routing_table(&SettledTables::new(positions, 7), NETWORK_SIZE);
        Self { measured, table, _inboxes: inboxes }
    }

    /// Returns the configuration of the measured node at `index`.
    fn client_config(&self, index: usize) -> node::Config {
        let mut config = self.measured[index].node_config(self.table.clone());
        config.mode = ModeChoice::Client;
        config
    }
}

/// A measured node that is built on the kadscope engine.
trait MeasuredNode {
    /// Runs a query to completion.
    async fn run_query(&mut self, command: NodeCommand) -> QueryCost;

    async fn run_round(&mut self, round: u32) -> Sample {
        let key = Key::new(format!("key {round}"));
        let put =
            self.run_query(NodeCommand::Put { key: key.clone(), value: b"value".to_vec(), in_region: false }).await;
        let get = self.run_query(NodeCommand::Get { key }).await;
        Sample::new(&put, &get)
    }
}

#[derive(PartialEq)]
enum EventHandling {
    ApplyToState,
    Discard,
}

/// A kadscope node that runs without a session.
struct EngineNode {
    commands: mpsc::Sender<NodeMessage>,
    /// Receives the request count of each finished query.
    finished: mpsc::UnboundedReceiver<u32>,
}

impl EngineNode {
    async fn start(network: &Network, index: usize, event_handling: EventHandling, policy: Policy) -> Self {
        let mut config = network.client_config(index);
        config.policy = policy;
        let (commands_tx, commands_rx) = mpsc::channel(16);
        let (finished_tx, finished_rx) = mpsc::unbounded_channel();
        let (ready_tx, ready_rx) = oneshot::channel();

        let mut state = State::new(config.session_info());
        let mut ready_tx = Some(ready_tx);
        let start = Instant::now();
        let on_event = move |event: Event| {
            if event_handling == EventHandling::ApplyToState {
                state.apply(&event, Timestamp::from(start.elapsed()));
            }
            match &event {
                Event::Node(NodeEvent::QueryFinished { asked, .. }) => {
                    let _ = finished_tx.send(*asked);
                }
                Event::Node(NodeEvent::RoutingTable { .. }) => {
                    if let Some(ready_tx) = ready_tx.take() {
                        let _ = ready_tx.send(());
                    }
                }
                _ => {}
            }
        };
        tokio::spawn(node::run(config, commands_rx, Some(Box::new(on_event))));

        ready_rx.await.expect("the node should be running");
        Self { commands: commands_tx, finished: finished_rx }
    }

    async fn send(&self, command_id: CommandId, command: NodeCommand) {
        let order = NodeMessage::RunCommand(SubmittedCommand { command_id, line: String::new(), command });
        assert!(self.commands.send(order).await.is_ok(), "the node has stopped");
    }
}

impl MeasuredNode for EngineNode {
    async fn run_query(&mut self, command: NodeCommand) -> QueryCost {
        let start = Instant::now();
        self.send(CommandId(1), command).await;
        let requests = self.finished.recv().await.expect("the node should be running");
        QueryCost { duration: start.elapsed(), requests }
    }
}

/// A kadscope node that starts reading another peer's routing table before each query.
struct ProbingNode {
    node: EngineNode,
    targets: Vec<(PeerId, Multiaddr)>,
    probe_count: usize,
}

impl ProbingNode {
    async fn start(network: &Network, index: usize) -> Self {
        let node = EngineNode::start(network, index, EventHandling::ApplyToState, Policy::DEMO).await;
        Self { node, targets: network.table.clone(), probe_count: 0 }
    }
}

impl MeasuredNode for ProbingNode {
    async fn run_query(&mut self, command: NodeCommand) -> QueryCost {
        self.probe_count += 1;
        let (peer, address) = self.targets[self.probe_count % self.targets.len()].clone();
        let target = DialTarget::Address(address.with_p2p(peer).expect("the address has no peer ID yet"));

        // Probes count their IDs down from the top, so that they never collide with the ID of the measured query.
        let command_id = CommandId(u64::MAX - self.probe_count as u64);
        self.node.send(command_id, NodeCommand::Ask { target, query: DirectQuery::Table }).await;

        self.node.run_query(command).await
    }
}

enum Recording {
    ToFile,
    Off,
}

/// A kadscope node that runs in a session.
struct SessionNode {
    commands: CommandSender,
    progress: mpsc::UnboundedReceiver<Progress>,
    observed: ObservedState,
    _dir: tempfile::TempDir,
}

impl SessionNode {
    async fn start(network: &Network, index: usize, recording: Recording) -> Self {
        let config = session::Config::Node(network.client_config(index));
        let dir = tempfile::tempdir().expect("failed to create temp dir");
        let path = dir.path().join("session.jsonl");
        let start = Instant::now();
        let clock = Arc::new(move || Timestamp::from(start.elapsed()));

        let (Session { observed, commands, .. }, progress) = session::start(config, clock, |hub| {
            let result = match recording {
                Recording::ToFile => hub.start_recording(&path, None, None),
                Recording::Off => Ok(()),
            };
            result.map(|()| hub.subscribe_progress())
        })
        .expect("failed to start recording");

        let mut state = observed.current();
        state
            .wait_for(|state| state.buckets.entry_count() == network.table.len())
            .await
            .expect("the node should be running");
        Self { commands, progress, observed, _dir: dir }
    }
}

impl MeasuredNode for SessionNode {
    async fn run_query(&mut self, command: NodeCommand) -> QueryCost {
        let start = Instant::now();
        self.commands.submit(String::new(), Command::Node(command)).expect("the node should be running");
        while let Progress::Started(_) = self.progress.recv().await.expect("the node should be running") {}
        let duration = start.elapsed();

        let state = self.observed.current();
        let requests = state.borrow().queries.iter().next().map_or(0, |query| query.requests);
        QueryCost { duration, requests }
    }
}

type Kad = kad::Behaviour<MemoryStore>;

type MaybeTappedKad = Either<Kad, Tap<MemoryStore>>;

/// The same behaviors as in a kadscope node, with either bare kad or the tap.
#[derive(NetworkBehaviour)]
struct NodeBehaviour {
    limits: Toggle<connection_limits::Behaviour>,
    kad: MaybeTappedKad,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    mdns: Toggle<mdns::tokio::Behaviour>,
}

impl NodeBehaviour {
    /// Creates the behaviors, with those settings of a kadscope node that affect a PUT or a GET.
    fn new(identity: &Identity, wrap: impl FnOnce(Kad) -> MaybeTappedKad) -> Self {
        let mut kad_config = kad::Config::new(StreamProtocol::new(PROTOCOL));
        kad_config
            .set_kbucket_size(kad::K_VALUE)
            .set_replication_factor(NonZeroUsize::new(20).unwrap_or(kad::K_VALUE))
            .set_parallelism(kad::ALPHA_VALUE)
            .set_periodic_bootstrap_interval(None);
        let mut kad = kad::Behaviour::with_config(identity.peer, MemoryStore::new(identity.peer), kad_config);
        kad.set_mode(Some(kad::Mode::Client));

        let identify_config = identify::Config::new("/kadscope/1.0.0".to_owned(), identity.keypair.public())
            .with_agent_version(concat!("kadscope/", env!("CARGO_PKG_VERSION")).to_owned())
            .with_push_listen_addr_updates(true)
            .with_cache_size(0);

        // Connection limits and mDNS are disabled, as in a demo network.
        Self {
            limits: None.into(),
            kad: wrap(kad),
            identify: identify::Behaviour::new(identify_config),
            ping: ping::Behaviour::new(ping::Config::new()),
            mdns: None.into(),
        }
    }

    fn kad(&mut self) -> &mut Kad {
        match &mut self.kad {
            Either::Left(kad) => kad,
            Either::Right(tap) => tap,
        }
    }
}

/// A query for a [`SwarmNode`], with its key.
enum SwarmQuery {
    Put(Vec<u8>),
    Get(Vec<u8>),
}

struct SwarmOrder {
    query: SwarmQuery,
    /// Receives the number of requests when the query has finished.
    done: oneshot::Sender<u32>,
}

/// A plain libp2p swarm. Like the other nodes, it is driven by its own task.
struct SwarmNode {
    commands: mpsc::Sender<SwarmOrder>,
}

impl SwarmNode {
    async fn start(network: &Network, index: usize, wrap: impl FnOnce(Kad) -> MaybeTappedKad) -> Self {
        let identity = &network.measured[index];
        let transport = MemoryTransport::new()
            .upgrade(Version::V1Lazy)
            .authenticate(noise::Config::new(&identity.keypair).expect("failed to configure Noise"))
            .multiplex(yamux::Config::default())
            .boxed();
        let transport = TransportTimeout::new(transport, Duration::from_secs(15)).boxed();
        let config = swarm::Config::with_tokio_executor().with_idle_connection_timeout(Policy::DEMO.idle_timeout);
        let mut swarm = Swarm::new(transport, NodeBehaviour::new(identity, wrap), identity.peer, config);

        swarm.listen_on(identity.address.clone()).expect("the memory port should be free");
        swarm.add_external_address(identity.address.clone());
        for (peer, address) in &network.table {
            swarm.behaviour_mut().kad().add_address(peer, address.clone());
        }

        // The first listen address would trigger a bootstrap. Starting and finishing one by hand prevents that.
        if let Ok(id) = swarm.behaviour_mut().kad().bootstrap()
            && let Some(mut query) = swarm.behaviour_mut().kad().query_mut(&id)
        {
            query.finish();
        }
        while let Ok(Some(_)) = timeout(Duration::from_millis(200), swarm.next()).await {}

        let entries: usize = swarm.behaviour_mut().kad().kbuckets().map(|bucket| bucket.num_entries()).sum();
        assert_eq!(entries, network.table.len(), "all measured nodes should have the same routing table");

        let (commands_tx, commands_rx) = mpsc::channel(16);
        tokio::spawn(drive_swarm(swarm, commands_rx));
        Self { commands: commands_tx }
    }

    async fn run_round(&mut self, round: u32) -> Sample {
        let key = format!("key {round}").into_bytes();
        let put = self.run_query(SwarmQuery::Put(key.clone())).await;
        let get = self.run_query(SwarmQuery::Get(key)).await;
        Sample::new(&put, &get)
    }

    async fn run_query(&mut self, query: SwarmQuery) -> QueryCost {
        let (done_tx, done_rx) = oneshot::channel();
        let start = Instant::now();
        self.commands.send(SwarmOrder { query, done: done_tx }).await.expect("the node should be running");
        let requests = done_rx.await.expect("the node should be running");
        QueryCost { duration: start.elapsed(), requests }
    }
}

fn start_query(kad: &mut Kad, query: SwarmQuery) -> kad::QueryId {
    match query {
        SwarmQuery::Put(key) => {
            let record = Record { key: key.into(), value: b"value".to_vec(), publisher: None, expires: None };
            kad.put_record(record, Quorum::All).expect("the local store should accept the record")
        }
        SwarmQuery::Get(key) => kad.get_record(RecordKey::from(key)),
    }
}

/// Polls the swarm and runs one query at a time, until the channel closes.
async fn drive_swarm(mut swarm: Swarm<NodeBehaviour>, mut commands: mpsc::Receiver<SwarmOrder>) {
    let mut running: Option<(kad::QueryId, oneshot::Sender<u32>)> = None;
    loop {
        tokio::select! {
            order = commands.recv() => {
                let Some(SwarmOrder { query, done }) = order else { return };
                let id = start_query(swarm.behaviour_mut().kad(), query);
                running = Some((id, done));
            }
            event = swarm.select_next_some() => {
                if let SwarmEvent::Behaviour(NodeBehaviourEvent::Kad(event)) = event
                    && let kad::Event::OutboundQueryProgressed { id, stats, step, .. } = event.into_inner()
                    && step.last
                    && let Some((_, done)) = running.take_if(|(running_id, _)| *running_id == id)
                {
                    let _ = done.send(stats.num_requests());
                }
            }
        }
    }
}
