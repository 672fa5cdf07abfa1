//! By default, a node joins the network that the user names, or else the local one, and never both.

use std::fs;

use libp2p::PeerId;

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        process::{KADSCOPE_BIN, RunToEnd as _, combined_output, command_args},
        temp_dir,
    },
    lan::{Laptop, create_lan, net::Lan, start_tui},
};

const REFUSAL: &str = "is outside the local network";

/// Runs a script on a host, and returns whether it succeeded, and its output.
pub(super) fn run_script(lan: &Lan, host: usize, options: &[&str], commands: &[&str]) -> (bool, String) {
    let output = lan.kadscope_command(host).arg("run").args(options).args(command_args(commands)).run_to_end();
    let output = output.expect("failed to run kadscope");
    (output.status.success(), combined_output(&output))
}

pub(super) fn start_stranger(lan: &Lan, host: usize) -> Laptop {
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
        Process::start(lan.command(1, "sh").args(["-c", r#"exec "$0" serve "$@" 2>&1"#, KADSCOPE_BIN]).args(options))
            .wait_for(reason);
    }
    assert_not_contains(&stranger.run("records"), "secret");

    for options in [["--peer", "10.99.0.1:9"], ["--listen", "/ip4/127.0.0.1/tcp/0"]] {
        let (is_ok, output) = run_script(&lan, 1, &[&options[..], &["--mdns"]].concat(), &["put shared 1"]);
        assert!(is_ok, "{output}");
    }
}

#[test]
fn script_waits_for_a_named_peer_that_starts_later() {
    let Some(lan) = create_lan(1) else { return };
    let script = lan.start(1, &["run", "--json", "--peer", "127.0.0.1:4001", "-c", "put color red"]);
    script.wait_for("cannot connect to bootstrap peer");
    let _server = lan.start(1, &["serve", "--listen", "/ip4/127.0.0.1/tcp/4001"]);
    assert_contains(&script.wait_for(r#""event":"command_finished""#), "acknowledged by 1 of 1 peer");
}

#[test]
fn node_without_mdns_offers_a_command_that_joins_only_its_network() {
    let Some(lan) = create_lan(1) else { return };
    let cases: [&[&str]; 4] = [
        &[],
        &["--network", "ipfs-lan"],
        &["--protocol", "/lab/kad/1"],
        &["--network", "ipfs-lan", "--protocol", "/lab/kad/1"],
    ];
    for (port, options) in (4001..).zip(cases) {
        let listen = format!("/ip4/0.0.0.0/tcp/{port}");
        let mut explorer = start_tui(&lan, 1, &[&["--no-mdns", "--listen", &listen], options].concat());
        explorer.wait_for(&format!("10.99.0.1:{port}"));
        explorer.run("id", &format!("kadscope --peer 10.99.0.1:{port} {}", options.join(" ")));
    }
}

#[test]
fn dial_leaves_the_local_network_only_on_request() {
    let Some(lan) = Lan::new(&["5.0.0.1/24", "5.0.0.2/24"].map(String::from)) else { return };
    lan.run_ip(2, &["addr", "add", "5.1.0.2/24", "dev", "lan"]);
    lan.run_ip(1, &["route", "add", "5.1.0.0/24", "via", "5.0.0.2"]);
    lan.write_etc_file(1, "hosts", "5.0.0.2 near.test\n5.1.0.2 far.test\n");
    let server = Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4001"]);
    server.wait_for("listening");

    let mut laptop = Laptop::start(&lan, 1, &[]);
    for line in ["dial 5.1.0.2:4001", "dial far.test:4001", &format!("add {} /ip4/5.1.0.2/tcp/4001", PeerId::random())]
    {
        laptop.expect(line, REFUSAL);
        let (is_ok, output) = run_script(&lan, 1, &[], &["put secret 1", line]);
        assert!(!is_ok, "{output}");
        assert_contains(&output, REFUSAL);
        assert_not_contains(&output, "put secret");
    }
    let far = Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/5.1.0.2/tcp/4002"]);
    let far_id = far.wait_for("session")["peer"].as_str().expect("a peer ID").to_owned();
    far.wait_for("listening");
    laptop.run("ask 5.1.0.2:4002 secret");
    laptop.expect(&format!("dial {far_id}"), REFUSAL);
    for line in ["dial near.test:4001", "dial 5.0.0.2:4001"] {
        laptop.expect(line, "connected to");
    }
    for option in ["--mdns", "--no-mdns"] {
        Laptop::start(&lan, 1, &[option]).expect("dial 5.1.0.2:4001", "connected to");
    }

    let mut explorer = start_tui(&lan, 1, &["--external", "5.9.9.9:4001"]);
    explorer.wait_for("5.9.9.9:4001");
    explorer.run("id", "kadscope --peer 5.9.9.9:4001");
}

#[test]
fn brief_script_is_a_client_unless_it_shows_that_it_will_stay() {
    let Some(lan) = create_lan(1) else { return };
    let dir = temp_dir();
    let [data, script] = ["data", "script.kad"].map(|name| dir.path().join(name).display().to_string());
    fs::write(&script, "id\n").expect("failed to write the script");

    for (options, mode) in [
        (&["-c", "id"][..], "client"),
        (&[&script], "client"),
        (&["-c", "id", "--network", "ipfs-lan"], "client"),
        (&["-c", "id", "-c", "wait 1ms"], "server"),
        (&["-c", "id", "--mode", "server"], "server"),
        (&["-c", "id", "--listen", "/ip4/0.0.0.0/tcp/0"], "server"),
        (&["-c", "id", "--data", &data], "server"),
        (&["-"], "server"),
    ] {
        let node = lan.start(1, &[&["run", "--json", "--ready", "0"], options].concat());
        assert_contains(&node.wait_for(r#""event":"session""#), &format!(r#""mode":"{mode}""#));
    }
}

#[test]
fn ipfs_server_nearby_receives_no_value_until_it_is_dialed() {
    let Some(lan) = create_lan(3) else { return };
    let ipfs_node = lan.start_helper(3, "ipfs");
    ipfs_node.wait_for("Listening in");
    let mut laptop = Laptop::start(&lan, 1, &[]);
    laptop.wait_for("identified");
    laptop.expect("put secret 1", "--network ipfs-lan");

    // This peer refers every lookup to the IPFS server.
    let mut friend = Laptop::start(&lan, 2, &["--mdns", "--peer", "10.99.0.3:4001"]);
    friend.wait_for_all(&[r#""excluded":false"#, r#""agent":"kadscope"#]);
    friend.expect("closest a", "2 found");
    laptop.expect("closest a", "1 found");

    laptop.expect("dial 10.99.0.3:4001", "connected to");
    laptop.expect("closest a", "2 found");
}

#[test]
fn peer_whose_identify_fails_is_asked_only_after_the_timer() {
    let Some(lan) = create_lan(2) else { return };
    let ipfs_node = lan.start_helper(2, "unreadable-ipfs");
    ipfs_node.wait_for("Listening in");
    let mut laptop = Laptop::start(&lan, 1, &["--slow-after", "off"]);
    let time = |event: serde_json::Value| event["t"].as_f64().expect("an event has a time");

    let connected = laptop.wait_for("connected");
    laptop.run(&format!("add {} /ip4/10.99.0.2/tcp/4001", connected["peer"].as_str().expect("a peer ID")));
    laptop.process.send_line("closest a");
    let delay = time(laptop.wait_for_line(r#""phase":"answered""#)) - time(connected);
    assert!(delay > 4.0, "asked after {delay} s");
}

#[test]
fn interface_without_a_netmask_makes_no_address_local() {
    let Some(lan) = create_lan(1) else { return };
    lan.run_ip(1, &["addr", "add", "10.98.0.1/0", "dev", "lan"]);
    Laptop::start(&lan, 1, &[]).expect("dial 5.1.0.2:4001", REFUSAL);
}
