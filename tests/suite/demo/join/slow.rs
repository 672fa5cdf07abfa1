//! Joins that wait for real timeouts.

use kadscope_engine::{
    dht::{Failure, short_id},
    state::{
        queries::query::{RequestReport, Response},
        requests::SentStatus,
    },
};

use super::*;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn healthy_peers_do_not_time_out_while_they_wait_for_their_turn() {
    let mut network = NodeHarness::with_ids("1,2,3,4,5,6,7,8,10,11,12,13,14,15", |_| {}).await;
    network.run_ok("latency 1s").await;
    let result = join_as(&mut network, 9, 14).await;
    assert_not_contains(&result, "failed");
    assert_eq!(network.state.requests.failed_count(), 0, "{result}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn rows_result_and_list_of_requests_count_the_same_timeouts() {
    let mut network = NodeHarness::demo(60, |config| {
        config.k = BUCKET_SIZE;
        config.slow_after = SlowAfter::Off;
    })
    .await;
    network.run_ok("kill --silent random:half").await;
    let result = network.run_ok("bootstrap").await;

    let query = join_of(&network);
    let failed: Vec<RequestReport> = query.reports().filter(RequestReport::has_failed).collect();
    assert_contains(&result, &format!(", {} failed", failed.len()));
    let listed = network.state.requests.outbound.newest_first().filter(|request| request.query == Some(query.id));
    let timed_out = listed.filter(|request| request.progress.status == SentStatus::Failed(Failure::TimedOut.into()));
    assert_eq!(
        timed_out.count(),
        query.reports().filter(|request| request.response == Response::Failed(Failure::TimedOut)).count()
    );
    let blamed = network.state.diagnose_total_delay(query, network.now()).expect("the join was slow").peers;
    assert!(blamed.len() > 1, "{result}");
    assert_contains(&result, &short_id(&blamed[0]));
}
