//! Tests that `kadscope run` gives whole values and complete answers.

use std::{fs, io::Read as _};

use super::{TestDir, assert_exit_code, json_events, kadscope_command, result_lines, run_kadscope};
use crate::common::{
    assertions::{assert_contains, assert_ends_with, assert_not_contains, assert_starts_with},
    pipe::read_pipe,
    process::{RunToEnd as _, kadscope, loopback_args, stderr_text, stdout_text, wait_for_exit},
    temp_dir,
    wait::wait_until,
};

const DEMO: [&str; 4] = ["--demo=40", "--seed=7", "--k=4", "--latency=0"];
const CID: &str = "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";

fn binary_value() -> Vec<u8> {
    (0..=255).cycle().take(300).collect()
}

#[test]
fn shortened_value_and_key_follow_in_full() {
    let key = "k".repeat(70);
    let value = format!("{}\u{3164}end", "v".repeat(70));
    let output = run_kadscope(&DEMO, &[&format!("put {key} {value}"), &format!("get {key}"), "put a short", "get a"]);

    let stdout = stdout_text(&output);
    let lines: Vec<&str> = stdout.lines().collect();
    assert_starts_with(lines[2], &format!("ok: get {}…: {}… (76 bytes)", &key[..60], &value[..60]));
    assert_eq!(lines[3], format!("  {}\\u{{3164}}end", "v".repeat(70)));
    assert_eq!(lines[4], format!("  key: {key}"));
    assert_eq!(lines.len(), 7, "a short value needs no second line:\n{stdout}");
}

#[test]
fn cid_follows_the_opening_clause() {
    let stdout = stdout_text(&run_kadscope(&DEMO, &[&format!("provide {CID}")]));
    assert_starts_with(&stdout, "ok: provide sha2-256 2cf24d");
    assert_ends_with(&stdout, &format!("\n  key: {CID}\n"));
}

#[test]
fn whole_digest_of_a_hashed_key_follows_the_result() {
    let stdout = stdout_text(&run_kadscope(&DEMO, &["provide hash:hello"]));
    assert_ends_with(&stdout, "\n  key: sha2-256 2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824\n");
}

#[test]
fn file_goes_in_on_one_node_and_comes_out_on_another() {
    let dir = TestDir::new();
    let put = format!("put --file '{}' blob", dir.write("in", binary_value()));
    let get = format!("get --output '{}' blob", dir.path("out"));
    let output = run_kadscope(&DEMO, &[&put, "be far:1", &get, "expect saved 300 bytes"]);

    assert_exit_code(&output, 0);
    assert_eq!(fs::read(dir.path("out")).expect("the file should exist"), binary_value());
}

#[test]
fn failed_get_leaves_the_file_alone() {
    let dir = TestDir::new();
    let old = dir.write("old", "old contents");
    let output =
        run_kadscope(&DEMO, &[&format!("get --output '{old}' a"), &format!("get --output '{}' a", dir.path("new"))]);

    assert_exit_code(&output, 1);
    assert_eq!(fs::read_to_string(old).expect("the file should exist"), "old contents");
    assert!(fs::metadata(dir.path("new")).is_err(), "a file was created");
}

#[test]
fn unusable_files_fail_the_command() {
    let dir = TestDir::new();
    let large = format!("put --file '{}' a", dir.write("large", vec![b'x'; 20_000]));
    let missing = format!("put --file '{}' a", dir.path("missing"));
    let unwritable = format!("get --output '{}' b", dir.path("missing/out"));
    let lines = result_lines(&run_kadscope(&DEMO, &[&large, &missing, "put b c", &unwritable, "expect failed"]));

    assert_contains(&lines[0], "is too large");
    assert_starts_with(&lines[1], "not ok: put: cannot read");
    assert_starts_with(&lines[3], "not ok: get: cannot write");
    assert_eq!(lines.last().map(String::as_str), Some("ok: expect: the outcome is failed"));
}

#[test]
fn output_to_stdout_is_refused_with_json() {
    let output = run_kadscope(&loopback_args(&["--json"]), &["get --output - a"]);
    assert_exit_code(&output, 1);
    let results = json_events(&output, "command_finished");
    assert_contains(results[0]["verdict"].as_str().unwrap_or_default(), "cannot be used with --json");
}

#[test]
fn standard_output_contains_only_the_value() {
    let dir = TestDir::new();
    let put = format!("put --file '{}' blob", dir.write("in", binary_value()));
    let output = run_kadscope(&DEMO, &[&put, "be far:1", "get --output - blob"]);

    assert_eq!(output.stdout, binary_value());
    assert_contains(&stderr_text(&output), "ok: put blob");
}

#[test]
fn json_reports_a_file_that_cannot_be_written() {
    let dir = TestDir::new();
    let get = format!("get --output '{}' a", dir.path("missing/out"));
    let output = run_kadscope(&["--demo=5", "--json"], &["put a b", &get]);

    assert_exit_code(&output, 1);
    assert_starts_with(json_events(&output, "notice")[0]["text"].as_str().unwrap_or_default(), "get: cannot write");
}

#[test]
fn file_name_as_a_value_is_stored_as_text_with_a_hint() {
    let dir = TestDir::new();
    dir.write("notes.txt", "contents");
    for value in ["@notes.txt", "< notes.txt", "--file notes.txt", "@missing.txt"] {
        let mut command = kadscope_command(&loopback_args(&[]), &[&format!("put a {value}"), "get a"]);
        let output = command.current_dir(dir.path("")).run_to_end().expect("failed to run kadscope");

        assert_contains(&stdout_text(&output), &format!("ok: get a: {value} "));
        let has_hint = stderr_text(&output).contains("`put --file notes.txt KEY`");
        assert_eq!(has_hint, value.ends_with("notes.txt"), "{output:?}");
    }
}

/// Runs `network`, and starts to read its output only when the script has reached its end.
fn read_network_late(args: &[&str]) -> String {
    let dir = TestDir::new();
    let export = dir.path("done.json");
    let mut child =
        kadscope_command(args, &["network", &format!("export '{export}'")]).spawn().expect("failed to start kadscope");
    wait_until(|| fs::exists(&export).unwrap_or(false), || "the script did not reach its end".to_owned());

    let mut stdout = String::new();
    read_pipe(child.stdout.take()).read_to_string(&mut stdout).expect("failed to read stdout");
    assert_eq!(wait_for_exit(&mut child).code(), Some(0));
    stdout
}

#[test]
fn slow_reader_gets_every_line() {
    assert_eq!(read_network_late(&["--demo=40000"]).lines().count(), 40_002);
}

#[test]
fn slow_reader_gets_every_event() {
    let events = read_network_late(&["--demo=40000", "--json"]);
    assert_contains(&events, "n39999: ");
    assert_contains(&events, "done.json");
}

#[test]
fn expect_sees_only_the_last_command() {
    let commands = ["put a found-it", "pause", "get a", "step 20", "expect found-it", "get b", "expect step", "resume"];
    let lines = result_lines(&run_kadscope(&DEMO, &commands));
    let expectations: Vec<&String> = lines.iter().filter(|line| line.contains("ok: expect")).collect();
    assert_eq!(expectations, ["ok: expect: found found-it", "not ok: expect: step not found in: no result yet"]);
}

#[test]
fn expect_sees_the_query_that_a_step_has_finished() {
    for (query, expectation) in
        [("get a", "not_found"), ("put a b", "acknowledged by 4"), ("provide a", "told 4 peers")]
    {
        let output = run_kadscope(&DEMO, &["pause", query, "step 20", &format!("expect {expectation}"), "resume"]);
        assert_contains(&stdout_text(&output), "\nok: expect: ");
    }
}

#[test]
fn node_keeps_its_quorum_while_others_are_selected() {
    let switches: Vec<String> = (1..=20).chain([0]).map(|index| format!("be n{index}")).collect();
    let mut commands = vec!["quorum all"];
    commands.extend(switches.iter().map(String::as_str));
    commands.extend(["kill n3-n39", "put a b", "expect not ok"]);

    let lines = result_lines(&run_kadscope(&DEMO, &commands));
    assert_contains(&lines[lines.len() - 2], "the quorum requires 4");
}

#[test]
fn captions_omit_the_header_and_mistyped_directives_are_reported() {
    let dir = TestDir::new();
    let script = dir.write("lecture.kad", "# A header.\n\n# The caption.\n#! show bukets\nid\n");
    let output = run_kadscope(&loopback_args(&["--captions", &script]), &[]);

    assert_starts_with(&stdout_text(&output), "\nThe caption.\nok: peer 12D3");
    assert_not_contains(&stdout_text(&output), "header");
    assert_contains(&stderr_text(&output), "line 4: ignoring unknown view bukets; did you mean buckets?");
}

#[test]
fn demo_node_is_named_after_the_opening_clause() {
    let lines =
        result_lines(&run_kadscope(&["--demo=20", "--seed=7"], &["ping n3", "provide a", "be n5", "providers a"]));
    assert_starts_with(&lines[0], "ok: LVFCZ8: connected in ");
    assert_ends_with(&lines[0], " (LVFCZ8 is n3)");
    assert_starts_with(&lines[3], "ok: providers a: 1 peer (mec1gr)");
    assert_ends_with(&lines[3], " (mec1gr is n0)");
}

#[test]
fn dial_looks_up_an_unknown_peer() {
    // This node's routing table has only a few of the nodes, and n400 is not among them.
    let large_demo = ["--demo=500", "--seed=7", "--k=4"];
    let lines = result_lines(&run_kadscope(&large_demo, &["dial n400"]));
    assert_starts_with(&lines[0], "ok: connected to ");
    assert_contains(&lines[0], ". Its address was found by a lookup");

    let lines = result_lines(&run_kadscope(&large_demo, &["kill n400", "dial n400"]));
    assert_starts_with(&lines[1], "not ok: could not connect: ");
    assert_contains(&lines[1], "lookup");
}

#[test]
fn disagreeing_peers_are_listed_and_the_saved_value_is_named() {
    let dir = TestDir::new();
    let old = "o".repeat(40);
    let get = format!("get --output '{}' a", dir.path("out"));
    let commands = [&format!("put a {old}"), "be far:1", "put a new", "be n0", "get a", &get];
    let stdout = stdout_text(&run_kadscope(&DEMO, &commands));

    assert_contains(&stdout, &format!("\n  also found: {old}\n"));
    assert_ends_with(&stdout, "; of the 2 different values, this is new\n");
    assert_eq!(fs::read(dir.path("out")).expect("the file should exist"), b"new");
}

#[test]
fn get_of_a_bare_ipns_name_suggests_its_key() {
    let name = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";
    assert_contains(&stdout_text(&run_kadscope(&DEMO, &[&format!("get {name}")])), &format!("use `get /ipns/{name}`"));
}

#[test]
fn changes_can_be_limited_to_one_peer() {
    let commands = ["forget n1", "forget n2", "changes n2", "changes 5m n3"];
    let lines = result_lines(&run_kadscope(&["--demo=4", "--seed=7"], &commands));
    assert_eq!(lines[2..], ["ok: - n2 removed by `forget`", "ok: No retained change involves this peer."]);
}

#[test]
fn punctuation_in_a_key_does_not_change_how_peers_are_named() {
    let result_for = |key: &str| {
        let commands = [&format!("provide {key}"), "be n5", &format!("providers {key}")];
        result_lines(&run_kadscope(&DEMO, &commands))
            .into_iter()
            .find(|line| line.starts_with("ok: providers"))
            .expect(key)
    };
    for key in ["film", "film.mp4"] {
        assert_ends_with(&result_for(key), " is n0)");
    }
}

#[test]
fn lookup_of_a_stopped_peer_follows_the_rules() {
    let dir = temp_dir();
    let recording = dir.path().join("dial.jsonl").display().to_string();
    run_kadscope(&["--demo=500", "--seed=7", "--k=4", "--record", &recording], &["kill n400", "dial n400"]);

    let output = kadscope().args(["check", &recording]).run_to_end().expect("failed to run kadscope");
    assert_contains(&stdout_text(&output), "the lookup follows the rules");
}
