//! Peers that can be reached only over WebSocket: browsers can dial them, and many nodes of Polkadot listen nowhere else.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

use crate::common::{Watched, key, skip};

/// Starts a node that listens only on WebSocket.
async fn listener() -> Watched {
    Watched::lonely(|config| config.listen = vec!["/ip4/127.0.0.1/tcp/0/ws".parse().expect("a multiaddr")]).await
}

async fn succeeds(node: &mut Watched, line: &str) -> String {
    let (ok, said) = node.line(line).await;
    assert!(ok, "{line}: {said}");
    said
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_exchanged_over_websocket() {
    let (mut one, mut other) = (listener().await, listener().await);
    assert!(other.address().to_string().contains("/ws/p2p/"), "{}", other.address());
    succeeds(&mut one, &format!("dial {}", other.address())).await;
    one.until_table(1).await;
    succeeds(&mut one, "put greeting hello").await;
    other.until_state(|state| state.records.value_of(&key("greeting")).is_some()).await;
    let mut third = Watched::lonely(|_| {}).await;
    for command in ["dial", "ping", "table"] {
        succeeds(&mut third, &format!("{command} {}", other.address())).await;
    }
    third.until_table(1).await;
    let said = succeeds(&mut third, "get greeting").await;
    assert!(said.contains("hello"), "{said}");
}

#[test]
fn secure_websocket_needs_a_trusted_certificate() {
    const CERTIFICATE: [&str; 2] = ["--certificate", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/localhost.pem")];
    let run = |options: &[&str], lines: &[&str]| {
        let mut run = Command::new(env!("CARGO_BIN_EXE_kadscope"));
        run.args(["run", "--no-mdns"]).args(options).args(lines.iter().flat_map(|line| ["-c", line]));
        run.env("KADSCOPE_CONFIG", "");
        run
    };
    let said = |mut run: Command| {
        let output = run.output().expect("it starts");
        (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    };
    for form in ["wss", "tls/ws"] {
        let listen = ["--listen", &format!("/ip4/127.0.0.1/tcp/0/{form}")];
        let (is_ok, text) = said(run(&listen, &["peers"]));
        assert!(!is_ok && text.contains("/wss needs --certificate"), "{text}");
        let mut server = run(&[&listen[..], &CERTIFICATE, &["--json", "-"]].concat(), &[]);
        let mut server = Running(server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts"));
        let mut lines = BufReader::new(server.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
        let listening = lines.find(|line| line.contains(r#""event":"listening""#)).expect("it listens");
        std::thread::spawn(move || lines.count());
        let listening: serde_json::Value = serde_json::from_str(&listening).expect("is JSON");
        let address = listening["address"].as_str().expect("an address");
        let plain = ["--listen", "/ip4/127.0.0.1/tcp/0"];
        let (is_ok, text) = said(run(&plain, &[&format!("dial {address}")]));
        assert!(!is_ok && text.contains("the TLS handshake failed: unknown certificate; trust it"), "{text}");
        let options = [&plain[..], &CERTIFICATE, &["--peer", address]].concat();
        let (is_ok, text) = said(run(&options, &["put a b", "crawl", &format!("ask {address} a")]));
        assert!(is_ok && text.contains("1 reached") && text.contains("value b"), "{text}");
    }
}

/// A program that ends with the test.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

/// Returns Node.js in the folder of its programs; none if it or their packages are missing.
pub(crate) fn node_js() -> Option<Command> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/js");
    if !folder.join("node_modules").exists() || Command::new("node").arg("--version").output().is_err() {
        skip("js-libp2p is missing: install Node.js, and run `npm install` in tests/js");
        return None;
    }
    let mut command = Command::new("node");
    command.current_dir(folder);
    Some(command)
}

/// Starts a js-libp2p node, and returns its address.
fn js_node() -> Option<(Running, String)> {
    let mut started =
        node_js()?.arg("node.mjs").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
    let mut address = String::new();
    let output = started.stdout.take().expect("piped");
    BufReader::new(output).read_line(&mut address).expect("it prints its address");
    Some((Running(started), address.trim().to_owned()))
}

#[tokio::test(flavor = "multi_thread")]
async fn js_node_on_websocket_is_found_crawled_and_asked() {
    let Some((_running, address)) = js_node() else { return };
    let mut bridge = Watched::lonely(|_| {}).await;
    succeeds(&mut bridge, &format!("dial {address}")).await;
    bridge.until_table(1).await;
    let mut node = Watched::lonely(|_| {}).await;
    succeeds(&mut node, &format!("dial {}", bridge.address())).await;
    node.until_table(1).await;
    let peer = address.rsplit('/').next().expect("it ends in a peer ID");
    let said = succeeds(&mut node, &format!("closest {peer}")).await;
    assert!(said.contains("The peer itself was found at /ip4/127.0.0.1/tcp/"), "{said}");
    let said = succeeds(&mut node, "crawl").await;
    assert!(said.contains("2 reached"), "{said}: {:?}", node.events.iter().rev().take(9).collect::<Vec<_>>());
    for command in ["ping", "table", "ask"] {
        let key = if command == "ask" { " greeting" } else { "" };
        succeeds(&mut node, &format!("{command} {peer}{key}")).await;
    }
}
