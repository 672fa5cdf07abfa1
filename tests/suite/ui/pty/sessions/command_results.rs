//! Every command gets its own result, exactly once, whatever other commands run at the same time.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::net::UnixStream,
    process::Stdio,
    thread,
};

use serde_json::Value;

use crate::{
    common::{
        assertions::{assert_contains, assert_starts_with},
        process::{KADSCOPE_BIN, RunToEnd as _, collect_output, kadscope, stdout_text, wait_for_exit},
        terminal::Terminal,
        test_timeout,
        wait::Deadline,
    },
    ui::pty::{
        serve::attached_scripts::{attach_text, start_pair},
        serve::server::Server,
        wait_for_file_text,
    },
};

#[test]
fn script_on_a_stalling_link_does_not_take_an_earlier_result_for_its_own() {
    let (server, mut peer) = start_pair(&[]);
    assert_contains(&attach_text(&server, &["put k v"]), "acknowledged by 1 of 1");
    peer.stop();
    server.wait_for_notice(" left");

    let link = r#""$0" attach --lines "$1" | { read -r line; printf '%s\n' "$line"; sleep 3; cat; }"#;
    let arguments = ["attach", "-c", "put k v", "--", "sh", "-c", link, KADSCOPE_BIN, &server.socket()];
    let output = kadscope().args(arguments).run_to_end().expect("failed to start");
    assert_contains(&stdout_text(&output), "put k: kept here only");
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn step_ends_when_another_client_resumes() {
    let (server, peer) = start_pair(&[]);
    peer.signal("STOP");
    attach_text(&server, &["pause", "get k"]);

    let mut command = kadscope();
    command.args(["attach", &server.socket(), "-c", "step 20"]).stdout(Stdio::piped());
    let mut stepper = command.spawn().expect("failed to start");
    server.wait_for_notice("step 20");
    server.send("resume");
    assert!(wait_for_exit(&mut stepper).success());
    assert_eq!(stdout_text(&collect_output(stepper)), "resumed before all steps were taken\n");
}

#[test]
fn viewer_saves_the_value_that_its_own_lookup_found() {
    let (server, _peer) = start_pair(&[]);
    let mut viewer = server.attach();
    for line in ["put k old", "get k", "put k new", "get --output out.txt k"] {
        viewer.type_line(line);
    }
    wait_for_file_text(&viewer.home, "out.txt", "new");
    viewer.quit();
}

/// Returns random lines. Both clients use the same few keys, so that their lines are often equal.
fn random_lines(seed: u64) -> Vec<String> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut random_line = || {
        let key = rng.char('a'..='c');
        match rng.u8(..10) {
            0 | 1 => format!("put {key} value"),
            2 | 3 => format!("get {key}"),
            4 => format!("copies {key}"),
            5 => "pause".to_owned(),
            6 | 7 => format!("step {}", rng.u8(1..20)),
            8 => "resume".to_owned(),
            _ => "nonsense".to_owned(),
        }
    };
    (0..100).map(|_| random_line()).chain(["resume".to_owned()]).collect()
}

/// Sends lines to a node, and checks that each gets an ID, starts under it, and has one result that fits the line.
fn assert_each_line_gets_its_result(server: &Server, lines: &[String]) {
    let mut stream = UnixStream::connect(server.socket()).expect("failed to connect to the node");
    stream.set_read_timeout(Some(test_timeout())).expect("failed to set the timeout");
    for line in lines {
        writeln!(stream, "{line}").expect("failed to send a line");
    }

    let mut unacknowledged = lines.iter();
    let mut own_lines = BTreeMap::new();
    let mut ended = BTreeMap::new();
    let mut events = BufReader::new(stream).lines();
    let deadline = Deadline::start();
    while own_lines.len() < lines.len() || own_lines.keys().any(|id| !ended.contains_key(id)) {
        deadline.check(|| format!("{own_lines:?}"));
        let line = events.next().expect("the node should keep running").expect("a result should arrive");
        let event: Value = serde_json::from_str(&line).expect("an event");
        let id = event["n"].as_u64();
        match event["event"].as_str() {
            Some("command_accepted") => {
                own_lines.insert(id, unacknowledged.next().expect("a line for each acknowledgment").as_str());
            }
            Some("command") => assert!(own_lines.get(&id).is_none_or(|own| event["line"] == *own), "{event}"),
            Some("command_finished") => assert_eq!(ended.insert(id, event), None, "a command has ended twice"),
            _ => {}
        }
    }

    for (id, line) in own_lines {
        let verdict = ended[&id]["verdict"].as_str().expect("a verdict");
        if let [name @ ("put" | "get" | "copies"), key, ..] = line.split(' ').collect::<Vec<_>>()[..] {
            assert_starts_with(verdict, &format!("{name} {key}: "));
        }
    }
}

#[test]
fn random_commands_of_two_clients_each_get_one_result() {
    let (server, _peer) = start_pair(&[]);
    for seed in [1, 3, 5] {
        thread::scope(|scope| {
            for lines in [random_lines(seed), random_lines(seed + 1)] {
                let server = &server;
                scope.spawn(move || assert_each_line_gets_its_result(server, &lines));
            }
        });
    }
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "waits for a distant network: cargo test -- --ignored slow::"]
    fn download_saves_the_value_that_its_own_lookup_found() {
        let mut session = Terminal::start(&["demo", "12", "--expert", "--seed", "1", "--latency", "300ms"]);
        session.wait_for("demo, 12 nodes");
        for line in ["put k old", "get k", "put k new", "get --output out.txt k"] {
            session.type_line(line);
        }
        wait_for_file_text(&session.home, "out.txt", "new");
        session.quit();
    }
}
