//! Tests of how `check` reads positions, alternative spellings and damaged lines.

use std::process::Output;

use kadscope::check::Outcome;
use serde_json::json;

use super::{
    check_logs, check_logs_with,
    manual::{example_log, example_with_missing_copy, without_lines},
    run_check_command,
};
use crate::common::{
    assertions::{assert_contains, assert_ends_with, assert_starts_with},
    process::{stderr_text, stdout_text},
};

/// Returns the example log after replacing each text, which must occur in it.
pub(super) fn edited_example(replacements: &[(&str, &str)]) -> String {
    let mut log = example_log();
    for (old, new) in replacements {
        assert_contains(&log, old);
        log = log.replace(old, new);
    }
    log
}

/// Returns the example log with an additional line in the middle of its `put`.
fn example_with_line(line: &str) -> String {
    example_log().replacen("{\"t\":1.02", &format!("{line}\n{{\"t\":1.02"), 1)
}

fn run_on_stdin(log: &str) -> Output {
    run_check_command("-", log.as_bytes())
}

#[track_caller]
fn assert_all_lookups_pass(log: &str) {
    let result = check_logs(&[log]);
    assert_contains(&result.output, "all 3 lookups follow the rules");
    assert_eq!(result.outcome, Outcome::Passed);
}

#[test]
fn positions_need_no_leading_zeros() {
    // If these digits were the leading ones, node1 and node2 would be the farthest peers from the key.
    let short_positions = [("\"12\"", "\"f\""), ("\"1a\"", "\"0xE\""), ("\"18\"", "\"00\"")];
    let log = edited_example(&short_positions);
    assert_all_lookups_pass(&log);
    assert_all_lookups_pass(&log.replace("\"bits\":8,", ""));

    for bits in [9, 10, 160, 256] {
        assert_all_lookups_pass(&log.replace("\"bits\":8", &format!("\"bits\":{bits}")));
    }
}

#[test]
fn positions_may_have_one_digit() {
    let digits =
        [("\"c4\"", "\"c\""), ("\"12\"", "\"0\""), ("\"1a\"", "\"1\""), ("\"5e\"", "\"5\""), ("\"70\"", "\"7\"")];
    let keys = [("\"18\"", "\"1\""), ("\"50\"", "\"4\""), ("\"bits\":8,", "")];
    assert_all_lookups_pass(&edited_example(&[&digits[..], &keys[..]].concat()));
}

#[test]
fn unclear_positions_are_an_error_that_names_the_cause() {
    let cases = [
        (
            edited_example(&[("\"position\":\"c4\",\"bits\":8", "\"position\":\"4\"")]),
            "line 2: the ID width is unclear: position 12 is wider than this node's own position (4 bits)",
        ),
        (edited_example(&[("\"bits\":8", "\"bits\":7")]), "line 1: position c4 does not fit in the 7 bits"),
        (edited_example(&[("\"position\":\"c4\",\"bits\":8,", "")]), "line 2: the ID width is unknown"),
        (edited_example(&[("\"position\":\"18\",", "")]), "line 7: the key has no position"),
        (without_lines(&example_log(), &["\"position\":\"12\""]), "line 9: node1 has no position"),
    ];
    for (log, message) in cases {
        let output = run_on_stdin(&log);
        let errors = stderr_text(&output);
        assert_contains(&errors, message);
        assert_eq!(errors.lines().count(), 1, "{errors}");
        assert_ends_with(&stdout_text(&output), "not judged: the positions are unclear\nno lookup was judged\n");
        assert_eq!(output.status.code(), Some(2), "{message}");
    }
}

#[test]
fn lookup_with_unreadable_line_is_not_judged() {
    let logs = [
        example_with_line("waiting for node3"),
        example_with_line(r#"{"t":1,"event":"rpc","query":1,"direction":"out","kind":"SEND"}"#),
        // In these lines, only one field cannot be read.
        edited_example(&[(r#"["node2","node1"]"#, "7")]),
        edited_example(&[(r#""failed":1}"#, r#""failed":1,"timed_out":"perhaps"}"#)]),
    ];
    for log in logs {
        let result = check_logs(&[&log]);
        assert_starts_with(&result.output, "put whale   not judged: it has unreadable lines\n");
        assert_contains(&result.output, "\n2 lookups follow the rules · 1 not judged · 1 unreadable line · ");
        assert_eq!(result.outcome, Outcome::NotChecked, "{log}");
    }
}

#[test]
fn unreadable_line_of_another_query_does_not_affect_a_lookup() {
    let result = check_logs(&[&example_with_line(r#"{"t":1,"event":"rpc","query":9}"#)]);

    assert_contains(&result.output, "\n3 lookups follow the rules · 1 unreadable line · ");
    assert_eq!(result.outcome, Outcome::NotChecked);
}

#[test]
fn json_summary_counts_unreadable_lines_and_names_the_rules() {
    let log = example_with_missing_copy().replace("\"kind\":\"get\"", "\"kind\":\"fetch\"");
    let result = check_logs_with(&[&log], |config| {
        config.json = true;
        config.quiet = true;
    });

    let summary: serde_json::Value = serde_json::from_str(&result.output).expect("the output should be one object");
    let expected = json!({"lookups": 2, "broken": 1, "not_judged": 1, "unreadable_lines": 1, "rules": "paper", "k": 2, "alpha": 2});
    for (field, value) in expected.as_object().expect("this is an object") {
        assert_eq!(&summary[field], value, "{field}");
    }
    assert_eq!(result.outcome, Outcome::Failed, "a broken rule should take precedence");
}

#[test]
fn unknown_events_and_fields_do_not_affect_the_status() {
    for line in [
        r#"{"t":1,"event":"bucket_split","query":1}"#,
        r#"{"event":"debug"}"#,
        r#"{"t":1,"event":"rpc","direction":"out","kind":"PING","phase":"asked","peer":"node3"}"#,
    ] {
        assert_all_lookups_pass(&example_with_line(line));
    }
    assert_all_lookups_pass(&edited_example(&[("\"direction\"", "\"rpc_id\":7,\"direction\"")]));
}

#[test]
fn names_from_the_paper_and_from_libp2p_are_equivalent() {
    let expected = check_logs(&[&example_log()]).output;
    let libp2p_names = [("STORE", "PUT_VALUE"), ("FIND_VALUE", "GET_VALUE"), ("\"whale\"", r#"{"text":"whale"}"#)];
    let paper_queries = [("\"put\"", "\"store\""), ("\"get\"", "\"find_value\""), ("\"closest\"", "\"find_node\"")];

    for replacements in [libp2p_names, paper_queries] {
        assert_eq!(check_logs(&[&edited_example(&replacements)]).output, expected);
    }
}

#[test]
fn json_array_is_rejected_with_the_expected_format() {
    let log = example_log();
    let events: Vec<serde_json::Value> = log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let array = json!(events);

    for text in [format!("{array}"), format!("{array}\n"), format!("{array:#}\n")] {
        let output = run_on_stdin(&text);
        assert_starts_with(
            &stderr_text(&output),
            "kadscope: standard input: line 1: expected one JSON object per line\n",
        );
        assert_eq!(output.status.code(), Some(2));
    }
}

#[test]
fn broken_rule_outranks_unreadable_lines_of_another_file() {
    let broken = example_with_missing_copy();
    let damaged = example_with_line("waiting for node3");

    assert_eq!(check_logs(&[&broken, &damaged]).outcome, Outcome::Failed);
    assert_eq!(check_logs(&[&damaged, &broken]).outcome, Outcome::Failed);
    assert_eq!(check_logs(&[&damaged, &example_log()]).outcome, Outcome::NotChecked);
    assert_eq!(check_logs(&[&broken, ""]).outcome, Outcome::NotChecked, "an empty file cannot be checked at all");
}

#[test]
fn line_of_an_unknown_query_affects_exactly_the_running_lookups() {
    let second_start = r#"{"t":1,"event":"query_started","query":9,"kind":"closest","key":"a","position":"01","known":[],"cause":"automatic"}"#;
    let result = check_logs(&[&example_with_line(&format!("{second_start}\nwaiting for node3"))]);

    assert_contains(&result.output, "closest a   not judged: it has unreadable lines\n");
    assert_contains(&result.output, "\n2 lookups follow the rules · 2 not judged · 1 unreadable line · ");
}
