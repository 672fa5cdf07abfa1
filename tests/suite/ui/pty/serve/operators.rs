//! What an operator reads about a service, and about a node that cannot join it.

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _},
        terminal::{Terminal, pty_size},
    },
    ui::pty::headless_command,
};

fn start_node(arguments: &[&str]) -> Terminal {
    Terminal::start_with_size(pty_size(50, 200), KADSCOPE_BIN, &[&LOOPBACK_ARGS[..], arguments].concat(), &[])
}

#[test]
fn attached_script_gives_the_time_of_day_of_a_crawl() {
    let first = Server::start(&[]);
    let second = Server::start(&["--peer", &first.address()]);
    let viewer = second.attach();
    viewer.wait_for("1 connected");
    viewer.terminate();

    let mut script = headless_command(KADSCOPE_BIN, &["attach", &second.socket()]);
    for command in ["crawl", "crawl", "closest a", "census", "log"] {
        script.args(["-c", command]);
    }
    let output = script.run_to_end().expect("failed to run kadscope");
    let text = String::from_utf8_lossy(&output.stdout);
    for lead in ["known from the crawl at ", "Crawl of ", "Since the crawl of "] {
        let (_, rest) = text.split_once(lead).unwrap_or_else(|| panic!("no {lead:?} in {text}"));
        let time = rest.split_whitespace().next().unwrap_or_default();
        assert_eq!(time.split(':').count(), 3, "after {lead:?} in {text}");
    }
    let time_in_log = text.lines().find_map(|line| line.strip_suffix(" closest a")).expect("the log has the command");
    assert_eq!(time_in_log.split(':').count(), 3, "{text}");
}

#[test]
fn viewer_shows_the_table_of_a_peer_that_is_named_by_its_address() {
    let first = Server::start(&[]);
    let second = Server::start(&["--peer", &first.address()]);
    let mut viewer = second.attach();
    viewer.wait_for("1 connected");
    let address = first.address();
    let without_id = address.split("/p2p/").next().unwrap_or_default();
    viewer.run(&format!("table {without_id}"), "Routing table of ");
    viewer.terminate();
}

#[test]
fn wrong_protocol_is_named_before_the_first_query() {
    let server = Server::start(&["--protocol", "/ipfs/lan/kad/1.0.0"]);
    let stranger = Server::start(&["--protocol", "/typo/kad/1.0.0", "--peer", &server.address()]);
    stranger.wait_for_notice("a peer serves /ipfs/lan/kad/1.0.0, but this node uses /typo/kad/1.0.0");
    assert_contains(&stranger.notices(), "--network ipfs-lan");

    let node = start_node(&["--protocol", "/typo/kad/1.0.0", "--peer", &server.address()]);
    node.wait_for("A peer serves /ipfs/lan/kad/1.0.0, but this node uses /typo/kad/1.0.0");
    node.terminate();
}

#[test]
fn two_dead_bootstrap_peers_have_their_cause() {
    let node = start_node(&["--peer", "/ip4/127.0.0.1/tcp/1", "--peer", "/ip4/127.0.0.1/tcp/2"]);
    node.wait_for("1 other");
    node.assert_hides("No peers known");
    node.terminate();
}

#[test]
fn viewer_saves_the_last_minutes_and_invites_no_put() {
    let first = Server::start(&[]);
    let second = Server::start(&["--peer", &first.address()]);
    let mut viewer = second.attach();
    viewer.wait_for("closest greeting");
    viewer.wait_for("1 connected");
    viewer.assert_hides("put color blue");

    viewer.run("get earlier", "✗ get earlier");
    viewer.run(&format!("record {} --last 5m", second.path("incident.jsonl")), "recording to");
    second.wait_for_text("incident.jsonl", "get earlier");
    viewer.run("record off", "recorded ");

    viewer.wait_for("5 s ago");
    viewer.run(&format!("record {} --last 2s", second.path("short.jsonl")), "short.jsonl");
    viewer.run("get later", "✗ get later");
    second.wait_for_text("short.jsonl", "get later");
    assert_not_contains(&second.read("short.jsonl"), "get earlier");
    let replay = Terminal::start(&["replay", &second.path("short.jsonl")]);
    replay.wait_for("1 connected");
    replay.terminate();
    viewer.terminate();
}
