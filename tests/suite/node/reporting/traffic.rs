//! The bytes that real nodes count.

use kadscope_engine::{
    event::{Event, TRAFFIC_INTERVAL, Traffic},
    state::State,
};

use crate::common::{NodeHarness, wait::Deadline};

fn totals(state: &State) -> Traffic {
    state.traffic.map_or_default(|report| report.totals)
}

/// Waits until each node has received what the other has sent, within 1%, and `sender` has sent `min_bytes`.
async fn wait_for_matching_totals(sender: &mut NodeHarness, receiver: &mut NodeHarness, min_bytes: u64) {
    let is_close = |sent: u64, received: u64| sent.abs_diff(received) * 100 <= sent;
    let deadline = Deadline::start();
    loop {
        sender.process_events_for(TRAFFIC_INTERVAL / 50).await;
        receiver.process_events_for(TRAFFIC_INTERVAL / 50).await;
        let [ours, theirs] = [totals(&sender.state), totals(&receiver.state)];
        if ours.bytes_out > min_bytes
            && is_close(ours.bytes_out, theirs.bytes_in)
            && is_close(theirs.bytes_out, ours.bytes_in)
        {
            return;
        }
        deadline.check(|| format!("the sender has {ours:?}, and the receiver {theirs:?}"));
    }
}

async fn assert_values_are_counted(listen: &str) {
    let mut receiver = NodeHarness::start_listening(listen).await;
    let mut sender = NodeHarness::start_listening(listen).await;
    sender.dial(&receiver).await;
    for number in 0..100 {
        sender.run_ok(&format!("put key{number} {}", "x".repeat(10_000))).await;
    }
    wait_for_matching_totals(&mut sender, &mut receiver, 1_000_000).await;
}

#[tokio::test]
async fn both_sides_count_the_same_bytes_over_tcp() {
    Box::pin(assert_values_are_counted("/ip4/127.0.0.1/tcp/0")).await;
}

#[tokio::test]
async fn both_sides_count_the_same_bytes_over_quic() {
    Box::pin(assert_values_are_counted("/ip4/127.0.0.1/udp/0/quic-v1")).await;
}

#[tokio::test]
async fn bytes_of_the_separate_client_count() {
    let mut server = NodeHarness::start_listening("/ip4/127.0.0.1/tcp/0").await;
    server.run_err(&format!("put big {}", "x".repeat(10_000))).await;
    let mut asker = NodeHarness::start_listening("/ip4/127.0.0.1/tcp/0").await;
    asker.run_ok(&format!("ask {} big", server.address())).await;

    asker.wait_for_state(|state| totals(state).bytes_in > 10_000).await;
    assert_eq!(asker.state.peers.connected_count(), 0, "the node itself has no connection");
    assert!(!asker.events.contains(&Event::Traffic(Traffic::default())));
}
