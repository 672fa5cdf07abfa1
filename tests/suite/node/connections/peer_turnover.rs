//! Tests that the routing table keeps up with peers that leave permanently or change their address.

use std::collections::BTreeSet;

use kadscope_engine::{
    dht::{Change, ChangeCause, NodeEvent, PeerId, strip_peer_id},
    event::Event,
};
use libp2p::identity::Keypair;

use crate::common::{NodeHarness, identity::new_identity, is_linux, reserve_port};

/// The number of nodes per deployment. With 20 slots per bucket, the dead nodes of four deployments would fill the
/// first bucket. Only the slow test runs that many.
const CLUSTER_SIZE: usize = 12;

#[tokio::test(flavor = "multi_thread")]
async fn lookups_find_all_peers_after_three_deployments() {
    assert_lookups_follow_deployments(3).await;
}

async fn assert_lookups_follow_deployments(deployment_count: usize) {
    let mut node = NodeHarness::start().await;
    for deployment in 1..=deployment_count {
        let mut cluster = Vec::new();
        for _ in 0..CLUSTER_SIZE {
            let mut member = NodeHarness::start().await;
            // A paused member responds, but does not bootstrap. On a busy machine, that would make dials time out.
            member.run_ok("pause").await;
            member.dial(&node).await;
            cluster.push(member);
        }

        let peers: BTreeSet<PeerId> = cluster.iter().map(|member| member.state.session.peer).collect();
        node.wait_until(|node| node.routing_table() == peers).await;

        let output = node.run_ok(&format!("closest deployment{deployment}")).await;
        let query = node.state.queries.iter().find(|query| query.is_from_command()).expect("the query has run");
        let found: BTreeSet<_> = query.outcome.closest.iter().copied().collect();
        assert_eq!(found, peers, "deployment {deployment}: {output}");

        // A member that says goodbye would be removed as having left, not as stopped.
        for member in cluster {
            member.crash();
        }
    }

    let removals = node.events.iter().filter(|event| is_removal_of_stopped_peer(event)).count();
    assert!(removals >= (deployment_count - 2) * CLUSTER_SIZE, "only {removals} peers were reported as stopped");
}

fn is_removal_of_stopped_peer(event: &Event) -> bool {
    let Event::Node(NodeEvent::RoutingChanged(routing)) = event else { return false };
    routing.change == Change::Removed && routing.cause == Some(ChangeCause::Stopped)
}

/// Starts a node on a new port, stores a value that only this node holds, and introduces the node to `neighbor`.
async fn start_with_value(identity: &Keypair, port: u16, neighbor: &mut NodeHarness) -> NodeHarness {
    let mut node = NodeHarness::start_isolated(|config| {
        config.identity = identity.clone();
        config.listen = vec![format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("a valid multiaddr")];
        config.policy.runs_upkeep = false;
    })
    .await;
    let (_, output) = node.run("put film found").await;
    assert!(output.contains("kept here only"), "{output}");

    node.dial(neighbor).await;
    let peer_id = node.state.session.peer;
    let listen_address = strip_peer_id(node.address());
    // An earlier node with this identity may have been identified more than once, so the address must match too.
    let reports_address = |event: &Event| {
        let Event::Node(NodeEvent::Identified { peer, addresses, .. }) = event else { return false };
        *peer == peer_id && addresses.iter().any(|address| strip_peer_id(address.clone()) == listen_address)
    };
    neighbor.wait_for_event(reports_address).await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_reach_peer_after_its_address_changes() {
    for command in ["crawl", "get film", "ping"] {
        let identity = new_identity();
        let mut neighbor = NodeHarness::start().await;
        let (_old_reservation, old_port) = reserve_port();
        let node = start_with_value(&identity, old_port, &mut neighbor).await;
        // The old port is in use now, so the system cannot choose it again.
        let (_new_reservation, new_port) = reserve_port();
        let moved_peer = node.state.session.peer;
        let old_address = node.address();

        let mut client = NodeHarness::start_isolated(|config| config.peers = vec![neighbor.address()]).await;
        client.run_ok(&format!("dial {old_address}")).await;
        client.wait_for_table_size(2).await;

        node.crash();
        client
            .wait_for_event(
                |event| matches!(event, Event::Node(NodeEvent::DialFailed { peer, .. }) if *peer == moved_peer),
            )
            .await;

        let node = start_with_value(&identity, new_port, &mut neighbor).await;
        assert_ne!(node.address(), old_address);

        if command == "ping" {
            // A ping does not query other peers, so a lookup has to find the new address first.
            client.run_ok("closest film").await;
            client.run_ok(&format!("ping {moved_peer}")).await;
        } else {
            let output = client.run_ok(command).await;
            let was_found = output.contains("2 reached") || output.starts_with("get film: found (found at 1 peer");
            assert!(was_found, "{command}: {output}");
        }
    }
}

#[tokio::test]
async fn dial_succeeds_when_another_program_shares_listen_port() {
    if !is_linux("several loopback addresses") {
        return;
    }
    let peer = NodeHarness::start().await;
    let mut node = NodeHarness::start().await;

    // The address has the form /ip4/127.0.0.1/tcp/PORT/p2p/ID.
    let address = node.address().to_string();
    let port: u16 =
        address.split('/').nth(4).and_then(|port| port.parse().ok()).expect("the node should listen on TCP");
    let _other_program =
        std::net::TcpListener::bind(("127.0.0.2", port)).expect("the port should be free on 127.0.0.2");

    node.dial(&peer).await;
}

mod slow {
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "starts 84 nodes: cargo test -- --ignored slow::"]
    async fn lookups_find_all_peers_after_seven_deployments() {
        super::assert_lookups_follow_deployments(7).await;
    }
}
