//! Tests of which provider gives way when a key has k of them.

use std::collections::BTreeSet;

use kadscope_engine::{
    command::ModeChoice,
    dht::{NodeEvent, PeerId},
    event::Event,
};

use crate::common::NodeHarness;

/// Starts a node that provides `film`, and waits until `holder` has stored or refused its record.
async fn start_provider(holder: &mut NodeHarness, mode: ModeChoice) -> NodeHarness {
    let mut provider = NodeHarness::join(&[holder], |config| config.mode = mode).await;
    provider.run_ok("provide film").await;
    let id = provider.state.session.peer;
    let is_decided = |event: &Event| match event {
        Event::Node(NodeEvent::ProviderAdded(record)) => record.peer == id,
        Event::Node(NodeEvent::ProviderRefused { from, .. }) => *from == id,
        _ => false,
    };
    holder.wait_for_event(is_decided).await;
    provider
}

async fn stop_provider(holder: &mut NodeHarness, provider: NodeHarness) -> PeerId {
    let id = provider.state.session.peer;
    provider.stop().await;
    holder
        .wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Disconnected { peer, .. }) if *peer == id))
        .await;
    id
}

fn stored_providers(holder: &NodeHarness) -> BTreeSet<PeerId> {
    holder.state.records.iter().filter_map(|(_, record)| record.identity.provider()).collect()
}

#[tokio::test]
async fn provider_that_has_left_gives_way_first_and_then_the_last_unconnected_one() {
    let mut holder = NodeHarness::start_isolated(|config| config.k = 3).await;
    holder.run("provide film").await;
    let mut stopped = Vec::new();
    // Only a server says goodbye.
    for mode in [ModeChoice::Client, ModeChoice::Server, ModeChoice::Client] {
        let provider = Box::pin(start_provider(&mut holder, mode)).await;
        stopped.push(stop_provider(&mut holder, provider).await);
    }

    let mut expected: BTreeSet<PeerId> = stopped.iter().copied().chain([holder.state.session.peer]).collect();
    let mut running = Vec::new();
    for replaced in [stopped[1], stopped[2], stopped[0]] {
        let provider = Box::pin(start_provider(&mut holder, ModeChoice::Client)).await;
        expected.remove(&replaced);
        expected.insert(provider.state.session.peer);
        assert_eq!(stored_providers(&holder), expected);
        running.push(provider);
    }
}

#[tokio::test]
async fn public_network_keeps_its_first_providers() {
    let mut holder = NodeHarness::start_isolated(|config| {
        config.k = 1;
        config.is_public = true;
    })
    .await;
    let first = Box::pin(start_provider(&mut holder, ModeChoice::Client)).await;
    let first = stop_provider(&mut holder, first).await;
    Box::pin(start_provider(&mut holder, ModeChoice::Client)).await;
    assert_eq!(stored_providers(&holder), BTreeSet::from([first]));
}
