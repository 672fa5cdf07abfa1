//! Firewall tests that wait for the real idle timeout of two minutes, and for pings.

use std::{thread, time::Duration};

use super::lan_with_firewalls;
use crate::lan::{laptop::Laptop, start_tui};

fn idle_for_three_minutes(laptop: &mut Laptop) {
    // A single wait would exceed the time limit for one line of output.
    for _ in 0..6 {
        laptop.expect("wait 30s", "waited");
    }
    let log = laptop.run("log");
    assert!(!log.contains(" lost "), "{log}");
}

#[test]
#[ignore = "idles for three minutes: cargo test -- --ignored slow::"]
fn firewalled_peer_found_by_mdns_is_usable_after_three_idle_minutes() {
    let Some(lan) = lan_with_firewalls(&[1]) else { return };
    let mut firewalled = Laptop::start(&lan, 1, &[]);
    let mut open = Laptop::start(&lan, 2, &[]);
    open.wait_for("identified");
    idle_for_three_minutes(&mut open);
    open.expect("put foo bar", "acknowledged by 1 of 1 peer");
    firewalled.expect("get foo", "bar (found here and at 1 peer");
}

/// This is the situation in WSL. The open node has no reason to keep the connection, and closes it after two minutes.
#[test]
#[ignore = "idles for three minutes: cargo test -- --ignored slow::"]
fn firewalled_peer_that_dialed_once_is_usable_after_three_idle_minutes() {
    let Some(lan) = lan_with_firewalls(&[1]) else { return };
    let mut open = Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/10.99.0.2/tcp/4001"]);
    open.wait_for("listening");
    let mut firewalled = Laptop::start(&lan, 1, &["--no-mdns"]);
    firewalled.expect("dial /ip4/10.99.0.2/tcp/4001", "connected to");
    idle_for_three_minutes(&mut open);
    open.expect("put foo bar", "acknowledged by 1 of 1 peer");
}

#[test]
#[ignore = "waits for pings: cargo test -- --ignored slow::"]
fn idle_screen_stays_calm_and_reports_a_peer_that_vanishes() {
    let Some(lan) = lan_with_firewalls(&[1]) else { return };
    let firewalled = Laptop::start(&lan, 1, &[]);
    let screen = start_tui(&lan, 2, &[]);
    firewalled.wait_for("identified");
    screen.wait_for("1 connected");

    // Sample the screen ten times per second for a minute, which covers four pings.
    let mut previous = screen.contents();
    let mut changes = 0;
    for _ in 0..600 {
        thread::sleep(Duration::from_millis(100));
        let current = screen.contents();
        changes += usize::from(current != previous);
        previous = current;
    }
    assert!(changes < 60, "the idle screen changed {changes} times in a minute");

    lan.unplug(1);
    screen.wait_for(" is unreachable: ");
}
