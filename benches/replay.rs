//! Measures how long it takes to play a recording of a million events to its end, and to jump within it; and how much
//! memory that needs. Also how long `kadscope check` takes.
//!
//! `cargo bench --bench replay`. The events come from a real session in a demo network, repeated with other query
//! numbers. The keys stay the same: otherwise each lookup would break rules, and their list would take memory.

#![expect(clippy::print_stdout, reason = "a measurement prints its figures")]

#[path = "../tests/suite/common/memory.rs"]
mod memory;

use std::{
    fs::File,
    io::{self, BufWriter, Write as _},
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use kadscope::check::{self, Config};
use kadscope_engine::{
    dht::{Cause, Event, NodeEvent, QueryId, Rpc, Timestamp},
    recording::{
        Player,
        line::{Derived, Encoder, Read, read},
        stream,
    },
    session::Past,
};
use memory::resident;

/// Events in the recording.
const MILLION: u64 = 1_000_000;

fn main() {
    let folder = tempfile::tempdir().expect("a folder");
    let (session, path) = (folder.path().join("session.jsonl"), folder.path().join("million.jsonl"));
    record(&session);
    let size = multiply(&session, &path);
    println!("{MILLION} events, {} MB", size / 1_000_000);

    check(&path);
    let before = resident();
    let start = Instant::now();
    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    let opened = start.elapsed();
    player.to_end();
    let to_end = start.elapsed();
    assert_eq!(player.place().0, MILLION, "all are played");
    println!("opened after {opened:.1?}, played to the end after {to_end:.2?}; target: 2 s");
    println!("memory: {} MB more", resident().saturating_sub(before) / 1024);

    let mut rng = fastrand::Rng::with_seed(7);
    let mut jumps: Vec<Duration> = (0..200)
        .map(|_| {
            let to = rng.u64(..MILLION);
            let start = Instant::now();
            player.to_event(to);
            start.elapsed()
        })
        .collect();
    jumps.sort_unstable();
    println!("jumps: half within {:.1?}, all within {:.1?}; target: 300 ms", jumps[100], jumps[199]);
    println!("memory: {} MB more", resident().saturating_sub(before) / 1024);
}

/// Measures `kadscope check`, beside the time that reading alone takes.
fn check(path: &Path) {
    let start = Instant::now();
    let lines = stream(File::open(path).expect("is there")).expect("is a recording").count();
    let read = start.elapsed();
    let (before, start) = (resident(), Instant::now());
    let files = vec![path.to_owned()];
    let config = Config { files, rules: None, k: None, alpha: None, is_json: false, is_quiet: true };
    let outcome = check::run(&config, io::stdout()).expect("can be printed");
    let (checked, more) = (start.elapsed(), resident().saturating_sub(before) / 1024);
    println!("{lines} lines read in {read:.2?}, checked in {checked:.2?} ({outcome:?}), with {more} MB more");
}

/// Records a session of the real program.
fn record(to: &Path) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    command.args(["run", "--demo", "1000", "--json", "--seed", "7"]);
    for n in 0..30 {
        command.args(["-c", &format!("put k{n} value {n}"), "-c", &format!("get k{n}"), "-c", &format!("get none{n}")]);
    }
    let file = File::create(to).expect("can be written");
    command.stdout(file).status().expect("runs");
}

/// Writes a million events by repeating those of a session. Returns the number of bytes.
fn multiply(from: &Path, to: &Path) -> u64 {
    let text = std::fs::read(from).expect("is there");
    let mut events = Vec::new();
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        if let Ok(Read::Event(at, event)) = read(line) {
            events.push((at, event));
        }
    }
    let first = events.iter().position(|(_, event)| matches!(event, Event::Command { .. })).expect("a command");
    let (length, queries) = (events[events.len() - 1].0.0, 1_000);
    let mut out = BufWriter::new(File::create(to).expect("can be written"));
    let mut encoder = Encoder::default();
    let mut bytes = 0;
    for n in 0..MILLION {
        let n = usize::try_from(n).expect("small");
        let (lap, at) = match n.checked_sub(first) {
            None => (0, n),
            Some(n) => ((n / (events.len() - first)) as u64, first + n % (events.len() - first)),
        };
        let (time, mut event) = events[at].clone();
        match &mut event {
            Event::Command { n, .. } => *n += lap * queries,
            Event::Node(NodeEvent::QueryStarted { query, cause, .. }) => {
                query.0 += lap * queries;
                if let Cause::Command(n) = cause {
                    *n += lap * queries;
                }
            }
            Event::Truth { query, .. }
            | Event::Node(
                NodeEvent::Rpc(Rpc { query: Some(query), .. })
                | NodeEvent::RecordFound { query, .. }
                | NodeEvent::QueryFinished { query, .. },
            ) => *query = QueryId(query.0 + lap * queries),
            _ => {}
        }
        let line = encoder.lines(Timestamp(time.0 + lap * length), &event, &Derived::Nothing);
        bytes += line.len() as u64;
        out.write_all(line).expect("can be written");
    }
    out.flush().expect("can be written");
    bytes
}
