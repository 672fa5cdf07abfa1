//! What a viewer says about a program that hits kad's limits or runs for long, and what it costs that program.

use std::{
    fs,
    io::Write as _,
    os::unix::net::UnixStream,
    path::Path,
    time::{Duration, Instant},
};

use kadscope_engine::dht::NodeEvent;
use kadscope_tap::Tap;
use libp2p::{
    PeerId,
    kad::{
        self, Quorum, Record, RecordKey,
        store::{MemoryStore, MemoryStoreConfig, RecordStore as _},
    },
};

use super::{
    mistakes::tapped_server,
    support::{Program, default_config, greeting_key, greeting_record, listening_swarm},
    viewer::{OPEN_PEER_DETAILS, OPEN_QUERY_DETAILS, SocketClient, attach, spawn_swarm},
};
use crate::common::{
    NodeHarness, temp_dir,
    terminal::{Terminal, key},
    wait::wait_until_async,
};

/// Attaches a viewer in whose window no sentence wraps.
fn attach_wide(path: &Path) -> Terminal {
    let viewer = attach(path);
    viewer.resize(50, 300);
    viewer
}

async fn put(program: &Program, key: &str, size: usize) {
    let record = Record::new(RecordKey::new(&key), vec![b'x'; size]);
    program.query(|kad| kad.put_record(record, Quorum::One).expect("the store rejected the record")).await;
}

/// Returns a server whose store takes nothing.
fn full_server(peer_id: PeerId) -> Tap<MemoryStore> {
    let limits = MemoryStoreConfig { max_records: 0, max_provided_keys: 0, ..MemoryStoreConfig::default() };
    let mut kad = kad::Behaviour::new(peer_id, MemoryStore::with_config(peer_id, limits));
    kad.set_mode(Some(kad::Mode::Server));
    Tap::new(kad).peer_id(peer_id)
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_that_stops_reading_is_dropped_and_can_return() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let program = Program::serving(&[], &socket).await;
    let mut suspended = UnixStream::connect(&socket).expect("failed to connect");
    SocketClient::connect(&socket).read_snapshot();

    put(&program, "greeting", 15_000).await;
    for _ in 0..700 {
        program.query(|kad| kad.get_record(greeting_key())).await;
    }
    // Reading would revive the viewer. An empty write fails once the program has closed the connection.
    wait_until_async(|| suspended.write(&[]).is_err(), || "the viewer was not dropped".to_owned()).await;
    SocketClient::connect(&socket).read_snapshot();
}

#[tokio::test(flavor = "multi_thread")]
async fn headline_names_the_size_limit_and_an_expiry() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let peer = Program::plain(&[]).await;
    let program = Program::recording(&[&peer], &file).await;
    let viewer = attach_wide(&file);
    put(&program, "large", 20_000).await;
    viewer.wait_for(": libp2p-kad limits a message to 16 KiB");

    let file = dir.path().join("second");
    let (mut swarm, _) = listening_swarm(|id| tapped_server(id).record(&file).expect("failed to record")).await;
    let expires = Instant::now().checked_sub(Duration::from_secs(20));
    let kad = swarm.behaviour_mut();
    kad.add_address(&peer.peer_id, peer.address.clone());
    kad.store_mut().put(Record { expires, ..greeting_record() }).expect("the store rejected the record");
    kad.get_record(greeting_key());
    spawn_swarm(swarm);
    attach_wide(&file).wait_for("→ not found: this node's copy expired ");
}

#[tokio::test(flavor = "multi_thread")]
async fn full_store_is_explained_on_both_sides() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let file = dir.path().join("file");
    let (mut swarm, address) = listening_swarm(|id| full_server(id).serve(&socket).expect("failed to serve")).await;
    let full_id = *swarm.local_peer_id();
    for _ in 0..1_000 {
        swarm.behaviour_mut().put_record(greeting_record(), Quorum::One).expect_err("the store is full");
    }
    swarm.behaviour_mut().start_providing(greeting_key()).expect_err("the store is full");
    spawn_swarm(swarm);

    let snapshot =
        SocketClient::connect(&socket).read_until(|event| matches!(event, NodeEvent::ProviderRefused { .. }));
    assert_eq!(snapshot.iter().filter(|event| matches!(event, NodeEvent::RecordRefused { .. })).count(), 4);
    let viewer = attach_wide(&socket);
    viewer.wait_for(&format!(
        "rejected greeting with `MaxRecords`; raise `MemoryStoreConfig::max_records` ({}:",
        file!()
    ));
    viewer.wait_for("1001 calls have been rejected");

    let publisher = Program::recording(&[], &file).await;
    publisher
        .query(move |kad| {
            kad.add_address(&full_id, address);
            kad.put_record(greeting_record(), Quorum::One).expect("the store rejected the record")
        })
        .await;
    viewer.wait_for("its store may be full");
    let viewer = attach_wide(&file);
    viewer.wait_for(": 1 store request failed (");
    viewer.wait_for("not to the store may be full");
}

#[tokio::test(flavor = "multi_thread")]
async fn republishes_do_not_push_out_the_queries_of_a_program() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let mut config = default_config();
    config.set_replication_interval(Some(Duration::from_secs(3)));
    let peer = Program::plain(&[]).await;
    let program = Program::tapped_with_config(&[&peer], config, |mut tap| {
        for number in 0..300 {
            tap.store_mut().put(Record::new(RecordKey::new(&number.to_string()), vec![1])).expect("the store is full");
        }
        tap.record(&file).expect("failed to record")
    })
    .await;
    program.put_greeting().await;

    let mut viewer = attach_wide(&file);
    viewer.wait_for_screen("a full list", |screen| {
        if let Some((_, counter)) = screen.split_once(" event ") {
            let numbers: Vec<u64> = counter.split_whitespace().take(3).filter_map(|word| word.parse().ok()).collect();
            assert!(numbers.is_sorted(), "the position is beyond the total:\n{screen}");
        }
        screen.contains("last 500 done")
    });
    program.shut_down().await;
    viewer.type_keys(&format!("{}/QueryId(0)\r", key::F4));
    viewer.wait_for("put greeting");
}

#[tokio::test(flavor = "multi_thread")]
async fn filter_matches_only_the_whole_number_of_a_query() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let program = Program::recording(&[], &file).await;
    let peer = Program::plain(&[]).await;
    // This replaces the automatic bootstrap, so that it is `QueryId(0)`.
    program
        .query(move |kad| {
            kad.add_address(&peer.peer_id, peer.address);
            kad.bootstrap().expect("the routing table is empty")
        })
        .await;
    for number in 1..=70 {
        let key = if number == 7 { "seven" } else { "other" };
        program.query(move |kad| kad.get_record(RecordKey::new(&key))).await;
    }

    let mut viewer = attach_wide(&file);
    viewer.wait_for("71 done");
    viewer.type_keys(&format!("{}/7\r", key::F4));
    viewer.wait_for("✗ get seven  ");
    viewer.assert_hides("✗ get other  ");
}

#[tokio::test(flavor = "multi_thread")]
async fn late_viewer_claims_only_what_is_known() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peer = Program::plain(&[]).await;
    let program = Program::tapped(&[&peer], |tap| {
        let tap = tap.record(dir.path().join("file")).expect("failed to record");
        tap.serve(&socket).expect("failed to serve")
    })
    .await;
    program.put_greeting().await;
    SocketClient::connect(&socket).read_snapshot();

    let mut viewer = attach_wide(&socket);
    viewer.wait_for("1 connected");
    viewer.type_keys(OPEN_PEER_DETAILS);
    viewer.wait_for("before this viewer attached");
    viewer.type_keys(key::F8);
    viewer.wait_for("only “in” and “sent” include earlier requests");
    viewer.type_keys(&format!("{}{}", key::F7, key::DOWN));
    viewer.wait_for("the program stored it");
    for claim in ["typed", "~"] {
        viewer.assert_hides(claim);
    }

    let mut viewer = attach_wide(&socket);
    viewer.wait_for("1 connected");
    put(&program, "long", 2_000).await;
    program.query(|kad| kad.get_record(RecordKey::new(&"long"))).await;
    viewer.wait_for("For the whole value, press F4");
    viewer.type_keys(OPEN_QUERY_DETAILS);
    viewer.wait_for("QueryId(");

    let mut viewer = attach_wide(&socket);
    viewer.wait_for("1 connected");
    for name in ["first", "second"] {
        program.provide(RecordKey::new(&name)).await;
        viewer.wait_for(&format!("provide {name}: told"));
    }
    let screen = viewer.contents();
    let (_, after_first) = screen.split_once("provide second: told").expect("the result is shown");
    assert!(!after_first.contains("add_external_address"), "{screen}");
    viewer.type_keys(key::F5);
    viewer.wait_for("add_external_address");
}

#[tokio::test(flavor = "multi_thread")]
async fn program_without_ping_is_called_up() {
    let program = Program::plain(&[]).await;
    let mut node = NodeHarness::start().await;
    node.assert_fails(&format!("ping {}", program.dial_address()), "is up, but does not support ping").await;
}

#[test]
fn lookup_without_peers_is_not_called_querying() {
    let dir = temp_dir();
    let file = dir.path().join("lines");
    let local = PeerId::random();
    let lines = format!(
        r#"{{"t":0,"event":"session","version":1,"peer":"{local}","protocol":"/test","k":20,"alpha":3,"mode":"client","program":"js-libp2p"}}
        {{"t":1,"event":"query_started","query":1,"kind":"get","cause":"command","n":1,"key":{{"hex":"00"}},"known":[]}}
"#
    );
    fs::write(&file, lines).expect("failed to write the recording");
    attach_wide(&file).wait_for("The routing table may be empty");
}
