//! Node tests that wait for kad's real timeouts, or that need many lookups.

use super::*;

/// Returns the peers whose latest request has no outcome yet. kad identifies a response only by its query and peer, so
/// if two requests of a bootstrap to one peer overlap, the earlier one gets no outcome of its own.
fn peers_with_pending_requests(events: &[Event]) -> HashSet<PeerId> {
    let mut peers = HashSet::new();
    for rpc in query_rpcs(events) {
        if matches!(rpc.phase, Phase::Dialing | Phase::Asked { .. }) {
            peers.insert(rpc.peer);
        } else {
            peers.remove(&rpc.peer);
        }
    }
    peers
}

#[tokio::test]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn last_request_to_each_peer_has_an_outcome_despite_loss() {
    let node_config = node::Config::new(new_identity());
    let config = demo::Config { latency: Duration::from_millis(20), ..demo::Config::new(200, 7, node_config) };
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.run("loss 10").await;
    network.run("bootstrap").await;
    assert!(query_rpcs(&network.events).any(|rpc| rpc.phase == Phase::Dialing), "the bootstrap should dial peers");

    // This is slow because kad waits 10 s for each response.
    network.wait_until(|network| peers_with_pending_requests(&network.events).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "runs 40 lookups: cargo test -- --ignored slow::"]
async fn at_least_half_of_demo_lookups_discover_closer_peers() {
    let mut network = NodeHarness::demo(200, |_| {}).await;
    let mut discoveries = 0;
    for index in 0..40 {
        network.run(&format!("closest \"random {index}\"")).await;
        let query = network.state.queries.iter().next().expect("the query has just ended");
        let lookup = query.lookup().expect("a query has a lookup");
        if lookup.closest_responders().any(|peer| peer.referrer.is_some()) {
            discoveries += 1;
        }
    }
    assert!(discoveries >= 20, "{discoveries} of 40 discovered one of the closest peers");
}
