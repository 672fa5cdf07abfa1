//! Tests of commands and the events they cause, on real nodes connected in memory or over loopback.

mod slow;

use std::{
    collections::{HashMap, HashSet},
    net::{Ipv6Addr, SocketAddr, TcpListener, UdpSocket},
    time::Duration,
};

use kadscope::{
    app,
    cli::{self, Task},
};
use kadscope_engine::{
    command::NodeCommand,
    demo,
    dht::{Change, Direction, Failure, Key, NodeEvent, PROTOCOL, PeerId, Phase, QueryId, Rpc, RpcKind},
    event::{Event, Warning},
    node, session,
};
use libp2p::identity::Keypair;

use crate::common::{
    NodeHarness, UNUSED_MEMORY_ADDRESS,
    assertions::opening_clause,
    identity::new_identity,
    key, report_skipped,
    scripted::{CLOSER_PEERS_FIELD, FIND_NODE, ScriptedPeer, return_peers},
    static_network::{NodeCondition, StaticNetwork, random_identity, spawn_silent_listener},
    wait::Deadline,
};

/// Parses a kadscope command line and returns the configuration of the node that it would start.
fn node_config_from_args(args: &[&str]) -> node::Config {
    let task = cli::parse(args.iter().copied(), None)
        .expect("the arguments should be valid")
        .into_plan(cli::Input::Terminal)
        .open();
    let Ok(Task::Explore(app::Config { session: session::Config::Node(config), .. })) = task else {
        panic!("{args:?} does not start a single node");
    };
    config
}

fn is_query_finished(event: &Event) -> bool {
    matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))
}

#[tokio::test]
async fn value_in_demo_network_is_stored_and_found() {
    let mut network = NodeHarness::demo(60, |_| {}).await;

    network.assert_succeeds("put greeting hello world", "20 of 20 peers…Stored on the 20 closest").await;
    network.assert_succeeds("get greeting", "get greeting: hello world (found here and at ").await;

    assert!(network.starts_no_query_for(Duration::from_secs(2)).await, "an idle network should start no queries");
}

#[tokio::test]
async fn connected_nodes_exchange_values_and_providers() {
    let mut alice = NodeHarness::start().await;
    let mut bob = NodeHarness::join(&[&alice], |_| {}).await;
    bob.wait_for_table_size(1).await;
    alice.wait_for_table_size(1).await;

    bob.assert_succeeds("put a b c", "put a: acknowledged by 1 of 1 peer").await;
    alice.assert_succeeds("get a", "get a: b c (found here and at 1 peer").await;
    alice.assert_succeeds("provide film", "provide film: told 1 peer").await;
    bob.assert_succeeds("providers film", "providers film: 1 peer (").await;
}

#[tokio::test]
async fn inspector_stays_out_of_routing_tables() {
    let mut alice = NodeHarness::start().await;
    let mut bob = NodeHarness::join(&[&alice], |_| {}).await;
    alice.wait_for_table_size(1).await;

    let config = node_config_from_args(&["kadscope", "inspect", &alice.address().to_string()]);
    let mut inspector = NodeHarness::start_node(config).await;
    let inspector_id = inspector.state.session.peer;
    inspector.wait_for_table_size(2).await;
    assert!(!inspector.state.is_tapped(), "an inspector should not get the advice meant for users of the tap");

    let identifies_inspector =
        |event: &Event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == inspector_id);
    alice.wait_for_event(identifies_inspector).await;
    bob.wait_for_event(identifies_inspector).await;
    for node in [&mut alice, &mut bob] {
        node.run_ok("bootstrap").await;
        assert_eq!(node.state.buckets.entry_count(), 1, "each routing table contains only the other node");
        assert!(node.state.buckets.bucket_containing(&inspector_id).is_none());
    }
}

/// Two nodes on loopback that speak the network's protocol stand in for its real bootstrap peers.
#[tokio::test]
async fn named_networks_are_joined_and_crawled() {
    for (name, protocol) in [
        ("ipfs", PROTOCOL),
        ("filecoin", "/fil/kad/testnetnet/kad/1.0.0"),
        ("calibration", "/fil/kad/calibrationnet/kad/1.0.0"),
        ("celestia", "/celestia/celestia/kad/1.0.0"),
        ("mocha", "/celestia/mocha-5/kad/1.0.0"),
        ("polkadot", "/91b171bb158e2d3848fa23a9f1c25182fb8e20313b2c1eb49219da7a70ce90c3/kad"),
        ("kusama", "/b0a8d493285c2df73290dfb7e61f870f17b41801197a149ca93654499ea3dafe/kad"),
    ] {
        let use_protocol = |config: &mut node::Config| protocol.clone_into(&mut config.protocol);
        let alice = NodeHarness::start_isolated(use_protocol).await;
        let mut bob = NodeHarness::start_isolated(use_protocol).await;
        let (ok, output) = bob.run(&format!("dial {}", alice.address())).await;
        assert!(ok, "{name}: {output}");
        bob.wait_for_table_size(1).await;

        let bootstrap = bob.address().to_string();
        let config = node_config_from_args(&["kadscope", "inspect", "--network", name, "--bootstrap", &bootstrap]);
        assert_eq!(config.peers, [bob.address()], "no other peer should be dialed");

        let mut inspector = NodeHarness::start_node(config).await;
        inspector.wait_for_table_size(2).await;
        let (ok, output) = inspector.run("crawl").await;
        assert!(ok, "{name}: {output}");
        assert!(output.contains("2 peers found, 2 reached"), "{name}: {output}");
    }
}

/// Returns a key pair of each type that libp2p supports. The RSA key comes from a file, because libp2p cannot generate
/// one.
fn key_pairs() -> [(&'static str, Keypair); 4] {
    let rsa = include_bytes!("../../../keys/rsa.pk8");
    [
        ("ed25519", new_identity()),
        ("secp256k1", Keypair::generate_secp256k1()),
        ("ecdsa", Keypair::generate_ecdsa()),
        ("rsa", Keypair::rsa_from_pkcs8(&mut rsa.to_vec()).expect("a valid RSA key")),
    ]
}

#[tokio::test]
async fn every_key_type_connects_over_tcp_and_quic() {
    for transport in ["tcp/0", "udp/0/quic-v1"] {
        for (key_type, identity) in key_pairs() {
            let case = format!("{key_type} over {transport}");
            let mut remote = NodeHarness::start_isolated(|config| {
                config.identity = identity;
                config.listen = vec![format!("/ip4/127.0.0.1/{transport}").parse().expect("valid multiaddr")];
            })
            .await;
            let mut node = NodeHarness::start().await;

            let (ok, output) = node.run(&format!("dial {}", remote.address())).await;
            assert!(ok, "{case}: {output}");
            node.wait_for_table_size(1).await;
            remote.wait_for_table_size(1).await;

            let (ok, output) = node.run("put a b").await;
            assert!(ok, "{case}: {output}");
            assert_eq!(opening_clause(&output), "put a: acknowledged by 1 of 1 peer", "{case}");
            let (_, output) = remote.run("get a").await;
            assert!(output.contains("found here and at 1 peer"), "{case}: {output}");

            let (ok, output) = remote.run("provide film").await;
            assert!(ok, "{case}: {output}");
            let (_, output) = node.run("providers film").await;
            assert!(output.starts_with("providers film: 1 peer ("), "{case}: {output}");
        }
    }
}

/// Returns the RPC events that belong to a query.
fn query_rpcs(events: &[Event]) -> impl Iterator<Item = &Rpc> {
    events.iter().filter_map(|event| match event {
        Event::Node(NodeEvent::Rpc(rpc)) if rpc.query.is_some() => Some(rpc),
        _ => None,
    })
}

/// Returns the RPC events of the latest query that a command has started.
fn command_rpcs(node: &NodeHarness) -> impl Iterator<Item = &Rpc> {
    let query = node.state.queries.iter().find(|query| query.is_from_command()).map(|query| query.id);
    query_rpcs(&node.events).filter(move |rpc| rpc.query == query)
}

#[tokio::test]
async fn request_is_not_sent_if_dial_outlasts_lookup() {
    let (_, silent_peer, silent_address) = random_identity();
    spawn_silent_listener(silent_address.clone());
    let target = ScriptedPeer::start(return_peers(&[])).await;
    let closer_peers = [(target.peer, vec![target.address]), (silent_peer, vec![silent_address])];
    let referrer = ScriptedPeer::start(return_peers(&[(FIND_NODE, CLOSER_PEERS_FIELD, &closer_peers)])).await;

    // A lookup dials both peers at once. With k = 1, it ends as soon as the one whose ID is the key has responded.
    let key = Key::new(target.peer.to_bytes());
    for command in [
        NodeCommand::Closest { key: key.clone() },
        NodeCommand::Put { key: key.clone(), value: b"value".to_vec(), in_region: false },
        NodeCommand::Provide { key, in_region: false },
    ] {
        let mut node = NodeHarness::start_in_memory(|config| {
            config.k = 1;
            config.policy = node::Policy::DEMO;
            config.initial_table = Some(vec![(referrer.peer, referrer.address.clone())]);
        })
        .await;

        node.send_command(command.clone()).await;
        let to_silent_peer = |rpc: &&Rpc| rpc.peer == silent_peer;
        node.wait_until(|node| command_rpcs(node).filter(to_silent_peer).count() == 2).await;

        // The request is dropped when the lookup ends, which is before the query stores anything.
        let lookup = command_rpcs(&node).take_while(|rpc| rpc.kind == RpcKind::FindNode);
        let phases: Vec<&Phase> = lookup.filter(to_silent_peer).map(|rpc| &rpc.phase).collect();
        assert_eq!(phases, [&Phase::Dialing, &Phase::NotSent], "{command:?}");
    }
}

#[derive(Debug, Default, PartialEq)]
struct RequestCounts {
    started: u32,
    succeeded: u32,
    failed: u32,
}

/// Counts the requests of each query from its RPC events, and asserts that every response matches a pending request.
fn count_requests(events: &[Event]) -> HashMap<QueryId, RequestCounts> {
    let mut counts_by_query: HashMap<QueryId, RequestCounts> = HashMap::new();
    let mut pending: HashSet<(QueryId, PeerId)> = HashSet::new();

    for event in events {
        let Event::Node(NodeEvent::Rpc(rpc)) = event else { continue };
        let Some(query) = rpc.query else { continue };
        let counts = counts_by_query.entry(query).or_default();
        match rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => {
                counts.started += 1;
                if rpc.kind == RpcKind::AddProvider {
                    // This request has no response, so kad counts it as successful once it is sent.
                    counts.succeeded += 1;
                } else {
                    assert!(pending.insert((query, rpc.peer)), "{query} sent two requests to {}", rpc.peer);
                }
            }
            Phase::NotSent if !rpc.late => {
                counts.started += 1;
                counts.succeeded += 1;
            }
            Phase::Answered { .. } if !rpc.late => {
                assert!(pending.remove(&(query, rpc.peer)), "{query}: response from {} without a request", rpc.peer);
                counts.succeeded += 1;
            }
            Phase::Failed { .. } if !rpc.late => {
                pending.remove(&(query, rpc.peer));
                counts.failed += 1;
            }
            Phase::Answered { .. } | Phase::Failed { .. } | Phase::NotSent | Phase::Asked { after_dial: true } => {}
        }
    }
    counts_by_query
}

#[tokio::test(flavor = "multi_thread")]
async fn rpc_events_add_up_to_query_counts() {
    const QUERY_COUNT: usize = 50;

    let fate = |node_index| if node_index % 10 < 3 { NodeCondition::Dead } else { NodeCondition::Alive };
    let mut network = StaticNetwork::start(100, fate, |_| {}).await;
    let node = &mut network.node;

    for index in 0..QUERY_COUNT {
        let key = key(&format!("key {index}"));
        let command = match index % 5 {
            0 => NodeCommand::Put { key, value: b"value".to_vec(), in_region: false },
            1 => NodeCommand::Provide { key, in_region: false },
            2 => NodeCommand::Get { key },
            3 => NodeCommand::Providers { key },
            _ => NodeCommand::Closest { key },
        };
        node.send_command(command).await;
    }
    for _ in 0..QUERY_COUNT {
        node.wait_for_event(is_query_finished).await;
    }

    let counts = count_requests(&node.events);
    let mut total_failures = 0;
    for event in &node.events {
        let Event::Node(NodeEvent::QueryFinished { query, asked, answered, failed, .. }) = event else { continue };
        let expected = RequestCounts { started: *asked, succeeded: *answered, failed: *failed };
        assert_eq!(counts[query], expected, "query {query}");
        total_failures += failed;
    }
    assert!(total_failures > 100, "too few dead nodes were queried: {total_failures} failures");
}

#[tokio::test]
async fn largest_value_is_stored_and_larger_one_refused() {
    let mut network = NodeHarness::demo(10, |config| config.k = 4).await;

    // Find the largest accepted size by bisection.
    let mut largest_accepted = 1;
    let mut smallest_refused = node::MAX_MESSAGE_SIZE;
    while smallest_refused - largest_accepted > 1 {
        let size = largest_accepted.midpoint(smallest_refused);
        let (_, output) = network.run(&format!("put k {}", "x".repeat(size))).await;
        if output.contains("too large") {
            smallest_refused = size;
        } else {
            largest_accepted = size;
        }
    }

    let (ok, output) = network.run(&format!("put k {}", "x".repeat(largest_accepted))).await;
    assert!(ok, "{largest_accepted} bytes: {output}");
    assert!(output.contains("acknowledged by 4 of 4"), "{largest_accepted} bytes: {output}");

    network
        .assert_fails(&format!("put other {}", "x".repeat(largest_accepted + 100)), "peers accept at most 16384")
        .await;
    network.assert_fails("get other", "not found").await;
}

#[tokio::test]
async fn every_bootstrap_peer_is_dialed() {
    const PEER_COUNT: usize = 1_000;

    let unused_ports = (1_u64 << 50..).take(PEER_COUNT);
    let addresses = unused_ports.map(|port| format!("/memory/{port}").parse().expect("valid multiaddr")).collect();
    let mut node = NodeHarness::start_isolated(|config| config.peers = addresses).await;

    let dial_failure = |event: &Event| match event {
        Event::Notice { warning: Warning::PeerNotReached { failure, .. } } => Some(failure.clone()),
        _ => None,
    };
    let mut failures: Vec<Failure> = node.events.iter().filter_map(dial_failure).collect();
    let deadline = Deadline::start();
    while failures.len() < PEER_COUNT {
        deadline.check(|| node.last_events());
        let event = node.wait_for_event(|event| dial_failure(event).is_some()).await;
        failures.extend(dial_failure(&event));
    }

    for failure in failures {
        assert_eq!(failure, Failure::NoListener);
    }
}

#[tokio::test]
async fn one_port_serves_ipv4_and_ipv6() {
    const IPV4: &str = "/ip4/0.0.0.0";
    const IPV6: &str = "/ip6/::";

    for (transport, suffix) in [("tcp", ""), ("udp", "/quic-v1")] {
        for hosts in [[IPV4, IPV6], [IPV6, IPV4]] {
            let Some(port) = find_unassigned_port() else {
                return report_skipped("this machine does not support IPv6");
            };

            let addresses =
                hosts.map(|host| format!("{host}/{transport}/{port}{suffix}").parse().expect("valid multiaddr"));
            let mut node = NodeHarness::start_isolated(|config| config.listen = addresses.to_vec()).await;
            node.wait_until(|node| listens_on(node, "/ip4/127.0.0.1") && listens_on(node, "/ip6/::1")).await;
        }
    }
}

/// Returns a port that is free for both TCP and UDP, or `None` without IPv6.
///
/// It lies below the ports that the system and demo networks assign, so no other test takes it in the meantime.
fn find_unassigned_port() -> Option<u16> {
    (7_100..8_000).find(|&port| {
        let address = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()
    })
}

fn listens_on(node: &NodeHarness, host: &str) -> bool {
    node.state.listen_addresses.iter().any(|address| address.to_string().starts_with(host))
}

#[tokio::test]
async fn peer_is_marked_gone_only_after_failed_dial() {
    let mut node = NodeHarness::start().await;
    let output = node.run_err("dial /ip4/127.0.0.1/tcp/1").await;
    assert!(output.starts_with("could not connect: "), "{output}");
    node.run_err(&format!("dial {UNUSED_MEMORY_ADDRESS}")).await;

    let peer = PeerId::random();
    node.run_ok(&format!("add {peer} /ip4/127.0.0.1/tcp/1")).await;
    assert_eq!(node.state.peers.get(&peer).map(|peer| peer.status.word()), Some("known"));

    node.assert_fails("get nothing", "No response from 1 peer (connection refused)").await;
    assert_eq!(node.state.peers.get(&peer).map(|peer| peer.status.word()), Some("gone"));
}

#[tokio::test]
async fn peer_that_becomes_client_leaves_routing_table() {
    let mut alice = NodeHarness::start().await;
    let mut bob = NodeHarness::start().await;
    bob.run(&format!("dial {}", alice.address())).await;
    bob.wait_for_table_size(1).await;

    alice.run("mode client").await;

    let client = alice.state.session.peer;
    bob.wait_for_event(|event| {
        let Event::Node(NodeEvent::RoutingChanged(routing)) = event else { return false };
        routing.peer == client && routing.change == Change::Removed
    })
    .await;
}

#[tokio::test]
async fn inbound_requests_are_reported_with_peer_and_key() {
    let mut alice = NodeHarness::start().await;
    let mut bob = NodeHarness::start().await;
    bob.run(&format!("dial {}", alice.address())).await;
    bob.wait_for_table_size(1).await;

    bob.run("put a b").await;

    let sender = bob.state.session.peer;
    alice
        .wait_for_event(|event| {
            let Event::Node(NodeEvent::Rpc(rpc)) = event else { return false };
            rpc.direction == Direction::In
                && rpc.kind == RpcKind::PutValue
                && rpc.peer == sender
                && rpc.key == Some(key("a"))
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn value_too_large_to_fetch_is_reported() {
    let mut network = NodeHarness::demo(60, |_| {}).await;
    for (size, is_fetchable) in [(9_000, true), (16_000, false)] {
        network.assert_succeeds(&format!("put size{size} {}", "x".repeat(size)), "acknowledged by 20 of 20").await;

        let event = network.wait_for_event(|event| matches!(event, Event::ReadBack { .. })).await;
        let Event::ReadBack { holders, .. } = event else { panic!("only ReadBack events match: {event:?}") };
        assert_eq!(holders > 0, is_fetchable, "{size} bytes: {holders} returned it");

        let output = network.state.notices.last().expect("the check adds a notice").kind.text();
        assert_eq!(output.contains("limited to 16 KiB"), !is_fetchable, "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_reports_final_routing_table_size() {
    let mut network = StaticNetwork::start(50, |_| NodeCondition::Alive, |_| {}).await;
    let (_, output) = network.node.run("bootstrap").await;
    let table_size = network.node.state.buckets.entry_count();

    // Give a late routing table update the chance to arrive.
    let is_table_update = |event: &Event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }));
    let _ = tokio::time::timeout(Duration::from_secs(2), network.node.wait_for_event(is_table_update)).await;

    assert_eq!(network.node.state.buckets.entry_count(), table_size, "{output}");
    assert!(output.contains(&format!("{table_size} peers in the routing table")), "{output}");
}

#[tokio::test]
async fn queued_bootstraps_run_once_each() {
    let mut network = NodeHarness::demo(40, |config| config.k = 4).await;
    network.run("pause").await;
    network.submit("bootstrap").await;
    network.submit("bootstrap").await;
    network.submit("resume").await;
    for _ in 0..2 {
        network.wait_for_event(is_query_finished).await;
    }

    assert!(network.starts_no_query_for(Duration::from_secs(2)).await, "a bootstrap was repeated");
    assert_eq!(network.state.queries.iter().count(), 2);
}
