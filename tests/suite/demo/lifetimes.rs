//! The periodic jobs of demo nodes leave the life of a record as its publisher has meant it.

use std::time::Duration;

use kadscope_engine::{
    dht::{Kind, NodeEvent, QueryId},
    event::Event,
};

use crate::common::{EXERCISE_IDS, NodeHarness};

async fn start(record_ttl: Duration) -> NodeHarness {
    NodeHarness::with_ids(EXERCISE_IDS, |config| {
        config.node.record_ttl = record_ttl;
        config.node.republish_interval = Duration::from_secs(1);
    })
    .await
}

/// Waits for the next job of this kind.
async fn next_job(network: &mut NodeHarness, wanted: Kind) -> QueryId {
    let is_start =
        |event: &Event| matches!(event, Event::Node(NodeEvent::QueryStarted { kind, .. }) if *kind == wanted);
    let Event::Node(NodeEvent::QueryStarted { query, .. }) = network.wait_for_event(is_start).await else {
        unreachable!("the event was selected for its variant")
    };
    query
}

async fn assert_sends_nothing(network: &mut NodeHarness, job: QueryId) {
    network.wait_for_state(|state| state.queries.get(job).is_some_and(|query| query.finished.is_some())).await;
    let query = network.state.queries.get(job).expect("the job has just ended");
    assert_eq!(query.store_requests, 0, "{:?}", query.verdict);
    assert!(query.is_successful(), "{:?}", query.verdict);
    assert_eq!(query.violations, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn publisher_keeps_its_record_if_another_node_puts_the_same_value() {
    let mut network = start(Duration::from_mins(5)).await;
    for node in ["n10", "n4"] {
        network.select_node(node).await;
        network.run_ok("put 8 v").await;
    }
    network.select_node("n10").await;
    network.wait_for_state(|state| state.has_snapshot).await;

    let record = network.state.records.iter().next().expect("n10 has the value").1;
    assert_eq!(record.publisher, Some(network.state.session.peer));
    assert_eq!(record.expires_at, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn record_that_is_removed_during_the_lookup_of_a_job_is_not_sent() {
    for (publish, kind, remove) in
        [("put 8 v", Kind::Republish, "remove 8"), ("provide 8", Kind::Reprovide, "unprovide 8")]
    {
        let mut network = start(Duration::from_mins(5)).await;
        network.run_ok(publish).await;
        // The lookups wait ten seconds for this node.
        network.run_ok("kill --silent n10").await;
        let job = next_job(&mut network, kind).await;
        network.run_ok(remove).await;
        assert_sends_nothing(&mut network, job).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_that_expires_during_the_lookup_of_a_job_is_not_revived() {
    let mut network = start(Duration::from_secs(10)).await;
    for command in ["put 8 v", "remove 8", "kill --silent n10"] {
        network.run_ok(command).await;
    }
    network.select_node("n11").await;
    let job = next_job(&mut network, Kind::Replicate).await;
    assert_sends_nothing(&mut network, job).await;
}
