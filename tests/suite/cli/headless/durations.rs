//! Tests of the longest durations that options accept.

use super::{assert_exit_code, run_kadscope, start_interactive};
use crate::common::{
    assertions::assert_contains,
    process::{loopback_args, stderr_text},
    reserve_port,
};

const OPTIONS: [&str; 5] = ["--timeout", "--ready", "--record-ttl", "--republish", "--slow-after"];

#[test]
fn duration_that_would_overflow_the_clock_is_refused() {
    for option in OPTIONS.into_iter().chain(["--latency"]) {
        let output = run_kadscope(&["--demo", "3", option, "500000000000years"], &["put a b"]);

        assert_exit_code(&output, 2);
        assert_contains(&stderr_text(&output), "must be at most 10000 years");
    }
}

#[test]
fn longest_duration_works() {
    let (_reservation, port) = reserve_port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    let longest: Vec<&str> = OPTIONS.into_iter().flat_map(|option| [option, "10000years"]).collect();
    let server = start_interactive(&["--no-mdns", "--listen", &address]);

    let args = [&loopback_args(&["--peer", &address])[..], &longest].concat();
    let output = run_kadscope(&args, &["put a b", "provide a", "get a", "copies a", "records"]);

    assert_exit_code(&output, 0);
    assert_eq!(server.finish(), Some(0));
}
