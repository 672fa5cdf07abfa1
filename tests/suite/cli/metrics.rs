//! Tests of `--metrics`: the endpoint reports the same counts as the panes, serves nothing else, and cannot be blocked
//! by slow clients.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    io::{BufRead as _, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    process::{Child, Stdio},
    sync::Arc,
};

use kadscope::metrics::Listener;
use kadscope_engine::{
    command::{Context, parse},
    demo,
    dht::{Direction, RpcKind},
    event::Reachability,
    node,
    session::{self, CommandSender, ObservedState, Session},
    state::{State, records::RecordCounts},
};
use tokio::{sync::watch, task::spawn_blocking};

use crate::common::{
    self,
    identity::new_identity,
    pipe::read_pipe,
    process::{LOOPBACK_ARGS, RunToEnd as _, collect_output, kadscope, wait_for_exit},
    reserve_port, test_timeout,
    wait::{Deadline, wait_until},
};

/// Metric values by series, that is, by metric name and labels.
type Samples = BTreeMap<String, f64>;

const BYTE_COUNTERS: [&str; 2] = ["kadscope_received_bytes_total", "kadscope_sent_bytes_total"];

/// Sends a raw HTTP request and returns the whole response.
fn send_request(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("the server should be listening");
    stream.set_read_timeout(Some(test_timeout())).expect("failed to set the timeout");
    stream.write_all(request.as_bytes()).expect("failed to write");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("failed to read the response");
    response
}

/// Fetches and validates the metrics.
fn scrape(address: SocketAddr) -> Samples {
    let response = send_request(address, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n");
    let (head, body) = response.split_once("\r\n\r\n").expect("the response should have a body");
    assert!(head.starts_with("HTTP/1.1 200 OK\r\n"), "{head}");
    assert!(head.contains(&format!("Content-Length: {}\r\n", body.len())), "{head}");
    parse_metrics(body)
}

/// Parses the Prometheus text format.
///
/// This is as strict as `promtool check metrics`: every metric must be preceded by its `HELP` and `TYPE` lines.
fn parse_metrics(text: &str) -> Samples {
    assert!(text.ends_with('\n'), "the final newline is missing");

    let mut samples = Samples::new();
    let mut seen_families = HashSet::new();
    let mut last_help_name = "";
    let mut family = MetricFamily::default();
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').expect("HELP should have a name and a text");
            assert!(is_valid_name(name), "invalid name: {line}");
            assert!(!help.is_empty(), "empty help: {line}");
            assert!(seen_families.insert(name), "duplicate metric: {line}");
            last_help_name = name;
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').expect("TYPE should have a name and a type");
            assert_eq!(name, last_help_name, "TYPE should follow HELP");
            assert!(["counter", "gauge", "histogram"].contains(&kind), "unknown type: {line}");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{line}");
            family = MetricFamily { name, kind };
        } else {
            let (series, value) = line.rsplit_once(' ').unwrap_or_else(|| panic!("missing value: {line}"));
            assert_valid_series(series, &family);
            let value = value.parse().unwrap_or_else(|_| panic!("invalid number: {line}"));
            assert!(samples.insert(series.to_owned(), value).is_none(), "duplicate series: {line}");
        }
    }
    samples
}

/// The metric declared by a `TYPE` line.
#[derive(Default)]
struct MetricFamily<'a> {
    name: &'a str,
    kind: &'a str,
}

/// Asserts that a series belongs to `family` and has short, well-formed labels.
fn assert_valid_series(series: &str, family: &MetricFamily) {
    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
    assert!(is_valid_name(name), "invalid name: {series}");

    let suffix = name.strip_prefix(family.name).unwrap_or_else(|| panic!("missing TYPE: {series}"));
    let allowed_suffixes: &[&str] = if family.kind == "histogram" { &["_bucket", "_count", "_sum"] } else { &[""] };
    assert!(allowed_suffixes.contains(&suffix), "unexpected suffix: {series}");

    let labels = labels.strip_suffix('}').expect("labels should end with a brace");
    for label in labels.split(',').filter(|label| !label.is_empty()) {
        let (name, value) = label.split_once("=\"").expect("a label should have a value");
        assert!(is_valid_name(name), "invalid label name: {series}");
        assert!(value.ends_with('"'), "unterminated label value: {series}");
        assert!(value.len() < 30, "label value is too long: {series}");
    }
}

fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the counts that the panes show for `state`, keyed by the corresponding series.
#[expect(clippy::cast_precision_loss, reason = "small counts")]
fn expected_samples(state: &State) -> Samples {
    let requests = &state.requests;
    let mut samples = BTreeMap::new();
    for kind in RpcKind::ALL {
        for (label, direction) in [("in", Direction::In), ("out", Direction::Out)] {
            let name = format!("kadscope_requests_total{{direction=\"{label}\",kind=\"{}\"}}", kind.word());
            samples.insert(name, requests.total(direction, kind) as f64);
        }
        let name = format!("kadscope_request_attempts_total{{kind=\"{}\"}}", kind.word());
        samples.insert(name, requests.sent_or_failed(kind) as f64);
        if kind != RpcKind::AddProvider {
            let name = format!("kadscope_request_duration_seconds_count{{kind=\"{}\"}}", kind.word());
            // The session is short, so the log still holds every duration.
            samples.insert(name, requests.timings(kind).len() as f64);
        }
    }

    for cpl in 0..state.buckets.depth() {
        let entries = state.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len());
        samples.insert(format!("kadscope_routing_table_peers{{cpl=\"{cpl}\"}}"), entries as f64);
    }

    for result in Reachability::ALL {
        let count = state.reachability.iter().filter(|check| check.result == result).count();
        samples.insert(format!("kadscope_public_addresses{{result=\"{}\"}}", result.word()), count as f64);
    }

    let RecordCounts { values, providers } = state.records.counts();
    samples.insert("kadscope_records".to_owned(), values as f64);
    samples.insert("kadscope_provider_records".to_owned(), providers as f64);
    samples.insert("kadscope_connected_peers".to_owned(), state.peers.connected_count() as f64);
    samples
}

/// Scrapes the metrics, asserts that they match the node's state, and returns them.
///
/// The state can change at any time, so this retries until it stays the same during a scrape.
async fn assert_metrics_match(state: &watch::Receiver<Arc<State>>, address: SocketAddr) -> Samples {
    let deadline = Deadline::start();
    loop {
        deadline.check(|| "the state keeps changing");
        let expected = expected_samples(&state.borrow());
        let metrics = spawn_blocking(move || scrape(address)).await.expect("the metrics should be valid");
        if expected == expected_samples(&state.borrow()) {
            let mut actual = metrics.clone();
            actual.retain(|series, _| expected.contains_key(series));
            assert_eq!(actual, expected);
            return metrics;
        }
    }
}

fn submit(commands: &mut CommandSender, line: &str) {
    let command = parse(line, Context::syntax_only()).expect("valid command");
    commands.submit(line.to_owned(), command).expect("the inbox has room");
}

/// Starts a metrics server on a free port and returns its address.
fn serve_metrics(observed: &ObservedState) -> SocketAddr {
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).expect("failed to bind a port");
    let address = listener.address();
    listener.serve(observed.clone()).expect("failed to start the metrics server");
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_match_state_of_first_node() {
    let config = demo::Config::new(100, 7, node::Config::new(new_identity()));
    let Session { task: _task, mut observed, demo: _demo, mut commands } =
        common::start_session(session::Config::Demo(config));
    let address = serve_metrics(&observed);
    let mut first_state = observed.current();
    first_state.wait_for(|state| state.buckets.entry_count() > 0).await.expect("the node should be running");

    submit(&mut commands, "put greeting hello");
    let has_finished_query = |state: &State| state.queries.iter().any(|query| query.finished.is_some());
    first_state.wait_for(|state| has_finished_query(state)).await.expect("the node should be running");

    let metrics = assert_metrics_match(&first_state, address).await;
    let puts_sent = metrics["kadscope_requests_total{direction=\"out\",kind=\"PUT_VALUE\"}"];
    assert!(puts_sent >= 20.0, "{metrics:?}");
    assert!(metrics["kadscope_records"] >= 1.0, "{metrics:?}");
    let puts_timed = metrics["kadscope_request_duration_seconds_bucket{le=\"+Inf\",kind=\"PUT_VALUE\"}"];
    assert!(puts_timed >= 1.0, "{metrics:?}");
    assert!(puts_timed <= puts_sent, "{metrics:?}");

    // The metrics keep describing the first node after another one is selected.
    submit(&mut commands, "be n7");
    let mut other_state = observed.next_selected().await.expect("another node is shown");
    other_state.wait_for(|state| state.buckets.entry_count() > 0).await.expect("the node should be running");
    assert_metrics_match(&first_state, address).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_metrics_are_served_and_slow_clients_block_nothing() {
    let config = demo::Config::new(2, 7, node::Config::new(new_identity()));
    let session = common::start_session(session::Config::Demo(config));
    let address = serve_metrics(&session.observed);
    let run_clients = move || {
        let oversized = format!("GET /metrics HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(9_000));
        for (request, status) in [
            ("GET / HTTP/1.1\r\n\r\n", "404"),
            ("GET /metrics/../etc/passwd HTTP/1.1\r\n\r\n", "404"),
            ("POST /metrics HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello", "405"),
            ("DELETE /metrics HTTP/1.1\r\n\r\n", "405"),
            ("\r\n\r\n", "404"),
            (&oversized, "400"),
            ("GET /metrics?a=b HTTP/1.0\n\n", "200"),
        ] {
            let response = send_request(address, request);
            assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {response}");
        }

        let head = send_request(address, "HEAD /metrics HTTP/1.1\r\n\r\n");
        assert!(head.starts_with("HTTP/1.1 200 "), "{head}");
        assert!(!head.contains("Content-Length: 0\r\n"), "HEAD should report the length of the metrics: {head}");
        assert!(head.ends_with("\r\n\r\n"), "HEAD should get no body: {head}");

        // Open more connections than the server handles at once. Each sends a partial request and then stalls.
        let slow_clients: Vec<_> = (0..9)
            .map(|_| {
                let mut stream = TcpStream::connect(address).expect("the server should be listening");
                stream.write_all(b"GET /metrics HTTP/1.1\r\n").expect("failed to write");
                stream
            })
            .collect();
        assert!(!scrape(address).is_empty());
        drop(slow_clients);
    };
    spawn_blocking(run_clients).await.expect("a client panicked");
}

/// Starts kadscope with its metrics endpoint on `port`.
fn spawn_with_metrics(port: u16, arguments: &[&str]) -> Child {
    let mut command = kadscope();
    command.args(arguments).args(["--metrics", &port.to_string()]);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("failed to start the process")
}

#[test]
fn run_and_serve_expose_metrics() {
    let (_run_reservation, port) = reserve_port();
    let mut run = spawn_with_metrics(port, &["run", "--demo", "20", "-"]);
    let stdin = run.stdin.as_mut().expect("stdin is piped");
    stdin.write_all(b"put greeting hello\n").expect("failed to write");
    let mut stdout = read_pipe(run.stdout.take()).lines().map_while(Result::ok);
    assert!(stdout.any(|line| line.starts_with("ok: put greeting")), "the put should succeed");

    let run_series: BTreeSet<_> = scrape(([127, 0, 0, 1], port).into()).into_keys().collect();
    run.kill().expect("failed to kill kadscope");
    wait_for_exit(&mut run);

    let (_serve_reservation, port) = reserve_port();
    let mut serve = spawn_with_metrics(port, &[&["serve"], &LOOPBACK_ARGS[..]].concat());
    let mut stderr = read_pipe(serve.stderr.take()).lines().map_while(Result::ok);
    let mut log = String::new();
    while !(log.contains("listening on") && log.contains("serving metrics at")) {
        log += &stderr.next().expect("both addresses should be logged");
    }
    assert!(log.contains(&format!("✓ serving metrics at http://127.0.0.1:{port}/metrics")), "{log}");

    // Series must be present with a value of 0, so that Prometheus can tell "empty" from "missing" and sees the first
    // increase of a counter.
    let metrics = scrape(([127, 0, 0, 1], port).into());
    assert_eq!(metrics["kadscope_routing_table_peers{cpl=\"0\"}"].to_string(), "0");
    assert_eq!(metrics["kadscope_request_failures_total{code=\"refused\"}"].to_string(), "0");
    let missing_in_demo: Vec<_> = metrics.keys().filter(|series| !run_series.contains(*series)).collect();
    assert_eq!(missing_in_demo, BYTE_COUNTERS);
    assert_eq!(BYTE_COUNTERS.map(|series| metrics[series].to_string()), ["0", "0"]);
    serve.kill().expect("failed to kill kadscope");
    wait_for_exit(&mut serve);
}

#[test]
fn bytes_of_a_real_node_are_exported() {
    let (_metrics_reservation, metrics_port) = reserve_port();
    let (_node_reservation, node_port) = reserve_port();
    let address = format!("/ip4/127.0.0.1/tcp/{node_port}");
    let mut serve = spawn_with_metrics(metrics_port, &["serve", "--no-mdns", "--listen", &address]);
    let mut log = read_pipe(serve.stderr.take()).lines().map_while(Result::ok);
    assert!(log.any(|line| line.contains("listening on")), "the node should start");

    let put = format!("put key {}", "x".repeat(5_000));
    let mut client = kadscope();
    client.arg("run").args(LOOPBACK_ARGS).args(["--peer", &address, "-c", &put]);
    let output = client.run_to_end().expect("failed to start kadscope");
    assert!(output.status.success(), "{output:?}");

    let counters = || {
        let metrics = scrape(([127, 0, 0, 1], metrics_port).into());
        BYTE_COUNTERS.map(|series| metrics[series])
    };
    let has_counted = || matches!(counters(), [received, sent] if received > 5_000.0 && sent > 0.0);
    wait_until(has_counted, || format!("the counters are {:?}", counters()));
    serve.kill().expect("failed to kill kadscope");
    wait_for_exit(&mut serve);
}

#[cfg(unix)]
#[test]
fn explorer_exposes_metrics() {
    use crate::common::terminal::{Terminal, pty_size};

    let (_reservation, port) = reserve_port();
    let arguments = ["demo", "20", "--expert", "--metrics", &format!("localhost:{port}")];

    let mut terminal = Terminal::spawn(kadscope().args(arguments), pty_size(40, 120));
    terminal.wait_for("Peers");
    assert!(!scrape(([127, 0, 0, 1], port).into()).is_empty());
    terminal.type_line("quit");
}

#[test]
fn metrics_address_in_use_is_reported() {
    let occupied = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = occupied.local_addr().expect("the socket is bound").port();
    for arguments in [&["run", "-c", "help"][..], &["serve"]] {
        let output = collect_output(spawn_with_metrics(port, &[arguments, &LOOPBACK_ARGS].concat()));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(stderr.contains(&format!("--metrics: cannot listen on 127.0.0.1:{port}: ")), "{stderr}");
    }
}
