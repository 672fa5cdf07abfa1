//! Tests that `--log` shows kadscope's own decisions, and no stored values.

use std::fs;

use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{command_args, kadscope},
};

/// Runs commands in a small demo network, and returns the log. Without a `filter`, the default applies.
fn run_with_log(filter: Option<&str>, commands: &[&str]) -> String {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let mut command = kadscope();
    command.args(["run", "--demo", "5", "--seed", "8", "--log", "log"]).args(command_args(commands));
    command.current_dir(&dir);
    if let Some(filter) = filter {
        command.env("KADSCOPE_LOG", filter);
    }

    let output = command.output().expect("failed to run kadscope");
    assert!(output.status.success(), "{output:?}");
    fs::read_to_string(dir.path().join("log")).expect("failed to read the log")
}

#[test]
fn default_log_shows_decisions() {
    let log = run_with_log(None, &["dial n1", "put --region coffee black", "copies coffee"]);

    assert_contains(&log, "kadscope::demo: waking n1");
    assert_contains(&log, "kadscope::dial: dialing for a command");
    assert_contains(&log, "kadscope::query: looking up the region around a key");
    assert_contains(&log, "kadscope::query: requesting copies from the closest peers");
}

#[test]
fn log_shows_keys_but_no_values() {
    const WORD: &str = "espresso";

    // A value of this size is read back after it has been stored.
    let put = format!("put --region coffee {}", WORD.repeat(1_100));
    let log = run_with_log(Some("debug,kadscope=trace"), &[&put, "get coffee", "copies coffee"]);

    assert_contains(&log, "kadscope::query: reading back a large value");
    assert_contains(&log, r#"key="coffee""#);

    let as_numbers = format!("{:?}", WORD.as_bytes());
    assert_not_contains(&log, WORD);
    assert_not_contains(&log, as_numbers.trim_matches(['[', ']']));
    assert_not_contains(&log.to_lowercase(), &data_encoding::HEXLOWER.encode(WORD.as_bytes()));
}
