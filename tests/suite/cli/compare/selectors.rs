//! Tests of percentages in node selectors.

use kadscope_engine::{
    command::{Context, NameMatch, parse},
    state::demo::LifecycleState,
};

use crate::common::{NodeHarness, assertions::assert_contains};

fn stopped_count(network: &NodeHarness) -> usize {
    network.demo.borrow().count(LifecycleState::Stopped)
}

#[tokio::test(flavor = "multi_thread")]
async fn percentage_refers_to_the_candidates_and_is_rounded_up() {
    let mut network = NodeHarness::demo(41, |config| config.k = 4).await;
    network.run_ok("put a x").await;

    // There are 40 other nodes, and four of them hold the value.
    for (line, expected) in [
        ("kill far:25%", 9),
        ("kill holders:50%:a", 11),
        ("kill closest:10%", 14),
        ("kill random:1%", 15),
        ("kill random:100%", 40),
        ("restart random:5%", 38),
    ] {
        network.run_ok(line).await;
        assert_eq!(stopped_count(&network), expected, "after `{line}`");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn zero_percent_succeeds_and_changes_nothing() {
    let mut network = NodeHarness::demo(5, |_| {}).await;

    for line in ["kill random:0% holders:0%:a closest:0%:a far:0%:a", "restart random:0%", "partition random:0%"] {
        network.assert_succeeds(line, "nothing changed").await;
    }

    assert_eq!(stopped_count(&network), 0);
    network.assert_fails("heal", "not partitioned").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn percentage_of_no_candidates_is_an_error() {
    let mut network = NodeHarness::demo(5, |_| {}).await;

    network.assert_fails("restart random:50%", "no node is stopped").await;
    network.assert_fails("kill holders:50%:a", "no other node holds a").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn huge_count_is_an_ordinary_shortage() {
    let mut network = NodeHarness::demo(5, |_| {}).await;
    let count = usize::MAX;

    network.assert_fails(&format!("kill random:{count}"), "only 4").await;
    network.assert_fails(&format!("kill holders:{count}:a"), "no other node holds a").await;
}

#[test]
fn invalid_percentages_are_explained() {
    for (line, expected) in [
        ("kill random:101%", "random:101% has an invalid percentage; use a whole number from 0% to 100%"),
        ("kill holders:-5%", "invalid percentage"),
        ("kill closest:2.5%:a", "invalid percentage"),
        ("kill far:%", "invalid percentage"),
        ("kill far:5%%", "invalid percentage"),
        ("kill random:5%:a", "does not take a key; use random:5%"),
        ("kill random:some", "a percentage or half"),
        ("be random:1%", "this command takes one node"),
    ] {
        let error = parse(line, Context::new(&|_| NameMatch::None)).expect_err(line);
        assert_contains(&error.message, expected);
    }
}
