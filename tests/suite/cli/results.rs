//! What a script prints or saves is complete, and belongs to the right command.

use std::net::TcpListener;

use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    child::Process,
    lecture::Lecture,
    process::{command_args, kadscope_command, loopback_args, run_kadscope, stderr_text, stdout_text},
    temp_dir,
};

const DEMO: [&str; 6] = ["--demo", "3", "--seed", "1", "--latency", "0"];

#[test]
fn copies_lists_a_dead_peer_at_any_distance() {
    let output = stdout_text(&run_kadscope(&DEMO, &["kill n2", "copies a", "copies b", "copies c", "copies d"]));
    assert_eq!(output.matches("of the 1 closest that responded").count(), 4, "{output}");
}

#[test]
fn timeout_is_reported_beside_json() {
    let commands = ["kill --silent n1-n2", "get a"];
    let output = run_kadscope(&[&DEMO[..], &["--json", "--timeout", "1s"]].concat(), &commands);
    assert_contains(&stderr_text(&output), "get a: not finished within 1s");
    assert_not_contains(&stdout_text(&output), "not finished");
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn step_finishes_no_other_command_in_a_check() {
    let lecture = Lecture::new("");
    let commands = command_args(&["pause", "get nothing", "step 2", "resume"]);
    lecture.run(&[&["run", "--demo", "40", "--latency", "0", "--record", "steps.jsonl"], &commands[..]].concat());

    let output = lecture.run(&["check", "steps.jsonl"]).output;
    let results: Vec<&str> = output.lines().filter(|line| line.contains("get nothing")).collect();
    assert_eq!(results.len(), 1, "{output}");
    assert_contains(results[0], "not_found");
    assert_contains(&output, "step 2");
}

#[test]
fn saved_screen_has_no_gaps_between_wide_characters() {
    let lecture = Lecture::new("");
    lecture.run_successfully(&[&["run"], &DEMO[..], &command_args(&["put 牛乳 x", "screen s.txt"])].concat());
    assert_contains(&lecture.read("s.txt"), "put 牛乳");
}

fn start_server() -> (Process, String) {
    let server = Process::start(&mut kadscope_command(&loopback_args(&["--json", "-"]), &[]));
    let address = server.read_listen_address();
    (server, address)
}

#[test]
fn own_value_is_no_success_if_no_peer_has_responded() {
    let (server, address) = start_server();
    let dir = temp_dir();
    let data = ["--listen", "/ip4/127.0.0.1/tcp/0", "--data", &dir.path().to_string_lossy()];
    assert!(run_kadscope(&[&data[..], &["--peer", &address]].concat(), &["put room 101", "get room"]).status.success());
    drop(server);

    for (options, status) in [(&["--peer", &address][..], 1), (&[], 1), (&["--no-mdns"], 0)] {
        let output = run_kadscope(&[&data, options, &["--ready", "0"]].concat(), &["get room"]);
        assert_contains(&stdout_text(&output), "ok: get room: 101 (found here");
        assert_eq!(output.status.code(), Some(status), "{output:?}");
    }
}

#[test]
fn query_before_the_first_peer_names_the_ready_option() {
    // The port accepts the connection, but never completes the handshake, so the node is still joining.
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let address = listener.local_addr().expect("the port is bound").to_string();
    for options in [&["--ready=0"][..], &["--ready=1ms"], &["--ready=0", "--json"]] {
        let args = [&["--peer", &address], options].concat();
        let output = stdout_text(&run_kadscope(&loopback_args(&args), &["get a", "crawl"]));
        assert_contains(&output, "crawl: no peers to query yet, because --ready");
        assert_contains(&output, "get a: not found. No peers to query yet, because --ready");
        assert_not_contains(&output, "`dial`");
    }

    let late = run_kadscope(&loopback_args(&["--ready=0", "--peer", &address]), &["wait 3s", "get a"]);
    assert_not_contains(&stdout_text(&late), "--ready");

    let alone = stdout_text(&run_kadscope(&loopback_args(&["--ready", "0"]), &["get a"]));
    assert_contains(&alone, "Connect to one with `dial`");
}

#[test]
fn script_fails_if_its_value_may_be_lost_with_it() {
    let dir = temp_dir();
    let data = ["--data", &dir.path().to_string_lossy()];
    for (options, line, status) in [(&[][..], "put mine 1", 1), (&data, "put mine 1", 0), (&[], "closest a", 0)] {
        let (mut server, address) = start_server();
        let args = [options, &["--ready", "2m", "--peer", &address, "-"]].concat();
        let mut script = Process::start(&mut kadscope_command(&loopback_args(&args), &[]));
        script.send_line(line);
        assert!(script.wait_for("ok: ").starts_with("ok: "));
        server.send_line("put theirs 2");
        server.wait_for("command_finished");
        drop(server);
        assert_eq!(script.finish(), Some(status), "{line} with {options:?}");
    }
}
