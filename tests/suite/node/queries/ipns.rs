//! Tests that real nodes select the right IPNS record, and report expired or forged records as failures.
//!
//! The records in `engine/testdata/ipns` were created with js-ipns 10.1.6 (`createIPNSRecord`, `marshalIPNSRecord`).

use std::time::{Duration, SystemTime};

use kadscope_engine::{
    dht::{NodeEvent, hex},
    event::Event,
    node::RecordRules,
    state::State,
};
use tokio::process::Command;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    key,
    process::{LOOPBACK_ARGS, command_args, kadscope, stderr_text, stdout_text},
    wait::within_deadline,
};

/// The IPNS name whose key signed all records except the forged one.
pub(crate) const IPNS_NAME: &str = "/ipns/12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu";
pub(crate) const SEQUENCE_7: &[u8] = include_bytes!("../../../../engine/testdata/ipns/sequence-7.ipns");
pub(crate) const SEQUENCE_8: &[u8] = include_bytes!("../../../../engine/testdata/ipns/sequence-8.ipns");
const EXPIRED: &[u8] = include_bytes!("../../../../engine/testdata/ipns/expired.ipns");
const FORGED: &[u8] = include_bytes!("../../../../engine/testdata/ipns/forged.ipns");
const NOT_A_RECORD: &[u8] = b"hello";

fn put_command(record: &[u8]) -> String {
    format!("put {IPNS_NAME} {}", hex(record))
}

/// Starts one holder for each record, and a node without records that is connected to all of them. Returns the node and
/// the holders.
async fn start_node_and_holders(records: &[&[u8]]) -> (NodeHarness, Vec<NodeHarness>) {
    let mut node = NodeHarness::start().await;
    // In a real session, the recorder sets the start time.
    node.state.session.started = Some(SystemTime::now());

    let mut holders = Vec::new();
    for record in records {
        // The holder has no peers yet, so the record is stored nowhere else.
        let mut holder = NodeHarness::start_isolated(|config| {
            config.record_rules = RecordRules::Any;
            config.policy.runs_upkeep = false;
        })
        .await;
        let (_, result) = holder.run(&put_command(record)).await;
        assert_contains(&result, "kept here only");

        node.dial(&holder).await;
        holders.push(holder);
    }

    node.wait_for_table_size(records.len()).await;
    (node, holders)
}

async fn assert_resolves_to_sequence_8(node: &mut NodeHarness) {
    let (_, result) = node.run(&format!("get {IPNS_NAME}")).await;
    assert_contains(&result, "sequence 8");
}

/// Returns the outcome code of the most recent query that a command started.
fn last_outcome(node: &NodeHarness) -> Option<&'static str> {
    let query = node.state.queries.iter().find(|query| query.is_from_command())?;
    query.verdict.as_ref().map(|verdict| verdict.code.word())
}

fn notice_texts(state: &State) -> Vec<String> {
    state.notices.newest_first().map(|notice| notice.kind.text()).collect()
}

#[tokio::test]
async fn record_that_peers_would_reject_is_not_sent() {
    let (mut node, mut holders) = start_node_and_holders(&[SEQUENCE_8]).await;

    for (record, reason) in [
        (FORGED, "nothing sent: peers would reject this record (forged: /ipfs/"),
        (EXPIRED, "nothing sent: peers would reject this record (expired: /ipfs/"),
        (NOT_A_RECORD, "nothing sent: peers would reject this record (not an IPNS record"),
        (SEQUENCE_7, "nothing sent: peers hold a newer record (/ipfs/bafkreigh2"),
    ] {
        node.assert_fails(&put_command(record), reason).await;
    }

    node.assert_succeeds(&put_command(SEQUENCE_8), "acknowledged by 1 of 1").await;
    assert_resolves_to_sequence_8(&mut holders[0]).await;
}

#[tokio::test]
async fn latest_valid_record_wins_over_the_majority() {
    let (mut node, _holders) = start_node_and_holders(&[SEQUENCE_7, SEQUENCE_8, SEQUENCE_7]).await;

    let result = node.run_ok(&format!("get {IPNS_NAME}")).await;
    let latest = "/ipfs/bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy, sequence 8, valid until 2126-";
    assert_contains(&result, latest);
    assert_contains(&result, ", signed by this name (found at 1 peer: ");
    assert_contains(&result, ". Also found: an older record, sequence 7 (at 2 peers: ");

    let result = node.run_ok(&format!("copies {IPNS_NAME}")).await;
    assert_contains(&result, "held by 3 of the 3 closest");
    assert_contains(&result, " have an older record, sequence 7");
}

#[tokio::test]
async fn expired_and_forged_records_are_shown_as_invalid() {
    for (record, flaw) in
        [(EXPIRED, "expired: /ipfs/"), (FORGED, "forged: /ipfs/"), (NOT_A_RECORD, "not an IPNS record: ")]
    {
        let (mut node, _holders) = start_node_and_holders(&[record]).await;

        let result = node.run_err(&format!("get {IPNS_NAME}")).await;
        assert_contains(&result, flaw);
        assert_eq!(last_outcome(&node), Some("invalid"), "{result}");

        let result = node.run_err(&format!("copies {IPNS_NAME}")).await;
        assert_eq!(last_outcome(&node), Some("invalid"), "{result}");
    }

    // A valid record wins, even over an invalid one with a higher sequence number.
    let (mut node, _holders) = start_node_and_holders(&[EXPIRED, FORGED, SEQUENCE_7]).await;
    let result = node.run_ok(&format!("get {IPNS_NAME}")).await;
    assert_contains(&result, ", sequence 7, ");
    assert_contains(&result, "an expired record, sequence 9 (at 1 peer");
    assert_contains(&result, "a forged record (at 1 peer");
}

#[tokio::test]
async fn demo_network_accepts_forged_record_with_a_warning() {
    let mut network = NodeHarness::demo(5, |_| {}).await;

    network.run_ok(&put_command(FORGED)).await;

    let notices = notice_texts(&network.state);
    assert!(notices.iter().any(|notice| notice.contains("outdated ones. This record: forged")), "{notices:?}");
}

#[tokio::test]
async fn older_record_is_not_republished() {
    let (_, mut holders) = start_node_and_holders(&[SEQUENCE_8]).await;
    let mut node = NodeHarness::start_isolated(|config| config.republish_interval = Duration::from_secs(1)).await;
    let (_, result) = node.run(&put_command(SEQUENCE_7)).await;
    assert_contains(&result, "kept here only");

    node.run(&format!("dial {}", holders[0].address())).await;
    let is_expected_warning = |notice: &String| notice.contains("is not republished") && notice.contains("sequence 8");
    node.wait_for_state(|state| notice_texts(state).iter().any(is_expected_warning)).await;

    let (_, result) = node.run(&format!("copies {IPNS_NAME}")).await;
    assert_contains(&result, "sequence 7");
    assert_not_contains(&result, "0x");
    assert_resolves_to_sequence_8(&mut holders[0]).await;
}

#[tokio::test]
async fn copy_of_older_record_is_not_replicated() {
    let (_, mut holders) = start_node_and_holders(&[SEQUENCE_8]).await;
    let newer_holder = &mut holders[0];
    let mut older_holder =
        NodeHarness::start_isolated(|config| config.republish_interval = Duration::from_secs(1)).await;
    let mut publisher = NodeHarness::start().await;
    publisher.assert_succeeds(&format!("dial {}", older_holder.address()), "connected").await;
    publisher.wait_for_table_size(1).await;
    publisher.assert_succeeds(&put_command(SEQUENCE_7), "1 of 1").await;
    publisher.assert_succeeds("put other value", "1 of 1").await;

    older_holder.assert_succeeds(&format!("dial {}", newer_holder.address()), "connected").await;
    newer_holder.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RecordStored(_)))).await;
    // By the next round, everything that the first one sends has arrived.
    let is_lookup = |event: &Event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.key == Some(key("other")));
    for _ in 0..2 {
        newer_holder.wait_for_event(is_lookup).await;
    }

    assert!(newer_holder.state.records.find_value(&key("other")).is_some(), "other values should be replicated");
    let result = newer_holder.run_ok(&format!("copies {IPNS_NAME}")).await;
    assert_contains(&result, "this node holds a different value: /ipfs/bafkreigh2");
    assert_contains(&result, "the peers hold /ipfs/");
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_put_does_not_block_script_and_is_not_overwritten_by_older_record() {
    let (_node, mut holders) = start_node_and_holders(&[SEQUENCE_7]).await;
    let holder_address = holders[0].address().to_string();
    let put_newer = put_command(SEQUENCE_8);
    let put_older = put_command(SEQUENCE_7);

    let run = Command::from(kadscope())
        .arg("run")
        .args(LOOPBACK_ARGS)
        .args(["--peer", &holder_address])
        .args(command_args(&["pause", &put_newer, "resume", &put_older]))
        .kill_on_drop(true)
        .output();
    let output = within_deadline("kadscope to exit", run).await.expect("failed to run kadscope");

    let output = stdout_text(&output) + &stderr_text(&output);
    assert_contains(&output, "started, and paused");
    assert_contains(&output, "this node holds a newer record");
    assert_resolves_to_sequence_8(&mut holders[0]).await;
}

#[tokio::test]
async fn refusal_on_ipfs_says_what_its_servers_store() {
    let mut node = NodeHarness::start_isolated(|config| config.record_rules = RecordRules::Ipfs).await;
    let (_, result) = node.run("put /ipns/k1 hello").await;
    assert_contains(&result, "only store keys under /pk/ and /ipns/. ");
    assert_contains(&result, "the value must be that peer's public key or an IPNS record that it has signed");
}
