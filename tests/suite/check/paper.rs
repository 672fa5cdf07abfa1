//! Tests of the `paper` and `simple` rules, each with one handwritten lookup.

use kadscope::check::Outcome;
use kadscope_engine::{dht::short_id, state::lookup::RuleSet};
use serde_json::json;

use super::{
    LookupLog, Violation, check_logs, check_logs_with, closest_lookup,
    input::edited_example,
    manual::{example_log, without_lines},
};
use crate::common::assertions::{assert_contains, assert_not_contains};

const GENERIC_RULES: [RuleSet; 2] = [RuleSet::Paper, RuleSet::Simple];

impl LookupLog {
    fn with_k(mut self, k: usize) -> Self {
        self.events[0]["k"] = json!(k);
        self
    }

    /// Makes the peer with the given rank the node that runs the lookup.
    fn run_by(mut self, rank: usize) -> Self {
        self.events[0]["peer"] = json!(self.peer_id(rank));
        self
    }

    /// Queries the peers one after another. None of them returns a peer.
    fn exchanges(self, ranks: &[usize]) -> Self {
        ranks.iter().fold(self, |log, rank| log.requests(&[*rank]).response(*rank, &[]))
    }

    /// Sends a number of requests to a dead peer.
    fn failed_attempts(self, rank: usize, count: usize) -> Self {
        (0..count).fold(self, |log, _| log.requests(&[rank]).timeout(rank))
    }

    fn value_found_at(mut self, rank: Option<usize>) -> Self {
        let holder = rank.map(|rank| self.peer_id(rank));
        self.push(json!({"event": "record_found", "peer": holder, "value": "whale"}));
        self
    }

    fn codes(self, rules: RuleSet) -> Vec<String> {
        self.violations(rules).into_iter().map(|violation| violation.rule).collect()
    }

    fn report(self) -> String {
        check_logs_with(&[&self.finish()], |config| config.rules = Some(RuleSet::Paper)).output
    }

    #[track_caller]
    fn assert_codes(self, expected: &[&str]) {
        for rules in GENERIC_RULES {
            assert_eq!(self.clone().codes(rules), expected, "{rules:?}");
        }
    }
}

/// Returns a query whose lookup has correctly found the peers 0 to 3.
fn converged(kind: &str) -> LookupLog {
    LookupLog::new(kind, &[0, 1, 2, 3]).exchanges(&[0, 1, 2, 3])
}

#[test]
fn paper_allows_a_final_round_only_after_a_round_without_progress() {
    let final_round = [3, 4, 5, 6, 7];
    let stalled = closest_lookup(&[0, 1, 2])
        .with_k(8)
        .requests(&[0, 1, 2])
        .response(0, &final_round)
        .empty_responses(&[1, 2])
        .requests(&final_round)
        .empty_responses(&final_round);
    assert_eq!(stalled.clone().violations(RuleSet::Paper), []);
    assert_eq!(stalled.codes(RuleSet::Simple), ["too_many", "too_many"]);

    let progressing = closest_lookup(&[5, 6, 7])
        .requests(&[5, 6, 7])
        .response(5, &[0, 1, 2, 3])
        .empty_responses(&[6, 7])
        .requests(&[0, 1, 2, 3])
        .empty_responses(&[0, 1, 2, 3]);
    progressing.assert_codes(&["too_many"]);
}

#[test]
fn paper_allows_a_start_from_any_bucket() {
    let lookup = closest_lookup(&[0, 1, 2, 3])
        .requests(&[7, 8, 9])
        .response(7, &[0, 1, 2, 4])
        .empty_responses(&[8, 9])
        .exchanges(&[0, 1, 2, 4]);

    assert_eq!(lookup.clone().violations(RuleSet::Paper), []);
    assert_eq!(lookup.violations(RuleSet::Simple)[0], Violation::new("closer_known", 3));
}

#[test]
fn paper_does_not_require_more_than_alpha_initial_peers() {
    let first_round = || closest_lookup(&[1, 2, 3, 4]).requests(&[1, 2, 3]);
    let exhausted = first_round().response(1, &[0, 2, 3, 5]).timeout(2).timeout(3).exchanges(&[0, 5]);
    assert_eq!(exhausted.clone().violations(RuleSet::Paper), []);
    assert_eq!(exhausted.codes(RuleSet::Simple), ["closer_known", "ended_early"]);

    // If the responses have too few peers, the lookup has to use those that it knows.
    first_round().empty_responses(&[1, 2, 3]).assert_codes(&["ended_early"]);
}

#[test]
fn round_may_be_sent_one_request_at_a_time() {
    let first_response = || closest_lookup(&[5, 6, 7, 8]).requests(&[5]).response(5, &[0, 1, 2, 3]);

    first_response().exchanges(&[6, 7, 0, 1, 2, 3]).assert_codes(&[]);
    first_response().exchanges(&[7, 6, 2, 0, 1, 3]).assert_codes(&[]);
    // A round has at most α requests, so the fourth must take the response into account.
    let too_long = first_response().exchanges(&[6, 7, 8, 0, 1, 2, 3]);
    assert_eq!(too_long.violations(RuleSet::Simple), [Violation::new("closer_known", 9)]);
}

#[test]
fn round_may_be_completed_after_the_closest_peers_have_responded() {
    let lookup = || closest_lookup(&[0, 1, 2, 3, 4, 5, 6]).exchanges(&[0, 1, 2, 3, 4, 5]);

    lookup().assert_codes(&[]);
    lookup().exchanges(&[6]).assert_codes(&["ended_late"]);
}

#[test]
fn get_may_cache_the_value_that_it_found() {
    let get = || LookupLog::new("get", &[0, 1, 2, 3]).requests(&[0, 1, 2]).response(1, &[]).response(0, &[]);

    get().value_found_at(Some(0)).store_at(&[1]).assert_codes(&[]);
    get().store_at(&[1]).assert_codes(&["ended_early"]);
}

#[test]
fn put_must_reach_all_of_the_closest_peers() {
    for rules in [RuleSet::Paper, RuleSet::Simple, RuleSet::Libp2p] {
        assert_eq!(converged("put").store_at(&[0, 1, 2, 3]).violations(rules), []);
        for recipients in [&[][..], &[0], &[0, 1, 2], &[1, 2, 3]] {
            assert_eq!(converged("put").store_at(recipients).codes(rules), ["too_few_copies"], "{recipients:?}");
        }
    }

    // With fewer than k peers, fewer copies are all that is possible.
    LookupLog::new("put", &[0, 1]).exchanges(&[0]).failed_attempts(1, 1).store_at(&[0]).assert_codes(&[]);
}

#[test]
fn node_may_count_itself_among_the_closest() {
    let put = || LookupLog::new("put", &[0, 2, 3, 4]).run_by(1).exchanges(&[0, 2, 3]);

    put().store_at(&[0, 2, 3]).assert_codes(&[]);
    put().exchanges(&[4]).store_at(&[0, 2, 3, 4]).assert_codes(&[]);
    put().store_at(&[0, 2]).assert_codes(&["too_few_copies"]);
}

#[test]
fn lookup_must_send_a_request_unless_the_value_is_stored_locally() {
    let get = || LookupLog::new("get", &[0, 1]);

    get().assert_codes(&["ended_early"]);
    get().value_found_at(Some(0)).assert_codes(&["ended_early"]);
    get().value_found_at(None).assert_codes(&[]);
    closest_lookup(&[]).assert_codes(&[]);
}

#[test]
fn lookup_without_initial_peers_must_send_a_request_if_the_node_knows_peers() {
    const NO_REQUEST: &str = "ended without sending a request";

    let unlisted = edited_example(&[("\"known\":[\"node3\",\"node4\"],", "")]);
    let result = check_logs(&[&without_lines(&unlisted, &["\"rpc\",\"query\":1"])]);
    assert_contains(&result.output, NO_REQUEST);
    assert_eq!(result.outcome, Outcome::Failed);

    // The peers that responded to the earlier lookups contradict the empty list.
    let idle = without_lines(&example_log(), &["\"rpc\",\"query\":3"]).replace("[\"node3\",\"node1\"]", "[]");
    assert_contains(&check_logs(&[&idle]).output, NO_REQUEST);
}

#[test]
fn dead_peer_that_is_queried_repeatedly_is_named() {
    let lookup = |attempts| closest_lookup(&[0, 1, 2]).exchanges(&[0]).failed_attempts(1, attempts);
    let dead = short_id(&lookup(0).peers[1]);
    let skipped = short_id(&lookup(0).peers[2]);

    lookup(4).exchanges(&[2]).assert_codes(&[]);
    lookup(9).exchanges(&[2]).assert_codes(&["asked_twice"]);
    assert_contains(&lookup(9).report(), &format!("queried {dead} again after it had failed 4 times"));
    assert_contains(
        &lookup(3).report(),
        &format!("kept querying {dead}, which failed 3 times; never queried {skipped}"),
    );

    let report = lookup(1).requests(&[2]).report();
    assert_contains(&report, &format!("did not wait for {skipped}"));
    assert_not_contains(&report, "never queried");
}

#[test]
fn bootstrap_looks_for_k_peers() {
    LookupLog::new("bootstrap", &[0, 1, 2, 3]).exchanges(&[0, 1, 2]).requests(&[3]).response(3, &[4]).assert_codes(&[]);
}
