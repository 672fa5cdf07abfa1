//! Measures how many of the peers that a `put` or `provide` reports as successful really hold the record.
//!
//! Each run stores 50 values and 50 provider records in a settled network with 150 ms of latency. In some runs, the
//! connections close between the lookup and the store requests.
//!
//! `cargo bench --bench stores` uses 200 and 1,000 nodes. Pass other sizes as arguments:
//! `cargo bench --bench stores -- 500`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite"]
mod suite {
    pub(crate) mod common;
}

use std::{env, time::Duration};

use kadscope_engine::{
    demo,
    dht::{Kind, NodeEvent},
    event::{Event, RecordKind},
    node::{Config, Policy},
    state::Query,
};
use libp2p::identity::Keypair;
use suite::common::NodeHarness;

/// The number of values, and of provider records, that each run stores.
const RECORD_COUNT: usize = 50;
const ONE_WAY_LATENCY: Duration = Duration::from_millis(150);
/// The delay before each step. It is longer than the default idle timeout.
const STEP_DELAY: Duration = Duration::from_secs(15);
/// An idle timeout so short that a connection often closes before it is used again.
const SHORT_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait for the last requests to arrive.
const SETTLE_TIME: Duration = Duration::from_secs(3);

#[tokio::main]
async fn main() {
    let mut sizes: Vec<usize> = env::args().skip(1).filter_map(|argument| argument.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![200, 1_000];
    }

    println!(
        "{:>6}  {:>6}  {:>12}  {:>8}  {:>16}  {:>16}",
        "nodes", "idle", "before steps", "", "of those asked", "are held"
    );
    for node_count in sizes {
        for (idle, step_delay) in [
            (Policy::DEMO.idle_timeout, None),
            (Policy::DEMO.idle_timeout, Some(STEP_DELAY)),
            (SHORT_IDLE_TIMEOUT, None),
        ] {
            measure(node_count, idle, step_delay).await;
        }
    }
}

async fn measure(node_count: usize, idle: Duration, step_delay: Option<Duration>) {
    let mut config = demo::Config::new(node_count, 7, Config::new(Keypair::generate_ed25519()));
    config.latency = ONE_WAY_LATENCY;
    config.node.policy.idle_timeout = idle;
    let mut network = NodeHarness::start_demo_with_config(config).await;

    match step_delay {
        None => store_sequentially(&mut network).await,
        Some(step_delay) => store_with_stepping(&mut network, step_delay).await,
    }
    network.process_events_for(SETTLE_TIME).await;

    for (kind, holding) in [(Kind::Put, RecordKind::Value), (Kind::Provide, RecordKind::Provider)] {
        let mut attempted = 0;
        let mut reported = 0;
        let mut held = 0;
        for query in network.state.queries.iter().filter(|query| query.kind == kind) {
            attempted += query.store_requests as usize;
            reported += query.acknowledgment_count();
            held += count_actual_holders(&network, query, holding);
        }

        let step_delay = step_delay.map_or_else(|| "-".to_owned(), |step_delay| format!("{} s", step_delay.as_secs()));
        let command = kind.word();
        let idle_secs = idle.as_secs();
        println!(
            "{node_count:>6}  {idle_secs:>4} s  {step_delay:>12}  {command:>8}  \
             {reported:>7} of {attempted:>5}  {held:>7} of {reported:>5}"
        );
    }
}

/// Returns how many of the peers that the query reports as successful really hold the record.
fn count_actual_holders(network: &NodeHarness, query: &Query, holding: RecordKind) -> usize {
    let demo = network.demo.borrow();
    let holders: Vec<_> = demo.holders(holding, &query.key).map(|node_index| demo.nodes[node_index].peer).collect();
    query.acknowledgers().filter(|peer| holders.contains(peer)).count()
}

async fn store_sequentially(network: &mut NodeHarness) {
    for index in 0..RECORD_COUNT {
        network.run(&format!("put value{index} x")).await;
        network.run(&format!("provide talk{index}")).await;
    }
}

/// Starts all queries on a paused node, and steps through them with a delay that lets their connections close.
async fn store_with_stepping(network: &mut NodeHarness, step_delay: Duration) {
    network.run("pause").await;
    for index in 0..RECORD_COUNT {
        for line in [format!("put value{index} x"), format!("provide talk{index}")] {
            network.submit(&line).await;
            network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { .. }))).await;
        }
    }

    loop {
        network.process_events_for(step_delay).await;
        if network.state.queries.iter().all(|query| query.finished.is_some()) {
            return;
        }
        network.submit("step").await;
        network.wait_for_event(|event| matches!(event, Event::Stepped { .. })).await;
    }
}
