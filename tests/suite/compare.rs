//! `kadscope compare`, and the sentences that measure.

use std::process::Command;

use kadscope_engine::state::{Lookup, demo::Life};
use serde_json::Value;

/// Returns the exit status, standard output and standard error.
fn kadscope(options: &str, commands: &[&str]) -> (Option<i32>, String, String) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    program.args(options.split(' ')).args(commands.iter().flat_map(|line| ["-c", line])).env("KADSCOPE_CONFIG", "");
    let output = program.output().expect("it starts");
    let [out, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("is text"));
    (output.status.code(), out, errors)
}

fn objects(lines: &str) -> Vec<Value> {
    lines.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

#[test]
fn numbers_are_those_of_single_runs() {
    // With k = 1, one request follows the other, so that the seed decides all.
    let commands = ["put {word} x", "kill random:half", "be random:1", "get {word}"];
    let (status, out, errors) = kadscope("compare --demo 30,60 --k 1 --runs 3 --json", &commands);
    assert_eq!((status, objects(&out).len()), (Some(0), 2), "{errors}");
    for row in objects(&out) {
        let each = row["each"].as_array().expect("a list");
        assert_eq!(row["ok"], each.iter().filter(|run| run["ok"] == true).count());
        for (seed, run) in (1..).zip(each) {
            let lines = commands.map(|line| line.replace("{word}", &format!("word{seed}")));
            let options = format!("run --json --demo {} --k 1 --seed {seed}", row["nodes"]);
            let single = objects(&kadscope(&options, &lines.each_ref().map(String::as_str)).1);
            let get =
                single.iter().rfind(|line| line["event"] == "query_finished" && line["kind"] == "get").expect("it ran");
            for field in ["ok", "asked", "failed", "rounds"] {
                assert_eq!(run[field], get[field], "{field} of {run}");
            }
        }
    }
}

#[test]
fn table_and_csv_have_a_row_per_combination() {
    let options = "compare --demo 5 --latency 0,1ms --runs 2 --disjoint-paths";
    let (_, table, _) = kadscope(options, &["get {word}"]);
    assert!(table.starts_with("nodes   k  latency   found  likely rate  requests"), "{table}");
    assert_eq!(table.matches("0 of 2    0 to 66 %").count(), 2, "{table}");
    let (_, csv, _) = kadscope(&format!("{options} --csv"), &["get {word}"]);
    assert!(
        csv.starts_with("nodes,k,alpha,latency_ms,runs,ok,") && csv.contains("\n5,20,3,1.0,2,0,0.0,0.658,"),
        "{csv}"
    );
}

#[test]
fn mistakes_are_no_measurements() {
    for (options, commands, status, words) in [
        ("compare --k 2 --alpha 3", &["get a"][..], 2, "--alpha must be 1 to 2"),
        ("compare", &["gett a"], 2, "did you mean get?"),
        ("compare --demo 5", &["kill n1"], 2, "nothing to measure"),
        ("--k 4 compare", &["get a"], 2, "stand after it"),
        ("compare --demo 5 --runs 2", &["kill random:9", "get a"], 1, "2 runs left out"),
    ] {
        let (ended, out, errors) = kadscope(options, commands);
        assert!(
            ended == Some(status) && out.is_empty() && errors.contains(words),
            "{options}: {ended:?} {out} {errors}"
        );
    }
}

#[test]
fn crawl_of_tables_says_how_healthy_they_are() {
    let (_, out, _) = kadscope("run --demo 11 --seed 1", &["crawl --tables", "kill n1-n2", "crawl --tables"]);
    assert!(out.contains("100 % of the nodes know their 9 closest. 0 % of all entries are unreachable"), "{out}");
    assert!(out.contains("know their 7 closest. 20 % of all entries are unreachable"), "{out}");
}

/// While it waits for the two, the lookup asks others. Their time is not what held it up.
#[tokio::test(flavor = "multi_thread")]
async fn time_of_lookup_goes_to_the_silent_nodes_that_it_waits_for() {
    let mut network = crate::common::Watched::demo(200, |node| node.k = 4).await;
    for line in ["latency 150ms", "kill --silent closest:2:a", "be far:1:a", "closest a"] {
        crate::common::says(&mut network, line, true, "").await;
    }
    let query = network.state.queries.iter().find(|query| query.is_commanded()).expect("it ran");
    let spent = query.lookup().and_then(Lookup::time_spent).expect("it has ended");
    let demo = network.demo.borrow();
    let is_silent = |peer| demo.number(peer).is_some_and(|number| demo.nodes[number].life == Life::Silent);
    assert!(!spent.silent.is_empty() && spent.silent.iter().all(is_silent), "{spent:?}");
}

#[test]
fn script_waits_for_the_whole_region() {
    let commands =
        ["put --region a b --region", "expect in the region", "put \"--region\" c", "get a", "expect b --region"];
    let (status, out, _) = kadscope("run --demo 100 --k 4 --seed 1", &commands);
    assert_eq!(status, Some(0), "{out}");
}

#[test]
fn crawl_and_census_notice_a_crowded_key() {
    let commands = ["sybils coffee 25", "get coffee", "crawl", "census coffee", "census tea"];
    let (_, out, _) = kadscope("run --demo 200 --seed 8", &commands);
    let line = |words: &str| out.lines().find(|line| line.contains(words)).unwrap_or_default();
    assert!(
        [". At coffee, ", "census coffee:"].iter().all(|at| line(at).ends_with("possibly a Sybil attack")),
        "{out}"
    );
    assert!(line("census tea:").ends_with("nothing unusual") && out.contains("224 peers, counted"), "{out}");
}

#[test]
fn region_costs_more_requests() {
    let requests = |put| {
        objects(&kadscope("compare --demo 200 --runs 1 --json", &["sybils coffee", put]).1)[0]["requests"]
            .as_f64()
            .expect("a number")
    };
    assert!(requests("put --region coffee x") > 1.5 * requests("put coffee x"));
}

#[test]
fn lookups_of_a_region_count_once_for_time_and_steps() {
    let folder = tempfile::tempdir().expect("a folder");
    let record = format!("record '{}'", folder.path().join("run.jsonl").display());
    let out = kadscope("compare --demo 200 --k 4 --latency 20ms --runs 1 --json", &[&record, "put --region a x"]).1;
    let lines = objects(&std::fs::read_to_string(folder.path().join("run.jsonl")).expect("is recorded"));
    let ends: Vec<_> = lines.iter().filter(|line| line["event"] == "query_finished").collect();
    let number = |line: &Value, field: &str| line[field].as_f64().expect("a number");
    let (run, last) = (&objects(&out)[0]["each"][0], ends[ends.len() - 1]);
    let further = ends[1..].iter().map(|end| number(end, "rounds")).fold(0.0, f64::max);
    let first = lines.iter().find(|line| line["event"] == "query_started").expect("it ran");
    let lasted = (number(last, "t") - number(first, "t")) * 1_000.0;
    assert!(ends.len() >= 4 && (number(run, "ms") - lasted).abs() < 1.0, "{run} {ends:?}");
    assert!((number(run, "rounds") - number(ends[0], "rounds") - further).abs() < 0.5, "{run} {ends:?}");
}

#[cfg(unix)]
#[test]
fn terminal_shows_progress_and_after_ctrl_c_table_and_chart() {
    let mut command = portable_pty::CommandBuilder::new(env!("CARGO_BIN_EXE_kadscope"));
    command.args(["compare", "--demo", "5", "--runs", "1000", "-c", "closest {word}"]);
    for (name, value) in [("KADSCOPE_CONFIG", ""), ("LC_ALL", "C.UTF-8"), ("TERM", "xterm")] {
        command.env(name, value);
    }
    let mut terminal = crate::common::terminal::Terminal::start(command, 100, 24);
    terminal.wait_until("progress", |screen| screen.contains(" of 1000 runs") && !screen.contains("] 0 of"));
    terminal.press("\x03");
    terminal.wait_for("likely rate");
    terminal.wait_for("■■■■■■■■■■■■■■■■■■■■");
}

#[test]
fn joining_node_sees_no_attack() {
    let (_, out, errors) = kadscope("run --demo 1000 --seed 1 --latency 150ms", &["restart n7", "be n7", "closest a"]);
    assert!(out.contains("closest a: ") && !out.contains("Sybil"), "{out}{errors}");
}

#[test]
fn nodes_that_joined_become_reachable_again() {
    let (_, out, errors) = kadscope(
        "run --demo 8 --k 4 --join --seed 1",
        &["unreachable 100", "get a", "expect no_peers", "unreachable off", "put a x"],
    );
    assert!(
        out.contains("Stored at 4 of the true 4") && !(out.clone() + &errors).contains("identified"),
        "{out}{errors}"
    );
}
