//! Node tests that wait for kad's real timeouts, or that need many lookups.

use super::*;

/// Returns the peers that have not yet responded to a request of a query.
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

/// Returns the RPC events that belong to a query.
fn query_rpcs(events: &[Event]) -> impl Iterator<Item = &Rpc> {
    events.iter().filter_map(|event| match event {
        Event::Node(NodeEvent::Rpc(rpc)) if rpc.query.is_some() => Some(rpc),
        _ => None,
    })
}

#[tokio::test]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn request_is_not_sent_if_dial_outlasts_lookup() {
    let node_config = node::Config::new(new_identity());
    let config = demo::Config { latency: Duration::from_millis(20), ..demo::Config::new(200, 7, node_config) };
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.run("loss 10").await;
    network.run("bootstrap").await;

    // This is slow because kad waits 10 s for each response.
    network.wait_until(|network| peers_with_pending_requests(&network.events).is_empty()).await;

    let has_unsent_request = query_rpcs(&network.events).any(|rpc| rpc.phase == Phase::NotSent);
    assert!(has_unsent_request, "no dial outlasted its lookup, so nothing was tested");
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
