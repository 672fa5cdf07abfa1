//! Tests that records which reached no peer are sent as soon as a peer can store them.

use std::{sync::Arc, time::Duration};

use kadscope_engine::{
    dht::{NodeEvent, Version, hex},
    event::Event,
    node::Policy,
    state::{State, records::RecordCounts},
};
use parking_lot::Mutex;

use crate::common::{NodeHarness, assertions::has_facts, identity::new_identity, key};

const WILL_BE_SENT: &str = "will be sent as soon as a peer can store it";
const IPNS_NAME: &str = "/ipns/12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu";

async fn wait_for_notice(node: &mut NodeHarness, text: &str) {
    node.wait_for_state(|state| state.notices.newest_first().any(|notice| has_facts(&notice.kind.text(), text))).await;
}

fn count_unsent_records(state: &State) -> usize {
    state.records.iter().filter(|(_, record)| state.is_unsent(record)).count()
}

#[tokio::test]
async fn value_and_announcement_are_sent_to_the_first_server() {
    let mut node = NodeHarness::start().await;
    node.assert_fails("put foo old", WILL_BE_SENT).await;
    node.assert_fails("put foo bar", WILL_BE_SENT).await;
    node.assert_fails("provide film", WILL_BE_SENT).await;
    assert_eq!(count_unsent_records(&node.state), 2);

    let mut server = NodeHarness::join(&[&node], |_| {}).await;
    wait_for_notice(&mut node, "put foo: acknowledged by 1 of 1 peer…was queued until").await;
    wait_for_notice(&mut node, "The announcement was queued until").await;
    assert_eq!(count_unsent_records(&node.state), 0);

    server.wait_for_state(|state| state.records.counts() == RecordCounts { values: 1, providers: 1 }).await;
    let stored = server.state.records.find_value(&key("foo")).expect("the server holds the value");
    assert_eq!(stored.value.as_deref(), Some(&b"bar"[..]));
}

#[tokio::test]
async fn remove_and_unprovide_cancel_the_send() {
    let mut node = NodeHarness::start().await;
    node.assert_fails("put canceled 1", WILL_BE_SENT).await;
    node.assert_fails("provide canceled", WILL_BE_SENT).await;
    node.assert_succeeds("remove canceled", "removed").await;
    node.assert_succeeds("unprovide canceled", "no longer announced").await;
    node.assert_fails("put wanted 2", WILL_BE_SENT).await;
    assert_eq!(node.state.unsent_records.len(), 1);

    let mut server = NodeHarness::join(&[&node], |_| {}).await;
    wait_for_notice(&mut node, "put wanted: acknowledged").await;
    server.wait_for_table_size(1).await;
    server.assert_fails("get canceled", "not found").await;
    assert_eq!(server.state.records.counts(), RecordCounts { values: 1, providers: 0 });
}

#[tokio::test]
async fn value_is_sent_after_the_only_known_server_has_stopped() {
    let mut node = NodeHarness::start().await;
    let stopped = NodeHarness::start().await;
    node.dial(&stopped).await;
    node.wait_for_table_size(1).await;
    stopped.stop().await;
    node.wait_for_state(|state| state.peers.connected_count() == 0).await;
    node.assert_fails("put foo bar", WILL_BE_SENT).await;

    let mut server = NodeHarness::join(&[&node], |_| {}).await;
    server.wait_for_state(|state| state.records.find_value(&key("foo")).is_some()).await;
}

#[tokio::test]
async fn more_records_than_parallel_retries_all_arrive() {
    let mut node = NodeHarness::start().await;
    for index in 0..25 {
        node.assert_fails(&format!("put key{index} value"), WILL_BE_SENT).await;
    }
    let mut server = NodeHarness::join(&[&node], |_| {}).await;
    server.wait_for_state(|state| state.records.len() == 25).await;
    node.wait_for_state(|state| state.unsent_records.is_empty()).await;
}

/// Starts a server that rejects every value, and connects it to `node`.
async fn connect_full_server(node: &NodeHarness) -> NodeHarness {
    let mut server = NodeHarness::start_isolated(|config| config.max_records = 0).await;
    server.dial(node).await;
    server
}

async fn count_refusals(server: &mut NodeHarness) -> usize {
    // The reply to a command follows all earlier events.
    server.run_ok("quorum 1").await;
    server.events.iter().filter(|event| matches!(event, Event::Node(NodeEvent::RecordRefused { .. }))).count()
}

#[tokio::test]
async fn rejected_value_is_sent_to_the_next_server_only() {
    let ipns_record = hex(include_bytes!("../../../../engine/testdata/ipns/sequence-8.ipns"));
    for put in ["put foo bar".to_owned(), format!("put {IPNS_NAME} {ipns_record}")] {
        let mut node = NodeHarness::start().await;
        node.assert_fails(&put, WILL_BE_SENT).await;
        let mut full_server = connect_full_server(&node).await;
        wait_for_notice(&mut node, "stays queued for another peer").await;
        assert_eq!(node.state.unsent_records.len(), 1);

        let _server = NodeHarness::join(&[&node], |_| {}).await;
        wait_for_notice(&mut node, "acknowledged by 1 of 1 peer…was queued until").await;
        assert_eq!(node.state.unsent_records.len(), 0);
        assert_eq!(count_refusals(&mut full_server).await, 1);
    }
}

#[tokio::test]
async fn rejected_value_is_sent_again_when_it_is_next_due() {
    let mut node = NodeHarness::start_isolated(|config| config.republish_interval = Duration::from_secs(1)).await;
    let mut server = NodeHarness::start_isolated(|config| config.max_records = 1).await;
    server.run_err("put other value").await;
    node.assert_fails("put foo bar", WILL_BE_SENT).await;
    server.dial(&node).await;
    server.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RecordRefused { .. }))).await;

    server.run_ok("remove other").await;
    server.wait_for_state(|state| state.records.find_value(&key("foo")).is_some()).await;
}

#[tokio::test]
async fn value_is_given_up_after_five_servers_have_rejected_it() {
    let mut node = NodeHarness::start().await;
    node.assert_fails("put foo bar", WILL_BE_SENT).await;
    let mut servers = Vec::new();
    for _ in 0..5 {
        servers.push(connect_full_server(&node).await);
    }

    node.wait_for_state(|state| state.unsent_records.is_empty()).await;
    for server in &mut servers {
        assert_eq!(count_refusals(server).await, 1);
    }
}

#[tokio::test]
async fn ipns_record_is_sent_unless_a_peer_holds_a_newer_one() {
    let mut newer = NodeHarness::start().await;
    let put_newer =
        format!("put {IPNS_NAME} {}", hex(include_bytes!("../../../../engine/testdata/ipns/sequence-8.ipns")));
    newer.assert_fails(&put_newer, WILL_BE_SENT).await;
    let server = NodeHarness::join(&[&newer], |_| {}).await;
    wait_for_notice(&mut newer, "The value was queued until").await;

    let mut older = NodeHarness::start().await;
    let put_older =
        format!("put {IPNS_NAME} {}", hex(include_bytes!("../../../../engine/testdata/ipns/sequence-7.ipns")));
    older.assert_fails(&put_older, WILL_BE_SENT).await;
    older.dial(&server).await;
    wait_for_notice(&mut older, "is not republished").await;
    assert_eq!(older.state.unsent_records.len(), 0);
}

#[tokio::test]
async fn unsent_record_of_an_earlier_run_is_marked_and_sent() {
    let folder = tempfile::tempdir().expect("a temporary folder can be created");
    let mut data = super::data_dir::open_data(folder.path());
    data.put(&key("foo"), b"bar", Version::OLDEST).expect("the folder is writable");
    let mut node = NodeHarness::start_isolated(|config| config.data = Some(Arc::new(Mutex::new(data)))).await;
    node.wait_for_state(|state| count_unsent_records(state) == 1).await;

    let _server = NodeHarness::join(&[&node], |_| {}).await;
    wait_for_notice(&mut node, "The value was queued until").await;
    assert_eq!(count_unsent_records(&node.state), 0);
}

#[tokio::test]
async fn demo_node_does_not_send_later() {
    for policy in [Policy::DEMO, Policy::PLAIN_DEMO] {
        let node_config = kadscope_engine::node::Config::new(new_identity());
        let mut config = kadscope_engine::demo::Config::new(1, 7, node_config);
        config.node.policy = policy;
        let mut demo = NodeHarness::start_demo_with_config(config).await;
        let (_, result) = demo.run("put foo bar").await;
        assert!(result.starts_with("put foo: kept here only"), "{result}");
        assert!(!result.contains(WILL_BE_SENT), "{result}");
    }
}
