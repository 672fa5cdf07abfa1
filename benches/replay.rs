//! Measures the time and memory needed to play, seek in, and check a recording of a million events.
//!
//! The recording repeats a real session in a demo network with new query IDs. The keys stay the same. Otherwise every
//! lookup would violate the rules of `kadscope check`, and the list of violations would distort the memory use.
//!
//! Run it with `cargo bench --bench replay`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite"]
mod suite {
    pub(crate) mod common;
}

use std::{
    fs::File,
    io::{self, BufWriter, Write as _},
    path::Path,
    time::Instant,
};

use kadscope::check::{self, Config};
use kadscope_engine::{
    dht::{Cause, NodeEvent, Rpc, Timestamp},
    event::Event,
    recording::{
        Player,
        line::{DecodedLine, Derived, Encoder, decode_line},
        stream,
    },
    replay::ReplayModel,
};
use suite::common::{memory::resident_memory_kb, process::kadscope};

/// The number of events in the recording.
const EVENT_COUNT: u64 = 1_000_000;
/// The number of random seeks that are timed.
const SEEK_COUNT: usize = 200;
/// How much query and command IDs grow with each repetition. This must exceed every ID of the original session.
const IDS_PER_REPETITION: u64 = 1_000;

fn main() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let session_path = dir.path().join("session.jsonl");
    let recording_path = dir.path().join("million.jsonl");
    record_session(&session_path);
    let size = write_repeated(&read_events(&session_path), &recording_path);
    println!("{EVENT_COUNT} events, {} MB", size / 1_000_000);

    measure_check(&recording_path);
    measure_player(&recording_path);
}

fn measure_player(path: &Path) {
    let memory_before = resident_memory_kb();
    let start = Instant::now();
    let mut player = Player::open(path, ReplayModel::default()).expect("failed to open recording");
    let open_time = start.elapsed();
    player.seek_to_end();
    let play_time = start.elapsed();
    assert_eq!(player.position().events, EVENT_COUNT, "not all events were played");
    println!("opened after {open_time:.1?}, played to the end after {play_time:.2?}; target: 2 s");
    println!("memory: {} MB more", resident_memory_kb().saturating_sub(memory_before) / 1024);

    let mut rng = fastrand::Rng::with_seed(7);
    let mut seek_times = Vec::with_capacity(SEEK_COUNT);
    for _ in 0..SEEK_COUNT {
        let target = rng.u64(..EVENT_COUNT);
        let start = Instant::now();
        player.seek_to_event(target);
        seek_times.push(start.elapsed());
    }

    seek_times.sort_unstable();
    let median = seek_times[SEEK_COUNT / 2];
    let max = seek_times[SEEK_COUNT - 1];
    println!("jumps: half within {median:.1?}, all within {max:.1?}; target: 300 ms");
    println!("memory: {} MB more", resident_memory_kb().saturating_sub(memory_before) / 1024);
}

/// Compares the time of `kadscope check` with the time it takes just to read the file.
fn measure_check(path: &Path) {
    let start = Instant::now();
    let lines = stream(File::open(path).expect("failed to open file")).expect("failed to open recording").count();
    let read_time = start.elapsed();

    let memory_before = resident_memory_kb();
    let start = Instant::now();
    let config = Config {
        files: vec![path.to_owned()],
        rules: None,
        k: None,
        alpha: None,
        disjoint_paths: false,
        json: false,
        quiet: true,
    };
    let outcome =
        check::run(&config, io::stdout(), kadscope::stderr::print_message).expect("failed to write to stdout");
    let check_time = start.elapsed();
    let added_mb = resident_memory_kb().saturating_sub(memory_before) / 1024;

    println!(
        "{lines} lines read in {read_time:.2?}, checked in {check_time:.2?} ({outcome:?}), with {added_mb} MB more"
    );
}

/// Runs kadscope with a mix of queries, and records its events to `path`.
fn record_session(path: &Path) {
    let mut command = kadscope();
    command.args(["run", "--demo", "1000", "--json", "--seed", "7"]);
    for index in 0..30 {
        command.args(["-c", &format!("put k{index} value {index}")]);
        command.args(["-c", &format!("get k{index}")]);
        command.args(["-c", &format!("get none{index}")]);
    }

    let file = File::create(path).expect("failed to create file");
    command.stdout(file).status().expect("failed to start the process");
}

fn read_events(path: &Path) -> Vec<(Timestamp, Event)> {
    let bytes = std::fs::read(path).expect("failed to read file");
    bytes
        .split_inclusive(|byte| *byte == b'\n')
        .filter_map(|line| match decode_line(line) {
            Ok(DecodedLine::Event(time, event)) => Some((time, event)),
            _ => None,
        })
        .collect()
}

/// Writes a recording of `EVENT_COUNT` events, and returns its size in bytes.
///
/// The events before the first command are written once, and the rest are repeated.
fn write_repeated(events: &[(Timestamp, Event)], path: &Path) -> u64 {
    let first_command =
        events.iter().position(|(_, event)| matches!(event, Event::Command { .. })).expect("the session has commands");
    let (preamble, body) = events.split_at(first_command);
    let (end_time, _) = events.last().expect("the session is not empty");

    let preamble = preamble.iter().map(|entry| (0, entry));
    let repetitions = (0..).flat_map(|repetition| body.iter().map(move |entry| (repetition, entry)));
    let event_count = usize::try_from(EVENT_COUNT).expect("the count fits into usize");

    let mut writer = BufWriter::new(File::create(path).expect("failed to create file"));
    let mut encoder = Encoder::default();
    let mut size = 0;
    for (repetition, (time, event)) in preamble.chain(repetitions).take(event_count) {
        let mut event = event.clone();
        offset_ids(&mut event, repetition * IDS_PER_REPETITION);

        let line = encoder.encode(Timestamp(time.0 + repetition * end_time.0), &event, &Derived::Nothing);
        size += line.len() as u64;
        writer.write_all(line).expect("failed to write file");
    }
    writer.flush().expect("failed to write file");
    size
}

/// Adds `offset` to the query and command IDs in an event.
fn offset_ids(event: &mut Event, offset: u64) {
    match event {
        Event::Command { command_id, .. } => command_id.0 += offset,
        Event::Node(NodeEvent::QueryStarted { query, cause, .. }) => {
            query.0 += offset;
            if let Cause::Command(command_id) = cause {
                *command_id += offset;
            }
        }
        Event::Truth { query, .. }
        | Event::Node(
            NodeEvent::Rpc(Rpc { query: Some(query), .. })
            | NodeEvent::RecordFound { query, .. }
            | NodeEvent::QueryFinished { query, .. },
        ) => query.0 += offset,
        _ => {}
    }
}
