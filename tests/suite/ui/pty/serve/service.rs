//! What happens to a node that runs for months: rotated files, a clock that is set, and restarts.

use std::{
    fs::{self, File},
    os::unix::{
        fs::{MetadataExt as _, PermissionsExt as _},
        net::{UnixListener, UnixStream},
    },
    path::Path,
};

use tempfile::TempDir;

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, send_signal, wait_for_exit},
        temp_dir,
        terminal::{Terminal, key},
        tools::report_missing_tool,
        wait::wait_until,
    },
    ui::pty::{headless_command, read_file, wait_for_file_text, write_file},
};

const SESSION_EVENT: &str = r#""event":"session""#;
const SOCKET_RECREATED_NOTICE: &str = "socket was deleted and has been recreated";
const WITH_RECORDING_AND_LOG: [&str; 4] = ["--record", "rec", "--log", "log"];

/// Checks that a recording starts with its node and ends with a complete line.
#[track_caller]
fn assert_playable(recording: &str) {
    assert_contains(recording.lines().next().unwrap_or_default(), SESSION_EVENT);
    assert!(recording.ends_with('\n'), "{recording}");
    assert_not_contains(recording, "\0");
}

/// Rotates the recording as `logrotate` does with `copytruncate`.
fn copy_and_truncate_recording(server: &Server, copy: &str) {
    fs::copy(server.path("rec"), server.path(copy)).expect("failed to copy the recording");
    write_file(&server.folder, "rec", "");
}

/// Stores a key, and waits until the command is in the current recording.
#[track_caller]
fn put_and_wait_for_recording(server: &Server, key: &str) {
    server.send(&format!("put {key} 1"));
    server.wait_for_text("rec", &format!("put {key} 1"));
}

/// Runs `serve` with one environment variable until it listens, and returns its standard error.
fn startup_notices(folder: &TempDir, name: &str, value: &str) -> String {
    let stderr = File::create(folder.path().join("stderr")).expect("failed to create the file");
    let mut command = headless_command(KADSCOPE_BIN, &["serve"]);
    let mut node = command.args(LOOPBACK_ARGS).env(name, value).stderr(stderr).spawn().expect("failed to start");
    wait_for_file_text(folder, "stderr", "listening on");
    send_signal(node.id(), "TERM");
    assert!(wait_for_exit(&mut node).success());
    read_file(folder, "stderr")
}

#[test]
fn log_has_keys_and_outcomes_but_no_values() {
    let holder = Server::start(&[]);
    let address = holder.address();
    let server = Server::start(&["--peer", &address, "--record", "rec"]);
    server.wait_for_text("rec", r#""change":"inserted""#);

    server.send("put color secret1\nPUT color secret2\nget color\nptu color secret3\nput color \"secret4");
    server.wait_for_notice("get color: … (found here and at 1 peer");
    server.send(&format!("ask {address} color"));
    server.wait_for_notice("on color: value …");

    assert_contains(&server.notices(), "put color: acknowledged by 1 of 1 peer");
    assert_not_contains(&server.notices(), "secret");
    server.wait_for_text("rec", "put color secret1");
}

#[test]
fn rotated_files_continue_after_hangup() {
    let mut server = Server::start(&WITH_RECORDING_AND_LOG);
    server.wait_for_text("log", "DEBUG");
    put_and_wait_for_recording(&server, "before");
    server.rename("log", "log.1");
    server.rename("rec", "rec.1");
    server.signal("HUP");
    wait_until(|| Path::new(&server.path("log")).exists(), || server.notices());
    server.wait_for_text("rec", SESSION_EVENT);
    put_and_wait_for_recording(&server, "after");
    assert_contains(&server.read("rec.1"), "before");
    assert_not_contains(&server.read("rec.1"), "after");

    // If no file was moved, the recording simply continues.
    server.signal("HUP");
    put_and_wait_for_recording(&server, "again");
    assert_eq!(server.read("rec").matches(SESSION_EVENT).count(), 1);
    server.stop();
    assert_playable(&server.read("rec"));
}

/// `logrotate` does this if it is given all files of the data folder.
#[test]
fn rotated_recording_keeps_its_mode() {
    let server = Server::start(&WITH_RECORDING_AND_LOG);
    fs::set_permissions(server.path("rec"), fs::Permissions::from_mode(0o640)).expect("failed to set the mode");
    server.rename("rec", "rec.1");
    server.wait_for_text("rec", SESSION_EVENT);
    assert_eq!(fs::metadata(server.path("rec")).expect("the file exists").mode() & 0o777, 0o640);
}

#[test]
fn rotated_records_are_written_again() {
    let mut server = Server::start(&["--data", "data"]);
    server.send("put greeting hello");
    server.wait_for_text("data/records.jsonl", "greeting");
    // The file is replaced in one step. Otherwise, the node could rewrite it in between and be stopped before it has
    // noticed the second change.
    fs::hard_link(server.path("data/records.jsonl"), server.path("data/records.jsonl.1"))
        .expect("failed to link the records");
    write_file(&server.folder, "empty", "");
    server.rename("empty", "data/records.jsonl");
    server.wait_for_notice("The node has rewritten it with all its records");
    server.stop();

    server.restart(&["--data", "data"]);
    server.send("get greeting");
    server.attach().wait_for("get greeting: hello");
    server.stop();
}

#[test]
fn hangup_under_nohup_reopens_files() {
    let script = r#"trap '' HUP; exec "$0" serve --no-mdns --listen /ip4/127.0.0.1/tcp/0 --log log 2>notices"#;
    let session = Terminal::start_program("sh", &["-c", script, KADSCOPE_BIN], &[("KADSCOPE_LOG", "debug")]);
    wait_for_file_text(&session.home, "notices", "listening on");
    let log = session.home.path().join("log");
    for extension in ["0", "1"] {
        fs::rename(&log, log.with_extension(extension)).expect("failed to rename the log");
        session.send_signal("HUP");
        wait_until(|| log.exists(), || read_file(&session.home, "notices"));
    }
    session.send_signal("TERM");
    session.assert_succeeds();
}

#[test]
fn hangup_ends_node_that_has_terminal() {
    let session = Terminal::start(&[&["serve"][..], &LOOPBACK_ARGS].concat());
    session.wait_for("listening on");
    session.send_signal("HUP");
    let (status, screen) = session.wait_for_end();
    assert!(status.success(), "{screen}");
    assert_contains(&screen, "stopped by SIGHUP");
}

#[test]
fn notices_use_time_zone_of_tz_and_report_unknown_one() {
    let notices = startup_notices(&temp_dir(), "TZ", "Nowhere/Nothing");
    assert_eq!(notices.matches("times are in UTC").count(), 1, "{notices}");
    assert_contains(&notices, " +00:00 ");

    if !Path::new("/usr/share/zoneinfo/Asia/Kathmandu").exists() {
        report_missing_tool("tzdata");
        return;
    }
    let notices = startup_notices(&temp_dir(), "TZ", "Asia/Kathmandu");
    for line in notices.lines() {
        assert_contains(line, " +05:45 ");
    }
    assert_not_contains(&notices, "UTC");
}

#[test]
fn notices_start_with_time_and_symbol() {
    let mut server = Server::start(&[]);
    server.send("put greeting hello\nget nothing");
    server.wait_for_notice("get nothing: ");
    server.stop();
    let notices = server.notices();
    for text in [" ✓ listening on", " > put …", " ✗ get nothing: ", " ! stopped by SIGTERM"] {
        let line = notices.lines().find_map(|line| line.split_once(text));
        let (time, _) = line.unwrap_or_else(|| panic!("{text:?} is missing from\n{notices}"));
        assert_eq!(time.len(), "2026-03-01 14:05:09 +01:00".len(), "{notices}");
        assert!(time.starts_with("20"), "{notices}");
    }
}

#[test]
fn notices_have_no_time_under_systemd() {
    let folder = temp_dir();
    let journal = fs::metadata(write_file(&folder, "stderr", "")).expect("the file should exist");
    let notices = startup_notices(&folder, "JOURNAL_STREAM", &format!("{}:{}", journal.dev(), journal.ino()));
    assert!(notices.starts_with("✓ peer ID "), "{notices}");
    assert!(notices.contains("\n✓ listening on"), "{notices}");
}

#[test]
fn moved_or_emptied_recording_continues_in_new_file() {
    let mut server = Server::start(&["--record", "rec"]);
    let mut viewer = server.attach_to("rec");
    put_and_wait_for_recording(&server, "first");
    server.rename("rec", "rec.1");
    server.wait_for_text("rec", SESSION_EVENT);
    put_and_wait_for_recording(&server, "second");
    viewer.wait_for("put second");

    copy_and_truncate_recording(&server, "rec.2");
    put_and_wait_for_recording(&server, "third");
    viewer.wait_for("put third");
    let recordings = ["rec.1", "rec.2", "rec"].map(|name| server.read(name)).concat();
    for key in ["first", "second", "third"] {
        assert_contains(&recordings, &format!(r#""line":"put {key} 1""#));
    }
    viewer.type_keys(key::CTRL_C);
    viewer.wait_for_end();
    server.stop();
    assert_playable(&server.read("rec"));
    assert_not_contains(&server.notices(), "recording stopped");
}

#[test]
fn deleted_socket_is_recreated_but_socket_of_another_node_is_kept() {
    let mut server = Server::start(&[]);
    let socket = server.socket();
    fs::remove_file(&socket).expect("failed to remove the socket");
    server.wait_for_notice(SOCKET_RECREATED_NOTICE);
    server.send("put greeting hello");
    server.wait_for_notice("put greeting: ");

    let other_listener = UnixListener::bind(server.path("other")).expect("failed to create a socket");
    server.rename("other", "socket");
    let fallback = format!("{socket}.{}", server.pid());
    server.wait_for_notice(&format!("another process has replaced {socket}; use `kadscope attach {fallback}`"));
    assert!(Path::new(&fallback).exists());
    server.stop();
    assert!(Path::new(&socket).exists(), "the socket of the other node was removed");

    // A socket that refuses connections is stale, and may be replaced.
    drop(other_listener);
    // A process that another test is starting keeps the socket open until it executes its program.
    wait_until(|| UnixStream::connect(&socket).is_err(), || "the socket still accepts connections".to_owned());
    server.restart(&[]);
    server.stop();
}

#[test]
fn damaged_end_of_recording_is_set_aside() {
    for damage in ["\0".repeat(5_000), r#"{"t":12.5,"event":"rp"#.to_owned()] {
        let folder = temp_dir();
        write_file(&folder, "rec", &damage);
        let mut server = Server::start_in(folder, &["--record", "rec"]);
        server.wait_for_notice(&format!("rec had {} damaged bytes", damage.len()));
        server.stop();
        assert_eq!(server.read("rec.damaged"), damage);
        assert_playable(&server.read("rec"));
    }
}

#[test]
fn limited_recording_keeps_two_files_within_its_size() {
    const LINE_LENGTH: usize = 900_000;

    let mut server = Server::start(&["--record", "rec", "--record-max", "10MB"]);
    let padding = "x".repeat(LINE_LENGTH);
    for number in 0..15 {
        // Even an invalid command is recorded.
        let prefix = format!("nonsense {number} ");
        server.send(&format!("{prefix}{padding}"));
        wait_until(|| ["rec", "rec.1"].iter().any(|name| server.read(name).contains(&prefix)), || server.notices());
    }
    server.stop();

    let older = server.read("rec.1");
    let newer = server.read("rec");
    assert_playable(&older);
    assert_playable(&newer);
    assert!(older.len() > LINE_LENGTH, "the older file has only {} bytes", older.len());
    assert!(older.len() + newer.len() <= 10_000_000, "the files have {} and {} bytes", older.len(), newer.len());
}

#[test]
fn viewer_shows_time_of_day_that_was_set_after_start() {
    let folder = temp_dir();
    // A Raspberry Pi has no battery for its clock, so it starts in the 1970s.
    write_file(&folder, "clock", "-1700000000");
    let mut server = Server::start_in(folder, &["--record", "rec"]);
    let mut viewer = server.attach();
    assert!(server.notices().starts_with("197"), "{}", server.notices());

    write_file(&server.folder, "clock", "0");
    server.wait_for_text("rec", r#""event":"clock""#);
    server.send("put later 1");
    viewer.wait_for("put later 1");
    viewer.type_keys(key::F5);
    viewer.wait_for("Notices, newest first");
    viewer.type_keys(key::ENTER);
    viewer.wait_for("into the session, at 20");
    viewer.assert_hides("expired");
    viewer.assert_hides("restarted");
    viewer.type_keys(key::CTRL_C);
    viewer.quit();
    server.stop();
}

#[derive(Clone, Copy, Debug)]
enum Disruption {
    Move,
    Hangup,
    Truncate,
    Clock,
    Socket,
    Restart,
}

impl Disruption {
    const ALL: [Self; 6] = [Self::Move, Self::Hangup, Self::Truncate, Self::Clock, Self::Socket, Self::Restart];

    /// Disrupts the node. If this rotates the recording, the old part gets the name `backup`.
    fn apply(self, server: &mut Server, round: usize, backup: &str) {
        match self {
            Self::Move => {
                server.rename("rec", backup);
                server.wait_for_text("rec", SESSION_EVENT);
            }
            Self::Hangup => {
                server.rename("rec", backup);
                server.rename("log", &format!("log.{round}"));
                server.signal("HUP");
                server.wait_for_text("rec", SESSION_EVENT);
            }
            Self::Truncate => copy_and_truncate_recording(server, backup),
            Self::Clock => {
                write_file(&server.folder, "clock", (round * 100_000).to_string());
            }
            Self::Socket => {
                fs::remove_file(server.socket()).expect("failed to remove the socket");
                // The file exists before the node listens on it, but the notice comes afterwards.
                wait_until(|| server.notices().matches(SOCKET_RECREATED_NOTICE).count() >= round, || server.notices());
            }
            Self::Restart => {
                server.stop();
                server.restart(&WITH_RECORDING_AND_LOG);
            }
        }
    }
}

/// Applies every disruption in each round, and checks that no event is lost and that both viewers stay live.
fn assert_survives_disruptions(rounds: usize) {
    let mut server = Server::start(&WITH_RECORDING_AND_LOG);
    let viewers = [server.attach(), server.attach_to("rec")];
    let mut files = vec!["rec".to_owned()];
    let mut keys = Vec::new();
    for round in 1..=rounds {
        for disruption in Disruption::ALL {
            let key = format!("{disruption:?}-{round}");
            let backup = format!("rec.{key}");
            disruption.apply(&mut server, round, &backup);
            if Path::new(&server.path(&backup)).exists() {
                files.push(backup);
            }
            put_and_wait_for_recording(&server, &key);
            for viewer in &viewers {
                viewer.wait_for(&format!("put {key} 1"));
                viewer.wait_for(" LIVE ");
            }
            keys.push(key);
        }
    }
    server.stop();

    let recordings: Vec<String> = files.iter().map(|name| server.read(name)).collect();
    for recording in &recordings {
        assert_playable(recording);
    }
    let all_events = recordings.concat();
    for key in keys {
        assert_contains(&all_events, &format!(r#""line":"put {key} 1""#));
    }
    for mut viewer in viewers {
        viewer.type_keys(key::CTRL_C);
        viewer.type_line("quit");
        viewer.wait_for_end();
    }
}

#[test]
fn disruptions_lose_no_event_and_no_viewer() {
    assert_survives_disruptions(1);
}

mod slow {
    #[test]
    #[ignore = "restarts a node several times: cargo test -- --ignored slow::"]
    fn repeated_disruptions_lose_no_event_and_no_viewer() {
        super::assert_survives_disruptions(3);
    }
}

#[test]
fn node_rejoins_after_its_machine_has_slept() {
    let peer = Server::start(&[]);
    let sleeper = Server::start(&["--peer", &peer.address(), "--log", "log", "--record", "events"]);
    sleeper.wait_for_text("events", r#""event":"query_finished""#);
    assert!(!sleeper.read("log").contains("rejoining"));

    std::fs::write(sleeper.path("clock"), "600").expect("failed to set the clock");
    sleeper.wait_for_text("log", "rejoining after sleep");
}
