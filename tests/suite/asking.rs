//! Direct requests to one peer: `table`, `ask` and `ping` report the truth and change nothing.

use std::time::Duration;

use crate::common::{
    Watched,
    hand::{Answer, CLOSER, FIND_NODE, GET_VALUE, RECORD, ScriptedPeer, field, message, named, record},
};
use kadscope::ui::{Row, Ui};
use kadscope_engine::{
    demo,
    dht::{Event, Failure, NodeEvent, PeerId, Timestamp},
    node,
    recording::Player,
    session::{Past, playback::Replay},
    state::DemoNetwork,
};
use libp2p::identity::Keypair;

fn config(nodes: usize, k: usize) -> demo::Config {
    demo::Config::new(nodes, 7, node::Config { k, ..node::Config::new(Keypair::generate_ed25519()) })
}

async fn select_node(network: &mut Watched, number: usize) {
    let (ok, said) = network.line(&format!("be n{number}")).await;
    assert!(ok || said.contains("already"), "{said}");
    if ok {
        network.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    }
}

/// Reads the table of every node from another node and compares it with the real one.
async fn check_every_table(config: demo::Config) {
    let nodes = config.nodes;
    let mut network = Watched::demo_with(config).await;
    let mut tables = Vec::new();
    for number in 0..nodes {
        select_node(&mut network, number).await;
        tables.push((network.state.session.peer, network.table()));
    }
    for (number, (peer, table)) in tables.iter().enumerate() {
        if network.state.session.peer == *peer {
            select_node(&mut network, (number + 1) % nodes).await;
        }
        let (ok, said) = network.line(&format!("table n{number}")).await;
        let read = network.state.tables.of(peer).expect("it was read");
        assert!(ok && read.table.is_exact, "n{number}: {said}");
        assert_eq!(read.peers(), *table, "n{number}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_node_tables_are_read_exactly() {
    check_every_table(config(100, 20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_with_small_buckets_are_read_exactly() {
    check_every_table(config(60, 4)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_read_exactly_over_tcp() {
    check_every_table(demo::Config { tcp: Some([127, 0, 0, 1].into()), ..config(60, 20) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn table_read_during_joins_differs_only_by_changes() {
    let mut network = Watched::demo_with(config(30, 20)).await;
    let peer = network.demo.borrow().nodes[5].peer;
    network.line("spawn 5").await;
    for _ in 0..5 {
        network.line("table n5").await;
        let read = network.state.tables.of(&peer).expect("it was read").clone();
        let before = read.truth.clone().expect("it is a demo node");
        network.line("table n5").await;
        let after = network.state.tables.of(&peer).and_then(|read| read.truth.clone()).expect("it is a demo node");
        let reported = read.peers();
        let invented: Vec<_> = reported.iter().filter(|peer| !before.contains(peer) && !after.contains(peer)).collect();
        let missed: Vec<_> = before.intersection(&after).filter(|peer| !reported.contains(peer)).collect();
        assert!(invented.is_empty() && missed.is_empty(), "{invented:?} {missed:?}");
    }
}

#[test]
fn direct_responses_are_kept_in_replay() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("asked.jsonl");
    let run = std::process::Command::new(env!("CARGO_BIN_EXE_kadscope"))
        .args(["run", "--demo", "60", "--seed", "7", "--record"])
        .arg(&path)
        .args(["-c", "ping n5", "-c", "ask n5 a", "-c", "table n5"])
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&run.stdout).into_owned();
    assert!(run.status.success() && said.contains("complete\n"), "{said}");
    let lines = std::fs::read_to_string(&path).expect("it was written");
    assert!(
        lines.contains(r#""event":"pinged""#)
            && lines.contains(r#""event":"told""#)
            && lines.contains(r#""cause":"asked""#)
    );
    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    player.to_time(Timestamp(u64::MAX));
    let (state, demo) = (player.past().state().expect("a node is selected"), player.past().demo());
    let peer = demo.node("n5").expect("it has a name");
    let read = state.tables.of(&peer).expect("it was read");
    assert!(
        read.table.len() > 20
            && read.against_truth().is_some_and(|(untold, gone)| untold.is_empty() && gone.is_empty())
    );
    let ui = Ui { replay: Some(Replay::default()), ..Ui::default() };
    assert_eq!(ui.offers(&peer, state, demo), [Row::Table(peer)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_requests_change_nothing() {
    check_nothing_changes(config(30, 20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_requests_over_tcp_change_nothing() {
    check_nothing_changes(demo::Config { tcp: Some([127, 0, 0, 1].into()), ..config(30, 20) }).await;
}

async fn check_nothing_changes(config: demo::Config) {
    let mut network = Watched::demo_with(config).await;
    let (ok, said) = network.line("put a b").await;
    assert!(ok, "{said}");
    let is_settled = |demo: &DemoNetwork| {
        demo.nodes.iter().all(|node| node.table >= 20) && demo.nodes.iter().map(|node| node.holds).sum::<usize>() == 21
    };
    network.until_demo(is_settled).await;
    let all = |network: &Watched| {
        let of = |node: &kadscope_engine::state::demo::DemoNode| (node.table, node.holds);
        network.demo.borrow().nodes.iter().map(of).collect::<Vec<_>>()
    };
    let (before, table) = (all(&network), network.table());
    for number in 1..11 {
        for line in [format!("ping n{number}"), format!("ask n{number} a"), format!("table n{number}")] {
            let (ok, said) = network.line(&line).await;
            assert!(ok, "{line}: {said}");
        }
    }
    network.wait(Duration::from_millis(700)).await;
    assert_eq!(all(&network), before);
    assert_eq!(network.table(), table);
    assert!(network.demo.borrow().guests.iter().len() == 0, "the requesting client is not a guest");
}

#[tokio::test(flavor = "multi_thread")]
async fn ask_reports_value_providers_and_closer_peers() {
    let mut network = Watched::demo(40, |_| {}).await;
    network.line("put film \"a value\"").await;
    network.line("provide film").await;
    let closest = network.demo.borrow().closest(&crate::common::key("film").position(), 1, None)[0];
    loop {
        let (ok, said) = network.line(&format!("ask n{closest} film")).await;
        assert!(ok && said.contains("value a value (expires in "), "{said}");
        if said.contains("; 1 provider: ") {
            break; // provider announcements are not acknowledged, so it may still be in transit
        }
    }
    let (ok, said) = network.line(&format!("ask n{closest} nothing")).await;
    assert!(ok && said.contains("no value; no provider; 20 closer peers: "), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ping_reports_each_step_or_failure() {
    let mut network = Watched::demo(20, |_| {}).await;
    let (ok, said) = network.line("ping n7").await;
    assert!(ok && said.contains("connected in ") && said.contains("identified after "), "{said}");
    let pinged = network.events.iter().find_map(|event| match event {
        Event::Pinged(pinged) => Some(pinged.clone()),
        _ => None,
    });
    assert_eq!(pinged.expect("it is reported").round_trips.len(), 5);
    network.line("kill n7").await;
    let (ok, said) = network.line("ping n7").await;
    assert!(!ok && said.contains("could not connect to "), "{said}");
    network.line("partition n8").await;
    let (ok, said) = network.line("table n8").await;
    assert!(!ok && said.contains("could not connect to "), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn table_is_kept_after_peer_stops_responding() {
    let mut network = Watched::demo(20, |_| {}).await;
    let peer = network.demo.borrow().nodes[7].peer;
    network.line("table n7").await;
    network.line("kill n7").await;
    let (ok, _) = network.line("table n7").await;
    let reported = network.state.tables.of(&peer).map(|read| read.table.len());
    assert!(!ok && reported > Some(0) && network.state.tables.unread(&peer).is_some(), "{reported:?}");
    network.line("restart n7").await;
    loop {
        let (ok, _) = network.line("table n7").await;
        if ok {
            break; // the node listens again
        }
    }
    assert!(network.state.tables.unread(&peer).is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn table_of_unreachable_peer_has_failure_reason() {
    let mut node = Watched::lonely(|_| {}).await;
    let (stranger, us) = (PeerId::random(), node.state.session.peer);
    for (peer, why) in [(stranger, Failure::NoAddress), (us, Failure::Ourselves)] {
        let (ok, said) = node.line(&format!("table {peer}")).await;
        let reported = node.state.tables.unread(&peer).map(|(_, why)| why.clone());
        assert!(!ok && reported == Some(why), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_address_is_reused_for_peer_id() {
    let three = random_peers(3);
    let (ok, said, mut node, peer) = read_scripted_table(move || closer_peers(three.clone())).await;
    assert!(ok, "{said}");
    let (ok, said) = node.line(&format!("table {peer}")).await;
    assert!(ok && said.contains(": 3 entries returned"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn record_of_another_key_is_ignored() {
    let mut node = Watched::in_memory(|_| {}).await;
    let answer = message(GET_VALUE, &[field(RECORD, record(b"another", b"a value"))]);
    let ScriptedPeer { peer, address } = ScriptedPeer::start(move |_, _| Answer::Bytes(answer.clone())).await;
    let (ok, said) = node.line(&format!("ask {address}/p2p/{peer} film")).await;
    assert!(ok && said.contains(": no value; "), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_with_other_protocol_is_reported_as_unsupported() {
    let mut node = Watched::in_memory(|config| config.protocol = "/other/kad/1.0.0".to_owned()).await;
    let ScriptedPeer { peer, address } = ScriptedPeer::start(|_, _| closer_peers(random_peers(3))).await;
    for line in [format!("ask {address}/p2p/{peer} film"), format!("table {address}/p2p/{peer}")] {
        let (ok, said) = node.line(&line).await;
        assert!(!ok && said.contains("no response: protocol not supported: it is a client, or in another"), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn configured_latency_delays_ping() {
    let mut network = Watched::demo_with(demo::Config { latency: Duration::from_millis(40), ..config(20, 20) }).await;
    network.line("ping n7").await;
    let pinged = network.events.iter().find_map(|event| match event {
        Event::Pinged(pinged) => Some(pinged.clone()),
        _ => None,
    });
    let all = pinged.expect("it is reported").round_trips;
    assert!(all.len() == 5 && all.iter().all(|time| *time >= Duration::from_millis(80)), "{all:?}");
}

/// Runs `table` against a scripted peer. Returns whether it is ok, its text, the node and the peer.
async fn read_scripted_table(answer: impl Fn() -> Answer + Send + Sync + 'static) -> (bool, String, Watched, PeerId) {
    let mut node = Watched::in_memory(|_| {}).await;
    let ScriptedPeer { peer, address } = ScriptedPeer::start(move |_, _| answer()).await;
    let (ok, said) = node.line(&format!("table {address}/p2p/{peer}")).await;
    (ok, said, node, peer)
}

fn closer_peers(peers: impl IntoIterator<Item = PeerId>) -> Answer {
    let peers: Vec<_> = peers.into_iter().map(|peer| field(CLOSER, named(&peer.to_bytes(), &[]))).collect();
    Answer::Bytes(message(FIND_NODE, &peers))
}

fn random_peers(count: usize) -> Vec<PeerId> {
    (0..count).map(|_| PeerId::random()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn inconsistent_or_invalid_tables_are_reported() {
    let fixed = random_peers(20);
    let (ok, said, ..) = read_scripted_table(move || closer_peers(fixed.clone())).await;
    assert!(ok && said.contains("20 entries returned, 2 requests") && said.ends_with("complete"), "{said}");
    let (ok, said, node, peer) = read_scripted_table(|| closer_peers(random_peers(20))).await;
    assert!(ok && said.ends_with(": the table changed meanwhile, or the peer returns false entries"), "{said}");
    let read = node.state.tables.of(&peer).expect("its table is kept");
    assert!(read.table.requests <= 200 && read.table.contradictions > 10, "{said}");
    let (ok, said, node, peer) = read_scripted_table(|| closer_peers(random_peers(10_000))).await;
    assert!(ok && said.contains("the responses disagree on "), "{said}");
    assert!(node.state.tables.of(&peer).is_some_and(|read| read.table.len() <= 200), "not all of it is kept: {said}");
    for broken in [vec![0xff; 40], vec![0x20, 0x08], Vec::new()] {
        let (ok, said, ..) = read_scripted_table(move || Answer::Bytes(broken.clone())).await;
        assert!(!ok && said.contains(": no response: "), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_or_partial_response_times_out() {
    let times_out = async |half: &'static [u8]| {
        let started = tokio::time::Instant::now();
        let (ok, said, ..) = read_scripted_table(move || Answer::Unfinished(half.to_vec())).await;
        assert!(!ok && said.ends_with("no response: timed out"), "{said}");
        assert!(started.elapsed() >= Duration::from_secs(10));
    };
    tokio::join!(times_out(b""), times_out(b"\x20\x08\x04"));
}
