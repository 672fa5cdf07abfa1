//! Tests of what a small cluster keeps when its nodes restart: other peers' records, and the way back to the network.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use kadscope_engine::{
    command::ModeChoice,
    data::{LockOwner, SharedDataDir},
    dht::{Failure, Key, Kind, Multiaddr, NodeEvent, RECORD_TTL, Version},
    event::{Event, SelectedNetwork},
    node::{Config, DataOptions},
    state::{State, notices::NoticeKind},
};
use libp2p::identity::Keypair;
use tempfile::TempDir;

use super::data_dir::open_data;
use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    identity::new_identity,
    key,
    process::{LOOPBACK_ARGS, RunToEnd as _, combined_output, kadscope},
    reserve_port, temp_dir,
    wait::wait_until_async,
};

const ONE_HOUR: Duration = Duration::from_secs(3_600);

/// What a node keeps between its runs.
pub(super) struct Machine {
    dir: TempDir,
    identity: Keypair,
    data: Option<SharedDataDir>,
    may_move: bool,
}

impl Machine {
    pub(super) fn new() -> Self {
        Self { dir: temp_dir(), identity: new_identity(), data: None, may_move: false }
    }

    /// Starts the node on a new port.
    pub(super) async fn start(&mut self, configure: impl FnOnce(&mut Config)) -> NodeHarness {
        NodeHarness::start_isolated(|config| {
            config.identity = self.identity.clone();
            configure(config);
            let options = DataOptions { mdns: Some(false), may_move: self.may_move };
            let data = config.open_data(self.dir.path(), &LockOwner::current_process("a test", None), options);
            self.data = Some(data.expect("the directory should open"));
        })
        .await
    }

    /// Stops the node, and waits until it has released its directory.
    pub(super) async fn stop(&mut self, node: NodeHarness) {
        drop(node);
        let data = self.data.take().expect("the node is running");
        wait_until_async(|| Arc::strong_count(&data) == 1, || "the node did not stop".to_owned()).await;
    }

    /// Returns the only file whose name starts with `prefix`.
    fn file(&self, prefix: &str) -> PathBuf {
        find_file(self.dir.path(), prefix).unwrap_or_else(|| panic!("there is no {prefix} file"))
    }

    /// Runs the node while a client stores the values `a` and `b` on it, and provides `film`.
    async fn fill(&mut self) {
        self.fill_with(&["put a 1", "put b 2", "provide film"]).await;
    }

    /// Runs the node while a client stores one record on it with each of `commands`.
    async fn fill_with(&mut self, commands: &[&str]) {
        let mut node = self.start(|_| {}).await;
        let mut client = Box::pin(start_peer_of(&node)).await;
        for line in commands {
            client.run_ok(line).await;
        }
        node.wait_for_state(|state| state.records.len() == commands.len()).await;
        self.stop(node).await;
    }

    /// Changes the time at which the held records were saved, as if the clock had been different.
    fn set_save_time(&self, time: &str) {
        let path = self.file("held-");
        let text = fs::read_to_string(&path).expect("failed to read the file");
        let (_, records) = text.split_once('\n').expect("the file has a header");
        fs::write(path, format!("{{\"version\":1,\"saved_at\":\"{time}\"}}\n{records}")).expect("failed to write");
    }
}

pub(super) fn find_file(dir: &Path, prefix: &str) -> Option<PathBuf> {
    let mut paths = fs::read_dir(dir).ok()?.filter_map(|entry| Some(entry.ok()?.path()));
    paths.find(|path| {
        let has_prefix = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(prefix));
        has_prefix && path.extension().is_some_and(|extension| extension == "jsonl")
    })
}

/// Starts a node without a data directory, and waits until it has joined through `node`.
async fn start_peer_of(node: &NodeHarness) -> NodeHarness {
    let mut peer = NodeHarness::start_isolated(|config| config.peers = vec![node.address()]).await;
    peer.wait_for_state(|state| state.peers.server_count() > 0).await;
    peer
}

/// Waits until a node has reported everything that it restored.
async fn settle(node: &mut NodeHarness) {
    for _ in 0..2 {
        node.run_ok("quorum 1").await;
    }
}

fn held_value(state: &State, name: &str) -> Option<String> {
    let value = state.records.find_value(&key(name))?.value.as_ref()?;
    Some(String::from_utf8_lossy(value).into_owned())
}

/// Returns the texts of the warnings with a code.
fn warnings(state: &State, code: &str) -> Vec<String> {
    let texts = state.notices.newest_first().filter_map(|notice| match &notice.kind {
        NoticeKind::Warning(warning) if warning.code() == code => Some(warning.to_string()),
        _ => None,
    });
    texts.collect()
}

fn finished_queries(state: &State, kind: Kind, name: &str) -> usize {
    let target = key(name);
    state.queries.iter().filter(|query| query.kind == kind && query.key == target && query.finished.is_some()).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn rolling_and_full_restarts_lose_no_record() {
    let mut machines = [Machine::new(), Machine::new(), Machine::new()];
    let mut nodes: Vec<NodeHarness> = Vec::new();
    for machine in &mut machines {
        let peers = nodes.iter().map(NodeHarness::address).collect();
        nodes.push(machine.start(|config| config.peers = peers).await);
    }
    nodes[0].wait_for_table_size(2).await;

    // The client is in no routing table, so only its provider record has its address.
    let mut client = NodeHarness::start_isolated(|config| {
        config.mode = ModeChoice::Client;
        config.peers = vec![nodes[0].address()];
    })
    .await;
    client.wait_for_table_size(1).await;
    client.assert_succeeds("put greeting hello", "3 of 3").await;
    client.run_ok("provide film").await;
    for node in &mut nodes {
        node.wait_for_state(|state| state.records.len() == 2).await;
    }
    let provider = client.state.session.peer;
    client.run_ok("remove greeting").await;
    client.run_ok("unprovide film").await;

    // No node has `--peer` from here on, and each returns on a new port.
    for machine in &mut machines {
        machine.stop(nodes.remove(0)).await;
        let mut node = machine.start(|_| {}).await;
        node.wait_for_state(|state| state.buckets.entry_count() == 2 && state.records.len() == 2).await;
        nodes.push(node);
    }
    for machine in &mut machines {
        machine.stop(nodes.remove(0)).await;
    }

    for machine in &mut machines {
        let node = machine.start(|_| {}).await;
        let mut reader = start_peer_of(&node).await;
        reader.assert_succeeds("get greeting", "hello").await;
        reader.submit("copies --providers film").await;
        let event = reader.wait_for_event(|event| matches!(event, Event::Copies { .. })).await;
        let Event::Copies { copies, .. } = event else { unreachable!("only this event matches") };
        assert_eq!(copies.providers, [(provider, None)], "the provider should be reachable");
        drop(reader);
        machine.stop(node).await;
    }
}

#[tokio::test]
async fn own_records_come_first_and_the_limit_drops_nothing() {
    let mut machine = Machine::new();
    machine.fill_with(&["put a 1", "put b 2", "put c 3"]).await;
    let mut data = open_data(machine.dir.path());
    data.put(&key("a"), b"mine", Version::OLDEST).expect("the directory is writable");
    drop(data);

    let mut node = machine.start(|config| config.max_records = 1).await;
    settle(&mut node).await;
    assert_eq!(held_value(&node.state, "a").as_deref(), Some("mine"));
    assert_eq!(["b", "c"].iter().filter_map(|name| held_value(&node.state, name)).count(), 2);
}

#[tokio::test]
async fn own_records_fit_into_a_store_that_peers_have_filled() {
    let mut machine = Machine::new();
    let mut node = machine.start(|config| config.max_records = 1).await;
    let mut peer = start_peer_of(&node).await;
    for line in ["put theirs 1", "provide their-film"] {
        peer.run_ok(line).await;
    }
    node.wait_for_state(|state| state.records.len() == 2).await;

    for line in ["put mine 1", "put mine 2", "provide my-film"] {
        node.run_ok(line).await;
    }
    assert_eq!(node.state.records.len(), 4);
    for line in ["put another 1", "put theirs 2", "provide another", "provide their-film"] {
        node.assert_fails(line, "this node's store is full").await;
    }
    peer.run("put more 1").await;
    node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RecordRefused { .. }))).await;
    machine.stop(node).await;

    let mut node = machine.start(|config| config.max_records = 1).await;
    settle(&mut node).await;
    assert_eq!(node.state.records.len(), 4, "a restart should drop nothing");
}

#[tokio::test]
async fn saved_records_expire_as_they_were_saved() {
    let mut machine = Machine::new();
    machine.fill().await;

    // Neither a clock that has been set back by centuries nor a start with a shorter TTL changes the expiry.
    machine.set_save_time("2999-01-01T00:00:00Z");
    for ttl in [ONE_HOUR, RECORD_TTL] {
        let mut node = machine.start(|config| config.record_ttl = ttl).await;
        node.wait_for_state(|state| state.records.len() == 3).await;
        for (_, record) in node.state.records.iter() {
            let remaining = record.expires_at.expect("the record expires").since(node.now());
            assert!(remaining > ONE_HOUR, "{remaining:?} left");
            assert!(remaining <= RECORD_TTL, "{remaining:?} left");
        }
        machine.stop(node).await;
    }

    machine.set_save_time("2001-01-01T00:00:00Z");
    let mut node = machine.start(|_| {}).await;
    settle(&mut node).await;
    assert_eq!(node.state.records.len(), 0);
}

#[tokio::test]
async fn other_network_neither_uses_nor_overwrites_what_was_saved() {
    let mut machine = Machine::new();
    machine.fill().await;

    let changes: [fn(&mut Config); 3] = [
        |config| config.protocol = "/other/kad/1.0.0".to_owned(),
        |config| config.network = Some(SelectedNetwork { name: "other".to_owned(), protocol: config.protocol.clone() }),
        |config| config.security.swarm_key = include_str!("../../../keys/swarm.key").parse().ok(),
    ];
    for change in changes {
        let mut node = machine.start(change).await;
        settle(&mut node).await;
        assert_eq!(node.state.records.len(), 0);
        assert_eq!(node.state.peers.len(), 0);
        assert_eq!(warnings(&node.state, "data_other_network").len(), 1);
        machine.stop(node).await;
    }

    let mut node = machine.start(|_| {}).await;
    node.wait_for_state(|state| state.records.len() == 3 && state.peers.len() == 1).await;
}

#[tokio::test]
async fn damaged_cache_is_reported_once_and_the_rest_is_restored() {
    let mut machine = Machine::new();
    machine.fill().await;
    let path = machine.file("held-");
    let text = fs::read_to_string(&path).expect("failed to read the file");
    fs::write(&path, text.replacen('\n', "\ndear diary\n", 1)).expect("failed to write the file");

    for expected_warnings in [1, 0] {
        let mut node = machine.start(|_| {}).await;
        node.wait_for_state(|state| state.records.len() == 3).await;
        assert_eq!(warnings(&node.state, "cache_unreadable").len(), expected_warnings);
        machine.stop(node).await;
    }
    assert_contains(&fs::read_to_string(path.with_extension("damaged-1.jsonl")).expect("a copy is kept"), "dear diary");
}

fn run_with_data(dir: &Path, args: &[&str]) -> String {
    let mut command = kadscope();
    command.arg("run").args(LOOPBACK_ARGS).arg("--data").arg(dir).args(args);
    combined_output(&command.run_to_end().expect("failed to run kadscope"))
}

#[tokio::test(flavor = "multi_thread")]
async fn announcement_of_a_client_that_exits_at_once_reaches_every_server() {
    let mut servers = vec![NodeHarness::start().await];
    for _ in 0..3 {
        servers.push(start_peer_of(&servers[0]).await);
    }
    servers[0].wait_for_table_size(3).await;

    let args = ["--mode", "client", "--peer", &servers[0].address().to_string(), "-c", "provide film"];
    assert_contains(&run_with_data(temp_dir().path(), &args), "4 peers");
    for server in &mut servers {
        server.wait_for_state(|state| state.records.len() == 1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unwritable_cache_is_reported_and_spares_own_records() {
    let server = NodeHarness::start().await;
    let address = server.address().to_string();
    let dir = temp_dir();
    run_with_data(dir.path(), &["--peer", &address, "-c", "peers"]);
    let peers_file = find_file(dir.path(), "peers-").expect("the peer was saved");
    fs::create_dir(peers_file.with_extension("next")).expect("failed to create a directory");

    let output = run_with_data(dir.path(), &["-c", "put mine 1"]);
    assert_contains(&output, "ok: put mine: acknowledged by 1");
    assert_eq!(output.matches("cannot write").count(), 1, "{output}");
    drop(server);
    assert_contains(&run_with_data(dir.path(), &["-c", "get mine"]), "ok: get mine");
}

#[tokio::test(flavor = "multi_thread")]
async fn node_rejoins_through_remembered_peers_while_its_bootstrap_peer_is_down() {
    let bootstrap = NodeHarness::start().await;
    let address = bootstrap.address().to_string();
    let mut other = start_peer_of(&bootstrap).await;
    other.run_ok("put greeting hello").await;
    let dir = temp_dir();
    assert_contains(&run_with_data(dir.path(), &["--peer", &address, "-c", "get greeting"]), "hello");

    drop(bootstrap);
    let output = run_with_data(dir.path(), &["--peer", &address, "-c", "get greeting"]);
    assert_contains(&output, "ok: get greeting");
    assert_not_contains(&output, "continuing without peers");
}

#[tokio::test(flavor = "multi_thread")]
async fn remembered_peer_is_dialed_once_but_not_forgotten_while_the_node_is_alone() {
    let (_reservation, port) = reserve_port();
    let listen: Vec<Multiaddr> = vec![format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr")];
    let mut friend = Machine::new();
    let friend_node = friend.start(|config| config.listen.clone_from(&listen)).await;
    let mut machine = Machine::new();
    let mut node = machine.start(|config| config.peers = vec![friend_node.address()]).await;
    node.wait_for_state(|state| state.peers.server_count() == 1).await;
    machine.stop(node).await;
    friend.stop(friend_node).await;

    let mut node = machine.start(|_| {}).await;
    let is_refusal =
        |event: &Event| matches!(event, Event::Node(NodeEvent::DialFailed { failure: Failure::Refused, .. }));
    node.wait_for_event(is_refusal).await;
    // A redial would follow after a second.
    node.process_events_for(Duration::from_millis(1_500)).await;
    assert_eq!(node.events.iter().filter(|event| is_refusal(event)).count(), 1);
    assert_eq!(node.state.buckets.entry_count(), 0);
    machine.stop(node).await;

    let _friend_node = friend.start(|config| config.listen = listen).await;
    machine.start(|_| {}).await.wait_for_table_size(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publisher_sends_again_what_is_missing_and_overwrites_nothing() {
    let mut machine = Machine::new();
    let old_peer = NodeHarness::start().await;
    let mut node = machine.start(|config| config.peers = vec![old_peer.address()]).await;
    node.wait_for_table_size(1).await;
    for line in ["put contested 1", "put intact 1", "put missing 1", "provide film"] {
        node.run_ok(line).await;
    }
    machine.stop(node).await;
    drop(old_peer);

    // Only one of the two new peers lacks `contested`, and both lack `missing`.
    let mut first = NodeHarness::start_isolated(|config| config.policy.runs_upkeep = false).await;
    first.run("put contested 2").await;
    let mut second = NodeHarness::start_isolated(|config| {
        config.policy.runs_upkeep = false;
        config.peers = vec![first.address()];
    })
    .await;
    second.wait_for_table_size(1).await;
    second.run_ok("put intact 1").await;

    machine.may_move = true;
    let mut node = machine.start(|config| config.peers = vec![first.address(), second.address()]).await;
    for peer in [&mut first, &mut second] {
        peer.wait_for_state(|state| held_value(state, "missing").as_deref() == Some("1")).await;
    }
    second.wait_for_state(|state| state.records.len() == 3).await;

    // A peer that identifies itself late gets its copy from a query of its own.
    let sent_keys = |state: &State| -> Vec<Key> {
        let republishes = state.queries.iter().filter(|query| query.kind == Kind::Republish);
        republishes.flat_map(|query| vec![query.key.clone(); query.requests as usize]).collect()
    };
    node.wait_for_state(|state| {
        let is_checked = |name| finished_queries(state, Kind::Get, name) == 1;
        is_checked("contested") && is_checked("intact") && sent_keys(state).len() >= 2
    })
    .await;
    // The queue is scanned every second.
    node.process_events_for(Duration::from_millis(1_500)).await;
    assert_eq!(sent_keys(&node.state), [key("missing"), key("missing")]);
    assert_eq!(finished_queries(&node.state, Kind::Reprovide, "film"), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_peer_id_of_the_bootstrap_node_is_reported_once() {
    let (_reservation, port) = reserve_port();
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr");
    let mut old_machine = Machine::new();
    let old = old_machine.start(|config| config.listen = vec![address.clone()]).await;
    let old_id = old.state.session.peer;

    let by_name: Multiaddr = format!("/dns4/localhost/tcp/{port}").parse().expect("valid multiaddr");
    let mut nodes = Vec::new();
    for peer in [old.address(), address.clone(), by_name] {
        let mut node = NodeHarness::start_isolated(|config| config.peers = vec![peer]).await;
        node.wait_for_state(|state| state.peers.get(&old_id).is_some_and(|peer| peer.agent.is_some())).await;
        nodes.push(node);
    }
    old_machine.stop(old).await;
    let new = NodeHarness::start_isolated(|config| config.listen = vec![address]).await;

    for node in &mut nodes {
        node.wait_for_state(|state| !warnings(state, "peer_id_changed").is_empty()).await;
        let expected = format!("it was {old_id}, and is now {}", new.state.session.peer);
        assert_contains(&warnings(&node.state, "peer_id_changed")[0], &expected);
    }

    // The first node keeps dialing, because its address names the old ID.
    for _ in 0..2 {
        nodes[0].wait_for_event(|event| matches!(event, Event::Node(NodeEvent::DialFailed { .. }))).await;
    }
    let is_notice = |event: &&Event| matches!(event, Event::Notice { warning } if warning.code() == "peer_id_changed");
    assert_eq!(nodes[0].events.iter().filter(is_notice).count(), 1);
}
