//! Measures the memory use of `kadscope serve` while it handles a million requests, and how far an attached viewer lags
//! behind.
//!
//! Run it with `cargo bench --bench serve`, or with `cargo bench --bench serve -- 10000` for fewer requests.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[cfg(unix)]
#[path = "../../tests/suite"]
mod suite {
    pub(crate) mod common;
}
#[cfg(unix)]
mod unix;

#[cfg(unix)]
#[tokio::main]
async fn main() {
    unix::run().await;
}

#[cfg(not(unix))]
fn main() {
    println!("This benchmark needs `serve --socket`, which is available only on Unix.");
}
