//! Tests of `kadscope check`, using event logs that follow the lookup rules and logs that violate them.

mod input;
mod manual;
mod paper;
mod replay;
mod simulation;
mod slow;

use std::{
    fs,
    io::{self, Write},
    path::{MAIN_SEPARATOR, PathBuf},
    process::{Output, Stdio},
};

use flate2::{Compression, write::GzEncoder};
use kadscope::check::{self, Config, Outcome};
use kadscope_engine::{
    dht::{Key, PeerId, Position, short_id},
    state::queries::lookup::RuleSet,
};
use serde_json::{Value, json};

use crate::common::{
    assertions::{assert_contains, assert_ends_with, assert_starts_with},
    file_not_found_message, fixed_peer_id, print_captured,
    process::{collect_output, kadscope, stderr_text, stdout_text},
};

const LOOKUP_KEY: &str = "moby-dick";

/// Builds the event log that a student's node would write during one lookup.
///
/// Peers are identified by rank: 0 is the closest to the key.
#[derive(Clone)]
struct LookupLog {
    events: Vec<Value>,
    /// The other peers, sorted by distance to the key.
    peers: Vec<PeerId>,
    /// The node that runs the lookup. It is farther from the key than all of its peers.
    local_peer: PeerId,
}

impl LookupLog {
    /// Starts a query of the given kind, with k = 4 and alpha = 3, that initially knows `known_peers`.
    fn new(kind: &str, known_peers: &[usize]) -> Self {
        let target = Key::new(LOOKUP_KEY).position();
        let mut peers: Vec<PeerId> = (0..13).map(fixed_peer_id).collect();
        peers.sort_by_key(|peer| Position::from_peer(peer).distance(&target));
        let local_peer = peers.pop().expect("there are peers");

        let mut log = Self { events: Vec::new(), peers, local_peer };
        log.push(json!({
            "event": "session", "version": 1, "peer": local_peer.to_base58(), "protocol": "/course/1.0.0", "k": 4, "alpha": 3,
            "mode": "server",
        }));
        log.push(json!({
            "event": "query_started", "kind": kind, "key": {"text": LOOKUP_KEY}, "cause": "command", "n": 1,
        }));
        log.last_event()["known"] = json!(log.peer_ids(known_peers));
        log
    }

    fn peer_id(&self, rank: usize) -> String {
        self.peers[rank].to_base58()
    }

    fn peer_ids(&self, ranks: &[usize]) -> Vec<String> {
        ranks.iter().map(|rank| self.peer_id(*rank)).collect()
    }

    fn last_event(&mut self) -> &mut Value {
        self.events.last_mut().expect("the log is never empty")
    }

    fn push(&mut self, mut event: Value) {
        event["t"] = json!(self.events.len());
        if event["event"] != "session" {
            event["query"] = json!(1);
        }
        self.events.push(event);
    }

    fn push_rpc(&mut self, kind: &str, phase: &str, rank: usize) {
        let peer = self.peer_id(rank);
        self.push(json!({"event": "rpc", "direction": "out", "kind": kind, "phase": phase, "peer": peer}));
    }

    fn requests(mut self, ranks: &[usize]) -> Self {
        for rank in ranks {
            self.push_rpc("FIND_NODE", "asked", *rank);
        }
        self
    }

    fn response(mut self, rank: usize, closer_peers: &[usize]) -> Self {
        self.push_rpc("FIND_NODE", "answered", rank);
        self.last_event()["closer"] = json!(self.peer_ids(closer_peers));
        self
    }

    /// Adds a response without closer peers from each of the given peers.
    fn empty_responses(self, ranks: &[usize]) -> Self {
        ranks.iter().fold(self, |log, rank| log.response(*rank, &[]))
    }

    fn timeout(mut self, rank: usize) -> Self {
        self.push_rpc("FIND_NODE", "failed", rank);
        self.last_event()["reason"] = json!("timed out");
        self
    }

    fn store_at(mut self, ranks: &[usize]) -> Self {
        for rank in ranks {
            self.push_rpc("PUT_VALUE", "asked", *rank);
            self.push_rpc("PUT_VALUE", "answered", *rank);
        }
        self
    }

    /// Finishes the lookup, and returns the log as JSON Lines.
    fn finish(mut self) -> String {
        self.push(json!({"event": "query_finished", "asked": 0, "answered": 0, "failed": 0}));
        self.unfinished() + "\n"
    }

    /// Returns the events so far as JSON Lines, without a final newline.
    fn unfinished(&self) -> String {
        self.events.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")
    }

    /// Finishes the lookup, and checks it against the given rules.
    fn violations(self, rules: RuleSet) -> Vec<Violation> {
        let report = check_logs_with(&[&self.finish()], |config| {
            config.rules = Some(rules);
            config.json = true;
        });

        let mut violations = Vec::new();
        for line in report.output.lines() {
            let event: Value = serde_json::from_str(line).expect("the output should be JSON Lines");
            if event["event"] == "broken_rule" {
                let rule = event["rule"].as_str().expect("`rule` should be a string");
                let line_number = event["line"].as_u64().expect("`line` should be a number");
                violations.push(Violation::new(rule, line_number));
            }
        }
        assert_eq!(report.outcome == Outcome::Passed, violations.is_empty(), "{}", report.output);
        violations
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Violation {
    rule: String,
    line_number: u64,
}

impl Violation {
    fn new(rule: &str, line_number: u64) -> Self {
        Self { rule: rule.to_owned(), line_number }
    }
}

struct CheckResult {
    outcome: Outcome,
    /// The printed text, with the temporary directory removed from file names.
    output: String,
}

fn default_config(files: Vec<PathBuf>) -> Config {
    Config { files, rules: None, k: None, alpha: None, disjoint_paths: false, json: false, quiet: false }
}

fn check_logs(logs: &[&str]) -> CheckResult {
    check_logs_with(logs, |_| {})
}

/// Writes the logs to `0.jsonl`, `1.jsonl` and so on, and checks those files.
fn check_logs_with(logs: &[&str], configure: impl FnOnce(&mut Config)) -> CheckResult {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let mut files = Vec::new();
    for (index, log) in logs.iter().enumerate() {
        let path = dir.path().join(format!("{index}.jsonl"));
        fs::write(&path, log).expect("failed to write the log");
        files.push(path);
    }

    let mut config = default_config(files);
    configure(&mut config);
    let mut output = Vec::new();
    let outcome = check::run(&config, &mut output, print_captured).expect("writing to a Vec cannot fail");

    let output = String::from_utf8(output).expect("the output should be UTF-8");
    let dir_prefix = format!("{}{MAIN_SEPARATOR}", dir.path().display());
    CheckResult { outcome, output: output.replace(&dir_prefix, "") }
}

/// Returns a put that follows all rules. It starts from peers 5, 6 and 7, which refer it to the closest peers.
fn correct_put() -> LookupLog {
    LookupLog::new("put", &[5, 6, 7])
        .requests(&[5, 6, 7])
        .response(5, &[2, 3, 5])
        .requests(&[2])
        .response(6, &[4, 3])
        .response(2, &[0, 1])
        .requests(&[0, 1])
        .response(0, &[1, 2])
        .timeout(7)
        .requests(&[3])
        .empty_responses(&[1, 3])
        .store_at(&[0, 1, 2, 3])
}

fn closest_lookup(known_peers: &[usize]) -> LookupLog {
    LookupLog::new("closest", known_peers)
}

/// Returns a lookup that violates the rules by querying the farthest known peer first.
fn farthest_first_lookup() -> LookupLog {
    closest_lookup(&[0, 1, 2, 3]).requests(&[3]).empty_responses(&[3])
}

#[test]
fn correct_lookup_violates_no_rule() {
    for rules in [RuleSet::Paper, RuleSet::Simple, RuleSet::Libp2p] {
        assert_eq!(correct_put().violations(rules), []);
    }

    let result = check_logs(&[&correct_put().finish()]);
    let expected =
        "put moby-dick   follows the rules\nthe lookup follows the rules · rules: libp2p (k = 4, alpha = 3)\n";
    assert_eq!(result.output, expected);
    assert_eq!(result.outcome, Outcome::Passed);
}

#[test]
fn summary_says_that_a_widened_lookup_was_judged_only_in_part() {
    let mut log = closest_lookup(&[0, 1, 2, 3]).requests(&[0, 1, 2]);
    log.push(json!({"event": "lookup_widened"}));
    let result = check_logs(&[&log.requests(&[3]).empty_responses(&[0, 1, 2, 3]).finish()]);
    assert_contains(&result.output, "\n1 lookup follows the rules · 1 judged only in part · ");
    assert_eq!(result.outcome, Outcome::Passed);
}

#[test]
fn lookup_may_leave_behind_only_the_peers_that_were_slow() {
    let lookup_with_slow_peers = |slow_ranks: &[usize]| {
        let mut log = closest_lookup(&[0, 1, 2]).requests(&[0, 1, 2]).empty_responses(&[2]);
        for rank in slow_ranks {
            log.push(json!({"event": "request_slow", "peer": log.peer_id(*rank)}));
        }
        log.push(json!({"event": "peers_left_behind", "peers": log.peer_ids(slow_ranks)}));
        log
    };

    for rules in [RuleSet::Paper, RuleSet::Libp2p] {
        assert_eq!(lookup_with_slow_peers(&[0, 1]).violations(rules), []);
        assert_eq!(lookup_with_slow_peers(&[0]).violations(rules), [Violation::new("ended_early", 9)]);
    }
}

#[test]
fn bootstrap_may_end_a_bucket_refresh_early_but_not_its_first_lookup() {
    let bootstrap = |responders: &[usize]| {
        let mut log = LookupLog::new("bootstrap", &[0, 1]).requests(&[0, 1]).empty_responses(responders);
        for bucket_key in ["first", "second"] {
            log = log.requests(&[0]);
            log.last_event()["key"] = json!({"text": bucket_key});
        }
        log
    };
    let rules = |violations: Vec<Violation>| violations.into_iter().map(|found| found.rule).collect::<Vec<_>>();

    assert_eq!(bootstrap(&[0, 1]).violations(RuleSet::Libp2p), []);
    assert_eq!(rules(bootstrap(&[0]).violations(RuleSet::Libp2p)), ["ended_early"]);
    assert_eq!(rules(bootstrap(&[0, 1]).violations(RuleSet::Paper)), ["ended_early"; 2]);
}

#[test]
fn lookup_that_starts_during_an_eviction_may_use_either_peer() {
    let evict_1_for_0 = |mut log: LookupLog| {
        log.push(json!({
            "event": "routing_changed", "change": "evicted", "peer": log.peer_id(0), "replaced": log.peer_id(1),
            "cpl": 0, "connected": true,
        }));
        log
    };
    let start = |known: &[usize]| evict_1_for_0(closest_lookup(known));
    let query = |log: LookupLog, ranks: &[usize]| log.requests(ranks).empty_responses(ranks);
    let cases: [(&str, LookupLog, &[&str]); 9] = [
        ("uses the newcomer", query(start(&[0, 2, 3]), &[0, 2, 3]), &[]),
        ("uses the evicted peer", query(start(&[0, 2, 3]), &[1, 2, 3]), &[]),
        ("skips another peer", query(start(&[0, 2, 3]), &[1, 3]), &["closer_known", "ended_early"]),
        ("queries an unknown peer", query(start(&[0, 2]), &[0, 2, 5]), &["not_named"]),
        ("exceeds alpha", query(start(&[0, 2, 3, 4]), &[0, 2, 3, 4]), &["too_many"]),
        ("sends no request", start(&[0]), &["ended_early"]),
        ("does not wait for the newcomer", start(&[0]).requests(&[0]), &["ended_early"]),
        ("ignores a referral to the newcomer", start(&[0]).requests(&[1]).response(1, &[0]), &["ended_early"]),
        (
            "starts before the eviction",
            evict_1_for_0(closest_lookup(&[0, 2]).requests(&[2])).empty_responses(&[2]),
            &["closer_known", "ended_early"],
        ),
    ];

    for (name, log, expected) in cases {
        let rules: Vec<String> = log.violations(RuleSet::Libp2p).into_iter().map(|violation| violation.rule).collect();
        assert_eq!(rules, expected, "{name}");
    }
}

#[test]
fn each_violation_is_reported_with_its_line_number() {
    let cases = [
        (
            "queries the farthest peer first",
            farthest_first_lookup().requests(&[0, 1, 2]).empty_responses(&[0, 1, 2]),
            vec![Violation::new("closer_known", 3)],
        ),
        (
            "finishes too early",
            closest_lookup(&[0, 1, 2, 3]).requests(&[0, 1, 2]).empty_responses(&[0, 1, 2]),
            vec![Violation::new("ended_early", 9)],
        ),
        (
            "skips one of the closest peers",
            closest_lookup(&[0, 1, 2, 3, 4])
                .requests(&[0, 1])
                .empty_responses(&[0])
                .requests(&[3])
                .empty_responses(&[1])
                .requests(&[4])
                .empty_responses(&[3, 4]),
            vec![
                Violation::new("closer_known", 6),
                Violation::new("closer_known", 8),
                Violation::new("ended_early", 11),
            ],
        ),
        (
            "sends too many requests at once",
            closest_lookup(&[0, 1, 2, 3]).requests(&[0, 1, 2, 3]).empty_responses(&[0, 1, 2, 3]),
            vec![Violation::new("too_many", 6)],
        ),
        (
            "queries an unknown peer",
            closest_lookup(&[0, 1]).requests(&[0, 1]).empty_responses(&[0]).requests(&[4]).empty_responses(&[1, 4]),
            vec![Violation::new("not_named", 6)],
        ),
        (
            "queries a peer twice",
            closest_lookup(&[0, 1]).requests(&[0, 1]).empty_responses(&[0]).requests(&[0]).empty_responses(&[0, 1]),
            vec![Violation::new("asked_twice", 6)],
        ),
        (
            "finishes too late",
            closest_lookup(&[0, 1, 2, 3, 4])
                .requests(&[0, 1, 2])
                .empty_responses(&[0])
                .requests(&[3])
                .empty_responses(&[1, 2, 3])
                .requests(&[4])
                .empty_responses(&[4]),
            vec![Violation::new("ended_late", 11)],
        ),
        ("stores at a distant peer", correct_put().store_at(&[4]), vec![Violation::new("stored_elsewhere", 25)]),
    ];
    for (description, lookup, expected) in cases {
        assert_eq!(lookup.violations(RuleSet::Simple), expected, "a lookup that {description}");
    }

    // Replace peer 0 with the local peer, so that the second request goes to the node itself.
    let mut lookup = closest_lookup(&[0]).requests(&[0]);
    lookup.peers[0] = lookup.local_peer;
    assert_eq!(lookup.requests(&[0]).violations(RuleSet::Simple)[0], Violation::new("asked_itself", 4));
}

#[test]
fn simultaneous_requests_may_be_logged_in_any_order() {
    let lookup = closest_lookup(&[0, 1, 2]).requests(&[2, 0, 1]).empty_responses(&[0, 1, 2]);

    assert_eq!(lookup.violations(RuleSet::Simple), []);
}

#[test]
fn get_may_finish_at_first_value() {
    let partial_get = || LookupLog::new("get", &[0, 1, 2, 3, 4]).requests(&[0, 1, 2]).empty_responses(&[2]);
    assert_eq!(partial_get().violations(RuleSet::Simple), [Violation::new("ended_early", 7)]);

    let mut successful_get = partial_get();
    let holder = successful_get.peer_id(2);
    successful_get.push(json!({"event": "record_found", "peer": holder, "value": {"text": "whale"}}));
    assert_eq!(successful_get.violations(RuleSet::Simple), []);
}

#[test]
fn listing_initially_known_peers_is_optional() {
    // No response returns the peers 5 and 1, so they must come from the routing table.
    let lookup = closest_lookup(&[])
        .requests(&[4, 3])
        .response(4, &[2])
        .empty_responses(&[3])
        .requests(&[2, 5])
        .empty_responses(&[2, 5])
        .requests(&[1])
        .empty_responses(&[1]);

    for rules in [RuleSet::Paper, RuleSet::Simple, RuleSet::Libp2p] {
        assert_eq!(lookup.clone().violations(rules), [], "{rules:?}");
    }
}

#[test]
fn violation_lists_the_peers_involved() {
    let incorrect_put = LookupLog::new("put", &[0, 1, 2, 3])
        .requests(&[3])
        .empty_responses(&[3])
        .requests(&[0, 1, 2])
        .empty_responses(&[0, 1, 2])
        .store_at(&[0, 1, 2, 3]);

    let local_peer = incorrect_put.local_peer;
    let [first, second, third, queried] = [0, 1, 2, 3].map(|rank| short_id(&incorrect_put.peers[rank]));
    let rules = "rules: libp2p (k = 4, alpha = 3)";
    let expected = format!(
        "0.jsonl   peer {local_peer}\n\
         put moby-dick   1 violation · queried 4 peers, stored on 4\n  \
         line 3   queried {queried} but skipped 3 closer peers: {first}, {second}, {third}\n\
         0.jsonl: 1 of 1 lookup breaks a rule · {rules}\n\
         1.jsonl   peer {local_peer}\n"
    );

    let incorrect_log = incorrect_put.finish();
    let correct_log = correct_put().finish();
    let result = check_logs(&[&incorrect_log, &correct_log]);
    assert_starts_with(&result.output, &expected);
    assert_eq!(result.outcome, Outcome::Failed);

    let quiet = check_logs_with(&[&incorrect_log, &correct_log], |config| config.quiet = true);
    let expected =
        format!("0.jsonl: 1 of 1 lookup breaks a rule · {rules}\n1.jsonl: the lookup follows the rules · {rules}\n");
    assert_eq!(quiet.output, expected);
}

#[test]
fn lookups_that_reuse_a_query_id_are_counted_separately() {
    let log = correct_put().finish();
    // Some implementations log a response after the lookup has finished.
    let late_response = log.lines().nth(5).expect("the log should contain a response");
    // Without its session event, the lookup reuses the query ID within the same session.
    let (_, same_session) = log.split_once('\n').expect("the log should have several lines");

    let result = check_logs(&[&[&log, late_response, "\n", same_session, &log].concat()]);

    assert_eq!(result.outcome, Outcome::Passed, "{}", result.output);
    assert_contains(&result.output, "\nall 3 lookups follow the rules · ");
}

#[test]
fn other_implementations_are_checked_only_with_explicit_rules() {
    let log = farthest_first_lookup().finish().replacen("\"protocol\"", "\"program\":\"js-libp2p\",\"protocol\"", 1);

    let result = check_logs(&[&log]);
    assert_ends_with(&result.output, "\nno lookup was judged\n");
    assert_eq!(result.outcome, Outcome::Passed, "{}", result.output);

    let result = check_logs_with(&[&log], |config| config.rules = Some(RuleSet::Simple));
    assert_eq!(result.outcome, Outcome::Failed);
}

#[test]
fn options_override_k_and_alpha_of_session_event() {
    let log = closest_lookup(&[0, 1, 2, 3]).requests(&[0, 1, 2, 3]).empty_responses(&[0, 1]).finish();
    assert_eq!(check_logs(&[&log]).outcome, Outcome::Failed);

    let result = check_logs_with(&[&log], |config| {
        config.k = Some(2);
        config.alpha = Some(4);
    });
    assert_eq!(result.outcome, Outcome::Passed);
}

/// This simulates a course whose nodes are named node0 to node7 and have 160-bit positions.
#[test]
fn peers_may_have_custom_names_and_positions() {
    const FIRST_BYTES: [u8; 8] = [0x80, 0x01, 0x02, 0x04, 0x08, 0x10, 0x20, 0x40];
    const SESSION: &str = r#"{"t":0,"event":"session","version":1,"peer":"node0","position":"POSITION","protocol":"/course","k":3,"alpha":2,"mode":"server"}"#;
    const QUERY_STARTED: &str = r#"{"t":1,"event":"query_started","query":1,"kind":"closest","key":{"text":"whale"},"position":"00","cause":"command","n":1,"known":["node7","node6","node5","node4"]}"#;
    const QUERY_FINISHED: &str = r#"{"t":2,"event":"query_finished","query":1,"asked":4,"answered":4,"failed":0}"#;

    let position = |node: usize| format!("{:02x}{}", FIRST_BYTES[node], "5a".repeat(19));
    let mut header = vec![SESSION.replace("POSITION", &position(0))];
    for node in 1..8 {
        header.push(format!(r#"{{"t":0,"event":"position","peer":"node{node}","position":"{}"}}"#, position(node)));
    }
    header.push(QUERY_STARTED.to_owned());
    let build_log = |rpcs: &[String]| format!("{}\n{}\n{QUERY_FINISHED}\n", header.join("\n"), rpcs.join("\n"));

    let rpc = |phase: &str, node: usize, extra_fields: &str| {
        format!(
            r#"{{"t":1,"event":"rpc","direction":"out","kind":"FIND_NODE","phase":"{phase}","peer":"node{node}","query":1{extra_fields}}}"#
        )
    };
    let request = |node| rpc("asked", node, "");
    let response =
        |node, closer_peers: &[&str]| rpc("answered", node, &format!(r#","closer":{}"#, json!(closer_peers)));

    let correct_log = build_log(&[
        request(4),
        response(4, &["node1", "node2", "node3", "node0"]),
        request(1),
        request(2),
        response(1, &[]),
        request(3),
        response(2, &[]),
        response(3, &[]),
    ]);
    let result = check_logs(&[&correct_log]);
    assert_eq!(result.outcome, Outcome::Passed);
    let expected =
        "closest whale   follows the rules\nthe lookup follows the rules · rules: paper (k = 3, alpha = 2)\n";
    assert_eq!(result.output, expected);

    let incorrect_log = build_log(&[request(7), response(7, &[])]);
    let expected = "closest whale   2 violations · queried 1 peer\n  \
                    line 10   queried node7 but skipped 3 closer peers: node4, node5, node6\n  \
                    line 12   ended before the closest peers had responded: never queried node4, node5, node6\n\
                    1 of 1 lookup breaks a rule · rules: simple (k = 3, alpha = 2)\n";
    let result = check_logs_with(&[&incorrect_log], |config| config.rules = Some(RuleSet::Simple));
    assert_eq!(result.output, expected, "the positions in the log should be used");
}

#[test]
fn unfinished_lookup_is_skipped_unless_it_violates_a_rule() {
    let result = check_logs(&[&closest_lookup(&[]).unfinished()]);
    assert_eq!(result.output, "closest moby-dick   not judged: it never finished\nno lookup was judged\n");
    assert_eq!(result.outcome, Outcome::NotChecked);

    let result = check_logs(&[&farthest_first_lookup().requests(&[0]).unfinished()]);
    assert_eq!(result.outcome, Outcome::Failed);
}

#[test]
fn closed_output_does_not_change_the_outcome() {
    struct ClosedPipe;

    impl Write for ClosedPipe {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("hand-in.jsonl");
    fs::write(&path, correct_put().finish() + &farthest_first_lookup().finish()).expect("failed to write the log");

    let outcome = check::run(&default_config(vec![path]), ClosedPipe, print_captured)
        .expect("a closed pipe should not be an error");

    assert_eq!(outcome, Outcome::Failed);
}

/// Runs `kadscope check FILE` as a child process, with the given standard input.
fn run_check_command(file: &str, stdin: &[u8]) -> Output {
    let mut child = kadscope()
        .args(["check", file])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("failed to start kadscope");
    child.stdin.take().expect("stdin is piped").write_all(stdin).expect("failed to write to stdin");
    collect_output(child)
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).expect("writing to a Vec cannot fail");
    encoder.finish().expect("writing to a Vec cannot fail")
}

#[test]
fn exit_code_reports_the_outcome() {
    let output = run_check_command("-", &gzip(&correct_put().finish()));
    assert_eq!(output.status.code(), Some(0), "{}", stdout_text(&output));
    assert_eq!(stderr_text(&output), "");

    let log_with_banner = format!("Listening on port 8001\n{}", farthest_first_lookup().finish());
    let output = run_check_command("-", log_with_banner.as_bytes());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_contains(&stderr_text(&output), "line 1: ");

    let session_only = correct_put().events[0].to_string();
    let output = run_check_command("-", session_only.as_bytes());
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(stdout_text(&output), "");
    assert_eq!(stderr_text(&output), "kadscope: standard input: no lookups found\n");

    let output = run_check_command("no-such-file.jsonl", b"");
    assert_eq!(output.status.code(), Some(2));
    assert_contains(&stderr_text(&output), &file_not_found_message());
}
