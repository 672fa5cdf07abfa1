//! Real nodes over memory and loopback: commands and the events they cause.

mod slow;

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use crate::common::settled::{Fate, Network};
use crate::common::skip;
use crate::common::{Watched, key};
use kadscope::{
    app,
    cli::{self, Task},
};
use kadscope_engine::{
    command::NodeCommand,
    demo,
    dht::{Change, Direction, Event, Failure, NodeEvent, PROTOCOL, PeerId, Phase, QueryId, Rpc, RpcKind, Warning},
    node, session,
};
use libp2p::identity::Keypair;

#[tokio::test]
async fn value_in_demo_network_is_stored_and_found() {
    let mut network = Watched::demo(60, |_| {}).await;
    let (ok, said) = network.line("put greeting hello world").await;
    let expected = "put greeting: acknowledged by 20 of 20 peers. Stored at 20 of the true 20 closest";
    assert!(ok && said.starts_with(expected), "{said}");
    let (ok, said) = network.line("get greeting").await;
    assert!(ok && said.starts_with("get greeting: hello world (found here and at "), "{said}");
    assert!(network.starts_no_query_for(Duration::from_secs(2)).await, "an idle network starts no queries");
}

#[tokio::test]
async fn classic_commands_on_isolated_node_report_missing_peers() {
    let mut node = Watched::lonely(|_| {}).await;
    let no_peers = "No peers to query. `dial` one, or start with --peer";
    let later = "will be sent as soon as a server is reachable";
    let session = [
        ("GET 123", false, format!("get 123: not found. {no_peers}")),
        ("PUT 123 123456789", false, format!("put 123: kept here only. {no_peers}. The value {later}")),
        ("GET 123", true, "get 123: 123456789 (found here)".to_owned()),
        ("PUT_PROVIDER 234", false, format!("provide 234: noted here only. {no_peers}. The announcement {later}")),
        ("GET 234", false, format!("get 234: not found. {no_peers}")),
    ];
    for (line, ok, said) in session {
        assert_eq!(node.line(line).await, (ok, said), "{line}");
    }
    let (ok, said) = node.line("GET_PROVIDERS 234").await;
    assert!(ok && said.starts_with("providers 234: this peer ("), "{said}");
}

#[tokio::test]
async fn connected_nodes_exchange_values_and_providers() {
    let (mut one, mut two) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    let (ok, said) = two.line(&format!("dial {}", one.address())).await;
    assert!(ok, "{said}");
    two.until_table(1).await;
    one.until_table(1).await;
    assert_eq!(two.line("put a b c").await, (true, "put a: acknowledged by 1 of 1 peer".to_owned()));
    assert_eq!(one.line("get a").await.1, "get a: b c (found here and at 1 peer)");
    let (ok, said) = one.line("provide film").await;
    assert!(ok && said.starts_with("provide film: told 1 peer that this node has it"), "{said}");
    let (ok, said) = two.line("providers film").await;
    assert!(ok && said.starts_with("providers film: 1 peer ("), "{said}");
}

#[tokio::test]
async fn inspecting_node_enters_no_routing_table() {
    let (mut one, mut two) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    let (ok, said) = two.line(&format!("dial {}", one.address())).await;
    assert!(ok, "{said}");
    one.until_table(1).await;

    let line = ["kadscope".to_owned(), "inspect".to_owned(), one.address().to_string()];
    let task = cli::parse(line, None).expect("is understood").task();
    let Ok(Task::Explore(app::Config { session: session::Config::Node(config), .. })) = task else { panic!("no node") };
    let mut inspector = Watched::node(config).await;
    let me = inspector.state.session.peer;
    inspector.until_table(2).await;
    assert!(!inspector.state.is_tapped(), "it gets no advice for authors of programs");

    one.until(|event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == me)).await;
    two.until(|event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == me)).await;
    for node in [&mut one, &mut two] {
        let (ok, said) = node.line("bootstrap").await;
        assert!(ok, "{said}");
        assert_eq!(node.state.buckets.entries(), 1, "each routing table contains only the other node");
        assert!(node.state.buckets.bucket_of(&me).is_none());
    }
}

/// The bootstrap peers are replaced by two nodes with the network's protocol, on loopback.
#[tokio::test]
async fn named_networks_are_joined_and_crawled() {
    for (name, protocol) in [
        ("ipfs", PROTOCOL),
        ("filecoin", "/fil/kad/testnetnet/kad/1.0.0"),
        ("calibration", "/fil/kad/calibrationnet/kad/1.0.0"),
        ("celestia", "/celestia/celestia/kad/1.0.0"),
        ("mocha", "/celestia/mocha-4/kad/1.0.0"),
        ("polkadot", "/91b171bb158e2d3848fa23a9f1c25182fb8e20313b2c1eb49219da7a70ce90c3/kad"),
        ("kusama", "/b0a8d493285c2df73290dfb7e61f870f17b41801197a149ca93654499ea3dafe/kad"),
    ] {
        let standing_in = |config: &mut node::Config| protocol.clone_into(&mut config.protocol);
        let (one, mut two) = (Watched::lonely(standing_in).await, Watched::lonely(standing_in).await);
        let (ok, said) = two.line(&format!("dial {}", one.address())).await;
        assert!(ok, "{name}: {said}");
        two.until_table(1).await;

        let line = format!("kadscope inspect --network {name} --bootstrap {}", two.address());
        let task = cli::parse(line.split(' '), None).expect("is understood").task();
        let Ok(Task::Explore(app::Config { session: session::Config::Node(config), .. })) = task else {
            panic!("no node")
        };
        assert_eq!(config.peers, [two.address()], "no other peer is dialed");
        let mut inspector = Watched::node(config).await;
        inspector.until_table(2).await;
        let (ok, said) = inspector.line("crawl").await;
        assert!(ok && said.contains("2 peers found, 2 reached"), "{name}: {said}");
    }
}

/// A key pair of each type that libp2p supports. RSA comes from a file, because libp2p cannot generate it.
fn key_pairs() -> [(&'static str, Keypair); 4] {
    let rsa = include_bytes!("../keys/rsa.pk8");
    [
        ("ed25519", Keypair::generate_ed25519()),
        ("secp256k1", Keypair::generate_secp256k1()),
        ("ecdsa", Keypair::generate_ecdsa()),
        ("rsa", Keypair::rsa_from_pkcs8(&mut rsa.to_vec()).expect("a valid RSA key")),
    ]
}

#[tokio::test]
async fn every_key_type_connects_over_tcp_and_quic() {
    for transport in ["tcp/0", "udp/0/quic-v1"] {
        for (kind, key) in key_pairs() {
            let listen = format!("/ip4/127.0.0.1/{transport}").parse().expect("a multiaddr");
            let mut other = Watched::lonely(|config| (config.identity, config.listen) = (key, vec![listen])).await;
            let mut node = Watched::lonely(|_| {}).await;
            let (ok, said) = node.line(&format!("dial {}", other.address())).await;
            assert!(ok, "{kind} by {transport}: {said}");
            node.until_table(1).await;
            other.until_table(1).await;
            assert_eq!(node.line("put a b").await, (true, "put a: acknowledged by 1 of 1 peer".to_owned()), "{kind}");
            assert!(other.line("get a").await.1.contains("found here and at 1 peer"), "{kind}");
            let (ok, said) = other.line("provide film").await;
            assert!(ok, "{kind}: {said}");
            assert!(node.line("providers film").await.1.starts_with("providers film: 1 peer ("), "{kind}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rpc_events_add_up_to_query_counts() {
    let fate = |number| if number % 10 < 3 { Fate::Dead } else { Fate::Alive };
    let mut network = Network::start(200, fate, |_| {}).await;
    let node = &mut network.node;
    for number in 0..100 {
        let key = key(&format!("key {number}"));
        let command = match number % 5 {
            0 => NodeCommand::Put { key, value: b"value".to_vec(), in_region: false },
            1 => NodeCommand::Provide { key },
            2 => NodeCommand::Get { key },
            3 => NodeCommand::Providers { key },
            _ => NodeCommand::Closest { key },
        };
        node.send_command(command).await;
    }
    let ended = |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }));
    for _ in 0..100 {
        node.until(ended).await;
    }
    let mut reported: HashMap<QueryId, [u32; 3]> = HashMap::new();
    let mut open: HashSet<(QueryId, PeerId)> = HashSet::new();
    for event in &node.events {
        let Event::Node(NodeEvent::Rpc(rpc)) = event else { continue };
        let Some(query) = rpc.query else { continue };
        let is_store = rpc.kind == RpcKind::AddProvider;
        let [started, succeeded, failed_count] = reported.entry(query).or_default();
        match rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => {
                *started += 1;
                *succeeded += u32::from(is_store); // kad counts it as successful once sent, because it has no response
                assert!(is_store || open.insert((query, rpc.peer)), "{query} asked {} twice", rpc.peer);
            }
            Phase::NotSent if !rpc.late => (*started, *succeeded) = (*started + 1, *succeeded + 1),
            Phase::Answered { .. } if !rpc.late => {
                assert!(open.remove(&(query, rpc.peer)), "{query}: response from {} without a request", rpc.peer);
                *succeeded += 1;
            }
            Phase::Failed { .. } if !rpc.late => {
                open.remove(&(query, rpc.peer));
                *failed_count += 1;
            }
            Phase::Answered { .. } | Phase::Failed { .. } | Phase::NotSent | Phase::Asked { after_dial: true } => {}
        }
    }
    let mut failures = 0;
    for event in &node.events {
        let Event::Node(NodeEvent::QueryFinished { query, asked, answered, failed, .. }) = event else { continue };
        assert_eq!(reported[query], [*asked, *answered, *failed], "query {query}");
        failures += failed;
    }
    assert!(failures > 100, "stopped nodes were queried: {failures} failures");
}

#[tokio::test(flavor = "multi_thread")]
async fn half_of_demo_lookups_discover_closer_peers() {
    let mut network = Watched::demo(200, |_| {}).await;
    let mut learned = 0;
    for number in 0..40 {
        network.line(&format!("closest \"random {number}\"")).await;
        let query = network.state.queries.iter().next().expect("the query has just ended");
        let lookup = query.lookup().expect("a query has a lookup");
        learned += usize::from(lookup.closest().any(|hop| hop.source.is_some()));
    }
    assert!(learned >= 20, "{learned} of 40 discovered one of the closest peers");
}

#[tokio::test]
async fn largest_value_is_stored_and_larger_one_refused() {
    let mut network = Watched::demo(30, |_| {}).await;
    let (mut fits, mut too_large) = (1, kadscope_engine::node::MAX_MESSAGE);
    while too_large - fits > 1 {
        let size = fits.midpoint(too_large);
        let (_, said) = network.line(&format!("put k {}", "x".repeat(size))).await;
        if said.contains("too large") { too_large = size } else { fits = size }
    }
    let (ok, said) = network.line(&format!("put k {}", "x".repeat(fits))).await;
    assert!(ok && said.contains("acknowledged by 20 of 20"), "{fits} bytes: {said}");
    let (ok, said) = network.line(&format!("put other {}", "x".repeat(fits + 100))).await;
    assert!(!ok && said.contains("peers accept at most 16384"), "{said}");
    let (ok, said) = network.line("get other").await;
    assert!(!ok && said.contains("not found"), "{said}");
}

#[tokio::test]
async fn every_bootstrap_peer_is_dialed() {
    const PEERS: usize = 1_000;
    let unused_address = |port| format!("/memory/{port}").parse().expect("a multiaddr");
    let mut node =
        Watched::lonely(|config| config.peers = (1_u64 << 50..).take(PEERS).map(unused_address).collect()).await;
    let failure = |event: &Event| match event {
        Event::Notice { warning: Warning::PeerNotReached { failure, .. } } => Some(failure.clone()),
        _ => None,
    };
    let mut failures: Vec<Failure> = node.events.iter().filter_map(failure).collect();
    while failures.len() < PEERS {
        failures.extend(failure(&node.until(|event| failure(event).is_some()).await));
    }
    assert_eq!(failures.iter().find(|failure| **failure != Failure::NoListener), None);
}

#[tokio::test]
async fn one_port_serves_ipv4_and_ipv6() {
    let both = ["/ip4/0.0.0.0", "/ip6/::"];
    for (transport, [first, second]) in
        [("tcp", both), ("tcp", [both[1], both[0]]), ("udp", both), ("udp", [both[1], both[0]])]
    {
        let Ok(free) = std::net::TcpListener::bind("[::]:0") else {
            return skip("this machine does not support IPv6");
        };
        let port = free.local_addr().expect("is bound").port();
        drop(free);
        let quic = if transport == "udp" { "/quic-v1" } else { "" };
        let at = |ip| format!("{ip}/{transport}/{port}{quic}").parse().expect("a multiaddr");
        let mut node = Watched::lonely(|config| config.listen = vec![at(first), at(second)]).await;
        let listens = |node: &Watched, ip: &str| node.state.listening.iter().any(|at| at.to_string().starts_with(ip));
        while !(listens(&node, "/ip4/127.0.0.1") && listens(&node, "/ip6/::1")) {
            node.until(|event| matches!(event, Event::Node(NodeEvent::Listening { .. }))).await;
        }
    }
}

#[tokio::test]
async fn peer_is_gone_only_after_failed_dial() {
    let mut node = Watched::lonely(|_| {}).await;
    let (ok, said) = node.line("dial /ip4/127.0.0.1/tcp/1").await;
    assert!(!ok && said.starts_with("could not connect: "), "{said}");
    let (ok, said) = node.line("dial /memory/1125899906842624").await;
    assert!(!ok, "{said}");
    let peer = libp2p::PeerId::random();
    let (ok, _) = node.line(&format!("add {peer} /ip4/127.0.0.1/tcp/1")).await;
    assert!(ok);
    assert_eq!(node.state.peers.get(&peer).map(|peer| peer.status.word()), Some("known"));
    let (ok, said) = node.line("get nothing").await;
    assert!(!ok && said.contains("No response from 1 peer: 1 failed"), "{said}");
    assert_eq!(node.state.peers.get(&peer).map(|peer| peer.status.word()), Some("gone"));
}

#[tokio::test]
async fn peer_that_becomes_client_leaves_routing_table() {
    let (mut one, mut two) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    two.line(&format!("dial {}", one.address())).await;
    two.until_table(1).await;
    one.line("mode client").await;
    let leaver = one.state.session.peer;
    two.until(|event| {
        matches!(
            event,
            Event::Node(NodeEvent::RoutingChanged(what))
                if what.peer == leaver && what.change == Change::Removed
        )
    })
    .await;
}

#[tokio::test]
async fn inbound_requests_are_reported_with_peer_and_key() {
    let (mut one, mut two) = (Watched::lonely(|_| {}).await, Watched::lonely(|_| {}).await);
    two.line(&format!("dial {}", one.address())).await;
    two.until_table(1).await;
    two.line("put a b").await;
    let asker = two.state.session.peer;
    one.until(|event| {
        let Event::Node(NodeEvent::Rpc(rpc)) = event else { return false };
        (rpc.direction, rpc.kind, rpc.peer) == (Direction::In, RpcKind::PutValue, asker) && rpc.key == Some(key("a"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn value_too_large_to_fetch_is_reported() {
    let mut network = Watched::demo(60, |_| {}).await;
    for (size, fetched) in [(9_000, true), (16_000, false)] {
        let (ok, said) = network.line(&format!("put size{size} {}", "x".repeat(size))).await;
        assert!(ok && said.contains("acknowledged by 20 of 20"), "{said}");
        let reported = network.until(|event| matches!(event, Event::ReadBack { .. })).await;
        let Event::ReadBack { holders, .. } = reported else { panic!("only ReadBack events match: {reported:?}") };
        assert_eq!(holders > 0, fetched, "{size} bytes: {holders} returned it");
        let said = network.state.notices.last().expect("the check adds a notice").what.said();
        assert_eq!(said.contains("up to 16 KiB"), !fetched, "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstrap_reports_final_routing_table_size() {
    let mut network = Network::start(50, |_| Fate::Alive, |_| {}).await;
    let said = network.node.line("bootstrap").await.1;
    let counted = network.node.state.buckets.entries();
    let table = |event: &Event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }));
    let _ = tokio::time::timeout(Duration::from_secs(2), network.node.until(table)).await; // for late changes
    assert_eq!(network.node.state.buckets.entries(), counted, "{said}");
    assert!(said.contains(&format!("{counted} peers in the routing table")), "{said}");
}

#[tokio::test]
async fn queued_bootstraps_run_once_each() {
    let mut network = Watched::demo(40, |_| {}).await;
    network.line("pause").await;
    network.type_line("bootstrap").await;
    network.type_line("bootstrap").await;
    network.type_line("resume").await;
    for _ in 0..2 {
        network.until(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
    }
    assert!(network.starts_no_query_for(Duration::from_secs(2)).await);
    assert_eq!(network.state.queries.iter().count(), 2);
}
