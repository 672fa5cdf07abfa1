//! The screen of a network with short IDs, live and in a replay.

use crate::{
    common::{
        process::KADSCOPE_BIN,
        temp_dir,
        terminal::{Terminal, key, pty_size},
    },
    ui::pty::{path_in, write_file},
};

fn start(arguments: &[&str]) -> Terminal {
    Terminal::start_with_size(pty_size(36, 120), KADSCOPE_BIN, arguments, &[])
}

/// Returns the rows of the tree that have the nodes' names and numbers.
fn wait_for_leaves(session: &Terminal) -> Vec<String> {
    session.wait_for_value("the tree", |screen| {
        let rows = screen.lines().skip_while(|line| !line.contains("◆ key")).take(3);
        let leaves: Vec<String> = rows.map(|row| row.chars().take(85).collect()).collect();
        (screen.contains("╭ F6 Network") && screen.contains("is on both") && leaves.len() == 3).then_some(leaves)
    })
}

#[test]
fn distances_are_worked_out_and_a_replay_looks_the_same() {
    let folder = temp_dir();
    let recording = path_in(&folder, "slide.jsonl");
    let mut live = start(&["demo", "--ids", "0001,0100,0111,1010,1011,1101,1110", "--k", "2", "--latency", "0"]);
    live.wait_for("#0: 8–15");
    live.run("kill 0100", "stopped 0100");
    live.run(&format!("record {recording}"), "recording to");
    live.run("put 1000 hello", "✓ put 1000:");
    live.wait_for("1010 stored it");
    live.type_keys(key::F4);
    live.wait_for("1010 ⊕ 1000 = 0010 =  2");
    live.type_keys(key::F6);
    let leaves = wait_for_leaves(&live);
    assert!(leaves[1].contains("n7"), "{leaves:#?}");
    assert!(leaves[1].contains("n4"), "{leaves:#?}");
    live.terminate();

    let mut replay = start(&["replay", &recording]);
    replay.wait_for("4-bit IDs");
    replay.type_keys("}");
    replay.wait_for("1010 stored it");
    replay.type_keys(key::F4);
    replay.wait_for("1010 ⊕ 1000 = 0010 =  2");
    replay.type_keys(key::F6);
    assert_eq!(wait_for_leaves(&replay), leaves);
    replay.quit();
}

#[test]
fn table_of_a_peer_names_its_entries_without_scrolling() {
    let args = ["demo", "--ids", "1,4,7,10,11,13,14", "--bits", "4", "--k", "2", "--latency", "0"];
    let mut session = Terminal::start_with_size(pty_size(24, 80), KADSCOPE_BIN, &args, &[]);
    session.wait_for("#0: 8–15");
    session.run("table 10", "Routing table of n10");
    session.wait_for("n11");
    session.terminate();
}

#[test]
fn recording_of_a_student_shows_ids_at_their_own_width() {
    let folder = temp_dir();
    let lines = [
        r#"{"t":0,"event":"session","version":1,"peer":"a","position":"13","bits":5,"protocol":"/c","k":2,"alpha":1,"mode":"server"}"#,
        r#"{"t":0,"event":"position","peer":"b","position":"06"}"#,
        r#"{"t":0,"event":"query_started","query":1,"kind":"closest","key":{"text":"x"},"position":"07","known":["b"],"cause":"command","n":1}"#,
    ];
    let mut replay = start(&["replay", &write_file(&folder, "student.jsonl", lines.join("\n") + "\n")]);
    replay.type_keys("}");
    replay.wait_for("00110 ⊕ 00111");
    replay.quit();
}

#[test]
fn filter_matches_the_bits_of_decimal_ids() {
    let mut session = Terminal::start(&["demo", "--ids", "1,4,10,11,13", "--bits", "4"]);
    session.wait_for("n1>");
    session.type_keys(key::F6);
    session.type_keys("/101");
    session.wait_for("3 of 5");
    session.terminate();
}

#[test]
fn replay_keeps_decimal_names() {
    let folder = temp_dir();
    let file = write_file(&folder, "ids.jsonl", "");
    let mut session =
        Terminal::start(&["demo", "--ids", "1,10,11", "--bits", "4", "--latency", "0", "--record", &file]);
    session.wait_for("n1>");
    session.run("closest 8", "closest peers are n10 and n11");
    session.quit();

    let mut replay = start(&["replay", &file]);
    replay.wait_for("Queries");
    replay.type_keys("}");
    replay.wait_for("closest peers are n10 and n11");
    replay.quit();
}
