//! A short soak test under churn. `cargo bench --bench churn` runs a longer one.

use std::time::Duration;

use crate::common::churn::{Weather, rain};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn acknowledged_values_are_found_despite_churn() {
    let config = Weather {
        nodes: 100,
        churn: 120,
        loss: 2,
        latency: Duration::from_millis(10),
        length: Duration::from_secs(25),
    };

    let report = rain(config).await;

    report.must_be_clean();
}
