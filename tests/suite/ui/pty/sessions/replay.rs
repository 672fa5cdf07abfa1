//! Opening recordings, and moving through them.

use std::{fs, io::Write as _, process::Command};

use flate2::{Compression, write::GzEncoder};

use crate::{
    common::{
        assertions::assert_contains,
        temp_dir,
        terminal::{MouseButton, Position, Terminal, key},
    },
    ui::pty::{path_in, record_script, run_to_error, write_file},
};

const GET_RESULT: &str = "get a: b (found here and at 11 peers";

/// The position that the playback bar shows, as in `event 3 of 120`.
#[derive(Clone, Copy)]
struct EventCounter {
    current: u64,
    total: u64,
}

impl EventCounter {
    fn from_screen(screen: &str) -> Option<Self> {
        let (_, counter) = screen.lines().nth(1)?.split_once("event ")?;
        let (current, total) = counter.trim().split_once(" of ")?;
        Some(Self { current: current.parse().ok()?, total: total.parse().ok()? })
    }
}

/// Waits until the number of the current event matches the predicate, and returns it.
#[track_caller]
fn wait_for_event(session: &Terminal, predicate: impl Fn(u64) -> bool) -> u64 {
    session.wait_for_value("another event", |screen| {
        EventCounter::from_screen(screen).map(|counter| counter.current).filter(|current| predicate(*current))
    })
}

/// Presses a key that moves in the recording, and returns the number of the event that it moves to.
#[track_caller]
fn move_with(session: &mut Terminal, key: &str) -> u64 {
    let start = wait_for_event(session, |_| true);
    session.type_keys(key);
    wait_for_event(session, |event| event != start)
}

/// Moves to the start of a recording, where the node has first reported both its routing table and its counters.
#[track_caller]
fn move_to_start(session: &mut Terminal, path: &str) {
    let recording = fs::read_to_string(path).expect("failed to read the recording");
    let [table, counters] = [r#""event":"routing_table""#, r#""event":"requests""#]
        .map(|event| (1..).zip(recording.lines()).find(|(_, line)| line.contains(event)).expect(event).0);
    assert_eq!(move_with(session, "{"), u64::max(table, counters));
}

/// Opens a recording and moves to its end. Also returns the number of its events.
pub(super) fn open_at_end(path: &str) -> (Terminal, u64) {
    let mut session = Terminal::start(&["replay", path]);
    session.wait_for(" REPLAY ");
    session.type_keys("}");
    let total = session.wait_for_value("the end of the recording", |screen| {
        let counter = EventCounter::from_screen(screen)?;
        (counter.current == counter.total && screen.contains("‖ 1×")).then_some(counter.total)
    });
    (session, total)
}

#[test]
fn replay_moves_by_event_round_query_and_time() {
    let folder = temp_dir();
    let path = record_script(&folder, &["put a b", "get a", "get nothing"]);
    let (mut session, total) = open_at_end(&path);
    session.wait_for("get nothing: not found. ");
    assert_eq!(move_with(&mut session, key::LEFT), total - 1);
    assert_eq!(move_with(&mut session, key::RIGHT), total);

    // The playback bar is left of the event counter.
    let counter = session.locate("  event ");
    session.use_mouse(MouseButton::Left, Position { column: counter.column - 20, ..counter });
    wait_for_event(&session, |event| event < total);
    assert_eq!(move_with(&mut session, "}"), total);

    let third = move_with(&mut session, "(");
    session.wait_for("1 in flight");
    let second = move_with(&mut session, "(");
    let first = move_with(&mut session, "(");
    let events = [first, second, third, total];
    assert!(events.is_sorted_by(|earlier, later| earlier < later), "{events:?}");
    session.wait_until_hidden("acknowledged by");
    assert_eq!(move_with(&mut session, ")"), second);
    session.wait_for("put a: acknowledged by 11 of 11 peers");

    let round = move_with(&mut session, ",");
    assert!((first..second).contains(&round), "{round} is not in {first}..{second}");
    assert!(move_with(&mut session, ".") > round);

    move_to_start(&mut session, &path);

    session.type_keys("@");
    session.wait_for("> jump ");
    session.type_line("1h");
    wait_for_event(&session, |event| event == total);
    session.type_line("jump 50%");
    wait_for_event(&session, |event| event < total);
    session.type_line("jump 0s");
    wait_for_event(&session, |event| event == 1);

    for line in ["put x y", "kill n3", "record x.jsonl"] {
        session.run(line, "not possible in a recording, because there is no live network");
        session.type_keys(&["x", key::BACKSPACE].concat());
        session.wait_until_hidden("not possible in a recording");
    }
    session.type_keys(key::CTRL_C);
    session.assert_succeeds();
}

#[test]
fn replay_keeps_speed_and_stops_at_end() {
    let folder = temp_dir();
    let path = record_script(&folder, &["put a b", "wait 2s", "get a"]);
    let (mut session, total) = open_at_end(&path);
    move_to_start(&mut session, &path);
    session.type_keys("]]]]]]]]");
    session.wait_for("‖ 64×");
    session.type_keys(" ");
    wait_for_event(&session, |event| event == total);
    session.wait_for("‖ 64×");

    session.type_keys("{[[[[[[[[[[[");
    session.wait_for("‖ 1/8×");
    session.type_keys(" ");
    session.wait_for("▶ 1/8×");
    session.type_keys(" ");
    session.wait_for("‖ 1/8×");
    wait_for_event(&session, |event| event < total);
    session.type_keys(key::CTRL_C);
    session.assert_succeeds();
}

#[test]
fn replay_at_end_plays_again() {
    let folder = temp_dir();
    // At the lowest speed, the wait keeps the replay from reaching its end again for eight seconds.
    let path = record_script(&folder, &["put a b", "wait 1s", "get a"]);
    let (mut session, total) = open_at_end(&path);
    move_to_start(&mut session, &path);
    session.type_line(":jump 100%");
    wait_for_event(&session, |event| event == total);
    session.type_keys("\t");
    session.wait_for("Space play");
    session.type_keys("[[[");
    session.wait_for("‖ 1/8×");
    session.type_keys(" ");
    wait_for_event(&session, |event| event < total);
    session.terminate();
}

#[test]
fn replay_shows_node_selected_at_that_time() {
    let folder = temp_dir();
    let (mut session, _) = open_at_end(&record_script(&folder, &["put a b", "be n3", "get a"]));
    session.wait_for("n3 · demo");
    session.wait_for("n3> ");
    session.wait_for("get a: b");
    // That result belongs to n0.
    session.assert_hides("put a: acknowledged");

    let get_event = move_with(&mut session, "(");
    session.wait_for("n3 · demo");
    assert!(move_with(&mut session, "(") < get_event);
    session.wait_for("n0 · demo");
    session.wait_for("n0> ");
    session.assert_hides("switched to n3");

    move_with(&mut session, ")");
    session.wait_for("n3 · demo");
    session.wait_for("switched to n3");
    session.type_keys(key::F6);
    session.wait_for("12 running");
    session.terminate();
}

#[test]
fn gzipped_recording_opens_in_replay() {
    let folder = temp_dir();
    let path = record_script(&folder, &["put a b", "get a"]);
    let (session, plain_total) = open_at_end(&path);
    session.terminate();

    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&fs::read(&path).expect("failed to read the recording")).expect("failed to compress");
    let compressed = write_file(&folder, "session.jsonl.gz", encoder.finish().expect("failed to compress"));
    let (mut session, total) = open_at_end(&compressed);
    assert_eq!(total, plain_total);
    session.wait_for(GET_RESULT);
    session.type_line(":quit");
    session.assert_succeeds();
}

#[track_caller]
fn assert_refused(path: &str, reason: &str) {
    let message = run_to_error(&["replay", path], 2);
    assert!(message.starts_with(&format!("kadscope: {path}: {reason}")), "{message}");
}

#[test]
fn invalid_recording_is_refused_in_one_line() {
    let folder = temp_dir();
    assert_refused(&path_in(&folder, "missing"), "cannot read the file: No such file or directory");
    assert_refused(&folder.path().display().to_string(), "this is a directory");

    let long_line = vec![0; 20 * 1024 * 1024];
    let cases: [(&str, &[u8], &str); 8] = [
        ("empty", b"", "the file is empty"),
        ("text", b"dear diary\n", "not a recording: line 1: column 1: expected value"),
        ("binary", b"\x7fELF\x02\x01\x01\0\0", "not a recording: line 1: column 1: expected value"),
        ("json", b"{\"a\":1}\n", "not a recording: line 1: missing field `t`"),
        (
            "late",
            b"{\"t\":1,\"event\":\"notice\",\"text\":\"a\"}\n",
            "not a recording: line 1 does not identify the recorded node",
        ),
        ("long", &long_line, "not a recording: line 1 is too long"),
        ("gzip", b"\x1f\x8b\x08\0garbage", "the gzip file is damaged: "),
        ("zstd", b"\x28\xb5\x2f\xfd", "the file is compressed with zstd; decompress it first"),
    ];
    for (name, contents, reason) in cases {
        assert_refused(&write_file(&folder, name, contents), reason);
    }
}

#[test]
fn signal_ends_replay_while_recording_opens() {
    let folder = temp_dir();
    let pipe = path_in(&folder, "pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("failed to run mkfifo").success());
    for (signal, number) in [("SIGTERM", 15), ("SIGINT", 2)] {
        let mut session = Terminal::start(&["replay", &pipe]);
        session.wait_for("opening pipe: ");
        if signal == "SIGINT" {
            // The terminal turns this key into the signal.
            session.type_keys(key::CTRL_C);
        } else {
            session.send_signal("TERM");
        }
        let (status, screen) = session.wait_for_end();
        assert_eq!(status.exit_code(), 128 + number);
        assert_contains(&screen, &format!("kadscope: stopped by {signal}"));
    }
}

#[test]
fn damaged_recording_shows_notice_and_plays_rest() {
    let folder = temp_dir();
    let path = record_script(&folder, &["put a b", "get a"]);
    let intact = fs::read_to_string(path).expect("failed to read the recording");
    let with_second_line = |line: &str| intact.replacen('\n', &format!("\n{line}\n"), 1);
    let truncation_notice = format!("line {} is truncated; the recording ends here", intact.lines().count());
    let cases = [
        (
            intact.replacen(r#""version":1"#, r#""version":2"#, 1),
            "line 1: written by a newer kadscope (format version 2",
        ),
        (with_second_line(r#"{"t":0,"event":"moonrise"}"#), r#"line 2 skipped: unknown event "moonrise""#),
        (with_second_line("nonsense"), "line 2: column 2: expected ident"),
        (intact[..intact.len() - 20].to_owned(), &truncation_notice),
    ];
    for (contents, notice) in cases {
        let (mut session, _) = open_at_end(&write_file(&folder, "damaged", contents));
        session.wait_for(GET_RESULT);
        session.type_keys(key::F5);
        session.wait_for("Notices, newest first");
        session.wait_for(notice);
        session.type_line(":quit");
        session.assert_succeeds();
    }

    let with_unknown_field = intact.replacen(r#""event""#, r#""mood":{"good":[1]},"event""#, 1);
    assert_ne!(with_unknown_field, intact);
    let (session, _) = open_at_end(&write_file(&folder, "extended", with_unknown_field));
    session.wait_for(GET_RESULT);
    session.assert_hides("✗");
    session.terminate();
}
