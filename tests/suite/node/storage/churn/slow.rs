//! A short soak test under churn. `cargo bench --bench churn` runs a longer one.

use std::time::Duration;

use crate::common::churn::{ChurnConfig, run_churn_test};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn acknowledged_values_are_found_despite_churn() {
    let config = ChurnConfig {
        node_count: 100,
        churn_per_minute: 120,
        loss_percent: 2,
        latency: Duration::from_millis(10),
        duration: Duration::from_secs(25),
    };

    let report = run_churn_test(config).await;

    report.assert_passed();
}
