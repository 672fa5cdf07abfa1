//! Tests that connections to peers named by the user stay open while idle, and are redialed when they close.

use std::time::{Duration, Instant};

use kadscope_engine::{
    command::ModeChoice,
    dht::{Failure, NodeEvent, PeerId},
    event::Event,
    state::PeerStatus,
};

use crate::common::NodeHarness;

const SHORT_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// This timeout is just long enough that a node attributes the close to idleness rather than to a rejection.
const REMOTE_IDLE_TIMEOUT: Duration = Duration::from_secs(6);

fn is_connected(node: &NodeHarness, other: &NodeHarness) -> bool {
    node.state.peers.get(&other.state.session.peer).is_some_and(|peer| peer.status == PeerStatus::Connected)
}

async fn wait_for_idle_close(node: &mut NodeHarness, other: PeerId) {
    node.wait_for_state(|state| {
        state.peers.get(&other).is_some_and(|peer| matches!(peer.last_failure, Some(Failure::Idle(_))))
    })
    .await;
}

/// Starts a peer that serves another DHT, so that no lookups create traffic or further connections.
async fn start_quiet_peer() -> NodeHarness {
    NodeHarness::start_isolated(|config| "/other/kad/1.0.0".clone_into(&mut config.protocol)).await
}

#[tokio::test]
async fn named_peers_outlast_the_idle_timeout_and_other_peers_do_not() {
    let configured = start_quiet_peer().await;
    let dialed = start_quiet_peer().await;
    let bootstrap = start_quiet_peer().await;
    let mut node = NodeHarness::start_isolated(|config| {
        config.policy.idle_timeout = SHORT_IDLE_TIMEOUT;
        config.peers = vec![configured.address(), bootstrap.address()];
        config.network_peers = vec![bootstrap.address()];
    })
    .await;
    node.dial(&dialed).await;
    wait_for_idle_close(&mut node, bootstrap.state.session.peer).await;

    // This peer connects last, so the idle timeout has passed for all others when its connection closes.
    let mut unnamed = start_quiet_peer().await;
    unnamed.dial(&node).await;
    wait_for_idle_close(&mut node, unnamed.state.session.peer).await;
    assert!(is_connected(&node, &configured), "the peer named with --peer was disconnected");
    assert!(is_connected(&node, &dialed), "the peer named with dial was disconnected");
}

#[tokio::test]
async fn peers_beyond_the_limit_are_closed_when_idle() {
    let mut node = NodeHarness::start_isolated(|config| {
        config.policy.idle_timeout = SHORT_IDLE_TIMEOUT;
        config.policy.max_kept_peers = 1;
    })
    .await;
    let first = start_quiet_peer().await;
    let second = start_quiet_peer().await;
    node.dial(&first).await;
    node.dial(&second).await;
    wait_for_idle_close(&mut node, second.state.session.peer).await;
    assert!(is_connected(&node, &first), "the peer within the limit was disconnected");
}

#[tokio::test]
async fn forgotten_peer_is_closed_when_idle() {
    let mut node = NodeHarness::start_isolated(|config| config.policy.idle_timeout = SHORT_IDLE_TIMEOUT).await;
    let server = NodeHarness::start().await;
    let peer = server.state.session.peer;
    node.dial(&server).await;
    node.wait_for_state(|state| state.has_bootstrapped).await;
    node.assert_succeeds(&format!("forget {peer}"), "removed").await;
    wait_for_idle_close(&mut node, peer).await;
}

async fn assert_redials_without_backoff(mode: ModeChoice) {
    let remote = NodeHarness::start_isolated(|config| {
        config.policy.idle_timeout = REMOTE_IDLE_TIMEOUT;
        config.mode = mode;
    })
    .await;
    let mut node = NodeHarness::join(&[&remote], |_| {}).await;
    // With the backoff that applies to other peers, the third pause would last 16 seconds.
    for _ in 0..3 {
        node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
        let closed_at = Instant::now();
        node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Connected { .. }))).await;
        assert!(closed_at.elapsed() < Duration::from_secs(12), "reconnected after {:?}", closed_at.elapsed());
    }
}

mod slow {
    use super::*;

    #[tokio::test]
    #[ignore = "waits for real timeouts: cargo test -- --ignored slow::"]
    async fn named_peer_that_closes_idle_connections_is_redialed_at_once() {
        tokio::join!(
            Box::pin(assert_redials_without_backoff(ModeChoice::Server)),
            Box::pin(assert_redials_without_backoff(ModeChoice::Client)),
        );
    }
}
