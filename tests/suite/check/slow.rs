//! Tests that lookups of real nodes pass `kadscope check`. The nodes use libp2p-kad, so any violation is a bug in the
//! rules.

use std::process::Command;

use kadscope::check::{self, Outcome};

use super::default_config;
use crate::common::process::{KADSCOPE_BIN, command_args};

/// Returns `count` commands that cycle through all kinds of lookups.
fn lookup_commands(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|i| match i % 5 {
        0 => format!("put k{i} value"),
        1 => format!("get k{}", i - 1),
        2 => format!("provide p{i}"),
        3 => format!("providers p{}", i - 1),
        _ => format!("closest c{i}"),
    })
}

/// Records commands in a demo network and checks the recording. Returns the number of lookups that were checked.
fn record_and_check(args: &str, commands: &[String]) -> usize {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("recording.jsonl");
    Command::new(KADSCOPE_BIN)
        .env("KADSCOPE_CONFIG", "")
        .arg("run")
        .args(args.split(' '))
        .arg("--record")
        .arg(&recording)
        .args(command_args(commands))
        .output()
        .expect("failed to run kadscope");

    let mut output = Vec::new();
    let outcome = check::run(&default_config(vec![recording]), &mut output).expect("writing to a Vec cannot fail");
    let output = String::from_utf8(output).expect("the output should be UTF-8");
    assert_eq!(outcome, Outcome::Passed, "{args}:\n{output}");

    // More than 90% of the commands must have been checked.
    let checked = output.lines().filter(|line| line.contains("follows the rules")).count();
    assert!(checked * 10 > commands.len() * 9, "{args}: only {checked} lookups were checked:\n{output}");
    checked
}

#[test]
#[ignore = "slow: a thousand lookups"]
fn lookups_in_demo_networks_follow_the_rules() {
    let mut checked = 0;
    for (args, setup_command, lookup_count) in [
        ("--demo 200 --k 4 --seed 1", None, 300),
        ("--demo 200 --seed 2", None, 300),
        ("--demo 200 --k 4 --alpha 1 --seed 3", None, 50),
        ("--demo 200 --k 4 --disjoint-paths --seed 4", None, 150),
        ("--demo 200 --disjoint-paths --seed 5", None, 100),
        ("--demo 100 --k 4 --seed 6", Some("loss 20"), 60),
        ("--demo 60 --seed 7", Some("churn 30"), 40),
        ("--demo 200 --k 4 --seed 8", Some("kill random:100"), 100),
        ("--demo 200 --seed 9", Some("kill random:100"), 50),
        ("--demo 100 --k 4 --seed 10", Some("kill --silent random:40"), 10),
    ] {
        let commands: Vec<String> =
            setup_command.map(str::to_owned).into_iter().chain(lookup_commands(lookup_count)).collect();
        checked += record_and_check(args, &commands);
    }

    assert!(checked >= 1_000, "only {checked} lookups were checked");
}
