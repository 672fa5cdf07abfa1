//! Shared test helpers, chiefly a harness that runs a node, sends it commands and records its events.

#![allow(dead_code, clippy::allow_attributes, reason = "each benchmark uses only some of the helpers")]

pub(crate) mod assertions;
pub(crate) mod child;
pub(crate) mod churn;
#[path = "../../engine/src/recording/line/tests/random.rs"]
pub(crate) mod events;
#[cfg(unix)]
pub(crate) mod files;
pub(crate) mod identity;
pub(crate) mod lecture;
pub(crate) mod memory;
pub(crate) mod pipe;
pub(crate) mod process;
pub(crate) mod scripted;
pub(crate) mod static_network;
pub(crate) mod swarm;
#[cfg(unix)]
pub(crate) mod terminal;
pub(crate) mod tools;
pub(crate) mod wait;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    convert::Infallible,
    fmt::Display,
    io::{self, Write as _},
    mem,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use identity::new_identity;
use kadscope_engine::{
    command::{Command, NameMatch, NodeCommand, parse},
    demo,
    dht::{Cause, Key, Multiaddr, NodeEvent, PeerId, QueryId, SessionInfo, Timestamp},
    event::{CommandId, Event},
    node::{self, SubmittedCommand},
    session::{self, CommandTarget, Session},
    state::{DemoNetwork, State, notices::Tone, resolve_peer_name},
};
use libp2p::identity::Keypair;
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;
use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::timeout_at,
};
use wait::{Deadline, time_out, within_deadline};

/// Returns the longest that a test waits for anything. The default is generous because CI machines are slow.
pub(crate) fn test_timeout() -> Duration {
    const DEFAULT_SECONDS: u64 = 180;

    let seconds = std::env::var("KADSCOPE_TEST_TIMEOUT")
        .map_or(DEFAULT_SECONDS, |text| text.parse().expect("KADSCOPE_TEST_TIMEOUT should be a number of seconds"));
    Duration::from_secs(seconds)
}

/// The limit for something that consists of many waits, such as the life of a process or a whole lesson.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_mins(15);

/// A memory address without a listener. All tests share the memory ports, and demo networks count theirs up from 1.
pub(crate) const UNUSED_MEMORY_ADDRESS: &str = "/memory/1125899906842624";

/// The number of events that a failed wait prints.
const REPORTED_EVENTS: usize = 10;

/// The number of commands that can be queued for a node or demo network.
const INBOX_CAPACITY: usize = 16;

/// The IDs of the manual's exercise, for [`NodeHarness::with_ids`].
pub(crate) const EXERCISE_IDS: &str = "1,4,7,10,11,13,14";

pub(crate) fn key(text: &str) -> Key {
    Key::new(text)
}

pub(crate) fn temp_dir() -> TempDir {
    tempfile::tempdir().expect("failed to create a temporary folder")
}

/// Returns this operating system's error message for a missing file.
pub(crate) fn file_not_found_message() -> String {
    const ENOENT: i32 = 2;
    kadscope_engine::dht::plain_error_message(&io::Error::from_raw_os_error(ENOENT))
}

/// Reports that a test was skipped because of the kernel or missing permissions. Writing to stderr directly bypasses
/// the test runner's output capture.
pub(crate) fn report_skipped(reason: &str) {
    let _ = writeln!(io::stderr(), "SKIPPED: {reason}");
}

/// Prints a line that the test runner shows only if the test fails.
#[expect(clippy::print_stderr, reason = "only this macro is captured")]
pub(crate) fn print_captured(line: &str) {
    eprintln!("{line}");
}

/// Returns a peer ID that depends only on `number`.
pub(crate) fn fixed_peer_id(number: u16) -> PeerId {
    // The IDs are cached because deriving a key is slow.
    static CACHE: Mutex<BTreeMap<u16, PeerId>> = Mutex::new(BTreeMap::new());

    let mut cache = CACHE.lock().expect("the lock should not be poisoned");
    *cache.entry(number).or_insert_with(|| {
        let mut seed = [7; 32];
        seed[..2].copy_from_slice(&number.to_be_bytes());
        let keypair = Keypair::ed25519_from_bytes(seed).expect("any 32 bytes are a valid seed");
        keypair.public().to_peer_id()
    })
}

/// Starts a session whose clock does not advance.
pub(crate) fn start_session(config: session::Config) -> Session {
    let Ok((session, ())) = session::start(config, Arc::new(Default::default), |_| Ok::<_, Infallible>(()));
    session
}

/// Reports that a test was skipped because its network cannot be built. These are the only tests of real mDNS, so one
/// CI job sets `KADSCOPE_REQUIRE_LAN`, which makes this a failure.
#[cfg(target_os = "linux")]
pub(crate) fn report_lan_skipped(reason: &str) {
    assert!(std::env::var_os("KADSCOPE_REQUIRE_LAN").is_none(), "{reason}");
    report_skipped(reason);
}

/// Returns whether this is Linux, and reports the test as skipped if not. Unlike `cfg`, this compiles a test everywhere.
pub(crate) fn is_linux(feature: &str) -> bool {
    let is_linux = cfg!(target_os = "linux");
    if !is_linux {
        report_skipped(&format!("only Linux has {feature}"));
    }
    is_linux
}

/// Returns a socket that is bound but does not listen, and its TCP port.
fn bind_unused_port() -> (Socket, u16) {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("failed to create a socket");
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).expect("failed to bind a port");
    let address = socket.local_addr().expect("the socket should have an address");
    let port = address.as_socket().expect("the address should be an IP address").port();
    (socket, port)
}

/// Returns a TCP port that refuses connections, and a socket that keeps the system from assigning the port to another
/// test. macOS drops connection attempts to such a socket instead of refusing them, so there is no socket there.
pub(crate) fn bind_refusing_port() -> (Option<Socket>, u16) {
    let (socket, port) = bind_unused_port();
    (cfg!(not(target_os = "macos")).then_some(socket), port)
}

/// Like [`bind_refusing_port`], but kadscope may listen on the port. Only Linux lets it do so while the port is bound,
/// so there is no socket elsewhere.
pub(crate) fn reserve_port() -> (Option<Socket>, u16) {
    let (socket, port) = bind_unused_port();
    socket.set_reuse_address(true).expect("failed to set SO_REUSEADDR");
    (cfg!(target_os = "linux").then_some(socket), port)
}

/// Returns the configuration of a node with default settings and a new identity.
pub(crate) fn default_node_config() -> node::Config {
    node::Config::new(new_identity())
}

/// A running node or demo network, together with the events it has emitted and the state built from them.
pub(crate) struct NodeHarness {
    /// The state of the selected node.
    pub(crate) state: State,
    pub(crate) events: Vec<Event>,
    /// The state of the demo network, or the default value for a single node.
    pub(crate) demo: watch::Receiver<DemoNetwork>,
    /// The limit for each wait.
    pub(crate) timeout: Duration,
    inbox: CommandTarget,
    last_command_id: CommandId,
    event_rx: mpsc::UnboundedReceiver<Event>,
    started_at: Instant,
    /// The states of previously selected demo nodes.
    deselected_states: HashMap<PeerId, State>,
    /// The task of a single node.
    task: Option<AbortHandle>,
}

impl NodeHarness {
    /// Starts a demo network with n0 selected.
    pub(crate) async fn demo(node_count: usize, configure: impl FnOnce(&mut node::Config)) -> Self {
        let mut node_config = default_node_config();
        configure(&mut node_config);
        Self::start_demo_with_config(demo::Config::new(node_count, 7, node_config)).await
    }

    /// Starts a demo network of nodes with these 4-bit IDs and k = 2. The first is selected.
    pub(crate) async fn with_ids(ids: &str, configure: impl FnOnce(&mut demo::Config)) -> Self {
        let mut config = demo::Config::new(ids.split(',').count(), 7, node::Config { k: 2, ..default_node_config() });
        config.ids = Some(demo::ChosenIds::parse(ids, Some(4)).expect("valid IDs"));
        configure(&mut config);
        Self::start_demo_with_config(config).await
    }

    /// Starts a demo network with the given configuration.
    pub(crate) async fn start_demo_with_config(config: demo::Config) -> Self {
        let mut network = DemoNetwork::new(config.node_count);
        network.ids = config.id_space();
        network.has_decimal_ids = config.ids.is_some();
        let (demo_tx, demo_rx) = watch::channel(network);
        let (command_tx, command_rx) = mpsc::channel(INBOX_CAPACITY);
        let (event_tx, event_rx) = mpsc::unbounded_channel();
        let mut harness = Self::new(config.session_info(), CommandTarget::Demo(command_tx), event_rx, demo_rx);

        let observers = Box::new(event_tx);
        tokio::spawn(async move {
            demo::run(config, demo_tx, command_rx, observers).await.expect("the demo network failed");
        });

        harness.wait_for_routing_table().await;
        harness
    }

    /// Starts a node that listens on loopback and knows no peers.
    pub(crate) async fn start_isolated(configure: impl FnOnce(&mut node::Config)) -> Self {
        let mut config = default_node_config();
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("valid multiaddr")];
        configure(&mut config);

        let mut harness = Self::spawn_node(config);
        harness.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Listening { .. }))).await;
        harness
    }

    /// Like [`Self::start_isolated`], with the default settings.
    pub(crate) async fn start() -> Self {
        Self::start_isolated(|_| {}).await
    }

    pub(crate) async fn start_listening(address: &str) -> Self {
        Self::start_isolated(|config| config.listen = vec![address.parse().expect("valid multiaddr")]).await
    }

    /// Starts a node that has dialed all of `peers`.
    pub(crate) async fn join(peers: &[&Self], configure: impl FnOnce(&mut node::Config)) -> Self {
        let mut node = Self::start_isolated(configure).await;
        for peer in peers {
            node.dial(peer).await;
        }
        node
    }

    /// Starts a node that listens on the memory transport and knows no peers.
    pub(crate) async fn start_in_memory(configure: impl FnOnce(&mut node::Config)) -> Self {
        Self::start_isolated(|config| {
            config.listen = vec!["/memory/0".parse().expect("valid multiaddr")];
            configure(config);
        })
        .await
    }

    /// Starts a node with the given peers in its routing table.
    pub(crate) async fn start_with_peers(peers: &[scripted::ScriptedPeer]) -> Self {
        let mut config = default_node_config();
        config.listen = vec!["/memory/0".parse().expect("valid multiaddr")];
        config.initial_table = Some(peers.iter().map(|peer| (peer.peer, peer.address.clone())).collect());
        Self::start_node(config).await
    }

    /// Starts a node with the given configuration, and waits until its routing table is filled.
    pub(crate) async fn start_node(config: node::Config) -> Self {
        let mut harness = Self::spawn_node(config);
        harness.wait_for_routing_table().await;
        harness
    }

    fn spawn_node(config: node::Config) -> Self {
        let (command_tx, command_rx) = mpsc::channel(INBOX_CAPACITY);
        let (event_tx, event_rx) = mpsc::unbounded_channel();
        let (_, demo_rx) = watch::channel(DemoNetwork::default());
        let harness = Self::new(config.session_info(), CommandTarget::Node(command_tx), event_rx, demo_rx);

        let observer = move |event| {
            let _ = event_tx.send(event);
        };
        let task = tokio::spawn(async move {
            node::run(config, command_rx, Some(Box::new(observer))).await.expect("the node failed");
        });
        Self { task: Some(task.abort_handle()), ..harness }
    }

    fn new(
        session: SessionInfo,
        inbox: CommandTarget,
        event_rx: mpsc::UnboundedReceiver<Event>,
        demo: watch::Receiver<DemoNetwork>,
    ) -> Self {
        Self {
            state: State::new(session),
            events: Vec::new(),
            demo,
            timeout: test_timeout(),
            inbox,
            last_command_id: CommandId(0),
            event_rx,
            started_at: Instant::now(),
            deselected_states: HashMap::new(),
            task: None,
        }
    }

    /// Stops a node as `quit` does, and returns the events that had not been processed.
    pub(crate) async fn stop(self) -> Vec<Event> {
        let Self { inbox, mut event_rx, .. } = self;
        drop(inbox);
        let mut events = Vec::new();
        let deadline = Deadline::start();
        loop {
            match deadline.run(event_rx.recv()).await {
                Some(Some(event)) => events.push(event),
                Some(None) => return events,
                None => time_out(format_last_events(&events)),
            }
        }
    }

    /// Stops a node at once, so that it hands nothing over and says no goodbye.
    pub(crate) fn crash(self) {
        self.task.as_ref().expect("only a single node can crash").abort();
    }

    /// Returns the time since the harness was started.
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from(self.started_at.elapsed())
    }

    /// Returns the peers in the routing table.
    pub(crate) fn routing_table(&self) -> BTreeSet<PeerId> {
        self.state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect()
    }

    /// Returns the first listen address, including the peer ID.
    pub(crate) fn address(&self) -> Multiaddr {
        let address = self.state.listen_addresses.first().expect("the node should be listening").clone();
        address.with_p2p(self.state.session.peer).expect("a listen address should not contain another peer ID")
    }

    pub(crate) async fn dial(&mut self, other: &Self) {
        self.run_ok(&format!("dial {}", other.address())).await;
    }

    /// Dials a node, and waits until each has the other in its routing table.
    pub(crate) async fn connect(&mut self, other: &mut Self) {
        self.dial(other).await;
        let ids = [other.state.session.peer, self.state.session.peer];
        for (node, peer) in [self, other].into_iter().zip(ids) {
            node.wait_for_state(|state| state.buckets.bucket_containing(&peer).is_some()).await;
        }
    }

    /// Runs a command to completion. Returns whether it succeeded, and the text of its result.
    pub(crate) async fn run(&mut self, line: &str) -> (bool, String) {
        self.submit(line).await;

        let own_id = self.last_command_id;
        let is_acknowledgment = |event: &Event| match event {
            Event::CommandFinished { command_id, .. } => *command_id == own_id,
            Event::Node(NodeEvent::QueryStarted { cause, .. }) => *cause == Cause::Command(own_id.0),
            _ => false,
        };
        if let Event::Node(NodeEvent::QueryStarted { query, .. }) = self.wait_for_event(is_acknowledgment).await {
            self.wait_for_query(query).await;
        }

        let notice = self.state.notices.last().expect("every command should add a notice");
        (notice.kind.tone() != Tone::Problem, notice.kind.text())
    }

    /// Runs a command that must succeed, and returns the text of its result.
    pub(crate) async fn run_ok(&mut self, line: &str) -> String {
        let (succeeded, result) = self.run(line).await;
        assert!(succeeded, "`{line}` failed: {result}");
        result
    }

    /// Runs a command that must fail, and returns the text of its result.
    pub(crate) async fn run_err(&mut self, line: &str) -> String {
        let (succeeded, result) = self.run(line).await;
        assert!(!succeeded, "`{line}` should have failed: {result}");
        result
    }

    /// Runs a command, and asserts that it succeeds with the [facts](assertions::has_facts) in `expected`.
    pub(crate) async fn assert_succeeds(&mut self, line: &str, expected: &str) {
        let result = self.run_ok(line).await;
        assert!(assertions::has_facts(&result, expected), "expected {expected:?} in the result of `{line}`: {result}");
    }

    /// Runs a command, and asserts that it fails with the [facts](assertions::has_facts) in `expected`.
    pub(crate) async fn assert_fails(&mut self, line: &str, expected: &str) {
        let result = self.run_err(line).await;
        assert!(assertions::has_facts(&result, expected), "expected {expected:?} in the result of `{line}`: {result}");
    }

    /// Parses and submits a command without waiting for its result.
    pub(crate) async fn submit(&mut self, line: &str) {
        let resolve_peer = |name: &str| match name.parse() {
            Ok(peer) => NameMatch::One(peer),
            Err(_) => resolve_peer_name(&self.state, &self.demo.borrow(), name),
        };
        let context = self.demo.borrow().parser_context(&resolve_peer);
        let command = parse(line, context).expect("the command should be valid");
        self.dispatch(line.to_owned(), command).await;
    }

    /// Submits an already parsed command without waiting for its result.
    pub(crate) async fn send_command(&mut self, command: NodeCommand) {
        let line = format!("{command:?}");
        self.dispatch(line, Command::Node(command)).await;
    }

    /// Selects a demo node unless it is selected already, and waits for its snapshot.
    pub(crate) async fn select_node(&mut self, selector: impl Display) {
        let (has_switched, result) = self.run(&format!("be {selector}")).await;
        if has_switched {
            self.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
            self.wait_for_event(|event| matches!(event, Event::Paused | Event::Resumed)).await;
        } else {
            assertions::assert_contains(&result, "already");
        }
    }

    /// Starts inspecting another demo node, or stops if `peer` is `None`. Does not wait for the node's state.
    pub(crate) async fn inspect(&self, peer: Option<PeerId>) {
        let CommandTarget::Demo(inbox) = &self.inbox else { panic!("only demo nodes can be inspected") };
        inbox.send(demo::DemoOrder::Inspect(peer)).await.expect("the demo network has stopped");
    }

    async fn dispatch(&mut self, line: String, command: Command) {
        self.last_command_id = self.last_command_id.next();
        let command_id = self.last_command_id;

        match (&self.inbox, command) {
            (CommandTarget::Node(inbox), Command::Node(command)) => {
                let order = node::NodeMessage::RunCommand(SubmittedCommand { command_id, line, command });
                let sent = inbox.send(order).await;
                assert!(sent.is_ok(), "the node has stopped");
            }
            (CommandTarget::Demo(inbox), Command::Node(command)) => {
                let order = demo::DemoOrder::Node(SubmittedCommand { command_id, line, command });
                inbox.send(order).await.expect("the demo network has stopped");
            }
            (CommandTarget::Demo(inbox), Command::Demo(command)) => {
                let order = demo::DemoOrder::Network { command_id, line, command };
                inbox.send(order).await.expect("the demo network has stopped");
            }
            (_, command) => panic!("a single node cannot run {command}"),
        }
    }

    /// Processes events until one matches the predicate, and returns that event.
    pub(crate) async fn wait_for_event(&mut self, predicate: impl Fn(&Event) -> bool) -> Event {
        let deadline = Deadline::after(self.timeout);
        loop {
            let event = self.next_event(deadline).await;
            if predicate(&event) {
                return event;
            }
        }
    }

    /// Processes events until the condition holds.
    pub(crate) async fn wait_until(&mut self, condition: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(self.timeout);
        while !condition(self) {
            self.next_event(deadline).await;
        }
    }

    /// Processes events until the state matches the predicate.
    pub(crate) async fn wait_for_state(&mut self, predicate: impl Fn(&State) -> bool) {
        self.wait_until(|node| predicate(&node.state)).await;
    }

    async fn next_event(&mut self, deadline: Deadline) -> Event {
        let Some(received) = deadline.run(self.event_rx.recv()).await else { time_out(self.last_events()) };
        let event = received.expect("the node has stopped");
        self.apply(&event);
        event
    }

    pub(crate) fn last_events(&self) -> String {
        format_last_events(&self.events)
    }

    /// Processes events until the routing table has at least `min_entries` peers.
    pub(crate) async fn wait_for_table_size(&mut self, min_entries: usize) {
        self.wait_for_state(|state| state.buckets.entry_count() >= min_entries).await;
    }

    /// Processes events until the selected node reports its routing table.
    pub(crate) async fn wait_for_routing_table(&mut self) {
        self.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    }

    /// Processes events until a query has finished, including the check that follows an unconfirmed store.
    async fn wait_for_query(&mut self, query_id: QueryId) {
        let is_finished =
            |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { query, .. }) if *query == query_id);
        if let Event::Node(NodeEvent::QueryFinished { outcome, .. }) = self.wait_for_event(is_finished).await
            && !outcome.unconfirmed.is_empty()
        {
            self.wait_for_event(|event| matches!(event, Event::StoreChecked { .. } | Event::Copies { .. })).await;
        }
    }

    /// Waits until the state of the demo network matches the predicate. Does not process events.
    pub(crate) async fn wait_for_demo(&self, predicate: impl FnMut(&DemoNetwork) -> bool) {
        let mut demo = self.demo.clone();
        within_deadline("the demo network", demo.wait_for(predicate)).await.expect("the demo network has stopped");
    }

    /// Processes events for the given duration.
    pub(crate) async fn process_events_for(&mut self, duration: Duration) {
        let end = tokio::time::Instant::now() + duration;
        while let Ok(received) = timeout_at(end, self.event_rx.recv()).await {
            self.apply(&received.expect("the node has stopped"));
        }
    }

    /// Processes events for the given duration, and returns `true` if no query started in that time.
    pub(crate) async fn starts_no_query_for(&mut self, duration: Duration) -> bool {
        let first_new = self.events.len();
        self.process_events_for(duration).await;
        !self.events[first_new..].iter().any(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. })))
    }

    /// Processes and returns the next event, or returns `None` if the deadline passes first.
    pub(crate) async fn next_event_before(&mut self, deadline: Instant) -> Option<Event> {
        let event = timeout_at(deadline.into(), self.event_rx.recv()).await.ok()?.expect("the node has stopped");
        self.apply(&event);
        // The caller handles each event itself, so no history is needed.
        self.events.clear();
        Some(event)
    }

    fn apply(&mut self, event: &Event) {
        self.events.push(event.clone());

        // A session event with a different peer ID means that another demo node was selected.
        if let Event::Node(NodeEvent::Session(session)) = event
            && session.peer != self.state.session.peer
        {
            let selected = self.deselected_states.remove(&session.peer).unwrap_or_else(|| State::new(session.clone()));
            let deselected = mem::replace(&mut self.state, selected);
            self.deselected_states.insert(deselected.session.peer, deselected);
        }

        let now = self.now();
        self.state.apply(event, now);
    }
}

fn format_last_events(events: &[Event]) -> String {
    let last = &events[events.len().saturating_sub(REPORTED_EVENTS)..];
    let lines: Vec<String> = last.iter().map(|event| format!("  {:.300}", format!("{event:?}"))).collect();
    format!("The last of {} events:\n{}", events.len(), lines.join("\n"))
}
