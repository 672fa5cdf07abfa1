//! A join, which follows the Kademlia paper.

mod slow;

use std::time::Duration;

use kadscope::report::{self, SessionView};
use kadscope_engine::{
    command::Listing,
    dht::{Kind, NodeEvent, Phase},
    event::{Event, NodeIndex},
    node::SlowAfter,
    state::Query,
};

use crate::common::{
    EXERCISE_IDS, NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    process::{run_kadscope, stdout_text},
    static_network::{random_identity, spawn_silent_listener},
};

const BUCKET_SIZE: usize = 4;

/// Selects a new node that has yet to join 200 others.
async fn newcomer() -> NodeHarness {
    let mut network = NodeHarness::demo(200, |config| config.k = BUCKET_SIZE).await;
    network.run_ok("spawn --paused").await;
    network.wait_for_demo(|demo| demo.nodes.len() == 201 && demo.nodes[NodeIndex(200)].table_size > 0).await;
    network.select_node(NodeIndex(200)).await;
    network
}

fn join_of(network: &NodeHarness) -> &Query {
    let typed = network.state.queries.iter().find(|query| query.kind == Kind::Bootstrap && query.is_from_command());
    typed.expect("a join has been typed")
}

#[track_caller]
fn assert_table_is_complete(network: &NodeHarness) {
    let demo = network.demo.borrow();
    for cpl in 0..16 {
        let possible = demo.count_running_with_cpl(&network.state.position, cpl).min(BUCKET_SIZE);
        assert_eq!(network.state.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len()), possible, "#{cpl}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn join_fills_every_bucket_with_few_requests() {
    let mut network = newcomer().await;
    let before = network.state.buckets.entry_count();
    let result = network.run_ok("bootstrap").await;

    assert_table_is_complete(&network);
    let query = join_of(&network);
    assert!(query.requests < 100, "{result}");
    assert!(query.violations.is_empty(), "{:?}", query.violations);
    assert_eq!(query.reports().count(), query.requests as usize);

    let join = query.join.as_ref().expect("the join has a record");
    assert_eq!(before + join.added.len(), network.state.buckets.entry_count());
    assert!(join.buckets.iter().rev().map(|bucket| usize::from(bucket.cpl)).eq(0..join.buckets.len()), "{join:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_join_skips_the_full_buckets() {
    let mut network = newcomer().await;
    network.run_ok("bootstrap").await;
    network.run_ok("bootstrap").await;

    let join = join_of(&network).join.as_ref().expect("the join has a record");
    assert!(!join.buckets.is_empty(), "{join:?}");
    assert!(join.added.is_empty(), "{join:?}");
    for bucket in &join.buckets {
        let is_full = network.state.buckets.get(bucket.cpl).is_some_and(|bucket| bucket.entries.len() == BUCKET_SIZE);
        // The nodes of the neighboring branch are met again, in case they have lost this one.
        assert!(bucket.is_skipped == is_full || (is_full && *bucket == join.buckets[0]), "{bucket:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_step_of_a_paused_join_sends_requests_or_ends_it() {
    let mut network = newcomer().await;
    network.run_ok("pause").await;
    network.submit("bootstrap").await;
    network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. }))).await;

    while join_of(&network).finished.is_none() {
        let before = join_of(&network).requests;
        network.submit("step").await;
        network.wait_for_event(|event| matches!(event, Event::Stepped { .. })).await;
        assert!(join_of(&network).requests > before || join_of(&network).finished.is_some());
    }
    assert_table_is_complete(&network);
}

#[test]
fn same_commands_give_the_same_table_with_chosen_ids() {
    let ids = "1,2,4,5,8,10,13,15,16,17,19,21,23,24,27,30";
    let table = || {
        let commands = ["spawn --paused --peer n30 n9", "be 9", "bootstrap", "buckets"];
        let output = stdout_text(&run_kadscope(&["--ids", ids, "--bits", "5", "--k", "2"], &commands));
        let buckets: Vec<String> = output.lines().filter(|line| line.starts_with("cpl")).map(str::to_owned).collect();
        assert!(buckets.len() >= 3, "{output}");
        buckets
    };
    let first = table();
    for _ in 0..8 {
        assert_eq!(table(), first);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_knows_someone_in_each_branch_whatever_the_order_of_joins() {
    for seed in 0..8 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut ids: Vec<u8> = (0..16).collect();
        rng.shuffle(&mut ids);
        ids.truncate(rng.usize(7..=11));
        if seed == 0 {
            ids = (8..16).chain(0..3).collect();
        } else if seed % 2 == 1 {
            // The upper half is there first, as on many slides.
            ids.sort_by_key(|id| *id < 8);
        }
        let (first, later) = ids.split_at(ids.len() - 3);
        let list: Vec<String> = first.iter().map(u8::to_string).collect();
        let mut network = NodeHarness::with_ids(&list.join(","), |config| config.node.k = rng.usize(2..=3)).await;
        for id in later {
            join_as(&mut network, *id, first[0]).await;
        }

        for id in &ids {
            network.select_node(format!("n{id}")).await;
            let cpl_of = |other: &u8| u16::try_from((id ^ other).leading_zeros() - 4).expect("an ID has four bits");
            let branches: Vec<u16> = ids.iter().filter(|other| *other != id).map(cpl_of).collect();
            network
                .wait_for_state(|state| {
                    branches.iter().all(|cpl| state.buckets.get(*cpl).is_some_and(|bucket| !bucket.entries.is_empty()))
                })
                .await;
        }
    }
}

/// Adds a node with a chosen ID, selects it, and returns the result of its join.
async fn join_as(network: &mut NodeHarness, id: u8, through: u8) -> String {
    spawn_paused(network, id, through).await;
    network.run_ok("bootstrap").await
}

async fn spawn_paused(network: &mut NodeHarness, id: u8, through: u8) {
    let index = NodeIndex(network.demo.borrow().nodes.len());
    network.run_ok(&format!("spawn --paused --peer n{through} n{id}")).await;
    network.wait_for_demo(|demo| demo.nodes.get(index).is_some_and(|node| node.table_size > 0)).await;
    network.select_node(format!("n{id}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_joins_run_one_after_the_other() {
    let mut network = newcomer().await;
    let before = network.state.buckets.entry_count();
    for _ in 0..3 {
        network.submit("bootstrap").await;
    }
    network.wait_for_state(|state| state.queries.iter().filter(|query| query.finished.is_some()).count() >= 3).await;

    let mut joins: Vec<&Query> = network.state.queries.iter().filter(|query| query.is_from_command()).collect();
    joins.sort_by_key(|query| query.id);
    assert!(joins.array_windows().all(|[earlier, later]| earlier.finished <= Some(later.started)));
    let records = || joins.iter().filter_map(|query| query.join.as_deref());
    assert!(records().all(|join| !join.buckets.is_empty()), "none has met everyone");
    assert_eq!(before + records().map(|join| join.added.len()).sum::<usize>(), network.state.buckets.entry_count());
}

/// Starts a regular node whose automatic join is waiting for its only peer, which never responds.
async fn start_with_silent_peer() -> NodeHarness {
    let (_, peer, address) = random_identity();
    spawn_silent_listener(address.clone());
    let mut node = NodeHarness::start_in_memory(|config| {
        config.peers = vec![address.with_p2p(peer).expect("the address has no peer ID")];
        config.slow_after = SlowAfter::Fixed(Duration::from_secs(2));
    })
    .await;
    node.wait_for_state(|state| state.queries.running().any(|query| query.requests > 0)).await;
    node
}

/// Starts a few regular nodes that know each other.
async fn start_servers(count: usize) -> Vec<NodeHarness> {
    let mut servers: Vec<NodeHarness> = Vec::new();
    for _ in 0..count {
        let mut server = NodeHarness::start_in_memory(|_| {}).await;
        for other in &mut servers {
            server.connect(other).await;
        }
        servers.push(server);
    }
    servers
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_is_dialed_during_a_join_leads_to_another() {
    let servers = start_servers(3).await;
    let mut node = start_with_silent_peer().await;
    // The others must not find this node by themselves.
    node.run_ok("mode client").await;
    node.dial(&servers[0]).await;

    node.wait_until(|node| servers.iter().all(|server| node.routing_table().contains(&server.state.session.peer)))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_join_replaces_an_automatic_one_and_leaves_a_silent_peer_behind() {
    let servers = start_servers(1).await;
    let mut node = start_with_silent_peer().await;
    node.dial(&servers[0]).await;
    let result = node.run_ok("bootstrap").await;

    assert_contains(&result, "1 of 2 requests answered");
    assert_contains(&result, "Did not wait for 1 of the 2 closest peers");
    let typed = join_of(&node);
    let replaced = node.state.queries.iter().find(|query| query.id < typed.id).expect("a join was running");
    assert!(replaced.finished.is_some_and(|end| end <= typed.started), "{:?}", replaced.finished);
    assert!(replaced.is_successful(), "{:?}", replaced.verdict);
}

#[tokio::test(flavor = "multi_thread")]
async fn listing_says_that_the_node_is_still_joining() {
    let server = NodeHarness::start_in_memory(|_| {}).await;
    let mut node = NodeHarness::start_in_memory(|config| config.peers = vec![server.address()]).await;
    node.wait_for_table_size(1).await;
    let list = |node: &NodeHarness| {
        let view = SessionView { state: &node.state, demo: &node.demo.borrow(), now: node.now(), history_start: None };
        report::list(&Listing::Buckets, view).expect("a node has buckets")
    };

    assert_contains(&list(&node), "1 peer so far, because this node is still joining");
    node.wait_for_state(|state| state.has_bootstrapped).await;
    assert_not_contains(&list(&node), "joining");
}

#[tokio::test(flavor = "multi_thread")]
async fn newcomer_that_is_selected_later_knows_that_its_peer_is_a_client() {
    let mut network = NodeHarness::with_ids(EXERCISE_IDS, |_| {}).await;
    network.select_node("n4").await;
    network.run_ok("mode client").await;
    network.run_ok("spawn --peer n4 n9").await;
    network.wait_for_state(|state| state.peers.iter().any(|peer| peer.identified_at.is_some())).await;
    network.select_node("n9").await;
    network.wait_for_state(|state| state.peers.client_count() == 1 && state.buckets.entry_count() == 0).await;
    assert_not_contains(&network.run_err("bootstrap").await, "not been identified");
}

#[tokio::test(flavor = "multi_thread")]
async fn join_that_loses_its_peers_is_incomplete_but_no_failure() {
    let mut network = NodeHarness::with_ids(EXERCISE_IDS, |_| {}).await;
    spawn_paused(&mut network, 9, 10).await;
    network.run_ok("pause").await;
    network.submit("bootstrap").await;
    network.submit("step").await;
    network
        .wait_for_event(
            |event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if matches!(rpc.phase, Phase::Answered { .. })),
        )
        .await;
    for id in EXERCISE_IDS.split(',') {
        network.run_ok(&format!("kill n{id}")).await;
    }
    network.submit("resume").await;
    network.wait_until(|network| join_of(network).finished.is_some()).await;

    let query = join_of(&network);
    let result = query.format_result().expect("the join has ended").to_string();
    assert_contains(&result, "The join is incomplete, because no peer responded for bucket");
    assert!(query.is_successful(), "{result}");
    assert!(query.is_partial_success(), "{result}");
}
