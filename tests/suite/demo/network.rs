//! Tests of demo networks: selecting, stopping and partitioning nodes, and scoring lookups against the true state of
//! the network.

use std::{
    collections::BTreeSet,
    iter,
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use kadscope::ui::Script;
use kadscope_engine::{
    command::{Context, NameMatch, parse},
    demo,
    dht::{Kind, NodeEvent, PEER_TIMEOUT, PeerId, Phase, Position, Rpc, RpcKind, strip_peer_id},
    event::{Event, GroundTruth, NodeIndex, RecordKind},
    node::Policy,
    session::{self, Session},
    state::{DemoNetwork, PeerStatus, Query, State, demo::LifecycleState},
};
use tokio::{
    sync::{mpsc, watch},
    time::timeout,
};

use crate::common::{
    self, NodeHarness,
    assertions::{assert_contains, assert_ends_with, assert_starts_with},
    default_node_config, key, test_timeout,
    wait::Deadline,
};

fn demo_config(node_count: usize) -> demo::Config {
    demo::Config::new(node_count, 7, default_node_config())
}

/// Returns the configuration for a test that does not depend on k. Each query then needs far fewer handshakes.
fn demo_config_with_small_k(node_count: usize) -> demo::Config {
    let mut config = demo_config(node_count);
    config.node.k = 4;
    config
}

fn tcp_demo_config(node_count: usize) -> demo::Config {
    demo::Config { tcp_ip: Some([127, 0, 0, 1].into()), ..demo_config(node_count) }
}

/// Returns the configuration of a network whose connections stay open, so that results do not depend on timing.
fn demo_config_without_idle_timeout(node_count: usize) -> demo::Config {
    let mut config = demo_config(node_count);
    config.node.policy.idle_timeout = Duration::from_hours(1);
    config
}

/// Returns the indexes of the nodes that hold a value, except for the selected node.
fn other_holders(network: &NodeHarness, name: &str) -> BTreeSet<NodeIndex> {
    let demo = network.demo.borrow();
    let selected = demo.index_of(&network.state.session.peer);
    demo.holders(RecordKind::Value, &key(name)).filter(|node_index| Some(*node_index) != selected).collect()
}

fn last_query(network: &NodeHarness) -> &Query {
    network.state.queries.iter().max_by_key(|query| query.id).expect("a query should have run")
}

/// Returns the true closest nodes and holders for the most recent query.
fn last_query_truth(network: &NodeHarness) -> GroundTruth {
    let query_id = last_query(network).id;
    let truth = network.events.iter().find_map(|event| match event {
        Event::Truth { query, truth } if *query == query_id => Some(truth.clone()),
        _ => None,
    });
    truth.expect("the truth should be reported before a query finishes")
}

fn table_sizes(network: &NodeHarness) -> Vec<usize> {
    network.demo.borrow().nodes.iter().map(|node| node.table_size).collect()
}

fn all_nodes_know_each_other(demo: &DemoNetwork) -> bool {
    demo.nodes.iter().all(|node| node.table_size == demo.nodes.len() - 1)
}

/// Returns whether every node knows at least k = 20 peers.
fn all_nodes_know_k_peers(demo: &DemoNetwork) -> bool {
    demo.nodes.iter().all(|node| node.table_size >= 20)
}

#[tokio::test]
async fn first_lookup_of_tour_takes_several_rounds() {
    for seed in 1..=5 {
        let mut network = NodeHarness::start_demo_with_config(demo::Config { seed, ..demo_config(60) }).await;
        let record = Script::tour(&network.state.position).upcoming_record().expect("the tour stores a value");

        network.run_ok(&format!("put {} hello", record.key)).await;

        let lookup = network.state.queries.iter().find_map(Query::lookup).expect("the command should start a lookup");
        assert!(lookup.hop_count() >= 2, "only {} hops with seed {seed}", lookup.hop_count());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_demo_commands_fail_with_reason() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(30)).await;

    for (line, error) in [
        ("kill n999", "kill: n999 does not exist; this network has nodes n0 to n29"),
        ("kill n0", "kill: n0 is selected; switch to another node with `be` first"),
        ("restart n0-n3", "restart: n0 is selected; switch to another node with `be` first"),
        ("be n0", "be n0: n0 is already selected"),
        ("partition n0-n29", "partition: this selects every node; leave at least one on the other side"),
        ("kill random:30", "kill: only 29 other nodes are running"),
        ("heal", "heal: the network is not partitioned"),
    ] {
        assert_eq!(network.run_err(line).await, error);
    }

    let error = network.run_err("spawn 1000000").await;
    assert_starts_with(&error, "spawn: not enough memory: 1000000 more nodes would need about ");
    let error = network.run_err(&format!("kill {}", PeerId::random())).await;
    assert_ends_with(&error, "is not a node in this demo network");

    assert_eq!(network.run_ok("kill n3-n5").await, "stopped n3-n5");
    assert_eq!(network.run_err("kill n4").await, "kill: n4 is not running");
    assert_eq!(network.run_err("be n4").await, "be n4: n4 is not running; run `restart n4` first");
    assert_eq!(
        network.run_ok("kill --silent n4-n6").await,
        "n6 no longer responds, but keeps its connections open; n4-n5 were not running"
    );
    assert_eq!(network.demo.borrow().running_nodes().count(), 26);
}

#[tokio::test(flavor = "multi_thread")]
async fn switching_back_to_a_node_restores_its_state() {
    let Session { task, mut observed, mut demo, mut commands } =
        common::start_session(session::Config::Demo(demo_config_with_small_k(60)));
    let resolve_peer = |name: &str| name.parse().map_or(NameMatch::None, NameMatch::One);
    let mut submit = |line: &str| {
        let command = parse(line, Context::new(&resolve_peer)).expect("the command should be valid");
        commands.submit(line.to_owned(), command).expect("the inbox should have room")
    };

    // Run a query on n0.
    let mut n0 = observed.current();
    n0.wait_for(|state| state.buckets.entry_count() > 0).await.expect("n0 should start");
    submit("put a hello");
    let has_finished_query = |state: &State| state.queries.iter().any(|query| query.finished.is_some());
    n0.wait_for(|state| has_finished_query(state)).await.expect("the put should finish");
    let n0_peer = n0.borrow().session.peer;

    // n7 starts with an empty history.
    submit("be n7");
    let mut n7 = observed.next_selected().await.expect("n7 should be selected");
    n7.wait_for(|state| state.buckets.entry_count() > 0).await.expect("n7 should send a snapshot");
    assert_eq!(n7.borrow().session.peer, demo.borrow().nodes[NodeIndex(7)].peer);
    assert_eq!(n7.borrow().queries.len(), 0);
    submit("get a");
    n7.wait_for(|state| state.queries.iter().any(|query| query.verdict.is_some()))
        .await
        .expect("the get should finish");

    // n0 still has its earlier query.
    submit("be n0");
    let mut n0_again = observed.next_selected().await.expect("n0 should be selected again");
    assert_eq!(n0_again.borrow().session.peer, n0_peer);
    let succeeded = |query: &Query| query.verdict.clone().map(|verdict| verdict.is_ok());
    let outcomes: Vec<_> = n0_again.borrow().queries.iter().map(succeeded).collect();
    assert_eq!(outcomes, [Some(true)]);

    let n0_query = n0_again.borrow().queries.iter().next().map(|query| query.id);
    let n7_query = n7.borrow().queries.iter().next().map(|query| query.id);
    assert_ne!(n0_query, n7_query, "query IDs should be unique within a session");

    // Restarting n7 clears its history.
    submit("restart n7");
    let reports_restart =
        |state: &State| state.notices.newest_first().any(|notice| notice.kind.text().starts_with("restarting n7 "));
    n0_again.wait_for(|state| reports_restart(state)).await.expect("the restart should be reported");
    demo.wait_for(|demo| demo.nodes[NodeIndex(7)].state == LifecycleState::Running).await.expect("n7 should run again");
    submit("be n7");
    let mut restarted = observed.next_selected().await.expect("n7 should be selected again");
    restarted.wait_for(|state| !state.listen_addresses.is_empty()).await.expect("n7 should send a snapshot");
    assert_eq!(restarted.borrow().queries.iter().filter(|query| query.is_from_command()).count(), 0);

    drop(commands);
    task.await.expect("the session panicked").expect("the session failed");
}

/// All nodes share one thread, so that no recipient of an announcement is stalled while the wait for it times out.
#[tokio::test]
async fn truth_lists_closest_nodes_and_holders() {
    let mut network = NodeHarness::start_demo_with_config(demo_config_without_idle_timeout(200)).await;
    let local_peer = network.state.session.peer;

    network.run_ok("put greeting hello").await;
    let truth = last_query_truth(&network);

    let target = Position::from_preimage(b"greeting");
    let mut closest: Vec<PeerId> = network.demo.borrow().nodes.iter().map(|node| node.peer).collect();
    closest.retain(|peer| *peer != local_peer);
    closest.sort_by_key(|peer| Position::from_peer(peer).distance(&target));
    closest.truncate(20);
    assert_eq!(truth.closest, closest);

    let acknowledged = last_query(&network).stored_on().collect::<std::collections::BTreeSet<_>>();
    let remote_holders: BTreeSet<PeerId> = truth.holders.iter().copied().filter(|peer| *peer != local_peer).collect();
    assert_eq!(remote_holders, acknowledged, "exactly the peers that acknowledged the value should hold it");
    assert!(truth.holders.contains(&local_peer), "the publisher should hold the value too");

    // Stopped nodes count neither as holders nor as closest nodes.
    let killed: Vec<PeerId> = acknowledged.iter().copied().take(8).collect();
    let killed_ids: Vec<String> = killed.iter().map(|peer| peer.to_base58()).collect();
    network.run_ok(&format!("kill {}", killed_ids.join(" "))).await;
    network.run_ok("get greeting").await;
    let truth = last_query_truth(&network);
    assert_eq!(truth.holders.iter().filter(|peer| **peer != local_peer).count(), 12);
    for peer in killed {
        assert!(!truth.closest.contains(&peer), "the stopped node {peer} is listed as closest");
    }

    network.run_ok("provide talk").await;
    let recipient_count = last_query(&network).acknowledgment_count();
    let holder_count = last_query_truth(&network).holders.len();
    assert_eq!(holder_count, recipient_count + 1, "the query should finish only after all announcements have arrived");
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_holders_works_immediately_after_provide() {
    let mut network = NodeHarness::demo(60, |config| config.k = 8).await;
    // The latency delays the announcements.
    network.run_ok("latency 100ms").await;

    for i in 0..2 {
        network.run_ok(&format!("provide talk{i}")).await;
        network.run_ok("kill holders:2").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deselected_node_does_not_report_finished_queries() {
    let mut network = NodeHarness::demo(60, |config| config.k = 8).await;
    network.run_ok("latency 100ms").await;
    network.submit("provide talk").await;
    let is_announcement = |event: &Event| {
        matches!(event, Event::Node(NodeEvent::Rpc(Rpc { kind: RpcKind::AddProvider, phase: Phase::Asked { .. }, .. })))
    };
    network.wait_for_event(is_announcement).await;

    network.submit("be n5").await;
    network.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
    network.events.clear();
    network.process_events_for(Duration::from_secs(1)).await;

    let finished = network.events.iter().find(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. })));
    assert!(finished.is_none(), "the deselected node reported {finished:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_node_rejoins_with_empty_store() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(100)).await;
    network.run_ok("put a 1").await;
    let holder = last_query_truth(&network).holders[0];
    let index = network.demo.borrow().index_of(&holder).expect("the holder should be a demo node");

    network.run_ok(&format!("kill {index}")).await;
    assert_eq!(network.demo.borrow().nodes[index].state, LifecycleState::Stopped);
    let holders: Vec<NodeIndex> = network.demo.borrow().holders(RecordKind::Value, &key("a")).collect();
    assert!(!holders.contains(&index), "{index} is still in {holders:?}");

    network.run_ok(&format!("restart {index}")).await;
    network
        .wait_for_demo(|demo| demo.nodes[index].state == LifecycleState::Running && demo.nodes[index].table_size >= 20)
        .await;
    assert_eq!(network.demo.borrow().nodes[index].peer, holder, "the node should keep its identity");
    assert_eq!(network.demo.borrow().nodes[index].record_count, 0, "the node's store should be empty");

    network.run_ok(&format!("be {index}")).await;
    network.run_ok("get a").await;
}

/// A demo node does not actually start until it is first contacted, but users must not notice that.
#[tokio::test(flavor = "multi_thread")]
async fn uncontacted_nodes_count_as_running() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(2_000)).await;
    {
        let demo = network.demo.borrow();
        assert_eq!(demo.running_nodes().count(), 2_000);
        assert_eq!(demo.count(LifecycleState::Running), 2_000);
        assert!(all_nodes_know_k_peers(&demo));
    }

    assert_eq!(network.run_ok("kill n1000-n1999").await, "stopped n1000-n1999");
    assert_starts_with(&network.run_ok("put a 1").await, "put a: acknowledged by 20 of 20 peers");

    let table_size = network.demo.borrow().nodes[NodeIndex(7)].table_size;
    network.select_node(NodeIndex(7)).await;
    assert_eq!(network.state.buckets.entry_count(), table_size);
    assert_ends_with(&network.run_err("be n1000").await, "run `restart n1000` first");
}

#[tokio::test(flavor = "multi_thread")]
async fn spawned_nodes_join_the_network() {
    let mut network = NodeHarness::start_demo_with_config(demo_config_with_small_k(60)).await;

    assert_eq!(
        network.run_ok("spawn 2").await,
        "starting n60-n61, which join by bootstrapping at a rate of 50 per second"
    );
    network
        .wait_for_demo(|demo| NodeIndex::range(60..62).all(|node_index| demo.nodes[node_index].table_size >= 4))
        .await;

    network.run_ok("be n61").await;
    network.run_ok("put from-a-newcomer x").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_node_joins_only_on_command() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(30)).await;
    assert_starts_with(&network.run_ok("spawn --paused").await, "starting n30 without bootstrapping");
    network.wait_for_demo(|demo| demo.nodes.len() == 31 && demo.nodes[NodeIndex(30)].table_size == 3).await;
    network.select_node(NodeIndex(30)).await;

    // libp2p-kad would bootstrap after half a second.
    assert!(network.starts_no_query_for(Duration::from_secs(2)).await, "the node bootstrapped by itself");
    assert_eq!(network.state.buckets.entry_count(), 3);

    network.run_ok("bootstrap").await;
    network.wait_for_table_size(20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_network_of_a_process_can_be_dialed_at_the_same_addresses() {
    let _first = NodeHarness::demo(2, |_| {}).await;
    let mut network = NodeHarness::demo(10, |_| {}).await;
    network.run_ok("dial /memory/6").await;

    let peer = network.demo.borrow().nodes[NodeIndex(5)].peer;
    network
        .wait_for_state(|state| state.peers.get(&peer).is_some_and(|peer| peer.status == PeerStatus::Connected))
        .await;
}

/// By default, libp2p-kad would bootstrap a second time, because the node initially knows too few peers.
#[tokio::test(flavor = "multi_thread")]
async fn joining_node_bootstraps_only_once() {
    let mut network =
        NodeHarness::start_demo_with_config(demo::Config { latency: Duration::from_millis(20), ..demo_config(60) })
            .await;
    network.run_ok("spawn 1").await;

    // Select the new node while its first lookup is still running.
    network.wait_for_demo(|demo| demo.nodes.len() == 61 && demo.nodes[NodeIndex(60)].table_size >= 20).await;
    network.run_ok("be n60").await;

    // A second bootstrap would start after half a second.
    network.process_events_for(Duration::from_secs(2)).await;
    assert!(network.state.queries.iter().all(Query::started_before_attach), "the node bootstrapped again");
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_that_began_before_its_node_was_selected_is_listed() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(30)).await;
    // The new node's bootstrap waits for responses for many seconds.
    network.run_ok("latency 1s").await;
    network.run_ok("spawn 1").await;
    network.wait_for_demo(|demo| demo.count(LifecycleState::Running) == 31).await;
    network.run_ok("be n30").await;
    network.wait_for_state(|state| state.queries.running().any(|query| query.kind == Kind::Bootstrap)).await;
}

/// Returns the events that a network has emitted by the moment at which it counts as started.
async fn events_until_started(config: demo::Config) -> Vec<Event> {
    let (demo_tx, mut demo) = watch::channel(DemoNetwork::new(config.node_count));
    let (_orders_tx, orders) = mpsc::channel(1);
    let (events_tx, mut events) = mpsc::unbounded_channel();
    tokio::select! {
        biased;
        result = demo::run(config, demo_tx, orders, Box::new(events_tx)) => panic!("the network ended: {result:?}"),
        result = timeout(test_timeout(), demo.wait_for(|demo| !demo.is_starting())) => {
            assert!(result.is_ok(), "the network did not start");
        }
    }
    iter::from_fn(|| events.try_recv().ok()).collect()
}

/// With a single thread, n0 cannot catch up between the start and the check.
#[tokio::test]
async fn started_network_has_reported_the_routing_table_of_n0() {
    let asleep = demo_config(8);
    let awake = demo::Config { tcp_ip: Some(Ipv4Addr::LOCALHOST.into()), ..demo_config(8) };
    let joining = demo::Config { join: true, ..demo_config(1) };
    for config in [asleep, awake, joining] {
        let events = events_until_started(config).await;
        let has_table = events.iter().any(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. })));
        assert!(has_table, "{events:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn network_forms_by_bootstrapping() {
    let mut network = NodeHarness::start_demo_with_config(demo::Config { join: true, ..demo_config(8) }).await;

    network.wait_for_demo(|demo| !demo.is_starting() && all_nodes_know_each_other(demo)).await;

    network.run_ok("put a 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_plain_policy_join_and_find_values() {
    let mut config = demo_config(10);
    config.node.policy = Policy::PLAIN_DEMO;
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.wait_for_demo(|demo| !demo.is_starting() && all_nodes_know_each_other(demo)).await;

    network.run_ok("put a 1").await;
    network.run_ok("be n9").await;
    network.assert_succeeds("get a", "found here and at 9 peers").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn partitioned_node_finds_nothing_until_healed() {
    let mut config = demo_config(40);
    // Query many peers at once, because each request takes ten seconds to time out.
    config.node.alpha = 20;
    let mut network = NodeHarness::start_demo_with_config(config).await;

    assert_eq!(network.run_ok("partition n0").await, "n0 is cut off from all other nodes; run `heal` to reconnect");
    network.assert_fails("closest nowhere", "No response ").await;

    network.run_ok("heal").await;
    network.run_ok("closest nowhere").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn networks_with_same_seed_are_isolated_from_each_other() {
    let mut first = NodeHarness::start_demo_with_config(demo_config_with_small_k(40)).await;
    let mut second = NodeHarness::start_demo_with_config(demo_config_with_small_k(40)).await;

    first.run_ok("put secret x").await;
    second.assert_fails("get secret", "not found").await;

    first.run_ok("loss 100").await;
    second.run_ok("put public x").await;
    assert_eq!(second.demo.borrow().holders(RecordKind::Value, &key("secret")).count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn holders_selector_uses_key_of_last_query() {
    let mut network = NodeHarness::start_demo_with_config(demo_config(60)).await;
    assert_eq!(
        network.run_err("kill holders:10").await,
        "kill: holders:10 selects nodes by the key of the last query; run a query first"
    );
    assert_starts_with(&network.run_err("be far:1").await, "be: far:1 selects nodes by the key");

    // Announcements are not acknowledged, so wait until this node and at least two others have the record.
    network.run_ok("provide talk").await;
    network.wait_for_demo(|demo| demo.holders(RecordKind::Provider, &key("talk")).count() > 2).await;
    let error = network.run_err("kill holders:60").await;
    assert_starts_with(&error, "kill: only ");
    assert_contains(&error, " know a provider of talk");

    network.run_ok("put greeting hello").await;
    let initial_holders = other_holders(&network, "greeting");
    network.run_ok("kill holders:10").await;
    let survivors = other_holders(&network, "greeting");
    assert_eq!(survivors.len() + 10, initial_holders.len());
    assert!(survivors.is_subset(&initial_holders), "{survivors:?} is not a subset of {initial_holders:?}");
    assert_eq!(network.demo.borrow().running_nodes().count(), 50);
    assert_eq!(
        network.run_err("kill holders:60").await,
        format!("kill: only {} other nodes hold greeting", survivors.len())
    );

    // The selector never picks the selected node, even if that node is a holder.
    network.select_node("holders:1").await;
    let selected = network.demo.borrow().index_of(&network.state.session.peer).expect("a demo node should be selected");
    let others = other_holders(&network, "greeting");
    assert!(survivors.contains(&selected), "{selected} is not in {survivors:?}");
    assert!(!others.contains(&selected), "{selected} is in {others:?}");

    network.run_ok(&format!("kill holders:{}", others.len())).await;
    assert_eq!(network.demo.borrow().nodes[selected].state, LifecycleState::Running);
    for line in ["kill holders:1", "kill holders:half"] {
        assert_eq!(network.run_err(line).await, "kill: no other node holds greeting", "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn half_closest_and_far_selectors_pick_expected_nodes() {
    let mut network = NodeHarness::start_demo_with_config(demo_config_with_small_k(60)).await;
    let local_peer = network.state.session.peer;
    let target = Position::from_preimage(b"greeting");
    network.run_ok("put greeting hello").await;

    let holder_count = other_holders(&network, "greeting").len();
    network.run_ok("kill holders:half").await;
    assert_eq!(other_holders(&network, "greeting").len(), holder_count / 2);

    let closest = network.demo.borrow().closest(&target, 2, Some(&local_peer));
    network.run_ok("kill closest:2").await;
    for node_index in closest {
        assert_eq!(network.demo.borrow().nodes[node_index].state, LifecycleState::Stopped, "{node_index}");
    }

    let holders = other_holders(&network, "greeting");
    let demo = network.demo.borrow().clone();
    let (_, farthest) = demo
        .running_nodes()
        .filter(|(node_index, node)| node.peer != local_peer && !holders.contains(node_index))
        .max_by_key(|(_, node)| node.position.distance(&target))
        .expect("some nodes should lack the value");
    network.select_node("far:1").await;
    assert_eq!(network.state.session.peer, farthest.peer);

    let error = network.run_err("kill far:60").await;
    assert_starts_with(&error, "kill: only ");
    assert_ends_with(&error, " other running nodes lack greeting");
}

#[tokio::test(flavor = "multi_thread")]
async fn churn_is_reproducible_and_keeps_node_count() {
    let stopped_by_churn = async || {
        let mut network = NodeHarness::start_demo_with_config(demo_config_with_small_k(60)).await;
        network.run_ok("churn 600").await;

        let mut stopped = Vec::new();
        let deadline = Deadline::start();
        while stopped.len() < 15 {
            deadline.check(|| network.last_events());
            if let Event::NodeStopped { name, .. } = network.wait_for_event(|_| true).await {
                stopped.push(name);
            }
        }

        network.run_ok("churn off").await;
        network.wait_for_demo(|demo| demo.running_nodes().count() == 60).await;
        assert!(!stopped.iter().any(|name| name == "n0"), "the selected node should keep running: {stopped:?}");
        stopped
    };

    let first_run = stopped_by_churn().await;
    let second_run = stopped_by_churn().await;

    assert_eq!(first_run, second_run);
}

/// Asserts that each bucket of the selected node is as full as possible, and contains only peers with its prefix
/// length.
fn assert_buckets_are_valid(network: &NodeHarness, node_index: NodeIndex) {
    let demo = network.demo.borrow();
    let buckets = &network.state.buckets;
    let local_position = network.state.position;

    for cpl in 0..buckets.depth() {
        let Some(bucket) = buckets.get(cpl) else { continue };
        let candidates = demo.nodes.iter().filter(|node| node.position.common_prefix(&local_position) == cpl).count();
        assert_eq!(bucket.entries.len(), candidates.min(20), "{node_index}, CPL {cpl}");

        for entry in &bucket.entries {
            let entry_index = demo.index_of(&entry.peer).expect("every entry should be a demo node");
            assert_eq!(demo.nodes[entry_index].position.common_prefix(&local_position), cpl);
        }
    }
}

/// Runs a query, and repeats it if it took so long that kad may have given up on a peer. That happens on a busy
/// machine while the nodes are being started and dialed. A repetition finds them connected.
async fn run_without_timeouts(network: &mut NodeHarness, line: &str) -> String {
    const MAX_ATTEMPTS: usize = 4;

    for _ in 0..MAX_ATTEMPTS {
        let start = Instant::now();
        let result = network.run_ok(line).await;
        if start.elapsed() < PEER_TIMEOUT {
            return result;
        }
    }
    panic!("`{line}` took at least {PEER_TIMEOUT:?} in each of {MAX_ATTEMPTS} attempts");
}

#[tokio::test(flavor = "multi_thread")]
async fn initial_tables_are_valid_and_lookups_find_closest_nodes() {
    let mut network = NodeHarness::start_demo_with_config(demo_config_without_idle_timeout(300)).await;
    network.wait_for_demo(all_nodes_know_k_peers).await;

    assert_buckets_are_valid(&network, NodeIndex::FIRST);
    for node_index in [17, 299].map(NodeIndex) {
        network.run_ok(&format!("be {node_index}")).await;
        network.wait_for_routing_table().await;
        assert_buckets_are_valid(&network, node_index);
    }

    let mut found = 0;
    let mut expected = 0;
    let mut results = Vec::new();
    for i in 0..12 {
        results.push(run_without_timeouts(&mut network, &format!("closest \"random {i}\"")).await);
        let query = last_query(&network);
        assert_eq!(query.kind, Kind::Closest);

        let truth = last_query_truth(&network);
        found += truth.closest.iter().filter(|peer| query.outcome.closest.contains(peer)).count();
        expected += truth.closest.len();
    }
    assert!(found * 100 >= expected * 99, "only {found} of the {expected} true closest nodes were found: {results:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn external_node_joins_demo_network_over_tcp() {
    let mut network = NodeHarness::start_demo_with_config(tcp_demo_config(20)).await;
    let mut external = NodeHarness::start_isolated(|config| config.peers = vec![network.address()]).await;
    external.wait_for_table_size(10).await;

    network.run_ok("put a 1").await;
    let result = external.run_ok("get a").await;
    assert!(result.contains("found at 20 peers") || result.contains("found here and at"), "{result}");

    external.run_ok("put b 2").await;
    network.run_ok("be n7").await;
    network.wait_for_routing_table().await;
    network.run_ok("get b").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn external_node_is_listed_as_guest_and_not_scored() {
    let mut network = NodeHarness::start_demo_with_config(tcp_demo_config(20)).await;
    let mut external = NodeHarness::start_isolated(|config| config.peers = vec![network.address()]).await;
    let guest_id = external.state.session.peer;
    network.wait_for_event(|event| matches!(event, Event::GuestJoined { peer, .. } if *peer == guest_id)).await;
    external.wait_for_table_size(10).await;

    let find_guest = format!("closest {guest_id}");
    network.assert_succeeds(&find_guest, "Ground truth: found the 19 closest demo nodes").await;
    {
        let demo = network.demo.borrow();
        let (_, guest) = demo.guests.iter().find(|(peer, _)| **peer == guest_id).expect("the guest should be listed");
        assert_starts_with(guest.agent.as_ref().expect("the guest should be identified"), "kadscope/");
        assert!(!guest.is_unreachable);
        assert_eq!(
            guest.address,
            strip_peer_id(external.address()),
            "expected the listen address, not the source address"
        );
        assert_eq!(demo.guests.iter().len(), 1, "demo nodes should not count as guests");
    }

    // Keep looking up the stopped guest until the network notices that it has left.
    drop(external);
    let has_left = |event: &Event| matches!(event, Event::GuestLeft { peer, .. } if *peer == guest_id);
    let deadline = Deadline::start();
    while !network.events.iter().any(has_left) {
        deadline.check(|| network.last_events());
        network.run(&find_guest).await;
    }
    assert_eq!(network.demo.borrow().guests.present().count(), 0);
}

/// What the demo network reports about a node.
#[derive(Debug, PartialEq)]
struct NodeStats {
    life: LifecycleState,
    connections: usize,
    table_size: usize,
    record_count: usize,
    requests_served: u64,
}

fn all_node_stats(network: &NodeHarness) -> Vec<NodeStats> {
    let demo = network.demo.borrow();
    demo.nodes
        .iter()
        .map(|node| NodeStats {
            life: node.state,
            connections: node.connection_count,
            table_size: node.table_size,
            record_count: node.record_count,
            requests_served: node.requests_served,
        })
        .collect()
}

/// The detailed state of the selected node.
#[derive(Debug, PartialEq)]
struct NodeDetails {
    connected_peers: BTreeSet<PeerId>,
    routing_table: BTreeSet<PeerId>,
    /// Those of the requested keys for which the node holds a value.
    held_keys: Vec<&'static str>,
}

fn selected_node_details(network: &NodeHarness, keys: &[&'static str]) -> NodeDetails {
    let demo = network.demo.borrow();
    let selected = demo.index_of(&network.state.session.peer).expect("a demo node should be selected");
    let is_held = |name: &&str| demo.holders(RecordKind::Value, &key(name)).any(|holder| holder == selected);
    let connected = network.state.peers.iter().filter(|peer| peer.status == PeerStatus::Connected);

    NodeDetails {
        connected_peers: connected.map(|peer| peer.id).collect(),
        routing_table: network.routing_table(),
        held_keys: keys.iter().copied().filter(is_held).collect(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn selecting_an_idle_node_does_not_change_it() {
    let keys = ["a", "b", "c"];
    // Every node stores every value and no bucket overflows, so no request or dial outlasts its `put`.
    let mut network = NodeHarness::start_demo_with_config(demo_config_without_idle_timeout(21)).await;
    for key in keys {
        network.run_ok(&format!("put {key} value")).await;
    }

    // Wait until both ends of each connection and all 21 copies of each value have been reported.
    let is_settled = |demo: &DemoNetwork| {
        let connection_ends: usize = demo.nodes.iter().map(|node| node.connection_count).sum();
        let record_count: usize = demo.nodes.iter().map(|node| node.record_count).sum();
        connection_ends == 2 * demo.nodes[NodeIndex::FIRST].connection_count && record_count == keys.len() * 21
    };
    network.wait_for_demo(is_settled).await;
    let stats_before = all_node_stats(&network);
    assert!(stats_before[7].connections > 0, "n0 should have queried n7");

    network.select_node(NodeIndex(7)).await;
    assert_eq!(all_node_stats(&network), stats_before);
    let details = selected_node_details(&network, &keys);
    assert_eq!(details.connected_peers.len(), stats_before[7].connections);
    assert_eq!(details.routing_table.len(), stats_before[7].table_size);

    network.process_events_for(Duration::from_secs(1)).await;
    assert_eq!(selected_node_details(&network, &keys), details);

    network.select_node(NodeIndex::FIRST).await;
    assert_eq!(all_node_stats(&network), stats_before);

    network.select_node(NodeIndex(7)).await;
    assert_eq!(selected_node_details(&network, &keys), details);
}

#[tokio::test(flavor = "multi_thread")]
async fn selecting_a_node_does_not_change_later_network_state() {
    // The network is small enough for every lookup to query all nodes.
    const NODE_COUNT: usize = 20;

    let keys = ["a", "b", "c", "d"];
    let mut final_states = Vec::new();
    for visit_other_node in [false, true] {
        let mut network = NodeHarness::start_demo_with_config(demo_config_without_idle_timeout(NODE_COUNT)).await;
        for line in ["put a 1", "put b 2", "provide talk"] {
            network.run_ok(line).await;
        }

        if visit_other_node {
            network.select_node(NodeIndex(7)).await;
            network.process_events_for(Duration::from_secs(1)).await;
            network.select_node(NodeIndex::FIRST).await;
        }

        for line in ["get a", "put c 3", "providers talk", "put d 4"] {
            network.run_ok(line).await;
        }
        network.wait_for_demo(|demo| demo.holders(RecordKind::Provider, &key("talk")).count() == NODE_COUNT).await;

        let mut details = vec![selected_node_details(&network, &keys)];
        let stats = all_node_stats(&network);
        for node_index in NodeIndex::range(1..NODE_COUNT) {
            network.select_node(node_index).await;
            details.push(selected_node_details(&network, &keys));
        }
        final_states.push((stats, details));
    }

    assert_eq!(final_states[0], final_states[1]);
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
    async fn announcements_arrive_after_a_silent_peer_times_out() {
        let mut network = NodeHarness::start_demo_with_config(demo_config(16)).await;
        network.run_ok("kill --silent n3 n8").await;

        network.assert_succeeds("provide talk", "told 13 peers").await;
        assert_eq!(last_query_truth(&network).holders.len(), 14, "each of them should have the record, like n0");
    }

    /// An idle node may be put to sleep, but users must not notice that.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "waits for real timeouts: cargo test -- --ignored slow::"]
    async fn idle_nodes_keep_request_counts_and_routing_tables() {
        let mut config = demo_config(300);
        // On a busy machine, a shorter timeout would close connections before their first request.
        config.node.policy.idle_timeout = Duration::from_secs(6);
        let mut network = NodeHarness::start_demo_with_config(config).await;
        let sizes_before = table_sizes(&network);

        network.run_ok("closest a").await;
        network.wait_for_demo(|demo| demo.nodes.iter().all(|node| node.connection_count == 0)).await;
        network.process_events_for(Duration::from_secs(4)).await;

        assert_ends_with(&network.run_ok("put a 1").await, "Stored on the 20 closest nodes");
        assert_eq!(table_sizes(&network), sizes_before);
        assert_eq!(network.demo.borrow().count(LifecycleState::Running), 300);

        let served: Vec<u64> = network.demo.borrow().nodes.iter().map(|node| node.requests_served).collect();
        let busiest = (0..served.len()).max_by_key(|index| served[*index]).expect("the network is not empty");
        network.select_node(NodeIndex(busiest)).await;
        assert_eq!(network.state.requests.received_count(), served[busiest]);
        assert_eq!(network.state.buckets.entry_count(), table_sizes(&network)[busiest]);
    }
}

#[tokio::test]
async fn latency_above_a_second_points_to_pause() {
    let mut network = NodeHarness::demo(3, |_| {}).await;
    assert_eq!(network.run_ok("latency 1s").await, "latency is 1s between nodes (one-way)");
    network.assert_succeeds("latency 3s", "Requests may time out; to slow a lookup down, use `pause`").await;
}
