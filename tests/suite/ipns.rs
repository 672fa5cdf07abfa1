//! IPNS records of another program at real nodes: the right one is found, and flawed ones are not ok.
//!
//! The files in `tests/ipns` were made by js-ipns 10.1.6 (`createIPNSRecord`, `marshalIPNSRecord`).

use std::time::SystemTime;

use kadscope_engine::{
    dht::{Event, NodeEvent, hex},
    node::RecordRules,
};

use crate::common::{Watched, key, says};

/// The name that has signed all records but the forged one.
const NAME: &str = "/ipns/12D3KooWGt4zYgAjoaUHUWadfBqCtYn4bmqvBzGpMxxhGzXmJKEu";
const SEQUENCE_7: &[u8] = include_bytes!("../ipns/sequence-7.ipns");
const SEQUENCE_8: &[u8] = include_bytes!("../ipns/sequence-8.ipns");
const EXPIRED: &[u8] = include_bytes!("../ipns/expired.ipns");
const FORGED: &[u8] = include_bytes!("../ipns/forged.ipns");

/// Starts a node that is connected to one peer for each of these records, and has none itself.
async fn node_among(records: &[&[u8]]) -> (Watched, Vec<Watched>) {
    let mut node = Watched::lonely(|_| {}).await;
    node.state.session.started = Some(SystemTime::now()); // as the recorder does
    let mut holders = Vec::new();
    for record in records {
        let mut holder = Watched::lonely(|config| {
            config.records = RecordRules::Any;
            config.policy.retries_unsent = false;
        })
        .await;
        let (_, said) = holder.line(&format!("put {NAME} {}", hex(record))).await;
        assert!(said.contains("kept here only"), "it has no peers yet: {said}");
        let (ok, said) = node.line(&format!("dial {}", holder.address())).await;
        assert!(ok, "{said}");
        holders.push(holder);
    }
    node.until_table(records.len()).await;
    (node, holders)
}

#[tokio::test]
async fn record_that_others_refuse_is_not_sent() {
    let (mut node, mut holders) = node_among(&[SEQUENCE_8]).await;
    let mut put = async |value: &[u8]| node.line(&format!("put {NAME} {}", hex(value))).await;
    for (value, reason) in [
        (FORGED, "nothing sent: peers refuse this record: forged: /ipfs/"),
        (EXPIRED, "nothing sent: peers refuse this record: expired: /ipfs/"),
        (b"hello", "nothing sent: peers refuse this record: not an IPNS record"),
        (SEQUENCE_7, "nothing sent: peers hold a newer record: /ipfs/bafkreigh2"),
    ] {
        let (ok, said) = put(value).await;
        assert!(!ok && said.contains(reason), "{said}");
    }
    let (ok, said) = put(SEQUENCE_8).await;
    assert!(ok && said.contains("acknowledged by 1 of 1"), "{said}");
    let (_, held) = holders[0].line(&format!("get {NAME}")).await;
    assert!(held.contains("sequence 8"), "{held}");
}

fn outcome(node: &Watched) -> Option<&'static str> {
    let last = node.state.queries.iter().find(|query| query.is_commanded())?;
    last.verdict.as_ref().map(|verdict| verdict.code.word())
}

#[tokio::test]
async fn latest_valid_record_is_found_whatever_most_peers_hold() {
    let (mut node, holders) = node_among(&[SEQUENCE_7, SEQUENCE_8, SEQUENCE_7]).await;
    let (ok, said) = node.line(&format!("get {NAME}")).await;
    let latest = "/ipfs/bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy, sequence 8, valid until 2126-";
    assert!(ok && said.contains(latest) && said.contains(", signed by this name (found at 1 peer: "), "{said}");
    assert!(said.contains(". Also found: an older one, sequence 7 (at 2 peers: "), "{said}");
    let (ok, said) = node.line(&format!("copies {NAME}")).await;
    assert!(ok && said.contains("held by 3 of the 3 closest"), "{said}");
    assert!(said.contains(" have an older one, sequence 7"), "{said}");
    drop(holders);
}

#[tokio::test]
async fn expired_and_forged_records_are_shown_but_not_ok() {
    for (record, flaw) in
        [(EXPIRED, "expired: /ipfs/"), (FORGED, "forged: /ipfs/"), (&b"hello"[..], "not an IPNS record: ")]
    {
        let (mut node, _holders) = node_among(&[record]).await;
        for command in ["get", "copies"] {
            let (ok, said) = node.line(&format!("{command} {NAME}")).await;
            assert!(!ok && (said.contains(flaw) || command == "copies"), "{said}");
            assert_eq!(outcome(&node), Some("invalid"), "{said}");
        }
    }
    let (mut node, _holders) = node_among(&[EXPIRED, FORGED, SEQUENCE_7]).await;
    let (ok, said) = node.line(&format!("get {NAME}")).await;
    assert!(ok && said.contains(", sequence 7, "), "an invalid record never wins: {said}");
    assert!(
        said.contains("an expired one, sequence 9 (at 1 peer") && said.contains("a forged one (at 1 peer"),
        "{said}"
    );
}

#[tokio::test]
async fn demo_network_takes_any_record_with_a_notice() {
    let mut network = Watched::demo(5, |_| {}).await;
    let (ok, said) = network.line(&format!("put {NAME} {}", hex(FORGED))).await;
    assert!(ok, "{said}");
    assert!(
        network.state.notices.newest_first().any(|notice| notice.what.said().contains("older one. This is forged"))
    );
}

#[tokio::test]
async fn older_record_is_not_republished() {
    let (_, mut holders) = node_among(&[SEQUENCE_8]).await;
    let mut node = Watched::lonely(|config| config.republish = std::time::Duration::from_secs(1)).await;
    let (_, said) = node.line(&format!("put {NAME} {}", hex(SEQUENCE_7))).await;
    assert!(said.contains("kept here only"), "{said}");
    node.line(&format!("dial {}", holders[0].address())).await;
    let is_told = |said: String| said.contains("is not republished") && said.contains("sequence 8");
    node.until_state(|state| state.notices.newest_first().any(|notice| is_told(notice.what.said()))).await;
    let (_, said) = node.line(&format!("copies {NAME}")).await;
    assert!(said.contains("sequence 7") && !said.contains("0x"), "{said}");
    let (_, held) = holders[0].line(&format!("get {NAME}")).await;
    assert!(held.contains("sequence 8"), "{held}");
}

#[tokio::test]
async fn copy_of_older_record_is_not_replicated() {
    let (_, mut newer) = node_among(&[SEQUENCE_8]).await;
    let mut holder = Watched::lonely(|config| config.republish = std::time::Duration::from_secs(1)).await;
    let mut publisher = Watched::lonely(|_| {}).await;
    says(&mut publisher, &format!("dial {}", holder.address()), true, "connected").await;
    publisher.until_table(1).await;
    says(&mut publisher, &format!("put {NAME} {}", hex(SEQUENCE_7)), true, "1 of 1").await;
    says(&mut publisher, "put other value", true, "1 of 1").await;
    says(&mut holder, &format!("dial {}", newer[0].address()), true, "connected").await;
    for _ in 0..2 {
        newer[0].until(|event| matches!(event, Event::Node(NodeEvent::RecordStored(_)))).await;
    }
    let records = &newer[0].state.records;
    assert!(records.value_of(&key("other")).is_some(), "other values are replicated");
    says(&mut newer[0], &format!("copies {NAME}"), true, "this node has another value: /ipfs/bafkreigh2").await;
    assert!(newer[0].state.notices.last().is_some_and(|last| last.what.said().contains("the peers' value: /ipfs/")));
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_script_continues_and_newer_record_stays() {
    let (_node, mut holders) = node_among(&[SEQUENCE_7]).await;
    let [newer, older] = [SEQUENCE_8, SEQUENCE_7].map(|record| format!("put {NAME} {}", hex(record)));
    let mut run = tokio::process::Command::new(env!("CARGO_BIN_EXE_kadscope"));
    run.args(["run", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--peer", &holders[0].address().to_string()]);
    run.args(["pause", &newer, "resume", &older].iter().flat_map(|line| ["-c", line])).env("KADSCOPE_CONFIG", "");
    let output = run.output().await.expect("it starts");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("is text");
    assert!(said.contains("started, and paused") && said.contains("this node holds a newer record"), "{said}");
    let (_, held) = holders[0].line(&format!("get {NAME}")).await;
    assert!(held.contains("sequence 8"), "{held}");
}
