//! Tests of `compare --vary` and of placeholders.

use std::fs;

use super::{column, parse_json_lines, run_line};
use crate::common::assertions::{assert_contains, assert_ends_with, assert_starts_with};

#[test]
fn every_combination_of_variables_is_a_row() {
    let commands = ["kill random:{share}%", "{query} {word}"];
    let args = "compare --demo 3 --runs 1 --vary share=0,100 --vary query=closest,get";

    let output = run_line(&format!("{args} --json"), &commands);
    assert_eq!(output.exit_code, Some(0), "{output:?}");
    assert_eq!(output.stderr, "");
    let rows = parse_json_lines(&output.stdout);
    assert_eq!(column(&rows, "share"), [0, 0, 100, 100]);
    assert_eq!(column(&rows, "query"), ["closest", "get", "closest", "get"]);
    assert_eq!(column(&rows, "ok"), [1, 0, 0, 0]);

    let table = run_line(args, &commands).stdout;
    assert_starts_with(&table, "nodes   k  share    query      ok");
    assert_contains(&table, "\n    3  20    100      get  0 of 1");
}

#[test]
fn csv_appends_variables_and_has_no_formulas() {
    let args = "compare --demo 2 --runs 1 --csv --vary key==1+1,a\"b --vary offset=-5";

    let csv = run_line(args, &["put a x{key}{offset}"]).stdout;

    let lines: Vec<&str> = csv.lines().collect();
    assert_eq!(lines.len(), 3, "{csv}");
    assert_ends_with(lines[0], ",median_ms,p90_ms,disjoint_paths,own_copy,key,offset");
    assert_ends_with(lines[1], ",false,0,'=1+1,-5");
    assert_ends_with(lines[2], ",false,0,\"a\"\"b\",-5");
}

#[test]
fn values_keep_their_spelling() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("runs.jsonl");
    let commands = [&format!("record '{}'", recording.display()), "put {word} x{a} {b} {\"c\":1}"];

    let output = run_line("compare --demo 2 --runs 1 --jobs 1 --json --vary a={b} --vary b=7,007", &commands);

    assert_eq!(
        output.stderr,
        "kadscope: warning: placeholder {b} in a value is left unchanged; only {word} is filled in the values of --vary\n"
    );
    assert_eq!(column(&parse_json_lines(&output.stdout), "b"), ["7", "007"]);
    let events = fs::read_to_string(&recording).expect("failed to read the recording");
    assert_contains(&events, r#"put word1 x{b} 007 {\"c\":1}"#);
}

#[test]
fn values_may_contain_the_word_placeholder() {
    let args = "compare --demo 3 --runs 1 --json --vary key={word},{wrod}";

    let output = run_line(args, &["put word1 x", "get {key}"]);

    assert_eq!(column(&parse_json_lines(&output.stdout), "ok"), [1, 0]);
    assert_contains(&output.stderr, "unknown placeholder {wrod} is left unchanged; did you mean {word}?");
}

#[test]
fn unknown_placeholders_and_unused_variables_cause_warnings() {
    let output = run_line("compare --demo 2 --runs 2 --vary share=1", &["put {wrod} {payload}", "closest {wrod}"]);

    assert_eq!(output.exit_code, Some(0), "{output:?}");
    assert_eq!(
        output.stderr.lines().collect::<Vec<_>>(),
        [
            "kadscope: warning: unknown placeholder {payload} is left unchanged; use --vary to give it values",
            "kadscope: warning: unknown placeholder {wrod} is left unchanged; did you mean {word}?",
            "kadscope: warning: --vary share has no effect, because no command contains {share}",
        ]
    );
}

#[test]
fn invalid_variables_are_refused_before_any_run() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let recording = dir.path().join("runs.jsonl");
    let commands = [&format!("record '{}'", recording.display()), "kill random:{a}%", "get x"];
    let digits = "0,1,2,3,4,5,6,7,8,9";
    let too_many = format!("a={digits} --vary b={digits} --vary c={digits} --k 4,20");

    for (variables, expected) in [
        ("a", "expected a name and its values"),
        ("=1", "the name is missing"),
        ("{a}=1", "a name must start with a letter"),
        ("a=", "a value is empty"),
        ("a=1,,2", "a value is empty"),
        ("a=1,2,1", "`1` is listed twice"),
        ("a=1\n2", "contains a control or invisible character"),
        ("a=1 --vary A=2", "--vary A is given twice"),
        ("word=1", "{word} is a built-in placeholder"),
        ("K=1", "pass the values to --k"),
        ("failed=1", "`failed` is a built-in column"),
        ("each=1", "`each` is a built-in column"),
        ("a=50,150", "invalid command `kill random:150%`"),
        (too_many.as_str(), "too many combinations"),
    ] {
        let output = run_line(&format!("compare --demo 3 --vary {variables}"), &commands);

        assert_eq!(output.exit_code, Some(2), "{variables}: {output:?}");
        assert_contains(&output.stderr, expected);
        assert!(!recording.exists(), "a run was started for {variables}");
    }
}

#[test]
fn excluded_run_is_reported_with_its_variables() {
    let output = run_line("compare --demo 3 --runs 1 --json --vary n=1,9", &["kill random:{n}", "closest a"]);

    assert_eq!(output.exit_code, Some(1), "{output:?}");
    assert_eq!(column(&parse_json_lines(&output.stdout), "n"), [1]);
    assert_contains(&output.stderr, "--seed 1, n=9: kill: only 2 other nodes are running");
}
