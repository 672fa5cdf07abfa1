//! `--metrics`: Prometheus gets the counts that the panes show, and nothing else can be had or blocked there.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    process::{Child, Command, Stdio},
    sync::Arc,
};

use kadscope::metrics::Listener;
use kadscope_engine::{
    command::{NameMatch, parse},
    demo,
    dht::{Direction, RpcKind},
    node,
    session::{self, Commands, Observed, Session},
    state::State,
};
use libp2p::identity::Keypair;
use tokio::{sync::watch, task::spawn_blocking};

use crate::common::{self, TIME_LIMIT, free_port};

/// Sends a request, and returns all of the response.
fn send(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(TIME_LIMIT)).expect("a limit can be set");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("it responds with text");
    response
}

/// Returns the metrics, each with its labels and value, after a check of every line.
fn scrape(address: SocketAddr) -> BTreeMap<String, f64> {
    let response = send(address, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n");
    let (head, text) = response.split_once("\r\n\r\n").expect("a head and a body");
    assert!(head.starts_with("HTTP/1.1 200 OK\r\n"), "{head}");
    assert!(head.contains(&format!("Content-Length: {}\r\n", text.len())), "{head}");
    read_metrics(text)
}

/// Reads Prometheus' text format as strictly as `promtool check metrics`: each metric has a help and a type first.
fn read_metrics(text: &str) -> BTreeMap<String, f64> {
    assert!(text.ends_with('\n'));
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let (mut family, mut seen, mut metrics) = ((String::new(), String::new()), HashSet::new(), BTreeMap::new());
    let mut helped = String::new();
    for line in text.lines() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, words) = help.split_once(' ').expect("a name and its help");
            assert!(is_name(name) && !words.is_empty() && seen.insert(name.to_owned()), "{line}");
            name.clone_into(&mut helped);
        } else if let Some(kind) = line.strip_prefix("# TYPE ") {
            let (name, kind) = kind.split_once(' ').expect("a name and its type");
            assert!(name == helped && ["counter", "gauge", "histogram"].contains(&kind), "{line}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{line}");
            family = (name.to_owned(), kind.to_owned());
        } else {
            let (series, value) = line.rsplit_once(' ').unwrap_or_else(|| panic!("no value: {line}"));
            let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
            let suffix = name.strip_prefix(&family.0).unwrap_or_else(|| panic!("without its type: {line}"));
            let suffixes: &[&str] = if family.1 == "histogram" { &["_bucket", "_count", "_sum"] } else { &[""] };
            assert!(is_name(name) && suffixes.contains(&suffix), "{line}");
            let labels = labels.strip_suffix('}').expect("labels end");
            for label in labels.split(',').filter(|label| !label.is_empty()) {
                let (name, value) = label.split_once("=\"").expect("a label has a value");
                assert!(is_name(name) && value.ends_with('"') && value.len() < 30, "{line}");
            }
            let value = value.parse().unwrap_or_else(|_| panic!("no number: {line}"));
            assert!(metrics.insert(series.to_owned(), value).is_none(), "twice: {line}");
        }
    }
    metrics
}

/// Returns what the panes show, under the names of the metrics.
#[expect(clippy::cast_precision_loss, reason = "small counts")]
fn shown(state: &State) -> BTreeMap<String, f64> {
    let log = &state.requests;
    let mut shown = BTreeMap::new();
    for kind in RpcKind::ALL {
        for (word, way) in [("in", Direction::In), ("out", Direction::Out)] {
            let name = format!("kadscope_requests_total{{direction=\"{word}\",kind=\"{}\"}}", kind.word());
            shown.insert(name, log.total(way, kind) as f64);
        }
        let name = format!("kadscope_request_attempts_total{{kind=\"{}\"}}", kind.word());
        shown.insert(name, log.attempts(kind) as f64);
        if kind != RpcKind::AddProvider {
            let name = format!("kadscope_request_duration_seconds_count{{kind=\"{}\"}}", kind.word());
            shown.insert(name, log.took(kind).len() as f64); // all are kept in a short session
        }
    }
    for cpl in 0..state.buckets.depth() {
        let entries = state.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len());
        shown.insert(format!("kadscope_routing_table_peers{{cpl=\"{cpl}\"}}"), entries as f64);
    }
    let [values, providers] = state.records.counts();
    shown.insert("kadscope_records".to_owned(), values as f64);
    shown.insert("kadscope_provider_records".to_owned(), providers as f64);
    shown.insert("kadscope_connected_peers".to_owned(), state.peers.connected_count() as f64);
    shown
}

/// Compares the metrics with a state, which may change at any time.
async fn check_against(state: &watch::Receiver<Arc<State>>, address: SocketAddr) -> BTreeMap<String, f64> {
    loop {
        let before = shown(&state.borrow());
        let metrics = spawn_blocking(move || scrape(address)).await.expect("valid metrics");
        if before == shown(&state.borrow()) {
            let compared = metrics.iter().filter(|(name, _)| before.contains_key(*name));
            assert_eq!(compared.map(|(name, value)| (name.clone(), *value)).collect::<BTreeMap<_, _>>(), before);
            return metrics;
        }
    }
}

fn give(commands: &mut Commands, line: &str) {
    let command = parse(line, &|_| NameMatch::None).expect("a command");
    commands.give(line.to_owned(), command).expect("the inbox has room");
}

/// Serves the metrics of what is observed, at a free port.
fn serve(observed: &Observed) -> SocketAddr {
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let address = listener.address();
    listener.serve(observed.clone()).expect("it can be waited for");
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_equal_what_is_shown_of_first_node() {
    let config = demo::Config::new(100, 7, node::Config::new(Keypair::generate_ed25519()));
    let Session { task: _task, mut observed, demo: _demo, mut commands } = common::start(session::Config::Demo(config));
    let address = serve(&observed);
    let mut first = observed.borrow_and_update().clone();
    first.wait_for(|state| state.buckets.entries() > 0).await.expect("it starts");
    give(&mut commands, "put greeting hello");
    let is_done = |state: &State| state.queries.iter().any(|query| query.finished.is_some());
    first.wait_for(|state| is_done(state)).await.expect("it runs");
    let metrics = check_against(&first, address).await;
    let stored = metrics["kadscope_requests_total{direction=\"out\",kind=\"PUT_VALUE\"}"];
    assert!(stored >= 20.0 && metrics["kadscope_records"] >= 1.0, "{metrics:?}");
    let all = metrics["kadscope_request_duration_seconds_bucket{le=\"+Inf\",kind=\"PUT_VALUE\"}"];
    assert!(all >= 1.0 && all <= stored, "{metrics:?}");

    give(&mut commands, "be n7");
    observed.changed().await.expect("another node is shown");
    let mut other = observed.borrow_and_update().clone();
    other.wait_for(|state| state.buckets.entries() > 0).await.expect("a snapshot comes");
    check_against(&first, address).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_metrics_are_served_and_slow_clients_block_nothing() {
    let config = demo::Config::new(2, 7, node::Config::new(Keypair::generate_ed25519()));
    let session = common::start(session::Config::Demo(config));
    let address = serve(&session.observed);
    let check = move || {
        let long = format!("GET /metrics HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(9_000));
        for (request, status) in [
            ("GET / HTTP/1.1\r\n\r\n", "404"),
            ("GET /metrics/../etc/passwd HTTP/1.1\r\n\r\n", "404"),
            ("POST /metrics HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello", "405"),
            ("DELETE /metrics HTTP/1.1\r\n\r\n", "405"),
            ("\r\n\r\n", "404"),
            (&long, "400"),
            ("GET /metrics?a=b HTTP/1.0\n\n", "200"),
        ] {
            let response = send(address, request);
            assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {response}");
        }
        // More than are served at a time. Each sends a part of a request, and then nothing.
        let slow: Vec<_> = (0..9)
            .map(|_| {
                let mut stream = TcpStream::connect(address).expect("it listens");
                stream.write_all(b"GET /metrics HTTP/1.1\r\n").expect("it reads");
                stream
            })
            .collect();
        assert!(!scrape(address).is_empty());
        drop(slow);
    };
    spawn_blocking(check).await.expect("all are as expected");
}

/// Starts the program with metrics at a port.
fn start(port: u16, arguments: &[&str]) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    command.env("KADSCOPE_CONFIG", "").args(arguments).args(["--metrics", &port.to_string()]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("starts")
}

const ALONE: [&str; 3] = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];

#[test]
fn scripts_and_services_serve_metrics() {
    let port = free_port();
    let mut run = start(port, &["run", "--demo", "20", "-"]);
    let input = run.stdin.as_mut().expect("is piped");
    input.write_all(b"put greeting hello\n").expect("it reads");
    let mut results = BufReader::new(run.stdout.take().expect("is piped")).lines().map_while(Result::ok);
    assert!(results.any(|line| line.starts_with("ok: put greeting")));
    let names: BTreeSet<_> = scrape(([127, 0, 0, 1], port).into()).into_keys().collect();
    run.kill().expect("it runs");
    run.wait().expect("ends");

    let port = free_port();
    let mut serve = start(port, &[&["serve"], &ALONE[..]].concat());
    let mut log = BufReader::new(serve.stderr.take().expect("is piped")).lines().map_while(Result::ok);
    let mut said = log.by_ref().scan(String::new(), |said, line| Some((*said += &line, said.clone()).1));
    let is_complete = |said: &String| said.contains("listening on") && said.contains("metrics are at");
    let said = said.find(is_complete).expect("both are said");
    assert!(said.contains(&format!("✓ metrics are at http://127.0.0.1:{port}/metrics")), "{said}");
    let alone = scrape(([127, 0, 0, 1], port).into());
    assert_eq!(alone["kadscope_routing_table_peers{cpl=\"0\"}"].to_string(), "0", "an empty table is no missing one");
    assert!(alone.keys().all(|name| names.contains(name)), "{alone:?}");
    assert_eq!(alone["kadscope_request_failures_total{code=\"refused\"}"].to_string(), "0", "it can increase from 0");
    serve.kill().expect("it runs");
    serve.wait().expect("ends");
}

#[cfg(unix)]
#[test]
fn explorer_serves_metrics() {
    let port = free_port();
    let mut command = portable_pty::CommandBuilder::new(env!("CARGO_BIN_EXE_kadscope"));
    command.args(["demo", "20", "--expert", "--metrics", &format!("localhost:{port}")]);
    for (name, value) in [("KADSCOPE_CONFIG", ""), ("KADSCOPE_HISTORY", ""), ("TERM", "xterm-256color")] {
        command.env(name, value);
    }
    let mut terminal = crate::common::terminal::Terminal::start(command, 120, 40);
    terminal.wait_for("Peers");
    assert!(!scrape(([127, 0, 0, 1], port).into()).is_empty());
    terminal.line("quit");
}

#[test]
fn taken_address_is_named() {
    let other = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = other.local_addr().expect("it is known").port();
    for arguments in [&["run", "-c", "help"][..], &["serve"]] {
        let output = start(port, &[arguments, &ALONE].concat()).wait_with_output().expect("ends");
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains(&format!("--metrics: cannot listen at 127.0.0.1:{port}: ")), "{said}");
    }
}
