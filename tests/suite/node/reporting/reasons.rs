//! Tests that failures and refusals are reported with their actual cause, in readable sentences.

use std::{
    io::{Read as _, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

use kadscope_engine::{
    dht::{Failure, Multiaddr, PeerId, Way},
    event::{self, Event, Verdict, Warning, verdict::OutcomeCode},
    node,
};
use libp2p::multiaddr::Protocol;

use crate::common::{
    NodeHarness, UNUSED_MEMORY_ADDRESS,
    assertions::{assert_facts, assert_not_contains},
    bind_refusing_port, default_node_config,
    identity::new_identity,
    scripted::{
        FIND_NODE, GET_VALUE, KEY_FIELD, PUT_VALUE, RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field,
        encode_message, encode_record,
    },
    static_network::{NodeCondition, StaticNetwork},
};

/// The number of well-behaved peers next to the scripted one.
const HONEST_PEERS: usize = 3;
/// A peer ID that belongs to no running node.
pub(crate) const OFFLINE_PEER: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

/// Starts a TCP server on loopback and returns its port.
///
/// The server handles any number of connections, because a node of another test may still dial a port that it has used
/// before.
pub(crate) fn spawn_tcp_server(handler: impl Fn(TcpStream) + Send + Sync + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = listener.local_addr().expect("the socket is bound").port();
    thread::spawn(move || {
        thread::scope(|scope| {
            for stream in listener.incoming().flatten() {
                scope.spawn(|| handler(stream));
            }
        });
    });
    port
}

/// Starts a node on loopback with these entries in its routing table.
///
/// Adding a new peer with `add` would make kad bootstrap half a second later. That bootstrap dials the peer, and
/// removes the addresses that fail.
pub(crate) async fn start_node_with_table(entries: Vec<(PeerId, Multiaddr)>) -> NodeHarness {
    let mut config = default_node_config();
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("valid multiaddr")];
    config.initial_table = Some(entries);
    NodeHarness::start_node(config).await
}

/// Runs a command that finishes without starting a query, and returns its result.
async fn run_without_query(node: &mut NodeHarness, line: &str) -> event::CommandReply {
    node.submit(line).await;
    let event = node.wait_for_event(|event| matches!(event, Event::CommandFinished { .. })).await;
    let Event::CommandFinished { answer, .. } = event else { unreachable!() };
    answer
}

/// Dials an address that must be unreachable. Returns the failure and the message shown for it.
pub(crate) async fn failing_dial(node: &mut NodeHarness, address: &str) -> (Failure, String) {
    let result = run_without_query(node, &format!("dial {address}")).await;
    (result.failure.unwrap_or_else(|| panic!("the dial to {address} should fail: {}", result.text)), result.text.into())
}

async fn assert_refused(node: &mut NodeHarness, line: &str, expected: &str) {
    let result = run_without_query(node, line).await;
    assert_eq!(result.code, OutcomeCode::Refused, "{}", result.text);
    assert_eq!(result.text, expected);
}

/// Returns whether a message is free of `Debug` output, line breaks and error internals.
fn is_readable(message: &str) -> bool {
    const FORBIDDEN: [&str; 10] = ["Error", "Some(", "None", "{", "}", "os error", "\u{fffd}", "::", "\n", "\r"];

    // IPv6 addresses legitimately contain `::`.
    let message = message.replace("/ip6/::1", "").replace("fe80::1", "");
    !FORBIDDEN.iter().any(|fragment| message.contains(fragment))
}

/// Discards input until the other side closes the connection.
pub(crate) fn drain(mut stream: TcpStream) {
    while matches!(stream.read(&mut [0; 64]), Ok(1..)) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn reasons_of_failed_dials_match_snapshots() {
    let mut node = NodeHarness::start().await;
    let no_transport = |way| Failure::NoTransport(vec![way]);

    let (_socket, refused) = bind_refusing_port();
    let closing = spawn_tcp_server(drop);
    let garbage = spawn_tcp_server(|mut stream| {
        let _ = stream.write_all(b"\x07/hello\nHTTP/1.1 400 Bad Request\r\n\r\n");
        drain(stream);
    });
    let http = spawn_tcp_server(|mut stream| {
        let _ = stream.read(&mut [0; 64]);
        let _ = stream.write_all(format!("HTTP/1.0 400 Bad Request\r\n\r\n{}", "x".repeat(400)).as_bytes());
    });
    let no_security = spawn_tcp_server(|mut stream| {
        let _ = stream.write_all(b"\x13/multistream/1.0.0\n");
        let _ = stream.read(&mut [0; 64]);
        // In multistream-select, "na" rejects the proposed protocol. The node proposes Noise, then TLS.
        let _ = stream.write_all(b"\x03na\n\x03na\n");
        drain(stream);
    });

    let local_id = node.state.session.peer;
    let own_address = node.address();
    let own_transport_address = own_address.to_string().replace(&format!("/p2p/{local_id}"), "");

    let mut messages = Vec::new();
    for (address, expected) in [
        (format!("/ip4/127.0.0.1/tcp/{refused}"), Failure::Refused),
        (format!("/dns4/localhost/tcp/{refused}"), Failure::Refused),
        (format!("/ip4/127.0.0.1/tcp/{closing}"), Failure::ClosedThere),
        (format!("/ip4/127.0.0.1/tcp/{garbage}"), Failure::NotLibp2p),
        (format!("/ip4/127.0.0.1/tcp/{http}"), Failure::NotLibp2p),
        (format!("/ip4/127.0.0.1/tcp/{no_security}"), Failure::NoNoise),
        (UNUSED_MEMORY_ADDRESS.to_owned(), Failure::NoListener),
        ("/ip4/127.0.0.1".to_owned(), no_transport(Way::NoPort)),
        ("/ip4/127.0.0.1/tcp/0".to_owned(), no_transport(Way::NoPort)),
        ("/ip4/0.0.0.0/tcp/4001".to_owned(), no_transport(Way::NoPlace)),
        (format!("/ip4/127.0.0.1/tcp/{refused}/ws"), Failure::Refused),
        (format!("/dns4/localhost/tcp/{refused}/tls/ws"), Failure::Refused),
        (format!("/ip4/127.0.0.1/tcp/{garbage}/ws"), Failure::NotLibp2p),
        (
            format!("/dns4/localhost/tcp/{http}/wss"),
            Failure::Other("the TLS handshake failed: received corrupt message of type InvalidContentType".to_owned()),
        ),
        (format!("/ip4/127.0.0.1/tcp/1/p2p/{OFFLINE_PEER}/p2p-circuit"), no_transport(Way::Relay)),
        (format!("/ip4/127.0.0.1/tcp/1/p2p/{OFFLINE_PEER}/p2p-circuit/p2p/{OFFLINE_PEER}"), no_transport(Way::Relay)),
        ("/ip4/127.0.0.1/udp/1/quic-v1/webtransport".to_owned(), no_transport(Way::WebTransport)),
        ("/ip4/127.0.0.1/udp/1/webrtc-direct".to_owned(), no_transport(Way::WebRtc)),
        ("/ip4/127.0.0.1/udp/1/quic".to_owned(), no_transport(Way::OldQuic)),
        ("/ip4/127.0.0.1/udp/1".to_owned(), no_transport(Way::Udp)),
        ("/ip4/127.0.0.1/tcp/80/http".to_owned(), no_transport(Way::Http)),
        ("/ip4/127.0.0.1/sctp/5".to_owned(), no_transport(Way::Other)),
        ("/ip4/127.0.0.1/tcp/4002/noise".to_owned(), no_transport(Way::Extra)),
        (format!("/ip4/127.0.0.1/tcp/{refused}/"), Failure::Refused),
        (
            "/onion3/vww6ybal4bd7szmgncyruucpgfkqahzddi37ktceo3ah7ngmcopnpyyd:1234".to_owned(),
            no_transport(Way::Overlay),
        ),
        ("/ip6/fe80::1/tcp/4001".to_owned(), Failure::LinkLocal),
        ("/ip6zone/lo/ip6/fe80::1/tcp/4001".to_owned(), Failure::LinkLocal),
        (OFFLINE_PEER.to_owned(), Failure::NoAddress),
        (own_address.to_string(), Failure::Ourselves),
        (own_transport_address.clone(), Failure::Ourselves),
        (own_transport_address.replace("/ip4/127.0.0.1", "/dns4/localhost"), Failure::Twin),
        (local_id.to_string(), Failure::Ourselves),
        (format!("/ip4/127.0.0.1/tcp/{refused}/p2p/{local_id}"), Failure::Twin),
    ] {
        let (failure, message) = failing_dial(&mut node, &address).await;
        assert_eq!(failure, expected, "{address}: {message}");
        assert!(is_readable(&message), "{address}: {message}");
        messages.push(message);
    }

    messages.dedup();
    insta::assert_snapshot!("dials", messages.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn unsupported_transports_of_peer_are_all_listed() {
    let peer = OFFLINE_PEER.parse().expect("valid peer ID");
    let webrtc_address = "/ip4/127.0.0.1/udp/1/webrtc-direct".parse().expect("valid multiaddr");
    let mut node = start_node_with_table(vec![(peer, webrtc_address)]).await;
    node.run(&format!("add {OFFLINE_PEER} /ip4/127.0.0.1/tcp/1/p2p/{OFFLINE_PEER}/p2p-circuit")).await;

    let (failure, output) = failing_dial(&mut node, OFFLINE_PEER).await;
    assert_eq!(failure, Failure::NoTransport(vec![Way::Relay, Way::WebRtc]));
    let expected = "could not connect: must be dialed through a relay or over WebRTC, which this node does not use. \
                    A lookup found no other address. Only `ping`, `ask`, `table` and `copies --providers` dial \
                    through a relay";
    assert_eq!(output, expected);

    let (_socket, refused) = bind_refusing_port();
    node.run(&format!("add {OFFLINE_PEER} /ip4/127.0.0.1/tcp/{refused}")).await;
    let (failure, _) = failing_dial(&mut node, OFFLINE_PEER).await;
    assert_eq!(failure, Failure::Refused, "a refused connection takes precedence over a missing transport");
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_node_does_not_dial_ip_addresses() {
    let mut demo = NodeHarness::demo(2, |_| {}).await;
    let (failure, output) = failing_dial(&mut demo, "/ip4/127.0.0.1/tcp/4001").await;
    assert_eq!(failure, Failure::NoTransport(vec![Way::Spoken]));
    assert_eq!(
        output,
        "could not connect: no transport for the address (--swarm-key turns off QUIC; demo nodes need --tcp)"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicate_identity_is_reported_on_both_sides() {
    let identity = new_identity();
    let configure = |config: &mut node::Config| {
        config.identity = identity.clone();
        config.listen = vec!["/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("valid multiaddr")];
    };
    let mut dialer = NodeHarness::start_isolated(configure).await;
    let mut listener = NodeHarness::start_isolated(configure).await;

    // A refused dial cannot have reached the node itself, so it hides no twin.
    let (_reservation, refused) = bind_refusing_port();
    failing_dial(&mut listener, &format!("/ip4/127.0.0.1/tcp/{refused}")).await;

    let full_address = listener.address().to_string();
    let (address, _) = full_address.split_once("/p2p/").expect("the address should end with a peer ID");
    let (failure, output) = failing_dial(&mut dialer, address).await;
    assert_eq!(failure, Failure::Twin, "{output}");

    let notice = listener.wait_for_event(|event| matches!(event, Event::Notice { .. })).await;
    assert!(
        matches!(notice, Event::Notice { warning: Warning::Twin { ref at, .. } } if at == "127.0.0.1"),
        "{notice:?}"
    );
}

/// Starts a network of honest nodes and one scripted peer.
///
/// The peer replies to `PUT_VALUE` with `put_response`, and to `GET_VALUE` with `stored_value`. If `put_response` is
/// `None`, it replies to neither.
async fn network_with_peer(
    agent: &str,
    put_response: Option<Vec<u8>>,
    stored_value: Option<&'static str>,
) -> StaticNetwork {
    let mut network = StaticNetwork::start(HONEST_PEERS + 1, |_| NodeCondition::Alive, |_| {}).await;
    let respond = move |kind, _| match (kind, &put_response) {
        (PUT_VALUE | GET_VALUE, None) => ScriptedResponse::Unfinished(Vec::new()),
        (PUT_VALUE, Some(response)) => ScriptedResponse::Bytes(response.clone()),
        (GET_VALUE, Some(_)) => {
            let record = stored_value.map(|value| encode_field(RECORD_FIELD, encode_record(b"k", value.as_bytes())));
            ScriptedResponse::Bytes(encode_message(GET_VALUE, record.as_slice()))
        }
        _ => ScriptedResponse::Bytes(encode_message(FIND_NODE, &[])),
    };
    connect(&mut network, ScriptedPeer::start_with_agent(agent, respond).await).await;
    network
}

/// Adds a peer to the routing table, and waits until it is identified.
async fn connect(network: &mut StaticNetwork, ScriptedPeer { peer, address }: ScriptedPeer) {
    network.node.run_ok(&format!("add {peer} {address}")).await;
    network.node.run(&format!("dial {peer}")).await;

    // The bootstrap that `add` triggers may connect first, so the peer may be identified before `dial` finishes.
    network.node.wait_for_state(|state| state.peers.get(&peer).is_some_and(|peer| peer.identified_at.is_some())).await;
}

/// Runs a `put` and waits until its unconfirmed stores have been checked. Returns the verdict and the full output.
async fn put_and_check(network: &mut StaticNetwork) -> (Verdict, String) {
    network.node.run("put k value").await;
    let query =
        network.node.state.queries.iter().find(|query| query.is_from_command()).expect("a command has started a query");
    let verdict = Verdict::clone(query.verdict.as_ref().expect("the query has ended"));
    let output = query.format_result().expect("the query has ended");
    (verdict, output.into())
}

/// Returns the response that acknowledges a `PUT_VALUE` by echoing its record.
fn acknowledgment() -> Vec<u8> {
    encode_message(
        PUT_VALUE,
        &[encode_field(KEY_FIELD, b"k".to_vec()), encode_field(RECORD_FIELD, encode_record(b"k", b"value"))],
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_of_an_unconfirmed_store_match_snapshots() {
    let no_acknowledgment = || Some(Vec::new());
    let mut messages = Vec::new();
    for (agent, put_response, stored_value) in [
        ("mute/1", no_acknowledgment(), Some("value")),
        ("py-libp2p/1", no_acknowledgment(), Some("older")),
        ("py-libp2p/0.7", Some(encode_message(PUT_VALUE, &[])), Some("value")), // It acknowledges without echoing the record.
        ("kubo/1", no_acknowledgment(), None),
        ("js-libp2p/1", Some(acknowledgment()), None),
        ("js-libp2p/1", Some(acknowledgment()), Some("value")),
        ("rust-libp2p/1", Some(acknowledgment()), None), // Its acknowledgments are trusted.
    ] {
        let mut network = network_with_peer(agent, put_response, stored_value).await;
        let (verdict, output) = put_and_check(&mut network).await;
        assert!(verdict.is_ok(), "{output}");
        assert!(is_readable(&output), "{output}");
        messages.push(format!("{agent}: {output}"));
    }

    insta::assert_snapshot!("in_doubt", messages.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn put_fails_if_all_peers_refuse_it() {
    let answer = |kind, _| match kind {
        PUT_VALUE => ScriptedResponse::Bytes(Vec::new()),
        _ => ScriptedResponse::Bytes(encode_message(kind, &[])),
    };
    let mut network = StaticNetwork::start(1, |_| NodeCondition::Alive, |_| {}).await;
    for _ in 0..2 {
        let ScriptedPeer { peer, address } = ScriptedPeer::start(answer).await;
        network.node.run(&format!("add {peer} {address}")).await;
    }

    let (verdict, output) = put_and_check(&mut network).await;
    assert_eq!(verdict.code, OutcomeCode::Refused, "{output}");
    assert_facts(&output, "0 of 2 peers…2 did not store it…kept here only…store is full");
}

#[tokio::test(flavor = "multi_thread")]
async fn provide_warns_of_keys_that_js_ignores() {
    let mut network = network_with_peer("js-libp2p/3.3.0 node/24", Some(acknowledgment()), None).await;

    network.node.assert_succeeds("provide k", "told 4 peers…1 peer (js-libp2p) will ignore…use hash:TEXT").await;
    assert_not_contains(&network.node.run_ok("provide hash:k").await, "ignore");

    let long_multihash = format!("0x1e50{}", "ab".repeat(80));
    network.node.assert_succeeds(&format!("provide {long_multihash}"), "1 peer (js-libp2p) will ignore").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provide_says_when_the_version_of_js_decides() {
    let peer =
        ScriptedPeer::start_with_agent("js-libp2p/3.6.2", |kind, _| ScriptedResponse::Bytes(encode_message(kind, &[])))
            .await;
    let id = peer.peer;
    let mut node = NodeHarness::start_with_peers(&[peer]).await;
    node.run_ok("closest a").await;
    node.wait_for_state(|state| state.peers.get(&id).is_some_and(|peer| peer.agent.is_some())).await;

    let digest = "ab".repeat(32);
    node.assert_succeeds(&format!("provide 0x1e20{digest}"), "depends on the version…only since 16.4.16").await;
    node.assert_succeeds(&format!("provide 0x01551220{digest}"), "depends on the version…only before 16.4.16").await;
    assert_not_contains(&node.run_ok(&format!("provide 0x1220{digest}")).await, "version");
    node.assert_fails("provide text", "will ignore the announcement").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provide_warns_of_keys_that_go_ignores() {
    let mut network = network_with_peer("kubo/0.34.0/", Some(acknowledgment()), None).await;
    for (bytes, is_ignored) in [(80, false), (81, true)] {
        let (ok, output) = network.node.run(&format!("provide {}", "k".repeat(bytes))).await;
        assert!(ok, "the other peers should store it: {output}");
        assert_eq!(
            output.contains("1 peer (go-libp2p) will ignore the announcement because the key is longer than 80 bytes"),
            is_ignored,
            "{output}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn provide_fails_if_all_peers_ignore_it() {
    let mut network = StaticNetwork::start(1, |_| NodeCondition::Alive, |_| {}).await;
    let peer = ScriptedPeer::start_with_agent("js-libp2p/3.3.0", |_, _| {
        ScriptedResponse::Bytes(encode_message(FIND_NODE, &[]))
    })
    .await;
    connect(&mut network, peer).await;

    let output = network.node.run_err("provide k").await;
    assert!(output.starts_with("provide k: told 1 peer that this node has it"), "{output}");
    network.node.run_ok("provide hash:k").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dial_reports_actual_peer_id_on_mismatch() {
    let remote = NodeHarness::start().await;
    let mut node = NodeHarness::start().await;
    let actual_id = remote.state.session.peer;
    let address = remote.address().to_string().replace(&actual_id.to_string(), OFFLINE_PEER);

    let (failure, output) = failing_dial(&mut node, &address).await;
    assert_eq!(failure, Failure::WrongIdentity(actual_id));
    assert_eq!(output, format!("could not connect: unexpected peer ID at this address: {actual_id}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn full_store_reports_limit_and_remedy() {
    let mut node = NodeHarness::start_isolated(|config| config.max_records = 2).await;
    for line in ["put a 1", "put b 2", "provide a", "provide b"] {
        node.run(line).await;
    }

    for (line, expected) in [
        (
            "put c 3",
            "put c: nothing sent, because this node's store is full (limit: 2 values); free up space with `remove`, \
             or restart with a larger --max-records",
        ),
        (
            "provide c",
            "provide c: nothing sent, because this node's store is full (limit: provider records for 2 keys); \
             restart with a larger --max-records",
        ),
    ] {
        assert_refused(&mut node, line, expected).await;
    }

    node.run("remove a").await;
    let (_, output) = node.run("put c 3").await;
    assert!(output.starts_with("put c: kept here only"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn overlong_key_is_refused_with_reason() {
    let mut node = NodeHarness::start().await;
    let expected = |size: &str| {
        format!(
            "nothing sent: the key is too long. It is {size}, and peers accept messages of at most 16384 \
             bytes; use a shorter key, or hash it with hash:TEXT"
        )
    };

    let key = "k".repeat(20_000);
    for line in [format!("get {key}"), format!("provide {key}"), format!("providers {key}")] {
        assert_refused(&mut node, &line, &expected("20000 bytes")).await;
    }

    // A PUT_VALUE message contains the key twice, so a shorter key already exceeds the limit.
    assert_refused(&mut node, &format!("put {} 1", &key[..9_000]), &expected("9000 bytes and counts twice in a `put`"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn warnings_and_failures_have_readable_messages() {
    for warning in Warning::samples() {
        let message = warning.to_string();
        assert!(is_readable(&message), "{message}");
        assert!(!message.is_empty(), "{message}");
    }
    for failure in Failure::samples() {
        let message = failure.to_string();
        assert!(is_readable(&message), "{message}");
        assert!(!message.is_empty(), "{message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn put_result_depends_on_checked_copies() {
    let responder = |put_response: Vec<u8>, has_value: bool| {
        move |kind, _| match kind {
            PUT_VALUE => ScriptedResponse::Bytes(put_response.clone()),
            GET_VALUE if has_value => ScriptedResponse::Bytes(encode_message(
                GET_VALUE,
                &[encode_field(RECORD_FIELD, encode_record(b"k", b"value"))],
            )),
            _ => ScriptedResponse::Bytes(encode_message(kind, &[])),
        }
    };
    for (agent, put_response, has_value, code, expected) in [
        (
            "js-libp2p/1",
            acknowledgment(),
            false,
            OutcomeCode::Refused,
            "1 of 1 peer…1 of which did not actually store it…kept here only…store is full",
        ),
        ("py-libp2p/1", Vec::new(), true, OutcomeCode::Ok, "0 of 1 peer…1 stored it without acknowledging"),
    ] {
        let mut network = StaticNetwork::start(1, |_| NodeCondition::Alive, |_| {}).await;
        connect(&mut network, ScriptedPeer::start_with_agent(agent, responder(put_response, has_value)).await).await;
        let (verdict, output) = put_and_check(&mut network).await;
        assert_eq!(verdict.code, code, "{output}");
        assert_facts(&output, expected);
    }
}

/// js-libp2p accepts at most five connections per second from one host, and closes further ones immediately.
#[tokio::test(flavor = "multi_thread")]
async fn direct_request_retries_after_immediate_disconnect() {
    let remote = NodeHarness::start().await;
    let remote_port = remote.address().iter().find_map(|protocol| match protocol {
        Protocol::Tcp(port) => Some(port),
        _ => None,
    });
    let proxy_port = spawn_flaky_proxy(remote_port.expect("the node should listen on TCP"));

    let mut node = NodeHarness::start().await;
    let address = format!("/ip4/127.0.0.1/tcp/{proxy_port}/p2p/{}", remote.state.session.peer);
    node.assert_succeeds(&format!("ping {address}"), "round trips").await;
}

/// Starts a proxy that closes its first connection and forwards the second to `target_port`. Returns the proxy's port.
fn spawn_flaky_proxy(target_port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = listener.local_addr().expect("the socket is bound").port();

    thread::spawn(move || {
        let mut connections = listener.incoming().flatten();
        drop(connections.next());

        let mut upstream = TcpStream::connect(("127.0.0.1", target_port)).expect("failed to connect to the node");
        let mut client = connections.next().expect("the client should reconnect");
        let mut upstream_writer = upstream.try_clone().expect("failed to clone socket");
        let mut client_reader = client.try_clone().expect("failed to clone socket");
        thread::spawn(move || std::io::copy(&mut client_reader, &mut upstream_writer));
        let _ = std::io::copy(&mut upstream, &mut client);
    });
    port
}

#[tokio::test(flavor = "multi_thread")]
async fn put_fails_if_all_stores_are_full() {
    let mut network = StaticNetwork::start(3, |_| NodeCondition::Alive, |config| config.max_records = 1).await;
    network.node.run("put first 1").await;
    network.node.run("remove first").await;

    let (verdict, output) = put_and_check(&mut network).await;
    assert_eq!(verdict.code, OutcomeCode::Refused, "{output}");
    assert_facts(&output, "0 of 2 peers…2 did not store it");
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "waits for real timeouts: cargo test -- --ignored slow::"]
    async fn silent_peer_counts_as_timed_out() {
        let mut network = network_with_peer("mute/1", None, None).await;
        let (_, output) = put_and_check(&mut network).await;
        assert_facts(&output, "3 of 4 peers…1 failed (timed out)");
    }
}
