//! Tests of private networks that are defined in the configuration file.

use std::fs;

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::{RunToEnd as _, combined_output},
    },
    lan::{create_lan, net::Lan},
};

const KEY_FILE: &str = include_str!("../../../keys/swarm.key");

/// Joins a network that has the given settings, and returns everything that kadscope printed.
fn join(lan: &Lan, settings: &str, options: &[&str]) -> String {
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let config = dir.path().join("config.toml");
    fs::write(&config, format!("[networks.lab]\nprotocol = '/lab/kad'\n{settings}")).expect("failed to write the file");
    fs::write(dir.path().join("lab.key"), KEY_FILE).expect("failed to write the file");

    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--network", "lab", "-c", "peers", "--config"]).arg(&config).args(options);
    combined_output(&command.run_to_end().expect("failed to run kadscope"))
}

#[test]
fn private_network_needs_a_peer_without_quic() {
    let Some(lan) = create_lan(1) else { return };
    let settings = "swarm-key = 'lab.key'\nbootstrap = ['/ip4/127.0.0.1/udp/4001/quic-v1']";

    assert_contains(&join(&lan, settings, &[]), "network lab has only QUIC bootstrap addresses");
    assert_contains(&join(&lan, settings, &["--peer", "/ip4/127.0.0.1/tcp/4001"]), "connection refused");
}

#[test]
fn key_pasted_into_network_is_not_printed() {
    let Some(lan) = create_lan(1) else { return };
    let secret = KEY_FILE.lines().last().expect("the key is in the last line");

    let output = join(&lan, &format!("swarm-key = '''{KEY_FILE}'''"), &[]);
    assert_contains(&output, "expected a file name");
    assert_not_contains(&output, secret);
}

#[test]
fn node_without_the_key_is_told_about_it_after_finding_peers_by_mdns() {
    let Some(lan) = create_lan(2) else { return };
    let private = lan
        .start(1, &["run", "--json", "--swarm-key", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/swarm.key"), "-"]);
    private.wait_for("/ip4/10.99.0.1/tcp/");

    let mut outsider = lan.start(2, &["run", "--json", "--ready", "0", "-"]);
    outsider.wait_for("dial_failed");
    outsider.send_line("get greeting");
    let result = outsider.wait_for("unreachable");
    assert_contains(&result, "swarm key");
    assert_not_contains(&result, "is running");
}
