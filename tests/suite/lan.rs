//! Programs on one local network: discovery by mDNS, names, and changing addresses.
//!
//! mDNS is multicast, so each test creates network namespaces on an isolated bridge. That needs Linux, root and `ip`;
//! otherwise the tests are skipped.

#![cfg(target_os = "linux")]

mod announcer;
mod boot;
mod classic;
mod firewall;
mod foreign;
mod ipfs;
mod laptop;
mod moves;
mod names;
mod net;
mod old;
mod router;
mod shared;
mod truths;
mod vpn;

use std::{env, path::Path};

use crate::common::terminal::Terminal;
use libp2p::PeerId;
use net::{Lan, PART, Talker};
use portable_pty::CommandBuilder;

fn kadscope(lan: &Lan, host: usize, arguments: &[&str]) -> Terminal {
    let mut command = CommandBuilder::new("ip");
    command.args(["netns", "exec", lan.host(host), env!("CARGO_BIN_EXE_kadscope")]);
    command.args(arguments);
    command.env("TERM", "xterm-256color");
    command.env("KADSCOPE_HISTORY", "");
    command.env("KADSCOPE_CONFIG", "");
    Terminal::start(command, 140, 40)
}

/// Returns a network with this many hosts, or `None` if none can be created.
fn lan(hosts: usize) -> Option<Lan> {
    Lan::of(&(1..=hosts).map(|number| format!("10.99.0.{number}/24")).collect::<Vec<_>>())
}

#[test]
fn machine_joins_demo_network_by_mdns() {
    let Some(lan) = lan(2) else { return };
    let demo = ["demo", "40", "--expert", "--seed", "7", "--latency", "0", "--tcp=10.99.0.1", "--mdns"];
    let mut teacher = kadscope(&lan, 1, &demo);
    let mut pupil = kadscope(&lan, 2, &[]);
    teacher.wait_for("seeded keys: anyone can derive them");
    pupil.wait_for("1 by mDNS");
    pupil.wait_until("a peer in its table", |screen| {
        screen.contains("Routing table · ") && !screen.contains("Routing table · 0 peers")
    });
    teacher.line("put greeting hello class");
    teacher.wait_for("acknowledged by 20 of 20");
    pupil.line("get greeting");
    pupil.wait_for("hello class");
    pupil.line("put answer hello teacher");
    pupil.wait_for("acknowledged by 20 of 20");
    teacher.line("be n39");
    teacher.wait_for("n39>");
    teacher.line("get answer");
    teacher.wait_for("hello teacher");
}

#[test]
fn programs_found_by_mdns_exchange_values() {
    let Some(lan) = lan(3) else { return };
    let (mut one, mut two) = (kadscope(&lan, 1, &[]), kadscope(&lan, 2, &[]));
    for screen in [&one, &two] {
        screen.wait_for("1 by mDNS");
    }
    // Started after both respond: it queries once, and then not again for five minutes.
    let mut other = Talker::part(&lan, 3, "foreign");
    for screen in [&one, &two] {
        screen.wait_for("2 by mDNS");
        screen.wait_for("Routing table · 2 peers"); // both are identified
    }
    other.wait_for("discovered 2");

    one.line("put first from kadscope one");
    one.wait_for("acknowledged by 2 of 2 peers");
    two.line("get first");
    two.wait_for("from kadscope one");
    other.line("GET first");
    other.wait_for("GOT from kadscope one");

    two.line("put second from kadscope two");
    two.wait_for("acknowledged by 2 of 2 peers");
    one.line("get second");
    one.wait_for("from kadscope two");

    other.line("PUT third from-elsewhere");
    other.wait_for("STORED");
    one.line("get third");
    one.wait_for("from-elsewhere");
    two.line("get third");
    two.wait_for("from-elsewhere");
}

/// `cargo test` builds the example; `cargo test --test suite` alone does not.
#[test]
fn example_program_and_kadscope_share_values_side_by_side() {
    let Some(lan) = lan(2) else { return };
    let example = Path::new(env!("CARGO_BIN_EXE_kadscope")).with_file_name("examples").join("kv-store");
    assert!(example.exists(), "build it first: cargo build --example kv-store");
    let mut program = Talker::start(lan.command(1, &example.to_string_lossy()));
    let attach = program.wait_for("kadscope attach ");
    let socket = attach.rsplit(' ').next().expect("it ends with the socket");
    let mut node = kadscope(&lan, 2, &[]);
    node.wait_for("1 by mDNS");
    let window = kadscope(&lan, 1, &["attach", socket]);
    window.wait_for(" LIVE ");
    window.wait_for("Routing table · 1 peer");
    program.line("PUT greeting hello");
    program.wait_for("Stored greeting");
    window.wait_for("put greeting: acknowledged by 1 of 1 peer");
    window.wait_for("stored on 1 peer");
    node.line("get greeting");
    node.wait_for("hello");
    node.line("put answer 42");
    node.wait_for("acknowledged by 1 of 1 peer");
    program.line("GET answer");
    program.wait_for("Got answer = 42");
    window.wait_for("get answer: 42");
}

#[test]
fn mdns_response_in_js_format_is_understood() {
    let Some(lan) = lan(2) else { return };
    let mut screen = kadscope(&lan, 1, &[]);
    let mut announcer = Talker::part(&lan, 2, "announcer");
    for address in ["/ip4/10.99.0.2/tcp/4001", "/ip4/127.0.0.1/tcp/4001"] {
        announcer.line(&format!("_p2p._udp.local. {address}/p2p/{}", PeerId::random()));
    }
    announcer.line("");
    announcer.wait_for("announces");
    screen.wait_for("2 by mDNS");
    screen.line("mdns");
    screen.wait_for("10.99.0.1/24");
    screen.wait_for("from 10.99.0.2, just now, expires in 1 min: loopback addresses only");
}

/// Runs a helper program of another test in its own process. Does nothing in a normal test run.
#[test]
fn helper_process() {
    let Some(part) = env::var_os(PART) else { return };
    match part.to_string_lossy().as_ref() {
        "foreign" => tokio::runtime::Runtime::new().expect("a runtime starts").block_on(foreign::run()),
        "announcer" => announcer::run(),
        "names" => names::run(),
        "old" => old::run(),
        "router" => router::run(),
        other => panic!("unknown helper {other}"),
    }
}
