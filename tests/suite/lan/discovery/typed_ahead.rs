//! Commands that were typed before the explorer opened, as while `cargo run` builds it.

use std::{
    fs,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{
    common::{temp_dir, terminal::key, wait::Deadline},
    lan::{create_lan, start_tui},
};

#[test]
fn query_waits_for_the_peer_that_mdns_finds() {
    const WAIT_LIMIT: Duration = Duration::from_secs(1);

    let Some(lan) = create_lan(2) else { return };
    // Alone, a query runs once the limit has passed.
    let mut holder = start_tui(&lan, 1, &[]);
    holder.run("PUT color blue", "put color: kept here only");

    // A busy machine may need longer than the limit to find the peer. Such a run proves nothing.
    let deadline = Deadline::start();
    loop {
        let started = Instant::now();
        let mut session = start_tui(&lan, 2, &[]);
        session.run("GET color", "get color: ");
        if session.shows("get color: blue") {
            return;
        }
        assert!(started.elapsed() >= WAIT_LIMIT, "{}", session.contents());
        deadline.check(|| session.contents());
        session.terminate();
    }
}

#[test]
fn put_that_still_waits_at_quit_is_saved() {
    let Some(lan) = create_lan(1) else { return };
    let dir = temp_dir();
    let options = ["--data", &dir.path().to_string_lossy()];
    let mut first = start_tui(&lan, 1, &options);
    first.type_keys("put color red\nput color blue\nquit\n");
    assert!(first.wait_for_end().0.success());

    start_tui(&lan, 1, &options).run("get color", "get color: blue");
}

#[test]
fn query_waits_only_for_mdns_once_the_saved_peers_have_failed() {
    /// How long a query waits for a saved peer that may still respond.
    const LIMIT_SECONDS: f64 = 3.0;

    let Some(lan) = create_lan(2) else { return };
    let dir = temp_dir();
    let options = ["--data", &dir.path().to_string_lossy(), "--record", "events"];
    let peer = start_tui(&lan, 2, &[]);
    let mut first = start_tui(&lan, 1, &options);
    first.wait_for("Routing table · 1 peer");
    first.run("put color blue", "put color: acknowledged");
    first.quit();
    peer.quit();

    // A busy machine may need longer than the limit to start. Such a run proves nothing.
    let deadline = Deadline::start();
    loop {
        let mut session = start_tui(&lan, 1, &options);
        session.run("get color", "get color: blue");
        session.run("record off", "lines to events");
        let events = fs::read_to_string(session.home.path().join("events")).expect("the recording exists");
        let command = events.lines().find(|line| line.contains(r#""line":"get color""#)).expect("the command has run");
        let command: Value = serde_json::from_str(command).expect("each line is JSON");
        if command["t"].as_f64().is_some_and(|seconds| seconds < LIMIT_SECONDS) {
            return;
        }
        deadline.check(|| command);
        session.terminate();
    }
}

#[test]
fn ctrl_c_asks_before_it_drops_a_waiting_put() {
    let Some(lan) = create_lan(1) else { return };
    let mut session = start_tui(&lan, 1, &[]);
    session.type_line("put color blue");
    session.wait_for_screen("the put", |screen| screen.contains("looking for peers") || screen.contains("kept here"));
    session.type_keys(key::CTRL_C);
    session.wait_for("press again to quit");
}
