//! Tests of nodes whose links are slow, partitioned or muted, and of connections that close during a request.

mod dead_connections;
mod distant_peers;
mod slow_peers;

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use crate::common::{
    NodeHarness,
    assertions::opening_clause,
    identity::new_identity,
    reserve_port,
    scripted::{
        KEY_FIELD, PUT_VALUE, RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_record,
    },
};
use kadscope_engine::{
    dht::{Multiaddr, NodeEvent},
    event::Event,
    node::{self, link::Paths},
};

/// The next free memory port. It starts far above the ports of demo networks and other tests.
static NEXT_PORT: AtomicU64 = AtomicU64::new(1 << 41);

/// A running node and its listen address.
struct LinkedNode {
    node: NodeHarness,
    address: Multiaddr,
}

/// Starts two nodes that are connected by `paths` and have each other in their routing tables.
async fn start_pair(paths: &Paths, addresses: [Multiaddr; 2]) -> (LinkedNode, LinkedNode) {
    let identities = [new_identity(), new_identity()];

    let config_for = |local: usize, remote: usize| {
        let mut config = node::Config::new(identities[local].clone());
        config.listen = vec![addresses[local].clone()];
        config.link = Some(paths.register_node(&addresses[local]));
        config.initial_table = Some(vec![(identities[remote].public().to_peer_id(), addresses[remote].clone())]);
        config.demo_node_count = 2;
        config
    };
    let first_config = config_for(0, 1);
    let second_config = config_for(1, 0);

    let first = LinkedNode { node: NodeHarness::start_node(first_config).await, address: addresses[0].clone() };
    let second = LinkedNode { node: NodeHarness::start_node(second_config).await, address: addresses[1].clone() };
    (first, second)
}

fn memory_address() -> Multiaddr {
    format!("/memory/{}", NEXT_PORT.fetch_add(1, Ordering::Relaxed)).parse().expect("valid multiaddr")
}

fn memory_addresses() -> [Multiaddr; 2] {
    [memory_address(), memory_address()]
}

fn tcp_address(port: u16) -> Multiaddr {
    format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("valid multiaddr")
}

fn is_disconnect(event: &Event) -> bool {
    matches!(event, Event::Node(NodeEvent::Disconnected { .. }))
}

async fn assert_recovery_after_partition(addresses: [Multiaddr; 2]) {
    let paths = Paths::new(1);
    paths.set_latency(Duration::from_millis(20));
    // The settings of another network must not affect this one.
    let unrelated_paths = Paths::new(1);
    unrelated_paths.set_loss(100);
    let (mut alice, mut bob) = start_pair(&paths, addresses).await;

    let start = alice.node.now();
    alice.node.assert_succeeds("put a b c", "put a: acknowledged by 1 of 1 peer").await;
    let elapsed = alice.node.now().since(start);
    assert!(elapsed > Duration::from_millis(80), "a dial and a request take two round trips: {elapsed:?}");
    bob.node.assert_succeeds("get a", "get a: b c (found here and at 1 peer").await;

    paths.partition([&bob.address]);
    alice.node.assert_fails("put a d", "No response from 1 peer").await;

    paths.heal();
    alice.node.assert_succeeds("put a e", "put a: acknowledged by 1 of 1 peer").await;
    bob.node.assert_succeeds("get a", "get a: e (found here and at 1 peer").await;
}

#[tokio::test]
async fn queries_recover_after_partition() {
    Box::pin(assert_recovery_after_partition(memory_addresses())).await;
}

#[tokio::test]
async fn queries_over_tcp_recover_after_partition() {
    let (_first_reservation, first_port) = reserve_port();
    let (_second_reservation, second_port) = reserve_port();
    Box::pin(assert_recovery_after_partition([tcp_address(first_port), tcp_address(second_port)])).await;
}

#[tokio::test]
async fn killed_node_disconnects_but_muted_node_stays_connected() {
    let paths = Paths::new(1);

    let (mut observer, killed) = start_pair(&paths, memory_addresses()).await;
    observer.node.run_ok("put a b").await;
    drop(killed);
    observer.node.wait_for_event(is_disconnect).await;

    let (mut observer, mut muted) = start_pair(&paths, memory_addresses()).await;
    observer.node.run_ok("put a b").await;
    muted.node.run_ok("put c d").await;
    paths.mute(&muted.address);
    drop(muted);
    observer.node.process_events_for(Duration::from_secs(2)).await;
    assert!(!observer.node.events.iter().any(is_disconnect), "the connection should stay open");

    let output = observer.node.run_err("put a e").await;
    assert!(output.contains("No response from 1 peer"), "{output}");
}

/// Runs a `put` against a peer that reacts to the first `PUT_VALUE` with `close` and to later ones with `response`.
///
/// Returns whether the command succeeded, and its output.
async fn put_on_closing_connection(
    close: fn(Multiaddr) -> ScriptedResponse,
    response: fn() -> Vec<u8>,
) -> (bool, String) {
    let address = memory_address();

    let has_closed = AtomicBool::new(false);
    let node_address = address.clone();
    let peer = ScriptedPeer::start(move |kind, _| match kind {
        PUT_VALUE if !has_closed.swap(true, Ordering::Relaxed) => close(node_address.clone()),
        PUT_VALUE => ScriptedResponse::Bytes(response()),
        _ => ScriptedResponse::Bytes(encode_message(kind, &[])),
    })
    .await;

    let mut config = node::Config::new(new_identity());
    config.listen = vec![address];
    config.initial_table = Some(vec![(peer.peer, peer.address)]);
    NodeHarness::start_node(config).await.run("put a value").await
}

fn acknowledgment() -> Vec<u8> {
    encode_message(
        PUT_VALUE,
        &[encode_field(KEY_FIELD, b"a".to_vec()), encode_field(RECORD_FIELD, encode_record(b"a", b"value"))],
    )
}

/// Either side may close an idle connection just as the other is about to send a request.
#[tokio::test(flavor = "multi_thread")]
async fn request_is_retried_when_connection_closes() {
    let (ok, output) = put_on_closing_connection(|_| ScriptedResponse::Disconnect, acknowledgment).await;
    assert!(ok, "{output}");
    assert_eq!(opening_clause(&output), "put a: acknowledged by 1 of 1 peer");
}

#[tokio::test(flavor = "multi_thread")]
async fn request_is_retried_on_replacement_connection() {
    let (ok, output) = put_on_closing_connection(ScriptedResponse::ReplaceConnection, acknowledgment).await;
    assert!(ok, "{output}");
    assert_eq!(opening_clause(&output), "put a: acknowledged by 1 of 1 peer");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_retry_is_reported_without_waiting_for_timeout() {
    let (ok, output) = put_on_closing_connection(ScriptedResponse::ReplaceConnection, || vec![1, 0xff]).await;
    assert!(!ok, "{output}");
    assert!(!output.contains("timed out"), "{output}");
}
