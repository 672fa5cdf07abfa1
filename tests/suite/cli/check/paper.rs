//! Tests of the `paper` and `simple` rules, each with one handwritten lookup.

use kadscope::check::Outcome;
use kadscope_engine::{
    dht::{Key, PeerId, Position, short_id},
    state::queries::lookup::RuleSet,
};
use serde_json::json;

use super::{
    CheckResult, LOOKUP_KEY, LookupLog, Violation, check_logs, check_logs_with, closest_lookup,
    input::edited_example,
    manual::{example_log, example_with_missing_copy, without_lines},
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

    /// Finishes the query with a timeout, and checks it against the paper's rules.
    fn check_after_timeout(mut self) -> CheckResult {
        self.push(json!({"event": "query_finished", "asked": 0, "answered": 0, "failed": 0, "timed_out": true}));
        check_logs_with(&[&self.unfinished()], |config| config.rules = Some(RuleSet::Paper))
    }

    fn with_disjoint_paths(mut self) -> Self {
        self.events[0]["disjoint_paths"] = json!(true);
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

    // If no response returns a peer, the lookup has to use those that it knows.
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
    LookupLog::new("get", &[]).value_found_at(None).assert_codes(&[]);
}

#[test]
fn node_that_never_sends_a_request_does_not_pass() {
    let get = || LookupLog::new("get", &[]);
    let put = || LookupLog::new("put", &[]);
    for lookup in [closest_lookup(&[]), put(), put().value_found_at(None), get(), get().value_found_at(Some(0))] {
        let log = lookup.finish();
        for log in [log.replace(r#""known":[],"#, ""), log] {
            for rules in GENERIC_RULES {
                let result = check_logs_with(&[&log], |config| config.rules = Some(rules));
                assert_contains(&result.output, "not judged: it sent no request\n");
                assert_contains(&result.output, "no lookup was judged (1 sent no request)\n");
                assert_eq!(result.outcome, Outcome::NotChecked);
            }
        }
    }

    assert_eq!(closest_lookup(&[0, 1]).check_after_timeout().outcome, Outcome::NotChecked);
    assert_eq!(closest_lookup(&[]).violations(RuleSet::Libp2p), [], "libp2p-kad lists its initial peers exactly");
}

#[test]
fn paper_allows_republishing_without_a_lookup() {
    for kind in ["republish", "replicate"] {
        let query = || LookupLog::new(kind, &[0, 1, 2, 3]);

        assert_eq!(query().store_at(&[0, 1, 2, 3]).violations(RuleSet::Paper), []);
        assert_eq!(query().store_at(&[0, 1, 2, 7]).codes(RuleSet::Paper), ["stored_elsewhere", "too_few_copies"]);
        assert_eq!(query().codes(RuleSet::Paper), ["ended_early"]);
        // A lookup that has begun must be completed.
        assert_eq!(query().exchanges(&[0]).store_at(&[0]).codes(RuleSet::Paper), ["ended_early"]);
        assert_eq!(query().store_at(&[0, 1, 2, 3]).codes(RuleSet::Simple)[0], "ended_early");
    }
    assert_eq!(LookupLog::new("put", &[0, 1, 2, 3]).store_at(&[0, 1, 2, 3]).codes(RuleSet::Paper)[0], "ended_early");
}

#[test]
fn lookup_without_initial_peers_must_send_a_request_if_the_node_knows_peers() {
    const NO_REQUEST: &str = "ended without sending a request";

    let unlisted = edited_example(&[("\"known\":[\"node3\",\"node1\"],", "")]);
    let result = check_logs(&[&without_lines(&unlisted, &["\"rpc\",\"query\":3"])]);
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

#[test]
fn initial_peers_are_optional_in_a_network_with_fewer_than_k_nodes() {
    let first_round = closest_lookup(&[0, 1, 2, 3, 4]).with_k(20).requests(&[0, 1, 2]);
    let lookup = first_round.response(0, &[1, 2, 4]).response(1, &[0, 2]).response(2, &[0, 1]);

    assert_eq!(lookup.clone().exchanges(&[4]).violations(RuleSet::Paper), []);
    assert_eq!(lookup.codes(RuleSet::Paper), ["ended_early"], "a response has returned peer 4");
}

#[test]
fn declared_positions_do_not_show_that_the_node_knows_peers() {
    for known in ["", r#""known":null,"#, r#""known":[],"#] {
        let log = edited_example(&[(r#""known":["node3","node4"],"#, known)]);

        let result = check_logs(&[&without_lines(&log, &[r#""rpc","query":1"#])]);

        assert_contains(&result.output, "2 lookups follow the rules · 1 not judged (1 sent no request)");
        assert_eq!(result.outcome, Outcome::Passed);
    }
}

#[test]
fn paper_is_the_default_for_custom_names_even_with_disjoint_paths() {
    let log = example_with_missing_copy().replace(r#""bits":8"#, r#""bits":8,"disjoint_paths":true"#);

    let result = check_logs(&[&log]);

    assert_contains(&result.output, "1 of 3 lookups breaks a rule · rules: paper (k = 2, alpha = 2)");
}

#[test]
fn put_with_disjoint_paths_must_send_k_copies() {
    let put = || converged("put").with_disjoint_paths();
    assert_eq!(put().store_at(&[0, 1, 2, 3]).violations(RuleSet::Libp2p), []);
    assert_eq!(put().store_at(&[0]).codes(RuleSet::Libp2p), ["too_few_copies"]);

    // Each event takes a second, so the path of peer 0 has given up by the time it responds.
    let slow = LookupLog::new("put", &[0, 1, 2, 3, 4, 5]).with_disjoint_paths().with_k(20).requests(&[0]);
    let slow = slow.exchanges(&[1, 2, 3, 4, 5]).response(0, &[]).store_at(&[1, 2, 3, 4, 5]);
    assert_eq!(slow.violations(RuleSet::Libp2p), []);
}

#[test]
fn timeout_excuses_missing_copies_only_if_the_put_was_waiting() {
    for recipients in [&[][..], &[0]] {
        let result = converged("put").store_at(recipients).check_after_timeout();
        assert_contains(&result.output, &format!("sent the record to {} of the 4 peers", recipients.len()));
    }

    let searching = || LookupLog::new("put", &[0, 1, 2, 3]).exchanges(&[0, 1, 2]).requests(&[3]);
    let mut storing = converged("put");
    storing.push_rpc("PUT_VALUE", "asked", 0);
    for put in [searching(), searching().timeout(3), storing] {
        let result = put.check_after_timeout();
        assert_eq!(result.outcome, Outcome::Passed, "{}", result.output);
    }
}

#[test]
fn only_libp2p_may_stop_at_the_peer_that_it_looks_for() {
    // The key of the third lookup is the position of node1.
    let log = edited_example(&[(r#""key":"node0","position":"c4""#, r#""key":"node1","position":"12""#)]);
    let log = without_lines(&log, &[r#""query":3,"direction":"out","kind":"FIND_NODE","phase":"answered""#]);
    let check = |rules| check_logs_with(&[&log], |config| config.rules = Some(rules)).output;

    assert_contains(&check(RuleSet::Libp2p), "closest node1   follows the rules");
    for rules in GENERIC_RULES {
        assert_contains(&check(rules), "ended before the closest peers had responded: did not wait for node1");
    }
}

/// Every request skips closer peers and may begin a round, which is the most expensive kind of lookup to judge.
#[test]
fn round_of_hundreds_of_requests_is_judged() {
    const PEER_COUNT: usize = 400;
    let target = Key::new(LOOKUP_KEY).position();
    let farthest_first: Vec<usize> = (0..PEER_COUNT).rev().collect();

    let mut lookup = closest_lookup(&[]);
    lookup.peers = (0..PEER_COUNT).map(|_| PeerId::random()).collect();
    lookup.peers.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&target));
    lookup.events[0]["alpha"] = json!(1_000);
    lookup.last_event()["known"] = json!(lookup.peer_ids(&farthest_first));
    let without_closest = lookup.exchanges(&farthest_first[..PEER_COUNT - 1]);

    assert_eq!(without_closest.clone().exchanges(&[0]).violations(RuleSet::Simple), []);
    assert_eq!(without_closest.violations(RuleSet::Simple)[0], Violation::new("closer_known", 3));
}
