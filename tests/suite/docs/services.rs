//! The files for services in the manual: a unit, log rotation and alerts. The programs that read them check them here,
//! where they are installed.

use std::{fs, path::Path, process::Command};

use super::pages;
use crate::common::skip;

/// Returns the code block of the manual that contains these words.
fn block(words: &str) -> String {
    let pages = pages();
    let blocks = pages.iter().flat_map(|page| page.text.split("\n```").skip(1).step_by(2));
    let block = blocks.into_iter().find(|block| block.contains(words)).expect("it is in the manual");
    block.split_once('\n').expect("the language is on a line of its own").1.to_owned()
}

/// Runs a program; `None` if there is none. Returns its output, after checking that it succeeded.
fn run(program: &str, arguments: &[&str], folder: &Path) -> Option<String> {
    let Ok(output) = Command::new(program).args(arguments).current_dir(folder).output() else {
        skip(&format!("there is no {program}"));
        return None;
    };
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{program}: {said}");
    Some(said)
}

#[test]
fn unit_is_valid_and_tries_again_later() {
    let unit =
        block("[Service]").replace("ExecStart=kadscope", &format!("ExecStart={}", env!("CARGO_BIN_EXE_kadscope")));
    assert!(unit.contains("\nRestartSec="), "systemd gives up after five tries in a second");
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("kadscope.service"), unit).expect("writes");
    run("systemd-analyze", &["verify", "--man=no", "./kadscope.service"], folder.path());
}

#[test]
fn log_rotation_leaves_records_alone() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let config = block("postrotate").replace("/var/lib/kadscope", &folder.path().display().to_string());
    let recording = config.lines().find_map(|line| line.strip_suffix(" {")).expect("it names a file");
    for file in [recording, &path("records.jsonl"), &path("identity")] {
        fs::write(file, "a line\n").expect("writes");
    }
    fs::write(folder.path().join("config"), &config).expect("writes");
    let Some(said) = run("logrotate", &["--debug", "--force", "--state", "state", "config"], folder.path()) else {
        return;
    };
    assert!(said.contains(&format!("considering log {recording}")) && !said.contains("records.jsonl"), "{said}");
}

#[test]
fn alerts_are_valid_and_fire_if_most_requests_fail() {
    let pages = pages();
    let tables = pages.iter().filter_map(|page| page.text.split_once("| alert if |"));
    let rows = tables.flat_map(|(_, rest)| rest.lines().skip(2).take_while(|line| line.starts_with("| `")));
    let rules: Vec<&str> = rows.map(|row| row.split('`').nth(1).expect("a rule")).collect();
    let failing =
        rules.iter().position(|rule| rule.contains("request_failures_total")).expect("there is such an alert");
    let alert =
        |(number, rule): (usize, &str)| format!("{{alert: A{number}, expr: {}}}", serde_json::Value::from(rule));
    let alerts = rules.iter().copied().enumerate().map(alert).collect::<Vec<_>>().join(",\n  ");
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("rules.yml"), format!("groups: [{{name: kadscope, rules: [\n  {alerts}]}}]\n"))
        .expect("writes");
    let series = |name: &str, instance: &str, per_minute: u32| {
        format!("      - {{series: 'kadscope_{name}{{instance=\"{instance}\"}}', values: '0+{per_minute}x30'}}\n")
    };
    let fires = "rule_files: [rules.yml]\ntests:\n  - interval: 1m\n    input_series:\n".to_owned()
        + &series("request_attempts_total", "a third", 30)
        + &series("request_failures_total", "a third", 10)
        + &series("request_attempts_total", "most", 30)
        + &series("request_failures_total", "most", 20)
        + &format!(
            "    alert_rule_test:\n      - {{eval_time: 20m, alertname: A{failing}, exp_alerts: [{{exp_labels: {{instance: \
             most}}}}]}}\n"
        );
    fs::write(folder.path().join("test.yml"), fires).expect("writes");
    if run("promtool", &["check", "rules", "rules.yml"], folder.path()).is_some() {
        run("promtool", &["test", "rules", "test.yml"], folder.path());
    }
}
