//! Scripts and health checks report an outage.

use std::{
    io::Write as _,
    os::unix::net::UnixStream,
    process::{Command, Stdio},
};

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        process::{KADSCOPE_BIN, RunToEnd as _, kadscope, loopback_args, stderr_text},
        temp_dir,
        terminal::Terminal,
        wait::wait_until,
    },
    ui::pty::{path_in, read_file},
};

#[test]
fn script_gives_up_on_a_suspended_node() {
    let server = Server::start(&[]);
    server.signal("STOP");
    let mut attach = kadscope();
    attach.args(["attach", &server.socket(), "--timeout", "1s", "-c", "id"]);
    let output = attach.run_to_end().expect("failed to start");
    server.signal("CONT");

    assert_eq!(output.status.code(), Some(2));
    assert_contains(&stderr_text(&output), "no response within 3s; the program may be suspended");
}

#[test]
fn node_drops_a_viewer_that_stops_reading() {
    let server = Server::start(&[]);
    let mut suspended = UnixStream::connect(server.socket()).expect("failed to connect");
    let value = "x".repeat(15_000);
    let puts: Vec<String> = (0..400).map(|number| format!("put {number} {value}")).collect();
    server.send(&puts.join("\n"));
    // Reading would revive the viewer. An empty write fails once the node has closed the connection.
    wait_until(|| suspended.write(&[]).is_err(), || "the viewer was not dropped".to_owned());
    server.attach();
}

#[test]
fn script_waits_for_a_history_that_arrives_slowly() {
    let server = Server::start(&[]);
    // After the first event, 20 blanks take four seconds to arrive.
    let slow_link = r#""$0" attach --lines "$1" |
        { read -r line; printf '%s\n' "$line"; for _ in $(seq 20); do printf ' '; sleep 0.2; done; cat; }"#;
    let mut attach = kadscope();
    attach.args(["attach", "--timeout", "3s", "-c", "id", "--", "sh", "-c", slow_link, KADSCOPE_BIN, &server.socket()]);
    let output = attach.run_to_end().expect("failed to start");
    assert!(output.status.success(), "{}", stderr_text(&output));
}

#[test]
fn forwarding_command_ends_with_the_script() {
    let folder = temp_dir();
    let pid_file = path_in(&folder, "pid");
    let mut attach = kadscope();
    let script = r#"echo $$ >"$0"; trap 'touch "$0.term"; exit' TERM; echo no route >&2; while sleep 0.01; do :; done"#;
    attach.args(["attach", "--timeout", "3s", "-c", "id", "--", "sh", "-c", script, &pid_file]);
    let output = attach.run_to_end().expect("failed to start");
    assert_contains(&stderr_text(&output), ". The command printed: no route");
    assert!(folder.path().join("pid.term").exists(), "the command got no SIGTERM");

    let pid = read_file(&folder, "pid");
    let probe = Command::new("sh").args(["-c", "kill -0 $0", pid.trim()]).stderr(Stdio::null()).status();
    assert!(!probe.expect("failed to run sh").success(), "the command is still running");
}

#[test]
fn viewer_says_that_a_silent_program_may_be_suspended() {
    let server = Server::start(&[]);
    server.signal("STOP");
    let viewer = Terminal::start(&["attach", &server.socket()]);
    viewer.wait_for_wrapped("may be suspended");
    server.signal("CONT");
    viewer.wait_for("Routing table");
}

#[test]
fn repeated_copies_report_an_outage_and_its_end_once_each() {
    let mut server = Server::start(&[]);
    let address = server.address();
    let mut command = Command::new("sh");
    command.args(["-c", r#"exec "$@" 2>&1"#, "sh", KADSCOPE_BIN, "run", "-"]);
    let mut watcher = Process::start(command.args(loopback_args(&["--mode", "client", "--peer", &address])));
    watcher.send_line("copies a --every 1s");
    watcher.wait_for("copies a");

    server.stop();
    watcher.read_until(|line| line.starts_with("kadscope: copies a") && !line.contains("held by"));
    watcher.send_line("wait 3s");
    watcher.send_line("id");
    watcher.read_until(|line| {
        assert_not_contains(line, "copies a");
        line.contains("12D3KooW") && !line.contains("kadscope:")
    });

    let successor = Server::start(&[]);
    watcher.send_line(&format!("dial {}", successor.address()));
    watcher.wait_for("kadscope: copies a: held by none of the 1 closest");
}

#[test]
fn progress_line_is_erased_before_other_output() {
    for format in [&["--json"][..], &[]] {
        let args = [&["run", "--demo", "20", "--k", "4", "--latency", "500ms", "-c", "get zz"], format].concat();
        let output = Terminal::start(&args).into_raw_output();
        let progress: Vec<&str> = output.split("\x1b[Kget zz: ").skip(1).collect();
        assert!(!progress.is_empty(), "{output:?}");
        for rest in progress {
            let (_, after) = rest.split_once(" s").expect("the line ends with the time");
            assert!(after.starts_with('\r') && !after.starts_with("\r\n"), "{rest:?}");
        }
    }
}
