//! The test helpers fail instead of waiting forever.

use std::{
    io::{self, Read as _},
    panic::AssertUnwindSafe,
    time::Duration,
};

use futures::FutureExt as _;

use crate::common::{
    NodeHarness, assertions::assert_contains, pipe::Pipe, process::KADSCOPE_BIN, tools::runs, wait::Deadline,
};

#[tokio::test(flavor = "multi_thread")]
async fn wait_fails_at_its_deadline_while_events_keep_arriving() {
    let mut network = NodeHarness::demo(3, |_| {}).await;
    network.run_ok("churn 1200").await;
    let earlier_events = network.events.len();
    network.timeout = Duration::from_secs(3);

    let line = line!() + 1;
    let wait = async { network.wait_for_event(|_| false).await };
    let outcome = Deadline::start().run(AssertUnwindSafe(wait).catch_unwind()).await.expect("the wait never ended");

    let panic = outcome.expect_err("no event matches");
    let message: &String = panic.downcast_ref().expect("the panic should have a message");
    assert!(network.events.len() > earlier_events, "no events arrived");
    assert_contains(message, &network.last_events());
    // Release builds have no line tables.
    if cfg!(debug_assertions) {
        assert_contains(message, &format!("tests/suite/repo/harness.rs:{line}"));
    }
}

#[test]
#[should_panic(expected = "timed out")]
fn endless_output_fails_at_the_deadline() {
    let mut pipe = Pipe::new(io::repeat(b'x'), Deadline::after(Duration::from_millis(50)));
    let _ = io::copy(&mut pipe, &mut io::sink());
}

#[test]
#[should_panic(expected = "timed out")]
fn silent_output_fails_at_the_deadline() {
    let (reader, _writer) = io::pipe().expect("failed to create a pipe");
    let _ = Pipe::new(reader, Deadline::after(Duration::from_millis(50))).read(&mut [0]);
}

#[test]
fn program_that_starts_and_then_fails_counts_as_missing() {
    assert!(runs(KADSCOPE_BIN, &["--version"]));
    assert!(!runs(KADSCOPE_BIN, &["--no-such-option"]));
}
