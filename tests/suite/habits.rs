//! Limits and habits of other programs, imitated around real nodes.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use kadscope_engine::dht::{Event, Failure, NodeEvent, PeerId, Phase, Rpc, RpcKind, without_peer};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use tokio::net::{TcpListener, TcpStream};

use crate::common::{
    Watched,
    hand::{Answer, RECORD, ScriptedPeer, field, kept_for, message, record},
    refusing_port, says,
};

/// Passes the first connections on to a node, and closes further ones at once. Returns its address, and how many came.
async fn gate(to: &Watched, most: usize) -> (String, Arc<AtomicUsize>) {
    let Some(Protocol::Tcp(port)) = to.address().iter().nth(1) else { panic!("it listens on TCP") };
    let (listener, count) = (TcpListener::bind("127.0.0.1:0").await.expect("a port"), Arc::new(AtomicUsize::new(0)));
    let result =
        (format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().expect("it listens").port()), Arc::clone(&count));
    tokio::spawn(async move {
        while let Ok((mut from, _)) = listener.accept().await {
            if count.fetch_add(1, Relaxed) < most {
                let mut to = TcpStream::connect(("127.0.0.1", port)).await.expect("it listens");
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut from, &mut to).await });
            }
        }
    });
    result
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_connection_is_used_if_second_one_is_refused() {
    let (mut node, server) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    let address = format!("{}/p2p/{}", gate(&server, 1).await.0, server.state.session.peer);
    says(&mut node, &format!("dial {address}"), true, "connected").await;
    node.until_table(1).await;
    says(&mut node, "put a b", true, "1 of 1").await;
    says(&mut node, &format!("ping {address}"), true, "Kubo accepts 8. On the existing one, round trips").await;
    says(&mut node, &format!("ask {address} a"), true, "value b").await;
    says(&mut Watched::lonely(|_| {}).await, &format!("dial {address}"), false, "no more connections from this IP")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn address_is_not_dialed_for_each_old_identity() {
    let (mut node, server) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    let (address, count) = gate(&server, usize::MAX).await;
    for _ in 0..6 {
        says(&mut node, &format!("add {} {address}", PeerId::random()), true, "in the routing table").await;
    }
    says(&mut node, "closest a", false, "No response from 6 peers").await;
    assert!(count.load(Relaxed) <= 3, "only those of the first step are dialed: {count:?}");
    says(&mut node, &format!("dial {address}/p2p/{}", server.state.session.peer), true, "connected").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_peer_that_announced_this_nodes_address_has_refused() {
    let (mut node, peer, (_socket, port)) = (Watched::lonely(|_| {}).await, PeerId::random(), refusing_port());
    for address in [without_peer(node.address()).to_string(), format!("/ip4/127.0.0.1/tcp/{port}")] {
        says(&mut node, &format!("add {peer} {address}"), true, "in the routing table").await;
    }
    says(&mut node, "closest a", false, "connection refused").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_peer_is_found_at_address_of_its_connection() {
    let (mut node, identity) = (Watched::lonely(|_| {}).await, Keypair::generate_ed25519());
    for _ in 0..2 {
        let other = Watched::lonely(|config| config.identity = identity.clone()).await;
        says(&mut node, &format!("dial {}", other.address()), true, "connected").await;
        node.until_table(1).await;
        let at = format!("found at {}", without_peer(other.address()));
        says(&mut node, &format!("closest {}", other.state.session.peer), true, &at).await;
        drop(other);
        node.until(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_store_closes_the_stream() {
    let (mut node, server) = (Watched::lonely(|_| {}).await, Watched::lonely(|config| config.max_records = 1).await);
    says(&mut node, &format!("dial {}", server.address()), true, "connected").await;
    node.until_table(1).await;
    says(&mut node, "put a b", true, "1 of 1").await;
    says(&mut node, "put c d", false, "put c").await;
    let failure = node.events.iter().find_map(|event| match event {
        Event::Node(NodeEvent::Rpc(Rpc { kind: RpcKind::PutValue, phase: Phase::Failed { failure }, .. })) => {
            Some(failure)
        }
        _ => None,
    });
    assert!(matches!(failure, Some(Failure::Reset | Failure::Closed)), "{failure:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ttl_of_program_that_ignores_it_is_no_expiry() {
    for (agent, words) in [("py-libp2p/0.8.1", "value b;"), ("rust-libp2p/0.47", "value b (expires in 11")] {
        let answer =
            |kind, from| Answer::Bytes(message(kind, &[field(RECORD, kept_for(&from, 11, record(b"a", b"b")))]));
        let peer = ScriptedPeer::start_as(agent, answer).await;
        says(&mut Watched::in_memory(|_| {}).await, &format!("ask {} a", peer.address), true, words).await;
    }
}

/// Returns a node that knows a peer at this port, which has connected from another IP address before.
async fn called_from_elsewhere(port: u16) -> Watched {
    let (mut node, peer) = (Watched::lonely(|_| {}).await, PeerId::random());
    let address = "/ip4/192.168.1.7/tcp/50000".parse().expect("is valid"); // that of its router
    let direction = kadscope_engine::dht::Direction::In;
    for event in [
        NodeEvent::Connected { peer, direction, address },
        NodeEvent::Disconnected { peer, failure: Failure::ClosedThere },
    ] {
        node.state.apply(&event.into(), node.now());
    }
    says(&mut node, &format!("add {peer} /ip4/127.0.0.1/tcp/{port}"), true, "in the routing table").await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_behind_router_is_not_called_silent() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let mut node = called_from_elsewhere(silent.local_addr().expect("it listens").port()).await;
    says(&mut node, "put a b", false, "can connect to others, but cannot be dialed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_peer_is_not_said_to_be_behind_router() {
    let (_socket, port) = refusing_port();
    let (_, said) = called_from_elsewhere(port).await.line("put a b").await;
    assert!(said.contains("connection refused") && !said.contains("router"), "{said}");
}
