//! Runs `kadscope check` on thousands of lookups, of simulated nodes and of real ones.
//!
//! Only a fifth of each sweep runs, unless `KADSCOPE_FULL_SWEEPS` is set, as it is by `.ci/check-release`.

use std::io::{self, Write as _};

use kadscope::check::{self, Outcome};

use super::{
    default_config,
    simulation::{Detection, Scenario},
};
use crate::common::{
    print_captured,
    process::{RunToEnd as _, command_args, kadscope},
};

const SEED_COUNT: usize = 20;
/// A mistake may happen to have no effect in one file.
const MAX_MISSED: usize = 1;

/// Returns how much of a full sweep's `count` is run.
fn share(count: usize) -> usize {
    if std::env::var_os("KADSCOPE_FULL_SWEEPS").is_some() { count } else { count / 5 }
}

fn seeds() -> impl Iterator<Item = u64> {
    (0..).take(share(SEED_COUNT))
}

#[test]
#[ignore = "slow: a thousand files"]
fn no_correct_simulated_node_is_accused() {
    let checked: usize = Scenario::all().into_iter().map(|scenario| scenario.check_correct_nodes(seeds())).sum();

    assert_eq!(checked, share(960));
}

#[test]
#[ignore = "slow: a thousand files"]
fn mistakes_of_simulated_nodes_are_caught() {
    let file_count = share(SEED_COUNT);
    let mut report = Vec::new();
    let mut fewest_caught = usize::MAX;
    for scenario in Scenario::all() {
        for Detection { mistake, caught } in scenario.check_faulty_nodes(seeds()) {
            report.push(format!("{scenario:?}: {mistake:?} was caught in {caught} of {file_count} files"));
            fewest_caught = fewest_caught.min(caught);
        }
    }

    let report = report.join("\n");
    assert!(fewest_caught >= file_count - share(MAX_MISSED), "{report}");
    writeln!(io::stderr(), "{report}").expect("failed to print the report");
}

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
fn record_and_check(args: &str, setup_command: Option<&str>, lookup_count: usize) -> usize {
    let commands: Vec<String> =
        setup_command.map(str::to_owned).into_iter().chain(lookup_commands(lookup_count)).collect();
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("recording.jsonl");
    kadscope()
        .arg("run")
        .args(args.split(' '))
        .arg("--record")
        .arg(&recording)
        .args(command_args(&commands))
        .run_to_end()
        .expect("failed to run kadscope");

    let mut output = Vec::new();
    let outcome = check::run(&default_config(vec![recording]), &mut output, print_captured)
        .expect("writing to a Vec cannot fail");
    let output = String::from_utf8(output).expect("the output should be UTF-8");
    assert_eq!(outcome, Outcome::Passed, "{args}:\n{output}");

    let checked = output.lines().filter(|line| line.ends_with("follows the rules")).count();
    assert!(checked * 10 > lookup_count * 9, "{args}: only {checked} lookups were checked:\n{output}");
    checked
}

/// Demo nodes use libp2p-kad, so any violation is a bug in the rules.
#[test]
#[ignore = "slow: a thousand lookups"]
fn lookups_in_demo_networks_follow_the_rules() {
    let mut checked = 0;
    for (args, setup_command, lookup_count) in [
        // Most of the time goes into handshakes, so small networks are cheaper: their connections are reused.
        ("--demo 80 --k 4 --seed 1", None, 400),
        ("--demo 60 --seed 2", None, 100),
        ("--demo 80 --k 4 --alpha 1 --seed 3", None, 100),
        ("--demo 80 --k 4 --disjoint-paths --seed 4", None, 150),
        ("--demo 60 --disjoint-paths --seed 5", None, 30),
        ("--demo 60 --k 4 --seed 6", Some("loss 20"), 30),
        ("--demo 60 --seed 7", Some("churn 30"), 30),
        ("--demo 120 --k 4 --seed 8", Some("kill random:60"), 150),
        ("--demo 100 --seed 9", Some("kill random:50"), 40),
        ("--demo 100 --k 4 --seed 10", Some("kill --silent random:40"), 5),
    ] {
        checked += record_and_check(args, setup_command, share(lookup_count));
    }

    assert!(checked >= share(1_000), "only {checked} lookups were checked");
    writeln!(io::stderr(), "{checked} lookups follow the rules").expect("failed to print the report");
}
