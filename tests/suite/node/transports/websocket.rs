//! Tests with peers that are reachable only over WebSocket. Browsers can dial such peers, and many Polkadot nodes
//! listen on no other transport.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    process::Command,
    sync::mpsc,
};

use kadscope_engine::dht::Failure;
use libp2p::multiaddr::Protocol;

use crate::{
    common::{
        NodeHarness,
        assertions::assert_contains,
        bind_refusing_port,
        child::Process,
        key,
        process::{RunToEnd as _, combined_output, kadscope},
        test_timeout,
        tools::node_js_command,
    },
    node::reporting::reasons::{OFFLINE_PEER, drain, failing_dial, spawn_tcp_server},
};

/// The fatal alert `protocol_version`, which OpenSSL sends if it is limited to TLS 1.2.
const TLS_VERSION_ALERT: &[u8] = b"\x15\x03\x03\x00\x02\x02\x46";

/// Starts a node that listens only on WebSocket.
async fn start_websocket_node() -> NodeHarness {
    NodeHarness::start_isolated(|config| {
        config.listen = vec!["/ip4/127.0.0.1/tcp/0/ws".parse().expect("valid multiaddr")];
    })
    .await
}

/// Builds a `kadscope run` command with the given options that executes `commands`.
fn kadscope_run(options: &[&str], commands: &[&str]) -> Command {
    let mut command = kadscope();
    command.args(["run", "--no-mdns"]).args(options).args(commands.iter().flat_map(|line| ["-c", line]));
    command
}

/// Runs `kadscope run` to completion. Returns whether it succeeded, and its stdout followed by its stderr.
fn run_to_completion(options: &[&str], commands: &[&str]) -> (bool, String) {
    let output = kadscope_run(options, commands).run_to_end().expect("failed to start the process");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.success(), text)
}

/// Starts kadscope in the background. Returns the process and its listen address.
fn spawn_server(options: &[&str]) -> (Process, String) {
    let server = Process::start(kadscope_run(options, &[]).args(["--json", "-"]));
    let address = server.read_listen_address();
    (server, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_exchanged_over_websocket() {
    let mut publisher = start_websocket_node().await;
    let mut holder = start_websocket_node().await;
    assert!(holder.address().to_string().contains("/ws/p2p/"), "{}", holder.address());

    publisher.run_ok(&format!("dial {}", holder.address())).await;
    publisher.wait_for_table_size(1).await;
    publisher.run_ok("put greeting hello").await;
    holder.wait_for_state(|state| state.records.find_value(&key("greeting")).is_some()).await;

    let mut reader = NodeHarness::start().await;
    for command in ["dial", "ping", "table"] {
        reader.run_ok(&format!("{command} {}", holder.address())).await;
    }
    reader.wait_for_table_size(1).await;
    reader.assert_succeeds("get greeting", "hello").await;
}

#[test]
fn secure_websocket_needs_a_trusted_certificate() {
    let certificate = ["--certificate", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/localhost.pem")];
    let listen_tcp = ["--listen", "/ip4/127.0.0.1/tcp/0"];

    for protocol in ["wss", "tls/ws"] {
        let listen_wss = ["--listen", &format!("/ip4/127.0.0.1/tcp/0/{protocol}")];

        // A server cannot listen without a certificate.
        let (ok, output) = run_to_completion(&listen_wss, &["peers"]);
        assert!(!ok, "{output}");
        assert!(output.contains("/wss requires --certificate"), "{output}");

        // A client rejects a certificate that it does not trust.
        let (_server, address) = spawn_server(&[listen_wss, certificate].concat());
        let (ok, output) = run_to_completion(&listen_tcp, &[&format!("dial {address}")]);
        assert!(!ok, "{output}");
        assert!(output.contains("the TLS handshake failed: unknown certificate; trust it"), "{output}");

        // A client that trusts the certificate can query the server.
        let options = [listen_tcp, certificate, ["--peer", &address]].concat();
        let (ok, output) = run_to_completion(&options, &["put a b", "crawl", &format!("ask {address} a")]);
        assert!(ok, "{output}");
        assert!(output.contains("1 reached"), "{output}");
        assert!(output.contains("value b"), "{output}");
    }
}

fn key_path(name: &str) -> String {
    format!("{}/tests/keys/{name}", env!("CARGO_MANIFEST_DIR"))
}

/// Dials a server by name from a node that trusts `trusted`, and returns the node's output.
fn dial_localhost(address: &str, trusted: &str) -> String {
    let dial = format!("dial {}", address.replace("/ip4/127.0.0.1", "/dns4/localhost"));
    let (_, output) = run_to_completion(&["--listen", "/ip4/127.0.0.1/tcp/0", "--certificate", trusted], &[&dial]);
    output
}

#[test]
fn chain_and_key_may_be_in_separate_files() {
    let chain = key_path("fullchain.pem");
    let private_key = key_path("privkey.pem");
    let (_server, address) =
        spawn_server(&["--listen", "/ip4/127.0.0.1/tcp/0/wss", "--certificate", &private_key, "--certificate", &chain]);

    assert_contains(&dial_localhost(&address, &chain), "ok: connected to");
}

#[test]
fn certificate_from_the_future_points_to_the_clock() {
    let certificate = key_path("not-yet-valid.pem");
    let (_server, address) = spawn_server(&["--listen", "/ip4/127.0.0.1/tcp/0/wss", "--certificate", &certificate]);

    assert_contains(&dial_localhost(&address, &certificate), "the certificate is not valid yet; check the clock");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_upgrade_names_its_cause() {
    let endless_header = format!("HTTP/1.1 101 Switching Protocols\r\nCookie: {}", "x".repeat(100_000));

    let mut node = NodeHarness::start().await;
    for (protocol, response, expected) in [
        ("wss", TLS_VERSION_ALERT, "TLS 1.3 is required; the server may only offer TLS 1.2"),
        ("ws", b"HTTP/1.1 400 Bad Request\r\n\r\n", "(HTTP 400); a proxy must forward the Upgrade header"),
        ("ws", b"HTTP/1.1 404 Not Found\r\n\r\n", "(HTTP 404); nothing is served at this path"),
        ("ws", b"HTTP/1.1 403 Forbidden\r\n\r\n", "(HTTP 403); the server denies access"),
        ("ws", b"HTTP/1.1 502 Bad Gateway\r\n\r\n", "(HTTP 502); the proxy cannot reach the node"),
        ("ws", b"HTTP/1.0 200 OK\r\n\r\n", "(HTTP/1.0); a proxy must forward the Upgrade header"),
        ("ws", b"HTTP/1.1 301 Moved\r\nLocation: /new\r\n\r\n", "(HTTP 301); redirects are not followed"),
        ("ws", endless_header.as_bytes(), "handshake not recognized"),
    ] {
        let response = response.to_vec();
        let port = spawn_tcp_server(move |mut stream| {
            let _ = stream.read(&mut [0; 64]);
            let _ = stream.write_all(&response);
            drain(stream);
        });
        let (failure, message) = failing_dial(&mut node, &format!("/ip4/127.0.0.1/tcp/{port}/{protocol}")).await;
        assert_contains(&message, expected);
        assert_eq!(failure.code(), if protocol == "ws" { "not_libp2p" } else { "other" }, "{message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_failure_outranks_refusal_at_another_address() {
    let (_socket, refused) = bind_refusing_port();
    let port = spawn_tcp_server(|mut stream| {
        let _ = stream.read(&mut [0; 64]);
        let _ = stream.write_all(TLS_VERSION_ALERT);
        drain(stream);
    });

    let mut node = NodeHarness::start().await;
    node.run_ok(&format!("add {OFFLINE_PEER} /ip4/127.0.0.1/tcp/{port}/wss")).await;
    node.run_ok(&format!("add {OFFLINE_PEER} /ip4/127.0.0.1/tcp/{refused}")).await;
    node.assert_fails(&format!("ping {OFFLINE_PEER}"), "may only offer TLS 1.2").await;
}

#[test]
fn certificate_option_replaces_that_of_the_shebang() {
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let script = "#!/usr/bin/env -S kadscope run --demo 2 --certificate missing.pem\npeers\n";
    std::fs::write(dir.path().join("script"), script).expect("the directory is writable");
    let run = |options: &[&str]| {
        let mut command = kadscope_run(&["script", "--seed", "1"], &[]);
        command.args(options).current_dir(dir.path()).run_to_end().expect("failed to run kadscope")
    };

    assert_contains(&combined_output(&run(&[])), "--certificate missing.pem");
    let output = run(&["--certificate", &key_path("fullchain.pem"), "--certificate", &key_path("privkey.pem")]);
    assert!(output.status.success(), "{}", combined_output(&output));

    // These are the arguments that a shell passes for `script --certificate FILE`.
    let output = kadscope()
        .args(["run", "--demo", "2", "--certificate", "missing.pem", "script"])
        .args(["--certificate", &key_path("localhost.pem")])
        .current_dir(dir.path())
        .run_to_end()
        .expect("failed to run kadscope");
    assert!(output.status.success(), "{}", combined_output(&output));
}

#[tokio::test(flavor = "multi_thread")]
async fn huge_frame_from_dialed_peer_is_refused() {
    const ANNOUNCED_SIZE: u64 = 200 << 20;

    // The mock leaves the HTTP upgrade to a real node, and then announces a binary frame that it never sends.
    let server = start_websocket_node().await;
    let server_port = server.address().iter().find_map(|part| match part {
        Protocol::Tcp(port) => Some(port),
        _ => None,
    });
    let server_address = ("127.0.0.1", server_port.expect("the node should listen on TCP"));
    let port = spawn_tcp_server(move |mut client| {
        let mut upstream = TcpStream::connect(server_address).expect("failed to connect to the node");
        let _ = upstream.write_all(&read_http_head(&client));
        let _ = client.write_all(&read_http_head(&upstream));
        let _ = client.write_all(&[&[0x82, 127][..], &ANNOUNCED_SIZE.to_be_bytes()].concat());
        drain(client);
    });

    let mut node = NodeHarness::start().await;
    let (failure, _) = failing_dial(&mut node, &format!("/ip4/127.0.0.1/tcp/{port}/ws")).await;
    assert_eq!(failure, Failure::Other("the peer sent a WebSocket message of more than 1 MiB".to_owned()));
}

/// Reads an HTTP request or response that has no body.
fn read_http_head(stream: &TcpStream) -> Vec<u8> {
    let mut reader = BufReader::new(stream);
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") && matches!(reader.read_until(b'\n', &mut head), Ok(1..)) {}
    head
}

/// Starts a js-libp2p node. Returns the process and its listen address.
fn spawn_js_node() -> Option<(Process, String)> {
    let node = Process::start(node_js_command()?.arg("node.mjs"));
    let address = node.read_line();
    Some((node, address))
}

#[tokio::test(flavor = "multi_thread")]
async fn http_path_is_requested() {
    let mut node = NodeHarness::start().await;
    for path in ["dht%2Fnode1", "%2Fdht%2Fnode1"] {
        let (sender, requests) = mpsc::channel();
        let port = spawn_tcp_server(move |stream| {
            let request_line = BufReader::new(stream).lines().next();
            let _ = sender.send(request_line.and_then(Result::ok));
        });
        node.run_err(&format!("dial /ip4/127.0.0.1/tcp/{port}/ws/http-path/{path}/p2p/{OFFLINE_PEER}")).await;
        assert_eq!(
            requests.recv_timeout(test_timeout()).expect("the server was dialed").as_deref(),
            Some("GET /dht/node1 HTTP/1.1")
        );
    }
}

#[test]
fn secure_address_may_have_an_http_path() {
    let chain = key_path("fullchain.pem");
    let private_key = key_path("privkey.pem");
    let (_server, address) =
        spawn_server(&["--listen", "/ip4/127.0.0.1/tcp/0/wss", "--certificate", &private_key, "--certificate", &chain]);

    for suffix in ["/wss/http-path/dht", "/tls/ws/http-path/dht"] {
        assert_contains(&dial_localhost(&address.replace("/wss", suffix), &chain), "ok: connected to");
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "starts Node.js: cargo test -- --ignored slow::"]
    async fn js_node_on_websocket_can_be_found_crawled_and_queried() {
        let Some((_js_node, address)) = spawn_js_node() else { return };
        let peer = address.rsplit('/').next().expect("the address should end with a peer ID");

        // The node under test learns about the js-libp2p node only through the bridge.
        let mut bridge = NodeHarness::start().await;
        bridge.run_ok(&format!("dial {address}")).await;
        bridge.wait_for_table_size(1).await;
        let mut node = NodeHarness::start().await;
        node.run_ok(&format!("dial {}", bridge.address())).await;
        node.wait_for_table_size(1).await;

        node.assert_succeeds(&format!("closest {peer}"), "Target peer found at /ip4/127.0.0.1/tcp/").await;

        let output = node.run_ok("crawl").await;
        let recent_events: Vec<_> = node.events.iter().rev().take(9).collect();
        assert!(output.contains("2 reached"), "{output}: {recent_events:?}");

        node.run_ok(&format!("ping {peer}")).await;
        node.run_ok(&format!("table {peer}")).await;
        node.run_ok(&format!("ask {peer} greeting")).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "starts Node.js: cargo test -- --ignored slow::"]
    async fn js_node_stores_providers_of_any_multihash() {
        let Some((_js_node, address)) = spawn_js_node() else { return };
        let mut node = NodeHarness::start().await;
        node.run_ok(&format!("dial {address}")).await;
        node.wait_for_table_size(1).await;

        let blake3 = format!("0x1e20{}", "ab".repeat(32));
        node.assert_succeeds(&format!("provide {blake3}"), "told 1 peer…only since 16.4.16").await;
        // A direct request comes from another peer ID, so the response may list this node.
        node.assert_succeeds(&format!("ask {address} {blake3}"), "1 provider").await;
    }
}
