//! Plays sessions on real nodes. After each step, their screens are compared with each other and with the nodes.
//!
//! A step is `NAME: COMMAND`, in which `@bob` stands for an address of bob, or one of these:
//!
//! | Step | Meaning |
//! |---|---|
//! | `join NAME`, `quit NAME`, `crash NAME` | starts or ends a regular node, which keeps its ID if it joins again |
//! | `visit NAME: COMMAND` | starts a node, runs the command and quits, while no time passes on the screens |
//! | `await KEY` | waits until every node holds a value, and its publisher knows that |
//! | `race KEY` | lets all nodes put their names under the key at once |
//! | `expire` | waits until all copies have expired |
//! | `later` | lets eight minutes pass on the screens, so that a viewer depends on the history |

mod changes;
mod checks;
mod claims;
mod evidence;
mod first_steps;
mod join;
mod late;
mod leaves;
mod life;
mod log;
mod network;
mod numbers;
mod peers;
mod present;
mod providers;
mod random;
mod rows;
mod several;
mod small_screen;
mod talk;

use network::{Network, Setup};

/// Plays a whole session, and compares its end with a recording that begins there.
async fn play(setup: Setup, steps: &[impl AsRef<str>]) -> Network {
    let mut network = begin(setup, steps).await;
    late::check(&mut network).await;
    network
}

/// Plays the first steps of a session.
async fn begin(setup: Setup, steps: &[impl AsRef<str>]) -> Network {
    let mut network = Network::start(setup).await;
    for step in steps {
        Box::pin(play_checked(&mut network, step.as_ref())).await;
    }
    network
}

async fn play_checked(network: &mut Network, step: &str) {
    let before = network.truth().await;
    if let Some(outcome) = network.play(step).await {
        claims::check_command(network, &outcome, &before).await;
    }
    Box::pin(checks::check_all(network)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn value_put_while_alone_reaches_newcomers() {
    play(Setup::Regular, &["join alice", "alice: put foo bar", "join bob", "join carol", "await foo"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn overwrites_and_removals() {
    let steps = [
        "join alice",
        "join bob",
        "bob: get foo",
        "alice: put foo one",
        "alice: provide hash:film",
        "bob: copies --providers hash:film",
        "bob: put foo two",
        "bob: remove foo",
        "alice: copies foo",
    ];
    play(Setup::Regular, &steps).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn peers_are_forgotten_and_leave() {
    let steps =
        ["join alice", "join bob", "alice: forget @bob", "alice: dial @bob", "alice: put foo bar", "quit bob", "later"];
    play(Setup::Regular, &steps).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn newcomer_stays_unchecked_when_a_provider_record_expires() {
    let steps = ["join alice", "join bob", "alice: provide foo", "bob: providers foo", "join carol", "later"];
    play(Setup::Expiring, &steps).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn demo_loses_a_holder() {
    let steps = ["demo: put foo one", "demo: kill holders:1", "demo: be holders:1", "demo: put foo two"];
    play(Setup::Demo, &steps).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn demo_with_chosen_ids() {
    play(Setup::DemoWithIds, &["demo: put 1000 one", r#"demo: put "12" text"#, "demo: be 10", "demo: get 8"]).await;
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    #[ignore = "slow"]
    async fn handed_over_copies_expire() {
        let steps = ["join alice", "join bob", "alice: put foo bar", "join carol", "await foo", "crash bob", "expire"];
        play(Setup::Expiring, &steps).await;
    }

    /// `KADSCOPE_TRUTH_SEEDS=0..50` plays more sessions.
    #[test]
    #[ignore = "slow"]
    fn random_sessions() {
        let seeds = std::env::var("KADSCOPE_TRUTH_SEEDS").unwrap_or_else(|_| "0..5".to_owned());
        let (start, end) = seeds.split_once("..").expect("the seeds should be a range");
        for seed in start.parse().expect("a number")..end.parse().expect("a number") {
            crate::common::print_captured(&format!("seed {seed}"));
            let (setup, steps) = random::session(seed);
            tokio::runtime::Runtime::new().expect("failed to start a runtime").block_on(play(setup, &steps));
        }
    }
}
