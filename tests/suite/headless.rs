//! The program without a terminal: scripts, output, exit codes, and full or closed pipes.

mod slow;

#[cfg(unix)]
use std::path::Path;
use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    process::{Child, Command, Output, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use kadscope_engine::recording::line::{Read, read};

use crate::common::{TIME_LIMIT, free_port};

fn kadscope(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    command.env("KADSCOPE_CONFIG", ""); // whoever runs the tests may have a file
    command.arg("run").args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(arguments: &[&str]) -> Output {
    kadscope(arguments).output().expect("starts")
}

fn json(line: &str) -> serde_json::Value {
    serde_json::from_str(line).expect("JSON")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("is text")
}

/// Returns one line per command, without the indented peer lists.
fn verdicts(output: &Output) -> Vec<String> {
    text(&output.stdout).lines().filter(|line| !line.starts_with("  ")).map(str::to_owned).collect()
}

/// Waits until a program has ended. Returns its exit code.
fn wait_for_exit(child: &mut Child) -> Option<i32> {
    let start = Instant::now();
    loop {
        if let Some(status) = child.try_wait().expect("its status is available") {
            return status.code();
        }
        if start.elapsed() > TIME_LIMIT {
            let _ = child.kill();
            panic!("it did not end");
        }
        sleep(Duration::from_millis(20));
    }
}

/// Reads JSON lines until the node listens. Returns its address.
fn listening_address(lines: impl Iterator<Item = std::io::Result<String>>) -> String {
    let mut lines = lines.map(|line| json(&line.expect("a line")));
    let listening = lines.find(|line| line["event"] == "listening").expect("it listens");
    listening["address"].as_str().expect("a text").to_owned()
}

#[test]
fn step_waits_for_responses_to_the_one_before() {
    let script = ["pause", "closest lecture", "step", "step", "step"].map(|line| ["-c", line]).concat();
    let output =
        run(&[&["--demo", "200", "--k", "4", "--seed", "7", "--latency", "20ms", "--json"], &script[..]].concat());
    let mut open = BTreeSet::new();
    let mut steps = 0;
    for line in text(&output.stdout).lines().map(json) {
        let peer = line["peer"].as_str().unwrap_or_default().to_owned();
        match (line["event"].as_str(), line["phase"].as_str()) {
            (Some("rpc"), Some("answered" | "failed")) => _ = open.remove(&peer),
            (Some("stepped"), _) => {
                assert!(open.is_empty(), "step {steps} did not wait for {open:?}");
                let asks = line["asks"].as_array().expect("a list").iter();
                open = asks.map(|peer| peer.as_str().expect("a peer").to_owned()).collect();
                assert!(!open.is_empty(), "step {steps} asks no peer");
                steps += 1;
            }
            _ => {}
        }
    }
    assert_eq!(steps, 3);
}

#[test]
fn guess_is_compared_with_next_step() {
    let lookup = ["--demo", "60", "--k", "4", "--seed", "7", "-c", "pause", "-c", "closest coffee"];
    let guess = |lines: &[&str]| {
        let lines = lines.iter().flat_map(|line| ["-c", line]);
        verdicts(&run(&lookup.iter().copied().chain(lines).collect::<Vec<_>>())).split_off(2)
    };
    let said = guess(&["guess n40 n1", "step"]);
    let result = "not ok: 1 of 2 right. The step asked ";
    assert!(said[1].starts_with(result), "{said:?}");
    let asked = said[1][result.len()..].split(':').next().expect("names");
    let said = guess(&[&format!("guess {asked}"), "resume"]);
    assert!(said[1].starts_with("ok: 3 of 3 right"), "{said:?}");
    assert_eq!(said[0], "ok: step 1: 3 requests sent");
    let said = guess(&["resume", "guess n1"]);
    assert!(said.last().expect("a result").contains("nothing to guess: run `pause`"), "{said:?}");
}

#[test]
fn json_lines_report_put_and_get() {
    let output = run(&["--demo", "--json", "-c", "put greeting hello", "-c", "get greeting"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    assert_eq!(text(&output.stderr), "", "no warnings are printed");
    for line in output.stdout.split_inclusive(|byte| *byte == b'\n') {
        assert_eq!(line.last(), Some(&b'\n'));
        serde_json::from_slice::<serde_json::Value>(line).expect("is JSON");
        assert!(!matches!(read(line), Ok(Read::Unknown(_)) | Err(_)), "{}", text(line));
    }
    let lines = text(&output.stdout);
    assert!(lines.starts_with("{\"t\":"), "{lines}");
    assert!(lines.lines().next().is_some_and(|line| line.contains("\"event\":\"session\",\"version\":1,")));
    assert!(lines.contains("\"verdict\":\"get greeting: hello (found "), "{lines}");
    assert_eq!(lines.matches("\"event\":\"command_finished\"").count(), 2);
}

#[test]
fn recording_equals_json_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("session.jsonl").display().to_string();
    let script = "put a b\nget a\nget nothing\nprovide a\nproviders a\npause\nget a\nstep 2\nresume\nbe n3\nget a\n\
                  kill n5\nspawn\nrestart n5\nwait 300ms\nexpect b\nclosest n5\nbe n0\nbootstrap\n";
    let file = folder.path().join("script.kad");
    fs::write(&file, script).expect("can be written");
    let output = run(&["--demo=30", "--json", "--record", &path, &file.display().to_string()]);
    assert_eq!(text(&output.stderr), "");
    let (printed, recorded) = (text(&output.stdout), fs::read_to_string(&path).expect("is text"));
    assert!(printed.lines().count() > 500, "{printed}");
    for (printed, recorded) in printed.lines().zip(recorded.lines()) {
        assert_eq!(printed, recorded);
    }
    assert_eq!(printed.len(), recorded.len());
}

#[test]
fn script_prints_one_verdict_per_command() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str| folder.path().join(name).display().to_string();
    let (document, screen, recording) = (file("now.json"), file("screen.txt"), file("session.jsonl"));
    let script = format!(
        "# a network of 60\n\nput a b\nget a\nexpect b\nexpect c\nkill n3-n5\nbe n7\nget a\nclosest n8\nspawn\nwait 10ms\n\
         record {recording}\npause\nget nothing\nstep 2\nresume\nrecord off\nrecord off\nexport {document}\n\
         screen {screen}\nscreen /nowhere/x\nhelp put\nquorum 3\nquorum 30\nget a\nquit\nget never\n"
    );
    let path = file("script.kad");
    fs::write(&path, script).expect("can be written");
    let output = run(&["--demo=60", "--seed", "5", &path]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    let expected = [
        "ok: put a: acknowledged by 20 of 20 peers",
        "ok: get a: b (found here and at 20 peers)",
        "ok: expect: found b",
        "not ok: expect: c not found in: get a: b (found here and at 20 peers)",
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
    let verdicts = verdicts(&output);
    for (verdict, expected) in verdicts.iter().zip(expected) {
        assert!(verdict.starts_with(expected), "{verdict}\nis not\n{expected}\nin {verdicts:#?}");
    }
    assert_eq!(verdicts.len(), expected.len(), "{verdicts:#?}");

    let document: serde_json::Value = serde_json::from_slice(&fs::read(document).expect("is there")).expect("is JSON");
    assert_eq!(document["name"], "n7");
    assert!(document["queries"].as_array().is_some_and(|queries| !queries.is_empty()));
    assert!(fs::read_to_string(screen).expect("is there").contains("n7 …"));
    let recording = fs::read_to_string(recording).expect("is there");
    let first = recording.lines().next().expect("a line");
    assert!(first.contains("\"event\":\"session\""), "{first}");
    assert!(recording.contains("\"event\":\"stepped\"") && recording.contains("\"line\":\"record off\""));
}

#[test]
fn script_with_invalid_line_runs_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    fs::write(&path, "put a b\n\nfrob x\n").expect("can be written");
    let path = path.display().to_string();
    let none = folder.path().join("none").display().to_string();
    for (arguments, said) in [
        (&["--demo=9", &*path][..], format!("kadscope: {path} line 3: unknown command frob: help lists them\n")),
        (
            &["--demo=9", "-c", "put a b", "-c", "gte a"],
            "kadscope: -c number 2: unknown command gte: did you mean get?\n".to_owned(),
        ),
        (
            &["--demo=9", "-c", "closest n7", "-c", "forget n1234567"],
            "kadscope: -c number 2: forget: node n1234567 does not exist here\n".to_owned(),
        ),
        (
            &["--no-mdns", "-c", "kill n3"],
            "kadscope: -c: kill n3: needs a demo network: start one with --demo\n".to_owned(),
        ),
        (&["--demo=9", &*none], format!("kadscope: {none}: cannot read the file: ")),
        (
            &["--demo=9", "--record", "/nowhere/x", "-c", "get a"],
            "kadscope: record: cannot write /nowhere/x: ".to_owned(),
        ),
        (&["--demo=9"], "error: nothing to run: ".to_owned()),
        (&["--demo=9", "-c", "get a", &*path], "error: the argument ".to_owned()),
    ] {
        let output = run(arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        let error = text(&output.stderr);
        assert!(error.starts_with(&said), "{error}\nis not\n{said}");
        assert_eq!(text(&output.stdout), "");
    }
}

#[test]
fn failed_node_start_exits_with_status_3() {
    let output = run(&["--no-mdns", "--listen", "/ip4/203.0.113.7/tcp/5", "-c", "get a"]);
    assert_eq!(output.status.code(), Some(3));
    assert!(text(&output.stderr).starts_with("kadscope: cannot listen on /ip4/203.0.113.7/tcp/5: "));
}

#[test]
fn missing_peers_are_reported_without_waiting() {
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "-c", "put a b"];
    let output = run(&isolated);
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(1), String::new()));
    assert!(text(&output.stdout).starts_with("not ok: put a: "));
    let output = run(&[&isolated[..], &["--ready", "300ms"]].concat());
    assert_eq!(
        text(&output.stderr),
        "kadscope: no peer found within 300ms; continuing without peers. No peers to query. `dial` one, or start \
         with --peer\n"
    );
}

#[test]
fn first_command_waits_for_given_peer() {
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--json", "-"];
    let mut first = kadscope(&isolated).stdin(Stdio::piped()).spawn().expect("starts");
    let mut lines = BufReader::new(first.stdout.take().expect("is piped")).lines();
    let address = listening_address(lines.by_ref());
    let output = run(&[&isolated[..4], &["--peer", &address, "-c", "put a b", "-c", "get a"]].concat());
    assert_eq!(output.status.code(), Some(0), "{}{}", text(&output.stdout), text(&output.stderr));
    let said = text(&output.stdout);
    let first_of = |event: &str| said.lines().position(|line| line.contains(event)).expect("it is reported");
    let [met, given] = [r#""event":"identified""#, r#""event":"command""#].map(first_of);
    assert!(met < given, "the first command waits until the peer is identified");
    let dial = format!("dial {address}");
    let output = run(&[&isolated[..3], &["--ready", "0", "-c", &dial, "-c", "put c d"]].concat());
    assert_eq!(output.status.code(), Some(0), "so does the one after `dial`: {}", text(&output.stdout));
    drop(first.stdin.take());
    assert_eq!(wait_for_exit(&mut first), Some(0), "it ends with its input");
}

#[test]
fn peer_with_other_protocol_is_reported_before_commands() {
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--json"];
    let mut other = kadscope(&[&isolated[..], &["--protocol", "/other/kad/1.0.0", "-"]].concat())
        .stdin(Stdio::piped())
        .spawn()
        .expect("starts");
    let mut lines = BufReader::new(other.stdout.take().expect("is piped")).lines();
    let address = listening_address(lines.by_ref());
    let commands = ["-c", "get a", "-c", "bootstrap", "-c", "provide a"];
    let output = run(&[&isolated[..], &["--peer", &address], &commands].concat());
    let why = "o peers to query: the only known peer uses another DHT (/other/kad/1.0.0), not /ipfs/kad/1.0.0. To join it, \
               start kadscope with --protocol /other/kad/1.0.0";
    assert_eq!(text(&output.stderr), format!("kadscope: continuing without peers. N{why}\n"));
    let verdicts: Vec<serde_json::Value> =
        text(&output.stdout).lines().filter(|line| line.contains("command_finished")).map(json).collect();
    assert_eq!(verdicts.len(), 3);
    for line in verdicts {
        assert_eq!(line["outcome"], "nobody_asked");
        assert!(line["verdict"].as_str().is_some_and(|said| said.contains(why)), "{line}");
    }
    drop(other.stdin.take());
    assert_eq!(wait_for_exit(&mut other), Some(0));
}

#[test]
fn refused_bootstrap_connection_is_reported_at_once() {
    let port = free_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--peer", &address, "-c", "bootstrap"];
    let said = text(&run(&isolated).stderr);
    assert!(said.starts_with(&format!("kadscope: cannot connect to bootstrap peer {address}: connection refused\n")));
    assert!(said.contains("\nkadscope: continuing without peers"), "it does not wait for ten seconds: {said}");
}

#[test]
fn peer_that_starts_later_is_waited_for() {
    let port = free_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];
    let client = [&isolated[..], &["--peer", &address, "--ready", "1h", "-c", "put a b"]].concat();
    let mut client = kadscope(&client).spawn().expect("starts");
    let mut said = BufReader::new(client.stderr.take().expect("is piped")).lines();
    let first = said.next().expect("it prints a message").expect("a line");
    assert!(first.ends_with("connection refused"), "{first}");
    let server = ["--no-mdns", "--listen", &address, "-"];
    let mut server = kadscope(&server).stdin(Stdio::piped()).spawn().expect("starts");
    assert_eq!(wait_for_exit(&mut client), Some(0), "the peer was found and stored the value");
    drop(server.stdin.take());
    assert_eq!(wait_for_exit(&mut server), Some(0));
}

#[test]
fn bootstrapping_from_own_address_is_reported() {
    let port = free_port();
    for listen in [format!("/ip4/127.0.0.1/tcp/{port}"), format!("/ip4/0.0.0.0/tcp/{port}")] {
        let own = format!("/ip4/127.0.0.1/tcp/{port}");
        let said = text(&run(&["--no-mdns", "--listen", &listen, "--peer", &own, "-c", "bootstrap"]).stderr);
        let itself = format!("kadscope: cannot connect to bootstrap peer {own}: the target is this node itself\n");
        assert!(said.starts_with(&itself), "{said}");
    }
}

#[test]
fn listening_on_dns_name_is_refused() {
    let output = run(&["--no-mdns", "--listen", "/dns4/localhost/tcp/0", "-c", "bootstrap"]);
    assert_eq!(
        text(&output.stderr),
        "kadscope: cannot listen on /dns4/localhost/tcp/0: kadscope listens on IP addresses, over TCP, QUIC or WebSocket \
         (examples: /ip4/0.0.0.0/tcp/4001, /ip4/0.0.0.0/udp/4001/quic-v1, /ip4/0.0.0.0/tcp/4002/ws). /wss needs --certificate, with a private key\n"
    );
}

#[test]
fn mdns_command_reports_disabled_mdns() {
    let output = run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "-c", "mdns"]);
    assert!(text(&output.stdout).starts_with("ok: mDNS is off: "), "{}", text(&output.stdout));
}

#[test]
fn commands_run_line_by_line_from_stdin() {
    let mut child = kadscope(&["--demo=30", "-"]).stdin(Stdio::piped()).spawn().expect("starts");
    let mut input = child.stdin.take().expect("is piped");
    let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines();
    for who in ["peer 12D3KooW", "listening /memory/"] {
        assert!(lines.next().expect("a line").expect("a text").starts_with(who));
    }
    for (line, verdict) in [
        ("put a b", "ok: put a: acknowledged by 20 of 20 peers"),
        ("frob", "not ok: unknown command frob: help lists them"),
        ("get a", "ok: get a: b (found here and at 20 peers)"),
    ] {
        writeln!(input, "{line}").expect("it reads");
        let said = lines.next().expect("a line").expect("a text");
        assert!(said.starts_with(verdict), "{said}");
    }
    drop(input);
    assert_eq!(wait_for_exit(&mut child), Some(1));
}

#[cfg(unix)]
#[test]
fn sigterm_ends_script_cleanly() {
    let mut child = kadscope(&["--demo=30", "-"]).stdin(Stdio::piped()).spawn().expect("starts");
    let mut input = child.stdin.take().expect("is piped");
    let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines();
    writeln!(input, "put a b").expect("it reads");
    assert!(lines.next().is_some());
    let pid = child.id().to_string();
    assert!(Command::new("kill").args(["-TERM", &pid]).status().expect("there is kill").success());
    assert_eq!(wait_for_exit(&mut child), Some(128 + 15));
    let mut said = String::new();
    child.stderr.take().expect("is piped").read_to_string(&mut said).expect("is text");
    assert_eq!(said, "kadscope: stopped by SIGTERM\n");
}

#[test]
fn closed_output_pipe_ends_script_cleanly() {
    let mut child = kadscope(&["--demo=30", "--json", "-c", "put a b", "-c", "wait 1h"]).spawn().expect("starts");
    let mut out = BufReader::new(child.stdout.take().expect("is piped"));
    let mut line = String::new();
    out.read_line(&mut line).expect("a line");
    drop(out);
    let status = wait_for_exit(&mut child); // it does not wait for the script's end
    assert!(matches!(status, Some(0 | 1)), "{status:?}");
}

#[test]
fn unread_output_does_not_block_script() {
    let gets: Vec<String> = (0..10).map(|n| format!("get k{n}")).collect(); // each prints about 30 KiB
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    fs::write(&path, gets.join("\n")).expect("can be written");
    let path = path.display().to_string();
    let mut child = kadscope(&["--demo=30", "--json", &path]).spawn().expect("starts");
    // the output is not read, so the pipe is full after 64 KiB
    assert_eq!(wait_for_exit(&mut child), Some(1));
    let mut lines = Vec::new();
    child.stdout.take().expect("is piped").read_to_end(&mut lines).expect("can be read");
    assert!(!lines.is_empty());
}

#[cfg(target_os = "linux")]
#[test]
fn full_disk_stops_recording_but_not_script() {
    if !Path::new("/dev/full").exists() {
        return;
    }
    let output = run(&["--demo=30", "--json", "--record", "/dev/full", "-c", "wait 100ms", "-c", "put a b"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let lines = text(&output.stdout);
    assert!(lines.contains("recording stopped: cannot write /dev/full: No space left on device"), "{lines}");
    assert!(lines.contains("put a: acknowledged by 20 of 20"));

    let output = run(&["--demo=30", "--record", "/dev/full", "-c", "put a b"]);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(text(&output.stderr), "kadscope: recording stopped: cannot write /dev/full: No space left on device\n");
}

#[cfg(unix)]
#[test]
fn deleted_recording_is_reported_and_script_continues() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("session.jsonl");
    let name = path.display().to_string();
    let mut child =
        kadscope(&["--demo=30", "--json", "--record", &name, "-"]).stdin(Stdio::piped()).spawn().expect("starts");
    let mut input = child.stdin.take().expect("is piped");
    let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines().map(|line| line.expect("a line"));
    writeln!(input, "put a b").expect("it reads");
    assert!(lines.any(|line| line.contains("command_finished")));
    fs::remove_file(&path).expect("is there");
    assert!(lines.any(|line| line.contains("recording stopped: ") && line.contains(" was deleted")));
    writeln!(input, "get a").expect("it reads");
    assert!(lines.any(|line| line.contains("get a: b")));
    drop(input);
    lines.for_each(drop);
    assert_eq!(wait_for_exit(&mut child), Some(0));
}

#[test]
fn expect_checks_texts_and_outcomes() {
    let (put, get) = (["-c", "put greeting not_found", "-c", "get greeting"], ["-c", "get nowhere"]);
    for (before, expected, is_met) in [
        (&put[..], "ok", true),
        (&put[..], "not ok", false),
        (&put[..], "not_found", false),
        (&put[..], "\"not_found\"", true),
        (&put[..], "not_found (found here", true),
        (&get[..], "not_found", true),
        (&get[..], "not ok", true),
        (&get[..], "ok", false),
        (&get[..], "not found", true),
        (&get[..], "nobody_asked", false),
    ] {
        let expect = format!("expect {expected}");
        let output = run(&[&["--demo", "24"], before, &["-c", &expect]].concat());
        let said = text(&output.stdout);
        let last = said.lines().last().expect("a line");
        assert_eq!(last.starts_with("ok: expect: "), is_met, "{expected}: {said}");
        let has_hint = last.ends_with(". `expect \"not_found\"` searches the value");
        assert_eq!(has_hint, before == &put[..] && expected == "not_found", "{expected}: {said}");
    }
}

#[test]
fn json_lines_contain_outcome_codes() {
    let dial = "dial /ip4/127.0.0.1/tcp/1";
    let output =
        run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--ready", "0s", "--json", "-c", "get a", "-c", dial]);
    let lines: Vec<serde_json::Value> =
        text(&output.stdout).lines().map(|line| serde_json::from_str(line).expect("is JSON")).collect();
    let of = |event: &str| lines.iter().filter(|line| line["event"] == event).collect::<Vec<_>>();
    assert_eq!(of("query_finished")[0]["outcome"], "nobody_asked");
    let outcomes: Vec<_> = of("command_finished").iter().map(|line| line["outcome"].clone()).collect();
    assert_eq!(outcomes, ["nobody_asked", "failed"]);
    assert_eq!(of("command_finished")[1]["verdict"], "could not connect: connection refused");
}

#[test]
fn expect_recognizes_command_timeout() {
    let slow = ["--demo", "12", "--timeout", "1s", "-c", "latency 2s", "-c", "get a"];
    let output = run(&[&slow[..], &["-c", "expect timed_out", "-c", "expect not finished within 1s"]].concat());
    let said = verdicts(&output);
    assert_eq!(
        said[1..],
        [
            "not ok: get a: not finished within 1s",
            "ok: expect: the outcome is timed_out",
            "ok: expect: found not finished within 1s"
        ]
    );
}

#[test]
fn failed_demo_dial_is_explained_in_plain_words() {
    let dials = ["-c", "dial /memory/500", "-c", "dial /memory/99999999", "-c", "dial /ip4/127.0.0.1/tcp/1"];
    let said = verdicts(&run(&[&["--demo", "2"], &dials[..]].concat()));
    let nobody = "not ok: could not connect: no demo node listens at this address";
    let closed = "not ok: could not connect: this node has no transport for the address (demo nodes have them only \
                  with --tcp or --listen)";
    assert_eq!(said, [nobody, nobody, closed]);
}

/// Shells start background jobs with ignored signals.
#[cfg(unix)]
#[test]
fn signal_inherited_as_ignored_still_ends_program() {
    for (name, number) in [("INT", 2), ("TERM", 15), ("QUIT", 3)] {
        let script = format!(
            "trap '' INT TERM QUIT; echo ready; exec {} run --demo 5 -c 'wait 1h' -c 'put a b'",
            env!("CARGO_BIN_EXE_kadscope")
        );
        let mut child = Command::new("sh")
            .args(["-c", &script])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("there is sh");
        let mut ready = String::new();
        let mut out = BufReader::new(child.stdout.take().expect("is piped"));
        out.read_line(&mut ready).expect("sh says so");
        let pid = child.id().to_string();
        let kill = || Command::new("kill").args([&format!("-{name}"), &pid]).status().expect("there is kill");
        let end = Instant::now() + TIME_LIMIT;
        while child.try_wait().expect("it runs").is_none() && Instant::now() < end {
            kill();
            sleep(Duration::from_millis(20));
        }
        assert_eq!(child.wait().expect("it has ended").code(), Some(128 + number), "{name}");
        let mut said = String::new();
        child.stderr.take().expect("is piped").read_to_string(&mut said).expect("is text");
        assert_eq!(said, format!("kadscope: stopped by SIG{name}\n"));
    }
}

#[cfg(unix)]
#[test]
fn nohup_keeps_hangup_ignored() {
    let mut child = Command::new("nohup")
        .args([env!("CARGO_BIN_EXE_kadscope"), "run", "--demo", "5", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("there is nohup");
    let mut input = child.stdin.take().expect("is piped");
    let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines().map(|line| line.expect("a line"));
    assert!(lines.any(|line| line.starts_with("listening ")));
    let sent = Command::new("kill").args(["-HUP", &child.id().to_string()]).status().expect("there is kill");
    assert!(sent.success());
    writeln!(input, "put a b").expect("it reads");
    assert!(lines.any(|line| line.starts_with("ok: put a: ")));
    drop(input);
    assert_eq!(wait_for_exit(&mut child), Some(0));
}

#[test]
fn empty_input_explains_how_to_keep_running() {
    let output = run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--ready", "0s", "-"]);
    assert_eq!(output.status.code(), Some(0));
    let said = text(&output.stderr);
    assert!(said.starts_with("kadscope: standard input had no command."), "{said}");
    assert!(said.ends_with("tail -f /dev/null | kadscope run -\n"), "{said}");
}

/// A script with typographic quotes, as copied from slides.
const SCRIPT: &str = "# ours\nput “a b” grün  \n\nget \"a b\"\nexpect grün\n";

/// Returns the script in UTF-8 and UTF-16, with each kind of line ending.
fn encodings_of(script: &str) -> Vec<Vec<u8>> {
    let mut forms = Vec::new();
    for end in ["\n", "\r\n", "\r"] {
        let script = format!("\u{feff}{}", script.replace('\n', end));
        forms.push(script.encode_utf16().flat_map(u16::to_le_bytes).collect());
        forms.push(script.into_bytes());
    }
    forms
}

#[test]
fn script_runs_with_any_encoding_and_line_ending() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    let file = path.to_str().expect("is text");
    let ok = |output: &Output, form: &[u8]| {
        let said = verdicts(output);
        assert_eq!(output.status.code(), Some(0), "{said:?}{}", text(&output.stderr));
        let starts = ["ok: put a b: ", "ok: get a b: grün", "ok: expect: found grün"];
        let said = &said[said.len() - 3..];
        assert!(said.iter().zip(starts).all(|(said, start)| said.starts_with(start)), "{said:?} of {form:?}");
    };
    for form in encodings_of(SCRIPT) {
        fs::write(&path, &form).expect("can be written");
        ok(&run(&["--demo", "12", file]), &form);
        let input = fs::File::open(&path).expect("is there");
        ok(&kadscope(&["--demo", "12", "-"]).stdin(input).output().expect("starts"), &form);
    }
}

#[test]
fn binary_or_overlong_script_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    let file = path.to_str().expect("is text");
    for (bytes, why) in [
        (&b"get a\nget \xff\n"[..], ": line 2 is not UTF-8 text; save the file as UTF-8"),
        (b"\xff\xfeg\0e\0t\0", " line 1: get: the key is missing (get KEY)"),
        (&[b"get a\n\nget ".to_vec(), vec![b'x'; 1 << 20]].concat(), ": line 3 is longer than 1 MiB"),
    ] {
        fs::write(&path, bytes).expect("can be written");
        let output = run(&["--demo", "12", file]);
        assert_eq!((output.status.code(), text(&output.stderr)), (Some(2), format!("kadscope: {file}{why}\n")));
    }
}

#[test]
fn script_without_commands_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    let file = path.to_str().expect("is text");
    fs::write(&path, "# nothing yet\n\n").expect("can be written");
    let output = run(&["--demo", "3", file]);
    let expected = format!("kadscope: {file} has no commands in it\n");
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), expected));
}

#[test]
fn emptied_script_starts_no_node() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    let file = path.to_str().expect("is text");
    fs::write(&path, "").expect("can be written");
    for arguments in [&[file][..], &["--json", file], &["--captions", file]] {
        let output = run(arguments);
        let expected = format!("kadscope: {file} has no commands in it, so nothing was started\n");
        assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), expected));
        assert_eq!(text(&output.stdout), "");
    }
    let output = run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--json", file]);
    assert!(text(&output.stdout).contains("\"event\":\"listening\""), "a node with a place in a network runs");
}

#[test]
fn value_with_comment_or_command_is_stored_and_reported() {
    let lines = ["put a b # stores it", "get a", "put a b; get a", "get a # fetch it", "$ get a"];
    let output = run(&[&["--demo=12"][..], &lines.map(|line| ["-c", line]).concat()].concat());
    let verdicts = verdicts(&output);
    assert!(verdicts[1].starts_with("ok: get a: b # stores it"), "{verdicts:?}");
    assert!(verdicts[3..].iter().all(|said| said.starts_with("ok: get a: b; get a")), "{verdicts:?}");
    let reported = "kadscope: put: `# stores it` is a part of the text: write a comment on a line of its own\n\
                    kadscope: put: `get a` is a part of the text: write each command on a line of its own\n";
    assert_eq!(text(&output.stderr), reported);
}

#[test]
fn recording_given_as_script_names_replay() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.jsonl");
    let file = path.to_str().expect("is text");
    assert!(run(&["--demo=3", "--record", file, "-c", "put a b"]).status.success());
    let output = run(&["--demo=3", file]);
    let expected = format!("kadscope: {file}: this is a recording, not a script: `kadscope replay FILE` plays it\n");
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(2), expected));
}

#[test]
fn captions_are_printed_and_quiz_waits_for_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.kad");
    let lecture = "#!/usr/bin/env -S kadscope run --demo 12 --k 4 --seed 7\n\n# {nodes} nodes run here. Enter stores\n\
                   # a value.\nput a b\nquiz holders How many nodes have it now?\nquiz k What is k?\n# The end.\n";
    fs::write(&path, lecture).expect("can be written");
    let file = path.to_str().expect("is text");
    let mut child = kadscope(&["--captions", file]).stdin(Stdio::piped()).spawn().expect("starts");
    let input = child.stdin.take().expect("is piped");
    (&input).write_all(b"many\n12\n\n").expect("it reads");
    let output = child.wait_with_output().expect("it ends");
    drop(input);
    let said = text(&output.stdout);
    let parts = [
        "\n12 nodes run here. Enter stores a value.\nok: put a: ",
        "\n\nHow many nodes have it now?\nType a number",
        "\nType a number, such as 12. Enter alone shows the answer.\nok: Not 12: it is 5 (n0 (you) ",
        "\nWhat is k?\nType a number and press Enter; Enter alone shows it.\nok: The answer is 4.\n\nThe end.\n",
    ];
    let places: Vec<_> = parts.iter().map(|part| said.find(part)).collect();
    assert!(places.is_sorted() && places[0] == Some(0) && output.status.success(), "{places:?} {said}");
    let without = text(&run(&[file]).stdout);
    assert!(!without.contains("nodes run here") && without.contains("ok: What is k? 4"), "{without}");
}

#[test]
fn megabyte_long_word_is_rejected_quickly() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.kad");
    let long = "1z".repeat(500_000); // decoding this base58 would take half a minute
    let run = |line: &str| {
        fs::write(&path, line).expect("can be written");
        run(&["--demo", "3", path.to_str().expect("is text")])
    };
    let unknown = run(&long);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(text(&unknown.stderr).contains(" line 1: unknown command 1z1z"), "{}", text(&unknown.stderr));
    let dial = run(&format!("dial /ip4/127.0.0.1/tcp/1/p2p/{long}"));
    assert_eq!(dial.status.code(), Some(1));
    assert!(text(&dial.stdout).contains(": dial: /ip4/127.0.0.1/tcp/1/p2p/1z"), "{}", text(&dial.stdout));
}

#[test]
fn stdin_session_prints_peer_and_rejects_invalid_lines() {
    let isolated = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--ready", "0s", "-"];
    let mut child = kadscope(&isolated).stdin(Stdio::piped()).spawn().expect("starts");
    let mut input = child.stdin.take().expect("is piped");
    let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines();
    let mut next = || lines.next().expect("a line").expect("a text");
    let peer = next().strip_prefix("peer ").expect("it prints its peer ID").to_owned();
    assert!(peer.parse::<libp2p::PeerId>().is_ok(), "{peer}");
    let listening = next();
    assert!(listening.starts_with("listening /ip4/127.0.0.1/tcp/") && listening.ends_with(&peer), "{listening}");
    // a line with a byte order mark, and one that would become two if it were cut
    writeln!(input, "\u{feff}get a").expect("it reads");
    assert!(next().starts_with("not ok: get a: not found"));
    writeln!(input, "put a {} get a", "x".repeat(1 << 20)).expect("it reads");
    assert_eq!(next(), "not ok: line 2 is longer than 1 MiB");
    input.write_all(b"get \xff\n").expect("it reads");
    assert_eq!(next(), "not ok: line 3 is not UTF-8 text; save the file as UTF-8");
    drop(input);
    assert_eq!(wait_for_exit(&mut child), Some(1));
}

#[test]
fn closest_and_providers_list_full_ids_and_addresses() {
    let output = run(&["--demo", "30", "--seed", "7", "-c", "closest a", "-c", "provide a", "-c", "providers a"]);
    let said = text(&output.stdout);
    let listed = |lines: &[&str]| lines.iter().filter(|line| line.starts_with("  12D3KooW")).count();
    let lines: Vec<&str> = said.lines().collect();
    let provided = lines.iter().position(|line| line.starts_with("ok: provide")).expect("provide succeeded");
    assert_eq!(listed(&lines[..provided]), 20, "{said}");
    assert_eq!(listed(&lines[provided..]), 1, "only this node: {said}");
    for line in lines.iter().filter(|line| line.starts_with("  ")) {
        let (peer, address) = line.trim().split_once(' ').expect("two words");
        assert!(peer.parse::<libp2p::PeerId>().is_ok() && address.starts_with("/memory/"), "{line}");
    }
}

#[test]
fn session_event_has_start_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("r.jsonl");
    let before = std::time::SystemTime::now() - Duration::from_millis(1);
    let recorded = ["--demo", "3", "--json", "--record", path.to_str().expect("is text"), "-c", "get a"];
    let printed = text(&run(&recorded).stdout);
    for lines in [printed, fs::read_to_string(&path).expect("is there")] {
        let line = json(lines.lines().next().expect("a line"));
        let started = line["started"].as_str().expect("it is reported");
        assert!(line["event"] == "session" && started.len() == 24 && started.ends_with('Z'), "{line}");
        let started = humantime::parse_rfc3339(started).expect("RFC 3339");
        assert!(started >= before && started <= std::time::SystemTime::now(), "{line}");
    }
}

#[test]
fn store_and_request_lists_describe_selected_node() {
    let script = ["put a b", "records", "be n3", "records", "requests", "changes", "be n0", "records", "records n3"];
    for _ in 0..3 {
        let output = run(&[&["--demo", "4", "--seed", "7"][..], &script.map(|line| ["-c", line]).concat()].concat());
        let said = text(&output.stdout);
        let lines: Vec<&str> = said.lines().collect();
        let of = |from: &str| lines.iter().filter(|line| line.starts_with(from)).count();
        assert_eq!((of("a: typed here, never expires"), of("a: sent by n0, expires in 1727")), (2, 1), "{said}");
        assert_eq!((of("FIND_NODE: "), of("ok: No changes yet.")), (0, 1), "{said}");
        assert!(said.contains("ok: FIND_NODE: 1 in, 0 out\n") && said.contains("PUT_VALUE: 1 in, 0 out"), "{said}");
        assert!(said.contains("not ok: records n3: a script lists only the store"), "{said}");
        assert_eq!(output.status.code(), Some(1));
    }
}

#[test]
fn long_list_is_printed_completely() {
    let puts = (0..60).map(|n| format!("put 'a key of some length {n}' value"));
    let script: Vec<String> = puts.chain(["records".to_owned()]).collect();
    let mut arguments = vec!["--demo", "2", "--seed", "7"];
    arguments.extend(script.iter().flat_map(|line| ["-c", line.as_str()]));
    let said = text(&run(&arguments).stdout);
    assert_eq!(said.lines().filter(|line| line.ends_with("typed here, never expires")).count(), 60, "{said}");
}

#[test]
fn table_of_address_lists_its_entries() {
    let mut network = kadscope(&["--demo", "5", "--tcp=127.0.0.1", "-"]);
    let mut network = network.stdin(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(network.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let there =
        lines.find_map(|line| Some(line.strip_prefix("listening ")?.to_owned())).expect("it prints its address");
    let (address, id) = there.split_once("/p2p/").expect("it ends with the peer ID");
    let output = run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "-c", &format!("table {address}")]);
    drop(network.stdin.take());
    assert_eq!(wait_for_exit(&mut network), Some(0));
    let said = text(&output.stdout);
    assert!(said.starts_with("ok: ") && said.contains("4 entries"), "{said}");
    let entries: Vec<&str> = said.lines().skip(1).collect();
    assert!(entries.iter().all(|line| line.contains(" /ip4/127.0.0.1/tcp/") && !line.contains(id)), "{said}");
    assert_eq!(entries.len(), 4, "{said}");
}

#[test]
fn pages_of_the_screen_print_lists() {
    let commands = ["put a b", "queries", "log", "network"];
    let output = run(&[&["--demo=30"], &commands.map(|command| ["-c", command]).concat()[..]].concat());
    let text = text(&output.stdout);
    assert!(text.contains("\nok: 1 query\nput a: acknowledged by 20 of 20 peers"), "{text}");
    assert!(text.contains(" put a b\n"), "the log has the typed line: {text}");
    assert!(text.contains("\nok: 30 nodes\nn0: running, "), "{text}");
    assert!(output.status.success());
}

#[test]
fn key_that_looks_the_same_is_named() {
    let commands = [
        "put caf\u{e9} x",
        "get cafe\u{301}",
        "remove cafe\u{301}",
        "copies cafe\u{301}",
        "providers cafe\u{301}",
        "get caf\u{e9}",
        "expect cafe\u{301}",
    ];
    let output = run(&[&["--demo=30", "--seed=7"], &commands.map(|command| ["-c", command]).concat()[..]].concat());
    let verdicts = verdicts(&output);
    let hint = "A key that looks the same is known here, with é (U+00E9) instead of e (U+0065): 0x636166c3a9";
    for verdict in &verdicts[1..5] {
        assert!(verdict.starts_with("not ok: ") && verdict.ends_with(hint), "{verdict}");
    }
    let expected = &verdicts[6];
    assert!(expected.ends_with("It looks the same, but has é (U+00E9) instead of e (U+0065)"), "{expected}");
}

#[test]
fn first_line_of_script_sets_up_network_of_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.kad");
    fs::write(&path, "\n#!/usr/bin/env -S kadscope run --demo 30 --k 4 --seed 7\nput a b\n").expect("can be written");
    let path = path.display().to_string();
    for (arguments, stored) in [
        (&[path.as_str()][..], "acknowledged by 4 of 4 peers"),
        (&[&path, "--k", "6"], "acknowledged by 6 of 6 peers"),
        (&["--demo", "40", "--k", "4", &path, "--k", "5"], "acknowledged by 5 of 5 peers"), // as a shell runs it
        (&["--demo", "40", &path], "acknowledged by 20 of 20 peers"),
        (&[&path, "--no-mdns", "--seed", "3"], "acknowledged by 4 of 4 peers"), // only demo networks have a seed
    ] {
        let output = run(arguments);
        assert!(text(&output.stdout).contains(stored), "{arguments:?}: {}", text(&output.stdout));
    }
    let typed = run(&["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", &path]);
    assert!(text(&typed.stdout).starts_with("not ok: put a: "), "the typed network wins: {}", text(&typed.stdout));
}

#[test]
fn switching_to_a_new_node_waits_until_it_has_joined() {
    let output = run(&["--demo=30", "--seed=7", "-c", "spawn 5", "-c", "be n34", "-c", "put a b", "-c", "records"]);
    let verdicts = verdicts(&output);
    assert_eq!(verdicts[1], "ok: switched to n34");
    assert!(output.status.success(), "{verdicts:?}");
}

#[test]
fn two_lines_in_one_command_are_reported() {
    let output = run(&["--demo=30", "-c", "put a b\nget a"]);
    let said = text(&output.stderr);
    assert_eq!(said, "kadscope: -c 'put a b …' is one command with 2 lines: use one -c per command\n");
    assert!(output.status.success());
}
