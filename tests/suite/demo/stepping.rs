//! Tests of `pause`, `step` and `resume`. Each step queries exactly the announced peers, and a paused node still
//! responds to requests.

mod slow;

use std::{collections::BTreeSet, iter, sync::Arc, time::Duration};

use kadscope_engine::{
    command::NodeCommand,
    demo,
    dht::{Cause, Direction, NodeEvent, PeerId, Position, QueryId, RpcKind},
    event::Event,
    node,
    state::{
        Lookup,
        queries::lookup::{PeerStage, StoreStatus},
    },
};
use tokio::{sync::mpsc, time::timeout};

use crate::common::{
    NodeHarness,
    identity::new_identity,
    key,
    scripted::{
        ADD_PROVIDER, FIND_NODE, GET_PROVIDERS, GET_VALUE, KEY_FIELD, PROVIDER_PEERS_FIELD, PUT_VALUE, RECORD_FIELD,
        ScriptedClient, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_peer, encode_record,
    },
    static_network::{NodeCondition, StaticNetwork, random_identity},
    test_timeout,
    wait::Deadline,
};

/// An idle timeout that is short enough to wait for. On a busy machine, a shorter one would close connections before
/// their first request has been read.
const SHORT_IDLE_TIMEOUT: Duration = Duration::from_secs(6);

fn one_tenth_dead(node_index: usize) -> NodeCondition {
    if node_index % 10 == 3 { NodeCondition::Dead } else { NodeCondition::Alive }
}

fn two_fifths_silent(node_index: usize) -> NodeCondition {
    if node_index % 5 < 2 { NodeCondition::Silent } else { NodeCondition::Alive }
}

fn is_query_finished(event: &Event) -> bool {
    matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))
}

fn is_rpc(event: &Event, direction: Direction) -> bool {
    matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.direction == direction)
}

fn is_in_flight(stage: PeerStage) -> bool {
    matches!(stage, PeerStage::Dialing | PeerStage::Requested)
}

fn current_lookup(node: &NodeHarness, query: QueryId) -> Option<&Lookup> {
    node.state.queries.get(query)?.lookup()
}

/// Starts a query and returns its ID.
async fn start_query(node: &mut NodeHarness, command: NodeCommand) -> QueryId {
    node.send_command(command).await;
    let is_started =
        |event: &Event| matches!(event, Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(_), .. }));
    let Event::Node(NodeEvent::QueryStarted { query, .. }) = node.wait_for_event(is_started).await else {
        unreachable!()
    };
    query
}

/// The peers involved in one step of a query.
struct StepPeers {
    /// The peers that the state announced before the step.
    announced: BTreeSet<PeerId>,
    /// The peers that the step actually queried.
    queried: BTreeSet<PeerId>,
}

async fn step(node: &mut NodeHarness, query: QueryId) -> StepPeers {
    let announced = match node.state.next_recipients(node.now()).into_iter().find(|(id, _)| *id == query) {
        Some((_, peers)) => peers.into_iter().collect(),
        None => BTreeSet::new(),
    };

    node.send_command(NodeCommand::Step { steps: 1 }).await;
    let event = node.wait_for_event(|event| matches!(event, Event::Stepped { .. })).await;
    let Event::Stepped { queried_peers: asks, .. } = event else { unreachable!() };
    StepPeers { announced, queried: asks.into_iter().collect() }
}

/// Steps through a query until only its store requests remain, then waits until all idle connections have closed.
async fn step_until_store_phase(node: &mut NodeHarness, query: QueryId) {
    let deadline = Deadline::start();
    while current_lookup(node, query).and_then(|lookup| lookup.end_condition(node.now())).is_none() {
        deadline.check(|| node.last_events());
        step(node, query).await;
        wait_for_responses(node, query).await;
    }
    node.wait_until(|node| node.state.peers.connected_count() == 0).await;
}

/// Waits until all queried peers have responded or failed.
async fn wait_for_responses(node: &mut NodeHarness, query: QueryId) {
    node.wait_until(|node| !has_requests_in_flight(node, query)).await;
}

fn has_requests_in_flight(node: &NodeHarness, query: QueryId) -> bool {
    let Some(query) = node.state.queries.get(query) else { return false };
    let lookup = query.lookup().expect("a query has a lookup");
    query.finished.is_none()
        && lookup.peers.values().any(|peer| is_in_flight(peer.stage) || peer.store_status == Some(StoreStatus::Pending))
}

fn is_finished(node: &NodeHarness, query: QueryId) -> bool {
    node.state.queries.get(query).is_some_and(|query| query.finished.is_some())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_step_queries_exactly_the_announced_peers() {
    assert_steps_query_announced_peers(&[(20, 3), (4, 10)], 5).await;
}

/// Steps through lookups with each pair of k and α.
async fn assert_steps_query_announced_peers(settings: &[(usize, usize)], lookup_count: usize) {
    for &(k, alpha) in settings {
        let configure = |config: &mut node::Config| {
            config.k = k;
            config.alpha = alpha;
        };
        let mut network = StaticNetwork::start(120, one_tenth_dead, configure).await;
        let node = &mut network.node;
        node.run_ok("pause").await;

        for index in 0..lookup_count {
            let query = start_query(node, NodeCommand::Closest { key: key(&format!("key {index}")) }).await;
            let mut steps = 0;
            let deadline = Deadline::start();
            while !is_finished(node, query) {
                deadline.check(|| node.last_events());
                // kad raises the parallelism of a stalled lookup to k.
                let is_stalled = current_lookup(node, query).is_some_and(Lookup::is_stalled);
                let max_parallelism = if is_stalled { k.max(alpha) } else { alpha };

                let StepPeers { announced, queried } = step(node, query).await;
                assert_eq!(announced, queried, "k {k}, α {alpha}, {query}, step {steps}");
                assert!(queried.len() <= max_parallelism, "k {k}, α {alpha}: {} peers queried at once", queried.len());

                wait_for_responses(node, query).await;
                steps += 1;
                assert!(steps < 500, "the lookup does not terminate");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn verdict_counts_only_stores_that_arrived() {
    // Keep idle connections open, so that none closes while kad waits for silent peers.
    let mut network =
        StaticNetwork::start(60, two_fifths_silent, |config| config.policy.idle_timeout = test_timeout()).await;
    for (line, kind) in [("put live value", RpcKind::PutValue), ("provide live", RpcKind::AddProvider)] {
        let output = network.node.run_ok(line).await;
        let query = network.node.state.queries.iter().next().expect("the query has just ended").clone();

        network.wait_for_requests(kind, &query.key, query.acknowledgment_count()).await;
        assert_eq!(query.acknowledgment_count(), network.recipient_count(kind, &query.key), "{output}");
        assert!(query.acknowledgment_count() > 10, "{output}");
    }
}

/// Sends 20 requests of each of the five kinds, and reports for each request whether it got a response.
async fn send_requests(client: Arc<ScriptedClient>, client_index: usize, results: mpsc::UnboundedSender<bool>) {
    for round in 0..20 {
        let key_field =
            move |prefix: &str| encode_field(KEY_FIELD, format!("{prefix}{client_index}.{round}").into_bytes());
        let provider = encode_field(PROVIDER_PEERS_FIELD, encode_peer(&client.peer_id.to_bytes(), &[]));
        for request in [
            encode_message(GET_VALUE, &[encode_field(KEY_FIELD, b"mine1".to_vec())]),
            encode_message(ADD_PROVIDER, &[key_field("film"), provider]),
            encode_message(GET_PROVIDERS, &[key_field("film")]),
            encode_message(FIND_NODE, &[key_field("place")]),
        ] {
            let response = client.request(request).await;
            let _ = results.send(!response.is_empty());
        }

        // When kad refuses a record, it resets the stream without waking it. Awaiting that response here would block
        // the loop, so it gets its own task.
        let record =
            encode_field(RECORD_FIELD, encode_record(format!("theirs{client_index}.{round}").as_bytes(), b"value"));
        let request = encode_message(PUT_VALUE, &[key_field("x"), record]);
        let client = Arc::clone(&client);
        let results = results.clone();
        tokio::spawn(async move {
            let response = client.request(request).await;
            let _ = results.send(!response.is_empty());
        });
    }
}

/// Sends 1,000 requests from ten concurrent clients, and asserts that the node handles all of them.
///
/// Only 700 get a response: the 200 `ADD_PROVIDER` requests never have one, and 100 of the 200 `PUT_VALUE` requests do
/// not fit into the store.
async fn assert_serves_requests(node: &mut NodeHarness) {
    const EXPECTED_REQUESTS: usize = 1_000;
    const EXPECTED_RESPONSES: usize = 700;

    let first_event = node.events.len();
    let mut clients = Vec::new();
    for _ in 0..10 {
        clients.push(ScriptedClient::connect(node.address()).await);
    }
    let (results_tx, mut results_rx) = mpsc::unbounded_channel();
    for (client_index, client) in clients.into_iter().enumerate() {
        tokio::spawn(send_requests(Arc::new(client), client_index, results_tx.clone()));
    }

    let mut responses = 0;
    let deadline = Deadline::start();
    while responses < EXPECTED_RESPONSES {
        deadline.check(|| format!("{responses} responses"));
        let got_response =
            timeout(test_timeout(), results_rx.recv()).await.expect("timed out").expect("a sender is alive");
        responses += usize::from(got_response);
    }

    let count_inbound =
        |node: &NodeHarness| node.events[first_event..].iter().filter(|event| is_rpc(event, Direction::In)).count();
    node.wait_until(|node| count_inbound(node) >= EXPECTED_REQUESTS).await;

    // Give surplus events and responses the chance to arrive.
    node.process_events_for(Duration::from_millis(200)).await;
    while let Ok(got_response) = results_rx.try_recv() {
        responses += usize::from(got_response);
    }
    assert_eq!(count_inbound(node), EXPECTED_REQUESTS);
    assert_eq!(responses, EXPECTED_RESPONSES);
}

/// Starts a node that knows no peers and has room for 100 more records.
async fn start_half_full_node() -> NodeHarness {
    let (.., address) = random_identity();
    let mut node = NodeHarness::start_isolated(|config| {
        config.listen = vec![address];
        config.max_records = 200;
    })
    .await;
    for index in 0..100 {
        node.run(&format!("put mine{index} value")).await;
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_node_serves_requests_but_sends_none() {
    let mut node = start_half_full_node().await;
    node.run_ok("pause").await;
    // Without a peer in its routing table, the node would have nobody to query anyway. Adding one schedules a
    // bootstrap, so the node must already be paused.
    let (_, peer, address) = random_identity();
    node.run_ok(&format!("add {peer} {address}")).await;
    start_query(&mut node, NodeCommand::Get { key: key("not asked for while paused") }).await;

    let first_event = node.events.len();
    assert_serves_requests(&mut node).await;
    let outbound = node.events[first_event..].iter().find(|event| is_rpc(event, Direction::Out));
    assert_eq!(outbound, None, "a paused node should send no requests");

    node.run_ok("resume").await;
    node.wait_for_event(is_query_finished).await;
}

#[tokio::test]
async fn invalid_pause_step_and_resume_are_explained() {
    let mut node = NodeHarness::start().await;
    for (line, should_succeed, expected) in [
        ("step", false, "not paused"),
        ("resume", false, "not paused"),
        ("pause", true, "queries are on hold"),
        ("pause", false, "already paused"),
        ("step", false, "no query is running"),
        ("resume", true, "resumed"),
    ] {
        let (ok, output) = node.run(line).await;
        assert_eq!(ok, should_succeed, "{line}: {output}");
        assert!(output.contains(expected), "{line}: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stores_arrive_after_lookup_connections_closed() {
    for (command, kind) in [
        (NodeCommand::Provide { key: key("talk"), in_region: false }, RpcKind::AddProvider),
        (NodeCommand::Put { key: key("greeting"), value: b"hello".to_vec(), in_region: false }, RpcKind::PutValue),
    ] {
        let mut network = StaticNetwork::start(
            100,
            |_| NodeCondition::Alive,
            |config| config.policy.idle_timeout = SHORT_IDLE_TIMEOUT,
        )
        .await;
        let node = &mut network.node;
        node.run_ok("pause").await;
        let query = start_query(node, command).await;
        step_until_store_phase(node, query).await;

        step(node, query).await;
        node.send_command(NodeCommand::Resume).await;
        node.wait_for_event(is_query_finished).await;

        let query = node.state.queries.get(query).expect("the query has just ended").clone();
        assert_eq!(query.acknowledgment_count(), 20, "{:?}", query.verdict);
        network.wait_for_requests(kind, &query.key, 20).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_lost_between_lookup_and_store_are_reported() {
    let mut config = demo::Config::new(60, 7, node::Config::new(new_identity()));
    config.node.policy.idle_timeout = SHORT_IDLE_TIMEOUT;
    let mut node = NodeHarness::start_demo_with_config(config).await;
    node.run_ok("pause").await;
    let query = start_query(&mut node, NodeCommand::Provide { key: key("talk"), in_region: false }).await;
    step_until_store_phase(&mut node, query).await;

    let lookup = current_lookup(&node, query).expect("a query has a lookup");
    let victims: Vec<String> = lookup.closest_responders().take(3).map(|peer| peer.id.to_base58()).collect();
    node.run_ok(&format!("kill {}", victims.join(" "))).await;
    step(&mut node, query).await;
    node.wait_for_event(is_query_finished).await;

    let query = node.state.queries.get(query).expect("the query has just ended");
    let output = query.format_result().expect("the query has ended");
    assert!(query.is_successful(), "{output}");
    assert!(output.contains("told 17 peers that this node has it ("), "{output}");
    assert!(output.contains("), failed to reach 3 more"), "{output}");
}
