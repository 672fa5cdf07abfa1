//! Tests on a local network: mDNS discovery, DNS names and changing addresses.
//!
//! Because mDNS uses multicast, each test creates network namespaces on an isolated bridge. This requires Linux, root
//! privileges and `ip`. Without them, the tests are skipped.

#![cfg(target_os = "linux")]

mod addresses;
mod discovery;
mod dns;
mod helpers;
mod laptop;
mod membership;
pub(crate) mod net;
mod reporting;

use std::path::Path;

use laptop::Laptop;
use libp2p::PeerId;
use net::Lan;

use crate::common::{
    child::Process,
    process::KADSCOPE_BIN,
    process::{RunToEnd as _, kadscope, stdout_text},
    temp_dir,
    terminal::{Terminal, pty_size},
    wait::wait_until,
};

/// Starts kadscope on a host, in a pseudo-terminal.
fn start_tui(lan: &Lan, host: usize, arguments: &[&str]) -> Terminal {
    Terminal::spawn(lan.kadscope_command(host).args(arguments), pty_size(40, 140))
}

/// Creates a network with hosts at 10.99.0.1, 10.99.0.2 and so on. Returns `None` if the test must be skipped.
fn create_lan(host_count: usize) -> Option<Lan> {
    let addresses: Vec<_> = (1..=host_count).map(|host| format!("10.99.0.{host}/24")).collect();
    Lan::new(&addresses)
}

#[test]
fn machine_joins_demo_network_with_the_command_that_id_shows() {
    let Some(lan) = create_lan(2) else { return };
    let demo_args = ["demo", "40", "--expert", "--seed", "7", "--latency", "0", "--tcp=10.99.0.1"];
    let mut teacher = start_tui(&lan, 1, &demo_args);
    teacher.wait_for("seeded keys: anyone can derive them");
    teacher.run("id", "kadscope --peer 10.99.0.1:");
    let screen = teacher.contents();
    let address = screen.split("kadscope --peer ").nth(1).and_then(|rest| rest.split(' ').next());
    let mut student = start_tui(&lan, 2, &["--peer", address.expect("the page has the command")]);
    student.wait_for_screen("a peer in its table", |screen| {
        screen.contains("Routing table · ") && !screen.contains("Routing table · 0 peers")
    });

    teacher.type_line("put greeting hello class");
    teacher.wait_for("acknowledged by 20 of 20");
    student.type_line("get greeting");
    student.wait_for("hello class");

    student.type_line("put answer hello teacher");
    student.wait_for("acknowledged by 20 of 20");
    teacher.type_line("be n39");
    teacher.wait_for("n39>");
    teacher.type_line("get answer");
    teacher.wait_for("hello teacher");
}

#[test]
fn dial_without_reply_on_a_quiet_network_suggests_isolation() {
    let Some(lan) = create_lan(1) else { return };
    let mut explorer = start_tui(&lan, 1, &[]);
    explorer.wait_for("10.99.0.1:");
    explorer.run("dial /ip4/10.99.0.9/tcp/4001", "dialing /ip4/10.99.0.9/tcp/4001");
    explorer.wait_for_wrapped("could not connect: no route to host (dialed /ip4/10.99.0.9/tcp/4001)");
    explorer.assert_hides("dialing");
    explorer.wait_for_wrapped("may isolate its clients");
    explorer.wait_for_wrapped("hotspot");
}

#[test]
fn only_bootstrap_peer_is_named_if_it_is_down() {
    let Some(lan) = create_lan(1) else { return };
    for options in [&["--peer", "10.99.0.1:9"][..], &["--peer", "10.99.0.1:9", "--no-mdns"]] {
        let mut explorer = start_tui(&lan, 1, options);
        explorer.wait_for("│ Cannot connect to bootstrap peer");
        explorer.type_line("GET foo");
        explorer.wait_for_wrapped("query: cannot connect to bootstrap peer /ip4/10.99.0.1/tcp/9: connection refused");
    }

    let dir = temp_dir();
    let socket = dir.path().join("socket").display().to_string();
    let _service = lan.start(1, &["serve", "--socket", &socket, "--peer", "10.99.0.1:9"]);
    let get = || stdout_text(&kadscope().args(["attach", &socket, "-c", "get foo"]).run_to_end().expect("attach runs"));
    wait_until(|| get().contains("cannot connect to bootstrap peer"), get);
    Terminal::start(&["attach", &socket]).wait_for("│ Cannot connect to bootstrap peer");
}

#[test]
fn programs_found_by_mdns_exchange_values() {
    let Some(lan) = create_lan(3) else { return };
    let mut first = start_tui(&lan, 1, &[]);
    let mut second = start_tui(&lan, 2, &[]);
    for screen in [&first, &second] {
        screen.wait_for("1 by mDNS");
    }
    // The example sends one mDNS query and then waits five minutes, so it must start after both nodes are up.
    let mut example = lan.start_helper(3, "foreign");
    for screen in [&first, &second] {
        screen.wait_for("2 by mDNS");
        // Peers enter the routing table once they are identified.
        screen.wait_for("Routing table · 2 peers");
    }
    example.wait_for("discovered 2");

    first.type_line("put first from kadscope one");
    first.wait_for("acknowledged by 2 of 2 peers");
    second.type_line("get first");
    second.wait_for("from kadscope one");
    example.send_line("GET first");
    example.wait_for("GOT from kadscope one");

    second.type_line("put second from kadscope two");
    second.wait_for("acknowledged by 2 of 2 peers");
    first.type_line("get second");
    first.wait_for("from kadscope two");

    example.send_line("PUT third from-elsewhere");
    example.wait_for("STORED");
    first.type_line("get third");
    first.wait_for("from-elsewhere");
    second.type_line("get third");
    second.wait_for("from-elsewhere");
}

#[test]
fn peer_without_identify_works_from_the_address_that_it_prints() {
    let Some(lan) = create_lan(2) else { return };
    let example = lan.start_helper(2, "foreign");
    let line = example.wait_for("Listening in /ip4/10.99.0.2/");
    let address = line.rsplit(' ').next().expect("the line ends with the address");

    let mut writer = Laptop::start(&lan, 1, &["--no-mdns", "--peer", address]);
    writer.wait_for("routing_changed");
    writer.expect("put color red", "acknowledged by 1 of 1 peer");
    writer.expect("provide film", "told 1 peer");
    writer.expect("copies color", "held by 1 of the 1 closest");
    writer.expect("crawl", "1 reach");

    let mut reader = Laptop::start(&lan, 1, &["--no-mdns"]);
    reader.expect(&format!("dial {address}"), "connected to");
    reader.wait_for("routing_changed");
    reader.expect("get color", "red");
    reader.expect("providers film", "1 peer (");
}

/// This test needs the `kv-store` example, which `cargo test` builds but `cargo test --test suite` does not.
#[test]
fn example_program_and_kadscope_share_values_side_by_side() {
    let Some(lan) = create_lan(2) else { return };
    let example = Path::new(KADSCOPE_BIN).with_file_name("examples").join("kv-store");
    assert!(example.exists(), "build it first: cargo build --example kv-store");
    let mut program = Process::start(&mut lan.command(1, &example.to_string_lossy()));
    let attach_hint = program.wait_for("kadscope attach ");
    let socket = attach_hint.rsplit(' ').next().expect("the hint ends with the socket path");

    let mut node = start_tui(&lan, 2, &[]);
    node.wait_for("1 by mDNS");
    let viewer = start_tui(&lan, 1, &["attach", socket]);
    viewer.wait_for(" LIVE ");
    viewer.wait_for("Routing table · 1 peer");

    program.send_line("PUT greeting hello");
    program.wait_for("Stored greeting");
    viewer.wait_for("put greeting: acknowledged by 1 of 1 peer");
    viewer.wait_for("put greeting → stored on this node and ");
    node.type_line("get greeting");
    node.wait_for("hello");

    node.type_line("put answer 42");
    node.wait_for("acknowledged by 1 of 1 peer");
    program.send_line("GET answer");
    program.wait_for("Got answer = 42");
    viewer.wait_for("get answer: 42");
    viewer.resize(40, 200);
    viewer.wait_for("kv-store.rs:");
}

#[test]
fn mdns_response_in_js_format_is_understood() {
    let Some(lan) = create_lan(2) else { return };
    let mut screen = start_tui(&lan, 1, &[]);
    let mut announcer = lan.start_helper(2, "announcer");
    for address in ["/ip4/10.99.0.2/tcp/4001", "/ip4/127.0.0.1/tcp/4001"] {
        announcer.send_line(&format!("_p2p._udp.local. {address}/p2p/{}", PeerId::random()));
    }
    announcer.send_line("");
    announcer.wait_for("announces");
    screen.wait_for("2 by mDNS");
    screen.type_line("mdns");
    screen.wait_for("10.99.0.1/24");
    screen.wait_for("from 10.99.0.2, just now, expires in 1 min: loopback addresses only");
}
