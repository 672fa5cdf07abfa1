//! A join, which follows the Kademlia paper.

use kadscope_engine::{
    dht::{Kind, NodeEvent},
    event::{Event, NodeIndex},
    state::Query,
};

use crate::common::{
    NodeHarness,
    process::{run_kadscope, stdout_text},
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
    assert!(query.requests < 120, "{result}");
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
        assert_eq!(bucket.is_skipped, is_full, "{bucket:?}");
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
