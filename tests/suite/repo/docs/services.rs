//! Checks the systemd unit, the logrotate configuration and the Prometheus alerts in the manual. Each is validated with
//! the real tool, if that is installed.

use std::{fmt::Write as _, fs, path::Path, process::Command};

use serde_json::Value;

use super::load_pages;
use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{KADSCOPE_BIN, RunToEnd as _, combined_output},
    tools::has_tool,
};

/// Returns the first code block in the manual that contains `text`.
fn find_code_block(text: &str) -> String {
    let pages = load_pages();
    let mut blocks = pages.iter().flat_map(|page| page.text.split("\n```").skip(1).step_by(2));
    let block = blocks.find(|block| block.contains(text)).unwrap_or_else(|| panic!("no code block contains {text:?}"));
    let (_language, code) = block.split_once('\n').expect("the opening fence should be on its own line");
    code.to_owned()
}

/// Returns the expressions in the manual's tables of alerts.
fn alert_expressions() -> Vec<String> {
    let mut expressions = Vec::new();
    for page in load_pages() {
        let Some((_, table)) = page.text.split_once("| Alert if |") else { continue };
        // Skip the rest of the header and the separator line.
        for row in table.lines().skip(2).take_while(|line| line.starts_with("| `")) {
            expressions.push(row.split('`').nth(1).expect("the row starts with inline code").to_owned());
        }
    }
    expressions
}

/// Runs a tool in `dir`, asserts that it succeeds, and returns its output. Returns `None` if it is not installed.
fn run_tool(program: &str, args: &[&str], dir: &Path) -> Option<String> {
    if !has_tool(program) {
        return None;
    }
    let output = Command::new(program).args(args).current_dir(dir).run_to_end().expect("failed to start the program");
    let text = combined_output(&output);
    assert!(output.status.success(), "{program} failed: {text}");
    Some(text)
}

#[test]
fn systemd_unit_is_valid_and_delays_restarts() {
    let unit = find_code_block("[Service]").replace("ExecStart=kadscope", &format!("ExecStart={KADSCOPE_BIN}"));
    // Without a delay, systemd would give up after five attempts within a second.
    assert_contains(&unit, "\nRestartSec=");

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    fs::write(dir.path().join("kadscope.service"), unit).expect("failed to write the unit");
    run_tool("systemd-analyze", &["verify", "--man=no", "./kadscope.service"], dir.path());
}

#[test]
fn logrotate_rotates_the_recording_but_not_the_records() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let config = find_code_block("postrotate").replace("/var/lib/kadscope", &dir.path().display().to_string());
    let recording = config.lines().find_map(|line| line.strip_suffix(" {")).expect("the config should name a file");
    for path in [Path::new(recording), &dir.path().join("records.jsonl"), &dir.path().join("identity")] {
        fs::write(path, "a line\n").expect("failed to create the file");
    }
    fs::write(dir.path().join("config"), &config).expect("failed to write the config");

    let Some(output) = run_tool("logrotate", &["--debug", "--force", "--state", "state", "config"], dir.path()) else {
        return;
    };

    assert_contains(&output, &format!("considering log {recording}"));
    assert_not_contains(&output, "records.jsonl");
}

/// Formats a Prometheus rule file in which the alerts are named `A0`, `A1` and so on.
fn format_rule_file(expressions: &[String]) -> String {
    let alerts: Vec<String> = expressions
        .iter()
        .enumerate()
        .map(|(index, expression)| format!("{{alert: A{index}, expr: {}}}", Value::from(expression.as_str())))
        .collect();
    format!("groups: [{{name: kadscope, rules: [\n  {}]}}]\n", alerts.join(",\n  "))
}

/// Formats a promtool test which expects an alert to fire if two thirds of all requests fail, but not if one third do.
fn format_failure_rate_test(alert_index: usize) -> String {
    let mut yaml = "rule_files: [rules.yml]\ntests:\n  - interval: 1m\n    input_series:\n".to_owned();
    for (metric, instance, per_minute) in [
        ("request_attempts_total", "a third", 30),
        ("request_failures_total", "a third", 10),
        ("request_attempts_total", "most", 30),
        ("request_failures_total", "most", 20),
    ] {
        let series = format!("kadscope_{metric}{{instance=\"{instance}\"}}");
        writeln!(yaml, "      - {{series: '{series}', values: '0+{per_minute}x30'}}")
            .expect("writing to a String cannot fail");
    }

    let expected_alerts = "[{exp_labels: {instance: most}}]";
    format!(
        "{yaml}    alert_rule_test:\n      - {{eval_time: 20m, alertname: A{alert_index}, exp_alerts: {expected_alerts}}}\n"
    )
}

#[test]
fn alerts_are_valid_and_fire_if_most_requests_fail() {
    let expressions = alert_expressions();
    let failure_alert = expressions
        .iter()
        .position(|expression| expression.contains("request_failures_total"))
        .expect("the manual should have an alert for failed requests");

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    fs::write(dir.path().join("rules.yml"), format_rule_file(&expressions)).expect("failed to write the rules");
    fs::write(dir.path().join("test.yml"), format_failure_rate_test(failure_alert)).expect("failed to write the test");

    if run_tool("promtool", &["check", "rules", "rules.yml"], dir.path()).is_some() {
        run_tool("promtool", &["test", "rules", "test.yml"], dir.path());
    }
}
