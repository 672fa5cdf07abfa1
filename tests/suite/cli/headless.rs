//! Tests of `kadscope run` without a terminal: scripts, output, exit codes, signals, and full or closed pipes.

mod durations;
mod ids;
mod results;
mod slow;

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, Read as _, Write as _},
    process::{Child, Output, Stdio},
    time::{Duration, SystemTime},
};

use kadscope_engine::recording::line::{DecodedLine, decode_line};
use libp2p::PeerId;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::{
    assertions::{assert_contains, assert_ends_with, assert_not_contains, assert_starts_with},
    bind_refusing_port,
    child::Process,
    is_linux,
    pipe::read_pipe,
    process::{
        LOOPBACK_ARGS, RunToEnd as _, collect_output, kadscope_command, loopback_args, run_kadscope, stderr_text,
        stdout_text, wait_for_exit,
    },
    reserve_port,
};
#[cfg(unix)]
use crate::common::{
    process::{KADSCOPE_BIN, clean_command, send_signal, try_send_signal},
    wait::wait_until,
};

fn parse_json(line: &str) -> Value {
    serde_json::from_str(line).unwrap_or_else(|error| panic!("invalid JSON ({error}): {line}"))
}

/// Returns the events of one type that `--json` printed.
fn json_events(output: &Output, event_type: &str) -> Vec<Value> {
    stdout_text(output).lines().map(parse_json).filter(|event| event["event"] == event_type).collect()
}

/// Returns the result line of each command, without the indented lists of peers.
fn result_lines(output: &Output) -> Vec<String> {
    stdout_text(output).lines().filter(|line| !line.starts_with("  ")).map(str::to_owned).collect()
}

#[track_caller]
fn assert_exit_code(output: &Output, expected: i32) {
    assert_eq!(output.status.code(), Some(expected), "{output:?}");
}

#[cfg(unix)]
fn read_stderr(child: &mut Child) -> String {
    let mut stderr = String::new();
    read_pipe(child.stderr.take()).read_to_string(&mut stderr).expect("failed to read stderr");
    stderr
}

/// A temporary directory whose paths are strings, so that they can be used as arguments.
struct TestDir(TempDir);

impl TestDir {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("failed to create a temp dir"))
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Writes a file, and returns its path.
    fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        fs::write(&path, contents).expect("failed to write the file");
        path
    }
}

/// Starts `kadscope run ARGS -`.
fn start_interactive(args: &[&str]) -> Process {
    Process::start(kadscope_command(args, &[]).arg("-"))
}

#[test]
fn step_waits_for_responses_to_previous_step() {
    let args = ["--demo", "200", "--k", "4", "--seed", "7", "--latency", "20ms", "--json"];

    let output = run_kadscope(&args, &["pause", "closest lecture", "step", "step", "step"]);

    let mut pending_peers = BTreeSet::new();
    let mut step_count = 0;
    for event in stdout_text(&output).lines().map(parse_json) {
        match (event["event"].as_str(), event["phase"].as_str()) {
            (Some("rpc"), Some("answered" | "failed")) => {
                pending_peers.remove(event["peer"].as_str().unwrap_or_default());
            }
            (Some("stepped"), _) => {
                assert!(pending_peers.is_empty(), "step {step_count} did not wait for {pending_peers:?}");
                for peer in event["asks"].as_array().expect("`asks` should be an array") {
                    pending_peers.insert(peer.as_str().expect("a peer ID should be a string").to_owned());
                }
                assert!(!pending_peers.is_empty(), "step {step_count} sent no requests");
                step_count += 1;
            }
            _ => {}
        }
    }
    assert_eq!(step_count, 3);
}

#[test]
fn guess_is_compared_with_next_step() {
    let run_during_paused_lookup = |commands: &[&str]| {
        let setup = ["pause", "closest coffee"];
        let output = run_kadscope(&["--demo", "60", "--k", "4", "--seed", "7"], &[&setup, commands].concat());
        result_lines(&output).split_off(setup.len())
    };

    let results = run_during_paused_lookup(&["guess n40 n1", "step"]);
    let Some(rest) = results[1].strip_prefix("not ok: 1 of 2 right. The lookup queried the 3 closest new peers (")
    else {
        panic!("{results:?}")
    };
    let queried_nodes = rest.split(')').next().unwrap_or_default().replace(',', "");

    let results = run_during_paused_lookup(&[&format!("guess {queried_nodes}"), "resume"]);
    assert_eq!(results[0], "ok: step 1: 3 requests sent");
    assert_starts_with(&results[1], "ok: 3 of 3 right");

    let results = run_during_paused_lookup(&["guess", "resume"]);
    assert_starts_with(&results[1], &format!("ok: The step asked {queried_nodes}: "));

    let results = run_during_paused_lookup(&["resume", "guess n1"]);
    assert_contains(results.last().expect("the commands should print results"), "nothing to guess: run `pause`");
}

#[test]
fn json_output_reports_put_and_get() {
    let output = run_kadscope(&["--demo", "--json"], &["put greeting hello", "get greeting"]);

    assert_exit_code(&output, 0);
    assert_eq!(stderr_text(&output), "");

    let stdout = stdout_text(&output);
    for line in stdout.split_inclusive('\n') {
        assert_ends_with(line, "\n");
        parse_json(line);
        assert!(
            !matches!(decode_line(line.as_bytes()), Ok(DecodedLine::Unknown(_)) | Err(_)),
            "unreadable event: {line}"
        );
    }

    let first_line = stdout.lines().next().expect("stdout should not be empty");
    assert_starts_with(first_line, "{\"t\":");
    assert_contains(first_line, "\"event\":\"session\",\"version\":1,");
    assert_contains(&stdout, "\"verdict\":\"get greeting: hello (found ");
    assert_eq!(stdout.matches("\"event\":\"command_finished\"").count(), 2);
}

#[test]
fn recording_is_identical_to_json_output() {
    let dir = TestDir::new();
    let recording = dir.path("session.jsonl");
    let script = dir.write(
        "script.kad",
        "put a b\nget a\nget nothing\nprovide a\nproviders a\npause\nget a\nstep 2\nresume\nbe n3\nget a\n\
         kill n5\nspawn\nrestart n5\nwait 300ms\nexpect b\nclosest n5\nbe n0\nbootstrap\n",
    );

    let output = run_kadscope(&["--demo=120", "--k=4", "--seed=7", "--json", "--record", &recording, &script], &[]);

    assert_eq!(stderr_text(&output), "");
    let printed = stdout_text(&output);
    let recorded = fs::read_to_string(&recording).expect("failed to read the recording");
    assert!(printed.lines().count() > 500, "{printed}");
    for (printed_line, recorded_line) in printed.lines().zip(recorded.lines()) {
        assert_eq!(printed_line, recorded_line);
    }
    assert_eq!(printed.len(), recorded.len());
}

#[test]
fn script_prints_one_result_per_command() {
    let dir = TestDir::new();
    let export = dir.path("now.json");
    let screen = dir.path("screen.txt");
    let recording = dir.path("session.jsonl");
    let script = format!(
        "# a network of 60\n\nput a b\nget a\nexpect b\nexpect z\nkill n3-n5\nbe n7\nget a\nclosest n8\nspawn\nwait 10ms\n\
         record {recording}\npause\nget nothing\nstep 2\nresume\nrecord off\nrecord off\nexport {export}\n\
         screen {screen}\nscreen /nowhere/x\nhelp put\nquorum 3\nquorum 30\nget a\nquit\nget never\n"
    );

    let output = run_kadscope(&["--demo=60", "--seed", "5", &dir.write("script.kad", script)], &[]);

    assert_exit_code(&output, 1);
    let expected_prefixes = [
        "ok: put a: acknowledged by 20 of 20 peers",
        "ok: get a: b (found here and at 20 peers",
        "ok: expect: found b",
        "not ok: expect: z not found in: get a: b (found here and at 20 peers",
        "ok: stopped n3-n5",
        "ok: switched to n7",
        "ok: get a: b (found ",
        "ok: closest peer ",
        "ok: starting n60, which joins by bootstrapping",
        "ok: waited 10ms",
        "ok: recording to ",
        "ok: paused: ",
        "ok: get nothing: started, and paused until `step` or `resume`",
        "ok: step 2: ",
        "ok: resumed: ",
        "not ok: get nothing: not found. ",
        "ok: ",
        "not ok: record: not recording",
        "ok: export: ",
        "ok: screen: ",
        "not ok: screen: cannot write /nowhere/x: ",
        "ok: put KEY VALUE: store a value",
        "ok: ",
        "not ok: quorum 30 cannot be reached: ",
        "ok: get a: b (found ",
    ];
    let results = result_lines(&output);
    for (result, prefix) in results.iter().zip(expected_prefixes) {
        assert!(result.starts_with(prefix), "{result:?} does not start with {prefix:?} in {results:#?}");
    }
    assert_eq!(results.len(), expected_prefixes.len(), "{results:#?}");

    let export = parse_json(&fs::read_to_string(export).expect("failed to read the export"));
    assert_eq!(export["name"], "n7");
    assert!(!export["queries"].as_array().expect("`queries` should be an array").is_empty());

    assert_contains(&fs::read_to_string(screen).expect("failed to read the screen"), "n7 · demo");

    let recording = fs::read_to_string(recording).expect("failed to read the recording");
    assert_contains(recording.lines().next().expect("the recording should not be empty"), "\"event\":\"session\"");
    assert_contains(&recording, "\"event\":\"stepped\"");
    assert_contains(&recording, "\"line\":\"record off\"");
}

#[test]
fn invalid_script_or_arguments_run_nothing() {
    let dir = TestDir::new();
    let script = dir.write("script.kad", "put a b\n\nfrob x\n");
    let missing_script = dir.path("none");

    let cases: &[(&[&str], &str)] = &[
        (&["--demo=9", &script], &format!("kadscope: {script} line 3: unknown command frob; type `help` for a list\n")),
        (
            &["--demo=9", "-c", "put a b", "-c", "gte a"],
            "kadscope: -c option 2: unknown command gte; did you mean get?\n",
        ),
        (
            &["--demo=9", "-c", "closest n7", "-c", "forget n1234567"],
            "kadscope: -c option 2: forget: node n1234567 does not exist in this session. To forget a key, use `remove KEY` or `unprovide KEY`\n",
        ),
        (&["--no-mdns", "-c", "kill bob"], "kadscope: -c: kill bob: needs a demo network; start one with --demo\n"),
        (&["--no-mdns", "-c", "kill n3"], "kadscope: -c: kill n3: needs a demo network; start one with --demo\n"),
        (&["--demo=9", &missing_script], &format!("kadscope: {missing_script}: cannot read the file: ")),
        (&["--demo=9", "--record", "/nowhere/x", "-c", "get a"], "kadscope: record: cannot write /nowhere/x: "),
        (&["--demo=9"], "error: nothing to run; "),
        (&["--demo=9", "-c", "get a", &script], "error: the argument "),
    ];
    for (args, error) in cases {
        let output = run_kadscope(args, &[]);

        assert_eq!(output.status.code(), Some(2), "{args:?}");
        assert_starts_with(&stderr_text(&output), error);
        assert_eq!(stdout_text(&output), "", "{args:?}");
    }
}

#[test]
fn failed_node_start_exits_with_code_3() {
    let output = run_kadscope(&["--no-mdns", "--listen", "/ip4/203.0.113.7/tcp/5"], &["get a"]);

    assert_exit_code(&output, 3);
    assert_starts_with(&stderr_text(&output), "kadscope: cannot listen on /ip4/203.0.113.7/tcp/5: ");
}

#[test]
fn node_without_peers_waits_only_if_ready_is_given() {
    let output = run_kadscope(&LOOPBACK_ARGS, &["put a b"]);
    assert_exit_code(&output, 1);
    assert_starts_with(&stderr_text(&output), "kadscope: no peer was left to take over 1 value; what no other node");
    assert_starts_with(&stdout_text(&output), "not ok: put a: ");

    let output = run_kadscope(&loopback_args(&["--ready", "300ms"]), &["get a"]);
    assert_eq!(
        stderr_text(&output),
        "kadscope: no peer found within 300ms; continuing without peers. No peers to query. Connect to one with \
         `dial`, or start with --peer\n"
    );
}

#[test]
fn commands_wait_until_dialed_peer_is_identified() {
    let server = start_interactive(&loopback_args(&["--json"]));
    let address = server.read_listen_address();

    // The first command waits for a peer given with `--peer`.
    let output = run_kadscope(&loopback_args(&["--json", "--peer", &address]), &["put a b", "get a"]);
    assert_exit_code(&output, 0);
    let stdout = stdout_text(&output);
    let identified_at = stdout.find(r#""event":"identified""#).expect("the peer should be identified");
    let first_command_at = stdout.find(r#""event":"command""#).expect("the command should be reported");
    assert!(identified_at < first_command_at, "the first command ran too early:\n{stdout}");

    // The command after a `dial` waits too.
    let output = run_kadscope(&loopback_args(&["--ready", "0"]), &[&format!("dial {address}"), "put c d"]);
    assert_exit_code(&output, 0);

    assert_eq!(server.finish(), Some(0));
}

#[test]
fn peer_with_other_protocol_is_reported_before_commands() {
    let server = start_interactive(&loopback_args(&["--json", "--protocol", "/other/kad/1.0.0"]));
    let address = server.read_listen_address();

    let output = run_kadscope(&loopback_args(&["--json", "--peer", &address]), &["get a", "bootstrap", "provide a"]);

    // The first letter is omitted, because its case depends on the context.
    let reason = "o peers to query: the only known peer uses another DHT (/other/kad/1.0.0), not /ipfs/kad/1.0.0. To join \
                  it, start kadscope with --protocol /other/kad/1.0.0";
    assert_eq!(stderr_text(&output), format!("kadscope: continuing without peers. N{reason}\n"));

    let results = json_events(&output, "command_finished");
    assert_eq!(results.len(), 3, "{results:?}");
    for result in results {
        assert_eq!(result["outcome"], "nobody_asked");
        assert_contains(result["verdict"].as_str().expect("`verdict` should be a string"), reason);
    }

    assert_eq!(server.finish(), Some(0));
}

const REFUSED_ON_LOOPBACK: &str =
    "connection refused. 127.0.0.1 means this machine; for a peer on another machine, use its network address";

#[test]
fn refused_bootstrap_connection_is_reported_immediately() {
    let (_socket, port) = bind_refusing_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");

    let stderr = stderr_text(&run_kadscope(&loopback_args(&["--peer", &address]), &["bootstrap"]));

    assert_starts_with(
        &stderr,
        &format!("kadscope: cannot connect to bootstrap peer {address}: {REFUSED_ON_LOOPBACK}\n"),
    );
    // If kadscope had waited its ten seconds, this line would mention the timeout first.
    assert_contains(&stderr, "\nkadscope: continuing without peers");
}

#[test]
fn ready_waits_for_peer_that_starts_later() {
    let (_reservation, port) = reserve_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    let mut client = kadscope_command(&loopback_args(&["--peer", &address, "--ready", "1h"]), &["put a b"])
        .spawn()
        .expect("failed to start the client");
    let mut client_stderr = read_pipe(client.stderr.take()).lines();
    let warning = client_stderr.next().expect("the client should print a warning").expect("failed to read stderr");
    assert_ends_with(&warning, REFUSED_ON_LOOPBACK);

    let server = start_interactive(&["--no-mdns", "--listen", &address]);

    assert_eq!(wait_for_exit(&mut client).code(), Some(0), "the client should find the server and store the value");
    assert_eq!(server.finish(), Some(0));
}

#[test]
fn own_address_as_peer_is_not_blamed() {
    let (_reservation, port) = reserve_port();
    let own_address = format!("/ip4/127.0.0.1/tcp/{port}");

    for listen_address in [&own_address, &format!("/ip4/0.0.0.0/tcp/{port}")] {
        let output = run_kadscope(&["--no-mdns", "--listen", listen_address, "--peer", &own_address], &["get a"]);

        assert_starts_with(&stderr_text(&output), "kadscope: continuing without peers. No peers to query. Connect");
        assert!(!stdout_text(&output).contains("bootstrap peer"), "{output:?}");
    }
}

#[test]
fn listening_on_dns_name_is_rejected() {
    let output = run_kadscope(&["--no-mdns", "--listen", "/dns4/localhost/tcp/0"], &["bootstrap"]);

    assert_eq!(
        stderr_text(&output),
        "kadscope: cannot listen on /dns4/localhost/tcp/0: expected an IP address with TCP, QUIC or WebSocket, such \
         as /ip4/0.0.0.0/tcp/4001, /ip4/0.0.0.0/udp/4001/quic-v1 or /ip4/0.0.0.0/tcp/4002/ws; /wss requires \
         --certificate with a private key\n"
    );
}

#[test]
fn mdns_command_reports_that_mdns_is_disabled() {
    let output = run_kadscope(&LOOPBACK_ARGS, &["mdns"]);

    assert_starts_with(&stdout_text(&output), "ok: mDNS is off: to enable it, start a regular node");
    let in_demo = stdout_text(&run_kadscope(&["--demo=2"], &["mdns"]));
    assert_eq!(in_demo, "ok: mDNS is off in a demo. With --tcp, guests can join with the --peer that `id` shows.\n");
}

#[test]
fn commands_from_stdin_run_line_by_line() {
    let mut process = start_interactive(&["--demo=30"]);
    assert_starts_with(&process.read_line(), "peer 12D3KooW");
    assert_starts_with(&process.read_line(), "listening /memory/");

    for (command, expected) in [
        ("put a b", "ok: put a: acknowledged by 20 of 20 peers"),
        ("frob", "not ok: unknown command frob; type `help` for a list"),
        ("get a", "ok: get a: b (found here and at 20 peers"),
    ] {
        process.send_line(command);
        assert_starts_with(&process.read_line(), expected);
    }

    assert_eq!(process.finish(), Some(1));
}

#[cfg(unix)]
#[test]
fn sigterm_stops_script_cleanly() {
    let mut process = start_interactive(&["--demo=30"]);
    process.send_line("put a b");
    process.read_line();

    send_signal(process.child.id(), "TERM");

    assert_eq!(wait_for_exit(&mut process.child).code(), Some(128 + 15));
    assert_eq!(read_stderr(&mut process.child), "kadscope: stopped by SIGTERM\n");
}

#[test]
fn closed_stdout_stops_script_cleanly() {
    let mut child =
        kadscope_command(&["--demo=30", "--json"], &["put a b", "wait 1h"]).spawn().expect("failed to start kadscope");
    let mut stdout = read_pipe(child.stdout.take());
    stdout.read_line(&mut String::new()).expect("failed to read stdout");

    drop(stdout);

    let exit_code = wait_for_exit(&mut child).code();
    assert!(matches!(exit_code, Some(0 | 1)), "{exit_code:?}");
}

#[cfg(unix)]
#[test]
fn unread_output_blocks_neither_script_nor_signal() {
    let dir = TestDir::new();
    let export = dir.path("done.json");
    // Each `get` prints about 30 KiB, and the pipe is full after 64 KiB.
    let mut commands: Vec<String> = (0..10).map(|i| format!("get k{i}")).collect();
    commands.push(format!("export {export}"));
    let script = dir.write("script.kad", commands.join("\n"));

    let mut child = kadscope_command(&["--demo=30", "--json", &script], &[]).spawn().expect("failed to start kadscope");
    wait_until(|| fs::exists(&export).unwrap_or(false), || "the script did not reach its end".to_owned());
    send_signal(child.id(), "TERM");

    assert_eq!(wait_for_exit(&mut child).code(), Some(143));
}

#[test]
fn full_disk_stops_recording_but_not_script() {
    const WARNING: &str = "recording stopped: cannot write /dev/full: No space left on device";

    if !is_linux("/dev/full") {
        return;
    }

    // Another thread writes the recording, so the command is sent only after that thread has reported its failure.
    let mut process = start_interactive(&["--demo=30", "--json", "--record", "/dev/full"]);
    assert_contains(&process.read_until(|line| line.contains("recording stopped")), WARNING);
    process.send_line("put a b");
    let result = process.read_until(|line| line.contains("command_finished"));
    assert_contains(&result, "put a: acknowledged by 20 of 20");
    assert_eq!(process.finish(), Some(0));

    let mut process = start_interactive(&["--demo=30", "--record", "/dev/full"]);
    let mut stderr = read_pipe(process.child.stderr.take());
    let mut messages = String::new();
    stderr.read_line(&mut messages).expect("failed to read stderr");
    process.send_line("put a b");
    assert_eq!(process.finish(), Some(0));
    stderr.read_to_string(&mut messages).expect("failed to read stderr");
    assert_eq!(messages, format!("kadscope: {WARNING}\n"));
}

#[cfg(unix)]
#[test]
fn deleted_recording_is_reported_and_script_continues() {
    let dir = TestDir::new();
    let recording = dir.path("session.jsonl");
    let mut process = start_interactive(&["--demo=30", "--json", "--record", &recording]);
    process.send_line("put a b");
    process.read_until(|line| line.contains("command_finished"));

    fs::remove_file(&recording).expect("failed to delete the recording");
    process.read_until(|line| line.contains("recording stopped: ") && line.contains(" was deleted"));

    process.send_line("get a");
    process.read_until(|line| line.contains("get a: b"));

    assert_eq!(process.finish(), Some(0));
}

#[test]
fn expect_checks_texts_and_outcomes() {
    // The stored value is spelled like an outcome code.
    const SUCCESSFUL_GET: &[&str] = &["put greeting not_found", "get greeting"];
    const FAILED_GET: &[&str] = &["get nowhere"];

    for (setup, expectation, should_pass) in [
        (SUCCESSFUL_GET, "ok", true),
        (SUCCESSFUL_GET, "not ok", false),
        (SUCCESSFUL_GET, "not_found", false),
        (SUCCESSFUL_GET, "\"not_found\"", true),
        (SUCCESSFUL_GET, "not_found (found here", true),
        (FAILED_GET, "not_found", true),
        (FAILED_GET, "not ok", true),
        (FAILED_GET, "ok", false),
        (FAILED_GET, "not found", true),
        (FAILED_GET, "nobody_asked", false),
    ] {
        let expect_command = format!("expect {expectation}");
        let stdout = stdout_text(&run_kadscope(&["--demo", "3"], &[setup, &[&expect_command]].concat()));

        let result = stdout.lines().last().expect("stdout should not be empty");
        assert_eq!(result.starts_with("ok: expect: "), should_pass, "{expect_command}: {stdout}");

        let has_hint = result.ends_with(". To match it as text, use `expect \"not_found\"`");
        let is_ambiguous = setup == SUCCESSFUL_GET && expectation == "not_found";
        assert_eq!(has_hint, is_ambiguous, "{expect_command}: {stdout}");
    }
}

#[test]
fn expect_takes_neither_a_count_nor_a_part_for_the_value() {
    let commands = ["put a 999", "get a", "expect 999", "expect 2", "expect 99", "expect 2 peers"];
    let results = result_lines(&run_kadscope(&["--demo", "3"], &commands));
    assert_eq!(results[2], "ok: expect: found 999");
    assert_ends_with(&results[3], "After `get`, a number must be in the value");
    assert_ends_with(&results[4], "It is only a part of a longer word or number there");
    assert_eq!(results[5], "ok: expect: found 2 peers");
}

#[test]
fn json_output_contains_outcome_codes() {
    let output = run_kadscope(&loopback_args(&["--ready", "0s", "--json"]), &["get a", "dial /ip4/127.0.0.1/tcp/1"]);

    assert_eq!(json_events(&output, "query_finished")[0]["outcome"], "nobody_asked");
    let results = json_events(&output, "command_finished");
    let outcomes: Vec<_> = results.iter().map(|result| result["outcome"].clone()).collect();
    assert_eq!(outcomes, ["nobody_asked", "failed"]);
    assert_eq!(results[1]["verdict"], format!("could not connect: {REFUSED_ON_LOOPBACK}"));
}

#[test]
fn expect_recognizes_command_timeout() {
    let commands = ["latency 2s", "get a", "expect timed_out", "expect not finished within 1s"];

    let output = run_kadscope(&["--demo", "12", "--timeout", "1s"], &commands);

    assert_eq!(
        result_lines(&output)[1..],
        [
            "not ok: get a: not finished within 1s",
            "ok: expect: the outcome is timed_out",
            "ok: expect: found not finished within 1s"
        ]
    );
}

#[test]
fn failed_dial_in_demo_network_is_explained() {
    let output =
        run_kadscope(&["--demo", "2"], &["dial /memory/500", "dial /memory/99999999", "dial /ip4/127.0.0.1/tcp/1"]);

    let no_listener = "not ok: could not connect: peer not running";
    let no_transport = "not ok: could not connect: no transport for the address (--swarm-key turns off QUIC; demo \
                        nodes need --tcp)";
    assert_eq!(result_lines(&output), [no_listener, no_listener, no_transport]);
}

#[cfg(unix)]
#[test]
fn slow_exit_says_what_it_waits_for_and_still_warns_after_ctrl_c() {
    let peer = start_interactive(&loopback_args(&["--json"]));
    let address = peer.read_listen_address();
    let mut command = kadscope_command(&loopback_args(&["--peer", &address]), &[]);
    let mut node = Process::start(command.arg("-").stderr(Stdio::piped()));
    node.send_line("put a b");
    node.read_until(|line| line.starts_with("ok: put a"));

    send_signal(peer.child.id(), "STOP");
    send_signal(node.child.id(), "INT");
    let mut stderr = read_pipe(node.child.stderr.take()).lines().map(|line| line.expect("failed to read stderr"));
    let notice = stderr.next().unwrap_or_default();
    try_send_signal(node.child.id(), "INT");
    let rest: String = stderr.collect();
    send_signal(peer.child.id(), "CONT");

    assert_eq!(notice, "kadscope: waiting for a peer to take over 1 value; press Ctrl-C to quit now");
    assert_contains(&rest, "1 value");
    assert_eq!(node.finish(), Some(130));
    peer.finish();
}

/// Shells start background jobs with some signals ignored.
#[cfg(unix)]
#[test]
fn signal_inherited_as_ignored_still_stops_program() {
    let script =
        format!("trap '' INT TERM QUIT; echo ready; exec {KADSCOPE_BIN} run --demo 5 -c 'wait 1h' -c 'put a b'");

    for (signal, signal_number) in [("INT", 2), ("TERM", 15), ("QUIT", 3)] {
        let mut child = clean_command("sh")
            .args(["-c", &script])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("failed to start sh");
        let mut stdout = read_pipe(child.stdout.take());
        stdout.read_line(&mut String::new()).expect("failed to read stdout");

        // The signal is ignored until kadscope has installed its handlers, so it must be sent repeatedly.
        let has_exited = || {
            try_send_signal(child.id(), signal);
            child.try_wait().expect("failed to get the process status").is_some()
        };
        wait_until(has_exited, || format!("SIG{signal} did not stop kadscope"));

        let status = wait_for_exit(&mut child);
        assert_eq!(status.code(), Some(128 + signal_number), "SIG{signal}");
        assert_eq!(read_stderr(&mut child), format!("kadscope: stopped by SIG{signal}\n"));
    }
}

#[cfg(unix)]
#[test]
fn sighup_is_ignored_under_nohup() {
    let mut command = clean_command("nohup");
    command.args([KADSCOPE_BIN, "run", "--demo", "5", "-"]).stderr(Stdio::null());
    let mut process = Process::start(&mut command);
    process.read_until(|line| line.starts_with("listening "));

    send_signal(process.child.id(), "HUP");

    process.send_line("put a b");
    process.read_until(|line| line.starts_with("ok: put a: "));
    assert_eq!(process.finish(), Some(0));
}

#[test]
fn empty_stdin_explains_how_to_keep_running() {
    let output = run_kadscope(&loopback_args(&["--ready", "0s", "-"]), &[]);

    assert_exit_code(&output, 0);
    let stderr = stderr_text(&output);
    assert_starts_with(&stderr, "kadscope: no commands on standard input.");
    assert_ends_with(&stderr, "`tail -f /dev/null | kadscope run -`\n");
}

/// Encodes a script as UTF-16 and UTF-8, with a byte order mark and with each kind of line ending.
fn all_encodings(script: &str) -> Vec<Vec<u8>> {
    let mut encodings = Vec::new();
    for line_ending in ["\n", "\r\n", "\r"] {
        let script = format!("\u{feff}{}", script.replace('\n', line_ending));
        encodings.push(script.encode_utf16().flat_map(u16::to_le_bytes).collect());
        encodings.push(script.into_bytes());
    }
    encodings
}

#[test]
fn script_runs_with_any_encoding_and_line_ending() {
    // The script has typographic quotes, as if it had been copied from slides.
    const SCRIPT: &str = "# ours\nput “a b” grün  \n\nget \"a b\"\nexpect grün\n";
    const EXPECTED_PREFIXES: [&str; 3] = ["ok: put a b: ", "ok: get a b: grün", "ok: expect: found grün"];

    let dir = TestDir::new();
    for bytes in all_encodings(SCRIPT) {
        let script = dir.write("script.kad", &bytes);
        let from_file = run_kadscope(&["--demo", "2", &script], &[]);
        let stdin = fs::File::open(&script).expect("failed to open the script");
        let from_stdin = kadscope_command(&["--demo", "2", "-"], &[]).stdin(stdin).run_to_end();

        for output in [from_file, from_stdin.expect("failed to run kadscope")] {
            assert_exit_code(&output, 0);
            let results = result_lines(&output);
            let last_results = &results[results.len() - EXPECTED_PREFIXES.len()..];
            for (result, prefix) in last_results.iter().zip(EXPECTED_PREFIXES) {
                assert!(result.starts_with(prefix), "{result:?} does not start with {prefix:?} for {bytes:?}");
            }
        }
    }
}

#[test]
fn binary_or_overlong_script_is_rejected() {
    let dir = TestDir::new();
    let overlong = format!("get a\n\nget {}", "x".repeat(1 << 20));

    for (bytes, error) in [
        (&b"get a\nget \xff\n"[..], ": line 2 is not UTF-8 text; save the file as UTF-8"),
        (b"\xff\xfeg\0e\0t\0", " line 1: get: missing key (usage: get KEY)"),
        (b"\xff\xfe#\0\n\0#\0\0\xd8\n\0", ": line 2 is not UTF-8 text; save the file as UTF-8"),
        (overlong.as_bytes(), ": line 3 is longer than 1 MiB"),
    ] {
        let script = dir.write("script.kad", bytes);

        let output = run_kadscope(&["--demo", "12", &script], &[]);

        assert_exit_code(&output, 2);
        assert_eq!(stderr_text(&output), format!("kadscope: {script}{error}\n"));
    }
}

#[test]
fn script_without_commands_is_reported() {
    let dir = TestDir::new();
    let script = dir.write("script.kad", "# nothing yet\n\n");

    let output = run_kadscope(&["--demo", "3", &script], &[]);

    assert_exit_code(&output, 0);
    assert_eq!(stderr_text(&output), format!("kadscope: {script} contains no commands\n"));
}

#[test]
fn empty_script_starts_no_node_unless_network_options_are_given() {
    let dir = TestDir::new();
    let script = dir.write("script.kad", "");

    for args in [&[script.as_str()][..], &["--json", &script], &["--captions", &script]] {
        let output = run_kadscope(args, &[]);

        assert_exit_code(&output, 0);
        assert_eq!(stderr_text(&output), format!("kadscope: {script} contains no commands, so no node was started\n"));
        assert_eq!(stdout_text(&output), "");
    }

    let output = run_kadscope(&loopback_args(&["--json", &script]), &[]);
    assert_contains(&stdout_text(&output), "\"event\":\"listening\"");
}

#[test]
fn value_that_looks_like_comment_or_command_is_stored_with_a_warning() {
    let commands = ["put a b # stores it", "get a", "put a b; get a", "get a # fetch it", "$ get a"];

    let output = run_kadscope(&["--demo=12"], &commands);

    let results = result_lines(&output);
    assert_starts_with(&results[1], "ok: get a: b # stores it");
    for result in &results[3..] {
        assert_starts_with(result, "ok: get a: b; get a");
    }
    assert_eq!(
        stderr_text(&output),
        "kadscope: put: `# stores it` is treated as part of the text; put the comment on its own line\n\
         kadscope: put: `get a` is treated as part of the text; put each command on its own line\n"
    );
}

#[test]
fn recording_given_as_script_suggests_replay() {
    let dir = TestDir::new();
    let recording = dir.path("lecture.jsonl");
    assert_exit_code(&run_kadscope(&["--demo=3", "--record", &recording], &["put a b"]), 0);

    let output = run_kadscope(&["--demo=3", &recording], &[]);

    assert_exit_code(&output, 2);
    assert_eq!(
        stderr_text(&output),
        format!("kadscope: {recording}: this is a recording, not a script; use `kadscope replay FILE` to play it\n")
    );
}

#[test]
fn captions_are_printed_and_quiz_waits_for_answer() {
    let dir = TestDir::new();
    let script = dir.write(
        "lecture.kad",
        "#!/usr/bin/env -S kadscope run --demo 12 --k 4 --seed 7\n\n# {nodes} nodes are running. Press Enter\n\
         # to store a value.\nput a b\nquiz holders How many nodes have it now?\nquiz k What is k?\n# The end.\n",
    );

    let mut child = kadscope_command(&["--captions", &script], &[])
        .stdin(Stdio::piped())
        .spawn()
        .expect("failed to start kadscope");
    // Stdin stays open until the process exits, so that the end of the input cannot answer a question.
    let mut stdin = child.stdin.take().expect("stdin is piped");
    stdin.write_all(b"many\n12\n\n").expect("failed to write to stdin");
    let output = collect_output(child);
    drop(stdin);

    assert_exit_code(&output, 0);
    let stdout = stdout_text(&output);
    let expected_parts = [
        "\n12 nodes are running. Press Enter to store a value.\nok: put a: ",
        "\n\nHow many nodes have it now?\nType a number",
        "\nExpected a number, such as 12. To see the answer, just press Enter.\nok: No, the answer is 5 (your own \
         node, plus n",
        "\nWhat is k?\nType a number, or just press Enter to see the answer.\nok: The answer is 4.\n\nThe end.\n",
    ];
    assert_starts_with(&stdout, expected_parts[0]);
    let offsets = expected_parts.map(|part| stdout.find(part));
    assert!(offsets.is_sorted(), "parts are missing or out of order at {offsets:?}:\n{stdout}");

    let without_captions = stdout_text(&run_kadscope(&[&script], &[]));
    assert_not_contains(&without_captions, "nodes are running");
    assert_contains(&without_captions, "ok: What is k? 4");
}

#[test]
fn megabyte_long_word_is_rejected_quickly() {
    let dir = TestDir::new();
    let run_script = |script: &str| run_kadscope(&["--demo", "3", &dir.write("script.kad", script)], &[]);
    // Decoding this as base58 would take half a minute.
    let long_word = "1z".repeat(500_000);

    let output = run_script(&long_word);
    assert_exit_code(&output, 2);
    assert_contains(&stderr_text(&output), " line 1: unknown command 1z1z");

    let output = run_script(&format!("dial /ip4/127.0.0.1/tcp/1/p2p/{long_word}"));
    assert_exit_code(&output, 1);
    assert_contains(&stdout_text(&output), ": dial: /ip4/127.0.0.1/tcp/1/p2p/1z");
}

#[test]
fn stdin_session_prints_peer_id_and_rejects_invalid_lines() {
    let mut process = start_interactive(&loopback_args(&["--ready", "0s"]));

    let first_line = process.read_line();
    let peer = first_line.strip_prefix("peer ").expect("the first line should show the peer ID");
    assert!(peer.parse::<PeerId>().is_ok(), "{peer}");
    let second_line = process.read_line();
    assert_starts_with(&second_line, "listening /ip4/127.0.0.1/tcp/");
    assert_ends_with(&second_line, peer);

    // A byte order mark is ignored.
    process.send_line("\u{feff}get a");
    assert_starts_with(&process.read_line(), "not ok: get a: not found");

    // Splitting this line at the length limit would turn it into two commands.
    process.send_line(&format!("put a {} get a", "x".repeat(1 << 20)));
    assert_eq!(process.read_line(), "not ok: line 2 is longer than 1 MiB");

    process.send_line(b"get \xff");
    assert_eq!(process.read_line(), "not ok: line 3 is not UTF-8 text; convert the input to UTF-8");

    assert_eq!(process.finish(), Some(1));
}

#[test]
fn closest_and_providers_list_full_peer_ids_and_addresses() {
    let stdout =
        stdout_text(&run_kadscope(&["--demo", "30", "--seed", "7"], &["closest a", "provide a", "providers a"]));

    let lines: Vec<&str> = stdout.lines().collect();
    let provide_index = lines.iter().position(|line| line.starts_with("ok: provide")).expect("provide should succeed");
    let (closest_lines, provider_lines) = lines.split_at(provide_index);
    let count_peers = |lines: &[&str]| lines.iter().filter(|line| line.starts_with("  12D3KooW")).count();
    assert_eq!(count_peers(closest_lines), 20, "{stdout}");
    assert_eq!(count_peers(provider_lines), 1, "this node should be the only provider: {stdout}");

    for line in lines.iter().filter(|line| line.starts_with("  ")) {
        let (peer, address) = line.trim().split_once(' ').expect("the line should have a peer ID and an address");
        assert!(peer.parse::<PeerId>().is_ok(), "{line}");
        assert_starts_with(address, "/memory/");
    }
}

#[test]
fn session_event_has_start_time() {
    let dir = TestDir::new();
    let recording = dir.path("r.jsonl");
    // The reported time is truncated to milliseconds.
    let earliest = SystemTime::now() - Duration::from_millis(1);

    let printed = stdout_text(&run_kadscope(&["--demo", "3", "--json", "--record", &recording], &["get a"]));
    let recorded = fs::read_to_string(&recording).expect("failed to read the recording");

    for events in [printed, recorded] {
        let session = parse_json(events.lines().next().expect("there should be a first event"));
        assert_eq!(session["event"], "session");

        let timestamp = session["started"].as_str().expect("`started` should be a string");
        assert_eq!(timestamp.len(), "2000-01-01T00:00:00.000Z".len(), "{timestamp}");
        assert_ends_with(timestamp, "Z");
        let started = humantime::parse_rfc3339(timestamp).expect("the timestamp should follow RFC 3339");
        assert!((earliest..=SystemTime::now()).contains(&started), "{timestamp}");
    }
}

#[test]
fn record_and_request_lists_describe_selected_node() {
    let commands = ["put a b", "records", "be n3", "records", "requests", "changes", "be n0", "records", "records n3"];

    for _ in 0..3 {
        let output = run_kadscope(&["--demo", "4", "--seed", "7"], &commands);

        let stdout = stdout_text(&output);
        let count_lines = |prefix: &str| stdout.lines().filter(|line| line.starts_with(prefix)).count();
        assert_eq!(count_lines("a: typed here, never expires"), 2, "{stdout}");
        assert_eq!(count_lines("a: sent by n0, expires in 47 h, value "), 1, "{stdout}");
        assert_eq!(count_lines("FIND_NODE: "), 0, "{stdout}");
        assert_eq!(count_lines("ok: No changes yet."), 1, "{stdout}");
        assert_contains(&stdout, "ok: FIND_NODE: 1 in, 0 out\n");
        assert_contains(&stdout, "PUT_VALUE: 1 in, 0 out");
        assert_contains(&stdout, "not ok: records n3: a script can list only the selected node's records");
        assert_exit_code(&output, 1);
    }
}

#[test]
fn long_list_is_printed_completely() {
    let puts: Vec<String> = (0..60).map(|i| format!("put 'a key of some length {i}' value")).collect();
    let mut commands: Vec<&str> = puts.iter().map(String::as_str).collect();
    commands.push("records");

    let stdout = stdout_text(&run_kadscope(&["--demo", "2", "--seed", "7"], &commands));

    assert_eq!(
        stdout.lines().filter(|line| line.ends_with("typed here, never expires, value value")).count(),
        60,
        "{stdout}"
    );
}

#[test]
fn table_command_accepts_address_without_peer_id() {
    let network = start_interactive(&["--demo", "5", "--tcp=127.0.0.1"]);
    let line = network.read_until(|line| line.starts_with("listening "));
    let full_address = line.trim_start_matches("listening ");
    let (address, peer_id) = full_address.split_once("/p2p/").expect("the address should end with the peer ID");

    let output = run_kadscope(&LOOPBACK_ARGS, &[&format!("table {address}")]);
    assert_eq!(network.finish(), Some(0));

    let stdout = stdout_text(&output);
    assert_starts_with(&stdout, "ok: ");
    assert_contains(&stdout, "4 entries");
    let entries: Vec<&str> = stdout.lines().skip(1).collect();
    assert_eq!(entries.len(), 4, "{stdout}");
    for entry in entries {
        assert_contains(entry, " /ip4/127.0.0.1/tcp/");
        assert_not_contains(entry, peer_id);
    }
}

#[test]
fn commands_that_open_a_page_print_its_contents() {
    let output = run_kadscope(&["--demo=30"], &["put a b", "queries", "log", "network"]);

    assert_exit_code(&output, 0);
    let stdout = stdout_text(&output);
    assert_contains(&stdout, "\nok: 1 query\nput a: acknowledged by 20 of 20 peers");
    // The log shows the command as it was typed.
    assert_contains(&stdout, " put a b\n");
    assert_contains(&stdout, "\nok: 30 nodes\nn0: running, ");
}

#[test]
fn failed_query_points_out_lookalike_key() {
    // The key is stored with a precomposed é, and then requested with an e and a combining accent.
    let commands = [
        "put caf\u{e9} x",
        "get cafe\u{301}",
        "remove cafe\u{301}",
        "copies cafe\u{301}",
        "providers cafe\u{301}",
        "get caf\u{e9}",
        "expect cafe\u{301}",
    ];

    let results = result_lines(&run_kadscope(&["--demo=30", "--k=4", "--seed=7"], &commands));

    let hint = "This node knows a lookalike key with é (U+00E9) instead of e (U+0065): 0x636166c3a9";
    for result in &results[1..5] {
        assert_starts_with(result, "not ok: ");
        assert_ends_with(result, hint);
    }
    assert_ends_with(&results[6], "The result contains similar-looking text with é (U+00E9) instead of e (U+0065)");
}

#[test]
fn shebang_line_provides_default_network_options() {
    let dir = TestDir::new();
    let script = dir.write("lecture.kad", "\n#!/usr/bin/env -S kadscope run --demo 30 --k 4 --seed 7\nput a b\n");

    for (args, expected) in [
        (&[script.as_str()][..], "acknowledged by 4 of 4 peers"),
        (&[&script, "--k", "6"], "acknowledged by 6 of 6 peers"),
        // A shell that executes the script passes the arguments in this order.
        (&["--demo", "40", "--k", "4", &script, "--k", "5"], "acknowledged by 5 of 5 peers"),
        (&["--demo", "40", &script], "acknowledged by 20 of 20 peers"),
        // Only demo networks have a seed, so the script's network is still used.
        (&[&script, "--no-mdns", "--seed", "3"], "acknowledged by 4 of 4 peers"),
    ] {
        let stdout = stdout_text(&run_kadscope(args, &[]));
        assert!(stdout.contains(expected), "expected {expected:?} for {args:?}: {stdout}");
    }

    // Options for a real node override the script's demo network.
    let output = run_kadscope(&loopback_args(&[&script]), &[]);
    assert_starts_with(&stdout_text(&output), "not ok: put a: ");
}

#[test]
fn switching_to_a_new_node_waits_until_it_has_joined() {
    let output = run_kadscope(&["--demo=30", "--k=4", "--seed=7"], &["spawn 5", "be n34", "put a b", "records"]);

    assert_eq!(result_lines(&output)[1], "ok: switched to n34");
    assert_exit_code(&output, 0);
}

#[test]
fn command_with_two_lines_causes_a_warning() {
    let output = run_kadscope(&["--demo=30"], &["put a b\nget a"]);

    assert_eq!(
        stderr_text(&output),
        "kadscope: -c 'put a b …' spans 2 lines but is treated as one command; use a separate -c for each command\n"
    );
    assert_exit_code(&output, 0);
}
