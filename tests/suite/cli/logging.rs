//! Tests that `--log` shows kadscope's own decisions, and no stored values.

use std::fs;

use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{LOOPBACK_ARGS, RunToEnd as _, combined_output, command_args, kadscope},
    temp_dir,
};

/// Runs commands in a small demo network, and returns the log.
fn run_with_log(variables: &[(&str, &str)], commands: &[&str]) -> String {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let mut command = kadscope();
    command.args(["run", "--demo", "5", "--seed", "8", "--log", "log"]).args(command_args(commands));
    command.current_dir(&dir).envs(variables.iter().copied());

    let output = command.run_to_end().expect("failed to run kadscope");
    assert!(output.status.success(), "{output:?}");
    fs::read_to_string(dir.path().join("log")).expect("failed to read the log")
}

#[test]
fn default_log_shows_decisions() {
    let log = run_with_log(&[], &["dial n1", "put --region coffee black", "copies coffee"]);

    assert_contains(&log, "kadscope::demo: waking n1");
    assert_contains(&log, "kadscope::dial: dialing for a command");
    assert_contains(&log, "kadscope::query: looking up the region around a key");
    assert_contains(&log, "kadscope::query: requesting copies from the closest peers");
}

#[test]
fn rust_log_only_adds_to_the_default() {
    for (value, adds_debug) in
        [("debug", true), ("off,libp2p_swarm=debug", true), ("kadscope=off", false), ("", false), ("a=b=c", false)]
    {
        let log = run_with_log(&[("RUST_LOG", value)], &["dial n1"]);
        assert_contains(&log, "kadscope::dial: dialing for a command");
        assert_eq!(log.contains(" DEBUG "), adds_debug, "{value}");
    }
    assert_eq!(run_with_log(&[("RUST_LOG", "debug"), ("KADSCOPE_LOG", "off")], &["dial n1"]), "");
}

#[test]
fn verbose_advises_no_option_that_the_subcommand_rejects() {
    for name in ["replay", "attach", "compare", "check"] {
        let output = kadscope().args([name, "-v"]).run_to_end().expect("failed to run kadscope");
        assert_contains(&combined_output(&output), &format!("tip: `kadscope {name}` has no verbose mode"));
    }
}

#[test]
fn verbose_points_to_the_log() {
    for args in [&["-v"][..], &["demo", "-vv"], &["run", "--verbose"]] {
        let output = kadscope().args(args).run_to_end().expect("failed to run kadscope");
        assert_eq!(output.status.code(), Some(2));
        assert_contains(&combined_output(&output), "--log FILE");
    }
}

#[test]
fn log_shows_keys_but_no_values() {
    const WORD: &str = "espresso";

    // A value of this size is read back after it has been stored.
    let put = format!("put --region coffee {}", WORD.repeat(1_100));
    let log = run_with_log(&[("KADSCOPE_LOG", "debug,kadscope=trace")], &[&put, "get coffee", "copies coffee"]);

    assert_contains(&log, "kadscope::query: reading back a large value");
    assert_contains(&log, r#"key="coffee""#);

    let as_numbers = format!("{:?}", WORD.as_bytes());
    assert_not_contains(&log, WORD);
    assert_not_contains(&log, as_numbers.trim_matches(['[', ']']));
    assert_not_contains(&log.to_lowercase(), &data_encoding::HEXLOWER.encode(WORD.as_bytes()));
}

#[test]
fn log_must_not_be_a_file_that_kadscope_uses() {
    let dir = temp_dir();
    let run = |args: &[&str]| {
        let mut command = kadscope();
        command.arg("run").args(LOOPBACK_ARGS).args(["--ready", "0", "script"]);
        command.args(args).current_dir(&dir).run_to_end().expect("failed to run kadscope")
    };
    let swarm_key = include_str!("../../keys/swarm.key");
    for (name, text) in [("script", "peers"), ("peers", "/ip4/127.0.0.1/tcp/1"), ("config", ""), ("swarm", swarm_key)] {
        fs::write(dir.path().join(name), text).expect("failed to write the file");
    }
    assert!(run(&["--identity", "key"]).status.success());
    assert!(run(&["--data", "data"]).status.success());
    assert!(run(&["--data", "data", "--log", "data/log"]).status.success());
    fs::hard_link(dir.path().join("key"), dir.path().join("link")).expect("failed to create a link");

    for (args, log) in [
        (&["--identity", "key"][..], "data/../key"),
        (&["--identity", "key"], if cfg!(unix) { "link" } else { "key" }),
        (&["--identity", "new-key"], "./new-key"),
        (&["--data", "data"], "data/identity"),
        (&["--data", "data"], "data/records.jsonl"),
        (&["--data", "data"], "data/held-0123456789ab.jsonl"),
        (&["--data", "data"], "data/records-0123456789ab.jsonl"),
        (&["--data", "data"], "data/received-old-0123456789ab.jsonl"),
        (&["--swarm-key", "swarm"], "swarm"),
        (&["--peer", "@peers"], "peers"),
        (&["--config", "config"], "config"),
        (&["--record", "recording"], "recording"),
        (&[], "script"),
    ] {
        let before = fs::read(dir.path().join(log)).ok();
        let output = run(&[args, &["--log", log]].concat());
        assert_eq!(output.status.code(), Some(2), "{log}");
        assert_contains(&combined_output(&output), "which the log would corrupt");
        assert_eq!(fs::read(dir.path().join(log)).ok(), before, "{log}");
    }
}
