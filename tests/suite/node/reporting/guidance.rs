//! Tests that results and errors explain situations that are easy to misread.

use kadscope_engine::{
    dht::PeerId,
    event::{Event, Warning},
    state::{Notice, notices::NoticeKind},
};
use socket2::Socket;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};

use crate::common::{
    NodeHarness, bind_refusing_port,
    scripted::{ScriptedPeer, ScriptedResponse, encode_message},
};

/// Starts a node whose automatic dial to `peer` hangs in the handshake, and types `dial PEER`. Returns the node and the
/// accepted connection, once the command is waiting.
async fn dial_during_automatic_dial(peer: PeerId) -> (NodeHarness, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let port = listener.local_addr().expect("the listener has an address").port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}/p2p/{peer}").parse().expect("the address is valid");
    let mut node = NodeHarness::start_isolated(|config| config.peers = vec![address]).await;
    let (connection, _) = listener.accept().await.expect("the node dials its bootstrap peer");
    node.submit(&format!("dial {peer}")).await;
    node.wait_for_event(|event| matches!(event, Event::Command { .. })).await;
    (node, connection)
}

async fn wait_for_command_result(node: &mut NodeHarness) -> String {
    match node.wait_for_event(|event| matches!(event, Event::CommandFinished { .. })).await {
        Event::CommandFinished { answer, .. } => answer.text.into(),
        other => unreachable!("{other:?} does not finish a command"),
    }
}

#[tokio::test]
async fn dial_reports_the_success_of_a_dial_in_progress() {
    let server = NodeHarness::start().await;
    let (mut node, mut inbound) = dial_during_automatic_dial(server.state.session.peer).await;

    // Let the handshake proceed by forwarding the stalled connection to the real server.
    let listening = server.state.listen_addresses[0].to_string();
    let port: u16 =
        listening.rsplit('/').next().and_then(|port| port.parse().ok()).expect("the address ends in a port");
    let mut outbound = TcpStream::connect(("127.0.0.1", port)).await.expect("the server listens");
    tokio::spawn(async move { copy_bidirectional(&mut inbound, &mut outbound).await });

    let result = wait_for_command_result(&mut node).await;
    assert!(result.starts_with("connected to "), "{result}");
}

#[tokio::test]
async fn dial_reports_the_failure_of_a_dial_in_progress() {
    let (mut node, connection) = dial_during_automatic_dial(PeerId::random()).await;
    drop(connection);
    let result = wait_for_command_result(&mut node).await;
    assert!(result.starts_with("could not connect: "), "{result}");
    assert!(!result.contains("being dialed"), "{result}");
}

#[tokio::test]
async fn providers_suggests_the_hash_form_among_go_and_javascript_peers() {
    for (agent, expects_hint) in [("kubo/0.40.0/", true), ("js-libp2p/3.3.0", true), ("rust-libp2p/0.47.0", false)] {
        let peer =
            ScriptedPeer::start_with_agent(agent, |kind, _| ScriptedResponse::Bytes(encode_message(kind, &[]))).await;
        let mut node = NodeHarness::start_in_memory(|_| {}).await;
        node.assert_succeeds(&format!("dial {}", peer.address), "connected to").await;
        node.wait_for_table_size(1).await;
        node.wait_for_state(|state| state.peers.server_count() == 1).await;

        let (_, result) = node.run("providers 'meet me here'").await;
        assert!(result.contains(": none known. "), "{agent}: {result}");
        assert_eq!(result.contains(r#"try `providers hash:"meet me here"`"#), expects_hint, "{agent}: {result}");

        let (_, result) = node.run(r#"providers hash:"meet me here""#).await;
        assert!(!result.contains("try `providers"), "{agent}: {result}");
    }
}

#[tokio::test]
async fn get_explains_an_empty_value() {
    let mut node = NodeHarness::start().await;
    node.run(r#"put price """#).await;
    node.assert_succeeds("get price", "get price: 0x (empty value").await;
}

/// Starts a node with two bootstrap addresses that refuse connections, and waits until it has reported both.
async fn start_with_dead_bootstrap_peers(
    address_suffix: impl Fn() -> String,
) -> (NodeHarness, [(Option<Socket>, u16); 2]) {
    let sockets = [bind_refusing_port(), bind_refusing_port()];
    let addresses = sockets.iter().map(|(_, port)| format!("/ip4/127.0.0.1/tcp/{port}{}", address_suffix()));
    let peers = addresses.map(|address| address.parse().expect("the address is valid")).collect();

    let mut node = NodeHarness::start_isolated(|config| config.peers = peers).await;
    let is_failure = |notice: &&Notice| matches!(notice.kind, NoticeKind::Warning(Warning::PeerNotReached { .. }));
    node.wait_for_state(|state| state.notices.newest_first().filter(is_failure).count() >= 2).await;
    (node, sockets)
}

#[tokio::test]
async fn result_explains_how_to_join_if_no_bootstrap_peer_responds() {
    let advice = "bootstrap peer responded. To join through any other running peer, `dial` its address";

    // A bootstrap peer whose ID is known is in the routing table, so queries send it a request.
    let (mut node, _sockets) = start_with_dead_bootstrap_peers(|| format!("/p2p/{}", PeerId::random())).await;
    node.assert_fails("get greeting", advice).await;

    let (mut node, _sockets) = start_with_dead_bootstrap_peers(String::new).await;
    node.assert_fails("get greeting", advice).await;

    let server = NodeHarness::start().await;
    node.dial(&server).await;
    node.wait_for_table_size(1).await;
    node.assert_succeeds("closest greeting", "1 found").await;
}

#[tokio::test]
async fn external_address_is_the_one_to_share() {
    let external: libp2p::Multiaddr = "/dns/dht.example/tcp/4001".parse().expect("valid multiaddr");
    let node = NodeHarness::start_isolated(|config| config.external = vec![external.clone()]).await;
    assert_eq!(node.state.address_to_share(), Some(&external));
}
