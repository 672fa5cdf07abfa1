//! Networks whose peers come and go for good: the routing table follows them.

use std::collections::BTreeSet;

use kadscope_engine::dht::{Change, ChangeCause, Event, NodeEvent, PeerId};
use libp2p::identity::Keypair;

use crate::common::Watched;

/// Nodes of a cluster: in a table of buckets with 20 places, the dead ones of four deployments fill the first bucket.
const CLUSTER: usize = 12;

#[tokio::test(flavor = "multi_thread")]
async fn lookups_find_all_peers_after_seven_redeployments() {
    let mut node = Watched::lonely(|_| {}).await;
    for deployment in 1..=7 {
        let mut cluster = Vec::new();
        for _ in 0..CLUSTER {
            let address = node.address();
            cluster.push(Watched::lonely(|config| config.peers = vec![address]).await);
        }
        let peers: BTreeSet<PeerId> = cluster.iter().map(|member| member.state.session.peer).collect();
        while node.table() != peers {
            node.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
        }
        let (ok, said) = node.line(&format!("closest deployment{deployment}")).await;
        assert!(ok, "deployment {deployment}: {said}");
        let query = node.state.queries.iter().find(|query| query.is_commanded()).expect("it ran");
        assert_eq!(query.outcome.closest.iter().copied().collect::<BTreeSet<_>>(), peers, "{deployment}: {said}");
    }
    let removed = |event: &&Event| match event {
        Event::Node(NodeEvent::RoutingChanged(what)) => {
            (what.change, what.cause) == (Change::Removed, Some(ChangeCause::Stopped))
        }
        _ => false,
    };
    assert!(node.events.iter().filter(removed).count() >= 5 * CLUSTER, "`changes` says why they left");
}

/// Starts a node with this identity on a new port. It has a value that no other peer has, and is known to a neighbor.
async fn start_with_value(identity: &Keypair, neighbor: &mut Watched) -> Watched {
    let mut node = Watched::lonely(|config| {
        config.identity = identity.clone();
        config.policy.retries_unsent = false;
    })
    .await;
    let (_, said) = node.line("put film found").await;
    assert!(said.contains("kept here only"), "{said}");
    let (ok, said) = node.line(&format!("dial {}", neighbor.address())).await;
    assert!(ok, "{said}");
    let me = node.state.session.peer;
    neighbor.until(|event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == me)).await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_moved_is_found_by_every_command() {
    for command in ["crawl", "get film", "ping"] {
        let (identity, mut neighbor) = (Keypair::generate_ed25519(), Watched::lonely(|_| {}).await);
        let node = start_with_value(&identity, &mut neighbor).await;
        let (moving, old) = (node.state.session.peer, node.address());
        let mut client = Watched::lonely(|config| config.peers = vec![neighbor.address()]).await;
        let (ok, said) = client.line(&format!("dial {old}")).await;
        assert!(ok, "{said}");
        client.until_table(2).await;
        drop(node);
        client.until(|event| matches!(event, Event::Node(NodeEvent::DialFailed { peer, .. }) if *peer == moving)).await;

        let node = start_with_value(&identity, &mut neighbor).await;
        assert_ne!(node.address(), old);
        if command == "ping" {
            let (ok, said) = client.line("closest film").await; // ping itself asks no other peer
            assert!(ok, "{said}");
            let (ok, said) = client.line(&format!("ping {moving}")).await;
            assert!(ok, "{said}");
            continue;
        }
        let (ok, said) = client.line(command).await;
        assert!(ok, "{command}: {said}");
        assert!(
            said.contains("2 reached") || said.starts_with("get film: found (found at 1 peer"),
            "{command}: {said}"
        );
    }
}

#[cfg(target_os = "linux")] // other systems have only one loopback address
#[tokio::test]
async fn port_that_another_program_shares_does_not_prevent_dials() {
    let (peer, mut node) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    let address = node.address().to_string(); // /ip4/127.0.0.1/tcp/PORT/p2p/ID
    let port: u16 = address.split('/').nth(4).and_then(|port| port.parse().ok()).expect("it listens on TCP");
    let _other = std::net::TcpListener::bind(("127.0.0.2", port)).expect("is free");
    let (ok, said) = node.line(&format!("dial {}", peer.address())).await;
    assert!(ok, "{said}");
}
