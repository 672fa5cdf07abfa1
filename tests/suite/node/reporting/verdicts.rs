//! Tests that compare the verdict of a query with the actual state of the other nodes. A reported success must be real,
//! and a useless result must not be reported as a success.

use std::{collections::BTreeSet, net::TcpListener};

use kadscope_engine::{
    command::ModeChoice,
    dht::{Multiaddr, NodeEvent, PeerId, Position},
    event::{Event, RecordKind, Warning, verdict::OutcomeCode},
    state::Query,
};
use libp2p::identity::Keypair;

use crate::common::{
    NodeHarness, UNUSED_MEMORY_ADDRESS,
    identity::new_identity,
    key,
    scripted::{
        ADD_PROVIDER, CLOSER_PEERS_FIELD, FIND_NODE, GET_PROVIDERS, GET_VALUE, KEY_FIELD, PROVIDER_PEERS_FIELD,
        PUT_VALUE, RECORD_FIELD, ScriptedClient, ScriptedPeer, ScriptedResponse, encode_field, encode_message,
        encode_peer, encode_record,
    },
    static_network::{NodeCondition, StaticNetwork},
    wait::within_deadline,
};

/// Starts nodes on loopback that all have each other in their routing tables.
async fn start_mesh(count: usize) -> Vec<NodeHarness> {
    let mut nodes = Vec::new();
    for _ in 0..count {
        nodes.push(NodeHarness::start().await);
    }

    let addresses: Vec<Multiaddr> = nodes.iter().map(NodeHarness::address).collect();
    for (index, node) in nodes.iter_mut().enumerate() {
        for address in &addresses[..index] {
            node.run(&format!("dial {address}")).await;
        }
    }

    for node in &mut nodes {
        node.wait_for_table_size(count - 1).await;
    }
    nodes
}

/// Returns the query of the most recent command.
fn last_query(node: &NodeHarness) -> &Query {
    node.state.queries.iter().find(|query| query.is_from_command()).expect("a command has started a query")
}

fn last_verdict_code(node: &NodeHarness) -> OutcomeCode {
    last_query(node).verdict.as_ref().expect("the query has ended").code
}

/// Returns the binary encoding of a multiaddr.
fn encode_address(address: &str) -> Vec<u8> {
    address.parse::<Multiaddr>().expect("valid multiaddr").to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn real_nodes_hold_acknowledged_records() {
    let mut nodes = start_mesh(4).await;
    let peer_ids: Vec<PeerId> = nodes.iter().map(|node| node.state.session.peer).collect();
    let (publisher, others) = nodes.split_first_mut().expect("there are four nodes");

    publisher.assert_succeeds("put greeting hello", "acknowledged by 3 of 3 peers").await;
    publisher.assert_succeeds("provide film", "told 3 peers").await;

    let adds_provider =
        |event: &Event| matches!(event, Event::Node(NodeEvent::ProviderAdded(record)) if record.key == key("film"));
    let stores_value = |event: &Event| {
        let Event::Node(NodeEvent::RecordStored(record)) = event else { return false };
        record.key == key("greeting") && record.value.as_deref() == Some(b"hello")
    };
    for other in &mut *others {
        let Event::Node(NodeEvent::ProviderAdded(provider)) = other.wait_for_event(adds_provider).await else {
            unreachable!()
        };
        assert_eq!(provider.peer, peer_ids[0]);
        assert!(other.events.iter().any(stores_value), "a peer acknowledged the value without storing it");
    }

    others[0].assert_succeeds("get greeting", "hello (found here and at 3 peers").await;
    let output = others[0].run_ok("providers film").await;
    assert!(output.starts_with("providers film: 1 peer ("), "{output}");
    assert_eq!(last_query(&others[0]).providers, BTreeSet::from([peer_ids[0]]));

    for (line, expected) in
        [("copies greeting", "held by 3 of the 3 closest"), ("copies --providers film", "3 of the 3")]
    {
        let output = publisher.run_ok(line).await;
        assert!(output.contains(expected), "{output}\n{:#?}", last_query(publisher).copies);
        assert!(!output.contains("unreachable"), "{line}: {output}");
    }

    publisher.assert_succeeds("closest place", "3 found").await;
    let mut by_distance = peer_ids[1..].to_vec();
    by_distance.sort_by_key(|peer| Position::from_peer(peer).distance(&key("place").position()));
    assert_eq!(last_query(publisher).outcome.closest, by_distance);

    publisher.assert_succeeds("bootstrap", "3 peers in the routing table").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provide_fails_without_external_address() {
    let external: Multiaddr = "/ip4/127.0.0.1/tcp/1".parse().expect("valid multiaddr");
    for external_addresses in [Vec::new(), vec![external.clone()]] {
        let mut other = NodeHarness::start().await;
        let mut node = NodeHarness::start_isolated(|config| {
            config.is_reachable = false;
            config.external = external_addresses.clone();
        })
        .await;
        node.run(&format!("dial {}", other.address())).await;
        node.wait_for_table_size(1).await;

        let (ok, output) = node.run("provide film").await;
        assert_eq!(ok, !external_addresses.is_empty(), "{output}");
        assert!(output.starts_with("provide film: told 1 peer that this node has it"), "{output}");
        assert_eq!(output.contains("--external ADDR"), !ok, "{output}");
        assert_eq!(last_verdict_code(&node), if ok { OutcomeCode::Ok } else { OutcomeCode::StoredLocallyOnly });
        other.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::ProviderAdded(_)))).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unspecified_ip_in_identify_is_replaced_by_remote_ip() {
    // py-libp2p advertises its unspecified listen address like this.
    let unspecified = "/ip4/0.0.0.0/tcp/8000".parse().expect("valid multiaddr");
    let mut node = NodeHarness::start().await;
    let mut other = NodeHarness::start_isolated(|config| config.external = vec![unspecified]).await;
    other.run(&format!("dial {}", node.address())).await;

    let identified = node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Identified { .. }))).await;
    let Event::Node(NodeEvent::Identified { addresses, .. }) = identified else { unreachable!() };
    let reported: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    assert!(reported.contains(&"/ip4/127.0.0.1/tcp/8000".to_owned()), "{reported:?}");
    assert!(!reported.iter().any(|address| address.contains("0.0.0.0")), "{reported:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn own_provider_record_is_kept_beside_k_others() {
    let mut node = NodeHarness::start_in_memory(|config| config.k = 2).await;

    // Only the first k remote providers are accepted.
    let is_decision =
        |event: &Event| matches!(event, Event::Node(NodeEvent::ProviderAdded(_) | NodeEvent::ProviderRefused { .. }));
    for should_accept in [true, true, false] {
        let client = ScriptedClient::connect(node.address()).await;
        let provider = encode_field(
            PROVIDER_PEERS_FIELD,
            encode_peer(&client.peer_id.to_bytes(), &[encode_address(UNUSED_MEMORY_ADDRESS)]),
        );
        client.request(encode_message(ADD_PROVIDER, &[encode_field(KEY_FIELD, b"film".to_vec()), provider])).await;

        let decision = node.wait_for_event(is_decision).await;
        assert_eq!(matches!(decision, Event::Node(NodeEvent::ProviderAdded(_))), should_accept, "{decision:?}");
    }

    node.run("provide film").await;
    let output = node.run_ok("providers film").await;
    assert!(output.starts_with("providers film: this peer and 2 peers ("), "{output}");

    let client = ScriptedClient::connect(node.address()).await;
    let response = client.request(encode_message(GET_PROVIDERS, &[encode_field(KEY_FIELD, b"film".to_vec())])).await;
    let local_id = node.state.session.peer.to_bytes();
    let lists_node = response.windows(local_id.len()).any(|window| window == local_id);
    assert!(lists_node, "the node should return itself as a provider");

    node.run_ok("unprovide film").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closest_explains_result_for_target_peer() {
    let client = NodeHarness::start_in_memory(|config| config.mode = ModeChoice::Client).await;
    let client_id = client.state.session.peer;
    let offline_id = PeerId::random();

    // Like Kubo, this peer returns every peer that it is connected to, including clients.
    let closer_peers = [
        encode_field(
            CLOSER_PEERS_FIELD,
            encode_peer(&client_id.to_bytes(), &[client.state.listen_addresses[0].to_vec()]),
        ),
        encode_field(CLOSER_PEERS_FIELD, encode_peer(&offline_id.to_bytes(), &[encode_address(UNUSED_MEMORY_ADDRESS)])),
    ];
    let response = encode_message(FIND_NODE, &closer_peers);
    let referrer = ScriptedPeer::start(move |_, _| ScriptedResponse::Bytes(response.clone())).await;

    let mut network = StaticNetwork::start(6, |_| NodeCondition::Alive, |_| {}).await;
    network.node.run(&format!("add {} {}", referrer.peer, referrer.address)).await;

    let server_id = network.node.state.buckets.iter().next().expect("the table should not be empty").entries[0].peer;
    let unknown_id = new_identity().public().to_peer_id();

    for (target, expected) in [
        (server_id, "Target peer found at /memory/"),
        (client_id, "it is a DHT client and does not respond to requests"),
        (offline_id, "The target peer is known but did not respond"),
        (unknown_id, "The target peer was not found in any response"),
    ] {
        let output = network.node.run_ok(&format!("closest {target}")).await;
        assert!(output.contains(expected), "{output}");
        assert!(!output.contains("protocol not supported"), "a client should not count as failed: {output}");
        assert!(output.contains(", 1 failed, 1 does not serve this DHT. "), "{output}");
        assert!(output.contains("Failure reason: peer not running. "), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_without_address_is_dialed_at_known_address() {
    let mut network = StaticNetwork::start(4, |_| NodeCondition::Alive, |_| {}).await;
    let provider_peer = ScriptedPeer::start(|kind, peer_id| {
        ScriptedResponse::Bytes(match kind {
            GET_PROVIDERS => encode_message(
                GET_PROVIDERS,
                &[encode_field(PROVIDER_PEERS_FIELD, encode_peer(&peer_id.to_bytes(), &[]))],
            ),
            _ => encode_message(FIND_NODE, &[]),
        })
    })
    .await;
    network.node.run(&format!("add {} {}", provider_peer.peer, provider_peer.address)).await;

    let output = network.node.run_ok("copies --providers film").await;
    assert!(output.contains("knows 1 provider"), "{output}");
    assert!(!output.contains("unreachable"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_response_is_accepted_but_large_request_is_refused() {
    const PROVIDER_COUNT: usize = 15_000;
    const ONE_MIB: usize = 1 << 20;

    let mut network = StaticNetwork::start(4, |_| NodeCondition::Alive, |_| {}).await;

    // A direct request accepts a large response. Decoding counts toward the request's timeout, so each provider has one
    // long address instead of many short ones.
    let label = "x".repeat(60);
    let addresses = [encode_address(&format!("/dns4/{label}.{label}.invalid/tcp/4001"))];
    let providers: Vec<_> = (0..PROVIDER_COUNT)
        .map(|_| encode_field(PROVIDER_PEERS_FIELD, encode_peer(&PeerId::random().to_bytes(), &addresses)))
        .collect();
    let response = encode_message(GET_PROVIDERS, &providers);
    assert!(response.len() > 2 * ONE_MIB, "{} bytes", response.len());
    let peer = start_peer_with_response(GET_PROVIDERS, response).await;
    network.node.assert_succeeds(&format!("ask {}/p2p/{} film", peer.address, peer.peer), "15000 providers").await;

    // A query accepts one too.
    let response =
        encode_message(GET_VALUE, &[encode_field(RECORD_FIELD, encode_record(b"film", &vec![b'x'; 3 * ONE_MIB]))]);
    let peer = start_peer_with_response(GET_VALUE, response).await;
    network.node.run(&format!("add {} {}", peer.peer, peer.address)).await;
    network.node.assert_succeeds("get film", "found at 1 peer").await;

    // A request of that size gets no response.
    let node = NodeHarness::start_in_memory(|_| {}).await;
    let client = ScriptedClient::connect(node.address()).await;
    for (size, expects_response) in [(50_000, true), (2 * ONE_MIB, false)] {
        let record = encode_field(RECORD_FIELD, encode_record(b"big", &vec![b'x'; size]));
        let response =
            client.request(encode_message(PUT_VALUE, &[encode_field(KEY_FIELD, b"big".to_vec()), record])).await;
        assert_eq!(!response.is_empty(), expects_response, "{size} bytes");
    }
}

/// Starts a peer that sends `response` to requests of one kind, and an empty list of peers to all others.
async fn start_peer_with_response(request_kind: u8, response: Vec<u8>) -> ScriptedPeer {
    ScriptedPeer::start(move |kind, _| {
        ScriptedResponse::Bytes(if kind == request_kind { response.clone() } else { encode_message(FIND_NODE, &[]) })
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn crawl_reaches_peer_behind_silent_addresses() {
    let other = NodeHarness::start().await;

    // The kernel accepts connections to these listeners, but nothing ever responds.
    let silent: Vec<_> = (0..6).map(|_| TcpListener::bind("127.0.0.1:0").expect("failed to bind a port")).collect();
    let ports = silent.iter().map(|listener| listener.local_addr().expect("the socket is bound").port());
    let addresses = ports.map(|port| format!("/ip4/127.0.0.1/tcp/{port}")).chain([other.address().to_string()]);

    let peer = other.state.session.peer;
    let mut node = NodeHarness::start().await;
    for address in addresses {
        node.run_ok(&format!("add {peer} {address}")).await;
    }

    node.assert_succeeds("crawl", "1 peer found, 1 reached").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ecdsa_identity_triggers_warning() {
    for (identity, expects_warning) in [(Keypair::generate_ecdsa(), true), (new_identity(), false)] {
        let node = NodeHarness::start_isolated(|config| config.identity = identity).await;
        let is_warning = |event: &Event| matches!(event, Event::Notice { warning: Warning::EcdsaIdentity });
        assert_eq!(node.events.iter().any(is_warning), expects_warning);
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn demo_nodes_hold_acknowledged_records() {
        let mut network = NodeHarness::demo(60, |_| {}).await;
        for index in 0..3 {
            for (line, holding) in
                [(format!("put v{index} x"), RecordKind::Value), (format!("provide p{index}"), RecordKind::Provider)]
            {
                let output = network.run_ok(&line).await;
                let query = last_query(&network).clone();
                assert!(query.acknowledgment_count() > 0, "{output}");

                // Provider announcements are not acknowledged, so they may still be in flight.
                let holders = |network: &NodeHarness| -> BTreeSet<PeerId> {
                    let demo = network.demo.borrow();
                    demo.holders(holding, &query.key).map(|node_index| demo.nodes[node_index].peer).collect()
                };
                within_deadline("the holders", async {
                    while !query.acknowledgers().all(|peer| holders(&network).contains(&peer)) {
                        network.demo.changed().await.expect("the network should be running");
                    }
                })
                .await;
            }

            let output = network.run_ok(&format!("closest place{index}")).await;
            let query = last_query(&network);
            let truth = query.truth.as_ref().expect("a demo network knows the true closest peers");
            let found = truth.closest.iter().filter(|peer| query.outcome.closest.contains(peer)).count();
            let share = if found == 20 { String::new() } else { format!("{found} of ") };
            assert!(output.contains(&format!("Ground truth: found {share}the 20 closest")), "{output}");
        }
    }
}
