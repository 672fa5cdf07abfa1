//! Situations that users of the tap run into. Each test runs a small program and checks what a viewer shows.

use std::{
    borrow::Cow, collections::HashSet, env, fs::File, iter, os::unix::net::UnixDatagram, path::Path, process,
    sync::mpsc, thread,
};

use futures::StreamExt as _;
use kadscope_engine::dht::{NodeEvent, Obstacle, Reply};
use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId,
    kad::{
        self, GetRecordOk, InboundRequest, ProviderRecord, QueryResult, Quorum, Record, RecordKey,
        store::{self, MemoryStore, MemoryStoreConfig, RecordStore},
    },
    multiaddr::Protocol,
    swarm::SwarmEvent,
};
use tokio::sync::oneshot;

use super::{
    support::{
        Program, default_config, greeting_key, greeting_record, kad_server, listening_swarm, multiaddr, read_recording,
    },
    viewer::{OPEN_PEER_DETAILS, SocketClient, attach, spawn_swarm, swarm_with_identify},
};
use crate::common::{
    process::{RunToEnd as _, clean_command},
    temp_dir, test_timeout,
    wait::within_deadline,
};

/// A store for a program that only looks up records. It panics in the methods that kad never calls in such a program.
struct PartialStore;

impl RecordStore for PartialStore {
    type RecordsIter<'a> = iter::Empty<Cow<'a, Record>>;
    type ProvidedIter<'a> = iter::Empty<Cow<'a, ProviderRecord>>;

    fn get(&self, _: &RecordKey) -> Option<Cow<'_, Record>> {
        None
    }

    fn put(&mut self, _: Record) -> store::Result<()> {
        Ok(())
    }

    fn remove(&mut self, _: &RecordKey) {}

    fn records(&self) -> Self::RecordsIter<'_> {
        unimplemented!("replication is off")
    }

    fn add_provider(&mut self, _: ProviderRecord) -> store::Result<()> {
        Ok(())
    }

    fn providers(&self, _: &RecordKey) -> Vec<ProviderRecord> {
        unimplemented!("nobody asks for providers")
    }

    fn provided(&self) -> Self::ProvidedIter<'_> {
        unimplemented!("nothing is provided")
    }

    fn remove_provider(&mut self, _: &RecordKey, _: &PeerId) {}
}

/// Starts a program that announces itself as a provider to the server at `address`.
async fn announce_provider_to(mut address: Multiaddr) -> Program {
    let Some(Protocol::P2p(server_id)) = address.pop() else { panic!("the address should end in a peer ID") };
    let provider = Program::plain(&[]).await;
    provider
        .query(move |kad| {
            kad.add_address(&server_id, address);
            kad.start_providing(greeting_key()).expect("the store rejected the provider record")
        })
        .await;
    provider
}

fn has_reply(event: &NodeEvent, reply: Reply) -> bool {
    matches!(event, NodeEvent::Rpc(rpc) if rpc.reply == Some(reply))
}

#[tokio::test(flavor = "multi_thread")]
async fn custom_store_is_not_read_without_permission() {
    let dir = temp_dir();
    let peer = Program::plain(&[]).await;

    for (socket_name, sets_peer_id) in [("named", true), ("unnamed", false)] {
        let socket = dir.path().join(socket_name);
        let (mut swarm, address) = listening_swarm(|peer_id| {
            let mut config = default_config();
            config.set_replication_interval(None);
            config.set_publication_interval(None);
            config.set_provider_publication_interval(None);
            let mut kad = kad::Behaviour::with_config(peer_id, PartialStore, config);
            kad.set_mode(Some(kad::Mode::Server));

            let mut tap = Tap::new(kad);
            if sets_peer_id {
                tap = tap.peer_id(peer_id);
            }
            tap.serve(&socket).expect("failed to serve")
        })
        .await;
        swarm.behaviour_mut().add_address(&peer.peer_id, peer.address.clone());
        let task = spawn_swarm(swarm);

        let mut client = SocketClient::connect(&socket);
        let snapshot = client.read_snapshot();
        assert!(snapshot.contains(&NodeEvent::StoreUnread { more: 0, closed: true }), "{snapshot:#?}");

        let _provider = announce_provider_to(address).await;
        client.read_until(|event| has_reply(event, Reply::Stored));
        assert!(!task.is_finished(), "the tap called a store method that panics");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_of_large_store_is_truncated() {
    const RECORD_COUNT: usize = 300_000;

    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let (swarm, _) = listening_swarm(|peer_id| {
        let config = MemoryStoreConfig { max_records: RECORD_COUNT, ..MemoryStoreConfig::default() };
        let mut store = MemoryStore::with_config(peer_id, config);
        for key in 0..RECORD_COUNT {
            store.put(Record::new(key.to_be_bytes().to_vec(), b"value".to_vec())).expect("the store is full");
        }
        Tap::new(kad::Behaviour::new(peer_id, store)).peer_id(peer_id).serve(&socket).expect("failed to serve")
    })
    .await;
    spawn_swarm(swarm);

    let snapshot = SocketClient::connect(&socket).read_snapshot();
    let listed = snapshot.iter().filter(|event| matches!(event, NodeEvent::RecordStored(_))).count();
    assert!((1_000..10_000).contains(&listed), "the snapshot lists {listed} records");

    let remainder = NodeEvent::StoreUnread { more: RECORD_COUNT - listed, closed: false };
    assert!(snapshot.contains(&remainder), "the snapshot does not contain {remainder:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn filtered_record_is_reported_as_passed_and_then_as_stored() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let (mut swarm, address) = listening_swarm(|peer_id| {
        let mut config = default_config();
        config.set_record_filtering(kad::StoreInserts::FilterBoth);
        Tap::new(kad_server(peer_id, config)).peer_id(peer_id).serve(&socket).expect("failed to serve")
    })
    .await;

    // The program accepts every record that kad passes to it.
    tokio::spawn(async move {
        loop {
            let SwarmEvent::Behaviour(kad::Event::InboundRequest { request }) = swarm.select_next_some().await else {
                continue;
            };
            let store = swarm.behaviour_mut().store_mut();
            let result = match request {
                InboundRequest::PutRecord { record: Some(record), .. } => store.put(record),
                InboundRequest::AddProvider { record: Some(record) } => store.add_provider(record),
                _ => Ok(()),
            };
            result.expect("the store rejected the record");
        }
    });

    let mut client = SocketClient::connect(&socket);
    client.read_snapshot();
    let provider = announce_provider_to(address).await;
    provider.put_greeting().await;

    client.read_until(|event| has_reply(event, Reply::Passed));
    client.read_until(|event| matches!(event, NodeEvent::ProviderAdded(_)));
    client.read_until(|event| has_reply(event, Reply::Passed));
    client.read_until(|event| matches!(event, NodeEvent::RecordStored(_)));

    let later_snapshot = SocketClient::connect(&socket).read_snapshot();
    assert!(later_snapshot.iter().any(|event| matches!(event, NodeEvent::ProviderAdded(_))), "{later_snapshot:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_instance_listens_on_its_own_socket() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let _first = Program::serving(&[], &socket).await;
    let _second = Program::serving(&[], &socket).await;

    let second_socket = dir.path().join(format!("socket.{}", process::id()));
    SocketClient::connect(&second_socket).read_snapshot();
    attach(&socket).wait_for("other instances of this program are running");
}

#[tokio::test(flavor = "multi_thread")]
async fn datagram_socket_of_another_program_is_left_alone() {
    let dir = temp_dir();
    let path = dir.path().join("datagrams");
    let receiver = UnixDatagram::bind(&path).expect("failed to bind the datagram socket");
    let _program = Program::tapped(&[], |tap| tap.serve(&path).expect("failed to serve")).await;

    let sender = UnixDatagram::unbound().expect("failed to create a datagram socket");
    sender.send_to(b"hello", &path).expect("the datagram socket was replaced");
    assert_eq!(receiver.recv(&mut [0; 8]).expect("failed to receive the datagram"), 5);
}

/// Counts the distinct nodes that have written a session to a recording.
fn count_recorded_nodes(file: &Path) -> usize {
    let mut peers = HashSet::new();
    for event in read_recording(file) {
        if let NodeEvent::Session(session) = event {
            peers.insert(session.peer);
        }
    }
    peers.len()
}

/// Waits until nothing holds the lock on a recording.
///
/// A child process that another test is starting shares all open files of this process, and their locks, until it
/// executes its program. The lock can therefore outlive the tap that took it.
fn wait_until_unlocked(path: &Path) {
    let file = File::open(path).expect("failed to open the recording");
    let (result_tx, result_rx) = mpsc::channel();
    thread::spawn(move || {
        // Closing the file would not be enough to release this lock, for the same reason.
        let result = file.lock_shared().and_then(|()| file.unlock());
        let _ = result_tx.send(result);
    });
    result_rx
        .recv_timeout(test_timeout())
        .expect("the recording is still locked")
        .expect("failed to lock the recording");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_instance_records_to_its_own_file() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let second_file_name = format!("file.{}", process::id());
    let first = Program::recording(&[], &file).await;
    let second = Program::recording(&[], &file).await;
    first.put_greeting().await;
    second.put_greeting().await;

    let viewer = attach(&file);
    viewer.wait_for(" LIVE ");
    viewer.wait_for(&second_file_name);

    first.shut_down().await;
    second.shut_down().await;
    assert_eq!(count_recorded_nodes(&file), 1);
    assert_eq!(count_recorded_nodes(&dir.path().join(second_file_name)), 1);

    wait_until_unlocked(&file);
    let third = Program::recording(&[], &file).await;
    third.shut_down().await;
    assert_eq!(count_recorded_nodes(&file), 2, "a later instance should append to the file once it is free");
}

/// Runs [`serve_with_env_var`] in a child process, because setting the variable here would affect the other tests.
#[test]
fn env_var_overrides_or_disables_the_socket() {
    let dir = temp_dir();
    let override_path = dir.path().join("other").display().to_string();
    let (_, module) = module_path!().split_once("::").expect("the module path should start with the crate name");
    let test_name = format!("{module}::serve_with_env_var");

    for (value, expects_socket) in [("off", false), ("", false), (override_path.as_str(), true)] {
        let output = clean_command(env::current_exe().expect("failed to locate the test binary"))
            .args(["--ignored", "--exact", &test_name])
            .env("KADSCOPE_SOCKET", value)
            .env("EXPECTED", expects_socket.to_string())
            .run_to_end()
            .expect("failed to run the test binary");

        let stdout = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "the test failed with KADSCOPE_SOCKET={value}: {stdout}");
        assert!(stdout.contains("1 passed"), "the test did not run with KADSCOPE_SOCKET={value}: {stdout}");
    }
}

#[test]
#[ignore = "another test starts it with the variable"]
fn serve_with_env_var() {
    let Some(override_path) = env::var_os("KADSCOPE_SOCKET") else { return };
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peer_id = PeerId::random();
    let kad = kad::Behaviour::new(peer_id, MemoryStore::new(peer_id));
    let _tap = Tap::new(kad).serve(&socket).expect("failed to serve");

    assert!(!socket.exists(), "the tap ignored the variable");
    let expected = env::var("EXPECTED").expect("the parent test should set EXPECTED");
    assert_eq!(Path::new(&override_path).exists().to_string(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn put_shows_its_call_site_and_result() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peers = [Program::plain(&[]).await, Program::plain(&[]).await];
    let (mut swarm, _) = listening_swarm(|peer_id| {
        let kad = kad::Behaviour::new(peer_id, MemoryStore::new(peer_id));
        Tap::new(kad).peer_id(peer_id).serve(&socket).expect("failed to serve")
    })
    .await;
    for peer in &peers {
        swarm.behaviour_mut().add_address(&peer.peer_id, peer.address.clone());
    }

    let mut client = SocketClient::connect(&socket);
    let query_id = swarm.behaviour_mut().put_record(greeting_record(), Quorum::All).expect("the store is full");
    let call_site = format!("{}:{}", file!(), line!() - 1);
    spawn_swarm(swarm);

    let events = client.read_until(|event| matches!(event, NodeEvent::QueryReturned(_)));
    let call = events
        .iter()
        .find_map(|event| match event {
            NodeEvent::QueryCalled(call) => Some(call),
            _ => None,
        })
        .expect("the call was not reported");
    assert_eq!(call.source, Some(call_site));
    assert_eq!(call.kad, query_id.to_string());

    let late_viewer = attach(&socket);
    late_viewer.wait_for_screen("the program's result", |screen| {
        // The sentence may be wrapped, but the name of the error stays in one piece.
        screen.contains("received") && screen.contains("`QuorumFailed`")
    });
    late_viewer.wait_for("before this viewer attached");
    late_viewer.wait_for("client: call set_mode(Some(Mode::Server))");

    let snapshot = SocketClient::connect(&socket).read_snapshot();
    let lists_both_peers =
        |event: &NodeEvent| matches!(event, NodeEvent::EarlierChanges { changes } if changes.len() == 2);
    assert!(snapshot.iter().any(lists_both_peers), "{snapshot:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_explains_unreachable_quorum_and_missing_external_address() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let first_peer = Program::plain(&[]).await;
    let second_peer = Program::plain(&[]).await;
    let program = Program::serving(&[&first_peer, &second_peer], &socket).await;

    let viewer = attach(&socket);
    viewer.wait_for(" LIVE ");
    viewer.wait_for("no external address");

    program.query(|kad| kad.put_record(greeting_record(), Quorum::All).expect("the store is full")).await;
    viewer.wait_for("this node knows 2 servers");
    viewer.wait_for("The program received `QuorumFailed`");

    program.provide(greeting_key()).await;
    viewer.wait_for("The announcement included no address");
}

fn is_record_found(event: &SwarmEvent<kad::Event>) -> bool {
    let SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { result, .. }) = event else { return false };
    matches!(result, QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(_))))
}

#[tokio::test(flavor = "multi_thread")]
async fn value_found_before_attaching_is_not_reported_as_missing() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let holder = Program::plain(&[]).await;
    holder.put_greeting().await;

    let (mut slow_peer, slow_address) = listening_swarm(|peer_id| kad_server(peer_id, default_config())).await;
    let (mut swarm, _) = listening_swarm(|peer_id| {
        let mut config = default_config();
        config.set_substreams_timeout(test_timeout()).set_query_timeout(test_timeout());
        let kad = kad::Behaviour::with_config(peer_id, MemoryStore::new(peer_id), config);
        Tap::new(kad).peer_id(peer_id).serve(&socket).expect("failed to serve")
    })
    .await;

    swarm.dial(slow_address.clone()).expect("failed to dial");
    within_deadline("a connection", async {
        while !slow_peer.is_connected(swarm.local_peer_id()) || !swarm.is_connected(slow_peer.local_peer_id()) {
            tokio::select! {
                _ = slow_peer.select_next_some() => {}
                _ = swarm.select_next_some() => {}
            }
        }
    })
    .await;

    // The query finds the value at the holder, but keeps running because the slow peer is no longer polled.
    let kad = swarm.behaviour_mut();
    kad.add_address(&holder.peer_id, holder.address.clone());
    kad.add_address(slow_peer.local_peer_id(), slow_address);
    kad.get_record(greeting_key());
    within_deadline("the record", async { while !is_record_found(&swarm.select_next_some().await) {} }).await;
    spawn_swarm(swarm);

    let viewer = attach(&socket);
    viewer.wait_for("get greeting");
    viewer.wait_for("The query began before kadscope attached");

    spawn_swarm(slow_peer);
    viewer.wait_for_screen("the program's result", |screen| screen.contains("received") && screen.contains("`Ok`"));
    let screen = viewer.contents();
    assert!(!screen.contains("not found"), "{screen}");
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_table_is_explained_by_missing_addresses() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let program = Program::serving(&[], &socket).await;

    // The put makes the peer connect to the program, which does not learn the peer's listen address.
    let peer = Program::plain(&[&program]).await;
    peer.put_greeting().await;

    let viewer = attach(&socket);
    viewer.wait_for("1 peer serves this DHT");
    viewer.wait_for("listen_addrs");
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_table_is_explained_by_manual_inserts() {
    let dir = temp_dir();
    let socket = dir.path().join("manual");
    let (server, server_address) = swarm_with_identify(default_config(), None).await;

    let mut config = default_config();
    config.set_kbucket_inserts(kad::BucketInserts::Manual);
    let (mut swarm, _) = swarm_with_identify(config, Some(&socket)).await;
    swarm.dial(server_address).expect("failed to dial");
    spawn_swarm(server);
    spawn_swarm(swarm);

    SocketClient::connect(&socket)
        .read_until(|event| matches!(event, NodeEvent::Serving { obstacle: Some(Obstacle::Manual), .. }));
    attach(&socket).wait_for("BucketInserts");
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_hides_features_that_a_tapped_program_lacks() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peer = Program::plain(&[]).await;
    let program = Program::serving(&[&peer], &socket).await;
    program.query(|kad| kad.get_closest_peers(PeerId::random())).await;

    let mut viewer = attach(&socket);
    viewer.wait_for("1 connected");
    viewer.type_keys(OPEN_PEER_DETAILS);
    viewer.wait_for("found by");
    let details = viewer.contents();
    for hidden in ["Ping it", "not known yet", "not measured", "agent"] {
        assert!(!details.contains(hidden), "{hidden:?} should be hidden: {details}");
    }

    // The commands follow the keys, so the whole help needs a tall terminal.
    viewer.resize(160, 120);
    viewer.type_line("help");
    viewer.wait_for("export FILE");
    let help = viewer.contents();
    for hidden in ["put KEY", "dial "] {
        assert!(!help.contains(hidden), "{hidden:?} should be hidden: {help}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_warns_when_the_swarm_is_not_polled() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let file = dir.path().join("file");
    let (mut swarm, _) = listening_swarm(|peer_id| {
        let kad = kad::Behaviour::new(peer_id, MemoryStore::new(peer_id));
        let tap = Tap::new(kad).peer_id(peer_id).record(&file).expect("failed to record");
        tap.serve(&socket).expect("failed to serve")
    })
    .await;
    swarm.add_external_address(multiaddr("/ip4/192.0.2.7/tcp/4001"));

    // This simulates an event loop that is stuck waiting for a file or a lock.
    let (resume, resumed) = oneshot::channel::<()>();
    tokio::spawn(async move {
        let _ = resumed.await;
        loop {
            swarm.select_next_some().await;
        }
    });

    let mut socket_viewer = attach(&socket);
    let file_viewer = attach(&file);
    for viewer in [&socket_viewer, &file_viewer] {
        viewer.wait_for("has not polled its swarm for");
        viewer.wait_for(" NOT POLLED ");
    }

    resume.send(()).expect("the event loop has exited");
    socket_viewer.wait_for(" LIVE ");
    socket_viewer.type_line("log");
    socket_viewer.wait_for_screen("the external address", |screen| {
        screen.lines().any(|line| line.contains("external addresses") && line.contains("/ip4/192.0.2.7/tcp/4001"))
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_waits_for_the_program_to_start() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let viewer = attach(&socket);
    viewer.wait_for("waiting for a program");

    let _program = Program::serving(&[], &socket).await;
    viewer.wait_for(" LIVE ");
}
