//! Tests of the handshake over TCP and WebSocket: private networks, TLS in place of Noise, and peers without Yamux.

use std::{
    fs,
    io::Write as _,
    net::{Shutdown, TcpStream},
};

use kadscope_engine::{
    dht::{Failure, NodeEvent, Way, peer_id_from_address},
    event::{Event, Warning},
    node::SwarmKey,
};
use libp2p::multiaddr::Protocol;

use super::round_trips::{Proxy, start_with_entry};
use crate::{
    common::{
        NodeHarness,
        assertions::{assert_contains, assert_not_contains},
        bind_refusing_port,
        child::Process,
        process::{RunToEnd as _, combined_output, kadscope},
        tools::node_js_command,
    },
    node::reporting::reasons::{OFFLINE_PEER, drain, failing_dial, spawn_tcp_server},
};

const KEY_FILE: &str = include_str!("../../../keys/swarm.key");
/// The fingerprint of [`KEY_FILE`], as Kubo prints it.
const FINGERPRINT: &str = "45fc986bbc9388a11d939df26f730f0c";

const TCP: &str = "/ip4/127.0.0.1/tcp/0";
const WEBSOCKET: &str = "/ip4/127.0.0.1/tcp/0/ws";

fn swarm_key() -> SwarmKey {
    KEY_FILE.parse().expect("the sample key is valid")
}

fn other_swarm_key() -> SwarmKey {
    format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "07".repeat(32)).parse().expect("the key is valid")
}

async fn start_node(listen: &str, key: Option<SwarmKey>) -> NodeHarness {
    NodeHarness::start_isolated(|config| {
        config.listen = vec![listen.parse().expect("valid multiaddr")];
        config.security.swarm_key = key;
    })
    .await
}

/// Waits for the next warning about an incoming connection, and returns its text.
async fn next_handshake_warning(node: &mut NodeHarness) -> String {
    let is_handshake_warning =
        |event: &Event| matches!(event, Event::Notice { warning: Warning::HandshakeFailed { .. } });
    let Event::Notice { warning } = node.wait_for_event(is_handshake_warning).await else { unreachable!() };
    warning.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_the_same_swarm_key_work_together() {
    for listen in [TCP, WEBSOCKET] {
        let server = start_node(listen, Some(swarm_key())).await;
        let mut node = start_node(TCP, Some(swarm_key())).await;
        assert_eq!(node.state.swarm_key_fingerprint.as_deref(), Some(FINGERPRINT));

        // The direct query comes first, so that it cannot borrow the node's connection.
        node.assert_succeeds(&format!("ping {}", server.address()), "round trips").await;
        node.dial(&server).await;
        node.wait_for_table_size(1).await;
        node.assert_succeeds("put a b", "1 of 1").await;
        node.assert_succeeds("crawl", "1 reached").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mismatched_swarm_keys_are_reported_on_both_sides() {
    for listen in [TCP, WEBSOCKET] {
        for (dialer_key, listener_key, expected) in [
            (None, Some(swarm_key()), "the peer does not use a swarm key"),
            (Some(other_swarm_key()), Some(swarm_key()), "the peer uses a different swarm key"),
            (Some(swarm_key()), None, "may be using a swarm key, but this node has none"),
        ] {
            let mut listener = start_node(listen, listener_key).await;
            let mut dialer = start_node(TCP, dialer_key).await;
            let address = listener.address();

            dialer.assert_fails(&format!("dial {address}"), "swarm key").await;
            assert_contains(&next_handshake_warning(&mut listener).await, expected);
            dialer.assert_fails(&format!("ping {address}"), "swarm key").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nonce_that_looks_like_a_long_message_fails_at_once() {
    // A node with a swarm key starts with 24 random bytes. Here, the first one reads as a length of 127.
    let port = spawn_tcp_server(|mut stream| {
        let _ = stream.write_all(&[0x7f; 24]);
        drain(stream);
    });
    let mut node = start_node(TCP, None).await;

    let (failure, message) = failing_dial(&mut node, &format!("/ip4/127.0.0.1/tcp/{port}")).await;
    assert_eq!(failure, Failure::NotLibp2p);
    assert_contains(&message, "check the swarm key");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_waits_for_more_bytes_is_suspected_of_lacking_the_key() {
    let without_key = spawn_tcp_server(drain);
    let with_other_key = spawn_tcp_server(|mut stream| {
        let _ = stream.write_all(&[0x7f; 24]);
        drain(stream);
    });

    let dial = async |port| {
        let mut node = start_node(TCP, Some(swarm_key())).await;
        node.assert_fails(&format!("dial /ip4/127.0.0.1/tcp/{port}"), "swarm key").await;
    };
    tokio::join!(dial(without_key), dial(with_other_key));
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_key_turns_off_quic() {
    let quic_server = start_node("/ip4/127.0.0.1/udp/0/quic-v1", None).await;
    let mut node = start_node(TCP, Some(swarm_key())).await;

    let (failure, message) = failing_dial(&mut node, &quic_server.address().to_string()).await;
    assert_eq!(failure, Failure::NoTransport(vec![Way::Spoken]));
    assert_contains(&message, "--swarm-key turns off QUIC");

    let server = start_node(TCP, Some(swarm_key())).await;
    let peer = server.state.session.peer;
    node.run_ok(&format!("add {peer} /ip4/127.0.0.1/udp/1/quic-v1")).await;
    node.run_ok(&format!("add {peer} {}", server.address())).await;
    node.assert_succeeds(&format!("dial {peer}"), "connected").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn crawl_suspects_silent_peer_of_lacking_the_key() {
    let silent = spawn_tcp_server(drain);
    let (_socket, refused) = bind_refusing_port();
    let mut node = start_node(TCP, Some(swarm_key())).await;
    for port in [refused, silent] {
        node.run_ok(&format!("add {OFFLINE_PEER} /ip4/127.0.0.1/tcp/{port}")).await;
    }

    node.submit("crawl").await;
    let event = node.wait_for_event(|event| matches!(event, Event::Crawled(_))).await;
    let Event::Crawled(visit) = event else { unreachable!() };
    assert_contains(&visit.failure.expect("the visit should fail").to_string(), "may not use a swarm key");
}

#[tokio::test(flavor = "multi_thread")]
async fn quic_addresses_do_not_crowd_out_tcp_in_private_crawl() {
    let server = start_node(TCP, Some(swarm_key())).await;
    let peer = server.state.session.peer;
    let mut node = start_node(TCP, Some(swarm_key())).await;
    // A crawl dials at most eight addresses of a peer at once.
    for port in 1..=8 {
        node.run_ok(&format!("add {peer} /ip4/127.0.0.1/udp/{port}/quic-v1")).await;
    }
    node.run_ok(&format!("add {peer} {}", server.address())).await;

    node.assert_succeeds("crawl", "1 reached").await;
}

#[test]
fn handshake_failures_fit_into_query_results() {
    for failure in [Failure::NotLibp2p, Failure::NoNoise, Failure::NoTransport(vec![Way::Spoken])] {
        let message = failure.to_string();
        assert_eq!(kadscope_tap::sanitize_message(&message), message);
    }
}

#[test]
fn key_in_place_of_file_name_is_not_printed() {
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let assert_rejected = |options: &[&str], config: &str, secret: &str| {
        fs::write(dir.path().join("config.toml"), config).expect("the directory is writable");
        let output = kadscope()
            .args(["run", "--no-mdns", "--listen", TCP, "--config", "config.toml", "-c", "peers"])
            .args(options)
            .current_dir(dir.path())
            .run_to_end()
            .expect("failed to run kadscope");
        let printed = combined_output(&output);
        assert_eq!(output.status.code(), Some(2), "{printed}");
        assert_contains(&printed, "expected a file name");
        assert_not_contains(&printed, &secret[..16]);
    };

    let hex = KEY_FILE.lines().last().expect("the key is in the last line");
    let base64 = "q6urq6urq6urq6urq6ur/6urq6urq6urq6urq6urq6s=";
    for (value, secret) in [(KEY_FILE, hex), (hex, hex), (base64, base64)] {
        assert_rejected(&["--swarm-key", value], "", secret);
        assert_rejected(&[], &format!("[node]\nswarm-key = '''{value}'''"), secret);
    }

    // A syntax error would usually quote its line.
    for secret in [hex, base64] {
        assert_rejected(&[], &format!("[node]\nswarm-key = {secret}"), secret);
        assert_rejected(&[], &format!("[node]\n{secret}"), secret);
    }

    let unquoted: Vec<&str> = ["--swarm-key"].into_iter().chain(KEY_FILE.lines()).collect();
    assert_rejected(&unquoted, "", hex);
}

#[test]
fn only_the_fingerprint_of_a_swarm_key_is_written() {
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let windows_text = format!("\u{feff}{}", KEY_FILE.replace('\n', "\r\n"));
    fs::write(dir.path().join("swarm.key"), windows_text).expect("the directory is writable");

    let output = kadscope()
        .args(["run", "--json", "--no-mdns", "--listen", TCP, "--swarm-key", "swarm.key", "--log", "log"])
        .args(["--record", "first.jsonl", "-c", "export state.json", "-c", "record off", "-c", "record late.jsonl"])
        .env("KADSCOPE_LOG", "trace")
        .current_dir(dir.path())
        .run_to_end()
        .expect("failed to run kadscope");
    let printed = combined_output(&output);
    assert!(output.status.success(), "{printed}");

    let read = |name| fs::read_to_string(dir.path().join(name)).expect(name);
    for recording in [&printed, &read("first.jsonl"), &read("late.jsonl")] {
        assert_contains(recording, &format!(r#""event":"swarm_key","fingerprint":"{FINGERPRINT}""#));
    }

    let secret = KEY_FILE.lines().last().expect("the key is in the last line");
    for text in [printed, read("first.jsonl"), read("state.json"), read("log"), format!("{:?}", swarm_key())] {
        assert_not_contains(&text, &secret[..16]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_incoming_handshakes_are_rate_limited() {
    let mut node = start_node(TCP, None).await;
    let Some(Protocol::Tcp(port)) = node.address().iter().nth(1) else { panic!("the node should listen on TCP") };
    let send = |bytes: &[u8]| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("failed to connect to the node");
        stream.write_all(bytes).expect("failed to write to the node");
        // This fails if the node has already closed the connection.
        let _ = stream.shutdown(std::net::Shutdown::Write);
        drain(stream);
    };

    // A dialer may abandon a connection at any time, which is not worth a warning.
    send(b"");
    send(b"\x13/multistream/1.0.0\n");
    for _ in 0..3 {
        send(b"GET / HTTP/1.1\r\n\r\n");
    }
    send(b"\x13/multistream/1.0.0\n\x0d/secio/1.0.0\n");

    let mut warnings = [next_handshake_warning(&mut node).await, next_handshake_warning(&mut node).await];
    warnings.sort();
    assert_contains(&warnings[0], "from 127.0.0.1 failed: not a libp2p handshake");
    assert_contains(&warnings[1], "neither Noise nor TLS");
}

/// A js-libp2p node that runs `tests/js/stack.mjs`.
struct JsPeer {
    process: Process,
    address: String,
}

impl JsPeer {
    /// Returns `None` if the test must be skipped.
    fn start(stack: &str) -> Option<Self> {
        let process = Process::start(node_js_command()?.args(["stack.mjs", stack]));
        let address = process.read_line();
        Some(Self { process, address })
    }

    /// Makes the peer dial a node, and returns its description of the result.
    fn dial(&mut self, node: &NodeHarness) -> String {
        self.process.send_line(&node.address().to_string());
        self.process.read_line()
    }
}

/// Checks that a js-libp2p peer and kadscope can connect in both directions, and exchange requests.
async fn assert_works_in_both_directions(mut js: JsPeer, key: Option<SwarmKey>, security: &str) {
    let mut dialer = start_node(TCP, key.clone()).await;
    dialer.run_ok(&format!("dial {}", js.address)).await;
    dialer.wait_for_table_size(1).await;
    dialer.assert_succeeds("closest a", "1 of 1").await;

    let mut listener = start_node(TCP, key).await;
    assert_eq!(js.dial(&listener), format!("connected with {security}"));
    listener.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Identified { .. }))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn js_peer_with_only_tls_works_in_both_directions() {
    let Some(js) = JsPeer::start("tls") else { return };
    assert_works_in_both_directions(js, None, "/tls/1.0.0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn js_peer_with_swarm_key_works_in_both_directions() {
    let Some(js) = JsPeer::start("pnet") else { return };
    assert_works_in_both_directions(js, Some(swarm_key()), "/noise").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn js_peer_with_only_mplex_fails_in_both_directions() {
    let Some(mut js) = JsPeer::start("mplex") else { return };
    let mut node = start_node(TCP, None).await;

    let (failure, message) = failing_dial(&mut node, &js.address).await;
    assert_eq!(failure, Failure::NoNoise);
    assert_contains(&message, "does not support Yamux (it may use mplex)");

    assert_contains(&js.dial(&node), "failed");
    assert_contains(&next_handshake_warning(&mut node).await, "does not support Yamux");
    assert!(!node.events.iter().any(|event| matches!(event, Event::Node(NodeEvent::Connected { .. }))));
}

/// Starts a node that has only this JavaScript peer in its table, behind a proxy.
async fn start_with_js_entry(js: &JsPeer) -> (NodeHarness, Proxy) {
    let address = js.address.parse().expect("valid multiaddr");
    let proxy = Proxy::start(&address).await;
    let peer = peer_id_from_address(&address).expect("the address has an ID");
    (start_with_entry(peer, &proxy.address).await, proxy)
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_reaches_a_peer_with_only_tls() {
    let Some(js) = JsPeer::start("tls") else { return };
    let (mut node, proxy) = start_with_js_entry(&js).await;
    node.assert_succeeds("closest a", "1 found").await;
    assert_eq!(proxy.connection_count(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_guesses_only_once_with_a_peer_that_has_only_mplex() {
    let Some(js) = JsPeer::start("mplex") else { return };
    let (mut node, proxy) = start_with_js_entry(&js).await;
    for connection_count in [2, 3] {
        node.assert_fails("closest a", "does not support Yamux").await;
        assert_eq!(proxy.connection_count(), connection_count);
    }
    assert!(!node.events.iter().any(|event| matches!(event, Event::Node(NodeEvent::Connected { .. }))));
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_fails_after_one_connection_for_the_same_reason_as_dial() {
    for greeting in
        [&b""[..], b"HTTP/1.1 400 Bad Request\r\n\r\n", &[0x7f; 24], b"\x13/multistream/1.0.0\n\x07/noise\n"]
    {
        let port = spawn_tcp_server(move |mut stream| {
            let _ = stream.write_all(greeting);
            let _ = stream.shutdown(Shutdown::Write);
            drain(stream);
        });
        let address = format!("/ip4/127.0.0.1/tcp/{port}");
        let proxy = Proxy::start(&address.parse().expect("valid multiaddr")).await;
        let mut node = start_with_entry(OFFLINE_PEER.parse().expect("valid peer ID"), &proxy.address).await;

        let (failure, _) = failing_dial(&mut node, &address).await;
        node.assert_fails("closest a", &failure.to_string()).await;
        assert_eq!(proxy.connection_count(), 1, "{failure}");
    }
}
