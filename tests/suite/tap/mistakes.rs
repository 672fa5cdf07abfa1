//! Checks that the viewer diagnoses common mistakes in programs, and that the tap's recordings have the right contents.

use std::{
    fs,
    net::TcpListener,
    num::NonZeroUsize,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::{Change, Failure, NodeEvent, Obstacle, Position, RemovalReason},
    event::Verdict,
    recording::Player,
    replay::{PlaybackState, ReplayModel},
};
use kadscope_tap::{Tap, Way, reason, short_id};
use libp2p::{
    Multiaddr, PeerId, StreamProtocol, Swarm, SwarmBuilder, dns,
    kad::{
        self, Quorum, Record, RecordKey,
        store::{MemoryStore, RecordStore as _},
    },
    swarm::{SwarmEvent, dummy},
};
use serde_json::Value;

use super::{
    support::{
        Program, default_config, greeting_key, greeting_record, kad_server, listening_swarm, multiaddr, read_recording,
    },
    viewer::{OPEN_PEER_DETAILS, OPEN_QUERY_DETAILS, SocketClient, attach, spawn_swarm, swarm_with_identify},
};
use crate::common::{
    bind_refusing_port,
    process::RunToEnd as _,
    swarm::wait_for_connection,
    temp_dir,
    tools::node_js_command,
    wait::{Deadline, wait_until_async, within_deadline},
};

fn room_key() -> RecordKey {
    RecordKey::new(&"room")
}

pub(super) fn tapped_server(peer_id: PeerId) -> Tap<MemoryStore> {
    Tap::new(kad_server(peer_id, default_config())).peer_id(peer_id)
}

/// Builds a listening server without identify, whose tap serves `socket`. The caller has to poll it.
async fn serving_swarm(socket: &Path) -> Swarm<Tap<MemoryStore>> {
    let (swarm, _) = listening_swarm(|peer_id| tapped_server(peer_id).serve(socket).expect("failed to serve")).await;
    swarm
}

fn play_to_end(file: &Path) -> Player<ReplayModel> {
    let mut player = Player::open(file, ReplayModel::default()).expect("failed to open the recording");
    player.seek_to_end();
    player
}

/// Returns the verdict of the latest query in a recording that the program started itself.
fn recorded_verdict(file: &Path) -> Verdict {
    let player = play_to_end(file);
    let state = player.state().state().expect("the recording has no session");
    let query = state.queries.iter().find(|query| query.is_from_command()).expect("the program started no query");
    Verdict::clone(query.verdict.as_ref().expect("the query did not finish"))
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_identify_is_diagnosed() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peer = Program::plain(&[]).await;
    let mut swarm = serving_swarm(&socket).await;
    swarm.dial(peer.dial_address()).expect("failed to dial");
    spawn_swarm(swarm);

    attach(&socket).wait_for("`identify::Behaviour`");
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_identify_is_diagnosed_after_the_connection_has_closed() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let peer = Program::plain(&[]).await;
    let mut swarm = serving_swarm(&socket).await;

    swarm.dial(peer.dial_address()).expect("failed to dial");
    within_deadline("a closed connection", async {
        loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { connection_id, .. } => {
                    swarm.close_connection(connection_id);
                }
                SwarmEvent::ConnectionClosed { .. } => break,
                _ => {}
            }
        }
    })
    .await;
    spawn_swarm(swarm);

    let viewer = attach(&socket);
    viewer.wait_for("1 peer previously connected");
    viewer.wait_for("`identify::Behaviour`");
}

#[tokio::test(flavor = "multi_thread")]
async fn server_of_another_dht_is_not_mistaken_for_a_client() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let chat_config = kad::Config::new(StreamProtocol::new("/chat/kad/2"));
    let (peer, peer_address) = swarm_with_identify(chat_config, Some(&dir.path().join("peer"))).await;
    let (mut swarm, _) = swarm_with_identify(default_config(), Some(&socket)).await;
    swarm.behaviour_mut().kad.add_address(peer.local_peer_id(), peer_address);
    swarm.behaviour_mut().kad.get_record(room_key());
    spawn_swarm(peer);
    spawn_swarm(swarm);

    let mut viewer = attach(&socket);
    viewer.wait_for("other DHT");
    viewer.type_keys(OPEN_PEER_DETAILS);
    viewer.wait_for("serves another DHT (/chat/kad/2)");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_announces_only_loopback_is_diagnosed() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let (_reserved_port, port) = bind_refusing_port();
    let loopback_address = multiaddr(&format!("/ip4/127.0.0.1/tcp/{port}"));

    // The referrer knows a peer whose only address is on the loopback interface.
    let referrer = Program::plain(&[]).await;
    let referred_address = loopback_address.clone();
    referrer
        .query(move |kad| {
            kad.add_address(&PeerId::random(), referred_address);
            kad.get_record(room_key())
        })
        .await;

    let (mut swarm, _) =
        listening_swarm(|peer_id| tapped_server(peer_id).record(&file).expect("failed to record")).await;
    // This address is never dialed.
    swarm.add_external_address(multiaddr("/ip4/192.0.2.1/tcp/1"));
    swarm.behaviour_mut().add_address(&referrer.peer_id, referrer.address.clone());
    swarm.behaviour_mut().get_record(room_key());
    spawn_swarm(swarm);

    let mut viewer = attach(&file);
    viewer.wait_for("`NotFound`");
    let verdict = recorded_verdict(&file);
    assert!(
        verdict.text.contains("announces only 127.0.0.1; if it runs on another machine, it must listen on 0.0.0.0"),
        "{verdict:?}"
    );

    viewer.type_keys(OPEN_QUERY_DETAILS);
    viewer.wait_for(&format!("connection refused, at {loopback_address}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_the_dns_transport_are_classified() {
    // The resolver has no name servers, but knows that `.invalid` does not exist.
    let resolver = dns::ResolverConfig::from_parts(None, Vec::new(), Vec::new());
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_quic()
        .with_dns_config(resolver, dns::ResolverOpts::default())
        .with_behaviour(|_| dummy::Behaviour)
        .expect("failed to build the behaviour")
        .build();

    for (address, expected) in [
        ("/dns4/typo.invalid/udp/1/quic-v1", Failure::NoSuchName),
        ("/ip4/127.0.0.1/udp/1/webrtc-direct", Failure::NoTransport(vec![Way::WebRtc])),
    ] {
        swarm.dial(multiaddr(address)).expect("failed to dial");
        let event = within_deadline("a failed dial", swarm.select_next_some()).await;
        let SwarmEvent::OutgoingConnectionError { error, .. } = event else { panic!("unexpected {event:?}") };
        assert_eq!(reason::from_dial_error(&error), expected, "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn record_that_expired_before_attaching_is_diagnosed() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let mut swarm = serving_swarm(&socket).await;

    let mut record = Record::new(room_key(), vec![1]);
    record.expires = Instant::now().checked_sub(Duration::from_secs(20));
    swarm.behaviour_mut().store_mut().put(record).expect("the store rejected the record");
    swarm.behaviour_mut().get_record(room_key());
    spawn_swarm(swarm);

    let snapshot = SocketClient::connect(&socket).read_snapshot();
    let is_expiry = |event: &NodeEvent| matches!(event, NodeEvent::CopyExpired { ago, .. } if ago.as_secs() >= 20);
    assert!(snapshot.iter().any(is_expiry), "{snapshot:#?}");

    let mut viewer = attach(&socket);
    viewer.wait_for("get room");
    viewer.type_keys(OPEN_QUERY_DETAILS);
    viewer.wait_for("This node's copy expired 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn record_that_the_program_removes_is_reported() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let program = Program::serving(&[], &socket).await;
    program.put_greeting().await;

    let mut client = SocketClient::connect(&socket);
    client.read_until(|event| matches!(event, NodeEvent::RecordStored(_)));

    program
        .query(|kad| {
            kad.store_mut().remove(&greeting_key());
            kad.get_record(room_key())
        })
        .await;
    client.read_until(|event| matches!(event, NodeEvent::RecordExpired { why: Some(RemovalReason::Removed), .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_lookup_that_reached_no_peer_counts_as_failed() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let program = Program::tapped(&[], |tap| tap.record(&file).expect("failed to record")).await;

    // The put reveals the peer ID to the tap, which starts the recording.
    program.put_greeting().await;
    program.provide(room_key()).await;
    program.query(|kad| kad.get_providers(room_key())).await;
    program.shut_down().await;

    let verdict = recorded_verdict(&file);
    assert!(!verdict.is_ok(), "{verdict:?}");
    assert!(verdict.text.starts_with("this peer"), "{verdict:?}");
    assert!(verdict.text.contains("No peers to query"), "{verdict:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unresponsive_peer_is_blamed_only_if_the_whole_lookup_was_observed() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let socket = dir.path().join("socket");
    let responsive_peer = Program::plain(&[]).await;

    // This listener accepts TCP connections, but never completes a handshake.
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to listen");
    let port = listener.local_addr().expect("the listener has no address").port();
    let unresponsive_address = multiaddr(&format!("/ip4/127.0.0.1/tcp/{port}"));
    let unresponsive_id = PeerId::random();

    // One program is recorded from the start. The other one starts its lookup before the viewer attaches.
    let recorded_program = Program::recording(&[&responsive_peer], &file).await;
    let mut swarm = serving_swarm(&socket).await;
    swarm.behaviour_mut().add_address(&unresponsive_id, unresponsive_address.clone());
    swarm.behaviour_mut().add_address(&responsive_peer.peer_id, responsive_peer.address.clone());
    swarm.behaviour_mut().get_providers(room_key());
    // The lookup starts only when the swarm is polled.
    wait_for_connection(&mut swarm).await;
    spawn_swarm(swarm);
    let late_viewer = attach(&socket);

    recorded_program
        .query(move |kad| {
            kad.add_address(&unresponsive_id, unresponsive_address);
            kad.get_closest_peers(vec![1])
        })
        .await;
    // The lookup and the dial time out independently, in either order.
    let has_timed_out = || fs::read_to_string(&file).is_ok_and(|text| text.contains(r#""event":"dial_failed""#));
    wait_until_async(has_timed_out, || "the dial did not fail".to_owned()).await;
    recorded_program.shut_down().await;

    let verdict = recorded_verdict(&file);
    let expected_ending = format!(" s because {} did not respond", short_id(&unresponsive_id));
    assert!(verdict.text.ends_with(&expected_ending), "{verdict:?}");
    let is_timeout = |event: &NodeEvent| matches!(event, NodeEvent::DialFailed { failure: Failure::TimedOut, .. });
    assert!(read_recording(&file).iter().any(is_timeout));
    late_viewer.wait_for("✓ providers room");
}

/// Starts a server that belongs in bucket 0 of `local_peer`, and returns its peer ID and address.
async fn spawn_peer_in_bucket_zero(local_peer: PeerId) -> (PeerId, Multiaddr) {
    let local_position = Position::from_peer(&local_peer);
    loop {
        let dir = temp_dir();
        let (swarm, address) = swarm_with_identify(default_config(), Some(&dir.path().join("socket"))).await;
        let peer_id = *swarm.local_peer_id();
        if Position::from_peer(&peer_id).common_prefix(&local_position) == 0 {
            spawn_swarm(swarm);
            return (peer_id, address);
        }
    }
}

/// Waits until the viewer's list of routing changes contains `expected`, and then returns a snapshot.
fn snapshot_after_routing_change(socket: &Path, expected: &str) -> Vec<NodeEvent> {
    let mut viewer = attach(socket);
    viewer.wait_for("2 connected");
    viewer.type_keys("changes\r");
    viewer.wait_for(expected);
    SocketClient::connect(socket).read_snapshot()
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_inserts_are_not_mistaken_for_a_full_bucket() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let mut config = default_config();
    config.set_kbucket_inserts(kad::BucketInserts::Manual).set_kbucket_size(kad::K_VALUE);
    let (mut swarm, _) = swarm_with_identify(config, Some(&socket)).await;

    // The program adds the first peer to its routing table, but not the second.
    let (first_id, first_address) = spawn_peer_in_bucket_zero(*swarm.local_peer_id()).await;
    swarm.behaviour_mut().kad.add_address(&first_id, first_address.clone());
    swarm.dial(first_address).expect("failed to dial");
    let (_, second_address) = spawn_peer_in_bucket_zero(*swarm.local_peer_id()).await;
    swarm.dial(second_address).expect("failed to dial");
    spawn_swarm(swarm);

    for event in snapshot_after_routing_change(&socket, "the program uses `BucketInserts::Manual`") {
        if let NodeEvent::EarlierChanges { changes } = event {
            assert!(changes.iter().all(|earlier| earlier.change.change != Change::Full), "{changes:#?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_bucket_is_not_mistaken_for_manual_inserts() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let mut config = default_config();
    config.set_kbucket_inserts(kad::BucketInserts::OnConnected).set_kbucket_size(NonZeroUsize::MIN);
    let (mut swarm, _) = swarm_with_identify(config, Some(&socket)).await;

    // The bucket has a single slot, so only one of the two peers fits.
    for _ in 0..2 {
        let (_, address) = spawn_peer_in_bucket_zero(*swarm.local_peer_id()).await;
        swarm.dial(address).expect("failed to dial");
    }
    spawn_swarm(swarm);

    for event in snapshot_after_routing_change(&socket, "bucket 0: full") {
        if let NodeEvent::Serving { obstacle, .. } = event {
            assert_ne!(obstacle, Some(Obstacle::Manual));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_peer_id_call_is_diagnosed() {
    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let _program = Program::tapped(&[], |tap| tap.serve(&socket).expect("failed to serve")).await;

    attach(&socket).wait_for("connected, but received no events");
}

#[tokio::test(flavor = "multi_thread")]
async fn wall_clock_times_are_correct_after_a_restart() {
    const MICROS_PER_MINUTE: u64 = 60_000_000;

    // The file starts with a one-hour session from 2020. A program then appends a second session.
    let dir = temp_dir();
    let file = dir.path().join("file");
    let settings =
        format!(r#""version":1,"peer":"{}","protocol":"/p","k":20,"alpha":3,"mode":"server""#, PeerId::random());
    let first_line = format!(r#"{{"t":0,"event":"session",{settings},"started":"2020-01-01T12:00:00Z"}}"#);
    let last_line = r#"{"t":3600,"event":"mode_changed","mode":"client"}"#;
    fs::write(&file, format!("{first_line}\n{last_line}")).expect("failed to write the recording");

    let before_restart = SystemTime::now() - Duration::from_secs(1);
    let program = Program::recording(&[], &file).await;
    program.put_greeting().await;
    program.shut_down().await;

    let player = play_to_end(&file);
    let state = player.state().state().expect("the recording has no session");
    let end_time = state.wall_clock_at(player.wait_for_end_time()).expect("the session has no start time");
    assert!((before_restart..SystemTime::now()).contains(&end_time), "the recording ends at {end_time:?}");

    let replay = PlaybackState {
        wall_clock_anchors: player.overview().clocks,
        end: player.wait_for_end_time(),
        ..PlaybackState::default()
    };
    let minutes_into_recording = |time| {
        let time = humantime::parse_rfc3339(time).expect("invalid time");
        replay.timestamp_at(time).map(|timestamp| timestamp.0 / MICROS_PER_MINUTE)
    };
    assert_eq!(minutes_into_recording("2020-01-01T11:00:00Z"), None);
    assert_eq!(minutes_into_recording("2020-01-01T12:30:00Z"), Some(30));
    assert_eq!(minutes_into_recording("2020-01-02T12:00:00Z"), Some(60));
    assert_eq!(replay.timestamp_at(end_time), Some(player.wait_for_end_time()));
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_is_rotated_private_and_includes_query_summaries() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    let rotated_file = dir.path().join("file.1");
    let read_rotated_file = || fs::read_to_string(&rotated_file).expect("failed to read the rotated file");

    let far_peer = Program::plain(&[]).await;
    let near_peer = Program::plain(&[&far_peer]).await;
    let program =
        Program::tapped(&[], |tap| tap.peer_id(PeerId::random()).record_max(&file, 40_000).expect("failed to record"))
            .await;

    // The first put starts together with the insertion, so that no bootstrap can discover the far peer before it.
    let near_id = near_peer.peer_id;
    let near_address = near_peer.address.clone();
    program
        .query(move |kad| {
            kad.add_address(&near_id, near_address);
            kad.put_record(greeting_record(), Quorum::One).expect("the store rejected the record")
        })
        .await;
    let deadline = Deadline::start();
    while !rotated_file.exists() {
        deadline.check(|| "the file was not rotated");
        program.put_greeting().await;
    }

    let first_rotation = read_rotated_file();
    let put = first_rotation
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect(line))
        .find(|line| line["event"] == "query_finished" && line["kind"] == "put")
        .expect("no query_finished line has the kind `put`");
    assert!(put["ms"].as_f64() > Some(0.0), "{put}");
    assert_eq!(put["rounds"], 2, "{put}");
    assert_eq!(put["key"]["text"], "greeting", "{put}");

    // The next rotation discards the oldest lines.
    let deadline = Deadline::start();
    while read_rotated_file() == first_rotation {
        deadline.check(|| "the file was not rotated again");
        program.put_greeting().await;
    }
    program.shut_down().await;

    for path in [&file, &rotated_file] {
        let first_event = &read_recording(path)[0];
        assert!(matches!(first_event, NodeEvent::Session(_)), "{} starts with {first_event:?}", path.display());
        let mode = path.metadata().expect("the file is missing").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", path.display());
    }
}

#[test]
fn js_libp2p_adapter_reports_correct_counts() {
    let Some(mut node_js) = node_js_command() else { return };
    let output = node_js.arg("five.mjs").run_to_end().expect("failed to run node");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let dir = temp_dir();
    let file = dir.path().join("file");
    fs::write(&file, output.stdout).expect("failed to write the recording");
    let player = play_to_end(&file);
    let state = player.state().state().expect("the recording has no session");
    assert_eq!(state.session.alpha, 10, "js-libp2p sends up to 10 requests at a time");

    let queries: Vec<_> = state.queries.iter().collect();
    let [correcting_get, get, put] = queries[..] else { panic!("expected three queries: {queries:?}") };

    assert_eq!((put.requests, put.responses, put.failures), (7, 5, 2));
    assert_eq!(put.acknowledgment_count(), 2, "{:?}", put.format_result());
    assert_eq!(put.failed_stores, 1, "{:?}", put.format_result());

    assert_eq!((get.requests, get.responses, get.failures), (4, 3, 1));
    let get_result = get.format_result().expect("the get did not finish");
    assert!(get_result.contains("hello (found here and at 2 peers"), "{get_result}");

    assert_eq!((correcting_get.requests, correcting_get.responses, correcting_get.failures), (5, 4, 1));
    assert_eq!(correcting_get.values.len(), 2, "{:?}", correcting_get.format_result());
    assert_eq!(correcting_get.acknowledgment_count(), 1, "{:?}", correcting_get.format_result());
}
