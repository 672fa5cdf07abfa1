//! Tests against scripted peers that violate the protocol. Each query must finish within its limits and give a reason
//! for each failure, and the node must keep working afterwards.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use kadscope_engine::{
    command::NodeCommand,
    dht::{Cause, Failure, Multiaddr, NodeEvent, PeerId},
    event::{Event, Warning},
    state::{
        FoundValue, Query, State,
        queries::lookup::{LookupEnd, LookupPeer, PeerStage, ResponseAnomaly},
    },
};
use tokio::time::timeout;

use crate::common::{
    NodeHarness, UNUSED_MEMORY_ADDRESS,
    assertions::{assert_contains, assert_facts, assert_starts_with},
    key,
    scripted::{
        CLOSER_PEERS_FIELD, FIND_NODE, GET_PROVIDERS, GET_VALUE, KEY_FIELD, PING, PROVIDER_PEERS_FIELD, RECORD_FIELD,
        ScriptedClient, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_peer, encode_record,
        length_prefixed,
    },
    static_network::{NodeCondition, StaticNetwork},
    test_timeout,
};

/// The number of honest nodes, including the one under test. It is less than k, so every query reaches all of them.
const NODE_COUNT: usize = 10;
const HONEST_PEER_COUNT: usize = NODE_COUNT - 1;
/// The maximum number of peers that a running lookup stores, as defined in `state/lookup.rs`.
const MAX_PEERS_PER_LOOKUP: usize = 2_000;
/// The maximum number of unqueried peers that a finished lookup retains.
const MAX_UNQUERIED_PEERS_RETAINED: usize = 40;

async fn start_honest_network() -> StaticNetwork {
    StaticNetwork::start(NODE_COUNT, |_| NodeCondition::Alive, |_| {}).await
}

/// Starts a scripted peer and adds it to the routing table of the node under test.
async fn add_peer(
    network: &mut StaticNetwork,
    respond: impl Fn(u8, PeerId) -> ScriptedResponse + Send + Sync + 'static,
) -> PeerId {
    let ScriptedPeer { peer, address } = ScriptedPeer::start(respond).await;
    network.node.run_ok(&format!("add {peer} {address}")).await;
    peer
}

/// Adds a scripted peer that sends the same response to every request.
async fn add_peer_with_response(network: &mut StaticNetwork, response: Vec<u8>) -> PeerId {
    add_peer(network, move |_, _| ScriptedResponse::Bytes(response.clone())).await
}

/// Runs a query, and returns it together with the text of its result.
async fn run_query(network: &mut StaticNetwork, line: &str) -> (Query, String) {
    let (_, result) = network.node.run(line).await;
    let query = network.node.state.queries.iter().find(|query| query.is_from_command() && query.finished.is_some());
    (query.expect("the query has just finished").clone(), result)
}

fn find_hop(query: &Query, peer: PeerId) -> LookupPeer {
    query.lookup().and_then(|lookup| lookup.peer(&peer)).expect("the peer should have been queried").clone()
}

/// Removes the hostile peers, and asserts that a value can be stored at all honest peers and found again.
async fn assert_node_still_works(network: &mut StaticNetwork, hostile_peers: &[PeerId]) {
    let node = &mut network.node;
    for peer in hostile_peers {
        node.run(&format!("forget {peer}")).await;
    }

    let result = node.run_ok("put honest value").await;
    assert_starts_with(&result, &format!("put honest: acknowledged by {HONEST_PEER_COUNT} of"));
    let result = node.run_ok("get honest").await;
    assert_starts_with(&result, &format!("get honest: value (found here and at {HONEST_PEER_COUNT} peers"));
    assert!(!node.state.queries.running().any(Query::is_from_command), "a command's query is still running");
}

/// Encodes a `FIND_NODE` response from already encoded peers.
fn find_node_response(closer_peers: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let fields: Vec<Vec<u8>> = closer_peers.into_iter().map(|peer| encode_field(CLOSER_PEERS_FIELD, peer)).collect();
    encode_message(FIND_NODE, &fields)
}

fn encode_address(address: &str) -> Vec<u8> {
    address.parse::<Multiaddr>().expect("valid multiaddr").to_vec()
}

/// Returns distinct peer IDs that are so short that one response can hold more of them than a lookup stores.
fn short_peer_ids(count: usize) -> impl Iterator<Item = Vec<u8>> {
    // Each ID is an identity multihash (code 0) with a two-byte digest.
    (0..=u16::MAX).take(count).map(|digest| [[0, 2], digest.to_be_bytes()].concat())
}

fn random_bytes(rng: &mut fastrand::Rng) -> Vec<u8> {
    let mut bytes = vec![0; rng.usize(1..2_000)];
    rng.fill(&mut bytes);
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_returning_itself_and_requester_is_queried_once() {
    let mut network = start_honest_network().await;
    let local_peer = network.node.state.session.peer;
    let hostile_peer = add_peer(&mut network, move |_, itself| {
        let closer_peers = [itself, local_peer, local_peer]
            .map(|peer| encode_peer(&peer.to_bytes(), &[encode_address(UNUSED_MEMORY_ADDRESS)]));
        ScriptedResponse::Bytes(find_node_response(closer_peers))
    })
    .await;

    let (query, result) = run_query(&mut network, "closest place").await;

    let queried = find_hop(&query, hostile_peer);
    assert_eq!(queried.stage, PeerStage::Responded, "{result}");
    assert_eq!(queried.returned_peer_count, 3);
    assert_eq!(queried.new_peer_count, 0);
    assert_eq!(queried.anomalies, []);

    let lookup = query.lookup().expect("the query should have a lookup");
    assert!(lookup.peer(&local_peer).is_none(), "the node should not query itself");
    assert_eq!(lookup.end_reason, Some(LookupEnd::NoPeersLeft));
    assert_eq!(lookup.peers.len(), NODE_COUNT);
    assert_eq!(query.requests, 10);
    assert_eq!(result, "closest place: 10 found, 10 of 10 queried peers responded");

    assert_node_still_works(&mut network, &[hostile_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_response_fails_with_reason() {
    let mut network = start_honest_network().await;
    let response = find_node_response((0..120_000).map(|_| encode_peer(&PeerId::random().to_bytes(), &[])));
    let hostile_peer = add_peer_with_response(&mut network, response).await;

    let (query, result) = run_query(&mut network, "closest place").await;

    let queried = find_hop(&query, hostile_peer);
    let Some(Failure::Other(reason)) = &queried.failure else { panic!("unexpected failure: {:?}", queried.failure) };
    assert_eq!(queried.stage, PeerStage::Failed, "{result}");
    assert_contains(reason, "exceeds maximum of 4194304b");

    let lookup = query.lookup().expect("the query should have a lookup");
    assert_eq!(lookup.peers.len(), NODE_COUNT);
    assert_eq!(lookup.dropped, 0);
    assert_starts_with(
        &result,
        "closest place: 9 found, 9 of 10 queried peers responded, 1 failed. Failure reason: message with ",
    );

    assert_node_still_works(&mut network, &[hostile_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn excess_providers_are_counted_but_dropped() {
    // This makes the response about 100 KiB, a size that Kubo really sends.
    const RETURNED_PROVIDERS: usize = 2_400;

    let mut network = start_honest_network().await;
    let providers: Vec<_> = (0..RETURNED_PROVIDERS)
        .map(|_| encode_field(PROVIDER_PEERS_FIELD, encode_peer(&PeerId::random().to_bytes(), &[])))
        .collect();
    let response = encode_message(GET_PROVIDERS, &providers);
    let hostile_peer = add_peer(&mut network, move |message_type, _| match message_type {
        GET_PROVIDERS => ScriptedResponse::Bytes(response.clone()),
        _ => ScriptedResponse::Bytes(find_node_response([])),
    })
    .await;
    network.node.run("provide film").await;

    let (query, result) = run_query(&mut network, "providers film").await;

    assert_eq!(query.providers.len(), 201, "{result}");
    assert_eq!(query.dropped_providers, RETURNED_PROVIDERS - 200, "{result}");
    assert!(query.providers.contains(&network.node.state.session.peer), "the local provider should not be dropped");
    assert_eq!(usize::try_from(query.providers_without_address), Ok(RETURNED_PROVIDERS));
    assert_eq!((query.requests, query.responses, query.failures), (10, 10, 0));

    let lookup = query.lookup().expect("the query should have a lookup");
    assert_eq!(lookup.peers.len(), NODE_COUNT);
    assert_eq!(lookup.dropped, 0);
    assert_eq!(find_hop(&query, hostile_peer).returned_peer_count, 0);
    assert_starts_with(&result, "providers film: this peer and 2400 peers (");
    assert_facts(&result, " more)…There may be more");

    assert_node_still_works(&mut network, &[hostile_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_empty_table_warns_once_when_old_kubo_probes_it() {
    let mut node = NodeHarness::start_in_memory(|_| {}).await;
    let local_peer = node.state.session.peer;
    let is_warning = |event: &&Event| matches!(event, Event::Notice { warning: Warning::ReturnsNoPeers(_) });

    for (agent, total_warnings) in
        [("rust-libp2p/0.57.1", 0), ("kubo/0.30.0/", 0), ("kubo/0.22.0/", 1), ("kubo/0.22.0/", 1)]
    {
        let client = ScriptedClient::connect_with_agent(agent, node.address()).await;
        node.wait_for_event(
            |event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == client.peer_id),
        )
        .await;

        client.request(encode_message(FIND_NODE, &[encode_field(KEY_FIELD, local_peer.to_bytes())])).await;
        node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.peer == client.peer_id))
            .await;

        assert_eq!(node.events.iter().filter(is_warning).count(), total_warnings, "{agent}");
    }
}

/// litep2p stores values of this size.
#[tokio::test(flavor = "multi_thread")]
async fn get_accepts_value_of_thirty_kilobytes() {
    let mut network = start_honest_network().await;
    let value = vec![b'x'; 30_000];
    let response = encode_message(
        GET_VALUE,
        &[encode_field(KEY_FIELD, b"big".to_vec()), encode_field(RECORD_FIELD, encode_record(b"big", &value))],
    );
    let holder = add_peer_with_response(&mut network, response).await;

    let (query, result) = run_query(&mut network, "get big").await;

    // `assert_eq!` would print the whole value.
    assert!(query.values == [FoundValue { value, holders: vec![Some(holder)] }], "{result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unusable_addresses_fail_and_invalid_peer_ids_are_ignored() {
    let mut network = start_honest_network().await;
    let garbage = vec![0xff; 40];
    let unusable_addresses = [
        garbage.clone(),
        encode_address("/ip4/0.0.0.0/tcp/1"),
        encode_address("/ip4/127.0.0.1/tcp/0"),
        Vec::new(),
        encode_address(UNUSED_MEMORY_ADDRESS),
    ];
    let valid_ids: Vec<PeerId> = unusable_addresses.iter().map(|_| PeerId::random()).collect();
    let unreachable_peers =
        valid_ids.iter().zip(unusable_addresses).map(|(id, address)| encode_peer(&id.to_bytes(), &[address]));
    let invalid_peers =
        [encode_peer(&garbage, &[encode_address(UNUSED_MEMORY_ADDRESS)]), encode_peer(&[], &[]), Vec::new()];
    let response = find_node_response(unreachable_peers.chain(invalid_peers));
    let hostile_peer = add_peer_with_response(&mut network, response).await;

    let (query, result) = run_query(&mut network, "closest place").await;

    let queried = find_hop(&query, hostile_peer);
    assert_eq!(queried.stage, PeerStage::Responded, "{result}");
    assert_eq!(queried.returned_peer_count, 5, "{result}");
    assert_eq!(queried.new_peer_count, 5, "{result}");
    assert_eq!(queried.anomalies, [ResponseAnomaly::UnroutablePeers(4)]);
    for peer in valid_ids {
        let queried = find_hop(&query, peer);
        assert_eq!(queried.stage, PeerStage::Failed);
        assert_eq!(queried.referrer, Some(hostile_peer));
        let failure = queried.failure.expect("the request should have failed");
        assert_ne!(failure, Failure::Other(String::new()), "the failure should have a reason: {result}");
    }
    assert_starts_with(&result, "closest place: 10 found, 10 of 15 queried peers responded, 5 failed. ");

    assert_node_still_works(&mut network, &[hostile_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn response_of_random_bytes_fails_with_reason() {
    let mut network = start_honest_network().await;
    let next_seed = AtomicU64::new(7);
    let hostile_peer = add_peer(&mut network, move |_, _| {
        let mut rng = fastrand::Rng::with_seed(next_seed.fetch_add(1, Ordering::Relaxed));
        let bytes = random_bytes(&mut rng);
        ScriptedResponse::Bytes(if rng.bool() { length_prefixed(bytes) } else { bytes })
    })
    .await;

    for i in 0..30 {
        let (query, result) = run_query(&mut network, &format!("closest place{i}")).await;

        let LookupPeer { stage, failure, .. } = find_hop(&query, hostile_peer);
        assert_eq!(stage, PeerStage::Failed, "{result}");
        assert!(matches!(failure, Some(Failure::Reset | Failure::Closed | Failure::Other(_))), "{failure:?}: {result}");
        assert_eq!(query.responses, 9, "{result}");
        let reason = if failure == Some(Failure::Closed) { " (" } else { ". Failure reason: " };
        assert_contains(&result, &format!("9 of 10 queried peers responded, 1 failed{reason}"));
    }

    assert_node_still_works(&mut network, &[hostile_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_length_prefix_fails_early_and_partial_responses_time_out() {
    let mut network = start_honest_network().await;
    let endless_prefix = add_peer(&mut network, |_, _| ScriptedResponse::Endless(0xff)).await;
    let partial_prefix = add_peer(&mut network, |_, _| ScriptedResponse::Unfinished(vec![0x80; 3])).await;
    let partial_body = add_peer(&mut network, |_, _| {
        ScriptedResponse::Unfinished(length_prefixed(vec![0x08; 9_000])[..5_000].to_vec())
    })
    .await;
    let silent = add_peer(&mut network, |_, _| ScriptedResponse::Unfinished(Vec::new())).await;
    let stalling_peers = [partial_prefix, partial_body, silent];

    let (query, result) = run_query(&mut network, "get nothing").await;

    assert_facts(&result, "get nothing: not found…9 peers responded… failed");
    assert!(!query.outcome.timed_out, "{result}");

    // The query may finish before its last request times out.
    let all_requests_failed = |state: &State| {
        let lookup = state.queries.get(query.id).and_then(Query::lookup).expect("the query should be stored");
        stalling_peers.iter().all(|peer| lookup.peer(peer).is_some_and(|queried| queried.failure.is_some()))
    };
    network.node.wait_for_state(all_requests_failed).await;
    let query = network.node.state.queries.get(query.id).expect("the query should be stored").clone();

    let queried = find_hop(&query, endless_prefix);
    assert_eq!(queried.stage, PeerStage::Failed, "{result}");
    assert!(!queried.is_late, "{result}");
    assert_ne!(queried.failure.expect("the request should have failed"), Failure::TimedOut, "{result}");
    for peer in stalling_peers {
        let queried = find_hop(&query, peer);
        assert!(queried.stage == PeerStage::Failed || queried.is_late, "{result}");
        assert_eq!(queried.failure, Some(Failure::TimedOut), "{result}");
    }

    assert_node_still_works(&mut network, &[endless_prefix, partial_prefix, partial_body, silent]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn response_of_wrong_type_does_not_acknowledge_a_put() {
    let mut network = start_honest_network().await;
    let pinging_peer = add_peer_with_response(&mut network, encode_message(PING, &[])).await;
    let mismatching_peer = add_peer(&mut network, |request_type, _| {
        let response_type = if request_type == FIND_NODE { GET_PROVIDERS } else { FIND_NODE };
        ScriptedResponse::Bytes(encode_message(response_type, &[]))
    })
    .await;

    for line in ["closest place", "get nothing", "providers film"] {
        let (query, result) = run_query(&mut network, line).await;
        assert_eq!((query.requests, query.responses, query.failures), (11, 10, 1), "{result}");
        assert_eq!(find_hop(&query, mismatching_peer).stage, PeerStage::Responded, "{result}");
        assert_eq!(find_hop(&query, pinging_peer).stage, PeerStage::Failed, "{result}");
        assert_facts(&result, "1 failed…unexpected response");
    }

    let (query, result) = run_query(&mut network, "put mine value").await;
    assert_eq!(query.acknowledgment_count(), HONEST_PEER_COUNT, "{result}");
    assert!(!query.is_stored_on(&mismatching_peer), "{result}");
    assert_facts(&result, "acknowledged by 9 of 10 peers…1 did not store it");

    // These responses must not block stepping through a paused lookup either.
    let node = &mut network.node;
    node.run_ok("pause").await;
    node.send_command(NodeCommand::Closest { key: key("elsewhere") }).await;
    // Adding peers triggers a bootstrap, which may start or finish at any time.
    let started = node
        .wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(_), .. })))
        .await;
    let Event::Node(NodeEvent::QueryStarted { query: query_id, .. }) = started else {
        unreachable!("only `QueryStarted` matches the predicate")
    };
    node.send_command(NodeCommand::Step { steps: 50 }).await;
    node.wait_for_state(|state| state.queries.get(query_id).is_some_and(|query| query.finished.is_some())).await;
    node.run_ok("resume").await;

    assert_node_still_works(&mut network, &[pinging_peer, mismatching_peer]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_keeps_responding_after_malformed_requests() {
    let mut network = start_honest_network().await;
    let client = Arc::new(ScriptedClient::connect(network.node.address()).await);
    let mut rng = fastrand::Rng::with_seed(7);

    for i in 0..200 {
        let bytes = random_bytes(&mut rng);
        let request = match i % 4 {
            0 => bytes,
            1 => length_prefixed(bytes),
            2 => encode_message(rng.u8(..6), &[encode_field(rng.u8(1..12), bytes)]),
            _ => vec![0xff; 100_000],
        };
        let request_task = tokio::spawn({
            let client = Arc::clone(&client);
            async move { client.request(request).await }
        });

        // A well-formed message may be a store request, whose stream stays open if the node rejects the record.
        let is_well_formed = i % 4 == 2;
        if !is_well_formed {
            let joined = timeout(test_timeout(), request_task).await.expect("the node should close the stream");
            joined.expect("the request task panicked");
        }

        let response = client.request(encode_message(FIND_NODE, &[encode_field(KEY_FIELD, b"place".to_vec())])).await;
        assert!(!response.is_empty(), "no response after malformed request {i}");
    }

    assert_node_still_works(&mut network, &[]).await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "dials 3,000 peers: cargo test -- --ignored slow::"]
    async fn closer_peers_are_not_counted_as_providers() {
        let mut network = start_honest_network().await;
        let closer_peers: Vec<_> =
            short_peer_ids(3_000).map(|id| encode_field(CLOSER_PEERS_FIELD, encode_peer(&id, &[]))).collect();
        let hostile_peer = add_peer_with_response(&mut network, encode_message(GET_PROVIDERS, &closer_peers)).await;

        let (query, result) = run_query(&mut network, "providers film").await;

        assert_eq!(query.providers_without_address, 0, "{result}");
        assert_eq!(query.providers.len(), 0, "{result}");
        assert_eq!(query.failures, 3_000, "{result}");

        assert_node_still_works(&mut network, &[hostile_peer]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "dials 3,000 peers: cargo test -- --ignored slow::"]
    async fn excess_closer_peers_are_counted_but_dropped() {
        const RETURNED_PEERS: usize = 3_000;

        let mut network = start_honest_network().await;
        let response = find_node_response(short_peer_ids(RETURNED_PEERS).map(|id| encode_peer(&id, &[])));
        let hostile_peer = add_peer_with_response(&mut network, response).await;

        let (query, result) = run_query(&mut network, "closest place").await;

        let queried = find_hop(&query, hostile_peer);
        assert_eq!(
            queried.anomalies,
            [ResponseAnomaly::TooManyPeers(RETURNED_PEERS), ResponseAnomaly::UnroutablePeers(RETURNED_PEERS)],
            "{result}"
        );
        assert_eq!(usize::from(queried.returned_peer_count), RETURNED_PEERS);

        let lookup = query.lookup().expect("the query should have a lookup");
        assert!(lookup.peers.len() <= MAX_PEERS_PER_LOOKUP, "{} peers were stored", lookup.peers.len());
        assert_eq!(lookup.peers.len() + lookup.dropped, NODE_COUNT + RETURNED_PEERS, "every peer should be counted");
        let unqueried = lookup.peers.values().filter(|queried| queried.stage == PeerStage::Discovered).count();
        assert!(unqueried <= MAX_UNQUERIED_PEERS_RETAINED, "{unqueried} unqueried peers were retained");
        assert_eq!(lookup.end_reason, Some(LookupEnd::NoPeersLeft), "{result}");
        assert_eq!(query.responses, 10, "{result}");
        assert_starts_with(&result, "closest place: 10 found, 10 of 3010 queried peers responded, 3000 failed");

        assert_node_still_works(&mut network, &[hostile_peer]).await;
    }
}
