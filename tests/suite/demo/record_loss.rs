//! Tests that results in a demo network explain when records were dropped, replaced or lost. Without knowledge of the
//! whole network, these results would be misleading.

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    key,
};
use kadscope_engine::{
    event::{NodeIndex, RecordKind},
    state::demo::LifecycleState,
};

async fn start_network() -> NodeHarness {
    NodeHarness::demo(60, |config| config.k = 4).await
}

#[tokio::test(flavor = "multi_thread")]
async fn competing_publishers_of_a_key_are_reported() {
    let mut network = start_network().await;
    network.select_node(NodeIndex(14)).await;
    network.run("put greeting old").await;
    network.select_node(NodeIndex(35)).await;

    let conflict = "n14 and n35 publish this key";
    network.assert_succeeds("put greeting new", conflict).await;
    let result = network.run_ok("get greeting").await;
    assert_contains(&result, conflict);
    assert_contains(&result, "run `remove greeting` on n14");

    network.select_node(NodeIndex(14)).await;
    let (_, result) = network.run("copies greeting").await;
    assert_contains(&result, "held by 4 of the 4 closest; this node holds a different value: old");

    network.run_ok("remove greeting").await;
    let result = network.run_ok("get greeting").await;
    assert_contains(&result, "new");
    assert_not_contains(&result, "publish this key");
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_provider_is_reported_as_the_only_provider() {
    let mut network = start_network().await;
    network.run_ok("provide film").await;

    network.select_node(NodeIndex(1)).await;
    network.run_ok("restart n0").await;
    network
        .wait_for_demo(|demo| {
            demo.nodes[NodeIndex::FIRST].state == LifecycleState::Running && demo.nodes[NodeIndex::FIRST].table_size > 0
        })
        .await;
    network.select_node(NodeIndex::FIRST).await;

    network.assert_succeeds("providers film", "is the only provider. 4 nodes hold the record").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn get_mentions_republishing_when_only_the_publisher_holds_the_value() {
    let mut network = start_network().await;
    network.run_ok("put greeting hello").await;
    network.run_ok("kill holders:all").await;

    network.assert_succeeds("get greeting", "The value is republished every 22h").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn get_reports_that_all_holders_have_stopped() {
    let mut network = start_network().await;
    network.run_ok("put greeting hello").await;
    network.select_node(NodeIndex(9)).await;
    network.run_ok("kill n0 holders:all:greeting").await;
    network.run_ok("spawn 2").await;
    network.wait_for_demo(|demo| demo.running_nodes().count() == 57).await;

    let result = network.run_err("get greeting").await;

    assert_contains(&result, "All nodes that held the value have stopped;");
    assert_contains(&result, "republishes it (every 22h)");
}

#[tokio::test(flavor = "multi_thread")]
async fn get_reports_publisher_whose_value_was_replaced() {
    let mut network = start_network().await;
    network.run_ok("put greeting old").await;
    let holder = network
        .demo
        .borrow()
        .holders(RecordKind::Value, &key("greeting"))
        .find(|node_index| *node_index != NodeIndex::FIRST);
    let holder = holder.expect("another node should hold the value");

    network.select_node(holder).await;
    network.run_ok("put greeting new").await;
    network.select_node(NodeIndex::FIRST).await;
    network.run_ok("put greeting old").await;

    let result = network.run_ok("get greeting").await;
    assert_contains(&result, "old");
    assert_contains(&result, &format!("n0 publishes this key and has overwritten the value from {holder}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_providers_are_reported() {
    let mut network = start_network().await;
    network.run_ok("provide film").await;
    network.select_node(NodeIndex(1)).await;
    network.run_ok("provide film").await;
    network.select_node(NodeIndex(2)).await;

    network.run_ok("kill n0").await;
    network.assert_succeeds("providers film", "1 of these providers has stopped").await;

    network.run_ok("kill n1").await;
    network.assert_succeeds("providers film", "All of these providers have stopped").await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn provide_reports_when_all_peers_are_at_their_provider_limit() {
        let mut network = start_network().await;

        let mut results = Vec::new();
        let mut accepted = 0;
        for node_index in NodeIndex::range(0..12) {
            if node_index != NodeIndex::FIRST {
                network.select_node(node_index).await;
            }
            let (succeeded, result) = network.run("provide film").await;
            if succeeded {
                accepted += 1;
            }
            results.push(result);
        }

        assert_contains(&results[11], "but all of them discarded the record (limit of 4 providers per key reached)");
        assert!((4..8).contains(&accepted), "each of the closest peers should accept four providers: {results:#?}");

        network.select_node(NodeIndex(20)).await;
        network.assert_succeeds("providers film", "There may be more").await;
    }
}
