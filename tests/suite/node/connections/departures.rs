//! Tests what the peers of a node see when it quits, becomes a client, or restarts.

use std::{
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpStream},
    thread,
    time::Duration,
};

use kadscope::report::{self, SessionView};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{Change, Multiaddr, NodeEvent},
    event::Event,
    node::Config,
    state::{DemoNetwork, Peer, State},
};
use libp2p::multiaddr::Protocol;

use crate::{
    common::{NodeHarness, assertions::assert_contains, identity::new_identity, is_linux, reserve_port},
    node::reporting::reasons::spawn_tcp_server,
};

/// Starts a node that joins through `observer`, and waits until that has identified it as a server.
async fn join(observer: &mut NodeHarness, configure: impl FnOnce(&mut Config)) -> NodeHarness {
    let node = NodeHarness::join(&[observer], configure).await;
    observer.wait_for_state(|state| state.peers.server_count() == 1 && state.buckets.entry_count() == 1).await;
    node
}

fn list_changes(node: &NodeHarness) -> String {
    let demo = DemoNetwork::default();
    let view = SessionView { state: &node.state, demo: &demo, now: node.now(), history_start: None };
    report::list(&Listing::Changes(ChangeFilter::default()), view).expect("the changes can always be listed")
}

#[tokio::test]
async fn node_that_quits_has_left_until_it_returns() {
    let identity = new_identity();
    let peer = identity.public().to_peer_id();
    let has_left = |state: &State| state.peers.get(&peer).is_some_and(Peer::has_left);
    let mut observer = NodeHarness::start().await;
    join(&mut observer, |config| config.identity = identity.clone()).await.stop().await;

    observer.wait_for_state(|state| has_left(state) && state.buckets.entry_count() == 0).await;
    assert_contains(&observer.state.notices.last().expect("a notice").kind.text(), " left");
    assert!(observer.state.peers.get(&peer).is_some_and(|peer| peer.lost_at.is_some()));
    observer.assert_fails("put a b", "kept here only. No peers to query: the only known server has left").await;

    let _node = join(&mut observer, |config| config.identity = identity).await;
    assert!(!has_left(&observer.state));
    assert_contains(&list_changes(&observer), "removed: left");
    let mut notices = observer.state.notices.newest_first().map(|notice| notice.kind.text());
    let notice = notices.find(|text| text.contains("is back")).expect("the return should be reported");
    assert!(!notice.contains(" at "), "{notice}");
}

/// Two nodes that discover each other through mDNS usually have two connections.
#[tokio::test]
async fn goodbye_counts_if_it_arrives_on_two_connections() {
    let mut observer = NodeHarness::start().await;
    let node = join(&mut observer, |_| {}).await;
    let peer = node.state.session.peer;
    node.stop().await;
    observer.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;

    let mut state = State::new(observer.state.session.clone());
    for event in &observer.events {
        state.apply(event, observer.now());
        if matches!(event, Event::Node(NodeEvent::Identified { .. })) {
            state.apply(event, observer.now());
        }
    }
    assert!(state.peers.get(&peer).is_some_and(Peer::has_left));
}

/// Starts a proxy that holds back what its clients send until they pause or close, and returns its port.
fn spawn_batching_proxy(target_port: u16) -> u16 {
    const MIN_PAUSE: Duration = Duration::from_millis(50);

    spawn_tcp_server(move |client| {
        let target = TcpStream::connect(("127.0.0.1", target_port)).expect("the target should be listening");
        client.set_read_timeout(Some(MIN_PAUSE)).expect("failed to set a timeout");
        thread::scope(|scope| {
            scope.spawn(|| io::copy(&mut &target, &mut &client));
            loop {
                let mut batch = Vec::new();
                let is_paused = (&client).read_to_end(&mut batch).is_err_and(|error| is_timeout(&error));
                if (&target).write_all(&batch).is_err() || !is_paused {
                    break;
                }
            }
            let _ = target.shutdown(Shutdown::Both);
        });
    })
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut)
}

/// A busy peer, or one on Wi-Fi, reads at once what was sent some milliseconds apart.
#[tokio::test]
async fn goodbye_reaches_a_peer_that_reads_in_batches() {
    let mut observer = NodeHarness::start().await;
    let Some(Protocol::Tcp(port)) = observer.address().iter().nth(1) else { panic!("the node should use TCP") };
    let mut node = NodeHarness::start().await;
    let peer = node.state.session.peer;
    node.run_ok(&format!("dial 127.0.0.1:{}", spawn_batching_proxy(port))).await;
    observer.wait_for_state(|state| state.peers.server_count() == 1).await;

    node.stop().await;
    observer.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
    assert!(observer.state.peers.get(&peer).is_some_and(Peer::has_left), "{}", observer.last_events());
}

#[tokio::test]
async fn server_that_becomes_a_client_stays_out_of_the_table() {
    let mut observer = NodeHarness::start().await;
    let mut node = join(&mut observer, |_| {}).await;
    node.run_ok("mode client").await;
    observer.wait_for_state(|state| state.peers.client_count() == 1).await;

    observer.assert_fails("get a", "is a client").await;
    let last_change = observer.state.routing_changes.newest_first(observer.now(), None).next();
    assert_eq!(last_change.map(|(_, change)| change.change), Some(Change::Removed));
    assert_contains(&list_changes(&observer), "removed: no longer speaks this protocol");
}

#[tokio::test]
async fn node_with_a_fixed_port_is_redialed_after_its_restart() {
    let (_reservation, port) = reserve_port();
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("a multiaddr");
    let identity = new_identity();
    let configure = |config: &mut Config| {
        config.identity = identity.clone();
        config.listen = vec![address.clone()];
    };
    let mut observer = NodeHarness::start().await;
    join(&mut observer, configure).await.stop().await;
    observer.wait_for_state(|state| state.peers.connected_count() == 0).await;

    let _node = NodeHarness::start_isolated(configure).await;
    observer.wait_for_state(|state| state.peers.connected_count() == 1).await;
}

#[tokio::test]
async fn dial_to_a_closed_quic_port_is_refused() {
    if !is_linux("reliable reports of closed UDP ports") {
        return;
    }
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a free port");
    // A connected socket keeps its port, but does not receive from anyone else.
    socket.connect("127.0.0.1:9").expect("connecting sends nothing");
    let port = socket.local_addr().expect("a bound socket").port();
    let peer = new_identity().public().to_peer_id();

    let mut node = NodeHarness::start().await;
    node.assert_fails(&format!("dial /ip4/127.0.0.1/udp/{port}/quic-v1/p2p/{peer}"), "refused").await;
}

#[tokio::test]
async fn link_local_address_is_not_dialed() {
    let mut node = NodeHarness::start().await;
    node.assert_fails("dial /ip6/fe80::1/udp/4001/quic-v1", "link-local").await;
}

#[tokio::test]
async fn provider_that_has_left_is_marked() {
    let mut observer = NodeHarness::start().await;
    let mut provider = join(&mut observer, |_| {}).await;
    let peer = provider.state.session.peer;
    provider.wait_for_state(|state| state.buckets.entry_count() == 1).await;
    provider.run_ok("provide film").await;
    provider.stop().await;
    observer.wait_for_state(|state| state.peers.get(&peer).is_some_and(Peer::has_left)).await;

    observer.assert_succeeds("providers film", " [left])").await;
}

#[tokio::test]
async fn name_reaches_peers_but_not_the_census() {
    let mut observer = NodeHarness::start().await;
    let mut named = join(&mut observer, |config| config.name = Some("alice".to_owned())).await;
    named.wait_for_state(|state| state.peers.server_count() == 1).await;
    assert_eq!(named.state.name.as_deref(), Some("alice"));
    assert_eq!(observer.state.peers.iter().find_map(|peer| peer.name.as_deref()), Some("alice"));
    assert_eq!(named.state.peers.iter().find_map(|peer| peer.name.as_deref()), None);

    observer.run_ok("crawl").await;
    let view =
        SessionView { state: &observer.state, demo: &DemoNetwork::default(), now: observer.now(), history_start: None };
    let census = report::list(&Listing::Census { key: None }, view).expect("there should be a census");
    assert!(census.contains("kadscope"), "{census}");
    assert!(!census.contains("alice"), "{census}");
}

#[tokio::test]
async fn table_is_current_at_the_result_of_dial_and_forget() {
    let other = NodeHarness::start().await;
    let mut node = NodeHarness::start().await;
    for (command, entries) in [("dial", 1), ("forget", 0), ("dial", 1)] {
        node.run_ok(&format!("{command} {}", other.address())).await;
        assert_eq!(node.state.buckets.entry_count(), entries, "after {command}");
    }
}

#[tokio::test]
async fn put_does_not_advise_adding_a_crashed_server() {
    let mut observer = NodeHarness::start().await;
    let crashed = join(&mut observer, |_| {}).await;
    let peer = crashed.state.session.peer;
    crashed.crash();
    observer.wait_for_state(|state| state.peers.connected_count() == 0).await;
    observer.run_err("get a").await;
    observer.run_ok(&format!("forget {peer}")).await;
    observer.assert_fails("put a b", "the only known server is unreachable. Start another node").await;
}
