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

#[path = "../tests/suite/common/mod.rs"]
mod common;

use std::{env, time::Duration};

use common::churn::{Cost, Weather, rain};

const DEFAULT_DURATION_SECS: u64 = 600;

// The run is divided into 20 intervals. The last interval of each half is used to measure growth.
const MIDDLE_INTERVAL: usize = 9;
const LAST_INTERVAL: usize = 19;

#[tokio::main]
async fn main() {
    let seconds = env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(DEFAULT_DURATION_SECS);
    let conditions = Weather {
        nodes: 500,
        churn: 60,
        loss: 5,
        latency: Duration::from_millis(100),
        length: Duration::from_secs(seconds),
    };
    let report = rain(conditions).await;

    println!("in {seconds} s: {} values stored, {} lookups of them found", report.stored, report.found);
    for (cause, count) in &report.causes {
        println!("    {count:>4} not found: {cause}");
    }
    println!("    {:>4} queries ended while another node was looked at", report.unseen);
    println!("longest query {:.1} s", report.longest.as_secs_f64());
    print_memory_use(&report.cost);

    report.must_be_clean();
}

fn print_memory_use(samples: &[Cost]) {
    let format_series = |metric: fn(&Cost) -> usize| {
        let values: Vec<_> = samples.iter().map(|sample| metric(sample).to_string()).collect();
        values.join(" ")
    };
    println!("memory, MB in each twentieth of the time: {}", format_series(|sample| sample.memory));
    println!("ends of connections in the same parts:    {}", format_series(|sample| sample.ends));

    let middle = samples[MIDDLE_INTERVAL];
    let last = samples[LAST_INTERVAL];
    println!("in the middle {} MB at {} ends of connections", middle.memory, middle.ends);
    println!("at the end    {} MB at {} ends of connections", last.memory, last.ends);

    let added_kb = last.memory.saturating_sub(middle.memory) * 1024;
    let added_ends = last.ends.saturating_sub(middle.ends);
    if let Some(kb_per_end) = added_kb.checked_div(added_ends) {
        println!("it grew by {kb_per_end} kB for each end more");
    }
}
