//! What a script prints or saves is complete, and belongs to the right command.

use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    lecture::Lecture,
    process::{command_args, run_kadscope, stderr_text, stdout_text},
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
