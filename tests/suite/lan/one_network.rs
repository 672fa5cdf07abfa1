//! By default, a node joins the network that the user names, or else the local one, and never both.

use super::{Laptop, create_lan, net::Lan};
use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{RunToEnd as _, combined_output, command_args},
};

/// Runs a script on a host, and returns whether it succeeded, and its output.
fn run_script(lan: &Lan, host: usize, options: &[&str], commands: &[&str]) -> (bool, String) {
    let output = lan.kadscope_command(host).arg("run").args(options).args(command_args(commands)).run_to_end();
    let output = output.expect("failed to run kadscope");
    (output.status.success(), combined_output(&output))
}

fn start_stranger(lan: &Lan, host: usize) -> Laptop {
    let stranger = Laptop::start(lan, host, &[]);
    stranger.wait_for("listening");
    stranger
}

#[test]
fn script_whose_peer_is_down_does_not_store_on_a_stranger() {
    let Some(lan) = create_lan(2) else { return };
    let mut stranger = start_stranger(&lan, 2);

    for (options, reason) in [
        (["--peer", "10.99.0.1:9"], "mDNS is off because you have named peers"),
        (["--listen", "/ip4/127.0.0.1/tcp/0"], "mDNS is off because this node listens only on loopback"),
    ] {
        let (is_ok, output) = run_script(&lan, 1, &[&options[..], &["--ready", "2s"]].concat(), &["put secret 1"]);
        assert!(!is_ok, "{output}");
        assert_contains(&output, reason);
        assert_contains(&output, "add --mdns");
        assert_contains(&run_script(&lan, 1, &[&options[..], &["--ready", "0"]].concat(), &["mdns"]).1, reason);
        lan.start(1, &[&["serve"], &options[..]].concat()).wait_for(reason);
    }
    assert_not_contains(&stranger.run("records"), "secret");

    let (is_ok, output) = run_script(&lan, 1, &["--peer", "10.99.0.1:9", "--mdns", "--ready", "5s"], &["put shared 1"]);
    assert!(is_ok, "{output}");
}

#[test]
fn script_waits_for_a_named_peer_that_starts_later() {
    let Some(lan) = create_lan(1) else { return };
    let script = lan.start(1, &["run", "--peer", "127.0.0.1:4001", "-c", "put color red"]);
    script.wait_for("cannot connect to bootstrap peer");
    let _server = lan.start(1, &["serve", "--listen", "/ip4/127.0.0.1/tcp/4001"]);
    assert_contains(&script.wait_for("put color"), "acknowledged by 1 of 1 peer");
}
