//! The benchmark itself, which attaches its viewer through a Unix socket.

use std::{
    env, fs,
    io::{BufRead as _, BufReader},
    net::TcpStream,
    os::unix::net::UnixStream,
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use futures::{StreamExt as _, stream};

use crate::suite::common::{
    memory::process_resident_memory_kb,
    process::kadscope,
    reserve_port,
    scripted::{FIND_NODE, KEY_FIELD, ScriptedClient, encode_field, encode_message},
    wait::wait_until,
};

/// The number of requests that are sent if no argument is given.
const DEFAULT_REQUEST_COUNT: u64 = 1_000_000;
/// The number of requests in flight. kad handles at most 32 at once on one connection.
const MAX_CONCURRENT_REQUESTS: usize = 24;
/// The requests are sent in this many batches, with a line of results after each.
const BATCH_COUNT: u64 = 10;

/// Statistics that the viewer thread shares with the main task.
#[derive(Default)]
struct ViewerStats {
    lines: AtomicU64,
    /// The longest lag since the main task last reset this value.
    max_lag_micros: AtomicU64,
}

pub(crate) async fn run() {
    let request_count = env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(DEFAULT_REQUEST_COUNT);
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let socket_path = dir.path().join("socket");
    let (_reservation, port) = reserve_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");

    let mut server = kadscope()
        .args(["serve", "--no-mdns", "--listen", &address, "--socket"])
        .arg(&socket_path)
        .stderr(Stdio::null())
        .spawn()
        .expect("failed to start the process");
    let is_listening = || fs::metadata(&socket_path).is_ok() && TcpStream::connect(("127.0.0.1", port)).is_ok();
    wait_until(is_listening, || "the server did not start".to_owned());

    let stats = Arc::new(ViewerStats::default());
    let viewer = UnixStream::connect(&socket_path).expect("failed to attach to the server");
    thread::spawn({
        let stats = Arc::clone(&stats);
        move || run_viewer(&viewer, &stats)
    });

    let client = ScriptedClient::connect(address.parse().expect("valid multiaddr")).await;
    let start = Instant::now();
    for batch in 1..=BATCH_COUNT {
        let request = |index: u64| {
            encode_message(FIND_NODE, &[encode_field(KEY_FIELD, format!("key {batch} {index}").into_bytes())])
        };
        stream::iter(0..request_count / BATCH_COUNT)
            .map(|index| client.request(request(index)))
            .buffer_unordered(MAX_CONCURRENT_REQUESTS)
            .for_each(|_| async {})
            .await;

        println!(
            "{:>9} requests after {:>4} s: {} MB, {} lines seen, longest lag {} ms",
            batch * request_count / BATCH_COUNT,
            start.elapsed().as_secs(),
            process_resident_memory_kb(&server.id().to_string()) / 1024,
            stats.lines.load(Relaxed),
            stats.max_lag_micros.swap(0, Relaxed) / 1000,
        );
    }

    server.kill().expect("failed to kill kadscope");
    server.wait().expect("failed to wait for the process");
}

/// Reads the event stream, counts its lines, and tracks how late they arrive.
///
/// The server has its own clock, so the lag is measured relative to the first line.
fn run_viewer(socket: &UnixStream, stats: &ViewerStats) {
    let mut first_line = None;
    for line in BufReader::new(socket).lines().map_while(Result::ok) {
        let event: serde_json::Value = serde_json::from_str(&line).expect("valid JSON");
        let event_time = Duration::from_secs_f64(event["t"].as_f64().expect("`t` is a number"));

        let (first_event_time, first_arrival) = *first_line.get_or_insert_with(|| (event_time, Instant::now()));
        let lag = first_arrival.elapsed().saturating_sub(event_time.saturating_sub(first_event_time));

        stats.max_lag_micros.fetch_max(u64::try_from(lag.as_micros()).unwrap_or(u64::MAX), Relaxed);
        stats.lines.fetch_add(1, Relaxed);
    }
}
