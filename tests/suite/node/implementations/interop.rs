//! Tests against the limits and quirks of other libp2p implementations, which are simulated around real nodes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::{Direction, Failure, NodeEvent, PeerId, Phase, Rpc, RpcKind, strip_peer_id},
    event::Event,
};
use libp2p::{SwarmBuilder, multiaddr::Protocol, ping, swarm::SwarmEvent};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};

use crate::{
    common::{
        NodeHarness,
        assertions::{assert_contains, assert_not_contains},
        bind_refusing_port,
        identity::new_identity,
        scripted::{
            RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_record,
            with_publisher_and_ttl,
        },
        wait::within_deadline,
    },
    node::reporting::reasons::start_node_with_table,
};

/// A TCP proxy that forwards a limited number of connections to a node, and immediately closes any further ones.
struct LimitingProxy {
    /// The multiaddr of the proxy, without a peer ID.
    address: String,
    /// The number of incoming connections so far, including the closed ones.
    connection_count: Arc<AtomicUsize>,
}

impl LimitingProxy {
    async fn start(target: &NodeHarness, max_connections: usize) -> Self {
        let Some(Protocol::Tcp(target_port)) = target.address().iter().nth(1) else {
            panic!("the target should listen on TCP")
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("failed to bind a port");
        let port = listener.local_addr().expect("the listener should have an address").port();
        let connection_count = Arc::new(AtomicUsize::new(0));

        let counter = Arc::clone(&connection_count);
        tokio::spawn(async move {
            while let Ok((mut inbound, _)) = listener.accept().await {
                if counter.fetch_add(1, Ordering::Relaxed) < max_connections {
                    let mut outbound =
                        TcpStream::connect(("127.0.0.1", target_port)).await.expect("failed to connect to the target");
                    tokio::spawn(async move { copy_bidirectional(&mut inbound, &mut outbound).await });
                }
            }
        });

        Self { address: format!("/ip4/127.0.0.1/tcp/{port}"), connection_count }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_connection_is_used_if_second_one_is_refused() {
    let mut node = NodeHarness::start().await;
    let server = NodeHarness::start().await;
    let proxy = LimitingProxy::start(&server, 1).await;
    let address = format!("{}/p2p/{}", proxy.address, server.state.session.peer);
    node.assert_succeeds(&format!("dial {address}"), "connected").await;
    node.wait_for_table_size(1).await;

    node.assert_succeeds("put a b", "1 of 1").await;
    node.assert_succeeds(&format!("ping {address}"), "(Kubo allows 8). On the existing connection, round trips").await;
    node.assert_succeeds(&format!("ask {address} a"), "value b").await;

    let mut second_node = NodeHarness::start().await;
    second_node.assert_fails(&format!("dial {address}"), "may limit connections per IP address").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn address_is_not_redialed_for_each_stale_peer_id() {
    let server = NodeHarness::start().await;
    let LimitingProxy { address, connection_count } = LimitingProxy::start(&server, usize::MAX).await;
    let stale_entries = (0..6).map(|_| (PeerId::random(), address.parse().expect("valid multiaddr"))).collect();
    let mut node = start_node_with_table(stale_entries).await;
    assert_eq!(node.routing_table().len(), 6);

    node.assert_fails("closest a", "No response from 6 peers").await;

    let dials = connection_count.load(Ordering::Relaxed);
    assert!(dials <= 3, "only the peers of the first step should be dialed, but there were {dials} dials");
    node.assert_succeeds(&format!("dial {address}/p2p/{}", server.state.session.peer), "connected").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_peer_that_advertised_our_address_fails_with_connection_refused() {
    let mut node = NodeHarness::start().await;
    let peer = PeerId::random();
    let (_socket, port) = bind_refusing_port();
    for address in [strip_peer_id(node.address()).to_string(), format!("/ip4/127.0.0.1/tcp/{port}")] {
        node.assert_succeeds(&format!("add {peer} {address}"), "in the routing table").await;
    }

    node.assert_fails("closest a", "connection refused").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_peer_is_reported_at_its_current_address() {
    let mut node = NodeHarness::start().await;
    let identity = new_identity();

    // The same peer starts twice, each time on a new port.
    for _ in 0..2 {
        let peer = NodeHarness::start_isolated(|config| config.identity = identity.clone()).await;
        node.assert_succeeds(&format!("dial {}", peer.address()), "connected").await;
        node.wait_for_table_size(1).await;

        let expected = format!("found at {}", strip_peer_id(peer.address()));
        node.assert_succeeds(&format!("closest {}", peer.state.session.peer), &expected).await;

        peer.crash();
        node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_with_full_store_closes_the_stream() {
    let mut node = NodeHarness::start().await;
    let server = NodeHarness::start_isolated(|config| config.max_records = 1).await;
    node.assert_succeeds(&format!("dial {}", server.address()), "connected").await;
    node.wait_for_table_size(1).await;

    node.assert_succeeds("put a b", "1 of 1").await;
    node.assert_fails("put c d", "put c").await;

    let failure = node.events.iter().find_map(|event| match event {
        Event::Node(NodeEvent::Rpc(Rpc { kind: RpcKind::PutValue, phase: Phase::Failed { failure }, .. })) => {
            Some(failure)
        }
        _ => None,
    });
    assert!(matches!(failure, Some(Failure::Reset | Failure::Closed)), "{failure:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn expiry_is_not_shown_for_implementation_that_ignores_ttl() {
    let respond_with_ttl = |message_type, publisher| {
        let record_with_ttl = with_publisher_and_ttl(&publisher, 11, encode_record(b"a", b"b"));
        ScriptedResponse::Bytes(encode_message(message_type, &[encode_field(RECORD_FIELD, record_with_ttl)]))
    };

    for (agent, expected) in [("py-libp2p/0.8.1", "value b;"), ("rust-libp2p/0.47", "value b (expires in 11")] {
        let peer = ScriptedPeer::start_with_agent(agent, respond_with_ttl).await;
        let mut node = NodeHarness::start_in_memory(|_| {}).await;

        node.assert_succeeds(&format!("ask {} a", peer.address), expected).await;
    }
}

/// Starts a node that knows one peer at a loopback port. The node's state records an earlier inbound connection from
/// that peer with a different IP address, as if the peer were behind a NAT.
async fn start_node_with_peer_behind_nat(peer_port: u16) -> NodeHarness {
    let mut node = NodeHarness::start().await;
    let peer = PeerId::random();

    let router_address = "/ip4/192.168.1.7/tcp/50000".parse().expect("valid multiaddr");
    for event in [
        NodeEvent::Connected { peer, direction: Direction::In, address: router_address },
        NodeEvent::Disconnected { peer, failure: Failure::ClosedThere },
    ] {
        node.state.apply(&event.into(), node.now());
    }

    node.assert_succeeds(&format!("add {peer} /ip4/127.0.0.1/tcp/{peer_port}"), "in the routing table").await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_behind_nat_is_reported_as_undialable() {
    let silent_listener = TcpListener::bind("127.0.0.1:0").await.expect("failed to bind a port");
    let port = silent_listener.local_addr().expect("the listener should have an address").port();
    let mut node = start_node_with_peer_behind_nat(port).await;

    node.assert_fails("put a b", "does not accept incoming connections").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_peer_is_not_reported_as_behind_nat() {
    let (_socket, port) = bind_refusing_port();
    let mut node = start_node_with_peer_behind_nat(port).await;

    let (_, result) = node.run("put a b").await;

    assert_contains(&result, "connection refused");
    assert_not_contains(&result, "router");
}

/// Kubo sends all of its pings on one stream.
#[tokio::test]
async fn pings_on_one_quic_stream_are_all_echoed() {
    let quic = "/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("valid multiaddr");
    let node = NodeHarness::start_isolated(|config| config.listen = vec![quic]).await;
    // The node's own pings are 15 seconds apart, so they cannot wake the connection in time.
    let config = ping::Config::new().with_interval(Duration::from_millis(100)).with_timeout(Duration::from_secs(5));
    let builder = SwarmBuilder::with_new_identity().with_tokio().with_quic();
    let mut pinger = builder.with_behaviour(|_| ping::Behaviour::new(config)).expect("this cannot fail").build();
    pinger.dial(node.address()).expect("the address is valid");

    let mut echoes = 0;
    let mut previous = Instant::now();
    while echoes < 10 {
        if let SwarmEvent::Behaviour(event) = within_deadline("an echo", pinger.select_next_some()).await {
            event.result.expect("the ping should be echoed");
            // libp2p-ping does not report the first timeout, and tries a new stream instead.
            assert!(previous.elapsed() < Duration::from_secs(5), "echo {echoes} came only on a new stream");
            previous = Instant::now();
            echoes += 1;
        }
    }
}
