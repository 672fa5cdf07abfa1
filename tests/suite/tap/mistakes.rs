//! Typical mistakes, each in a small program, and the cause that its window names. Also what its recordings hold.

use std::{
    fs,
    num::NonZeroUsize,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::{Change, NodeEvent, Obstacle, Position, RemovalReason, Verdict},
    recording::Player,
    session::{Past, playback::Replay},
};
use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId, StreamProtocol, Swarm, identify,
    kad::{
        self, Record, RecordKey,
        store::{MemoryStore, RecordStore as _},
    },
    swarm::SwarmEvent,
};
use serde_json::Value;
use tempfile::{TempDir, tempdir};

use super::{
    Program, attach,
    authors::{Identified, Window, config, idle},
    identified, listening, recorded,
};
use crate::common::refusing_port;

fn key() -> RecordKey {
    RecordKey::new(&"room")
}

fn server(me: PeerId, config: kad::Config) -> Tap<MemoryStore> {
    let mut kad = kad::Behaviour::with_config(me, MemoryStore::new(me), config);
    kad.set_mode(Some(kad::Mode::Server));
    Tap::new(kad).peer_id(me)
}

/// Returns a server with a socket in a new folder. It is not polled yet.
async fn program() -> (Swarm<Tap<MemoryStore>>, TempDir) {
    let folder = tempdir().expect("a folder");
    (listening(|me| server(me, config()).serve(folder.path().join("socket")).expect("a socket")).await.0, folder)
}

/// Returns the same with identify, and its address.
async fn with_identify(config: kad::Config) -> (Swarm<Identified>, TempDir, Multiaddr) {
    let folder = tempdir().expect("a folder");
    let (swarm, address) = identified(|key| Identified {
        kad: server(key.to_peer_id(), config).serve(folder.path().join("socket")).expect("a socket"),
        identify: identify::Behaviour::new(identify::Config::new("test/1".to_owned(), key)),
    })
    .await;
    (swarm, folder, address)
}

async fn recording(peers: &[&Program], file: &Path, max_bytes: u64) -> Program {
    Program::tapped(peers, |tap| tap.peer_id(PeerId::random()).record_max(file, max_bytes).expect("a file")).await
}

fn played(file: &Path) -> Player<Past> {
    let mut player = Player::open(file, Past::default()).expect("a recording");
    player.to_end();
    player
}

/// Returns the result of the program's own query.
fn verdict(file: &Path) -> Verdict {
    let player = played(file);
    let query = player.past().state().expect("a node").queries.iter().find(|query| query.is_commanded());
    Verdict::clone(query.and_then(|query| query.verdict.as_ref()).expect("it has ended"))
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_identify_is_named() {
    let (other, (mut swarm, folder)) = (Program::start(&[], |kad| kad, |kad| kad).await, program().await);
    swarm.dial(other.address.clone()).expect("is not connected");
    idle(swarm);
    attach(&folder, "socket").wait_for("`identify::Behaviour`");
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_identify_is_named_after_the_connection_has_closed() {
    let (other, (mut swarm, folder)) = (Program::start(&[], |kad| kad, |kad| kad).await, program().await);
    swarm.dial(other.address.clone()).expect("is not connected");
    loop {
        match swarm.select_next_some().await {
            SwarmEvent::ConnectionEstablished { connection_id, .. } => _ = swarm.close_connection(connection_id),
            SwarmEvent::ConnectionClosed { .. } => break,
            _ => {}
        }
    }
    idle(swarm);
    let window = attach(&folder, "socket");
    window.wait_for("1 peer had connected");
    window.wait_for("`identify::Behaviour`");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_with_other_protocol_name_is_no_client() {
    let (other, _its, address) = with_identify(kad::Config::new(StreamProtocol::new("/chat/kad/2"))).await;
    let (mut swarm, folder, _) = with_identify(config()).await;
    swarm.behaviour_mut().kad.add_address(other.local_peer_id(), address);
    swarm.behaviour_mut().kad.get_record(key());
    let _running = [idle(other), idle(swarm)];
    let mut window = attach(&folder, "socket");
    window.wait_for("other DHT");
    window.press("\x1bOQ\x1b[B\r"); // F2, and the page of the peer
    window.wait_for("serves another DHT, /chat/kad/2");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_on_loopback_alone_is_named_with_its_address() {
    let ((_socket, port), folder) = (refusing_port(), tempdir().expect("a folder"));
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("is valid");
    let (other, hidden) = (Program::start(&[], |kad| kad, |kad| kad).await, address.clone());
    other
        .query(move |kad| {
            kad.add_address(&PeerId::random(), hidden);
            kad.get_record(key())
        })
        .await;
    let file = folder.path().join("file");
    let (mut swarm, _) = listening(|me| server(me, config()).record(&file).expect("a file")).await;
    swarm.add_external_address("/ip4/192.0.2.1/tcp/1".parse().expect("is valid")); // nobody dials it
    swarm.behaviour_mut().add_address(&other.place().1, other.place().0);
    swarm.behaviour_mut().get_record(key());
    idle(swarm);
    let mut window = attach(&folder, "file");
    window.wait_for("`NotFound`");
    assert!(verdict(&file).text.contains("announces only 127.0.0.1: it must listen on 0.0.0.0"));
    window.press("\x1bOS\x1b[B\r"); // F4, and the page of a query
    window.wait_for(&format!("Connection refused, at {address}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_that_expired_before_the_window_is_named() {
    let (mut swarm, folder) = program().await;
    let expires = Instant::now().checked_sub(Duration::from_secs(20));
    swarm.behaviour_mut().store_mut().put(Record { expires, ..Record::new(key(), vec![1]) }).expect("it fits");
    swarm.behaviour_mut().get_record(key());
    idle(swarm);
    let events = Window::open(&folder.path().join("socket")).snapshot();
    assert!(events.iter().any(|event| matches!(event, NodeEvent::CopyExpired { ago, .. } if ago.as_secs() >= 20)));
    let mut window = attach(&folder, "socket");
    window.wait_for("get room");
    window.press("\x1bOS\x1b[B\r");
    window.wait_for("This node's copy expired 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn window_loses_a_record_that_the_program_removes() {
    let folder = tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let program = Program::tapped(&[], |tap| tap.peer_id(PeerId::random()).serve(&socket).expect("a socket")).await;
    program.put().await;
    let mut window = Window::open(&socket);
    window.until(|event| matches!(event, NodeEvent::RecordStored(_)));
    program
        .query(|kad| {
            kad.store_mut().remove(&RecordKey::new(&"greeting"));
            kad.get_record(key())
        })
        .await;
    window.until(|event| matches!(event, NodeEvent::RecordExpired { why: Some(RemovalReason::Removed), .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn lookup_of_providers_that_reached_nobody_has_failed() {
    let folder = tempdir().expect("a folder");
    let file = folder.path().join("file");
    let program = Program::tapped(&[], |tap| tap.record(&file).expect("a file")).await;
    program.put().await; // which shows its peer ID
    program.query(|kad| kad.start_providing(key()).expect("it fits")).await;
    program.query(|kad| kad.get_providers(key())).await;
    program.end().await;
    let verdict = verdict(&file);
    assert!(
        !verdict.is_ok() && verdict.text.starts_with("this peer") && verdict.text.contains("No peers to query"),
        "{verdict:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hanging_peer_is_named_and_late_window_blames_no_lookup() {
    let (other, folder) = (Program::start(&[], |kad| kad, |kad| kad).await, tempdir().expect("a folder"));
    let (hangs, file) = (std::net::TcpListener::bind("127.0.0.1:0").expect("a port"), folder.path().join("file"));
    let early = recording(&[&other], &file, u64::MAX).await;
    let (mut late, late_folder) = program().await;
    let address = format!("/ip4/127.0.0.1/tcp/{}", hangs.local_addr().expect("it listens").port());
    let (peer, address): (_, Multiaddr) = (PeerId::random(), address.parse().expect("is valid"));
    late.behaviour_mut().add_address(&peer, address.clone());
    late.behaviour_mut().add_address(&other.place().1, other.place().0);
    late.behaviour_mut().get_providers(key());
    idle(late);
    let window = attach(&late_folder, "socket");
    early
        .query(move |kad| {
            kad.add_address(&peer, address);
            kad.get_closest_peers(vec![1])
        })
        .await;
    early.end().await;
    let verdict = verdict(&file);
    assert!(
        verdict.text.ends_with(&format!(" s, because {} did not respond", kadscope_tap::tail(&peer))),
        "{verdict:?}"
    );
    window.wait_for("✓ providers room");
}

#[tokio::test(flavor = "multi_thread")]
async fn bucket_is_called_full_only_if_kad_fills_it() {
    for (inserts, size) in [(kad::BucketInserts::Manual, 20), (kad::BucketInserts::OnConnected, 1)] {
        let mut settings = config();
        settings.set_kbucket_inserts(inserts).set_kbucket_size(NonZeroUsize::new(size).expect("not zero"));
        let (mut swarm, folder, _) = with_identify(settings).await;
        let mut others = 0;
        while others < 2 {
            let (other, _, address) = with_identify(config()).await;
            if Position::of_peer(other.local_peer_id()).common_prefix(&Position::of_peer(swarm.local_peer_id())) == 0 {
                if others == 0 && size == 20 {
                    swarm.behaviour_mut().kad.add_address(other.local_peer_id(), address.clone());
                }
                swarm.dial(address).expect("is not connected");
                idle(other);
                others += 1;
            }
        }
        idle(swarm);
        let mut window = attach(&folder, "socket");
        window.wait_for("2 connected");
        window.press("changes\r");
        window.wait_for(if size == 20 { "the program adds peers itself" } else { "bucket 0: full" });
        let is_wrong = |event: &NodeEvent| match event {
            NodeEvent::Serving { obstacle, .. } => size == 1 && *obstacle == Some(Obstacle::Manual),
            NodeEvent::EarlierChanges { changes } => {
                size == 20 && changes.iter().any(|one| one.change.change == Change::Full)
            }
            _ => false,
        };
        assert!(!Window::open(&folder.path().join("socket")).snapshot().iter().any(is_wrong));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn window_without_lines_names_the_missing_call() {
    let folder = tempdir().expect("a folder");
    let _program = Program::tapped(&[], |tap| tap.serve(folder.path().join("socket")).expect("a socket")).await;
    attach(&folder, "socket").wait_for("connected, but nothing was sent");
}

#[tokio::test(flavor = "multi_thread")]
async fn times_of_day_are_right_after_a_restart() {
    let folder = tempdir().expect("a folder");
    let file = folder.path().join("file");
    let session =
        format!(r#""version":1,"peer":"{}","protocol":"/p","k":20,"alpha":3,"mode":"server""#, PeerId::random());
    let first = format!(r#"{{"t":0,"event":"session",{session},"started":"2020-01-01T12:00:00Z"}}"#);
    fs::write(&file, first + "\n" + r#"{"t":3600,"event":"mode_changed","mode":"client"}"#).expect("is written");
    let before = SystemTime::now() - Duration::from_secs(1);
    let program = recording(&[], &file, u64::MAX).await;
    program.put().await;
    program.end().await;
    let player = played(&file);
    let last = player.past().state().and_then(|state| state.time_of_day(player.end())).expect("is known");
    assert!((before..SystemTime::now()).contains(&last), "{last:?}");
    let replay = Replay { clocks: player.overview().clocks, end: player.end(), ..Replay::default() };
    let minute_at =
        |time| replay.moment_at(humantime::parse_rfc3339(time).expect("a time")).map(|at| at.0 / 60_000_000);
    let times = ["2020-01-01T11:00:00Z", "2020-01-01T12:30:00Z", "2020-01-02T12:00:00Z"];
    assert_eq!(times.map(minute_at), [None, Some(30), Some(60)]);
    assert_eq!(replay.moment_at(last), Some(player.end()));
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_is_limited_private_and_has_derived_fields() {
    let (far, folder) = (Program::start(&[], |kad| kad, |kad| kad).await, tempdir().expect("a folder"));
    let near = Program::start(&[&far], |kad| kad, |kad| kad).await;
    let [file, older] = ["file", "file.1"].map(|name| folder.path().join(name));
    let program = recording(&[&near], &file, 40_000).await;
    while !older.exists() {
        program.put().await;
    }
    let text = fs::read_to_string(&older).expect("is text");
    let mut lines = text.lines().map(|line| serde_json::from_str::<Value>(line).expect(line));
    let put = lines.find(|line| line["event"] == "query_finished" && line["kind"] == "put").expect("it has its kind");
    assert!(put["ms"].as_f64() > Some(0.0) && put["rounds"] == 2 && put["key"]["text"] == "greeting", "{put}");
    while fs::read_to_string(&older).expect("is text") == text {
        program.put().await; // the oldest lines are dropped
    }
    program.end().await;
    for file in [file, older] {
        assert!(matches!(recorded(&file)[0], NodeEvent::Session(_)));
        assert_eq!(file.metadata().expect("exists").permissions().mode() & 0o777, 0o600);
    }
}

#[test]
fn glue_of_js_libp2p_counts_what_its_nodes_did() {
    let Some(mut node) = crate::websocket::node_js() else { return };
    let (output, folder) = (node.arg("five.mjs").output().expect("it starts"), tempdir().expect("a folder"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    fs::write(folder.path().join("file"), output.stdout).expect("is written");
    let player = played(&folder.path().join("file"));
    let queries: Vec<_> = player.past().state().expect("a node").queries.iter().collect();
    let [corrected, get, put] = queries[..] else { panic!("{queries:?}") };
    let counts = [put, get, corrected].map(|query| [query.asked, query.answered, query.failed]);
    assert_eq!(counts, [[7, 5, 2], [4, 3, 1], [5, 4, 1]]);
    assert_eq!((put.stored.len(), put.unstored), (2, 1), "{:?}", put.said());
    assert!(get.said().is_some_and(|said| said.contains("hello (found here and at 2 peers)")), "{:?}", get.said());
    assert_eq!((corrected.values.len(), corrected.stored.len()), (2, 1), "{:?}", corrected.said());
}
