//! Demo networks whose IDs the user has chosen.

use std::fs;

use kadscope_engine::dht::id_space::IdSpace;

use super::*;
use crate::common::temp_dir;

const BINARY: [&str; 4] = ["--ids", "0001,0100,0111,1010,1011,1101,1110", "--k", "2"];
const DECIMAL: [&str; 6] = ["--ids", "1,4,7,10,11,13,14", "--bits", "4", "--k", "2"];

fn run(args: &[&str], commands: &[&str]) -> String {
    let output = run_kadscope(args, commands);
    stdout_text(&output) + &stderr_text(&output)
}

/// Returns the nodes that `network` lists with a stored key.
fn holders(output: &str) -> Vec<&str> {
    output.lines().filter(|line| line.ends_with("1 key stored")).filter_map(|line| line.split(':').next()).collect()
}

#[test]
fn value_goes_to_the_closest_nodes_by_xor_and_not_by_number() {
    for (args, put) in [(&BINARY[..], "put 1000 hello"), (&DECIMAL, "put 1000 hello"), (&DECIMAL, "put 8 hello")] {
        let output = run(args, &[put, "network"]);
        assert_starts_with(&output, "ok: put 1000: acknowledged by 2 of 2 peers");
        assert_eq!(holders(&output), ["0001", "1010", "1011"], "{output}");
    }
}

#[test]
fn closest_agrees_with_xor_arithmetic() {
    let mut rng = fastrand::Rng::with_seed(1);
    for bits in (2..=8).chain(2..=8) {
        let mut ids: Vec<usize> = (0..1 << bits).collect();
        rng.shuffle(&mut ids);
        ids.truncate(rng.usize(2..=12));
        let k = rng.usize(1..=3);
        let keys: Vec<usize> = (0..4).map(|_| rng.usize(..1 << bits)).collect();

        let list = ids.iter().map(usize::to_string).collect::<Vec<_>>().join(",");
        let commands: Vec<String> = keys.iter().map(|key| format!("closest {key:0bits$b}")).collect();
        let commands: Vec<&str> = commands.iter().map(String::as_str).collect();
        let output = run(&["--ids", &list, "--bits", &bits.to_string(), "--k", &k.to_string()], &commands);

        let mut expected = Vec::new();
        for key in keys {
            let mut others = ids[1..].to_vec();
            others.sort_by_key(|id| id ^ key);
            expected.extend(others.iter().take(k).map(|id| format!("{id:0bits$b}")));
        }
        let found: Vec<&str> = output.lines().filter_map(|line| line.strip_prefix("  ")).collect();
        assert_eq!(found, expected, "IDs {list}:\n{output}");
    }
}

#[test]
fn text_that_looks_like_an_id_is_shown_in_quotes() {
    let output = run(&BINARY, &["put 1000 id", "put \"1000\" text"]);
    assert_starts_with(&output, "ok: put 1000: ");
    assert_contains(&output, "ok: put \"1000\": ");
}

#[test]
fn key_of_an_id_is_ordinary_text_in_other_networks() {
    let key = IdSpace::new(4).expect("the width is supported").key(8);
    assert_starts_with(&run(&["--demo", "5"], &[&format!("put {key} a")]), &format!("ok: put {key}: "));
}

#[test]
fn neighboring_ids_are_no_sybil_attack() {
    let ids: Vec<String> = (0..25).map(|id| id.to_string()).collect();
    let output = run(&["--ids", &ids.join(","), "--bits", "8"], &["put 3 x", "crawl", "census 3"]);
    assert_contains(&output, "not judged, because the IDs were chosen");
    assert_not_contains(&output, "Sybil attack");
}

#[test]
fn put_says_when_the_slide_would_count_this_node() {
    let output = run(&BINARY, &["put 0000 hello"]);
    assert_contains(&output, "excluding this node, which is among the 2 closest itself and keeps a copy");
}

#[test]
fn numbers_are_keys_where_one_is_allowed_and_otherwise_nodes() {
    let commands = ["closest 0111", "closest n7", "kill 1010 n11 13", "be 0111", "put \"0111\" text", "get 0111"];
    let output = run(&BINARY, &commands);
    for expected in ["closest 0111:", "closest peer 0111:", "stopped 1010, 1011, 1101", "switched to 0111"] {
        assert_contains(&output, &format!("ok: {expected}"));
    }
    assert_contains(&output, "not ok: get 0111: not found");
}

#[test]
fn hex_is_an_id_for_a_node_but_bytes_for_a_key() {
    let commands = ["closest 0x32", "closest \"2\"", "closest 0xA3", "be 0xa3", "kill 0x7D"];
    let output = run(&["--ids", "0x4F,125,163", "--bits", "8"], &commands);
    let hints: Vec<&str> = output.lines().filter_map(|line| Some(line.split_once("The key is ")?.1)).collect();
    let [byte, text, binary] = hints[..] else { panic!("expected three hints:\n{output}") };
    assert_eq!(byte, "the byte 0x32, and hashes to 11010100; for the ID, type `00110010`");
    assert_eq!(text, "text, and hashes to 11010100; for the ID, type `00000010`");
    assert_contains(binary, "for the ID, type `10100011`");
    assert_contains(&output, "ok: switched to 10100011");
    assert_contains(&output, "ok: stopped 01111101");

    assert_contains(&run(&BINARY, &["closest 0xA"]), "for the ID, type `1010`");
    assert_contains(&run(&BINARY, &["kill 0x4F"]), "is not an ID in this network");
}

#[test]
fn numbers_stay_text_in_other_networks() {
    let output = run(&["--demo", "3", "--json"], &["put 1000 hello"]);
    assert_contains(&output, r#""key":{"text":"1000"}"#);
    assert_not_contains(&output, r#""bits""#);
}

#[test]
fn new_nodes_get_free_ids_until_there_are_none() {
    let output = run(&["--ids", "00,01"], &["spawn 10", "spawn 01", "spawn 2", "spawn 1", "spawn", "sybils tea"]);
    let expected = [
        "ok: starting 10, which",
        "not ok: spawn: 01 already exists; choose a free ID",
        "not ok: spawn: only 1 ID is free; use `restart`",
        "ok: starting 11, which",
        "not ok: spawn: every ID is taken",
        "not ok: sybils: short IDs leave no room",
    ];
    assert_eq!(output.lines().count(), expected.len(), "{output}");
    for (line, start) in output.lines().zip(expected) {
        assert_starts_with(line, start);
    }
}

#[test]
fn churn_reuses_ids_in_a_full_space() {
    let mut process = start_interactive(&["--ids", "00,01,10,11", "--json"]);
    process.send_line("churn 600");

    // Only three nodes can leave, so they must come back for this many to do so.
    let mut stopped = BTreeSet::new();
    for _ in 0..8 {
        let line = process.read_until(|line| line.contains(r#""event":"node_stopped""#));
        let event: Value = serde_json::from_str(&line).expect("the line should be JSON");
        stopped.insert(event["peer"].as_str().expect("the event should name a peer").to_owned());
    }
    assert!(stopped.len() <= 3, "{stopped:?}");
    assert_eq!(process.finish(), Some(0));
}

#[test]
fn prefixed_ids_name_nodes_but_are_text_as_keys() {
    let output = run(&DECIMAL, &["kill 0b0111 N4 n1110", "put 0b1000 x", "closest N7", "spawn 9"]);
    assert_starts_with(&output, "ok: stopped 0100, 0111, 1110");
    assert_contains(&output, "The key is text, and hashes to 0011; for the ID, type `1000`");
    assert_contains(&output, "ok: closest N7:");
    assert_contains(&output, "use `spawn n9`");
}

#[test]
fn newcomer_joins_through_a_contact_that_is_still_starting() {
    let commands = ["spawn --peer n4 n9", "spawn n8 --paused --peer n9", "be 8", "buckets", "kill 7", "spawn --peer 7"];
    let output = run(&DECIMAL, &commands);
    assert_contains(&output, "ok: 1 peer\ncpl 3, 1 of 2: 1001\n");
    assert_contains(&output, "spawn: 0111 is not running");
}

#[test]
fn ids_on_the_command_line_keep_the_other_options_of_a_script() {
    let folder = temp_dir();
    let script = folder.path().join("slide.kad");
    fs::write(&script, "#!/usr/bin/env -S kadscope run --demo 30 --k 1\nput a b\n").expect("failed to write");
    let output = run(&[&script.to_string_lossy(), "--ids", "00,01,10"], &[]);
    assert_contains(&output, "acknowledged by 1 of 1");
}

#[test]
fn mistakes_are_refused_before_anything_runs() {
    for (args, command, advice) in [
        (&["--ids", "001,0100"][..], "peers", "001 and 0100 differ in length"),
        (&["--ids", "01,10", "--demo", "5"], "peers", "--ids lists 2 nodes, not 5"),
        (&["--ids", "01,10", "--tcp=127.0.0.1"], "peers", "--ids cannot be used with --tcp"),
        (&BINARY, "put 101 hello", "write exactly 4 bits or a number from 0 to 15, or quote it"),
        (&BINARY, "kill 01111", "write exactly 4 bits"),
    ] {
        let output = run_kadscope(args, &[command]);
        assert_eq!(output.status.code(), Some(2), "{args:?} {command}");
        assert_contains(&stderr_text(&output), advice);
    }
}

#[test]
fn shebang_chooses_the_ids_and_the_recording_keeps_their_width() {
    let folder = temp_dir();
    let script =
        "#!/usr/bin/env -S kadscope run --ids 1,4,7,10,11 --bits 4 --k 2\nput 1000 hello\nquiz holders How many?";
    let path = folder.path().join("slide.kad").display().to_string();
    fs::write(&path, script).expect("failed to write the script");
    let recording = folder.path().join("slide.jsonl").display().to_string();
    assert_ends_with(run(&[&path, "--record", &recording], &[]).trim_end(), "How many? 3");

    let events = fs::read_to_string(&recording).expect("failed to read the recording");
    let session = parse_json(events.lines().next().unwrap_or_default());
    assert_eq!((&session["version"], &session["bits"]), (&Value::from(1), &Value::from(4)));
}

#[test]
fn records_tell_text_from_ids() {
    let output = run(&DECIMAL, &[r#"put "12" text"#, "put 1000 x", "records"]);
    for expected in ["\n1000: typed here", "\n\"12\": typed here"] {
        assert_contains(&output, expected);
    }
}

#[test]
fn node_can_be_killed_while_it_starts() {
    let output = run(&["--ids", "000000,111111"], &["spawn 40", "kill n1-n62"]);
    assert_contains(&output, "ok: stopped ");
    assert_not_contains(&output, "not running");
}

#[test]
fn competing_publishers_are_named_by_id_but_keep_their_numbers_in_json() {
    let output = run(&[&DECIMAL[..], &["--json"]].concat(), &["put 8 a", "be 7", "put 8 b"]);
    assert_contains(&output, r#""publishers":["n0","n2"]"#);
    assert_contains(&output, "0001 and 0111 publish this key");
}

/// The wait gives an unwanted bootstrap the time to start.
#[test]
fn node_that_has_joined_bootstraps_only_on_command() {
    let output = run(&["--ids", "000,100,101", "--k", "2"], &["spawn 111", "wait 4s", "buckets"]);
    assert_contains(&output, "2 of 2: 101, 100");

    for lookup in [
        &["closest 1000"][..],
        &["pause", "closest 1000", "step 2", "wait 1s", "step"],
        &["pause", "closest 1000", "step 2", "wait 1s", "resume"],
    ] {
        let commands = [&["forget 0100", "forget 0111", "forget 1010"], lookup, &["wait 2s", "queries"]].concat();
        assert_contains(&run(&BINARY, &commands), "ok: 1 query\n");
    }
}
