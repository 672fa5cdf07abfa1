//! Tests of `kadscope compare`, and of the measurements in other results.

mod plot;
mod selectors;
mod vary;

use std::fs;

use kadscope_engine::state::{Lookup, demo::LifecycleState};
use serde_json::Value;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_ends_with, assert_not_contains, assert_starts_with},
    process::{RunToEnd as _, command_args, kadscope, stderr_text, stdout_text},
};

#[derive(Debug)]
struct RunOutput {
    exit_code: Option<i32>,
    stdout: String,
    stderr: String,
}

/// Runs kadscope with space-separated arguments, followed by the given commands.
fn run_line(args: &str, commands: &[impl AsRef<str>]) -> RunOutput {
    let output =
        kadscope().args(args.split(' ')).args(command_args(commands)).run_to_end().expect("failed to run kadscope");
    RunOutput { exit_code: output.status.code(), stdout: stdout_text(&output), stderr: stderr_text(&output) }
}

fn parse_json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// Returns one field of each row.
fn column(rows: &[Value], field: &str) -> Vec<Value> {
    rows.iter().map(|row| row[field].clone()).collect()
}

fn number_field(object: &Value, field: &str) -> f64 {
    object[field].as_f64().unwrap_or_else(|| panic!("`{field}` should be a number in {object}"))
}

#[test]
fn compare_reports_same_numbers_as_individual_runs() {
    // With k = 1, requests are sent one at a time, so the seed determines the whole run.
    let commands = ["put {word} x", "kill random:half", "be random:1", "get {word}"];
    let output = run_line("compare --demo 30,60 --k 1 --runs 3 --json", &commands);
    assert_eq!(output.exit_code, Some(0), "{output:?}");
    let rows = parse_json_lines(&output.stdout);
    assert_eq!(rows.len(), 2, "{output:?}");

    for row in rows {
        let runs = row["each"].as_array().expect("`each` should be an array");
        assert_eq!(row["ok"], runs.iter().filter(|run| run["ok"] == true).count());

        for (seed, run) in (1..).zip(runs) {
            let commands = commands.map(|command| command.replace("{word}", &format!("word{seed}")));
            let args = format!("run --json --demo {} --k 1 --seed {seed}", row["nodes"]);
            let events = parse_json_lines(&run_line(&args, &commands).stdout);
            let get = events
                .iter()
                .rfind(|event| event["event"] == "query_finished" && event["kind"] == "get")
                .expect("the get should have finished");

            for field in ["ok", "asked", "failed", "rounds"] {
                assert_eq!(run[field], get[field], "`{field}` differs in {run}");
            }
        }
    }
}

#[test]
fn table_and_csv_have_one_row_per_combination() {
    let args = "compare --demo 5 --latency 0,1ms --runs 2 --disjoint-paths";

    let table = run_line(args, &["get {word}"]).stdout;
    assert_starts_with(&table, "nodes   k  latency   found  95% CI  requests");
    assert_eq!(table.matches("0 of 2   0-66%").count(), 2, "{table}");

    let csv = run_line(&format!("{args} --csv"), &["get {word}"]).stdout;
    assert_starts_with(&csv, "nodes,k,alpha,latency_ms,runs,ok,");
    assert_contains(&csv, "\n5,20,3,1.0,2,0,0.0,0.658,");
}

#[test]
fn invalid_input_prints_error_instead_of_measurements() {
    for (args, commands, exit_code, error) in [
        ("compare --k 2 --alpha 3", &["get a"][..], 2, "cannot run --k 2 with --alpha 3: alpha must not exceed k"),
        ("compare --k 4,21", &["get a"], 2, "at most 20"),
        ("compare --alpha 0,1", &["get a"], 2, "expected a number from 1 to k"),
        ("compare --disjoint-paths both", &["get a"], 2, "[possible values: off, on]"),
        ("compare", &["gett a"], 2, "did you mean get?"),
        ("compare --demo 5", &["kill n1"], 2, "nothing to measure"),
        ("--k 4 compare", &["get a"], 2, "options must come after `compare`"),
        ("compare --demo 5 --runs 2", &["kill random:9", "get a"], 1, "excluded 2 failed runs"),
    ] {
        let output = run_line(args, commands);

        assert_eq!(output.exit_code, Some(exit_code), "{args}: {output:?}");
        assert_eq!(output.stdout, "", "{args}");
        assert_contains(&output.stderr, error);
    }
}

#[test]
fn impossible_combinations_are_skipped() {
    let output = run_line("compare --demo 3 --k 2,4 --alpha 1,3 --latency 0,1ms --runs 1 --json", &["closest a"]);

    assert_eq!(output.exit_code, Some(0), "{output:?}");
    assert_eq!(output.stderr, "kadscope: skipping --k 2 with --alpha 3: alpha must not exceed k\n");
    let rows = parse_json_lines(&output.stdout);
    assert_eq!(column(&rows, "k"), [2, 2, 4, 4, 4, 4]);
    assert_eq!(column(&rows, "alpha"), [1, 1, 1, 1, 3, 3]);
}

#[test]
fn networks_too_large_for_an_option_are_skipped() {
    let output = run_line("compare --demo 2,301 --plain --runs 1 --json", &["closest a"]);

    assert_eq!(output.exit_code, Some(0), "{output:?}");
    assert_contains(&output.stderr, "skipping --demo 301 with --plain");
    assert_eq!(column(&parse_json_lines(&output.stdout), "nodes"), [2]);
}

#[test]
fn disjoint_paths_are_compared_off_and_on() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("runs.jsonl");
    let commands = [&format!("record '{}'", recording.display()), "closest a"];

    let output = run_line("compare --demo 3 --disjoint-paths off,on --runs 1 --jobs 1 --json", &commands);

    assert_eq!(column(&parse_json_lines(&output.stdout), "disjoint_paths"), [false, true]);
    let mut sessions = parse_json_lines(&fs::read_to_string(&recording).expect("failed to read the recording"));
    sessions.retain(|event| event["event"] == "session");
    let uses_disjoint_paths: Vec<bool> = sessions.iter().map(|session| session["disjoint_paths"] == true).collect();
    assert_eq!(uses_disjoint_paths, [false, true], "{sessions:?}");
}

#[test]
fn slow_after_takes_a_list_of_values() {
    let commands = ["closest a"];

    let output = run_line("compare --demo 3 --slow-after 50ms,1s500ms --runs 1 --json", &commands);

    let rows = parse_json_lines(&output.stdout);
    assert_eq!(column(&rows, "slow_after"), ["50ms", "1s 500ms"]);
    assert_eq!(column(&rows, "ok"), [1, 1]);
}

#[test]
fn disjoint_paths_without_a_value_are_on() {
    let output = run_line("compare --demo 3 --runs 1 --json --disjoint-paths", &["closest a"]);

    assert_eq!(column(&parse_json_lines(&output.stdout), "disjoint_paths"), [true]);
}

#[test]
fn get_that_finds_its_own_copy_is_reported() {
    let commands = ["put a x", "get a", "be {reader}:1", "get a"];
    let args = "compare --demo 10 --k 2 --runs 2 --vary reader=holders,far";

    let output = run_line(&format!("{args} --json"), &commands);

    let rows = parse_json_lines(&output.stdout);
    assert_eq!(column(&rows, "own_copy"), [2, 0]);
    assert_eq!(rows[0]["each"][0]["own_copy"], true);
    assert_contains(&output.stderr, "in 2 of 4 runs, `get` found the value in the node's own store");
    assert_contains(&run_line(args, &commands).stdout, "own copy\n");
}

#[test]
fn crawl_reports_routing_table_health() {
    let output = run_line("run --demo 11 --seed 1", &["crawl --tables", "kill n1-n2", "crawl --tables"]);

    assert_contains(&output.stdout, "100% of nodes know their 9 closest peers; 0% of table entries are unreachable");
    assert_contains(&output.stdout, "know their 7 closest peers; 20% of table entries are unreachable");
}

/// The lookup queries other peers while it waits for the two silent ones, but those requests do not delay it.
#[tokio::test(flavor = "multi_thread")]
async fn lookup_delay_is_attributed_to_silent_nodes() {
    let mut network = NodeHarness::demo(200, |config| config.k = 4).await;
    // The node starts next to the key, so it finds the closest running nodes first, whatever the order of responses.
    for line in ["latency 150ms", "kill --silent closest:2:a", "be closest:1:a", "closest a"] {
        network.run_ok(line).await;
    }

    let query = network.state.queries.iter().find(|query| query.is_from_command()).expect("the query should be listed");
    let time_spent = query.lookup().and_then(Lookup::time_breakdown).expect("the lookup should have finished");
    let demo = network.demo.borrow();
    let is_silent =
        |peer| demo.index_of(peer).is_some_and(|node_index| demo.nodes[node_index].state == LifecycleState::Silent);
    assert!(query.responses > 4, "only {} peers responded, so none was queried during the wait", query.responses);
    assert!(!time_spent.unresponsive_peers.is_empty(), "{time_spent:?}");
    assert!(time_spent.unresponsive_peers.iter().all(is_silent), "{time_spent:?}");
}

#[test]
fn script_waits_for_region_put_to_finish() {
    let commands =
        ["put --region a b --region", "expect in the region", "put \"--region\" c", "get a", "expect b --region"];

    let output = run_line("run --demo 100 --k 4 --seed 1", &commands);

    assert_eq!(output.exit_code, Some(0), "{}", output.stdout);
}

#[test]
fn region_put_sends_more_requests_than_plain_put() {
    let count_requests = |put_command| {
        let output = run_line("compare --demo 200 --runs 1 --json", &["sybils coffee", put_command]);
        number_field(&parse_json_lines(&output.stdout)[0], "requests")
    };

    let region = count_requests("put --region coffee x");
    let plain = count_requests("put coffee x");

    assert!(region > 1.5 * plain, "{region} requests with --region, {plain} without");
}

#[test]
fn parallel_lookups_of_region_put_count_once_toward_time_and_rounds() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("run.jsonl");
    let record_command = format!("record '{}'", recording.display());

    let args = "compare --demo 200 --k 4 --latency 20ms --runs 1 --json";
    let rows = parse_json_lines(&run_line(args, &[record_command.as_str(), "put --region a x"]).stdout);
    let run = &rows[0]["each"][0];

    let events = parse_json_lines(&fs::read_to_string(&recording).expect("failed to read the recording"));
    let started = events.iter().find(|event| event["event"] == "query_started").expect("a query should have started");
    let finished: Vec<_> = events.iter().filter(|event| event["event"] == "query_finished").collect();
    assert!(finished.len() >= 4, "{finished:?}");

    let last_finished = finished[finished.len() - 1];
    let elapsed_ms = (number_field(last_finished, "t") - number_field(started, "t")) * 1_000.0;
    assert!((number_field(run, "ms") - elapsed_ms).abs() < 1.0, "expected {elapsed_ms} ms in {run}");

    // The first lookup runs alone, and the others run in parallel after it.
    let parallel_rounds = finished[1..].iter().map(|event| number_field(event, "rounds")).fold(0.0, f64::max);
    let total_rounds = number_field(finished[0], "rounds") + parallel_rounds;
    assert!((number_field(run, "rounds") - total_rounds).abs() < 0.5, "expected {total_rounds} rounds in {run}");
}

#[cfg(unix)]
#[test]
fn terminal_shows_progress_and_prints_results_after_ctrl_c() {
    use crate::common::terminal::{Terminal, key::CTRL_C, pty_size};

    let arguments = ["compare", "--demo", "5", "--runs", "1000", "-c", "closest {word}"];
    let mut terminal = Terminal::spawn(kadscope().args(arguments).env("TERM", "xterm"), pty_size(24, 100));
    terminal.wait_for_screen("progress", |screen| screen.contains(" of 1000 runs") && !screen.contains("] 0 of"));

    terminal.type_keys(CTRL_C);

    terminal.wait_for("95% CI");
    terminal.wait_for("■■■■■■■■■■■■■■■■■■■■");
}

#[test]
fn joining_node_does_not_report_false_sybil_attack() {
    let output = run_line("run --demo 1000 --seed 1 --latency 150ms", &["restart n7", "be n7", "closest a"]);

    assert!(output.stdout.contains("closest a: "), "{output:?}");
    assert_not_contains(&output.stdout, "Sybil");
}

#[test]
fn bootstrapped_nodes_are_reachable_again_after_unreachable_off() {
    let commands = ["unreachable 100", "get a", "expect no_peers", "unreachable off", "put a x"];

    let output = run_line("run --demo 8 --k 4 --join --seed 1", &commands);

    assert!(output.stdout.contains("Stored on the 4 closest"), "{output:?}");
    assert_not_contains(&output.stdout, "identified");
    assert_not_contains(&output.stderr, "identified");
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    fn crawl_and_census_detect_sybils_around_a_key() {
        // The crawler and all nodes share one process. On a busy machine, too many handshakes at once would time out.
        let commands = ["sybils coffee 25", "get coffee", "crawl --parallel 8", "census coffee", "census tea"];

        let stdout = run_line("run --demo 200 --seed 8", &commands).stdout;

        let line_containing = |text: &str| {
            stdout.lines().find(|line| line.contains(text)).unwrap_or_else(|| panic!("{text:?} is not in:\n{stdout}"))
        };
        assert_ends_with(line_containing(". At coffee, "), "possibly a Sybil attack");
        assert_ends_with(line_containing("census coffee:"), "possibly a Sybil attack");
        assert_contains(line_containing("census tea:"), "normal density");
        assert_contains(&stdout, "224 peers, counted");
    }
}
