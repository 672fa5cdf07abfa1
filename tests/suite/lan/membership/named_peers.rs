//! Scripts with a `--peer` and `--mdns`, beside an unrelated node that mDNS finds first.

use std::{
    fs::{self, File},
    process::Output,
};

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        process::{RunToEnd as _, stderr_text, stdout_text},
        temp_dir,
    },
    lan::{create_lan, laptop::Laptop, net::Lan},
};

const SCRIPT: &str = "/ip4/10.99.0.1/tcp/4001";
const NEIGHBOR: &str = "/ip4/10.99.0.2/tcp/4001";
const SERVER: &str = "/ip4/10.99.0.3/tcp/4001";

fn lan_with_neighbor() -> Option<(Lan, Laptop)> {
    let lan = create_lan(3)?;
    let neighbor = Laptop::start(&lan, 2, &["--listen", NEIGHBOR]);
    neighbor.wait_for("listening");
    Some((lan, neighbor))
}

fn start_server(lan: &Lan, options: &[&str]) -> Process {
    let server = lan.start(3, &[&["run", "--no-mdns", "--listen", SERVER, "-"], options].concat());
    server.wait_for("listening ");
    server
}

fn run_put(lan: &Lan, options: &[&str]) -> Output {
    let output = lan.kadscope_command(1).args(["run", "--mdns", "-c", "put a 1"]).args(options).run_to_end();
    let output = output.expect("failed to run kadscope");
    assert!(output.status.success(), "{output:?}");
    output
}

#[test]
fn ready_waits_for_a_named_peer_that_starts_after_the_neighbor_is_met() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let script = lan.start(1, &["run", "--json", "--mdns", "--peer", SERVER, "--ready", "1h", "-c", "put a 1"]);
    assert_contains(&script.wait_for(r#""event":"query_finished""#), r#""kind":"bootstrap""#);

    let _server = start_server(&lan, &[]);
    assert_contains(&script.wait_for(r#""event":"command_finished""#), "acknowledged by 2 of 2 peers");
}

#[test]
fn every_kind_of_script_waits_for_a_silent_peer_and_says_so_once() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let server = start_server(&lan, &[]);
    server.send_signal("STOP");
    let dir = temp_dir();
    let script = dir.path().join("put.kad");
    fs::write(&script, "put a 1\n").expect("failed to write the script");

    for arguments in [&[][..], &["run", "put.kad"], &["run", "put.kad", "--html", "put.html"]] {
        let mut command = lan.kadscope_command(1);
        command.current_dir(dir.path()).stdin(File::open(&script).expect("the script exists"));
        let output =
            command.args(arguments).args(["--mdns", "--peer", SERVER]).run_to_end().expect("failed to run kadscope");
        assert!(output.status.success(), "{output:?}");
        assert_eq!(stderr_text(&output).matches("no --peer was reached within 3s").count(), 1, "{output:?}");
    }
}

#[test]
fn peer_that_cannot_be_used_is_reported_without_a_wait() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let refused = run_put(&lan, &["--peer", SERVER]);
    assert_contains(&stderr_text(&refused), "no --peer was reached; continuing with other peers");

    let _server = start_server(&lan, &["--protocol", "/other/kad/1.0.0"]);
    let output = run_put(&lan, &["--peer", SERVER, "--ready", "1h"]);
    assert_contains(&stderr_text(&output), "no --peer is a usable server for /ipfs/kad/1.0.0");
}

#[test]
fn peer_that_is_this_node_is_no_failure() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let output = run_put(&lan, &["--peer", SCRIPT, "--listen", SCRIPT, "--ready", "1h"]);
    assert_not_contains(&stderr_text(&output), "no --peer");
    assert_not_contains(&stderr_text(&output), "bootstrap peer");
}

#[test]
fn one_named_peer_is_enough() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let output = run_put(&lan, &["--ready", "1h", "--peer", SERVER, "--peer", NEIGHBOR]);
    assert_not_contains(&stderr_text(&output), "no --peer");
}

#[test]
fn named_peer_needs_no_identify() {
    let Some((lan, _neighbor)) = lan_with_neighbor() else { return };
    let example = lan.start_helper(3, "foreign");
    let listening = example.wait_for("Listening in /ip4/10.99.0.3");
    let address = listening.rsplit(' ').next().expect("the line ends in the address");

    let output = run_put(&lan, &["--ready", "1h", "--peer", address]);
    assert_not_contains(&stderr_text(&output), "no --peer");
    assert_contains(&stdout_text(&output), "acknowledged by 2 of 2 peers");
}
