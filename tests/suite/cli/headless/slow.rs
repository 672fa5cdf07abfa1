//! Tests that must wait for a dial to time out or for a record to expire.

use std::net::TcpListener;

use super::{result_lines, run_kadscope};
use crate::common::{assertions::assert_contains, process::LOOPBACK_ARGS};

#[test]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
fn dial_to_silent_listener_times_out() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = listener.local_addr().expect("the listener should have an address").port();

    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    let output = run_kadscope(&LOOPBACK_ARGS, &[&format!("dial {address}")]);

    assert_eq!(result_lines(&output), [format!("not ok: could not connect: timed out (dialed {address})")]);
}

/// Peers replicate every second here, so some do so in the last second of a copy's lifetime. libp2p-kad would send such
/// a copy with a TTL that means "never expires".
#[test]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
fn value_expires_once_its_publisher_is_gone() {
    let args = ["--demo", "12", "--k", "4", "--record-ttl", "4s", "--republish", "1s", "--latency", "0"];

    let output = run_kadscope(&args, &["put a b", "be far:1:a", "kill n0", "wait 8s", "get a"]);

    let results = result_lines(&output);
    assert_contains(results.last().expect("the commands should print results"), "not found");
}
