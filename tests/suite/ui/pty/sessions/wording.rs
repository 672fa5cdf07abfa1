//! Texts that newcomers could misread, and the words that they try first.

use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{KADSCOPE_BIN, RunToEnd as _},
    terminal::{Terminal, key, pty_size},
};
use crate::ui::pty::headless_command;

const IDS: [&str; 6] = ["--ids", "1,4,7,10,11,13,14", "--bits", "4", "--k", "2"];

fn start_demo(arguments: &[&str]) -> Terminal {
    let arguments = [&["demo", "--latency", "0"], &IDS[..], arguments].concat();
    let session = Terminal::start_with_size(pty_size(45, 160), KADSCOPE_BIN, &arguments, &[]);
    session.wait_for("put 1000 hello");
    session
}

/// Returns all that a script in the same network prints.
fn run(commands: &[&str]) -> String {
    let commands = commands.iter().flat_map(|command| ["-c", command]);
    let arguments: Vec<&str> = ["run"].into_iter().chain(IDS).chain(commands).collect();
    let output = headless_command(KADSCOPE_BIN, &arguments).run_to_end().expect("failed to run kadscope");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

#[test]
fn table_of_a_peer_claims_no_connection() {
    let mut session = start_demo(&[]);
    session.run("put 8 v", "✓ put 1000");
    session.run("table n10", "known to this node");
    session.wait_for("○ known");
    session.assert_hides("● connected");
    session.terminate();
}

#[test]
fn chart_returns_to_the_last_key_after_a_join_elsewhere() {
    let mut session = start_demo(&[]);
    session.run("put 8 v", "✓ put 1000");
    session.run("be 4", "n4> ");
    session.run("bootstrap", "✓ bootstrap");
    session.run("be 1", "put 1000 = v → stored");
    session.type_keys(key::F6);
    session.wait_for("Key 1000 is on both");
    session.terminate();
}

#[test]
fn expired_provider_record_names_its_provider() {
    let mut session = start_demo(&["--record-ttl", "6s", "--republish", "3s"]);
    session.run("be 4", "n4> ");
    session.run("provide 8", "✓ provide 1000");
    session.run("be 1", "n1> ");
    session.run("provide 8", "✓ provide 1000");
    session.run("kill n4", "stopped 0100");
    session.wait_for("n4's provider record expired on");
    session.terminate();
}

#[test]
fn help_begins_with_the_definition_of_the_word() {
    assert_contains(&run(&["help dht"]), "Glossary: header and commands, DHT, distributed hash table: ");
    assert_eq!(run(&["help k"]).matches("Glossary: ").count(), 1);
}

#[test]
fn join_leads_to_its_three_commands() {
    for line in ["join", "help join"] {
        let output = run(&[line]);
        for command in ["spawn --paused", "`be", "bootstrap"] {
            assert_contains(&output, command);
        }
    }
}

#[test]
fn forgetting_a_key_leads_to_remove_which_ends_republishing() {
    assert_contains(&run(&["forget color"]), "use `remove KEY` or `unprovide KEY`");
    assert_contains(&run(&["put 8 v", "remove 8"]), "republishing has stopped");
    assert_not_contains(&run(&["put 8 v", "be 10", "remove 8"]), "republishing");
}

#[test]
fn tour_names_its_subject_and_the_first_lesson_begins_with_a_distance() {
    let tour = Terminal::start(&["demo"]);
    tour.wait_for("Kademlia DHT");
    tour.terminate();

    let mut lesson = start_demo(&[]);
    lesson.run("learn distance", "is at distance 3");
    lesson.assert_hides("in the paper");
    lesson.terminate();
}
