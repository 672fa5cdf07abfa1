//! Runs the example and the grading script in docs/guide/teaching.md.

use kadscope::check::Outcome;

use super::check_logs;
#[cfg(unix)]
use crate::common::{process::RunToEnd as _, tools::has_tool};

const PAGE: &str = include_str!("../../../../docs/guide/teaching.md");

/// Returns the contents of the page's code blocks that have the given text after their opening fence.
fn code_blocks(info_string: &str) -> Vec<String> {
    let page = PAGE.replace("\r\n", "\n");
    let opening = format!("```{info_string}\n");
    page.split(&opening).skip(1).map(|rest| rest.split("```").next().unwrap_or_default().to_owned()).collect()
}

/// Returns the output below each `kadscope check` in the page's transcripts.
fn documented_results() -> Vec<String> {
    let transcripts = code_blocks("console").concat();
    let steps = transcripts.split("$ ").filter_map(|step| step.split_once('\n'));
    steps.filter(|(command, _)| command.contains("kadscope check")).map(|(_, output)| output.to_owned()).collect()
}

/// Returns the example log: a `put`, a `get` and a node lookup, all of them correct.
pub(super) fn example_log() -> String {
    include_str!("../../../../assets/node0.jsonl").to_owned()
}

/// Returns `log` without the lines that contain all of the given texts.
pub(super) fn without_lines(log: &str, texts: &[&str]) -> String {
    let remaining: String =
        log.split_inclusive('\n').filter(|line| !texts.iter().all(|text| line.contains(text))).collect();
    assert_ne!(remaining, log, "no line contains {texts:?}");
    remaining
}

pub(super) fn example_with_missing_copy() -> String {
    without_lines(&example_log(), &["STORE", "node1"])
}

/// Returns `log` with a second copy of each line that contains `text`.
#[cfg(unix)]
fn repeat_lines(log: &str, text: &str) -> String {
    log.split_inclusive('\n').map(|line| line.repeat(if line.contains(text) { 2 } else { 1 })).collect()
}

#[test]
fn example_has_the_documented_results() {
    let documented = documented_results();

    let result = check_logs(&[&example_log()]);
    assert_eq!(result.output, documented[0]);
    assert_eq!(result.outcome, Outcome::Passed);

    let result = check_logs(&[&example_with_missing_copy()]);
    assert_eq!(result.output, documented[1]);
    assert_eq!(result.outcome, Outcome::Failed);
}

#[cfg(unix)]
#[test]
fn grading_script_deducts_points_per_rule() {
    use std::fs;

    use crate::common::process::{clean_command, stderr_text, stdout_text};

    const LAST_RESPONSES: &str = r#"{"t":3.02"#;
    const THIRD_REQUEST: &str =
        r#"{"t":3,"event":"rpc","query":3,"direction":"out","kind":"FIND_NODE","phase":"asked","peer":"node2"}"#;

    if !has_tool("jq") {
        return;
    }

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let submissions = dir.path().join("submissions");
    fs::create_dir(&submissions).expect("failed to create a directory");
    let idle = without_lines(&example_log(), &["\"rpc\""]);
    for (name, log) in [
        ("correct", example_log()),
        ("crashed", example_log().split_once("{\"t\":2.00").expect("the log should have a get").0.to_owned()),
        ("empty", String::new()),
        ("idle", idle.clone()),
        ("idle-without-known", idle.replace("\"known\"", "\"unknown\"")),
        ("ignores-alpha", example_log().replace(LAST_RESPONSES, &format!("{THIRD_REQUEST}\n{LAST_RESPONSES}"))),
        ("missing-copy", example_with_missing_copy()),
        ("repeated-requests", repeat_lines(&example_log(), "\"phase\":\"asked\",\"peer\":\"node3\"")),
        ("unreadable", example_log().replace("\"FIND_VALUE\"", "\"FETCH\"")),
    ] {
        fs::write(submissions.join(format!("{name}.jsonl")), log).expect("failed to write the log");
    }

    let script = code_blocks("sh").pop().expect("the page should have a script");
    let output = clean_command("sh")
        .args(["-c", &script])
        .current_dir(dir.path())
        .run_to_end()
        .expect("failed to run the script");

    let expected = [
        "submissions/correct.jsonl\t10\t3\t",
        "submissions/crashed.jsonl\t3.3\t1\t",
        "submissions/empty.jsonl\t0\t0\t",
        "submissions/idle-without-known.jsonl\t0\t0\t",
        "submissions/idle.jsonl\t0\t0\tended_early",
        "submissions/ignores-alpha.jsonl\t9\t3\ttoo_many",
        "submissions/missing-copy.jsonl\t6\t3\ttoo_few_copies",
        "submissions/repeated-requests.jsonl\t9\t3\tasked_twice",
        "submissions/unreadable.jsonl\t6.7\t2\t",
    ];
    let grades = stdout_text(&output);
    // The order of the files depends on the locale.
    let mut lines: Vec<&str> = grades.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, expected, "{}", stderr_text(&output));
}
