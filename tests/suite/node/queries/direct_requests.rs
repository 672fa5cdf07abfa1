//! Tests that `table`, `ask` and `ping`, which send requests directly to one peer, report accurate results and leave
//! the network unchanged.

use std::{fs, time::Duration};

use kadscope::ui::{Row, Source, Ui, UiOptions};
use kadscope_engine::{
    demo,
    dht::{Failure, PeerId, Timestamp},
    event::{Event, NodeIndex},
    node,
    recording::Player,
    replay::{PlaybackState, ReplayModel},
    state::DemoNetwork,
};
use tokio::time::Instant;

use crate::{
    common::{
        NodeHarness,
        assertions::{assert_contains, assert_ends_with},
        bind_refusing_port, default_node_config, key,
        process::{RunToEnd as _, command_args, kadscope, stdout_text},
        scripted::{
            CLOSER_PEERS_FIELD, FIND_NODE, GET_VALUE, RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field,
            encode_message, encode_peer, encode_record,
        },
        wait::Deadline,
    },
    node::reporting::reasons::start_node_with_table,
};

fn demo_config(node_count: usize, k: usize) -> demo::Config {
    demo::Config::new(node_count, 7, node::Config { k, ..default_node_config() })
}

fn tcp_demo_config(node_count: usize, k: usize) -> demo::Config {
    demo::Config { tcp_ip: Some([127, 0, 0, 1].into()), ..demo_config(node_count, k) }
}

/// Returns the round-trip times that the first `ping` measured.
fn round_trip_times(network: &NodeHarness) -> Vec<Duration> {
    let times = network.events.iter().find_map(|event| match event {
        Event::Pinged(ping) => Some(ping.round_trips.clone()),
        _ => None,
    });
    times.expect("a ping should have been reported")
}

fn random_peers(count: usize) -> Vec<PeerId> {
    (0..count).map(|_| PeerId::random()).collect()
}

fn closer_peers_response(peers: &[PeerId]) -> ScriptedResponse {
    let fields: Vec<_> =
        peers.iter().map(|peer| encode_field(CLOSER_PEERS_FIELD, encode_peer(&peer.to_bytes(), &[]))).collect();
    ScriptedResponse::Bytes(encode_message(FIND_NODE, &fields))
}

/// A node, and a scripted peer whose routing table the node is to read.
struct TableFixture {
    node: NodeHarness,
    peer: PeerId,
    /// The `table` command for the scripted peer.
    command: String,
}

impl TableFixture {
    async fn new(respond: impl Fn() -> ScriptedResponse + Send + Sync + 'static) -> Self {
        let node = NodeHarness::start_in_memory(|_| {}).await;
        let ScriptedPeer { peer, address } = ScriptedPeer::start(move |_, _| respond()).await;
        Self { node, peer, command: format!("table {address}/p2p/{peer}") }
    }

    async fn read_table_ok(&mut self) -> String {
        self.node.run_ok(&self.command).await
    }

    async fn read_table_err(&mut self) -> String {
        self.node.run_err(&self.command).await
    }
}

/// Reads the routing table of every node from another node, and compares it with the actual table.
async fn assert_all_tables_are_read_exactly(config: demo::Config) {
    let node_count = config.node_count;
    let mut network = NodeHarness::start_demo_with_config(config).await;

    let mut actual_tables = Vec::new();
    for node_index in 0..node_count {
        network.select_node(NodeIndex(node_index)).await;
        actual_tables.push((network.state.session.peer, network.routing_table()));
    }

    for (node_index, (peer, actual_table)) in actual_tables.iter().enumerate() {
        if network.state.session.peer == *peer {
            network.select_node(NodeIndex((node_index + 1) % node_count)).await;
        }

        let result = network.run_ok(&format!("table n{node_index}")).await;
        let report = network.state.remote_tables.get(peer).expect("the table should have been read");
        assert!(report.table.is_exact, "n{node_index}: {result}");
        assert_eq!(report.peers(), *actual_table, "n{node_index}: {result}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_of_demo_nodes_are_read_exactly() {
    assert_all_tables_are_read_exactly(demo_config(60, 20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_with_small_buckets_are_read_exactly() {
    assert_all_tables_are_read_exactly(demo_config(60, 4)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_read_exactly_over_tcp() {
    assert_all_tables_are_read_exactly(tcp_demo_config(60, 20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn table_read_while_nodes_join_has_no_false_or_missing_entries() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(30, 20)).await;
    let target = network.demo.borrow().nodes[NodeIndex(5)].peer;
    network.run("spawn 5").await;

    for _ in 0..5 {
        network.run("table n5").await;
        let report = network.state.remote_tables.get(&target).expect("the table should have been read").clone();
        let before = report.true_entries.clone().expect("the actual table of a demo node is known");

        network.run("table n5").await;
        let next_report = network.state.remote_tables.get(&target).expect("the table should have been read");
        let after = next_report.true_entries.clone().expect("the actual table of a demo node is known");

        let reported = report.peers();
        let invented: Vec<_> = reported.iter().filter(|peer| !before.contains(peer) && !after.contains(peer)).collect();
        assert!(invented.is_empty(), "reported, but never in the table: {invented:?}");
        let missed: Vec<_> = before.intersection(&after).filter(|peer| !reported.contains(peer)).collect();
        assert!(missed.is_empty(), "always in the table, but not reported: {missed:?}");
    }
}

#[test]
fn direct_responses_are_recorded_and_replayed() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("asked.jsonl");
    let output = kadscope()
        .args(["run", "--demo", "60", "--seed", "7", "--record"])
        .arg(&path)
        .args(command_args(&["ping n5", "ask n5 a", "table n5"]))
        .run_to_end()
        .expect("failed to run kadscope");
    assert!(output.status.success(), "{output:?}");
    assert_contains(&stdout_text(&output), "complete (mDUR8C is n5)\n");

    let recording = fs::read_to_string(&path).expect("failed to read the recording");
    assert_contains(&recording, r#""event":"pinged""#);
    assert_contains(&recording, r#""event":"told""#);
    assert_contains(&recording, r#""cause":"asked""#);

    let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open the recording");
    player.seek_to_time(Timestamp(u64::MAX));
    let state = player.state().state().expect("a node should be selected");
    let demo = player.state().demo();
    let peer = demo.peer_by_name("n5").expect("n5 should exist");

    let report = state.remote_tables.get(&peer).expect("the table should have been replayed");
    assert!(report.table.len() > 20, "the table has only {} entries", report.table.len());
    let (unreported, outdated) = report.discrepancies().expect("the actual table should have been replayed");
    assert!(unreported.is_empty(), "{unreported:?}");
    assert!(outdated.is_empty(), "{outdated:?}");

    let ui = Ui::new(UiOptions { source: Source::Recording(PlaybackState::default()), ..UiOptions::default() });
    assert_eq!(ui.peer_actions(&peer, state, demo), [Row::ReadTable(peer)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_requests_leave_network_unchanged() {
    assert_direct_requests_change_nothing(demo_config(30, 20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_requests_over_tcp_leave_network_unchanged() {
    assert_direct_requests_change_nothing(tcp_demo_config(30, 20)).await;
}

async fn assert_direct_requests_change_nothing(config: demo::Config) {
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.run_ok("put a b").await;
    let is_settled = |demo: &DemoNetwork| {
        let record_count: usize = demo.nodes.iter().map(|node| node.record_count).sum();
        demo.nodes.iter().all(|node| node.table_size >= 20) && record_count == 21
    };
    network.wait_for_demo(is_settled).await;

    let table_and_store_sizes = |network: &NodeHarness| -> Vec<_> {
        network.demo.borrow().nodes.iter().map(|node| (node.table_size, node.record_count)).collect()
    };
    let sizes_before = table_and_store_sizes(&network);
    let table_before = network.routing_table();

    for node_index in 1..=10 {
        network.run_ok(&format!("ping n{node_index}")).await;
        network.run_ok(&format!("ask n{node_index} a")).await;
        network.run_ok(&format!("table n{node_index}")).await;
    }
    network.process_events_for(Duration::from_millis(700)).await;

    assert_eq!(table_and_store_sizes(&network), sizes_before);
    assert_eq!(network.routing_table(), table_before);
    assert_eq!(network.demo.borrow().guests.iter().len(), 0, "the requesting client should not count as a guest");
}

#[tokio::test(flavor = "multi_thread")]
async fn ask_reports_value_providers_and_closer_peers() {
    let mut network = NodeHarness::demo(40, |_| {}).await;
    network.run("put film \"a value\"").await;
    network.run("provide film").await;
    let closest = network.demo.borrow().closest(&key("film").position(), 1, None)[0];

    // Provider announcements are not acknowledged, so this one may still be in transit.
    let deadline = Deadline::start();
    loop {
        deadline.check(|| network.last_events());
        let result = network.run_ok(&format!("ask {closest} film")).await;
        assert_contains(&result, "value a value (expires in ");
        if result.contains("; 1 provider: ") {
            break;
        }
    }

    network.assert_succeeds(&format!("ask {closest} nothing"), "no value; no providers; 20 closer peers: ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ping_reports_timings_or_connection_failure() {
    let mut network = NodeHarness::demo(20, |_| {}).await;

    let result = network.run_ok("ping n7").await;
    assert_contains(&result, "connected in ");
    assert_contains(&result, "identified after ");
    assert_eq!(round_trip_times(&network).len(), 5);

    network.run("kill n7").await;
    network.assert_fails("ping n7", "could not connect to ").await;

    network.run("partition n8").await;
    network.assert_fails("table n8", "could not connect to ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn last_table_remains_available_after_peer_stops() {
    let mut network = NodeHarness::demo(20, |_| {}).await;
    let peer = network.demo.borrow().nodes[NodeIndex(7)].peer;
    network.run("table n7").await;

    network.run("kill n7").await;
    network.run_err("table n7").await;
    let report = network.state.remote_tables.get(&peer).expect("the earlier table should remain");
    assert_ne!(report.table.len(), 0);
    assert!(network.state.remote_tables.failed_read(&peer).is_some(), "the failure should be recorded");

    // Retry until the restarted node listens again.
    network.run("restart n7").await;
    let deadline = Deadline::start();
    loop {
        deadline.check(|| network.last_events());
        let (succeeded, _) = network.run("table n7").await;
        if succeeded {
            break;
        }
    }
    assert!(network.state.remote_tables.failed_read(&peer).is_none(), "the failure should be cleared");
}

#[tokio::test(flavor = "multi_thread")]
async fn table_of_unreachable_peer_fails_with_reason() {
    let mut node = NodeHarness::start().await;
    let unknown_peer = PeerId::random();
    let local_peer = node.state.session.peer;

    for (peer, expected) in [(unknown_peer, Failure::NoAddress), (local_peer, Failure::Ourselves)] {
        let result = node.run_err(&format!("table {peer}")).await;
        let failure = node.state.remote_tables.failed_read(&peer).map(|(_, failure)| failure.clone());
        assert_eq!(failure, Some(expected), "{result}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_without_known_address_is_looked_up_unless_queries_are_paused() {
    let target = NodeHarness::start().await;
    let peer = target.state.session.peer;
    let referrer = start_node_with_table(vec![(peer, target.address())]).await;
    let mut node = start_node_with_table(vec![(referrer.state.session.peer, referrer.address())]).await;

    node.run_ok("pause").await;
    for command in ["dial", "ping"] {
        let refusal = node.run_err(&format!("{command} {peer}")).await;
        assert_contains(&refusal, "no known address; queries are paused");
        assert_contains(&refusal, "`closest PEER`");
    }

    node.run_ok("resume").await;
    node.assert_succeeds(&format!("ping {peer}"), ". Its address was found by a lookup").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_id_alone_reuses_earlier_address() {
    let entries = random_peers(3);
    let mut fixture = TableFixture::new(move || closer_peers_response(&entries)).await;
    fixture.read_table_ok().await;

    fixture.node.assert_succeeds(&format!("table {}", fixture.peer), ": 3 entries returned").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ask_ignores_record_with_different_key() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let response = encode_message(GET_VALUE, &[encode_field(RECORD_FIELD, encode_record(b"another", b"a value"))]);
    let ScriptedPeer { peer, address } =
        ScriptedPeer::start(move |_, _| ScriptedResponse::Bytes(response.clone())).await;

    node.assert_succeeds(&format!("ask {address}/p2p/{peer} film"), ": no value; ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_with_other_protocol_is_reported_as_unsupported() {
    let mut node = NodeHarness::start_in_memory(|config| config.protocol = "/other/kad/1.0.0".to_owned()).await;
    let ScriptedPeer { peer, address } = ScriptedPeer::start(|_, _| closer_peers_response(&random_peers(3))).await;

    for line in [format!("ask {address}/p2p/{peer} film"), format!("table {address}/p2p/{peer}")] {
        node.assert_fails(&line, "no response: protocol not supported; the peer is a client or uses").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ping_measures_configured_latency() {
    let latency = Duration::from_millis(40);
    let mut network = NodeHarness::start_demo_with_config(demo::Config { latency, ..demo_config(20, 20) }).await;

    network.run("ping n7").await;

    let times = round_trip_times(&network);
    assert_eq!(times.len(), 5, "{times:?}");
    assert!(times.iter().all(|time| *time >= 2 * latency), "{times:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn inconsistent_or_invalid_tables_are_reported() {
    // This peer always returns the same entries.
    let entries = random_peers(20);
    let mut consistent = TableFixture::new(move || closer_peers_response(&entries)).await;
    let result = consistent.read_table_ok().await;
    assert_contains(&result, "20 entries returned, 2 requests");
    assert_ends_with(&result, "complete");

    // This peer returns different entries in each response.
    let mut inconsistent = TableFixture::new(|| closer_peers_response(&random_peers(20))).await;
    let result = inconsistent.read_table_ok().await;
    assert_ends_with(&result, ". Either the table changed while it was being read, or the peer returned false entries");
    let table =
        &inconsistent.node.state.remote_tables.get(&inconsistent.peer).expect("the table should be stored").table;
    assert!(table.requests <= 200, "{} requests: {result}", table.requests);
    assert!(table.contradictions > 10, "{} contradictions: {result}", table.contradictions);

    // This peer returns far more entries than the node stores.
    let mut oversized = TableFixture::new(|| closer_peers_response(&random_peers(10_000))).await;
    let result = oversized.read_table_ok().await;
    assert_contains(&result, "the responses disagree on ");
    let table = &oversized.node.state.remote_tables.get(&oversized.peer).expect("the table should be stored").table;
    assert!(table.len() <= 200, "{} entries were stored: {result}", table.len());

    for malformed in [vec![0xff; 40], vec![0x20, 0x08], Vec::new()] {
        let mut fixture = TableFixture::new(move || ScriptedResponse::Bytes(malformed.clone())).await;
        assert_contains(&fixture.read_table_err().await, ": no response: ");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_or_partial_response_times_out() {
    let assert_times_out = async |partial_response: &'static [u8]| {
        let start = Instant::now();
        let mut fixture = TableFixture::new(move || ScriptedResponse::Unfinished(partial_response.to_vec())).await;

        assert_ends_with(&fixture.read_table_err().await, "no response: timed out");
        assert!(start.elapsed() >= Duration::from_secs(10), "timed out after only {:?}", start.elapsed());
    };

    tokio::join!(assert_times_out(b""), assert_times_out(b"\x20\x08\x04"));
}

#[tokio::test]
async fn ping_gets_all_echoes_over_quic() {
    let quic = "/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("valid multiaddr");
    let peer = NodeHarness::start_isolated(|config| config.listen = vec![quic]).await;
    let mut node = NodeHarness::start().await;
    for _ in 0..3 {
        node.events.clear();
        let result = node.run_ok(&format!("ping {}", peer.address())).await;
        assert_eq!(round_trip_times(&node).len(), 5, "{result}");
    }
}

#[tokio::test]
async fn wrong_address_fails_although_the_peer_is_connected() {
    let peer = NodeHarness::start().await;
    let mut node = NodeHarness::join(&[&peer], |_| {}).await;

    let (_socket, port) = bind_refusing_port();
    let wrong = format!("/ip4/127.0.0.1/tcp/{port}/p2p/{}", peer.state.session.peer);
    for line in [format!("ask {wrong} a"), format!("table {wrong}")] {
        node.assert_fails(&line, "The peer is connected at another address").await;
    }
}
