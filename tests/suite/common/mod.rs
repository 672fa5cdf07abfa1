//! Shared test helpers: running nodes that take commands and record their events.

#![allow(dead_code, clippy::allow_attributes, reason = "benches use a part of it")]

pub(crate) mod churn;
pub(crate) mod events;
pub(crate) mod hand;
pub(crate) mod memory;
pub(crate) mod settled;
pub(crate) mod terminal;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    convert::Infallible,
    io::Write as _,
    net::{SocketAddr, TcpListener},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use kadscope_engine::{
    command::{Command, NameMatch, NodeCommand, parse},
    demo,
    dht::{Cause, Event, Key, Multiaddr, NodeEvent, PeerId, SessionInfo, Timestamp},
    node::{self, GivenCommand, Observer},
    session::{self, Inbox, Session},
    state::{DemoNetwork, State, find, notices::Tone},
};
use libp2p::identity::Keypair;
use socket2::{Domain, Socket, Type};
use tokio::{
    sync::{mpsc, watch},
    time::timeout,
};

/// Time limit for anything a test waits for; generous, because CI machines are slow.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(180);

pub(crate) fn key(text: &str) -> Key {
    Key::new(text)
}

/// Returns what this system says of a file that does not exist.
pub(crate) fn no_such_file() -> String {
    kadscope_engine::dht::in_words(&std::io::Error::from_raw_os_error(2))
}

/// Reports that a test lacks what it needs.
pub(crate) fn skip(reason: &str) {
    let _ = writeln!(std::io::stderr(), "SKIPPED: {reason}");
}

/// Types a line whose text must contain these words.
pub(crate) async fn says(network: &mut Watched, line: &str, is_ok: bool, words: &str) {
    let (ok, text) = network.line(line).await;
    assert!(ok == is_ok && text.contains(words), "{line}: {text}");
}

/// Returns the same peer ID for the same number.
pub(crate) fn id(number: u16) -> PeerId {
    static MADE: Mutex<BTreeMap<u16, PeerId>> = Mutex::new(BTreeMap::new()); // deriving a key is slow
    let make = || {
        let mut seed = [7; 32];
        seed[..2].copy_from_slice(&number.to_be_bytes());
        Keypair::ed25519_from_bytes(seed).expect("32 bytes are a seed").public().to_peer_id()
    };
    *MADE.lock().expect("no thread panicked").entry(number).or_insert_with(make)
}

/// Starts a session whose clock stands still.
pub(crate) fn start(config: session::Config) -> Session {
    match session::start_with(config, Arc::new(Default::default), |_| Ok::<_, Infallible>(())) {
        Ok((session, ())) => session,
    }
}

/// Returns a TCP port that nothing listens on.
pub(crate) fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").expect("a port").local_addr().expect("its address").port()
}

/// Returns a TCP port that refuses connections while the socket exists: it is bound, but does not listen.
pub(crate) fn refusing_port() -> (Socket, u16) {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).expect("a free port");
    let port = socket.local_addr().ok().and_then(|address| address.as_socket()).expect("its address").port();
    (socket, port)
}

/// A running node or demo network, with the state and events it has reported.
pub(crate) struct Watched {
    pub(crate) state: State,
    pub(crate) events: Vec<Event>,
    /// State of the demo network; the default if there is none.
    pub(crate) demo: watch::Receiver<DemoNetwork>,
    inbox: Inbox,
    given: u64,
    news: mpsc::UnboundedReceiver<Event>,
    start: Instant,
    /// States of nodes that were selected before.
    visited: HashMap<PeerId, State>,
}

/// Forwards the events of the selected node.
struct Reporters(mpsc::UnboundedSender<Event>);

impl demo::Observers for Reporters {
    fn observer_of(&mut self, _: &SessionInfo) -> Box<dyn Observer> {
        let report = self.0.clone();
        Box::new(move |event| _ = report.send(event))
    }

    fn now(&self) -> Timestamp {
        Timestamp::default()
    }
}

impl Watched {
    /// Starts a demo network and selects n0.
    pub(crate) async fn demo(nodes: usize, change: impl FnOnce(&mut node::Config)) -> Self {
        let mut node = node::Config::new(Keypair::generate_ed25519());
        change(&mut node);
        Self::demo_with(demo::Config::new(nodes, 7, node)).await
    }

    /// Starts a demo network with this configuration.
    pub(crate) async fn demo_with(config: demo::Config) -> Self {
        let (demo, seen) = watch::channel(DemoNetwork::of(config.nodes));
        let (orders, inbox) = mpsc::channel(16);
        let (report, news) = mpsc::unbounded_channel();
        let mut watched = Self::of(config.session(), Inbox::Demo(orders), news, seen);
        let observers = Box::new(Reporters(report));
        tokio::spawn(async move { demo::run(config, demo, inbox, observers).await.expect("the demo network runs") });
        watched.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
        watched
    }

    /// Starts a node on loopback that knows no peers.
    pub(crate) async fn lonely(change: impl FnOnce(&mut node::Config)) -> Self {
        let mut config = node::Config::new(Keypair::generate_ed25519());
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("a multiaddr")];
        change(&mut config);
        let mut watched = Self::alone(config);
        watched.until(|event| matches!(event, Event::Node(NodeEvent::Listening { .. }))).await;
        watched
    }

    /// Starts a node that listens in memory and knows no peers.
    pub(crate) async fn in_memory(change: impl FnOnce(&mut node::Config)) -> Self {
        Self::lonely(|config| {
            config.listen = vec!["/memory/0".parse().expect("a multiaddr")];
            change(config);
        })
        .await
    }

    /// Starts a node with these peers in its routing table.
    pub(crate) async fn knowing(peers: &[hand::ScriptedPeer]) -> Self {
        let mut config = node::Config::new(Keypair::generate_ed25519());
        config.listen = vec!["/memory/0".parse().expect("a multiaddr")];
        config.table = Some(peers.iter().map(|peer| (peer.peer, peer.address.clone())).collect());
        Self::node(config).await
    }

    /// Starts a node with this configuration. Returns once its routing table is filled.
    pub(crate) async fn node(config: node::Config) -> Self {
        let mut watched = Self::alone(config);
        watched.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
        watched
    }

    /// Returns the time since the start.
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from(self.start.elapsed())
    }

    /// Processes events for this long.
    pub(crate) async fn wait(&mut self, pause: Duration) {
        let _ = timeout(pause, self.until(|_| false)).await;
    }

    fn alone(config: node::Config) -> Self {
        let (orders, inbox) = mpsc::channel(16);
        let (report, news) = mpsc::unbounded_channel();
        let watched = Self::of(config.session(), Inbox::Node(orders), news, watch::channel(DemoNetwork::default()).1);
        let report = move |event| _ = report.send(event);
        tokio::spawn(async move { node::run(config, inbox, Some(Box::new(report))).await.expect("the node runs") });
        watched
    }

    fn of(
        session: SessionInfo,
        inbox: Inbox,
        news: mpsc::UnboundedReceiver<Event>,
        demo: watch::Receiver<DemoNetwork>,
    ) -> Self {
        let (state, events) = (State::new(session), Vec::new());
        Self { state, events, demo, inbox, given: 0, news, start: Instant::now(), visited: HashMap::new() }
    }

    /// Types a line without waiting for the result.
    pub(crate) async fn type_line(&mut self, line: &str) {
        let named = |word: &str| find(&self.state, &self.demo.borrow(), word);
        let command = parse(line, &|word| word.parse().map_or_else(|_| named(word), NameMatch::One));
        self.give(line.to_owned(), command.expect("a command")).await;
    }

    /// Returns the next event before `until`, if there is one.
    pub(crate) async fn next_event_before(&mut self, until: Instant) -> Option<Event> {
        let event = tokio::time::timeout_at(until.into(), self.news.recv()).await.ok()?.expect("the node runs");
        self.apply(&event);
        self.events.clear(); // callers of this method handle events one by one
        Some(event)
    }

    /// Types a line and waits for the result. Returns whether it is ok, and its text.
    pub(crate) async fn line(&mut self, line: &str) -> (bool, String) {
        self.type_line(line).await;
        let taken = |event: &Event| {
            matches!(
                event,
                Event::CommandFinished { .. } | Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(_), .. })
            )
        };
        if let Event::Node(NodeEvent::QueryStarted { query, .. }) = self.until(taken).await {
            let ended = |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { query: ended, .. }) if *ended == query);
            if let Event::Node(NodeEvent::QueryFinished { outcome, .. }) = self.until(ended).await
                && !outcome.unconfirmed.is_empty()
            {
                self.until(|event| matches!(event, Event::StoreChecked { .. } | Event::Copies { .. })).await;
            }
        }
        let notice = self.state.notices.last().expect("every command adds a notice");
        (notice.what.tells() != Tone::Bad, notice.what.said())
    }

    /// Requests the state of another demo node, or ends that with `None`, without waiting.
    pub(crate) async fn look_into(&self, peer: Option<PeerId>) {
        let Inbox::Demo(inbox) = &self.inbox else { panic!("this is not a demo network") };
        inbox.send(demo::DemoOrder::LookInto(peer)).await.expect("the network runs");
    }

    /// Returns the peers in the routing table.
    pub(crate) fn table(&self) -> BTreeSet<PeerId> {
        self.state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect()
    }

    /// Returns the first listen address, with the peer ID.
    pub(crate) fn address(&self) -> Multiaddr {
        let address = self.state.listening.first().expect("it listens").clone();
        address.with_p2p(self.state.session.peer).expect("listen addresses have no other peer ID")
    }

    /// Sends a command without waiting for the result.
    pub(crate) async fn send_command(&mut self, command: NodeCommand) {
        let line = format!("{command:?}");
        self.give(line, Command::Node(command)).await;
    }

    async fn give(&mut self, line: String, command: Command) {
        self.given += 1;
        let n = self.given;
        match (&self.inbox, command) {
            (Inbox::Node(inbox), Command::Node(command)) => {
                let sent = inbox.send(node::NodeOrder::Perform(GivenCommand { n, line, command })).await;
                sent.map_err(|_| "gone").expect("the node runs");
            }
            (Inbox::Demo(inbox), Command::Node(command)) => {
                inbox.send(demo::DemoOrder::Node(GivenCommand { n, line, command })).await.expect("the network runs");
            }
            (Inbox::Demo(inbox), Command::Demo(command)) => {
                inbox.send(demo::DemoOrder::Network { n, line, command }).await.expect("the network runs");
            }
            (_, command) => panic!("a single node cannot run {command}"),
        }
    }

    /// Processes events until `awaited` matches one. Returns that event.
    pub(crate) async fn until(&mut self, awaited: impl Fn(&Event) -> bool) -> Event {
        loop {
            let event = timeout(TIME_LIMIT, self.news.recv()).await.expect("in time").expect("the node runs");
            self.apply(&event);
            if awaited(&event) {
                return event;
            }
        }
    }

    /// Processes events until the state matches.
    pub(crate) async fn until_state(&mut self, is_so: impl Fn(&State) -> bool) {
        while !is_so(&self.state) {
            self.until(|_| true).await;
        }
    }

    /// Processes events until the routing table has at least this many peers.
    pub(crate) async fn until_table(&mut self, entries: usize) {
        self.until_state(|state| state.buckets.entries() >= entries).await;
    }

    /// Waits until the state of the demo network matches.
    pub(crate) async fn until_demo(&self, is_so: impl FnMut(&DemoNetwork) -> bool) {
        let mut demo = self.demo.clone();
        let waited = timeout(TIME_LIMIT, demo.wait_for(is_so)).await;
        waited.expect("in time").expect("the network runs");
    }

    fn apply(&mut self, event: &Event) {
        self.events.push(event.clone());
        if let Event::Node(NodeEvent::Session(session)) = event
            && session.peer != self.state.session.peer
        {
            let another = self.visited.remove(&session.peer).unwrap_or_else(|| State::new(session.clone()));
            let left = std::mem::replace(&mut self.state, another);
            self.visited.insert(left.session.peer, left);
        }
        self.state.apply(event, Timestamp::from(self.start.elapsed()));
    }

    /// Processes events for this long. Returns whether no query started.
    pub(crate) async fn starts_no_query_for(&mut self, pause: Duration) -> bool {
        let from = self.events.len();
        self.wait(pause).await;
        !self.events[from..].iter().any(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. })))
    }
}
