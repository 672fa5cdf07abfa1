//! The real nodes of a session, and what they really hold.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use futures::future::join_all;
use kadscope_engine::{
    command::{SessionCommand, WatchRequest},
    demo::{self, ChosenIds},
    dht::{Key, Multiaddr, PeerId, Timestamp},
    event::{CommandReply, RecordKind, verdict::OutcomeCode},
    export::Renderers,
    node::{NodeMessage, SlowAfter},
    recording::Player,
    replay::ReplayModel,
    session::{self, CommandTarget, Progress, Session},
    state::{
        Peer, State,
        demo::{LifecycleState, NodeRole},
        parse_command,
    },
};
use libp2p::identity::Keypair;
use serde_json::Value;
use tempfile::TempDir;
use tokio::{sync::oneshot, time::sleep};

use super::{super::screens::World, checks};
use crate::common::{
    default_node_config, print_captured, temp_dir,
    wait::{Deadline, wait_until_async, within_deadline},
};

pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const IDS: &str = "1,4,7,10,11,13,14";
pub(super) const SHORT_TTL: Duration = Duration::from_secs(20);
const BRIEF_TTL: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Setup {
    Regular,
    /// Regular nodes with k = 2 that skip no slow peer, so that the holders of a value are known.
    Sparse,
    Expiring,
    Demo,
    DemoWithIds,
    DemoWithGuests,
    /// A demo whose copies expire, and are republished, within seconds.
    BriefDemo {
        has_ids: bool,
    },
}

/// The clock of all screens.
struct Clock {
    elapsed: Duration,
    read_at: Instant,
    is_stopped: bool,
}

impl Clock {
    fn now(&mut self) -> Timestamp {
        let now = Instant::now();
        // Events keep their order even while the clock is stopped.
        self.elapsed += if self.is_stopped { Duration::from_micros(1) } else { now - self.read_at };
        self.read_at = now;
        self.elapsed.into()
    }
}

/// How a command has ended.
pub(super) struct Outcome {
    pub(super) member: String,
    pub(super) line: String,
    pub(super) code: OutcomeCode,
}

/// A running kadscope: a regular node, or a whole demo network.
pub(super) struct Member {
    session: Session,
    pub(super) recording: PathBuf,
}

/// The state of each running node, from a snapshot of its table, connections and store.
pub(super) type Truth = BTreeMap<PeerId, State>;

pub(super) struct Network {
    setup: Setup,
    pub(super) members: BTreeMap<String, Member>,
    /// The nodes that have crashed or removed a record, which others need not have noticed.
    pub(super) silent_losers: BTreeSet<PeerId>,
    /// Whether each node watches the value that its screen shows, as a full screen does.
    pub(super) has_watches: bool,
    /// The regular nodes that were ever started.
    pub(super) names: BTreeMap<PeerId, String>,
    identities: BTreeMap<String, Keypair>,
    clock: Arc<Mutex<Clock>>,
    steps: Vec<String>,
    race_count: usize,
    dir: TempDir,
}

impl Network {
    pub(super) async fn start(setup: Setup) -> Self {
        let mut network = Self {
            setup,
            members: BTreeMap::new(),
            silent_losers: BTreeSet::new(),
            has_watches: false,
            names: BTreeMap::new(),
            identities: BTreeMap::new(),
            clock: Arc::new(Mutex::new(Clock { elapsed: Duration::ZERO, read_at: Instant::now(), is_stopped: false })),
            steps: Vec::new(),
            race_count: 0,
            dir: temp_dir(),
        };
        if matches!(setup, Setup::Demo | Setup::DemoWithIds | Setup::DemoWithGuests | Setup::BriefDemo { .. }) {
            let mut node = default_node_config();
            node.k = 2;
            if matches!(setup, Setup::BriefDemo { .. }) {
                node.record_ttl = BRIEF_TTL;
                node.republish_interval = BRIEF_TTL / 3;
            }
            let mut config = demo::Config::new(7, 7, node);
            let has_ids = matches!(setup, Setup::DemoWithIds | Setup::BriefDemo { has_ids: true });
            config.ids = has_ids.then(|| ChosenIds::parse(IDS, Some(4)).expect("valid IDs"));
            if setup == Setup::DemoWithGuests {
                config.tcp_ip = Some([127, 0, 0, 1].into());
                config.node.k = 20;
            }
            network.add("demo", session::Config::Demo(config), |state| state.buckets.entry_count() > 0).await;
        }
        network
    }

    async fn add(&mut self, name: &str, config: session::Config, is_ready: impl Fn(&State) -> bool) {
        let shared = Arc::clone(&self.clock);
        let start = self.clock().now();
        let clock = move || Timestamp::from(shared.lock().expect("the clock never panics").now().since(start));
        let recording = self.dir.path().join(format!("{name}-{}.jsonl", self.steps.len()));
        let (session, ()) = session::start(config, Arc::new(clock), |hub| hub.start_recording(&recording, None, None))
            .expect("failed to start the recording");
        wait_until_async(|| session.observed.read(&is_ready), || format!("{name} is not ready")).await;
        self.members.insert(name.to_owned(), Member { session, recording });
    }

    fn clock(&self) -> MutexGuard<'_, Clock> {
        self.clock.lock().expect("the clock never panics")
    }

    /// Starts a node, and waits until it and all others have identified each other.
    async fn join(&mut self, name: &str) {
        let mut config = default_node_config();
        config.name = Some(name.to_owned());
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("a valid multiaddr")];
        config.peers = self.members.values().map(Member::address).collect();
        config.identity = self.identities.entry(name.to_owned()).or_insert(config.identity).clone();
        match self.setup {
            Setup::Expiring => config.record_ttl = SHORT_TTL,
            Setup::Sparse => {
                config.k = 2;
                config.slow_after = SlowAfter::Off;
            }
            _ => {}
        }
        let newcomer = config.identity.public().to_peer_id();
        self.names.insert(newcomer, name.to_owned());
        let peer_count = config.peers.len();
        let is_ready = |state: &State| !state.listen_addresses.is_empty() && state.peers.server_count() >= peer_count;
        self.add(name, session::Config::Node(config), is_ready).await;

        let is_identified = |peer: &Peer| peer.agent.is_some() && peer.can_store();
        self.await_everywhere(|state| {
            state.session.peer == newcomer || state.peers.get(&newcomer).is_some_and(is_identified)
        })
        .await;
    }

    async fn quit(&mut self, name: &str) {
        let Session { task, commands, .. } = self.members.remove(name).expect("a running node").session;
        drop(commands);
        within_deadline("the exit", task).await.expect("the node panicked").expect("the node failed");
    }

    async fn visit(&mut self, name: &str, line: &str) {
        self.clock().is_stopped = true;
        self.join(name).await;
        let visitor = self.members[name].peer();
        assert_eq!(self.run(name, line).await.code, OutcomeCode::Ok);
        self.quit(name).await;
        self.await_everywhere(|state| state.peers.get(&visitor).is_some_and(Peer::has_left)).await;
        self.clock().is_stopped = false;
    }

    pub(super) async fn await_everywhere(&self, condition: impl Fn(&State) -> bool) {
        let is_met = || self.members.values().all(|member| member.session.observed.read(&condition));
        wait_until_async(is_met, || "a node has not caught up with the last step".to_owned()).await;
    }

    pub(super) async fn play(&mut self, step: &str) -> Option<Outcome> {
        self.steps.push(step.to_owned());
        match step.split_once(' ').unwrap_or((step, "")) {
            ("join", name) => self.join(name).await,
            ("quit", name) => self.quit(name).await,
            ("visit", step) => {
                let (name, line) = step.split_once(": ").expect("a name and a command");
                self.visit(name, line).await;
            }
            ("crash", name) => {
                let member = self.members.remove(name).expect("a running node");
                self.silent_losers.insert(member.peer());
                member.session.task.abort();
            }
            ("await", key) => self.await_value(&Key::new(key)).await,
            ("race", key) => self.race(key).await,
            ("expire", _) => self.await_expiry().await,
            ("later", _) => self.skip_minutes(8),
            (name, line) => return Some(self.run(name.trim_end_matches(':'), line).await),
        }
        None
    }

    async fn run(&mut self, name: &str, line: &str) -> Outcome {
        let line = match line.split_once('@') {
            Some((command, rest)) => {
                let (other, rest) = rest.split_once(' ').unwrap_or((rest, ""));
                format!("{command}{} {rest}", self.members[other].address())
            }
            None => line.to_owned(),
        };
        let member = self.members.get_mut(name).expect("a running node");
        if line.starts_with("remove") || line.starts_with("unprovide") {
            self.silent_losers.insert(member.peer());
        }
        Outcome { member: name.to_owned(), code: member.run(line.clone()).await, line }
    }

    async fn race(&mut self, key: &str) {
        self.race_count += 1;
        let puts =
            self.members.iter_mut().map(|(name, member)| member.run(format!("put {key} {name}{}", self.race_count)));
        join_all(puts).await;
    }

    /// Returns `false` for a scripted peer, which has no store.
    pub(super) fn has_recorded(&self, node: &PeerId) -> bool {
        self.names.get(node).is_some_and(|name| self.identities.contains_key(name))
    }

    /// Returns the events in which a regular node has reported a value in its store, in all of its runs.
    pub(super) fn stored_values(&self, node: &PeerId) -> Vec<Value> {
        let prefix = format!("{}-", self.names[node]);
        let files = fs::read_dir(self.dir.path()).expect("failed to list the recordings").flatten();
        let recordings = files.filter(|file| file.file_name().to_string_lossy().starts_with(&prefix));
        let text: String = recordings.map(|file| fs::read_to_string(file.path()).unwrap_or_default()).collect();
        let lines = text.lines().filter(|line| line.contains(r#""event":"record_stored""#));
        lines.filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    async fn await_value(&self, key: &Key) {
        let is_spread = |member: &Member| {
            let world = member.live();
            let Some(record) = world.state.records.find_value(key) else { return false };
            checks::assert_views_agree(&world);
            !record.was_published_here
                || checks::shown_holders(&world, RecordKind::Value, key).len() == self.members.len() - 1
        };
        let deadline = Deadline::start();
        while !self.members.values().all(is_spread) {
            deadline.check(|| "a node lacks the value, or its publisher does not know that all have it");
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn await_expiry(&self) {
        let has_copy = |state: &State| {
            state.records.iter().any(|(_, record)| record.identity.provider().is_none() && record.expires_at.is_some())
        };
        self.await_everywhere(|state| !has_copy(state)).await;
    }

    fn skip_minutes(&mut self, minutes: u32) {
        for _ in 0..minutes {
            self.clock().elapsed += Duration::from_secs(60);
            // A node drops old events only when it has a new one.
            for member in self.members.values_mut() {
                member.session.commands.run_local("wait 1m".to_owned(), || CommandReply::ok("waited"));
            }
        }
    }

    pub(super) fn start_watches(&self) {
        for member in self.members.values().filter(|_| self.has_watches) {
            let World { ui, state, .. } = member.live();
            ui.shown_record(&state)
                .into_iter()
                .for_each(|shown| member.session.commands.watch_key(WatchRequest::Start(shown.key)));
        }
    }

    pub(super) async fn truth(&mut self) -> Truth {
        let mut states = Vec::new();
        for member in self.members.values_mut() {
            states.extend(member.read_nodes().await);
        }
        states.into_iter().map(|state| (state.session.peer, state)).collect()
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        self.dir.disable_cleanup(true);
        let regular = "--name NAME --no-mdns --listen /ip4/127.0.0.1/tcp/0, and --peer for each running node";
        let options = match self.setup {
            Setup::Regular => regular.to_owned(),
            Setup::Sparse => format!("--k 2 --slow-after off {regular}"),
            Setup::Expiring => format!("--record-ttl {}s --republish 22h {regular}", SHORT_TTL.as_secs()),
            Setup::Demo => "demo 7 --seed 7 --k 2".to_owned(),
            Setup::DemoWithGuests => format!("demo 7 --seed 7 --tcp=127.0.0.1, and guests with {regular}"),
            Setup::DemoWithIds => format!("demo --ids {IDS} --bits 4 --seed 7 --k 2"),
            Setup::BriefDemo { has_ids } => {
                let nodes = if has_ids { format!("--ids {IDS} --bits 4") } else { "7".to_owned() };
                format!("demo {nodes} --seed 7 --k 2 --record-ttl {BRIEF_TTL:?} --republish {:?}", BRIEF_TTL / 3)
            }
        };
        print_captured(&format!("To repeat this, start kadscope with {options}:\n  {}", self.steps.join("\n  ")));
        print_captured(&format!("The recordings are in {}", self.dir.path().display()));
    }
}

impl Member {
    pub(super) fn peer(&self) -> PeerId {
        self.session.observed.read(|state| state.session.peer)
    }

    fn address(&self) -> Multiaddr {
        let address = self.session.observed.read(|state| state.listen_addresses[0].clone());
        address.with_p2p(self.peer()).expect("a listen address has no peer ID")
    }

    async fn run(&mut self, line: String) -> OutcomeCode {
        let world = self.live();
        let command = parse_command(&line, &world.state, &world.demo).expect("a valid command");
        let is_switch = line.starts_with("be ");
        let mut progress = self.session.commands.hub.subscribe_progress();
        let id = self.session.commands.submit(line, command).expect("the command was refused");
        let outcome = loop {
            match within_deadline("a result", progress.recv()).await.expect("the session has ended") {
                Progress::Ended(outcome) if outcome.command_id == id => break outcome,
                _ => {}
            }
        };
        if is_switch && outcome.code == OutcomeCode::Ok {
            let has_switched = |state: &State| state.session.peer != world.state.session.peer && state.has_snapshot;
            wait_until_async(|| self.session.observed.read(has_switched), || "no switch".to_owned()).await;
        }
        let have_started = || self.session.demo.borrow().count(LifecycleState::Waiting) == 0;
        wait_until_async(have_started, || "a node has not started".to_owned()).await;
        outcome.code
    }

    async fn read_nodes(&mut self) -> Vec<State> {
        let live = self.live();
        if let CommandTarget::Node(inbox) = self.session.commands.target() {
            let (reply, snapshot) = oneshot::channel();
            assert!(inbox.send(NodeMessage::Snapshot(reply)).await.is_ok(), "the node has stopped");
            let mut state = State::new(live.state.session);
            for event in within_deadline("a snapshot", snapshot).await.expect("the node has stopped") {
                state.apply(&event, live.now);
            }
            return vec![state];
        }

        let mut states = Vec::new();
        // A sybil has no store to inspect.
        for (_, node) in live.demo.running_nodes().filter(|(_, node)| node.role != NodeRole::Sybil) {
            self.session.commands.inspect(Some(node.peer));
            let is_inspected = |state: &Arc<State>| state.session.peer == node.peer;
            let inspected = self.session.demo.wait_for(|demo| demo.inspected_state.as_ref().is_some_and(is_inspected));
            let demo = within_deadline("a snapshot", inspected).await.expect("the demo has stopped");
            states.extend(demo.inspected_state.as_deref().cloned());
        }
        states
    }

    pub(super) fn watch(&self, key: &str) {
        self.session.commands.watch_key(WatchRequest::Start(Key::new(key)));
    }

    /// Counts the recorded events whose names begin with `prefix`.
    pub(super) fn count_events(&self, prefix: &str) -> usize {
        fs::read_to_string(&self.recording).unwrap_or_default().matches(&format!(r#""event":"{prefix}"#)).count()
    }

    pub(super) fn live(&self) -> World {
        let state = self.session.observed.read(State::clone);
        let demo = self.session.demo.borrow().clone();
        World { state, demo, now: self.session.commands.hub.now(), ..World::real(false) }
    }

    /// Ends the recording, and starts another, which opens with a snapshot.
    pub(super) fn restart_recording(&mut self) {
        let commands = &mut self.session.commands;
        let renderers = Renderers { document: &|_, _| unreachable!("nothing is exported"), screen: &|_| String::new() };
        let stop = SessionCommand::Record { file: None, last: None };
        session::run_file_command(commands, "record off".to_owned(), stop, renderers);
        self.recording.set_extension("late.jsonl");
        commands.hub.start_recording(&self.recording, None, None).expect("failed to start the recording");
    }

    pub(super) fn replayed(&self) -> Option<World> {
        self.read_events(&self.recording)
    }

    /// Returns what a viewer sees that attaches now.
    pub(super) async fn attached(&self) -> Option<World> {
        let file = tempfile::NamedTempFile::new().expect("failed to create a file");
        let output: File = file.reopen().expect("failed to open the file");
        self.session.commands.hub.add_viewer(output).expect("failed to attach");
        let read = || fs::read_to_string(file.path()).unwrap_or_default();
        wait_until_async(|| read().contains(r#""event":"clock""#), read).await;
        self.read_events(file.path())
    }

    fn read_events(&self, path: &Path) -> Option<World> {
        let mut player = Player::open(path, ReplayModel::default()).ok()?;
        player.seek_to_end();
        let model = player.state();
        let now = self.session.commands.hub.now();
        Some(World { state: model.state()?.clone(), demo: model.demo().clone(), now, ..World::real(false) }.in_replay())
    }
}
