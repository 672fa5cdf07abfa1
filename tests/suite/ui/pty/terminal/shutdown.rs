//! Signals, closed terminals and crashes.
//!
//! The terminal must be restored, files must be complete, and the exit status must contain the signal.

use std::{env, fs, net::TcpListener, thread};

use kadscope::terminal::{MouseCapture, Screen as _, Tty};
use libp2p::PeerId;
use portable_pty::ExitStatus;

use crate::{
    common::{
        assertions::assert_contains,
        process::{KADSCOPE_BIN, loopback_args, send_signal},
        temp_dir,
        terminal::{Terminal, exit_on_close, key, lock},
        wait::wait_until,
    },
    ui::pty::{LEAVE_ALTERNATE_SCREEN, SMALL_DEMO, path_in, read_file, record_script},
};

/// Setting this variable makes `panicking_program` panic.
const PANIC_VARIABLE: &str = "KADSCOPE_TEST_TO_PANIC";

/// Sends a signal as soon as the terminal shows `marker`, and returns the exit status.
fn exit_on_signal(signal: &str, arguments: &[&str], marker: &str) -> ExitStatus {
    let session = Terminal::start(arguments);
    session.wait_for(marker);
    session.send_signal(signal);
    let (status, screen) = session.wait_for_end();
    assert_contains(&screen, &format!("kadscope: stopped by SIG{signal}"));
    status
}

/// Ends kadscope with each signal and by closing its terminal, and calls `check_files` after each run.
fn end_in_every_way(arguments: &[&str], marker: &str, check_files: impl Fn()) {
    for (signal, number) in [("HUP", 1), ("INT", 2), ("QUIT", 3), ("TERM", 15)] {
        assert_eq!(exit_on_signal(signal, arguments, marker).exit_code(), 128 + number, "SIG{signal}");
        check_files();
    }
    assert_eq!(exit_on_close(KADSCOPE_BIN, arguments, marker).exit_code(), 128 + 1);
    check_files();
}

fn assert_recording_is_always_complete(arguments: &[&str], marker: &str) {
    let folder = temp_dir();
    let path = path_in(&folder, "session.jsonl");
    end_in_every_way(&[arguments, &["--record", &path]].concat(), marker, || {
        let recording = read_file(&folder, "session.jsonl");
        assert!(recording.ends_with("}\n"), "{recording}");
        for line in recording.lines() {
            serde_json::from_str::<serde_json::Value>(line).expect("the line should be JSON");
        }
        fs::remove_file(&path).expect("failed to remove the recording");
    });
}

#[test]
fn signals_and_closed_terminal_end_explorer_cleanly() {
    assert_recording_is_always_complete(&SMALL_DEMO, "Peers");
}

#[test]
fn signals_and_closed_terminal_end_run_cleanly() {
    assert_recording_is_always_complete(&["run", "--demo=4", "-c", "put a b", "-c", "wait 1h"], "acknowledged by");
}

#[test]
fn signals_and_closed_terminal_end_replay_cleanly() {
    let folder = temp_dir();
    let path = record_script(&folder, &["put a b"]);
    let read = || fs::read_to_string(&path).expect("failed to read the recording");
    let original = read();
    end_in_every_way(&["replay", &path], " REPLAY ", || assert_eq!(read(), original));
}

#[test]
fn closed_terminal_ends_program_that_ignores_hangup() {
    let arguments = ["-c", r#"trap '' HUP; exec "$0" demo 12 --expert"#, KADSCOPE_BIN];
    assert_eq!(exit_on_close("sh", &arguments, "Peers").exit_code(), 128 + 1);
}

#[test]
fn demo_prints_command_that_restarts_it() {
    let mut session = Terminal::start(&["demo", "3"]);
    session.wait_for("n0>");
    session.type_keys(key::CTRL_C);
    session.wait_for("again to quit");
    session.type_keys(key::CTRL_C);
    let (_, screen) = session.wait_for_end();
    assert_contains(&screen, "the same network again: kadscope demo 3 --k 4 --seed ");
}

#[test]
fn control_z_suspends_program_started_by_shell() {
    // An inner script starts the program, and the shell stops and resumes both.
    let script = r#"set -m; sh -c '"$0" demo 12 --expert --seed 1; true' "$0"; echo the prompt; read line; fg"#;
    let mut session = Terminal::start_program("sh", &["-c", script, KADSCOPE_BIN], &[]);
    session.wait_for("Peers");
    session.type_keys(key::CTRL_Z);
    session.wait_for("the prompt");
    session.assert_terminal_restored();
    session.type_keys(key::ENTER);
    session.wait_for("Peers");
    session.quit();
}

#[test]
fn control_z_without_shell_continues() {
    const ENTER_ALTERNATE_SCREEN: &str = "\x1b[?1049h";

    let mut session = Terminal::start_small_demo();
    session.type_keys(key::CTRL_Z);
    wait_until(
        || String::from_utf8_lossy(&session.bytes()).matches(ENTER_ALTERNATE_SCREEN).count() == 2,
        || format!("the program did not resume:\n{}", session.contents()),
    );
    session.wait_for("Peers");
    session.quit();
}

#[test]
fn crash_restores_terminal() {
    // The shell outlives the program, because the terminal closes when its session leader ends.
    let script =
        r#"ulimit -c 0; sh -c 'echo $$ >pid; exec "$0" demo 12 --expert' "$0"; code=$?; read line; exit $code"#;
    for (signal, number) in [("ABRT", 6), ("KILL", 9)] {
        let mut session = Terminal::start_program("sh", &["-c", script, KADSCOPE_BIN], &[]);
        session.wait_for("Peers");
        let pid = read_file(&session.home, "pid").trim().parse().expect("the shell should have written the PID");
        send_signal(pid, signal);
        session.assert_terminal_restored();
        session.type_keys(key::ENTER);
        let (status, _) = session.wait_for_end();
        assert_eq!(status.exit_code(), 128 + number);
    }
}

#[test]
fn program_killed_while_suspended_leaves_screen_alone() {
    let script = r#"set -m; "$0" demo 12 --expert; kill -9 %1; wait"#;
    let mut session = Terminal::start_program("sh", &["-c", script, KADSCOPE_BIN], &[]);
    session.wait_for("Peers");
    session.type_keys(key::CTRL_Z);
    assert_eq!(session.into_raw_output().matches(LEAVE_ALTERNATE_SCREEN).count(), 1);
}

/// This does nothing in a normal test run. The next test runs it alone in a terminal.
#[test]
fn panicking_program() {
    if env::var_os(PANIC_VARIABLE).is_none() {
        return;
    }
    let mut tty = Tty::enter(MouseCapture::Enabled).expect("there should be a terminal");
    let task = thread::Builder::new().name("swarm".to_owned()).spawn(|| panic!("a bug in a task"));
    task.expect("failed to start the thread").join().expect_err("the thread should panic");
    tty.draw(|frame| frame.render_widget("drawing continues", frame.area())).expect("failed to draw");
    panic!("a bug in the loop");
}

#[test]
fn panic_is_printed_after_terminal_is_restored() {
    let test_program = env::current_exe().expect("failed to find the test program").display().to_string();
    let arguments = ["--exact", "ui::pty::terminal::shutdown::panicking_program", "--nocapture", "--test-threads=1"];
    let session = Terminal::start_program(&test_program, &arguments, &[(PANIC_VARIABLE, "1")]);
    let output = std::sync::Arc::clone(&session.output);
    let (status, screen) = session.wait_for_end();
    assert_ne!(status.exit_code(), 0);
    assert_contains(&screen, "a bug in a task");
    assert_contains(&screen, "a bug in the loop");

    let output = String::from_utf8_lossy(&lock(&output).bytes).into_owned();
    let offsets = ["drawing", LEAVE_ALTERNATE_SCREEN, "thread 'swarm'"].map(|text| output.find(text));
    assert!(offsets[0].is_some(), "{output:?}");
    assert!(offsets.is_sorted(), "{output:?}");
}

#[test]
fn put_that_waits_for_an_earlier_one_at_quit_is_saved() {
    let silent_peer = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = silent_peer.local_addr().expect("failed to read the port").port();
    let folder = temp_dir();
    let data = path_in(&folder, "data");
    let arguments = loopback_args(&["--data", &data]);

    let mut session = Terminal::start(&arguments);
    session.type_line(&format!("add {} /ip4/127.0.0.1/tcp/{port}", PeerId::random()));
    session.type_line("put color red");
    session.run("put color blue", "will run after");
    session.quit();
    drop(silent_peer);

    let mut session = Terminal::start(&arguments);
    session.run("get color", "get color: ");
    session.assert_shows("get color: blue");
}
