//! Measures the cost of the tap: a PUT and a GET through `kadscope_tap::Tap`, compared with those of a bare
//! `kad::Behaviour`. Also that of a kadscope node, its state and its recording.
//!
//! `cargo bench --bench tap`. One settled network of 200 running nodes is built once. Ten measured nodes have the
//! same routing table, settings, behaviors and transport. They are clients, so no node sends them requests. They take
//! turns, with a new key each round, the same for all: a PUT to its end, then a GET to its end.
//!
//! ```text
//!   recording    a session, as in the program, with all its events recorded to a file
//!   session      the same without the file: the hub, which keeps the last minutes in memory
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
//! The first node in a round finds the others cold, so each round is followed by one in the opposite order; the two
//! make a pair. The figure to look at is the median, over all pairs, of the ratio of the times within a pair: other
//! load on the machine affects both of them.

#![expect(clippy::print_stdout, reason = "a measurement prints its figures")]

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    num::NonZeroUsize,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use futures::StreamExt as _;
use kadscope::metrics::Listener;
use kadscope_engine::{
    command::{Command, DialTarget, DirectQuery, ModeChoice, NodeCommand},
    demo::Tables,
    dht::{Event, Key, Multiaddr, NodeEvent, PROTOCOL, PeerId, Position, Timestamp},
    node::{self, GivenCommand, NodeOrder, Policy},
    session::{self, Commands, Observed, Progress, Session},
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

/// Nodes in the network.
const NODES: usize = 200;
/// Pairs of rounds that are not counted, in which connections are opened.
const WARM_UP: u32 = 10;
/// Pairs of rounds that are counted.
const PAIRS: u32 = 500;
/// Leading bits that the measured nodes share: more than any of them shares with another node.
const NEAR: u16 = 14;

#[tokio::main]
async fn main() {
    let network = Network::start().await;
    let mut recording = InSession::start(&network, 3, true).await;
    let mut session = InSession::start(&network, 5, false).await;
    let mut tapped = Tapped::start(&network, 0, true, Policy::DEMO).await;
    let mut unkept = Tapped::start(&network, 1, false, Policy::DEMO).await;
    let mut plain = Tapped::start(&network, 4, true, Policy::PLAIN).await;
    let mut asking = Asking::start(&network, 6).await;
    let folder = tempfile::tempdir().expect("a folder");
    let mut bare = Bare::start(&network, 2, Either::Left).await;
    let mut tap = Bare::start(&network, 7, |kad| Either::Right(Tap::new(kad))).await;
    let recorded = |kad| Either::Right(Tap::new(kad).record(folder.path().join("lines")).expect("a file"));
    let mut listening = Bare::start(&network, 8, recorded).await;
    let mut scraped = InSession::start(&network, 9, false).await;
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let metrics = listener.address();
    listener.serve(scraped.observed.clone()).expect("it can be waited for");
    thread::spawn(move || scrape(metrics));
    let mut times: [Vec<Times>; 10] = Default::default();
    for pair in 0..WARM_UP + PAIRS {
        let (round, back) = (2 * pair, 2 * pair + 1);
        let mut both = [
            recording.round(round).await,
            session.round(round).await,
            tapped.round(round).await,
            unkept.round(round).await,
            plain.round(round).await,
            asking.round(round).await,
            bare.round(round).await,
            tap.round(round).await,
            listening.round(round).await,
            scraped.round(round).await,
        ];
        both[9] += scraped.round(back).await;
        both[8] += listening.round(back).await;
        both[7] += tap.round(back).await;
        both[6] += bare.round(back).await;
        both[5] += asking.round(back).await;
        both[4] += plain.round(back).await;
        both[3] += unkept.round(back).await;
        both[2] += tapped.round(back).await;
        both[1] += session.round(back).await;
        both[0] += recording.round(back).await;
        if pair >= WARM_UP {
            times.iter_mut().zip(both).for_each(|(all, time)| all.push(time));
        }
    }
    println!("{NODES} nodes, {PAIRS} pairs of rounds after {WARM_UP}; medians, for one round");
    println!("{:>10}  {:>9}  {:>9}  {:>9}  {:>8}  to bare kad", "", "PUT", "GET", "PUT+GET", "requests");
    for (name, all) in
        ["recording", "session", "kadscope", "no state", "plain", "asking", "bare kad", "tap", "tap + file", "scraped"]
            .into_iter()
            .zip(&times)
    {
        let [put, get, both] = [|of: &Times| of.put, |of: &Times| of.get, Times::both]
            .map(|what: fn(&Times) -> Duration| quantile(all.iter().map(|of| what(of).as_secs_f64() * 1e3 / 2.0), 2));
        let requests = all.iter().map(|of| f64::from(of.requests)).sum::<f64>() / f64::from(2 * PAIRS);
        let ratios = || all.iter().zip(&times[6]).map(|(of, bare)| of.both().div_duration_f64(bare.both()));
        let [low, middle, high] = [1, 2, 3].map(|quarter| quantile(ratios(), quarter));
        println!(
            "{name:>10}  {put:>6.2} ms  {get:>6.2} ms  {both:>6.2} ms  {requests:>8.1}  {middle:.3} (half of the pairs: {low:.3} to {high:.3})"
        );
    }
    println!(
        "targets, in the median of the pairs: kadscope and tap + file at most 1.05 times bare kad, tap at most 1.02"
    );
}

/// Reads the metrics once per second, as Prometheus would.
fn scrape(metrics: SocketAddr) {
    loop {
        let mut stream = TcpStream::connect(metrics).expect("it listens");
        stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").expect("it reads");
        stream.read_to_end(&mut Vec::new()).expect("it responds");
        thread::sleep(Duration::from_secs(1));
    }
}

/// The duration of a round or of a pair, and the number of requests in it.
struct Times {
    put: Duration,
    get: Duration,
    requests: u32,
}

impl Times {
    fn both(&self) -> Duration {
        self.put + self.get
    }
}

impl std::ops::AddAssign for Times {
    fn add_assign(&mut self, more: Self) {
        self.put += more.put;
        self.get += more.get;
        self.requests += more.requests;
    }
}

/// Returns the number that this many quarters of the numbers are below.
fn quantile(numbers: impl Iterator<Item = f64>, quarters: usize) -> f64 {
    let mut numbers: Vec<f64> = numbers.collect();
    numbers.sort_by(f64::total_cmp);
    numbers[numbers.len() * quarters / 4]
}

/// The network, and what the measured nodes start with.
struct Network {
    /// The last ten are the measured nodes.
    nodes: Vec<(Keypair, PeerId, Multiaddr)>,
    table: Vec<(PeerId, Multiaddr)>,
    _inboxes: Vec<mpsc::Sender<NodeOrder>>,
}

impl Network {
    async fn start() -> Self {
        let mut nodes: Vec<(Keypair, PeerId, Multiaddr)> = (0..=NODES).map(new_identity).collect();
        nodes.extend([1, 2, 3, 4, 5, 6, 7, 8, 9].map(|nth| close_identity(&nodes[NODES].1, NODES + nth)));
        let living = nodes.iter().take(NODES);
        let mut positions: Vec<Position> = living.map(|(_, peer, _)| Position::of_peer(peer)).collect();
        let tables = Tables::new(positions.clone(), 7);
        let table_of = |tables: &Tables, number: usize| -> Vec<(PeerId, Multiaddr)> {
            tables.of(number, 20).map(|at| (nodes[at].1, nodes[at].2.clone())).collect()
        };
        let (started, mut starts) = mpsc::unbounded_channel();
        let mut inboxes = Vec::new();
        for (number, asked) in nodes.iter().enumerate().take(NODES) {
            let (inbox, commands) = mpsc::channel(1);
            inboxes.push(inbox);
            let started = started.clone();
            let config = settled(asked, table_of(&tables, number));
            let report = move |event| {
                if matches!(event, Event::Node(NodeEvent::RoutingTable { .. })) {
                    let _ = started.send(number);
                }
            };
            tokio::spawn(node::run(config, commands, Some(Box::new(report))));
        }
        let mut ready = std::collections::BTreeSet::new();
        while ready.len() < NODES {
            ready.insert(starts.recv().await.expect("the nodes start"));
        }
        positions.push(Position::of_peer(&nodes[NODES].1));
        let table = table_of(&Tables::new(positions, 7), NODES);
        Self { table, nodes, _inboxes: inboxes }
    }
}

fn new_identity(number: usize) -> (Keypair, PeerId, Multiaddr) {
    let identity = Keypair::generate_ed25519();
    let peer = identity.public().to_peer_id();
    (identity, peer, format!("/memory/{}", number + 1).parse().expect("a multiaddr"))
}

/// Returns a node so close to `of` that the same peers belong in the same buckets of both.
fn close_identity(of: &PeerId, number: usize) -> (Keypair, PeerId, Multiaddr) {
    let place = Position::of_peer(of);
    let near = |(_, peer, _): &(Keypair, PeerId, Multiaddr)| place.common_prefix(&Position::of_peer(peer)) >= NEAR;
    std::iter::repeat_with(|| new_identity(number)).find(near).expect("there is no end of them")
}

fn settled(identity: &(Keypair, PeerId, Multiaddr), table: Vec<(PeerId, Multiaddr)>) -> node::Config {
    let mut config = node::Config::new(identity.0.clone());
    config.listen = vec![identity.2.clone()];
    (config.nodes, config.policy) = (NODES, Policy::DEMO);
    config.table = Some(table);
    config
}

/// A measured kadscope node.
trait Node {
    /// Runs a query to its end. Returns how long it took, and the number of its requests.
    async fn query(&mut self, command: NodeCommand) -> (Duration, u32);

    async fn round(&mut self, round: u32) -> Times {
        let key = Key::new(format!("key {round}"));
        let (put, stores) =
            self.query(NodeCommand::Put { key: key.clone(), value: b"value".to_vec(), in_region: false }).await;
        let (get, asks) = self.query(NodeCommand::Get { key }).await;
        Times { put, get, requests: stores + asks }
    }
}

/// A kadscope node whose events are applied to a state, or dropped.
struct Tapped {
    commands: mpsc::Sender<NodeOrder>,
    ends: mpsc::UnboundedReceiver<u32>,
}

impl Tapped {
    async fn start(network: &Network, nth: usize, has_state: bool, policy: Policy) -> Self {
        let mut config = settled(&network.nodes[NODES + nth], network.table.clone());
        (config.mode, config.policy) = (ModeChoice::Client, policy);
        let (commands, inbox) = mpsc::channel(16);
        let (said, mut ends) = mpsc::unbounded_channel();
        let (mut state, start, mut settled) = (State::new(config.session()), Instant::now(), false);
        let report = move |event: Event| {
            let end = match &event {
                Event::Node(NodeEvent::QueryFinished { asked, .. }) => Some(*asked),
                Event::Node(NodeEvent::RoutingTable { .. }) if !std::mem::replace(&mut settled, true) => Some(0),
                _ => None,
            };
            if has_state {
                state.apply(&event, Timestamp::from(start.elapsed()));
            }
            if let Some(asked) = end {
                let _ = said.send(asked);
            }
        };
        tokio::spawn(node::run(config, inbox, Some(Box::new(report))));
        ends.recv().await.expect("it settles");
        Self { commands, ends }
    }
}

impl Node for Tapped {
    async fn query(&mut self, command: NodeCommand) -> (Duration, u32) {
        let start = Instant::now();
        let order = NodeOrder::Perform(GivenCommand { n: 1, line: String::new(), command });
        self.commands.send(order).await.map_err(|_| "gone").expect("the node runs");
        let asked = self.ends.recv().await.expect("the node runs");
        (start.elapsed(), asked)
    }
}

/// A kadscope node that also reads other peers' routing tables.
struct Asking {
    node: Tapped,
    others: Vec<(PeerId, Multiaddr)>,
    asked: usize,
}

impl Asking {
    async fn start(network: &Network, nth: usize) -> Self {
        let node = Tapped::start(network, nth, true, Policy::DEMO).await;
        Self { node, others: network.table.clone(), asked: 0 }
    }
}

impl Node for Asking {
    async fn query(&mut self, command: NodeCommand) -> (Duration, u32) {
        self.asked += 1;
        let (peer, address) = self.others[self.asked % self.others.len()].clone();
        let target = DialTarget::Address(address.with_p2p(peer).expect("an address that names nobody"));
        let command_of_it = NodeCommand::Ask { target, query: DirectQuery::Table };
        let order = NodeOrder::Perform(GivenCommand {
            n: u64::MAX - u64::try_from(self.asked).expect("few"),
            line: String::new(),
            command: command_of_it,
        });
        self.node.commands.send(order).await.map_err(|_| "gone").expect("the node runs");
        self.node.query(command).await
    }
}

/// A kadscope node in a session, recorded to a file or not.
struct InSession {
    commands: Commands,
    progress: mpsc::UnboundedReceiver<Progress>,
    observed: Observed,
    _folder: tempfile::TempDir,
}

impl InSession {
    async fn start(network: &Network, nth: usize, is_recorded: bool) -> Self {
        let mut config = settled(&network.nodes[NODES + nth], network.table.clone());
        config.mode = ModeChoice::Client;
        let folder = tempfile::tempdir().expect("a folder");
        let (file, start) = (folder.path().join("session.jsonl"), Instant::now());
        let clock = Arc::new(move || Timestamp::from(start.elapsed()));
        let begun = session::start_with(session::Config::Node(config), clock, |hub| {
            let recorded = if is_recorded { hub.record(&file, None, None) } else { Ok(()) };
            recorded.map(|()| hub.progress())
        });
        let (Session { mut observed, commands, .. }, progress) = begun.expect("can be written");
        let mut state = observed.borrow_and_update().clone();
        state.wait_for(|state| state.buckets.entries() == network.table.len()).await.expect("it settles");
        Self { commands, progress, observed, _folder: folder }
    }
}

impl Node for InSession {
    async fn query(&mut self, command: NodeCommand) -> (Duration, u32) {
        let start = Instant::now();
        self.commands.give(String::new(), Command::Node(command)).expect("the node runs");
        while let Progress::Started(_) = self.progress.recv().await.expect("the node runs") {}
        let took = start.elapsed();
        let state = self.observed.borrow();
        let asked = state.borrow().queries.iter().next().map_or(0, |query| query.asked);
        (took, asked)
    }
}

type Kad = kad::Behaviour<MemoryStore>;

/// The behaviors of a kadscope node, with bare kad or the tap.
#[derive(NetworkBehaviour)]
struct Plain {
    limits: Toggle<connection_limits::Behaviour>,
    kad: Either<Kad, Tap<MemoryStore>>,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    mdns: Toggle<mdns::tokio::Behaviour>,
}

impl Plain {
    fn kad(&mut self) -> &mut Kad {
        match &mut self.kad {
            Either::Left(kad) => kad,
            Either::Right(tap) => tap,
        }
    }
}

/// A query for the bare node.
enum Ask {
    Put(Vec<u8>),
    Get(Vec<u8>),
}

/// A bare swarm, driven by its own task like the other nodes.
struct Bare {
    commands: mpsc::Sender<(Ask, oneshot::Sender<u32>)>,
}

impl Bare {
    async fn start(network: &Network, nth: usize, wrap: impl FnOnce(Kad) -> Either<Kad, Tap<MemoryStore>>) -> Self {
        let (identity, me, address) = &network.nodes[NODES + nth];
        let mut swarm = Swarm::new(
            TransportTimeout::new(
                MemoryTransport::new()
                    .upgrade(Version::V1Lazy)
                    .authenticate(noise::Config::new(identity).expect("an identity"))
                    .multiplex(yamux::Config::default())
                    .boxed(),
                Duration::from_secs(15),
            )
            .boxed(),
            plain(identity, *me, wrap),
            *me,
            swarm::Config::with_tokio_executor().with_idle_connection_timeout(Policy::DEMO.idle),
        );
        swarm.listen_on(address.clone()).expect("a free memory port");
        swarm.add_external_address(address.clone());
        for (peer, address) in &network.table {
            swarm.behaviour_mut().kad().add_address(peer, address.clone());
        }
        if let Ok(id) = swarm.behaviour_mut().kad().bootstrap()
            && let Some(mut query) = swarm.behaviour_mut().kad().query_mut(&id)
        {
            query.finish(); // the bootstrap that the first listening address triggers
        }
        while let Ok(Some(_)) = timeout(Duration::from_millis(200), swarm.next()).await {}
        let entries: usize = swarm.behaviour_mut().kad().kbuckets().map(|bucket| bucket.num_entries()).sum();
        assert_eq!(entries, network.table.len(), "both have the same table");
        let (commands, inbox) = mpsc::channel(16);
        tokio::spawn(drive(swarm, inbox));
        Self { commands }
    }

    async fn round(&mut self, round: u32) -> Times {
        let key = format!("key {round}").into_bytes();
        let (put, stores) = self.query(Ask::Put(key.clone())).await;
        let (get, asks) = self.query(Ask::Get(key)).await;
        Times { put, get, requests: stores + asks }
    }

    async fn query(&mut self, ask: Ask) -> (Duration, u32) {
        let (said, end) = oneshot::channel();
        let start = Instant::now();
        self.commands.send((ask, said)).await.expect("the node runs");
        let asked = end.await.expect("the node runs");
        (start.elapsed(), asked)
    }
}

/// Returns the behaviors of a kadscope node, with the settings that matter for a PUT or a GET.
fn plain(identity: &Keypair, me: PeerId, wrap: impl FnOnce(Kad) -> Either<Kad, Tap<MemoryStore>>) -> Plain {
    let mut settings = kad::Config::new(StreamProtocol::new(PROTOCOL));
    settings
        .set_kbucket_size(kad::K_VALUE)
        .set_replication_factor(NonZeroUsize::new(20).unwrap_or(kad::K_VALUE))
        .set_parallelism(kad::ALPHA_VALUE)
        .set_periodic_bootstrap_interval(None);
    let mut kad = kad::Behaviour::with_config(me, MemoryStore::new(me), settings);
    kad.set_mode(Some(kad::Mode::Client));
    let agent = identify::Config::new("/kadscope/1.0.0".to_owned(), identity.public())
        .with_agent_version(concat!("kadscope/", env!("CARGO_PKG_VERSION")).to_owned())
        .with_push_listen_addr_updates(true)
        .with_cache_size(0);
    Plain {
        limits: None.into(), // as in a demo network
        kad: wrap(kad),
        identify: identify::Behaviour::new(agent),
        ping: ping::Behaviour::new(ping::Config::new()),
        mdns: None.into(),
    }
}

async fn drive(mut swarm: Swarm<Plain>, mut inbox: mpsc::Receiver<(Ask, oneshot::Sender<u32>)>) {
    let mut waiting: Option<(kad::QueryId, oneshot::Sender<u32>)> = None;
    loop {
        tokio::select! {
            asked = inbox.recv() => {
                let Some((ask, said)) = asked else { return };
                let kad = swarm.behaviour_mut().kad();
                let id = match ask {
                    Ask::Put(key) => {
                        let record = Record { key: key.into(), value: b"value".to_vec(), publisher: None, expires: None };
                        kad.put_record(record, Quorum::All).expect("it is kept")
                    }
                    Ask::Get(key) => kad.get_record(RecordKey::from(key)),
                };
                waiting = Some((id, said));
            }
            event = swarm.select_next_some() => {
                if let SwarmEvent::Behaviour(PlainEvent::Kad(event)) = event
                    && let kad::Event::OutboundQueryProgressed { id, stats, step, .. } = event.into_inner()
                    && step.last
                    && let Some((_, said)) = waiting.take_if(|(awaited, _)| *awaited == id)
                {
                    let _ = said.send(stats.num_requests());
                }
            }
        }
    }
}
