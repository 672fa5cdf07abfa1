//! Files that the explorer writes: history, log, recordings, exports and screens.

use std::{
    fs,
    os::unix::fs::{FileTypeExt as _, symlink},
    path::Path,
};

use serde_json::Value;

use super::replay::open_at_end;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        files::{create_named_pipe, create_null_device},
        report_skipped, temp_dir,
        terminal::{Terminal, key},
        wait::wait_until,
    },
    ui::pty::{path_in, read_file, wait_for_file_text},
};

fn demo_with_history(path: &Path) -> Terminal {
    Terminal::start_small_demo_with(&[], &[("KADSCOPE_HISTORY", &path.display().to_string())])
}

#[test]
fn history_of_killed_sessions_is_kept() {
    let folder = temp_dir();
    let path = folder.path().join("history");
    let mut sessions = [demo_with_history(&path), demo_with_history(&path)];
    for (index, line) in [(0, "get first"), (1, "get second"), (0, "get third")] {
        sessions[index].type_line(line);
        wait_for_file_text(&folder, "history", &format!("{line}\n"));
    }
    for session in &sessions {
        session.send_signal("KILL");
    }
    assert_eq!(read_file(&folder, "history"), "get first\nget second\nget third\n");
}

#[test]
fn unreadable_history_is_reported_once_and_left_alone() {
    let folder = temp_dir();
    let path = folder.path().join("history");
    // Not even root can read a link to itself.
    symlink(&path, &path).expect("failed to create the link");
    let mut session = demo_with_history(&path);
    session.wait_for("cannot save the command history to ");
    session.run("get a", "get a: not found");
    session.assert_hides("the command history");
    session.quit();
    assert!(path.is_symlink());
}

#[test]
fn history_device_is_not_replaced() {
    let folder = temp_dir();
    let Some(path) = create_null_device(folder.path()) else { return };
    let mut session = demo_with_history(&path);
    session.run("get a", "get a: not found");
    session.quit();
    assert!(fs::metadata(&path).expect("the device should exist").file_type().is_char_device());
}

#[test]
fn log_is_written_to_given_file() {
    let session = Terminal::start_small_demo_with(&["--log", "log"], &[]);
    assert!(session.home.path().join("log").exists());
    session.quit();
}

#[test]
fn full_log_leaves_screen_intact() {
    if !Path::new("/dev/full").exists() {
        report_skipped("there is no /dev/full here");
        return;
    }
    let session = Terminal::start_small_demo_with(&["--log", "/dev/full"], &[("KADSCOPE_LOG", "debug")]);
    session.wait_for("the log is incomplete: /dev/full: No space left on device");
    assert_not_contains(&String::from_utf8_lossy(&session.bytes()), "tracing");
    session.terminate();
}

#[test]
fn explorer_does_not_write_files_to_own_terminal() {
    let mut session = Terminal::start_small_demo_with(&["--log", "/dev/stderr"], &[("KADSCOPE_LOG", "debug")]);
    // An idle network logs nothing.
    session.type_line("get a");
    // If the start of the network has already caused the warning, the first key dismisses it.
    session.wait_for_in_any_frame("the log is incomplete: /dev/stderr: the explorer is using this terminal");
    for (command, file) in [("record", "/dev/stdout"), ("export", "/dev/tty"), ("screen", "/dev/fd/2")] {
        session.type_line(&format!("{command} {file}"));
        session.wait_for(&format!("{command}: cannot write {file}: the explorer is using this terminal"));
    }
    session.terminate();
}

#[test]
fn pipe_without_reader_does_not_freeze_explorer() {
    let mut session = Terminal::start_small_demo();
    create_named_pipe(session.home.path());
    for command in ["record", "export", "screen"] {
        session.type_line(&format!("{command} pipe"));
        session.wait_for(&format!("{command}: cannot write pipe: no process is reading from this pipe"));
    }
    session.send_signal("TERM");
    let (status, _) = session.wait_for_end();
    assert_eq!(status.exit_code(), 128 + 15);
}

#[test]
fn unsupported_formats_are_not_saved() {
    let mut session = Terminal::start_small_demo();
    session.type_line("screen lookup.PNG");
    session.wait_for("lookup.PNG not saved: this format is not supported. Use a name that ends in .svg");
    session.run("export now.json.gz", "now.json.gz not saved");
    for name in ["lookup.PNG", "now.json.gz"] {
        assert!(!session.home.path().join(name).exists(), "{name}");
    }
    session.quit();
}

/// Waits until a recording has a routing table with this many connected peers. A node reports its table at most twice
/// per second, so the report may follow the result of the query that made the connections.
#[track_caller]
fn wait_for_connected_table(session: &Terminal, recording: &str, peers: usize) {
    let is_connected_table = |line: &str| {
        line.contains(r#""event":"routing_table""#) && line.matches(r#""connected":true"#).count() == peers
    };
    wait_until(
        || read_file(&session.home, recording).lines().any(is_connected_table),
        || format!("no routing table has {peers} connected peers:\n{}", read_file(&session.home, recording)),
    );
}

#[test]
fn explorer_and_replay_save_files() {
    const NARRATION: &str = "Stored on 11 peers and on this node";

    let mut live = Terminal::start_small_demo();
    live.run("be n0", "n0 is already selected");
    live.run("record a.jsonl", "recording to a.jsonl");
    live.wait_for(" REC ");
    live.run("put greeting hello", "acknowledged by 11 of 11");
    wait_for_connected_table(&live, "a.jsonl", 11);
    live.run("export a.json", "export: saved a.json");
    // Idle connections close after a few seconds, which changes the routing table again.
    live.run("record off", "lines to a.jsonl");
    live.wait_until_hidden(" REC ");
    live.run("screen a.txt", "screen: saved a.txt");
    live.run("screen /nowhere/a.txt", "screen: cannot write /nowhere/a.txt: No such file or directory");
    let live_screen = read_file(&live.home, "a.txt");
    assert_contains(&live_screen, NARRATION);
    assert_eq!(live_screen.lines().count(), 30, "the file should have one line per row of the window");
    assert_contains(&read_file(&live.home, "a.json"), "acknowledged by 11 of 11");

    let (mut replay, _) = open_at_end(&path_in(&live.home, "a.jsonl"));
    replay.wait_for(NARRATION);
    replay.run(":export b.json", "export: saved b.json");
    replay.run("screen b.txt", "screen: saved b.txt");
    let replay_screen = read_file(&replay.home, "b.txt");
    assert_contains(&replay_screen, " REPLAY");
    assert_contains(&replay_screen, NARRATION);

    let parse = |text: String| serde_json::from_str::<Value>(&text).expect("the export should be JSON");
    let live_export = parse(read_file(&live.home, "a.json"));
    let replay_export = parse(read_file(&replay.home, "b.json"));
    for field in ["peer", "name", "buckets", "queries"] {
        assert_eq!(live_export[field], replay_export[field], "{field}");
    }
    if Path::new("/dev/full").exists() {
        replay.run("export /dev/full", "export: cannot write /dev/full: No space left on device");
    }
    replay.quit();
    live.quit();
}

#[test]
fn failed_recording_is_reported_and_explorer_continues() {
    let mut session = Terminal::start_small_demo_with(&["--record", "gone.jsonl"], &[]);
    session.wait_for(" REC ");
    session.type_keys(key::F5);
    session.wait_for("Notices, newest first");
    let path = session.home.path().join("gone.jsonl");
    wait_until(|| path.exists(), || session.contents());
    fs::remove_file(&path).expect("failed to remove the recording");

    // The query gives the recorder something to write.
    session.run("put a b", "recording stopped: gone.jsonl was deleted");
    session.wait_until_hidden(" REC ");
    if Path::new("/dev/full").exists() {
        session.run("record /dev/full", "recording stopped: cannot write /dev/full: No space left on device");
        session.wait_until_hidden(" REC ");
    }
    session.run("get a", "get a: b (found ");
    session.run("record here.jsonl", "recording to here.jsonl");
    session.quit();
}
