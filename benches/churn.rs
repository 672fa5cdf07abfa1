//! Runs a demo network under adverse conditions for ten minutes.
//!
//! The network has 500 nodes, 5% loss and 100 ms of latency. Every minute, 60 nodes leave and 60 join. Every second, a
//! PUT or a GET starts, and the selected node keeps changing.
//!
//! The benchmark fails if a query runs for more than 90 s, or if an acknowledged value is not found even though one of
//! its holders is among the closest running nodes. It prints the memory use and the number of open connections halfway
//! through and at the end. The targets are 500 MB, and at most 60 kB per additional connection.
//!
//! Run it with `cargo bench --bench churn`, or with `cargo bench --bench churn -- 60` to stop after 60 seconds.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite"]
mod suite {
    pub(crate) mod common;
}

use std::{env, time::Duration};

use suite::common::churn::{ChurnConfig, ResourceUsage, run_churn_test};

const DEFAULT_DURATION_SECS: u64 = 600;

// The run is divided into 20 intervals. The last interval of each half is used to measure growth.
const MIDDLE_INTERVAL: usize = 9;
const LAST_INTERVAL: usize = 19;

#[tokio::main]
async fn main() {
    let seconds = env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(DEFAULT_DURATION_SECS);
    let conditions = ChurnConfig {
        node_count: 500,
        churn_per_minute: 60,
        loss_percent: 5,
        latency: Duration::from_millis(100),
        duration: Duration::from_secs(seconds),
    };
    let report = run_churn_test(conditions).await;

    println!("in {seconds} s: {} values stored, {} lookups of them found", report.values_stored, report.values_found);
    for (cause, count) in &report.explained_misses {
        println!("    {count:>4} not found: {cause}");
    }
    println!("    {:>4} queries ended while another node was looked at", report.unobserved_queries);
    println!("longest query {:.1} s", report.longest_query.as_secs_f64());
    print_memory_use(&report.resource_usage);

    report.assert_passed();
}

fn print_memory_use(samples: &[ResourceUsage]) {
    let format_series = |metric: fn(&ResourceUsage) -> usize| {
        let values: Vec<_> = samples.iter().map(|sample| metric(sample).to_string()).collect();
        values.join(" ")
    };
    println!("memory, MB in each twentieth of the time: {}", format_series(|sample| sample.memory_mb));
    println!("ends of connections in the same parts:    {}", format_series(|sample| sample.connection_ends));

    let middle = samples[MIDDLE_INTERVAL];
    let last = samples[LAST_INTERVAL];
    println!("in the middle {} MB at {} ends of connections", middle.memory_mb, middle.connection_ends);
    println!("at the end    {} MB at {} ends of connections", last.memory_mb, last.connection_ends);

    let added_kb = last.memory_mb.saturating_sub(middle.memory_mb) * 1024;
    let added_ends = last.connection_ends.saturating_sub(middle.connection_ends);
    if let Some(kb_per_end) = added_kb.checked_div(added_ends) {
        println!("it grew by {kb_per_end} kB for each end more");
    }
}
